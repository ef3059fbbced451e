//! Zipkin spans: the field mapping, shared span ids, and version 1.

use raftlens_formats::{Format, ReadReport, Warning, read, read_partial};
use raftlens_model::{Span, SpanId, SpanKind, Status, TraceId, Value};

const WHOLE: &str = r#"{"traceId":"463ac35c9f6413ad48485a3953bb6124","id":"a2fb4a1d1a96d312",
    "parentId":"0020000000000001","kind":"CLIENT","name":"get","timestamp":1500000000000001,
    "duration":250,"debug":true,"localEndpoint":{"serviceName":"shop","ipv4":"10.0.0.1","port":8080},
    "remoteEndpoint":{"serviceName":"stock","ipv6":"2001:db8::1","port":"9000"},
    "annotations":[{"timestamp":1500000000000100,"value":"sent"}],
    "tags":{"http.path":"/a","error":"timeout","retries":2,"peer.service":"mine"}}"#;

fn service<'a>(report: &'a ReadReport, span: &Span) -> Option<&'a str> {
    report.traces.resources[span.resource as usize].service_name()
}

#[test]
fn fields_map_to_the_opentelemetry_model() {
    let report = read(format!("[{WHOLE}]").as_bytes()).unwrap();
    assert_eq!(report.format, Some(Format::ZipkinJson));
    let span = &report.traces.spans[0];
    assert_eq!(span.trace_id, TraceId(0x463ac35c9f6413ad48485a3953bb6124));
    assert_eq!(span.span_id, SpanId(0xa2fb4a1d1a96d312));
    assert_eq!(span.parent_span_id, Some(SpanId(0x20000000000001)));
    assert_eq!((&*span.name, span.kind), ("get", SpanKind::Client));
    assert_eq!((span.start_ns, span.duration_ns()), (1_500_000_000_000_001_000, 250_000));
    assert_eq!(service(&report, span), Some("shop"));
    assert_eq!(span.status, Status::Error("timeout".into()));
    assert_eq!(span.text("http.path"), Some("/a"));
    assert_eq!(span.text("retries"), Some("2"));
    assert_eq!(span.text("peer.service"), Some("mine"), "a tag wins over the endpoint");
    assert_eq!(span.text("network.peer.address"), Some("2001:db8::1"));
    assert_eq!(span.attribute("network.peer.port"), Some(&Value::Int(9000)));
    assert_eq!(span.text("network.local.address"), Some("10.0.0.1"));
    assert_eq!(span.attribute("network.local.port"), Some(&Value::Int(8080)));
    assert_eq!(span.attribute("zipkin.debug"), Some(&Value::Bool(true)));
    assert!(span.attribute("error").is_none());
    assert_eq!(
        (&*span.events[0].name, span.events[0].time_ns),
        ("sent", 1_500_000_000_000_100_000)
    );
}

