//! Marks in the chart of a later run what has changed, where each step has one node.

use super::{ChangeKind, FAMILY_WISE_ERROR_RATE, MIN_RELATIVE_CHANGE, classify};
use crate::graph::annotations::Mark;
use crate::graph::describe;
use crate::graph::flow_graph::{FlowEdge, FlowGraph, FlowNode, NodeId};
use crate::graph::latency::Latency;
use crate::graph::provenance::Provenance;

impl FlowGraph {
    /// Adds the earlier figures to the nodes that changed since `before`, and marks new and lost ones. The
    /// first node of both counts the requests.
    #[doc(hidden)]
    pub fn mark_changes(&mut self, before: &FlowGraph) {
        let alpha = FAMILY_WISE_ERROR_RATE / self.node_count().max(1) as f64;
        let [old_requests, requests] = [before, self]
            .map(|graph| graph.nodes().next().map_or(1, |(_, node)| node.calls.max(1)) as f64);

        for id in Vec::from_iter(self.nodes().map(|(id, _)| id)) {
            let Some(old) = counterpart(before, self.node(id)).map(|old| before.node(old)) else {
                if !is_wait(self, id) {
                    mark(self.node_mut(id), ChangeKind::Added);
                }
                continue;
            };

            // A finding may be about the p99 alone.
            let has_finding = self.emphasis.finding_nodes.contains(&id);
            let node = self.node_mut(id);
            let change = classify([&old.latency, &node.latency], alpha);
            let share_change = node.calls as f64 / requests - old.calls as f64 / old_requests;
            if has_finding || change.is_some() || share_change.abs() > MIN_RELATIVE_CHANGE {
                node.add_note(format!(
                    "before: {}",
                    describe::measurement_line(old).unwrap_or_default()
                ));
                node.provenance = change.map(ChangeKind::provenance).unwrap_or_default();
            }
        }
        self.add_lost(before);
    }

    fn add_lost(&mut self, before: &FlowGraph) {
        for (id, node) in before.nodes() {
            if counterpart(self, node).is_none() && !is_wait(before, id) {
                let mut lost = FlowNode { note: None, ..node.clone() };
                mark(&mut lost, ChangeKind::Removed);
                self.add_node(lost);
            }
        }

        for (_, from, to, edge) in before.edges() {
            let [Some(from), Some(to)] = [from, to].map(|end| counterpart(self, before.node(end)))
            else {
                continue;
            };
            if [from, to].iter().any(|end| self.node(*end).provenance == Provenance::Removed) {
                self.add_edge(
                    from,
                    to,
                    FlowEdge { provenance: Provenance::Removed, ..edge.clone() },
                );
            }
        }
    }
}

/// Returns whether a step has become slower or faster, as one of several `steps` that are tested.
pub fn change_between(before: &Latency, after: &Latency, steps: usize) -> Provenance {
    let change = classify([before, after], FAMILY_WISE_ERROR_RATE / steps.max(1) as f64);
    change.map(ChangeKind::provenance).unwrap_or_default()
}

fn counterpart(graph: &FlowGraph, node: &FlowNode) -> Option<NodeId> {
    graph.find(&node.owner, &node.identity)
}

/// Whether a node is a wait. One that a chart lacks may only have been too short for it.
fn is_wait(graph: &FlowGraph, id: NodeId) -> bool {
    graph.annotations.mark(&graph.node(id).identity) == Some(Mark::Wait)
}

fn mark(node: &mut FlowNode, change: ChangeKind) {
    node.provenance = change.provenance();
    node.add_note(change.as_str().to_owned());
}
