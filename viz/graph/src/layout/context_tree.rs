//! Lays out a tree of calling contexts from left to right, with callees from top to bottom in input order.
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

mod joins;

use super::geometry::{Placed, PlacedEdge, Point, Rect, Size, SizedGraph};
use super::{LayoutError, channels, validate};

/// The gap between two nodes above each other, in points.
const ROW_GAP: f64 = 6.0;
/// The gap below either end of a further edge into shared code, in points: room for one track.
const TRACK_GAP: f64 = 15.0;
/// The room that further edges may take beside and below the tree, in points: two tracks.
const TRACK_ROOM: f64 = 12.0;
/// Length of an edge before its vertical part, and after it, in points.
const STUB: f64 = 10.0;
const BRANCH: f64 = 17.0;
/// Padding of a frame, in points.
const PADDING: f64 = 6.0;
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
    let tree = Tree::new(graph);
    let mut placed = tree.search(width);

    let mut missing = tree.further_edges.clone();
    missing.retain(|edge| !joins::add(&tree, *edge, &mut placed));
    Ok(channels::add_edges(graph, placed, &missing))
}

/// Returns the size that [`place_tree`] needs. It routes no further edge, which would take most of the time.
pub(crate) fn tree_size(graph: &SizedGraph, width: f64) -> Result<Size, LayoutError> {
    validate(graph)?;
    let tree = Tree::new(graph);
    let Size { width, height } = tree.search(width).size;

    // Such an edge may also need call numbers, and so another row of the legend.
    Ok(Size { width: width + tree.track_room(), height: height + 3.0 * tree.track_room() })
}

/// Returns the height of a layout in points, plus a part of the width of its long edges.
fn cost(placed: &Placed) -> f64 {
    let ends = placed.arrows.iter().filter_map(|edge| edge.points.first().zip(edge.points.last()));
    let excess = ends.map(|(start, end)| (end.x - start.x - STUB - BRANCH - ALIGNMENT).max(0.0));
    placed.size.height + EDGE_COST * excess.sum::<f64>()
}

struct Tree<'a> {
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
}

/// The lowest occupied point at each x, as ranges of x that may overlap, each with its y.
#[derive(Default)]
struct Skyline(Vec<(f64, f64, f64)>);

impl Skyline {
    fn bottom(&self, left: f64, right: f64) -> f64 {
        let over = self.0.iter().filter(|(from, to, _)| *from < right && left < *to);
        over.map(|(.., bottom)| *bottom).fold(-ROW_GAP, f64::max)
    }

    fn add(&mut self, left: f64, right: f64, bottom: f64) {
        self.0.retain(|(from, to, y)| *from < left || right < *to || *y > bottom);
        self.0.push((left, right, bottom));
    }
}

