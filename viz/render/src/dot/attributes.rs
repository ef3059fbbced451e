//! DOT attributes of nodes, clusters and edges, with the same colours as the SVG output.

use super::escape::{quoted, quoted_lines, quoted_url, record_field};
use super::names::port_names;
use super::syntax::Attributes;
use crate::graph::annotations::ChartLayout;
use crate::graph::annotations::Mark;
use crate::graph::describe;
use crate::graph::flow_graph::{ChartKind, EdgeId, EdgeKind, Flowchart, NodeId, NodeKind, Tone};
use crate::graph::heat::HeatMap;
use crate::graph::route_map::Track;
use crate::graph::source_link::source_link;
use crate::graph::style::MEASUREMENT_SIZE;
use crate::graph::style::{self, CLUSTER_SIZE, EDGE_LABEL_SIZE, FONT, TITLE_SIZE};
use crate::graph::text::wrap_at_spaces;

/// The width of a dotted edge, in points. Graphviz leaves five points between dots, so thin ones vanish.
const DOTTED_WIDTH: &str = "2.2";

/// Whether a tree has all that it says in the labels of its DOT, so that `raftlens-import` can restore it.
pub(super) fn is_restorable(graph: &Flowchart) -> bool {
    graph.is_tree() && graph.annotations.is_for_column()
}

/// Breaks the long conditions of a tree into lines, since Graphviz wraps no label.
pub(super) fn wrapped(graph: &Flowchart, lines: Vec<String>) -> Vec<String> {
    if !is_restorable(graph) {
        return lines;
    }
    lines
        .iter()
        .flat_map(|line| wrap_at_spaces(line, MEASUREMENT_SIZE, describe::CONDITION_WIDTH))
        .collect()
}

/// Graph-level default attributes.
pub(super) fn for_graph(graph: &Flowchart) -> Attributes {
    let title = &graph.title;
    let subtitle = graph.annotations.report.iter().flat_map(|report| match graph.route_map() {
        // Graphviz wraps no label, and a map has several sentences there.
        Some(_) => {
            Vec::from_iter(report.subtitle.split_inclusive(". ").map(|it| it.trim_end().to_owned()))
        }
        None => vec![report.subtitle.clone()],
    });
    let heading: Vec<String> =
        [title.clone()].into_iter().chain(subtitle.filter(|line| !line.is_empty())).collect();
    let rankdir = match graph.reading {
        ChartKind::Flow if graph.route_map().is_some() && graph.direction().is_none() => "TB",
        ChartKind::Flow => graph.direction().unwrap_or_default().rankdir(),
        ChartKind::Time => "TB",
    };
    let mut attributes = vec![
        ("rankdir", quoted(rankdir)),
        ("newrank", quoted("true")),
        ("compound", quoted("true")),
        ("nodesep", quoted("0.25")),
        ("ranksep", quoted("0.5")),
        ("fontname", quoted(FONT)),
        ("fontsize", quoted("16")),
        ("labelloc", quoted("t")),
        ("label", quoted_lines(&heading)),
        ("tooltip", quoted(title)),
    ];
    if graph.is_tree() {
        attributes.push(("ordering", quoted("out")));
    }

    // Graphviz ignores these. With them, the file is drawn as this chart again.
    if let Some(width) = graph.annotations.width.filter(|_| is_restorable(graph)) {
        let kind = match graph.annotations.layout {
            ChartLayout::Callers => "callers",
            ChartLayout::Columns => "columns",
            _ => "callees",
        };
        attributes.extend([
            ("tree", quoted(kind)),
            ("tree_width", quoted(&width.to_string())),
            ("legend", quoted_lines(&graph.annotations.legend)),
        ]);
    }
    attributes
}

/// Default node attributes.
pub(super) fn node_defaults() -> Attributes {
    vec![
        ("fontname", quoted(FONT)),
        ("fontsize", quoted(&TITLE_SIZE.to_string())),
        ("shape", quoted("box")),
        ("margin", quoted("0.12,0.06")),
        ("height", quoted("0.3")),
        ("fontcolor", quoted(style::TEXT.light)),
    ]
}

/// Default edge attributes.
pub(super) fn edge_defaults() -> Attributes {
    vec![
        ("fontname", quoted(FONT)),
        ("fontsize", quoted(&EDGE_LABEL_SIZE.to_string())),
        ("fontcolor", quoted(style::SECONDARY_TEXT.light)),
        ("arrowsize", quoted("0.7")),
    ]
}

