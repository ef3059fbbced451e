//! The charts that layouts are measured on: written ones, generated call flows, and large layered
//! graphs, each the same on every machine.
//!
//! ```text
//! written/*.txt --written::all--> Chart --dot::write-----------> what `dot` reads
//! seeds ---------flows::chart---> Chart --Chart::flow_graph----> what `draw` takes
//! sizes ---------layered::chart-> Chart --Chart::sized---------> what a `Layout` takes
//! ```
//!
//! Shared by `benches/layout` and `tests/drawing`, each of which uses a part.

#![allow(dead_code)]

pub(crate) mod dot;
mod flows;
pub(crate) mod layered;
mod random;
mod written;

use raftlens_graph::{Direction, DotOptions, EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeKind};
use raftlens_layout::internal::SizedGraph;
use raftlens_render::internal::sized;

pub(crate) use random::Random;

/// Minimum size of the corpus.
pub(crate) const CHARTS: usize = 320;

/// A chart before its text is measured.
#[derive(Clone, Debug)]
pub(crate) struct Chart {
    /// The file name.
    pub(crate) name: String,
    /// Left to right, or top down.
    pub(crate) direction: Direction,
    /// Nodes in file order.
    pub(crate) nodes: Vec<ChartNode>,
    /// Clusters, outer before inner. Each contains a node, directly or indirectly.
    pub(crate) clusters: Vec<ChartCluster>,
    /// Edges in file order.
    pub(crate) edges: Vec<ChartEdge>,
}

/// A node of a chart.
#[derive(Clone, Debug, Default)]
pub(crate) struct ChartNode {
    /// The label, which is also the node's name in the file.
    pub(crate) title: String,
    /// A second line.
    pub(crate) note: Option<String>,
    /// Fields of a record.
    pub(crate) fields: Vec<String>,
    /// The innermost cluster around it.
    pub(crate) cluster: Option<usize>,
}

/// A cluster of a chart.
#[derive(Clone, Debug)]
pub(crate) struct ChartCluster {
    /// Its title.
    pub(crate) name: String,
    /// The cluster around it.
    pub(crate) parent: Option<usize>,
}

/// An edge of a chart.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ChartEdge {
    /// Index of the source node.
    pub(crate) from: usize,
    /// Index of the target node.
    pub(crate) to: usize,
    /// The source port.
    pub(crate) from_field: Option<usize>,
    /// The target port.
    pub(crate) to_field: Option<usize>,
    /// The edge label.
    pub(crate) label: Option<String>,
    /// Whether it is dashed: data, not a call.
    pub(crate) is_data: bool,
}

/// The corpus: the written charts, then generated ones up to `count`.
pub(crate) fn charts(count: usize) -> Vec<Chart> {
    let mut charts = written::all();
    let missing = count.saturating_sub(charts.len());
    charts.extend((0..missing as u64).map(flows::chart));
    charts.truncate(count);
    charts
}

impl Chart {
    /// The chart as this crate draws it.
    pub(crate) fn flow_graph(&self) -> FlowGraph {
        let mut graph = FlowGraph::new(self.name.clone());
        let ids: Vec<_> = self.nodes.iter().map(|node| graph.add_node(self.node(node))).collect();
        for edge in &self.edges {
            let kind = if edge.is_data { EdgeKind::Data } else { EdgeKind::Call };
            let field = |end: usize, index: Option<usize>| {
                index.map(|index| self.nodes[end].fields[index].clone())
            };
            let drawn = FlowEdge {
                words: edge.label.iter().cloned().collect(),
                from_port: field(edge.from, edge.from_field),
                to_port: field(edge.to, edge.to_field),
                ..FlowEdge::new(kind)
            };
            graph.add_edge(ids[edge.from], ids[edge.to], drawn);
        }
        // Otherwise the engines would be measured on different charts.
        assert_eq!(graph.node_count(), self.nodes.len(), "{}: two boxes are one", self.name);
        assert_eq!(graph.edge_count(), self.edges.len(), "{}: two arrows are one", self.name);
        graph
    }

    /// The sizes of everything in it, as [`raftlens_graph::draw`] measures them.
    pub(crate) fn sized(&self) -> SizedGraph {
        let mut graph = sized(&self.flow_graph());
        graph.hints.direction = self.direction;
        let same = |index: usize| graph.clusters[index].parent == self.clusters[index].parent;
        assert!((0..self.clusters.len()).all(same), "{}: other clusters", self.name);
        graph
    }

