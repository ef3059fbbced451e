//! Computes the curves of a cluster from the series of its members.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::stats::periods::length;

use super::blind;
use super::curve::{Curve, Curves, Interval, Sum};
use super::episodes::lower_quartile;
use super::member::{Cluster, Member, SeriesKey};
use super::restarts::{self, Restart};
use super::signals::{self, Measure, Signal};
use crate::readers::{HOST, PANEL_DURATION, PANEL_NUMBER, known_metrics};

const SECOND_NS: f64 = 1e9;
/// The most that an observation in the first bucket counts for, in seconds, since lower buckets may not
/// have been saved. It is half of the first bound in Prometheus' default buckets.
const FIRST_BUCKET_S: f64 = 0.0025;

/// The least rise in the share of a client's error that is a failure. The etcd mixin's alert on failed
/// requests is critical from here on.
const REFUSED_SHARE: f64 = 0.05;

/// The time by which a sample may be late, in nanoseconds: the step of a query for a short range.
const JITTER_NS: u64 = 5_000_000_000;

/// Values by their time in nanoseconds since the Unix epoch. Durations are in seconds.
type Values = BTreeMap<u64, f64>;

/// The value from the start of the process to the first sample, and those between samples.
type Measured = (Option<Sum>, Vec<Interval>);

/// Returns the curves of all signals that the members have.
pub(super) fn curves(cluster: &Cluster) -> Curves<'_> {
    let table = signals::table(&cluster.store);
    let is_replaced = |signal: &Signal| {
        table.signals.iter().any(|other| other.is_for_dumps && other.id == signal.id)
    };
    let applies = |signal: &&Signal| match cluster.is_timed {
        true => !signal.is_for_dumps,
        false => signal.is_for_dumps || !is_replaced(signal),
    };
    let turns = restarts::in_turn(cluster);

    // Most clusters have only a few of the metrics, and no member need be asked for the others.
    let series = cluster.members.iter().flat_map(|member| member.series.keys());
    let exported: BTreeSet<&str> = series.map(|series| series.key.as_str()).collect();
    let is_exported =
        |key: &str| exported.range(key..).next().is_some_and(|first| first.starts_with(key));
    let may_have_curves = |signal: &Signal| {
        let mut keys = signal.of.iter().map(|key| &**key).chain([PANEL_DURATION, PANEL_NUMBER]);
        keys.any(is_exported) || signal.measure == Measure::Share && is_exported(&signal.per)
    };

    let (mut all, mut by_signal) = (Vec::new(), BTreeMap::new());
    for signal in table.signals.iter().filter(applies) {
        let first = all.len();
        let members = if may_have_curves(signal) { &cluster.members[..] } else { &[] };
        for (index, member) in members.iter().enumerate() {
            let own = turns.iter().filter(|(other, _)| *other == index);
            let turns: Vec<Restart> = own.map(|(_, restart)| *restart).collect();
            all.extend(Source { cluster, signal, member }.curves(&turns));
        }
        by_signal.insert(&*signal.id, first..all.len());
    }
    Curves { cluster, table, all, by_signal }
}

/// The series from which the curves of one signal and member are computed.
#[derive(Clone, Copy)]
struct Source<'a> {
    cluster: &'a Cluster,
    signal: &'static Signal,
    member: &'a Member,
}

