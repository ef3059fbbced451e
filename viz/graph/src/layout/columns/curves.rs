//! Draws the edges between columns as curves that share no segment.
//!
//! Each edge has its own port at both ends. It bends in the gap after its tail, follows its lane through the
//! columns that it skips, and bends again in the gap before its head. A bend is a cubic Bézier curve with
//! horizontal ends. In a fan, the longest edge bends nearest to the hub, so the curves lie within each other.

use raftlens_model::sorting::Order as _;

use super::LABEL_INDENT;
use super::grid::Grid;
use super::rows::Draft;
use super::tree::Tree;
use crate::layout::geometry::{PlacedEdge, Point, Rect};
use crate::layout::labels::title_rect;
use crate::layout::verify::crosses;

/// The most distance between two ports, and the least between a port and a corner of its node, in points.
const PORT_GAP: f64 = 7.0;
const CORNER: f64 = 6.0;
/// The part of a gap between the hub of a fan and the bend of its longest edge, and that of a flat one.
const NEAREST_BEND: f64 = 0.1;
const FARTHEST_BEND: f64 = 0.65;
/// The other bends that a further edge tries, and the distance at which two edges read as one, in points.
const OTHER_BENDS: [f64; 3] = [0.0, 0.5, 1.0];
const NEAR: f64 = 3.0;
/// The number of segments of a bend. The writers round their corners.
const SEGMENTS: u32 = 10;

/// One end of an edge.
#[derive(Clone, Copy, Default)]
struct Port {
    y: f64,
    /// The part of the gap between it and the bend; `None` if no other edge of its node goes the same way.
    bend: Option<f64>,
}

/// Gives each edge its points. Returns those that lead backwards, or would cross a title.
pub(super) fn add(tree: &Tree<'_>, grid: &Grid, draft: &mut Draft) -> Vec<usize> {
    let edges = &tree.graph.arrows;
    let (mut forward, mut missing) = (Vec::new(), Vec::new());
    for (index, edge) in edges.iter().enumerate() {
        if !edge.hints.constraint {
            missing.push(index);
        } else if grid.columns[edge.from] == grid.columns[edge.to] {
            draft.placed.arrows[index].points = straight_down(tree, draft, index);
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
        draft.placed.arrows[index].points =
            curve(tree, grid, draft, index, (starts[index], ends[index]));
    }

    // The contours keep only the edges of the tree clear of the titles, and of each other.
    for index in further {
        let (start, end) = (starts[index], ends[index]);
        let mut choices = vec![curve(tree, grid, draft, index, (start, end))];
        for bend in OTHER_BENDS {
            let is_direct = grid.columns[edges[index].from] + 1 == grid.columns[edges[index].to];
            let start = Port { bend: start.bend.filter(|_| !is_direct), ..start };
            choices.push(curve(
                tree,
                grid,
                draft,
                index,
                (start, Port { bend: Some(bend), ..end }),
            ));
        }

        choices.retain(|points| {
            !titles.iter().any(|title| points.windows(2).any(|it| crosses(&it[0], &it[1], title)))
        });
        match choices.into_iter().min_by_key(|points| count_near(points, &draft.placed.arrows)) {
            Some(points) => draft.placed.arrows[index].points = points,
            None => {
                draft.placed.arrows[index].label = None;
                missing.push(index);
            }
        }
    }
    missing
}

/// Counts the points of a path that lie on another edge, or nearly so. A crossing has at most one.
fn count_near(path: &[Point], others: &[PlacedEdge]) -> usize {
    let is_near = |point: &&Point| {
        let (x, y) = (point.x - NEAR, point.y - NEAR);
        let around = Rect { x, y, width: 2.0 * NEAR, height: 2.0 * NEAR };
        others.iter().flat_map(|it| it.points.windows(2)).any(|it| crosses(&it[0], &it[1], &around))
    };
    path.iter().filter(is_near).count()
}

/// Returns the edge to a callee below its caller.
fn straight_down(tree: &Tree<'_>, draft: &Draft, index: usize) -> Vec<Point> {
    let edge = &tree.graph.arrows[index];
    let (tail, head) = (draft.placed.boxes[edge.from], draft.placed.boxes[edge.to]);

    let x = if edge.label.is_some() { tail.x + LABEL_INDENT / 2.0 + 3.0 } else { tail.center().x };
    vec![Point { x, y: tail.bottom() }, Point { x, y: head.y }]
}

/// Returns, by edge, the port at its tail or at its head. The ports of a node are in the order of their targets.
fn ports(tree: &Tree<'_>, grid: &Grid, draft: &Draft, edges: &[usize], is_tail: bool) -> Vec<Port> {
    let line = |node: usize| draft.placed.boxes[node].y + tree.anchor(node);
    let mut ports = vec![Port::default(); tree.graph.arrows.len()];

    // By node: its edges, each with the y that it bends to.
    let mut fans = vec![Vec::new(); tree.graph.boxes.len()];
    for index in edges.iter().copied() {
        let edge = &tree.graph.arrows[index];
        let (own, other, field) = match is_tail {
            true => (edge.from, edge.to, edge.from_port),
            false => (edge.to, edge.from, edge.to_port),
        };

        if let Some(field) = field {
            let row = tree.graph.boxes[own].ports[field].area;
            ports[index].y = draft.placed.boxes[own].y + row.center().y;
        } else if grid.columns[edge.from] + 1 < grid.columns[edge.to] {
            fans[own].push((index, draft.lanes[index]));
        } else {
            fans[own].push((index, line(other)));
        }
    }

    for (node, fan) in fans.iter_mut().enumerate().filter(|(_, fan)| !fan.is_empty()) {
        fan.order_by(|a, b| a.1.total_cmp(&b.1));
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

            ports[*index] = Port {
                y: line(node) + gap * (rank as f64 - middle),
                bend: (on_side > 1)
                    .then(|| NEAREST_BEND + (FARTHEST_BEND - NEAREST_BEND) * share.min(1.0)),
            };
        }
    }
    ports
}

/// Returns the points of an edge to a later column.
fn curve(
    tree: &Tree<'_>,
    grid: &Grid,
    draft: &Draft,
    index: usize,
    (start, end): (Port, Port),
) -> Vec<Point> {
    let edge = &tree.graph.arrows[index];
    let (first, last) = (grid.columns[edge.from], grid.columns[edge.to] - 1);
    let channel = |column: usize| {
        let left = draft.lefts[column] + draft.widths[column] + grid.margins[column].right;
        (left, left + grid.margins[column].channel)
    };
    let end_bend = end.bend.map(|from_head| 1.0 - from_head);

    let mut points = vec![Point { x: draft.placed.boxes[edge.from].right(), y: start.y }];
    if first == last {
        add_bend(&mut points, channel(first), end.y, start.bend.or(end_bend));
    } else {
        add_bend(&mut points, channel(first), draft.lanes[index], start.bend);
        add_bend(&mut points, channel(last), end.y, end_bend);
    }
    points.push(Point { x: draft.placed.boxes[edge.to].x, y: end.y });
    points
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
        let point = Point {
            x: rest.powi(3) * left + 3.0 * rest * part * control + part.powi(3) * right,
            y: from.y + (y - from.y) * part * part * (3.0 - 2.0 * part),
        };

        // The gap may begin at the tail.
        if segment > 0 || point.x > from.x + 0.01 {
            points.push(point);
        }
    }
}
