//! Turns a cause in logs into a [`Finding`] of the report.

use std::collections::BTreeMap;

use raftlens_analysis::internal::results::{LogFinding, LogReport, RecordKind};
use raftlens_analysis::{Basis, CauseRow, Counts, Details, Finding, StoreDetails};
use raftlens_model::TraceId;
use raftlens_model::sketch::Sketch;

use crate::rules::diagnosis::DiagnosisExt as _;

/// Converts one cause of a report. Its share is still missing.
pub(crate) fn finding(found: &LogFinding, report: &LogReport) -> Finding {
    let diagnosis = &found.diagnosis;
    let mut finding =
        Finding::from_cause(diagnosis.id, diagnosis.summary.clone(), diagnosis.confidence);

    // Where it happened.
    finding.at_fault = diagnosis.places();
    finding.component.service =
        diagnosis.members.first().map(ToString::to_string).unwrap_or_default();
    finding.details = Details::Store(StoreDetails {
        wait_state: diagnosis.longest_wait.map(|(state, _)| state),
        waits: found.waits.iter().map(|(state, node)| (*state, node.to_string())).collect(),
        is_unexplained: diagnosis.is_not_shown(),
        cited: diagnosis.evidence.clone(),
        ..StoreDetails::on_members(&diagnosis.members)
    });

    // A log has no normal requests, so the whole time of its requests or events is excess time.
    finding.impact.excess_ns = found.time_ns;
    let own = row(&found.durations, found.failed);
    (finding.impact.affected, finding.impact.row) = (own.requests, Some(own));
    let slow = total(report).requests;
    finding.impact.counts =
        Counts { slow_with: finding.impact.affected, slow, others_with: 0, others: 0 };
    finding.windows_ns = found.bursts.windows_ns();

    // What shows it. An event has no trace.
    finding.basis = match (finding.impact.affected, found.count) {
        (0, 0) => Basis::Metrics,
        (0, _) => Basis::Events,
        _ => Basis::LoggedRequests,
    };
    finding.evidence = diagnosis.lines();
    finding.help.clone_from(&diagnosis.help);
    let example = found.example.as_ref().map(|example| example.trace_id);
    finding.examples.extend(example.filter(|id| *id != TraceId::default()));
    finding
}

/// Adds up all requests of a report.
pub(crate) fn total(report: &LogReport) -> CauseRow {
    row(&report.durations, report.failed_with_duration)
}

/// Adds up the records that are requests, of which a number have `failed`.
fn row(durations: &BTreeMap<RecordKind, Sketch>, failed: u64) -> CauseRow {
    let requests = durations.iter().filter(|(kind, _)| **kind != RecordKind::Event);
    requests.fold(CauseRow::new(0, failed, 0), |sum, (_, times)| {
        let time_ns = u64::try_from(times.sum_ns()).unwrap_or(u64::MAX);
        sum.plus(&CauseRow::new(times.count(), 0, time_ns))
    })
}
