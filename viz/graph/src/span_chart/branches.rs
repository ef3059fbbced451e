//! Finds the callees that run in the same calls of their caller, and those that exclude each other.
//!
//! Each callee has a set: the calls of its caller that made it. The sizes of two sets and of their
//! intersection say whether one holds the other, and whether they are disjoint. Two rare callees are often
//! disjoint by chance, so only Fisher's exact test (1935) makes them branches.

use std::ops::Range;

use super::steps::{CallId, StepId, Steps};
use crate::graph::flow_graph::NodeKind;

/// Maximum number of callees that are compared pair by pair. No page has a tenth as many.
const MAX_CALLEES: usize = 200;
/// Two callees are branches if independent ones would be disjoint with less than this probability.
const SIGNIFICANCE: f64 = 0.01;

/// Successive callees, all of which run only in the calls that make one of them.
pub(super) struct BranchBlock {
    /// Their positions among their siblings.
    pub(super) callees: Range<usize>,
    /// The callee with the most calls; `None` for a single one that is no branch.
    pub(super) head: Option<CallId>,
}

impl Steps<'_> {
    /// Whether it is known which calls of its caller make a call.
    fn has_set(&self, id: CallId) -> bool {
        let call = &self.calls[id];
        call.distinct_callers > 0
            && call.arrivals.inferred == 0
            && !call.has_unknown_siblings
            && call.caller.is_some_and(|caller| !self.steps[caller].figures.lacks_callees)
    }

    /// Returns the number of calls of their caller that make both of two calls.
    fn together(&self, one: CallId, other: CallId) -> u64 {
        if one == other {
            return self.calls[one].distinct_callers;
        }
        self.together.get(&(one.min(other), one.max(other))).copied().unwrap_or(0)
    }

    /// Whether no call of their caller makes both of two calls.
    pub(super) fn are_disjoint(&self, one: CallId, other: CallId) -> bool {
        self.has_set(one) && self.has_set(other) && self.together(one, other) == 0
    }

    /// Whether each call of their caller that makes `inner` also makes `outer`.
    fn is_within(&self, inner: CallId, outer: CallId) -> bool {
        self.has_set(inner) && self.together(inner, outer) == self.calls[inner].distinct_callers
    }

    /// Whether the node of a call is a recorded branch, which is its own condition.
    pub(super) fn is_recorded_branch(&self, id: CallId) -> bool {
        self.operation(self.calls[id].step).node.kind == NodeKind::Case
    }

    /// Reorders the callees of a step, so that those of two branches do not alternate. A callee moves only past
    /// those that it never runs with, so no recorded order changes.
    pub(super) fn keep_branches_together(&mut self, step: StepId) {
        let mut calls = std::mem::take(&mut self.steps[step].calls);
        if calls.len() <= MAX_CALLEES {
            for next in 1..calls.len() {
                if let Some(later) = self.rest_of_branch(&calls[..next], &calls[next..]) {
                    calls[next..=next + later].rotate_right(1);
                }
            }

            // Branches with a common outcome stand together, so that their edges cross no other.
            let are_outcomes = |one: &CallId, next: &CallId| {
                [one, next].iter().all(|it| self.is_recorded_branch(**it))
            };
            for run in calls.chunk_by_mut(are_outcomes) {
                let pairs = run.iter().flat_map(|one| run.iter().map(move |other| (*one, *other)));
                if pairs.filter(|(one, other)| one < other).all(|(a, b)| self.are_disjoint(a, b)) {
                    run.sort_by_key(|call| !self.leads_to_shared_step(*call));
                }
            }
        }
        self.steps[step].calls = calls;
    }

    /// Returns the position among `later` of a callee that continues the branch which `earlier` ends with, if
    /// the first of `later` begins another one.
    fn rest_of_branch(&self, earlier: &[CallId], later: &[CallId]) -> Option<usize> {
        let branch = earlier.iter().rev().take_while(|call| self.are_disjoint(**call, later[0]));
        for member in branch {
            let is_free =
                |at: usize| later[..at].iter().all(|it| self.are_disjoint(*it, later[at]));
            let found = (1..later.len()).find(|at| {
                self.is_within(later[*at], *member) || self.is_within(*member, later[*at])
            });
            if let Some(at) = found.filter(|at| is_free(*at)) {
                return Some(at);
            }
        }
        None
    }

    fn leads_to_shared_step(&self, id: CallId) -> bool {
        let mut calls = self.steps[self.calls[id].step].calls.iter();
        calls.any(|call| self.steps[self.calls[*call].step].callers.len() > 1)
    }

    /// Divides successive callees into blocks, within `count` calls of their caller. A callee that is `None`
    /// belongs to no block. The largest block is formed first.
    pub(super) fn blocks(&self, callees: &[Option<CallId>], count: u64) -> Vec<BranchBlock> {
        let mut blocks = Vec::new();
        let mut open = Vec::from_iter(std::iter::once(0..callees.len()));

        while let Some(range) = open.pop() {
            let heads =
                range.clone().filter_map(|at| Some((at, callees[at]?))).filter(|(_, call)| {
                    callees.len() <= MAX_CALLEES
                        && self.has_set(*call)
                        && self.calls[*call].distinct_callers < count
                        && !self.is_recorded_branch(*call)
                });
            let largest = heads.rev().max_by_key(|(_, call)| self.calls[*call].distinct_callers);
            let Some((at, head)) = largest else {
                blocks.extend(range.map(|at| BranchBlock { callees: at..at + 1, head: None }));
                continue;
            };

            let is_member = |at: &usize| callees[*at].is_some_and(|it| self.is_within(it, head));
            let start = at - (range.start..at).rev().take_while(is_member).count();
            let end = at + (at..range.end).take_while(is_member).count();
            blocks.push(BranchBlock { callees: start..end, head: Some(head) });
            open.extend([range.start..start, end..range.end]);
        }

        blocks.sort_by_key(|block| block.callees.start);
        blocks
    }

    /// Returns how many of the first blocks are the branches of one decision in `count` calls; at least one.
    pub(super) fn count_branches(&self, blocks: &[BranchBlock], count: u64) -> usize {
        let mut heads: Vec<CallId> = Vec::new();
        for head in blocks.iter().map_while(|block| block.head) {
            if !heads.iter().all(|earlier| self.are_disjoint(*earlier, head)) {
                break;
            }
            heads.push(head);
        }

        // A rare branch proves nothing beside another rare one, but may do so beside all the others.
        let size = |head: &CallId| self.calls[*head].distinct_callers;
        let all: u64 = heads.iter().map(size).sum();
        let is_proven = |head: &CallId| is_no_chance(size(head), all - size(head), count);
        if heads.iter().any(is_proven) { heads.len() } else { 1 }
    }
}

/// Whether two independent sets of these sizes, among `count` calls, would hardly ever be disjoint.
fn is_no_chance(one: u64, other: u64, count: u64) -> bool {
    let (smaller, larger) = (one.min(other), one.max(other));

    // Each member of the smaller set must avoid the larger one.
    let mut probability = 1.0;
    for taken in 0..smaller.min(count) {
        probability *= count.saturating_sub(larger + taken) as f64 / (count - taken) as f64;
        if probability < SIGNIFICANCE {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::is_no_chance;

    #[test]
    fn disjoint_sets_are_branches_only_if_chance_cannot_explain_them() {
        assert!(is_no_chance(11, 26, 37));
        assert!(is_no_chance(5, 5, 10), "1 of 252 ways");
        assert!(!is_no_chance(4, 4, 8), "1 of 70 ways");
        assert!(!is_no_chance(3, 3, 1_000));
        assert!(!is_no_chance(0, 40, 40));
    }
}
