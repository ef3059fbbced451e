//! What the outputs say of a scripted incident, against what the script did.

use std::collections::{BTreeSet, HashMap};
use std::fs;
use std::path::Path;

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use raftlens_tracer::model::{Span, SpanId, TraceSet};
use serde_json::Value;
use tempfile::TempDir;

use crate::own_runs::{raftlens, shown};

/// Runs commands, separated by `;`, into `run/`. The leader is n1. Also returns what `sim` printed.
fn replay(commands: &str) -> (TempDir, String) {
    let directory = tempfile::tempdir().unwrap();
    let script = format!("world renew-by-tick=on;elect n1;write n1 k v;run 25ms;{commands}");
    fs::write(directory.path().join("a.sim"), script.replace(';', "\n")).unwrap();

    let printed = raftlens(directory.path(), "sim --script a.sim -o run");
    (directory, printed)
}

fn jaeger_rows(commands: &str) -> TraceSet {
    shown(&replay(commands).0.path().join("run/script.jaeger.json"))
}

fn report(directory: &Path, run: &str) -> Value {
    serde_json::from_str(&raftlens(directory, &format!("slow {run}/script.otlp.jsonl --json")))
        .unwrap()
}

/// Returns the label of the first finding, and the digits of the stores at fault.
pub(crate) fn first_finding(directory: &Path, run: &str) -> String {
    let finding = &report(directory, run)["findings"][0];
    let places = finding["at_fault"].as_array().unwrap().iter();
    let names = String::from_iter(places.map(|place| place["name"].as_str().unwrap()));
    format!(
        "{} {}",
        finding["label"].as_str().unwrap(),
        names.replace(|it: char| !it.is_ascii_digit(), "")
    )
}

fn by_id(rows: &TraceSet) -> HashMap<SpanId, &Span> {
    rows.spans.iter().map(|span| (span.span_id, span)).collect()
}

/// Returns the names from the root span to each row of a read, by which Jaeger compares traces.
pub(crate) fn read_paths(rows: &TraceSet) -> BTreeSet<String> {
    let by_id = by_id(rows);
    let mut paths = BTreeSet::new();
    for row in &rows.spans {
        let ancestors = std::iter::successors(Some(row), |row| Some(by_id[&row.parent_span_id?]));
        let mut names = Vec::from_iter(ancestors.map(|row| &*row.name));
        names.reverse();
        paths.insert(names.join(" > "));
    }
    paths.retain(|path| path.starts_with("async_snapshot"));
    paths
}

/// Asserts that each row has a duration and lies within its parent, and that a cause starts before all others.
pub(crate) fn assert_no_jaeger_warning(rows: &TraceSet) {
    let by_id = by_id(rows);
    for row in &rows.spans {
        assert!(row.duration_ns() >= 1_000, "{row:?}");
        let Some(parent) = row.parent_span_id.map(|parent| by_id[&parent]) else { continue };
        assert!(parent.start_ns <= row.start_ns && row.end_ns <= parent.end_ns, "{row:?}");

        if row.name.starts_with("cause") {
            let siblings =
                rows.spans.iter().filter(|other| other.parent_span_id == row.parent_span_id);
            assert_eq!(siblings.filter(|other| other.start_ns <= row.start_ns).count(), 1);
        }
    }
}

