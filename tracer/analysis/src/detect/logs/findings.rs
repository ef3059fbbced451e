//! Turns the causes in logs and metrics into the [`Finding`]s of the report.

use raftlens_model::TraceId;
use raftlens_model::sketch::Sketch;

use crate::results::finding::{Basis, Finding, ReasonKind};
use crate::results::logs::{LogFinding, LogReport, RecordKind};
use crate::stats::significance::Counts;

/// Returns one finding per cause, strongest first, with the evidence of logs and metrics together.
pub(crate) fn findings(report: &LogReport) -> Vec<Finding> {
    let total_ns: f64 = report.findings.iter().map(|found| found.time_ns as f64).sum();
    let slow = requests(report.durations.iter());
    report.findings.iter().map(|found| finding(found, total_ns, slow)).collect()
}

/// Converts one cause, among all that explain `total_ns` nanoseconds of `slow` requests.
#[allow(deprecated, reason = "fills a released field")]
fn finding(found: &LogFinding, total_ns: f64, slow: u64) -> Finding {
    let diagnosis = &found.diagnosis;
    let mut finding =
        Finding::from_cause(diagnosis.cause, diagnosis.summary.clone(), diagnosis.confidence);

    finding.label = diagnosis.label();
    if let Some(kind) = diagnosis.incident.as_ref().and_then(|incident| incident.kind) {
        finding.kind = ReasonKind::MetricCause(kind);
    }

    // Where it happened.
    finding.at_fault = diagnosis.places();
    finding.place = diagnosis.members.first().map(ToString::to_string);
    finding.component.service = finding.place.clone().unwrap_or_default();
    if diagnosis.members.len() > 1 {
        finding.suspects = diagnosis.members.iter().map(ToString::to_string).collect();
    }
    finding.wait_state = diagnosis.longest_wait.map(|(state, _)| state);
    finding.waits = found.waits.iter().map(|(state, node)| (*state, node.to_string())).collect();

    // A log has no normal requests, so the whole time of its requests or events is excess time.
    finding.excess_ns = found.time_ns;
    finding.share = found.time_ns as f64 / total_ns.max(1.0);
    finding.affected = requests(found.durations.iter());
    finding.counts = Counts { slow_with: finding.affected, slow, others_with: 0, others: 0 };
    finding.windows_ns = match &diagnosis.incident {
        Some(incident) => incident.windows_ns.clone(),
        None => found.bursts.windows_ns(),
    };

    // What shows it. An event has no trace.
    finding.basis = match (finding.affected, found.count) {
        (0, 0) => Basis::Metrics,
        (0, _) => Basis::Events,
        _ => Basis::LoggedRequests,
    };
    finding.evidence = diagnosis.lines();
    finding.cited.clone_from(&diagnosis.evidence);
    finding.measured.clone_from(&found.measured);
    finding.changes.extend(found.measured.iter().flat_map(|incident| incident.changes.clone()));
    finding.help.clone_from(&diagnosis.help);
    let example = found.example.as_ref().map(|example| example.trace_id);
    finding.examples.extend(example.filter(|id| *id != TraceId::default()));
    finding
}

/// Counts the records that are requests.
fn requests<'a>(durations: impl Iterator<Item = (&'a RecordKind, &'a Sketch)>) -> u64 {
    durations.filter(|(kind, _)| **kind != RecordKind::Event).map(|(_, times)| times.count()).sum()
}
