//! The buckets of a histogram in some period, and its percentiles.

use std::collections::BTreeMap;
use std::fmt;

use raftlens_model::internal::duration::write_duration;

/// Cumulative counts by their upper bound in nanoseconds, which is `u64::MAX` for `+Inf`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Histogram(BTreeMap<u64, u64>);

/// The bucket that holds a percentile. Its bounds are in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Bucket {
    /// 0 for the first bucket.
    pub(crate) above_ns: u64,
    /// `None` for the bucket `+Inf`.
    pub(crate) bound_ns: Option<u64>,
}

impl Bucket {
    /// Returns its upper bound or, without one, twice its lower bound.
    pub(crate) fn at_most_ns(self) -> u64 {
        self.bound_ns.unwrap_or(self.above_ns.saturating_mul(2))
    }
}

impl fmt::Display for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.bound_ns {
            Some(bound_ns) => write!(f, "<= {}", write_duration(bound_ns)),
            None => write!(f, "> {}", write_duration(self.above_ns)),
        }
    }
}

impl Histogram {
    pub(super) fn add(&mut self, bound_ns: u64, count: u64) {
        let total = self.0.entry(bound_ns).or_default();
        *total = total.saturating_add(count);
    }

    pub(super) fn merge(mut self, other: Histogram) -> Histogram {
        other.0.into_iter().for_each(|(bound_ns, count)| self.add(bound_ns, count));
        self
    }

    /// Returns the number of observations.
    pub(crate) fn count(&self) -> u64 {
        self.0.values().next_back().copied().unwrap_or(0)
    }

    /// Returns the first bound of at least `ns` and the number of observations above it, if there are any.
    pub(crate) fn count_above(&self, ns: u64) -> Option<(u64, u64)> {
        let (bound_ns, within) = self.0.range(ns..).next()?;
        Some((*bound_ns, self.count().saturating_sub(*within))).filter(|(_, count)| *count > 0)
    }

    /// Returns the bucket of the 99th percentile; `None` without observations.
    pub(crate) fn p99_bucket(&self) -> Option<Bucket> {
        let rank = Some(self.p99_rank()).filter(|rank| *rank > 0.0)?;
        let (bound_ns, _) = self.0.iter().find(|(_, count)| **count as f64 >= rank)?;

        let above_ns = self.0.range(..bound_ns).next_back().map_or(0, |(lower_ns, _)| *lower_ns);
        Some(Bucket { above_ns, bound_ns: Some(*bound_ns).filter(|ns| *ns < u64::MAX) })
    }

    /// Returns the 99th percentile in seconds, interpolated as `histogram_quantile` does.
    pub(super) fn p99_s(&self) -> Option<f64> {
        let Bucket { above_ns, bound_ns } = self.p99_bucket()?;
        let Some(bound_ns) = bound_ns else { return Some(above_ns as f64 / 1e9) };

        let below = self.0.range(..bound_ns).next_back().map_or(0.0, |(_, count)| *count as f64);
        let share = (self.p99_rank() - below) / (*self.0.get(&bound_ns)? as f64 - below);
        Some((above_ns as f64 + (bound_ns - above_ns) as f64 * share) / 1e9)
    }

    fn p99_rank(&self) -> f64 {
        self.count() as f64 * 99.0 / 100.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentile_and_a_tail_are_read_from_the_buckets() {
        let histogram = Histogram([(8_000_000, 10), (512_000_000, 99), (u64::MAX, 100)].into());

        assert_eq!(histogram.p99_bucket().unwrap().to_string(), "<= 512 ms");
        assert_eq!(histogram.p99_s(), Some(0.512));
        assert_eq!(histogram.count_above(100_000_000), Some((512_000_000, 1)));
        assert_eq!(Histogram::default().p99_bucket(), None);
    }
}
