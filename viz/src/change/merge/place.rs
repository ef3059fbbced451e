//! Node lookup by identity, regardless of the enclosing cluster.

use std::collections::HashMap;

use raftlens_tracer::sorting::Order as _;

use crate::graph::flow_graph::{ArrowId, BoxId, FlowGraph};

/// Maps identities to nodes.
#[derive(Debug, Default)]
pub(super) struct Places(HashMap<String, BoxId>);

impl Places {
    pub(super) fn get(&self, identity: &str) -> Option<BoxId> {
        self.0.get(identity).copied()
    }

    /// Returns the node for an identity, creating it if needed.
    pub(super) fn get_or(&mut self, identity: &str, make: impl FnOnce() -> BoxId) -> BoxId {
        match self.get(identity) {
            Some(id) => id,
            None => *self.0.entry(identity.to_owned()).or_insert_with(make),
        }
    }
}

/// Returns all edges from one node to another, in order.
pub(super) fn arrows(graph: &FlowGraph, from: BoxId, to: BoxId) -> Vec<ArrowId> {
    let mut arrows: Vec<ArrowId> = graph.arrows_between(from, to).collect();
    arrows.order();
    arrows
}
