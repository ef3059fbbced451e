//! Scans a log chunk by chunk for the lines that have a known message.

use std::time::{SystemTime, UNIX_EPOCH};

use raftlens_model::TraceSet;
use serde_json::Value;

use super::dispatch::Dispatcher;
use super::line::{self, Body, Line};
use super::matcher::{Matcher, StoreMatcher, store_by_signature};
use super::metrics::{self, Metrics};
use super::nested::NestedLines;
use super::rows::Columns;
use super::schema::{MessageKind, Store};
use super::warnings::Warnings;
use super::wrapped::{self, Wrapping};
use super::{brackets, fields, kube_traces};

/// Maximum line length in bytes. Longer lines are skipped; no store logs such messages.
const LINE_BYTES_MAX: usize = 4 << 20;

/// Returns whether `prefix` has log lines of a known store.
pub(crate) fn is_log(prefix: &[u8]) -> bool {
    let Some(matcher) = Matcher::get() else { return metrics::is_dump(prefix) };
    // A `tracing` log with span close events is a trace, even if a Raft library wrote to it.
    let has_spans = memchr::memmem::find(prefix, b"time.busy").is_some();
    let has_message = |text: &[u8]| {
        let mut stores = matcher.writers(text).chain(store_by_signature(text));
        stores.any(|store| store.claims.is_empty() || !has_spans)
    };
    // Wrapping may have broken every known message, at a space or inside a word.
    let has_wrapped_message = |separator: &[u8]| {
        let lines: Vec<&[u8]> = prefix.split(|byte| *byte == b'\n').take(WRAPPED_LINES).collect();
        has_message(&lines.join(separator))
    };
    metrics::is_dump(prefix)
        || has_message(prefix)
        || prefix.split(|byte| *byte == b'\n').next().is_some_and(is_record_start)
            && (has_wrapped_message(b" ") || has_wrapped_message(b""))
}

/// The service name of a log that no message table knows.
const UNKNOWN_PROGRAM: &str = "unknown";

/// Returns whether `prefix` has a warning or an error with a date.
pub(crate) fn has_warnings(prefix: &[u8]) -> bool {
    /// Any year serves for timestamps without one.
    const YEAR: u64 = 2000;

    let mut warnings = Warnings::default();
    warnings.scan(prefix, 1, YEAR);
    warnings.take().any(|(_, group)| group.end_ns > 0)
}

/// Returns whether a log may still follow: `prefix` is a bundle of sections, as `minikube logs` and
/// `kubectl cluster-info dump` write, or its lines have dates.
pub(crate) fn may_become_log(prefix: &[u8]) -> bool {
    /// The most that is searched for a first message, in bytes; such bundles have up to a few megabytes.
    const SEARCHED_BYTES: usize = 8 << 20;

    let is_sign = |line: &[u8]| {
        let line = line.strip_prefix(b"* ").unwrap_or(line);
        line.starts_with(b"==> ") || line.starts_with(b"==== START logs") || is_record_start(line)
    };
    prefix.len() < SEARCHED_BYTES
        && prefix.split(|byte| *byte == b'\n').take(WRAPPED_LINES).any(is_sign)
}

/// Lines at the start of a file in which a wrapped message is looked for: several records.
const WRAPPED_LINES: usize = 100;

fn is_record_start(line: &[u8]) -> bool {
    str::from_utf8(line).is_ok_and(wrapped::begins_record)
}

/// Counts of the records that a reader could not use as they are.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SkipCounts {
    /// Lines whose syntax shows that their end is missing.
    pub(crate) truncated: usize,
    /// Records without a time or a duration, and lines that are too long.
    pub(crate) skipped: usize,
    /// Records that were wrapped over several lines, and were rejoined.
    pub(crate) rejoined: usize,
}

/// Incremental reader for a store's log.
pub(crate) struct LogReader {
    matcher: Option<&'static Matcher>,
    dispatcher: Dispatcher,
    warnings: Warnings,
    /// The store and the first line, for a log without any known message.
    service: Option<&'static str>,
    first_line: Vec<u8>,
    /// Number of lines consumed.
    lines: u64,
    /// Whether an overlong line is being skipped.
    is_in_long_line: bool,
    /// The columns, if the log is in a table.
    columns: Option<Columns>,
    /// Whether one JSON document holds all lines and is read whole.
    is_document: bool,
    /// The line wrapping of its records, if any.
    wrapping: Option<Wrapping>,
    /// Rejoined text that was not read yet.
    unwrapped: Vec<u8>,
    /// The start of the last line of the previous piece, which may date the next line.
    previous_line: Vec<u8>,
    unread: SkipCounts,
    /// The number of lines that were understood.
    used_lines: usize,
    /// The metrics reader, if the input is a metrics dump instead of a log.
    metrics: Option<Metrics>,
}

