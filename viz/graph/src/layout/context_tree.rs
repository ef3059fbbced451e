//! Lays out a tree of calling contexts from left to right, with callees from top to bottom in input order.
//!
//! The layered engine reorders nodes to reduce crossings, and gives each call a rank. A tree needs no
//! crossings, its order is meaningful, and it is often too deep for a screen. So callees stand beside their
//! caller where there is room, and otherwise below it. Hill climbing chooses between the two.
//!
//! Nodes come in pre-order, and each takes the highest place below all earlier ones: a skyline, as in the
//! contours of Reingold and Tilford (1981). A cluster is connected, and its callees in other clusters stand
//! to the right of it or, after its last node, below it.
//!
//! Shared code stands below its first caller. The edges from the others are routed around the finished tree.
//! A tall forest stands in two columns.

use super::geometry::{Placed, PlacedEdge, Point, Rect, Size, SizedGraph};
use super::{LayoutError, channels, validate};

/// Gaps in points: between two nodes above each other, and before the only callee straight below a node.
const ROW_GAP: f64 = 7.0;
const CHAIN_GAP: f64 = 16.0;
/// The gap below either end of a further edge into shared code, in points: room for two tracks.
const TRACK_GAP: f64 = 20.0;
/// Length of an edge before its vertical part, and after it, in points.
const STUB: f64 = 10.0;
const BRANCH: f64 = 17.0;
/// Padding of a cluster, in points.
const PADDING: f64 = 6.0;
/// A node gives way to a later sibling that is this much wider, which can then stand next to its callees.
const ALIGNMENT: f64 = 90.0;
/// Maximum number of nodes for hill climbing, whose time grows with their fourth power.
const MAX_CLIMBED: usize = 64;
/// The cost of several callees below their caller, and of each node beyond the screen, as a fraction of
/// the screen. Both only break ties.
const OUTLINE_COST: f64 = 0.004;
const OVERFLOW_COST: f64 = 0.01;

/// Lays out a forest whose nodes are in pre-order, so that it is as large as possible in `viewport`.
/// Returns `None` if a further edge into a node cannot be routed.
pub(crate) fn place_tree(
    graph: &SizedGraph,
    viewport: Size,
) -> Result<Option<Placed>, LayoutError> {
    validate(graph)?;
    let mut tree = Tree::new(graph);

    let (mut best, least) = tree.climb(viewport);
    if best.size.height > viewport.height {
        tree.second_column = tree.middle_root(&best);
        let columns = tree.second_column.map(|_| tree.climb(viewport));
        if let Some((placed, _)) = columns.filter(|(_, cost)| *cost < least) {
            best = placed;
        }
    }
    Ok(channels::add_edges(graph, best, &tree.further_edges))
}

