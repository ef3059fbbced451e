//! Measures the share of a chart that a trace confirms.

use std::collections::BTreeSet;
use std::fmt;

use raftlens_viz::internal::Chart;
use raftlens_viz::{EdgeKind, FlowGraph};

use super::recorded::Recorded;

/// A function in its cluster: `Peer/leader` and `Peer::ready_to_handle_read`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Function {
    pub(crate) owner: String,
    pub(crate) identity: String,
}

/// A call of one function by another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Call {
    pub(crate) from: Function,
    pub(crate) to: Function,
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} -> {}", self.from.identity, self.to.identity)
    }
}

/// Returns the documented calls between functions that have spans. Only these can be measured.
pub(crate) fn documented(chart: &Chart, recorded: &BTreeSet<Recorded>) -> BTreeSet<Call> {
    let place = |index: usize| {
        let drawn = &chart.boxes[index];
        Function { owner: drawn.owner.join("/"), identity: drawn.id.clone() }
    };
    let has_span = |place: &Function| {
        let mut spans = recorded.iter().filter(|one| one.is_span);
        spans.any(|span| span.identity == place.identity && span.owner == place.owner)
    };
    let calls = chart.arrows.iter().filter(|edge| edge.kind == EdgeKind::Call);
    calls
        .map(|edge| Call { from: place(edge.from), to: place(edge.to) })
        .filter(|call| has_span(&call.from) && has_span(&call.to))
        .collect()
}

/// Returns the calls in a graph built from spans.
pub(crate) fn measured(graph: &FlowGraph) -> BTreeSet<Call> {
    let place = |id| {
        let flow_box = graph.node(id);
        Function { owner: flow_box.owner.join("/"), identity: flow_box.identity.clone() }
    };
    let calls = graph.edges().filter(|(.., edge)| edge.kind == EdgeKind::Call);
    calls.map(|(_, from, to, _)| Call { from: place(from), to: place(to) }).collect()
}

/// Partitions the documented calls into measured and missing.
pub(crate) fn coverage<'a>(
    documented: &'a BTreeSet<Call>,
    measured: &BTreeSet<Call>,
) -> (Vec<&'a Call>, Vec<&'a Call>) {
    documented.iter().partition(|call| measured.contains(call))
}

/// Whether at least 90% of the calls were found. False if there are no calls.
pub(crate) fn is_enough(found: usize, missing: usize) -> bool {
    found > 0 && found * 10 >= (found + missing) * 9
}
