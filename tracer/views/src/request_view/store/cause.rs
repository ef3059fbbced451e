//! Marks the cause of a slow read, and draws the work of other traces that blocked it.

use std::collections::BTreeSet;
use std::ops::Range;

use raftlens_analysis::internal::analysis::Subject;
use raftlens_analysis::internal::attribution::{Activity, ActivityKind, NodeWork, ThreadActivity};
use raftlens_analysis::internal::prepare::Role;
use raftlens_analysis::internal::stats::periods::{length, overlap, subtract};
use raftlens_analysis::{Cause, Explanation, Place};
use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration;

use super::bars::StoreBar;
use super::{Stores, chain};
use crate::jaeger_export::BarKind;
use crate::request_view::wording::{timed, trace};
use crate::request_view::{ActivationKind, Emphasis, LABEL_DIVISOR, Label, Message, MessageKind};

/// More intervals of one kind and store than this share one label.
const MAX_LABELLED: usize = 3;

/// Marks the cause, also on the `peers` that have the same fault.
pub(super) fn draw(
    stores: &mut Stores<'_>,
    explanation: &Explanation,
    peers: &[i64],
    work: &NodeWork,
) {
    let (named, activity) = (&explanation.stores(), explanation.blocker.as_ref());
    let place = named.first().copied().or(stores.read.facts.store);
    let others: BTreeSet<i64> =
        named.iter().chain(peers).copied().filter(|store| Some(*store) != place).collect();
    let faulty = || place.into_iter().chain(others.iter().copied());

    // Recorded spans show the cause best. Each later step is a fallback for the one before.
    let recorded = explanation.chain.as_deref();
    let whole_chain = recorded.filter(|chain| chain::is_needed(stores, chain));
    match (explanation.cause.nearest(), place) {
        _ if whole_chain.is_some() => {
            whole_chain.into_iter().for_each(|it| chain::draw(stores, it))
        }
        (Cause::QuorumNetwork | Cause::ReadIndexLate, _) => {
            mark_messages(stores, &explanation.at_fault, work)
        }
        (Cause::DiskSync, Some(_)) => {
            faulty().for_each(|store| draw_spans(stores, (Role::Persist, store), work))
        }
        (Cause::ApplyLagLeader | Cause::ApplyLagReplica, Some(store)) => {
            draw_spans(stores, (Role::Apply, store), work);
        }
        (Cause::RuntimeStall, Some(_))
            if activity.is_some_and(|found| found.kind == ActivityKind::Stall) =>
        {
            faulty().for_each(|store| draw_spans(stores, (Role::Stall, store), work));
        }
        _ => {}
    }
    let is_marked = |stores: &Stores<'_>| stores.view.finding_intervals().next().is_some();
    if let Some(activity) = activity.filter(|_| !is_marked(stores)) {
        draw_activity(stores, activity, explanation.subject.as_ref());
    }
    if !is_marked(stores) {
        faulty().for_each(|store| draw_thread(stores, explanation.cause.nearest(), store));
    }
    if let Some(recorded) = recorded
        && !is_marked(stores)
        && !matches!(explanation.cause.nearest(), Cause::ApplyLagLeader | Cause::ApplyLagReplica)
    {
        chain::draw(stores, recorded);
    }
    if let (Cause::QuorumVoter, Some(voter), false) =
        (explanation.cause.nearest(), place, is_marked(stores))
    {
        mark_voter(stores, voter);
    }
    if !is_marked(stores) {
        mark_wait(stores, explanation);
    }
    if whole_chain.is_none() {
        connect_follower(stores, place);
    }

    for store in explanation.at_fault.iter().flat_map(Place::ends).filter_map(Place::store_id) {
        if let Some(at) = stores.lifeline_of(store) {
            stores.view.lifelines[at].is_at_fault = true;
        }
    }
}

/// Returns the longest wait for a quorum.
fn quorum_wait(stores: &Stores<'_>) -> Option<Range<u64>> {
    let waits =
        [WaitState::Quorum, WaitState::Agreement].map(|state| stores.read.longest_interval(state));
    waits.into_iter().flatten().max_by_key(length)
}

/// Draws the round trip to a follower that the verdict names, if no span recorded it.
fn connect_follower(stores: &mut Stores<'_>, place: Option<i64>) {
    let follower = place.and_then(|store| stores.lifeline_of(store));
    let Some((leader, follower)) = stores.leader.zip(follower) else { return };
    let is_connected =
        stores.view.messages.iter().any(|message| [message.from, message.to].contains(&follower));
    let wait =
        quorum_wait(stores).filter(|_| !is_connected && ![leader, stores.home].contains(&follower));
    let (Some(Range { start, end }), name) = (wait, stores.round_name()) else { return };
    stores.view.infer((leader, follower), start, name);
    stores.view.infer((follower, leader), end, "ack");
}

