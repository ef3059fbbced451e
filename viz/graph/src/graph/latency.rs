//! Latency of a node or edge: a mergeable quantile sketch that provides p50 and p99.
//!
//! The sketch is a log-linear histogram. Durations below 128 ns are exact. Above that, each power
//! of two has 64 buckets and a quantile is reported as its bucket's midpoint, so the relative error
//! is at most 1/128 (0.8%). Minimum, maximum and sum are exact. All arithmetic is on integers, so
//! the result does not depend on insertion or merge order.

use raftlens_model::histogram::{Histogram, nearest_rank};

/// Log2 of the number of buckets per power of two.
const PRECISION_BITS: u32 = 6;

/// A histogram of durations in nanoseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Latency {
    histogram: Histogram<PRECISION_BITS>,
    count: u64,
    sum_ns: u128,
    min_ns: u64,
    max_ns: u64,
}

impl Latency {
    /// Creates an empty sketch.
    pub fn new() -> Self {
        Self::default()
    }

    /// Records one duration.
    pub fn record(&mut self, duration_ns: u64) {
        self.histogram.add(duration_ns, 1);
        self.min_ns = if self.count == 0 { duration_ns } else { self.min_ns.min(duration_ns) };
        self.max_ns = self.max_ns.max(duration_ns);
        self.count += 1;
        self.sum_ns += u128::from(duration_ns);
    }

    /// Adds all durations of `other`, as if each had been recorded here.
    pub fn merge(&mut self, other: &Latency) {
        if other.count == 0 {
            return;
        }
        self.histogram.merge(&other.histogram);
        let no_minimum = self.count == 0;
        self.min_ns = if no_minimum { other.min_ns } else { self.min_ns.min(other.min_ns) };
        self.max_ns = self.max_ns.max(other.max_ns);
        self.count += other.count;
        self.sum_ns += other.sum_ns;
    }

    /// Returns the number of recorded durations.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Sum of all durations, exact.
    pub fn sum_ns(&self) -> u128 {
        self.sum_ns
    }

    /// Buckets with their counts, shortest durations first.
    pub(crate) fn counts(&self) -> impl Iterator<Item = (u16, u64)> {
        // There are fewer than 4,096 buckets.
        self.histogram.buckets().map(|(bucket, count)| (bucket as u16, count))
    }

    /// Returns the `quantile` (0 to 1) in nanoseconds, or `None` if the sketch is empty.
    ///
    /// Uses the nearest-rank method, with at most 0.8% error; 0 and 1 give the exact minimum and
    /// maximum.
    pub fn quantile_ns(&self, quantile: f64) -> Option<u64> {
        if self.count == 0 {
            return None;
        }
        let share = if quantile.is_finite() { quantile.clamp(0.0, 1.0) } else { 1.0 };
        let rank = nearest_rank(share, self.count);
        if rank == self.count {
            return Some(self.max_ns);
        }
        let (low, high) = self.histogram.at_rank(rank)?.into_inner();
        Some(low.midpoint(high).clamp(self.min_ns, self.max_ns))
    }

    /// The median, in nanoseconds.
    pub fn p50_ns(&self) -> Option<u64> {
        self.quantile_ns(0.50)
    }

    /// The 99th percentile, in nanoseconds.
    pub fn p99_ns(&self) -> Option<u64> {
        self.quantile_ns(0.99)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_within_the_stated_error() {
        let mut sketch = Latency::new();
        let mut exact = Vec::new();
        let mut state = 7u64;
        for _ in 0..20_000 {
            state = state.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
            let duration = (state >> 33) >> (state % 30);
            sketch.record(duration);
            exact.push(duration);
        }
        exact.sort_unstable();
        for quantile in [0.01f64, 0.25, 0.5, 0.9, 0.99, 0.999, 1.0] {
            let truth = exact[((quantile * 20_000.0).ceil() as usize).max(1) - 1];
            let told = sketch.quantile_ns(quantile).unwrap();
            let error = told.abs_diff(truth) as f64;
            assert!(error <= truth as f64 / 128.0, "p{quantile}: {told} for {truth}");
        }
    }

    #[test]
    fn merged_parts_equal_the_whole() {
        let (mut whole, mut left, mut right) = (Latency::new(), Latency::new(), Latency::new());
        for duration in [0, 1, 127, 128, 129, 5_000, 1_000_000, u64::MAX] {
            whole.record(duration);
            if duration % 2 == 0 { left.record(duration) } else { right.record(duration) }
        }
        right.merge(&Latency::new());
        right.merge(&left);
        assert_eq!(right, whole);
        for duration in (0..1_000_000).step_by(1_234) {
            whole.record(duration);
            right.record(1_000_000 / 1_234 * 1_234 - duration);
        }
        assert_eq!(right, whole);
        let mut fresh = Latency::new();
        fresh.merge(&whole);
        assert_eq!(fresh, whole);
    }

    #[test]
    fn extremes_are_exact_and_nothing_is_none() {
        assert_eq!(Latency::new().p50_ns(), None);
        let mut one = Latency::new();
        one.record(u64::MAX);
        assert_eq!((one.p50_ns(), one.p99_ns()), (Some(u64::MAX), Some(u64::MAX)));
        for duration in 0..128 {
            let mut three = Latency::new();
            [0, duration, 1_000].into_iter().for_each(|duration| three.record(duration));
            assert_eq!(three.p50_ns(), Some(duration));
        }
    }
}
