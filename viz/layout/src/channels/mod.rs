//! Makes the edges of a left-to-right layout easy to follow, without moving any node up or down.
//!
//! The layered layout gives each edge its shortest path, so the steep edges of a fan-out run in one
//! bundle and graze their targets. Here each gap between two ranks is widened by a track for each steep
//! edge in it. Those edges are then routed again, at right angles and apart from each other.

mod grid;
mod labels;
mod search;

use std::collections::HashMap;

use crate::geometry::{Placed, Point, Rect, SizedGraph};
use grid::{ChannelGrid, PITCH};
use search::Router;

/// Most edges that are routed again. No map with more can be read, and the search would take seconds.
const MAX_EDGES: usize = 300;
/// The steepest slope of an edge that keeps its path, as height over width: 52 degrees.
const MAX_SLOPE: f64 = 1.3;
/// What a gap needs besides its tracks, in points: a stub at the tail, and one with an arrowhead.
const STUBS: f64 = 18.0;
/// Two edges that are this close for this long read as one, in points.
const OVERLAP_DISTANCE: f64 = 3.0;
const OVERLAP_LENGTH: f64 = 18.0;

/// Widens each gap between ranks that has too few tracks for its steep edges.
pub fn widen_gaps(placed: &mut Placed) {
    if placed.edges.len() > MAX_EDGES {
        return;
    }

    // From right to left, so that the gaps still to come stay where they are.
    for (left, right) in gaps(placed).into_iter().rev() {
        let (from, to) = widest_between_borders(placed, left, right);
        let needed = STUBS + PITCH * tracks(placed, left, right) as f64;
        let missing = needed - (right - left).min(to - from + STUBS / 2.0);
        if needed > STUBS && missing > 0.0 {
            insert_space(placed, f64::midpoint(from, to), missing);
        }
    }
}

/// Returns the ranges of x that have no node and no label, from left to right.
fn gaps(placed: &Placed) -> Vec<(f64, f64)> {
    let labels = placed.edges.iter().filter_map(|edge| edge.label.as_ref());
    let mut rects: Vec<&Rect> = placed.nodes.iter().chain(labels).collect();
    rects.sort_by(|a, b| a.x.total_cmp(&b.x));

    let mut gaps = Vec::new();
    let mut reach = rects.first().map_or(0.0, |first| first.right());
    for rect in rects {
        if rect.x > reach {
            gaps.push((reach, rect.x));
        }
        reach = reach.max(rect.right());
    }
    gaps
}

/// Returns the widest part of a gap in which no cluster begins or ends.
fn widest_between_borders(placed: &Placed, left: f64, right: f64) -> (f64, f64) {
    let borders = placed.clusters.iter().flat_map(|cluster| [cluster.x, cluster.right()]);
    let mut cuts: Vec<f64> = borders.filter(|x| (left..right).contains(x)).collect();
    cuts.extend([left, right]);
    cuts.sort_by(f64::total_cmp);

    let parts = cuts.windows(2).map(|pair| (pair[0], pair[1]));
    parts.max_by(|a, b| (a.1 - a.0).total_cmp(&(b.1 - b.0))).unwrap_or((left, right))
}

/// Counts the most steep edges that pass one height in a gap: its channel density (Hashimoto and
/// Stevens, 1971).
fn tracks(placed: &Placed, left: f64, right: f64) -> usize {
    let mut ends: Vec<(f64, isize)> = Vec::new();
    for edge in &placed.edges {
        let in_gap = edge.points.windows(2).filter(|pair| {
            let middle = f64::midpoint(pair[0].x, pair[1].x);
            is_steep(pair[0], pair[1]) && (left..=right).contains(&middle)
        });
        let heights = in_gap.flatten().map(|point| point.y);
        if let (Some(top), Some(bottom)) =
            (heights.clone().reduce(f64::min), heights.reduce(f64::max))
        {
            ends.extend([(top, 1), (bottom, -1)]);
        }
    }
    ends.sort_by(|a, b| a.0.total_cmp(&b.0));

    let (mut open, mut most) = (0, 0);
    for (_, change) in ends {
        open += change;
        most = most.max(open);
    }
    most.unsigned_abs()
}

/// Moves everything right of `x` by `width`.
fn insert_space(placed: &mut Placed, x: f64, width: f64) {
    let labels = placed.edges.iter_mut().filter_map(|edge| edge.label.as_mut());
    for rect in placed.nodes.iter_mut().chain(&mut placed.clusters).chain(labels) {
        if rect.x > x {
            rect.x += width;
        } else if rect.right() > x {
            rect.width += width;
        }
    }

    let points = placed.edges.iter_mut().flat_map(|edge| &mut edge.points);
    points.filter(|point| point.x > x).for_each(|point| point.x += width);
    placed.size.width += width;
}

fn is_steep(from: Point, to: Point) -> bool {
    // A short step, as around a corner, does not count.
    (to.y - from.y).abs() > MAX_SLOPE * (to.x - from.x).abs() + PITCH
}

