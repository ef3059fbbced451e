//! Reads per-thread statistics from RocksDB's perf context.

use std::cell::Cell;
use std::time::Duration;

use rocksdb::perf::{PerfContext, PerfMetric, PerfStatsLevel, set_perf_stats};

use super::super::{EngineUsage, StatisticsLevel, WriteTimes};
use crate::clock::{Clock as _, MonotonicRawClock};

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
    /// The time of this thread's writes, for which the perf context has only parts.
    static WRITING: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Runs `write` on this thread, and adds its times to [`write_times`].
pub(super) fn time_write<R>(write: impl FnOnce() -> R) -> R {
    let before = MonotonicRawClock.monotonic_raw_now();
    set_perf_stats(TIMES);
    let written = write();
    set_perf_stats(PerfStatsLevel::EnableCount);

    WRITING.set(WRITING.get() + MonotonicRawClock.monotonic_raw_now().saturating_since(before));
    written
}

/// Returns the cumulative times of this thread's writes.
pub(crate) fn write_times() -> WriteTimes {
    let times = CONTEXT.try_with(|context| WriteTimes {
        total: WRITING.get(),
        wal: Duration::from_nanos(context.metric(PerfMetric::WriteWalTime)),
        delay: Duration::from_nanos(context.metric(PerfMetric::WriteDelayTime)),
    });
    // The thread-local is unavailable while the thread exits.
    times.unwrap_or_default()
}

/// Runs `read` on this thread and returns its statistics. Reads three counters twice.
pub(super) fn measure<R>(level: StatisticsLevel, read: impl FnOnce() -> R) -> (R, EngineUsage) {
    let before = used(level);
    if level == StatisticsLevel::Times {
        set_perf_stats(TIMES);
    }
    let found = read();
    if level == StatisticsLevel::Times {
        // Restore the default level.
        set_perf_stats(PerfStatsLevel::EnableCount);
    }
    (found, used(level).since(before))
}

/// This thread's cumulative statistics.
fn used(level: StatisticsLevel) -> EngineUsage {
    let used = CONTEXT.try_with(|context| EngineUsage {
        block_reads: context.metric(PerfMetric::BlockReadCount),
        block_bytes: context.metric(PerfMetric::BlockReadByte),
        block_read: (level == StatisticsLevel::Times)
            .then(|| BLOCK_READ_TIMERS.into_iter().map(|time| context.metric(time)).sum())
            .map(Duration::from_nanos),
        tombstones: context.metric(PerfMetric::InternalDeleteSkippedCount),
        keys: None,
    });
    // The thread-local is unavailable while the thread exits.
    used.unwrap_or_default()
}
