//! What to do next where TiDB's or TiKV's log told the request, in the words of their panels in Grafana,
//! their settings and their variables.

use crate::explain::Cause;

/// For each cause, what to look at and what to change.
pub(super) const TIDB: &[(Cause, &str)] = &[
    (
        Cause::StoreQueue,
        "look at TiKV-Details > Thread CPU > Unified read pool CPU and Unified Read Pool > Wait Duration of that \
         store. If the pool is full, find the statements that fill it in TiDB Dashboard > Top SQL; then \
         readpool.unified.max-thread-count, or more stores. If it is full on one store alone, a region is hot: \
         TiDB Dashboard > Key Visualizer",
    ),
    (
        Cause::AsyncSnapshot,
        "look at TiKV-Details of that store: Storage > Storage async snapshot duration; Local Reader > Local \
         reader reject requests, where `lease_expire` means that the lease had run out; Storage > Read index \
         confirm duration for the other replicas; Thread CPU > Raft store CPU for busy raft threads \
         (raftstore.store-pool-size). The store's log says what happened to the region: raftlens slow \
         tidb-slow.log tikv.log",
    ),
    (
        Cause::LeaderChange,
        "see why the leadership moved: PD > Operator > Schedule operator create for the schedulers of PD, and \
         TiKV-Details > Errors > Leader drop for elections. A busy store loses its leaders: TiKV-Details > \
         Thread CPU > Raft store CPU. Fewer moves at a time: leader-schedule-limit in pd-ctl",
    ),
    (
        Cause::NoLeader,
        "see which stores are down or disconnected: `pd-ctl store`, and `pd-ctl region check down-peer` for the regions. The \
         logs of those stores say why: raftlens slow tidb.log tikv.log",
    ),
    (
        Cause::PollerBusy,
        "look at TiKV-Details > Thread CPU > Raft store CPU and Raft Propose > Propose wait duration of that store. \
         Many regions keep its threads busy: hibernate-regions, fewer and larger regions, or \
         raftstore.store-pool-size",
    ),
    (
        Cause::DiskSync,
        "look at TiKV-Details > Raft IO > Append log duration and at the disk of that store: its latency and who else \
         writes to it. raftstore.store-io-pool-size takes these writes off the raft threads",
    ),
    (
        Cause::QuorumSlow,
        "compare TiKV-Details > Raft IO > Commit log duration with Append log duration of all stores: the store with \
         the long one is the slow follower. If none has it, measure the network between them: the \
         Blackbox_exporter dashboard",
    ),
    (
        Cause::ApplyLagLeader,
        "look at TiKV-Details > Raft IO > Apply log duration, Raft Propose > Apply wait duration and Thread CPU > \
         Async apply CPU of that store; raftstore.apply-pool-size adds threads. Write stalls show in \
         TiKV-Details > RocksDB - kv > Write stall duration",
    ),
    (
        Cause::ApplyLagReplica,
        "see why that replica is behind: TiFlash-Summary > Raft > Wait Index Duration, its disk, and large \
         transactions that it has to apply",
    ),
    (
        Cause::ReadIndexLate,
        "see which region it was and who led it then: TiFlash-Summary > Raft > Read Index Duration, and \
         the logs of the stores: raftlens slow tiflash.log tikv.log",
    ),
    (
        Cause::EngineTombstones,
        "let compaction remove what was deleted: TiKV-Details > GC > GC tasks, tidb_gc_life_time, and \
         `tikv-ctl compact-cluster` for now. Delete old data by partitions and not by rows",
    ),
    (
        Cause::ManyRevisions,
        "see whether old versions are removed: TiKV-Details > GC > TiKV Auto GC SafePoint, tidb_gc_life_time, and \
         old transactions in information_schema.cluster_tidb_trx, which hold it up",
    ),
    (
        Cause::EngineBlocks,
        "look at TiKV-Details > RocksDB - kv > Block cache hit and at the disk's latency; give \
         storage.block-cache.capacity more memory, or let the statement read less by an index",
    ),
    (
        Cause::LargeRange,
        "look at its plan: EXPLAIN ANALYZE with the statement. A missing index, statistics that are old (ANALYZE \
         TABLE), or an index that it cannot use show as TableFullScan",
    ),
    (
        Cause::Engine,
        "look at TiKV-Details > Thread CPU > Unified read pool CPU, and at the disk and the compactions of that store: \
         RocksDB - kv > Compaction pending bytes",
    ),
    (
        Cause::LockWait,
        "find who holds the locks while it happens: information_schema.data_lock_waits, and \
         information_schema.deadlocks afterwards. The panels are TiDB > KV Errors > Lock Resolve OPS and TiKV-Details > \
         Pessimistic Locking. Make the transactions that write the same rows shorter",
    ),
    (
        Cause::WriteConflict,
        "see TiDB > Transaction > Transaction Retry Num, and let fewer transactions write the same rows; \
         pessimistic transactions wait for locks instead of failing late",
    ),
    (
        Cause::StoreUnreachable,
        "see whether a store was down or restarted: TiKV-Details > Cluster > Uptime, the log of the store that TiDB's \
         log names after `send request fail`, and the network to it",
    ),
    (
        Cause::StoreBusy,
        "look at TiKV-Details > Errors > Server is busy, and Flow Control > Flow controller actions: it says whether \
         flushes, level-0 files or compactions are behind. Write more slowly, or give the store a faster disk",
    ),
    (
        Cause::WriteStall,
        "look at TiKV-Details > RocksDB - kv > Write stall duration and Stall conditions changed of each CF. Level-0 files: \
         rocksdb.max-sub-compactions; memtables: a faster disk; compactions: rocksdb.max-background-jobs",
    ),
    (
        Cause::TimestampOracle,
        "look at TiDB > PD Client > PD TSO Wait Duration and PD TSO RPC duration. If the second one is short, TiDB itself \
         had no processor time; if it is long, look at PD's leader and at the network to it",
    ),
    (
        Cause::NewLeader,
        "see why the leadership moved: TiKV-Details > Errors > Leader drop, and PD > Operator",
    ),
    (
        Cause::Planning,
        "prepare the statement, so that its plan is cached: tidb_enable_prepared_plan_cache. For a wait for \
         statistics: tidb_stats_load_sync_wait, and lite-init-stats",
    ),
    (
        Cause::Computing,
        "look at the plan with its times: EXPLAIN ANALYZE, or select tidb_decode_plan() with the field Plan. See also TiDB > \
         Server > CPU Usage of that server",
    ),
    (
        Cause::SlowClient,
        "let the client take the rows faster, or ask for fewer: see Result_rows, and the network to the client",
    ),
    (
        Cause::ResourceLimit,
        "see information_schema.resource_groups: RU_PER_SEC of its group, and TiDB Dashboard > Resource Manager",
    ),
    (
        Cause::LargeWrite,
        "write less in one transaction: batches of some thousand rows, or BATCH ON ... LIMIT for DELETE and UPDATE",
    ),
    (
        Cause::SlowWrite,
        "look at TiKV-Details > Storage > Storage async write duration, then Raft IO: Append log duration is the disk, Commit \
         log duration the other replicas, Apply log duration the engine. TiDB 5.4 and later log these parts for each \
         statement",
    ),
    (
        Cause::Network,
        "compare TiDB > KV Request > KV Request Duration 99 by store with TiKV-Details > gRPC > Average gRPC message duration: what \
         only the first has is on the way. See the processor time of both sides, and the Blackbox_exporter dashboard",
    ),
    (
        Cause::Unknown,
        "look at its plan with the times: select tidb_decode_plan() with the field Plan, or EXPLAIN ANALYZE; read the logs of \
         the stores together with this one: raftlens slow tidb-slow.log tikv.log",
    ),
];
