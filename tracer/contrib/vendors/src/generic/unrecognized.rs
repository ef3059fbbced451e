//! Reports unused fields that look like a failure, a parent or a child span, since the alias tables
//! can never be complete. Nothing here modifies a span.

use raftlens_formats::internal::format::{
    Builder, Meaning, Reference, Relation, integer, key_matches, normalize_key, outcome, timestamp,
};
use raftlens_model::{Attribute, Span, Value};

use super::children::holds_children;
use super::status::indicates_failure;
use super::wrapped::is_wrapper;

/// Maximum nesting depth and number of array elements inspected.
const MAX_DEPTH: usize = 6;
const MAX_ITEMS: usize = 32;

/// Fields that describe the request, its sender or its context rather than its outcome.
const FOREIGN_KEYS: &[&str] = &[
    "input",
    "inputs",
    "args",
    "arguments",
    "params",
    "parameters",
    "prompt",
    "messages",
    "config",
    "options",
    "tools",
    "schema",
    "headers",
    "resource",
    "process",
    "links",
    "parent",
];

/// Returns whether the predicate accepts any nested key and value. If so, `path` holds the keys
/// that lead to it.
fn find_inside<'a>(
    entries: &'a [Attribute],
    path: &mut Vec<&'a str>,
    predicate: &mut dyn FnMut(&[&str], &Value) -> bool,
) -> bool {
    entries.iter().any(|entry| {
        let is_leaf = !matches!(entry.value, Value::Map(_) | Value::Array(_));
        let is_other = || FOREIGN_KEYS.iter().any(|name| key_matches(&entry.key, name));
        if !is_leaf && (is_other() || path.is_empty() && holds_children(entry)) {
            return false;
        }
        path.push(&entry.key);
        let items = match &entry.value {
            Value::Array(items) => &items[..items.len().min(MAX_ITEMS)],
            _ => &[],
        };
        let is_found = [&entry.value].into_iter().chain(items).any(|value| {
            predicate(path, value)
                || path.len() < MAX_DEPTH
                    && matches!(value, Value::Map(inner) if find_inside(inner, path, predicate))
        });
        if !is_found {
            path.pop();
        }
        is_found
    })
}

/// Returns the path of the first field that the predicate accepts.
fn field_inside(
    entries: &[Attribute],
    mut predicate: impl FnMut(&[&str], &Value) -> bool,
) -> Option<String> {
    let mut path = Vec::new();
    find_inside(entries, &mut path, &mut predicate).then(|| path.join("."))
}

/// Returns the field or span attribute that looks like an unrecognized failure.
pub(super) fn unrecognized_failure(entries: &[Attribute], span: &Span) -> Option<String> {
    let predicate = |path: &[&str], value: &Value| {
        // Values deep in an output are payload and may be about anything.
        let is_answered = path.len() > 2 && path.iter().any(|key| key.starts_with("output"));
        !is_answered && path.last().is_some_and(|key| looks_like_failure(key, value))
    };
    // For an array of key-value pairs, only the resulting attributes have the keys.
    let has_lists = entries.iter().any(|entry| matches!(entry.value, Value::Array(_)));
    let of_pairs = || has_lists.then(|| field_inside(&span.attributes, predicate)).flatten();
    field_inside(entries, predicate).or_else(of_pairs)
}

