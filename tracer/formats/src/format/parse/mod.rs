//! Parsers shared by several formats: incremental JSON, keys, numbers and ids.

pub(crate) mod ahead;
pub mod chunk;
pub mod ids;
pub mod interner;
pub(super) mod json;
pub mod keys;
pub mod loose;
pub mod normalize;
pub(super) mod number;
pub(super) mod plain;
pub mod scalars;
mod short_strings;
pub(super) mod wire;

/// Maximum nesting depth of values.
pub const MAX_DEPTH: usize = 128;