/// A cluster with its title.
pub(super) fn for_cluster(title: &[String], path: &[String], is_dashed: bool) -> Attributes {
    let depth = path.len() - 1;
    vec![
        ("label", quoted_lines(title)),
        ("tooltip", quoted(&path.join(" / "))),
        ("class", quoted("owner")),
        ("labeljust", quoted("l")),
        ("style", quoted(if is_dashed { "rounded,dashed,filled" } else { "rounded,filled" })),
        ("fontsize", quoted(&CLUSTER_SIZE.to_string())),
        ("fontcolor", quoted(style::SECONDARY_TEXT.light)),
        ("color", quoted(style::CLUSTER_LINE.light)),
        ("fillcolor", quoted(style::cluster_fill(depth).light)),
    ]
}

/// A node's attributes: identity, link, and style by kind.
pub(super) fn for_node(
    graph: &Flowchart,
    (id, name): (NodeId, &str),
    source_url: Option<&str>,
    heat_map: &HeatMap,
) -> Attributes {
    let node = graph.node(id);
    let mark = graph.annotations.mark(&node.identity);
    let appearance = mark.map_or(style::effective_node_style(node), style::mark_style);
    let is_highlighted = mark == Some(Mark::Highlight);
    let (class, shape, style) = match &node.kind {
        NodeKind::Struct { .. } if is_highlighted => ("struct highlight", "record", "bold,filled"),
        NodeKind::Variable if is_highlighted => ("variable highlight", "note", "bold,filled"),
        _ if is_highlighted => ("function highlight", "box", "rounded,bold,filled"),
        _ if mark == Some(Mark::Target) => ("function target", "box", "rounded,bold,filled"),
        _ if mark == Some(Mark::External) => ("function external", "box", "rounded,dashed,filled"),
        // A hexagon around the many lines of a map's node would be twice as large.
        _ if mark == Some(Mark::Wait) && graph.route_map().is_some() => {
            ("function wait", "box", "rounded,filled")
        }
        _ if mark == Some(Mark::Wait) => ("function wait", "hexagon", "filled"),
        _ if graph.collapsed_group(id).is_some() => ("function fold", "box3d", "filled"),
        NodeKind::Function => ("function", "box", "rounded,filled"),
        NodeKind::Variable => ("variable", "note", "filled"),
        NodeKind::Struct { .. } => ("struct", "record", "filled"),
        NodeKind::Case => ("case", "box", "rounded,dashed,filled"),
    };
    let step = if is_restorable(graph) { " step" } else { "" };
    let mut attributes = vec![
        ("id", quoted(name)),
        ("label", label(graph, id)),
        ("class", quoted(&format!("{class}{step}"))),
        ("shape", quoted(shape)),
        ("style", quoted(style)),
        ("color", quoted(appearance.stroke.light)),
        ("fillcolor", quoted(appearance.fill.light)),
        ("tooltip", quoted_lines(&describe::node_tooltip(graph, id))),
    ];
    if name != node.identity {
        // An `id` must be unique, but the nodes of two owners may have one identity.
        attributes.push(("identity", quoted(&node.identity)));
    }
    // Graphviz makes `URL` a link in its SVG, as our own SVG has it.
    let has_line = node.line.is_some() && !graph.is_from_spans();
    if let Some(link) = source_link(node, source_url.or(has_line.then_some("{file}#L{line}"))) {
        attributes.push(("URL", quoted_url(&link)));
    }
    if is_restorable(graph) {
        // Clusters reorder the statements, so each node states its position.
        attributes.push(("sortv", quoted(&id.index().to_string())));
    }
    if graph.route_map().is_some_and(|map| map.rows[id.index()].track == Track::Main) {
        // Graphviz keeps the nodes of a group on a straight line.
        attributes.push(("group", quoted("main")));
    }
    let is_record = matches!(node.kind, NodeKind::Struct { .. });
    if is_record && node.note.is_some() && graph.annotations.is_for_column() {
        attributes.push(("xlabel", quoted_lines(&describe::subtitle_lines(graph, id))));
    }
    if let Some(step) = heat_map.node_step(id.index()) {
        let (fill, stroke) = heat_map.scale[step];
        set(&mut attributes, "fillcolor", fill.light);
        set(&mut attributes, "color", stroke.light);
    }
    if graph.emphasis.finding_nodes.contains(&id) {
        accent(&mut attributes);
    }
    attributes
}

/// Changes the value of an attribute.
pub(super) fn set(attributes: &mut Attributes, name: &str, value: &str) {
    for (_, known) in attributes.iter_mut().filter(|(own, _)| *own == name) {
        *known = quoted(value);
    }
}

