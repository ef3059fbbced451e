//! Runs [`analyze`] on spans that a test has built.

use std::sync::Arc;

use raftlens_analysis::analysis::{Analysis, Finding, Input, Options, analyze};
use raftlens_model::TraceSet;

/// Analyzes spans with the default options.
pub(crate) fn analyzed(traces: TraceSet) -> Analysis {
    analyzed_with(traces, Options::default())
}

/// Analyzes spans on one thread, since the other tests keep the cores busy.
pub(crate) fn analyzed_with(traces: TraceSet, mut options: Options) -> Analysis {
    options.threads = Default::default();
    analyze([Input::Traces("test".to_owned(), traces)], &options).unwrap()
}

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
