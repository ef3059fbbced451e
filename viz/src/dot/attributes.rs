//! DOT attributes of nodes, clusters and edges, with the same colours as the SVG output.

use super::escape::{quoted, quoted_lines, record_field};
use super::names::port_names;
use super::syntax::Attributes;
use crate::graph::annotations::Mark;
use crate::graph::describe;
use crate::graph::flow_graph::{
    ChartKind, EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeKind, Tone,
};
use crate::graph::source_link::source_link;
use crate::graph::style::{self, ARROW_LABEL_SIZE, CLUSTER_SIZE, FONT, TITLE_SIZE};

/// Graph-level default attributes.
pub(super) fn for_graph(graph: &FlowGraph) -> Attributes {
    let title = &graph.title;
    let rankdir = match graph.reading {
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
        ("label", quoted(title)),
        ("tooltip", quoted(title)),
    ];
    // Asks Graphviz to keep callees in source order.
    attributes.extend(graph.annotations.is_call_tree.then(|| ("ordering", quoted("out"))));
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
        ("fontcolor", quoted(style::INK.light)),
    ]
}

/// Default edge attributes.
pub(super) fn edge_defaults() -> Attributes {
    vec![
        ("fontname", quoted(FONT)),
        ("fontsize", quoted(&ARROW_LABEL_SIZE.to_string())),
        ("fontcolor", quoted(style::QUIET.light)),
        ("arrowsize", quoted("0.7")),
    ]
}

/// A cluster with its title.
pub(super) fn for_cluster(title: &str, path: &[String]) -> Attributes {
    let depth = path.len() - 1;
    vec![
        ("label", quoted(title)),
        ("tooltip", quoted(&path.join(" / "))),
        ("class", quoted("owner")),
        ("labeljust", quoted("l")),
        ("style", quoted("rounded,filled")),
        ("fontsize", quoted(&CLUSTER_SIZE.to_string())),
        ("fontcolor", quoted(style::QUIET.light)),
        ("color", quoted(style::CLUSTER_LINE.light)),
        ("fillcolor", quoted(style::cluster_fill(depth).light)),
    ]
}

/// A node's attributes: identity, link, and style by kind.
pub(super) fn for_node(
    graph: &FlowGraph,
    flow_box: &FlowNode,
    source_url: Option<&str>,
) -> Attributes {
    let mark = graph.annotations.mark(&flow_box.identity);
    let look = mark.map_or(style::look_of(flow_box), style::mark_style);
    let (class, shape, style) = match &flow_box.kind {
        _ if mark == Some(Mark::Target) => ("function target", "box", "rounded,bold,filled"),
        _ if mark == Some(Mark::External) => ("function external", "box", "rounded,dashed,filled"),
        _ if mark == Some(Mark::Wait) => ("function wait", "box", "rounded,filled"),
        NodeKind::Function => ("function", "box", "rounded,filled"),
        NodeKind::Variable => ("variable", "note", "filled"),
        NodeKind::Struct { .. } => ("struct", "record", "filled"),
        NodeKind::Case => ("case", "box", "rounded,dashed,filled"),
    };
    let mut attributes = vec![
        ("id", quoted(&flow_box.identity)),
        ("label", label(flow_box)),
        ("class", quoted(class)),
        ("shape", quoted(shape)),
        ("style", quoted(style)),
        ("color", quoted(look.line.light)),
        ("fillcolor", quoted(look.fill.light)),
        ("tooltip", quoted_lines(&describe::flow_box(flow_box))),
    ];
    // Graphviz makes `URL` a link in its SVG, as our own SVG has it.
    if let Some(link) = source_link(flow_box, source_url) {
        attributes.push(("URL", quoted(&link)));
    }
    attributes
}

/// Title and measurements, or for a record its title and a row with a port for each field.
fn label(flow_box: &FlowNode) -> String {
    let NodeKind::Struct { fields } = &flow_box.kind else {
        let mut lines = vec![flow_box.title.clone()];
        lines.extend(describe::notes(flow_box));
        return quoted_lines(&lines);
    };
    // In a left-to-right chart, record fields are stacked vertically.
    let rows = port_names(flow_box).into_iter().zip(fields);
    let rows = rows.map(|(port, field)| format!("<{port}> {}", record_field(field)));
    let all: Vec<String> = std::iter::once(record_field(&flow_box.title)).chain(rows).collect();
    format!("\"{}\"", all.join("|"))
}

/// An edge's attributes: grey for calls, dashed green for data, thicker for more time.
pub(super) fn for_edge(arrow: &FlowEdge, ends: (&FlowNode, &FlowNode), share: f64) -> Attributes {
    let (class, style) = match (arrow.kind, arrow.tone) {
        (EdgeKind::Call, Tone::Plain) => ("call", "solid"),
        (EdgeKind::Data, Tone::Plain) => ("data", "dashed"),
        (EdgeKind::Call, Tone::Wrong) => ("call wrong", "bold"),
        (EdgeKind::Data, Tone::Wrong) => ("data wrong", "bold"),
    };
    // DOT has one palette: the light one, which Graphviz draws on white.
    let color = style::color_of(arrow.kind, arrow.tone).light;
    let mut attributes = vec![
        ("class", quoted(class)),
        ("style", quoted(style)),
        ("color", quoted(color)),
        ("penwidth", quoted(&format!("{:.1}", style::width_of(arrow, share)))),
        ("tooltip", quoted_lines(&describe::arrow(arrow, ends))),
    ];
    let lines = describe::arrow_label(arrow);
    if !lines.is_empty() {
        attributes.push(("label", quoted_lines(&lines)));
    }
    if arrow.tone == Tone::Wrong {
        attributes.push(("fontcolor", quoted(color)));
        attributes.push(("constraint", "false".to_owned()));
    }
    attributes
}
