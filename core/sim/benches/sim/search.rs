//! The baseline for the history checker: the backtracking search of Wing and Gong with Lowe's
//! memoization. It works for any object type but can take exponential time.

// The hash sets are never iterated, so their order cannot affect the result.
#![allow(clippy::disallowed_types)]

use std::collections::{BTreeMap, HashSet};

use raftlens_store_sim::history::{History, Op, OpKind};

/// Whether each key of the history behaves like one register.
pub(crate) fn is_linearizable(history: &History) -> bool {
    let mut keys: BTreeMap<&[u8], Vec<&Op>> = BTreeMap::new();
    for op in &history.ops {
        if op.is_write() || op.returned_ns.is_some() {
            keys.entry(&op.key).or_default().push(op);
        }
    }
    keys.values().all(|ops| Search::new(ops).run())
}

/// An invocation or return in the list of remaining events.
#[derive(Clone, Copy)]
struct Event {
    op: usize,
    is_call: bool,
    previous: usize,
    next: usize,
}

struct Search<'a> {
    ops: &'a [&'a Op],
    /// Sorted by time. The first is a sentinel.
    events: Vec<Event>,
    /// The position in `events` of each operation's return.
    returns: Vec<usize>,
    done: Vec<u64>,
    value: Option<&'a [u8]>,
    must: usize,
}

impl<'a> Search<'a> {
    fn new(ops: &'a [&'a Op]) -> Self {
        let mut moments: Vec<(u64, bool, usize)> = Vec::with_capacity(2 * ops.len());
        for (index, op) in ops.iter().enumerate() {
            // Equal timestamps imply no order, so invocations sort before returns.
            moments.push((op.invoked_ns, false, index));
            moments.push((op.returned_ns.unwrap_or(u64::MAX), true, index));
        }
        moments.sort_unstable();
        let end = moments.len() + 1;
        let mut events = vec![Event { op: 0, is_call: false, previous: 0, next: 1 }];
        let mut returns = vec![0; ops.len()];
        for (number, (_, is_return, op)) in moments.into_iter().enumerate() {
            let index = number + 1;
            if is_return {
                returns[op] = index;
            }
            events.push(Event { op, is_call: !is_return, previous: index - 1, next: index + 1 });
        }
        events.push(Event { op: 0, is_call: false, previous: end - 1, next: end });
        let must = ops.iter().filter(|op| op.returned_ns.is_some()).count();
        let done = vec![0; ops.len().div_ceil(64)];
        Search { ops, events, returns, done, value: None, must }
    }

    /// Unlinks an event, which keeps its neighbours for relinking.
    fn unlink(&mut self, index: usize) {
        let Event { previous, next, .. } = self.events[index];
        self.events[previous].next = next;
        self.events[next].previous = previous;
    }

    fn relink(&mut self, index: usize) {
        let Event { previous, next, .. } = self.events[index];
        self.events[previous].next = index;
        self.events[next].previous = index;
    }

    fn run(mut self) -> bool {
        let mut tried: HashSet<(Vec<u64>, Option<&[u8]>)> = HashSet::new();
        // The linearized operations, each with the previous value.
        let mut order: Vec<(usize, Option<&[u8]>)> = Vec::new();
        let mut left = self.must;
        let mut index = self.events[0].next;
        let end = self.events.len() - 1;
        while left > 0 {
            let Event { op, is_call, next, .. } = self.events[index];
            let is_candidate = index != end && is_call;
            if is_candidate && let Some(after) = self.apply(op) {
                self.done[op / 64] |= 1 << (op % 64);
                if tried.insert((self.done.clone(), after)) {
                    order.push((index, self.value));
                    self.value = after;
                    left -= usize::from(self.ops[op].returned_ns.is_some());
                    self.unlink(index);
                    self.unlink(self.returns[op]);
                    index = self.events[0].next;
                    continue;
                }
                self.done[op / 64] &= !(1 << (op % 64));
            }
            if is_candidate {
                index = next;
                continue;
            }
            // An operation returned before it was linearized: backtrack.
            let Some((chosen, before)) = order.pop() else { return false };
            let op = self.events[chosen].op;
            self.relink(self.returns[op]);
            self.relink(chosen);
            self.value = before;
            left += usize::from(self.ops[op].returned_ns.is_some());
            self.done[op / 64] &= !(1 << (op % 64));
            index = self.events[chosen].next;
        }
        true
    }

    /// The register's value after an operation; `None` if it cannot be linearized now.
    fn apply(&self, op: usize) -> Option<Option<&'a [u8]>> {
        match &self.ops[op].kind {
            OpKind::Write(new) => Some(Some(new)),
            OpKind::Read(seen) => (seen.as_deref() == self.value).then_some(self.value),
        }
    }
}
