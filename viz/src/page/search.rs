//! Inverted index from span and process values to requests, used by the page's filter.

use foldhash::{HashMap, HashMapExt as _, HashSet, HashSetExt as _};
use raftlens_tracer::analysis::Place;
use raftlens_tracer::model::{ArcStr, Attribute, Span, Status, TraceSet, Value};
use raftlens_views::internal::jaeger_export::JaegerExport;

use super::content::Content;
use super::document::{KeyIndex, Values};
use super::overview::Rows;
use super::requests::{Batch, Request};
use super::values::{cell, text, truncate};
use crate::page::requests::span_indices;

/// Maximum index entries, to keep the browser responsive. Later entries are not searchable.
const MAX_ENTRIES: usize = 8_000_000;
/// Maximum number of distinct keys.
const MAX_KEYS: usize = 5_000;
/// Maximum text length; `viz/page/src/values.ts` truncates queries the same way.
const MAX_TEXT: usize = 200;

/// Builds the search index for the requests of `rows`.
pub(super) fn values(page: &Content, rows: &Rows<'_>) -> Values {
    let mut index = Index::default();
    let mut views = HashMap::new();
    for (row, request) in (0..).zip(&rows.requests) {
        index.row = row;
        if let Some(reason) = request.reason.as_ref().filter(|_| request.is_raft) {
            index.add_text("cause", &reason.cause);
            for place in &reason.at_fault {
                index.add_text("at_fault", &place_name(place));
            }
        }

        let Some(batch) = page.batch(request.batch).filter(|_| request.is_kept) else {
            request.values.iter().for_each(|(key, value)| index.add(key, value));
            continue;
        };
        index.add_spans(batch, request);
        // A read is displayed as its waits, which have their own names and values.
        if request.is_raft {
            let (indices, view) = views.entry(request.batch).or_insert_with(|| {
                let view = JaegerExport::from_retained(&batch.traces, &batch.analysis).traces;
                (span_indices(&view), view)
            });
            for span in indices
                .get(&request.trace_id)
                .into_iter()
                .flatten()
                .map(|at| &view.spans[*at as usize])
            {
                index.add_text("name", &span.name);
                let own =
                    span.attributes.iter().filter(|attribute| !attribute.key.starts_with("cause"));
                own.for_each(|attribute| index.add(&attribute.key, &attribute.value));
            }
        }
        for line in request.reason.iter().flat_map(|reason| &reason.evidence) {
            index.add_text("evidence", line);
        }
    }
    Values {
        version: page.version,
        keys: index.keys.into_iter().map(|entry| entry.index).collect(),
        left_out: index.omitted,
    }
}

/// Keeps only the keys that take few bytes, and counts the omitted ones.
pub(super) fn shrink_to(mut values: Values, max_bytes: usize) -> Values {
    values.keys.sort_by_key(bytes);
    let (mut sum, before) = (0, values.keys.len());
    values.keys.retain(|key| {
        sum += bytes(key);
        sum <= max_bytes
    });
    values.left_out += before - values.keys.len();
    values
}

/// Estimates a key's size in bytes.
pub(super) fn bytes(known: &KeyIndex) -> usize {
    known.text_bytes + known.key.len() + 4 * known.of.len() + 8 * known.values.len()
}

struct KeyBuilder {
    index: KeyIndex,
    value_ids: HashMap<String, u32>,
    /// The last row of each value, and of all.
    last_rows: Vec<u32>,
    last_row: u32,
}

#[derive(Default)]
struct Index {
    row: u32,
    key_indices: HashMap<ArcStr, usize>,
    keys: Vec<KeyBuilder>,
    entries: usize,
    omitted: usize,
}

impl Index {
    fn add_spans(&mut self, batch: &Batch, request: &Request) {
        let TraceSet { resources, .. } = &batch.traces;
        let mut processes = HashSet::new();
        for span in batch.spans_of(request.trace_id) {
            let Span { attributes, events, status, resource, .. } = span;
            self.add_all(attributes);
            for event in events {
                self.add_text("event", &event.name);
                self.add_all(&event.attributes);
            }
            if let Status::Error(message) = status
                && !message.is_empty()
            {
                self.add_text("error", message);
            }
            if let Some(process) = resources.get(*resource as usize)
                && processes.insert(*resource)
            {
                self.add_all(&process.attributes);
            }
        }
    }

    fn add_all(&mut self, attributes: &[Attribute]) {
        attributes.iter().for_each(|attribute| self.add(&attribute.key, &attribute.value));
    }

    fn add_text(&mut self, key: &'static str, text: &str) {
        self.add(&key.into(), &Value::Str(text.into()));
    }

    fn add(&mut self, key: &ArcStr, value: &Value) {
        let next = self.keys.len();
        let index = match self.key_indices.get(key) {
            Some(index) => *index,
            None if next >= MAX_KEYS => {
                self.omitted += 1;
                return;
            }
            None => {
                self.key_indices.insert(key.clone(), next);
                self.keys.push(KeyBuilder::new(key));
                next
            }
        };
        if self.entries >= MAX_ENTRIES {
            self.omitted += 1;
        } else if let Some(found) = self.keys.get_mut(index) {
            self.entries += usize::from(found.add(self.row, value));
        }
    }
}

impl KeyBuilder {
    fn new(key: &ArcStr) -> KeyBuilder {
        let known = KeyIndex { key: truncate(key, MAX_TEXT), ..KeyIndex::default() };
        KeyBuilder { index: known, value_ids: HashMap::new(), last_rows: Vec::new(), last_row: 0 }
    }

    /// Whether the row did not have the value yet.
    fn add(&mut self, row: u32, value: &Value) -> bool {
        let owned;
        let text_value = match value {
            Value::Str(text) => &**text,
            other => {
                owned = text(other, 0);
                &owned
            }
        };
        let number = match self.value_ids.get(text_value) {
            Some(number) => *number,
            None => {
                let number = self.index.values.len() as u32;
                let cell = cell(value, MAX_TEXT);
                self.index.text_bytes += text_value.len().min(MAX_TEXT);
                self.index.values.push(cell);
                self.value_ids.insert(text_value.to_owned(), number);
                self.last_rows.push(u32::MAX);
                number
            }
        };
        let Some(last) = self.last_rows.get_mut(number as usize) else { return false };
        if std::mem::replace(last, row) == row {
            return false;
        }
        self.index.rows.push(row - std::mem::replace(&mut self.last_row, row));
        self.index.of.push(number);
        true
    }
}

/// Returns the value of `at_fault` for a place. Like its lane, that of a link has both directions.
pub(super) fn place_name(place: &Place) -> String {
    match place.ends() {
        [from, to] => format!("{} <-> {}", from.min(to), from.max(to)),
        _ => place.to_string(),
    }
}
