//! Lays out a call tree within a given width, with siblings from top to bottom in input order.
//!
//! The layered engine reorders nodes to reduce crossings, and grows with the depth of the calls. Here
//! the order is meaningful, and the width is that of a column of text. Each subtree is a rectangle, in
//! which the children stand either beside their parent or indented below it, as in an outline. Dynamic
//! programming over the subtrees and their possible left edges finds the lowest drawing that fits.
//!
//! A node's first incoming edge from an earlier node is its tree edge. A cluster holds consecutive
//! siblings with their subtrees.

mod route;

use super::geometry::{Placed, Point, Rect, Size, SizedGraph};
use super::{Layout, LayoutError, validate};
use crate::graph::annotations::CallTree;

/// Gaps in points: between siblings, and between a node and its only child straight below it.
const SIBLING_GAP: f64 = 8.0;
const CHAIN_GAP: f64 = 17.0;
/// Gap between a node and the children beside it, in points.
const BESIDE_GAP: f64 = 28.0;
const INDENT: f64 = CallTree::INDENT;
const PADDING: f64 = CallTree::FRAME_PADDING;
/// Number of left edges for which a subtree is evaluated; about 3 points apart in a book's column.
const POSITIONS: usize = 256;
/// Cost of a point beyond the width, in points of height: fitting always comes first.
const OVERFLOW_COST: f64 = 1_000.0;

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

        let mut tree = Tree::new(&graph, self.inner_width());
        tree.compute_costs();
        tree.choose_arrangements();
        let mut placed = tree.place();
        placed.arrows = route::edges(&tree, &placed);

        if self.is_inverted {
            placed.arrows.iter_mut().for_each(|edge| edge.points.reverse());
        }
        placed.normalize();
        Ok(placed)
    }
}

/// The position of the children of a block.
#[derive(Clone, Copy, Default, PartialEq)]
enum Arrangement {
    /// In a frame, below its title.
    #[default]
    Inside,
    Beside,
    Indented,
    /// The only child of an only child, straight below it.
    Chained,
}

/// A node or a frame, with everything below or inside it.
#[derive(Clone, Default)]
struct Block {
    /// The node; none for a frame and for the whole drawing.
    node: Option<usize>,
    parent: usize,
    children: Vec<usize>,
    /// Size of the node or of the frame's title.
    head: Size,
    /// Size of the label of the tree edge, which stands above the node.
    caption: Size,
    /// Width of the labels of the other edges at this node; none if it has no such edge.
    side_labels: Option<f64>,
    /// Width of the padding of the frames around it, on its right.
    padding: f64,
    /// Its least cost at each position.
    costs: Vec<f64>,
    arrangement: Arrangement,
    bounds: Rect,
}

struct Tree<'a> {
    graph: &'a SizedGraph,
    /// The width that nodes and frames may take, in points.
    width: f64,
    /// Distance between the edges on the right, in points.
    lane: f64,
    /// Block 0 is the whole drawing, and a parent precedes its children.
    blocks: Vec<Block>,
    node_blocks: Vec<usize>,
    frame_blocks: Vec<Option<usize>>,
    /// The tree edge into each node.
    edge_in: Vec<Option<usize>>,
}

