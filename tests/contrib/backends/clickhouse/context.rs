//! A Raft write in ClickHouse is explained by the fsyncs of other stores.

use raftlens_tracer::model::Span;

use super::server::{ClickHouse, Kind};
use crate::context::cluster::{SLOW_WRITE, slow_follower_disks};
use crate::context::{FOLLOWER_DISKS, fault, json};

fn row(span: &Span) -> String {
    let mut attributes = Vec::new();
    for attribute in &span.attributes {
        let number = attribute.value.as_int().map(|number| number.to_string());
        let value = number.as_deref().or(attribute.value.as_str()).unwrap();
        attributes.push(format!("'{}': '{value}'", attribute.key));
    }

    let Span { start_ns, trace_id, span_id, name, .. } = span;
    let parent = span.parent_span_id.map(|id| id.to_string()).unwrap_or_default();
    format!(
        "(fromUnixTimestamp64Nano(toInt64({start_ns})), '{trace_id}', '{span_id}', '{parent}', \
         '{name}', 'store-{}', {{{}}}, {})",
        span.resource + 1,
        attributes.join(", "),
        span.duration_ns()
    )
}

#[test]
#[ignore = "needs ClickHouse's engine: make test-clickhouse"]
fn one_store_or_one_trace_gets_its_context() {
    let server = ClickHouse::start(Kind::Maps, &[]);
    server.create();
    for spans in slow_follower_disks(300, 600).spans.chunks(540) {
        server.ask(&format!(
            "INSERT INTO otel_traces (Timestamp, TraceId, SpanId, ParentSpanId, SpanName, \
             ServiceName, SpanAttributes, Duration) VALUES {}",
            spans.iter().map(row).collect::<Vec<_>>().join(", ")
        ));
    }

    let input = server.input("service=store-1");
    assert_eq!(fault(&json(&["slow", &input])["findings"][0]), FOLLOWER_DISKS);
    let one = json(&["explain", &input, &SLOW_WRITE.to_string()]);
    assert_eq!(fault(&one["reads"][0]), FOLLOWER_DISKS);
}
