//! Breaks ties between equally good orderings in favour of the input order.
//!
//! The final step of `order`. The search returns an arbitrary one of many equal-cost orderings, and
//! adding a node can change which. For stability, clusters and the whole layout are mirrored until
//! their first two nodes that share a rank are in input order, and each block moves to the
//! equal-cost position with the fewest inversions against the input. Both steps also remove some
//! crossings.

use std::collections::HashMap;

use crate::layout::layered::layers::{Kind, Layers};
use crate::layout::layered::net::Net;
use crate::layout::layered::order::blocks::Block;
use crate::layout::layered::order::crossings::Counter;
use crate::layout::layered::order::sift::Sifter;

/// Rounds over all clusters and blocks.
const ROUNDS: usize = 6;

impl Sifter<'_> {
    /// Settles the list order within the work budget `limit`. Returns the intermediate ordering
    /// after mirroring, before any block has moved.
    pub(crate) fn settle(&mut self, layers: &mut Layers, places: &mut [u32], limit: u64) -> Layers {
        let pairs = first_pairs(self.net, layers);
        let mut counter = Counter::new(&self.gaps);
        self.wishes = self.wishes(layers);
        let mut has_changed = self.turn_over(layers, places, &mut counter, &pairs, limit);
        let reversed = layers.clone();
        for _ in 0..ROUNDS {
            for list in (0..self.lists.len()).rev() {
                for block in self.lists[list].clone() {
                    if self.work > limit {
                        break;
                    }
                    has_changed |= self.sift(layers, places, list, block) > 0;
                }
            }
            if !has_changed {
                break;
            }
            has_changed = self.turn_over(layers, places, &mut counter, &pairs, limit);
        }
        self.wishes.clear();
        reversed
    }

    /// Returns how much swapping two adjacent blocks moves the ordering towards the input order.
    pub(crate) fn wish(&self, list: usize, at: usize, next: usize) -> i64 {
        if self.wishes.is_empty() {
            return 0;
        }
        let (low, high) = (at.min(next), at.max(next));
        let [a, b] = [low, high].map(|place| self.lists[list][place] as usize);
        let (one, other) = (self.spans[a], self.spans[b]);
        if one.0 >= other.1 || other.0 >= one.1 {
            return 0;
        }
        let (a, b) = (self.wishes[a], self.wishes[b]);
        i64::from(a > b) - i64::from(a < b)
    }

    /// Returns each block's input-order key: that of a node, an edge's earlier endpoint, or a
    /// cluster's first node.
    fn wishes(&self, layers: &Layers) -> Vec<usize> {
        let net = self.net;
        let mut first = vec![usize::MAX; net.clusters.len()];
        for (node, sized) in net.nodes.iter().enumerate() {
            net.path(sized.cluster).for_each(|cluster| first[cluster] = first[cluster].min(node));
        }
        let wish = |block: &Block| {
            let item = self.first_item(block);
            match (block.cluster, item.map(|item| layers.items[item as usize].kind)) {
                (Some(cluster), _) => first[cluster],
                (None, Some(Kind::Box(node))) => node,
                (None, Some(Kind::Dummy(arrow) | Kind::Label(arrow))) => {
                    net.arrows[arrow].from.min(net.arrows[arrow].to)
                }
                (None, Some(Kind::Placeholder) | None) => 0,
            }
        };
        self.blocks.iter().map(wish).collect()
    }

    /// Mirrors clusters with their contents where that reduces crossings, or is free and puts their
    /// first pair into input order.
    fn turn_over(
        &mut self,
        layers: &mut Layers,
        places: &mut [u32],
        counter: &mut Counter,
        pairs: &[Option<(usize, usize)>],
        limit: u64,
    ) -> bool {
        let mut has_changed = false;
        let mut cost = counter.cost(self.net, layers, places, u64::MAX);
        for (list, pair) in pairs.iter().enumerate().rev() {
            let Some((first, second)) = *pair else { continue };
            if self.work > limit {
                break;
            }
            self.work += 2 * (layers.links.len() + layers.items.len()) as u64;
            let is_right = places[first] < places[second];
            self.reverse(list);
            self.write(layers, places);
            let reversed = counter.cost(self.net, layers, places, cost);
            if reversed < cost || (reversed == cost && !is_right) {
                cost = reversed;
                has_changed = true;
            } else {
                self.reverse(list);
                self.write(layers, places);
            }
        }
        has_changed
    }

    /// Reverses a list and, recursively, those of its clusters.
    fn reverse(&mut self, list: usize) {
        let mut open = vec![list];
        while let Some(list) = open.pop() {
            self.lists[list].reverse();
            let inner = self.lists[list].iter();
            open.extend(inner.filter_map(|block| self.blocks[*block as usize].cluster));
        }
    }
}

