//! Spans of people's own that borrow the names of OTLP, Zipkin or Jaeger. The readers of those formats would pass
//! over what is added and misread the times, so they are read as any other spans are.

use super::beginning::{Beginning, TopKeys, has_one, value_in};
use crate::format::flat::has_spans;

/// What neither format has in a span.
const FOREIGN: [&str; 14] = [
    "status",
    "statusCode",
    "error",
    "success",
    "start",
    "end",
    "endTime",
    "startedAt",
    "durationMs",
    "duration_ms",
    "parentSpanId",
    "parent_span_id",
    "parentID",
    "service",
];

/// Whether what has the keys of OTLP has its attributes as objects, as tools for people and models reshape it.
pub(super) fn only_looks_like_otlp(it: &Beginning<'_>) -> bool {
    const KEY: &[u8] = b"\"attributes\"";
    /// Those of the resource, of the scope and of the first spans.
    const FIRST: usize = 4;
    let is_object = |at: usize| {
        let behind = it.text[at + KEY.len()..].trim_ascii_start().strip_prefix(b":");
        let inside = behind.and_then(|it| it.trim_ascii_start().strip_prefix(b"{"));
        inside.is_some_and(|it| it.trim_ascii_start().starts_with(b"\""))
    };
    memchr::memmem::find_iter(it.text, KEY).take(FIRST).any(is_object)
        && (it.is_open() || has_spans(it.text))
}

/// Whether a list that has the keys of Zipkin's is something else.
pub(super) fn only_looks_like_zipkin(it: &Beginning<'_>) -> bool {
    if it.has_any(&["localEndpoint", "binaryAnnotations", "binary_annotations"]) {
        return false;
    }
    // Early versions of Next.js count microseconds since the machine began, and have tags.
    let has_other_time = it.value("timestamp").is_some_and(is_other_time) && !it.has("tags");
    (it.has_any(&FOREIGN) || it.has("serviceName") || has_other_time) && has_spans(it.text)
}

/// The same for Jaeger's.
pub(super) fn only_looks_like_jaeger(it: &Beginning<'_>) -> bool {
    let spans = it.value("spans").or_else(|| value_in(it.value("data")?, "spans"));
    let Some(spans) = spans.filter(|spans| has_one(spans, &["spanID", "spanId", "span_id"])) else {
        return false;
    };
    // Those with processes come from Jaeger, whatever was added on the way.
    let has_process = has_one(spans, &["processID", "process"]);
    let is_other = !has_one(spans, &["spanID"])
        || !has_one(spans, &["traceID"]) && !has_process
        || has_one(spans, &FOREIGN) && !has_process
        || value_in(spans, "startTime").is_some_and(is_other_time)
        || value_in(spans, "tags").is_some_and(|tags| tags.starts_with(b"{"));
    // A file of Jaeger's may be cut off anywhere; of others, more is read until their spans show.
    let first = spans.strip_prefix(b"[").unwrap_or(spans).trim_ascii_start();
    let may_show = it.is_open() && !has_process && TopKeys::new(first).is_closed();
    is_other && (may_show || has_spans(it.text))
}

/// Whether a value is a date, or seconds, milliseconds or nanoseconds of these years, and so no microseconds.
fn is_other_time(value: &[u8]) -> bool {
    let digits = value.iter().take_while(|it| it.is_ascii_digit()).count();
    let is_of_today = matches!(value, [b'1', b'3'..=b'9', ..] | [b'2', b'0', ..]);
    let is_date = value.starts_with(b"\"20") && value.get(5) == Some(&b'-');
    is_date || is_of_today && matches!(digits, 10 | 13 | 19)
}
