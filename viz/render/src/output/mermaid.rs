//! Mermaid writer: serializes a [`Flowchart`] as a flowchart that wikis and code hosts render.
//!
//! Mermaid does its own layout and has no record fields: an edge to a field attaches to the whole
//! record, and the output reports the number of such edges. All text is quoted, with Mermaid and
//! HTML metacharacters escaped as entities, so a label cannot inject markup.

use crate::graph::annotations::Mark;
use crate::graph::describe;
use crate::graph::flow_graph::{
    ChartKind, Cluster, ClusterMembers, EdgeId, EdgeKind, FlowNode, Flowchart, NodeId, NodeKind,
};
use crate::graph::provenance::Provenance;
use crate::graph::source_link::source_link;
use crate::graph::style::{self, NODE_STYLES, NodeStyle};
use crate::graph::text::printable;

/// Serializes `graph` as a Mermaid flowchart; `source_url` is the template for source links.
pub(crate) fn write(graph: &Flowchart, source_url: Option<&str>) -> String {
    let (clusters, node_clusters) = graph.clusters();
    let mut out = String::new();
    if !graph.title.trim().is_empty() {
        // A JSON string is valid YAML.
        let title = serde_json::Value::from(printable(&graph.title));
        out.push_str(&format!("---\ntitle: {title}\n---\n"));
    }
    out.push_str(&format!("flowchart {}\n", direction(graph)));
    let members = Flowchart::cluster_members(&clusters, &node_clusters);
    write_members(graph, clusters.len(), 1, &clusters, &members, &mut out);
    for (id, from, to, _) in graph.edges() {
        out.push_str(&format!("  {}\n", edge_statement(graph, id, from, to)));
    }
    write_styles(graph, &mut out);
    let accent = style::FINDING;
    for id in &graph.emphasis.finding_nodes {
        let (fill, stroke) = (accent.fill.light, accent.stroke.light);
        out.push_str(&format!(
            "  style b{} fill:{fill},stroke:{stroke},stroke-width:3px\n",
            id.index()
        ));
    }
    for (id, node) in graph.nodes() {
        if let Some(link) = source_link(node, source_url) {
            let tooltip = quoted(&describe::node_tooltip(graph, id).join(", "));
            out.push_str(&format!("  click b{} href \"{link}\" {tooltip}\n", id.index()));
        }
    }
    let fields = graph
        .edges()
        .filter(|(.., edge)| edge.from_port.is_some() || edge.to_port.is_some())
        .count();
    if fields > 0 {
        out.push_str(&format!("  %% edges attached to a record field: {fields}\n"));
    }
    out
}

fn direction(graph: &Flowchart) -> &'static str {
    if graph.reading == ChartKind::Time
        || graph.route_map().is_some() && graph.direction().is_none()
    {
        return "TB";
    }
    graph.direction().unwrap_or_default().rankdir()
}

/// Writes the nodes and clusters directly inside `parent`, at indentation `depth`.
fn write_members(
    graph: &Flowchart,
    parent: usize,
    depth: usize,
    clusters: &[Cluster],
    members: &[ClusterMembers],
    out: &mut String,
) {
    // Owner paths can nest arbitrarily deep, so cap the indentation.
    let indent = " ".repeat(2 * depth.min(20));
    for id in &members[parent].nodes {
        let node = graph.node(*id);
        let (open, close) = shape(&node.kind);
        let label = label(graph, *id);
        out.push_str(&format!("{indent}b{}{open}{label}{close}\n", id.index()));
    }
    for index in &members[parent].clusters {
        let title = quoted(&graph.cluster_title(&clusters[*index]));
        out.push_str(&format!("{indent}subgraph c{index}[{title}]\n"));
        write_members(graph, *index, depth + 1, clusters, members, out);
        out.push_str(&format!("{indent}end\n"));
    }
}

fn shape(kind: &NodeKind) -> (&'static str, &'static str) {
    match kind {
        NodeKind::Function => ("[", "]"),
        NodeKind::Case => ("([", "])"),
        NodeKind::Variable => ("[/", "/]"),
        NodeKind::Struct { .. } => ("[[", "]]"),
    }
}

