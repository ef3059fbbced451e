//! Marks the results of a check on a picture of the chart.

use std::collections::HashMap;

use raftlens_graph::FlowGraph;
use raftlens_import::internal::{Substitutions, html};
use raftlens_render::internal::{
    EdgeId, EdgeKind, FlowEdge, FlowNode, NodeId, Presence, Provenance,
};

use super::figures::{self, DotLabel};
use super::findings::{Findings, Found};
use super::model::WrittenChart;

impl WrittenChart {
    /// Returns the chart as its author drew it, with the figures in its nodes. A contradiction is red, and an
    /// undrawn call is added in blue.
    pub fn picture(&self, findings: &Findings) -> FlowGraph {
        let mut graph = self.picture.clone();
        let ids: HashMap<String, NodeId> =
            graph.nodes().map(|(id, it)| (it.identity.clone(), id)).collect();

        let nodes =
            self.chart.nodes.iter().map(|node| ids.get(&node.name).or(ids.get(&node.id)).copied());
        let nodes = Vec::from_iter(nodes);
        mark(&mut graph, self, findings, &nodes);

        for ((node, declared), found) in nodes.iter().zip(&self.chart.nodes).zip(&findings.nodes) {
            let Some(node) = *node else { continue };
            if found.calls > 0 {
                let line = figures::line(found.calls, &found.latency);
                let is_in_label = add_to_label(graph.node_mut(node), &line);
                graph
                    .annotations
                    .figures
                    .insert(declared.id.clone(), (!is_in_label).then_some(line));
            }
            graph.node_mut(node).identity.clone_from(&declared.id);
        }
        graph
    }
}

/// Adds a line to the label that the DOT writer copies from the author's attributes. Returns whether the SVG
/// writer draws it from there too, as it must within an HTML table.
fn add_to_label(node: &mut FlowNode, line: &str) -> bool {
    let mut label = DotLabel::new(node).with_line(line);
    let Some(authored) = &mut node.authored else { return false };

    // The node is written under its identity, which may differ from its name.
    if label.value.starts_with(r"\N") && !node.identity.contains(['\\', '&']) {
        label.value.replace_range(..r"\N".len(), &node.identity);
    }

    let is_table = label.is_html && !authored.cell.grid.is_empty() && label.value.contains(line);
    if is_table {
        let names = Substitutions { node: &node.identity, ..Substitutions::default() };
        authored.cell = html::cells(&label.value, &names);
    }
    authored.attributes.retain(|attribute| attribute.name != label.name);
    authored.attributes.push(label);
    is_table
}

/// Adds the findings of a chart to a graph. `nodes` has the graph's node for each of the chart.
pub(crate) fn mark(
    graph: &mut FlowGraph,
    chart: &WrittenChart,
    findings: &Findings,
    nodes: &[Option<NodeId>],
) {
    for (id, found) in nodes.iter().zip(&findings.nodes) {
        let Some(node) = id.map(|id| graph.node_mut(id)) else { continue };
        (node.seen, node.provenance) = presence(node.seen, found, true);
        if found.calls > node.calls {
            (node.calls, node.latency) = (found.calls, found.latency.clone());
        }
    }

    for (edge, (declared, found)) in
        chart.chart.edges.iter().zip(chart.edges.iter().zip(&findings.edges))
    {
        let Some((from, to)) = nodes[edge.from].zip(nodes[edge.to]) else { continue };

        // The edges of a missing node are missing too.
        let mut found = found.clone();
        found.lacks_code |=
            [declared.from, declared.to].iter().any(|it| findings.nodes[*it].lacks_code);
        for id in Vec::from_iter(graph.edges_between(from, to)) {
            mark_edge(graph, id, &found, true);
        }
    }

    for (from, to, found) in &findings.undrawn {
        let Some((from, to)) = nodes[*from].zip(nodes[*to]) else { continue };
        if graph.edges_between(from, to).next().is_none() {
            let id = graph.add_edge(from, to, FlowEdge::new(EdgeKind::Call));
            mark_edge(graph, id, found, false);
        }
    }
}

fn mark_edge(graph: &mut FlowGraph, id: EdgeId, found: &Found, is_drawn: bool) {
    let is_authored = graph.authored.is_some();
    let edge = graph.edge_mut(id);
    (edge.seen, edge.provenance) = presence(edge.seen, found, is_drawn);

    // An author's edges keep their labels and their widths.
    if edge.authored.is_none() && found.calls > edge.count {
        edge.count = found.calls;
        if !is_authored {
            edge.latency = found.latency.clone();
        }
    }
}

/// Adds a verdict to what other charts have said of an element. Nothing is ever marked as not executed.
fn presence(
    before: Option<Presence>,
    found: &Found,
    is_drawn: bool,
) -> (Option<Presence>, Provenance) {
    let before = before.unwrap_or_default();
    let coded = if found.is_in_code { Some(true) } else { found.lacks_code.then_some(false) };

    let presence = Presence {
        documented: before.documented.max(Some(is_drawn)),
        coded: before.coded.max(coded),
        measured: before.measured.max(found.is_in_run.then_some(true)),
    };
    let provenance = if found.is_contradicted && !found.is_in_code {
        Provenance::Gone
    } else {
        presence.provenance()
    };
    (Some(presence), provenance)
}
