//! The results of a check: a verdict on each node and edge, and the sentences that report them.

use raftlens_render::internal::Latency;

use crate::check::{CheckReport, Mismatch};

/// The results for one chart.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Findings {
    /// The contradictions and the undrawn calls, with the numbers of confirmed nodes and edges.
    pub report: CheckReport,
    /// A sentence for each of `report.faults`.
    pub faults: Vec<Remark>,
    /// The nodes that are neither confirmed nor contradicted.
    pub unknown_nodes: Vec<Remark>,
    /// Likewise, the edges.
    pub unknown_edges: Vec<Remark>,
    /// What each confirmed node and edge stands for.
    pub confirmed: Vec<Remark>,
    /// What the chart omits, and need not draw.
    pub notes: Vec<Remark>,
    /// The unknown nodes and edges that may well be wrong, each with the reason that this is not certain.
    pub warnings: Vec<Remark>,
    /// Whether its edges were read as the order of its steps, as well as calls.
    pub is_sequence: bool,
    /// In the order of the chart.
    pub(crate) nodes: Vec<Found>,
    pub(crate) edges: Vec<Found>,
    /// For each undrawn call in `report.faults`: its tail and its head.
    pub(crate) undrawn: Vec<(usize, usize, Found)>,
}

/// A statement about a line of a chart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Remark {
    /// From 1.
    pub line: usize,
    /// The node or the edge, as the chart shows it.
    pub subject: String,
    /// A sentence without its full stop.
    pub text: String,
    /// The steps that an ambiguous name may mean.
    pub candidates: Vec<String>,
    /// Whether the author has said that it is outside the source, or no step.
    pub is_expected: bool,
}

/// What the source and the spans have of one node or edge.
#[derive(Clone, Debug, Default)]
pub(crate) struct Found {
    pub(crate) is_in_code: bool,
    pub(crate) is_in_run: bool,
    pub(crate) is_contradicted: bool,
    /// Whether it is the source that contradicts it.
    pub(crate) lacks_code: bool,
    /// The number of its spans, and their durations.
    pub(crate) calls: u64,
    pub(crate) latency: Latency,
}

impl Found {
    pub(crate) fn is_confirmed(&self) -> bool {
        (self.is_in_code || self.is_in_run) && !self.is_contradicted
    }
}

impl Remark {
    pub(super) fn new(line: usize, subject: impl Into<String>, text: impl Into<String>) -> Remark {
        Remark { line, subject: subject.into(), text: text.into(), ..Remark::default() }
    }
}

impl Findings {
    /// Whether the chart has nodes, and nothing in it is confirmed or contradicted.
    pub fn is_unchecked(&self) -> bool {
        !self.nodes.is_empty() && self.confirmed.is_empty() && self.faults.is_empty()
    }

    /// Returns the mismatches that `--fix` may act on. An edge that only a trace contradicts has the wrong order, and is not to be removed.
    pub fn fixable(&self) -> Vec<Mismatch> {
        let mut faults = self.report.faults.clone();
        faults.retain(
            |fault| !matches!(fault, Mismatch::NoCall { of, .. } if !self.edges[*of].lacks_code),
        );
        faults
    }

    pub(super) fn add_fault(&mut self, line: usize, mismatch: Mismatch, text: Option<String>) {
        self.faults.push(Remark::new(line, "", text.unwrap_or_else(|| mismatch.to_string())));
        self.report.faults.push(mismatch);
    }
}
