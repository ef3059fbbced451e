//! Span creation: writes the fields, then the span's fixed words.
//!
//! Inside an entered span, the thread first leases cells (`lease.rs`) and writes the fields in
//! place. Otherwise it writes them to its scratch buffer, and copies them once their size is known.

use std::time::Duration;

use tracing::Metadata;
use tracing::span::Attributes;

use crate::recorder::callsites;
use crate::recorder::frontend::format_once;
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::block::CELL_WORDS;
use crate::recorder::memory::claim::{Claim, ClaimError};
use crate::recorder::memory::entry::{
    END, EntryKind, POLL_STATE, SPAN_STATE, SPAN_WORDS, START, SpanState, Tag, WAKE_UP, cells_for,
};
use crate::recorder::memory::fields::Fields;
use crate::recorder::memory::lease::LeasedCells;
use crate::recorder::memory::sync::{AtomicU64, Ordering};
use crate::recorder::memory::thread::{self, Thread};
use crate::recorder::polls::words::PollState;
use crate::recorder::recording::{Parent, Recording};

/// The age from which a span with a full trace counts as long-lived: the default age at which an open
/// trace is reported.
const LONG_LIVED: Duration = Duration::from_secs(1);

impl Recording {
    /// Records a new span with the fields that `visit` writes. Returns its address, or
    /// [`SpanRef::NOTHING`] if there was no space.
    #[inline]
    pub(super) fn begin(
        &self,
        thread: &Thread,
        parent: Parent,
        callsite: u32,
        visit: impl FnOnce(&mut Fields<'_>),
    ) -> SpanRef {
        let take_reserved = &mut || self.take_reserved(callsite, None);
        if self.rules.is_for_chart && !self.admits(thread, (parent, callsite), false, take_reserved)
        {
            return SpanRef::NOTHING;
        }

        // `visit` may run arbitrary code, so claim cells only afterwards.
        let mut fields = thread.scratch.fields();
        visit(&mut fields);
        self.begin_from_scratch(thread, parent, callsite, fields)
    }

    /// Records a new span from a `tracing` macro.
    #[inline(always)]
    pub(super) fn begin_traced(
        &self,
        thread: &Thread,
        parent: Parent,
        attributes: &Attributes<'_>,
    ) -> SpanRef {
        let callsite = callsites::number(attributes.metadata());
        let is_request =
            self.rules.request_spans.iter().any(|name| is_name_of(name, attributes.metadata()));
        let parent = if is_request { Parent::None } else { parent };
        if self.rules.is_for_chart {
            return self.begin_for_chart(thread, (parent, callsite), attributes, is_request);
        }
        self.begin_admitted(thread, (parent, callsite), attributes)
    }

    /// Records a new span from a `tracing` macro, unless the chart is overloaded.
    #[inline(never)]
    fn begin_for_chart(
        &self,
        thread: &Thread,
        (parent, callsite): (Parent, u32),
        attributes: &Attributes<'_>,
        is_request: bool,
    ) -> SpanRef {
        // The reserve goes by the text of the fields, which must not be formatted again for the span.
        let mut reserved = None;
        let take_reserved = &mut || {
            reserved = format_once::span(attributes, true, |attributes, texts| {
                texts.reuse();
                let is_taken = self.take_reserved(callsite, Some(attributes));
                is_taken.then(|| self.begin_admitted(thread, (parent, callsite), attributes))
            });
            reserved.is_some()
        };

        if !self.admits(thread, (parent, callsite), is_request, take_reserved) {
            return SpanRef::NOTHING;
        }
        reserved.unwrap_or_else(|| self.begin_admitted(thread, (parent, callsite), attributes))
    }

    #[inline(always)]
    fn begin_admitted(
        &self,
        thread: &Thread,
        (parent, callsite): (Parent, u32),
        attributes: &Attributes<'_>,
    ) -> SpanRef {
        let leased = match parent {
            Parent::Span(parent) if !self.is_long_trace(parent) => {
                self.leased_cells(thread, parent)
            }
            Parent::Span(_) | Parent::None => None,
        };
        let mut fields = match &leased {
            Some(leased) => Fields::new(&thread.scratch, leased.words_after(SPAN_WORDS), true),
            None => thread.scratch.fields(),
        };
        self.visit(&mut fields, |visitor| attributes.record(visitor));
        match leased.filter(|_| fields.is_in_place()) {
            Some(leased) => self.begin_in_place(&leased, thread, (parent, callsite), &fields),
            None => self.begin_from_scratch(thread, parent, callsite, fields),
        }
    }

    /// Returns the thread's leased cells in the trace of `span`, taking a lease if it can.
    #[inline(always)]
    pub(super) fn leased_cells(&self, thread: &Thread, span: SpanRef) -> Option<LeasedCells<'_>> {
        if self.pool.may_lease(thread, span) {
            // If this fails, the subsequent claim hits the same error and counts it.
            let _ = self.pool.lease(span, thread, self);
        }
        thread.lease.leased_cells(&self.pool, span)
    }

