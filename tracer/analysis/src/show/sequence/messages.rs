//! Draws the Raft messages of a read or write.
//!
//! Only the receiver records a message, as a `step` span. Its arrival is the start of that span less
//! the mailbox wait. It was sent when the step that caused it ended, plus any recorded delay on the
//! sender. A Raft loop sends its messages after it has persisted its entries, so a message also
//! waits for an fsync that starts right after its cause.

use std::collections::BTreeSet;
use std::ops::Range;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_model::{ArcStr, Span, WaitState};

use super::NodeWork;
use super::model::{ActivationKind, Emphasis, Label, MessageKind};
use super::raft::{LABEL_DIVISOR, Stores};
use super::wording::{counted, timed};
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::facts::{Facts, RETRIED};
use crate::attribution::raft::quorum::Quorum;
use crate::attribution::raft::stages::Stages;
use crate::prepare::roles::RoleMessageKind as RaftMessage;
use crate::stats::periods::{length, overlap};

/// Maximum number of messages drawn: two rounds of a follower read with five voters.
const MAX_MESSAGES: usize = 20;
/// Maximum number of messages among which those are chosen.
const MAX_COMPARED: usize = 200;

/// A message, as its receiver recorded it.
pub(super) struct MessageStep {
    pub(super) from: i64,
    pub(super) to: i64,
    kind: Option<RaftMessage>,
    name: ArcStr,
    arrived_ns: u64,
    handled_ns: Range<u64>,
    /// The delay on the sender, if it was recorded.
    kept_ns: Option<u64>,
}

impl MessageStep {
    /// Without `message.from_store`, the sender follows from the kind of message.
    fn new(span: &Span, kind: Option<RaftMessage>, facts: &Facts) -> Option<MessageStep> {
        let name = match kind {
            Some(RaftMessage::Proposal) => "proposal",
            Some(RaftMessage::Heartbeat) => "heartbeat",
            Some(RaftMessage::Append) => "append",
            Some(RaftMessage::HeartbeatResponse | RaftMessage::AppendResponse) => "ack",
            Some(RaftMessage::ReadIndex) => "ReadIndex",
            Some(RaftMessage::ReadIndexResponse) => "ReadIndex response",
            None => span.text(Key::MessageType.as_str())?,
        };
        // An append round confirms a write as a heartbeat round confirms a read.
        let kind = kind.map(|kind| match kind {
            RaftMessage::Append => RaftMessage::Heartbeat,
            RaftMessage::Proposal => RaftMessage::ReadIndex,
            RaftMessage::AppendResponse => RaftMessage::HeartbeatResponse,
            kind => kind,
        });
        let implied = match kind {
            Some(RaftMessage::Heartbeat | RaftMessage::ReadIndexResponse) => {
                facts.leader.or(facts.store)
            }
            Some(RaftMessage::ReadIndex) => facts.store,
            _ => None,
        };
        let queued_ns = span.nanoseconds(Key::Mailbox).unwrap_or(0);
        Some(MessageStep {
            from: span.number(Key::MessageFrom).or(implied)?,
            to: span.number(Key::Store)?,
            kind,
            name: name.into(),
            arrived_ns: span.start_ns.saturating_sub(queued_ns),
            handled_ns: span.start_ns..span.end_ns.max(span.start_ns),
            kept_ns: span.nanoseconds(Key::MessageKept),
        })
    }

    fn is_ack(&self) -> bool {
        self.kind == Some(RaftMessage::HeartbeatResponse)
    }
}

/// Returns the messages of a read by the time they were handled. A batched read has the heartbeat
/// round of its batch leader.
pub(super) fn steps(assembly: &Assembly<'_>, read: &Attribution) -> Vec<MessageStep> {
    let own = Stages::new(assembly, read.root);
    let stages = own.batch_leader(assembly).map_or(own, |leader| Stages::new(assembly, leader));
    let steps = stages
        .steps
        .iter()
        .filter_map(|step| MessageStep::new(step.span, step.message, &read.facts));
    steps.filter(|step| step.from != step.to).collect()
}

