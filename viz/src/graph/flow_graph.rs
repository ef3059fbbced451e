//! `FlowGraph`: the one graph of this crate, filled by a maker (spans, a chart) and taken by every
//! writer.
//!
//! Boxes are functions, branches, values and records, standing in nested clusters of owners; arrows
//! are calls and hand-overs of data. Each carries what was measured of it. Boxes and arrows keep the
//! order in which they were first seen, so the same input always gives the same bytes.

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

/// What a box stands for.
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

/// Whether something is as it should be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Tone {
    /// Nothing is said.
    #[default]
    Plain,
    /// What must not be: drawn in red, whatever its kind.
    Wrong,
}

/// How a picture is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Reading {
    /// From left to right: boxes call each other.
    #[default]
    Flow,
    /// From top to bottom: each outermost cluster is a place, and boxes happened in their order.
    Time,
}

/// One box.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct FlowBox {
    /// What the box is, independent of the picture: `Peer::inspect`.
    pub identity: String,
    /// What is written into it: `inspect`.
    pub title: String,
    /// What it stands for.
    pub kind: BoxKind,
    /// Whether it is as it should be.
    pub tone: Tone,
    /// Where it is known from.
    pub provenance: Provenance,
    /// Which views have it, where several were laid over each other.
    pub seen: Option<Seen>,
    /// A line of it in small, below what was measured.
    pub note: Option<String>,
    /// The clusters that it stands in, outermost first.
    pub owner: Vec<String>,
    /// The source file, as a path.
    pub file: Option<String>,
    /// The line in [`FlowBox::file`], from 1.
    pub line: Option<u32>,
    /// How often it ran; zero when nothing was measured.
    pub calls: u64,
    /// How long each call took.
    pub latency: Latency,
    /// How its author drew it, if it comes from a DOT file.
    pub authored: Option<Box<AuthoredBox>>,
}

/// The place of a box in its graph, stable while the graph lives.
pub type BoxId = NodeIndex<u32>;
/// The place of an arrow in its graph, stable while the graph lives.
pub type ArrowId = EdgeIndex<u32>;

/// A cluster: one owner path that some box, or some other cluster, stands in.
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

/// What of the input could not be drawn. Nothing is left out silently.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeftOut {
    /// Spans whose parent is not in the input: drawn, but without the arrow to them.
    pub unknown_parents: u64,
    /// Links to spans that are not in the input.
    pub unknown_links: u64,
    /// Events whose `from` names no box: their arrow starts at the span's function instead.
    pub unknown_from: u64,
    /// Graphs behind the first one of a DOT file.
    pub more_graphs: u64,
    /// Colours of a DOT file that no scheme has: drawn in ours.
    pub colors: u64,
    /// Heads of arrows of a DOT file that are drawn more simply: the first of several, a whole for a half.
    pub heads: u64,
    /// Functions of a source that are beyond the depth or the number that was asked for.
    pub functions: u64,
}

/// Boxes and arrows with what was measured of them.
#[derive(Clone, Debug, Default)]
pub struct FlowGraph {
    /// What the picture is called.
    pub title: String,
    /// How it is read.
    pub reading: Reading,
    /// What a box is, where it is no function.
    pub(crate) boxes_are: Option<&'static str>,
    /// Outermost clusters that come before all others, in this order.
    pub first_owners: Vec<String>,
    /// What could not be drawn.
    pub left_out: LeftOut,
    /// What the author of a DOT file said of the whole.
    pub authored: Option<Box<AuthoredGraph>>,
    pub(crate) annotations: Annotations,
    /// Which way it is read, if somebody chose that; see [`FlowGraph::turn`].
    direction: Option<Direction>,
    graph: DiGraph<FlowBox, Arrow>,
    // Owner and identity together: `inspect` of `Lease` and of `Peer` are two boxes.
    by_key: HashMap<(Vec<String>, String), BoxId>,
    // The newest arrow between two boxes, and for each arrow the one before it between the same two.
    // petgraph would scan all arrows of the tail, which is quadratic for a box with many callees.
    newest_between: foldhash::HashMap<(BoxId, BoxId), ArrowId>,
    older_parallel: Vec<Option<ArrowId>>,
    // Beside the boxes and arrows, since programs fill those field by field.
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

