//! Places the nodes and frames of a tree whose columns are known.
//!
//! This is the tidy tree of Reingold and Tilford (1981). From the leaves up, each subtree has a contour: its
//! top and bottom in every column. Siblings are pushed together until their contours touch, and their caller
//! stands at their middle. A frame makes the contour of its members a rectangle. An edge that skips a column
//! has a lane in it, like the dummy node of a layered layout, so it crosses no node.

use std::collections::BTreeMap;

use super::grid::ColumnGrid;
use super::tree::Tree;
use super::{FRAME_PADDING, LABEL_INDENT};
use crate::geometry::{Placed, PlacedEdge, Rect, Size};

/// The gaps between siblings, between the callees of two siblings, and between two trees, in points.
const SIBLING_GAP: f64 = 10.0;
const COUSIN_GAP: f64 = 14.0;
const TREE_GAP: f64 = 26.0;
/// The length of the edge to a callee below its caller, in points.
const STACK_GAP: f64 = 14.0;
/// What such a stack adds to the gaps above and below it, in points. Its nodes are then closer than siblings.
const STACK_MARGIN: f64 = 11.0;
/// The gap between a label and the node or lane below it, in points.
const LABEL_GAP: f64 = 1.0;
/// A caller moves this far from the middle of its callees for a straight edge to one of them, in points.
const SNAP_DISTANCE: f64 = 12.0;

/// A layout whose edges have no points yet.
pub(super) struct RowDraft {
    pub(super) placed: Placed,
    /// By edge: the y at which it passes the columns between its ends.
    pub(super) lanes: Vec<f64>,
    /// By column: its left side and its width, in points.
    pub(super) lefts: Vec<f64>,
    pub(super) widths: Vec<f64>,
}

/// A range of y.
#[derive(Clone, Copy, Default)]
struct Extent {
    top: f64,
    bottom: f64,
}

impl Extent {
    fn union(self, other: Extent) -> Extent {
        Extent { top: self.top.min(other.top), bottom: self.bottom.max(other.bottom) }
    }

    fn moved(self, distance: f64) -> Extent {
        Extent { top: self.top + distance, bottom: self.bottom + distance }
    }
}

/// The extent of a subtree in each of its columns.
#[derive(Default)]
struct Contour(BTreeMap<usize, Extent>);

impl Contour {
    fn add(&mut self, column: usize, extent: Extent) {
        self.0.entry(column).and_modify(|own| *own = own.union(extent)).or_insert(extent);
    }

    fn add_all(&mut self, other: &Contour, distance: f64) {
        other.0.iter().for_each(|(column, extent)| self.add(*column, extent.moved(distance)));
    }

    /// Returns how far `lower` must move down to clear this. `first_gap` is the gap in its first column.
    fn distance_to(&self, lower: &Contour, first_gap: f64) -> f64 {
        let mut distance = None::<f64>;
        for (index, (column, extent)) in lower.0.iter().enumerate() {
            let Some(upper) = self.0.get(column) else { continue };
            let gap = if index == 0 { first_gap } else { first_gap.max(COUSIN_GAP) };
            let needed = upper.bottom + gap - extent.top;
            distance = Some(distance.map_or(needed, |known| known.max(needed)));
        }
        distance.unwrap_or(0.0)
    }
}

/// What has a y relative to a caller.
#[derive(Clone, Copy)]
enum RowPart {
    Node(usize),
    /// The lane of a further edge into a node.
    Lane(usize),
    Frame(usize),
}

/// One of the siblings below a caller.
struct Sibling {
    part: RowPart,
    contour: Contour,
    /// The frames around it that do not hold the caller, outermost first.
    frames: Vec<usize>,
}

/// Some siblings with their frames, each with its y.
#[derive(Default)]
struct RowBlock {
    contour: Contour,
    parts: Vec<(RowPart, f64)>,
}

struct Stacker<'a> {
    tree: &'a Tree<'a>,
    grid: &'a ColumnGrid,
    /// By node, relative to the line of its edges: the contour of its subtree until its caller takes that, and
    /// the parts directly below it.
    contours: Vec<Contour>,
    parts: Vec<Vec<(RowPart, f64)>>,
    /// By frame, in points.
    frame_heights: Vec<f64>,
}

