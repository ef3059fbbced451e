//! Spans from search indexes, downloads, call trees without ids, and YAML.

use raftlens_formats::internal::format::{Notice, read_with_notices};
use raftlens_formats::{ReadOptions, read};
use raftlens_model::{Span, SpanKind, Status, TraceSet, Value};

const START_NS: u64 = 1_790_000_000_000_000_000;

/// The spans of `text`, earliest first, and asserts that there are no warnings.
fn spans(text: &str) -> TraceSet {
    let (traces, notices) = spans_and_notices(text);
    assert!(notices.is_empty(), "{notices:?}");
    traces
}

fn spans_and_notices(text: &str) -> (TraceSet, Vec<Notice>) {
    let (report, notices) = read_with_notices(text.as_bytes(), ReadOptions::default());
    assert!(report.error.is_none(), "{}", report.error.unwrap());
    let mut traces = report.traces;
    traces.spans.sort_by_key(|span| (span.start_ns, std::cmp::Reverse(span.end_ns)));
    (traces, notices)
}

fn service<'a>(traces: &'a TraceSet, span: &Span) -> Option<&'a str> {
    traces.resources[span.resource as usize].service_name()
}

#[test]
fn flattened_attribute_names_are_restored() {
    for text in [
        // Data Prepper makes fields of objects.
        r#"{"traceId":"0a","spanId":"01","parentSpanId":"","name":"GET /cart","startTime":"2026-09-21T14:13:20Z",
        "endTime":"2026-09-21T14:13:20.005Z","span.attributes.http@method":"GET","span.attributes.span.kind":"server",
        "resource.attributes.service.name":"shop","resource.attributes.host@name":"a"}"#,
        // Jaeger replaces the dots.
        r#"{"index":{}}
        {"traceID":"0a","spanID":"01","operationName":"GET /cart","references":[],"startTime":1790000000000000,
        "startTimeMillis":1790000000000,"duration":5000,"tags":[],"tag":{"http@method":"GET","span@kind":"server"},
        "process":{"serviceName":"shop","tags":[],"tag":{"host@name":"a"}}}"#,
    ] {
        let traces = spans(text);
        let span = &traces.spans[0];
        assert_eq!((span.start_ns, span.duration_ns()), (START_NS, 5_000_000), "{text}");
        assert_eq!(
            (span.kind, span.text("http.method")),
            (SpanKind::Server, Some("GET")),
            "{text}"
        );
        assert_eq!(service(&traces, span), Some("shop"), "{text}");
    }
}

#[test]
fn errors_are_found_in_flattened_attributes() {
    let text = r#"{"traceID":"0a","spanID":"01","operationName":"GET /cart","startTime":1790000000000000,
        "startTimeMillis":1790000000000,"duration":5000,"tag":{"otel@status_code":"ERROR"},"process":{"serviceName":"shop"}}"#;
    assert!(matches!(spans(text).spans[0].status, Status::Error(_)));
}

#[test]
fn langfuse_exports_have_each_observation_once() {
    let observations = r#""observations":[{"id":"01","traceId":"0a","type":"SPAN","name":"answer","parentObservationId":null,
        "startTime":"2026-09-21T14:13:20Z","endTime":"2026-09-21T14:13:20.005Z","level":"DEFAULT","latency":0.005},
        {"id":"02","traceId":"0a","type":"GENERATION","name":"ask","parentObservationId":"01",
        "startTime":"2026-09-21T14:13:20.001Z","endTime":"2026-09-21T14:13:20.003Z","level":"DEFAULT","latency":0.002}]"#;
    let trace = format!(
        r#"{{"id":"0a","name":"answer","timestamp":"2026-09-21T14:13:20Z","latency":0.005,{observations}}}"#
    );
    for text in
        [format!(r#"{{"trace":{trace},{observations}}}"#), trace.clone(), format!("[{trace}]")]
    {
        let traces = spans(&text);
        let [answer, ask] = &traces.spans[..] else { panic!("{} spans", traces.spans.len()) };
        assert_eq!((answer.parent_span_id, ask.parent_span_id), (None, Some(answer.span_id)));
    }
}

#[test]
fn tempo_search_status_comes_from_attributes() {
    let text = r#"{"traces":[{"traceID":"0a","startTimeUnixNano":"1790000000000000000","durationMs":5,"spanSets":[{"spans":[{"spanID":"01",
        "name":"GET /cart","startTimeUnixNano":"1790000000000000000","durationNanos":"5000000","attributes":[
        {"key":"status","value":{"stringValue":"error"}},{"key":"kind","value":{"stringValue":"server"}}]}]}]}]}"#;
    let traces = spans(text);
    assert!(matches!(traces.spans[0].status, Status::Error(_)));
    assert_eq!(traces.spans[0].kind, SpanKind::Server);
}

