//! Graph diff: shows added, removed, slower and faster nodes and edges in one chart.
//!
//! The graphs may be two runs or two versions of a chart. Nodes are matched by owner and identity;
//! edges by endpoints, kind, hand-off and ports. The union of both graphs is laid out once; with
//! the first graph's positions as `Previous`, unchanged nodes stay in place.
//! Colour is not the only cue: changes are also labelled, and removed elements are dashed.

mod shift;

use std::collections::HashMap;

use raftlens_render::internal::{
    EdgeId, EdgeKind, FlowEdge, FlowNode, Latency, NodeId, Provenance, units,
};

use shift::shift;

use crate::FlowGraph;

pub(crate) use shift::Shift;

/// Minimum reported change, as a fraction of the previous median.
pub(crate) const MIN_RELATIVE_CHANGE: f64 = 0.10;
/// Family-wise false-positive rate for a whole chart.
pub(crate) const FAMILY_WISE_ERROR_RATE: f64 = 0.01;

/// The diff of two graphs.
#[derive(Clone, Debug)]
pub struct Difference {
    /// The union of both graphs, with changes marked. Shared elements carry the second graph's
    /// measurements.
    pub graph: FlowGraph,
    /// The changes: nodes in graph order, then edges.
    pub changes: Vec<DiffChange>,
    /// Number of shared nodes and edges without a significant change.
    pub same: usize,
}

/// One change.
#[derive(Clone, Debug, PartialEq)]
pub struct DiffChange {
    /// The kind of change.
    pub how: ChangeKind,
    /// Owners and identity of the node, or of the edge's tail.
    pub from: String,
    /// The head, for an edge.
    pub to: Option<String>,
    /// Call or data, for an edge.
    pub kind: Option<EdgeKind>,
    /// Counts before and after.
    pub counts: [u64; 2],
    /// The latency shift; `None` if either side has no latencies.
    pub shift: Option<Shift>,
}

/// The kind of change to a node or edge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    /// Only the second graph has it.
    Added,
    /// Only the first graph has it.
    Removed,
    /// Significantly slower.
    Slower,
    /// Significantly faster.
    Faster,
}

impl ChangeKind {
    /// Returns the name used in both human-readable and machine-readable output.
    pub fn as_str(self) -> &'static str {
        match self {
            ChangeKind::Added => "new",
            ChangeKind::Removed => "gone",
            ChangeKind::Slower => "slower",
            ChangeKind::Faster => "faster",
        }
    }

    pub(crate) fn provenance(self) -> Provenance {
        match self {
            ChangeKind::Added => Provenance::Added,
            ChangeKind::Removed => Provenance::Removed,
            ChangeKind::Slower => Provenance::Slower,
            ChangeKind::Faster => Provenance::Faster,
        }
    }
}

/// Computes the diff of `before` and `after`.
pub fn diff(title: &str, before: &FlowGraph, after: &FlowGraph) -> Difference {
    let mut builder = DiffBuilder {
        difference: Difference { graph: FlowGraph::new(title), changes: Vec::new(), same: 0 },
        alpha: FAMILY_WISE_ERROR_RATE / (after.node_count() + after.edge_count()).max(1) as f64,
    };
    let graph = &mut builder.difference.graph;
    graph.reading = after.reading;
    graph.first_owners.clone_from(&after.first_owners);
    graph.authored.clone_from(&after.authored);
    // Authored rank constraints refer to node indices, which differ here.
    if let Some(authored) = &mut graph.authored {
        authored.ranks.clear();
    }
    let old = builder.add_nodes(before, after);
    builder.add_edges(before, &old.0, after, &old.1);
    builder.difference
}

struct DiffBuilder {
    difference: Difference,
    /// The p-value threshold for a single node or edge.
    alpha: f64,
}

impl DiffBuilder {
    /// Adds the nodes of both graphs; returns the new IDs for each graph.
    fn add_nodes(&mut self, before: &FlowGraph, after: &FlowGraph) -> (Vec<NodeId>, Vec<NodeId>) {
        // Keep the first graph's order, which the reader already knows.
        let mut ids = [Vec::new(), Vec::new()];
        for (_, old) in before.nodes() {
            let new = after.find(&old.owner, &old.identity).map(|id| after.node(id));
            let kind = match new {
                Some(new) => classify([&old.latency, &new.latency], self.alpha),
                None => Some(ChangeKind::Removed),
            };
            self.record(
                kind,
                DiffChange {
                    how: kind.unwrap_or(ChangeKind::Added),
                    from: full_name(old),
                    to: None,
                    kind: None,
                    counts: [old.calls, new.map_or(0, |new| new.calls)],
                    shift: new.and_then(|new| shift(&old.latency, &new.latency)),
                },
            );
            let displayed = marked_node(new.unwrap_or(old), kind);
            ids[0].push(self.difference.graph.add_node(displayed));
        }
        for (_, new) in after.nodes() {
            let known = self.difference.graph.find(&new.owner, &new.identity);
            ids[1].push(known.unwrap_or_else(|| {
                self.record(
                    Some(ChangeKind::Added),
                    DiffChange {
                        how: ChangeKind::Added,
                        from: full_name(new),
                        to: None,
                        kind: None,
                        counts: [0, new.calls],
                        shift: None,
                    },
                );
                self.difference.graph.add_node(marked_node(new, Some(ChangeKind::Added)))
            }));
        }
        let [old, new] = ids;
        (old, new)
    }

