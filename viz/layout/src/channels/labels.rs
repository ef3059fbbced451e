//! Puts each label where it visibly belongs to one edge: on it or beside it, and on nothing else.

use super::grid::PITCH;
use super::{grown, samples};
use crate::geometry::{Placed, Point, Rect, Size, SizedGraph};
use crate::labels::title_rect;

/// What a position costs for each thing that the label would cover, set by hand in that order of harm.
const TEXT_COST: f64 = 1_000.0;
const OTHER_EDGE_COST: f64 = 100.0;
const OWN_END_COST: f64 = 70.0;
const BORDER_COST: f64 = 50.0;
const OWN_BEND_COST: f64 = 8.0;
/// The same for standing beside the edge, for a neighbour that is nearly as close, and for each point of
/// distance from the middle of the edge.
const BESIDE_COST: f64 = 5.0;
const NEIGHBOUR_COST: f64 = 12.0;
const OFF_MIDDLE_COST: f64 = 0.03;
/// The gap between an edge and a label beside it, in points.
const GAP: f64 = 2.0;

/// What a label must keep clear of.
struct Surroundings<'a> {
    /// Nodes, the titles of clusters, and the labels placed so far.
    texts: Vec<Rect>,
    clusters: &'a [Rect],
    /// Points along each edge.
    lines: Vec<Vec<Point>>,
}

/// Places the labels of some edges. Those of the others stay.
pub(super) fn place(graph: &SizedGraph, placed: &mut Placed, mut order: Vec<usize>) {
    let others = placed.edges.iter().enumerate().filter(|(index, _)| !order.contains(index));
    let titles = placed.clusters.iter().zip(&graph.clusters);
    let titles = titles.map(|(rect, cluster)| title_rect(rect, cluster.title));
    let mut around = Surroundings {
        texts: placed
            .nodes
            .iter()
            .copied()
            .chain(titles)
            .chain(others.filter_map(|(_, edge)| edge.label))
            .collect(),
        clusters: &placed.clusters,
        lines: placed
            .edges
            .iter()
            .map(|edge| samples(&edge.points, PITCH / 2.0).collect())
            .collect(),
    };

    // A short edge has the fewest positions to choose from.
    order.sort_by_key(|index| around.lines[*index].len());
    for index in order {
        let Some(size) = graph.edges[index].label else { continue };
        let edge = &mut placed.edges[index];

        // The old position overlaps no node, which comes first.
        edge.label = around.best_position(index, &edge.points, size).or(edge.label);
        around.texts.extend(edge.label);
    }
}

impl Surroundings<'_> {
    fn best_position(&self, index: usize, path: &[Point], size: Size) -> Option<Rect> {
        let line = &self.lines[index];
        let (dx, dy) = (size.width / 2.0 + GAP, size.height / 2.0 + GAP);
        let offsets = [(0.0, 0.0), (0.0, -dy), (dx, 0.0), (0.0, dy), (-dx, 0.0)];

        // Only the edges that come near this one can be covered.
        let reach = grown(&bounds(line)?, size.width.max(size.height) + 2.0 * PITCH);
        let others = self.lines.iter().enumerate().filter(|(other, _)| *other != index);
        let others = Vec::from_iter(others.map(|(_, other)| pieces_within(other, &reach)));

        let mut best: Option<(f64, Rect)> = None;
        for (position, at) in line.iter().enumerate().step_by(2) {
            let off_middle =
                OFF_MIDDLE_COST * PITCH / 2.0 * position.abs_diff(line.len() / 2) as f64;
            for (x, y) in offsets {
                let (width, height) = (size.width, size.height);
                let rect =
                    Rect { x: at.x + x - width / 2.0, y: at.y + y - height / 2.0, width, height };

                let least = best.map_or(TEXT_COST, |(cost, _)| cost);
                let mut cost = off_middle + if (x, y) == (0.0, 0.0) { 0.0 } else { BESIDE_COST };
                if cost < least {
                    cost += self.cost_of_shapes(&rect, path);
                }
                if cost < least {
                    cost += others.iter().map(|other| cost_of_edge(&rect, other)).sum::<f64>();
                }
                if cost < least {
                    best = Some((cost, rect));
                }
            }
        }
        best.map(|(_, rect)| rect)
    }

    /// Returns the cost of the texts, the borders and the parts of its own edge that a label covers.
    fn cost_of_shapes(&self, label: &Rect, path: &[Point]) -> f64 {
        if self.texts.iter().any(|text| text.overlaps(label, 0.0)) {
            return TEXT_COST;
        }

        let is_on_border =
            |cluster: &&Rect| cluster.overlaps(label, 0.0) && !cluster.contains(label, 0.0);
        let borders = self.clusters.iter().filter(is_on_border).count();

        let [start, bends @ .., tip] = path else { return 0.0 };
        let hidden_bends = bends.iter().filter(|at| holds(label, **at)).count();

        // An edge must be seen to leave its tail, and to have an arrowhead.
        let end = [*tip, *bends.last().unwrap_or(start)];
        let beginning = [*start, *bends.first().unwrap_or(tip)];
        let mut ends =
            samples(&end, PITCH / 2.0).take(5).chain(samples(&beginning, PITCH / 2.0).take(2));
        let hides_end = ends.any(|at| holds(label, at));

        BORDER_COST * borders as f64
            + OWN_BEND_COST * hidden_bends as f64
            + if hides_end { OWN_END_COST } else { 0.0 }
    }
}

/// Successive points of an edge, with their bounding box.
struct Piece<'a> {
    bounds: Rect,
    points: &'a [Point],
}

/// Cuts an edge into pieces, and returns those that touch an area. A label then skips most of them whole.
fn pieces_within<'a>(line: &'a [Point], area: &Rect) -> Vec<Piece<'a>> {
    let pieces = line.chunks(line.len().isqrt().max(1) * 2);
    let pieces = pieces.filter_map(|points| Some(Piece { bounds: bounds(points)?, points }));
    pieces.filter(|piece| piece.bounds.overlaps(area, -GAP)).collect()
}

fn cost_of_edge(label: &Rect, pieces: &[Piece<'_>]) -> f64 {
    let near = grown(label, PITCH / 2.0 + GAP);
    let pieces = pieces.iter().filter(|piece| piece.bounds.overlaps(&near, -GAP));
    let mut close = pieces.flat_map(|it| it.points).filter(|at| holds(&near, **at)).peekable();
    if close.peek().is_none() {
        return 0.0;
    }
    if close.any(|at| holds(label, *at)) { OTHER_EDGE_COST } else { NEIGHBOUR_COST }
}

fn holds(rect: &Rect, at: Point) -> bool {
    at.x >= rect.x && at.x <= rect.right() && at.y >= rect.y && at.y <= rect.bottom()
}

fn bounds(points: &[Point]) -> Option<Rect> {
    let (xs, ys) = (points.iter().map(|at| at.x), points.iter().map(|at| at.y));
    let (x, y) = (xs.clone().reduce(f64::min)?, ys.clone().reduce(f64::min)?);
    Some(Rect { x, y, width: xs.reduce(f64::max)? - x, height: ys.reduce(f64::max)? - y })
}
