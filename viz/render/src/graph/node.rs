//! A node of a `Flowchart`, with its attributes and measurements.

use crate::graph::authored::AuthoredNode;
use crate::graph::latency::Latency;
use crate::graph::provenance::{Presence, Provenance};

/// The kind of a node.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum NodeKind {
    /// A function that can be called.
    #[default]
    Function,
    /// A value that is read or made.
    Variable,
    /// A record, with the names of its fields from top to bottom.
    Struct {
        /// Field names; also the names of its ports.
        fields: Vec<String>,
    },
    /// A branch of a decision.
    Case,
}

/// Marks an element as normal or as an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Tone {
    /// Normal.
    #[default]
    Plain,
    /// An error or violation: drawn in red, regardless of kind.
    Wrong,
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct FlowNode {
    /// Identity, independent of any chart: `Peer::inspect`.
    pub identity: String,
    /// Displayed title: `inspect`.
    pub title: String,
    /// Node kind.
    pub kind: NodeKind,
    /// Normal, or marked as an error.
    pub tone: Tone,
    /// Provenance or diff status.
    pub provenance: Provenance,
    /// The views that contain the node, in a merged graph.
    pub seen: Option<Presence>,
    /// A line of small text below the measurements.
    pub note: Option<String>,
    /// Enclosing clusters, outermost first.
    pub owner: Vec<String>,
    /// The source file, as a path.
    pub file: Option<String>,
    /// The line in [`FlowNode::file`], from 1.
    pub line: Option<u32>,
    /// Call count; zero if not measured.
    pub calls: u64,
    /// Distribution of call durations.
    pub latency: Latency,
    /// Authored attributes, if the node comes from a DOT file.
    pub authored: Option<Box<AuthoredNode>>,
}

impl FlowNode {
    /// Merges `other`, which describes the same node, into this one.
    pub(crate) fn merge(&mut self, other: FlowNode) {
        self.calls += other.calls;
        self.latency.merge(&other.latency);
        if self.file.is_none() {
            self.file = other.file;
            self.line = other.line;
        }
        match (&mut self.kind, other.kind) {
            // Append new fields after the known ones.
            (NodeKind::Struct { fields }, NodeKind::Struct { fields: more }) => {
                for field in more {
                    if !fields.contains(&field) {
                        fields.push(field);
                    }
                }
            }
            (kind, NodeKind::Function) => *kind = NodeKind::Function,
            (
                NodeKind::Function | NodeKind::Variable | NodeKind::Case | NodeKind::Struct { .. },
                NodeKind::Variable | NodeKind::Case | NodeKind::Struct { .. },
            ) => {}
        }
    }
}
