//! The page around a graph: the positions of the title, the plot and the legend.

use raftlens_layout::internal::{Placed, Point, Rect, Size};

use super::Shading;
use super::legend::{self, Legend};
use super::markup::{Markup, TextStyle};
use crate::graph::annotations::COLUMN_MARGIN;
use crate::graph::distribution::Distribution;
use crate::graph::flow_graph::{ChartKind, Flowchart};
use crate::graph::source_link::sanitize_link;
use crate::graph::style::{HEADING_SIZE, SECONDARY_TEXT, TEXT};
use crate::graph::text::{Line, wrap};
use crate::output::measure::{Scene, embolden};

/// Size of a laptop window, in points.
const SCREEN: Size = Size { width: 1440.0, height: 800.0 };
/// Size of a page, in points: the column of a README or a book, and the height of a printed sheet.
const PAGE: Size = Size { width: 880.0, height: 1_100.0 };
/// Maximum enlargement of a small report; its names then have 18 points.
const MAX_ZOOM: f64 = 1.5;

/// Margin around the chart, in points.
pub(super) const MARGIN: f64 = 20.0;
/// Height reserved for the title, in points.
const HEADING: f64 = 34.0;
/// Minimum width, so that the title and legend fit.
const MIN_WIDTH: f64 = 420.0;
/// Width that a timeline's title may claim beyond its columns.
const MAX_HEADING: f64 = 640.0;
/// Between the title and a legend on the same line.
const TITLE_LEGEND_GAP: f64 = 36.0;
/// A portrait chart may be widened to this multiple of its height for that, since screens are
/// landscape.
const MAX_WIDENING: f64 = 1.5;
/// Line height of the title.
const HEADING_LINE: f64 = 21.0;
/// Font size and line height of a report's subtitle, in points.
const SUBTITLE: (f64, f64) = (12.5, 17.0);
/// Width that a report's title may claim beyond its graph: a window at the maximum enlargement.
const MAX_REPORT_HEADING: f64 = SCREEN.width / MAX_ZOOM - 2.0 * MARGIN;
/// Minimum size of a plot with its labels, in points.
const MIN_PLOT: Size = Size { width: 400.0, height: 190.0 };
/// Minimum height of a plot on a full page, in points: in a lower one, the labels of the axis thin out.
const MIN_PAGE_PLOT_HEIGHT: f64 = 165.0;
/// Maximum size of a plot, in points; a larger one would outweigh the graph.
const MAX_PLOT: Size = Size { width: 1_400.0, height: 380.0 };
/// Gap between the graph and the plot, in points.
const PLOT_GAP: f64 = 22.0;

const HEADING_STYLE: TextStyle =
    TextStyle { class: "heading", size: HEADING_SIZE, fill: TEXT.light };
const SUBTITLE_STYLE: TextStyle =
    TextStyle { class: "subheading", size: SUBTITLE.0, fill: SECONDARY_TEXT.light };

/// Whether a chart is set for a page. A chart of spans is, unless its author asks for a greater width.
pub(crate) fn is_for_page(graph: &Flowchart) -> bool {
    graph.is_report() && graph.annotations.width.is_none_or(|width| f64::from(width) <= PAGE.width)
}

/// Returns the area that a chart is read in: a page, or the window of a laptop.
pub(crate) fn screen(graph: &Flowchart) -> Size {
    let area = if is_for_page(graph) || graph.annotations.is_for_column() { PAGE } else { SCREEN };
    Size { width: graph.annotations.width.map_or(area.width, f64::from), ..area }
}

/// Returns the scale at which a report of this size opens in its window.
pub(crate) fn screen_scale(graph: &Flowchart, size: Size) -> f64 {
    let screen = screen(graph);
    (screen.width / size.width).min(screen.height / size.height).min(MAX_ZOOM)
}

/// Returns the width of that area without the margins, in points.
pub(crate) fn inner_width(graph: &Flowchart) -> f64 {
    screen(graph).width - 2.0 * margin(graph)
}

fn margin(graph: &Flowchart) -> f64 {
    if graph.annotations.is_for_column() { COLUMN_MARGIN } else { MARGIN }
}

/// Returns the distribution that a chart plots.
pub(super) fn distribution(graph: &Flowchart) -> Option<&Distribution> {
    graph.annotations.report.as_ref()?.distribution.as_ref()
}

/// The page around the graph: the title above, and the legend beside it if it fits, else below.
#[derive(Default)]
pub(super) struct PageLayout {
    heading: Vec<Line>,
    subtitle: Vec<Line>,
    pub(super) legend: Legend,
    pub(super) legend_at: Point,
    /// The top left corner of the graph.
    pub(super) graph_at: Point,
    pub(super) plot: Option<Rect>,
    pub(super) size: Size,
}

