//! Finds the times at which a member did not respond, and tells a dead, a paused and a partitioned
//! one apart by its own log.
//!
//! A partitioned member keeps running, so its timers fire on time: the leader's lease expires before
//! its followers time out, and a follower campaigns while the leader misses it. A paused member logs
//! the same only when it resumes. A dead one logs nothing, and its connections are closed.

use std::collections::BTreeMap;

use raftlens_analysis::Cause;
use raftlens_analysis::internal::results::{Diagnosis, Evidence};
use raftlens_model::NodeEvent::{self, LostLeader, LostPeer, LostQuorum, NewLeader};
use raftlens_model::internal::duration::write_duration;

use super::{Problem, nodes};
use crate::readers::EventKind;
use crate::rules::cluster::Logs;
use crate::rules::diagnosis::DiagnosisExt as _;
use crate::rules::events::{Event, Window};
use crate::rules::evidence_kind::of_event;
use crate::rules::node_log::NodeLog;

const SECOND_NS: u64 = 1_000_000_000;
/// The longest heartbeat timeout, with the defaults of Vault and Consul: twice 5 s.
const TIMEOUT_NS: u64 = 10 * SECOND_NS;
/// The longest time between two failed requests to a silent peer: an RPC timeout of 10 s, plus 3.5 s
/// for the backoff and the heartbeat interval. Vault 2.0.1 logged them up to 10.5 s apart.
const RETRY_NS: u64 = 13_500_000_000;
/// The time in which the followers replace a lost leader, over several election timeouts.
pub(super) const ELECTION_NS: u64 = 6 * TIMEOUT_NS;
/// Events of two nodes within this many nanoseconds have no certain order.
const MOMENT_NS: u64 = 200_000_000;

/// An event, and the node that logged it.
type Line<'a> = (&'a NodeLog, &'a Event);

/// Returns the outages of leaders and of followers.
pub(super) fn find(logs: &Logs) -> Vec<Problem> {
    let losses = episodes(logs, LostLeader, TIMEOUT_NS);
    let mut found: Vec<Problem> =
        losses.iter().filter_map(|(leader, lines)| leader_outage(logs, leader, lines)).collect();
    let mut windows: Vec<Window> = found.iter().map(|problem| problem.window).collect();
    windows.sort_by_key(|window| window.from_ns);
    let is_new = |event: &Event| {
        let earlier = windows.partition_point(|window| window.from_ns <= event.logged_ns());
        windows[..earlier]
            .last()
            .is_none_or(|window| window.to_ns.saturating_add(TIMEOUT_NS) < event.start_ns)
    };
    let failures =
        episodes(logs, LostPeer, RETRY_NS).into_iter().filter(|(_, lines)| is_new(lines[0].1));
    found.extend(failures.filter_map(|(peer, lines)| follower_outage(logs, peer, &lines)));
    found
}

