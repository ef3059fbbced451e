//! The table of causes of slow and failed reads, with their labels and advice.

macro_rules! causes {
    ($($(#[$doc:meta])* $variant:ident = $word:literal, $next:literal;)*) => {
        /// The cause of a slow or failed read.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Cause {
            $($(#[$doc])* $variant,)*
        }

        impl Cause {
            /// Every cause.
            pub const ALL: &[Cause] = &[$(Cause::$variant,)*];

            /// Returns the label used in tables, JSON and truth files.
            pub fn as_str(self) -> &'static str {
                match self { $(Cause::$variant => $word,)* }
            }

            /// Returns the advice.
            pub fn next_step(self) -> &'static str {
                match self { $(Cause::$variant => $next,)* }
            }
        }
    };
}

causes! {
    /// Slow engine snapshot.
    EngineSnapshot = "engine_snapshot", "check the engine for write stalls, flushes and lock contention";
    /// Block cache misses.
    EngineBlocks = "engine_blocks", "enlarge the block cache, and check the disk for other readers";
    /// A scan skipped many tombstones.
    EngineTombstones = "engine_tombstones", "compact the key range, and use range deletes";
    /// A slow engine read with another cause.
    Engine = "engine", "check how many keys these reads return, and the store's CPU";
    /// The Raft thread was busy with other work.
    PollerBusy = "poller_busy", "profile the Raft thread; add pollers, or use smaller batches";
    /// A slow Raft log fsync.
    DiskSync = "disk_sync", "check the fsync latency of that store's disk, and what else writes to it";
    /// The region's mailbox was full.
    MailboxFull = "mailbox_full", "spread the load over more regions, or add client backoff";
    /// The lease had expired, so the read needed a quorum.
    LeaseExpired = "lease_expired", "renew the lease in advance";
    /// The lease was suspect.
    LeaseSuspect = "lease_suspect", "check for a leader transfer or a merge at that time";
    /// A new leader had not applied an entry of its term.
    NewLeader = "new_leader", "find out why the leader changed; the read can be retried at once";
    /// The leader or term changed during the read.
    LeaderChange = "leader_change", "find out what triggered the election";
    /// The replica knew no leader.
    NoLeader = "no_leader", "check that a majority of the voters is up and connected";
    /// A split or merge was in progress.
    SplitOrMerge = "split_or_merge", "retry after the split or merge";
    /// Network delay between the leader and a voter.
    QuorumNetwork = "quorum_network", "check RTT and packet loss between those stores";
    /// A voter's Raft thread was slow to ack.
    QuorumVoter = "quorum_voter", "check the load of that store, and why no other voter acked sooner";
    /// A slow quorum that the spans cannot break down.
    QuorumSlow = "quorum_slow", "record the Raft messages on all voters; `raftlens check --trace` lists what is missing";
    /// The leader's applied index was behind the read index.
    ApplyLagLeader = "apply_lag_leader", "check the leader's apply threads and disk";
    /// A follower's applied index was behind the read index.
    ApplyLagReplica = "apply_lag_replica", "check the follower's apply threads and replication lag";
    /// The replica was installing a Raft snapshot.
    SnapshotInstall = "snapshot_install", "find out why the replica fell behind; route reads to it only after it has caught up";
    /// Head-of-line blocking behind another read.
    HeadOfLine = "head_of_line", "run `raftlens explain` on the read ahead of it";
    /// A follower's ReadIndex request or its response was lost or late.
    ReadIndexLate = "read_index_late", "check the network between the follower and its leader";
    /// The client's region epoch was stale.
    EpochChange = "epoch_change", "refresh the client's region cache";
    /// The timeout was below the normal latency.
    Deadline = "deadline", "raise the timeout above the normal latency of these reads";
    /// A thread was blocked or off-CPU.
    RuntimeStall = "runtime_stall", "move blocking work off the async workers (spawn_blocking); check for CPU starvation and process pauses";
    /// The request was invalid.
    Refused = "refused", "fix the request according to the error";
    /// The response had many keys or bytes.
    LargeRange = "large_range", "paginate the request";
    /// The read scanned many old revisions.
    ManyRevisions = "many_revisions", "compact more often";
    /// A compaction was running.
    Compaction = "compaction", "compact in smaller batches";
    /// A defragmentation was running.
    Defragmentation = "defragmentation", "defragment one node at a time, off-peak";
    /// Password hashing, which is slow by design.
    Authentication = "authentication", "reuse client connections, or authenticate with certificates";
    /// A newly added voter was not running yet.
    NewVoter = "new_voter", "start or remove the new member; add members as learners first";
    /// Queue wait in a saturated thread pool of the store.
    StoreQueue = "store_queue", "check the store's thread pool and CPU usage";
    /// A slow `async_snapshot` that the log does not break down.
    AsyncSnapshot = "async_snapshot", "check for expired leases and busy Raft threads on the store";
    /// Another transaction held a lock.
    LockWait = "lock_wait", "find the transaction that held the lock, and shorten it";
    /// The store rejected work because it was overloaded.
    StoreBusy = "store_busy", "check the store's load, and throttle writes";
    /// A store did not respond.
    StoreUnreachable = "store_unreachable", "check that the store is up and reachable";
    /// The engine stalled writes.
    WriteStall = "write_stall", "find out why flushes and compactions cannot keep up";
    /// The timestamp oracle was slow.
    TimestampOracle = "timestamp_oracle", "check the timestamp oracle and the network to it";
    /// An admission webhook was slow.
    Admission = "admission", "check the latency of the admission webhook";
    /// An aggregated API server did not respond.
    ExtensionApi = "extension_api", "check that the aggregated API server is up and reachable";
    /// The member belongs to another cluster.
    ForeignMember = "foreign_member", "if the others have a quorum, back up and delete its data, and add it to the cluster again";
    /// A certificate was rejected.
    Certificate = "certificate", "renew the certificate that has expired or is from another CA";
    /// Clock skew between nodes.
    ClockDrift = "clock_drift", "synchronize all clocks with NTP";
    /// The disk or the quota is full.
    OutOfSpace = "out_of_space", "free space, or raise the quota";
    /// Data is corrupt or missing.
    DamagedData = "damaged_data", "restore the data from another member or a backup";
    /// Slow query planning.
    Planning = "planning", "use a prepared statement, or simplify the query";
    /// The database spent the time executing the query.
    Computing = "computing", "check the query plan";
    /// The client was slow to read the result.
    SlowClient = "slow_client", "fetch fewer rows, or read the result faster";
    /// A configured resource limit throttled the request.
    ResourceLimit = "resource_limit", "raise the limit, or reduce usage";
    /// A large write.
    LargeWrite = "large_write", "write in smaller batches";
    /// A slow write that the log does not break down.
    SlowWrite = "slow_write", "check the store's log append and apply latency";
    /// Network delay between the database and a store.
    Network = "network", "check the network between the database and that store";
    /// A retry after a write conflict.
    WriteConflict = "write_conflict", "reduce contention on the same keys";
    /// The read was unfinished, with no long wait so far.
    StillWaits = "still_waits", "check what that store is doing now; the finished trace will show the wait";
    /// No recorded span accounts for the time.
    Unknown = "unknown", "add spans for the missing stages; `raftlens check --trace` lists them";
}

impl Cause {
    /// Whether it only says that spans are missing.
    pub(crate) fn is_coarse(self) -> bool {
        matches!(self, Cause::QuorumSlow | Cause::Unknown)
    }
}
