//! Derives the block lists from a per-rank ordering.
//!
//! Used by `order` whenever sifting continues from an ordering found by another method. A block
//! follows every block that precedes it in any rank; where ranks conflict or give no constraint,
//! its mean position decides.

use crate::layout::layered::layers::Layers;
use crate::layout::layered::order::relative_positions;
use crate::layout::layered::order::sift::Sifter;

impl Sifter<'_> {
    /// Derives the lists from the ordering of `layers`, as far as they can express it, then
    /// reorders `layers` to match.
    pub(crate) fn derive_lists(&mut self, layers: &mut Layers, positions: &mut [u32]) {
        let keys = self.means(&relative_positions(layers));
        let (after, mut in_degree) = self.precedences(layers);
        for list in &mut self.lists {
            // Topological sort, smallest key first; the lists are short.
            let mut remaining = std::mem::take(list);
            remaining.sort_by(|a, b| keys[*a as usize].total_cmp(&keys[*b as usize]));
            while !remaining.is_empty() {
                let free =
                    remaining.iter().position(|block| in_degree[*block as usize] == 0).unwrap_or(0);
                let block = remaining.remove(free);
                in_degree[block as usize] = 0;
                for other in &after[block as usize] {
                    let in_degree = &mut in_degree[*other as usize];
                    *in_degree = in_degree.saturating_sub(1);
                }
                list.push(block);
            }
        }
        self.write(layers, positions);
    }

    /// Returns each block's immediate successors in any rank, and its in-degree.
    fn precedences(&self, layers: &Layers) -> (Vec<Vec<u32>>, Vec<u32>) {
        let root_list = self.net.clusters.len();
        let mut after: Vec<Vec<u32>> = vec![Vec::new(); self.blocks.len()];
        let mut in_degree = vec![0; self.blocks.len()];
        let mut last: Vec<Option<(usize, u32)>> = vec![None; self.lists.len()];
        for (rank, row) in layers.ranks.iter().enumerate() {
            for item in row {
                let mut block = self.block_of[*item as usize];
                let mut cluster = layers.items[*item as usize].cluster;
                loop {
                    let list = cluster.unwrap_or(root_list);
                    let before = last[list].replace((rank, block));
                    match before.filter(|(other, _)| *other == rank) {
                        // The same cluster continues, and so do all its ancestors.
                        Some((_, before)) if before == block => break,
                        Some((_, before)) => {
                            after[before as usize].push(block);
                            in_degree[block as usize] += 1;
                        }
                        None => {}
                    }
                    let Some(outer) = cluster else { break };
                    block = self.first_cluster + outer as u32;
                    cluster = self.net.clusters[outer].parent;
                }
            }
        }
        (after, in_degree)
    }
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;

    use super::*;
    use crate::layout::geometry::{SizedCluster, SizedEdge, SizedGraph, SizedNode};
    use crate::layout::layered::component::Component;
    use crate::layout::layered::frame::Frame;
    use crate::layout::layered::order::crossings::{CrossingCounter, RankGaps};
    use crate::layout::layered::rank::rank;

    /// A graph of 24 nodes, half of them in four clusters, with many edges.
    fn dense_component() -> Component {
        let sized_node = |index: usize| SizedNode {
            cluster: index.is_multiple_of(2).then_some(index / 6),
            ..SizedNode::default()
        };
        let edge = |index: usize| SizedEdge {
            from: index * 7 % 24,
            to: index * 11 % 24,
            ..SizedEdge::default()
        };
        let graph = SizedGraph {
            boxes: (0..24).map(sized_node).collect(),
            clusters: vec![SizedCluster::default(); 4],
            arrows: (0..60).map(edge).collect(),
            ..SizedGraph::default()
        };
        let mut components = Component::split(&graph, &Frame::new(&graph));
        components.sort_by_key(|component| component.nodes.len());
        components.pop().unwrap_or_default()
    }

    #[test]
    fn block_lists_preserve_an_ordering_and_kicks_improve_it() {
        let component = &dense_component();
        let mut layers =
            Layers::new(component, &rank(component), &vec![false; component.edges.len()]);
        let gaps = Rc::new(RankGaps::new(component, &layers));
        let (mut counter, mut positions) = (CrossingCounter::new(&gaps), layers.positions());
        let mut gained = 0;
        for seed in 1..20u64 {
            let key = |item: usize| ((item as u64 + 3) * seed * 2_654_435_761 % 1009) as f64;
            let keys: Vec<f64> = (0..layers.items.len()).map(key).collect();
            let mut sifter = Sifter::new(component, &layers, &gaps);
            sifter.start(&mut layers, &mut positions, &keys);
            let before =
                (layers.ranks.clone(), counter.cost(component, &layers, &positions, u64::MAX));
            let mut other = Sifter::new(component, &layers, &gaps);
            other.derive_lists(&mut layers, &mut positions);
            assert_eq!(layers.ranks, before.0);
            other.kick(&mut layers, &mut positions, before.1);
            assert_eq!(positions, layers.positions());
            let after = counter.cost(component, &layers, &positions, u64::MAX);
            assert!(after <= before.1, "{} after {}", after, before.1);
            gained += before.1 - after;
        }
        assert!(gained > 100, "{gained}");
    }
}
