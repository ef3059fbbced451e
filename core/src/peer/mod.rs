//! [`Peer`], one replica of a region: a sans-IO state machine driven by messages, commands, ticks
//! and apply results.
//!
//! It owns the raft-rs node, the lease and the pending reads. Time and IDs are injected and side
//! effects are returned in the context, so the tokio driver and the simulator run the same code.
//!
//! A read passes through `fsm`, `propose`, `read/inspect`, and then `read/read_local` or
//! `read/read_index`. It returns through `ready`, `read/apply_reads` and `read/response_read`.

mod commit_broadcast;
pub(crate) mod context;
pub(crate) mod create;
pub(crate) mod create_on_message;
pub(crate) mod disk_space;
mod election;
mod fsm;
mod group_facts;
mod hibernate;
mod lease_spans;
mod mutations;
mod propose;
mod quorum;
pub(crate) mod read;
mod ready;
mod region_change;
mod round;
mod step;
#[cfg(test)]
mod tests;
mod unpersisted;
mod write;
mod write_spans;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use raft::{RawNode, StateRole};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

pub use self::fsm::PeerFsm;
pub(crate) use self::fsm::PeerFsmDelegate;
pub(crate) use self::hibernate::Hibernation;
pub(crate) use self::read::forwarded_reads::ForwardedReads;
pub(crate) use self::read::inspect::can_amend_read;
pub(crate) use self::region_change::merge::Merging;
pub(crate) use self::region_change::orphan::may_replace_orphan;
pub(crate) use self::region_change::snapshot::{Installing, Snapshots};
pub(crate) use self::region_change::stale_peer::{is_for_successor, respond_from_tombstone};
pub use self::round::EffectSink;
pub use self::round::Polled;
pub use self::round::ReplacePeer;
pub use self::round::Resident;
pub use self::round::Round;
pub use self::round::RoundWait;
pub use self::round::create_peers_on_messages;
pub use self::round::handle_messages;
use crate::clock::Instant;
use crate::config::Config;
use crate::engine::Engine;
use crate::error::Error;
use crate::ids::{PeerId, RegionId};
use crate::lease::Lease;
use crate::local_reader::delegate::{Progress, ReadDelegate, ReadProgress};
use crate::pd::PdTask;
use crate::peer::context::PollContext;
use crate::peer::election::ElectionWaits;
use crate::peer::group_facts::GroupFacts;
use crate::peer::lease_spans::LeaseTraces;
use crate::peer::read::queue::ReadIndexQueue;
use crate::peer::unpersisted::LogWrites;
use crate::peer::write_spans::{TracedAppend, TracedWrite};
use crate::peer_storage::{ApplyState, PeerStorage};
use crate::region::{PeerMeta, Region};
use crate::request::callback::RaftCommand;
use crate::rules::{Rules, fail_point};
use crate::trace::context::TraceContext;

/// A write that waits for its log entry to be applied.
#[derive(Debug)]
pub(crate) struct Proposal<S> {
    pub(crate) index: u64,
    pub(crate) term: u64,
    /// Start of the poll round, before the entry was passed to raft-rs (rule L1).
    pub(crate) propose_time: Instant,
    pub(crate) kind: ProposalKind,
    /// `None` for internal entries, such as the no-op that renews a suspect lease.
    pub(crate) command: Option<RaftCommand<S>>,
    pub(crate) traced: Option<TracedWrite>,
}

impl<S> Proposal<S> {
    /// A proposal that no client waits for.
    pub(crate) fn internal(
        index: u64,
        term: u64,
        propose_time: Instant,
        kind: ProposalKind,
    ) -> Self {
        Proposal { index, term, propose_time, kind, command: None, traced: None }
    }
}

/// The kind of a proposal. Some kinds affect reads as soon as they are committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProposalKind {
    Normal,
    /// Rule M2.
    Split,
    /// Rule M3.
    PrepareMerge,
    CommitMerge,
    RollbackMerge,
    CompactLog,
    /// Drops the records of merged regions.
    Forget,
}

