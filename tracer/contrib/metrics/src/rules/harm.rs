//! Measures what an incident cost the requests of a cluster.

use raftlens_analysis::internal::stats::periods::{Period, length};

use super::compare::{Compared, Comparison};
use super::curve::Sum;
use super::signals::{ELECTIONS, FAILURES, Trigger};

/// A failed request counts as one that took this many seconds: etcd's request timeout.
const FAILURE_S: f64 = 7.0;

impl Comparison<'_> {
    /// Returns the latency above the baseline in some periods, summed over all requests, in seconds.
    pub(super) fn excess_s(&self, periods_ns: &[Period]) -> f64 {
        let latencies =
            self.changed().filter(|change| change.curve.signal.trigger == Trigger::Latency);
        latencies.map(|change| excess(change, periods_ns).amount).sum()
    }

    /// Returns the same, with a timeout for each failed request.
    pub(super) fn harm_s(&self, periods_ns: &[Period]) -> f64 {
        let failures =
            self.changes_of(FAILURES).map(|change| change.curve.sum_in(periods_ns).amount);
        self.excess_s(periods_ns) + failures.sum::<f64>() * FAILURE_S
    }

    /// Returns the number of failed requests in the compared periods, if failures are counted and no
    /// other cause has explained them.
    pub(super) fn failed(&self) -> Option<u64> {
        if self.is_explained(FAILURES) {
            return None;
        }

        let amounts = self.curves.of(FAILURES).map(|curve| curve.sum_in(&self.periods_ns).amount);
        amounts.reduce(|sum, amount| sum + amount).map(|failed| failed.round() as u64)
    }

    /// Returns whether the leader changed and requests were seen to stay as they were, as in a transfer.
    pub(super) fn is_harmless_election(&self) -> bool {
        let triggers = || {
            let signals = self.changed().map(|change| change.curve.signal);
            signals.filter(|signal| matches!(signal.trigger, Trigger::Latency | Trigger::Always))
        };
        let is_observed = self.curves.cluster.is_timed && self.curves.has_latency();
        is_observed
            && !self.episode.is_standing
            && self.episode.excess_s == 0.0
            && self.has_changed(ELECTIONS)
            && triggers().all(|signal| signal.id == ELECTIONS)
    }

    /// Returns the share of the harm that falls into some parts of the compared periods. Where no
    /// request is measured, it is their share of the time.
    pub(super) fn share_of_harm(&self, parts_ns: &[Period]) -> f64 {
        let all_s = self.harm_s(&self.periods_ns);
        if all_s > 0.0 {
            return self.harm_s(parts_ns) / all_s;
        }
        total_length(parts_ns) as f64 / total_length(&self.periods_ns).max(1) as f64
    }

    /// Returns how severe the symptoms were in some periods, on a scale that only compares periods: the
    /// mean rise of each symptom as a multiple of its floor.
    pub(super) fn severity(&self, periods_ns: &[Period]) -> f64 {
        let trigger = if self.curves.has_latency() { Trigger::Latency } else { Trigger::Fallback };
        let symptoms = self.changed().filter(|change| {
            let signal = change.curve.signal;
            signal.trigger == trigger && signal.floor > 0.0
        });

        let rise = |change: &Compared<'_>| excess(change, periods_ns).value();
        symptoms.filter_map(|change| Some(rise(change)? / change.curve.signal.floor)).sum()
    }
}

/// Returns the sum of a curve above its baseline.
pub(super) fn excess(change: &Compared<'_>, periods_ns: &[Period]) -> Sum {
    let Sum { amount, weight } = change.curve.sum_in(periods_ns);
    Sum { amount: (amount - change.before.unwrap_or(0.0) * weight).max(0.0), weight }
}

/// Returns the time in disjoint periods, in nanoseconds.
pub(super) fn total_length(periods_ns: &[Period]) -> u64 {
    periods_ns.iter().map(length).fold(0, u64::saturating_add)
}
