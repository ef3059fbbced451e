//! Allocates cells for an entry, and keeps the trace alive while they are written.
//!
//! ```text
//! the thread has a lease of the trace (lease.rs)  -> use the lease; no atomic operation
//! it has none, and the span is its current span   -> take a lease
//! otherwise -> one fetch_add on the root block's state (block.rs), or a continuation block
//! ```

use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::block::{
    Cells, ClaimRefusal, HEAD_CONTINUATION, HEAD_DEPTH, HEAD_ROOT, HEAD_TAIL,
};
use crate::recorder::memory::lease::{LEASED_CELLS, LEASED_LIVE};
use crate::recorder::memory::pool::{Pool, TraceEndHandler};
use crate::recorder::memory::sync::Ordering;
use crate::recorder::memory::thread::Thread;

/// The location claimed for an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Claim {
    /// The trace's root block, whose `live` count was incremented.
    pub(crate) root: u32,
    /// The block to write to, in its present generation, and the first of the cells.
    pub(crate) at: SpanRef,
}

/// The reason why no location could be claimed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClaimError {
    /// The trace has finished.
    Finished,
    /// The trace has reached its limit of blocks or open spans.
    TraceFull,
    /// No block is free.
    PoolEmpty,
}

/// A claim request.
#[derive(Clone, Copy)]
struct ClaimRequest {
    /// A span of the trace.
    within: SpanRef,
    /// The trace's root, according to that span's block.
    root: SpanRef,
    /// The number of cells: exact for an entry, an upper bound for a lease.
    cells: usize,
    /// The number of live references: one for an entry, more for a lease.
    live: u32,
}

impl Pool {
    /// Claims cells for an entry in the trace of `within`, which stays alive until
    /// [`release`](Self::release) is called with the returned root. With zero cells, it only takes
    /// the reference.
    #[inline]
    pub(crate) fn claim(
        &self,
        within: SpanRef,
        cells: usize,
        thread: &Thread,
        on_end: &impl TraceEndHandler,
    ) -> Result<Claim, ClaimError> {
        let lease = &thread.lease;
        if lease.covers(self, within) {
            return self.claim_leased(lease.root(), cells, thread);
        }
        let block = self.find(within).ok_or(ClaimError::Finished)?;
        let root = SpanRef(block.get(HEAD_ROOT));
        // A leased trace stays alive, so `within` still belonged to it when the root was read.
        if lease.is_of(self, root) {
            return self.claim_leased(root, cells, thread);
        }
        if cells > 0 && self.may_lease(thread, within) {
            self.lease(within, thread, on_end)?;
            return self.claim_leased(root, cells, thread);
        }
        let wanted = ClaimRequest { within, root, cells, live: 1 };
        let claimed = self.claim_shared(wanted, on_end)?;
        let location = match claimed {
            Cells::NONE if cells > 0 => self.claim_continuation(root, (cells, cells), 0, thread),
            claimed => Ok((root.block(), claimed)),
        };
        match location {
            Ok((block, claimed)) => {
                let at = self.block(block).address(block, claimed.first);
                Ok(Claim { root: root.block(), at })
            }
            Err(reason) => {
                self.release_shared(root.block(), 1, Cells::NONE, on_end);
                Err(reason)
            }
        }
    }

    /// Like [`claim`](Self::claim) for a root span whose trace is full, with `reserved` further blocks. It
    /// leases none of their cells, which other entries would then fill.
    #[cold]
    pub(crate) fn claim_reserved(
        &self,
        root: SpanRef,
        (cells, reserved): (usize, u64),
        thread: &Thread,
        on_end: &impl TraceEndHandler,
    ) -> Result<Claim, ClaimError> {
        let held = self.claim(root, 0, thread, on_end)?;

        match self.claim_continuation(root, (cells, cells), reserved, thread) {
            Ok((block, claimed)) => {
                Ok(Claim { root: held.root, at: self.block(block).address(block, claimed.first) })
            }
            Err(reason) => {
                self.release(held.root, thread, on_end);
                Err(reason)
            }
        }
    }

    /// Whether the thread has no lease and `span` is its current span.
    #[inline(always)]
    pub(crate) fn may_lease(&self, thread: &Thread, span: SpanRef) -> bool {
        thread.lease.is_none() && thread.current(self.number) == Some(span)
    }

    /// Leases the trace of `span` until the thread exits that span.
    pub(crate) fn lease(
        &self,
        span: SpanRef,
        thread: &Thread,
        on_end: &impl TraceEndHandler,
    ) -> Result<(), ClaimError> {
        let block = self.find(span).ok_or(ClaimError::Finished)?;
        let root = SpanRef(block.get(HEAD_ROOT));
        let wanted = ClaimRequest { within: span, root, cells: LEASED_CELLS, live: LEASED_LIVE };
        let cells = self.claim_shared(wanted, on_end)?;
        // If no cells are left, a continuation block is added on demand.
        thread.lease.begin(self, root, cells, thread.depth());
        Ok(())
    }

