//! The kinds of input that are standard traces. `extensions.rs` lists them among all others.

use super::embedded::{EMBEDDED, EmbeddedJson, first_document};
use super::look_alikes::{is_jaeger_lookalike, is_otlp_lookalike, is_zipkin_lookalike};
use crate::format::chrome::ChromeJson;
use crate::format::file_format::Format;
use crate::format::jaeger::read::JaegerJson;
use crate::format::otlp::json_read::OtlpJson;
use crate::format::otlp::proto_read::OtlpProtobuf;
use crate::format::otlp::text_read::{self, OtlpText};
use crate::format::probe::prefix::{InputPrefix, TopKeys, has_one, value_in};
use crate::format::probe::protobuf::{Framing, framing_of};
use crate::format::reader::Reader;
use crate::format::tracing_log;
use crate::format::tracing_log::forest::TracingForest;
use crate::format::tracing_log::json::SpanLog;
use crate::format::tracing_log::text::SpanTextLog;
use crate::format::zipkin::read::ZipkinJson;

/// An input kind, with its detection predicate and its reader.
pub struct Kind {
    /// The name by which a caller selects it. Variants of one format share it.
    pub id: &'static str,
    /// The display name.
    pub name: &'static str,
    /// Its format, or the format whose spans it contains.
    pub format: Format,
    /// The detection predicate. Predicates are tried in table order.
    pub recognizes: fn(&InputPrefix<'_>) -> bool,
    /// Creates the reader from the input's prefix.
    pub reader: fn(&[u8]) -> Box<dyn Reader>,
}

/// The names of the kinds that look ahead to infer the format of a column.
pub const GENERIC: &str = "JSON spans";
pub const TABLE: &str = "a table of spans";
/// The ID of the kind whose spans are inferred from field names and values.
pub const INFER: &str = "infer";

pub(crate) const OTLP_TEXT: Kind = Kind {
    id: "otlp-text",
    name: "OTLP in protobuf text format",
    format: Format::OtlpJson,
    recognizes: text_read::recognizes,
    reader: |_| Box::new(OtlpText),
};

pub(crate) const INTERRUPTED_JSON: Kind = Kind {
    id: "embedded-json",
    name: EMBEDDED,
    format: Format::OtlpJson,
    recognizes: |input| is_interrupted(input) && first_document(input.text).is_some(),
    reader: |prefix| Box::new(EmbeddedJson::new(prefix)),
};

pub(crate) const OTLP_JSON_LINES: Kind = Kind {
    id: "otlp-jsonl",
    name: "OTLP JSON lines",
    format: Format::OtlpJsonLines,
    recognizes: |input| is_otlp(input) && input.lists == 0 && is_lines(input.text),
    reader: |_| Box::new(OtlpJson::default()),
};

pub(crate) const OTLP_JSON: Kind = Kind {
    id: "otlp-json",
    name: "OTLP JSON",
    format: Format::OtlpJson,
    recognizes: is_otlp,
    reader: |_| Box::new(OtlpJson::default()),
};

pub(crate) const OTLP_PROTOBUF: Kind = Kind {
    id: "otlp-proto",
    name: "OTLP protobuf",
    format: Format::OtlpProtobuf,
    recognizes: |input| input.text.is_empty() && framing_of(input.bytes).is_some(),
    reader: |prefix| Box::new(OtlpProtobuf::new(framing_of(prefix).unwrap_or(Framing::None))),
};

pub(crate) const CHROME: Kind = Kind {
    id: "chrome",
    name: "Chrome trace events",
    format: Format::ChromeJson,
    recognizes: is_chrome,
    reader: |_| Box::new(ChromeJson::default()),
};

pub(crate) const CHROME_LINES: Kind = Kind {
    id: "chrome",
    name: "Chrome trace events as JSON lines",
    format: Format::ChromeJson,
    recognizes: |input| input.lists == 0 && input.has("ph") && input.has_any(&["ts", "pid"]),
    reader: |_| Box::new(ChromeJson::for_lines()),
};

pub(crate) const JAEGER: Kind = Kind {
    id: "jaeger",
    name: "Jaeger JSON",
    format: Format::JaegerJson,
    recognizes: |input| is_jaeger(input) && !is_jaeger_lookalike(input),
    reader: |_| Box::new(JaegerJson::default()),
};

pub(crate) const ZIPKIN: Kind = Kind {
    id: "zipkin",
    name: "Zipkin JSON",
    format: Format::ZipkinJson,
    recognizes: |input| is_zipkin(input) && !is_zipkin_lookalike(input),
    reader: |_| Box::new(ZipkinJson::default()),
};

pub(crate) const TRACING_JSON: Kind = Kind {
    id: "tracing-subscriber",
    name: "a tracing-subscriber log",
    format: Format::OtlpJson,
    recognizes: tracing_log::json::recognizes,
    reader: |_| Box::new(SpanLog::default()),
};

pub(crate) const TRACING_TEXT: Kind = Kind {
    id: "tracing-subscriber",
    name: "a tracing-subscriber text log",
    format: Format::OtlpJson,
    recognizes: tracing_log::text::recognizes,
    reader: |_| Box::new(SpanTextLog::default()),
};

pub(crate) const TRACING_FOREST: Kind = Kind {
    id: "tracing-forest",
    name: "tracing-forest output",
    format: Format::OtlpJson,
    recognizes: tracing_log::forest::recognizes,
    reader: |_| Box::new(TracingForest::default()),
};

pub(crate) const JSON_IN_TEXT: Kind = Kind {
    id: "embedded-json",
    name: EMBEDDED,
    format: Format::OtlpJson,
    recognizes: |input| !input.is_json() && first_document(input.text).is_some(),
    reader: |prefix| Box::new(EmbeddedJson::new(prefix)),
};

pub(crate) const NESTED_CHROME: Kind = Kind {
    id: "chrome",
    name: "nested Chrome trace events",
    format: Format::ChromeJson,
    recognizes: |input| input.lists == 0 && has_events_inside(input.text, ChromeJson::MAX_DEPTH),
    reader: |_| Box::new(ChromeJson::for_nested_documents()),
};

/// The kinds whose JSON documents may have any size.
pub(super) const STREAMED_JSON: [Kind; 5] = [OTLP_JSON, JAEGER, ZIPKIN, CHROME, NESTED_CHROME];

/// Top-level OTLP keys for spans and for the other signals that a collector may write to the same
/// file, in both JSON and protobuf spelling.
const GROUPS: [&str; 9] = [
    "resourceSpans",
    "batches",
    "resource_spans",
    "resourceLogs",
    "resource_logs",
    "resourceMetrics",
    "resource_metrics",
    "resourceProfiles",
    "resource_profiles",
];
/// The keys of such a group other than its resource.
const SCOPES: [&str; 7] = [
    "scopeSpans",
    "scope_spans",
    "instrumentationLibrarySpans",
    "scopeLogs",
    "scope_logs",
    "scopeMetrics",
    "scope_metrics",
];

fn is_otlp(input: &InputPrefix<'_>) -> bool {
    // An empty request is a valid one: exporters write it when there was nothing to send.
    let is_empty =
        input.text.strip_prefix(b"{").is_some_and(|text| text.trim_ascii_start().starts_with(b"}"));
    if is_empty {
        return true;
    }

    // Only Zipkin has a list of lists.
    if input.lists > 1 {
        return false;
    }

    let is_request = input.has_any(&GROUPS);
    let is_group = input.has_any(&SCOPES);
    let is_api_response = input.has_inside("result", &GROUPS) || input.has_inside("trace", &GROUPS);
    (is_request || is_group || is_api_response) && !is_otlp_lookalike(input)
}

fn is_chrome(input: &InputPrefix<'_>) -> bool {
    let is_document = input.has_any(&["traceEvents", "displayTimeUnit"]);
    let is_list_of_events = input.lists == 1 && input.has("ph");
    is_document || is_list_of_events
}

/// Returns whether the input is JSON lines: the first request ends at the end of its line.
fn is_lines(text: &[u8]) -> bool {
    let first_line = text.split(|byte| *byte == b'\n').next().unwrap_or(text);
    // An indented document has no line longer than the prefix, so this must be JSON lines.
    let is_cut_line = first_line.len() == text.len();
    is_cut_line || TopKeys::new(first_line).is_closed()
}

/// Returns whether an object has trace events, directly or nested up to `depth` levels.
fn has_events_inside(text: &[u8], depth: usize) -> bool {
    if !text.starts_with(b"{") {
        return false;
    }

    for (key, value) in TopKeys::new(text) {
        if key == b"traceEvents" {
            return true;
        }
        if depth > 0 && has_events_inside(value, depth - 1) {
            return true;
        }
    }
    false
}

/// The keys by which a span of Jaeger is known.
const JAEGER_SPAN_KEYS: [&str; 2] = ["traceID", "spanID"];

fn is_jaeger(input: &InputPrefix<'_>) -> bool {
    if input.lists > 1 || input.has("startTimeMillis") {
        return false;
    }
    is_jaeger_response(input) || is_jaeger_trace(input)
}

/// Returns whether the input is a response of Jaeger's query API, which has its traces in `data`.
fn is_jaeger_response(input: &InputPrefix<'_>) -> bool {
    let Some(data) = input.value("data") else { return false };

    // An empty result or an error has only the other keys of a response.
    let is_empty = [&b"null"[..], b"[]", b"{}"].iter().any(|empty| data.starts_with(empty));
    if is_empty && input.has_any(&["total", "errors", "limit"]) {
        return true;
    }
    if has_one(data, &["traceID", "processes"]) {
        return true;
    }

    // MLflow has `data.spans` too, in its own span format.
    let Some(spans) = value_in(data, "spans") else { return false };
    has_one(spans, &JAEGER_SPAN_KEYS)
}

/// Returns whether the input is one trace of Jaeger, or a list of them.
fn is_jaeger_trace(input: &InputPrefix<'_>) -> bool {
    if input.has("processes") {
        return true;
    }
    input.has("spans") && (input.has("traceID") || input.has_inside("spans", &JAEGER_SPAN_KEYS))
}

fn is_zipkin(input: &InputPrefix<'_>) -> bool {
    // The OpenTelemetry JavaScript SDK and Langfuse use the same two keys, plus these.
    const FOREIGN_KEYS: [&str; 8] = [
        "startTime",
        "resource",
        "instrumentationScope",
        "traceState",
        "links",
        "status",
        "spanId",
        "start_time",
    ];
    if !input.has("id") || input.has_any(&FOREIGN_KEYS) {
        return false;
    }
    if input.has("traceId") {
        return true;
    }

    // Thrift uses the field names of version 1.
    input.has("trace_id")
        && (input.has("binary_annotations") || input.has_inside("annotations", &["host"]))
}

/// Returns whether other lines are interleaved with the first documents, as in program output.
fn is_interrupted(input: &InputPrefix<'_>) -> bool {
    /// The first byte of a byte order mark, with which a concatenated file may begin.
    const BYTE_ORDER_MARK: u8 = 0xef;

    if input.lists > 0 {
        return false;
    }
    let Some(mut rest) = input.rest else { return false };

    loop {
        let next = rest.trim_ascii_start();
        match next.first() {
            Some(b'{') => {}
            None | Some(&(b'[' | b',' | BYTE_ORDER_MARK)) => return false,
            Some(_) => {
                let whitespace = &rest[..rest.len() - next.len()];
                return whitespace.contains(&b'\n');
            }
        }

        let mut document = TopKeys::new(next);
        if !document.is_closed() {
            return false;
        }
        rest = &next[document.text.len()..];
    }
}
