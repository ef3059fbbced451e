//! Preserves field types that the `tracing-opentelemetry` bridge loses.
//!
//! This layer wraps the bridge. The bridge formats `u64` span fields as strings; the layer keeps the
//! integer and sets it when the span closes. It records events itself, named and typed, without the
//! target and location that the bridge adds. The bridge never sees them, so a field is formatted once.

use std::any::TypeId;
use std::error::Error;
use std::fmt;
use std::sync::OnceLock;

use opentelemetry::trace::{SpanRef, Status, TraceContextExt as _};
use opentelemetry::{Array, KeyValue, StringValue};
use tracing::dispatcher::{Dispatch, WeakDispatch};
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Subscriber};
use tracing_opentelemetry::get_otel_context;
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;
use tracing_subscriber::registry::LookupSpan;

/// Maximum number of sources of an error that are recorded. Their chain may be cyclic.
const MAX_SOURCES: usize = 64;

/// The layer. It needs its own subscriber to reach the bridge's span data.
pub(super) struct TypedLayer<B> {
    bridge: B,
    dispatch: OnceLock<WeakDispatch>,
}

impl<B> TypedLayer<B> {
    pub(super) fn new(bridge: B) -> Self {
        TypedLayer { bridge, dispatch: OnceLock::new() }
    }

    fn with_otel_span(&self, id: &Id, act: impl FnOnce(SpanRef<'_>)) {
        let dispatch = self.dispatch.get().and_then(WeakDispatch::upgrade);
        if let Some(context) = dispatch.and_then(|dispatch| get_otel_context(id, &dispatch)) {
            act(context.span());
        }
    }
}

impl<S: Subscriber + for<'a> LookupSpan<'a>, B: Layer<S>> Layer<S> for TypedLayer<B> {
    fn on_register_dispatch(&self, subscriber: &Dispatch) {
        // A subscriber may be registered twice (a scope, then globally); both reach the same span.
        let _ = self.dispatch.set(subscriber.downgrade());
        self.bridge.on_register_dispatch(subscriber);
    }

    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let mut integers = Integers::default();
        attributes.record(&mut integers);
        if let (false, Some(span)) = (integers.0.is_empty(), context.span(id)) {
            span.extensions_mut().replace(integers);
        }
        self.bridge.on_new_span(attributes, id, context);
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, context: Context<'_, S>) {
        self.bridge.on_record(id, values, context.clone());

        let Some(span) = context.span(id) else { return };
        let mut extensions = span.extensions_mut();
        match extensions.get_mut::<Integers>() {
            Some(integers) => values.record(integers),
            None => {
                let mut integers = Integers::default();
                values.record(&mut integers);
                if !integers.0.is_empty() {
                    extensions.insert(integers);
                }
            }
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        let Some(span) = context.event_span(event) else { return };
        let mut fields = EventFields::new(event.metadata().name());
        event.record(&mut fields);

        // As in the bridge, an event can fail its span, and gives it the attributes of an exception.
        self.with_otel_span(&span.id(), |span| {
            if *event.metadata().level() == Level::ERROR {
                span.set_status(Status::error(""));
            }
            if let Some(description) = fields.failure.take() {
                span.set_status(Status::error(description));
            }
            span.set_attributes(std::mem::take(&mut fields.span_attributes));
            span.add_event(fields.name(), fields.attributes);
        });
    }

    fn on_follows_from(&self, id: &Id, follows: &Id, context: Context<'_, S>) {
        self.bridge.on_follows_from(id, follows, context);
    }

    fn on_enter(&self, id: &Id, context: Context<'_, S>) {
        self.bridge.on_enter(id, context);
    }

    fn on_exit(&self, id: &Id, context: Context<'_, S>) {
        self.bridge.on_exit(id, context);
    }

    fn on_close(&self, id: Id, context: Context<'_, S>) {
        let integers =
            context.span(&id).and_then(|span| span.extensions_mut().remove::<Integers>());
        if let Some(Integers(integers)) = integers {
            // The bridge's string value is still there; the last value of a key wins.
            let values = integers.into_iter().map(|(key, value)| KeyValue::new(key, value));
            self.with_otel_span(&id, |span| span.set_attributes(values));
        }
        self.bridge.on_close(id, context);
    }

