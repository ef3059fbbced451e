//! Scans the log of one source, chunk by chunk, for the lines that have a known message.

use raftlens_formats::internal::format::{LogTime, SkipCounts};
use raftlens_metrics::readers::Samples;
use raftlens_model::TraceSet;

use super::dispatch::Dispatcher;
use super::line_times::LineTimes;
use super::program::Program;
use super::warnings::Warnings;
use crate::readers::kubernetes::traces as kube_traces;
use crate::readers::messages::matcher::{Matcher, StoreMatcher};
use crate::readers::messages::schema::{MessageKind, Store};
use crate::readers::syntax::brackets;
use crate::readers::syntax::line::{self, Body, Line};

/// Incremental reader for the log of one source, without its envelopes.
pub(crate) struct LogReader {
    matcher: Option<&'static Matcher>,
    dispatcher: Dispatcher,
    warnings: Warnings,
    /// Number of lines consumed.
    lines: u64,
    times: LineTimes,
    /// The start of the first line, and of the last one of the previous chunk.
    first_line: Vec<u8>,
    previous_line: Vec<u8>,
    unread: SkipCounts,
    /// The number of lines that were understood.
    used_lines: usize,
    /// The metrics reader, if the source is a metrics dump instead of a log.
    metrics: Option<Samples>,
}

impl LogReader {
    /// Creates a reader for an unknown program, `days` after the Unix epoch. `year` completes
    /// timestamps without one. `is_one_process` says that labels have told the sources apart.
    pub(crate) fn new(days: u64, year: u64, is_one_process: bool) -> LogReader {
        LogReader {
            matcher: Matcher::get(),
            dispatcher: Dispatcher::new(days, year, is_one_process),
            warnings: Warnings::default(),
            lines: 0,
            times: LineTimes::default(),
            first_line: Vec::new(),
            previous_line: Vec::new(),
            unread: SkipCounts::default(),
            used_lines: 0,
            metrics: None,
        }
    }

    /// Reads the further lines as those of `program`, with this year for timestamps without one.
    pub(crate) fn set_program(&mut self, program: Program, year: u64) {
        self.metrics = program.is_dump.then(Samples::default);
        self.dispatcher.set_program(program, year);
    }

    /// Notes the time that an envelope gave to the line with this 1-based number.
    pub(crate) fn date_line(&mut self, line: u64, time: LogTime) {
        self.times.push(line, time);
    }

    /// Returns the number of lines that were understood so far.
    pub(crate) fn used_lines(&self) -> usize {
        self.used_lines
    }

    /// Returns whether some of its times have only the year that the caller supplied.
    pub(crate) fn lacks_year(&self) -> bool {
        self.dispatcher.has_yearless_time
    }

    /// Returns whether it has read a warning or an error with a date.
    pub(crate) fn has_warnings(&self) -> bool {
        self.warnings.is_dated()
    }

    /// Returns the counts of unusable records since the last call.
    pub(crate) fn take_skipped(&mut self) -> SkipCounts {
        let (own, statements) =
            (std::mem::take(&mut self.unread), self.dispatcher.statements.take_skipped());
        self.used_lines = self.used_lines.saturating_sub(statements.skipped);
        SkipCounts { skipped: own.skipped + statements.skipped, ..own }
    }

    /// Reads the complete records of `bytes`, which has whole lines. Returns the bytes consumed.
    pub(crate) fn advance(&mut self, bytes: &[u8], traces: &mut TraceSet) -> usize {
        if let Some(metrics) = &mut self.metrics {
            self.used_lines += String::from_utf8_lossy(bytes)
                .lines()
                .filter(|line| metrics.add_line(line))
                .count();
            return bytes.len();
        }
        if self.first_line.is_empty() {
            let first = bytes.trim_ascii_start().split(|byte| *byte == b'\n').next();
            self.first_line = line::start_of_last(first.unwrap_or_default()).to_vec();
        }

        let taken = self.scan_lines(bytes, traces);
        if !bytes[..taken].trim_ascii().is_empty() {
            self.previous_line = line::start_of_last(bytes[..taken].trim_ascii_end()).to_vec();
        }
        self.times.forget(self.lines);
        taken
    }

