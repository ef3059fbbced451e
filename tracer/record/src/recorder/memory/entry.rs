//! The layout of the entries that follow a block's header.
//!
//! Each entry occupies whole cells and starts with a [`Tag`], which is written last. A tag with the
//! block's current generation means that the entry is complete.
//!
//! | word | span | event | record | link | marks |
//! |---|---|---|---|---|---|
//! | 0 | tag | tag | tag | tag | tag |
//! | 1 | state | callsite | callsite of the span | flags | count |
//! | 2 | start | span | span | span | span |
//! | 3 | end | time | fields ... | trace id, high | time of the first |
//! | 4 | first entry, longest poll | fields ... | | trace id, low | marks ... |
//! | 5 | busy time | | | span id | |
//! | 6 | task, flags | | | kind, as a text field | |
//! | 7 | wake-up | | | | |
//! | 8 | fields ... | | | | |
//!
//! So a span takes one cell, which is one cache line, and up to eight small fields another.
//! `Span::record` adds a *record* instead of changing the span: two threads may do it at once.

use crate::recorder::memory::address::{GENERATION_BITS, LOCATION_BITS, SpanRef};
use crate::recorder::memory::block::CELL_WORDS;

/// A span's [`SpanState`].
pub(crate) const SPAN_STATE: usize = 1;
pub(crate) const START: usize = 2;
pub(crate) const END: usize = 3;
/// The four words of a span's polls, which `polls/words.rs` describes.
pub(crate) const POLL_TIMES: usize = 4;
pub(crate) const BUSY: usize = 5;
pub(crate) const POLL_STATE: usize = 6;
pub(crate) const WAKE_UP: usize = 7;
/// The words of a span before its fields.
pub(crate) const SPAN_WORDS: usize = 8;
/// The callsite of an event or record, the flags of a link, or the number of marks.
pub(crate) const CALLSITE: usize = 1;
/// In entries other than spans, the word with the address of the owning span.
pub(crate) const SPAN: usize = 2;
pub(crate) const EVENT_TIME: usize = 3;
pub(crate) const EVENT_WORDS: usize = 4;
pub(crate) const RECORD_WORDS: usize = 3;
pub(crate) const LINK_TRACE_HIGH: usize = 3;
pub(crate) const LINK_TRACE_LOW: usize = 4;
pub(crate) const LINK_SPAN: usize = 5;
pub(crate) const LINK_WORDS: usize = 6;

/// The type of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntryKind {
    Span,
    Event,
    Record,
    Link,
    /// Cells that were claimed but hold no entry.
    Hole,
}

const KIND_BITS: u32 = 3;
const CELLS_BITS: u32 = 6;
const WORDS_BITS: u32 = 16;

/// The first word of an entry: `generation:39 | kind:3 | cells:6 | words:16`, where `words` counts
/// those after the fixed ones.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Tag(pub(crate) u64);

impl Tag {
    #[inline(always)]
    pub(crate) fn new(generation: u64, kind: EntryKind, cells: usize, words: usize) -> Self {
        let kind = match kind {
            EntryKind::Span => 1,
            EntryKind::Event => 2,
            EntryKind::Record => 3,
            EntryKind::Link => 4,
            EntryKind::Hole => 6,
        };
        Tag(generation << (64 - GENERATION_BITS)
            | kind << (CELLS_BITS + WORDS_BITS)
            | (cells as u64) << WORDS_BITS
            | words as u64)
    }

    #[inline]
    pub(crate) fn generation(self) -> u64 {
        self.0 >> (64 - GENERATION_BITS)
    }

    #[inline]
    pub(crate) fn kind(self) -> Option<EntryKind> {
        match self.0 >> (CELLS_BITS + WORDS_BITS) & ((1 << KIND_BITS) - 1) {
            1 => Some(EntryKind::Span),
            2 => Some(EntryKind::Event),
            3 => Some(EntryKind::Record),
            4 => Some(EntryKind::Link),
            6 => Some(EntryKind::Hole),
            _ => None,
        }
    }

