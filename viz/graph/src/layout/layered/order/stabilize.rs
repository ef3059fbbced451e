//! Breaks ties between equally good orderings in favour of the input order.
//!
//! The final step of `order`. The search returns an arbitrary one of many equal-cost orderings, and
//! adding a node can change which. For stability, clusters and the whole layout are mirrored until
//! their first two nodes that share a rank are in input order, and each block moves to the
//! equal-cost position with the fewest inversions against the input. Both steps also remove some
//! crossings.

use std::collections::HashMap;

use crate::layout::layered::component::Component;
use crate::layout::layered::layers::{Kind, Layers};
use crate::layout::layered::order::blocks::Block;
use crate::layout::layered::order::crossings::CrossingCounter;
use crate::layout::layered::order::sift::Sifter;

/// Rounds over all clusters and blocks.
const ROUNDS: usize = 6;

impl Sifter<'_> {
    /// Settles the list order within the work budget `limit`. Returns the intermediate ordering
    /// after mirroring, before any block has moved.
    pub(crate) fn stabilize(
        &mut self,
        layers: &mut Layers,
        positions: &mut [u32],
        limit: u64,
    ) -> Layers {
        let pairs = first_pairs(self.net, layers);
        let mut counter = CrossingCounter::new(&self.gaps);
        self.input_order_keys = self.input_order_keys(layers);
        let mut has_changed = self.mirror_clusters(layers, positions, &mut counter, &pairs, limit);
        let mirrored = layers.clone();
        for _ in 0..ROUNDS {
            for list in (0..self.lists.len()).rev() {
                for block in self.lists[list].clone() {
                    if self.work > limit {
                        break;
                    }
                    has_changed |= self.sift(layers, positions, list, block) > 0;
                }
            }
            if !has_changed {
                break;
            }
            has_changed = self.mirror_clusters(layers, positions, &mut counter, &pairs, limit);
        }
        self.input_order_keys.clear();
        mirrored
    }

    /// Returns how much swapping two adjacent blocks moves the ordering towards the input order.
    pub(crate) fn input_order_gain(&self, list: usize, at: usize, next: usize) -> i64 {
        if self.input_order_keys.is_empty() {
            return 0;
        }
        let (low, high) = (at.min(next), at.max(next));
        let [a, b] = [low, high].map(|position| self.lists[list][position] as usize);
        let (one, other) = (self.spans[a], self.spans[b]);
        if one.0 >= other.1 || other.0 >= one.1 {
            return 0;
        }
        let (a, b) = (self.input_order_keys[a], self.input_order_keys[b]);
        i64::from(a > b) - i64::from(a < b)
    }

    /// Returns each block's input-order key: that of a node, an edge's earlier endpoint, or a
    /// cluster's first node.
    fn input_order_keys(&self, layers: &Layers) -> Vec<usize> {
        let component = self.net;
        let mut first = vec![usize::MAX; component.clusters.len()];
        for (node, sized) in component.nodes.iter().enumerate() {
            component
                .ancestors(sized.cluster)
                .for_each(|cluster| first[cluster] = first[cluster].min(node));
        }
        let input_order_key = |block: &Block| {
            let item = self.first_item(block);
            match (block.cluster, item.map(|item| layers.items[item as usize].kind)) {
                (Some(cluster), _) => first[cluster],
                (None, Some(Kind::Node(node))) => node,
                (None, Some(Kind::Dummy(edge) | Kind::Label(edge))) => {
                    component.edges[edge].from.min(component.edges[edge].to)
                }
                (None, Some(Kind::Placeholder) | None) => 0,
            }
        };
        self.blocks.iter().map(input_order_key).collect()
    }

    /// Mirrors clusters with their contents where that reduces crossings, or is free and puts their
    /// first pair into input order.
    fn mirror_clusters(
        &mut self,
        layers: &mut Layers,
        positions: &mut [u32],
        counter: &mut CrossingCounter,
        pairs: &[Option<(usize, usize)>],
        limit: u64,
    ) -> bool {
        let mut has_changed = false;
        let mut cost = counter.cost(self.net, layers, positions, u64::MAX);
        for (list, pair) in pairs.iter().enumerate().rev() {
            let Some((first, second)) = *pair else { continue };
            if self.work > limit {
                break;
            }
            self.work += 2 * (layers.segments.len() + layers.items.len()) as u64;
            let is_in_order = positions[first] < positions[second];
            self.reverse(list);
            self.write(layers, positions);
            let mirrored = counter.cost(self.net, layers, positions, cost);
            if mirrored < cost || (mirrored == cost && !is_in_order) {
                cost = mirrored;
                has_changed = true;
            } else {
                self.reverse(list);
                self.write(layers, positions);
            }
        }
        has_changed
    }

    /// Reverses a list and, recursively, those of its clusters.
    fn reverse(&mut self, list: usize) {
        let mut stack = vec![list];
        while let Some(list) = stack.pop() {
            self.lists[list].reverse();
            let inner = self.lists[list].iter();
            stack.extend(inner.filter_map(|block| self.blocks[*block as usize].cluster));
        }
    }
}

