//! Spans as tracers other than OpenTelemetry have them, each in its own words for ids, callers and times.

use raftlens_tracer::format::{ReadOptions, ReadReport, read, read_with_notices};
use raftlens_tracer::model::{Span, SpanId, SpanKind, Status, TraceId, Value};

const START_NS: u64 = 1_790_000_000_000_000_000;

/// Reads two spans, of which the second is called by the first: 5 ms of `GET /cart` by `shop`, and 2 ms
/// inside of it, 1 ms after its start.
fn two(name: &str, text: &str) -> (ReadReport, Span, Span) {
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
    assert_eq!(service, Some("shop").filter(|_| name != "Sentry" && name != "LangSmith"), "{name}");
    (report, outer, inner)
}

#[test]
fn each_tracer_has_its_own_words_for_callers() {
    for (name, text) in [
        (
            "Sentry",
            r#"{"type":"transaction","transaction":"GET /cart","start_timestamp":1790000000.0,"timestamp":1790000000.005,
            "contexts":{"trace":{"trace_id":"4bf92f3577b34da6a3ce929d0e0e4736","span_id":"00f067aa0ba902b7","op":"http.server"}},
            "spans":[{"trace_id":"4bf92f3577b34da6a3ce929d0e0e4736","span_id":"10f067aa0ba902b7","parent_span_id":"00f067aa0ba902b7",
            "op":"db","description":"SELECT 1","start_timestamp":1790000000.001,"timestamp":1790000000.003}]}"#,
        ),
        (
            "LangSmith",
            r#"[{"id":"018f3b1c-1111-7000-8000-000000000001","trace_id":"018f3b1c-1111-7000-8000-000000000001","parent_run_id":null,
            "name":"GET /cart","run_type":"chain","start_time":"2026-09-21T14:13:20.000000","end_time":"2026-09-21T14:13:20.005000"},
            {"id":"018f3b1c-1111-7000-8000-000000000002","trace_id":"018f3b1c-1111-7000-8000-000000000001",
            "parent_run_id":"018f3b1c-1111-7000-8000-000000000001","name":"ask","run_type":"llm",
            "start_time":"2026-09-21T14:13:20.001000","end_time":"2026-09-21T14:13:20.003000"}]"#,
        ),
        (
            "LangSmith's batches",
            r#"{"post":[{"id":"018f3b1c-1111-7000-8000-000000000001","trace_id":"018f3b1c-1111-7000-8000-000000000001",
            "name":"GET /cart","service":"shop","start_time":"2026-09-21T14:13:20.000000"},
            {"id":"018f3b1c-1111-7000-8000-000000000002","trace_id":"018f3b1c-1111-7000-8000-000000000001",
            "parent_run_id":"018f3b1c-1111-7000-8000-000000000001","name":"ask","start_time":"2026-09-21T14:13:20.001000"}],
            "patch":[{"id":"018f3b1c-1111-7000-8000-000000000002","trace_id":"018f3b1c-1111-7000-8000-000000000001","end_time":"2026-09-21T14:13:20.003000"},
            {"dotted_order":"20260921T141320000000Z018f3b1c-1111-7000-8000-000000000001","trace_id":"018f3b1c-1111-7000-8000-000000000001",
            "end_time":"2026-09-21T14:13:20.005000"}]}"#,
        ),
        (
            "Langfuse",
            r#"[{"id":"a1","traceId":"t1","parentObservationId":null,"name":"GET /cart","service":"shop","type":"SPAN",
            "startTime":"2026-09-21T14:13:20.000Z","endTime":"2026-09-21T14:13:20.005Z"},
            {"id":"a2","traceId":"t1","parentObservationId":"a1","name":"ask","type":"GENERATION",
            "startTime":"2026-09-21T14:13:20.001Z","endTime":"2026-09-21T14:13:20.003Z"}]"#,
        ),
        (
            "MLflow",
            r#"{"info":{"trace_id":"tr-1"},"data":{"spans":[{"name":"GET /cart","service":"shop","context":{"span_id":"0x0a","trace_id":"0x01"},
            "parent_id":null,"start_time":1790000000000000000,"end_time":1790000000005000000,"status_code":"OK"},
            {"name":"ask","context":{"span_id":"0x0b","trace_id":"0x01"},"parent_id":"0x0a",
            "start_time":1790000000001000000,"end_time":1790000000003000000,"status_code":"OK"}]}}"#,
        ),
        (
            "New Relic",
            r#"[{"common":{"attributes":{"service.name":"shop"}},"spans":[{"trace.id":"0a","id":"01","timestamp":1790000000000,
            "attributes":{"name":"GET /cart","duration.ms":5.0}},{"trace.id":"0a","id":"02","timestamp":1790000000001,
            "attributes":{"name":"query","parent.id":"01","duration.ms":2.0}}]}]"#,
        ),
        (
            "Datadog",
            r#"{"data":[{"id":"AAA","type":"spans","attributes":{"trace_id":"0a","span_id":"01","parent_id":"0","service":"shop",
            "resource_name":"GET /cart","start_timestamp":"2026-09-21T14:13:20.000Z","end_timestamp":"2026-09-21T14:13:20.005Z"}},
            {"id":"AAB","type":"spans","attributes":{"trace_id":"0a","span_id":"02","parent_id":"01","service":"shop",
            "resource_name":"query","start_timestamp":"2026-09-21T14:13:20.001Z","end_timestamp":"2026-09-21T14:13:20.003Z"}}]}"#,
        ),
        (
            "SigNoz, with the start around the span",
            r#"{"result":[{"list":[{"timestamp":"1790000000000000000","data":{"traceID":"0a","spanID":"01","parentSpanID":"","name":"GET /cart",
            "serviceName":"shop","durationNano":"5000000"}},{"timestamp":"1790000000001000000","data":{"traceID":"0a","spanID":"02",
            "parentSpanID":"01","name":"query","serviceName":"shop","durationNano":"2000000"}}]}]}"#,
        ),
        (
            "Highlight, with starts that count from the trace's",
            r#"[{"timestamp":"2026-09-21T14:13:20Z","traceID":"0a","spanID":"01","parentSpanID":"","spanName":"GET /cart","startTime":0,
            "duration_ns":5000000,"serviceName":"shop"},{"timestamp":"2026-09-21T14:13:20.001Z","traceID":"0a","spanID":"02",
            "parentSpanID":"01","spanName":"query","startTime":483481846,"duration_ns":2000000,"serviceName":"shop"}]"#,
        ),
        (
            "Tempo's search, with the service among the attributes",
            r#"{"traces":[{"traceID":"0a","spanSet":{"spans":[{"spanID":"01","name":"GET /cart","startTimeUnixNano":"1790000000000000000",
            "durationNanos":"5000000","attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]},
            {"spanID":"02","parentSpanID":"01","name":"query","startTimeUnixNano":"1790000000001000000","durationNanos":"2000000"}]}}]}"#,
        ),
        (
            "Tempo's search, with the numbers of its tree",
            r#"{"traces":[{"traceID":"0a","rootServiceName":"shop","spanSet":{"spans":[{"spanID":"01","name":"GET /cart",
            "startTimeUnixNano":"1790000000000000000","durationNanos":"5000000","attributes":[{"key":"service.name","value":{"stringValue":"shop"}},
            {"key":"nestedSetLeft","value":{"intValue":"1"}},{"key":"nestedSetParent","value":{"intValue":"-1"}}]},
            {"spanID":"02","name":"query","startTimeUnixNano":"1790000000001000000","durationNanos":"2000000","attributes":[
            {"key":"nestedSetLeft","value":{"intValue":"2"}},{"key":"nestedSetParent","value":{"intValue":"1"}}]}]}}]}"#,
        ),
        (
            "Jaeger's table in Cassandra, where ids may be negative",
            r#"[{"trace_id":"0x0a","span_id":-8653841837735325300,"parent_id":"0","operation_name":"GET /cart","duration":5000,
            "start_time":1790000000000000,"process":{"service_name":"shop"},"tags":[]},
            {"trace_id":"0x0a","span_id":8653841837735325300,"parent_id":"-8653841837735325300","operation_name":"query","duration":2000,
            "start_time":1790000000001000,"process":{"service_name":"shop"},"tags":[{"key":"rows","value_type":"int64","value_string":"",
            "value_bool":false,"value_long":3}]}]"#,
        ),
        (
            "Instana",
            r#"[{"t":"0a","s":"01","n":"node.http.server","k":1,"ts":1790000000000,"d":5,"ec":0,"f":{"e":"12"},
            "data":{"service":"shop","http":{"method":"GET","path_tpl":"/cart","url":"/cart?n=1"}}},
            {"t":"0a","s":"02","p":"01","n":"postgres","k":2,"ts":1790000000001,"d":2,"ec":0,"data":{"service":"shop","pg":{"stmt":"SELECT 1"}}}]"#,
        ),
        (
            "SOFATracer, which numbers spans in their callers and writes the time of their end",
            r#"{"time":"2026-09-21 14:13:20.005","local.app":"shop","traceId":"0a","spanId":"0","span.kind":"server","result.code":"200",
            "time.cost.milliseconds":"5ms","request.url":"http://127.0.0.1:8080/cart?n=1","method":"GET"}
            {"time":"2026-09-21 14:13:20.003","local.app":"shop","traceId":"0a","spanId":"0.1","span.kind":"client",
            "time.cost.milliseconds":"2ms","request.url":"http://127.0.0.1:8081/stock","method":"GET"}"#,
        ),
        (
            "the SDK for JavaScript, whose microseconds have fractions",
            r#"{"traceId":"0a","name":"GET /cart","id":"01","kind":1,"timestamp":1790000000000000,"duration":5000.0,"attributes":{},
            "status":{"code":0},"events":[],"resource":{"_attributes":{"service.name":"shop"}}}
            {"traceId":"0a","parentId":"01","name":"query","id":"02","kind":2,"timestamp":1790000000001000,"duration":2000.0,"attributes":{},
            "status":{"code":0},"events":[],"resource":{"_attributes":{"service.name":"shop"}}}"#,
        ),
        (
            "a logger, which writes a span when it has ended",
            r#"{"timestamp":"2026-09-21T14:13:20.003Z","event":"span_end","trace_id":"0a","span_id":"02","parent_id":"01","name":"query","service":"shop",
            "duration_ms":2}
            {"timestamp":"2026-09-21T14:13:20.005Z","event":"span_end","trace_id":"0a","span_id":"01","name":"GET /cart","service":"shop","duration_ms":5}"#,
        ),
        (
            "a logger for Go, with other lines in between",
            "time=2026-09-21T14:13:20.000Z level=INFO msg=listening port=8080
time=2026-09-21T14:13:20.003Z level=INFO msg=span trace_id=0a span_id=02 parent_id=01 name=query service=shop duration=2ms
time=2026-09-21T14:13:20.005Z level=INFO msg=span trace_id=0a span_id=01 parent_id= name=\"GET /cart\" service=shop duration=5ms
",
        ),
        (
            "Sentry's traces, whose ids are those of events",
            r#"[{"event_id":"01","parent_span_id":null,"trace_id":"0a","description":"GET /cart","project_slug":"shop","start_timestamp":1790000000.0,
            "end_timestamp":1790000000.005,"children":[{"event_id":"02","parent_span_id":"01","trace_id":"0a","description":"query",
            "project_slug":"shop","start_timestamp":1790000000.001,"end_timestamp":1790000000.003,"children":[]}]}]"#,
        ),
        (
            "LangChain, with the runs inside each other",
            r#"{"id":"01","trace_id":"0a","name":"GET /cart","run_type":"chain","service":"shop","start_time":"2026-09-21T14:13:20.000Z",
            "end_time":"2026-09-21T14:13:20.005Z","child_runs":[{"id":"02","trace_id":"0a","parent_run_id":"01","name":"ask","run_type":"llm",
            "service":"shop","start_time":"2026-09-21T14:13:20.001Z","end_time":"2026-09-21T14:13:20.003Z","child_runs":[]}]}"#,
        ),
        (
            "Wavefront, with notes beside each span",
            r#"{"traceId":"0a","spans":[{"name":"GET /cart","host":"h","startMs":1790000000000,"durationMs":5,"spanId":"01","traceId":"0a",
            "annotations":[{"service":"shop"}]},{"name":"query","host":"h","startMs":1790000000001,"durationMs":2,"spanId":"02","traceId":"0a",
            "annotations":[{"parent":"01"},{"service":"shop"}]}]}"#,
        ),
        (
            "pandas, which makes fractions of numbers beside missing ones",
            r#"[{"traceId":"0a","segmentId":"a","spanId":0.0,"parentSpanId":-1.0,"endpointName":"GET /cart","startTime":1790000000000.0,
            "endTime":1790000000005.0,"serviceCode":"shop","type":"Entry"},{"traceId":"0a","segmentId":"a","spanId":1.0,"parentSpanId":0.0,
            "endpointName":"query","startTime":1790000000001.0,"endTime":1790000000003.0,"serviceCode":"shop","type":"Exit"}]"#,
        ),
    ] {
        let (_, _, inner) = two(name, text);
        if let Some(rows) = inner.attribute("rows") {
            assert_eq!(rows, &Value::Int(3), "the value of the type that it names");
        }
    }
}

