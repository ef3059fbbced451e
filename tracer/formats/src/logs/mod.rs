//! Converts a store's log to traces. Each request logged as slow becomes a trace with its waits as
//! child spans, and each event that may have blocked requests becomes a span.
//!
//! A line passes through these stages:
//!
//! 1. `tables.rs` selects relevant lines by marker substrings.
//! 2. `line.rs` strips the envelope, with `packed.rs` for JSON and `rows.rs` for tables.
//! 3. `template.rs` matches a message from a store's table, such as `etcd.rs`; `table.rs` defines
//!    the schema.
//! 4. `node.rs` assigns the message to the node that logged it.
//! 5. `request.rs` merges the lines about one request.
//! 6. `spans.rs` builds the spans, with the attributes defined in `attributes`.
//!
//! `tidb/` reads TiDB's multi-line statement records. `tikv.rs` is a message table like etcd's, for
//! lines parsed by `brackets.rs`.
//!
//! | span | represents | attributes |
//! |---|---|---|
//! | `range`, `put`, `transaction`, ... | a request, at the root of a trace | `log.request`, `log.line`, `request` |
//! | `quorum`, `apply`, `range keys`, ... | a wait within the request | `wait.state` |
//! | `measured` | a node's own metrics (`metrics.rs`) | `log.metrics` |
//! | `slow sync`, `late heartbeat`, ... | a node event | `log.event`, `log.line`, `log.peer` |
//!
//! A wait that is not in the log never becomes a span.

mod attributes;
mod before_3;
mod brackets;
mod cockroach;
mod etcd;
mod fields;
mod functions;
mod hashicorp;
mod identity;
mod join;
mod kine;
mod kube;
mod kube_traces;
mod kudu;
mod line;
mod metrics;
mod nats;
mod node;
mod overlap;
mod packed;
mod pairs;
mod request;
mod rows;
mod spans;
mod table;
mod tables;
mod template;
pub(crate) mod tidb;
mod tikv;
mod time;
mod truncated;
mod wrapped;

use std::borrow::Cow;
use std::time::{SystemTime, UNIX_EPOCH};

#[doc(hidden)]
pub use attributes::{IN_ARCHIVE, name_after_node};
pub use attributes::{is_of_log, name_file, tell_nodes_apart};
pub use functions::as_functions;
pub use join::join;
pub use overlap::{Deduplicator, Overlap};
pub(crate) use truncated::{count_truncated, truncation_width};

use identity::Nodes;
use line::{Body, Line};
use metrics::Metrics;
use node::Event;
use packed::Packed;
use raftlens_model::TraceSet;
use rows::Columns;
use table::{Field, MessageKind, Store};
use tables::{Known, Tables};
use template::Values;
use tidb::Statements;
use time::{YEAR_DAYS, parse_moment};
use wrapped::Wrapping;

/// Maximum line length in bytes. Longer lines are skipped; no store logs such messages.
const LINE_BYTES_MAX: usize = 4 << 20;
/// Span name of a single store request, which TiDB logs separately from its statement.
#[doc(hidden)]
pub const STORE_REQUEST: &str = "request to a store";
/// Number of leading bytes searched for the timestamp of a bracketed line.
const MOMENT_BYTES_MAX: usize = 200;

/// Parses a log timestamp (a date and time, or seconds since 1970) to nanoseconds since the Unix
/// epoch. A timestamp without a zone is read as UTC.
pub fn moment_ns(text: &str) -> Option<u64> {
    parse_moment(text.as_bytes(), 1970).map(|moment| moment.ns)
}

/// Returns whether `prefix` has log lines of a known store.
pub(crate) fn is_log(prefix: &[u8]) -> bool {
    let Some(tables) = Tables::get() else { return metrics::is_dump(prefix) };
    let has_message = |text: &[u8]| tables.find(text).is_some() || tables.looks_known(text);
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

/// Lines at the start of a file in which a wrapped message is looked for: several records.
const WRAPPED_LINES: usize = 100;

fn is_record_start(line: &[u8]) -> bool {
    str::from_utf8(line).is_ok_and(wrapped::begins_record)
}

/// Counts of the records that a reader could not use as they are.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Unread {
    /// Lines whose syntax shows that their end is missing.
    pub(crate) truncated: usize,
    /// Records without a time or a duration, and lines that are too long.
    pub(crate) skipped: usize,
    /// Records that were wrapped over several lines, and were rejoined.
    pub(crate) rejoined: usize,
}

