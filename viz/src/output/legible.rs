//! Checks whether labels are legible on a laptop screen, and collapses a graph until they are.

use crate::change::collapse::{CollapseOptions, ExpandError};
use crate::graph::flow_graph::FlowGraph;
use crate::graph::style::TITLE_SIZE;
use crate::layout::{CallTree, Embedded, Layout as _, LayoutError, Size, place_to_fit};
use crate::output::measure::measure;
use crate::output::svg;

/// Size of a laptop window, in points.
const SCREEN: Size = Size { width: 1440.0, height: 800.0 };
/// Minimum legible font size, in points.
const MIN_LEGIBLE_FONT_SIZE: f64 = 8.0;
/// Percentages of the node limit to try in turn while names are too small.
const NODE_LIMIT_PERCENTS: [usize; 5] = [90, 75, 55, 40, 30];

/// Returns the font size of node names, in points, when the chart of `graph` with title and legend
/// is scaled to fit a 1440 by 800 point laptop window. It never exceeds the unscaled size.
///
/// # Errors
/// Fails if layout fails.
pub fn fitted_font_size(graph: &FlowGraph) -> Result<f64, LayoutError> {
    let mut scene = measure(graph);
    let placed = match graph.direction() {
        _ if graph.is_call_tree() => CallTree.place(&scene.sized)?,
        Some(_) => Embedded.place(&scene.sized)?,
        None => place_to_fit(&Embedded, &mut scene.sized)?,
    };
    Ok(TITLE_SIZE * svg::size(graph, &placed).scale_to_fit(SCREEN))
}

impl FlowGraph {
    /// Like [`FlowGraph::collapsed`], but keeps collapsing until node names are legible on a laptop
    /// without zooming, if possible.
    ///
    /// # Errors
    /// Fails if a name to expand matches nothing.
    pub fn collapsed_until_legible(
        &self,
        options: &CollapseOptions,
    ) -> Result<FlowGraph, ExpandError> {
        // A layout failure is reported later, when the graph is drawn.
        self.collapsed_until_legible_by(options, |graph| {
            fitted_font_size(graph).unwrap_or(f64::INFINITY)
        })
    }

    /// Like [`FlowGraph::collapsed_until_legible`], with `font_size` computing the font size of names.
    pub(crate) fn collapsed_until_legible_by(
        &self,
        options: &CollapseOptions,
        font_size: impl Fn(&FlowGraph) -> f64,
    ) -> Result<FlowGraph, ExpandError> {
        let mut best = self.collapsed(options)?;
        if !options.open.is_empty() {
            return Ok(best);
        }
        let max_nodes = options.boxes_max.min(self.node_count());
        let mut best_font_size = font_size(&best);
        for percent in NODE_LIMIT_PERCENTS {
            if best_font_size >= MIN_LEGIBLE_FONT_SIZE {
                break;
            }
            let mut fewer = options.clone();
            fewer.boxes_max = max_nodes * percent / 100;
            let collapsed = self.collapsed(&fewer)?;
            let collapsed_font_size = font_size(&collapsed);
            if collapsed_font_size > best_font_size {
                (best, best_font_size) = (collapsed, collapsed_font_size);
            }
        }
        Ok(best)
    }
}
