//! Restores attribute names that an index or a table has flattened: nested objects became dotted
//! field names, and dots in names were replaced.

use raftlens_formats::internal::format::Interner;
use raftlens_model::{ArcStr, Attribute};

/// Key prefixes of span attributes and of resource attributes.
///
/// pandas may join them with a separator other than a dot; the attribute name must then contain a
/// dot.
pub(super) const SPAN_KEYS: &[&str] =
    &["span.attributes.", "span_attributes.", "attributes.", "attributes_", "labels_", "tags_"];
pub(super) const RESOURCE_KEYS: &[&str] =
    &["resource.attributes.", "resource_attributes.", "resource_attributes_"];

/// Returns the fields with one of the prefixes in `before`, under their original attribute names.
pub(super) fn flattened(
    entries: &[Attribute],
    before: &[&str],
    interner: &mut Interner,
) -> Vec<Attribute> {
    let attribute = |entry: &Attribute| {
        let key = interner.text(bare(&entry.key, before)?);
        Some(Attribute {
            key: with_dots(&key, interner).unwrap_or(key),
            value: entry.value.clone(),
        })
    };
    entries.iter().filter_map(attribute).collect()
}

/// Returns whether a field is a flattened attribute.
pub(super) fn is_flattened(key: &str) -> bool {
    [SPAN_KEYS, RESOURCE_KEYS].iter().any(|before| bare(key, before).is_some())
}

fn bare<'a>(key: &'a str, before: &[&str]) -> Option<&'a str> {
    before.iter().find_map(|prefix| {
        let rest = key.strip_prefix(prefix).filter(|rest| !rest.is_empty())?;
        (prefix.ends_with('.') || rest.contains(['.', '/'])).then_some(rest)
    })
}

/// Restores the dots in attribute names. Jaeger and Data Prepper index `http@method`, because
/// `http.method` would become a nested object.
pub(super) fn restore_dots(attributes: &mut [Attribute], interner: &mut Interner) {
    for attribute in attributes {
        if let Some(key) = with_dots(&attribute.key, interner) {
            attribute.key = key;
        }
    }
}

fn with_dots(key: &str, interner: &mut Interner) -> Option<ArcStr> {
    let is_word = |part: &str| {
        !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
    };
    let is_match = key.contains('@') && key.split('@').all(is_word);
    is_match.then(|| interner.text(&key.replace('@', ".")))
}
