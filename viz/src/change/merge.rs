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

mod place;

use std::collections::HashMap;

use crate::change::check::{CheckOptions, CheckReport, Mismatch, check};
use crate::graph::flow_graph::{EdgeId, EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind};
use crate::graph::provenance::{Presence, Provenance};
use crate::input::chart::{Chart, ChartEdge, ChartNode};
use crate::input::from_source::SourceGraph;
use place::{Places, arrows};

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
    let mut merged = Merged {
        graph: FlowGraph::new(title),
        places: Places::default(),
        has_source: views.source.is_some(),
        has_run: views.run.is_some(),
    };
    let arrows: Vec<Vec<EdgeId>> =
        views.documented.iter().map(|chart| merged.document(chart)).collect();
    if let Some(source) = views.source {
        // Add undocumented calls last, once all edges are known.
        let options = CheckOptions::default();
        let checked: Vec<CheckReport> =
            views.documented.iter().map(|chart| check(chart, source, None, options)).collect();
        for ((chart, arrows), checked) in views.documented.iter().zip(&arrows).zip(&checked) {
            merged.deny(chart, arrows, checked);
        }
        for (chart, checked) in views.documented.iter().zip(&checked) {
            merged.add_calls(chart, checked);
        }
    }
    if let Some(run) = views.run {
        merged.measure(run);
    }
    merged.finish()
}

/// Merges a graph derived from a log with documented charts. A log covers little of what ran, so a
/// node that it does not mention is marked as silent: it may still have run.
pub fn merge_log(title: &str, documented: &[Chart], logged: &FlowGraph) -> FlowGraph {
    let views = Views { documented, source: None, run: Some(logged) };
    let mut graph = merge(title, &views);
    let provenance = |seen: Option<Presence>| match seen.and_then(|seen| seen.measured) {
        Some(true) => Provenance::Unsaid,
        _ => Provenance::Silent,
    };
    let boxes: Vec<NodeId> = graph.nodes().map(|(id, _)| id).collect();
    for id in boxes {
        let flow_box = graph.flow_box_mut(id);
        flow_box.provenance = provenance(flow_box.seen);
    }
    let arrows: Vec<EdgeId> = graph.edges().map(|(id, ..)| id).collect();
    for id in arrows {
        let arrow = graph.arrow_mut(id);
        arrow.provenance = provenance(arrow.seen);
    }
    graph
}

/// Writes a measurement on the node `identity` of a [`merge_log`] graph, which then no longer counts
/// as without data. Returns `false` if the graph has no such node.
pub fn annotate(graph: &mut FlowGraph, identity: &str, note: &str) -> bool {
    let found = graph.nodes().find(|(_, node)| node.identity == identity).map(|(id, _)| id);
    let Some(id) = found else { return false };
    let node = graph.flow_box_mut(id);
    (node.provenance, node.note) = (Provenance::Unsaid, Some(note.to_owned()));
    true
}

/// The merged graph under construction.
struct Merged {
    graph: FlowGraph,
    places: Places,
    has_source: bool,
    has_run: bool,
}

impl Merged {
    /// Adds a documented chart; returns the merged ID of each of its edges.
    fn document(&mut self, chart: &Chart) -> Vec<EdgeId> {
        let boxes: Vec<NodeId> = chart.boxes.iter().map(|of| self.document_box(of)).collect();
        let arrow = |of: &ChartEdge| {
            let (from, to) = (boxes[of.from], boxes[of.to]);
            let is_checkable = can_call(&chart.boxes[of.from], &chart.boxes[of.to], of.kind);
            let seen = Presence {
                documented: Some(true),
                coded: (self.has_source && is_checkable).then_some(true),
                measured: (self.has_run && is_checkable).then_some(false),
            };
            let drawn = FlowEdge {
                from_port: of.from_port.clone(),
                to_port: of.to_port.clone(),
                seen: Some(seen),
                ..FlowEdge::new(of.kind)
            };
            self.graph.add_edge(from, to, drawn)
        };
        chart.arrows.iter().map(arrow).collect()
    }

    fn document_box(&mut self, of: &ChartNode) -> NodeId {
        let is_inside = !of.is_external();
        let runs = is_inside && matches!(of.kind, NodeKind::Function | NodeKind::Case);
        let seen = Presence {
            documented: Some(true),
            coded: (self.has_source && is_inside).then_some(true),
            measured: (self.has_run && runs).then_some(false),
        };
        let flow_box = FlowNode { seen: Some(seen), ..FlowNode::from(of) };
        self.places.get_or(&of.id, || self.graph.add_node(flow_box))
    }

