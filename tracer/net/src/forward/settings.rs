//! How to forward, and why it cannot begin.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use super::{DestinationError, Keep};
use raftlens_model::redact::Redaction;

/// Where to forward to, and what may wait meanwhile.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Forwarding {
    /// The address of the backend, such as `http://127.0.0.1:4318`; port 4317 stands for gRPC. Without it
    /// `OTEL_EXPORTER_OTLP_ENDPOINT` says where. Headers, timeout, compression and protocol are what the
    /// variables `OTEL_EXPORTER_OTLP_*` say.
    pub to: Option<String>,
    /// The folder for what waits; made if it is not there.
    pub queue: PathBuf,
    /// How much of each signal may wait, in bytes; 1 GiB by default.
    pub most_queue_bytes: u64,
    /// Whether requests that were slow or failed get the cause as attributes of their first span:
    /// `raftlens.cause` and others. Off by default; all spans wait some seconds for it.
    pub explains: bool,
    /// How long after a part of a request the others are there, so that it can be explained; 6 s by default,
    /// since SDKs send every 5 s.
    pub settle: Duration,
    /// Which requests go on; all without it. Whole requests are let go, and counted. Those that go on say
    /// why they were slow or failed, as with [`Forwarding::explains`].
    pub keep: Option<Keep>,
    /// Whether what comes is written to [`Settings::output`](crate::receiver::Settings::output) as well;
    /// on by default.
    pub is_recorded: bool,
    /// What is removed from causes, which appear in metric labels, [`ForwardCounts`](super::ForwardCounts)
    /// and the `raftlens.cause` attributes; secrets by default. The forwarded spans keep their data.
    pub redaction: Redaction,
}

impl Forwarding {
    /// Forwards to what the environment says, with what waits in this folder.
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

/// Forwarding cannot begin.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ForwardError {
    /// Neither an argument nor the environment says where to.
    #[error("nothing says where to forward: name an address, or set OTEL_EXPORTER_OTLP_ENDPOINT")]
    Nowhere,
    /// The address cannot work, or a variable beside it.
    #[error(transparent)]
    Destination(#[from] DestinationError),
    /// What is forwarded would come back.
    #[error(
        "{0} is where this recorder listens: name the address of the backend, or listen elsewhere"
    )]
    Itself(String),
    /// Another recorder uses the queue.
    #[error("{} is in use by another recorder: choose another folder", .0.display())]
    QueueInUse(PathBuf),
    /// The folder of the queue cannot be used.
    #[error("{}: {source}; check that the folder is writable and has room", path.display())]
    Queue {
        /// Which folder.
        path: PathBuf,
        /// What the system says.
        source: io::Error,
    },
}