/// Places all nodes, frames and labels.
pub(super) fn place(tree: &Tree<'_>, grid: &ColumnGrid) -> RowDraft {
    let count = tree.graph.nodes.len();
    let mut stacker = Stacker {
        tree,
        grid,
        contours: (0..count).map(|_| Contour::default()).collect(),
        parts: vec![Vec::new(); count],
        frame_heights: vec![0.0; tree.graph.clusters.len()],
    };

    // In pre-order, the callees of a node come after it.
    (0..count).rev().for_each(|node| stacker.add_subtree(node));
    let roots = (0..count).filter(|node| tree.caller(*node).is_none());
    let mut roots = Vec::from_iter(roots.map(|root| stacker.take_subtree(root)));
    let forest = stacker.stack(&mut roots, 0, TREE_GAP);

    let mut draft = RowDraft::new(tree, grid);
    stacker.set_parts(&mut draft, &forest.parts, 0.0);
    for node in 0..count {
        let line = draft.placed.nodes[node].y + tree.anchor(node);
        stacker.set_parts(&mut draft, &stacker.parts[node], line);
    }

    draft.raise_outcomes(tree, grid);
    draft
}

impl Stacker<'_> {
    /// Finds the contour of a node with all below it.
    fn add_subtree(&mut self, node: usize) {
        let (tree, column) = (self.tree, self.grid.columns[node]);
        let caption = tree.caption(node).map_or(0.0, |label| label.height + LABEL_GAP);
        let mut own = Extent {
            top: -tree.anchor(node) - caption,
            bottom: tree.graph.nodes[node].size.height - tree.anchor(node),
        };

        let mut callees = self.callees(node);
        let block = self.stack(&mut callees, 0, SIBLING_GAP);
        let distance = match block.contour.0.get(&column) {
            Some(below) => {
                // A label stands beside the edge, which is then long enough.
                let callee = tree.graph.edges[tree.out_edges[node][0]].to;
                let gap =
                    if tree.caption(callee).is_some() { SIBLING_GAP / 2.0 } else { STACK_GAP };
                let distance = own.bottom + gap - below.top;

                if tree.caller(node).is_some_and(|caller| self.grid.columns[caller] < column) {
                    own.top -= STACK_MARGIN;
                    own.bottom = below.bottom + distance + STACK_MARGIN;
                }
                distance
            }
            None => -middle(&block),
        };

        self.contours[node].add(column, own);
        self.contours[node].add_all(&block.contour, distance);
        self.parts[node] = block.parts.into_iter().map(|(part, y)| (part, y + distance)).collect();
    }

    /// Returns the subtrees below a node, and the lanes of its further edges.
    fn callees(&mut self, node: usize) -> Vec<Sibling> {
        let (tree, first) = (self.tree, self.grid.columns[node] + 1);

        let mut siblings = Vec::new();
        for index in tree.out_edges[node].iter().copied() {
            let edge = &tree.graph.edges[index];
            let skipped = first..self.grid.columns[edge.to];

            let mut sibling = if tree.is_tree_edge(index) {
                self.take_subtree(edge.to)
            } else if edge.hints.constraint && !skipped.is_empty() {
                let mut contour = Contour::default();
                let label = edge.label.map_or(0.0, |label| label.height + LABEL_GAP);
                contour.add(first, Extent { top: -label, bottom: 0.0 });
                Sibling { part: RowPart::Lane(index), contour, frames: Vec::new() }
            } else {
                continue;
            };
            skipped.for_each(|column| sibling.contour.add(column, Extent::default()));
            siblings.push(sibling);
        }

        // A lane between two members of a frame runs through that.
        for at in 1..siblings.len() {
            let next = siblings[at..].iter().find(|it| matches!(it.part, RowPart::Node(_)));
            if let (RowPart::Lane(_), Some(next)) = (siblings[at].part, next) {
                let common = siblings[at - 1].frames.iter().zip(&next.frames);
                siblings[at].frames = common.take_while(|(a, b)| a == b).map(|it| *it.0).collect();
            }
        }
        siblings
    }

    fn take_subtree(&mut self, node: usize) -> Sibling {
        Sibling {
            part: RowPart::Node(node),
            contour: std::mem::take(&mut self.contours[node]),
            frames: self.tree.frames[node][self.tree.shared_frames(node)..].to_vec(),
        }
    }

    /// Pushes together some siblings that share their first `depth` frames.
    fn stack(&mut self, siblings: &mut [Sibling], depth: usize, gap: f64) -> RowBlock {
        let frame = |sibling: &Sibling| sibling.frames.get(depth).copied();

        let mut all = RowBlock::default();
        for run in siblings.chunk_by_mut(|a, b| frame(a).is_some() && frame(a) == frame(b)) {
            let block = match frame(&run[0]) {
                Some(frame) => {
                    let members = self.stack(run, depth + 1, gap);
                    self.enclose(members, frame)
                }
                None => RowBlock {
                    contour: std::mem::take(&mut run[0].contour),
                    parts: vec![(run[0].part, 0.0)],
                },
            };

            let distance = all.contour.distance_to(&block.contour, gap);
            all.contour.add_all(&block.contour, distance);
            all.parts.extend(block.parts.into_iter().map(|(part, y)| (part, y + distance)));
        }
        all
    }

    /// Puts a frame around all that a block has in the columns of that frame.
    fn enclose(&mut self, mut block: RowBlock, frame: usize) -> RowBlock {
        let columns = self.grid.frame_columns[frame].clone();
        let inner = block.contour.0.range(columns.clone()).map(|(_, extent)| *extent);
        let inner = inner.reduce(Extent::union).unwrap_or_default();

        let title = self.tree.graph.clusters[frame].title.height;
        let outer =
            Extent { top: inner.top - title - FRAME_PADDING, bottom: inner.bottom + FRAME_PADDING };
        columns.for_each(|column| block.contour.add(column, outer));

        self.frame_heights[frame] = outer.bottom - outer.top;
        block.parts.push((RowPart::Frame(frame), outer.top));
        block
    }

    /// Sets the positions of some parts, whose caller has its edges at the y `line`.
    fn set_parts(&self, draft: &mut RowDraft, parts: &[(RowPart, f64)], line: f64) {
        let (tree, grid) = (self.tree, self.grid);

        for (part, offset) in parts.iter().copied() {
            let y = line + offset;
            match part {
                RowPart::Node(node) => {
                    let top = y - tree.anchor(node);
                    draft.placed.nodes[node].y = top;

                    let Some(edge) = tree.tree_edges[node] else { continue };
                    let (tail, column) = (tree.graph.edges[edge].from, grid.columns[node]);
                    draft.lanes[edge] = y;
                    draft.set_label(tree, edge, (column, top), grid.columns[tail] == column);
                }
                RowPart::Lane(edge) => {
                    let column = grid.columns[tree.graph.edges[edge].from] + 1;
                    draft.lanes[edge] = y;
                    draft.set_label(tree, edge, (column, y), false);
                }
                RowPart::Frame(frame) => {
                    let (first, last) = grid.frame_columns[frame].clone().into_inner();
                    let x = draft.lefts[first] - grid.frame_margins[frame].0;
                    let right =
                        draft.lefts[last] + draft.widths[last] + grid.frame_margins[frame].1;
                    draft.placed.clusters[frame] =
                        Rect { x, y, width: right - x, height: self.frame_heights[frame] };
                }
            }
        }
    }
}

