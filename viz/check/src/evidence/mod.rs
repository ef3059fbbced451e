//! What source code and spans say about the nodes of a chart, and about the calls between them.

mod calls_in_code;
pub(super) mod code;
mod code_text;
pub(super) mod in_code;
pub(super) mod in_spans;
mod rename;
pub(crate) mod run;
mod unread;

pub(crate) use run::Run;

use std::path::PathBuf;

use raftlens_callgraph::SourceModel;

use code::Code;

/// The source and the run that charts are checked against.
#[derive(Default)]
pub struct Evidence<'a> {
    pub(super) code: Option<Code<'a>>,
    pub(super) run: Option<&'a Run>,
}

impl<'a> Evidence<'a> {
    /// Indexes a source, if there is one.
    pub fn new(source: Option<&'a SourceModel>, run: Option<&'a Run>) -> Evidence<'a> {
        let code = source.map(|model| Code::new(model.graph(), model.outlines()));
        Evidence { code, run }
    }

    /// Names the paths that the source was read from, whose other files may define a name too.
    #[must_use]
    pub fn with_source_paths(mut self, paths: &'a [PathBuf]) -> Evidence<'a> {
        if let Some(code) = &mut self.code {
            code.paths = paths;
        }
        self
    }
}

/// What the source or the spans say about an edge between two nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct EvidenceRelation {
    /// Whether the tail calls the head.
    pub(super) calls: bool,
    /// Whether the edge may stand for the order of two steps. In a source, they have one caller. In some request, the
    /// head started after the tail had ended.
    pub(super) are_siblings: bool,
    /// Whether the head ended before the tail started, in all requests that have both.
    pub(super) precedes: bool,
    /// Whether the source rules out the call. A run never does, since another run may make it.
    pub(super) is_ruled_out: bool,
}
