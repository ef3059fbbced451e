//! Reads the result of TiDB's `TRACE format='json'`: a tree of spans, each with ids, base64-encoded
//! annotations and children.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use raftlens_formats::internal::format::{
    Builder, Chunk, InputPrefix, Reader, advance_by_objects, new_event, new_span, timestamp,
};
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::internal::fault::Parsed;
use raftlens_model::{Attribute, SpanId, SpanKind, TraceId, Value, find};

/// Service name of the spans.
pub(crate) const SERVICE: &str = "TiDB";

/// Whether an input begins with such a tree.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    input.has("Annotations") && input.has_inside("ID", &["Span", "Trace"])
}

/// Reader for a sequence of span trees.
#[derive(Default)]
pub(crate) struct TidbTrace;

impl Reader for TidbTrace {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        advance_by_objects(chunk, builder, max_spans, |value, builder| {
            let Some(Value::Map(tree)) = value else { return };
            let before = builder.traces.spans.len();
            take(&tree, builder);
            builder.notices.no_spans += usize::from(builder.traces.spans.len() == before);
        })
    }
}

/// Adds a span and its descendants.
fn take(tree: &[Attribute], builder: &mut Builder) -> Option<()> {
    if let Some(Value::Array(below)) = find(tree, "Sub") {
        // A parent precedes its children.
        let place = builder.traces.spans.len();
        add_span(tree, builder);
        for inner in below.iter() {
            if let Value::Map(inner) = inner {
                take(inner, builder);
            }
        }
        // Some spans are never finished; extend them to the end of their children.
        let last_ns = builder.traces.spans.get(place + 1..)?.iter().map(|span| span.end_ns).max();
        let span = builder.traces.spans.get_mut(place)?;
        if span.end_ns <= span.start_ns {
            span.end_ns = last_ns.unwrap_or(span.start_ns).max(span.start_ns);
        }
        return Some(());
    }
    add_span(tree, builder)
}

fn add_span(tree: &[Attribute], builder: &mut Builder) -> Option<()> {
    let Value::Map(ids) = find(tree, "ID")? else { return None };
    let id = |key| u64::from_str_radix(find(ids, key)?.as_str()?, 16).ok();
    let Value::Array(annotations) = find(tree, "Annotations")? else { return None };
    let mut span = new_span();
    span.trace_id = TraceId(u128::from(id("Trace")?));
    span.span_id = SpanId(id("Span")?);
    span.parent_span_id = id("Parent").filter(|id| *id > 0).map(SpanId);
    span.kind = SpanKind::Internal;
    let mut event = None;
    for annotation in annotations.iter() {
        let Value::Map(annotation) = annotation else { continue };
        let Some(key) = find(annotation, "Key").and_then(Value::as_str) else { continue };
        let Some(text) = find(annotation, "Value").and_then(Value::as_str).map(unpacked) else {
            continue;
        };
        let when = || timestamp(&Value::Str(text.as_str().into())).map(|(ns, _)| ns);
        match key {
            "Name" => {
                let (name, attributes) = name_of(&text);
                span.name = builder.interner.text(name);
                for (key, value) in attributes {
                    let key = builder.interner.text(key);
                    span.attributes.push(Attribute { key, value });
                }
            }
            "Span.Start" => span.start_ns = when().unwrap_or(0),
            "Span.End" => span.end_ns = when().unwrap_or(0),
            "Msg" | "event" => {
                let mut new = new_event();
                new.name = builder.interner.text(&text);
                event = Some(new);
            }
            "Time" => {
                if let Some(mut event) = event.take() {
                    event.time_ns = when().unwrap_or(0);
                    span.events.push(event);
                }
            }
            _ if key.starts_with("_schema:") => {}
            _ => {
                let key = builder.interner.text(key);
                span.attributes.push(Attribute { key, value: Value::Str(text.into()) });
            }
        }
    }
    let service = Attribute { key: SERVICE_NAME.into(), value: Value::Str(SERVICE.into()) };
    span.resource = builder.resource(vec![service]);
    builder.traces.spans.push(span);
    Some(())
}

/// Decodes a base64 annotation value.
fn unpacked(text: &str) -> String {
    let plain = STANDARD.decode(text).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    plain.unwrap_or_else(|| text.to_owned())
}

/// Splits a request's name from its parameters: `rpcClient.SendRequest, region ID: 21, type: Cop`.
pub(crate) fn name_of(text: &str) -> (&str, Vec<(&str, Value)>) {
    let mut parts = text.split(", ");
    let name = parts.next().unwrap_or(text);
    let key_values: Option<Vec<_>> = parts.map(|part| part.split_once(": ")).collect();
    let Some(key_values) = key_values else { return (text, Vec::new()) };
    let attributes = key_values.into_iter().map(|(key, value)| match value.parse::<i64>() {
        Ok(number) if key.eq_ignore_ascii_case("region id") => {
            ("raft.region_id", Value::Int(number))
        }
        _ => (key, Value::Str(value.into())),
    });
    (name, attributes.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_split_from_its_parameters() {
        let (name, attributes) = name_of("rpcClient.SendRequest, region ID: 21, type: Cop");
        assert_eq!(name, "rpcClient.SendRequest");
        let expected = vec![("raft.region_id", Value::Int(21)), ("type", Value::Str("Cop".into()))];
        assert_eq!(attributes, expected);
        assert_eq!(name_of("select a, b"), ("select a, b", Vec::new()));
    }
}
