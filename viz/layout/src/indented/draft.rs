//! Places the nodes, frames and tree edges of an indented tree, once it is decided whose callees stand beside them.

use super::{BRANCH, CAPTION_INDENT, IndentedTree, PADDING, ROW_GAP, STUB};
use crate::geometry::{Placed, PlacedEdge, Point, Rect, Size};

/// The length of the edge to a callee straight below its caller, in points.
const CHAIN_GAP: f64 = 17.0;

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

/// One layout of a tree, while it is built.
pub(super) struct Draft<'a> {
    tree: &'a IndentedTree<'a>,
    /// By node: whether its callees stand below it, and the x at which the edges to them run down.
    is_below: &'a [bool],
    trunks: Vec<f64>,
    skyline: Skyline,
    placed: Placed,
}

impl Draft<'_> {
    pub(super) fn place(tree: &IndentedTree<'_>, is_below: &[bool]) -> Placed {
        let rect = |size: Size| Rect { width: size.width, height: size.height, ..Rect::default() };
        let placed = Placed {
            nodes: tree.graph.nodes.iter().map(|node| rect(node.size)).collect(),
            clusters: vec![Rect::default(); tree.members.len()],
            edges: vec![PlacedEdge::default(); tree.graph.edges.len()],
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

        // The labels of the edges to the lanes come later, and need their room.
        for (node, rect) in draft.placed.nodes.iter().enumerate() {
            draft.placed.size.width = draft.placed.size.width.max(rect.x + tree.extent(node));
        }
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
            let x = start + padding;
            self.placed.nodes[node].x = x;
            self.trunks[node] =
                x + STUB + if self.is_below[node] { 0.0 } else { tree.column_width(node) };

            let (mut left, mut right) = (start + padding, x + tree.extent(node));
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
        if self.is_straight_below(node) {
            return self.placed.nodes[caller].x;
        }
        self.trunks[caller] + BRANCH
    }

    fn is_straight_below(&self, node: usize) -> bool {
        self.tree.is_chained(node) && self.tree.caller(node).is_some_and(|it| self.is_below[it])
    }

    /// Returns the right end of what a node needs in its rows. The way to a lane leads out of the drawing.
    fn right_end(&self, node: usize) -> f64 {
        match self.tree.side_labels[node] {
            Some(_) => f64::INFINITY,
            None => self.placed.nodes[node].x + self.tree.extent(node),
        }
    }

    /// Sets the top edge of a node, routes the edge into it, and extends its frames.
    fn place_row(&mut self, node: usize) {
        let (tree, caller) = (self.tree, self.tree.caller(node));
        let line = match caller {
            Some(caller) if caller + 1 == node && !self.is_below[caller] => self.line(caller),
            _ => self.highest_line(node),
        };
        self.placed.nodes[node].y = line - tree.anchor(node);
        let rect = self.placed.nodes[node];

        if let Some((caller, edge)) = caller.zip(tree.edges[node]) {
            self.placed.edges[edge] = self.route(caller, node);
            self.skyline.add(rect.x.min(self.trunks[caller] - STUB / 2.0), rect.x, line);
        }
        let lowest = rect.bottom();
        self.skyline.add(rect.x - PADDING / 2.0, self.right_end(node) + PADDING / 2.0, lowest);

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
        self.placed.nodes[node].y + self.tree.anchor(node)
    }

    /// Returns the highest line that has room for a node, and for the first callees beside it.
    fn highest_line(&self, first: usize) -> f64 {
        let Draft { tree, skyline, placed, .. } = self;
        let mut line = f64::NEG_INFINITY;

        // Each tree begins below the previous one, so that their rows do not mix.
        if tree.caller(first).is_none() && !tree.callees[first].is_empty() {
            line = skyline.bottom(f64::NEG_INFINITY, f64::INFINITY) + ROW_GAP + tree.ascent(first);
        }

        if let Some(caller) = tree.caller(first).filter(|_| self.is_straight_below(first)) {
            line = placed.nodes[caller].bottom() + CHAIN_GAP + tree.anchor(first);
        }

        for node in first.. {
            let rect = placed.nodes[node];
            let left = match tree.caller(node) {
                None => rect.x,
                Some(caller) if node == first => self.trunks[caller].min(rect.x),
                Some(caller) => placed.nodes[caller].right(),
            };
            let mut above = ROW_GAP + tree.ascent(node);
            line = line.max(skyline.bottom(left, self.right_end(node)) + above);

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

    /// Routes the edge into a node, with its label above the last part or above a step.
    fn route(&self, caller: usize, node: usize) -> PlacedEdge {
        let (from, trunk) = (self.placed.nodes[caller], self.trunks[caller]);
        let start = Point { x: from.right(), y: self.line(caller) };
        let end = Point { x: self.placed.nodes[node].x, y: self.line(node) };
        let corner = Point { x: trunk, y: end.y };
        let head = self.placed.nodes[node];

        let points = if self.is_straight_below(node) {
            vec![Point { x: trunk, y: from.bottom() }, Point { x: trunk, y: head.y }]
        } else if self.is_below[caller] {
            vec![Point { x: trunk, y: from.bottom() }, corner, end]
        } else if caller + 1 == node {
            vec![start, end]
        } else {
            vec![start, Point { x: trunk, y: start.y }, corner, end]
        };

        let label = self.tree.label(node).map(|Size { width, height }| {
            // Its background must not cover the border of the node.
            let indent = if self.is_straight_below(node) { CAPTION_INDENT } else { 0.0 };
            Rect { x: head.x + indent, y: head.y - height - 1.0, width, height }
        });
        PlacedEdge { points, label }
    }
}
