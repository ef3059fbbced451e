//! Marks which parts of a checked chart a log or metrics have data for.

use raftlens_graph::FlowGraph;
use raftlens_render::internal::Provenance;

/// Marks each node without a figure as having no data. A log covers little of what ran, so it may still have run.
pub fn mark_silent(graph: &mut FlowGraph) {
    for id in Vec::from_iter(graph.nodes().map(|(id, _)| id)) {
        let node = graph.node_mut(id);
        if node.calls == 0 {
            node.provenance = Provenance::Silent;
        }
    }
}

/// Writes a measurement on the node `identity`, which then has data. Returns `false` if there is no such node.
pub fn annotate(graph: &mut FlowGraph, identity: &str, text: &str) -> bool {
    let Some(id) = graph.find_identity(identity) else { return false };
    let node = graph.node_mut(id);
    node.provenance = Provenance::Unsaid;
    node.add_note(text.to_owned());
    true
}
