//! Splits a long text over several attributes, so that no attribute limit truncates it.
//!
//! The first part has the key itself, and the others `key.1`, `key.2` and so on. The single long
//! attribute of an earlier release is thus a text with one part.

use std::collections::BTreeMap;

use crate::{Attribute, Value, find};

/// Maximum length of a part in bytes: the default of Tempo's `max_attribute_bytes`.
pub const MAX_BYTES: usize = 2_048;

/// Returns the attributes that hold `text`.
pub fn split(key: &str, mut text: &str) -> Vec<Attribute> {
    let mut parts = Vec::new();
    loop {
        let part = first_part(text);
        let key = match parts.len() {
            0 => key.to_owned(),
            number => format!("{key}.{number}"),
        };
        parts.push(Attribute { key: key.into(), value: Value::Str(part.into()) });

        text = &text[part.len()..];
        if text.is_empty() {
            return parts;
        }
    }
}

/// Returns the start of `text` that fits one attribute.
pub fn first_part(text: &str) -> &str {
    if text.len() <= MAX_BYTES {
        return text;
    }
    let fitting = (0..=MAX_BYTES).rev().find_map(|end| text.get(..end)).unwrap_or_default();

    // A part of plain text is redacted by itself, so lines and strings stay whole where they can.
    let separator = fitting.rfind('\n').or_else(|| fitting.rfind(",\""));
    separator.map_or(fitting, |at| &fitting[..=at])
}

/// Joins the parts of a text, which a backend may have reordered.
pub fn join(attributes: &[Attribute], key: &str) -> Option<String> {
    let mut text = find(attributes, key)?.as_str()?.to_owned();
    let numbered = attributes.iter().filter_map(|attribute| {
        let number: usize = attribute.key.strip_prefix(key)?.strip_prefix('.')?.parse().ok()?;
        Some((number, attribute.value.as_str()?))
    });

    text.extend(BTreeMap::from_iter(numbered).into_values());
    Some(text)
}