impl PageLayout {
    /// Lays out the page of a scene, unless it has its own.
    pub(super) fn around(
        graph: &Flowchart,
        scene: &Scene,
        placed: &Placed,
        shading: &Shading,
    ) -> PageLayout {
        if scene.is_whole_page() {
            return PageLayout { size: placed.size, ..PageLayout::default() };
        }
        PageLayout::new(graph, placed, shading)
    }

    pub(super) fn new(graph: &Flowchart, placed: &Placed, shading: &Shading) -> PageLayout {
        if graph.annotations.is_for_column() {
            return PageLayout::column(graph, placed, shading);
        }
        if !graph.is_report() {
            return PageLayout::plain(graph, placed, shading);
        }
        let below = PageLayout::report(graph, placed, shading, false);
        if below.plot.is_none() || is_for_page(graph) {
            return below;
        }
        let beside = PageLayout::report(graph, placed, shading, true);
        if screen_scale(graph, beside.size) > screen_scale(graph, below.size) {
            beside
        } else {
            below
        }
    }

    /// Lays out a call tree or a map, whose title and legend wrap at its width.
    fn column(graph: &Flowchart, placed: &Placed, shading: &Shading) -> PageLayout {
        let (margin, limit) = (COLUMN_MARGIN, inner_width(graph).max(placed.size.width));
        let mut heading = wrap(&graph.title, HEADING_SIZE, limit, 3);
        heading.retain(|line| !line.text.is_empty());
        let legend = Legend::new(graph, shading, limit);

        let widths = heading.iter().map(|line| line.max_width).chain([legend.width()]);
        let inner = widths.fold(placed.size.width, f64::max).min(limit);
        let top = margin + heading_height(&heading);
        let bottom = top + placed.size.height;
        PageLayout {
            size: Size { width: inner + 2.0 * margin, height: bottom + legend.height() + margin },
            heading,
            subtitle: Vec::new(),
            legend,
            legend_at: Point { x: margin, y: bottom },
            graph_at: Point { x: margin, y: top },
            plot: None,
        }
    }

    fn plain(graph: &Flowchart, placed: &Placed, shading: &Shading) -> PageLayout {
        let min_width = match graph.reading {
            ChartKind::Flow => MIN_WIDTH,
            // A timeline with one or two columns is narrower than its text.
            ChartKind::Time => {
                Line::new(&graph.title, HEADING_SIZE).max_width.clamp(MIN_WIDTH, MAX_HEADING)
            }
        };
        let mut inner = placed.size.width.max(min_width);
        let heading = match (graph.title.is_empty(), graph.reading) {
            (true, _) => Vec::new(),
            (false, ChartKind::Flow) => vec![Line::truncated(&graph.title, HEADING_SIZE, inner)],
            // A timeline's title describes what happened, and may be a full sentence.
            (false, ChartKind::Time) => wrap(&graph.title, HEADING_SIZE, inner, 3),
        };
        let top = MARGIN + heading_height(&heading);
        let mut bottom = top + placed.size.height;
        let mut legend = Legend::new(graph, shading, f64::MAX);
        let beside_title = match (&heading[..], graph.reading) {
            ([title], ChartKind::Flow) => Some(title.max_width + TITLE_LEGEND_GAP),
            _ => None,
        };
        let max_width = inner.max(placed.size.height * MAX_WIDENING);
        let legend_at = match beside_title.filter(|from| from + legend.width() <= max_width) {
            Some(from) => {
                inner = inner.max(from + legend.width());
                Point { x: MARGIN + from, y: legend::row_top(MARGIN + HEADING_SIZE) }
            }
            None => {
                legend = Legend::new(graph, shading, inner);
                let at = Point { x: MARGIN, y: bottom };
                bottom += legend.height();
                at
            }
        };
        PageLayout {
            heading,
            subtitle: Vec::new(),
            legend,
            legend_at,
            graph_at: Point { x: MARGIN, y: top },
            plot: None,
            size: Size { width: inner + 2.0 * MARGIN, height: bottom + MARGIN },
        }
    }

