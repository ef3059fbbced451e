//! Readers for formats that need logic or have a syntax of their own, one module each.

pub(crate) mod app_map;
pub(crate) mod builds;
pub(crate) mod cpp_spans;
pub(crate) mod fastrace_console;
pub(crate) mod field_lines;
pub(crate) mod graphql_tracing;
pub(crate) mod har;
pub(crate) mod logfmt;
pub(crate) mod playwright;
pub(crate) mod printed_spans;
pub(crate) mod ruby_spans;
pub(crate) mod tidb_trace;
pub(crate) mod tidb_trace_rows;
