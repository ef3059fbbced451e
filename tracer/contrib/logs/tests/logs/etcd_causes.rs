//! Short etcd logs with one fault each, in the forms that users save and paste. That fault must rank first
//! if a line shows it, and otherwise the place where requests waited.
//!
//! The logs in `tests/etcd_causes/` were written for this test after the messages in etcd's source, or
//! recorded from the clusters of `make test-etcd`.

use std::fs;
use std::ops::Range;
use std::path::Path;

use expect_test::expect;
use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_analysis::internal::detect::Totals;
use raftlens_analysis::internal::results::DiagnosisKind;
use raftlens_analysis::{Cause, Options};
use raftlens_formats::internal::format;
use raftlens_logs::readers::name_file;
use raftlens_logs::rules::cluster::Logs;
use serde_json::{Value, json};

const CAUSES: &[(&str, Option<&str>)] = &[
    ("alarm.jsonl", Some("out_of_space")),
    ("all-peers-lost.log", Some("leader_change")),
    ("alone-for-a-while.log", Some("quorum_network")),
    ("body.jsonl", Some("disk_sync")),
    ("certificate-names.log", Some("certificate")),
    ("certificate.log", Some("certificate")),
    ("certificate.jsonl", Some("certificate")),
    ("clean.log", None),
    ("cloud.json", Some("disk_sync")),
    ("cloudwatch.json", Some("disk_sync")),
    ("compaction-of-little.log", Some("apply_lag_replica")),
    ("compaction.log", Some("compaction")),
    ("console.log", Some("disk_sync")),
    ("data-emptied.jsonl", Some("damaged_data")),
    ("data-lost.log", Some("damaged_data")),
    ("data-snapshot.jsonl", Some("damaged_data")),
    ("data-wal.log", Some("damaged_data")),
    ("defragmentation.log", Some("defragmentation")),
    ("defragmentation-no-steps.log", Some("defragmentation")),
    ("dropped-messages.txt", Some("unknown")),
    ("elastic.json", Some("disk_sync")),
    ("foreign-member.log", Some("foreign_member")),
    ("grafana.json", Some("disk_sync")),
    ("health-deadline.log", Some("unknown")),
    ("heartbeats-only.log", Some("quorum_slow")),
    ("inside-pd.log", Some("compaction")),
    ("journal-no-prefix.txt", Some("engine")),
    ("kibana.csv", Some("disk_sync")),
    ("large-range.log", Some("large_range")),
    ("late-before-no-answer.log", Some("quorum_slow")),
    ("leases-time-out.log", Some("no_leader")),
    ("loki.json", Some("disk_sync")),
    ("new-voter-3.4.log", Some("new_voter")),
    ("one-entry-behind.log", Some("apply_lag_replica")),
    ("otlp.jsonl", Some("disk_sync")),
    ("passwords.log", Some("authentication")),
    ("returned-member.log", Some("leader_change")),
    ("single-member.log", Some("quorum_slow")),
    ("snapshot.log", Some("snapshot_install")),
    ("text-3.3-heartbeats.log", Some("quorum_slow")),
    ("text-3.3-index-timeouts.log", Some("quorum_slow")),
    ("text-3.4-txn.log", Some("disk_sync")),
    ("trace-3.7.log", Some("large_range")),
    ("two-of-three-dead.log", Some("no_leader")),
    ("wrapped-by-a-terminal.txt", Some("quorum_slow")),
];

fn explain(name: &str) -> Totals {
    explain_all(&[name])
}

fn explain_all(names: &[&str]) -> Totals {
    let mut pipeline = Pipeline::new(&Options::embedded());
    for name in names {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/etcd_causes").join(name);
        let text = fs::read(file).unwrap();
        for batch in format::stream(&text[..]).unwrap() {
            let mut batch = batch.unwrap();
            name_file(&mut batch, name);
            pipeline.add(batch);
        }
    }
    pipeline.finish()
}

/// The cause of slow reads, or of writes where no read was slow.
fn cause(explained: &Totals) -> Option<&str> {
    let groups = [&explained.reads, &explained.writes].map(|totals| totals.groups());
    groups.into_iter().find_map(|groups| groups.first().map(|(name, _)| *name))
}

