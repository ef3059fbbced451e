//! Finds the order in which the callees of a context start.
//!
//! Mean start times would depend on which requests were slow, and mean positions on which optional steps
//! they took. So each pair of successive callees votes, and a topological sort (Kahn, 1962) follows the
//! majorities. What the votes leave open, such as the order of two branches, is decided by a source, or else
//! by the mean positions.

use std::collections::BTreeSet;

use foldhash::HashMap;

use super::{Context, ContextId};

/// The first calls of each context, request by request.
#[derive(Clone, Default)]
pub(crate) struct CallOrder {
    /// How often the first of two contexts came directly before the second.
    votes: HashMap<(ContextId, ContextId), u64>,
    /// By context.
    positions: Vec<Positions>,
    /// The contexts of the current request.
    current: Vec<ContextId>,
}

#[derive(Clone, Copy, Default)]
struct Positions {
    sum: u64,
    count: u64,
    /// The first start in the current request, in nanoseconds since the Unix epoch.
    start_ns: Option<u64>,
}

impl CallOrder {
    /// Adds a call of the current request.
    pub(super) fn add(&mut self, id: ContextId, start_ns: u64) {
        if self.positions.len() <= id {
            self.positions.resize(id + 1, Positions::default());
        }

        let first_ns = self.positions[id].start_ns.get_or_insert_with(|| {
            self.current.push(id);
            start_ns
        });
        *first_ns = start_ns.min(*first_ns);
    }

    /// Makes room for a new first context.
    pub(super) fn shift(&mut self) {
        self.positions.insert(0, Positions::default());
        self.votes =
            self.votes.iter().map(|((one, next), count)| ((one + 1, next + 1), *count)).collect();
    }

    /// Ends a request, and counts its votes.
    pub(super) fn end_request(&mut self, contexts: &[Context]) {
        let CallOrder { votes, positions, current } = self;
        current.sort_by_cached_key(|id| (contexts[*id].caller, positions[*id].start_ns));

        for callees in
            current.chunk_by(|one, other| contexts[*one].caller == contexts[*other].caller)
        {
            for (position, id) in (0..).zip(callees) {
                let Positions { sum, count, .. } = positions[*id];
                positions[*id] =
                    Positions { sum: sum + position, count: count + 1, start_ns: None };
            }
            for pair in callees.windows(2) {
                *votes.entry((pair[0], pair[1])).or_default() += 1;
            }
        }
        current.clear();
    }

    /// Returns the calls in their order, each of which merges some contexts. `calls` has the call of
    /// each context that has a place among its siblings, and `in_source` the position of each call, if any.
    pub(crate) fn sort(&self, calls: &[Option<usize>], in_source: &[Vec<usize>]) -> Vec<usize> {
        let count = in_source.len();
        let mut votes: HashMap<(usize, usize), u64> = HashMap::default();
        for ((first, second), own) in &self.votes {
            if let Some(pair) = calls[*first].zip(calls[*second]) {
                *votes.entry(pair).or_default() += own;
            }
        }

        let mut later = vec![Vec::new(); count];
        let mut earlier = vec![0_usize; count];
        for (&(first, second), own) in &votes {
            if *own > votes.get(&(second, first)).copied().unwrap_or(0) {
                later[first].push(second);
                earlier[second] += 1;
            }
        }

        // Calls without a predecessor come first. In a cycle of votes there is none, and the lowest
        // position breaks it.
        let positions = self.mean_positions(calls, count);

        // An event has no line, so it stands with the first call that follows it.
        let source_position = |id: usize| {
            let next = later[id].iter().map(|next| &in_source[*next]).filter(|it| !it.is_empty());
            next.min().filter(|_| in_source[id].is_empty()).unwrap_or(&in_source[id])
        };
        let in_source = Vec::from_iter((0..count).map(source_position));
        let key =
            |id: usize, earlier: &[usize]| (earlier[id] > 0, in_source[id], positions[id], id);
        let mut waiting: BTreeSet<_> = (0..count).map(|id| key(id, &earlier)).collect();

        let mut order = Vec::with_capacity(count);
        while let Some((.., id)) = waiting.pop_first() {
            order.push(id);
            for next in &later[id] {
                let is_waiting = waiting.remove(&key(*next, &earlier));
                earlier[*next] -= 1;
                if is_waiting {
                    waiting.insert(key(*next, &earlier));
                }
            }
        }
        order
    }

    /// Returns the mean position of each call among those of its caller, in thousandths.
    fn mean_positions(&self, calls: &[Option<usize>], count: usize) -> Vec<u128> {
        let mut totals = vec![Positions::default(); count];
        for (call, own) in calls.iter().zip(&self.positions) {
            if let Some(total) = call.map(|call| &mut totals[call]) {
                total.sum += own.sum;
                total.count += own.count;
            }
        }

        let mean =
            |total: Positions| u128::from(total.sum) * 1_000 / u128::from(total.count.max(1));
        totals.into_iter().map(mean).collect()
    }
}
