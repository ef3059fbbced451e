//! Adds the edges of a chart, and labels them.

use super::{LABEL_LINES, RenderPlace, Renderer, SIDE_LABEL_WIDTH};
use crate::graph::flow_graph::{EdgeKind, FlowEdge, NodeId};
use crate::graph::style::TREE_TEXT_SIZE;
use crate::graph::text::wrap;
use crate::source_chart::program::{ProgramEdge, ProgramNode, ProgramRelation};
use crate::source_chart::unfold::Call;

impl Renderer<'_, '_> {
    /// Adds the edge between a call and its parent.
    pub(super) fn add_tree_edge(&mut self, call: &Call, id: NodeId, place: &RenderPlace) {
        let (Some(parent), Some(edge)) = (call.parent, &call.edge) else { return };
        let (parent_id, width) = (self.node_ids[&parent], place.text_width());

        if !self.layout.is_inverted {
            let mut labels = Vec::from_iter(call.number.map(|number| number.to_string()));
            labels.extend_from_slice(&call.labels);
            labels.extend((call.times > 1).then(|| format!("{} times", call.times)));
            self.graph.add_edge(parent_id, id, self.flow_edge(edge, &labels, width));
            return;
        }

        let edges = self.program.edges(&call.node);
        if let Some(edge) =
            edges.iter().find(|edge| edge.to.displayed_as() == self.tree.calls[parent].node)
        {
            self.graph.add_edge(id, parent_id, self.flow_edge(edge, &[], width));
        }
    }

    /// Adds the edges beside the tree: the author's, and the further calls in a tree of callers.
    pub(super) fn add_side_edges(&mut self) {
        for edge in &self.tree.side_edges {
            let mut stated = relation_edge(ProgramRelation::Stated);
            stated.words = wrapped(&edge.label, SIDE_LABEL_WIDTH);
            self.graph.add_edge(self.node_ids[&edge.from], self.node_ids[&edge.to], stated);
        }

        if self.layout.is_inverted {
            for (index, call) in self.tree.calls.iter().enumerate() {
                self.add_other_calls(&call.node, self.node_ids[&index]);
            }
        }
    }

    fn add_other_calls(&mut self, caller: &ProgramNode, from: NodeId) {
        for edge in self.program.edges(caller).iter() {
            let Some(to) =
                self.tree.bodies.get(&edge.to.displayed_as()).map(|index| self.node_ids[index])
            else {
                continue;
            };
            if from != to && self.graph.edges_between(from, to).next().is_none() {
                self.graph.add_edge(from, to, self.flow_edge(edge, &[], SIDE_LABEL_WIDTH));
            }
        }
    }

    /// Returns an edge of the chart, whose labels wrap at `width` points.
    fn flow_edge(&self, edge: &ProgramEdge, labels: &[String], width: f64) -> FlowEdge {
        let mut drawn = relation_edge(edge.kind);

        // A stated edge in the place of a call is no hand-off.
        if edge.kind == ProgramRelation::Stated && edge.step.is_some() {
            drawn.kind = EdgeKind::Call;
        }
        drawn.words.extend(edge.condition.map(|id| self.program.condition_label(id)));
        drawn.words.extend_from_slice(labels);
        if !drawn.words.is_empty() {
            let lines = self.wrap(&drawn.words.join(" · "), TREE_TEXT_SIZE, width, LABEL_LINES);
            drawn.words = lines.into_iter().map(|line| line.text).collect();
        }
        drawn
    }
}

pub(super) fn wrapped(label: &str, width: f64) -> Vec<String> {
    if label.is_empty() {
        return Vec::new();
    }
    wrap(label, TREE_TEXT_SIZE, width, LABEL_LINES).into_iter().map(|line| line.text).collect()
}

pub(super) fn relation_edge(kind: ProgramRelation) -> FlowEdge {
    let (kind, via, label): (_, _, &[&str]) = match kind {
        ProgramRelation::Call | ProgramRelation::Build => (EdgeKind::Call, None, &[]),
        ProgramRelation::Dispatch => (EdgeKind::Call, None, &["trait"]),
        ProgramRelation::ByName => (EdgeKind::Call, None, &["by name"]),
        ProgramRelation::Inferred => (EdgeKind::Data, Some("name"), &["by name (inferred)"]),
        ProgramRelation::Deferred => (EdgeKind::Data, Some("a closure or a future"), &[]),
        ProgramRelation::Store => (EdgeKind::Data, Some("callback"), &["callback"]),
        ProgramRelation::Receive => (EdgeKind::Data, Some("message"), &["message (inferred)"]),
        ProgramRelation::Invoke => (EdgeKind::Data, Some("callback"), &["invokes (inferred)"]),
        ProgramRelation::Use => (EdgeKind::Data, Some("field"), &[]),
        ProgramRelation::Holds => (EdgeKind::Data, Some("type"), &[]),
        ProgramRelation::Stated => (EdgeKind::Data, Some("author"), &[]),
    };
    let label = label.iter().map(|word| (*word).to_owned()).collect();
    FlowEdge { via: via.map(str::to_owned), words: label, ..FlowEdge::new(kind) }
}