/// Draws the spans of one role that blocked the read on a store.
fn draw_spans(stores: &mut Stores<'_>, (role, store): (Role, i64), work: &NodeWork) {
    let Some(lifeline) = stores.lifeline_of(store) else { return };
    let (view, key) = (&mut stores.view, (role, store, None));
    let is_write = stores.read.facts.is_write();
    let window = match role {
        Role::Apply if !is_write => stores.read.longest_interval(WaitState::ApplyLag),
        _ => None,
    };
    let window = window.unwrap_or(view.time_ns.clone());
    let mut found = work.during(key, &window);
    let total_ns =
        found.iter().map(|interval| overlap(interval, &window)).fold(0, u64::saturating_add);
    if total_ns < length(&window) / 4 {
        return;
    }

    // The spans of several Raft groups overlap, and the diagram may show more than the request.
    let request_ns = stores.read.start_ns..stores.read.end_ns();
    let mut open = vec![request_ns];
    let within_request_ns: u64 = found.iter().map(|interval| subtract(&mut open, interval)).sum();

    // Ordinary work around the slow spans would only clutter the diagram.
    let longest_ns = found.iter().map(|interval| overlap(interval, &window)).max().unwrap_or(0);
    found.retain(|interval| overlap(interval, &window) >= longest_ns / 5);
    let (name, owner) = match role {
        Role::Persist if is_write => ("fsync", "Raft log append"),
        Role::Apply if is_write => ("apply", "committed entries"),
        Role::Persist => ("fsync", "Raft log append of another request"),
        Role::Apply => ("apply", "entries of earlier writes"),
        _ => ("stall", "the Raft loop did not run"),
    };
    let p50_ns = work.p50_ns(role, store);
    let p50 = (role != Role::Stall && p50_ns < longest_ns / 2)
        .then(|| format!("p50 {}", write_duration(p50_ns)));
    for (at, time_ns) in found.iter().enumerate() {
        let details = [owner.to_owned()].into_iter().chain(p50.clone()).filter(|_| at == 0);
        let label = match found.len() {
            ..=MAX_LABELLED => timed(name, time_ns).with(details),
            _ if at != found.len() / 2 => Label::default(),
            count => {
                let total = write_duration(within_request_ns);
                Label::new(format!("{name} ×{count}, {total} in total")).with([owner.to_owned()])
            }
        };
        let bar = view.activate(lifeline, time_ns.clone(), ActivationKind::Concurrent);
        (bar.emphasis, bar.label) = (Emphasis::Finding, label);
    }
}

/// Draws an activity that the analysis inferred.
fn draw_activity(stores: &mut Stores<'_>, activity: &Activity, subject: Option<&Subject>) {
    let Some(lifeline) = stores.lifeline_of(activity.store) else { return };
    let time_ns = activity.start_ns..activity.end_ns;
    let name = match &activity.kind {
        ActivityKind::Persist => "fsync",
        ActivityKind::Apply => "apply",
        ActivityKind::Blocked(span) => span,
        ActivityKind::Busy => "Raft thread busy",
        _ => "stall",
    };
    let detail = match (&activity.kind, subject) {
        (ActivityKind::Busy, Some(Subject::Region(region))) => format!("with region {region}"),
        (ActivityKind::Busy, _) => "with other requests".to_owned(),
        _ => "no Raft message was handled".to_owned(),
    };

    let label = timed(name, &time_ns).with([detail]);
    let bar = stores.view.activate(lifeline, time_ns, ActivationKind::Concurrent);
    bar.is_inferred =
        matches!(activity.kind, ActivityKind::Busy | ActivityKind::Stall | ActivityKind::Backlog);
    (bar.emphasis, bar.label) = (Emphasis::Finding, label);
}

/// Draws the parts of waits in which the Raft thread of `store` did what the cause says.
fn draw_thread(stores: &mut Stores<'_>, cause: Cause, store: i64) {
    let Some(lifeline) = stores.lifeline_of(store) else { return };
    let bars = stores.bars.iter().filter(|bar| bar.store == Some(store));
    let long = bars.filter(|bar| stores.view.covers(&bar.time_ns, LABEL_DIVISOR));
    let parts = long.filter_map(|bar| Some((bar, thread_label(bar, cause)?)));

    for (bar, label) in Vec::from_iter(parts.take(2 * MAX_LABELLED)) {
        // The store measured how much of the wait it was, but not which part.
        let wait_ns = bar.parent.map_or(0, |parent| length(&stores.bars[parent].time_ns));
        let is_inferred = length(&bar.time_ns) < wait_ns - wait_ns / 10;

        let drawn = stores.view.activate(lifeline, bar.time_ns.clone(), ActivationKind::Concurrent);
        (drawn.emphasis, drawn.is_inferred, drawn.label) = (Emphasis::Finding, is_inferred, label);
    }
}

/// Returns the label of a part of a wait, if it shows the cause.
fn thread_label(bar: &StoreBar, cause: Cause) -> Option<Label> {
    let BarKind::Thread { activity, region } = bar.kind else { return None };
    let detail = match (cause, activity) {
        // The store measured the sum of the fsyncs during the wait, and not each of them.
        (Cause::DiskSync, ThreadActivity::Disk) => Some("in total".to_owned()),
        (Cause::PollerBusy | Cause::QuorumVoter, ThreadActivity::Poller) => {
            region.map(|region| format!("mostly region {region}"))
        }
        (Cause::RuntimeStall | Cause::QuorumVoter, ThreadActivity::Nobody) => None,
        _ => return None,
    };
    Some(timed(&bar.name, &bar.time_ns).with(detail))
}

