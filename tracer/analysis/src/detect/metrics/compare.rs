//! Compares every signal before and during an episode.

use std::ptr;

use super::curve::{Curve, Curves, Sum, total};
use super::episodes::Episode;
use super::member::Member;
use super::signals::{Measure, Trigger};
use crate::stats::periods::{Period, length, overlap};

/// The baseline has at most this many intervals: an hour, at the usual 15 s.
const BASELINE_INTERVALS: usize = 240;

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

/// All curves of a cluster that have a value during one episode, the most upstream first.
pub(super) struct Comparison<'a> {
    pub(super) curves: &'a Curves<'a>,
    pub(super) episode: &'a Episode,
    /// The periods of all episodes that have an end, and so are no baseline.
    abnormal_ns: Vec<Period>,
    pub(super) all: Vec<Compared<'a>>,
}

impl<'a> Comparison<'a> {
    pub(super) fn new(
        curves: &'a Curves<'a>,
        episode: &'a Episode,
        episodes: &[Episode],
    ) -> Comparison<'a> {
        let passing = episodes.iter().filter(|other| !other.is_standing);
        let abnormal_ns = passing.map(|other| other.period_ns.clone()).collect();
        let mut comparison = Comparison { curves, episode, abnormal_ns, all: Vec::new() };

        comparison.all = curves.all.iter().filter_map(|curve| comparison.compare(curve)).collect();
        comparison
    }

    /// Returns whether an interval is part of the baseline before the episode.
    pub(super) fn is_before(&self, period_ns: &Period) -> bool {
        period_ns.start < self.episode.period_ns.start && self.is_calm(period_ns)
    }

    /// Members are scraped at different times, so the edge of an episode may cut an interval a little.
    fn is_calm(&self, period_ns: &Period) -> bool {
        let is_apart = |abnormal: &Period| overlap(abnormal, period_ns) <= length(period_ns) / 5;
        self.abnormal_ns.iter().all(is_apart) && is_apart(&self.episode.period_ns)
    }

    /// Returns the value of a curve before the episode or, without such a time, the best substitute.
    fn before(&self, curve: &Curve<'_>) -> Option<f64> {
        let period_ns = &self.episode.period_ns;
        let value = |sum: Sum| curve.scaled(sum, period_ns);

        let earlier =
            curve.intervals.iter().rev().filter(|interval| self.is_before(&interval.period_ns));
        if let Some(before) = value(total(earlier.take(BASELINE_INTERVALS))) {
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

        let later = curve.intervals.iter().filter(|interval| {
            interval.period_ns.end > period_ns.end && self.is_calm(&interval.period_ns)
        });
        substitute.or_else(|| value(total(later.take(BASELINE_INTERVALS))))
    }

    fn compare(&self, curve: &'a Curve<'a>) -> Option<Compared<'a>> {
        let signal = curve.signal;
        let during = curve.value_in(&self.episode.period_ns)?;

        // Events are rare, so that none are expected where the input has no baseline.
        let is_rare = matches!(
            signal.measure,
            Measure::Total | Measure::Changes | Measure::Zero | Measure::Gaps
        );
        let before = self.before(curve);
        let expected = before.or(is_rare.then_some(0.0));

        let has_no_baseline = self.episode.is_standing || before.is_none();
        let is_abnormal = |value: f64| match signal.is_hard_limit {
            true => signal.is_over_limit(value),
            false => {
                expected.is_some_and(|expected| signal.is_change(expected, value))
                    || has_no_baseline && self.stands_out(curve, value)
            }
        };

        // What came and went cannot explain a problem that was there all the time.
        let Period { start, end } = self.episode.period_ns;
        let quarter_ns = (end - start) / 4;
        let ends =
            [start..start + quarter_ns, end - quarter_ns..end].map(|end| curve.value_in(&end));
        let is_lasting = ends.into_iter().flatten().all(is_abnormal);
        let has_changed = is_abnormal(during) && (is_lasting || !self.episode.is_standing);

        // A first sample that is already abnormal is no baseline.
        let before = before.filter(|before| {
            !has_changed || signal.is_hard_limit || signal.is_change(*before, during)
        });
        Some(Compared { curve, before, during, has_changed })
    }

    /// Returns whether a value is a problem in any cluster, or differs from that of another member.
    fn stands_out(&self, curve: &Curve<'_>, during: f64) -> bool {
        let signal = curve.signal;
        let peers = self.curves.of(&signal.id).filter(|peer| !ptr::eq(peer.member, curve.member));
        let is_comparable = |peer: &&Curve<'_>| signal.is_link || peer.label == curve.label;
        let mut values =
            peers.filter(is_comparable).filter_map(|peer| peer.value_in(&self.episode.period_ns));

        // Signals without a limit, such as the load, differ between healthy members too.
        signal.is_over_limit(during)
            || signal.limit.is_some() && values.any(|value| signal.is_change(value, during))
    }

    pub(super) fn changed(&self) -> impl Iterator<Item = &Compared<'a>> + Clone {
        self.all.iter().filter(|compared| compared.has_changed)
    }

    /// Returns the changes of one signal.
    pub(super) fn changes_of<'s>(
        &'s self,
        id: &'s str,
    ) -> impl Iterator<Item = &'s Compared<'a>> + Clone {
        self.changed().filter(move |compared| compared.curve.signal.id == id)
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
