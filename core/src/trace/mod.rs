//! Instrumentation of the read path: spans and events, trace context propagation, the activity log of
//! the Raft threads, and the facts that a store records about itself.

pub(crate) mod context;
pub(crate) mod facts;
pub(crate) mod log_wait;
pub(crate) mod raft_log;
pub(crate) mod settings;
pub(crate) mod spans;
pub(crate) mod thread_log;
pub(crate) mod thread_meter;
pub(crate) mod watchdog;
