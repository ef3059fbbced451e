//! Renders the findings on requests, one block each.

use raftlens_tracer::explain::Explained;
use raftlens_tracer::model::TraceId;

use crate::report::Report;

/// Adds the first `top` findings.
pub(crate) fn render(report: &mut Report, explained: &Explained, inputs: &[&str], top: usize) {
    let found = explained.paths.reasons();
    for reason in found.reasons.iter().take(top) {
        report.finding(reason.kind.as_str(), &reason.sentence);
        for line in &reason.evidence {
            report.item(line);
        }
        if let Some(id) = reason.traces.first().and_then(|id| u128::from_str_radix(id, 16).ok()) {
            report.example(inputs, TraceId(id));
        }
    }
    if found.reasons.is_empty() && found.requests > 1 {
        report.blank().paragraph("no statistically significant cause of slow requests");
    }
}
