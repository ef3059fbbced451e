//! What a check needs of a chart in any language: its nodes and edges, with their lines and their meanings.

use raftlens_graph::FlowGraph;
use raftlens_import::internal::{Chart, ChartNode};

/// One chart of a file.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct WrittenChart {
    /// Its nodes and edges.
    pub chart: Chart,
    /// The line of its file on which it starts, from 1.
    pub line: usize,
    /// In the order of `chart`.
    pub(super) nodes: Vec<WrittenNode>,
    pub(super) edges: Vec<WrittenEdge>,
    /// The chart as its author drew it.
    pub(super) picture: FlowGraph,
}

/// What a [`ChartNode`] lacks.
#[derive(Clone, Debug, Default)]
pub(super) struct WrittenNode {
    pub(super) line: usize,
    /// The lines of its label; none if it shows its ID.
    pub(super) label: Vec<String>,
    /// The name that a comment binds it to.
    pub(super) binding: Option<String>,
    pub(super) role: ModelRole,
}

/// What the shape or the class of a node says about it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ModelRole {
    #[default]
    Step,
    /// A store, a document or a frame. Its label may look like code, and be none.
    Symbol,
    /// Likewise, and even a function of its name is no caller of the nodes behind it.
    Decision,
    /// It is invisible, or a comment says that it is no step.
    Ignored,
}

/// An edge, in the direction of its arrow.
#[derive(Clone, Copy, Debug)]
pub(super) struct WrittenEdge {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) line: usize,
    pub(super) meaning: Meaning,
    pub(super) has_label: bool,
}

/// What the style or the class of an edge says about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Meaning {
    /// Its class declares it a call.
    Call,
    /// A solid arrow: a call, or the next step.
    Arrow,
    /// A dashed or dotted arrow, which may stand for anything.
    Dashed,
    /// It has no arrowhead, or two.
    Undirected,
    /// It only serves the layout.
    Invisible,
}

impl Meaning {
    /// Whether it claims enough to be wrong.
    pub(super) fn is_solid(self) -> bool {
        matches!(self, Meaning::Call | Meaning::Arrow)
    }
}

impl WrittenChart {
    /// Returns the name of a node in a report: its identity if it has one, or else its label.
    pub(super) fn title(&self, node: usize) -> &str {
        let ChartNode { id, name, .. } = &self.chart.nodes[node];
        match self.nodes[node].label.first() {
            Some(label) if id == name && !id.contains("::") => label,
            _ => id,
        }
    }

    /// Whether it was saved from a call tree, which draws a selection of the calls.
    pub(super) fn is_call_tree(&self) -> bool {
        self.chart.nodes.iter().any(|node| has_class(node, "step"))
    }
}

pub(super) fn has_class(node: &ChartNode, class: &str) -> bool {
    node.classes.iter().any(|own| own == class)
}
