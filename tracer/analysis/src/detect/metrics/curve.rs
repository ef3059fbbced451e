//! Computes the value of each signal in each interval between two scrapes.
//!
//! Targets are scraped at different times, and every curve keeps its own. A common grid would smear
//! the start of a fault into the baseline, which matters when there are only a few scrapes.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_formats::logs::metrics::{HOST, PANEL_DURATION, PANEL_NUMBER, known_metrics};
use raftlens_model::sorting::Order as _;

use super::member::{Cluster, Member, SeriesKey};
use super::signals::{self, Measure, Signal, Table, Trigger};
use crate::stats::periods::{Period, length, overlap};

const SECOND_NS: f64 = 1e9;

/// Values by their time in nanoseconds since the Unix epoch. Durations are in seconds.
type Values = BTreeMap<u64, f64>;

/// A quotient whose parts add up over time, such as the seconds in fsync and the number of fsyncs.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Sum {
    pub(super) amount: f64,
    pub(super) weight: f64,
}

impl Sum {
    pub(super) fn value(self) -> Option<f64> {
        (self.weight > 0.0).then(|| self.amount / self.weight)
    }

    fn plus(self, other: Sum, share: f64) -> Sum {
        Sum {
            amount: self.amount + other.amount * share,
            weight: self.weight + other.weight * share,
        }
    }
}

/// The time from one sample to the next.
#[derive(Clone, Debug)]
pub(super) struct Interval {
    pub(super) period_ns: Period,
    pub(super) sum: Sum,
}

/// One signal of one member.
#[derive(Debug)]
pub(super) struct Curve<'a> {
    pub(super) signal: &'static Signal,
    pub(super) member: &'a Member,
    /// The method, device or peer, if the signal is kept apart by one.
    pub(super) label: &'a str,
    /// Whether a query has computed its values, so that the statistic is unknown.
    pub(super) is_computed: bool,
    /// The value from the start of the process to the first sample.
    pub(super) lifetime: Option<Sum>,
    pub(super) intervals: Vec<Interval>,
}

/// All curves of a cluster, the most upstream first.
pub(super) struct Curves<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) table: &'static Table,
    pub(super) all: Vec<Curve<'a>>,
}

impl<'a> Curves<'a> {
    pub(super) fn new(cluster: &'a Cluster) -> Curves<'a> {
        let table = signals::table(&cluster.store);
        let mut all = Vec::new();
        for signal in &table.signals {
            for member in &cluster.members {
                all.extend(Source { cluster, signal, member }.curves());
            }
        }
        Curves { cluster, table, all }
    }

    pub(super) fn of<'s>(&'s self, id: &'s str) -> impl Iterator<Item = &'s Curve<'a>> {
        self.all.iter().filter(move |curve| curve.signal.id == id)
    }

    pub(super) fn has_latency(&self) -> bool {
        self.all.iter().any(|curve| curve.signal.trigger == Trigger::Latency && curve.has_values())
    }
}

