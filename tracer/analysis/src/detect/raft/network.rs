//! Decides whether the network delayed a message. No span measures a link, so that is a cause by
//! exclusion: both ends must have been observed, and idle.

use std::collections::BTreeSet;

use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration;

use super::evidence::{store_or, the_leader};
use super::threads;
use super::waits::{RaftWait, Reference};
use crate::attribution::raft::route::{LinkId, Transit};
use crate::attribution::timeline::coverage::Observed;
use crate::attribution::timeline::holdups::Mechanism;
use crate::requests::explanation::{Explanation, Subject};
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::stats::periods::{Period, length, widened};

/// Delays and sampled activities within this many nanoseconds belong to one episode.
const EPISODE_NS: u64 = 2_000_000_000;
const BULK_HELP: &str =
    "limit the size of entries, or send heartbeats on a connection of their own";
/// The causes that remain for a late message to or from an unobserved store.
pub(super) const ANY_CAUSE: &str = "disk, CPU or network";

/// One end of a link, during the delay of a message.
struct End {
    store: i64,
    /// Whether the time of the message on this store was measured.
    is_measured: bool,
    /// Whether the store handled something else at once, at a time that rules it out.
    was_idle: bool,
}

/// Explains the time in which a message was `overdue`, and that no activity accounts for.
pub(super) fn by_exclusion(
    wait: &RaftWait<'_>,
    transit: &Transit,
    overdue: &Period,
) -> Explanation {
    let timelines = wait.timelines;
    if wait.is_self_accounting() {
        return link_cause(wait, transit.link, overdue);
    }

    if let Some(blame) = kept_by_sender(wait, transit) {
        return blame;
    }

    if !timelines.was_in_transit(transit.link, overdue) {
        let (from, to) = transit.link;
        let sentence =
            format!("store {to} took a message of store {from} late (its queue or the link)");
        return Explanation::new(Cause::QuorumSlow, sentence).naming(to);
    }

    // An idle receiver had not got the message yet, and an idle sender had sent it.
    let ((sender, receiver), sent_ns, ns) = (transit.link, transit.period.start, length(overdue));
    let ends = [
        End {
            store: receiver,
            is_measured: transit.has_arrival_time,
            was_idle: timelines
                .was_idle(receiver, &(overdue.start + ns / 2..overdue.end - ns / 10)),
        },
        End {
            store: sender,
            is_measured: transit.has_send_time,
            was_idle: timelines.was_idle(
                sender,
                &(sent_ns.saturating_add(ns / 10)..sent_ns.saturating_add(ns / 2)),
            ),
        },
    ];
    let suspects = || ends.iter().filter(|end| !end.was_idle);
    let sees_stalls =
        |end: &End| timelines.stalls_observed(end.store, overdue) == Observed::Complete;

    // Complete stalls would show an fsync that blocked the thread.
    let mut hidden = suspects().filter(|end| {
        !end.is_measured && !sees_stalls(end) && wait.lacks_fsyncs(end.store, overdue)
    });
    if let Some(first) = hidden.clone().next() {
        let inferred =
            hidden.find_map(|end| threads::like_sampled(wait, end.store, overdue, EPISODE_NS));
        return inferred
            .unwrap_or_else(|| threads::unobserved(wait, first.store, overdue, ANY_CAUSE));
    }

    // A leader with one round in flight sends the next message only after it.
    let mut blame = link_cause(wait, transit.link, overdue);
    let round_ns = timelines.links.normal_quorum_ns(sender, wait.request.facts.region).unwrap_or(0);
    if !transit.has_send_time && ns - ns / 5 <= round_ns {
        blame = blame
            .at_most(Confidence::Possible)
            .citing("it may have waited for the previous round trip instead");
    }

    // A paused process reads no socket, so even a measured arrival does not rule that out.
    if suspects().all(|end| sees_stalls(end) || end.store == sender && end.is_measured) {
        return blame;
    }
    or_starvation(blame)
}

/// Explains a message without a send time whose sender had slow fsyncs until it can have left.
fn kept_by_sender(wait: &RaftWait<'_>, transit: &Transit) -> Option<Explanation> {
    let (sender, _) = transit.link;
    let timeline = wait.timelines.store(sender).filter(|_| !transit.has_send_time)?;
    let fsync = timeline.fsync_before_arrival(&transit.period, wait.request.facts.region)?;

    // It arrived one normal transit after the fsync, give or take a tenth of that fsync.
    let normal_ns = wait.timelines.links.get(transit.link).map_or(0, |link| link.normal_ns);
    if transit.period.end - fsync.end_ns <= normal_ns.saturating_add(fsync.length_ns() / 10) {
        return Some(threads::activity_cause(wait, fsync).at_most(Confidence::Likely));
    }

    let sentence = format!("a message was late during fsyncs on store {sender}: disk or network");
    let help = "check the fsync latency of that store first; it may send only after an fsync";
    Some(Explanation::new(Cause::QuorumSlow, sentence).on(sender).advising(help))
}