impl LogReader {
    /// Creates a reader for the input that starts with `prefix`. `now` supplies the year for
    /// timestamps without one.
    pub(crate) fn new(prefix: &[u8], now: SystemTime) -> LogReader {
        let mut reader = LogReader::without_wrapping(prefix, now);
        let score = |wrapping, sample: &[u8]| {
            let mut trial = LogReader::without_wrapping(sample, now);
            trial.wrapping = Some(wrapping);
            trial.finish(sample, &mut TraceSet::default());
            trial.used_lines.saturating_sub(trial.dispatcher.statements.take_skipped().skipped)
        };
        if reader.columns.is_none() && reader.metrics.is_none() && !reader.is_document {
            reader.wrapping = Wrapping::detect(prefix, score);
        }
        reader
    }

    fn without_wrapping(prefix: &[u8], now: SystemTime) -> LogReader {
        let first_line = prefix.trim_ascii_start().split(|byte| *byte == b'\n').next();
        let first_line = String::from_utf8_lossy(first_line.unwrap_or_default());
        let days = now.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs() / 86_400);
        LogReader {
            matcher: Matcher::get(),
            dispatcher: Dispatcher::new(days),
            warnings: Warnings::default(),
            service: service_by_signature(prefix)
                .or_else(|| (!is_log(prefix)).then_some(UNKNOWN_PROGRAM)),
            first_line: line::start_of_last(first_line.as_bytes()).to_vec(),
            lines: 0,
            is_in_long_line: false,
            columns: Columns::find_header(prefix),
            is_document: is_document(&first_line, prefix),
            wrapping: None,
            unwrapped: Vec::new(),
            previous_line: Vec::new(),
            unread: SkipCounts::default(),
            used_lines: 0,
            metrics: metrics::is_dump(prefix).then(Metrics::default),
        }
    }

    /// Reads complete lines of `bytes` until there are `spans_max` spans. Returns the bytes
    /// consumed and whether more input is needed.
    pub(crate) fn advance(
        &mut self,
        bytes: &[u8],
        traces: &mut TraceSet,
        spans_max: usize,
    ) -> (usize, bool) {
        match self.wrapping {
            Some(wrapping) => (self.read_wrapped(wrapping, bytes, false, traces), true),
            None => self.read_lines(bytes, traces, spans_max),
        }
    }

    /// Returns the counts of unusable records since the last call.
    pub(crate) fn take_skipped(&mut self) -> SkipCounts {
        let (own, statements) =
            (std::mem::take(&mut self.unread), self.dispatcher.statements.take_skipped());
        SkipCounts { skipped: own.skipped + statements.skipped, ..own }
    }

    /// Rejoins and reads the complete records of `bytes`; returns how many bytes they took.
    fn read_wrapped(
        &mut self,
        wrapping: Wrapping,
        bytes: &[u8],
        is_end: bool,
        traces: &mut TraceSet,
    ) -> usize {
        let (records, taken, joined) = wrapping.unwrap(bytes, is_end);
        self.unread.rejoined += joined;
        let mut text = std::mem::take(&mut self.unwrapped);
        text.extend_from_slice(records.as_bytes());
        let (read, _) = self.read_lines(&text, traces, usize::MAX);
        self.unwrapped = text.split_off(read);
        taken
    }

    fn read_lines(
        &mut self,
        bytes: &[u8],
        traces: &mut TraceSet,
        spans_max: usize,
    ) -> (usize, bool) {
        let (taken, needs_more) = self.scan_lines(bytes, traces, spans_max);
        if taken > 0 {
            self.previous_line = line::start_of_last(&bytes[..taken]).to_vec();
        }
        (taken, needs_more)
    }

    fn scan_lines(
        &mut self,
        bytes: &[u8],
        traces: &mut TraceSet,
        spans_max: usize,
    ) -> (usize, bool) {
        let Some(matcher) = self.matcher else { return (bytes.len(), true) };
        if self.is_document {
            return (0, true);
        }
        if let Some(metrics) = &mut self.metrics {
            let whole = memchr::memrchr(b'\n', bytes).map_or(0, |end| end + 1);
            let lines = bytes.get(..whole).unwrap_or_default();
            String::from_utf8_lossy(lines).lines().for_each(|line| metrics.line(line));
            return (whole, true);
        }
        let mut at = 0;
        if self.is_in_long_line {
            let Some(end) = memchr::memchr(b'\n', bytes) else { return (bytes.len(), true) };
            (at, self.is_in_long_line) = (end + 1, false);
            self.lines += 1;
        }
        while traces.spans.len() < spans_max {
            let rest = bytes.get(at..).unwrap_or_default();
            let Some((found, known)) = matcher.find(rest) else {
                // The last line may be incomplete, with a marker still to come.
                let whole = memchr::memrchr(b'\n', rest).map_or(0, |end| end + 1);
                self.skip(rest.get(..whole).unwrap_or_default());
                at += whole;
                if rest.len() - whole > LINE_BYTES_MAX {
                    self.is_in_long_line = true;
                    at = bytes.len();
                }
                return (at, true);
            };
            let before = rest.get(..found).unwrap_or_default();
            let begin = memchr::memrchr(b'\n', before).map_or(0, |end| end + 1);
            self.skip(rest.get(..begin).unwrap_or_default());
            at += begin;
            let line = rest.get(begin..).unwrap_or_default();
            let Some(end) = known.end(line) else {
                if line.len() > LINE_BYTES_MAX {
                    self.unread.skipped += 1;
                    self.is_in_long_line = true;
                    at = bytes.len();
                }
                return (at, true);
            };
            let line = line.get(..end).unwrap_or_default();
            self.read_line(known, line, bytes.get(..at).unwrap_or_default(), traces);
            self.pass(line);
            self.lines += 1;
            at += end + 1;
        }
        (at, false)
    }

    /// Reads the unterminated last line and flushes all buffered spans.
    pub(crate) fn finish(&mut self, rest: &[u8], traces: &mut TraceSet) {
        if let Some(mut metrics) = self.metrics.take() {
            metrics.line(&String::from_utf8_lossy(rest));
            return metrics.finish(traces);
        } else if self.is_document {
            self.read_document(rest, traces);
        } else if let Some(wrapping) = self.wrapping.take() {
            self.read_wrapped(wrapping, rest, true, traces);
            let rest = std::mem::take(&mut self.unwrapped);
            return self.finish(&rest, traces);
        } else if !self.is_in_long_line
            && let Some((_, known)) = self.matcher.and_then(|matcher| matcher.find(rest))
        {
            self.read_line(known, rest, &[], traces);
        } else {
            self.skip(rest);
        }
        let last_line = if rest.trim_ascii().is_empty() { &self.previous_line } else { rest };
        let time = |line| {
            line::previous_line_timestamp(line, self.dispatcher.year).map(|log_time| log_time.ns)
        };
        let range_ns = (time(&self.first_line), time(last_line));
        self.dispatcher.finish(self.service.take(), range_ns, &mut self.warnings, traces);
    }

    /// Resets the resource indices after a batch was emitted.
    pub(crate) fn reset_batch(&mut self) {
        self.dispatcher.reset_resources();
    }

    /// Consumes lines without a known message.
    fn skip(&mut self, lines: &[u8]) {
        self.warnings.scan(lines, self.lines + 1, self.dispatcher.year);
        self.pass(lines);
    }

    fn pass(&mut self, lines: &[u8]) {
        self.lines += memchr::memchr_iter(b'\n', lines).count() as u64;
    }

    /// Reads a line, with the preceding lines as context.
    fn read_line(
        &mut self,
        known: &StoreMatcher,
        bytes: &[u8],
        before: &[u8],
        traces: &mut TraceSet,
    ) {
        let Some(known) = self.matcher.and_then(|matcher| matcher.writer(bytes, known)) else {
            return self.warnings.scan(bytes, self.lines + 1, self.dispatcher.year);
        };
        let nested =
            NestedLines { has_known_message: &has_known_message, year: self.dispatcher.year };
        let text = String::from_utf8_lossy(bytes);
        if text.contains("\"auditID\"") && known.has_kind(MessageKind::Audit) {
            return self.dispatcher.take_audit_event(&text, self.lines + 1, traces);
        }
        let mut is_known = false;
        for mut line in line::lines(text, self.columns.as_ref(), &nested) {
            if line.log_time.is_none() && !line::starts_with_timestamp(bytes, self.dispatcher.year)
            {
                let before = if before.is_empty() { &self.previous_line } else { before };
                line.log_time = line::previous_line_timestamp(before, self.dispatcher.year);
            }
            let has_duration = self.dispatcher.take(known, &line, self.lines + 1, traces);
            is_known |= has_duration.is_some();
            if is_truncated(known.store, &line) {
                self.unread.truncated += 1;
            } else if has_duration == Some(false) {
                self.unread.skipped += 1;
            } else {
                self.used_lines += usize::from(has_duration.is_some());
            }
        }
        if !is_known {
            self.warnings.scan(bytes, self.lines + 1, self.dispatcher.year);
        }
    }

    /// Reads audit events that span several lines, as `jq` prints them, singly or in lists.
    fn read_audit_documents(&mut self, text: &str, traces: &mut TraceSet) {
        let mut documents = serde_json::Deserializer::from_str(text).into_iter::<Value>();
        let mut start = 0;
        while let Some(document) = documents.next() {
            let Ok(document) = document else {
                self.unread.truncated += 1;
                return;
            };
            let read = &text.as_bytes()[start..documents.byte_offset()];
            let (space, json) = read.split_at(read.len() - read.trim_ascii_start().len());
            self.pass(space);

            let list = document.as_array().or(document["items"].as_array());
            for event in list.map_or(std::slice::from_ref(&document), Vec::as_slice) {
                self.unread.skipped += usize::from(event["auditID"].is_null());
                self.dispatcher.take_audit_event(&event.to_string(), self.lines + 1, traces);
            }
            self.pass(json);
            start = documents.byte_offset();
        }
    }

    /// Reads a JSON document with many log lines, in time order, and then the rest of the input.
    fn read_document(&mut self, bytes: &[u8], traces: &mut TraceSet) {
        self.is_document = false;
        let text = String::from_utf8_lossy(bytes);
        if text.contains("\"auditID\"") {
            return self.read_audit_documents(&text, traces);
        }
        let nested =
            NestedLines { has_known_message: &has_known_message, year: self.dispatcher.year };
        let mut found = Vec::new();
        let end = nested.lines(&text, &mut found);
        found.sort_by_key(|(at, _)| *at);
        let (mut number_after, mut number) = (0, self.lines);
        let mut lines = Vec::with_capacity(found.len());
        for (at, line) in found {
            number += memchr::memchr_iter(
                b'\n',
                text.as_bytes().get(number_after..at).unwrap_or_default(),
            )
            .count() as u64;
            number_after = at;
            lines.push((number + 1, line));
        }
        // Search results list the newest line first.
        lines.sort_by_key(|(_, line)| line.log_time.map_or(0, |log_time| log_time.ns));
        for (number, line) in &lines {
            let Some(text) = line.message() else { continue };
            let writer = |matcher: &'static Matcher| {
                matcher.writer(text.as_bytes(), matcher.find(text.as_bytes())?.1)
            };
            if let Some(known) = self.matcher.and_then(writer) {
                self.unread.skipped +=
                    usize::from(self.dispatcher.take(known, line, *number, traces) == Some(false));
            }
        }
        let rest = text.as_bytes().get(end..).unwrap_or_default();
        self.pass(text.as_bytes().get(..end).unwrap_or_default());
        if !rest.is_empty() {
            let (taken, _) = self.advance(rest, traces, usize::MAX);
            self.finish(rest.get(taken..).unwrap_or_default(), traces);
        }
    }
}

