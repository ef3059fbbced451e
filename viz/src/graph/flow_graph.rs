//! `FlowGraph`: the intermediate representation that every input produces and every writer
//! consumes.
//!
//! Nodes are functions, branches, values and records, in nested clusters by owner. Edges are calls
//! and data hand-offs. Both carry their measurements and keep insertion order, so the same input
//! always produces byte-identical output.

use std::collections::HashMap;

use petgraph::graph::{DiGraph, EdgeIndex, NodeIndex};

use crate::graph::annotations::Annotations;
pub use crate::graph::arrow::{Arrow, ArrowKind};
use crate::graph::authored::{AuthoredBox, AuthoredGraph};
use crate::graph::folded_box::Fold;
use crate::graph::geometry::Direction;
use crate::graph::latency::Latency;
use crate::graph::provenance::{Provenance, Seen};
use crate::graph::timings::Timings;

/// The kind of a node.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum BoxKind {
    /// A function that can be called.
    #[default]
    Function,
    /// A value that is read or made.
    Variable,
    /// A record, with the names of its fields from top to bottom.
    Struct {
        /// Field names; also the names of its ports.
        fields: Vec<String>,
    },
    /// A branch of a decision.
    Case,
}

/// Marks an element as normal or as an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Tone {
    /// Normal.
    #[default]
    Plain,
    /// An error or violation: drawn in red, regardless of kind.
    Wrong,
}

/// The reading mode of a chart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Reading {
    /// A call graph, from left to right.
    #[default]
    Flow,
    /// A timeline, from top to bottom: each top-level cluster is a location, and nodes are in
    /// chronological order.
    Time,
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct FlowBox {
    /// Identity, independent of any chart: `Peer::inspect`.
    pub identity: String,
    /// Displayed title: `inspect`.
    pub title: String,
    /// Node kind.
    pub kind: BoxKind,
    /// Normal, or marked as an error.
    pub tone: Tone,
    /// Provenance or diff status.
    pub provenance: Provenance,
    /// The views that contain the node, in a merged graph.
    pub seen: Option<Seen>,
    /// A line of small text below the measurements.
    pub note: Option<String>,
    /// Enclosing clusters, outermost first.
    pub owner: Vec<String>,
    /// The source file, as a path.
    pub file: Option<String>,
    /// The line in [`FlowBox::file`], from 1.
    pub line: Option<u32>,
    /// Call count; zero if not measured.
    pub calls: u64,
    /// Distribution of call durations.
    pub latency: Latency,
    /// Authored attributes, if the node comes from a DOT file.
    pub authored: Option<Box<AuthoredBox>>,
}

/// Index of a node, stable for the lifetime of its graph.
pub type BoxId = NodeIndex<u32>;
/// Index of an edge, stable for the lifetime of its graph.
pub type ArrowId = EdgeIndex<u32>;

/// A cluster: an owner path that contains a node or another cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// Names from the outermost owner to this one; never empty.
    pub path: Vec<String>,
    /// Index of the enclosing cluster.
    pub parent: Option<usize>,
}

/// The direct members of a cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClusterMembers {
    pub(crate) boxes: Vec<BoxId>,
    pub(crate) clusters: Vec<usize>,
}

/// Counts of input that could not be drawn. Nothing is dropped silently.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeftOut {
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
pub struct FlowGraph {
    /// Chart title.
    pub title: String,
    /// Reading mode.
    pub reading: Reading,
    /// The noun for nodes, if they are not functions.
    pub(crate) boxes_are: Option<&'static str>,
    /// Outermost clusters that come before all others, in this order.
    pub first_owners: Vec<String>,
    /// Counts of input that could not be drawn.
    pub left_out: LeftOut,
    /// Graph-level attributes, if the graph comes from a DOT file.
    pub authored: Option<Box<AuthoredGraph>>,
    pub(crate) annotations: Annotations,
    /// The explicit rank direction, if any; see [`FlowGraph::turn`].
    direction: Option<Direction>,
    graph: DiGraph<FlowBox, Arrow>,
    // Keyed by owner and identity: `inspect` of `Lease` and of `Peer` are two nodes.
    by_key: HashMap<(Vec<String>, String), BoxId>,
    // The newest edge between two nodes, and for each edge its predecessor between the same two.
    // petgraph would scan all edges of the tail, which is quadratic for a node with many callees.
    newest_between: foldhash::HashMap<(BoxId, BoxId), ArrowId>,
    older_parallel: Vec<Option<ArrowId>>,
    // Stored outside nodes and edges, because callers construct those field by field.
    failures: HashMap<BoxId, u64>,
    arrow_failures: HashMap<ArrowId, u64>,
    pub(crate) timings: Timings,
    folds: Vec<Fold>,
    fold_index: HashMap<BoxId, usize>,
}

