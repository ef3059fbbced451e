//! Draws the Raft messages that the bars of a read or write stand for.
//!
//! Only the receiver records a message, so it was sent when the wait before it ended.

use raftlens_analysis::internal::attribution::{Ack, Attribution, MailboxWait, RETRIED};
use raftlens_analysis::internal::stats::periods::{Period, length};
use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration;

use super::Stores;
use super::bars::StoreBar;
use crate::jaeger_export::{AckOrder, BarKind, queued_from};
use crate::request_view::wording::{counted, timed};
use crate::request_view::{
    Activation, ActivationKind, Emphasis, LABEL_DIVISOR, Label, Message, MessageKind,
};

/// Maximum number of messages drawn: two rounds of a follower read with five voters.
const MAX_MESSAGES: usize = 20;

/// Draws the messages with their names. [`add_transit_times`] completes their labels.
pub(super) fn draw(stores: &mut Stores<'_>) {
    for bar in stores.bars {
        match bar.kind {
            BarKind::Interval(WaitState::AskLeader) => {
                ask_leader(stores, bar.time_ns.clone());
            }
            BarKind::Interval(WaitState::LeaderAnswer) => {
                answer_follower(stores, bar.time_ns.clone());
            }
            BarKind::Interval(WaitState::Quorum) => infer_around_quorum(stores, &bar.time_ns),
            BarKind::Ack(order) => draw_round_trip(stores, bar, order),
            _ => {}
        }
    }
    draw_lost(stores);

    let view = &mut stores.view;
    view.messages.sort_by_key(|message| message.time_ns.start);
    if view.messages.len() > MAX_MESSAGES {
        let omitted = counted(view.messages.len() - MAX_MESSAGES, "more message");
        view.notes.push(format!("Not drawn: {omitted}."));
        view.messages.truncate(MAX_MESSAGES);
    }
}

/// Returns the lifelines of a follower and its leader, if the request has both.
fn follower_and_leader(stores: &Stores<'_>) -> Option<(usize, usize)> {
    Some((stores.home, stores.leader.filter(|leader| *leader != stores.home)?))
}

fn ask_leader<'a>(stores: &'a mut Stores<'_>, time_ns: Period) -> Option<&'a mut Message> {
    let name = if stores.read.facts.is_write() { "proposal" } else { "ReadIndex" };
    let ends = follower_and_leader(stores)?;

    let message = stores.view.send(ends, time_ns, MessageKind::Request);
    message.label = Label::new(name);
    Some(message)
}

fn answer_follower<'a>(stores: &'a mut Stores<'_>, time_ns: Period) -> Option<&'a mut Message> {
    let facts = &stores.read.facts;
    let (follower, leader) = follower_and_leader(stores)?;

    let name = if facts.is_write() { "commit" } else { "ReadIndex response" };
    let lease = if facts.has_lease_of_leader() { ", by lease" } else { "" };
    let index = facts.read_index.map(|index| format!("index {index}{lease}"));

    let message = stores.view.send((leader, follower), time_ns, MessageKind::Request);
    message.label = Label::new(name).with(index);
    Some(message)
}

/// Draws the request and the response of a follower's quorum wait, if their transit is no wait of its own.
fn infer_around_quorum(stores: &mut Stores<'_>, wait: &Period) {
    let read = stores.read;
    if read.facts.found_no_leader() || follower_and_leader(stores).is_none() {
        return;
    }

    if !stores.has_spans_of_leader() {
        // A write may have waited for its commit without asking anybody.
        if read.facts.is_write() {
            return;
        }
        let note = "The leader recorded no span for this read.".to_owned();
        if !stores.view.notes.contains(&note) {
            stores.view.notes.push(note);
        }
    }

    if read.in_state_ns(WaitState::AskLeader) == 0
        && let Some(request) = ask_leader(stores, wait.start..wait.start)
    {
        request.is_inferred = true;
    }
    if read.in_state_ns(WaitState::LeaderAnswer) == 0
        && !is_given_up(read, wait.end)
        && let Some(response) = answer_follower(stores, wait.end..wait.end)
    {
        response.is_inferred = true;
    }
}

/// Whether the wait that ends at `end_ns` is the last of an attempt that got no result.
fn is_given_up(read: &Attribution, end_ns: u64) -> bool {
    match read.shares.iter().find(|share| share.from_ns >= end_ns) {
        Some(next) => matches!(next.state, WaitState::Backoff | WaitState::NoAnswer),
        None => read.facts.error.is_some() || read.facts.waits_in.is_some(),
    }
}

/// Draws the message for which a follower waited in vain.
fn draw_lost(stores: &mut Stores<'_>) {
    let (read, facts) = (stores.read, &stores.read.facts);
    let Some((follower, leader)) = follower_and_leader(stores) else { return };
    let Some(wait) = read.longest_interval(WaitState::NoAnswer) else { return };

    // A follower that knows no leader sends no ReadIndex.
    if facts.is_write() || facts.found_no_leader() {
        return;
    }

    let (ends, name) = match facts.read_index_requests_ns.first() {
        // The leader's span may be that of a later attempt.
        Some(_) if facts.mode.as_deref() == Some(RETRIED) => return,
        Some(asked_ns) if *asked_ns < wait.start.midpoint(wait.end) => {
            ((leader, follower), "ReadIndex response, never handled")
        }
        _ => ((follower, leader), "ReadIndex, never handled"),
    };
    stores.view.infer(ends, wait.start, name).kind = MessageKind::Lost;

    // The read got its index in the end, by a repeated request that no span has.
    if !stores.has_spans_of_leader()
        && !is_given_up(read, wait.end)
        && let Some(response) = answer_follower(stores, wait.end..wait.end)
    {
        response.is_inferred = true;
    }
}

