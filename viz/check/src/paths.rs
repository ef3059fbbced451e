//! Follows the edges of a chart through the nodes that are no steps, such as decisions and prose.

use std::collections::BTreeSet;

use super::model::{Meaning, WrittenChart, WrittenEdge};

/// The visible edges of a chart, by node.
pub(super) struct Paths<'c> {
    edges: &'c [WrittenEdge],
    /// For each node: the indices of the edges that leave it, each with its other end.
    leaving: Vec<Vec<(usize, usize)>>,
}

/// An edge that a walk has taken.
#[derive(Clone, Copy)]
pub(super) struct Leg {
    pub(super) edge: usize,
    pub(super) from: usize,
    pub(super) to: usize,
}

impl<'c> Paths<'c> {
    pub(super) fn new(chart: &'c WrittenChart) -> Paths<'c> {
        let mut leaving = vec![Vec::new(); chart.nodes.len()];
        for (index, edge) in chart.edges.iter().enumerate() {
            if edge.meaning != Meaning::Invisible {
                leaving[edge.from].push((index, edge.to));
            }
            if edge.meaning == Meaning::Undirected {
                leaving[edge.to].push((index, edge.from));
            }
        }
        Paths { edges: &chart.edges, leaving }
    }

    /// Returns the edges that a walk from `start` takes, if it goes on only behind the nodes that `passes`.
    pub(super) fn walk(
        &self,
        start: usize,
        takes: impl Fn(&WrittenEdge) -> bool,
        passes: impl Fn(usize) -> bool,
    ) -> Vec<Leg> {
        let (mut legs, mut pending) = (Vec::new(), vec![start]);
        let mut seen = BTreeSet::from([start]);

        while let Some(from) = pending.pop() {
            for &(edge, to) in &self.leaving[from] {
                if !takes(&self.edges[edge]) {
                    continue;
                }
                legs.push(Leg { edge, from, to });
                if passes(to) && seen.insert(to) {
                    pending.push(to);
                }
            }
        }
        legs
    }

    /// Returns the nodes that such a walk reaches over any edges.
    pub(super) fn reached(&self, start: usize, passes: impl Fn(usize) -> bool) -> BTreeSet<usize> {
        self.walk(start, |_| true, passes).into_iter().map(|leg| leg.to).collect()
    }
}

/// Returns the edges of a walk from `start` that lie on a way to one of `goals`, which it has not passed.
pub(super) fn edges_towards(legs: &[Leg], start: usize, goals: &BTreeSet<usize>) -> Vec<usize> {
    let mut by_head = legs.to_vec();
    by_head.sort_unstable_by_key(|leg| leg.to);

    let (mut edges, mut seen) = (Vec::new(), goals.clone());
    let mut pending = Vec::from_iter(goals.iter().copied());
    while let Some(node) = pending.pop() {
        let first = by_head.partition_point(|leg| leg.to < node);
        for leg in by_head[first..].iter().take_while(|leg| leg.to == node) {
            edges.push(leg.edge);
            if leg.from != start && seen.insert(leg.from) {
                pending.push(leg.from);
            }
        }
    }
    edges
}
