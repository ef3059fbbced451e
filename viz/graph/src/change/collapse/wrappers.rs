//! Collapses wrappers: spans that only call other spans, such as middleware and thin client calls.

use std::collections::HashSet;

use crate::graph::flow_graph::{EdgeId, EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId};

/// A wrapper's self time is at most 1/N of its duration: the share below which a transit time gets
/// no label either.
const SELF_TIME_DIVISOR: u128 = 10;

/// The number of calls of a wrapper that fit between two call positions of its caller.
const MAX_WRAPPED_CALLS: u128 = 16;

/// Returns the graph with each wrapper merged into its caller, and for each remaining node its ID
/// in `graph`; `None` if it has no wrapper.
///
/// A wrapper has one caller, in the same top-level cluster. It has callees, no self time but a little or a transit time, and no
/// failures but those of its callees. Its edges then start at the caller, with their own counts.
pub(super) fn collapse(
    graph: &FlowGraph,
    is_expanded: &[bool],
) -> Option<(FlowGraph, Vec<NodeId>)> {
    let clients = client_nodes(graph);
    let callers = wrapper_callers(graph, is_expanded, &clients);
    if callers.iter().all(Option::is_none) {
        return None;
    }
    let mut collapsed = graph.empty_copy();
    let mut new_ids: Vec<Option<NodeId>> = vec![None; graph.node_count()];
    let mut old_ids = Vec::new();
    for (id, node) in graph.nodes().filter(|(id, _)| callers[id.index()].is_none()) {
        let new_id = collapsed.add_node(node.clone());
        collapsed.merge_node_data(new_id, graph, id);
        new_ids[id.index()] = Some(new_id);
        old_ids.push(id);
    }
    // The position of each wrapper among the calls of its remaining caller, and the divisor that
    // fits its own calls in there.
    let mut positions = vec![(0_u128, 1_u128); graph.node_count()];
    // A caller precedes its wrapper, so it has its new ID by then.
    for (id, node) in graph.nodes() {
        let Some(host) = callers[id.index()].and_then(|caller| new_ids[caller.index()]) else {
            continue;
        };
        new_ids[id.index()] = Some(host);
        if let Some(caller) = callers[id.index()] {
            let own =
                graph.edges_between(caller, id).find_map(|edge| graph.mean_call_position(edge));
            let (start, divisor) = positions[caller.index()];
            positions[id.index()] =
                (start + own.unwrap_or(0) / divisor, divisor.saturating_mul(MAX_WRAPPED_CALLS));
        }
        let timings = &mut collapsed.timings;
        timings.wrappers.entry(host).or_default().push(node.identity.clone());
        // The self time of a client span is transit time, which its edge shows.
        if let Some(path_ns) = graph.timings.path_ns.get(&id).filter(|_| !clients.contains(&id)) {
            *timings.path_ns.entry(host).or_default() += path_ns;
        }
    }
    for (id, from, to, edge) in graph.edges().filter(|edge| callers[edge.2.index()].is_none()) {
        let (start, divisor) = positions[from.index()];
        let position = start + graph.mean_call_position(id).unwrap_or(0) / divisor;
        let (Some(from), Some(to)) = (new_ids[from.index()], new_ids[to.index()]) else { continue };
        let new_id = collapsed.add_edge(from, to, edge.clone());
        let earlier = collapsed.timings.call_positions.get(&new_id).copied().unwrap_or(0);
        collapsed.merge_edge_data(new_id, graph, id);
        collapsed
            .timings
            .call_positions
            .insert(new_id, earlier + position * u128::from(edge.count));
    }
    Some((collapsed, old_ids))
}

/// Returns the nodes whose every call is a call to another process.
fn client_nodes(graph: &FlowGraph) -> HashSet<NodeId> {
    let is_remote = |(id, from, ..): &(EdgeId, NodeId, NodeId, &FlowEdge)| {
        graph.transit_time(*id).is_some_and(|transit| transit.count() == graph.node(*from).calls)
    };
    graph.edges().filter(is_remote).map(|(_, from, ..)| from).collect()
}

/// Returns the caller of each node that is a wrapper.
fn wrapper_callers(
    graph: &FlowGraph,
    is_expanded: &[bool],
    clients: &HashSet<NodeId>,
) -> Vec<Option<NodeId>> {
    #[derive(Clone, Default)]
    struct Edges {
        incoming: usize,
        caller: Option<NodeId>,
        outgoing: usize,
        callee_failures: u64,
    }
    let mut edges = vec![Edges::default(); graph.node_count()];
    for (id, from, to, edge) in graph.edges() {
        edges[to.index()].incoming += 1;
        // The order of the ends rules out a cycle of wrappers.
        edges[to.index()].caller = (edge.kind == EdgeKind::Call && from < to).then_some(from);
        edges[from.index()].outgoing += 1;
        edges[from.index()].callee_failures += graph.edge_failures(id);
    }
    let caller = |((id, node), edges): ((NodeId, &FlowNode), &Edges)| {
        let caller = edges.caller.filter(|_| edges.incoming == 1 && edges.outgoing > 0)?;
        let is_thin = graph.self_time(id)?.sum_ns() * SELF_TIME_DIVISOR <= node.latency.sum_ns();
        let is_wrapper = (is_thin || clients.contains(&id) && edges.outgoing == 1)
            && graph.node(caller).owner.first() == node.owner.first()
            && graph.failures(id) <= edges.callee_failures;
        let must_stay = graph.emphasis.is_pinned(id)
            || graph.emphasis.main_targets.contains(&id)
            || is_expanded[id.index()];
        (is_wrapper && !must_stay).then_some(caller)
    };
    graph.nodes().zip(&edges).map(caller).collect()
}
