//! Converts Zipkin version 1 spans to version 2.
//!
//! Version 1 has no kind, service or tags. Four annotations, each with an endpoint, record client
//! send, client receive, server receive and server send (`cs`, `cr`, `sr`, `ss`);
//! `binaryAnnotations` hold the rest. One span may hold both sides of a call, which are two spans
//! in version 2.

use std::mem;

use super::raw_span::{Endpoint, RawSpan};
use crate::format::parse::ids::base64_bytes;
use crate::format::parse::plain::{Plain, Text};

/// A side of a call: its kind, the annotations that begin and end it, and the binary one that has the
/// address of the other side.
struct Side {
    kind: &'static str,
    begin: &'static str,
    end: &'static str,
    other: &'static str,
}

const SIDES: [Side; 4] = [
    Side { kind: "CLIENT", begin: "cs", end: "cr", other: "sa" },
    Side { kind: "SERVER", begin: "sr", end: "ss", other: "ca" },
    Side { kind: "PRODUCER", begin: "ms", end: "ws", other: "ma" },
    // A consumer receives from the wire before it has a message, so its span starts at the wire
    // annotation.
    Side { kind: "CONSUMER", begin: "wr", end: "mr", other: "ma" },
];

/// Returns whether a span is version 1, whose annotations have endpoints.
pub(super) fn is_version_1(raw: &RawSpan<'_>) -> bool {
    raw.binary_annotations.is_some()
        || raw.annotations.iter().any(|annotation| annotation.endpoint.is_some())
}

/// Splits `raw` into its version 2 spans.
pub(super) fn sides(mut raw: RawSpan<'_>) -> Vec<RawSpan<'_>> {
    let annotations = mem::take(&mut raw.annotations);
    let binary = raw.binary_annotations.take().unwrap_or_default();
    let has = |value: &str| annotations.iter().any(|annotation| annotation.value.0 == value);
    let mut spans: Vec<(Option<&Side>, RawSpan<'_>)> = SIDES
        .iter()
        .filter(|side| has(side.begin) || has(side.end))
        .map(|side| (Some(side), raw.clone()))
        .collect();
    if spans.is_empty() {
        spans.push((None, raw));
    }
    let is_one = spans.len() == 1;
    for (number, (side, span)) in spans.iter_mut().enumerate() {
        let Some(side) = side else { continue };
        span.kind = Text(side.kind.into());
        // The span's own times are those of the client, which started it.
        if !is_one {
            (span.timestamp, span.duration) = (None, None);
            span.shared = (number > 0).then_some(true);
        }
        let at = |value: &str| annotations.iter().find(|annotation| annotation.value.0 == value);
        let time = |value| at(value).and_then(|annotation| annotation.timestamp);
        let (begin, end) = (time(side.begin), time(side.end));
        // Most consumers record only one timestamp.
        let begin = begin.or(end.filter(|_| side.kind == "CONSUMER"));
        let duration = begin.zip(end).and_then(|(begin, end)| end.checked_sub(begin));
        span.timestamp = span.timestamp.or(begin);
        span.duration = span.duration.or(duration);
        let endpoint = at(side.begin)
            .or_else(|| at(side.end))
            .and_then(|annotation| annotation.endpoint.as_deref().cloned());
        span.local_endpoint = endpoint;
    }
    let is_side = |value: &str| SIDES.iter().any(|side| side.begin == value || side.end == value);
    for mut annotation in annotations.into_iter().filter(|annotation| !is_side(&annotation.value.0))
    {
        let endpoint = annotation.endpoint.take().map(|endpoint| *endpoint);
        let span = whose(&mut spans, endpoint);
        span.annotations.push(annotation);
    }
    for tag in binary.into_iter().flatten() {
        let others = |(side, _): &&mut (Option<&Side>, RawSpan<'_>)| {
            side.map_or(tag.key.0 == "sa", |side| tag.key.0 == side.other)
        };
        if matches!(&*tag.key.0, "sa" | "ca" | "ma") {
            if let Some((_, span)) = spans.iter_mut().find(others) {
                span.remote_endpoint = tag.endpoint;
            }
            continue;
        }
        let span = whose(&mut spans, tag.endpoint);
        let is_of_thrift = tag.annotation_type.is_some();
        let value = if is_of_thrift { decode_thrift_value(tag.value) } else { tag.value };
        span.tags.push((tag.key, value));
    }
    spans.into_iter().map(|(_, span)| span).collect()
}

/// Decodes a Thrift binary value to a string, if it is one.
fn decode_thrift_value(value: Plain<'_>) -> Plain<'_> {
    let bytes = value.as_str().and_then(|text| base64_bytes(text.as_bytes()).ok());
    let text = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
    let text = text.filter(|text| !text.contains(char::is_control));
    text.map_or(value, |text| Plain::Text(text.into()))
}

/// Returns the span of the service at `endpoint`, or the first span if none matches.
fn whose<'s, 'a>(
    spans: &'s mut [(Option<&Side>, RawSpan<'a>)],
    endpoint: Option<Endpoint<'a>>,
) -> &'s mut RawSpan<'a> {
    let name = |endpoint: &Option<Endpoint<'a>>| {
        endpoint.as_ref().map(|endpoint| endpoint.service_name.0.clone()).unwrap_or_default()
    };
    let service = name(&endpoint);
    let place = spans.iter().position(|(_, span)| name(&span.local_endpoint) == service);
    let span = &mut spans[place.unwrap_or(0)].1;
    if span.local_endpoint.is_none() {
        span.local_endpoint = endpoint;
    }
    span
}
