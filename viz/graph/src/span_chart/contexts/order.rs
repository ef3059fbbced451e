//! Finds the order in which the callees of a context start.
//!
//! Mean start times would depend on which requests were slow, and mean positions on which optional steps
//! they took. So each pair of successive callees votes, and a topological sort (Kahn, 1962) follows the
//! majorities. Mean positions only decide what the votes leave open.

use std::collections::BTreeSet;

use foldhash::HashMap;
use raftlens_model::sorting::Order as _;

use super::{Context, ContextId};

/// The first calls of each context, request by request.
#[derive(Default)]
pub(super) struct CallOrder {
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

    /// Ends a request, and counts its votes.
    pub(super) fn end_request(&mut self, contexts: &[Context]) {
        let CallOrder { votes, positions, current } = self;
        current.order_by_key(|id| (contexts[*id].caller, positions[*id].start_ns));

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

    /// Returns the callees of each context in their order.
    pub(super) fn sort(&self, contexts: &[Context]) -> Vec<Vec<ContextId>> {
        let mut later = vec![Vec::new(); contexts.len()];
        let mut earlier = vec![0_usize; contexts.len()];
        for (&(first, second), votes) in &self.votes {
            if *votes > self.votes.get(&(second, first)).copied().unwrap_or(0) {
                later[first].push(second);
                earlier[second] += 1;
            }
        }

        // Contexts without a predecessor come first. In a cycle of votes there is none, and the lowest
        // position breaks it.
        let key = |id: ContextId, earlier: &[usize]| (earlier[id] > 0, self.mean_position(id), id);
        let mut waiting: BTreeSet<_> = (0..contexts.len()).map(|id| key(id, &earlier)).collect();

        let mut callees = vec![Vec::new(); contexts.len()];
        while let Some((.., id)) = waiting.pop_first() {
            if let Some(caller) = contexts[id].caller {
                callees[caller].push(id);
            }
            for next in &later[id] {
                let is_waiting = waiting.remove(&key(*next, &earlier));
                earlier[*next] -= 1;
                if is_waiting {
                    waiting.insert(key(*next, &earlier));
                }
            }
        }
        callees
    }

    /// Returns the mean position of a context among the callees of its caller, in thousandths.
    fn mean_position(&self, id: ContextId) -> u128 {
        let Positions { sum, count, .. } = self.positions.get(id).copied().unwrap_or_default();
        (u128::from(sum) * 1_000).checked_div(count.into()).unwrap_or(0)
    }
}
