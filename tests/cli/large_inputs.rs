//! An input that exceeds the window gives the results of the same input in memory.

use std::collections::BTreeSet;
use std::fs::File;

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use raftlens_test_support::workload::{Fault, Workload};
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{TraceId, TraceSet};
use serde_json::Value;

use crate::production::Run;
use crate::sandbox::Sandbox;

const INPUT: &str = "in.otlp.jsonl";
const SMALL_WINDOW: [&str; 2] = ["--window", "1MiB"];

fn with_input(mut traces: TraceSet) -> Sandbox {
    traces.spans.sort_by_key(|span| span.start_ns);
    let sandbox = Sandbox::new();
    sandbox.write(INPUT, &traces, Format::OtlpJsonLines);
    sandbox
}

fn services(requests: usize) -> TraceSet {
    Workload {
        seed: 7,
        requests,
        services: 3,
        operations: 4,
        has_fan_out: true,
        fault: Fault::SlowTenant,
    }
    .traces()
}

/// Returns the output of a command that streams the input.
fn streamed(sandbox: &Sandbox, arguments: &[&str]) -> String {
    let output = sandbox.command(&[arguments, &[INPUT], &SMALL_WINDOW].concat()).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && !stderr.contains("loading all"), "{stderr}");
    String::from_utf8(output.stdout).unwrap()
}

fn report(sandbox: &Sandbox) -> Value {
    serde_json::from_str(&streamed(sandbox, &["slow", "--json"])).unwrap()
}

/// Compares the lines of both outputs, in any order.
fn assert_same(sandbox: &Sandbox, arguments: &[&str]) {
    let outputs = [sandbox.stdout(&[arguments, &[INPUT]].concat()), streamed(sandbox, arguments)];
    let [whole, in_parts] = outputs.each_ref().map(|text| text.lines().collect::<BTreeSet<_>>());
    let different: Vec<_> = whole.symmetric_difference(&in_parts).take(4).collect();
    assert!(different.is_empty() && !whole.is_empty(), "{arguments:?}: {different:#?}");
}

fn trace_ids(traces: &TraceSet) -> BTreeSet<TraceId> {
    traces.spans.iter().map(|span| span.trace_id).collect()
}

fn assert_all_commands_agree(sandbox: &Sandbox) {
    let report = report(sandbox);
    let example = report["findings"][0]["examples"][0].as_str().unwrap();
    assert_same(sandbox, &["explain"]);
    assert_same(sandbox, &["explain", "--trace-id", example, "-f", "mermaid"]);
    assert_same(sandbox, &["draw", "-f", "dot"]);
    assert_same(sandbox, &["draw", "--trace-id", example, "-f", "dot"]);

    for name in ["out.jaeger.json", "out.otlp.pb", "out.otlp.json"] {
        sandbox.stdout(&["convert", INPUT, "--slow", "-o", name]);
        let whole = sandbox.read(name);
        streamed(sandbox, &["convert", "--slow", "-o", name]);
        let in_parts = sandbox.read(name);

        assert_eq!(
            (trace_ids(&in_parts), in_parts.spans.len()),
            (trace_ids(&whole), whole.spans.len())
        );
        assert_eq!(
            sandbox.json(&["slow", name])["findings"][0]["headline"],
            report["findings"][0]["headline"]
        );
    }

    let page = &sandbox.page(&[&[INPUT][..], &SMALL_WINDOW].concat())[0];
    let counted: u64 =
        page["all"]["requests"].as_array().unwrap().iter().filter_map(Value::as_u64).sum();
    assert_eq!(page["requests"], counted);
    // The report lists only the top rows of a budget, and the page has all.
    for key in ["requests", "slow", "failed", "p50_ns", "p99_ns", "excess_ns"] {
        let [shown, reported] =
            [page, &report].map(|json| [0, 1].map(|at| &json["budgets"][at][key]));
        assert_eq!(shown, reported, "{key}");
    }
    assert!(
        page["notes"].to_string().contains("a random sample of")
            && page["answers"][0]["example"].is_u64()
    );
}