/// Returns a node's label: title, record fields and measurements.
fn label(graph: &Flowchart, id: NodeId) -> String {
    let node = graph.node(id);
    let mut lines = vec![describe::truncate(&node.title)];
    if let NodeKind::Struct { fields } = &node.kind {
        lines.extend(fields.iter().map(|field| describe::truncate(field)));
    }
    lines.extend(describe::subtitle_lines(graph, id));
    quoted(&lines.join("\n"))
}

fn edge_statement(graph: &Flowchart, id: EdgeId, from: NodeId, to: NodeId) -> String {
    let (edge, is_inferred) = (graph.edge(id), graph.emphasis.inferred_edges.contains(&id));
    let is_hand_off = edge.kind == EdgeKind::Data && !graph.emphasis.awaited_edges.contains(&id);
    let is_dotted = is_hand_off || edge.provenance.is_dashed() || is_inferred;
    let shaft = if is_dotted { "-.->" } else { "-->" };
    let mut lines = describe::edge_label(graph, id, to);
    if is_inferred && (lines.is_empty() || !graph.is_tree()) {
        lines.push("inferred".to_owned());
    }
    if graph.emphasis.concurrent_edges.contains(&id) {
        lines.push("concurrent".to_owned());
    }
    let label = match lines.is_empty() {
        true => String::new(),
        false => format!("|{}|", quoted(&lines.join("\n"))),
    };
    format!("b{} {shaft}{label} b{}", from.index(), to.index())
}

/// Writes the styles for node kinds, provenance and diff status.
fn write_styles(graph: &Flowchart, out: &mut String) {
    let class_def = |name: &str, class_def: NodeStyle| {
        format!(
            "  classDef {name} fill:{},stroke:{}\n",
            class_def.fill.light, class_def.stroke.light
        )
    };
    let list = |predicate: &dyn Fn(&FlowNode) -> bool| {
        let ids = graph
            .nodes()
            .filter(|(_, node)| predicate(node))
            .map(|(id, _)| format!("b{}", id.index()));
        ids.collect::<Vec<_>>().join(",")
    };
    for kind in NODE_STYLES {
        let ids = list(&|node| style::node_style(&node.kind).class == kind.class);
        if !ids.is_empty() {
            out.push_str(&class_def(kind.class, kind));
            out.push_str(&format!("  class {ids} {}\n", kind.class));
        }
    }
    for mark in Mark::ALL {
        let (ids, style) = (
            list(&|node| graph.annotations.mark(&node.identity) == Some(mark)),
            style::mark_style(mark),
        );
        if !ids.is_empty() {
            out.push_str(&class_def(style.class, style));
            out.push_str(&format!("  class {ids} {}\n", style.class));
        }
    }
    for provenance in Provenance::all_set() {
        let ids = list(&|node| node.provenance == provenance);
        if ids.is_empty() {
            continue;
        }
        let name = provenance.class();
        match style::provenance_style(provenance) {
            Some(special) => out.push_str(&class_def(name, special)),
            None => out.push_str(&format!("  classDef {name} stroke-dasharray:3 3,opacity:0.5\n")),
        }
        out.push_str(&format!("  class {ids} {name}\n"));
    }
    for (index, (.., edge)) in graph.edges().enumerate() {
        if edge.provenance != Provenance::Unsaid {
            let color = style::effective_edge_color(edge).light;
            out.push_str(&format!("  linkStyle {index} stroke:{color}\n"));
        }
    }
}

/// Quotes text, escaping Mermaid, Markdown and HTML metacharacters as entities.
fn quoted(text: &str) -> String {
    if text.trim().is_empty() {
        // Mermaid rejects empty strings.
        return "\" \"".to_owned();
    }
    let mut out = String::from("\"");
    for (index, part) in text.split('\n').enumerate() {
        if index > 0 {
            out.push_str("<br/>");
        }
        for character in printable(part).chars() {
            match character {
                '"' => out.push_str("#quot;"),
                '#' => out.push_str("#35;"),
                '&' => out.push_str("#amp;"),
                '<' => out.push_str("#lt;"),
                '>' => out.push_str("#gt;"),
                '`' | '*' | '_' | '~' | '\\' | '$' | '%' | ';' | '{' | '}' | '[' | ']' | '|' => {
                    out.push_str(&format!("#{};", u32::from(character)));
                }
                character => out.push(character),
            }
        }
    }
    out.push('"');
    out
}

#[cfg(test)]
mod tests;
