//! Draws the edges between columns as curves that share no segment.
//!
//! Each edge has its own port at both ends. It bends in the gap after its tail, follows its lane through the
//! columns that it skips, and bends again in the gap before its head. A bend is a cubic Bézier curve with
//! horizontal ends. In a fan, the longest edge bends nearest to the hub, so the curves lie within each other.
//! A further edge into a node may come from anywhere, so it takes a vertical track that no other is near.

use super::LABEL_INDENT;
use super::grid::ColumnGrid;
use super::rows::RowDraft;
use super::tree::Tree;
use crate::geometry::{PlacedEdge, Point};
use crate::labels::title_rect;
use crate::verify::crosses;

/// The most distance between two ports, and the least between a port and a corner of its node, in points.
const PORT_GAP: f64 = 7.0;
const CORNER: f64 = 6.0;
/// The part of a gap between the hub of a fan and the bend of its longest edge, and that of a flat one.
const NEAREST_BEND: f64 = 0.1;
const FARTHEST_BEND: f64 = 0.65;
/// The distance between the vertical parts of two further edges, and the most height of their corners, in points.
const TRACK_GAP: f64 = 4.0;
const CORNER_HEIGHT: f64 = 30.0;
/// Two segments cross visibly if their distance changes by this part of their height.
const STEEP_SLOPE: f64 = 0.25;
/// The number of segments of a bend. The writers round their corners.
const SEGMENTS: u32 = 10;

/// One end of an edge.
#[derive(Clone, Copy, Default)]
struct CurvePort {
    y: f64,
    /// The part of the gap between it and the bend; `None` if no other edge of its node goes the same way.
    bend: Option<f64>,
}

/// Gives each edge its points. Returns those that lead backwards, or would cross a title.
pub(super) fn add(tree: &Tree<'_>, grid: &ColumnGrid, draft: &mut RowDraft) -> Vec<usize> {
    let edges = &tree.graph.edges;
    let (mut forward, mut missing) = (Vec::new(), Vec::new());
    for (index, edge) in edges.iter().enumerate() {
        if !edge.hints.constraint {
            missing.push(index);
        } else if grid.columns[edge.from] == grid.columns[edge.to] {
            draft.placed.edges[index].points = straight_down(tree, draft, index);
        } else {
            forward.push(index);
        }
    }

    let [starts, ends] = [true, false].map(|is_tail| ports(tree, grid, draft, &forward, is_tail));
    let titles = draft.placed.clusters.iter().zip(&tree.graph.clusters);
    let titles = Vec::from_iter(titles.map(|(rect, frame)| title_rect(rect, frame.title)));

    let (in_tree, further): (Vec<usize>, Vec<usize>) =
        forward.iter().partition(|it| tree.is_tree_edge(**it));
    for index in in_tree {
        let ends = (starts[index], ends[index]);
        draft.placed.edges[index].points = curve(tree, grid, draft, index, ends, None);
    }

    // The contours keep only the edges of the tree clear of the titles, and of each other.
    for index in further {
        let ends = (starts[index], ends[index]);
        let choices = tracks(draft, grid, grid.columns[edges[index].to] - 1, ends.1).into_iter();
        let choices = choices.map(|track| curve(tree, grid, draft, index, ends, Some(track)));
        let choices = choices.filter(|points| {
            !titles.iter().any(|title| points.windows(2).any(|it| crosses(&it[0], &it[1], title)))
        });

        match choices.min_by_key(|points| shared_length(points, &draft.placed.edges)) {
            Some(points) => draft.placed.edges[index].points = points,
            None => {
                draft.placed.edges[index].label = None;
                missing.push(index);
            }
        }
    }
    missing
}

/// Returns the left and the right end of the gap after a column, without its margins.
fn channel(draft: &RowDraft, grid: &ColumnGrid, column: usize) -> (f64, f64) {
    let left = draft.lefts[column] + draft.widths[column] + grid.margins[column].right;
    (left, left + grid.margins[column].channel)
}

