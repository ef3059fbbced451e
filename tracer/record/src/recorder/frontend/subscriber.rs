//! The recorder as a `tracing` subscriber: for ordinary macros and `#[instrument]`.

use tracing::dispatcher::Dispatch;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_core::callsite::DefaultCallsite;
use tracing_core::span::Current;

use crate::recorder::FlightRecorder;
use crate::recorder::callsites::{self, Callsite};
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::thread::{self, Thread};
use crate::recorder::polls;
use crate::recorder::recording::{Parent, Recording};

/// The callsite of `Span::current()` within a span that a chart has dropped.
static DROPPED_CALLSITE: DefaultCallsite = DefaultCallsite::new(&DROPPED_SPAN);
static DROPPED_SPAN: Metadata<'static> = tracing_core::metadata! {
    name: "raftlens.dropped",
    target: module_path!(),
    level: Level::INFO,
    fields: &[],
    callsite: &DROPPED_CALLSITE,
    kind: tracing_core::metadata::Kind::SPAN,
};

impl Recording {
    /// Returns the explicit or contextual parent of a new span.
    #[inline(always)]
    pub(crate) fn parent(&self, thread: &Thread, attributes: &Attributes<'_>) -> Parent {
        let parent = if attributes.is_contextual() {
            self.current(thread)
        } else {
            attributes.parent().map(SpanRef::from_id)
        };
        parent.map_or(Parent::None, Parent::Span)
    }

    /// Records an event. Events outside any span are ignored.
    pub(crate) fn event_traced(&self, thread: &Thread, event: &Event<'_>) {
        let span = if event.is_contextual() {
            self.current(thread)
        } else {
            event.parent().map(SpanRef::from_id)
        };
        if let Some(span) = span {
            self.event_in(thread, span, event);
        }
    }

    /// Records an event in `span`.
    #[inline(always)]
    pub(crate) fn event_in(&self, thread: &Thread, span: SpanRef, event: &Event<'_>) {
        let metadata = event.metadata();
        let is_error = *metadata.level() == Level::ERROR && self.rules.keep_errors;
        let callsite = callsites::number(metadata);
        polls::note_work(thread);
        if is_error && self.is_long_trace(span) {
            return self.mark_failed(span);
        }
        self.event(thread, span, (callsite, is_error), |fields| {
            self.visit(fields, |visitor| event.record(visitor));
        });
    }
}

// These methods are not `#[inline]`: they are called through a vtable, and compiling them here
// inlines their callees into each.
impl Subscriber for FlightRecorder {
    fn on_register_dispatch(&self, subscriber: &Dispatch) {
        self.0.level.register(subscriber);
    }

    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if self.wants(metadata) {
            return Interest::always();
        }
        self.0.note_filtered(metadata);
        Interest::never()
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        self.wants(metadata)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        self.0.log_watch.note_level_query();
        Some(self.level())
    }

    fn new_span(&self, attributes: &Attributes<'_>) -> Id {
        let recording = &self.0.recording;
        thread::with(|thread| {
            recording.begin_traced(thread, recording.parent(thread, attributes), attributes)
        })
        .id()
    }

    fn record(&self, id: &Id, values: &Record<'_>) {
        let span = SpanRef::from_id(id);
        thread::with(|thread| self.0.recording.record(thread, span, values));
    }

    fn record_follows_from(&self, id: &Id, follows: &Id) {
        let recording = &self.0.recording;
        if let Some(from) = recording.context_of(SpanRef::from_id(follows)) {
            recording.link_on_this_thread(SpanRef::from_id(id), from, "follows_from");
        }
    }

    fn event(&self, event: &Event<'_>) {
        thread::with(|thread| self.0.recording.event_traced(thread, event));
    }

    fn enter(&self, id: &Id) {
        thread::with(|thread| self.0.recording.enter(thread, SpanRef::from_id(id), id));
    }

    fn exit(&self, id: &Id) {
        thread::with(|thread| self.0.recording.exit(thread, SpanRef::from_id(id)));
    }

    fn clone_span(&self, id: &Id) -> Id {
        self.0.recording.hold(SpanRef::from_id(id));
        id.clone()
    }

    fn try_close(&self, id: Id) -> bool {
        thread::with(|thread| self.0.recording.drop_traced(thread, SpanRef::from_id(&id)))
    }

    fn current_span(&self) -> Current {
        // A task that a dropped request spawns with `in_current_span` must be dropped too.
        let recording = &self.0.recording;
        if recording.rules.is_for_chart
            && thread::with(|thread| recording.current(thread)) == Some(SpanRef::NOTHING)
        {
            return Current::new(SpanRef::NOTHING.id(), &DROPPED_SPAN);
        }
        self.0.current_span()
    }
}

impl crate::recorder::Shared {
    pub(crate) fn current_span(&self) -> Current {
        let span = thread::with(|thread| self.recording.current(thread));
        match span.and_then(|span| Some((span, self.recording.callsite_of(span)?))) {
            Some((span, Callsite::Tracing(metadata))) => Current::new(span.id(), metadata),
            Some((_, Callsite::Kind(_))) | None => Current::none(),
        }
    }
}
