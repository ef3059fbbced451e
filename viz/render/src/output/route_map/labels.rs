//! Words and places the labels of the forks of a route map, each beside its own line and clear of all others.

use raftlens_layout::internal::{PlacedEdge, Point, Rect};

use super::{MARGIN, SMALL_LINE};
use crate::graph::flow_graph::{Flowchart, Tone};
use crate::graph::style::MEASUREMENT_SIZE;
use crate::graph::text::Line;
use crate::graph::units;

/// The space between a label and any line or node, in pixels.
const CLEARANCE: f64 = 3.0;
/// The width of a line of a label that lists several words, in pixels: from the main line to the lanes.
const MAX_WIDTH: f64 = 250.0;

/// Returns the lines of each edge's label: its words, and its count unless its head has the same.
pub(super) fn texts(graph: &Flowchart) -> Vec<Vec<Line>> {
    let mut ways_out = vec![0; graph.node_count()];
    for (_, from, to, _) in graph.edges() {
        ways_out[from.index()] += usize::from(graph.node(to).tone != Tone::Wrong);
    }

    let mut all = Vec::new();
    for (_, from, to, edge) in graph.edges() {
        // A line that does not fork has the count of its tail.
        let has_count = edge.count != graph.node(to).calls && ways_out[from.index()] > 1;
        let count = (has_count && edge.count > 0).then(|| units::count(edge.count));
        let parts = match (&edge.words[..], count) {
            // The words on an edge of two runs have both of its counts.
            ([word], _) if word.contains('→') => vec![word.clone()],
            ([word], Some(count)) => vec![format!("{word}: {count}")],
            ([], count) => Vec::from_iter(count),
            (words, _) => words.to_vec(),
        };
        all.push(joined(parts));
    }
    all
}

/// Puts as many parts on each line as fit.
fn joined(parts: Vec<String>) -> Vec<Line> {
    let mut lines: Vec<Line> = Vec::new();
    for part in parts {
        let longer = lines
            .last()
            .map(|line| Line::new(&format!("{} · {part}", line.text), MEASUREMENT_SIZE));
        match longer.filter(|line| line.width <= MAX_WIDTH).zip(lines.last_mut()) {
            Some((longer, last)) => *last = longer,
            None => lines.push(Line::truncated(&part, MEASUREMENT_SIZE, MAX_WIDTH)),
        }
    }
    lines
}

/// Places each label at the first free place along its line. One without any stays in the edge's tooltip.
pub(super) fn place(texts: &[Vec<Line>], edges: &mut [PlacedEdge], nodes: &[Rect], widths: &[f64]) {
    let mut taken = nodes.to_vec();
    for (arrow, width) in edges.iter().zip(widths) {
        taken.extend(arrow.points.windows(2).map(|ends| covered(ends[0], ends[1], *width)));
    }

    for ((lines, arrow), line_width) in texts.iter().zip(edges).zip(widths) {
        let width = lines.iter().map(|line| line.width).fold(0.0, f64::max);
        let size = Rect { x: 0.0, y: 0.0, width, height: SMALL_LINE * lines.len() as f64 };
        let is_free =
            |rect: &Rect| rect.x >= MARGIN && taken.iter().all(|other| !other.overlaps(rect, -1.0));

        let segments = arrow.points.windows(2).filter(|_| !lines.is_empty());
        let mut places =
            segments.flat_map(|ends| places_along(covered(ends[0], ends[1], *line_width), size));
        arrow.label = places.find(is_free);
        taken.extend(arrow.label);
    }
}

/// Returns the area of a horizontal or vertical piece of a line.
fn covered(from: Point, to: Point, line_width: f64) -> Rect {
    let (width, height) = ((from.x - to.x).abs(), (from.y - to.y).abs());
    let rect = Rect { x: from.x.min(to.x), y: from.y.min(to.y), width, height };
    if width > height {
        Rect { y: rect.y - line_width / 2.0, height: line_width, ..rect }
    } else {
        Rect { x: rect.x - line_width / 2.0, width: line_width, ..rect }
    }
}

/// Lists the places for a label of some size beside a piece of a line, best first.
fn places_along(piece: Rect, size: Rect) -> Vec<Rect> {
    let gap = 2.0 * CLEARANCE;
    if piece.width > piece.height {
        let (above, below) = (piece.y - CLEARANCE - size.height, piece.bottom() + CLEARANCE);
        let (first, last) = (piece.x + 2.0 * gap, piece.right() - 2.0 * gap - size.width);

        // Beyond a short piece, a label would seem to be that of another line.
        let is_long = piece.width > size.width / 2.0;
        let corners = [[first, above], [last, above], [first, below], [last, below]];
        return corners.into_iter().filter(|_| is_long).map(|[x, y]| size.moved(x, y)).collect();
    }

    // A node may be beside the start of the piece.
    let tops = (0..3).map(|step| piece.y + CLEARANCE + SMALL_LINE * f64::from(step));
    let beside =
        |y: f64| [size.moved(piece.right() + gap, y), size.moved(piece.x - gap - size.width, y)];
    tops.filter(|y| y + size.height <= piece.bottom()).flat_map(beside).collect()
}
