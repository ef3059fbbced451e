//! Finds the order in which the callees of a context start.
//!
//! Mean start times would depend on which requests were slow, and mean positions on which optional steps
//! they took. So in each call of the caller, every pair of callees votes, and a topological sort (Kahn, 1962)
//! follows the majorities. Callees that no call has together vote by their first starts in a request, unless a
//! source has both. What the
//! votes leave open, such as the order of two branches, is decided by a source, or else by the mean positions.
//! A chart of one run has a single timeline, so the first starts take the place of those positions.
//!
//! A program has few distinct sequences of callees. Only those are counted, and the pairs are formed once.

use std::collections::BTreeSet;

use foldhash::{HashMap, HashSet};
use petgraph::algo::kosaraju_scc;
use petgraph::graph::{DiGraph, NodeIndex};

use super::{Context, ContextId};

/// Maximum total length of the sequences that are kept whole, about 1 MB. Further ones are kept as pairs.
const MAX_STORED: usize = 30_000;
/// A callee votes with this many of the next ones, which keeps the work linear. No page has as many rows.
const MAX_DISTANCE: usize = 64;
/// The votes of two different starts in one call. Any other pair has one, and so decides only without those.
const PROVEN_VOTES: u64 = 1 << 20;
/// The least margin of those, which allows for some single votes against it.
const PROVEN_MARGIN: u128 = PROVEN_VOTES as u128 / 2;
/// The rank of all callees in a sequence that is of a whole request, and not of one call.
const ACROSS_CALLS: u32 = u32::MAX;

/// The first call of a context within one call of its caller.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct FirstCall {
    context: u32,
    /// The number of callees that are known to start earlier in that call.
    rank: u32,
}

/// The first start of some callees, each in nanoseconds since the Unix epoch.
type Starts = Vec<(u64, ContextId)>;

/// The callees of a context in the current request.
#[derive(Clone, Default)]
struct PendingOrder {
    /// The number of its latest call, and the callees of that.
    visit: u64,
    latest: Starts,
    /// The callees of all its calls, once it has several.
    all: Starts,
    /// The index of the context itself in those two lists of its caller. It may be out of date.
    index_in_latest: usize,
    index_in_all: usize,
}

/// The sequences in which callees have started.
#[derive(Clone, Default)]
pub(crate) struct CallOrder {
    /// How often each occurred, and their total length.
    sequences: HashMap<Vec<FirstCall>, u64>,
    stored: usize,
    /// The sequences of one and of two, which are most, apart from those: their keys need no pointer.
    singles: Vec<u64>,
    pairs: HashMap<[FirstCall; 2], u64>,
    /// The contexts of the sequences of one call that are kept only as pairs.
    in_pairs: HashSet<u32>,
    /// By context, and the contexts for which it has starts.
    pending: Vec<PendingOrder>,
    callers: Vec<ContextId>,
    /// Only a buffer.
    sequence: Vec<FirstCall>,
}

impl CallOrder {
    /// Adds a call of a context to the latest call of its caller.
    pub(super) fn add(&mut self, contexts: &[Context], id: ContextId, start_ns: u64) {
        let Some(caller) = contexts[id].caller else { return };
        self.pending.resize_with(contexts.len(), PendingOrder::default);

        if self.pending[caller].latest.is_empty() {
            self.callers.push(caller);
        } else if self.pending[caller].visit != contexts[caller].visits {
            self.end_call(caller, true);
        }
        self.pending[caller].visit = contexts[caller].visits;

        let index = self.pending[id].index_in_latest;
        self.pending[id].index_in_latest =
            add_start(&mut self.pending[caller].latest, index, (start_ns, id));
    }

    /// Counts the sequences of the current request that are still pending.
    pub(super) fn end_request(&mut self) {
        while let Some(caller) = self.callers.pop() {
            let has_several_calls = !self.pending[caller].all.is_empty();
            self.end_call(caller, has_several_calls);
            if !has_several_calls {
                continue;
            }

            let all = &mut self.pending[caller].all;
            all.sort_by_key(|(start_ns, _)| *start_ns);
            self.sequence.clear();
            self.sequence.extend(
                all.drain(..)
                    .map(|(_, context)| FirstCall { context: context as u32, rank: ACROSS_CALLS }),
            );
            self.count_sequence();
        }
    }