    /// Completes a span whose fields are already in leased cells. Nothing may have been recorded
    /// since `leased` was obtained.
    #[inline(always)]
    fn begin_in_place(
        &self,
        leased: &LeasedCells<'_>,
        thread: &Thread,
        (parent, callsite): (Parent, u32),
        fields: &Fields<'_>,
    ) -> SpanRef {
        let words = fields.used();
        let cells = cells_for(SPAN_WORDS + words);
        let span = thread.lease.take(leased, cells);
        let entry = leased.block.cell(span.cell());
        self.write_span(
            (entry, thread),
            (parent, callsite),
            Tag::new(span.generation(), EntryKind::Span, cells, words),
        );
        thread.note_created(self.number, span);
        self.check_watched_fields(span, callsite, fields, words);
        span
    }

    /// Completes a span whose fields are in the thread's scratch buffer.
    #[inline(never)]
    fn begin_from_scratch(
        &self,
        thread: &Thread,
        parent: Parent,
        callsite: u32,
        mut fields: Fields<'_>,
    ) -> SpanRef {
        let words = fields.finish();
        let cells = cells_for(SPAN_WORDS + words);
        let span = match parent {
            Parent::None => match self.pool.open(thread.number(), cells) {
                Some(root) => root,
                None => return self.drop_trace(callsite),
            },
            Parent::Span(parent) if self.is_long_trace(parent) => {
                return self.begin_fragment(thread, (parent, callsite), &fields, words);
            }
            Parent::Span(parent) => match self.pool.claim(parent, cells, thread, self) {
                Ok(Claim { at, .. }) => at,
                Err(ClaimError::TraceFull) if self.rules.is_for_chart => {
                    return self.begin_fragment(thread, (parent, callsite), &fields, words);
                }
                Err(ClaimError::TraceFull) if self.is_request_under(parent, callsite) => {
                    return self.begin_new_trace(thread, callsite, &fields, words);
                }
                Err(reason) => return self.drop_span(parent, reason),
            },
        };
        self.copy_span(thread, span, (parent, callsite), &fields, words)
    }

    /// Copies `words` of fields into the cells claimed at `span`, and completes the span.
    #[inline(always)]
    fn copy_span(
        &self,
        thread: &Thread,
        span: SpanRef,
        (parent, callsite): (Parent, u32),
        fields: &Fields<'_>,
        words: usize,
    ) -> SpanRef {
        let cells = cells_for(SPAN_WORDS + words);
        let block = self.pool.block(span.block());
        block.copy_in(span.cell() * CELL_WORDS + SPAN_WORDS, fields.written(words));
        let entry = block.cell(span.cell());
        self.write_span(
            (entry, thread),
            (parent, callsite),
            Tag::new(span.generation(), EntryKind::Span, cells, words),
        );
        thread.note_created(self.number, span);
        self.check_watched_fields(span, callsite, fields, words);
        span
    }