    /// Adds the edges of both graphs.
    fn add_edges(
        &mut self,
        before: &FlowGraph,
        old_ids: &[NodeId],
        after: &FlowGraph,
        new_ids: &[NodeId],
    ) {
        // Edges with equal keys are matched in order.
        let mut unmatched: HashMap<EdgeKey, Vec<EdgeId>> = HashMap::new();
        for (id, from, to, edge) in after.edges() {
            let ends = (new_ids[from.index()], new_ids[to.index()]);
            unmatched.entry(key(ends, edge)).or_default().push(id);
        }
        unmatched.values_mut().for_each(|ids| ids.reverse());
        let mut is_matched = vec![false; after.edge_count()];
        for (_, from, to, old) in before.edges() {
            let ends = (old_ids[from.index()], old_ids[to.index()]);
            let same = unmatched.get_mut(&key(ends, old)).and_then(Vec::pop);
            let new = same.map(|id| after.edge(id));
            if let Some(id) = same {
                is_matched[id.index()] = true;
            }
            let kind = match new {
                Some(new) => classify([&old.latency, &new.latency], self.alpha),
                None => Some(ChangeKind::Removed),
            };
            self.add_edge(ends, [Some(old), new], kind);
        }
        for (id, from, to, new) in after.edges() {
            if !is_matched[id.index()] {
                let ends = (new_ids[from.index()], new_ids[to.index()]);
                self.add_edge(ends, [None, Some(new)], Some(ChangeKind::Added));
            }
        }
    }

    fn add_edge(
        &mut self,
        (from, to): (NodeId, NodeId),
        [old, new]: [Option<&FlowEdge>; 2],
        kind: Option<ChangeKind>,
    ) {
        let Some(displayed) = new.or(old) else { return };
        let graph = &self.difference.graph;
        let shift = old.zip(new).and_then(|(old, new)| shift(&old.latency, &new.latency));
        let change = DiffChange {
            how: kind.unwrap_or(ChangeKind::Added),
            from: full_name(graph.node(from)),
            to: Some(full_name(graph.node(to))),
            kind: Some(displayed.kind),
            counts: [old, new].map(|edge| edge.map_or(0, |edge| edge.count)),
            shift,
        };
        let mut edge = displayed.clone();
        if let Some(kind) = kind {
            edge.provenance = kind.provenance();
            edge.words.insert(0, change_label(kind, shift));
            // A changed edge loses its authored style.
            edge.authored = None;
        }
        self.record(kind, change);
        self.difference.graph.add_parallel_edge(from, to, edge);
    }

    fn record(&mut self, kind: Option<ChangeKind>, change: DiffChange) {
        match kind {
            Some(_) => self.difference.changes.push(change),
            None => self.difference.same += 1,
        }
    }
}

/// Classifies a latency change, if its p-value is at most `alpha`.
pub(crate) fn classify([old, new]: [&Latency; 2], alpha: f64) -> Option<ChangeKind> {
    let shift = shift(old, new)?;
    let is_noise = shift.chance > alpha || (shift.ratio - 1.0).abs() < MIN_RELATIVE_CHANGE;
    match shift.ratio > 1.0 {
        _ if is_noise => None,
        true => Some(ChangeKind::Slower),
        false => Some(ChangeKind::Faster),
    }
}

/// Returns whether a step has become slower or faster, as one of several `steps` that are tested.
pub fn change_between(before: &Latency, after: &Latency, steps: usize) -> Provenance {
    let change = classify([before, after], FAMILY_WISE_ERROR_RATE / steps.max(1) as f64);
    change.map(ChangeKind::provenance).unwrap_or_default()
}

type EdgeKey = (NodeId, NodeId, EdgeKind, [Option<String>; 3]);

fn key((from, to): (NodeId, NodeId), edge: &FlowEdge) -> EdgeKey {
    let ports = [edge.via.clone(), edge.from_port.clone(), edge.to_port.clone()];
    (from, to, edge.kind, ports)
}

fn marked_node(node: &FlowNode, kind: Option<ChangeKind>) -> FlowNode {
    let mut marked = node.clone();
    if let Some(kind) = kind {
        marked.provenance = kind.provenance();
        // Measurements take precedence in the chart; the tooltip shows both.
        marked.note = Some(kind.as_str().to_owned());
        marked.authored = None;
    }
    marked
}

/// `slower ×2.1, was 31.2 µs`, or only the word.
fn change_label(kind: ChangeKind, shift: Option<Shift>) -> String {
    match (kind, shift) {
        (ChangeKind::Slower | ChangeKind::Faster, Some(shift)) => {
            let was = units::duration(shift.p50_ns[0]);
            format!("{} ×{:.2}, was {was}", kind.as_str(), shift.ratio)
        }
        _ => kind.as_str().to_owned(),
    }
}

fn full_name(node: &FlowNode) -> String {
    // An identity such as `Peer::inspect` already includes its owner.
    match node.owner.last() {
        // Names in a DOT file are local to it and unique.
        Some(owner) if node.authored.is_none() && !node.identity.starts_with(owner.as_str()) => {
            format!("{} in {}", node.identity, node.owner.join(" / "))
        }
        _ => node.identity.clone(),
    }
}

#[cfg(test)]
mod tests;
