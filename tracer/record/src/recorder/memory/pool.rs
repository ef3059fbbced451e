//! The preallocated block pool and its free lists.
//!
//! Free blocks are kept in several LIFO lists, so a thread reuses the block that is still in its
//! cache. Each list is a Treiber stack (IBM RJ 5118, 1986) whose head has a version counter against
//! the ABA problem. A thread whose list is empty steals from the others. If all are empty,
//! it takes a block that was never used, or else fails without blocking.

use std::sync::atomic::AtomicUsize;

use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::block::{
    Block, HEAD_ATTACHED, HEAD_CONTINUATION, HEAD_DEPTH, HEAD_DROPPED, HEAD_FLAGS, HEAD_FOLLOWS,
    HEAD_LIST, HEAD_PARKED, HEAD_REMOTE_PARENT, HEAD_ROOT, HEAD_TAIL, HEAD_TRACE_HIGH,
    HEAD_TRACE_LOW, State,
};
use crate::recorder::memory::blocks::Blocks;
use crate::recorder::memory::sync::{AtomicU64, Ordering};

/// The number of free lists.
#[cfg(not(loom))]
pub(crate) const LISTS: usize = 16;
#[cfg(loom)]
pub(crate) const LISTS: usize = 1;

/// The blocks beyond the limit of a trace that only the fields of its root span may take: one for any field,
/// and one for an error.
pub(crate) const RESERVED_BLOCKS: u64 = 2;

/// A free list head: `count:32 | first block + 1:32`. Padded to two cache lines against false
/// sharing.
#[repr(align(128))]
struct FreeList(AtomicU64);

/// The block pool of one recorder.
pub(crate) struct Pool {
    /// The recorder's number, which distinguishes the pools of a process.
    pub(crate) number: u32,
    blocks: Blocks,
    /// The number of blocks that have ever been in use or in a list. The others take no memory yet.
    issued: AtomicUsize,
    free: Box<[FreeList; LISTS]>,
    /// The most blocks that one trace may have, without the [`RESERVED_BLOCKS`].
    pub(crate) max_blocks_per_trace: u64,
}

/// The callback for a finished trace, which the caller of [`Pool::release`] then owns exclusively.
pub(crate) trait TraceEndHandler {
    fn ended(&self, root: u32, state: State);
}

impl Pool {
    /// Returns a pool that has all its memory, so that recording causes no page fault.
    pub(crate) fn new(number: u32, blocks: usize, max_blocks_per_trace: usize) -> Self {
        let pool = Pool {
            issued: AtomicUsize::new(blocks),
            ..Pool::growing(number, blocks, max_blocks_per_trace)
        };
        for number in (0..blocks as u32).rev() {
            pool.give_back(number, number as usize * LISTS / blocks);
        }
        pool
    }

    /// Returns a pool that takes the memory of a block only when all earlier ones are in use.
    pub(crate) fn growing(number: u32, blocks: usize, max_blocks_per_trace: usize) -> Self {
        Pool {
            number,
            blocks: Blocks::new(blocks),
            issued: AtomicUsize::new(0),
            free: Box::new(std::array::from_fn(|_| FreeList(AtomicU64::new(0)))),
            max_blocks_per_trace: max_blocks_per_trace as u64,
        }
    }

    /// Returns the number of blocks that take memory. They have the lowest numbers.
    pub(crate) fn issued(&self) -> usize {
        self.issued.load(Ordering::Relaxed)
    }

    pub(crate) fn len(&self) -> usize {
        self.blocks.len()
    }

    /// All blocks by number.
    #[inline(always)]
    pub(crate) fn blocks(&self) -> &[Block] {
        &self.blocks
    }

    /// Returns a block by number, which must belong to this pool.
    #[inline(always)]
    pub(crate) fn block(&self, number: u32) -> &Block {
        &self.blocks[number as usize]
    }

    /// Returns the block of an address, or `None` if the address is invalid or stale.
    #[inline(always)]
    pub(crate) fn find(&self, address: SpanRef) -> Option<&Block> {
        let block = self.blocks.get(address.block() as usize)?;
        (block.state().generation() == address.generation()).then_some(block)
    }

    /// Takes a free block, preferably from list `list`.
    #[inline]
    pub(crate) fn take(&self, list: usize) -> Option<u32> {
        (0..LISTS).find_map(|step| self.pop((list + step) % LISTS)).or_else(|| self.issue())
    }

    #[cold]
    fn issue(&self) -> Option<u32> {
        let next = |issued: usize| (issued < self.len()).then_some(issued + 1);
        let number = self.issued.try_update(Ordering::Relaxed, Ordering::Relaxed, next).ok()?;
        Some(number as u32)
    }

