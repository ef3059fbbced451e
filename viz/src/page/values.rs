//! Attribute values for the page: length-limited strings and numbers.

use raftlens_tracer::model::{Attribute, Value};

use super::document::Cell;

/// Maximum text length in a column.
pub(super) const MAX_CELL: usize = 120;
/// Maximum text length of a span attribute.
const MAX_TEXT: usize = 4_000;
/// Maximum number of attributes or list entries shown.
const MAX_ENTRIES: usize = 128;

/// Converts a value to a column cell: a number, or text of at most `max` characters.
pub(super) fn cell(value: &Value, max: usize) -> Cell {
    match value {
        Value::Int(number) => Cell::Whole(*number),
        Value::Double(number) if number.is_finite() => Cell::Number(*number),
        Value::Str(text) => Cell::Text(truncate(text, max)),
        other => Cell::Text(truncate(&text(other, 0), max)),
    }
}

/// Attributes with their values as text.
pub(super) fn texts(attributes: &[Attribute]) -> Vec<(String, String)> {
    let shown = attributes.iter().take(MAX_ENTRIES);
    let mut texts: Vec<_> = shown
        .map(|attribute| {
            (truncate(&attribute.key, MAX_CELL), truncate(&text(&attribute.value, 0), MAX_TEXT))
        })
        .collect();
    if let Some(more @ 1..) = attributes.len().checked_sub(MAX_ENTRIES) {
        texts.push(("…".to_owned(), format!("{more} more")));
    }
    texts
}

/// Any value as text.
pub(super) fn text(value: &Value, depth: usize) -> String {
    let list = |entries: Vec<String>| entries.join(", ");
    match value {
        Value::Str(text) => text.to_string(),
        Value::Bool(flag) => flag.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Double(number) => number.to_string(),
        Value::Bytes(bytes) => format!("{} bytes", bytes.len()),
        Value::Array(_) | Value::Map(_) if depth > 3 => "…".to_owned(),
        Value::Array(values) => {
            let shown = values.iter().take(MAX_ENTRIES);
            format!("[{}]", list(shown.map(|item| text(item, depth + 1)).collect()))
        }
        Value::Map(entries) => {
            let shown = entries.iter().take(MAX_ENTRIES);
            let entry = |attribute: &Attribute| {
                format!("{}: {}", attribute.key, text(&attribute.value, depth + 1))
            };
            format!("{{{}}}", list(shown.map(entry).collect()))
        }
    }
}

/// Truncates overlong text and appends its original length.
pub(super) fn truncate(text: &str, max: usize) -> String {
    if text.len() <= max {
        return text.to_owned();
    }
    match text.char_indices().nth(max) {
        None => text.to_owned(),
        Some((end, _)) => {
            format!("{}… ({} characters)", &text[..end], text.chars().count())
        }
    }
}
