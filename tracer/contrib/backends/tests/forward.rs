//! Received spans are forwarded to a backend once, whatever the backend does meanwhile.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

#[path = "../../../net/tests/net/receiver/client.rs"]
#[allow(dead_code, reason = "the tests of the receiver use the rest")]
mod client;
#[path = "../../../net/tests/net/receiver/harness.rs"]
#[allow(dead_code, reason = "the tests of the receiver use the rest")]
mod harness;

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, ScopeSpans, Span};
use prost14::Message as _;
use raftlens_backends::forward::{
    ForwardError, Forwarding, Relay, Signal, SignalCounts, StartError,
};
use raftlens_model::Value;
use raftlens_net::internal::receiver::Settings;
use raftlens_test_support::http::{Server, response};
use raftlens_test_support::ports::reserved_address;
use tokio::runtime::Runtime;

use self::client::{post, send};
use self::harness::{JSON, PROTOBUF, Running, names, read, request, runtime, settings};

/// Starts a receiver that forwards to an address, with its queue in `directory`.
fn start(runtime: &Runtime, directory: &Path, to: &str) -> Result<Relay, StartError> {
    start_with(runtime, directory, to, |_, _| {})
}

fn start_with(
    runtime: &Runtime,
    directory: &Path,
    to: &str,
    change: impl FnOnce(&mut Settings, &mut Forwarding),
) -> Result<Relay, StartError> {
    let mut settings = settings(directory);
    let mut forwarding = Forwarding::new(directory.join("queue"));
    forwarding.to = Some(to.to_owned());
    forwarding.is_recorded = false;
    change(&mut settings, &mut forwarding);
    runtime.block_on(Relay::start(settings, forwarding))
}

/// The outcome of forwarding the traces.
fn traces(relay: &Relay) -> SignalCounts {
    relay.forwarder.counts().signals[&Signal::Traces].clone()
}

/// Waits until something holds of them.
#[track_caller]
fn wait_for(relay: &Relay, holds: impl Fn(&SignalCounts) -> bool) -> SignalCounts {
    let start = Instant::now();
    loop {
        let counts = traces(relay);
        if holds(&counts) {
            return counts;
        }
        assert!(start.elapsed() < Duration::from_secs(20), "{counts:?}");
        thread::sleep(Duration::from_millis(5));
    }
}

fn post_spans(relay: &Relay, ids: &[u8]) -> u16 {
    post(relay.receiver.http().unwrap(), PROTOBUF, &request(ids).encode_to_vec()).status
}

/// A backend that sends these responses in order, and then only successful ones.
fn scripted(answers: &'static [&'static str]) -> Server {
    Server::start(|number, _| response(answers.get(number - 1).unwrap_or(&"200 OK"), ""))
}

#[test]
fn both_protocols_bring_spans_to_a_backend_and_into_the_file() {
    let directory = tempfile::tempdir().unwrap();
    let backend = Running::start(|_| {});
    let runtime = runtime();
    for (to, id) in [(format!("http://{}", backend.http()), 1), (backend.grpc(), 2)] {
        // The port says nothing here, so the variable would; a path does as well.
        let protocol = if id == 1 { to } else { to.replace("http://", "grpc://") };
        let relay = start_with(&runtime, directory.path(), &protocol, |_, forwarding| {
            forwarding.is_recorded = true;
        });
        let relay = relay.unwrap();
        assert_eq!(post_spans(&relay, &[id]), 200);
        let (counts, forwarded) = runtime.block_on(relay.stop()).unwrap();
        assert_eq!((counts.spans, forwarded.signals[&Signal::Traces].spans), (1, 1));
    }
    let (_, arrived) = backend.stop();
    assert_eq!(names(&arrived), ["span 1", "span 2"]);
    assert_eq!(names(&read(&directory.path().join("out.otlp.jsonl"))), ["span 1", "span 2"]);
}

#[test]
fn undelivered_spans_are_queued_and_delivered_once() {
    let directory = tempfile::tempdir().unwrap();
    let address = reserved_address();
    let runtime = runtime();
    let to = format!("http://{address}");
    let relay = start(&runtime, directory.path(), &to).unwrap();
    assert_eq!(post_spans(&relay, &[1, 2]), 200);
    wait_for(&relay, |counts| counts.stopped_by.is_some());
    let other = start(&runtime, directory.path(), &to).unwrap_err();
    assert!(matches!(other, StartError::Forward(ForwardError::QueueInUse(_))), "{other}");
    runtime.block_on(relay.stop()).unwrap();
    let relay = start(&runtime, directory.path(), &to).unwrap();
    assert_eq!(traces(&relay).waiting_spans, 2);
    assert_eq!(post_spans(&relay, &[3]), 200);

    let backend = Running::start(|settings| settings.listen.http = Some(address));
    let counts = wait_for(&relay, |counts| counts.waiting_bytes == 0);
    assert_eq!((counts.spans, counts.stopped_by), (3, None));
    runtime.block_on(relay.stop()).unwrap();
    let (_, arrived) = backend.stop();
    assert_eq!(names(&arrived), ["span 1", "span 2", "span 3"]);
}

