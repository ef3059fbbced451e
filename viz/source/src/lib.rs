//! Reads Rust source, and resolves its calls with types inferred from syntax. Nothing is compiled.
//!
//! ```
//! let source = raftlens_source::internal::read::read(&["src".into()], &Default::default())?;
//! assert!(!source.functions.is_empty() && !source.calls.is_empty());
//! # Ok::<(), raftlens_source::SourceError>(())
//! ```
//!
//! This crate is part of `raftlens-viz`, whose module `from_source` is the interface and describes the
//! accuracy. It knows nothing of charts, so it compiles in parallel with their layout. Items hidden
//! from these docs serve `raftlens-graph`, and may change in any release.

#[doc(hidden)]
pub mod internal;

#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod aliases;
mod alternatives;
mod bodies;
mod cache;
mod cfg;
mod collect;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod data_flow;
mod declare;
mod disk;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod execution_order;
mod features;
mod files;
mod generators;
mod item_macros;
mod items;
mod keywords;
mod lexer;
mod lookup;
mod lower;
mod macro_rules;
mod manifest;
mod matching;
mod naming;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod outline;
mod parse;
mod possible_callees;
mod read;
mod resolve;
mod signatures;
mod skeleton;
mod std_names;
mod std_types;
mod tables;
mod target_os;
mod ty;
mod walk;

pub use features::Features;
pub use items::{
    Call, CallKind, External, Function, Mention, Name, NameKind, SkippedSource, SourceError,
    Unresolved, UnresolvedReason,
};
pub use target_os::TargetOs;
