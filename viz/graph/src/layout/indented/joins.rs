//! Routes a further edge into a node on the right of the tree, away from the trunks of the calls.

use super::{BRANCH, IndentedTree, PADDING, ROW_GAP, STUB};
use crate::layout::labels::title_rect;
use crate::layout::{Placed, Point, Rect};

/// Routes an edge to the right, and then up or down to its head. Returns `false` if no such way is free, or
/// the edge needs room for a label.
pub(super) fn add(tree: &IndentedTree<'_>, index: usize, placed: &mut Placed) -> bool {
    let edge = &tree.graph.arrows[index];
    if edge.label.is_some() {
        return false;
    }

    let (tail, head) = (placed.boxes[edge.from], placed.boxes[edge.to]);
    let start = Point { x: tail.right(), y: tail.y + tree.anchor(edge.from) };
    let line = head.y + tree.anchor(edge.to);
    let way = |x, end_x| {
        vec![start, Point { x, ..start }, Point { x, y: line }, Point { x: end_x, y: line }]
    };

    // It joins the first edge in one arrowhead, unless a label would make it unclear which is which.
    let joining = way(head.x - BRANCH, head.x);
    let can_join = tree.label(edge.to).is_none() && joining[1].x >= tail.right() + STUB;
    if can_join && is_free(tree, index, placed, &joining[..3]) {
        placed.arrows[index].points = joining;
        return true;
    }
    if line <= start.y {
        return false;
    }

    // A value that is passed down goes around all that lies between.
    let between = placed
        .boxes
        .iter()
        .chain(&placed.clusters)
        .filter(|it| it.y < line && it.bottom() > start.y);
    let x = between.map(|rect| rect.right() + PADDING).fold(head.right() + BRANCH, f64::max);
    let around = way(x, head.right());
    if !tree.is_far_ahead(index) || !is_free(tree, index, placed, &around) {
        return false;
    }

    placed.size.width = placed.size.width.max(x);
    placed.arrows[index].points = around;
    true
}

/// Whether the segments between `points` of an edge touch no other node, text or edge.
fn is_free(tree: &IndentedTree<'_>, index: usize, placed: &Placed, points: &[Point]) -> bool {
    let edge = &tree.graph.arrows[index];
    let ends = [placed.boxes[edge.from], placed.boxes[edge.to]];

    let nodes = placed.boxes.iter().copied().filter(|rect| !ends.contains(rect));
    let labels = placed.arrows.iter().filter_map(|other| other.label);
    let titles = placed.clusters.iter().zip(&tree.graph.clusters);
    let titles = titles.map(|(rect, frame)| title_rect(rect, frame.title));

    // Further edges from one node share their start.
    let others =
        placed.arrows.iter().zip(&tree.graph.arrows).enumerate().filter(|(at, (_, it))| {
            it.to != edge.to
                && !(it.from == edge.from
                    && tree.is_far_ahead(index)
                    && tree.further_edges.contains(at))
        });
    let segments = others.flat_map(|(_, (other, _))| other.points.windows(2).map(bounds));

    let own = Vec::from_iter(points.windows(2).map(bounds));
    let mut obstacles = nodes.chain(labels).chain(titles).chain(segments);
    !obstacles.any(|rect| own.iter().any(|part| part.overlaps(&rect, -ROW_GAP / 2.0)))
}

/// Returns the bounding box of the two ends of a segment.
fn bounds(ends: &[Point]) -> Rect {
    let (one, other) = (ends[0], ends[1]);
    let (width, height) = ((one.x - other.x).abs(), (one.y - other.y).abs());
    Rect { x: one.x.min(other.x), y: one.y.min(other.y), width, height }
}
