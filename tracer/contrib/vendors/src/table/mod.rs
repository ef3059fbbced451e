//! Reads tables with one span per row, as databases and spreadsheets export them: CSV (also with
//! semicolons or tabs, a preamble above the header, or a row of types below it), console tables,
//! and rows that are JSON arrays.
//!
//! Each row is converted to an object and passed to the [`generic`](super::generic) reader.

pub(super) mod objects;
mod type_row;

use raftlens_formats::internal::delimited::{SEPARATORS, row};
use raftlens_formats::internal::format::{
    Builder, Chunk, InputPrefix, Interner, LenientParser, Meaning, Reader, Record, abbreviate,
    advice_for,
};
use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{Attribute, Value};

use super::generic::unreadable_times::unreadable_time;
use super::generic::{
    ColumnFormats, Lookahead, add_request, add_span, can_be_requests, can_be_spans, can_hold_spans,
    must_be_exact, names_id, take_line, without_prefix,
};
use type_row::{are_types, with_units};

/// Maximum number of lines above the header.
const MAX_LINES_ABOVE: usize = 10;
/// Maximum bytes of non-span rows before the first span; exports may also contain log records.
const MAX_INVALID_BYTES: usize = 16 << 20;

/// Returns whether the input has a header with span columns.
pub(super) fn recognizes(input: &InputPrefix<'_>) -> bool {
    header(input.text).is_some()
}

