//! The map of reads of another store, of a sample and of two runs, and the same reads with `--source`.
//!
//! The oracle checks the geometry and the figures of the maps of the reference store.

use std::fs;

use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::{Attribute, Span, SpanId, Status, TraceId, TraceSet, Value};
use tempfile::TempDir;

use crate::pictures::texts;
use crate::program::stdout_of_line;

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

/// Returns 40 reads of a store with the spans of the convention. Every fourth times out in its round.
fn reads_of_another_store() -> TraceSet {
    let mut spans = Vec::new();
    for read in 0..40_u64 {
        let start_ns = (1_790_000_000_000 + read * 100) * MILLISECOND_NS;
        let span = |id: u64, name: &str, [from_ms, to_ms]: [u64; 2]| Span {
            trace_id: TraceId(u128::from(read + 1)),
            span_id: SpanId(id),
            parent_span_id: (id > 1).then_some(SpanId(1)),
            name: name.into(),
            start_ns: start_ns + from_ms * MILLISECOND_NS,
            end_ns: start_ns + to_ms * MILLISECOND_NS,
            ..Span::default()
        };

        let has_failed = read % 4 == 3;
        let mut root = span(1, "raft.read", [0, if has_failed { 5 } else { 10 }]);
        let mut round = span(2, "raft.read_index", [0, 5]);
        round.attributes.push(attribute("raft.role", Value::Str("leader".into())));
        round.attributes.push(attribute("wait.mailbox_ns", Value::Int(1_000_000)));

        if has_failed {
            root.status = Status::Error("timed out".into());
            root.attributes.push(attribute("error.type", Value::Str("deadline_exceeded".into())));
        } else {
            spans.push(span(3, "raft.apply_wait", [5, 7]));
            spans.push(span(4, "raft.storage_read", [7, 10]));
        }
        spans.extend([root, round]);
    }
    TraceSet { resources: vec![Default::default()], spans }
}

fn draw(traces: &TraceSet, options: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    let mut file = fs::File::create(directory.path().join("reads.json")).unwrap();
    format::write(traces, &mut file, Format::OtlpJson).unwrap();
    stdout_of_line(directory.path(), format!("draw reads.json {options}").trim_end())
}

#[test]
fn another_store_has_one_line_from_request_to_response() {
    let svg = draw(&reads_of_another_store(), "");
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
fn the_map_and_the_chart_of_a_sample_say_that_it_is_one() {
    let all = reads_of_another_store();
    let mut kept = all.clone();
    for root in kept.spans.iter_mut().filter(|span| span.parent_span_id.is_none()) {
        root.attributes.push(attribute("raftlens.kept", Value::Str("percentile".into())));
    }

    for options in ["", "--max-nodes 40", "-f dot"] {
        assert!(draw(&kept, options).contains("sample"), "{options}");
        assert!(!draw(&all, options).contains("sample"), "{options}");
    }
}

#[test]
fn the_map_of_two_runs_has_both_counts() {
    let directory = tempfile::tempdir().unwrap();
    let script = include_str!("../../examples/lease.sim");
    simulate(&directory, "long", script);
    simulate(&directory, "short", &script.replace("86ms", "5ms"));

    let line = "diff long/script.otlp.jsonl short/script.otlp.jsonl -o diff.svg";
    let output = crate::program::command(directory.path()).args(line.split(' ')).output().unwrap();
    assert_eq!(output.status.code(), Some(1));

    let svg = fs::read_to_string(directory.path().join("diff.svg")).unwrap();
    assert!(elements(&svg, "box").contains(&"quorum wait|0 → 99".to_owned()), "{svg}");
    assert!(elements(&svg, "label").contains(&"lease valid: 100 → 1".to_owned()), "{svg}");
}

#[test]
fn a_source_changes_no_count_of_a_wait() {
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
