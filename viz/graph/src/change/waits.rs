//! Turns the waits that spans record in attributes `wait.NAME_ns` into nodes.

use std::collections::{BTreeMap, HashMap};

use crate::graph::annotations::Mark;
use crate::graph::flow_graph::{EdgeId, EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId};
use crate::graph::latency::Latency;
use crate::graph::timings::SIGNIFICANCE_DIVISOR;

/// The waits of a Raft read that happen on a hand-off, in their order, by the kinds of its links.
/// The span after the hand-off records them, and the read's root span repeats them.
const HAND_OFF_WAITS: [(&[&str], &[&str]); 2] =
    [(&["mailbox"], &["mailbox"]), (&["read_index_round", "apply"], &["quorum", "apply"])];

/// Attributes that measure a part of one of those waits, not another wait.
const PARTS: [&str; 4] = ["disk", "poller", "apply_disk", "install"];

type Waits = BTreeMap<NodeId, BTreeMap<String, Latency>>;

impl FlowGraph {
    /// Adds a node for each significant wait that spans record in an attribute `wait.NAME_ns`.
    ///
    /// The mailbox, quorum and apply waits of a Raft read are drawn once, on the hand-off during
    /// which they happen. Any other wait gets an edge from the function that records it.
    pub fn add_wait_nodes(&mut self) {
        let mut waits: Waits = std::mem::take(&mut self.timings.waits).into_iter().collect();
        // The replacement of each hand-off edge ends at its first wait.
        let mut redirected: HashMap<EdgeId, NodeId> = HashMap::new();
        for (kinds, names) in HAND_OFF_WAITS {
            self.add_hand_off_waits(kinds, names, &mut waits, &mut redirected);
        }
        for (id, waits) in waits {
            let longest_ns = waits.values().map(Latency::sum_ns).max().unwrap_or(0);
            let is_significant = |(_, times): &(String, Latency)| {
                times.sum_ns() * SIGNIFICANCE_DIVISOR >= longest_ns
            };
            for (name, latency) in waits.into_iter().filter(is_significant) {
                let edge = FlowEdge {
                    count: latency.count(),
                    latency: latency.clone(),
                    ..FlowEdge::new(EdgeKind::Call)
                };
                let wait = self.add_wait_node(id, id, &name, latency);
                self.add_edge(id, wait, edge);
            }
        }
        if !redirected.is_empty() {
            *self = self.with_redirected_edges(&redirected);
        }
    }

    /// Inserts the waits `names` before the node that records them after a hand-off of one of
    /// `kinds`, and removes their repetitions from `waits`.
    fn add_hand_off_waits(
        &mut self,
        kinds: &[&str],
        names: &[&str],
        waits: &mut Waits,
        redirected: &mut HashMap<EdgeId, NodeId>,
    ) {
        let records = |id: NodeId| {
            waits.get(&id).is_some_and(|waits| names.iter().any(|name| waits.contains_key(*name)))
        };
        let hand_offs: Vec<(EdgeId, NodeId)> = self
            .edges()
            .filter(|(id, _, to, edge)| {
                let is_of_kind = edge.via.as_deref().is_some_and(|via| kinds.contains(&via));
                is_of_kind && records(*to) && !self.timings.cross_trace_edges.contains(id)
            })
            .map(|(id, _, to, _)| (id, to))
            .collect();
        let Some((_, target)) = hand_offs.iter().max_by_key(|(id, _)| self.edge(*id).count) else {
            return;
        };
        let target = *target;
        let edges = || hand_offs.iter().filter(|(_, to)| *to == target).map(|(id, _)| *id);
        let count: u64 = edges().map(|id| self.edge(id).count).sum();
        let mut next = target;
        for name in names.iter().rev() {
            let Some(mut latency) = waits.get_mut(&target).and_then(|waits| waits.remove(*name))
            else {
                continue;
            };
            // Every hand-off passes the wait, also those that lost no time in it.
            (latency.count()..count).for_each(|_| latency.record(0));
            // The critical path may count the wait for the read's root span, which repeats it.
            let repeating = waits.iter().filter(|(_, waits)| waits.contains_key(*name));
            let path_ns = |id: &NodeId| self.timings.path_ns.get(id).copied();
            let holder = repeating.map(|(id, _)| *id).chain([target]).max_by_key(path_ns);
            let wait = self.add_wait_node(target, holder.unwrap_or(target), name, latency);
            self.emphasis.pinned.insert(wait);
            self.add_edge(wait, next, FlowEdge { count, ..FlowEdge::new(EdgeKind::Data) });
            next = wait;
        }
        redirected.extend(edges().map(|id| (id, next)));
        for waits in waits.values_mut() {
            waits.retain(|name, _| !names.iter().chain(&PARTS).any(|known| known == name));
        }
    }

    /// Adds the node of the wait `name` that node `of` records, and moves its share of the critical
    /// paths there from node `holder`.
    fn add_wait_node(
        &mut self,
        of: NodeId,
        holder: NodeId,
        name: &str,
        latency: Latency,
    ) -> NodeId {
        let waiting = self.node(of);
        let title = format!("{} wait", name.replace('_', " "));
        let identity = format!("{title} of {}", waiting.identity);
        let owner = waiting.owner.clone();
        self.annotations.marks.insert(identity.clone(), Mark::Wait);
        let calls = latency.count();
        let node = FlowNode {
            identity,
            title,
            owner,
            calls,
            latency: latency.clone(),
            ..FlowNode::default()
        };
        let wait = self.add_node(node);
        if let Some(own_ns) = self.timings.path_ns.get_mut(&holder) {
            let wait_ns = latency.sum_ns().min(*own_ns);
            *own_ns -= wait_ns;
            self.timings.path_ns.insert(wait, wait_ns);
        }
        self.timings.self_times.insert(wait, latency);
        wait
    }

    /// Returns the graph in which each of these edges ends at a wait, which shows its time.
    fn with_redirected_edges(&self, heads: &HashMap<EdgeId, NodeId>) -> FlowGraph {
        let mut graph = self.empty_copy();
        for (id, node) in self.nodes() {
            let new_id = graph.add_node(node.clone());
            graph.merge_node_data(new_id, self, id);
        }
        for (id, from, to, edge) in self.edges() {
            match heads.get(&id) {
                Some(wait) => {
                    let edge = FlowEdge { count: edge.count, ..FlowEdge::new(EdgeKind::Data) };
                    graph.add_edge(from, *wait, edge);
                }
                None => {
                    let new_id = graph.add_parallel_edge(from, to, edge.clone());
                    graph.merge_edge_data(new_id, self, id);
                }
            }
        }
        graph
    }
}
