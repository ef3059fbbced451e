//! The chart of spans: [`FlowGraph::call_flow`](crate::FlowGraph::call_flow), and `raftlens draw` for any
//! program but a Raft store. It has only what the spans record, and needs no analysis.
//!
//! | step | where |
//! |---|---|
//! | find the caller of each span, hide some, and add the others up by caller | `contexts/` |
//! | do that as the spans of a running program end | `contexts/running.rs` |
//! | choose the subject: repeated requests, or one run | `contexts/subject.rs` |
//! | fold the wrappers between the steps to show | `contexts/wrappers.rs` |
//! | or fold the tree to one node per operation | `contexts/fold/` |
//! | find equal siblings | `siblings.rs` |
//! | merge those, and the contexts of shared code | `steps.rs` |
//! | find the usual order of the callees of a step | `order.rs` |
//! | find the loops and branches among the drawn ones, with `call_tree/` | `bodies.rs` |
//! | keep the totals of a sample from being ranked against whole times | `samples.rs` |
//! | order the calls, and build the graph of the first ones | `growth/` |
//! | list the calls as text | `growth/outline.rs` |
//! | choose how many fit a page, and with which frames | `fit.rs` |
//! | ask a source for conditions, queues and fields | `source_words.rs` |
//! | add an author's notes, names and groups | `edits.rs` |
//! | let an author pick steps in the tree | `picker.rs` |
//! | list the drawn calls, for `check` | `drawn_calls.rs` |
//!
//! `raftlens-layout` then places its nodes in `columns/`, or in `indented/` if an author asks for that. The
//! tests are in `tests/drawing/spans/`.

mod bodies;
mod contexts;
mod drawn_calls;
mod edits;
mod fit;
mod growth;
mod name_index;
mod names;
mod options;
mod order;
mod picker;
mod roots;
mod samples;
mod scope;
mod siblings;
pub(crate) mod sites;
mod source_words;
mod steps;

pub(crate) use contexts::Fold;
pub use contexts::Operation;
pub use contexts::RecordedCall;
pub use contexts::{ContextId, ContextTree, RunningTree, SpanContexts, is_tail_sampled};
pub use edits::{Edits, StepError};
pub use growth::{Limits, TreeChart};
pub use name_index::NameIndex;
pub use names::is_frame;
pub use options::{FromTraceError, Options};
pub use picker::SpanOutline;
pub use roots::{RootOperation, RootOperationSum, root_operations};
pub use scope::Scope;
