//! Converts a DOT document to a chart: cluster titles become owners and ports become fields.

use raftlens_render::internal::{Cell, EdgeKind, NodeKind};

use super::{Chart, ChartEdge, ChartError, ChartNode};
use crate::from_dot::clusters::Clusters;
use crate::from_dot::label::Substitutions;
use crate::from_dot::{label, record};
use crate::parse::{Document, Edge, EdgeEnd, LayeredAttributes, Value};

/// The sides and corners of a node, which DOT accepts as ports.
const COMPASS_POINTS: [&str; 10] = ["n", "ne", "e", "se", "s", "sw", "w", "nw", "c", "_"];

/// A record field with its port name.
type Field = (Option<String>, String);

/// The chart that a document describes.
pub fn chart(document: &Document) -> Result<Chart, ChartError> {
    let root = &document.subgraphs[0];
    let names = Substitutions { graph: &root.name, ..Substitutions::default() };
    let name = root.name.to_string();
    let title = root.get("label").map_or_else(|| name.clone(), |value| single_line(value, &names));
    let mut chart = Chart { name, title, ..Chart::default() };
    let clusters = Clusters::new(document);
    let mut fields = Vec::with_capacity(document.nodes.len());
    for (index, used_ports) in document.used_ports().iter().enumerate() {
        let (node, rows) = chart_node(document, index, &clusters, used_ports);
        chart.nodes.push(node);
        fields.push(rows);
    }
    for edge in &document.edges {
        chart.edges.push(convert_edge(&chart, edge, &fields)?);
    }
    Ok(chart)
}

fn chart_node(
    document: &Document,
    index: usize,
    clusters: &Clusters,
    used_ports: &[&str],
) -> (ChartNode, Vec<Field>) {
    let node = &document.nodes[index];
    let names = Substitutions {
        node: &node.name,
        graph: &document.subgraphs[0].name,
        ..Substitutions::default()
    };
    let value = |key: &str| node.attributes.get(key).map(|value| single_line(value, &names));
    let title = |subgraph: &usize| {
        let cluster = &document.subgraphs[*subgraph];
        // An inherited title belongs to an enclosing graph.
        let own = cluster.own.iter().find(|(key, _)| &**key == "label");
        let short = cluster.name.strip_prefix("cluster").unwrap_or(&cluster.name);
        let names = Substitutions { graph: &cluster.name, ..Substitutions::default() };
        own.map_or(short.trim_start_matches('_').to_owned(), |(_, value)| {
            single_line(value, &names)
        })
    };
    let class = value("class").unwrap_or_default();
    let classes: Vec<String> = class.split_whitespace().map(str::to_owned).collect();
    let is_record = matches!(value("shape").as_deref(), Some("record" | "Mrecord"));
    let mut rows: Vec<Field> = Vec::new();
    if is_record && let Some(label) = node.attributes.get("label") {
        leaves(&record::cells(&label.text, &names, true, used_ports), &mut rows);
    }
    let label = match rows.first() {
        Some((_, title)) => title.clone(),
        None => value("label").unwrap_or_else(|| node.name.to_string()),
    };
    let fields = rows.iter().skip(1).map(|(_, field)| field.clone()).collect();
    let chart_node = ChartNode {
        name: node.name.to_string(),
        id: value("identity").or_else(|| value("id")).unwrap_or_else(|| node.name.to_string()),
        code: value("code"),
        title: label,
        owner: clusters.ancestors(document, index).iter().map(title).collect(),
        kind: kind(&classes, is_record, fields),
        url: value("URL").or_else(|| value("href")),
        classes,
    };
    (chart_node, rows)
}

fn leaves(cell: &Cell, rows: &mut Vec<Field>) {
    if cell.grid.is_empty() {
        rows.push((cell.port.clone(), label::joined(&cell.lines, " ")));
    }
    cell.grid.iter().for_each(|part| leaves(&part.cell, rows));
}

fn convert_edge(
    chart: &Chart,
    edge: &Edge,
    fields: &[Vec<Field>],
) -> Result<ChartEdge, ChartError> {
    Ok(ChartEdge {
        from: edge.tail.node,
        to: edge.head.node,
        kind: edge_kind(&edge.attributes),
        from_port: field(chart, &edge.tail, fields)?,
        to_port: field(chart, &edge.head, fields)?,
    })
}

fn edge_kind(attributes: &LayeredAttributes) -> EdgeKind {
    let has = |key: &str, wanted: &str| {
        let value = attributes.get(key).map_or("", |value| &value.text);
        value.split([',', ' ']).any(|word| word == wanted)
    };
    let is_data = has("class", "data") || has("style", "dashed");
    if is_data { EdgeKind::Data } else { EdgeKind::Call }
}

/// Resolves a port to a field. Nodes without ports have only compass points, which name no field.
fn field(
    chart: &Chart,
    end: &EdgeEnd,
    fields: &[Vec<Field>],
) -> Result<Option<String>, ChartError> {
    let rows = &fields[end.node];
    let has_ports = rows.iter().any(|(port, _)| port.is_some());
    let Some(port) = end.port.as_deref().filter(|_| has_ports) else { return Ok(None) };
    let port = port.split(':').next().unwrap_or(port);
    match rows.iter().position(|(known, _)| known.as_deref() == Some(port)) {
        // The first row is the title, which refers to the whole node.
        Some(0) => Ok(None),
        Some(at) => Ok(Some(rows[at].1.clone())),
        None if COMPASS_POINTS.contains(&port) => Ok(None),
        None => {
            let name = chart.nodes[end.node].name.clone();
            Err(ChartError::NoSuchField { name, port: port.to_owned() })
        }
    }
}

/// Returns a node's kind: by shape, else by class, else a function.
fn kind(classes: &[String], is_record: bool, fields: Vec<String>) -> NodeKind {
    let has = |word: &str| classes.iter().any(|class| class == word);
    if is_record || has("struct") {
        NodeKind::Struct { fields }
    } else if has("variable") {
        NodeKind::Variable
    } else if has("case") {
        NodeKind::Case
    } else {
        NodeKind::Function
    }
}

/// Returns a value as one unescaped line.
fn single_line(value: &Value, names: &Substitutions<'_>) -> String {
    label::joined(&label::lines(&value.text, names), " ")
}
