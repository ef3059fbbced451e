//! Lets a further edge into shared code join the first one, so that they end in one arrowhead.

use super::{BRANCH, ROW_GAP, STUB, Tree};
use crate::layout::labels::title_rect;
use crate::layout::{Placed, Point, Rect};

/// Routes an edge to the right and then up or down to its head. Returns `false` if that way is not free, or
/// a label would make it unclear which edge is which.
pub(super) fn add(tree: &Tree<'_>, index: usize, placed: &mut Placed) -> bool {
    let edge = &tree.graph.arrows[index];
    let (tail, head) = (placed.boxes[edge.from], placed.boxes[edge.to]);
    let x = head.x - BRANCH;
    if edge.label.is_some() || tree.label(edge.to).is_some() || x < tail.right() + STUB {
        return false;
    }

    let start = Point { x: tail.right(), y: tail.y + tree.anchor(edge.from) };
    let end = Point { x: head.x, y: head.y + tree.anchor(edge.to) };
    let points = vec![start, Point { x, ..start }, Point { x, ..end }, end];

    let nodes = placed.boxes.iter().copied().filter(|rect| *rect != tail);
    let labels = placed.arrows.iter().filter_map(|other| other.label);
    let titles = placed.clusters.iter().zip(&tree.graph.clusters);
    let titles = titles.map(|(rect, frame)| title_rect(rect, frame.title));
    let others = placed.arrows.iter().zip(&tree.graph.arrows).filter(|(_, it)| it.to != edge.to);
    let segments = others.flat_map(|(other, _)| other.points.windows(2).map(bounds));

    let own = [bounds(&points[..2]), bounds(&points[1..3])];
    let mut obstacles = nodes.chain(labels).chain(titles).chain(segments);
    if obstacles.any(|rect| own.iter().any(|part| part.overlaps(&rect, -ROW_GAP / 2.0))) {
        return false;
    }

    placed.arrows[index].points = points;
    true
}

/// Returns the bounding box of the two ends of a segment.
fn bounds(ends: &[Point]) -> Rect {
    let (one, other) = (ends[0], ends[1]);
    let (width, height) = ((one.x - other.x).abs(), (one.y - other.y).abs());
    Rect { x: one.x.min(other.x), y: one.y.min(other.y), width, height }
}
