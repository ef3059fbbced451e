//! The options of a check of a chart against source code and a recorded run, and the differences that it lists.
//!
//! A node is looked up by `code`, else `id`, else its label or its DOT name. It may be a function, type, variant,
//! field or constant; a node of class `external` is outside the source. An edge from a function must be backed by
//! a call, either direct or through at most [`CheckOptions::through`] functions that the chart omits. Conversely, a
//! direct call between two charted functions needs an edge, and so does a recorded call between two nodes.
//!
//! What neither the code nor the run can decide is only counted: prose, data edges, and unresolved calls.

mod fix;

use std::fmt;

pub use fix::fix;

/// Options of a chart check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckOptions {
    /// Maximum number of uncharted functions on the call path behind one edge.
    pub through: usize,
    /// Whether direct calls in the code must be drawn.
    pub complete: bool,
}

impl Default for CheckOptions {
    fn default() -> Self {
        CheckOptions { through: 2, complete: true }
    }
}

/// A mismatch between a chart and the code or a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Mismatch {
    /// A node whose name is not in the code.
    NoCode {
        /// Index of the node.
        of: usize,
        /// Its name in the chart.
        name: String,
        /// Its probable new name and file.
        now: Option<(String, String)>,
    },
    /// A node whose code is in a different file than its URL names.
    Moved {
        /// Index of the node.
        of: usize,
        /// Its name in the chart.
        name: String,
        /// The file according to the chart.
        from: String,
        /// The actual file.
        to: String,
    },
    /// An edge without a call.
    NoCall {
        /// Index of the edge.
        of: usize,
        /// Its tail.
        from: String,
        /// Its head.
        to: String,
    },
    /// A call in the code without an edge.
    NotDrawn {
        /// Indices of the nodes.
        of: (usize, usize),
        /// Its tail.
        from: String,
        /// Its head.
        to: String,
        /// The call site.
        place: String,
    },
    /// An edge that a run traversed but the chart lacks.
    Taken {
        /// Indices of the nodes.
        of: (usize, usize),
        /// Its tail.
        from: String,
        /// Its head.
        to: String,
        /// Traversal count.
        count: u64,
    },
}

impl Mismatch {
    /// Returns a machine-readable name for the fault kind.
    pub fn kind(&self) -> &'static str {
        match self {
            Mismatch::NoCode { .. } => "no-code",
            Mismatch::Moved { .. } => "moved",
            Mismatch::NoCall { .. } => "no-call",
            Mismatch::NotDrawn { .. } => "not-drawn",
            Mismatch::Taken { .. } => "taken",
        }
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Mismatch::NoCode { name, now: Some((new_name, file)), .. } => {
                write!(f, "node {name} is not in the code; was it renamed to {new_name} in {file}?")
            }
            Mismatch::NoCode { name, now: None, .. } => {
                write!(f, "node {name} is not in the code; correct or remove it")
            }
            Mismatch::Moved { name, from, to, .. } => {
                write!(f, "node {name} links to {from}, but is defined in {to}")
            }
            Mismatch::NoCall { from, to, .. } => {
                write!(f, "edge {from} -> {to} has no call in the code")
            }
            Mismatch::NotDrawn { from, to, place: call_site, .. } => {
                write!(f, "call {from} -> {to} ({call_site}) has no edge in the chart")
            }
            Mismatch::Taken { from, to, count, .. } => {
                write!(f, "traced call {from} -> {to} ({count}×) has no edge in the chart")
            }
        }
    }
}

/// The result of checking one chart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckReport {
    /// Mismatches: nodes, then edges, in chart order.
    pub faults: Vec<Mismatch>,
    /// Number of nodes found.
    pub nodes: usize,
    /// Number of edges found.
    pub edges: usize,
    /// Number of edges that are neither confirmed nor contradicted.
    pub not_checked: usize,
}
