//! Fields of a span, or of an object around spans, that hold what it called.

use super::durations::{names_duration, says_unit};
use super::names::{END, SPAN_ID, START, names_time};
use super::record::{Record, is_called};
use super::request_names::{name_of, of_step};
use super::span_times::begins;
use raftlens_model::{Attribute, Value, find};

/// Whether a field of a span holds those that it called.
pub(super) fn is_of_spans(key: &str) -> bool {
    ["subsegments", "children", "spans", "childspans", "subspans"]
        .iter()
        .any(|it| is_called(key, it))
}

/// The same, also where they have the name of what a program does.
pub(super) fn holds_callees(it: &Attribute) -> bool {
    is_of_spans(&it.key) || holds_steps(it) || holds_further_down(it)
}

/// Whether a field has the root of a trace, or spans somewhere inside, as Sentry's API has among other things.
pub(super) fn holds_further_down(it: &Attribute) -> bool {
    /// What belongs to a span may quote others.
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
    if !matches!(it.value, Value::Map(_) | Value::Array(_)) || it.key.starts_with("parent") {
        return false;
    }
    let is_one_of = |names: &[&str]| names.iter().any(|name| is_called(&it.key, name));
    is_one_of(&["root", "rootspan"]) && has_times(&it.value)
        || !is_one_of(&QUOTING) && !is_span(&it.value) && has_span(&it.value, DEPTH)
}

fn is_span(value: &Value) -> bool {
    let Value::Map(entries) = value else { return false };
    // Sentry's have a `timestamp` for their end.
    entries.iter().any(|it| is_called(&it.key, "spanid"))
        && (has_times(value) || find(entries, "start_timestamp").is_some())
}

fn has_span(value: &Value, depth: usize) -> bool {
    let is_inside = |inner: &Value| depth > 0 && (is_span(inner) || has_span(inner, depth - 1));
    match value {
        Value::Map(entries) => entries.iter().any(|it| is_inside(&it.value)),
        Value::Array(values) => values.iter().take(8).any(is_inside),
        _ => false,
    }
}

/// Whether the steps of an object say nothing of each other, so that only it holds them together.
pub(super) fn holds_bare_steps(entries: &[Attribute]) -> bool {
    let is_bare = |part: &Value| {
        let Value::Map(fields) = part else { return false };
        let record = Record::new(fields);
        // What has times and no name may be the way between two spans.
        name_of(&record).or_else(|| of_step(&record)).is_some()
            && !record.has_path(|path| path.starts_with("parent"))
            && !fields.iter().any(holds_callees)
            && if has_times(part) {
                !SPAN_ID.iter().any(|it| record.has(it))
            } else {
                says_unit(&record)
            }
    };
    entries.iter().filter(|it| holds_callees(it)).any(|it| {
        matches!(&it.value, Value::Array(parts) if !parts.is_empty() && parts.iter().take(8).all(is_bare))
    })
}

/// Whether a field has events of which some took time.
pub(super) fn holds_timed_events(it: &Attribute) -> bool {
    is_called(&it.key, "events")
        && matches!(&it.value, Value::Array(events) if events.iter().take(8).any(has_times))
}

/// Whether an object has callees that say when they ran.
pub(super) fn holds_dated(entries: &[Attribute]) -> bool {
    entries.iter().filter(|it| holds_callees(it)).any(|it| match &it.value {
        Value::Array(parts) => parts.first().is_some_and(has_times),
        value => has_times(value),
    })
}

/// Whether a field has what somebody did, whatever it is called: the jobs of a build, the steps of a job, the runs
/// of an agent. What happens in a span has one time each, or belongs to it.
pub(super) fn holds_steps(it: &Attribute) -> bool {
    const OF_SPAN: [&str; 7] =
        ["events", "logs", "links", "references", "annotations", "tags", "attributes"];
    let Value::Array(parts) = &it.value else { return false };
    let is_other = OF_SPAN.iter().any(|name| is_called(&it.key, name)) || is_of_spans(&it.key);
    // Without starts, only its name tells such a list from one of sums.
    const OF_STEPS: [&str; 7] =
        ["steps", "stages", "phases", "calls", "agents", "nodes", "operations"];
    let has_lasted =
        |part: &Value| matches!(part, Value::Map(part) if says_unit(&Record::new(part)));
    let are_steps = || {
        OF_STEPS.iter().any(|name| is_called(&it.key, name)) && parts.iter().take(4).any(has_lasted)
    };
    let is_begun = |part: &Value| matches!(part, Value::Map(part) if begins(&Record::new(part)));
    let is_other =
        is_other && !(is_called(&it.key, "events") && parts.first().is_some_and(is_begun));
    !is_other && (parts.first().is_some_and(has_times) || are_steps())
}

/// Whether an object says when it began, and when it ended or how long it took.
pub(super) fn has_times(value: &Value) -> bool {
    let Value::Map(entries) = value else { return false };
    let record = Record::new(entries);
    let has = |names: &[&str]| record.has_path(|path| names_time(path, names));
    has(START) && (has(END) || record.has_path(names_duration))
}

/// Whether an object has a list of objects that stand for spans.
pub(super) fn holds_spans(entries: &[Attribute]) -> bool {
    entries.iter().any(|it| holds_callees(it) && is_list_of_objects(&it.value))
        || is_trace_of_langfuse(entries)
}

fn is_list_of_objects(value: &Value) -> bool {
    matches!(value, Value::Array(values) if matches!(values.first(), Some(Value::Map(_))))
}

/// Langfuse's traces have a name and a duration, and repeat what the first of their observations says.
pub(super) fn is_trace_of_langfuse(entries: &[Attribute]) -> bool {
    let is_it = |it: &Attribute| it.key.eq_ignore_ascii_case("observations");
    entries.iter().any(|it| is_it(it) && is_list_of_objects(&it.value))
}
