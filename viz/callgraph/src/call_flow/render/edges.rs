//! Adds the edges of a chart, and labels them.

use raftlens_render::internal::{EdgeKind, FlowEdge, NodeId};

use super::{DEFERRED, Renderer};
use crate::call_flow::program::{ProgramEdge, ProgramNode, ProgramRelation};
use crate::call_flow::unfold::Call;

impl Renderer<'_, '_> {
    /// Adds the edge between a call and its parent.
    pub(super) fn add_tree_edge(&mut self, call: &Call, id: NodeId) {
        let (Some(parent), Some(edge)) = (call.parent, &call.edge) else { return };
        let parent_id = self.node_ids[&parent];

        if self.options.root.is_some() {
            let mut labels = Vec::from_iter(call.number.map(|number| number.to_string()));
            labels.extend_from_slice(&call.labels);
            labels.extend((call.times > 1).then(|| format!("{} times", call.times)));
            self.graph.add_edge(parent_id, id, self.flow_edge(edge, &labels));
            return;
        }

        let edges = self.program.edges(&call.node);
        if let Some(edge) =
            edges.iter().find(|edge| edge.to.displayed_as() == self.tree.calls[parent].node)
        {
            self.graph.add_edge(id, parent_id, self.flow_edge(edge, &[]));
        }
    }

    /// Adds the edges beside the tree: the author's, and the further calls in a tree of callers.
    pub(super) fn add_side_edges(&mut self) {
        for edge in &self.tree.side_edges {
            let mut stated = relation_edge(ProgramRelation::Stated);
            stated.words.push(edge.label.clone());
            self.graph.add_edge_beside_tree(
                self.node_ids[&edge.from],
                self.node_ids[&edge.to],
                stated,
            );
        }

        if self.options.root.is_none() {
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
                self.graph.add_edge(from, to, self.flow_edge(edge, &[]));
            }
        }
    }

    /// Returns an edge of the chart.
    fn flow_edge(&self, edge: &ProgramEdge, labels: &[String]) -> FlowEdge {
        let mut drawn = relation_edge(edge.kind);

        // A stated edge in the place of a call is no hand-off.
        if edge.kind == ProgramRelation::Stated && edge.step.is_some() {
            drawn.kind = EdgeKind::Call;
        }
        drawn.words.extend(edge.condition.map(|id| self.program.condition_label(id)));
        drawn.words.extend_from_slice(labels);
        if !drawn.words.is_empty() {
            drawn.words = vec![drawn.words.join(" · ")];
        }
        drawn
    }
}

pub(super) fn relation_edge(kind: ProgramRelation) -> FlowEdge {
    let (kind, via, label): (_, _, &[&str]) = match kind {
        ProgramRelation::Call | ProgramRelation::Build => (EdgeKind::Call, None, &[]),
        ProgramRelation::Dispatch => (EdgeKind::Call, None, &["trait"]),
        ProgramRelation::ByName => (EdgeKind::Call, None, &["by name"]),
        ProgramRelation::Inferred => (EdgeKind::Data, Some("name"), &["by name (inferred)"]),
        ProgramRelation::Deferred => (EdgeKind::Data, Some(DEFERRED), &[]),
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
