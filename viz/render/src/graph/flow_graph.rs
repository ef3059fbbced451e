//! `Flowchart`: the intermediate representation that every input produces and every writer
//! consumes.
//!
//! Nodes are functions, branches, values and records, in nested clusters by owner. Edges are calls
//! and data hand-offs. Both carry their measurements and keep insertion order, so the same input
//! always produces byte-identical output.

use std::collections::HashMap;

use petgraph::graph::{DiGraph, EdgeIndex, NodeIndex};
use raftlens_layout::internal::Direction;

use crate::graph::annotations::Annotations;
use crate::graph::annotations::ChartLayout;
use crate::graph::authored::AuthoredGraph;
use crate::graph::collapsed_group::CollapsedGroup;
use crate::graph::emphasis::Emphasis;
use crate::graph::timings::Timings;

pub(crate) use crate::graph::cluster::Cluster;
pub(crate) use crate::graph::cluster::ClusterMembers;
pub use crate::graph::edge::{EdgeKind, FlowEdge};
pub use crate::graph::node::{FlowNode, NodeKind, Tone};

/// The reading mode of a chart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum ChartKind {
    /// A call graph, from left to right.
    #[default]
    Flow,
    /// A timeline, from top to bottom: each top-level cluster is a location, and nodes are in
    /// chronological order.
    Time,
}

/// Index of a node, stable for the lifetime of its graph.
pub type NodeId = NodeIndex<u32>;
/// Index of an edge, stable for the lifetime of its graph.
pub type EdgeId = EdgeIndex<u32>;

/// Counts of input that could not be drawn. Nothing is dropped silently.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Omitted {
    /// Orphan spans, whose parent is not in the input. They are drawn without an incoming edge.
    pub unknown_parents: u64,
    /// Links to spans that are not in the input.
    pub unknown_links: u64,
    /// Events whose `from` names no node. Their edge starts at the span's function instead.
    pub unknown_from: u64,
    /// Graphs after the first in a DOT file.
    pub more_graphs: u64,
    /// DOT colours that are in no colour scheme. They fall back to the palette.
    pub colors: u64,
    /// DOT arrowheads that were simplified: only the first of a compound shape, or a full shape for
    /// a half one.
    pub heads: u64,
    /// Source functions beyond the requested depth or node limit.
    pub functions: u64,
}

/// A graph of nodes and edges with their measurements.
#[derive(Clone, Debug, Default)]
pub struct Flowchart {
    /// Chart title.
    pub title: String,
    /// Reading mode.
    pub reading: ChartKind,
    /// The noun for nodes, if they are not functions.
    #[doc(hidden)]
    pub node_noun: Option<&'static str>,
    /// Outermost clusters that come before all others, in this order.
    pub first_owners: Vec<String>,
    /// Counts of input that could not be drawn.
    pub left_out: Omitted,
    /// Graph-level attributes, if the graph comes from a DOT file.
    pub authored: Option<Box<AuthoredGraph>>,
    #[doc(hidden)]
    pub annotations: Annotations,
    /// The explicit rank direction, if any; see [`Flowchart::set_direction`].
    direction: Option<Direction>,
    graph: DiGraph<FlowNode, FlowEdge>,
    // Keyed by owner and identity: `inspect` of `Lease` and of `Peer` are two nodes.
    by_key: HashMap<(Vec<String>, String), NodeId>,
    // The newest edge between two nodes, and for each edge its predecessor between the same two.
    // petgraph would scan all edges of the tail, which is quadratic for a node with many callees.
    newest_between: foldhash::HashMap<(NodeId, NodeId), EdgeId>,
    older_parallel: Vec<Option<EdgeId>>,
    // Stored outside nodes and edges, because callers construct those field by field.
    failures: HashMap<NodeId, u64>,
    edge_failures: HashMap<EdgeId, u64>,
    #[doc(hidden)]
    pub timings: Timings,
    #[doc(hidden)]
    pub emphasis: Emphasis,
    collapsed_groups: Vec<CollapsedGroup>,
    group_index: HashMap<NodeId, usize>,
}

impl Flowchart {
    /// An empty graph.
    pub fn new(title: impl Into<String>) -> Self {
        Flowchart { title: title.into(), ..Self::default() }
    }

    /// Sets the rank direction, which disables choosing it by screen fit. A timeline always runs
    /// from top to bottom.
    pub fn set_direction(&mut self, direction: Direction) {
        self.direction = Some(direction);
        if let Some(authored) = &mut self.authored {
            authored.set_direction(direction);
        }
    }

    /// Returns the rank direction set by the author or the caller, if any.
    pub(crate) fn direction(&self) -> Option<Direction> {
        self.direction.or(self.authored.as_ref().map(|authored| authored.direction))
    }

    /// Returns its nodes and edges for the algorithms of petgraph. A [`NodeId`] is an index of that graph.
    pub fn as_petgraph(&self) -> &DiGraph<FlowNode, FlowEdge> {
        &self.graph
    }

