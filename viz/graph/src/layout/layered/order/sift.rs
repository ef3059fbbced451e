//! Global sifting: moves whole edges, nodes and clusters past each other to reduce crossings.
//!
//! Used by `order` in addition to its sweeps. The ordering is one list per cluster, holding its
//! nodes, its child clusters and the edges that pass through it, each edge as one block across all
//! its ranks. Every block is tried at every position in its list (Bachmaier, Brandenburg, Brunner,
//! Hübner, *Global k-Level Crossing Reduction*, 2011, extended to nested lists). By construction,
//! an edge stays on one side of a cluster, and two clusters have the same order in all ranks.

use std::rc::Rc;

use crate::layout::layered::component::Component;
use crate::layout::layered::layers::{Kind, Layers};
use crate::layout::layered::order::blocks::{Block, BlockItems};
use crate::layout::layered::order::conflicts::Conflicts;
use crate::layout::layered::order::crossings::RankGaps;

/// Weight of a crossing relative to one inversion against the input order.
pub(crate) const CROSSING_WEIGHT: i64 = 1 << 20;

/// Sifting state: the blocks of a component.
pub(crate) struct Sifter<'a> {
    pub(crate) net: &'a Component,
    pub(crate) blocks: Vec<Block>,
    pub(crate) items: BlockItems,
    /// Rank range of each block: first rank, and one past the last.
    pub(crate) spans: Vec<(u32, u32)>,
    /// Each item's block, in the list of its innermost cluster.
    pub(crate) block_of: Vec<u32>,
    /// Block index of the first cluster.
    pub(crate) first_cluster: u32,
    pub(crate) gaps: Rc<RankGaps>,
    pub(crate) conflicts: Conflicts,
    /// The ordered blocks of each cluster, and finally of the root.
    pub(crate) lists: Vec<Vec<u32>>,
    pub(crate) scratch: [Vec<u32>; 2],
    pub(crate) work: u64,
    /// Each block's input-order key; empty while input order is ignored.
    pub(crate) input_order_keys: Vec<usize>,
}

impl<'a> Sifter<'a> {
    pub(crate) fn new(component: &'a Component, layers: &Layers, gaps: &Rc<RankGaps>) -> Self {
        let mut sifter = Sifter {
            net: component,
            blocks: Vec::new(),
            items: BlockItems::default(),
            spans: Vec::new(),
            block_of: vec![0; layers.items.len()],
            first_cluster: 0,
            gaps: Rc::clone(gaps),
            conflicts: Conflicts::default(),
            lists: vec![Vec::new(); component.clusters.len() + 1],
            scratch: [Vec::new(), Vec::new()],
            work: 0,
            input_order_keys: Vec::new(),
        };
        // An edge's dummy nodes in adjacent ranks and the same cluster form one block.
        let mut last_block: Vec<Option<u32>> = vec![None; component.edges.len()];
        for (index, item) in layers.items.iter().enumerate() {
            let edge = match item.kind {
                Kind::Dummy(edge) | Kind::Label(edge) => Some(edge),
                Kind::Node(_) | Kind::Placeholder => None,
            };
            let known = edge.and_then(|edge| last_block[edge]).filter(|block| {
                // An edge's dummy nodes are created consecutively.
                let is_next = sifter.blocks[*block as usize].end == item.rank;
                is_next && layers.items[index - 1].cluster == item.cluster
            });
            let block =
                known.unwrap_or_else(|| sifter.add(item.cluster, None, (item.rank, item.rank)));
            sifter.blocks[block as usize].end += 1;
            sifter.block_of[index] = block;
            if let Some(edge) = edge {
                last_block[edge] = Some(block);
            }
        }
        let first = sifter.blocks.len();
        sifter.first_cluster = first as u32;
        for (index, cluster) in component.clusters.iter().enumerate() {
            let span = layers.spans[index];
            sifter.add(cluster.parent, Some(index), (span.first, span.last + 1));
        }
        sifter.items =
            BlockItems::from_blocks(component, layers, &mut sifter.blocks, &sifter.block_of, first);
        let span = |block: &Block| (block.first as u32, block.end as u32);
        sifter.spans = sifter.blocks.iter().map(span).collect();
        sifter
    }

    fn add(
        &mut self,
        parent: Option<usize>,
        cluster: Option<usize>,
        (first, end): (usize, usize),
    ) -> u32 {
        let id = self.blocks.len() as u32;
        self.blocks.push(Block { cluster, first, end, rank_offset: 0 });
        self.lists[parent.unwrap_or(self.net.clusters.len())].push(id);
        id
    }

    /// The first item of a block.
    pub(crate) fn first_item(&self, block: &Block) -> Option<u32> {
        self.items.in_block(block).first().copied()
    }

    /// Sorts all lists by the mean of their blocks' `keys`, and the ranks by the lists.
    pub(crate) fn start(&mut self, layers: &mut Layers, positions: &mut [u32], keys: &[f64]) {
        let keys = self.means(keys);
        for list in &mut self.lists {
            list.sort_by(|a, b| keys[*a as usize].total_cmp(&keys[*b as usize]));
        }
        self.write(layers, positions);
    }

