//! Groups time intervals into bursts, in bounded memory and independently of their order.
//!
//! Intervals are kept as one hull per time bucket, and the buckets double in width when there are too
//! many. Merging neighbours on arrival would need less memory, but its result would depend on the
//! order of the input.

use std::collections::BTreeMap;
use std::ops::Range;

use super::periods::{hull, length, overlap};

/// A longer pause ends a burst, in nanoseconds: five of etcd's default election timeouts.
pub(crate) const BURST_GAP_NS: u64 = 5_000_000_000;
/// The binary logarithm of the first bucket width in nanoseconds: 268 ms, below the shortest pause.
const FIRST_WIDTH_BITS: u32 = 28;
/// Shorter pauses that end a burst if the bursts then recur regularly, in nanoseconds.
const SHORT_GAPS_NS: [u64; 3] = [2_000_000_000, 1_000_000_000, 500_000_000];
/// A pause of over a second also ends a burst, if this many intervals would have filled it at the rate on
/// either side. A Poisson process leaves such a pause once in 22,000.
const DENSE_COUNT: u64 = 10;
const DENSE_GAP_NS: u64 = 1_000_000_000;
/// Minimum number of bursts that show a period: three equal intervals are rarely chance.
const MIN_PERIODIC: usize = 4;
/// Maximum number of buckets, and so of bursts; a reader could not use more.
const MAX_BUCKETS: usize = 256;

/// A set of intervals, in nanoseconds since the Unix epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bursts {
    hulls: BTreeMap<u64, Hull>,
    doublings: u32,
}

/// The time from the first to the last of some intervals, and their number.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Hull {
    time_ns: Range<u64>,
    count: u64,
}

impl Hull {
    fn join(&mut self, other: &Hull) {
        self.time_ns = hull(self.time_ns.clone(), other.time_ns.clone());
        self.count = self.count.saturating_add(other.count);
    }

    /// Whether its intervals follow each other so closely that a pause of `gap_ns` is no chance.
    fn rules_out(&self, gap_ns: u64) -> bool {
        self.count >= DENSE_COUNT && length(&self.time_ns) / self.count <= gap_ns / DENSE_COUNT
    }
}

impl Bursts {
    pub fn add(&mut self, time_ns: Range<u64>) {
        self.add_hull(Hull { time_ns, count: 1 });
    }

    fn add_hull(&mut self, hull: Hull) {
        self.insert(hull);

        while self.hulls.len() > MAX_BUCKETS {
            self.doublings += 1;
            for hull in std::mem::take(&mut self.hulls).into_values() {
                self.insert(hull);
            }
        }
    }

    fn insert(&mut self, hull: Hull) {
        let bucket = hull.time_ns.start >> (FIRST_WIDTH_BITS + self.doublings);
        self.hulls.entry(bucket).and_modify(|known| known.join(&hull)).or_insert(hull);
    }

    pub fn merge(&mut self, other: &Bursts) {
        for hull in other.hulls.values() {
            self.add_hull(hull.clone());
        }
    }

    /// Returns the nanoseconds of a period that the intervals cover, at the resolution of a bucket.
    pub fn overlap_ns(&self, period: &Range<u64>) -> u64 {
        self.split(0).iter().map(|hull| overlap(&hull.time_ns, period)).sum()
    }

    /// Returns the bursts in time order.
    pub fn windows_ns(&self) -> Vec<Range<u64>> {
        let times =
            |hulls: Vec<Hull>| -> Vec<_> { hulls.into_iter().map(|hull| hull.time_ns).collect() };
        let mut splits =
            [BURST_GAP_NS].into_iter().chain(SHORT_GAPS_NS).map(|gap_ns| times(self.split(gap_ns)));
        if let Some(regular) = splits.find(|windows| period_ns(windows).is_some()) {
            return regular;
        }

        times(join(&self.split(DENSE_GAP_NS), |last, next, gap_ns| {
            gap_ns <= BURST_GAP_NS && !(last.rules_out(gap_ns) && next.rules_out(gap_ns))
        }))
    }

    fn split(&self, max_gap_ns: u64) -> Vec<Hull> {
        join(self.hulls.values(), |_, _, gap_ns| gap_ns <= max_gap_ns)
    }
}

/// Joins each of the sorted hulls to the previous one if `continues` says so, given the pause between them.
fn join<'a>(
    hulls: impl IntoIterator<Item = &'a Hull>,
    continues: impl Fn(&Hull, &Hull, u64) -> bool,
) -> Vec<Hull> {
    let mut joined: Vec<Hull> = Vec::new();
    for hull in hulls {
        match joined.last_mut() {
            Some(last)
                if continues(last, hull, hull.time_ns.start.saturating_sub(last.time_ns.end)) =>
            {
                last.join(hull)
            }
            _ => joined.push(hull.clone()),
        }
    }
    joined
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
    fn a_pause_of_seconds_divides_dense_bursts() {
        let mut bursts = Bursts::default();
        for start in [10 * S, 14 * S] {
            (0..20).for_each(|at| bursts.add(start + at * S / 20..start + (at + 1) * S / 20));
        }
        assert_eq!(bursts.windows_ns(), [10 * S..11 * S, 14 * S..15 * S]);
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