pub(super) fn draw(
    stores: &mut Stores<'_>,
    steps: &[MessageStep],
    quorum: Option<&Quorum>,
    work: &NodeWork,
) {
    let read = stores.read;
    let all = steps.len();
    let steps = &steps[..all.min(MAX_COMPARED)];
    let deciding = deciding_ack(read, quorum, steps);
    let drawn = steps.iter().filter(|step| !is_repetition(step, steps, deciding));
    let drawn: Vec<&MessageStep> = drawn.take(MAX_MESSAGES).collect();
    if drawn.len() < all {
        let omitted = counted(all - drawn.len(), "more message");
        stores.sequence.notes.push(format!("Not drawn: {omitted}."));
    }
    for step in drawn {
        let ends = stores.lifeline_of(step.from).zip(stores.lifeline_of(step.to));
        let Some(ends) = ends else { continue };
        let caused_ns = caused_ns(read, steps, step, deciding);
        let sent_ns = match step.kept_ns {
            Some(kept_ns) => caused_ns.saturating_add(kept_ns),
            None => work.persisted_by(step.from, caused_ns..step.arrived_ns),
        };
        let transit_ns = accounted(read, step, sent_ns.min(step.arrived_ns)..step.arrived_ns);
        let is_needed = is_needed(step, deciding, read);
        let emphasis = if is_needed { Emphasis::Critical } else { Emphasis::Context };
        let is_slow = stores.sequence.covers(&transit_ns, LABEL_DIVISOR);
        let label = label(
            step,
            deciding.filter(|_| quorum.is_some()),
            read,
            is_slow.then_some(&transit_ns),
        );
        let message = stores.sequence.send(ends, transit_ns, MessageKind::Request);
        (message.emphasis, message.label) = (emphasis, label);
        let handling = format!("{} handler", step.name);
        let waiting = format!("{} queued", step.name);
        let queued = (ActivationKind::Queued, &*waiting, step.arrived_ns..step.handled_ns.start);
        let handled = (ActivationKind::Work, &*handling, step.handled_ns.clone());
        for (kind, name, time_ns) in [queued, handled] {
            // An ack that is not needed waits beside the one that is, which says it all.
            if stores.sequence.covers(&time_ns, LABEL_DIVISOR) && (is_needed || !step.is_ack()) {
                let label = timed(name, &time_ns);
                let bar = stores.sequence.activate(ends.1, time_ns, kind);
                (bar.emphasis, bar.label) = (emphasis, label);
            }
        }
    }
    draw_unrecorded(stores, steps);
}

/// Returns the transit time of a follower's ReadIndex message as the read's own waits have it, so that
/// the diagram and the text have one figure.
fn accounted(read: &Attribution, step: &MessageStep, transit_ns: Range<u64>) -> Range<u64> {
    let state = match step.kind {
        Some(RaftMessage::ReadIndex) => WaitState::AskLeader,
        Some(RaftMessage::ReadIndexResponse) => WaitState::LeaderAnswer,
        _ => return transit_ns,
    };

    let is_same =
        |wait: &Range<u64>| overlap(wait, &transit_ns) > length(wait).max(length(&transit_ns)) / 2;
    read.longest_interval(state).filter(is_same).unwrap_or(transit_ns)
}

/// Whether the wait that ends at `end_ns` is the last of an attempt that got no result.
fn is_given_up(read: &Attribution, end_ns: u64) -> bool {
    match read.shares.iter().find(|share| share.from_ns >= end_ns) {
        Some(next) => next.state == WaitState::Backoff,
        None => read.facts.error.is_some() || read.facts.waits_in.is_some(),
    }
}

