//! The span formats of tracers other than OpenTelemetry.

use raftlens_formats::internal::format::read_with_notices;
use raftlens_formats::{FormatError, ReadOptions, ReadReport, read};
use raftlens_model::{Span, SpanId, SpanKind, Status, TraceId, Value};

const START_NS: u64 = 1_790_000_000_000_000_000;

/// Reads two spans, of which the second is called by the first: 5 ms of `GET /cart` by `shop`, and 2 ms
/// inside of it, 1 ms after its start.
fn read_parent_and_child(name: &str, text: &str) -> (ReadReport, Span, Span) {
    let (report, notices) = read_with_notices(text.as_bytes(), ReadOptions::default());
    assert!(report.error.is_none(), "{name}: {}", report.error.unwrap());
    assert!(notices.is_empty(), "{name}: {notices:?}");
    let spans = &report.traces.spans;
    let (outer, inner) = match &spans[..] {
        [outer, inner] if outer.parent_span_id.is_none() => (outer.clone(), inner.clone()),
        [inner, outer] => (outer.clone(), inner.clone()),
        _ => panic!("{name}: {} spans", spans.len()),
    };
    let times = |span: &Span| (span.start_ns - START_NS, span.duration_ns());
    assert_eq!((&*outer.name, times(&outer)), ("GET /cart", (0, 5_000_000)), "{name}");
    assert_eq!(times(&inner), (1_000_000, 2_000_000), "{name}");
    assert_eq!(outer.parent_span_id, None, "{name}");
    assert_eq!(inner.parent_span_id, Some(outer.span_id), "{name}");
    assert_eq!(inner.trace_id, outer.trace_id, "{name}");
    let service = report.traces.resources[outer.resource as usize].service_name();
    assert_eq!(
        service,
        (!["sentry-transaction", "langsmith-runs"].contains(&name)).then_some("shop"),
        "{name}"
    );
    (report, outer, inner)
}

#[test]
fn each_sample_gives_a_parent_and_its_child() {
    for (name, text) in crate::samples("two_spans", 21) {
        let (_, _, inner) = read_parent_and_child(&name, &text);
        if let Some(rows) = inner.attribute("rows") {
            assert_eq!(rows, &Value::Int(3), "the value of the type that it names");
        }
    }
}

#[test]
fn new_relic_span_arrays_are_merged() {
    let span = |id: &str, parent: &str, more: &str| {
        format!(
            r#"[{{"type":"Span","traceId":"0a","guid":"{id}","timestamp":1790000000000,"duration":0.005,"name":"a"{parent}}},{{}},{{{more}}}]"#
        )
    };
    let fault = r#""error.class":"KeyError","error.message":"no such cart""#;
    let text = format!(
        r#"["1234",{{"reservoir_size":2000,"events_seen":2}},[{},{}]]"#,
        span("01", "", fault),
        span("02", r#","parentId":"01""#, r#""http.statusCode":200"#)
    );
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    let [outer, inner] = &spans[..] else { panic!("{} spans", spans.len()) };
    assert_eq!(outer.status, Status::Error("no such cart".into()));
    assert_eq!((&inner.status, inner.parent_span_id), (&Status::Unset, Some(outer.span_id)));
    assert_eq!(inner.attribute("http.statusCode"), Some(&Value::Int(200)));
}

#[test]
fn a_brace_in_a_new_relic_name_does_not_detach_the_attributes() {
    let text = r#"[[{"type":"Span","traceId":"0a","guid":"01","name":"/cart/{id}","timestamp":1790000000000,
        "duration":0.005},{},{"error.class":"KeyError"}]]"#;
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    assert!(matches!(spans[0].status, Status::Error(_)), "{spans:?}");
}

#[test]
fn fields_that_only_some_vendors_use_remain_attributes() {
    let text = r#"{"trace_id":"0a","span_id":"01","name":"read","resource":"disk","type":"io",
        "start":1790000000000,"duration_ms":5}"#;
    let span = &read(text.as_bytes()).unwrap().traces.spans[0];
    assert_eq!((span.text("resource"), span.text("type")), (Some("disk"), Some("io")));
}

