//! Reads hand-written charts in DOT and Mermaid.
//!
//! | module | job |
//! |---|---|
//! | `preprocess`, `parse` | expand the macros of a DOT file, and parse it as Graphviz does |
//! | `from_dot` | turns that document into a chart to draw, with its author's styles |
//! | `chart` | turns it into the names and calls that `raftlens-check` compares |
//! | `mermaid` | parses a Mermaid flowchart |
//! | `fences` | finds the blocks of a Markdown page |
//!
//! Users depend on `raftlens-graph` or `raftlens-viz`.

#![forbid(unsafe_code)]

mod chart;
#[cfg(feature = "markdown")]
mod fences;
mod from_dot;
#[doc(hidden)]
pub mod internal;
#[cfg(feature = "markdown")]
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod mermaid;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod parse;
mod preprocess;
