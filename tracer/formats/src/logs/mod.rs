//! Converts a store's log to traces. Each request logged as slow becomes a trace with its waits as
//! child spans, and each event that may have blocked requests becomes a span.
//!
//! Each directory imports only those above it:
//!
//! | directory | job |
//! |---|---|
//! | `syntax/` | parses one line |
//! | `messages/` | matches it against the table of each store, in `messages/stores/` |
//! | `records/` | merges the lines of a request, and builds the spans |
//! | `metrics/` | reads dumps and time series |
//! | `envelope/` | removes what tools put around a line |
//! | `kubernetes/`, `tidb/` | read the records of these programs that have several lines |
//! | `scan/` | identifies the program of a source, and drives all of the above |
//! | `files/` | names the nodes of files, removes their overlaps, and joins them to traces |
//!
//! | span | represents | attributes |
//! |---|---|---|
//! | `range`, `put`, `transaction`, ... | a request, at the root of a trace | `log.request`, `log.line`, `request` |
//! | `quorum`, `apply`, `range keys`, ... | a wait within the request | `wait.state` |
//! | `measured` | a node's own metrics (`metrics/`) | `log.metrics`, `log.series` |
//! | `slow sync`, `late heartbeat`, ... | a node event | `log.event`, `log.line`, `log.peer` |
//!
//! A wait that is not in the log never becomes a span.

pub(crate) mod envelope;
mod files;
mod kubernetes;
mod messages;
#[doc(hidden)]
pub mod metrics;
mod records;
mod scan;
pub(crate) mod syntax;
pub(crate) mod tidb;

pub(crate) use envelope::own_time;
pub(crate) use envelope::paths::container_of;
pub use files::file_names::name_file;
#[doc(hidden)]
pub use files::file_names::{IN_ARCHIVE, NodeNames};
pub use files::functions::as_functions;
pub use files::join::join;
pub use files::overlap::{Deduplicator, Overlap};
pub(crate) use kubernetes::traces::year_in_header;
#[doc(hidden)]
pub use messages::matcher::event_kinds;
#[doc(hidden)]
pub use messages::schema::EventKind;
#[doc(hidden)]
pub use messages::services::{KUBERNETES_CLIENT, UNKNOWN_PROGRAM, is_api_server, rank};
#[doc(hidden)]
pub use metrics::{Metric, known_metrics};
#[doc(hidden)]
pub use records::attributes::name_after_node;
pub use records::attributes::{is_of_log, tell_nodes_apart};
#[doc(hidden)]
pub use records::details;
pub use records::details::strip_details;
#[doc(hidden)]
pub use records::source::LogSource;
pub(crate) use records::source::SkipCounts;
pub(crate) use scan::program::{Program, has_sign, has_warnings, is_log};
pub(crate) use scan::reader::LogReader;
pub(crate) use syntax::time::{LogTime, year_after};

/// Span name of a single store request, which TiDB logs separately from its statement.
#[doc(hidden)]
pub const STORE_REQUEST: &str = "request to a store";

/// The `log.request` of a ReadIndex round in a log that has no read.
#[doc(hidden)]
pub const READ_ROUND: &str = "read round";

/// Parses a log timestamp (a date and time, or seconds since 1970) to nanoseconds since the Unix
/// epoch. A timestamp without a zone is read as UTC.
pub fn moment_ns(text: &str) -> Option<u64> {
    syntax::time::parse_timestamp(text.as_bytes(), 1970).map(|log_time| log_time.ns)
}