/// A lease read that waits until everything committed at its arrival is applied (rule X1).
#[derive(Debug)]
pub struct LaggingRead<S> {
    pub(crate) index: u64,
    pub(crate) since: Instant,
    pub(crate) mailbox_wait: std::time::Duration,
    /// Its `raft.apply_wait` span, which ends with it.
    pub(crate) apply_wait: tracing::Span,
    pub(crate) command: RaftCommand<S>,
}

/// A confirmed read at the head of the queue that blocks the reads behind it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HeadOfLine {
    pub(crate) id: uuid::Uuid,
    pub(crate) trace: Option<TraceContext>,
    /// The applied index at that time.
    pub(crate) applied_index: u64,
    /// When it was found blocked.
    pub(crate) at: Instant,
}

/// The trace context of each ReadIndex request passing through this peer, by read context.
#[derive(Debug, Default)]
pub(crate) struct MessageTraces(BTreeMap<Vec<u8>, TracedRequest>);

/// A request's trace context, and the time since which its message has been waiting to be sent.
#[derive(Clone, Copy, Debug)]
struct TracedRequest {
    trace: TraceContext,
    /// `None` once a message has been sent with this context.
    since: Option<Instant>,
    /// A message with this context is sent in the current round.
    is_sending: bool,
}

impl MessageTraces {
    /// Above the number of reads in flight between two Readies. Beyond it, traces lose a hop.
    const MAX: usize = 4096;

    pub(crate) fn insert(&mut self, read_context: &[u8], trace: TraceContext, now: Instant) {
        self.put(read_context, TracedRequest { trace, since: Some(now), is_sending: false });
    }

    /// Like `insert`, for a request whose first messages were sent without a trace.
    pub(crate) fn adopt(&mut self, read_context: &[u8], trace: TraceContext) {
        self.put(read_context, TracedRequest { trace, since: None, is_sending: false });
    }

    fn put(&mut self, read_context: &[u8], traced: TracedRequest) {
        if self.0.len() >= Self::MAX {
            self.0.pop_first();
        }
        self.0.insert(read_context.to_vec(), traced);
    }

    pub(crate) fn has(&self, read_context: &[u8]) -> bool {
        self.0.contains_key(read_context)
    }

    pub(crate) fn get(&self, read_context: &[u8]) -> Option<TraceContext> {
        self.0.get(read_context).map(|traced| traced.trace)
    }

    pub(crate) fn remove(&mut self, read_context: &[u8]) -> Option<TraceContext> {
        self.0.remove(read_context).map(|traced| traced.trace)
    }

    /// The trace context for an outgoing message, and the time since which it has waited.
    ///
    /// A response is the last message of its request and removes the entry. All messages of one
    /// round share the same wait.
    pub(crate) fn on_send(
        &mut self,
        read_context: &[u8],
        is_last: bool,
    ) -> Option<(TraceContext, Option<Instant>)> {
        let TracedRequest { trace, since, .. } = match is_last {
            true => self.0.remove(read_context)?,
            false => {
                let traced = self.0.get_mut(read_context)?;
                traced.is_sending = true;
                *traced
            }
        };
        Some((trace, since))
    }

    /// Ends the round: later messages of the requests sent in it report no wait.
    pub(crate) fn end_round(&mut self) {
        for traced in self.0.values_mut().filter(|traced| traced.is_sending) {
            *traced = TracedRequest { since: None, is_sending: false, ..*traced };
        }
    }

    /// Drops all contexts after a change of leader or term (rule T9).
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }
}

