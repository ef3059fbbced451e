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
//! | `envelope/` | removes what tools put around a line |
//! | `kubernetes/`, `tidb/` | read the records of these programs that have several lines |
//! | `scan/` | identifies the program of a source, and drives all of the above |
//! | `sources/` | sorts the records of an input by the process that wrote them |
//! | `files/` | names the nodes of files, removes their overlaps, and joins them to traces |
//! | `kinds.rs` | plugs all of that into the table of readers |
//!
//! | span | represents | attributes |
//! |---|---|---|
//! | `range`, `put`, `transaction`, ... | a request, at the root of a trace | `log.request`, `log.line`, `request` |
//! | `quorum`, `apply`, `range keys`, ... | a wait within the request | `wait.state` |
//! | `measured` | a node's own metrics (`../metrics/`) | `log.metrics`, `log.series` |
//! | `slow sync`, `late heartbeat`, ... | a node event | `log.event`, `log.line`, `log.peer` |
//!
//! A wait that is not in the log never becomes a span.

pub(crate) mod envelope;
mod files;
pub(crate) mod kinds;
mod kubernetes;
mod messages;
mod records;
mod scan;
mod sources;
pub(crate) mod syntax;
pub(crate) mod tidb;

pub(crate) use envelope::own_time;
pub use files::file_names::NodeNames;
pub use files::file_names::name_file;
pub use files::functions::as_functions;
pub use files::join::join;
pub use files::overlap::Deduplicator;
pub(crate) use kubernetes::traces::year_in_header;
pub use messages::matcher::event_kinds;
pub use messages::schema::EventKind;
pub use messages::services::{KUBERNETES_CLIENT, UNKNOWN_PROGRAM, is_api_server, rank};
pub use records::details;
pub use records::details::strip_details;
pub(crate) use scan::program::{Program, has_sign};
pub(crate) use scan::reader::LogReader;

pub use raftlens_formats::internal::format::IN_ARCHIVE;
#[doc(inline)]
pub use raftlens_formats::internal::format::Overlap;
pub use raftlens_formats::internal::format::moment_ns;
pub use raftlens_formats::internal::format::tell_nodes_apart;
pub use raftlens_formats::internal::format::{LogSource, name_after_node};
pub use raftlens_metrics::readers;
pub use raftlens_metrics::readers::{Metric, known_metrics};
pub use raftlens_model::conventions::is_of_log;

/// Span name of a single store request, which TiDB logs separately from its statement.
pub const STORE_REQUEST: &str = "request to a store";

/// The `log.request` of a ReadIndex round in a log that has no read.
pub const READ_ROUND: &str = "read round";
