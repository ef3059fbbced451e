//! Finds the tree of blocks in the recorded runs of a caller.
//!
//! This is the Inductive Miner (Leemans, Fahland and van der Aalst, 2013). It cuts the directly-follows graph of
//! the runs into a choice, a sequence or a loop, divides the runs likewise, and recurs on each part. So every
//! run is a path through the tree. Where no cut exists, it gives up one fact at a time, and tries again: first
//! the later calls of a helper, and at last the order. Overlaps are a matter of times, and not mined.

use std::collections::BTreeMap;

use super::cuts::{Callees, DirectlyFollows};
use super::loops::{self, Rounds};
use super::{Block, BlockKind, Callee, Run};

/// Blocks are branches if independent ones would be disjoint with less than this probability.
const SIGNIFICANCE: f64 = 0.01;

/// What is known about the callees, besides their runs.
pub(crate) struct Miner<'a> {
    /// Whether two callees are concurrent.
    overlap: &'a dyn Fn(Callee, Callee) -> bool,
    /// Whether their numbers are the order of a source, which no branch may contradict.
    is_in_source_order: bool,
    /// The callees whose later calls have been removed.
    helpers: Callees,
}

impl<'a> Miner<'a> {
    pub(crate) fn new(
        overlap: &'a dyn Fn(Callee, Callee) -> bool,
        is_in_source_order: bool,
    ) -> Self {
        Miner { overlap, is_in_source_order, helpers: Callees::new() }
    }

    /// Returns the tree of the runs of `calls` calls of a caller, or `None` if no run has a callee.
    pub(crate) fn mine(&self, runs: &[Run], calls: u64) -> Option<Block> {
        let runs = rewritten(runs, &|callees| callees.to_vec());
        (!runs.is_empty()).then(|| self.block(&runs, calls))
    }

    /// Mines runs that are not empty. The code has come to their place `occasions` times.
    fn block(&self, runs: &[Run], occasions: u64) -> Block {
        let graph = DirectlyFollows::new(runs);
        Block { count: total(runs), kind: self.kind(runs, &graph, occasions) }
    }

    fn kind(&self, runs: &[Run], graph: &DirectlyFollows, occasions: u64) -> BlockKind {
        if graph.callees.len() == 1 {
            return BlockKind::Call(runs[0].callees[0]);
        }

        let parts = graph.components(&graph.callees);
        let interleave = parts.windows(2).any(|pair| pair[0].last() > pair[1].first());
        if parts.len() > 1 && !(interleave && self.is_in_source_order) {
            return self.choice(runs, &parts, occasions);
        }

        let parts = graph.sequence();
        if parts.len() > 1 {
            return self.sequence(runs, &parts, occasions);
        }

        // The first call of a helper has no true place in a loop. Several helpers are rather a loop that was not found.
        let may_be_loop = self.helpers.len() <= 1 && self.helpers.is_disjoint(&graph.callees);
        let ways = if may_be_loop { loops::find(runs, graph, self.overlap) } else { Vec::new() };
        if let Some(repeat) = ways.iter().find_map(|rounds| self.repeat(rounds)) {
            return repeat;
        }

        // A step before a loop and after it closes a cycle around that loop.
        let around = loops::with_two_call_sites(runs).filter(|_| self.helpers.is_empty());
        let with_loop = around.map(|helper| self.simplified(runs, Some(helper), occasions));
        if let Some(block) = with_loop.filter(|block| !callees_in_loops(block).is_empty()) {
            return BlockKind::Unordered(Box::new(block));
        }
        BlockKind::Unordered(Box::new(self.simplified(runs, helper(runs, graph), occasions)))
    }

    /// Mines runs without the later calls of a helper. Without one, it sorts the runs.
    fn simplified(&self, runs: &[Run], helper: Option<Callee>, occasions: u64) -> Block {
        let simplify = |callees: &[Callee]| {
            let Some(helper) = helper else {
                return Callees::from_iter(callees.iter().copied()).into_iter().collect();
            };
            let mut is_seen = false;
            let is_kept = |it: &Callee| *it != helper || !std::mem::replace(&mut is_seen, true);
            callees.iter().copied().filter(is_kept).collect()
        };

        let helpers = self.helpers.iter().copied().chain(helper).collect();
        Miner { helpers, ..*self }.block(&rewritten(runs, &simplify), occasions)
    }

