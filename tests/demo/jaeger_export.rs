//! The Jaeger export as opened in Jaeger, for the demo, for simulated runs with injected faults, and
//! for the flight recorder. Each trace must be complete, and each slow read must show where its
//! time went.

use std::collections::{HashMap, HashSet};
use std::fs;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::OnceLock;

use expect_test::expect;
use raftlens_formats::internal::format;
use raftlens_model::internal::view::SpanView as _;
use raftlens_test_support::snapshot::lines_with;
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{self, Span, TraceSet};
use raftlens_views::internal::viewer;
use serde_json::Value;

use crate::program;
use crate::shared_run::copy_demo_output;

fn raftlens(folder: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftlens"));
    command.env_remove("OTEL_EXPORTER_OTLP_ENDPOINT").current_dir(folder).args(arguments);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{arguments:?}: {}", program::stderr(&output));
    output
}

/// Returns the output directory of the demo, which runs once.
fn demo_dir() -> &'static Path {
    static FOLDER: OnceLock<tempfile::TempDir> = OnceLock::new();
    let folder = FOLDER.get_or_init(|| {
        let folder = tempfile::tempdir().unwrap();
        copy_demo_output(folder.path());
        folder
    });
    folder.path()
}

/// Returns the spans of a file that a trace viewer shows.
fn shown(file: &Path) -> TraceSet {
    let report = format::read_shown_as(&fs::read(file).unwrap()[..], Format::JaegerJson);
    assert!(report.error.is_none(), "{:?}", report.error);
    report.traces
}

fn is_read(span: &Span) -> bool {
    &*span.name == "async_snapshot"
}

/// Asserts that each trace is one connected tree, that child spans cover every read of 1 ms or
/// more, and that slow and failed reads have a cause.
#[track_caller]
fn assert_complete(shown: &TraceSet) -> usize {
    assert_eq!(viewer::check(shown), []);
    let is_first = |span: &&Span| span.parent_span_id.is_none();
    let reads = shown.spans.iter().filter(is_first).filter(|span| is_read(span));
    let mut long = 0;
    for read in reads.filter(|span| span.duration_ns() >= 1_000_000) {
        long += 1;
        let is_below = |span: &&Span| {
            span.trace_id == read.trace_id && span.parent_span_id == Some(read.span_id)
        };
        let covered: u64 = shown.spans.iter().filter(is_below).map(Span::duration_ns).sum();
        let share = covered as f64 / read.duration_ns() as f64;
        assert!(share >= 0.95, "{} {}: {share}", read.name, read.trace_id);

        let is_slow = *read.attribute("slow").unwrap() == model::Value::Bool(true);
        if is_slow || read.has_failed() {
            // One in the ordinary tail has only its own verdict, and no label of the report.
            let label = read.text("cause").or(read.text("raftlens.label"));
            assert!(label.is_some(), "{} {}", read.name, read.trace_id);
        }
    }
    long
}

#[test]
fn demo_traces_are_complete() {
    let folder = demo_dir();
    let all = shown(&folder.join("traces.jaeger.json"));
    assert!(assert_complete(&all) > 20);
    let services = all.resources.iter().filter_map(|it| it.service_name());
    for store in ["store-1", "store-2", "store-3"] {
        assert!(services.clone().any(|name| name == store), "no {store}");
    }
    let slow = shown(&folder.join("slow_reads.jaeger.json"));
    assert!(assert_complete(&slow) > 20);
    assert!(slow.spans.iter().all(|span| &*span.name != "write"));

    // How many reads are slow depends on the machine. Each of them is in that file, and not all others are.
    let reads = |traces: &TraceSet| traces.spans.iter().filter(|span| is_read(span)).count();
    let in_file: HashSet<_> = slow.spans.iter().map(|span| span.trace_id).collect();
    let is_slow = |span: &&Span| span.attribute("slow") == Some(&model::Value::Bool(true));
    let mut slow_reads = all.spans.iter().filter(|span| is_read(span)).filter(is_slow);
    assert!(slow_reads.all(|read| in_file.contains(&read.trace_id)));
    assert!(reads(&slow) < reads(&all));
}