    /// Returns the head label of a call edge without authored attributes.
    pub(crate) fn head_label(&self, from: NodeId, to: NodeId, edge: &FlowEdge) -> Option<&str> {
        let labels = &self.annotations.head_labels;
        if labels.is_empty() || edge.kind != EdgeKind::Call {
            return None;
        }
        let ends = (self.graph[from].identity.clone(), self.graph[to].identity.clone());
        labels.get(&ends).map(String::as_str)
    }

    /// Adds a node, or merges it into the one with the same owner and identity.
    ///
    /// Merging fills in a missing file, line and fields from `node` and adds up calls and
    /// latencies. A function stays a function, so an event that names a function points to it.
    pub fn add_node(&mut self, node: FlowNode) -> NodeId {
        let key = (node.owner.clone(), node.identity.clone());
        if let Some(id) = self.by_key.get(&key) {
            let existing = &mut self.graph[*id];
            existing.merge(node);
            return *id;
        }
        let id = self.graph.add_node(node);
        self.by_key.insert(key, id);
        id
    }

    /// Adds an edge, or adds its counts to the one with the same endpoints, kind, hand-off and
    /// ports.
    pub fn add_edge(&mut self, from: NodeId, to: NodeId, edge: FlowEdge) -> EdgeId {
        let existing =
            self.edges_between(from, to).find(|id| self.graph[*id].is_mergeable_with(&edge));
        if let Some(id) = existing {
            let existing = &mut self.graph[id];
            existing.count += edge.count;
            existing.latency.merge(&edge.latency);
            return id;
        }
        self.add_parallel_edge(from, to, edge)
    }

    /// Adds a parallel edge without merging, so that every edge of a file is drawn.
    pub fn add_parallel_edge(&mut self, from: NodeId, to: NodeId, edge: FlowEdge) -> EdgeId {
        let id = self.graph.add_edge(from, to, edge);
        self.older_parallel.push(self.newest_between.insert((from, to), id));
        id
    }

    /// Returns the node with this owner and identity.
    pub fn find(&self, owner: &[String], identity: &str) -> Option<NodeId> {
        self.by_key.get(&(owner.to_vec(), identity.to_owned())).copied()
    }

    /// Returns the first node with this identity, under any owner.
    pub fn find_identity(&self, identity: &str) -> Option<NodeId> {
        self.graph.node_indices().find(|id| self.graph[*id].identity == identity)
    }

    /// Iterates over all nodes in insertion order.
    pub fn nodes(&self) -> impl ExactSizeIterator<Item = (NodeId, &FlowNode)> {
        self.graph.node_indices().map(|id| (id, &self.graph[id]))
    }

    /// Iterates over all edges, with their tail and head, in insertion order.
    pub fn edges(&self) -> impl ExactSizeIterator<Item = (EdgeId, NodeId, NodeId, &FlowEdge)> {
        let ends = |id| self.graph.edge_endpoints(id).unwrap_or_default();
        self.graph.edge_indices().map(move |id| (id, ends(id).0, ends(id).1, &self.graph[id]))
    }

    /// Returns the node `id`.
    pub fn node(&self, id: NodeId) -> &FlowNode {
        &self.graph[id]
    }

    /// Returns the number of failed executions of a node.
    pub fn failures(&self, id: NodeId) -> u64 {
        self.failures.get(&id).copied().unwrap_or(0)
    }

    /// Returns the number of traversals of an edge that led to a failed execution.
    pub fn edge_failures(&self, id: EdgeId) -> u64 {
        self.edge_failures.get(&id).copied().unwrap_or(0)
    }

    /// Whether the graph records any failure.
    pub fn has_failures(&self) -> bool {
        !self.failures.is_empty() || !self.edge_failures.is_empty()
    }

    /// Adds `count` failed executions to a node.
    pub fn add_failures(&mut self, id: NodeId, count: u64) {
        if count > 0 {
            *self.failures.entry(id).or_default() += count;
        }
    }

    /// Adds `count` traversals that led to a failed execution to an edge.
    pub fn add_edge_failures(&mut self, id: EdgeId, count: u64) {
        if count > 0 {
            *self.edge_failures.entry(id).or_default() += count;
        }
    }

    /// Returns the problems in the input that did not prevent drawing it, one sentence each.
    pub fn warnings(&self) -> &[String] {
        &self.annotations.warnings
    }

    /// Returns the collapsed groups.
    pub fn collapsed_groups(&self) -> &[CollapsedGroup] {
        &self.collapsed_groups
    }

    /// Returns the collapsed group that a node represents, if any.
    pub fn collapsed_group(&self, id: NodeId) -> Option<&CollapsedGroup> {
        self.group_index.get(&id).map(|index| &self.collapsed_groups[*index])
    }

    #[doc(hidden)]
    pub fn add_collapsed_group(&mut self, group: CollapsedGroup) {
        self.group_index.insert(group.at, self.collapsed_groups.len());
        self.collapsed_groups.push(group);
    }