impl Curve<'_> {
    /// Returns its name in reports.
    pub(super) fn name(&self, cluster: &Cluster) -> String {
        let label = if self.signal.is_link { cluster.name_of(self.label) } else { self.label };
        self.name_with(label)
    }

    pub(super) fn name_with(&self, label: &str) -> String {
        let name = self.signal.name.replace("{label}", label);
        let is_mean = self.signal.measure == Measure::Mean && !self.is_computed;
        format!("{}{}", name.trim(), if is_mean { ", mean" } else { "" })
    }

    pub(super) fn has_values(&self) -> bool {
        self.intervals.iter().any(|interval| interval.sum.weight > 0.0)
    }

    /// Returns the intervals that share time with a period.
    pub(super) fn touching(&self, period_ns: &Period) -> &[Interval] {
        let first =
            self.intervals.partition_point(|interval| interval.period_ns.end <= period_ns.start);
        let rest = &self.intervals[first..];
        &rest[..rest.partition_point(|interval| interval.period_ns.start < period_ns.end)]
    }

    /// Adds up a period. An interval that it cuts counts in proportion.
    pub(super) fn sum_in(&self, period_ns: &Period) -> Sum {
        self.touching(period_ns).iter().fold(Sum::default(), |sum, interval| {
            let share =
                overlap(&interval.period_ns, period_ns) as f64 / length(&interval.period_ns) as f64;
            sum.plus(interval.sum, share)
        })
    }

    /// Returns its value in a period.
    pub(super) fn value_in(&self, period_ns: &Period) -> Option<f64> {
        let values = self.touching(period_ns).iter().filter_map(|interval| interval.sum.value());
        if self.signal.is_hard_limit {
            return values.reduce(f64::max);
        }
        if !self.signal.falls {
            return self.scaled(self.sum_in(period_ns), period_ns);
        }

        // One normal interval at an edge would multiply the mean of a value that has fallen.
        let mut values: Vec<f64> = values.collect();
        values.order_by(f64::total_cmp);
        values.get(values.len().saturating_sub(1) / 2).copied()
    }

    /// Returns the value of a sum; that of a count of events is for as long a time as `period_ns`.
    pub(super) fn scaled(&self, sum: Sum, period_ns: &Period) -> Option<f64> {
        match self.signal.measure {
            Measure::Total | Measure::Changes => Some(sum.value()? * self.sum_in(period_ns).weight),
            _ => sum.value(),
        }
    }

    /// Returns the typical time between samples, in nanoseconds.
    pub(super) fn step_ns(&self) -> u64 {
        median_length(self.intervals.iter().map(|interval| length(&interval.period_ns)))
    }
}

/// Adds up whole intervals.
pub(super) fn total<'a>(intervals: impl IntoIterator<Item = &'a Interval>) -> Sum {
    intervals.into_iter().fold(Sum::default(), |sum, interval| sum.plus(interval.sum, 1.0))
}

fn median_length(lengths: impl Iterator<Item = u64>) -> u64 {
    let mut lengths: Vec<u64> = lengths.collect();
    lengths.sort_unstable();
    lengths.get(lengths.len().saturating_sub(1) / 2).copied().unwrap_or(0)
}

/// The series from which the curves of one signal and member are computed.
#[derive(Clone, Copy)]
struct Source<'a> {
    cluster: &'a Cluster,
    signal: &'static Signal,
    member: &'a Member,
}

