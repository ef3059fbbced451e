//! Bounds on the offset between two clocks, derived from message timestamps.
//!
//! A message cannot be received before it is sent. So for a message from a to b, the clock of b is
//! ahead by at most the receive time (on b's clock) minus the send time (on a's). Messages in the
//! other direction give a lower bound. This is Cristian's argument ("Probabilistic clock
//! synchronization", 1989), as used by NTP, applied to all messages at once: the tightest bound in
//! each direction wins. Bounds propagate through other nodes by shortest paths, and a negative
//! cycle is a contradiction.

use std::collections::BTreeMap;

/// Sentinel for "unbounded", small enough that sums do not overflow.
const NONE: i64 = i64::MAX / 4;
/// Tolerance in nanoseconds: each timestamp may have been truncated to microseconds.
pub(super) const RESOLUTION_NS: i64 = 1_000;

/// The possible offsets of one node's clock from another's, in nanoseconds. Positive means ahead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interval {
    /// The lower bound, if any message provides one.
    pub at_least_ns: Option<i64>,
    /// The upper bound, if any message provides one.
    pub at_most_ns: Option<i64>,
    /// The number of messages between the two nodes.
    pub messages: u64,
}

/// Upper bounds on `clock of to - clock of from`, by `(from, to)`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Bounds {
    most: BTreeMap<(usize, usize), (i64, u64)>,
}

impl Bounds {
    /// Records a message from `from` to `to` with an apparent latency of `ns` nanoseconds.
    pub(crate) fn message(&mut self, from: usize, to: usize, ns: i64) {
        let (most, messages) = self.most.entry((from, to)).or_insert((NONE, 0));
        *most = (*most).min(ns.saturating_add(RESOLUTION_NS).clamp(-NONE, NONE));
        *messages += 1;
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.most.is_empty()
    }

    /// Returns every pair of nodes that has a bound, with the lower index first.
    pub(crate) fn pairs(&self) -> Vec<(usize, usize)> {
        let ordered = self.most.keys().map(|(from, to)| (*from.min(to), *from.max(to)));
        let mut pairs: Vec<_> = ordered.collect();
        pairs.sort();
        pairs.dedup();
        pairs
    }

    /// Returns the offset of `node` from `against`, using only direct messages between them.
    pub(crate) fn between(&self, node: usize, against: usize) -> Interval {
        let most = self.most.get(&(against, node));
        let least = self.most.get(&(node, against));
        Interval {
            at_least_ns: least.map(|(ns, _)| -ns),
            at_most_ns: most.map(|(ns, _)| *ns),
            messages: most.map_or(0, |bound| bound.1) + least.map_or(0, |bound| bound.1),
        }
    }

    /// Merges in the bounds of `newer`. If that makes a pair inconsistent while `newer` alone is
    /// consistent, its offset has changed and it keeps only the newer bounds. Returns those pairs.
    pub(crate) fn merge(&mut self, newer: &Bounds) -> Vec<(usize, usize)> {
        for (pair, (most, messages)) in &newer.most {
            let mine = self.most.entry(*pair).or_insert((NONE, 0));
            *mine = (mine.0.min(*most), mine.1 + messages);
        }
        let mut moved = Vec::new();
        for (a, b) in self.pairs() {
            if !self.between(b, a).is_possible() && newer.between(b, a).is_possible() {
                for pair in [(a, b), (b, a)] {
                    self.most.remove(&pair);
                    if let Some(bound) = newer.most.get(&pair) {
                        self.most.insert(pair, *bound);
                    }
                }
                moved.push((a, b));
            }
        }
        moved
    }

    /// Returns these bounds, substituting those of `lenient` for each pair where `lenient` allows a
    /// zero offset, or where only `lenient` is consistent.
    pub(crate) fn or_lenient(&self, lenient: &Bounds) -> Bounds {
        let mut used = self.clone();
        for (a, b) in self.pairs() {
            let known = lenient.between(b, a);
            let may_agree = known.at_least_ns.is_none_or(|ns| ns <= 0)
                && known.at_most_ns.is_none_or(|ns| ns >= 0);
            let is_better = !self.between(b, a).is_possible() && known.is_possible();
            for pair in [(a, b), (b, a)] {
                if (may_agree || is_better)
                    && let Some(bound) = lenient.most.get(&pair)
                {
                    used.most.insert(pair, *bound);
                }
            }
        }
        used
    }

    /// Returns these bounds, in which a request takes no time wherever the `strict` bound of its
    /// response was given up and a correction is needed. The midpoint would invent a transit time.
    pub(crate) fn without_unmeasured_transit(&self, strict: &Bounds) -> Bounds {
        let mut pinned = self.clone();
        for (&(from, to), &(request_ns, _)) in &self.most {
            let is_measured = |pair| self.most.get(&pair) == strict.most.get(&pair);
            let needs_correction = self.between(to, from).estimate_ns() != 0;
            if needs_correction && is_measured((from, to)) && !is_measured((to, from)) {
                pinned.message(to, from, -request_ns);
            }
        }
        pinned
    }

