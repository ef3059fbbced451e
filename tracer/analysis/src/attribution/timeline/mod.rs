//! One timeline per Raft store and link: what it did, what is normal for it, and how much of that
//! the input shows.
//!
//! From inside one trace, a blocked store looks like a slow link: a message is handled late in both
//! cases. The two differ in the other spans of that store. So the spans of all traces are first
//! sorted into timelines, and a verdict then looks up each wait in the timeline that it waited for.
//!
//! | part | file |
//! |---|---|
//! | what the stores recorded of their own state | `states.rs`; why one was long in `thread_states.rs` |
//! | who led | `leaders.rs` |
//! | which writes were acknowledged, and when | `acknowledged.rs` |
//! | who was up | `liveness.rs` |
//! | fsyncs, applies, stalls and handled messages | `store/`; inferred ones in `blockers.rs` |
//! | the gaps between the calls of a Raft loop | `measured.rs` |
//! | transit times, and their normal value | `links.rs`; why they were slow in `holdups.rs` |
//! | which direction of a link was at fault, and when | `link_table.rs` |
//! | what could have been seen | `coverage.rs` |
//! | the request rate | `load.rs` |
//! | a thinned copy of the whole input, for pictures | `history.rs` |
//!
//! Clocks are corrected before, in `prepare/clocks/`. Timelines hold a bounded number of recent
//! entries, and histograms of all.

pub(crate) mod acknowledged;
mod blockers;
pub(crate) mod coverage;
pub(crate) mod engine_work;
pub(crate) mod history;
pub(crate) mod holdups;
pub(crate) mod leaders;
pub(crate) mod link_table;
pub(crate) mod links;
mod liveness;
pub(crate) mod load;
mod measured;
pub(crate) mod node_work;
pub(crate) mod states;
pub(crate) mod store;
pub(crate) mod thread_states;
pub(crate) mod write;

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::store_facts::FactKind;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::{SpanKind, TraceId};

use self::acknowledged::AcknowledgedWrites;
use self::leaders::{Sighting, Sightings};
use self::link_table::LinkTable;
use self::links::Links;
use self::liveness::Liveness;
use self::load::Load;
use self::states::{State, States};
use self::store::Timeline;
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::quorum::Quorum;
use crate::attribution::raft::sampling::ancestors;
use crate::prepare::processes::Processes;
use crate::prepare::roles::{Role, RoleMessageKind};
use crate::stats::median;
use crate::stats::periods::widened;

/// Maximum number of stores with a timeline.
const MAX_STORES: usize = 1_000;
/// Maximum number of entries of one kind in all timelines: those of a block of reads and a window.
const MAX_ENTRIES: usize = 1 << 19;
/// Maximum number of entries in each map of requests or Raft groups.
const MAX_KEYS: usize = 100_000;

/// The timelines of all stores and links.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Timelines {
    stores: BTreeMap<i64, Timeline>,
    pub(crate) states: States,
    pub(crate) links: Links,
    pub(crate) link_table: LinkTable,
    pub(crate) load: Load,
    pub(crate) acknowledged: AcknowledgedWrites,
    /// For each store in a process with others, the lowest ID among them. They have one clock.
    processes: BTreeMap<i64, i64>,
    /// The stores that messages came from, whether or not they have spans.
    senders: BTreeSet<i64>,
    pub(crate) liveness: Liveness,
    sightings: Sightings,
    /// The recorded quorums, by trace, time and whether they have the voters.
    quorums: BTreeMap<(TraceId, u64, bool), Quorum>,
    /// When the client sent a request that was slow to reach its store, by trace and start.
    sent_ns: BTreeMap<(TraceId, u64), u64>,
    /// The store of each request without `raft.store_id`, from its process; by end time and trace.
    request_stores: BTreeMap<(u64, TraceId), i64>,
    /// Whether messages are RPCs. Other tasks than the Raft loop then record their steps.
    has_rpcs: bool,
    /// Whether the stores record what their Raft threads did during each wait, as `raftlens-core` does.
    pub(crate) is_self_accounting: bool,
    /// Whether a flight recorder kept some spans regardless of their latency.
    pub(crate) has_baseline_samples: bool,
    /// The periods for which a backend returned all traces of the stores; `None` for files.
    pub(crate) fetched: Option<Vec<std::ops::Range<u64>>>,
    /// The interval at which the Raft loops poll their queues, in nanoseconds; zero if they wake up at once.
    poll_interval_ns: u64,
    totals: coverage::CoverageTotals,
}