#[test]
fn arrays_lines_and_api_responses_are_read() {
    let line = WHOLE.replace('\n', " ");
    let whole = read(format!("[{WHOLE}]").as_bytes()).unwrap().traces.spans;
    // Different ids, since duplicates count once.
    let with_id = |id: &str| line.replace("a2fb4a1d1a96d312", id);
    let (second, third) = (with_id("a2fb4a1d1a96d313"), with_id("a2fb4a1d1a96d314"));
    for (text, count) in [
        (format!("[{line}]\n[{second},{third}]\n"), 3),
        (format!("[{line}]\n[{line}]\n"), 1),
        (format!("[[{WHOLE}],[{second}]]"), 2),
        (format!("{line}\n{second}\n"), 2),
        (format!("\u{feff}[\n  {WHOLE}\n]"), 1),
    ] {
        let report = read(text.as_bytes()).unwrap_or_else(|error| panic!("{text}: {error}"));
        assert_eq!(report.format, Some(Format::ZipkinJson), "{text}");
        assert_eq!(report.traces.spans.len(), count, "{text}");
        let is_whole = |span: &Span| Span { span_id: whole[0].span_id, ..span.clone() } == whole[0];
        assert!(report.traces.spans.iter().all(is_whole), "{text}");
    }
    let cut = format!("[{line},{}", &line[..line.len() - 3]);
    let report = read_partial(cut.as_bytes());
    assert_eq!(report.traces.spans, whole);
    assert_eq!(report.error.unwrap().whole_spans(), 1);
    let error = read(format!("[{line}] x").as_bytes()).unwrap_err().to_string();
    assert!(error.contains(&format!("byte {}", line.len() + 3)), "{error}");
    let report = read(format!(r#"[{{"traceId":"1","id":""}},{line}]"#).as_bytes()).unwrap();
    assert_eq!(report.traces.spans.len(), 1, "a span without an id costs no other");
}

/// A call from `a` to `b` under one id, with a child on each side.
const SHARED: &str = r#"[
    {"traceId":"1","id":"1","kind":"SERVER","name":"root","timestamp":10,"duration":90,"localEndpoint":{"serviceName":"a"}},
    {"traceId":"1","id":"3","parentId":"2","name":"in b","timestamp":30,"duration":10,"localEndpoint":{"serviceName":"b"}},
    {"traceId":"1","id":"2","parentId":"1","kind":"SERVER","name":"call","timestamp":25,"duration":40,"shared":true,"localEndpoint":{"serviceName":"b"}},
    {"traceId":"1","id":"2","parentId":"1","kind":"CLIENT","name":"call","timestamp":20,"duration":50,"localEndpoint":{"serviceName":"a"}},
    {"traceId":"1","id":"4","parentId":"2","name":"in a","timestamp":21,"duration":1,"localEndpoint":{"serviceName":"a"}},
    {"traceId":"1","id":"5","parentId":"2","kind":"SERVER","name":"beyond","timestamp":31,"duration":1,"shared":true,"localEndpoint":{"serviceName":"c"}}]"#;

#[test]
fn shared_client_and_server_spans_are_split() {
    let report = read(SHARED.as_bytes()).unwrap();
    assert_eq!(report.warnings, [Warning::SharedIds(1)]);
    let span = |name: &str, of: &str| {
        let mut spans = report.traces.spans.iter();
        spans.find(|span| &*span.name == name && service(&report, span) == Some(of)).unwrap()
    };
    let (client, server) = (span("call", "a"), span("call", "b"));
    assert_eq!((client.span_id, client.parent_span_id), (SpanId(2), Some(SpanId(1))));
    assert_eq!(server.parent_span_id, Some(client.span_id));
    assert_ne!(server.span_id, client.span_id);
    assert_eq!(span("in b", "b").parent_span_id, Some(server.span_id));
    assert_eq!(span("in a", "a").parent_span_id, Some(client.span_id));
    assert_eq!(span("beyond", "c").parent_span_id, Some(server.span_id));
    assert_eq!(read(SHARED.as_bytes()).unwrap().traces, report.traces, "always the same ids");
}

#[test]
fn missing_times_are_derived() {
    let text = r#"[
        {"traceId":"1","id":"1","name":"root","timestamp":100,"duration":50},
        {"traceId":"1","id":"2","parentId":"1","name":"nothing"},
        {"traceId":"1","id":"3","parentId":"1","name":"noted","annotations":[{"timestamp":120,"value":"x"},{"timestamp":110,"value":"y"}]},
        {"traceId":"1","id":"4","parentId":"1","name":"long","duration":7}]"#;
    let report = read(text.as_bytes()).unwrap();
    let times: Vec<_> =
        report.traces.spans.iter().map(|span| (span.start_ns, span.end_ns)).collect();
    assert_eq!(
        times,
        [(100_000, 150_000), (100_000, 100_000), (110_000, 120_000), (100_000, 107_000)]
    );
    assert_eq!(report.warnings, [Warning::WithoutTime(3)]);
}