    /// Returns a clock offset in nanoseconds for each of `nodes` nodes, such that no message
    /// arrives before it was sent. Ignores the pairs in `without` and prefers an offset of zero.
    /// Returns `None` if the bounds are inconsistent.
    pub(crate) fn offsets(&self, nodes: usize, without: &[(usize, usize)]) -> Option<Vec<i64>> {
        let mut most = vec![vec![NONE; nodes]; nodes];
        for ((from, to), (ns, _)) in &self.most {
            let is_used = !without.contains(&(*from.min(to), *from.max(to)));
            if let (true, Some(cell)) =
                (is_used, most.get_mut(*from).and_then(|row| row.get_mut(*to)))
            {
                *cell = *ns;
            }
        }
        // All-pairs shortest paths (Floyd-Warshall).
        for through in 0..nodes {
            let onward = most[through].clone();
            for row in &mut most {
                let first = row[through];
                if first == NONE {
                    continue;
                }
                for (cell, second) in row.iter_mut().zip(&onward) {
                    if *second != NONE {
                        *cell = (*cell).min((first + second).max(-NONE));
                    }
                }
            }
        }
        if (0..nodes).any(|node| most[node][node] < 0) {
            return None;
        }
        // Given the shortest paths, any choice within the bounds extends to a full solution.
        let mut offsets: Vec<i64> = Vec::with_capacity(nodes);
        for (node, onward) in most.iter().enumerate() {
            let (mut least, mut at_most) = (-NONE, NONE);
            for ((other, offset), back) in most.iter().zip(&offsets).zip(onward) {
                let there = other[node];
                at_most = if there == NONE { at_most } else { at_most.min(offset + there) };
                least = if *back == NONE { least } else { least.max(offset - back) };
            }
            offsets.push(choose(least, at_most));
        }
        Some(offsets)
    }
}

/// Chooses an offset in nanoseconds: zero if the bounds allow it, the midpoint if both exist, and
/// otherwise the smallest sufficient correction, excluding the truncation tolerance.
fn choose(least: i64, most: i64) -> i64 {
    if least <= 0 && most >= 0 {
        return 0;
    }
    match (least == -NONE, most == NONE) {
        (false, false) => least + (most - least) / 2,
        (true, _) => most - RESOLUTION_NS,
        (false, true) => least + RESOLUTION_NS,
    }
}

impl Interval {
    /// Returns the offset to correct by, in nanoseconds.
    pub(super) fn estimate_ns(&self) -> i64 {
        choose(self.at_least_ns.unwrap_or(-NONE), self.at_most_ns.unwrap_or(NONE))
    }

    /// Whether the interval is non-empty.
    pub fn is_possible(&self) -> bool {
        match (self.at_least_ns, self.at_most_ns) {
            (Some(least), Some(most)) => least <= most,
            _ => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bounds(messages: &[(usize, usize, i64)]) -> Bounds {
        let mut bounds = Bounds::default();
        messages.iter().for_each(|(from, to, ns)| bounds.message(*from, *to, *ns));
        bounds
    }

    #[test]
    fn messages_in_both_directions_bound_the_offset() {
        // Node 1 is 5 ms ahead; messages take 0.1 to 1 ms.
        let found =
            bounds(&[(0, 1, 5_100_000), (0, 1, 6_000_000), (1, 0, -4_200_000), (1, 0, -4_800_000)]);
        let interval = found.between(1, 0);
        let expected = (Some(4_799_000), Some(5_101_000));
        assert_eq!((interval.at_least_ns, interval.at_most_ns), expected);
        assert_eq!(found.offsets(2, &[]), Some(vec![0, 4_950_000]));
    }

    #[test]
    fn zero_offset_is_preferred() {
        let found = bounds(&[(0, 1, 300_000), (1, 0, 20_000)]);
        assert_eq!(found.offsets(2, &[]), Some(vec![0, 0]));
    }

    #[test]
    fn one_sided_bound_gives_the_smallest_correction() {
        assert_eq!(bounds(&[(0, 1, -50_000)]).offsets(2, &[]), Some(vec![0, -50_000]));
        assert_eq!(bounds(&[(1, 0, -50_000)]).offsets(2, &[]), Some(vec![0, 50_000]));
    }

    #[test]
    fn bounds_propagate_through_a_third_node() {
        let found =
            bounds(&[(0, 1, 9_000_000), (1, 0, -7_000_000), (1, 2, -7_000_000), (2, 1, 8_000_000)]);
        let offsets = found.offsets(3, &[]).unwrap();
        assert_eq!(offsets[1], 8_000_000);
        assert!((-8_001_000..=-6_999_000).contains(&(offsets[2] - offsets[1])), "{offsets:?}");
    }

    #[test]
    fn contradictions_are_detected_in_pairs_and_cycles() {
        let two = bounds(&[(0, 1, -5_000_000), (1, 0, -5_000_000)]);
        assert!(!two.between(0, 1).is_possible());
        assert_eq!(two.offsets(2, &[]), None);
        assert_eq!(two.offsets(2, &[(0, 1)]), Some(vec![0, 0]));
        let three = bounds(&[(0, 1, -5_000_000), (1, 2, -5_000_000), (2, 0, -5_000_000)]);
        assert_eq!(three.offsets(3, &[]), None);
    }

    #[test]
    fn changed_offset_keeps_the_newer_bounds() {
        let mut all = bounds(&[(0, 1, 5_100_000), (1, 0, -4_800_000), (0, 2, 7)]);
        let newer = bounds(&[(0, 1, 100_000), (1, 0, 100_000)]);
        assert_eq!(all.merge(&newer), [(0, 1)]);
        assert_eq!(all.offsets(3, &[]), Some(vec![0, 0, 0]));
        assert_eq!(all.merge(&newer), []);
        assert_eq!(all.between(1, 0).messages, 4);
    }

    #[test]
    fn extreme_times_do_not_overflow() {
        let found = bounds(&[(0, 1, i64::MAX), (1, 0, i64::MIN), (1, 2, i64::MIN), (2, 0, 0)]);

        // The latencies are clamped, and the cycle 1 -> 2 -> 0 -> 1 has no bound on its last message.
        let between = found.between(0, 1);
        assert_eq!((between.at_least_ns, between.at_most_ns), (Some(-NONE), Some(-NONE)));
        assert_eq!(found.offsets(3, &[]).map(|offsets| offsets.len()), Some(3));
    }
}
