//! Converts fields to attributes, and applies the special fields for name, kind and status.
//!
//! The special names are those of `tracing-opentelemetry`: `otel.name`, `otel.kind`,
//! `otel.status_code`, `otel.status_description` (and its older form `otel.status_message`), and an
//! event's `message`.

use crate::recorder::memory::read_fields::FieldValue;
use raftlens_model::{ArcStr, Attribute, Span, SpanEvent, SpanKind, Status, Value, find};

const NAME: &str = "otel.name";
const KIND: &str = "otel.kind";
const STATUS_CODE: &str = "otel.status_code";
const STATUS_DESCRIPTION: [&str; 2] = ["otel.status_description", "otel.status_message"];
const MESSAGE: &str = "message";
const ERROR: &str = "error";
const EXCEPTION_MESSAGE: &str = "exception.message";

/// The span or event that receives fields.
pub(crate) enum FieldTarget<'a> {
    Span(&'a mut Span),
    Event(&'a mut SpanEvent),
}

impl FieldTarget<'_> {
    pub(crate) fn set(&mut self, key: ArcStr, value: FieldValue) {
        let (attributes, dropped) = match self {
            FieldTarget::Span(span) => (&mut span.attributes, &mut span.dropped_attributes),
            FieldTarget::Event(event) => (&mut event.attributes, &mut event.dropped_attributes),
        };
        let value = match value {
            FieldValue::Int(number) => Value::Int(number),
            // OpenTelemetry's integers are signed.
            FieldValue::LargeUnsigned(number) => Value::Str(number.to_string().into()),
            FieldValue::Float(number) => Value::Double(number),
            FieldValue::Bool(flag) => Value::Bool(flag),
            FieldValue::Text { text, is_truncated: false } => Value::Str(text.into()),
            FieldValue::Text { text, is_truncated: true } => Value::Str(format!("{text}…").into()),
            FieldValue::Dropped(count) => {
                *dropped += count;
                return;
            }
        };
        set(attributes, key, value);
    }
}

/// Sets an attribute, replacing an earlier value.
pub(crate) fn set(attributes: &mut Vec<Attribute>, key: ArcStr, value: Value) {
    match attributes.iter_mut().find(|attribute| attribute.key == key) {
        Some(known) => known.value = value,
        None => attributes.push(Attribute { key, value }),
    }
}

fn take(attributes: &mut Vec<Attribute>, key: &str) -> Option<Value> {
    let index = attributes.iter().position(|attribute| &*attribute.key == key)?;
    Some(attributes.remove(index).value)
}

fn take_text(attributes: &mut Vec<Attribute>, key: &str) -> Option<ArcStr> {
    match take(attributes, key)? {
        Value::Str(text) => Some(text),
        _ => None,
    }
}

/// Applies the special fields of a span and removes them from its attributes.
pub(crate) fn apply_special_fields(span: &mut Span) {
    let attributes = &mut span.attributes;
    if span.kind == SpanKind::Unspecified {
        span.kind = SpanKind::Internal;
    }
    if !attributes.iter().any(|attribute| attribute.key.starts_with("otel.")) {
        return;
    }

    if let Some(name) = take_text(attributes, NAME) {
        span.name = name;
    }
    if let Some(kind) = take_text(attributes, KIND).as_deref().and_then(SpanKind::from_name) {
        span.kind = kind;
    }
    let code = take_text(attributes, STATUS_CODE).map(|code| code.to_ascii_lowercase());
    let description = STATUS_DESCRIPTION.iter().find_map(|key| take_text(attributes, key));
    match code.as_deref() {
        Some("ok") => span.status = Status::Ok,
        Some("error") => span.status = Status::Error(description.unwrap_or_else(|| "".into())),
        Some(_) | None => {
            if let Some(description) = description {
                span.status = Status::Error(description);
            }
        }
    }
}

/// Names an event after the macro's `name:`, else its message, else `exception` for a bare error,
/// else its source location.
pub(crate) fn name_event(event: &mut SpanEvent, callsite: &'static str) {
    if !callsite.starts_with("event ") {
        event.name = callsite.into();
        return;
    }
    if let Some(message) = take_text(&mut event.attributes, MESSAGE) {
        event.name = message;
        return;
    }
    let error = event.attributes.iter_mut().find(|attribute| &*attribute.key == ERROR);
    event.name = match error {
        Some(error) => {
            error.key = EXCEPTION_MESSAGE.into();
            "exception".into()
        }
        None => callsite.into(),
    };
}

/// Marks a span as failed by its ERROR event, such as that of `#[instrument(err)]`. As in
/// `tracing-opentelemetry`, a status that the span states itself is kept.
pub(crate) fn mark_failed(span: &mut Span, event: &SpanEvent) {
    if span.status != Status::Unset {
        return;
    }

    let message = find(&event.attributes, EXCEPTION_MESSAGE).and_then(Value::as_str);
    span.status = Status::Error(message.unwrap_or_default().into());
}
