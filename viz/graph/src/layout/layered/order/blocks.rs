//! Blocks, the units that sifting moves, and the items in each.
//!
//! Used by `sift`. A block is a node, an edge's dummy nodes within one cluster, or a cluster with
//! its contents. The items of all blocks share one flat list, because a search builds thousands of
//! these.

use crate::layout::layered::component::Component;
use crate::layout::layered::layers::Layers;

/// A set of items that sifting moves as a unit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Block {
    pub(crate) cluster: Option<usize>,
    /// Its rank range: first rank, and one past the last.
    pub(crate) first: usize,
    pub(crate) end: usize,
    /// Offset of its first rank in the flat list of all blocks' ranks.
    pub(crate) rank_offset: usize,
}

/// The items of all blocks, grouped by block and then by rank; unordered within a rank.
#[derive(Clone, Debug, Default)]
pub(crate) struct BlockItems {
    /// Start offset of each rank of each block, followed by the total length.
    starts: Vec<u32>,
    list: Vec<u32>,
    /// For each item, whether a segment leaves its block towards earlier ranks, and towards later
    /// ranks.
    has_outside_segment: Vec<[bool; 2]>,
}

impl BlockItems {
    pub(crate) fn in_block(&self, block: &Block) -> &[u32] {
        let [from, end] =
            [0, block.end - block.first].map(|rank| self.starts[block.rank_offset + rank]);
        &self.list[from as usize..end as usize]
    }

    /// The items of a block in one of its ranks.
    pub(crate) fn in_rank(&self, block: &Block, rank: usize) -> &[u32] {
        &self.list[self.range(block, rank)]
    }

    /// Returns the index range of a block's items in one of its ranks.
    pub(crate) fn range(&self, block: &Block, rank: usize) -> std::ops::Range<usize> {
        let start = block.rank_offset + rank - block.first;
        self.starts[start] as usize..self.starts[start + 1] as usize
    }

    /// Returns the item at a flat index.
    pub(crate) fn item(&self, at: usize) -> u32 {
        self.list[at]
    }

    /// Whether that item's segments leave its block, towards earlier ranks and towards later ones.
    pub(crate) fn has_outside_segment(&self, at: usize) -> [bool; 2] {
        self.has_outside_segment[at]
    }

    /// Lists the items of all blocks and stores each block's offset in it. `block_of` gives each
    /// item's innermost block; blocks from `first_cluster` on are clusters.
    pub(crate) fn from_blocks(
        component: &Component,
        layers: &Layers,
        blocks: &mut [Block],
        block_of: &[u32],
        first_cluster: usize,
    ) -> BlockItems {
        let mut ranks = 0;
        for block in blocks.iter_mut() {
            block.rank_offset = ranks;
            ranks += block.end - block.first;
        }
        // The blocks that contain an item, with their clusters and the item's slot in each.
        let slots = |index: usize| {
            let item = &layers.items[index];
            let own = std::iter::once((None, block_of[index] as usize));
            let ancestors = component.ancestors(item.cluster);
            let ancestors = ancestors.map(move |cluster| (Some(cluster), first_cluster + cluster));
            own.chain(ancestors).map(|(cluster, block)| {
                let block = &blocks[block];
                (cluster, block.rank_offset + item.rank - block.first)
            })
        };
        let mut starts = vec![0u32; ranks + 1];
        (0..layers.items.len()).flat_map(slots).for_each(|(_, slot)| starts[slot + 1] += 1);
        for slot in 0..ranks {
            starts[slot + 1] += starts[slot];
        }
        let mut next = starts.clone();
        let count = starts[ranks] as usize;
        let (mut list, mut has_outside_segment) = (vec![0; count], vec![[false; 2]; count]);
        for index in 0..layers.items.len() {
            let segments = [&layers.segments_in[index], &layers.segments_out[index]];
            for (cluster, slot) in slots(index) {
                let is_out = |end: usize| match cluster {
                    Some(cluster) => !component.is_descendant(layers.items[end].cluster, cluster),
                    None => block_of[end] != block_of[index],
                };
                let neighbour =
                    |side: usize, segment: &u32| layers.segments[*segment as usize].ends[side];
                let at = next[slot] as usize;
                next[slot] += 1;
                list[at] = index as u32;
                has_outside_segment[at] = [0, 1].map(|side| {
                    segments[side].iter().any(|segment| is_out(neighbour(side, segment) as usize))
                });
            }
        }
        BlockItems { starts, list, has_outside_segment }
    }
}
