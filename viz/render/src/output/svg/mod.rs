//! SVG writer: renders a laid-out graph with title, legend, tooltips and links.
//!
//! Text is pinned to its measured width, so a fallback font cannot overflow a node. Colours are CSS
//! variables with light and dark variants; viewers without CSS variables use the light colours,
//! which are also set as presentation attributes. The file contains no scripts.

mod arrowheads;
mod authored;
mod bands;
mod edges;
mod frames;
mod ids;
mod legend;
pub(crate) mod markup;
mod nodes;
mod page_layout;
mod plot;
mod shapes;
mod stylesheet;

use raftlens_layout::internal::{Direction, Placed, Point, Rect, Size};

use crate::graph::flow_graph::{ChartKind, EdgeKind, Flowchart};
use crate::graph::heat::{Heat, HeatMap};
use crate::graph::latency::Latency;
use crate::graph::provenance::NotExecuted;
use crate::graph::style::{self, BACKGROUND, CLUSTER_SIZE, SECONDARY_TEXT};
use crate::graph::text::Line;
use crate::graph::{describe, units};
use crate::output::draw_options::DrawOptions;
use crate::output::measure::{CLUSTER_LINE, Scene, embolden};
use ids::Ids;
use markup::{Markup, TextStyle, number};
use page_layout::PageLayout;
pub(crate) use page_layout::{inner_width, is_for_page, screen, screen_scale};

const CLUSTER_TITLE_STYLE: TextStyle =
    TextStyle { class: "title", size: CLUSTER_SIZE, fill: SECONDARY_TEXT.light };

/// Styling derived from measurements.
struct Shading {
    heat_map: HeatMap,
    not_executed: NotExecuted,
}

impl Shading {
    fn new(graph: &Flowchart, heat: Heat) -> Shading {
        Shading { heat_map: HeatMap::new(graph, heat), not_executed: NotExecuted::new(graph) }
    }
}

/// Returns the size of the chart for `graph` laid out as `placed`, including title and legend.
pub(crate) fn size(graph: &Flowchart, placed: &Placed) -> Size {
    // Any shading adds about as much to the legend as this one.
    let heat = if graph.is_report() { Heat::Share } else { Heat::None };
    PageLayout::new(graph, placed, &Shading::new(graph, heat)).size
}

/// Returns the latency attributes of a node or edge, in nanoseconds, for scripts.
fn latency_attributes(latency: &Latency) -> Vec<(&'static str, String)> {
    let times = [("data-p50-ns", latency.p50_ns()), ("data-p99-ns", latency.p99_ns())];
    times.into_iter().filter_map(|(key, ns)| ns.map(|ns| (key, ns.to_string()))).collect()
}

/// Renders `graph`, laid out as `placed`.
pub(crate) fn write(
    graph: &Flowchart,
    scene: &Scene,
    placed: &Placed,
    options: &DrawOptions,
) -> String {
    let source_url = options.source_url.as_deref();
    // Bars beside the nodes take the place of their shading.
    let shading =
        Shading::new(graph, if scene.is_whole_page() { Heat::None } else { options.heat });
    // Measured before anything is written, because the root element states the height.
    let page = PageLayout::around(graph, scene, placed, &shading);
    let Size { width, height } = page.size;
    let mut out = Markup::new();

    // A small report opens enlarged, so that it fills a window.
    let is_enlarged = graph.is_report() && !scene.is_whole_page();
    let zoom = if is_enlarged { screen_scale(graph, page.size).max(1.0) } else { 1.0 };
    open(&mut out, graph, &summary(graph, scene), (page.size, zoom));
    let background = Rect { x: 0.0, y: 0.0, width, height };
    out.rect("ground", &background, 0.0, &[("fill", BACKGROUND.light)]);
    let ids = Ids::new(graph);
    page.write_heading(&mut out, graph);
    shapes::write(&mut out, &scene.heading, &ids);
    let (left, top) = (number(page.graph_at.x), number(page.graph_at.y));
    out.open("g", &[("transform", &format!("translate({left} {top})"))]);
    let mut crossed = Vec::new();
    if scene.frame_titles.is_empty() {
        crossed = clusters(&mut out, graph, scene, placed);
    } else {
        frames::write(&mut out, graph, scene, placed);
    }
    shapes::write(&mut out, &scene.shapes, &ids);
    // Edges go under nodes, so that no arrowhead covers a border; labels go on top of both.
    edges::write(&mut out, graph, scene, placed, (&ids, source_url), &shading);
    nodes::write(&mut out, graph, scene, placed, (&ids, source_url, &shading));
    for (depth, line, at) in crossed {
        title_above_edges(&mut out, depth, line, at);
    }
    edges::write_labels(&mut out, graph, scene, placed);
    out.close("g");
    if let Some((distribution, area)) = page_layout::distribution(graph).zip(page.plot) {
        plot::write(&mut out, distribution, &area);
    }
    page.legend.write(&mut out, page.legend_at);
    out.close("svg");
    out.finish()
}