/// Weakens a verdict on a link, where stalls may be missing.
pub(super) fn or_starvation(mut blame: Explanation) -> Explanation {
    if blame.cause == Cause::QuorumNetwork {
        blame.headline.push_str(", or CPU starvation");
    }
    blame
        .at_most(Confidence::Possible)
        .citing("without all raft.stall spans, a starved process looks like a slow link")
}

/// Blames a link, and names the mechanism if its timeline shows one.
fn link_cause(wait: &RaftWait<'_>, (from, to): LinkId, overdue: &Period) -> Explanation {
    let link = wait.timelines.links.get((from, to));
    let on_link = |what: &str| Explanation::of_links(what, BTreeSet::from([(from, to)]));

    if let Some(bytes @ 1..) = link.map(|link| link.large_bytes(overdue)) {
        return on_link("large messages block the link")
            .about(Subject::LargeMessages)
            .citing(format!("{:.1} MB arrived on that link during the delay", bytes as f64 / 1e6))
            .advising(BULK_HELP);
    }
    match link.and_then(|link| link.mechanism) {
        Some(Mechanism::PacketLoss(count)) => {
            return Explanation::of_late_message("packet loss", (from, to), overdue)
                .citing(format!(
                    "{count} times, a message took one TCP retransmission timeout (200 ms)"
                ))
                .advising(
                    "check TCP retransmissions on those hosts (`ss -ti`), and drops on the path",
                );
        }
        Some(Mechanism::LargeEntries(count)) => {
            return on_link("appends block the link")
                .citing(format!(
                    "{count} times, messages queued behind an append, whose entries are probably large"
                ))
                .advising(BULK_HELP);
        }
        None => {}
    }

    // A ReadIndex message alone may have been lost or held back, while the link was fine.
    let is_hop = matches!(wait.state, WaitState::AskLeader | WaitState::LeaderAnswer);
    let reach_ns = if wait.is_self_accounting() { length(overdue) } else { EPISODE_NS };
    let around = widened(overdue, reach_ns);
    let is_alone =
        link.is_none_or(|link| link.delays(&around, length(overdue) / 2).next().is_none());
    let usual_ns = link.map_or(0, |link| link.normal_ns);
    let is_usual = wait.reference == Reference::Zero && usual_ns > length(overdue) / 2;

    if is_usual {
        let line = format!(
            "no message on that link was much faster than {}, so it may be distance",
            write_duration(usual_ns)
        );
        return Explanation::of_round_trip("network delay", (from, to))
            .citing(line)
            .at_most(Confidence::Possible);
    }
    if is_hop && is_alone && !wait.timelines.link_table.is_delayed((to, from), overdue) {
        return late_read_index(wait);
    }
    Explanation::of_late_message("network delay", (from, to), overdue)
}

/// Describes a follower's ReadIndex request or response that was lost or late.
pub(super) fn late_read_index(wait: &RaftWait<'_>) -> Explanation {
    let (facts, questions) = (&wait.request.facts, &wait.request.facts.read_index_requests_ns);
    let leader_id = wait.timelines.leader_of(wait.request);
    let (follower, leader) = (store_or(facts.store, "a follower"), the_leader(facts.leader));

    // A wait without a response follows a request that did not arrive, or one that did.
    let has_arrived =
        questions.first().is_some_and(|at_ns| *at_ns < wait.period.start.midpoint(wait.period.end));
    let sentence = match wait.state {
        WaitState::AskLeader => format!("ReadIndex from {follower} reached {leader} late"),
        WaitState::LeaderAnswer => {
            format!("ReadIndex response from {leader} to {follower} was late")
        }
        _ if facts.mode.is_none() => format!("ReadIndex from {follower} got no response"),
        _ if has_arrived => format!("ReadIndex response from {leader} to {follower} lost"),
        _ => format!("ReadIndex from {follower} lost"),
    };

    let link = facts.store.zip(leader_id);
    let is_response =
        wait.state == WaitState::LeaderAnswer || wait.state != WaitState::AskLeader && has_arrived;
    let link = if is_response { link.map(|(follower, leader)| (leader, follower)) } else { link };
    Explanation::new(Cause::ReadIndexLate, sentence)
        .on_link(link)
        .naming(facts.store.filter(|_| facts.leader.is_none()))
}
