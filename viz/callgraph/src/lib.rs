//! Static call graph extraction from Rust source. Nothing is compiled, and a tree that does not
//! build is analyzed as far as it parses.
//!
//! ```no_run
//! # mod raftlens_viz { pub use raftlens_callgraph as from_source; }
//! use raftlens_viz::from_source::{FlowOptions, SourceGraph, flow_graph};
//!
//! let graph = SourceGraph::read(&["core/src".into()])?;
//! let options = FlowOptions { root: Some("RaftKv::async_snapshot".into()), ..FlowOptions::default() };
//! let flow = flow_graph(&graph, &options)?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! [`flow_graph`] draws every call. [`SourceModel::call_flow`] draws a selective chart with notes,
//! branches, data and hand-offs.
//!
//! A [`SourceModel`] also gives a chart of spans its words:
//!
//! ```no_run
//! # mod raftlens_tracer { pub use raftlens_formats as format; }
//! # mod raftlens_viz { pub use {raftlens_callgraph as from_source, raftlens_graph::FlowGraph}; }
//! use raftlens_viz::FlowGraph;
//! use raftlens_viz::from_source::SourceModel;
//!
//! let traces = raftlens_tracer::format::read(&std::fs::read("spans.json")?[..])?.traces;
//! let source = SourceModel::read(&["src".into()])?.into();
//! let graph = FlowGraph::call_flow_with_source(&traces, &source, &Default::default())?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Calls are resolved with types inferred from syntax: annotations, constructors, fields,
//! signatures and generic bounds. Nothing is guessed silently: a call resolved to the only function
//! of that name is flagged ([`Call::is_by_name`]), all other such calls are listed in
//! [`SourceGraph::unresolved`], and files that fail to parse in [`SourceGraph::left_out`].
//!
//! # Accuracy
//! The known false negatives and false positives are:
//!
//! - Only `macro_rules!` macros of the source are expanded. Items that a derive or another crate's
//!   macro declares are unknown.
//! - Types flow forwards only. A value whose type follows from its later use, such as the result of
//!   `.into()`, has none, so calls on it are resolved by name only, or not at all.
//! - A value obtained from an external type that wraps a local one (`RawNode<PeerStorage>`) is
//!   assumed to be the local type if that has the method; these calls are flagged as resolved by
//!   name.
//! - A call on a value whose type is only assumed to be external is unresolved if a local method has
//!   its name.
//! - Of the implicit calls, only those of `for` and `.await` are recorded; not operators, `?`, drops
//!   and dereferences.
//! - A function stored in a field or passed as a value is recorded there, not where it is called.
//! - Code under every `cfg` condition is read, except that for tests. A call goes to each
//!   alternative, but types are those of the default features on 64-bit Linux. [`Features`] selects
//!   one build.

#![forbid(unsafe_code)]

mod aliases;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod call_flow;
mod cycles;
mod flow;
#[doc(hidden)]
pub mod internal;
mod parts;
mod precise;
mod read;

use std::path::PathBuf;

pub use call_flow::{
    CallFlow, CallFlowError, CallFlowOptions, Collapsed, Notes, SourceModel, Style,
};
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
