//! A queue that gives up the oldest item of its most numerous class, so that a flood displaces only its own kind.
//!
//! This is longest queue drop (Suter et al., "Design Considerations for Supporting TCP with Per-flow Queueing",
//! 1998), applied at each level of a [`TraceClass`]. Of equally long queues, the least recently used one loses.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use foldhash::HashMap;

use crate::recorder::rules::class::{LEVELS, TraceClass};

/// A class at one level, as its level and its hash.
type Node = (usize, u64);

/// The parent of the coarsest classes.
const TOP: Node = (0, 0);

/// The order of eviction among the classes of one parent: the greatest goes first.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    length: usize,
    newest: Reverse<u64>,
}

/// Items with a class, and with a unique number that grows with time.
#[derive(Clone)]
pub(super) struct FairQueue<T> {
    /// The items by their finest class and their number.
    items: BTreeMap<(u64, u64), (TraceClass, T)>,
    ranks: HashMap<Node, Rank>,
    /// The hash of each class, by its parent and its rank.
    children: BTreeSet<(Node, Rank, u64)>,
}

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        FairQueue { items: BTreeMap::new(), ranks: HashMap::default(), children: BTreeSet::new() }
    }
}

impl<T> FairQueue<T> {
    pub(super) fn push(&mut self, class: TraceClass, number: u64, item: T) {
        self.items.insert((class.0[LEVELS - 1], number), (class, item));
        self.update_ranks(class, |rank| Rank { length: rank.length + 1, newest: Reverse(number) });
    }

    /// Removes the oldest item of the most numerous class.
    pub(super) fn pop(&mut self) -> Option<T> {
        let mut node = TOP;
        for level in 1..=LEVELS {
            let last = (node, Rank { length: usize::MAX, newest: Reverse(0) }, u64::MAX);
            let (_, _, longest) = self.children.range(..=last).next_back()?;
            node = (level, *longest);
        }

        let (oldest, _) = self.items.range((node.1, 0)..).next()?;
        self.remove(*oldest)
    }

    /// Removes one item that `matches`.
    pub(super) fn remove_if(&mut self, matches: impl Fn(&T) -> bool) -> Option<T> {
        let (key, _) = self.items.iter().find(|(_, (_, item))| matches(item))?;
        self.remove(*key)
    }

    pub(super) fn len(&self) -> usize {
        self.items.len()
    }

    /// Iterates over the items, in no particular order.
    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.items.values().map(|(_, item)| item)
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.items.values_mut().map(|(_, item)| item)
    }

    fn remove(&mut self, key: (u64, u64)) -> Option<T> {
        let (class, item) = self.items.remove(&key)?;
        self.update_ranks(class, |rank| Rank { length: rank.length.saturating_sub(1), ..rank });
        Some(item)
    }

    /// Changes the rank of a class at each level, and forgets the levels that become empty.
    fn update_ranks(&mut self, class: TraceClass, change: impl Fn(Rank) -> Rank) {
        let mut parent = TOP;
        for node in (1..).zip(class.0) {
            let old = self.ranks.remove(&node).unwrap_or_default();
            self.children.remove(&(parent, old, node.1));

            let new = change(old);
            if new.length > 0 {
                self.ranks.insert(node, new);
                self.children.insert((parent, new, node.1));
            }
            parent = node;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_class_of_each_level_loses_its_oldest_item() {
        let classes = [[1, 10, 100], [2, 20, 200], [2, 21, 210], [2, 21, 211], [2, 21, 211]];
        let mut queue = FairQueue::default();
        for (number, class) in (0..).zip(classes) {
            queue.push(TraceClass(class), number, number);
        }

        assert_eq!(Vec::from_iter(std::iter::from_fn(|| queue.pop())), [3, 2, 1, 0, 4]);
        assert!(queue.ranks.is_empty() && queue.children.is_empty());
    }
}
