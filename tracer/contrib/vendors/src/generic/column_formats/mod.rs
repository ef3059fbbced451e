//! Infers the number and date format of each column, and rewrites its values in a standard form.
//!
//! `1.255` and `3/12/2026` have two readings each, and only other values can decide between them:
//! `17,5` or `3/13/2026`. Readers first *observe* a row. If it has an ambiguous value, they
//! [look ahead](Lookahead) for such evidence before they *normalize* it, so the result depends
//! neither on the order of the rows nor on batch boundaries. A column without evidence follows the
//! other time columns. If there is none either, or it is contradictory, the default is used and
//! reported.
//!
//! In JSON, a column is the strings under one key. Only times and durations are rewritten, and in
//! tables with semicolons the other numbers too, since those come from locales with a decimal comma.

mod cell;

use std::collections::HashMap;

use foldhash::fast::RandomState;
use raftlens_formats::internal::format::{Chunk, END, Notices, START, names_time, normalize_key};
use raftlens_model::{ArcStr, Attribute, Value};

use super::columns::names_id;
use super::durations::names_duration;
use super::key_words::Words;
use cell::{Cell, Kind, Reading};

/// Limit for the JSON keys that are tracked, since keys may be ids.
const MAX_KEYS: usize = 4_096;

/// The evidence collected so far about the format of each column.
#[derive(Default)]
pub struct ColumnFormats {
    /// `None` for a column that is not rewritten.
    columns: Vec<Option<GenericColumn>>,
    /// Indices into `columns` by JSON key.
    keys: HashMap<ArcStr, usize, RandomState>,
    /// `None` for JSON.
    separator: Option<u8>,
    /// Evidence of all time columns, by [`Kind`].
    shared: [Evidence; 2],
    /// Number of formats that are [open](Evidence::is_open).
    open: usize,
}

struct GenericColumn {
    name: String,
    is_time: bool,
    /// By [`Kind`].
    evidence: [Evidence; 2],
    /// Whether it has integers of up to three digits, beside which `1.255` may well be 1255.
    has_small_integers: bool,
}

/// Which readings values have required.
#[derive(Clone, Copy, Default)]
struct Evidence {
    first: bool,
    second: bool,
    has_ambiguous: bool,
}

impl Evidence {
    /// The first reading wins a contradiction, so no later value can change the result after it.
    fn is_open(self) -> bool {
        self.has_ambiguous && !self.first
    }

    fn unanimous(self) -> Option<Reading> {
        (self.first != self.second).then_some(if self.first {
            Reading::First
        } else {
            Reading::Second
        })
    }

    fn add(&mut self, reading: Option<Reading>) {
        match reading {
            Some(Reading::First) => self.first = true,
            Some(Reading::Second) => self.second = true,
            None => self.has_ambiguous = true,
        }
    }
}

impl GenericColumn {
    fn new(name: &str, takes_any_number: bool) -> Option<GenericColumn> {
        let (path, words) = (normalize_key(name), Words::new(name));
        let is_time = names_time(&path, START)
            || names_time(&path, END)
            || names_duration(&path)
            || words.is_duration()
            || words.is_start()
            || words.is_end()
            || words.is_time();
        let is_tracked = (is_time || takes_any_number) && !names_id(name) && !words.is_id();
        is_tracked.then(|| GenericColumn {
            name: name.trim().to_owned(),
            is_time,
            evidence: Default::default(),
            has_small_integers: false,
        })
    }

    fn parse<'a>(&self, text: &'a str) -> Option<Cell<'a>> {
        // Elsewhere than in a time column, this may be an IP address or a version.
        let is_plain_number =
            |cell: &Cell<'_>| cell.kind() == Kind::Number && text.matches('.').count() < 2;
        Cell::parse(text).filter(|cell| self.is_time || is_plain_number(cell))
    }
}

impl ColumnFormats {
    /// Tracks the columns of a table.
    pub fn for_table(separator: u8, names: &[String]) -> Self {
        let columns =
            names.iter().map(|name| GenericColumn::new(name, separator == b';')).collect();
        ColumnFormats { columns, separator: Some(separator), ..ColumnFormats::default() }
    }

    /// Collects the evidence of a row; returns whether the row has values to normalize.
    pub fn observe_row(&mut self, cells: &[String]) -> bool {
        let cells = cells.iter().enumerate();
        cells.fold(false, |has_any, (column, text)| self.observe(column, text) | has_any)
    }

    /// Collects the evidence in a JSON value; returns whether it has strings to normalize.
    pub(crate) fn observe_json(&mut self, value: &Value) -> bool {
        match value {
            Value::Array(items) => {
                items.iter().fold(false, |has_any, item| self.observe_json(item) | has_any)
            }
            Value::Map(entries) => {
                entries.iter().fold(false, |has_any, Attribute { key, value }| {
                    has_any
                        | match value {
                            Value::Str(text)
                                if is_small_integer(text) || Cell::parse(text).is_some() =>
                            {
                                self.column_of(key).is_some_and(|column| self.observe(column, text))
                            }
                            value => self.observe_json(value),
                        }
                })
            }
            _ => false,
        }
    }

