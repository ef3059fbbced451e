//! The view of a chart as a tree: the parent of each node, and whether its layout still applies.

use raftlens_layout::internal::{Direction, EdgeHints};

use crate::graph::annotations::ChartLayout;
use crate::graph::cluster::Frames;
use crate::graph::flow_graph::{EdgeId, EdgeKind, FlowEdge, Flowchart, NodeId};

impl Flowchart {
    /// Whether it was built as a tree of calls.
    #[doc(hidden)]
    pub fn is_tree(&self) -> bool {
        !matches!(self.annotations.layout, ChartLayout::Layered | ChartLayout::Structure)
    }

    /// Returns the frames of a tree, unless a user has changed its shape.
    pub(crate) fn frames(&self) -> Option<&Frames> {
        let frames = &self.annotations.frames;
        (frames.of_node.len() == self.node_count() && self.context_callers().is_some())
            .then_some(frames)
    }

    /// Whether it is laid out as a tree. Another direction or shape needs the layered layout.
    pub(crate) fn has_tree_layout(&self) -> bool {
        self.direction().unwrap_or_default() == Direction::LeftRight && self.frames().is_some()
    }

    pub(crate) fn is_in_columns(&self) -> bool {
        self.annotations.has_columns() && self.has_tree_layout()
    }

    pub(crate) fn is_indented(&self) -> bool {
        !self.annotations.has_columns() && self.has_tree_layout()
    }

    /// Returns the parent of each node, if the graph is a tree. A user may have added nodes to one.
    #[doc(hidden)]
    pub fn context_callers(&self) -> Option<Vec<Option<NodeId>>> {
        if !self.is_tree() {
            return None;
        }

        // In pre-order, the parent of a node is on the path to the previous one.
        let parents = Vec::from_iter(self.tree_parents().into_iter().map(|it| Some(it?.0)));
        let mut path: Vec<NodeId> = Vec::new();
        for ((id, _), parent) in self.nodes().zip(&parents) {
            while path.pop_if(|last| Some(*last) != *parent).is_some() {}
            if path.last() != parent.as_ref() {
                return None;
            }
            path.push(id);
        }

        Some(parents)
    }

    /// Returns the parent of each node in a tree, with the edge that joins them.
    #[doc(hidden)]
    pub fn tree_parents(&self) -> Vec<Option<(NodeId, EdgeId)>> {
        let is_inverted = self.annotations.layout == ChartLayout::Callers;
        let mut parents = vec![None; self.node_count()];
        for (id, from, to, _) in self.edges().filter(|(id, ..)| !self.is_beside_tree(*id)) {
            let (parent, child) = if is_inverted { (to, from) } else { (from, to) };
            if parent < child {
                parents[child.index()].get_or_insert((parent, id));
            }
        }

        parents
    }

    /// Adds an edge between two nodes of a finished tree. A root at its head stays a root.
    #[doc(hidden)]
    pub fn add_edge_beside_tree(&mut self, from: NodeId, to: NodeId, edge: FlowEdge) {
        let is_into_root = from < to && self.tree_parents()[to.index()].is_none();
        let id = self.add_parallel_edge(from, to, edge);
        if is_into_root && self.annotations.layout != ChartLayout::Callers {
            self.mark_beside_tree(id);
        }
    }

    /// Keeps an edge from making its tail the parent of its head.
    #[doc(hidden)]
    pub fn mark_beside_tree(&mut self, id: EdgeId) {
        self.emphasis.routing.insert(id, EdgeHints { constraint: false, ..EdgeHints::default() });

        // Columns would set the head beside the tail.
        self.annotations.layout = ChartLayout::Indented;
    }

    fn is_beside_tree(&self, id: EdgeId) -> bool {
        self.emphasis.routing.get(&id).is_some_and(|hints| !hints.constraint)
    }

    /// Returns, for each edge, whether it is a call that a tree of callers has beside its own.
    pub(crate) fn repeated_calls(&self) -> Vec<bool> {
        let is_of_callers = self.annotations.layout == ChartLayout::Callers;
        let mut repeated = Vec::from_iter(
            self.edges().map(|(.., edge)| is_of_callers && edge.kind == EdgeKind::Call),
        );
        for (_, edge) in self.tree_parents().into_iter().flatten() {
            repeated[edge.index()] = false;
        }

        repeated
    }
}