/// Returns the ack that ended the quorum wait: that of the recorded quorum, or else the last one in the wait.
fn deciding_ack<'a>(
    read: &Attribution,
    quorum: Option<&Quorum>,
    steps: &'a [MessageStep],
) -> Option<&'a MessageStep> {
    let end_ns = read.shares.iter().rfind(|share| share.state == WaitState::Quorum)?.to_ns;
    if is_given_up(read, end_ns) {
        return None;
    }

    let mut seen = BTreeSet::new();
    let mut in_time = steps.iter().filter(|step| step.is_ack() && step.handled_ns.start <= end_ns);
    match quorum {
        Some(quorum) => in_time.find(|ack| ack.from == quorum.completed_by),
        None => in_time.filter(|ack| seen.insert(ack.from)).last(),
    }
}

/// Whether a message repeats another of its kind between the same stores. Of those, the deciding
/// ack is drawn, or else the first.
fn is_repetition(
    step: &MessageStep,
    steps: &[MessageStep],
    deciding: Option<&MessageStep>,
) -> bool {
    if step.kind.is_none() {
        return false;
    }
    let mut same = steps
        .iter()
        .filter(|other| (other.kind, other.from, other.to) == (step.kind, step.from, step.to));
    let drawn = match deciding {
        Some(ack) if step.is_ack() && step.from == ack.from => Some(ack),
        _ => same.next(),
    };
    drawn.is_some_and(|drawn| !std::ptr::eq(drawn, step))
}

fn is_needed(step: &MessageStep, deciding: Option<&MessageStep>, read: &Attribution) -> bool {
    match (step.kind, deciding) {
        (Some(RaftMessage::Heartbeat), Some(ack)) => {
            step.to == ack.from && step.arrived_ns <= ack.arrived_ns
        }
        (Some(RaftMessage::HeartbeatResponse), Some(ack)) => std::ptr::eq(step, ack),
        _ => step.arrived_ns <= read.end_ns(),
    }
}

/// Returns when the sender of `step` was ready to send it.
fn caused_ns(
    read: &Attribution,
    steps: &[MessageStep],
    step: &MessageStep,
    deciding: Option<&MessageStep>,
) -> u64 {
    let earlier =
        |cause: &&MessageStep| cause.to == step.from && cause.handled_ns.start <= step.arrived_ns;
    let last_of = |kind| steps.iter().filter(earlier).rfind(|cause| cause.kind == Some(kind));
    let cause = match step.kind {
        // A request that was repeated left when the wait for the first one ended.
        Some(RaftMessage::ReadIndex) => {
            let mut transits = read.shares.iter().filter(|it| it.state == WaitState::AskLeader);
            if let Some(transit) = transits.find(|share| share.to_ns == step.arrived_ns) {
                return transit.from_ns.saturating_sub(step.kept_ns.unwrap_or(0));
            }
            None
        }
        Some(RaftMessage::Heartbeat) => last_of(RaftMessage::ReadIndex),
        Some(RaftMessage::HeartbeatResponse) => {
            // A voter acks its heartbeats in order.
            let acks = steps.iter().filter(|other| other.is_ack() && other.from == step.from);
            let number = acks.take_while(|other| !std::ptr::eq(*other, step)).count();
            let mut heartbeats = steps
                .iter()
                .filter(earlier)
                .filter(|other| other.kind == Some(RaftMessage::Heartbeat));
            heartbeats.nth(number).or_else(|| last_of(RaftMessage::Heartbeat))
        }
        Some(RaftMessage::ReadIndexResponse) => {
            deciding.filter(earlier).or_else(|| last_of(RaftMessage::ReadIndex))
        }
        _ => steps.iter().filter(earlier).rfind(|cause| cause.from == step.to),
    };
    match cause {
        // A delay on the sender is measured from the start of the step.
        Some(cause) if step.kept_ns.is_some() && step.is_ack() => cause.handled_ns.start,
        Some(cause) => cause.handled_ns.end,
        None if step.is_ack() => step.arrived_ns,
        None => attempt_start_ns(read, step.arrived_ns),
    }
}

