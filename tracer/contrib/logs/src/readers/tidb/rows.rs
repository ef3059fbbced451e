//! Reads rows of `information_schema.slow_query` and `cluster_slow_query`: as CSV, as a MySQL
//! console table, or in vertical format (`\G`).

use memchr::memchr;
use raftlens_formats::internal::delimited::row;
use raftlens_formats::internal::format::SkipCounts;
use raftlens_model::TraceSet;

use super::fields::Field;
use super::record::Record;
use super::{ReadStatements, Statements};

/// Supported cell separators.
const SEPARATORS: [u8; 4] = *b",\t;|";
/// Maximum number of lines above the header.
const LINES_ABOVE_MAX: usize = 10;
/// The marker before each row in vertical format.
const ROW_MARK: &str = "*** ";

/// Row syntax.
#[derive(Clone, Debug, PartialEq)]
enum Form {
    /// Delimited cells for these columns.
    Cells { separator: u8, columns: Vec<Option<Field>> },
    /// Vertical format: one line per column.
    Lines,
}

/// Detects the row syntax of `text`, and returns it with the offset of the first row.
fn form(text: &[u8]) -> Option<(Form, usize)> {
    let mut at = 0;
    for _ in 0..LINES_ABOVE_MAX {
        let rest = text.get(at..)?;
        let length = memchr(b'\n', rest).map_or(rest.len(), |end| end + 1);
        let line = rest.get(..length)?;
        if line.starts_with(b"***") && memchr::memmem::find(line, b". row ***").is_some() {
            let has = |name: &[u8]| memchr::memmem::find(rest, name).is_some();
            let is_match = has(b"Query_time: ") || has(b"query_time: ");
            return (is_match && (has(b"ime: ") || has(b"start_ts: ")))
                .then_some((Form::Lines, at));
        }
        for separator in SEPARATORS {
            let Some((cells, length)) = row(rest, separator) else { continue };
            let columns: Vec<_> = cells.iter().map(|cell| Field::from_name(cell.trim())).collect();
            let has = |field| columns.contains(&Some(field));
            if has(Field::Took) && (has(Field::Time) || has(Field::StartTs)) {
                return Some((Form::Cells { separator, columns }, at + length));
            }
        }
        at += length;
    }
    None
}

/// Whether `prefix` has rows of slow statements.
pub(crate) fn are_rows(prefix: &[u8]) -> bool {
    form(prefix).is_some()
}

/// Incremental reader for slow query rows.
#[derive(Default)]
pub(crate) struct RowsReader {
    form: Option<Form>,
    statements: Statements,
    /// Number of lines consumed.
    lines: u64,
}

impl ReadStatements for RowsReader {
    fn advance(&mut self, bytes: &[u8], traces: &mut TraceSet, spans_max: usize) -> (usize, bool) {
        let mut at = 0;
        if self.form.is_none() {
            let Some((form, begin)) = form(bytes) else { return (0, true) };
            self.form = Some(form);
            self.pass(bytes.get(..begin).unwrap_or_default());
            at = begin;
        }
        while traces.spans.len() < spans_max {
            let rest = bytes.get(at..).unwrap_or_default();
            match self.row(rest, false, traces) {
                Some(taken) if taken > 0 => at += taken,
                _ => return (at, true),
            }
        }
        (at, false)
    }

    fn finish(&mut self, rest: &[u8], traces: &mut TraceSet) {
        let mut whole = rest.to_vec();
        whole.push(b'\n');
        let mut rest = &whole[..];
        while let Some(taken) = self.row(rest, true, traces).filter(|taken| *taken > 0) {
            rest = rest.get(taken..).unwrap_or_default();
        }
        self.statements.finish(traces);
    }

    fn reset_batch(&mut self) {
        self.statements.reset_batch();
    }

    fn take_skipped(&mut self) -> SkipCounts {
        self.statements.take_skipped()
    }
}

impl RowsReader {
    fn pass(&mut self, bytes: &[u8]) {
        self.lines += memchr::memchr_iter(b'\n', bytes).count() as u64;
    }

    /// Parses the first row of `bytes`. Returns its length, or `None` if it may continue.
    fn row(&mut self, bytes: &[u8], is_end: bool, traces: &mut TraceSet) -> Option<usize> {
        let form = self.form.take()?;
        let taken = match &form {
            Form::Cells { separator, columns } => self.cells(bytes, *separator, columns, traces),
            Form::Lines => self.lines(bytes, is_end, traces),
        };
        self.form = Some(form);
        self.pass(bytes.get(..taken?).unwrap_or_default());
        taken
    }

    fn cells(
        &mut self,
        bytes: &[u8],
        separator: u8,
        columns: &[Option<Field>],
        traces: &mut TraceSet,
    ) -> Option<usize> {
        let (mut cells, mut length) = row(bytes, separator)?;
        // The console does not mark the continuation lines of a cell.
        while separator == b'|' && bytes.starts_with(b"|") && cells.len() < columns.len() {
            let (more, more_length) = row(bytes.get(length..)?, separator)?;
            length += more_length;
            let mut more = more.into_iter();
            if let (Some(last), Some(first)) = (cells.last_mut(), more.next()) {
                last.push('\n');
                last.push_str(&first);
            }
            cells.extend(more);
        }
        let mut record = Record::new(self.lines + 1);
        for (field, cell) in columns.iter().zip(&cells) {
            let cell = cell.trim();
            if let Some(field) = field.filter(|_| cell != "NULL") {
                record.set(field, cell, 0);
            }
        }
        let sql = record.text(Field::Query);
        self.statements.add(&record, sql, traces);
        Some(length)
    }

    fn lines(&mut self, bytes: &[u8], is_end: bool, traces: &mut TraceSet) -> Option<usize> {
        let mark = ROW_MARK.as_bytes();
        let first = memchr(b'\n', bytes)? + 1;
        let behind = bytes.get(first..)?;
        let mut marks = memchr::memmem::find_iter(behind, b"\n***");
        let is_mark = |at: &usize| {
            let line = behind.get(at + 1..).unwrap_or_default();
            let end = memchr(b'\n', line).unwrap_or(line.len());
            memchr::memmem::find(line.get(..end).unwrap_or_default(), mark).is_some()
        };
        let next = marks.find(is_mark).map(|at| at + 1);
        let length = first + next.or(is_end.then_some(behind.len()))?;
        let text = String::from_utf8_lossy(bytes.get(first..length)?);
        let mut record = Record::new(self.lines + 1);
        let (mut query_from, mut at) = (None, 0);
        for (number, line) in (1..).zip(text.split_inclusive('\n')) {
            if let Some((name, value)) = line.split_once(": ")
                && let Some(field) = Field::from_name(name.trim())
            {
                record.set(field, value.trim(), number);
                query_from = (field == Field::Query).then_some(at + name.len() + 2);
            }
            at += line.len();
        }
        // The text of a statement is the last column, and may have several lines.
        let sql = query_from.and_then(|from| text.get(from..)).unwrap_or(record.text(Field::Query));
        self.statements.add(&record, sql, traces);
        Some(length)
    }
}