    fn end_call(&mut self, caller: ContextId, has_several_calls: bool) {
        let mut starts = std::mem::take(&mut self.pending[caller].latest);
        starts.sort_by_key(|(start_ns, _)| *start_ns);

        self.sequence.clear();
        for tied in starts.chunk_by(|one, next| one.0 == next.0) {
            let rank = self.sequence.len() as u32;
            self.sequence.extend(
                tied.iter().map(|(_, context)| FirstCall { context: *context as u32, rank }),
            );
        }
        self.count_sequence();

        for (start_ns, id) in starts.drain(..).filter(|_| has_several_calls) {
            let index = self.pending[id].index_in_all;
            self.pending[id].index_in_all =
                add_start(&mut self.pending[caller].all, index, (start_ns, id));
        }
        self.pending[caller].latest = starts;
    }

    fn count_sequence(&mut self) {
        if let [only] = self.sequence[..] {
            self.singles.resize(self.pending.len(), 0);
            self.singles[only.context as usize] += 1;
            return;
        }

        if self.sequence.len() > 2 {
            if let Some(count) = self.sequences.get_mut(&self.sequence) {
                *count += 1;
                return;
            }
            if self.stored < MAX_STORED {
                self.stored += self.sequence.len();
                self.sequences.insert(self.sequence.clone(), 1);
                return;
            }
        }

        let is_of_call = self.sequence.first().is_some_and(|first| first.rank != ACROSS_CALLS);
        if is_of_call && self.sequence.len() > 2 {
            self.in_pairs.extend(self.sequence.iter().map(|first| first.context));
        }

        for (first, second) in pairs(&self.sequence) {
            let mut pair = [first, second];
            if is_of_call {
                (pair[0].rank, pair[1].rank) = (0, u32::from(first.rank < second.rank));
            }
            *self.pairs.entry(pair).or_default() += 1;
        }
    }

    /// Makes room for a new first context.
    pub(super) fn shift(&mut self) {
        let shifted = |first: FirstCall| FirstCall { context: first.context + 1, ..first };
        self.singles.insert(0, 0);
        self.in_pairs = self.in_pairs.iter().map(|context| context + 1).collect();
        self.pairs = self.pairs.drain().map(|(pair, count)| (pair.map(shifted), count)).collect();
        for (sequence, count) in std::mem::take(&mut self.sequences) {
            self.sequences.insert(sequence.into_iter().map(shifted).collect(), count);
        }
    }