    /// Writes the fixed words of a span whose fields are already in place.
    #[inline(always)]
    fn write_span(
        &self,
        (entry, thread): (&[AtomicU64; CELL_WORDS], &Thread),
        (parent, callsite): (Parent, u32),
        tag: Tag,
    ) {
        let parent = match parent {
            Parent::Span(parent) => parent.0,
            Parent::None => 0,
        };
        entry[SPAN_STATE].store(SpanState::new(callsite, parent).0, Ordering::Relaxed);
        entry[END].store(0, Ordering::Relaxed);
        entry[POLL_STATE].store(PollState::new(0, thread.number() as u64, 0).0, Ordering::Relaxed);
        entry[WAKE_UP].store(0, Ordering::Relaxed);
        // Read the clock last, to exclude the recorder's overhead from the span.
        entry[START].store(self.timer.clock.now(), Ordering::Relaxed);
        entry[0].store(tag.0, Ordering::Release);
    }

    /// Whether a span that does not fit its trace is a request under a long-lived span, and not
    /// part of one oversized request: it has its own latency threshold, or its parent is old.
    #[cold]
    fn is_request_under(&self, parent: SpanRef, callsite: u32) -> bool {
        let has_threshold = callsites::find(callsite)
            .is_some_and(|callsite| self.rules.limits.contains_key(callsite.name()));
        has_threshold
            || self.span(parent).is_some_and(|(block, at)| {
                let age = self.timer.clock.now().saturating_sub(block.get(at + START));
                age >= self.timer.scale().ticks(LONG_LIVED)
            })
    }

    fn begin_fragment(
        &self,
        thread: &Thread,
        (parent, callsite): (SpanRef, u32),
        fields: &Fields<'_>,
        words: usize,
    ) -> SpanRef {
        let Some(root) = self.pool.open(thread.number(), cells_for(SPAN_WORDS + words)) else {
            self.admission.note_unnamed_drop(callsite);
            return self.drop_span(parent, ClaimError::PoolEmpty);
        };

        // A snapshot must not see the span before it has its parent.
        self.continue_trace(root, parent);
        self.copy_span(thread, root, (Parent::None, callsite), fields, words)
    }

    #[cold]
    fn begin_new_trace(
        &self,
        thread: &Thread,
        callsite: u32,
        fields: &Fields<'_>,
        words: usize,
    ) -> SpanRef {
        match self.pool.open(thread.number(), cells_for(SPAN_WORDS + words)) {
            Some(root) => self.copy_span(thread, root, (Parent::None, callsite), fields, words),
            None => self.drop_trace(callsite),
        }
    }

    #[cold]
    fn drop_trace(&self, callsite: u32) -> SpanRef {
        self.admission.note_unnamed_drop(callsite);
        self.counters.traces_without_room.add();
        self.count_refusal();
        SpanRef::NOTHING
    }

    #[cold]
    fn drop_span(&self, parent: SpanRef, reason: ClaimError) -> SpanRef {
        self.count_dropped(parent);
        let counters = &self.counters;
        match reason {
            // The trace is not being recorded, which was already counted.
            ClaimError::Finished if parent.is_nothing() => {}
            ClaimError::Finished => counters.spans_too_late.add(),
            ClaimError::TraceFull => counters.spans_in_full_traces.add(),
            ClaimError::PoolEmpty => counters.spans_without_room.add(),
        }

        if reason != ClaimError::Finished {
            self.count_refusal();
        }
        SpanRef::NOTHING
    }

    /// Counts a span for which the pool had no room.
    fn count_refusal(&self) {
        self.counters.refusals_of_pool.add();
        self.counters.count_unrecorded(thread::with(Thread::number));
    }
}

/// Whether a name is that of a callsite, alone or after the end of its module as in a report.
fn is_name_of(name: &str, callsite: &Metadata<'_>) -> bool {
    let Some(rest) = name.strip_suffix(callsite.name()) else { return false };
    let outer = rest.strip_suffix("::").and_then(|module| callsite.target().strip_suffix(module));
    rest.is_empty() || outer.is_some_and(|outer| outer.is_empty() || outer.ends_with("::"))
}