    fn choice(&self, runs: &[Run], parts: &[Callees], occasions: u64) -> BlockKind {
        let branches = Vec::from_iter(parts.iter().map(|part| self.whole(&projected(runs, part))));

        // A rare branch proves nothing beside another rare one, but may do so beside all the others.
        let all = total(runs);
        let is_proven = branches.iter().any(|it| is_no_chance(it.count, all - it.count, occasions));
        BlockKind::Choice { branches, is_proven }
    }

    /// Mines runs that are all the occasions of their place, as those of a branch or a round are.
    fn whole(&self, runs: &[Run]) -> Block {
        self.block(runs, total(runs))
    }

    fn sequence(&self, runs: &[Run], parts: &[Callees], occasions: u64) -> BlockKind {
        let has = |run: &Run, part: &Callees| run.callees.iter().any(|it| part.contains(it));
        let presence = |part| Vec::from_iter(runs.iter().map(|run| has(run, part)));
        let presences = Vec::from_iter(parts.iter().map(presence));
        let logs = Vec::from_iter(parts.iter().map(|part| projected(runs, part)));

        // A part that never runs without another has only the occasions of that.
        let blocks = (0..parts.len()).map(|own| {
            let is_around = |other: &usize| {
                *other != own && presences[own].iter().zip(&presences[*other]).all(|(a, b)| a <= b)
            };
            let around = (0..parts.len()).filter(is_around).map(|other| total(&logs[other]));
            self.block(&logs[own], around.min().unwrap_or(occasions))
        });
        BlockKind::Sequence(blocks.collect())
    }

    /// Mines the parts of a loop, unless a step has several places in one of them.
    fn repeat(&self, Rounds { rounds, between }: &Rounds) -> Option<BlockKind> {
        let mine_part = |runs: &[Run]| {
            let block = self.whole(runs);
            let looped = callees_in_loops(&block);
            loops::recurring(runs).is_subset(&looped).then(|| Box::new(block))
        };
        let between = if between.is_empty() { None } else { Some(mine_part(between)?) };
        Some(BlockKind::Repeat { round: mine_part(rounds)?, between })
    }
}

fn callees_in_loops(block: &Block) -> Callees {
    match block.kind {
        BlockKind::Repeat { .. } => block.callees().into_iter().collect(),
        _ => block.children().into_iter().flat_map(callees_in_loops).collect(),
    }
}

/// Returns the recurring callee with the most neighbours.
fn helper(runs: &[Run], graph: &DirectlyFollows) -> Option<Callee> {
    let degree = |callee: &Callee| {
        graph.edges.iter().filter(|(from, to)| from == callee || to == callee).count()
    };
    loops::recurring(runs).into_iter().rev().max_by_key(degree)
}

fn projected(runs: &[Run], part: &Callees) -> Vec<Run> {
    rewritten(runs, &|callees| callees.iter().copied().filter(|it| part.contains(it)).collect())
}

/// Rewrites each run, merges the equal results, and drops the empty ones.
fn rewritten(runs: &[Run], rewrite: &dyn Fn(&[Callee]) -> Vec<Callee>) -> Vec<Run> {
    let mut counts: BTreeMap<Vec<Callee>, u64> = BTreeMap::new();
    for run in runs {
        *counts.entry(rewrite(&run.callees)).or_default() += run.count;
    }
    counts.remove(&Vec::new());
    counts.into_iter().map(|(callees, count)| Run { callees, count }).collect()
}

fn total(runs: &[Run]) -> u64 {
    runs.iter().map(|run| run.count).sum()
}

/// Whether two independent sets of these sizes, among `count` calls, would hardly ever be disjoint. This is
/// Fisher's exact test (1935).
pub(super) fn is_no_chance(one: u64, other: u64, count: u64) -> bool {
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
