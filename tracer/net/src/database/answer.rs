//! Backend-independent analysis: explains a sample, then counts each finding over all requests.

use std::collections::HashSet;
use std::ops::Range;

use super::limits::{SlowThreshold, position, slow};
use super::marks::{LabelledPredicate, Sample};
use super::tell::{MatchCounts, tell};
use super::{Asked, FirstLook};
use raftlens_analysis::explain::{Explained, Explainer, Reason, Settings};
use raftlens_model::{Span, TraceId, TraceSet};

/// Additional slow requests are fetched if the sample is expected to contain fewer than this.
const SLOW_WANTED: usize = 150;
/// Maximum number of findings counted, in addition to up to eight attribute values.
const COUNTED_MAX: usize = 24;

/// A backend that can count requests, given per-operation latency thresholds.
pub(super) trait Counter {
    type Error;

    /// Total number of requests.
    fn requests(&self) -> u64;
    /// Range of request start times, in nanoseconds since the Unix epoch.
    fn period_ns(&self) -> Range<u64>;
    fn limits(&self) -> &[SlowThreshold];
    /// Fetches the traces of additional slow requests that are not in `known`.
    fn fetch_slow(&self, known: &HashSet<TraceId>) -> Result<TraceSet, Self::Error>;
    /// Finds candidate attribute values whose requests are mostly slow.
    fn contrast(&self) -> Result<Vec<LabelledPredicate>, Self::Error>;
    /// Counts the requests that match each predicate.
    fn count(&self, marks: &[&LabelledPredicate]) -> Result<Vec<MatchCounts>, Self::Error>;
}

impl Asked {
    /// Builds the result from the fetched traces alone, without backend counts.
    pub(super) fn from_fetched(explained: Explained) -> Asked {
        let fetched = explained.paths.reasons().requests;
        Asked {
            explained,
            requests: fetched,
            fetched,
            cells: Vec::new(),
            received_bytes: 0,
            is_bounded: true,
            is_counted: true,
            caveats: Vec::new(),
        }
    }
}

/// Has the backend count the sample's findings over all requests.
pub(super) fn answer<C: Counter>(
    counter: &C,
    mut explained: Explained,
    settings: &Settings,
    on_first_result: &mut dyn FnMut(FirstLook<'_>),
) -> Result<Asked, C::Error> {
    let (requests, limits) = (counter.requests(), counter.limits());
    let mut fetched = explained.paths.reasons().requests;
    let mut reasons = std::mem::take(&mut explained.paths.reasons_mut().reasons);
    let mut is_told = false;
    let mut look = |reasons: &[Reason], fetched: u64| {
        if let Some(reason) = reasons.first().filter(|_| !is_told) {
            on_first_result(FirstLook { reason, fetched, requests });
            is_told = true;
        }
    };
    look(&reasons, fetched);
    let traces = explained.whole.get_or_insert_default();
    let all_slow = slow(limits);
    let expected = all_slow as f64 / requests.max(1) as f64 * fetched as f64;
    if all_slow > 0 && expected < SLOW_WANTED as f64 {
        let known = traces.spans.iter().map(|span| span.trace_id).collect();
        let mut slow = counter.fetch_slow(&known)?;
        promote_orphans(&mut slow);
        traces.append(slow);
        let with_slow = explain_traces(settings, traces.clone(), limits);
        fetched = with_slow.paths.reasons().requests;
        reasons = joined(with_slow.paths.reasons().reasons.clone(), reasons);
        look(&reasons, fetched);
    }
    let slow_ids = slow_traces(traces, limits);
    let sample = Sample { traces, slow: &slow_ids };
    let mut of_reasons: Vec<_> =
        reasons.iter().take(COUNTED_MAX).map(|reason| sample.counted(reason)).collect();
    of_reasons.resize(reasons.len(), None);
    let values = if all_slow > 0 { counter.contrast()? } else { Vec::new() };
    let marks: Vec<&LabelledPredicate> = of_reasons.iter().flatten().chain(&values).collect();
    let counts = if marks.is_empty() { Vec::new() } else { counter.count(&marks)? };
    let found = explained.paths.reasons_mut();
    found.requests = requests;
    found.slow = all_slow;
    found.limits = limits.iter().map(SlowThreshold::told).collect();
    found.reasons = tell(reasons, &of_reasons, &values, &counts, &counter.period_ns());
    found.slow_requests = slow_ids.into_iter().collect();
    Ok(Asked { fetched, ..Asked::from_fetched(explained) })
}

/// Analyses traces like a file, using the thresholds computed over all requests, if any.
pub(super) fn explain_traces(
    settings: &Settings,
    traces: TraceSet,
    limits: &[SlowThreshold],
) -> Explained {
    // The fetched traces fit in memory and are needed again later.
    let mut explainer =
        Explainer::new(Settings { window_bytes: usize::MAX / 2, ..settings.clone() });
    explainer.keep_requests();
    let limit = |it: &SlowThreshold| ([it.service.clone(), it.operation.clone()], it.limit_ns);
    if !limits.is_empty() {
        // Slow requests are oversampled, which would look like a change over time.
        explainer.be_baseline();
        explainer.slow_from(limits.iter().map(limit));
    }
    explainer.add(traces);
    explainer.finish()
}

/// Appends to `first` the findings of `second` that it does not already cover.
fn joined(mut first: Vec<Reason>, second: Vec<Reason>) -> Vec<Reason> {
    for reason in second {
        let is_known = |it: &Reason| {
            it.what == reason.what
                || it.also.contains(&reason.what)
                || reason.also.contains(&it.what)
        };
        if !first.iter().any(is_known) {
            first.push(reason);
        }
    }
    first
}

/// Makes the orphan spans of traces without a root span into root spans: they start requests whose
/// caller exports elsewhere.
pub(super) fn promote_orphans(traces: &mut TraceSet) {
    let rooted: HashSet<TraceId> = root_spans(traces).map(|(_, span)| span.trace_id).collect();
    let rootless = traces.spans.iter().filter(|span| !rooted.contains(&span.trace_id));
    let ids: HashSet<_> = rootless.map(|span| (span.trace_id, span.span_id)).collect();
    for span in traces.spans.iter_mut().filter(|span| !rooted.contains(&span.trace_id)) {
        span.parent_span_id.take_if(|parent| !ids.contains(&(span.trace_id, *parent)));
    }
}

/// Root spans, each with its service name.
pub(super) fn root_spans(traces: &TraceSet) -> impl Iterator<Item = (&str, &Span)> {
    traces.spans.iter().filter(|span| span.parent_span_id.is_none()).map(|span| {
        let resource = traces.resources.get(span.resource as usize);
        (resource.and_then(|resource| resource.service_name()).unwrap_or(""), span)
    })
}

/// IDs of the traces whose root span is slow.
fn slow_traces(traces: &TraceSet, limits: &[SlowThreshold]) -> HashSet<TraceId> {
    let is_slow = |(service, span): &(&str, &Span)| {
        position(limits, service, &span.name)
            .is_some_and(|at| span.duration_ns() >= limits[at].limit_ns)
    };
    root_spans(traces).filter(is_slow).map(|(_, span)| span.trace_id).collect()
}
