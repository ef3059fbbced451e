//! Turns node events into stand-ins for the requests that they blocked, which the same rules then judge.

use raftlens_analysis::internal::attribution::{Attribution, EVENT, Facts, Logged, Share};
use raftlens_analysis::internal::results::{Evidence, HASHICORP, NodeName};
use raftlens_model::internal::duration::write_duration;
use raftlens_model::{NodeEvent, TraceId, WaitState};

use super::cluster::Logs;
use super::events::{Event, Window};
use super::node_log::{NodeLog, ROUNDING_NS};
use super::summary::{Summary, key_of};
use super::{complete, event_findings, find_cause, hashicorp, tables};
use crate::readers::EventKind;
use crate::readers::details::IMPLIED;
use crate::rules::attribution::details::Detail;
use crate::rules::diagnosis::DiagnosisExt as _;

/// Parts of etcd's error messages, and the errors given to stand-ins.
pub(super) const TOO_MANY: &str = "too many requests";
pub(super) const NO_SPACE: &str = "database space exceeded";
pub(super) const FOREIGN: &str = "cluster ID mismatch";
pub(super) const REFUSED: &str = "certificate refused";
pub(super) const DAMAGED: &str = "damaged data";
/// etcd's request timeout in nanoseconds.
const REQUEST_TIMEOUT_NS: u64 = 7_000_000_000;
/// The time that a cluster may take to settle after SIGTERM, in nanoseconds: Kubernetes' grace period.
const SHUTDOWN_NS: u64 = 30_000_000_000;
/// The events of etcd that are incidents, and whether an orderly shutdown causes them too.
const INCIDENTS: [(NodeEvent, bool); 15] = [
    (NodeEvent::DamagedData, false),
    (NodeEvent::BadCertificate, false),
    (NodeEvent::ForeignMember, false),
    (NodeEvent::SlowSync, false),
    (NodeEvent::SlowApply, false),
    (NodeEvent::LateHeartbeat, false),
    (NodeEvent::ReadIndexRetried, true),
    (NodeEvent::ReadIndexTimedOut, true),
    (NodeEvent::LostQuorum, true),
    (NodeEvent::NoLeader, true),
    (NodeEvent::LostLeader, true),
    (NodeEvent::FullBuffer, true),
    (NodeEvent::QueryTimedOut, true),
    (NodeEvent::Busy, false),
    (NodeEvent::OutOfSpace, false),
];

/// Returns the latest orderly shutdown of any node shortly before `at_ns` on the clock of `clock`.
pub(super) fn shutdown_before<'a>(
    logs: &'a Logs,
    clock: &NodeLog,
    at_ns: u64,
) -> Option<(&'a NodeLog, &'a Event)> {
    let window = Window::new(at_ns, 0).wider(SHUTDOWN_NS, ROUNDING_NS);
    let stops = logs
        .with(NodeEvent::Stopped)
        .filter_map(|node| Some((node, node.during(NodeEvent::Stopped, clock, window).last()?)));
    stops.max_by_key(|(node, stop)| node.on_clock_of(stop.end_ns, clock))
}

/// Returns the incidents of etcd, each with its node and its event.
fn of_etcd(logs: &Logs) -> Vec<(&NodeLog, &Event, Attribution)> {
    let mut found = Vec::new();
    for node in logs.all().filter(|node| node.runs_etcd()) {
        for (kind, follows_shutdown) in INCIDENTS {
            // The line of an implied event is a request, and is judged as one.
            let is_incident = |event: &&Event| {
                let is_planned =
                    follows_shutdown && shutdown_before(logs, node, event.end_ns).is_some();
                !is_planned && !event.has_tag(IMPLIED) && logs.is_selected(event.window(), None)
            };
            for event in node.all(kind).iter().filter(is_incident) {
                // An isolated member serves no reads until it has its leader again.
                let again = node.find_same_event(event).filter(|_| kind == NodeEvent::LostLeader);
                let whole = Event { end_ns: again.unwrap_or(event).end_ns, ..event.clone() };
                let mut request = stand_in(&node.name, &node.store, kind.into(), &whole);
                request.facts.version = (!node.version().is_empty()).then(|| node.version().into());
                found.push((node, event, request));
            }
        }
    }
    found
}

