//! The names of wait states in reports.

use raftlens_model::WaitState;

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
        WaitState::RaftLog => "Raft log append",
        WaitState::Applying => "apply",
        WaitState::Lock => "lock wait",
        WaitState::Timestamp => "timestamp wait",
        WaitState::Client => "send to client",
        WaitState::NoAnswer => "wait without response",
        other => other.as_str(),
    }
}
