//! Every output shows each row of the tables of stages and of causes, and no span that has no row.

use raftlens_model::read_stages::{STAGES, StageRole};
use raftlens_tracer::analysis::Cause;
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{Span, SpanId};
use serde_json::Value;

use crate::sandbox::Sandbox;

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
#[ignore = "medium: slow without optimization"]
fn each_stage_of_a_quorum_read_is_in_the_svg_and_in_the_jaeger_export_medium_test() {
    use StageRole::{ApplyReads, Call, Inspect, Propose, Request, Route};

    let sandbox = simulated();
    let svg = sandbox.stdout(&["draw", RUN, "-f", "svg"]);
    let export = sandbox.stdout(&["convert", RUN, "-f", "jaeger"]);

    // The other roles are drawn as the waits that they stand for.
    let roles = [Request, Route, Propose, Inspect, ApplyReads, Call];
    for stage in STAGES.iter().filter(|stage| roles.contains(&stage.role)) {
        assert!(svg.contains(stage.name), "{}", stage.name);
        assert!(
            export.contains(&format!("\"operationName\":\"{}\"", stage.name)),
            "{}",
            stage.name
        );
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_span_without_a_row_is_no_stage_long_test() {
    let sandbox = simulated();
    write_with_child(&sandbox, "propose", "other_function");

    assert!(!sandbox.stdout(&["draw", "more.jsonl", "-f", "svg"]).contains("other_function"));
    let export = sandbox.stdout(&["convert", "more.jsonl", "-f", "jaeger"]);
    assert_eq!(parents_in_jaeger(&export, "other_function"), [""; 0]);
}

/// Checks the outputs for every `step`th cause.
fn check_causes(step: usize) {
    let sandbox = simulated();
    let export = sandbox.stdout(&["convert", RUN, "-f", "jaeger"]);

    // The analysis takes over the verdicts that an export has stored, so any cause can be given to these reads.
    let causes = Cause::ALL
        .iter()
        .filter(|cause| cause.nearest() == **cause)
        .filter(|cause| ![Cause::Unknown, Cause::QuorumNetwork].contains(cause));
    for cause in causes.step_by(step) {
        let label = cause.as_str();
        sandbox
            .write_text("new.json", &export.replace("\"quorum_network\"", &format!("\"{label}\"")));

        let report = sandbox.json(&["slow", "new.json"]);
        let findings = report["findings"].as_array().unwrap();
        let finding = findings.iter().find(|finding| finding["label"] == label).expect(label);
        assert!(finding["help"][0].as_str().is_some_and(|help| !help.is_empty()), "{label}");

        let trace = finding["examples"][0].as_str().unwrap();
        for command in [
            "slow new.json --verbose",
            "explain new.json TRACE",
            "explain new.json TRACE -f svg",
            "convert new.json -f jaeger",
        ] {
            let command = command.replace("TRACE", trace);
            let output = sandbox.stdout(&command.split(' ').collect::<Vec<_>>());
            assert!(output.to_lowercase().contains(label), "`{command}` lacks {label}");
        }
        for picture in ["timeline", "call-flow"] {
            sandbox.stdout(&["slow", "new.json", "--picture", picture, "-o", "why.svg"]);
            assert!(
                sandbox.read_text("why.svg").to_lowercase().contains(label),
                "{picture}: {label}"
            );
        }
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn every_output_shows_each_cause_medium_test() {
    check_causes(60);
}

#[test]
#[ignore = "long: the whole sweep"]
fn every_output_shows_each_cause_long_test() {
    check_causes(if crate::production::is_soak() { 1 } else { 5 });
}
