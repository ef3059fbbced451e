//! The chart of spans: [`FlowGraph::call_flow`](crate::FlowGraph::call_flow), and `raftlens draw` for any
//! program but a Raft store.
//!
//! | step | where |
//! |---|---|
//! | add the spans up by caller | `contexts/` |
//! | order the contexts, and build the graph of the first ones | `growth/` |
//! | choose how many fit a screen | `fit.rs` |
//!
//! `layout/context_tree.rs` then places its nodes. The tests are in `tests/drawing/span_chart/`.

mod contexts;
mod fit;
mod growth;

pub use contexts::{ContextId, ContextTree};
pub use growth::{Limits, TreeChart};
