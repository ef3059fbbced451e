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
//! The `source` benchmark compares the calls of a crate with the compiler's MIR; the figures are in
//! `BENCHMARKS.md`. The known false negatives and false positives are:
//!
//! - Only `macro_rules!` macros of the source are expanded. Items that a derive or another crate's
//!   macro declares are unknown.
//! - Types flow forwards only. A value whose type follows from its later use, such as the result of
//!   `.into()`, has none, so calls on it are resolved by name only, or not at all.
//! - A value obtained from an external type that wraps a local one (`RawNode<PeerStorage>`) is
//!   assumed to be the local type if that has the method; these calls are flagged as resolved by
//!   name.
//! - Of the implicit calls, only those of `for` and `.await` are recorded; not operators, `?`, drops
//!   and dereferences.
//! - A function stored in a field or passed as a value is recorded there, not where it is called.
//! - Code under every `cfg` condition is read, except that for tests. A call goes to each
//!   alternative, but types are those of the default features on 64-bit Linux. [`Features`] selects
//!   one build.

mod aliases;
mod alternatives;
mod call_flow;
mod cfg;
mod collect;
mod cycles;
mod declare;
mod features;
mod files;
mod flow;
mod item_macros;
mod lookup;
mod lower;
mod macro_rules;
mod manifest;
mod matching;
mod naming;
mod outline;
mod parse;
mod parts;
mod precise;
mod read;
#[doc(hidden)]
pub mod recipe;
mod resolve;
mod signatures;
mod std_names;
mod std_types;
mod tables;
mod target_os;
mod ty;
mod walk;

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use thiserror::Error;

#[doc(hidden)]
pub use self::UnresolvedReason as WhyUnresolved;
pub use call_flow::{CallFlow, CallFlowError, CallFlowOptions, Collapsed, Notes, SourceModel};
pub use features::Features;
pub use flow::{callers_graph, flow_graph};
#[doc(hidden)]
pub use parts::Cycle as Circle;
pub use parts::{CallSite, Cycle, Dependency, Part, PartKind, Parts};
pub use precise::{CorrectionCounts, ScipError, ScipIndex};
pub use target_os::TargetOs;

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

/// A function, method or method declaration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Function {
    /// `Peer::inspect` for a method, `split_wait` for a free function; not unique.
    pub name: String,
    /// Its enclosing clusters: its type, with the type arguments of the impl, or its module. Unique together with the name, except for
    /// same-named methods of several traits.
    pub owner: Vec<String>,
    /// The module, from the crate: `shop::cart::total`.
    pub module: String,
    /// The trait that it is declared by, or implements: `Engine`.
    pub of_trait: Option<String>,
    /// Whether it has a body; a trait may declare one without.
    pub has_body: bool,
    /// The source file, as it was found.
    pub file: Arc<str>,
    /// Line of its name, from 1.
    pub line: u32,
}

/// The kind of a non-function item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum NameKind {
    /// A struct, enum, union, trait or alias.
    Type,
    /// A variant of an enum.
    Variant,
    /// A field of a struct.
    Field,
    /// A constant or static.
    Constant,
}

/// A type or other non-function item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Name {
    /// `RequestPolicy`, `RequestPolicy::ReadLocal`, `Peer::pending_reads`.
    pub name: String,
    /// Item kind.
    pub kind: NameKind,
    /// The source file, as it was found.
    pub file: Arc<str>,
    /// Line of its name, from 1.
    pub line: u32,
}

/// The syntactic form of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum CallKind {
    /// By a path: `split_wait(..)`, `Lease::new(..)`.
    Direct,
    /// On a receiver of a known type: `self.inspect(..)`.
    Method,
    /// Through a trait: one call to each implementation in the source.
    Trait,
    /// In a closure that the caller makes; it runs when the closure does.
    Closure,
    /// The function is passed as an argument: `.map(Lease::bound)`.
    Callback,
    /// The function is kept in a field or variable.
    Value,
    /// From the expansion of a source macro, or in the arguments of a log statement or span.
    Macro,
}

