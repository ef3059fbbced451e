//! Reading order of a chart: earlier calls go to the left, both within and between clusters.
//!
//! An engine breaks cycles between clusters arbitrarily, which can put a chart's entry point in the
//! middle. This module orders the children of each level (the root and each cluster) starting from
//! the entry point, and `graphviz` passes them to `dot` in that order.

use super::geometry::SizedGraph;

/// A node or cluster, as a child of some level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Child {
    /// A node, by its index.
    Node(usize),
    /// A cluster, by its index.
    Cluster(usize),
}

/// The computed reading order.
#[derive(Debug)]
pub struct ReadingOrder {
    /// Children of the whole chart (first entry), then those of each cluster, in reading order.
    pub levels: Vec<Vec<Child>>,
}

/// Decides the order of all levels.
pub fn reading_order(graph: &SizedGraph) -> ReadingOrder {
    let discovered = preorder_numbers(graph);
    let mut levels = children(graph);
    let mut level_edges: Vec<Vec<(Child, Child)>> = vec![Vec::new(); levels.len()];
    let divergences: Vec<_> =
        graph.edges.iter().map(|edge| diverging_children(graph, edge.from, edge.to)).collect();
    for (level, from, to) in divergences.iter().flatten() {
        level_edges[*level].push((*from, *to));
    }
    let first_seen = first_discovered(graph, &discovered);
    for (level, edges) in levels.iter_mut().zip(&level_edges) {
        level.sort_by_key(|child| first_seen.get(*child));
        *level = topological(level, edges);
    }
    ReadingOrder { levels }
}

/// A number for every node and cluster.
struct ChildNumbers {
    nodes: Vec<usize>,
    clusters: Vec<usize>,
}

impl ChildNumbers {
    fn new(graph: &SizedGraph) -> Self {
        let none = usize::MAX;
        ChildNumbers {
            nodes: vec![none; graph.nodes.len()],
            clusters: vec![none; graph.clusters.len()],
        }
    }

    fn get(&self, child: Child) -> usize {
        match child {
            Child::Node(index) => self.nodes[index],
            Child::Cluster(index) => self.clusters[index],
        }
    }
}

/// Numbers nodes depth-first from the entry nodes (those without incoming edges), starting with the
/// one that reaches the most nodes. Input order is unsuitable, because a trace starts with whatever
/// ran first, often a background task.
fn preorder_numbers(graph: &SizedGraph) -> Vec<usize> {
    let mut next = vec![Vec::new(); graph.nodes.len()];
    let mut has_caller = vec![false; graph.nodes.len()];
    for edge in &graph.edges {
        next[edge.from].push(edge.to);
        has_caller[edge.to] |= edge.from != edge.to;
    }
    let (mut entries, rest): (Vec<usize>, Vec<usize>) =
        (0..graph.nodes.len()).partition(|index| !has_caller[*index]);
    if entries.len() * (graph.nodes.len() + graph.edges.len()) <= MAX_STEPS {
        let mut seen = vec![usize::MAX; graph.nodes.len()];
        // The sort is stable, so entries with equal reach stay in insertion order.
        entries.sort_by_cached_key(|entry| {
            std::cmp::Reverse(depth_first(&next, *entry, |index| {
                std::mem::replace(&mut seen[index], *entry) != *entry
            }))
        });
    }
    let mut number = vec![usize::MAX; graph.nodes.len()];
    let mut count = 0;
    for start in entries.into_iter().chain(rest) {
        depth_first(&next, start, |index| {
            let new = number[index] == usize::MAX;
            if new {
                number[index] = count;
                count += 1;
            }
            new
        });
    }
    number
}

/// Step budget for comparing entries; beyond it, insertion order decides.
const MAX_STEPS: usize = 2_000_000;

/// Runs a depth-first search from `start` over the nodes that `enter` reports as new; returns their
/// number.
fn depth_first(next: &[Vec<usize>], start: usize, mut enter: impl FnMut(usize) -> bool) -> usize {
    let mut entered = 0;
    let mut stack = vec![start];
    while let Some(index) = stack.pop() {
        if enter(index) {
            entered += 1;
            stack.extend(next[index].iter().rev());
        }
    }
    entered
}

