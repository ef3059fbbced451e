//! The one quantile sketch of reports and charts, so that a population has the same p50 in all of them.
//!
//! It stores up to 64 values exactly. Beyond that it is a log-linear histogram with 64 buckets per power
//! of two, and a quantile is the midpoint of its bucket: the relative error is at most 1/128 (0.8%).
//! The result does not depend on the order of insertions and merges.

use crate::histogram::{Histogram, nearest_rank};

/// Maximum number of values stored exactly.
const FEW: usize = 64;
const PRECISION_BITS: u32 = 6;

/// A distribution of durations in nanoseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sketch {
    /// The sorted values, while there are no more than [`FEW`]; empty afterwards.
    few: Vec<u64>,
    histogram: Histogram<PRECISION_BITS>,
    count: u64,
    sum_ns: u128,
    least_ns: u64,
    most_ns: u64,
}

impl Sketch {
    /// Records a duration in nanoseconds.
    #[inline]
    pub fn add(&mut self, ns: u64) {
        self.add_many(ns, 1);
    }

    /// Records a duration in nanoseconds `count` times.
    #[inline]
    pub fn add_many(&mut self, ns: u64, count: u64) {
        self.least_ns = if self.count == 0 { ns } else { self.least_ns.min(ns) };
        self.count += count;
        self.sum_ns += u128::from(ns) * u128::from(count);
        self.most_ns = self.most_ns.max(ns);
        if self.count <= FEW as u64 {
            let at = self.few.partition_point(|known| *known <= ns);
            return (0..count).for_each(|_| self.few.insert(at, ns));
        }
        self.spill();
        self.histogram.add(ns, count);
    }

    /// Adds all durations recorded in `other`.
    pub fn merge(&mut self, other: &Sketch) {
        if other.count == 0 {
            return;
        }
        self.least_ns =
            if self.count == 0 { other.least_ns } else { self.least_ns.min(other.least_ns) };
        self.count += other.count;
        self.sum_ns += other.sum_ns;
        self.most_ns = self.most_ns.max(other.most_ns);
        self.few.extend(&other.few);
        if self.count <= FEW as u64 {
            return self.few.sort_unstable();
        }
        self.spill();
        self.histogram.merge(&other.histogram);
    }

    /// Moves the exact values into the histogram.
    fn spill(&mut self) {
        if !self.few.is_empty() {
            std::mem::take(&mut self.few).into_iter().for_each(|ns| self.histogram.add(ns, 1));
        }
    }

    /// Returns the number of recorded durations.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Returns the exact sum of the durations, in nanoseconds.
    pub fn sum_ns(&self) -> u128 {
        self.sum_ns
    }

    /// Returns the exact maximum in nanoseconds, or zero if the sketch is empty.
    pub fn most_ns(&self) -> u64 {
        self.most_ns
    }

    /// Returns the number of durations above `ns` nanoseconds. Exact for up to 64 values; beyond
    /// that, it may omit durations that exceed `ns` by at most 1/64.
    pub fn count_above(&self, ns: u64) -> u64 {
        let few = self.few.iter().filter(|value| **value > ns).count() as u64;
        let limit = Histogram::<PRECISION_BITS>::bucket(ns);
        let above = self.histogram.buckets().filter(|(bucket, _)| *bucket > limit);
        few + above.map(|(_, count)| count).sum::<u64>()
    }

    /// Returns the nearest-rank quantile `share` (0 to 1) in nanoseconds, or `None` if the sketch
    /// is empty. Exact for up to 64 values; beyond that, within 1/128.
    pub fn quantile_ns(&self, share: f64) -> Option<u64> {
        let rank = nearest_rank(share, self.count);
        if self.count <= FEW as u64 {
            return self.few.get(rank as usize - 1).or(self.few.last()).copied();
        }
        if rank >= self.count {
            return Some(self.most_ns);
        }

        let (low, high) = self.histogram.at_rank(rank)?.into_inner();
        Some(low.midpoint(high).clamp(self.least_ns, self.most_ns))
    }

    /// Iterates over the non-empty buckets with their counts, in ascending order.
    pub fn buckets(&self) -> impl Iterator<Item = (usize, u64)> {
        let bucket = Histogram::<PRECISION_BITS>::bucket;
        let few = self.few.chunk_by(move |one, other| bucket(*one) == bucket(*other));
        few.map(move |values| (bucket(values[0]), values.len() as u64))
            .chain(self.histogram.buckets())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_exact_for_few_values_and_approximate_for_many() {
        let mut sketch = Sketch::default();
        assert_eq!(sketch.quantile_ns(0.5), None);
        for ns in (1..=9).rev() {
            sketch.add(ns * 1_001);
        }
        let found = [0.0, 0.5, 0.99].map(|share| sketch.quantile_ns(share));
        assert_eq!(found, [Some(1_001), Some(5_005), Some(9_009)]);
        let mut sketch = Sketch::default();
        (1..=10_000).for_each(|ns| sketch.add(ns));
        for (share, exact) in [(0.5, 5_000), (0.99, 9_900), (1.0, 10_000)] {
            let found = sketch.quantile_ns(share).unwrap();
            assert!(found.abs_diff(exact) <= exact / 128, "{share}: {found}");
        }
        assert_eq!((sketch.count(), sketch.sum_ns()), (10_000, 50_005_000));
    }

    #[test]
    fn merged_sketches_equal_a_single_sketch() {
        for (first, second) in [(3, 5), (3, 100), (100, 3), (60, 60), (0, 70), (1_000, 1_000)] {
            let (mut whole, mut left, mut right) = Default::default();
            let mut count = |part: &mut Sketch, numbers: std::ops::Range<u64>| {
                for number in numbers {
                    let ns = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (number % 60);
                    part.add(ns);
                    Sketch::add(&mut whole, ns);
                }
            };
            count(&mut left, 0..first);
            count(&mut right, first..first + second);
            left.merge(&right);
            assert_eq!(left.count(), whole.count());
            for share in [0.01, 0.5, 0.9, 1.0] {
                assert_eq!(left.quantile_ns(share), whole.quantile_ns(share), "{first} {second}");
            }
        }
    }
}
