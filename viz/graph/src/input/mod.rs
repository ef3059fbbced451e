//! Graph inputs: reference charts, arbitrary DOT, Rust source, spans and a previous layout.

pub(crate) mod chart;
pub(crate) mod from_dot;
#[cfg(feature = "source")]
pub(crate) mod from_source;
pub(crate) mod from_spans;
pub(crate) mod parse;
pub(crate) mod preprocess;
