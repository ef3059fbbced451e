//! Decodes the values of fields: typed wrappers, span kinds and URLs.

use raftlens_model::{Attribute, SpanKind, Value, find};

use crate::format::parse::scalars::integer;

/// Returns the elements of an array.
pub fn list(value: &Value) -> Option<&Vec<Value>> {
    if let Value::Array(values) = value { Some(values) } else { None }
}

/// Returns the value at a path of nested keys.
pub fn inside<'a>(value: Option<&'a Value>, path: &[&str]) -> Option<&'a Value> {
    path.iter().try_fold(value?, |value, key| match value {
        Value::Map(entries) => find(entries, key),
        _ => None,
    })
}

/// Unwraps `{"string": "a"}`, Avro's JSON encoding of an optional value.
pub fn in_union(value: &Value) -> Option<&Value> {
    let Value::Map(entries) = value else { return None };
    let [only] = &entries[..] else { return None };
    let is_record = matches!(only.value, Value::Map(_))
        && only.key.rsplit_once('.').is_some_and(|(_, name)| name.starts_with(char::is_uppercase));
    (is_record || matches!(&*only.key, "string" | "int" | "long" | "double" | "boolean"))
        .then_some(&only.value)
}

/// The value in `{"Type":"INT64","Value":5}`, `{"stringValue":"a"}`, `{"stringValue":{"value":"a"}}` or
/// Swift's `{"description":"a"}`.
pub fn untyped(value: &Value) -> Value {
    let Value::Map(entries) = value else { return value.clone() };
    match &entries[..] {
        [only] if &*only.key == "description" => only.value.clone(),
        [only] if only.key.ends_with("Value") || only.key.ends_with("_value") => {
            untyped(&only.value)
        }
        // Google adds the number of truncated bytes to a string.
        [first, rest @ ..] if &*first.key == "value" && rest.iter().all(counts_truncated_bytes) => {
            in_union(&first.value).unwrap_or(&first.value).clone()
        }
        _ => find(entries, "Value").map_or_else(|| value.clone(), untyped),
    }
}

fn counts_truncated_bytes(entry: &Attribute) -> bool {
    entry.key.to_ascii_lowercase().starts_with("truncated")
}

/// Parses a span kind from its name or its OTLP number.
pub fn parse_kind(value: &Value) -> Option<SpanKind> {
    let (number, word) = (integer(value), value.as_str().map(last_word));
    match (number, word.as_deref()) {
        // The other words are those of SkyWalking and Application Insights.
        (Some(1), _) | (_, Some("internal" | "local")) => Some(SpanKind::Internal),
        (Some(2), _) | (_, Some("server" | "entry" | "request")) => Some(SpanKind::Server),
        (Some(3), _) | (_, Some("client" | "exit" | "dependency")) => Some(SpanKind::Client),
        (Some(4), _) | (_, Some("producer")) => Some(SpanKind::Producer),
        (Some(5), _) | (_, Some("consumer")) => Some(SpanKind::Consumer),
        (Some(_), _) | (_, Some("unspecified")) => Some(SpanKind::Unspecified),
        _ => None,
    }
}

/// Returns `server` for `SpanKind.SERVER` and `SPAN_KIND_SERVER`.
fn last_word(text: &str) -> String {
    text.trim().rsplit(['.', '_']).next().unwrap_or_default().to_ascii_lowercase()
}

/// Returns the path of a URL, without the query string.
pub fn url_path(url: &str) -> &str {
    let path = url
        .split_once("://")
        .map_or(url, |(_, path)| path.find('/').map_or(path, |at| &path[at..]));
    path.split('?').next().unwrap_or(path)
}
