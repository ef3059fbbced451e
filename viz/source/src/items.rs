//! What the reader finds: functions, calls and names, and what it could not read or resolve.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// A function, method or method declaration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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

impl Function {
    /// Returns the name without its type: `step`.
    pub fn short_name(&self) -> &str {
        self.name.rsplit("::").next().unwrap_or(&self.name)
    }

    /// Returns the name with the type arguments of its impl: `RawNode<Leader>::step`.
    pub fn typed_name(&self) -> String {
        let arguments = self.owner.last().and_then(|owner| Some(&owner[owner.find('<')?..]));
        self.name.replacen("::", &format!("{}::", arguments.unwrap_or("")), 1)
    }
}

/// The kind of a non-function item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// Index of the caller in `SourceGraph::functions`.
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mention {
    /// Index in `SourceGraph::functions`.
    pub from: usize,
    /// Index in `SourceGraph::names`.
    pub to: usize,
    /// Line, from 1.
    pub line: u32,
}

/// A call to a function outside the analyzed source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct External {
    /// Index of the caller in `SourceGraph::functions`.
    pub from: usize,
    /// The callee's name, without its path: `read_index`.
    pub name: String,
    /// Line, from 1.
    pub line: u32,
}

/// A call whose callee could not be resolved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unresolved {
    /// Index of the caller in `SourceGraph::functions`.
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
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum UnresolvedReason {
    /// The receiver's type is unknown or generic, and functions of the source have the name.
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
            UnresolvedReason::Receiver { candidates: 1 } => {
                f.write_str("unknown receiver type, and 1 method has that name")
            }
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
