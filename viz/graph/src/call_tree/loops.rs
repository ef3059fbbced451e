//! Divides runs into the rounds of a loop, if they have the evidence of one.
//!
//! A function that is called from several places also recurs, as a logger does, and the plain Inductive Miner
//! calls that a loop. In a loop, the steps between its calls recur too, and a round has each step in one place.

use std::collections::BTreeMap;

use super::cuts::{Callees, DirectlyFollows};
use super::{Callee, Run};

/// Some run must have this many rounds. Two are as often two call sites.
const MIN_ROUNDS: usize = 3;

/// Each sign of a loop may fail in 1/N of the further rounds, as through a rare error. The value is a choice.
const EXCEPTION_DIVISOR: u64 = 10;

/// The rounds of all runs, and what ran between two of them.
#[derive(Default)]
pub(super) struct Rounds {
    pub(super) rounds: Vec<Run>,
    pub(super) between: Vec<Run>,
}

/// Returns the ways to divide runs whose callees form one cycle into rounds, the best first.
/// `overlap` says whether two callees are concurrent.
pub(super) fn find(
    runs: &[Run],
    graph: &DirectlyFollows,
    overlap: &dyn Fn(Callee, Callee) -> bool,
) -> Vec<Rounds> {
    let DirectlyFollows { starts, ends, .. } = graph;

    // The steps of concurrent workers alternate too, but the next begins before the last has ended.
    let between = between_rounds(graph);
    let wraps =
        |start: &Callee| ends.union(&between).any(|last| last != start && overlap(*start, *last));
    if starts.iter().any(wraps) {
        return Vec::new();
    }

    let restarts = |last: Callee, next: Callee| ends.contains(&last) && starts.contains(&next);
    let at_ends =
        |last, next| restarts(last, next) || between.contains(&last) != between.contains(&next);
    let at_starts = |last, next| last != next && starts.contains(&next);

    let (recurring, count) = (recurring(runs), runs.iter().map(|run| run.count).sum());
    let mut ways = [split(runs, &between, &at_ends), split(runs, &Callees::new(), &at_starts)];

    // A single run may end with a step that only some rounds have, which is then no end of each.
    if between.is_empty() && starts.len() == 1 && ends.is_disjoint(starts) {
        ways.reverse();
    }
    ways.into_iter().flatten().filter(|it| it.are_a_loop(&recurring, count)).collect()
}

/// Returns the callees that some run calls again after another one.
pub(super) fn recurring(runs: &[Run]) -> Callees {
    let mut recurring = Callees::new();
    for run in runs {
        let mut seen = Callees::new();
        let callees = run.callees.chunk_by(|one, next| one == next).map(|equal| equal[0]);
        recurring.extend(callees.filter(|callee| !seen.insert(*callee)));
    }
    recurring
}

/// Returns the recurring callee with the first number that never recurs often enough for a loop.
pub(super) fn with_two_call_sites(runs: &[Run]) -> Option<Callee> {
    let has_few = |callee: &Callee, run: &Run| {
        let places = run.callees.chunk_by(|one, next| one == next);
        places.filter(|equal| equal[0] == *callee).count() < MIN_ROUNDS
    };
    recurring(runs).into_iter().find(|callee| runs.iter().all(|run| has_few(callee, run)))
}

/// Returns the callees that only lead from the end of a round to the start of the next, such as a backoff.
fn between_rounds(graph: &DirectlyFollows) -> Callees {
    let inner = &(&graph.callees - &graph.starts) - &graph.ends;
    let is_between = |part: &Callees| {
        graph.edges.iter().all(|(from, to)| match (part.contains(from), part.contains(to)) {
            (false, true) => graph.ends.contains(from),
            (true, false) => graph.starts.contains(to),
            _ => true,
        })
    };
    graph.components(&inner).into_iter().filter(is_between).flatten().collect()
}

/// Splits the runs at each boundary between two calls. Returns `None` if no run has enough rounds.
fn split(
    runs: &[Run],
    between: &Callees,
    is_boundary: &dyn Fn(Callee, Callee) -> bool,
) -> Option<Rounds> {
    let mut counts: BTreeMap<&[Callee], u64> = BTreeMap::new();
    let mut most_rounds = 0;
    for run in runs {
        let mut rounds = 0;
        for piece in run.callees.chunk_by(|last, next| !is_boundary(*last, *next)) {
            *counts.entry(piece).or_default() += run.count;
            rounds += usize::from(!between.contains(&piece[0]));
        }
        most_rounds = most_rounds.max(rounds);
    }

    let pieces = counts.into_iter().map(|(piece, count)| Run { callees: piece.to_vec(), count });
    let (between, rounds) = pieces.partition(|piece| between.contains(&piece.callees[0]));
    (most_rounds >= MIN_ROUNDS).then_some(Rounds { rounds, between })
}

impl Rounds {
    /// `recurring` has the callees that recur in the whole runs, of which there are `runs`.
    fn are_a_loop(&self, recurring: &Callees, runs: u64) -> bool {
        let count = |pieces: &[Run], has: &dyn Fn(&[Callee]) -> bool| -> u64 {
            pieces.iter().filter(|piece| has(&piece.callees)).map(|piece| piece.count).sum()
        };
        let all = count(&self.rounds, &|_| true);
        let are_few = |exceptions: u64| exceptions * EXCEPTION_DIVISOR <= all - runs;

        // Two steps that alternate at random, as the methods of a visitor do, have no step that counts the rounds.
        let is_once_per_round = |callee: &Callee| {
            let is_other = |round: &[Callee]| round.iter().filter(|it| *it == callee).count() != 1;
            are_few(count(&self.rounds, &is_other))
        };

        // A helper often follows itself, so the steps of a loop must follow each other in most rounds.
        let alone = count(&self.rounds, &|round| round.iter().all(|it| *it == round[0]));
        let without_others = alone.saturating_sub(runs + count(&self.between, &|_| true));

        let is_new = |piece: &[Callee]| piece.iter().any(|it| !recurring.contains(it));
        recurring.len() > 1
            && recurring.iter().any(is_once_per_round)
            && are_few(without_others)
            && are_few(count(&self.rounds, &is_new) + count(&self.between, &is_new))
    }
}
