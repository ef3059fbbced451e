//! Text and position of edge endpoint labels (DOT `taillabel` and `headlabel`).

use raftlens_layout::internal::{Point, Rect, Size};

use super::LABEL_LINE;
use crate::graph::flow_graph::{FlowEdge, Flowchart, NodeId};
use crate::graph::style::end_label_size;
use crate::graph::text::Line;

/// Longest line of such a label, in points.
const MAX_LINE_WIDTH: f64 = 120.0;
/// Distance along the edge from its end, in points: just past an arrowhead.
pub(super) const OFFSET: f64 = 9.0;

/// Maximum number of positions tried for a label, and of neighbours that it avoids.
const MAX_TRIES: usize = 16;

/// Splits an edge's label lines into tail, head and middle labels.
pub(super) fn split(
    graph: &Flowchart,
    (from, to): (NodeId, NodeId),
    edge: &FlowEdge,
    mut lines: Vec<Line>,
) -> ([Vec<Line>; 2], Vec<Line>) {
    let short = |text: &str| Line::truncated(text, end_label_size(graph), MAX_LINE_WIDTH);
    let [tail, head] = edge.authored.as_deref().map_or([0, 0], |authored| authored.end_label_lines);
    if tail + head == 0 || tail + head > edge.words.len().min(lines.len()) {
        return (
            [Vec::new(), graph.head_label(from, to, edge).map(short).into_iter().collect()],
            lines,
        );
    }
    let label_lines = edge.words.len().min(lines.len());
    let head = lines.drain(label_lines - head..label_lines).map(|line| short(&line.text)).collect();
    let tail = lines.drain(..tail).map(|line| short(&line.text)).collect();
    ([tail, head], lines)
}

/// Returns the size of a label.
pub(super) fn size(lines: &[Line]) -> Size {
    Size {
        width: lines.iter().map(|line| line.width).fold(0.0, f64::max),
        height: LABEL_LINE * lines.len() as f64,
    }
}

/// Returns a label's position beside the end of an edge; `points` start at that end. The label
/// moves along the edge until it is clear of `occupied`: the node there and the labels around it.
pub(crate) fn place<'a>(
    lines: &[Line],
    points: impl Iterator<Item = &'a Point>,
    occupied: &[Rect],
) -> Option<Rect> {
    if lines.is_empty() {
        return None;
    }
    let points: Vec<Point> = points.copied().collect();
    let Size { width, height } = size(lines);
    let candidate = |step: usize| {
        let (at, dx, dy) = point_at_distance(&points, OFFSET * (1 + step / 2) as f64)?;
        // Half the label's extent along the edge, and across it.
        let along = (dx.abs() * width + dy.abs() * height) / 2.0;
        let across = (dy.abs() * width + dx.abs() * height) / 2.0 + 1.0;
        // Try above the edge first, then below.
        let side = if step.is_multiple_of(2) == (dx > 0.0) { across } else { -across };
        let (x, y) = (at.x + dx * along + dy * side, at.y + dy * along - dx * side);
        Some(Rect { x: x - width / 2.0, y: y - height / 2.0, width, height })
    };
    let is_free =
        |rect: &Rect| !occupied.iter().take(MAX_TRIES).any(|other| other.overlaps(rect, -1.0));
    (0..MAX_TRIES).filter_map(candidate).find(is_free).or_else(|| candidate(0))
}

/// Returns the point at `distance` along a polyline, or its end, and the direction there.
fn point_at_distance(points: &[Point], mut distance: f64) -> Option<(Point, f64, f64)> {
    let mut last = None;
    for pair in points.windows(2) {
        let length = (pair[1].x - pair[0].x).hypot(pair[1].y - pair[0].y);
        if length > 0.0 {
            let (dx, dy, part) = (
                (pair[1].x - pair[0].x) / length,
                (pair[1].y - pair[0].y) / length,
                distance.min(length),
            );
            last = Some((Point { x: pair[0].x + dx * part, y: pair[0].y + dy * part }, dx, dy));
        }
        distance -= length;
        if distance < 0.0 {
            break;
        }
    }
    last
}
