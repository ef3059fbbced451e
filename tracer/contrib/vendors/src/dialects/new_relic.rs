//! Adapter for New Relic. Its agents send a span as an array of three objects, with intrinsic fields,
//! user attributes, and agent attributes such as errors.

use raftlens_formats::internal::format::{Record, TopKeys, key_matches};
use raftlens_model::{Attribute, Value, find};

/// Number of bytes of an object that are inspected.
const MAX_BYTES: usize = 2_048;

/// Returns whether the object that `text` begins with is the first part of such a span.
pub(crate) fn starts_parts(text: &[u8]) -> bool {
    let prefix = &text[..text.len().min(MAX_BYTES)];
    let contains = |key: &[u8]| memchr::memmem::find(prefix, key).is_some();
    contains(b"\"guid\"") && contains(b"\"Span\"") && follows_part(prefix)
}

/// Returns whether the first object is followed by another one that is not a span.
fn follows_part(text: &[u8]) -> bool {
    let mut first = TopKeys::new(text);
    let Some(rest) = first.is_closed().then(|| &text[first.text.len()..]) else { return false };
    let next = rest.trim_ascii_start().strip_prefix(b",").map(<[u8]>::trim_ascii_start);
    next.is_some_and(|next| {
        next.starts_with(b"{") && TopKeys::new(next).all(|(key, _)| key != b"guid")
    })
}

/// Merges the entries of all parts; returns `None` if `values` are not such a span.
pub(crate) fn merge_parts(values: &[Value]) -> Option<Vec<Attribute>> {
    let parts = values.iter().map(|value| match value {
        Value::Map(entries) => Some(entries),
        _ => None,
    });
    let parts: Vec<_> = parts.collect::<Option<_>>()?;
    let (span, others) = parts.split_first()?;
    let is_span = Record::new(span).has("guid");
    // User attributes may have an unrelated `id`.
    let is_from_agent = find(span, "type").and_then(Value::as_str) == Some("Span");
    let is_part =
        |part: &Record<'_>| if is_from_agent { !part.has("guid") } else { !part.has_span_id() };
    let are_parts =
        (1..=2).contains(&others.len()) && others.iter().all(|part| is_part(&Record::new(part)));
    let named = |entry: &Attribute| match key_matches(&entry.key, "id") {
        true => Attribute { key: "custom.id".into(), value: entry.value.clone() },
        false => entry.clone(),
    };
    let added = others.iter().flat_map(|part| part.iter().map(named));
    (is_span && are_parts).then(|| span.iter().cloned().chain(added).collect())
}

/// Returns the name of a span's entity, if that is a service. The entities of agent frameworks are
/// tools and steps.
pub(super) fn service(record: &Record<'_>) -> Option<String> {
    let is_service = |kind: &Value| matches!(kind.as_str(), Some("SERVICE" | "APPLICATION"));
    let is_match = !record.has("entitytype") || record.sees(&["entitytype"], is_service);
    let is_span_name = || record.has("spanid") && record.name().is_none();
    is_match.then(|| record.text(&["entityname"]).filter(|_| !is_span_name()))?
}
