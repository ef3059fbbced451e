//! Runs the analysis of `raftlens slow` on traces that are already in memory.

use raftlens_tracer::Threads;
use raftlens_tracer::explain::{Explainer, Finding, Settings};
use raftlens_tracer::model::{TraceId, TraceSet};

/// Returns an explainer whose window holds any input, so that it returns the spans afterwards.
pub(crate) fn explainer(threads: &Threads) -> Explainer {
    let settings = Settings { window_bytes: usize::MAX / 2, ..Settings::default() };
    Explainer::new(settings).with_threads(threads.clone())
}

/// Returns the findings on `traces`, and corrects their clock skew. With `lists_requests`, each
/// finding has all of its requests. If `trace` is a slow or failed read, the finding of its cause
/// states the verdict on that read, whose place may not be the most frequent one.
pub(crate) fn explain(
    traces: &mut TraceSet,
    lists_requests: bool,
    trace: Option<TraceId>,
    threads: &Threads,
) -> Vec<Finding> {
    let mut explainer = explainer(threads);
    if lists_requests {
        explainer.keep_requests();
    }
    explainer.add(std::mem::take(traces));
    let mut explained = explainer.finish();
    explained.explain_few();
    let mut findings = explained.report().findings;
    let verdicts = trace.map(|_| explained.verdicts()).unwrap_or_default();
    *traces = explained.whole.take().unwrap_or_default();
    let mut spans = traces.spans.iter().filter(|span| Some(span.trace_id) == trace);
    if let Some(read) = spans.find_map(|span| verdicts.get(span)) {
        for finding in findings.iter_mut().filter(|finding| finding.label == read.verdict.label()) {
            finding.headline.clone_from(&read.verdict.sentence);
            finding.wait_state = read.verdict.state;
            finding.requests = trace.into_iter().collect();
            (finding.share, finding.affected) = (0.0, 0);
        }
    }
    findings
}