#[test]
fn sentry_typed_attributes_are_unwrapped() {
    let text = r#"{"trace_id":"0a","span_id":"01","name":"db","start_timestamp":1790000000.0,"end_timestamp":1790000000.005,"status":"ok",
        "attributes":{"sentry.op":{"type":"string","value":"db"},"rows":{"type":"integer","value":3}}}"#;
    let traces = spans(text);
    let span = &traces.spans[0];
    assert_eq!(
        (span.text("sentry.op"), span.attribute("rows")),
        (Some("db"), Some(&Value::Int(3)))
    );
}

#[test]
fn calls_in_a_tree_need_no_ids() {
    let call = |name: &str, from: u32, to: u32, inner: &str| {
        format!(
            r#"{{"name":"{name}","start_time":1790000000.00{from},"end_time":1790000000.00{to},"children":[{inner}]}}"#
        )
    };
    let tree = call(
        "flow",
        0,
        5,
        &[call("read", 1, 2, ""), call("read", 2, 4, &call("ask", 3, 4, ""))].join(","),
    );
    let traces = spans(&format!(r#"{{"run":{{"status":"Completed","api_calls":[{tree}]}}}}"#));
    let [flow, read, again, ask] = &traces.spans[..] else {
        panic!("{} spans", traces.spans.len())
    };
    assert_eq!((&*flow.name, flow.parent_span_id), ("flow", None));
    assert_eq!([read.parent_span_id, again.parent_span_id], [Some(flow.span_id); 2]);
    assert_eq!((&*ask.name, ask.parent_span_id), ("ask", Some(again.span_id)));
    assert!(traces.spans.iter().all(|span| span.trace_id == flow.trace_id));
    assert_eq!(
        traces,
        spans(&format!(r#"{{"run":{{"status":"Completed","api_calls":[{tree}]}}}}"#))
    );
}

/// A request of 5 ms that failed, and 1 ms after its start a call of 2 ms in it that did not.
#[test]
fn parent_and_error_aliases_are_recognized() {
    for (name, text) in [
        (
            "Dynatrace",
            r#"{"records":[{"trace.id":"0a","span.id":"01","span.name":"GET /cart","start_time":"2026-09-21T14:13:20.000000000Z",
            "end_time":"2026-09-21T14:13:20.005000000Z","request.is_failed":true},{"trace.id":"0a","span.id":"02","span.parent_id":"01",
            "span.name":"ask","start_time":"2026-09-21T14:13:20.001Z","end_time":"2026-09-21T14:13:20.003Z"}]}"#,
        ),
        (
            "Lightstep",
            r#"{"data":[{"type":"trace","id":"0a","attributes":{"spans":[{"span-id":"01","span-name":"GET /cart","start-time-micros":1790000000000000,
            "end-time-micros":1790000000005000,"is-error":true,"reporter-id":"r","tags":{}},{"span-id":"02","span-name":"ask",
            "start-time-micros":1790000000001000,"end-time-micros":1790000000003000,"is-error":false,"reporter-id":"r","tags":{"parent_span_guid":"01"}}]},
            "relationships":{"reporters":[{"reporter-id":"r","attributes":{"lightstep.component_name":"shop"}}]}}]}"#,
        ),
        (
            "Braintrust",
            r#"[{"id":"a","span_id":"01","root_span_id":"01","span_parents":null,"span_attributes":{"name":"GET /cart"},
            "metrics":{"start":1790000000.0,"end":1790000000.005},"error":"too heavy"},{"id":"b","span_id":"02","root_span_id":"01","span_parents":["01"],
            "span_attributes":{"name":"ask"},"metrics":{"start":1790000000.001,"end":1790000000.003}}]"#,
        ),
        (
            // The log severity is a number there.
            "Logfire",
            r#"[{"trace_id":"0a","span_id":"01","span_name":"GET /cart","start_timestamp":"2026-09-21T14:13:20Z","end_timestamp":"2026-09-21T14:13:20.005Z",
            "level":17,"otel_status_code":"ERROR"},{"trace_id":"0a","span_id":"02","parent_span_id":"01","span_name":"ask",
            "start_timestamp":"2026-09-21T14:13:20.001Z","end_timestamp":"2026-09-21T14:13:20.003Z","level":9,"otel_status_code":null}]"#,
        ),
        (
            "Weave and Opik",
            r#"[{"id":"01","trace_id":"0a","parent_id":null,"op_name":"GET /cart","started_at":"2026-09-21T14:13:20Z","ended_at":"2026-09-21T14:13:20.005Z",
            "error_info":{"exception_type":"KeyError"}},{"id":"02","trace_id":"0a","parent_id":"01","op_name":"ask",
            "started_at":"2026-09-21T14:13:20.001Z","ended_at":"2026-09-21T14:13:20.003Z","error_info":null}]"#,
        ),
        (
            "Kibana",
            "\"@timestamp\",\"trace.id\",\"transaction.id\",\"span.id\",\"parent.id\",\"transaction.name\",\"span.name\",\"transaction.duration.us\",\"span.duration.us\",\"event.outcome\"
\"Sep 21, 2026 @ 14:13:20.000\",0a,01, - , - ,\"GET /cart\", - ,\"5,000\", - ,failure
\"Sep 21, 2026 @ 14:13:20.001\",0a,01,02,01, - ,ask, - ,\"2,000\",success
",
        ),
        (
            "pandas",
            r#"{"name":{"0":"GET /cart","1":"ask"},"parent_id":{"0":null,"1":"01"},"start_time":{"0":1790000000000,"1":1790000000001},
            "end_time":{"0":1790000000005,"1":1790000000003},"status_code":{"0":"ERROR","1":"OK"},"context.span_id":{"0":"01","1":"02"},
            "context.trace_id":{"0":"0a","1":"0a"}}"#,
        ),
        (
            "a table of requests",
            "service_name,trace_id,span_id,parent_id,start_time,end_time,url,status_code
shop,0a,01,,2026-09-21 14:13:20.000,2026-09-21 14:13:20.005,GET /cart,500
shop,0a,02,01,2026-09-21 14:13:20.001,2026-09-21 14:13:20.003,ask,200
",
        ),
    ] {
        let (traces, notices) = spans_and_notices(text);
        // Kibana's `5,000` could be a decimal fraction, which is reported for both of its columns.
        assert_eq!(notices.len(), if name == "Kibana" { 2 } else { 0 }, "{name}: {notices:?}");
        assert!(notices.iter().all(|notice| matches!(notice, Notice::AmbiguousColumn { .. })));
        let [cart, ask] = &traces.spans[..] else { panic!("{name}: {} spans", traces.spans.len()) };
        assert_eq!((&*cart.name, &*ask.name), ("GET /cart", "ask"), "{name}");
        assert_eq!((cart.parent_span_id, ask.parent_span_id), (None, Some(cart.span_id)), "{name}");
        assert_eq!((cart.start_ns, ask.start_ns), (START_NS, START_NS + 1_000_000), "{name}");
        assert_eq!((cart.duration_ns(), ask.duration_ns()), (5_000_000, 2_000_000), "{name}");
        assert!(matches!(cart.status, Status::Error(_)), "{name}");
        assert!(!matches!(ask.status, Status::Error(_)), "{name}");
        let is_told = name == "Lightstep" || name == "a table of requests";
        assert_eq!(service(&traces, cart), is_told.then_some("shop"), "{name}");
    }
}