impl<'a> Tree<'a> {
    fn new(graph: &'a SizedGraph, width: f64) -> Tree<'a> {
        let mut tree = Tree {
            graph,
            width,
            lane: 0.0,
            blocks: vec![Block::default()],
            node_blocks: Vec::new(),
            frame_blocks: vec![None; graph.clusters.len()],
            edge_in: vec![None; graph.boxes.len()],
        };
        for (index, edge) in graph.arrows.iter().enumerate().filter(|(_, edge)| edge.from < edge.to)
        {
            tree.edge_in[edge.to].get_or_insert(index);
        }
        (0..graph.boxes.len()).for_each(|node| tree.add_node(node));

        for index in tree.side_edges() {
            let edge = &graph.arrows[index];
            let label = edge.label.map_or(0.0, |label| label.width + route::STUB);
            *tree.blocks[tree.node_blocks[edge.from]].side_labels.get_or_insert(0.0) += label;
            tree.blocks[tree.node_blocks[edge.to]].side_labels.get_or_insert(0.0);
        }
        route::reserve_lanes(&mut tree);
        tree.width = tree.width.max(INDENT);
        tree
    }

    /// Returns the edges that are not part of the tree.
    fn side_edges(&self) -> Vec<usize> {
        let edges = &self.graph.arrows;
        (0..edges.len()).filter(|index| self.edge_in[edges[*index].to] != Some(*index)).collect()
    }

    /// Adds the block of a node, and those of the frames between it and its parent.
    fn add_node(&mut self, node: usize) {
        let graph = self.graph;
        let edge = self.edge_in[node].map(|index| &graph.arrows[index]);
        let inherited = edge.map(|edge| graph.clusters_of(edge.from)).unwrap_or_default();
        let mut parent = edge.map_or(0, |edge| self.node_blocks[edge.from]);

        for frame in graph.clusters_of(node).into_iter().rev().skip(inherited.len()) {
            let title = graph.clusters[frame].title;
            let head = Size { width: title.width + PADDING, height: title.height + PADDING };
            let block = Block { parent, head, padding: PADDING, ..Block::default() };
            parent = self.frame_blocks[frame].unwrap_or_else(|| self.add(block));
            self.frame_blocks[frame] = Some(parent);
        }

        let caption = edge.and_then(|edge| edge.label).unwrap_or_default();
        let head = graph.boxes[node].size;
        let block = self.add(Block { node: Some(node), parent, head, caption, ..Block::default() });
        self.node_blocks.push(block);
    }

    fn add(&mut self, mut block: Block) -> usize {
        let index = self.blocks.len();
        block.padding += self.blocks[block.parent].padding;
        self.blocks[block.parent].children.push(index);
        self.blocks.push(block);
        index
    }

    fn arrangements(&self, block: &Block) -> Vec<Arrangement> {
        if block.node.is_none() {
            return vec![Arrangement::Inside];
        }
        let is_chain = self.blocks[block.parent].children.len() == 1
            && matches!(block.children[..], [only] if self.blocks[only].node.is_some());
        let below = if is_chain { Arrangement::Chained } else { Arrangement::Indented };

        // Other edges attach on the right, which must stay free for them.
        if block.side_labels.is_some() { vec![below] } else { vec![below, Arrangement::Beside] }
    }

    /// Returns the corner of a block's children, relative to its own.
    fn offset(&self, block: &Block, arrangement: Arrangement) -> Point {
        let bottom = block.caption.height + block.head.height;
        match arrangement {
            Arrangement::Inside => Point { x: block.padding.min(PADDING), y: bottom },
            Arrangement::Beside => {
                // A caption that reached over the children would seem to be theirs.
                let x = (block.head.width + BESIDE_GAP)
                    .max(block.caption.width + route::CAPTION_INDENT);
                Point { x, y: block.caption.height }
            }
            Arrangement::Indented => Point { x: INDENT, y: bottom + SIBLING_GAP },
            Arrangement::Chained => {
                let caption = self.blocks[block.children[0]].caption.height;
                Point { x: 0.0, y: bottom + (CHAIN_GAP - caption).max(SIBLING_GAP) }
            }
        }
    }

    /// Returns the best arrangement of a block whose left edge is at `x`, and its cost.
    fn best(&self, block: &Block, x: f64) -> (Arrangement, f64) {
        let overflow = (x + block.own_width() + block.padding - self.width).max(0.0);
        let mut best = (Arrangement::Indented, f64::INFINITY);
        for arrangement in self.arrangements(block) {
            let offset = self.offset(block, arrangement);
            let position = ((x + offset.x) / self.width * POSITIONS as f64 - 1e-6).ceil() as usize;
            let children = block.children.iter().map(|child| &self.blocks[*child]);
            let stacked: f64 =
                children.map(|child| child.costs[position.min(POSITIONS)] + SIBLING_GAP).sum();

            let height =
                (offset.y + stacked - SIBLING_GAP).max(block.caption.height + block.head.height);
            let cost = height + OVERFLOW_COST * overflow;
            if cost < best.1 {
                best = (arrangement, cost);
            }
        }
        best
    }

    fn compute_costs(&mut self) {
        let step = self.width / POSITIONS as f64;
        for index in (0..self.blocks.len()).rev() {
            let cost = |position| self.best(&self.blocks[index], step * position as f64).1;
            self.blocks[index].costs = (0..=POSITIONS).map(cost).collect();
        }
    }

    /// Sets the arrangement and the left edge of each block from the top down, and then its size.
    fn choose_arrangements(&mut self) {
        for index in 1..self.blocks.len() {
            let parent = &self.blocks[self.blocks[index].parent];
            let x = parent.bounds.x + self.offset(parent, parent.arrangement).x;
            self.blocks[index].arrangement = self.best(&self.blocks[index], x).0;
            self.blocks[index].bounds.x = x;
        }

        for index in (0..self.blocks.len()).rev() {
            let block = &self.blocks[index];
            let offset = self.offset(block, block.arrangement);
            let (mut width, mut height) = (block.own_width(), offset.y - SIBLING_GAP);
            for child in block.children.iter().map(|child| self.blocks[*child].bounds) {
                width = width.max(offset.x + child.width);
                height += SIBLING_GAP + child.height;
            }

            let padding = if block.node.is_none() { PADDING } else { 0.0 };
            let height = height.max(block.caption.height + block.head.height) + padding;
            self.blocks[index].bounds = Rect { width: width + padding, height, ..block.bounds };
        }
    }

    /// Stacks the children of each block, and returns the rectangles of the nodes and frames.
    fn place(&mut self) -> Placed {
        for index in 0..self.blocks.len() {
            let block = &self.blocks[index];
            let mut y = block.bounds.y + self.offset(block, block.arrangement).y;
            for child in block.children.clone() {
                self.blocks[child].bounds.y = y;
                y += self.blocks[child].bounds.height + SIBLING_GAP;
            }
        }

        let node = |index: &usize| {
            let Block { bounds, head, caption, .. } = &self.blocks[*index];
            Rect {
                x: bounds.x,
                y: bounds.y + caption.height,
                width: head.width,
                height: head.height,
            }
        };
        let frame = |index: &Option<usize>| {
            index.map(|index| self.blocks[index].bounds).unwrap_or_default()
        };
        Placed {
            boxes: self.node_blocks.iter().map(node).collect(),
            clusters: self.frame_blocks.iter().map(frame).collect(),
            ..Placed::default()
        }
    }
}

impl Block {
    /// Returns the width of the node or title with its labels, without the children.
    fn own_width(&self) -> f64 {
        (self.head.width + self.side_labels.unwrap_or(0.0))
            .max(self.caption.width + route::CAPTION_INDENT)
    }
}
