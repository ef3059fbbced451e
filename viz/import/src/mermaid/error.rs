//! Errors in a Mermaid flowchart, and the limits on its size.

/// Maximum size of a chart, in bytes: about 20 times Mermaid's default `maxTextSize`.
pub(super) const MAX_BYTES: usize = 1 << 20;
/// Maximum number of edges after `a & b --> c & d` is expanded: 40 times Mermaid's default `maxEdges`.
pub(super) const MAX_EDGES: usize = 20_000;
/// Maximum nesting depth of subgraphs, well below that of the DOT parser.
pub(super) const MAX_DEPTH: usize = 100;
/// Maximum length of a node ID or an edge label, in bytes. Both are copied for each edge, so this
/// bounds the memory for [`MAX_EDGES`] edges at tens of megabytes.
pub(super) const MAX_TEXT_BYTES: usize = 2_000;

/// An error and its position.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{line}:{column}: {kind}")]
pub struct MermaidError {
    /// The 1-based line.
    pub line: usize,
    /// The 1-based column, in characters.
    pub column: usize,
    pub kind: MermaidErrorKind,
}

/// What is wrong with a chart.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MermaidErrorKind {
    #[error("this is not a Mermaid flowchart; start it with `flowchart` or `graph`")]
    NotFlowchart,
    #[error("this label has no closing `{0}`; add it, or quote a label that contains brackets")]
    UnclosedBracket(&'static str),
    #[error("this string has no closing quote; add it")]
    UnclosedQuote,
    #[error("this subgraph is not closed; add `end` after its last statement")]
    UnclosedSubgraph,
    #[error("this `end` closes no subgraph; remove it, or write `End` if it is a node")]
    UnmatchedEnd,
    #[error("this arrow is incomplete; write it as `-->` or `-- label -->`")]
    UnclosedArrow,
    #[error("this arrow has no target; add a node ID that is not a keyword such as `end`")]
    MissingTarget,
    #[error("a node is missing here; add an ID that is not a keyword such as `end`")]
    MissingNode,
    #[error("unexpected {0:?}; write an arrow such as `-->`, or end the statement")]
    Unexpected(char),
    #[error("the chart is larger than {MAX_BYTES} bytes; split it")]
    TooLarge,
    #[error("the chart has more than {MAX_EDGES} edges; split it, or join fewer nodes with `&`")]
    TooManyEdges,
    #[error("subgraphs are nested more than {MAX_DEPTH} deep; remove some levels")]
    TooDeep,
    #[error("this node ID or edge label is longer than {MAX_TEXT_BYTES} bytes; shorten it")]
    TooLong,
}