/// Groups the events of a kind by their peer, and splits them at gaps longer than `gap_ns`. Each group
/// has at least one.
fn episodes(logs: &Logs, kind: NodeEvent, gap_ns: u64) -> Vec<(&str, Vec<Line<'_>>)> {
    let mut by_peer: BTreeMap<&str, Vec<Line<'_>>> = BTreeMap::new();
    for (node, event) in
        nodes(logs).flat_map(|node| node.all(kind).iter().map(move |event| (node, event)))
    {
        event.peer.iter().for_each(|peer| by_peer.entry(peer).or_default().push((node, event)));
    }
    let mut episodes: Vec<(&str, Vec<Line<'_>>)> = Vec::new();
    for (peer, mut lines) in by_peer {
        lines.sort_by_key(|(_, event)| event.start_ns);
        let mut until_ns = None;
        for line @ (_, event) in lines {
            match episodes.last_mut().filter(|_| until_ns >= Some(event.start_ns)) {
                Some((_, episode)) => episode.push(line),
                None => episodes.push((peer, vec![line])),
            }
            until_ns = until_ns.max(Some(event.end_ns.saturating_add(gap_ns)));
        }
    }
    episodes
}

fn first(node: &NodeLog, kind: impl Into<EventKind>, window: Window) -> Option<&Event> {
    node.events(kind).overlapping(window).next()
}

/// Returns whether a node's log has no line after a time.
fn ends_by(node: &NodeLog, at_ns: u64) -> bool {
    node.period().is_none_or(|period| period.to_ns <= at_ns)
}

/// Explains why followers timed out on `name`; `None` if the trouble was their own.
fn leader_outage(logs: &Logs, name: &str, timeouts: &[Line<'_>]) -> Option<Problem> {
    let (follower, timeout) = *timeouts.first()?;
    let lost_ns = timeout.end_ns;
    let elections = nodes(logs).filter_map(|node| {
        let mut events = node.events(NewLeader).overlapping(Window::new(lost_ns, ELECTION_NS));
        Some((node, events.find(|event| event.peer.as_deref() != Some(name))?))
    });
    let elected = elections.min_by_key(|(_, event)| event.end_ns);
    let is_agreed =
        elected.is_some() || timeouts.iter().any(|(node, _)| node.name != follower.name);
    let successor = elected.and_then(|(_, event)| event.peer.as_deref());
    let outcome =
        successor.map(|successor| format!(", and {successor} was elected")).unwrap_or_default();
    let timed_out = follower.cite(timeout, format!("heartbeat timeout: no contact with {name}"));
    let (diagnosis, until_ns) = match logs.member(name) {
        Some(leader) => by_own_log(leader, &timed_out, lost_ns, is_agreed, &outcome)?,
        None => {
            elected?;
            let summary = format!("the leader, {name}, was lost{outcome}");
            let diagnosis =
                Diagnosis::likely(of_event(timed_out.clone()), Cause::LeaderChange, summary);
            (diagnosis, lost_ns)
        }
    };
    let until_ns = until_ns.max(elected.map_or(lost_ns, |(_, event)| event.end_ns));
    // Clients notice the outage before the followers do.
    let before = Window::new(lost_ns, 0).wider(TIMEOUT_NS, 0);
    let failures = nodes(logs).filter_map(|node| first(node, EventKind::FAILED_REQUEST, before));
    let began_ns = failures.map(|event| event.start_ns.max(before.from_ns)).fold(lost_ns, u64::min);
    Some(Problem {
        diagnosis: diagnosis
            .cite([timed_out])
            .cite(elected.map(|(node, event)| node.cite(event, "new leader")))
            .on(name),
        window: Window { from_ns: lost_ns, to_ns: until_ns }.wider(TIMEOUT_NS, 2 * SECOND_NS),
        time_ns: (until_ns - began_ns).max(SECOND_NS),
    })
}

/// Explains the loss of a leader at `lost_ns` by what it logged, and returns when it was back.
/// `is_agreed` says that more than one follower lost it.
fn by_own_log(
    leader: &NodeLog,
    timed_out: &Evidence,
    lost_ns: u64,
    is_agreed: bool,
    outcome: &str,
) -> Option<(Diagnosis, u64)> {
    let name = &leader.name.name;
    let led_ns = leader
        .events(NewLeader)
        .last_ending_by(lost_ns)
        .filter(|event| event.peer.as_ref() == Some(name));
    let from_ns = lost_ns
        .saturating_sub(TIMEOUT_NS)
        .max(led_ns.map_or(0, |event| event.end_ns.saturating_add(1)));
    let since = Window { from_ns, to_ns: lost_ns.saturating_add(10 * ELECTION_NS) };
    let lost_quorum = first(leader, LostQuorum, since);
    let stepped_down =
        [lost_quorum, first(leader, EventKind::BECAME_FOLLOWER, since)].into_iter().flatten();
    let stepped_down = stepped_down.min_by_key(|event| event.end_ns);
    let in_time_ns = lost_ns.saturating_add(MOMENT_NS);
    let mut failures = leader.events(LostPeer).overlapping(Window { from_ns, to_ns: lost_ns });
    let failure = failures.find(|event| event.logged_ns() <= in_time_ns);
    let restart = first(leader, EventKind::STARTUP, since);
    if let Some(start) =
        restart.filter(|start| stepped_down.is_none_or(|event| start.end_ns <= event.end_ns))
    {
        let summary = format!("the leader, {name}, restarted{outcome}");
        let diagnosis = Diagnosis::likely(
            of_event(leader.cite(start, "process start")),
            Cause::LeaderChange,
            summary,
        );
        return Some((diagnosis, lost_ns));
    }
    if let Some(event) = lost_quorum.filter(|event| event.end_ns <= in_time_ns) {
        let summary = format!("the leader, {name}, was partitioned from its followers{outcome}");
        let evidence_kind = of_event(leader.cite(event, "lost its quorum"));
        let diagnosis = Diagnosis::likely(evidence_kind, Cause::QuorumNetwork, summary);
        return Some((
            diagnosis.cite_first(failure.map(|event| cite_failure((leader, event)))),
            lost_ns,
        ));
    }
    if failure.is_some() && !is_agreed {
        return None;
    }
    match stepped_down {
        Some(event)
            if event.end_ns > in_time_ns
                && failure.is_none()
                && (is_agreed || lost_quorum == stepped_down) =>
        {
            let text = format!(
                "stepped down {} after a follower timed out",
                write_duration(event.end_ns - lost_ns)
            );
            let summary = format!("the leader, {name}, stalled{outcome}");
            let diagnosis =
                Diagnosis::likely(of_event(leader.cite(event, text)), Cause::RuntimeStall, summary);
            Some((diagnosis, event.end_ns))
        }
        None if ends_by(leader, in_time_ns) => {
            let summary = format!("the leader, {name}, went down{outcome}");
            let diagnosis =
                Diagnosis::likely(of_event(timed_out.clone()), Cause::LeaderChange, summary);
            Some((diagnosis.note(format!("the log of {name} ends before the election")), lost_ns))
        }
        _ => None,
    }
}

fn cite_failure((node, event): Line<'_>) -> Evidence {
    let count = if event.count > 1 { format!(", {} times", event.count) } else { String::new() };
    node.cite(
        event,
        format!("no response from {}{count}", event.peer.as_deref().unwrap_or("a peer")),
    )
}

/// Explains why others got no response from `name`; `None` for a blip, or without its log.
fn follower_outage(logs: &Logs, name: &str, failures: &[Line<'_>]) -> Option<Problem> {
    let (node, first_failure) = (logs.member(name)?, *failures.first()?);
    let (from_ns, to_ns) =
        (first_failure.1.start_ns, failures.iter().map(|(_, event)| event.end_ns).max()?);
    let time_ns = Some(to_ns - from_ns).filter(|ns| *ns >= SECOND_NS)?;
    let (window, took) = (Window { from_ns, to_ns }, write_duration(time_ns));
    // A process that resumes closes the connections that timed out meanwhile.
    let is_closed = |(_, event): &&Line<'_>| {
        event.has_tag("connection closed") && event.start_ns - from_ns <= 3 * SECOND_NS
    };
    let closed = failures.iter().find(is_closed);
    let meanwhile = Window {
        from_ns: from_ns.saturating_add(MOMENT_NS),
        to_ns: to_ns.saturating_sub(SECOND_NS),
    };
    let signs = [
        LostLeader.into(),
        LostQuorum.into(),
        NodeEvent::Election.into(),
        EventKind::FAILED_REQUEST,
    ];
    let running = signs.into_iter().find_map(|kind: EventKind| first(node, kind, meanwhile));
    let has_log_ended = ends_by(node, from_ns.saturating_add(SECOND_NS));
    let timed_out_late = first(node, LostLeader, window.wider(0, TIMEOUT_NS));

    let diagnosis = if let Some(start) =
        first(node, EventKind::STARTUP, window.wider(0, TIMEOUT_NS))
    {
        let summary = format!("{name} was down for {took} and restarted");
        Diagnosis::likely(of_event(node.cite(start, "process start")), Cause::QuorumVoter, summary)
    } else if let Some(event) = running {
        let summary = format!("{name} was partitioned from the leader for {took}");
        let evidence_kind = of_event(node.cite(event, "kept running meanwhile"));
        Diagnosis::likely(evidence_kind, Cause::QuorumNetwork, summary)
    } else if let Some(line) = closed.filter(|_| has_log_ended) {
        let summary = format!("{name} went down: its connections were closed, and its log ends");
        Diagnosis::likely(of_event(cite_failure(*line)), Cause::QuorumVoter, summary)
    } else if let Some(line) = closed {
        let summary = format!("the connections to {name} failed for {took}");
        Diagnosis::likely(of_event(cite_failure(*line)), Cause::QuorumNetwork, summary)
    } else if let Some(late) = timed_out_late {
        let summary =
            format!("{name} stalled: it neither responded nor timed out for at least {took}");
        let evidence_kind = of_event(node.cite(late, "timed out only afterwards"));
        Diagnosis::likely(evidence_kind, Cause::RuntimeStall, summary)
    } else {
        Diagnosis::of_fact(Cause::Unknown, format!("{name} did not respond for {took}"))
    };
    let lines = [&first_failure].into_iter().chain(closed).map(|line| cite_failure(*line));
    Some(Problem {
        diagnosis: diagnosis.cite(lines).on(name),
        window: window.wider(0, TIMEOUT_NS),
        time_ns,
    })
}
