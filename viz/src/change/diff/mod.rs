//! Graph diff: shows added, removed, slower and faster nodes and edges in one chart.
//!
//! The graphs may be two runs or two versions of a chart. Nodes are matched by owner and identity;
//! edges by endpoints, kind, hand-off and ports. The union of both graphs is laid out once; with
//! the first graph's positions as [`Previous`](crate::Previous), unchanged nodes stay in place.
//! Colour is not the only cue: changes are also labelled, and removed elements are dashed.

mod shift;

use std::collections::HashMap;

use crate::graph::flow_graph::{EdgeId, EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId};
use crate::graph::latency::Latency;
use crate::graph::provenance::Provenance;
use crate::graph::units;

#[doc(hidden)]
pub use self::ChangeKind as How;
pub use shift::{Shift, shift};

/// Minimum reported change, as a fraction of the previous median.
const MIN_SHARE: f64 = 0.10;
/// Family-wise false-positive rate for a whole chart.
const FAMILY_WISE_ERROR_RATE: f64 = 0.01;

/// The diff of two graphs.
#[derive(Clone, Debug)]
pub struct Difference {
    /// The union of both graphs, with changes marked. Shared elements carry the second graph's
    /// measurements.
    pub graph: FlowGraph,
    /// The changes: nodes in graph order, then edges.
    pub changes: Vec<Change>,
    /// Number of shared nodes and edges without a significant change.
    pub same: usize,
}

/// One change.
#[derive(Clone, Debug, PartialEq)]
pub struct Change {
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

    fn provenance(self) -> Provenance {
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
    let mut made = Made {
        difference: Difference { graph: FlowGraph::new(title), changes: Vec::new(), same: 0 },
        chance: FAMILY_WISE_ERROR_RATE / (after.node_count() + after.edge_count()).max(1) as f64,
    };
    let graph = &mut made.difference.graph;
    graph.reading = after.reading;
    graph.first_owners.clone_from(&after.first_owners);
    graph.authored.clone_from(&after.authored);
    // Authored rank constraints refer to node indices, which differ here.
    if let Some(authored) = &mut graph.authored {
        authored.ranks.clear();
    }
    let old = made.boxes(before, after);
    made.arrows(before, &old.0, after, &old.1);
    made.difference
}

struct Made {
    difference: Difference,
    /// The p-value threshold for a single node or edge.
    chance: f64,
}

impl Made {
    /// Adds the nodes of both graphs; returns the new IDs for each graph.
    fn boxes(&mut self, before: &FlowGraph, after: &FlowGraph) -> (Vec<NodeId>, Vec<NodeId>) {
        // Keep the first graph's order, which the reader already knows.
        let mut places = [Vec::new(), Vec::new()];
        for (_, old) in before.nodes() {
            let new = after.find(&old.owner, &old.identity).map(|id| after.node(id));
            let how = match new {
                Some(new) => self.how([&old.latency, &new.latency]),
                None => Some(ChangeKind::Removed),
            };
            self.note(
                how,
                Change {
                    how: how.unwrap_or(ChangeKind::Added),
                    from: full_name(old),
                    to: None,
                    kind: None,
                    counts: [old.calls, new.map_or(0, |new| new.calls)],
                    shift: new.and_then(|new| shift(&old.latency, &new.latency)),
                },
            );
            let shown = marked_box(new.unwrap_or(old), how);
            places[0].push(self.difference.graph.add_node(shown));
        }
        for (_, new) in after.nodes() {
            let known = self.difference.graph.find(&new.owner, &new.identity);
            places[1].push(known.unwrap_or_else(|| {
                self.note(
                    Some(ChangeKind::Added),
                    Change {
                        how: ChangeKind::Added,
                        from: full_name(new),
                        to: None,
                        kind: None,
                        counts: [0, new.calls],
                        shift: None,
                    },
                );
                self.difference.graph.add_node(marked_box(new, Some(ChangeKind::Added)))
            }));
        }
        let [old, new] = places;
        (old, new)
    }