    /// Chooses which way the picture is read; nobody chooses it by what fits a screen then. A picture of
    /// time is read from top to bottom in any case.
    pub fn turn(&mut self, direction: Direction) {
        self.direction = Some(direction);
        if let Some(authored) = &mut self.authored {
            authored.turn(direction);
        }
    }

    /// Which way it is read, if somebody chose that: its author, or whoever turned it.
    pub(crate) fn direction(&self) -> Option<Direction> {
        self.direction.or(self.authored.as_ref().map(|authored| authored.direction))
    }

    /// Whether it is drawn as a call tree: from left to right, with siblings in their order.
    pub(crate) fn is_call_tree(&self) -> bool {
        self.annotations.is_call_tree
            && self.direction().unwrap_or_default() == Direction::LeftRight
    }

    /// Returns, for each arrow, whether it is a call of a box that a call tree draws below another caller.
    pub(crate) fn repeated_calls(&self) -> Vec<bool> {
        let mut is_called = vec![false; self.box_count()];
        let is_repeated = |(_, from, to, arrow): (ArrowId, BoxId, BoxId, &Arrow)| {
            let is_first = from < to && !std::mem::replace(&mut is_called[to.index()], true);
            self.annotations.is_call_tree && !is_first && arrow.kind == ArrowKind::Call
        };
        self.arrows().map(is_repeated).collect()
    }

    /// Returns the label at the head of a call that has no author.
    pub(crate) fn head_label(&self, from: BoxId, to: BoxId, arrow: &Arrow) -> Option<&str> {
        let labels = &self.annotations.head_labels;
        if labels.is_empty() || arrow.kind != ArrowKind::Call {
            return None;
        }
        let ends = (self.graph[from].identity.clone(), self.graph[to].identity.clone());
        labels.get(&ends).map(String::as_str)
    }

    /// Adds a box, or finds the one with the same owner and identity.
    ///
    /// What the known box lacks (file, line, fields) is taken over from `flow_box`, calls and
    /// latencies are added, and a function stays a function: an event that names a function points
    /// at it.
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

    /// Adds an arrow, or adds its counts to the one with the same ends, kind, hand-over and ports.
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

    /// Adds an arrow beside any other of the same ends: each arrow of a file is drawn.
    pub fn add_parallel(&mut self, from: BoxId, to: BoxId, arrow: Arrow) -> ArrowId {
        let id = self.graph.add_edge(from, to, arrow);
        self.older_parallel.push(self.newest_between.insert((from, to), id));
        id
    }

    /// The box with this owner and identity.
    pub fn find(&self, owner: &[String], identity: &str) -> Option<BoxId> {
        self.by_key.get(&(owner.to_vec(), identity.to_owned())).copied()
    }

    /// The first box with this identity, whatever its owner.
    pub fn find_identity(&self, identity: &str) -> Option<BoxId> {
        self.graph.node_indices().find(|id| self.graph[*id].identity == identity)
    }

    /// All boxes, in the order in which they were first seen.
    pub fn boxes(&self) -> impl ExactSizeIterator<Item = (BoxId, &FlowBox)> {
        self.graph.node_indices().map(|id| (id, &self.graph[id]))
    }

    /// All arrows with their tail and head, in the order in which they were first seen.
    pub fn arrows(&self) -> impl ExactSizeIterator<Item = (ArrowId, BoxId, BoxId, &Arrow)> {
        let ends = |id| self.graph.edge_endpoints(id).unwrap_or_default();
        self.graph.edge_indices().map(move |id| (id, ends(id).0, ends(id).1, &self.graph[id]))
    }

    /// One box.
    pub fn flow_box(&self, id: BoxId) -> &FlowBox {
        &self.graph[id]
    }

    /// One box, to count on.
    pub(crate) fn flow_box_mut(&mut self, id: BoxId) -> &mut FlowBox {
        &mut self.graph[id]
    }

    /// How many runs of a box ended with an error.
    pub fn failures(&self, id: BoxId) -> u64 {
        self.failures.get(&id).copied().unwrap_or(0)
    }