/// Returns whether the input has span rows but no header.
pub(super) fn lacks_header(input: &InputPrefix<'_>) -> bool {
    /// Minimum number of columns for a span: ids, a name and two times.
    const COLUMNS: usize = 5;
    let is_trace_id = |cell: &String| {
        let digits: String = cell.trim().chars().filter(|character| *character != '-').collect();
        digits.len() == 32 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    let has_id = |cells: &Vec<String>| cells.len() >= COLUMNS && cells.iter().any(is_trace_id);
    let line = input.text.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let line = [line, b"\n"].concat();
    !input.is_json()
        && SEPARATORS
            .iter()
            .any(|separator| row(&line, *separator).is_some_and(|(cells, _)| has_id(&cells)))
}

/// Returns the parsed header and the offset of the first row.
fn header(text: &[u8]) -> Option<(Table, usize)> {
    if text.first() == Some(&b'[') {
        let (cells, length) = list(text, &mut Interner::default())?;
        let name = |cell: Option<Value>| cell.as_ref().and_then(Value::as_str).map(str::to_owned);
        let columns: Vec<String> = cells.into_iter().map(name).collect::<Option<_>>()?;
        let is_match = can_be_spans(columns.iter().map(|column| &**column));
        return is_match.then_some((
            Table { form: TableForm::Lists, columns, take: add_span, prefix: None },
            length,
        ));
    }
    if text.first() == Some(&b'{') {
        return None;
    }
    let mut at = 0;
    for _ in 0..MAX_LINES_ABOVE {
        for separator in SEPARATORS {
            let Some((columns, length)) = row(&text[at..], separator) else { continue };
            let can_be = |columns: &[String]| row_handler(columns).is_some();
            let renamed = (!can_be(&columns)).then(|| without_prefix(&columns, can_be)).flatten();
            let (prefix, columns) =
                renamed.map_or((None, columns), |renamed| (Some(renamed.0), renamed.1));
            if let Some(take) = row_handler(&columns) {
                let form = TableForm::Cells { separator };
                let begin = at + length;
                let below = row(&text[begin..], separator);
                let units = below
                    .and_then(|(cells, more)| Some((with_units(&columns, &cells)?, begin + more)));
                let (columns, begin) = units.unwrap_or((columns, begin));
                return Some((Table { form, columns, take, prefix }, begin));
            }
        }
        at += row(&text[at..], 0)?.1;
    }
    None
}

/// Adds the spans of a row; returns whether it has any.
type RowHandler = fn(&[Attribute], &mut Builder) -> bool;

/// Chooses the row handler for these columns: spans, containers of spans, or requests without ids.
fn row_handler(columns: &[String]) -> Option<RowHandler> {
    let names = || columns.iter().map(|column| &**column);
    if can_be_spans(names()) {
        Some(add_span)
    } else if can_hold_spans(names()) {
        Some(|row, builder| take_line(row, builder) || add_request(row, builder))
    } else {
        can_be_requests(names()).then_some(add_request)
    }
}

/// Row syntax.
#[derive(Clone, Copy)]
enum TableForm {
    Cells {
        separator: u8,
    },
    /// One JSON array per line.
    Lists,
}

struct Table {
    form: TableForm,
    columns: Vec<String>,
    take: RowHandler,
    /// The prefix that was stripped from the column names.
    prefix: Option<String>,
}

/// Reader for a table of spans.
#[derive(Default)]
pub(super) struct TableOfSpans {
    table: Option<Table>,
    formats: ColumnFormats,
    lookahead: Lookahead,
}

impl TableOfSpans {
    /// Returns the fields of the row at `at` and its length; `None` if the row does not end in
    /// `chunk`, or if later rows, up to `limit` bytes ahead, must first show the format of a column.
    fn row(
        &mut self,
        chunk: Chunk<'_>,
        at: usize,
        limit: usize,
        builder: &mut Builder,
    ) -> Option<(Result<Vec<Attribute>, String>, usize)> {
        let (table, text) = (self.table.as_ref()?, chunk.bytes.get(at..)?);
        let TableForm::Cells { separator } = table.form else {
            let (mut object, length) = table.object(text, &mut builder.interner)?;
            if self.formats.observe_json(&object) {
                let observe = |formats: &mut ColumnFormats, text: &[u8]| {
                    let (object, length) = table.object(text, &mut builder.interner)?;
                    formats.observe_json(&object);
                    Some(length)
                };
                self.lookahead
                    .resolve_pending(&mut self.formats, chunk, at + length, limit, observe)
                    .then_some(())?;
                self.formats.normalize_json(&mut object, &mut builder.notices);
            }
            let Value::Map(entries) = object else { return None };
            return Some((Ok(*entries), length));
        };
        let (mut cells, length) = row(text, separator)?;
        if self.formats.observe_row(&cells) {
            let observe = |formats: &mut ColumnFormats, text: &[u8]| {
                let (cells, length) = row(text, separator)?;
                formats.observe_row(&cells);
                Some(length)
            };
            self.lookahead
                .resolve_pending(&mut self.formats, chunk, at + length, limit, observe)
                .then_some(())?;
            self.formats.normalize_row(&mut cells, &mut builder.notices);
        }
        Some((fields(&table.columns, &cells, separator, &mut builder.interner), length))
    }

    fn take(&self, entries: &[Attribute], builder: &mut Builder) -> Result<bool, String> {
        self.table.as_ref().map_or(Ok(false), |table| table.take(entries, builder))
    }
}

impl Reader for TableOfSpans {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let mut at = 0;
        if self.table.is_none() {
            let Some((table, begin)) = header(chunk.bytes) else {
                return (0, Err(Fault::cut(chunk.bytes.len())));
            };
            if let TableForm::Cells { separator } = table.form {
                self.formats = ColumnFormats::for_table(separator, &table.columns);
            }
            self.table = Some(table);
            at = begin;
        }
        // The last byte may be one half of `\r\n`.
        let rows = Chunk { bytes: chunk.bytes.strip_suffix(b"\r").unwrap_or(chunk.bytes), ..chunk };
        // Remember bad rows before the first span: if no span follows, the first of them is the
        // error.
        let (mut broken, mut count) = (None::<InvalidRow>, 0);
        while builder.traces.spans.len() < max_spans {
            let Some((entries, length)) = self.row(rows, at, builder.lookahead_bytes, builder)
            else {
                let taken = broken.map_or(at, |broken| broken.at);
                return (taken, Err(Fault::cut(chunk.bytes.len())));
            };
            match entries.and_then(|entries| self.take(&entries, builder)) {
                Ok(true) => {
                    builder.notices.no_spans += std::mem::take(&mut count);
                    broken = None;
                }
                Ok(false) => {}
                Err(_) if builder.whole_spans() > 0 => builder.notices.no_spans += 1,
                Err(reason) => {
                    broken.get_or_insert(InvalidRow { at, reason });
                    count += 1;
                }
            }
            if let Some(InvalidRow { at, reason }) =
                broken.take_if(|broken| at - broken.at > MAX_INVALID_BYTES)
            {
                return (at, Err(Fault::invalid(at, reason)));
            }
            at += length;
        }
        (at, Ok(()))
    }

    /// The last row may lack its line end.
    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        if self.table.is_none() {
            return Ok(());
        }
        let text = [rest.bytes, b"\n"].concat();
        let (mut at, mut broken) = (0, Vec::new());
        while at < text.len() {
            let Some((entries, length)) = self.row(Chunk { bytes: &text, ..rest }, at, 0, builder)
            else {
                return Err(Fault::cut(rest.bytes.len()));
            };
            if let Err(reason) = entries.and_then(|entries| self.take(&entries, builder)) {
                broken.push(InvalidRow { at, reason });
            }
            at += length;
        }
        match (builder.whole_spans(), broken.is_empty()) {
            (0, false) => {
                let InvalidRow { at, reason } = broken.swap_remove(0);
                Err(Fault::invalid(at, reason))
            }
            _ => {
                builder.notices.no_spans += broken.len();
                Ok(())
            }
        }
    }
}