#[test]
fn a_root_span_needs_no_trace_id_or_parent() {
    let text = r#"{"spans":[{"span_id":"01","parent_id":null,"name":"GET /cart","start_time":"2026-09-21T14:13:20Z","duration_ms":5},
        {"span_id":"02","parent_id":"01","name":"ask","start_time":"2026-09-21T14:13:20.001Z","duration_ms":2}]}"#;
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    let [cart, ask] = &spans[..] else { panic!("{} spans", spans.len()) };
    assert_eq!((ask.parent_span_id, ask.trace_id), (Some(cart.span_id), cart.trace_id));
}

#[test]
fn a_relative_clock_with_a_unit_may_have_any_origin() {
    for (start, end) in [("start_ms", "end_ms"), ("start_time_ms", "end_time_ms")] {
        for beginning in [0, 1_097_104_514] {
            let span = |id: &str, parent: &str, from: u64, to: u64| {
                let (from, to) = (from + beginning, to + beginning);
                format!(
                    r#"{{"trace_id":"0a","span_id":"{id}","parent_id":"{parent}","name":"a","{start}":{from},"{end}":{to}}}"#
                )
            };
            let traces = spans(&format!("[{},{}]", span("01", "", 0, 5), span("02", "01", 1, 3)));
            let [outer, inner] = &traces.spans[..] else { panic!("{} spans", traces.spans.len()) };
            assert_eq!(inner.parent_span_id, Some(outer.span_id));
            assert_eq!(inner.start_ns - outer.start_ns, 1_000_000);
            assert_eq!((outer.duration_ns(), inner.duration_ns()), (5_000_000, 2_000_000));
        }
    }
}

