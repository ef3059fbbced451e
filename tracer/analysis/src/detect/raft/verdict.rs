//! The verdict on a read or write: its cause in one sentence, with evidence.
//!
//! The dominant wait state says where to look, and the spans recorded there say why. Every cause
//! rests on recorded evidence; without any, the verdict is [`Cause::Unknown`]. A lost message leaves
//! no span, so it is indistinguishable from a late one.

use std::collections::BTreeMap;

use raftlens_model::WaitState;
use raftlens_model::assemble::Assembly;
use raftlens_model::duration::write_duration;
use raftlens_model::view::SpanSet;

use super::blame::Blame;
use crate::account::raft::attribution::Attribution;
use crate::account::raft::errors::{is_timeout, known_error};
use crate::account::raft::facts::{Facts, ReadKind};
use crate::account::raft::node_activity::{Activity, ActivityKind};
use crate::detect::explanation::{Explanation, Subject, confidence, label};
use crate::detect::logs::cluster::Logs;
use crate::detect::raft::engine::engine_cause;
use crate::detect::raft::evidence::{add_facts, on_store, store_or, the_leader, time_in_state};
use crate::detect::raft::failures::{CANCELLED, failure_cause, was_slow};
use crate::detect::raft::quorum::{completing_voter, mailbox_cause, quorum_cause};
use crate::detect::raft::surroundings::Surroundings;
use crate::detect::raft::write::{
    FollowerDelay, dominant_state, follower_delay, replication_cause,
};
use crate::results::cause::Cause;
use crate::stats::median;

/// The baseline and context that the reads of one input are judged against.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReadBaseline {
    /// The median quorum wait of the reads that had one, in nanoseconds.
    pub quorum_ns: Option<u64>,
    /// The median latency of the successful reads of each kind, in nanoseconds.
    pub answered_ns: BTreeMap<ReadKind, u64>,
    /// Leaders, slow links and node activity over time.
    pub around: Surroundings,
}

/// Minimum number of quorum waits for their median to serve as a baseline.
const MIN_QUORUM_WAITS: usize = 8;

impl ReadBaseline {
    /// Computes the baseline of `reads`.
    pub fn from_reads(reads: &[Attribution]) -> ReadBaseline {
        let mut baseline = BaselineBuilder::default();
        reads.iter().for_each(|read| baseline.add(read));
        baseline.build()
    }

    /// Adds the events in the nodes' logs.
    pub fn with_logs(mut self, logs: Logs) -> ReadBaseline {
        self.around.take_logs(logs);
        self
    }

    /// Adds what the spans outside the reads show: slow disks, blocked workers, stalls, and whether
    /// the input was tail-sampled.
    #[must_use]
    pub fn with_spans<S: SpanSet>(mut self, assembly: &Assembly<'_, S>) -> ReadBaseline {
        self.around.spans.observe(std::slice::from_ref(assembly));
        self
    }

    /// Returns the time that requests like `request` typically spend in `state`, in nanoseconds. It is
    /// known for the waits that include a round trip, and is negligible for the others.
    pub(super) fn typical_ns(&self, request: &Attribution, state: WaitState) -> u64 {
        match state {
            WaitState::Quorum => self.quorum_ns,
            WaitState::Agreement => self.answered_ns.get(&request.facts.asked).copied(),
            _ => None,
        }
        .unwrap_or(0)
    }

    /// Splits the waits of a write by the fsyncs and applies of its store, which are outside its
    /// trace, as the analysis does. A read is returned unchanged.
    pub fn split_write(&self, request: Attribution) -> Attribution {
        self.around.spans.split_write(request)
    }

    /// Adds the waits that only the spans outside a request's trace show: the fsyncs and applies of a
    /// write, and the time in the socket of a stalled store. Doing so again changes nothing.
    pub(crate) fn complete(&self, request: Attribution) -> Attribution {
        let request = self.split_write(request);
        self.around.spans.with_socket_wait(&request).unwrap_or(request)
    }
}

/// Accumulates a [`ReadBaseline`] one read at a time.
#[derive(Debug, Default)]
pub(crate) struct BaselineBuilder {
    quorum_waits_ns: Vec<u64>,
    /// The latencies of the successful reads.
    answered_ns: BTreeMap<ReadKind, Vec<u64>>,
    around: Surroundings,
}

