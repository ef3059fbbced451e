//! Shortens edges with long detours, where that adds few crossings.
//!
//! This is the last reordering pass, run once `across` coordinates are known. A search that counts
//! only crossings will route an edge around the whole layout to save one.

use std::rc::Rc;

use crate::layout::layered::layers::Layers;
use crate::layout::layered::net::Net;
use crate::layout::layered::order::crossings::{APART, Counter, Gaps};
use crate::layout::layered::order::search::MANY;
use crate::layout::layered::order::sift::Sifter;
use crate::layout::layered::place::across::Across;

/// Edge length, in points, that costs as much as one crossing: about two nodes.
const WORTH: f64 = 250.0;

/// Returns the layers with long detours rerouted, or `None` if there are none.
pub(crate) fn shorten(net: &Net, layers: &Layers, across: &Across) -> Option<Layers> {
    // If a previous layout fixes the nodes, keep the edges too. In a large graph nobody traces a
    // single edge.
    if net.previous.iter().any(Option::is_some) || layers.items.len() > MANY {
        return None;
    }
    let at = &across.items;
    let is_far = |arrow: &usize| {
        let chain = &layers.chains[*arrow];
        let ends = chain.first().zip(chain.last());
        way(chain, at) - ends.map_or(0.0, |(first, last)| way(&[*first, *last], at)) > WORTH
    };
    let far: Vec<usize> = (0..layers.chains.len()).filter(is_far).collect();
    if far.is_empty() {
        return None;
    }
    let mut layers = layers.clone();
    let gaps = Rc::new(Gaps::new(net, &layers));
    let (mut counter, mut places) = (Counter::new(&gaps), layers.places());
    let cost = counter.cost(net, &layers, &places, u64::MAX);
    let mut sifter = Sifter::new(net, &layers, &gaps);
    sifter.resume(&mut layers, &mut places);
    // Block lists cannot express every ordering.
    if counter.cost(net, &layers, &places, cost) > cost {
        return None;
    }
    let mut at = at.clone();
    let mut has_moved = false;
    for arrow in far {
        let chain = layers.chains[arrow].clone();
        for block in sifter.edge_blocks(&layers, arrow) {
            has_moved |= sifter.straighten(&mut layers, &mut places, &mut at, (&chain, block));
        }
    }
    has_moved.then_some(layers)
}

/// Returns the total `across` distance of a chain.
fn way(chain: &[u32], at: &[f64]) -> f64 {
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
        places: &mut [u32],
        at: &mut [f64],
        (chain, (list, block)): (&[u32], (usize, u32)),
    ) -> bool {
        let Some(home) = self.lists[list].iter().position(|other| *other == block) else {
            return false;
        };
        let items = self.items.of(&self.blocks[block as usize]).to_vec();
        let own: Vec<f64> = items.iter().map(|item| at[*item as usize]).collect();
        let mut best = (way(chain, at), home, own.clone());
        let mut now = home;
        for is_later in [false, true] {
            self.carry(layers, places, list, (now, home));
            now = home;
            items.iter().zip(&own).for_each(|(item, own)| at[*item as usize] = *own);
            let mut saved = 0;
            while let Some(next) = if is_later { Some(now + 1) } else { now.checked_sub(1) }
                && let Some(passed) = self.lists[list].get(next).copied()
            {
                saved += self.exchange(layers, places, list, now, next);
                now = next;
                for item in &items {
                    let edge = self.edge(layers, at, passed, *item, is_later);
                    at[*item as usize] = edge.unwrap_or(at[*item as usize]);
                }
                let worth = way(chain, at) - saved as f64 * (WORTH / APART as f64);
                if worth < best.0 {
                    best = (worth, now, items.iter().map(|item| at[*item as usize]).collect());
                }
            }
        }
        self.carry(layers, places, list, (now, best.1));
        items.iter().zip(&best.2).for_each(|(item, to)| at[*item as usize] = *to);
        best.1 != home
    }

    /// Returns a block's lower or upper `across` bound in an item's rank; `None` if it has no item
    /// there.
    fn edge(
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
        let edges = self.items.at(block, rank).iter().map(|index| {
            let (item, at) = (&layers.items[*index as usize], at[*index as usize]);
            if is_last { at + item.after } else { at - item.before }
        });
        if is_last { edges.reduce(f64::max) } else { edges.reduce(f64::min) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::geometry::{Size, SizedEdge, SizedGraph, SizedNode};
    use crate::layout::layered::frame::Frame;
    use crate::layout::layered::place::{across, ends};
    use crate::layout::layered::rank::rank;

    /// Node 0 calls `count` nodes in one rank, the last five of which call one more node that 0
    /// also calls. Returns whether that edge, initially routed past all of them on the far side,
    /// moves next to the last ones.
    fn is_led_back(count: usize) -> bool {
        let last = count + 1;
        let sized = SizedNode { size: Size { width: 60.0, height: 60.0 }, ..SizedNode::default() };
        let arrow = |from: usize, to: usize| SizedEdge { from, to, ..SizedEdge::default() };
        let mut arrows: Vec<SizedEdge> = (1..last).map(|to| arrow(0, to)).collect();
        arrows.extend((count - 4..last).map(|from| arrow(from, last)));
        arrows.push(arrow(0, last));
        let boxes = vec![sized; count + 2];
        let graph = SizedGraph { boxes, arrows, ..SizedGraph::default() };
        let net = &Net::parts(&graph, &Frame::new(&graph))[0];
        let ranking = rank(net);
        let mut layers = Layers::new(net, &ranking, &vec![false; net.arrows.len()]);
        // The dummy node is created last; move it to the front.
        layers.ranks[1].rotate_right(1);
        let offsets = ends::offsets(net, &ranking, &layers);
        let across = across::place(net, &layers, &offsets, 16.0);
        let shorter = shorten(net, &layers, &across);
        shorter.is_some_and(|shorter| shorter.ranks[1].first() != layers.ranks[1].first())
    }

    #[test]
    fn a_long_detour_is_shortened() {
        assert!(is_led_back(12));
    }

    #[test]
    fn a_short_detour_is_kept() {
        assert!(!is_led_back(5));
    }
}
