//! Finds the steps that only pass their calls on, and can share a node.

use std::collections::HashMap;

use raftlens_render::internal::MIN_PRINTED_SHARE;

use super::ChartBuilder;
use crate::from_spans::steps::StepId;

/// A pass-through leaves at most 1/N of its time to anything but its one callee.
const PASS_THROUGH_DIVISOR: u128 = 10;

/// Successive steps in one node.
pub(super) struct Chain {
    pub(super) steps: Vec<StepId>,
    /// Whether an earlier node names the same operations.
    pub(super) is_repeated: bool,
}

impl ChartBuilder<'_> {
    /// Returns a step, and those below it that share its node.
    pub(super) fn chain(&mut self, first: StepId) -> Chain {
        let steps = self.middleware(first);
        if let Some(is_named) = self.repeated_chains.get_mut(&self.operations_of(&steps)) {
            return Chain { steps, is_repeated: std::mem::replace(is_named, true) };
        }

        let next = |step: &StepId| self.pass_through(*step).filter(|_| self.form.has_chains);
        Chain { steps: std::iter::successors(Some(first), next).collect(), is_repeated: false }
    }

    /// Returns the operations of each chain of middleware that the chart has more than once, each with
    /// `false` for "not named yet". Two steps alone are as short as any remark on them.
    pub(super) fn find_repeated_chains(&self) -> HashMap<Vec<usize>, bool> {
        let mut counts: HashMap<Vec<usize>, usize> = HashMap::new();
        for call in &self.drawn {
            let steps = self.middleware(self.steps.calls[*call].step);
            if steps.len() > 2 {
                *counts.entry(self.operations_of(&steps)).or_default() += 1;
            }
        }
        counts
            .into_iter()
            .filter(|(_, count)| *count > 1)
            .map(|(chain, _)| (chain, false))
            .collect()
    }

    fn operations_of(&self, steps: &[StepId]) -> Vec<usize> {
        steps.iter().map(|step| self.steps.steps[*step].operation).collect()
    }

    /// Returns the steps from `first` on that have one callee, and whose operation has another node too.
    fn middleware(&self, first: StepId) -> Vec<StepId> {
        let chain = std::iter::successors(Some(first), |step| self.only_callee(*step));
        let is_middleware = |step: &StepId| {
            let step = &self.steps.steps[*step];
            step.calls.len() == 1 && self.node_counts[&step.operation] > 1
        };
        chain.take_while(is_middleware).collect()
    }

    /// Returns the callee of a step that gives it nearly all of its time, in the same cluster.
    fn pass_through(&self, step: StepId) -> Option<StepId> {
        let callee = self.only_callee(step)?;
        let [outer_ns, inner_ns] = [step, callee].map(|at| self.steps.steps[at].figures.open_ns);

        let has_time = outer_ns.abs_diff(inner_ns) * PASS_THROUGH_DIVISOR <= outer_ns;
        (has_time && self.owner(step) == self.owner(callee)).then_some(callee)
    }

    /// Returns the only drawn callee of a step, if a node of its own would say nothing but its time.
    fn only_callee(&self, step: StepId) -> Option<StepId> {
        let [call] = self.calls(step, true)[..] else { return None };
        if self.call_words(call).queue.is_some() {
            return None;
        }

        let call = &self.steps.calls[call];
        let (outer, inner) = (&self.steps.steps[step], &self.steps.steps[call.step]);

        let is_plain = |id: StepId| {
            let step = &self.steps.steps[id];
            !self.growth.is_pinned[id]
                && self.growth.words.usages(step.operation).is_empty()
                && self.share(step.figures.own_ns) < MIN_PRINTED_SHARE
                && step.recursion.is_none()
                && step.group.is_none()
                && step.figures.cancellations == 0
                && step.figures.unfinished == 0
                && !step.figures.is_sample
                && !step.figures.is_busy()
                && self.change(id).is_none()
        };
        let is_direct = call.arrivals.hand_offs + call.arrivals.inferred == 0
            && call.arrivals.nested + call.arrivals.indirect == 0
            && !call.is_after_recursion
            && inner.callers.len() == 1
            && self.steps.operation(call.step).database.is_none();
        let has_same_counts = outer.figures.calls == inner.figures.calls
            && outer.figures.failures == inner.figures.failures;

        (is_direct && has_same_counts && is_plain(step) && is_plain(call.step)).then_some(call.step)
    }
}
