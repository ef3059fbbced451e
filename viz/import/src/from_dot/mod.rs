//! Converts a DOT document to a [`Flowchart`]. Nodes and clusters are identified by name, and all
//! authored style and routing attributes are preserved.

mod call_tree;
pub(crate) mod clusters;
mod color;
pub(crate) mod encoding;
pub(crate) mod html;
pub(crate) mod label;
pub(crate) mod record;
#[cfg(test)]
mod round_trip_tests;
mod style;
mod warnings;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftlens_layout::internal::{Direction, EdgeHints, RankKind, Side, Splines};
use raftlens_render::internal::Flowchart;
use raftlens_render::internal::{
    AuthoredEdge, AuthoredGraph, AuthoredNode, AuthoredRank, Cell, DotAttribute, EdgeKind,
    FlowEdge, FlowNode, NodeId, NodeKind, Omitted, Shape,
};

use crate::parse::{Attributes, Document, DotError, DotErrorKind, Edge, LayeredAttributes, Value};
use crate::preprocess::{MAX_LENGTH, Source};
use crate::{parse, preprocess};
use clusters::Clusters;
use label::Substitutions;

pub use call_tree::restore as restore_call_tree;

/// Points in an inch, the unit of `nodesep` and `ranksep`.
const INCH: f64 = 72.0;
/// Maximum node or rank separation, in points.
const MAX_GAP: f64 = 2_000.0;

/// The location of a DOT file and its includes.
#[derive(Clone, Debug, Default)]
pub struct DotOptions {
    /// The file's path, used in errors and to find includes in the same directory.
    pub file: Option<PathBuf>,
    /// Additional include directories, in search order.
    pub include: Vec<PathBuf>,
}

/// Reads a hand-written DOT file, expanding any macros.
///
/// # Errors
/// Fails if `bytes` is not valid DOT.
pub fn read_dot(bytes: &[u8], options: &DotOptions) -> Result<Flowchart, DotError> {
    let source = source(bytes, options)?;
    let document = parse::document(&source)?;
    Ok(restore_call_tree(&document, graph(&document)))
}

/// Returns the files that a DOT text includes, directly or not; none if a directive is invalid.
pub fn included_files(bytes: &[u8], options: &DotOptions) -> Vec<PathBuf> {
    source(bytes, options).map(|source| source.included_files().collect()).unwrap_or_default()
}

/// The text of a file, ready to be read.
pub(crate) fn source(bytes: &[u8], options: &DotOptions) -> Result<Source, DotError> {
    let file = options.file.as_deref();
    match std::str::from_utf8(bytes) {
        Ok(text) => preprocess::run(text.to_owned(), file, &options.include, MAX_LENGTH),
        Err(_) if encoding::declares_latin1(bytes) => {
            preprocess::run(encoding::from_latin1(bytes), file, &options.include, MAX_LENGTH)
        }
        Err(error) => {
            let (good, bad) = bytes.split_at(error.valid_up_to());
            let good = String::from_utf8_lossy(good);
            let name = file.map(Path::to_string_lossy);
            let (file, line, column) = Source::plain(&*good, name.as_deref()).location(good.len());
            let byte = bad.first().copied().unwrap_or_default();
            Err(DotError { file, line, column, fault: DotErrorKind::NotUtf8 { byte } })
        }
    }
}

/// The graph that a document describes.
pub fn graph(document: &Document) -> Flowchart {
    let root = &document.subgraphs[0];
    let get = |name: &str| root.get(name).map(|value| value.text.to_string());
    let names = Substitutions { graph: &root.name, ..Substitutions::default() };
    let title = root.get("label").map(|value| text(value, &names)).unwrap_or_default();
    let mut graph = Flowchart::new(title);
    graph.left_out.more_graphs = document.more_graphs;
    count_simplified(document, &mut graph.left_out);
    let clusters = Clusters::new(document);
    let direction = direction(get("rankdir").as_deref());
    let nodes: Vec<NodeId> = (document.used_ports().iter().enumerate())
        .map(|(index, ports)| {
            graph.add_node(flow_node(document, index, &clusters, direction, ports))
        })
        .collect();
    for edge in &document.edges {
        let flow_edge = convert_edge(document, edge, &clusters, &graph);
        graph.add_parallel_edge(nodes[edge.tail.node], nodes[edge.head.node], flow_edge);
    }
    graph.annotations.warnings = warnings::find(document, &clusters, &graph);
    graph.authored = Some(Box::new(AuthoredGraph {
        name: root.name.to_string(),
        attributes: attributes(&root.own),
        is_undirected: !document.is_directed,
        is_strict: document.is_strict,
        direction,
        splines: splines(get("splines").as_deref()),
        box_gap: get("nodesep").and_then(|value| gap(&value)),
        rank_gap: get("ranksep").and_then(|value| gap(&value)),
        ranks: ranks(document, &clusters, &nodes),
        clusters: clusters.authored(document),
    }));
    graph
}

