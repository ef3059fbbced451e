//! Summarizes the metrics of a cluster: its latency, its failures, and what is missing.

use std::collections::BTreeMap;

use super::compare::Comparison;
use super::curve::{Curve, Curves, Sum, total};
use super::episodes::Episode;
use super::plot;
use super::signals::{DEVICE, FAILURES, Trigger};
use crate::results::figures::{count, duration, time_range};
use crate::results::measured::{LatencyChange, MeasuredCluster};
use crate::stats::periods::{Period, intersection, length, overlap};

/// Prometheus' default scrape interval, with a little jitter, in nanoseconds. A longer one is a query's step.
const MAX_SCRAPE_INTERVAL_NS: u64 = 62_000_000_000;

/// Returns the figures of a period, or of its largest episode. `slight` are episodes without a finding.
pub(super) fn summarize(
    curves: &Curves<'_>,
    period_ns: &Period,
    largest: Option<&Comparison<'_>>,
    slight: &[&Episode],
) -> MeasuredCluster {
    let cluster = curves.cluster;
    let period_ns = intersection(period_ns, &cluster.sampled_ns);
    let failed = curves
        .of(FAILURES)
        .map(|curve| curve.sum_in(&period_ns).amount)
        .reduce(|sum, amount| sum + amount);

    let mut notes: Vec<String> = cluster.warnings.iter().cloned().collect();
    if period_ns.is_empty() {
        notes.push(format!(
            "the metrics of {} have no samples in the selected period",
            cluster.store
        ));
    }
    if let Some(Episode { period_ns, .. }) = slight.first().filter(|_| cluster.is_timed) {
        let (times, when) =
            (count(slight.len(), "time"), time_range(period_ns.start, period_ns.end));
        notes.push(format!("latency rose slightly {times}, most at {when}, and no other metric changed enough to explain it"));
    }
    if let Some(step_ns) =
        step_ns(curves).filter(|ns| cluster.is_timed && *ns > MAX_SCRAPE_INTERVAL_NS)
    {
        notes.push(format!(
            "samples are {} apart, so short faults are merged or missed, and their cause may be wrong; \
             query a shorter range around the incident",
            duration(step_ns)
        ));
    }
    if largest.is_none() && cluster.is_timed && !curves.has_latency() {
        let latencies =
            curves.table.signals.iter().filter(|signal| signal.trigger == Trigger::Latency);
        notes.extend(latencies.filter_map(|signal| signal.source.clone()));
    }

    MeasuredCluster {
        store: cluster.store.clone(),
        name: cluster.name.clone(),
        members: cluster.members.iter().map(|member| member.name.name.clone()).collect(),
        latency: latency(curves, &period_ns, largest),
        failed: failed.map(|failed| failed.round() as u64),
        has_devices: curves.of(DEVICE).next().is_some(),
        incidents: Vec::new(),
        notes,
        plot: cluster.is_timed.then(|| plot::of_period(curves, &period_ns)),
        period_ns: cluster.is_timed.then_some(period_ns),
    }
}

/// Returns the median time between the samples of the longest curve, in nanoseconds.
fn step_ns(curves: &Curves<'_>) -> Option<u64> {
    let longest = curves.all.iter().max_by_key(|curve| curve.intervals.len())?;
    let mut lengths_ns: Vec<u64> =
        longest.intervals.iter().map(|interval| length(&interval.period_ns)).collect();
    lengths_ns.sort_unstable();
    lengths_ns.get(lengths_ns.len() / 2).copied()
}

/// Says how to get each signal that would tell more, and that no member has.
pub(super) fn missing_sources(curves: &Curves<'_>) -> Vec<String> {
    if !curves.cluster.is_timed {
        return vec![
            "dumps have no time and no host metrics; the URL of Prometheus shows more".to_owned(),
        ];
    }

    // A panel is one query, and one note covers all that it lacks.
    if curves.all.iter().all(|curve| curve.is_computed) {
        return vec!["the input has only the values of a query; pass the URL of Prometheus to compare the other metrics".to_owned()];
    }

    let missing =
        curves.table.signals.iter().filter(|signal| curves.of(&signal.id).next().is_none());
    missing.filter_map(|signal| signal.source.clone()).collect()
}

/// Returns the p99 of the kind of request that slowed most or, without buckets, its mean.
fn latency(
    curves: &Curves<'_>,
    period_ns: &Period,
    largest: Option<&Comparison<'_>>,
) -> Option<LatencyChange> {
    let is_latency =
        |curve: &&Curve<'_>| curve.signal.trigger == Trigger::Latency && !curve.is_computed;
    let changed = largest.into_iter().flat_map(Comparison::changed).map(|change| change.curve);
    let signal = changed.chain(&curves.all).find(is_latency)?.signal;

    let during_ns = largest.map_or(period_ns, |comparison| &comparison.episode.period_ns);
    let statistic = |is_within: &dyn Fn(&Period) -> bool| {
        let intervals = || curves.of(&signal.id).flat_map(|curve| &curve.intervals);
        let mean = total(intervals().filter(|interval| is_within(&interval.period_ns)));
        let p99 = p99(curves.of(&signal.id), is_within).map(|p99| ("p99", p99));
        p99.or(Sum::value(mean).map(|mean| ("mean", mean)))
    };

    let (name, during) = statistic(&|interval| overlap(interval, during_ns) > 0)?;
    let before =
        largest.and_then(|comparison| statistic(&|interval| comparison.is_before(interval)));
    let requests = signal.name.trim_end_matches(" latency");
    Some(LatencyChange {
        name: format!("{requests} {name}"),
        before: before.map(|(_, before)| before),
        during,
    })
}

/// Returns the 99th percentile in seconds, interpolated within its bucket as `histogram_quantile` does.
fn p99<'a>(
    curves: impl Iterator<Item = &'a Curve<'a>>,
    is_within: &dyn Fn(&Period) -> bool,
) -> Option<f64> {
    let mut buckets: BTreeMap<u64, f64> = BTreeMap::new();
    for Curve { signal, member, .. } in curves {
        for (series, points) in signal.of.iter().flat_map(|key| member.all(key)) {
            let Some(bound_ns) = series.bound_ns.filter(|_| signal.has_label(&series.label)) else {
                continue;
            };
            let pairs = points.windows(2).filter(|pair| is_within(&(pair[0].0..pair[1].0)));
            *buckets.entry(bound_ns).or_default() +=
                pairs.map(|pair| pair[1].1 as f64).sum::<f64>();
        }
    }

    let rank = buckets.values().next_back().filter(|count| **count > 0.0)? * 0.99;
    let (mut lower_s, mut below) = (0.0, 0.0);
    for (bound_ns, count) in buckets.into_iter().filter(|(bound_ns, _)| *bound_ns < u64::MAX) {
        let upper_s = bound_ns as f64 / 1e9;
        if count >= rank {
            return Some(lower_s + (upper_s - lower_s) * (rank - below) / (count - below));
        }
        (lower_s, below) = (upper_s, count);
    }
    Some(lower_s)
}