/// Puts an edge on the main path.
pub(super) fn embolden(attributes: &mut Attributes, kind: EdgeKind) {
    set(attributes, "penwidth", &style::BOLD_WIDTH.to_string());
    if kind == EdgeKind::Call {
        set(attributes, "color", style::MAIN_PATH.light);
    }
}

/// Gives a node or an edge the class and the colours of a finding.
pub(super) fn accent(attributes: &mut Attributes) {
    attributes.retain(|(name, _)| *name != "penwidth");
    for (name, value) in attributes.iter_mut() {
        match *name {
            "class" => *value = quoted(&format!("{} finding", value.trim_matches('"'))),
            "color" => *value = quoted(style::FINDING.stroke.light),
            "fillcolor" => *value = quoted(style::FINDING.fill.light),
            _ => {}
        }
    }
    attributes.push(("penwidth", quoted(&style::BOLD_WIDTH.to_string())));
}

/// Title and measurements, or for a record its title and a row with a port for each field.
fn label(graph: &Flowchart, id: NodeId) -> String {
    let node = graph.node(id);
    let NodeKind::Struct { fields } = &node.kind else {
        let mut lines = vec![node.title.clone()];
        lines.extend(describe::subtitle_lines(graph, id));
        return quoted_lines(&lines);
    };
    // In a left-to-right chart, record fields are stacked vertically.
    let rows = port_names(node).into_iter().zip(fields);
    let rows = rows.map(|(port, field)| format!("<{port}> {}", record_field(field)));

    let mut header = vec![record_field(&node.title)];
    if graph.is_from_spans() {
        header.extend(describe::subtitle_lines(graph, id).iter().map(|line| record_field(line)));
    }
    let all: Vec<String> = std::iter::once(header.join("\\n")).chain(rows).collect();
    format!("\"{}\"", all.join("|"))
}

/// An edge's attributes: grey for calls, dashed green for data, thicker for more time.
pub(super) fn for_edge(
    graph: &Flowchart,
    id: EdgeId,
    (from, to): (NodeId, NodeId),
    share: f64,
) -> Attributes {
    let (edge, ends) = (graph.edge(id), (graph.node(from), graph.node(to)));
    let is_inferred = graph.emphasis.inferred_edges.contains(&id);
    let (class, style) = match (edge.kind, edge.tone) {
        (EdgeKind::Call, _) if is_inferred => ("call inferred", "dotted"),
        (EdgeKind::Data, _) if is_inferred => ("data inferred", "dotted"),
        (EdgeKind::Data, _) if graph.emphasis.awaited_edges.contains(&id) => {
            ("data awaited", "solid")
        }
        (EdgeKind::Call, Tone::Plain) => ("call", "solid"),
        (EdgeKind::Data, Tone::Plain) => ("data", "dashed"),
        (EdgeKind::Call, Tone::Wrong) => ("call wrong", "bold"),
        (EdgeKind::Data, Tone::Wrong) => ("data wrong", "bold"),
    };
    // DOT has one palette: the light one, which Graphviz draws on white.
    let color = style::tone_color(edge.kind, edge.tone).light;
    let mut attributes = vec![
        ("class", quoted(class)),
        ("style", quoted(style)),
        ("color", quoted(color)),
        ("penwidth", quoted(&format!("{:.1}", style::effective_edge_width(edge, share)))),
        ("tooltip", quoted_lines(&describe::edge_tooltip(graph, id, ends))),
    ];
    if let Some(map) = graph.route_map().filter(|_| edge.tone == Tone::Plain) {
        // As in its SVG, only a shortcut is green.
        let kind = if map.shortcuts.contains(&id) { EdgeKind::Data } else { EdgeKind::Call };
        set(&mut attributes, "color", style::tone_color(kind, edge.tone).light);
        set(&mut attributes, "style", "solid");
    }
    if is_inferred {
        set(&mut attributes, "color", style::SECONDARY_TEXT.light);
        set(&mut attributes, "penwidth", DOTTED_WIDTH);
    }
    if graph.emphasis.concurrent_edges.contains(&id) {
        set(&mut attributes, "class", &format!("{class} concurrent"));
        attributes.push(("arrowhead", quoted("normalteetee")));
    }

    let lines = wrapped(graph, describe::edge_label(graph, id, to));
    if !lines.is_empty() {
        attributes.push(("label", quoted_lines(&lines)));
    }
    if edge.tone == Tone::Wrong {
        attributes.push(("fontcolor", quoted(color)));

        // In a map, such an edge leads down to an exit. Elsewhere it may close a loop.
        attributes.extend(graph.route_map().is_none().then(|| ("constraint", "false".to_owned())));
    }
    attributes
}
