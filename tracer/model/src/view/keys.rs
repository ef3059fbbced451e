//! The span attributes that read analysis uses. All others are only displayed.

/// Defines `Key`, with one variant per attribute name.
macro_rules! keys {
    ($($(#[$doc:meta])* $key:ident = $name:literal,)*) => {
        /// A span attribute that the analysis uses.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(u8)]
        pub enum Key {
            $($(#[$doc])* $key,)*
        }

        impl Key {
            /// All variants.
            pub const ALL: &[Key] = &[$(Key::$key,)*];

            /// Returns the attribute name.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Key::$key => $name,)*
                }
            }

            /// Looks up a key by attribute name.
            pub fn of(name: &str) -> Option<Key> {
                match name {
                    $($name => Some(Key::$key),)*
                    _ => None,
                }
            }
        }
    };
}

keys! {
    /// The store id; integer.
    Store = "raft.store_id",
    /// The region id; integer.
    Region = "raft.region_id",
    /// The replica's Raft role; string.
    Role = "raft.role",
    /// The replica's applied index; integer.
    AppliedIndex = "raft.applied_index",
    /// The read mode; string.
    Mode = "read.mode",
    /// The read index; integer.
    ReadIndex = "read.index",
    /// The reason why the local reader rejected the read; string.
    RejectReason = "reject.reason",
    /// The error message of a read; string.
    Error = "error",
    /// The stable identifier of the error's kind; string.
    ErrorType = "error.type",
    /// The stage that an unfinished trace was in when it was recorded; string.
    WaitsIn = "raftlens.waits_in",
    /// The Raft message type; string.
    MessageType = "message.type",
    /// The sender's store id; integer.
    MessageFrom = "message.from_store",
    /// Time that the message was delayed at its sender; nanoseconds.
    MessageKept = "message.kept_ns",
    /// The part of that delay spent waiting for the disk; nanoseconds.
    MessageKeptDisk = "message.kept_disk_ns",
    /// The part of that delay spent serving regions; nanoseconds.
    MessageKeptPoller = "message.kept_poller_ns",
    /// The part of the disk wait spent queued for the log writer; nanoseconds.
    MessageKeptWriter = "message.kept_writer_ns",
    /// The part of the disk wait spent in the fsync of the log writer; nanoseconds.
    MessageKeptFsync = "message.kept_fsync_ns",
    /// Mailbox wait; nanoseconds.
    Mailbox = "wait.mailbox_ns",
    /// The part of the mailbox wait in which the Raft thread waited for the disk; nanoseconds.
    Disk = "wait.disk_ns",
    /// The part of the mailbox wait in which the Raft thread served regions; nanoseconds.
    Poller = "wait.poller_ns",
    /// The region that the thread served longest; integer.
    PollerRegion = "poller.region_id",
    /// Apply wait; nanoseconds.
    Apply = "wait.apply_ns",
    /// The part of the apply wait in which the Raft thread waited for the disk; nanoseconds.
    ApplyDisk = "wait.apply_disk_ns",
    /// Time that an entry was queued for the log writer; nanoseconds.
    Writer = "wait.writer_ns",
    /// Time of the fsync of the log writer that made it durable; nanoseconds.
    Fsync = "wait.fsync_ns",
    /// Quorum wait; nanoseconds.
    Quorum = "wait.quorum_ns",
    /// Wait for a Raft snapshot to be installed; nanoseconds.
    Install = "wait.install_ns",
    /// Time to take the engine snapshot; nanoseconds.
    Snapshot = "wait.snapshot_ns",
    /// Time to take a snapshot that no lease covered; nanoseconds.
    ReaderSnapshot = "wait.reader_snapshot_ns",
    /// Engine read time; nanoseconds.
    Engine = "wait.engine_ns",
    /// The thread that read from the engine; string.
    EngineThread = "engine.thread",
    /// Block cache misses; integer.
    BlockReads = "engine.block_reads",
    /// Time to read those blocks; nanoseconds.
    BlockReadTime = "engine.block_read_ns",
    /// Tombstones skipped; integer.
    Tombstones = "engine.tombstones",
    /// Keys that a scan found; integer.
    Keys = "engine.keys",
    /// The observed lease state; string.
    LeaseState = "lease.state",
    /// The source of the last lease renewal; string.
    LeaseRenewedBy = "lease.renewed_by",
    /// Remaining lease time; nanoseconds, negative after expiry.
    LeaseRemaining = "lease.remaining_ns",
    /// The state of the peer in which its lease ran out; string.
    LeaseExpiredIn = "lease.expired_in",
    /// The applied index of the snapshot that served a read; integer.
    SnapshotIndex = "snapshot.applied_index",
    /// The time since the batch of a read arrived, if it shares a snapshot; nanoseconds.
    BatchAge = "read.batch_age_ns",
    /// The number of an attempt, counted from 1; integer.
    AttemptNumber = "attempt.number",
    /// The log index of an acknowledged write; integer.
    WriteIndex = "write.index",
    /// The length of the longest task during a wait in a read pool; nanoseconds.
    PoolLongest = "pool.longest_ns",
    /// The region of that task; integer.
    PoolRegion = "pool.longest_region_id",
    /// Its trace; string.
    PoolTrace = "pool.longest_trace_id",
    /// The span's function name; string.
    Function = "code.function.name",
    /// The operation of a request derived from a log; string.
    LogRequest = "log.request",
    /// The name of a node event derived from a log; string.
    LogEvent = "log.event",
    /// The line number in the log; integer.
    LogLine = "log.line",
    /// The request's wait state during this span; string.
    WaitState = "wait.state",
    /// The log's own description of a wait; string.
    LogSays = "log.says",
    /// The slow part of a statement, according to its query plan; string.
    LogPlan = "log.plan",
    /// Key versions scanned; integer.
    Versions = "engine.versions",
    /// Keys written; integer.
    WrittenKeys = "write.keys",
    /// Response size in bytes; integer.
    ResponseBytes = "response.bytes",
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_found_by_its_name() {
        for key in Key::ALL {
            assert_eq!(Key::of(key.as_str()), Some(*key));
        }
        assert_eq!((Key::of("raft.store"), Key::of("")), (None, None));
        assert!(Key::ALL.len() <= 64, "a set of keys is a 64-bit mask");
    }
}