#[test]
fn a_clock_unit_is_inferred_from_all_spans() {
    for (start, durations, expected_ns) in [
        // Uptimes of 15 minutes and of two weeks.
        ("1097104514980", ["5000000", "2000000"], 5_000_000),
        ("1097104514980", ["5000000", "20"], 5_000_000_000),
        ("0", ["1200", "800"], 1_200_000_000),
        ("0.0", ["1.2", "0.8"], 1_200_000_000),
        ("877.94", ["500.01", "0.8"], 500_010_000),
        // A synthetic date.
        ("1234567890000", ["250", "200"], 250_000_000),
    ] {
        let span = |id: usize| {
            let lasted = durations[id];
            format!(
                r#"{{"trace_id":"0a","span_id":"b{id}","name":"a","start":{start},"duration":{lasted}}}"#
            )
        };
        let text = format!("[{},{}]", span(0), span(1));
        let report = read(text.as_bytes()).unwrap_or_else(|error| panic!("{start}: {error}"));
        assert_eq!(report.traces.spans[0].duration_ns(), expected_ns, "{start} {durations:?}");
    }
}

#[test]
fn other_trees_are_not_traces() {
    // A syntax tree has character offsets, and a directory has one timestamp.
    for text in [
        r#"{"name":"Program","start":0,"end":46,"children":[{"name":"Call","start":3,"end":9,"children":[]}]}"#,
        r#"{"name":"src","timestamp":"2026-09-21T14:13:20Z","children":[]}"#,
        r#"[{"id":7,"text":"Ann lives in Rome","spans":[{"id":1,"label":"PERSON","start":0,"end":3}]}]"#,
    ] {
        assert!(read(text.as_bytes()).is_err(), "{text}");
    }
}

