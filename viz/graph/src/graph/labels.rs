//! Adds the labels that are derived from measurements just before a graph is drawn.

use std::borrow::Cow;

use crate::graph::failures;
use crate::graph::flow_graph::{FlowGraph, FlowNode};
use crate::graph::units;

/// Minimum share of the time that a node prints. Smaller ones would add a line to most nodes.
const MIN_PRINTED_SHARE: f64 = 0.05;

impl FlowNode {
    /// Appends a line to the note.
    #[doc(hidden)]
    pub fn add_note(&mut self, line: String) {
        self.note = Some(match self.note.take() {
            Some(note) => format!("{note}\n{line}"),
            None => line,
        });
    }
}

impl FlowGraph {
    /// Returns the graph with shares of the time, collapsed wrappers, error rates and transit times
    /// in its labels.
    pub(crate) fn labelled(&self) -> Cow<'_, FlowGraph> {
        let mut graph = Cow::Borrowed(self);
        for (id, _) in self.nodes() {
            if let Some(share) = self.time_share(id).filter(|share| *share >= MIN_PRINTED_SHARE) {
                graph.to_mut().node_mut(id).add_note(format!("{:.0}% of the time", share * 100.0));
            }
            if let Some(wrappers) = self.timings.wrappers.get(&id) {
                let count = units::pluralize(wrappers.len(), "wrapper", "wrappers");
                graph.to_mut().node_mut(id).add_note(format!("+{count}"));
            }
        }
        if let Some(labelled) = failures::with_error_rates(&graph) {
            graph = Cow::Owned(labelled);
        }
        graph.with_transit_labels().map_or(graph, Cow::Owned)
    }
}
