//! Crossing counting: the cost of an ordering, in segment crossings and segments that cut through a
//! cluster.
//!
//! This is the objective that `order` minimizes.

use std::cmp::Ordering;
use std::rc::Rc;

use crate::layered::component::Component;
use crate::layered::layers::Layers;
use crate::layered::order::search::LARGE_GRAPH_ITEMS;

/// Cost of a crossing between edges without a shared node, and between edges with one, which read
/// as a bundle.
const CROSSING_COST: u64 = 4;
const BUNDLED_CROSSING_COST: u64 = 1;
/// Cost of a segment through an unrelated cluster, which must be routed around it. It equals a few
/// crossings: forbidding cuts would keep the search from reaching better orderings beyond them.
pub(crate) const CUT_COST: u64 = 6 * CROSSING_COST;

/// Maximum number of segment pairs for which pairwise comparison is faster than sorting.
const FEW_PAIRS: usize = 16;

/// The contents of the gaps between ranks, which do not depend on the ordering.
#[derive(Debug)]
pub(crate) struct RankGaps {
    /// Segments in the gap after each rank.
    pub(crate) segments: Vec<Vec<u32>>,
    /// Clusters that span the gap after each rank, with one of their items on either side.
    pub(crate) barriers: Vec<Vec<ClusterBarrier>>,
    /// An item of each cluster in each of its ranks.
    pub(crate) members: Vec<Vec<u32>>,
    /// Opposite endpoints of each item's segments towards earlier and later ranks, in flat lists.
    neighbours: [Vec<Neighbour>; 2],
    offsets: [Vec<u32>; 2],
    /// Whether crossing costs depend on the edges; in a large graph they are uniform.
    is_weighted: bool,
}

/// The opposite endpoint of a segment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Neighbour {
    pub(crate) item: u32,
    key: u32,
    edge_ends: [u32; 2],
}

impl Neighbour {
    /// Returns its sort key within its rank.
    pub(crate) fn sort_key(&self, positions: &[u32]) -> u32 {
        positions[self.item as usize] * 64 + self.key
    }
}

/// A cluster on both sides of a gap.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClusterBarrier {
    pub(crate) items: [u32; 2],
}

impl RankGaps {
    pub(crate) fn new(component: &Component, layers: &Layers) -> RankGaps {
        let mut segments = vec![Vec::new(); layers.ranks.len()];
        for (index, segment) in layers.segments.iter().enumerate() {
            segments[layers.items[segment.ends[0] as usize].rank].push(index as u32);
        }
        let members = members(component, layers);
        let mut barriers: Vec<Vec<ClusterBarrier>> = vec![Vec::new(); layers.ranks.len()];
        for (cluster, members) in members.iter().enumerate() {
            let first = layers.spans[cluster].first;
            for (offset, pair) in members.windows(2).enumerate() {
                barriers[first + offset].push(ClusterBarrier { items: [pair[0], pair[1]] });
            }
        }
        let (mut neighbour, mut first) = ([Vec::new(), Vec::new()], [Vec::new(), Vec::new()]);
        for (side, lists) in [&layers.segments_in, &layers.segments_out].into_iter().enumerate() {
            neighbour[side].reserve(layers.segments.len());
            for list in lists {
                first[side].push(neighbour[side].len() as u32);
                neighbour[side].extend(list.iter().map(|segment| {
                    let segment = &layers.segments[*segment as usize];
                    Neighbour {
                        item: segment.ends[side],
                        key: u32::from(segment.port_keys[side]),
                        edge_ends: segment.edge_ends,
                    }
                }));
            }
            first[side].push(neighbour[side].len() as u32);
        }
        let is_weighted = layers.items.len() <= LARGE_GRAPH_ITEMS;
        RankGaps { segments, barriers, members, neighbours: neighbour, offsets: first, is_weighted }
    }

