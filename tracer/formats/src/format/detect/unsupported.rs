//! Formats that are recognized but unsupported, each with advice for the user.

use raftlens_model::redact::Redaction;

use super::PREFIX_BYTES;
use crate::delimited::SEPARATORS;
use crate::extensions::EXTENSIONS;
use crate::format::error::{FormatError, RESOURCES, UNCLOSED_SPANS};
use crate::format::input::decompress::detect_compression;
use crate::format::parse::MAX_DEPTH;
use crate::format::probe::prefix::InputPrefix;
use crate::format::probe::protobuf::other_message;
use crate::format::tracing_log::text::has_events_in_spans;

/// A recognized but unsupported format.
struct Unsupported {
    dialect: &'static str,
    advice: &'static str,
    recognizes: fn(&InputPrefix<'_>) -> bool,
}

const LOG: &str = "a log that only refers to spans";
const UNTIMED: &str = "a list of spans whose times are missing or in an unknown format";
const FROM_A_COLLECTOR: &str = "send it to a collector and export OTLP from there";
const UNPACK: &str = "extract it first; gzip and zstd are read directly";
const PROFILE: &str = "it has samples and no spans; a trace of the same program has them";

const UNSUPPORTED: &[Unsupported] = &[
    Unsupported {
        dialect: "Jaeger's protobuf JSON (base64 ids, times as strings)",
        advice: "query its api_v3 for OTLP JSON, or download the trace from its UI",
        recognizes: |input| {
            !input.is_open()
                && (input.has_inside("result", &["spans"])
                    || input.has_inside("spans", &["traceId"]))
        },
    },
    Unsupported {
        dialect: "an Elasticsearch response without spans",
        advice: "query the documents of jaeger-span-* or traces-apm*, with their _source",
        // Its documents may come later.
        recognizes: |input| {
            !input.is_open() && input.has_any(&["startTimeMillis", "_source", "hits"])
        },
    },
    Unsupported {
        dialect: "a Tempo search response without spans",
        advice: "fetch the trace itself: /api/traces/ID",
        // Its spans may come later.
        recognizes: |input| {
            !input.is_open() && input.has_inside("traces", &["rootTraceName", "rootServiceName"])
        },
    },
    Unsupported {
        dialect: "a speedscope profile",
        advice: PROFILE,
        recognizes: |input| {
            input
                .value("$schema")
                .is_some_and(|value| value.starts_with(b"\"https://www.speedscope"))
        },
    },
    Unsupported {
        dialect: "a Firefox profile",
        advice: "open it in profiler.firefox.com; a trace from OpenTelemetry has spans",
        recognizes: |input| input.has("meta") && input.has_any(&["threads", "libs"]),
    },
    Unsupported {
        dialect: "a CPU profile of V8",
        advice: PROFILE,
        recognizes: |input| input.has("nodes") && input.has_any(&["samples", "timeDeltas"]),
    },
    Unsupported {
        dialect: "a profile",
        advice: PROFILE,
        recognizes: |input| {
            let of_safari = input.has("recording") && input.has("overview");
            let of_stackprof = input.has("mode") && input.has("interval") && input.has("frames");
            let of_old_firefox = input.has("markers") && input.has("profile");
            of_safari || of_stackprof || of_old_firefox || is_printed_by_perf(input.text)
        },
    },
    Unsupported {
        dialect: "an execution trace of PyTorch, which has no times",
        advice: "export the trace of its profiler: prof.export_chrome_trace(FILE)",
        recognizes: |input| input.has("schema") && input.has("nodes"),
    },
    Unsupported {
        dialect: "ftrace or systrace output",
        advice: "record the service's own spans; the kernel's events have none",
        recognizes: |input| input.text.starts_with(b"# tracer:"),
    },
    Unsupported {
        dialect: "a HAR file without requests",
        advice: "open the network panel before the page is loaded, and save it again",
        // Its requests may come later.
        recognizes: |input| !input.is_open() && input.has_inside("log", &["entries", "creator"]),
    },
    Unsupported {
        dialect: UNCLOSED_SPANS,
        advice: "add .with_span_events(FmtSpan::CLOSE), which logs the duration of each span",
        recognizes: |input| {
            input.has("level")
                && input.has("target")
                && input.has_any(&["fields", "message", "spans"])
                || !input.is_json() && has_events_in_spans(input)
        },
    },
    Unsupported {
        dialect: "a pretty-printed log of tracing-subscriber without its spans",
        advice: "keep the `in` lines below each event, which grep removes, or log with .json()",
        recognizes: |input| has_text(input, "close, time.busy: "),
    },
    Unsupported {
        dialect: "the output of OpenTelemetry's LoggingSpanExporter for Java, which has no times",
        advice: "set OTEL_TRACES_EXPORTER=logging-otlp, or send the spans to a collector",
        recognizes: |input| has_text(input, "LoggingSpanExporter - '"),
    },
    Unsupported {
        dialect: LOG,
        advice: "export the spans with a trace exporter",
        recognizes: |input| {
            const IDS: [&str; 5] = ["trace_id", "traceId", "TraceId", "TraceID", "trace.id"];
            const LOG_KEYS: [&str; 8] = [
                "level",
                "severity",
                "severity_text",
                "severityText",
                "SeverityText",
                "log.level",
                "Body",
                "msg",
            ];
            let is_text = !input.is_json();
            // Log shippers put the original line into a field.
            let is_shipped =
                input.has("@timestamp") || input.has("message") && input.has("timestamp");
            let names = |id: &&str| {
                is_text && has_text(input, &format!("{id}=")) || is_shipped && has_text(input, id)
            };
            input.has_any(&IDS) && input.has_any(&LOG_KEYS) || IDS.iter().any(names)
        },
    },
    Unsupported {
        dialect: UNTIMED,
        advice: "give each a start, and an end or a duration; write a date as \
                 2026-12-31T23:59:59+01:00, and a duration as 5ms; if µs is garbled, save the file as UTF-8",
        recognizes: |input| {
            input.is_json()
                && !input.is_open()
                && EXTENSIONS.iter().any(|extension| extension.has_span_keys(input))
        },
    },
    Unsupported {
        dialect: "a table without a header row",
        advice: "add a header row, such as \
             trace_id,span_id,parent_id,name,service,start_time,duration_ms",
        recognizes: |input| EXTENSIONS.iter().any(|extension| extension.lacks_header(input)),
    },
    Unsupported {
        dialect: "a query plan",
        advice: "it has the steps of one statement and no spans; a trace of the service that sent it \
             has the duration of each call",
        recognizes: |input| {
            const PLANS: [&str; 6] = [
                "Plan",
                "QUERY PLAN",
                "query_block",
                "queryPlanner",
                "executionStats",
                "winningPlan",
            ];
            input.has_any(&PLANS) || has_text(input, "(cost=") && has_text(input, "rows=")
        },
    },
    Unsupported {
        dialect: "the history of a workflow",
        advice: "it has events and no spans; switch on the tracing of its workers, which has a span for \
                 each step",
        recognizes: |input| {
            input.has_inside("events", &["eventType", "previousEventId"])
                || input.has_any(&["previousEventId"])
        },
    },
    Unsupported {
        dialect: "UTF-16 without a byte order mark",
        advice: "save it as UTF-8",
        recognizes: |input| {
            matches!(
                input.bytes,
                [1..=127, 0, 1..=127, 0, 1..=127, 0, ..] | [0, 1..=127, 0, 1..=127, 0, 1..=127, ..]
            )
        },
    },
    Unsupported {
        dialect: "a Git LFS pointer",
        advice: "fetch the file with git lfs pull",
        recognizes: |input| input.text.starts_with(b"version https://git-lfs"),
    },
    Unsupported {
        dialect: "XML",
        advice: "export the same as JSON or CSV; for Go tests, use go test -json",
        recognizes: |input| {
            input.text.starts_with(b"<?xml") || input.text.starts_with(b"<testsuite")
        },
    },
    Unsupported {
        dialect: "a web page",
        advice: "pass traces, logs or metrics; if this is a download, the URL may require a login, so save the response of its API",
        recognizes: |input| input.text.first() == Some(&b'<'),
    },
    Unsupported {
        dialect: "a recording of a Java, Go or .NET runtime",
        advice: "it has events of the runtime and no spans; a trace of the same program has them",
        recognizes: |input| {
            let marks = [&b"FLR\0"[..], b"go 1.", b"Nettrace"];
            marks.iter().any(|mark| input.bytes.starts_with(mark))
        },
    },
    Unsupported {
        dialect: "an archive without a trace or log in a known format",
        advice: "pass traces, the logs of a store or its metrics",
        recognizes: |input| input.bytes.starts_with(b"PK\x03\x04"),
    },
    Unsupported {
        dialect: RESOURCES,
        advice: "pass logs, such as those of kubectl logs or the whole of kubectl cluster-info dump",
        recognizes: |input| {
            input.has("apiVersion") && input.has_any(&["items", "metadata"]) && !input.is_open()
        },
    },
    Unsupported {
        dialect: "an xz, bzip2 or lz4 file",
        advice: UNPACK,
        recognizes: |input| {
            let marks = [&b"\xfd7zXZ"[..], b"BZh", b"\x04\x22\x4d\x18"];
            marks.iter().any(|mark| input.bytes.starts_with(mark))
        },
    },
    Unsupported {
        dialect: "a file that is compressed twice",
        advice: "decompress it once; one layer of compression is read directly",
        recognizes: |input| detect_compression(input.bytes).is_some(),
    },
    Unsupported {
        dialect: "a Parquet or SQLite file",
        advice: "export its rows as JSON; duckdb -json -c \"FROM 'FILE'\" prints those of Parquet",
        recognizes: |input| {
            input.bytes.starts_with(b"PAR1") || input.bytes.starts_with(b"SQLite format")
        },
    },
    Unsupported {
        // A message of Thrift's binary or compact protocol, or a bare `Batch`.
        dialect: "Jaeger's Thrift",
        advice: FROM_A_COLLECTOR,
        recognizes: |input| {
            matches!(
                input.bytes,
                [0x80, 0x01, ..] | [0x82, 0x21 | 0x41 | 0x81, ..] | [0x0c, 0x00, 0x01, ..]
            )
        },
    },
];

fn has_text(input: &InputPrefix<'_>, text: &str) -> bool {
    memchr::memmem::find(input.text, text.as_bytes()).is_some()
}

/// Returns whether the text is `perf script` output: a line ending in a colon, then one stack frame
/// per line, each with its address.
fn is_printed_by_perf(text: &[u8]) -> bool {
    let mut lines = text.split(|byte| *byte == b'\n').skip_while(|line| line.starts_with(b"#"));
    let ends_with_colon = lines.next().is_some_and(|line| line.trim_ascii_end().ends_with(b":"));
    let is_call = |line: &[u8]| {
        let address = line.trim_ascii_start().split(|byte| *byte == b' ').next().unwrap_or(line);
        line.starts_with(b"\t") && address.len() > 2 && address.iter().all(u8::is_ascii_hexdigit)
    };
    ends_with_colon && lines.next().is_some_and(is_call)
}

/// Returns the error that explains why this input is not supported.
pub(super) fn why(input: &InputPrefix<'_>) -> FormatError {
    if input.bytes.is_empty() || !input.text.is_empty() && input.text.trim_ascii().is_empty() {
        return FormatError::Empty;
    }
    if let Some(found) = exceeded_limit(input) {
        return FormatError::Unknown { found };
    }
    if let Some(Unsupported { dialect, advice, .. }) =
        UNSUPPORTED.iter().find(|known| (known.recognizes)(input))
    {
        return FormatError::Unsupported { dialect, advice };
    }
    if input.text.is_empty() {
        if input.bytes.trim_ascii().is_empty() {
            return FormatError::Empty;
        }
        if let Some(dialect) = other_message(input.bytes) {
            let advice = "export OTLP from the program or collector that wrote it";
            return FormatError::Unsupported { dialect, advice };
        }
    }
    FormatError::Unknown { found: found(input) }
}

/// Describes the limit of the readers that the input exceeds, if that may be why none matched.
fn exceeded_limit(input: &InputPrefix<'_>) -> Option<String> {
    if input.is_json() {
        let message =
            || format!("JSON nested deeper than the limit of {MAX_DEPTH} objects and arrays");
        return is_nested_too_deep(input.text).then(message);
    }
    let is_header = input.text.len() >= PREFIX_BYTES
        && !input.text.contains(&b'\n')
        && input.text.iter().any(|byte| SEPARATORS.contains(byte));
    is_header
        .then(|| format!("its first row is longer than the limit of {} KiB", PREFIX_BYTES >> 10))
}

fn is_nested_too_deep(json: &[u8]) -> bool {
    let (mut depth, mut is_in_string, mut bytes) = (0_usize, false, json.iter());
    while let Some(byte) = bytes.next().filter(|_| depth <= MAX_DEPTH) {
        match (byte, is_in_string) {
            (b'"', _) => is_in_string = !is_in_string,
            (b'\\', true) => _ = bytes.next(),
            (b'{' | b'[', false) => depth += 1,
            (b'}' | b']', false) => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    depth > MAX_DEPTH
}

/// Returns whether an input rejected with `error` may merely use other names for its time fields.
pub fn allows_inference(error: &FormatError) -> bool {
    matches!(
        error,
        FormatError::Unknown { .. } | FormatError::Unsupported { dialect: LOG | UNTIMED, .. }
    )
}

/// Returns whether a leading bracket opens a JSON array rather than a shell prompt or a log
/// timestamp.
fn begins_list(text: &[u8]) -> bool {
    let inside = text[1..].trim_ascii_start();
    let is_value = |byte: u8| matches!(byte, b'[' | b']' | b'{' | b'"' | b'-' | b'0'..=b'9');
    let is_word = ["null", "true", "false"].iter().any(|word| inside.starts_with(word.as_bytes()));
    inside.first().is_none_or(|byte| is_value(*byte)) || is_word
}

/// Describes the start of the input for an error message.
fn found(input: &InputPrefix<'_>) -> String {
    /// Enough to recognize a file, and enough for a URL with a long password.
    const MAX_SHOWN_BYTES: usize = 24;
    const MAX_LINE_BYTES: usize = 4_096;

    let keys: Vec<_> = input
        .keys
        .iter()
        .take(8)
        .map(|(key, _)| String::from_utf8_lossy(&key[..key.len().min(40)]))
        .collect();
    match input.text.first() {
        Some(b'{') if keys.is_empty() => {
            "an object without quoted keys, or truncated before them".to_owned()
        }
        Some(b'{') => format!("an object with the keys {}", keys.join(", ")),
        Some(b'[') if keys.is_empty() && begins_list(input.text) => {
            "a list without objects".to_owned()
        }
        Some(b'[') if !keys.is_empty() => {
            format!("a list of objects with the keys {}", keys.join(", "))
        }
        _ => {
            // A secret is recognized only in its whole line, and the next line may be a row of a table.
            let head = &input.bytes[..input.bytes.len().min(MAX_LINE_BYTES)];
            let head = String::from_utf8_lossy(head);
            let line =
                Redaction::SECRETS.text(head.trim_start().lines().next().unwrap_or_default());

            let start = &line[..line.floor_char_boundary(MAX_SHOWN_BYTES)];
            format!("it begins with {start:?}")
        }
    }
}
