//! What an object says beyond what was made of it. Nothing here changes a span: a table of names is never whole,
//! so what has the looks of a failure, a caller or a call and was not taken for one is said.

use super::callees::holds_callees;
use super::record::{integer, is_called, plain};
use super::status::says_failure;
use super::times::moment;
use super::wrapped::is_wrapper;
use crate::format::builder::Builder;
use crate::format::builder::named_callers::{Named, Naming};
use crate::format::builder::notices::Meaning;
use crate::format::outcome;
use raftlens_model::{Attribute, Span, Value};

/// How deep, and how far into lists, fields are looked at.
const MAX_DEPTH: usize = 6;
const MAX_ITEMS: usize = 32;

/// Fields that say what was asked for, by whom and beside whom, and not how it went.
const OF_OTHERS: &[&str] = &[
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

/// Whether `is_it` takes a value in these entries, with the key that it stands under; then the keys on the way to
/// it are in `path`.
fn find_inside<'a>(
    entries: &'a [Attribute],
    path: &mut Vec<&'a str>,
    is_it: &mut dyn FnMut(&[&str], &Value) -> bool,
) -> bool {
    entries.iter().any(|entry| {
        let is_leaf = !matches!(entry.value, Value::Map(_) | Value::Array(_));
        let is_other = || OF_OTHERS.iter().any(|name| is_called(&entry.key, name));
        if !is_leaf && (is_other() || path.is_empty() && holds_callees(entry)) {
            return false;
        }
        path.push(&entry.key);
        let items = match &entry.value {
            Value::Array(items) => &items[..items.len().min(MAX_ITEMS)],
            _ => &[],
        };
        let is_found = [&entry.value].into_iter().chain(items).any(|value| {
            is_it(path, value)
                || path.len() < MAX_DEPTH
                    && matches!(value, Value::Map(inner) if find_inside(inner, path, is_it))
        });
        if !is_found {
            path.pop();
        }
        is_found
    })
}

/// The first field that `is_it` takes, by the keys on the way to it.
fn field_inside(
    entries: &[Attribute],
    mut is_it: impl FnMut(&[&str], &Value) -> bool,
) -> Option<String> {
    let mut path = Vec::new();
    find_inside(entries, &mut path, &mut is_it).then(|| path.join("."))
}

/// The field of an object, or the attribute of its span, that looks as if it told a failure.
pub(super) fn unread_failure(entries: &[Attribute], span: &Span) -> Option<String> {
    let is_it = |path: &[&str], value: &Value| {
        // Deep in an answer stands what was answered, about anything.
        let is_answered = path.len() > 2 && path.iter().any(|it| it.starts_with("output"));
        !is_answered && path.last().is_some_and(|key| looks_like_failure(key, value))
    };
    // In a list of keys with their values, only the attributes that were made of it have those keys.
    let has_lists = entries.iter().any(|it| matches!(it.value, Value::Array(_)));
    let of_pairs = || has_lists.then(|| field_inside(&span.attributes, is_it)).flatten();
    field_inside(entries, is_it).or_else(of_pairs)
}

fn looks_like_failure(key: &str, value: &Value) -> bool {
    const WORDS: [&str; 6] = ["error", "fail", "exception", "fault", "panic", "crash"];
    /// `on_error`, `default`, `max_failures` and `fail_fast` say what is to be done.
    const SETTINGS: [&str; 10] = [
        "onerror", "onfail", "default", "max", "allow", "ignore", "fast", "expect", "rate", "over",
    ];
    /// A span may be called so, and ask for anything.
    const NAMES: [&str; 5] = ["name", "operation", "operationname", "query", "key"];
    let key = plain(key);
    let last = key.rsplit('.').next().unwrap_or(&key);
    let has_any = |words: &[&str]| has_word(&key, words);
    let is_word = |text: &str| {
        const MAX_LETTERS: usize = 24;
        text.len() <= MAX_LETTERS && !text.contains([' ', '/']) && outcome::ends_with_failure(text)
    };
    // A fraction is a measure, and the parts of an object or a list are looked at by themselves.
    let is_said = !matches!(value, Value::Double(_) | Value::Array(_) | Value::Map(_));
    let looks_so = is_said && has_any(&WORDS) && outcome::is_fault(value)
        || says_failure(last, value)
        || !NAMES.contains(&last) && value.as_str().is_some_and(is_word);
    looks_so && !has_any(&SETTINGS)
}

/// Whether one of `words`, in small letters, is anywhere in a key.
fn has_word(key: &str, words: &[&str]) -> bool {
    let key = key.as_bytes();
    let is_in =
        |word: &&str| key.windows(word.len()).any(|it| it.eq_ignore_ascii_case(word.as_bytes()));
    words.iter().any(is_in)
}

/// Takes notice of what in the object of a span may be calls of its own, and of what may be the id of its caller.
/// `id` is its own, as it is written.
pub(super) fn note_unread(
    entries: &[Attribute],
    (span, place): (&Span, usize),
    id: &str,
    builder: &mut Builder,
) {
    /// Shorter texts are alike by chance.
    const MIN_LETTERS: usize = 6;
    const MAX_MENTIONS: usize = 8;
    let is_call = |path: &[&str], value: &Value| {
        // Attributes may repeat the span's own times.
        let is_own = || matches!(path, [key] if is_called(key, "attributes") || is_wrapper(key));
        matches!(value, Value::Map(it) if is_named_time(it)) && !is_own()
    };
    if let Some(field) = field_inside(entries, is_call) {
        builder.notices.passed_over(&field, Meaning::Callee);
    }
    builder.named_callers.expect_callers();
    if span.parent_span_id.is_some() || !span.links.is_empty() || id.len() < MIN_LETTERS {
        return;
    }
    let mut mentions = 0;
    field_inside(entries, |path, value| {
        let is_like_id =
            |text: &str| text != id && text.len().abs_diff(id.len()) <= 2 && !text.contains(' ');
        let text = match value {
            Value::Int(number) => Some(number.to_string()).filter(|it| is_like_id(it)),
            value => value.as_str().filter(|it| is_like_id(it)).map(str::to_owned),
        };
        if let Some(text) = text {
            let (field, naming) = (path.join("."), Naming::Mention);
            builder.named_callers.take(Named { span: place, field, text, naming });
            mentions += 1;
        }
        mentions == MAX_MENTIONS
    });
}

/// Whether an object has the looks of a span, whatever its fields are called: a text, a start, and an end or a
/// duration.
pub(super) fn is_named_time(entries: &[Attribute]) -> bool {
    let has = |words: &[&str], is_it: &dyn Fn(&Value) -> bool| {
        entries.iter().any(|it| has_word(&it.key, words) && is_it(&it.value))
    };
    let is_moment = |value: &Value| moment(value).is_some();
    let is_amount = |value: &Value| {
        matches!(value, Value::Double(_)) || integer(value).is_some_and(|it| it > 0)
    };
    let is_name =
        |value: &Value| value.as_str().is_some_and(|it| !it.is_empty()) && !is_moment(value);
    let has_lasted = || has(&["dur", "elapsed", "latency", "took"], &is_amount);
    let is_timed = has(&["start", "begin"], &is_moment)
        && (has(&["end", "stop", "finish", "complete"], &is_moment) || has_lasted())
        || has(&["start", "begin", "offset"], &is_amount) && has_lasted();
    is_timed && has(&["name", "op", "label", "title", "type", "id"], &is_name)
}