/// Writes the root element with the description for screen readers.
fn open(out: &mut Markup, graph: &Flowchart, summary: &str, (size, zoom): (Size, f64)) {
    let Size { width, height } = size;
    let view_box = format!("0 0 {} {}", number(width), number(height));
    let (width, height) = (number(width * zoom), number(height * zoom));
    out.open(
        "svg",
        &[
            ("xmlns", "http://www.w3.org/2000/svg"),
            ("viewBox", &view_box),
            ("width", &width),
            ("height", &height),
            ("role", "graphics-document document"),
            ("aria-labelledby", "chart-title chart-desc"),
            ("class", "raftlens-chart"),
            ("font-family", style::FONT_STACK),
        ],
    );
    let title = if graph.title.is_empty() { "Flow chart" } else { &graph.title };
    out.element("title", &[("id", "chart-title")], &describe::truncate(title));
    out.element("desc", &[("id", "chart-desc")], summary);
    if let Some(snapshot) = &graph.annotations.snapshot {
        out.element("metadata", &[("class", "raftlens-snapshot")], snapshot);
    }
    out.raw(&stylesheet::css(graph));
}

/// Summarizes the chart's size and reading direction.
fn summary(graph: &Flowchart, scene: &Scene) -> String {
    let direction = scene.sized.hints.direction;
    let (nodes, edges) = (graph.node_count(), graph.edge_count());
    let reading_direction = match (graph.reading, direction) {
        (ChartKind::Time, _) | (ChartKind::Flow, Direction::TopDown) => "top to bottom",
        (ChartKind::Flow, Direction::LeftRight) => "left to right",
        (ChartKind::Flow, Direction::RightLeft) => "right to left",
        (ChartKind::Flow, Direction::BottomUp) => "bottom to top",
    };
    let explanation = match graph.reading {
        ChartKind::Time => {
            ", one column per process. Grey edges lead to its next event, dashed green edges \
             are messages, and red marks a violation."
        }
        ChartKind::Flow if !scene.bands.is_empty() => ". The width of a line is its count.",
        // Its author alone knows what the colours mean.
        ChartKind::Flow if graph.authored.is_some() => ".",
        ChartKind::Flow if graph.is_tree() => {
            ". Solid grey edges are calls, and green edges lead to work that runs elsewhere."
        }
        ChartKind::Flow => {
            ". Grey edges are calls and dashed green edges are data; labels show the call count \
             and latency (p50 / p99)."
        }
    };
    let nodes = units::pluralize(nodes, "node", "nodes");
    let edges = units::pluralize(edges, "edge", "edges");
    format!("{nodes} and {edges}, read from {reading_direction}{explanation}")
}

/// Writes cluster backgrounds and titles below everything else, outermost first. Returns the titles
/// that cannot avoid edges, with their cluster depth.
fn clusters<'a>(
    out: &mut Markup,
    graph: &Flowchart,
    scene: &'a Scene,
    placed: &Placed,
) -> Vec<(usize, &'a Line, Point)> {
    let mut crossed = Vec::new();
    let depths = scene.cluster_depths();
    let (clusters, _) = graph.clusters();
    for (index, (cluster, rect)) in clusters.iter().zip(&placed.clusters).enumerate() {
        let depth = depths[index];
        let authored =
            graph.authored.as_ref().and_then(|authored| authored.clusters.get(&cluster.path));
        if authored.is_some_and(|authored| authored.look.is_invisible) {
            continue;
        }
        let class = format!("cluster depth{}", depth % style::CLUSTER_FILLS.len());
        let path = describe::truncate(&cluster.path.join(" / "));
        out.open("g", &[("class", &class), ("data-owner", &path)]);
        out.element("title", &[], &path);
        let appearance =
            [("fill", style::cluster_fill(depth).light), ("stroke", style::CLUSTER_LINE.light)];
        let title = &scene.clusters[index];
        let width = title.iter().map(|line| line.width).fold(0.0, f64::max);
        let (start, is_free) = title_position(rect, width, placed);
        let lines = title
            .iter()
            .enumerate()
            .map(|(row, line)| (line, Point { y: start.y + CLUSTER_LINE * row as f64, ..start }));
        match authored.map(|authored| &authored.look) {
            None if graph.annotations.groups.contains(&cluster.path) => {
                let [fill, stroke] = appearance;
                let border = format!(
                    "stroke:{};stroke-dasharray:5 3",
                    style::edge_color(EdgeKind::Call).light
                );
                out.rect("ground", rect, 8.0, &[fill, stroke, ("style", &border)]);
                out.open("g", &[("font-weight", "bold")]);
                for (line, at) in lines {
                    let mut line = line.clone();
                    embolden(&mut line);
                    out.text(CLUSTER_TITLE_STYLE, &line, at);
                }
                out.close("g");
            }
            None if graph.is_condition(cluster) => {
                let [fill, stroke] = appearance;
                let color = style::edge_color(EdgeKind::Call).light;
                let border = format!("stroke:{color};stroke-dasharray:2 2");
                out.rect("ground", rect, 2.0, &[fill, stroke, ("style", &border)]);
                out.open("g", &[("font-style", "italic")]);
                lines.for_each(|(line, at)| out.text(CLUSTER_TITLE_STYLE, line, at));
                out.close("g");
            }
            None => {
                out.rect("ground", rect, 8.0, &appearance);
                for (line, at) in lines {
                    match is_free {
                        true => out.text(CLUSTER_TITLE_STYLE, line, at),
                        false => crossed.push((depth, line, at)),
                    }
                }
            }
            Some(authored) => {
                let style = authored::line_style(authored, true);
                let [fill, stroke] = appearance;
                out.rect("ground", rect, 8.0, &[fill, stroke, ("style", &style)]);
                let text_color = authored
                    .ink
                    .map(authored::css)
                    .or(authored.fill.map(authored::contrasting_text_color));
                let style = ("title", CLUSTER_SIZE, text_color.as_deref());
                for (line, at) in lines {
                    authored::text(out, line, at, None, style);
                }
            }
        }
        out.close("g");
    }
    crossed
}

