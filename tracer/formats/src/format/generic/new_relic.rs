//! Reads the span format of New Relic agents: an array of three objects, with intrinsic fields,
//! user attributes, and agent attributes such as errors.

use super::record::Record;
use super::span::has_own_id;
use crate::format::parse::keys::key_matches;
use raftlens_model::{Attribute, Value, find};

/// Number of bytes of an object that are inspected.
const MAX_BYTES: usize = 2_048;

/// Whether the object that `text` begins with is the first part of such a span.
pub(super) fn begins(text: &[u8]) -> bool {
    let begin = &text[..text.len().min(MAX_BYTES)];
    let is_there = |key: &[u8]| memchr::memmem::find(begin, key).is_some();
    is_there(b"\"guid\"") && is_there(b"\"Span\"") && follows_part(begin)
}

/// Returns whether the first object is followed by another one that is not a span.
fn follows_part(text: &[u8]) -> bool {
    let Some(end) = memchr::memchr(b'}', text) else { return false };
    let next = text[end + 1..].trim_ascii_start();
    let next = next.strip_prefix(b",").map(<[u8]>::trim_ascii_start);
    next.is_some_and(|next| {
        let length = memchr::memchr(b'}', next).unwrap_or(next.len());
        next.starts_with(b"{") && memchr::memmem::find(&next[..length], b"\"guid\"").is_none()
    })
}

/// Merges the entries of all parts; returns `None` if `values` are not such a span.
pub(super) fn merge_parts(values: &[Value]) -> Option<Vec<Attribute>> {
    let parts = values.iter().map(|value| match value {
        Value::Map(entries) => Some(entries),
        _ => None,
    });
    let parts: Vec<_> = parts.collect::<Option<_>>()?;
    let (span, others) = parts.split_first()?;
    let is_span = Record::new(span).has("guid");
    // User attributes may have an unrelated `id`.
    let is_of_agent = find(span, "type").and_then(Value::as_str) == Some("Span");
    let is_part = |it: &Record<'_>| if is_of_agent { !it.has("guid") } else { !has_own_id(it) };
    let are_parts =
        (1..=2).contains(&others.len()) && others.iter().all(|part| is_part(&Record::new(part)));
    let named = |entry: &Attribute| match key_matches(&entry.key, "id") {
        true => Attribute { key: "custom.id".into(), value: entry.value.clone() },
        false => entry.clone(),
    };
    let added = others.iter().flat_map(|part| part.iter().map(named));
    (is_span && are_parts).then(|| span.iter().cloned().chain(added).collect())
}