impl FlowGraph {
    /// An empty graph.
    pub fn new(title: impl Into<String>) -> Self {
        FlowGraph { title: title.into(), ..Self::default() }
    }

    /// Sets the rank direction, which disables choosing it by screen fit. A timeline always runs
    /// from top to bottom.
    pub fn turn(&mut self, direction: Direction) {
        self.direction = Some(direction);
        if let Some(authored) = &mut self.authored {
            authored.turn(direction);
        }
    }

    /// Returns the rank direction set by the author or the caller, if any.
    pub(crate) fn direction(&self) -> Option<Direction> {
        self.direction.or(self.authored.as_ref().map(|authored| authored.direction))
    }

    /// Whether it is drawn as a call tree: from left to right, with siblings in their order.
    pub(crate) fn is_call_tree(&self) -> bool {
        self.annotations.is_call_tree
            && self.direction().unwrap_or_default() == Direction::LeftRight
    }

    /// Returns, for each edge, whether it calls a node that a call tree draws below another caller.
    pub(crate) fn repeated_calls(&self) -> Vec<bool> {
        let mut is_called = vec![false; self.box_count()];
        let is_repeated = |(_, from, to, arrow): (ArrowId, BoxId, BoxId, &Arrow)| {
            let is_first = from < to && !std::mem::replace(&mut is_called[to.index()], true);
            self.annotations.is_call_tree && !is_first && arrow.kind == ArrowKind::Call
        };
        self.arrows().map(is_repeated).collect()
    }

    /// Returns the head label of a call edge without authored attributes.
    pub(crate) fn head_label(&self, from: BoxId, to: BoxId, arrow: &Arrow) -> Option<&str> {
        let labels = &self.annotations.head_labels;
        if labels.is_empty() || arrow.kind != ArrowKind::Call {
            return None;
        }
        let ends = (self.graph[from].identity.clone(), self.graph[to].identity.clone());
        labels.get(&ends).map(String::as_str)
    }

    /// Adds a node, or merges it into the one with the same owner and identity.
    ///
    /// Merging fills in a missing file, line and fields from `flow_box` and adds up calls and
    /// latencies. A function stays a function, so an event that names a function points to it.
    pub fn add_box(&mut self, flow_box: FlowBox) -> BoxId {
        let key = (flow_box.owner.clone(), flow_box.identity.clone());
        if let Some(id) = self.by_key.get(&key) {
            let known = &mut self.graph[*id];
            known.absorb(flow_box);
            return *id;
        }
        let id = self.graph.add_node(flow_box);
        self.by_key.insert(key, id);
        id
    }

    /// Adds an edge, or adds its counts to the one with the same endpoints, kind, hand-off and
    /// ports.
    pub fn add_arrow(&mut self, from: BoxId, to: BoxId, arrow: Arrow) -> ArrowId {
        let same = self.arrows_between(from, to).find(|id| self.graph[*id].is_same(&arrow));
        if let Some(id) = same {
            let known = &mut self.graph[id];
            known.count += arrow.count;
            known.latency.merge(&arrow.latency);
            return id;
        }
        self.add_parallel(from, to, arrow)
    }

    /// Adds a parallel edge without merging, so that every edge of a file is drawn.
    pub fn add_parallel(&mut self, from: BoxId, to: BoxId, arrow: Arrow) -> ArrowId {
        let id = self.graph.add_edge(from, to, arrow);
        self.older_parallel.push(self.newest_between.insert((from, to), id));
        id
    }

    /// Returns the node with this owner and identity.
    pub fn find(&self, owner: &[String], identity: &str) -> Option<BoxId> {
        self.by_key.get(&(owner.to_vec(), identity.to_owned())).copied()
    }

    /// Returns the first node with this identity, under any owner.
    pub fn find_identity(&self, identity: &str) -> Option<BoxId> {
        self.graph.node_indices().find(|id| self.graph[*id].identity == identity)
    }

    /// Iterates over all nodes in insertion order.
    pub fn boxes(&self) -> impl ExactSizeIterator<Item = (BoxId, &FlowBox)> {
        self.graph.node_indices().map(|id| (id, &self.graph[id]))
    }

