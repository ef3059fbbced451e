//! A row is all that the outputs need of a new stage or a new cause.
//!
//! The feature `example-rows` adds one to each table. Only `make test-new-rows` enables it, so the binary
//! of the other tests has no such rows. No other code names them.

use raftlens_tracer::format::Format;
use raftlens_tracer::model::{Span, SpanId};
use serde_json::Value;

use crate::invariants::command::Sandbox;

const RUN: &str = "run/seed-1.otlp.jsonl";

/// Simulates a cluster with a slow link, and writes its traces to [`RUN`].
fn simulated() -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.stdout(&["sim", "--inject", "quorum_network", "--seeds", "1", "-o", "run"]);
    sandbox
}

/// Writes the run with a child called `name` in each span called `caller`. Returns their number.
fn write_with_child(sandbox: &Sandbox, caller: &str, name: &str) -> usize {
    let mut traces = sandbox.read(RUN);
    let reads: Vec<_> =
        traces.spans.iter().filter(|span| &*span.name == "async_snapshot").collect();
    let is_caller = |span: &&Span| {
        &*span.name == caller && reads.iter().any(|read| read.trace_id == span.trace_id)
    };

    let child = |parent: &Span| Span {
        span_id: SpanId(!parent.span_id.0),
        parent_span_id: Some(parent.span_id),
        name: name.into(),
        attributes: Vec::new(),
        links: Vec::new(),
        ..parent.clone()
    };
    let children: Vec<Span> = traces.spans.iter().filter(is_caller).map(child).collect();

    let count = children.len();
    traces.spans.extend(children);
    sandbox.write("more.jsonl", &traces, Format::OtlpJsonLines);
    count
}

/// Returns the name of the parent of each bar called `name` in a Jaeger export.
fn parents_in_jaeger(export: &str, name: &str) -> Vec<String> {
    let export: Value = serde_json::from_str(export).unwrap();
    let mut parents = Vec::new();
    for trace in export["data"].as_array().unwrap() {
        let spans = trace["spans"].as_array().unwrap();
        for bar in spans.iter().filter(|bar| bar["operationName"] == name) {
            let parent = spans.iter().find(|span| span["spanID"] == bar["references"][0]["spanID"]);
            parents.push(parent.unwrap()["operationName"].as_str().unwrap().to_owned());
        }
    }
    parents
}

#[test]
#[ignore = "needs the feature example-rows: make test-new-rows"]
fn a_new_stage_is_in_the_svg_and_in_the_jaeger_export() {
    let sandbox = simulated();
    let report = sandbox.json(&["slow", RUN])["findings"].clone();

    for caller in ["async_snapshot", "route", "propose", "apply_reads"] {
        let count = write_with_child(&sandbox, caller, "example_stage");
        let svg = sandbox.stdout(&["draw", "more.jsonl", "-f", "svg"]);
        assert!(svg.contains(">example_stage<"), "{caller}");

        let export = sandbox.stdout(&["convert", "more.jsonl", "-f", "jaeger"]);
        let parents = parents_in_jaeger(&export, "example_stage");
        assert_eq!(parents.len(), count, "{caller}");
        // The root span is divided into waits, and each of its calls stands below one.
        assert!(caller == "async_snapshot" || parents.iter().all(|parent| parent == caller));

        let findings = &sandbox.json(&["slow", "more.jsonl"])["findings"];
        assert_eq!(findings[0]["excess_ns"], report[0]["excess_ns"], "{caller}");
    }
}

#[test]
#[ignore = "needs the feature example-rows: make test-new-rows"]
fn a_span_without_a_row_is_no_stage() {
    let sandbox = simulated();
    write_with_child(&sandbox, "propose", "other_function");

    assert!(!sandbox.stdout(&["draw", "more.jsonl", "-f", "svg"]).contains("other_function"));
    let export = sandbox.stdout(&["convert", "more.jsonl", "-f", "jaeger"]);
    assert_eq!(parents_in_jaeger(&export, "other_function"), [""; 0]);
}

#[test]
#[ignore = "needs the feature example-rows: make test-new-rows"]
fn a_new_cause_is_in_every_output() {
    const LABEL: &str = "example_cause";
    const ADVICE: &str = "follow the example advice";

    // No rule gives this verdict, but the analysis takes over those that an export has stored.
    let sandbox = simulated();
    let export = sandbox.stdout(&["convert", RUN, "-f", "jaeger"]);
    sandbox.write_text("new.json", &export.replace("\"quorum_network\"", "\"example_cause\""));

    let report = sandbox.json(&["slow", "new.json", "--what-if", LABEL]);
    let (finding, slowest) = (&report["findings"][0], &report["groups"][0]["slowest"][0]);
    assert_eq!([&finding["label"], &finding["cause"]], [LABEL, "engine"]);
    assert_eq!([&slowest["cause"], &slowest["next"]], [LABEL, ADVICE]);
    assert!(finding["estimate"].is_object(), "{finding}");

    let trace = finding["examples"][0].as_str().unwrap();
    for (command, texts) in [
        ("slow new.json", &[LABEL, ADVICE][..]),
        ("slow new.json -f markdown", &[ADVICE]),
        ("explain new.json TRACE", &[LABEL, ADVICE]),
        ("explain new.json TRACE --json", &["\"example_cause\"", ADVICE]),
        ("explain new.json TRACE -f svg", &[LABEL]),
        ("convert new.json -f jaeger", &["\"example_cause\"", ": an example cause", ADVICE]),
    ] {
        let command = command.replace("TRACE", trace);
        let output = sandbox.stdout(&command.split(' ').collect::<Vec<_>>());
        for text in texts {
            assert!(output.contains(text), "`{command}` lacks {text}");
        }
    }

    for picture in ["timeline", "call-flow"] {
        sandbox.stdout(&["slow", "new.json", "--picture", picture, "-o", "why.svg"]);
        assert!(sandbox.read_text("why.svg").contains(LABEL), "{picture}");
    }
    let page = sandbox.page(&["new.json"])[0].to_string();
    assert!(page.contains(LABEL) && page.contains("An example cause"));

    // A truth file names its nearest cause.
    let truth = r#"{"runs": [{"trace": "new.json", "causes": ["engine"]}]}"#;
    sandbox.write_text("truth.json", truth);
    let score = sandbox.json(&["slow", ".", "--score", "truth.json"]);
    assert_eq!(score["matrix"]["engine"]["engine"], 1, "{score}");

    // An export of the slow requests keeps it.
    sandbox.stdout(&["convert", "new.json", "--slow", "-o", "slow.otlp.jsonl"]);
    let explained = sandbox.stdout(&["explain", "slow.otlp.jsonl", trace]);
    assert!(explained.contains(LABEL) && explained.contains(ADVICE), "{explained}");
}