    /// Returns the edge `id`.
    pub fn edge(&self, id: EdgeId) -> &FlowEdge {
        &self.graph[id]
    }

    /// Returns the node at which an edge starts.
    pub(crate) fn tail(&self, id: EdgeId) -> &FlowNode {
        &self.graph[self.graph.edge_endpoints(id).unwrap_or_default().0]
    }

    /// Iterates over all edges from one node to another, in unspecified order.
    pub fn edges_between(&self, from: NodeId, to: NodeId) -> impl Iterator<Item = EdgeId> {
        let newest = self.newest_between.get(&(from, to)).copied();
        std::iter::successors(newest, |id| self.older_parallel[id.index()])
    }

    /// Returns the number of nodes.
    pub fn node_count(&self) -> usize {
        self.graph.node_count()
    }

    /// Returns the number of edges.
    pub fn edge_count(&self) -> usize {
        self.graph.edge_count()
    }

    /// Whether the graph was merged from several views.
    pub fn is_merged(&self) -> bool {
        self.nodes().any(|(_, node)| node.seen.is_some())
            || self.edges().any(|(.., edge)| edge.seen.is_some())
    }

    /// Whether any element is marked as an error.
    pub fn has_errors(&self) -> bool {
        let mut nodes = self.nodes().map(|(_, node)| node.tone);
        nodes.any(|tone| tone == Tone::Wrong)
            || self.edges().any(|(.., edge)| edge.tone == Tone::Wrong)
    }

    /// Returns the subgraph induced by the nodes that `keep` accepts, in the same order.
    pub fn select(&self, mut keep: impl FnMut(&FlowNode) -> bool) -> Flowchart {
        self.subgraph(self.nodes().filter(|(_, node)| keep(node)).map(|(id, _)| id))
    }

    /// Returns the subgraph induced by `ids`, with its nodes in that order.
    #[doc(hidden)]
    pub fn subgraph(&self, ids: impl Iterator<Item = NodeId>) -> Flowchart {
        let mut selected = self.empty_copy();
        let mut new_ids = vec![None; self.node_count()];
        for id in ids {
            let new_id = selected.add_node(self.node(id).clone());
            selected.merge_node_data(new_id, self, id);
            new_ids[id.index()] = Some(new_id);
        }
        for (id, from, to, edge) in self.edges() {
            if let (Some(from), Some(to)) = (new_ids[from.index()], new_ids[to.index()]) {
                let new_id = selected.add_parallel_edge(from, to, edge.clone());
                selected.merge_edge_data(new_id, self, id);
            }
        }
        for group in &self.collapsed_groups {
            if let Some(at) = new_ids[group.at.index()] {
                selected.add_collapsed_group(CollapsedGroup { at, ..group.clone() });
            }
        }
        selected.remap_ranks(&new_ids);
        selected
    }

    /// Remaps the node indices of authored rank constraints, dropping removed nodes.
    #[doc(hidden)]
    pub fn remap_ranks(&mut self, new_ids: &[Option<NodeId>]) {
        for rank in self.authored.iter_mut().flat_map(|authored| &mut authored.ranks) {
            rank.nodes = rank.nodes.iter().filter_map(|id| new_ids[id.index()]).collect();
        }
    }
}

// For the other crates of raftlens.
#[doc(hidden)]
impl Flowchart {
    /// Returns a node for updating its counts.
    pub fn node_mut(&mut self, id: NodeId) -> &mut FlowNode {
        &mut self.graph[id]
    }

    /// Returns an edge for updating its counts.
    pub fn edge_mut(&mut self, id: EdgeId) -> &mut FlowEdge {
        &mut self.graph[id]
    }

    /// Adds the failures, timings and emphasis of node `from` in `other` to node `to`.
    pub fn merge_node_data(&mut self, to: NodeId, other: &Flowchart, from: NodeId) {
        self.add_failures(to, other.failures(from));
        self.timings.merge_node(to, &other.timings, from);
        self.emphasis.merge_node(to, &other.emphasis, from);
    }

    /// Adds the failures, timings and emphasis of edge `from` in `other` to edge `to`.
    pub fn merge_edge_data(&mut self, to: EdgeId, other: &Flowchart, from: EdgeId) {
        self.add_edge_failures(to, other.edge_failures(from));
        self.timings.merge_edge(to, &other.timings, from);
        self.emphasis.merge_edge(to, &other.emphasis, from);
    }

    /// Returns a copy with the graph-level data but no nodes or edges.
    pub fn empty_copy(&self) -> Flowchart {
        Flowchart {
            title: self.title.clone(),
            reading: self.reading,
            first_owners: self.first_owners.clone(),
            left_out: self.left_out,
            authored: self.authored.clone(),
            annotations: Annotations {
                layout: if self.is_tree() { ChartLayout::Layered } else { self.annotations.layout },
                frames: Default::default(),
                calls: None,
                route_map: None,
                ..self.annotations.clone()
            },
            direction: self.direction,
            ..Flowchart::default()
        }
    }
}

#[cfg(test)]
mod tests;
