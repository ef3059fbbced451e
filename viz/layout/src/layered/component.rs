//! One connected component of the graph, with local indices.
//!
//! Step 2 of the layered layout: nodes that no edge or cluster connects are laid out separately,
//! and the components are packed at the end.

use petgraph::unionfind::UnionFind;

use crate::geometry::{EdgeHints, RankKind, SizedGraph};
use crate::layered::frame::{ClusterPadding, Frame, FrameNode};

/// A cluster of a component.
#[derive(Clone, Debug)]
pub(crate) struct ComponentCluster {
    pub(crate) parent: Option<usize>,
    pub(crate) depth: usize,
    pub(crate) padding: ClusterPadding,
    /// Index in the full graph.
    pub(crate) global_index: usize,
    /// Its preorder interval in the cluster tree: its own number, and one past its last
    /// descendant's.
    preorder_range: (u32, u32),
}

/// An edge of a component.
#[derive(Clone, Debug)]
pub(crate) struct ComponentEdge {
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) from_port: Option<usize>,
    pub(crate) to_port: Option<usize>,
    pub(crate) label: Option<(f64, f64)>,
    pub(crate) hints: EdgeHints,
    /// Index in the full graph.
    pub(crate) global_index: usize,
}

/// A connected component.
#[derive(Clone, Debug, Default)]
pub(crate) struct Component {
    pub(crate) nodes: Vec<FrameNode>,
    /// Each node's index in the full graph.
    pub(crate) global_indices: Vec<usize>,
    /// Outer clusters before inner ones.
    pub(crate) clusters: Vec<ComponentCluster>,
    pub(crate) edges: Vec<ComponentEdge>,
    pub(crate) ranks: Vec<(RankKind, Vec<usize>)>,
    /// Each node's `across` coordinate in a previous layout.
    pub(crate) previous: Vec<Option<f64>>,
    /// Whether its nodes are ranked in their order.
    pub(crate) is_sequence: bool,
}

impl Component {
    /// Returns the components of `graph`, ordered by first node. Clusters without nodes belong to
    /// none.
    pub(crate) fn split(graph: &SizedGraph, frame: &Frame) -> Vec<Component> {
        let (nodes, clusters) = (graph.nodes.len(), graph.clusters.len());
        let mut sets = UnionFind::<usize>::new(nodes + clusters);
        for (index, sized) in graph.nodes.iter().enumerate() {
            if let Some(cluster) = sized.cluster {
                sets.union(index, nodes + cluster);
            }
        }
        for (index, cluster) in graph.clusters.iter().enumerate() {
            if let Some(parent) = cluster.parent {
                sets.union(nodes + index, nodes + parent);
            }
        }
        for edge in &graph.edges {
            sets.union(edge.from, edge.to);
        }
        // Nodes with a shared rank constraint must be in one component.
        for (_, group) in &graph.hints.ranks {
            for pair in group.windows(2) {
                sets.union(pair[0], pair[1]);
            }
        }
        if graph.hints.is_sequence {
            for index in 1..nodes {
                sets.union(0, index);
            }
        }
        let mut components: Vec<Component> = Vec::new();
        let mut component_of: Vec<Option<usize>> = vec![None; nodes + clusters];
        let mut local = vec![0usize; nodes + clusters];
        for (index, local) in local.iter_mut().enumerate().take(nodes) {
            let root = sets.find(index);
            let component = *component_of[root].get_or_insert_with(|| {
                let is_sequence = graph.hints.is_sequence;
                components.push(Component { is_sequence, ..Component::default() });
                components.len() - 1
            });
            let component = &mut components[component];
            *local = component.nodes.len();
            component.nodes.push(frame.nodes[index].clone());
            component.global_indices.push(index);
            component.previous.push(frame.previous.get(index).copied().flatten());
        }
        let is_used = non_empty_clusters(graph);
        for (index, cluster) in graph.clusters.iter().enumerate() {
            let root = sets.find(nodes + index);
            let Some(component) = component_of[root].filter(|_| is_used[index]) else { continue };
            let component = &mut components[component];
            let parent = cluster.parent.map(|parent| local[nodes + parent]);
            local[nodes + index] = component.clusters.len();
            let depth = parent.map_or(0, |parent| component.clusters[parent].depth + 1);
            let padding = frame.padding[index];
            component.clusters.push(ComponentCluster {
                parent,
                depth,
                padding,
                global_index: index,
                preorder_range: (0, 1),
            });
        }
        let inner = |cluster: usize| local[nodes + cluster];
        for (index, edge) in graph.edges.iter().enumerate() {
            let Some(component) = component_of[sets.find(edge.from)] else { continue };
            let if_contains = |requested: Option<usize>, end: usize| {
                requested.filter(|requested| graph.clusters_of(end).contains(requested)).map(inner)
            };
            let hints = EdgeHints {
                from_cluster: if_contains(edge.hints.from_cluster, edge.from),
                to_cluster: if_contains(edge.hints.to_cluster, edge.to),
                ..edge.hints
            };
            components[component].edges.push(ComponentEdge {
                from: local[edge.from],
                to: local[edge.to],
                from_port: edge.from_port,
                to_port: edge.to_port,
                label: frame.labels[index],
                hints,
                global_index: index,
            });
        }
        for (kind, group) in &graph.hints.ranks {
            let Some(component) = group.first().and_then(|at| component_of[sets.find(*at)]) else {
                continue;
            };
            components[component].ranks.push((*kind, group.iter().map(|at| local[*at]).collect()));
        }
        for component in &mut components {
            for node in &mut component.nodes {
                node.cluster = node.cluster.map(inner);
            }
            component.number_clusters();
        }
        components
    }