#[test]
fn each_read_has_the_stages_that_it_passed_in_order_and_few_details() {
    let all = shown(&demo_dir().join("traces.jaeger.json"));
    let mut traces: HashMap<_, Vec<&Span>> = HashMap::new();
    for span in &all.spans {
        traces.entry(span.trace_id).or_default().push(span);
    }

    let mut modes = HashSet::new();
    for spans in traces.values_mut() {
        // As a viewer sorts them.
        spans.sort_by_key(|span| span.start_ns);
        let Some(mode) =
            spans.iter().find(|span| is_read(span)).and_then(|it| it.text("read.mode"))
        else {
            continue;
        };
        let stages = ["inspect", "route", "propose", "inspect", "apply_reads"];
        let names = spans.iter().map(|span| &*span.name);
        let found: Vec<&str> = names.filter(|name| stages.contains(name)).collect();

        match mode {
            "lease_local" | "lease_shared" => assert_eq!(found, ["inspect"]),
            "read_index" | "read_quorum" | "replica_quorum" => assert_eq!(found, stages, "{mode}"),
            _ => continue,
        }
        for snapshot in spans.iter().filter(|span| &*span.name == "engine snapshot") {
            assert!(snapshot.attribute("laid").is_some(), "only its duration is recorded");
        }

        // Beyond one screen, the work of a Raft thread needs 5% of the read. Fitting moves it a little.
        let whole_ns = spans.iter().map(|span| span.duration_ns()).max().unwrap();
        let mut details = spans.iter().filter(|span| span.name.starts_with("Raft thread"));
        let has_minor = details.any(|span| span.duration_ns() + 10_000 < whole_ns / 20);
        assert!(spans.len() <= 18 || !has_minor, "{} rows in {}", spans.len(), spans[0].trace_id);
        modes.insert(mode);
    }
    assert!(modes.contains("lease_local") && modes.contains("replica_quorum"), "{modes:?}");
}

