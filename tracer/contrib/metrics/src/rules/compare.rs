//! Compares every signal before an episode and during it, or during some parts of it.

use std::{ptr, slice};

use raftlens_analysis::Unit;
use raftlens_analysis::internal::stats::periods::{self, Period, hull, length, overlap};

use super::curve::{Curve, Curves, Interval, Sum, median_length, total};
use super::episodes::{self, Episode};
use super::histogram::Histogram;
use super::member::Member;
use super::signals::{Measure, Trigger};
use super::{conditions, guidelines};

/// The baseline is the last calm time of this many nanoseconds, whatever range was asked for. It has
/// three of Kubernetes' compactions.
const BASELINE_NS: u64 = 15 * 60 * 1_000_000_000;

/// Two rises of a duration are alike from this share on, which is within the noise of a mean.
const ALIKE_SHARE: f64 = 0.8;

/// The values of one curve.
#[derive(Clone, Copy, Debug)]
pub(super) struct Compared<'a> {
    pub(super) curve: &'a Curve<'a>,
    pub(super) before: Option<f64>,
    pub(super) during: f64,
    pub(super) has_changed: bool,
}

impl Compared<'_> {
    /// Returns the size of the change, in the unit of the signal.
    pub(super) fn size(&self) -> f64 {
        (self.during - self.before.unwrap_or(0.0)).abs()
    }

    pub(super) fn is_on(&self, member: &Member) -> bool {
        ptr::eq(self.curve.member, member)
    }
}

/// Marks the durations of one signal that rose about as much as those that count as changed. A
/// threshold between two nearly equal values must not clear one member and blame the other.
fn include_near_misses(values: &mut [Compared<'_>]) {
    let rise = |own: &Compared<'_>| {
        let is_duration = own.curve.signal.unit == Unit::Seconds && !own.curve.signal.is_link;
        own.before.filter(|before| is_duration && own.during > *before * 2.0).map(|_| own.size())
    };
    let changed = values.iter().filter(|own| own.has_changed);
    let Some(largest) = changed.filter_map(rise).reduce(f64::max) else { return };

    for own in values {
        own.has_changed |= rise(own).is_some_and(|size| size >= largest * ALIKE_SHARE);
    }
}

/// All curves of a cluster that have a value in some periods of one episode, the most upstream first.
#[derive(Clone)]
pub(super) struct Comparison<'a> {
    pub(super) curves: &'a Curves<'a>,
    pub(super) episode: &'a Episode,
    /// All episodes of the cluster. Those that have an end are no baseline.
    episodes: &'a [Episode],
    /// The compared periods, which are disjoint and in time order.
    pub(super) periods_ns: Vec<Period>,
    /// The typical time between samples in them, in nanoseconds.
    pub(super) step_ns: u64,
    /// The ids of the signals whose change another cause has explained.
    explained: Vec<&'static str>,
    pub(super) all: Vec<Compared<'a>>,
}

impl<'a> Comparison<'a> {
    pub(super) fn new(
        curves: &'a Curves<'a>,
        episode: &'a Episode,
        episodes: &'a [Episode],
    ) -> Comparison<'a> {
        let intervals =
            episodes::triggers(curves).flat_map(|curve| curve.touching(&episode.period_ns));
        let (periods_ns, step_ns) = (Vec::new(), median_length(intervals));

        let empty = Comparison {
            curves,
            episode,
            episodes,
            periods_ns,
            step_ns,
            explained: Vec::new(),
            all: Vec::new(),
        };

