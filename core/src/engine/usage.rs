//! Engine statistics: the block cache misses and skipped tombstones of a read, and the times of writes.
//!
//! They explain a slow engine call. Block reads point to a slow disk or a small cache, tombstones to a
//! pending compaction, and a write delay to flushes or compactions that are behind.

use std::time::Duration;

/// Engine statistics of one or more reads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EngineUsage {
    /// Number of block cache misses.
    pub block_reads: u64,
    /// Total size of those blocks, in bytes.
    pub block_bytes: u64,
    /// Time to read, verify and decompress them; `None` if not measured.
    pub block_read: Option<Duration>,
    /// Number of tombstones skipped.
    pub tombstones: u64,
    /// Number of keys that a scan returned; `None` for a get.
    pub keys: Option<u64>,
}

impl EngineUsage {
    /// The difference between two readings of the same cumulative counters.
    pub fn since(self, earlier: EngineUsage) -> EngineUsage {
        let then = earlier.block_read.unwrap_or_default();
        EngineUsage {
            block_reads: self.block_reads.saturating_sub(earlier.block_reads),
            block_bytes: self.block_bytes.saturating_sub(earlier.block_bytes),
            block_read: self.block_read.map(|now| now.saturating_sub(then)),
            tombstones: self.tombstones.saturating_sub(earlier.tombstones),
            keys: self.keys,
        }
    }
}

/// The time of engine writes, and its parts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct WriteTimes {
    /// The time in the calls, also that behind the write of another thread.
    pub(crate) total: Duration,
    /// The time to append to the write-ahead log, with its fsync.
    pub(crate) wal: Duration,
    /// The time for which a write stall held the writes back.
    pub(crate) delay: Duration,
}

impl WriteTimes {
    pub(crate) fn plus(self, other: WriteTimes) -> WriteTimes {
        WriteTimes {
            total: self.total + other.total,
            wal: self.wal + other.wal,
            delay: self.delay + other.delay,
        }
    }

    /// The difference between two readings of the same cumulative counters.
    pub(crate) fn since(self, earlier: WriteTimes) -> WriteTimes {
        WriteTimes {
            total: self.total.saturating_sub(earlier.total),
            wal: self.wal.saturating_sub(earlier.wal),
            delay: self.delay.saturating_sub(earlier.delay),
        }
    }
}

/// The level of detail of engine statistics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatisticsLevel {
    /// Only counts, which the engine keeps anyway.
    Counts,
    /// Also block read time. Costs two clock readings per scanned key.
    Times,
}