impl Timelines {
    /// Adds the spans in `parts`, which must share their resources and cover one time range.
    pub fn observe<S: SpanSet>(&mut self, parts: &[Assembly<'_, S>]) {
        let processes = Processes::new(parts);
        let (mut steps, mut commits) = (Vec::new(), Vec::new());

        for assembly in parts {
            for (at, span) in assembly.traces().views().enumerate() {
                let Some(role) = Role::from_span(span) else { continue };
                let store =
                    span.number(Key::Store).or_else(|| processes.only_store(span.resource()));
                let Some(store) = store else { continue };

                self.states.add(span, role, store);
                self.liveness.add(span, retry_of(assembly, at, role), role, store);
                if role == Role::Fact {
                    continue;
                }

                self.add_span(span, role, store);
                if let Some(quorum) = Quorum::new(assembly, at, role) {
                    self.quorums
                        .insert((span.trace_id(), quorum.at_ns, quorum.has_members()), quorum);
                }
                if matches!(role, Role::Read | Role::Write) && !names_store(assembly, at) {
                    let end_ns = span.end_ns().max(span.start_ns());
                    self.request_stores.insert((end_ns, span.trace_id()), store);
                }
                if matches!(role, Role::ReadIndex | Role::Commit) {
                    self.add_attempt(assembly, at, store);
                }
                if role == Role::Commit && !span.has(Key::ErrorType) {
                    commits.push((store, span));
                }
                if role == Role::Step {
                    self.add_step(assembly, at, store);
                    steps.extend((!span.has(Key::Poller)).then_some((store, span)));
                }
            }
        }

        for stores in processes.groups().filter(|stores| stores.len() <= MAX_STORES) {
            let lowest = stores.first().copied().unwrap_or_default();
            self.processes.extend(stores.iter().map(|store| (*store, lowest)));
        }

        // Only now is it known whether the Raft loop itself handles messages.
        for (store, step) in steps.into_iter().filter(|_| !self.has_rpcs) {
            if let Some(timeline) = self.stores.get_mut(&store) {
                timeline.add_handled(step.start_ns(), step.number(Key::Region));
            }
        }
        blockers::infer(self, parts, &processes);

        self.liveness.settle();
        self.states.settle();
        self.states.refute_silences(commits);
        self.link_table.settle();
        self.states.add_shared_stalls(&Vec::from_iter(self.stores.keys().copied()));
        self.states.add_restarts(&mut self.liveness);
        self.liveness.settle();
        if self.quorums.len() > MAX_ENTRIES / 4 {
            // The older half is forgotten.
            let middle_ns = median(self.quorums.keys().map(|(_, at_ns, _)| *at_ns).collect());
            self.quorums.retain(|(_, at_ns, _), _| Some(*at_ns) > middle_ns);
        }

        self.forget_unfetched_writes();
        let limit = MAX_ENTRIES / self.stores.len().max(1);
        self.stores.values_mut().for_each(|timeline| timeline.settle(limit));
        self.account_for_polling();
        self.totals = coverage::CoverageTotals::new(&self.stores);
        while self.request_stores.len() > MAX_KEYS {
            self.request_stores.pop_first();
        }
    }

    /// Estimates the poll interval, which all stores have in common with their code.
    fn account_for_polling(&mut self) {
        let intervals_ns =
            self.stores.values().filter_map(|store| store.measured.poll_interval_ns());
        self.poll_interval_ns = intervals_ns.min().unwrap_or(0);

        if self.poll_interval_ns > 0 {
            for timeline in self.stores.values_mut() {
                timeline.forget_unpolled_work(self.poll_interval_ns);
            }
        }
    }

    /// Returns the most that polling adds to one wait of a request, in nanoseconds. A loop takes each message and
    /// each report up to one interval late, and a follower's ReadIndex has four messages.
    pub(crate) fn polling_ns(&self) -> u64 {
        self.poll_interval_ns.saturating_mul(4)
    }

    /// Returns the part of a normal round trip that polling on its two stores cannot explain, in nanoseconds.
    pub(crate) fn distance_ns(&self, rtt_ns: u64) -> u64 {
        rtt_ns.saturating_sub(self.poll_interval_ns.saturating_mul(2))
    }

    fn add_span<'a>(&mut self, span: impl SpanView<'a>, role: Role, store: i64) {
        self.is_self_accounting |= role == Role::Propose && span.has(Key::Poller);
        self.has_baseline_samples |= span.sampling().is_some_and(|sampling| sampling.is_baseline);
        self.has_rpcs |=
            role == Role::Heartbeat || role == Role::Step && span.kind() == SpanKind::Server;

        if role == Role::Heartbeat
            && !span.has(Key::ErrorType)
            && let Some(voter) = span.number(Key::MessageFrom)
        {
            self.links.add_rpc((store, voter), span.start_ns()..span.end_ns());
            self.liveness.add_message(voter, span.start_ns(), false);
        }
        if self.stores.len() < MAX_STORES || self.stores.contains_key(&store) {
            self.stores.entry(store).or_insert_with(|| Timeline::new(store)).add(span, role);
        }
    }

