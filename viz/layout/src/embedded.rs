//! The built-in layout engine: the Sugiyama layout in `layered`, followed by placement of the
//! labels that have no rank (`labels`).

use super::geometry::{Placed, SizedGraph};
use super::labels;
use super::layered;
use crate::engine::{Layout, LayoutError, validate};

/// The built-in layered (Sugiyama) layout engine.
#[derive(Clone, Copy, Debug, Default)]
pub struct Embedded;

impl Layout for Embedded {
    fn name(&self) -> &'static str {
        "embedded"
    }

    fn place(&self, graph: &SizedGraph) -> Result<Placed, LayoutError> {
        validate(graph)?;
        if graph.nodes.is_empty() && graph.clusters.is_empty() {
            return Ok(Placed::default());
        }
        let mut placed = layered::place(graph);
        labels::place_labels(graph, &mut placed);
        placed.normalize();
        Ok(placed)
    }
}
