//! What a store or a database says that it did for a request, as a table: the word for it, which is the
//! name of its span, and what the request waited for meanwhile.

use super::WaitState;

macro_rules! steps {
    ($($(#[$doc:meta])* $variant:ident = $word:literal, $state:ident;)*) => {
        /// A step of a request that a log tells.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum StoreStep {
            $($(#[$doc])* $variant,)*
        }

        impl StoreStep {
            /// All of them.
            const ALL: &[StoreStep] = &[$(StoreStep::$variant,)*];

            /// The word for it.
            pub const fn as_str(self) -> &'static str {
                match self { $(StoreStep::$variant => $word,)* }
            }

            /// What the request waited for in it.
            pub const fn state(self) -> WaitState {
                match self { $(StoreStep::$variant => WaitState::$state,)* }
            }
        }
    };
}

steps! {
    /// The database read the statement.
    Parse = "parse", Planning;
    /// It made a plan.
    Plan = "plan", Planning;
    /// It waited for statistics of the tables before that.
    Statistics = "wait for statistics", Planning;
    /// It ran parts of the statement before that.
    Subqueries = "subqueries of the plan", Planning;
    /// It got the timestamp at which it reads.
    Timestamp = "get timestamp", Timestamp;
    /// It got the timestamp at which its writes count.
    CommitTimestamp = "get commit timestamp", Timestamp;
    /// A resource group had used what it may.
    Limited = "wait for request units", Queue;
    /// The database had no memory for it.
    Memory = "wait for memory", Queue;
    /// It locked keys before it wrote them.
    LockKeys = "lock keys", Lock;
    /// It found out whether locks in its way were left behind.
    ResolveLocks = "resolve locks", Lock;
    /// It waited for others on the same machine that wrote the same keys.
    Latch = "latch", Lock;
    /// It waited for a transaction that had locked a key.
    LockWait = "wait for a lock", Lock;
    /// It wrote to a table that servers keep copies of, and waited until these no longer counted.
    CachedTable = "lease of a cached table", Lock;
    /// Requests to the coprocessor of the store, as a whole.
    Coprocessor = "coprocessor", Unattributed;
    /// They lay in the queue of its threads.
    CoprocessorQueue = "coprocessor queue", Queue;
    /// The store got its snapshot.
    Snapshot = "get snapshot", AsyncSnapshot;
    /// Blocks came from the disk.
    Blocks = "read blocks", EngineRead;
    /// Keys were read and looked at.
    Process = "process keys", EngineRead;
    /// It let others run in between.
    Suspended = "suspended", Queue;
    /// Requests to the store of which no more is said.
    Requests = "requests to the store", Unattributed;
    /// A replica asked its leader what it had to see.
    ReadIndex = "read index", Quorum;
    /// It waited until it had that.
    WaitIndex = "wait for the index", ApplyLag;
    /// Writing to the log and the data, as a whole: first the locks with the data.
    Prewrite = "prewrite", Agreement;
    /// Then that they count.
    Commit = "commit", Agreement;
    /// The store slowed writes down.
    FlowControl = "flow control", Queue;
    /// An entry waited for a raft thread.
    RaftQueue = "wait for a raft thread", Mailbox;
    /// The leader wrote it to its disk.
    RaftLog = "write the raft log", RaftLog;
    /// A majority had it.
    Replicate = "replicate", Quorum;
    /// It waited for an apply thread.
    ApplyQueue = "wait to be applied", Applying;
    /// It was written to the data.
    Apply = "apply", Applying;
    /// A request or its answer was on the way.
    OnTheWay = "on the way", Unattributed;
    /// It waited before it asked again; the name goes on with the reason.
    Backoff = "backoff", Backoff;
    /// It was run again.
    Retry = "run again", Lock;
    /// An operator of its plan worked in the database; the name goes on with that of the operator.
    Operator = "operator", Unattributed;
    /// Its changes were written for other systems.
    Binlog = "write the binlog", Unattributed;
    /// The result went to the client.
    Answer = "send the result", Client;
}

impl StoreStep {
    /// The function of the documented read path in which TiKV spends that time, if there is one.
    pub const fn function(self) -> Option<&'static str> {
        Some(match self {
            StoreStep::Snapshot => "RaftKv::async_snapshot",
            StoreStep::RaftQueue => "PeerMsg::RaftCommand",
            StoreStep::RaftLog => "Peer::handle_raft_ready_append",
            StoreStep::Replicate => "Peer::handle_raft_committed_entries",
            StoreStep::ApplyQueue => "ApplyTask",
            StoreStep::Apply => "apply",
            StoreStep::ReadIndex => "Peer::read_index",
            _ => return None,
        })
    }

    /// The step of the span of this name.
    pub fn of(name: &str) -> Option<StoreStep> {
        let (word, _) = name.split_once(": ").unwrap_or((name, ""));
        StoreStep::ALL.iter().copied().find(|it| it.as_str() == word)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_has_a_word_of_its_own() {
        for step in StoreStep::ALL {
            assert_eq!(StoreStep::of(step.as_str()), Some(*step));
        }
        assert_eq!(StoreStep::of("backoff: regionMiss"), Some(StoreStep::Backoff));
        assert_eq!(StoreStep::of(""), None);
    }
}
