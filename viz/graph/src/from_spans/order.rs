//! Finds the usual order of the callees of a step, which decides what its runs leave open.
//!
//! Mean start times would depend on which requests were slow, and mean positions on which optional steps
//! they took. So in each call of the caller, every pair of callees votes, and a topological sort (Kahn, 1962)
//! follows the majorities. What the votes leave open, such as the order of two branches, is decided by a source,
//! or else by the mean positions. A chart of one run has a single timeline, so the first starts take the place of
//! those positions.

use std::collections::BTreeSet;

use foldhash::HashMap;
use petgraph::algo::kosaraju_scc;
use petgraph::graph::{DiGraph, NodeIndex};

use super::steps::CallId;

/// A callee votes with this many of the next ones, which keeps the work linear. No page has as many rows.
const MAX_DISTANCE: usize = 64;

/// The votes of two different starts in one call. Any other pair has one, and so decides only without those.
const PROVEN_VOTES: u64 = 1 << 20;
/// The least margin of those, which allows for some single votes against it.
const PROVEN_MARGIN: u128 = PROVEN_VOTES as u128 / 2;

/// The calls of one span in the order of their starts, each with the number of earlier starts.
pub(super) type RankedCalls = Vec<(CallId, usize)>;

/// Returns all calls in their order. `runs` has the sequences with their counts, and `in_source` the position of
/// each call, if any. `first_starts` has the first start of each call, if the chart is of one run.
pub(super) fn usual_order(
    runs: impl Iterator<Item = (RankedCalls, u64)>,
    in_source: &[Vec<usize>],
    first_starts: Option<Vec<u128>>,
) -> Vec<CallId> {
    let count = in_source.len();
    let Tally { votes, positions } = tally(runs, count);
    let positions = first_starts.unwrap_or(positions);

    // For each call: those that it precedes with their margins, and the sum of the margins against it.
    let mut later = vec![Vec::new(); count];
    let mut against = vec![0_u128; count];
    let mut neighbours = vec![Neighbours::default(); count];
    for (&(first, second), own) in &votes {
        let margin = own.saturating_sub(votes.get(&(second, first)).copied().unwrap_or(0));
        if margin == 0 {
            continue;
        }
        neighbours[first].next.push(second);
        neighbours[second].previous.push(first);

        // Equal starts must not overrule the source, not even through a third call that has no line.
        let has_line = [first, second].iter().any(|call| !in_source[*call].is_empty());
        if margin >= PROVEN_MARGIN || !has_line {
            later[first].push((second, margin));
        }
    }

    // A majority that is part of no cycle must never be overruled, so it gets a margin beyond all others.
    let components = components(&later);
    for (first, later) in later.iter_mut().enumerate() {
        for (second, margin) in later {
            if *margin >= PROVEN_MARGIN && components[first] != components[*second] {
                *margin += u128::from(u64::MAX);
            }
            against[*second] += *margin;
        }
    }

    let in_source = Vec::from_iter((0..count).map(|id| neighbours[id].position(id, in_source)));

    // Calls without a predecessor come first. A cycle of majorities is broken where they are smallest.
    let key = |id: usize, against: &[u128]| (against[id], in_source[id], positions[id], id);
    let mut waiting: BTreeSet<_> = (0..count).map(|id| key(id, &against)).collect();

    let mut order = Vec::with_capacity(count);
    while let Some((.., id)) = waiting.pop_first() {
        order.push(id);
        for (next, margin) in &later[id] {
            let is_waiting = waiting.remove(&key(*next, &against));
            against[*next] -= margin;
            if is_waiting {
                waiting.insert(key(*next, &against));
            }
        }
    }
    order
}

/// The calls that most runs have before and after one call.
#[derive(Clone, Default)]
struct Neighbours {
    previous: Vec<CallId>,
    next: Vec<CallId>,
}

impl Neighbours {
    /// Returns the position in the source of their call. One without a line, such as an event, stands with the
    /// first call that follows it, or else with the last before it.
    fn position<'a>(&self, call: CallId, in_source: &'a [Vec<usize>]) -> &'a [usize] {
        if !in_source[call].is_empty() {
            return &in_source[call];
        }

        let next = self.next.iter().map(|it| &in_source[*it]).filter(|it| !it.is_empty()).min();
        let previous = self.previous.iter().map(|it| &in_source[*it]).max();
        next.or(previous).unwrap_or(&in_source[call])
    }
}

fn tally(runs: impl Iterator<Item = (RankedCalls, u64)>, count: usize) -> Tally {
    let mut votes = HashMap::default();
    let (mut sums, mut occurrences) = (vec![0; count], vec![0; count]);
    let mut last_seen = vec![0; count];
    for (number, (mut calls, times)) in (1_usize..).zip(runs) {
        // A callee starts with the first of its calls.
        calls.retain(|(call, _)| std::mem::replace(&mut last_seen[*call], number) != number);

        for (at, (first, rank)) in calls.iter().copied().enumerate() {
            sums[first] += at as u128 * u128::from(times);
            occurrences[first] += u128::from(times);
            for (second, next_rank) in calls[at + 1..].iter().copied().take(MAX_DISTANCE) {
                let weight = if rank < next_rank { PROVEN_VOTES } else { 1 };
                *votes.entry((first, second)).or_default() +=
                    u128::from(weight) * u128::from(times);
            }
        }
    }

    let means = sums.iter().zip(occurrences).map(|(sum, times)| sum * 1_000 / times.max(1));
    Tally { votes, positions: means.collect() }
}

/// What the sequences say about the calls of a chart.
struct Tally {
    /// The votes for the first of two calls to stand before the second.
    votes: HashMap<(usize, usize), u128>,
    /// The mean position of each call among those of its caller, in thousandths.
    positions: Vec<u128>,
}

/// Numbers the strongly connected components (Kosaraju, 1978) of the proven majorities.
fn components(later: &[Vec<(usize, u128)>]) -> Vec<usize> {
    let mut graph = DiGraph::<(), ()>::new();
    later.iter().for_each(|_| _ = graph.add_node(()));
    for (first, later) in later.iter().enumerate() {
        for (second, _) in later.iter().filter(|(_, margin)| *margin >= PROVEN_MARGIN) {
            graph.add_edge(NodeIndex::new(first), NodeIndex::new(*second), ());
        }
    }

    let mut numbers = vec![0; later.len()];
    for (number, members) in kosaraju_scc(&graph).into_iter().enumerate() {
        members.into_iter().for_each(|member| numbers[member.index()] = number);
    }
    numbers
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sorts two callees of which the second in the source came first. `rank` is 1 if it started earlier.
    fn sorted(rank: usize, in_source: [Vec<usize>; 2]) -> Vec<usize> {
        usual_order([(vec![(1, 0), (0, rank)], 1)].into_iter(), &in_source, None)
    }

    #[test]
    fn a_source_orders_the_steps_with_equal_starts_but_no_others() {
        assert_eq!(sorted(0, [vec![10], vec![20]]), [0, 1]);
        assert_eq!(sorted(0, [vec![], vec![]]), [1, 0]);
        assert_eq!(sorted(1, [vec![10], vec![20]]), [1, 0]);
    }

    #[test]
    fn a_call_without_a_line_between_equal_starts_does_not_overrule_the_source() {
        let run = vec![(2, 0), (1, 0), (0, 0), (3, 0)];
        let in_source = [vec![10], vec![], vec![20], vec![]];
        assert_eq!(usual_order([(run, 1)].into_iter(), &in_source, None), [1, 0, 2, 3]);
    }
}
