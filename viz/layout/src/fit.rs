//! Chooses the rank direction when none is specified: left to right, or top to bottom if that fits
//! a screen better.

use crate::engine::{Layout, LayoutError};
use crate::geometry::{Direction, Placed, Size, SizedGraph};

/// Screen width in points, and its aspect ratio.
const SCREEN_WIDTH: f64 = 1_600.0;
const SCREEN_ASPECT: f64 = 16.0 / 9.0;
/// Minimum scale at which a chart is legible.
const MIN_LEGIBLE_SCALE: f64 = 0.8;
/// Node count above which a graph fits a screen in neither direction.
const MAX_NODES: usize = 500;

/// Lays out `graph` from left to right, or from top to bottom if that displays larger on a screen.
/// The chosen direction is stored in the hints of `graph`.
pub fn place_to_fit(engine: &dyn Layout, graph: &mut SizedGraph) -> Result<Placed, LayoutError> {
    let aspect = graph.hints.aspect.unwrap_or(SCREEN_ASPECT);
    place_to_fit_viewport(
        engine,
        graph,
        Size { width: SCREEN_WIDTH, height: SCREEN_WIDTH / aspect },
    )
}

/// Like `place_to_fit`, for a custom viewport.
fn place_to_fit_viewport(
    engine: &dyn Layout,
    graph: &mut SizedGraph,
    viewport: Size,
) -> Result<Placed, LayoutError> {
    let horizontal = engine.place(graph)?;
    let scale = horizontal.size.scale_to_fit(viewport);
    if scale >= MIN_LEGIBLE_SCALE || graph.nodes.len() > MAX_NODES {
        return Ok(horizontal);
    }
    graph.hints.direction = Direction::TopDown;
    match engine.place(graph) {
        Ok(mut vertical) if vertical.size.scale_to_fit(viewport) > scale => {
            if entry_is_on_right(graph, &vertical) {
                mirror(&mut vertical);
            }
            Ok(vertical)
        }
        Ok(_) | Err(_) => {
            graph.hints.direction = Direction::LeftRight;
            Ok(horizontal)
        }
    }
}

/// A chart whose entry node lies beyond this fraction of its width is mirrored, since people read
/// from the left.
const MIRROR_THRESHOLD: f64 = 0.6;

/// Whether the entry node of a top-to-bottom layout is on the right.
fn entry_is_on_right(graph: &SizedGraph, placed: &Placed) -> bool {
    let mut degrees = vec![(0, 0); graph.nodes.len()];
    for edge in graph.edges.iter().filter(|edge| edge.from != edge.to) {
        degrees[edge.from].0 += 1;
        degrees[edge.to].1 += 1;
    }
    let entries = (0..degrees.len()).filter(|at| matches!(degrees[*at], (1.., 0)));
    let first = entries.min_by(|a, b| {
        let height = |at: &usize| placed.nodes[*at].y;
        height(a).total_cmp(&height(b)).then(degrees[*b].0.cmp(&degrees[*a].0))
    });
    first.is_some_and(|at| placed.nodes[at].center().x > placed.size.width * MIRROR_THRESHOLD)
}

/// Mirrors a layout horizontally.
fn mirror(placed: &mut Placed) {
    let width = placed.size.width;
    let labels = placed.edges.iter_mut().filter_map(|edge| edge.label.as_mut());
    for rect in placed.nodes.iter_mut().chain(&mut placed.clusters).chain(labels) {
        rect.x = width - rect.right();
    }
    for at in placed.edges.iter_mut().flat_map(|edge| &mut edge.points) {
        at.x = width - at.x;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::embedded::Embedded;
    use crate::geometry::{SizedEdge, SizedNode};

    /// A chain of `depth` nodes, with `fan_out` nodes beside the last one.
    fn graph(depth: usize, fan_out: usize) -> SizedGraph {
        let size = Size { width: 150.0, height: 40.0 };
        let edge = |from, to| SizedEdge { from, to, ..SizedEdge::default() };
        let chain = (1..depth).map(|to| edge(to - 1, to));
        let leaves = (0..fan_out).map(|at| edge(depth - 1, depth + at));
        SizedGraph {
            nodes: vec![SizedNode { size, ..SizedNode::default() }; depth + fan_out],
            edges: chain.chain(leaves).collect(),
            ..SizedGraph::default()
        }
    }

    #[test]
    fn a_long_chain_is_laid_out_top_to_bottom() {
        for (depth, fan_out, expected) in [
            (3, 2, Direction::LeftRight),
            (20, 1, Direction::TopDown),
            (3, 40, Direction::LeftRight),
            (600, 1, Direction::LeftRight),
        ] {
            let mut graph = graph(depth, fan_out);
            let placed = place_to_fit(&Embedded, &mut graph).unwrap();
            assert_eq!(graph.hints.direction, expected, "{depth} deep, {fan_out} wide");
            assert_eq!(Embedded.place(&graph).unwrap().size, placed.size);
        }
    }

    #[test]
    fn a_top_to_bottom_layout_starts_on_the_left() {
        let mut graph = graph(20, 6);
        place_to_fit(&Embedded, &mut graph).unwrap();
        let mut placed = Embedded.place(&graph).unwrap();
        // Half of the calls go to the left of the main path, so it starts in the middle.
        assert!(!entry_is_on_right(&graph, &placed));
        placed.size.width *= 1.5;
        let before = placed.clone();
        mirror(&mut placed);
        assert!(entry_is_on_right(&graph, &placed) && placed != before);
        mirror(&mut placed);
        assert_eq!(placed.nodes, before.nodes);
    }

    #[test]
    fn requested_aspect_ratio_decides_packing() {
        let mut graph = graph(20, 1);
        graph.hints.aspect = Some(20.0);
        place_to_fit(&Embedded, &mut graph).unwrap();
        assert_eq!(graph.hints.direction, Direction::LeftRight);
    }
}
