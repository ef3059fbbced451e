//! Finds the objects of an input that may be spans, and the rule that applies to each.

use std::collections::HashMap;

use raftlens_formats::internal::format::MAX_DEPTH;
use raftlens_model::{Attribute, Value};

use crate::generic::key_words::Words;
use crate::mapping::resolve::{Object, Resolved, Scope};
use crate::mapping::rule::{ANY, Rule, TOP_LEVEL};

/// Keys of requests and configuration, which may have times but are not work.
const INPUT_KEYS: &[&str] = &[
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
/// Words in the keys that hold the steps of a run.
const STEPS: &[&str] =
    &["spans", "steps", "stages", "phases", "calls", "children", "nodes", "operations"];

/// An object that may be a span.
pub(super) struct Row<'a> {
    pub(super) entries: &'a [Attribute],
    /// Its key, if the enclosing object holds rows by name.
    pub(super) key: Option<&'a str>,
    /// The enclosing row, which always precedes it.
    pub(super) enclosing: Option<usize>,
    /// The index of its list.
    pub(super) list: usize,
    /// The index of the object that has the list.
    scope: Option<usize>,
}

/// All rows under the same key, anywhere in the input.
pub(super) struct List<'a> {
    /// The key; empty for the top-level rows.
    pub(super) key: &'a str,
    pub(super) rows: Vec<usize>,
}

/// The rows of an input, in document order.
pub(super) struct Rows<'a> {
    pub(super) rows: Vec<Row<'a>>,
    pub(super) lists: Vec<List<'a>>,
    list_indices: HashMap<&'a str, usize>,
    scopes: Vec<Scope<'a>>,
    rules: &'a [Rule],
}

/// The position of a value in the input's structure.
#[derive(Clone, Copy)]
struct Position<'a> {
    list: &'a str,
    enclosing: Option<usize>,
    scope: Option<usize>,
    depth: usize,
}

impl<'a> Rows<'a> {
    /// Collects the top-level objects, the objects in arrays, and those that `rules` select.
    pub(super) fn new(values: &'a [Value], rules: &'a [Rule]) -> Self {
        let (rows, lists, list_indices, scopes) = Default::default();
        let mut all = Rows { rows, lists, list_indices, scopes, rules };
        for value in values {
            all.add(value, None, Position { list: "", enclosing: None, scope: None, depth: 0 });
        }
        all
    }

    /// Applies to a row the first rule that selects and matches it; also returns the rule's index.
    pub(super) fn resolve(&self, row: &Row<'a>) -> Option<(usize, Resolved<'_>)> {
        let Row { entries, key, scope, .. } = *row;
        let object = Object { entries, key, scopes: &self.scopes, scope };
        let list = self.lists[row.list].key;
        let selects = |path: &String| match path.as_str() {
            TOP_LEVEL => list.is_empty(),
            ANY => !list.is_empty(),
            path => self.ends_at(path, list, scope),
        };
        let applies = |rule: &Rule| rule.paths.iter().any(selects) && rule.matches(&object);
        let index = self.rules.iter().position(applies)?;
        Some((index, self.rules[index].resolve(object)))
    }

    /// Returns whether `path` is a suffix of the keys that lead to `key` in `scope`.
    fn ends_at(&self, path: &str, key: &str, scope: Option<usize>) -> bool {
        let Some(outer) = path.strip_suffix(key) else { return false };
        match (outer.strip_suffix('.'), scope.map(|index| &self.scopes[index])) {
            (Some(outer), Some(scope)) => self.ends_at(outer, scope.key, scope.parent),
            _ => outer.is_empty(),
        }
    }

    fn add(&mut self, value: &'a Value, key: Option<&'a str>, position: Position<'a>) {
        let deeper = Position { depth: position.depth + 1, ..position };
        match value {
            _ if position.depth > MAX_DEPTH => {}
            Value::Array(values) => values.iter().for_each(|value| self.add(value, None, deeper)),
            Value::Map(entries) => {
                let Position { enclosing, scope, .. } = position;
                let list = *self.list_indices.entry(position.list).or_insert_with(|| {
                    self.lists.push(List { key: position.list, rows: Vec::new() });
                    self.lists.len() - 1
                });
                let row = self.rows.len();
                self.rows.push(Row { entries, key, enclosing, list, scope });
                self.lists[list].rows.push(row);
                self.descend(entries, Position { enclosing: Some(row), ..deeper });
            }
            _ => {}
        }
    }

    fn descend(&mut self, entries: &'a [Attribute], position: Position<'a>) {
        let scope = Some(self.scopes.len());
        self.scopes.push(Scope { entries, key: position.list, parent: position.scope });
        for Attribute { key, value } in entries {
            let position = Position { list: key, scope, depth: position.depth + 1, ..position };
            // Inputs and outputs may quote anything, so they count only if a rule names them.
            let is_quoted = || is_input_key(key) || matches!(&**key, "output" | "outputs");
            match value {
                Value::Array(_) | Value::Map(_) if position.depth > MAX_DEPTH => {}
                Value::Array(_) | Value::Map(_) if is_quoted() && !is_in_path(key, self.rules) => {}
                Value::Array(_) => self.add(value, None, position),
                Value::Map(inner) => self.add_object(value, inner, position),
                _ => {}
            }
        }
    }

    /// Adds an object outside of an array. It holds rows by name, is a row, or is an envelope.
    fn add_object(&mut self, value: &'a Value, entries: &'a [Attribute], position: Position<'a>) {
        let selects = |path: &String| self.ends_at(path, position.list, position.scope);
        let rules = || self.rules.iter().filter(|rule| rule.paths.iter().any(selects));
        let is_row =
            rules().any(|rule| rule.resolve(Object { entries, ..Object::default() }).has_times());
        let has_only_objects = entries.iter().all(|entry| matches!(entry.value, Value::Map(_)));
        if is_row {
            self.add(value, None, position);
        } else if has_only_objects && (holds_steps(position.list) || rules().next().is_some()) {
            entries.iter().for_each(|entry| self.add(&entry.value, Some(&entry.key), position));
        } else {
            self.descend(entries, position);
        }
    }
}

/// Returns whether the path of any rule passes through `key`.
pub(super) fn is_in_path(key: &str, rules: &[Rule]) -> bool {
    let mut paths = rules.iter().flat_map(|rule| &rule.paths);
    paths.any(|path| path == key || path.split('.').any(|segment| segment == key))
}

/// Returns whether a key holds the input or the configuration of a call.
pub(super) fn is_input_key(key: &str) -> bool {
    INPUT_KEYS.iter().any(|name| key.eq_ignore_ascii_case(name))
}

/// Returns whether a key marks its rows as the steps of the enclosing object.
pub(super) fn holds_steps(key: &str) -> bool {
    Words::new(key).has(STEPS)
}
