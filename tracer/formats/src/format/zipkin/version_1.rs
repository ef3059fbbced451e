//! Turns spans of Zipkin's version 1 into those of version 2.
//!
//! Version 1 has no kind, no service and no tags: four annotations with an endpoint each say when the
//! client sent and received and when the server did (`cs`, `cr`, `sr`, `ss`), and `binaryAnnotations`
//! have the rest. One span may hold both sides of a call, which version 2 has as two spans.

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
    // What is received off the wire becomes a message, and so it begins with the wire.
    Side { kind: "CONSUMER", begin: "wr", end: "mr", other: "ma" },
];

/// Whether a span is of version 1: its annotations say where they happened.
pub(super) fn is_it(raw: &RawSpan<'_>) -> bool {
    raw.binary_annotations.is_some() || raw.annotations.iter().any(|it| it.endpoint.is_some())
}

/// The spans of version 2 that `raw` stands for.
pub(super) fn sides(mut raw: RawSpan<'_>) -> Vec<RawSpan<'_>> {
    let annotations = mem::take(&mut raw.annotations);
    let binary = raw.binary_annotations.take().unwrap_or_default();
    let has = |value: &str| annotations.iter().any(|it| it.value.0 == value);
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
        // What the span says of its time is the client's, who began it.
        if !is_one {
            (span.timestamp, span.duration) = (None, None);
            span.shared = (number > 0).then_some(true);
        }
        let at = |value: &str| annotations.iter().find(|it| it.value.0 == value);
        let time = |value| at(value).and_then(|it| it.timestamp);
        let (begin, end) = (time(side.begin), time(side.end));
        // Most consumers note one moment.
        let begin = begin.or(end.filter(|_| side.kind == "CONSUMER"));
        let lasted = begin.zip(end).and_then(|(begin, end)| end.checked_sub(begin));
        span.timestamp = span.timestamp.or(begin);
        span.duration = span.duration.or(lasted);
        let endpoint = at(side.begin).or_else(|| at(side.end)).and_then(|it| it.endpoint.clone());
        span.local_endpoint = endpoint;
    }
    let is_side = |value: &str| SIDES.iter().any(|side| side.begin == value || side.end == value);
    for mut annotation in annotations.into_iter().filter(|it| !is_side(&it.value.0)) {
        let endpoint = annotation.endpoint.take();
        let span = whose(&mut spans, endpoint);
        span.annotations.push(annotation);
    }
    for tag in binary {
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
        let value = if tag.is_of_thrift { of_thrift(tag.value) } else { tag.value };
        span.tags.push((tag.key, value));
    }
    spans.into_iter().map(|(_, span)| span).collect()
}

/// The text that a value of Thrift's bytes is, if it is one.
fn of_thrift(value: Plain<'_>) -> Plain<'_> {
    let bytes = value.as_str().and_then(|text| base64_bytes(text.as_bytes()).ok());
    let text = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
    let text = text.filter(|text| !text.contains(char::is_control));
    text.map_or(value, |text| Plain::Text(text.into()))
}

/// The span of the service at `endpoint`; the first one if it is of none.
fn whose<'s, 'a>(
    spans: &'s mut [(Option<&Side>, RawSpan<'a>)],
    endpoint: Option<Endpoint<'a>>,
) -> &'s mut RawSpan<'a> {
    let name = |endpoint: &Option<Endpoint<'a>>| {
        endpoint.as_ref().map(|it| it.service_name.0.clone()).unwrap_or_default()
    };
    let service = name(&endpoint);
    let place = spans.iter().position(|(_, span)| name(&span.local_endpoint) == service);
    let span = &mut spans[place.unwrap_or(0)].1;
    if span.local_endpoint.is_none() {
        span.local_endpoint = endpoint;
    }
    span
}
