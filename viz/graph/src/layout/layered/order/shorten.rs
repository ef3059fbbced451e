//! Shortens edges with long detours, where that adds few crossings.
//!
//! This is the last reordering pass, run once `across` coordinates are known. A search that counts
//! only crossings will route an edge around the whole layout to save one.

use std::rc::Rc;

use crate::layout::layered::component::Component;
use crate::layout::layered::layers::Layers;
use crate::layout::layered::order::crossings::{CROSSING_COST, CrossingCounter, RankGaps};
use crate::layout::layered::order::search::LARGE_GRAPH_ITEMS;
use crate::layout::layered::order::sift::Sifter;
use crate::layout::layered::place::across::Across;

/// Edge length, in points, that costs as much as one crossing: about two nodes.
const LENGTH_PER_CROSSING: f64 = 250.0;

/// Returns the layers with long detours rerouted, or `None` if there are none.
pub(crate) fn shorten(component: &Component, layers: &Layers, across: &Across) -> Option<Layers> {
    // If a previous layout fixes the nodes, keep the edges too. In a large graph nobody traces a
    // single edge.
    if component.previous.iter().any(Option::is_some) || layers.items.len() > LARGE_GRAPH_ITEMS {
        return None;
    }
    let at = &across.items;
    let has_detour = |edge: &usize| {
        let chain = &layers.chains[*edge];
        let ends = chain.first().zip(chain.last());
        chain_length(chain, at)
            - ends.map_or(0.0, |(first, last)| chain_length(&[*first, *last], at))
            > LENGTH_PER_CROSSING
    };
    let detoured: Vec<usize> = (0..layers.chains.len()).filter(has_detour).collect();
    if detoured.is_empty() {
        return None;
    }
    let mut layers = layers.clone();
    let gaps = Rc::new(RankGaps::new(component, &layers));
    let (mut counter, mut positions) = (CrossingCounter::new(&gaps), layers.positions());
    let cost = counter.cost(component, &layers, &positions, u64::MAX);
    let mut sifter = Sifter::new(component, &layers, &gaps);
    sifter.derive_lists(&mut layers, &mut positions);
    // Block lists cannot express every ordering.
    if counter.cost(component, &layers, &positions, cost) > cost {
        return None;
    }
    let mut at = at.clone();
    let mut has_moved = false;
    for edge in detoured {
        let chain = layers.chains[edge].clone();
        for block in sifter.edge_blocks(&layers, edge) {
            has_moved |= sifter.straighten(&mut layers, &mut positions, &mut at, (&chain, block));
        }
    }
    has_moved.then_some(layers)
}

/// Returns the total `across` distance of a chain.
fn chain_length(chain: &[u32], at: &[f64]) -> f64 {
    let length = |pair: &[u32]| (at[pair[1] as usize] - at[pair[0] as usize]).abs();
    chain.windows(2).map(length).sum()
}

impl Sifter<'_> {
    /// Moves a block of a chain to the position that minimizes length plus crossings; returns
    /// whether it moved.
    ///
    /// `at` holds the `across` coordinates. No space is made for the block, because only its
    /// neighbour matters.
    fn straighten(
        &mut self,
        layers: &mut Layers,
        positions: &mut [u32],
        at: &mut [f64],
        (chain, (list, block)): (&[u32], (usize, u32)),
    ) -> bool {
        let Some(original) = self.lists[list].iter().position(|other| *other == block) else {
            return false;
        };
        let items = self.items.in_block(&self.blocks[block as usize]).to_vec();
        let own: Vec<f64> = items.iter().map(|item| at[*item as usize]).collect();
        let mut best = (chain_length(chain, at), original, own.clone());
        let mut current = original;
        for is_later in [false, true] {
            self.move_block(layers, positions, list, (current, original));
            current = original;
            items.iter().zip(&own).for_each(|(item, own)| at[*item as usize] = *own);
            let mut gain = 0;
            while let Some(next) = if is_later { Some(current + 1) } else { current.checked_sub(1) }
                && let Some(passed) = self.lists[list].get(next).copied()
            {
                gain += self.exchange(layers, positions, list, current, next);
                current = next;
                for item in &items {
                    let bound = self.block_bound(layers, at, passed, *item, is_later);
                    at[*item as usize] = bound.unwrap_or(at[*item as usize]);
                }
                let cost = chain_length(chain, at)
                    - gain as f64 * (LENGTH_PER_CROSSING / CROSSING_COST as f64);
                if cost < best.0 {
                    best = (cost, current, items.iter().map(|item| at[*item as usize]).collect());
                }
            }
        }
        self.move_block(layers, positions, list, (current, best.1));
        items.iter().zip(&best.2).for_each(|(item, to)| at[*item as usize] = *to);
        best.1 != original
    }

    /// Returns a block's lower or upper `across` bound in an item's rank; `None` if it has no item
    /// there.
    fn block_bound(
        &self,
        layers: &Layers,
        at: &[f64],
        block: u32,
        item: u32,
        is_last: bool,
    ) -> Option<f64> {
        let block = &self.blocks[block as usize];
        let rank = layers.items[item as usize].rank;
        if !(block.first..block.end).contains(&rank) {
            return None;
        }
        let bounds = self.items.in_rank(block, rank).iter().map(|index| {
            let (item, at) = (&layers.items[*index as usize], at[*index as usize]);
            if is_last { at + item.after } else { at - item.before }
        });
        if is_last { bounds.reduce(f64::max) } else { bounds.reduce(f64::min) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::geometry::{Size, SizedEdge, SizedGraph, SizedNode};
    use crate::layout::layered::frame::Frame;
    use crate::layout::layered::place::{across, ports};
    use crate::layout::layered::rank::rank;

    /// Node 0 calls `count` nodes in one rank, the last five of which call one more node that 0
    /// also calls. Returns whether that edge, initially routed past all of them on the far side,
    /// moves next to the last ones.
    fn is_shortened(count: usize) -> bool {
        let last = count + 1;
        let sized = SizedNode { size: Size { width: 60.0, height: 60.0 }, ..SizedNode::default() };
        let edge = |from: usize, to: usize| SizedEdge { from, to, ..SizedEdge::default() };
        let mut edges: Vec<SizedEdge> = (1..last).map(|to| edge(0, to)).collect();
        edges.extend((count - 4..last).map(|from| edge(from, last)));
        edges.push(edge(0, last));
        let nodes = vec![sized; count + 2];
        let graph = SizedGraph { boxes: nodes, arrows: edges, ..SizedGraph::default() };
        let component = &Component::split(&graph, &Frame::new(&graph))[0];
        let ranking = rank(component);
        let mut layers = Layers::new(component, &ranking, &vec![false; component.edges.len()]);
        // The dummy node is created last; move it to the front.
        layers.ranks[1].rotate_right(1);
        let offsets = ports::offsets(component, &ranking, &layers);
        let across = across::place(component, &layers, &offsets, 16.0);
        let shorter = shorten(component, &layers, &across);
        shorter.is_some_and(|shorter| shorter.ranks[1].first() != layers.ranks[1].first())
    }

    #[test]
    fn a_long_detour_is_shortened() {
        assert!(is_shortened(12));
    }

    #[test]
    fn a_short_detour_is_kept() {
        assert!(!is_shortened(5));
    }
}