    /// The mean of the `keys` of each block's items.
    pub(crate) fn means(&self, keys: &[f64]) -> Vec<f64> {
        let mean = |block: &Block| {
            let items = self.items.in_block(block).iter();
            let (sum, count) = items
                .fold((0.0, 0.0), |(sum, count), item| (sum + keys[*item as usize], count + 1.0));
            sum / f64::max(count, 1.0)
        };
        self.blocks.iter().map(mean).collect()
    }

    /// Applies the list order to the ranks.
    pub(crate) fn write(&self, layers: &mut Layers, positions: &mut [u32]) {
        layers.ranks.iter_mut().for_each(Vec::clear);
        let mut stack: Vec<(usize, usize)> = vec![(self.net.clusters.len(), 0)];
        while let Some((list, next)) = stack.last_mut() {
            let Some(block) = self.lists[*list].get(*next) else {
                stack.pop();
                continue;
            };
            *next += 1;
            let block = &self.blocks[*block as usize];
            if let Some(cluster) = block.cluster {
                stack.push((cluster, 0));
                continue;
            }
            for item in self.items.in_block(block) {
                let rank = &mut layers.ranks[layers.items[*item as usize].rank];
                positions[*item as usize] = rank.len() as u32;
                rank.push(*item);
            }
        }
    }

    /// Sifts every block, in rounds, until convergence or until `limit` is exhausted.
    pub(crate) fn run(&mut self, layers: &mut Layers, positions: &mut [u32], limit: u64) {
        for _ in 0..12 {
            let mut gained = 0;
            self.conflicts.find(self.net, layers, (&self.gaps, positions));
            self.work += layers.segments.len() as u64;
            for list in (0..self.lists.len()).rev() {
                let blocks = self.lists[list].clone();
                for block in blocks {
                    if !self.has_conflict(block) {
                        continue;
                    }
                    if self.work > limit {
                        return;
                    }
                    gained += self.sift(layers, positions, list, block);
                }
            }
            if gained == 0 {
                break;
            }
        }
    }

    /// Whether moving the block could reduce the cost.
    pub(crate) fn has_conflict(&self, block: u32) -> bool {
        let block = &self.blocks[block as usize];
        match block.cluster {
            Some(cluster) => self.conflicts.has_cluster(cluster),
            None => self.items.in_block(block).iter().any(|item| self.conflicts.has_item(*item)),
        }
    }

    /// Sifts the blocks of one edge only.
    pub(crate) fn sift_edge(&mut self, layers: &mut Layers, positions: &mut [u32], edge: usize) {
        for (list, block) in self.edge_blocks(layers, edge) {
            self.sift(layers, positions, list, block);
        }
    }

    /// Returns the blocks of one edge, with their lists.
    pub(crate) fn edge_blocks(&self, layers: &Layers, edge: usize) -> Vec<(usize, u32)> {
        let edge_blocks = |item: &&u32| {
            matches!(layers.items[**item as usize].kind,
                Kind::Dummy(owner) | Kind::Label(owner) if owner == edge)
        };
        let items = layers.chains[edge].iter().filter(edge_blocks);
        let list = |item: &u32| layers.items[*item as usize].cluster;
        let mut blocks: Vec<(usize, u32)> = items
            .map(|item| {
                let list = list(item).unwrap_or(self.net.clusters.len());
                (list, self.block_of[*item as usize])
            })
            .collect();
        blocks.dedup();
        blocks
    }

    /// Moves one block to its best position; returns the gain, with a crossing worth [`CROSSING_WEIGHT`].
    pub(crate) fn sift(
        &mut self,
        layers: &mut Layers,
        positions: &mut [u32],
        list: usize,
        block: u32,
    ) -> i64 {
        let Some(original) = self.lists[list].iter().position(|other| *other == block) else {
            return 0;
        };
        let count = self.lists[list].len();
        let (mut best, mut best_at) = (0, original);
        let mut at = original;
        // Go to the nearer end first, which takes fewer swaps.
        let directions: [isize; 2] = if original * 2 < count { [-1, 1] } else { [1, -1] };
        for direction in directions {
            // The cost of the return trip is already known.
            self.move_block(layers, positions, list, (at, original));
            at = original;
            let mut gain = 0;
            loop {
                let next = at as isize + direction;
                if next < 0 || next >= count as isize {
                    break;
                }
                gain += self.input_order_gain(list, at, next as usize);
                gain += self.exchange(layers, positions, list, at, next as usize) * CROSSING_WEIGHT;
                at = next as usize;
                // On a tie, prefer the position nearest to the original, to avoid needless moves.
                let is_nearer = at.abs_diff(original) < best_at.abs_diff(original);
                if gain > best || (gain == best && best > 0 && is_nearer) {
                    (best, best_at) = (gain, at);
                }
            }
        }
        self.move_block(layers, positions, list, (at, best_at));
        best
    }
}
