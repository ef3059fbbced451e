//! Groups the objects of an input into lists of similar rows.

use std::collections::HashMap;

use crate::format::flat::MAX_DEPTH;
use crate::format::flat::key_words::Words;
use raftlens_model::{Attribute, Value};

/// Keys of requests and configuration, which may have times but are not work.
const ASKED: &[&str] = &[
    "input",
    "inputs",
    "params",
    "parameters",
    "args",
    "arguments",
    "config",
    "options",
    "settings",
    "budget",
];
/// Keys that hold the parts of a run.
const PARTS: &[&str] =
    &["spans", "steps", "stages", "phases", "calls", "children", "nodes", "operations"];
/// Maximum number of columns: more than spans have, and few enough to compare pairwise.
const MAX_COLUMNS: usize = 256;

/// An object that may be a span.
pub(super) struct Row<'a> {
    pub(super) entries: &'a [Attribute],
    /// Its key, if the enclosing object holds rows by name.
    pub(super) key: Option<&'a str>,
    /// The enclosing row, which always precedes it.
    pub(super) around: Option<usize>,
    /// The index of its list.
    pub(super) list: usize,
}

/// A field of the rows of a list, at their top or one level down.
pub(super) struct Column<'a> {
    pub(super) outer: Option<&'a str>,
    pub(super) key: &'a str,
    pub(super) words: Words,
    /// Its values with their row indices, ascending.
    pub(super) cells: Vec<(usize, &'a Value)>,
}

impl<'a> Column<'a> {
    /// Its value in a row.
    pub(super) fn value_at(&self, row: usize) -> Option<&'a Value> {
        let at = self.cells.binary_search_by_key(&row, |cell| cell.0).ok()?;
        Some(self.cells[at].1)
    }

    /// Returns whether most of its values satisfy the predicate.
    pub(super) fn mostly(&self, predicate: impl Fn(&Value) -> bool) -> bool {
        2 * self.cells.iter().filter(|cell| predicate(cell.1)).count() > self.cells.len()
    }

    /// Returns its name as it is spelled in the file.
    pub(super) fn spelling(&self) -> String {
        self.outer.map_or_else(|| self.key.to_owned(), |outer| format!("{outer}.{}", self.key))
    }
}

/// All rows under the same key, anywhere in the input.
#[derive(Default)]
pub(super) struct List<'a> {
    /// Whether its key marks the rows as parts of the enclosing object.
    pub(super) has_parts: bool,
    pub(super) rows: Vec<usize>,
    pub(super) columns: Vec<Column<'a>>,
    places: HashMap<(Option<&'a str>, &'a str), usize>,
}

impl<'a> List<'a> {
    fn add(&mut self, row: usize, outer: Option<&'a str>, entry: &'a Attribute) {
        let (key, next) = (&*entry.key, self.columns.len());
        let is_new = !self.places.contains_key(&(outer, key));
        if entry.value.as_str() == Some("") || is_new && next == MAX_COLUMNS {
            return;
        }
        if is_new {
            self.columns.push(Column { outer, key, words: Words::new(key), cells: Vec::new() });
        }
        let place = *self.places.entry((outer, key)).or_insert(next);
        self.columns[place].cells.push((row, &entry.value));
    }
}

/// The rows and lists of an input.
#[derive(Default)]
pub(super) struct Lists<'a> {
    pub(super) rows: Vec<Row<'a>>,
    pub(super) lists: Vec<List<'a>>,
    places: HashMap<&'a str, usize>,
}

/// The position of a value in the input's structure.
#[derive(Clone, Copy)]
struct Place<'a> {
    list: &'a str,
    around: Option<usize>,
    depth: usize,
}

impl<'a> Lists<'a> {
    pub(super) fn new(values: &'a [Value]) -> Self {
        let mut all = Lists::default();
        for value in values {
            all.add(value, None, Place { list: "", around: None, depth: 0 });
        }
        all
    }

    fn add(&mut self, value: &'a Value, key: Option<&'a str>, place: Place<'a>) {
        let deeper = Place { depth: place.depth + 1, ..place };
        match value {
            _ if place.depth > MAX_DEPTH => {}
            Value::Array(values) => values.iter().for_each(|value| self.add(value, None, deeper)),
            Value::Map(entries) => {
                let around = Some(self.add_row(entries, key, place));
                self.look_inside(entries, Place { around, ..deeper });
            }
            _ => {}
        }
    }

    fn add_row(
        &mut self,
        entries: &'a [Attribute],
        key: Option<&'a str>,
        place: Place<'a>,
    ) -> usize {
        let list = *self.places.entry(place.list).or_insert_with(|| {
            let has_parts = Words::new(place.list).has(PARTS);
            self.lists.push(List { has_parts, ..List::default() });
            self.lists.len() - 1
        });
        let row = self.rows.len();
        self.rows.push(Row { entries, key, around: place.around, list });
        let list = &mut self.lists[list];
        list.rows.push(row);
        for entry in entries {
            list.add(row, None, entry);
            if let Value::Map(inner) = &entry.value
                && !is_asked(&entry.key)
            {
                inner.iter().for_each(|attribute| list.add(row, Some(&entry.key), attribute));
            }
        }
        row
    }

    fn look_inside(&mut self, entries: &'a [Attribute], place: Place<'a>) {
        for entry in entries {
            let place = Place { list: &entry.key, depth: place.depth + 1, ..place };
            // Outputs may quote anything.
            let is_other = is_asked(&entry.key) || matches!(&*entry.key, "output" | "outputs");
            match &entry.value {
                _ if place.depth > MAX_DEPTH || is_other => {}
                Value::Array(_) => self.add(&entry.value, None, place),
                Value::Map(inner) if holds_rows(&entry.key, inner) => {
                    inner.iter().for_each(|entry| self.add(&entry.value, Some(&entry.key), place));
                }
                Value::Map(inner) => self.look_inside(inner, place),
                _ => {}
            }
        }
    }
}

fn is_asked(key: &str) -> bool {
    ASKED.iter().any(|name| key.eq_ignore_ascii_case(name))
}

/// Whether an object has the parts of a run, each under its name.
fn holds_rows(key: &str, entries: &[Attribute]) -> bool {
    entries.iter().all(|entry| matches!(entry.value, Value::Map(_))) && Words::new(key).has(PARTS)
}