    /// Returns the calls in their order, each of which merges some contexts. `calls` has the call of
    /// each context that has a place among its siblings, and `in_source` the position of each call, if any.
    /// `first_starts` has the first start of each call, if the chart is of one run.
    pub(crate) fn sort(
        &self,
        calls: &[Option<usize>],
        in_source: &[Vec<usize>],
        first_starts: Option<Vec<u128>>,
    ) -> Vec<usize> {
        let count = in_source.len();
        let Tally { votes, positions } = self.tally(calls, count);
        let positions = first_starts.unwrap_or(positions);

        // For each call: those that it precedes with their margins, and the sum of the margins against it.
        let mut later = vec![Vec::new(); count];
        let mut against = vec![0_u128; count];
        for (&(first, second), own) in &votes {
            let margin = own.saturating_sub(votes.get(&(second, first)).copied().unwrap_or(0));

            // A retry takes one branch after another, which says nothing about their order in the code.
            let has_lines = [first, second].iter().all(|call| !in_source[*call].is_empty());
            if margin >= if has_lines { PROVEN_MARGIN } else { 1 } {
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

        // An event has no line, so it stands with the first call that follows it.
        let source_position = |id: usize| {
            let next =
                later[id].iter().map(|(next, _)| &in_source[*next]).filter(|it| !it.is_empty());
            next.min().filter(|_| in_source[id].is_empty()).unwrap_or(&in_source[id])
        };
        let in_source = Vec::from_iter((0..count).map(source_position));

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

    /// Counts the calls of a caller that make each two of its calls. `calls` has the call of each context.
    pub(crate) fn count_together(&self, calls: &[Option<usize>]) -> Together {
        let call_of = |context: u32| calls[context as usize];
        let mut together = Together::default();
        together.unknown.extend(self.in_pairs.iter().filter_map(|context| call_of(*context)));

        for (sequence, times) in self.all_sequences().filter(|(it, _)| it[0].rank != ACROSS_CALLS) {
            let mut own = Vec::from_iter(sequence.iter().filter_map(|it| call_of(it.context)));
            own.sort_unstable();

            for equal in own.chunk_by(|one, next| one == next).filter(|equal| equal.len() > 1) {
                *together.repeats.entry(equal[0]).or_default() += (equal.len() as u64 - 1) * times;
            }
            own.dedup();

            if own.len() > MAX_DISTANCE {
                together.unknown.extend(own);
                continue;
            }
            pairs(&own).for_each(|pair| *together.counts.entry(pair).or_default() += times);
        }
        together
    }

    /// Iterates over the sequences of two or more callees, each with how often it occurred.
    fn all_sequences(&self) -> impl Iterator<Item = (&[FirstCall], &u64)> {
        let long = self.sequences.iter().map(|(sequence, times)| (&sequence[..], times));
        long.chain(self.pairs.iter().map(|(pair, times)| (&pair[..], times)))
    }

    fn tally(&self, calls: &[Option<usize>], count: usize) -> Tally {
        let mut votes = HashMap::default();
        let (mut sums, mut occurrences) = (vec![0; count], vec![0; count]);

        let (mut own, mut last_seen) = (Vec::new(), vec![0; count]);
        for (number, (sequence, times)) in (1_usize..).zip(self.all_sequences()) {
            // Equal siblings are one call, which starts with the first of them.
            own.clear();
            for first in sequence {
                if let Some(call) =
                    calls[first.context as usize].filter(|call| last_seen[*call] != number)
                {
                    last_seen[call] = number;
                    sums[call] += own.len() as u128 * u128::from(*times);
                    occurrences[call] += u128::from(*times);
                    own.push((call, first.rank));
                }
            }

            for ((first, rank), (second, next_rank)) in pairs(&own) {
                let weight = if rank < next_rank { PROVEN_VOTES } else { 1 };
                *votes.entry((first, second)).or_default() +=
                    u128::from(weight) * u128::from(*times);
            }
        }

        for (call, times) in calls.iter().zip(&self.singles) {
            call.inspect(|call| occurrences[*call] += u128::from(*times));
        }

        let means = sums.iter().zip(occurrences).map(|(sum, times)| sum * 1_000 / times.max(1));
        Tally { votes, positions: means.collect() }
    }
}

/// Which calls of a chart are made by the same span of their caller.
#[derive(Default)]
pub(crate) struct Together {
    /// The number of those spans, for each two calls in ascending order.
    pub(crate) counts: HashMap<(usize, usize), u64>,
    /// By call: how often such a span reached it through a further one of its contexts.
    pub(crate) repeats: HashMap<usize, u64>,
    /// The calls for which those figures are incomplete.
    pub(crate) unknown: HashSet<usize>,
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

/// Keeps the first start of a callee, which is at `index` if the list has it. Returns its index.
fn add_start(starts: &mut Starts, index: usize, (start_ns, id): (u64, ContextId)) -> usize {
    match starts.get_mut(index) {
        Some((first_ns, known)) if *known == id => {
            *first_ns = start_ns.min(*first_ns);
            index
        }
        _ => {
            starts.push((start_ns, id));
            starts.len() - 1
        }
    }
}

/// Pairs each item with the next ones.
fn pairs<T: Copy>(items: &[T]) -> impl Iterator<Item = (T, T)> {
    items.iter().enumerate().flat_map(move |(at, first)| {
        items[at + 1..].iter().take(MAX_DISTANCE).map(move |second| (*first, *second))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sorts two callees of which the second in the source started first. `rank` is 1 if that was in one call.
    fn sorted(rank: u32, in_source: [Vec<usize>; 2]) -> Vec<usize> {
        let mut order = CallOrder::default();
        order.pairs.insert([FirstCall { context: 1, rank: 0 }, FirstCall { context: 0, rank }], 1);
        order.sort(&[Some(0), Some(1)], &in_source, None)
    }

    #[test]
    fn a_source_orders_the_branches_of_a_retry_but_not_the_steps_of_a_call() {
        assert_eq!(sorted(0, [vec![10], vec![20]]), [0, 1]);
        assert_eq!(sorted(0, [vec![], vec![]]), [1, 0]);
        assert_eq!(sorted(1, [vec![10], vec![20]]), [1, 0]);
    }
}
