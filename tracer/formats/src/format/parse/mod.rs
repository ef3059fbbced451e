//! Parsers shared by several formats: incremental JSON, keys, numbers and ids.

pub(crate) mod ahead;
pub(super) mod chunk;
pub(super) mod ids;
pub(super) mod interner;
pub(super) mod json;
pub(super) mod keys;
pub(super) mod loose;
pub(super) mod number;
pub(super) mod plain;
pub(super) mod scalars;
mod short_strings;
