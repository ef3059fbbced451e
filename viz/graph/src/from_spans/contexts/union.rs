//! Adds up the time that periods cover, in constant memory, if they come in batches and in any order.
//!
//! Within a batch the union is exact. Of the earlier batches only their extent and their covered time are
//! known. While no two periods of one batch have overlapped, the code is taken for sequential, and the times
//! add up. Otherwise a period within the earlier extent overlaps in the proportion to which that is covered.

use std::ops::Range;

use raftlens_model::internal::coverage::covered_ns;

/// The union of some periods.
#[derive(Clone, Debug, Default)]
pub(crate) struct Union {
    /// From the first start to the last end, in nanoseconds since the Unix epoch.
    extent_ns: Option<Range<u64>>,
    covered_ns: u64,
    has_overlaps: bool,
}

impl Union {
    /// Adds a batch of periods, which it sorts.
    pub(super) fn add(&mut self, periods: &mut [Range<u64>]) {
        let Some(end_ns) = periods.iter().map(|period| period.end).max() else { return };
        let mut new_ns = union_ns(periods);
        let sum_ns: u128 = periods.iter().map(|period| u128::from(period.end - period.start)).sum();
        self.has_overlaps |= sum_ns > new_ns.into();

        if let Some(earlier_ns) = self.extent_ns.clone().filter(|_| self.has_overlaps) {
            let density =
                self.covered_ns as f64 / (earlier_ns.end - earlier_ns.start).max(1) as f64;
            let inside_ns = covered_ns(earlier_ns, periods.iter().cloned());
            new_ns = new_ns.saturating_sub((inside_ns as f64 * density) as u64);
        }
        self.extend(periods[0].start..end_ns, new_ns);
    }

    /// Adds the periods of other code, which run sequentially as far as their extent allows.
    pub(super) fn merge(&mut self, other: &Union) {
        if let Some(extent_ns) = other.extent_ns.clone() {
            self.extend(extent_ns, other.covered_ns);
        }
    }

    fn extend(&mut self, extent_ns: Range<u64>, covered_ns: u64) {
        let all_ns = self.extent_ns.get_or_insert(extent_ns.clone());
        *all_ns = all_ns.start.min(extent_ns.start)..all_ns.end.max(extent_ns.end);
        self.covered_ns = self.covered_ns.saturating_add(covered_ns).min(all_ns.end - all_ns.start);
    }

    pub(super) fn extent_ns(&self) -> Option<Range<u64>> {
        self.extent_ns.clone()
    }

    /// Returns the covered time, in nanoseconds.
    pub(super) fn covered_ns(&self) -> u64 {
        self.covered_ns
    }
}

/// Sorts periods, and returns the time that they cover, in nanoseconds.
pub(super) fn union_ns(periods: &mut [Range<u64>]) -> u64 {
    periods.sort_unstable_by_key(|period| period.start);
    covered_ns(0..u64::MAX, periods.iter().cloned())
}
