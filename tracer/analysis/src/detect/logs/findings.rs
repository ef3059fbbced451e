//! Turns the causes in logs and metrics into the [`Finding`]s of the report.

use raftlens_model::TraceId;

use super::diagnosis::Diagnosis;
use super::report::{LogFinding, LogReport};
use super::summary::RecordKind;
use crate::detect::totals::Explained;
use crate::results::finding::Finding;
use crate::stats::histogram::Sketch;
use crate::stats::significance::Counts;

/// Returns one finding per cause, strongest first, with the evidence of logs and metrics together.
///
/// A log has no normal requests, so the excess time of a finding is the whole time of its requests
/// or, without any, that of its events. `component.service` is the member at fault, if there is one.
pub(crate) fn findings(explained: &Explained) -> Vec<Finding> {
    let report = LogReport::new(explained.reads.logs(), explained.writes.logs());
    let total_ns: f64 = report.findings.iter().map(|found| found.time_ns as f64).sum();
    let slow = requests(report.durations.iter());
    let finding = |found: &LogFinding| {
        let Diagnosis { cause, confidence, summary, members, help, .. } = &found.diagnosis;
        let mut finding = Finding::from_cause(*cause, summary.clone(), *confidence);
        finding.place = members.first().map(ToString::to_string);
        finding.component.service = finding.place.clone().unwrap_or_default();
        if members.len() > 1 {
            finding.suspects = members.iter().map(ToString::to_string).collect();
        }
        finding.wait_state = found.diagnosis.longest_wait.map(|(state, _)| state);
        finding.waits =
            found.waits.iter().map(|(state, node)| (*state, node.to_string())).collect();
        finding.excess_ns = found.time_ns;
        finding.share = found.time_ns as f64 / total_ns.max(1.0);
        finding.affected = requests(found.durations.iter());
        finding.counts = Counts { slow_with: finding.affected, slow, others_with: 0, others: 0 };
        finding.evidence = found.diagnosis.verdict().evidence;
        finding.help.clone_from(help);
        // An event has no trace.
        let example = found.example.as_ref().map(|example| example.trace_id);
        finding.examples.extend(example.filter(|id| *id != TraceId::default()));
        finding
    };
    report.findings.iter().map(finding).collect()
}

/// Counts the records that are requests.
fn requests<'a>(durations: impl Iterator<Item = (&'a RecordKind, &'a Sketch)>) -> u64 {
    durations.filter(|(kind, _)| **kind != RecordKind::Event).map(|(_, times)| times.count()).sum()
}
