//! Fault injection: the forwarder against a backend that hangs, resets connections, throttles,
//! rejects and answers nonsense, over HTTP and gRPC.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, ScopeSpans, Span};
use prost14::Message as _;
use raftlens_net::internal::otlp::{Backoff, Encoding};
use raftlens_net::internal::receiver::{ForwardSink as _, Request, Signal};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::net::TcpListener;
use tokio::time::sleep;

use super::destination::{Destinations, resolve};
use super::inlet::QueueInput;
use super::{Forwarder, Forwarding, SignalCounts};

#[derive(Clone, Copy, Debug)]
enum Reply {
    Accept,
    /// Accepts after this many milliseconds.
    Slow(u64),
    Hang,
    Reset,
    Throttle,
    TooLarge,
    /// The same as the OpenTelemetry Collector says it.
    TooLargeAs400,
    Reject,
    /// Rejects the first span in a partial success.
    Partial,
    Unauthorized,
    NotFound,
    WebPage,
}

/// The calls and spans that the mock backend received.
#[derive(Default)]
struct Log {
    stored: BTreeSet<u64>,
    /// The number of spans in each call.
    calls: Vec<usize>,
}

type Response = hyper::Response<Full<Bytes>>;

async fn respond(
    request: hyper::Request<Incoming>,
    rule: impl FnOnce(&[u64]) -> Reply,
    log: Arc<Mutex<Log>>,
) -> io::Result<Response> {
    let is_grpc = request.version() == hyper::Version::HTTP_2;
    let body = request.into_body().collect().await.map_err(io::Error::other)?.to_bytes();
    let export = ExportTraceServiceRequest::decode(&body[if is_grpc { 5 } else { 0 }..]).unwrap();
    let scopes = export.resource_spans.into_iter().flat_map(|resource| resource.scope_spans);
    let spans = scopes.flat_map(|scope| scope.spans);
    let ids: Vec<u64> = spans.map(|span| span.start_time_unix_nano).collect();
    log.lock().unwrap().calls.push(ids.len());
    let reply = rule(&ids);
    let (stored, status, (code, message), body): (&[u64], _, _, &[u8]) = match reply {
        Reply::Accept => (&ids, 200, (0, ""), b""),
        Reply::Slow(ms) => {
            sleep(Duration::from_millis(ms)).await;
            (&ids, 200, (0, ""), b"")
        }
        Reply::Hang => std::future::pending().await,
        Reply::Reset => return Err(io::ErrorKind::ConnectionReset.into()),
        Reply::Throttle => (&[], 429, (14, "slow down"), b""),
        Reply::NotFound => (&[], 404, (12, "unknown service"), b""),
        Reply::TooLarge => (&[], 413, (8, "message larger than max"), b""),
        Reply::TooLargeAs400 => (&[], 400, (8, "larger than max"), b"http: request body too large"),
        Reply::Reject => (&[], 400, (3, "invalid"), b""),
        Reply::Partial => (&ids[1..], 200, (0, ""), b"\x0a\x02\x08\x01"),
        Reply::Unauthorized => (&[], 401, (16, "no token"), b""),
        Reply::WebPage => return Ok(Response::new("<html>Log in</html>".into())),
    };
    log.lock().unwrap().stored.extend(stored);
    let response = hyper::Response::builder().header("retry-after", "0");
    let response = match is_grpc {
        true => response
            .header("grpc-status", code)
            .header("grpc-message", message)
            .body([&[0, 0, 0, 0, body.len() as u8], body].concat().into()),
        false => response.status(status).body(body.to_vec().into()),
    };
    Ok(response.unwrap())
}

/// Starts a backend that lets `rule` choose the reply to each call from its span numbers.
async fn backend(
    rule: impl FnMut(&[u64]) -> Reply + Send + 'static,
) -> (SocketAddr, Arc<Mutex<Log>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (rule, log) = (Arc::new(Mutex::new(rule)), Arc::new(Mutex::new(Log::default())));
    let shared = Arc::clone(&log);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            stream.set_nodelay(true).unwrap();
            let (rule, log) = (Arc::clone(&rule), Arc::clone(&shared));
            let service = service_fn(move |request| {
                let rule = Arc::clone(&rule);
                respond(request, move |ids| rule.lock().unwrap()(ids), Arc::clone(&log))
            });
            tokio::spawn(async move {
                let server = auto::Builder::new(TokioExecutor::new());
                drop(server.serve_connection(TokioIo::new(stream), service).await);
            });
        }
    });
    (address, log)
}

/// Starts a forwarder with millisecond backoff.
fn start(
    directory: &Path,
    endpoint: &str,
    timeout_ms: u64,
    max_bytes: u64,
) -> (Forwarder, QueueInput) {
    let variables = |name: &str| name.ends_with("OTLP_TIMEOUT").then(|| timeout_ms.to_string());
    let destinations = [Signal::Traces, Signal::Logs]
        .map(|signal| (signal, resolve(signal, Some(endpoint), &variables).unwrap().unwrap()));
    let [initial, max] = [1, 4].map(Duration::from_millis);
    let backoff = Backoff { initial, max, max_requested: max };
    let forwarding = Forwarding { most_queue_bytes: max_bytes, ..Forwarding::new(directory) };
    Forwarder::start(&forwarding, Destinations(destinations.into()), backoff, false).unwrap()
}

