//! Runs [`analyze`] on spans that a test has built.

use raftlens_analysis::{Analysis, Input, Options, analyze};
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