#[test]
fn agents_of_new_relic_send_each_span_in_three_parts() {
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
fn a_segment_of_xray_has_the_name_of_its_service() {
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
fn a_long_reply_of_tempos_search_is_read_to_its_spans() {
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
const SEGMENTS: &str = r#"{"data":{"trace":{"spans":[
    {"traceId":"t.1","segmentId":"a.1","spanId":0,"parentSpanId":-1,"refs":[],"serviceCode":"shop","startTime":1790000000000,
    "endTime":1790000000005,"endpointName":"GET /cart","type":"Entry","peer":"","component":"Tomcat","isError":false,"tags":[],"logs":[]},
    {"traceId":"t.1","segmentId":"b.1","spanId":0,"parentSpanId":-1,"refs":[{"traceId":"t.1","parentSegmentId":"a.1","parentSpanId":0,
    "type":"CROSS_PROCESS"}],"serviceCode":"stock","startTime":1790000000001,"endTime":1790000000003,"endpointName":"/stock",
    "type":"Entry","isError":true,"tags":[{"key":"http.status_code","value":"500"}],
    "logs":[{"time":1790000000002,"data":[{"key":"event","value":"error"}]}]}]}}}"#;

#[test]
fn spans_of_skywalking_are_numbered_within_their_segment() {
    let (report, _, stock) = two("SkyWalking", SEGMENTS);
    assert_eq!((stock.kind, &stock.status), (SpanKind::Server, &Status::Error("".into())));
    assert_eq!(stock.text("http.status_code"), Some("500"));
    assert_eq!((&*stock.events[0].name, stock.events[0].time_ns), ("error", START_NS + 2_000_000));
    let service = report.traces.resources[stock.resource as usize].service_name();
    assert_eq!(service, Some("stock"));

    let sent = r#"[{"traceId":"t.1","traceSegmentId":"a.1","service":"shop","serviceInstance":"shop-1","spans":[
        {"spanId":1,"parentSpanId":0,"startTime":1790000000001,"endTime":1790000000003,"operationName":"query","spanType":"Exit"},
        {"spanId":0,"parentSpanId":-1,"startTime":1790000000000,"endTime":1790000000005,"operationName":"GET /cart","spanType":"Entry"}]}]"#;
    let (_, cart, query) = two("a segment as agents send it", sent);
    assert_eq!((cart.kind, query.kind), (SpanKind::Server, SpanKind::Client));
}