    /// Compares a `raft.read_index` or `raft.commit` with the request that it belongs to.
    fn add_attempt<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>, at: usize, store: i64) {
        let spans = assembly.traces();
        let request = ancestors(assembly, at)
            .filter_map(|at| spans.view(at))
            .find(|span| matches!(Role::from_span(*span), Some(Role::Read | Role::Write)));

        if let (Some(timeline), Some(attempt), Some(request)) =
            (self.stores.get_mut(&store), spans.view(at), request)
        {
            timeline.seen.add_attempt(attempt, request);
        }
    }

    /// Adds what a handled message says about its sender and its link.
    fn add_step<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>, at: usize, store: i64) {
        let Some(step) = assembly.traces().view(at) else { return };
        let Some(sender) = step.number(Key::MessageFrom) else { return };

        if self.senders.len() < MAX_STORES {
            self.senders.insert(sender);
        }
        let (kind, at_ns) = (RoleMessageKind::from_span(step), step.start_ns());
        self.liveness.add_message(sender, at_ns, kind == Some(RoleMessageKind::ReadIndex));
        self.states.add_sender(step, sender);
        self.link_table.add_step(assembly, at, (sender, store));
        if matches!(kind, Some(RoleMessageKind::Heartbeat | RoleMessageKind::Append)) {
            let sighting = Sighting { at_ns, store: sender, has_served: false };
            self.sightings.add(step.number(Key::Region), sighting);
        }
        if let Some(bytes) = step.message_bytes() {
            let arrived_ns =
                step.start_ns().saturating_sub(step.nanoseconds(Key::Mailbox).unwrap_or(0));
            self.links.add_size((sender, store), arrived_ns, bytes);
        }

        // A heartbeat RPC belongs to no request, so its two messages are taken from here.
        let caller = assembly.parent(at).and_then(|parent| assembly.traces().view(parent));
        if let Some(rpc) = caller.filter(|rpc| Role::from_span(*rpc) == Some(Role::Heartbeat)) {
            self.links.add_rpc_message((sender, store), rpc.start_ns()..step.start_ns());
            if !rpc.has(Key::ErrorType) {
                self.links.add_rpc_message((store, sender), step.end_ns()..rpc.end_ns());
            }
        }
    }

    /// Adds the messages of a traced read or write. Call [`settle`](Self::settle) after the last.
    pub(crate) fn add_request(&mut self, request: &Attribution) {
        if request.facts.logged.is_some() {
            return;
        }

        self.load.add(request.start_ns..request.end_ns());
        for attempt in request.attempts() {
            let stay = attempt.facts.stay;
            self.is_self_accounting |= stay.is_some_and(|wait| wait.poller_ns.is_some());
            self.links.add_request(attempt, self.is_self_accounting);
            self.link_table.add_request(attempt);
            self.sightings.add_request(attempt);
        }
        self.acknowledged.add(request.last_attempt());
    }

    /// Prepares the requests so far for queries.
    pub(crate) fn settle(&mut self) {
        self.links.settle(&self.stores);
        self.sightings.settle();
        self.states.infer_elections(&self.sightings);
        self.judge_links();
    }

    /// Whether two stores are one, or run in one process.
    pub(crate) fn share_process(&self, one: i64, other: i64) -> bool {
        let process = |store| self.processes.get(&store).copied().unwrap_or(store);
        process(one) == process(other)
    }

    /// Returns the timeline of a store that has recorded a span.
    pub(crate) fn store(&self, store: i64) -> Option<&Timeline> {
        self.stores.get(&store)
    }

    /// Iterates over the stores that have recorded a span.
    pub(crate) fn stores(&self) -> impl Iterator<Item = &Timeline> {
        self.stores.values()
    }

    /// Returns the last quorum that was recorded for a request, preferring one that has the voters.
    pub fn quorum_of(&self, request: &Attribution) -> Option<&Quorum> {
        // An attempt may end just after its request, and the leader has another clock than a follower.
        let period = widened(&(request.start_ns..request.end_ns()), request.duration_ns / 20 + 1);
        let keys = (request.trace_id, period.start, false)..=(request.trace_id, period.end, true);
        let all = self.quorums.range(keys).map(|(_, quorum)| quorum);

        // The quorum just after an attempt that failed is that of the next one.
        let all = all.filter(|it| request.facts.error.is_none() || it.at_ns <= request.end_ns());
        all.max_by_key(|quorum| quorum.has_members())
    }

    /// Returns the recorded quorums of a request, each with the index of its attempt.
    pub fn quorums_of(&self, request: &Attribution) -> Vec<(usize, Quorum)> {
        let attempts = request.attempts().iter().enumerate();
        attempts.filter_map(|(at, attempt)| Some((at, self.quorum_of(attempt)?.clone()))).collect()
    }

    /// Whether a Raft thread ran well within a recorded stall. To the store, a jump of its clock looks
    /// like one.
    pub(crate) fn is_refuted(&self, state: &State) -> bool {
        state.kind == FactKind::Stall && self.liveness.has_run(state.store, &state.period)
    }

    /// Returns when the client sent a request, if it was slow to reach its store.
    pub(crate) fn sent_ns(&self, request: &Attribution) -> Option<u64> {
        self.sent_ns.get(&(request.trace_id, request.start_ns)).copied()
    }

    /// Returns the store of the process that recorded a request.
    pub(crate) fn store_of(&self, request: &Attribution) -> Option<i64> {
        self.request_stores.get(&(request.end_ns(), request.trace_id)).copied()
    }
}