/// One replica of a region.
pub struct Peer<E: Engine> {
    pub meta: PeerMeta,
    pub raft_group: RawNode<PeerStorage<E>>,
    pub leader_lease: Lease,
    /// Reads wait here until their read index is confirmed, and the peer can serve it.
    pub pending_reads: ReadIndexQueue<E::Snapshot>,
    /// Pending proposals, in log order.
    pub(crate) proposals: VecDeque<Proposal<E::Snapshot>>,
    /// Lease reads wait here until the commit index is applied. They are in index order.
    pub lagging_reads: VecDeque<LaggingRead<E::Snapshot>>,
    /// The confirmed read at the head of the queue that was last found blocked.
    pub(crate) head_of_line: Option<HeadOfLine>,
    pub(crate) progress: Arc<ReadProgress>,
    pub(crate) message_traces: MessageTraces,
    /// The traced appends stepped since the last Ready was persisted.
    pub(crate) traced_appends: Vec<TracedAppend>,
    /// Index of the last entry passed to the apply worker.
    pub(crate) last_applying_index: u64,
    /// The index of the last split that is known to be committed (rule M1).
    pub last_committed_split_index: u64,
    /// The index of the last entry whose commit this peer broadcasts in any case.
    last_urgent_index: u64,
    /// Merge state, as source and as target.
    pub merging: Merging,
    /// State of incoming snapshots.
    pub snapshots: Snapshots,
    /// The peer was removed or merged. The driver drops it after this round.
    pub(crate) is_gone: bool,
    pub(crate) election_waits: ElectionWaits,
    /// The committed position that a member reported along with this peer's removal.
    pub(crate) reported_commit: ApplyState,
    /// The `conf_ver` of the message that created this peer; 0 after a split or restart.
    pub(crate) created_in_conf_ver: u64,
    /// Ticks since the last message from a member.
    pub(crate) silent_ticks: usize,
    /// Senders that are not members in this peer's view of the region.
    pub(crate) senders: BTreeMap<u64, PeerMeta>,
    /// The Ready of this round, until its writes are persisted or handed to the log writer.
    pub(crate) collected: Option<raft::Ready>,
    /// The Readies that were handed to the log writer.
    pub(crate) log_writes: LogWrites,
    /// Read contexts that the leader answered from its lease (rule P13).
    pub(crate) lease_responses: Vec<Vec<u8>>,
    /// ReadIndex requests of other peers (gap H5).
    pub forwarded_reads: ForwardedReads,
    pub hibernation: Hibernation,
    facts: GroupFacts,
    lease_traces: LeaseTraces,
    /// The peer is waiting for its data and serves no reads (rule P12).
    pub(crate) wait_data: bool,
    /// Ticks until the leader's next heartbeat to PD.
    ticks_to_report: usize,
    /// Seeded source of election timeouts, replacing the thread-local one in raft-rs.
    rng: SmallRng,
    election_timeout_ticks: usize,
    last_term_and_role: (u64, StateRole),
    /// Enabled safety rules: all of them, except in a simulation.
    rules: Rules,
    strict: bool,
}

impl<E: Engine> Peer<E> {
    /// Creates a peer on `storage`. `seed` determines its election timeouts.
    pub(crate) fn new(
        meta: PeerMeta,
        storage: PeerStorage<E>,
        wait_data: bool,
        ctx: &PollContext<E>,
        seed: u64,
    ) -> Result<Self, Error> {
        let (config, rules) = (&ctx.config, ctx.rules);
        let max_lease = max_lease(config, rules);
        let mut rng = SmallRng::seed_from_u64(seed ^ meta.id);
        let election_timeout_ticks = random_election_timeout(&mut rng, config, rules);
        let applied_index = storage.applied_index();
        let raft_config = raft_config(&meta, applied_index, config, rules);
        let progress = Arc::new(ReadProgress::default());
        progress.set_applied(applied_index);
        let (region, commit) = (Arc::clone(storage.region()), storage.commit_index());
        progress.set_commit(commit);
        let mut raft_group = RawNode::new(&raft_config, storage, &crate::trace::raft_log::logger())
            .map_err(|error| Error::Engine(format!("raft: {error}")))?;
        raft_group.skip_bcast_commit(config.skip_bcast_commit);
        raft_group.raft.set_randomized_election_timeout(election_timeout_ticks);
        let mut delegate =
            ReadDelegate::new(Arc::clone(&region), meta.peer_id(), Arc::clone(&progress), ctx.now);
        delegate.wait_data = wait_data;
        if !region.peers.is_empty() {
            ctx.meta.insert(region.region_id(), delegate);
        }
        let last_term_and_role = (raft_group.raft.term, raft_group.raft.state);
        Ok(Peer {
            meta,
            raft_group,
            leader_lease: Lease::new(max_lease).with_rules(rules),
            pending_reads: ReadIndexQueue::default().with_rules(rules),
            proposals: VecDeque::new(),
            lagging_reads: VecDeque::new(),
            head_of_line: None,
            progress,
            message_traces: MessageTraces::default(),
            traced_appends: Vec::new(),
            last_applying_index: applied_index,
            last_committed_split_index: 0,
            last_urgent_index: 0,
            merging: Merging::default(),
            snapshots: Snapshots::default(),
            is_gone: false,
            election_waits: ElectionWaits::default(),
            reported_commit: ApplyState::default(),
            created_in_conf_ver: 0,
            silent_ticks: 0,
            senders: BTreeMap::new(),
            collected: None,
            log_writes: LogWrites::default(),
            lease_responses: Vec::new(),
            forwarded_reads: ForwardedReads::default(),
            hibernation: Hibernation::default(),
            facts: GroupFacts::default(),
            lease_traces: LeaseTraces::default(),
            wait_data,
            ticks_to_report: config.election_ticks,
            rng,
            election_timeout_ticks,
            last_term_and_role,
            rules,
            strict: config.awaits_commit_index(rules),
        })
    }