struct Tree<'a> {
    graph: &'a SizedGraph,
    /// The first edge into each node, and all others.
    edges: Vec<Option<usize>>,
    further_edges: Vec<usize>,
    /// The room that each node needs below it besides the usual gap, in points.
    margins: Vec<f64>,
    callees: Vec<Vec<usize>>,
    /// The nodes of each cluster, in order.
    members: Vec<Vec<usize>>,
    /// The root with which a second column begins.
    second_column: Option<usize>,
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
            members: vec![Vec::new(); graph.clusters.len()],
            second_column: None,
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
        for (node, sized) in graph.boxes.iter().enumerate() {
            sized.cluster.inspect(|cluster| tree.members[*cluster].push(node));
        }
        tree
    }

    /// Returns the best layout that hill climbing finds, with its cost.
    fn climb(&self, viewport: Size) -> (Placed, f64) {
        let mut is_below = vec![false; self.graph.boxes.len()];
        let mut best = self.place(&is_below);
        let mut least = self.cost(&best, &is_below, viewport);

        // Shared code stays beside its first caller, where the edges of the others can reach it.
        let is_shared =
            |node: &usize| self.further_edges.iter().any(|at| self.graph.arrows[*at].to == *node);
        let mut movable = Vec::from_iter(0..is_below.len());
        movable.retain(|node| {
            let callees = &self.callees[*node];
            !callees.is_empty() && !is_shared(node) && !callees.iter().any(is_shared)
        });

        while is_below.len() <= MAX_CLIMBED && best.size.width > viewport.width {
            let mut chosen = None;
            for node in movable.iter().copied() {
                is_below[node] ^= true;
                let placed = self.place(&is_below);
                let cost = self.cost(&placed, &is_below, viewport);
                if cost < least {
                    (best, least, chosen) = (placed, cost, Some(node));
                }
                is_below[node] ^= true;
            }

            let Some(node) = chosen else { break };
            is_below[node] ^= true;
        }
        (best, least)
    }

    /// Returns the root nearest to the middle of a layout at which that can be cut in two: no edge crosses
    /// there, and no cluster unless it holds all nodes.
    fn middle_root(&self, placed: &Placed) -> Option<usize> {
        let count = self.graph.boxes.len();
        let is_cut = |root: &usize| {
            let mut further = self.further_edges.iter().map(|at| &self.graph.arrows[*at]);
            let mut clusters = self.members.iter().filter(|members| members.len() < count);

            self.caller(*root).is_none()
                && further.all(|edge| (edge.from < *root) == (edge.to < *root))
                && clusters.all(|members| members[0] >= *root || members[members.len() - 1] < *root)
        };

        let off_middle = |root: &usize| (placed.boxes[*root].y - placed.size.height / 2.0).abs();
        (1..count).filter(is_cut).min_by(|one, other| off_middle(one).total_cmp(&off_middle(other)))
    }

    /// Moves the nodes from `first` on, with their clusters, to the right of all others.
    fn move_column(&self, first: usize, trunks: &mut [f64], placed: &mut Placed) {
        let earlier = self.members.iter().zip(&placed.clusters);
        let frames = earlier.filter(|(members, _)| members[members.len() - 1] < first);
        let rects = placed.boxes[..first].iter().chain(frames.map(|(_, frame)| frame));
        let offset = rects.map(Rect::right).fold(0.0, f64::max) + STUB + BRANCH;

        placed.boxes[first..].iter_mut().for_each(|rect| rect.x += offset);
        trunks[first..].iter_mut().for_each(|x| *x += offset);

        let right = placed.boxes.iter().map(Rect::right).fold(0.0, f64::max) + PADDING;
        for (members, frame) in self.members.iter().zip(&mut placed.clusters) {
            if members[0] >= first {
                frame.x += offset;
            } else if members[members.len() - 1] >= first {
                frame.width = frame.width.max(right - frame.x);
            }
        }
    }

    fn caller(&self, node: usize) -> Option<usize> {
        self.edges[node].map(|edge| self.graph.arrows[edge].from)
    }

    fn cluster(&self, node: usize) -> Option<usize> {
        self.graph.boxes[node].cluster
    }

    fn label(&self, node: usize) -> Option<Size> {
        self.graph.arrows[self.edges[node]?].label
    }

    /// Whether the only callee of a node stands straight below it.
    fn is_chained(&self, node: usize, is_below: &[bool]) -> bool {
        let [callee] = self.callees[node][..] else { return false };
        is_below[node] && self.cluster(callee) == self.cluster(node) && self.label(callee).is_none()
    }

    fn cost(&self, placed: &Placed, is_below: &[bool], viewport: Size) -> f64 {
        let shrinking =
            (placed.size.width / viewport.width).max(placed.size.height / viewport.height);
        let overflow: f64 =
            placed.boxes.iter().map(|rect| (rect.right() / viewport.width - 1.0).max(0.0)).sum();
        let outlines =
            (0..is_below.len()).filter(|node| is_below[*node] && !self.is_chained(*node, is_below));

        shrinking + OVERFLOW_COST * overflow + OUTLINE_COST * outlines.count() as f64
    }

    fn place(&self, is_below: &[bool]) -> Placed {
        let rect = |size: Size| Rect { width: size.width, height: size.height, ..Rect::default() };
        let mut placed = Placed {
            boxes: self.graph.boxes.iter().map(|node| rect(node.size)).collect(),
            clusters: vec![Rect::default(); self.members.len()],
            arrows: vec![PlacedEdge::default(); self.graph.arrows.len()],
            size: Size::default(),
        };

        let mut trunks = self.place_columns(is_below, &mut placed);
        if let Some(first) = self.second_column {
            self.move_column(first, &mut trunks, &mut placed);
        }

        let mut skyline = Skyline::default();
        for node in 0..is_below.len() {
            self.place_row(node, is_below, &trunks, &mut skyline, &mut placed);
        }

        placed.normalize();
        placed
    }

    /// Sets the left edges, cluster by cluster. Returns the x at which the edges of each node run down.
    fn place_columns(&self, is_below: &[bool], placed: &mut Placed) -> Vec<f64> {
        let mut trunks = vec![0.0; is_below.len()];

        for first in 0..is_below.len() {
            let cluster = self.cluster(first);
            let nodes =
                cluster.map_or(std::slice::from_ref(&first), |cluster| &self.members[cluster]);
            if nodes[0] != first {
                continue;
            }

            for node in nodes {
                let x = self.left_edge(*node, is_below, &trunks, placed);
                placed.boxes[*node].x = x;
                trunks[*node] =
                    x + STUB + if is_below[*node] { 0.0 } else { self.column_width(*node) };
            }

            let Some(cluster) = cluster else { continue };
            let rects = || nodes.iter().map(|node| &placed.boxes[*node]);
            let left = rects().map(|rect| rect.x).fold(f64::INFINITY, f64::min) - PADDING;
            let right = rects().map(Rect::right).fold(0.0, f64::max) + PADDING;
            let width =
                (right - left).max(self.graph.clusters[cluster].title.width + 3.0 * PADDING);
            placed.clusters[cluster] = Rect { x: left, width, ..Rect::default() };
        }
        trunks
    }

    /// Returns the width of a node, or of a later sibling that is slightly wider.
    fn column_width(&self, node: usize) -> f64 {
        let width = |node: usize| self.graph.boxes[node].size.width;
        let Some(caller) = self.caller(node).filter(|_| self.callees[node].len() > 1) else {
            return width(node);
        };

        let later = self.callees[caller].iter().filter(|sibling| **sibling >= node);
        let widths = later.map(|sibling| {
            width(*sibling) + if self.cluster(*sibling).is_some() { PADDING } else { 0.0 }
        });
        widths.filter(|own| *own <= width(node) + ALIGNMENT).fold(0.0, f64::max)
    }

    fn left_edge(&self, node: usize, is_below: &[bool], trunks: &[f64], placed: &Placed) -> f64 {
        let Some(caller) = self.caller(node) else { return PADDING };
        if self.is_chained(caller, is_below) {
            return placed.boxes[caller].x;
        }

        // Shared code stands to the right of the entry points that call it.
        let further = self.further_edges.iter().map(|index| &self.graph.arrows[*index]);
        let roots = further.filter(|edge| edge.to == node && self.caller(edge.from).is_none());
        let widths = roots.map(|edge| self.graph.boxes[edge.from].size.width + PADDING + STUB);
        let mut start = widths.fold(trunks[caller], f64::max);

        // A callee leaves the cluster of its caller on the right, unless that has ended above it.
        if let Some(outer) = self.cluster(caller).filter(|outer| self.cluster(node) != Some(*outer))
        {
            let has_ended = is_below[caller] && self.members[outer].last() < Some(&node);
            if !has_ended {
                start = start.max(placed.clusters[outer].right() - STUB / 2.0);
            }
        }

        // Siblings line up, so each leaves room for the widest label on its side of the border.
        let is_crossing = |node: usize| self.cluster(node) != self.cluster(caller);
        let siblings =
            self.callees[caller].iter().filter(|other| is_crossing(**other) == is_crossing(node));
        let label = siblings
            .filter_map(|other| self.label(*other))
            .map(|label| label.width)
            .fold(0.0, f64::max);

        start + BRANCH + label + if is_crossing(node) { PADDING } else { 0.0 }
    }

    /// Sets the top edge of a node, and routes the edge into it.
    fn place_row(
        &self,
        node: usize,
        is_below: &[bool],
        trunks: &[f64],
        skyline: &mut Skyline,
        placed: &mut Placed,
    ) {
        let caller = self.caller(node);
        let middle = match caller {
            Some(caller) if caller + 1 == node && !is_below[caller] => {
                placed.boxes[caller].center().y
            }
            _ => self.highest_row(node, is_below, trunks, skyline, placed),
        };
        let rect = &mut placed.boxes[node];
        rect.y = middle - rect.height / 2.0;
        let rect = *rect;

        if let Some((caller, edge)) = caller.zip(self.edges[node]) {
            placed.arrows[edge] =
                self.route(node, placed.boxes[caller], rect, trunks[caller], is_below);
            skyline.add(trunks[caller].min(rect.x) - STUB / 2.0, rect.x, middle);
        }

        // Later nodes of a cluster stay below its title.
        let lowest = rect.bottom() + self.margins[node];
        let Some(cluster) = self.cluster(node) else {
            return skyline.add(rect.x - PADDING, rect.right() + PADDING / 2.0, lowest);
        };
        let (members, frame) = (&self.members[cluster], placed.clusters[cluster]);
        if members[0] == node {
            skyline.add(frame.x, frame.right(), rect.y - ROW_GAP);
        }
        skyline.add(rect.x, rect.right() + PADDING / 2.0, lowest);

        if members.last() == Some(&node) {
            let rects = || members.iter().map(|member| &placed.boxes[*member]);
            let top = rects().map(|rect| rect.y).fold(f64::INFINITY, f64::min)
                - self.title_height(cluster);
            let bottom = rects().map(Rect::bottom).fold(f64::NEG_INFINITY, f64::max) + PADDING;

            placed.clusters[cluster] = Rect { y: top, height: bottom - top, ..frame };
            skyline.add(frame.x - PADDING / 2.0, frame.right() + PADDING / 2.0, bottom);
        }
    }

    fn title_height(&self, cluster: usize) -> f64 {
        self.graph.clusters[cluster].title.height + PADDING
    }

    /// Returns the highest centre line that has room for a node, and for the first callees beside it.
    fn highest_row(
        &self,
        first: usize,
        is_below: &[bool],
        trunks: &[f64],
        skyline: &Skyline,
        placed: &Placed,
    ) -> f64 {
        let mut middle = f64::NEG_INFINITY;

        for node in first.. {
            let (rect, caller) = (placed.boxes[node], self.caller(node));
            let is_chained = caller.is_some_and(|caller| self.is_chained(caller, is_below));
            let gap = if is_chained { CHAIN_GAP } else { ROW_GAP };
            middle = middle.max(skyline.bottom(rect.x, rect.right()) + gap + rect.height / 2.0);

            // A cluster that begins in this row needs room for its title.
            if let Some(cluster) =
                self.cluster(node).filter(|cluster| self.members[*cluster][0] >= first)
            {
                let frame = placed.clusters[cluster];
                let top = skyline.bottom(frame.x, frame.right()) + ROW_GAP;
                middle = middle.max(top + self.title_height(cluster) + rect.height / 2.0);
            }

            if let Some(caller) = caller.filter(|_| !is_chained) {
                let left =
                    if node == first { trunks[caller] } else { placed.boxes[caller].right() };
                let label = self.label(node).map_or(0.0, |label| label.height);
                middle = middle.max(skyline.bottom(left, rect.x) + 2.0 * ROW_GAP + label);
            }

            if self.callees[node].is_empty() || is_below[node] {
                break;
            }
        }
        middle
    }

    /// Routes the edge into a node, with its label above the last part.
    fn route(
        &self,
        node: usize,
        from: Rect,
        to: Rect,
        trunk: f64,
        is_below: &[bool],
    ) -> PlacedEdge {
        let caller = self.caller(node).unwrap_or(node);
        let (start, end) =
            (Point { x: from.right(), y: from.center().y }, Point { x: to.x, y: to.center().y });
        let corner = Point { x: trunk, y: end.y };

        let points = if self.is_chained(caller, is_below) {
            let x = from.x + from.width.min(to.width) / 2.0;
            vec![Point { x, y: from.bottom() }, Point { x, y: to.y }]
        } else if is_below[caller] {
            vec![Point { x: trunk, y: from.bottom() }, corner, end]
        } else if caller + 1 == node {
            vec![start, end]
        } else {
            vec![start, Point { x: trunk, y: start.y }, corner, end]
        };

        let label = self.label(node).map(|Size { width, height }| Rect {
            x: to.x - PADDING - STUB / 2.0 - width,
            y: end.y - height - 2.0,
            width,
            height,
        });
        PlacedEdge { points, label }
    }
}
