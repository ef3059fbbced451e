//! Sets a tree of call sites in columns, like a chart of spans. Indentation is another layout of the same chart.

use std::collections::HashMap;

use crate::graph::cluster::{Cluster, Frames};
use crate::graph::describe;
use crate::graph::flow_graph::FlowGraph;
use crate::graph::timings::ContextNode;
use crate::layout::Size;
use crate::layout::columns::size_in_columns;
use crate::output::measure::measure;
use crate::output::svg::inner_width;

/// Returns the chart in columns with its size, unless it is to be indented or they do not fit its width.
pub(crate) fn in_columns(graph: &FlowGraph) -> Option<(FlowGraph, Size)> {
    graph.call_tree().filter(|tree| tree.prefers_columns)?;

    let mut set = graph.clone();
    set.annotations.frames = frames(graph);
    set.annotations.has_columns = true;
    for (id, node) in graph.nodes() {
        set.node_mut(id).note = node.note.as_deref().map(|note| unwrapped(graph, note));

        // With a trace, a step has the figures of its spans.
        if let Some(figure) = describe::measurements(graph, id) {
            let measurement = Some(figure.clone());
            set.timings
                .contexts
                .insert(id, ContextNode { measurement, figure, ..ContextNode::default() });
        }
    }
    for (id, _, head, _) in graph.edges() {
        let label = unwrapped(graph, &describe::distinct_edge_label(graph, id, head).join("\n"));
        set.edge_mut(id).words = label.lines().map(str::to_owned).collect();
    }
    if !set.is_in_columns() {
        return None;
    }

    let size = size_in_columns(&measure(&set.labelled()).sized).ok()??;
    (size.width <= inner_width(&set)).then_some((set, size))
}

/// Removes the line breaks that were made for the width of an indented chart.
fn unwrapped(graph: &FlowGraph, text: &str) -> String {
    let squeezed = |text: &str| text.replace(char::is_whitespace, "");
    let paragraphs = graph.annotations.paragraphs.iter();
    let paragraphs: HashMap<String, &str> =
        paragraphs.map(|it| (squeezed(it), it.as_str())).collect();

    let lines = Vec::from_iter(text.lines());
    let (mut rest, mut joined) = (&lines[..], Vec::new());
    while let Some(first) = rest.first() {
        let paragraph =
            |count: usize| Some((count, *paragraphs.get(&squeezed(&rest[..count].concat()))?));
        let (count, text) = (2..=rest.len()).find_map(paragraph).unwrap_or((1, first));
        joined.push(text);
        rest = &rest[count..];
    }
    joined.join("\n")
}

/// In a tree, a node names only the frames between it and its parent. Here each frame lies in those above it.
fn frames(graph: &FlowGraph) -> Frames {
    let (clusters, own_clusters) = graph.clusters();
    let mut frames = Frames::default();
    let mut frame_of_cluster = vec![None; clusters.len()];

    for (own, parent) in own_clusters.into_iter().zip(graph.tree_parents()) {
        let mut frame = parent.and_then(|(parent, _)| frames.of_node[parent.index()]);
        let around = Vec::from_iter(std::iter::successors(own, |at| clusters[*at].parent));

        for at in around.into_iter().rev() {
            let outer = frame;
            frame = Some(*frame_of_cluster[at].get_or_insert_with(|| {
                let index = frames.clusters.len();
                let mut path = outer.map_or(Vec::new(), |it| frames.clusters[it].path.clone());
                path.push(unwrapped(graph, &graph.cluster_title(&clusters[at])));
                frames.clusters.push(Cluster { path, parent: outer });
                if !graph.annotations.groups.contains(&clusters[at].path) {
                    frames.conditions.push(index);
                }
                index
            }));
        }
        frames.of_node.push(frame);
    }
    frames
}
