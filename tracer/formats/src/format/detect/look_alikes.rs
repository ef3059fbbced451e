//! Recognizes custom formats that reuse OTLP, Zipkin or Jaeger key names. Those readers would skip
//! the extra fields and misread the times, so such inputs go to the generic span reader.

use crate::extensions::EXTENSIONS;
use crate::format::probe::prefix::{InputPrefix, TopKeys, has_one, value_in};

/// Keys that neither format has in a span.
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

/// Returns whether a reader of other formats finds spans in JSON.
pub fn has_spans(json: &[u8]) -> bool {
    EXTENSIONS.iter().any(|extension| extension.finds_spans(json))
}

/// Returns whether an input has OTLP's keys but attributes as objects, as reshaped by tools for
/// people and LLMs.
pub(super) fn is_otlp_lookalike(input: &InputPrefix<'_>) -> bool {
    const KEY: &[u8] = b"\"attributes\"";
    /// Number of attribute lists checked: those of the resource, the scope and the first spans.
    const FIRST: usize = 4;
    let is_object = |at: usize| {
        let rest = input.text[at + KEY.len()..].trim_ascii_start().strip_prefix(b":");
        let inside = rest.and_then(|text| text.trim_ascii_start().strip_prefix(b"{"));
        inside.is_some_and(|text| text.trim_ascii_start().starts_with(b"\""))
    };
    memchr::memmem::find_iter(input.text, KEY).take(FIRST).any(is_object)
        && (input.is_open() || has_spans(input.text))
}

/// Returns whether an array has Zipkin's keys but is another format.
pub(super) fn is_zipkin_lookalike(input: &InputPrefix<'_>) -> bool {
    if input.has_any(&["localEndpoint", "binaryAnnotations", "binary_annotations"]) {
        return false;
    }
    // Early versions of Next.js count microseconds since boot, and have tags.
    let has_other_time = input.value("timestamp").is_some_and(is_other_time) && !input.has("tags");
    (input.has_any(&FOREIGN) || input.has("serviceName") || has_other_time) && has_spans(input.text)
}

/// Returns whether an input has Jaeger's keys but is another format.
pub(super) fn is_jaeger_lookalike(input: &InputPrefix<'_>) -> bool {
    let spans = input.value("spans").or_else(|| value_in(input.value("data")?, "spans"));
    let Some(spans) = spans.filter(|spans| has_one(spans, &["spanID", "spanId", "span_id"])) else {
        return false;
    };
    // Spans with processes come from Jaeger, whatever was added later.
    let has_process = has_one(spans, &["processID", "process"]);
    let is_other = !has_one(spans, &["spanID"])
        || !has_one(spans, &["traceID"]) && !has_process
        || has_one(spans, &FOREIGN) && !has_process
        || value_in(spans, "startTime").is_some_and(is_other_time)
        || value_in(spans, "tags").is_some_and(|tags| tags.starts_with(b"{"));
    // A Jaeger file may be truncated anywhere; for other formats, the prefix grows until it
    // includes spans.
    let first = spans.strip_prefix(b"[").unwrap_or(spans).trim_ascii_start();
    let may_show = input.is_open() && !has_process && TopKeys::new(first).is_closed();
    is_other && (may_show || has_spans(input.text))
}

/// Returns whether a value is a date, or a recent timestamp in seconds, milliseconds or nanoseconds
/// rather than microseconds.
fn is_other_time(value: &[u8]) -> bool {
    let digits = value.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let is_recent = matches!(value, [b'1', b'3'..=b'9', ..] | [b'2', b'0', ..]);
    let is_date = value.starts_with(b"\"20") && value.get(5) == Some(&b'-');
    is_date || is_recent && matches!(digits, 10 | 13 | 19)
}
