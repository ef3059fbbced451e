//! Element IDs for scripts and links, stable as long as node names do not change.

use std::collections::HashSet;

use crate::dot;
use crate::graph::flow_graph::{EdgeKind, Flowchart, NodeId};

/// Longest readable part of an id.
const MAX_LENGTH: usize = 80;

/// The IDs of all nodes and edges.
pub(super) struct Ids {
    nodes: Vec<String>,
    edges: Vec<String>,
}

impl Ids {
    pub(super) fn new(graph: &Flowchart) -> Ids {
        let mut taken = HashSet::new();
        let names = dot::node_names(graph);
        let nodes: Vec<String> = names
            .iter()
            .map(|name| unique(format!("box-{}", sanitize(name)), &mut taken))
            .collect();
        let edge = |(from, to, kind): (NodeId, NodeId, EdgeKind)| {
            let kind = match kind {
                EdgeKind::Call => "call",
                EdgeKind::Data => "data",
            };
            let (tail, head) = (&nodes[from.index()][4..], &nodes[to.index()][4..]);
            unique(format!("{kind}-{tail}--{head}"), &mut taken)
        };
        let ends = graph.edges().map(|(_, from, to, edge)| (from, to, edge.kind));
        let edges = ends.map(edge).collect();
        Ids { nodes, edges }
    }

    /// Returns a node's ID, e.g. `box-Peer.inspect`.
    pub(super) fn node(&self, index: usize) -> &str {
        &self.nodes[index]
    }

    /// Returns an edge's ID, e.g. `call-Peer.propose--Peer.inspect`.
    pub(super) fn edge(&self, index: usize) -> &str {
        &self.edges[index]
    }
}

/// Reduces a name to letters, digits and hyphens, which are safe in selectors and URL fragments.
fn sanitize(name: &str) -> String {
    let clean = name.replace("::", ".");
    let keep = |c: char| if c.is_ascii_alphanumeric() || ".-_".contains(c) { c } else { '_' };
    clean.chars().take(MAX_LENGTH).map(keep).collect()
}

/// Returns `id`, with a numeric suffix if it is already taken.
fn unique(id: String, taken: &mut HashSet<String>) -> String {
    let mut candidate = id.clone();
    let mut number = 2;
    while !taken.insert(candidate.clone()) {
        candidate = format!("{id}-{number}");
        number += 1;
    }
    candidate
}
