//! The hot path: closing spans, and recording their fields, events and links.
//!
//! ```text
//! frontend/ -> span_start.rs (spans)                -> memory/lease.rs, claim.rs -> pool.rs, block.rs
//!           -> polls/ (entries and exits)
//!           -> recording.rs (events, fields, links) -> the same
//!                                                   -> trace_end.rs (last span closed) -> collect/
//! ```

use std::sync::Arc;

use tracing::field::Visit;
use tracing::span::Record;

use crate::context::TraceContext;
use crate::recorder::admission::Admission;
use crate::recorder::callsites::{self, UNKNOWN};
use crate::recorder::chart_fields::ChartFields;
use crate::recorder::collect::backlog::Backlog;
use crate::recorder::collect::thread::CollectorThread;
use crate::recorder::counts::Counters;
use crate::recorder::histogram::Histograms;
use crate::recorder::memory::address::{IdMixer, SpanRef};
use crate::recorder::memory::block::{Block, CELL_WORDS, HEAD_DROPPED, HEAD_FLAGS, HEAD_ROOT};
use crate::recorder::memory::claim::{Claim, ClaimError};
use crate::recorder::memory::entry::{
    CALLSITE, END, EVENT_TIME, EVENT_WORDS, EntryKind, LINK_SPAN, LINK_TRACE_HIGH, LINK_TRACE_LOW,
    LINK_WORDS, RECORD_WORDS, SPAN, SPAN_STATE, SpanState, Tag, cells_for,
};
use crate::recorder::memory::fields::Fields;
use crate::recorder::memory::lease::LeasedCells;
use crate::recorder::memory::pool::{Pool, RESERVED_BLOCKS};
use crate::recorder::memory::read_fields::{self, EncodedField};
use crate::recorder::memory::sync::{AtomicU64, Ordering};
use crate::recorder::memory::thread::{self, Thread};
use crate::recorder::polls::DropsSeen;
use crate::recorder::rules::kept::KeptQueue;
use crate::recorder::rules::parked::Parked;
use crate::recorder::rules::peers::Peers;
use crate::recorder::rules::quota::Quotas;
use crate::recorder::rules::reasons::{Reason, Reasons};
use crate::recorder::rules::shared_ids::KeptIds;
use crate::recorder::rules::{ERROR_FIELDS, Limits, Rules};
use crate::recorder::timer::Timer;

/// The state that all front ends write to. Fields used for every span come first, for cache
/// locality.
#[repr(C)]
pub(crate) struct Recording {
    /// Distinguishes the spans of several recorders on one thread.
    pub(super) number: u32,
    pub(super) pool: Pool,
    pub(super) limits: Limits,
    pub(super) histograms: Histograms,
    pub(super) timer: Timer,
    pub(super) counters: Counters,
    pub(super) rules: Rules,
    pub(super) parked: Parked,
    pub(super) kept: KeptQueue,
    pub(super) backlog: Backlog,
    pub(super) admission: Arc<Admission>,
    pub(super) drops_seen: Arc<DropsSeen>,
    pub(super) quotas: Quotas,
    pub(super) collector_thread: CollectorThread,
    pub(super) unsalted_mixer: IdMixer,
    pub(super) kept_ids: KeptIds,
    pub(super) peers: Peers,
    #[cfg(feature = "tower")]
    pub(super) trace_states: crate::recorder::trace_states::TraceStates,
}

/// The parent of a new span.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Parent {
    /// No parent: the span starts a trace.
    None,
    /// A span of this recorder.
    Span(SpanRef),
}

impl Recording {
    /// Returns the mapping from addresses to external ids, which differs in each forked child.
    pub(super) fn mixer(&self) -> IdMixer {
        self.unsalted_mixer.salted(crate::fork::salt())
    }

    /// Returns the block of an open span and the span's word offset in it.
    #[inline(always)]
    pub(super) fn span(&self, span: SpanRef) -> Option<(&Block, usize)> {
        let block = self.pool.find(span)?;
        Some((block, span.cell() * CELL_WORDS))
    }

    /// Sets the span's provisional end time to now.
    pub(super) fn end(&self, span: SpanRef) {
        if let Some((block, at)) = self.span(span) {
            block.set(at + END, self.timer.clock.now());
        }
    }

    /// Increments the handle count of a span.
    #[inline(always)]
    pub(super) fn hold(&self, span: SpanRef) {
        if let Some((block, at)) = self.span(span) {
            let word = block.word(at + SPAN_STATE);
            if !SpanState(word.load(Ordering::Relaxed)).is_saturated() {
                word.fetch_add(SpanState::HANDLE, Ordering::Relaxed);
            }
        }
    }