impl<'a> Source<'a> {
    /// `turns` are the member's parts in rolling restarts.
    fn curves(self, turns: &[Restart]) -> Vec<Curve<'a>> {
        let Source { signal, member, .. } = self;
        let curve = |label: &'a str, is_computed, (lifetime, intervals): Measured| Curve {
            signal,
            member,
            label,
            is_computed,
            lifetime: lifetime.filter(|_| !member.is_one_dump),
            intervals,
        };

        let is_unnamed =
            signal.of.iter().any(|key| [PANEL_DURATION, PANEL_NUMBER].contains(&&**key));
        let mut curves: Vec<Curve<'a>> = Vec::new();
        for label in self.labels() {
            let is_selected = |own: &str| {
                if signal.by_label { signal.canonical(own) == label } else { signal.has_label(own) }
            };
            curves.extend(
                self.measure(&is_selected, turns)
                    .map(|measured| curve(label, is_unnamed, measured)),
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

        // Most members have only a few of the metrics. The part of a share may be missing.
        if signal.measure != Measure::Share && !signal.of.iter().any(|key| member.exports(key)) {
            return BTreeSet::new();
        }
        if !signal.by_label {
            return BTreeSet::from([""]);
        }

        let is_own = |key: &str| {
            signal.of.iter().any(|own| key == own || key.strip_suffix("_count") == Some(own))
        };
        let series = member.series.keys().filter(|series| is_own(&series.key));
        let labels = series.map(|series| signal.canonical(&series.label));

        // A host pings hosts of any kind.
        let is_probe = signal.is_link && signal.of.iter().any(|key| is_of_host(key));
        let is_peer = |label: &str| {
            self.cluster.names.get(label).is_some_and(|name| *name != member.name.name)
        };
        labels.filter(|label| signal.has_label(label) && (!is_probe || is_peer(label))).collect()
    }

    fn measure(self, is_selected: &dyn Fn(&str) -> bool, turns: &[Restart]) -> Option<Measured> {
        let signal = self.signal;
        let sum = |values: &dyn Fn(&str) -> Values| merged(signal.of.iter().map(|key| values(key)));
        let own = || sum(&|key| self.values(key, is_selected));

        Some(match signal.measure {
            Measure::Mean => {
                let counts = sum(&|key| self.counts(key, is_selected));
                quotients(&sum(&|key| self.seconds(key, is_selected)), &counts)
            }
            Measure::Ratio => {
                let is_part = signal.of.contains(&signal.per);
                let is_counted = |label: &str| !signal.by_label || is_part || is_selected(label);
                let per = self.values(&signal.per, &is_counted);
                let amounts = match signal.errors.is_empty() {
                    true => own(),
                    false => self.failures(is_selected, &per),
                };

                // A counter of errors need not exist before the first error.
                let has_metric = signal.of.iter().any(|key| self.member.all(key).next().is_some());
                has_metric.then(|| quotients(&amounts, &per))?
            }
            Measure::Share => {
                let all =
                    signal.of.iter().map(|key| self.values(key, &|label| signal.has_label(label)));
                quotients(&own(), &merged(all.chain([self.values(&signal.per, &|_| true)])))
            }
            Measure::Rate if !self.cluster.is_timed || self.member.is_load_balanced => return None,
            Measure::Rate => self.rates(&own()),
            Measure::Total => (None, self.rates(&own()).1),
            Measure::Level => levels(&own()),
            Measure::Zero => levels(&self.zeros(own(), is_selected)),
            Measure::Restarts => self.events(own(), &restarts::of_member(self.member)),
            Measure::RestartsInTurn => self.events(own(), turns),
            Measure::Gaps => (None, self.gaps()),
        })
    }

    /// Returns 1 for each value of a gauge that is zero, and else 0.
    ///
    /// A link is not lost while its other end keeps it. etcd marks a peer active again only when it
    /// sends or connects to it, so between two followers the gauge of one end can stay at zero for good.
    fn zeros(self, gauge: Values, is_selected: &dyn Fn(&str) -> bool) -> Values {
        let Source { cluster, signal, member } = self;
        let is_peer =
            |other: &&Member| signal.is_link && !other.id.is_empty() && is_selected(&other.id);
        let other_end = cluster.members.iter().find(is_peer).map(|peer| {
            let source = Source { member: peer, ..self };
            merged(signal.of.iter().map(|key| source.values(key, &|label| label == member.id)))
        });

        let other_end = other_end.filter(|_| cluster.is_timed).unwrap_or_default();
        let is_kept = |ns: u64| {
            let mut earlier = other_end.range(..=ns).rev();
            let (Some((last_ns, last)), Some((previous_ns, _))) = (earlier.next(), earlier.next())
            else {
                return false;
            };

            // The other end must confirm it in its next scrape, unless the input ends before that.
            // A query rounds times to its step, so one interval may be twice the one before it.
            let interval_ns = last_ns - previous_ns;
            let due_ns = last_ns.saturating_add(interval_ns).saturating_add(JITTER_NS);
            let is_confirmed = match other_end.range(ns..).next() {
                Some((next_ns, next)) => {
                    *next_ns <= due_ns.saturating_add(interval_ns) && *next > 0.0
                }
                None => cluster.sampled_ns.end <= due_ns,
            };
            *last > 0.0 && is_confirmed
        };
        gauge.into_iter().map(|(ns, value)| (ns, f64::from(value == 0.0 && !is_kept(ns)))).collect()
    }

    /// Sums the failed requests among `all`. A status code that is no error of the server may be a part
    /// of normal operation, and counts only while its share is far above what is normal for it.
    fn failures(self, is_selected: &dyn Fn(&str) -> bool, all: &Values) -> Values {
        let Source { signal, member, .. } = self;
        let of_code = |code: &String| {
            let mut counts = self.values(&signal.per, &|own| own == code);
            if signal.errors.contains(code) {
                return counts;
            }

            let share = |ns: &u64| {
                let total = all.get(ns).filter(|total| **total > 0.0)?;
                Some(counts.get(ns).unwrap_or(&0.0) / total)
            };
            let normal = lower_quartile(all.keys().filter_map(share).collect()).unwrap_or(0.0);
            let is_unusual =
                |share: f64| signal.is_change(normal, share) && share - normal >= REFUSED_SHARE;

            // The first value is of the whole life of the process.
            let unusual: BTreeSet<u64> = all
                .keys()
                .skip(1)
                .filter(|ns| share(ns).is_some_and(is_unusual))
                .copied()
                .collect();
            counts.retain(|ns, _| unusual.contains(ns));
            counts
        };

        let codes = member.all(&signal.per).map(|(series, _)| &series.label);
        merged(codes.filter(|code| is_selected(code)).map(of_code))
    }

    /// Sums the series of a metric. A histogram gives its count.
    fn values(self, key: &str, is_selected: &dyn Fn(&str) -> bool) -> Values {
        let factor = match key.rsplit('_').next() {
            Some("us") => 1e-6,
            Some("ms") => 1e-3,
            _ => 1.0,
        };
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
                let typical_s = if lower_s > 0.0 {
                    f64::sqrt(lower_s * upper_s)
                } else {
                    (upper_s / 2.0).min(FIRST_BUCKET_S)
                };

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
    fn rates(self, increases: &Values) -> Measured {
        let is_of_process = !self.signal.of.iter().any(|key| is_of_host(key));
        let lifetime =
            increases.first_key_value().filter(|_| is_of_process).and_then(|(ns, amount)| {
                let started_s = self.member.gauge_at("start_time", *ns)? as f64;
                Some(Sum { amount: *amount, weight: *ns as f64 / SECOND_NS - started_s })
            });
        (lifetime, intervals(increases, |amount, seconds| Sum { amount, weight: seconds }))
    }

    /// Counts restarts at the times of some samples.
    fn events(self, mut samples: Values, restarts: &[Restart]) -> Measured {
        for (ns, value) in &mut samples {
            *value = f64::from(restarts.iter().any(|restart| restart.seen_ns == *ns));
        }
        (None, self.rates(&samples).1)
    }

    /// Returns the share of each interval in which the member has no sample, although others have.
    fn gaps(self) -> Vec<Interval> {
        /// A gap is this many times as long as the intervals beside it. A long range has several steps.
        const STEPS: u64 = 3;

        let keys = self.signal.of.iter().flat_map(|key| self.member.all(key));
        let mut times: Values =
            keys.flat_map(|(_, points)| points).map(|(ns, _)| (*ns, 0.0)).collect();
        if times.len() < 2 {
            return Vec::new();
        }
        if self.member.removed_ns.is_none() {
            times.insert(self.cluster.sampled_ns.end, 0.0);
        }

        let mut all = intervals(&times, |_, seconds| Sum { amount: 0.0, weight: seconds });
        let lengths_ns: Vec<u64> = all.iter().map(|interval| length(&interval.period_ns)).collect();
        for (index, Interval { sum, period_ns }) in all.iter_mut().enumerate() {
            let beside = [index.wrapping_sub(1), index + 1].map(|other| lengths_ns.get(other));
            let step_ns = beside.into_iter().flatten().max();
            let is_gap =
                step_ns.is_some_and(|step_ns| lengths_ns[index] > step_ns.saturating_mul(STEPS));
            if is_gap && !blind::explains(&self.cluster.blind_ns, period_ns) {
                sum.amount = sum.weight;
            }
        }
        all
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
fn levels(values: &Values) -> Measured {
    let first = values.values().next().map(|value| Sum { amount: *value, weight: 1.0 });
    (first, intervals(values, |value, seconds| Sum { amount: value * seconds, weight: seconds }))
}

/// Returns the amounts in each interval of the weights.
fn quotients(amounts: &Values, weights: &Values) -> Measured {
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
