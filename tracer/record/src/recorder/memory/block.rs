//! A block: the fixed-size buffer that holds one trace, and its lock-free ownership protocol.
//!
//! A block is 32 cells of 64 bytes. The first two are the header; the rest hold consecutive entries
//! (spans, events, links, ...). The header word [`HEAD_STATE`] is
//!
//! ```text
//! generation:39 | open:1 | live:12 | next:12
//! ```
//!
//! where `next` is the first free cell and `live` is a reference count of the trace's open spans
//! and current writers. A single `fetch_add` therefore claims cells, prevents reuse of the block,
//! and reveals whether the block still belonged to the intended trace. The thread that takes `live`
//! to zero closes the block in the same step and owns it exclusively. No block is tied to a thread:
//! any thread may finish a trace, and threads may come and go.
//!
//! Every word is atomic, so a reader of an open trace sees old or new words, never undefined
//! behaviour. It compares generations to discard torn reads. There is no `unsafe` here, and
//! `tests/loom` model-checks every interleaving of this file.

use crate::recorder::memory::address::{GENERATION_MASK, SpanRef};
use crate::recorder::memory::entry::{EntryKind, Tag};
use crate::recorder::memory::scratch::LocalWord;
use crate::recorder::memory::sync::{AtomicU64, Ordering, fence};

/// Words of 8 bytes in a cell.
pub(crate) const CELL_WORDS: usize = 8;
/// Cells of a block.
#[cfg(not(loom))]
pub(crate) const CELLS: usize = 32;
/// Kept small for model checking.
#[cfg(loom)]
pub(crate) const CELLS: usize = 4;
const WORDS: usize = CELLS * CELL_WORDS;
/// The first cell of an entry.
pub(crate) const FIRST_CELL: usize = 2;
/// The most cells that one entry may have.
pub(crate) const MAX_CELLS: usize = CELLS - FIRST_CELL;
/// The size of a block, in bytes.
pub(crate) const BLOCK_BYTES: usize = WORDS * 8;

/// The ownership state; see the module docs.
pub(crate) const HEAD_STATE: usize = 0;
/// The address of the root span. Also set in continuation blocks.
pub(crate) const HEAD_ROOT: usize = 1;
/// The upper half of the trace id, if it is not made from the root's address.
pub(crate) const HEAD_TRACE_HIGH: usize = 2;
/// The lower half; both zero for a trace that begins here.
pub(crate) const HEAD_TRACE_LOW: usize = 3;
/// The next continuation block, plus one; zero for none.
pub(crate) const HEAD_CONTINUATION: usize = 4;
/// In a root block: the block being written, plus one; zero for the root block itself.
pub(crate) const HEAD_TAIL: usize = 5;
/// The next block in whatever list this one is in, plus one.
pub(crate) const HEAD_LIST: usize = 6;
/// The list of finished traces that share this trace's sampling decision: its first block, plus
/// one.
pub(crate) const HEAD_ATTACHED: usize = 7;
/// The reasons to keep the trace, and other flags; see `rules/reasons.rs`.
pub(crate) const HEAD_FLAGS: usize = 8;
/// The root's address while the finished trace is parked, else zero.
pub(crate) const HEAD_PARKED: usize = 9;
/// The number of spans, events and links dropped for lack of space.
pub(crate) const HEAD_DROPPED: usize = 10;
/// The generation of the last trace that was kept from this block, plus one. Outlives the trace.
pub(crate) const HEAD_KEPT: usize = 11;
/// The span that handed off the root, if it belongs to this recorder.
pub(crate) const HEAD_FOLLOWS: usize = 12;
/// The id of the root's remote parent, as received.
pub(crate) const HEAD_REMOTE_PARENT: usize = 13;
/// The index of this block within its trace.
pub(crate) const HEAD_DEPTH: usize = 14;
/// In a finished trace's root block: the first cell that is free.
pub(crate) const HEAD_USED: usize = 15;

const NEXT_BITS: u32 = 12;
const LIVE_SHIFT: u32 = NEXT_BITS;
const OPEN_SHIFT: u32 = 24;
const GENERATION_SHIFT: u32 = 25;
const COUNT_MASK: u64 = (1 << NEXT_BITS) - 1;
const LIVE_ONE: u64 = 1 << LIVE_SHIFT;
const OPEN: u64 = 1 << OPEN_SHIFT;
/// The limit on `live`. It leaves ample headroom below overflow for concurrent increments.
const MAX_LIVE: u64 = 3000;

/// The ownership state word of a block.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct State(u64);

impl State {
    #[inline]
    pub(crate) fn generation(self) -> u64 {
        self.0 >> GENERATION_SHIFT
    }

    #[inline]
    pub(crate) fn is_open(self) -> bool {
        self.0 & OPEN != 0
    }

