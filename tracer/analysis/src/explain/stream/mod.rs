//! Streaming analysis in bounded memory: tracks open traces and buffers their spans in compact form
//! until the traces are complete.

pub(crate) mod compact_spans;
mod evicted_traces;
pub mod explainer;
mod findings;
mod intake;
pub(crate) mod judge_reads;
mod key_cache;
mod linked_traces;
mod open_traces;
pub(crate) mod trace_state;

pub use open_traces::Overflow;
