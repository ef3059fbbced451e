//! Divides a follower's wait for its read index: the request, the leader's quorum, and the response.

use std::collections::BTreeSet;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::{SpanId, WaitState};

use super::attribution::AttributionTimeline;
use super::stages::{StageStep, Stages, sender};
use crate::prepare::roles::{Role, RoleMessageKind};

/// The span from which a follower repeats its ReadIndex request.
const RESEND: &str = "raft.resend";

/// One wait of a follower for its leader.
#[derive(Clone, Copy)]
pub(super) struct Hop {
    /// The end of the wait, in nanoseconds since the Unix epoch.
    pub(super) confirmed: u64,
    /// Whether the trace has the step of every message that arrived.
    pub(super) is_complete: bool,
    /// Its `raft.read_index`. A read may have several of those at once, each with its own messages.
    pub(super) attempt: Option<SpanId>,
}

impl Hop {
    /// Attributes the way of the message that `step` handled: its delay on the sender, its `transit`, and
    /// its wait in the mailbox.
    fn deliver<'a>(
        self,
        timeline: &mut AttributionTimeline,
        step: impl SpanView<'a>,
        transit: WaitState,
    ) {
        let sent = timeline.now.saturating_add(step.nanoseconds(Key::MessageKept).unwrap_or(0));
        let arrived = arrival_ns(step);

        // The delay on the sender overlaps the end of the stage that created the message.
        let sent = if self.is_complete { sent.min(arrived) } else { sent };

        // Only a follower holds its messages for its log writer.
        if transit == WaitState::AskLeader {
            timeline.log_writer(step, Key::MessageKeptWriter, Key::MessageKeptFsync);
        }
        timeline.until(sent.min(self.confirmed), WaitState::HopMailbox);
        timeline.until(arrived.min(self.confirmed), transit);
        timeline.until(step.start_ns().min(self.confirmed), WaitState::HopMailbox);
    }
}

fn arrival_ns<'a>(step: impl SpanView<'a>) -> u64 {
    step.start_ns().saturating_sub(step.nanoseconds(Key::Mailbox).unwrap_or(0))
}

/// Attributes a follower's ReadIndex request and its response.
///
/// A message is in transit only from its recorded departure to its arrival. In a complete trace, a message
/// without a span was lost, and the read waited without a response until its retry or its end. Otherwise
/// the time that the recorded spans cannot split is left to the caller.
pub(super) fn attribute_hop<'a, S: SpanSet>(
    timeline: &mut AttributionTimeline,
    assembly: &Assembly<'a, S>,
    stages: &Stages<S::View<'a>>,
    hop: Hop,
) {
    let Hop { confirmed, is_complete, .. } = hop;
    let since_ns = timeline.now;
    let find = |kind| {
        let mut steps = stages.steps.iter().filter(move |step| step.message == Some(kind));
        steps.find(|step| match attempt_of(assembly, step).zip(hop.attempt) {
            Some((of_step, own)) => of_step == own,
            // Skip the messages of earlier attempts.
            None => is_complete || step.span.end_ns() >= since_ns,
        })
    };

    let response = find(RoleMessageKind::ReadIndexResponse);
    let Some(first) = find(RoleMessageKind::ReadIndex) else {
        // A response shows that the request did arrive, and that only the leader's spans are lost.
        if is_complete && response.is_none() {
            timeline.until(confirmed, WaitState::NoAnswer);
        }
        return;
    };

    let request = response.and_then(|it| answered_request(assembly, stages, it)).unwrap_or(first);
    let cause = sender(assembly, request.at).and_then(|at| assembly.traces().view(at));
    if let Some(resend) = cause.filter(|cause| *cause.name() == *RESEND) {
        timeline.until(resend.start_ns().min(confirmed), WaitState::NoAnswer);
    } else if request.at != first.at {
        // Without that span, it is not known when the repeated request left.
        hop.deliver(timeline, first.span, WaitState::AskLeader);
        timeline.until(arrival_ns(request.span).min(confirmed), WaitState::NoAnswer);
    }
    hop.deliver(timeline, request.span, WaitState::AskLeader);

    let acknowledged = quorum_ack(assembly, stages, request.span, response).map(SpanView::end_ns);
    if !is_complete && (acknowledged.is_none() || response.is_none()) {
        return;
    }
    timeline.until(acknowledged.unwrap_or(request.span.end_ns()).min(confirmed), WaitState::Quorum);
    let Some(response) = response else {
        return timeline.until(confirmed, WaitState::NoAnswer);
    };
    hop.deliver(timeline, response.span, WaitState::LeaderAnswer);

    // The read is confirmed with the next Ready of its Raft thread.
    timeline.until(confirmed, WaitState::PollBatch);
}

