//! Looks up an object's fields by normalized name, so that `trace_id`, `traceID`, `TraceId` and
//! `context: { trace_id }` are equivalent.

use std::cell::Cell;

use raftlens_model::{Attribute, Value};

use super::names::{NAME, SPAN_ID, URL_KEYS};
use super::values::{in_union, url_path};
use crate::format::parse::keys::normalize_key;
use crate::format::parse::scalars::text_of;

/// Maximum depth searched for fields.
const MAX_DEPTH: usize = 4;

/// A value in an object, at any depth.
pub struct RecordField<'a> {
    /// The normalized path: lowercase keys without separators, joined by dots.
    pub path: String,
    /// The last key, in its original spelling.
    key: &'a str,
    pub value: &'a Value,
    /// Index of the top-level entry that contains it.
    entry: usize,
}

/// The fields of an object.
pub struct Record<'a> {
    entries: &'a [Attribute],
    fields: Vec<RecordField<'a>>,
    /// Union of the [marks](mark) of all fields: a one-word Bloom filter, since most lookups miss.
    marks: u64,
    /// Whether each entry was used by a successful lookup.
    is_used: Vec<Cell<bool>>,
}

impl<'a> Record<'a> {
    pub fn new(entries: &'a [Attribute]) -> Self {
        let mut fields = Vec::new();
        // A key with a leading underscore is database metadata, and ranks after a field of the same
        // name.
        let is_metadata = |entry: &Attribute| entry.key.starts_with('_');
        for is_last in [false, true] {
            let next =
                entries.iter().enumerate().filter(|(_, entry)| is_metadata(entry) == is_last);
            for (entry, attribute) in next {
                add(&mut fields, normalize_key(&attribute.key), attribute, (entry, 1));
            }
        }
        let marks = fields.iter().fold(0, |marks, field| marks | mark(&field.path));
        Record { entries, fields, marks, is_used: vec![Cell::new(false); entries.len()] }
    }

    fn find(&self, path: &str) -> Option<&RecordField<'a>> {
        let may_be_there = self.marks & mark(path) != 0;
        may_be_there.then(|| self.fields.iter().find(|field| field.path == path))?
    }

    /// Returns all fields without marking them as used.
    pub fn fields(&self) -> &[RecordField<'a>] {
        &self.fields
    }

    /// The object itself.
    pub fn entries(&self) -> &'a [Attribute] {
        self.entries
    }

    /// Returns a field's name as it is spelled in the file.
    pub fn spelling(&self, field: &RecordField<'a>) -> String {
        match self.entries.get(field.entry).filter(|entry| !std::ptr::eq(&entry.value, field.value))
        {
            Some(enclosing) => format!("{}.{}", enclosing.key, field.key),
            None => field.key.to_owned(),
        }
    }

    /// Whether there is a field of this name.
    pub fn has(&self, path: &str) -> bool {
        self.find(path).is_some()
    }

    /// Returns a field's value without marking it as used, so its entry is kept.
    pub fn peek(&self, path: &str) -> Option<&'a Value> {
        self.find(path).map(|field| field.value)
    }

    /// Marks the entry that has this field as used, so that it does not become an attribute.
    pub fn mark_used(&self, path: &str) {
        self.first(&[path], Some);
    }

    /// Returns whether there is a span id under any of its names.
    pub fn has_span_id(&self) -> bool {
        SPAN_ID.iter().any(|path| self.has(path))
    }

    /// Returns the name, or else the method and the path of a request: `GET /cart`.
    pub fn name(&self) -> Option<String> {
        self.text(NAME).or_else(|| {
            let url = self.text(URL_KEYS)?;
            let method = self.text(&["method", "httpmethod"]);
            Some(method.map_or_else(String::new, |method| format!("{method} ")) + url_path(&url))
        })
    }

    /// Returns whether any field's path satisfies the predicate.
    pub fn has_path(&self, predicate: impl Fn(&str) -> bool) -> bool {
        self.fields.iter().any(|field| predicate(&field.path))
    }

    /// Returns the first of `paths` that is present and that `read` can parse.
    pub fn first<T>(&self, paths: &[&str], read: impl Fn(&'a Value) -> Option<T>) -> Option<T> {
        paths.iter().find_map(|path| {
            let field = self.find(path)?;
            let found = read_single(field.value, &read)?;
            self.is_used[field.entry].set(true);
            Some(found)
        })
    }

    /// Returns whether any of `paths` satisfies the predicate, without marking it as used.
    pub fn sees(&self, paths: &[&str], predicate: impl Fn(&'a Value) -> bool) -> bool {
        paths.iter().filter_map(|path| self.find(path)).any(|field| predicate(field.value))
    }

    /// Returns the first field whose path `choose` accepts and that `read` can parse.
    pub fn find_by_path<P: Copy, T>(
        &self,
        choose: impl Fn(&str) -> Option<P>,
        read: impl Fn(&'a Value, P) -> Option<T>,
    ) -> Option<T> {
        self.fields.iter().find_map(|field| {
            let chosen = choose(&field.path)?;
            let found = read_single(field.value, |value| read(value, chosen))?;
            self.is_used[field.entry].set(true);
            Some(found)
        })
    }

    /// Returns the first non-empty string among `paths`; a number is converted to its digits.
    pub fn text(&self, paths: &[&str]) -> Option<String> {
        self.first(paths, text_of).filter(|text| !text.is_empty())
    }

    /// Returns the entries that no lookup has used.
    pub fn rest(&self) -> impl Iterator<Item = &'a Attribute> {
        self.entries
            .iter()
            .zip(&self.is_used)
            .filter(|(_, is_used)| !is_used.get())
            .map(|(entry, _)| entry)
    }
}

/// Hashes a path to one of 64 bits, by its length and its first and last byte.
fn mark(path: &str) -> u64 {
    let character = |character: Option<&u8>| character.copied().map_or(0, usize::from);
    let bytes = path.as_bytes();
    1 << ((bytes.len() * 5 + character(bytes.first()) + 3 * character(bytes.last())) % 64)
}

/// Applies `read` to a value, or to the only element of an array, as Elasticsearch returns for
/// `fields`.
pub fn read_single<'a, T>(value: &'a Value, read: impl Fn(&'a Value) -> Option<T>) -> Option<T> {
    let only = || match value {
        Value::Array(values) if values.len() == 1 => read(&values[0]),
        _ => in_union(value).and_then(&read),
    };
    read(value).or_else(only)
}

fn add<'a>(
    fields: &mut Vec<RecordField<'a>>,
    path: String,
    Attribute { key, value }: &'a Attribute,
    (entry, depth): (usize, usize),
) {
    if let Value::Map(inner) = value
        && depth < MAX_DEPTH
    {
        for attribute in inner.iter() {
            let path = format!("{path}.{}", normalize_key(&attribute.key));
            add(fields, path, attribute, (entry, depth + 1));
        }
    }
    fields.push(RecordField { path, key, value, entry });
}
