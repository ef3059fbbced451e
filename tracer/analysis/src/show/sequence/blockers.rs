//! Marks the cause of a slow read, and draws the work of other traces that blocked it.

use std::collections::BTreeSet;
use std::ops::Range;

use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration;

use super::model::{ActivationKind, Emphasis, Label, Message, MessageKind};
use super::raft::{LABEL_DIVISOR, Stores, describe, intervals};
use super::wording::{timed, trace};
use super::{NodeWork, chain};
use crate::analysis::{Explanation, Place, Subject};
use crate::attribution::raft::facts::{Ack, MailboxWait, ThreadActivity};
use crate::attribution::timeline::store::{Activity, ActivityKind};
use crate::prepare::roles::Role;
use crate::results::cause::Cause;
use crate::stats::periods::{length, overlap, subtract};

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
    let is_marked = |stores: &Stores<'_>| stores.sequence.finding_intervals().next().is_some();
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
    queue_behind_blockers(stores);
    if whole_chain.is_none() {
        connect_follower(stores, place);
    }

    for store in explanation.at_fault.iter().flat_map(Place::ends).filter_map(Place::store_id) {
        if let Some(at) = stores.lifeline_of(store) {
            stores.sequence.lifelines[at].is_at_fault = true;
        }
    }
}

/// Returns the longest wait for a quorum.
fn quorum_wait(stores: &Stores<'_>) -> Option<Range<u64>> {
    let waits =
        [WaitState::Quorum, WaitState::Agreement].map(|state| stores.read.longest_interval(state));
    waits.into_iter().flatten().max_by_key(length)
}

