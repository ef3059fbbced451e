//! Which span an object names as its caller.

use super::names::{PARENT_ID, SPAN_ID};
use super::record::{Record, is_called, plain, text_of};
use super::span::Around;
use super::wrapped::is_wrapper;
use crate::format::builder::named_callers::{Named, NamedCallers, Naming};
use raftlens_model::{Attribute, Span, Value};

/// The id of the caller as it is written, if there is one. Zeros and the like name none, except where a span
/// has that very id.
pub(super) fn parent_id(
    record: &Record<'_>,
    around: &Around,
    trace_id: &str,
    odd_root: Option<&(String, String)>,
) -> Option<String> {
    let parent = record.text(PARENT_ID).or_else(|| around.parent_id.clone());
    let parent = parent.or_else(|| in_other_words(record));
    if let (Some(parent), Some((trace, root))) = (&parent, odd_root)
        && (&**trace, root) == (trace_id, parent)
    {
        return Some(parent.clone());
    }
    if !PARENT_ID.iter().any(|path| record.has(path))
        && let Some(caller) = record.text(SPAN_ID).as_deref().and_then(caller_in_number)
    {
        return Some(caller.to_owned());
    }
    // In Application Insights the first span is called by the operation itself.
    let is_operation = |id: &String| record.has("operationid") && id == trace_id;
    parent.filter(|id| is_id(id) && !is_operation(id))
}

/// The caller `0.1` of a span that is numbered `0.1.2`, as SOFATracer and EagleEye do it.
fn caller_in_number(id: &str) -> Option<&str> {
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|it| it.is_ascii_digit());
    id.split('.').all(is_number).then(|| id.rsplit_once('.')).flatten().map(|(caller, _)| caller)
}

/// Whether a parent's id names one.
pub(super) fn is_id(text: &str) -> bool {
    let is_none = ["root", "none", "null", "nil", "-1", "n/a", "nan", "undefined", "<nil>"]
        .iter()
        .any(|it| text.eq_ignore_ascii_case(it));
    !is_none && text.bytes().any(|byte| !matches!(byte, b'0' | b'x' | b'-'))
}

/// The caller in a field that no table lists: `parent_step_id`, `context.parent_span_id`.
fn in_other_words(record: &Record<'_>) -> Option<String> {
    const SPANS: [&str; 8] = ["span", "step", "call", "event", "node", "task", "operation", ""];
    let names_caller = |path: &str| {
        let bare =
            ["context.", "spancontext.", "span."].iter().find_map(|it| path.strip_prefix(it));
        let what = bare.unwrap_or(path).strip_prefix("parent")?.strip_suffix("id")?;
        SPANS.contains(&what.trim_matches('.')).then_some(())
    };
    record.of_path(names_caller, |value, ()| text_of(value))
}

/// Takes notice of the fields of a span that may name its caller or its callees, for when all spans are there.
/// `is_made` says that its own id is one that it was given.
pub(super) fn note_callers(
    record: &Record<'_>,
    (span, place): (&Span, usize),
    is_made: bool,
    all: &mut NamedCallers,
) {
    let mut note = |field: &str, value: &Value, naming: Naming| {
        let is_it = |text: &String| {
            is_id(text) && (naming != Naming::Caller || may_name_caller(field, text))
        };
        if let Some(text) = text_of(value).filter(is_it) {
            all.take(Named { span: place, field: field.to_owned(), text, naming });
        }
    };
    for path in ["children", "childids", "childrenids", "childspanids", "childspans"] {
        if let Some(Value::Array(callees)) = record.peek(path) {
            callees.iter().for_each(|callee| note("children", callee, Naming::Callee));
        }
    }
    if span.parent_span_id.is_some() {
        let may_be_name = |path: &str| match is_made {
            true => path.starts_with("parent"),
            false => matches!(path, "parent" | "parentspan"),
        };
        let field = (is_made || record.has("parent") || record.has("parentspan"))
            .then(|| record.fields().iter().find(|it| may_be_name(&it.path)));
        if let Some(field) = field.flatten() {
            note(&record.spelling(field), field.value, Naming::Taken);
        }
        return;
    }
    for Attribute { key, value } in &span.attributes {
        match value {
            Value::Map(inner) if is_wrapper(key) => {
                inner.iter().for_each(|it| note(&it.key, &it.value, Naming::Caller));
            }
            Value::Str(_) | Value::Int(_) if has_letters_of_caller(key) => {
                note(key, value, Naming::Caller)
            }
            _ => {}
        }
    }
}

/// A first look at a key, since spans have many.
fn has_letters_of_caller(key: &str) -> bool {
    key.starts_with(['p', 'P', 'c', 'C']) || key.contains("arent")
}

/// Whether a field may name a caller with this text. A small number may be that of anything.
fn may_name_caller(key: &str, text: &str) -> bool {
    /// So long a text is no id of a span by chance.
    const LONG: usize = 8;
    let key = plain(key);
    let has_any = |words: &[&str]| words.iter().any(|word| key.contains(word));
    let is_small = text.len() < LONG && text.bytes().all(|it| it.is_ascii_digit());
    let is_of_span = ["id", "key", "ref", "of", "by", "span", "step", "caller"]
        .iter()
        .any(|it| key.ends_with(it));
    match &*key {
        "pid" => !is_small,
        "psid" | "pspanid" => true,
        _ if has_any(&["trace", "process", "thread", "pid"]) && !key.ends_with("stepid") => false,
        _ => has_any(&["parent", "caller", "calledby", "childof"]) && (is_of_span || !is_small),
    }
}

/// Whether a key has an id by which others may name a span that was given one of ours.
pub(in crate::format) fn is_other_id(key: &str) -> bool {
    ["stepid", "callid", "nodeid", "taskid", "uuid", "spanuuid", "spankey", "key"]
        .iter()
        .any(|it| is_called(key, it))
}
