//! Reads a reference chart: the node semantics that the files in `dot/` encode in addition to
//! appearance.
//!
//! A node has `id="Peer::inspect"`. Its owners are the labels of the enclosing clusters, `URL` is
//! its source file, `code` is its name in the source if that differs, and `class` is its kind
//! (`function`, `variable`, `struct`, `case`; other classes such as `external` are kept). An edge
//! is `data` if it has `class="data"` or is dashed. Any DOT file is accepted; to draw one as
//! authored, use `read_dot`.

pub(crate) mod convert;

use raftlens_render::internal::Flowchart;
use raftlens_render::internal::{EdgeKind, FlowEdge, FlowNode, NodeKind};
use thiserror::Error;

use crate::from_dot::DotOptions;
use crate::parse::DotError;
use crate::{from_dot, parse};

/// A reference chart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Chart {
    /// Name of the graph in the file.
    pub name: String,
    /// Its label, or its name without one.
    pub title: String,
    /// Nodes in file order.
    pub nodes: Vec<ChartNode>,
    /// Edges in file order.
    pub edges: Vec<ChartEdge>,
}

/// A node of a reference chart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChartNode {
    /// Name of the node in the file.
    pub name: String,
    /// Its identity, such as `Peer::inspect`; defaults to the name if there is no `id`.
    pub id: String,
    /// Its name in the code, if different: the `code` attribute.
    pub code: Option<String>,
    /// Displayed title.
    pub title: String,
    /// Titles of the clusters around it, outermost first.
    pub owner: Vec<String>,
    /// Node kind. A record's fields exclude its title.
    pub kind: NodeKind,
    /// URL of its source.
    pub url: Option<String>,
    /// All words of its `class`.
    pub classes: Vec<String>,
}

impl ChartNode {
    /// Whether its code is outside of the source that the chart documents.
    pub fn is_external(&self) -> bool {
        self.classes.iter().any(|class| class == "external")
    }
}

/// An edge of a reference chart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChartEdge {
    /// Index of the tail node.
    pub from: usize,
    /// Index of the head node.
    pub to: usize,
    /// Call or data.
    pub kind: EdgeKind,
    /// Record field at the tail.
    pub from_port: Option<String>,
    /// Record field at the head.
    pub to_port: Option<String>,
}

/// A failure to read a reference chart.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum ChartError {
    /// The file is not DOT.
    #[error(transparent)]
    Dot(#[from] DotError),
    /// The graph is undirected.
    #[error("the chart is a `graph`: directed edges need a `digraph`")]
    Undirected,
    /// An edge names a field that its node does not have.
    #[error("an edge refers to the field {port:?} of {name:?}, which has no such field")]
    NoSuchField {
        /// Name of the node.
        name: String,
        /// Name of the port.
        port: String,
    },
}

impl Chart {
    /// Parses a chart from DOT text; see [`Chart::from_dot`] for files with includes.
    ///
    /// # Errors
    /// Fails if the text is not DOT, or an edge is undirected or names an unknown field.
    pub fn parse(text: &str) -> Result<Chart, ChartError> {
        Chart::from_dot(text.as_bytes(), &DotOptions::default())
    }

    /// Reads a chart from a DOT file.
    ///
    /// # Errors
    /// As [`Chart::parse`].
    pub fn from_dot(bytes: &[u8], options: &DotOptions) -> Result<Chart, ChartError> {
        let document = parse::document(&from_dot::source(bytes, options)?)?;
        if !document.is_directed {
            return Err(ChartError::Undirected);
        }
        convert::chart(&document)
    }
}

impl From<&Chart> for Flowchart {
    /// The chart as a graph without measurements.
    fn from(chart: &Chart) -> Flowchart {
        let mut graph = Flowchart::new(chart.title.clone());
        let ids: Vec<_> =
            chart.nodes.iter().map(|chart_node| graph.add_node(flow_node(chart_node))).collect();
        for edge in &chart.edges {
            let flow_edge = FlowEdge {
                from_port: edge.from_port.clone(),
                to_port: edge.to_port.clone(),
                ..FlowEdge::new(edge.kind)
            };
            graph.add_edge(ids[edge.from], ids[edge.to], flow_edge);
        }
        graph
    }
}

impl From<&ChartNode> for FlowNode {
    /// Converts to a node without measurements.
    fn from(chart_node: &ChartNode) -> FlowNode {
        flow_node(chart_node)
    }
}

fn flow_node(chart_node: &ChartNode) -> FlowNode {
    let (file, line) =
        match chart_node.url.as_deref().map(|url| url.split_once("#L").unwrap_or((url, ""))) {
            Some((file, line)) => (Some(file.to_owned()), line.parse().ok()),
            None => (None, None),
        };
    FlowNode {
        identity: chart_node.id.clone(),
        title: chart_node.title.clone(),
        kind: chart_node.kind.clone(),
        owner: chart_node.owner.clone(),
        file,
        line,
        ..FlowNode::default()
    }
}

#[cfg(test)]
mod tests;
