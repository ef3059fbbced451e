//! The table of all supported input kinds.

use std::time::SystemTime;

use super::embedded::{EMBEDDED, EmbeddedJson, STORE_LOG, first_document};
use super::look_alikes::{is_jaeger_lookalike, is_otlp_lookalike, is_zipkin_lookalike};
use super::yaml::Yaml;
use super::{PREFIX_BYTES, yaml};
use crate::format::adapters::app_map::AppMap;
use crate::format::adapters::builds::cargo_timings::CargoTimings;
use crate::format::adapters::builds::go_tests::GoTests;
use crate::format::adapters::builds::ninja_log::NinjaLog;
use crate::format::adapters::builds::{cargo_timings, go_tests, ninja_log};
use crate::format::adapters::cpp_spans::CppSpans;
use crate::format::adapters::fastrace_console::{self, FastraceConsole};
use crate::format::adapters::field_lines::FieldLines;
use crate::format::adapters::graphql_tracing::GraphQlTracing;
use crate::format::adapters::har::HarFile;
use crate::format::adapters::logfmt::Logfmt;
use crate::format::adapters::normalized_log::NormalizedLog;
use crate::format::adapters::panel_table::is_panel;
use crate::format::adapters::playwright::PlaywrightTrace;
use crate::format::adapters::printed_spans::PrintedSpans;
use crate::format::adapters::ruby_spans::RubySpans;
use crate::format::adapters::saved_metrics::SavedMetrics;
use crate::format::adapters::slow_log::SlowLog;
use crate::format::adapters::tidb_trace::TidbTrace;
use crate::format::adapters::tidb_trace_rows::TidbTraceRows;
use crate::format::adapters::{
    app_map, cpp_spans, field_lines, graphql_tracing, har, logfmt, playwright, printed_spans,
    ruby_spans, tidb_trace, tidb_trace_rows,
};
use crate::format::chrome::ChromeJson;
use crate::format::file_format::Format;
use crate::format::generic::{GenericSpans, has_spans};
use crate::format::jaeger::read::JaegerJson;
use crate::format::mapped::MappedSpans;
use crate::format::otlp::json_read::OtlpJson;
use crate::format::otlp::proto_read::OtlpProtobuf;
use crate::format::otlp::text_read;
use crate::format::otlp::text_read::OtlpText;
use crate::format::probe::prefix::{InputPrefix, TopKeys, has_one, value_in};
use crate::format::probe::protobuf::{Framing, framing_of};
use crate::format::reader::Reader;
use crate::format::sources::{Sample, Sources, has_span_sign};
use crate::format::table::TableOfSpans;
use crate::format::tracing_log;
use crate::format::tracing_log::forest::TracingForest;
use crate::format::tracing_log::json::SpanLog;
use crate::format::tracing_log::text::SpanTextLog;
use crate::format::zipkin::read::ZipkinJson;
use crate::format::{mapped, table};
use crate::logs::envelope::is_cluster_dump;
use crate::logs::is_log;
use crate::logs::metrics::{is_console, is_response};
use crate::logs::syntax::normalize::normalized;
use crate::logs::tidb::{PlanReader, RowsReader, SlowLogReader, are_rows, is_plan, is_slow_log};

