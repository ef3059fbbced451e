//! What a source says about the steps of a chart of spans: their types, notes, conditions and queues.

use std::collections::BTreeMap;

/// The words of a step.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(default))]
pub struct StepWords {
    /// The function that the span stands for, with its type; none for a span within a function.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "Option::is_none"))]
    pub function: Option<String>,
    /// The type that has the function; none for a free function.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "Option::is_none"))]
    pub owner: Option<String>,
    /// The type of its first parameter, which tells the implementations of a generic trait apart.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub input: Option<String>,
    /// The module of the function, from its crate.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub module: String,
    /// The first sentence of the doc comment.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "Option::is_none"))]
    pub note: Option<String>,
    /// For a record: the declarations of its fields.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "Vec::is_empty"))]
    pub fields: Vec<String>,
    /// The file, as it was found.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub file: Option<String>,
    /// The line that makes the span, from 1.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub line: Option<u32>,
}

/// The words of an edge.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(default))]
pub struct CallWords {
    /// All that decides on such a call, in the order in which it is tested. It is `None` if the source has no
    /// way from the caller to the callee.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "Option::is_none"))]
    pub condition: Option<Vec<Term>>,
    /// The place of the call in the order of the source: its rank in each function on the way.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "Vec::is_empty"))]
    pub position: Vec<usize>,
    /// The functions without a span between the two.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "Vec::is_empty"))]
    pub via: Vec<String>,
    /// The queue or channel of a hand-off.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "Option::is_none"))]
    pub queue: Option<Queue>,
    /// Whether the source spawns it as a task or a thread.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "std::ops::Not::not"))]
    pub is_spawned: bool,
}

/// One test on the call path from a span to its child.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(default))]
pub struct Term {
    /// What kind of code makes the test.
    pub kind: TermKind,
    /// Identifies the test among all below the caller. Terms of one test are its alternatives.
    pub test: String,
    /// The outcome of the test that leads to the call.
    pub alternative: usize,
    /// Its words, such as `unless is_full()`, if it has any that a reader can use.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "Option::is_none"))]
    pub label: Option<String>,
    /// The same without any abbreviation, and with the function that has it.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "String::is_empty"))]
    pub full_text: String,
}

/// The kind of code of a term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum TermKind {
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
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(default))]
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
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct QueueEnd {
    /// The name of the method; empty unless only one fits.
    pub method: String,
    /// The function that calls it, with its type; likewise.
    pub function: String,
}

/// A field, a record or a channel.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(default))]
pub struct State {
    /// Its name: `Peer.pending_reads`.
    pub name: String,
    /// The type of a field, or of the items of a channel.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "Option::is_none"))]
    pub type_name: Option<String>,
    /// For a record: the declarations of its fields.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "Vec::is_empty"))]
    pub fields: Vec<String>,
    /// The first sentence of the doc comment.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "Option::is_none"))]
    pub note: Option<String>,
    /// The file and the line of its declaration.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub location: Option<(String, u32)>,
}

/// The words that one chart has taken from its source, by the identities of its steps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(default))]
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
    #[cfg_attr(feature = "serde", serde(skip))]
    pub has_changed_source: bool,
}
