//! In a support bundle, each source has one identity and one program, and the report accounts for it.

use std::fs;
use std::path::Path;

use expect_test::expect;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::program;
use crate::text::{flat, passage_with};

const CLIENT_TRACE: &str = r#"I0506 08:00:35.000000       1 trace.go:236] Trace[5]: "Reflector ListAndWatch" name:informers/factory.go:150 (06-May-2025 08:00:05.000) (total time: 30000ms):
Trace[5]: [30.0s] [30.0s] END
"#;
const SERVER_TRACE: &str = r#"I0506 08:00:12.000000       1 trace.go:236] Trace[6]: "Get" audit-id:41c2,url:/api/v1/nodes/oak,verb:GET (06-May-2025 08:00:10.800) (total time: 1200ms):
Trace[6]: ---"About to write a response" 1199ms (08:00:12.000)
Trace[6]: [1.2s] [1.2s] END
"#;
const DIAL_ERROR: &str = "W0506 08:00:01.000000       1 logging.go:59] [core] Error while dialing: dial tcp 10.0.0.1:2379: connect: connection refused\n";

fn etcd(second: u32, message: &str, fields: &Value) -> String {
    let ts = format!("2025-05-06T08:00:{second:02}.000125Z");
    let mut record =
        json!({"level": "warn", "ts": ts, "caller": "etcdserver/server.go:1", "msg": message});
    record.as_object_mut().unwrap().extend(fields.as_object().cloned().unwrap());
    format!("{record}\n")
}

fn start(name: &str, id: &str) -> String {
    etcd(0, "starting etcd server", &json!({"name": name, "local-member-id": id}))
}

/// A slow fsync, and a read that waited for it.
fn slow_disk(second: u32) -> String {
    let read = json!({"took": "1.1s", "prefix": "read-only range ", "request": "key:\"/oak\" "});
    etcd(second, "slow fdatasync", &json!({"took": "1.2s"}))
        + &etcd(second, "apply request took too long", &read)
}

fn directory(files: &[(&str, &str)]) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    for (path, content) in files {
        let path = directory.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    directory
}

fn slow(directory: &Path, arguments: &[&str]) -> String {
    let output = program::succeed(program::command(directory).arg("slow").args(arguments));
    String::from_utf8(output.stdout).unwrap()
}

fn slow_json(directory: &Path, file: &str) -> Value {
    program::json(directory, &["slow", file])
}

#[test]
fn a_must_gather_has_its_members_and_no_others() {
    let quoted = format!("apiVersion: v1\nkind: Pod\nstatus:\n  message: |\n    {}", slow_disk(50));
    let bundle = directory(&[
        ("etcd/pods/etcd-oak/etcd/etcd/logs/previous.log", &start("oak", "a1")),
        ("etcd/pods/etcd-oak/etcd/etcd/logs/current.log", &slow_disk(12)),
        ("etcd/pods/etcd-oak/etcd-readyz/etcd-readyz/logs/current.log", DIAL_ERROR),
        ("etcd/pods/etcd-elm/etcd-elm.yaml", &quoted),
        (
            "etcd/events.json",
            r#"{"items":[{"lastTimestamp":null,"reason":"Failed","message":"etcdserver: no leader"}]}"#,
        ),
        (
            "api/pods/kube-apiserver-oak/kube-apiserver/kube-apiserver/logs/current.log",
            SERVER_TRACE,
        ),
        ("api/pods/apiserver-7f/oauth-apiserver/oauth-apiserver/logs/current.log", DIAL_ERROR),
        ("dns/pods/dns-operator-5c/operator/operator/logs/current.log", CLIENT_TRACE),
        (
            "dns/pods/dns-4b/dns/dns/logs/current.log",
            "2025-05-06T08:00:00Z [ERROR] plugin/errors: timeout\n",
        ),
    ]);

    let report = slow(bundle.path(), &[".", "-v"]);
    expect!["1 etcd node, 1 extension-apiserver node, 1 kube-apiserver node, 2 Kubernetes clients 05-06 08:00:10-08:00:12 UTC"].assert_eq(&passage_with(&report, "1 etcd"));

    let report = flat(&report);
    for expected in [
        "kube-apiserver reads 1 - 1.20 s",
        "etcd reads 1 - 1.10 s",
        "kube-apiserver-oak",
        "cause[disk_sync]",
        "Kubernetes client 2025-05-06 08:00:35",
    ] {
        assert!(report.contains(expected), "no {expected:?} in {report}");
    }
    assert!(!report.contains("plugin/errors"), "{report}");
}

#[test]
fn minikube_logs_join_the_containers_of_a_restarted_member() {
    let sections = [
        "==> Audit <==\n| start | minikube |\n\n".to_owned(),
        format!("==> etcd [6f5e] <==\n{}", slow_disk(12)),
        format!("==> etcd [0a1b] <==\n{}", slow_disk(3)),
        "==> kube-apiserver [c3d4] <==\nI0506 08:00:01.000000 1 alloc.go:330] allocated clusterIPs\n".to_owned(),
        format!("==> kube-proxy [77aa] <==\n{CLIENT_TRACE}"),
    ];
    let bundle = directory(&[("logs.txt", &sections.concat())]);

    let report = slow(bundle.path(), &["logs.txt"]);
    expect!["1 etcd node, 1 kube-apiserver node, 1 Kubernetes client 2025-05-06 08:00:01-08:00:12 UTC 2 slow reads 0 failed"].assert_eq(&passage_with(&report, "1 etcd"));
    assert!(report.contains("logs.txt:9"), "{report}");
}

