//! Attaches what an author points out: highlights, quoted bodies, numbered calls and branches.

use std::collections::{BTreeMap, BTreeSet};

use super::{Call, UnfoldCluster, Unfolder};
use crate::call_flow::CallFlowError;
use crate::call_flow::entry::UNDER;
use crate::call_flow::hand_offs::Site;
use crate::call_flow::program::{ProgramNode, ProgramRelation};
use crate::call_flow::site_names::is_under;

/// Most lines of a quoted body. The hand-drawn charts of TiKV's read path quote up to three.
const MAX_QUOTED_LINES: usize = 6;

impl Unfolder<'_, '_> {
    pub(super) fn add_emphasis(&mut self) {
        let emphasis = &self.options.emphasis;

        for entry in &emphasis.highlight {
            let calls = self.find_or_report(entry).unwrap_or_default();
            self.tree.highlighted.extend(calls);
        }
        emphasis.quote.iter().for_each(|entry| self.quote(entry));
        emphasis.number.iter().for_each(|entry| self.number(entry));
        emphasis.branches.iter().for_each(|entry| self.add_branch(entry));
    }

    /// Gives the first call of each function that `entry` names the code of its body.
    fn quote(&mut self, entry: &str) {
        let mut quoted = BTreeSet::new();
        for index in self.find_or_report(entry).unwrap_or_default() {
            let function = self.tree.calls[index].node.function();
            let lines = function.map(|function| self.body_lines(function)).unwrap_or_default();

            if !(1..=MAX_QUOTED_LINES).contains(&lines.len()) {
                let (name, lines, limit) = (entry.to_owned(), lines.len(), MAX_QUOTED_LINES);
                self.errors.push(CallFlowError::NotQuotable { name, lines, limit });
            } else if quoted.insert(function) {
                self.tree.quotes.insert(index, lines);
            }
        }
    }

    fn body_lines(&self, function: usize) -> Vec<String> {
        let text = self.program.text(&self.program.model.graph.functions[function].file);
        text.code_lines(self.program.outline(function).body)
    }

    /// Numbers the drawn calls of a function in the order of execution. Calls in branches that exclude
    /// each other count on from the same number.
    fn number(&mut self, entry: &str) {
        for index in self.find_or_report(entry).unwrap_or_default() {
            let calls = &self.tree.calls;
            let mut children = calls[index].children.clone();
            children.retain(|child| {
                let call = &calls[*child];
                let has_edge = !self.has_hidden_edge(index, *child);
                call.node.is_call() && has_edge && self.runs_in_place(call)
            });

            // The implementations that one call may run share its number.
            let site = |child: &usize| {
                let (function, step) = calls[*child].step()?;
                Some((function, self.program.call_of(function, step)))
            };
            let runs: Vec<&[usize]> = children.chunk_by(|a, b| site(a) == site(b)).collect();

            let mut numbered: Vec<(Option<(usize, usize)>, usize)> = Vec::new();
            for own in runs.iter().map(|run| site(&run[0])) {
                let before =
                    numbered.iter().filter(|(other, _)| !self.exclude_each_other(own, *other));
                numbered.push((own, before.map(|(_, number)| *number).max().unwrap_or(0) + 1));
            }
            for (run, (_, number)) in runs.into_iter().zip(numbered) {
                run.iter().for_each(|child| self.tree.calls[*child].number = Some(number));
            }
        }
    }

    /// Whether an author has removed the edge between the nodes of two calls.
    fn has_hidden_edge(&self, tail: usize, head: usize) -> bool {
        let node = |call: usize| self.tree.calls[call].node.displayed_as();
        let has = |calls: &[usize], call: usize| calls.iter().any(|own| node(*own) == node(call));
        self.tree.hidden_edges.iter().any(|(tails, heads)| has(tails, tail) && has(heads, head))
    }

    /// Whether the source says when a call runs. Steps show the place of a closure by its frame.
    fn runs_in_place(&self, call: &Call) -> bool {
        let is_deferred = |(function, step)| self.program.outline(function).is_deferred(0, step);
        match call.relation() {
            Some(ProgramRelation::Stated | ProgramRelation::Receive) => false,
            Some(ProgramRelation::Deferred) if self.options.is_map() => false,
            _ => !self.options.is_map() || !call.step().is_some_and(is_deferred),
        }
    }

