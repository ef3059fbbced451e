//! Keeps the finished spans of a chart from piling up, so that its counts are exact in bounded memory.
//!
//! A program can end spans faster than one thread adds them up. The thread that finds the backlog long then
//! does that work itself, like the mutator assist of Go's garbage collector. If another thread is at it, this
//! one waits for that batch, which is only computation. It gives up after a timeout, and spans may then be lost.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use crate::fork::try_lock;
use crate::recorder::Shared;

/// The number of cells from which the backlog of a large pool is long. A span has one or two, so that a batch takes some
/// milliseconds.
const LONG_CELLS: u64 = 4_096;
/// The cells that a trace counts for beyond its own, so that a backlog of single spans has at most 2 MB.
const CELLS_PER_TRACE: u64 = 2;
/// The collector thread hurries from 1/N of a long backlog.
const BUSY_DIVISOR: u64 = 8;
/// The longest wait for a batch: several times what it takes in a debug build.
const TIMEOUT: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_micros(250);

/// The size of the finished traces that wait for the collector.
#[derive(Default)]
pub(crate) struct Backlog {
    cells: AtomicU64,
    /// The number of cells from which it is long.
    limit: u64,
    /// Whether a wait has timed out, and the collector has not run since.
    is_stuck: AtomicBool,
    /// The number of threads that wait for the collector to take a snapshot.
    snapshots: AtomicU64,
}

impl Backlog {
    /// Returns that of a pool. A block counts for five cells or more, so two batches take less than half of it.
    pub(crate) fn new(blocks: usize) -> Backlog {
        Backlog { limit: LONG_CELLS.min(blocks as u64), ..Backlog::default() }
    }

    /// Adds a trace, and returns whether the backlog is long.
    pub(crate) fn add(&self, cells: usize) -> bool {
        self.cells.fetch_add(cells as u64 + CELLS_PER_TRACE, Ordering::Relaxed) >= self.limit
    }

    pub(crate) fn clear(&self) {
        self.cells.store(0, Ordering::Relaxed);
        self.is_stuck.store(false, Ordering::Relaxed);
    }

    /// Whether it would soon be long at the usual interval of the collector thread.
    pub(crate) fn is_busy(&self) -> bool {
        self.cells.load(Ordering::Relaxed) >= self.limit / BUSY_DIVISOR
    }

    /// Runs a wait for the collector's lock, which assisting threads leave to it. They would starve it otherwise.
    pub(super) fn while_preferred<T>(&self, wait: impl FnOnce() -> T) -> T {
        self.snapshots.fetch_add(1, Ordering::Relaxed);
        let result = wait();
        self.snapshots.fetch_sub(1, Ordering::Relaxed);
        result
    }

    fn needs_help(&self) -> bool {
        self.cells.load(Ordering::Relaxed) >= self.limit && !self.is_stuck.load(Ordering::Relaxed)
    }
}

impl Shared {
    /// Runs the collector on a thread of the program, unless another thread takes the backlog first.
    #[cold]
    pub(in crate::recorder) fn assist(&self) {
        let (backlog, start) = (&self.recording.backlog, Instant::now());
        let collector = self.collector.get(|| self.empty_collector.clone());

        while backlog.needs_help() {
            if backlog.snapshots.load(Ordering::Relaxed) == 0
                && let Some(mut collector) = try_lock(collector)
            {
                return collector.poll(&self.recording, false);
            }
            if start.elapsed() > TIMEOUT {
                return backlog.is_stuck.store(true, Ordering::Relaxed);
            }
            std::thread::sleep(RETRY_INTERVAL);
        }
    }
}
