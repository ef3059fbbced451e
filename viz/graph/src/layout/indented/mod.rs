//! Lays out a tree of calls as an indented outline, with callees from top to bottom in input order.
//!
//! The layered engine reorders nodes to reduce crossings, and gives each call a rank. A tree needs no
//! crossings, its order is meaningful, and it is often too deep for a page. So the layout starts as an
//! outline, with all callees below their caller, which is its narrowest form. A greedy search then moves
//! callees beside their caller wherever the width allows, and that saves more height than it adds to edges.
//!
//! Nodes come in pre-order, and each takes the highest place below all earlier ones: a skyline, as in the
//! contours of Reingold and Tilford (1981). A frame encloses only its members: any other callee stands to
//! the right of it or, after its last node, below it. An inner frame holds whole subtrees.
//!
//! Shared code stands at its first caller. The edge from another joins the first if its way is free, and
//! is otherwise routed around the finished tree.
//!
//! The steps of a source are deeper, and have longer labels. So there a label stands above its node, a chain
//! of only callees is not indented, and further edges run in lanes on the right.

mod draft;
mod joins;
mod lanes;

use super::geometry::{Placed, Size, SizedGraph};
use super::{Layout, LayoutError, channels, validate};
use crate::graph::annotations::CallTree;
use draft::Draft;
use lanes::IndentedLanes;

/// The gap between two nodes above each other, in points.
const ROW_GAP: f64 = 6.0;
/// What a step adds to that, in points. Its notes make it taller than a span.
const STEP_MARGIN: f64 = 2.0;
/// The gap below either end of a further edge into shared code, in points: room for one track.
const TRACK_GAP: f64 = 15.0;
/// The room that further edges may take beside and below the tree, in points: two tracks.
const TRACK_ROOM: f64 = 12.0;
/// Length of an edge before its vertical part, and after it, in points.
const STUB: f64 = 10.0;
const BRANCH: f64 = 17.0;
/// Padding of a frame, in points.
const PADDING: f64 = CallTree::FRAME_PADDING;
/// The distance of a label from the left side of its node where an edge passes it, in points.
const CAPTION_INDENT: f64 = 15.0;
/// The distance from the top of a step to the middle of its name, in points.
const NAME_MIDDLE: f64 = 13.5;
/// A node gives way to a later sibling that is this much wider, which can then stand next to its callees.
const ALIGNMENT: f64 = 60.0;
/// A point of an edge's width costs this many points of height. One row is then worth a quarter of a page.
const EDGE_COST: f64 = 0.12;
/// Maximum number of nodes for the search, whose time grows with their cube. A larger tree is an outline.
const MAX_SEARCHED: usize = 300;

/// Lays out a forest whose nodes are in pre-order, within `width` points if its outline fits those.
/// Returns `None` if a further edge into a node cannot be routed.
pub(crate) fn place_tree(graph: &SizedGraph, width: f64) -> Result<Option<Placed>, LayoutError> {
    validate(graph)?;
    let tree = IndentedTree::new(graph);
    let mut placed = tree.search(width);

    let mut missing = tree.further_edges.clone();
    missing.retain(|edge| !joins::add(&tree, *edge, &mut placed));
    Ok(channels::add_edges(graph, placed, &missing))
}

/// Returns the size that [`place_tree`] needs. It routes no further edge, which would take most of the time.
pub(crate) fn tree_size(graph: &SizedGraph, width: f64) -> Result<Size, LayoutError> {
    validate(graph)?;
    let tree = IndentedTree::new(graph);
    let Size { width, height } = tree.search(width).size;

    // Such an edge may also need call numbers, and so another row of the legend.
    Ok(Size { width: width + tree.track_room(), height: height + 3.0 * tree.track_room() })
}