fn looks_like_failure(key: &str, value: &Value) -> bool {
    const WORDS: [&str; 6] = ["error", "fail", "exception", "fault", "panic", "crash"];
    /// `on_error`, `default`, `max_failures` and `fail_fast` are settings.
    const SETTINGS: [&str; 10] = [
        "onerror", "onfail", "default", "max", "allow", "ignore", "fast", "expect", "rate", "over",
    ];
    /// Names and queries may contain any word.
    const NAMES: [&str; 5] = ["name", "operation", "operationname", "query", "key"];
    let key = normalize_key(key);
    let last = key.rsplit('.').next().unwrap_or(&key);
    let has_any = |words: &[&str]| has_word(&key, words);
    let is_word = |text: &str| {
        const MAX_CHARS: usize = 24;
        text.len() <= MAX_CHARS && !text.contains([' ', '/']) && outcome::ends_with_failure(text)
    };
    // A float is a measurement, and the elements of objects and arrays are checked individually.
    let is_flagged = !matches!(value, Value::Double(_) | Value::Array(_) | Value::Map(_));
    let looks_so = is_flagged && has_any(&WORDS) && outcome::is_fault(value)
        || indicates_failure(last, value)
        || !NAMES.contains(&last) && value.as_str().is_some_and(is_word);
    looks_so && !has_any(&SETTINGS)
}

/// Returns whether a key contains one of the lowercase `words`.
fn has_word(key: &str, words: &[&str]) -> bool {
    let key = key.as_bytes();
    let is_in = |word: &&str| {
        key.windows(word.len()).any(|window| window.eq_ignore_ascii_case(word.as_bytes()))
    };
    words.iter().any(is_in)
}

/// Reports the fields of a span's object that may be child spans or a parent id. `id` is the span's
/// raw id.
pub(super) fn report_unrecognized(
    entries: &[Attribute],
    (span, place): (&Span, usize),
    id: &str,
    builder: &mut Builder,
) {
    /// Shorter strings match by coincidence.
    const MIN_CHARS: usize = 6;
    const MAX_MENTIONS: usize = 8;
    let is_call = |path: &[&str], value: &Value| {
        // Attributes may repeat the span's own times.
        let is_own = || matches!(path, [key] if key_matches(key, "attributes") || is_wrapper(key));
        matches!(value, Value::Map(fields) if looks_like_span(fields)) && !is_own()
    };
    if let Some(field) = field_inside(entries, is_call) {
        builder.notices.ignored_field(&field, Meaning::Child);
    }
    builder.parent_references.expect_parents();
    if span.parent_span_id.is_some() || !span.links.is_empty() || id.len() < MIN_CHARS {
        return;
    }
    let mut mentions = 0;
    field_inside(entries, |path, value| {
        let is_like_id =
            |text: &str| text != id && text.len().abs_diff(id.len()) <= 2 && !text.contains(' ');
        let text = match value {
            Value::Int(number) => Some(number.to_string()).filter(|text| is_like_id(text)),
            value => value.as_str().filter(|text| is_like_id(text)).map(str::to_owned),
        };
        if let Some(text) = text {
            let (field, relation) = (path.join("."), Relation::Mention);
            builder.parent_references.add(Reference { span: place, field, text, relation });
            mentions += 1;
        }
        mentions == MAX_MENTIONS
    });
}

/// Returns whether an object looks like a span under any field names: a string, a start, and an end
/// or a duration.
pub(super) fn looks_like_span(entries: &[Attribute]) -> bool {
    let has = |words: &[&str], predicate: &dyn Fn(&Value) -> bool| {
        entries.iter().any(|entry| has_word(&entry.key, words) && predicate(&entry.value))
    };
    let is_timestamp = |value: &Value| timestamp(value).is_some();
    let is_amount = |value: &Value| {
        matches!(value, Value::Double(_)) || integer(value).is_some_and(|amount| amount > 0)
    };
    let is_name =
        |value: &Value| value.as_str().is_some_and(|text| !text.is_empty()) && !is_timestamp(value);
    let has_duration = || has(&["dur", "elapsed", "latency", "took"], &is_amount);
    let is_timed = has(&["start", "begin"], &is_timestamp)
        && (has(&["end", "stop", "finish", "complete"], &is_timestamp) || has_duration())
        || has(&["start", "begin", "offset"], &is_amount) && has_duration();
    is_timed && has(&["name", "op", "label", "title", "type", "id"], &is_name)
}
