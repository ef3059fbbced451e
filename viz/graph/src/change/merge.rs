//! Merges three views of a program into one chart: documentation, source code and a recorded run.
//! Every node and edge records which views contain it ([`Presence`]).
//!
//! ```text
//! Chart (documented) --+
//! SourceGraph ---------+--> merge --> FlowGraph --> draw
//! FlowGraph of a run --+
//! ```
//!
//! The documented charts determine the nodes shown and the edges between them. Nodes are matched by
//! identity (`Peer::inspect`), regardless of cluster. A run adds counts, latencies and undocumented
//! edges; the source adds undocumented calls between charted nodes. A view does not report as
//! absent what it cannot observe: a variable has no known calls, and a run has no spans for
//! external functions.

mod node_index;

use std::collections::HashMap;

use crate::change::check::{CheckOptions, CheckReport, Mismatch, check};
use crate::graph::flow_graph::{EdgeId, EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind};
use crate::graph::provenance::{Presence, Provenance};
use crate::input::chart::{Chart, ChartEdge, ChartNode};
use crate::input::from_source::SourceGraph;
use node_index::{NodeIndex, sorted_edges_between};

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
    let mut merger = Merger {
        graph: FlowGraph::new(title),
        index: NodeIndex::default(),
        has_source: views.source.is_some(),
        has_run: views.run.is_some(),
    };
    let edges: Vec<Vec<EdgeId>> =
        views.documented.iter().map(|chart| merger.add_chart(chart)).collect();
    if let Some(source) = views.source {
        // Add undocumented calls last, once all edges are known.
        let options = CheckOptions::default();
        let report: Vec<CheckReport> =
            views.documented.iter().map(|chart| check(chart, source, None, options)).collect();
        for ((chart, edges), report) in views.documented.iter().zip(&edges).zip(&report) {
            merger.mark_missing_from_code(chart, edges, report);
        }
        for (chart, report) in views.documented.iter().zip(&report) {
            merger.add_calls(chart, report);
        }
    }
    if let Some(run) = views.run {
        merger.add_run(run);
    }
    merger.finish()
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

/// The merged graph under construction.
struct Merger {
    graph: FlowGraph,
    index: NodeIndex,
    has_source: bool,
    has_run: bool,
}

impl Merger {
    /// Adds a documented chart; returns the merged ID of each of its edges.
    fn add_chart(&mut self, chart: &Chart) -> Vec<EdgeId> {
        let nodes: Vec<NodeId> =
            chart.boxes.iter().map(|source| self.add_chart_node(source)).collect();
        let edge = |source: &ChartEdge| {
            let (from, to) = (nodes[source.from], nodes[source.to]);
            let is_checkable =
                is_verifiable(&chart.boxes[source.from], &chart.boxes[source.to], source.kind);
            let presence = Presence {
                documented: Some(true),
                coded: (self.has_source && is_checkable).then_some(true),
                measured: (self.has_run && is_checkable).then_some(false),
            };
            let merged_edge = FlowEdge {
                from_port: source.from_port.clone(),
                to_port: source.to_port.clone(),
                seen: Some(presence),
                ..FlowEdge::new(source.kind)
            };
            self.graph.add_edge(from, to, merged_edge)
        };
        chart.arrows.iter().map(edge).collect()
    }

    fn add_chart_node(&mut self, chart_node: &ChartNode) -> NodeId {
        let is_internal = !chart_node.is_external();
        let runs = is_internal && matches!(chart_node.kind, NodeKind::Function | NodeKind::Case);
        let presence = Presence {
            documented: Some(true),
            coded: (self.has_source && is_internal).then_some(true),
            measured: (self.has_run && runs).then_some(false),
        };
        let node = FlowNode { seen: Some(presence), ..FlowNode::from(chart_node) };
        self.index.get_or_insert_with(&chart_node.id, || self.graph.add_node(node))
    }

    /// Marks the elements that the code lacks.
    fn mark_missing_from_code(&mut self, chart: &Chart, edges: &[EdgeId], report: &CheckReport) {
        for mismatch in &report.faults {
            match mismatch {
                Mismatch::NoCode { of: item, .. } => {
                    if let Some(id) = self.index.get(&chart.boxes[*item].id) {
                        let presence = self.graph.node_mut(id).seen.get_or_insert_default();
                        presence.coded = Some(false);
                    }
                }
                Mismatch::NoCall { of: item, .. } => {
                    let presence = self.graph.edge_mut(edges[*item]).seen.get_or_insert_default();
                    presence.coded = Some(false);
                }
                Mismatch::Moved { .. } | Mismatch::NotDrawn { .. } | Mismatch::Taken { .. } => {}
            }
        }
        // The edges of a missing node are missing too.
        for (edge, id) in chart.arrows.iter().zip(edges) {
            let ends = [edge.from, edge.to].map(|item| self.index.get(&chart.boxes[item].id));
            let is_missing = |end: &NodeId| {
                self.graph.node(*end).seen.is_some_and(|presence| presence.coded == Some(false))
            };
            if ends.iter().flatten().any(is_missing) {
                self.graph.edge_mut(*id).seen.get_or_insert_default().coded = Some(false);
            }
        }
    }

