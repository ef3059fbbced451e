//! The receiver: what is sent is in the file, what is wrong is refused as the protocol says, and
//! what was acknowledged is never lost.

mod client;
mod files;
mod harness;
#[cfg(feature = "live")]
mod live;

use std::io::Write as _;
use std::net::TcpListener;
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use opentelemetry_proto::tonic::collector::trace::v1::trace_service_client::TraceServiceClient;
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::tonic::trace::v1::span::Link;
use prost14::Message as _;
use raftlens_formats::Format;
use raftlens_formats::internal::format;
use raftlens_model::TraceSet;
use raftlens_net::internal::receiver::{Reason, Receiver, ReceiverError};
use raftlens_record::{Init, TraceContext, init};
use raftlens_test_support::ports::reserved_address;
use tonic::codec::CompressionEncoding;
use tonic_types::StatusExt as _;
use tracing::{Dispatch, dispatcher};

use client::{begin, begin_accepted, end, post, send};
use harness::{JSON, PROTOBUF, Running, names, read, request, runtime, settings};

/// Everything that a span can have, through an exporter of OpenTelemetry; yields what it recorded.
fn record(exporter: Init) -> TraceSet {
    let (subscriber, guard) = exporter.service_name("shop").memory().build().unwrap();
    dispatcher::with_default(&Dispatch::new(subscriber), || {
        let read = tracing::info_span!("read", number = 7_u64, part = 0.5, ok = true, text = "ä\n");
        let context = TraceContext::of(&read).unwrap();
        read.in_scope(|| tracing::info!(name: "case", title = "LeaseState::Expired"));
        tracing::info_span!(parent: &read, "child", otel.status_code = "ERROR").in_scope(|| {});
        let callback = tracing::info_span!(parent: None, "callback", otel.kind = "consumer");
        assert!(TraceContext::follow(&callback, context, "callback"));
    });
    let recorded = guard.memory().snapshot();
    guard.shutdown().unwrap();
    recorded
}

/// One request is one resource, so the numbers of resources differ and nothing else.
fn assert_same(mut found: TraceSet, expected: &TraceSet) {
    // The exporter takes them from a hash map.
    found.resources[0].attributes.sort_by(|one, other| one.key.cmp(&other.key));
    assert_eq!(found.resources[0], expected.resources[0]);
    found.spans.iter_mut().for_each(|span| span.resource = 0);
    found.spans.sort_by_key(|span| span.span_id);
    let mut expected = expected.spans.clone();
    expected.sort_by_key(|span| span.span_id);
    assert_eq!(found.spans, expected);
}

#[test]
fn spans_sent_over_http_are_in_the_file() {
    let running = Running::start(|_| {});
    let recorded = record(init().otlp(format!("http://{}", running.http())));
    let (counts, traces) = running.stop();
    assert_eq!((counts.spans, counts.rejected_spans, counts.refused_total()), (3, 0, 0));
    assert_same(traces, &recorded);
}

#[test]
fn spans_sent_over_grpc_are_in_the_file() {
    let running = Running::start(|_| {});
    let recorded = record(init().otlp_grpc(running.grpc()));
    let (counts, traces) = running.stop();
    assert_eq!((counts.spans, counts.rejected_spans, counts.refused_total()), (3, 0, 0));
    assert_same(traces, &recorded);
}

#[test]
fn either_port_takes_either_protocol() {
    let running = Running::start(|_| {});
    let grpc = running.receiver.grpc().unwrap();
    let over_http = record(init().otlp(format!("http://{grpc}")));
    let over_grpc = record(init().otlp_grpc(format!("http://{}", running.http())));
    let (_, traces) = running.stop();
    assert_eq!(traces.spans.len(), over_http.spans.len() + over_grpc.spans.len());
}

