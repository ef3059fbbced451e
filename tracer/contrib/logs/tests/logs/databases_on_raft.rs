//! Verdicts from the logs of Raft-based databases and of kine.
//!
//! The lines were written for this test after the sources of these programs; none of them ran.

use expect_test::expect;

use super::kubernetes_logs::{checked_headlines, explain};

/// A log, its top cause, and the text that the finding must contain.
const CASES: &[(&str, &str, &[&str])] = &[
    (
        r#"Apr 02 08:00:05 edge k3s[21]: time="2024-04-02T08:00:05Z" level=info msg="Slow SQL (started: 2024-04-02 08:00:02.1 +0000 UTC m=+7.1) (total time: 2.9s): INSERT INTO kine(name, created) values(?, ?) : [[/registry/leases/a 0]]"
Apr 02 08:00:09 edge k3s[21]: time="2024-04-02T08:00:09Z" level=info msg="Slow SQL (started: 2024-04-02 08:00:05.0 +0000 UTC m=+9.9) (total time: 4.0s):  SELECT * FROM ( SELECT MAX(rkv.id) AS id FROM kine AS rkv) : [[/registry/pods/% false]]"
"#,
        "engine",
        &["iostat"],
    ),
    (
        r#"time="2024-04-02T08:00:01Z" level=error msg="Compact failed: failed to record compact revision: sql: transaction has already been committed or rolled back"
time="2024-04-02T08:00:09Z" level=info msg="Slow SQL: SELECT current_rev, id, name FROM kine" duration=4.1s started="2024-04-02T08:00:04.9Z"
"#,
        "many_revisions",
        &["compaction failed", "line 1: failed compaction"],
    ),
    (
        r#"time="2024-04-02T08:00:09Z" level=info msg="Slow SQL: SELECT current_rev, id, name FROM kine" duration=4.1s started="2024-04-02T08:00:04.9Z"
"#,
        "engine",
        &[],
    ),
    (
        "W240402 08:00:01.000000 291 3@pebble/event.go:798 ⋮ [n1,s1,pebble] 12  disk slowness detected: sync on file 000412.log has been ongoing for 5.2s
W240402 08:00:06.000000 77 kv/kvserver/liveness/liveness.go:753 ⋮ [n1,liveness-hb] 13  slow heartbeat took 6.5s; err=context deadline exceeded
",
        // The fsync covers only 1.5 s of the heartbeat.
        "quorum_slow",
        &["line 1: slow fsync, 5.20 s", "storage.wal.fsync.latency"],
    ),
    (
        "W190402 08:00:00.000000 288 storage/replica_write.go:199  [n2,s2,r27/2:/Table/51] have been waiting 60.38s for proposing command Put [/Table/51].
",
        "no_leader",
        &["cockroach node status"],
    ),
    (
        "W0402 08:00:00.115000 24926 log.cc:679] Time spent Fsync log took a long time: real 2.115s\tuser 0.000s\tsys 0.000s
W0402 08:00:01.000000 25111 long_operation_tracker.cc:142] Write took a long time: 2.367s
",
        "disk_sync",
        &["line 1: slow fsync, 2.12 s"],
    ),
    // A short fsync does not explain a long read.
    (
        "W0402 08:00:00.115000 24926 log.cc:679] Time spent Fsync log took a long time: real 0.061s\tuser 0.000s\tsys 0.000s
W0402 08:00:01.000000 25111 long_operation_tracker.cc:142] Read took a long time: 4.498s
",
        "engine",
        &["EXPLAIN"],
    ),
    (
        "2024-04-02T08:00:00.100Z [WARN]  nomad.raft: failed to contact: server-id=n2 time=512ms
2024-04-02T08:00:00.100Z [WARN]  nomad.raft: failed to contact: server-id=n3 time=509ms
2024-04-02T08:00:00.101Z [WARN]  nomad.raft: failed to contact quorum of nodes, stepping down
",
        "no_leader",
        &[],
    ),
    // TiDB before 3.0.
    (
        "2017/07/04 08:00:25 region_request.go:165: [warning] tikv reports `ServerIsBusy`, reason: scheduler is busy, ctx: region_id:71 region_epoch:<conf_ver:5 version:193 > peer:<id:23 store_id:4 > , retry later
",
        "store_busy",
        &["store_id:4 was overloaded"],
    ),
    (
        "2019/03/29 08:00:18.616 pd.go:108: [warning] get timestamp too slow: 980.576175ms
",
        "timestamp_oracle",
        &["slow TSO, 981 ms"],
    ),
    // The unreachable peer is named.
    (
        "    2016/05/02 08:00:14 [WARN] raft: Heartbeat timeout reached, starting election
    2016/05/02 08:00:15 [ERR] raft: Failed to make RequestVote RPC to 10.0.0.24:8300: dial tcp 10.0.0.24:8300: i/o timeout
    2016/05/02 08:00:15 [ERR] raft: Failed to make RequestVote RPC to 10.0.0.27:8300: dial tcp 10.0.0.27:8300: i/o timeout
",
        "unknown",
        &["lost peer, 2 times (10.0.0.24:8300, 10.0.0.27:8300)"],
    ),
    // The node writes to its own disk first.
    (
        "W240402 08:00:05.100000 769 kv/kvserver/liveness/liveness.go:752 ⋮ [T1,n24,liveness-hb] 19  slow heartbeat took 3.0s; err=disk write failed while updating node liveness: context deadline exceeded
W240402 08:00:09.100000 6899601491 kv/kvserver/liveness/liveness.go:752 ⋮ [T1,n24,liveness-hb] 20  slow heartbeat took 2.6s; err=heartbeat failed on epoch increment
",
        // The second heartbeat began after that write.
        "quorum_slow",
        &["line 1: slow fsync, 3.00 s"],
    ),
    (
        "I240402 08:00:05.100000 51 util/admission/io_load_listener.go:597 ⋮ [T1,n4,s4] 38  IO overload: compaction score 1.550 (1365 ssts, 31 sub-levels), L0 growth 207 MiB; write stalls 4
",
        "write_stall",
        &["write stall on"],
    ),
    // The console shows the time in a line of its own.
    (
        "2018-07-19 08:00:27\tWARNING\t
[n2,s2] handle raft ready: 0.7s [processed=0]
storage/store.go:3919
2018-07-19 08:00:28\tWARNING\t
[n2,hb] slow heartbeat took 4.5s
storage/node_liveness.go:501
",
        // An iteration of 0.7 s is too short to explain 4.5 s.
        "quorum_slow",
        &["line 5: took 4.50 s"],
    ),
    // A server answers such requests by itself.
    (
        "[7] 2025/06/24 08:00:57.837519 [WRN] Internal subscription on \"$JS.API.STREAM.INFO.tills\" took too long: 7.67s
",
        "unknown",
        &["CPU usage"],
    ),
    (
        "[1] 2021/08/24 08:00:01.607999 [WRN] JetStream cluster stream 'A > tills' has NO quorum, stalled.
[1] 2021/08/24 08:00:18.902793 [ERR] JetStream out of resources, will be DISABLED
",
        "out_of_space",
        &["max_bytes"],
    ),
    (
        "[7] 2024/10/03 08:00:57.943668 [WRN] RAFT [9R4RvVMj - _meta_] Falling behind in health check, commit 59078 != applied 58988
",
        "apply_lag_replica",
        &["lagged behind"],
    ),
    (
        "    2017/10/08 08:00:00 [ERR] consul.kvs: Apply failed: timed out enqueuing operation
",
        "quorum_slow",
        &["timed out enqueuing writes", "raft.leader.dispatchLog"],
    ),
    (
        "I240402 08:00:01.000000 434 kv/kvserver/replica_circuit_breaker.go:149 ⋮ [n3,s3,r2/2:‹/System›] 76  breaker: now tripped with error: replica unavailable: (n3,s3):2 unable to serve request to r2:‹/System› [(n1,s1):1, (n3,s3):2, (n2,s2):3]: lost quorum (down: (n1,s1):1,(n2,s2):3); closed timestamp: 1712044801.0,0
",
        "no_leader",
        &["(n1,s1):1,(n2,s2):3"],
    ),
    (
        "[7] 2024/04/02 08:00:01.000000 [WRN] Healthcheck failed: \"JetStream is not current with the meta leader\"
",
        "apply_lag_replica",
        &["lagged behind", "nats server report jetstream"],
    ),
    (
        r#"[2024/04/02 08:00:01.000 +00:00] [WARN] [backoff.go:152] ["regionMiss backoffer.maxSleep 40000ms is exceeded, errors:\nmessage:\"region 77 not found\""]
"#,
        "no_leader",
        &["pd-ctl store"],
    ),
    (
        r#"[2024/04/02 08:00:01.000 +00:00] [WARN] [backoff.go:152] ["tikvServerBusy backoffer.maxSleep 40000ms is exceeded, errors:\nserver is busy"]
"#,
        "store_busy",
        &["was overloaded"],
    ),
    (
        "2024/04/02 08:00:01 [WARN] memberlist: Was able to connect to till-2 but other probes failed, network may be misconfigured
",
        "unknown",
        &[],
    ),
];

