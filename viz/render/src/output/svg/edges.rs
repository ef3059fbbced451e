//! Renders edges with rounded corners, arrowheads and labels.

use raftlens_layout::internal::{Corner, Placed, Point, Rect, corners};

use super::ids::Ids;
use super::markup::{Markup, TextStyle, number};
use super::nodes::classes;
use super::{Shading, arrowheads, authored, bands, frames};
use crate::graph::authored::AuthoredEdge;
use crate::graph::flow_graph::{EdgeId, EdgeKind, Flowchart, NodeId, Tone};
use crate::graph::source_link::{sanitize_link, source_link};
use crate::graph::style::{self, EDGE_LABEL_SIZE, SECONDARY_TEXT};
use crate::graph::text::Line;
use crate::graph::{describe, failures};
use crate::output::measure::{LABEL_LINE, Scene, end_labels};

/// Length and half-width of an arrowhead, in points.
pub(super) const ARROWHEAD: (f64, f64) = (8.0, 3.4);

/// The dashes of an inferred edge.
pub(super) const DOTTED: &str = "1.5 3";
/// Its width in a chart in columns, in points. A long curve of thinner dots is hard to follow.
const DOTTED_WIDTH: f64 = 1.7;

/// The length below which an edge has no room for two dashes before its arrowhead, in points.
const SHORT_EDGE: f64 = ARROWHEAD.0 + 15.0;

const LABEL_STYLE: TextStyle =
    TextStyle { class: "measured", size: EDGE_LABEL_SIZE, fill: SECONDARY_TEXT.light };

/// Text style of failure rates.
const FAILED_STYLE: TextStyle =
    TextStyle { class: "measured failed", size: EDGE_LABEL_SIZE, fill: style::ERROR.stroke.light };

/// Writes edge lines and arrowheads. Labels come later, above the nodes' shadows.
pub(super) fn write(
    out: &mut Markup,
    graph: &Flowchart,
    scene: &Scene,
    placed: &Placed,
    (ids, source_url): (&Ids, Option<&str>),
    shading: &Shading,
) {
    let shares = style::time_shares(graph);
    let (repeats, is_main) = (graph.repeated_calls(), graph.main_path());

    // The edges of a tree share their first part. There, calls and then the main path lie on top.
    let mut edges: Vec<_> = graph.edges().collect();
    if graph.is_tree() {
        edges.sort_by_key(|(id, .., edge)| (is_main[id.index()], edge.kind == EdgeKind::Call));
    }

    // Where two bands share a piece, the thinner one lies on top.
    if !scene.bands.is_empty() {
        edges.sort_by_key(|(.., edge)| std::cmp::Reverse(edge.count));
    }

    for (id, from, to, edge) in edges {
        let points = &placed.edges[id.index()].points;
        if edge.authored.as_ref().is_some_and(|authored| authored.look.is_invisible) {
            continue;
        }
        let heat = shading.heat_map.edge_step(id.index());
        let faint = shading.not_executed.has_edge(id) || repeats[id.index()];
        let extra_classes = classes(edge.tone, edge.provenance, heat, faint);
        let (is_finding, is_main) =
            (graph.emphasis.finding_edges.contains(&id), is_main[id.index()]);
        let emphasis = if is_finding {
            " finding"
        } else if is_main {
            " main"
        } else {
            ""
        };
        let is_inferred = graph.emphasis.inferred_edges.contains(&id);
        let inferred = if is_inferred { " inferred" } else { "" };
        let is_concurrent = graph.emphasis.concurrent_edges.contains(&id);
        let concurrent = if is_concurrent { " concurrent" } else { "" };
        let band = scene.bands.get(id.index()).copied();
        let of_band = band.map_or("", |band| bands::look(edge, band).0);
        let class = format!(
            "arrow {}{of_band}{extra_classes}{emphasis}{inferred}{concurrent}",
            class(edge.kind)
        );
        let ends = [from, to].map(|end| ids.node(end.index()));
        let count = edge.count.to_string();
        let times = super::latency_attributes(&edge.latency);
        let mut attributes = vec![
            ("id", ids.edge(id.index())),
            ("class", class.as_str()),
            ("role", "graphics-symbol"),
            ("data-from", ends[0]),
            ("data-to", ends[1]),
            ("data-count", &count),
        ];
        attributes.extend(times.iter().map(|(key, value)| (*key, value.as_str())));
        let views = edge.seen.map(|views| views.view_names());
        attributes.extend(views.as_deref().map(|views| ("data-seen", views)));
        attributes.extend(faint.then_some(("opacity", "0.45")));
        out.open("g", &attributes);
        // Link to the callee's source, outside the tab order, which covers only nodes.
        let own = edge.authored.as_ref().and_then(|authored| authored.url.as_deref());
        let link = match own {
            Some(url) => sanitize_link(url),
            None => source_link(graph.node(to), source_url),
        };
        if let Some(link) = &link {
            out.open("a", &[("href", link), ("tabindex", "-1")]);
        }
        out.element("title", &[], &tooltip(graph, id, (from, to)));
        let color = match heat {
            _ if is_finding => style::FINDING.stroke.light,
            Some(step) => shading.heat_map.scale[step].1.light,
            None if is_main && edge.kind == EdgeKind::Call => style::MAIN_PATH.light,
            None if graph.mutes(edge.provenance) => style::edge_color(edge.kind).light,
            None => style::effective_edge_color(edge).light,
        };
        let dashed = match edge.provenance {
            _ if is_inferred => Some(DOTTED),
            provenance if provenance.is_dashed() => Some("3 3"),
            _ if graph.emphasis.awaited_edges.contains(&id) => None,
            _ if edge.kind == EdgeKind::Data && edge.tone == Tone::Plain => Some(dashes(points)),
            _ => None,
        };
        let width = match (is_finding || is_main, graph.has_edge_widths()) {
            (true, _) => style::BOLD_WIDTH,
            (false, _) if is_inferred && graph.annotations.has_columns() => DOTTED_WIDTH,
            (false, true) => style::effective_edge_width(edge, shares[id.index()]),
            (false, false) => style::effective_edge_width(edge, 0.0),
        };
        match (&edge.authored, band) {
            (_, Some(band)) => bands::write(out, points, edge, band),
            (Some(authored), None) => authored_line(out, points, authored, color, width),
            (None, None) => line(out, points, color, dashed, width),
        }

        if link.is_some() {
            out.close("a");
        }
        out.close("g");
    }
}

