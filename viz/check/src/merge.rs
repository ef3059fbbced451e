//! Draws several checked charts as one graph.
//!
//! Nodes of one identity (`Peer::inspect`) are one, whatever their clusters.

use std::collections::HashMap;

use raftlens_graph::FlowGraph;
use raftlens_import::internal::Chart;
use raftlens_render::internal::{FlowEdge, FlowNode, NodeId};

use crate::{Findings, WrittenChart, mark};

/// Draws some checked charts as one graph.
pub fn merge_checked(title: &str, charts: &[WrittenChart], findings: &[Findings]) -> FlowGraph {
    let mut graph = FlowGraph::new(title);
    let mut ids = HashMap::new();
    let nodes =
        Vec::from_iter(charts.iter().map(|chart| add_chart(&mut graph, &mut ids, &chart.chart)));

    // A call that one chart omits may be an edge of another, so all edges come first.
    for ((chart, findings), nodes) in charts.iter().zip(findings).zip(&nodes) {
        mark(&mut graph, chart, findings, nodes);
    }
    graph
}

/// Adds a chart to a graph, and returns the graph's node for each of its own.
fn add_chart<'c>(
    graph: &mut FlowGraph,
    ids: &mut HashMap<&'c str, NodeId>,
    chart: &'c Chart,
) -> Vec<Option<NodeId>> {
    let mut nodes = Vec::new();
    for node in &chart.nodes {
        nodes.push(*ids.entry(&node.id).or_insert_with(|| graph.add_node(FlowNode::from(node))));
    }

    for edge in &chart.edges {
        let (from_port, to_port) = (edge.from_port.clone(), edge.to_port.clone());
        let drawn = FlowEdge { from_port, to_port, ..FlowEdge::new(edge.kind) };
        graph.add_edge(nodes[edge.from], nodes[edge.to], drawn);
    }
    nodes.into_iter().map(Some).collect()
}

#[cfg(test)]
mod tests;