impl BaselineBuilder {
    pub(crate) fn add(&mut self, read: &Attribution) {
        let wait_ns = read.in_state_ns(WaitState::Quorum);
        if wait_ns > 0 {
            self.quorum_waits_ns.push(wait_ns);
        }
        if read.facts.error.is_none() {
            self.answered_ns.entry(read.facts.asked).or_default().push(read.duration_ns);
        }
        self.around.add(read);
    }

    /// Adds a read that does not represent the others: it is context, but not part of the medians.
    pub(crate) fn add_context(&mut self, read: &Attribution) {
        self.around.add(read);
    }

    pub(crate) fn build(self) -> ReadBaseline {
        let is_enough = self.quorum_waits_ns.len() >= MIN_QUORUM_WAITS;
        let answered = self.answered_ns.into_iter();
        ReadBaseline {
            quorum_ns: median(self.quorum_waits_ns).filter(|_| is_enough),
            answered_ns: answered.filter_map(|(asked, all)| Some((asked, median(all)?))).collect(),
            around: self.around.sorted(),
        }
    }

    /// Returns the context without the medians.
    pub(crate) fn into_surroundings(self) -> Surroundings {
        self.around.sorted()
    }
}

/// Explains the latency or the failure of a traced read or write, whose waits are
/// [complete](ReadBaseline::complete).
pub(crate) fn explain_traced(read: &Attribution, context: &ReadBaseline) -> Explanation {
    let facts = &read.facts;
    let dominant =
        if facts.is_traced_write() { dominant_state(read, context) } else { read.largest() };
    let (state, wait_ns) = dominant.map_or((None, 0), |(state, ns)| (Some(state), ns));

    // The first evidence is where the time went, and how the request ended.
    let mut evidence = Vec::from_iter(state.map(|state| time_in_state(read, state, wait_ns)));
    let error = if facts.is_cancelled() { None } else { facts.error.as_ref() };
    evidence.extend(error.map(|error| format!("failed with: {error}")));
    if facts.is_cancelled() {
        evidence.push(format!("{CANCELLED} after {}", write_duration(read.duration_ns)));
    }

    // Measured work on a node says more than an error, and an error more than a wait.
    let activity = state.and_then(|state| blocking_activity(read, state, context));
    let mut blame = match (activity, error, state, &facts.waits_in) {
        _ if facts.is_cancelled() && !was_slow(read, context) => {
            Blame::new(Cause::Refused, CANCELLED)
        }
        (Some(activity), ..) => activity_cause(read, activity, &mut evidence),
        (_, Some(error), ..) => failure_cause(read, error, context),
        (.., Some(WaitState::Unattributed) | None, Some(span)) => still_waiting(facts, span),
        (.., Some(state), _) => state_cause(read, state, context),
        (.., None, None) => unknown(),
    };

    let cause = blame.cause;
    if cause == Cause::QuorumNetwork && !context.around.spans.detects_stalls(read, wait_ns) {
        blame.sentence.push_str(", or CPU starvation");
        evidence.push("no raft.stall spans: a starved process looks like a slow link".to_owned());
    }
    add_facts(facts, &mut evidence);
    if cause == Cause::Unknown {
        evidence.clear();
    }

    Explanation {
        cause,
        label: label(cause, facts),
        confidence: confidence(cause),
        at_fault: Vec::from_iter(blame.at_fault),
        wait_state: state,
        wait_ns,
        headline: blame.sentence,
        evidence,
        cited: Vec::new(),
        help: facts.next_step(cause),
        subject: blame.subject,
        blocker: activity.cloned(),
    }
}

