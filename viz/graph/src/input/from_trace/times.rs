//! Self time, waits and transit time of spans.

use raftlens_model::internal::coverage::Coverage;
use raftlens_model::{Span, SpanKind, TraceSet};

use super::node_map::NodeMap;
use super::scope::Scope;
use crate::graph::flow_graph::FlowGraph;
use crate::graph::latency::Latency;

/// Records the self time and the waits of every span in `scope`; `coverage` is by span index.
pub(super) fn add(
    graph: &mut FlowGraph,
    traces: &TraceSet,
    scope: &Scope<'_>,
    node_map: &NodeMap,
    coverage: &[Coverage],
) {
    let mut self_times = vec![Latency::new(); graph.node_count()];
    for index in &scope.spans {
        let Some(node_id) = node_map.span_node(*index) else { continue };
        let span = &traces.spans[*index];
        let mut waited_ns = 0u64;
        for (name, wait_ns) in waits(span) {
            let waits = graph.timings.waits.entry(node_id).or_default();
            waits.entry(name.to_owned()).or_default().record(wait_ns);
            waited_ns = waited_ns.saturating_add(wait_ns);
        }
        // A span that follows from an earlier one records what it waited for before it started.
        let follows_earlier = || {
            let mut followed =
                span.links.iter().filter_map(|link| scope.index_of(link.trace_id, link.span_id));
            followed.any(|followed| traces.spans[followed].start_ns < span.start_ns)
        };
        let inside_ns = if waited_ns > 0 && !follows_earlier() { waited_ns } else { 0 };
        let uncovered_ns = span.duration_ns().saturating_sub(coverage[*index].covered_ns());
        self_times[node_id.index()].record(uncovered_ns.saturating_sub(inside_ns));
    }
    let ids: Vec<_> = graph.nodes().map(|(id, _)| id).collect();
    graph.timings.self_times =
        ids.into_iter().zip(self_times).filter(|(_, times)| times.count() > 0).collect();
}

/// Iterates over the positive attributes `wait.NAME_ns` of a span.
pub(crate) fn waits(span: &Span) -> impl Iterator<Item = (&str, u64)> {
    span.attributes.iter().filter_map(|attribute| {
        let name = attribute.key.strip_prefix("wait.")?.strip_suffix("_ns")?;
        Some((name, u64::try_from(attribute.value.as_int()?).ok().filter(|ns| *ns > 0)?))
    })
}

/// Returns the time that a call spent between two processes, if it crossed any and the spans show it.
///
/// For a client span, it is the part of the round trip outside the callee. For a message, it is the time
/// from the end of the sending span to the start of the receiving one, which includes clock skew.
pub(crate) fn transit_ns(traces: &TraceSet, caller: &Span, callee: &Span) -> Option<u64> {
    let resource = |span: &Span| traces.resources.get(span.resource as usize);
    if caller.resource == callee.resource || resource(caller) == resource(callee) {
        return None;
    }
    match caller.kind {
        SpanKind::Client if callee.start_ns < caller.end_ns => {
            Some(caller.duration_ns().saturating_sub(callee.duration_ns()))
        }
        SpanKind::Producer => Some(callee.start_ns.saturating_sub(caller.end_ns)),
        _ => callee.start_ns.checked_sub(caller.end_ns),
    }
}

#[cfg(test)]
mod tests {
    use raftlens_model::{Attribute, Resource, SpanId, TraceId, Value};

    use super::*;
    use crate::graph::heat::{Heat, HeatMap};
    use crate::{DrawOptions, Options, draw};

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
            attributes: vec![Attribute {
                key: "service.name".into(),
                value: Value::Str(name.into()),
            }],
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
        let mut graph = graph(vec![Span { attributes, ..span(1, 0, "update", (0, 100)) }]);
        graph.add_wait_nodes();
        assert_eq!(
            (self_ms(&graph, "update"), self_ms(&graph, "row lock wait of update")),
            (9, 90)
        );
        assert_eq!(graph.node_count(), 2);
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
}
