//! Lays out a tree of calls as an indented outline, with callees from top to bottom in input order.
//!
//! The layered engine reorders nodes to reduce crossings, and gives each call a rank. A tree needs no
//! crossings, its order is meaningful, and it is often too deep for a page. So the layout starts as an
//! outline, with all callees below their caller, which is its narrowest form. A greedy search then moves
//! callees beside their caller wherever the width allows, and that saves more height than it adds to edges.
//!
//! Nodes come in pre-order, and each takes the highest place below all earlier ones: a skyline, as in the
//! contours of Reingold and Tilford (1981). A frame holds whole subtrees.
//!
//! A label stands above its node, and a chain of only callees is not indented. The edges that are no part of the
//! tree run in lanes on the right.

mod draft;
mod lanes;

use super::geometry::{Placed, Size, SizedGraph};
use crate::engine::{Layout, LayoutError, validate};
use draft::Draft;
use lanes::IndentedLanes;

/// The gap between two nodes above each other, in points.
const ROW_GAP: f64 = 7.0;
/// Length of an edge before its vertical part, and after it, in points.
const STUB: f64 = 10.0;
const BRANCH: f64 = 17.0;
/// Padding of a frame, in points.
const PADDING: f64 = 6.0;
/// The distance of a label from the left side of its node where an edge passes it, in points.
const CAPTION_INDENT: f64 = 15.0;
/// A node gives way to a later sibling that is this much wider, which can then stand next to its callees.
const ALIGNMENT: f64 = 60.0;
/// A point of an edge's width costs this many points of height. One row is then worth a quarter of a page.
const EDGE_COST: f64 = 0.12;
/// Maximum number of nodes for the search, whose time grows with their cube. A larger tree is an outline.
const MAX_SEARCHED: usize = 300;

/// The layout of a forest whose nodes are in pre-order.
pub struct Indented {
    /// The width that it keeps to if its outline does, in points.
    pub width: f64,
    /// Whether edges point to the parent, as in a tree of callers.
    pub is_inverted: bool,
}

impl Layout for Indented {
    fn name(&self) -> &'static str {
        "call-tree"
    }

    fn place(&self, graph: &SizedGraph) -> Result<Placed, LayoutError> {
        validate(graph)?;
        let mut graph = graph.clone();
        if self.is_inverted {
            graph.edges.iter_mut().for_each(|edge| std::mem::swap(&mut edge.from, &mut edge.to));
        }

        let tree = IndentedTree::new(&graph);
        let lanes = IndentedLanes::new(&graph, &tree.further_edges, self.width);
        let mut placed = tree.search(self.width - lanes.width());
        lanes.route(&tree, &mut placed);

        if self.is_inverted {
            placed.edges.iter_mut().for_each(|edge| edge.points.reverse());
        }
        placed.normalize();
        Ok(placed)
    }
}

/// Returns the height of a layout in points, plus a part of the width of its long edges.
fn cost(placed: &Placed) -> f64 {
    let ends = placed.edges.iter().filter_map(|edge| edge.points.first().zip(edge.points.last()));
    let excess = ends.map(|(start, end)| (end.x - start.x - STUB - BRANCH - ALIGNMENT).max(0.0));
    placed.size.height + EDGE_COST * excess.sum::<f64>()
}

struct IndentedTree<'a> {
    graph: &'a SizedGraph,
    /// The first edge into each node, and all others.
    edges: Vec<Option<usize>>,
    further_edges: Vec<usize>,
    callees: Vec<Vec<usize>>,
    /// The frames around each node, innermost first.
    frames: Vec<Vec<usize>>,
    /// The nodes of each frame and of the frames in it, in order.
    members: Vec<Vec<usize>>,
    /// For a step with edges to a lane: the width of their labels, in points.
    side_labels: Vec<Option<f64>>,
}