/// Writes a title on its own background, like a label, where edges would cross it.
fn title_above_edges(out: &mut Markup, depth: usize, title: &Line, at: Point) {
    let level = depth % style::CLUSTER_FILLS.len();
    let background = Rect {
        x: at.x - 3.0,
        y: at.y - CLUSTER_SIZE,
        width: title.width + 6.0,
        height: CLUSTER_SIZE * 4.0 / 3.0,
    };
    out.open("g", &[("class", &format!("label on{level}"))]);
    out.rect("behind", &background, 2.0, &[("fill", style::cluster_fill(depth).light)]);
    out.text(CLUSTER_TITLE_STYLE, title, at);
    out.close("g");
}

/// Returns the position of a cluster's title, and whether it is free: at the left, or in the first
/// gap between edges that enter from above.
fn title_position(rect: &Rect, width: f64, placed: &Placed) -> (Point, bool) {
    const MARGIN: f64 = 10.0;
    /// Gap between text and an edge, in points.
    const GAP: f64 = 5.0;
    let baseline = rect.y + CLUSTER_LINE;
    let (top, bottom) = (baseline - CLUSTER_SIZE, baseline + CLUSTER_SIZE / 3.0);
    let (first, last) = (rect.x + MARGIN, rect.x + rect.width - MARGIN - width);
    let segments = placed.edges.iter().flat_map(|edge| edge.points.windows(2));
    let mut crossed: Vec<(f64, f64)> = segments
        .filter_map(|ends| x_range_between(ends[0], ends[1], (top, bottom)))
        .map(|(from, to)| (from - GAP, to + GAP))
        .filter(|(from, to)| *to > first && *from < last + width)
        .collect();
    crossed.sort_by(|a, b| a.0.total_cmp(&b.0));
    let mut x = first;
    for (from, to) in crossed {
        if x + width > from && x < to {
            x = to;
        }
    }
    let is_free = x == first || x <= last;
    (Point { x: if is_free { x } else { first }, y: baseline }, is_free)
}

/// Returns the x range of a segment between two heights.
fn x_range_between(one: Point, other: Point, (top, bottom): (f64, f64)) -> Option<(f64, f64)> {
    let (upper, lower) = if one.y <= other.y { (one, other) } else { (other, one) };
    if upper.y > bottom || lower.y < top {
        return None;
    }
    let height = lower.y - upper.y;
    let x_at = |y: f64| match height {
        0.0 => None,
        _ => Some(upper.x + (lower.x - upper.x) * (y - upper.y) / height),
    };
    let from = x_at(top.max(upper.y)).unwrap_or(upper.x);
    let to = x_at(bottom.min(lower.y)).unwrap_or(lower.x);
    Some((from.min(to), from.max(to)))
}

#[cfg(test)]
mod tests;

/// Returns the size of the SVG of a graph, and the position of the graph in it.
pub(crate) fn frame(
    graph: &Flowchart,
    scene: &Scene,
    placed: &Placed,
    options: &DrawOptions,
) -> (Size, Point) {
    let page = PageLayout::around(graph, scene, placed, &Shading::new(graph, options.heat));
    (page.size, page.graph_at)
}
