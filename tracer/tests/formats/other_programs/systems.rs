//! Documents and replies of other tracing systems.

use raftlens_tracer::format::{
    Format, Notice, ReadOptions, foreign_trace_id, read, read_with_notices,
};

use super::samples::jaeger;
use super::{TRACE, check};

#[test]
fn spans_of_other_systems_are_read() {
    for (name, text) in [
        (
            "Jaeger in Elasticsearch",
            r#"{"hits":{"hits":[{"_index":"jaeger-span","_source":{"traceID":"4bf92f3577b34da6a3ce929d0e0e4736",
            "spanID":"00f067aa0ba902b7","operationName":"GET /cart","references":[{"refType":"CHILD_OF",
            "traceID":"4bf92f3577b34da6a3ce929d0e0e4736","spanID":"53995c3f42cd8ad8"}],"startTime":1790000000000000,
            "startTimeMillis":1790000000000,"duration":5000,"tags":[],"logs":[],
            "process":{"serviceName":"shop","tags":[]}}}]}}"#,
        ),
        (
            "Elastic APM",
            r#"{"_source":{"@timestamp":"2026-09-21T14:13:20.000Z","trace":{"id":"4bf92f3577b34da6a3ce929d0e0e4736"},
            "span":{"id":"00f067aa0ba902b7","name":"GET /cart","duration":{"us":5000}},"parent":{"id":"53995c3f42cd8ad8"},
            "timestamp":{"us":1790000000000000},"service":{"name":"shop"}}}"#,
        ),
        (
            "X-Ray",
            r#"{"Traces":[{"Id":"1-4bf92f35-77b34da6a3ce929d0e0e4736","Duration":0.005,"Segments":[{"Id":"00f067aa0ba902b7",
            "Document":"{\"id\":\"00f067aa0ba902b7\",\"trace_id\":\"1-4bf92f35-77b34da6a3ce929d0e0e4736\",\"parent_id\":\"53995c3f42cd8ad8\",\"name\":\"GET /cart\",\"service\":\"shop\",\"start_time\":1790000000.0,\"end_time\":1790000000.005}"}]}]}"#,
        ),
        (
            "Elastic's agents",
            r#"{"metadata":{"service":{"name":"shop","agent":{"name":"go","version":"1"}}}}
            {"transaction":{"id":"00f067aa0ba902b7","trace_id":"4bf92f3577b34da6a3ce929d0e0e4736","parent_id":"53995c3f42cd8ad8",
            "name":"GET /cart","type":"request","timestamp":1790000000000000,"duration":5,"outcome":"success"}}"#,
        ),
        (
            "Elasticsearch, asked for fields",
            r#"{"hits":{"hits":[{"fields":{"trace.id":["4bf92f3577b34da6a3ce929d0e0e4736"],"span.id":["00f067aa0ba902b7"],
            "parent.id":["53995c3f42cd8ad8"],"span.name":["GET /cart"],"service.name":["shop"],
            "timestamp.us":[1790000000000000],"span.duration.us":[5000]}}]}}"#,
        ),
        (
            "Jaeger's protobuf as JSON",
            r#"{"spans":[{"traceId":"S/kvNXezTaajzpKdDg5HNg==","spanId":"APBnqgupArc=","operationName":"GET /cart",
            "references":[{"refType":"CHILD_OF","traceId":"S/kvNXezTaajzpKdDg5HNg==","spanId":"U5lcP0LNitg="}],
            "startTime":"2026-09-21T14:13:20Z","duration":"5000000ns","process":{"serviceName":"shop"}}]}"#,
        ),
        (
            "SigNoz",
            r#"{"timestamp":"2026-09-21T14:13:20.000000Z","duration":"PT0.005S","trace_id":"4bf92f3577b34da6a3ce929d0e0e4736",
            "span_id":"00f067aa0ba902b7","parent_span_id":"53995c3f42cd8ad8","name":"GET /cart","kind":2,"resources":{"service.name":"shop"}}"#,
        ),
        (
            "Tracetest",
            r#"{"ID":"4bf92f3577b34da6a3ce929d0e0e4736","RootSpan":{"ID":"00f067aa0ba902b7","ParentID":"53995c3f42cd8ad8","Name":"GET /cart",
            "StartTime":"1790000000000","EndTime":"1790000000005","Attributes":{"service.name":"shop"},"service":"shop","Children":[]}}"#,
        ),
        (
            "ClickHouse",
            r#"{"Timestamp":"2026-09-21 14:13:20.000000000","TraceId":"4bf92f3577b34da6a3ce929d0e0e4736","SpanId":"00f067aa0ba902b7",
            "ParentSpanId":"53995c3f42cd8ad8","SpanName":"GET /cart","SpanKind":"Server","ServiceName":"shop","Duration":5000000,
            "ResourceAttributes":{"service.name":"shop"},"SpanAttributes":{},"StatusCode":"Ok"}"#,
        ),
        (
            "Honeycomb",
            r#"[{"trace.trace_id":"4bf92f3577b34da6a3ce929d0e0e4736","trace.span_id":"00f067aa0ba902b7","trace.parent_id":
            "53995c3f42cd8ad8","name":"GET /cart","duration_ms":5,"Timestamp":"2026-09-21T14:13:20Z","service.name":"shop"}]"#,
        ),
        (
            "Google Cloud Trace",
            r#"{"projectId":"p","traceId":"4bf92f3577b34da6a3ce929d0e0e4736","service":"shop","spans":[{"spanId":"00f067aa0ba902b7",
            "parentSpanId":"53995c3f42cd8ad8","name":"GET /cart","startTime":"2026-09-21T14:13:20Z","endTime":"2026-09-21T14:13:20.005Z"}]}"#,
        ),
        (
            "OpenCensus",
            r#"{"Node":{"service_info":{"name":"shop"}},"Spans":[{"trace_id":"S/kvNXezTaajzpKdDg5HNg==","span_id":"APBnqgupArc=",
            "parent_span_id":"U5lcP0LNitg=","name":{"value":"GET /cart"},"start_time":{"seconds":1790000000},
            "end_time":{"seconds":1790000000,"nanos":5000000}}]}"#,
        ),
        (
            "Alibaba's log service",
            r#"[[{"Key":"service","Value":"shop"},{"Key":"traceID","Value":"4bf92f3577b34da6a3ce929d0e0e4736"},
            {"Key":"spanID","Value":"00f067aa0ba902b7"},{"Key":"parentSpanID","Value":"53995c3f42cd8ad8"},{"Key":"name","Value":"GET /cart"},
            {"Key":"start","Value":"1790000000000000"},{"Key":"end","Value":"1790000000005000"},{"Key":"attribute","Value":"{\"items\":3}"}]]"#,
        ),
        (
            "what Kibana's console shows",
            r#"{"_source":{"traceId":"4bf92f3577b34da6a3ce929d0e0e4736","spanId":"00f067aa0ba902b7","parentSpanId":"53995c3f42cd8ad8",
            "name":"GET /cart","serviceName":"shop","stack":"""File "cart.py", line 3, in "buy" """,
            "startTime":"2026-09-21T14:13:20Z","endTime":"2026-09-21T14:13:20.005Z"}}"#,
        ),
        (
            "one's own traces with an id each",
            r#"{"traces":[{"id":"4bf92f3577b34da6a3ce929d0e0e4736","name":"buys","startTime":"2026-09-21T14:13:20Z","spans":[
            {"id":"00f067aa0ba902b7","parentId":"53995c3f42cd8ad8","name":"GET /cart","service":"shop","startTime":"2026-09-21T14:13:20Z","latencyMs":5}]}]}"#,
        ),
        (
            "what is sent to Google Cloud Trace",
            r#"{"spans":[{"name":"projects/p/traces/4bf92f3577b34da6a3ce929d0e0e4736/spans/00f067aa0ba902b7","spanId":"00f067aa0ba902b7",
            "parentSpanId":"53995c3f42cd8ad8","displayName":{"value":"GET /cart"},"startTime":"2026-09-21T14:13:20Z",
            "endTime":"2026-09-21T14:13:20.005Z","attributes":{"attributeMap":{"service.name":{"stringValue":{"value":"shop"}}}}}]}"#,
        ),
        (
            "Next.js with two clocks that agree",
            r#"[{"name":"GET /cart","duration":5000,"timestamp":1790000000000000,"startTime":1790000000005,"service":"shop",
            "traceId":"4bf92f3577b34da6a3ce929d0e0e4736","id":"00f067aa0ba902b7","parentId":"53995c3f42cd8ad8"}]"#,
        ),
        (
            "one's own list",
            r#"[{"trace_id":"4bf92f35-77b3-4da6-a3ce-929d0e0e4736","span_id":"00f067aa0ba902b7","parent_span_id":"53995c3f42cd8ad8",
            "name":"GET /cart","service":"shop","start_time":1790000000000,"end_time":1790000000005}]"#,
        ),
        (
            "the collector's debug exporter",
            "2026-09-21T14:13:20.100Z\tinfo\tTraces\nResourceSpans #0\nResource SchemaURL: \nResource attributes:\n     -> service.name: Str(shop)\nScopeSpans #0\nScopeSpans SchemaURL: \nInstrumentationScope http \nSpan #0\n    Trace ID       : 4bf92f3577b34da6a3ce929d0e0e4736\n    Parent ID      : 53995c3f42cd8ad8\n    ID             : 00f067aa0ba902b7\n    Name           : GET /cart\n    Kind           : Server\n    Start time     : 2026-09-21 14:13:20 +0000 UTC\n    End time       : 2026-09-21 14:13:20.005 +0000 UTC\n    Status code    : Unset\n    Status message : \nAttributes:\n     -> items: Int(3)\n\t{\"kind\": \"exporter\"}\n",
        ),
        (
            ".NET",
            "Activity.TraceId:            4bf92f3577b34da6a3ce929d0e0e4736\nActivity.SpanId:             00f067aa0ba902b7\nActivity.TraceFlags:         Recorded\nActivity.ParentSpanId:       53995c3f42cd8ad8\nActivity.DisplayName:        GET /cart\nActivity.Kind:               Server\nActivity.StartTime:          2026-09-21T14:13:20.0000000Z\nActivity.Duration:           00:00:00.0050000\nActivity.Tags:\n    items: 3\nResource associated with Activity:\n    service.name: shop\n\n",
        ),
    ] {
        check(name, text.as_bytes());
    }
}