    #[inline]
    pub(crate) fn live(self) -> u64 {
        self.0 >> LIVE_SHIFT & COUNT_MASK
    }

    /// The first free cell. It may exceed the block's size after an oversubscribed claim.
    #[inline]
    pub(crate) fn next(self) -> usize {
        (self.0 & COUNT_MASK) as usize
    }

    #[inline]
    fn is_of(self, generation: u64) -> bool {
        self.is_open() && self.generation() == generation
    }
}

/// The reason why a claim failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClaimRefusal {
    /// The trace has finished.
    Finished,
    /// The trace finished during the claim. The block may already belong to another trace, and its
    /// `live` count was incremented: the caller must call [`Block::release`].
    FinishedDuringClaim,
    /// The `live` count is at its limit.
    TooManyOpen,
}

/// Cells that were claimed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cells {
    /// The first cell.
    pub(crate) first: usize,
    /// The number of cells: at least as many as needed, or zero if the block is full.
    pub(crate) count: usize,
}

impl Cells {
    pub(crate) const NONE: Cells = Cells { first: 0, count: 0 };
}

/// 2 KiB of words.
#[repr(align(64))]
pub(crate) struct Block {
    words: [AtomicU64; WORDS],
}

impl Block {
    #[cfg(loom)]
    pub(crate) fn new() -> Self {
        Block { words: std::array::from_fn(|_| AtomicU64::new(0)) }
    }

    /// Returns the word at `index`, which is `cell * CELL_WORDS + n`.
    #[inline(always)]
    pub(crate) fn word(&self, index: usize) -> &AtomicU64 {
        // The mask changes no valid index, and eliminates the bounds check.
        &self.words[index & (WORDS - 1)]
    }

    #[inline(always)]
    pub(crate) fn get(&self, index: usize) -> u64 {
        self.word(index).load(Ordering::Relaxed)
    }

    #[inline(always)]
    pub(crate) fn set(&self, index: usize, value: u64) {
        self.word(index).store(value, Ordering::Relaxed);
    }

    /// The words of a cell.
    #[inline(always)]
    pub(crate) fn cell(&self, cell: usize) -> &[AtomicU64; CELL_WORDS] {
        // As above, the mask changes nothing.
        &self.words.as_chunks().0[cell & (CELLS - 1)]
    }

    /// Returns the words from index `first` up to cell `end`; empty if out of range.
    #[inline(always)]
    pub(crate) fn words(&self, first: usize, end: usize) -> &[AtomicU64] {
        self.words.get(first..end * CELL_WORDS).unwrap_or_default()
    }

    /// Copies thread-local words into the block, starting at `index`.
    #[inline]
    pub(crate) fn copy_in(&self, index: usize, words: &[LocalWord]) {
        let places = self.words.get(index..).unwrap_or_default();
        for (place, word) in places.iter().zip(words) {
            place.store(word.load(Ordering::Relaxed), Ordering::Relaxed);
        }
    }

    #[inline(always)]
    pub(crate) fn state(&self) -> State {
        State(self.word(HEAD_STATE).load(Ordering::Acquire))
    }

    /// Opens an unowned block for a trace whose first entry takes `cells`, and returns its
    /// generation.
    ///
    /// It starts with one live reference: the root span, or the trace itself in a continuation
    /// block.
    #[inline]
    pub(crate) fn open(&self, cells: usize) -> u64 {
        let word = self.word(HEAD_STATE);
        let mut old = word.load(Ordering::Relaxed);
        loop {
            // Late writers of an older trace may be incrementing and decrementing `live`, so add to
            // it instead of overwriting it. Their additions to `next` are invalid, so reset that.
            let new = (old & !COUNT_MASK | OPEN) + LIVE_ONE + (FIRST_CELL + cells) as u64;
            match word.compare_exchange_weak(old, new, Ordering::AcqRel, Ordering::Relaxed) {
                Ok(_) => break,
                Err(now) => old = now,
            }
        }
        // A reader that sees a word of the new trace must also see that the old one has finished.
        fence(Ordering::Release);
        State(old).generation()
    }

    /// Adds `live` references if the block still belongs to `generation`, and claims between
    /// `needed` and `wanted` cells.
    ///
    /// The trace stays alive until as many are passed to [`release`](Self::release), even if the
    /// block is full.
    #[inline(always)]
    pub(crate) fn claim(
        &self,
        generation: u64,
        needed: usize,
        wanted: usize,
        live: u64,
    ) -> Result<Cells, ClaimRefusal> {
        let word = self.word(HEAD_STATE);
        // Reject most late claims here, without disturbing the current owner.
        let seen = State(word.load(Ordering::Relaxed));
        if !seen.is_of(generation) {
            return Err(ClaimRefusal::Finished);
        }
        if seen.live() >= MAX_LIVE {
            return Err(ClaimRefusal::TooManyOpen);
        }
        let count = granted(seen, needed, wanted);
        let old = State(word.fetch_add(live * LIVE_ONE + count as u64, Ordering::AcqRel));
        let cells = clip_to_block(old, needed, count);
        if !old.is_of(generation) {
            if old.is_open() {
                // These cells now belong to a trace that will not fill them.
                self.write_hole(cells);
            }
            return Err(ClaimRefusal::FinishedDuringClaim);
        }
        Ok(cells)
    }

