//! Analyzes spans against a baseline, and reads the result.

use std::sync::Arc;

use raftlens_analysis::{Analysis, Finding, Options};
use raftlens_model::TraceSet;

use crate::analyzed::{analyzed, analyzed_with};

/// Analyzes spans against those of a healthy period.
pub(crate) fn compared(traces: TraceSet, baseline: TraceSet) -> Analysis {
    let mut options = Options::default();
    options.baseline = Some(Arc::new(analyzed(baseline)));
    analyzed_with(traces, options)
}

/// Returns the label and the headline of the first finding.
pub(crate) fn first_sentence(findings: &[Finding]) -> String {
    let Some(first) = findings.first() else { return "nothing".to_owned() };
    format!("{}: {}", first.label, first.headline)
}