/// Returns the `raft.retry` of the span at index `at`, if that is a request with one.
fn retry_of<'a, S: SpanSet>(
    assembly: &Assembly<'a, S>,
    at: usize,
    role: Role,
) -> Option<S::View<'a>> {
    // The mode of a retried read is on its last attempt.
    let spans = assembly.traces();
    if !matches!(role, Role::Read | Role::Write) || spans.view(at)?.has(Key::Mode) {
        return None;
    }

    let mut children = assembly.children(at).iter().filter_map(|child| spans.view(*child));
    children.find(|child| Role::from_span(*child) == Some(Role::Retry))
}

/// Whether the span at index `at`, or its last attempt, has `raft.store_id`.
fn names_store<S: SpanSet>(assembly: &Assembly<'_, S>, at: usize) -> bool {
    let has_store = |at: &usize| assembly.traces().view(*at).is_some_and(|it| it.has(Key::Store));
    let is_attempt = |at: &&usize| {
        assembly.traces().view(**at).and_then(Role::from_span).is_some_and(Role::is_attempt)
    };
    has_store(&at) || assembly.children(at).iter().rfind(is_attempt).is_some_and(has_store)
}

/// Sorts entries by time, removes those that two rounds both had, and keeps the latest `limit`.
fn keep_latest<T: Ord>(entries: &mut Vec<T>, limit: usize) {
    // The entries of earlier rounds are sorted, and nearly all of them precede the new ones.
    let sorted = entries.windows(2).take_while(|pair| pair[0] <= pair[1]).count();
    if let Some(earliest) = entries[sorted..].iter().min() {
        let first = entries[..sorted].partition_point(|entry| entry < earliest);
        entries[first..].sort_unstable();
    }

    entries.dedup();
    entries.drain(..entries.len().saturating_sub(limit));
}
