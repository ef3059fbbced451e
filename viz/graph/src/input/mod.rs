//! Graph inputs: reference charts, arbitrary DOT, Rust source, spans and a previous layout.

#[cfg(feature = "source")]
pub(crate) mod from_source;
pub(crate) mod from_spans;