/// For each cluster, and finally the root, returns its first node that shares a rank with a later
/// one, and the first such later node. The two are in different blocks; a child cluster decides its
/// own internal order.
fn first_pairs(net: &Net, layers: &Layers) -> Vec<Option<(usize, usize)>> {
    let whole = net.clusters.len();
    let mut pairs: Vec<Option<(usize, usize)>> = vec![None; whole + 1];
    let mut first_in_rank = HashMap::new();
    for (node, sized) in net.nodes.iter().enumerate() {
        // The node's block: itself in its own cluster, then each cluster in its parent.
        let mut block = None;
        for list in net.path(sized.cluster).chain([whole]) {
            let rank = layers.items[node].rank;
            let (first, first_block) = *first_in_rank.entry((list, rank)).or_insert((node, block));
            let is_other = first != node && (block.is_none() || first_block != block);
            if is_other && pairs[list].is_none_or(|(known, _)| first < known) {
                pairs[list] = Some((first, node));
            }
            block = Some(list);
        }
    }
    pairs
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;

    use super::*;
    use crate::layout::geometry::{SizedCluster, SizedEdge, SizedGraph, SizedNode};
    use crate::layout::layered::frame::Frame;
    use crate::layout::layered::order::crossings::Gaps;
    use crate::layout::layered::order::fractions;
    use crate::layout::layered::rank::rank;

    /// Returns the ranks, as node numbers, of a one-cluster graph of `boxes` nodes after settling
    /// from the reversed order.
    fn settled(boxes: usize, arrows: &[(usize, usize)]) -> Vec<Vec<u32>> {
        let boxed = SizedNode { cluster: Some(0), ..SizedNode::default() };
        let arrow = |(from, to): &(usize, usize)| SizedEdge {
            from: *from,
            to: *to,
            ..SizedEdge::default()
        };
        let graph = SizedGraph {
            boxes: vec![boxed; boxes],
            clusters: vec![SizedCluster::default()],
            arrows: arrows.iter().map(arrow).collect(),
            ..SizedGraph::default()
        };
        let net = &Net::parts(&graph, &Frame::new(&graph))[0];
        let mut layers = Layers::new(net, &rank(net), &vec![false; arrows.len()]);
        layers.ranks.iter_mut().for_each(|rank| rank.reverse());
        let gaps = Rc::new(Gaps::new(net, &layers));
        let (keys, mut places) = (fractions(&layers), layers.places());
        let mut sifter = Sifter::new(net, &layers, &gaps);
        sifter.start(&mut layers, &mut places, &keys);
        sifter.settle(&mut layers, &mut places, u64::MAX);
        layers.ranks
    }

    #[test]
    fn items_without_crossings_keep_input_order() {
        assert_eq!(settled(4, &[(0, 1), (0, 2), (0, 3)]), [vec![0], vec![1, 2, 3]]);
        let two = [(0, 1), (0, 2), (1, 4), (1, 3), (2, 5)];
        assert_eq!(settled(6, &two), [vec![0], vec![1, 2], vec![3, 4, 5]]);
    }

    #[test]
    fn crossings_count_more_than_the_input() {
        let ranks = settled(5, &[(0, 1), (0, 2), (1, 4), (2, 3)]);
        assert_eq!(ranks, [vec![0], vec![1, 2], vec![4, 3]]);
    }
}
