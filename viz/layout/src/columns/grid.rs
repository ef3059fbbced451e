//! Gives each node its column, and each gap between two columns its width.
//!
//! A column is the longest path to a node in a graph of constraints, as in the layering of Sugiyama, Tagawa
//! and Toda (1981). A tree is often deeper than a page is wide. So at first every only callee stands below
//! its caller, and then each moves to the next column if that adds no column beyond the limit. The deepest
//! move first: a stack near the root shortens every branch, so the fewest stacks remain.

use std::ops::RangeInclusive;

use petgraph::algo::{has_path_connecting, toposort};
use petgraph::graph::{DiGraph, NodeIndex};
use petgraph::visit::EdgeRef as _;

use super::FRAME_PADDING;
use super::tree::Tree;
use crate::geometry::{EdgeHints, SizedGraph};

/// Maximum number of edges for the searches, whose time grows with their square. A larger tree keeps all its
/// stacks, and its further edges are routed around it.
const MAX_SEARCHED: usize = 600;
/// The straight end of an edge, in points. It holds the arrowhead.
const HEAD_STUB: f64 = 9.0;
/// The width in which a single edge bends, what each further edge of a fan adds, and the most, in points.
const MIN_CHANNEL: f64 = 20.0;
const CHANNEL_PER_EDGE: f64 = 4.0;
const MAX_CHANNEL: f64 = 52.0;

/// The columns of a tree.
pub struct ColumnGrid {
    /// By node.
    pub columns: Vec<usize>,
    /// By frame: its columns, and how far it extends beyond them on the left and on the right, in points.
    pub frame_columns: Vec<RangeInclusive<usize>>,
    pub(super) frame_margins: Vec<(f64, f64)>,
    /// By column.
    pub(super) margins: Vec<Margins>,
}

/// The room on the two sides of a column, in points.
#[derive(Clone, Copy, Default)]
pub(super) struct Margins {
    /// Edges run straight through these: past the borders of frames, and into their arrowheads.
    pub(super) left: f64,
    pub(super) right: f64,
    /// The width after the right margin, in which the edges to the next column bend.
    pub(super) channel: f64,
}

/// Why one element of a layout stands no further left than another.
#[derive(Clone, Copy)]
enum Rule {
    Edge(usize),
    /// A frame ends in the column of a member, or after that.
    Member,
    /// A callee stands to the right of a frame that it leaves.
    Exit,
}

/// The rules between the nodes, and after those the frames.
struct Constraints(DiGraph<(), Rule>);

impl Constraints {
    /// Returns the rules of the tree edges and the frames. They have no cycle.
    fn of(tree: &Tree<'_>) -> Constraints {
        let (nodes, frames) = (tree.graph.nodes.len(), tree.graph.clusters.len());
        let mut constraints = Constraints(DiGraph::new());
        (0..nodes + frames).for_each(|_| _ = constraints.0.add_node(()));

        for node in 0..nodes {
            for frame in &tree.frames[node] {
                constraints.add(node, nodes + frame, Rule::Member);
            }

            let Some(edge) = tree.tree_edges[node] else { continue };
            let caller = tree.graph.edges[edge].from;
            constraints.add(caller, node, Rule::Edge(edge));
            for frame in &tree.frames[caller][tree.shared_frames(node)..] {
                constraints.add(nodes + frame, node, Rule::Exit);
            }
        }
        constraints
    }

    fn add(&mut self, from: usize, to: usize, rule: Rule) {
        self.0.add_edge(NodeIndex::new(from), NodeIndex::new(to), rule);
    }

    fn remove_last(&mut self) {
        self.0.edge_indices().next_back().map(|last| self.0.remove_edge(last));
    }

    fn leads_to(&self, from: usize, to: usize) -> bool {
        has_path_connecting(&self.0, NodeIndex::new(from), NodeIndex::new(to), None)
    }