/// A row that is not a valid span.
struct InvalidRow {
    at: usize,
    reason: String,
}

impl Table {
    /// Returns the JSON list in the first line as an object, and the length of that line.
    fn object(&self, text: &[u8], interner: &mut Interner) -> Option<(Value, usize)> {
        let (cells, length) = list(text, interner)?;
        let field = |(column, cell): (&String, Option<Value>)| {
            Some(Attribute { key: interner.text(column), value: cell? })
        };
        let entries: Vec<Attribute> = self.columns.iter().zip(cells).filter_map(field).collect();
        Some((entries.into(), length))
    }

    /// Adds the span in a row. Returns `false` for a separator row.
    fn take(&self, entries: &[Attribute], builder: &mut Builder) -> Result<bool, String> {
        if entries.is_empty() {
            return Ok(false);
        }
        if (self.take)(entries, builder) {
            if let Some(prefix) = &self.prefix {
                builder.notices.guessed_field(&format!("{prefix}..."), Meaning::Span);
            }
            return Ok(true);
        }

        // Any other cell may be a secret, so the message quotes only a time.
        Err(match unreadable_time(&Record::new(entries)) {
            Some(text) => {
                format!(
                    "the time or duration {:?} is not understood; {}",
                    abbreviate(text),
                    advice_for(text)
                )
            }
            None => "the row has the columns of a span, and lacks a name, a start, or an end or \
                     duration that is understood; dates are read as 2026-12-31T23:59:59Z"
                .to_owned(),
        })
    }
}

/// Converts the cells of a row to fields. A separator row has none.
pub(super) fn fields(
    columns: &[String],
    cells: &[String],
    separator: u8,
    interner: &mut Interner,
) -> Result<Vec<Attribute>, String> {
    // Consoles of databases, and Markdown, draw a line below the names: `+-----+`, `|:---|`.
    let is_drawn = |character| matches!(character, ' ' | '+' | '-' | '=' | ':');
    let is_line = cells.iter().all(|cell| cell.chars().all(is_drawn));
    if is_line || are_types(cells) {
        return Ok(Vec::new());
    }
    let mut entries = Vec::with_capacity(cells.len());
    for (column, cell) in columns.iter().zip(cells) {
        if is_rounded(cell) && must_be_exact(column) {
            return Err(format!(
                "{column} is {cell:?}, which a spreadsheet has rounded; format the column as \
                 text before opening and saving the file there"
            ));
        }
        let cell = cell.trim();
        // pandas writes the id 5 as `5.0`; other decimals are hierarchical ids.
        let is_text = cell.contains('.') && !cell.ends_with(".0") && names_id(column);
        let value = if is_text {
            Some(Value::Str(interner.text(cell)))
        } else {
            value(cell, separator, interner)
        };
        if let Some(value) = value {
            entries.push(Attribute { key: interner.text(column.trim()), value });
        }
    }
    Ok(entries)
}