    /// Numbers clusters in preorder, so that each one's descendants are contiguous.
    fn number_clusters(&mut self) {
        let mut sizes = vec![1u32; self.clusters.len()];
        for index in (0..self.clusters.len()).rev() {
            if let Some(parent) = self.clusters[index].parent {
                sizes[parent] += sizes[index];
            }
        }
        let (mut next, mut free) = (0, vec![0; self.clusters.len()]);
        for index in 0..self.clusters.len() {
            let free_in = match self.clusters[index].parent {
                Some(parent) => &mut free[parent],
                None => &mut next,
            };
            let first = *free_in;
            *free_in += sizes[index];
            free[index] = first + 1;
            self.clusters[index].preorder_range = (first, first + sizes[index]);
        }
    }

    /// The clusters around `cluster` and itself, innermost first.
    pub(crate) fn ancestors(&self, cluster: Option<usize>) -> impl Iterator<Item = usize> + '_ {
        std::iter::successors(cluster, |at| self.clusters[*at].parent)
    }

    /// Whether `inner` is `outer` or a descendant of it.
    pub(crate) fn is_descendant(&self, inner: Option<usize>, outer: usize) -> bool {
        let (first, end) = self.clusters[outer].preorder_range;
        inner.is_some_and(|inner| (first..end).contains(&self.clusters[inner].preorder_range.0))
    }

    /// Returns the child of `parent` that is or contains `cluster`; `None` if `cluster` is
    /// `parent`.
    pub(crate) fn child_towards(
        &self,
        parent: Option<usize>,
        cluster: Option<usize>,
    ) -> Option<usize> {
        let depth = parent.map_or(0, |parent| self.clusters[parent].depth + 1);
        self.ancestors(cluster).find(|at| self.clusters[*at].depth == depth)
    }

    /// Returns the lowest common ancestor of two clusters.
    pub(crate) fn common_ancestor(&self, a: Option<usize>, b: Option<usize>) -> Option<usize> {
        self.ancestors(a).find(|at| self.is_descendant(b, *at))
    }
}

/// Returns whether each cluster contains a node, at any depth.
fn non_empty_clusters(graph: &SizedGraph) -> Vec<bool> {
    let mut is_used = vec![false; graph.clusters.len()];
    for sized in &graph.nodes {
        let mut next = sized.cluster;
        while let Some(cluster) = next.filter(|cluster| !is_used[*cluster]) {
            is_used[cluster] = true;
            next = graph.clusters[cluster].parent;
        }
    }
    is_used
}