#[test]
fn application_insights_counts_milliseconds_beside_dates() {
    let (_, cart, query) = two(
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
fn frames_of_grafana_have_a_list_for_each_column() {
    two(
        "Grafana",
        r#"[{"schema":{"refId":"A","fields":[{"name":"traceID"},{"name":"spanID"},{"name":"parentSpanID"},{"name":"operationName"},
        {"name":"serviceName"},{"name":"startTime"},{"name":"duration"}]},"data":{"values":[["0a","0a"],["01","02"],[null,"01"],
        ["GET /cart","query"],["shop","shop"],[1790000000000,1790000000001],[5,2]]}}]"#,
    );
}

const RUBY: &str = r##"#<struct OpenTelemetry::SDK::Trace::SpanData
 name="GET /cart",
 kind=:server,
 status=
  #<OpenTelemetry::Trace::Status:0x000000013eb22160 @code=1, @description="">,
 parent_span_id="\x00\x00\x00\x00\x00\x00\x00\x00",
 total_recorded_attributes=1,
 start_timestamp=1790000000000000000,
 end_timestamp=1790000000005000000,
 attributes={"http.method"=>"GET", :items=>3},
 links=[#<struct OpenTelemetry::Trace::Link span_context=#<OpenTelemetry::Trace::SpanContext:0x0000
   @span_id="\x00\x00\x00\x00\x00\x00\x00\x07", @trace_id="\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\t">, attributes={}>],
 events=[#<struct OpenTelemetry::SDK::Trace::Event name="retry", attributes={}, timestamp=1790000000001000000>],
 resource=#<OpenTelemetry::SDK::Resources::Resource:0x0000 @attributes={"service.name"=>"shop"}>,
 instrumentation_scope=#<struct OpenTelemetry::SDK::InstrumentationScope name="rack", version="1">,
 span_id="\x00\xF0g\xAA\v\xA9\x02\xB7",
 trace_id="K\xF9/5w\xB3M\xA6\xA3\xCE\x92\x9D\x0E\x0EG6",
 trace_flags=#<OpenTelemetry::Trace::TraceFlags:0x0000 @flags=1>,
 tracestate=#<OpenTelemetry::Trace::Tracestate:0x0000 @hash={}>>
"##;

#[test]
fn what_ruby_prints_has_the_bytes_of_ids() {
    let inner = RUBY
        .replace("GET /cart", "query")
        .replace(r#"\x00\x00\x00\x00\x00\x00\x00\x00"#, r#"\x00\xF0g\xAA\v\xA9\x02\xB7"#)
        .replace(r#" span_id="\x00"#, r#" span_id="\x01"#)
        .replace("=1790000000000", "=1790000000001")
        .replace("=1790000000005", "=1790000000003");
    let log = format!("Puma starting\n{inner}127.0.0.1 - GET /cart 200\n{RUBY}* Stopping\n");
    let (_, cart, _) = two("Ruby", &log);
    assert_eq!(cart.trace_id.to_string(), "4bf92f3577b34da6a3ce929d0e0e4736");
    assert_eq!(cart.span_id.to_string(), "00f067aa0ba902b7");
    assert_eq!((cart.kind, &cart.status), (SpanKind::Server, &Status::Unset));
    assert_eq!((cart.text("http.method"), &*cart.scope_name), (Some("GET"), "rack"));
    assert_eq!((&*cart.events[0].name, cart.events[0].time_ns), ("retry", START_NS + 1_000_000));
    assert_eq!((cart.links[0].trace_id, cart.links[0].span_id), (TraceId(9), SpanId(7)));
    let error = read(&RUBY.as_bytes()[..RUBY.len() / 2]).unwrap_err().to_string();
    assert!(error.contains("before it is complete"), "{error}");
}

#[test]
fn logs_without_times_are_refused_with_what_has_them() {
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
const PLAYWRIGHT: &str = r#"{"version":7,"type":"context-options","origin":"library","browserName":"shop","platform":"linux","wallTime":1790000000000,"monotonicTime":500.5,"options":{},"title":"buys"}
{"type":"before","callId":"call@1","startTime":500.5,"apiName":"GET /cart","class":"Page","method":"goto","params":{"url":"http://127.0.0.1/cart"}}
{"type":"before","callId":"call@2","startTime":501.5,"apiName":"page.click","class":"Frame","method":"click","params":{"selector":"b"},"parentId":"call@1"}
{"type":"log","callId":"call@2","time":502,"message":"waiting"}
{"type":"after","callId":"call@2","endTime":503.5,"error":{"name":"Error","message":"no such button"}}
{"type":"after","callId":"call@1","endTime":505.5}
"#;

/// A ZIP archive of files that are not compressed, without checksums.
fn zip(files: &[(&str, &str)]) -> Vec<u8> {
    let (mut archive, mut list) = (Vec::new(), Vec::new());
    let number = |number: usize, bytes: usize| number.to_le_bytes()[..bytes].to_vec();
    for (name, content) in files {
        let sizes = [number(content.len(), 4), number(content.len(), 4)].concat();
        let at = number(archive.len(), 4);
        let head = [&[0; 14][..], &sizes, &number(name.len(), 2), &[0; 2]].concat();
        archive.extend([b"PK\x03\x04", &head[..], name.as_bytes(), content.as_bytes()].concat());
        let head = [&[0; 16][..], &sizes, &number(name.len(), 2), &[0; 12], &at].concat();
        list.extend([b"PK\x01\x02", &head[..], name.as_bytes()].concat());
    }
    let end = [&[0; 12][..], &number(archive.len(), 4), &[0; 2]].concat();
    [archive, list, [b"PK\x05\x06", &end[..]].concat()].concat()
}

#[test]
fn actions_of_playwright_are_spans_also_in_its_archive() {
    let files = [
        ("trace.network", "{\"type\":\"resource-snapshot\"}"),
        ("trace.trace", PLAYWRIGHT),
        ("resources/a.json", "[1]"),
    ];
    let packed = zip(&files);
    let plain = two("Playwright", PLAYWRIGHT);
    assert_eq!(plain.2.status, Status::Error("no such button".into()));
    assert_eq!(read(&packed[..]).unwrap().traces, plain.0.traces);
}

#[test]
fn requests_of_a_page_belong_to_the_action_that_loaded_it() {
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
fn an_answer_that_is_a_fault_of_the_server_is_a_failure_where_nothing_else_is_said() {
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
fn segments_without_a_trace_are_of_the_one_around_them() {
    let text = r#"{"Traces":[{"Id":"1-5d82881a-0a9126e92a73e971eed891b9","Duration":0.2,"Segments":[{"Id":"0a0a0a0a0a0a0a0a",
        "Document":"{\"id\":\"0a0a0a0a0a0a0a0a\",\"name\":\"shop\",\"start_time\":1.79E9,\"end_time\":1.7900000002E9}"}]}]}"#;
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    assert_eq!(spans.len(), 1);
    assert_eq!(spans[0].trace_id, TraceId(0x5d82_881a_0a91_26e9_2a73_e971_eed8_91b9));
}
