//! Writes OTLP JSON, with hexadecimal ids, quoted 64-bit integers and numeric enums. Zero and empty
//! values are omitted.

use std::io::{self, Write};

use raftlens_model::{Attribute, Link, Span, SpanEvent, Status, TraceSet};
use serde::ser::{Serialize, SerializeMap, Serializer};

use super::json_any_value::AttributesJson;
use crate::export::grouping::{batches, by_trace, groups, resource_attributes};
use crate::export::otlp_protobuf::kind;

/// Writes all spans as one request.
pub(crate) fn document(traces: &TraceSet, mut output: impl Write) -> io::Result<()> {
    serde_json::to_writer(&mut output, &Request { traces, batches: batches(traces) })?;
    output.write_all(b"\n")?;
    output.flush()
}

/// Writes one request per line and trace, so that truncation leaves the other traces intact.
pub(crate) fn lines(traces: &TraceSet, mut output: impl Write) -> io::Result<()> {
    for spans in by_trace(traces) {
        serde_json::to_writer(&mut output, &Request { traces, batches: vec![spans] })?;
        output.write_all(b"\n")?;
    }
    output.flush()
}

struct Request<'a> {
    traces: &'a TraceSet,
    batches: Vec<Vec<&'a Span>>,
}

impl Serialize for Request<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let by_resource = self
            .batches
            .iter()
            .flat_map(|spans| groups(spans.iter().copied(), |span| span.resource));
        let resources: Vec<_> =
            by_resource.map(|spans| ResourceSpans { traces: self.traces, spans }).collect();
        let mut map = serializer.serialize_map(Some(1))?;
        map.serialize_entry("resourceSpans", &resources)?;
        map.end()
    }
}

/// Spans of one resource; never empty.
struct ResourceSpans<'a> {
    traces: &'a TraceSet,
    spans: Vec<&'a Span>,
}

impl Serialize for ResourceSpans<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let attributes = resource_attributes(self.traces, self.spans[0]);
        let scopes: Vec<_> =
            groups(self.spans.iter().copied(), |span| (&*span.scope_name, &*span.scope_version))
                .into_iter()
                .map(ScopeSpans)
                .collect();
        let mut map = serializer.serialize_map(Some(2))?;
        map.serialize_entry("resource", &WithAttributes(attributes))?;
        map.serialize_entry("scopeSpans", &scopes)?;
        map.end()
    }
}

struct WithAttributes<'a>(&'a [Attribute]);

impl Serialize for WithAttributes<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        attributes_entry(&mut map, self.0, 0)?;
        map.end()
    }
}

/// Spans of one scope; never empty.
struct ScopeSpans<'a>(Vec<&'a Span>);

impl Serialize for ScopeSpans<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let spans: Vec<_> = self.0.iter().map(|span| WrittenSpan(span)).collect();
        let mut map = serializer.serialize_map(Some(2))?;
        map.serialize_entry("scope", &ScopeJson(self.0[0]))?;
        map.serialize_entry("spans", &spans)?;
        map.end()
    }
}

struct ScopeJson<'a>(&'a Span);

impl Serialize for ScopeJson<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        text_entry(&mut map, "name", &self.0.scope_name)?;
        text_entry(&mut map, "version", &self.0.scope_version)?;
        map.end()
    }
}

struct WrittenSpan<'a>(&'a Span);

impl Serialize for WrittenSpan<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let span = self.0;
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("traceId", &span.trace_id.to_string())?;
        map.serialize_entry("spanId", &span.span_id.to_string())?;
        if let Some(parent) = span.parent_span_id {
            map.serialize_entry("parentSpanId", &parent.to_string())?;
        }
        text_entry(&mut map, "traceState", &span.trace_state)?;
        count_entry(&mut map, "flags", span.flags)?;
        map.serialize_entry("name", &*span.name)?;
        count_entry(&mut map, "kind", kind(span.kind))?;
        map.serialize_entry("startTimeUnixNano", &span.start_ns.to_string())?;
        map.serialize_entry("endTimeUnixNano", &span.end_ns.to_string())?;
        attributes_entry(&mut map, &span.attributes, span.dropped_attributes)?;
        if !span.events.is_empty() {
            let events: Vec<_> = span.events.iter().map(WrittenEvent).collect();
            map.serialize_entry("events", &events)?;
        }
        count_entry(&mut map, "droppedEventsCount", span.dropped_events)?;
        if !span.links.is_empty() {
            map.serialize_entry("links", &LinksJson(&span.links))?;
        }
        count_entry(&mut map, "droppedLinksCount", span.dropped_links)?;
        if span.status != Status::Unset {
            map.serialize_entry("status", &StatusJson(&span.status))?;
        }
        map.end()
    }
}

struct WrittenEvent<'a>(&'a SpanEvent);

impl Serialize for WrittenEvent<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("timeUnixNano", &self.0.time_ns.to_string())?;
        map.serialize_entry("name", &*self.0.name)?;
        attributes_entry(&mut map, &self.0.attributes, self.0.dropped_attributes)?;
        map.end()
    }
}

/// Links as OTLP writes them, also used for the tag that carries them through Jaeger.
pub(crate) struct LinksJson<'a>(pub(crate) &'a [Link]);

impl Serialize for LinksJson<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(WrittenLink))
    }
}

struct WrittenLink<'a>(&'a Link);

impl Serialize for WrittenLink<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let link = self.0;
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("traceId", &link.trace_id.to_string())?;
        map.serialize_entry("spanId", &link.span_id.to_string())?;
        text_entry(&mut map, "traceState", &link.trace_state)?;
        attributes_entry(&mut map, &link.attributes, link.dropped_attributes)?;
        count_entry(&mut map, "flags", link.flags)?;
        map.end()
    }
}

struct StatusJson<'a>(&'a Status);

impl Serialize for StatusJson<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        match self.0 {
            Status::Unset => {}
            Status::Ok => map.serialize_entry("code", &1)?,
            Status::Error(message) => {
                map.serialize_entry("code", &2)?;
                text_entry(&mut map, "message", message)?;
            }
        }
        map.end()
    }
}

fn text_entry<M: SerializeMap>(map: &mut M, key: &str, text: &str) -> Result<(), M::Error> {
    if text.is_empty() { Ok(()) } else { map.serialize_entry(key, text) }
}

fn count_entry<M: SerializeMap>(map: &mut M, key: &str, count: u32) -> Result<(), M::Error> {
    if count == 0 { Ok(()) } else { map.serialize_entry(key, &count) }
}

fn attributes_entry<M: SerializeMap>(
    map: &mut M,
    attributes: &[Attribute],
    dropped: u32,
) -> Result<(), M::Error> {
    if !attributes.is_empty() {
        map.serialize_entry("attributes", &AttributesJson(attributes))?;
    }
    count_entry(map, "droppedAttributesCount", dropped)
}
