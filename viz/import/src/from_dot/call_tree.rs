//! Restores a call tree that was saved as DOT, so that it is drawn as it was.
//!
//! Texts, nodes and edges may have been edited. If styles were, the file keeps its authored look, and
//! only its order and layout are restored.

use std::collections::{BTreeSet, HashMap};

use raftlens_render::internal::Flowchart;
use raftlens_render::internal::describe::{CONDITION_WIDTH, NOTE_WIDTH};
use raftlens_render::internal::{
    ChartLayout, FlowEdge, FlowNode, Frames, MEASUREMENT_SIZE, Mark, NodeId, NodeKind,
    wrap_at_spaces,
};

use super::clusters::Clusters;
use super::label::Substitutions;
use super::{attribute_text, text_lines};
use crate::parse;
use crate::parse::{Document, Value};
use crate::preprocess::Source;

/// The attributes that hold the content of a chart; all others are styles.
const CONTENT: [&str; 10] =
    ["id", "identity", "code", "label", "xlabel", "tooltip", "URL", "sortv", "class", "legend"];

/// Returns `authored`, the graph of `document`, as a call tree if it was saved from one.
pub fn restore(document: &Document, mut authored: Flowchart) -> Flowchart {
    let root = &document.subgraphs[0];
    let width = root.get("tree_width").and_then(|width| width.text.parse().ok());
    let (Some(kind), Some(width)) = (root.get("tree"), width) else { return authored };

    let layout = match &*kind.text {
        "callers" => ChartLayout::Callers,
        "columns" => ChartLayout::Columns,
        _ => ChartLayout::Indented,
    };
    authored.annotations.width = Some(width);

    let mut order: Vec<NodeId> = authored.nodes().map(|(id, _)| id).collect();
    order.sort_by_key(|id| {
        let position = attribute_text(&document.nodes[id.index()].attributes, "sortv");
        position.and_then(|position| position.parse().ok()).unwrap_or(usize::MAX)
    });

    let mut graph = native(document, &authored, &order);
    let mut is_tree = make_tree(&mut graph, layout);
    let written = parse::document(&Source::plain(
        raftlens_render::internal::write(&graph, None, raftlens_render::internal::Heat::None),
        None,
    ));

    // Only the indented layout draws an author's styles.
    if !written.is_ok_and(|written| styles(document).is_subset(&styles(&written))) {
        graph = authored.subgraph(order.into_iter());
        is_tree = make_tree(
            &mut graph,
            if layout == ChartLayout::Columns { ChartLayout::Indented } else { layout },
        );
    }

    if !is_tree {
        (graph.annotations.layout, graph.annotations.width) = (ChartLayout::Layered, None);
        graph.annotations.warnings.push(
            "a cluster holds callees of different functions, so the call order is not kept"
                .to_owned(),
        );
    }

    graph.indent_if_too_wide();
    graph
}

/// Gives a graph a layout, and makes its clusters the frames of a tree. Returns whether they can be that.
fn make_tree(graph: &mut Flowchart, layout: ChartLayout) -> bool {
    let (mut clusters, mut of_node) = graph.clusters();
    graph.annotations.layout = layout;
    keep_roots(graph);
    let Some(parents) = graph.context_callers() else { return false };

    // A frame also holds all below its members, which a file need not say.
    let mut callers = HashMap::new();
    for (node, parent) in parents.into_iter().enumerate() {
        let inherited = parent.and_then(|parent| of_node[parent.index()]);
        let around =
            |frame| Vec::from_iter(std::iter::successors(frame, |at: &usize| clusters[*at].parent));
        let (own, outer) = (around(of_node[node]), around(inherited));
        let Some(entered) = own.into_iter().take_while(|frame| !outer.contains(frame)).last()
        else {
            of_node[node] = inherited;
            continue;
        };
        if *callers.entry(entered).or_insert(parent) != parent || inherited > Some(entered) {
            return false;
        }
        clusters[entered].parent = inherited;
    }

    // A path had the names of subgraphs, since two frames may have one title.
    let is_native = graph.authored.is_none();
    let is_group =
        Vec::from_iter(clusters.iter().map(|it| graph.annotations.groups.contains(&it.path)));
    for at in (0..clusters.len()).filter(|_| is_native) {
        let mut path = clusters[at].parent.map_or(Vec::new(), |outer| clusters[outer].path.clone());
        path.push(graph.cluster_title(&clusters[at]));
        graph.annotations.groups.extend(is_group[at].then(|| path.clone()));
        clusters[at].path = path;
    }

    let is_condition = |at: &usize| is_native && !is_group[*at];
    let conditions = (0..clusters.len()).filter(is_condition).collect();
    graph.annotations.frames = Frames { clusters, of_node, conditions, ..Frames::default() };

    // The frames now say where a node stands.
    for id in (0..graph.node_count()).map(NodeId::new) {
        graph.node_mut(id).owner.clear();
    }
    true
}

