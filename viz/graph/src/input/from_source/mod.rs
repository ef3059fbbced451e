//! The call graph of Rust source. `call_flow/` draws a selection of it.

pub(crate) mod aliases;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
pub(crate) mod call_flow;
mod cycles;
pub(crate) mod flow;
mod parts;
mod precise;
pub(crate) mod read;

use std::path::PathBuf;

pub use flow::{callers_graph, flow_graph};
pub use parts::{CallSite, Cycle, Dependency, Part, PartKind, Parts};
pub use precise::{CorrectionCounts, ScipError, ScipIndex};
pub use raftlens_source::{
    Call, CallKind, External, Features, Function, Mention, Name, NameKind, SkippedSource,
    SourceError, TargetOs, Unresolved, UnresolvedReason,
};

/// The functions of a Rust source tree and their call graph.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceGraph {
    /// Functions in the order of files and lines: with a body, or declared by a trait.
    pub functions: Vec<Function>,
    /// Types, variants, fields and constants.
    pub names: Vec<Name>,
    /// Calls between [`SourceGraph::functions`], by caller, in the order of the source.
    pub calls: Vec<Call>,
    /// References from functions to [`SourceGraph::names`].
    pub mentions: Vec<Mention>,
    /// Calls to functions outside the analyzed source.
    pub external: Vec<External>,
    /// Calls whose callee could not be resolved.
    pub unresolved: Vec<Unresolved>,
    /// Source that could not be read.
    pub left_out: Vec<SkippedSource>,
    /// Number of lines read.
    pub lines: usize,
}

/// Selects the part of a source to draw.
#[derive(Clone, Debug)]
pub struct FlowOptions {
    /// Chart title.
    pub title: String,
    /// Restricts the graph to this function and its callees: `Peer::inspect`, or `inspect` if that
    /// is unique.
    pub root: Option<String>,
    /// Maximum call depth from the root.
    pub depth: usize,
    /// Maximum number of nodes. The functions with the most callers are kept.
    pub most: usize,
}

impl Default for FlowOptions {
    fn default() -> Self {
        FlowOptions { title: String::new(), root: None, depth: 6, most: 150 }
    }
}

impl SourceGraph {
    /// Reads the Rust source in `paths`: crates, directories of crates, or single files.
    ///
    /// Modules are followed from `lib.rs` and `main.rs`; test code is skipped.
    ///
    /// # Errors
    /// Fails if a path cannot be opened or contains no Rust. A file that fails to parse is not an
    /// error; it is listed in [`SourceGraph::left_out`].
    pub fn read(paths: &[PathBuf]) -> Result<SourceGraph, SourceError> {
        raftlens_source::internal::read::read(paths, &Features::default())
            .map(|source| read::split(source).0)
    }
}