/// Returns the dashes of a data edge. A short one would look solid with the usual ones.
fn dashes(points: &[Point]) -> &'static str {
    let lengths = points.windows(2).map(|it| (it[1].x - it[0].x).hypot(it[1].y - it[0].y));
    if lengths.sum::<f64>() < SHORT_EDGE { "2 2" } else { "6 3" }
}

/// One line with its head, also for the legend.
pub(super) fn line(
    out: &mut Markup,
    points: &[Point],
    color: &str,
    dashed: Option<&str>,
    width: f64,
) {
    let (Some(tip), Some(base)) = (points.last(), arrowhead_base(points)) else { return };
    // A copy: the head still needs the true tip.
    let mut shaft = points.to_vec();
    if let Some(end) = shaft.last_mut() {
        // The line ends inside the head, so that a thick one does not show beside the tip.
        *end = Point { x: (tip.x + 2.0 * base.x) / 3.0, y: (tip.y + 2.0 * base.y) / 3.0 };
    }
    let (path, width) = (rounded_path(points, &shaft), number(width));
    let mut attributes = vec![("class", "line"), ("d", &path), ("fill", "none")];
    attributes.extend([("stroke", color), ("stroke-width", &width)]);
    attributes.extend(dashed.map(|dashes| ("stroke-dasharray", dashes)));
    out.empty("path", &attributes);
    let head = arrowhead_path(tip, &base);
    out.empty("path", &[("class", "head"), ("d", &head), ("fill", color)]);
}

