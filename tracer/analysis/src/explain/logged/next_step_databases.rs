//! What to do next where the log of a database on Raft told the trouble, or that of kine, which has a database under
//! it: in the words of their metrics, settings and commands.

use crate::explain::Cause;

/// kine, as k3s, vcluster and MicroK8s have it inside.
pub(super) const KINE: &[(Cause, &str)] = &[
    (
        Cause::DiskSync,
        "see how busy the disk under the database is: `iostat -x 5` on that machine; k3s has it in \
         /var/lib/rancher/k3s/server/db. It should be an SSD that little else writes to; SD cards and network disks are \
         too slow",
    ),
    (
        Cause::ManyRevisions,
        "see what fills the table: SELECT name, COUNT(*) FROM kine GROUP BY name ORDER BY 2 DESC LIMIT 10. Each step of \
         removing old rows has 5 s: a faster disk makes that enough. Whatever writes one object again and again should \
         do so less",
    ),
    (
        Cause::Engine,
        "first see how busy the disk under the database is: `iostat -x 5`. Then count the rows: SELECT COUNT(*) FROM kine; \
         many times as many as there are objects means that old ones are not removed. With MySQL or PostgreSQL, EXPLAIN \
         the statement",
    ),
    (
        Cause::QuorumSlow,
        "see whether the machines of the database swap (`free -m`) or wait for their disks (`iostat -x 5`), and whether \
         a majority of them runs",
    ),
];

/// CockroachDB.
pub(super) const COCKROACH: &[(Cause, &str)] = &[
    (
        Cause::DiskSync,
        "look at storage.wal.fsync.latency and at DB Console > Metrics > Storage > Log Commit Latency of that node: 99 % \
         should be below 100 ms. Its disk needs more operations a second, or is shared; from 24.1 on --wal-failover \
         takes short stalls",
    ),
    (
        Cause::NoLeader,
        "see which nodes are live: `cockroach node status`, and DB Console > Metrics > Replication > Unavailable ranges. \
         Start those that are down, or see why they cannot be reached",
    ),
    (
        Cause::PollerBusy,
        "compare raft.process.logcommit.latency, which is the disk, with sys.cpu.combined.percent-normalized and \
         sys.runnable.goroutines.per.cpu of that node, which are its processors",
    ),
    (
        Cause::QuorumSlow,
        "look at liveness.heartbeatlatency of all nodes, and at storage.wal.fsync.latency and \
         sys.cpu.combined.percent-normalized of those where it is long",
    ),
    (Cause::QuorumNetwork, "see DB Console > Network for the round trips between the nodes"),
];

/// YugabyteDB and Kudu.
pub(super) const KUDU: &[(Cause, &str)] = &[
    (
        Cause::DiskSync,
        "see how long that server's disk takes: `iostat -x 5`, and the metric log_sync_latency of its tablets. The log \
         should be on an SSD of its own: --fs_wal_dirs, with Kudu --fs_wal_dir",
    ),
    (
        Cause::WriteStall,
        "see what fills memory faster than the disk takes it: compactions and flushes in that server's log, snapshots and \
         backups at that time, and `iostat -x 5`",
    ),
    (
        Cause::ApplyLagLeader,
        "see what that server did meanwhile: its log has the thread's place below `running for`; flushes, snapshots and a \
         slow disk are usual",
    ),
    (
        Cause::Engine,
        "see how many rows the statement reads: EXPLAIN (ANALYZE, DIST). Where the log has `running for`, the lines below \
         say what the thread did",
    ),
    (
        Cause::QuorumSlow,
        "look at `iostat -x 5` and the processor time of that server and of those with the other replicas",
    ),
];
