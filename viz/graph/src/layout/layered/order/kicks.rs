//! Iterated local search (Lourenço, Martin, Stützle 2003): perturbs an ordering one block at a time
//! to escape a local minimum.
//!
//! Used by `order` once sweeps and sifting have converged. A kick moves a block that has crossings
//! to another position in its list. The blocks that it then crosses are repositioned before it may
//! move again, and the kick is undone if the cost went up. A kick touches a few blocks rather than
//! the whole component, so hundreds of kicks cost as much as a few restarts.

use crate::layout::layered::layers::Layers;
use crate::layout::layered::order::sift::{CROSSING_WEIGHT, Sifter};

/// Work budget for all kicks in a component.
const WORK_BUDGET: u64 = 1_000_000;
/// Number of unsuccessful kicks before stopping: a base, plus an amount per block with crossings.
const PATIENCE: (usize, usize) = (6, 2);
/// Rounds of local search after a kick.
const ROUNDS: usize = 4;

/// Kick targets, as fractions of the list length: all blocks try the first, then the next, and so
/// on. Random targets would work as well, but adding a node would then change all later kicks.
const KICK_TARGETS: [f64; 9] = [0.0, 1.0, 0.5, 0.25, 0.75, 0.125, 0.375, 0.625, 0.875];

impl Sifter<'_> {
    /// Kicks blocks until the cost is zero or stops improving. `cost` is the current cost of
    /// `layers`, which is left in the best ordering found.
    pub(crate) fn kick(&mut self, layers: &mut Layers, positions: &mut [u32], cost: u64) {
        let mut cost = cost as i64;
        let mut accepted = (self.lists.clone(), layers.ranks.clone());
        let mut best = accepted.clone();
        let mut conflicting = self.conflicting_blocks(layers, positions);
        let limit = self.work + WORK_BUDGET;
        let (mut kicks, mut failed_kicks) = (0, 0);
        while cost > 0
            && self.work < limit
            && failed_kicks < PATIENCE.0 + PATIENCE.1 * conflicting.len()
        {
            failed_kicks += 1;
            if conflicting.is_empty() {
                break;
            }
            let (list, block) = conflicting[kicks % conflicting.len()];
            let fraction = KICK_TARGETS[kicks / conflicting.len() % KICK_TARGETS.len()];
            kicks += 1;
            let Some(original) = self.lists[list].iter().position(|other| *other == block) else {
                break;
            };
            let to = ((self.lists[list].len() - 1) as f64 * fraction).round() as usize;
            if to == original {
                continue;
            }
            let mut gain = self.move_with_gain(layers, positions, list, (original, to));
            gain += self.repair_around(layers, positions, (list, block));
            self.work += layers.items.len() as u64 / 4;
            if gain < 0 {
                self.lists.clone_from(&accepted.0);
                layers.ranks.clone_from(&accepted.1);
                layers.write_positions(positions);
                continue;
            }
            // Accept equal-cost moves: they may lead to a better ordering.
            cost -= gain;
            accepted.0.clone_from(&self.lists);
            accepted.1.clone_from(&layers.ranks);
            if gain > 0 {
                failed_kicks = 0;
                best.clone_from(&accepted);
            }
            conflicting = self.conflicting_blocks(layers, positions);
        }
        // They did not, so restore the best ordering.
        (self.lists, layers.ranks) = best;
        layers.write_positions(positions);
    }

    /// Moves a block through its list; returns the gain.
    fn move_with_gain(
        &mut self,
        layers: &mut Layers,
        positions: &mut [u32],
        list: usize,
        (from, to): (usize, usize),
    ) -> i64 {
        let (mut at, mut gain) = (from, 0);
        while at != to {
            let next = if to > at { at + 1 } else { at - 1 };
            gain += self.exchange(layers, positions, list, at, next);
            at = next;
        }
        gain
    }

    /// Sifts the blocks that cross a block, then the block itself; returns the gain.
    fn repair_around(
        &mut self,
        layers: &mut Layers,
        positions: &mut [u32],
        kicked: (usize, u32),
    ) -> i64 {
        let mut gain = 0;
        for _ in 0..ROUNDS {
            let mut gained = 0;
            let crossed = self.crossing_blocks(layers, positions, kicked.1);
            for (list, block) in crossed {
                gained += self.sift(layers, positions, list, block) / CROSSING_WEIGHT;
            }
            gained += self.sift(layers, positions, kicked.0, kicked.1) / CROSSING_WEIGHT;
            gain += gained;
            if gained == 0 {
                break;
            }
        }
        gain
    }

    /// Returns all blocks with crossings, and their lists.
    fn conflicting_blocks(&mut self, layers: &Layers, positions: &[u32]) -> Vec<(usize, u32)> {
        self.conflicts.find(self.net, layers, (&self.gaps, positions));
        self.work += layers.segments.len() as u64;
        let blocks_in = |list: usize| self.lists[list].iter().map(move |block| (list, *block));
        let all = (0..self.lists.len()).flat_map(blocks_in);
        all.filter(|(list, block)| self.lists[*list].len() > 1 && self.has_conflict(*block))
            .collect()
    }

    /// The blocks whose segments cross those of a block, with their lists and their clusters.
    fn crossing_blocks(
        &mut self,
        layers: &Layers,
        positions: &[u32],
        block: u32,
    ) -> Vec<(usize, u32)> {
        let mut found: Vec<(usize, u32)> = Vec::new();
        let mut is_found = vec![false; self.blocks.len()];
        is_found[block as usize] = true;
        let mut examined = 0;
        for item in self.items.in_block(&self.blocks[block as usize]) {
            let near = [&layers.segments_in, &layers.segments_out]
                .map(|segments| &segments[*item as usize]);
            for segment in
                near.into_iter().flatten().map(|segment| &layers.segments[*segment as usize])
            {
                let others = &self.gaps.segments[layers.items[segment.ends[0] as usize].rank];
                examined += others.len();
                let [from, to] = segment.sort_keys(positions);
                for other in others.iter().map(|other| &layers.segments[*other as usize]) {
                    let [start, end] = other.sort_keys(positions);
                    if (from < start && to > end) || (from > start && to < end) {
                        other.ends.iter().for_each(|end| {
                            self.add_with_ancestors(layers, *end, &mut is_found, &mut found);
                        });
                    }
                }
            }
        }
        self.work += examined as u64 / 4;
        found
    }

    /// Adds the block of an item, and the clusters around it, innermost first.
    fn add_with_ancestors(
        &self,
        layers: &Layers,
        item: u32,
        is_found: &mut [bool],
        found: &mut Vec<(usize, u32)>,
    ) {
        let mut block = self.block_of[item as usize];
        let mut cluster = layers.items[item as usize].cluster;
        while !std::mem::replace(&mut is_found[block as usize], true) {
            found.push((cluster.unwrap_or(self.net.clusters.len()), block));
            let Some(outer) = cluster else { break };
            block = self.first_cluster + outer as u32;
            cluster = self.net.clusters[outer].parent;
        }
    }
}
