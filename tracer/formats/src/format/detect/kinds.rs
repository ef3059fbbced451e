//! The table of all inputs that are read.

use std::time::SystemTime;

use super::beginning::{Beginning, TopKeys, has_one, value_in};
use super::look_alikes::{only_looks_like_jaeger, only_looks_like_otlp, only_looks_like_zipkin};
use super::protobuf::{Framing, framing_of};
use crate::format::Format;
use crate::format::among_text::{AMONG, AmongText, STORE_LOG, first_document};
use crate::format::app_map::{self, AppMap};
use crate::format::builds::cargo_timings::{self, CargoTimings};
use crate::format::builds::go_tests::{self, GoTests};
use crate::format::builds::ninja_log::{self, NinjaLog};
use crate::format::chrome::ChromeJson;
use crate::format::cpp_spans::{self, CppSpans};
use crate::format::field_lines::{self, FieldLines};
use crate::format::flat::inferred::{self, InferredSpans};
use crate::format::flat::{FlatSpans, has_spans};
use crate::format::graphql_tracing::{self, GraphQlTracing};
use crate::format::har::{self, HarFile};
use crate::format::jaeger::read::JaegerJson;
use crate::format::logfmt::{self, Logfmt};
use crate::format::otlp::json_read::OtlpJson;
use crate::format::otlp::proto_read::OtlpProtobuf;
use crate::format::otlp::text_read::{self, OtlpText};
use crate::format::playwright::{self, PlaywrightTrace};
use crate::format::printed_spans::{self, PrintedSpans};
use crate::format::reader::Reader;
use crate::format::ruby_spans::{self, RubySpans};
use crate::format::slow_log::SlowLog;
use crate::format::span_log::{self, SpanLog};
use crate::format::store_log::StoreLog;
use crate::format::table::{self, TableOfSpans};
use crate::format::tidb_trace::{self, TidbTrace};
use crate::format::tidb_trace_rows::{self, TidbTraceRows};
use crate::format::tidied::{Tidied, tidied};
use crate::format::yaml::{self, Yaml};
use crate::format::zipkin::read::ZipkinJson;
use crate::logs::is_log;
use crate::logs::tidb::{PlanReader, RowsReader, SlowLogReader, are_rows, is_plan, is_slow_log};

