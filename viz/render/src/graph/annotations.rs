//! Presentation hints from a graph's producer to the layout engine and the writers.

use std::collections::{BTreeSet, HashMap};

use crate::graph::cluster::Frames;
use crate::graph::emphasis::ReportSummary;
use crate::graph::route_map::RouteMap;
use crate::graph::words::DrawnWords;

/// Hints that refer to nodes and clusters by name, so they survive selection and collapsing.
#[derive(Clone, Debug, Default)]
pub struct Annotations {
    /// How the nodes are placed.
    pub layout: ChartLayout,
    /// The width that the chart is read at, in points, if that is not a page's.
    pub width: Option<u32>,
    /// Titles of clusters, by path, that differ from the last name of the path.
    pub cluster_titles: HashMap<Vec<String>, String>,
    /// Paths of the clusters that an author has added; they must not look like conditions.
    pub groups: Vec<Vec<String>>,
    /// Specially styled nodes, by identity.
    pub marks: HashMap<String, Mark>,
    /// For a hand-written chart: the line of figures of each node that ran, by identity; none if its label
    /// has that.
    pub figures: HashMap<String, Option<String>>,
    /// Edge head labels, by the identities of tail and head.
    pub(crate) head_labels: HashMap<(String, String), String>,
    /// For a chart of spans: whether only its tooltips have times, and it has no shading or bold path.
    pub omits_times: bool,
    /// For a chart of spans: whether only its tooltips have counts and error rates.
    pub omits_counts: bool,
    /// Set if the graph is drawn as a route map.
    pub route_map: Option<Box<RouteMap>>,
    /// For a tree of contexts: the number of its steps that have no node.
    pub omitted_steps: Option<usize>,
    /// Whether that tree has reached a limit, so that the program has further steps.
    pub lacks_steps: bool,
    /// For a tree of contexts: its frames.
    pub frames: Frames,
    /// For a tree of contexts: what `check` compares.
    pub calls: Option<Box<DrawnCalls>>,
    /// For a chart of spans: what it has taken from a source.
    pub words: Option<Box<DrawnWords>>,
    /// The address of the chart that this one is a part of. Its subtitle links there.
    pub overview: Option<String>,
    /// For a map: each numbered call, with its number.
    pub numbered_calls: Vec<(super::flow_graph::EdgeId, usize)>,
    /// What `check` later compares with the source; an SVG keeps it as metadata.
    pub snapshot: Option<String>,
    /// In a call tree: the functions without a node that lie between each node and its parent, by identity.
    pub via: HashMap<String, Vec<String>>,
    /// Node separation in points, overriding the layout's default.
    pub(crate) node_gap: Option<f64>,
    /// Additional entries of the legend.
    pub legend: Vec<String>,
    /// Whether an author has removed the whole legend.
    pub omits_legend: bool,
    /// Whether a tree stays in columns even if they exceed its width.
    pub keeps_columns: bool,
    /// Problems in the input that did not prevent drawing it.
    pub warnings: Vec<String>,
    /// The subtitle and plot of a chart that carries a report.
    pub report: Option<Box<ReportSummary>>,
    /// The total duration of the drawn requests, in nanoseconds; zero if it is not known.
    pub total_ns: u128,
}

/// The names of a caller and its callee. The first is empty for a step without a recorded caller.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct NamedCall(pub String, pub String);

/// The calls in a chart of spans, and all those in its input.
#[derive(Clone, Debug, Default, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct DrawnCalls {
    /// The calls that have an edge.
    pub drawn: BTreeSet<NamedCall>,
    /// All calls in the spans.
    pub recorded: BTreeSet<NamedCall>,
    /// What the source says about each drawn call and its callee.
    #[cfg_attr(feature = "serde", serde(default, skip_serializing_if = "BTreeSet::is_empty"))]
    pub words: BTreeSet<(NamedCall, String)>,
    /// In a chart of Raft reads: the names of all their steps. Up to version 0.1.5, such a picture had no calls.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub steps_of_reads: BTreeSet<String>,
    /// The words, as a picture of version 0.1.3 may have it.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub earlier_words: BTreeSet<(NamedCall, String)>,
}

/// The layout of a chart.
///
/// The nodes of a tree are in pre-order, and its siblings keep their order. The first edge between a node and an
/// earlier one joins it to its parent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ChartLayout {
    /// Any graph, in ranks.
    #[default]
    Layered,
    /// The same with small gaps, for a structure chart in a column of text.
    Structure,
    /// A tree with the callees beside their caller.
    Columns,
    /// A tree with the callees below their caller.
    Indented,
    /// An indented tree whose edges point to the parent.
    Callers,
}

/// The margin of a chart in a column of text, in points.
pub const COLUMN_MARGIN: f64 = 10.0;

/// A role that changes the style of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// The function that a chart leads to.
    Target,
    /// A function of another crate.
    External,
    /// Time spent waiting.
    Wait,
    /// A node that an author points out.
    Highlight,
}

impl Mark {
    pub(crate) const ALL: [Mark; 4] = [Mark::Target, Mark::External, Mark::Wait, Mark::Highlight];
}

impl Annotations {
    pub fn mark(&self, identity: &str) -> Option<Mark> {
        self.marks.get(identity).copied()
    }

    /// Whether the graph is read in a column of text, whose width it must keep. A report has a page instead.
    pub(crate) fn is_for_column(&self) -> bool {
        self.width.is_some() && self.report.is_none()
    }

    pub fn has_columns(&self) -> bool {
        self.layout == ChartLayout::Columns
    }

    pub fn is_structure(&self) -> bool {
        self.layout == ChartLayout::Structure
    }

    pub fn has(&self, mark: Mark) -> bool {
        self.marks.values().any(|known| *known == mark)
    }
}
