//! Lays out a tree of calls as a flow chart: in columns from left to right, with callees in input order.
//!
//! The layered engine reorders nodes to reduce crossings, and lets each have its own width. Here the order
//! is meaningful, and a tree has no crossings to reduce. So the three phases of Sugiyama's method are simple:
//!
//! | phase | where |
//! |---|---|
//! | give each node a column, so that a page has room for them | `grid.rs` |
//! | stack the subtrees, with each caller at the middle of its callees | `rows.rs` |
//! | draw each edge as a curve of its own | `curves.rs` |
//!
//! The nodes are in pre-order, and the first edge into each is its tree edge. A frame holds successive
//! siblings with the nodes below them. A callee that leaves the frame of its caller stands to the right of it.

mod curves;
mod grid;
mod rows;
mod tree;

use super::channels;
use super::geometry::{Placed, Size, SizedGraph};
use crate::engine::{LayoutError, validate};
pub use grid::ColumnGrid;
pub use grid::limit_columns;
use tree::Tree;

/// Padding of a frame, in points.
pub const FRAME_PADDING: f64 = 8.0;
/// The distance of a label from the left side of its node where an edge arrives from above, in points.
pub const LABEL_INDENT: f64 = 22.0;
/// The room that further edges may take beside and below the tree, in points: a lane, or three tracks.
const TRACK_ROOM: f64 = 18.0;

/// Lays out a forest whose edges [`limit_columns`] has prepared. Returns `None` if an edge cannot be routed.
pub fn place_columns(graph: &SizedGraph) -> Result<Option<Placed>, LayoutError> {
    validate(graph)?;
    let tree = Tree::new(graph);
    let Some(grid) = ColumnGrid::of_tree(&tree) else { return Ok(None) };

    let mut draft = rows::place(&tree, &grid);
    let missing = curves::add(&tree, &grid, &mut draft);
    draft.placed.normalize();
    Ok(channels::add_edges(graph, draft.placed, &missing))
}

/// Returns the room that the further edges of a tree may need around it, in points.
pub fn track_room(graph: &SizedGraph) -> f64 {
    let tree = Tree::new(graph);
    if (0..graph.edges.len()).all(|edge| tree.is_tree_edge(edge)) { 0.0 } else { TRACK_ROOM }
}

/// Returns the size that [`place_columns`] needs at most. It draws no edge, which would take most of the time.
pub fn size_in_columns(graph: &SizedGraph) -> Result<Option<Size>, LayoutError> {
    validate(graph)?;
    let tree = Tree::new(graph);
    let Some(grid) = ColumnGrid::of_tree(&tree) else { return Ok(None) };

    let mut placed = rows::place(&tree, &grid).placed;
    placed.normalize();

    let room = track_room(graph);
    Ok(Some(Size { width: placed.size.width + room, height: placed.size.height + room }))
}