/// Returns whether the syntax of a line shows that its end is missing.
fn is_truncated(store: &Store, line: &Line<'_>) -> bool {
    line.is_truncated
        || matches!(&line.body, Body::Text(text)
            if store.is_bracketed && brackets::is_truncated(text) || kube_traces::is_truncated_header(text))
}

/// Returns whether `text` contains a known message.
fn has_known_message(text: &str) -> bool {
    Matcher::get().is_some_and(|matcher| matcher.find(text.as_bytes()).is_some())
}

/// Returns whether the input is one multi-line JSON document rather than JSON lines: its first line
/// ends before the document does.
fn is_document(first_line: &str, prefix: &[u8]) -> bool {
    // A record that was cut or wrapped does not end in its line either, but others like it follow.
    let first_key = first_line.split_inclusive(':').next().unwrap_or_default();
    let is_repeated =
        || memchr::memmem::find(prefix, format!("\n{first_key}").as_bytes()).is_some();
    if first_key.starts_with("{\"") && (first_key == "{\"level\":" || is_repeated()) {
        return false;
    }
    let mut signs = first_line.bytes().filter(|byte| !byte.is_ascii_whitespace());
    match signs.next() {
        Some(b'[') => matches!(signs.next(), None | Some(b'{' | b'[')),
        Some(b'{') => {
            let mut fields = fields::JsonFields::new(first_line);
            fields.by_ref().for_each(drop);
            !first_line.get(..fields.read_bytes()).unwrap_or_default().ends_with('}')
        }
        _ => false,
    }
}

/// Returns the service name of the store whose log starts with `prefix`.
fn service_by_signature(prefix: &[u8]) -> Option<&'static str> {
    let store = store_by_signature(prefix)?;
    if !store.is_bracketed {
        return Some(&store.name);
    }
    // Four programs share the format, and other programs also put their level in brackets.
    let text = String::from_utf8_lossy(prefix);
    let line = text.lines().find(|line| brackets::fields(line).is_some())?;
    if brackets::rocksdb_message(line).is_some() {
        return Some(&store.name);
    }
    let files =
        [(".rs:", "TiKV"), (".cpp:", "TiFlash"), ("[tso.go:", "PD"), ("[cluster.go:", "PD")];
    let is_pd = text.contains("Placement Driver") || text.contains("[operator_controller.go:");
    let by_file = files.into_iter().find(|(file, _)| line.contains(file));
    Some(by_file.map_or(if is_pd { "PD" } else { "TiDB" }, |(_, service)| service))
}
