//! Groups the many calls of one function into the phases that its documented chart names.

use std::collections::HashMap;

use super::documented::matching_nodes;
use crate::graph::flow_graph::{EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind};

impl FlowGraph {
    /// Puts a node between a function and the calls that have the same `sametail` in `reference`.
    /// Data edges between those calls would cross the phases, and are dropped.
    #[doc(hidden)]
    #[must_use]
    pub fn with_phases(&self, reference: &FlowGraph) -> FlowGraph {
        let phases = phases(self, reference);
        if phases.is_empty() {
            return self.clone();
        }

        // The phases take the place of the clusters, which would tear them apart.
        let mut graph = self.empty_copy();
        for (id, node) in self.nodes() {
            let new_id = graph.add_node(FlowNode { owner: Vec::new(), ..node.clone() });
            graph.merge_node_data(new_id, self, id);
        }

        let (mut nodes, mut entries) = (HashMap::new(), Vec::new());
        for (id, mut from, to, edge) in self.edges() {
            let phase = phases.get(&to);
            if edge.kind == EdgeKind::Data && phase.is_some() && phases.contains_key(&from) {
                continue;
            }

            if let Some((_, name)) = phase.filter(|(caller, _)| *caller == from) {
                let (node, call) = *nodes.entry((from, name)).or_insert_with(|| {
                    let node = graph.add_node(FlowNode {
                        identity: name.clone(),
                        title: name.clone(),
                        kind: NodeKind::Case,
                        ..FlowNode::default()
                    });

                    // A phase is entered as often as its first call is made.
                    graph.node_mut(node).calls = edge.count;
                    let call = graph.add_edge(
                        from,
                        node,
                        FlowEdge { count: edge.count, ..FlowEdge::new(EdgeKind::Call) },
                    );
                    graph.timings.untimed_edges.insert(call);
                    entries.push(call);
                    (node, call)
                });
                graph
                    .emphasis
                    .main_edges
                    .extend(self.emphasis.main_edges.contains(&id).then_some(call));

                // The number of the call moves with it.
                let [caller, callee] = [from, to].map(|id| self.node(id).identity.clone());
                if let Some(number) =
                    graph.annotations.head_labels.remove(&(caller, callee.clone()))
                {
                    graph.annotations.head_labels.insert((name.clone(), callee), number);
                }
                from = node;
            }
            let new_id = graph.add_parallel_edge(from, to, edge.clone());
            graph.merge_edge_data(new_id, self, id);
        }

        // All calls in one column would be higher than a screen, so every other phase moves right.
        graph.emphasis.routing.clear();
        for entry in entries.into_iter().step_by(2) {
            graph.emphasis.routing.entry(entry).or_default().min_len = 3;
        }
        graph
    }
}

/// Returns the caller and the phase of each measured node that is in one.
fn phases(measured: &FlowGraph, reference: &FlowGraph) -> HashMap<NodeId, (NodeId, String)> {
    let nodes: HashMap<NodeId, NodeId> = matching_nodes(reference, measured).into_iter().collect();

    let mut phases = HashMap::new();
    for (_, from, to, edge) in reference.edges() {
        let mut attributes = edge.authored.iter().flat_map(|authored| &authored.attributes);
        if let Some(phase) = attributes.find(|attribute| attribute.name == "sametail")
            && let Some((from, to)) = nodes.get(&from).zip(nodes.get(&to))
        {
            phases.insert(*to, (*from, phase.value.clone()));
        }
    }
    phases
}