    /// Iterates over all edges, with their tail and head, in insertion order.
    pub fn arrows(&self) -> impl ExactSizeIterator<Item = (ArrowId, BoxId, BoxId, &Arrow)> {
        let ends = |id| self.graph.edge_endpoints(id).unwrap_or_default();
        self.graph.edge_indices().map(move |id| (id, ends(id).0, ends(id).1, &self.graph[id]))
    }

    /// Returns the node `id`.
    pub fn flow_box(&self, id: BoxId) -> &FlowBox {
        &self.graph[id]
    }

    /// Returns a node for updating its counts.
    pub(crate) fn flow_box_mut(&mut self, id: BoxId) -> &mut FlowBox {
        &mut self.graph[id]
    }

    /// Returns the number of failed executions of a node.
    pub fn failures(&self, id: BoxId) -> u64 {
        self.failures.get(&id).copied().unwrap_or(0)
    }

    /// Returns the number of traversals of an edge that led to a failed execution.
    pub fn arrow_failures(&self, id: ArrowId) -> u64 {
        self.arrow_failures.get(&id).copied().unwrap_or(0)
    }

    /// Whether the graph records any failure.
    pub fn has_failures(&self) -> bool {
        !self.failures.is_empty() || !self.arrow_failures.is_empty()
    }

    /// Adds `count` failed executions to a node.
    pub fn count_failures(&mut self, id: BoxId, count: u64) {
        if count > 0 {
            *self.failures.entry(id).or_default() += count;
        }
    }

    /// Adds `count` traversals that led to a failed execution to an edge.
    pub fn count_arrow_failures(&mut self, id: ArrowId, count: u64) {
        if count > 0 {
            *self.arrow_failures.entry(id).or_default() += count;
        }
    }

    /// Returns the problems in the input that did not prevent drawing it, one sentence each.
    pub fn warnings(&self) -> &[String] {
        &self.annotations.warnings
    }

    /// Returns the collapsed groups.
    pub fn folds(&self) -> &[Fold] {
        &self.folds
    }

    /// Returns the collapsed group that a node represents, if any.
    pub fn fold(&self, id: BoxId) -> Option<&Fold> {
        self.fold_index.get(&id).map(|index| &self.folds[*index])
    }

    pub(crate) fn add_fold(&mut self, fold: Fold) {
        self.fold_index.insert(fold.at, self.folds.len());
        self.folds.push(fold);
    }

    /// Returns the edge `id`.
    pub fn arrow(&self, id: ArrowId) -> &Arrow {
        &self.graph[id]
    }

    /// Iterates over all edges from one node to another, in unspecified order.
    pub fn arrows_between(&self, from: BoxId, to: BoxId) -> impl Iterator<Item = ArrowId> {
        let newest = self.newest_between.get(&(from, to)).copied();
        std::iter::successors(newest, |id| self.older_parallel[id.index()])
    }

    /// Returns an edge for updating its counts.
    pub(crate) fn arrow_mut(&mut self, id: ArrowId) -> &mut Arrow {
        &mut self.graph[id]
    }

    /// Returns the number of nodes.
    pub fn box_count(&self) -> usize {
        self.graph.node_count()
    }

    /// Returns the number of edges.
    pub fn arrow_count(&self) -> usize {
        self.graph.edge_count()
    }

    /// Whether the graph was merged from several views.
    pub fn is_merged(&self) -> bool {
        self.boxes().any(|(_, flow_box)| flow_box.seen.is_some())
            || self.arrows().any(|(.., arrow)| arrow.seen.is_some())
    }

    /// Whether any element is marked as an error.
    pub fn has_wrong(&self) -> bool {
        let mut boxes = self.boxes().map(|(_, flow_box)| flow_box.tone);
        boxes.any(|tone| tone == Tone::Wrong)
            || self.arrows().any(|(.., arrow)| arrow.tone == Tone::Wrong)
    }

    /// Returns the subgraph induced by the nodes that `keep` accepts, in the same order.
    pub fn select(&self, mut keep: impl FnMut(&FlowBox) -> bool) -> FlowGraph {
        let mut selected = self.without_parts();
        let mut places = vec![None; self.box_count()];
        for (id, flow_box) in self.boxes() {
            if keep(flow_box) {
                let place = selected.add_box(flow_box.clone());
                selected.count_failures(place, self.failures(id));
                selected.timings.merge_box(place, &self.timings, id);
                places[id.index()] = Some(place);
            }
        }
        for (id, from, to, arrow) in self.arrows() {
            if let (Some(from), Some(to)) = (places[from.index()], places[to.index()]) {
                let place = selected.add_parallel(from, to, arrow.clone());
                selected.count_arrow_failures(place, self.arrow_failures(id));
                selected.timings.merge_arrow(place, &self.timings, id);
            }
        }
        for fold in &self.folds {
            if let Some(at) = places[fold.at.index()] {
                selected.add_fold(Fold { at, ..fold.clone() });
            }
        }
        selected.keep_ranks(&places);
        selected
    }