        // What happens while a state lasts is no part of it.
        let mut own_ns = vec![episode.period_ns.clone()];
        for other in episodes.iter().filter(|other| episode.has_state && !other.is_standing) {
            if !other.has_state || other.period_ns.start > episode.period_ns.start {
                periods::subtract(&mut own_ns, &other.period_ns);
            }
        }
        empty.during(if own_ns.is_empty() { vec![episode.period_ns.clone()] } else { own_ns })
    }

    /// Compares other periods of the same episode with its baseline.
    pub(super) fn during(&self, periods_ns: Vec<Period>) -> Comparison<'a> {
        let mut comparison =
            Comparison { periods_ns, explained: self.explained.clone(), all: Vec::new(), ..*self };
        comparison.all =
            self.curves.all.iter().filter_map(|curve| comparison.compare(curve)).collect();
        comparison
            .all
            .chunk_by_mut(|one, next| ptr::eq(one.curve.signal, next.curve.signal))
            .for_each(include_near_misses);
        comparison
    }

    /// Returns the same comparison, in which some signals count as unchanged.
    pub(super) fn without(&self, ids: impl Iterator<Item = &'static str>) -> Comparison<'a> {
        let mut comparison = self.clone();
        comparison.explained.extend(ids);
        comparison.during(self.periods_ns.clone())
    }

    /// Returns the shortest period that contains the compared ones.
    pub(super) fn period_ns(&self) -> Period {
        self.periods_ns.iter().cloned().reduce(hull).unwrap_or_default()
    }

    /// Returns the time from the end of the previous episode to the start of the next.
    pub(super) fn between_neighbors_ns(&self) -> Period {
        let own_ns = &self.episode.period_ns;
        let others = || self.episodes.iter().map(|other| &other.period_ns);
        let start = others().map(|other| other.end).filter(|end| *end <= own_ns.start).max();
        let end = others().map(|other| other.start).filter(|start| *start >= own_ns.end).min();
        start.unwrap_or(0)..end.unwrap_or(u64::MAX)
    }

    /// Returns whether another cause has explained the change of a signal.
    pub(super) fn is_explained(&self, id: &str) -> bool {
        self.explained.contains(&id)
    }

    /// Returns whether an interval shares time with the compared periods.
    pub(super) fn is_during(&self, interval_ns: &Period) -> bool {
        self.periods_ns.iter().any(|period_ns| overlap(period_ns, interval_ns) > 0)
    }

    /// Returns whether a period is outside of all episodes. Members are scraped at different times, so
    /// the edge of an episode may cut it a little.
    pub(super) fn is_calm(&self, period_ns: &Period) -> bool {
        let is_apart = |other_ns: &Period| overlap(other_ns, period_ns) <= length(period_ns) / 5;

        // For an incident during a condition, that condition is normal.
        let own_ns = &self.episode.period_ns;
        let is_normal = |other: &Episode| {
            other.has_state
                && other.period_ns.start < own_ns.start
                && own_ns.start < other.period_ns.end
                && other.symptoms_ns.iter().all(is_apart)
        };
        let mut others = self.episodes.iter();
        is_apart(own_ns)
            && others
                .all(|other| other.is_standing || is_apart(&other.period_ns) || is_normal(other))
    }

    /// Returns the calm intervals of a curve before the episode, the latest first.
    pub(super) fn baseline(&self, curve: &'a Curve<'a>) -> Vec<&'a Interval> {
        let earlier = curve.touching(&(0..self.episode.period_ns.start));
        let role = |ns: u64| curve.member.is_leader_at(ns).filter(|_| curve.signal.depends_on_role);
        let own_role = role(self.episode.period_ns.start);

        let in_role = self
            .first_calm(earlier.iter().rev().filter(|own| role(own.period_ns.start) == own_role));
        if in_role.is_empty() { self.first_calm(earlier.iter().rev()) } else { in_role }
    }

    /// Returns the first calm intervals that last as long as a baseline.
    fn first_calm(&self, intervals: impl Iterator<Item = &'a Interval>) -> Vec<&'a Interval> {
        let (mut calm, mut length_ns) = (Vec::new(), 0);
        for interval in intervals.filter(|interval| self.is_calm(&interval.period_ns)) {
            calm.push(interval);
            length_ns = length(&interval.period_ns).saturating_add(length_ns);
            if length_ns >= BASELINE_NS {
                break;
            }
        }
        calm
    }

    /// Returns the value of a curve before the episode or, without such a time, the best substitute.
    fn before(&self, curve: &'a Curve<'a>) -> Option<f64> {
        let period_ns = &self.episode.period_ns;
        let value = |sum: Sum| curve.scaled(sum, &self.periods_ns);
        if let Some(before) = value(total(self.baseline(curve))) {
            return Some(before);
        }

        // The first interval may have a part of the fault, and the life of the process a bulk load.
        // The more normal of the two has less of either. With few scrapes, the fault may begin late in
        // an interval that is abnormal as a whole.
        let touching = curve.touching(period_ns);
        let across = touching.first().filter(|first| {
            first.period_ns.start < period_ns.start || (2..=3).contains(&touching.len())
        });
        let substitutes =
            across.map(|interval| interval.sum).into_iter().chain(curve.lifetime).filter_map(value);
        let substitute = substitutes.reduce(if curve.signal.falls { f64::max } else { f64::min });

        let later = curve.touching(&(period_ns.end..u64::MAX));
        substitute.or_else(|| value(total(self.first_calm(later.iter()))))
    }

    fn compare(&self, curve: &'a Curve<'a>) -> Option<Compared<'a>> {
        let signal = curve.signal;
        let during = curve.value_in(&self.periods_ns)?;

        // Events are rare, so that none are expected where the input has no baseline.
        let is_rare = signal.measure.counts_events()
            || matches!(signal.measure, Measure::Zero | Measure::Gaps);
        let can_change = !self.episode.is_guideline && !curve.member.is_one_dump;
        let before = can_change.then(|| self.before(curve)).flatten();
        let expected = before.or((is_rare && can_change).then_some(0.0));

        let has_no_baseline = self.episode.is_standing || before.is_none();
        let is_abnormal = |value: f64| match signal.is_hard_limit {
            true => signal.is_over_limit(value),
            false => {
                expected.is_some_and(|expected| signal.is_change(expected, value))
                    || has_no_baseline && self.stands_out(curve, value)
            }
        };

        // What came and went cannot explain a problem that was there all the time.
        let is_lasting = || {
            let Period { start, end } = self.episode.period_ns;
            let quarter_ns = (end - start) / 4;
            let ends = [start..start + quarter_ns, end - quarter_ns..end];
            ends.iter().filter_map(|end| curve.value_in(slice::from_ref(end))).all(is_abnormal)
        };
        let must_last = self.episode.is_standing && self.curves.cluster.is_timed;
        let has_changed = is_abnormal(during)
            && (!must_last || is_lasting())
            && !self.explained.contains(&&*signal.id)
            && !conditions::is_background(self.curves, curve, self.episode);

        // A first sample that is already abnormal is no baseline.
        let before = before.filter(|before| {
            !has_changed || signal.is_hard_limit || signal.is_change(*before, during)
        });
        Some(Compared { curve, before, during, has_changed })
    }

    /// Returns whether a value is a problem in any cluster, or differs from that of another member.
    fn stands_out(&self, curve: &Curve<'_>, during: f64) -> bool {
        let signal = curve.signal;
        if !curve.is_reliable(curve.sum_in(&self.periods_ns)) {
            return false;
        }
        if signal.is_over_limit(during) || self.exceeded_histogram(curve).is_some() {
            return true;
        }

        // Healthy members differ too: in signals without a limit, such as the load, and by their zones.
        if signal.limit.is_none() || self.episode.is_guideline {
            return false;
        }
        let peers = self.curves.of(&signal.id).filter(|peer| !ptr::eq(peer.member, curve.member));
        let mut comparable = peers.filter(|peer| signal.is_link || peer.label == curve.label);
        comparable.any(|peer| {
            peer.value_in(&self.periods_ns).is_some_and(|value| signal.is_change(value, during))
        })
    }

    /// Returns the histogram of a curve, if it exceeds a guideline and nothing better can be known.
    pub(super) fn exceeded_histogram(&self, curve: &Curve<'_>) -> Option<Histogram> {
        let has_guideline = curve.signal.p99.is_some() || curve.signal.tail.is_some();
        if !has_guideline || !(self.episode.is_guideline || curve.member.is_one_dump) {
            return None;
        }

        let histogram = curve.histogram(&|interval| self.is_during(interval));
        guidelines::is_exceeded(curve.signal, &histogram).then_some(histogram)
    }

    pub(super) fn changed(&self) -> impl Iterator<Item = &Compared<'a>> + Clone {
        self.all.iter().filter(|compared| compared.has_changed)
    }

    /// Returns the values of one signal, whether they changed or not.
    pub(super) fn of(&self, id: &str) -> slice::Iter<'_, Compared<'a>> {
        // Both lists are in the same order, and so are the addresses of the curves.
        let curves = self.curves.of(id).as_slice().as_ptr_range();
        let index = |curve| self.all.partition_point(|own| ptr::from_ref(own.curve) < curve);
        self.all[index(curves.start)..index(curves.end)].iter()
    }

    /// Returns the changes of one signal.
    pub(super) fn changes_of(
        &self,
        id: &str,
    ) -> impl Iterator<Item = &Compared<'a>> + Clone + use<'_, 'a> {
        self.of(id).filter(|compared| compared.has_changed)
    }

    pub(super) fn has_changed(&self, id: &str) -> bool {
        self.changes_of(id).next().is_some()
    }

    /// Returns the largest rise in the mean latency of a member's requests, in seconds.
    pub(super) fn latency_rise_s(&self) -> f64 {
        let latencies =
            self.changed().filter(|compared| compared.curve.signal.trigger == Trigger::Latency);
        latencies.map(Compared::size).fold(0.0, f64::max)
    }
}