    /// Marks the elements that the code lacks.
    fn deny(&mut self, chart: &Chart, arrows: &[EdgeId], checked: &CheckReport) {
        for fault in &checked.faults {
            match fault {
                Mismatch::NoCode { of, .. } => {
                    if let Some(id) = self.places.get(&chart.boxes[*of].id) {
                        let seen = self.graph.flow_box_mut(id).seen.get_or_insert_default();
                        seen.coded = Some(false);
                    }
                }
                Mismatch::NoCall { of, .. } => {
                    let seen = self.graph.arrow_mut(arrows[*of]).seen.get_or_insert_default();
                    seen.coded = Some(false);
                }
                Mismatch::Moved { .. } | Mismatch::NotDrawn { .. } | Mismatch::Taken { .. } => {}
            }
        }
        // The edges of a missing node are missing too.
        for (arrow, id) in chart.arrows.iter().zip(arrows) {
            let ends = [arrow.from, arrow.to].map(|of| self.places.get(&chart.boxes[of].id));
            let is_gone = |end: &NodeId| {
                self.graph.node(*end).seen.is_some_and(|seen| seen.coded == Some(false))
            };
            if ends.iter().flatten().any(is_gone) {
                self.graph.arrow_mut(*id).seen.get_or_insert_default().coded = Some(false);
            }
        }
    }

    /// Adds undocumented calls between charted nodes.
    fn add_calls(&mut self, chart: &Chart, checked: &CheckReport) {
        for fault in &checked.faults {
            let Mismatch::NotDrawn { of: (from, to), .. } = fault else { continue };
            let ends = [from, to].map(|of| self.places.get(&chart.boxes[*of].id));
            let [Some(from), Some(to)] = ends else { continue };
            if self.between(from, to).is_none() {
                let seen = Presence {
                    documented: Some(false),
                    coded: Some(true),
                    measured: self.has_run.then_some(false),
                };
                let arrow = FlowEdge { seen: Some(seen), ..FlowEdge::new(EdgeKind::Call) };
                self.graph.add_edge(from, to, arrow);
            }
        }
    }

    /// Adds the measurements of a run.
    fn measure(&mut self, run: &FlowGraph) {
        let mut known: HashMap<NodeId, NodeId> = HashMap::new();
        for (id, measured) in run.nodes() {
            let Some(place) = self.places.get(&measured.identity) else { continue };
            known.insert(id, place);
            let flow_box = self.graph.flow_box_mut(place);
            flow_box.calls += measured.calls;
            flow_box.latency.merge(&measured.latency);
            flow_box.line = flow_box.line.or(measured.line);
            flow_box.seen.get_or_insert_default().measured = Some(true);
            self.graph.timings.merge_box(place, &run.timings, id);
        }
        for (_, from, to, measured) in run.edges() {
            let (Some(from), Some(to)) = (known.get(&from), known.get(&to)) else { continue };
            let id = self.arrow_for(*from, *to, measured);
            let arrow = self.graph.arrow_mut(id);
            arrow.count += measured.count;
            arrow.latency.merge(&measured.latency);
            arrow.seen.get_or_insert_default().measured = Some(true);
        }
    }

    /// Finds the edge for a measured one: one of the same kind, else any between the same nodes,
    /// else a new undocumented edge. This includes self-calls, which charts do not draw.
    fn arrow_for(&mut self, from: NodeId, to: NodeId, measured: &FlowEdge) -> EdgeId {
        let same = arrows(&self.graph, from, to);
        let of_kind = same.iter().find(|id| self.graph.edge(**id).kind == measured.kind);
        if let Some(id) = of_kind.or(same.first()) {
            return *id;
        }
        let seen = Presence { documented: Some(false), coded: None, measured: Some(true) };
        let arrow = FlowEdge {
            seen: Some(seen),
            via: measured.via.clone(),
            ..FlowEdge::new(measured.kind)
        };
        self.graph.add_edge(from, to, arrow)
    }

    fn between(&self, from: NodeId, to: NodeId) -> Option<EdgeId> {
        arrows(&self.graph, from, to).first().copied()
    }

    /// Sets the provenance of every element.
    fn finish(mut self) -> FlowGraph {
        let boxes: Vec<NodeId> = self.graph.nodes().map(|(id, _)| id).collect();
        for id in boxes {
            let flow_box = self.graph.flow_box_mut(id);
            flow_box.provenance = flow_box.seen.unwrap_or_default().provenance();
        }
        let arrows: Vec<EdgeId> = self.graph.edges().map(|(id, ..)| id).collect();
        for id in arrows {
            let arrow = self.graph.arrow_mut(id);
            arrow.provenance = arrow.seen.unwrap_or_default().provenance();
        }
        self.graph
    }
}

/// Whether code and runs can verify an edge: a call between functions, or a branch taken by a
/// function.
fn can_call(from: &ChartNode, to: &ChartNode, kind: EdgeKind) -> bool {
    let is_inside = !from.is_external() && !to.is_external();
    let is_function = from.kind == NodeKind::Function;
    match (&to.kind, kind) {
        (NodeKind::Function, EdgeKind::Call) | (NodeKind::Case, _) => is_inside && is_function,
        _ => false,
    }
}

#[cfg(test)]
mod tests;