    fn scan_lines(&mut self, bytes: &[u8], traces: &mut TraceSet) -> usize {
        let mut at = 0;
        while let Some((found, known)) = self.matcher.and_then(|matcher| matcher.find(&bytes[at..]))
        {
            let start =
                memchr::memrchr(b'\n', &bytes[at..at + found]).map_or(at, |end| at + end + 1);
            self.skip(&bytes[at..start]);
            let Some(length) = known.end(&bytes[start..]) else { return start };

            let record = &bytes[start..start + length];
            self.read_line(known, record, &bytes[..start], traces);
            self.pass(record);
            self.lines += 1;
            at = start + length + 1;
        }
        self.skip(&bytes[at..]);
        bytes.len()
    }

    /// Reads the last record, which `advance` left, and flushes all buffered spans.
    pub(crate) fn finish(&mut self, rest: &[u8], traces: &mut TraceSet) {
        if let Some(metrics) = self.metrics.take() {
            return metrics.finish(None, traces);
        }
        if let Some((_, known)) = self.matcher.and_then(|matcher| matcher.find(rest)) {
            self.read_line(known, rest.trim_ascii_end(), &[], traces);
        }

        let last_line = if rest.trim_ascii().is_empty() { &self.previous_line } else { rest };
        let (first, last) = self.times.range.unzip();
        let year = self.dispatcher.year;
        let first = line::previous_line_timestamp(&self.first_line, year).or(first);
        let last = line::previous_line_timestamp(last_line, year).or(last);
        self.dispatcher.observe_time(first.or(last));

        let range_ns = (first.map(|time| time.ns), last.map(|time| time.ns));
        self.dispatcher.finish(range_ns, &mut self.warnings, traces);
    }

    /// Resets the resource indices after a batch was emitted.
    pub(crate) fn reset_batch(&mut self) {
        self.dispatcher.reset_resources();
    }

    /// Consumes lines without a known message.
    fn skip(&mut self, lines: &[u8]) {
        self.warnings.scan(lines, self.lines + 1, self.dispatcher.year, &self.times);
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
        let (number, year) = (self.lines + 1, self.dispatcher.year);
        let Some(known) = self.matcher.and_then(|matcher| matcher.writer(bytes, known)) else {
            return self.warnings.scan(bytes, number, year, &self.times);
        };

        let text = String::from_utf8_lossy(bytes);
        let text = line::restore_ascii_quotes(&text).map_or(text, Into::into);
        if known.has_kind(MessageKind::Audit)
            && text.contains("\"auditID\"")
            && text.contains("\"stage")
        {
            let is_read = self.dispatcher.take_audit_event(known, &text, number, traces);
            self.used_lines += usize::from(is_read);
            self.unread.truncated += usize::from(!is_read);
            return;
        }

        let mut line = Line::parse(&text, year);
        line.log_time = line.log_time.or_else(|| self.times.of(number));
        if line.log_time.is_none() && !line::starts_with_timestamp(bytes, year) {
            let before = if before.is_empty() { &self.previous_line } else { before };
            line.log_time = line::timestamp_of_message(before, year);
        }

        let has_duration = self.dispatcher.take(known, &line, number, traces);
        match has_duration {
            _ if is_truncated(known.store, &line) => self.unread.truncated += 1,
            Some(false) => self.unread.skipped += 1,
            Some(true) => self.used_lines += 1,
            None => {}
        }
        if has_duration.is_none() {
            self.warnings.scan(bytes, number, year, &self.times);
        }
    }
}

/// Returns whether the syntax of a line shows that its end is missing.
fn is_truncated(store: &Store, line: &Line<'_>) -> bool {
    line.is_truncated
        || matches!(&line.body, Body::Text(text)
            if store.is_bracketed && brackets::is_truncated(text) || kube_traces::is_truncated_header(text))
}
