//! Reads per-thread statistics from RocksDB's perf context.

use std::time::Duration;

use rocksdb::perf::{PerfContext, PerfMetric, PerfStatsLevel, set_perf_stats};

use super::super::{Care, EngineUsage};

/// The perf level for counts and wall times, without mutex times. RocksDB added a level (writer
/// waits) that the binding's names do not reflect: the value of this variant, 4, excludes CPU time.
const TIMES: PerfStatsLevel = PerfStatsLevel::EnableTimeAndCPUTimeExceptForMutex;

/// The timers of a block read: I/O, checksum and decompression. RocksDB does not time the cache
/// insertion.
const BLOCK_READ_TIMERS: [PerfMetric; 3] =
    [PerfMetric::BlockReadTime, PerfMetric::BlockChecksumTime, PerfMetric::BlockDecompressTime];

thread_local! {
    /// A handle to this thread's counters, which start at zero with the thread.
    static CONTEXT: PerfContext = PerfContext::default();
}

/// Runs `read` on this thread and returns its statistics. Reads three counters twice.
pub(super) fn measure<R>(care: Care, read: impl FnOnce() -> R) -> (R, EngineUsage) {
    let before = used(care);
    if care == Care::Times {
        set_perf_stats(TIMES);
    }
    let found = read();
    if care == Care::Times {
        // Restore the default level.
        set_perf_stats(PerfStatsLevel::EnableCount);
    }
    (found, used(care).since(before))
}

/// This thread's cumulative statistics.
fn used(care: Care) -> EngineUsage {
    let used = CONTEXT.try_with(|context| EngineUsage {
        block_reads: context.metric(PerfMetric::BlockReadCount),
        block_bytes: context.metric(PerfMetric::BlockReadByte),
        block_read: (care == Care::Times)
            .then(|| BLOCK_READ_TIMERS.into_iter().map(|time| context.metric(time)).sum())
            .map(Duration::from_nanos),
        tombstones: context.metric(PerfMetric::InternalDeleteSkippedCount),
        keys: None,
    });
    // The thread-local is unavailable while the thread exits.
    used.unwrap_or_default()
}