#[test]
fn each_log_gives_its_expected_cause() {
    let mut wrong = Vec::new();
    for (name, expected) in CAUSES {
        let explained = explain(name);
        if cause(&explained) != *expected {
            wrong.push(format!("{name}: {:?}", cause(&explained)));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn json_and_csv_logs_identify_their_pod() {
    for name in
        ["grafana.json", "elastic.json", "loki.json", "cloud.json", "otlp.jsonl", "kibana.csv"]
    {
        let explained = explain(name);
        let nodes: Vec<_> =
            Logs::of(&explained.reads.logs).nodes().map(|node| &*node.name).collect();
        assert_eq!(nodes, ["etcd-kiwi"], "{name}");
    }
}

#[test]
fn took_too_long_lines_are_never_skipped() {
    let explained = explain("cut-off.log");
    assert_eq!(cause(&explained), Some("unknown"));
}

#[test]
fn a_partitioned_member_is_reported_with_the_duration() {
    let explained = explain("alone-for-a-while.log");
    let groups = explained.writes.groups();
    let groups = if groups.is_empty() { explained.reads.groups() } else { groups };
    let sentence = &groups[0].1.slowest[0].verdict.headline;
    expect!["alone-for-a-while was partitioned for 6.20 s, while the others kept their leader"]
        .assert_eq(sentence);
}

#[test]
fn a_single_warning_gives_the_key_count() {
    let explained = explain("large-range.log");
    let sentence = &explained.reads.groups()[0].1.slowest[0].verdict.headline;
    expect!["large range read: 41201 keys, 401.2 MB"].assert_eq(sentence);
}

#[test]
fn a_write_logged_in_several_lines_counts_once() {
    let explained = explain("leases-time-out.log");
    // All took 7 s, but the lines of two do not say whether they were answered.
    assert_eq!((explained.writes.count(), explained.writes.failed()), (3, 1));
    let explained = explain("two-of-three-dead.log");
    assert_eq!((explained.reads.count(), explained.reads.failed()), (1, 1));
}

#[test]
fn metrics_resolve_an_ambiguous_log() {
    let log = "waits-for-a-majority.log";
    assert_eq!(cause(&explain(log)), Some("quorum_slow"));
    for (metrics, expected) in [
        ("metrics-slow-disk.txt", "disk_sync"),
        ("metrics-long-way.txt", "quorum_network"),
        ("metrics-in-order.txt", "quorum_slow"),
    ] {
        let explained = explain_all(&[log, metrics]);
        assert_eq!(cause(&explained), Some(expected), "{metrics}");
        let lines = Logs::of(&explained.reads.logs).measured_lines();
        assert!(lines[0].starts_with("kiwi: WAL fsync p99 <="), "{lines:?}");
    }
    assert_eq!(cause(&explain("metrics-slow-disk.txt")), Some("disk_sync"));
    assert_eq!(cause(&explain("metrics-in-order.txt")), None);
}

#[test]
fn a_kubernetes_request_gets_the_concurrent_etcd_cause() {
    let api_server = "kube-apiserver.log";
    assert_eq!(cause(&explain(api_server)), Some("quorum_slow"));
    let explained = explain_all(&[api_server, "console.log"]);
    let writes = explained.writes.groups();
    let [("disk_sync", group)] = writes[..] else { panic!("{writes:?}") };
    assert_eq!(group.slowest[0].read.duration_ns, 3_204_000_000);
}

/// Returns a line of etcd at some second.
fn line(at_s: f64, message: &str, mut fields: Value) -> String {
    fields["ts"] = json!(time(at_s));
    (fields["level"], fields["caller"]) = (json!("warn"), json!("etcdserver/server.go:1"));
    fields["msg"] = json!(message);
    format!("{fields}\n")
}

fn time(at_s: f64) -> String {
    format!("2026-03-02T11:{:02}:{:06.3}Z", at_s as u64 / 60, at_s % 60.0)
}

/// Returns the trace of a request with one step.
fn request(period_s: Range<f64>, operation: &str, step: &str, detail: &str) -> String {
    let (id, took) =
        ((period_s.end * 1e3) as u64, format!("{:.3}s", period_s.end - period_s.start));
    let fields = json!({
        "detail": detail, "duration": took, "start": time(period_s.start), "end": time(period_s.end),
        "steps": [format!("trace[{id}] '{step}'  (duration: {took})")], "step_count": 1,
    });
    line(period_s.end, &format!("trace[{id}] {operation}"), fields)
}

fn write(period_s: Range<f64>) -> String {
    let detail = format!("{{key:a; req_size:9; response_revision:{}; }}", period_s.end as u64);
    request(period_s, "put", "process raft request", &detail)
}

fn explain_texts(files: &[(String, String)]) -> Totals {
    let mut pipeline = Pipeline::new(&Options::embedded());
    for (name, text) in files {
        let mut traces = format::read(text.as_bytes()).unwrap().traces;
        name_file(&mut traces, name);
        pipeline.add(traces);
    }
    pipeline.finish()
}

#[test]
fn slow_fsyncs_of_followers_are_the_cause_only_if_no_quorum_is_without_one() {
    let with_slow = |slow_followers: usize| {
        let log = |member: usize| {
            let id = format!("b00000000000000{member}");
            let mut text = line(1.0, "starting local member", json!({"local-member-id": id}));
            let elected = format!("raft.node: {id} elected leader b000000000000000 at term 4");
            text += &line(2.0, &elected, json!({}));
            for at_s in [60.0, 70.0, 80.0, 90.0] {
                if member == 0 {
                    text += &write(at_s..at_s + 1.5);
                } else if member <= slow_followers {
                    text += &line(at_s + 1.49, "slow fdatasync", json!({"took": "1.48s"}));
                }
            }
            text += &line(300.0, "finished scheduled compaction", json!({"took": "1ms"}));
            (format!("m{member}.log"), text)
        };
        explain_texts(&[0, 1, 2].map(log))
    };

    assert_eq!(cause(&with_slow(2)), Some("disk_sync"));
    assert_ne!(cause(&with_slow(1)), Some("disk_sync"));
}

#[test]
fn a_defragmentation_explains_no_request_that_is_much_longer() {
    for (took, is_cause) in [("2.9s", true), ("30ms", false)] {
        let read = request(50.0..53.0, "range", "range keys from bolt db", "{response_count:1; }");
        let event = line(52.95, "finished defragmenting directory", json!({"took": took}));

        let explained = explain_texts(&[("m.log".to_owned(), event + &read)]);
        assert_eq!(cause(&explained) == Some("defragmentation"), is_cause, "{took}");
    }
}

#[test]
fn a_write_hides_only_the_slow_applies_of_its_time() {
    for (write_s, expected) in [(100.0, 1), (2_000.0, 11)] {
        let apply = |number: u32| {
            let request = format!(r#"header:<ID:{number} > put:<key:"k{number}" value_size:3 >"#);
            let fields =
                json!({"took": "300ms", "prefix": "", "request": request, "response": "size:4"});
            line(80.0 + f64::from(number), "apply request took too long", fields)
        };
        let text = String::from_iter((0..10).map(apply)) + &write(write_s..write_s + 0.2);

        let explained = explain_texts(&[("m.log".to_owned(), text)]);
        assert_eq!(explained.writes.count(), expected, "{write_s}");
    }
}

/// Returns the start of the only member of a cluster, which adds itself and elects itself.
fn start_alone(at_s: f64) -> String {
    let id = "c00000000000000a";
    line(at_s, "starting etcd server", json!({"local-member-id": id}))
        + &line(at_s + 0.1, "added member", json!({"local-member-id": id, "added-peer-id": id}))
        + &line(at_s + 1.0, &format!("raft.node: {id} elected leader {id} at term 3"), json!({}))
}

#[test]
fn a_restarted_single_member_has_no_new_voter() {
    let explained = explain_texts(&[("m.log".to_owned(), start_alone(5.0) + &write(70.0..70.6))]);
    assert_eq!(cause(&explained), Some("quorum_slow"));

    let diagnosis = Logs::of(&explained.writes.logs).diagnosis(Cause::QuorumSlow).unwrap();
    assert_eq!(diagnosis.kind, DiagnosisKind::NotShown, "{}", diagnosis.summary);
}

#[test]
fn a_slow_fsync_explains_no_read_of_another_time() {
    let read = |at_s: f64| request(at_s..at_s + 0.3, "range", "range keys from bolt db", "{}");
    let text = line(20.0, "slow fdatasync", json!({"took": "1.2s"})) + &read(19.5) + &read(900.0);

    let explained = explain_texts(&[("m.log".to_owned(), text)]);
    let mut counts =
        Vec::from_iter(explained.reads.groups().iter().map(|(name, group)| (*name, group.count)));
    counts.sort_unstable();
    assert_eq!(counts, [("disk_sync", 1), ("engine", 1)]);
}

#[test]
fn an_api_server_that_is_refused_during_a_shutdown_is_no_finding() {
    let stop = line(60.0, "received signal; shutting down", json!({"signal": "terminated"}));
    for (time, expected) in [("11:01:02", None), ("11:09:00", Some("store_unreachable"))] {
        let refused = format!(
            "2026-03-02T{time}.000Z stderr F W0302 {time}.000000 1 logging.go:59] [core] grpc: \
             addrConn.createTransport failed to connect to {{Addr: \"127.0.0.1:2379\"}}. Err: connection \
             error: desc = \"transport: Error while dialing: dial tcp 127.0.0.1:2379: connect: \
             connection refused\"\n"
        );
        let files = [("etcd.log", start_alone(5.0) + &stop), ("kube-apiserver.log", refused)];
        let explained = explain_texts(&files.map(|(name, text)| (name.to_owned(), text)));
        assert_eq!(cause(&explained), expected, "{time}");
    }
}
