//! The messages of `scip.proto` (<https://github.com/sourcegraph/scip>), with only the fields that locate functions.
//!
//! The crate `scip` has them all, and depends on a second runtime of protobuf.

use prost14::Message;

#[derive(Message)]
#[prost(prost_path = "prost14")]
pub(super) struct Index {
    #[prost(message, optional, tag = "1")]
    pub(super) metadata: Option<Metadata>,
    #[prost(message, repeated, tag = "2")]
    pub(super) documents: Vec<Document>,
}

#[derive(Message)]
#[prost(prost_path = "prost14")]
pub(super) struct Metadata {
    #[prost(string, tag = "3")]
    pub(super) project_root: String,
}

#[derive(Message)]
#[prost(prost_path = "prost14")]
pub(super) struct Document {
    #[prost(string, tag = "1")]
    pub(super) relative_path: String,
    #[prost(message, repeated, tag = "2")]
    pub(super) occurrences: Vec<SymbolOccurrence>,
    #[prost(int32, tag = "6")]
    pub(super) position_encoding: i32,
}

/// Newer indexers write its ranges as messages, which take precedence over the lists of numbers.
#[derive(Message)]
#[prost(prost_path = "prost14")]
pub(super) struct SymbolOccurrence {
    #[prost(uint32, repeated, tag = "1")]
    pub(super) range: Vec<u32>,
    #[prost(string, tag = "2")]
    pub(super) symbol: String,
    /// Bit 0 marks the definition.
    #[prost(int32, tag = "3")]
    pub(super) symbol_roles: i32,
    #[prost(uint32, repeated, tag = "7")]
    pub(super) enclosing_range: Vec<u32>,
    #[prost(message, optional, tag = "8")]
    pub(super) single_line_range: Option<SingleLineRange>,
    #[prost(message, optional, tag = "9")]
    pub(super) multi_line_range: Option<MultiLineRange>,
    #[prost(message, optional, tag = "10")]
    pub(super) single_line_enclosing_range: Option<SingleLineRange>,
    #[prost(message, optional, tag = "11")]
    pub(super) multi_line_enclosing_range: Option<MultiLineRange>,
}

#[derive(Clone, Copy, Message)]
#[prost(prost_path = "prost14")]
pub(super) struct SingleLineRange {
    #[prost(uint32, tag = "1")]
    pub(super) line: u32,
    #[prost(uint32, tag = "2")]
    pub(super) start: u32,
    #[prost(uint32, tag = "3")]
    pub(super) end: u32,
}

#[derive(Clone, Copy, Message)]
#[prost(prost_path = "prost14")]
pub(super) struct MultiLineRange {
    #[prost(uint32, tag = "1")]
    pub(super) start_line: u32,
    #[prost(uint32, tag = "2")]
    pub(super) start: u32,
    #[prost(uint32, tag = "3")]
    pub(super) end_line: u32,
    #[prost(uint32, tag = "4")]
    pub(super) end: u32,
}