/// For each cluster, and finally the root, returns its first node that shares a rank with a later
/// one, and the first such later node. The two are in different blocks; a child cluster decides its
/// own internal order.
fn first_pairs(component: &Component, layers: &Layers) -> Vec<Option<(usize, usize)>> {
    let root_list = component.clusters.len();
    let mut pairs: Vec<Option<(usize, usize)>> = vec![None; root_list + 1];
    let mut first_in_rank = HashMap::new();
    for (node, sized) in component.nodes.iter().enumerate() {
        // The node's block: itself in its own cluster, then each cluster in its parent.
        let mut block = None;
        for list in component.ancestors(sized.cluster).chain([root_list]) {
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
    use crate::layout::layered::order::crossings::RankGaps;
    use crate::layout::layered::order::relative_positions;
    use crate::layout::layered::rank::rank;

    /// Returns the ranks, as node numbers, of a one-cluster graph of `nodes` nodes after settling
    /// from the reversed order.
    fn stabilized(nodes: usize, edges: &[(usize, usize)]) -> Vec<Vec<u32>> {
        let sized_node = SizedNode { cluster: Some(0), ..SizedNode::default() };
        let edge = |(from, to): &(usize, usize)| SizedEdge {
            from: *from,
            to: *to,
            ..SizedEdge::default()
        };
        let graph = SizedGraph {
            boxes: vec![sized_node; nodes],
            clusters: vec![SizedCluster::default()],
            arrows: edges.iter().map(edge).collect(),
            ..SizedGraph::default()
        };
        let component = &Component::split(&graph, &Frame::new(&graph))[0];
        let mut layers = Layers::new(component, &rank(component), &vec![false; edges.len()]);
        layers.ranks.iter_mut().for_each(|rank| rank.reverse());
        let gaps = Rc::new(RankGaps::new(component, &layers));
        let (keys, mut positions) = (relative_positions(&layers), layers.positions());
        let mut sifter = Sifter::new(component, &layers, &gaps);
        sifter.start(&mut layers, &mut positions, &keys);
        sifter.stabilize(&mut layers, &mut positions, u64::MAX);
        layers.ranks
    }

    #[test]
    fn items_without_crossings_keep_input_order() {
        assert_eq!(stabilized(4, &[(0, 1), (0, 2), (0, 3)]), [vec![0], vec![1, 2, 3]]);
        let two = [(0, 1), (0, 2), (1, 4), (1, 3), (2, 5)];
        assert_eq!(stabilized(6, &two), [vec![0], vec![1, 2], vec![3, 4, 5]]);
    }

    #[test]
    fn crossings_outweigh_input_order() {
        let ranks = stabilized(5, &[(0, 1), (0, 2), (1, 4), (2, 3)]);
        assert_eq!(ranks, [vec![0], vec![1, 2], vec![4, 3]]);
    }
}