    /// Decrements the handle count. Returns `true` if this was the last handle, which closes the
    /// span.
    #[inline(always)]
    pub(super) fn drop_handle(&self, thread: &Thread, span: SpanRef) -> bool {
        if let Some(entry) = thread.lease.entry(&self.pool, span) {
            let span_state = SpanState(entry[SPAN_STATE].load(Ordering::Acquire));
            // Only the owner of the sole handle could clone it, so there is no race.
            if span_state.handles() == 1 && entry[END].load(Ordering::Relaxed) != 0 {
                entry[SPAN_STATE].store(span_state.closed().0, Ordering::Relaxed);
                thread.lease.give_back();
                return true;
            }
        }
        self.drop_handle_slow(thread, span)
    }

    /// The slow path, for a span that has several handles, was never entered, or is not covered by
    /// the thread's lease.
    #[inline(never)]
    fn drop_handle_slow(&self, thread: &Thread, span: SpanRef) -> bool {
        let Some((block, at)) = self.span(span) else { return false };
        let word = block.word(at + SPAN_STATE);
        let mut span_state = SpanState(word.load(Ordering::Acquire));
        if span_state.is_saturated() {
            return false;
        }
        if span_state.handles() != 1 {
            span_state = SpanState(word.fetch_sub(SpanState::HANDLE, Ordering::AcqRel));
        }
        if span_state.handles() != 1 {
            return false;
        }
        word.store(span_state.closed().0, Ordering::Relaxed);
        if block.get(at + END) == 0 {
            block.set(at + END, self.timer.clock.now());
        }
        self.pool.release(SpanRef(block.get(HEAD_ROOT)).block(), thread, self);
        true
    }

    /// Records additional span fields from `tracing`.
    pub(super) fn record(&self, thread: &Thread, span: SpanRef, values: &Record<'_>) {
        if self.skips_record(span, values) {
            return;
        }
        let Some(leased) = self.leased_cells(thread, span) else {
            return self.record_fields(thread, span, |fields| {
                self.visit(fields, |visitor| values.record(visitor))
            });
        };
        let mut fields = Fields::new(&thread.scratch, leased.words_after(RECORD_WORDS), true);
        self.visit(&mut fields, |visitor| values.record(visitor));
        if fields.is_in_place() {
            self.record_in_place(&leased, thread, span, &fields);
        } else {
            self.record_from_scratch(thread, span, fields);
        }
    }

