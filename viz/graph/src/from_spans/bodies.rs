//! Gives the miner the runs of a step, with only some of its callees.
//!
//! Leaving steps out keeps every run a path through the tree, and an undrawn helper then hides no frame.

use std::collections::BTreeSet;
use std::rc::Rc;

use foldhash::HashMap;
use raftlens_render::internal::NodeKind;

use super::contexts::{RunCall, RunDetail};
use super::order::RankedCalls;
use super::steps::{CallId, StepId, Steps};
use crate::call_tree::{Block, BlockKind, Callee, Miner, Run};

/// Maximum number of callees that are mined. No page has a fifth as many.
const MAX_CALLEES: usize = 200;

/// Some callees of one step, as a tree of blocks.
pub(super) struct Body {
    /// The call of each callee of the tree.
    pub(super) calls: Vec<CallId>,
    /// `None` if the runs prove nothing.
    pub(super) tree: Option<Block>,
    pub(super) detail: RunDetail,
    runs: Vec<Run>,
}

impl Body {
    /// Returns its calls in reading order.
    pub(super) fn ordered_calls(&self) -> Vec<CallId> {
        let Some(tree) = &self.tree else { return self.calls.clone() };
        tree.callees().into_iter().map(|callee| self.calls[callee]).collect()
    }

    /// Whether no run has both of two calls.
    pub(super) fn are_disjoint(&self, one: CallId, other: CallId) -> bool {
        let has = |run: &Run, call| run.callees.iter().any(|it| self.calls[*it] == call);
        self.tree.is_some() && !self.runs.iter().any(|run| has(run, one) && has(run, other))
    }
}

impl Steps<'_> {
    /// Iterates over the recorded sequences of the calls of a step, with their counts.
    pub(super) fn runs_of(&self, step: StepId) -> impl Iterator<Item = (RankedCalls, u64)> {
        let stored = self.steps[step].contexts.iter().filter_map(|id| self.tree.runs.of(*id));
        stored.flat_map(|runs| &runs.counts).map(|(calls, count)| (self.ranked(calls), *count))
    }

    fn ranked(&self, calls: &[RunCall]) -> RankedCalls {
        let mut rank = 0;
        let ranked = calls.iter().map(|call| {
            rank += usize::from(!call.is_tied());
            (self.call_of[call.context()], rank)
        });
        ranked.collect()
    }

    pub(super) fn run_detail(&self, step: StepId) -> RunDetail {
        let stored = self.steps[step].contexts.iter().filter_map(|id| self.tree.runs.of(*id));
        stored.map(|runs| runs.detail).max().unwrap_or_default()
    }

    /// Returns the body of some calls of a step, which are in their usual order.
    pub(super) fn body(&self, step: StepId, calls: Vec<CallId>) -> Rc<Body> {
        let mut bodies = self.bodies.borrow_mut();
        let body = bodies.entry(calls).or_insert_with_key(|calls| self.mined(step, calls).into());
        Rc::clone(body)
    }

    fn mined(&self, step: StepId, calls: &[CallId]) -> Body {
        let detail = self.run_detail(step);
        let mut body = Body { calls: calls.to_vec(), tree: None, detail, runs: Vec::new() };
        if !(2..=MAX_CALLEES).contains(&calls.len()) || detail == RunDetail::Incomplete {
            return body;
        }

        let callees = HashMap::from_iter(calls.iter().copied().zip(0..));
        let run = |(ranked, count)| Run { callees: self.projected(&ranked, &callees), count };
        body.runs = self.runs_of(step).map(run).collect();

        let overlap = |one: Callee, other: Callee| {
            let overlaps =
                |a: Callee, b: Callee| self.calls[calls[a]].concurrent.contains(&calls[b]);
            overlaps(one, other) || overlaps(other, one)
        };
        let figures = &self.steps[step].figures;
        let is_in_source_order =
            calls.iter().filter(|call| self.calls[**call].is_in_source).count() > 1;
        let miner = Miner::new(&overlap, is_in_source_order);
        let tree = miner.mine(&body.runs, figures.calls + self.steps[step].before.calls);

        // The wait that a log line states is in no run.
        body.tree = tree.filter(|tree| tree.callees().len() == calls.len());
        body.tree.iter_mut().for_each(|tree| self.sort_outcomes(tree, calls));
        body
    }

    /// Returns the callees of one run that have a number in `callees`.
    fn projected(&self, ranked: &RankedCalls, callees: &HashMap<CallId, Callee>) -> Vec<Callee> {
        let (mut seen, mut has_recurrence) = (BTreeSet::new(), false);
        let mut own = Vec::new();
        for (call, rank) in ranked {
            let Some(callee) = callees.get(call) else { continue };

            // What only runs during a step is no part of its control flow.
            let is_first = seen.insert(*callee);
            if is_first || self.calls[*call].arrivals.inferred == 0 {
                has_recurrence |= !is_first && own.last().is_some_and(|(_, last)| last != callee);
                own.push((*rank, *callee));
            }
        }

        // Equal starts prove no order. In a loop, they may be of two rounds.
        if !has_recurrence {
            own.sort_unstable();
        }
        own.into_iter().map(|(_, callee)| callee).collect()
    }

    /// Puts recorded branches with a common outcome together, so that their edges cross no other.
    fn sort_outcomes(&self, block: &mut Block, calls: &[CallId]) {
        let outcome = |block: &Block| match block.kind {
            BlockKind::Call(callee) => {
                Some(calls[callee]).filter(|it| self.is_recorded_branch(*it))
            }
            _ => None,
        };
        match &mut block.kind {
            BlockKind::Choice { branches, .. }
                if branches.iter().all(|it| outcome(it).is_some()) =>
            {
                branches
                    .sort_by_key(|it| outcome(it).is_none_or(|it| !self.leads_to_shared_step(it)));
            }
            BlockKind::Sequence(blocks) => {
                blocks.iter_mut().for_each(|block| self.sort_outcomes(block, calls));
            }
            _ => {}
        }
    }

    /// Whether the node of a call is a recorded branch, which is its own condition.
    pub(super) fn is_recorded_branch(&self, id: CallId) -> bool {
        self.operation(self.calls[id].step).node.kind == NodeKind::Case
    }

    fn leads_to_shared_step(&self, id: CallId) -> bool {
        let mut calls = self.steps[self.calls[id].step].calls.iter();
        calls.any(|call| self.steps[self.calls[*call].step].callers.len() > 1)
    }

    /// Whether it is known which calls of its caller make a call.
    pub(super) fn has_known_callers(&self, id: CallId) -> bool {
        let call = &self.calls[id];
        call.distinct_callers > 0
            && call.arrivals.inferred == 0
            && call.caller.is_some_and(|caller| !self.steps[caller].figures.lacks_callees)
    }
}
