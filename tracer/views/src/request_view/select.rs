//! Selects the nodes of a call tree that get rows.
//!
//! The nodes with the most critical-path time come first, with their ancestors, however deep they are.
//! If those are too many, the middle of each long chain is skipped. Any rows that remain go to the
//! largest subtrees.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::TreeOptions;
use super::nodes::SpanTreeNode;

/// Most nodes that must be shown: with a parent and a skipped chain each, they fill a default tree.
const MAX_ESSENTIAL: usize = 5;
/// A node must be shown from 1/N of the request.
const ESSENTIAL_DIVISOR: u64 = 20;

/// The state of each node.
pub(super) struct SpanTreeSelection {
    pub(super) is_shown: Vec<bool>,
    /// Whether it leads to a shown node, but shares one row with the rest of its chain.
    pub(super) is_skipped: Vec<bool>,
}

impl SpanTreeSelection {
    /// Selects among nodes in which parents come first. Subtrees below `least_ns` nanoseconds need a
    /// failure for a row. The node `required` is shown.
    pub(super) fn new(
        nodes: &[SpanTreeNode<'_>],
        options: TreeOptions,
        least_ns: u64,
        required: Option<usize>,
    ) -> SpanTreeSelection {
        let mut selection = SpanTreeSelection {
            is_shown: vec![false; nodes.len()],
            is_skipped: vec![false; nodes.len()],
        };
        if nodes.is_empty() {
            return selection;
        }

        let mut essential = essential(nodes, options.duration_ns);
        essential.extend(required);
        for mut at in essential.iter().copied() {
            while !std::mem::replace(&mut selection.is_shown[at], true) {
                at = nodes[at].parent;
            }
        }

        let rows = selection.skip_chains(nodes, &essential, options.max_rows);
        selection.add_largest(nodes, options.max_rows.saturating_sub(rows), least_ns);
        selection
    }

    /// Skips nodes until the shown ones fit `max_rows`, the longest chain first. Returns the number of rows.
    fn skip_chains(
        &mut self,
        nodes: &[SpanTreeNode<'_>],
        essential: &[usize],
        max_rows: usize,
    ) -> usize {
        let mut rows = self.is_shown.iter().filter(|is_shown| **is_shown).count();
        let mut chains = self.chains(nodes, essential);
        chains.sort_by_key(|chain| Reverse(chain.len()));

        // The skipped part of a chain still takes one row.
        for chain in chains {
            let length = chain.len().min(rows.saturating_sub(max_rows) + 1);
            if length < 2 {
                break;
            }
            for at in &chain[(chain.len() - length) / 2..][..length] {
                self.is_skipped[*at] = true;
            }
            rows -= length - 1;
        }
        rows
    }

    /// Returns the runs of shown nodes that only lead to one other. The parent of an essential node is in none.
    fn chains(&self, nodes: &[SpanTreeNode<'_>], essential: &[usize]) -> Vec<Vec<usize>> {
        let mut chains: Vec<Vec<usize>> = Vec::new();

        for at in (1..nodes.len()).filter(|at| self.is_shown[*at] && !essential.contains(at)) {
            let mut shown = nodes[at].children.iter().filter(|child| self.is_shown[**child]);
            if shown.next().is_none_or(|child| essential.contains(child)) || shown.next().is_some()
            {
                continue;
            }
            match chains.iter_mut().find(|chain| chain.last() == Some(&nodes[at].parent)) {
                Some(chain) => chain.push(at),
                None => chains.push(vec![at]),
            }
        }
        chains
    }

    /// Shows up to `rows` more nodes below the shown ones, the largest subtree first.
    fn add_largest(&mut self, nodes: &[SpanTreeNode<'_>], rows: usize, least_ns: u64) {
        let subtrees = subtrees(nodes);
        let mut open = BinaryHeap::new();
        let offer = |parent: usize, is_shown: &[bool], open: &mut BinaryHeap<_>| {
            for child in nodes[parent].children.iter().copied().filter(|child| !is_shown[*child]) {
                let Subtree { critical_ns, longest_ns, has_failure } = subtrees[child];
                if critical_ns.max(longest_ns) >= least_ns || has_failure {
                    open.push((critical_ns, longest_ns, Reverse(child)));
                }
            }
        };

        for at in (0..nodes.len()).filter(|at| self.is_shown[*at] && !self.is_skipped[*at]) {
            offer(at, &self.is_shown, &mut open);
        }
        for _ in 0..rows {
            let Some((.., Reverse(at))) = open.pop() else { break };
            self.is_shown[at] = true;
            offer(at, &self.is_shown, &mut open);
        }
    }
}

/// Returns the root, the nodes with much time of their own, and the deepest failure of a failed request.
fn essential(nodes: &[SpanTreeNode<'_>], duration_ns: u64) -> Vec<usize> {
    let own_ns = |at: usize| nodes[at].critical_ns + nodes[at].paused_ns;
    let mut large: Vec<usize> =
        (1..nodes.len()).filter(|at| own_ns(*at) > duration_ns / ESSENTIAL_DIVISOR).collect();
    large.sort_by_key(|at| Reverse(own_ns(*at)));
    large.truncate(MAX_ESSENTIAL);

    large.push(0);
    if nodes[0].failed > 0 {
        large.extend(nodes.iter().rposition(|node| node.failed > 0));
    }
    large
}

/// Figures of a node and its descendants.
#[derive(Clone, Copy)]
struct Subtree {
    /// Their critical-path time, in nanoseconds.
    critical_ns: u64,
    /// The largest total among them, in nanoseconds. Async work is longer than its parent.
    longest_ns: u64,
    has_failure: bool,
}

fn subtrees(nodes: &[SpanTreeNode<'_>]) -> Vec<Subtree> {
    let own = nodes.iter().map(|node| Subtree {
        critical_ns: node.critical_ns + node.paused_ns,
        longest_ns: node.total_ns,
        has_failure: node.failed > 0,
    });
    let mut subtrees: Vec<Subtree> = own.collect();

    for at in (1..nodes.len()).rev() {
        let (child, parent) = (subtrees[at], &mut subtrees[nodes[at].parent]);
        parent.critical_ns += child.critical_ns;
        parent.longest_ns = parent.longest_ns.max(child.longest_ns);
        parent.has_failure |= child.has_failure;
    }
    subtrees
}
