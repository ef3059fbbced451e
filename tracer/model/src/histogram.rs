//! The log-linear histogram behind every latency distribution, for the whole `u64` range.
//!
//! The bucket layout is HdrHistogram's: each power of two is split into `2^PRECISION_BITS` equal
//! buckets, which bounds the relative error by `2^-PRECISION_BITS`. Values below `2^PRECISION_BITS`
//! have a bucket each. All arithmetic is on integers, so a histogram does not depend on the order of
//! insertions and merges.

use std::ops::RangeInclusive;

/// Maximum number of non-empty buckets in the sparse representation: five steps of binary search.
const MAX_SPARSE_BUCKETS: usize = 32;

/// Counts of values by bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Histogram<const PRECISION_BITS: u32>(Counts);

/// Bucket counts. Most histograms of a large graph have few values, so sparse storage saves memory;
/// dense storage finds a bucket without a search. The representation depends only on the counts, so
/// equal histograms compare equal.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Counts {
    /// The non-empty buckets with their counts, sorted.
    Sparse(Vec<(usize, u64)>),
    /// The counts from the first non-empty bucket to the last.
    Dense { first: usize, counts: Vec<u64> },
}

impl Default for Counts {
    fn default() -> Self {
        Counts::Sparse(Vec::new())
    }
}

impl<const PRECISION_BITS: u32> Histogram<PRECISION_BITS> {
    /// Returns the index of the bucket that holds `value`.
    #[inline(always)]
    pub fn bucket(value: u64) -> usize {
        // The shifted value is `2^PRECISION_BITS` plus its sub-bucket. A small value is its own index.
        let shift = 63 - PRECISION_BITS - (value | 1 << PRECISION_BITS).leading_zeros();
        ((u64::from(shift) << PRECISION_BITS) + (value >> shift)) as usize
    }

    /// Returns the values that a bucket holds.
    pub fn bounds(bucket: usize) -> RangeInclusive<u64> {
        let shift = (bucket as u64 >> PRECISION_BITS).saturating_sub(1);
        let lowest = (bucket as u64 - (shift << PRECISION_BITS)) << shift;
        lowest..=lowest + ((1 << shift) - 1)
    }

    /// Records `value` `count` times.
    #[inline]
    pub fn add(&mut self, value: u64, count: u64) {
        self.add_to_bucket(Self::bucket(value), count);
    }

    /// Adds `count` to a bucket.
    pub fn add_to_bucket(&mut self, bucket: usize, count: u64) {
        if count == 0 {
            return;
        }
        match &mut self.0 {
            Counts::Dense { first, counts } => {
                if bucket < *first {
                    counts.splice(0..0, std::iter::repeat_n(0, *first - bucket));
                    *first = bucket;
                }
                let index = bucket - *first;
                if index >= counts.len() {
                    counts.resize(index + 1, 0);
                }
                counts[index] += count;
            }
            Counts::Sparse(counts) => {
                match counts.binary_search_by_key(&bucket, |(bucket, _)| *bucket) {
                    Ok(index) => counts[index].1 += count,
                    Err(index) => counts.insert(index, (bucket, count)),
                }
                if counts.len() > MAX_SPARSE_BUCKETS {
                    let dense = Self(Counts::Dense { first: counts[0].0, counts: Vec::new() });
                    let sparse = std::mem::replace(self, dense);
                    self.merge(&sparse);
                }
            }
        }
    }

    /// Adds all counts of `other`.
    pub fn merge(&mut self, other: &Self) {
        other.buckets().for_each(|(bucket, count)| self.add_to_bucket(bucket, count));
    }

    /// Iterates over the non-empty buckets with their counts, in ascending order.
    pub fn buckets(&self) -> impl Iterator<Item = (usize, u64)> {
        let (sparse, first, dense) = match &self.0 {
            Counts::Sparse(counts) => (&counts[..], 0, &[][..]),
            Counts::Dense { first, counts } => (&[][..], *first, &counts[..]),
        };
        let dense = (first..).zip(dense.iter().copied()).filter(|(_, count)| *count > 0);
        sparse.iter().copied().chain(dense)
    }

    /// Returns the number of values.
    pub fn count(&self) -> u64 {
        self.buckets().map(|(_, count)| count).sum()
    }

    /// Returns the bounds of the bucket of the `rank`-th smallest value, counted from 1.
    pub fn at_rank(&self, rank: u64) -> Option<RangeInclusive<u64>> {
        let mut cumulative = 0;
        let (bucket, _) = self.buckets().find(|(_, count)| {
            cumulative += count;
            cumulative >= rank
        })?;
        Some(Self::bounds(bucket))
    }
}

/// Collects pairs of a bucket and its count.
impl<const PRECISION_BITS: u32> FromIterator<(usize, u64)> for Histogram<PRECISION_BITS> {
    fn from_iter<I: IntoIterator<Item = (usize, u64)>>(buckets: I) -> Self {
        let mut histogram = Self::default();
        buckets.into_iter().for_each(|(bucket, count)| histogram.add_to_bucket(bucket, count));
        histogram
    }
}

/// Returns the rank of `quantile` (0 to 1) among `count` values by the nearest-rank method: at least 1.
pub fn nearest_rank(quantile: f64, count: u64) -> u64 {
    ((count as f64 * quantile.clamp(0.0, 1.0)).ceil() as u64).min(count).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_bounds<const PRECISION_BITS: u32>() {
        let edges = (1..64).flat_map(|power| [(1 << power) - 1, 1 << power, (1 << power) + 7]);
        for value in (0..5000).chain(edges).chain([u64::MAX]) {
            let bucket = Histogram::<PRECISION_BITS>::bucket(value);
            let bounds = Histogram::<PRECISION_BITS>::bounds(bucket);
            assert!(bounds.contains(&value), "{value} in {bounds:?}");
            let width = bounds.end() - bounds.start();
            assert!(width <= value >> PRECISION_BITS, "{value} in {bounds:?}");
        }
    }

    #[test]
    fn bucket_width_is_within_the_relative_error() {
        check_bounds::<4>();
        check_bounds::<5>();
        check_bounds::<6>();
    }

    #[test]
    fn a_histogram_is_independent_of_insertion_and_merge_order() {
        for (count, is_dense) in [(1, false), (20, false), (1_000, true)] {
            let values: Vec<u64> = (1..=count).map(|value| value * value * value).collect();
            let [mut whole, mut even, mut odd] = <[Histogram<5>; 3]>::default();
            values.iter().for_each(|value| whole.add(*value, 1));
            for value in values.iter().rev() {
                if value % 2 == 0 { even.add(*value, 1) } else { odd.add(*value, 1) }
            }
            even.merge(&odd);
            assert_eq!((&even, even.count()), (&whole, count));
            assert_eq!(matches!(whole.0, Counts::Dense { .. }), is_dense);
            for (rank, value) in (1..).zip(&values) {
                assert!(whole.at_rank(rank).is_some_and(|bounds| bounds.contains(value)));
            }
            assert_eq!(whole.at_rank(count + 1), None);
        }
    }
}
