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

pub use error::MermaidError;
pub use error::MermaidErrorKind;
pub use parser::parse;
pub(crate) use shape::MermaidShape;

/// A flowchart. Nodes, edges and subgraphs are in the order of their first mention.
#[derive(Debug, Clone, PartialEq)]
pub struct MermaidChart {
    /// The title in the front matter.
    pub title: Option<String>,
    pub(crate) direction: Direction,
    pub nodes: Vec<MermaidNode>,
    pub edges: Vec<MermaidEdge>,
    pub subgraphs: Vec<MermaidSubgraph>,
    /// The 1-based lines of the unknown statements, which were skipped.
    pub skipped_lines: Vec<usize>,
}

/// A node, with all its declarations merged.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct MermaidNode {
    pub id: String,
    /// The 1-based line of the last declaration with a label, or else of the first mention.
    pub line: usize,
    /// The non-empty lines of the last label, as plain text. Without a label, Mermaid shows the ID.
    pub label: Option<Vec<String>>,
    pub shape: MermaidShape,
    /// The index of the innermost subgraph that contains the node.
    pub subgraph: Option<usize>,
    /// Whether the ID is that of a subgraph, which Mermaid draws instead of a node.
    pub is_subgraph: bool,
    markup: Option<label::LabelMarkup>,
    syntax: node::ShapeSyntax,
    colors: style::Colors,
}

/// An edge between two indices of [`MermaidChart::nodes`].
#[derive(Debug, Clone, Default, PartialEq)]
pub struct MermaidEdge {
    pub from: usize,
    pub to: usize,
    /// The 1-based line of the arrow.
    pub line: usize,
    /// The label as plain text, with `\n` between its lines.
    pub label: Option<String>,
    pub is_dotted: bool,
    pub(crate) is_thick: bool,
    pub is_invisible: bool,
    /// Whether only the end at `to` has an arrowhead.
    pub is_directed: bool,
    /// Whether both ends have an arrowhead.
    pub(crate) is_bidirectional: bool,
}

/// A subgraph. Blocks with the same ID are merged.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct MermaidSubgraph {
    /// The ID as written, or the one that Mermaid generates, such as `subGraph0`.
    pub id: String,
    /// The title as plain text, with `\n` between its lines.
    pub title: String,
    /// The index of the enclosing subgraph. These indices never form a cycle.
    pub parent: Option<usize>,
    colors: style::Colors,
}

/// Returns the keyword that opens the diagram, such as `flowchart` or `sequenceDiagram`.
pub fn diagram_type(text: &str) -> Option<&str> {
    let (_, mut cursor) = source::split_front_matter(text);
    cursor.skip_trivia();

    let keyword = cursor.take_while(source::is_keyword_character);
    (!keyword.is_empty()).then_some(keyword)
}

/// Whether the text declares itself a flowchart.
pub fn is_flowchart(text: &str) -> bool {
    matches!(diagram_type(text), Some("graph" | "flowchart" | "flowchart-elk"))
}
