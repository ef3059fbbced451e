//! Jaeger JSON: the download and upload format of its UI, and the response of its legacy API.

pub(super) mod read;
mod span;
pub(super) mod tags;
pub(super) mod write;
