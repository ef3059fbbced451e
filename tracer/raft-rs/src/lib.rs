//! Traces the reads and writes of a raft-rs store, so that `raftlens slow` can explain the slow
//! ones.
//!
//! [`wrap!`] replaces the import of `RawNode`, [`read()`] and [`write()`] mark the handlers, and [`record`]
//! starts the recording. No message or entry changes.
//!
//! ```
//! use raft::{Config, storage::MemStorage};
//!
//! raftlens_raft_rs::wrap!(raft); // instead of `use raft::RawNode;`
//!
//! # async fn ask_raft_loop(_: &str) -> std::io::Result<Vec<u8>> { Ok(Vec::new()) }
//! async fn get(key: &str) -> std::io::Result<Vec<u8>> {
//!     raftlens_raft_rs::read(ask_raft_loop(key)).await
//! }
//!
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//! #   let directory = tempfile::tempdir()?;
//! #   let logger = slog::Logger::root(slog::Discard, slog::o!());
//!     raftlens_raft_rs::record(directory.path())?;
//!
//!     let storage = MemStorage::new_with_conf_state((vec![1], vec![]));
//!     let node = RawNode::new(&Config::new(1), storage, &logger)?;
//!     Ok(())
//! }
//! ```
//!
//! | for | add |
//! |---|---|
//! | the read of the state machine | [`storage_read`] |
//! | a lease outside `RawNode` | [`lease_read`] |
//! | entries that are applied after the Raft loop has acknowledged them | [`applied`] |
//! | blocking handlers, callbacks, or several replicas in a process | [`Replica`] |
//!
//! # What the drop-in records
//!
//! - **Mailbox wait.** From the start of the handler to the next `read_index` or `propose`. Requests are matched to
//!   calls in their order, or share the next call once the store is seen to batch them.
//! - **Commit of a follower's proposal.** The first committed entry with the same context and length, and the same
//!   bytes at both ends.
//! - **Error.** An `Err` of the handler. Its type is the state of Raft: `no_leader`, `not_leader`, `new_leader`,
//!   `leader_changed`, `deadline_exceeded` during a wait, or else `_OTHER`.
//! - **Round trip.** Every node computes the same trace ID from the group, the term, and the log index or a hash of
//!   the request context. That hash is not cryptographic.
//! - **Fsync and apply.** The part of a `Ready` that the store took last. On another thread, the time until
//!   `on_persist_ready` or `advance_apply_to`, without the queue.
//! - **Stall.** 10 ms without a call, while the store holds a `Ready` with entries or state, or its thread waits
//!   for a CPU; or a tick that is more than one interval late. The first 64 threads also record their run-queue
//!   time, with one file descriptor each.
//! - **Process pause.** The recorder's own thread wakes up late.
//! - **Election, silence and restart.** Ticks, messages, and the stored vote of a new node.
//!
//! An election, a silence, a request that Raft failed, or a request, fsync, apply or stall of 100 ms is an
//! incident, which [`record`] dumps. A Raft group takes at most 8 KB, beside its requests and each `Ready` in
//! flight. A forked child writes no file.
//!
//! # Limits of the drop-in
//!
//! - A message is seen only when the loop takes it. So its transit time includes the receiver's mailbox, and a link
//!   is blamed only for a delay during which the receiver took other inputs. If the store polls, a wait of up to
//!   four poll intervals is normal.
//! - If the transport stops sending to all peers when one is cut off, the sender is reported as cut off.
//! - The way of a follower's proposal to its leader has no span, so a slow link gives it only `quorum_slow`.
//! - A thread that is blocked outside a `Ready` for less than two ticks has no stall. Its requests have a long
//!   mailbox wait without a cause, and an fsync on another thread may look slow.
//! - A store that takes all parts of a `Ready` before it works on any has all that time in the last part. One that
//!   syncs on the Raft loop between `advance_append_async` and `on_persist_ready` may have a stall instead of the
//!   fsync.
//! - If other code handles each `Ready` with the `RawNode` of raft-rs, fsyncs, applies and the waits of reads are
//!   missing. With `node.raft.step`, links and silent peers are.
//! - A context that repeats within one term gets no spans of its messages. A follower's read whose context the
//!   leader rewrites gets no waits.
//! - A store whose groups all hibernate looks stalled, and so does a node that is neither ticked nor dropped.
//! - A node that restarts in a term in which it did not vote looks new.
//! - OTLP has only signed integers, so reports show an ID from 2^63 as that ID less 2^64.
//!
//! # Features
//!
//! `traced-node` is on by default, and depends on the published `raft`. Turn it off if you use another copy.
//! Its `TracedNode` needs more lines, and adds trace context to messages. In return, its spans go to any
//! `tracing` subscriber, in the traces of your own requests.
//!
//! For `TracedNode` with a fork that is published under another name, patch `raft` with the path of a crate of your
//! own, since a patch cannot rename a crate. Its `src/lib.rs` is `pub use fork::*;`, and this is its manifest:
//!
//! ```toml
//! [package]
//! name = "raft"
//! version = "0.7.0"
//! edition = "2021"
//!
//! [dependencies]
//! fork = { package = "NAME-OF-THE-FORK", version = "0.7", default-features = false }
//!
//! [features]
//! prost-codec = ["fork/prost-codec"]
//! protobuf-codec = ["fork/protobuf-codec"]
//! ```

// Both nodes find their facts with these.
mod group_facts;
mod quorum;
mod tick_interval;
mod view;

mod drop_in;

#[cfg(feature = "traced-node")]
mod apply;
#[cfg(feature = "traced-node")]
mod envelope;
#[cfg(feature = "traced-node")]
mod fsync;
#[cfg(feature = "traced-node")]
mod local_stores;
#[cfg(feature = "traced-node")]
mod node;
#[cfg(feature = "traced-node")]
mod read;
#[cfg(feature = "traced-node")]
mod stall;
#[cfg(feature = "traced-node")]
mod state_spans;
#[cfg(feature = "traced-node")]
mod write;

#[cfg(feature = "traced-node")]
pub use apply::{ApplyGuard, ApplyTracer};
pub use drop_in::handler::{
    Replica, Request, StorageRead, applied, lease_read, read, storage_read, write,
};
pub use drop_in::saver::{RecordError, record};
#[cfg(feature = "traced-node")]
pub use fsync::FsyncTracer;
#[cfg(feature = "traced-node")]
pub use node::TracedNode;
#[cfg(feature = "traced-node")]
pub use read::ReadAttempt;
#[cfg(feature = "traced-node")]
pub use write::WriteAttempt;

/// What the expansion of [`wrap!`] names. Any release may change it.
#[doc(hidden)]
pub mod internal {
    pub use slog::Logger;

    pub use crate::drop_in::observer::{Advance, Call, Observer, Parts};
    pub use crate::drop_in::ready_work::Indices;
    pub use crate::view::{MessageKind, MessageView, NodeStatus, PendingRound, RaftView};
}

/// Converts an ID to the signed integer of a span attribute. It keeps all 64 bits, because many IDs are hashes.
fn id_attribute(id: u64) -> i64 {
    id.cast_signed()
}

/// Converts an index, a count or a duration to the signed integer of a span attribute.
fn attribute(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

/// Returns the value of `raft.role`.
fn role(is_leader: bool) -> &'static str {
    if is_leader { "leader" } else { "follower" }
}
