//! Chooses the rank direction when none is specified: left to right, or top to bottom if that fits
//! a screen better.

use super::{Direction, Layout, LayoutError, Placed, Size, SizedGraph};

/// Screen width in points, and its aspect ratio.
const SCREEN_WIDTH: f64 = 1_600.0;
const SCREEN_ASPECT: f64 = 16.0 / 9.0;
/// Minimum scale at which a chart is legible.
const READABLE: f64 = 0.8;
/// Node count above which a graph fits a screen in neither direction.
const BOXES_MAX: usize = 500;

/// Lays out `graph` from left to right, or from top to bottom if that displays larger on a screen.
/// The chosen direction is stored in the hints of `graph`.
pub(crate) fn place_to_fit(
    engine: &dyn Layout,
    graph: &mut SizedGraph,
) -> Result<Placed, LayoutError> {
    let aspect = graph.hints.aspect.unwrap_or(SCREEN_ASPECT);
    place_to_fit_room(engine, graph, Size { width: SCREEN_WIDTH, height: SCREEN_WIDTH / aspect })
}

/// Like [`place_to_fit`], for a custom viewport.
pub(crate) fn place_to_fit_room(
    engine: &dyn Layout,
    graph: &mut SizedGraph,
    room: Size,
) -> Result<Placed, LayoutError> {
    let across = engine.place(graph)?;
    let scale = across.size.scale_into(room);
    if scale >= READABLE || graph.boxes.len() > BOXES_MAX {
        return Ok(across);
    }
    graph.hints.direction = Direction::TopDown;
    match engine.place(graph) {
        Ok(mut down) if down.size.scale_into(room) > scale => {
            if begins_right(graph, &down) {
                mirror(&mut down);
            }
            Ok(down)
        }
        Ok(_) | Err(_) => {
            graph.hints.direction = Direction::LeftRight;
            Ok(across)
        }
    }
}

/// A chart whose entry node lies beyond this fraction of its width is mirrored, since people read
/// from the left.
const BEGIN_MAX: f64 = 0.6;

/// Whether the entry node of a top-to-bottom layout is on the right.
fn begins_right(graph: &SizedGraph, placed: &Placed) -> bool {
    let mut calls = vec![(0, 0); graph.boxes.len()];
    for arrow in graph.arrows.iter().filter(|arrow| arrow.from != arrow.to) {
        calls[arrow.from].0 += 1;
        calls[arrow.to].1 += 1;
    }
    let begins = (0..calls.len()).filter(|at| matches!(calls[*at], (1.., 0)));
    let first = begins.min_by(|a, b| {
        let height = |at: &usize| placed.boxes[*at].y;
        height(a).total_cmp(&height(b)).then(calls[*b].0.cmp(&calls[*a].0))
    });
    first.is_some_and(|at| placed.boxes[at].center().x > placed.size.width * BEGIN_MAX)
}

/// Mirrors a layout horizontally.
fn mirror(placed: &mut Placed) {
    let width = placed.size.width;
    let labels = placed.arrows.iter_mut().filter_map(|arrow| arrow.label.as_mut());
    for rect in placed.boxes.iter_mut().chain(&mut placed.clusters).chain(labels) {
        rect.x = width - rect.right();
    }
    for at in placed.arrows.iter_mut().flat_map(|arrow| &mut arrow.points) {
        at.x = width - at.x;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::{Embedded, SizedEdge, SizedNode};

    /// A chain of `deep` nodes, with `wide` nodes beside the last one.
    fn graph(deep: usize, wide: usize) -> SizedGraph {
        let size = Size { width: 150.0, height: 40.0 };
        let arrow = |from, to| SizedEdge { from, to, ..SizedEdge::default() };
        let behind = (1..deep).map(|to| arrow(to - 1, to));
        let beside = (0..wide).map(|at| arrow(deep - 1, deep + at));
        SizedGraph {
            boxes: vec![SizedNode { size, ..SizedNode::default() }; deep + wide],
            arrows: behind.chain(beside).collect(),
            ..SizedGraph::default()
        }
    }

    #[test]
    fn a_long_chain_is_read_from_top_to_bottom() {
        for (deep, wide, expected) in [
            (3, 2, Direction::LeftRight),
            (20, 1, Direction::TopDown),
            (3, 40, Direction::LeftRight),
            (600, 1, Direction::LeftRight),
        ] {
            let mut graph = graph(deep, wide);
            let placed = place_to_fit(&Embedded, &mut graph).unwrap();
            assert_eq!(graph.hints.direction, expected, "{deep} deep, {wide} wide");
            assert_eq!(Embedded.place(&graph).unwrap().size, placed.size);
        }
    }

    #[test]
    fn a_picture_from_top_to_bottom_begins_at_the_left() {
        let mut graph = graph(20, 6);
        place_to_fit(&Embedded, &mut graph).unwrap();
        let mut placed = Embedded.place(&graph).unwrap();
        // Half of the calls go to the left of the main path, so it starts in the middle.
        assert!(!begins_right(&graph, &placed));
        placed.size.width *= 1.5;
        let before = placed.clone();
        mirror(&mut placed);
        assert!(begins_right(&graph, &placed) && placed != before);
        mirror(&mut placed);
        assert_eq!(placed.boxes, before.boxes);
    }

    #[test]
    fn requested_aspect_ratio_decides_packing() {
        let mut graph = graph(20, 1);
        graph.hints.aspect = Some(20.0);
        place_to_fit(&Embedded, &mut graph).unwrap();
        assert_eq!(graph.hints.direction, Direction::LeftRight);
    }
}
