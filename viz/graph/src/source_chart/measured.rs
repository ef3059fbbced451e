//! Adds measurements to a chart of the source.

use crate::graph::flow_graph::{FlowGraph, NodeId};

impl FlowGraph {
    /// Adds the counts and times of the node `from` of `run` to the node `to`.
    pub(super) fn add_measurement(&mut self, to: NodeId, run: &FlowGraph, from: NodeId) {
        let node = self.node_mut(to);
        node.calls += run.node(from).calls;
        node.latency.merge(&run.node(from).latency);
        self.add_failures(to, run.failures(from));
        self.timings.merge_node(to, &run.timings, from);
    }

    /// Names the source of the times in the legend, and returns the number of nodes that have any.
    pub(super) fn finish_measurements(&mut self) -> usize {
        let measured = self.nodes().filter(|(_, node)| node.calls > 0).count();
        if measured > 0 {
            self.annotations.legend.push("times: from the trace".to_owned());
        }
        measured
    }
}

/// Returns the name of the function or type that a node of a call tree stands for.
pub(super) fn base_name(identity: &str) -> &str {
    identity.split(" #").next().unwrap_or(identity)
}
