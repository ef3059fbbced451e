//! The map of reads of another store, of a sample and of two runs, and the same reads with `--source`.
//!
//! The oracle checks the geometry and the figures of the maps of the reference store.

use std::fs;

use expect_test::expect;
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::{Attribute, Span, SpanId, Status, TraceId, TraceSet, Value};
use tempfile::TempDir;

use crate::pictures::{labels_with, texts};
use crate::program::{self, stdout_of_line};

const MILLISECOND_NS: u64 = 1_000_000;

/// 30 reads need a quorum, and the leader answers 70 of a follower from its lease.
const MIXED: &str = "
world renew-by-tick=on
elect n1
write n1 k v
slow * 1ms
repeat 10ms for 300ms read n1 k quorum
repeat 10ms for 700ms read n3 k replica
run 20ms
";

fn simulate(directory: &TempDir, name: &str, script: &str) {
    fs::write(directory.path().join("own.sim"), script).unwrap();
    stdout_of_line(directory.path(), &format!("sim --script own.sim -o {name}"));
}

/// Returns the visible texts of each element of a class, separated by `|`.
fn elements(svg: &str, class: &str) -> Vec<String> {
    texts(svg, class).iter().map(|lines| lines.join("|")).collect()
}

fn attribute(key: &str, value: Value) -> Attribute {
    Attribute { key: key.into(), value }
}

/// The spans of one trace, which starts at a multiple of 100 ms.
struct Trace(Vec<Span>, u64);

impl Trace {
    fn new(number: u64) -> Trace {
        Trace(Vec::new(), number)
    }

    /// Adds a span below the one with an ID, or a root span below 0. IDs count from 1.
    fn add(&mut self, parent: u64, name: &str, [from_ms, to_ms]: [u64; 2]) -> &mut Span {
        let start_ms = 1_790_000_000_000 + self.1 * 100;
        self.0.push(Span {
            trace_id: TraceId(u128::from(self.1 + 1)),
            span_id: SpanId(self.0.len() as u64 + 1),
            parent_span_id: (parent > 0).then_some(SpanId(parent)),
            name: name.into(),
            start_ns: (start_ms + from_ms) * MILLISECOND_NS,
            end_ns: (start_ms + to_ms) * MILLISECOND_NS,
            ..Span::default()
        });
        self.0.last_mut().unwrap()
    }

    fn add_round(&mut self, parent: u64, role: &str, period_ms: [u64; 2]) -> &mut Span {
        let round = self.add(parent, "raft.read_index", period_ms);
        round.attributes.push(attribute("raft.role", Value::Str(role.into())));
        round.attributes.push(attribute("raft.store_id", Value::Int(1)));
        round
    }
}

fn fail(span: &mut Span, error: &str) {
    span.status = Status::Error("failed".into());
    span.attributes.push(attribute("error.type", Value::Str(error.into())));
}

/// Returns the spans that `fill` gives each of some traces.
fn traces(count: u64, fill: impl Fn(u64, &mut Trace)) -> TraceSet {
    let mut spans = Vec::new();
    for number in 0..count {
        let mut trace = Trace::new(number);
        fill(number, &mut trace);
        spans.extend(trace.0);
    }
    TraceSet { resources: vec![Default::default()], spans }
}

/// Returns 40 reads of a store with the spans of the convention. Every fourth times out after its round.
fn reads_of_another_store() -> TraceSet {
    traces(40, |number, trace| {
        if number % 4 == 3 {
            fail(trace.add(0, "raft.read", [0, 5]), "deadline_exceeded");
        } else {
            trace.add(0, "raft.read", [0, 10]);
            trace.add(1, "raft.apply_wait", [5, 7]);
            trace.add(1, "raft.storage_read", [7, 10]);
        }
        let round = trace.add_round(1, "leader", [0, 5]);
        round.attributes.push(attribute("wait.mailbox_ns", Value::Int(1_000_000)));
    })
}

/// Returns the picture that a subcommand writes.
fn picture(traces: &TraceSet, subcommand: &str, options: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    let mut file = fs::File::create(directory.path().join("reads.json")).unwrap();
    format::write(traces, &mut file, Format::OtlpJson).unwrap();

    stdout_of_line(&directory, &format!("{subcommand} reads.json {options}"));
    let name = options.rsplit(' ').next().unwrap();
    fs::read_to_string(directory.path().join(name)).unwrap()
}

fn draw(traces: &TraceSet) -> String {
    picture(traces, "draw", "-o map.svg")
}

/// Returns 20 reads with TiKV's five stage names, and with the attributes of their waits if `has_waits`.
fn reads_with_stage_names(has_waits: bool) -> TraceSet {
    traces(20, |_, trace| {
        trace.add(0, "async_snapshot", [0, 10]);
        trace.add(1, "route", [1, 2]);
        trace.add(1, "propose", [3, 4]);
        trace.add(3, "inspect", [3, 4]);
        trace.add(1, "apply_reads", [9, 10]);

        if has_waits {
            let [.., propose, _, served] = &mut trace.0[..] else { unreachable!() };
            propose.attributes.push(attribute("wait.mailbox_ns", Value::Int(2_000_000)));
            served.attributes.push(attribute("raft.applied_index", Value::Int(7)));
            served.attributes.push(attribute("wait.quorum_ns", Value::Int(5_000_000)));
        }
    })
}