/// Returns each x at which an edge may run up or down to a port after a column, the best first.
fn tracks(draft: &RowDraft, grid: &ColumnGrid, column: usize, end: CurvePort) -> Vec<f64> {
    let (left, right) = channel(draft, grid, column);
    let best = right - (right - left) * end.bend.unwrap_or(0.5);

    let count = ((right - left) / TRACK_GAP) as u32;
    let mut tracks = Vec::from_iter((1..count).map(|track| right - TRACK_GAP * f64::from(track)));
    tracks.sort_by(|a, b| (a - best).abs().total_cmp(&(b - best).abs()));
    tracks
}

/// Returns the length of a path that runs along other edges, in whole points. A crossing adds none.
fn shared_length(path: &[Point], others: &[PlacedEdge]) -> u64 {
    let mut length = 0.0;
    for own in path.windows(2) {
        let others = others.iter().flat_map(|other| other.points.windows(2));
        length += others.map(|other| length_along(own, other)).sum::<f64>();
    }
    length as u64
}

/// Returns the length over which a segment is nearer to another than a track, if both are nearly vertical.
fn length_along(one: &[Point], other: &[Point]) -> f64 {
    let top = one[0].y.min(one[1].y).max(other[0].y.min(other[1].y));
    let bottom = one[0].y.max(one[1].y).min(other[0].y.max(other[1].y));
    if top >= bottom {
        return 0.0;
    }

    let x_at = |ends: &[Point], y: f64| {
        ends[0].x + (ends[1].x - ends[0].x) * (y - ends[0].y) / (ends[1].y - ends[0].y)
    };
    let [from, to] = [top, bottom].map(|y| x_at(one, y) - x_at(other, y));
    if (to - from).abs() > (bottom - top) * STEEP_SLOPE {
        return 0.0;
    }

    // Their distance changes linearly, so a part of its range is that part of the length.
    let (low, high, near) = (from.min(to), from.max(to) + 0.01, TRACK_GAP - 1.0);
    (bottom - top) * (high.min(near) - low.max(-near)).max(0.0) / (high - low)
}

/// Returns the edge to a callee below its caller.
fn straight_down(tree: &Tree<'_>, draft: &RowDraft, index: usize) -> Vec<Point> {
    let edge = &tree.graph.edges[index];
    let (tail, head) = (draft.placed.nodes[edge.from], draft.placed.nodes[edge.to]);

    let x = if edge.label.is_some() { tail.x + LABEL_INDENT / 2.0 + 3.0 } else { tail.center().x };
    vec![Point { x, y: tail.bottom() }, Point { x, y: head.y }]
}

/// Returns, by edge, the port at its tail or at its head. The ports of a node are in the order of their targets.
fn ports(
    tree: &Tree<'_>,
    grid: &ColumnGrid,
    draft: &RowDraft,
    edges: &[usize],
    is_tail: bool,
) -> Vec<CurvePort> {
    let line = |node: usize| draft.placed.nodes[node].y + tree.anchor(node);
    let mut ports = vec![CurvePort::default(); tree.graph.edges.len()];

    // By node: its edges, each with the y that it bends to.
    let mut fans = vec![Vec::new(); tree.graph.nodes.len()];
    for index in edges.iter().copied() {
        let edge = &tree.graph.edges[index];
        let (own, other, field) = match is_tail {
            true => (edge.from, edge.to, edge.from_port),
            false => (edge.to, edge.from, edge.to_port),
        };

        if let Some(field) = field {
            let row = tree.graph.nodes[own].ports[field].area;
            ports[index].y = draft.placed.nodes[own].y + row.center().y;
        } else if grid.columns[edge.from] + 1 < grid.columns[edge.to] {
            fans[own].push((index, draft.lanes[index]));
        } else {
            fans[own].push((index, line(other)));
        }
    }

    for (node, fan) in fans.iter_mut().enumerate().filter(|(_, fan)| !fan.is_empty()) {
        fan.sort_by(|a, b| a.1.total_cmp(&b.1));
        let (count, room) = (fan.len(), (tree.anchor(node) - CORNER).max(0.0));
        let above = fan.iter().filter(|(_, y)| *y < line(node) - 1.0).count();
        let below = fan.iter().filter(|(_, y)| *y > line(node) + 1.0).count();

        // An edge that needs no bend keeps the line of its node.
        let middle = if above + below < count { above as f64 } else { (count - 1) as f64 / 2.0 };
        let gap = PORT_GAP.min(room / middle.max((count - 1) as f64 - middle).max(1.0));

        for (rank, (index, _)) in fan.iter().enumerate() {
            let (from_outside, on_side) =
                if rank < above { (rank, above) } else { (count - 1 - rank, below) };
            let share = (from_outside as f64 + 0.5) / on_side.max(1) as f64;

            ports[*index] = CurvePort {
                y: line(node) + gap * (rank as f64 - middle),
                bend: (on_side > 1)
                    .then(|| NEAREST_BEND + (FARTHEST_BEND - NEAREST_BEND) * share.min(1.0)),
            };
        }
    }
    ports
}

