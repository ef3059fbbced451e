//! The tree that the edges of a graph form, with the frames around its nodes.

use crate::geometry::{Size, SizedGraph};

/// A graph whose nodes are in pre-order.
pub(super) struct Tree<'a> {
    pub(super) graph: &'a SizedGraph,
    /// By node: the first edge into it from an earlier node.
    pub(super) tree_edges: Vec<Option<usize>>,
    /// By node: all edges that leave it, in their order.
    pub(super) out_edges: Vec<Vec<usize>>,
    /// By node: the frames around it, outermost first.
    pub(super) frames: Vec<Vec<usize>>,
}

impl<'a> Tree<'a> {
    pub(super) fn new(graph: &'a SizedGraph) -> Tree<'a> {
        let count = graph.nodes.len();
        let mut tree = Tree {
            graph,
            tree_edges: vec![None; count],
            out_edges: vec![Vec::new(); count],
            frames: (0..count).map(|node| graph.clusters_of(node)).collect(),
        };
        tree.frames.iter_mut().for_each(|frames| frames.reverse());

        for (index, edge) in graph.edges.iter().enumerate() {
            tree.out_edges[edge.from].push(index);
            if edge.from < edge.to {
                tree.tree_edges[edge.to].get_or_insert(index);
            }
        }
        tree
    }

    pub(super) fn is_tree_edge(&self, edge: usize) -> bool {
        self.tree_edges[self.graph.edges[edge].to] == Some(edge)
    }

    pub(super) fn caller(&self, node: usize) -> Option<usize> {
        self.tree_edges[node].map(|edge| self.graph.edges[edge].from)
    }

    /// Returns the number of frames that hold both a node and its caller.
    pub(super) fn shared_frames(&self, node: usize) -> usize {
        let Some(caller) = self.caller(node) else { return 0 };
        self.frames[caller].iter().zip(&self.frames[node]).take_while(|(a, b)| a == b).count()
    }

    /// Whether the head of an edge may stand below its tail: it is an only callee, in the same frames.
    pub(super) fn may_stack(&self, edge: usize) -> bool {
        let (tail, head) = (self.graph.edges[edge].from, self.graph.edges[edge].to);
        self.is_tree_edge(edge)
            && self.out_edges[tail].len() == 1
            && self.frames[tail] == self.frames[head]
    }

    /// Returns the size of the label of a node's tree edge, which stands above that node.
    pub(super) fn caption(&self, node: usize) -> Option<Size> {
        self.graph.edges[self.tree_edges[node]?].label
    }

    /// Returns the distance from the top of a node to the line on which its edges attach, in points.
    pub(super) fn anchor(&self, node: usize) -> f64 {
        let sized = &self.graph.nodes[node];
        sized.anchor.unwrap_or(sized.size.height / 2.0)
    }
}
