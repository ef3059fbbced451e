//! Runs the analysis of `raftlens slow` on traces that are already in memory.

use raftlens_tracer::Threads;
use raftlens_tracer::explain::{Explainer, Finding, Settings};
use raftlens_tracer::model::TraceSet;

/// Returns an explainer whose window holds any input, so that it returns the spans afterwards.
pub(crate) fn explainer() -> Explainer {
    let settings = Settings { window_bytes: usize::MAX / 2, ..Settings::default() };
    Explainer::new(settings).with_threads(Threads::available())
}

/// Returns the findings on `traces`, and corrects their clock skew. With `lists_requests`, each
/// finding has all of its requests.
pub(crate) fn explain(traces: &mut TraceSet, lists_requests: bool) -> Vec<Finding> {
    let mut explainer = explainer();
    if lists_requests {
        explainer.keep_requests();
    }
    explainer.add(std::mem::take(traces));
    let mut explained = explainer.finish();
    explained.explain_few();
    *traces = explained.whole.take().unwrap_or_default();
    explained.report().findings
}