    pub fn storage(&self) -> &PeerStorage<E> {
        self.raft_group.store()
    }

    pub fn region(&self) -> &Arc<Region> {
        self.storage().region()
    }

    pub(crate) fn region_id(&self) -> RegionId {
        self.region().region_id()
    }

    pub fn is_leader(&self) -> bool {
        self.raft_group.raft.state == StateRole::Leader
    }

    pub fn term(&self) -> u64 {
        self.raft_group.raft.term
    }

    /// The leader, if known.
    pub(crate) fn leader(&self) -> Option<PeerMeta> {
        self.region().peer(PeerId(self.raft_group.raft.leader_id)).copied()
    }

    pub(crate) fn role_name(&self) -> &'static str {
        match self.raft_group.raft.state {
            StateRole::Follower => "follower",
            StateRole::Candidate => "candidate",
            StateRole::Leader => "leader",
            StateRole::PreCandidate => "pre_candidate",
        }
    }

    /// Updates the read delegate.
    pub(crate) fn publish(&self, ctx: &PollContext<E>, progress: Progress) {
        ctx.meta.update(self.region_id(), ctx.monotonic_raw_now(), progress);
    }

    /// Draws a new election timeout after a change of term or role, overriding the unseeded one
    /// that raft-rs draws.
    pub(crate) fn redraw_election_timeout(&mut self, config: &Config) {
        let now = (self.raft_group.raft.term, self.raft_group.raft.state);
        if now != self.last_term_and_role {
            self.last_term_and_role = now;
            self.election_timeout_ticks =
                random_election_timeout(&mut self.rng, config, self.rules);
        }
        let ticks = self.election_timeout_ticks;
        if self.raft_group.raft.randomized_election_timeout() != ticks {
            self.raft_group.raft.set_randomized_election_timeout(ticks);
        }
    }

    /// Overrides the election timeout until the role or term changes, clamped to the valid range.
    #[cfg(feature = "sim")]
    pub fn set_election_timeout(&mut self, config: &Config, ticks: usize) {
        let drawn = election_timeouts(config, self.rules);
        let ticks = ticks.clamp(drawn.start, drawn.end - 1);
        self.election_timeout_ticks = ticks;
        self.raft_group.raft.set_randomized_election_timeout(ticks);
    }

    /// Fails commands whose deadline has passed, so that a partitioned peer does not accumulate
    /// them. A write keeps its proposal: it may still be committed and renew the lease.
    pub(crate) fn fail_expired_commands(&mut self, ctx: &PollContext<E>) {
        let (now, term) = (ctx.now, self.term());
        for read in self.pending_reads.take_expired(now) {
            read.command.fail_expired(now, term);
        }
        if self.lagging_reads.iter().any(|read| read.command.is_expired(now)) {
            let (late, waiting) = std::mem::take(&mut self.lagging_reads)
                .into_iter()
                .partition(|read| read.command.is_expired(now));
            self.lagging_reads = waiting;
            let late: VecDeque<LaggingRead<E::Snapshot>> = late;
            late.into_iter().for_each(|read| read.command.fail_expired(now, term));
        }
        for proposal in &mut self.proposals {
            if let Some(command) = proposal.command.take_if(|command| command.is_expired(now)) {
                command.fail_expired(now, term);
            }
        }
    }

    /// Sends periodic leader heartbeats to PD, whose view of the leader may have become wrong since
    /// the election.
    pub(crate) fn report_leadership(&mut self, ctx: &mut PollContext<E>) {
        self.ticks_to_report = self.ticks_to_report.saturating_sub(1);
        if self.ticks_to_report == 0 {
            self.ticks_to_report = ctx.config.election_ticks;
            if self.is_leader() {
                self.send_region_heartbeat(ctx);
            }
        }
    }

    pub(crate) fn send_region_heartbeat(&self, ctx: &mut PollContext<E>) {
        let (region, leader) = (Arc::clone(self.region()), self.meta);
        ctx.effects.pd.push(PdTask::RegionHeartbeat { region, leader, term: self.term() });
    }

    /// Fails all pending requests when the store stops.
    pub fn stop(&mut self) {
        let region = self.region_id();
        self.fail_all(|| Error::Stopped(region), || Error::Stopped(region));
        self.leader_lease.expire();
        self.facts = GroupFacts::default();
    }

    /// Fails all pending requests (rule N3). Writes get a separate error because they may have been
    /// committed.
    pub(crate) fn fail_all(&mut self, error: impl Fn() -> Error, write_error: impl Fn() -> Error) {
        let term = self.term();
        for request in self.pending_reads.take_all() {
            request.reads.into_iter().for_each(|read| read.command.callback.fail(error(), term));
        }
        for read in self.lagging_reads.drain(..) {
            read.command.callback.fail(error(), term);
        }
        for command in self.proposals.drain(..).filter_map(|proposal| proposal.command) {
            command.callback.fail(write_error(), term);
        }
    }
}