/// A call site. Calls on one line with the same caller and callee are merged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// Index of the caller in [`SourceGraph::functions`].
    pub from: usize,
    /// Index of the callee.
    pub to: usize,
    /// Syntactic form.
    pub kind: CallKind,
    /// For a call through a trait: the declaration of the method.
    pub declared: Option<usize>,
    /// The receiver's type is not known, and this is the only function of that name.
    pub is_by_name: bool,
    /// The source file, as it was found.
    pub file: Arc<str>,
    /// Line of the call, from 1.
    pub line: u32,
}

/// A reference from a function to a type, variant, field or constant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mention {
    /// Index in [`SourceGraph::functions`].
    pub from: usize,
    /// Index in [`SourceGraph::names`].
    pub to: usize,
    /// Line, from 1.
    pub line: u32,
}

/// A call to a function outside the analyzed source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct External {
    /// Index of the caller in [`SourceGraph::functions`].
    pub from: usize,
    /// The callee's name, without its path: `read_index`.
    pub name: String,
    /// Line, from 1.
    pub line: u32,
}

/// A call whose callee could not be resolved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unresolved {
    /// Index of the caller in [`SourceGraph::functions`].
    pub from: usize,
    /// The callee as written in the source.
    pub text: String,
    /// The source file, as it was found.
    pub file: Arc<str>,
    /// Line of the call, from 1.
    pub line: u32,
    /// The reason that resolution failed.
    pub why: UnresolvedReason,
}

/// The reason that a callee could not be resolved.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum UnresolvedReason {
    /// The receiver's type is unknown, and several functions have the name.
    Receiver {
        /// Number of functions with that name.
        candidates: usize,
    },
    /// The receiver's type is not known, and std has a method of that name too.
    StdName,
    /// The callee is a value: a parameter, field or variable.
    Value,
    /// The path does not resolve within the source.
    Path,
    /// A macro's arguments do not parse as expressions.
    Macro,
}

impl fmt::Display for UnresolvedReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            UnresolvedReason::Receiver { candidates } => {
                write!(f, "unknown receiver type, and {candidates} methods have that name")
            }
            UnresolvedReason::StdName => {
                f.write_str("unknown receiver type, and std has a method of that name")
            }
            UnresolvedReason::Value => {
                f.write_str("indirect call through a closure or function pointer")
            }
            UnresolvedReason::Path => f.write_str("the path does not resolve in the source"),
            UnresolvedReason::Macro => {
                f.write_str("the macro arguments do not parse as expressions")
            }
        }
    }
}

/// Source that could not be read, with its location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SkippedSource {
    /// The file.
    pub file: Arc<str>,
    /// Line, from 1.
    pub line: u32,
    /// Column in characters, from 1.
    pub column: u32,
    /// The error message.
    pub why: String,
}

impl fmt::Display for SkippedSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: line {}, column {}: {}", self.file, self.line, self.column, self.why)
    }
}

/// A failure that prevents building any graph.
#[derive(Debug, Error)]
pub enum SourceError {
    /// A path could not be opened.
    #[error("cannot read {path}: {error}", path = path.display())]
    Io {
        /// The path.
        path: PathBuf,
        /// The I/O error.
        error: std::io::Error,
    },
    /// No Rust file at all.
    #[error("no Rust file in {path}: pass a directory with lib.rs or main.rs, or a file", path = path.display())]
    NoSource {
        /// The path searched.
        path: PathBuf,
    },
    /// No function has the requested name.
    #[error("no function is named {root:?}; similar names: {}", near.join(", "))]
    RootNotFound {
        /// The requested name.
        root: String,
        /// Similar names, best match first.
        near: Vec<String>,
    },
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
        read::read(paths, &Features::default()).map(|(graph, _)| graph)
    }
}

#[doc(hidden)]
#[deprecated = "renamed to `SkippedSource`"]
pub type SourceLeftOut = SkippedSource;

#[doc(hidden)]
#[deprecated = "renamed to `Dependency`"]
pub type Use = Dependency;

#[doc(hidden)]
#[deprecated = "renamed to `CallSite`"]
pub type Place = CallSite;

#[doc(hidden)]
#[deprecated = "renamed to `CorrectionCounts`"]
pub type Precise = CorrectionCounts;