/// A request whose spans carry these numbers as their start times.
fn request(ids: std::ops::Range<u64>) -> Request {
    let span = |id| Span { start_time_unix_nano: id, name: "x".repeat(40), ..Span::default() };
    let scope = ScopeSpans { spans: ids.clone().map(span).collect(), ..ScopeSpans::default() };
    let resource = ResourceSpans { scope_spans: vec![scope], ..ResourceSpans::default() };
    let body = ExportTraceServiceRequest { resource_spans: vec![resource] }.encode_to_vec().into();
    Request { arrived_ms: 0, spans: ids.count() as u32, encoding: Encoding::Protobuf, body }
}

/// Whether the request was acknowledged.
fn submit(inlet: &mut QueueInput, signal: Signal, ids: std::ops::Range<u64>) -> bool {
    inlet.stage(signal, request(ids));
    let is_acknowledged = inlet.has_capacity() && inlet.commit().is_ok();
    inlet.clear();
    is_acknowledged
}

async fn wait_for(
    forwarder: &Forwarder,
    signal: Signal,
    is_done: impl Fn(&SignalCounts) -> bool,
) -> SignalCounts {
    let start = Instant::now();
    loop {
        let counts = forwarder.counts().signals[&signal].clone();
        if is_done(&counts) {
            return counts;
        }
        assert!(start.elapsed() < Duration::from_secs(60), "{counts:?}");
        sleep(Duration::from_millis(2)).await;
    }
}

async fn drained(forwarder: &Forwarder) -> SignalCounts {
    wait_for(forwarder, Signal::Traces, |counts| counts.waiting_bytes == 0).await
}

fn segment_bytes(directory: &Path) -> u64 {
    let files =
        ["traces", "logs"].into_iter().flat_map(|name| directory.join(name).read_dir().unwrap());
    let segments = files.flatten().filter(|file| file.path().extension().is_some());
    segments.filter_map(|file| file.metadata().ok()).map(|metadata| metadata.len()).sum()
}

#[tokio::test]
async fn every_acknowledged_span_arrives_or_is_counted_under_random_faults() {
    use Reply::*;
    const FAULTS: [Reply; 12] = [
        Accept,
        Accept,
        Accept,
        Slow(5),
        Hang,
        Reset,
        Throttle,
        TooLarge,
        Reject,
        Partial,
        Unauthorized,
        WebPage,
    ];
    const MAX_BYTES: u64 = 40_000;
    for seed in 0..6 {
        let (mut faults, mut left) = (SmallRng::seed_from_u64(seed), 80);
        let (address, log) = backend(move |_| {
            left -= 1;
            if left < 0 { Accept } else { FAULTS[faults.random_range(0..FAULTS.len())] }
        })
        .await;
        let directory = tempfile::tempdir().unwrap();
        let endpoint = format!("{}://{address}", ["http", "grpc"][seed as usize % 2]);
        let (forwarder, mut inlet) = start(directory.path(), &endpoint, 150, MAX_BYTES);
        let (mut sizes, mut acknowledged) = (SmallRng::seed_from_u64(!seed), 0);
        let start = Instant::now();
        while log.lock().unwrap().calls.len() < 90 {
            let count = sizes.random_range(1..40);
            if submit(&mut inlet, Signal::Traces, acknowledged..acknowledged + count) {
                acknowledged += count;
            }
            assert!(segment_bytes(directory.path()) <= MAX_BYTES, "seed {seed}");
            assert!(start.elapsed() < Duration::from_secs(60), "seed {seed} stalls");
            sleep(Duration::from_millis(1)).await;
        }
        let counts = drained(&forwarder).await;
        let rejected = counts.refused_spans + counts.rejected_spans;
        assert_eq!(counts.spans + rejected, acknowledged, "seed {seed}: {counts:?}");
        // A span that was stored after a timeout may be rejected when it is sent again.
        let stored = log.lock().unwrap().stored.len() as u64;
        assert!(
            (counts.spans..=acknowledged).contains(&stored),
            "seed {seed}: {stored} {counts:?}"
        );
        assert!(counts.retries > 0 && rejected > 0, "seed {seed}: {counts:?}");
        forwarder.stop().await;
    }
}

#[tokio::test]
async fn a_batch_that_always_fails_is_shrunk() {
    for (failure, requests) in
        [(Reply::Hang, 1), (Reply::TooLarge, 1), (Reply::TooLargeAs400, 1), (Reply::Reset, 16)]
    {
        let rule = move |ids: &[u64]| if ids.len() > 20 { failure } else { Reply::Accept };
        let (address, log) = backend(rule).await;
        let directory = tempfile::tempdir().unwrap();
        let (forwarder, mut inlet) = start(directory.path(), &format!("{address}"), 100, 1 << 20);
        let size = 64 / requests;
        (0..requests).for_each(|n| inlet.stage(Signal::Traces, request(n * size..(n + 1) * size)));
        inlet.commit().unwrap();
        let counts = drained(&forwarder).await;
        assert_eq!((counts.spans, counts.requests), (64, requests), "{failure:?}");
        assert_eq!(log.lock().unwrap().stored.len(), 64);
    }
}