#[test]
fn a_name_does_not_depend_on_the_working_directory() {
    let bundle =
        directory(&[("x/oak/etcd.log", &slow_disk(12)), ("x/elm/etcd.log", &slow_disk(40))]);

    for (inside, arguments) in
        [("", &["x"][..]), ("x", &["."]), ("x/oak", &["etcd.log", "../elm/etcd.log"])]
    {
        let report = slow(&bundle.path().join(inside), &[arguments, &["--json"]].concat());
        let report: Value = serde_json::from_str(&report).unwrap();
        let nodes = report["nodes"].as_array().unwrap().iter();
        let mut names: Vec<&str> = nodes.map(|node| node["name"].as_str().unwrap()).collect();
        names.sort_unstable();
        assert_eq!(names, ["elm/etcd", "oak/etcd"]);
    }
}

#[test]
fn members_that_cannot_be_told_apart_are_not_blamed() {
    let follows = |id: &str| etcd(1, &format!("{id} became follower at term 2"), &json!({}));
    let (oak, elm) = (start("oak", "a1") + &follows("a1"), start("elm", "b2") + &follows("b2"));
    let mixed =
        [start("oak", "a1"), start("elm", "b2"), follows("a1"), follows("b2"), slow_disk(12)];
    let concatenated = [oak, slow_disk(12), elm];
    let bundle =
        directory(&[("mixed.log", &mixed.concat()), ("joined.log", &concatenated.concat())]);

    let at_fault = |file| slow_json(bundle.path(), file)["findings"][0]["at_fault"].to_string();
    assert_eq!(at_fault("mixed.log"), "[]");
    assert!(at_fault("joined.log").contains("oak"));

    let report = slow(bundle.path(), &["mixed.log"]);
    assert!(report.starts_with("2 etcd nodes"), "{report}");
    expect!["note: mixed.log mixes the lines of several members without a pod or host, so they cannot be told apart; export the pod name with each line (kubectl logs --prefix), or one file per member"].assert_eq(&passage_with(&report, "note: mixed.log"));
}

/// Returns each finding as its label, with `?` if the log does not show why, and its wait state.
fn findings(report: &Value) -> Vec<String> {
    let describe = |finding: &Value| {
        let doubt = if finding["is_unexplained"] == true { "?" } else { "" };
        let wait = finding["wait_state"].as_str().unwrap_or("events");
        format!("{}{doubt} in {wait}", finding["label"].as_str().unwrap())
    };
    report["findings"].as_array().unwrap().iter().map(describe).collect()
}

/// Returns each kind of slow or failed operation as `1 reads`.
fn operations(report: &Value) -> Vec<String> {
    let describe = |row: &Value| format!("{} {}", row["count"], row["name"].as_str().unwrap());
    report["slow_operations"].as_array().unwrap().iter().map(describe).collect()
}

#[test]
fn kubernetes_logs_agree_with_upstream() {
    let audit = |code: u32, end: &str, more: Value| {
        let mut event = json!({
            "auditID": "41c2", "stage": "ResponseComplete", "verb": "get", "requestURI": "/api/v1/nodes",
            "responseStatus": {"code": code},
            "requestReceivedTimestamp": "2025-05-06T08:00:00Z", "stageTimestamp": format!("2025-05-06T08:00:{end}Z"),
        });
        event.as_object_mut().unwrap().extend(more.as_object().cloned().unwrap());
        format!("{event}\n")
    };
    let update = SERVER_TRACE.replace(r#""Get" "#, r#""GuaranteedUpdate etcd3" key:/events/a,"#);
    let message = SERVER_TRACE.split_once("] ").unwrap().1.trim_end();
    let authentication =
        json!({"annotations": {"apiserver.latency.k8s.io/authentication": "1.9s"}});

    let prepared = update.replace("About to write a response", "Transaction prepared");
    let structured =
        json!({"ts": 1_746_518_412_000.25, "caller": "trace/trace.go:236", "msg": message, "v": 0});
    let timeout =
        r#"E0506 08:00:01.000000 1 wrap.go:53] "Timeout or abort while handling" method="GET""#;
    let report = |log: &str| slow_json(directory(&[("api.log", log)]).path(), "api.log");

    for (log, expected) in [
        (prepared.clone(), Some("quorum_slow? in agreement")),
        (prepared.replace(" key:/events/a,", " "), Some("unknown? in unattributed")),
        (CLIENT_TRACE.replace("Reflector ListAndWatch", "Call Audit Events webhook"), None),
        (audit(429, "00.001", json!({})), Some("store_busy in events")),
        (audit(429, "00.001", json!({"objectRef": {"subresource": "eviction"}})), None),
        (audit(200, "02", authentication), Some("authentication in unattributed")),
    ] {
        assert_eq!(findings(&report(&log)), expected.as_slice(), "{log}");
    }

    assert_eq!(operations(&report(&structured.to_string())), ["1 reads"]);
    let profile = audit(200, "30", json!({"requestURI": "/debug/pprof/profile"}));
    assert_eq!(operations(&report(&profile)), [""; 0]);
    expect!["a request on api timed out once"]
        .assert_eq(report(timeout)["findings"][0]["headline"].as_str().unwrap());
}