/// Iterates over the spans that led to a step. A response is at most four messages from its attempt.
fn causes<S: SpanSet>(assembly: &Assembly<'_, S>, step: usize) -> impl Iterator<Item = usize> {
    std::iter::successors(sender(assembly, step), |at| sender(assembly, *at)).take(4)
}

/// Returns the `raft.read_index` that led to a step.
fn attempt_of<'a, S: SpanSet>(
    assembly: &Assembly<'a, S>,
    step: &StageStep<S::View<'a>>,
) -> Option<SpanId> {
    let mut spans = causes(assembly, step.at).filter_map(|at| assembly.traces().view(at));
    Some(spans.find(|span| Role::from_span(*span) == Some(Role::ReadIndex))?.span_id())
}

/// Returns the step of the ReadIndex request that led to a response.
fn answered_request<'s, 'a, S: SpanSet>(
    assembly: &Assembly<'a, S>,
    stages: &'s Stages<S::View<'a>>,
    response: &StageStep<S::View<'a>>,
) -> Option<&'s StageStep<S::View<'a>>> {
    causes(assembly, response.at).find_map(|at| {
        let mut steps = stages.steps.iter();
        steps.find(|step| step.at == at && step.message == Some(RoleMessageKind::ReadIndex))
    })
}

/// Returns the step of the ack that ended the leader's wait for a follower's `request`.
///
/// That is the step which has the quorum, or which sent the `response`. For a store that records neither,
/// the wait is taken to end with the ack that makes a majority of the leader and the peers in the trace.
fn quorum_ack<'a, S: SpanSet>(
    assembly: &Assembly<'a, S>,
    stages: &Stages<S::View<'a>>,
    request: S::View<'a>,
    response: Option<&StageStep<S::View<'a>>>,
) -> Option<S::View<'a>> {
    let responded = response.map_or(u64::MAX, |step| step.span.start_ns());
    let is_ack = |step: &S::View<'a>| {
        RoleMessageKind::from_span(*step) == Some(RoleMessageKind::HeartbeatResponse)
            && step.number(Key::Store) == request.number(Key::Store)
            && step.end_ns() >= request.start_ns()
            && step.start_ns() <= responded
    };
    let acks = || stages.steps_of(RoleMessageKind::HeartbeatResponse);
    let cause = response.and_then(|step| assembly.traces().view(sender(assembly, step.at)?));
    let recorded = acks().filter(|ack| ack.quorum().is_some()).chain(cause).find(is_ack);

    recorded.or_else(|| {
        // Only a response shows that a quorum ever formed.
        response?;
        let asked = stages.steps_of(RoleMessageKind::Heartbeat).map(|step| step.number(Key::Store));
        let peers: BTreeSet<_> =
            asked.chain(acks().map(|ack| ack.number(Key::MessageFrom))).flatten().collect();
        let mut voters = BTreeSet::new();
        let first = acks().filter(is_ack).filter(|ack| voters.insert(ack.number(Key::MessageFrom)));
        first.take(peers.len().div_ceil(2).max(1)).last()
    })
}