#[tokio::test]
async fn a_rate_limit_or_a_web_page_neither_splits_nor_drops_a_request() {
    for (scheme, reply) in [("grpc", Reply::Throttle), ("http", Reply::WebPage)] {
        let mut replies = std::iter::repeat_n(reply, 7);
        let (address, log) = backend(move |_| replies.next().unwrap_or(Reply::Accept)).await;
        let directory = tempfile::tempdir().unwrap();
        let endpoint = format!("{scheme}://{address}");
        let (forwarder, mut inlet) = start(directory.path(), &endpoint, 60_000, 1 << 20);
        assert!(submit(&mut inlet, Signal::Traces, 0..50));
        assert_eq!(drained(&forwarder).await.spans, 50);
        assert_eq!(log.lock().unwrap().calls, [50; 8]);
    }
}

#[tokio::test]
async fn logs_stay_queued_until_their_credentials_are_accepted() {
    for scheme in ["grpc", "http"] {
        let mut replies = std::iter::repeat_n(Reply::Unauthorized, 3);
        let (address, log) = backend(move |_| replies.next().unwrap_or(Reply::Accept)).await;
        let directory = tempfile::tempdir().unwrap();
        let endpoint = format!("{scheme}://{address}");
        let (forwarder, mut inlet) = start(directory.path(), &endpoint, 60_000, 1 << 20);

        assert!(submit(&mut inlet, Signal::Logs, 0..50));
        let counts = wait_for(&forwarder, Signal::Logs, |counts| counts.waiting_bytes == 0).await;
        assert_eq!((log.lock().unwrap().stored.len(), counts.retries), (50, 3), "{scheme}");
    }
}

#[tokio::test]
async fn logs_stay_queued_while_a_proxy_refuses_every_signal() {
    // The outage ends before an export of logs, or else before the probe that follows one.
    for (scheme, refusals) in [("grpc", 6), ("grpc", 7), ("http", 6), ("http", 7)] {
        let mut replies = std::iter::repeat_n(Reply::NotFound, refusals);
        let (address, log) = backend(move |_| replies.next().unwrap_or(Reply::Accept)).await;
        let directory = tempfile::tempdir().unwrap();
        let endpoint = format!("{scheme}://{address}");
        let (forwarder, mut inlet) = start(directory.path(), &endpoint, 60_000, 1 << 20);

        assert!(submit(&mut inlet, Signal::Logs, 0..50));
        let counts = wait_for(&forwarder, Signal::Logs, |counts| counts.waiting_bytes == 0).await;
        assert_eq!((log.lock().unwrap().stored.len(), counts.refused_requests), (50, 0));
    }
}

#[tokio::test]
async fn a_backend_of_traces_alone_does_not_fill_the_queue_with_logs() {
    for scheme in ["grpc", "http"] {
        // Only the probe is empty.
        let (address, log) =
            backend(|ids| if ids.is_empty() { Reply::Accept } else { Reply::NotFound }).await;
        let directory = tempfile::tempdir().unwrap();
        let endpoint = format!("{scheme}://{address}");
        let (forwarder, mut inlet) = start(directory.path(), &endpoint, 60_000, 1 << 20);

        for refused in 1..=2 {
            assert!(submit(&mut inlet, Signal::Logs, 0..5));
            wait_for(&forwarder, Signal::Logs, |counts| counts.refused_requests == refused).await;
        }
        assert_eq!(log.lock().unwrap().calls, [5, 0, 5, 5], "{scheme}");
    }
}

#[tokio::test]
async fn a_timeout_of_zero_is_no_limit() {
    let (address, _) = backend(|_| Reply::Slow(30)).await;
    let directory = tempfile::tempdir().unwrap();
    let (forwarder, mut inlet) = start(directory.path(), &format!("{address}"), 0, 1 << 20);
    assert!(submit(&mut inlet, Signal::Traces, 0..5));
    let counts = drained(&forwarder).await;
    assert_eq!((counts.spans, counts.retries), (5, 0));
}

#[tokio::test]
async fn all_signals_share_the_disk_limit_and_traces_keep_a_reserve() {
    let (address, _) = backend(|_| Reply::Throttle).await;
    let directory = tempfile::tempdir().unwrap();
    let (_forwarder, mut inlet) = start(directory.path(), &format!("{address}"), 1_000, 20_000);
    while submit(&mut inlet, Signal::Logs, 0..10) {}
    assert!((14_000..=15_000).contains(&segment_bytes(directory.path())));
    while submit(&mut inlet, Signal::Traces, 0..10) {}
    assert!((19_000..=20_000).contains(&segment_bytes(directory.path())));
}
