//! Findings in the logs, metrics and traces of whole clusters: hashicorp/raft, the Rust libraries and etcd.
//!
//! The lines were written for this test, in the formats of Vault 2.0, Nomad 1.11, raft-rs 0.7, openraft
//! 0.10 and etcd 3.7.

use std::ops::Range;

use expect_test::{Expect, expect};
use raftlens_analysis::Options;
use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_analysis::internal::detect::Totals;
use raftlens_analysis::internal::results::LogReport;
use raftlens_formats::internal::format;
use raftlens_logs::readers::{Deduplicator, moment_ns, name_file};
use raftlens_logs::rules::cluster::Logs;
use raftlens_logs::rules::merge::MergeLogReportExt as _;
use serde_json::json;

/// Messages, each at some second.
type Lines<'a> = &'a [(f64, &'a str)];
type Files = Vec<(&'static str, String)>;

fn explain_with(files: &Files, threshold_ms: Option<u64>, period: Option<Range<u64>>) -> Totals {
    let threshold_ns = threshold_ms.map(|ms| ms * 1_000_000);
    let mut options = Options::embedded();
    options.threshold_ns = threshold_ns;
    let mut pipeline = Pipeline::new(&options);
    period
        .into_iter()
        .for_each(|seconds| pipeline.set_period(ns(seconds.start as f64)..ns(seconds.end as f64)));
    let mut deduplicator = Deduplicator::default();
    for (input, (name, text)) in files.iter().enumerate() {
        let mut traces = format::read(text.as_bytes()).unwrap().traces;
        name_file(&mut traces, name);
        deduplicator.filter(input, &mut traces);
        pipeline.add(traces);
    }
    pipeline.add(deduplicator.finish());
    pipeline.finish()
}

fn report_of(explained: &Totals) -> LogReport {
    LogReport::new(Logs::of(&explained.reads.logs), Logs::of(&explained.writes.logs))
}

fn report(files: &Files) -> LogReport {
    report_of(&explain_with(files, None, None))
}

/// Returns each finding as `CAUSE: SUMMARY`.
fn headlines(report: &LogReport) -> Vec<String> {
    let diagnoses = report.findings.iter().map(|finding| &finding.diagnosis);
    diagnoses.map(|found| format!("{}: {}", found.cause.as_str(), found.summary)).collect()
}

/// Returns the cause of each finding, and the members at fault.
fn blamed(report: &LogReport) -> Vec<String> {
    let diagnoses = report.findings.iter().map(|finding| &finding.diagnosis);
    diagnoses
        .map(|found| format!("{}: {}", found.cause.as_str(), found.members.join(", ")))
        .collect()
}

fn time(seconds: f64) -> String {
    format!("2026-05-04T09:{:02}:{:06.3}Z", seconds as u64 / 60, seconds % 60.0)
}

fn ns(seconds: f64) -> u64 {
    moment_ns(&time(seconds)).unwrap()
}

/// Returns an hclog text log of messages, each at some second.
fn log(lines: &[(f64, &str)]) -> String {
    lines.iter().map(|(at, text)| format!("{} [INFO]  storage.raft: {text}\n", time(*at))).collect()
}

const TIMEOUT: &str = "heartbeat timeout reached, starting election: last-leader-addr=10.0.0.1:8201 last-leader-id=id-a";
const STEP_DOWN: &str = "failed to contact quorum of nodes, stepping down";
const C_LEADS: &str = r#"entering leader state: leader="Node at 10.0.0.3:8201 [Leader]""#;

/// Returns the logs of a cluster that `a` starts and the others join, followed by further lines.
fn cluster(more: [&[(f64, &str)]; 3]) -> Files {
    let start = |number: usize, at: f64| {
        let follows = format!(
            r#"entering follower state: follower="Node at 10.0.0.{number}:8201 [Follower]" leader-address= leader-id="#
        );
        log(&[(at, "initial configuration: index=1 servers=[]"), (at, &follows)])
    };
    let leads = log(&[
        (6.0, "heartbeat timeout reached, starting election: last-leader-addr= last-leader-id="),
        (6.1, r#"entering leader state: leader="Node at 10.0.0.1:8201 [Leader]""#),
        (
            20.0,
            "updating configuration: command=AddNonvoter server-id=id-b server-addr=10.0.0.2:8201",
        ),
        (20.1, r#"failed to appendEntries to: peer="{Nonvoter id-b 10.0.0.2:8201}" error=EOF"#),
        (20.2, "failed to heartbeat to: peer=10.0.0.2:8201 backoff time=10ms error=EOF"),
        (21.9, "failed to heartbeat to: peer=10.0.0.2:8201 backoff time=20ms error=EOF"),
    ]);
    vec![
        ("a.log", start(1, 0.0) + &leads + &log(more[0])),
        ("b.log", start(2, 22.0) + &log(more[1])),
        ("c.log", start(3, 22.0) + &log(more[2])),
    ]
}

/// Adds two dumps of `a`, between which its timers have these means in milliseconds.
fn with_metrics(mut files: Files, samples: u64, [disk_ms, link_ms]: [u64; 2]) -> Files {
    for (name, samples) in [("a-after.txt", samples), ("a-before.txt", 0)] {
        let timer = |name: &str, labels: &str, ms: u64| {
            let (sum, count) = (200 + samples * ms, 100 + samples);
            format!(
                "vault_raft_{name}_sum{labels} {sum}\nvault_raft_{name}_count{labels} {count}\n"
            )
        };
        files.insert(
            0,
            (
                name,
                timer("leader_dispatchLog", "", disk_ms)
                    + &timer("replication_heartbeat", r#"{peer_id="id-b"}"#, link_ms),
            ),
        );
    }
    files
}

fn request(took_ms: u64, status: u32) -> String {
    format!(
        "completed_request: start_time=x duration={took_ms}ms client_address=10.0.0.9:4000 status_code={status} request_path=/v1/kv/k request_method=PUT"
    )
}

#[test]
fn a_healthy_cluster_has_no_finding_and_reports_the_limits_of_its_logs() {
    let report = report(&cluster([&[]; 3]));
    assert_eq!(headlines(&report), [""; 0]);
    assert!(
        report.limits[0].contains("log_level") && report.limits[1].contains("format=prometheus")
    );
}

#[test]
fn a_lost_leader_is_dead_paused_or_partitioned_by_its_own_log() {
    let contact = "failed to contact: server-id=id-b time=2.5s";
    let cases: [(&[(f64, &str)], &str); 4] = [
        (&[], "leader_change: the leader, a, went down, and c was elected"),
        (&[(113.0, STEP_DOWN)], "runtime_stall: the leader, a, stalled, and c was elected"),
        (
            &[(102.5, contact), (102.5, STEP_DOWN)],
            "quorum_network: the leader, a, was partitioned from its followers, and c was elected",
        ),
        (
            &[(115.0, "initial configuration: index=9 servers=[]")],
            "leader_change: the leader, a, restarted, and c was elected",
        ),
    ];
    for (own, expected) in cases {
        let files = cluster([own, &[(107.0, TIMEOUT)], &[(108.0, TIMEOUT), (108.1, C_LEADS)]]);
        assert_eq!(headlines(&report(&files)), [expected]);
        assert_eq!(report_of(&explain_with(&files, None, Some(200..300))).findings, []);
    }
}

#[test]
fn the_silence_of_a_follower_is_stated_without_a_cause() {
    let timeout = r#"failed to heartbeat to: peer=10.0.0.2:8201 error="context deadline exceeded""#;
    let lines = [
        (102.5, "failed to contact: server-id=id-b time=2.5s"),
        (110.2, timeout),
        (120.7, timeout),
        (122.0, timeout),
        (123.0, r#"pipelining replication: peer="{Voter id-b 10.0.0.2:8201}""#),
    ];
    for leader in [&lines[..4], &lines] {
        let found = headlines(&report(&cluster([leader, &[], &[]])));
        expect!["unknown: b did not respond for 22.0 s"].assert_eq(&found.join("\n"));
    }
}

#[test]
fn a_follower_has_one_name_and_its_own_log_gives_the_cause() {
    let silent = [
        (102.5, "failed to contact: server-id=id-b time=2.5s"),
        (110.0, r#"failed to heartbeat to: peer=10.0.0.2:8201 error="i/o timeout""#),
    ];
    let closed = [
        (100.1, r#"failed to appendEntries to: peer="{Voter id-b 10.0.0.2:8201}" error=EOF"#),
        silent[0],
    ];
    for (leader, follower, expected) in [
        (closed, None, "quorum_voter: b"),
        (silent, Some(106.0), "quorum_network: b"),
        (silent, Some(113.0), "runtime_stall: b"),
    ] {
        let follower = follower.map(|at| (at, TIMEOUT));
        assert_eq!(blamed(&report(&cluster([&leader, follower.as_slice(), &[]]))), [expected]);
    }
}

#[test]
fn timers_separate_a_slow_disk_from_a_slow_link() {
    for (samples, means_ms, expected) in [
        (50, [120, 3], expect!["disk_sync: slow disk on a"]),
        (
            50,
            [2, 140],
            expect![
                "quorum_network: network delay on the links of a and b: heartbeat 2.00 ms -> 140 ms"
            ],
        ),
        (50, [30, 20], expect![""]),
        (2, [900, 900], expect![""]),
    ] {
        let found = headlines(&report(&with_metrics(cluster([&[]; 3]), samples, means_ms)));
        expected.assert_eq(&found.join("\n"));
    }
}

#[test]
fn a_finding_of_the_report_names_the_member_at_fault() {
    let files = with_metrics(cluster([&[(100.0, &request(900, 204))], &[], &[]]), 50, [2, 140]);
    let findings = explain_with(&files, None, None).report().findings;
    let [finding] = &findings[..] else { panic!("{findings:?}") };
    assert_eq!(
        (finding.label, &*finding.component.service, finding.impact.affected),
        ("quorum_network", "b", 1)
    );
    assert!(
        finding.evidence[0].starts_with("a.log:") && finding.evidence[1].contains("heartbeat to b")
    );
    assert_eq!(finding.examples.len(), 1);
}

#[test]
fn a_forwarded_request_counts_once_and_joins_the_metrics() {
    let (active, standby) = (
        [(100.0, &*request(900, 204))],
        [(100.002, &*request(905, 204)), (101.0, &*request(1, 500))],
    );
    let report = report(&with_metrics(cluster([&active, &standby, &[]]), 50, [120, 3]));
    let [finding] = &report.findings[..] else { panic!("{:?}", headlines(&report)) };
    assert_eq!((finding.count, report.failed), (1, 1));
    let files: Vec<&str> = finding.diagnosis.evidence.iter().map(|line| &*line.node.file).collect();
    assert!(files[0] == "b.log" && files[1].ends_with(".txt"), "{files:?}");
}

#[test]
fn a_slightly_slow_request_has_a_cause_only_with_a_threshold() {
    let files = cluster([&[(100.0, &request(180, 204))], &[], &[]]);
    assert_eq!((report(&files).findings.len(), report(&files).ordinary.count()), (0, 1));
    let findings =
        |threshold_ms| report_of(&explain_with(&files, Some(threshold_ms), None)).findings.len();
    assert_eq!((findings(150), findings(200)), (1, 0));
}

#[test]
fn json_logs_give_the_same_findings() {
    let record = |at, message: &str, mut fields: serde_json::Value| {
        for (key, value) in [
            ("@level", "error"),
            ("@message", message),
            ("@module", "nomad.raft"),
            ("@timestamp", &time(at)),
        ] {
            fields[key] = value.into();
        }
        format!("{fields}\n")
    };
    let peer = json!({"Suffrage": 0, "ID": "11111111-2222-3333-4444-555555555555", "Address": "10.0.0.2:4647"});
    let leader = [
        record(100.0, "failed to appendEntries to", json!({"error": "EOF", "peer": peer})),
        record(
            102.0,
            "failed to contact",
            json!({"server-id": peer["ID"], "time": 2_000_000_000_u64}),
        ),
        record(103.0, "disk is on fire", json!({})),
    ];
    let follower = [
        record(1.0, "initial configuration", json!({"index": 0})),
        record(
            1.0,
            "Advertise Addrs: HTTP: 10.0.0.2:4646; RPC: 10.0.0.2:4647; Serf: 10.0.0.2:4648",
            json!({}),
        ),
    ];
    let report = report(&vec![("x.log", leader.concat()), ("y.log", follower.concat())]);
    assert_eq!(blamed(&report)[0], "quorum_voter: y");
    assert!(
        report.warnings[0].is_error && report.warnings[0].template.ends_with("disk is on fire")
    );
}

#[test]
fn a_member_that_cannot_catch_up_is_named() {
    let installed = "Installed remote snapshot";
    let cases: [(Lines<'_>, Expect); 7] = [
        (
            &[(1.0, r#"failed to send snapshot to: peer="{Voter west 10.0.0.2:8201}" error=EOF"#)],
            expect!["snapshot_install: west cannot catch up: s failed once to send it a snapshot"],
        ),
        (
            &[(1.0, "raft: InstallSnapshot to {Voter 10.0.0.2:8300 10.0.0.2:8300} rejected")],
            expect![
                "snapshot_install: 10.0.0.2:8300 cannot catch up: it rejected a snapshot from s once"
            ],
        ),
        (
            &[(1.0, installed), (90.0, installed), (200.0, installed)],
            expect!["snapshot_install: s cannot catch up: it installed 3 snapshots in 199 s"],
        ),
        (
            &[(1.0, r#"failed to get log: index=4 error="log not found""#), (9.0, installed)],
            expect![""],
        ),
        (
            &[(1.0, "timeout waiting for Raft index required by eval: index=77 timeout=5s")],
            expect![
                "apply_lag_replica: s is behind: it had not applied index 77, and waiting timed out once"
            ],
        ),
        (
            &[(1.0, "compacting logs: from=1 to=9"), (41.0, "snapshot complete up to: index=9")],
            expect!["compaction: s took 40.0 s to delete old Raft log entries after a snapshot"],
        ),
        (
            &[(1.0, "compacting logs: from=1 to=9"), (2.0, "snapshot complete up to: index=9")],
            expect![""],
        ),
    ];
    for (lines, expected) in cases {
        let found = headlines(&report(&vec![("s.log", log(lines))]));
        expected.assert_eq(&found.join("\n"));
    }
}

#[test]
fn the_logs_of_the_rust_libraries_are_read() {
    let line = |at, text: &str| format!("{} {text}\n", time(at));
    let campaign = |term: u32| {
        line(
            f64::from(term * 2),
            &format!("INFO starting a new election, term: {term}, raft_id: 3"),
        )
    };
    let won = line(9.0, "INFO became leader at term 2, term: 2, raft_id: 3");
    let timeouts = [1.0, 2.0, 3.0].map(|at| {
        line(
            at,
            "WARN openraft::replication: RPCError err=timeout after 50ms when AppendEntries 1->2",
        )
    });
    for (text, store, expected) in [
        (
            [4, 5, 6, 7].map(campaign).concat(),
            "raft-rs",
            expect![
                "no_leader: node 3 has no leader: it started 4 elections in 6.00 s and won none"
            ],
        ),
        (campaign(1) + &won, "raft-rs", expect![""]),
        (
            timeouts.concat(),
            "openraft",
            expect!["quorum_slow: node 2 did not respond to AppendEntries within 50.0 ms, 3 times"],
        ),
        (timeouts[0].clone(), "openraft", expect![""]),
    ] {
        let report = report(&vec![("kv.log", text)]);
        assert_eq!(report.nodes.keys().map(|name| &**name).collect::<Vec<_>>(), [store]);
        expected.assert_eq(&headlines(&report).join("\n"));
    }
    let with_spans =
        timeouts.concat() + &line(4.0, "INFO get: kv: close time.busy=1.00ms time.idle=2.00ms");
    assert_eq!(
        format::stream(with_spans.as_bytes()).unwrap().kind(),
        "a tracing-subscriber text log"
    );
}

fn etcd(at: f64, message: &str, mut fields: serde_json::Value) -> String {
    (fields["ts"], fields["msg"], fields["level"]) =
        (time(at).into(), message.into(), "warn".into());
    format!("{fields}\n")
}

fn slow_read(at: f64) -> String {
    etcd(
        at,
        "apply request took too long",
        json!({"took": "1.2s", "prefix": "read-only range ", "request": "key:\"k\""}),
    )
}

#[test]
fn etcd_spans_and_log_lines_of_one_request_count_once() {
    let span = |(id, (from, to, error)): (u64, (f64, f64, &str))| {
        json!({
            "traceId": format!("{id:032x}"), "spanId": format!("{id:016x}"), "name": "etcdserverpb.KV/Range", "kind": 2,
            "startTimeUnixNano": ns(from).to_string(), "endTimeUnixNano": ns(to).to_string(),
            "status": {"code": if error.is_empty() { 0 } else { 2 }, "message": error},
        })
    };
    let spans = [
        (8.799, 10.001, ""),
        (20.0, 20.002, ""),
        (30.0, 30.01, "etcdserver: leader changed"),
        (40.0, 40.001, "etcdserver: user name is empty"),
    ];
    let attributes = [("service.name", "etcd"), ("service.instance.id", "m1")]
        .map(|(key, value)| json!({"key": key, "value": {"stringValue": value}}));
    let spans: Vec<_> = (1..).zip(spans).map(span).collect();
    let traces = json!({"resourceSpans": [{"resource": {"attributes": attributes}, "scopeSpans": [{"spans": spans}]}]});
    let log = etcd(10.0, "slow fdatasync", json!({"took": "1.2s", "local-member-id": "a1"}))
        + &slow_read(10.0);
    let dump = "etcd_server_id{server_id=\"a1\"} 1\netcd_server_has_leader 1\n".to_owned();
    let explained = explain_with(
        &vec![("m1-after.txt", dump), ("m1.log", log), ("t.json", traces.to_string())],
        None,
        None,
    );
    let report = report_of(&explained);
    assert_eq!(blamed(&report)[0], "disk_sync: m1");
    assert!(headlines(&report)[1].starts_with("leader_change"));
    assert_eq!((explained.reads.count(), report.failed, report.traced.count()), (2, 1, 4));
    assert_eq!(explained.paths.reasons().requests, 0);
}

#[test]
fn a_period_selects_requests_and_keeps_the_evidence() {
    let lines =
        [etcd(10.0, "slow fdatasync", json!({"took": "1.2s"})), slow_read(10.1), slow_read(50.0)];
    let files = vec![("m1.log", lines.concat())];
    let found = |period| {
        let explained = explain_with(&files, None, Some(period));
        (explained.reads.count(), blamed(&report_of(&explained)))
    };
    assert_eq!(found(0..9), (1, vec!["disk_sync: m1".to_owned()]));
    assert_eq!(found(20..60).0, 1);
    assert_eq!(found(60..70), (0, vec![]));
}

#[test]
fn talos_prefixes_name_the_members() {
    let text = format!(
        "10.5.0.2: {}cp-3: {}",
        slow_read(10.0),
        etcd(10.0, "slow fdatasync", json!({"took": "1.2s"}))
    );
    assert_eq!(blamed(&report(&vec![("all.log", text)])), ["disk_sync: cp-3"]);
}

#[test]
fn a_read_index_round_is_a_read_only_in_a_log_without_reads() {
    let steps = ["'read index received'  (duration: 1.1s)"];
    let round = json!({"ts": time(10.0), "msg": "trace[1] linearizableReadLoop", "duration": "1.1s", "steps": steps});
    let alone = report(&vec![("m1.log", format!("{round:#}"))]);
    assert!(alone.findings[0].diagnosis.evidence[0].text.contains("1.10 s waiting for ReadIndex"));
    let files = vec![("m1.log", format!("{round}\n{}", slow_read(10.0)))];
    assert_eq!(explain_with(&files, None, None).reads.count(), 1);
}

#[test]
fn a_nats_server_that_starts_after_the_election_is_no_finding() {
    let line = |second: &str, text: &str| format!("[7] 2024/04/02 08:00:{second}00000 {text}\n");
    let warning = "[WRN] JetStream has not established contact with a meta leader";
    let start = line("01.0", "[INF] Starting nats-server") + &line("01.2", warning);
    let elected = line("01.3", "[INF] Self is new JetStream cluster metadata leader");
    let findings = |late: String| {
        blamed(&report(&vec![("n1.log", start.clone() + &elected), ("n2.log", late)]))
    };
    assert_eq!(findings(start.clone()), [""; 0]);
    assert_eq!(findings(start.clone() + &line("41.0", warning)), ["no_leader: n2"]);
}