/// Draws the heartbeat or append to one voter, and its ack.
fn draw_round_trip(stores: &mut Stores<'_>, bar: &StoreBar, order: AckOrder) {
    let facts = &stores.read.facts;
    let voter = bar.store.and_then(|store| stores.lifeline_of(store));
    let Some((leader, voter)) = stores.leader.zip(voter).filter(|(leader, voter)| leader != voter)
    else {
        return;
    };

    let is_own = |ack: &&Ack| Some(ack.store) == bar.store && ack.at_ns == bar.time_ns.end;
    let has_joined = facts.batch_leader.is_some() || facts.joined_renewal;
    let [there, back] = transits(facts.acks.iter().find(is_own), &bar.time_ns, has_joined);

    let (emphasis, remark) = match order {
        AckOrder::Completing => (Emphasis::Critical, Some("completes the quorum")),
        AckOrder::Last | AckOrder::Undecided => (Emphasis::Critical, None),
        AckOrder::AfterQuorum => (Emphasis::Context, Some("after the quorum")),
        AckOrder::Other => (Emphasis::Context, None),
    };
    let request = Label::new(stores.round_name());
    let ack = Label::new("ack").with(remark.map(str::to_owned));

    for (ends, transit, label) in [((leader, voter), there, request), ((voter, leader), back, ack)]
    {
        let message = stores.view.send(ends, transit.time_ns, MessageKind::Request);
        (message.emphasis, message.is_inferred, message.label) =
            (emphasis, transit.is_inferred, label);
    }
}

/// The time in which a message was on its way.
struct Transit {
    time_ns: Period,
    is_inferred: bool,
}

/// Returns the transits of a heartbeat and its ack during `round`. A read that `has_joined` the round of
/// another does not know when that heartbeat was sent.
fn transits(ack: Option<&Ack>, round: &Period, has_joined: bool) -> [Transit; 2] {
    let inferred = |at_ns: u64| Transit { time_ns: at_ns..at_ns, is_inferred: true };
    let recorded = |time_ns: Period| Transit { time_ns, is_inferred: false };
    let wait_ns = |stay: Option<MailboxWait>| stay.map_or(0, |stay| stay.wait_ns);

    let Some((ack, asked_ns)) = ack.and_then(|ack| Some((ack, ack.asked_ns?))) else {
        return [inferred(round.start), inferred(round.end)];
    };

    let sent_ns = round.start.saturating_add(wait_ns(ack.kept_by_leader));
    let arrived_ns = asked_ns.saturating_sub(wait_ns(ack.at_voter));
    let left_ns = asked_ns.saturating_add(wait_ns(ack.kept_by_voter));
    let back_ns = ack.at_ns.saturating_sub(wait_ns(ack.at_leader));

    let there = if has_joined { inferred(arrived_ns) } else { recorded(sent_ns..arrived_ns) };
    [there, recorded(left_ns..back_ns)]
}

/// States the transit time of each slow message, without the time in which one of its stores was blocked.
pub(super) fn add_transit_times(stores: &mut Stores<'_>) {
    let view = &mut stores.view;
    let is_blocker = |bar: &&Activation| bar.kind == ActivationKind::Concurrent;
    let blockers: Vec<Activation> = view.activations.iter().filter(is_blocker).cloned().collect();

    for at in 0..view.messages.len() {
        let mut message = view.messages[at].clone();
        if message.kind != MessageKind::Request {
            continue;
        }

        // Without a time, the remark fits on the line of the name.
        if !view.covers(&message.time_ns, LABEL_DIVISOR) {
            let label = &mut view.messages[at].label;
            if let Some(remark) = label.details.pop() {
                label.text += &format!(": {remark}");
            }
            continue;
        }

        if let Some(queued_ns) = exclude_blockers(&mut message, &blockers) {
            // A message that is not needed waits beside one that is, which says it all.
            if message.emphasis != Emphasis::Context {
                let label = timed(&format!("{} queued", message.label.text), &queued_ns);
                let bar = view.activate(message.to, queued_ns, ActivationKind::Queued);
                (bar.emphasis, bar.is_inferred, bar.label) = (message.emphasis, true, label);
            }
        } else if view.covers(&message.time_ns, LABEL_DIVISOR) {
            let time = write_duration(length(&message.time_ns));
            message.label.text += &format!(" {time} in transit");
        }
        view.messages[at] = message;
    }
}

/// Shortens a message whose sender or receiver was blocked for most of its transit. Returns the time in which
/// it was queued at the receiver.
fn exclude_blockers(message: &mut Message, blockers: &[Activation]) -> Option<Period> {
    let transit_ns = message.time_ns.clone();
    let blocker_on = |lifeline: usize| {
        let mut own = blockers.iter().filter(|bar| bar.lifeline == lifeline);
        own.find_map(|bar| Some((queued_from(&transit_ns, &bar.time_ns)?, bar.time_ns.end)))
    };

    if let Some((from_ns, _)) = blocker_on(message.to) {
        (message.time_ns.end, message.is_inferred) = (from_ns, true);
        return Some(from_ns..transit_ns.end);
    }

    // A Raft loop sends its messages after it has persisted its entries.
    if let Some((_, until_ns)) = blocker_on(message.from) {
        message.time_ns.start = until_ns.min(transit_ns.end);
    }
    None
}
