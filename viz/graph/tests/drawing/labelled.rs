//! A chart with the same text in every label.

use raftlens_graph::{EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeKind};

/// Returns a chart with `text` in every label.
pub(crate) fn labelled(text: &str) -> FlowGraph {
    let mut graph = FlowGraph::new(text);
    let mut last = None;
    let fields = vec![text.to_owned(), "plain".to_owned()];
    let kinds =
        [NodeKind::Function, NodeKind::Case, NodeKind::Variable, NodeKind::Struct { fields }];
    for (index, kind) in kinds.into_iter().enumerate() {
        let id = graph.add_node(FlowNode {
            identity: format!("{index}{text}"),
            title: text.to_owned(),
            kind,
            note: Some(text.to_owned()),
            owner: vec![text.to_owned(), index.to_string()],
            file: Some(text.to_owned()),
            line: Some(1),
            ..FlowNode::default()
        });
        let mut edge = FlowEdge::new(EdgeKind::Data);
        (edge.via, edge.words) = (Some(text.to_owned()), vec![text.to_owned()]);
        edge.to_port = Some(text.to_owned());
        edge.record(5);
        if let Some(last) = last.replace(id) {
            graph.add_edge(last, id, edge);
        }
    }
    graph
}