/// Incremental reader for a store's log.
pub(crate) struct LogReader {
    tables: Option<&'static Tables>,
    nodes: Nodes,
    /// Number of lines consumed.
    lines: u64,
    /// The year for timestamps without one.
    year: u64,
    /// UTC offset for timestamps without a zone, in nanoseconds.
    utc_offset_ns: i64,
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
    unread: Unread,
    /// The number of lines that were understood.
    used_lines: usize,
    /// Start of the day used for lines without any timestamp.
    day_ns: u64,
    /// Request traces of the Kubernetes API server.
    traces: kube_traces::Traces,
    /// The metrics reader, if the input is a metrics dump instead of a log.
    metrics: Option<Metrics>,
    /// Statements in TiDB's server log.
    statements: Statements,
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
            trial.used_lines.saturating_sub(trial.statements.take_unread().skipped)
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
            tables: Tables::get(),
            nodes: Nodes::default(),
            lines: 0,
            year: 1970 + (days as f64 / YEAR_DAYS) as u64,
            utc_offset_ns: 0,
            is_in_long_line: false,
            columns: Columns::near_beginning(prefix),
            is_document: is_document(&first_line, prefix),
            wrapping: None,
            unwrapped: Vec::new(),
            previous_line: Vec::new(),
            unread: Unread::default(),
            used_lines: 0,
            day_ns: days.saturating_mul(86_400_000_000_000),
            traces: kube_traces::Traces::default(),
            metrics: metrics::is_dump(prefix).then(Metrics::default),
            statements: Statements::default(),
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
    pub(crate) fn take_unread(&mut self) -> Unread {
        let (own, statements) = (std::mem::take(&mut self.unread), self.statements.take_unread());
        Unread { skipped: own.skipped + statements.skipped, ..own }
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
        let Some(tables) = self.tables else { return (bytes.len(), true) };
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
            let Some((found, known)) = tables.find(rest) else {
                // The last line may be incomplete, with a marker still to come.
                let whole = memchr::memrchr(b'\n', rest).map_or(0, |end| end + 1);
                self.pass(rest.get(..whole).unwrap_or_default());
                at += whole;
                if rest.len() - whole > LINE_BYTES_MAX {
                    self.is_in_long_line = true;
                    at = bytes.len();
                }
                return (at, true);
            };
            let before = rest.get(..found).unwrap_or_default();
            let begin = memchr::memrchr(b'\n', before).map_or(0, |end| end + 1);
            self.pass(rest.get(..begin).unwrap_or_default());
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
            metrics.finish(traces);
        } else if self.is_document {
            self.read_document(rest, traces);
        } else if let Some(wrapping) = self.wrapping.take() {
            self.read_wrapped(wrapping, rest, true, traces);
            let rest = std::mem::take(&mut self.unwrapped);
            return self.finish(&rest, traces);
        } else if !self.is_in_long_line
            && let Some((_, known)) = self.tables.and_then(|tables| tables.find(rest))
        {
            self.read_line(known, rest, &[], traces);
        }
        self.nodes.finish(traces);
        self.traces.finish(traces);
        self.statements.finish(traces);
    }

    /// Resets the resource indices after a batch was emitted.
    pub(crate) fn batch_is_taken(&mut self) {
        self.nodes.forget_resources();
        self.traces.forget_resources();
        self.statements.batch_is_taken();
    }

    fn pass(&mut self, lines: &[u8]) {
        self.lines += memchr::memchr_iter(b'\n', lines).count() as u64;
    }

    /// Reads a line, with the preceding lines as context.
    fn read_line(&mut self, known: &Known, bytes: &[u8], before: &[u8], traces: &mut TraceSet) {
        let packed = Packed { has_known_message: &has_known_message, year: self.year };
        let text = String::from_utf8_lossy(bytes);
        for mut line in line::lines(text, self.columns.as_ref(), &packed) {
            if line.moment.is_none() && !line::has_moment(bytes, self.year) {
                let before = if before.is_empty() { &self.previous_line } else { before };
                line.moment = line::moment_above(before, self.year);
            }
            let has_duration = self.take(known, &line, self.lines + 1, traces);
            if is_truncated(known.store, &line) {
                self.unread.truncated += 1;
            } else if has_duration == Some(false) {
                self.unread.skipped += 1;
            } else {
                self.used_lines += usize::from(has_duration.is_some());
            }
        }
    }

    /// Reads a JSON document with many log lines, in time order, and then the rest of the input.
    fn read_document(&mut self, bytes: &[u8], traces: &mut TraceSet) {
        self.is_document = false;
        let text = String::from_utf8_lossy(bytes);
        let packed = Packed { has_known_message: &has_known_message, year: self.year };
        let mut found = Vec::new();
        let end = packed.lines(&text, &mut found);
        found.sort_by_key(|(at, _)| *at);
        let (mut counted, mut number) = (0, self.lines);
        let mut lines = Vec::with_capacity(found.len());
        for (at, line) in found {
            number +=
                memchr::memchr_iter(b'\n', text.as_bytes().get(counted..at).unwrap_or_default())
                    .count() as u64;
            counted = at;
            lines.push((number + 1, line));
        }
        // Search results list the newest line first.
        lines.sort_by_key(|(_, line)| line.moment.map_or(0, |moment| moment.ns));
        for (number, line) in &lines {
            let told = match &line.body {
                Body::Fields(fields) => fields.iter().find(|(key, _)| line::is_message(key)),
                Body::Text(_) | Body::Nested(_) => None,
            };
            let text = match (&line.body, told) {
                (Body::Text(text) | Body::Nested(text), _) => text,
                (_, Some((_, text))) => text,
                _ => continue,
            };
            if let Some((_, known)) = self.tables.and_then(|tables| tables.find(text.as_bytes())) {
                self.unread.skipped +=
                    usize::from(self.take(known, line, *number, traces) == Some(false));
            }
        }
        let rest = text.as_bytes().get(end..).unwrap_or_default();
        self.pass(text.as_bytes().get(..end).unwrap_or_default());
        if !rest.is_empty() {
            let (taken, _) = self.advance(rest, traces, usize::MAX);
            self.finish(rest.get(taken..).unwrap_or_default(), traces);
        }
    }

    /// Processes a line. Returns whether it has the duration that its message needs, or `None` for
    /// an unknown message.
    fn take(
        &mut self,
        known: &Known,
        line: &Line<'_>,
        number: u64,
        traces: &mut TraceSet,
    ) -> Option<bool> {
        let store = known.store;
        let in_brackets = match &line.body {
            Body::Text(text) if store.is_in_brackets => brackets::fields(text),
            // PD embeds etcd and logs its messages in PD's own format.
            Body::Text(text) if text.starts_with('[') && !store.fields.is_empty() => {
                brackets::fields(text)
            }
            _ => None,
        };
        let mut in_pairs = Vec::new();
        let mut values = Values::default();
        let record = match &line.body {
            Body::Fields(fields) => Some(fields),
            _ if !store.is_in_brackets => in_brackets.as_ref(),
            _ => None,
        };
        let beginning = |text: &str| {
            // The limit may fall inside a character.
            let mut ends = (0..=text.len().min(MOMENT_BYTES_MAX)).rev();
            let before = ends.find_map(|end| text.get(..end)).unwrap_or_default();
            line::last_moment(before, self.year).or(line.moment)
        };
        let (message, moment) = match (record, &line.body) {
            (Some(fields), body) => {
                let message = fields.iter().find(|(key, _)| line::is_message(key));
                let (_, text) = message?;
                for (key, value) in fields {
                    let field = store.fields.iter().find(|(name, _)| *name == &**key);
                    if let Some((_, field)) = field {
                        values.set(*field, Cow::Borrowed(value));
                    }
                }
                let mut message = known.message(text, &mut values);
                if message.is_none() {
                    // Some messages are in the error field.
                    let error = fields.iter().find(|(key, _)| matches!(&**key, "error" | "err"));
                    message = error.and_then(|(_, error)| known.message(error, &mut values));
                }
                let (message, _) = message?;
                let moment = match body {
                    Body::Text(text) => beginning(text),
                    Body::Fields(_) | Body::Nested(_) => line.moment,
                };
                (message, moment)
            }
            (None, Body::Fields(_)) => return None,
            (None, Body::Text(text)) if store.is_in_brackets => {
                let fields = in_brackets.as_ref()?;
                values.take_fields(store, fields);
                // Numbers without a field of their own are extracted from the response.
                values.set(Field::Response, Cow::Borrowed(text));
                let message = fields.first().and_then(|(_, it)| known.message(it, &mut values));
                // Some messages are in the error field.
                let message = message.or_else(|| known.message(text, &mut values));
                let (message, _) = message?;
                (message, beginning(text))
            }
            (None, Body::Text(text) | Body::Nested(text)) => {
                let (message, begins) = known.message(text, &mut values)?;
                let before = text.get(..begins).unwrap_or_default();
                match message.tells {
                    MessageKind::Waits(_) => values.take_steps_in(store, text),
                    MessageKind::Statement => in_pairs = pairs::fields(text),
                    _ => {}
                }
                (message, line::last_moment(before, self.year).or(line.moment))
            }
        };
        if message.tells == MessageKind::Statement {
            let fields = in_brackets.as_deref().unwrap_or(&in_pairs);
            let at_ns = moment.map_or(0, |moment| moment.ns);
            self.statements.add_fields(fields, at_ns, number, traces);
            return Some(true);
        }
        if message.tells == MessageKind::Traced {
            if let Body::Text(text) | Body::Nested(text) = &line.body {
                self.traces.line(line, text, (number, self.year), traces);
                self.year = self.traces.year.unwrap_or(self.year);
                if self.traces.ended_ns.is_none() && kube_traces::is_header(text) {
                    return Some(false);
                }
                // Such a line is written when the request has ended.
                let before = text.split("Trace[").next().unwrap_or_default();
                if let Some(ended_ns) = self.traces.ended_ns.take()
                    && let Some(said) = line::last_moment(before, self.year)
                {
                    self.utc_offset_ns = said.utc_offset_ns(ended_ns).unwrap_or(self.utc_offset_ns);
                }
            }
            return Some(true);
        }
        let source = line.source.as_deref();
        let node = self.nodes.identify(store, source, values.get(Field::Member), name_in(&values));
        // A line without a timestamp inherits the previous one.
        let (at_ns, resolution_ns) = moment.map_or(
            (if node.last_ns() > 0 { node.last_ns() } else { self.day_ns }, u64::MAX),
            |moment| (moment.in_utc(self.utc_offset_ns).ns, moment.resolution_ns),
        );
        node.saw(at_ns, number);
        if let Some(version) = values.get(Field::Version) {
            node.identity.runs(version);
        }
        if let Body::Fields(fields) = &line.body
            && let Some((_, caller)) = fields.iter().find(|(key, _)| key == "caller")
        {
            node.identity.is_logged_by(caller, store);
        }
        if message.tells == MessageKind::Member {
            return Some(true);
        }
        let event = Event { at_ns, resolution_ns, line: number, tells: message.tells, store };
        Some(node.take(&event, &values, traces))
    }
}

/// Returns whether the syntax of a line shows that its end is missing.
fn is_truncated(store: &Store, line: &Line<'_>) -> bool {
    line.is_cut
        || matches!(&line.body, Body::Text(text)
            if store.is_in_brackets && brackets::is_cut(text) || kube_traces::is_cut_header(text))
}

/// Returns whether `text` contains a known message.
fn has_known_message(text: &str) -> bool {
    Tables::get().is_some_and(|tables| tables.find(text.as_bytes()).is_some())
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

/// Returns the node name in a message.
fn name_in<'a>(values: &'a Values<'_>) -> Option<&'a str> {
    values.get(Field::Name).filter(|name| !name.is_empty())
}

/// Parses the timestamp in a field.
fn moment_of(values: &Values<'_>, field: Field) -> Option<u64> {
    parse_moment(values.get(field)?.as_bytes(), 1970).map(|moment| moment.ns)
}

/// Returns a store's service name.
fn service(store: &Store) -> &'static str {
    store.name
}
