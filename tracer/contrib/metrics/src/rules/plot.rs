//! Selects the curves that the timeline of an incident draws.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::{ptr, slice};

use raftlens_analysis::Unit;
use raftlens_analysis::internal::results::{MemberCurve, MemberEvents, Plot, SignalPlot};
use raftlens_analysis::internal::stats::periods::{Period, hull, intersection, length, widened};

use super::compare::{Compared, Comparison};
use super::curve::{Curve, Curves, Interval};
use super::member::Member;
use super::signals::{DOWN, FAILURES, FSYNC, LATENCY, Measure, Trigger};

/// At least this much time is drawn on both sides of an incident, in nanoseconds.
const CONTEXT_NS: u64 = 60_000_000_000;

/// Returns the plot of an incident. The lanes show the signal `drawn`, or else that of `deciding`.
pub(super) fn of_incident(
    comparison: &Comparison<'_>,
    period_ns: &Period,
    deciding: &[Compared<'_>],
    drawn: Option<&str>,
) -> Plot {
    let curves = comparison.curves;
    let context_ns = CONTEXT_NS.max(length(period_ns));
    let time_ns = intersection(&widened(period_ns, context_ns), &curves.cluster.sampled_ns);

    // A neighboring incident would set the scale. Its edge is known only to a step.
    let Period { start, end } = comparison.between_neighbors_ns();
    let margin_ns = comparison.step_ns;
    let alone_ns = start.saturating_add(margin_ns)..end.saturating_sub(margin_ns);
    let alone_ns = hull(alone_ns, widened(period_ns, margin_ns));
    let time_ns = intersection(&time_ns, &alone_ns);

    // Each member is drawn with its curve that changed most.
    let plot = |id: &str, label: Option<&str>| {
        let of_member = |member: &Member| {
            let own = comparison.of(id).filter(|own| own.is_on(member));
            let own = own.filter(|own| label.is_none_or(|label| own.curve.label == label));
            let largest = own.max_by(|one, other| one.size().total_cmp(&other.size()))?;
            Some((largest.curve, largest.before, Some(largest.during)))
        };
        signal_plot(curves.cluster.members.iter().filter_map(of_member).collect(), &time_ns)
    };

    let latencies =
        comparison.changed().filter(|change| change.curve.signal.trigger == Trigger::Latency);
    let slowest = latencies.max_by(|one, other| one.size().total_cmp(&other.size()));
    let latency = plot(slowest.map_or(LATENCY, |slowest| &slowest.curve.signal.id), None);

    // Devices and peers have other names on each member, but a method does not.
    let own = || {
        let Curve { signal, label, .. } = deciding.first()?.curve;
        plot(&signal.id, (signal.measure == Measure::Rate).then_some(*label))
    };
    let signal = drawn.and_then(|id| plot(id, None)).or_else(own);
    Plot {
        members: events(curves, &time_ns, period_ns.start),
        time_ns,
        latency,
        signal,
        failures: None,
        changes: Vec::new(),
    }
}

/// Returns a plot for each change, with the same signal on the other members.
pub(super) fn of_changes(
    comparison: &Comparison<'_>,
    changes: &[&Compared<'_>],
    time_ns: &Period,
) -> Vec<Option<Arc<SignalPlot>>> {
    /// Maximum number of members in such a plot; those that changed most are kept.
    const MEMBERS_MAX: usize = 12;

    // Devices and peers have other names on each member, but a method does not.
    let key = |curve: &'_ Curve<'_>| {
        (
            curve.signal.id.clone(),
            (curve.signal.measure == Measure::Rate).then(|| curve.label.to_owned()),
        )
    };
    let plot = |change: &Compared<'_>| {
        let mut same: Vec<&Compared<'_>> = comparison.of(&change.curve.signal.id).collect();
        same.retain(|other| key(other.curve) == key(change.curve));
        same.sort_by(|one, other| other.size().total_cmp(&one.size()));

        let mut members = BTreeSet::new();
        same.retain(|other| {
            members.len() < MEMBERS_MAX && members.insert(&other.curve.member.name)
        });
        signal_plot(
            same.iter().map(|own| (own.curve, own.before, Some(own.during))).collect(),
            time_ns,
        )
        .map(Arc::new)
    };

    let mut plots = BTreeMap::new();
    changes
        .iter()
        .map(|change| plots.entry(key(change.curve)).or_insert_with(|| plot(change)).clone())
        .collect()
}

/// Returns the plot of a whole period.
pub(super) fn of_period(curves: &Curves<'_>, period_ns: &Period) -> Plot {
    let plot = |id: &str| {
        let with_values =
            curves.of(id).map(|curve| (curve, None, curve.value_in(slice::from_ref(period_ns))));
        signal_plot(with_values.collect(), period_ns)
    };
    let any = || {
        plot(&curves.all.iter().find(|curve| curve.signal.trigger == Trigger::Fallback)?.signal.id)
    };

    Plot {
        time_ns: period_ns.clone(),
        latency: curves
            .table
            .budgets
            .iter()
            .find_map(|reads| plot(&reads.total))
            .or_else(|| plot(LATENCY)),
        signal: plot(FSYNC).or_else(any),
        failures: plot(FAILURES)
            .filter(|own| own.curves.iter().any(|curve| curve.during > Some(0.0))),
        members: events(curves, period_ns, period_ns.start),
        changes: Vec::new(),
    }
}

/// Makes the plot of curves, each with its values before and during the incident.
fn signal_plot(
    curves: Vec<(&Curve<'_>, Option<f64>, Option<f64>)>,
    time_ns: &Period,
) -> Option<SignalPlot> {
    let (first, ..) = *curves.first()?;
    let is_count = first.signal.measure.counts_events();
    let has_one_label = curves.iter().all(|(curve, ..)| curve.label == first.label);
    let label = match first.signal.is_link {
        true => "a peer",
        false if has_one_label => first.label,
        false => "the slowest device",
    };

    let member_curve = |(curve, before, during): (&Curve<'_>, _, _)| {
        let scraped = curve.touching(time_ns).iter().filter(|interval| !is_gap(curve, interval));
        let steps = scraped.filter_map(|interval| {
            let value = if is_count { interval.sum.amount } else { interval.sum.value()? };

            // Work is counted when it ends, and may have begun in an earlier interval.
            let value =
                if curve.signal.unit == Unit::Fraction && curve.signal.measure == Measure::Rate {
                    value.min(1.0)
                } else {
                    value
                };
            Some((interval.period_ns.clone(), value))
        });
        MemberCurve {
            member: curve.member.name.name.to_string(),
            steps: steps.collect(),
            before,
            during,
        }
    };
    Some(SignalPlot {
        name: first.name_with(label),
        unit: first.signal.unit,
        curves: curves.into_iter().map(member_curve).collect(),
    })
}

/// Returns whether an interval spans the time in which its member was down or not scraped.
fn is_gap(curve: &Curve<'_>, interval: &Interval) -> bool {
    let Interval { period_ns, .. } = interval;
    let index = curve.intervals.partition_point(|other| other.period_ns.start < period_ns.start);
    let beside = [index.wrapping_sub(1), index + 1].map(|other| curve.intervals.get(other));
    let Some(step_ns) = beside.into_iter().flatten().map(|other| length(&other.period_ns)).max()
    else {
        return false;
    };

    // A step that does not divide the scrape interval doubles some intervals too.
    let has_failed_scrape = || {
        let mut samples = curve.member.all("up").flat_map(|(_, points)| points);
        samples.any(|(ns, is_up)| *is_up == 0 && period_ns.contains(ns))
    };
    let steps = length(period_ns) as f64 / step_ns as f64;
    steps > 2.5 || steps > 1.75 && has_failed_scrape()
}

/// Returns the elections, failures and failed scrapes of each member, and who led at `start_ns`.
fn events(curves: &Curves<'_>, time_ns: &Period, start_ns: u64) -> Vec<MemberEvents> {
    let of_member = |member: &Member| {
        let nonzero = |id: &str| -> Vec<Period> {
            let own = curves.of(id).filter(|curve| ptr::eq(curve.member, member));
            let intervals = own.flat_map(|curve| curve.touching(time_ns));
            intervals
                .filter(|interval| interval.sum.amount > 0.0)
                .map(|interval| interval.period_ns.clone())
                .collect()
        };
        let pairs = member.all("is_leader").flat_map(|(_, points)| points.windows(2));
        let elected = pairs.filter(|pair| pair[0].1 == 0 && pair[1].1 > 0).map(|pair| pair[1].0);

        MemberEvents {
            name: member.name.name.to_string(),
            is_leader: member.is_leader_at(start_ns),
            elected_ns: elected.filter(|ns| time_ns.contains(ns)).collect(),
            failures_ns: nonzero(FAILURES),
            down_ns: nonzero(DOWN),
        }
    };
    curves.cluster.members.iter().map(of_member).collect()
}
