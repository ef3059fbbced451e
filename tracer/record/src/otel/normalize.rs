//! Normalizes a finished span before export.

use opentelemetry::trace::{Link, SpanContext, SpanId, TraceState};
use opentelemetry::{KeyValue, Value};
use opentelemetry_sdk::trace::SpanData;

use crate::otel_context::FOLLOWS_AS;
use crate::source_path::relative_to_crate;
use raftlens_model::conventions::{FILE, LINK_KIND};

/// Turns the parent of a handed-off span into a link, deduplicates attributes, shortens source paths,
/// and extends the span to its last event.
pub(super) fn normalize(mut span: SpanData) -> SpanData {
    if let Some(position) = span.attributes.iter().position(|pair| pair.key.as_str() == FOLLOWS_AS)
    {
        let kind = span.attributes.remove(position).value;
        parent_to_link(&mut span, kind);
    }
    keep_last_values(&mut span.attributes);
    shorten_source_path(&mut span.attributes);
    span.events.events.iter_mut().for_each(|event| shorten_source_path(&mut event.attributes));
    // The bridge ends a span at its last exit. A later event shows that the work continued.
    let last_event = span.events.iter().map(|event| event.timestamp).max();
    span.end_time = span.end_time.max(span.start_time).max(last_event.unwrap_or(span.start_time));
    span
}

fn shorten_source_path(attributes: &mut [KeyValue]) {
    let Some(file) = attributes.iter_mut().find(|pair| pair.key.as_str() == FILE) else { return };
    let Value::String(path) = &file.value else { return };

    let relative = relative_to_crate(path.as_str());
    if relative.len() < path.as_str().len() {
        file.value = relative.to_owned().into();
    }
}

fn parent_to_link(span: &mut SpanData, kind: Value) {
    let from = SpanContext::new(
        span.span_context.trace_id(),
        std::mem::replace(&mut span.parent_span_id, SpanId::INVALID),
        span.span_context.trace_flags(),
        std::mem::take(&mut span.parent_span_is_remote),
        TraceState::NONE,
    );
    if from.is_valid() {
        let link = Link::new(from, vec![KeyValue::new(LINK_KIND, kind)], 0);
        // Insert it first, where the Jaeger UI looks for the parent of a parentless span.
        span.links.links.insert(0, link);
    }
}

/// Keeps the last value of each key, as OpenTelemetry specifies; the SDK only appends.
fn keep_last_values(attributes: &mut Vec<KeyValue>) {
    let mut index = 0;
    while index < attributes.len() {
        let (before, rest) = attributes.split_at_mut(index);
        match before.iter_mut().find(|pair| pair.key == rest[0].key) {
            Some(earlier) => {
                std::mem::swap(&mut earlier.value, &mut rest[0].value);
                attributes.remove(index);
            }
            None => index += 1,
        }
    }
}
