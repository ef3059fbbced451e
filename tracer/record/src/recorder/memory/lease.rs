//! Thread-local leases, which amortize the atomic operations of claiming cells.
//!
//! Each claim and each release is an atomic operation, and a thread does many of both inside an
//! entered span. It therefore takes a **lease**: a batch of cells and live references, from which
//! later claims and releases are served without atomics. The lease ends when the thread exits the
//! span in which it was taken, and the remainder is returned. A thread that waits outside any span
//! holds nothing.
//!
//! `claim.rs` starts and ends leases.

use std::cell::Cell;

use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::block::{Block, CELL_WORDS, Cells};
use crate::recorder::memory::pool::Pool;
use crate::recorder::memory::sync::AtomicU64;

/// Cells per lease and per refill: enough for twelve spans with a few small fields.
#[cfg(not(loom))]
pub(crate) const LEASED_CELLS: usize = 12;
#[cfg(loom)]
pub(crate) const LEASED_CELLS: usize = 1;
/// Live references per lease and per refill.
#[cfg(not(loom))]
pub(crate) const LEASED_LIVE: u32 = 16;
#[cfg(loom)]
pub(crate) const LEASED_LIVE: u32 = 2;

/// The pool number of a thread without a lease.
const NO_POOL: u32 = u32::MAX;

/// A thread's reserved cells and references in one trace. It shares a cache line with the other
/// per-span thread state.
pub(crate) struct Lease {
    /// The pool number, or [`NO_POOL`], in which case the other fields are invalid.
    pool: Cell<u32>,
    /// The thread's span stack depth when the lease was taken.
    depth: Cell<u32>,
    /// The trace's root.
    root: Cell<SpanRef>,
    /// The block with the cells, in its present generation; its cell is zero.
    block: Cell<SpanRef>,
    /// The remaining cells are `next..end`.
    next: Cell<u32>,
    end: Cell<u32>,
    /// The remaining references. At least one stays, which keeps the trace alive and its addresses
    /// valid.
    live: Cell<u32>,
}

/// The remaining cells of a lease, which the thread may write without synchronization.
#[derive(Clone, Copy)]
pub(crate) struct LeasedCells<'a> {
    pub(crate) block: &'a Block,
    /// The block's address, in its present generation; its cell is zero.
    address: SpanRef,
    first: usize,
    end: usize,
}

impl<'a> LeasedCells<'a> {
    /// Returns the words of the cells, except the first `fixed`.
    #[inline(always)]
    pub(crate) fn words_after(&self, fixed: usize) -> &'a [AtomicU64] {
        self.block.words(self.first * CELL_WORDS + fixed, self.end)
    }
}

impl Lease {
    pub(crate) const fn none() -> Self {
        Lease {
            pool: Cell::new(NO_POOL),
            depth: Cell::new(0),
            root: Cell::new(SpanRef::NOTHING),
            block: Cell::new(SpanRef::NOTHING),
            next: Cell::new(0),
            end: Cell::new(0),
            live: Cell::new(0),
        }
    }

    /// Whether the thread has no lease.
    #[inline(always)]
    pub(crate) fn is_none(&self) -> bool {
        self.pool.get() == NO_POOL
    }

    #[inline(always)]
    fn is_in(&self, pool: &Pool) -> bool {
        self.pool.get() == pool.number
    }

    /// The root of the trace, if there is a lease.
    #[inline(always)]
    pub(crate) fn root(&self) -> SpanRef {
        self.root.get()
    }

    /// Whether it is a lease of the trace that begins at `root`.
    #[inline(always)]
    pub(crate) fn is_of(&self, pool: &Pool, root: SpanRef) -> bool {
        self.is_in(pool) && self.root.get() == root
    }

    /// Whether `span` is in the leased trace's root block. This fast check misses continuation
    /// blocks.
    #[inline(always)]
    pub(crate) fn covers(&self, pool: &Pool, span: SpanRef) -> bool {
        self.is_in(pool) && self.root.get().shares_block_with(span)
    }

    /// Whether the thread has exited the span in which the lease was taken.
    #[inline(always)]
    pub(crate) fn is_over(&self, pool: &Pool, depth: usize) -> bool {
        self.is_in(pool) && depth < self.depth.get() as usize
    }

