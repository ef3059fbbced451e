//! Zipkin JSON (read-only).

mod fields;
mod raw_span;
pub(super) mod read;
mod span;
mod version_1;