#[test]
fn a_duration_without_a_unit_is_said_to_be_taken_as_nanoseconds() {
    let text = r#"[{"traceID":"0a","spanID":"0b","spanName":"GET","duration":5000000,"timestamp":"2026-09-21T14:13:20Z"}]"#;
    let (report, notices) = read_with_notices(text.as_bytes(), ReadOptions::default());
    assert_eq!(report.traces.spans[0].duration_ns(), 5_000_000);
    assert_eq!(notices, [Notice::WithoutUnit(1)]);
}

#[test]
fn foreign_ids_are_shown_as_they_are_written_or_kept_beside() {
    let report = read(jaeger("3820025369359072449", "2798587787161586016").as_bytes()).unwrap();
    let span = &report.traces.spans[0];
    assert!(span.trace_id.to_string().ends_with("03820025369359072449"));
    assert_eq!(span.trace_id, foreign_trace_id("3820025369359072449"));
    assert_eq!(span.text("original.span_id"), Some("2798587787161586016"));
    assert!(span.attribute("original.trace_id").is_none());
    let report = read(jaeger("checkout-7", "a").as_bytes()).unwrap();
    assert_eq!(report.traces.spans[0].text("original.trace_id"), Some("checkout-7"));
    assert_eq!(report.traces.spans[0].trace_id, foreign_trace_id("checkout-7"));
}

