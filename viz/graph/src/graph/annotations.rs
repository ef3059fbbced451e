//! Presentation hints from a graph's producer to the layout engine and the writers.

use std::collections::HashMap;

use crate::graph::emphasis::ReportSummary;

/// Hints that refer to nodes and clusters by name, so they survive selection and collapsing.
#[derive(Clone, Debug, Default)]
pub struct Annotations {
    /// Titles of clusters, by path, that differ from the last name of the path.
    pub(crate) cluster_titles: HashMap<Vec<String>, String>,
    /// Specially styled nodes, by identity.
    pub marks: HashMap<String, Mark>,
    /// Edge head labels, by the identities of tail and head.
    pub(crate) head_labels: HashMap<(String, String), String>,
    /// Whether each node's first incoming edge comes from its parent in a call tree, and siblings
    /// must keep their order.
    pub(crate) is_call_tree: bool,
    /// Node separation in points, overriding the layout's default.
    pub(crate) node_gap: Option<f64>,
    /// Additional entries of the legend.
    pub legend: Vec<String>,
    /// Problems in the input that did not prevent drawing it.
    pub(crate) warnings: Vec<String>,
    /// The subtitle and plot of a chart that carries a report.
    pub report: Option<Box<ReportSummary>>,
    /// The total duration of the drawn requests, in nanoseconds; zero if it is not known.
    pub total_ns: u128,
}

/// A role that changes the style of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// The function that a chart leads to.
    Target,
    /// A function of another crate.
    External,
    /// Time spent waiting.
    Wait,
}

impl Mark {
    pub(crate) const ALL: [Mark; 3] = [Mark::Target, Mark::External, Mark::Wait];
}

impl Annotations {
    pub fn mark(&self, identity: &str) -> Option<Mark> {
        self.marks.get(identity).copied()
    }

    pub(crate) fn has(&self, mark: Mark) -> bool {
        self.marks.values().any(|known| *known == mark)
    }
}
