//! `slow`, `explain`, `diff`, `draw` and the page agree on request counts, services and durations.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::sample::select;
use raftlens_test_support::runner::config;
use raftlens_test_support::workload::{Fault, MS, Workload, workloads};
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{Resource, Span, SpanId, TraceId, TraceSet};
use raftlens_viz::{FlowGraph, Options};
use serde_json::Value;

use crate::sandbox::Sandbox;

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().unwrap().iter()
}

fn strings<'a>(list: &'a Value, field: &str) -> BTreeSet<&'a str> {
    items(list).map(|item| item[field].as_str().unwrap()).collect()
}

/// The digits of a trace id that the page always shows.
const ID_DIGITS: usize = 8;

/// The duration of each request in nanoseconds, by abbreviated trace id.
fn durations(traces: &TraceSet) -> BTreeMap<String, u64> {
    let roots = traces.spans.iter().filter(|span| span.parent_span_id.is_none());
    roots
        .map(|root| (root.trace_id.to_string()[..ID_DIGITS].to_owned(), root.duration_ns()))
        .collect()
}

fn formats() -> impl Strategy<Value = Format> {
    select(Format::ALL.into_iter().filter(|format| format.is_writable()).collect::<Vec<_>>())
}

proptest! {
    #![proptest_config(config(16))]

    #[test]
    #[ignore = "long: seconds of CPU time without optimization"]
    fn all_subcommands_see_the_generated_requests_long_test(workload in workloads(2..400), format in formats()) {
        let traces = workload.traces();
        let (requests, durations) = (workload.requests as u64, durations(&traces));
        let services: BTreeSet<&str> =
            traces.resources.iter().filter_map(|resource| resource.service_name()).collect();
        let sandbox = Sandbox::new();
        sandbox.write("input", &traces, format);

        let slow = sandbox.json(&["slow", "input"]);
        prop_assert_eq!(&slow["requests"], requests);
        prop_assert_eq!(&slow["total_ns"], durations.values().sum::<u64>());
        // `slow` lists the services on critical paths, where a parallel call may never be.
        let on_path = strings(&slow["operations"], "service");
        prop_assert!(on_path == services || workload.has_fan_out && on_path.is_subset(&services));
        prop_assert_eq!(&sandbox.json_from_stdin(&["slow", "-"], "input"), &slow);

        let explain = sandbox.json(&["explain", "input"]);
        let entry = |id: &Value, ns: &Value| (id.as_str().unwrap()[..ID_DIGITS].to_owned(), ns.as_u64().unwrap());
        let others = items(&explain["others"]).map(|other| entry(&other["trace_id"], &other["duration_ns"]));
        let chosen = entry(&explain["trace_id"], &explain["requests"][0]["duration_ns"]);
        match explain["chosen"]["reason"].as_str() {
            Some("example") => prop_assert_eq!(&explain["trace_id"], &slow["findings"][0]["examples"][0]),
            _ => prop_assert_eq!(Some(&chosen.1), durations.values().max()),
        }
        prop_assert_eq!(&others.chain([chosen]).collect::<BTreeMap<_, _>>(), &durations);

        let overview = sandbox.page(&["input"]).remove(0);
        let rows = &overview["rows"];
        let on_page = items(&rows["id"]).zip(items(&rows["took"])).map(|(id, ns)| entry(id, ns));
        prop_assert_eq!(&overview["requests"], requests);
        prop_assert_eq!(&on_page.collect::<BTreeMap<_, _>>(), &durations);
        prop_assert_eq!(&strings(&overview["ops"], "service"), &services);
        prop_assert_eq!(&slow["slow"], items(&rows["slow"]).filter(|flag| **flag == 1).count());
        prop_assert_eq!(&overview["answers"][0]["sentence"], &slow["reasons"][0]["sentence"]);

        let dot = sandbox.stdout(&["draw", "input", "-f", "dot"]);
        prop_assert!(services.len() == 1 || services.iter().all(|name| dot.contains(name)), "{dot}");
        let graph = FlowGraph::from_trace(&traces, &Options::default()).unwrap();
        prop_assert_eq!(graph.nodes().count(), workload.operations);
        prop_assert!(graph.nodes().all(|(_, node)| node.calls == requests));
    }

    /// Two exports whose time ranges overlap.
    #[test]
    #[ignore = "long: seconds of CPU time without optimization"]
    fn spans_that_are_in_two_files_count_once_long_test(
        workload in workloads(3..60),
        formats in [formats(), formats()],
    ) {
        let traces = workload.traces();
        let sandbox = Sandbox::new();
        let third = traces.spans.len() / 3;
        let parts = [("early", &traces.spans[..2 * third]), ("late", &traces.spans[third..])];
        for ((name, spans), format) in parts.into_iter().zip(formats) {
            let part = TraceSet { resources: traces.resources.clone(), spans: spans.to_vec() };
            sandbox.write(name, &part, format);
        }
        sandbox.write("whole", &traces, Format::OtlpJsonLines);
        let figures = |inputs: &[&str]| {
            let run = |subcommand| sandbox.json(&[&[subcommand], inputs].concat());
            let (slow, overview) = (run("slow"), sandbox.page(inputs).remove(0));
            let chart = sandbox.stdout(&[&["draw", "-f", "mermaid", "--title", "t"], inputs].concat());
            let counts = [&slow["requests"], &slow["total_ns"], &overview["spans"]].map(Value::clone);
            let explain = run("explain");
            (counts, ["critical_path", "others"].map(|field| explain[field].clone()), chart)
        };
        prop_assert_eq!(figures(&["early", "late"]), figures(&["whole"]));
    }

    #[test]
    #[ignore = "long: seconds of CPU time without optimization"]
    fn diff_sees_the_requests_that_slow_sees_long_test(
        workload in workloads(30..200),
        formats in [formats(), formats()],
    ) {
        let mut traces = workload.traces();
        let sandbox = Sandbox::new();
        sandbox.write("before", &traces, formats[0]);
        sandbox.write("same", &traces, formats[1]);
        let same = sandbox.json(&["diff", "before", "same"]);
        prop_assert_eq!(items(&same["changes"]).chain(items(&same["reasons"])).count(), 0);

        for root in traces.spans.iter_mut().filter(|span| span.parent_span_id.is_none()) {
            root.end_ns += 2_000 * MS;
        }
        sandbox.write("after", &traces, formats[1]);
        let diff = sandbox.json(&["diff", "before", "after"]);
        let slow = sandbox.json(&["slow", "after", "--baseline", "before"]);
        let change = &diff["changes"][0];
        prop_assert_eq!(&change["counts"][0], workload.requests);
        prop_assert_eq!(&change["counts"][1], &slow["requests"]);
        prop_assert_eq!(&diff["reasons"][0]["what"], "gateway");
        prop_assert_eq!(&diff["reasons"][0]["what"], &slow["reasons"][0]["what"]);
        // Both take the median from a histogram, each with buckets of its own.
        let [of_diff, of_slow] = [&change["latency"]["p50_ns"][1], &slow["p50_ns"]].map(|ns| ns.as_f64().unwrap());
        prop_assert!((of_diff / of_slow - 1.0).abs() < 0.05, "{of_diff} and {of_slow}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn every_subcommand_reports_requests_beside_a_raft_read_medium_test() {
    let fault = Fault::SlowTenant;
    let workload =
        Workload { seed: 7, requests: 200, services: 2, operations: 3, has_fan_out: false, fault };
    let mut traces = workload.traces();
    let sandbox = Sandbox::new();
    sandbox.write("requests", &traces, Format::OtlpJsonLines);
    let start_ns = traces.spans[0].start_ns;
    traces.spans.push(Span {
        trace_id: TraceId(2),
        span_id: SpanId(2),
        name: "async_snapshot".into(),
        start_ns,
        end_ns: start_ns + MS,
        ..Span::default()
    });
    sandbox.write("mixed", &traces, Format::OtlpJsonLines);

    let [alone, mixed] = ["requests", "mixed"].map(|input| sandbox.json(&["slow", input]));
    assert_eq!((&mixed["reads"], &mixed["requests"]), (&1.into(), &200.into()));
    assert_eq!(mixed["reasons"], alone["reasons"]);
    assert_eq!(mixed["other_requests"]["p99_ns"], alone["p99_ns"]);
    let text = sandbox.stdout(&["slow", "mixed"]);
    assert!(text.contains("tenant=amber") && text.contains("1 read,"), "{text}");
    let slowest = |input| sandbox.json(&["explain", input])["trace_id"].take();
    assert_eq!(slowest("mixed"), slowest("requests"));
    let overview = sandbox.page(&["mixed"]).remove(0);
    assert_eq!(overview["requests"], 201);
    assert_eq!(overview["answers"][0]["sentence"], alone["reasons"][0]["sentence"]);
    assert!(sandbox.json(&["diff", "mixed", "mixed"])["reads"].is_null());
}

#[test]
fn a_lone_request_is_not_explained_by_a_slower_raft_write() {
    let span = |id: u64, name: &str, duration_ns: u64| Span {
        trace_id: TraceId(id.into()),
        span_id: SpanId(id),
        name: name.into(),
        start_ns: MS,
        end_ns: MS + duration_ns,
        ..Span::default()
    };
    let spans = vec![span(1, "change_membership", 90 * MS), span(2, "raft.write", 170 * MS)];
    let sandbox = Sandbox::new();
    let traces = TraceSet { resources: vec![Resource::default()], spans };
    sandbox.write("input", &traces, Format::OtlpJsonLines);
    let report = sandbox.json(&["slow", "input"]);
    let budgets = report["budgets"].as_array().unwrap().iter();
    let mut rows = budgets.flat_map(|budget| budget["rows"].as_array().unwrap());
    let own = rows.find(|row| row["component"]["operation"] == "change_membership").unwrap();
    assert_eq!(own["time_ns"], 90 * MS);
}
