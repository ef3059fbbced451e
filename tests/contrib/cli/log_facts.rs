//! A report on logs has true counts, names a cause only if it passes the tests, and fits one screen.
//!
//! The inputs were written for this test, after the sources of etcd, PD, TiKV, TiDB and gRPC.

use std::fs;

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::program;
use crate::text::{flat, passage_with, rows_with};

/// A file with its name.
type File = (String, String);

fn file(name: &str, text: impl Into<String>) -> File {
    (name.to_owned(), text.into())
}

fn slow(files: &[File], options: &[&str]) -> String {
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in files {
        fs::write(directory.path().join(name), text).unwrap();
    }

    let output = program::succeed(program::command(&directory).args(["slow", "."]).args(options));
    String::from_utf8(output.stdout).unwrap()
}

/// Returns the text report without its line breaks and alignment.
fn words(files: &[File], options: &[&str]) -> String {
    flat(&slow(files, options))
}

fn report(files: &[File]) -> Value {
    serde_json::from_str(&slow(files, &["--json"])).unwrap()
}

/// Returns the rows of the first table, as `etcd reads: 5, 1 failed`.
fn operations(report: &Value) -> Vec<String> {
    let row = |row: &Value| {
        let [program, name] = ["program", "name"].map(|key| row[key].as_str().unwrap());
        format!("{program} {name}: {}, {} failed", row["count"], row["failed"])
    };
    report["slow_operations"].as_array().unwrap().iter().map(row).collect()
}

/// Returns each finding as `likely disk_sync`.
fn causes(report: &Value) -> Vec<String> {
    let cause = |finding: &Value| {
        ["confidence", "cause"].map(|key| finding[key].as_str().unwrap()).join(" ")
    };
    report["log_findings"].as_array().unwrap().iter().map(cause).collect()
}

/// Whether the report has findings, and none of them names a cause.
fn is_unexplained(report: &Value) -> bool {
    let findings = report["findings"].as_array().unwrap();
    !findings.is_empty() && findings.iter().all(|finding| finding["is_unexplained"] == true)
}

fn first_headline(report: &Value) -> &str {
    report["findings"][0]["headline"].as_str().unwrap()
}

/// Formats seconds after 06:00 as a time of day.
fn clock(at_s: f64) -> String {
    format!("{:02}:{:02}:{:09.6}", 6 + at_s as u64 / 3_600, at_s as u64 / 60 % 60, at_s % 60.0)
}

fn stamp(at_s: f64) -> String {
    format!("2025-08-19T{}Z", clock(at_s))
}

fn etcd(at_s: f64, message: &str, fields: &Value) -> String {
    let mut record = json!({"level": "warn", "ts": stamp(at_s), "caller": "etcdserver/server.go:1", "msg": message});
    record.as_object_mut().unwrap().extend(fields.as_object().cloned().unwrap());
    format!("{record}\n")
}

fn read(end_s: f64, took_s: f64) -> String {
    let fields = json!({"took": format!("{took_s}s"), "prefix": "read-only range ", "request": "key:\"/fern\" "});
    etcd(end_s, "apply request took too long", &fields)
}

fn fsync(end_s: f64, took_s: f64) -> String {
    etcd(end_s, "slow fdatasync", &json!({"took": format!("{took_s}s")}))
}

fn compaction(end_s: f64) -> String {
    let fields = json!({"compact-revision": end_s as u64 * 1_000, "took": "900ms"});
    etcd(end_s, "finished scheduled compaction", &fields)
}

fn bracketed(at_s: f64, rest: &str) -> String {
    format!("[2025/08/19 {} +00:00] {rest}\n", &clock(at_s)[..12])
}

