//! What a source says about the steps of a chart of spans: their types, notes, conditions and queues.
//!
//! `input/from_source/call_flow/of_spans/` finds these words, and `input/from_spans/` draws them.

use std::collections::BTreeMap;
use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

/// The Rust source of a traced program, for [`FlowGraph::call_flow_with_source`](crate::FlowGraph::call_flow_with_source).
///
/// With the feature `source`, it is made from a `from_source::SourceModel`. A clone shares that.
#[derive(Clone)]
pub struct SpanSource(pub(crate) Arc<dyn Words>);

impl fmt::Debug for SpanSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SpanSource").finish_non_exhaustive()
    }
}

/// A source, or the stored words of one.
pub(crate) trait Words: Send + Sync + RefUnwindSafe {
    /// Finds the place of each site.
    fn place(&self, sites: &[&SpanSite]) -> Vec<Placement>;

    /// Prepares for questions about some sites, by their index. The hidden ones are `None`.
    fn reader<'a>(&'a self, sites: &[Option<&'a SpanSite>]) -> Box<dyn Reader + 'a>;
}

/// Answers questions about the sites of one chart.
pub(crate) trait Reader {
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
pub(crate) enum Passage<'a> {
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
pub(crate) enum Placement {
    /// Its line has a span of its name.
    #[cfg_attr(
        not(feature = "stored-words"),
        expect(dead_code, reason = "only a source has places")
    )]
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

/// The words of a step.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "stored-words", derive(serde::Serialize, serde::Deserialize), serde(default))]
#[non_exhaustive]
pub struct StepWords {
    /// The function that the span stands for, with its type; none for a span within a function.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "Option::is_none"))]
    pub function: Option<String>,
    /// The type that has the function; none for a free function.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "Option::is_none"))]
    pub owner: Option<String>,
    /// The type of its first parameter, which tells the implementations of a generic trait apart.
    #[cfg_attr(feature = "stored-words", serde(skip))]
    pub input: Option<String>,
    /// The module of the function, from its crate.
    #[cfg_attr(feature = "stored-words", serde(skip))]
    pub module: String,
    /// The first sentence of the doc comment.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "Option::is_none"))]
    pub note: Option<String>,
    /// For a record: the declarations of its fields.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "Vec::is_empty"))]
    pub fields: Vec<String>,
    /// The file, as it was found.
    #[cfg_attr(feature = "stored-words", serde(skip))]
    pub file: Option<String>,
    /// The line that makes the span, from 1.
    #[cfg_attr(feature = "stored-words", serde(skip))]
    pub line: Option<u32>,
}

/// The words of an edge.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "stored-words", derive(serde::Serialize, serde::Deserialize), serde(default))]
#[non_exhaustive]
pub struct CallWords {
    /// All that decides on such a call, in the order in which it is tested. It is `None` if the source has no
    /// way from the caller to the callee.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "Option::is_none"))]
    pub(crate) condition: Option<Vec<Term>>,
    /// The place of the call in the order of the source: its rank in each function on the way.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "Vec::is_empty"))]
    pub position: Vec<usize>,
    /// The functions without a span between the two.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "Vec::is_empty"))]
    pub via: Vec<String>,
    /// The queue or channel of a hand-off.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "Option::is_none"))]
    pub queue: Option<Queue>,
    /// Whether the source spawns it as a task or a thread.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "std::ops::Not::not"))]
    pub is_spawned: bool,
}

/// One test on the call path from a span to its child.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "stored-words", derive(serde::Serialize, serde::Deserialize), serde(default))]
pub(crate) struct Term {
    pub(crate) kind: TermKind,
    /// Identifies the test among all below the caller. Terms of one test are its alternatives.
    pub(crate) test: String,
    pub(crate) alternative: usize,
    /// Its words, such as `unless is_full()`, if it has any that a reader can use.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "Option::is_none"))]
    pub(crate) label: Option<String>,
    /// The same without any abbreviation, and with the function that has it.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "String::is_empty"))]
    pub(crate) full_text: String,
}

/// The kind of code of a term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "stored-words", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(not(feature = "stored-words"), allow(dead_code, reason = "only a source has terms"))]
pub(crate) enum TermKind {
    /// A branch of `if` or `match`, or the right side of `&&` or `||`.
    Branch,
    /// An earlier `return`, `break` or `continue` that is not taken.
    EarlyExit,
    /// An earlier `?` that does not return.
    QuestionMark,
    /// A loop. It has no label if the call is reached whatever its header says.
    Loop,
    /// Code that may run the call any number of times: a closure, a trait object, or one of several ways.
    #[default]
    Unknown,
}

/// A queue or a channel between two steps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "stored-words", derive(serde::Serialize, serde::Deserialize), serde(default))]
#[non_exhaustive]
pub struct Queue {
    /// Its node.
    pub state: State,
    /// The call that puts a value in.
    pub put: QueueEnd,
    /// The call that takes it out.
    pub take: QueueEnd,
}

/// A call of a method of a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "stored-words", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct QueueEnd {
    /// The name of the method; empty unless only one fits.
    pub method: String,
    /// The function that calls it, with its type; likewise.
    pub function: String,
}

/// A field, a record or a channel.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "stored-words", derive(serde::Serialize, serde::Deserialize), serde(default))]
#[non_exhaustive]
pub struct State {
    /// Its name: `Peer.pending_reads`.
    pub name: String,
    /// The type of a field, or of the items of a channel.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "Option::is_none"))]
    pub type_name: Option<String>,
    /// For a record: the declarations of its fields.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "Vec::is_empty"))]
    pub fields: Vec<String>,
    /// The first sentence of the doc comment.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "Option::is_none"))]
    pub note: Option<String>,
    /// The file and the line of its declaration.
    #[cfg_attr(feature = "stored-words", serde(skip))]
    pub location: Option<(String, u32)>,
}

/// The words that one chart has taken from its source, by the identities of its steps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "stored-words", derive(serde::Serialize, serde::Deserialize), serde(default))]
#[non_exhaustive]
pub struct DrawnWords {
    /// By step.
    pub steps: BTreeMap<String, StepWords>,
    /// By caller, and then by callee.
    pub calls: BTreeMap<String, BTreeMap<String, CallWords>>,
    /// By the name that an author gives.
    pub states: BTreeMap<String, State>,
    /// By that name, and then by step.
    pub usages: BTreeMap<String, BTreeMap<String, String>>,
    /// Whether the source has changed since the spans were recorded, so that some words are missing.
    #[cfg_attr(feature = "stored-words", serde(skip))]
    pub has_changed_source: bool,
}
