//! Parks finished, unkept traces that other traces may still link to.
//!
//! A ReadIndex round finishes before the reads that waited for it, and a batch leader before the
//! reads batched with it. Whether to keep such a trace is known only when those finish. A trace
//! whose context was requested therefore stays in a ring buffer until newer ones evict it. So does a
//! fragment of another process's trace, which that process may still keep.
//!
//! A large trace advances the ring by several slots, so parked traces never hold more than
//! [`BLOCKS_PER_SLOT`] blocks per slot. Otherwise they could hold the whole pool, after which no trace
//! would start, and so none would finish and evict them.

use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::block::{HEAD_PARKED, HEAD_ROOT};
use crate::recorder::memory::pool::Pool;
use crate::recorder::memory::sync::{AtomicU64, Ordering};

/// The number of blocks that one slot of the ring accounts for. With a slot for every eight blocks of
/// the pool, parked traces hold at most half of it.
#[cfg(not(loom))]
pub(crate) const BLOCKS_PER_SLOT: usize = 4;

/// A ring buffer of recently finished traces.
pub(crate) struct Parked {
    /// The root addresses. Some are stale, because their trace has been taken.
    ring: Box<[AtomicU64]>,
    next: AtomicU64,
}

impl Parked {
    pub(crate) fn new(slots: usize) -> Self {
        Parked {
            ring: (0..slots.max(1)).map(|_| AtomicU64::new(0)).collect(),
            next: AtomicU64::new(0),
        }
    }

    /// Parks a finished trace. Returns the root block of the trace that it evicts.
    pub(crate) fn put(&self, pool: &Pool, root: SpanRef) -> Option<u32> {
        pool.block(root.block()).word(HEAD_PARKED).store(root.0, Ordering::Release);
        self.advance(pool, root.0)
    }

    /// Stores `root` in the next slot, or zero to leave it empty. Returns the root block of the trace
    /// that this evicts.
    pub(crate) fn advance(&self, pool: &Pool, root: u64) -> Option<u32> {
        let slot = self.next.fetch_add(1, Ordering::Relaxed) as usize % self.ring.len();
        let old = self.ring[slot].swap(root, Ordering::AcqRel);
        (old != 0 && take(pool, SpanRef(old))).then(|| SpanRef(old).block())
    }

    /// Iterates over the parked roots. A root's header is valid only if
    /// [`take_trace_of`](Self::take_trace_of) succeeds after it was read.
    #[cfg(not(loom))]
    pub(crate) fn roots(&self, pool: &Pool) -> impl Iterator<Item = SpanRef> {
        let roots = self.ring.iter().map(|root| SpanRef(root.load(Ordering::Acquire)));
        roots.filter(|root| root.0 != 0 && pool.block(root.block()).get(HEAD_PARKED) == root.0)
    }

    /// Removes the parked trace that contains `span`, and returns its root block.
    pub(crate) fn take_trace_of(&self, pool: &Pool, span: SpanRef) -> Option<u32> {
        let block = pool.blocks().get(span.block() as usize)?;
        let root = SpanRef(block.get(HEAD_ROOT));
        if root.block() == span.block() && root.generation() != span.generation() {
            return None;
        }
        if root.block() != span.block() && block.state().generation() != span.generation() {
            return None;
        }
        take(pool, root).then(|| root.block())
    }
}

/// Unparks a trace. Returns `true` if it was parked; the caller then owns it exclusively.
fn take(pool: &Pool, root: SpanRef) -> bool {
    let Some(block) = pool.blocks().get(root.block() as usize) else { return false };
    let word = block.word(HEAD_PARKED);
    word.compare_exchange(root.0, 0, Ordering::AcqRel, Ordering::Relaxed).is_ok()
}
