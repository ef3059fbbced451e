//! Adapter for the OpenTelemetry SDK for Swift, which wraps each attribute value in an object.

use raftlens_formats::internal::format::{Record, untyped};
use raftlens_model::Attribute;

/// Unwraps the attributes of a span that this SDK printed.
pub(crate) fn decode_attributes(record: &Record<'_>, attributes: &mut [Attribute]) {
    if record.has("span") && record.has("traceflags.sampled") && !record.has("name") {
        attributes.iter_mut().for_each(|attribute| attribute.value = untyped(&attribute.value));
    }
}
