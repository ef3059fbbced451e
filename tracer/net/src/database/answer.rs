//! From a sample to reasons with the counts of all requests, whichever database counts.

use std::collections::HashSet;
use std::ops::Range;

use super::limits::{SlowFrom, position, slow};
use super::marks::{Counted, Sample};
use super::tell::{Found, tell};
use super::{Asked, FirstLook};
use raftlens_analysis::explain::{Explained, Explainer, Reason, Settings};
use raftlens_model::{Span, TraceId, TraceSet};

/// With fewer slow requests in the sample, more are fetched.
const SLOW_WANTED: usize = 150;
/// So many reasons are counted, beside up to eight values.
const COUNTED_MAX: usize = 24;

/// A database that knows which of its requests are slow.
pub(super) trait Counter {
    type Error;

    /// How many requests there are.
    fn requests(&self) -> u64;
    /// When they begin, in nanoseconds since the Unix epoch.
    fn period_ns(&self) -> Range<u64>;
    fn limits(&self) -> &[SlowFrom];
    /// The traces of some more slow requests.
    fn fetch_slow(&self, known: &HashSet<TraceId>) -> Result<TraceSet, Self::Error>;
    /// Values whose requests seem to be mostly slow.
    fn contrast(&self) -> Result<Vec<Counted>, Self::Error>;
    /// How many requests have each mark.
    fn count(&self, marks: &[&Counted]) -> Result<Vec<Found>, Self::Error>;
}

impl Asked {
    /// The answer where what was fetched is all that is known.
    pub(super) fn of_fetched(explained: Explained) -> Asked {
        let fetched = explained.paths.reasons().requests;
        Asked {
            explained,
            requests: fetched,
            fetched,
            cells: Vec::new(),
            received_bytes: 0,
            is_bounded: true,
        }
    }
}

/// Has all requests counted by what was found in a sample of them.
pub(super) fn answer<C: Counter>(
    counter: &C,
    mut explained: Explained,
    settings: &Settings,
    tell_first: &mut dyn FnMut(FirstLook<'_>),
) -> Result<Asked, C::Error> {
    let (requests, limits) = (counter.requests(), counter.limits());
    let mut fetched = explained.paths.reasons().requests;
    let mut reasons = std::mem::take(&mut explained.paths.reasons_mut().reasons);
    let mut is_told = false;
    let mut look = |reasons: &[Reason], fetched: u64| {
        if let Some(reason) = reasons.first().filter(|_| !is_told) {
            tell_first(FirstLook { reason, fetched, requests });
            is_told = true;
        }
    };
    look(&reasons, fetched);
    let traces = explained.whole.get_or_insert_default();
    let all_slow = slow(limits);
    let expected = all_slow as f64 / requests.max(1) as f64 * fetched as f64;
    if all_slow > 0 && expected < SLOW_WANTED as f64 {
        let known = traces.spans.iter().map(|it| it.trace_id).collect();
        traces.append(counter.fetch_slow(&known)?);
        let with_slow = explain_traces(settings, traces.clone(), limits);
        fetched = with_slow.paths.reasons().requests;
        reasons = joined(with_slow.paths.reasons().reasons.clone(), reasons);
        look(&reasons, fetched);
    }
    let slow_ids = slow_traces(traces, limits);
    let sample = Sample { traces, slow: &slow_ids };
    let mut of_reasons: Vec<_> =
        reasons.iter().take(COUNTED_MAX).map(|it| sample.counted(it)).collect();
    of_reasons.resize(reasons.len(), None);
    let values = if all_slow > 0 { counter.contrast()? } else { Vec::new() };
    let marks: Vec<&Counted> = of_reasons.iter().flatten().chain(&values).collect();
    let counts = if marks.is_empty() { Vec::new() } else { counter.count(&marks)? };
    let found = explained.paths.reasons_mut();
    found.requests = requests;
    found.slow = all_slow;
    found.limits = limits.iter().map(SlowFrom::told).collect();
    found.reasons = tell(reasons, &of_reasons, &values, &counts, &counter.period_ns());
    found.slow_requests = slow_ids.into_iter().collect();
    Ok(Asked { fetched, ..Asked::of_fetched(explained) })
}

/// Explains traces as those of a file; by the limits of all requests, if there are any.
pub(super) fn explain_traces(
    settings: &Settings,
    traces: TraceSet,
    limits: &[SlowFrom],
) -> Explained {
    // What was fetched fits into memory, and is looked at again.
    let mut explainer =
        Explainer::new(Settings { window_bytes: usize::MAX / 2, ..settings.clone() });
    explainer.keep_requests();
    let limit = |it: &SlowFrom| ([it.service.clone(), it.operation.clone()], it.limit_ns);
    if !limits.is_empty() {
        // More slow requests stand beside the others than there were: at some times alone, it would seem.
        explainer.be_baseline();
        explainer.slow_from(limits.iter().map(limit));
    }
    explainer.add(traces);
    explainer.finish()
}

/// The reasons of `first`, then those of `second` that say something else.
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

/// The spans that begin requests, each with its service.
pub(super) fn first_spans(traces: &TraceSet) -> impl Iterator<Item = (&str, &Span)> {
    traces.spans.iter().filter(|it| it.parent_span_id.is_none()).map(|span| {
        let resource = traces.resources.get(span.resource as usize);
        (resource.and_then(|it| it.service_name()).unwrap_or(""), span)
    })
}

/// The traces whose request is slow.
fn slow_traces(traces: &TraceSet, limits: &[SlowFrom]) -> HashSet<TraceId> {
    let is_slow = |(service, span): &(&str, &Span)| {
        position(limits, service, &span.name)
            .is_some_and(|at| span.duration_ns() >= limits[at].limit_ns)
    };
    first_spans(traces).filter(is_slow).map(|(_, span)| span.trace_id).collect()
}
