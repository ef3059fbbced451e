//! Backend-independent analysis: explains a sample, then counts each finding over all requests.
//!
//! The sample consists of whole time windows, which show concurrency, and of additional slow
//! requests if those are rare. It is analysed with post-stratification weights (Holt and Smith
//! 1979): the sampled requests of each operation, slow or not, stand for as many as the backend
//! counted.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use raftlens_analysis::internal::analysis::backend::detect;
use raftlens_analysis::internal::detect::Totals;
use raftlens_analysis::internal::prepare::adjusted_count;
use raftlens_analysis::internal::requests::Reasons;
use raftlens_analysis::{Finding, Options};
use raftlens_model::{Span, TraceId, TraceSet};
use raftlens_services::census::{Census, CountedFinding, MatchCounts};
use raftlens_services::extension::PathTotalsExt as _;

use super::predicates::{LabelledPredicate, Sample};
use super::thresholds::{SlowThreshold, position, slow};
use super::{Asked, PreliminaryResult};

/// Additional slow requests are fetched if the sample is expected to contain fewer than this.
const SLOW_WANTED: usize = 150;
/// Maximum number of findings counted, in addition to up to eight attribute values.
const COUNTED_MAX: usize = 24;
/// An incident must include one in this many requests of the windows: one of the twelve in full.
const INCIDENT_SHARE_DIVISOR: usize = 12;

/// A backend that can count requests, given per-operation latency thresholds.
pub(super) trait Counter {
    type Error;

    /// Total number of requests.
    fn requests(&self) -> u64;
    /// Number of requests whose root span failed.
    fn failed(&self) -> Result<u64, Self::Error>;
    /// Range of request start times, in nanoseconds since the Unix epoch.
    fn period_ns(&self) -> Range<u64>;
    fn thresholds(&self) -> &[SlowThreshold];
    /// Fetches the traces of additional slow requests that are not in `known`.
    fn fetch_slow(&self, known: &HashSet<TraceId>) -> Result<TraceSet, Self::Error>;
    /// Finds candidate attribute values whose requests are mostly slow.
    fn contrast(&self) -> Result<Vec<LabelledPredicate>, Self::Error>;
    /// Counts the requests that match each predicate.
    fn count(&self, predicates: &[&LabelledPredicate]) -> Result<Vec<MatchCounts>, Self::Error>;
}

impl Asked {
    /// Builds the result from the fetched traces alone, without backend counts.
    pub(super) fn from_fetched(explained: Totals) -> Asked {
        let report = explained.paths.reasons();
        Asked {
            requests: report.requests,
            fetched: unweighted(report),
            explained,
            cells: Vec::new(),
            received_bytes: 0,
            is_bounded: true,
            is_counted: true,
            caveats: Vec::new(),
        }
    }
}

fn unweighted(report: &Reasons) -> u64 {
    report.sampled.unwrap_or(report.requests)
}