impl Layout for CallTree {
    fn name(&self) -> &'static str {
        "call-tree"
    }

    fn place(&self, graph: &SizedGraph) -> Result<Placed, LayoutError> {
        validate(graph)?;
        let mut graph = graph.clone();
        if self.is_inverted {
            graph.arrows.iter_mut().for_each(|edge| std::mem::swap(&mut edge.from, &mut edge.to));
        }

        let mut tree = IndentedTree::new(&graph);
        let lanes = IndentedLanes::new(&graph, &tree.use_lanes(), self.inner_width());
        let mut placed = tree.search(self.inner_width() - lanes.width());
        lanes.route(&tree, &mut placed);

        if self.is_inverted {
            placed.arrows.iter_mut().for_each(|edge| edge.points.reverse());
        }
        placed.normalize();
        Ok(placed)
    }
}

/// Returns the height of a layout in points, plus a part of the width of its long edges.
fn cost(placed: &Placed) -> f64 {
    let ends = placed.arrows.iter().filter_map(|edge| edge.points.first().zip(edge.points.last()));
    let excess = ends.map(|(start, end)| (end.x - start.x - STUB - BRANCH - ALIGNMENT).max(0.0));
    placed.size.height + EDGE_COST * excess.sum::<f64>()
}

struct IndentedTree<'a> {
    graph: &'a SizedGraph,
    /// The first edge into each node, and all others.
    edges: Vec<Option<usize>>,
    further_edges: Vec<usize>,
    /// The room that each node needs below it besides the usual gap, in points.
    margins: Vec<f64>,
    callees: Vec<Vec<usize>>,
    /// The frames around each node, innermost first.
    frames: Vec<Vec<usize>>,
    /// The nodes of each frame and of the frames in it, in order.
    members: Vec<Vec<usize>>,
    /// Whether its nodes are the steps of a source.
    has_steps: bool,
    /// For a step with edges to a lane: the width of their labels, in points.
    side_labels: Vec<Option<f64>>,
}

