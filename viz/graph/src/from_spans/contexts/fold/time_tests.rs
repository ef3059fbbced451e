//! Tests of the self times, waits and transit times of operations.

use raftlens_model::{Attribute, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value};
use raftlens_render::internal::{DrawOptions, Heat, HeatMap, draw};

use crate::FlowGraph;
use crate::Options;

const MS: u64 = 1_000_000;

fn span(id: u64, parent: u64, name: &str, (start_ms, end_ms): (u64, u64)) -> Span {
    Span {
        trace_id: TraceId(1),
        span_id: SpanId(id),
        parent_span_id: (parent > 0).then_some(SpanId(parent)),
        name: name.into(),
        start_ns: start_ms * MS,
        end_ns: end_ms * MS,
        ..Span::default()
    }
}

fn graph(spans: Vec<Span>) -> FlowGraph {
    let service = |name: &str| Resource {
        attributes: vec![Attribute { key: "service.name".into(), value: Value::Str(name.into()) }],
    };
    let traces = TraceSet { resources: vec![service("near"), service("far")], spans };
    FlowGraph::from_trace(&traces, &Options::default()).unwrap()
}

fn self_ms(graph: &FlowGraph, name: &str) -> u128 {
    graph.self_time(graph.find_identity(name).unwrap()).unwrap().sum_ns() / u128::from(MS)
}

#[test]
fn a_wrapper_is_cooler_than_the_overlapping_calls_in_it() {
    let graph = graph(vec![
        span(1, 0, "wrap", (0, 100)),
        span(2, 1, "a", (1, 80)),
        span(3, 1, "b", (40, 99)),
    ]);
    assert_eq!(["wrap", "a", "b"].map(|name| self_ms(&graph, name)), [2, 79, 59]);
    let heat_map = HeatMap::new(&graph, Heat::Share);
    assert_eq!((heat_map.node_step(0), heat_map.node_step(1)), (Some(0), Some(4)));
}

#[test]
fn a_recorded_wait_is_a_node_and_not_self_time() {
    let wait =
        |key: &str, ms: u64| Attribute { key: key.into(), value: Value::Int((ms * MS) as i64) };
    let attributes = vec![wait("wait.row_lock_ns", 90), wait("wait.pool_ns", 1)];
    let graph = graph(vec![Span { attributes, ..span(1, 0, "update", (0, 100)) }]);

    assert_eq!((self_ms(&graph, "update"), self_ms(&graph, "row lock wait of update")), (9, 90));
    assert_eq!(graph.node_count(), 3);
}

#[test]
fn an_edge_between_processes_shows_its_transit_time() {
    let graph = graph(vec![
        span(1, 0, "post", (0, 1)),
        Span { resource: 1, ..span(2, 1, "deliver", (301, 302)) },
        Span { kind: SpanKind::Client, ..span(3, 0, "ask", (0, 50)) },
        Span { resource: 1, ..span(4, 3, "reply", (20, 30)) },
        span(5, 1, "later", (9, 10)),
    ]);
    let svg = draw(&graph, &DrawOptions::default()).unwrap();
    assert!(svg.contains(">300 ms<") && svg.contains(">40.0 ms<"), "{svg}");
    assert_eq!(svg.matches(">transit<").count(), 2);
}