    /// Returns the least column of each node and frame; `None` if the rules have a cycle.
    fn columns(&self, hints: &[EdgeHints]) -> Option<Vec<usize>> {
        let mut columns = vec![0; self.0.node_count()];
        for from in toposort(&self.0, None).ok()? {
            for rule in self.0.edges(from) {
                let distance = match rule.weight() {
                    Rule::Edge(edge) => hints[*edge].min_len as usize,
                    Rule::Member => 0,
                    Rule::Exit => 1,
                };
                let to = rule.target().index();
                columns[to] = columns[to].max(columns[from.index()] + distance);
            }
        }
        Some(columns)
    }

    fn column_count(&self, hints: &[EdgeHints]) -> usize {
        self.columns(hints).into_iter().flatten().max().map_or(0, |last| last + 1)
    }
}

/// Sets the hints of the edges so that the tree has at most `max_columns`, or else as few as it can.
///
/// An edge whose head stands below its tail gets a `min_len` of 0. A further edge into a node puts that to
/// the right of its tail, and then is a `constraint`. One that is `is_optional` never adds a column.
pub fn limit_columns(graph: &mut SizedGraph, max_columns: usize, is_optional: &[bool]) {
    let tree = Tree::new(graph);
    let mut constraints = Constraints::of(&tree);

    let mut hints = Vec::new();
    for (index, edge) in graph.edges.iter().enumerate() {
        let constraint = tree.is_tree_edge(index);

        // The label of a further edge takes the place of a node.
        let min_len = match constraint {
            true => u32::from(!tree.may_stack(index)),
            false => 1 + u32::from(edge.label.is_some()),
        };
        hints.push(EdgeHints { min_len, constraint, ..EdgeHints::default() });
    }

    if hints.len() <= MAX_SEARCHED {
        add_further_edges(&tree, &mut constraints, &mut hints, (max_columns, is_optional));
        remove_stacks(&constraints, &mut hints, max_columns);
    }
    graph.edges.iter_mut().zip(hints).for_each(|(edge, hints)| edge.hints = hints);
}

/// Makes each further edge a constraint, unless it closes a cycle or is not worth a column.
fn add_further_edges(
    tree: &Tree<'_>,
    constraints: &mut Constraints,
    hints: &mut [EdgeHints],
    (max_columns, is_optional): (usize, &[bool]),
) {
    let mut further = Vec::from_iter((0..hints.len()).filter(|edge| !tree.is_tree_edge(*edge)));
    further.sort_by_key(|edge| is_optional[*edge]);

    for index in further {
        let (tail, head) = (tree.graph.edges[index].from, tree.graph.edges[index].to);
        if tree.caller(head).is_none() || constraints.leads_to(head, tail) {
            continue;
        }

        let limit = max_columns.max(constraints.column_count(hints));
        constraints.add(tail, head, Rule::Edge(index));
        if is_optional[index] && constraints.column_count(hints) > limit {
            constraints.remove_last();
        } else {
            hints[index].constraint = true;
        }
    }
}

/// Moves each callee that stands below its caller to the next column, if there is room for that.
fn remove_stacks(constraints: &Constraints, hints: &mut [EdgeHints], max_columns: usize) {
    let limit = max_columns.max(constraints.column_count(hints));
    for edge in (0..hints.len()).rev() {
        if hints[edge].min_len == 0 {
            hints[edge].min_len = 1;
            if constraints.column_count(hints) > limit {
                hints[edge].min_len = 0;
            }
        }
    }
}

impl ColumnGrid {
    /// Returns the columns that the hints of a graph's edges ask for; `None` if those contradict each other.
    pub fn of(graph: &SizedGraph) -> Option<ColumnGrid> {
        ColumnGrid::of_tree(&Tree::new(graph))
    }