#[test]
fn every_form_of_a_request_gives_the_same_spans() {
    let running = Running::start(|_| {});
    let protobuf = request(&[1, 2]).encode_to_vec();
    assert_eq!(post(running.http(), PROTOBUF, &protobuf).status, 200);
    let json = br#"{"resourceSpans":[{"scopeSpans":[{"spans":[
        {"traceId":"03030303030303030303030303030303","spanId":"0303030303030303","name":"span 3"}
    ]}]}]}"#;
    let answer = post(running.http(), "Application/JSON; charset=utf-8", json);
    assert_eq!((answer.status, answer.json()), (200, serde_json::json!({})));
    assert_eq!(answer.header("content-type"), Some(JSON));
    let gzip = format!("{PROTOBUF}\r\nContent-Encoding: gzip");
    let answer = post(running.http(), &gzip, &packed(&request(&[4]).encode_to_vec()));
    assert_eq!((answer.status, answer.header("content-type")), (200, Some(PROTOBUF)));
    assert_eq!(
        ExportTraceServiceResponse::decode(&*answer.body).unwrap(),
        ExportTraceServiceResponse::default()
    );
    assert_eq!(post(running.http(), JSON, b"{}").status, 200, "a request may be empty");
    let (counts, traces) = running.stop();
    assert_eq!(names(&traces), ["span 1", "span 2", "span 3", "span 4"]);
    assert_eq!((counts.requests, counts.spans), (4, 4));
}

