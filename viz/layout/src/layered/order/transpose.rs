//! Adjacent-exchange (transpose) heuristic: swaps neighbours in a rank while that reduces
//! crossings.
//!
//! Used by `order` after each sweep. It swaps two items of one cluster, or an item and an adjacent
//! cluster. It never swaps two clusters, because their order must agree across all their ranks.

use std::rc::Rc;

use crate::layered::component::Component;
use crate::layered::layers::Layers;
use crate::layered::order::crossings::{CUT_COST, RankGaps};

/// Rounds over all ranks.
const ROUNDS: usize = 10;

/// Adjacent-swap state for one component.
pub(crate) struct Transposer<'a> {
    net: &'a Component,
    gaps: Rc<RankGaps>,
    work: u64,
    min_gain: i64,
    scratch: [Vec<u32>; 2],
}

/// A run of neighbours in a rank that moves as one.
#[derive(Clone, Copy)]
struct TransposeRun {
    from: usize,
    to: usize,
    cluster: Option<usize>,
}

impl<'a> Transposer<'a> {
    pub(crate) fn new(component: &'a Component, gaps: &Rc<RankGaps>) -> Self {
        let near = [Vec::new(), Vec::new()];
        Transposer { net: component, gaps: Rc::clone(gaps), work: 0, min_gain: 1, scratch: near }
    }

    /// Swaps until convergence or until `limit` is exhausted; returns the work done.
    ///
    /// With `swaps_ties`, all zero-cost swaps are made first, which may enable further ones.
    pub(crate) fn run(
        &mut self,
        layers: &mut Layers,
        positions: &mut [u32],
        (limit, swaps_ties): (u64, bool),
    ) -> u64 {
        self.min_gain = if swaps_ties { 0 } else { 1 };
        self.work = 0;
        let count = layers.ranks.len();
        let mut is_due = vec![true; count];
        for _ in 0..ROUNDS {
            let mut has_changed = false;
            for rank in 0..count {
                let is_due_now = std::mem::take(&mut is_due[rank]);
                if !(is_due_now || self.min_gain == 0) || self.work > limit {
                    continue;
                }
                if self.transpose_rank(layers, positions, rank) {
                    has_changed = true;
                    let near = rank.saturating_sub(1)..(rank + 2).min(count);
                    near.for_each(|near| is_due[near] = true);
                }
            }
            if !has_changed && self.min_gain == 1 {
                break;
            }
            self.min_gain = 1;
        }
        self.work
    }

    /// One pass over one rank.
    fn transpose_rank(&mut self, layers: &mut Layers, positions: &mut [u32], rank: usize) -> bool {
        let mut has_changed = false;
        let mut at = 1;
        while at < layers.ranks[rank].len() {
            let Some((a, b)) = self.runs(layers, rank, at) else {
                at += 1;
                continue;
            };
            let gain = self.gain(layers, positions, rank, a, b);
            if gain >= self.min_gain {
                layers.ranks[rank][a.from..b.to].rotate_left(a.to - a.from);
                for position in a.from..b.to {
                    positions[layers.ranks[rank][position] as usize] = position as u32;
                }
                has_changed = true;
            }
            at += 1;
        }
        has_changed
    }

    /// The two runs that meet at `at`, unless both are clusters.
    fn runs(
        &self,
        layers: &Layers,
        rank: usize,
        at: usize,
    ) -> Option<(TransposeRun, TransposeRun)> {
        let items = &layers.ranks[rank];
        let cluster = |position: usize| layers.items[items[position] as usize].cluster;
        let (a, b) = (cluster(at - 1), cluster(at));
        if a == b {
            let run = |from: usize| TransposeRun { from, to: from + 1, cluster: None };
            return Some((run(at - 1), run(at)));
        }
        let shared = self.net.common_ancestor(a, b);
        let inner = |cluster_id: Option<usize>| self.net.child_towards(shared, cluster_id);
        let (a, b) = (inner(a), inner(b));
        match (a, b) {
            (Some(outer), None) => {
                let is_in = |position: &usize| self.net.is_descendant(cluster(*position), outer);
                let from = (0..at).rev().take_while(is_in).last()?;
                let first = TransposeRun { from, to: at, cluster: a };
                Some((first, TransposeRun { from: at, to: at + 1, cluster: None }))
            }
            (None, Some(outer)) => {
                let is_in = |position: &usize| self.net.is_descendant(cluster(*position), outer);
                let end = (at..items.len()).take_while(is_in).last()? + 1;
                let first = TransposeRun { from: at - 1, to: at, cluster: None };
                Some((first, TransposeRun { from: at, to: end, cluster: b }))
            }
            (Some(_), Some(_)) | (None, None) => None,
        }
    }

    /// Returns the gain from swapping `a` and `b`.
    fn gain(
        &mut self,
        layers: &Layers,
        positions: &[u32],
        rank: usize,
        a: TransposeRun,
        b: TransposeRun,
    ) -> i64 {
        let mut gain = 0;
        for first in a.from..a.to {
            for second in b.from..b.to {
                let pair = [layers.ranks[rank][first], layers.ranks[rank][second]];
                gain += self.pair_gain(positions, pair, true);
                gain += self.pair_gain(positions, pair, false);
            }
        }
        match (a.cluster, b.cluster) {
            (Some(cluster), None) => {
                let item = layers.ranks[rank][b.from];
                gain + self.cut_gain(layers, positions, item, cluster, false)
            }
            (None, Some(cluster)) => {
                let item = layers.ranks[rank][a.from];
                gain + self.cut_gain(layers, positions, item, cluster, true)
            }
            (None, None) | (Some(_), Some(_)) => gain,
        }
    }

    /// Returns the crossings of two items' segments on one side, minus those after a swap.
    fn pair_gain(&mut self, positions: &[u32], pair: [u32; 2], is_out: bool) -> i64 {
        let [a, b] = pair.map(|item| self.gaps.neighbours(item, is_out));
        self.work += (a.len() + b.len()) as u64;
        self.gaps.swap_gain(positions, [a, b], &mut self.scratch)
    }

    /// Returns the gain from moving `item` to the other side of `cluster`. A segment avoids a cut if
    /// it stays on one side in all ranks that the cluster spans.
    fn cut_gain(
        &self,
        layers: &Layers,
        positions: &[u32],
        item: u32,
        cluster: usize,
        is_before: bool,
    ) -> i64 {
        let span = layers.spans[cluster];
        let mut gain = 0;
        let out = layers.segments_out[item as usize].iter().map(|segment| (segment, 1));
        let into = layers.segments_in[item as usize].iter().map(|segment| (segment, 0));
        for (segment, far_end) in out.chain(into) {
            let other = layers.segments[*segment as usize].ends[far_end];
            let far_end = &layers.items[other as usize];
            if !(span.first..=span.last).contains(&far_end.rank)
                || self.net.is_descendant(far_end.cluster, cluster)
            {
                continue;
            }
            let barrier = self.gaps.members[cluster][far_end.rank - span.first];
            let is_far_before = positions[other as usize] < positions[barrier as usize];
            gain += if is_far_before == is_before { -1 } else { 1 };
        }
        gain * CUT_COST as i64
    }
}
