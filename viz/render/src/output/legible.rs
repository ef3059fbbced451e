//! Checks whether labels are legible on a page or a screen.

use std::collections::{HashMap, HashSet};

use raftlens_layout::internal::{
    Direction, Embedded, Indented, Layout as _, LayoutError, Placed, Size, SizedGraph,
    place_columns, place_to_fit, size_in_columns,
};

use crate::graph::annotations::ChartLayout;
use crate::graph::flow_graph::{Flowchart, NodeId};
use crate::graph::style::TITLE_SIZE;
use crate::output::column::place_in_column;
use crate::output::measure::{columns, measure};
use crate::output::svg;

/// Default node limit: the number of nodes that are legible on a laptop without zooming.
pub const DEFAULT_MAX_NODES: usize = 40;
/// Minimum legible font size, in points.
const MIN_LEGIBLE_FONT_SIZE: f64 = 8.0;
/// The same for the names in a chart that carries a report: its measurements then have 9 points.
const MIN_REPORT_FONT_SIZE: f64 = 10.4;
/// A report's graph leaves the plain left-to-right layout only to be displayed this much larger.
const MIN_GAIN: f64 = 1.06;

/// Returns the font size of node names, in points, when the chart of `graph` with title and legend
/// is scaled to fit a 1440 by 800 point laptop window or, for a call flow of spans, a page of 880 by
/// 1,100 points. It never exceeds the unscaled size.
///
/// # Errors
/// Fails if layout fails.
pub fn fitted_font_size(graph: &Flowchart) -> Result<f64, LayoutError> {
    Ok(TITLE_SIZE * chart_size(graph)?.scale_to_fit(svg::screen(graph)))
}

/// Returns the size of a chart with its title and legend.
pub fn chart_size(graph: &Flowchart) -> Result<Size, LayoutError> {
    let graph = &*graph.labelled();
    let mut scene = measure(graph);
    let placed = match graph.direction() {
        Some(_) => Embedded.place(&scene.sized)?,
        None => place_on_screen(graph, &mut scene.sized)?,
    };
    Ok(svg::size(graph, &placed))
}

/// Whether all text of a report's chart is legible on its page or screen.
pub fn is_legible(graph: &Flowchart) -> bool {
    fits_page(graph, false)
}

/// The same. With `is_first`, a chart must also have no more columns than its page is meant for.
pub fn fits_page(graph: &Flowchart, is_first: bool) -> bool {
    if graph.frames().is_none() {
        return fitted_font_size(graph).is_ok_and(|size| size >= min_font_size(graph));
    }

    let graph = &*graph.labelled();
    let sized = measure(graph).sized;
    let size = match graph.is_in_columns() {
        true if is_first && columns::has_too_many(graph, &sized) => return false,
        true => size_in_columns(&sized),
        false => indented(graph).place(&sized).map(|placed| Some(placed.size)),
    };
    let Ok(Some(size)) = size else { return false };

    let whole = svg::size(graph, &Placed { size, ..Placed::default() });
    TITLE_SIZE * whole.scale_to_fit(svg::screen(graph)) >= min_font_size(graph)
}

/// Returns the least legible size of the names in a chart, in points. On a page, nothing may shrink.
fn min_font_size(graph: &Flowchart) -> f64 {
    match (svg::is_for_page(graph) || graph.annotations.is_for_column(), graph.is_report()) {
        (true, _) => TITLE_SIZE,
        (false, true) => MIN_REPORT_FONT_SIZE,
        (false, false) => MIN_LEGIBLE_FONT_SIZE,
    }
}

/// Lays out a graph in the direction that suits a screen, and stores that in the hints of `sized`.
/// For a report, the title and the plot count too.
pub(super) fn place_on_screen(
    graph: &Flowchart,
    sized: &mut SizedGraph,
) -> Result<Placed, LayoutError> {
    if let Some(width) = graph.annotations.width.filter(|_| graph.annotations.is_structure()) {
        return place_in_column(graph, sized, width);
    }

    // If the columns have no room for an edge, the layered engine routes it.
    if (sized.hints.aspect.is_none() || graph.annotations.is_for_column())
        && graph.frames().is_some()
    {
        let placed = match graph.is_in_columns() {
            true => place_columns(sized)?,
            false => Some(indented(graph).place(sized)?),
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
    for ((id, from, to, _), edge) in graph.edges().zip(&mut stepped.edges) {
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

fn indented(graph: &Flowchart) -> Indented {
    Indented {
        width: svg::inner_width(graph),
        is_inverted: graph.annotations.layout == ChartLayout::Callers,
    }
}

impl Flowchart {
    /// Indents a tree whose columns would exceed the width of its column of text, or leave an edge no room.
    #[doc(hidden)]
    pub fn indent_if_too_wide(&mut self) {
        let may_change = self.annotations.is_for_column() && !self.annotations.keeps_columns;
        if !self.is_in_columns() || !may_change {
            return;
        }

        let placed = place_columns(&measure(&self.labelled()).sized).ok().flatten();
        if placed.is_none_or(|placed| placed.size.width > svg::inner_width(self)) {
            self.annotations.layout = ChartLayout::Indented;
        }
    }
}
