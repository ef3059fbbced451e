//! Groups time intervals into bursts, in bounded memory and independently of their order.
//!
//! Intervals are kept as one hull per time bucket, and the buckets double in width when there are too
//! many. Merging neighbours on arrival would need less memory, but its result would depend on the
//! order of the input.

use std::collections::BTreeMap;
use std::ops::Range;

/// A longer pause ends a burst, in nanoseconds: five of etcd's default election timeouts.
pub(crate) const BURST_GAP_NS: u64 = 5_000_000_000;
/// The binary logarithm of the first bucket width in nanoseconds: 268 ms, below the shortest pause.
const FIRST_WIDTH_BITS: u32 = 28;
/// Shorter pauses that end a burst if the bursts then recur regularly, in nanoseconds.
const SHORT_GAPS_NS: [u64; 3] = [2_000_000_000, 1_000_000_000, 500_000_000];
/// Minimum number of bursts that show a period: three equal intervals are rarely chance.
const MIN_PERIODIC: usize = 4;
/// Maximum number of buckets, and so of bursts; a reader could not use more.
const MAX_BUCKETS: usize = 256;

/// A set of intervals, in nanoseconds since the Unix epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Bursts {
    hulls: BTreeMap<u64, Range<u64>>,
    doublings: u32,
}

impl Bursts {
    pub(crate) fn add(&mut self, time_ns: Range<u64>) {
        self.insert(time_ns);

        while self.hulls.len() > MAX_BUCKETS {
            self.doublings += 1;
            for hull in std::mem::take(&mut self.hulls).into_values() {
                self.insert(hull);
            }
        }
    }

    fn insert(&mut self, time_ns: Range<u64>) {
        let bucket = time_ns.start >> (FIRST_WIDTH_BITS + self.doublings);
        let hull = self.hulls.entry(bucket).or_insert(time_ns.clone());
        *hull = hull.start.min(time_ns.start)..hull.end.max(time_ns.end);
    }

    pub(crate) fn merge(&mut self, other: &Bursts) {
        for hull in other.hulls.values() {
            self.add(hull.clone());
        }
    }

    /// Returns the nanoseconds of a period that the intervals cover, at the resolution of a bucket.
    pub(crate) fn overlap_ns(&self, period: &Range<u64>) -> u64 {
        self.split(0).iter().map(|hull| super::periods::overlap(hull, period)).sum()
    }

    /// Returns the bursts in time order.
    pub(crate) fn windows_ns(&self) -> Vec<Range<u64>> {
        let mut splits =
            [BURST_GAP_NS].into_iter().chain(SHORT_GAPS_NS).map(|gap_ns| self.split(gap_ns));
        splits
            .find(|windows| period_ns(windows).is_some())
            .unwrap_or_else(|| self.split(BURST_GAP_NS))
    }

    fn split(&self, gap_ns: u64) -> Vec<Range<u64>> {
        let mut windows: Vec<Range<u64>> = Vec::new();
        for hull in self.hulls.values() {
            match windows.last_mut() {
                Some(last) if hull.start.saturating_sub(last.end) <= gap_ns => {
                    last.end = last.end.max(hull.end);
                }
                _ => windows.push(hull.clone()),
            }
        }
        windows
    }
}

/// Returns the period of sorted bursts in nanoseconds, if four in five intervals between them are
/// within a tenth of their median.
pub(crate) fn period_ns(windows: &[Range<u64>]) -> Option<u64> {
    if windows.len() < MIN_PERIODIC {
        return None;
    }

    let mut intervals_ns: Vec<u64> =
        windows.windows(2).map(|pair| pair[1].start.saturating_sub(pair[0].start)).collect();
    intervals_ns.sort_unstable();
    let (count, median_ns) = (intervals_ns.len(), intervals_ns[intervals_ns.len() / 2]);

    intervals_ns.retain(|ns| ns.abs_diff(median_ns) <= median_ns / 10);
    let mean_ns = intervals_ns.iter().map(|ns| ns / intervals_ns.len() as u64).sum();
    (intervals_ns.len() * 5 >= count * 4 && mean_ns > 0).then_some(mean_ns)
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: u64 = 1_000_000_000;

    fn windows(starts_s: impl IntoIterator<Item = u64>) -> Vec<Range<u64>> {
        let mut bursts = Bursts::default();
        starts_s.into_iter().for_each(|start| bursts.add(start * S..(start + 1) * S));
        bursts.windows_ns()
    }

    #[test]
    fn a_pause_ends_a_burst() {
        assert_eq!(windows([60, 10, 14, 19]), [10 * S..20 * S, 60 * S..61 * S]);
    }

    #[test]
    fn short_pauses_divide_only_bursts_that_recur_regularly() {
        let regular = windows([10, 13, 16, 19]);
        assert_eq!((regular.len(), period_ns(&regular)), (4, Some(3 * S)));
        assert_eq!(windows([10, 13, 18, 22]).len(), 1);
    }

    #[test]
    fn many_bursts_are_coarsened_alike_in_any_order() {
        let starts = (0..5_000).map(|at| at * at);
        let found = windows(starts.clone());

        assert!(found.len() <= MAX_BUCKETS);
        assert_eq!(found, windows(starts.clone().rev()));
        assert!(
            starts
                .into_iter()
                .all(|start| found.iter().any(|window| window.contains(&(start * S))))
        );
    }
}