    /// Returns the opposite endpoints of an item's outgoing or incoming segments.
    pub(crate) fn neighbours(&self, item: u32, is_out: bool) -> &[Neighbour] {
        let (side, item) = (usize::from(is_out), item as usize);
        &self.neighbours[side]
            [self.offsets[side][item] as usize..self.offsets[side][item + 1] as usize]
    }

    /// Returns the cost of a crossing between two edges.
    pub(crate) fn crossing_cost(&self, [a, b]: [u32; 2], [c, d]: [u32; 2]) -> u64 {
        if self.is_weighted && (a == c || a == d || b == c || b == d) {
            BUNDLED_CROSSING_COST
        } else {
            CROSSING_COST
        }
    }

    /// Returns the gain from swapping two items whose segments have these opposite endpoints.
    pub(crate) fn pair_gain(
        &self,
        positions: &[u32],
        (one, other): (&Neighbour, &Neighbour),
    ) -> i64 {
        let (a, b) = (one.sort_key(positions), other.sort_key(positions));
        match a.cmp(&b) {
            Ordering::Equal => 0,
            Ordering::Greater => self.crossing_cost(one.edge_ends, other.edge_ends) as i64,
            Ordering::Less => -(self.crossing_cost(one.edge_ends, other.edge_ends) as i64),
        }
    }

    /// Returns the gain on one side from swapping two items; `scratch` is scratch space.
    pub(crate) fn swap_gain(
        &self,
        positions: &[u32],
        [a, b]: [&[Neighbour]; 2],
        scratch: &mut [Vec<u32>; 2],
    ) -> i64 {
        if self.use_pairwise(a.len() * b.len()) {
            let pairs = a.iter().flat_map(|one| b.iter().map(move |other| (one, other)));
            return pairs.map(|pair| self.pair_gain(positions, pair)).sum();
        }
        for (scratch, segments) in scratch.iter_mut().zip([a, b]) {
            scratch.clear();
            scratch.extend(segments.iter().map(|neighbour| neighbour.sort_key(positions)));
            scratch.sort_unstable();
        }
        inversions(scratch)
    }

    /// Whether to compute the cost by comparing every pair of segments.
    pub(crate) fn use_pairwise(&self, pairs: usize) -> bool {
        self.is_weighted || pairs <= FEW_PAIRS
    }
}

/// Crossing counter with reusable scratch space.
#[derive(Debug)]
pub(crate) struct CrossingCounter {
    gaps: Rc<RankGaps>,
    ends: Vec<(u32, u32, [u32; 2])>,
    tree: Vec<u32>,
    /// For each position in either rank, the number of fences before it.
    before: [Vec<i32>; 2],
}

impl CrossingCounter {
    pub(crate) fn new(gaps: &Rc<RankGaps>) -> CrossingCounter {
        CrossingCounter {
            gaps: Rc::clone(gaps),
            ends: Vec::new(),
            tree: Vec::new(),
            before: [Vec::new(), Vec::new()],
        }
    }

    /// Returns the cost of the ordering.
    pub(crate) fn cost(
        &mut self,
        component: &Component,
        layers: &Layers,
        positions: &[u32],
    ) -> u64 {
        let mut sum = 0;
        for rank in 0..layers.ranks.len() {
            sum += self.crossings(layers, positions, rank);
            sum += self.cuts(component, layers, positions, rank) * CUT_COST;
        }
        sum
    }