impl<'a> Source<'a> {
    fn curves(self) -> Vec<Curve<'a>> {
        let Source { signal, member, .. } = self;
        let curve = |label: &'a str, is_computed, (lifetime, intervals)| Curve {
            signal,
            member,
            label,
            is_computed,
            lifetime,
            intervals,
        };

        let is_unnamed =
            signal.of.iter().any(|key| [PANEL_DURATION, PANEL_NUMBER].contains(&&**key));
        let mut curves: Vec<Curve<'a>> = Vec::new();
        for label in self.labels() {
            let is_selected =
                |own: &str| if signal.by_label { own == label } else { signal.has_label(own) };
            curves.extend(
                self.measure(&is_selected).map(|measured| curve(label, is_unnamed, measured)),
            );
        }

        for key in [PANEL_DURATION, PANEL_NUMBER] {
            let shown = member.all(key).filter(|(series, _)| signal.has_legend(&series.label));
            for (SeriesKey { label, .. }, _) in shown {
                let values = self.values(key, &|own| own == label);
                curves.push(curve("", true, levels(&values)));
            }
        }

        curves.retain(|curve| !curve.intervals.is_empty());
        curves
    }

    /// Returns the label values that have a curve of their own.
    fn labels(self) -> BTreeSet<&'a str> {
        let Source { signal, member, .. } = self;
        if !signal.by_label {
            return BTreeSet::from([""]);
        }

        let is_own = |key: &str| {
            signal.of.iter().any(|own| key == own || key.strip_suffix("_count") == Some(own))
        };
        let series = member.series.keys().filter(|series| is_own(&series.key));
        series.map(|series| &*series.label).filter(|label| signal.has_label(label)).collect()
    }

    fn measure(self, is_selected: &dyn Fn(&str) -> bool) -> Option<(Option<Sum>, Vec<Interval>)> {
        let signal = self.signal;
        let sum = |values: &dyn Fn(&str) -> Values| merged(signal.of.iter().map(|key| values(key)));
        let own = || sum(&|key| self.values(key, is_selected));

        Some(match signal.measure {
            Measure::Mean => {
                let counts = sum(&|key| self.counts(key, is_selected));
                quotients(&sum(&|key| self.seconds(key, is_selected)), &counts)
            }
            Measure::Ratio => {
                let is_counted = |label: &str| !signal.by_label || is_selected(label);

                // A counter of errors need not exist before the first error.
                let has_metric = signal.of.iter().any(|key| self.member.all(key).next().is_some());
                has_metric.then(|| quotients(&own(), &self.values(&signal.per, &is_counted)))?
            }
            Measure::Rate if !self.cluster.is_timed => return None,
            Measure::Rate => self.rates(&own()),
            Measure::Total => (None, self.rates(&own()).1),
            Measure::Level => levels(&own()),
            Measure::Zero => levels(
                &own().into_iter().map(|(ns, value)| (ns, f64::from(value == 0.0))).collect(),
            ),
            Measure::Changes => (None, self.rates(&changes(&own())).1),
            Measure::Gaps => (None, self.gaps()),
        })
    }

    /// Sums the series of a metric. A histogram gives its count.
    fn values(self, key: &str, is_selected: &dyn Fn(&str) -> bool) -> Values {
        let factor = if key.ends_with("_us") { 1e-6 } else { 1.0 };
        let series = self.member.all(key).filter(|(series, _)| {
            is_selected(&series.label) && series.bound_ns.is_none_or(|ns| ns == u64::MAX)
        });
        merged(
            series.map(|(_, points)| {
                points.iter().map(move |(ns, value)| (*ns, *value as f64 * factor))
            }),
        )
    }

    fn counts(self, key: &str, is_selected: &dyn Fn(&str) -> bool) -> Values {
        let counts = self.values(&format!("{key}_count"), is_selected);
        if counts.is_empty() { self.values(key, is_selected) } else { counts }
    }

    /// Returns the sums of a histogram. If only its buckets were saved, each observation counts with
    /// the geometric mean of its bucket's bounds.
    fn seconds(self, key: &str, is_selected: &dyn Fn(&str) -> bool) -> Values {
        let sums = self.values(&format!("{key}_sum_us"), is_selected);
        if !sums.is_empty() {
            return sums;
        }

        let mut seconds = Values::new();
        let buckets: Vec<_> =
            self.member.all(key).filter(|(series, _)| is_selected(&series.label)).collect();
        for histogram in buckets.chunk_by(|(one, _), (other, _)| one.label == other.label) {
            let (mut below, mut lower_s) = (Values::new(), 0.0);
            for (series, points) in histogram {
                let Some(bound_ns) = series.bound_ns else { continue };
                let upper_s =
                    if bound_ns == u64::MAX { 4.0 * lower_s } else { bound_ns as f64 / SECOND_NS };
                let typical_s =
                    if lower_s > 0.0 { f64::sqrt(lower_s * upper_s) } else { upper_s / 2.0 };

                for (ns, count) in *points {
                    let within = *count as f64 - below.insert(*ns, *count as f64).unwrap_or(0.0);
                    *seconds.entry(*ns).or_default() += within.max(0.0) * typical_s;
                }
                lower_s = upper_s;
            }
        }
        seconds
    }

    /// Divides increases by their time. That of the first one begins with the process.
    fn rates(self, increases: &Values) -> (Option<Sum>, Vec<Interval>) {
        let is_of_process = !self.signal.of.iter().any(|key| is_of_host(key));
        let lifetime =
            increases.first_key_value().filter(|_| is_of_process).and_then(|(ns, amount)| {
                let started_s = self.member.gauge_at("start_time", *ns)? as f64;
                Some(Sum { amount: *amount, weight: *ns as f64 / SECOND_NS - started_s })
            });
        (lifetime, intervals(increases, |amount, seconds| Sum { amount, weight: seconds }))
    }

    /// Returns the share of each interval in which the member has no sample, although others have.
    fn gaps(self) -> Vec<Interval> {
        /// A gap is longer than this many typical intervals.
        const STEPS: u64 = 3;

        let keys = self.signal.of.iter().flat_map(|key| self.member.all(key));
        let mut times: Values =
            keys.flat_map(|(_, points)| points).map(|(ns, _)| (*ns, 0.0)).collect();
        let step_ns =
            median_length(times.keys().zip(times.keys().skip(1)).map(|(from, to)| to - from));
        if step_ns == 0 {
            return Vec::new();
        }

        times.insert(self.cluster.sampled_ns.end, 0.0);
        intervals(&times, |_, seconds| {
            let is_gap = seconds * SECOND_NS > (STEPS * step_ns) as f64;
            Sum { amount: if is_gap { seconds } else { 0.0 }, weight: seconds }
        })
    }
}

