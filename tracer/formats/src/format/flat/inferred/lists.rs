//! The objects of an input, sorted into lists of those that are alike.

use std::collections::HashMap;

use crate::format::flat::MAX_DEPTH;
use crate::format::flat::key_words::Words;
use raftlens_model::{Attribute, Value};

/// What is asked for and how things are set up has times, too, but took none.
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
/// What the parts of one run are called.
const PARTS: &[&str] =
    &["spans", "steps", "stages", "phases", "calls", "children", "nodes", "operations"];
/// More than spans have, and than can be compared with one another in no time.
const MAX_COLUMNS: usize = 256;

/// An object that may be a span.
pub(super) struct Row<'a> {
    pub(super) entries: &'a [Attribute],
    /// The key that it stands under, where an object holds such rows by their names.
    pub(super) key: Option<&'a str>,
    /// The row that it stands in, which is an earlier one.
    pub(super) around: Option<usize>,
    /// The index of its list.
    pub(super) list: usize,
}

/// A field of the rows of a list, at their top or one level down.
pub(super) struct Column<'a> {
    pub(super) outer: Option<&'a str>,
    pub(super) key: &'a str,
    pub(super) words: Words,
    /// By the indices of the rows that have it, rising.
    pub(super) cells: Vec<(usize, &'a Value)>,
}

impl<'a> Column<'a> {
    /// Its value in a row.
    pub(super) fn of(&self, row: usize) -> Option<&'a Value> {
        let at = self.cells.binary_search_by_key(&row, |it| it.0).ok()?;
        Some(self.cells[at].1)
    }

    /// Whether most of its values are as `is_it` says.
    pub(super) fn mostly(&self, is_it: impl Fn(&Value) -> bool) -> bool {
        2 * self.cells.iter().filter(|it| is_it(it.1)).count() > self.cells.len()
    }

    /// Its name as people find it in their file.
    pub(super) fn spelling(&self) -> String {
        self.outer.map_or_else(|| self.key.to_owned(), |outer| format!("{outer}.{}", self.key))
    }
}

/// All rows that stand under one key, anywhere.
#[derive(Default)]
pub(super) struct List<'a> {
    /// Whether its key says that they are the parts of what is around them.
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
            self.columns.push(Column { outer, key, words: Words::of(key), cells: Vec::new() });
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

/// Where a value stands.
#[derive(Clone, Copy)]
struct Place<'a> {
    list: &'a str,
    around: Option<usize>,
    depth: usize,
}

impl<'a> Lists<'a> {
    pub(super) fn of(values: &'a [Value]) -> Self {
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
            Value::Array(values) => values.iter().for_each(|it| self.add(it, None, deeper)),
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
            let has_parts = Words::of(place.list).has(PARTS);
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
                inner.iter().for_each(|it| list.add(row, Some(&entry.key), it));
            }
        }
        row
    }

    fn look_inside(&mut self, entries: &'a [Attribute], place: Place<'a>) {
        for entry in entries {
            let place = Place { list: &entry.key, depth: place.depth + 1, ..place };
            // What was answered may quote anything.
            let is_other = is_asked(&entry.key) || matches!(&*entry.key, "output" | "outputs");
            match &entry.value {
                _ if place.depth > MAX_DEPTH || is_other => {}
                Value::Array(_) => self.add(&entry.value, None, place),
                Value::Map(inner) if holds_rows(&entry.key, inner) => {
                    inner.iter().for_each(|it| self.add(&it.value, Some(&it.key), place));
                }
                Value::Map(inner) => self.look_inside(inner, place),
                _ => {}
            }
        }
    }
}

fn is_asked(key: &str) -> bool {
    ASKED.iter().any(|it| key.eq_ignore_ascii_case(it))
}

/// Whether an object has the parts of a run, each under its name.
fn holds_rows(key: &str, entries: &[Attribute]) -> bool {
    entries.iter().all(|it| matches!(it.value, Value::Map(_))) && Words::of(key).has(PARTS)
}