/// Returns the name of the message that asks a voter for its ack.
fn round_name(stores: &Stores<'_>) -> &'static str {
    if stores.read.facts.is_write() { "append" } else { "heartbeat" }
}

/// Draws the round trip to a follower that the verdict names, if no span recorded it.
fn connect_follower(stores: &mut Stores<'_>, place: Option<i64>) {
    let follower = place.and_then(|store| stores.lifeline_of(store));
    let Some((leader, follower)) = stores.leader.zip(follower) else { return };
    let is_connected = stores
        .sequence
        .messages
        .iter()
        .any(|message| [message.from, message.to].contains(&follower));
    let wait =
        quorum_wait(stores).filter(|_| !is_connected && ![leader, stores.home].contains(&follower));
    let (Some(Range { start, end }), name) = (wait, round_name(stores)) else { return };
    stores.sequence.infer((leader, follower), start, name);
    stores.sequence.infer((follower, leader), end, "ack");
}

/// Draws the spans of one role that blocked the read on a store.
fn draw_spans(stores: &mut Stores<'_>, (role, store): (Role, i64), work: &NodeWork) {
    let Some(lifeline) = stores.lifeline_of(store) else { return };
    let (sequence, key) = (&mut stores.sequence, (role, store, None));
    let is_write = stores.read.facts.is_write();
    let window = match role {
        Role::Apply if !is_write => stores.read.longest_interval(WaitState::ApplyLag),
        _ => None,
    };
    let window = window.unwrap_or(sequence.time_ns.clone());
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
        let bar = sequence.activate(lifeline, time_ns.clone(), ActivationKind::Concurrent);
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
    let bar = stores.sequence.activate(lifeline, time_ns, ActivationKind::Concurrent);
    bar.is_inferred =
        matches!(activity.kind, ActivityKind::Busy | ActivityKind::Stall | ActivityKind::Backlog);
    (bar.emphasis, bar.label) = (Emphasis::Finding, label);
}

/// Draws what the Raft thread of `store` did while the read or its messages were queued there, for
/// stores that record this as attributes of the wait.
fn draw_thread(stores: &mut Stores<'_>, cause: Cause, store: i64) {
    let Some(lifeline) = stores.lifeline_of(store) else { return };
    let (read, facts) = (stores.read, &stores.read.facts);
    let mut waits: Vec<(&MailboxWait, u64)> = Vec::new();
    let end_of = |state| read.longest_interval(state).map(|wait| wait.end);
    waits.extend(facts.stay.as_ref().zip(end_of(WaitState::Mailbox)));
    for wait in &facts.hop_stays {
        let hops = read.shares.iter().filter(|share| share.state == WaitState::HopMailbox);
        let share = hops.min_by_key(|share| wait.wait_ns.abs_diff(share.to_ns - share.from_ns));
        waits.extend(share.map(|share| (wait, share.to_ns)));
    }
    waits.extend(facts.acks.iter().flat_map(|ack| ack_waits(ack, read.quorum_from_ns())));
    let fsync = |disk_ns| MailboxWait {
        store: facts.store,
        wait_ns: disk_ns,
        disk_ns: Some(disk_ns),
        poller_ns: Some(0),
        ..MailboxWait::default()
    };
    let on_disk = facts.apply_disk_ns.map(fsync);
    let applying = [WaitState::ApplyLag, WaitState::HeadOfLine, WaitState::Answer];
    let applied_ns = applying.into_iter().filter_map(|state| read.longest_interval(state));
    let mut applied_ns = applied_ns.max_by_key(length).map(|wait| wait.end);
    let persisting = read.longest_interval(WaitState::RaftLog);
    let own_fsync = persisting.as_ref().map(|wait| fsync(length(wait)));
    waits.extend(own_fsync.as_ref().zip(persisting.map(|wait| wait.end)));
    if facts.is_write() {
        // A write waits before its apply, and again for the Raft thread to take the result.
        let last = read.shares.iter().rfind(|share| share.state == WaitState::ApplyLag);
        applied_ns = last.map(|share| share.to_ns);
        waits.extend(facts.hop_stays.last().zip(applied_ns));
    }
    waits.extend(on_disk.as_ref().zip(applied_ns));
    waits.sort_by_key(|(wait, _)| std::cmp::Reverse(wait.wait_ns));
    let mut drawn: Vec<Range<u64>> = Vec::new();
    for (wait, end_ns) in waits.into_iter().filter(|(wait, _)| wait.store == Some(store)) {
        let (activity, ns) = wait.largest();
        let (name, detail) = match (cause, activity, wait.region) {
            // The store measured the sum of the fsyncs during the wait, and not each of them.
            (Cause::DiskSync, ThreadActivity::Disk, _) => {
                ("time in fsync", "blocks the Raft thread".to_owned())
            }
            (Cause::PollerBusy | Cause::QuorumVoter, ThreadActivity::Poller, region) => {
                let with = region.map(|region| format!("with region {region}"));
                ("Raft thread busy", with.unwrap_or("polling regions".to_owned()))
            }
            (Cause::RuntimeStall | Cause::QuorumVoter, ThreadActivity::Nobody, _) => {
                ("Raft thread off-CPU", String::new())
            }
            _ => continue,
        };
        let time_ns = end_ns.saturating_sub(ns)..end_ns;
        let is_new = drawn.iter().all(|other| overlap(other, &time_ns) < ns / 2);
        if is_new
            && drawn.len() < 2 * MAX_LABELLED
            && stores.sequence.covers(&time_ns, LABEL_DIVISOR)
        {
            let label = timed(name, &time_ns).with(drawn.is_empty().then_some(detail));
            drawn.push(time_ns.clone());

            // The store measured how much of the wait it was, but not which part.
            let bar = stores.sequence.activate(lifeline, time_ns, ActivationKind::Concurrent);
            bar.is_inferred = ns < wait.wait_ns - wait.wait_ns / 10;
            (bar.emphasis, bar.label) = (Emphasis::Finding, label);
        }
    }
}

/// Returns the waits of a heartbeat round trip that began at `round_ns`, each with its end.
fn ack_waits(ack: &Ack, round_ns: Option<u64>) -> impl Iterator<Item = (&MailboxWait, u64)> {
    let after = |start_ns: Option<u64>, wait: &Option<MailboxWait>| {
        Some(start_ns?.saturating_add(wait.as_ref()?.wait_ns))
    };
    let waits = [
        (&ack.kept_by_leader, after(round_ns, &ack.kept_by_leader)),
        (&ack.at_voter, ack.asked_ns),
        (&ack.kept_by_voter, after(ack.asked_ns, &ack.kept_by_voter)),
        (&ack.at_leader, Some(ack.at_ns)),
    ];
    waits.into_iter().filter_map(|(wait, end_ns)| wait.as_ref().zip(end_ns))
}

/// Marks the slow or lost messages on the links at fault.
fn mark_messages(stores: &mut Stores<'_>, at_fault: &[Place], work: &NodeWork) {
    let ids = |place: &Place| place.ends().first()?.store_id().zip(place.ends().get(1)?.store_id());
    let links = Vec::from_iter(at_fault.iter().filter_map(ids));
    let arrows = links
        .iter()
        .filter_map(|(from, to)| stores.lifeline_of(*from).zip(stores.lifeline_of(*to)));
    let arrows = Vec::from_iter(arrows);

    let window = stores.sequence.time_ns.clone();
    let is_cause = |message: &Message| {
        let is_slow = overlap(&message.time_ns, &window) >= length(&window) / 5;
        (links.is_empty() || arrows.contains(&(message.from, message.to)))
            && (is_slow || message.kind == MessageKind::Lost)
    };
    // A message that the read did not wait for is marked only if no other is slow.
    let messages = &mut stores.sequence.messages;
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
    let (is_measured, time_ns, name) = (rpc.is_some(), rpc.unwrap_or(wait), round_name(stores));

    // A message that the trace has is not drawn again.
    let sequence = &mut stores.sequence;
    for (ends, at_ns, name) in [(ends, time_ns.start, name), ((ends.1, ends.0), time_ns.end, "ack")]
    {
        if !sequence.messages.iter().any(|message| (message.from, message.to) == ends) {
            sequence.infer(ends, at_ns, name);
        }
    }
    sequence.blame_round_trip(ends, time_ns, is_measured);
}

/// Marks the longest interval on a voter, or else its ack.
fn mark_voter(stores: &mut Stores<'_>, voter: i64) {
    let Some(lifeline) = stores.lifeline_of(voter).filter(|at| *at != stores.home) else { return };
    let sequence = &mut stores.sequence;
    let bars = sequence.activations.iter_mut().filter(|bar| bar.lifeline == lifeline);
    let bars = bars.map(|bar| (length(&bar.time_ns), &mut bar.emphasis));
    let acks = sequence.messages.iter_mut().filter(|message| message.from == lifeline);
    let acks = acks.map(|ack| (length(&ack.time_ns), &mut ack.emphasis));
    if let Some((_, emphasis)) = bars.chain(acks).max_by_key(|(ns, _)| *ns) {
        *emphasis = Emphasis::Finding;
    }
}

/// Marks the read's own longest wait in the state of the verdict.
fn mark_wait(stores: &mut Stores<'_>, explanation: &Explanation) {
    let (read, facts) = (stores.read, &stores.read.facts);
    let Some(state) = explanation.wait_state else { return };
    let waits = intervals(read).into_iter().enumerate();
    let waits = waits.filter(|(_, share)| describe(share.state, read) == describe(state, read));
    // The waits are the first activations.
    let longest = waits.max_by_key(|(_, share)| share.to_ns - share.from_ns);
    let Some(bar) = longest.and_then(|(at, _)| stores.sequence.activations.get_mut(at)) else {
        return;
    };
    let details = match (explanation.cause.nearest(), facts.engine) {
        (Cause::Engine | Cause::EngineBlocks | Cause::EngineTombstones, Some(used)) => {
            used.evidence()
        }
        (Cause::HeadOfLine, _) => {
            facts.in_front.map(|(id, _)| format!("behind {}", trace(id))).into_iter().collect()
        }
        (Cause::ApplyLagLeader | Cause::ApplyLagReplica, _) => bar.label.details.clone(),
        (Cause::EngineSnapshot, _) => Vec::new(),
        _ => vec![explanation.headline.clone()],
    };
    bar.label = timed(describe(state, read).1, &bar.time_ns).with(details);
    bar.emphasis = Emphasis::Finding;
}

/// Returns the time from which a message was queued, if its receiver was blocked for most of its
/// transit time. It then waits in a socket, where no span sees it.
pub(crate) fn queued_from(transit_ns: &Range<u64>, blocked_ns: &Range<u64>) -> Option<u64> {
    (overlap(blocked_ns, transit_ns) > length(transit_ns) / 2)
        .then(|| blocked_ns.start.max(transit_ns.start))
}

/// Draws the transit time of messages to a blocked store as queueing.
fn queue_behind_blockers(stores: &mut Stores<'_>) {
    let sequence = &mut stores.sequence;
    let mut queued: Vec<(usize, _, _, _)> = Vec::new();
    for message in &mut sequence.messages {
        let transit_ns = message.time_ns.clone();
        let blocks = |bar: &&super::Activation| {
            (bar.lifeline, bar.kind) == (message.to, ActivationKind::Concurrent)
                && queued_from(&transit_ns, &bar.time_ns).is_some()
        };
        let Some(bar) = sequence.activations.iter().find(blocks) else { continue };
        // Only a slow message has its transit time in its label.
        let time = format!(" {} in transit", write_duration(length(&transit_ns)));
        if let Some(name) = message.label.text.strip_suffix(&time) {
            message.label.text = name.to_owned();
            message.time_ns.end = bar.time_ns.start.max(transit_ns.start);
            message.is_inferred = true;
            if message.emphasis != Emphasis::Context
                || queued.iter().all(|(lifeline, ..)| *lifeline != message.to)
            {
                queued.push((
                    message.to,
                    message.time_ns.end..transit_ns.end,
                    message.emphasis,
                    format!("{} queued", message.label.text),
                ));
            }
        }
    }
    for (lifeline, time_ns, emphasis, name) in queued {
        let label = timed(&name, &time_ns);
        let bar = sequence.activate(lifeline, time_ns, ActivationKind::Queued);
        (bar.emphasis, bar.is_inferred, bar.label) = (emphasis, true, label);
    }
}
