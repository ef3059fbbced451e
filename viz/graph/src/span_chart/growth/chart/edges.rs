//! Adds the edges of a chart of spans, and marks its concurrent calls and its main path.

use super::Builder;
use super::figures::presence;
use super::words::ConditionalCall;
use crate::change::diff::ChangeKind;
use crate::graph::flow_graph::{EdgeKind, FlowEdge, NodeKind};
use crate::graph::labels::MIN_PRINTED_SHARE;
use crate::span_chart::contexts::ContextId;
use crate::span_chart::steps::{Call, CallId, StepId};

impl Builder<'_> {
    pub(super) fn add_edge(&mut self, caller: StepId, id: CallId) {
        let call = &self.steps.calls[id];
        let (arrivals, operation) = (&call.arrivals, self.steps.operation(call.step));

        let is_hand_off = arrivals.are_most(arrivals.hand_offs);
        let kind = if is_hand_off || operation.is_data { EdgeKind::Data } else { EdgeKind::Call };
        let figures = if call.figures.calls == 0 { &call.before } else { &call.figures };
        let count = figures.calls - figures.recursive_calls;
        let mut edge = FlowEdge {
            count,
            latency: self.durations(call.step, figures),
            words: self.words(caller, call),
            ..FlowEdge::new(kind)
        };
        match operation.node.kind {
            NodeKind::Function => edge.via.clone_from(&arrivals.via),
            _ => edge.to_port.clone_from(&arrivals.via),
        }

        let tail = self.add_source_words(caller, id, &mut edge);

        // A call of a shared step can be new or gone although that step is not.
        if self.tree.is_comparison {
            let change = presence(&call.before, &call.figures).or(self.change(call.step));
            edge.provenance = change.map(ChangeKind::provenance).unwrap_or_default();
        }

        let edge = self.graph.add_parallel_edge(tail, self.nodes[&call.step], edge);
        self.edges.insert(id, edge);
        self.graph.add_edge_failures(edge, call.figures.failures);
        self.graph.timings.edge_tooltips.insert(edge, self.full_condition(id));

        // A frame around shared code would claim its condition for the other callers too.
        let (head, parts) = (self.nodes[&call.step], self.condition(id));
        if !parts.is_empty() && self.steps.steps[call.step].callers.len() == 1 {
            self.conditions.insert(head, ConditionalCall { edge, parts });
        }
        if is_hand_off && !self.has_services && self.owner(call.step) != [&*operation.service] {
            self.hand_offs.insert(head);
        }
        if is_hand_off && call.is_awaited_remote() {
            self.graph.emphasis.awaited_edges.insert(edge);
        }

        // Another layout numbers the calls that it cannot keep in order.
        let position = edge.index() as u128 * u128::from(count);
        self.graph.timings.call_positions.insert(edge, position);

        let is_from_client = call.transit_ns.is_some() || self.steps.operation(caller).is_client;
        if arrivals.transits.count() > 0 && is_from_client {
            self.graph.timings.transits.insert(edge, arrivals.transits.clone());
        }
        if arrivals.inferred > 0 && !call.is_partly_recorded() {
            self.graph.emphasis.inferred_edges.insert(edge);
        }
        if self.concurrent(id).iter().any(|other| self.is_drawn[*other]) {
            self.graph.emphasis.concurrent_edges.insert(edge);
        }
    }

    /// Returns the label of an edge.
    fn words(&self, caller: StepId, call: &Call<'_>) -> Vec<String> {
        let mut words = Vec::new();

        // Everything runs during the whole run.
        if call.is_partly_recorded() {
            words.push("some only during".to_owned());
        } else if call.arrivals.inferred > 0 && !self.steps.operation(caller).is_run {
            words.push(
                if call.arrivals.outside > 0 { "mostly during" } else { "during" }.to_owned(),
            );
        }
        if call.arrivals.spawned > 0 {
            let is_always = call.arrivals.spawned == call.arrivals.count;
            words.push(if is_always { "spawned" } else { "some spawned" }.to_owned());
        }
        if call.is_after_recursion {
            let is_recursion = self.has_recursion_above(call.context);
            words.push(if is_recursion { "via recursion" } else { "on a later pass" }.to_owned());
        }

        // Only the chart of an analysis has shares.
        for (name, ns) in
            [("transit", call.transit_ns.unwrap_or(0)), ("wait", call.figures.queued_ns)]
        {
            if self.share(ns) >= MIN_PRINTED_SHARE {
                words.push(format!("{name} {:.0}%", self.share(ns) * 100.0));
            }
        }
        words
    }

    /// Whether a call returns to a context above this one. A loop of messages or tasks is no recursion.
    fn has_recursion_above(&self, id: ContextId) -> bool {
        let contexts = &self.tree.contexts;
        let above = Vec::from_iter(std::iter::successors(Some(id), |id| contexts[*id].caller));
        let mut loops = contexts.iter().filter_map(|context| context.recursion);
        loops.any(|recursion| recursion.is_call && above.contains(&recursion.to))
    }

    /// Returns the calls that one overlaps. Behind a queue, that goes without saying.
    fn concurrent(&self, id: CallId) -> Vec<CallId> {
        let mut others = self.steps.calls[id].concurrent.clone();
        others
            .retain(|other| [id, *other].iter().all(|call| self.call_words(*call).queue.is_none()));
        others
    }

    /// Says that a call overlaps others of its own or earlier callees of its caller, and names a single one.
    pub(super) fn concurrency_note(&self, id: CallId) -> Option<String> {
        let others = self.concurrent(id);
        let earlier = Vec::from_iter(others.iter().filter(|call| self.edges.contains_key(call)));

        match (others.contains(&id), &earlier[..]) {
            (false, []) => None,
            (false, [only]) => {
                Some(format!("concurrent with {}", self.title(self.steps.calls[**only].step)))
            }
            _ => Some("concurrent".to_owned()),
        }
    }

    /// Follows the callee with the most time, for as long as that has more than its caller has itself.
    /// Calls that overlap count once, and work that is cancelled or that nobody waits for not at all.
    pub(super) fn mark_main_path(&mut self, root: CallId) {
        let calls = &self.steps.calls;
        let mut path = vec![calls[root].step];

        loop {
            let step = &self.steps.steps[path[path.len() - 1]];
            let awaited = step.calls.iter().copied().filter(|call| {
                let Call { arrivals, figures, .. } = &calls[*call];
                figures.cancellations * 2 < figures.calls && !arrivals.are_most(arrivals.detached)
            });
            let Some(next) = awaited.rev().max_by_key(|call| calls[*call].time_ns) else { return };

            // No one request need have taken a path that goes on after a recursion.
            let call = &calls[next];
            let goes_on =
                self.is_drawn[next] && !call.is_after_recursion && !path.contains(&call.step);
            if !goes_on || call.time_ns <= step.figures.self_ns() {
                return;
            }
            self.graph.emphasis.main_edges.extend(self.edges.get(&next));
            path.push(call.step);
        }
    }
}