/// Counts the styles that are drawn differently than authored: unknown colours, and compound or
/// half arrowheads. Each distinct value counts once.
fn count_simplified(document: &Document, left_out: &mut Omitted) {
    let (mut colors, mut heads) = (BTreeSet::new(), BTreeSet::new());
    for node in &document.nodes {
        colors.extend(style::unknown_colors(&|name| attribute_text(&node.attributes, name)));
    }
    for edge in &document.edges {
        let get = |name: &str| attribute_text(&edge.attributes, name);
        colors.extend(style::unknown_colors(&get));
        let names = ["arrowhead", "arrowtail"].into_iter().filter_map(get);
        heads.extend(names.filter(|name| name != "none" && style::arrowhead(name).1));
    }
    for subgraph in &document.subgraphs {
        let get = |name: &str| subgraph.get(name).map(|value| value.text.to_string());
        colors.extend(style::unknown_colors(&get));
    }
    (left_out.colors, left_out.heads) = (colors.len() as u64, heads.len() as u64);
}

fn attribute_text(attributes: &LayeredAttributes, name: &str) -> Option<String> {
    attributes.get(name).map(|value| value.text.to_string())
}

fn flow_node(
    document: &Document,
    index: usize,
    clusters: &Clusters,
    direction: Direction,
    used_ports: &[&str],
) -> FlowNode {
    let node = &document.nodes[index];
    let get = |name: &str| node.attributes.get(name).map(|value| value.text.to_string());
    let names = Substitutions {
        node: &node.name,
        graph: &document.subgraphs[0].name,
        ..Substitutions::default()
    };
    let shape = style::shape(get("shape").as_deref());
    let default = Value { text: r"\N".into(), is_html: false };
    let label = node.attributes.get("label").unwrap_or(&default);
    let is_record = matches!(shape, Shape::Record | Shape::RoundRecord);
    // Record fields are stacked vertically if the rank direction is horizontal.
    let is_column = matches!(direction, Direction::LeftRight | Direction::RightLeft);
    let cell = match (label.is_html, is_record) {
        (true, _) => html::cells(&label.text, &names),
        (false, true) => record::cells(&label.text, &names, is_column, used_ports),
        (false, false) => Cell { lines: label::lines(&label.text, &names), ..Cell::default() },
    };
    let mut texts = Vec::new();
    leaves(&cell, &mut texts);
    let classes = get("class").unwrap_or_default();
    let has = |word: &str| classes.split_whitespace().any(|class| class == word);
    let kind = if has("variable") {
        NodeKind::Variable
    } else if has("case") {
        NodeKind::Case
    } else if is_record || has("struct") {
        NodeKind::Struct { fields: texts.iter().skip(1).cloned().collect() }
    } else {
        NodeKind::Function
    };
    let url = get("URL").or_else(|| get("href")).filter(|url| !url.is_empty());
    let url = url.map(|url| url.replace("&amp;", "&"));
    let (file, line) = match url {
        // Split only file paths; a URL keeps its line fragment.
        Some(url) if !url.contains("://") => match url.split_once("#L") {
            Some((file, line)) => (Some(file.to_owned()), line.parse().ok()),
            None => (Some(url), None),
        },
        url => (url, None),
    };
    let title = texts.into_iter().find(|text| !text.is_empty());
    let names = Substitutions { label: title.as_deref().unwrap_or(""), ..names };
    let note = node.attributes.get("xlabel").map(|value| text_lines(value, &names).join("\n"));
    let tooltip = node.attributes.get("tooltip").map(|value| text(value, &names));
    FlowNode {
        identity: node.name.to_string(),
        title: title.unwrap_or_default(),
        kind,
        note: note.filter(|note| !note.is_empty()),
        owner: clusters.owner(index),
        file,
        line,
        authored: Some(Box::new(AuthoredNode {
            attributes: attributes(&node.attributes.all()),
            shape,
            look: style::element_style(&get),
            least: style::min_size(&get),
            outlines: style::peripheries(&get),
            font_tenths: style::font_tenths(&get),
            cell,
            tooltip: tooltip.filter(|text| !text.is_empty()),
        })),
        ..FlowNode::default()
    }
}

/// The texts of all innermost cells.
fn leaves(cell: &Cell, texts: &mut Vec<String>) {
    if cell.grid.is_empty() {
        texts.push(label::joined(&cell.lines, " "));
    }
    cell.grid.iter().for_each(|part| leaves(&part.cell, texts));
}

