//! DOT parse errors, each with a cause, a location and a suggested fix.

use std::fmt;

use thiserror::Error;

use super::parser::MAX_DEPTH;

/// A DOT error, located in the original file before macro expansion.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{}line {line}, column {column}: {fault}", in_file(file))]
pub struct DotError {
    /// The file name, if known. For an error in an included file, that file's name.
    pub file: Option<String>,
    /// Line in that file, from 1.
    pub line: usize,
    /// Column in characters, from 1. It is 1 where a macro was expanded.
    pub column: usize,
    /// The cause.
    pub fault: DotErrorKind,
}

/// The cause of a DOT error.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum DotErrorKind {
    /// An unexpected token.
    #[error("expected {expected}, found {found}")]
    Unexpected {
        /// The token found.
        found: String,
        /// The tokens allowed here.
        expected: &'static str,
    },
    /// An unterminated string, HTML label or comment.
    #[error("unterminated {what}: close it with {close}")]
    Unterminated {
        /// The unterminated construct.
        what: &'static str,
        /// The missing delimiter.
        close: &'static str,
    },
    /// A character that is invalid outside strings.
    #[error("unexpected character {character:?}: quote the name")]
    Character {
        /// The invalid character.
        character: char,
    },
    /// The edge operator does not match the graph type.
    #[error("expected `{expected}` in this kind of graph, found `{found}`")]
    WrongArrow {
        /// The operator found.
        found: &'static str,
        /// The operator expected.
        expected: &'static str,
    },
    /// No graph at all.
    #[error("no graph found: expected `digraph NAME {{`")]
    NoGraph,
    /// The input is not UTF-8.
    #[error(
        "not a text file: byte {byte:#04x} is not UTF-8; save the file as UTF-8, or set \
         charset=latin1 in it"
    )]
    NotUtf8 {
        /// The first invalid byte.
        byte: u8,
    },
    /// Braces are nested too deeply.
    #[error("subgraphs are nested more than {MAX_DEPTH} deep: flatten them")]
    TooDeep,
    /// Edges between subgraphs expand to more than the edge limit.
    #[error("more than {most} edges, including those between subgraphs: draw part of the graph")]
    TooManyArrows {
        /// The limit.
        most: usize,
    },
    /// Too many nodes or subgraphs.
    #[error("more than {most} {what}: draw part of the graph")]
    TooMany {
        /// The kind of element.
        what: &'static str,
        /// The limit.
        most: usize,
    },
    /// Far more distinct default attributes than DOT defines.
    #[error("more than {most} distinct default attributes: remove those that DOT does not define")]
    TooManyDefaults {
        /// The limit.
        most: usize,
    },
    /// An empty or unsupported preprocessor directive.
    #[error("{what}")]
    Directive {
        /// The problem and a suggested fix.
        what: String,
    },
}

fn in_file(file: &Option<String>) -> impl fmt::Display {
    file.as_ref().map(|name| format!("{name}: ")).unwrap_or_default()
}
