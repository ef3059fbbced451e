//! Measures a documented chart: its nodes, notes and hand-offs, with the calls that traces recorded.

use std::collections::{HashMap, HashSet};

use raftlens_model::TraceSet;

use crate::change::annotate::documented_identity;
use crate::graph::flow_graph::{EdgeId, EdgeKind, FlowEdge, FlowGraph, NodeId, NodeKind};
use crate::graph::units;
use crate::input::from_trace::{FromTraceError, Options, Scope, apply_node_filter, graph_of_scope};

impl FlowGraph {
    /// Builds the graph of the nodes of `reference`, a chart read from DOT, that `traces` executed.
    ///
    /// Only calls that come from the chart's entry points are counted, so counts add up along edges.
    /// If that would lose a node, all calls are counted, and a node states how many had other
    /// callers. The reference adds what spans do not record: notes, data edges and the calls of
    /// branches. Its direction and routing hints apply too, and its bold edges where most calls took them.
    ///
    /// # Errors
    /// Fails if `options` selects no span, or the traces executed no node of the chart.
    pub fn from_documented(
        traces: &TraceSet,
        reference: &FlowGraph,
        options: &Options,
    ) -> Result<FlowGraph, FromTraceError> {
        let identities =
            reference.nodes().map(|(id, _)| documented_identity(reference, id).to_owned());
        let options = Options { boxes: Some(identities.collect()), ..options.clone() };
        let traces = &*options.redaction.applied_to(traces);
        let mut scope = Scope::new(traces, &options, |_| true)?;
        let (all, nodes) = graph_of_scope(traces, &options, &scope);
        let documented: HashMap<NodeId, NodeId> = matching_nodes(reference, &all)
            .into_iter()
            .map(|(id, measured)| (measured, id))
            .collect();
        let calls = reference.edges().filter(|(.., edge)| !is_data(edge));
        let called: HashSet<NodeId> = calls.map(|(_, _, to, _)| to).collect();
        let is_inside = |at: &usize| {
            let callers =
                std::iter::successors(Some(*at), |at| scope.parent_of(&traces.spans[*at]));
            let mut chain = callers
                .take(reference.node_count())
                .map_while(|at| documented.get(&nodes.span_node(at)?));
            chain.any(|id| !called.contains(id))
        };
        scope.spans = scope.spans.iter().copied().filter(is_inside).collect();
        let all = apply_node_filter(all, &options)?;
        let inside = apply_node_filter(graph_of_scope(traces, &options, &scope).0, &options);
        let measured =
            inside.ok().filter(|inside| inside.node_count() >= all.node_count()).unwrap_or(all);
        let mut graph = with_documented_edges(&measured, reference);
        // Waits happen on the hand-offs between the charts.
        graph.timings.waits.clear();
        graph.annotate_from(reference);
        note_other_callers(&mut graph);
        graph.emphasis.main_edges = common_path(&graph);
        graph.set_direction(reference.direction().unwrap_or_default());
        Ok(graph)
    }
}

/// A chart may mark a data edge by its class alone.
fn is_data(edge: &FlowEdge) -> bool {
    let attributes = edge.authored.iter().flat_map(|authored| &authored.attributes);
    let mut classes = attributes.filter(|attribute| attribute.name == "class");
    edge.kind == EdgeKind::Data || classes.any(|class| class.value == "data")
}

/// Pairs the nodes of `reference`, in their order, with those of `measured`.
pub(super) fn matching_nodes(reference: &FlowGraph, measured: &FlowGraph) -> Vec<(NodeId, NodeId)> {
    let find = |name: &str| {
        let by_title = || measured.nodes().find(|(_, node)| node.title == name).map(|(id, _)| id);
        measured.find_identity(name).or_else(by_title)
    };
    reference
        .nodes()
        .filter_map(|(id, _)| Some((id, find(documented_identity(reference, id))?)))
        .collect()
}