/// Marks the slow or lost messages on the links at fault.
fn mark_messages(stores: &mut Stores<'_>, at_fault: &[Place], work: &NodeWork) {
    let ids = |place: &Place| place.ends().first()?.store_id().zip(place.ends().get(1)?.store_id());
    let links = Vec::from_iter(at_fault.iter().filter_map(ids));
    let arrows = links
        .iter()
        .filter_map(|(from, to)| stores.lifeline_of(*from).zip(stores.lifeline_of(*to)));
    let arrows = Vec::from_iter(arrows);

    let window = stores.view.time_ns.clone();
    let is_cause = |message: &Message| {
        let is_slow = overlap(&message.time_ns, &window) >= length(&window) / 5;
        (links.is_empty() || arrows.contains(&(message.from, message.to)))
            && (is_slow || message.kind == MessageKind::Lost)
    };
    // A message that the read did not wait for is marked only if no other is slow.
    let messages = &mut stores.view.messages;
    let highest =
        messages.iter().filter(|message| is_cause(message)).map(|message| message.emphasis).max();
    for message in
        messages.iter_mut().filter(|message| is_cause(message) && Some(message.emphasis) == highest)
    {
        message.emphasis = Emphasis::Finding;
    }
    let (Some(&(first, second)), None) = (links.first(), highest) else { return };
    let Some(wait) = quorum_wait(stores) else { return };
    // The round that confirmed the read is in another trace.
    let is_leader = |id| stores.lifeline_of(id) == stores.leader;
    let (leader, voter) = if is_leader(second) { (second, first) } else { (first, second) };
    let Some(ends) = stores.lifeline_of(leader).zip(stores.lifeline_of(voter)) else { return };
    let rpcs = work.during((Role::Heartbeat, leader, Some(voter)), &wait).into_iter();
    let rpcs = rpcs.filter(|rpc| overlap(rpc, &wait) > length(&wait) / 2);
    let rpc = rpcs.max_by_key(|rpc| overlap(rpc, &wait)).filter(|_| !stores.read.facts.is_write());
    let (is_measured, time_ns, name) = (rpc.is_some(), rpc.unwrap_or(wait), stores.round_name());

    // A message that the trace has is not drawn again.
    let view = &mut stores.view;
    for (ends, at_ns, name) in [(ends, time_ns.start, name), ((ends.1, ends.0), time_ns.end, "ack")]
    {
        if !view.messages.iter().any(|message| (message.from, message.to) == ends) {
            view.infer(ends, at_ns, name);
        }
    }
    view.blame_round_trip(ends, time_ns, is_measured);
}

/// Marks the longest interval on a voter, or else its ack.
fn mark_voter(stores: &mut Stores<'_>, voter: i64) {
    let Some(lifeline) = stores.lifeline_of(voter).filter(|at| *at != stores.home) else { return };
    let view = &mut stores.view;
    let bars = view.activations.iter_mut().filter(|bar| bar.lifeline == lifeline);
    let bars = bars.map(|bar| (length(&bar.time_ns), &mut bar.emphasis));
    let acks = view.messages.iter_mut().filter(|message| message.from == lifeline);
    let acks = acks.map(|ack| (length(&ack.time_ns), &mut ack.emphasis));
    if let Some((_, emphasis)) = bars.chain(acks).max_by_key(|(ns, _)| *ns) {
        *emphasis = Emphasis::Finding;
    }
}

/// Marks the read's own longest wait in the state of the verdict.
fn mark_wait(stores: &mut Stores<'_>, explanation: &Explanation) {
    let (facts, activations) = (&stores.read.facts, &mut stores.view.activations);
    let waits = stores.waits.iter().filter(|(state, _)| Some(*state) == explanation.wait_state);
    let longest = waits.map(|(_, at)| *at).max_by_key(|at| length(&activations[*at].time_ns));
    let Some(bar) = longest.map(|at| &mut activations[at]) else { return };

    let details = match (explanation.cause.nearest(), facts.engine) {
        (Cause::Engine | Cause::EngineBlocks | Cause::EngineTombstones, Some(used)) => {
            used.evidence()
        }
        (Cause::HeadOfLine, _) => {
            facts.in_front.map(|(id, _)| format!("behind {}", trace(id))).into_iter().collect()
        }
        (Cause::ApplyLagLeader | Cause::ApplyLagReplica | Cause::EngineSnapshot, _) => Vec::new(),
        _ => vec![explanation.headline.clone()],
    };

    if let Some(state) = explanation.wait_state.filter(|_| bar.label.text.is_empty()) {
        bar.label = timed(facts.wait_label(state), &bar.time_ns);
    }
    bar.label.details.extend(details);
    bar.emphasis = Emphasis::Finding;
}
