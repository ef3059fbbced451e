//! The value of each signal in each interval between two scrapes.
//!
//! Targets are scraped at different times, and every curve keeps its own. A common grid would smear
//! the start of a fault into the baseline, which matters when there are only a few scrapes.

use std::collections::BTreeMap;
use std::ops::Range;
use std::slice;

use raftlens_analysis::internal::stats::periods::{Period, length, overlap};

use super::histogram::Histogram;
use super::member::{Cluster, Member};
use super::signals::{Measure, Signal, SignalTable, Trigger};

/// A mean needs this many observations.
const OBSERVATIONS_MIN: f64 = 3.0;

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

    /// Adds a share of another sum.
    pub(super) fn plus(self, other: Sum, share: f64) -> Sum {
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
    pub(super) table: &'static SignalTable,
    pub(super) all: Vec<Curve<'a>>,
    /// The indices into `all` of each signal, by its id.
    pub(super) by_signal: BTreeMap<&'static str, Range<usize>>,
}

impl<'a> Curves<'a> {
    pub(super) fn of(&self, id: &str) -> slice::Iter<'_, Curve<'a>> {
        self.by_signal.get(id).map_or(&[][..], |indices| &self.all[indices.clone()]).iter()
    }

    pub(super) fn has_latency(&self) -> bool {
        self.all.iter().any(|curve| curve.signal.trigger == Trigger::Latency && curve.has_values())
    }
}

impl Curve<'_> {
    /// Returns its name in reports.
    pub(super) fn name(&self, cluster: &Cluster) -> String {
        self.name_with(self.label_in(cluster))
    }

    /// Returns its name without the statistic.
    pub(super) fn subject(&self, cluster: &Cluster) -> String {
        self.signal.name.replace("{label}", self.label_in(cluster)).trim().to_owned()
    }

    /// Returns its label, or the name of the peer that this stands for.
    pub(super) fn label_in<'s>(&'s self, cluster: &'s Cluster) -> &'s str {
        if self.signal.is_link { cluster.name_of(self.label) } else { self.label }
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

    /// Adds up disjoint periods. An interval that one of them cuts counts in proportion.
    pub(super) fn sum_in(&self, periods_ns: &[Period]) -> Sum {
        let mut sum = Sum::default();
        for period_ns in periods_ns {
            for interval in self.touching(period_ns) {
                sum = sum.plus(interval.sum, interval.share_in(period_ns));
            }
        }
        sum
    }

    /// Returns its value in disjoint periods.
    pub(super) fn value_in(&self, periods_ns: &[Period]) -> Option<f64> {
        let intervals = periods_ns.iter().flat_map(|period_ns| self.touching(period_ns));
        let values = intervals.filter_map(|interval| interval.sum.value());
        if self.signal.is_hard_limit {
            return values.reduce(f64::max);
        }
        if !self.signal.falls {
            return self.scaled(self.sum_in(periods_ns), periods_ns);
        }

        // One normal interval at an edge would multiply the mean of a value that has fallen.
        let mut values: Vec<f64> = values.collect();
        values.sort_by(f64::total_cmp);
        values.get(values.len().saturating_sub(1) / 2).copied()
    }

    /// Returns the value of a sum; that of a count of events is for as long a time as `periods_ns`.
    pub(super) fn scaled(&self, sum: Sum, periods_ns: &[Period]) -> Option<f64> {
        match self.signal.measure.counts_events() {
            true => Some(sum.value()? * self.sum_in(periods_ns).weight),
            false => sum.value(),
        }
    }

    /// Returns whether a sum of this curve is more than the mean of a few observations.
    pub(super) fn is_reliable(&self, sum: Sum) -> bool {
        self.signal.measure != Measure::Mean || self.is_computed || sum.weight >= OBSERVATIONS_MIN
    }

    /// Returns its buckets in the intervals that are within some time; empty if it has none.
    pub(super) fn histogram(&self, is_within: &dyn Fn(&Period) -> bool) -> Histogram {
        let Curve { signal, member, label, .. } = self;
        let has_label =
            |own: &str| if signal.by_label { own == *label } else { signal.has_label(own) };

        let keys = signal.of.iter().chain(&signal.buckets).filter(|_| !self.is_computed);
        let histograms = keys.map(|key| member.histogram(key, &has_label, is_within));
        histograms.fold(Histogram::default(), Histogram::merge)
    }
}

impl Interval {
    /// Returns the share of it that lies in a period.
    pub(super) fn share_in(&self, period_ns: &Period) -> f64 {
        overlap(&self.period_ns, period_ns) as f64 / length(&self.period_ns) as f64
    }
}

/// Adds up whole intervals.
pub(super) fn total<'a>(intervals: impl IntoIterator<Item = &'a Interval>) -> Sum {
    intervals.into_iter().fold(Sum::default(), |sum, interval| sum.plus(interval.sum, 1.0))
}

/// Returns the median length of some intervals, in nanoseconds.
pub(super) fn median_length<'a>(intervals: impl Iterator<Item = &'a Interval>) -> u64 {
    let mut lengths: Vec<u64> = intervals.map(|interval| length(&interval.period_ns)).collect();
    lengths.sort_unstable();
    lengths.get(lengths.len().saturating_sub(1) / 2).copied().unwrap_or(0)
}
