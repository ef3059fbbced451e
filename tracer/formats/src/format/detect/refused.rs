//! What is known and not read, by name and with what to do instead.

use super::beginning::Beginning;
use super::protobuf::other_message;
use crate::format::FormatError;
use crate::format::flat::can_be_spans;
use crate::format::input::unpack::packing_of;
use crate::format::table::lacks_names;

/// A format that is not read.
struct Refused {
    dialect: &'static str,
    advice: &'static str,
    is_it: fn(&Beginning<'_>) -> bool,
}

const LOG: &str = "a log whose lines name spans";
const UNTIMED: &str = "a list of spans whose times are missing or in a form of their own";
const FROM_A_COLLECTOR: &str = "send it to a collector and export OTLP from there";
const UNPACK: &str = "unpack it first; gzip and zstd are read as they are";
const PROFILE: &str = "it has samples and no spans; a trace of the same program has them";

const REFUSED: &[Refused] = &[
    Refused {
        dialect: "Jaeger's protobuf JSON (base64 ids, times as texts)",
        advice: "ask its api_v3 for OTLP JSON, or download the trace from its UI",
        is_it: |it| {
            !it.is_open()
                && (it.has_inside("result", &["spans"]) || it.has_inside("spans", &["traceId"]))
        },
    },
    Refused {
        dialect: "an answer of Elasticsearch without spans",
        advice: "ask for the documents of jaeger-span-* or traces-apm*, with their _source",
        // Its documents may come later.
        is_it: |it| !it.is_open() && it.has_any(&["startTimeMillis", "_source", "hits"]),
    },
    Refused {
        dialect: "a reply of Tempo's search without spans",
        advice: "fetch the trace itself: /api/traces/ID",
        // Its spans may come later.
        is_it: |it| !it.is_open() && it.has_inside("traces", &["rootTraceName", "rootServiceName"]),
    },
    Refused {
        dialect: "a speedscope profile",
        advice: PROFILE,
        is_it: |it| {
            it.value("$schema").is_some_and(|value| value.starts_with(b"\"https://www.speedscope"))
        },
    },
    Refused {
        dialect: "a Firefox profile",
        advice: "open it in profiler.firefox.com; a trace from OpenTelemetry has spans",
        is_it: |it| it.has("meta") && it.has_any(&["threads", "libs"]),
    },
    Refused {
        dialect: "a CPU profile of V8",
        advice: PROFILE,
        is_it: |it| it.has("nodes") && it.has_any(&["samples", "timeDeltas"]),
    },
    Refused {
        dialect: "a profile",
        advice: PROFILE,
        is_it: |it| {
            let of_safari = it.has("recording") && it.has("overview");
            let of_stackprof = it.has("mode") && it.has("interval") && it.has("frames");
            let of_old_firefox = it.has("markers") && it.has("profile");
            of_safari || of_stackprof || of_old_firefox || is_printed_by_perf(it.text)
        },
    },
    Refused {
        dialect: "an execution trace of PyTorch, which has no times",
        advice: "export the trace of its profiler: prof.export_chrome_trace(FILE)",
        is_it: |it| it.has("schema") && it.has("nodes"),
    },
    Refused {
        dialect: "a text of ftrace or systrace",
        advice: "record the service's own spans; the kernel's events have none",
        is_it: |it| it.text.starts_with(b"# tracer:"),
    },
    Refused {
        dialect: "a HAR file without requests",
        advice: "open the network panel before the page is loaded, and save it again",
        // Its requests may come later.
        is_it: |it| !it.is_open() && it.has_inside("log", &["entries", "creator"]),
    },
    Refused {
        dialect: "a log of tracing-subscriber without ended spans",
        advice: "add .with_span_events(FmtSpan::CLOSE), which says how long each span took",
        is_it: |it| it.has("level") && it.has("target") && it.has_any(&["fields", "message"]),
    },
    Refused {
        dialect: "a text log of tracing-subscriber",
        advice: "add .json() to it, which says what each span was in",
        is_it: |it| has_text(it, "close time.busy="),
    },
    Refused {
        dialect: "what LoggingSpanExporter of OpenTelemetry for Java prints, which has no times",
        advice: "set OTEL_TRACES_EXPORTER=logging-otlp, or send the spans to a collector",
        is_it: |it| has_text(it, "LoggingSpanExporter - '"),
    },
    Refused {
        dialect: LOG,
        advice: "the spans themselves are what a trace exporter writes",
        is_it: |it| {
            const IDS: [&str; 5] = ["trace_id", "traceId", "TraceId", "TraceID", "trace.id"];
            const OF_LOGS: [&str; 8] = [
                "level",
                "severity",
                "severity_text",
                "severityText",
                "SeverityText",
                "log.level",
                "Body",
                "msg",
            ];
            let is_text = !it.is_json();
            // What ships logs puts the line itself into a field.
            let is_shipped = it.has("@timestamp") || it.has("message") && it.has("timestamp");
            let names = |id: &&str| {
                is_text && has_text(it, &format!("{id}=")) || is_shipped && has_text(it, id)
            };
            it.has_any(&IDS) && it.has_any(&OF_LOGS) || IDS.iter().any(names)
        },
    },
    Refused {
        dialect: UNTIMED,
        advice: "give each a start, and an end or a duration; dates are read as 2026-12-31T23:59:59Z",
        is_it: |it| {
            it.is_json()
                && !it.is_open()
                && can_be_spans(it.keys.iter().filter_map(|it| str::from_utf8(it.0).ok()))
        },
    },
    Refused {
        dialect: "a table whose columns have no names",
        advice: "put a first line above it that names them, such as \
                 trace_id,span_id,parent_id,name,service,start_time,duration_ms",
        is_it: lacks_names,
    },
    Refused {
        dialect: "a plan of a database",
        advice: "it has the steps of one statement and no spans; a trace of the service that sent it says \
                 how long each call of it took",
        is_it: |it| {
            const PLANS: [&str; 6] = [
                "Plan",
                "QUERY PLAN",
                "query_block",
                "queryPlanner",
                "executionStats",
                "winningPlan",
            ];
            it.has_any(&PLANS) || has_text(it, "(cost=") && has_text(it, "rows=")
        },
    },
    Refused {
        dialect: "the history of a workflow",
        advice: "it has events and no spans; switch on the tracing of its workers, which has a span for \
                 each step",
        is_it: |it| {
            it.has_inside("events", &["eventType", "previousEventId"])
                || it.has_any(&["previousEventId"])
        },
    },
    Refused {
        dialect: "a pointer of Git LFS",
        advice: "the file that it stands for was not fetched; git lfs pull brings it",
        is_it: |it| it.text.starts_with(b"version https://git-lfs"),
    },
    Refused {
        dialect: "XML",
        advice: "export the same as JSON or CSV; of tests in Go, go test -json says when each ran",
        is_it: |it| it.text.starts_with(b"<?xml") || it.text.starts_with(b"<testsuite"),
    },
    Refused {
        dialect: "a web page",
        advice: "the address may ask for a login; save what its API returns",
        is_it: |it| it.text.first() == Some(&b'<'),
    },
    Refused {
        dialect: "a recording of a Java, Go or .NET runtime",
        advice: "it has events of the runtime and no spans; a trace of the same program has them",
        is_it: |it| {
            let marks = [&b"FLR\0"[..], b"go 1.", b"Nettrace"];
            marks.iter().any(|mark| it.bytes.starts_with(mark))
        },
    },
    Refused {
        dialect: "a ZIP archive without a trace that is known",
        advice: "unpack it, and name the file with the trace",
        is_it: |it| it.bytes.starts_with(b"PK\x03\x04"),
    },
    Refused {
        dialect: "a tar archive",
        advice: UNPACK,
        is_it: |it| it.bytes.get(257..262) == Some(b"ustar"),
    },
    Refused {
        dialect: "an xz, bzip2 or lz4 file",
        advice: UNPACK,
        is_it: |it| {
            let marks = [&b"\xfd7zXZ"[..], b"BZh", b"\x04\x22\x4d\x18"];
            marks.iter().any(|mark| it.bytes.starts_with(mark))
        },
    },
    Refused {
        dialect: "what is packed twice",
        advice: "unpack it once; files that are packed once are read as they are",
        is_it: |it| packing_of(it.bytes).is_some(),
    },
    Refused {
        dialect: "a Parquet or SQLite file",
        advice: "export its rows as JSON; duckdb -json -c \"FROM 'FILE'\" prints those of Parquet",
        is_it: |it| it.bytes.starts_with(b"PAR1") || it.bytes.starts_with(b"SQLite format"),
    },
    Refused {
        // A message of Thrift's binary or compact protocol, or a bare `Batch`.
        dialect: "Jaeger's Thrift",
        advice: FROM_A_COLLECTOR,
        is_it: |it| {
            matches!(
                it.bytes,
                [0x80, 0x01, ..] | [0x82, 0x21 | 0x41 | 0x81, ..] | [0x0c, 0x00, 0x01, ..]
            )
        },
    },
];

fn has_text(it: &Beginning<'_>, text: &str) -> bool {
    memchr::memmem::find(it.text, text.as_bytes()).is_some()
}

/// Whether it is what `perf script` prints: a line that ends with a colon, then one call a line, each
/// with its address.
fn is_printed_by_perf(text: &[u8]) -> bool {
    let mut lines = text.split(|byte| *byte == b'\n').skip_while(|line| line.starts_with(b"#"));
    let ends_with_colon = lines.next().is_some_and(|line| line.trim_ascii_end().ends_with(b":"));
    let is_call = |line: &[u8]| {
        let address = line.trim_ascii_start().split(|byte| *byte == b' ').next().unwrap_or(line);
        line.starts_with(b"\t") && address.len() > 2 && address.iter().all(u8::is_ascii_hexdigit)
    };
    ends_with_colon && lines.next().is_some_and(is_call)
}

/// Why the input that begins so is not read.
pub(super) fn why(it: &Beginning<'_>) -> FormatError {
    if it.bytes.is_empty() || !it.text.is_empty() && it.text.trim_ascii().is_empty() {
        return FormatError::Empty;
    }
    if let Some(Refused { dialect, advice, .. }) = REFUSED.iter().find(|known| (known.is_it)(it)) {
        return FormatError::Unsupported { dialect, advice };
    }
    if it.text.is_empty() {
        if it.bytes.trim_ascii().is_empty() {
            return FormatError::Empty;
        }
        if let Some(dialect) = other_message(it.bytes) {
            let advice = "export OTLP from the program or collector that wrote it";
            return FormatError::Unsupported { dialect, advice };
        }
    }
    FormatError::Unknown { found: found(it) }
}

/// Whether an input that is refused so may only have other words for its times.
pub(super) fn leaves_doubt(error: &FormatError) -> bool {
    matches!(
        error,
        FormatError::Unknown { .. } | FormatError::Unsupported { dialect: LOG | UNTIMED, .. }
    )
}

/// Whether the bracket that a text begins with opens a list of JSON, and not a prompt or the time of a log.
fn begins_list(text: &[u8]) -> bool {
    let inside = text[1..].trim_ascii_start();
    let is_value = |byte: u8| matches!(byte, b'[' | b']' | b'{' | b'"' | b'-' | b'0'..=b'9');
    let is_word = ["null", "true", "false"].iter().any(|it| inside.starts_with(it.as_bytes()));
    inside.first().is_none_or(|byte| is_value(*byte)) || is_word
}

/// What it begins with, in words.
fn found(it: &Beginning<'_>) -> String {
    let keys: Vec<_> = it
        .keys
        .iter()
        .take(8)
        .map(|(key, _)| String::from_utf8_lossy(&key[..key.len().min(40)]))
        .collect();
    match it.text.first() {
        Some(b'{') if keys.is_empty() => {
            "an object without keys in quotes, or cut off before them".to_owned()
        }
        Some(b'{') => format!("an object with the keys {}", keys.join(", ")),
        Some(b'[') if keys.is_empty() && begins_list(it.text) => {
            "a list without objects".to_owned()
        }
        Some(b'[') if !keys.is_empty() => {
            format!("a list of objects with the keys {}", keys.join(", "))
        }
        _ => {
            let start = String::from_utf8_lossy(&it.bytes[..it.bytes.len().min(24)]);
            format!("it begins with {start:?}")
        }
    }
}