/// Returns the y at which the caller of a block has its edges.
fn middle(block: &RowBlock) -> f64 {
    let callees = block.parts.iter().filter(|(part, _)| !matches!(part, RowPart::Frame(_)));
    let lines = Vec::from_iter(callees.map(|(_, y)| *y));
    let Some((first, last)) = lines.first().zip(lines.last()) else { return 0.0 };

    let middle = first.midpoint(*last);
    let inner = lines.iter().copied().filter(|y| y > first && y < last);
    let nearest = inner.min_by(|a, b| (a - middle).abs().total_cmp(&(b - middle).abs()));
    nearest.filter(|y| (y - middle).abs() <= SNAP_DISTANCE).unwrap_or(middle)
}

impl RowDraft {
    /// Returns a layout in which each node has its x.
    fn new(tree: &Tree<'_>, grid: &ColumnGrid) -> RowDraft {
        let graph = tree.graph;
        let mut widths = vec![0.0_f64; grid.column_count()];
        for (node, column) in graph.nodes.iter().zip(&grid.columns) {
            widths[*column] = widths[*column].max(node.size.width);
        }

        let (mut lefts, mut x) = (Vec::new(), 0.0);
        for (margins, width) in grid.margins.iter().zip(&widths) {
            lefts.push(x + margins.left);
            x += margins.left + width + margins.right + margins.channel;
        }

        let nodes = graph.nodes.iter().zip(&grid.columns).map(|(node, column)| {
            let Size { width, height } = node.size;
            Rect { x: lefts[*column], y: 0.0, width, height }
        });
        let placed = Placed {
            nodes: nodes.collect(),
            clusters: vec![Rect::default(); graph.clusters.len()],
            edges: vec![PlacedEdge::default(); graph.edges.len()],
            size: Size::default(),
        };
        RowDraft { placed, lanes: vec![0.0; graph.edges.len()], lefts, widths }
    }