#[test]
fn the_broker_of_a_message_is_the_peer_of_both_sides() {
    let text = r#"[{"traceId":"1","id":"1","kind":"PRODUCER","name":"publish","timestamp":10,"duration":5,
        "localEndpoint":{"serviceName":"shop"},"remoteEndpoint":{"serviceName":"broker"}},
        {"traceId":"1","id":"2","parentId":"1","kind":"CONSUMER","name":"receive","timestamp":90,"duration":5,
        "localEndpoint":{"serviceName":"mail"},"remoteEndpoint":{"serviceName":"broker"}}]"#;
    let report = read(text.as_bytes()).unwrap();

    let spans = report.traces.spans.iter();
    let sides: Vec<_> = spans.map(|span| (span.kind, span.text("peer.service"))).collect();
    assert_eq!(sides, [(SpanKind::Producer, Some("broker")), (SpanKind::Consumer, Some("broker"))]);
    assert_eq!(report.warnings, []);
}

/// A call of version 1: the client's and the server's side in one span, and a span without a side.
const VERSION_1: &str = r#"[{"traceId":"1","id":"2","name":"get","timestamp":1790000000000000,"duration":5000,
    "annotations":[{"timestamp":1790000000000000,"value":"cs","endpoint":{"serviceName":"shop","ipv4":"10.0.0.1"}},
    {"timestamp":1790000000001000,"value":"sr","endpoint":{"serviceName":"stock"}},
    {"timestamp":1790000000002000,"value":"cache miss","endpoint":{"serviceName":"stock"}},
    {"timestamp":1790000000004000,"value":"ss","endpoint":{"serviceName":"stock"}},
    {"timestamp":1790000000005000,"value":"cr","endpoint":{"serviceName":"shop"}}],
    "binaryAnnotations":[{"key":"http.path","value":"/stock","endpoint":{"serviceName":"shop"}},
    {"key":"sa","value":true,"endpoint":{"serviceName":"stock","ipv4":"10.0.0.2","port":80}}]},
    {"traceId":"1","id":"3","parentId":"2","name":"disk","timestamp":1790000000002000,"duration":1000,
    "binaryAnnotations":[{"key":"lc","value":"rocks","endpoint":{"serviceName":"stock"}}]}]"#;

#[test]
fn spans_of_version_1_become_those_of_version_2() {
    let report = read(VERSION_1.as_bytes()).unwrap();
    assert_eq!(report.format, Some(Format::ZipkinJson));
    let [client, server, disk] = &report.traces.spans[..] else { panic!("three spans") };
    assert_eq!((client.kind, service(&report, client)), (SpanKind::Client, Some("shop")));
    assert_eq!((server.kind, service(&report, server)), (SpanKind::Server, Some("stock")));
    assert_eq!((client.duration_ns(), server.duration_ns()), (5_000_000, 3_000_000));
    assert_eq!(server.start_ns - client.start_ns, 1_000_000);
    assert_eq!(client.text("http.path"), Some("/stock"));
    assert_eq!(client.text("network.peer.address"), Some("10.0.0.2"));
    assert_eq!((client.events.len(), &*server.events[0].name), (0, "cache miss"));
    assert_eq!(server.parent_span_id, Some(client.span_id));
    assert_eq!(
        (disk.parent_span_id, service(&report, disk)),
        (Some(server.span_id), Some("stock"))
    );
}

#[test]
fn thrift_of_version_1_may_be_printed_as_json() {
    let names = [
        (r#""traceId":"1""#, r#""trace_id":1"#),
        (r#""parentId":"2""#, r#""parent_id":2"#),
        ("binaryAnnotations", "binary_annotations"),
        ("endpoint", "host"),
        ("serviceName", "service_name"),
        (r#""value":"/stock""#, r#""annotation_type":"STRING","value":"L3N0b2Nr""#),
    ];
    let text = names.iter().fold(VERSION_1.to_owned(), |text, (old, new)| text.replace(old, new));
    assert_eq!(read(text.as_bytes()).unwrap().traces, read(VERSION_1.as_bytes()).unwrap().traces);
}

#[test]
fn the_flush_of_an_abandoned_span_is_not_its_end() {
    let text = r#"[{"traceId":"1","id":"1","name":"get","timestamp":100,
        "annotations":[{"timestamp":90000000,"value":"brave.flush"}]}]"#;
    assert_eq!(read(text.as_bytes()).unwrap().traces.spans[0].duration_ns(), 0);
}
