//! Restores a call tree that was saved as DOT, so that it is drawn as it was.
//!
//! Texts, nodes and edges may have been edited. If styles were, the file keeps its authored look, and
//! only its order and layout are restored.

use std::collections::{BTreeSet, HashMap};

use super::clusters::Clusters;
use super::label::Substitutions;
use super::{attribute_text, text_lines};
use crate::dot::parse::{self, Document, Value};
use crate::dot::preprocess::Source;
use crate::graph::annotations::{CallTree, Mark};
use crate::graph::flow_graph::{FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind};

/// The attributes that hold the content of a chart; all others are styles.
const CONTENT: [&str; 11] = [
    "id",
    "identity",
    "code",
    "label",
    "xlabel",
    "tooltip",
    "URL",
    "sortv",
    "class",
    "legend",
    "tree_columns",
];

/// Returns `authored`, the graph of `document`, as a call tree if it was saved from one.
pub(crate) fn restore(document: &Document, mut authored: FlowGraph) -> FlowGraph {
    let root = &document.subgraphs[0];
    let width = root.get("tree_width").and_then(|width| width.text.parse().ok());
    let (Some(kind), Some(width)) = (root.get("tree"), width) else { return authored };
    let (is_inverted, columns) = (&*kind.text == "callers", root.get("tree_columns"));
    authored.annotations.call_tree =
        Some(CallTree { width, is_inverted, prefers_columns: columns.is_some() });
    authored.annotations.paragraphs = lines(columns).into_iter().collect();

    let mut order: Vec<NodeId> = authored.nodes().map(|(id, _)| id).collect();
    order.sort_by_key(|id| {
        let position = attribute_text(&document.nodes[id.index()].attributes, "sortv");
        position.and_then(|position| position.parse().ok()).unwrap_or(usize::MAX)
    });

    let native = native(document, &authored, &order);
    let written =
        parse::document(&Source::plain(crate::dot::write(&native, None, crate::Heat::None), None));
    let has_own_styles = written.is_ok_and(|written| styles(document).is_subset(&styles(&written)));
    let mut graph = if has_own_styles { native } else { authored.subgraph(order.into_iter()) };

    // Only the indented layout draws an author's styles.
    graph.annotations.call_tree.iter_mut().for_each(|tree| tree.prefers_columns &= has_own_styles);
    if !clusters_hold_siblings(&graph) {
        graph.annotations.call_tree = None;
        graph.annotations.warnings.push(
            "a cluster holds callees of different functions, so the call order is not kept"
                .to_owned(),
        );
    }
    graph
}

fn lines(value: Option<&Value>) -> Vec<String> {
    let mut lines =
        value.map(|value| text_lines(value, &Substitutions::default())).unwrap_or_default();
    lines.retain(|line| !line.is_empty());
    lines
}

/// Returns the graph without its authored styles, with its nodes in `order`.
fn native(document: &Document, authored: &FlowGraph, order: &[NodeId]) -> FlowGraph {
    let mut graph = FlowGraph::new(authored.title.clone());
    graph.left_out = authored.left_out;
    graph.annotations = authored.annotations.clone();
    graph.annotations.legend = lines(document.subgraphs[0].get("legend"));
    let clusters = Clusters::new(document);

    let mut new_ids = HashMap::new();
    for id in order {
        let attributes = &document.nodes[id.index()].attributes;
        let mut node = FlowNode { authored: None, ..authored.node(*id).clone() };
        node.owner = add_frames(&mut graph, document, &clusters.ancestors(document, id.index()));
        if let [title, notes @ ..] = &lines(attributes.get("label"))[..]
            && !matches!(node.kind, NodeKind::Struct { .. })
        {
            node.title.clone_from(title);
            for line in notes.iter().cloned().chain(node.note.take()) {
                node.add_note(line);
            }
        }

        for class in attribute_text(attributes, "class").unwrap_or_default().split(' ') {
            let mark = match class {
                "target" => Mark::Target,
                "external" => Mark::External,
                "highlight" => Mark::Highlight,
                _ => continue,
            };
            graph.annotations.marks.insert(node.identity.clone(), mark);
        }
        new_ids.insert(*id, graph.add_node(node));
    }

    for ((_, from, to, edge), written) in authored.edges().zip(&document.edges) {
        let via = attribute_text(&written.attributes, "via");
        graph.add_parallel_edge(
            new_ids[&from],
            new_ids[&to],
            FlowEdge { via, authored: None, ..edge.clone() },
        );
    }
    graph
}

/// Records the titles of nested clusters, and returns their path, which their tooltips hold.
fn add_frames(graph: &mut FlowGraph, document: &Document, subgraphs: &[usize]) -> Vec<String> {
    let mut path: Vec<String> = Vec::new();
    for subgraph in subgraphs.iter().map(|index| &document.subgraphs[*index]) {
        let own = |name: &str| {
            lines(subgraph.own.iter().find(|(key, _)| &**key == name).map(|(_, value)| value))
        };
        let outer: String = path.iter().flat_map(|name| [name, " / "]).collect();
        let tooltip = own("tooltip").join(" ");
        path.push(
            tooltip
                .strip_prefix(&outer)
                .filter(|name| !name.is_empty())
                .unwrap_or(&subgraph.name)
                .to_owned(),
        );

        graph.annotations.cluster_titles.insert(path.clone(), own("label").join("\n"));
        if own("style").concat().contains("dashed") {
            graph.annotations.groups.push(path.clone());
        }
    }
    path
}

/// Returns each style attribute as its element, name and value.
fn styles(document: &Document) -> BTreeSet<[String; 3]> {
    let graphs = document.subgraphs.iter().map(|subgraph| (String::new(), subgraph.own.clone()));
    let nodes = document.nodes.iter().map(|node| (node.name.to_string(), node.attributes.all()));
    let edges = document
        .edges
        .iter()
        .map(|edge| (format!("-> {}", document.nodes[edge.head.node].name), edge.attributes.all()));

    let mut styles = BTreeSet::new();
    for (element, attributes) in graphs.chain(nodes).chain(edges) {
        for (name, value) in
            attributes.iter().filter(|(name, value)| value.is_html || !CONTENT.contains(&&**name))
        {
            styles.insert([element.clone(), name.to_string(), value.text.to_string()]);
        }
    }
    styles
}

fn clusters_hold_siblings(graph: &FlowGraph) -> bool {
    let mut cluster_parents = HashMap::new();
    graph.nodes().zip(graph.tree_parents()).all(|((_, node), parent)| {
        let parent = parent.map(|(parent, _)| parent);
        node.owner
            .first()
            .is_none_or(|cluster| *cluster_parents.entry(cluster).or_insert(parent) == parent)
    })
}
