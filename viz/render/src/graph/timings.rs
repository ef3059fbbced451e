//! Additional timings of nodes and edges: self time and transit time.

use std::collections::{HashMap, HashSet};

use crate::graph::flow_graph::{EdgeId, Flowchart, NodeId};
use crate::graph::latency::Latency;
use crate::graph::units;

/// A transit time is drawn if it is at least 1/N of the callee's duration. Smaller ones would add a label to nearly
/// every edge.
const SIGNIFICANCE_DIVISOR: u128 = 10;

/// What the node of a calling context shows besides a [`FlowNode`](crate::graph::node::FlowNode).
#[derive(Clone, Debug, Default)]
pub struct ContextNode {
    /// The service of its spans.
    pub service: String,
    /// The name of its operation. Its identity also has a number if that has several nodes.
    pub operation: String,
    /// The line below its title in DOT and Mermaid.
    pub measurement: Option<String>,
    /// The same beside its title in SVG, without what its caller or the subtitle says already.
    pub figure: String,
    /// What follows that: the number of its callees that have no node, as in `(+3 more)`.
    pub more: String,
    /// The code that an author quotes from its function.
    pub quote: String,
    /// The type, module or service before its title, with a separator, if no frame names that.
    pub qualifier: String,
    /// The database that it calls, unless its name says so.
    pub database: Option<String>,
    /// The lines of its tooltip.
    pub tooltip: Vec<String>,
    /// The part of its time that no callee covers, in nanoseconds.
    pub self_ns: u128,
    /// The critical-path time of its operation in all contexts, in nanoseconds.
    pub in_all_ns: u128,
}

/// The additional times of a graph made from spans.
#[derive(Clone, Debug, Default)]
pub struct Timings {
    pub self_times: HashMap<NodeId, Latency>,
    /// Transit times of calls between processes.
    pub transits: HashMap<EdgeId, Latency>,
    /// Time on the critical paths of the drawn requests, in nanoseconds.
    pub path_ns: HashMap<NodeId, u128>,
    pub contexts: HashMap<NodeId, ContextNode>,
    /// Further lines for the tooltip of an edge between contexts.
    pub edge_tooltips: HashMap<EdgeId, Vec<String>>,
    /// The sum of an edge's positions among the calls of its tail.
    /// Unlike start times, positions do not depend on which requests were slow.
    pub call_positions: HashMap<EdgeId, u128>,
    /// Edges of span events. Their time is only the position of the event in its span.
    pub untimed_edges: HashSet<EdgeId>,
}

impl Timings {
    /// Adds the times of node `from` in `other` to node `to`.
    pub(crate) fn merge_node(&mut self, to: NodeId, other: &Timings, from: NodeId) {
        if let Some(times) = other.self_times.get(&from) {
            self.self_times.entry(to).or_default().merge(times);
        }
        if let Some(path_ns) = other.path_ns.get(&from) {
            *self.path_ns.entry(to).or_default() += path_ns;
        }
    }

    /// Adds the times of edge `from` in `other` to edge `to`.
    pub(crate) fn merge_edge(&mut self, to: EdgeId, other: &Timings, from: EdgeId) {
        if let Some(times) = other.transits.get(&from) {
            self.transits.entry(to).or_default().merge(times);
        }
        if let Some(position) = other.call_positions.get(&from) {
            *self.call_positions.entry(to).or_default() += position;
        }
        self.untimed_edges.extend(other.untimed_edges.contains(&from).then_some(to));
    }
}

impl Flowchart {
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

    /// Whether the latencies of nodes were measured from spans.
    pub(crate) fn is_from_spans(&self) -> bool {
        !self.timings.self_times.is_empty() || self.is_report()
    }

    /// Returns the graph with significant transit times as edge labels, or `None` if there are
    /// none.
    pub(crate) fn with_transit_labels(&self) -> Option<Flowchart> {
        let mut labelled = None;
        for (id, transit) in &self.timings.transits {
            // A tree of contexts has the share of a long transit in its label.
            let is_significant = match self.is_tree() {
                true => self.emphasis.finding_edges.contains(id),
                false => {
                    transit.sum_ns() * SIGNIFICANCE_DIVISOR
                        >= self.edge(*id).latency.sum_ns().max(1)
                }
            };
            if let Some(times) =
                units::p50_p99(transit).filter(|_| is_significant && !self.annotations.omits_times)
            {
                let graph = labelled.get_or_insert_with(|| self.clone());
                graph.edge_mut(*id).words.extend(["transit".to_owned(), times]);
            }
        }
        labelled
    }
}

// For the other crates of raftlens.
#[doc(hidden)]
impl Flowchart {
    /// Returns a node's share of the critical paths of all drawn requests, from 0 to 1.
    pub fn time_share(&self, id: NodeId) -> Option<f64> {
        let total_ns = self.annotations.total_ns;
        let path_ns = self.timings.path_ns.get(&id).filter(|_| total_ns > 0)?;
        Some(*path_ns as f64 / total_ns as f64)
    }

    /// Returns the service and the operation of a node, if it is a calling context.
    pub fn operation_of(&self, id: NodeId) -> Option<(&str, &str)> {
        let context =
            self.timings.contexts.get(&id).filter(|context| !context.operation.is_empty())?;
        Some((&context.service, &context.operation))
    }

    /// Returns the mean position of an edge among the calls of its tail.
    pub fn mean_call_position(&self, id: EdgeId) -> Option<u128> {
        // In thousandths, so that close means stay apart.
        (self.timings.call_positions.get(&id)? * 1_000).checked_div(u128::from(self.edge(id).count))
    }
}
