//! Copies a trace out of its blocks.
//!
//! The reader owns a finished trace exclusively. An open trace may grow during the copy, or finish
//! and have its blocks reused. As with a seqlock, the copy is valid only if the generation is the
//! same before and after. The generation changes before any word of a later trace is written
//! ([`Block::open`](crate::recorder::memory::block::Block::open) has the matching release fence),
//! so a torn copy is detected. `tests/loom` model-checks this.

use std::collections::BTreeMap;

use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::block::{CELL_WORDS, CELLS, FIRST_CELL, HEAD_ROOT, HEAD_USED};
use crate::recorder::memory::entry::{START, Tag};
use crate::recorder::memory::pool::Pool;
use crate::recorder::memory::sync::{Ordering, fence};

/// A trace's blocks, copied.
pub(crate) struct TraceCopy {
    pub(crate) root: SpanRef,
    pub(crate) head: [u64; FIRST_CELL * CELL_WORDS],
    pub(crate) blocks: Vec<BlockCopy>,
    /// The generation of each continuation block, by its number.
    generations: BTreeMap<u32, u64>,
}

/// A copy of one block, with its generation at that time.
pub(crate) struct BlockCopy {
    pub(crate) number: u32,
    pub(crate) generation: u64,
    used: usize,
    words: Vec<u64>,
}

/// Copies a finished trace that the caller owns exclusively.
pub(crate) fn copy_finished(pool: &Pool, root_block: u32) -> TraceCopy {
    let root = SpanRef(pool.block(root_block).get(HEAD_ROOT));
    let used = pool.block(root_block).get(HEAD_USED) as usize;
    copy(pool, root, used)
}

/// Copies an open trace. Returns `None` if it finished before the copy was complete.
pub(crate) fn copy_open(pool: &Pool, root_block: u32) -> Option<TraceCopy> {
    let block = pool.block(root_block);
    let before = block.state();
    let root = SpanRef(block.get(HEAD_ROOT));
    // A continuation block is copied with its root block.
    if !before.is_open() || root.block() != root_block || root.generation() != before.generation() {
        return None;
    }
    let copied = copy(pool, root, before.next().min(CELLS));
    fence(Ordering::Acquire);
    let after = block.state();
    (after.is_open() && after.generation() == before.generation()).then_some(copied)
}

/// Copies a finished trace that waits for the collector, which the caller is. Returns `None` if it does not.
#[cfg(not(loom))]
pub(crate) fn copy_queued(pool: &Pool, root: SpanRef) -> Option<TraceCopy> {
    use crate::recorder::memory::address::GENERATION_MASK;

    // Closing the block has advanced its generation. The collector clears the size of a trace that it takes.
    let block = pool.blocks().get(root.block() as usize)?;
    let before = block.state();
    let used = block.get(HEAD_USED) as usize;
    let is_next_generation = before.generation() == (root.generation() + 1) & GENERATION_MASK;
    if before.is_open() || !is_next_generation || used == 0 {
        return None;
    }

    let copied = copy(pool, root, used);
    fence(Ordering::Acquire);
    let after = block.state();
    (!after.is_open() && after.generation() == before.generation()).then_some(copied)
}

/// Returns the root span of the open trace that begins in this block, and its start time in ticks.
///
/// A block opens before its root span is written. Until the span's tag is published, the start time is
/// zero or that of an earlier trace, so there is no result.
pub(crate) fn open_root(pool: &Pool, root_block: u32) -> Option<(SpanRef, u64)> {
    let block = pool.block(root_block);
    let state = block.state();
    let root = SpanRef(block.get(HEAD_ROOT));
    if !state.is_open() || root.block() != root_block || root.generation() != state.generation() {
        return None;
    }

    let at = FIRST_CELL * CELL_WORDS;
    let tag = Tag(block.word(at).load(Ordering::Acquire));
    let is_published = tag.generation() == root.generation() && tag.cells() > 0;
    is_published.then(|| (root, block.get(at + START)))
}

/// Copies the blocks without validation. The caller must own the trace or validate the copy
/// afterwards.
pub(crate) fn copy(pool: &Pool, root: SpanRef, used: usize) -> TraceCopy {
    let root_block = pool.block(root.block());
    let head = std::array::from_fn(|word| root_block.get(word));
    let blocks = pool.chain(root.block()).map(|number| {
        let block = pool.block(number);
        let (generation, used) = if number == root.block() {
            (root.generation(), used)
        } else {
            let state = block.state();
            (state.generation(), state.next().min(CELLS))
        };
        // Acquire the tags first: an entry is written before its tag is published.
        let tags: Vec<u64> =
            (0..used).map(|cell| block.word(cell * CELL_WORDS).load(Ordering::Acquire)).collect();
        let mut words: Vec<u64> = (0..used * CELL_WORDS).map(|word| block.get(word)).collect();
        for (cell, tag) in tags.into_iter().enumerate() {
            words[cell * CELL_WORDS] = tag;
        }
        BlockCopy { number, generation, used, words }
    });

    let blocks: Vec<BlockCopy> = blocks.collect();
    let generations = blocks.iter().skip(1).map(|block| (block.number, block.generation)).collect();
    TraceCopy { root, head, blocks, generations }
}

impl TraceCopy {
    /// Returns the full address of a span of this trace, given its location.
    pub(crate) fn address(&self, place: SpanRef) -> SpanRef {
        let generation = self.generations.get(&place.block()).copied();
        place.in_generation(generation.unwrap_or(self.root.generation()))
    }
}

impl BlockCopy {
    /// The entries of the block: their first cell, tag and words.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (usize, Tag, &[u64])> {
        let mut cell = FIRST_CELL;
        std::iter::from_fn(move || {
            let start = cell * CELL_WORDS;
            let tag = Tag(*self.words.get(start)?);
            let is_complete = tag.generation() == self.generation
                && tag.cells() > 0
                && cell + tag.cells() <= self.used;
            if !is_complete {
                // Not published yet, so later entries cannot be located.
                return None;
            }
            let words = self.words.get(start..start + tag.cells() * CELL_WORDS)?;
            cell += tag.cells();
            Some((cell - tag.cells(), tag, words))
        })
    }
}
