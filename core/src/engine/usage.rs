//! Engine statistics of a read: block cache misses and skipped tombstones.
//!
//! They explain a slow engine read. Block reads point to a slow disk or a small cache, and
//! tombstones to a pending compaction.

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

/// The level of detail of engine statistics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Care {
    /// Only counts, which the engine keeps anyway.
    Counts,
    /// Also block read time. Costs two clock readings per scanned key.
    Times,
}