/// Returns the measured nodes with the documented edges between them, and with any other recorded call.
fn with_documented_edges(measured: &FlowGraph, reference: &FlowGraph) -> FlowGraph {
    let pairs = matching_nodes(reference, measured);
    let mut graph = measured.empty_copy();
    let mut new_ids: HashMap<NodeId, NodeId> = HashMap::new();
    for id in pairs.iter().map(|(_, id)| *id).chain(measured.nodes().map(|(id, _)| id)) {
        new_ids.entry(id).or_insert_with(|| {
            let new_id = graph.add_node(measured.node(id).clone());
            graph.merge_node_data(new_id, measured, id);
            new_id
        });
    }
    let pairs: HashMap<NodeId, NodeId> = pairs.into_iter().collect();
    let (mut copied, mut called_by_branch) = (HashSet::new(), HashSet::new());
    for (_, from, to, documented) in reference.edges() {
        let (Some(&from), Some(&to)) = (pairs.get(&from), pairs.get(&to)) else { continue };
        let ends = [from, to].map(|end| new_ids[&end]);
        let mut added = Vec::new();
        for id in measured.edges_between(from, to).filter(|id| copied.insert(*id)) {
            let new_id = graph.add_parallel_edge(ends[0], ends[1], measured.edge(id).clone());
            graph.merge_edge_data(new_id, measured, id);
            added.push(new_id);
        }
        // A span's parent is the function around a branch, so no span records the branch's call.
        let is_of_branch = measured.node(from).kind == NodeKind::Case
            && measured.node(to).kind == NodeKind::Function
            && !is_data(documented);
        if added.is_empty() && (is_of_branch || is_data(documented)) {
            let kind = if is_of_branch { EdgeKind::Call } else { EdgeKind::Data };
            let count = if is_of_branch { measured.node(from).calls } else { 0 };
            let id = graph.add_parallel_edge(
                ends[0],
                ends[1],
                FlowEdge { count, ..FlowEdge::new(kind) },
            );
            graph.timings.untimed_edges.insert(id);
            called_by_branch.extend(is_of_branch.then_some(to));
            added.push(id);
        }
        for (id, authored) in added.into_iter().zip(documented.authored.iter().cycle()) {
            graph.emphasis.routing.insert(id, authored.hints);
            let is_bold = authored.look.is_bold
                || authored.look.pen_tenths.is_some_and(|tenths| tenths >= 20);
            graph.emphasis.main_edges.extend(is_bold.then_some(id));
        }
    }
    for (id, from, to, edge) in measured.edges() {
        if !copied.contains(&id) && edge.kind == EdgeKind::Call && !called_by_branch.contains(&to) {
            let new_id = graph.add_parallel_edge(new_ids[&from], new_ids[&to], edge.clone());
            graph.merge_edge_data(new_id, measured, id);
        }
    }
    graph
}

/// Follows the documented main path while at least half of the calls did, and ends it with the
/// longest call that they took instead.
fn common_path(graph: &FlowGraph) -> HashSet<EdgeId> {
    let documented = &graph.emphasis.main_edges;
    let first = graph.edges().find(|(id, ..)| documented.contains(id)).map(|(_, from, ..)| from);

    let (mut path, mut open) = (HashSet::new(), Vec::from_iter(first));
    while let Some(at) = open.pop() {
        let count = |(_, _, to, edge): &(EdgeId, NodeId, NodeId, &FlowEdge)| {
            if edge.count > 0 { edge.count } else { graph.node(*to).calls }
        };
        let all: Vec<_> = graph.edges().filter(|(_, from, ..)| *from == at).collect();
        let common = || all.iter().filter(|edge| count(edge) * 2 >= graph.node(at).calls);

        let mut next: Vec<_> = common().filter(|(id, ..)| documented.contains(id)).collect();
        if next.is_empty() && all.iter().any(|(id, ..)| documented.contains(id)) {
            next.extend(common().max_by_key(|(.., edge)| edge.latency.sum_ns()));
        }
        open.extend(next.into_iter().filter(|(id, ..)| path.insert(*id)).map(|(_, _, to, _)| *to));
    }
    path
}

/// Notes on each called function how many of its calls came from outside the chart.
fn note_other_callers(graph: &mut FlowGraph) {
    let mut counted: HashMap<NodeId, u64> = HashMap::new();
    for (_, _, to, edge) in graph.edges().filter(|(.., edge)| edge.kind == EdgeKind::Call) {
        *counted.entry(to).or_default() += edge.count;
    }
    for (id, count) in counted {
        let node = graph.node_mut(id);
        if node.kind == NodeKind::Function && node.calls > count {
            node.add_note(format!("{}× from other callers", units::count(node.calls - count)));
        }
    }
}
