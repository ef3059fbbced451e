//! Converts a store's log to traces. Each request logged as slow becomes a trace with its waits as
//! child spans, and each event that may have blocked requests becomes a span.
//!
//! A line passes through these stages:
//!
//! 1. `reader.rs` selects relevant lines by marker substrings; `warnings.rs` groups other warnings.
//! 2. `line.rs` strips the envelope, with `nested.rs` and `hclog.rs` for JSON and `rows.rs` for tables.
//! 3. `matcher.rs` matches a message from a store's table in `stores/`; `schema.rs` defines the format.
//! 4. `dispatch.rs` passes the message to the node that logged it (`node.rs`).
//! 5. `request.rs` merges the lines about one request.
//! 6. `spans.rs` builds the spans, with the attributes defined in `attributes.rs`.
//!
//! `tidb/` reads TiDB's multi-line statement records.
//!
//! | span | represents | attributes |
//! |---|---|---|
//! | `range`, `put`, `transaction`, ... | a request, at the root of a trace | `log.request`, `log.line`, `request` |
//! | `quorum`, `apply`, `range keys`, ... | a wait within the request | `wait.state` |
//! | `measured` | a node's own metrics (`metrics.rs`) | `log.metrics` |
//! | `slow sync`, `late heartbeat`, ... | a node event | `log.event`, `log.line`, `log.peer` |
//!
//! A wait that is not in the log never becomes a span.

mod attributes;
mod brackets;
#[doc(hidden)]
pub mod details;
mod dispatch;
mod fields;
mod functions;
mod hclog;
mod identity;
mod join;
mod kube_audit;
mod kube_traces;
mod line;
mod matcher;
mod metrics;
mod nested;
mod node;
mod overlap;
mod pairs;
mod reader;
mod request;
mod rows;
mod schema;
mod spans;
mod template;
pub(crate) mod tidb;
mod time;
mod truncated;
mod warnings;
mod wrapped;

#[doc(hidden)]
pub use attributes::{IN_ARCHIVE, name_after_node};
pub use attributes::{is_of_log, name_file, tell_nodes_apart};
pub use details::strip_details;
pub use functions::as_functions;
pub use join::join;
#[doc(hidden)]
pub use matcher::event_kinds;
#[doc(hidden)]
pub use metrics::{Metric, known_metrics};
pub use overlap::{Deduplicator, Overlap};
pub(crate) use reader::{LogReader, SkipCounts, has_warnings, is_log, may_become_log};
#[doc(hidden)]
pub use schema::EventKind;
pub(crate) use truncated::{count_truncated, truncation_width};

/// Span name of a single store request, which TiDB logs separately from its statement.
#[doc(hidden)]
pub const STORE_REQUEST: &str = "request to a store";

/// The `log.request` of a ReadIndex round in a log that has no read.
#[doc(hidden)]
pub const READ_ROUND: &str = "read round";

/// Parses a log timestamp (a date and time, or seconds since 1970) to nanoseconds since the Unix
/// epoch. A timestamp without a zone is read as UTC.
pub fn moment_ns(text: &str) -> Option<u64> {
    time::parse_timestamp(text.as_bytes(), 1970).map(|log_time| log_time.ns)
}
