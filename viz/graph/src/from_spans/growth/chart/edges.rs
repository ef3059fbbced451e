//! Adds the edges of a chart of spans, and marks its concurrent calls and its main path.

use std::collections::BTreeMap;

use raftlens_render::internal::{EdgeKind, FlowEdge, MIN_PRINTED_SHARE, NodeKind, units};

use super::ChartBuilder;
use super::figures::presence;
use super::words::ConditionalCall;
use crate::compare::ChangeKind;
use crate::from_spans::contexts::{Arrivals, ContextId};
use crate::from_spans::steps::{CallId, StepCall, StepId};

impl ChartBuilder<'_> {
    pub(super) fn add_edge(&mut self, caller: StepId, id: CallId) {
        let call = &self.steps.calls[id];
        let (arrivals, operation) = (&call.arrivals, self.steps.operation(call.step));

        let is_hand_off = arrivals.are_most(arrivals.hand_offs);

        // Nothing calls an outcome.
        let is_outcome = operation.node.kind == NodeKind::Case;
        let kind = if is_hand_off || operation.is_data || is_outcome {
            EdgeKind::Data
        } else {
            EdgeKind::Call
        };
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

        // Of a recursion, nothing says whether the calls along this edge have failed, or the inner ones.
        if figures.recursive_calls == 0 {
            self.graph.add_edge_failures(edge, call.figures.failures);
        }
        let mut tooltip = self.full_condition(id);
        tooltip.extend(self.wrapper_names(arrivals).iter().map(|name| format!("through {name}")));
        self.graph.timings.edge_tooltips.insert(edge, tooltip);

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
        let is_during = arrivals.inferred > 0 && !call.is_partly_recorded() || arrivals.nested > 0;
        if is_during && !arrivals.are_most(arrivals.detached) {
            self.graph.emphasis.inferred_edges.insert(edge);
        }
        if self.concurrent(id).iter().any(|other| self.is_drawn[*other]) {
            self.graph.emphasis.concurrent_edges.insert(edge);
        }
    }

    /// Returns the label of an edge.
    fn words(&self, caller: StepId, call: &StepCall<'_>) -> Vec<String> {
        let mut words = Vec::new();

        // Behind a folded hand-off, a step need not run during its caller. Everything does during the whole run.
        if call.arrivals.inferred > 0 && call.arrivals.are_most(call.arrivals.detached) {
            words.push("inferred".to_owned());
        } else if call.is_partly_recorded() {
            words.push("some only during".to_owned());
        } else if call.arrivals.inferred > 0 && !self.steps.operation(caller).is_run {
            words.push(
                if call.arrivals.outside > 0 { "mostly during" } else { "during" }.to_owned(),
            );
        }
        if call.arrivals.spawned > 0 {
            let some = if call.arrivals.spawned == call.arrivals.count { "" } else { "some " };
            let has_worker = call.arrivals.oldest_task.is_some_and(|task| task.caller.is_none());
            words.push(format!("{some}{}", if has_worker { "on another task" } else { "spawned" }));
        }
        words.extend(self.wrappers_label(&call.arrivals));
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

    fn wrapper_names(&self, arrivals: &Arrivals) -> Vec<&str> {
        arrivals.wrappers.iter().map(|it| &*self.tree.operations()[*it].node.title).collect()
    }

    /// Counts the wrappers that are folded into an edge. Its tooltip has their names.
    fn wrappers_label(&self, arrivals: &Arrivals) -> Option<String> {
        let text = units::pluralize(arrivals.wrappers.len(), "step", "steps");
        let some = if arrivals.indirect < arrivals.count { "some " } else { "" };
        (arrivals.indirect > 0).then(|| format!("{some}via {text}"))
    }

    /// Whether a call returns to a context above this one. A loop of messages or tasks is no recursion.
    fn has_recursion_above(&self, id: ContextId) -> bool {
        let contexts = &self.tree.contexts;
        let above = Vec::from_iter(std::iter::successors(Some(id), |id| contexts[*id].caller));
        let mut loops = contexts.iter().filter_map(|context| context.recursion);
        loops.any(|recursion| {
            recursion.is_call
                && above.contains(&recursion.to)
                && self.tree.operation(recursion.to).has_recorded_parents()
        })
    }

    /// Returns the calls that one overlaps. Behind a queue, that goes without saying.
    pub(super) fn concurrent(&self, id: CallId) -> Vec<CallId> {
        let mut others = self.steps.calls[id].concurrent.clone();
        others
            .retain(|other| [id, *other].iter().all(|call| self.call_words(*call).queue.is_none()));
        others
    }

    /// Says that a call overlaps others of its own or earlier callees of its caller, and names a single one.
    pub(super) fn concurrency_note(&self, id: CallId) -> Option<String> {
        let others = self.concurrent(id);

        // A frame says that of the calls in it. A call without an edge so far comes after all others.
        let framed = self.concurrent_frames.get(&id).map_or(&[][..], Vec::as_slice);
        let is_earlier = |call: &&CallId| {
            let edge = self.edges.get(call).filter(|_| !framed.contains(call));
            edge.is_some_and(|edge| self.edges.get(&id).is_none_or(|own| edge < own))
        };
        let earlier = Vec::from_iter(others.iter().filter(is_earlier));

        match (others.contains(&id), &earlier[..]) {
            (false, []) => None,
            (false, [only]) => {
                Some(format!("concurrent with {}", self.title(self.steps.calls[**only].step)))
            }
            (is_fan_out, _) => Some(match self.steps.calls[id].peak.filter(|_| is_fan_out) {
                Some(peak) => format!("concurrent, up to {} at once", units::count(peak as u64)),
                None => "concurrent".to_owned(),
            }),
        }
    }

    /// Adds that note to the head of the first edge into each node.
    pub(super) fn add_concurrency_notes(&mut self) {
        let mut first_calls = BTreeMap::new();
        for (call, edge) in &self.edges {
            let node = self.nodes[&self.steps.calls[*call].step];
            let first = first_calls.entry(node).or_insert((*edge, *call));
            *first = (*edge, *call).min(*first);
        }

        for (node, (_, call)) in first_calls {
            if let Some(note) = self.concurrency_note(call) {
                self.graph.node_mut(node).add_note(note);
            }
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
                let StepCall { arrivals, figures, .. } = &calls[*call];
                figures.cancellations * 2 < figures.calls && !arrivals.are_most(arrivals.detached)
            });
            let Some(next) = awaited.rev().max_by_key(|call| calls[*call].time_ns) else { return };

            // No one request need have taken a path that goes on after a recursion.
            let call = &calls[next];
            let goes_on =
                self.is_drawn[next] && !call.is_after_recursion && !path.contains(&call.step);

            // Beside the steps to show, only one with most of the time is known to be the longest.
            let may_be_minor = self.tree.has_wrappers() && call.time_ns * 2 <= step.figures.open_ns;
            if !goes_on || may_be_minor || call.time_ns <= step.figures.self_ns() {
                return;
            }
            if self.steps.is_rank_unknown(next) {
                return;
            }
            self.graph.emphasis.main_edges.extend(self.edges.get(&next));
            path.push(call.step);
        }
    }
}