    pub(super) fn of_tree(tree: &Tree<'_>) -> Option<ColumnGrid> {
        let edges = &tree.graph.edges;
        let mut constraints = Constraints::of(tree);
        for (index, edge) in edges.iter().enumerate() {
            if edge.hints.constraint && !tree.is_tree_edge(index) {
                constraints.add(edge.from, edge.to, Rule::Edge(index));
            }
        }

        let mut columns = constraints.columns(&Vec::from_iter(edges.iter().map(|it| it.hints)))?;
        let last_columns = columns.split_off(tree.graph.nodes.len());
        let mut first_columns = last_columns.clone();
        for (frames, column) in tree.frames.iter().zip(&columns) {
            frames.iter().for_each(|it| first_columns[*it] = first_columns[*it].min(*column));
        }

        let count = columns.iter().max().map_or(0, |last| last + 1);
        let mut grid = ColumnGrid {
            frame_columns: first_columns
                .into_iter()
                .zip(last_columns)
                .map(|(a, b)| a..=b)
                .collect(),
            frame_margins: vec![(FRAME_PADDING, FRAME_PADDING); tree.graph.clusters.len()],
            margins: vec![Margins::default(); count],
            columns,
        };
        grid.add_frame_margins(tree.graph);
        grid.add_channels(tree.graph);
        Some(grid)
    }

    /// Returns the number of columns.
    pub fn column_count(&self) -> usize {
        self.margins.len()
    }

    /// Returns the width of all that lies between and beside some columns, in points.
    pub fn gaps(&self, columns: RangeInclusive<usize>) -> f64 {
        let margins = &self.margins[columns];
        let all: f64 = margins.iter().map(|it| it.left + it.right + it.channel).sum();
        all - margins.last().map_or(0.0, |last| last.channel)
    }

    /// Returns the width of a frame besides that of its columns, in points.
    pub fn frame_gaps(&self, frame: usize) -> f64 {
        let (columns, (left, right)) = (&self.frame_columns[frame], self.frame_margins[frame]);
        let outer = self.margins[*columns.start()].left + self.margins[*columns.end()].right;
        self.gaps(columns.clone()) - outer + left + right
    }

    /// Lets each frame enclose the borders of its inner ones, which come after it.
    fn add_frame_margins(&mut self, graph: &SizedGraph) {
        for (frame, sized) in graph.clusters.iter().enumerate().rev() {
            let (first, last) = self.frame_columns[frame].clone().into_inner();
            let (left, right) = self.frame_margins[frame];
            self.margins[first].left = self.margins[first].left.max(left);
            self.margins[last].right = self.margins[last].right.max(right);

            let Some(parent) = sized.parent else { continue };
            let outer = &mut self.frame_margins[parent];
            if *self.frame_columns[parent].start() == first {
                outer.0 = outer.0.max(left + FRAME_PADDING);
            }
            if *self.frame_columns[parent].end() == last {
                outer.1 = outer.1.max(right + FRAME_PADDING);
            }
        }
    }

    /// Makes each gap as wide as its largest fan of edges needs.
    fn add_channels(&mut self, graph: &SizedGraph) {
        let (mut leaving, mut arriving) = (vec![0; graph.nodes.len()], vec![0; graph.nodes.len()]);
        let mut fans = vec![1; self.column_count()];
        for edge in &graph.edges {
            let (first, last) = (self.columns[edge.from], self.columns[edge.to]);
            if first < last {
                leaving[edge.from] += 1;
                arriving[edge.to] += 1;
                fans[first] = fans[first].max(leaving[edge.from]);
                fans[last - 1] = fans[last - 1].max(arriving[edge.to]);
            }
        }

        for (column, (margins, fan)) in self.margins.iter_mut().zip(fans).enumerate() {
            margins.channel = MAX_CHANNEL.min(MIN_CHANNEL + CHANNEL_PER_EDGE * f64::from(fan - 1));
            if column > 0 {
                margins.left = margins.left.max(HEAD_STUB);
            }
        }
    }
}
