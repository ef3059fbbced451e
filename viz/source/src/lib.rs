//! Reads Rust source, and resolves its calls with types inferred from syntax. Nothing is compiled.
//!
//! ```
//! let source = raftlens_source::read(&["src".into()], &Default::default())?;
//! assert!(!source.functions.is_empty() && !source.calls.is_empty());
//! # Ok::<(), raftlens_source::SourceError>(())
//! ```
//!
//! This crate is part of `raftlens-viz`, whose module `from_source` is the interface and describes the
//! accuracy. It knows nothing of charts, so it compiles in parallel with their layout. Items hidden
//! from these docs serve `raftlens-graph`, and may change in any release.

#[doc(hidden)]
pub mod aliases;
mod alternatives;
mod bodies;
mod cache;
#[doc(hidden)]
pub mod cfg;
mod collect;
#[doc(hidden)]
pub mod data_flow;
mod declare;
mod disk;
#[doc(hidden)]
pub mod execution_order;
mod features;
mod files;
#[doc(hidden)]
pub mod generators;
mod item_macros;
mod items;
mod keywords;
mod lexer;
mod lookup;
mod lower;
mod macro_rules;
mod manifest;
mod matching;
#[doc(hidden)]
pub mod naming;
#[doc(hidden)]
pub mod outline;
mod parse;
mod possible_callees;
mod read;
mod resolve;
mod signatures;
mod skeleton;
#[doc(hidden)]
pub mod std_names;
#[doc(hidden)]
pub mod std_types;
mod tables;
mod target_os;
mod ty;
mod walk;

#[doc(hidden)]
pub use cache::Cache;
pub use features::Features;
pub use items::{
    Call, CallKind, External, Function, Mention, Name, NameKind, SkippedSource, SourceError,
    Unresolved, UnresolvedReason,
};
#[doc(hidden)]
pub use read::{Source, read};
pub use target_os::TargetOs;
