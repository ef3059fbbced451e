//! The wait states of a read, each with its label and the trace data that identifies it.
//!
//! A state is the interval between two timestamps that the read's spans record; `attribution` finds
//! them. Span and attribute names are those of `core`: the stages `async_snapshot`, `route`,
//! `propose`, `step` and `apply_reads`, and the attributes `wait.*_ns`, `read.*`, `raft.*` and
//! `message.*`.

use std::fmt;

macro_rules! states {
    ($($(#[$doc:meta])* $variant:ident = $word:literal, $shown_by:literal;)*) => {
        /// A category of read latency.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum WaitState {
            $($(#[$doc])* $variant,)*
        }

        impl WaitState {
            /// All states, in the order in which a read passes through them.
            pub const ALL: &[WaitState] = &[$(WaitState::$variant,)*];

            /// Returns the label used in tables and JSON.
            pub fn as_str(self) -> &'static str {
                match self { $(WaitState::$variant => $word,)* }
            }

            /// Describes the spans and attributes that identify the state.
            pub fn shown_by(self) -> &'static str {
                match self { $(WaitState::$variant => $shown_by,)* }
            }
        }
    };
}

states! {
    /// On the caller's thread: the local reader's checks, and forwarding the read.
    LocalReader = "local reader", "async_snapshot until the read is in the mailbox";
    /// Taking a snapshot of the engine.
    EngineSnapshot = "engine snapshot", "wait.snapshot_ns, wait.reader_snapshot_ns";
    /// Reading a value or the keys of a scan from the engine.
    EngineRead = "engine read", "wait.engine_ns";
    /// Queued in the region's mailbox.
    Mailbox = "mailbox", "wait.mailbox_ns of propose";
    /// Dequeued by the poller, but behind earlier work in its batch.
    PollBatch = "poll batch", "from the end of wait.mailbox_ns to propose";
    /// The Raft thread chooses a read policy and calls raft-rs.
    Propose = "propose", "propose";
    /// A replica's ReadIndex request is in transit to the leader.
    AskLeader = "ask leader", "from propose to the leader's step of MsgReadIndex";
    /// A message between replica and leader is delayed at its sender or in the receiver's mailbox.
    HopMailbox = "hop held up", "message.kept_ns and wait.mailbox_ns of the steps of MsgReadIndex and MsgReadIndexResp";
    /// Waiting for a quorum to confirm the read index.
    Quorum = "quorum", "wait.quorum_ns, without the way between replica and leader";
    /// Raft consensus, where a log does not separate quorum wait from apply wait.
    Agreement = "agreement", "wait.state: what a log says of both together";
    /// The leader's ReadIndex response is in transit to the replica.
    LeaderAnswer = "leader answer", "from the leader's last step to the step of MsgReadIndexResp";
    /// Confirmed, but the replica's applied index is behind the read index.
    ApplyLag = "apply lag", "wait.apply_ns, link.kind apply, raft.applied_index < read.index at propose";
    /// Confirmed, but the replica is installing a snapshot.
    Install = "snapshot install", "wait.install_ns";
    /// Head-of-line blocking: confirmed and applied, but not served in the same poll iteration.
    HeadOfLine = "head of line", "link.kind head_of_line, or apply with the data there at propose";
    /// Confirmed, and served in the same poll iteration.
    Answer = "answer", "the rest of wait.apply_ns, and apply_reads";
    /// Served, but the caller has not been woken yet.
    Wake = "wake", "from apply_reads to the end of async_snapshot";
    /// Queued for a thread of the store.
    Queue = "queue", "wait.state: what a log says, as of all below";
    /// The whole of `async_snapshot`, where a log gives no breakdown.
    AsyncSnapshot = "async snapshot", "wait.state";
    /// Queued for the thread that writes the Raft log, behind an earlier write.
    WriterQueue = "writer queue", "wait.writer_ns, message.kept_writer_ns";
    /// That thread writes and syncs what the request needs.
    WriterFsync = "writer fsync", "wait.fsync_ns, message.kept_fsync_ns";
    /// Persisting an entry in the leader's Raft log.
    RaftLog = "raft log", "wait.state";
    /// Applying committed entries.
    Applying = "applying", "wait.state";
    /// Waiting for a lock held by another transaction.
    Lock = "lock", "wait.state";
    /// Backoff before a retry, after a store rejected the request.
    Backoff = "backoff", "wait.state";
    /// Waiting for a transaction timestamp.
    Timestamp = "timestamp", "wait.state";
    /// Parsing and planning the statement.
    Planning = "planning", "wait.state";
    /// Admission control by another program.
    Admission = "admission", "wait.state";
    /// Sending the result to the client.
    Client = "client", "wait.state";
    /// No response: the read timed out or was rejected.
    NoAnswer = "no answer", "no apply_reads, and an error";
    /// Time that the trace does not account for.
    Unattributed = "unattributed", "none of the above";
}

impl fmt::Display for WaitState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_distinct() {
        let words: std::collections::BTreeSet<_> =
            WaitState::ALL.iter().map(|state| state.as_str()).collect();
        assert_eq!(words.len(), WaitState::ALL.len());
    }
}