/// Returns the earliest discovered node inside each child.
fn first_discovered(graph: &SizedGraph, discovered: &[usize]) -> ChildNumbers {
    let mut first = ChildNumbers::new(graph);
    first.nodes.copy_from_slice(discovered);
    for (index, number) in discovered.iter().enumerate() {
        for cluster in graph.clusters_of(index) {
            first.clusters[cluster] = first.clusters[cluster].min(*number);
        }
    }
    first
}

/// The level at index 0 is the chart, that at `cluster + 1` the inside of a cluster.
fn children(graph: &SizedGraph) -> Vec<Vec<Child>> {
    let mut levels = vec![Vec::new(); graph.clusters.len() + 1];
    let level_of = |cluster: Option<usize>| cluster.map_or(0, |cluster| cluster + 1);
    for (index, sized) in graph.nodes.iter().enumerate() {
        levels[level_of(sized.cluster)].push(Child::Node(index));
    }
    for (index, cluster) in graph.clusters.iter().enumerate() {
        levels[level_of(cluster.parent)].push(Child::Cluster(index));
    }
    levels
}

/// Returns the level at which an edge's endpoints are in different children, and those children;
/// `None` for a self-loop.
fn diverging_children(graph: &SizedGraph, from: usize, to: usize) -> Option<(usize, Child, Child)> {
    if from == to {
        return None;
    }
    let (from_clusters, to_clusters) = (graph.clusters_of(from), graph.clusters_of(to));
    let common = from_clusters
        .iter()
        .rev()
        .zip(to_clusters.iter().rev())
        .take_while(|(a, b)| a == b)
        .count();
    let level =
        common.checked_sub(1).map_or(0, |depth| from_clusters[from_clusters.len() - 1 - depth] + 1);
    let child = |clusters: &[usize], index: usize| match clusters.len().checked_sub(common + 1) {
        Some(depth) => Child::Cluster(clusters[depth]),
        None => Child::Node(index),
    };
    Some((level, child(&from_clusters, from), child(&to_clusters, to)))
}

/// Sorts `level` topologically, ignoring the back edges of a depth-first search.
///
/// Uses Kahn's algorithm on the remaining edges. Among ready children, the one discovered first
/// comes next.
fn topological(level: &[Child], edges: &[(Child, Child)]) -> Vec<Child> {
    let mut sorted = level.to_vec();
    sorted.sort_unstable();
    let position = |child: Child| sorted.binary_search(&child).unwrap_or_default();
    let mut local = vec![0; level.len()];
    for (index, child) in level.iter().enumerate() {
        local[position(*child)] = index;
    }
    let mut next = vec![Vec::new(); level.len()];
    for (from, to) in edges {
        next[local[position(*from)]].push(local[position(*to)]);
    }
    let finished = finish_times(&next);
    let mut in_degree = vec![0usize; level.len()];
    for (from, targets) in next.iter_mut().enumerate() {
        // All edges but back edges lead to a child that finished earlier.
        targets.retain(|to| finished[*to] < finished[from]);
        for to in targets.iter() {
            in_degree[*to] += 1;
        }
    }
    let mut ready: std::collections::BTreeSet<usize> =
        (0..level.len()).filter(|index| in_degree[*index] == 0).collect();
    let mut order = Vec::with_capacity(level.len());
    while let Some(index) = ready.pop_first() {
        order.push(level[index]);
        for to in &next[index] {
            in_degree[*to] -= 1;
            if in_degree[*to] == 0 {
                ready.insert(*to);
            }
        }
    }
    order
}

