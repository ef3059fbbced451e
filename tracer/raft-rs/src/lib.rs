//! Traces the reads and writes of a raft-rs store, so that `raftlens slow` can explain the slow
//! ones.
//!
//! [`TracedNode`] wraps a [`RawNode`](raft::RawNode) and records the spans of the raftlens span
//! convention with `tracing`. A host makes six changes:
//!
//! 1. Wrap the node: [`TracedNode::new`].
//! 2. Put a span `raft.read` around each read, and pass a [`ReadAttempt`] from there to
//!    [`TracedNode::read_index`].
//! 3. Put a span `raft.write` around each write, and pass a [`WriteAttempt`] from there to
//!    [`TracedNode::propose_traced`].
//! 4. Pass outgoing messages through [`TracedNode::outgoing`].
//! 5. Append to the log in [`TracedNode::persist_span`]; any other fsync in [`TracedNode::fsync_span`].
//! 6. Apply entries under [`ApplyTracer::apply`].
//!
//! ```
//! use raft::{Config, RawNode, storage::MemStorage};
//! use raftlens_raft_rs::{ReadAttempt, TracedNode};
//!
//! # fn send(_: raft::eraftpb::Message) {}
//! # fn respond() {}
//! # let recorder = raftlens_record::recorder::FlightRecorder::builder().build();
//! # recorder.keep_all_for(std::time::Duration::from_secs(60));
//! # tracing::subscriber::set_global_default(recorder.clone()).unwrap();
//! # let logger = slog::Logger::root(slog::Discard, slog::o!());
//! let storage = MemStorage::new_with_conf_state((vec![1], vec![]));
//! let mut node = TracedNode::new(RawNode::new(&Config::new(1), storage, &logger)?);
//! let applier = node.apply_tracer();
//!
//! // In the request handler, on any thread:
//! let read = tracing::info_span!("raft.read");
//! let attempt = read.in_scope(ReadAttempt::start);
//!
//! // In the Raft loop:
//! node.read_index(b"request 1".to_vec(), attempt);
//! let mut ready = node.ready();
//! for message in ready.take_messages() {
//!     send(node.outgoing(message));
//! }
//! node.persist_span(&ready).in_scope(|| node.store().wl().append(ready.entries()))?;
//!
//! // Wherever entries are applied:
//! let entries = ready.take_committed_entries();
//! let _applying = applier.apply(&entries);
//!
//! // Wherever the read is answered. A span ends at its last exit, so enter it again.
//! read.in_scope(respond);
//! # drop(read);
//! # let spans = recorder.kept().spans;
//! # let end_ns = |name| spans.iter().find(|span| &*span.name == name).unwrap().end_ns;
//! # assert!(end_ns("raft.read") >= end_ns("raft.read_index"));
//! # Ok::<(), raft::Error>(())
//! ```
//!
//! Trace context travels in fields of the messages that raft-rs ignores, so the
//! transport does not change, and traced and untraced nodes can share a group. With the flight
//! recorder, heartbeats also carry the ids of kept traces, and every node keeps its part of them.
//!
//! In a group of three, a read costs six spans and a write seven. To trace only a sample, use
//! [`ReadAttempt::untraced`] and `propose` for the other requests. [`TracedNode::watch_runtime`]
//! records stalls from 5 ms, or from [`TracedNode::with_stall_threshold`].
//!
//! A Multi-Raft store wraps the node of each group, and calls [`TracedNode::with_group_id`]; also
//! [`TracedNode::with_store_ids`] if its replicas have Raft ids of their own.

mod apply;
mod envelope;
mod group_facts;
mod local_stores;
mod node;
mod quorum;
mod read;
mod stall;
mod write;

pub use apply::{ApplyGuard, ApplyTracer};
pub use node::TracedNode;
pub use read::ReadAttempt;
pub use write::WriteAttempt;

/// Converts an id, an index or a duration to the signed integer of a span attribute.
fn attribute(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}
