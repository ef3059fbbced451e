//! Trace context propagation: the external ids of spans, and traces that continue other traces.

use crate::context::{SAMPLED, TraceContext};
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::block::{
    Block, HEAD_FLAGS, HEAD_FOLLOWS, HEAD_REMOTE_PARENT, HEAD_ROOT, HEAD_TRACE_HIGH, HEAD_TRACE_LOW,
};
use crate::recorder::recording::Recording;
use crate::recorder::rules::reasons::{HAS_TRACE_FLAGS, SHARED, TRACE_FLAGS_SHIFT};
use raftlens_model::{SpanId, TraceId};

/// The `link.kind` of the entry that holds a span's adopted id. The decoder removes it.
pub(super) const ADOPTED_ID: &str = "raftlens.id";

/// The trace flags `sampled` and `random`. W3C Trace Context requires all others to be sent as zero.
const KNOWN_FLAGS: u8 = 0b11;

impl Recording {
    /// Gives a span, and its trace, the ids that another tracer has assigned to it.
    pub(super) fn adopt(&self, span: SpanRef, ids: TraceContext) {
        let Some((block, _)) = self.span(span) else { return };
        let root = self.pool.block(SpanRef(block.get(HEAD_ROOT)).block());
        // A descendant may have been moved to another trace; the root decides.
        if block.get(HEAD_ROOT) == span.0 || root.get(HEAD_TRACE_LOW) == 0 {
            root.set(HEAD_TRACE_HIGH, (ids.trace_id.0 >> 64) as u64);
            root.set(HEAD_TRACE_LOW, ids.trace_id.0 as u64);
        }
        self.link_on_this_thread(span, ids, ADOPTED_ID);
    }

    /// Returns the context of a span, and marks its trace as a possible link target.
    pub(super) fn context_of(&self, span: SpanRef) -> Option<TraceContext> {
        let (block, _) = self.span(span)?;
        let root = SpanRef(block.get(HEAD_ROOT));
        self.set_flags(span, SHARED);
        Some(TraceContext {
            trace_id: self.trace_id(self.pool.block(root.block()), root),
            span_id: SpanId(self.mixer().span_id(span)),
            flags: self.given_flags(root).unwrap_or(SAMPLED),
        })
    }

    /// Returns the W3C trace flags of a trace that continues another process's.
    pub(super) fn given_flags(&self, root: SpanRef) -> Option<u8> {
        let flags = self.pool.block(root.block()).get(HEAD_FLAGS);
        (flags & HAS_TRACE_FLAGS != 0).then_some((flags >> TRACE_FLAGS_SHIFT) as u8)
    }

    pub(super) fn trace_id(&self, root_block: &Block, root: SpanRef) -> TraceId {
        let (high, low) = (root_block.get(HEAD_TRACE_HIGH), root_block.get(HEAD_TRACE_LOW));
        TraceId(match u128::from(high) << 64 | u128::from(low) {
            0 => self.mixer().trace_id(root),
            given => given,
        })
    }

    /// Moves the trace rooted at `span` into the trace of `from`, as its child if `as_child`.
    /// Returns `false` if `span` is not a root span.
    pub(super) fn join(&self, span: SpanRef, from: TraceContext, as_child: bool) -> bool {
        let Some((block, _)) = self.span(span) else { return false };
        if block.get(HEAD_ROOT) != span.0 {
            return false;
        }
        block.set(HEAD_TRACE_HIGH, (from.trace_id.0 >> 64) as u64);
        block.set(HEAD_TRACE_LOW, from.trace_id.0 as u64);
        let origin = self.sampling_root(from);
        block.set(HEAD_FOLLOWS, origin.map_or(0, |root| root.0));
        if as_child || origin.is_none_or(|root| self.given_flags(root).is_some()) {
            let flags = u64::from(from.flags & KNOWN_FLAGS) << TRACE_FLAGS_SHIFT;
            self.set_flags(span, HAS_TRACE_FLAGS | flags);
        }
        if as_child {
            block.set(HEAD_REMOTE_PARENT, from.span_id.0);
        }
        true
    }

    /// Makes a root span the child of `parent`, whose trace is full. Unlike handed-off work, it does not
    /// wait for the end of that trace.
    pub(super) fn continue_trace(&self, root: SpanRef, parent: SpanRef) {
        let Some(((block, _), parent)) = self.span(root).zip(self.context_of(parent)) else {
            return;
        };
        block.set(HEAD_TRACE_HIGH, (parent.trace_id.0 >> 64) as u64);
        block.set(HEAD_TRACE_LOW, parent.trace_id.0 as u64);
        block.set(HEAD_REMOTE_PARENT, parent.span_id.0);
    }

    /// Returns the root whose sampling decision applies to work handed off from `from`. In a chain
    /// of handoffs, that is the original trace.
    fn sampling_root(&self, from: TraceContext) -> Option<SpanRef> {
        let from = self.mixer().address(from.span_id.0);
        let block = self.pool.blocks().get(from.block() as usize)?;
        // A parked trace, which awaits the decision on another, still has a valid header.
        let generation = block.state().generation();
        if generation != from.generation() && generation != from.generation() + 1 {
            return None;
        }
        let root = SpanRef(block.get(HEAD_ROOT));
        if root.block() == from.block() && root.generation() != from.generation() {
            return None;
        }
        let root_block = self.pool.blocks().get(root.block() as usize)?;
        let follows = root_block.get(HEAD_FOLLOWS);
        let is_same = root_block.get(HEAD_ROOT) == root.0;
        match (is_same, follows) {
            (false, _) => None,
            (true, 0) => Some(root),
            (true, first) => Some(SpanRef(first)),
        }
    }
}