fn convert_edge(
    document: &Document,
    edge: &Edge,
    clusters: &Clusters,
    graph: &Flowchart,
) -> FlowEdge {
    let get = |name: &str| edge.attributes.get(name).map(|value| value.text.to_string());
    let ends = (&*document.nodes[edge.tail.node].name, &*document.nodes[edge.head.node].name);
    let names =
        Substitutions { ends, graph: &document.subgraphs[0].name, ..Substitutions::default() };
    let graph_attribute =
        |name: &str| document.subgraphs[0].get(name).map(|value| value.text.to_string());
    let mut style = style::element_style(&get);
    // Without splines no edge is drawn, but nodes keep their positions.
    style.is_invisible |= graph_attribute("splines")
        .is_some_and(|value| value.is_empty() || value.eq_ignore_ascii_case("none"));
    // Edges may end at clusters only in a compound graph.
    let is_compound =
        graph_attribute("compound").is_some_and(|value| !value.is_empty() && is_true(&value));
    let is_data =
        get("class").is_some_and(|classes| classes.split_whitespace().any(|word| word == "data"));
    let kind = if is_data || style.is_dashed { EdgeKind::Data } else { EdgeKind::Call };
    let label_lines = ["taillabel", "label", "xlabel", "headlabel"].into_iter().flat_map(|name| {
        let lines = edge.attributes.get(name).map(|value| text_lines(value, &names));
        lines.unwrap_or_default()
    });
    let raw_port = |port: &Option<std::rc::Rc<str>>, name: &str| {
        port.as_deref().map(str::to_owned).or_else(|| get(name)).filter(|port| !port.is_empty())
    };
    let from_raw = raw_port(&edge.tail.port, "tailport");
    let to_raw = raw_port(&edge.head.port, "headport");
    let attachment = |node: usize, raw: &Option<String>| {
        let authored = graph.node(NodeId::new(node)).authored.as_deref();
        raw.as_deref().map_or((None, None), |raw| port(authored, raw))
    };
    let (from_port, from_side) = attachment(edge.tail.node, &from_raw);
    let (to_port, to_side) = attachment(edge.head.node, &to_raw);
    let (has_tail_head, is_headless) = arrowhead_ends(document.is_directed, &edge.attributes);
    let number = |name: &str| get(name).and_then(|value| value.trim().parse::<f64>().ok());
    FlowEdge {
        words: label_lines.filter(|line| !line.is_empty()).collect(),
        from_port,
        to_port,
        authored: Some(Box::new(AuthoredEdge {
            attributes: attributes(&edge.attributes.all()),
            end_label_lines: end_label_lines(&attributes(&edge.attributes.all())),
            look: style,
            from_side,
            to_side,
            from_port: from_raw,
            to_port: to_raw,
            has_tail_head,
            is_headless,
            tail: style::arrowhead(&get("arrowtail").unwrap_or_default()).0,
            head: style::arrowhead(&get("arrowhead").unwrap_or_default()).0,
            url: ["edgeURL", "edgehref", "URL", "href"]
                .into_iter()
                .filter_map(&get)
                .find(|url| !url.is_empty()),
            hints: EdgeHints {
                weight: number("weight")
                    .filter(|weight| weight.is_finite())
                    .map_or(1.0, |weight| weight.clamp(0.0, 1e4)),
                min_len: number("minlen").map_or(1, |length| length.clamp(0.0, 1_000.0) as u32),
                constraint: get("constraint").is_none_or(|value| is_true(&value)),
                ..EdgeHints::default()
            },
            from_cluster: get("ltail")
                .filter(|_| is_compound)
                .and_then(|name| clusters.around(&name, edge.tail.node, edge.head.node)),
            to_cluster: get("lhead")
                .filter(|_| is_compound)
                .and_then(|name| clusters.around(&name, edge.head.node, edge.tail.node)),
        })),
        ..FlowEdge::new(kind)
    }
}

/// Returns whether the tail has an arrowhead, and whether the head lacks one.
fn arrowhead_ends(is_directed: bool, attributes: &LayeredAttributes) -> (bool, bool) {
    let is =
        |name: &str, word: &str| attributes.get(name).is_some_and(|value| &*value.text == word);
    let dir = attributes
        .get("dir")
        .map_or(if is_directed { "forward" } else { "none" }, |value| &value.text);
    let at_tail = matches!(dir, "back" | "both") && !is("arrowtail", "none");
    let at_head = !matches!(dir, "back" | "none") && !is("arrowhead", "none");
    (at_tail, !at_head)
}

/// Parses the text after a node's colon into a port and a side.
fn port(authored: Option<&AuthoredNode>, raw: &str) -> (Option<String>, Option<Side>) {
    let has = |name: &str| authored.is_some_and(|authored| has_port(&authored.cell, name));
    if has(raw) {
        return (Some(raw.to_owned()), None);
    }
    if let Some((name, point)) = raw.rsplit_once(':') {
        return (Some(name.to_owned()).filter(|name| has(name)), side(point));
    }
    (None, side(raw))
}

