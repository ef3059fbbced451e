//! The Tempo implementation of backend-side counting, using TraceQL metrics.

mod contrast;
mod coverage;
mod survey;
mod trace_ql;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ops::Range;

use raftlens_analysis::{Counts, Options};
use raftlens_model::{TraceId, TraceSet};
use raftlens_services::census::MatchCounts;

use super::analysis::{Counter, analyse, explain_traces, promote_orphans};
use super::onset::onset;
use super::predicates::{LabelledPredicate, Predicate};
use super::thresholds::{SlowThreshold, recount, slow, thresholds};
use super::{Asked, PreliminaryResult};
use crate::clickhouse::survey::Operation;
use crate::tempo::TempoQuery;
use crate::tempo::metrics::{Metrics, Series, TempoMetricsError};
use trace_ql::{FAILED, Requests, SERVICE, encoded_len, is_slow, only};

/// Maximum number of operations with their own threshold.
const OPERATIONS_MAX: usize = 100;
/// Maximum encoded length of a query, in bytes: nginx and count gateways limit a URL to 8 KiB. The
/// thresholds may use two thirds of it.
const QUERY_BYTES_MAX: usize = 7_500;
/// Number of time windows sampled.
const PARTS: u64 = 12;
const SECOND_NS: u64 = 1_000_000_000;

/// Explains slow requests using Tempo's counts, and passes a preliminary result to `on_preliminary` as soon
/// as there is one. `minDuration` is the threshold unless the settings have one.
///
/// Returns `None` if [`TempoQuery::fetch`] is just as informative: the URL has `q`, `traceID` or
/// `maxDuration`, there are at count `limit` requests, or they are Raft reads.
///
/// # Errors
///
/// `TempoMetricsError`; [`TempoQuery::fetch`] may still succeed.
pub fn explain_tempo(
    query: &TempoQuery,
    settings: &Options,
    on_preliminary: &mut dyn FnMut(PreliminaryResult<'_>),
) -> Result<Option<Asked>, TempoMetricsError> {
    let Some(metrics) = Metrics::open(query)? else { return Ok(None) };
    let min_ns =
        query.min_duration.map(|duration| u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX));
    let mut options = settings.clone();
    options.threshold_ns = settings.threshold_ns.or(min_ns);
    let settings = &options;
    let selected = Requests { service: query.services.first().map(String::as_str) };
    let (all, limit) = (selected.all(), query.limit());
    let buckets =
        metrics.series(&format!("{all} | histogram_over_time(duration) by ({SERVICE}, name)"))?;
    let requests: u64 = buckets.iter().map(Series::count).sum();
    let by_step = if requests > 0 { metrics.by_step(&all)? } else { Vec::new() };
    let mut caveats = Vec::new();
    match coverage::check(&metrics, &selected, &by_step, &mut caveats) {
        // With `minDuration`, a search finds the slow requests, which a sample may miss.
        Err(gap @ (TempoMetricsError::RecentOnly(_) | TempoMetricsError::RemoteParents))
            if query.min_duration.is_none() =>
        {
            return explain_sample(&metrics, &selected, limit, settings, &gap).map(Some);
        }
        result => result?,
    }
    if requests <= limit as u64 {
        return Ok(None);
    }
    let sample = fetch(&metrics, &all, &by_step, limit, &HashSet::new())?;
    coverage::check_span_kinds(&metrics, &sample)?;
    let operations = survey::operations(&buckets, &sample);
    if sample.spans.is_empty() || operations.is_empty() {
        return Err(TempoMetricsError::Mismatch);
    }
    let explained = explain_traces(settings, sample);
    if explained.reads.count() > 0 {
        return Ok(None);
    }
    let mut thresholds = thresholds_for_url(operations, settings.threshold_ns);
    let is_slow = is_slow(&thresholds);
    let slow = only(&all, &is_slow);
    let slow = metrics.series(&format!("{slow} | count_over_time() by ({SERVICE}, name)"))?;
    recount(
        &mut thresholds,
        slow.iter().map(|series| (series.text(SERVICE), series.text("name"), series.count())),
    );
    let tempo = Tempo { metrics, selected, requests, by_step, thresholds, is_slow, limit };
    let result = analyse(&tempo, explained, settings, on_preliminary)?;
    Ok(Some(finish(&tempo.metrics, Asked { caveats, ..result })))
}