/// Writes a line with authored arrowheads and colours.
fn authored_line(
    out: &mut Markup,
    points: &[Point],
    authored: &AuthoredEdge,
    color: &str,
    width: f64,
) {
    let backwards: Vec<Point> = points.iter().rev().copied().collect();
    let mut heads = Vec::new();
    let mut shaft = points.to_vec();
    if !authored.is_headless
        && let (Some(tip), Some(base)) = (points.last(), arrowhead_base(points))
    {
        let arrowhead = arrowheads::render(authored.head, tip, &base);
        if let Some(end) = shaft.last_mut() {
            *end = arrowhead.shaft_end;
        }
        heads.push(arrowhead);
    }
    if authored.has_tail_head
        && let (Some(tip), Some(base)) = (points.first(), arrowhead_base(&backwards))
    {
        let arrowhead = arrowheads::render(authored.tail, tip, &base);
        if let Some(start) = shaft.first_mut() {
            *start = arrowhead.shaft_end;
        }
        heads.push(arrowhead);
    }
    let (path, width) = (rounded_path(points, &shaft), number(width));
    let style = authored::line_style(&authored.look, false);
    let mut attributes = vec![("class", "line"), ("d", &path), ("fill", "none")];
    attributes.extend([("stroke", color), ("stroke-width", &width), ("style", &style)]);
    out.empty("path", &attributes);
    let chosen = authored.look.line.map(authored::css);
    for head in heads {
        let text_color = chosen.as_deref().unwrap_or(color);
        let style = match (head.is_open, &chosen) {
            (true, _) => Some(format!("fill:none;stroke:{text_color}")),
            (false, Some(text_color)) => Some(format!("fill:{text_color}")),
            (false, None) => None,
        };
        let mut attributes = vec![("class", "head"), ("d", head.path.as_str()), ("fill", color)];
        attributes.extend(style.as_deref().map(|style| ("style", style)));
        out.empty("path", &attributes);
    }
}

/// Returns the base of an arrowhead: one head length before the tip, along the last segment.
fn arrowhead_base(points: &[Point]) -> Option<Point> {
    let tip = points.last()?;
    let far = |point: &&Point| (point.x - tip.x).hypot(point.y - tip.y) >= ARROWHEAD.0;
    // Ignore segments shorter than the arrowhead when finding the direction.
    let before = points.iter().rev().find(far).or_else(|| points.first())?;
    let length = (before.x - tip.x).hypot(before.y - tip.y).max(1e-6);
    let share = ARROWHEAD.0 / length;
    Some(Point { x: tip.x + (before.x - tip.x) * share, y: tip.y + (before.y - tip.y) * share })
}

/// Returns a triangle path. Markers would be shorter, but their IDs collide when charts share a
/// page.
pub(super) fn arrowhead_path(tip: &Point, base: &Point) -> String {
    let (dx, dy) = ((tip.x - base.x) / ARROWHEAD.0, (tip.y - base.y) / ARROWHEAD.0);
    let corner = |side: f64| (number(base.x - dy * side), number(base.y + dx * side));
    let (left, right) = (corner(ARROWHEAD.1), corner(-ARROWHEAD.1));
    format!("M{} {}L{} {}L{} {}Z", number(tip.x), number(tip.y), left.0, left.1, right.0, right.1)
}

/// Returns a path along `shaft`, with the rounded corners of the full route.
fn rounded_path(points: &[Point], shaft: &[Point]) -> String {
    let mut path = String::new();
    let xy = |point: &Point| format!("{} {}", number(point.x), number(point.y));
    let Some((first, rest)) = shaft.split_first() else { return path };
    path.push_str(&format!("M{}", xy(first)));
    let mut corners = corners(points);
    for point in rest {
        match corners.next().flatten() {
            Some(Corner { enter, at, leave }) => {
                path.push_str(&format!("L{}Q{} {}", xy(&enter), xy(&at), xy(&leave)));
            }
            None => path.push_str(&format!("L{}", xy(point))),
        }
    }
    path
}

