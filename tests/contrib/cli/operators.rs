//! The files that operators of Kubernetes and TiKV have give their cause, or none if they are healthy.

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use serde_json::{Value, json};

use crate::sandbox::Sandbox;

const AUDIT_ID: &str = "5d1c0e7a-1111-4222-8333-a1234567890f";

fn audit_event(verb: &str, ms: u32, annotations: &Value) -> String {
    let event = json!({
        "apiVersion": "audit.k8s.io/v1", "auditID": AUDIT_ID, "stage": "ResponseComplete",
        "requestURI": "/api/v1/pods", "verb": verb, "user": {"username": "exporter"},
        "objectRef": {"resource": "pods"}, "annotations": annotations,
        "requestReceivedTimestamp": "2026-03-04T10:00:00.000000Z",
        "stageTimestamp": format!("2026-03-04T10:00:00.{ms:03}000Z"),
    });
    format!("{event}\n")
}

fn sandbox(files: &[(&str, &str)]) -> Sandbox {
    let sandbox = Sandbox::new();
    for (name, text) in files {
        sandbox.write_text(name, text);
    }
    sandbox
}

/// Returns the label and the headline of the first finding in a file; empty without one.
fn first_finding(text: &str) -> String {
    let report = sandbox(&[("n1.txt", text)]).json(&["slow", "n1.txt"]);
    let parts = ["label", "headline"].map(|key| report["findings"][0][key].as_str());
    parts.into_iter().flatten().collect::<Vec<_>>().join(": ")
}

fn tikv_line(time: &str, rest: &str) -> String {
    format!("[2026/03/04 {time}.000 +00:00] [INFO] [lib.rs:9] {rest}\n")
}

#[test]
fn the_metrics_of_the_api_server_name_the_slow_layer() {
    for (metric, label, expected) in [
        (
            "flowcontrol_request_wait",
            "priority_level",
            expect!["store_queue: queued by API Priority and Fairness in priority level low"],
        ),
        (
            "admission_webhook_admission",
            "name",
            expect!["admission: slow admission webhook low: 400 ms"],
        ),
        (
            "authorization_webhook",
            "name",
            expect!["authorization: slow authorization webhook low: 400 ms"],
        ),
    ] {
        let dump = |seconds: f64| {
            let name = format!("apiserver_{metric}_duration_seconds");
            format!(
                "{name}_sum{{{label}=\"low\"}} {seconds}\n{name}_count{{{label}=\"low\"}} 100\n"
            )
        };
        expected.assert_eq(&first_finding(&dump(40.0)));
        assert_eq!(first_finding(&dump(0.4)), "");
    }

    let event =
        audit_event("get", 900, &json!({"apiserver.latency.k8s.io/authorization": "850ms"}));
    assert!(first_finding(&event).starts_with("authorization: "));
}

#[test]
fn an_audit_id_leads_from_the_client_to_the_member() {
    let range = json!({
        "level": "warn", "ts": "2026-03-04T10:00:00.850000Z", "caller": "txn/util.go:93",
        "msg": "apply request took too long", "took": "840ms", "prefix": "read-only range ",
        "request": "key:\"/registry/pods/\" range_end:\"/registry/pods0\"",
        "response": "range_response_count:90000 size:400000000",
    });
    let sandbox = sandbox(&[
        ("audit.log", &audit_event("list", 900, &json!({}))),
        ("n1.log", &format!("{range}\n")),
    ]);

    let text = sandbox.stdout(&["explain", "audit.log", "n1.log", AUDIT_ID]);
    expect!["cause[large_range]: large LIST of pods by exporter: 90000 keys, 400.0 MB (likely)"]
        .assert_eq(&lines_with(&text, "cause["));
    let diagram = sandbox.stdout(&["explain", "audit.log", "n1.log", AUDIT_ID, "-f", "mermaid"]);
    assert!(
        ["as client", "as kube-apiserver", "as n1"].iter().all(|name| diagram.contains(name)),
        "{diagram}"
    );
}