/// Analyses a sample of the whole time range, without counts, when the metrics have a gap.
fn explain_sample(
    metrics: &Metrics<'_>,
    selected: &Requests<'_>,
    limit: usize,
    settings: &Options,
    gap: &TempoMetricsError,
) -> Result<Asked, TempoMetricsError> {
    let uniform = vec![1; metrics.step_count()];
    let mut sample = fetch(metrics, &selected.spans(None), &uniform, limit, &HashSet::new())?;
    promote_orphans(&mut sample);
    let mut explained = explain_traces(settings, sample);
    explained.explain_few();
    let caveats = vec![gap.to_string()];
    Ok(finish(metrics, Asked { is_counted: false, caveats, ..Asked::from_fetched(explained) }))
}

/// Adds the connection's statistics to a result.
fn finish(metrics: &Metrics<'_>, mut result: Asked) -> Asked {
    result.received_bytes = metrics.connection.received_bytes.get();
    if let count @ 1.. = metrics.connection.oversized.borrow().len() {
        result.caveats.push(format!("the sample omits traces above max_bytes_per_trace ({count})"));
    }
    result
}

/// Computes thresholds for as many operations as fit in a URL; the others share one per service.
/// Operations whose median is far from their service's come first, because a shared threshold would
/// misclassify them.
fn thresholds_for_url(
    mut operations: Vec<Operation>,
    threshold_ns: Option<u64>,
) -> Vec<SlowThreshold> {
    let mut services: BTreeMap<String, Operation> = BTreeMap::new();
    for operation in &operations {
        services
            .entry(operation.service.clone())
            .or_default()
            .durations
            .add_all(&operation.durations);
    }
    operations.sort_by_key(|operation| {
        let median = |operation: &Operation| operation.durations.quantile_ns(0.5).max(1) as f64;
        let ratio = median(operation) / services.get(&operation.service).map_or(1.0, median);
        std::cmp::Reverse((ratio.log2().abs() * 2.0) as u32)
    });
    let mut own_max = OPERATIONS_MAX;
    loop {
        let found = thresholds(&operations, own_max, threshold_ns);
        if own_max == 0 || encoded_len(&is_slow(&found)) <= QUERY_BYTES_MAX * 2 / 3 {
            return found;
        }
        own_max = own_max * 3 / 4;
    }
}

/// Fetches about `limit` traces with matching spans, stratified by time. A single search would be
/// biased towards the traces that Tempo finds first.
fn fetch(
    metrics: &Metrics<'_>,
    spans: &str,
    by_step: &[u64],
    limit: usize,
    known: &HashSet<TraceId>,
) -> Result<TraceSet, TempoMetricsError> {
    let mut ids = BTreeSet::new();
    for (steps, parts) in parts(by_step, limit as u64) {
        let count = limit.div_ceil(PARTS as usize).saturating_mul(parts);
        ids.extend(metrics.connection.search(spans, metrics.time_s(steps), count)?);
    }
    ids.retain(|id| u128::from_str_radix(id, 16).is_ok_and(|id| !known.contains(&TraceId(id))));
    let (report, _) = metrics.connection.traces(&Vec::from_iter(ids), Some(&metrics.period_s))?;
    Ok(report.map(|report| report.traces).unwrap_or_default())
}

/// Step ranges around the middle of each twelfth of the requests, holding `wanted` requests in
/// total, each with the number of twelfths it represents.
fn parts(by_step: &[u64], wanted: u64) -> impl Iterator<Item = (Range<usize>, usize)> {
    let mut all = 0;
    let mut until = Vec::new();
    for count in by_step {
        all += count;
        until.push(all);
    }
    let wanted = wanted.min(all);
    let mut found = BTreeMap::new();
    for part in 0..PARTS {
        let from = (all * part + (all - wanted) / 2) / PARTS;
        let first = until.partition_point(|cumulative| *cumulative <= from);
        let last = until.partition_point(|cumulative| *cumulative < from + wanted.div_ceil(PARTS));
        *found.entry((first, last + 1)).or_default() += 1;
    }
    found.into_iter().map(|((first, end), parts)| (first..end, parts))
}

struct Tempo<'a> {
    metrics: Metrics<'a>,
    selected: Requests<'a>,
    requests: u64,
    /// Request counts per time step.
    by_step: Vec<u64>,
    thresholds: Vec<SlowThreshold>,
    is_slow: String,
    /// Number of traces per fetch.
    limit: usize,
}