#[test]
fn a_refused_request_is_counted_and_takes_no_other_with_it() {
    let directory = tempfile::tempdir().unwrap();
    let runtime = runtime();
    // Two requests wait while nobody listens, and then go together.
    let nobody = reserved_address();
    let relay = start(&runtime, directory.path(), &format!("http://{nobody}")).unwrap();
    assert_eq!([post_spans(&relay, &[1]), post_spans(&relay, &[2, 3])], [200, 200]);
    wait_for(&relay, |counts| counts.stopped_by.is_some());
    runtime.block_on(relay.stop()).unwrap();
    let backend = scripted(&[
        "503 Service Unavailable\r\nRetry-After: 0",
        "400 Bad Request",
        "400 Bad Request",
    ]);
    let relay = start(&runtime, directory.path(), &backend.url).unwrap();
    let counts = wait_for(&relay, |counts| counts.waiting_bytes == 0);
    assert_eq!((counts.refused_requests, counts.refused_spans, counts.spans), (1, 1, 2));
    assert!(counts.last_refusal.unwrap().contains("400"));
    let both = [request(&[1]).encode_to_vec(), request(&[2, 3]).encode_to_vec()];
    let bodies: Vec<Vec<u8>> = backend.requests().into_iter().map(|request| request.body).collect();
    assert_eq!(bodies, [both.concat(), both.concat(), both[0].clone(), both[1].clone()]);
}

#[test]
fn other_signals_go_on_as_they_came() {
    let directory = tempfile::tempdir().unwrap();
    let runtime = runtime();
    let backend = scripted(&[]);
    let relay = start(&runtime, directory.path(), &format!("{}/base", backend.url)).unwrap();
    let http = relay.receiver.http().unwrap();
    for (path, kind, body) in
        [("/v1/metrics", PROTOBUF, &b"\x0a\x00"[..]), ("/v1/logs", JSON, b"{\"a\": 1}")]
    {
        let earlier = backend.requests().len();
        let first = format!("POST {path} HTTP/1.1\r\nContent-Type: {kind}");
        assert_eq!(send(http, &first, body).status, 200);
        wait_for(&relay, |_| backend.requests().len() > earlier);
        let got = &backend.requests()[earlier];
        assert!(got.head.starts_with(&format!("POST /base{path} HTTP/1.1\r\n")), "{}", got.head);
        assert!(got.head.contains(&format!("content-type: {kind}\r\n")), "{}", got.head);
        assert_eq!(got.body, body);
    }
    let (counts, _) = runtime.block_on(relay.stop()).unwrap();
    assert_eq!(counts.refused_total(), 0);
}

#[test]
fn a_full_queue_applies_backpressure() {
    let directory = tempfile::tempdir().unwrap();
    let runtime = runtime();
    let nobody = reserved_address();
    let to = format!("http://{nobody}");
    let room = 2 * request(&[1]).encoded_len() as u64;
    let relay = start_with(&runtime, directory.path(), &to, |_, it| it.most_queue_bytes = room);
    let relay = relay.unwrap();
    assert_eq!([post_spans(&relay, &[1]), post_spans(&relay, &[2])], [200, 503]);
    let health = send(relay.receiver.http().unwrap(), "GET /healthz HTTP/1.1", b"");
    assert_eq!((health.status, health.json()["status"].as_str()), (503, Some("failing")));
    let metrics = send(relay.receiver.http().unwrap(), "GET /metrics HTTP/1.1", b"");
    let metrics = String::from_utf8(metrics.body).unwrap();
    assert!(metrics.contains("\nraftlens_waiting_spans{signal=\"traces\"} 1\n"), "{metrics}");
}

#[test]
fn health_fails_while_the_backend_rejects_everything() {
    let directory = tempfile::tempdir().unwrap();
    let runtime = runtime();
    let backend = scripted(&["500 Internal Server Error"]).address;
    let relay = start(&runtime, directory.path(), &format!("http://{backend}")).unwrap();
    let get = |path| send(relay.receiver.http().unwrap(), &format!("GET {path} HTTP/1.1"), b"");
    for (status, is_up) in [(503, 0), (200, 1)] {
        assert_eq!(post_spans(&relay, &[1]), 200);
        wait_for(&relay, |counts| counts.waiting_bytes == 0);
        assert_eq!(get("/healthz").status, status);
        let metrics = String::from_utf8(get("/metrics").body).unwrap();
        assert!(metrics.contains(&format!("backend_up{{signal=\"traces\"}} {is_up}")), "{metrics}");
    }
}