    /// Rewrites the numbers and dates of a row that was observed.
    pub fn normalize_row(&self, cells: &mut [String], notices: &mut Notices) {
        for (column, text) in cells.iter_mut().enumerate() {
            if let Some(normalized) = self.normalize(column, text, notices) {
                *text = normalized;
            }
        }
    }

    /// Rewrites the numbers and dates in a JSON value that was observed.
    pub(crate) fn normalize_json(&self, value: &mut Value, notices: &mut Notices) {
        match value {
            Value::Array(items) => {
                items.iter_mut().for_each(|item| self.normalize_json(item, notices))
            }
            Value::Map(entries) => {
                for Attribute { key, value } in entries.iter_mut() {
                    let Value::Str(text) = value else {
                        self.normalize_json(value, notices);
                        continue;
                    };
                    let column = self.keys.get(key);
                    if let Some(normalized) =
                        column.and_then(|column| self.normalize(*column, text, notices))
                    {
                        *text = normalized.into();
                    }
                }
            }
            _ => {}
        }
    }

    fn column_of(&mut self, key: &ArcStr) -> Option<usize> {
        if !self.keys.contains_key(key) && self.keys.len() < MAX_KEYS {
            self.keys.insert(key.clone(), self.columns.len());
            self.columns.push(GenericColumn::new(key, false));
        }
        self.keys.get(key).copied()
    }

    fn observe(&mut self, column: usize, text: &str) -> bool {
        let Some(Some(column)) = self.columns.get_mut(column) else { return false };
        let text = text.trim();
        let Some(cell) = column.parse(text) else {
            column.has_small_integers |= is_small_integer(text);
            return false;
        };
        let evidence = &mut column.evidence[cell.kind() as usize];
        self.open -= usize::from(evidence.is_open());
        if cell.is_evidence() || cell.is_ambiguous() {
            evidence.add(cell.required_reading());
        }
        self.open += usize::from(evidence.is_open());
        if column.is_time && cell.is_evidence() {
            self.shared[cell.kind() as usize].add(cell.required_reading());
        }
        !cell.is_standard() || evidence.second
    }

    /// Returns a value in its standard form, if that is another one.
    fn normalize(&self, column: usize, text: &str, notices: &mut Notices) -> Option<String> {
        let column = self.columns.get(column)?.as_ref()?;
        let text = text.trim();
        let cell = column.parse(text)?;
        let own = column.evidence[cell.kind() as usize];
        let is_contradictory = own.first && own.second;
        if !cell.is_ambiguous() {
            // A contradiction may turn up after the ambiguous values were read.
            if is_contradictory && own.has_ambiguous && column.is_time {
                notices.ambiguous_column(
                    &column.name,
                    cell.kind().example(),
                    cell.kind().describe(Reading::First),
                );
            }
            return cell.standard_form(cell.required_reading().unwrap_or(Reading::First));
        }
        let inferred = match is_contradictory {
            true => None,
            false => own.unanimous().or(self.shared[cell.kind() as usize].unanimous()),
        };
        let reading = inferred.unwrap_or_else(|| {
            let (reading, is_safe) = match is_contradictory {
                true => (Reading::First, false),
                false => cell.default_reading(self.separator, column.has_small_integers),
            };
            if !is_safe && column.is_time {
                notices.ambiguous_column(&column.name, text, cell.kind().describe(reading));
            }
            reading
        });
        cell.standard_form(reading)
    }
}

fn is_small_integer(text: &str) -> bool {
    (1..=3).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Observes the rows ahead of a reader, each only once.
#[derive(Default)]
pub struct Lookahead {
    /// The offset in the input up to which rows were observed.
    observed_until: usize,
    /// Whether the limit was reached; from then on, rows are read with the evidence so far.
    is_exhausted: bool,
}

impl Lookahead {
    /// Observes rows from `from` on until no format is open. `observe` takes the first row of its
    /// bytes and returns its length. Returns `false` if the reader should wait for more input, which
    /// it does for up to `limit` bytes.
    pub(crate) fn resolve_pending(
        &mut self,
        formats: &mut ColumnFormats,
        chunk: Chunk<'_>,
        from: usize,
        limit: usize,
        mut observe: impl FnMut(&mut ColumnFormats, &[u8]) -> Option<usize>,
    ) -> bool {
        let mut at = from.max(self.observed_until.saturating_sub(chunk.before));
        while formats.open > 0 && !self.is_exhausted {
            let rest = chunk.bytes.get(at..).filter(|rest| !rest.is_empty());
            let length = rest.and_then(|rest| observe(formats, rest)).filter(|length| *length > 0);
            at += length.unwrap_or(0);
            self.observed_until = chunk.before + at;
            match length {
                Some(_) => self.is_exhausted = limit > 0 && at - from >= limit,
                None if chunk.bytes.len() < limit => return false,
                None => self.is_exhausted = true,
            }
        }
        true
    }
}