impl<'a> IndentedTree<'a> {
    fn new(graph: &'a SizedGraph) -> IndentedTree<'a> {
        let count = graph.nodes.len();
        let mut tree = IndentedTree {
            graph,
            edges: vec![None; count],
            further_edges: Vec::new(),

            callees: vec![Vec::new(); count],
            frames: (0..count).map(|node| graph.clusters_of(node)).collect(),
            members: vec![Vec::new(); graph.clusters.len()],

            side_labels: vec![None; count],
        };

        for (index, edge) in graph.edges.iter().enumerate() {
            if edge.from >= edge.to || tree.edges[edge.to].is_some() || !edge.hints.constraint {
                tree.further_edges.push(index);
                *tree.side_labels[edge.from].get_or_insert(0.0) +=
                    edge.label.map_or(0.0, |label| label.width + STUB);
                tree.side_labels[edge.to].get_or_insert(0.0);
                continue;
            }
            tree.edges[edge.to] = Some(index);
            tree.callees[edge.from].push(edge.to);
        }
        for (node, frames) in tree.frames.iter().enumerate() {
            frames.iter().for_each(|frame| tree.members[*frame].push(node));
        }
        tree
    }

    /// Returns the lowest layout within `width` that the greedy search finds.
    fn search(&self, width: f64) -> Placed {
        let count = self.graph.nodes.len();
        let mut callers = Vec::from_iter(0..count);
        callers.retain(|node| count <= MAX_SEARCHED && !self.callees[*node].is_empty());

        // An edge from a lane arrives on the right of its node.
        callers.retain(|node| self.side_labels[*node].is_none());

        // The width goes to the nodes that are tried first: those near the roots, or near the leaves.
        let from_roots = self.move_beside(callers.clone(), width);
        callers.reverse();
        let from_leaves = self.move_beside(callers, width);

        if cost(&from_leaves) < cost(&from_roots) { from_leaves } else { from_roots }
    }

    /// Moves the callees of each of `callers` beside it, if that fits and costs no more.
    fn move_beside(&self, callers: Vec<usize>, width: f64) -> Placed {
        let mut is_below = vec![true; self.graph.nodes.len()];
        let mut best = Draft::place(self, &is_below);
        let max_width = best.size.width.max(width);

        for node in callers {
            is_below[node] = false;
            let placed = Draft::place(self, &is_below);
            if placed.size.width <= max_width && cost(&placed) <= cost(&best) {
                best = placed;
            } else {
                is_below[node] = true;
            }
        }
        best
    }

    fn caller(&self, node: usize) -> Option<usize> {
        self.edges[node].map(|edge| self.graph.edges[edge].from)
    }

    fn outer_frame(&self, node: usize) -> Option<usize> {
        self.frames[node].last().copied()
    }

    /// Whether a node is a root, or the edge into it enters or leaves an outermost frame.
    fn is_entry(&self, node: usize) -> bool {
        self.caller(node).is_none_or(|caller| self.outer_frame(caller) != self.outer_frame(node))
    }

    /// Returns the number of frames that the edge into a node enters.
    fn entered_frames(&self, node: usize) -> usize {
        let outer = self.caller(node).map_or(&[][..], |caller| &self.frames[caller]);
        self.frames[node].iter().filter(|frame| !outer.contains(frame)).count()
    }

    fn label(&self, node: usize) -> Option<Size> {
        self.graph.edges[self.edges[node]?].label
    }

    /// Returns the width of a node with the labels above and after it, in points.
    fn extent(&self, node: usize) -> f64 {
        let own = self.graph.nodes[node].size.width + self.side_labels[node].unwrap_or(0.0);
        let caption = self.label(node);
        caption.map_or(own, |label| own.max(label.width + CAPTION_INDENT))
    }

    /// Whether a step is the only callee of an only callee, in the same frames.
    fn is_chained(&self, node: usize) -> bool {
        let Some(caller) = self.caller(node) else { return false };
        let is_alone = self.caller(caller).is_none_or(|outer| self.callees[outer].len() == 1);
        is_alone && self.callees[caller].len() == 1 && self.frames[caller] == self.frames[node]
    }

    /// Returns the distance from the top of a node to the line on which its edges attach, in points.
    fn anchor(&self, node: usize) -> f64 {
        let sized = &self.graph.nodes[node];

        sized.anchor.unwrap_or(sized.size.height / 2.0)
    }

    /// Returns the height of a node and its label above that line, in points.
    fn ascent(&self, node: usize) -> f64 {
        let label = self.label(node).map_or(0.0, |label| label.height + 1.0);
        self.anchor(node) + label
    }

    fn title_height(&self, frame: usize) -> f64 {
        self.graph.clusters[frame].title.height + PADDING
    }

    /// Returns the width of a node, or of a later sibling that is slightly wider.
    fn column_width(&self, node: usize) -> f64 {
        let own = self.extent(node);
        let Some(caller) = self.caller(node).filter(|_| self.callees[node].len() > 1) else {
            return own;
        };

        let later = self.callees[caller].iter().filter(|sibling| **sibling > node);
        let widths = later.map(|sibling| self.graph.nodes[*sibling].size.width);
        widths.filter(|width| *width <= own + ALIGNMENT).fold(own, f64::max)
    }
}
