//! Finds the items with a segment that crosses another segment or cuts through a cluster.
//!
//! Used by `sift` for pruning: moving a block without such a segment cannot reduce the cost, and in
//! most charts most blocks have none.

use crate::layout::layered::component::Component;
use crate::layout::layered::layers::Layers;
use crate::layout::layered::order::crossings::{RankGaps, sort_key};

/// The items and clusters involved in crossings or cuts in one ordering.
#[derive(Debug, Default)]
pub(crate) struct Conflicts {
    items: Vec<bool>,
    /// Clusters that contain such an item or are cut by a segment.
    clusters: Vec<bool>,
    ends: Vec<(u32, u32, u32)>,
}

impl Conflicts {
    /// Recomputes the sets.
    pub(crate) fn find(
        &mut self,
        component: &Component,
        layers: &Layers,
        (gaps, positions): (&RankGaps, &[u32]),
    ) {
        self.items.clear();
        self.items.resize(layers.items.len(), false);
        self.clusters.clear();
        self.clusters.resize(component.clusters.len(), false);
        for (rank, segments) in gaps.segments.iter().enumerate() {
            self.crossings(layers, positions, segments);
            for barrier in &gaps.barriers[rank] {
                for segment in segments {
                    if barrier.is_cut(component, layers, positions, *segment) {
                        self.clusters[barrier.cluster] = true;
                        self.mark(layers, *segment);
                    }
                }
            }
        }
        for (index, item) in layers.items.iter().enumerate() {
            if self.items[index] {
                component.ancestors(item.cluster).for_each(|cluster| self.clusters[cluster] = true);
            }
        }
    }

    /// Marks the ends of segments that cross another one of the same gap.
    fn crossings(&mut self, layers: &Layers, positions: &[u32], segments: &[u32]) {
        let mut ends = std::mem::take(&mut self.ends);
        ends.clear();
        ends.extend(segments.iter().map(|id| {
            let segment = &layers.segments[*id as usize];
            let at = |end: usize| sort_key(positions, segment.ends[end], segment.port_keys[end]);
            (at(0), at(1), *id)
        }));
        ends.sort_unstable();
        // Prefix maximum of the endpoints of earlier segments, then suffix minimum of later ones.
        let mut prefix_max = 0;
        for group in ends.chunk_by(|a, b| a.0 == b.0) {
            for (_, end, segment) in group {
                if *end < prefix_max {
                    self.mark(layers, *segment);
                }
            }
            prefix_max = prefix_max.max(group.iter().map(|segment| segment.1).max().unwrap_or(0));
        }
        let mut suffix_min = u32::MAX;
        for group in ends.chunk_by(|a, b| a.0 == b.0).rev() {
            for (_, end, segment) in group {
                if *end > suffix_min {
                    self.mark(layers, *segment);
                }
            }
            suffix_min =
                suffix_min.min(group.iter().map(|segment| segment.1).min().unwrap_or(u32::MAX));
        }
        self.ends = ends;
    }

    fn mark(&mut self, layers: &Layers, segment: u32) {
        layers.segments[segment as usize]
            .ends
            .iter()
            .for_each(|end| self.items[*end as usize] = true);
    }

    pub(crate) fn has_item(&self, item: u32) -> bool {
        self.items[item as usize]
    }

    pub(crate) fn has_cluster(&self, cluster: usize) -> bool {
        self.clusters[cluster]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::geometry::{EdgeHints, SizedCluster, SizedEdge, SizedGraph, SizedNode};
    use crate::layout::layered::frame::Frame;
    use crate::layout::layered::rank::rank;

    /// Returns the nodes and clusters with crossings or cuts, with each rank ordered by node
    /// number.
    fn conflicting(nodes: usize, inside: &[usize], edges: &[(usize, usize)]) -> (Vec<u32>, bool) {
        let every = vec![SizedNode::default(); nodes];
        let mut graph = SizedGraph { boxes: every, ..SizedGraph::default() };
        if !inside.is_empty() {
            graph.clusters.push(SizedCluster::default());
        }
        inside.iter().for_each(|index| graph.boxes[*index].cluster = Some(0));
        let edge = |(from, to): &(usize, usize)| SizedEdge {
            from: *from,
            to: *to,
            // Otherwise the cluster would be kept in one rank.
            hints: EdgeHints { weight: 100.0, ..EdgeHints::default() },
            ..SizedEdge::default()
        };
        graph.arrows = edges.iter().map(edge).collect();
        let components = Component::split(&graph, &Frame::new(&graph));
        assert_eq!(components.len(), 1);
        let component = &components[0];
        let layers = Layers::new(component, &rank(component), &vec![false; edges.len()]);
        let mut conflicts = Conflicts::default();
        conflicts.find(
            component,
            &layers,
            (&RankGaps::new(component, &layers), &layers.positions()),
        );
        let items = (0..nodes as u32).filter(|item| conflicts.has_item(*item)).collect();
        (items, !inside.is_empty() && conflicts.has_cluster(0))
    }

    #[test]
    fn exactly_the_crossing_items_are_found() {
        let crossing = [(0, 3), (1, 2), (0, 2), (1, 4)];
        assert_eq!(conflicting(5, &[], &crossing), (vec![0, 1, 2, 3], false));
        assert_eq!(conflicting(4, &[], &[(0, 2), (1, 3), (0, 3)]), (vec![], false));
    }

    #[test]
    fn cluster_cuts_are_found() {
        // The edge from 0 to 3 starts before the cluster of 1 and 2 and ends after it.
        assert_eq!(conflicting(4, &[1, 2], &[(0, 2), (0, 3), (1, 3)]), (vec![0, 3], true));
        assert_eq!(conflicting(4, &[1, 3], &[(0, 2), (0, 3), (1, 3)]), (vec![], false));
    }
}
