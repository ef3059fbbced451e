//! Per-callsite latency histograms that count every span.
//!
//! Buckets are log-linear, 16 per power of two. Each thread updates its own table without atomic
//! read-modify-write operations. A table is allocated when a thread first sees a callsite, and
//! readers sum the tables.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use raftlens_model::internal::histogram::{Histogram, nearest_rank};

use crate::recorder::callsites::{ByCallsite, MAX_CALLSITES};
use crate::recorder::memory::thread::{EXCLUSIVE_NUMBERS, SHARED_NUMBER};

const PRECISION_BITS: u32 = 4;
/// The range is 2^44 ticks, which is hours. Longer durations go into the last bucket.
const MAX_BITS: u32 = 44;
/// The number of buckets.
pub(super) const BUCKETS: usize = ((MAX_BITS - PRECISION_BITS + 1) as usize) << PRECISION_BITS;

/// Returns the bucket of a duration in ticks.
#[inline(always)]
fn bucket(ticks: u64) -> usize {
    Histogram::<PRECISION_BITS>::bucket(ticks.min((1 << MAX_BITS) - 1))
}

struct HistogramCounts([AtomicU64; BUCKETS]);

/// The tables of one thread, by callsite.
struct PerThread(ByCallsite<OnceLock<Box<HistogramCounts>>>);

/// The tables of all threads.
pub(super) struct Histograms {
    threads: Box<[OnceLock<PerThread>]>,
    /// The number of tables that may still be allocated.
    tables_left: AtomicU64,
    /// Spans of callsites for which there was no table.
    uncounted: AtomicU64,
}

impl Histograms {
    /// Creates histograms limited to about `max_bytes`.
    pub(super) fn new(max_bytes: usize) -> Self {
        Histograms {
            threads: (0..=EXCLUSIVE_NUMBERS).map(|_| OnceLock::new()).collect(),
            tables_left: AtomicU64::new((max_bytes / size_of::<HistogramCounts>()) as u64),
            uncounted: AtomicU64::new(0),
        }
    }

    /// The tables of one thread.
    #[inline(always)]
    pub(super) fn for_thread(&self, thread: usize) -> ThreadHistograms<'_> {
        let thread = thread.min(SHARED_NUMBER);
        ThreadHistograms { all: self, thread, tables: self.threads[thread].get() }
    }

    /// Allocates a table, if the budget allows.
    #[cold]
    fn allocate(&self, thread: usize, callsite: u32) -> Option<&HistogramCounts> {
        let existing = self.threads[thread].get().and_then(|tables| tables.0.at(callsite).get());
        if let Some(counts) = existing {
            // Allocated after this thread's `ThreadHistograms` was created.
            return Some(counts);
        }
        let take = |tables_left: u64| tables_left.checked_sub(1);
        self.tables_left.try_update(Ordering::Relaxed, Ordering::Relaxed, take).ok()?;
        let tables = self.threads[thread].get_or_init(|| PerThread(ByCallsite::new(OnceLock::new)));
        let new = || Box::new(HistogramCounts(std::array::from_fn(|_| AtomicU64::new(0))));
        Some(tables.0.at(callsite).get_or_init(new))
    }

    /// Returns the number of spans not counted because no table could be allocated.
    pub(super) fn uncounted(&self) -> u64 {
        self.uncounted.load(Ordering::Relaxed)
    }

    /// Returns the distribution of a callsite, summed over all threads.
    pub(super) fn distribution(&self, callsite: u32) -> Distribution {
        let mut total = Distribution::default();
        for tables in self.threads.iter().filter_map(OnceLock::get) {
            if let Some(counts) = tables.0.at(callsite).get() {
                for (bucket, count) in counts.0.iter().enumerate() {
                    total.0.add_to_bucket(bucket, count.load(Ordering::Relaxed));
                }
            }
        }
        total
    }

    /// The memory that the tables take now, in bytes.
    pub(super) fn bytes(&self) -> usize {
        let tables = self.threads.iter().filter_map(OnceLock::get);
        let bytes = tables.map(|tables| {
            let existing = tables.0.all().iter().filter(|counts| counts.get().is_some()).count();
            existing * size_of::<HistogramCounts>()
                + MAX_CALLSITES * size_of::<OnceLock<Box<HistogramCounts>>>()
        });
        bytes.sum()
    }
}