#[test]
fn the_root_cause_is_reported_with_advice() {
    expect![[r#"
        edge waited for a query of its SQL database, and the log does not show why
        compaction failed on kine, so queries scan more and more old revisions
        kine waited for a query of its SQL database, and the log does not show why
        CockroachDB waited for a write to commit, and the log does not show why
        CockroachDB could not reach a quorum of the replicas of some ranges
        slow disk on YugabyteDB or Kudu
        YugabyteDB or Kudu waited for a read, and the log does not show why
        the leader, hashicorp/raft, lost contact with a quorum and stepped down
        store_id:4 was overloaded and rejected requests from TiDB
        TiDB waited for timestamps from PD
        hashicorp/raft got no response from 10.0.0.24:8300, 10.0.0.27:8300
        CockroachDB waited for a write to commit, and the log does not show why
        write stall on CockroachDB: its storage engine could not keep up
        CockroachDB waited for a write to commit, and the log does not show why
        NATS was slow to process it, and the log does not show why
        NATS is out of space
        NATS lagged behind the leader and had to catch up
        hashicorp/raft timed out enqueuing writes
        CockroachDB could not reach a quorum of the replicas of some ranges
        NATS lagged behind the leader and had to catch up
        TiDB could not reach a quorum of the replicas of some ranges
        a peer was overloaded and rejected requests from TiDB
        hashicorp/raft got no response from till-2"#]]
    .assert_eq(&checked_headlines(CASES));
}

#[test]
fn the_first_nats_election_is_a_finding_only_if_slow() {
    for (elected, troubles) in [("08:00:01.3", 0), ("08:02:00.0", 1)] {
        let log = format!(
            "[7] 2024/04/02 08:00:01.000000 [INF] Starting nats-server
[7] 2024/04/02 08:00:01.100000 [WRN] JetStream has not established contact with a meta leader
[7] 2024/04/02 {elected}00000 [INF] JetStream cluster new metadata leader: n3/c
"
        );
        assert_eq!(explain(&log).writes.count(), troubles, "{elected}");
    }
}

#[test]
fn an_old_heartbeat_timeout_is_a_lost_leader_only_if_it_names_one() {
    for (from, is_lost) in [("", false), (r#"from "" "#, false), (r#"from "10.0.0.3:8300" "#, true)]
    {
        let log = format!(
            "2017/05/02 08:00:14 [WARN] raft: Heartbeat timeout {from}reached, starting election\n"
        );
        assert_eq!(explain(&log).writes.count(), usize::from(is_lost), "{log}");
    }
}
