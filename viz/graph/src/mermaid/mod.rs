//! Reads hand-written Mermaid flowcharts, adds a line to the label of a node, and converts them to DOT.
//!
//! `source` removes what is not a statement. `parser` reads the statements, with `node` and `link`
//! for their parts, and `builder` resolves their IDs. No step recurses, and each takes linear time.
//! The limits on the input are in `error`.

mod builder;
mod cursor;
mod error;
mod label;
mod link;
mod node;
mod parser;
mod relabel;
mod shape;
mod source;
mod style;
#[cfg(test)]
mod tests;
mod to_dot;

use raftlens_layout::internal::Direction;

pub(crate) use error::{MermaidError, MermaidErrorKind};
pub(crate) use parser::parse;
pub(crate) use shape::MermaidShape;

/// A flowchart. Nodes, edges and subgraphs are in the order of their first mention.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct MermaidChart {
    /// The title in the front matter.
    pub(crate) title: Option<String>,
    pub(crate) direction: Direction,
    pub(crate) nodes: Vec<MermaidNode>,
    pub(crate) edges: Vec<MermaidEdge>,
    pub(crate) subgraphs: Vec<MermaidSubgraph>,
    /// The 1-based lines of the unknown statements, which were skipped.
    pub(crate) skipped_lines: Vec<usize>,
}

/// A node, with all its declarations merged.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct MermaidNode {
    pub(crate) id: String,
    /// The 1-based line of the last declaration with a label, or else of the first mention.
    pub(crate) line: usize,
    /// The non-empty lines of the last label, as plain text. Without a label, Mermaid shows the ID.
    pub(crate) label: Option<Vec<String>>,
    pub(crate) shape: MermaidShape,
    /// The index of the innermost subgraph that contains the node.
    pub(crate) subgraph: Option<usize>,
    /// Whether the ID is that of a subgraph, which Mermaid draws instead of a node.
    pub(crate) is_subgraph: bool,
    markup: Option<label::LabelMarkup>,
    syntax: node::ShapeSyntax,
    colors: style::Colors,
}

/// An edge between two indices of [`MermaidChart::nodes`].
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct MermaidEdge {
    pub(crate) from: usize,
    pub(crate) to: usize,
    /// The 1-based line of the arrow.
    pub(crate) line: usize,
    /// The label as plain text, with `\n` between its lines.
    pub(crate) label: Option<String>,
    pub(crate) is_dotted: bool,
    pub(crate) is_thick: bool,
    pub(crate) is_invisible: bool,
    /// Whether only the end at `to` has an arrowhead.
    pub(crate) is_directed: bool,
    /// Whether both ends have an arrowhead.
    pub(crate) is_bidirectional: bool,
}

/// A subgraph. Blocks with the same ID are merged.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct MermaidSubgraph {
    /// The ID as written, or the one that Mermaid generates, such as `subGraph0`.
    pub(crate) id: String,
    /// The title as plain text, with `\n` between its lines.
    pub(crate) title: String,
    /// The index of the enclosing subgraph. These indices never form a cycle.
    pub(crate) parent: Option<usize>,
    colors: style::Colors,
}

/// Returns the keyword that opens the diagram, such as `flowchart` or `sequenceDiagram`.
pub(crate) fn diagram_type(text: &str) -> Option<&str> {
    let (_, mut cursor) = source::split_front_matter(text);
    cursor.skip_trivia();

    let keyword = cursor.take_while(source::is_keyword_character);
    (!keyword.is_empty()).then_some(keyword)
}

/// Whether the text declares itself a flowchart.
pub(crate) fn is_flowchart(text: &str) -> bool {
    matches!(diagram_type(text), Some("graph" | "flowchart" | "flowchart-elk"))
}
