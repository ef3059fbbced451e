//! Additional timings of nodes and edges: self time, wait time and transit time.

use std::collections::{BTreeMap, HashMap};

use crate::graph::annotations::Mark;
use crate::graph::flow_graph::{EdgeId, EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId};
use crate::graph::latency::Latency;
use crate::graph::units;

/// A wait is drawn if it is at least 1/10 of its node's longest wait, and a transit time if it is
/// at least 1/10 of the callee's duration. Smaller ones would add a label to nearly every edge.
const SIGNIFICANCE_DIVISOR: u128 = 10;

/// The additional times of a graph made from spans.
#[derive(Clone, Debug, Default)]
pub(crate) struct Timings {
    pub(crate) self_times: HashMap<NodeId, Latency>,
    /// By the name in the attribute `wait.NAME_ns`.
    pub(crate) waits: HashMap<NodeId, BTreeMap<String, Latency>>,
    /// Transit times of calls between processes.
    pub(crate) transits: HashMap<EdgeId, Latency>,
}

impl Timings {
    /// Adds the times of node `from` in `other` to node `to`.
    pub(crate) fn merge_node(&mut self, to: NodeId, other: &Timings, from: NodeId) {
        if let Some(times) = other.self_times.get(&from) {
            self.self_times.entry(to).or_default().merge(times);
        }
        for (name, times) in other.waits.get(&from).into_iter().flatten() {
            self.waits.entry(to).or_default().entry(name.clone()).or_default().merge(times);
        }
    }

    /// Adds the times of edge `from` in `other` to edge `to`.
    pub(crate) fn merge_edge(&mut self, to: EdgeId, other: &Timings, from: EdgeId) {
        if let Some(times) = other.transits.get(&from) {
            self.transits.entry(to).or_default().merge(times);
        }
    }
}

impl FlowGraph {
    /// Returns the self time of each execution of a node: its duration minus the time covered by
    /// its child spans and by the waits that it records. `None` if the graph was not built from
    /// spans.
    pub fn self_time(&self, id: NodeId) -> Option<&Latency> {
        self.timings.self_times.get(&id)
    }

    /// Returns the time that each call along an edge spent in transit between two processes. `None`
    /// for a call within one process.
    pub fn transit_time(&self, id: EdgeId) -> Option<&Latency> {
        self.timings.transits.get(&id)
    }

    /// Adds a node for each significant wait that spans record in an attribute `wait.NAME_ns`, with an
    /// edge from the function that records it.
    pub fn add_wait_nodes(&mut self) {
        let mut all: Vec<_> = std::mem::take(&mut self.timings.waits).into_iter().collect();
        all.sort_unstable_by_key(|(id, _)| *id);
        for (id, waits) in all {
            let longest_ns = waits.values().map(Latency::sum_ns).max().unwrap_or(0);
            let is_significant = |(_, times): &(String, Latency)| {
                times.sum_ns() * SIGNIFICANCE_DIVISOR >= longest_ns
            };
            for (name, latency) in waits.into_iter().filter(is_significant) {
                let waiting = self.node(id);
                let title = format!("{} wait", name.replace('_', " "));
                let identity = format!("{title} of {}", waiting.identity);
                let (owner, calls) = (waiting.owner.clone(), latency.count());
                self.annotations.marks.insert(identity.clone(), Mark::Wait);
                let wait = self.add_node(FlowNode {
                    identity,
                    title,
                    owner,
                    calls,
                    latency: latency.clone(),
                    ..FlowNode::default()
                });
                self.timings.self_times.insert(wait, latency.clone());
                self.add_edge(
                    id,
                    wait,
                    FlowEdge { count: calls, latency, ..FlowEdge::new(EdgeKind::Call) },
                );
            }
        }
    }

    /// Returns the graph with significant transit times as edge labels, or `None` if there are
    /// none.
    pub(crate) fn with_transit_labels(&self) -> Option<FlowGraph> {
        let mut labelled = None;
        for (id, transit) in &self.timings.transits {
            let is_significant =
                transit.sum_ns() * SIGNIFICANCE_DIVISOR >= self.edge(*id).latency.sum_ns().max(1);
            if let Some(times) = units::p50_p99(transit).filter(|_| is_significant) {
                let graph = labelled.get_or_insert_with(|| self.clone());
                graph.edge_mut(*id).words.push(format!("transit {times}"));
            }
        }
        labelled
    }
}
