//! Serves an axum router on a listener, over HTTP/1 and HTTP/2.
//!
//! `axum::serve` has no setting for the number of connections, their idle time or their buffers, on which
//! the bound on memory depends. So this passes each connection to hyper itself.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use axum::Router;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// Idle timeout of a connection, before its first request or between requests.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// Time allowed to flush responses on shutdown. A graceful gRPC close needs the peer's cooperation,
/// which an idle peer does not give.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(100);
/// Connection limit; further connections wait.
const MAX_CONNECTIONS: usize = 256;
/// First byte of a TLS handshake; HTTP requests start with a letter.
const TLS_HANDSHAKE: [u8; 1] = [0x16];
/// Read buffer size per connection, in bytes.
const READ_BUFFER_BYTES: usize = 64 << 10;
/// Maximum concurrent streams per HTTP/2 connection.
const MAX_STREAMS: u32 = 32;

/// The connections of a server, on all its listeners. Clones share them.
#[derive(Clone, Debug)]
pub struct Connections {
    permits: Arc<Semaphore>,
    tls_attempts: Arc<AtomicU64>,
    /// Signals shutdown when it changes, or its sender is dropped.
    stopped: watch::Receiver<bool>,
}

impl Connections {
    /// Also returns the sender that shuts the server down.
    pub fn new() -> (Connections, watch::Sender<bool>) {
        let (stop, stopped) = watch::channel(false);
        let permits = Arc::new(Semaphore::new(MAX_CONNECTIONS));
        (Connections { permits, tls_attempts: Arc::default(), stopped }, stop)
    }

    /// Returns the number of connections that began with a TLS handshake, and were closed.
    pub(super) fn tls_attempts(&self) -> u64 {
        self.tls_attempts.load(Ordering::Relaxed)
    }

    /// Accepts connections until shutdown, then waits for the open ones.
    pub async fn serve(mut self, listener: TcpListener, router: Router) {
        let mut served = JoinSet::new();
        loop {
            while served.try_join_next().is_some() {}

            let permits = Arc::clone(&self.permits);
            let next = async { (permits.acquire_owned().await, listener.accept().await) };
            let (permit, accepted) = tokio::select! {
                _ = self.stopped.changed() => break,
                next = next => next,
            };
            let Ok((stream, _)) = accepted else {
                // Out of file descriptors, or the connection was already closed.
                sleep(Duration::from_millis(20)).await;
                continue;
            };

            let connection = self.clone().serve_one(stream, router.clone());
            served.spawn(async move {
                connection.await;
                drop(permit);
            });
        }

        drop(listener);
        while served.join_next().await.is_some() {}
    }

    async fn serve_one(mut self, stream: TcpStream, router: Router) {
        // Responses are small and latency-sensitive.
        let _ = stream.set_nodelay(true);

        let mut first = [0];
        let peeked = tokio::select! {
            peeked = timeout(IDLE_TIMEOUT, stream.peek(&mut first)) => peeked,
            _ = self.stopped.changed() => return,
        };
        if matches!(peeked, Ok(Ok(1))) && first == TLS_HANDSHAKE {
            // A TLS client could not read a plaintext error.
            self.tls_attempts.fetch_add(1, Ordering::Relaxed);
            return;
        }

        // Each request in flight holds a receiver of this channel.
        let (in_flight, router) = (watch::Sender::new(()), TowerToHyperService::new(router));
        let service = service_fn(|request| {
            let (pending, response) = (in_flight.subscribe(), router.call(request));
            async move { response.await.inspect(|_| drop(pending)) }
        });
        let protocols = protocols();
        let mut connection = pin!(protocols.serve_connection(TokioIo::new(stream), service));

        // An error means that the peer disconnected or does not speak HTTP; there is nobody to notify.
        tokio::select! {
            _ = connection.as_mut() => return,
            _ = self.stopped.changed() => connection.as_mut().graceful_shutdown(),
        }
        let silence = async {
            in_flight.closed().await;
            sleep(FLUSH_TIMEOUT).await;
        };
        tokio::select! {
            _ = connection => {}
            () = silence => {}
        }
    }
}

fn protocols() -> auto::Builder<TokioExecutor> {
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE_TIMEOUT)
        .max_buf_size(READ_BUFFER_BYTES);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(MAX_STREAMS)
        .keep_alive_interval(IDLE_TIMEOUT);
    builder
}