fn packed(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn a_bad_request_is_refused_by_its_fault_and_harms_no_other() {
    let running = Running::start(|settings| settings.most_request_bytes = 100_000);
    let http = running.http();
    let good = request(&[1]).encode_to_vec();
    let large = vec![b' '; 100_001];
    let packed_large = packed(&large);
    assert!(packed_large.len() < 1_000, "it is small until it is unpacked");
    let gzip = |kind: &str| format!("{kind}\r\nContent-Encoding: gzip");
    let cases: [(String, &[u8], u16, Reason); 9] = [
        (PROTOBUF.to_owned(), b"\xff\xff\xff", 400, Reason::Malformed),
        (JSON.to_owned(), b"{\"resourceSpans\":[", 400, Reason::Malformed),
        (JSON.to_owned(), b"[7]", 400, Reason::Malformed),
        (gzip(PROTOBUF), &good, 400, Reason::Malformed),
        (gzip(PROTOBUF), &packed(&good)[..20], 400, Reason::Malformed),
        ("text/plain".to_owned(), &good, 415, Reason::ContentType),
        (format!("{PROTOBUF}\r\nContent-Encoding: br"), &good, 415, Reason::Encoding),
        (JSON.to_owned(), &large, 413, Reason::TooLarge),
        (gzip(JSON), &packed_large, 413, Reason::TooLarge),
    ];
    let mut expected = vec![(Reason::NotTraces, 3)];
    for (kind, body, status, reason) in cases {
        let answer = post(http, &kind, body);
        let sent = String::from_utf8_lossy(&body[..body.len().min(30)]);
        assert_eq!(answer.status, status, "{kind}, {sent}: {answer:?}");
        let message = match kind.starts_with(PROTOBUF) {
            true => tonic_types::Status::decode(&*answer.body).unwrap().message,
            false => answer.json()["message"].as_str().unwrap().to_owned(),
        };
        assert!(message.len() > 5, "{message}");
        assert_eq!(answer.header("retry-after"), None, "it would be refused again");
        match expected.iter_mut().find(|(known, _)| *known == reason) {
            Some((_, count)) => *count += 1,
            None => expected.push((reason, 1)),
        }
    }
    let post_to = |path: &str| format!("POST {path} HTTP/1.1\r\nContent-Type: {JSON}");
    let metrics = send(http, &post_to("/v1/metrics"), b"{}");
    assert_eq!((metrics.status, metrics.json()), (200, serde_json::json!({})), "taken, not kept");
    assert_eq!(send(http, &post_to("/"), b"{}").status, 404);
    let answer = send(http, "GET /v1/traces HTTP/1.1", b"");
    assert_eq!((answer.status, answer.header("allow")), (405, Some("POST")));
    // Without a stated length, the limit holds as well.
    let chunked = "POST /v1/traces HTTP/1.1\r\nTransfer-Encoding: chunked";
    let body = [b"186a1\r\n", &large[..], b"\r\n0\r\n\r\n"].concat();
    let mut stream = std::net::TcpStream::connect(http).unwrap();
    write!(stream, "{chunked}\r\nContent-Type: {JSON}\r\nHost: test\r\n\r\n").unwrap();
    assert_eq!(end(stream, &body).status, 413);
    expected.iter_mut().find(|(reason, _)| *reason == Reason::TooLarge).unwrap().1 += 1;

    assert_eq!(post(http, PROTOBUF, &good).status, 200);
    let (counts, traces) = running.stop();
    expected.sort();
    assert_eq!(counts.refused, expected);
    assert_eq!((counts.requests, names(&traces)), (1, vec!["span 1"]));
}

/// A request with a span that has no id, one whose parent's id is cut, and a good one.
fn half_good() -> ExportTraceServiceRequest {
    let mut request = request(&[0, 1, 2]);
    request.resource_spans[0].scope_spans[0].spans[1].parent_span_id = vec![1; 7];
    request
}

#[test]
fn spans_without_ids_are_skipped_and_reported_to_the_sender() {
    let running = Running::start(|_| {});
    let answer = post(running.http(), PROTOBUF, &half_good().encode_to_vec());
    let over_http = ExportTraceServiceResponse::decode(&*answer.body).unwrap();
    let over_grpc = running.runtime.block_on(async {
        let mut client = TraceServiceClient::connect(running.grpc()).await.unwrap();
        client.export(half_good()).await.unwrap().into_inner()
    });
    let one =
        |id: &str| format!(r#"{{"traceId":"{id}","spanId":"0202020202020202","name":"span 2"}}"#);
    let spans = [one("02020202020202020202020202020202"), one(""), one("no id")].join(",");
    let json = format!(r#"{{"resourceSpans":[{{"scopeSpans":[{{"spans":[{spans}]}}]}}]}}"#);
    let answer = post(running.http(), JSON, json.as_bytes());
    assert_eq!(
        (answer.status, &answer.json()["partialSuccess"]["rejectedSpans"]),
        (200, &"1".into()),
        "a text is an id for those who write it so"
    );
    for response in [over_http, over_grpc] {
        let partial = response.partial_success.unwrap();
        assert_eq!(partial.rejected_spans, 2);
        assert!(partial.error_message.contains("trace ID"), "{}", partial.error_message);
    }
    let (counts, traces) = running.stop();
    assert_eq!((counts.spans, counts.rejected_spans), (4, 5));
    assert_eq!(names(&traces)[0], "span 2");
}

#[test]
fn an_invalid_link_is_dropped_and_its_span_is_kept() {
    let mut request = request(&[1]);
    let span = &mut request.resource_spans[0].scope_spans[0].spans[0];
    span.dropped_links_count = 10;
    for (trace_id, span_id) in
        [(vec![7; 15], vec![7; 8]), (vec![7; 16], vec![0; 8]), (vec![7; 16], vec![7; 8])]
    {
        span.links.push(Link { trace_id, span_id, ..Link::default() });
    }

    let running = Running::start(|_| {});
    assert_eq!(post(running.http(), PROTOBUF, &request.encode_to_vec()).status, 200);

    let (counts, traces) = running.stop();
    assert_eq!((counts.spans, counts.rejected_spans), (1, 0));
    assert_eq!((traces.spans[0].links.len(), traces.spans[0].dropped_links), (1, 12));
}

#[test]
fn a_page_of_this_machine_may_send_from_a_browser() {
    let running = Running::start(|_| {});
    let ask = |origin: &str| {
        let head = format!(
            "OPTIONS /v1/traces HTTP/1.1\r\nOrigin: {origin}\r\nAccess-Control-Request-Headers: content-type"
        );
        send(running.http(), &head, b"")
    };
    let answer = ask("http://localhost:3000");
    assert_eq!(
        (answer.status, answer.header("access-control-allow-origin")),
        (204, Some("http://localhost:3000"))
    );
    assert_eq!(answer.header("access-control-allow-headers"), Some("content-type"));
    let answer = ask("https://localhost.example.com");
    assert_eq!((answer.status, answer.header("access-control-allow-origin")), (403, None));
    running.stop();
}

#[test]
fn a_full_queue_refuses_with_a_hint_and_takes_the_rest_later() {
    const LARGE: usize = 1 << 20;
    let running = Running::start(|settings| {
        settings.most_request_bytes = LARGE;
        settings.most_waiting_bytes = 0;
        settings.patience = Duration::ZERO;
    });
    let http = running.http();
    let good = request(&[1]).encode_to_vec();
    // Four requests that say that they are large, and are slow to come, use all the room.
    let first = format!("POST /v1/traces HTTP/1.1\r\nContent-Type: {JSON}");
    let mut body = b"{}".to_vec();
    body.resize(LARGE, b' ');
    let slow = [(); 4].map(|()| begin_accepted(http, &first, &body));
    let refused = post(http, PROTOBUF, &good);
    assert_eq!((refused.status, refused.header("retry-after")), (503, Some("1")));
    // Also to whoever has not sent all when it is refused.
    let large = begin(http, &first, &body, LARGE / 2);
    assert_eq!(end(large, &body[LARGE / 2..]).status, 503);
    let status = running.runtime.block_on(async {
        let mut client = TraceServiceClient::connect(running.grpc()).await.unwrap();
        client.export(request(&[2])).await.unwrap_err()
    });
    assert_eq!(status.code(), tonic::Code::ResourceExhausted);
    let hint = status.get_details_retry_info().unwrap().retry_delay;
    assert_eq!(hint, Some(Duration::from_secs(1)));
    for stream in slow {
        assert_eq!(end(stream, &body).status, 200, "what has room is not refused");
    }
    // Room is given back right after the answer.
    while post(http, PROTOBUF, &request(&[3]).encode_to_vec()).status != 200 {}
    let (counts, traces) = running.stop();
    assert!(names(&traces).contains(&"span 3"));
    assert_eq!(counts.refused.len(), 1);
    assert!(matches!(counts.refused[0], (Reason::Overloaded, count) if count >= 2));
}

#[test]
fn a_broken_call_of_grpc_is_refused_and_counted() {
    let running = Running::start(|settings| settings.most_request_bytes = 1_000);
    let mut large = request(&[1]);
    large.resource_spans[0].schema_url = "x".repeat(1_000);
    let codes = running.runtime.block_on(async {
        let client = TraceServiceClient::connect(running.grpc()).await.unwrap();
        let mut packing = client.clone().send_compressed(CompressionEncoding::Gzip);
        let mut client = client;
        packing.export(request(&[2])).await.unwrap();
        let codes = [
            client.export(large.clone()).await.unwrap_err().code(),
            packing.export(large).await.unwrap_err().code(),
        ];
        client.export(request(&[3])).await.unwrap();
        codes
    });
    // Neither is one that a client would try again without a hint.
    assert_eq!(codes, [tonic::Code::ResourceExhausted; 2]);
    let (counts, traces) = running.stop();
    assert_eq!(counts.refused, [(Reason::TooLarge, 2)]);
    assert_eq!(names(&traces), ["span 2", "span 3"]);
}

#[test]
fn a_port_that_is_taken_is_named_and_nothing_is_left() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let mut settings = settings(directory.path());
    settings.listen.http = Some(address);
    let error = runtime().block_on(Receiver::start(settings)).unwrap_err();
    assert!(matches!(error, ReceiverError::PortTaken { address: port } if port == address));
    assert!(std::fs::read_dir(directory.path()).unwrap().next().is_none());
}

#[test]
fn it_is_finished_when_it_has_enough() {
    let running = Running::start(|settings| settings.most_spans = Some(3));
    for ids in [&[1, 2][..], &[3, 4]] {
        assert_eq!(post(running.http(), PROTOBUF, &request(ids).encode_to_vec()).status, 200);
    }
    running.runtime.block_on(running.receiver.finished());
    assert_eq!(running.stop().0.spans, 4, "a request is not divided");
}

/// Writes what the format module would.
fn lines(ids: &[u8]) -> Vec<u8> {
    let running = Running::start(|_| {});
    post(running.http(), PROTOBUF, &request(ids).encode_to_vec());
    let mut text = Vec::new();
    format::write(&running.stop().1, &mut text, Format::OtlpJson).unwrap();
    text
}

#[test]
fn a_browser_may_not_use_a_foreign_host_on_loopback() {
    let running = Running::start(|_| {});
    // The client always sends `Host: test`.
    let status =
        |more: &str| send(running.http(), &format!("GET /metrics HTTP/1.1{more}"), b"").status;
    let from_page = "\r\nOrigin: http://test:4318";
    assert_eq!([status(""), status(from_page)], [200, 403]);
    let post = format!("POST /v1/traces HTTP/1.1\r\nContent-Type: {JSON}{from_page}");
    assert_eq!(send(running.http(), &post, b"{}").status, 403);
    assert_eq!(running.receiver.foreign_host_requests(), 2);
    running.receiver.allow_host("TEST:4318");
    assert_eq!(status(from_page), 200);
}

#[test]
fn a_reserved_port_is_bound_only_by_its_number() {
    // Without the reservation, Linux reuses one of 50 ports about once in 150 binds.
    let reserved = [(); 50].map(|()| reserved_address());
    for _ in 0..2_000 {
        let other = TcpListener::bind("127.0.0.1:0").unwrap();
        assert!(!reserved.contains(&other.local_addr().unwrap()));
    }

    let running = Running::start(|settings| settings.listen.http = Some(reserved[0]));
    assert_eq!(running.http(), reserved[0]);
}