/// Returns the exit status of `check --trace`, and the descriptions of its gaps.
fn check(traces: &TraceSet) -> (Option<i32>, Vec<String>) {
    let directory = tempfile::tempdir().unwrap();
    let mut file = fs::File::create(directory.path().join("reads.json")).unwrap();
    format::write(traces, &mut file, Format::OtlpJson).unwrap();

    let mut command = program::command(directory.path());
    let output = command.args(["check", "--trace", "reads.json", "--json"]).output().unwrap();
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let gaps = report["gaps"].as_array().unwrap().iter();
    (
        output.status.code(),
        gaps.map(|gap| gap["description"].as_str().unwrap().to_owned()).collect(),
    )
}

#[test]
fn the_map_of_stage_names_has_only_what_was_recorded() {
    let boxes = |has_waits| {
        let boxes = elements(&draw(&reads_with_stage_names(has_waits)), "box");
        boxes.join(", ").replace("|20", "")
    };

    assert_eq!(
        boxes(false),
        "async_snapshot, route, propose, inspect, apply_reads, unattributed, response"
    );
    assert_eq!(
        boxes(true),
        "async_snapshot, route, mailbox wait, propose, inspect, quorum wait, apply_reads, \
         unattributed, response"
    );
}

#[test]
fn check_names_what_the_stages_lack() {
    assert_eq!(check(&reads_with_stage_names(true)), (Some(0), Vec::new()));

    let (status, gaps) = check(&reads_with_stage_names(false));
    assert_eq!(status, Some(1));
    expect![[r#"
        no read has wait.mailbox_ns on propose, so the mailbox wait is unknown
        no read has raft.applied_index on apply_reads, so the waits after propose are unknown
        no read has wait.quorum_ns on apply_reads, so the quorum wait is unknown"#]]
    .assert_eq(&gaps.join("\n"));

    let mut cut_short = reads_with_stage_names(true);
    cut_short.spans.retain(|span| &*span.name != "apply_reads");
    expect!["no read has the span apply_reads, so the waits after propose are unknown"]
        .assert_eq(&check(&cut_short).1.join("\n"));
}

#[test]
fn check_fails_the_phases_of_reads_without_their_read() {
    let (status, gaps) = check(&traces(5, |_, trace| _ = trace.add(0, "raft.read_index", [0, 10])));
    assert_eq!(status, Some(1));
    expect!["no read has the span raft.read, so no read is counted"].assert_eq(&gaps.join("\n"));
}

#[test]
fn check_passes_a_read_that_a_lease_served_after_a_retry() {
    let reads = traces(5, |_, trace| {
        trace.add(0, "async_snapshot", [0, 10]);
        trace.add(1, "route", [0, 1]);
        let mode = attribute("read.mode", Value::Str("lease_local".into()));
        trace.add(1, "raft.attempt", [8, 10]).attributes.push(mode);
    });
    assert_eq!(check(&reads), (Some(0), Vec::new()));
}

#[test]
fn check_passes_spans_without_a_defect_and_without_reads() {
    for name in ["raft.write", "checkout"] {
        let requests = traces(5, |_, trace| _ = trace.add(0, name, [0, 10]));
        assert_eq!(check(&requests), (Some(0), Vec::new()), "{name}");
    }
}

#[test]
fn another_store_has_one_line_from_request_to_response() {
    let svg = draw(&reads_of_another_store());
    assert_eq!(
        elements(&svg, "box"),
        [
            "raft.read|40",
            "mailbox wait|40",
            "raft.read_index|40",
            "quorum wait|40",
            "10 failed|deadline_exceeded",
            "apply wait|30",
            "engine read|30",
            "response|30",
        ]
    );

    // Of 350 ms in all, 40 are in the mailbox, 160 in the round, 60 before apply and 90 in the engine.
    let rows = elements(&svg, "row");
    let shares = rows.iter().filter_map(|row| row.split('|').find(|text| text.ends_with('%')));
    assert_eq!(Vec::from_iter(shares), ["11%", "46%", "0%", "17%", "26%", "100%"]);
}

#[test]
fn a_step_that_only_some_reads_record_counts_those_and_roles_share_a_line() {
    let svg = draw(&traces(50, |number, trace| {
        let is_lagging = number % 10 == 0;
        trace.add(0, "raft.read", [0, if is_lagging { 82 } else { 2 }]);
        trace.add_round(1, if number < 30 { "follower" } else { "leader" }, [0, 2]);
        if is_lagging {
            trace.add(1, "raft.apply_wait", [2, 82]);
        }
    }));

    assert!(elements(&svg, "box").contains(&"apply wait|5 of 50".to_owned()), "{svg}");
    assert!(elements(&svg, "row").iter().any(|row| row.starts_with("80.0 ms|80.0 ms|")), "{svg}");
    expect!["on a follower: 30 · on the leader: 20"].assert_eq(&elements(&svg, "label").join("\n"));
}

#[test]
fn each_attempt_of_a_failed_read_has_its_place() {
    let svg = draw(&traces(10, |_, trace| {
        fail(trace.add(0, "raft.read", [0, 55]), "no_leader");
        fail(trace.add_round(1, "leader", [0, 2]), "no_leader");
        fail(trace.add_round(1, "leader", [52, 55]), "no_leader");
    }));

    let boxes = elements(&svg, "box");
    assert_eq!(boxes[2..], ["wait without response|10", "backoff|10", "10 failed|no_leader"]);
    let rows = elements(&svg, "row");
    let medians =
        rows.iter().filter_map(|row| row.split('|').next()).filter(|it| it.ends_with("ms"));
    assert_eq!(Vec::from_iter(medians), ["2.00 ms", "50.0 ms", "3.00 ms"]);
}

#[test]
fn a_normal_read_in_the_trace_of_a_slow_one_is_not_of_the_finding() {
    let traces = traces(200, |number, trace| {
        let engine_ms = if (100..120).contains(&number) { 60 } else { 1 };
        trace.add(0, "GET /pair", [0, 3 + engine_ms]);
        for (read, start_ms, engine_ms) in [(2, 0, 1), (5, 2, engine_ms)] {
            trace.add(1, "raft.read", [start_ms, start_ms + 1 + engine_ms]);
            trace.add_round(read, "leader", [start_ms, start_ms + 1]);
            trace.add(read, "raft.storage_read", [start_ms + 1, start_ms + 1 + engine_ms]);
        }
    });

    let svg = picture(&traces, "slow", "--picture call-flow -o map.svg");
    expect!["At 14:13:30.002-14:13:31.963 UTC, this fault slowed 20 of 400 reads. They took 61.0 ms on average, and normal ones 2.00 ms."].assert_eq(&labels_with(&svg, "20 of 400"));
    expect![[r#"
        20 reads waited here for 60.0 ms
        the 20 reads of this finding: mean"#]]
    .assert_eq(&labels_with(&svg, "20 reads"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_map_and_the_chart_of_a_sample_say_that_it_is_one_medium_test() {
    let all = reads_of_another_store();
    let mut kept = all.clone();
    for root in kept.spans.iter_mut().filter(|span| span.parent_span_id.is_none()) {
        root.attributes.push(attribute("raftlens.kept", Value::Str("percentile".into())));
    }

    for options in ["-o a.svg", "--max-nodes 40 -o a.svg", "-o a.dot"] {
        assert!(picture(&kept, "draw", options).contains("sample"), "{options}");
        assert!(!picture(&all, "draw", options).contains("sample"), "{options}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_map_of_two_runs_has_both_counts_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    let script = include_str!("../../examples/lease.sim");
    simulate(&directory, "long", script);
    simulate(&directory, "short", &script.replace("86ms", "5ms"));

    let line = "diff long/script.otlp.jsonl short/script.otlp.jsonl -o diff.svg";
    let output = program::command(directory.path()).args(line.split(' ')).output().unwrap();
    assert_eq!(output.status.code(), Some(1));

    let svg = fs::read_to_string(directory.path().join("diff.svg")).unwrap();
    assert!(elements(&svg, "box").contains(&"quorum wait|0 → 99".to_owned()), "{svg}");
    assert!(elements(&svg, "label").contains(&"lease valid: 100 → 1".to_owned()), "{svg}");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_source_changes_no_count_of_a_wait_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    simulate(&directory, "run", MIXED);
    fs::create_dir_all(directory.path().join("other/src")).unwrap();
    fs::write(directory.path().join("other/src/lib.rs"), "pub fn unrelated() {}\n").unwrap();

    for options in ["", " --source other"] {
        let line = format!("draw run/script.otlp.jsonl -f dot{options}");
        let dot = stdout_of_line(directory.path(), &line);
        let count = |wait: &str| -> u64 {
            let labels = dot.split("label=\"").filter_map(|label| label.strip_prefix(wait));
            let digits = labels.map(|rest| rest.split(|it: char| !it.is_ascii_digit()).next());
            digits.map(|digits| digits.unwrap().parse::<u64>().unwrap()).sum()
        };
        assert_eq!([count("quorum wait\\n"), count("mailbox wait\\n")], [30, 100], "{dot}");
    }
}

#[test]
fn a_read_that_fails_in_the_mailbox_has_not_reached_its_read_index() {
    let traces = traces(40, |number, trace| {
        let has_failed = number % 4 == 3;
        let read = trace.add(0, "raft.read", [0, 5]);
        if has_failed {
            fail(read, "cancelled");
        }
        let mailbox_ns = if has_failed { 5_000_000 } else { 1_000_000 };
        let round = trace.add_round(1, "leader", [0, 5]);
        round.attributes.push(attribute("wait.mailbox_ns", Value::Int(mailbox_ns)));
    });

    let boxes = elements(&draw(&traces), "box");
    assert_eq!(boxes[..2], ["raft.read|40", "mailbox wait|40"]);
    assert!(boxes.contains(&"raft.read_index|30".to_owned()), "{boxes:?}");
}
