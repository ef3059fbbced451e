//! Measures the finished traces that wait for the thread of a chart. `admission.rs` keeps them few.
//!
//! The backlog has two limits. Its blocks are memory. Its cells are work, which the end of the program waits for.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::recorder::callsites::ByCallsite;

/// The limit on its blocks: 16 MiB, half of what a chart may add to a program at full load.
const MAX_BLOCKS: u64 = 8_192;
/// The limit on its cells is the work of this time, a small part of the wait at exit.
const MAX_WORK: Duration = Duration::from_secs(1);
/// The least limit on its cells, which an unoptimized build adds up in about that time. A span has one or two.
const MIN_CELL_LIMIT: u64 = 32_768;
/// The number of cells from which a batch shows the speed of the thread: two windows of the running tree.
const MIN_TIMED_CELLS: u64 = 4_096;
/// The cells that a trace counts for beyond its own.
pub(crate) const CELLS_PER_TRACE: u64 = 2;
/// Each callsite may have 1/N of the blocks, however many the others have.
const ALLOWANCE_DIVISOR: u64 = 128;

/// The size of one finished trace.
#[derive(Clone, Copy)]
pub(crate) struct Size {
    /// The callsite of its root span.
    pub(crate) callsite: u32,
    pub(crate) blocks: u64,
    pub(crate) cells: u64,
}

/// The size of all finished traces that wait.
pub(crate) struct Backlog {
    blocks: AtomicU64,
    cells: AtomicU64,
    blocks_by_callsite: ByCallsite<AtomicU64>,
    peak_blocks: AtomicU64,
    block_limit: u64,
    cell_limit: AtomicU64,
}

impl Backlog {
    /// Returns that of a pool, of which it leaves at least half to open spans.
    pub(crate) fn new(pool_blocks: usize) -> Backlog {
        Backlog {
            blocks: AtomicU64::new(0),
            cells: AtomicU64::new(0),
            blocks_by_callsite: ByCallsite::new(AtomicU64::default),
            peak_blocks: AtomicU64::new(0),
            block_limit: MAX_BLOCKS.min(pool_blocks as u64 / 2),
            cell_limit: AtomicU64::new(MIN_CELL_LIMIT),
        }
    }

    pub(crate) fn add(&self, size: Size) {
        self.cells.fetch_add(size.cells, Ordering::Relaxed);
        self.blocks_by_callsite.at(size.callsite).fetch_add(size.blocks, Ordering::Relaxed);

        // A new peak is rare, so the cache line usually stays shared.
        let blocks = self.blocks.fetch_add(size.blocks, Ordering::Relaxed) + size.blocks;
        if blocks > self.peak_blocks() {
            self.peak_blocks.fetch_max(blocks, Ordering::Relaxed);
        }
    }

    pub(crate) fn remove(&self, size: Size) {
        subtract(&self.cells, size.cells);
        subtract(&self.blocks, size.blocks);
        subtract(self.blocks_by_callsite.at(size.callsite), size.blocks);
    }

    /// Forgets all traces, as a forked child must.
    pub(crate) fn clear(&self) {
        for count in self.blocks_by_callsite.all().iter().chain([&self.blocks, &self.cells]) {
            count.store(0, Ordering::Relaxed);
        }
    }

    /// Sets the limit on its cells by the time that a batch of them took.
    pub(crate) fn note_batch(&self, cells: u64, time: Duration) {
        if cells >= MIN_TIMED_CELLS {
            let limit = (cells as f64 * MAX_WORK.div_duration_f64(time)) as u64;
            self.cell_limit.store(limit.max(MIN_CELL_LIMIT), Ordering::Relaxed);
        }
    }

    /// Returns its size as a share of the nearer limit.
    pub(crate) fn fill(&self) -> f64 {
        let blocks = self.blocks.load(Ordering::Relaxed) as f64 / self.block_limit as f64;
        blocks.max(self.cells() as f64 / self.cell_limit.load(Ordering::Relaxed) as f64)
    }

    /// Returns the blocks of a callsite as a share of its allowance.
    pub(crate) fn fill_of(&self, callsite: u32) -> f64 {
        let blocks = self.blocks_by_callsite.at(callsite).load(Ordering::Relaxed);
        blocks as f64 / self.block_limit.div_ceil(ALLOWANCE_DIVISOR) as f64
    }

    pub(crate) fn cells(&self) -> u64 {
        self.cells.load(Ordering::Relaxed)
    }

    /// Returns the most blocks that it has had at once.
    pub(crate) fn peak_blocks(&self) -> u64 {
        self.peak_blocks.load(Ordering::Relaxed)
    }
}

/// Saturates, since another thread of a forked child may end a trace while the backlog is cleared.
fn subtract(count: &AtomicU64, amount: u64) {
    let rest = |count: u64| Some(count.saturating_sub(amount));
    let _ = count.try_update(Ordering::Relaxed, Ordering::Relaxed, rest);
}
