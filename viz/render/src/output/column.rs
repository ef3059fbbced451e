//! Lays out a map from left to right so that it can be read in a column of text.
//!
//! A chain of calls takes one rank per call, and soon outgrows the column. An edge into another cluster
//! may instead stay in its rank, which puts that cluster below its caller, or run backwards, which
//! starts a new row. Edges are relaxed one by one, by hill climbing, until the map fits.

use raftlens_layout::internal::{
    EdgeHints, Embedded, Layout as _, LayoutError, Placed, Quality, Rect, SizedEdge, SizedGraph,
    quality, separate_edges, widen_gaps,
};

use crate::graph::annotations::COLUMN_MARGIN;
use crate::graph::flow_graph::{EdgeId, EdgeKind, Flowchart};
use crate::graph::style::max_map_width;

/// Most layouts that are tried, times the square of their number of edges, with which the time of
/// one layout grows. A smaller map counts as having [`MIN_EFFORT_EDGES`].
const MAX_EFFORT: usize = 400_000;
const MIN_EFFORT_EDGES: usize = 25;
/// What a layout costs for each point of excess width, of height, of edge length left of its root and
/// that an edge runs backwards, and for each crossing, backward call and detour. They were set by hand on six charts of TiKV's read path.
const OVERFLOW_COST: f64 = 2.0;
const HEIGHT_COST: f64 = 0.15;
const LENGTH_COST: f64 = 0.02;
const INDENT_COST: f64 = 2.5;
const BACKTRACK_COST: f64 = 0.25;
const CROSSING_COST: f64 = 6.0;
const BACKWARD_COST: f64 = 20.0;
const DETOUR_COST: f64 = 30.0;
/// The same for two numbered calls that stand in the wrong order, which misleads more than any of those.
const DISORDER_COST: f64 = 120.0;

/// Places a map for a column of `width` pixels, and stores the relaxed edges in `sized`.
pub(super) fn place_in_column(
    graph: &Flowchart,
    sized: &mut SizedGraph,
    width: u32,
) -> Result<Placed, LayoutError> {
    let limit = max_map_width(width) - 2.0 * COLUMN_MARGIN;

    let mut budget = MAX_EFFORT / graph.edge_count().max(MIN_EFFORT_EDGES).pow(2);
    let mut best = place(sized)?;
    let mut least = cost(graph, sized, &best, limit);

    while best.size.width > limit && budget > 0 {
        let moves = relaxations(graph);
        let mut chosen = None;
        for (edges, hints) in moves.iter().take(budget) {
            let mut candidate = sized.clone();
            edges.iter().for_each(|edge| candidate.edges[*edge].hints = *hints);

            let placed = place(&candidate)?;
            let own = cost(graph, &candidate, &placed, limit);
            if own < least {
                (best, least, chosen) = (placed, own, Some(candidate));
            }
        }

        budget = budget.saturating_sub(moves.len());
        let Some(candidate) = chosen else { break };
        *sized = candidate;
    }

    separate_edges(sized, &mut best);
    Ok(best)
}

fn place(sized: &SizedGraph) -> Result<Placed, LayoutError> {
    let mut placed = Embedded.place(sized)?;
    widen_gaps(&mut placed);
    Ok(placed)
}

/// Returns how hard a layout is to read in a column that takes `limit` points.
fn cost(graph: &Flowchart, sized: &SizedGraph, placed: &Placed, limit: f64) -> f64 {
    let Quality { crossings, length, .. } = quality(sized, placed);
    let left = placed.nodes.iter().map(|node| node.x).fold(f64::INFINITY, f64::min);
    let indent = placed.nodes.first().map_or(0.0, |root| root.x - left);
    let backtrack =
        |edge: &SizedEdge| (placed.nodes[edge.from].x - placed.nodes[edge.to].right()).max(0.0);
    let backward = graph.edges().filter(|(_, from, to, edge)| {
        edge.kind == EdgeKind::Call
            && placed.nodes[to.index()].right() < placed.nodes[from.index()].x
    });

    OVERFLOW_COST * (placed.size.width - limit).max(0.0)
        + HEIGHT_COST * placed.size.height
        + LENGTH_COST * length
        + INDENT_COST * indent
        + BACKTRACK_COST * sized.edges.iter().map(backtrack).sum::<f64>()
        + DISORDER_COST * disorder(graph, sized, placed) as f64
        + CROSSING_COST * crossings as f64
        + BACKWARD_COST * backward.count() as f64
        + DETOUR_COST * sized.edges.iter().filter(|edge| is_detour(placed, edge)).count() as f64
}

/// Counts the pairs of numbered calls of one function whose later callee does not stand below the earlier.
fn disorder(graph: &Flowchart, sized: &SizedGraph, placed: &Placed) -> usize {
    let calls = &graph.annotations.numbered_calls;
    let pairs = calls.iter().flat_map(|one| calls.iter().map(move |other| (one, other)));
    let is_wrong = |((earlier, first), (later, second)): &(&(EdgeId, usize), &(EdgeId, usize))| {
        let [earlier, later] = [earlier, later].map(|id| &sized.edges[id.index()]);
        first < second
            && earlier.from == later.from
            && placed.nodes[later.to].y < placed.nodes[earlier.to].bottom()
    };
    pairs.filter(is_wrong).count()
}

/// Whether an edge joins two nodes of one rank with another between them. It then runs along their sides.
fn is_detour(placed: &Placed, edge: &SizedEdge) -> bool {
    let (from, to) = (&placed.nodes[edge.from], &placed.nodes[edge.to]);
    let shares_rank = |other: &Rect| other.x < from.right() && from.x < other.right();
    let is_between = |other: &Rect| other.y > from.y.min(to.y) && other.y < from.y.max(to.y);

    shares_rank(to) && placed.nodes.iter().any(|other| shares_rank(other) && is_between(other))
}

/// Returns the sets of edges that may be relaxed together, each with its new hints.
fn relaxations(graph: &Flowchart) -> Vec<(Vec<usize>, EdgeHints)> {
    let flat = EdgeHints { min_len: 0, ..EdgeHints::default() };
    let free = EdgeHints { constraint: false, ..EdgeHints::default() };
    let mut moves = Vec::new();

    // A node keeps its rank unless all the edges that push it there give way.
    for (id, node) in graph.nodes() {
        let (mut hand_offs, mut loose) = (Vec::new(), Vec::new());
        for (edge, from, _, own) in
            graph.edges().filter(|(_, from, to, _)| *to == id && *from != id)
        {
            let crosses = graph.node(from).owner.first() != node.owner.first();
            hand_offs.extend((own.kind == EdgeKind::Data).then_some(edge.index()));
            loose.extend((crosses || own.kind == EdgeKind::Data).then_some(edge.index()));
        }

        if !hand_offs.is_empty() && hand_offs != loose {
            moves.push((hand_offs, free));
        }
        if !loose.is_empty() {
            moves.extend([(loose.clone(), flat), (loose, free)]);
        }

        // A link in a chain of calls may stand below its only caller.
        let mut entering = graph.edges().filter(|(_, _, to, _)| *to == id);
        if let (Some((edge, from, _, own)), None) = (entering.next(), entering.next())
            && own.kind == EdgeKind::Call
            && graph.node(from).owner.first() == node.owner.first()
            && graph.edges().any(|(_, from, ..)| from == id)
        {
            moves.push((vec![edge.index()], flat));
        }
    }
    moves
}