/// Judges the incidents of etcd, and adds them up by cause.
pub(super) fn summarize(logs: &Logs) -> Summary {
    let mut summary = Summary::default();
    for (node, event, request) in of_etcd(logs) {
        let Some(logged) = request.facts.logged.as_deref() else { continue };
        if request.facts.error.is_none() && !logs.is_slow(&request) {
            continue;
        }

        // Without a cause, it says no more than the slow request of its time does.
        let mut diagnosis = find_cause(&request, logged, logs);
        if diagnosis.is_not_shown() && logs.slow_times.harmful_lines(node, event) > 0 {
            continue;
        }

        if summary.is_slowest(&request, &key_of(&diagnosis, &logged.store)) {
            diagnosis = complete(diagnosis, &request, logged);
        }
        summary.add(&request, logged, Detail::default(), diagnosis, false);
    }
    summary
}

/// Returns the incidents of all nodes, as if each were a request. In an input without requests, they fill
/// the `groups` of the JSON and are what `explain` explains. No finding rests on them.
pub(crate) fn incidents(logs: &mut Logs) -> Vec<Attribution> {
    logs.settle();
    let mut found = Vec::from_iter(of_etcd(logs).into_iter().map(|(.., request)| request));
    for problem in hashicorp::selected_problems(logs) {
        let Some(first) = problem.diagnosis.evidence.first() else { continue };
        let Window { from_ns: start_ns, to_ns: end_ns } =
            Window::new(problem.start_ns(), problem.time_ns);
        let event = Event { start_ns, end_ns, line: first.line, ..Event::default() };
        found.push(stand_in(&first.node, HASHICORP, NodeEvent::LostPeer.into(), &event));
    }
    if found.is_empty()
        && let Some((kind, nodes)) = event_findings::leading_event(logs)
    {
        for (node, store, events) in nodes {
            found.extend(events.into_iter().map(|event| stand_in(&node.name, store, kind, event)));
        }
    }
    found
}

fn stand_in(node: &NodeName, store: &str, kind: EventKind, event: &Event) -> Attribution {
    use NodeEvent::{LateHeartbeat, QueryTimedOut, ReadIndexTimedOut, SlowApply, SlowSync};
    let is = |kinds: &[NodeEvent]| kinds.iter().any(|known| kind == *known);
    let errors = [
        (ReadIndexTimedOut, "timed out waiting for read index response"),
        (QueryTimedOut, "request timed out"),
        (NodeEvent::Busy, TOO_MANY),
        (NodeEvent::OutOfSpace, NO_SPACE),
        (NodeEvent::ForeignMember, FOREIGN),
        (NodeEvent::BadCertificate, REFUSED),
        (NodeEvent::DamagedData, DAMAGED),
    ];
    let start_ns = match is(&[ReadIndexTimedOut, QueryTimedOut]) {
        true => event.end_ns.saturating_sub(REQUEST_TIMEOUT_NS),
        false => event.start_ns,
    };
    let is_local = is(&[SlowSync, SlowApply, LateHeartbeat]);
    let state = if is_local { WaitState::Unattributed } else { WaitState::Quorum };
    let file = if event.file.is_empty() { &node.file } else { &event.file };
    let logged = Logged {
        store: store.into(),
        node: NodeName { name: node.name.clone(), file: file.clone() },
        line: event.line,
        is_write: is(&[SlowSync, LateHeartbeat]),
        ..Logged::default()
    };
    Attribution {
        retried: Vec::new(),
        root: 0,
        trace_id: TraceId(0),
        start_ns,
        duration_ns: event.end_ns.saturating_sub(start_ns),
        shares: vec![Share { state, from_ns: start_ns, to_ns: event.end_ns }],
        facts: Facts {
            mode: Some(EVENT.into()),
            error: errors
                .iter()
                .find(|(known, _)| kind == *known)
                .map(|(_, error)| (*error).into()),
            logged: Some(Box::new(logged)),
            ..Facts::default()
        },
    }
}

/// Cites the etcd event that a stand-in was made from.
pub(super) fn cite_event(
    request: &Attribution,
    logged: &Logged,
    node: &NodeLog,
) -> Option<Evidence> {
    let window = Window::new(request.start_ns, request.duration_ns);
    INCIDENTS.iter().find_map(|(kind, _)| {
        let event = node.during(*kind, node, window).find(|event| event.line == logged.line)?;
        let took = event.took_ns.map(|ns| format!(", {}", write_duration(ns)));
        let count =
            if event.count > 1 { format!(", {} times", event.count) } else { String::new() };
        let label = tables::events().iter().find(|(known, _)| known == kind);
        let label = label.map_or(kind.as_str(), |(_, meaning)| meaning.label());
        Some(node.cite(event, format!("{label}{}{count}", took.unwrap_or_default())))
    })
}
