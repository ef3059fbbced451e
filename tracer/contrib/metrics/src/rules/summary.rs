//! Summarizes the metrics of a cluster: its latency, its failures, and what is missing.

use std::slice;
use std::sync::Arc;

use raftlens_analysis::Unit;
use raftlens_analysis::internal::results::figures::time_of_day;
use raftlens_analysis::internal::results::{
    Latency, LatencyChange, MeasuredCluster, MeasuredIncident,
};
use raftlens_analysis::internal::stats::periods::{self, Period, intersection, overlap};
use raftlens_model::internal::duration::write_duration as duration;

use super::compare::Comparison;
use super::curve::{Curve, Curves, Interval, median_length, total};
use super::histogram::Histogram;
use super::member::SCRAPE_MAX_NS;
use super::signals::{DOWN, FAILURES, FSYNC, Signal, Trigger};
use super::{episodes, facts, plot};

/// Returns the figures of a period with its incidents.
pub(super) fn summarize(
    curves: &Curves<'_>,
    period_ns: &Period,
    incidents: Vec<MeasuredIncident>,
) -> MeasuredCluster {
    let cluster = curves.cluster;
    let mut blind_ns = cluster.blind_ns.clone();
    blind_ns.retain(|blind_ns| overlap(blind_ns, period_ns) > 0);

    let period_ns = intersection(period_ns, &cluster.sampled_ns);
    let failed = curves
        .of(FAILURES)
        .map(|curve| curve.sum_in(slice::from_ref(&period_ns)).amount)
        .reduce(|sum, amount| sum + amount);

    let members = facts::of_members(curves, &period_ns);
    let mut notes: Vec<String> = cluster.warnings.iter().cloned().collect();
    if cluster.is_timed {
        notes.extend(notes_on_series(curves, &period_ns, &incidents));
    } else if incidents.is_empty() && members.iter().any(|member| member.has_trouble) {
        notes.extend(missing_sources(curves, |signal| signal.id == FSYNC));
    }

    MeasuredCluster {
        store: cluster.store.clone(),
        name: cluster.name.clone(),
        members,
        latency: latency_in(curves, &period_ns),
        has_blind_end: cluster.has_blind_end() && !blind_ns.is_empty(),
        blind_ns,
        failed: failed.map(|failed| failed.round() as u64),
        incidents: incidents.into_iter().map(Arc::new).collect(),
        notes,
        plot: cluster.is_timed.then(|| plot::of_period(curves, &period_ns)),
        period_ns: cluster.is_timed.then_some(period_ns),
    }
}

/// Says what time series do not show.
fn notes_on_series(
    curves: &Curves<'_>,
    period_ns: &Period,
    incidents: &[MeasuredIncident],
) -> Vec<String> {
    let mut notes = Vec::new();
    if period_ns.is_empty() {
        let store = &curves.cluster.store;
        notes.push(format!("the metrics of {store} have no samples in the selected period"));
    }

    for member in &curves.cluster.members {
        let Some(removed_ns) = member.removed_ns.filter(|ns| *ns > 0) else { continue };
        let (name, when) = (&member.name.name, time_of_day(removed_ns));
        notes.push(format!("{name} was removed from the cluster at about {when} UTC"));
    }

    // A long range is read finely only around its incidents.
    let mut judged_ns: Vec<&Period> =
        incidents.iter().filter_map(|own| own.period_ns.as_ref()).collect();
    judged_ns.extend(incidents.is_empty().then_some(period_ns));
    let step_ns = |period_ns| {
        median_length(episodes::triggers(curves).flat_map(|curve| curve.touching(period_ns)))
    };
    if let Some(step_ns) = judged_ns.into_iter().map(step_ns).max().filter(|ns| *ns > SCRAPE_MAX_NS)
    {
        notes.push(format!(
            "samples are up to {} apart, so short faults may be merged or missed; \
             query a shorter range to be sure",
            duration(step_ns)
        ));
    }

    if incidents.is_empty() && !curves.has_latency() {
        notes.extend(missing_sources(curves, |signal| signal.trigger == Trigger::Latency));
    }
    notes
}

/// Says which members were down in some periods, and so did not count the requests that failed on them.
pub(super) fn uncounted(curves: &Curves<'_>, periods_ns: &[Period]) -> Option<String> {
    let down = curves.of(DOWN).filter(|curve| curve.sum_in(periods_ns).amount > 0.0);
    let names: Vec<&str> = down.map(|curve| &*curve.member.name.name).collect();
    (!names.is_empty()).then(|| {
        format!(
            "more requests may have failed: a member counts none while it is down ({})",
            names.join(", ")
        )
    })
}

/// Says how to get those of some signals that no member has.
pub(super) fn missing_sources(curves: &Curves<'_>, is_wanted: fn(&Signal) -> bool) -> Vec<String> {
    let is_missing = |signal: &&Signal| is_wanted(signal) && curves.of(&signal.id).next().is_none();
    curves
        .table
        .signals
        .iter()
        .filter(is_missing)
        .filter_map(|signal| signal.source.clone())
        .collect()
}

fn is_latency(curve: &&Curve<'_>) -> bool {
    curve.signal.trigger == Trigger::Latency && !curve.is_computed
}

/// Returns the latency of the first kind of request in a period.
fn latency_in(curves: &Curves<'_>, period_ns: &Period) -> Option<Latency> {
    let signal = curves.all.iter().find(is_latency)?.signal;
    statistic(curves, signal, &|curve| curve.touching(period_ns).iter().collect())
}

/// Returns the latency of the first kind of request that slowed, before and during an incident.
pub(super) fn latency_change(comparison: &Comparison<'_>) -> Option<Latency> {
    let curves = comparison.curves;
    let changed = comparison.changed().map(|change| change.curve);
    let signal = changed.chain(&curves.all).find(is_latency)?.signal;

    let mut during = statistic(curves, signal, &|curve| {
        let intervals = curve.touching(&comparison.period_ns()).iter();
        intervals.filter(|interval| comparison.is_during(&interval.period_ns)).collect()
    })?;
    if let Some(before) = statistic(curves, signal, &|curve| comparison.baseline(curve)) {
        during.change.before = Some(before.change.during);
        during.is_unchanged = before.text == during.text;
        during.text = format!("{} -> {}", before.text, during.text);
    }
    Some(during)
}

/// Returns the p99 of a signal in some intervals of each member or, without buckets, its mean.
fn statistic<'a>(
    curves: &'a Curves<'a>,
    signal: &Signal,
    intervals_of: &dyn Fn(&'a Curve<'a>) -> Vec<&'a Interval>,
) -> Option<Latency> {
    let (mut histogram, mut all) = (Histogram::default(), Vec::new());
    for curve in curves.of(&signal.id) {
        let intervals = intervals_of(curve);
        let mut periods_ns: Vec<Period> =
            intervals.iter().map(|own| own.period_ns.clone()).collect();
        periods::merge(&mut periods_ns);

        let is_within =
            |own_ns: &Period| periods_ns.iter().any(|period_ns| overlap(period_ns, own_ns) > 0);
        histogram = histogram.merge(curve.histogram(&is_within));
        all.extend(intervals);
    }

    let requests = signal.name.trim_end_matches(" latency");
    let (name, during, text) = match histogram.p99_s().zip(histogram.p99_bucket()) {
        Some((p99, bucket)) => ("p99", p99, bucket.to_string()),
        None => {
            let mean = total(all).value()?;
            ("mean", mean, Unit::Seconds.format(mean))
        }
    };
    let change = LatencyChange { name: format!("{requests} {name}"), before: None, during };
    Some(Latency { change, text, is_unchanged: false })
}
