//! Node lookup by identity, regardless of the enclosing cluster.

use std::collections::HashMap;

use raftlens_model::sorting::Order as _;

use crate::graph::flow_graph::{EdgeId, FlowGraph, NodeId};

/// Maps identities to nodes.
#[derive(Debug, Default)]
pub(super) struct NodeIndex(HashMap<String, NodeId>);

impl NodeIndex {
    pub(super) fn get(&self, identity: &str) -> Option<NodeId> {
        self.0.get(identity).copied()
    }

    /// Returns the node for an identity, creating it if needed.
    pub(super) fn get_or_insert_with(
        &mut self,
        identity: &str,
        make: impl FnOnce() -> NodeId,
    ) -> NodeId {
        match self.get(identity) {
            Some(id) => id,
            None => *self.0.entry(identity.to_owned()).or_insert_with(make),
        }
    }
}

/// Returns all edges from one node to another, in order.
pub(super) fn sorted_edges_between(graph: &FlowGraph, from: NodeId, to: NodeId) -> Vec<EdgeId> {
    let mut edges: Vec<EdgeId> = graph.edges_between(from, to).collect();
    edges.order();
    edges
}