    /// Records additional span fields.
    pub(super) fn record_fields(
        &self,
        thread: &Thread,
        span: SpanRef,
        visit: impl FnOnce(&mut Fields<'_>),
    ) {
        let mut fields = thread.scratch.fields();
        visit(&mut fields);
        self.record_from_scratch(thread, span, fields);
    }

    /// Completes a record whose fields are already in leased cells of the span's trace.
    fn record_in_place(
        &self,
        leased: &LeasedCells<'_>,
        thread: &Thread,
        span: SpanRef,
        fields: &Fields<'_>,
    ) {
        let callsite = self.callsite_number(span);
        let words = fields.used();
        let cells = cells_for(RECORD_WORDS + words);
        let at = thread.lease.take(leased, cells);
        let entry = leased.block.cell(at.cell());
        entry[CALLSITE].store(u64::from(callsite), Ordering::Relaxed);
        entry[SPAN].store(span.0, Ordering::Relaxed);
        let tag = Tag::new(at.generation(), EntryKind::Record, cells, words);
        entry[0].store(tag.0, Ordering::Release);
        thread.lease.give_back();
        self.check_watched_fields(span, callsite, fields, words);
    }

    /// Completes a record whose fields are in the thread's scratch buffer.
    fn record_from_scratch(&self, thread: &Thread, span: SpanRef, mut fields: Fields<'_>) {
        let callsite = self.callsite_number(span);
        let words = fields.finish();
        let cells = cells_for(RECORD_WORDS + words);

        let claim = match self.pool.claim(span, cells, thread, self) {
            Err(ClaimError::TraceFull | ClaimError::PoolEmpty) => {
                let is_error = has_error(callsite, fields.written(words));
                self.claim_for_outcome(thread, span, cells, is_error)
            }
            claim => claim,
        };
        self.write_entry(thread, span, claim, (EntryKind::Record, cells, words), |block, at| {
            block.set(at + CALLSITE, u64::from(callsite));
            block.copy_in(at + RECORD_WORDS, fields.written(words));
        });
        self.check_watched_fields(span, callsite, &fields, words);
    }

    /// Finds room for fields that had none. The outcome of a request is recorded last, when its children may
    /// have filled the trace, so a root span has a reserve. Without room, a span still gets the status of its error.
    #[cold]
    fn claim_for_outcome(
        &self,
        thread: &Thread,
        span: SpanRef,
        cells: usize,
        is_error: bool,
    ) -> Result<Claim, ClaimError> {
        let is_root = self.span(span).is_some_and(|(block, _)| block.get(HEAD_ROOT) == span.0);
        let reserved = if is_error { RESERVED_BLOCKS } else { RESERVED_BLOCKS - 1 };

        let claim = if is_root {
            self.pool.claim_reserved(span, (cells, reserved), thread, self)
        } else {
            Err(ClaimError::TraceFull)
        };
        if is_error && claim.is_err() {
            self.mark_failed(span);
        }
        claim
    }

    /// Records an event in a span, given its callsite and whether it is an error.
    pub(super) fn event(
        &self,
        thread: &Thread,
        span: SpanRef,
        (callsite, is_error): (u32, bool),
        visit: impl FnOnce(&mut Fields<'_>),
    ) {
        let mut fields = thread.scratch.fields();
        visit(&mut fields);
        let words = fields.finish();
        let is_added =
            self.add(thread, span, (EntryKind::Event, EVENT_WORDS, words), |block, at| {
                block.set(at + CALLSITE, u64::from(callsite));
                block.set(at + EVENT_TIME, self.timer.clock.now());
                block.copy_in(at + EVENT_WORDS, fields.written(words));
            });

        if is_error && !is_added {
            self.mark_failed(span);
        }
        if is_error {
            self.flag(span, Reason::Error);
        } else {
            self.check_watched_fields(span, callsite, &fields, words);
        }
    }

    /// Links a span to one that it follows from.
    pub(super) fn link(&self, thread: &Thread, span: SpanRef, from: TraceContext, kind: &str) {
        let mut fields = thread.scratch.fields();
        fields.text(0, kind);
        let words = fields.finish();
        self.add(thread, span, (EntryKind::Link, LINK_WORDS, words), |block, at| {
            block.set(at + CALLSITE, u64::from(from.flags));
            block.set(at + LINK_TRACE_HIGH, (from.trace_id.0 >> 64) as u64);
            block.set(at + LINK_TRACE_LOW, from.trace_id.0 as u64);
            block.set(at + LINK_SPAN, from.span_id.0);
            block.copy_in(at + LINK_WORDS, fields.written(words));
        });
    }

    /// Adds an entry for `span`, given its kind and its fixed and variable word counts. `fill`
    /// writes the words. Returns whether it had room.
    #[inline]
    fn add(
        &self,
        thread: &Thread,
        span: SpanRef,
        (kind, fixed, words): (EntryKind, usize, usize),
        fill: impl FnOnce(&Block, usize),
    ) -> bool {
        let cells = cells_for(fixed + words);
        let claim = self.pool.claim(span, cells, thread, self);
        self.write_entry(thread, span, claim, (kind, cells, words), fill);
        claim.is_ok()
    }

    /// Writes an entry into its claimed cells, or counts it as lost.
    #[inline(always)]
    fn write_entry(
        &self,
        thread: &Thread,
        span: SpanRef,
        claim: Result<Claim, ClaimError>,
        (kind, cells, words): (EntryKind, usize, usize),
        fill: impl FnOnce(&Block, usize),
    ) {
        let Ok(Claim { root, at: address }) = claim else { return self.entry_lost(span) };

        let block = self.pool.block(address.block());
        let at = address.cell() * CELL_WORDS;
        fill(block, at);
        block.set(at + SPAN, span.0);
        publish(block, at, Tag::new(address.generation(), kind, cells, words));
        self.pool.release(root, thread, self);
    }

    #[cold]
    pub(super) fn entry_lost(&self, span: SpanRef) {
        if !span.is_nothing() {
            self.counters.entries_lost.add();
            self.count_dropped(span);
        }
    }

    /// Counts an entry that had no room in the trace of `span`, if that is still open.
    #[cold]
    pub(super) fn count_dropped(&self, span: SpanRef) {
        let Some((block, _)) = self.span(span) else { return };
        let root = SpanRef(block.get(HEAD_ROOT));
        self.pool.block(root.block()).word(HEAD_DROPPED).fetch_add(1, Ordering::Relaxed);
    }

    /// Lets `record` write the fields of a `tracing` macro: all, or only those that a chart needs.
    #[inline(always)]
    pub(super) fn visit(&self, fields: &mut Fields<'_>, record: impl FnOnce(&mut dyn Visit)) {
        if self.rules.is_for_chart { record(&mut ChartFields(fields)) } else { record(fields) }
    }

    /// Marks the trace of a span to be kept.
    pub(super) fn flag(&self, span: SpanRef, reason: Reason) {
        self.set_flags(span, Reasons::only(reason).bits());
    }

    /// Like [`flag`](Self::flag), for callers that hold no handle to the span. Returns whether the
    /// trace was still open.
    pub(super) fn keep_when_it_ends(&self, span: SpanRef, reason: Reason) -> bool {
        thread::with(|thread| {
            let Ok(place) = self.pool.claim(span, 0, thread, self) else { return false };
            let flags = self.pool.block(place.root).word(HEAD_FLAGS);
            flags.fetch_or(Reasons::only(reason).bits(), Ordering::Relaxed);
            self.pool.release(place.root, thread, self);
            true
        })
    }

    pub(super) fn set_flags(&self, span: SpanRef, flags: u64) {
        let Some((block, _)) = self.span(span) else { return };
        let root = SpanRef(block.get(HEAD_ROOT));
        let word = self.pool.block(root.block()).word(HEAD_FLAGS);
        // The flag is usually set already, so avoid the atomic write.
        if word.load(Ordering::Relaxed) & flags != flags {
            word.fetch_or(flags, Ordering::Relaxed);
        }
    }

    /// Flags the span's trace if the fields, `count` words long, contain a watched field.
    #[inline(always)]
    pub(super) fn check_watched_fields(
        &self,
        span: SpanRef,
        callsite: u32,
        fields: &Fields<'_>,
        count: usize,
    ) {
        let watched = self.limits.fields(callsite, &self.rules, || self.timer.scale());
        if watched != 0 && fields.has_any(watched, count) {
            self.flag_by_fields(span, callsite, fields.written(count));
        }
    }

    #[cold]
    fn flag_by_fields(&self, span: SpanRef, callsite: u32, fields: &[AtomicU64]) {
        let Some(callsite) = callsites::find(callsite) else { return };
        for field in read_fields::in_place(fields) {
            let Some(name) = callsite.field(field.index()) else { continue };
            if is_negative(name, &field) {
                continue;
            }
            if self.rules.is_flag(name) {
                self.flag(span, Reason::Flagged);
            }
            if ERROR_FIELDS.contains(&name) && self.rules.keep_errors {
                self.flag(span, Reason::Error);
            }
        }
    }

    /// The span that is current in this thread.
    #[inline(always)]
    pub(super) fn current(&self, thread: &Thread) -> Option<SpanRef> {
        thread.current(self.number)
    }

    /// The callsite of an open span.
    pub(super) fn callsite_of(&self, span: SpanRef) -> Option<callsites::Callsite> {
        self.span(span)?;
        callsites::find(self.callsite_number(span))
    }

    /// The number of an open span's callsite.
    fn callsite_number(&self, span: SpanRef) -> u32 {
        self.span(span)
            .map_or(UNKNOWN, |(block, at)| SpanState(block.get(at + SPAN_STATE)).callsite())
    }

    /// Like [`link`](Self::link), on the current thread.
    pub(super) fn link_on_this_thread(&self, span: SpanRef, from: TraceContext, kind: &str) {
        thread::with(|thread| self.link(thread, span, from, kind));
    }
}

/// Whether a watched field says that its condition does not hold: it is `false`, or a status other than an error.
fn is_negative(name: &str, field: &EncodedField<'_>) -> bool {
    field.is_false() || (name == ERROR_FIELDS[1] && field.is_text_other_than("error"))
}

/// Whether the encoded fields of a callsite state an error.
#[cold]
fn has_error(callsite: u32, fields: &[AtomicU64]) -> bool {
    let Some(callsite) = callsites::find(callsite) else { return false };

    read_fields::in_place(fields).any(|field| {
        let name = callsite.field(field.index()).unwrap_or_default();
        ERROR_FIELDS.contains(&name) && !is_negative(name, &field)
    })
}

/// Publishes a complete entry by storing its tag with release ordering.
#[inline(always)]
fn publish(block: &Block, at: usize, tag: Tag) {
    block.word(at).store(tag.0, Ordering::Release);
}