    /// Returns a copy with the graph-level data but no nodes or edges.
    pub(crate) fn without_parts(&self) -> FlowGraph {
        FlowGraph {
            title: self.title.clone(),
            reading: self.reading,
            first_owners: self.first_owners.clone(),
            left_out: self.left_out,
            authored: self.authored.clone(),
            annotations: self.annotations.clone(),
            direction: self.direction,
            ..FlowGraph::default()
        }
    }

    /// Remaps the node indices of authored rank constraints, dropping removed nodes.
    pub(crate) fn keep_ranks(&mut self, places: &[Option<BoxId>]) {
        for rank in self.authored.iter_mut().flat_map(|authored| &mut authored.ranks) {
            rank.boxes = rank.boxes.iter().filter_map(|id| places[id.index()]).collect();
        }
    }

    /// Returns all clusters, parents before children, and the cluster of each node.
    pub fn clusters(&self) -> (Vec<Cluster>, Vec<Option<usize>>) {
        let mut clusters: Vec<Cluster> = Vec::new();
        let mut by_path: HashMap<&[String], usize> = HashMap::new();
        let mut of_box = Vec::with_capacity(self.box_count());
        for owner in &self.first_owners {
            let is_used = self.boxes().any(|(_, flow_box)| flow_box.owner.first() == Some(owner));
            let path = std::slice::from_ref(owner);
            if is_used && !by_path.contains_key(path) {
                by_path.insert(path, clusters.len());
                clusters.push(Cluster { path: path.to_vec(), parent: None });
            }
        }
        for (_, flow_box) in self.boxes() {
            let mut parent = None;
            for depth in 1..=flow_box.owner.len() {
                let path = &flow_box.owner[..depth];
                let index = *by_path.entry(path).or_insert_with(|| {
                    clusters.push(Cluster { path: path.to_vec(), parent });
                    clusters.len() - 1
                });
                parent = Some(index);
            }
            of_box.push(parent);
        }
        (clusters, of_box)
    }
}

impl FlowGraph {
    /// Returns the nodes and clusters directly inside each of `clusters`; the last entry is the top
    /// level. The arguments are those that [`FlowGraph::clusters`] returns.
    pub(crate) fn cluster_members(
        clusters: &[Cluster],
        of_box: &[Option<usize>],
    ) -> Vec<ClusterMembers> {
        let top = clusters.len();
        let mut members = vec![ClusterMembers::default(); top + 1];
        for (index, cluster) in of_box.iter().enumerate() {
            members[cluster.unwrap_or(top)].boxes.push(BoxId::new(index));
        }
        for (index, cluster) in clusters.iter().enumerate() {
            members[cluster.parent.unwrap_or(top)].clusters.push(index);
        }
        members
    }

    /// Returns a cluster's title: the authored one, or else the owner's name.
    pub(crate) fn cluster_title(&self, cluster: &Cluster) -> String {
        let authored =
            self.authored.as_ref().and_then(|authored| authored.clusters.get(&cluster.path));
        match authored {
            Some(authored) => {
                let lines: Vec<&str> = authored.title.iter().map(|line| line.text.trim()).collect();
                lines.join(" ").trim().to_owned()
            }
            None => {
                let title = self.annotations.cluster_titles.get(&cluster.path);
                title.or(cluster.path.last()).cloned().unwrap_or_default()
            }
        }
    }
}

impl FlowBox {
    /// Merges `other`, which describes the same node, into this one.
    fn absorb(&mut self, other: FlowBox) {
        self.calls += other.calls;
        self.latency.merge(&other.latency);
        if self.file.is_none() {
            self.file = other.file;
            self.line = other.line;
        }
        match (&mut self.kind, other.kind) {
            // Append new fields after the known ones.
            (BoxKind::Struct { fields }, BoxKind::Struct { fields: more }) => {
                for field in more {
                    if !fields.contains(&field) {
                        fields.push(field);
                    }
                }
            }
            (kind, BoxKind::Function) => *kind = BoxKind::Function,
            (
                BoxKind::Function | BoxKind::Variable | BoxKind::Case | BoxKind::Struct { .. },
                BoxKind::Variable | BoxKind::Case | BoxKind::Struct { .. },
            ) => {}
        }
    }
}

#[cfg(test)]
mod tests;
