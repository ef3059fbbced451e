//! Matches the names that pick call sites: `commit > flush after swap`.
//!
//! A pick refers to the calls around it, never to a line, so it survives formatting and unrelated edits.

use std::collections::BTreeSet;

use super::SourceModel;
use super::condition_labels::find_piece;
use super::hand_offs::Site;
use super::names::Pattern;
use super::program::{Program, ProgramEdge, ProgramNode};
use super::relevance::Relevance;
use crate::call_flow::entry::{Pick, Written, parse};

/// A name for the calls of a callee: all of them, those of one caller, or those that a pick chooses.
pub(super) struct SiteName<'a> {
    pub(super) entry: &'a str,
    pub(super) callee: Pattern<'a>,
    caller: Option<Pattern<'a>>,
    pick: Option<Pick<'a>>,
    anchor: Option<Pattern<'a>>,
}

impl<'a> SiteName<'a> {
    /// Returns a name for each step of `a > b > c`, each with the one before it as its caller.
    pub(super) fn chain(model: &SourceModel, entry: &'a str) -> Vec<SiteName<'a>> {
        let mut chain = Vec::new();
        let mut caller = None;
        for written in parse(entry) {
            chain.push(SiteName::from_written(model, entry, caller, written));
            caller = Some(written.name);
        }
        chain
    }

    /// Returns the name of the last step of an entry.
    pub(super) fn new(model: &SourceModel, entry: &'a str) -> SiteName<'a> {
        let mut names = parse(entry);
        let callee = names.pop().unwrap_or(Written { name: entry, pick: None });
        SiteName::from_written(model, entry, names.pop().map(|caller| caller.name), callee)
    }

    fn from_written(
        model: &SourceModel,
        entry: &'a str,
        caller: Option<&'a str>,
        callee: Written<'a>,
    ) -> SiteName<'a> {
        SiteName {
            entry,
            callee: Pattern::new(model, callee.name),
            caller: caller.map(|name| Pattern::new(model, name)),
            pick: callee.pick,
            anchor: callee.anchor().map(|name| Pattern::new(model, name)),
        }
    }

    /// Whether it may leave out some calls of its callee.
    pub(super) fn is_specific(&self) -> bool {
        self.has_pick() || self.callee.receiver.is_some()
    }

    /// Whether it has a caller or a pick.
    pub(super) fn has_pick(&self) -> bool {
        self.caller.is_some() || self.pick.is_some()
    }

    /// Whether it names `node`, and fewer functions than `other` does.
    pub(super) fn is_narrower(
        &self,
        program: &Program<'_>,
        other: &SiteName<'_>,
        node: &ProgramNode,
    ) -> bool {
        let is_qualified = self.callee.text.ends_with(&format!("::{}", other.callee.text));
        is_qualified && self.callee.matches(program, node)
    }

    /// Whether it names `tail` as its caller.
    pub(super) fn has_caller(&self, program: &Program<'_>, tail: &ProgramNode) -> bool {
        self.caller.as_ref().is_some_and(|caller| caller.matches(program, tail))
    }

    /// Whether it names the call that `edge` of `tail` stands for.
    pub(super) fn matches(
        &self,
        program: &Program<'_>,
        tail: &ProgramNode,
        edge: &ProgramEdge,
    ) -> bool {
        let is_caller = |caller: &Pattern<'_>| caller.matches(program, tail);
        if !self.callee.matches_call(program, tail, edge) || !self.caller.iter().all(is_caller) {
            return false;
        }

        let Some(pick) = self.pick else { return true };
        let Some(((function, _), step)) = tail.body().zip(edge.step) else { return false };
        let rank = program.ranks(function)[program.call_of(function, step)];

        // In a draft, an edge may lead through wrappers to a callee that the step does not name.
        let mut own = call_ranks(program, tail, &self.callee);
        own.insert(rank);
        let anchors = || self.anchor.iter().flat_map(|anchor| call_ranks(program, tail, anchor));

        match pick {
            Pick::Nth(nth) => own.range(..=rank).count() == nth,
            Pick::After(_) => anchors().any(|other| own.range(other + 1..).next() == Some(&rank)),
            Pick::Before(_) => anchors().any(|other| own.range(..other).next_back() == Some(&rank)),
            Pick::Under(code) => {
                let mut branches = program.branches((function, 0), step).into_iter();
                branches.any(|site| is_under(program, site, code))
            }
        }
    }
}

/// Whether the condition of a branch or a loop contains `code`.
pub(super) fn is_under(program: &Program<'_>, branch: Site, code: &str) -> bool {
    // The title of an `else` repeats the condition, which does not hold there.
    let wants_else = code.starts_with("else") || code.starts_with('!');
    let title = program.condition(branch);
    (wants_else || !title.starts_with("else,")) && find_piece(&title, code).is_some()
}

/// Returns the positions, in the order of execution, of the calls of `tail` that `pattern` names.
pub(super) fn call_ranks(
    program: &Program<'_>,
    tail: &ProgramNode,
    pattern: &Pattern<'_>,
) -> BTreeSet<usize> {
    let Some((function, _)) = tail.body() else { return BTreeSet::new() };
    let (ranks, edges) = (program.ranks(function), program.all_edges(tail));

    // A call in a log statement is no step, and adding one must not shift a pick.
    let named = edges.iter().filter(|edge| pattern.matches_call(program, tail, edge));
    named
        .filter_map(|edge| edge.step)
        .filter(|step| Relevance::context_noise(&program.outline(function).steps[*step]).is_none())
        .map(|step| ranks[program.call_of(function, step)])
        .collect()
}

/// Returns the ordinal by which `#` picks each of `edges`; none for the only call of a callee.
pub(super) fn ordinals(
    program: &Program<'_>,
    tail: &ProgramNode,
    edges: &[ProgramEdge],
) -> Vec<Option<usize>> {
    let Some((function, _)) = tail.body() else { return vec![None; edges.len()] };
    let ranks = program.ranks(function);

    let mut calls: Vec<(&ProgramNode, Option<usize>)> =
        edges.iter().map(|edge| (&edge.to, edge.step.map(|step| ranks[step]))).collect();
    calls.sort();

    let ordinal = |edge: &ProgramEdge| {
        let first = calls.partition_point(|(node, _)| *node < &edge.to);
        let end = calls.partition_point(|(node, _)| *node <= &edge.to);
        let own = calls.binary_search(&(&edge.to, edge.step.map(|step| ranks[step]))).ok()?;
        (end - first > 1).then_some(own - first + 1)
    };
    edges.iter().map(ordinal).collect()
}
