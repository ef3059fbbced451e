//! The receiver's server. On graceful shutdown it stops accepting, finishes in-flight requests and
//! finalizes the last file.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::budget::Budget;
use super::connections::Connections;
use super::counts::{Counts, Refusals};
use super::files::{Files, Plan};
use super::hosts::HostFilter;
use super::metrics::Health;
use super::routes::router;
use super::sink::{ForwardSink, Monitor};
use super::writer::{Queue, Writer};
use super::{Listen, ReceiverError};

/// Retry delay sent with retryable errors.
pub(super) const RETRY_AFTER: Duration = Duration::from_secs(1);
/// Time allowed for in-flight requests on shutdown.
const GRACE: Duration = Duration::from_secs(5);

/// Receiver configuration.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The listen addresses.
    pub listen: Listen,
    /// The output file. Rotation inserts a sequence number before the extension:
    /// `out-000001.otlp.jsonl`.
    pub output: PathBuf,
    /// Rotate the file when it reaches this size, in bytes.
    pub rotate_bytes: Option<u64>,
    /// Rotate the file this long after its first span.
    pub rotate_after: Option<Duration>,
    /// Number of completed files to retain with rotation; the oldest are deleted.
    pub most_files: Option<usize>,
    /// Whether to fsync each write before acknowledging it. Off by default, in which case only
    /// completed files are guaranteed to survive a power failure.
    pub is_synced: bool,
    /// Number of spans after which the receiver is [finished](Receiver::finished).
    pub most_spans: Option<u64>,
    /// Maximum decompressed request size, in bytes; 64 MiB by default.
    pub most_request_bytes: usize,
    /// Memory budget for pending requests, in bytes; 64 MiB by default, and raised to at least four
    /// times the maximum request size.
    pub most_waiting_bytes: usize,
    /// Time a request may wait for memory before it is rejected; 5 s by default.
    pub patience: Duration,
}

impl Settings {
    /// Default configuration: one file, without rotation.
    pub fn new(listen: Listen, output: impl Into<PathBuf>) -> Self {
        Settings {
            listen,
            output: output.into(),
            rotate_bytes: None,
            rotate_after: None,
            most_files: None,
            is_synced: false,
            most_spans: None,
            most_request_bytes: 64 << 20,
            most_waiting_bytes: 64 << 20,
            patience: Duration::from_secs(5),
        }
    }

    fn plan(&self) -> Plan {
        Plan {
            path: self.output.clone(),
            rotate_bytes: self.rotate_bytes,
            rotate_after: self.rotate_after,
            most_files: self.most_files,
            is_synced: self.is_synced,
        }
    }
}

/// The receiver's connection to a forwarder.
pub struct ForwardHooks {
    pub sink: Box<dyn ForwardSink>,
    pub monitor: Box<dyn Monitor>,
    /// Whether requests are written to a file as well.
    pub is_recorded: bool,
}

/// State shared by all request handlers.
#[derive(Debug)]
pub(super) struct HandlerState {
    pub(super) budget: Budget,
    pub(super) queue: Queue,
    pub(super) refusals: Arc<Refusals>,
    pub(super) most_request_bytes: usize,
    /// Whether requests are forwarded, including those of other signals.
    pub(super) forwards: bool,
    pub(super) health: Health,
    pub(super) hosts: Arc<HostFilter>,
}

/// A running receiver. Dropping it stops it without waiting for the last file to be finalized.
#[derive(Debug)]
pub struct Receiver {
    grpc: Option<SocketAddr>,
    http: Option<SocketAddr>,
    most_spans: Option<u64>,
    refusals: Arc<Refusals>,
    writer: Writer,
    continued_bytes: Option<u64>,
    connections: Connections,
    hosts: Arc<HostFilter>,
    /// Signals shutdown when changed or dropped.
    stop: watch::Sender<bool>,
    listeners: JoinSet<()>,
}

impl Receiver {
    /// Binds the ports, creates the file and starts accepting requests. Requires a Tokio runtime
    /// with I/O and time enabled.
    ///
    /// # Errors
    ///
    /// [`ReceiverError`]; nothing is left behind.
    pub async fn start(settings: Settings) -> Result<Receiver, ReceiverError> {
        // Bind first: it detects another running recorder and leaves nothing behind on failure.
        let ports = Ports::bind(&settings.listen).await?;
        let files = Files::open(settings.plan())?;
        Receiver::serve(&settings, ports, Some(files), None)
    }

    /// Like [`Receiver::start`], but passes all requests, including metrics and logs, to a
    /// forwarder.
    pub async fn start_with_hooks(
        settings: Settings,
        hooks: ForwardHooks,
    ) -> Result<Receiver, ReceiverError> {
        let ports = Ports::bind(&settings.listen).await?;
        let files = match hooks.is_recorded {
            true => Some(Files::open(settings.plan())?),
            false => None,
        };
        Receiver::serve(&settings, ports, files, Some(hooks))
    }

