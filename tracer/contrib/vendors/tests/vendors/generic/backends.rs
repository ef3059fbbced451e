//! Documents and API responses of tracing backends.

use raftlens_formats::internal::format::{Notice, foreign_trace_id, read_with_notices};
use raftlens_formats::{Format, ReadOptions, read};

use super::samples::jaeger;
use super::{TRACE, check};

#[test]
fn each_sample_gives_the_same_span() {
    for (name, text) in crate::samples("one_span", 20) {
        check(&name, text.as_bytes());
    }
}

#[test]
fn assumed_nanoseconds_are_reported() {
    let text = r#"[{"traceID":"0a","spanID":"0b","spanName":"GET","duration":5000000,"timestamp":"2026-09-21T14:13:20Z"}]"#;
    let (report, notices) = read_with_notices(text.as_bytes(), ReadOptions::default());
    assert_eq!(report.traces.spans[0].duration_ns(), 5_000_000);
    assert_eq!(notices, [Notice::WithoutUnit(1)]);
}

#[test]
fn nonstandard_ids_are_preserved() {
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
fn trace_events_are_found_after_large_metadata() {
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
fn legacy_chrome_async_phases_are_read() {
    let text = r#"[{"ph":"S","cat":"cc","id":"0x1","name":"load","pid":1,"tid":1,"ts":10},
        {"ph":"T","cat":"cc","id":"0x1","name":"load","pid":1,"tid":1,"ts":12,"args":{"step":"parse"}},
        {"ph":"F","cat":"cc","id":"0x1","name":"load","pid":1,"tid":2,"ts":40}]"#;
    let traces = read(text.as_bytes()).unwrap().traces;
    assert_eq!(traces.spans.len(), 1);
    assert_eq!((traces.spans[0].duration_ns(), traces.spans[0].events.len()), (30_000, 1));
}

#[test]
fn large_and_deep_responses_are_read_completely() {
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
