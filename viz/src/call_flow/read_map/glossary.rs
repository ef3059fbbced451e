//! Says what each box of the map stands for. Its tooltip has that sentence, and a test compares the manual.

use raftlens_model::read_stages::StageRole;
use raftlens_tracer::model::WaitState;

use super::stops::Stop;

/// The meaning of a red box.
pub(super) const EXIT: &str = "Requests that failed, or had not ended, after the step above.";

impl Stop {
    pub(super) fn meaning(self) -> &'static str {
        match self {
            Stop::Request => "The store accepts the request.",
            Stop::Stage(role) => of_stage(role),
            Stop::Call(_) => of_stage(StageRole::Call),
            Stop::Wait(state) => of_wait(state),
            Stop::ReadPool => "The read waits for a thread of the read pool.",
            Stop::Snapshot => "A thread of the pool asks for a snapshot of the region.",
            Stop::SafeTs => {
                "The replica checks that it has all writes before a stale read's timestamp."
            }
            Stop::FailedAttempts => {
                "The attempts that failed, on any store. The rows below have the last one."
            }
            Stop::RetryBackoff => of_wait(WaitState::Backoff),
            Stop::LeaderLease => "The leader answers a follower from its lease, without a quorum.",
            Stop::Engine => of_wait(WaitState::EngineRead),
            Stop::Statement(row) => super::statement::meaning(row),
            Stop::Response => "The store has served the request.",
        }
    }
}

fn of_stage(role: StageRole) -> &'static str {
    match role {
        StageRole::Request => Stop::Request.meaning(),
        StageRole::Route => "The read is sent to the Raft thread of its region.",
        StageRole::Propose => "The Raft thread takes the request from its mailbox.",
        StageRole::Inspect => "The Raft thread chooses between a lease read and ReadIndex.",
        StageRole::ReadLocal => "The Raft thread serves the read under its lease.",
        StageRole::ReadIndex | StageRole::Attempt => "The store asks Raft for a read index.",
        StageRole::ApplyReads => "The Raft thread serves the confirmed read.",
        StageRole::Call => "A further step that the store records.",
        StageRole::ApplyWait => of_wait(WaitState::ApplyLag),
        StageRole::StorageRead => of_wait(WaitState::EngineRead),
    }
}

fn of_wait(state: WaitState) -> &'static str {
    use WaitState::*;

    match state {
        Admission => "Another program decides whether the request may run.",
        Planning => "The database parses and plans the statement.",
        Timestamp => "The statement waits for a transaction timestamp.",
        Queue => "The request waits for a thread of the store.",
        Lock => "The request waits for a lock of another transaction.",
        AsyncSnapshot => "The whole read path, where a log has no breakdown.",
        LocalReader => "The caller's thread checks whether the lease lets it serve the read.",
        Mailbox => "The request waits for the Raft thread.",
        PollBatch => "The Raft thread handles earlier messages of the same batch.",
        Propose => of_stage(StageRole::Propose),
        WriterQueue => "A write of the log that the request needs waits behind an earlier one.",
        WriterFsync => "The log writer writes and syncs entries that the request needs.",
        RaftLog => "The leader writes the entry to its log.",
        NoAnswer => "The request waits for a ReadIndex that was lost or has failed.",
        Backoff => "The client may sleep, and then sends the next attempt.",
        AskLeader => "A follower's ReadIndex request travels to its leader.",
        HopMailbox => "That request or its response waits for a Raft thread, at either end.",
        Quorum => "The leader waits for the acks of a majority of the voters.",
        Agreement => "The wait for a quorum and for apply, where a log does not separate them.",
        LeaderAnswer => "The leader's response travels to the follower.",
        ApplyLag => "The store has yet to apply the entries up to the request's index.",
        Applying => "The store applies the entry.",
        Install => "The replica installs a snapshot before it can serve the read.",
        HeadOfLine => "The read is ready, and waits behind an earlier one.",
        Answer => of_stage(StageRole::ApplyReads),
        EngineSnapshot | EngineRead => {
            "The store takes a snapshot of its engine, and reads from it."
        }
        Wake => "The response is ready, and the caller has not been woken yet.",
        Client => "The result is sent to the client.",
        Unattributed => "Time that no span accounts for.",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_glossary_of_the_manual_has_the_tooltip_of_every_box() {
        let page = |name| format!("{}/../docs/{name}.md", env!("CARGO_MANIFEST_DIR"));
        let manual =
            ["map", "logs"].map(|name| std::fs::read_to_string(page(name)).unwrap()).concat();

        for meaning in (0..Stop::COUNT).map(|index| Stop::at(index).meaning()).chain([EXIT]) {
            assert!(manual.contains(&format!(" | {meaning} |")), "{meaning}");
        }
    }
}