    fn serve(
        settings: &Settings,
        Ports { grpc, http }: Ports,
        files: Option<Files>,
        hooks: Option<ForwardHooks>,
    ) -> Result<Receiver, ReceiverError> {
        let (sink, monitor) = hooks.map(|hooks| (hooks.sink, hooks.monitor)).unzip();
        let forwards = sink.is_some();
        let continued_bytes = files.as_ref().and_then(|files| files.continued_bytes);
        let (queue, writer) = Writer::start(files, sink)
            .map_err(|source| ReceiverError::Output { path: settings.output.clone(), source })?;
        let refusals = Arc::new(Refusals::default());
        let most_waiting = settings.most_waiting_bytes.max(4 * settings.most_request_bytes);
        let hosts = Arc::new(HostFilter::default());
        let intake = Arc::new(HandlerState {
            hosts: Arc::clone(&hosts),
            budget: Budget::new(most_waiting, settings.patience),
            queue,
            refusals: Arc::clone(&refusals),
            most_request_bytes: settings.most_request_bytes,
            forwards,
            health: Health::new(&writer, &refusals, &hosts, monitor),
        });
        let (connections, stop) = Connections::new();
        let address = |listener: &Option<TcpListener>| {
            listener.as_ref().and_then(|listener| listener.local_addr().ok())
        };
        let (grpc_address, http_address) = (address(&grpc), address(&http));
        let mut listeners = JoinSet::new();
        for listener in [grpc, http].into_iter().flatten() {
            let is_loopback = listener.local_addr().is_ok_and(|address| address.ip().is_loopback());
            listeners.spawn(connections.clone().serve(listener, router(&intake, is_loopback)));
        }
        Ok(Receiver {
            grpc: grpc_address,
            http: http_address,
            most_spans: settings.most_spans,
            refusals,
            writer,
            continued_bytes,
            connections,
            hosts,
            stop,
            listeners,
        })
    }

    /// The bound gRPC address, with the actual port if port 0 was requested.
    pub fn grpc(&self) -> Option<SocketAddr> {
        self.grpc
    }

    /// The bound HTTP address.
    pub fn http(&self) -> Option<SocketAddr> {
        self.http
    }

    /// Initial file size in bytes, if this receiver appends to the file of an earlier one.
    pub fn continued_bytes(&self) -> Option<u64> {
        self.continued_bytes
    }

    /// Returns the current statistics.
    pub fn counts(&self) -> Counts {
        Counts { refused: self.refusals.snapshot(), ..self.writer.counts() }
    }

    /// Number of connections that attempted a TLS handshake, which is unsupported. Exporters use
    /// TLS when their endpoint has the scheme https, or no scheme.
    pub fn tls_attempts(&self) -> u64 {
        self.connections.tls_attempts()
    }

    /// Lets browsers address a loopback listener by this host name. Otherwise a request from a
    /// non-local web page must use a loopback name, which prevents DNS rebinding.
    pub fn allow_host(&self, host: &str) {
        self.hosts.allow(host);
    }

    /// Number of browser requests refused for their host name; see [`Receiver::allow_host`].
    pub fn foreign_host_requests(&self) -> u64 {
        self.hosts.refused()
    }

    /// Waits until [`Settings::most_spans`] spans are written; forever if that is unset.
    pub async fn finished(&self) {
        let mut spans = self.writer.spans.clone();
        let most = self.most_spans.unwrap_or(u64::MAX);
        // An error means that the writer thread has exited; `stop` reports it.
        let _ = spans.wait_for(|count| *count >= most).await;
    }

    /// Stops accepting, finishes in-flight requests and finalizes the file.
    ///
    /// # Errors
    ///
    /// [`ReceiverError`] if the last file could not be finalized; its `.part` file remains.
    pub async fn stop(mut self) -> Result<Counts, ReceiverError> {
        let _ = self.stop.send(true);
        let ended = timeout(GRACE, async { while self.listeners.join_next().await.is_some() {} });
        if ended.await.is_err() {
            // Aborted requests were not acknowledged, so their clients will retry.
            self.listeners.shutdown().await;
        }
        drop(self.listeners);
        let writer = self.writer;
        let joined = tokio::task::spawn_blocking(move || writer.join());
        let counts = joined.await.map_err(|_| ReceiverError::WriterEnded)??;
        Ok(Counts { refused: self.refusals.snapshot(), ..counts })
    }
}

/// The bound listeners.
struct Ports {
    grpc: Option<TcpListener>,
    http: Option<TcpListener>,
}

impl Ports {
    async fn bind(listen: &Listen) -> Result<Ports, ReceiverError> {
        Ok(Ports { grpc: bind(listen.grpc).await?, http: bind(listen.http).await? })
    }
}

async fn bind(address: Option<SocketAddr>) -> Result<Option<TcpListener>, ReceiverError> {
    let Some(address) = address else { return Ok(None) };
    match TcpListener::bind(address).await {
        Ok(listener) => Ok(Some(listener)),
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
            Err(ReceiverError::PortTaken { address })
        }
        Err(source) => Err(ReceiverError::Listen { address, source }),
    }
}