    #[inline]
    pub(crate) fn cells(self) -> usize {
        (self.0 >> WORDS_BITS & ((1 << CELLS_BITS) - 1)) as usize
    }

    #[inline]
    pub(crate) fn words(self) -> usize {
        (self.0 & ((1 << WORDS_BITS) - 1)) as usize
    }
}

const HANDLES_BITS: u32 = 64 - LOCATION_BITS - CALLSITE_BITS;
const CALLSITE_BITS: u32 = 16;
/// The handle count saturates here: the span is never closed, which is safer than an overflow. That
/// many handles take more memory than the recorder.
const SATURATED_HANDLES: u64 = 1 << (HANDLES_BITS - 1);

/// A span's parent, callsite and handle count:
/// `parent's block:20 | parent's cell:5 | callsite:16 | handles:23`.
///
/// The parent's generation is omitted, because it can be recovered from the trace's blocks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct SpanState(pub(crate) u64);

impl SpanState {
    /// The increment for one handle.
    pub(crate) const HANDLE: u64 = 1;

    /// Creates the word for a new span with one handle. `parent` is zero for a root span.
    #[inline(always)]
    pub(crate) fn new(callsite: u32, parent: u64) -> Self {
        let callsite = u64::from(callsite) & ((1 << CALLSITE_BITS) - 1);
        // The parent's generation is shifted out.
        SpanState(parent << (64 - LOCATION_BITS) | callsite << HANDLES_BITS | SpanState::HANDLE)
    }

    #[inline(always)]
    pub(crate) fn callsite(self) -> u32 {
        (self.0 >> HANDLES_BITS & ((1 << CALLSITE_BITS) - 1)) as u32
    }

    #[inline(always)]
    pub(crate) fn is_root(self) -> bool {
        self.0 >> (64 - LOCATION_BITS) == 0
    }

    /// Returns the parent's location, without a generation; `None` for a root span.
    pub(crate) fn parent(self) -> Option<SpanRef> {
        (!self.is_root()).then_some(SpanRef(self.0 >> (64 - LOCATION_BITS)))
    }

    #[inline(always)]
    pub(crate) fn handles(self) -> u64 {
        self.0 & ((1 << HANDLES_BITS) - 1)
    }

    /// Whether the handle count has saturated.
    #[inline(always)]
    pub(crate) fn is_saturated(self) -> bool {
        self.handles() >= SATURATED_HANDLES
    }

    /// Returns the word with a handle count of zero.
    #[inline(always)]
    pub(crate) fn closed(self) -> Self {
        SpanState(self.0 & !((1 << HANDLES_BITS) - 1))
    }
}

/// Returns the number of cells that `words` words occupy.
#[inline(always)]
pub(crate) fn cells_for(words: usize) -> usize {
    words.div_ceil(CELL_WORDS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn handle_count_fields_round_trip() {
        let parent = SpanRef::new(12_345, 0xabcde, 31);
        let span_state = SpanState::new(4095, parent.0);
        assert_eq!(
            (span_state.callsite(), span_state.handles(), span_state.is_root()),
            (4095, 1, false)
        );
        assert_eq!(span_state.parent().map(|place| place.in_generation(12_345)), Some(parent));
        let root = SpanState::new(7, 0);
        assert!(root.is_root() && root.parent().is_none());
        assert_eq!((root.closed().callsite(), root.closed().handles()), (7, 0));
    }

    #[test]
    fn saturated_handle_count_preserves_other_fields() {
        let parent = SpanRef::new(9, 1, 2);
        let many =
            SpanState(SpanState::new(3, parent.0).0 + (SATURATED_HANDLES - 2) * SpanState::HANDLE);
        assert!(!many.is_saturated());
        // Threads that checked concurrently may each add one more.
        let more = SpanState(many.0 + 1_000_000 * SpanState::HANDLE);
        assert!(more.is_saturated());
        assert_eq!((more.callsite(), more.parent().map(SpanRef::block)), (3, Some(1)));
    }
}