    /// Counts the crossings in the gap after `rank` as inversions, with a binary indexed tree
    /// (Barth, Jünger, Mutzel, *Simple and Efficient Bilayer Cross Counting*, 2002).
    fn crossings(&mut self, layers: &Layers, positions: &[u32], rank: usize) -> u64 {
        let segments = &self.gaps.segments[rank];
        if segments.len() < 2 {
            return 0;
        }
        self.ends.clear();
        self.ends.extend(segments.iter().map(|segment| {
            let segment = &layers.segments[*segment as usize];
            let at = |end: usize| sort_key(positions, segment.ends[end], segment.port_keys[end]);
            (at(0), at(1), segment.edge_ends)
        }));
        self.ends.sort_unstable();
        // Few segments: comparing all pairs is faster than any tree.
        if self.gaps.is_weighted || self.ends.len() <= 24 {
            let mut sum = 0;
            for (index, (a, b, edge_ends)) in self.ends.iter().enumerate() {
                let crossed = self.ends[..index].iter().filter(|(c, d, _)| c < a && d > b);
                sum += crossed
                    .map(|(.., others)| self.gaps.crossing_cost(*edge_ends, *others))
                    .sum::<u64>();
            }
            return sum;
        }
        let width = layers.ranks[rank + 1].len() * 64;
        self.tree.clear();
        self.tree.resize(width.next_power_of_two() + 1, 0);
        let (mut sum, mut counted, mut from) = (0u64, 0u64, 0);
        while from < self.ends.len() {
            let same =
                self.ends[from..].iter().take_while(|end| end.0 == self.ends[from].0).count();
            for (_, b, _) in &self.ends[from..from + same] {
                let (mut at, mut end) = (*b as usize + 1, 0u64);
                while at > 0 {
                    end += u64::from(self.tree[at]);
                    at &= at - 1;
                }
                sum += counted - end;
            }
            for (_, b, _) in &self.ends[from..from + same] {
                let mut at = *b as usize + 1;
                while at < self.tree.len() {
                    self.tree[at] += 1;
                    at += at.isolate_lowest_one();
                }
                counted += 1;
            }
            from += same;
        }
        sum * CROSSING_COST
    }

    /// Counts the segments after `rank` that cut through an unrelated cluster.
    ///
    /// Clusters have the same order on both sides, so a segment's cuts are the difference between the
    /// numbers of clusters before its two endpoints, excluding its own. No cluster has to be
    /// visited.
    fn cuts(
        &mut self,
        component: &Component,
        layers: &Layers,
        positions: &[u32],
        rank: usize,
    ) -> u64 {
        let barriers = &self.gaps.barriers[rank];
        if barriers.is_empty() {
            return 0;
        }
        for (side, before) in self.before.iter_mut().enumerate() {
            before.clear();
            before.resize(layers.ranks[rank + side].len() + 1, 0);
            for barrier in barriers {
                before[positions[barrier.items[side] as usize] as usize + 1] += 1;
            }
            for position in 1..before.len() {
                before[position] += before[position - 1];
            }
        }
        let mut sum = 0;
        for segment in &self.gaps.segments[rank] {
            let ends = layers.segments[*segment as usize].ends;
            let at = ends.map(|end| positions[end as usize]);
            let clusters = ends.map(|end| layers.items[end as usize].cluster);
            let mut difference = self.before[0][at[0] as usize] - self.before[1][at[1] as usize];
            let head_clusters = component
                .ancestors(clusters[1])
                .take_while(|cluster| !component.is_descendant(clusters[0], *cluster));
            for own in component.ancestors(clusters[0]).chain(head_clusters) {
                let first = layers.spans[own].first;
                let Some(offset) = rank.checked_sub(first) else { continue };
                let [Some(one), Some(other)] =
                    [offset, offset + 1].map(|offset| self.gaps.members[own].get(offset))
                else {
                    continue;
                };
                difference -= i32::from(positions[*one as usize] < at[0]);
                difference += i32::from(positions[*other as usize] < at[1]);
            }
            sum += u64::from(difference.unsigned_abs());
        }
        sum
    }
}

/// An item of each cluster in each of its ranks.
pub(crate) fn members(component: &Component, layers: &Layers) -> Vec<Vec<u32>> {
    let mut members: Vec<Vec<u32>> =
        layers.spans.iter().map(|span| vec![0; span.last + 1 - span.first]).collect();
    for (index, item) in layers.items.iter().enumerate() {
        for cluster in component.ancestors(item.cluster) {
            // Dummy nodes inside a cluster stay within its span.
            let at = item.rank - layers.spans[cluster].first;
            members[cluster][at] = index as u32;
        }
    }
    members
}

