//! The invariants of the readers for any input. The fuzz targets check them, and so does the test
//! `fuzz_seeds`, which needs no fuzzer.

use raftlens_formats::internal::format::read_as;
use raftlens_formats::{Format, FormatError, ReadReport, read_partial, write};
// Linking it registers the readers of logs, metrics and vendor formats.
use raftlens_logs as _;
use raftlens_model::{Span, TraceSet, Value};

/// A fuzz target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// Reads the input as one format.
    As(Format),
    /// Detects the format and compression, as the CLI does.
    Detect,
}

/// All targets by name, which is also the name of their seed directory.
pub const TARGETS: [(&str, Target); 8] = [
    ("otlp_json", Target::As(Format::OtlpJson)),
    ("otlp_lines", Target::As(Format::OtlpJsonLines)),
    ("otlp_proto", Target::As(Format::OtlpProtobuf)),
    ("jaeger", Target::As(Format::JaegerJson)),
    ("chrome", Target::As(Format::ChromeJson)),
    ("zipkin", Target::As(Format::ZipkinJson)),
    ("any", Target::Detect),
    ("compressed", Target::Detect),
];

impl Target {
    /// Reads `bytes`, and panics if the reader violates an invariant.
    pub fn run(self, bytes: &[u8]) {
        self.check(bytes, &self.read(bytes));
    }

    /// Reads `bytes`.
    pub fn read(self, bytes: &[u8]) -> ReadReport {
        match self {
            Target::As(format) => read_as(bytes, format),
            Target::Detect => read_partial(bytes),
        }
    }

    /// Panics if the `report` on `bytes` violates an invariant.
    pub fn check(self, bytes: &[u8], report: &ReadReport) {
        check_error(report, bytes);
        check_spans(&report.traces);
        check_rewritten(&report.traces);
    }
}

/// Checks that an error has a message, a position within the input, and the number of complete
/// spans. A position in decoded content may exceed the input's length, and must say so.
fn check_error(report: &ReadReport, input: &[u8]) {
    let Some(error) = &report.error else { return };
    assert!(!error.to_string().is_empty());
    if let FormatError::Cut { format, position, .. }
    | FormatError::Syntax { format, position, .. }
    | FormatError::Invalid { format, position, .. } = error
    {
        let is_inside = position.is_unpacked || position.byte <= input.len();
        assert!(is_inside, "{position} is outside: {error}");
        // Binary files have no lines.
        let has_line = position.line >= 1 && position.column >= 1;
        assert!(has_line || *format == Format::OtlpProtobuf, "lines count from 1: {error}");
        assert_eq!(error.whole_spans(), report.traces.spans.len(), "{error}");
    }
    for warning in &report.warnings {
        assert!(warning.count() > 0 && !warning.to_string().is_empty());
    }
}

fn check_spans(traces: &TraceSet) {
    for span in &traces.spans {
        assert!((span.resource as usize) < traces.resources.len(), "a resource for {span:?}");
        assert!(span.trace_id.0 != 0 && span.span_id.0 != 0, "ids for {span:?}");
    }
}

/// Checks that the spans survive a round trip through each writable format.
fn check_rewritten(traces: &TraceSet) {
    let whole = content(traces);
    for format in Format::ALL.into_iter().filter(|format| format.is_writable()) {
        let mut written = Vec::new();
        // Writing to memory fails only for a format without a writer.
        if write(traces, &mut written, format).is_err() {
            continue;
        }
        let report = read_as(&written[..], format);
        let is_deep = nesting(traces) > MAX_NESTED;
        if let Some(error) = report.error.filter(|_| !is_deep) {
            panic!("our own {format} is not read: {error}");
        }
        // Jaeger JSON cannot distinguish duplicate keys in one list.
        if is_deep || format == Format::JaegerJson {
            continue;
        }
        let again = content(&report.traces);
        let different = again.iter().zip(&whole).find(|(again, before)| again != before);
        assert_eq!(different, None, "{format} changed a span");
        assert_eq!(again.len(), whole.len(), "{format} lost spans");
    }
}

/// Returns the spans and their resources as sorted text, since NaN is not equal to itself and files
/// may reorder spans.
fn content(traces: &TraceSet) -> Vec<String> {
    let text = |span: &Span| {
        let resource = &traces.resources[span.resource as usize];
        format!("{:?} {resource:?}", Span { resource: 0, ..span.clone() })
    };
    let mut spans: Vec<_> = traces.spans.iter().map(text).collect();
    spans.sort();
    spans
}

/// Maximum nesting of values; deeper ones exceed the readers' JSON depth limit.
const MAX_NESTED: usize = 24;

/// Returns the maximum nesting depth of attribute values.
fn nesting(traces: &TraceSet) -> usize {
    let of_spans = traces.spans.iter().flat_map(|span| {
        let events = span.events.iter().map(|event| &event.attributes);
        let links = span.links.iter().map(|link| &link.attributes);
        std::iter::once(&span.attributes).chain(events).chain(links)
    });
    let of_resources = traces.resources.iter().map(|resource| &resource.attributes);
    of_spans
        .chain(of_resources)
        .flatten()
        .map(|attribute| depth(&attribute.value))
        .max()
        .unwrap_or(0)
}

fn depth(value: &Value) -> usize {
    match value {
        Value::Array(values) => 1 + values.iter().map(depth).max().unwrap_or(0),
        Value::Map(entries) => {
            1 + entries.iter().map(|entry| depth(&entry.value)).max().unwrap_or(0)
        }
        _ => 0,
    }
}