/// One kind of input: how it is told, and what reads it.
pub(crate) struct Kind {
    /// What people call it.
    pub(crate) name: &'static str,
    /// The format that it is, or whose spans it has.
    pub(crate) format: Format,
    /// Is it this? Asked in the order of the table.
    pub(crate) is_it: fn(&Beginning<'_>) -> bool,
    /// Reads it; is given the beginning of the input.
    pub(crate) reader: fn(&[u8]) -> Box<dyn Reader>,
}

/// All kinds. Those that are told by a name of their own come first, those that are told by looking
/// for spans last.
pub(crate) static KINDS: &[Kind] = &[
    Kind {
        name: "OTLP as protobuf's text",
        format: Format::OtlpJson,
        is_it: text_read::is_it,
        reader: |_| Box::new(OtlpText),
    },
    Kind {
        name: "spans as C++ prints them",
        format: Format::OtlpJson,
        is_it: cpp_spans::is_it,
        reader: |_| Box::new(CppSpans::default()),
    },
    Kind {
        name: "spans as Ruby prints them",
        format: Format::OtlpJson,
        is_it: ruby_spans::is_it,
        reader: |_| Box::new(RubySpans),
    },
    Kind {
        name: AMONG,
        format: Format::OtlpJson,
        is_it: |it| is_interrupted(it) && first_document(it.text).is_some(),
        reader: |prefix| Box::new(AmongText::new(prefix)),
    },
    Kind {
        name: STORE_LOG,
        format: Format::OtlpJson,
        is_it: |it| it.has_any(&LOGS) && !it.has_any(&SPANS) && is_log(&tidied(it.bytes)),
        reader: |prefix| Tidied::around(prefix, |prefix| Box::new(StoreLog::new(prefix))),
    },
    Kind {
        name: "OTLP JSON lines",
        format: Format::OtlpJsonLines,
        is_it: |it| is_otlp(it) && it.lists == 0 && is_lines(it.text),
        reader: |_| Box::new(OtlpJson::default()),
    },
    Kind {
        name: "OTLP JSON",
        format: Format::OtlpJson,
        is_it: is_otlp,
        reader: |_| Box::new(OtlpJson::default()),
    },
    Kind {
        name: "OTLP protobuf",
        format: Format::OtlpProtobuf,
        is_it: |it| it.text.is_empty() && framing_of(it.bytes).is_some(),
        reader: |prefix| Box::new(OtlpProtobuf::new(framing_of(prefix).unwrap_or(Framing::None))),
    },
    Kind {
        name: "Chrome trace events",
        format: Format::ChromeJson,
        is_it: |it| {
            it.has_any(&["traceEvents", "displayTimeUnit"]) || it.lists == 1 && it.has("ph")
        },
        reader: |_| Box::new(ChromeJson::default()),
    },
    Kind {
        name: "Chrome trace events on lines",
        format: Format::ChromeJson,
        is_it: |it| it.lists == 0 && it.has("ph") && it.has_any(&["ts", "pid"]),
        reader: |_| Box::new(ChromeJson::of_lines()),
    },
    Kind {
        name: "Jaeger JSON",
        format: Format::JaegerJson,
        is_it: |it| is_jaeger(it) && !only_looks_like_jaeger(it),
        reader: |_| Box::new(JaegerJson::default()),
    },
    Kind {
        name: "Zipkin JSON",
        format: Format::ZipkinJson,
        is_it: |it| is_zipkin(it) && !only_looks_like_zipkin(it),
        reader: |_| Box::new(ZipkinJson::default()),
    },
    Kind {
        name: "a trace of TiDB",
        format: Format::OtlpJson,
        is_it: tidb_trace::is_it,
        reader: |_| Box::new(TidbTrace),
    },
    Kind {
        name: "the slow log of TiDB",
        format: Format::OtlpJson,
        is_it: |it| !it.is_json() && is_slow_log(&tidied(it.text)),
        reader: |prefix| Tidied::around(prefix, |_| Box::new(SlowLog(SlowLogReader::default()))),
    },
    Kind {
        name: "rows of TiDB's slow_query",
        format: Format::OtlpJson,
        is_it: |it| !it.is_json() && are_rows(&tidied(it.text)),
        reader: |prefix| Tidied::around(prefix, |_| Box::new(SlowLog(RowsReader::default()))),
    },
    Kind {
        name: "a plan of TiDB that ran",
        format: Format::OtlpJson,
        is_it: |it| !it.is_json() && is_plan(&tidied(it.text)),
        reader: |prefix| {
            Tidied::around(prefix, |_| Box::new(SlowLog(PlanReader::new(SystemTime::now()))))
        },
    },
    Kind {
        name: STORE_LOG,
        format: Format::OtlpJson,
        is_it: |it| is_log(&tidied(it.bytes)) && !may_quote_log(it),
        reader: |prefix| Tidied::around(prefix, |prefix| Box::new(StoreLog::new(prefix))),
    },
    Kind {
        name: "a trace of Playwright",
        format: Format::OtlpJson,
        is_it: playwright::is_it,
        reader: |_| Box::new(PlaywrightTrace::default()),
    },
    Kind {
        name: "a HAR file",
        format: Format::OtlpJson,
        is_it: har::is_it,
        reader: |_| Box::new(HarFile),
    },
    Kind {
        name: "an AppMap",
        format: Format::OtlpJson,
        is_it: app_map::is_it,
        reader: |_| Box::new(AppMap),
    },
    Kind {
        name: "the log of Ninja",
        format: Format::OtlpJson,
        is_it: ninja_log::is_it,
        reader: |_| Box::new(NinjaLog::default()),
    },
    Kind {
        name: "the timings of Cargo",
        format: Format::OtlpJson,
        is_it: cargo_timings::is_it,
        reader: |_| Box::new(CargoTimings),
    },
    Kind {
        name: "what go test -json prints",
        format: Format::OtlpJson,
        is_it: go_tests::is_it,
        reader: |_| Box::new(GoTests::default()),
    },
    Kind {
        name: "replies of GraphQL with tracing",
        format: Format::OtlpJson,
        is_it: graphql_tracing::is_it,
        reader: |_| Box::new(GraphQlTracing),
    },
    Kind {
        name: "a log of tracing-subscriber",
        format: Format::OtlpJson,
        is_it: span_log::is_it,
        reader: |_| Box::new(SpanLog::default()),
    },
    Kind {
        name: "a table of TiDB's trace",
        format: Format::OtlpJson,
        is_it: tidb_trace_rows::is_it,
        reader: |_| Box::new(TidbTraceRows::new(SystemTime::now())),
    },
    Kind {
        name: FLAT,
        format: Format::OtlpJson,
        is_it: |it| it.is_json() && has_spans(it.text),
        reader: |_| Box::new(FlatSpans::default()),
    },
    Kind {
        name: TABLE,
        format: Format::OtlpJson,
        is_it: table::is_it,
        reader: |_| Box::new(TableOfSpans::default()),
    },
    Kind {
        name: "a log with spans as keys and values",
        format: Format::OtlpJson,
        is_it: logfmt::is_it,
        reader: |_| Box::new(Logfmt),
    },
    Kind {
        name: "printed spans",
        format: Format::OtlpJson,
        is_it: printed_spans::is_it,
        reader: |_| Box::new(PrintedSpans::default()),
    },
    Kind { name: "YAML", format: Format::OtlpJson, is_it: yaml::is_it, reader: |_| Box::new(Yaml) },
    Kind {
        name: AMONG,
        format: Format::OtlpJson,
        is_it: |it| !it.is_json() && first_document(it.text).is_some(),
        reader: |prefix| Box::new(AmongText::new(prefix)),
    },
    Kind {
        name: "Chrome trace events inside of an object",
        format: Format::ChromeJson,
        is_it: |it| it.lists == 0 && has_events_inside(it.text, ChromeJson::MAX_DEPTH),
        reader: |_| Box::new(ChromeJson::of_inner_documents()),
    },
    Kind {
        name: "spans with a field in each line",
        format: Format::OtlpJson,
        is_it: field_lines::is_it,
        reader: |_| Box::new(FieldLines::default()),
    },
];

pub(crate) const FLAT: &str = "spans of another program";
pub(crate) const TABLE: &str = "a table of spans";

/// What is tried when an input is of none of those kinds.
pub(crate) static INFERRED: Kind = Kind {
    name: "spans of no known format",
    format: Format::OtlpJson,
    is_it: inferred::is_it,
    reader: |_| Box::new(InferredSpans::default()),
};

/// What a collector calls logs, and spans.
const LOGS: [&str; 2] = ["resourceLogs", "resource_logs"];
const SPANS: [&str; 2] = ["resourceSpans", "resource_spans"];
/// OTLP's groups of spans, and those of its other signals, which a collector may write into the same
/// file; also with the names that they have in protobuf.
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
/// What one of those groups has besides its resource.
const SCOPES: [&str; 7] = [
    "scopeSpans",
    "scope_spans",
    "instrumentationLibrarySpans",
    "scopeLogs",
    "scope_logs",
    "scopeMetrics",
    "scope_metrics",
];

fn is_otlp(it: &Beginning<'_>) -> bool {
    // An empty request is a valid one: exporters write it when there was nothing to send.
    let is_empty =
        it.text.strip_prefix(b"{").is_some_and(|it| it.trim_ascii_start().starts_with(b"}"));
    is_empty
        || it.lists < 2
            && (it.has_any(&GROUPS)
                || it.has_any(&SCOPES)
                || it.has_inside("result", &GROUPS)
                || it.has_inside("trace", &GROUPS))
            && !only_looks_like_otlp(it)
}

/// JSON lines if the first request ends where its line ends.
fn is_lines(text: &[u8]) -> bool {
    let first_line = text.split(|byte| *byte == b'\n').next().unwrap_or(text);
    // A line that is longer than the prefix is no indented document, so it is a line.
    let is_cut_line = first_line.len() == text.len();
    is_cut_line || TopKeys::new(first_line).is_closed()
}

/// Whether words of a store's log stand in spans, or in a document that may turn out to have spans.
fn may_quote_log(it: &Beginning<'_>) -> bool {
    const CALLERS: [&str; 5] = [
        "\"parent_id\"",
        "\"parentId\"",
        "\"parent_span_id\"",
        "\"parentSpanId\"",
        "\"ParentSpanId\"",
    ];
    it.is_json()
        && CALLERS.iter().any(|key| memchr::memmem::find(it.text, key.as_bytes()).is_some())
        && (it.is_open() || has_spans(it.text))
}

/// Whether an object has trace events, itself or up to `depth` objects further in.
fn has_events_inside(text: &[u8], depth: usize) -> bool {
    text.starts_with(b"{")
        && TopKeys::new(text).any(|(key, value)| {
            key == b"traceEvents" || depth > 0 && has_events_inside(value, depth - 1)
        })
}

fn is_jaeger(it: &Beginning<'_>) -> bool {
    if it.lists > 1 || it.has("startTimeMillis") {
        return false;
    }
    let is_span = &["traceID", "spanID"];
    let has_traces = it.value("data").is_some_and(|data| {
        // What its API returns if there is nothing, or something went wrong.
        let is_empty = [&b"null"[..], b"[]", b"{}"].iter().any(|empty| data.starts_with(empty));
        // MLflow has spans of its own there.
        let has_spans = || value_in(data, "spans").is_some_and(|spans| has_one(spans, is_span));
        is_empty && it.has_any(&["total", "errors", "limit"])
            || has_one(data, &["traceID", "processes"])
            || has_spans()
    });
    let is_trace = it.has("processes")
        || it.has("spans") && (it.has("traceID") || it.has_inside("spans", is_span));
    has_traces || is_trace
}

fn is_zipkin(it: &Beginning<'_>) -> bool {
    // OpenTelemetry's SDK for JavaScript has the same two names, and others besides; so has Langfuse.
    const OF_OTHERS: [&str; 8] = [
        "startTime",
        "resource",
        "instrumentationScope",
        "traceState",
        "links",
        "status",
        "spanId",
        "start_time",
    ];
    // Thrift's names are those of version 1.
    let has_places = || it.has_inside("annotations", &["host"]);
    let is_thrift = it.has("trace_id") && (it.has("binary_annotations") || has_places());
    (it.has("traceId") || is_thrift) && it.has("id") && !it.has_any(&OF_OTHERS)
}

/// Whether other lines stand between the first documents, as in what a program prints.
fn is_interrupted(it: &Beginning<'_>) -> bool {
    let mut rest = it.rest.filter(|_| it.lists == 0);
    while let Some(behind) = rest {
        let next = behind.trim_ascii_start();
        let is_new_line = behind[..behind.len() - next.len()].contains(&b'\n');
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