/// Parses a line that is a JSON array. Returns its values and its length, including the line
/// ending.
fn list(text: &[u8], interner: &mut Interner) -> Option<(Vec<Option<Value>>, usize)> {
    let end = memchr::memchr(b'\n', text)?;
    let line = text[..end].trim_ascii();
    if line.is_empty() {
        return Some((Vec::new(), end + 1));
    }
    let inner = line.strip_prefix(b"[").map(|_| LenientParser::new(line, 0, interner).value());
    let cells = match inner {
        Some(Ok(Some(Value::Array(values)))) => {
            // Missing values are empty strings in this format.
            let is_there = |value: &Value| value.as_str() != Some("");
            values.iter().map(|value| Some(value.clone()).filter(is_there)).collect()
        }
        _ => Vec::new(),
    };
    Some((cells, end + 1))
}

/// Returns whether a spreadsheet rounded the cell to scientific notation: `1.79E+18`.
fn is_rounded(cell: &str) -> bool {
    /// Fewer digits than any id or timestamp has.
    const DIGITS: usize = 10;
    cell.trim().split_once("E+").is_some_and(|(digits, exponent)| {
        let is_number =
            |text: &str| text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'.' | b','));
        digits.len() < DIGITS && is_number(digits) && is_number(exponent)
    })
}

/// Parses a cell; returns `None` if it is empty.
fn value(cell: &str, separator: u8, interner: &mut Interner) -> Option<Value> {
    if cell.is_empty() || matches!(cell, "NULL" | "null" | "None" | "\\N" | "-" | " - ") {
        return None;
    }
    // Names may be bracketed: `[CUDA memcpy HtoD]`.
    let is_list = || {
        let inside = cell.strip_prefix('[').map(str::trim_start);
        inside.is_some_and(|inner| {
            inner.starts_with(['{', '[', ']', '"', '\'', '-'])
                || inner.starts_with(|inner: char| inner.is_ascii_digit())
        })
    };
    if cell.starts_with('{') || is_list() {
        let mut text = LenientParser::new(cell.as_bytes(), 0, interner);
        if let Ok(value) = text.value()
            && text.at == cell.len()
        {
            return value;
        }
    }
    // Digits with a leading zero or an `e` are ids.
    if let Ok(number) = cell.parse::<i64>()
        && number.to_string() == cell
    {
        return Some(Value::Int(number));
    }
    if let Some(number) = grouped(cell, separator) {
        return Some(number);
    }
    let is_fraction = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    // Semicolon-separated tables use a decimal comma.
    let fraction = if separator == b';' { cell.replace(',', ".") } else { cell.to_owned() };
    match fraction.parse() {
        Ok(number) if is_fraction(&fraction) && fraction.contains('.') => {
            Some(Value::Double(number))
        }
        _ => Some(Value::Str(interner.text(cell))),
    }
}

/// Parses a number with commas or spaces as thousands separators, as dashboards export it:
/// `1,790,000`.
fn grouped(cell: &str, separator: u8) -> Option<Value> {
    let is_between =
        |character: char| character == ',' && separator != b';' || character.is_whitespace();
    let mut groups = cell.split(is_between);
    let first = groups.next()?;
    let is_group = |group: &str| {
        let whole = group.split('.').next().unwrap_or(group);
        whole.len() == 3 && group.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')
    };
    let is_match = cell.contains(is_between)
        && (1..=3).contains(&first.len())
        && first.bytes().all(|byte| byte.is_ascii_digit())
        && groups.all(is_group);
    let digits = is_match.then(|| cell.replace(is_between, ""))?;
    let whole = digits.parse().map(Value::Int);
    whole.or_else(|_| digits.parse().map(Value::Double)).ok()
}