#[test]
#[ignore = "long: a simulated run for each fault"]
fn simulated_traces_are_complete_under_every_fault_long_test() {
    let folder = tempfile::tempdir().unwrap();
    raftlens(folder.path(), &["sim", "--inject", "random", "--seeds", "1..30", "-o", "."]);
    let mut long = 0;
    for entry in fs::read_dir(folder.path()).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        if name.ends_with(".otlp.jsonl") {
            raftlens(folder.path(), &["convert", &name, "-o", "run.jaeger.json"]);
            long += assert_complete(&shown(&folder.path().join("run.jaeger.json")));
        }
    }
    assert!(long > 100, "{long}");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn jaeger_export_and_full_record_give_the_same_verdicts_and_charts_long_test() {
    let folder = demo_dir();
    for verb in [&["slow", "--totals"][..], &["draw", "--title", "all"], &["slow", "--json"]] {
        let of = |file| raftlens(folder, &[verb, &[file]].concat()).stdout;
        let (record, view) = (of("traces.otlp.jsonl"), of("traces.jaeger.json"));
        let text = |bytes: &[u8]| {
            String::from_utf8_lossy(bytes).replace("traces.otlp.jsonl", "traces.jaeger.json")
        };
        assert!(text(&record) == text(&view), "{verb:?}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn slow_reads_file_has_the_same_causes_as_the_full_record_medium_test() {
    let folder = demo_dir();
    let causes = |file: &str| {
        let said: Value =
            serde_json::from_slice(&raftlens(folder, &["slow", "--json", file]).stdout).unwrap();
        let groups = said["groups"].as_array().unwrap().iter();
        let counts = groups.map(|it| (it["name"].to_string(), it["count"].as_u64()));
        (said["judged"].as_u64(), counts.collect::<Vec<_>>())
    };
    let record = causes("traces.otlp.jsonl");
    assert!(record.0 > Some(0));
    assert_eq!(causes("slow_reads.jaeger.json"), record);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn two_reads_are_compared_by_their_waits_medium_test() {
    let folder = demo_dir();
    let all = shown(&folder.join("slow_reads.jaeger.json"));
    let mut reads: Vec<&Span> = all.spans.iter().filter(|it| it.text("cause").is_some()).collect();
    reads.retain(|span| span.name.starts_with("async_snapshot"));
    reads.sort_by_key(|span| span.duration_ns());
    let of = |read: &Span, file: &str| {
        let id = read.trace_id.to_string();
        raftlens(folder, &["convert", "traces.otlp.jsonl", "--trace-id", &id, "-o", file]);
    };
    of(reads[0], "quick.otlp.jsonl");
    of(reads[reads.len() - 1], "slow.otlp.jsonl");
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftlens"));
    let files = ["diff", "quick.otlp.jsonl", "slow.otlp.jsonl"];
    let output = command.args(files).current_dir(folder).output().unwrap();
    let told = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "they differ: {}", program::stderr(&output));
    // The figures depend on the run.
    expect!["the second read took "]
        .assert_eq(told.split(|it: char| it.is_ascii_digit()).next().unwrap());
    assert!(told.contains("wait state"), "{told}");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn convert_filters_traces_long_test() {
    let folder = demo_dir();
    let convert = |arguments: &[&str]| {
        let arguments = [&["convert", "traces.otlp.jsonl", "--json"][..], arguments].concat();
        let output = raftlens(folder, &arguments);
        let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
        (summary["traces"].as_u64().unwrap(), program::stderr(&output))
    };
    let (all, told) = convert(&["-o", "a.jaeger.json", "-v"]);
    assert!(told.contains("embedded for raftlens") && told.contains("--full-record"), "{told}");
    let (slow, told) = convert(&["-o", "b.jaeger.json", "--slow=100us"]);
    assert!(!told.contains("embedded") && !told.contains("only raftlens"), "{told}");
    let (slower, _) = convert(&["-o", "b.jaeger.json", "--slow=5ms"]);
    assert!(0 < slower && slower <= slow && slow < all, "{slower} {slow} {all}");
    // Which reads count as slow depends on how fast the others were.
    let (by_itself, _) = convert(&["-o", "b.jaeger.json", "--slow"]);
    assert!(0 < by_itself && by_itself < all, "{by_itself} of {all}");
    let (failed, _) = convert(&["-o", "b.jaeger.json", "--slow=1h"]);
    assert!(failed < slower, "none is as slow, and failed ones stay: {failed} of {slower}");
    let (of_store, _) = convert(&["-o", "c.otlp.jsonl", "--service", "store-2"]);
    assert!(0 < of_store && of_store < all, "{of_store} of {all}");
    let read = shown(&folder.join("b.jaeger.json")).spans[0].trace_id.to_string();
    let (one, _) = convert(&["-o", "d.jaeger.json", "--trace-id", &read]);
    assert_eq!(one, 1);
    let (_, told) = convert(&["-o", "e.jaeger.json", "--full-record", "-v"]);
    assert!(!told.contains("embedded for raftlens"), "{told}");
    let full = shown(&folder.join("e.jaeger.json"));
    assert!(full.spans.iter().any(|span| &*span.name == "async_snapshot"));
    assert_eq!(viewer::check(&viewer::hide_ambiguous_links(&full)), []);
    for nothing in [["--service", "store-9"], ["--trace-id", &format!("{:032x}", 0x12)]] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftlens"));
        command.args(["convert", "traces.otlp.jsonl", "-o", "f.jaeger.json"]).args(nothing);
        let output = command.current_dir(folder).output().unwrap();
        assert_eq!(output.status.code(), Some(1), "{nothing:?}");
        assert!(!folder.join("f.jaeger.json").exists(), "{nothing:?}");
    }
}

#[test]
fn viewer_limitations_are_reported() {
    let folder = tempfile::tempdir().unwrap();
    let span = |id: u64, parent: u64| {
        serde_json::json!({
            "traceId": "000000000000000000000000000000aa", "spanId": format!("{id:016x}"),
            "parentSpanId": format!("{parent:016x}"), "name": "call",
            "startTimeUnixNano": "1790000000000000000", "endTimeUnixNano": "1790000000000009000",
        })
    };
    let ring = serde_json::json!({ "resourceSpans": [{ "scopeSpans": [{
        "spans": [span(1, 2), span(2, 1)],
    }] }] });
    fs::write(folder.path().join("ring.json"), ring.to_string()).unwrap();
    for (output, warning) in [
        (
            "out.jaeger.json",
            expect![
                "raftlens: out.jaeger.json: 1 trace has no root: a viewer shows an empty page; see trace 000000000000000000000000000000aa"
            ],
        ),
        (
            "out.otlp.json",
            expect![
                "raftlens: out.otlp.json: 1 trace has no root: a viewer shows an empty page; see trace 000000000000000000000000000000aa"
            ],
        ),
    ] {
        let told =
            program::stderr(&raftlens(folder.path(), &["convert", "ring.json", "-o", output]));
        warning.assert_eq(&lines_with(&told, "root"));
    }
}