/// Returns the start of the last ReadIndex attempt before `at_ns`.
fn attempt_start_ns(read: &Attribution, at_ns: u64) -> u64 {
    use WaitState::{AskLeader, HopMailbox, LeaderAnswer, NoAnswer, Quorum, RaftLog};
    let is_attempt = |state| {
        matches!(state, AskLeader | HopMailbox | Quorum | LeaderAnswer | NoAnswer | RaftLog)
    };
    let attempts = read.shares.chunk_by(|a, b| is_attempt(a.state) && is_attempt(b.state));
    let firsts = attempts.filter_map(<[_]>::first).filter(|share| is_attempt(share.state));
    firsts.map(|share| share.from_ns).rfind(|ns| *ns <= at_ns).unwrap_or(at_ns)
}

/// Names a message. `deciding` is the ack of a recorded quorum. `slow_ns` is its transit time, if that
/// is worth stating.
fn label(
    step: &MessageStep,
    deciding: Option<&MessageStep>,
    read: &Attribution,
    slow_ns: Option<&Range<u64>>,
) -> Label {
    let mut text = step.name.to_string();
    if let Some(transit_ns) = slow_ns {
        text += &format!(" {} in transit", write_duration(length(transit_ns)));
    }
    let remark = match (deciding.filter(|_| step.is_ack()), read.facts.read_index) {
        (Some(ack), _) if std::ptr::eq(step, ack) => "completes the quorum".to_owned(),
        (Some(ack), _) if step.handled_ns.start >= ack.handled_ns.start => {
            "after the quorum".to_owned()
        }
        (_, Some(index)) if step.kind == Some(RaftMessage::ReadIndexResponse) => {
            let is_lease = read.facts.mode.as_deref() == Some("replica_lease");
            format!("index {index}{}", if is_lease { ", by lease" } else { "" })
        }
        _ => return Label::new(text),
    };
    match slow_ns {
        Some(_) => Label::new(text).with([remark]),
        None => Label::new(format!("{text}: {remark}")),
    }
}

/// Draws the ReadIndex request of a follower and its response, if their receivers recorded none.
fn draw_unrecorded(stores: &mut Stores<'_>, steps: &[MessageStep]) {
    let (read, home) = (stores.read, stores.home);
    let Some(leader) = stores.leader.filter(|leader| *leader != home && !read.facts.is_write())
    else {
        return;
    };
    let has = |kind| steps.iter().any(|step| step.kind == Some(kind));
    if has(RaftMessage::ReadIndex) {
        // The request arrived, so a wait that follows it is for the response.
        let asked_ns = read.facts.questions_ns.first().copied().unwrap_or(0);
        let wait = read.longest_interval(WaitState::NoAnswer);
        if let Some(wait) =
            wait.filter(|wait| read.facts.mode.as_deref() != Some(RETRIED) && !wait.is_empty())
        {
            let (ends, name) = match asked_ns < wait.start.midpoint(wait.end) {
                true => ((leader, home), "ReadIndex response, never handled"),
                false => ((home, leader), "ReadIndex, never handled"),
            };
            stores.sequence.infer(ends, wait.start, name).kind = MessageKind::Lost;
        }
        return;
    }

    // A follower that knows no leader sends no ReadIndex.
    if read.facts.found_no_leader() {
        return;
    }
    let waits = [WaitState::Quorum, WaitState::NoAnswer];
    let wait = waits.into_iter().filter_map(|state| Some((state, read.longest_interval(state)?)));
    let Some((state, wait)) = wait.max_by_key(|(_, wait)| length(wait)) else { return };
    let sequence = &mut stores.sequence;

    if state == WaitState::Quorum {
        sequence.infer((home, leader), wait.start, "ReadIndex");
        sequence.notes.push("The leader recorded no span for this read.".to_owned());
    } else {
        sequence.infer((home, leader), wait.start, "ReadIndex, never handled").kind =
            MessageKind::Lost;
    }
    let is_confirmed = !is_given_up(read, wait.end);
    if is_confirmed && !steps.iter().any(|step| Some(step.to) == read.facts.store) {
        sequence.infer((leader, home), wait.end, "ReadIndex response");
    }
}