    // SAFETY: the pointer is to `self`, which has the requested type, or comes from the same method of the
    // bridge, which is a field. The trait requires the caller to use it only while it borrows the layer.
    #[allow(unsafe_code)]
    unsafe fn downcast_raw(&self, id: TypeId) -> Option<*const ()> {
        if id == TypeId::of::<Self>() {
            return Some(std::ptr::from_ref(self).cast());
        }
        unsafe { self.bridge.downcast_raw(id) }
    }
}

/// The `u64` fields of a span that fit OpenTelemetry's integer; larger ones stay text.
#[derive(Default)]
struct Integers(Vec<(&'static str, i64)>);

impl Integers {
    fn remove(&mut self, field: &Field) {
        self.0.retain(|(key, _)| *key != field.name());
    }
}

impl Visit for Integers {
    fn record_u64(&mut self, field: &Field, value: u64) {
        self.remove(field);
        if let Ok(value) = i64::try_from(value) {
            self.0.push((field.name(), value));
        }
    }

    // A value of another type for the same field replaces the integer.
    fn record_debug(&mut self, field: &Field, _: &dyn fmt::Debug) {
        self.remove(field);
    }
}

/// The fields of an event, collected for OpenTelemetry.
struct EventFields {
    /// The name that the macro was given, if any.
    given_name: Option<&'static str>,
    /// The name that `tracing` gives an unnamed event: its source location.
    location: &'static str,
    message: Option<String>,
    attributes: Vec<KeyValue>,
    /// The description of the span's status, if the event is a bare error.
    failure: Option<String>,
    span_attributes: Vec<KeyValue>,
}

impl EventFields {
    fn new(name: &'static str) -> Self {
        let given_name = (!name.starts_with("event ")).then_some(name);
        EventFields {
            given_name,
            location: name,
            message: None,
            attributes: Vec::new(),
            failure: None,
            span_attributes: Vec::new(),
        }
    }

    /// Returns the explicit name, else the message, else `exception` for a bare error, else the
    /// location.
    fn name(&mut self) -> String {
        match (self.given_name, self.message.take()) {
            (Some(name), message) => {
                self.attributes.extend(message.map(|text| KeyValue::new("message", text)));
                name.to_owned()
            }
            (None, Some(message)) => message,
            (None, None) => self.exception().unwrap_or_else(|| self.location.to_owned()),
        }
    }

    /// OpenTelemetry's form of what `#[instrument(err)]` records.
    fn exception(&mut self) -> Option<String> {
        let error =
            self.attributes.iter_mut().find(|attribute| attribute.key.as_str() == "error")?;
        error.key = "exception.message".into();
        Some("exception".to_owned())
    }

    /// Whether a field is the error of an event without a message, as that of `#[instrument(err)]`.
    fn is_bare_error(&self, field: &Field) -> bool {
        field.name() == "error" && self.message.is_none()
    }

    fn push(&mut self, field: &Field, value: impl Into<opentelemetry::Value>) {
        self.attributes.push(KeyValue::new(field.name(), value));
    }

    fn push_text(&mut self, field: &Field, text: String) {
        if field.name() == "message" {
            self.message = Some(text);
        } else {
            self.push(field, text);
        }
    }
}

impl Visit for EventFields {
    fn record_u64(&mut self, field: &Field, value: u64) {
        match i64::try_from(value) {
            Ok(value) => self.push(field, value),
            Err(_) => self.push(field, value.to_string()),
        }
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.push(field, value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.push(field, value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.push(field, value);
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        if self.is_bare_error(field) {
            self.failure = Some(format!("{value:?}"));
        }
        self.push_text(field, value.to_owned());
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        let text = value.to_string();
        let sources = std::iter::successors(value.source(), |&error| error.source());
        let chain = sources.take(MAX_SOURCES).map(|error| StringValue::from(error.to_string()));

        let chain = opentelemetry::Value::Array(Array::String(chain.collect()));
        self.span_attributes.push(KeyValue::new("exception.message", text.clone()));
        self.span_attributes.push(KeyValue::new("exception.stacktrace", chain));
        self.push_text(field, text);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = format!("{value:?}");
        if self.is_bare_error(field) {
            self.failure = Some(text.clone());
        }
        self.push_text(field, text);
    }
}