/// Returns the points of an edge to a later column. With a `track`, it reaches its head along that x.
fn curve(
    tree: &Tree<'_>,
    grid: &ColumnGrid,
    draft: &RowDraft,
    index: usize,
    (start, end): (CurvePort, CurvePort),
    track: Option<f64>,
) -> Vec<Point> {
    let edge = &tree.graph.edges[index];
    let (first, last) = (grid.columns[edge.from], grid.columns[edge.to] - 1);
    let mut points = vec![Point { x: draft.placed.nodes[edge.from].right(), y: start.y }];
    if first < last {
        add_bend(&mut points, channel(draft, grid, first), draft.lanes[index], start.bend);
    }

    let gap = channel(draft, grid, last);
    let bend = start.bend.filter(|_| first == last).or(end.bend.map(|from_head| 1.0 - from_head));
    match track {
        Some(x) => add_track(&mut points, gap, Point { x, y: end.y }),
        None => add_bend(&mut points, gap, end.y, bend),
    }

    points.push(Point { x: draft.placed.nodes[edge.to].x, y: end.y });
    points
}

/// Continues an edge between two x: around a corner, along the x of `to`, and around another to its height.
fn add_track(points: &mut Vec<Point>, (left, right): (f64, f64), to: Point) {
    let Some(from) = points.last().copied().filter(|from| (from.y - to.y).abs() > 0.01) else {
        return;
    };
    let height = ((to.y - from.y) / 2.0).clamp(-CORNER_HEIGHT, CORNER_HEIGHT);

    // Each corner is a quadratic Bézier curve.
    let corners = [
        [(left, from.y), (to.x, from.y), (to.x, from.y + height)],
        [(to.x, to.y - height), (to.x, to.y), (right, to.y)],
    ];
    for [start, control, end] in corners {
        for segment in 0..=SEGMENTS / 2 {
            let part = f64::from(segment) / f64::from(SEGMENTS / 2);
            let weights = [(1.0 - part).powi(2), 2.0 * part * (1.0 - part), part * part];
            let x = weights[0] * start.0 + weights[1] * control.0 + weights[2] * end.0;
            let y = weights[0] * start.1 + weights[1] * control.1 + weights[2] * end.1;
            push(points, Point { x, y });
        }
    }
}

/// Adds a point, unless it is the last one: a gap may begin at the tail, and a corner at the end of another.
fn push(points: &mut Vec<Point>, point: Point) {
    if points.last().is_none_or(|last| (last.x - point.x).hypot(last.y - point.y) > 0.01) {
        points.push(point);
    }
}

/// Continues an edge to the height `y`, between two x. It is steepest at the part `bend` of that way.
fn add_bend(points: &mut Vec<Point>, (left, right): (f64, f64), y: f64, bend: Option<f64>) {
    let Some(from) = points.last().copied().filter(|from| (from.y - y).abs() > 0.01) else {
        return;
    };
    let control = left + (right - left) * bend.unwrap_or(0.5);

    for segment in 0..=SEGMENTS {
        let part = f64::from(segment) / f64::from(SEGMENTS);
        let rest = 1.0 - part;
        let x = rest.powi(3) * left + 3.0 * rest * part * control + part.powi(3) * right;
        push(points, Point { x, y: from.y + (y - from.y) * part * part * (3.0 - 2.0 * part) });
    }
}
