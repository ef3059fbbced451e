//! Parsers shared by several formats: incremental JSON, keys, numbers and ids.

pub(crate) mod ahead;
pub(crate) mod chunk;
pub(crate) mod ids;
pub(crate) mod interner;
pub(super) mod json;
pub(crate) mod keys;
pub(crate) mod loose;
pub(crate) mod normalize;
pub(super) mod number;
pub(super) mod plain;
pub(crate) mod scalars;
mod short_strings;
pub(super) mod wire;

/// Maximum nesting depth of values.
pub const MAX_DEPTH: usize = 128;
