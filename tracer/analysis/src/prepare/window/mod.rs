//! Streaming analysis in bounded memory: tracks open traces and buffers their spans in compact form
//! until the traces are complete.

pub(crate) mod chunks;
pub(crate) mod compact_spans;
pub(crate) mod evicted_traces;
pub(crate) mod key_cache;
pub(crate) mod linked_traces;
pub(crate) mod open_traces;
pub(crate) mod trace_state;
