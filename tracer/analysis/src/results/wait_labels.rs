//! The names of wait states and read modes in reports.

use raftlens_model::WaitState;

/// The name of [`WaitState::Agreement`] in a client of a store, which measures only its whole call.
pub const STORAGE_CALL: &str = "storage call";

/// Returns the name of a wait state in reports and span names. It may change between releases;
/// [`WaitState::as_str`] does not.
pub fn wait_label(state: WaitState) -> &'static str {
    match state {
        WaitState::Mailbox => "mailbox wait",
        WaitState::PollBatch => "poll batch wait",
        WaitState::AskLeader => "ReadIndex request in transit",
        WaitState::HopMailbox => "ReadIndex message queued",
        WaitState::Quorum => "quorum wait",
        WaitState::Agreement => "Raft consensus",
        WaitState::LeaderAnswer => "ReadIndex response in transit",
        WaitState::ApplyLag => "apply wait",
        WaitState::HeadOfLine => "head-of-line blocking",
        WaitState::Answer => "serve read",
        WaitState::Wake => "caller wakeup",
        WaitState::Queue => "queue wait",
        WaitState::WriterQueue => "log writer queue",
        WaitState::WriterFsync => "log writer fsync",
        WaitState::RaftLog => "Raft log append",
        WaitState::Applying => "apply",
        WaitState::Lock => "lock wait",
        WaitState::Timestamp => "timestamp wait",
        WaitState::Client => "send to client",
        WaitState::NoAnswer => "wait without response",
        other => other.as_str(),
    }
}

/// Returns the path of a read in words, for a value of the attribute `read.mode`.
pub fn mode_label(mode: &str) -> String {
    match mode {
        "lease_local" | "lease_shared" => "lease read",
        "read_local" => "lease read on the Raft thread",
        "read_index" | "read_index_batched" => "ReadIndex",
        "read_quorum" => "ReadIndex on request",
        "replica_lease" => "follower read, under the leader's lease",
        "replica_quorum" => "follower read, with a quorum",
        other => return other.replace('_', " "),
    }
    .to_owned()
}

/// Returns in words why the local reader rejected a read.
pub fn reject_label(reason: &str) -> String {
    match reason {
        "lease_expire" => "lease expired".to_owned(),
        "read_quorum" => "quorum read requested".to_owned(),
        other => other.replace('_', " "),
    }
}
