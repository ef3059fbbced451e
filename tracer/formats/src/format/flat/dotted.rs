//! Names of attributes that an index or a table has changed: objects become fields with dots in their names,
//! and the dots of a name another letter.

use crate::format::builder::Interner;
use raftlens_model::{ArcStr, Attribute};

/// What stands before the attributes of a span, and before those of its resource.
///
/// pandas may have joined them with another letter than a dot; then the name of the attribute must have one.
pub(super) const OF_SPAN: &[&str] =
    &["span.attributes.", "span_attributes.", "attributes.", "attributes_", "labels_", "tags_"];
pub(super) const OF_RESOURCE: &[&str] =
    &["resource.attributes.", "resource_attributes.", "resource_attributes_"];

/// The fields whose names begin with one of `before`, under the names that they had as attributes.
pub(super) fn flattened(
    entries: &[Attribute],
    before: &[&str],
    interner: &mut Interner,
) -> Vec<Attribute> {
    let attribute = |it: &Attribute| {
        let key = interner.text(bare(&it.key, before)?);
        Some(Attribute { key: with_dots(&key, interner).unwrap_or(key), value: it.value.clone() })
    };
    entries.iter().filter_map(attribute).collect()
}

/// Whether a field is an attribute that an object around it once had.
pub(super) fn is_flattened(key: &str) -> bool {
    [OF_SPAN, OF_RESOURCE].iter().any(|before| bare(key, before).is_some())
}

fn bare<'a>(key: &'a str, before: &[&str]) -> Option<&'a str> {
    before.iter().find_map(|it| {
        let rest = key.strip_prefix(it).filter(|rest| !rest.is_empty())?;
        (it.ends_with('.') || rest.contains(['.', '/'])).then_some(rest)
    })
}

/// Gives attributes their dots back: Jaeger and Data Prepper write `http@method` into an index, which would
/// make an object of `http.method`.
pub(super) fn restore_dots(attributes: &mut [Attribute], interner: &mut Interner) {
    for attribute in attributes {
        if let Some(key) = with_dots(&attribute.key, interner) {
            attribute.key = key;
        }
    }
}

fn with_dots(key: &str, interner: &mut Interner) -> Option<ArcStr> {
    let is_word = |part: &str| {
        !part.is_empty() && part.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_')
    };
    let is_it = key.contains('@') && key.split('@').all(is_word);
    is_it.then(|| interner.text(&key.replace('@', ".")))
}
