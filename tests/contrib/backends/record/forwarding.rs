//! Forwarding by `raftlens record`: delivery, restarts, TLS and metrics.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use raftlens_test_support::ports::reserved_address;

use super::encrypted::encrypted;
use super::recorder::{Recorder, ids, post, post_json, post_spans, raftlens};
use crate::spans::read;

/// The forwarder is killed repeatedly while programs send and the backend restarts.
#[test]
fn what_was_acknowledged_reaches_the_backend_through_kills() {
    let (near, far) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let listen = format!("http={}", reserved_address());
    let mut backend = Recorder::start(far.path(), &["--listen", &listen]);
    let to = format!("http://{}", backend.http);
    let mut sent = BTreeSet::new();
    for round in 0..4_u64 {
        let mut recorder = Recorder::start(near.path(), &["--forward", &to]);
        for first in (round * 1_000 + 1..).step_by(10).take(30) {
            assert_eq!(post(recorder.http, first, 10), Some(200));
            sent.extend(first..first + 10);
        }
        if round == 1 {
            backend.signal("-KILL");
            backend.child.wait().unwrap();
        }
        if round == 2 {
            backend = Recorder::start(far.path(), &["--listen", &listen]);
        }
        if round < 3 {
            recorder.child.kill().unwrap();
            recorder.child.wait().unwrap();
            continue;
        }
        recorder.signal("-TERM");
        let (counts, words) = recorder.end();
        assert_eq!(counts["forwarded"]["traces"]["waiting_spans"], 0, "{words}");
    }
    backend.signal("-INT");
    backend.end();
    assert_eq!(ids(&read(&far.path().join("out.otlp.jsonl"))), sent);
    assert_eq!(ids(&read(&near.path().join("out.otlp.jsonl"))), sent);
}

/// Starts a recorder that forwards to a TLS port, with these exporter variables.
fn encrypting(folder: &Path, to: &str, variables: &[(&str, &Path)]) -> Recorder {
    let mut command = raftlens(folder);
    for (name, path) in variables {
        command.env(format!("OTEL_EXPORTER_OTLP_{name}"), path);
    }
    Recorder::start_by(command, &["--forward", to])
}

#[test]
fn an_encrypted_backend_is_reached_by_both_protocols() {
    let (near, far) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut backend = Recorder::start(far.path(), &[]);
    let port = encrypted(backend.http, far.path());
    let [certificate, own, key] =
        ["server.pem", "client.pem", "client.key"].map(|name| far.path().join(name));
    let known =
        [("CERTIFICATE", &*certificate), ("CLIENT_CERTIFICATE", &*own), ("CLIENT_KEY", &*key)];
    for (first, scheme) in [(1, "https"), (11, "grpcs")] {
        let to = format!("{scheme}://localhost:{port}");
        let mut recorder = encrypting(near.path(), &to, &known);
        assert_eq!(post(recorder.http, first, 10), Some(200));
        recorder.signal("-TERM");
        let (counts, words) = recorder.end();
        assert_eq!(counts["forwarded"]["traces"]["spans"], 10, "{words}");
    }
    backend.signal("-INT");
    backend.end();
    assert_eq!(ids(&read(&far.path().join("out.otlp.jsonl"))), (1..=20).collect());
}

#[test]
fn a_certificate_that_is_missing_costs_no_spans_and_is_named() {
    let (near, far) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let backend = Recorder::start(far.path(), &[]);
    let port = encrypted(backend.http, far.path());
    let certificate = far.path().join("server.pem");
    for (to, variables, remedy) in [
        (format!("https://localhost:{port}"), &[][..], "OTLP_CERTIFICATE"),
        (
            format!("https://localhost:{port}"),
            &[("CERTIFICATE", &*certificate)],
            "OTLP_CLIENT_CERTIFICATE",
        ),
        (format!("https://{}", backend.http), &[], "use http://"),
    ] {
        let mut recorder = encrypting(near.path(), &to, variables);
        assert_eq!(post(recorder.http, 1, 1), Some(200));
        recorder.signal("-TERM");
        let (counts, words) = recorder.end();
        let traces = &counts["forwarded"]["traces"];
        assert_eq!((&traces["spans"], &traces["refused_spans"]), (&0.into(), &0.into()), "{words}");
        assert!(words.contains(remedy), "{words}");
    }
}

#[test]
fn causes_are_redacted_and_forwarded_spans_are_not() {
    let (near, far) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut backend = Recorder::start(far.path(), &[]);
    let to = format!("http://{}", backend.http);
    let mut recorder = Recorder::start(near.path(), &["--forward", &to, "--explain"]);
    let name = "GET /cart?access_token=Zq7Lw2Xv";
    let failed = serde_json::json!({
        "traceId": format!("{:032x}", 1), "spanId": format!("{:016x}", 1), "name": name,
        "startTimeUnixNano": "1000", "endTimeUnixNano": "2000", "status": {"code": 2},
    });
    assert_eq!(post_spans(recorder.http, &[failed]), Some(200));
    recorder.signal("-TERM");
    // The labels of `/metrics` are these counts.
    let (counts, words) = recorder.end();
    assert!(counts["causes"][0]["cause"].as_str().unwrap().contains("REDACTED"), "{counts}");
    assert!(!format!("{counts} {words}").contains("Zq7Lw2Xv"), "{counts} {words}");
    backend.signal("-INT");
    backend.end();
    for directory in [near, far] {
        assert_eq!(&*read(&directory.path().join("out.otlp.jsonl")).spans[0].name, name);
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn forwarded_reads_have_the_causes_that_slow_reports_long_test() {
    let (near, far) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let run =
        |command: &str| raftlens(near.path()).args(command.split(' ')).output().unwrap().stdout;
    run("sim --inject quorum_network,apply_lag_replica --seeds 2 -o run");
    let report = run("slow run/seed-2.otlp.jsonl --json --top 10000");
    let report: serde_json::Value = serde_json::from_slice(&report).unwrap();
    let groups = report["groups"].as_array().unwrap().iter();
    let expected: BTreeMap<String, &str> = groups
        .flat_map(|group| group["slowest"].as_array().unwrap())
        .map(|read| (read["trace_id"].as_str().unwrap().into(), read["cause"].as_str().unwrap()))
        .collect();
    let request = String::from_utf8(run("convert run/seed-2.otlp.jsonl -f otlp-json")).unwrap();

    let mut backend = Recorder::start(far.path(), &[]);
    let to = format!("http://{}", backend.http);
    let mut recorder = Recorder::start(near.path(), &["--forward", &to, "--explain"]);
    assert_eq!(post_json(recorder.http, &request), Some(200));
    recorder.signal("-TERM");
    let (counts, _) = recorder.end();
    for field in ["causes", "forwarded", "spans"] {
        assert!(!counts[field].is_null(), "{field} in {counts}");
    }
    backend.signal("-INT");
    backend.end();
    let forwarded = read(&far.path().join("out.otlp.jsonl"));
    let reads = forwarded.spans.iter().filter(|span| &*span.name == "async_snapshot");
    let causes =
        reads.filter_map(|read| Some((read.trace_id.to_string(), read.text("raftlens.cause")?)));
    assert!(!expected.is_empty());
    assert_eq!(causes.collect::<BTreeMap<_, _>>(), expected);
}