/// Returns depth-first finish times, starting at the first child. It is iterative, because charts
/// may be arbitrarily long chains.
fn finish_times(next: &[Vec<usize>]) -> Vec<usize> {
    let mut finished = vec![0; next.len()];
    let mut seen = vec![false; next.len()];
    let mut clock = 0;
    for start in 0..next.len() {
        if std::mem::replace(&mut seen[start], true) {
            continue;
        }
        let mut stack = vec![(start, 0)];
        while let Some((index, step)) = stack.last_mut() {
            let Some(to) = next[*index].get(*step).copied() else {
                clock += 1;
                finished[*index] = clock;
                stack.pop();
                continue;
            };
            *step += 1;
            if !std::mem::replace(&mut seen[to], true) {
                stack.push((to, 0));
            }
        }
    }
    finished
}

#[cfg(test)]
/// Numbers nodes by traversing all levels in order.
fn positions(levels: &[Vec<Child>], nodes: usize) -> Vec<usize> {
    let mut position = vec![0; nodes];
    let mut count = 0;
    let mut stack: Vec<Child> = levels[0].iter().rev().copied().collect();
    while let Some(child) = stack.pop() {
        match child {
            Child::Node(index) => {
                position[index] = count;
                count += 1;
            }
            Child::Cluster(index) => stack.extend(levels[index + 1].iter().rev()),
        }
    }
    position
}

#[cfg(test)]
mod tests {
    use super::super::geometry::{SizedCluster, SizedEdge, SizedNode};
    use super::*;

    fn graph(
        clusters: &[Option<usize>],
        nodes: &[Option<usize>],
        edges: &[(usize, usize)],
    ) -> SizedGraph {
        SizedGraph {
            clusters: clusters
                .iter()
                .map(|parent| SizedCluster { parent: *parent, ..SizedCluster::default() })
                .collect(),
            nodes: nodes
                .iter()
                .map(|cluster| SizedNode { cluster: *cluster, ..SizedNode::default() })
                .collect(),
            edges: edges
                .iter()
                .map(|(from, to)| SizedEdge { from: *from, to: *to, ..SizedEdge::default() })
                .collect(),
            ..SizedGraph::default()
        }
    }

    #[test]
    fn a_back_edge_between_clusters_keeps_the_entry_first() {
        // Nodes 0 and 1 in cluster 0, entry 2 and its callback 3 in cluster 1: 2 -> 0 -> 1 -> 3.
        let graph =
            graph(&[None, None], &[Some(0), Some(0), Some(1), Some(1)], &[(2, 0), (0, 1), (1, 3)]);
        let order = reading_order(&graph);
        assert_eq!(order.levels[0], [Child::Cluster(1), Child::Cluster(0)]);
        assert_eq!(positions(&order.levels, 4), [2, 3, 0, 1]);
    }

    #[test]
    fn the_entry_that_reaches_most_nodes_comes_first() {
        // Node 0 is seen first and leads to 1; the flow that starts at 2 leads to 3, 1 and 4.
        let graph = graph(&[], &[None; 5], &[(0, 1), (2, 3), (3, 1), (3, 4)]);
        let order = reading_order(&graph);
        assert_eq!(order.levels[0][..2], [Child::Node(2), Child::Node(3)]);
    }

    #[test]
    fn every_node_of_a_cyclic_graph_has_one_position() {
        let graph = graph(
            &[None, Some(0), None],
            &[Some(1), Some(0), Some(2), None, Some(2)],
            &[(0, 1), (1, 2), (2, 3), (3, 0), (3, 3), (4, 2), (2, 4), (1, 4)],
        );
        let order = reading_order(&graph);
        let mut positions = positions(&order.levels, 5);
        positions.sort_unstable();
        assert_eq!(positions, [0, 1, 2, 3, 4]);
    }

    #[test]
    fn a_chain_of_any_length_is_ordered() {
        let edges: Vec<(usize, usize)> = (0..50_000).map(|index| (index, index + 1)).collect();
        let graph = graph(&[], &vec![None; 50_001], &edges);
        let order = reading_order(&graph);
        assert!(
            positions(&order.levels, 50_001)
                .iter()
                .enumerate()
                .all(|(index, position)| index == *position)
        );
    }
}