    /// Claims cells in a block that the caller knows to belong to its live trace.
    pub(crate) fn claim_more(&self, needed: usize, wanted: usize) -> Cells {
        let word = self.word(HEAD_STATE);
        match granted(State(word.load(Ordering::Relaxed)), needed, wanted) {
            0 => Cells::NONE,
            count => {
                let old = State(word.fetch_add(count as u64, Ordering::AcqRel));
                clip_to_block(old, needed, count)
            }
        }
    }

    /// Adds `live` references to a trace known to be alive. Returns `false` at the limit.
    pub(crate) fn hold(&self, live: u64) -> bool {
        let word = self.word(HEAD_STATE);
        if State(word.load(Ordering::Relaxed)).live() >= MAX_LIVE {
            return false;
        }
        word.fetch_add(live * LIVE_ONE, Ordering::AcqRel);
        true
    }

    /// Drops `live` references, and returns the `unused` cells if they were the last ones claimed.
    ///
    /// If no reference remains, the block is closed in the same step. The caller then owns it
    /// exclusively and gets its final state.
    #[inline(always)]
    pub(crate) fn release(&self, live: u64, unused: Cells) -> Option<State> {
        let word = self.word(HEAD_STATE);
        let mut old = word.load(Ordering::Relaxed);
        loop {
            let are_last = unused.count > 0 && State(old).next() == unused.first + unused.count;
            let given_back = if are_last { unused.count as u64 } else { 0 };
            let rest = old - given_back;
            let ends = State(old).live() == live && State(old).is_open();
            let new = if ends { closed(old) } else { rest - live * LIVE_ONE };
            match word.compare_exchange_weak(old, new, Ordering::AcqRel, Ordering::Relaxed) {
                Ok(_) => return ends.then_some(State(rest)),
                Err(now) => old = now,
            }
        }
    }

    /// Closes a continuation block of a finished trace.
    pub(crate) fn close(&self) {
        let word = self.word(HEAD_STATE);
        let mut old = word.load(Ordering::Relaxed);
        loop {
            // Preserve the references of late writers, which will still drop them.
            let late_writers = (old & (COUNT_MASK << LIVE_SHIFT)) - LIVE_ONE;
            let new = closed(old) | late_writers;
            match word.compare_exchange_weak(old, new, Ordering::AcqRel, Ordering::Relaxed) {
                Ok(_) => return,
                Err(now) => old = now,
            }
        }
    }

    /// Marks cells of the current trace as empty. The caller must hold a live reference.
    #[inline(always)]
    pub(crate) fn write_hole(&self, cells: Cells) {
        self.write_hole_of(State(self.get(HEAD_STATE)).generation(), cells);
    }

    /// Marks cells as empty, for a caller that knows the generation.
    #[inline(always)]
    pub(crate) fn write_hole_of(&self, generation: u64, cells: Cells) {
        if cells.count > 0 {
            let tag = Tag::new(generation, EntryKind::Hole, cells.count, 0);
            self.word(cells.first * CELL_WORDS).store(tag.0, Ordering::Release);
        }
    }

    /// The address of a cell of this block, which is number `block`, in its present generation.
    #[inline]
    pub(crate) fn address(&self, block: u32, cell: usize) -> SpanRef {
        SpanRef::new(State(self.get(HEAD_STATE)).generation(), block, cell)
    }
}

/// Returns the state after the last reference is dropped: the next generation, closed and empty.
#[inline]
fn closed(state: u64) -> u64 {
    ((State(state).generation() + 1) & GENERATION_MASK) << GENERATION_SHIFT
}

/// Returns the number of cells available, up to `wanted`; zero if fewer than `needed` remain.
#[inline(always)]
fn granted(state: State, needed: usize, wanted: usize) -> usize {
    match CELLS.checked_sub(state.next()) {
        Some(left) if left >= needed => left.min(wanted),
        Some(_) | None => 0,
    }
}

/// Clips a claim of `count` cells at `old.next()` to the block, since other claims may have come
/// first.
#[inline(always)]
fn clip_to_block(old: State, needed: usize, count: usize) -> Cells {
    match granted(old, needed, count) {
        0 => Cells::NONE,
        count => Cells { first: old.next(), count },
    }
}