fn has_port(cell: &Cell, name: &str) -> bool {
    cell.port.as_deref() == Some(name) || cell.grid.iter().any(|part| has_port(&part.cell, name))
}

/// Maps a compass point to a side; corners map to the side that edges attach to there.
fn side(point: &str) -> Option<Side> {
    match point {
        "n" => Some(Side::North),
        "s" => Some(Side::South),
        "e" | "ne" | "se" => Some(Side::East),
        "w" | "nw" | "sw" => Some(Side::West),
        _ => None,
    }
}

/// Collects the subgraphs with rank constraints.
fn ranks(document: &Document, clusters: &Clusters, nodes: &[NodeId]) -> Vec<AuthoredRank> {
    let mut ranks = Vec::new();
    for (index, subgraph) in document.subgraphs.iter().enumerate().skip(1) {
        let Some((_, value)) = subgraph.own.iter().find(|(key, _)| &**key == "rank") else {
            continue;
        };
        let kind = match &*value.text {
            "same" => RankKind::Same,
            "min" | "source" => RankKind::First,
            "max" | "sink" => RankKind::Last,
            _ => continue,
        };
        if clusters.is_cluster(index) {
            continue;
        }
        let members: Vec<NodeId> =
            document.members(index).into_iter().map(|at| nodes[at]).collect();
        if !members.is_empty() {
            let mut owner = clusters.enclosing_cluster_path(index);
            // Nodes of another cluster are referenced from an outer scope.
            for node in document.members(index) {
                let node_owner = clusters.owner(node);
                let same = owner.iter().zip(&node_owner).take_while(|(a, b)| a == b).count();
                owner.truncate(same);
            }
            ranks.push(AuthoredRank { kind, word: value.text.to_string(), owner, nodes: members });
        }
    }
    ranks
}

/// Returns how many of an edge's first and last label lines are its tail and head labels.
fn end_label_lines(attributes: &[DotAttribute]) -> [usize; 2] {
    ["taillabel", "headlabel"].map(|name| {
        let Some(attribute) = attributes.iter().find(|attribute| attribute.name == name) else {
            return 0;
        };
        let value = Value { text: attribute.value.as_str().into(), is_html: attribute.is_html };
        // The names only need to be nonempty, so that a line such as `\T` counts.
        let names = Substitutions { ends: ("tail", "head"), ..Substitutions::default() };
        text_lines(&value, &names).iter().filter(|line| !line.is_empty()).count()
    })
}

/// A label as one line.
fn text(value: &Value, names: &Substitutions<'_>) -> String {
    text_lines(value, names).join(" ").trim().to_owned()
}

/// A label as lines, whatever its form.
fn text_lines(value: &Value, names: &Substitutions<'_>) -> Vec<String> {
    let mut texts = Vec::new();
    if value.is_html {
        let cell = html::cells(&value.text, names);
        match cell.grid.is_empty() {
            true => texts.extend(cell.lines.into_iter().map(|line| line.text)),
            false => leaves(&cell, &mut texts),
        }
    } else {
        texts.extend(label::lines(&value.text, names).into_iter().map(|line| line.text));
    }
    texts.iter().map(|line| line.trim().to_owned()).collect()
}

fn attributes(list: &Attributes) -> Vec<DotAttribute> {
    let attribute = |(name, value): &(std::rc::Rc<str>, Value)| DotAttribute {
        name: name.to_string(),
        value: value.text.to_string(),
        is_html: value.is_html,
    };
    list.iter().map(attribute).collect()
}

fn direction(rankdir: Option<&str>) -> Direction {
    match rankdir {
        Some("LR") => Direction::LeftRight,
        Some("RL") => Direction::RightLeft,
        Some("BT") => Direction::BottomUp,
        _ => Direction::TopDown,
    }
}

fn splines(value: Option<&str>) -> Splines {
    match value.map(str::to_ascii_lowercase).as_deref() {
        Some("ortho") => Splines::Orthogonal,
        Some("polyline") => Splines::Polyline,
        Some("line" | "false" | "no") => Splines::Straight,
        _ => Splines::Curved,
    }
}

/// Converts inches to points, ignoring a suffix such as `equally`.
fn gap(value: &str) -> Option<f64> {
    let inches: f64 = value.split_whitespace().next()?.parse().ok()?;
    Some(inches * INCH).filter(|gap| (0.0..=MAX_GAP).contains(gap))
}

/// Parses a boolean: `false`, `no` and zero are false, as in Graphviz.
fn is_true(value: &str) -> bool {
    !matches!(value.to_ascii_lowercase().as_str(), "false" | "no" | "0")
}