/// One thread's handle for updating the histograms.
#[derive(Clone, Copy)]
pub(super) struct ThreadHistograms<'a> {
    all: &'a Histograms,
    thread: usize,
    tables: Option<&'a PerThread>,
}

impl ThreadHistograms<'_> {
    /// Counts a span.
    #[inline(always)]
    pub(super) fn count(&self, callsite: u32, ticks: u64) {
        let counts = self.tables.and_then(|tables| tables.0.at(callsite).get());
        let counts = match counts {
            Some(counts) => counts,
            None => match self.all.allocate(self.thread, callsite) {
                Some(counts) => counts,
                None => {
                    self.all.uncounted.fetch_add(1, Ordering::Relaxed);
                    return;
                }
            },
        };
        let count = &counts.0[bucket(ticks)];
        if self.thread < EXCLUSIVE_NUMBERS {
            // This thread is the only writer, so no update is lost.
            count.store(count.load(Ordering::Relaxed) + 1, Ordering::Relaxed);
        } else {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// The span durations of a callsite, in ticks.
#[derive(Clone, Debug, Default)]
pub(super) struct Distribution(Histogram<PRECISION_BITS>);

impl Distribution {
    /// Returns the number of spans.
    pub(super) fn count(&self) -> u64 {
        self.0.count()
    }

    /// Returns a quantile (0 to 1) in ticks, or `None` if the histogram is empty. It is the upper
    /// bound of a bucket, so it overestimates by at most 1/16.
    pub(super) fn quantile(&self, quantile: f64) -> Option<u64> {
        Some(*self.0.at_rank(nearest_rank(quantile, self.count()))?.end())
    }

    /// Returns the counts added since `earlier`.
    pub(super) fn since(&self, earlier: &Distribution) -> Distribution {
        let mut before = [0; BUCKETS];
        earlier.0.buckets().for_each(|(bucket, count)| before[bucket] = count);
        let added = |(bucket, count): (usize, u64)| (bucket, count.saturating_sub(before[bucket]));
        Distribution(self.0.buckets().map(added).collect())
    }

    /// Adds the counts of `other`.
    pub(super) fn add(&mut self, other: &Distribution) {
        other.0.buckets().for_each(|(bucket, count)| self.0.add_to_bucket(bucket, count));
    }

    /// Applies exponential decay: halves the counts, then adds `other`.
    pub(super) fn decay_and_add(&mut self, other: &Distribution) {
        let halved = self.0.buckets().map(|(bucket, count)| (bucket, count / 2));
        self.0 = halved.chain(other.0.buckets()).collect();
    }

    /// Yields the lower bound in ticks and the count of each non-empty bucket.
    pub(super) fn buckets(&self) -> impl Iterator<Item = (u64, u64)> {
        let lower_bound = |bucket| *Histogram::<PRECISION_BITS>::bounds(bucket).start();
        self.0.buckets().map(move |(bucket, count)| (lower_bound(bucket), count))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overflow_goes_into_the_last_bucket() {
        assert_eq!(bucket(u64::MAX), BUCKETS - 1);
    }

    #[test]
    #[cfg_attr(miri, ignore = "takes minutes in Miri, and has no unsafe code or races")]
    fn quantiles_are_within_the_error_bound() {
        let histograms = Histograms::new(1 << 20);
        for ticks in 1..=10_000 {
            histograms.for_thread(ticks as usize % (EXCLUSIVE_NUMBERS + 2)).count(3, ticks);
        }
        let all = histograms.distribution(3);
        assert_eq!((all.count(), histograms.distribution(4).count()), (10_000, 0));
        for (share, exact) in [(0.5, 5_000), (0.99, 9_900), (1.0, 10_000)] {
            let found = all.quantile(share).unwrap_or(0);
            assert!(found >= exact && found <= exact + exact / 16, "{share}: {found}");
        }
        assert_eq!(histograms.distribution(4).quantile(0.5), None);
        assert_eq!(all.since(&all).count(), 0);
        assert_eq!(histograms.uncounted(), 0);
    }

    #[test]
    fn spans_without_a_table_are_reported_as_uncounted() {
        let histograms = Histograms::new(2 * size_of::<HistogramCounts>());
        for callsite in 1..=3 {
            histograms.for_thread(0).count(callsite, 5);
        }
        let read_tsc: Vec<_> =
            (1..=3).map(|callsite| histograms.distribution(callsite).count()).collect();
        assert_eq!((read_tsc, histograms.uncounted()), (vec![1, 1, 0], 1));
    }
}
