//! Forwarding configuration and startup errors.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use raftlens_model::redact::Redaction;

use super::{DestinationError, Keep};

/// Forwarding configuration: backend, queue and analysis options.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Forwarding {
    /// Backend endpoint, such as `http://127.0.0.1:4318`; port 4317 implies gRPC. Defaults to
    /// `OTEL_EXPORTER_OTLP_ENDPOINT`. Headers, timeout, compression and protocol come from the
    /// `OTEL_EXPORTER_OTLP_*` variables.
    pub to: Option<String>,
    /// Queue directory; created if missing.
    pub queue: PathBuf,
    /// Limit on the queued data of all signals, in bytes on disk; 1 GiB by default.
    pub most_queue_bytes: u64,
    /// Whether to add `raftlens.cause` and related attributes to the root spans of slow and failed
    /// requests. Off by default; it delays all spans by several seconds.
    pub explains: bool,
    /// Time allowed for the rest of a trace to arrive before it is analysed; 6 s by default,
    /// because SDKs export every 5 s.
    pub settle: Duration,
    /// Tail sampling policy; `None` forwards everything. Traces are dropped whole and counted.
    /// Forwarded ones get cause attributes, as with [`Forwarding::explains`].
    pub keep: Option<Keep>,
    /// Whether received spans are also written to
    /// [`Settings::output`](raftlens_net::internal::receiver::Settings::output); on by default.
    pub is_recorded: bool,
    /// Redaction of causes, which appear in metric labels, [`ForwardCounts`](super::ForwardCounts)
    /// and the `raftlens.cause` attributes; secrets by default. The forwarded spans keep their data.
    pub redaction: Redaction,
}

impl Forwarding {
    /// Default configuration with this queue directory and the endpoint from the environment.
    pub fn new(queue: impl Into<PathBuf>) -> Self {
        Forwarding {
            to: None,
            queue: queue.into(),
            most_queue_bytes: 1 << 30,
            explains: false,
            settle: Duration::from_secs(6),
            keep: None,
            is_recorded: true,
            redaction: Redaction::SECRETS,
        }
    }
}

/// Failure to start forwarding.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ForwardError {
    /// No endpoint is given, in the settings or in the environment.
    #[error("no endpoint to forward to: pass one, or set OTEL_EXPORTER_OTLP_ENDPOINT")]
    Nowhere,
    /// The endpoint or an exporter environment variable is invalid.
    #[error(transparent)]
    Destination(#[from] DestinationError),
    /// The endpoint is this receiver, which would create a forwarding loop.
    #[error(
        "{0} is this recorder's own address: forward to the backend, or listen on another port"
    )]
    Itself(String),
    /// Another recorder uses the queue.
    #[error("{} is in use by another recorder: choose another directory", .0.display())]
    QueueInUse(PathBuf),
    /// The queue has a format that this version cannot read. It is left unchanged.
    #[error(
        "{} has queue format {version:?}, which this version cannot read: drain it with the \
         version that wrote it, or choose another directory",
        path.display()
    )]
    QueueFormat {
        /// The directory.
        path: PathBuf,
        /// The format version found.
        version: String,
    },
    /// A forwarder thread could not be started.
    #[error("cannot start the forwarder: {0}")]
    Thread(io::Error),
    /// The queue directory is unusable.
    #[error("{}: {source}; check that the directory is writable and the disk is not full", path.display())]
    Queue {
        /// The directory.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
}