/// Finds an activity, on a node that the read depended on, that explains its time in `state`.
fn blocking_activity<'a>(
    read: &Attribution,
    state: WaitState,
    context: &'a ReadBaseline,
) -> Option<&'a Activity> {
    let facts = &read.facts;
    let is_rejected = |error| !is_timeout(facts.error_type.as_deref(), error);
    if facts.error.as_deref().is_some_and(is_rejected) && !facts.is_cancelled() {
        return None;
    }
    let wait = read.longest_interval(state)?;
    let is_own = |store| Some(store) == facts.store;
    let is_own_or_leader = |store| is_own(store) || Some(store) == facts.leader;
    let activity = &context.around.spans.activity;
    match state {
        WaitState::Quorum | WaitState::Agreement => {
            let typical_ns = context.typical_ns(read, state);
            activity.explain_excess(&wait, typical_ns, is_own_or_leader).or_else(|| {
                match (completing_voter(read, context), facts.store) {
                    (None, Some(leader)) if facts.is_traced_write() => {
                        match follower_delay(leader, &wait, typical_ns, &context.around.spans)? {
                            FollowerDelay::Activity(activity) => Some(activity),
                            FollowerDelay::Link(_) => None,
                        }
                    }
                    (voter, _) => activity.explain_excess(&wait, typical_ns, |store| {
                        voter.is_none_or(|voter| voter == store)
                    }),
                }
            })
        }
        WaitState::AskLeader | WaitState::HopMailbox | WaitState::LeaderAnswer => {
            activity.explain(&wait, is_own_or_leader)
        }
        // Whatever span the state machine runs in, the verdict is apply lag, unless the disk
        // delayed the entries.
        WaitState::ApplyLag => {
            activity.explain(&wait, is_own).filter(|found| found.kind == ActivityKind::Persist)
        }
        WaitState::EngineRead
        | WaitState::EngineSnapshot
        | WaitState::Backoff
        | WaitState::Applying => None,
        _ => activity.explain(&wait, is_own),
    }
}

fn activity_cause(read: &Attribution, activity: &Activity, evidence: &mut Vec<String>) -> Blame {
    let (store, length) = (activity.store, write_duration(activity.length_ns()));
    let (cause, sentence, line) = match &activity.kind {
        ActivityKind::Persist => (
            Cause::DiskSync,
            format!("slow Raft log fsync on store {store}"),
            format!("raft.persist on store {store} took {length} during the wait"),
        ),
        ActivityKind::Apply => (
            match read.facts.store == Some(store) {
                true => apply_lag(&read.facts).cause,
                false => Cause::QuorumVoter,
            },
            format!("slow apply blocked the Raft thread on store {store}"),
            format!("raft.apply took {length}; store {store} handled no Raft message meanwhile"),
        ),
        ActivityKind::Blocked(span) => (
            Cause::RuntimeStall,
            format!("worker on store {store} blocked by `{span}`"),
            format!("`{span}` ran for {length}; store {store} handled no Raft message meanwhile"),
        ),
        ActivityKind::Stall => (
            Cause::RuntimeStall,
            format!("store {store} stalled (blocked worker, GC pause or CPU starvation)"),
            format!("store {store} handled no Raft message for {length}"),
        ),
    };
    evidence.push(line);

    let blame = Blame::new(cause, sentence).on(store);
    match &activity.kind {
        ActivityKind::Blocked(span) => blame.about(Subject::Span(span.clone())),
        _ => blame,
    }
}

/// Names the last recorded stage of an unfinished read.
fn still_waiting(facts: &Facts, open_span: &str) -> Blame {
    let (stage, store) = match &facts.last {
        Some((stage, store)) => (&**stage, store.or(facts.store)),
        None => (open_span, facts.store),
    };
    Blame::new(
        Cause::StillWaits,
        format!("still waiting; last seen in `{stage}`{}", on_store(store)),
    )
    .on(store)
    .about(Subject::Span(stage.into()))
}

fn unknown() -> Blame {
    Blame::new(Cause::Unknown, "no recorded span accounts for the time")
}

/// Explains a late ReadIndex message between a follower and its leader: either the link was slow for
/// all messages, or this one was lost or delayed.
fn hop_cause(read: &Attribution, state: WaitState, context: &ReadBaseline) -> Blame {
    let facts = &read.facts;
    let is_request = state == WaitState::AskLeader;
    if let (Some(follower), Some(leader), Some(wait)) =
        (facts.store, facts.leader, read.longest_interval(state))
    {
        let link = if is_request { (follower, leader) } else { (leader, follower) };
        if context.around.is_slow_link(link, wait) {
            return Blame::network_delay(link);
        }
    }
    let (follower, leader) = (store_or(facts.store, "a follower"), the_leader(facts.leader));
    let sentence = match (is_request, facts.questions_ns.len()) {
        (true, 0) if context.around.may_lack_steps(read) => {
            return Blame::new(
                Cause::QuorumSlow,
                format!("slow ReadIndex on {follower} (link or quorum)"),
            )
            .naming(facts.store);
        }
        (true, 0) => format!("ReadIndex from {follower} lost; a later one confirmed the read"),
        (true, 1) => format!("ReadIndex from {follower} reached {leader} late"),
        (true, _) => format!("ReadIndex from {follower} to {leader} was retried"),
        (false, _) => format!("ReadIndex response from {leader} to {follower} lost or late"),
    };
    let link =
        if is_request { facts.store.zip(facts.leader) } else { facts.leader.zip(facts.store) };
    match link {
        Some(link) => Blame::new(Cause::ReadIndexLate, sentence).on_link(link),
        None => Blame::new(Cause::ReadIndexLate, sentence).naming(facts.store),
    }
}

