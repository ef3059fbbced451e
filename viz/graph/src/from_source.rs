//! Static call graph extraction from Rust source. Nothing is compiled, and a tree that does not
//! build is analyzed as far as it parses.
//!
//! ```no_run
//! # use raftlens_graph as raftlens_viz;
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

pub use crate::input::from_source::call_flow::{
    CallFlow, CallFlowError, CallFlowOptions, Collapsed, Notes, SourceModel, Style,
};
pub use crate::input::from_source::{
    CallSite, CorrectionCounts, Cycle, Dependency, FlowOptions, Part, PartKind, Parts, ScipError,
    ScipIndex, SourceGraph, callers_graph, flow_graph,
};
pub use raftlens_source::{
    Call, CallKind, External, Features, Function, Mention, Name, NameKind, SkippedSource,
    SourceError, TargetOs, Unresolved, UnresolvedReason,
};