/// Routes the edges again that are steep or lie on another, and then places all labels.
pub fn separate_edges(graph: &SizedGraph, placed: &mut Placed) {
    if placed.edges.len() > MAX_EDGES {
        return;
    }
    let Some(mut grid) = ChannelGrid::new(graph, placed) else { return };

    let unclear = unclear_edges(graph, placed);
    for index in (0..placed.edges.len()).filter(|index| !unclear.contains(index)) {
        grid.occupy(&placed.edges[index].points, 1);
    }

    // Each edge first avoids the shorter ones. In the second round it knows all others.
    let mut router = Router::new(graph, &grid);
    for round in 0..2 {
        for index in &unclear {
            if round > 0 {
                grid.occupy(&placed.edges[*index].points, -1);
            }
            if let Some(points) = router.route(&grid, placed, *index) {
                placed.edges[*index].points = points;
            }
            grid.occupy(&placed.edges[*index].points, 1);
        }
    }

    labels::place(graph, placed, (0..graph.edges.len()).collect());
    placed.normalize();
}

/// Routes the `missing` edges around a layout that has all others, and places their labels. Returns `None`
/// if one has no path.
pub(crate) fn add_edges(
    graph: &SizedGraph,
    mut placed: Placed,
    missing: &[usize],
) -> Option<Placed> {
    if missing.is_empty() {
        return Some(placed);
    }

    let mut grid = ChannelGrid::new(graph, &placed).filter(|_| missing.len() <= MAX_EDGES)?;
    for edge in &placed.edges {
        grid.occupy(&edge.points, 1);
        edge.label.inspect(|label| grid.avoid(label));
    }

    let mut router = Router::new(graph, &grid);
    for index in missing {
        placed.edges[*index].points = router.route(&grid, &placed, *index)?;
        grid.occupy(&placed.edges[*index].points, 1);
    }

    labels::place(graph, &mut placed, missing.to_vec());
    placed.normalize();
    Some(placed)
}

/// Returns the edges that cannot keep their path, the shortest first.
fn unclear_edges(graph: &SizedGraph, placed: &Placed) -> Vec<usize> {
    let mut order: Vec<usize> = (0..placed.edges.len()).collect();
    order.retain(|index| graph.edges[*index].from != graph.edges[*index].to);
    order.sort_by_key(|index| samples(&placed.edges[*index].points, PITCH).count());

    let mut kept = KeptEdges::default();
    order.retain(|index| {
        let (edge, points) = (&graph.edges[*index], &placed.edges[*index].points);
        let is_clear = is_gentle(points, &placed.nodes[edge.from], &placed.nodes[edge.to]);
        !(is_clear && kept.add(*index, points))
    });
    order
}

/// Whether a path runs from left to right without a steep part, or straight to a node above or below.
fn is_gentle(points: &[Point], tail: &Rect, head: &Rect) -> bool {
    let [first, .., last] = points else { return true };
    let is_on_long_side =
        |point: &Point, node: &Rect| (point.y - node.center().y).abs() > node.height / 2.0 - 1.0;

    if is_on_long_side(first, tail) || is_on_long_side(last, head) {
        return points.len() == 2
            && is_on_long_side(first, tail)
            && is_on_long_side(last, head)
            && (last.x - first.x).abs() < 1.0;
    }
    points.windows(2).all(|pair| pair[1].x > pair[0].x && !is_steep(pair[0], pair[1]))
}

/// The edges that keep their path, by the small squares that they pass.
#[derive(Default)]
struct KeptEdges(HashMap<(i64, i64), Vec<usize>>);

impl KeptEdges {
    /// Adds an edge, unless it lies on an earlier one.
    fn add(&mut self, index: usize, points: &[Point]) -> bool {
        let square =
            |at: Point| ((at.x / OVERLAP_DISTANCE) as i64, (at.y / OVERLAP_DISTANCE) as i64);
        let squares: Vec<(i64, i64)> = samples(points, OVERLAP_DISTANCE).map(square).collect();

        let mut shared: HashMap<usize, f64> = HashMap::new();
        for (x, y) in &squares {
            let mut others: Vec<usize> =
                (y - 1..=y + 1).filter_map(|y| self.0.get(&(*x, y))).flatten().copied().collect();
            others.sort();
            others.dedup();
            others
                .into_iter()
                .for_each(|other| *shared.entry(other).or_default() += OVERLAP_DISTANCE);
        }
        if shared.values().any(|length| *length > OVERLAP_LENGTH) {
            return false;
        }

        squares.into_iter().for_each(|square| self.0.entry(square).or_default().push(index));
        true
    }
}

/// Iterates over points of a path that are at most `step` apart.
fn samples(points: &[Point], step: f64) -> impl Iterator<Item = Point> {
    points.windows(2).flat_map(move |pair| {
        let (dx, dy) = (pair[1].x - pair[0].x, pair[1].y - pair[0].y);
        let count = (dx.hypot(dy) / step).ceil().max(1.0);
        (0..=count as usize).map(move |at| {
            let share = at as f64 / count;
            Point { x: pair[0].x + dx * share, y: pair[0].y + dy * share }
        })
    })
}

/// Returns a rectangle that is larger by `margin` on each side.
fn grown(rect: &Rect, margin: f64) -> Rect {
    let (width, height) = (rect.width + 2.0 * margin, rect.height + 2.0 * margin);
    Rect { x: rect.x - margin, y: rect.y - margin, width, height }
}