#[test]
fn alibaba_has_each_call_from_both_sides() {
    let text = "timestamp,traceid,rpcid,um,rpctype,dm,interface,rt
100000,0b1,0,,http,shop,cart,5
100001,0b1,0.1,shop,rpc,stock,count,3
100002,0b1,0.1,shop,rpc,stock,count,-2
100002,0b1,0.1.10,stock,db,rows,,1
";
    let report = read(text.as_bytes()).unwrap();
    let spans = &report.traces.spans;
    let [cart, sent, served, rows] = &spans[..] else { panic!("{} spans", spans.len()) };
    let service = |span: &Span| report.traces.resources[span.resource as usize].service_name();
    assert_eq!(
        [cart, sent, served, rows].map(service),
        ["shop", "shop", "stock", "stock"].map(Some)
    );
    assert_eq!(
        [cart, sent, served, rows].map(Span::duration_ns),
        [5, 3, 2, 1].map(|ms| ms * 1_000_000)
    );
    assert_eq!(
        (sent.parent_span_id, served.parent_span_id),
        (Some(cart.span_id), Some(sent.span_id))
    );
    assert_eq!((served.kind, rows.parent_span_id), (SpanKind::Server, Some(served.span_id)));
}

#[test]
fn xray_segments_name_their_service() {
    let text = r#"{"format":"json","version":1}
            {"trace_id":"1-4bf92f35-77b34da6a3ce929d0e0e4736","id":"00f067aa0ba902b7","name":"shop","start_time":1790000000.0,
            "end_time":1790000000.005,"http":{"request":{"method":"GET"}},"service":{"version":"7"},
            "subsegments":[{"id":"10f067aa0ba902b7","name":"DynamoDB","start_time":1790000000.001,"end_time":1790000000.003}]}"#;
    let report = read(text.as_bytes()).unwrap();
    let [shop, query] = &report.traces.spans[..] else { panic!("{:?}", report.traces.spans) };
    assert_eq!((&*shop.name, &*query.name), ("shop", "DynamoDB"));
    assert_eq!((query.parent_span_id, query.trace_id), (Some(shop.span_id), shop.trace_id));
    let service = |span: &Span| report.traces.resources[span.resource as usize].service_name();
    assert_eq!((service(shop), service(query)), (Some("shop"), Some("shop")));
}

#[test]
fn tempo_search_spans_are_found_after_a_long_prefix() {
    let span =
        r#"{"spanID":"01","startTimeUnixNano":"1790000000000000000","durationNanos":"5000000"}"#;
    let note = "x".repeat(200_000);
    let text = format!(
        r#"{{"traces":[{{"traceID":"0a","rootTraceName":"GET","rootServiceName":"{note}","spanSet":{{"spans":[{span}]}}}}]}}"#
    );
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    assert_eq!((spans.len(), spans[0].duration_ns(), &*spans[0].name), (1, 5_000_000, "span"));
}

/// Two segments of SkyWalking: each numbers its spans from 0.
const SEGMENTS: &str = include_str!("samples/skywalking-query.json");

#[test]
fn skywalking_spans_are_numbered_per_segment() {
    let (report, _, stock) = read_parent_and_child("SkyWalking", SEGMENTS);
    assert_eq!((stock.kind, &stock.status), (SpanKind::Server, &Status::Error("".into())));
    assert_eq!(stock.text("http.status_code"), Some("500"));
    assert_eq!((&*stock.events[0].name, stock.events[0].time_ns), ("error", START_NS + 2_000_000));
    let service = report.traces.resources[stock.resource as usize].service_name();
    assert_eq!(service, Some("stock"));

    let sent = r#"[{"traceId":"t.1","traceSegmentId":"a.1","service":"shop","serviceInstance":"shop-1","spans":[
        {"spanId":1,"parentSpanId":0,"startTime":1790000000001,"endTime":1790000000003,"operationName":"query","spanType":"Exit"},
        {"spanId":0,"parentSpanId":-1,"startTime":1790000000000,"endTime":1790000000005,"operationName":"GET /cart","spanType":"Entry"}]}]"#;
    let (_, cart, query) = read_parent_and_child("a segment as agents send it", sent);
    assert_eq!((cart.kind, query.kind), (SpanKind::Server, SpanKind::Client));
}

