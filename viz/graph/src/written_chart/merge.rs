//! Merges three views of a program into one chart: documentation, source code and a recorded run.
//! Every node and edge records which views contain it ([`Presence`]).
//!
//! ```text
//! Chart (documented) --+
//! SourceGraph ---------+--> merge --> FlowGraph --> draw
//! FlowGraph of a run --+
//! ```
//!
//! The documented charts determine the nodes and the edges. Nodes of one identity (`Peer::inspect`) are one,
//! whatever their clusters. [`check`](crate::internal::check) finds them in the source and in the run, and adds the undrawn
//! calls between them. What a run lacks is unknown, and is not marked.

use std::collections::HashMap;

use crate::graph::flow_graph::{EdgeId, FlowEdge, FlowGraph, FlowNode, NodeId};
use crate::graph::provenance::{Presence, Provenance};
use crate::input::chart::Chart;
use crate::input::from_source::SourceGraph;
use crate::written_chart::check::CheckOptions;
use crate::written_chart::{Evidence, Findings, Run, WrittenChart, mark};

/// The views to merge.
#[derive(Clone, Copy, Debug)]
pub struct Views<'a> {
    /// The documented charts. A node in several of them is merged into one.
    pub documented: &'a [Chart],
    /// The code.
    pub source: Option<&'a SourceGraph>,
    /// A run, ideally restricted to the charts' nodes; its other nodes are omitted.
    pub run: Option<&'a FlowGraph>,
}

/// Merges the views into one graph titled `title`.
pub fn merge(title: &str, views: &Views<'_>) -> FlowGraph {
    let run = views.run.map(Run::from);
    let evidence = Evidence::of_graph(views.source, run.as_ref());

    let charts = Vec::from_iter(views.documented.iter().map(WrittenChart::from));
    let findings =
        Vec::from_iter(charts.iter().map(|chart| chart.check(&evidence, CheckOptions::default())));
    merge_checked(title, &charts, &findings)
}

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
    for node in &chart.boxes {
        nodes.push(*ids.entry(&node.id).or_insert_with(|| graph.add_node(FlowNode::from(node))));
    }

    for edge in &chart.arrows {
        let (from_port, to_port) = (edge.from_port.clone(), edge.to_port.clone());
        let drawn = FlowEdge { from_port, to_port, ..FlowEdge::new(edge.kind) };
        graph.add_edge(nodes[edge.from], nodes[edge.to], drawn);
    }
    nodes.into_iter().map(Some).collect()
}

/// Merges a graph derived from a log with documented charts. A log covers little of what ran, so a
/// node that it does not mention is marked as silent: it may still have run.
pub fn merge_log(title: &str, documented: &[Chart], logged: &FlowGraph) -> FlowGraph {
    let views = Views { documented, source: None, run: Some(logged) };
    let mut graph = merge(title, &views);
    let provenance =
        |presence: Option<Presence>| match presence.and_then(|presence| presence.measured) {
            Some(true) => Provenance::Unsaid,
            _ => Provenance::Silent,
        };
    let nodes: Vec<NodeId> = graph.nodes().map(|(id, _)| id).collect();
    for id in nodes {
        let node = graph.node_mut(id);
        node.provenance = provenance(node.seen);
    }
    let edges: Vec<EdgeId> = graph.edges().map(|(id, ..)| id).collect();
    for id in edges {
        let edge = graph.edge_mut(id);
        edge.provenance = provenance(edge.seen);
    }
    graph
}

/// Writes a measurement on the node `identity` of a [`merge_log`] graph, which then no longer counts
/// as without data. Returns `false` if the graph has no such node.
pub fn annotate(graph: &mut FlowGraph, identity: &str, note: &str) -> bool {
    let found = graph.nodes().find(|(_, node)| node.identity == identity).map(|(id, _)| id);
    let Some(id) = found else { return false };
    let node = graph.node_mut(id);
    (node.provenance, node.note) = (Provenance::Unsaid, Some(note.to_owned()));
    true
}

#[cfg(test)]
mod tests;
