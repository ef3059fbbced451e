//! Recognizes the fields of a span or an enclosing object that contain child spans.

use raftlens_formats::internal::format::{END, Record, SPAN_ID, START, key_matches, names_time};
use raftlens_model::{Attribute, Value, find};

use super::durations::{has_explicit_unit, names_duration};
use super::request_names::step_name;
use super::span_times::begins;

/// Returns whether a span's field holds its children.
pub(super) fn is_child_list_key(key: &str) -> bool {
    ["subsegments", "children", "spans", "childspans", "subspans"]
        .iter()
        .any(|name| key_matches(key, name))
}

/// Like `is_child_list_key`, but also accepts keys named after a program's units of work.
pub(super) fn holds_children(entry: &Attribute) -> bool {
    is_child_list_key(&entry.key) || holds_steps(entry) || holds_nested_spans(entry)
}

/// Returns whether a field holds a root span, or deeply nested spans.
pub(super) fn holds_nested_spans(entry: &Attribute) -> bool {
    /// Span fields that may quote other spans.
    const QUOTING: [&str; 12] = [
        "attributes",
        "resource",
        "context",
        "contexts",
        "tags",
        "links",
        "references",
        "events",
        "input",
        "inputs",
        "output",
        "outputs",
    ];
    const DEPTH: usize = 4;
    if !matches!(entry.value, Value::Map(_) | Value::Array(_)) || entry.key.starts_with("parent") {
        return false;
    }
    let is_one_of = |names: &[&str]| names.iter().any(|name| key_matches(&entry.key, name));
    is_one_of(&["root", "rootspan"]) && has_times(&entry.value)
        || !is_one_of(&QUOTING) && !is_span(&entry.value) && has_span(&entry.value, DEPTH)
}

fn is_span(value: &Value) -> bool {
    let Value::Map(entries) = value else { return false };
    // Next to `start_timestamp`, the end may have any name.
    entries.iter().any(|entry| key_matches(&entry.key, "spanid"))
        && (has_times(value) || find(entries, "start_timestamp").is_some())
}

fn has_span(value: &Value, depth: usize) -> bool {
    let is_inside = |inner: &Value| depth > 0 && (is_span(inner) || has_span(inner, depth - 1));
    match value {
        Value::Map(entries) => entries.iter().any(|entry| is_inside(&entry.value)),
        Value::Array(values) => values.iter().take(8).any(is_inside),
        _ => false,
    }
}

/// Returns whether an object's steps do not reference each other, so that only the object groups
/// them.
pub(super) fn holds_bare_steps(entries: &[Attribute]) -> bool {
    let is_bare = |part: &Value| {
        let Value::Map(fields) = part else { return false };
        let record = Record::new(fields);
        // An unnamed object with times may be the transit time between two spans.
        record.name().or_else(|| step_name(&record)).is_some()
            && !record.has_path(|path| path.starts_with("parent"))
            && !fields.iter().any(holds_children)
            && if has_times(part) {
                !SPAN_ID.iter().any(|name| record.has(name))
            } else {
                has_explicit_unit(&record)
            }
    };
    entries.iter().filter(|entry| holds_children(entry)).any(|entry| {
        matches!(&entry.value, Value::Array(parts) if !parts.is_empty() && parts.iter().take(8).all(is_bare))
    })
}

/// Returns whether a field has events, some of them with a duration.
pub(super) fn holds_timed_events(entry: &Attribute) -> bool {
    key_matches(&entry.key, "events")
        && matches!(&entry.value, Value::Array(events) if events.iter().take(8).any(has_times))
}

/// Returns whether an object has children with timestamps.
pub(super) fn holds_dated(entries: &[Attribute]) -> bool {
    entries.iter().filter(|entry| holds_children(entry)).any(|entry| match &entry.value {
        Value::Array(parts) => parts.first().is_some_and(has_times),
        value => has_times(value),
    })
}

/// Returns whether a field, under any name, holds units of work: the jobs of a build, the steps of
/// a job, the runs of an agent. Span events, by contrast, have one timestamp each or belong to the
/// span.
pub(super) fn holds_steps(entry: &Attribute) -> bool {
    const SPAN_KEYS: [&str; 7] =
        ["events", "logs", "links", "references", "annotations", "tags", "attributes"];
    let Value::Array(parts) = &entry.value else { return false };
    let is_other =
        SPAN_KEYS.iter().any(|name| key_matches(&entry.key, name)) || is_child_list_key(&entry.key);
    // Without start times, only the key distinguishes such a list from a list of totals.
    const STEP_KEYS: [&str; 7] =
        ["steps", "stages", "phases", "calls", "agents", "nodes", "operations"];
    let has_duration =
        |part: &Value| matches!(part, Value::Map(part) if has_explicit_unit(&Record::new(part)));
    let are_steps = || {
        STEP_KEYS.iter().any(|name| key_matches(&entry.key, name))
            && parts.iter().take(4).any(has_duration)
    };
    let is_begun = |part: &Value| matches!(part, Value::Map(part) if begins(&Record::new(part)));
    let is_other =
        is_other && !(key_matches(&entry.key, "events") && parts.first().is_some_and(is_begun));
    !is_other && (parts.first().is_some_and(has_times) || are_steps())
}

/// Returns whether an object has a start, and an end or a duration.
pub(super) fn has_times(value: &Value) -> bool {
    let Value::Map(entries) = value else { return false };
    let record = Record::new(entries);
    let has = |names: &[&str]| record.has_path(|path| names_time(path, names));
    has(START) && (has(END) || record.has_path(names_duration))
}

/// Whether an object has a list of objects that stand for spans.
pub(super) fn holds_spans(entries: &[Attribute]) -> bool {
    entries.iter().any(|entry| holds_children(entry) && is_list_of_objects(&entry.value))
}

fn is_list_of_objects(value: &Value) -> bool {
    matches!(value, Value::Array(values) if matches!(values.first(), Some(Value::Map(_))))
}