/// An input kind, with its detection predicate and its reader.
pub(crate) struct Kind {
    /// The name by which a caller selects it. Variants of one format share it.
    pub(crate) id: &'static str,
    /// The display name.
    pub(crate) name: &'static str,
    /// Its format, or the format whose spans it contains.
    pub(crate) format: Format,
    /// The detection predicate. Predicates are tried in table order.
    pub(crate) recognizes: fn(&InputPrefix<'_>) -> bool,
    /// Creates the reader from the input's prefix.
    pub(crate) reader: fn(&[u8]) -> Box<dyn Reader>,
}

/// All kinds. Those identified by a distinctive name come first; those detected by searching for
/// spans come last.
pub(crate) static KINDS: &[Kind] = &[
    Kind {
        id: "store-log",
        name: STORE_LOG,
        format: Format::OtlpJson,
        recognizes: |input| is_cluster_dump(input.text, input.bytes.len() < PREFIX_BYTES),
        reader: sources,
    },
    Kind {
        id: "prometheus",
        name: "a response of Prometheus",
        format: Format::OtlpJson,
        recognizes: |input| input.has("data") && input.lists == 0 && is_response(input.text),
        reader: |_| Box::new(SavedMetrics::Response),
    },
    Kind {
        id: "prometheus",
        name: "a query of Prometheus with its result",
        format: Format::OtlpJson,
        recognizes: |input| is_console(input.text),
        reader: |_| Box::new(SavedMetrics::Console),
    },
    Kind {
        id: "grafana-panel",
        name: "the CSV export of a Grafana panel",
        format: Format::OtlpJson,
        recognizes: |input| is_panel(input.text),
        reader: |_| Box::new(SavedMetrics::Panel),
    },
    Kind {
        id: "otlp-text",
        name: "OTLP in protobuf text format",
        format: Format::OtlpJson,
        recognizes: text_read::recognizes,
        reader: |_| Box::new(OtlpText),
    },
    Kind {
        id: "otel-cpp",
        name: "C++ console exporter output",
        format: Format::OtlpJson,
        recognizes: cpp_spans::recognizes,
        reader: |_| Box::new(CppSpans::default()),
    },
    Kind {
        id: "otel-ruby",
        name: "Ruby console exporter output",
        format: Format::OtlpJson,
        recognizes: ruby_spans::recognizes,
        reader: |_| Box::new(RubySpans),
    },
    Kind {
        id: "fastrace",
        name: "fastrace console output",
        format: Format::OtlpJson,
        recognizes: fastrace_console::recognizes,
        reader: |_| Box::new(FastraceConsole),
    },
    Kind {
        id: "embedded-json",
        name: EMBEDDED,
        format: Format::OtlpJson,
        recognizes: |input| is_interrupted(input) && first_document(input.text).is_some(),
        reader: |prefix| Box::new(EmbeddedJson::new(prefix)),
    },
    Kind {
        id: "store-log",
        name: STORE_LOG,
        format: Format::OtlpJson,
        recognizes: is_otlp_log,
        reader: sources,
    },
    Kind {
        id: "otlp-jsonl",
        name: "OTLP JSON lines",
        format: Format::OtlpJsonLines,
        recognizes: |input| is_otlp(input) && input.lists == 0 && is_lines(input.text),
        reader: |_| Box::new(OtlpJson::default()),
    },
    Kind {
        id: "otlp-json",
        name: "OTLP JSON",
        format: Format::OtlpJson,
        recognizes: is_otlp,
        reader: |_| Box::new(OtlpJson::default()),
    },
    Kind {
        id: "otlp-proto",
        name: "OTLP protobuf",
        format: Format::OtlpProtobuf,
        recognizes: |input| input.text.is_empty() && framing_of(input.bytes).is_some(),
        reader: |prefix| Box::new(OtlpProtobuf::new(framing_of(prefix).unwrap_or(Framing::None))),
    },
    Kind {
        id: "chrome",
        name: "Chrome trace events",
        format: Format::ChromeJson,
        recognizes: |input| {
            input.has_any(&["traceEvents", "displayTimeUnit"])
                || input.lists == 1 && input.has("ph")
        },
        reader: |_| Box::new(ChromeJson::default()),
    },
    Kind {
        id: "chrome",
        name: "Chrome trace events as JSON lines",
        format: Format::ChromeJson,
        recognizes: |input| input.lists == 0 && input.has("ph") && input.has_any(&["ts", "pid"]),
        reader: |_| Box::new(ChromeJson::for_lines()),
    },
    Kind {
        id: "jaeger",
        name: "Jaeger JSON",
        format: Format::JaegerJson,
        recognizes: |input| is_jaeger(input) && !is_jaeger_lookalike(input),
        reader: |_| Box::new(JaegerJson::default()),
    },
    Kind {
        id: "zipkin",
        name: "Zipkin JSON",
        format: Format::ZipkinJson,
        recognizes: |input| is_zipkin(input) && !is_zipkin_lookalike(input),
        reader: |_| Box::new(ZipkinJson::default()),
    },
    Kind {
        id: "store-log",
        name: STORE_LOG,
        format: Format::OtlpJson,
        recognizes: has_enveloped_spans,
        reader: sources,
    },
    Kind {
        id: "tidb-trace",
        name: "a TiDB trace",
        format: Format::OtlpJson,
        recognizes: tidb_trace::recognizes,
        reader: |_| Box::new(TidbTrace),
    },
    Kind {
        id: "tidb-slow-log",
        name: "a TiDB slow log",
        format: Format::OtlpJson,
        recognizes: |input| !input.is_json() && is_slow_log(&normalized(input.text)),
        reader: |prefix| {
            NormalizedLog::enclosing(prefix, |_| Box::new(SlowLog(SlowLogReader::default())))
        },
    },
    Kind {
        id: "tidb-slow-query",
        name: "rows of TiDB's slow_query",
        format: Format::OtlpJson,
        recognizes: |input| !input.is_json() && are_rows(&normalized(input.text)),
        reader: |prefix| {
            NormalizedLog::enclosing(prefix, |_| Box::new(SlowLog(RowsReader::default())))
        },
    },
    Kind {
        id: "tidb-explain",
        name: "TiDB EXPLAIN ANALYZE output",
        format: Format::OtlpJson,
        recognizes: |input| !input.is_json() && is_plan(&normalized(input.text)),
        reader: |prefix| {
            NormalizedLog::enclosing(prefix, |_| {
                Box::new(SlowLog(PlanReader::new(SystemTime::now())))
            })
        },
    },
    Kind {
        id: "store-log",
        name: STORE_LOG,
        format: Format::OtlpJson,
        recognizes: |input| is_log(&normalized(input.bytes)) && !may_quote_log(input),
        reader: sources,
    },
    Kind {
        id: "playwright",
        name: "a Playwright trace",
        format: Format::OtlpJson,
        recognizes: playwright::recognizes,
        reader: |_| Box::new(PlaywrightTrace::default()),
    },
    Kind {
        id: "har",
        name: "a HAR file",
        format: Format::OtlpJson,
        recognizes: har::recognizes,
        reader: |_| Box::new(HarFile),
    },
    Kind {
        id: "appmap",
        name: "an AppMap",
        format: Format::OtlpJson,
        recognizes: app_map::recognizes,
        reader: |_| Box::new(AppMap),
    },
    Kind {
        id: "ninja",
        name: "a Ninja log",
        format: Format::OtlpJson,
        recognizes: ninja_log::recognizes,
        reader: |_| Box::new(NinjaLog::default()),
    },
    Kind {
        id: "cargo-timings",
        name: "Cargo timings",
        format: Format::OtlpJson,
        recognizes: cargo_timings::recognizes,
        reader: |_| Box::new(CargoTimings),
    },
    Kind {
        id: "go-test",
        name: "go test -json output",
        format: Format::OtlpJson,
        recognizes: go_tests::recognizes,
        reader: |_| Box::new(GoTests::default()),
    },
    Kind {
        id: "graphql",
        name: "GraphQL responses with tracing",
        format: Format::OtlpJson,
        recognizes: graphql_tracing::recognizes,
        reader: |_| Box::new(GraphQlTracing),
    },
    Kind {
        id: "tracing-subscriber",
        name: "a tracing-subscriber log",
        format: Format::OtlpJson,
        recognizes: tracing_log::json::recognizes,
        reader: |_| Box::new(SpanLog::default()),
    },
    Kind {
        id: "tracing-subscriber",
        name: "a tracing-subscriber text log",
        format: Format::OtlpJson,
        recognizes: tracing_log::text::recognizes,
        reader: |_| Box::new(SpanTextLog::default()),
    },
    Kind {
        id: "tracing-forest",
        name: "tracing-forest output",
        format: Format::OtlpJson,
        recognizes: tracing_log::forest::recognizes,
        reader: |_| Box::new(TracingForest::default()),
    },
    Kind {
        id: "tidb-trace-rows",
        name: "TiDB trace rows",
        format: Format::OtlpJson,
        recognizes: tidb_trace_rows::recognizes,
        reader: |_| Box::new(TidbTraceRows::new(SystemTime::now())),
    },
    Kind {
        id: "json",
        name: GENERIC,
        format: Format::OtlpJson,
        recognizes: |input| input.is_json() && has_spans(input.text),
        reader: |_| Box::new(GenericSpans::default()),
    },
    Kind {
        id: "csv",
        name: TABLE,
        format: Format::OtlpJson,
        recognizes: table::recognizes,
        reader: |_| Box::new(TableOfSpans::default()),
    },
    Kind {
        id: "logfmt",
        name: "logfmt",
        format: Format::OtlpJson,
        recognizes: logfmt::recognizes,
        reader: |_| Box::new(Logfmt),
    },
    Kind {
        id: "otel-debug",
        name: "printed spans",
        format: Format::OtlpJson,
        recognizes: printed_spans::recognizes,
        reader: |_| Box::new(PrintedSpans::default()),
    },
    Kind {
        id: "yaml",
        name: "YAML",
        format: Format::OtlpJson,
        recognizes: yaml::recognizes,
        reader: |_| Box::new(Yaml),
    },
    Kind {
        id: "embedded-json",
        name: EMBEDDED,
        format: Format::OtlpJson,
        recognizes: |input| !input.is_json() && first_document(input.text).is_some(),
        reader: |prefix| Box::new(EmbeddedJson::new(prefix)),
    },
    Kind {
        id: "chrome",
        name: "nested Chrome trace events",
        format: Format::ChromeJson,
        recognizes: |input| {
            input.lists == 0 && has_events_inside(input.text, ChromeJson::MAX_DEPTH)
        },
        reader: |_| Box::new(ChromeJson::for_nested_documents()),
    },
    Kind {
        id: "field-lines",
        name: "spans with one field per line",
        format: Format::OtlpJson,
        recognizes: field_lines::recognizes,
        reader: |_| Box::new(FieldLines::default()),
    },
];

pub(crate) const GENERIC: &str = "JSON spans";
pub(crate) const TABLE: &str = "a table of spans";

/// The fallback for an input that matches no other kind.
pub(crate) static INFERRED: Kind = Kind {
    id: "infer",
    name: "an unknown format",
    format: Format::OtlpJson,
    recognizes: mapped::recognizes,
    reader: |_| Box::new(MappedSpans::default()),
};

/// An input that is read with the caller's mapping.
pub(crate) static MAPPED: Kind = Kind {
    id: "mapping",
    name: "a mapped format",
    format: Format::OtlpJson,
    recognizes: |_| true,
    reader: |_| Box::new(MappedSpans::default()),
};

/// The collector's keys for logs, and for spans.
const LOGS: [&str; 2] = ["resourceLogs", "resource_logs"];
const SPANS: [&str; 2] = ["resourceSpans", "resource_spans"];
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

/// Returns the reader of logs, bundles and log exports.
fn sources(prefix: &[u8]) -> Box<dyn Reader> {
    NormalizedLog::enclosing(prefix, |prefix| {
        Box::new(Sources::new(prefix, SystemTime::now(), span_reader))
    })
}

/// Returns the reader for the spans or statements that one source logged, among its other lines.
fn span_reader(sample: &[u8]) -> Option<Box<dyn Reader>> {
    let has = |text: &str| memchr::memmem::find(sample, text.as_bytes()).is_some();
    if has("\"resourceSpans\"") || has("\"resource_spans\"") {
        return Some(Box::new(EmbeddedJson::of(Box::new(OtlpJson::default()))));
    }
    if has("\"time.busy\"") {
        return Some(Box::new(EmbeddedJson::of(Box::new(SpanLog::default()))));
    }
    if is_slow_log(sample) {
        return Some(Box::new(SlowLog(SlowLogReader::default())));
    }

    // The sample may begin with a line of JSON.
    let text = InputPrefix { lists: 1, keys: Vec::new(), ..InputPrefix::new(sample) };
    tracing_log::text::recognizes(&text)
        .then(|| Box::new(SpanTextLog::default()) as Box<dyn Reader>)
}

/// Returns whether the input has spans or statements inside of the envelopes of a log.
fn has_enveloped_spans(input: &InputPrefix<'_>) -> bool {
    if !has_span_sign(input.text) {
        return false;
    }
    let sample = Sample::of(&normalized(input.text));

    // Times of day need one clock for all processes, which the reader of `tracing` keeps itself.
    let needs_one_clock = !sample.has_dates && tracing_log::text::recognizes(input);
    sample.has_envelope && !needs_one_clock && span_reader(&sample.text).is_some()
}

/// Returns whether the input is a collector's file of logs, whose bodies are the lines of programs.
fn is_otlp_log(input: &InputPrefix<'_>) -> bool {
    if !input.has_any(&LOGS) || input.has_any(&SPANS) {
        return false;
    }

    // The same file may have spans, beside which the logs of other programs do not matter.
    let has_span_lines = memchr::memmem::find(input.text, b"\n{\"resourceSpans\"").is_some();
    let text = normalized(input.bytes);
    is_log(&text) || !has_span_lines && Sample::of(&text).has_containers
}

fn is_otlp(input: &InputPrefix<'_>) -> bool {
    // An empty request is a valid one: exporters write it when there was nothing to send.
    let is_empty =
        input.text.strip_prefix(b"{").is_some_and(|text| text.trim_ascii_start().starts_with(b"}"));
    is_empty
        || input.lists < 2
            && (input.has_any(&GROUPS)
                || input.has_any(&SCOPES)
                || input.has_inside("result", &GROUPS)
                || input.has_inside("trace", &GROUPS))
            && !is_otlp_lookalike(input)
}

/// Returns whether the input is JSON lines: the first request ends at the end of its line.
fn is_lines(text: &[u8]) -> bool {
    let first_line = text.split(|byte| *byte == b'\n').next().unwrap_or(text);
    // An indented document has no line longer than the prefix, so this must be JSON lines.
    let is_cut_line = first_line.len() == text.len();
    is_cut_line || TopKeys::new(first_line).is_closed()
}

/// Returns whether log messages may merely be quoted in spans, or in a document that may turn out
/// to have spans.
fn may_quote_log(input: &InputPrefix<'_>) -> bool {
    const PARENT_KEYS: [&str; 5] = [
        "\"parent_id\"",
        "\"parentId\"",
        "\"parent_span_id\"",
        "\"parentSpanId\"",
        "\"ParentSpanId\"",
    ];
    input.is_json()
        && PARENT_KEYS.iter().any(|key| memchr::memmem::find(input.text, key.as_bytes()).is_some())
        && (input.is_open() || has_spans(input.text))
}

/// Returns whether an object has trace events, directly or nested up to `depth` levels.
fn has_events_inside(text: &[u8], depth: usize) -> bool {
    text.starts_with(b"{")
        && TopKeys::new(text).any(|(key, value)| {
            key == b"traceEvents" || depth > 0 && has_events_inside(value, depth - 1)
        })
}

fn is_jaeger(input: &InputPrefix<'_>) -> bool {
    if input.lists > 1 || input.has("startTimeMillis") {
        return false;
    }
    let is_span = &["traceID", "spanID"];
    let has_traces = input.value("data").is_some_and(|data| {
        // The API's response for an empty result or an error.
        let is_empty = [&b"null"[..], b"[]", b"{}"].iter().any(|empty| data.starts_with(empty));
        // MLflow uses the same key for its own span format.
        let has_spans = || value_in(data, "spans").is_some_and(|spans| has_one(spans, is_span));
        is_empty && input.has_any(&["total", "errors", "limit"])
            || has_one(data, &["traceID", "processes"])
            || has_spans()
    });
    let is_trace = input.has("processes")
        || input.has("spans") && (input.has("traceID") || input.has_inside("spans", is_span));
    has_traces || is_trace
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
    // Thrift uses the field names of version 1.
    let has_places = || input.has_inside("annotations", &["host"]);
    let is_thrift = input.has("trace_id") && (input.has("binary_annotations") || has_places());
    (input.has("traceId") || is_thrift) && input.has("id") && !input.has_any(&FOREIGN_KEYS)
}

/// Returns whether other lines are interleaved with the first documents, as in program output.
fn is_interrupted(input: &InputPrefix<'_>) -> bool {
    let mut rest = input.rest.filter(|_| input.lists == 0);
    while let Some(tail) = rest {
        let next = tail.trim_ascii_start();
        let is_new_line = tail[..tail.len() - next.len()].contains(&b'\n');
        match next.first() {
            Some(b'{') => {
                let mut keys = TopKeys::new(next);
                rest = keys.is_closed().then(|| &next[keys.text.len()..]);
            }
            None | Some(b'[' | b',' | 0xef) => return false,
            Some(_) => return is_new_line,
        }
    }
    false
}
