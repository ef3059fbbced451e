//! Parsers shared by several formats: incremental JSON and protobuf, numbers and ids.

pub(crate) mod ahead;
pub(crate) mod fault;
pub(super) mod ids;
pub(super) mod json;
pub(super) mod loose;
pub(super) mod number;
pub(super) mod plain;
pub(super) mod protobuf;
