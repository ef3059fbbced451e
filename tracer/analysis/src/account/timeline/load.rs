//! The rate at which traced reads and writes arrive at all stores.

use std::collections::BTreeMap;

use crate::stats::periods::Period;

/// The width of a time bucket, in nanoseconds: short enough for a burst that fills a mailbox.
const BUCKET_NS: u64 = 250_000_000;
const BUCKETS_PER_SECOND: u64 = 1_000_000_000 / BUCKET_NS;
/// Maximum number of buckets: an hour.
const MAX_BUCKETS: usize = 14_400;
/// A backlog outlasts the burst that caused it, by up to this many buckets.
const DRAIN_BUCKETS: u64 = 12;

/// The number of requests per time bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Load {
    counts: BTreeMap<u64, u64>,
    median: u64,
    /// The number of all requests.
    pub(crate) total: u64,
}

/// A rise in load, in traced requests per second.
pub(crate) struct Rise {
    pub(crate) usual: u64,
    pub(crate) peak: u64,
}

impl Load {
    pub(super) fn add(&mut self, at_ns: u64) {
        self.total += 1;
        *self.counts.entry(at_ns / BUCKET_NS).or_default() += 1;
        if self.counts.len() > MAX_BUCKETS {
            self.counts.pop_first();
        }
    }

    pub(super) fn settle(&mut self) {
        let mut counts: Vec<u64> = self.counts.values().copied().collect();
        counts.sort_unstable();
        self.median = counts.get(counts.len() / 2).copied().unwrap_or(0);
    }

    /// Returns the rise before or during a period: at least half as much again as usual, and five
    /// standard deviations of Poisson arrivals.
    pub(crate) fn rise(&self, period: &Period) -> Option<Rise> {
        let first = (period.start / BUCKET_NS).saturating_sub(DRAIN_BUCKETS);
        let last = period.end.max(period.start) / BUCKET_NS;
        let peak = self.counts.range(first..=last).map(|(_, count)| *count).max()?;

        let margin = (self.median / 2).max(5 * self.median.isqrt());
        let rise =
            Rise { usual: self.median * BUCKETS_PER_SECOND, peak: peak * BUCKETS_PER_SECOND };
        (peak > self.median + margin).then_some(rise)
    }
}
