//! Zipkin JSON, which is read and not written.

mod raw_span;
pub(super) mod read;
mod span;
mod version_1;