#[test]
#[ignore = "long: a large input"]
fn service_spans_in_several_chunks_long_test() {
    let mut traces = services(8_000);
    assert!(traces.spans.len() > 20_000);

    // One late chunk has a single ID in a name that otherwise has many.
    let last_ns = traces.spans.iter().map(|span| span.start_ns).max().unwrap();
    let middle_ns = traces.spans[0].start_ns.midpoint(last_ns);
    for span in traces.spans.iter_mut().filter(|span| span.parent_span_id.is_none()) {
        span.name = format!("GET /orders/{}", span.start_ns.min(middle_ns)).into();
    }

    let sandbox = with_input(traces);
    assert_all_commands_agree(&sandbox);
    assert_same(&sandbox, &["draw", "--root", "GET /orders/*", "-f", "dot"]);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn raft_spans_long_test() {
    assert_all_commands_agree(&with_input(Run::new(1, "disk_sync", "none").traces));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_second_pass_corrects_skewed_clocks_medium_test() {
    let mut traces = services(1_000);
    let root = traces.spans.iter().find(|span| span.parent_span_id.is_none()).unwrap().resource;
    let service = |at: u32| traces.resources[at as usize].service_name();
    for span in traces.spans.iter_mut().filter(|span| service(span.resource) != service(root)) {
        span.start_ns += 5_000_000_000;
        span.end_ns += 5_000_000_000;
    }

    let sandbox = with_input(traces);
    let in_parts: Value =
        serde_json::from_str(&streamed(&sandbox, &["explain", "--json"])).unwrap();
    let whole = sandbox.json(&["explain", INPUT]);
    let steps = |found: &Value| found["critical_path"].as_array().unwrap().len();
    assert_eq!((&in_parts["trace_id"], steps(&in_parts)), (&whole["trace_id"], steps(&whole)));
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn requests_beyond_the_sample_are_counted_exported_and_explained_long_test() {
    let traces = services(20_000);
    let any = traces.spans[50_000].trace_id.to_string();
    let sandbox = with_input(traces);

    let slow = report(&sandbox)["budgets"][0]["slow"].as_u64().unwrap();
    assert_eq!(streamed(&sandbox, &["convert", "--slow"]).lines().count() as u64, slow);
    assert!(streamed(&sandbox, &["explain", "--json", "--trace-id", &any]).contains(&any));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn standard_input_is_read_twice_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    let (sandbox, path) = (Sandbox::new(), directory.path().join(INPUT));
    raftlens_tracer::format::write_file(&services(1_000), &path, Format::OtlpJsonLines).unwrap();

    let draw = |input: &str| {
        let mut command = sandbox.command(&["explain", input, "-f", "mermaid"]);
        let output = command.args(SMALL_WINDOW).stdin(File::open(&path).unwrap()).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        output.stdout
    };
    let of_file = draw(path.to_str().unwrap());
    assert!(!of_file.is_empty() && draw("-") == of_file);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_trace_that_exceeds_the_window_is_loaded_whole_medium_test() {
    let mut traces = services(2_000);
    traces.spans.iter_mut().for_each(|span| span.trace_id = TraceId(1));

    let (status, stderr) =
        with_input(traces).stderr(&[&["draw", INPUT][..], &SMALL_WINDOW].concat());
    assert!(status == Some(0) && stderr.contains("loading all"), "{stderr}");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn an_unknown_trace_is_an_error_medium_test() {
    let arguments = [&["explain", INPUT, "feedfeedfeed"][..], &SMALL_WINDOW].concat();
    let (status, stderr) = with_input(services(1_000)).stderr(&arguments);
    assert_eq!(status, Some(1), "{stderr}");
    expect!["raftlens: in.otlp.jsonl: trace feedfeedfeed not found"]
        .assert_eq(&lines_with(&stderr, "feedfeedfeed"));
}

/// Writes the root spans to one file, and all other spans to another.
fn roots_and_calls_apart() -> Sandbox {
    let (sandbox, traces) = (Sandbox::new(), services(50));
    for (name, has_roots) in [("roots.jsonl", true), ("calls.jsonl", false)] {
        let mut part = traces.clone();
        part.spans.retain(|span| span.parent_span_id.is_none() == has_roots);
        sandbox.write(name, &part, Format::OtlpJsonLines);
    }
    sandbox
}

#[test]
fn a_parent_in_another_file_makes_no_orphan() {
    let sandbox = roots_and_calls_apart();
    let warns = |files: &[&str]| {
        let output = sandbox.command(&[&["explain"], files].concat()).output().unwrap();
        String::from_utf8_lossy(&output.stderr).contains("parent")
    };

    assert!(warns(&["calls.jsonl"]));
    assert!(!warns(&["roots.jsonl", "calls.jsonl"]));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_streamed_conversion_lists_duplicates_in_its_json_medium_test() {
    let mut traces = services(2_000);
    traces.spans.push(traces.spans[0].clone());

    let arguments = ["convert", "--slow", "--json", "-o", "out.otlp.jsonl"];
    let summary: Value = serde_json::from_str(&streamed(&with_input(traces), &arguments)).unwrap();
    assert_eq!(summary["warnings"][0]["count"], 1, "{summary}");
}

#[test]
fn convert_warns_only_of_orphans_in_all_files_together() {
    let sandbox = roots_and_calls_apart();
    let warns = |other| {
        sandbox
            .stderr(&["convert", "calls.jsonl", other, "-o", "out.otlp.jsonl"])
            .1
            .contains("orphans")
    };
    assert!(!warns("roots.jsonl") && warns("calls.jsonl"));
}
