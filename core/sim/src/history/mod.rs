//! Records client histories and checks them for linearizability.
//!
//! A [`Recorder`] records invocations and returns at the client. [`check()`] decides whether each
//! operation can take effect at one instant between the two. Every value written to a key must be
//! unique, so that each read identifies its write; that makes the check O(n log n).
//!
//! # Examples
//!
//! ```
//! use raftlens_core::Instant;
//! use raftlens_store_sim::history::{HistoryRecord, Verdict, check};
//!
//! let record = HistoryRecord::new();
//! let mut client = record.recorder(1);
//! let write = client.call_write("key", "value", Instant::from_ns(10));
//! client.write_returned(write, Instant::from_ns(20));
//!
//! // A stale read: it starts after the write has returned, yet finds nothing.
//! let read = client.call_read("key", Instant::from_ns(30));
//! client.read_returned(read, None, Instant::from_ns(40));
//! drop(client);
//!
//! assert!(matches!(check(&record.take()), Verdict::Violation { .. }));
//! ```

mod check;
mod explain;
mod record;
mod text;

#[cfg(test)]
mod search;
#[cfg(test)]
mod tests;

pub use check::{Verdict, ViolationKind, check};
pub use record::{CallId, HistoryRecord, Recorder};
pub use text::HistoryTextError;

/// The type and value of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OpKind {
    /// Writes a value that no other write in the history gives this key.
    Write(Vec<u8>),
    /// Reads a value; `None` if the key is absent.
    Read(Option<Vec<u8>>),
}

/// One operation of one client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Op {
    /// The client ID, used in messages.
    pub client: u64,
    /// The key.
    pub key: Vec<u8>,
    /// The type and value.
    pub kind: OpKind,
    /// Invocation time, in nanoseconds on a clock that all clients share.
    pub invoked_ns: u64,
    /// Return time. If `None`, a write may have taken effect at any later time or never, and a read
    /// is ignored.
    pub returned_ns: Option<u64>,
}

impl Op {
    /// The value that was written or read.
    pub fn value(&self) -> Option<&[u8]> {
        match &self.kind {
            OpKind::Write(value) => Some(value),
            OpKind::Read(value) => value.as_deref(),
        }
    }

    /// Whether this is a write.
    pub fn is_write(&self) -> bool {
        matches!(self.kind, OpKind::Write(_))
    }
}

/// Operations of any number of clients on any number of keys, in any order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// The operations.
    pub ops: Vec<Op>,
}
