//! An edge of a `Flowchart`, with its attributes and measurements.

use crate::graph::authored::AuthoredEdge;
use crate::graph::flow_graph::Tone;
use crate::graph::latency::Latency;
use crate::graph::provenance::{Presence, Provenance};

/// The kind of an edge.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum EdgeKind {
    /// The tail calls the head.
    Call,
    /// Data or control passes from the tail to the head without a call.
    Data,
}

/// An edge. The graph stores its endpoints.
#[derive(Clone, Debug, PartialEq)]
pub struct FlowEdge {
    /// Call or data.
    pub kind: EdgeKind,
    /// Normal, or marked as an error.
    pub tone: Tone,
    /// Provenance or diff status.
    pub provenance: Provenance,
    /// The views that contain the edge, in a merged graph.
    pub seen: Option<Presence>,
    /// Label lines, shown before the measurements.
    pub words: Vec<String>,
    /// The hand-off mechanism, e.g. `mailbox`.
    pub via: Option<String>,
    /// Record field at the tail.
    pub from_port: Option<String>,
    /// Record field at the head.
    pub to_port: Option<String>,
    /// Traversal count; zero if not measured.
    pub count: u64,
    /// The callee's duration for a call; the hand-off's wait time for data.
    pub latency: Latency,
    /// Authored attributes, if the edge comes from a DOT file.
    pub authored: Option<Box<AuthoredEdge>>,
}

impl FlowEdge {
    /// Creates an edge without ports or measurements.
    pub fn new(kind: EdgeKind) -> Self {
        FlowEdge {
            kind,
            tone: Tone::Plain,
            provenance: Provenance::Unsaid,
            seen: None,
            words: Vec::new(),
            via: None,
            from_port: None,
            to_port: None,
            count: 0,
            latency: Latency::new(),
            authored: None,
        }
    }

    /// Records one traversal that took `duration_ns`.
    pub fn record(&mut self, duration_ns: u64) {
        self.count += 1;
        self.latency.record(duration_ns);
    }
    /// Whether two edges between the same nodes are equal, ignoring measurements.
    pub(super) fn is_mergeable_with(&self, other: &FlowEdge) -> bool {
        self.kind == other.kind
            && self.tone == other.tone
            && self.provenance == other.provenance
            && self.words == other.words
            && self.via == other.via
            && self.from_port == other.from_port
            && self.to_port == other.to_port
    }
}
