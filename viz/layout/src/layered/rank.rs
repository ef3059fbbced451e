//! Rank assignment by network simplex (Gansner et al. 1993).
//!
//! Step 4 of the layered layout. Edge length is minimized over all clusters at once, so the ranking
//! is global. Each cluster has virtual first-rank and last-rank nodes that keep it compact.

use petgraph::unionfind::UnionFind;

use crate::geometry::RankKind;
use crate::layered::component::Component;
use crate::layered::simplex::Arc;
use crate::layered::{acyclic, simplex};

/// Cost of lengthening an edge of weight 1 by one rank.
const EDGE_WEIGHT: f64 = 4.0;
/// Cost of lengthening a cluster by one rank, equal to two edges. A compact cluster obstructs few
/// edges and stays compact when the graph changes; a higher weight lengthens the edges between
/// clusters.
const CLUSTER_WEIGHT: i64 = 8;
/// Work budget of the network simplex: pivots times nodes.
const WORK_BUDGET: usize = 60_000_000;

/// The rank assignment of a component.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ranking {
    /// Rank of each node, from 0.
    pub(crate) rank: Vec<usize>,
    /// Whether each edge is reversed.
    pub(crate) reversed: Vec<bool>,
    /// Number of ranks, including empty ones.
    pub(crate) count: usize,
}

/// Ranks the nodes of `component`. With labels, edges span two ranks and labels go in the one between.
///
/// Among equal-cost rankings, each node takes the earliest rank. That ranking is unique, so it
/// changes as little as possible when the graph does.
pub(crate) fn rank(component: &Component) -> Ranking {
    if component.is_sequence {
        return Ranking::new(component, ranks_in_order(component));
    }

    let step = if component.edges.iter().any(|edge| edge.label.is_some()) { 2 } else { 1 };
    let (group, groups) = groups(component);
    let constrains = |index: usize| {
        let edge = &component.edges[index];
        edge.hints.constraint && group[edge.from] != group[edge.to]
    };
    let constraining: Vec<usize> =
        (0..component.edges.len()).filter(|index| constrains(*index)).collect();
    let ends: Vec<(usize, usize, f64)> = constraining
        .iter()
        .map(|index| {
            let edge = &component.edges[*index];
            (group[edge.from], group[edge.to], edge.hints.weight)
        })
        .collect();
    let (firsts, lasts) = min_max_groups(component, &group);
    let mut reversals = acyclic::reversed(groups, &ends);
    for (is_reversed, (from, to, _)) in reversals.iter_mut().zip(&ends) {
        // Nothing may precede the first rank or follow the last.
        if firsts.contains(to) || lasts.contains(from) {
            *is_reversed = true;
        } else if firsts.contains(from) || lasts.contains(to) {
            *is_reversed = false;
        }
    }
    let mut arcs: Vec<Arc> = Vec::with_capacity(ends.len());
    for ((index, (from, to, weight)), is_reversed) in constraining.iter().zip(&ends).zip(&reversals)
    {
        let (from, to) = if *is_reversed { (*to, *from) } else { (*from, *to) };
        arcs.push(Arc {
            from: from as u32,
            to: to as u32,
            min_length: step * i64::from(component.edges[*index].hints.min_len.min(1000)),
            weight: (weight.clamp(0.0, 1000.0) * EDGE_WEIGHT).round() as i64,
        });
    }
    let nodes = add_cluster_bounds(component, &group, groups, &mut arcs);
    for (list, is_first) in [(&firsts, true), (&lasts, false)] {
        for extreme in list {
            for other in (0..groups).filter(|other| !list.contains(other)) {
                let (from, to) = if is_first { (*extreme, other) } else { (other, *extreme) };
                arcs.push(Arc { from: from as u32, to: to as u32, min_length: 0, weight: 0 });
            }
        }
    }
    prefer_earliest_ranks(groups, nodes, &mut arcs);
    let nodes = nodes + 1;
    let positions = simplex::solve(nodes, &arcs, WORK_BUDGET / nodes, None);
    let mut rank: Vec<usize> =
        group.iter().map(|group| positions[*group].max(0) as usize).collect();
    let min = rank.iter().copied().min().unwrap_or(0);
    rank.iter_mut().for_each(|rank| *rank -= min);
    Ranking::new(component, rank)
}

impl Ranking {
    fn new(component: &Component, rank: Vec<usize>) -> Ranking {
        let reversed = component.edges.iter().map(|edge| rank[edge.from] > rank[edge.to]).collect();
        let count = rank.iter().copied().max().map_or(0, |last| last + 1);
        Ranking { rank, reversed, count }
    }
}

/// Ranks the nodes in their order, with a rank for labels after each upper end of an edge that has one.
fn ranks_in_order(component: &Component) -> Vec<usize> {
    let mut steps = vec![1; component.nodes.len()];
    for edge in component.edges.iter().filter(|edge| edge.label.is_some()) {
        steps[edge.from.min(edge.to)] = 2;
    }
    steps.into_iter().scan(0, |next, step| Some(std::mem::replace(next, *next + step))).collect()
}

