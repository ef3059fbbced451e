//! Flattens spans that have some fields one level down, such as a request in a logger's `message`,
//! or times in `timing` or `metadata`.

use raftlens_formats::internal::format::{Record, key_matches};
use raftlens_model::{ArcStr, Attribute, Value};

/// Generic wrapper keys, which imply nothing about their content.
pub(super) const WRAPPERS: &[&str] = &[
    "message",
    "msg",
    "fields",
    "data",
    "payload",
    "info",
    "metadata",
    "request",
    "response",
    "timing",
    "timings",
    "time",
    "metrics",
    "meta",
    "stats",
    "performance",
    "details",
    "record",
];

/// Returns an object's entries followed by those of its wrappers, or `None` if it has no wrappers.
/// A nameless object is named after its `key`.
pub(super) fn unwrapped(entries: &[Attribute], key: Option<&ArcStr>) -> Option<Vec<Attribute>> {
    entries.iter().find_map(inside)?;
    // Keep the emptied message, which still identifies a log line.
    let emptied = |entry: &Attribute| match inside(entry) {
        Some(_) => Attribute { key: entry.key.clone(), value: Value::Str(ArcStr::default()) },
        None => entry.clone(),
    };
    let inner = entries.iter().filter_map(inside).flatten().cloned();
    let mut all: Vec<Attribute> = entries.iter().map(emptied).chain(inner).collect();
    if let Some(key) = key.filter(|_| Record::new(&all).name().is_none()) {
        all.push(Attribute { key: "name".into(), value: Value::Str(key.clone()) });
    }
    Some(all)
}

fn inside(entry: &Attribute) -> Option<&[Attribute]> {
    let Value::Map(inner) = &entry.value else { return None };
    is_wrapper(&entry.key).then_some(inner.as_slice())
}

/// Returns whether a key is a generic wrapper.
pub(super) fn is_wrapper(key: &str) -> bool {
    WRAPPERS.iter().any(|name| key_matches(key, name))
}
