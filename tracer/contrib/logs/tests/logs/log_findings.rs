//! The cause and confidence of findings in logs and metrics.
//!
//! The inputs were written for this test, after the sources of etcd, TiKV, PD and client-go.

use raftlens_analysis::internal::results::LogReport;
use raftlens_formats::internal::format;
use raftlens_logs::readers::strip_details;
use raftlens_logs::rules::cluster::Logs;
use raftlens_logs::rules::merge::MergeLogReportExt as _;

fn report(files: &[(&str, &str)]) -> LogReport {
    let explained = super::tidb_logs::explain(files);
    LogReport::new(Logs::of(&explained.reads.logs), Logs::of(&explained.writes.logs))
}

/// Returns the first finding as `CONFIDENCE CAUSE`, or `none`. A `possible` one has only its wait.
fn first(files: &[(&str, &str)]) -> String {
    let report = report(files);
    let Some(finding) = report.findings.first() else { return "none".to_owned() };
    let diagnosis = &finding.diagnosis;
    format!("{} {}", diagnosis.confidence, diagnosis.cause.as_str())
}

fn bracketed(rest: &str) -> String {
    format!("[2025/02/11 14:30:09.500 +00:00] [WARN] {rest}\n")
}

fn statement(fields: &str) -> String {
    format!(
        "# Time: 2025-02-11T14:30:10Z\n# Txn_start_ts: 7\n# Query_time: 3\n# {fields}\nSELECT 1;\n"
    )
}

fn prewrite(details: &str) -> String {
    statement(&format!(
        "Prewrite_time: 2.99 Slowest_prewrite_rpc_detail: {{total:2.99s, region_id: 55, store: 10.2.0.5:20160, {details}}}"
    ))
}

fn plan(reader: &str, task: &str, scan: &str) -> String {
    format!(
        "id\testRows\tactRows\ttask\texecution info\n\
         TableReader_3\t1\t1\troot\ttime:3s, loops:1, {reader}\n└─TableFullScan_2\t1\t1\t{task}\t{scan}\n"
    )
}

