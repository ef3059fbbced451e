//! Adds the queues of hand-offs, and the edges of the values that steps record.

use std::collections::BTreeSet;

use raftlens_render::internal::{ContextNode, NodeId, Queue, QueueEnd, units};

use super::ChartBuilder;
use crate::from_spans::contexts::{Arrivals, DataEdge};
use crate::from_spans::steps::{CallId, StepId};

/// A wait is one figure if its bounds differ by at most 1/N: about the error of its first digit.
const WAIT_ERROR_DIVISOR: u64 = 4;

impl ChartBuilder<'_> {
    /// Adds the queue before the step of a call, with the edge into it.
    pub(super) fn add_queue(&mut self, id: CallId) {
        let call = &self.steps.calls[id];
        let Some((caller, queue)) = call.caller.zip(self.call_words(id).queue) else { return };

        let sender = self.sender(caller, &queue, call.arrivals.count);
        let label = end_label(&queue.put, &self.steps.operation(sender).node.identity);
        let node = self.add_state(&queue.state, self.nodes[&sender]);
        self.add_usage(self.nodes[&sender], node, &label);
        self.queues.insert(id, node);

        // The arrivals of a comparison are those of both runs.
        if self.tree.is_comparison {
            return;
        }
        let edits = self.growth.edits;
        let count =
            (!edits.omits_counts).then(|| format!("{}×", units::count(call.arrivals.count)));
        let wait = wait_text(&call.arrivals).filter(|_| self.has_times() || edits.has_wait_times);
        let figure = Vec::from_iter(count.into_iter().chain(wait)).join(" · ");

        let measurement = Some(figure.clone()).filter(|figure| !figure.is_empty());
        let details = ContextNode { measurement, figure, ..ContextNode::default() };
        self.graph.timings.contexts.insert(node, details);
    }

    /// Returns the step that puts `count` items into a queue. That is the caller, unless a step does it alone
    /// that lies on the path to the last node: only those can get another node below them.
    fn sender(&self, caller: StepId, queue: &Queue, count: u64) -> StepId {
        let callers = self.graph.context_callers().unwrap_or_default();
        let last = NodeId::new(self.graph.node_count() - 1);
        let path = std::iter::successors(Some(last), |node| *callers.get(node.index())?);

        let recorded = DataEdge::To(queue.state.name.clone());
        let is_sender = |step: &StepId| {
            self.steps.operation(*step).node.identity == queue.put.function
                || self.steps.steps[*step].data_edges.contains(&&recorded)
        };
        let senders = Vec::from_iter(self.nodes.keys().copied().filter(is_sender));
        let [sender] = senders[..] else { return caller };

        let mut below = path.take_while(|node| *node > self.nodes[&caller]);
        let is_on_path = below.any(|node| node == self.nodes[&sender]);
        if is_on_path && self.steps.steps[sender].figures.calls >= count { sender } else { caller }
    }

    /// Adds an edge for each value that a drawn step exchanges with another drawn node.
    pub(super) fn add_data_edges(&mut self) {
        let mut edges = BTreeSet::new();
        for (step, node) in &self.nodes {
            edges.extend(self.steps.steps[*step].data_edges.iter().filter_map(|edge| match edge {
                DataEdge::From(name) => Some((self.only_node(name)?, *node)),
                DataEdge::To(name) => Some((*node, self.only_node(name)?)),
            }));
        }

        // An edge into a root would make it a callee.
        let callers = self.graph.context_callers().unwrap_or_default();
        for (from, to) in edges {
            let is_root = callers.get(to.index()).is_none_or(Option::is_none);
            if from != to && !is_root && self.graph.edges_between(from, to).next().is_none() {
                self.add_usage(from, to, "");
            }
        }
    }

    /// Returns the node that an event names. Of several, nothing says which one it means.
    fn only_node(&self, name: &str) -> Option<NodeId> {
        let steps = self
            .nodes
            .iter()
            .filter(|(step, _)| self.steps.operation(**step).recorded_name() == name);
        let queues = self.queues.values().filter(|node| self.graph.node(**node).title == name);

        let mut nodes = steps.map(|(_, node)| node).chain(queues).copied();
        let first = nodes.next()?;
        nodes.next().is_none().then_some(first)
    }
}

/// Writes the median time in a queue, as far as the spans tell it.
fn wait_text(arrivals: &Arrivals) -> Option<String> {
    let (least_ns, most_ns) = (arrivals.waits.least.p50_ns()?, arrivals.waits.most.p50_ns()?);
    let [least, most] = [least_ns, most_ns].map(units::duration);

    Some(match least_ns {
        _ if most_ns.abs_diff(least_ns) <= least_ns / WAIT_ERROR_DIVISOR => {
            format!("median wait {least}")
        }
        0 => format!("median wait at most {most}"),
        _ => format!("median wait {least} to {most}"),
    })
}

/// Names the method of one end of a queue, and its function if that is not the `step` beside it.
pub(super) fn end_label(end: &QueueEnd, step: &str) -> String {
    if end.function.is_empty() || end.function == step {
        return end.method.clone();
    }
    format!("{} in {}", end.method, end.function)
}