    #[inline]
    fn pop(&self, list: usize) -> Option<u32> {
        let head = &self.free[list].0;
        let mut old = head.load(Ordering::Acquire);
        loop {
            let number = (old as u32).checked_sub(1)?;
            let next = self.block(number).get(HEAD_LIST);
            let new = (old >> 32).wrapping_add(1) << 32 | next;
            match head.compare_exchange_weak(old, new, Ordering::AcqRel, Ordering::Acquire) {
                Ok(_) => return Some(number),
                Err(now) => old = now,
            }
        }
    }

    /// Pushes a closed, unowned block onto a free list.
    #[inline]
    pub(crate) fn give_back(&self, number: u32, list: usize) {
        let head = &self.free[list % LISTS].0;
        let block = self.block(number);
        let mut old = head.load(Ordering::Relaxed);
        loop {
            block.set(HEAD_LIST, u64::from(old as u32));
            let new = (old >> 32).wrapping_add(1) << 32 | u64::from(number + 1);
            match head.compare_exchange_weak(old, new, Ordering::AcqRel, Ordering::Relaxed) {
                Ok(_) => return,
                Err(now) => old = now,
            }
        }
    }

    /// Opens a block for a new trace, whose root span takes the first `cells` and one live
    /// reference.
    #[inline]
    pub(crate) fn open(&self, list: usize, cells: usize) -> Option<SpanRef> {
        let number = self.take(list)?;
        let block = self.block(number);
        let generation = block.open(cells);
        let root = SpanRef::new(generation, number, crate::recorder::memory::block::FIRST_CELL);
        block.set(HEAD_ROOT, root.0);
        for word in [
            HEAD_TRACE_HIGH,
            HEAD_TRACE_LOW,
            HEAD_CONTINUATION,
            HEAD_TAIL,
            HEAD_ATTACHED,
            HEAD_FLAGS,
            HEAD_PARKED,
            HEAD_DROPPED,
            HEAD_FOLLOWS,
            HEAD_REMOTE_PARENT,
            HEAD_DEPTH,
        ] {
            block.set(word, 0);
        }
        Some(root)
    }

    /// Iterates over the blocks of a trace, root block first. The caller must own the trace or
    /// validate its generation afterwards.
    #[inline]
    pub(crate) fn chain(&self, root: u32) -> impl Iterator<Item = u32> {
        let mut next = Some(root);
        // The bound protects a reader of a trace that changes concurrently.
        std::iter::from_fn(move || {
            let number = next?;
            let block = self.blocks.get(number as usize)?;
            let continues = block.word(HEAD_CONTINUATION).load(Ordering::Acquire);
            next = u32::try_from(continues).ok().and_then(|number| number.checked_sub(1));
            Some(number)
        })
        .take((self.max_blocks_per_trace + RESERVED_BLOCKS) as usize)
    }

    /// Iterates over the root blocks of the finished traces attached to `root`.
    #[inline]
    pub(crate) fn attached(&self, root: u32) -> impl Iterator<Item = u32> {
        let mut next = self.block(root).get(HEAD_ATTACHED);
        std::iter::from_fn(move || {
            let number = u32::try_from(next).ok()?.checked_sub(1)?;
            next = self.block(number).get(HEAD_LIST);
            Some(number)
        })
        .take(self.blocks.len())
    }

    /// Frees the blocks of a finished trace and of the traces attached to it.
    #[inline]
    pub(crate) fn recycle(&self, root: u32, list: usize) {
        let mut attached = self.block(root).get(HEAD_ATTACHED);
        self.recycle_chain(root, list);
        while let Some(number) =
            u32::try_from(attached).ok().and_then(|number| number.checked_sub(1))
        {
            attached = self.block(number).get(HEAD_LIST);
            self.recycle(number, list);
        }
    }

    #[inline]
    fn recycle_chain(&self, root: u32, list: usize) {
        let mut continues = self.block(root).get(HEAD_CONTINUATION);
        while let Some(number) =
            u32::try_from(continues).ok().and_then(|number| number.checked_sub(1))
        {
            let block = self.block(number);
            continues = block.get(HEAD_CONTINUATION);
            block.close();
            self.give_back(number, list);
        }
        self.give_back(root, list);
    }

    /// Returns the number of allocated blocks. Exact only while nothing is being recorded.
    pub(crate) fn in_use(&self) -> usize {
        let free: usize = (0..LISTS).map(|list| self.length(list)).sum();
        self.issued().saturating_sub(free)
    }

    fn length(&self, list: usize) -> usize {
        let mut next = u64::from(self.free[list].0.load(Ordering::Acquire) as u32);
        let mut length = 0;
        while let Some(number) = (next as u32).checked_sub(1).filter(|_| length < self.len()) {
            next = self.block(number).get(HEAD_LIST);
            length += 1;
        }
        length
    }
}
