//! The kinds of input that are logs, and their part in detection.

use std::time::SystemTime;

use raftlens_formats::internal::extensions::{Feature, Registration};
use raftlens_formats::internal::format::otlp::json_read::OtlpJson;
use raftlens_formats::internal::format::tracing_log::text::SpanTextLog;
use raftlens_formats::internal::format::{
    EmbeddedJson, Extension, FileList, FileSet, InputPrefix, Kind, NormalizedLog, PREFIX_BYTES,
    Reader, STORE_LOG, SpanLog, UNCLOSED_SPANS, has_spans, normalized, tracing_log,
};
use raftlens_formats::{Format, FormatError};

use super::envelope::{is_cluster_dump, truncation_width};
use super::files::set::LogFiles;
use super::scan::program::{has_warnings, is_log};
use super::sources::{Sample, Sources, has_span_sign};
use super::tidb::reader::SlowLog;
use super::tidb::{PlanReader, RowsReader, SlowLogReader, are_rows, is_plan, is_slow_log};

pub(crate) const CLUSTER_DUMP: Kind = Kind {
    id: "store-log",
    name: STORE_LOG,
    format: Format::OtlpJson,
    recognizes: |input| is_cluster_dump(input.text, input.bytes.len() < PREFIX_BYTES),
    reader: sources,
};

pub(crate) const OTLP_LOG: Kind = Kind {
    id: "store-log",
    name: STORE_LOG,
    format: Format::OtlpJson,
    recognizes: is_otlp_log,
    reader: sources,
};

pub(crate) const ENVELOPED_SPANS: Kind = Kind {
    id: "store-log",
    name: STORE_LOG,
    format: Format::OtlpJson,
    recognizes: has_enveloped_spans,
    reader: sources,
};

pub(crate) const TIDB_SLOW_LOG: Kind = Kind {
    id: "tidb-slow-log",
    name: "a TiDB slow log",
    format: Format::OtlpJson,
    recognizes: |input| !input.is_json() && is_slow_log(&normalized(input.text)),
    reader: |prefix| {
        NormalizedLog::enclosing(prefix, |_| Box::new(SlowLog(SlowLogReader::default())))
    },
};

pub(crate) const TIDB_SLOW_QUERY: Kind = Kind {
    id: "tidb-slow-query",
    name: "rows of TiDB's slow_query",
    format: Format::OtlpJson,
    recognizes: |input| !input.is_json() && are_rows(&normalized(input.text)),
    reader: |prefix| NormalizedLog::enclosing(prefix, |_| Box::new(SlowLog(RowsReader::default()))),
};

pub(crate) const TIDB_EXPLAIN: Kind = Kind {
    id: "tidb-explain",
    name: "TiDB EXPLAIN ANALYZE output",
    format: Format::OtlpJson,
    recognizes: |input| !input.is_json() && is_plan(&normalized(input.text)),
    reader: |prefix| {
        NormalizedLog::enclosing(prefix, |_| Box::new(SlowLog(PlanReader::new(SystemTime::now()))))
    },
};

pub(crate) const LOG: Kind = Kind {
    id: "store-log",
    name: STORE_LOG,
    format: Format::OtlpJson,
    recognizes: |input| is_log(&normalized(input.bytes)) && !may_quote_log(input),
    reader: sources,
};

/// The collector's keys for logs, and for spans.
const LOGS: [&str; 2] = ["resourceLogs", "resource_logs"];
const SPANS: [&str; 2] = ["resourceSpans", "resource_spans"];

/// The readers of logs.
pub(crate) struct LogReaders;

inventory::submit!(Registration(Feature::Logs, &LogReaders));

impl Extension for LogReaders {
    fn kinds(&self) -> &'static [&'static Kind] {
        &[
            &CLUSTER_DUMP,
            &OTLP_LOG,
            &ENVELOPED_SPANS,
            &TIDB_SLOW_LOG,
            &TIDB_SLOW_QUERY,
            &TIDB_EXPLAIN,
            &LOG,
        ]
    }

    /// The lines of a store may follow those of any number of other pods.
    fn fallback_kind(&self, prefix: &[u8], error: &FormatError) -> Option<&'static Kind> {
        if matches!(error, FormatError::Unsupported { dialect: UNCLOSED_SPANS, .. }) {
            return None;
        }

        let sample = Sample::of(&normalized(prefix));
        (sample.has_containers || sample.has_envelope && is_log(&sample.text)).then_some(&LOG)
    }

    /// The log of any program has at least its warnings to show.
    fn last_kind(&self, prefix: &[u8], error: &FormatError) -> Option<&'static Kind> {
        (error.is_unrelated() && has_warnings(&normalized(prefix))).then_some(&LOG)
    }

    fn searching_kind(&self) -> Option<&'static Kind> {
        Some(&LOG)
    }

    fn truncation_width(&self, prefix: &[u8]) -> Option<usize> {
        truncation_width(prefix)
    }

    fn file_set(&self, files: &FileList) -> Option<Box<dyn FileSet>> {
        Some(Box::new(LogFiles::new(files)))
    }
}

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_its_slot() {
        let ids = Vec::from_iter(LogReaders.kinds().iter().map(|kind| kind.id));
        assert_eq!(ids, Feature::Logs.kind_ids());
    }
}
