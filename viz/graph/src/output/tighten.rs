//! Changes the layout hints of a top-down chart, such as the overview of reads, until it fits its page.
//!
//! An edge within a rank saves height and takes width. Steepest descent turns the few edges that help most
//! into such edges, or out of them.

use crate::change::collapse::DEFAULT_MAX_NODES;
use crate::graph::flow_graph::FlowGraph;
use crate::layout::{Embedded, Layout as _, LayoutError, SizedGraph};
use crate::output::svg;

/// The least gap between two ranks, in points: twice the length of an arrowhead.
const TIGHT_RANK_GAP: f64 = 16.0;
/// Maximum number of changed edges. Each takes one layout for every edge of the chart.
const MAX_CHANGES: usize = 3;
/// Excess height counts this many times. A column scales a wide picture down, but not a tall one.
const HEIGHT_WEIGHT: f64 = 3.0;

pub(super) fn tighten(graph: &FlowGraph, sized: &mut SizedGraph) -> Result<(), LayoutError> {
    if graph.edge_count() > DEFAULT_MAX_NODES || overflow(graph, sized)? <= 0.0 {
        return Ok(());
    }
    sized.hints.rank_gap = Some(TIGHT_RANK_GAP);

    // A label has no room within a rank, unless its edge ends the chart.
    let mut edges = Vec::from_iter(0..sized.arrows.len());
    edges.retain(|index| {
        let edge = &sized.arrows[*index];
        let is_last = sized.arrows.iter().all(|next| next.from != edge.to);
        edge.hints.min_len == 0 || edge.label.is_none() || is_last
    });

    let mut least = overflow(graph, sized)?;
    for _ in 0..MAX_CHANGES {
        let mut best = None;
        for index in edges.iter().copied().rev() {
            if least <= 0.0 {
                break;
            }

            toggle(sized, index);
            let rest = overflow(graph, sized)?;
            if rest < least {
                (least, best) = (rest, Some(index));
            }
            toggle(sized, index);
        }

        let Some(index) = best else { break };
        toggle(sized, index);
    }
    Ok(())
}

/// Lets the head of an edge stay in the rank of its tail, or forbids that.
fn toggle(sized: &mut SizedGraph, index: usize) {
    let hints = &mut sized.arrows[index].hints;
    hints.min_len = u32::from(hints.min_len == 0);
}

/// Returns the weighted sum of the width and the height that exceed the page of a chart, in points.
fn overflow(graph: &FlowGraph, sized: &SizedGraph) -> Result<f64, LayoutError> {
    let (size, page) = (svg::size(graph, &Embedded.place(sized)?), svg::screen(graph));
    Ok((size.width - page.width).max(0.0) + HEIGHT_WEIGHT * (size.height - page.height).max(0.0))
}
