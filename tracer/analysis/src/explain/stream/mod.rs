//! Explains a stream of spans of any length in bounded memory: which traces are still open, and
//! what of their spans is kept until they are whole.

mod closed_traces;
pub(crate) mod compact_spans;
pub mod explainer;
mod findings;
mod intake;
pub(crate) mod judge_reads;
mod key_cache;
mod linked_traces;
mod open_traces;
pub(crate) mod trace_state;

pub use open_traces::Unfit;