impl Tempo<'_> {
    /// Number of slow requests that match any of the predicates.
    fn slow_with(&self, predicates: &[&Predicate]) -> Result<u64, TempoMetricsError> {
        match predicates {
            [] => Ok(0),
            _ => self.metrics.count(&only(&self.selected.with(predicates), &self.is_slow)),
        }
    }

    /// Counts a predicate. `before` holds the earlier predicates that identify which requests are
    /// slow.
    fn found(
        &self,
        predicate: &Predicate,
        before: &[&Predicate],
    ) -> Result<MatchCounts, TempoMetricsError> {
        let Tempo { metrics, selected, .. } = self;
        let matching = selected.with(&[predicate]);
        let with = metrics.count(&matching)?;
        if with == 0 {
            // It matched in the sample, so a zero count must not be taken as a refutation.
            return Err(TempoMetricsError::Mismatch);
        }
        // Spans may arrive between two queries.
        let counts = |slow_with: u64, slow: u64| {
            let others = self.requests.saturating_sub(slow);
            let others_with = with.saturating_sub(slow_with).min(others);
            Counts { slow_with: slow_with.min(slow), slow, others_with, others }
        };
        let failed = self.failed()?;
        let failed_with = if failed > 0 { metrics.count(&only(&matching, FAILED))? } else { 0 };
        // If not all earlier predicates fit in the URL, the strongest ones do.
        let fits = |count: &usize| {
            let union = selected.with(&[&before[..*count], &[predicate]].concat());
            encoded_len(&only(&union, &self.is_slow)) <= QUERY_BYTES_MAX
        };
        let before = &before[..(0..=before.len()).rev().find(fits).unwrap_or(0)];
        let with_any = self.slow_with(&[before, &[predicate]].concat())?;
        let by_step = metrics.by_step(&only(&matching, &self.is_slow))?;
        Ok(MatchCounts {
            by_latency: counts(self.slow_with(&[predicate])?, slow(&self.thresholds)),
            by_failure: counts(failed_with, failed),
            slow_alone: with_any.saturating_sub(self.slow_with(before)?),
            window_ns: onset(&by_step, &self.by_step).map(|steps| in_ns(&metrics.time_s(steps))),
        })
    }
}

fn in_ns(period_s: &Range<u64>) -> Range<u64> {
    period_s.start * SECOND_NS..period_s.end * SECOND_NS
}

impl Counter for Tempo<'_> {
    type Error = TempoMetricsError;

    fn requests(&self) -> u64 {
        self.requests
    }

    fn failed(&self) -> Result<u64, TempoMetricsError> {
        self.metrics.count(&only(&self.selected.all(), FAILED))
    }

    fn period_ns(&self) -> Range<u64> {
        in_ns(&self.metrics.period_s)
    }

    fn thresholds(&self) -> &[SlowThreshold] {
        &self.thresholds
    }

    fn fetch_slow(&self, known: &HashSet<TraceId>) -> Result<TraceSet, TempoMetricsError> {
        let slow = only(&self.selected.all(), &self.is_slow);
        fetch(&self.metrics, &slow, &self.metrics.by_step(&slow)?, self.limit.div_ceil(2), known)
    }

    fn contrast(&self) -> Result<Vec<LabelledPredicate>, TempoMetricsError> {
        let (all, is_slow) = (self.selected.all(), &self.is_slow);
        let query = format!("{all} | compare({{ {is_slow} }}, {})", contrast::VALUES);
        let part = slow(&self.thresholds) as f64 / self.requests as f64;
        Ok(contrast::values(&self.metrics.partial_series(&query)?, part))
    }

    fn count(
        &self,
        predicates: &[&LabelledPredicate],
    ) -> Result<Vec<MatchCounts>, TempoMetricsError> {
        let (mut all, mut before) = (Vec::new(), Vec::new());
        for counted in predicates {
            all.push(self.found(&counted.predicate, &before)?);
            before.extend((!counted.is_location).then_some(&counted.predicate));
        }
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn searches_follow_traffic() {
        let found: Vec<_> = parts(&[0, 3_000, 0, 0, 9_000], 120).collect();
        assert_eq!(found, [(1..2, 3), (4..5, 9)]);
        let of_few = parts(&[1; 24], 100).flat_map(|(steps, _)| steps);
        assert!(of_few.eq(0..24));
    }
}
