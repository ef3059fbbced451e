//! DOT reader: parses text into a [`Document`], with the semantics of Graphviz's reader (cgraph).
//!
//! [`lexer`] produces tokens and [`parser`] applies each statement directly to a [`Document`],
//! which resolves defaults, subgraphs and names immediately. No syntax tree is built.

mod document;
mod error;
mod lexer;
mod parser;

pub use document::Document;
pub use document::DocumentLimits;
pub use document::Edge;
pub use document::LayeredAttributes;
pub(crate) use document::{Attributes, EdgeEnd, Subgraph, Value};
pub use error::{DotError, DotErrorKind};

use super::preprocess::Source;

/// Parses the first graph of `source`; further graphs are validated and counted.
pub(crate) fn document(source: &Source) -> Result<Document, DotError> {
    document_within(source, DocumentLimits::default())
}

/// Like `document`, with other limits than those of a drawing.
pub fn document_within(source: &Source, limits: DocumentLimits) -> Result<Document, DotError> {
    parser::parse(&source.text, limits).map_err(|(at, kind)| {
        let (file, line, column) = source.location(at);
        DotError { file, line, column, fault: kind }
    })
}

#[cfg(test)]
mod tests;