/// Has the backend count the findings of a sample over all requests. `explained` has the time windows.
pub(super) fn analyse<C: Counter>(
    counter: &C,
    mut explained: Totals,
    settings: &Options,
    on_preliminary: &mut dyn FnMut(PreliminaryResult<'_>),
) -> Result<Asked, C::Error> {
    let (requests, thresholds) = (counter.requests(), counter.thresholds());
    let mut is_reported = false;
    let mut preview = |report: &Reasons| {
        if let Some(finding) = report.current().next().filter(|_| !is_reported) {
            on_preliminary(PreliminaryResult { finding, fetched: unweighted(report), requests });
            is_reported = true;
        }
    };
    let windows = explained.paths.reasons();
    preview(windows);
    let scale = requests as f64 / windows.requests.max(1) as f64;
    let traces = explained.whole.get_or_insert_default();
    let unbiased_starts: Vec<u64> = root_spans(traces).map(|(_, span)| span.start_ns).collect();
    let all_slow = slow(thresholds);
    if all_slow > 0 && slow_traces(traces, thresholds).len() < SLOW_WANTED {
        let known = traces.spans.iter().map(|span| span.trace_id).collect();
        let mut more = counter.fetch_slow(&known)?;
        promote_orphans(&mut more);
        traces.append(more);
    }
    let explain = |is_stationary| {
        let mut options = options(settings);
        options.counted_thresholds_ns.extend(thresholds.iter().map(|threshold| {
            ([threshold.service.clone(), threshold.operation.clone()], threshold.limit_ns)
        }));
        options.is_baseline = is_stationary;
        detect(vec![weighted(traces, thresholds, scale)], &options)
    };
    let mut sample = explain(false);
    if has_artificial_incident(sample.paths.reasons(), &unbiased_starts) {
        sample = explain(true);
    }
    preview(sample.paths.reasons());
    let fetched = unweighted(sample.paths.reasons());

    let census = take_census(counter, traces, &sample.paths.reasons().findings)?;
    explained.paths.add_census(sample.paths, census);
    Ok(Asked { fetched, ..Asked::from_fetched(explained) })
}

/// Has the backend count the `findings` of the sampled `traces`, and suspicious attribute values.
fn take_census<C: Counter>(
    counter: &C,
    traces: &TraceSet,
    findings: &[Finding],
) -> Result<Census, C::Error> {
    let thresholds = counter.thresholds();
    let slow_ids = slow_traces(traces, thresholds);
    let sample = Sample { traces, slow: &slow_ids };
    let predicates: Vec<Option<LabelledPredicate>> =
        findings.iter().take(COUNTED_MAX).map(|finding| sample.predicate(finding)).collect();
    let values = if slow(thresholds) > 0 { counter.contrast()? } else { Vec::new() };

    // One query counts all predicates, and answers in their order.
    let all: Vec<&LabelledPredicate> = predicates.iter().flatten().chain(&values).collect();
    let counts = if all.is_empty() { Vec::new() } else { counter.count(&all)? };
    let mut counts = counts.into_iter();
    let findings = predicates
        .into_iter()
        .map(|predicate| {
            Some(CountedFinding { criterion: predicate?.criterion, matches: counts.next()? })
        })
        .collect();
    let values = values
        .into_iter()
        .zip(counts)
        .filter_map(|(value, matches)| Some((value.attribute?, matches)))
        .collect();

    Ok(Census {
        requests: counter.requests(),
        slow: slow(thresholds),
        failed: counter.failed()?,
        period_ns: counter.period_ns(),
        limits: thresholds.iter().map(SlowThreshold::to_limit).collect(),
        slow_requests: slow_ids.into_iter().collect(),
        findings,
        values,
    })
}

/// Analyses traces like a file.
pub(super) fn explain_traces(settings: &Options, traces: TraceSet) -> Totals {
    detect(vec![traces], &options(settings))
}

/// Keeps the options that apply to a sample. The backend itself selects the period and the requests.
fn options(settings: &Options) -> Options {
    let mut options = Options::embedded();
    (options.threshold_ns, options.window_bytes) = (settings.threshold_ns, settings.window_bytes);
    (options.group_by, options.top) = (settings.group_by, settings.top);
    options.what_if.clone_from(&settings.what_if);
    options
}

/// Between the time windows the sample has only slow requests, which looks like an incident. A real
/// one includes requests of the windows, whose start times are `unbiased_starts`.
fn has_artificial_incident(report: &Reasons, unbiased_starts: &[u64]) -> bool {
    report.findings.iter().filter_map(|finding| finding.service().window).any(|window| {
        let incident = window.since_ns..=window.until_ns.unwrap_or(u64::MAX);
        let inside = unbiased_starts.iter().filter(|start| incident.contains(start)).count();
        inside * INCIDENT_SHARE_DIVISOR < unbiased_starts.len()
    })
}

/// Copies the traces, with each request's weight as its sampling threshold. Requests without a
/// latency threshold occur only in the windows, and are weighted by `scale`.
fn weighted(traces: &TraceSet, thresholds: &[SlowThreshold], scale: f64) -> TraceSet {
    let stratum = |service: &str, span: &Span| {
        let at = position(thresholds, service, &span.name)?;
        Some((at, span.duration_ns() >= thresholds[at].limit_ns))
    };
    let weight = |span: &Span| adjusted_count(&span.trace_state).unwrap_or(1.0);
    let mut sampled: HashMap<(usize, bool), f64> = HashMap::new();
    for (service, span) in root_spans(traces) {
        if let Some(stratum) = stratum(service, span) {
            *sampled.entry(stratum).or_default() += weight(span);
        }
    }
    let mut copy = traces.clone();
    let roots = copy.spans.iter_mut().filter(|span| span.parent_span_id.is_none());
    for (root, (service, span)) in roots.zip(root_spans(traces)) {
        let factor = stratum(service, span).map_or(scale, |(at, is_slow)| {
            let SlowThreshold { requests, slow, .. } = thresholds[at];
            let all = if is_slow { slow } else { requests.saturating_sub(slow) };
            all as f64 / sampled[&(at, is_slow)]
        });
        let rejected = 1.0 - 1.0 / (weight(span) * factor).clamp(1.0, 1e12);
        root.trace_state = format!("ot=th:{:014x}", (rejected * 2_f64.powi(56)) as u64).into();
    }
    copy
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
fn slow_traces(traces: &TraceSet, thresholds: &[SlowThreshold]) -> HashSet<TraceId> {
    let is_slow = |(service, span): &(&str, &Span)| {
        position(thresholds, service, &span.name)
            .is_some_and(|at| span.duration_ns() >= thresholds[at].limit_ns)
    };
    root_spans(traces).filter(is_slow).map(|(_, span)| span.trace_id).collect()
}
