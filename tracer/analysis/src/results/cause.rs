//! The table of the causes of slow and failed requests in a store, with their labels and advice.
//!
//! A new cause is a row at the end. `cause_row.rs` says how outputs use a row.

use super::cause_row::{CauseDefinition, Flag, causes};

causes! {
    // Base causes: label, short name, flags and advice.
    /// Slow engine snapshot.
    EngineSnapshot = "engine_snapshot", "slow engine snapshot", [Scheduling], "check the engine for write stalls, flushes and lock contention";
    /// Block cache misses.
    EngineBlocks = "engine_blocks", "block cache misses", [Scheduling], "enlarge the block cache, and check the disk for other readers";
    /// A scan skipped many tombstones.
    EngineTombstones = "engine_tombstones", "tombstone scan", [], "compact the key range, and use range deletes";
    /// A slow engine read with another cause.
    Engine = "engine", "slow engine read", [Scheduling], "check how many keys these reads return, and the store's CPU";
    /// The Raft thread was busy with other work.
    PollerBusy = "poller_busy", "Raft thread busy", [Scheduling], "profile the Raft thread; add pollers, or use smaller batches";
    /// A slow Raft log fsync.
    DiskSync = "disk_sync", "slow disk (fsync)", [Scheduling], "check the fsync latency of that store's disk, and what else writes to it";
    /// The region's mailbox was full.
    MailboxFull = "mailbox_full", "mailbox full", [], "spread the load over more regions, or add client backoff";
    /// The lease had expired, so the read needed a quorum.
    LeaseExpired = "lease_expired", "lease expired", [], "renew the lease in advance";
    /// The lease was suspect.
    LeaseSuspect = "lease_suspect", "lease suspect", [], "check for a leader transfer or a merge at that time";
    /// A new leader had not applied an entry of its term.
    NewLeader = "new_leader", "new leader", [], "find out why the leader changed; the read can be retried at once";
    /// The leader or term changed during the read.
    LeaderChange = "leader_change", "leader change", [], "find out what triggered the election";
    /// The replica knew no leader.
    NoLeader = "no_leader", "no leader", [], "check that a majority of the voters is up and connected";
    /// A split or merge was in progress.
    SplitOrMerge = "split_or_merge", "split or merge", [], "retry after the split or merge";
    /// Network delay between the leader and a voter.
    QuorumNetwork = "quorum_network", "network delay or loss", [Inferred, Scheduling], "check RTT and packet loss between those stores";
    /// A voter's Raft thread was slow to ack.
    QuorumVoter = "quorum_voter", "slow voter", [Inferred, Scheduling], "check the load of that store, and why no other voter acked sooner";
    /// A slow quorum that the spans cannot break down.
    QuorumSlow = "quorum_slow", "slow quorum", [Coarse, Scheduling], "record the Raft messages on all voters; `raftlens check --trace` lists what is missing";
    /// The leader's applied index was behind the read index.
    ApplyLagLeader = "apply_lag_leader", "apply lag on the leader", [Scheduling], "check the leader's apply threads and disk";
    /// A follower's applied index was behind the read index.
    ApplyLagReplica = "apply_lag_replica", "apply lag on a replica", [Scheduling], "check the follower's apply threads and replication lag";
    /// The replica was installing a Raft snapshot.
    SnapshotInstall = "snapshot_install", "snapshot install", [], "find out why the replica fell behind; route reads to it only after it has caught up";
    /// Head-of-line blocking behind another read.
    HeadOfLine = "head_of_line", "head-of-line blocking", [Scheduling], "run `raftlens explain` on the read ahead of it";
    /// A follower's ReadIndex request or its response was lost or late.
    ReadIndexLate = "read_index_late", "ReadIndex lost or delayed", [Inferred, Scheduling], "check the network between the follower and its leader";
    /// The client's region epoch was stale.
    EpochChange = "epoch_change", "epoch change", [], "refresh the client's region cache";
    /// The timeout was below the normal latency.
    Deadline = "deadline", "deadline exceeded", [], "raise the timeout above the normal latency of these reads";
    /// A thread was blocked or off-CPU.
    RuntimeStall = "runtime_stall", "thread off-CPU", [Inferred, Scheduling], "check that store for process pauses, CPU starvation, and blocking calls on that thread";
    /// The request was invalid.
    Refused = "refused", "invalid request", [], "fix the request according to the error";
    /// The response had many keys or bytes.
    LargeRange = "large_range", "large range", [], "paginate the request";
    /// The read scanned many old revisions.
    ManyRevisions = "many_revisions", "many revisions", [], "compact more often";
    /// A compaction was running.
    Compaction = "compaction", "compaction", [], "compact in smaller batches";
    /// A defragmentation was running.
    Defragmentation = "defragmentation", "defragmentation", [], "defragment one node at a time, off-peak";
    /// Password hashing, which is slow by design.
    Authentication = "authentication", "authentication", [], "reuse client connections, or authenticate with certificates";
    /// A newly added voter was not running yet.
    NewVoter = "new_voter", "new voter", [], "start or remove the new member; add members as learners first";
    /// Queue wait in a saturated thread pool of the store.
    StoreQueue = "store_queue", "store queue wait", [], "check the store's thread pool and CPU usage";
    /// A slow `async_snapshot` that the log does not break down.
    AsyncSnapshot = "async_snapshot", "async snapshot", [], "check for expired leases and busy Raft threads on the store";
    /// Another transaction held a lock.
    LockWait = "lock_wait", "lock wait", [], "find the transaction that held the lock, and shorten it";
    /// The store rejected work because it was overloaded.
    StoreBusy = "store_busy", "store busy", [], "check the store's load, and throttle writes";
    /// A store did not respond.
    StoreUnreachable = "store_unreachable", "store unreachable", [], "check that the store is up and reachable";
    /// The engine stalled writes.
    WriteStall = "write_stall", "write stall", [], "find out why flushes and compactions cannot keep up";
    /// The timestamp oracle was slow.
    TimestampOracle = "timestamp_oracle", "timestamp oracle", [], "check the timestamp oracle and the network to it";
    /// An admission webhook was slow.
    Admission = "admission", "admission", [], "check the latency of the admission webhook";
    /// An aggregated API server did not respond.
    ExtensionApi = "extension_api", "extension api", [], "check that the aggregated API server is up and reachable";
    /// The member belongs to another cluster.
    ForeignMember = "foreign_member", "foreign member", [], "if the others have a quorum, back up and delete its data, and add it to the cluster again";
    /// A certificate was rejected.
    Certificate = "certificate", "certificate", [], "renew the certificate that has expired or is from another CA";
    /// Clock skew between nodes.
    ClockDrift = "clock_drift", "clock drift", [], "synchronize all clocks with NTP";
    /// The disk or the quota is full.
    OutOfSpace = "out_of_space", "out of space", [], "free space, or raise the quota";
    /// Data is corrupt or missing.
    DamagedData = "damaged_data", "damaged data", [], "restore the data from another member or a backup";
    /// Slow query planning.
    Planning = "planning", "planning", [], "use a prepared statement, or simplify the query";
    /// The database spent the time executing the query.
    Computing = "computing", "computing", [], "check the query plan";
    /// The client was slow to read the result.
    SlowClient = "slow_client", "slow client", [], "fetch fewer rows, or read the result faster";
    /// A configured resource limit throttled the request.
    ResourceLimit = "resource_limit", "resource limit", [], "raise the limit, or reduce usage";
    /// A large write.
    LargeWrite = "large_write", "large write", [], "write in smaller batches";
    /// A slow write that the log does not break down.
    SlowWrite = "slow_write", "slow write", [], "check the store's log append and apply latency";
    /// Network delay between the database and a store.
    Network = "network", "network", [], "check the network between the database and that store";
    /// A retry after a write conflict.
    WriteConflict = "write_conflict", "write conflict", [], "reduce contention on the same keys";
    /// The read was unfinished, with no long wait so far.
    StillWaits = "still_waits", "still waits", [Inferred], "check what that store is doing now; the finished trace will show the wait";
    /// No recorded span accounts for the time.
    Unknown = "unknown", "unknown cause", [Coarse, Scheduling], "add spans for the missing stages; `raftlens check --trace` lists them";

    // Causes in metrics: label, and nearest base cause. Their rules have the advice.
    @metrics
    /// A member was down, frozen or restarted.
    MemberDown = "member_down", StoreUnreachable;
    /// A running member was cut off from its peers.
    Partition = "partition", QuorumNetwork;
    /// Packets between members were lost.
    PacketLoss = "packet_loss", QuorumNetwork;
    /// Another process used the disk.
    DiskContention = "disk_contention", DiskSync;
    /// Clients sent many more requests.
    RequestRate = "request_rate", StoreBusy;
    /// Many more watchers had to get events.
    WatchLoad = "watch_load", StoreBusy;
    /// Many leases expired at once.
    LeaseExpiry = "lease_expiry", StoreBusy;
    /// A client downloaded a snapshot of the database.
    Backup = "backup", SlowClient;
    /// A member lacked memory, and read its data from disk again and again.
    MemoryPressure = "memory_pressure", RuntimeStall;
    /// The members restarted one at a time.
    RollingRestart = "rolling_restart", StoreUnreachable;
    /// Clients sent many more transactions, most of which wrote nothing.
    TxnConflicts = "txn_conflicts", StoreBusy;
    /// Far more requests than usual got a status code that blames the client.
    RequestsRefused = "requests_refused", Unknown;

    // Other labels for a part of a base cause: label, that cause, and advice.
    @labels
    /// A member was down, and the others had no quorum.
    MemberDownNoQuorum = "member_down", NoLeader, None;
    /// A member was down, which caused an election.
    MemberDownElection = "member_down", LeaderChange, None;
    /// A slow authorization.
    Authorization = "authorization", Authentication, None;
    /// The client went away before the request was slow.
    Cancelled = "cancelled", Refused, Some("check the client: it disconnected or dropped the request");
    /// The leader is far from the followers that serve most reads.
    LeaderPlacement = "leader_placement", QuorumNetwork, Some("transfer the leadership to the store that serves most reads; if these stores should be close, check their link");
    /// Clients still send requests to a former leader.
    StaleLeader = "stale_leader", LeaderChange, Some("make the client follow the leader that the error names, or use replica reads");

    // Refinements with a name of their own: label, nearest base cause, short name, flags and advice.
    @added
    /// The safe-ts of a replica was behind a stale read, and no recorded fault explains that.
    SafeTsLag = "safe_ts_lag", ApplyLagReplica, "safe-ts lag", [], "check that the leader is up, and reaches that store and a quorum without delay";
    /// A read lacks a write that was acknowledged before it began.
    LinearizabilityViolation = "linearizability_violation", LinearizabilityViolation, "linearizability violation", [], "treat it as a safety bug: send reads through ReadIndex until it is fixed; check the lease against the election timeout and the clocks, and that a new leader first applies an entry of its term";
}