#[test]
fn a_quiet_audit_log_has_the_time_of_its_events() {
    let text = sandbox(&[("audit.log", &audit_event("get", 5, &json!({})))])
        .stdout(&["slow", "audit.log"]);
    assert!(text.contains("2026-03-04 10:00:00"), "{text}");
}

#[test]
fn a_log_is_found_late_in_a_bundle() {
    let fsync =
        r#"{"level":"warn","ts":"2026-03-04T10:00:00.000Z","msg":"slow fdatasync","took":"2s"}"#;
    let bundle =
        format!("* ==> dmesg <==\n{}* ==> etcd <==\n{fsync}\n", "eth0: link up\n".repeat(50_000));
    assert!(first_finding(&bundle).starts_with("disk_sync"));
}

#[test]
fn write_stalls_and_full_disks_of_tikv_are_causes() {
    let stall = "[2026/03/04 10:00:00.000 +00:00][7][WARN] [db/column_family.cc:880] [lock] Stopping writes because we have 5 immutable memtables\n";
    assert!(first_finding(stall).starts_with("write_stall"));

    let usage = |change: &str| {
        first_finding(&tikv_line("10:00:00", &format!("[\"disk usage {change}, available=9\"]")))
    };
    expect!["out_of_space: the disk of n1 is almost full, so it rejects ordinary writes"]
        .assert_eq(&usage("Normal->AlmostFull"));
    expect!["out_of_space: the disk of n1 is full, so it rejects writes"]
        .assert_eq(&usage("AlmostFull->AlreadyFull"));
    assert_eq!(usage("AlmostFull->Normal"), "");
}