/// Returns whether a counter began with its host, at an unknown time.
fn is_of_host(key: &str) -> bool {
    known_metrics().iter().any(|metric| metric.key == key && metric.store == HOST)
}

fn merged<I: IntoIterator<Item = (u64, f64)>>(parts: impl Iterator<Item = I>) -> Values {
    let mut sums = Values::new();
    for (ns, value) in parts.flatten() {
        *sums.entry(ns).or_default() += value;
    }
    sums
}

/// Makes an interval of each value but the first, with a sum from the value and the interval's seconds.
fn intervals(values: &Values, sum: impl Fn(f64, f64) -> Sum) -> Vec<Interval> {
    let pairs = values.keys().zip(values.iter().skip(1));
    let interval = |(from_ns, (to_ns, value)): (&u64, (&u64, &f64))| Interval {
        period_ns: *from_ns..*to_ns,
        sum: sum(*value, (to_ns - from_ns) as f64 / SECOND_NS),
    };
    pairs.map(interval).collect()
}

/// The value of a gauge holds for the time since its previous sample.
fn levels(values: &Values) -> (Option<Sum>, Vec<Interval>) {
    let first = values.values().next().map(|value| Sum { amount: *value, weight: 1.0 });
    (first, intervals(values, |value, seconds| Sum { amount: value * seconds, weight: seconds }))
}

/// Returns the amounts in each interval of the weights.
fn quotients(amounts: &Values, weights: &Values) -> (Option<Sum>, Vec<Interval>) {
    let first = weights.first_key_value();
    let lifetime = first.map(|(ns, weight)| Sum {
        amount: amounts.range(..=ns).map(|(_, amount)| amount).sum(),
        weight: *weight,
    });

    let mut all = intervals(weights, |weight, _| Sum { amount: 0.0, weight });
    for Interval { period_ns, sum } in &mut all {
        sum.amount =
            amounts.range(period_ns.start + 1..=period_ns.end).map(|(_, amount)| amount).sum();
    }
    (lifetime, all)
}

/// Returns 1 where a gauge has changed.
fn changes(values: &Values) -> Values {
    /// The start time of a process is computed from the boot time, which drifts by a second.
    const TOLERANCE: f64 = 2.0;

    let previous = values.values().take(1).chain(values.values());
    let change = |((ns, value), previous): ((&u64, &f64), &f64)| {
        (*ns, f64::from((value - previous).abs() > TOLERANCE))
    };
    values.iter().zip(previous).map(change).collect()
}
