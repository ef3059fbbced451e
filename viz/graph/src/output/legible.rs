//! Checks whether labels are legible on a page or a screen, and collapses a graph until they are.

use std::collections::{HashMap, HashSet};

use crate::change::collapse::{CollapseOptions, DEFAULT_MAX_NODES, ExpandError};
use crate::graph::flow_graph::{FlowGraph, NodeId};
use crate::graph::style::TITLE_SIZE;
use crate::layout::columns::{place_columns, size_in_columns};
use crate::layout::{
    Direction, Embedded, Layout as _, LayoutError, Placed, SizedGraph, place_to_fit, place_tree,
    tree_size,
};
use crate::output::column::place_in_column;
use crate::output::measure::{columns, measure};
use crate::output::svg;

/// Minimum legible font size, in points.
const MIN_LEGIBLE_FONT_SIZE: f64 = 8.0;
/// The same for the names in a chart that carries a report: its measurements then have 9 points.
const MIN_REPORT_FONT_SIZE: f64 = 10.4;
/// A report's graph leaves the plain left-to-right layout only to be displayed this much larger.
const MIN_GAIN: f64 = 1.06;
/// Percentages of the node limit to try in turn while names are too small.
const NODE_LIMIT_PERCENTS: [usize; 7] = [90, 75, 62, 50, 40, 30, 22];

/// Returns the font size of node names, in points, when the chart of `graph` with title and legend
/// is scaled to fit a 1440 by 800 point laptop window or, for a call flow of spans, a page of 880 by
/// 1,100 points. It never exceeds the unscaled size.
///
/// # Errors
/// Fails if layout fails.
pub fn fitted_font_size(graph: &FlowGraph) -> Result<f64, LayoutError> {
    let graph = &*graph.labelled();
    let mut scene = measure(graph);
    let placed = match (graph.call_tree(), graph.direction()) {
        (Some(tree), _) => tree.place(&scene.sized)?,
        (None, Some(_)) => Embedded.place(&scene.sized)?,
        (None, None) => place_on_screen(graph, &mut scene.sized)?,
    };
    Ok(TITLE_SIZE * svg::size(graph, &placed).scale_to_fit(svg::screen(graph)))
}

/// Whether all text of a report's chart is legible on its page or screen.
pub fn is_legible(graph: &FlowGraph) -> bool {
    fits_page(graph, false)
}

/// The same. With `is_first`, a chart must also have no more columns than its page is meant for.
pub(crate) fn fits_page(graph: &FlowGraph, is_first: bool) -> bool {
    if graph.frames().is_none() {
        return fitted_font_size(graph).is_ok_and(|size| size >= min_font_size(graph));
    }

    let graph = &*graph.labelled();
    let sized = measure(graph).sized;
    let size = match graph.is_in_columns() {
        true if is_first && columns::has_too_many(graph, &sized) => return false,
        true => size_in_columns(&sized),
        false => tree_size(&sized, svg::inner_width(graph)).map(Some),
    };
    let Ok(Some(size)) = size else { return false };

    let whole = svg::size(graph, &Placed { size, ..Placed::default() });
    TITLE_SIZE * whole.scale_to_fit(svg::screen(graph)) >= min_font_size(graph)
}

/// Returns the least legible size of the names in a chart, in points. On a page, nothing may shrink.
fn min_font_size(graph: &FlowGraph) -> f64 {
    match (svg::is_for_page(graph), graph.is_report()) {
        (true, _) => TITLE_SIZE,
        (false, true) => MIN_REPORT_FONT_SIZE,
        (false, false) => MIN_LEGIBLE_FONT_SIZE,
    }
}

/// Lays out a graph in the direction that suits a screen, and stores that in the hints of `sized`.
/// For a report, the title and the plot count too.
pub(super) fn place_on_screen(
    graph: &FlowGraph,
    sized: &mut SizedGraph,
) -> Result<Placed, LayoutError> {
    if let Some(width) = graph.annotations.map_width {
        return place_in_column(graph, sized, width);
    }

    // If the tree has no room for an edge, the layered engine routes it.
    if sized.hints.aspect.is_none() && graph.frames().is_some() {
        let placed = match graph.is_in_columns() {
            true => place_columns(sized)?,
            false => place_tree(sized, svg::inner_width(graph))?,
        };
        if let Some(placed) = placed {
            return Ok(placed);
        }
    }
    if !graph.is_report()
        || sized.hints.aspect.is_some()
        || graph.node_count() > 4 * DEFAULT_MAX_NODES
    {
        return place_to_fit(&Embedded, sized);
    }
    let scale = |placed: &Placed| svg::screen_scale(graph, svg::size(graph, placed));
    let mut best = Embedded.place(sized)?;
    let mut vertical = sized.clone();
    vertical.hints.direction = Direction::TopDown;

    // A call to another cluster may stay in its caller's rank, which shortens a chain of services.
    let mut stepped = sized.clone();
    let callers: HashSet<_> = graph.edges().map(|(_, from, ..)| from).collect();
    let cluster = |id: NodeId| graph.node(id).owner.first();
    let mut entries: HashMap<Option<&String>, usize> = HashMap::new();
    for (_, _, to, _) in graph.edges().filter(|edge| cluster(edge.1) != cluster(edge.2)) {
        *entries.entry(cluster(to)).or_default() += 1;
    }
    let is_main = graph.main_path();
    for ((id, from, to, _), edge) in graph.edges().zip(&mut stepped.arrows) {
        let leaves_cluster = cluster(from).is_some() && cluster(from) != cluster(to);
        // Several such edges into one cluster would run over each other.
        let is_alone = is_main[id.index()] || entries.get(&cluster(to)) == Some(&1);
        if leaves_cluster && is_alone && graph.emphasis.routing.is_empty() && callers.contains(&to)
        {
            edge.hints.min_len = 0;
        }
    }
    for (candidate, is_last_resort) in [(vertical, false), (stepped, true)] {
        // A chart that fits its page stays left to right, like the documented ones.
        if (is_last_resort || svg::is_for_page(graph)) && scale(&best) >= 1.0 {
            break;
        }
        let placed = Embedded.place(&candidate)?;
        if scale(&placed) > scale(&best) * MIN_GAIN {
            (best, *sized) = (placed, candidate);
        }
    }
    Ok(best)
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
    #[doc(hidden)]
    pub fn collapsed_until_legible_by(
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
        let min_font_size = min_font_size(self);
        for percent in NODE_LIMIT_PERCENTS {
            if best_font_size >= min_font_size {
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
