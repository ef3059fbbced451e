//! Latency of a node or edge: a mergeable quantile sketch that provides p50 and p99.

use raftlens_model::sketch::Sketch;

/// A histogram of durations in nanoseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Latency(Sketch);

impl Latency {
    /// Creates an empty sketch.
    pub fn new() -> Self {
        Self::default()
    }

    /// Records one duration.
    pub fn record(&mut self, duration_ns: u64) {
        self.0.add(duration_ns);
    }

    /// Adds all durations of `other`, as if each had been recorded here.
    pub fn merge(&mut self, other: &Latency) {
        self.0.merge(&other.0);
    }

    /// Returns the number of recorded durations.
    pub fn count(&self) -> u64 {
        self.0.count()
    }

    /// Sum of all durations, exact.
    pub fn sum_ns(&self) -> u128 {
        self.0.sum_ns()
    }

    /// Buckets with their counts, shortest durations first.
    pub fn counts(&self) -> impl Iterator<Item = (u16, u64)> {
        // There are fewer than 4,096 buckets.
        self.0.buckets().map(|(bucket, count)| (bucket as u16, count))
    }

    /// Returns the `quantile` (0 to 1) in nanoseconds, or `None` if the sketch is empty.
    ///
    /// Uses the nearest-rank method, with at most 0.8% error; 0 and 1 give the exact minimum and
    /// maximum.
    pub fn quantile_ns(&self, quantile: f64) -> Option<u64> {
        let share = if quantile.is_finite() { quantile.clamp(0.0, 1.0) } else { 1.0 };
        self.0.quantile_ns(share)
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
