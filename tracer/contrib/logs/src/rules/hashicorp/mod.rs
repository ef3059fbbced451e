//! Explains the logs of hashicorp/raft (Vault, Nomad, Consul).
//!
//! These log neither the steps of a request nor a slow disk, so the rules start from the cluster:
//! `outages.rs` finds the times at which a member did not respond. A slow request gets the cause of the
//! [`Problem`] that covers a third of it.

mod outages;
mod startup;

pub(super) use crate::rules::hashicorp::startup::drop_startup_events;

use raftlens_analysis::Cause;
use raftlens_analysis::internal::attribution::{Attribution, EVENT, Logged};
use raftlens_analysis::internal::results::{Diagnosis, Evidence, HASHICORP, Outcome};
use raftlens_analysis::internal::stats::periods::overlap;
use raftlens_metrics::rules::causality::size_by_time;
use raftlens_model::NodeEvent;
use raftlens_model::internal::duration::write_duration;

use super::cluster::Logs;
use super::events::{Event, Window};
use super::node_log::NodeLog;
use super::verdict;
use crate::readers::EventKind;
use crate::rules::attribution::LoggedExt as _;
use crate::rules::diagnosis::DiagnosisExt as _;

/// A request without any evidence is part of the latency tail below this many nanoseconds. Fault-free
/// clusters on an overloaded machine reached 502 ms.
const TAIL_NS: u64 = 500_000_000;
/// A problem explains an overlapping request unless this many later ones began before it ended.
const OVERLAPS_MAX: usize = 16;
/// The events that an outage explains.
const SYMPTOMS: [NodeEvent; 6] = [
    NodeEvent::HigherTerm,
    NodeEvent::LostPeer,
    NodeEvent::LostLeader,
    NodeEvent::LostQuorum,
    NodeEvent::NoLeader,
    NodeEvent::Election,
];

/// An outage of a member.
#[derive(Clone, Debug)]
pub(super) struct Problem {
    pub(super) diagnosis: Diagnosis,
    /// The time in which it can delay requests.
    pub(super) window: Window,
    /// The duration of the outage in nanoseconds.
    pub(super) time_ns: u64,
}

impl Problem {
    pub(super) fn start_ns(&self) -> u64 {
        self.window.from_ns
    }
}

/// Returns the problems by their start.
fn problems(logs: &Logs) -> &[Problem] {
    logs.problems.get(|| {
        let mut problems = outages::find(logs);
        problems.sort_by_key(|problem| (problem.start_ns(), problem.time_ns));
        problems
    })
}

/// Returns the problems in the period to report on.
pub(super) fn selected_problems(logs: &Logs) -> impl Iterator<Item = &Problem> {
    let is_selected = |problem: &&Problem| logs.is_selected(problem.window, Some(problem.time_ns));
    problems(logs).iter().filter(is_selected)
}

fn nodes(logs: &Logs) -> impl Iterator<Item = &NodeLog> + Clone {
    logs.all().filter(|node| *node.store == *HASHICORP)
}

/// Returns the outage that overlaps a window and began last.
fn outage_during(logs: &Logs, window: Window) -> Option<&Problem> {
    let all = problems(logs);
    let begun = &all[..all.partition_point(|problem| problem.start_ns() <= window.to_ns)];
    let mut latest = begun.iter().rev().take(OVERLAPS_MAX);
    latest.find(|problem| problem.window.to_ns >= window.from_ns)
}

/// Returns whether these rules have judged an event, which then is no finding by itself.
pub(super) fn has_judged(logs: &Logs, node: &NodeLog, kind: EventKind, event: &Event) -> bool {
    // A member that was lost keeps failing to respond.
    let is_known = |peer: &str| {
        let outage = outage_during(logs, event.window().wider(outages::ELECTION_NS, 0));
        logs.member(peer).is_some()
            || outage.is_some_and(|outage| {
                outage.diagnosis.members.iter().any(|member| **member == *peer)
            })
    };
    *node.store == *HASHICORP
        && SYMPTOMS.iter().any(|symptom| kind == *symptom)
        && (outage_during(logs, event.window()).is_some()
            || kind == NodeEvent::LostPeer && event.peer.as_deref().is_some_and(is_known))
}

/// Diagnoses a request, or the stand-in of a problem; `None` for the stand-in of another event.
pub(super) fn diagnose(request: &Attribution, logged: &Logged, logs: &Logs) -> Option<Diagnosis> {
    let all = problems(logs);
    if request.facts.mode.as_deref() == Some(EVENT) {
        let key = (request.start_ns, request.duration_ns);
        let at = all.binary_search_by_key(&key, |problem| (problem.start_ns(), problem.time_ns));
        return at.ok().map(|at| all[at].diagnosis.clone());
    }
    let window = Window::new(request.start_ns, request.duration_ns);
    let is_starting =
        logs.node(&logged.node).is_some_and(|node| startup::includes(logs, node, window));
    let explains = |problem: &&Problem| {
        let covered_ns = overlap(
            &(problem.window.from_ns..problem.window.to_ns),
            &(window.from_ns..window.to_ns),
        );
        size_by_time(covered_ns as f64 / request.duration_ns.max(1) as f64) == Outcome::Passed
    };
    let mut diagnosis = match outage_during(logs, window).filter(explains) {
        Some(problem) => problem.diagnosis.clone(),
        None if is_starting => Diagnosis::ordinary("the server was starting"),
        None => return Some(without_problem(request, logged, logs)),
    };
    let took = format!("took {}", write_duration(request.duration_ns));
    diagnosis.evidence.insert(0, logged.cite_with_error(request, took));
    Some(diagnosis)
}

/// Diagnoses a request that no problem overlaps.
fn without_problem(request: &Attribution, logged: &Logged, logs: &Logs) -> Diagnosis {
    let diagnosis = verdict::diagnose(request, logged, logs);
    // An excerpt may show a part of an outage. But followers do not log a new leader, so an old
    // heartbeat timeout does not mean that there still is none.
    let is_current = |line: &Evidence| {
        line.time_ns.saturating_add(outages::ELECTION_NS) >= request.start_ns
            && outage_during(logs, Window::new(line.time_ns, 0)).is_none()
    };
    if !diagnosis.is_not_shown() && diagnosis.evidence.iter().all(is_current) {
        return diagnosis;
    }
    let is_tail = request.duration_ns < TAIL_NS;
    let found = if is_tail && request.facts.error.is_none() && logs.threshold_ns.is_none() {
        Diagnosis::ordinary("no event or metric shows a cause")
    } else {
        // Its line has only the total, and does not say how much of that was in Raft.
        Diagnosis::not_shown(Cause::QuorumSlow, "requests were slow")
    };
    found.cite(diagnosis.evidence.into_iter().take(1))
}
