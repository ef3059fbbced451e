//! Evidence is joined before it is judged: a second record adds nothing, and a useless file costs nothing.

use raftlens_test_support::workload::MS;
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{Span, SpanId, TraceId, TraceSet};
use serde_json::json;

use super::matrix::{Kind, causes, items, services};
use crate::sandbox::Sandbox;

const EXPORTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cli/exports");

#[test]
#[ignore = "medium: slow without optimization"]
fn an_empty_unrelated_or_quiet_log_gets_a_note_medium_test() {
    let sandbox = Sandbox::new();
    let input = Kind::Reads.create(&sandbox);

    sandbox.write_text("empty.log", "");
    sandbox.write_text("cron.log", "backup started\nbackup finished\n");
    sandbox.write_text("etcd.log", r#"{"level":"info","ts":"2026-03-04T10:00:01Z","logger":"raft","caller":"raft/node.go:1","msg":"raft.node: a1 elected leader a1 at term 2"}"#);
    let all = ["empty.log", &input, "cron.log", "etcd.log"];

    for command in ["slow", "explain"] {
        let arguments = [&[command], &all[..]].concat();
        let expected = sandbox.json(&[command, &input])["findings"].clone();
        assert_eq!(expected[0]["cause"], "disk_sync");
        assert_eq!(sandbox.json(&arguments)["findings"], expected, "{command}");
        let (_, notes) = sandbox.stderr(&arguments);
        assert!(
            notes.contains("empty.log: skipped") && notes.contains("cron.log: skipped"),
            "{notes}"
        );
        assert_eq!(sandbox.stderr(&[command, "empty.log", "cron.log"]).0, Some(1));
    }
    assert!(sandbox.stdout(&["slow", &input, "etcd.log"]).contains("note: 1 etcd node"));
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn an_export_beside_its_source_counts_once_long_test() {
    let sandbox = Sandbox::new();
    for kind in [Kind::Reads, Kind::Services] {
        let source = kind.create(&sandbox);
        let expected = sandbox.json(&["slow", &source]);
        for (export, threshold) in [("x.otlp.jsonl", "--slow"), ("x.jaeger.json", "--slow=1ms")] {
            sandbox.stdout(&["convert", &source, threshold, "-o", export]);
            for inputs in [[&source, export], [export, &source]] {
                let both = sandbox.json(&["slow", inputs[0], inputs[1]]);
                for field in ["findings", "budgets", "scope"] {
                    assert_eq!(both[field], expected[field], "{field} of {inputs:?}");
                }
            }
        }
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn an_export_counts_once_beside_a_source_that_exceeds_the_window_long_test() {
    let sandbox = Sandbox::new();
    sandbox.stdout(&["sim", "--inject", "disk_sync", "--seeds", "7", "-o", "."]);
    sandbox.stdout(&["convert", "seed-7.otlp.jsonl", "--slow", "-o", "export.jaeger.json"]);

    let alone = sandbox.json(&["slow", "seed-7.otlp.jsonl", "--window", "2MiB"]);
    let both =
        sandbox.json(&["slow", "export.jaeger.json", "seed-7.otlp.jsonl", "--window", "2MiB"]);
    for field in ["reads", "judged", "scope"] {
        assert_eq!(both[field], alone[field], "{field}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_cut_or_merged_export_is_judged_by_what_it_holds_medium_test() {
    let sandbox = Sandbox::new();
    let [first, second] = [(1, "a.otlp.jsonl"), (2, "b.otlp.jsonl")].map(|(seed, export)| {
        sandbox.write("source", &services(seed), Format::OtlpProtobuf);
        sandbox.stdout(&["convert", "source", "--slow", "-o", export]);
        sandbox.json(&["slow", export])
    });
    let slow = first["slow"].as_u64().unwrap();

    let whole = sandbox.read("a.otlp.jsonl");
    for lost in [whole.spans.first(), whole.spans.last()].map(|span| span.unwrap().trace_id) {
        let mut cut = whole.clone();
        cut.spans.retain(|span| span.trace_id != lost);
        sandbox.write("cut", &cut, Format::OtlpProtobuf);
        let report = sandbox.json(&["slow", "cut"]);
        assert_eq!(causes(&report["findings"]), causes(&first["findings"]));
        assert_eq!(
            [&report["requests"], &report["slow"], &report["findings"][0]["affected"]],
            [slow - 1; 3]
        );
    }

    let merged = sandbox.json(&["slow", "a.otlp.jsonl", "b.otlp.jsonl"]);
    let affected: u64 =
        items(&merged["findings"]).iter().map(|it| it["affected"].as_u64().unwrap()).sum();
    assert_eq!(affected, slow + second["slow"].as_u64().unwrap());
    assert_eq!(merged["slow"], affected);
}

#[test]
fn exports_of_f6e66dc6_keep_their_findings_and_get_places() {
    let sandbox = Sandbox::new();
    let read = sandbox.json(&["slow", &format!("{EXPORTS}/read-f6e66dc6.jaeger.json")]);
    assert_eq!(read["findings"][0]["cause"], "disk_sync");
    assert_eq!(
        read["findings"][0]["at_fault"],
        json!([{"kind": "node", "name": "store 1", "store_id": 1}])
    );

    let requests = sandbox.json(&["slow", &format!("{EXPORTS}/requests-f6e66dc6.otlp.jsonl")]);
    assert_eq!(
        (&requests["scope"], &requests["budgets"][0]["requests"]),
        (&json!("source"), &json!(120))
    );
    assert_eq!(requests["findings"][0]["at_fault"], json!([{"kind": "service", "name": "shop"}]));
}

#[test]
fn a_trace_line_and_an_audit_event_are_one_request_on_one_node() {
    let sandbox = Sandbox::new();
    sandbox.write_text("server.log", r#"I0304 10:00:00.900000 1 trace.go:236] Trace[1]: "Patch" audit-id:a1,verb:PATCH (04-Mar-2026 10:00:00.000) (total time: 900ms):
Trace[1]: ["Call validating webhook" webhook:policy.example.com 890ms (10:00:00.005)]
Trace[1]: [900ms] [900ms] END
"#);
    let event = |id: &str, second: u32| {
        let event = json!({
            "kind": "Event", "apiVersion": "audit.k8s.io/v1", "auditID": id, "verb": "patch",
            "stage": "ResponseComplete", "requestURI": "/api/v1/nodes/a",
            "requestReceivedTimestamp": format!("2026-03-04T10:00:0{second}.000000Z"),
            "stageTimestamp": format!("2026-03-04T10:00:0{second}.902000Z"),
        });
        format!("{event}\n")
    };
    sandbox.write_text("audit.log", &(event("a1", 0) + &event("b2", 5)));

    let text = sandbox.stdout(&["slow", "server.log", "audit.log"]);
    assert!(text.starts_with("1 kube-apiserver node") && text.contains("2 slow writes"), "{text}");
    assert!(text.contains("webhook policy.example.com"), "{text}");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_file_name_does_not_move_the_accent_medium_test() {
    let marked = |new_leader: &str| {
        let sandbox = Sandbox::new();
        let line = |time: &str, text: &str| format!("2026-05-04T09:{time}Z [INFO]  raft: {text}\n");
        let leads = |host: u8| {
            format!(r#"entering leader state: leader="Node at 10.0.0.{host}:8201 [Leader]""#)
        };
        let timeout = line(
            "02:10.000",
            "heartbeat timeout reached, starting election: last-leader-addr=10.0.0.1:8201",
        );
        sandbox.write_text(
            "old.log",
            &(line("00:01.000", &leads(1))
                + &line("02:16.000", "failed to contact quorum of nodes, stepping down")),
        );
        sandbox.write_text(new_leader, &(timeout + &line("02:10.200", &leads(2))));

        let diagram = sandbox.stdout(&["explain", "old.log", new_leader, "-f", "mermaid"]);
        let note = diagram.split_once("rect rgba").unwrap().1.split_once("Note over ").unwrap().1;
        let participant = note.split([':', ',']).next().unwrap();
        assert!(diagram.contains(&format!("participant {participant} as old")), "{diagram}");
    };
    ["new.log", "leader.log", "the.log"].into_iter().for_each(marked);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_reads_of_one_trace_are_summarized_and_only_the_slow_one_has_a_cause_medium_test() {
    let root = Span {
        trace_id: TraceId(1),
        span_id: SpanId(1),
        name: "scan".into(),
        start_ns: MS,
        end_ns: 900 * MS,
        ..Span::default()
    };
    let read = |number: u64| Span {
        span_id: SpanId(number + 1),
        parent_span_id: Some(root.span_id),
        name: "raft.read".into(),
        start_ns: number * MS,
        end_ns: (number + if number == 400 { 490 } else { 1 }) * MS,
        ..root.clone()
    };
    let spans = (1..=400).map(read).chain([root.clone()]).collect();
    let sandbox = Sandbox::new();
    sandbox.write(
        "input",
        &TraceSet { resources: vec![Default::default()], spans },
        Format::OtlpProtobuf,
    );

    let text = sandbox.stdout(&["explain", "input"]);
    assert!(text.lines().count() < 60 && text.contains("399 reads"), "{text}");
    let explained = sandbox.json(&["explain", "input"]);
    assert_eq!(
        items(&explained["reads"]).iter().filter(|read| read["cause"] == "none").count(),
        399
    );
}
