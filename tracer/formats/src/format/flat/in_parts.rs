//! Spans as New Relic's agents send them: a list of three objects, with what the agent knows of each span, what
//! the program added, and what else the agent saw, such as how it failed.

use super::record::{Record, is_called};
use super::span::has_own_id;
use raftlens_model::{Attribute, Value, find};

/// How much of an object is looked at.
const MOST_BYTES: usize = 2_048;

/// Whether the object that `text` begins with is the first part of such a span.
pub(super) fn begins(text: &[u8]) -> bool {
    let begin = &text[..text.len().min(MOST_BYTES)];
    let is_there = |key: &[u8]| memchr::memmem::find(begin, key).is_some();
    is_there(b"\"guid\"") && is_there(b"\"Span\"") && follows_part(begin)
}

/// Whether behind the first object there is another one that is no span.
fn follows_part(text: &[u8]) -> bool {
    let Some(end) = memchr::memchr(b'}', text) else { return false };
    let next = text[end + 1..].trim_ascii_start();
    let next = next.strip_prefix(b",").map(<[u8]>::trim_ascii_start);
    next.is_some_and(|next| {
        let length = memchr::memchr(b'}', next).unwrap_or(next.len());
        next.starts_with(b"{") && memchr::memmem::find(&next[..length], b"\"guid\"").is_none()
    })
}

/// The entries of all parts; `None` if `values` are something else.
pub(super) fn put_together(values: &[Value]) -> Option<Vec<Attribute>> {
    let parts = values.iter().map(|value| match value {
        Value::Map(entries) => Some(entries),
        _ => None,
    });
    let parts: Vec<_> = parts.collect::<Option<_>>()?;
    let (span, others) = parts.split_first()?;
    let is_span = Record::new(span).has("guid");
    // What the program added may have an `id` of anything.
    let is_of_agent = find(span, "type").and_then(Value::as_str) == Some("Span");
    let is_part = |it: &Record<'_>| if is_of_agent { !it.has("guid") } else { !has_own_id(it) };
    let are_parts =
        (1..=2).contains(&others.len()) && others.iter().all(|it| is_part(&Record::new(it)));
    let named = |it: &Attribute| match is_called(&it.key, "id") {
        true => Attribute { key: "custom.id".into(), value: it.value.clone() },
        false => it.clone(),
    };
    let added = others.iter().flat_map(|it| it.iter().map(named));
    (is_span && are_parts).then(|| span.iter().cloned().chain(added).collect())
}