    /// Takes live references and claims cells in the root block: as many as wanted, or those that
    /// remain.
    #[inline(always)]
    fn claim_shared(
        &self,
        ClaimRequest { within, root, cells, live }: ClaimRequest,
        on_end: &impl TraceEndHandler,
    ) -> Result<Cells, ClaimError> {
        let live = u64::from(live);
        let needed = if live > 1 { 1 } else { cells };
        let block = self.block(within.block());
        let root_block = self.blocks().get(root.block() as usize).ok_or(ClaimError::Finished)?;
        let claimed = match root_block.claim(root.generation(), needed, cells, live) {
            Ok(claimed) => claimed,
            Err(ClaimRefusal::Finished) => return Err(ClaimError::Finished),
            Err(ClaimRefusal::TooManyOpen) => return Err(ClaimError::TraceFull),
            Err(ClaimRefusal::FinishedDuringClaim) => {
                self.release_shared(root.block(), live, Cells::NONE, on_end);
                return Err(ClaimError::Finished);
            }
        };
        // The trace of `root` is now pinned. But `within` may have finished before the root was
        // read, in which case this is the root of another trace.
        if block.state().generation() != within.generation() {
            root_block.write_hole(claimed);
            self.release_shared(root.block(), live, Cells::NONE, on_end);
            return Err(ClaimError::Finished);
        }
        Ok(claimed)
    }

    #[inline(always)]
    fn claim_leased(
        &self,
        root: SpanRef,
        cells: usize,
        thread: &Thread,
    ) -> Result<Claim, ClaimError> {
        let lease = &thread.lease;
        if lease.is_exhausted() {
            if !self.block(root.block()).hold(u64::from(LEASED_LIVE)) {
                return Err(ClaimError::TraceFull);
            }
            lease.add_live(LEASED_LIVE);
        }
        match lease.next(self, cells) {
            Some(at) => Ok(Claim { root: root.block(), at }),
            None => self.extend_lease(root, cells, thread),
        }
    }

    #[cold]
    fn extend_lease(
        &self,
        root: SpanRef,
        cells: usize,
        thread: &Thread,
    ) -> Result<Claim, ClaimError> {
        let root_block = self.block(root.block());
        // The remaining old cells are already marked as a hole.
        let wanted = cells + LEASED_CELLS;
        let location = match root_block.claim_more(cells, wanted) {
            Cells::NONE => self.claim_continuation(root, (cells, wanted), 0, thread),
            claimed => Ok((root.block(), claimed)),
        };
        let (block, claimed) = location?;
        let at = self.block(block).address(block, claimed.first);
        thread.lease.extend(self, at, claimed, cells);
        Ok(Claim { root: root.block(), at })
    }

    /// Claims cells in a continuation block, adding one if necessary. The trace may exceed its limit by
    /// `reserved` blocks.
    #[cold]
    fn claim_continuation(
        &self,
        root: SpanRef,
        (needed, wanted): (usize, usize),
        reserved: u64,
        thread: &Thread,
    ) -> Result<(u32, Cells), ClaimError> {
        let (root_block, list) = (self.block(root.block()), thread.number());
        let max_blocks = self.max_blocks_per_trace + reserved;
        loop {
            let tail = root_block.word(HEAD_TAIL).load(Ordering::Acquire);
            let tail_number = match u32::try_from(tail).unwrap_or(0) {
                0 => root.block(),
                number => number - 1,
            };
            let tail_block = self.block(tail_number);
            let depth = tail_block.get(HEAD_DEPTH) + 1;
            if tail != 0 && depth <= max_blocks {
                let cells = tail_block.claim_more(needed, wanted);
                if cells != Cells::NONE {
                    return Ok((tail_number, cells));
                }
            }
            if depth >= max_blocks {
                return Err(ClaimError::TraceFull);
            }
            let number = self.take(list).ok_or(ClaimError::PoolEmpty)?;
            let block = self.block(number);
            block.open(0);
            block.set(HEAD_ROOT, root.0);
            block.set(HEAD_CONTINUATION, 0);
            block.set(HEAD_DEPTH, depth);
            let new = u64::from(number + 1);
            let word = root_block.word(HEAD_TAIL);
            if word.compare_exchange(tail, new, Ordering::AcqRel, Ordering::Acquire).is_ok() {
                tail_block.word(HEAD_CONTINUATION).store(new, Ordering::Release);
            } else {
                // Another thread won the race.
                block.close();
                self.give_back(number, list);
            }
        }
    }

    /// Drops one live reference to the trace of block `root`. The last one finishes the trace.
    #[inline(always)]
    pub(crate) fn release(&self, root: u32, thread: &Thread, on_end: &impl TraceEndHandler) {
        if thread.lease.is_of_block(self, root) {
            thread.lease.give_back();
        } else {
            self.release_shared(root, 1, Cells::NONE, on_end);
        }
    }

    #[inline(always)]
    fn release_shared(&self, root: u32, live: u64, unused: Cells, on_end: &impl TraceEndHandler) {
        if let Some(state) = self.block(root).release(live, unused) {
            on_end.ended(root, state);
        }
    }

    /// Returns the unused part of the thread's lease.
    #[inline(never)]
    pub(crate) fn end_lease(&self, thread: &Thread, on_end: &impl TraceEndHandler) {
        let (root, live, unused) = thread.lease.end();
        self.release_shared(root.block(), u64::from(live), unused, on_end);
    }
}