#[test]
fn an_election_is_routine_only_at_a_start_or_a_shutdown() {
    let after = |message: &str, time: &str| {
        let election = tikv_line(time, r#"["starting a new election"] [term=9] [region_id=2]"#);
        first_finding(&(tikv_line("10:00:00", &format!("[\"{message}\"]")) + &election))
    };
    assert_eq!(after("Welcome to TiKV", "10:00:15"), "");
    assert_eq!(after("receive signal 15, stopping server...", "10:00:12"), "");
    assert!(after("Welcome to TiKV", "10:30:00").starts_with("leader_change"));
}

#[test]
fn a_subquery_counts_and_a_fast_plan_has_no_cause() {
    let header = "id\tactRows\ttask\texecution info\toperator info\n";
    let plan = format!("{header}TableDual_3\t1\troot\ttime:9µs, loops:2\trows:1\n");
    assert_eq!(first_finding(&plan), "");

    let subquery =
        "ScalarSubQuery_5\t0\troot\t\tOutput\n└─Sort_6\t1\troot\ttime:3s, loops:2\tt.a\n";
    expect!["computing: slow plan operator Sort_6"].assert_eq(&first_finding(&(plan + subquery)));
}

#[test]
fn a_write_that_failed_without_logged_requests_did_not_compute() {
    // Its only operator is `Insert_1`, with `time:30s, loops:1`.
    const PLAN: &str = "L7gwCTI3XzEJMAkwCU4vQQkwCXRpbWU6MzBzLCBsb29wczoxCTEgQnl0ZXMJTi9BCg==";
    let statement = |has_succeeded: bool| {
        format!(
            "# Time: 2026-03-04T10:00:30Z\n# Txn_start_ts: 7\n# Query_time: 30\n\
             # Succ: {has_succeeded}\n\
             # Plan: tidb_decode_plan('{PLAN}')\ninsert into hives values (1);\n"
        )
    };

    expect!["computing: slow plan operator Insert_1"].assert_eq(&first_finding(&statement(true)));
    assert!(!first_finding(&statement(false)).contains("computing"));
}

#[test]
fn few_samples_near_a_limit_are_no_slow_disk() {
    let dump = |near: u32| {
        let buckets = [("0.008", 60 - near), ("0.016", 60), ("+Inf", 60)];
        buckets
            .map(|(le, count)| {
                format!("etcd_disk_wal_fsync_duration_seconds_bucket{{le=\"{le}\"}} {count}\n")
            })
            .concat()
    };
    assert_eq!(first_finding(&dump(1)), "");
    assert!(first_finding(&dump(30)).starts_with("disk_sync"));
}

#[test]
fn the_warnings_of_any_dated_log_are_listed_and_are_no_cause() {
    for prefix in [
        "2026-03-04 10:00:00,120 WARNING",
        "E0304 10:00:00.120000 1 sync.go:7]",
        "ts=2026-03-04T10:00:00Z level=error",
    ] {
        let log: String =
            (0..3).map(|at| format!("{prefix} retry {at} of https://ann:pw@db-2:81/x\n")).collect();
        let text = sandbox(&[("app.log", &log)]).stdout(&["slow", "app.log"]);
        assert!(
            text.contains("no findings")
                && text.contains("  3  10:00:00")
                && text.contains("retry <*> of db-2"),
            "{text}"
        );
    }
}

#[test]
fn one_slow_fsync_is_no_p99() {
    let dump = |slow: u32| {
        let buckets = [
            ("0.008", 90),
            ("0.016", 90),
            ("0.032", 90),
            ("0.064", 90 + slow),
            ("+Inf", 90 + slow),
        ];
        buckets
            .map(|(le, count)| {
                format!("etcd_disk_wal_fsync_duration_seconds_bucket{{le=\"{le}\"}} {count}\n")
            })
            .concat()
    };
    assert_eq!(first_finding(&dump(1)), "");
    assert!(first_finding(&dump(5)).starts_with("disk_sync"));
}

#[test]
fn a_slow_list_without_a_size_is_not_called_large() {
    let event = audit_event("list", 900, &json!({}));
    let text = sandbox(&[("audit.log", &event)]).stdout(&["slow", "."]);
    assert!(!text.contains("large") && !text.contains("cause["), "{text}");
    expect!["the API server was slow, and the log does not show why"]
        .assert_eq(&lines_with(&text, "was slow"));
}

#[test]
fn a_deadline_line_and_a_wait_for_the_latest_timestamp_are_read() {
    let line = tikv_line(
        "10:00:00",
        "[\"query deadline exceeded\"] [total_process_time=0ns] [wait_time.snapshot=9s] [wait_time=9s] [total_lifetime=9s] [region_id=8]",
    );
    assert_ne!(first_finding(&line), "");

    let record = "# Time: 2026-03-04T10:00:00Z\n# Txn_start_ts: 1\n# Query_time: 3\n# Prewrite_time: 0.01 Get_latest_ts_time: 2.9\ncommit;\n";
    assert!(first_finding(record).contains("PD"), "{}", first_finding(record));
}

#[test]
fn an_indented_audit_event_is_read_like_a_line() {
    let line = audit_event("get", 900, &json!({"apiserver.latency.k8s.io/authorization": "850ms"}));
    let event: Value = serde_json::from_str(&line).unwrap();

    for document in [event.clone(), json!({"items": [event]})] {
        assert_eq!(first_finding(&format!("{document:#}\n")), first_finding(&line));
    }
}

#[test]
fn a_log_stream_is_no_slow_request() {
    let slow_requests = |path: &str| {
        let log = format!(
            "I0312 09:14:04.690746  1 trace.go:205] Trace[7]: \"Get\" url:/api/v1/namespaces/a/{path} \
             (12-Mar-2021 09:13:57.779) (total time: 6911ms):\nTrace[7]: [6.911s] [6.911s] END\n"
        );
        sandbox(&[("api.log", &log)]).stdout(&["slow", "api.log"])
    };

    assert!(slow_requests("pods/log").contains("1 slow read"));
    assert!(!slow_requests("pods/web/log").contains("1 slow read"));
}
