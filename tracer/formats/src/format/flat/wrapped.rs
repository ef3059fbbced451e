//! Spans that have some of their fields one level down: a logger has the request in `message`, and others have
//! the times in `timing` or `metadata`.

use super::record::{Record, is_called};
use super::request_names::name_of;
use raftlens_model::{ArcStr, Attribute, Value};

/// Keys that say nothing of what is below them.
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

/// The entries of an object with those of its wrappers behind them; `None` if it has none. What has no name
/// takes that of the `key` that it stands under.
pub(super) fn unwrapped(entries: &[Attribute], key: Option<&ArcStr>) -> Option<Vec<Attribute>> {
    entries.iter().find_map(inside)?;
    // That there is a message still tells a line of a log.
    let emptied = |it: &Attribute| match inside(it) {
        Some(_) => Attribute { key: it.key.clone(), value: Value::Str(ArcStr::default()) },
        None => it.clone(),
    };
    let inner = entries.iter().filter_map(inside).flatten().cloned();
    let mut all: Vec<Attribute> = entries.iter().map(emptied).chain(inner).collect();
    if let Some(key) = key.filter(|_| name_of(&Record::new(&all)).is_none()) {
        all.push(Attribute { key: "name".into(), value: Value::Str(key.clone()) });
    }
    Some(all)
}

fn inside(entry: &Attribute) -> Option<&[Attribute]> {
    let Value::Map(inner) = &entry.value else { return None };
    is_wrapper(&entry.key).then_some(inner.as_slice())
}

/// Whether a key says nothing of what is below it.
pub(super) fn is_wrapper(key: &str) -> bool {
    WRAPPERS.iter().any(|name| is_called(key, name))
}
