//! Adds measurements to a chart of the source.
//!
//! The two released functions take a graph, which has lost the files and lines of its spans, and so match
//! by name. Nothing else calls them; see `path_times.rs`.

use std::collections::HashMap;

use super::SourceModel;
use crate::graph::annotations::Mark;
use crate::graph::flow_graph::{FlowGraph, NodeId, NodeKind};
use crate::input::from_source::flow;

impl SourceModel {
    /// Returns the name of the function with the most total time in `run`, if any span of `run` names
    /// exactly one function of the source.
    #[deprecated = "it confuses functions of one name; use `FlowGraph::call_flow_with_source`"]
    pub fn measured_root(&self, run: &FlowGraph) -> Option<String> {
        let mut nodes: Vec<_> = run.nodes().map(|(_, measured)| measured).collect();
        nodes.sort_by_key(|measured| std::cmp::Reverse(measured.latency.sum_ns()));
        nodes.into_iter().find_map(|measured| {
            let name = function_name(&measured.identity);
            match flow::find_functions(&self.graph, name)[..] {
                [only] => Some(self.graph.functions[only].name.clone()),
                _ => None,
            }
        })
    }
}

impl FlowGraph {
    /// Adds the call counts and latencies of `run`, a graph of a trace, to the functions of the same
    /// name in this graph. Returns the number of nodes that were measured.
    #[deprecated = "it confuses functions of one name; use `FlowGraph::call_flow_with_source`"]
    pub fn add_measurements(&mut self, run: &FlowGraph) -> usize {
        let mut by_name: HashMap<String, Vec<NodeId>> = HashMap::new();
        for (id, node) in self.nodes().filter(|(_, node)| node.kind == NodeKind::Function) {
            by_name.entry(node.identity.clone()).or_default().push(id);
            // A bare span name is more likely that of our own function than that of a foreign one.
            let is_external = self.annotations.mark(&node.identity) == Some(Mark::External);
            if let Some((_, short)) = node.identity.rsplit_once("::").filter(|_| !is_external) {
                by_name.entry(short.to_owned()).or_default().push(id);
            }
        }
        for (id, measured) in
            run.nodes().filter(|(_, measured)| measured.kind == NodeKind::Function)
        {
            if let Some([node_id]) =
                by_name.get(function_name(&measured.identity)).map(Vec::as_slice)
            {
                self.add_measurement(*node_id, run, id);
            }
        }
        self.finish_measurements()
    }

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

/// Strips the module path: `Type::method` of a method, `function` of a free function.
fn function_name(identity: &str) -> &str {
    let Some((path, short)) = identity.rsplit_once("::") else { return identity };
    let owner = path.rsplit("::").next().unwrap_or(path);
    if owner.starts_with(char::is_uppercase) {
        &identity[path.len() - owner.len()..]
    } else {
        short
    }
}

/// Returns the name of the function or type that a node of a call tree stands for.
pub(super) fn base_name(identity: &str) -> &str {
    identity.split(" #").next().unwrap_or(identity)
}