impl<'a> Tree<'a> {
    fn new(graph: &'a SizedGraph) -> Tree<'a> {
        let count = graph.boxes.len();
        let mut tree = Tree {
            graph,
            edges: vec![None; count],
            further_edges: Vec::new(),
            margins: vec![0.0; count],
            callees: vec![Vec::new(); count],
            frames: (0..count).map(|node| graph.clusters_of(node)).collect(),
            members: vec![Vec::new(); graph.clusters.len()],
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

    fn track_room(&self) -> f64 {
        if self.further_edges.is_empty() { 0.0 } else { TRACK_ROOM }
    }

    /// Returns the lowest layout within `width` that the greedy search finds.
    fn search(&self, width: f64) -> Placed {
        let count = self.graph.boxes.len();
        let mut callers = Vec::from_iter(0..count);
        callers.retain(|node| count <= MAX_SEARCHED && !self.callees[*node].is_empty());

        // A value arrives on the right of its node.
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
        self.label(node).map_or(0.0, |label| label.width + PADDING)
    }

    /// Returns the distance from the top of a node to the line on which its edges attach, in points.
    fn anchor(&self, node: usize) -> f64 {
        let sized = &self.graph.boxes[node];
        sized.anchor.unwrap_or(sized.size.height / 2.0)
    }

    /// Returns the height of a node and its label above that line, in points.
    fn ascent(&self, node: usize) -> f64 {
        self.anchor(node).max(self.label(node).map_or(0.0, |label| label.height + 1.0))
    }

    fn title_height(&self, frame: usize) -> f64 {
        self.graph.clusters[frame].title.height + PADDING
    }

    /// Returns the width of a node, or of a later sibling that is slightly wider.
    fn column_width(&self, node: usize) -> f64 {
        let own = self.graph.boxes[node].size.width;
        let Some(caller) = self.caller(node).filter(|_| self.callees[node].len() > 1) else {
            return own;
        };

        let later = self.callees[caller].iter().filter(|sibling| **sibling > node);
        let widths = later.map(|sibling| self.graph.boxes[*sibling].size.width);
        widths.filter(|width| *width <= own + ALIGNMENT).fold(own, f64::max)
    }
}

/// One layout of a tree, while it is built.
struct Draft<'a> {
    tree: &'a Tree<'a>,
    /// By node: whether its callees stand below it, and the x at which the edges to them run down.
    is_below: &'a [bool],
    trunks: Vec<f64>,
    skyline: Skyline,
    placed: Placed,
}

impl Draft<'_> {
    fn place(tree: &Tree<'_>, is_below: &[bool]) -> Placed {
        let rect = |size: Size| Rect { width: size.width, height: size.height, ..Rect::default() };
        let placed = Placed {
            boxes: tree.graph.boxes.iter().map(|node| rect(node.size)).collect(),
            clusters: vec![Rect::default(); tree.members.len()],
            arrows: vec![PlacedEdge::default(); tree.graph.arrows.len()],
            size: Size::default(),
        };
        let trunks = vec![0.0; is_below.len()];
        let mut draft = Draft { tree, is_below, trunks, skyline: Skyline::default(), placed };

        // The width of a frame must be known before any node to the right of it is placed.
        for node in 0..is_below.len() {
            match tree.outer_frame(node).map(|frame| &tree.members[frame]) {
                None => draft.place_column(&[node]),
                Some(members) if members[0] == node => draft.place_column(members),
                Some(_) => {}
            }
        }
        (0..is_below.len()).for_each(|node| draft.place_row(node));

        draft.placed.normalize();
        draft.placed
    }

    /// Sets the left edges of the nodes of one outermost frame, and the widths of their frames.
    fn place_column(&mut self, nodes: &[usize]) {
        let tree = self.tree;

        // The entries of a frame line up, so that no edge of their callers runs through it.
        let entries = nodes.iter().filter(|node| tree.is_entry(**node));
        let entry_x = entries.map(|node| self.least_x(*node)).fold(0.0, f64::max);

        for node in nodes.iter().copied() {
            let start = if tree.is_entry(node) { entry_x } else { self.least_x(node) };

            // The first frame has room on the last part of the edge, so that siblings line up.
            let padding = PADDING * tree.entered_frames(node).saturating_sub(1) as f64;
            let x = start + padding + tree.label_room(node);
            self.placed.boxes[node].x = x;
            self.trunks[node] =
                x + STUB + if self.is_below[node] { 0.0 } else { tree.column_width(node) };

            let (mut left, mut right) = (start + padding, self.placed.boxes[node].right());
            for frame in tree.frames[node].iter().copied() {
                let rect = &mut self.placed.clusters[frame];
                (left, right) = (left - PADDING, right + PADDING);
                if tree.members[frame][0] != node {
                    (left, right) = (left.min(rect.x), right.max(rect.right()));
                }
                right = right.max(left + tree.graph.clusters[frame].title.width + 3.0 * PADDING);
                (rect.x, rect.width) = (left, right - left);
            }
        }
    }

    /// Returns the least x at which a node or its label can begin.
    fn least_x(&self, node: usize) -> f64 {
        let tree = self.tree;
        let Some(caller) = tree.caller(node) else { return 0.0 };
        let mut start = self.trunks[caller];

        // Shared code stands to the right of all siblings that call it.
        for other in tree.further_callers(node) {
            if tree.caller(other) == tree.caller(caller) && !self.is_below[caller] {
                let right = self.placed.boxes[caller].x + tree.graph.boxes[other].size.width;
                start = start.max(right + PADDING + STUB);
            }
        }

        // An outcome stands to the right of all since its first branch, so that their edges can join.
        if let Some(first) = tree.further_callers(node).min()
            && tree.leads_to_outcome(caller)
            && !self.is_below[caller]
        {
            let between = self.placed.boxes[first..node].iter().map(Rect::right);
            start = start.max(between.fold(0.0, f64::max) + PADDING + STUB);
        }

        // A callee leaves the frame of its caller on the right, unless that has ended above it.
        if let Some(frame) = tree.outer_frame(caller).filter(|_| tree.is_entry(node)) {
            let is_in_row = !self.is_below[caller] && caller + 1 == node;
            if is_in_row || tree.members[frame].last() > Some(&node) {
                start = start.max(self.placed.clusters[frame].right());
            }
        }
        start + BRANCH
    }

    /// Sets the top edge of a node, routes the edge into it, and extends its frames.
    fn place_row(&mut self, node: usize) {
        let (tree, caller) = (self.tree, self.tree.caller(node));
        let line = match caller {
            Some(caller) if caller + 1 == node && !self.is_below[caller] => self.line(caller),
            _ => self.highest_line(node),
        };
        self.placed.boxes[node].y = line - tree.anchor(node);
        let rect = self.placed.boxes[node];

        if let Some((caller, edge)) = caller.zip(tree.edges[node]) {
            self.placed.arrows[edge] = self.route(caller, node);
            self.skyline.add(self.trunks[caller] - STUB / 2.0, rect.x, line);
        }
        let lowest = rect.bottom() + tree.margins[node];
        self.skyline.add(rect.x - PADDING / 2.0, rect.right() + PADDING / 2.0, lowest);

        let (mut top, mut bottom) = (line - tree.ascent(node), rect.bottom());
        for frame in tree.frames[node].iter().copied() {
            let (members, rect) = (&tree.members[frame], &mut self.placed.clusters[frame]);
            (top, bottom) = (top - tree.title_height(frame), bottom + PADDING);
            if members[0] == node {
                // Its later nodes stay below its title.
                self.skyline.add(rect.x, rect.right(), top + tree.title_height(frame) - ROW_GAP);
            } else {
                (top, bottom) = (top.min(rect.y), bottom.max(rect.bottom()));
            }
            (rect.y, rect.height) = (top, bottom - top);

            if members.last() == Some(&node) {
                self.skyline.add(rect.x - PADDING / 2.0, rect.right() + PADDING / 2.0, bottom);
            }
        }
    }

    /// Returns the y at which the edges of a placed node attach.
    fn line(&self, node: usize) -> f64 {
        self.placed.boxes[node].y + self.tree.anchor(node)
    }

    /// Returns the highest line that has room for a node, and for the first callees beside it.
    fn highest_line(&self, first: usize) -> f64 {
        let Draft { tree, skyline, placed, .. } = self;
        let mut line = f64::NEG_INFINITY;

        // Each tree begins below the previous one, so that their rows do not mix.
        if tree.caller(first).is_none() && !tree.callees[first].is_empty() {
            line = skyline.bottom(f64::NEG_INFINITY, f64::INFINITY) + ROW_GAP + tree.ascent(first);
        }

        for node in first.. {
            let rect = placed.boxes[node];
            let left = match tree.caller(node) {
                None => rect.x,
                Some(caller) if node == first => self.trunks[caller],
                Some(caller) => placed.boxes[caller].right(),
            };
            let mut above = ROW_GAP + tree.ascent(node);
            line = line.max(skyline.bottom(left, rect.right()) + above);

            // A frame that begins in this row needs room for its title.
            for frame in tree.frames[node].iter().filter(|it| tree.members[**it][0] >= first) {
                let rect = placed.clusters[*frame];
                above += tree.title_height(*frame);
                line = line.max(skyline.bottom(rect.x, rect.right()) + above);
            }

            if self.is_below[node] {
                break;
            }
        }
        line
    }

    /// Routes the edge into a node, with its label above the last part.
    fn route(&self, caller: usize, node: usize) -> PlacedEdge {
        let (from, trunk) = (self.placed.boxes[caller], self.trunks[caller]);
        let start = Point { x: from.right(), y: self.line(caller) };
        let end = Point { x: self.placed.boxes[node].x, y: self.line(node) };
        let corner = Point { x: trunk, y: end.y };

        let points = if self.is_below[caller] {
            vec![Point { x: trunk, y: from.bottom() }, corner, end]
        } else if caller + 1 == node {
            vec![start, end]
        } else {
            vec![start, Point { x: trunk, y: start.y }, corner, end]
        };

        let label = self.tree.label(node).map(|Size { width, height }| Rect {
            x: end.x - STUB - width,
            y: end.y - height - 2.0,
            width,
            height,
        });
        PlacedEdge { points, label }
    }
}
