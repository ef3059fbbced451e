//! Log-scale latency histogram with eight buckets ("steps") per doubling, which one query can
//! compute for any number of requests.

use std::collections::BTreeMap;

/// Buckets per doubling of the duration.
const STEPS_PER_DOUBLING: f64 = 8.0;

/// SQL expression for the bucket of the `Duration` column, which is in nanoseconds.
pub(crate) const STEP: &str = "toInt16(floor(log2(greatest(toInt64(Duration), 1)) * 8))";

/// Request counts per duration bucket.
#[derive(Clone, Debug, Default)]
pub(crate) struct Durations {
    steps: BTreeMap<i16, u64>,
    count: u64,
}

impl Durations {
    pub(crate) fn add(&mut self, step: i16, count: u64) {
        *self.steps.entry(step).or_default() += count;
        self.count += count;
    }

    pub(crate) fn add_all(&mut self, others: &Durations) {
        others.steps.iter().for_each(|(step, count)| self.add(*step, *count));
    }

    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    /// Duration at quantile `share`, in nanoseconds.
    pub(crate) fn quantile_ns(&self, share: f64) -> u64 {
        let wanted = self.count as f64 * share;
        let mut below = 0.0;
        for (step, count) in &self.steps {
            let count = *count as f64;
            if below + count >= wanted {
                return least_ns(f64::from(*step) + (wanted - below) / count.max(1.0));
            }
            below += count;
        }
        0
    }

    /// Estimated number of requests that took at least `limit_ns`, interpolated within its bucket.
    pub(crate) fn at_least_ns(&self, limit_ns: u64) -> f64 {
        let limit = (limit_ns.max(1) as f64).log2() * STEPS_PER_DOUBLING;
        let part = |(step, count): (&i16, &u64)| {
            *count as f64 * (f64::from(*step) + 1.0 - limit).clamp(0.0, 1.0)
        };
        self.steps.iter().map(part).sum()
    }

    /// Number of requests at or above the bucket boundary nearest to `ns`.
    pub(crate) fn at_least_step(&self, ns: u64) -> u64 {
        let first = ((ns.max(1) as f64).log2() * STEPS_PER_DOUBLING).round() as i16;
        self.steps.range(first..).map(|(_, count)| count).sum()
    }

    /// Midpoint in nanoseconds and count of each bucket.
    pub(crate) fn each(&self) -> impl Iterator<Item = (u64, u64)> {
        self.steps.iter().map(|(step, count)| (least_ns(f64::from(*step) + 0.5), *count))
    }
}

/// Bucket index of a duration.
pub(crate) fn step_of(ns: u64) -> i16 {
    ((ns.max(1) as f64).log2() * STEPS_PER_DOUBLING) as i16
}

/// Lower bound of a bucket, in nanoseconds.
fn least_ns(step: f64) -> u64 {
    (step / STEPS_PER_DOUBLING).exp2().ceil() as u64
}

/// The bucket boundary nearest to a duration, in nanoseconds.
pub(crate) fn least_step_ns(ns: u64) -> u64 {
    least_ns(((ns.max(1) as f64).log2() * STEPS_PER_DOUBLING).round())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_lie_within_a_step() {
        let mut durations = Durations::default();
        for ms in 1..=1_000_u64 {
            let step = ((ms as f64 * 1e6).log2() * STEPS_PER_DOUBLING).floor();
            durations.add(step as i16, 1);
        }
        for (share, expected) in [(0.5, 500e6), (0.9, 900e6), (0.1, 100e6)] {
            let found = durations.quantile_ns(share) as f64;
            assert!((found / expected - 1.0).abs() < 0.05, "{share}: {found}");
        }
        assert!((durations.at_least_ns(900_000_000) - 100.0).abs() < 15.0);
        assert_eq!(Durations::default().quantile_ns(0.5), 0);
    }
}
