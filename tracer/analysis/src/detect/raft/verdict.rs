//! The verdict on a read or write: its cause in one sentence, with evidence.
//!
//! Its waits (`waits.rs`) and its outcome (`failures.rs`) give a symptom, and `walk/` follows that through
//! the states of the stores to a fault. Without any evidence, the verdict is [`Cause::Unknown`].

use std::collections::BTreeMap;

use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration;

use super::attempts::{Attempt, explain_retried};
use super::charges::{Charge, Charges};
use super::client_side::is_replaced_by;
use super::links::blame_slow_links;
use super::network::late_read_index;
use super::parts::Parts;
use super::quorum::{absent_voters, name_missing_voters, needless_quorum, silent_voters};
use super::threads::mailbox_cause;
use super::waits::{RaftWait, Reference, follow, is_followed};
use super::walk::{divide_wait, walk_back, walk_back_from_rejection, walk_back_from_wait};
use crate::attribution::raft::attribution::{Attribution, Share};
use crate::attribution::raft::errors::{STORAGE_ERROR, is_timeout, known_error};
use crate::attribution::raft::facts::{Facts, RETRIED, ReadKind};
use crate::attribution::timeline::store::LONG_NS;
use crate::detect::raft::engine::engine_cause;
use crate::detect::raft::evidence::{add_facts, on_store, store_or, time_in_state};
use crate::detect::raft::failures::{CANCELLED, failure_cause, leader_error, was_slow};
use crate::detect::raft::surroundings::Surroundings;
use crate::requests::chain::Chain;
use crate::requests::explanation::{Explanation, Subject};
use crate::results::cause::Cause;
use crate::stats::periods::{length, overlap};
use crate::stats::{lower_median, median};

/// The baseline and context that the reads of one input are judged against.
#[derive(Debug, Default)]
pub struct ReadBaseline {
    /// The median quorum wait of the reads that had one, in nanoseconds.
    pub quorum_ns: Option<u64>,
    /// The median latency of the successful reads of each kind, in nanoseconds.
    pub answered_ns: BTreeMap<ReadKind, u64>,
    /// The same of those that met no recorded fault.
    pub normal_ns: BTreeMap<ReadKind, u64>,
    /// Leaders, slow links and node activity over time.
    pub around: Surroundings,
}

/// Minimum number of quorum waits for their median to serve as a baseline.
const MIN_QUORUM_WAITS: usize = 8;
/// A wait of less than 1/N of its attempt gets no cause of its own.
const MIN_PART_DIVISOR: u64 = 10;

impl ReadBaseline {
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

    /// Returns the latency of an attempt that meets no fault, in nanoseconds. One that failed should not have
    /// taken any time.
    pub(super) fn normal_ns(&self, attempt: &Attribution) -> u64 {
        let median_ns = self.normal_ns.get(&attempt.facts.asked);
        median_ns.copied().filter(|_| attempt.facts.error.is_none()).unwrap_or(0)
    }

    /// Adds the waits that only the spans outside a request's trace show: the fsyncs and applies of a
    /// write, and the time in the socket of a stalled store. Doing so again changes nothing.
    pub fn complete(&self, request: Attribution) -> Attribution {
        let request = self.around.spans.complete(request);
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
        let wait_ns = read.last_attempt().in_state_ns(WaitState::Quorum);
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
            answered_ns: answered
                .filter_map(|(asked, all)| Some((asked, lower_median(all)?)))
                .collect(),
            normal_ns: BTreeMap::new(),
            around: self.around,
        }
    }

    /// Returns the context without the medians.
    pub(crate) fn into_surroundings(self) -> Surroundings {
        self.around
    }
}

/// Explains the latency or the failure of a traced read or write, whose waits are
/// [complete](ReadBaseline::complete).
pub fn explain_traced(read: &Attribution, context: &ReadBaseline) -> Explanation {
    if read.retried.is_empty() {
        return explain_attempt(Attempt::only(read), context);
    }
    explain_retried(read, context)
}