/// Marks the edges into a node that would make it no part of the tree in pre-order. An author has stated those.
fn keep_roots(graph: &mut Flowchart) {
    let mut path: Vec<NodeId> = Vec::new();
    for (node, parent) in (0..).map(NodeId::new).zip(graph.tree_parents()) {
        while path.pop_if(|last| parent.is_none_or(|(parent, _)| *last != parent)).is_some() {}
        if let Some((_, edge)) =
            parent.filter(|_| path.is_empty() && graph.annotations.layout != ChartLayout::Callers)
        {
            graph.mark_beside_tree(edge);
        }
        path.push(node);
    }
}

/// Joins the lines that the DOT writer has broken.
fn paragraphs(lines: &[String], width: f64) -> Vec<String> {
    let mut paragraphs: Vec<String> = Vec::new();
    for line in lines {
        let joined = paragraphs.last().map(|last| format!("{last} {line}"));
        match joined
            .filter(|text| wrap_at_spaces(text, MEASUREMENT_SIZE, width).last() == Some(line))
        {
            Some(text) => _ = paragraphs.last_mut().map(|last| *last = text),
            None => paragraphs.push(line.clone()),
        }
    }

    paragraphs
}

fn lines(value: Option<&Value>) -> Vec<String> {
    let mut lines =
        value.map(|value| text_lines(value, &Substitutions::default())).unwrap_or_default();
    lines.retain(|line| !line.is_empty());
    lines
}

/// Returns the graph without its authored styles, with its nodes in `order`.
fn native(document: &Document, authored: &Flowchart, order: &[NodeId]) -> Flowchart {
    let mut graph = Flowchart::new(authored.title.clone());
    graph.left_out = authored.left_out;
    graph.annotations = authored.annotations.clone();
    graph.annotations.legend = lines(document.subgraphs[0].get("legend"));
    let clusters = Clusters::new(document);

    let mut new_ids = HashMap::new();
    for id in order {
        let attributes = &document.nodes[id.index()].attributes;
        let mut node = FlowNode { authored: None, ..authored.node(*id).clone() };
        let mut below = Vec::new();
        node.owner = add_frames(&mut graph, document, &clusters.ancestors(document, id.index()));
        if let [title, notes @ ..] = &lines(attributes.get("label"))[..]
            && !matches!(node.kind, NodeKind::Struct { .. })
        {
            node.title.clone_from(title);
            notes.clone_into(&mut below);
        }

        // The notes of a record are in its external label.
        below.extend(node.note.take().iter().flat_map(|note| note.lines()).map(str::to_owned));
        paragraphs(&below, NOTE_WIDTH).into_iter().for_each(|line| node.add_note(line));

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
            FlowEdge {
                via,
                words: paragraphs(&edge.words, CONDITION_WIDTH),
                authored: None,
                ..edge.clone()
            },
        );
    }
    graph
}

/// Records the titles of nested clusters, and returns their path.
fn add_frames(graph: &mut Flowchart, document: &Document, subgraphs: &[usize]) -> Vec<String> {
    let mut path: Vec<String> = Vec::new();
    for subgraph in subgraphs.iter().map(|index| &document.subgraphs[*index]) {
        let own = |name: &str| {
            lines(subgraph.own.iter().find(|(key, _)| &**key == name).map(|(_, value)| value))
        };

        path.push(subgraph.name.to_string());

        graph
            .annotations
            .cluster_titles
            .insert(path.clone(), paragraphs(&own("label"), CONDITION_WIDTH).join("\n"));
        if own("class").concat().contains("group") {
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