/// The first release wrote this queue and was killed; it had delivered the first of three requests.
#[test]
fn a_queue_of_format_1_is_delivered() {
    let directory = tempfile::tempdir().unwrap();
    let queue = directory.path().join("queue/traces");
    std::fs::create_dir_all(&queue).unwrap();
    std::fs::write(queue.join("position"), include_bytes!("queue_format_1/position")).unwrap();
    let segment = include_bytes!("queue_format_1/00000001.queue");
    std::fs::write(queue.join("00000001.queue"), segment).unwrap();
    let (backend, runtime) = (Running::start(|_| {}), runtime());
    let relay = start(&runtime, directory.path(), &format!("http://{}", backend.http())).unwrap();
    wait_for(&relay, |counts| counts.waiting_bytes == 0);
    assert_eq!(names(&backend.stop().1), ["span 2", "span 3"]);
}

#[test]
fn a_recorder_does_not_forward_to_itself() {
    let directory = tempfile::tempdir().unwrap();
    let free = reserved_address();
    let to = format!("http://localhost:{}", free.port());
    let started = start_with(&runtime(), directory.path(), &to, |settings, _| {
        settings.listen.http = Some(free);
    });
    assert!(matches!(started, Err(StartError::Forward(ForwardError::Itself(_)))));
}

/// Requests for a price, each of which asks a bank; each tenth waits for it.
fn sales(first: u8, count: u8) -> ExportTraceServiceRequest {
    const MS: u64 = 1_000_000;
    let spans = (first..first + count).flat_map(|id| {
        let start = 1_700_000_000_000 * MS + u64::from(id) * 100 * MS;
        let took = if id % 10 == 0 { 90 * MS } else { 5 * MS };
        let root = Span {
            trace_id: vec![id; 16],
            span_id: vec![id; 8],
            name: "POST /sale".to_owned(),
            start_time_unix_nano: start,
            end_time_unix_nano: start + took,
            ..Span::default()
        };
        let bank = Span {
            span_id: [vec![id; 7], vec![0]].concat(),
            parent_span_id: vec![id; 8],
            name: "ask bank".to_owned(),
            start_time_unix_nano: start + MS,
            end_time_unix_nano: start + took - MS,
            ..root.clone()
        };
        [root, bank]
    });
    let scope_spans = vec![ScopeSpans { spans: spans.collect(), ..ScopeSpans::default() }];
    let resource_spans = vec![ResourceSpans { scope_spans, ..ResourceSpans::default() }];
    ExportTraceServiceRequest { resource_spans }
}

fn text_of<'a>(span: &'a raftlens_model::Span, key: &str) -> Option<&'a str> {
    match span.attribute(key)? {
        Value::Str(text) => Some(text),
        _ => None,
    }
}

#[test]
fn slow_requests_get_their_cause_and_normal_ones_are_dropped_whole() {
    let directory = tempfile::tempdir().unwrap();
    let backend = Running::start(|_| {});
    let runtime = runtime();
    let to = format!("http://{}", backend.http());
    let relay = start_with(&runtime, directory.path(), &to, |_, forwarding| {
        forwarding.keep = Some("slow,failed".parse().unwrap());
        forwarding.settle = Duration::from_millis(10);
    });
    let relay = relay.unwrap();
    let body = sales(1, 200).encode_to_vec();
    assert_eq!(post(relay.receiver.http().unwrap(), PROTOBUF, &body).status, 200);
    let counts = wait_for(&relay, |counts| counts.waiting_bytes == 0);
    assert_eq!(counts.spans, 40);
    let (_, forwarded) = runtime.block_on(relay.stop()).unwrap();
    assert_eq!(forwarded.let_go.iter().map(|group| group.requests).sum::<u64>(), 180);
    assert_eq!(forwarded.causes.iter().map(|cause| cause.requests).sum::<u64>(), 20);
    let (_, arrived) = backend.stop();
    let roots = arrived.spans.iter().filter(|span| span.parent_span_id.is_none());
    for root in roots {
        assert_eq!(text_of(root, "raftlens.verdict"), Some("slow"));
        assert!(text_of(root, "raftlens.cause").unwrap().contains("ask bank"), "{root:?}");
        assert!(text_of(root, "raftlens.cause.sentence").is_some());
    }
}

#[test]
fn a_cause_is_reported_while_the_backend_is_down() {
    let directory = tempfile::tempdir().unwrap();
    let backend = scripted(&["503 Service Unavailable\r\nRetry-After: 60"; 9]).address;
    let runtime = runtime();
    let relay =
        start_with(&runtime, directory.path(), &format!("http://{backend}"), |_, forwarding| {
            forwarding.keep = Some("slow,100%".parse().unwrap());
            forwarding.settle = Duration::from_millis(10);
        });
    let relay = relay.unwrap();
    let send = |first, count| {
        post(relay.receiver.http().unwrap(), PROTOBUF, &sales(first, count).encode_to_vec()).status
    };
    assert_eq!(send(1, 2), 200);
    wait_for(&relay, |counts| counts.retries > 0);
    assert_eq!(send(3, 200), 200);
    let counts = wait_for(&relay, |_| !relay.forwarder.counts().ongoing.is_empty());
    assert_eq!(counts.spans, 0);
}