/// Explains one attempt. The faults that had a smaller part of its time are in the result's `others`.
pub(super) fn explain_attempt(attempt: Attempt<'_>, context: &ReadBaseline) -> Explanation {
    let read = attempt.own;
    let (main, further) = charges(read, context);
    let state = main.as_ref().map(|charge| charge.state);

    let charged_ns = further.iter().chain(&main).fold(0, |sum: u64, it| sum.saturating_add(it.ns));
    let symptom = main.map_or_else(unknown, Charge::into_blame);

    // One wait may have lasted through several faults.
    let mut parts = Parts::default();
    if let Some(state) = state.filter(|state| further.iter().all(|other| other.state != *state)) {
        for (fault, period) in divide_wait(attempt, context, &symptom, state) {
            let is_lost_message = symptom.cause.fault_kind() == Cause::QuorumNetwork;
            if fault.is_some() || is_lost_message {
                let slice = conclude(attempt, symptom.clone(), fault, Some(state), context);
                parts.add(Explanation { period: Some(period.clone()), ..slice }, length(&period));
            }
        }
    }

    let blame = with_outcome(read, symptom, state, context);
    let fault = walk_back(attempt, context, &blame, state);
    let verdict = conclude(attempt, blame, fault, state, context);

    // Each further wait has a cause of its own, unless that is the same fault.
    for charge in further {
        let (state, ns) = (charge.state, charge.ns);
        let blame = charge.into_blame();
        let fault = walk_back_from_wait(attempt, context, &blame, state);
        if fault.is_none() && blame.is_scheduling() {
            continue;
        }

        // A store that does not measure its mailbox has the backlog of a stall in its transit times.
        let is_backlog = verdict.cause == Cause::RuntimeStall
            && blame.cause.fault_kind() == Cause::QuorumNetwork
            && !context.around.spans.timelines.is_self_accounting;
        if is_backlog {
            continue;
        }
        let other = conclude(attempt, blame, fault, Some(state), context);
        if other.names_fault() {
            parts.add(other, ns);
        }
    }

    let lost_ns = read.duration_ns.saturating_sub(context.normal_ns(read));
    parts.add_main(verdict, lost_ns.max(charged_ns));
    parts.into_verdict().unwrap_or_else(unknown)
}

/// Explains why an attempt found no leader, if a recorded fault does.
pub(super) fn explain_rejection(
    attempt: Attempt<'_>,
    context: &ReadBaseline,
) -> Option<Explanation> {
    let fault = walk_back_from_rejection(attempt, context)?;
    Some(conclude(attempt, unknown(), Some(fault), None, context))
}

/// Replaces the verdict on the main wait of an attempt if its outcome says more.
fn with_outcome(
    read: &Attribution,
    blame: Explanation,
    state: Option<WaitState>,
    context: &ReadBaseline,
) -> Explanation {
    let facts = &read.facts;
    let error = if facts.is_cancelled() { None } else { facts.error.as_ref() };

    // Measured work on a store says more than a timeout, and an error more than a wait.
    let is_rejected = error.is_some_and(|error| !is_timeout(facts.error_type.as_deref(), error));
    match (error, &facts.waits_in) {
        _ if facts.is_cancelled() && !was_slow(read, context) => {
            Explanation::new(Cause::Refused, CANCELLED)
        }
        _ if blame.blocker.is_some() && !is_rejected => blame,
        (Some(error), _) => failure_cause(read, error, blame, context),
        (None, Some(open_span)) => unfinished_cause(read, open_span, state, blame, context),
        _ => blame,
    }
}

/// Returns the verdict on a wait in `state`: the `fault` behind its symptom, or else that, with the evidence.
fn conclude(
    attempt: Attempt<'_>,
    mut blame: Explanation,
    fault: Option<Explanation>,
    state: Option<WaitState>,
    context: &ReadBaseline,
) -> Explanation {
    let (read, facts) = (attempt.own, &attempt.own.facts);
    let timelines = &context.around.spans.timelines;
    let wait_ns = state.map_or(0, |state| read.in_state_ns(state));
    let mut evidence = first_evidence(attempt, state, wait_ns);

    if let Some(fault) = fault.filter(|fault| is_replaced_by(&blame, fault)) {
        let story = fault.chain.as_ref().map(|chain| chain.describe(&harm(attempt.request, chain)));
        evidence.splice(..0, story);
        blame = fault;
    }

    blame_slow_links(read, timelines, &mut blame);
    if state == Some(WaitState::Quorum) {
        name_missing_voters(read, timelines, &mut blame);
    }

    let id = facts.specific_cause(blame.cause);
    evidence.append(&mut blame.evidence);

    // The way of an attempt that was refused at once would read as that of the whole request.
    if !attempt.is_of_several() || facts.error.is_none() || read.duration_ns >= LONG_NS {
        add_facts(facts, blame.holdup(), &mut evidence);
    }
    if id == Cause::Unknown {
        evidence.clear();
    }

    Explanation {
        cause: id,
        label: id.as_str(),
        wait_state: state,
        wait_ns,
        attempt: attempt.index,
        evidence,
        help: if blame.help.is_empty() { facts.advice(id) } else { blame.help },
        absent: absent_voters(read, timelines, &blame.awaited),
        silent_voters: silent_voters(read, timelines),
        hot_region: blame.hot_region.filter(|_| timelines.has_several_regions()),
        ..blame
    }
}

