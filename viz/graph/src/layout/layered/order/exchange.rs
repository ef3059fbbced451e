//! Computes the cost saved by swapping two adjacent blocks, including their contents.
//!
//! Used by `sift`, which moves blocks through their lists with thousands of such swaps.

use std::rc::Rc;

use crate::layout::layered::layers::Layers;
use crate::layout::layered::order::blocks::Block;
use crate::layout::layered::order::crossings::{CUT_COST, inversions};
use crate::layout::layered::order::sift::Sifter;

impl Sifter<'_> {
    /// Swaps two adjacent blocks of a list; returns the gain.
    pub(crate) fn exchange(
        &mut self,
        layers: &mut Layers,
        positions: &mut [u32],
        list: usize,
        at: usize,
        next: usize,
    ) -> i64 {
        let low = at.min(next);
        let pair = [low, low + 1].map(|position| self.lists[list][position]);
        let gain = self.exchange_gain(layers, positions, pair);
        self.swap_blocks(layers, positions, list, low);
        gain
    }

    /// Moves a block through its list without computing the gain.
    pub(crate) fn move_block(
        &mut self,
        layers: &mut Layers,
        positions: &mut [u32],
        list: usize,
        (from, to): (usize, usize),
    ) {
        (from..to).for_each(|at| self.swap_blocks(layers, positions, list, at));
        (to..from).rev().for_each(|at| self.swap_blocks(layers, positions, list, at));
    }

    /// The ranks that two blocks share.
    fn shared_ranks(&self, pair: [u32; 2]) -> std::ops::Range<usize> {
        let [one, other] = pair.map(|block| self.spans[block as usize]);
        one.0.max(other.0) as usize..one.1.min(other.1) as usize
    }

    /// Returns the gain from swapping two adjacent blocks.
    fn exchange_gain(&mut self, layers: &Layers, positions: &[u32], pair: [u32; 2]) -> i64 {
        self.work += 1;
        let ranks = self.shared_ranks(pair);
        if ranks.is_empty() {
            return 0;
        }
        let [a, b] = pair;
        let [first, second] = pair.map(|block| self.blocks[block as usize]);
        if first.cluster.is_none() && second.cluster.is_none() {
            // Nothing changes where the blocks run in parallel, only where they meet and diverge.
            let at = |rank: usize| [first, second].map(|block| self.items.in_rank(&block, rank)[0]);
            let (first_shared, last_shared) = (at(ranks.start), at(ranks.end - 1));
            return self.side_gain(positions, first_shared, false)
                + self.side_gain(positions, last_shared, true);
        }
        let items = std::mem::take(&mut self.items);
        let mut gain = 0;
        for rank in ranks {
            for one in items.range(&first, rank) {
                for other in items.range(&second, rank) {
                    let [first_outside, second_outside] =
                        [one, other].map(|at| items.has_outside_segment(at));
                    let [one, other] = [one, other].map(|at| items.item(at));
                    let one = MovingItem { item: one, block: a, cluster: first.cluster };
                    let other = MovingItem { item: other, block: b, cluster: second.cluster };
                    // Segments that continue in parallel cross as before.
                    if first_outside[1] || second_outside[1] {
                        gain += self.pair_gain(layers, positions, [one, other], true);
                    }
                    if first_outside[0] || second_outside[0] {
                        gain += self.pair_gain(layers, positions, [one, other], false);
                    }
                }
            }
        }
        gain += self.cut_gain(layers, positions, items.in_block(&first), &first, &second, true);
        gain += self.cut_gain(layers, positions, items.in_block(&second), &second, &first, false);
        self.items = items;
        gain
    }

    /// Swaps the block at a list position with the next, in the list and in all their ranks.
    fn swap_blocks(&mut self, layers: &mut Layers, positions: &mut [u32], list: usize, low: usize) {
        let pair = [low, low + 1].map(|position| self.lists[list][position]);
        self.lists[list].swap(low, low + 1);
        let ranks = self.shared_ranks(pair);
        let [first, second] = pair.map(|block| &self.blocks[block as usize]);
        for rank in ranks {
            let (one, other) = (self.items.in_rank(first, rank), self.items.in_rank(second, rank));
            if let ([one], [other]) = (one, other) {
                let (low, high) = (positions[*one as usize], positions[*other as usize]);
                layers.ranks[rank].swap(low as usize, high as usize);
                (positions[*one as usize], positions[*other as usize]) = (high, low);
                continue;
            }
            let from = one.iter().map(|item| positions[*item as usize]).min().unwrap_or(0) as usize;
            let row = &mut layers.ranks[rank];
            row[from..from + one.len() + other.len()].rotate_left(one.len());
            for (position, item) in row.iter().enumerate().skip(from).take(one.len() + other.len())
            {
                positions[*item as usize] = position as u32;
            }
        }
    }

    /// Returns the gain on one side from swapping two items, unless both segments continue within
    /// their blocks.
    fn side_gain(&mut self, positions: &[u32], pair: [u32; 2], is_out: bool) -> i64 {
        let [a, b] = pair.map(|item| self.gaps.neighbours(item, is_out));
        if a.is_empty() || b.is_empty() {
            return 0;
        }
        self.work += (a.len() + b.len()) as u64;
        self.gaps.swap_gain(positions, [a, b], &mut self.scratch)
    }

    /// Returns the crossings of two items' segments on one side, minus those after swapping their
    /// blocks.
    fn pair_gain(
        &mut self,
        layers: &Layers,
        positions: &[u32],
        pair: [MovingItem; 2],
        is_out: bool,
    ) -> i64 {
        let gaps = Rc::clone(&self.gaps);
        let [a, b] = pair.map(|mover| gaps.neighbours(mover.item, is_out));
        if a.is_empty() || b.is_empty() {
            return 0;
        }
        self.work += (a.len() + b.len()) as u64;
        if gaps.use_pairwise(a.len() * b.len()) {
            let mut gain = 0;
            for one in a {
                let is_internal = self.moves_with(layers, pair[0], one.item);
                for other in b {
                    // Both blocks continue in parallel; those crossings are counted in the next
                    // rank.
                    if !(is_internal && self.moves_with(layers, pair[1], other.item)) {
                        gain += gaps.pair_gain(positions, (one, other));
                    }
                }
            }
            return gain;
        }
        let mut scratch = std::mem::take(&mut self.scratch);
        for (list, segments) in scratch.iter_mut().zip([a, b]) {
            list.clear();
            list.extend(segments.iter().map(|neighbour| neighbour.sort_key(positions)));
            list.sort_unstable();
        }
        let mut gain = inversions(&scratch);
        for ((list, segments), mover) in scratch.iter_mut().zip([a, b]).zip(pair) {
            list.clear();
            let is_internal =
                segments.iter().filter(|neighbour| self.moves_with(layers, mover, neighbour.item));
            list.extend(is_internal.map(|neighbour| neighbour.sort_key(positions)));
            list.sort_unstable();
        }
        gain -= inversions(&scratch);
        self.scratch = scratch;
        gain
    }

    /// Whether `end` belongs to the block that moves with `mover`.
    fn moves_with(&self, layers: &Layers, mover: MovingItem, end: u32) -> bool {
        match mover.cluster {
            Some(cluster) => self.net.is_descendant(layers.items[end as usize].cluster, cluster),
            None => self.block_of[end as usize] == mover.block,
        }
    }

    /// Returns the gain from moving the items of `block` to the other side of the cluster `barrier`;
    /// `is_before` is their current side.
    fn cut_gain(
        &self,
        layers: &Layers,
        positions: &[u32],
        items: &[u32],
        block: &Block,
        barrier: &Block,
        is_before: bool,
    ) -> i64 {
        let Some(cluster) = barrier.cluster else { return 0 };
        let mut gain = 0;
        for item in items {
            let rank = layers.items[*item as usize].rank;
            if !(barrier.first..barrier.end).contains(&rank) {
                continue;
            }
            let ends = [false, true].map(|is_out| self.gaps.neighbours(*item, is_out));
            for neighbour in ends.into_iter().flatten() {
                let other = neighbour.item;
                let end = &layers.items[other as usize];
                let is_internal = match block.cluster {
                    Some(cluster) => self.net.is_descendant(end.cluster, cluster),
                    None => self.block_of[other as usize] == self.block_of[*item as usize],
                };
                if is_internal
                    || !(barrier.first..barrier.end).contains(&end.rank)
                    || self.net.is_descendant(end.cluster, cluster)
                {
                    continue;
                }
                let member = self.gaps.members[cluster][end.rank - barrier.first];
                let is_end_before = positions[other as usize] < positions[member as usize];
                gain += if is_end_before == is_before { -1 } else { 1 };
            }
        }
        gain * CUT_COST as i64
    }
}

/// An item with the block that it moves with.
#[derive(Clone, Copy)]
struct MovingItem {
    item: u32,
    block: u32,
    cluster: Option<usize>,
}
