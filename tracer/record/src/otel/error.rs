//! Errors in setting up recording and in exporting spans.

use std::path::PathBuf;
use std::time::Duration;

use raftlens_formats::WriteFileError;

/// Recording could not be set up.
#[derive(Debug, thiserror::Error)]
pub enum InitError {
    /// No destination is configured.
    #[error(
        "no destination for spans: call .file(..), .memory() or .otlp(..), or set \
         OTEL_EXPORTER_OTLP_ENDPOINT (which needs the feature `otlp`)"
    )]
    NoDestination,
    /// The directory of a trace file does not exist.
    #[error("the trace file {} cannot be written: its directory does not exist; create it first", .0.display())]
    NoFolder(PathBuf),
    /// The program has a global subscriber already.
    #[error("a global subscriber is installed already; install one only, or use .build()")]
    AlreadyInstalled,
    /// The exporter did not accept its settings.
    #[error("spans cannot be sent to {endpoint}: {reason}")]
    Otlp {
        /// The OTLP endpoint.
        endpoint: String,
        /// The cause, with advice.
        reason: String,
    },
}

/// Spans could not be delivered. The instrumented program is not affected.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// A trace file could not be written.
    #[error(transparent)]
    File(#[from] WriteFileError),
    /// The receiver refused spans, all or some, or could not be reached.
    #[error("{spans} spans were not delivered to {endpoint}: {reason}")]
    NotDelivered {
        /// The OTLP endpoint.
        endpoint: String,
        /// The number of spans lost since the last flush.
        spans: u64,
        /// The error of the last attempt, with advice.
        reason: String,
    },
    /// The receiver is too slow.
    #[error("{endpoint} did not accept all spans within {waited:?}; {spans} are still queued")]
    Timeout {
        /// The OTLP endpoint.
        endpoint: String,
        /// The timeout that elapsed.
        waited: Duration,
        /// The number of spans still queued or in flight.
        spans: u64,
    },
}