    /// Whether two steps, each after its function, lie in different branches of one `if` or `match`, or the
    /// block of the earlier one leaves before the later one.
    fn exclude_each_other(
        &self,
        one: Option<(usize, usize)>,
        other: Option<(usize, usize)>,
    ) -> bool {
        let Some(((function, one), (own, other))) = one.zip(other) else { return false };
        if own != function {
            return false;
        }

        let outline = self.program.outline(function);
        let around = |step: usize| outline.ancestors(outline.steps[step].block);
        let choice = |block: usize| outline.blocks[block].choice;

        let are_alternatives = around(one).any(|a| {
            around(other).any(|b| a != b && choice(a).is_some() && choice(a) == choice(b))
        });

        let (earlier, later) = (one.min(other), one.max(other));
        let is_skipped = outline.jumps.iter().any(|jump| {
            (earlier + 1..=later).contains(&jump.next_step)
                && jump.condition.is_none()
                && around(earlier).any(|block| block == jump.block)
                && (jump.target == 0 || around(later).any(|block| block == jump.target))
        });
        are_alternatives || is_skipped
    }

    /// Puts the callees that a function has only in one branch into a cluster.
    fn add_branch(&mut self, entry: &str) {
        let name = entry.to_owned();
        let Some((function, code)) = entry.split_once(UNDER) else {
            return self.errors.push(CallFlowError::NoBranch { name, candidates: Vec::new() });
        };
        let Some(callers) = self.find_or_report(function.trim()) else { return };
        let children = callers.iter().flat_map(|caller| &self.tree.calls[*caller].children);
        let children: Vec<usize> = children.copied().collect();

        let branches = self.branches_around(&children);
        let branch = match self.choose_branch(&branches, code.trim()) {
            Ok(branch) => branch,
            Err(candidates) => {
                return self.errors.push(CallFlowError::NoBranch { name, candidates });
            }
        };

        // The cluster would misstate a callee that also runs outside the branch.
        let mut members = branches[&branch].clone();
        let outside = self.reached_without(&members);
        members.retain(|call| !outside.contains(&self.tree.calls[*call].node.displayed_as()));
        if members.is_empty() {
            self.tree
                .warnings
                .push(format!("{entry:?} has no cluster: all its calls also run outside it"));
        }

        let cluster = UnfoldCluster::Branch(branch, self.wording.branch(branch, &BTreeSet::new()));
        for call in members {
            self.tree.clusters.entry(call).or_insert_with(|| cluster.clone());
        }
    }

    /// Returns the nodes that the roots lead to without any of these calls.
    fn reached_without(&self, excluded: &[usize]) -> BTreeSet<ProgramNode> {
        let calls = &self.tree.calls;
        let mut reached = BTreeSet::new();
        let mut stack = self.tree.roots.clone();

        while let Some(index) = stack.pop() {
            let node = calls[index].node.displayed_as();
            if excluded.contains(&index) || !reached.insert(node.clone()) {
                continue;
            }
            // Its callees are drawn below only one of its calls.
            let same = calls.iter().filter(|call| call.node.displayed_as() == node);
            stack.extend(same.flat_map(|call| &call.children));
        }
        reached
    }

    /// Returns each branch or loop around any of `calls`, with those that it holds.
    fn branches_around(&self, calls: &[usize]) -> BTreeMap<Site, Vec<usize>> {
        let mut branches: BTreeMap<Site, Vec<usize>> = BTreeMap::new();
        for index in calls {
            let Some((function, step)) = self.tree.calls[*index].step() else { continue };
            for branch in self.program.branches((function, 0), step) {
                branches.entry(branch).or_default().push(*index);
            }
        }
        branches
    }

    /// Returns the one branch whose condition has `code`, or else the conditions to choose from.
    fn choose_branch(
        &self,
        branches: &BTreeMap<Site, Vec<usize>>,
        code: &str,
    ) -> Result<Site, Vec<String>> {
        let condition = |branch: &Site| self.program.condition(*branch);
        let mut found: Vec<Site> = branches.keys().copied().collect();
        found.retain(|branch| is_under(self.program, *branch, code));

        // A whole condition may also be a piece of a longer one.
        found.sort_by_key(|branch| condition(branch).len());
        match &found[..] {
            [] => Err(branches.keys().map(condition).collect()),
            [shortest, next, ..] if condition(shortest).len() == condition(next).len() => {
                Err(found.iter().map(condition).collect())
            }
            [shortest, ..] => Ok(*shortest),
        }
    }
}