#[test]
fn application_insights_durations_are_milliseconds() {
    let (_, cart, query) = read_parent_and_child(
        "Application Insights",
        r#"{"tables":[{"name":"PrimaryResult","columns":[{"name":"timestamp","type":"datetime"},{"name":"id","type":"string"},
        {"name":"operation_Id","type":"string"},{"name":"operation_ParentId","type":"string"},{"name":"name","type":"string"},
        {"name":"duration","type":"real"},{"name":"itemType","type":"string"},{"name":"cloud_RoleName","type":"string"}],
        "rows":[["2026-09-21T14:13:20Z","0b","0a","0a","GET /cart",5.0,"request","shop"],
        ["2026-09-21T14:13:20.001Z","0c","0a","0b","query",2.0,"dependency","shop"]]}]}"#,
    );
    assert_eq!((cart.kind, query.kind), (SpanKind::Server, SpanKind::Client));
}

#[test]
fn grafana_frames_are_transposed() {
    read_parent_and_child(
        "Grafana",
        r#"[{"schema":{"refId":"A","fields":[{"name":"traceID"},{"name":"spanID"},{"name":"parentSpanID"},{"name":"operationName"},
        {"name":"serviceName"},{"name":"startTime"},{"name":"duration"}]},"data":{"values":[["0a","0a"],["01","02"],[null,"01"],
        ["GET /cart","query"],["shop","shop"],[1790000000000,1790000000001],[5,2]]}}]"#,
    );
}

const RUBY: &str = include_str!("samples/otel-ruby.txt");

