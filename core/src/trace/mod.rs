//! Instrumentation of the read path: spans and events, trace context propagation, and the activity
//! log of the Raft threads.

pub(crate) mod context;
pub(crate) mod raft_log;
pub(crate) mod spans;
pub(crate) mod thread_log;