#[test]
fn what_keeps_its_events_behind_other_things_is_found() {
    let event = r#"{"ph":"X","name":"a","pid":1,"tid":1,"ts":10.5,"dur":4.25}"#;
    let many: String = (0..40).map(|key| format!("\"key{key}\":{key},")).collect();
    let large = format!("\"metadata\":{{\"source\":\"{}\"}},", "x".repeat(300_000));
    for before in [many, large] {
        let text = format!("{{{before}\"traceEvents\":[{event}]}}");
        let report = read(text.as_bytes()).unwrap();
        assert_eq!((report.format, report.traces.spans.len()), (Some(Format::ChromeJson), 1));
    }
}

#[test]
fn chromes_older_names_for_asynchronous_work_are_known() {
    let text = r#"[{"ph":"S","cat":"cc","id":"0x1","name":"load","pid":1,"tid":1,"ts":10},
        {"ph":"T","cat":"cc","id":"0x1","name":"load","pid":1,"tid":1,"ts":12,"args":{"step":"parse"}},
        {"ph":"F","cat":"cc","id":"0x1","name":"load","pid":1,"tid":2,"ts":40}]"#;
    let traces = read(text.as_bytes()).unwrap().traces;
    assert_eq!(traces.spans.len(), 1);
    assert_eq!((traces.spans[0].duration_ns(), traces.spans[0].events.len()), (30_000, 1));
}

#[test]
fn a_reply_of_any_size_and_depth_is_read_to_its_last_span() {
    let hit = |number: usize| {
        format!(
            r#"{{"_index":"traces-apm","_source":{{"trace":{{"id":"{TRACE}"}},"span":{{"id":"{number:016x}","name":"GET","duration":{{"us":5}}}},"timestamp":{{"us":{}}}}}}}"#,
            1_790_000_000_000_000 + number
        )
    };
    let hits: Vec<_> = (1..=1_000).map(hit).collect();
    let reply = format!(r#"{{"took":3,"hits":{{"total":1000,"hits":[{}]}}}}"#, hits.join(","));
    assert_eq!(read(reply.as_bytes()).unwrap().traces.spans.len(), 1_000);
    let around = |inner: String, number: usize| {
        format!(
            r#"{{"ID":"{number:016x}","Name":"call","StartTime":"1790000000000","EndTime":"1790000000005","Children":[{inner}]}}"#
        )
    };
    let nested = (1..=50).fold(String::new(), around);
    let trace = format!(r#"{{"ID":"{TRACE}","RootSpan":{nested}}}"#);
    let spans = read(trace.as_bytes()).unwrap().traces.spans;
    assert_eq!(spans.len(), 50);
    assert!(spans.iter().all(|span| span.attributes.is_empty()), "{:?}", spans[0].attributes);
}