    /// Adds the edges of both graphs.
    fn arrows(
        &mut self,
        before: &FlowGraph,
        old_places: &[NodeId],
        after: &FlowGraph,
        new_places: &[NodeId],
    ) {
        // Edges with equal keys are matched in order.
        let mut waiting: HashMap<ArrowKey, Vec<EdgeId>> = HashMap::new();
        for (id, from, to, arrow) in after.edges() {
            let ends = (new_places[from.index()], new_places[to.index()]);
            waiting.entry(key(ends, arrow)).or_default().push(id);
        }
        waiting.values_mut().for_each(|ids| ids.reverse());
        let mut taken = vec![false; after.edge_count()];
        for (_, from, to, old) in before.edges() {
            let ends = (old_places[from.index()], old_places[to.index()]);
            let same = waiting.get_mut(&key(ends, old)).and_then(Vec::pop);
            let new = same.map(|id| after.edge(id));
            if let Some(id) = same {
                taken[id.index()] = true;
            }
            let how = match new {
                Some(new) => self.how([&old.latency, &new.latency]),
                None => Some(ChangeKind::Removed),
            };
            self.add_arrow(ends, [Some(old), new], how);
        }
        for (id, from, to, new) in after.edges() {
            if !taken[id.index()] {
                let ends = (new_places[from.index()], new_places[to.index()]);
                self.add_arrow(ends, [None, Some(new)], Some(ChangeKind::Added));
            }
        }
    }

    fn add_arrow(
        &mut self,
        (from, to): (NodeId, NodeId),
        [old, new]: [Option<&FlowEdge>; 2],
        how: Option<ChangeKind>,
    ) {
        let Some(shown) = new.or(old) else { return };
        let graph = &self.difference.graph;
        let shift = old.zip(new).and_then(|(old, new)| shift(&old.latency, &new.latency));
        let change = Change {
            how: how.unwrap_or(ChangeKind::Added),
            from: full_name(graph.node(from)),
            to: Some(full_name(graph.node(to))),
            kind: Some(shown.kind),
            counts: [old, new].map(|arrow| arrow.map_or(0, |arrow| arrow.count)),
            shift,
        };
        let mut arrow = shown.clone();
        if let Some(how) = how {
            arrow.provenance = how.provenance();
            arrow.words.insert(0, words(how, shift));
            // A changed edge loses its authored style.
            arrow.authored = None;
        }
        self.note(how, change);
        self.difference.graph.add_parallel_edge(from, to, arrow);
    }

    fn note(&mut self, how: Option<ChangeKind>, change: Change) {
        match how {
            Some(_) => self.difference.changes.push(change),
            None => self.difference.same += 1,
        }
    }

    /// Classifies a latency change, if it is significant.
    fn how(&self, [old, new]: [&Latency; 2]) -> Option<ChangeKind> {
        let shift = shift(old, new)?;
        let is_noise = shift.chance > self.chance || (shift.ratio - 1.0).abs() < MIN_SHARE;
        match shift.ratio > 1.0 {
            _ if is_noise => None,
            true => Some(ChangeKind::Slower),
            false => Some(ChangeKind::Faster),
        }
    }
}

type ArrowKey = (NodeId, NodeId, EdgeKind, [Option<String>; 3]);

fn key((from, to): (NodeId, NodeId), arrow: &FlowEdge) -> ArrowKey {
    let ports = [arrow.via.clone(), arrow.from_port.clone(), arrow.to_port.clone()];
    (from, to, arrow.kind, ports)
}

fn marked_box(flow_box: &FlowNode, how: Option<ChangeKind>) -> FlowNode {
    let mut marked = flow_box.clone();
    if let Some(how) = how {
        marked.provenance = how.provenance();
        // Measurements take precedence in the chart; the tooltip shows both.
        marked.note = Some(how.as_str().to_owned());
        marked.authored = None;
    }
    marked
}

/// `slower ×2.1, was 31.2 µs`, or only the word.
fn words(how: ChangeKind, shift: Option<Shift>) -> String {
    match (how, shift) {
        (ChangeKind::Slower | ChangeKind::Faster, Some(shift)) => {
            let was = units::duration(shift.p50_ns[0]);
            format!("{} ×{:.2}, was {was}", how.as_str(), shift.ratio)
        }
        _ => how.as_str().to_owned(),
    }
}

fn full_name(flow_box: &FlowNode) -> String {
    // An identity such as `Peer::inspect` already includes its owner.
    match flow_box.owner.last() {
        // Names in a DOT file are local to it and unique.
        Some(owner)
            if flow_box.authored.is_none() && !flow_box.identity.starts_with(owner.as_str()) =>
        {
            format!("{} in {}", flow_box.identity, flow_box.owner.join(" / "))
        }
        _ => flow_box.identity.clone(),
    }
}

#[cfg(test)]
mod tests;