#[test]
fn events_without_a_request_are_findings() {
    for (line, expected, subject) in [
        (
            r#"[endpoint.rs:9] [error-response] [err="Region error: can not read index due to merge\" region_id: 55"]"#,
            "confirmed split_or_merge",
            "region 55",
        ),
        (
            r#"[endpoint.rs:9] [error-response] [err="peer 8 is not ready, safe_ts 44, region 55"]"#,
            "confirmed apply_lag_replica",
            "region 55",
        ),
        (
            r#"[endpoint.rs:9] [error-response] [err="Key is locked (will clean up) lock_version: 991 key: 74"]"#,
            "confirmed lock_wait",
            "transaction 991",
        ),
        (
            r#"[backoff.go:9] ["txnLock backoffer.maxSleep 20000ms is exceeded, errors:\nlock_version:991"]"#,
            "confirmed lock_wait",
            "transaction 991",
        ),
        (
            r#"[region_request.go:9] ["throwing pseudo region error due to no replica available"] [region="{ region id: 55, ver: 2 }"]"#,
            "possible unknown",
            "region 55",
        ),
        (
            r#"[coprocessor.go:9] ["buildCopTasks takes too much time"] [elapsed=2.5s]"#,
            "likely epoch_change",
            "2.50 s",
        ),
        (r#"[tso.go:9] ["clock offset"] [jet-lag=1.5s]"#, "possible unknown", "1.50 s"),
    ] {
        let files = [("node.log", &*bracketed(line))];
        assert_eq!(first(&files), expected, "{line}");
        let summary = &report(&files).findings[0].diagnosis.summary;
        assert!(summary.contains(subject), "{summary}");
    }
}

#[test]
fn each_logged_wait_has_its_cause() {
    let cop = "cop_task: {num: 1, tot_proc: 9ms, tot_wait: 1ms";
    let lock = "lock_keys: {time:3s, slowest_rpc: {total: 3s, store: a:1, write_detail: {persist_log: {total: 2.9s}}}}";
    for (input, expected) in [
        (
            plan(&format!("{cop}}}"), "cop[tikv]", "time_detail: {total_suspend_time: 2.9s}"),
            "confirmed store_queue",
        ),
        (
            plan(
                &format!("{cop}, build_task_duration: 2.9s}}"),
                "cop[tikv]",
                "tikv_task:{time:0s}",
            ),
            "likely epoch_change",
        ),
        (
            plan(
                "cop_task: {num: 1}",
                "mpp[tiflash]",
                "tiflash_task:{time:2.9s}, tiflash_scan:{tot_learner_read:2800ms}",
            ),
            "likely apply_lag_replica",
        ),
        (plan(lock, "cop[tikv]", ""), "confirmed disk_sync"),
        (
            prewrite("time_detail: {tikv_grpc_wait_time: 2.9s, tikv_wall_time: 2.99s}"),
            "confirmed store_queue",
        ),
        (
            prewrite("rocksdb: {delete_skipped_count: 700000}, scheduler: {process: 2.9s}"),
            "likely engine_tombstones",
        ),
        (statement("Cop_time: 3 Wait_time: 2.9"), "possible store_queue"),
        (statement("Cop_time: 3 Wait_time: 2.9 Get_snapshot_time: 0.001"), "confirmed store_queue"),
        (
            statement(
                "Cop_time: 3 Process_time: 40 Process_keys: 9000000 Num_cop_tasks: 90 Time_queued_by_rc: 4",
            ),
            "likely large_range",
        ),
        (
            statement("Cop_time: 3 Backoff_time: 2.9 Cop_backoff_dataNotReady_total_time: 2.9"),
            "confirmed apply_lag_replica",
        ),
        (
            bracketed(
                r#"[coprocessor.go:9] ["[TIME_COP_WAIT] resp_time:3s store_addr:a:1 kv_wait_ms:2900"]"#,
            ),
            "possible store_queue",
        ),
        (
            bracketed(
                r#"[L.cpp:9] ["[Learner Read] batch read index | wait index total_cost=905 read_cost=900 wait_cost=5"]"#,
            ),
            "confirmed read_index_late",
        ),
    ] {
        assert_eq!(first(&[("input", &input)]), expected, "{input}");
    }
}

#[test]
fn only_the_right_store_explains_a_snapshot_wait() {
    let slow_log = prewrite("scan_detail: {get_snapshot_time: 2.9s}");
    let busy = bracketed(r#"[store.rs:9] ["handle 3 pending peers include 3 ready"] [takes=2000]"#);
    let transfer = bracketed(r#"[pd.rs:9] ["try to transfer leader"] [region_id=55]"#);
    let rejected = transfer.clone()
        + &bracketed(r#"[peer.rs:9] ["reject to transfer leader"] [region_id=55]"#);
    let dropped = bracketed(
        r#"[raft.rs:9] ["leader has not yet committed in its term; dropping read index msg"] [region_id=55]"#,
    );
    let metrics = "tikv_storage_engine_async_request_duration_seconds_bucket{type=\"snapshot_read_index_propose_wait\",le=\"5.2\"} 9\n".to_owned();

    // Only a lower bucket shows that the waits were long.
    let slow = metrics.replace("5.2\"} 9", "1.3\"} 0") + &metrics;
    for (name, text, expected) in [
        ("tikv-10.2.0.5.log", &busy, "likely poller_busy"),
        ("tikv-10.2.0.51.log", &busy, "confirmed async_snapshot"),
        ("tikv.log", &transfer, "likely leader_change"),
        ("tikv.log", &rejected, "confirmed async_snapshot"),
        ("tikv.log", &dropped, "likely new_leader"),
        ("metrics.txt", &metrics, "confirmed async_snapshot"),
        ("metrics.txt", &slow, "possible poller_busy"),
        ("tikv-10.2.0.51.txt", &slow, "confirmed async_snapshot"),
        ("tikv-10.2.0.51.txt", &metrics, "confirmed async_snapshot"),
    ] {
        assert_eq!(first(&[("slow.log", &slow_log), (name, text)]), expected, "{name}: {text}");
    }
}

#[test]
fn two_dumps_of_a_store_give_the_increase() {
    let dump = |slow: u64| {
        let name = "tikv_raftstore_append_log_duration_seconds_bucket";
        format!("{name}{{le=\"0.08\"}} 90000\n{name}{{le=\"0.64\"}} {}\n", 90_000 + slow)
    };
    let (before, after) = (dump(0), dump(30));
    assert_eq!(first(&[("kv1-after.txt", &after)]), "none");
    assert_eq!(
        first(&[("kv1-after.txt", &after), ("kv1-before.txt", &before)]),
        "possible disk_sync"
    );
    assert_eq!(first(&[("kv1-after.txt", &after), ("kv2-before.txt", &before)]), "none");
}

#[test]
fn a_few_very_slow_fsyncs_are_a_finding() {
    let dump = |within: u64| {
        let bucket = |(bound, count)| {
            format!("etcd_disk_wal_fsync_duration_seconds_bucket{{le=\"{bound}\"}} {count}\n")
        };
        [("0.002", within), ("0.128", within), ("1.024", within), ("+Inf", 50_000)]
            .map(bucket)
            .concat()
    };
    assert_eq!(first(&[("m.txt", &dump(50_000))]), "none");
    assert_eq!(first(&[("m.txt", &dump(49_998))]), "possible disk_sync");
}

#[test]
fn unrecognized_warnings_are_grouped_by_template() {
    let log = ["sst 12 is odd", "sst 3456 is odd", "no luck"]
        .map(|text| bracketed(&format!(r#"[a.rs:1] ["{text}"]"#)))
        .concat();
    let found = report(&[("tikv.log", &log)]);
    let groups: Vec<_> = found
        .warnings
        .iter()
        .map(|group| (&*group.template, group.count, group.first.line))
        .collect();
    assert_eq!(groups, [("sst <*> is odd", 2, 1), ("no luck", 1, 3)]);
    assert_eq!(found.nodes.keys().collect::<Vec<_>>(), ["TiKV"]);
    let mut traces = format::read(log.as_bytes()).unwrap().traces;
    strip_details(&mut traces);
    assert_eq!(traces.spans.len(), 1);
}

#[test]
fn an_audit_log_gives_the_layer_that_was_slow() {
    let event = |verb: &str, layer: &str| {
        format!(
            r#"{{"kind":"Event","auditID":"1","stage":"ResponseComplete","verb":"{verb}","requestReceivedTimestamp":"2025-02-11T14:30:00.0Z","stageTimestamp":"2025-02-11T14:30:02.1Z","annotations":{{"apiserver.latency.k8s.io/{layer}":"2s"}}}}"#
        )
    };
    for (verb, layer, expected) in [
        ("list", "etcd", "possible quorum_slow"),
        ("create", "validating-webhook", "likely admission"),
        ("get", "apf-queue-wait", "confirmed store_queue"),
        ("watch", "etcd", "none"),
    ] {
        assert_eq!(first(&[("audit.log", &event(verb, layer))]), expected, "{verb} {layer}");
    }
}

/// Returns an etcd log that begins with the election of member `a`; `lines` have times in seconds.
fn etcd(member: &str, lines: &[(f64, &str)]) -> String {
    let elected = format!("raft.node: {member} elected leader a at term 2");
    let start = format!("starting member {member} in cluster c");
    let line =
        |(at, text): &(f64, &str)| format!("2025-02-11 14:30:{at:09.6} W | etcdserver: {text}\n");
    let mut lines = [&[(0.0, &*start), (2.0, &elected)], lines].concat();
    lines.sort_by(|one, two| one.0.total_cmp(&two.0));
    lines.iter().map(line).collect()
}

#[test]
fn etcd_verdicts_are_calibrated() {
    let late = "failed to send out heartbeat on time (exceeded the 100ms timeout for 300ms, to b)";
    let fsync = "sync duration of 1.1s, expected less than 1s";
    let read = (30.0, r#"read-only range request "key:\"k\"" took too long (480ms) to execute"#);
    let early_read = (5.0, read.1);
    let (lost_peer, signal) = (
        "lost the TCP streaming connection with peer b (reader)",
        "received terminated signal, shutting down",
    );
    let (no_quorum, end) =
        ("a stepped down to follower since quorum is not active", (59.0, "the end"));
    let blocked = "possible quorum_slow";
    let not_shown = "possible unknown";
    type Lines<'a> = &'a [(f64, &'a str)];
    let cases: [(Lines<'_>, Lines<'_>, &str); 9] = [
        // Late heartbeats do not show a pause or a disk, however they are spaced.
        (&[(28.0, late), (29.0, late), (30.0, late), (31.0, late), (32.0, late)], &[read], blocked),
        (&[(29.0, late), (29.5, late), (30.0, late)], &[read], blocked),
        (&[(30.0, fsync)], &[read], "likely disk_sync"),
        (&[(26.0, fsync), (28.0, fsync), (30.0, fsync)], &[read], "confirmed disk_sync"),
        // Silence is no evidence, whether or not the log covers the time.
        (&[end], &[read], not_shown),
        (&[], &[read], not_shown),
        // Start-up and shutdown.
        (&[(1.0, lost_peer), end], &[early_read], not_shown),
        (&[(41.0, no_quorum)], &[(40.0, signal)], "none"),
        (&[(41.0, no_quorum)], &[], "likely no_leader"),
    ];
    for (leader, follower, expected) in cases {
        let (leader, follower) = (etcd("a", leader), etcd("b", follower));
        assert_eq!(
            first(&[("a.log", &leader), ("b.log", &follower)]),
            expected,
            "{leader}{follower}"
        );
    }
}