    /// Returns the sizes after a round trip through DOT, which is the path that a user's chart
    /// takes.
    pub(crate) fn sized_from_dot(&self) -> SizedGraph {
        let read = FlowGraph::from_dot(dot::write(self).as_bytes(), &DotOptions::default());
        let graph = sized(&read.expect("a file that `dot` reads as well"));
        let counts = (graph.nodes.len(), graph.clusters.len(), graph.edges.len());
        let expected = (self.nodes.len(), self.clusters.len(), self.edges.len());
        assert_eq!(counts, expected, "{}: read as another chart", self.name);
        assert_eq!(graph.hints.direction, self.direction, "{}", self.name);
        graph
    }

    fn node(&self, node: &ChartNode) -> FlowNode {
        let kind = match node.fields.is_empty() {
            true => NodeKind::Function,
            false => NodeKind::Struct { fields: node.fields.clone() },
        };
        FlowNode {
            identity: node.title.clone(),
            title: node.title.clone(),
            note: node.note.clone(),
            owner: self.path(node.cluster),
            kind,
            ..FlowNode::default()
        }
    }

    /// Returns the names of `innermost` and its ancestors, outermost first.
    fn path(&self, innermost: Option<usize>) -> Vec<String> {
        let around = std::iter::successors(innermost, |index| self.clusters[*index].parent);
        let mut names: Vec<String> =
            around.map(|index| self.clusters[index].name.clone()).collect();
        names.reverse();
        names
    }

    /// The chart without one node and its edges; clusters that become empty go as well.
    pub(crate) fn without(&self, removed: usize) -> Chart {
        let mut chart = self.clone();
        chart.nodes.remove(removed);
        chart.edges.retain(|edge| edge.from != removed && edge.to != removed);
        for edge in &mut chart.edges {
            edge.from -= usize::from(edge.from > removed);
            edge.to -= usize::from(edge.to > removed);
        }
        chart.drop_empty_clusters();
        chart
    }

    /// Sorts the nodes into file order, cluster by cluster.
    fn sort_nodes(&mut self) {
        self.drop_empty_clusters();
        let (mut order, mut clusters) = (Vec::with_capacity(self.nodes.len()), Vec::new());
        self.collect(None, &mut order, &mut clusters);
        self.reorder_clusters(&clusters);
        let mut place = vec![0; self.nodes.len()];
        for (new, old) in order.iter().enumerate() {
            place[*old] = new;
        }
        self.nodes = order.iter().map(|old| self.nodes[*old].clone()).collect();
        for edge in &mut self.edges {
            (edge.from, edge.to) = (place[edge.from], place[edge.to]);
        }
        self.edges.sort_by_key(|edge| edge.from);
    }

    /// Visits a level in file order: each cluster with its contents, then the nodes.
    fn collect(&self, level: Option<usize>, nodes: &mut Vec<usize>, clusters: &mut Vec<usize>) {
        for (index, cluster) in self.clusters.iter().enumerate() {
            if cluster.parent == level {
                clusters.push(index);
                self.collect(Some(index), nodes, clusters);
            }
        }
        nodes.extend((0..self.nodes.len()).filter(|index| self.nodes[*index].cluster == level));
    }

    /// Renumbers clusters in order of first use, as a [`FlowGraph`] does.
    fn reorder_clusters(&mut self, order: &[usize]) {
        let mut place = vec![0; order.len()];
        for (new, old) in order.iter().enumerate() {
            place[*old] = new;
        }
        self.clusters = order.iter().map(|old| self.clusters[*old].clone()).collect();
        for cluster in &mut self.clusters {
            cluster.parent = cluster.parent.map(|parent| place[parent]);
        }
        for node in &mut self.nodes {
            node.cluster = node.cluster.map(|cluster| place[cluster]);
        }
    }

    fn drop_empty_clusters(&mut self) {
        let mut used = vec![false; self.clusters.len()];
        for node in &self.nodes {
            let around = std::iter::successors(node.cluster, |node| self.clusters[*node].parent);
            around.for_each(|cluster| used[cluster] = true);
        }
        let mut place = vec![None; used.len()];
        let mut kept = Vec::new();
        for (index, cluster) in self.clusters.iter().enumerate() {
            if used[index] {
                place[index] = Some(kept.len());
                let parent = cluster.parent.and_then(|parent| place[parent]);
                kept.push(ChartCluster { parent, ..cluster.clone() });
            }
        }
        for node in &mut self.nodes {
            node.cluster = node.cluster.and_then(|cluster| place[cluster]);
        }
        self.clusters = kept;
    }

    /// Adds an edge unless it exists, and returns whether it was added.
    fn connect(&mut self, edge: ChartEdge) -> bool {
        let is_new = !self.edges.contains(&edge);
        if is_new {
            self.edges.push(edge);
        }
        is_new
    }
}
