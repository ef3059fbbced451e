//! Presentation hints from a graph's producer to the layout engine and the writers.

use std::collections::{BTreeSet, HashMap};

use crate::graph::cluster::Frames;
use crate::graph::emphasis::ReportSummary;
use crate::graph::route_map::RouteMap;
use crate::graph::span_source::DrawnWords;

/// Hints that refer to nodes and clusters by name, so they survive selection and collapsing.
#[derive(Clone, Debug, Default)]
pub struct Annotations {
    /// Titles of clusters, by path, that differ from the last name of the path.
    pub(crate) cluster_titles: HashMap<Vec<String>, String>,
    /// Paths of the clusters that an author has added; they must not look like conditions.
    pub(crate) groups: Vec<Vec<String>>,
    /// Specially styled nodes, by identity.
    pub marks: HashMap<String, Mark>,
    /// For a hand-written chart: the line of figures of each node that ran, by identity; none if its label
    /// has that.
    pub(crate) figures: HashMap<String, Option<String>>,
    /// Edge head labels, by the identities of tail and head.
    pub(crate) head_labels: HashMap<(String, String), String>,
    /// Set if the graph is drawn as a call tree.
    pub(crate) call_tree: Option<CallTree>,
    /// In a call tree: the paragraphs that were broken into lines for the indented layout.
    pub(crate) paragraphs: BTreeSet<String>,
    /// Whether the nodes are calling contexts in pre-order. The first edge into each is from its caller, and
    /// shared code has more.
    pub(crate) is_context_tree: bool,
    /// For a tree: whether it is set in columns, and not indented.
    pub(crate) has_columns: bool,
    /// For a chart of spans: the width that it is read at, in points, if that is not a page's.
    pub screen_width: Option<u32>,
    /// For a chart of spans: whether only its tooltips have times, and it has no shading or bold path.
    pub(crate) omits_times: bool,
    /// For a chart of spans: whether only its tooltips have counts and error rates.
    pub(crate) omits_counts: bool,
    /// Set if the graph is drawn as a route map.
    pub route_map: Option<Box<RouteMap>>,
    /// For a tree of contexts: the number of its steps that have no node.
    pub omitted_steps: Option<usize>,
    /// Whether that tree has reached a limit, so that the program has further steps.
    pub lacks_steps: bool,
    /// For a tree of contexts: its frames.
    pub(crate) frames: Frames,
    /// For a tree of contexts: what `check` compares.
    pub(crate) calls: Option<Box<DrawnCalls>>,
    /// For a chart of spans: what it has taken from a source.
    pub words: Option<Box<DrawnWords>>,
    /// The address of the chart that this one is a part of. Its subtitle links there.
    pub overview: Option<String>,
    /// For a map of source code: the width of the column that it is read in, in points.
    pub(crate) map_width: Option<u32>,
    /// For a map: each numbered call, with its number.
    pub(crate) numbered_calls: Vec<(super::flow_graph::EdgeId, usize)>,
    /// What `check` later compares with the source; an SVG keeps it as metadata.
    pub(crate) snapshot: Option<String>,
    /// In a call tree: the functions without a node that lie between each node and its parent, by identity.
    #[cfg(feature = "source")]
    pub(crate) via: HashMap<String, Vec<String>>,
    /// Node separation in points, overriding the layout's default.
    pub(crate) node_gap: Option<f64>,
    /// Additional entries of the legend.
    pub legend: Vec<String>,
    /// Problems in the input that did not prevent drawing it.
    pub warnings: Vec<String>,
    /// The subtitle and plot of a chart that carries a report.
    pub report: Option<Box<ReportSummary>>,
    /// The total duration of the drawn requests, in nanoseconds; zero if it is not known.
    pub total_ns: u128,
}

/// The names of a caller and its callee. The first is empty for a step without a recorded caller.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "source", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct NamedCall(pub(crate) String, pub(crate) String);

/// The calls in a chart of spans, and all those in its input.
#[derive(Clone, Debug, Default, PartialEq)]
#[cfg_attr(feature = "source", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct DrawnCalls {
    pub(crate) drawn: BTreeSet<NamedCall>,
    pub(crate) recorded: BTreeSet<NamedCall>,
    /// What the source says about each drawn call and its callee.
    #[cfg_attr(feature = "source", serde(default, skip_serializing_if = "BTreeSet::is_empty"))]
    pub(crate) words: BTreeSet<(NamedCall, String)>,
    /// In a chart of Raft reads: the names of all their steps. Up to version 0.1.5, such a picture had no calls.
    #[cfg_attr(feature = "source", serde(skip))]
    pub(crate) steps_of_reads: BTreeSet<String>,
    /// The words, as a picture of version 0.1.3 may have it.
    #[cfg_attr(feature = "source", serde(skip))]
    pub(crate) earlier_words: BTreeSet<(NamedCall, String)>,
}

/// A tree in which siblings keep their order. A node's first edge from an earlier node comes from its
/// parent, and a cluster also encloses what lies below its nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CallTree {
    /// Maximum width of the picture, in points.
    pub(crate) width: u32,
    /// Whether edges point to the parent, as in a tree of callers.
    pub(crate) is_inverted: bool,
    /// Whether it is set in columns where those fit its width, and not indented.
    pub(crate) prefers_columns: bool,
}

impl CallTree {
    /// Margin of the picture and padding of a frame, in points.
    pub(crate) const MARGIN: f64 = 10.0;
    pub(crate) const FRAME_PADDING: f64 = 6.0;

    /// Returns the width without the margins, in points.
    pub(crate) fn inner_width(self) -> f64 {
        f64::from(self.width) - 2.0 * CallTree::MARGIN
    }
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

    /// Whether the graph is a chart of source code, which is read in a column of text.
    pub(crate) fn is_for_column(&self) -> bool {
        self.call_tree.is_some() && !self.has_columns || self.map_width.is_some()
    }

    pub(crate) fn has(&self, mark: Mark) -> bool {
        self.marks.values().any(|known| *known == mark)
    }
}