    /// Returns the first cell of an open span, if the lease covers it.
    #[inline(always)]
    pub(crate) fn entry<'a>(
        &self,
        pool: &'a Pool,
        span: SpanRef,
    ) -> Option<&'a [AtomicU64; CELL_WORDS]> {
        if !self.covers(pool, span) {
            return None;
        }
        let block = pool.blocks().get(span.block() as usize)?;
        Some(block.cell(span.cell()))
    }

    /// Returns one live reference to the lease.
    #[inline(always)]
    pub(crate) fn give_back(&self) {
        self.live.set(self.live.get() + 1);
    }

    /// Whether this is a lease of the trace in root block `root`.
    #[inline(always)]
    pub(crate) fn is_of_block(&self, pool: &Pool, root: u32) -> bool {
        self.is_in(pool) && self.root.get().block() == root
    }

    /// Returns the remaining cells, if the lease covers `span` and has a spare reference. There is
    /// at least one cell, which fits an entry without fields.
    #[inline(always)]
    pub(crate) fn leased_cells<'a>(
        &self,
        pool: &'a Pool,
        span: SpanRef,
    ) -> Option<LeasedCells<'a>> {
        if !self.covers(pool, span) || self.live.get() <= 1 {
            return None;
        }
        let (first, end) = (self.next.get() as usize, self.end.get() as usize);
        if first >= end {
            return None;
        }
        let address = self.block.get();
        let block = pool.blocks().get(address.block() as usize)?;
        Some(LeasedCells { block, address, first, end })
    }

    /// Takes one reference and the first `cells` of `leased`, which must have that many.
    #[inline(always)]
    pub(crate) fn take(&self, leased: &LeasedCells<'_>, cells: usize) -> SpanRef {
        let next = leased.first + cells;
        self.live.set(self.live.get() - 1);
        self.next.set(next as u32);
        let unused = Cells { first: next, count: leased.end - next };
        leased.block.write_hole_of(leased.address.generation(), unused);
        leased.address.with_cell(leased.first)
    }

    /// Starts a lease of the trace at `root`, with `cells` of its block and [`LEASED_LIVE`]
    /// references, at span stack depth `depth`.
    #[inline]
    pub(crate) fn begin(&self, pool: &Pool, root: SpanRef, cells: Cells, depth: usize) {
        self.pool.set(pool.number);
        self.root.set(root);
        self.live.set(LEASED_LIVE);
        self.depth.set(depth as u32);
        self.use_cells(pool, root, cells, 0);
    }

    /// Ends the lease. Returns the trace's root, the remaining references, and the unused cells of
    /// the root block. Unused cells of a continuation block remain a hole.
    #[inline]
    pub(crate) fn end(&self) -> (SpanRef, u32, Cells) {
        self.pool.set(NO_POOL);
        let root = self.root.get();
        let is_in_first = self.block.get().block() == root.block();
        let unused = if is_in_first { self.unused() } else { Cells::NONE };
        (root, self.live.get(), unused)
    }

    /// Whether only the lease's own reference remains.
    #[inline(always)]
    pub(crate) fn is_exhausted(&self) -> bool {
        self.live.get() == 1
    }

    /// Adds references to the lease.
    pub(crate) fn add_live(&self, live: u32) {
        self.live.set(self.live.get() + live);
    }

    /// Takes one reference and `cells` cells, and returns their address. Returns `None` and takes
    /// nothing if too few cells remain.
    #[inline(always)]
    pub(crate) fn next(&self, pool: &Pool, cells: usize) -> Option<SpanRef> {
        let cell = self.next.get() as usize;
        if cell + cells > self.end.get() as usize {
            return None;
        }
        self.live.set(self.live.get() - 1);
        self.next.set((cell + cells) as u32);
        self.write_hole(pool);
        Some(self.block.get().with_cell(cell))
    }

    /// Switches to newly claimed cells, taking the first `used` of them and one reference.
    pub(crate) fn extend(&self, pool: &Pool, block: SpanRef, cells: Cells, used: usize) {
        self.live.set(self.live.get() - 1);
        self.use_cells(pool, block, cells, used);
    }

    fn use_cells(&self, pool: &Pool, block: SpanRef, cells: Cells, used: usize) {
        self.block.set(block.with_cell(0));
        self.next.set((cells.first + used) as u32);
        self.end.set((cells.first + cells.count) as u32);
        self.write_hole(pool);
    }

    /// Marks the remaining cells as a hole.
    #[inline(always)]
    fn write_hole(&self, pool: &Pool) {
        let (block, unused) = (self.block.get(), self.unused());
        pool.block(block.block()).write_hole_of(block.generation(), unused);
    }

    fn unused(&self) -> Cells {
        let (next, end) = (self.next.get() as usize, self.end.get() as usize);
        Cells { first: next, count: end - next }
    }
}
