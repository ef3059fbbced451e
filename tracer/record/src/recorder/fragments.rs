//! Splits the long traces of a chart into fragments, which end and free their blocks by themselves.
//!
//! A trace holds its blocks until its last span ends, which for a connection may be never. So from a certain
//! length on, each further span starts a fragment, and what its open spans still record must stay small.

use tracing::span::Record;

use crate::recorder::chart_fields::has_needed_text;
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::block::{HEAD_DEPTH, HEAD_ROOT, HEAD_TAIL};
use crate::recorder::memory::entry::POLL_STATE;
use crate::recorder::memory::sync::Ordering;
use crate::recorder::polls::words::PollState;
use crate::recorder::recording::Recording;

/// The number of blocks from which a trace is long: about 1,000 spans. Only within one trace is it known
/// whether a parent waited for a task.
const LONG_BLOCKS: u64 = 64;
/// The same, once 1/N of the pool has been in use. The rest then holds a connection in every two blocks.
const LONG_BLOCKS_IF_SCARCE: u64 = 2;
const SCARCE_DIVISOR: usize = 8;
/// The limit on the blocks of a trace. It leaves a long one room for late names, outcomes and links.
pub(super) const MAX_BLOCKS_PER_TRACE: usize = 96;

impl Recording {
    /// Whether the trace of an open span takes no further spans.
    #[inline(always)]
    pub(super) fn is_long_trace(&self, span: SpanRef) -> bool {
        self.rules.is_for_chart && self.has_many_blocks(span)
    }

    fn has_many_blocks(&self, span: SpanRef) -> bool {
        let Some(block) = self.pool.find(span) else { return false };
        let Some(root) = self.pool.find(SpanRef(block.get(HEAD_ROOT))) else { return false };
        let tail = root.word(HEAD_TAIL).load(Ordering::Acquire).checked_sub(1);
        let Some(tail) = tail.and_then(|number| self.pool.blocks().get(number as usize)) else {
            return false;
        };

        // A backlog is no reason: fragments would make it longer.
        let open_blocks = self.pool.issued().saturating_sub(self.backlog.peak_blocks() as usize);
        let is_scarce = open_blocks > self.pool.len() / SCARCE_DIVISOR;
        tail.get(HEAD_DEPTH) + 1 >= if is_scarce { LONG_BLOCKS_IF_SCARCE } else { LONG_BLOCKS }
    }

    /// Whether fields are left out, as a counter that a long-lived span updates for ever.
    #[inline(always)]
    pub(super) fn skips_record(&self, span: SpanRef, values: &Record<'_>) -> bool {
        self.is_long_trace(span) && !has_needed_text(values)
    }

    /// Marks a span as failed in place of an ERROR event or field, for which its trace has no room.
    #[cold]
    pub(super) fn mark_failed(&self, span: SpanRef) {
        let Some((block, at)) = self.span(span) else { return };

        // After its own task has dropped it, the error is that of another task.
        if !PollState(block.get(at + POLL_STATE)).has(PollState::ENDED) {
            block.word(at + POLL_STATE).fetch_or(PollState::FAILED, Ordering::Relaxed);
        }
    }
}
