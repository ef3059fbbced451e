//! The parts of a graph that a reader must see first: the finding, and the main path to it.

use std::collections::{BTreeSet, HashMap, HashSet};

use raftlens_layout::internal::EdgeHints;

use crate::graph::distribution::Distribution;
use crate::graph::flow_graph::{EdgeId, EdgeKind, Flowchart, NodeId};
use crate::graph::provenance::Provenance;

/// The parts of a report that a chart shows besides its title and its graph.
#[derive(Clone, Debug, Default)]
pub struct ReportSummary {
    /// The line below the title: the confidence and size of the finding, and the input.
    pub subtitle: String,
    /// The latencies of the affected group and of the others, drawn beside the graph.
    pub distribution: Option<Distribution>,
}

/// The emphasized nodes and edges of a graph. They stay emphasized through selection and collapsing.
#[derive(Clone, Debug, Default)]
pub struct Emphasis {
    pub finding_nodes: BTreeSet<NodeId>,
    pub finding_edges: HashSet<EdgeId>,
    /// The nodes at which the main path ends.
    pub main_targets: BTreeSet<NodeId>,
    /// The edges that a documented chart or a tree of contexts puts on the main path.
    pub main_edges: HashSet<EdgeId>,
    /// The edges that only the times of spans suggest.
    pub inferred_edges: HashSet<EdgeId>,
    /// The calls that overlap others of their caller.
    pub concurrent_edges: HashSet<EdgeId>,
    /// The calls to another process that their caller waits for.
    pub awaited_edges: HashSet<EdgeId>,
    /// The routing hints of a documented chart.
    pub routing: HashMap<EdgeId, EdgeHints>,
}

impl Emphasis {
    /// Gives node `to` the emphasis of node `from` in `other`.
    pub(crate) fn merge_node(&mut self, to: NodeId, other: &Emphasis, from: NodeId) {
        self.finding_nodes.extend(other.finding_nodes.contains(&from).then_some(to));

        self.main_targets.extend(other.main_targets.contains(&from).then_some(to));
    }

    /// Gives edge `to` the emphasis of edge `from` in `other`.
    pub(crate) fn merge_edge(&mut self, to: EdgeId, other: &Emphasis, from: EdgeId) {
        self.finding_edges.extend(other.finding_edges.contains(&from).then_some(to));
        self.main_edges.extend(other.main_edges.contains(&from).then_some(to));
        self.inferred_edges.extend(other.inferred_edges.contains(&from).then_some(to));
        self.concurrent_edges.extend(other.concurrent_edges.contains(&from).then_some(to));
        self.awaited_edges.extend(other.awaited_edges.contains(&from).then_some(to));
        self.routing.extend(other.routing.get(&from).map(|hints| (to, *hints)));
    }

    /// Says which path is bold.
    pub(crate) fn main_path_name(&self) -> &'static str {
        match (self.main_targets.is_empty(), self.finding_nodes.is_empty()) {
            (true, _) => "common path",
            (false, true) => "slow path, to the most time",
            (false, false) => "path to the finding",
        }
    }

    /// Removes the main path, so that it can lead to a finding.
    pub fn clear_main_path(&mut self) {
        self.main_targets.clear();
        self.main_edges.clear();
    }

    pub(crate) fn has_main_path(&self) -> bool {
        !self.main_targets.is_empty() || !self.main_edges.is_empty()
    }
}

#[doc(hidden)]
impl Flowchart {
    /// Whether a node is one of those that a finding is about.
    pub(crate) fn is_finding(&self, id: NodeId) -> bool {
        self.emphasis.finding_nodes.contains(&id)
    }

    /// Whether the chart has a subtitle and the quiet palette of a report.
    pub fn is_report(&self) -> bool {
        self.annotations.report.is_some()
    }

    /// Whether the width of an edge shows its share of the time. Other bold edges would hide a main path,
    /// and a tree of contexts has its times in its nodes.
    pub(crate) fn has_edge_widths(&self) -> bool {
        !self.emphasis.has_main_path() && !self.is_tree() && !self.annotations.omits_times
    }

    /// Whether a provenance has no colour here. In a report, labels say what is slower, and the only
    /// orange is that of the finding.
    pub(crate) fn mutes(&self, provenance: Provenance) -> bool {
        self.is_report() && provenance == Provenance::Slower
    }

    /// Returns, for each edge, whether it is on the main path. That path is traced backwards from
    /// each of its targets, along the most frequent incoming call or hand-off.
    pub(crate) fn main_path(&self) -> Vec<bool> {
        let mut is_main: Vec<bool> =
            self.edges().map(|(id, ..)| self.emphasis.main_edges.contains(&id)).collect();
        if self.emphasis.main_targets.is_empty() {
            return is_main;
        }
        let mut incoming: Vec<Vec<(EdgeId, NodeId)>> = vec![Vec::new(); self.node_count()];
        for (id, from, to, edge) in self.edges() {
            // A callback leads back to the start, and a data edge of an event passes no control.
            let passes_control = edge.via.as_deref() != Some("callback")
                && (edge.kind == EdgeKind::Call || !self.timings.untimed_edges.contains(&id))
                || self.is_tree();
            if edge.count > 0 && passes_control {
                incoming[to.index()].push((id, from));
            }
        }
        for target in &self.emphasis.main_targets {
            let (mut at, mut seen) = (*target, HashSet::from([*target]));
            loop {
                let unseen = incoming[at.index()].iter().filter(|(_, from)| !seen.contains(from));
                // Of equally frequent edges, the first wins.
                let Some((id, from)) = unseen.rev().max_by_key(|(id, _)| self.edge(*id).count)
                else {
                    break;
                };
                is_main[id.index()] = true;
                seen.insert(*from);
                at = *from;
            }
        }
        is_main
    }
}