fn apply_lag(facts: &Facts) -> Blame {
    let is_replica = facts.asked_leader()
        || facts.role.is_none()
            && facts.mode.as_deref().is_some_and(|mode| mode.starts_with("replica"));
    let cause = if is_replica { Cause::ApplyLagReplica } else { Cause::ApplyLagLeader };
    Blame::new(cause, format!("apply lag{}", on_store(facts.store))).on(facts.store)
}

fn state_cause(read: &Attribution, state: WaitState, context: &ReadBaseline) -> Blame {
    let facts = &read.facts;
    let on = on_store(facts.store);
    match state {
        WaitState::EngineSnapshot => {
            Blame::new(Cause::EngineSnapshot, format!("slow engine snapshot{on}")).on(facts.store)
        }
        WaitState::EngineRead => engine_cause(read),
        WaitState::Mailbox => mailbox_cause(facts.stay.as_ref()),
        WaitState::HopMailbox => {
            mailbox_cause(facts.hop_stays.iter().max_by_key(|wait| wait.wait_ns))
        }
        WaitState::PollBatch => {
            Blame::new(Cause::PollerBusy, format!("Raft thread{on} busy with earlier messages"))
                .on(facts.store)
        }
        WaitState::AskLeader | WaitState::LeaderAnswer => hop_cause(read, state, context),
        WaitState::Quorum => quorum_cause(read, context),
        WaitState::ApplyLag | WaitState::HeadOfLine | WaitState::Answer
            if facts.apply_disk_ns.is_some_and(|disk| disk > read.in_state_ns(state) / 2) =>
        {
            Blame::new(Cause::DiskSync, format!("slow Raft log fsync{on}")).on(facts.store)
        }
        // The entry was applied, and the result waited for the Raft thread.
        WaitState::ApplyLag
            if facts.is_traced_write()
                && facts
                    .hop_stays
                    .iter()
                    .any(|wait| wait.wait_ns > read.in_state_ns(state) / 2) =>
        {
            mailbox_cause(facts.hop_stays.last())
        }
        WaitState::ApplyLag | WaitState::Applying => apply_lag(facts),
        WaitState::RaftLog => {
            Blame::new(Cause::DiskSync, format!("slow Raft log fsync{on}")).on(facts.store)
        }
        WaitState::Agreement => replication_cause(read, state, context),
        WaitState::Install => {
            let replica = store_or(facts.store, "the replica");
            Blame::new(Cause::SnapshotInstall, format!("{replica} was installing a snapshot"))
                .on(facts.store)
        }
        WaitState::HeadOfLine => {
            Blame::new(Cause::HeadOfLine, format!("head-of-line blocking{on}")).on(facts.store)
        }
        WaitState::LocalReader | WaitState::Wake => {
            Blame::new(Cause::RuntimeStall, format!("caller thread{on} off-CPU")).on(facts.store)
        }
        WaitState::Propose | WaitState::Answer => {
            Blame::new(Cause::RuntimeStall, format!("Raft thread{on} off-CPU")).on(facts.store)
        }
        // A failed ReadIndex attempt, and the pause before the next one.
        WaitState::NoAnswer | WaitState::Backoff => {
            match facts.reject.as_deref().and_then(|reason| known_error(Some(reason), "")) {
                Some((cause, sentence)) => Blame::new(cause, sentence),
                None if facts.reject.is_some() => {
                    let attempt = if facts.is_traced_write() { "proposal" } else { "ReadIndex" };
                    Blame::new(Cause::QuorumSlow, format!("{attempt}{on} failed and was retried"))
                        .naming(facts.store)
                }
                None => unknown(),
            }
        }
        // Only logs yield these states, and `logged` judges their requests.
        WaitState::Queue
        | WaitState::AsyncSnapshot
        | WaitState::Lock
        | WaitState::Timestamp
        | WaitState::Planning
        | WaitState::Admission
        | WaitState::Client
        | WaitState::Unattributed => unknown(),
    }
}