impl<'a> IndentedTree<'a> {
    fn new(graph: &'a SizedGraph) -> IndentedTree<'a> {
        let count = graph.boxes.len();
        let mut tree = IndentedTree {
            graph,
            edges: vec![None; count],
            further_edges: Vec::new(),
            margins: vec![0.0; count],
            callees: vec![Vec::new(); count],
            frames: (0..count).map(|node| graph.clusters_of(node)).collect(),
            members: vec![Vec::new(); graph.clusters.len()],
            has_steps: false,
            side_labels: vec![None; count],
        };

        for (index, edge) in graph.arrows.iter().enumerate() {
            if edge.from >= edge.to || tree.edges[edge.to].is_some() {
                tree.further_edges.push(index);
                tree.margins[edge.to] = TRACK_GAP - ROW_GAP;
                tree.margins[edge.from] = TRACK_GAP - ROW_GAP;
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

    /// Makes it a tree of steps, whose nodes leave the way to the lanes free. Returns the edges for those.
    fn use_lanes(&mut self) -> Vec<usize> {
        self.has_steps = true;
        self.margins.fill(STEP_MARGIN);

        for edge in self.further_edges.iter().map(|index| &self.graph.arrows[*index]) {
            let label = edge.label.map_or(0.0, |label| label.width + STUB);
            *self.side_labels[edge.from].get_or_insert(0.0) += label;
            self.side_labels[edge.to].get_or_insert(0.0);
        }
        std::mem::take(&mut self.further_edges)
    }

    fn track_room(&self) -> f64 {
        if self.further_edges.is_empty() { 0.0 } else { TRACK_ROOM }
    }

    /// Returns the lowest layout within `width` that the greedy search finds.
    fn search(&self, width: f64) -> Placed {
        let count = self.graph.boxes.len();
        let mut callers = Vec::from_iter(0..count);
        callers.retain(|node| count <= MAX_SEARCHED && !self.callees[*node].is_empty());

        // A value arrives on the right of its node, and so does an edge from a lane.
        callers.retain(|node| self.side_labels[*node].is_none());
        let values = self.further_edges.iter().filter(|edge| self.is_far_ahead(**edge));
        callers.retain(|node| !values.clone().any(|edge| self.graph.arrows[*edge].to == *node));

        // The width goes to the nodes that are tried first: those near the roots, or near the leaves.
        let from_roots = self.move_beside(callers.clone(), width);
        callers.reverse();
        let from_leaves = self.move_beside(callers, width);

        if cost(&from_leaves) < cost(&from_roots) { from_leaves } else { from_roots }
    }

    /// Moves the callees of each of `callers` beside it, if that fits and costs no more.
    fn move_beside(&self, mut callers: Vec<usize>, width: f64) -> Placed {
        let mut is_below = vec![true; self.graph.boxes.len()];
        let mut best = Draft::place(self, &is_below);
        let max_width = best.size.width.max(width - self.track_room());

        // Shared code comes first: beside one caller, the edges of the others can reach it.
        callers.sort_by_key(|node| !self.calls_shared_code(*node));

        for node in callers {
            is_below[node] = false;
            let placed = Draft::place(self, &is_below);
            let is_better = cost(&placed) <= cost(&best) || self.leads_to_outcome(node);
            if placed.size.width <= max_width && is_better {
                best = placed;
            } else {
                is_below[node] = true;
            }
        }
        best
    }

    fn caller(&self, node: usize) -> Option<usize> {
        self.edges[node].map(|edge| self.graph.arrows[edge].from)
    }

    fn further_callers(&self, node: usize) -> impl Iterator<Item = usize> {
        let further = self.further_edges.iter().map(|index| &self.graph.arrows[*index]);
        further.filter(move |edge| edge.to == node).map(|edge| edge.from)
    }

    fn calls_shared_code(&self, node: usize) -> bool {
        self.callees[node].iter().any(|callee| self.further_callers(*callee).next().is_some())
    }

    /// Whether a node has only a leaf below it, which earlier nodes lead to as well.
    fn leads_to_outcome(&self, node: usize) -> bool {
        let [leaf] = self.callees[node][..] else { return false };
        self.callees[leaf].is_empty() && self.further_callers(leaf).any(|other| other < node)
    }

    /// Whether an edge leads from a leaf to a later node, past others. Only a value does: shared code
    /// stands at its first caller.
    fn is_far_ahead(&self, edge: usize) -> bool {
        let edge = &self.graph.arrows[edge];
        edge.from + 1 < edge.to && self.callees[edge.from].is_empty()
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
        self.graph.arrows[self.edges[node]?].label
    }

    /// Returns the width that the label of the edge into a node takes before it, in points.
    fn label_room(&self, node: usize) -> f64 {
        self.label(node).filter(|_| !self.has_steps).map_or(0.0, |label| label.width + PADDING)
    }

    /// Returns the width of a node with the labels above and after it, in points.
    fn extent(&self, node: usize) -> f64 {
        let own = self.graph.boxes[node].size.width + self.side_labels[node].unwrap_or(0.0);
        let caption = self.label(node).filter(|_| self.has_steps);
        caption.map_or(own, |label| own.max(label.width + CAPTION_INDENT))
    }

    /// Whether a step is the only callee of an only callee, in the same frames.
    fn is_chained(&self, node: usize) -> bool {
        let Some(caller) = self.caller(node).filter(|_| self.has_steps) else { return false };
        let is_alone = self.caller(caller).is_none_or(|outer| self.callees[outer].len() == 1);
        is_alone && self.callees[caller].len() == 1 && self.frames[caller] == self.frames[node]
    }

    /// Returns the distance from the top of a node to the line on which its edges attach, in points.
    fn anchor(&self, node: usize) -> f64 {
        let sized = &self.graph.boxes[node];
        if self.has_steps {
            return NAME_MIDDLE.min(sized.size.height / 2.0);
        }
        sized.anchor.unwrap_or(sized.size.height / 2.0)
    }

    /// Returns the height of a node and its label above that line, in points.
    fn ascent(&self, node: usize) -> f64 {
        let label = self.label(node).map_or(0.0, |label| label.height + 1.0);
        if self.has_steps { self.anchor(node) + label } else { self.anchor(node).max(label) }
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
        let widths = later.map(|sibling| self.graph.boxes[*sibling].size.width);
        widths.filter(|width| *width <= own + ALIGNMENT).fold(own, f64::max)
    }
}
