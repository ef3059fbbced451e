//! The recorder as a layer, for programs that already use a `tracing_subscriber` registry.
//!
//! It costs several times as much as the standalone recorder, almost all of it in the registry.
//! [`FlightRecorder::install`] is the way to combine the two that does not affect the other layers.

use std::any::TypeId;
use std::marker::PhantomData;
use std::sync::Once;

use tracing::dispatcher::Dispatch;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Event, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;
use tracing_subscriber::registry::LookupSpan;

use crate::recorder::FlightRecorder;
use crate::recorder::frontend::lookup::Lookup;
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::thread;
use crate::recorder::recording::Parent;
use crate::warn::warn;

const LEVEL_WARNING: &str = "`layer` enables levels that the other layers may have turned off. The \
    arguments of disabled macros are then evaluated, and beside a per-layer filter the line after \
    `enabled!` or `log_enabled!` can be lost. Add a global filter, or use `install`";

/// The layer; made by [`FlightRecorder::layer`].
pub struct RecorderLayer<S> {
    lookup: Lookup,
    /// The level hint of the layers below this one.
    inner_level: Option<LevelFilter>,
    level_check: Once,
    registry: PhantomData<fn(S)>,
}

/// The span extension that holds the recorder's address.
struct Recorded(SpanRef);

/// The span extension that marks a span whose OpenTelemetry ids the recorder has adopted.
struct Adopted;

impl FlightRecorder {
    /// The recorder as a layer on a registry. Prefer [`install`](Self::install).
    ///
    /// A global filter limits it too. Without one it enables every level for the whole program, and
    /// stderr says so once. Like any layer, it formats the fields itself, after or before the others.
    ///
    /// Beside a `tracing-opentelemetry` layer, and with the feature `otel`, the recorder uses that
    /// layer's trace and span ids, and [`TraceContext`](crate::TraceContext) acts on both. Add
    /// this layer first: the other one discards a span's ids when it sees the span close, so a span
    /// that was never entered, given a child or asked for its context would keep the recorder's.
    pub fn layer<S>(&self) -> RecorderLayer<S>
    where
        S: Subscriber + for<'a> LookupSpan<'a>,
    {
        let lookup =
            Lookup::new(self.clone(), find_in::<S>, find_unadopted_in::<S>, find_enclosing_in::<S>);
        RecorderLayer { lookup, inner_level: None, level_check: Once::new(), registry: PhantomData }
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

fn find_enclosing_in<S>(dispatch: &Dispatch, id: &Id) -> Option<SpanRef>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    let mut scope = dispatch.downcast_ref::<S>()?.span(id)?.scope();
    scope.find_map(|span| span.extensions().get::<Recorded>().map(|recorded| recorded.0))
}

fn find_unadopted_in<S>(dispatch: &Dispatch, id: &Id) -> Option<SpanRef>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    let span = dispatch.downcast_ref::<S>()?.span(id)?;
    let mut extensions = span.extensions_mut();
    let is_first = extensions.replace(Adopted).is_none();
    extensions.get_mut::<Recorded>().filter(|_| is_first).map(|recorded| recorded.0)
}

fn address<S>(context: &Context<'_, S>, id: &Id) -> Option<SpanRef>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    let span = context.span(id)?;
    let extensions = span.extensions();
    extensions.get::<Recorded>().map(|recorded| recorded.0)
}

impl<S> Layer<S> for RecorderLayer<S>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    fn on_register_dispatch(&self, subscriber: &Dispatch) {
        self.lookup.register(subscriber);
    }

    fn on_layer(&mut self, subscriber: &mut S) {
        self.inner_level = subscriber.max_level_hint();
    }

    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        // The maximum level is off until the subscriber is complete.
        let level = LevelFilter::current();
        if level != LevelFilter::OFF {
            self.level_check.call_once(|| {
                if level > self.inner_level.unwrap_or(LevelFilter::DEBUG) {
                    warn(LEVEL_WARNING);
                }
            });
        }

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
        let parent = span.scope().skip(1).find_map(|parent| {
            let extensions = parent.extensions();
            let is_adopted = extensions.get::<Adopted>().is_some();
            extensions.get::<Recorded>().map(|recorded| (parent.id(), recorded.0, is_adopted))
        });
        if let Some((parent, _, false)) = &parent {
            self.lookup.adopt_ids(parent);
        }
        let parent = parent.map_or(Parent::None, |(_, parent, _)| Parent::Span(parent));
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
        let own = address(&context, follows).and_then(|follows| recording.context_of(follows));
        let adopted = || self.lookup.adopt(&self.lookup.dispatch()?, follows);
        let from = own.map(|own| adopted().unwrap_or(own));
        if let (Some(span), Some(from)) = (address(&context, id), from) {
            recording.link_on_this_thread(span, from, "follows_from");
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        let recorder = &self.lookup.recorder;
        let span = context.event_scope(event).and_then(|mut scope| {
            scope.find_map(|span| span.extensions().get::<Recorded>().map(|recorded| recorded.0))
        });
        if let Some(span) = span.filter(|_| recorder.wants(event.metadata())) {
            thread::with(|thread| recorder.0.recording.event_in(thread, span, event));
        }
    }

    fn on_exit(&self, id: &Id, context: Context<'_, S>) {
        if let Some(span) = address(&context, id) {
            self.lookup.recorder.0.recording.end(span);
            self.lookup.adopt_ids(id);
        }
    }

    fn on_close(&self, id: Id, context: Context<'_, S>) {
        if let Some(span) = address(&context, &id) {
            self.lookup.adopt_ids(&id);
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