/// Writes the labels, each on a background that matches the colour beneath it.
pub(super) fn write_labels(out: &mut Markup, graph: &Flowchart, scene: &Scene, placed: &Placed) {
    let mut occupied: Vec<Vec<Rect>> = placed.nodes.iter().map(|rect| vec![*rect]).collect();
    let is_indented = graph.is_indented();
    let depths = match scene.frame_titles.is_empty() {
        true => scene.cluster_depths().into_iter().map(Some).collect(),
        false => frames::fill_levels(graph),
    };
    for (id, from, to, edge) in graph.edges() {
        if edge.authored.as_ref().is_some_and(|authored| authored.look.is_invisible) {
            continue;
        }
        write_end_labels(
            out,
            (&scene.end_labels[id.index()], style::end_label_size(graph)),
            &placed.edges[id.index()].points,
            [from, to],
            &mut occupied,
        );
        let Some(rect) = &placed.edges[id.index()].label else { continue };
        let depth = depth_at(rect, placed, &depths);
        let (class, background) = match depth {
            Some(depth) => {
                let level = depth % style::CLUSTER_FILLS.len();
                (format!("label on{level}"), style::cluster_fill(depth).light)
            }
            None => ("label".to_owned(), style::BACKGROUND.light),
        };
        let (class, style) = match edge.tone {
            Tone::Plain if graph.emphasis.finding_edges.contains(&id) => {
                (class + " finding", TextStyle { fill: style::FINDING.stroke.light, ..LABEL_STYLE })
            }
            Tone::Plain => (class, LABEL_STYLE),
            Tone::Wrong => {
                (class + " wrong", TextStyle { fill: style::ERROR.stroke.light, ..LABEL_STYLE })
            }
        };
        out.open("g", &[("class", &class)]);
        out.element("title", &[], &tooltip(graph, id, (from, to)));
        out.rect("behind", rect, 3.0, &[("fill", background), ("fill-opacity", "0.95")]);
        for (row, line) in scene.edges[id.index()].iter().enumerate() {
            // In an indented tree, a label starts where its node does.
            let x = if is_indented { rect.x + 3.0 + line.width / 2.0 } else { rect.center().x };
            let y = rect.y + 1.5 + LABEL_LINE * (row as f64 + 0.8);
            let is_failed = failures::is_failure_line(&line.text, graph.edge_failures(id));
            let style = if is_failed { FAILED_STYLE } else { style };
            let style = TextStyle { size: style::edge_label_size(graph), ..style };
            out.centered(style, line, Point { x, y });
        }
        out.close("g");
    }
}

/// Writes an edge's tail and head labels; `occupied` holds the rectangles to avoid for each node.
fn write_end_labels(
    out: &mut Markup,
    (labels, size): (&[Vec<Line>; 2], f64),
    points: &[Point],
    ends: [NodeId; 2],
    occupied: &mut [Vec<Rect>],
) {
    let rects = [
        end_labels::place(&labels[0], points.iter(), &occupied[ends[0].index()]),
        end_labels::place(&labels[1], points.iter().rev(), &occupied[ends[1].index()]),
    ];
    for ((lines, rect), end) in labels.iter().zip(rects).zip(ends) {
        let Some(rect) = rect else { continue };
        occupied[end.index()].push(rect);
        out.open("g", &[("class", "label end")]);
        for (row, line) in lines.iter().enumerate() {
            out.centered(
                TextStyle { size, ..LABEL_STYLE },
                line,
                Point { x: rect.center().x, y: rect.y + LABEL_LINE * (row as f64 + 0.8) },
            );
        }
        out.close("g");
    }
}

/// Returns the depth of the innermost filled cluster under a label.
fn depth_at(label: &Rect, placed: &Placed, depths: &[Option<usize>]) -> Option<usize> {
    let middle = label.center();
    let point = Rect { x: middle.x, y: middle.y, width: 0.0, height: 0.0 };
    let around = placed.clusters.iter().zip(depths).filter(|(rect, _)| rect.contains(&point, 0.0));
    around.filter_map(|(_, depth)| *depth).max()
}

/// Returns the CSS class of an edge kind.
pub(super) fn class(kind: EdgeKind) -> &'static str {
    match kind {
        EdgeKind::Call => "call",
        EdgeKind::Data => "data",
    }
}

/// Returns the tooltip shared by the line and its label, since either may be hovered.
fn tooltip(graph: &Flowchart, id: EdgeId, (from, to): (NodeId, NodeId)) -> String {
    describe::edge_tooltip(graph, id, (graph.node(from), graph.node(to))).join("\n")
}
