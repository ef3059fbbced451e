//! Adds the labels that are derived from measurements just before a graph is drawn.

use std::borrow::Cow;

use crate::graph::failures;
use crate::graph::flow_graph::{FlowNode, Flowchart, NodeId};

/// Minimum share of the time that a node prints. Smaller ones would add a line to most nodes.
pub const MIN_PRINTED_SHARE: f64 = 0.05;

impl FlowNode {
    /// Appends a line to the note.
    pub fn add_note(&mut self, line: String) {
        self.note = Some(match self.note.take() {
            Some(note) => format!("{note}\n{line}"),
            None => line,
        });
    }
}

impl Flowchart {
    /// Returns the graph with shares of the time, error rates and transit times in its labels.
    pub(crate) fn labelled(&self) -> Cow<'_, Flowchart> {
        // A map has all its figures already.
        let mut graph = Cow::Borrowed(self);
        if self.route_map().is_some() {
            return graph;
        }

        for (id, _) in self.nodes() {
            if let Some(line) = self.share_line(id) {
                graph.to_mut().node_mut(id).add_note(line);
            }
        }
        if let Some(labelled) = failures::with_error_rates(&graph) {
            graph = Cow::Owned(labelled);
        }
        graph.with_transit_labels().map_or(graph, Cow::Owned)
    }

    /// States the share of a node. Reports add up an operation over all its callers, so that figure
    /// follows if it differs.
    fn share_line(&self, id: NodeId) -> Option<String> {
        if self.annotations.omits_times {
            return None;
        }

        let own = self.time_share(id)?;
        let in_all_ns = self.timings.contexts.get(&id).map_or(0, |context| context.in_all_ns);
        let in_all = own.max(in_all_ns as f64 / self.annotations.total_ns as f64);

        let [own_percent, percent] = [own, in_all].map(|share| format!("{:.0}%", share * 100.0));
        if in_all < MIN_PRINTED_SHARE || own_percent == "0%" {
            return None;
        }
        if own_percent == percent {
            return Some(format!("{percent} of the time"));
        }
        Some(format!("{own_percent} of the time, {percent} in all"))
    }
}