#[test]
fn a_slow_read_has_every_row_of_a_fast_one() {
    for (read, fault) in [
        ("read n1 k quorum", "slow * 15ms"),
        ("read n3 k replica", "stall apply n3 40ms;write n1 k w;run 1ms"),
    ] {
        let fast = read_paths(&jaeger_rows(read));
        let slow = read_paths(&jaeger_rows(&format!("{fault};{read}")));
        assert!(fast.len() > 8 && fast.is_subset(&slow), "{fast:#?} {slow:#?}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_healthy_direction_of_a_link_has_no_long_transit_medium_test() {
    for (fault, read) in
        [("slow n2,n3->n1 60ms", "read n1 k"), ("lose n2,n3->n1 60%", "read n1 k quorum")]
    {
        let rows = jaeger_rows(&format!("{fault};repeat 7ms for 400ms {read};heal;run 100ms"));
        let is_long = |name: &str| {
            rows.spans.iter().any(|row| &*row.name == name && row.duration_ns() > 1_000_000)
        };
        assert!(is_long("quorum wait") && !is_long("heartbeat in transit"), "{fault}");
    }
}

#[test]
fn the_overview_has_the_transit_and_only_the_reads_that_waited_for_a_quorum() {
    let (run, _) = replay(
        "slow * 2ms;repeat 2ms for 14ms read n3 k replica;repeat 10ms for 200ms read n1 k quorum",
    );
    let dot = raftlens(run.path(), "draw run/script.otlp.jsonl -f dot");

    for node in ["quorum wait\\n20×", "request in transit\\n7×", "response in transit\\n7×"] {
        assert!(dot.contains(node), "{node}: {dot}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn an_engine_that_overloads_the_raft_thread_is_still_the_cause_medium_test() {
    for (burden, cause) in [("blocks 30", "engine_blocks 2"), ("snapshots", "engine_snapshot 2")] {
        let each = if burden == "snapshots" { "15ms" } else { "500us" };
        let (run, _) = replay(&format!(
            "a: repeat 10ms for 1s read n2 k replica;run 600ms;burden n2 {burden} {each};run 200ms;burden n2 {burden} 0ms"
        ));
        assert_eq!(first_finding(run.path(), "run"), cause);
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_large_script_says_that_it_records_only_stages_and_keeps_every_read_long_test() {
    let (run, printed) = replay(
        "a: repeat 500us for 1.5s read n3 k replica;run 1s;stall apply n3 400ms;write n1 k w",
    );
    assert!(printed.contains("only their stages") && printed.contains("a sample"), "{printed}");
    assert_eq!(report(run.path(), "run")["reads"], 3_000);
    assert_eq!(first_finding(run.path(), "run"), "apply_lag_replica 3");

    // Reads that outlast their batch of spans are root spans too.
    let rows = shown(&run.path().join("run/script.jaeger.json"));
    assert_no_jaeger_warning(&rows);
    let reads = rows.spans.iter().filter(|row| &*row.name == "async_snapshot").count();
    assert!((500..1_100).contains(&reads), "{reads}");
}

#[test]
fn each_option_in_the_manual_is_accepted() {
    let page = include_str!("../../docs/scripts.md");
    let section = page.split("\n## ").find(|section| section.starts_with("The world")).unwrap();
    let cells = section.lines().filter_map(|row| row.split('|').nth(1));
    let options =
        Vec::from_iter(cells.flat_map(|cell| cell.split('`')).filter(|word| word.contains('=')));

    assert!(options.len() > 15, "{options:?}");
    for option in options {
        // A threshold needs a read pool.
        let preset = if option.starts_with("busy-threshold=") { "tikv" } else { "" };
        let script = format!("world {preset} {option}\nelect n1");

        let empty_file = |_: &str| Ok(String::new());
        let script = raftlens_store_sim::script::inline_config(&script, empty_file).unwrap().script;
        raftlens_store_sim::script::play(&script, &[]).expect(option);
    }
}

#[test]
fn a_script_in_utf_16_runs() {
    let directory = tempfile::tempdir().unwrap();
    let script = "\u{feff}world\r\nelect n1\r\nrun 100µs\r\nwrite n1 k v\r\n".encode_utf16();
    fs::write(directory.path().join("a.sim"), Vec::from_iter(script.flat_map(u16::to_le_bytes)))
        .unwrap();
    assert!(raftlens(directory.path(), "sim --script a.sim").contains("-> written"));
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn injected_runs_share_no_trace_id_and_have_reads_as_root_spans_long_test() {
    let directory = tempfile::tempdir().unwrap();
    let [one, other] = ["disk_sync", "quorum_network"].map(|fault| {
        raftlens(directory.path(), &format!("sim --inject {fault} --seeds 7 -o {fault}"));
        let file = fs::read(directory.path().join(fault).join("seed-7.otlp.jsonl")).unwrap();
        let mut reads = raftlens_tracer::format::read(&file[..]).unwrap().traces.spans;

        reads.retain(|span| &*span.name == "async_snapshot");
        assert!(
            reads
                .iter()
                .all(|read| read.parent_span_id.is_none() && read.attribute("sim.op").is_some())
        );
        BTreeSet::from_iter(reads.iter().map(|read| read.trace_id))
    });
    assert!(!one.is_empty() && one.is_disjoint(&other));
}

#[test]
fn the_details_of_a_retried_read_have_its_error() {
    let directory = tempfile::tempdir().unwrap();
    let script = "world tikv\nelect n1\nwrite n1 k v\ngets: repeat 500ms for 60s read leader k\nrun 35s\ncrash n1\n";
    fs::write(directory.path().join("a.sim"), script).unwrap();
    raftlens(directory.path(), "sim --script a.sim -o run");

    let details = raftlens(directory.path(), "explain run/script.otlp.jsonl --verbose");

    expect![[r#"
        0 ns  attempt 1 on store 1: stopped         ▏
        0 ns     0 ns  ├─ attempt 1: stopped                         ▏
        retries, errors              the client retried after an error: stopped"#]]
    .assert_eq(&lines_with(&details, ": stopped"));
}