/// Returns a segment endpoint's sort key: the item's position, then the attachment point on the item.
pub(crate) fn sort_key(positions: &[u32], item: u32, key: u8) -> u32 {
    positions[item as usize] * 64 + u32::from(key)
}

/// Returns the cost of the crossing pairs between two sorted lists, minus that of the pairs that
/// would cross after a swap. All crossings cost the same.
fn inversions([a, b]: &[Vec<u32>; 2]) -> i64 {
    let (mut before_swap, mut after_swap) = (0i64, 0i64);
    let (mut below, mut same) = (0, 0);
    for at in a {
        while b.get(below).is_some_and(|other| other < at) {
            below += 1;
        }
        same = same.max(below);
        while b.get(same).is_some_and(|other| other == at) {
            same += 1;
        }
        before_swap += below as i64;
        after_swap += (b.len() - same) as i64;
    }
    (before_swap - after_swap) * CROSSING_COST as i64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::geometry::{SizedCluster, SizedEdge, SizedGraph, SizedNode};
    use crate::layered::frame::Frame;
    use crate::layered::order::search::Search;
    use crate::layered::rank::rank;

    /// A graph of 24 nodes, in clusters of four nested in larger ones.
    fn nested() -> SizedGraph {
        let mut graph = SizedGraph::default();
        for index in 0..6 {
            let parent = (index % 3 != 0).then_some(index / 3 * 3);
            graph.clusters.push(SizedCluster { parent, ..SizedCluster::default() });
        }
        for index in 0..24 {
            let cluster = (index % 7 != 0).then_some(index / 4);
            graph.nodes.push(SizedNode { cluster, ..SizedNode::default() });
        }
        for index in 0..60 {
            let (from, to) = (index * 7 % 24, index * 11 % 24);
            graph.edges.push(SizedEdge { from, to, ..SizedEdge::default() });
        }
        graph
    }

    /// Counts the pairs of a cluster and an unrelated segment after `rank` that changes its side.
    fn cuts_one_by_one(
        component: &Component,
        layers: &Layers,
        gaps: &RankGaps,
        rank: usize,
    ) -> u64 {
        let positions = layers.positions();
        let mut cuts = 0;
        for (cluster, members) in gaps.members.iter().enumerate() {
            let Some(offset) = rank.checked_sub(layers.spans[cluster].first) else { continue };
            let Some(members) = members.get(offset..offset + 2) else { continue };
            for segment in &gaps.segments[rank] {
                let ends = layers.segments[*segment as usize].ends.map(|end| end as usize);
                let is_before =
                    |side: usize| positions[ends[side]] < positions[members[side] as usize];
                let is_inside =
                    |end: usize| component.is_descendant(layers.items[end].cluster, cluster);
                cuts += u64::from(is_before(0) != is_before(1) && !ends.into_iter().any(is_inside));
            }
        }
        cuts
    }

    #[test]
    fn cut_count_matches_brute_force() {
        let graph = nested();
        let components = Component::split(&graph, &Frame::new(&graph));
        let mut seen = 0;
        for component in &components {
            let mut layers = Layers::new(component, &rank(component), false);
            let gaps = Rc::new(RankGaps::new(component, &layers));
            let mut counter = CrossingCounter::new(&gaps);
            let mut search = Search::new(component, &layers);
            for seed in 1..40u64 {
                let key = |item: usize| ((item as u64 + 3) * seed * 2_654_435_761 % 1009) as f64;
                let keys: Vec<f64> = (0..layers.items.len()).map(key).collect();
                search.start(&mut layers, &keys);
                let positions = layers.positions();
                for rank in 0..layers.ranks.len() {
                    let one_by_one = cuts_one_by_one(component, &layers, &gaps, rank);
                    assert_eq!(counter.cuts(component, &layers, &positions, rank), one_by_one);
                    seen += one_by_one;
                }
            }
        }
        assert!(seen > 100, "only {seen} cuts were compared");
    }
}
