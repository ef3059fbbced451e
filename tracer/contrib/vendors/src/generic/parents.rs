//! Finds the parent reference of a span object.

use raftlens_formats::internal::format::{
    PARENT_ID, ParentReferences, Record, Reference, Relation, SPAN_ID, normalize_key, text_of,
};
use raftlens_model::{Attribute, Span, Value};

use super::span::Enclosing;
use super::wrapped::is_wrapper;
use crate::dialects;

/// Returns the raw parent id, if any. Zeros and similar placeholders mean no parent, unless a span
/// has exactly that id.
pub(super) fn parent_id(
    record: &Record<'_>,
    enclosing: &Enclosing,
    trace_id: &str,
    placeholder_root: Option<&(String, String)>,
) -> Option<String> {
    let parent = record.text(PARENT_ID).or_else(|| enclosing.parent_id.clone());
    let parent = parent.or_else(|| in_unlisted_field(record));
    if let (Some(parent), Some((trace, root))) = (&parent, placeholder_root)
        && (&**trace, root) == (trace_id, parent)
    {
        return Some(parent.clone());
    }
    if !PARENT_ID.iter().any(|path| record.has(path))
        && let Some(parent) = record.text(SPAN_ID).as_deref().and_then(parent_in_dotted_id)
    {
        return Some(parent.to_owned());
    }
    parent.filter(|id| is_id(id) && !dialects::is_root_reference(record, id, trace_id))
}

/// Returns the parent `0.1` of the hierarchical id `0.1.2`, as used by SOFATracer and EagleEye.
fn parent_in_dotted_id(id: &str) -> Option<&str> {
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    id.split('.').all(is_number).then(|| id.rsplit_once('.')).flatten().map(|(parent, _)| parent)
}

/// Returns whether a parent id is real rather than a placeholder.
pub(super) fn is_id(text: &str) -> bool {
    let is_none = ["root", "none", "null", "nil", "-1", "n/a", "nan", "undefined", "<nil>"]
        .iter()
        .any(|word| text.eq_ignore_ascii_case(word));
    !is_none && text.bytes().any(|byte| !matches!(byte, b'0' | b'x' | b'-'))
}

/// Finds the parent id in an unlisted field: `parent_step_id`, `context.parent_span_id`.
fn in_unlisted_field(record: &Record<'_>) -> Option<String> {
    const SPANS: [&str; 8] = ["span", "step", "call", "event", "node", "task", "operation", ""];
    let names_parent = |path: &str| {
        let bare = ["context.", "spancontext.", "span."]
            .iter()
            .find_map(|prefix| path.strip_prefix(prefix));
        let what = bare.unwrap_or(path).strip_prefix("parent")?.strip_suffix("id")?;
        SPANS.contains(&what.trim_matches('.')).then_some(())
    };
    record.find_by_path(names_parent, |value, ()| text_of(value))
}

/// Records the fields that may reference a span's parent or children, to be resolved once all spans
/// are read. `has_generated_id` means that the span's id was generated.
pub(super) fn collect_parent_references(
    record: &Record<'_>,
    (span, place): (&Span, usize),
    has_generated_id: bool,
    all: &mut ParentReferences,
) {
    let mut note = |field: &str, value: &Value, relation: Relation| {
        let is_match = |text: &String| {
            is_id(text) && (relation != Relation::Parent || may_name_parent(field, text))
        };
        if let Some(text) = text_of(value).filter(is_match) {
            all.add(Reference { span: place, field: field.to_owned(), text, relation });
        }
    };
    for path in ["children", "childids", "childrenids", "childspanids", "childspans"] {
        if let Some(Value::Array(children)) = record.peek(path) {
            children.iter().for_each(|child| note("children", child, Relation::Child));
        }
    }
    if span.parent_span_id.is_some() {
        let may_be_name = |path: &str| match has_generated_id {
            true => path.starts_with("parent"),
            false => matches!(path, "parent" | "parentspan"),
        };
        let field = (has_generated_id || record.has("parent") || record.has("parentspan"))
            .then(|| record.fields().iter().find(|field| may_be_name(&field.path)));
        if let Some(field) = field.flatten() {
            note(&record.spelling(field), field.value, Relation::UsedAsParent);
        }
        return;
    }
    for Attribute { key, value } in &span.attributes {
        match value {
            Value::Map(inner) if is_wrapper(key) => {
                inner.iter().for_each(|entry| note(&entry.key, &entry.value, Relation::Parent));
            }
            Value::Str(_) | Value::Int(_) if may_be_parent_key(key) => {
                note(key, value, Relation::Parent)
            }
            _ => {}
        }
    }
}

/// A cheap prefilter on the key, since spans have many.
fn may_be_parent_key(key: &str) -> bool {
    key.starts_with(['p', 'P', 'c', 'C']) || key.contains("arent")
}

/// Returns whether this key and value may reference a parent. A small number could refer to
/// anything.
fn may_name_parent(key: &str, text: &str) -> bool {
    /// A string of this length does not match a span id by coincidence.
    const LONG: usize = 8;
    let key = normalize_key(key);
    let has_any = |words: &[&str]| words.iter().any(|word| key.contains(word));
    let is_small = text.len() < LONG && text.bytes().all(|byte| byte.is_ascii_digit());
    let refers_to_span = ["id", "key", "ref", "of", "by", "span", "step", "caller"]
        .iter()
        .any(|suffix| key.ends_with(suffix));
    match &*key {
        "pid" => !is_small,
        "psid" | "pspanid" => true,
        _ if has_any(&["trace", "process", "thread", "pid"]) && !key.ends_with("stepid") => false,
        _ => has_any(&["parent", "caller", "calledby", "childof"]) && (refers_to_span || !is_small),
    }
}