#[test]
fn ruby_console_output_has_binary_ids() {
    let inner = RUBY
        .replace("GET /cart", "query")
        .replace(r#"\x00\x00\x00\x00\x00\x00\x00\x00"#, r#"\x00\xF0g\xAA\v\xA9\x02\xB7"#)
        .replace(r#" span_id="\x00"#, r#" span_id="\x01"#)
        .replace("=1790000000000", "=1790000000001")
        .replace("=1790000000005", "=1790000000003");
    let log = format!("Puma starting\n{inner}127.0.0.1 - GET /cart 200\n{RUBY}* Stopping\n");
    let (_, cart, _) = read_parent_and_child("Ruby", &log);
    assert_eq!(cart.trace_id.to_string(), "4bf92f3577b34da6a3ce929d0e0e4736");
    assert_eq!(cart.span_id.to_string(), "00f067aa0ba902b7");
    assert_eq!((cart.kind, &cart.status), (SpanKind::Server, &Status::Unset));
    assert_eq!((cart.text("http.method"), &*cart.scope_name), (Some("GET"), "rack"));
    assert_eq!((&*cart.events[0].name, cart.events[0].time_ns), ("retry", START_NS + 1_000_000));
    assert_eq!((cart.links[0].trace_id, cart.links[0].span_id), (TraceId(9), SpanId(7)));
    let error = read(&RUBY.as_bytes()[..RUBY.len() / 2]).unwrap_err();
    assert!(matches!(error, FormatError::Cut { .. }), "{error}");
}

#[test]
fn logs_without_times_are_rejected_with_advice() {
    for (text, expected) in [
        (
            "[otel.javaagent 2026-09-21 14:13:20:000 +0000] [main] INFO io.opentelemetry.exporter.logging.LoggingSpanExporter - \
             'GET /cart' : 4bf92f3577b34da6a3ce929d0e0e4736 00f067aa0ba902b7 SERVER [tracer: http:1] AttributesMap{data={}}\n",
            "logging-otlp",
        ),
        (
            "  2026-09-21T14:13:20.005Z  INFO shop: close, time.busy: 1.5ms, time.idle: 3ms\n",
            ".json()",
        ),
        ("FLR\0\0\x02\0\0", "Java"),
    ] {
        let error = read(text.as_bytes()).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

/// A step of a test with an action in it that failed, as Playwright writes them: 5 ms, and 2 ms from 1 ms on.
const PLAYWRIGHT: &str = include_str!("samples/playwright.trace");

/// A ZIP archive of files that are not compressed, without checksums.
fn zip(files: &[(&str, &str)]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    for (name, content) in files {
        archive.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
        std::io::Write::write_all(&mut archive, content.as_bytes()).unwrap();
    }
    archive.finish().unwrap().into_inner()
}

#[test]
fn playwright_actions_are_read_from_files_and_archives() {
    let files = [
        ("trace.network", "{\"type\":\"resource-snapshot\"}"),
        ("trace.trace", PLAYWRIGHT),
        ("resources/a.json", "[1]"),
    ];
    let packed = zip(&files);
    let plain = read_parent_and_child("Playwright", PLAYWRIGHT);
    assert_eq!(plain.2.status, Status::Error("no such button".into()));
    assert_eq!(read(&packed[..]).unwrap().traces, plain.0.traces);
}

#[test]
fn playwright_requests_are_children_of_their_action() {
    // The browser's action and the step of the test are one; only the test's file lacks the clock.
    let steps = r#"{"type":"before","callId":"pw:api@1","wallTime":1790000000000,"startTime":500.5,"class":"Test","method":"step","apiName":"GET /cart"}
{"type":"after","callId":"pw:api@1","endTime":505.5}
"#;
    let browser = r#"{"version":6,"type":"context-options","browserName":"shop","wallTime":1789999999000}
{"type":"before","callId":"call@1","wallTime":1790000000000,"startTime":500.5,"apiName":"GET /cart","class":"Frame","method":"goto"}
{"type":"after","callId":"call@1","endTime":505.5}
"#;
    let network = r#"{"type":"resource-snapshot","snapshot":{"startedDateTime":"2026-09-21T14:13:20.001Z","time":2,"request":{"method":"GET","url":"http://127.0.0.1/cart?n=1"},"response":{"status":503}}}
"#;
    let files = [("0.network", network), ("0.trace", browser), ("test.trace", steps)];
    let spans = read(&zip(&files)[..]).unwrap().traces.spans;
    let [action, step, request] = &spans[..] else { panic!("{} spans", spans.len()) };
    assert_eq!((action.start_ns, step.start_ns), (START_NS, START_NS));
    assert_eq!((action.parent_span_id, step.parent_span_id), (Some(step.span_id), None));
    assert_eq!(request.parent_span_id, Some(action.span_id));
    assert_eq!((&*request.name, request.kind), ("GET 127.0.0.1/cart", SpanKind::Client));
    assert_eq!((request.start_ns - START_NS, request.duration_ns()), (1_000_000, 2_000_000));
    assert_eq!(request.status, Status::Error("HTTP 503".into()));
    assert!(spans.iter().all(|span| span.trace_id == action.trace_id));
}

#[test]
fn http_5xx_is_an_error_unless_a_status_is_set() {
    let of_google = |code: u16| {
        format!(
            r#"{{"traces":[{{"traceId":"0a","spans":[{{"spanId":"1","name":"/cart","startTime":"2026-09-21T14:13:20Z",
            "endTime":"2026-09-21T14:13:21Z","labels":{{"/http/status_code":"{code}"}}}}]}}]}}"#
        )
    };
    let of_pandas = |code: u16| {
        format!(
            "traceId,spanId,name,startTime,endTime,labels_/http/status_code,labels_service.name\n\
             0a,1,/cart,2026-09-21T14:13:20Z,2026-09-21T14:13:21Z,{code},shop\n"
        )
    };
    for (text, fails) in [
        (of_google(200), false),
        (of_google(404), false),
        (of_google(503), true),
        (of_pandas(200), false),
        (of_pandas(503), true),
        (of_google(503).replace(r#""name":"#, r#""status":"ok","name":"#), false),
    ] {
        let spans = read(text.as_bytes()).unwrap().traces.spans;
        assert_eq!(matches!(spans[0].status, Status::Error(_)), fails, "{text}");
    }
    let report = read(of_pandas(200).as_bytes()).unwrap();
    assert_eq!(report.traces.resources[0].service_name(), Some("shop"));
}

#[test]
fn xray_segments_inherit_the_trace_id() {
    let text = r#"{"Traces":[{"Id":"1-5d82881a-0a9126e92a73e971eed891b9","Duration":0.2,"Segments":[{"Id":"0a0a0a0a0a0a0a0a",
        "Document":"{\"id\":\"0a0a0a0a0a0a0a0a\",\"name\":\"shop\",\"start_time\":1.79E9,\"end_time\":1.7900000002E9}"}]}]}"#;
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    assert_eq!(spans.len(), 1);
    assert_eq!(spans[0].trace_id, TraceId(0x5d82_881a_0a91_26e9_2a73_e971_eed8_91b9));
}