    /// Lays out a report, with its plot below the graph or beside it. The plot grows into the space
    /// that a window has left.
    fn report(
        graph: &Flowchart,
        placed: &Placed,
        shading: &Shading,
        is_beside: bool,
    ) -> PageLayout {
        let has_plot = distribution(graph).is_some();
        let subtitle = graph.annotations.report.as_ref().map_or("", |report| &report.subtitle);
        let mut title = Line::new(&graph.title, HEADING_SIZE);
        embolden(&mut title);
        let text_width = title.max_width.max(Line::new(subtitle, SUBTITLE.0).max_width);
        let beside_width = if is_beside { PLOT_GAP + MIN_PLOT.width } else { 0.0 };
        let min_width = if has_plot {
            MAX_REPORT_HEADING
        } else {
            // A tall graph leaves a window's width unused.
            let window_width = placed.size.height * SCREEN.width / SCREEN.height;
            let legend_width = Legend::new(graph, shading, f64::MAX).width().ceil();
            text_width.max(legend_width).clamp(MIN_WIDTH, MAX_REPORT_HEADING.max(window_width))
        };
        let mut inner = (placed.size.width + beside_width).max(min_width.min(inner_width(graph)));
        if is_beside {
            // The title and the legend take about this much height.
            let height = placed.size.height + 2.0 * MARGIN + 3.0 * HEADING;
            let window_width = height * SCREEN.width / SCREEN.height - 2.0 * MARGIN;
            inner =
                inner.max(window_width.min(placed.size.width + PLOT_GAP + MAX_PLOT.height * 1.6));
        }
        let bold_factor =
            title.max_width / Line::new(&graph.title, HEADING_SIZE).max_width.max(1.0);
        let mut heading = wrap(&graph.title, HEADING_SIZE, inner / bold_factor.max(1.0) + 1.0, 4);
        heading.iter_mut().for_each(embolden);
        if title.width <= inner {
            heading = vec![title];
        }
        let subtitle = wrap(subtitle, SUBTITLE.0, inner + 1.0, 4);
        let top = MARGIN + heading_height(&heading) + SUBTITLE.1 * subtitle.len() as f64;
        let legend = Legend::new(graph, shading, inner);

        // A tree begins at the top left, like the text above it.
        let is_tree = graph.is_tree();
        let indent = if is_tree { 0.0 } else { (inner - placed.size.width) / 2.0 };
        let mut graph_at = Point { x: MARGIN + indent, y: top };
        let mut bottom = top + placed.size.height;
        // The height that a window of this shape has for the graph and the plot.
        let window_height = (inner + 2.0 * MARGIN) * SCREEN.height / SCREEN.width;
        let free_height = window_height - top - legend.height() - MARGIN;
        let plot = has_plot.then(|| match is_beside {
            true => {
                graph_at.x = MARGIN;
                let x = MARGIN + placed.size.width + PLOT_GAP;
                let height = placed.size.height.max(free_height);
                let height = height.clamp(MIN_PLOT.height, MAX_PLOT.height);
                graph_at.y += ((height - placed.size.height) / 2.0).max(0.0);
                let y = top + ((placed.size.height - height) / 2.0).max(0.0);
                Rect { x, y, width: MARGIN + inner - x, height }
            }
            false => {
                let left = free_height - placed.size.height - PLOT_GAP;
                let width = inner.min(MAX_PLOT.width);
                let mut height = left.clamp(MIN_PLOT.height, MAX_PLOT.height);

                // A tree leaves out steps to make room for its plot, which the stages of reads cannot.
                if is_for_page(graph) && !graph.is_tree() {
                    let rest = PAGE.height - bottom - PLOT_GAP - legend.height() - MARGIN;
                    height = height.min(rest.floor().max(MIN_PAGE_PLOT_HEIGHT));
                }
                Rect { x: MARGIN + (inner - width) / 2.0, y: bottom + PLOT_GAP, width, height }
            }
        });
        bottom = plot.map_or(bottom, |plot| plot.bottom().max(bottom));
        let size = Size { width: inner + 2.0 * MARGIN, height: bottom + legend.height() + MARGIN };
        let legend_at = Point { x: MARGIN, y: bottom };
        PageLayout { heading, subtitle, legend, legend_at, graph_at, plot, size }
    }

    /// Writes the title and the subtitle.
    pub(super) fn write_heading(&self, out: &mut Markup, graph: &Flowchart) {
        let margin = margin(graph);
        let mut y = margin + HEADING_SIZE - HEADING_LINE;
        if graph.is_report() {
            out.open("g", &[("font-weight", "bold")]);
        }
        for line in &self.heading {
            y += HEADING_LINE;
            out.text(HEADING_STYLE, line, Point { x: margin, y });
        }
        if graph.is_report() {
            out.close("g");
        }

        let link = graph.annotations.overview.as_deref().and_then(sanitize_link);
        link.iter()
            .for_each(|link| out.open("a", &[("href", link), ("text-decoration", "underline")]));
        for line in &self.subtitle {
            y += SUBTITLE.1;
            out.text(SUBTITLE_STYLE, line, Point { x: MARGIN, y: y + 2.0 });
        }
        link.iter().for_each(|_| out.close("a"));
    }
}

fn heading_height(lines: &[Line]) -> f64 {
    lines.len().checked_sub(1).map_or(0.0, |more| HEADING + HEADING_LINE * more as f64)
}