/// Names what a chain ends with. A request that was waiting already only ended after its last link.
fn harm(request: &Attribution, chain: &Chain) -> String {
    let noun = if request.facts.is_write() { "write" } else { "read" };
    if request.facts.error.is_some() && !request.facts.is_cancelled() {
        return format!("this failed {noun}");
    }

    let was_waiting = chain.effects.last().is_some_and(|it| request.start_ns < it.period.start);
    format!("{}this slow {noun}", if was_waiting { "the end of " } else { "" })
}

/// Returns where the time of an attempt went, and how it ended.
fn first_evidence(attempt: Attempt<'_>, state: Option<WaitState>, wait_ns: u64) -> Vec<String> {
    if attempt.is_of_several() {
        return attempt.evidence(state, wait_ns);
    }

    let (read, facts) = (attempt.own, &attempt.own.facts);
    let mut evidence = Vec::from_iter(state.map(|state| time_in_state(read, state, wait_ns)));
    if facts.is_cancelled() {
        evidence.push(format!("{CANCELLED} after {}", write_duration(read.duration_ns)));
        return evidence;
    }

    evidence.extend(facts.error.as_ref().map(|error| format!("failed with: {error}")));
    // Only its text tells corruption from an I/O error, and a short report has only the first line.
    if facts.error_type.as_deref() == Some(STORAGE_ERROR) {
        evidence.reverse();
    }
    evidence
}

/// Returns the cause with the most time above what is normal, and the others that are long enough for a fault.
fn charges(read: &Attribution, context: &ReadBaseline) -> (Option<Charge>, Vec<Charge>) {
    let Some((state, ns)) = read.largest() else { return (None, Vec::new()) };
    if state == WaitState::Quorum
        && let Some(blame) = needless_quorum(read, context)
    {
        return (Some(Charge { blame, state, ns }), Vec::new());
    }

    let against = |reference| {
        let mut charges = follow(read, context, reference);
        for (state, ns) in read
            .by_state()
            .filter(|(state, ns)| *ns > read.duration_ns / MIN_PART_DIVISOR && !is_followed(*state))
        {
            charges.add(local_cause(read, state, context), state, ns);
        }
        charges
    };

    let deviations = against(Reference::Normal);
    if let Some(main) = deviations.largest().filter(|charge| charge.ns > read.duration_ns / 6) {
        let further = deviations.beside(&main, LONG_NS.max(read.duration_ns / MIN_PART_DIVISOR));
        return (Some(main), further);
    }

    // Under a low threshold, a request is slow in which nothing deviated.
    let main = against(Reference::Zero).largest();
    (Some(main.unwrap_or_else(|| Charge { blame: unknown(), state, ns })), Vec::new())
}

/// Explains a state that is no wait for Raft, unless the Raft thread of its store was blocked then.
fn local_cause(read: &Attribution, state: WaitState, context: &ReadBaseline) -> Explanation {
    use WaitState::{Applying, Backoff, EngineRead, EngineSnapshot};

    let period = read.longest_interval(state).unwrap_or_default();
    let wait =
        RaftWait::new(read, context, &Share { state, from_ns: period.start, to_ns: period.end });

    // A follower that is still on its first attempt waits for a message that was lost.
    let is_first_attempt = read.facts.mode.as_deref() != Some(RETRIED);
    if state == WaitState::NoAnswer && read.facts.asked == ReadKind::Replica && is_first_attempt {
        return late_read_index(&wait);
    }

    let Some(store) = read
        .facts
        .store
        .filter(|_| !matches!(state, EngineRead | EngineSnapshot | Backoff | Applying))
    else {
        return state_cause(read, state, context);
    };

    let (mut charges, mut rest_ns) = (Charges::default(), length(&period));
    wait.charge_store(store, &period, &mut rest_ns, &mut charges);

    // Whatever span the state machine runs in, only the disk overrides apply lag.
    let blocked = charges.largest().filter(|charge| charge.ns > length(&period) / 2);
    match blocked {
        Some(Charge { blame, .. }) if blame.cause == Cause::DiskSync => blame,
        Some(Charge { blame, .. }) if state != WaitState::ApplyLag && blame.blocker.is_some() => {
            blame
        }
        // The entry was applied, and its report waited for a stalled Raft thread.
        Some(Charge { blame, .. }) if blame.is_stall() && is_applier_idle(&wait, store) => blame,
        _ => state_cause(read, state, context),
    }
}

/// Whether a store records its applies, and those cover less than half of a wait.
fn is_applier_idle(wait: &RaftWait<'_>, store: i64) -> bool {
    let Some(timeline) = wait.timelines.store(store) else { return false };
    if !timeline.records_applies() {
        return false;
    }

    let applies = timeline.applies(&wait.period).into_iter();
    let applying_ns: u64 = applies.map(|(apply, _)| overlap(&apply, &wait.period)).sum();
    applying_ns < length(&wait.period) / 2
}

