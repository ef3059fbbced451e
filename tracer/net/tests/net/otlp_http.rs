//! OTLP over HTTP against a receiver of our own on loopback: what arrives, and what happens when
//! nothing does.

use std::io::{BufReader, Write};
use std::net::TcpListener;
use std::sync::mpsc::{Receiver, channel};
use std::thread;

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use prost14::Message as _;
use raftlens_record::{ExportError, InitError, TraceContext, init};
use raftlens_test_support::http::Request;
use raftlens_test_support::ports::reserved_address;
use tracing::{Dispatch, dispatcher};

/// Answers every request with 200 and passes on its path and body.
fn receiver() -> (String, Receiver<(String, Vec<u8>)>) {
    receiver_that_says(b"")
}

/// The same with a body in the answer.
fn receiver_that_says(answer: &'static [u8]) -> (String, Receiver<(String, Vec<u8>)>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (to_test, requests) = channel();
    thread::spawn(move || {
        for stream in listener.incoming() {
            let to_test = to_test.clone();
            thread::spawn(move || {
                let mut stream = BufReader::new(stream.unwrap());
                while let Some(request) = Request::read(&mut stream) {
                    to_test.send((request.target, request.body)).ok();
                    let head = format!(
                        "HTTP/1.1 200 OK\r\nContent-Type: application/x-protobuf\r\n\
                         Content-Length: {}\r\n\r\n",
                        answer.len()
                    );
                    stream.get_mut().write_all(&[head.as_bytes(), answer].concat()).unwrap();
                }
            });
        }
    });
    (url, requests)
}

fn contains(bytes: &[u8], text: &str) -> bool {
    bytes.windows(text.len()).any(|window| window == text.as_bytes())
}

#[test]
fn spans_arrive_with_their_service_and_hand_overs_without_a_parent() {
    let (url, requests) = receiver();
    let (subscriber, guard) = init().service_name("store-1").otlp(url).build().unwrap();
    let mut context = None;
    dispatcher::with_default(&Dispatch::new(subscriber), || {
        let read = tracing::info_span!("read", number = 7_u64);
        context = TraceContext::of(&read);
        let child = tracing::info_span!(parent: &read, "child");
        drop((child, read));
        let callback = tracing::info_span!(parent: None, "callback");
        assert!(TraceContext::follow(&callback, context.unwrap(), "callback"));
    });
    guard.flush().unwrap();
    let (path, body) = requests.recv().unwrap();
    assert_eq!(path, "/v1/traces");

    let group = ExportTraceServiceRequest::decode(&body[..]).unwrap().resource_spans.remove(0);
    assert!(contains(&group.resource.unwrap().encode_to_vec(), "store-1"), "the service's name");

    let spans = group.scope_spans.iter().flat_map(|scope| &scope.spans);
    let [read, child, callback] = ["read", "child", "callback"]
        .map(|name| spans.clone().find(|span| span.name == name).unwrap());
    let id = context.unwrap().span_id.0.to_be_bytes();
    assert_eq!(child.parent_span_id, id, "a child has its parent");
    assert!(callback.parent_span_id.is_empty(), "a hand-over has none");
    assert_eq!(callback.trace_id, read.trace_id, "but it is in the same trace");
    assert_eq!((callback.links.len(), &callback.links[0].span_id[..]), (1, &id[..]));
    assert!(callback.links[0].attributes.iter().any(|pair| pair.key.contains("link.kind")));

    let number = read.attributes.iter().find(|pair| pair.key == "number").unwrap();
    assert_eq!(number.value.clone().unwrap().value, Some(Value::IntValue(7)));
    let counts = guard.shutdown().unwrap();
    assert_eq!((counts.ended, counts.dropped), (3, 0));
}

#[test]
fn a_receiver_that_is_gone_costs_spans_and_not_the_program() {
    let address = reserved_address();
    let (subscriber, guard) = init().memory().otlp(format!("http://{address}")).build().unwrap();
    dispatcher::with_default(&Dispatch::new(subscriber), || {
        (0..3).for_each(|_| tracing::info_span!("read").in_scope(|| {}));
    });
    match guard.flush() {
        Err(ExportError::NotDelivered { endpoint, spans: 3, .. }) => {
            assert!(endpoint.contains(&address.to_string()));
        }
        other => panic!("{other:?}"),
    }
    guard.flush().expect("each loss is reported once");
    assert_eq!(guard.counts().dropped, 3);
    assert_eq!(guard.memory().len(), 3);
    guard.shutdown().expect("nothing was lost since");
}

#[test]
fn an_address_that_cannot_work_is_refused() {
    let error = init().otlp("ftp://collector.example").build().err().unwrap();
    assert!(matches!(error, InitError::Otlp { .. }));
    assert!(error.to_string().contains("http://"), "{error}");
}

#[test]
fn partially_rejected_spans_are_counted_and_reported() {
    // partial_success { rejected_spans: 2, error_message: "too old" }
    let (url, _requests) = receiver_that_says(b"\x0a\x0b\x08\x02\x12\x07too old");
    let (subscriber, guard) = init().otlp(url).build().unwrap();
    dispatcher::with_default(&Dispatch::new(subscriber), || {
        (0..3).for_each(|_| tracing::info_span!("read").in_scope(|| {}));
    });
    match guard.flush() {
        Err(ExportError::NotDelivered { spans: 2, reason, .. }) => {
            assert!(reason.contains("too old"), "{reason}");
        }
        other => panic!("{other:?}"),
    }
    assert_eq!(guard.counts().dropped, 2);
}

/// The service that the test below starts with variables of its own.
#[test]
#[ignore = "run by the next test"]
fn a_service_that_only_the_environment_tells_where_to_send() {
    let (subscriber, guard) = init().build().expect("the service starts in any case");
    dispatcher::with_default(&Dispatch::new(subscriber), || {
        (0..3).for_each(|_| tracing::info_span!("read").in_scope(|| {}));
    });
    guard.shutdown().unwrap();
}

#[test]
fn the_standard_variables_are_honoured() {
    let run = |variables: &[(&str, &str)]| {
        let (url, requests) = receiver();
        let service = "otlp_http::a_service_that_only_the_environment_tells_where_to_send";
        let output = std::process::Command::new(std::env::current_exe().unwrap())
            .args(["--exact", service, "--ignored", "--nocapture"])
            .env("OTEL_EXPORTER_OTLP_ENDPOINT", url)
            .envs(variables.iter().copied())
            .output()
            .unwrap();
        assert!(output.status.success(), "{variables:?}: {output:?}");
        let bodies: Vec<Vec<u8>> = requests.try_iter().map(|(_, body)| body).collect();
        (bodies, String::from_utf8_lossy(&output.stderr).into_owned())
    };
    let (plain, reported) = run(&[]);
    assert!(
        plain.len() == 1 && contains(&plain[0], "read") && !reported.contains("raftlens"),
        "{reported}"
    );
    let (packed, _) = run(&[("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip")]);
    assert!(packed[0].starts_with(&[0x1f, 0x8b]), "gzip over HTTP");
    let (single, _) = run(&[("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "1")]);
    assert_eq!(single.len(), 3, "a request for each span");
    let (unknown, reported) = run(&[("OTEL_EXPORTER_OTLP_PROTOCOL", "http/json")]);
    assert!(unknown.len() == 1 && reported.contains("OTEL_EXPORTER_OTLP_PROTOCOL"), "{reported}");
    for (name, value) in [("OTEL_SDK_DISABLED", "true"), ("OTEL_TRACES_EXPORTER", "none")] {
        assert_eq!(run(&[(name, value)]).0.len(), 0, "{name}");
    }
}
