//! Provenance and diff status of a node or edge, and how each is styled.
//!
//! Set when a documented chart, the source and a run are overlaid; single-source graphs leave it
//! unset. In a measured run, elements that were never executed are identified from the
//! measurements.

use crate::graph::flow_graph::{ChartKind, EdgeId, Flowchart, NodeId};

raftlens_model::enum_table! {
    /// The provenance or diff status of a node or edge.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
    pub enum Provenance {
        /// No provenance is set.
        #[default]
        Unsaid = ["", ""],
        /// Documented, but not executed by the run: dashed. A check never sets it, since a step may have no span.
        NeverTaken = ["never-taken", "documented, not executed"],
        /// Documented, but contradicted by the code or by a trace: red.
        Gone = ["gone", "documented, not in the code or the trace"],
        /// Executed, but undocumented: blue.
        Undocumented = ["undocumented", "executed, not documented"],
        /// In the code alone: neither documented nor executed. Dashed and faint.
        CodeOnly = ["code-only", "in the code only"],
        /// In a diff, only in the second graph.
        Added = ["added", "new"],
        /// In a diff, only in the first graph: dashed.
        Removed = ["removed", "gone"],
        /// Slower in the second run.
        Slower = ["slower", "slower than before"],
        /// Faster in the second run.
        Faster = ["faster", "faster than before"],
        /// Documented, but not mentioned by the merged log: dashed.
        Silent = ["silent", "no data in the log"],
    }

    /// All variants, in legend order.
    pub(crate) const ALL;
    /// Returns the CSS class; empty if no provenance is set.
    pub(crate) fn class = 0;
    /// Returns the text for the legend and tooltips.
    pub(crate) fn description = 1;
}

/// Presence of a node or edge in each of the three views of a program. `None` means that the view
/// was not consulted or cannot determine it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Presence {
    /// Present in the documented chart.
    pub documented: Option<bool>,
    /// Present in the source.
    pub coded: Option<bool>,
    /// Executed in a run.
    pub measured: Option<bool>,
}

impl Presence {
    /// Returns the provenance that determines its style.
    pub fn provenance(self) -> Provenance {
        match (self.documented, self.coded, self.measured) {
            (Some(true), Some(false), measured) if measured != Some(true) => Provenance::Gone,
            (Some(true), _, Some(false)) => Provenance::NeverTaken,
            (Some(false), _, Some(true)) => Provenance::Undocumented,
            (Some(false), Some(true), _) => Provenance::CodeOnly,
            _ => Provenance::Unsaid,
        }
    }

    /// Formats each view's status for tooltips: `documented · in the code · not executed`.
    pub(crate) fn description(self) -> String {
        let describe = |view, yes, no| match view {
            Some(true) => Some(yes),
            Some(false) => Some(no),
            None => None,
        };
        let parts = [
            describe(self.documented, "documented", "not documented"),
            describe(self.coded, "in the code", "not in the code"),
            describe(self.measured, "executed", "not executed"),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join(" · ")
    }

    /// Lists the views that contain it, for scripts: `documented code run`.
    pub(crate) fn view_names(self) -> String {
        let views = [(self.documented, "documented"), (self.coded, "code"), (self.measured, "run")];
        let has = views.into_iter().filter(|(view, _)| *view == Some(true)).map(|(_, name)| name);
        has.collect::<Vec<_>>().join(" ")
    }
}

impl Provenance {
    /// Iterates over all variants except `Unsaid`.
    pub(crate) fn all_set() -> impl Iterator<Item = Provenance> {
        Provenance::ALL.into_iter().skip(1)
    }

    /// Whether it is drawn in dashes.
    pub(crate) fn is_dashed(self) -> bool {
        matches!(
            self,
            Provenance::NeverTaken
                | Provenance::CodeOnly
                | Provenance::Removed
                | Provenance::Silent
        )
    }
}

/// Elements that a measured run did not execute: neither counted nor reached by a traversed edge.
pub(crate) struct NotExecuted {
    nodes: Vec<bool>,
    edges: Vec<bool>,
}

impl NotExecuted {
    pub(crate) fn new(graph: &Flowchart) -> NotExecuted {
        let mut nodes: Vec<bool> = graph.nodes().map(|(_, node)| node.calls == 0).collect();
        // No span records a data edge that is only documented, and a report has edges of its own.
        let is_recordable = |id| !graph.timings.untimed_edges.contains(&id) && !graph.is_report();
        let mut edges: Vec<bool> =
            graph.edges().map(|(id, .., edge)| edge.count == 0 && is_recordable(id)).collect();
        for (id, from, to, _) in graph.edges() {
            if !edges[id.index()] {
                nodes[from.index()] = false;
                nodes[to.index()] = false;
            }
        }
        // In a merged graph, the provenance determines what was never executed.
        let never = |provenance: Provenance| provenance.is_dashed();
        if graph.is_merged() {
            nodes = graph.nodes().map(|(_, node)| never(node.provenance)).collect();
            edges = graph.edges().map(|(.., edge)| never(edge.provenance)).collect();
            return NotExecuted { nodes, edges };
        }
        // A chart without measurements is not a run that executed nothing.
        let is_measured = edges.iter().any(|not_executed| !not_executed);
        if !is_measured || graph.reading == ChartKind::Time {
            nodes.fill(false);
            edges.fill(false);
        }
        NotExecuted { nodes, edges }
    }

    pub(crate) fn has_node(&self, id: NodeId) -> bool {
        self.nodes[id.index()]
    }

    pub(crate) fn has_edge(&self, id: EdgeId) -> bool {
        self.edges[id.index()]
    }

    pub(crate) fn any(&self) -> bool {
        self.nodes.iter().chain(&self.edges).any(|not_executed| *not_executed)
    }
}