fn pd_read(at_s: f64) -> String {
    let fields = r#"[took=230ms] [prefix="read-only range "] [request="key:\"health\" "]"#;
    bracketed(at_s, &format!(r#"[WARN] [util.go:170] ["apply request took too long"] {fields}"#))
}

fn slow_timestamps(count: u32) -> String {
    let line = r#"[WARN] [pd.go:273] ["get timestamp too slow"] ["cost time"=90ms]"#;
    (0..count).map(|second| bracketed(900.0 + f64::from(second), line)).collect()
}

#[test]
fn a_request_counts_once_and_fails_only_if_the_log_says_so() {
    let stats = |end_s: f64, start_s: f64, size: i64| {
        let fields = json!({
            "start time": stamp(start_s), "time spent": format!("{:.3}s", end_s - start_s), "response size": size,
            "response type": "/etcdserverpb.KV/Range", "request content": "key:\"/fern\" ",
        });
        etcd(end_s, "request stats", &fields)
    };

    // The second line of the first read is late, as on a stalled member.
    let log = [read(20.0, 9.0), stats(20.3, 11.0, 480), read(40.0, 2.0), stats(40.0, 38.0, 0)];
    assert_eq!(operations(&report(&[file("n1.log", log.concat())])), ["etcd reads: 2, 1 failed"]);
}

#[test]
fn a_wait_that_exceeds_its_statement_is_not_believed() {
    let statement = |wait_s| {
        let text = format!(
            "# Time: {}\n# Txn_start_ts: 7\n# Query_time: 0.5\n# Wait_TS: {wait_s}\nSELECT 1;\n",
            stamp(9.0)
        );
        causes(&report(&[file("slow.log", text)])).concat()
    };
    assert!(statement(0.49).ends_with("timestamp_oracle"));
    assert!(!statement(0.8).contains("timestamp_oracle"));
}

#[test]
fn each_log_under_a_heading_keeps_its_program_and_its_operations() {
    let tikv = bracketed(5.0, r#"[INFO] [lib.rs:91] ["Welcome to TiKV"]"#);
    let text = format!(
        "--- /srv/tidb-1/log/tidb.log ---\n{}--- /srv/tikv-1/log/tikv.log ---\n{tikv}--- /srv/pd-1/log/pd.log ---\n{}",
        slow_timestamps(30),
        pd_read(10.0)
    );
    let files = [file("all.txt", text)];

    let found = report(&files);
    assert_eq!(operations(&found), ["TiDB TSO requests: 30, 0 failed", "PD reads: 1, 0 failed"]);
    assert_eq!(causes(&found)[0], "likely timestamp_oracle");

    let text = slow(&files, &["-v"]);
    expect!["1 PD node, 1 TiDB node, 1 TiKV node   2025-08-19 06:00:09-06:00:10 UTC"]
        .assert_eq(text.lines().next().unwrap());

    let text = flat(&text);
    assert!(
        text.contains("PD > etcd") && !text.contains("etcdctl") && !text.contains("SSD"),
        "{text}"
    );
}

#[test]
fn a_warning_during_slow_requests_comes_first_and_keeps_to_the_period() {
    let warning = |at_s: u32, message| (at_s, etcd(f64::from(at_s), message, &json!({})));
    let mut lines: Vec<_> =
        (0..3_000).step_by(20).map(|at_s| warning(at_s, "the usual complaint")).collect();
    for at_s in (1_000..1_010).chain(2_000..2_004) {
        lines.push((at_s, read(f64::from(at_s), 0.35)));
    }
    lines.extend((1_002..1_005).map(|at_s| warning(at_s, "the volume was remounted")));
    lines.sort();
    let files = [file("n1.log", lines.into_iter().map(|(_, line)| line).collect::<String>())];

    let bursts = &report(&files)["bursts"];
    assert_eq!([&bursts[0]["requests"]["etcd"], &bursts[1]["requests"]["etcd"]], [10, 4]);

    let text = words(&files, &[]);
    assert!(text.find("the volume was remounted").unwrap() < text.find("complaint").unwrap());
    assert!(!words(&files, &["--since", &stamp(1_500.0), "-v"]).contains("remounted"));
}

#[test]
fn an_event_that_is_as_common_without_slow_requests_is_no_cause() {
    let once = compaction(600.0) + &read(600.0, 0.8);
    assert_eq!(causes(&report(&[file("n1.log", &*once)])), ["likely compaction"]);

    let before: String = [100.0, 200.0, 300.0].map(compaction).concat();
    let text = slow(&[file("n1.log", before + &once)], &["-v"]);
    assert!(!text.contains("cause[compaction]"), "{text}");
    expect!["note: compaction failed the contrast test: no request was slow at 3 of the 4 times that it was logged"].assert_eq(&passage_with(&text, "note: compaction"));
}

#[test]
fn a_guess_gets_one_metric_and_no_advice_to_buy_a_disk() {
    let log: String = [0.21, 0.37, 0.83]
        .iter()
        .zip(1..)
        .map(|(took_s, at)| read(f64::from(at), *took_s))
        .collect();
    let text = slow(&[file("n1.log", log)], &[]);
    assert_eq!(text.matches("etcd_disk_wal_fsync_duration_seconds").count(), 1, "{text}");
    assert!(!text.contains("cause[") && !text.contains("SSD"), "{text}");
    expect!["n1 was slow, and the log does not show why"].assert_eq(&lines_with(&text, "n1 was"));
}

#[test]
fn an_unrelated_request_removes_no_finding_in_events() {
    let fsyncs: String = [10.0, 30.0, 50.0, 70.0].map(|at_s| fsync(at_s, 2.5)).concat();
    let foreign = etcd(
        20.0,
        "request sent was ignored by remote peer due to cluster ID mismatch",
        &json!({}),
    );

    for (events, cause) in [(fsyncs, "disk_sync"), (foreign, "foreign_member")] {
        let alone = causes(&report(&[file("n1.log", &*events)]));
        assert!(alone[0].ends_with(cause), "{alone:?}");

        // The finding on a request that ends just after an fsync cites that as nearby.
        for end_s in [72.0, 900.0] {
            let found = causes(&report(&[file("n1.log", events.clone() + &read(end_s, 0.12))]));
            assert_eq!(found[0], alone[0], "{end_s}: {found:?}");
        }
    }
}

#[test]
fn the_end_of_a_long_error_is_quoted() {
    let error =
        format!("NetworkError: {}No route to host (os error 113)", "request failed: ".repeat(20));
    let line = |at_s| {
        let message = format!("error replication to target=2 error={error}");
        format!("{}  WARN openraft::replication: {message}\n", stamp(at_s))
    };

    let text = slow(&[file("kv1.log", [1.0, 2.0, 3.0].map(line).concat())], &[]);
    assert!(flat(&text).contains("No route to host (os error 113)"), "{text}");
    expect!["an RPC from kv1 to node 2 failed 3 times"].assert_eq(&lines_with(&text, "kv1 to"));
}

#[test]
fn an_error_is_counted_although_the_slowest_request_succeeded() {
    let fields = json!({"took": "200ms", "prefix": "read-only range ", "request": "key:\"/fern\" ", "error": "context canceled"});
    let failed = |end_s| etcd(end_s, "apply request took too long", &fields);

    let text = slow(&[file("n1.log", failed(5.0) + &failed(9.0) + &read(20.0, 3.0))], &[]);
    assert_eq!(rows_with(&text, "etcd  context"), "2 etcd context canceled");
}

#[test]
fn the_apply_of_a_write_is_not_called_a_read() {
    let fields =
        json!({"took": "400ms", "prefix": "", "request": "header:<ID:1 > put:<key:\"/fern\" >"});
    let text = words(&[file("n1.log", etcd(5.0, "apply request took too long", &fields))], &["-v"]);
    assert!(text.contains("apply on n1"), "{text}");
    assert!(!text.contains("engine read") && !text.contains("these reads"), "{text}");
}

#[test]
fn a_slow_lease_revocation_is_cited_and_no_cause() {
    let apply = |end_s, request| {
        etcd(
            end_s,
            "apply request took too long",
            &json!({"took": "4s", "prefix": "", "request": request}),
        )
    };
    let log = apply(30.0, "header:<ID:1 > lease_revoke:<id:77>") + &read(30.001, 3.5);
    let files = [file("n1.log", log)];
    let found = report(&files);
    assert!(is_unexplained(&found), "{found:#}");
    expect![[
        r#"--> ./n1.log:1 06:00:30.000: lease revocation, 4.00 s "apply request took too long""#
    ]]
    .assert_eq(&passage_with(&slow(&files, &["-v"]), "revocation"));
}

#[test]
fn rejected_writes_outrank_a_few_slow_reads() {
    let full = |second| {
        etcd(f64::from(second), "message exceeded backend quota; raising alarm", &json!({}))
    };
    let log = fsync(5.0, 1.5) + &read(5.0, 1.4) + &(100..140).map(full).collect::<String>();
    assert_eq!(
        causes(&report(&[file("n1.log", log)])),
        ["confirmed out_of_space", "likely disk_sync"]
    );
}

#[test]
fn routine_work_and_a_gap_without_failures_are_no_findings() {
    let tikv = [
        (
            300.0,
            r#"[INFO] [raft.rs:9] ["[term 8] received MsgTimeoutNow from 2 and starts an election"] [region_id=70]"#,
        ),
        (300.0, r#"[INFO] [raft.rs:9] ["starting a new election"] [term=8] [region_id=70]"#),
        (
            400.0,
            r#"[INFO] [endpoint.rs:9] ["the max gap of follower safe-ts is large"] [gap=41000ms] [region_id=55]"#,
        ),
    ];
    let pd = [
        (1.0, r#"[INFO] [versioninfo.go:98] ["Welcome to Placement Driver (PD)"]"#),
        (500.0, r#"[INFO] [main.go:292] ["got signal to exit"] [signal=terminated]"#),
        (
            505.0,
            r#"[INFO] [zap_raft.go:77] ["3e9f stepped down to follower since quorum is not active"]"#,
        ),
    ];
    let log = |lines: [(f64, &str); 3]| lines.map(|(at_s, rest)| bracketed(at_s, rest)).concat();

    let text = words(&[file("tikv.log", log(tikv)), file("pd.log", log(pd))], &[]);
    for expected in ["no findings", "41.0 s behind"] {
        assert!(text.contains(expected), "no {expected:?} in {text}");
    }
}

#[test]
fn a_message_of_several_lines_has_the_time_of_its_first() {
    let refused = "W0819 06:00:11.000000 1 logging.go:59] grpc: failed to connect to {\n  \"Addr\": \"10.0.0.8:2379\"\n\
                   }. Err: Error while dialing dial tcp 10.0.0.8:2379: connect: connection refused\n";
    let trace = "I0819 06:00:20.000000 1 trace.go:236] Trace[6]: \"Get\" url:/api/v1/nodes/oak,verb:GET \
                 (19-Aug-2025 06:00:10.000) (total time: 10000ms):\nTrace[6]: [10s] [10s] END\n";
    let text = words(&[file("kube-apiserver.log", refused.to_owned() + trace)], &[]);
    assert!(
        text.contains("cause[store_unreachable]") && text.contains("connection refused"),
        "{text}"
    );
}

#[test]
fn a_journal_in_any_language_keeps_its_hosts() {
    for month in ["Aug", "août", "sie", " 8月"] {
        let lines = [("ash", compaction(1.0)), ("elm", fsync(9.0, 1.5)), ("elm", read(9.0, 1.4))];
        let journal =
            lines.map(|(host, line)| format!("{month} 19 06:00:09 {host} etcd[640]: {line}"));
        let found = report(&[file("journal.txt", journal.concat())]);

        let nodes = found["nodes"].as_array().unwrap().iter();
        assert_eq!(Vec::from_iter(nodes.map(|node| &node["name"])), ["ash", "elm"], "{month}");
        assert_eq!(
            operations(&found),
            ["etcd reads: 1, 0 failed", "etcd fsyncs: 1, 0 failed"],
            "{month}"
        );
        assert_eq!(causes(&found), ["likely disk_sync"], "{month}");
        assert_eq!(found["findings"][0]["at_fault"], json!([{"kind": "node", "name": "elm"}]));
    }
}

#[test]
fn only_the_logs_of_known_programs_are_nodes() {
    let access = |second| {
        let record = json!({"time": stamp(second), "path": "/v2/", "method": "GET", "status": 200, "latency": "1.2s"});
        format!("{} stderr F {record}\n", stamp(second))
    };
    let files = [
        file("ps.txt", "UID PID CMD\nroot 812 /bin/k8s-dqlite --listen=unix:///run/kine.sock\n"),
        file("registry.log", [1.0, 2.0, 3.0].map(access).concat()),
        file(
            "crdb.log",
            "I250819 06:00:01.000000 1 gossip/gossip.go:1406 ⋮ [n1] 1  node has connected\n",
        ),
    ];
    let text = words(&files, &[]);
    assert!(text.starts_with("1 CockroachDB node 2025") && !text.contains("GET"), "{text}");
}

/// Returns lines that have nothing to do with the incident between 1,000 s and 1,020 s.
fn noise(random: &mut SmallRng) -> Vec<(f64, String)> {
    let mut lines = Vec::new();
    for kind in 0..random.random_range(1..60) {
        let word = |random: &mut SmallRng| {
            (0..6).map(|_| random.random_range('a'..='z')).collect::<String>()
        };
        let message =
            format!("{} could not update the {} of {}", word(random), word(random), word(random));
        let (first_s, every_s) =
            (random.random_range(0.0..900.0), random.random_range(30.0..900.0));
        let times_s =
            (0..).map(|n| first_s + f64::from(n) * every_s).take_while(|at_s| *at_s < 3_000.0);

        lines.extend(times_s.map(|at_s| match kind {
            0 => (at_s, compaction(at_s)),
            1 => (
                at_s,
                etcd(at_s, "prober detected unhealthy status", &json!({"remote-peer-id": "c3"})),
            ),
            _ => (at_s, etcd(at_s, &message, &json!({"level": "error"}))),
        }));
    }
    lines
}

/// Returns logs of other programs, some with slow operations of their own.
fn unrelated_sources(random: &mut SmallRng) -> Vec<File> {
    let client =
        "I0819 06:30:00.000000 1 request.go:9] Waited for 1.1s due to client-side throttling\n";
    let mut files = vec![
        file("tidb.log", slow_timestamps(random.random_range(1..40))),
        file("pd.log", pd_read(2_500.0)),
        file("app.log", "2025-08-19T06:16:45Z [ERROR] the cart is empty\n"),
    ];
    files.retain(|_| random.random());
    files.extend(
        (0..random.random_range(0..20)).map(|n| file(&format!("operator-{n}.log"), client)),
    );
    files
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn noise_removes_no_fact_changes_no_cause_and_keeps_the_length_long_test() {
    let times_s = (0..5).map(|n| 1_000.0 + f64::from(n) * 4.0);
    let incident: Vec<_> =
        times_s.map(|at_s| (at_s, fsync(at_s, 1.9) + &read(at_s, 1.73))).collect();
    let log = |mut lines: Vec<(f64, String)>| {
        lines.sort_by(|one, other| one.0.total_cmp(&other.0));
        file("n1.log", lines.into_iter().map(|(_, line)| line).collect::<String>())
    };
    let alone = report(&[log(incident.clone())]);
    assert_eq!(causes(&alone), ["confirmed disk_sync"]);

    for seed in 0..12 {
        let mut random = SmallRng::seed_from_u64(seed);
        let mut files = unrelated_sources(&mut random);
        files.push(log([incident.clone(), noise(&mut random)].concat()));

        let found = report(&files);
        assert!(
            operations(&alone).iter().all(|row| operations(&found).contains(row)),
            "seed {seed}"
        );
        assert_eq!(causes(&found)[0], "confirmed disk_sync", "seed {seed}");

        let text = slow(&files, &[]);
        assert!(
            text.lines().count() <= 50 && text.contains("cause[disk_sync]"),
            "seed {seed}:\n{text}"
        );
    }
}

/// Returns an API server's trace with one step. Its times are seconds after 06:00.
fn api_trace(id: u32, header: &str, step: &str, (start_s, end_s): (f64, f64)) -> String {
    let (start, end, took_ms) = (clock(start_s), clock(end_s), ((end_s - start_s) * 1e3).round());
    format!(
        "I0819 {end}       1 trace.go:205] Trace[{id}]: {header} (19-Aug-2025 {}) (total time: {took_ms}ms):\n\
         Trace[{id}]: ---{step} {took_ms}ms ({})\n\
         Trace[{id}]: [{took_ms}ms] [{took_ms}ms] END\n",
        &start[..12],
        &end[..12],
    )
}

#[test]
fn a_storage_call_counts_with_the_request_that_made_it() {
    let call = |id, step, period| {
        api_trace(id, r#""GuaranteedUpdate etcd3" type:*core.Pod"#, step, period)
    };
    let update = r#""Update" url:/api/v1/namespaces/a/pods/b,user-agent:kubelet"#;
    let log = [
        call(1, r#""Transaction committed""#, (10.1, 12.0)),
        api_trace(2, update, r#""Object stored in database""#, (10.0, 12.0)),
        // Background work has no request.
        call(3, r#""Txn call failed" err:context canceled"#, (20.0, 22.0)),
    ];

    let report = report(&[file("kube-apiserver.log", log.concat())]);
    assert_eq!(operations(&report), ["kube-apiserver writes: 2, 1 failed"]);
}

#[test]
fn a_liveness_heartbeat_fails_with_its_error() {
    let line = |at_s, error| {
        let origin = "41 kv/kvserver/liveness/liveness.go:748 ⋮ [n1,liveness-hb] 7";
        format!("W250819 {} {origin}  slow heartbeat took 4.5s; err={error}\n", clock(at_s))
    };
    let log = line(10.0, "‹<nil>›") + &line(20.0, "context deadline exceeded");
    let report = report(&[file("cockroach.log", log)]);
    assert_eq!(operations(&report), ["CockroachDB writes: 2, 1 failed"]);
}

#[test]
fn a_read_of_the_empty_key_counts_once() {
    let warning = json!({"took": "150ms", "prefix": "read-only range ", "request": "limit:1 keys_only:true "});
    let trace = json!({
        "detail": "{range_begin:; range_end:; response_count:0; }", "duration": "260ms",
        "start": stamp(10.0), "end": stamp(10.26),
        "steps": ["trace[1] 'range keys from in-memory index tree'  (duration: 150ms)"],
    });
    let log = etcd(10.15, "apply request took too long", &warning)
        + &etcd(10.26, "trace[1] range", &trace);
    assert_eq!(operations(&report(&[file("n1.log", log)])), ["etcd reads: 1, 0 failed"]);
}

#[test]
fn the_same_leader_in_the_same_term_is_no_election() {
    let raft = |at_s, text: &str| {
        etcd(at_s, &format!("raft.node: aa11 {text} bb22 at term 4"), &json!({}))
    };
    let log = [raft(10.0, "lost leader"), raft(11.5, "elected leader"), read(11.6, 2.0)];
    expect!["n1 missed its leader's heartbeats for 1.50 s without an election, and the log does not show why"].assert_eq(first_headline(&report(&[file("n1.log", log.concat())])));
}

/// Returns a line about something that took a tenth of a 5 s read or less.
fn short_event(random: &mut SmallRng, at_s: f64) -> String {
    let took = format!("{}ms", random.random_range(1..500));
    let apply = |request| {
        let fields = json!({"took": took, "prefix": "", "request": request});
        etcd(at_s, "apply request took too long", &fields)
    };

    match random.random_range(0..6) {
        0 => etcd(at_s, "slow fdatasync", &json!({"took": took})),
        1 => etcd(at_s, "finished scheduled compaction", &json!({"took": took})),
        2 => etcd(at_s, "finished defragmenting directory", &json!({"took": took})),
        3 => etcd(
            at_s,
            "leader failed to send out heartbeat on time",
            &json!({"exceeded-duration": took}),
        ),
        4 => apply("header:<ID:1 > authenticate:<name:\"root\" >"),
        _ => apply("header:<ID:1 > lease_revoke:<id:77>"),
    }
}

#[test]
fn short_events_remove_no_finding_and_explain_no_long_request() {
    let times_s = |first_s: f64| (0..4).map(move |n| first_s + f64::from(n) * 6.0);
    let defragmentation =
        |at_s| etcd(at_s, "finished defragmenting directory", &json!({"took": "3s"}));
    let mut incidents: Vec<(f64, String)> = Vec::new();
    incidents.extend(times_s(1_000.0).map(|at_s| (at_s, fsync(at_s, 1.9) + &read(at_s, 1.73))));
    incidents.extend(times_s(1_500.0).map(|at_s| (at_s, defragmentation(at_s) + &read(at_s, 2.8))));
    incidents.extend(times_s(2_000.0).map(|at_s| (at_s, read(at_s, 5.0))));

    // The label of each finding whose slowest request is one of those reads.
    let labels = |mut lines: Vec<(f64, String)>| {
        lines.sort_by(|one, other| one.0.total_cmp(&other.0));
        let log: String = lines.into_iter().map(|(_, line)| line).collect();
        let found = slow(&[file("n1.log", log)], &["--json", "--top", "20"]);
        let found: Value = serde_json::from_str(&found).unwrap();
        let findings = found["findings"].as_array().unwrap();

        ["1.73 s", "2.80 s", "5.00 s"].map(|took| {
            let took = format!("took {took}");
            let finding = findings.iter().find(|it| it["evidence"].to_string().contains(&took))?;
            let label = finding["label"].as_str().unwrap();
            assert_eq!(finding["is_unexplained"] == true, label == "unknown", "{finding:#}");
            Some(label.to_owned())
        })
    };
    let alone = labels(incidents.clone());
    assert_eq!(
        alone,
        ["disk_sync", "defragmentation", "unknown"].map(|label| Some(label.to_owned()))
    );

    for seed in 0..12 {
        let mut random = SmallRng::seed_from_u64(seed);
        let mut lines = [incidents.clone(), noise(&mut random)].concat();

        // Two during each long read, and some at any other time.
        let mut at_s: Vec<f64> = times_s(2_000.0).chain(times_s(2_000.0)).collect();
        at_s.extend(times_s(random.random_range(10.0..900.0)));
        for end_s in at_s {
            let at_s = end_s - random.random_range(0.0..4.0);
            lines.push((at_s, short_event(&mut random, at_s)));
        }
        assert_eq!(labels(lines), alone, "seed {seed}");
    }
}

fn raft(at_s: f64, message: &str) -> String {
    etcd(at_s, message, &json!({}))
}

fn campaigns(id: &str, first_s: f64) -> String {
    let line = |n| {
        raft(first_s + f64::from(n) * 2.0, &format!("{id} is starting a new election at term 4"))
    };
    (0..40).map(line).collect()
}

#[test]
fn elections_without_a_winner_are_a_finding_without_a_slow_request() {
    let found = report(&[file("n1.log", campaigns("aa11", 100.0))]);
    assert_eq!(causes(&found), ["likely no_leader"]);
}

#[test]
fn a_follower_that_is_cut_off_is_no_cluster_without_a_leader() {
    let elected = |id| raft(1.0, &format!("raft.node: {id} elected leader bb22 at term 4"));
    let lost = |id| raft(100.0, &format!("raft.node: {id} lost leader bb22 at term 4"));
    let inactive = etcd(103.0, "peer became inactive", &json!({"peer-id": "bb22"}));
    let follower =
        [elected("aa11"), lost("aa11"), inactive, campaigns("aa11", 104.0), read(190.0, 5.0)];
    let cluster = |third: &str| {
        causes(&report(&[
            file("n1.log", follower.concat()),
            file("n2.log", elected("bb22") + &compaction(900.0)),
            file("n3.log", elected("cc33") + third + &compaction(900.0)),
        ]))
    };

    assert_eq!(cluster(""), ["likely quorum_network"]);
    assert_eq!(cluster(&lost("cc33")), ["likely no_leader"]);
}

#[test]
fn a_member_that_joins_has_no_clock_skew() {
    let elected = |at_s, id| raft(at_s, &format!("raft.node: {id} elected leader bb22 at term 4"));
    let old = file("n1.log", elected(10.0, "aa11") + &read(700.0, 0.3));
    let joined = raft(598.9, "starting etcd server") + &elected(599.0, "dd44");

    assert!(!words(&[old.clone(), file("n4.log", joined)], &[]).contains("clock skew"));
    assert!(words(&[old, file("n4.log", elected(599.0, "dd44"))], &[]).contains("clock skew"));
}

#[test]
fn a_trace_that_a_stall_delayed_is_the_same_read() {
    let step = "trace[7] 'range keys from bolt db'  (duration: 290ms)";
    let fields = json!({"detail": "{range_begin:/fern; range_end:; }", "duration": "1.6s", "end": stamp(11.1), "steps": [step]});
    let log = read(10.0, 0.3) + &etcd(11.2, "trace[7] range", &fields);
    assert_eq!(operations(&report(&[file("n1.log", log)])), ["etcd reads: 1, 0 failed"]);
}

#[test]
fn the_response_count_is_the_number_of_keys_unless_the_read_had_a_limit() {
    for (request, headline) in [
        ("key:\"/a\" ", expect!["large range read: 2500 keys, 3.0 MB"]),
        ("key:\"/a\" limit:500 ", expect!["large range read: 3.0 MB"]),
    ] {
        let fields = json!({"time spent": "400ms", "response type": "/etcdserverpb.KV/Range",
            "response count": 2500, "response size": 3_000_000, "request content": request});
        let found = report(&[file("n1.log", etcd(5.0, "request stats", &fields))]);
        headline.assert_eq(first_headline(&found));
    }
}

#[test]
fn each_operation_belongs_to_the_program_that_logged_it() {
    let sql = "time=\"2025-08-19T06:00:09Z\" level=info msg=\"Slow SQL: DELETE FROM kine\" duration=4.1s started=\"x\"\n";
    assert!(words(&[file("k3s.log", sql)], &[]).contains("1 slow write"));

    let pd = "2025/08/19 06:00:03.120 log.go:82: [warning] etcdserver: [apply entries took too long [400ms for 1 entries]]\n\
              2025/08/19 06:03:00.000 etcd_kv.go:119: [warning] kv gets too slow: key /pd/1/config cost 1.5s err <nil>\n";
    let found = operations(&report(&[file("pd.log", pd)]));
    assert_eq!(found, ["PD applies: 1, 0 failed", "PD calls to its etcd: 1, 0 failed"]);

    // k3s runs a kubelet and etcd in one process.
    let list = "I0819 06:00:23.000000 1 trace.go:205] Trace[9]: \"Reflector ListAndWatch\" name:factory.go:134 \
                (19-Aug-2025 06:00:13.000) (total time: 10000ms):\nTrace[9]: [10s] [10s] END\n";
    let found = operations(&report(&[file("k3s.log", read(5.0, 0.3) + list)]));
    assert_eq!(
        found,
        ["etcd reads: 1, 0 failed", "Kubernetes client other traced operations: 1, 0 failed"]
    );
}

#[test]
fn a_peer_with_a_newer_term_is_a_leader_change() {
    let log = "2025-08-19T06:00:03.000Z [ERROR] storage.raft: failed to heartbeat to: peer=c:8201 error=\"connection refused\"\n\
               2025-08-19T06:00:28.000Z [ERROR] storage.raft: peer has newer term, stopping replication: peer=\"{Voter c c:8201}\"\n";
    assert_eq!(causes(&report(&[file("a.log", log)])), ["likely leader_change"]);
}

#[test]
fn a_retry_is_not_late_just_because_its_read_began_in_an_earlier_round() {
    let retry = raft(11.9, "waiting for ReadIndex response took too long, retrying");
    let fields = json!({"took": "2s", "prefix": "read-only range ", "request": "key:\"/fern\" ", "error": "context deadline exceeded"});
    let log = retry + &etcd(11.95, "apply request took too long", &fields);
    assert_eq!(causes(&report(&[file("n1.log", log)])), ["possible unknown"]);
}
