//! Jaeger JSON: what its UI saves and uploads, and what its legacy API returns.

pub(super) mod read;
mod span;
pub(super) mod tags;
pub(super) mod write;
