//! Whether the names in a picture can be read on a laptop, and folding a graph until they can.

use crate::change::fold::{FoldOptions, NothingToOpen};
use crate::graph::flow_graph::FlowGraph;
use crate::graph::style::TITLE_SIZE;
use crate::layout::{CallTree, Embedded, Layout as _, LayoutError, Size, place_to_fit};
use crate::output::measure::measure;
use crate::output::svg;

/// A laptop's window.
const SCREEN: Size = Size { width: 1440.0, height: 800.0 };
/// The smallest letters that are read without effort, in points.
const READABLE_POINTS: f64 = 8.0;
/// If the names are too small, so many of the boxes that there may be are tried one after the other, in percent.
const PERCENT_TRIED: [usize; 5] = [90, 75, 55, 40, 30];

/// How large the names of boxes are, in points, when the picture of `graph` is fitted to a laptop's window of
/// 1440 by 800 points, with its title and legend; never larger than they are drawn.
///
/// # Errors
/// When the layout fails.
pub fn name_points(graph: &FlowGraph) -> Result<f64, LayoutError> {
    let mut scene = measure(graph);
    let placed = match graph.direction() {
        _ if graph.is_call_tree() => CallTree.place(&scene.sized)?,
        Some(_) => Embedded.place(&scene.sized)?,
        None => place_to_fit(&Embedded, &mut scene.sized)?,
    };
    Ok(TITLE_SIZE * svg::size(graph, &placed).scale_into(SCREEN))
}

impl FlowGraph {
    /// As [`FlowGraph::folded`], and folded on until the names in the picture can be read on a laptop
    /// without zooming in, as far as that can be had.
    ///
    /// # Errors
    /// When there is nothing of a name that is to be opened.
    pub fn folded_to_read(&self, options: &FoldOptions) -> Result<FlowGraph, NothingToOpen> {
        // A picture that cannot be placed is refused when it is drawn.
        self.folded_until_read(options, |graph| name_points(graph).unwrap_or(f64::INFINITY))
    }

    /// As [`FlowGraph::folded_to_read`], for a picture whose names have so many `points`.
    pub(crate) fn folded_until_read(
        &self,
        options: &FoldOptions,
        points: impl Fn(&FlowGraph) -> f64,
    ) -> Result<FlowGraph, NothingToOpen> {
        let mut best = self.folded(options)?;
        if !options.open.is_empty() {
            return Ok(best);
        }
        let boxes_max = options.boxes_max.min(self.box_count());
        let mut best_points = points(&best);
        for percent in PERCENT_TRIED {
            if best_points >= READABLE_POINTS {
                break;
            }
            let mut fewer = options.clone();
            fewer.boxes_max = boxes_max * percent / 100;
            let folded = self.folded(&fewer)?;
            let folded_points = points(&folded);
            if folded_points > best_points {
                (best, best_points) = (folded, folded_points);
            }
        }
        Ok(best)
    }
}