/// The range of election timeouts, in ticks: one to two times the configured one (rule L16).
fn election_timeouts(config: &Config, rules: Rules) -> std::ops::Range<usize> {
    min_election_ticks(config, rules)..config.election_ticks * 2
}

/// The time for which a voter withholds its vote, in ticks. Leases are sized for the configured one, and
/// would outlast a shorter one (rule L16).
fn min_election_ticks(config: &Config, rules: Rules) -> usize {
    fail_point!(rules, L16 => return config.election_ticks / 2);
    config.election_ticks
}

/// The length of a lease. It was validated to end before any voter's promise does, also with drifting
/// clocks (rule L2).
fn max_lease(config: &Config, rules: Rules) -> std::time::Duration {
    fail_point!(rules, L2 => return config.election_timeout());
    config.max_leader_lease
}

/// The option `check_quorum` of raft-rs. Without it voters vote at any time, and there is no lease (rules
/// L13, L14).
fn voters_withhold_votes(rules: Rules) -> bool {
    fail_point!(rules, L13 => return false);
    true
}

fn random_election_timeout(rng: &mut SmallRng, config: &Config, rules: Rules) -> usize {
    rng.random_range(election_timeouts(config, rules))
}

fn raft_config(meta: &PeerMeta, applied: u64, config: &Config, rules: Rules) -> raft::Config {
    let election_tick = min_election_ticks(config, rules);
    raft::Config {
        id: meta.id,
        election_tick,
        heartbeat_tick: config.heartbeat_ticks,
        min_election_tick: election_tick,
        max_election_tick: config.election_ticks * 2,
        applied,
        max_size_per_msg: 1024 * 1024,
        // A partitioned leader rejects writes beyond this instead of accumulating them.
        max_uncommitted_size: 64 << 20,
        max_inflight_msgs: 256,
        pre_vote: true,
        check_quorum: voters_withhold_votes(rules),
        ..raft::Config::default()
    }
}
