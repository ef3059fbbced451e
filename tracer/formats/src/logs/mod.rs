//! Converts a store's log to traces. Each request logged as slow becomes a trace with its waits as
//! child spans, and each event that may have blocked requests becomes a span.
//!
//! A line passes through these stages:
//!
//! 1. `envelope/` removes what tools put around it, and `program.rs` identifies its author.
//! 2. `reader.rs` selects relevant lines by marker substrings; `warnings.rs` groups other warnings.
//! 3. `line.rs` parses it, and `matcher.rs` matches a message from a store's table in `stores/`.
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
//! | `measured` | a node's own metrics (`metrics/`) | `log.metrics`, `log.series` |
//! | `slow sync`, `late heartbeat`, ... | a node event | `log.event`, `log.line`, `log.peer` |
//!
//! A wait that is not in the log never becomes a span.

mod attributes;
mod brackets;
#[doc(hidden)]
pub mod details;
mod dispatch;
pub(crate) mod envelope;
mod fields;
mod file_names;
mod functions;
mod hclog;
mod identity;
mod join;
mod klog;
mod kube_audit;
mod kube_traces;
mod line;
mod matcher;
#[doc(hidden)]
pub mod metrics;
mod node;
pub(crate) mod normalize;
mod overlap;
mod pairs;
mod program;
mod reader;
mod request;
mod schema;
mod source;
mod spans;
mod template;
pub(crate) mod tidb;
mod time;
mod times;
mod warnings;

#[doc(hidden)]
pub use attributes::name_after_node;
pub use attributes::{is_of_log, tell_nodes_apart};
pub use details::strip_details;
pub(crate) use file_names::container_of;
pub use file_names::name_file;
#[doc(hidden)]
pub use file_names::{IN_ARCHIVE, NodeNames};
pub use functions::as_functions;
pub use join::join;
pub(crate) use kube_traces::year_in_header;
pub(crate) use line::own_time;
#[doc(hidden)]
pub use matcher::event_kinds;
#[doc(hidden)]
pub use metrics::{Metric, known_metrics};
pub use overlap::{Deduplicator, Overlap};
#[doc(hidden)]
pub use program::{KUBERNETES_CLIENT, UNKNOWN_PROGRAM, is_api_server, rank};
pub(crate) use program::{Program, has_sign, has_warnings, is_log};
pub(crate) use reader::{LogReader, SkipCounts};
#[doc(hidden)]
pub use schema::EventKind;
#[doc(hidden)]
pub use source::LogSource;
pub(crate) use time::{LogTime, year_after};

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
