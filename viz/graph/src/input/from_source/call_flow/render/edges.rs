//! Decides which edges between the drawn nodes appear, and labels them.

use super::{Child, LABEL_LINES, Place, Renderer, SIDE_LABEL_WIDTH};
use crate::graph::flow_graph::{EdgeKind, FlowEdge, NodeId};
use crate::graph::style::TREE_TEXT_SIZE;
use crate::graph::text::wrap;
use crate::input::from_source::call_flow::program::{Edge, Node, Relation};

impl Renderer<'_, '_> {
    pub(super) fn add_tree_edge(&mut self, child: &Child, id: NodeId, place: &Place) {
        let Some((parent, parent_id)) = &place.parent else { return };
        if !self.tree.is_inverted {
            let stated = Edge::new(child.node.clone(), Relation::Stated, (1.0, None));
            let edge = self.flow_edge(
                parent,
                child.edge.as_ref().unwrap_or(&stated),
                &child.labels,
                place.text_width(),
            );
            self.graph.add_edge(*parent_id, id, edge);
        } else if let Some(call) =
            self.edges[&child.node].iter().find(|edge| edge.to.displayed_as() == *parent)
        {
            self.graph.add_edge(
                id,
                *parent_id,
                self.flow_edge(&child.node, call, &[], place.text_width()),
            );
        }
    }

    /// Whether `edge` is drawn even if its head is drawn below another node.
    pub(super) fn is_drawn(&self, edge: &Edge) -> bool {
        if edge.kind == Relation::Stated || self.selection.targets.contains(&edge.to) {
            return true;
        }

        // Two values of one struct have nothing else in common, unless it is a message. Neither have two
        // calls into another crate, unless the author has asked for that function.
        let is_shared = || match &edge.to {
            Node::Data(_) => !self.program.edges(&edge.to).is_empty(),
            Node::Boundary(external) => external.receiver.is_none() && !self.options.is_draft(),
            _ => true,
        };
        self.selection.selected.contains(&edge.to)
            && (edge.noise.is_none() || self.tree.is_inverted)
            && is_shared()
    }

    /// Whether the head of `edge` is drawn again at this call. That keeps the order and the condition of the
    /// call, which an edge across the chart loses, and an author's short list has room for it.
    pub(super) fn is_repeated(&self, edge: &Edge) -> bool {
        !self.options.show.is_empty()
            && matches!(edge.kind, Relation::Call | Relation::Dispatch | Relation::ByName)
    }

    /// Adds the edges from `node` to nodes that are drawn under another parent.
    pub(super) fn add_other_edges(&mut self, node: &Node) {
        let from = self.node_ids[node];
        for edge in self.edges[node].clone() {
            let head = edge.to.displayed_as();
            let Some(to) = self.node_ids.get(&head).copied().filter(|_| self.is_drawn(&edge))
            else {
                continue;
            };
            let mut known = self.graph.edges_between(from, to).map(|id| &self.graph.edge(id).via);
            let is_new = match edge.kind {
                Relation::Stated => known.all(|via| *via != relation_edge(edge.kind).via),
                _ => {
                    from != to
                        && known.next().is_none()
                        && !self.moved.contains(&(node.clone(), head))
                }
            };
            drop(known);
            if is_new && !self.is_repeated(&edge) {
                self.graph.add_edge(from, to, self.flow_edge(node, &edge, &[], SIDE_LABEL_WIDTH));
            }
        }
    }

    /// Returns an edge of the chart, whose labels wrap at `width` points.
    fn flow_edge(&self, tail: &Node, edge: &Edge, labels: &[String], width: f64) -> FlowEdge {
        let head = edge.to.displayed_as();
        let mut drawn = relation_edge(edge.kind);
        if let (Relation::Stated, Some(label)) = (edge.kind, self.authored.edge_label(tail, &head))
        {
            drawn.words = vec![format!("{label} (stated)")];
        }
        drawn.words.extend(edge.condition.map(|id| self.program.condition_label(id)));
        drawn.words.extend_from_slice(labels);

        if !drawn.words.is_empty() {
            let lines = wrap(&drawn.words.join(" · "), TREE_TEXT_SIZE, width, LABEL_LINES);
            drawn.words = lines.into_iter().map(|line| line.text).collect();
        }
        drawn
    }
}

fn relation_edge(kind: Relation) -> FlowEdge {
    let (kind, via, label): (_, _, &[&str]) = match kind {
        Relation::Call | Relation::Build => (EdgeKind::Call, None, &[]),
        Relation::Dispatch => (EdgeKind::Call, None, &["trait"]),
        Relation::ByName => (EdgeKind::Call, None, &["by name"]),
        Relation::Spawn => (EdgeKind::Data, Some("spawn"), &[]),
        Relation::Store => (EdgeKind::Data, Some("callback"), &["callback"]),
        Relation::Receive => (EdgeKind::Data, Some("message"), &["message (inferred)"]),
        Relation::Invoke => (EdgeKind::Data, Some("callback"), &["invokes (inferred)"]),
        Relation::Stated => (EdgeKind::Data, Some("author"), &["stated"]),
    };
    let label = label.iter().map(|word| (*word).to_owned()).collect();
    FlowEdge { via: via.map(str::to_owned), words: label, ..FlowEdge::new(kind) }
}