    /// Adds undocumented calls between charted nodes.
    fn add_calls(&mut self, chart: &Chart, report: &CheckReport) {
        for mismatch in &report.faults {
            let Mismatch::NotDrawn { of: (from, to), .. } = mismatch else { continue };
            let ends = [from, to].map(|item| self.index.get(&chart.boxes[*item].id));
            let [Some(from), Some(to)] = ends else { continue };
            if self.between(from, to).is_none() {
                let presence = Presence {
                    documented: Some(false),
                    coded: Some(true),
                    measured: self.has_run.then_some(false),
                };
                let edge = FlowEdge { seen: Some(presence), ..FlowEdge::new(EdgeKind::Call) };
                self.graph.add_edge(from, to, edge);
            }
        }
    }

    /// Adds the measurements of a run.
    fn add_run(&mut self, run: &FlowGraph) {
        let mut known: HashMap<NodeId, NodeId> = HashMap::new();
        for (id, measured) in run.nodes() {
            let Some(merged_id) = self.index.get(&measured.identity) else { continue };
            known.insert(id, merged_id);
            let node = self.graph.node_mut(merged_id);
            node.calls += measured.calls;
            node.latency.merge(&measured.latency);
            node.line = node.line.or(measured.line);
            node.seen.get_or_insert_default().measured = Some(true);
            self.graph.timings.merge_node(merged_id, &run.timings, id);
        }
        for (_, from, to, measured) in run.edges() {
            let (Some(from), Some(to)) = (known.get(&from), known.get(&to)) else { continue };
            let id = self.edge_for(*from, *to, measured);
            let edge = self.graph.edge_mut(id);
            edge.count += measured.count;
            edge.latency.merge(&measured.latency);
            edge.seen.get_or_insert_default().measured = Some(true);
        }
    }

    /// Finds the edge for a measured one: one of the same kind, else any between the same nodes,
    /// else a new undocumented edge. This includes self-calls, which charts do not draw.
    fn edge_for(&mut self, from: NodeId, to: NodeId, measured: &FlowEdge) -> EdgeId {
        let same = sorted_edges_between(&self.graph, from, to);
        let same_kind = same.iter().find(|id| self.graph.edge(**id).kind == measured.kind);
        if let Some(id) = same_kind.or(same.first()) {
            return *id;
        }
        let presence = Presence { documented: Some(false), coded: None, measured: Some(true) };
        let edge = FlowEdge {
            seen: Some(presence),
            via: measured.via.clone(),
            ..FlowEdge::new(measured.kind)
        };
        self.graph.add_edge(from, to, edge)
    }

    fn between(&self, from: NodeId, to: NodeId) -> Option<EdgeId> {
        sorted_edges_between(&self.graph, from, to).first().copied()
    }

    /// Sets the provenance of every element.
    fn finish(mut self) -> FlowGraph {
        let nodes: Vec<NodeId> = self.graph.nodes().map(|(id, _)| id).collect();
        for id in nodes {
            let node = self.graph.node_mut(id);
            node.provenance = node.seen.unwrap_or_default().provenance();
        }
        let edges: Vec<EdgeId> = self.graph.edges().map(|(id, ..)| id).collect();
        for id in edges {
            let edge = self.graph.edge_mut(id);
            edge.provenance = edge.seen.unwrap_or_default().provenance();
        }
        self.graph
    }
}

/// Whether code and runs can verify an edge: a call between functions, or a branch taken by a
/// function.
fn is_verifiable(from: &ChartNode, to: &ChartNode, kind: EdgeKind) -> bool {
    let is_internal = !from.is_external() && !to.is_external();
    let is_function = from.kind == NodeKind::Function;
    match (&to.kind, kind) {
        (NodeKind::Function, EdgeKind::Call) | (NodeKind::Case, _) => is_internal && is_function,
        _ => false,
    }
}

#[cfg(test)]
mod tests;
