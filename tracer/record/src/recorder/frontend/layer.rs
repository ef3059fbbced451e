//! The recorder as a layer, for programs that already use a `tracing_subscriber` registry.
//!
//! It costs several times as much as the standalone recorder, almost all of it in the registry.
//! [`FlightRecorder::tee`] is the cheaper way to combine the two.

use std::any::TypeId;
use std::marker::PhantomData;

use tracing::dispatcher::Dispatch;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;
use tracing_subscriber::registry::LookupSpan;

use crate::otel_ids::otel_context;
use crate::recorder::FlightRecorder;
use crate::recorder::callsites;
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::thread;
use crate::recorder::recording::Parent;

/// The layer; made by [`FlightRecorder::layer`].
pub struct RecorderLayer<S> {
    lookup: Lookup,
    registry: PhantomData<fn(S)>,
}

/// Maps a registry span to its address in the recorder.
pub(crate) struct Lookup {
    pub(crate) recorder: FlightRecorder,
    find: fn(&Dispatch, &Id) -> Option<SpanRef>,
}

impl Lookup {
    pub(crate) fn find(&self, dispatch: &Dispatch, id: &Id) -> Option<(FlightRecorder, SpanRef)> {
        Some((self.recorder.clone(), (self.find)(dispatch, id)?))
    }
}

/// The span extension that holds the recorder's address.
struct Recorded(SpanRef);

/// The span extension that marks a span whose OpenTelemetry ids the recorder has adopted.
struct Adopted;

impl FlightRecorder {
    /// The recorder as a layer on a registry.
    ///
    /// Beside a `tracing-opentelemetry` layer, and with the feature `otel`, the recorder uses that
    /// layer's trace and span ids, and [`TraceContext`](crate::TraceContext) acts on both.
    pub fn layer<S>(&self) -> RecorderLayer<S>
    where
        S: Subscriber + for<'a> LookupSpan<'a>,
    {
        let lookup = Lookup { recorder: self.clone(), find: find_in::<S> };
        RecorderLayer { lookup, registry: PhantomData }
    }
}

fn find_in<S>(dispatch: &Dispatch, id: &Id) -> Option<SpanRef>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    let span = dispatch.downcast_ref::<S>()?.span(id)?;
    let extensions = span.extensions();
    extensions.get::<Recorded>().map(|recorded| recorded.0)
}

fn address<S>(context: &Context<'_, S>, id: &Id) -> Option<SpanRef>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    let span = context.span(id)?;
    let extensions = span.extensions();
    extensions.get::<Recorded>().map(|recorded| recorded.0)
}

impl<S: Subscriber + for<'a> LookupSpan<'a>> RecorderLayer<S> {
    /// Adopts the ids of a `tracing-opentelemetry` layer. Reading them fixes them, so this waits
    /// until the span has run, when the program can no longer call `set_parent`.
    fn adopt_ids(&self, id: &Id, address: SpanRef, context: &Context<'_, S>) {
        let shared = &self.lookup.recorder.0;
        let Some(ids) = shared.level.dispatch().and_then(|it| otel_context(id, &it)) else {
            return;
        };
        if context.span(id).is_some_and(|span| span.extensions_mut().replace(Adopted).is_none()) {
            shared.recording.adopt(address, ids);
        }
    }
}

impl<S> Layer<S> for RecorderLayer<S>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    fn on_register_dispatch(&self, subscriber: &Dispatch) {
        self.lookup.recorder.0.level.remember(subscriber);
    }

    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        // Other layers may be interested in a callsite that the recorder is not.
        if self.lookup.recorder.wants(metadata) {
            Interest::always()
        } else {
            Interest::sometimes()
        }
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        None
    }

    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let recorder = &self.lookup.recorder;
        let Some(span) = context.span(id).filter(|_| recorder.wants(attributes.metadata())) else {
            return;
        };
        // Use the nearest recorded ancestor, skipping filtered spans.
        let parent = span
            .scope()
            .skip(1)
            .find_map(|parent| parent.extensions().get::<Recorded>().map(|recorded| recorded.0));
        let parent = parent.map_or(Parent::None, Parent::Span);
        let recording = &recorder.0.recording;
        let address = thread::with(|thread| recording.begin_traced(thread, parent, attributes));
        span.extensions_mut().insert(Recorded(address));
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, context: Context<'_, S>) {
        let Some(span) = address(&context, id) else { return };
        let recording = &self.lookup.recorder.0.recording;
        thread::with(|thread| recording.record(thread, span, values));
    }

    fn on_follows_from(&self, id: &Id, follows: &Id, context: Context<'_, S>) {
        let recording = &self.lookup.recorder.0.recording;
        let from = address(&context, follows).and_then(|follows| recording.context_of(follows));
        if let (Some(span), Some(from)) = (address(&context, id), from) {
            recording.link_here(span, from, "follows_from");
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        let recorder = &self.lookup.recorder;
        let metadata = event.metadata();
        let span = context.event_scope(event).and_then(|mut scope| {
            scope.find_map(|span| span.extensions().get::<Recorded>().map(|recorded| recorded.0))
        });
        let Some(span) = span.filter(|_| recorder.wants(metadata)) else { return };
        let recording = &recorder.0.recording;
        let is_error = *metadata.level() == Level::ERROR && recording.rules.keep_errors;
        let callsite = callsites::number(metadata);
        thread::with(|thread| {
            recording.event(thread, span, (callsite, is_error), |fields| event.record(fields));
        });
    }

    fn on_exit(&self, id: &Id, context: Context<'_, S>) {
        if let Some(span) = address(&context, id) {
            self.lookup.recorder.0.recording.end(span);
            self.adopt_ids(id, span, &context);
        }
    }

    fn on_close(&self, id: Id, context: Context<'_, S>) {
        if let Some(span) = address(&context, &id) {
            self.adopt_ids(&id, span, &context);
            let recording = &self.lookup.recorder.0.recording;
            thread::with(|thread| recording.drop_handle(thread, span));
        }
    }

    // SAFETY: the pointers are to `self` and to a field of it, of the types asked for, and the
    // caller uses them only while it borrows the layer, as the trait demands.
    #[allow(unsafe_code)]
    unsafe fn downcast_raw(&self, id: TypeId) -> Option<*const ()> {
        if id == TypeId::of::<Self>() {
            Some(std::ptr::from_ref(self).cast())
        } else if id == TypeId::of::<Lookup>() {
            Some(std::ptr::from_ref(&self.lookup).cast())
        } else {
            None
        }
    }
}

impl<S> std::fmt::Debug for RecorderLayer<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("RecorderLayer")
    }
}
