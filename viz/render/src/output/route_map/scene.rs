//! Turns a placed route map into a scene: the texts of its nodes, and the page around them.

use raftlens_layout::internal::{Direction, Point};

use super::{
    BASELINE, HEADING_LINE, MARGIN, MapLayout, NAME, NOTE, PADDING, SMALL_LINE, SUBTITLE_LINE,
    SUBTITLE_SIZE, detail_lines, fitted, table,
};
use crate::graph::annotations::Mark;
use crate::graph::describe;
use crate::graph::flow_graph::{Flowchart, NodeId, NodeKind, Tone};
use crate::graph::route_map::RouteMap;
use crate::graph::style::{HEADING_SIZE, MEASUREMENT_SIZE, TITLE_SIZE};
use crate::graph::text::Line;
use crate::output::measure::compact::{PlacedText, Role};
use crate::output::measure::{Band, NodeText, RoundedOutline, Scene, embolden, measure};
use crate::output::shapes::{Anchor, Group, TextStyle};

/// The corner radius of a step, in pixels, as in other charts.
const STEP_RADIUS: f64 = 5.0;

pub(super) fn scene(graph: &Flowchart, map: &RouteMap, layout: &MapLayout) -> Scene {
    let mut scene = measure(graph);
    scene.sized.hints.direction = Direction::TopDown;
    scene.nodes = graph.nodes().map(|(id, _)| node_text(graph, map, layout, id)).collect();
    scene.edges.clone_from(&layout.labels);
    scene.end_labels.fill(Default::default());
    scene.clusters.fill(Vec::new());

    let bands = graph.edges().zip(&layout.line_widths);
    scene.bands = Vec::from_iter(
        bands.map(|((id, ..), &width)| Band { width, is_shortcut: map.shortcuts.contains(&id) }),
    );

    let mut legend = Group::new("legend");
    legend.paragraph(NOTE, &layout.legend, Point { x: MARGIN, y: layout.legend_y }, SMALL_LINE);

    scene.heading = Vec::from(heading(layout));
    scene.shapes.push(cluster_titles(graph, layout));
    scene.shapes.extend(table::groups(graph, map, layout));
    scene.shapes.push(legend);
    scene
}

fn heading(layout: &MapLayout) -> [Group; 2] {
    let mut title = Group::bold("headings");
    let style = TextStyle { class: "heading", size: HEADING_SIZE, ..NAME };
    let at = Point { x: MARGIN, y: MARGIN + HEADING_SIZE };
    title.paragraph(style, &layout.heading, at, HEADING_LINE);

    let mut subtitle = Group::new("headings");
    let style = TextStyle { class: "subheading", size: SUBTITLE_SIZE, ..NOTE };
    let y = MARGIN + HEADING_LINE * layout.heading.len() as f64 + SUBTITLE_SIZE + 2.0;
    subtitle.paragraph(style, &layout.subtitle, Point { x: MARGIN, y }, SUBTITLE_LINE);
    [title, subtitle]
}

/// Sets each title left of the first node of its cluster. The line to an exit leaves a node below its middle, and so
/// passes below the title.
fn cluster_titles(graph: &Flowchart, layout: &MapLayout) -> Group {
    let mut group = Group::new("owners");
    for (cluster, rect) in graph.clusters().0.iter().zip(&layout.placed.clusters) {
        let title = Line::new(&describe::truncate(&cluster.path.join(" / ")), MEASUREMENT_SIZE);
        group.text(NOTE, title, Anchor::Start, Point { x: rect.x + 6.0, y: rect.y + SMALL_LINE });
    }
    group
}

fn node_text(graph: &Flowchart, map: &RouteMap, layout: &MapLayout, id: NodeId) -> NodeText {
    let (node, row) = (graph.node(id), &map.rows[id.index()]);
    let is_strong = row.is_stage || graph.is_finding(id);
    let is_bold = is_strong || node.tone == Tone::Wrong;

    let is_wait = graph.annotations.mark(&node.identity) == Some(Mark::Wait);
    let has_round_ends = is_wait || node.kind == NodeKind::Case;
    let radius = if has_round_ends { layout.node_height / 2.0 } else { STEP_RADIUS };

    let tooltip = [vec![node.title.clone(), row.meaning.to_owned()], map.lines(id)].concat();
    NodeText {
        placed: texts(&node.title, is_bold, map, layout, id),
        is_bold,
        outline: Some(RoundedOutline { radius, is_strong }),
        tooltip: Some(describe::node_tooltip_with(node, tooltip)),
        ..NodeText::default()
    }
}

/// Returns the title of a node, its count at the right, and its details below them.
fn texts(
    title: &str,
    is_bold: bool,
    map: &RouteMap,
    layout: &MapLayout,
    id: NodeId,
) -> Vec<PlacedText> {
    let (row, width) = (&map.rows[id.index()], layout.placed.nodes[id.index()].width);
    let first = Point { x: PADDING, y: layout.node_height / 2.0 + BASELINE };
    let count = Line::new(&row.count, MEASUREMENT_SIZE);
    let mut texts = Vec::new();

    // A long title is squeezed by up to a tenth before it is cut.
    let gap = if row.count.is_empty() { 0.0 } else { 4.0 };
    let room = width - 2.0 * PADDING - count.width - gap;
    for mut line in fitted(title, TITLE_SIZE, room * 1.1, 1) {
        if is_bold {
            embolden(&mut line);
        }
        line.width = line.width.min(room);
        texts.push(PlacedText { role: Role::Name, line, at: first });
    }

    let at = Point { x: width - PADDING - count.width, ..first };
    texts.push(PlacedText { role: Role::Note, line: count, at });

    for (index, line) in detail_lines(row, width).into_iter().enumerate() {
        let at = Point { y: first.y + SMALL_LINE * (index + 1) as f64 + 1.0, ..first };
        texts.push(PlacedText { role: Role::Note, line, at });
    }
    texts
}