/// Explains a read without a response so far, given the verdict on its main wait.
fn unfinished_cause(
    read: &Attribution,
    open_span: &str,
    state: Option<WaitState>,
    wait: Explanation,
    context: &ReadBaseline,
) -> Explanation {
    let facts = &read.facts;
    match state {
        // Until the leader shows a sign of life, its link is no more likely at fault than itself.
        Some(WaitState::NoAnswer) if facts.asked_leader() && !has_live_leader(read, context) => {
            let follower = store_or(facts.store, "a follower");
            Explanation::new(
                Cause::StillWaits,
                format!("ReadIndex from {follower} has no response yet"),
            )
            .naming(facts.store)
            .advising("check that the leader is up, and the network to it")
        }
        // The voter that handled its heartbeat last is not at fault for that.
        Some(WaitState::Quorum) if wait.cause.is_coarse() && facts.mode.is_none() => {
            still_waiting(facts, open_span).on(None)
        }
        // What its thread does is recorded only when the read leaves the mailbox.
        Some(WaitState::Mailbox) if wait.cause == Cause::Unknown && wait.subject.is_none() => {
            still_waiting(facts, open_span)
        }
        Some(WaitState::Unattributed) | None => still_waiting(facts, open_span),
        _ => wait,
    }
}

/// Whether the leader of a read has a span in the second half of that read.
fn has_live_leader(read: &Attribution, context: &ReadBaseline) -> bool {
    let timelines = &context.around.spans.timelines;
    let second_half = read.start_ns + read.duration_ns / 2..read.end_ns();
    timelines.leader_of(read).is_some_and(|leader| timelines.liveness.was_up(leader, &second_half))
}

/// Names the last recorded stage of an unfinished read.
fn still_waiting(facts: &Facts, open_span: &str) -> Explanation {
    let (stage, store) = match &facts.last {
        Some((stage, store)) => (&**stage, store.or(facts.store)),
        None => (open_span, facts.store),
    };
    Explanation::new(Cause::StillWaits, format!("still waiting after `{stage}`{}", on_store(store)))
        .on(store)
        .about(Subject::Span(stage.into()))
}

pub(super) fn unknown() -> Explanation {
    Explanation::new(Cause::Unknown, "no recorded span accounts for the time")
}

fn state_cause(read: &Attribution, state: WaitState, context: &ReadBaseline) -> Explanation {
    let facts = &read.facts;
    let on = on_store(facts.store);
    match state {
        WaitState::EngineSnapshot => {
            Explanation::new(Cause::EngineSnapshot, format!("slow engine snapshot{on}"))
                .on(facts.store)
        }
        WaitState::EngineRead => engine_cause(read),
        WaitState::PollBatch => Explanation::new(
            Cause::Unknown,
            format!("waited behind earlier messages of its poll batch{on}"),
        )
        .naming(facts.store),

        WaitState::ApplyLag | WaitState::HeadOfLine | WaitState::Answer
            if facts.apply_disk_ns.is_some_and(|disk| disk > read.in_state_ns(state) / 2) =>
        {
            Explanation::slow_fsync(facts.store)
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
        WaitState::ApplyLag | WaitState::Applying => {
            Explanation::apply_lag(read, &context.around.spans.timelines)
        }
        WaitState::Install => {
            let replica = store_or(facts.store, "the replica");
            Explanation::new(Cause::SnapshotInstall, format!("{replica} was installing a snapshot"))
                .on(facts.store)
        }
        WaitState::HeadOfLine => {
            Explanation::new(Cause::HeadOfLine, format!("head-of-line blocking{on}"))
                .on(facts.store)
        }
        WaitState::LocalReader | WaitState::Wake => {
            Explanation::new(Cause::RuntimeStall, format!("caller thread{on} off-CPU"))
                .on(facts.store)
                .about(Subject::Caller)
        }
        WaitState::Propose | WaitState::Answer => {
            Explanation::new(Cause::RuntimeStall, format!("Raft thread{on} off-CPU"))
                .on(facts.store)
        }
        // A failed ReadIndex attempt, and the pause before the next one.
        WaitState::NoAnswer | WaitState::Backoff => {
            match facts.reject.as_deref().and_then(|reason| known_error(Some(reason), "")) {
                Some(error) => leader_error(read, error.cause, context)
                    .filter(|blame| blame.cause == Cause::StaleLeader)
                    .unwrap_or_else(|| Explanation::of_error(error, facts.store)),
                None if facts.reject.is_some() => {
                    let attempt = if facts.is_traced_write() { "proposal" } else { "ReadIndex" };
                    let retried = if facts.error.is_none() { " and was retried" } else { "" };
                    Explanation::new(Cause::QuorumSlow, format!("{attempt}{on} failed{retried}"))
                        .naming(facts.store)
                }
                None => unknown(),
            }
        }
        // The other states are followed to a timeline, or only logs yield them.
        _ => unknown(),
    }
}
