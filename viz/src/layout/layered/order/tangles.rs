//! Finds the items with a link that crosses another link or cuts through a cluster.
//!
//! Used by `sift` for pruning: moving a block without such a link cannot reduce the cost, and in
//! most charts most blocks have none.

use crate::layout::layered::layers::Layers;
use crate::layout::layered::net::Net;
use crate::layout::layered::order::crossings::{Gaps, value};

/// The items and clusters involved in crossings or cuts in one ordering.
#[derive(Debug, Default)]
pub(crate) struct Tangles {
    items: Vec<bool>,
    /// Clusters that contain such an item or are cut by a link.
    clusters: Vec<bool>,
    ends: Vec<(u32, u32, u32)>,
}

impl Tangles {
    /// Recomputes the sets.
    pub(crate) fn find(&mut self, net: &Net, layers: &Layers, (gaps, places): (&Gaps, &[u32])) {
        self.items.clear();
        self.items.resize(layers.items.len(), false);
        self.clusters.clear();
        self.clusters.resize(net.clusters.len(), false);
        for (rank, links) in gaps.links.iter().enumerate() {
            self.crossings(layers, places, links);
            for fence in &gaps.fences[rank] {
                for link in links {
                    if fence.is_cut(net, layers, places, *link) {
                        self.clusters[fence.cluster] = true;
                        self.mark(layers, *link);
                    }
                }
            }
        }
        for (index, item) in layers.items.iter().enumerate() {
            if self.items[index] {
                net.path(item.cluster).for_each(|cluster| self.clusters[cluster] = true);
            }
        }
    }

    /// Marks the ends of links that cross another one of the same gap.
    fn crossings(&mut self, layers: &Layers, places: &[u32], links: &[u32]) {
        let mut ends = std::mem::take(&mut self.ends);
        ends.clear();
        ends.extend(links.iter().map(|id| {
            let link = &layers.links[*id as usize];
            let at = |end: usize| value(places, link.ends[end], link.keys[end]);
            (at(0), at(1), *id)
        }));
        ends.sort_unstable();
        // Prefix maximum of the endpoints of earlier links, then suffix minimum of later ones.
        let mut far = 0;
        for group in ends.chunk_by(|a, b| a.0 == b.0) {
            for (_, end, link) in group {
                if *end < far {
                    self.mark(layers, *link);
                }
            }
            far = far.max(group.iter().map(|link| link.1).max().unwrap_or(0));
        }
        let mut near = u32::MAX;
        for group in ends.chunk_by(|a, b| a.0 == b.0).rev() {
            for (_, end, link) in group {
                if *end > near {
                    self.mark(layers, *link);
                }
            }
            near = near.min(group.iter().map(|link| link.1).min().unwrap_or(u32::MAX));
        }
        self.ends = ends;
    }

    fn mark(&mut self, layers: &Layers, link: u32) {
        layers.links[link as usize].ends.iter().for_each(|end| self.items[*end as usize] = true);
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
    fn tangled(boxes: usize, inside: &[usize], arrows: &[(usize, usize)]) -> (Vec<u32>, bool) {
        let every = vec![SizedNode::default(); boxes];
        let mut graph = SizedGraph { boxes: every, ..SizedGraph::default() };
        if !inside.is_empty() {
            graph.clusters.push(SizedCluster::default());
        }
        inside.iter().for_each(|index| graph.boxes[*index].cluster = Some(0));
        let arrow = |(from, to): &(usize, usize)| SizedEdge {
            from: *from,
            to: *to,
            // Otherwise the cluster would be kept in one rank.
            hints: EdgeHints { weight: 100.0, ..EdgeHints::default() },
            ..SizedEdge::default()
        };
        graph.arrows = arrows.iter().map(arrow).collect();
        let nets = Net::parts(&graph, &Frame::new(&graph));
        assert_eq!(nets.len(), 1);
        let net = &nets[0];
        let layers = Layers::new(net, &rank(net), &vec![false; arrows.len()]);
        let mut tangles = Tangles::default();
        tangles.find(net, &layers, (&Gaps::new(net, &layers), &layers.places()));
        let items = (0..boxes as u32).filter(|item| tangles.has_item(*item)).collect();
        (items, !inside.is_empty() && tangles.has_cluster(0))
    }

    #[test]
    fn exactly_the_crossing_items_are_found() {
        let crossing = [(0, 3), (1, 2), (0, 2), (1, 4)];
        assert_eq!(tangled(5, &[], &crossing), (vec![0, 1, 2, 3], false));
        assert_eq!(tangled(4, &[], &[(0, 2), (1, 3), (0, 3)]), (vec![], false));
    }

    #[test]
    fn cluster_cuts_are_found() {
        // The edge from 0 to 3 starts before the cluster of 1 and 2 and ends after it.
        assert_eq!(tangled(4, &[1, 2], &[(0, 2), (0, 3), (1, 3)]), (vec![0, 3], true));
        assert_eq!(tangled(4, &[1, 3], &[(0, 2), (0, 3), (1, 3)]), (vec![], false));
    }
}