    /// How many passages of an arrow led to a run that ended with an error.
    pub fn arrow_failures(&self, id: ArrowId) -> u64 {
        self.arrow_failures.get(&id).copied().unwrap_or(0)
    }

    /// Whether anything in it has failed.
    pub fn has_failures(&self) -> bool {
        !self.failures.is_empty() || !self.arrow_failures.is_empty()
    }

    /// Counts runs of a box that ended with an error.
    pub fn count_failures(&mut self, id: BoxId, count: u64) {
        if count > 0 {
            *self.failures.entry(id).or_default() += count;
        }
    }

    /// Counts passages of an arrow that led to a run that ended with an error.
    pub fn count_arrow_failures(&mut self, id: ArrowId, count: u64) {
        if count > 0 {
            *self.arrow_failures.entry(id).or_default() += count;
        }
    }

    /// Returns the problems in the input that did not prevent drawing it, one sentence each.
    pub fn warnings(&self) -> &[String] {
        &self.annotations.warnings
    }

    /// The boxes that stand for several.
    pub fn folds(&self) -> &[Fold] {
        &self.folds
    }

    /// What a box stands for, if it is a fold.
    pub fn fold(&self, id: BoxId) -> Option<&Fold> {
        self.fold_index.get(&id).map(|index| &self.folds[*index])
    }

    pub(crate) fn add_fold(&mut self, fold: Fold) {
        self.fold_index.insert(fold.at, self.folds.len());
        self.folds.push(fold);
    }

    /// One arrow.
    pub fn arrow(&self, id: ArrowId) -> &Arrow {
        &self.graph[id]
    }

    /// All arrows from one box to another, in no order.
    pub fn arrows_between(&self, from: BoxId, to: BoxId) -> impl Iterator<Item = ArrowId> {
        let newest = self.newest_between.get(&(from, to)).copied();
        std::iter::successors(newest, |id| self.older_parallel[id.index()])
    }

    /// One arrow, to count on.
    pub(crate) fn arrow_mut(&mut self, id: ArrowId) -> &mut Arrow {
        &mut self.graph[id]
    }

    /// How many boxes there are.
    pub fn box_count(&self) -> usize {
        self.graph.node_count()
    }

    /// How many arrows there are.
    pub fn arrow_count(&self) -> usize {
        self.graph.edge_count()
    }

    /// Whether several views were laid over each other.
    pub fn is_merged(&self) -> bool {
        self.boxes().any(|(_, flow_box)| flow_box.seen.is_some())
            || self.arrows().any(|(.., arrow)| arrow.seen.is_some())
    }

    /// Whether anything in it must not be.
    pub fn has_wrong(&self) -> bool {
        let mut boxes = self.boxes().map(|(_, flow_box)| flow_box.tone);
        boxes.any(|tone| tone == Tone::Wrong)
            || self.arrows().any(|(.., arrow)| arrow.tone == Tone::Wrong)
    }

    /// Only the boxes that `keep` wants, and the arrows between them, in the same order.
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

    /// What is said of the whole, with no boxes and arrows yet.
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

    /// Ranks of an author name boxes by their place, which is another one now, or none.
    pub(crate) fn keep_ranks(&mut self, places: &[Option<BoxId>]) {
        for rank in self.authored.iter_mut().flat_map(|authored| &mut authored.ranks) {
            rank.boxes = rank.boxes.iter().filter_map(|id| places[id.index()]).collect();
        }
    }

    /// All clusters, outer ones before inner ones, and for each box the cluster it stands in.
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
    /// Returns the boxes and the clusters directly inside each of `clusters`; the last entry is the
    /// top level. The arguments are those that [`FlowGraph::clusters`] returns.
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

    /// What stands above a cluster: what its author wrote, else the name of the owner.
    pub(crate) fn cluster_title(&self, cluster: &Cluster) -> String {
        let authored = self.authored.as_ref().and_then(|it| it.clusters.get(&cluster.path));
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
    /// Takes over what `other` knows of the same box.
    fn absorb(&mut self, other: FlowBox) {
        self.calls += other.calls;
        self.latency.merge(&other.latency);
        if self.file.is_none() {
            self.file = other.file;
            self.line = other.line;
        }
        match (&mut self.kind, other.kind) {
            // Fields that one event did not tell are added behind those already known.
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