/// Makes the earliest equal-cost ranking the unique optimum: node number `nodes` pulls on all
/// `groups` with arcs whose total weight is below any other.
fn prefer_earliest_ranks(groups: usize, nodes: usize, arcs: &mut Vec<Arc>) {
    // A tree cut has at most `groups` of these arcs, so they never outweigh an original arc.
    let scale = groups as i64 + 1;
    arcs.iter_mut().for_each(|arc| arc.weight *= scale);
    let first = nodes as u32;
    arcs.extend((0..groups as u32).map(|to| Arc { from: first, to, min_length: 0, weight: 1 }));
}

/// Contracts nodes that share a rank; returns each node's group and the number of groups.
fn groups(component: &Component) -> (Vec<usize>, usize) {
    let mut sets = UnionFind::<usize>::new(component.nodes.len());
    for (_, group) in &component.ranks {
        for pair in group.windows(2) {
            sets.union(pair[0], pair[1]);
        }
    }
    let mut number = vec![usize::MAX; component.nodes.len()];
    let mut count = 0;
    let group = (0..component.nodes.len())
        .map(|node| {
            let root = sets.find(node);
            if number[root] == usize::MAX {
                number[root] = count;
                count += 1;
            }
            number[root]
        })
        .collect();
    (group, count)
}

/// Returns the groups constrained to the first and to the last rank.
fn min_max_groups(component: &Component, group: &[usize]) -> (Vec<usize>, Vec<usize>) {
    let groups_of = |wanted: RankKind| {
        let lists = component.ranks.iter().filter(|(kind, _)| *kind == wanted);
        let mut found: Vec<usize> =
            lists.filter_map(|(_, list)| list.first()).map(|node| group[*node]).collect();
        found.sort_unstable();
        found.dedup();
        found
    };
    let (firsts, mut lasts) = (groups_of(RankKind::First), groups_of(RankKind::Last));
    lasts.retain(|last| !firsts.contains(last));
    (firsts, lasts)
}

/// Adds virtual first-rank and last-rank nodes for each cluster, joined by an arc; returns the node
/// count.
fn add_cluster_bounds(
    component: &Component,
    group: &[usize],
    groups: usize,
    arcs: &mut Vec<Arc>,
) -> usize {
    let mut members: Vec<Vec<usize>> = vec![Vec::new(); component.clusters.len()];
    for (node, sized) in component.nodes.iter().enumerate() {
        for cluster in component.ancestors(sized.cluster) {
            members[cluster].push(group[node]);
        }
    }
    let mut next = groups as u32;
    for list in &mut members {
        list.sort_unstable();
        list.dedup();
        if list.len() < 2 {
            continue;
        }
        let (first, last) = (next, next + 1);
        next += 2;
        for member in list {
            let member = *member as u32;
            arcs.push(Arc { from: first, to: member, min_length: 0, weight: 0 });
            arcs.push(Arc { from: member, to: last, min_length: 0, weight: 0 });
        }
        arcs.push(Arc { from: first, to: last, min_length: 0, weight: CLUSTER_WEIGHT });
    }
    next as usize
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::geometry::{SizedCluster, SizedEdge, SizedGraph, SizedNode};
    use crate::layered::frame::Frame;

    fn ranks(clusters: &[Option<usize>], edges: &[(usize, usize)]) -> Vec<usize> {
        let count = clusters.iter().flatten().max().map_or(0, |last| last + 1);
        let sized_node =
            |cluster: &Option<usize>| SizedNode { cluster: *cluster, ..SizedNode::default() };
        let edge = |(from, to): &(usize, usize)| SizedEdge {
            from: *from,
            to: *to,
            ..SizedEdge::default()
        };
        let graph = SizedGraph {
            nodes: clusters.iter().map(sized_node).collect(),
            clusters: vec![SizedCluster::default(); count],
            edges: edges.iter().map(edge).collect(),
            ..SizedGraph::default()
        };
        rank(&Component::split(&graph, &Frame::new(&graph))[0]).rank
    }

    #[test]
    fn equal_cost_ties_take_the_earlier_rank() {
        // Node 4 can go right after 0 or right before 3, with the same total edge length.
        let edges = [(0, 1), (1, 2), (2, 3), (0, 4), (4, 3)];
        assert_eq!(ranks(&[None; 5], &edges), [0, 1, 2, 3, 1]);
    }

    #[test]
    fn clusters_stay_compact() {
        // Node 3, called from outside, would otherwise come right after 0.
        let edges = [(0, 1), (1, 2), (2, 4), (0, 3), (3, 4)];
        let clusters = [None, None, None, Some(0), Some(0)];
        assert_eq!(ranks(&clusters, &edges), [0, 1, 2, 2, 3]);
    }
}