const YAML: &str = "# given to a collector
resourceSpans:
  - resource:
      attributes:
        - key: service.name
          value:
            stringValue: shop
    scopeSpans:
      - scope: {}
        spans:
          - traceId: 0000000000000000000000000000000a
            spanId: \"0000000000000001\"
            name: GET /cart
            kind: 2
            startTimeUnixNano: \"1790000000000000000\"
            endTimeUnixNano: \"1790000000005000000\"
            status:
              code: 2
              message: |
                too heavy
";

#[test]
fn yaml_is_read_like_json() {
    let traces = spans(YAML);
    let span = &traces.spans[0];
    assert_eq!(
        (span.start_ns, span.duration_ns(), &*span.name),
        (START_NS, 5_000_000, "GET /cart")
    );
    assert_eq!((span.kind, service(&traces, span)), (SpanKind::Server, Some("shop")));
    assert_eq!(span.status, Status::Error("too heavy\n".into()));
    let error = read(YAML.replace("kind: 2", "kind: [2").as_bytes()).unwrap_err().to_string();
    assert!(error.contains("YAML"), "{error}");
    assert!(read("greeting: hello\nspans: none\n".as_bytes()).is_err());
}

#[test]
fn a_yaml_alias_is_rejected_by_name() {
    let yaml = YAML.replace("name: GET", "name: &route GET").replace("kind: 2", "kind: *route");
    let error = read(yaml.as_bytes()).unwrap_err().to_string();
    assert!(error.contains("an alias"), "{error}");
}

#[test]
fn a_recorded_request_has_spans_in_its_body() {
    let body = r#"{"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":"0000000000000000000000000000000a","spanId":"0000000000000001","name":"ask","startTimeUnixNano":"1790000000000000000","endTimeUnixNano":"1790000000005000000"}]}]}]}"#;
    let text = format!(
        "interactions:\n- request:\n    body: '{body}'\n    method: POST\n    uri: http://127.0.0.1:4318/v1/traces\n  response:\n    status:\n      code: 200\nversion: 1\n"
    );
    assert_eq!(&*spans(&text).spans[0].name, "ask");
}

#[test]
fn requests_need_no_ids() {
    for (what, text, name) in [
        (
            "a middleware, which numbers requests",
            r#"[{"traceId":1790000000123,"method":"POST","route":"/login","startTime":"2026-09-21T14:13:20Z","endTime":"2026-09-21T14:13:22Z","statusCode":200}]"#,
            "POST /login",
        ),
        (
            "a proxy, which logs what it passed on",
            r#"{"start_time":"2026-09-21T14:13:20.000Z","method":"GET","path":"/cart?n=1","response_code":200,"duration":2000,"upstream":"shop"}"#,
            "GET /cart",
        ),
        (
            "a run of Nextflow",
            "task_id;hash;name;status;exit;submit;start;complete;duration;realtime\n\
             3;52/aa9eee;ALIGN (one);COMPLETED;0;1790000000000;1790000001000;1790000003000;3000;2000\n",
            "ALIGN (one)",
        ),
        (
            "nvprof, which has units below the names",
            "==21610== Profiling result:\n\"Start\",\"Duration\",\"Size\",\"Throughput\",\"Name\"\nms,us,KB,GB/s,\n\
             215.481427,2000000.5,39.0,4.5,\"[CUDA memcpy HtoD]\"\n",
            "[CUDA memcpy HtoD]",
        ),
    ] {
        let report = read(text.as_bytes()).unwrap_or_else(|error| panic!("{what}: {error}"));
        let [span] = &report.traces.spans[..] else { panic!("{what}: no span") };
        let lasted_ms = span.duration_ns() / 1_000_000;
        assert_eq!((&*span.name, lasted_ms, span.parent_span_id), (name, 2_000, None), "{what}");
    }
}
