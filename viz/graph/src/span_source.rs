//! The questions that a chart of spans asks the source of its program.
//!
//! `raftlens-callgraph` answers them in its `of_spans/`, and `from_spans/` draws the answers.

use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

use raftlens_render::internal::{CallWords, State, StepWords};

/// The Rust source of a traced program, for [`FlowGraph::call_flow_with_source`](crate::FlowGraph::call_flow_with_source).
///
/// It is made from a `from_source::SourceModel` of `raftlens-viz`. A clone shares that.
#[derive(Clone)]
pub struct SpanSource(#[doc(hidden)] pub Arc<dyn Words>);

impl fmt::Debug for SpanSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SpanSource").finish_non_exhaustive()
    }
}

/// A source, or the stored words of one.
pub trait Words: Send + Sync + RefUnwindSafe {
    /// Finds the place of each site.
    fn place(&self, sites: &[&SpanSite]) -> Vec<Placement>;

    /// Prepares for questions about some sites, by their index. The hidden ones are `None`.
    fn reader<'a>(&'a self, sites: &[Option<&'a SpanSite>]) -> Box<dyn Reader + 'a>;
}

/// Answers questions about the sites of one chart.
pub trait Reader {
    /// Returns what lies between a span and its child.
    fn call(&self, caller: usize, callee: usize, passage: Passage<'_>) -> CallWords;

    /// Returns the [position](CallWords::position) at which a span decides on the branch `title`. It is
    /// empty if the source does not show that.
    fn branch_position(&self, caller: usize, title: &str) -> Vec<usize>;

    /// Returns the field or the record that an author's name means.
    fn state(&self, name: &str) -> Option<State>;

    /// Says what the function of a site does with such a state, if anything.
    fn usage(&self, name: &str, site: usize) -> Option<String>;

    /// Whether the function of a site has some code. Stored words were checked when they were stored.
    fn has_code(&self, _site: usize, _code: &str) -> bool {
        true
    }

    /// Returns the author's labels that no condition so far has taken.
    fn unused_labels(&self) -> Vec<String> {
        Vec::new()
    }
}

/// The recorded facts about the call path from a span to its child.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Passage<'a> {
    /// Nothing: the child lies within its parent, as a call does.
    Nested,
    /// It leads to another task, thread or time.
    HandOff,
    /// It leads through the queue with this name.
    Queue(&'a str),
}

/// What the spans of one operation say about the code that creates them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct SpanSite {
    /// The name of the spans, or the title of an event.
    pub name: String,
    /// The attribute `code.function.name`.
    pub function: Option<String>,
    /// The module, from its crate; empty if the spans name none.
    pub module: String,
    /// The file, as the compiler named it.
    pub file: Option<String>,
    /// The line, from 1.
    pub line: Option<u32>,
    /// Whether it is an event, whose title may name an item of the source. It has no line.
    pub is_event: bool,
}

/// The place of a site in a source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Placement {
    /// Its line has a span of its name.
    Found(Box<StepWords>),
    /// Its spans have no file or no line, and no code makes a span of their name.
    #[default]
    NoLocation,
    /// Its spans have no file or no line, and several places make a span of their name.
    Ambiguous,
    /// The source lacks its file.
    OtherFile,
    /// Its line makes a span whose name is not written there, or lies in no function.
    Unconfirmed,
    /// Its line has other code, or its file has changed so that it may be that of a namesake.
    Changed,
}