    /// Puts the label of an edge into a column, above a y.
    fn set_label(&mut self, tree: &Tree<'_>, edge: usize, at: (usize, f64), is_stacked: bool) {
        let Some(Size { width, height }) = tree.graph.edges[edge].label else { return };
        let (column, bottom) = at;

        let indent = if is_stacked { LABEL_INDENT } else { (self.widths[column] - width) / 2.0 };
        let (x, y) = (self.lefts[column] + indent, bottom - LABEL_GAP - height);
        self.placed.edges[edge].label = Some(Rect { x, y, width, height });
    }

    /// Moves each leaf that earlier nodes lead to as well up to the middle of them, as far as it has room.
    fn raise_outcomes(&mut self, tree: &Tree<'_>, grid: &ColumnGrid) {
        let mut tails = vec![Vec::new(); tree.graph.nodes.len()];
        for edge in tree.graph.edges.iter().filter(|edge| edge.hints.constraint) {
            tails[edge.to].push(edge.from);
        }

        for (node, tails) in tails.iter().enumerate().filter(|(_, tails)| tails.len() > 1) {
            let is_free = tree.out_edges[node].is_empty()
                && tree.caption(node).is_none()
                && tails.iter().all(|tail| grid.columns[*tail] < grid.columns[node]);
            if !is_free {
                continue;
            }

            let lines = tails.iter().map(|tail| self.placed.nodes[*tail].y + tree.anchor(*tail));
            let wanted = lines.sum::<f64>() / tails.len() as f64 - tree.anchor(node);
            let highest = self.bottom_above(tree, grid, node) + COUSIN_GAP;

            let rect = &mut self.placed.nodes[node];
            rect.y = rect.y.min(wanted.max(highest));
        }
    }

    /// Returns the bottom of the nearest node, frame, title or lane above a node.
    fn bottom_above(&self, tree: &Tree<'_>, grid: &ColumnGrid, node: usize) -> f64 {
        let column = grid.columns[node];
        let mut bottoms = Vec::new();

        let others = self.placed.nodes.iter().zip(&grid.columns);
        bottoms.extend(others.filter(|(_, own)| **own == column).map(|(rect, _)| rect.bottom()));

        for (frame, rect) in self.placed.clusters.iter().enumerate() {
            if grid.frame_columns[frame].contains(&column) {
                bottoms.extend([rect.y + tree.graph.clusters[frame].title.height, rect.bottom()]);
            }
        }
        for (edge, lane) in tree.graph.edges.iter().zip(&self.lanes) {
            let skipped = grid.columns[edge.from] + 1..grid.columns[edge.to];
            bottoms.extend((edge.hints.constraint && skipped.contains(&column)).then_some(*lane));
        }

        let top = self.placed.nodes[node].y;
        bottoms.into_iter().filter(|bottom| *bottom <= top).fold(f64::NEG_INFINITY, f64::max)
    }
}
