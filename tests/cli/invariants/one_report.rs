//! Every output has the same slow requests, causes and shares, on full, tail-sampled, retried and
//! re-imported input. `tests/contrib/backends/record/forwarding.rs` adds the forwarder.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::sample::select;
use raftlens_test_support::runner::config;
use raftlens_test_support::workload::{MS, workloads};
use raftlens_tracer::analysis::Cause;
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{Attribute, TraceId, TraceSet, Value as Attr};
use raftlens_views::internal::jaeger_export::jaeger_export;
use serde_json::{Value, json};

use crate::sandbox::Sandbox;

const FAULTS: [&str; 4] =
    ["quorum_network,apply_lag_replica", "lease_expired", "leader_change", "disk_sync"];
const EXPORTS: [&str; 3] = ["slow.otlp.jsonl", "slow.jaeger.json", "slow.otlp.pb"];

#[derive(Clone, Copy, Debug)]
enum Input {
    Full,
    /// A flight recorder kept the reads of 5 ms or more, and every twentieth.
    TailSampled,
    /// The exporter sent the second half of the spans twice.
    Retried,
}

impl Input {
    fn of(self, mut traces: TraceSet) -> TraceSet {
        match self {
            Input::Full => {}
            Input::Retried => traces.spans.extend_from_within(traces.spans.len() / 2..),
            Input::TailSampled => {
                let mut kept = BTreeSet::new();
                let reads = traces.spans.iter_mut().filter(|span| &*span.name == "async_snapshot");
                for (number, read) in reads.enumerate() {
                    let reason = match read.duration_ns() >= 5 * MS {
                        true => "slow",
                        false if number % 20 == 0 => "baseline",
                        false => continue,
                    };
                    kept.insert(read.trace_id);
                    let value = Attr::Str(reason.into());
                    read.attributes.push(Attribute { key: "raftlens.kept".into(), value });
                }
                traces.spans.retain(|span| kept.contains(&span.trace_id));
            }
        }
        traces
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().unwrap().iter()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}

fn slow(sandbox: &Sandbox, input: &str) -> Value {
    sandbox.json(&["slow", input, "--top", "10000"])
}

/// The cause of each slow or failed read of a report, by trace id.
fn causes(report: &Value) -> BTreeMap<String, String> {
    let reads = items(&report["groups"]).flat_map(|group| items(&group["slowest"]));
    reads.map(|read| (text(&read["trace_id"]), text(&read["cause"]))).collect()
}

fn findings(report: &Value) -> Vec<Value> {
    let brief = |finding: &Value| {
        json!([finding["label"], finding["headline"], finding["affected"], finding["share"]])
    };
    items(&report["findings"]).map(brief).collect()
}

fn assert_budgets_add_up(report: &Value) {
    assert!(items(&report["budgets"]).count() > 0);
    for budget in items(&report["budgets"]) {
        for column in ["time_ns", "excess_ns"] {
            let sum: u64 = items(&budget["rows"]).map(|row| row[column].as_u64().unwrap()).sum();
            assert!(sum.abs_diff(budget[column].as_u64().unwrap()) < 100, "{column} of {budget}");
        }
    }
}

fn check_reads(sandbox: &Sandbox, traces: &TraceSet) {
    sandbox.write("input", traces, Format::OtlpJsonLines);
    let report = slow(sandbox, "input");
    let expected = causes(&report);
    assert_budgets_add_up(&report);

    for (id, cause) in expected.iter().step_by(expected.len().div_ceil(2).max(1)) {
        assert_eq!(sandbox.json(&["explain", "input", id])["reads"][0]["cause"], **cause, "{id}");
    }

    let view = jaeger_export(&sandbox.read("input")).traces;
    let flagged = view.spans.iter().filter(|span| {
        span.attribute("slow") == Some(&Attr::Bool(true))
            || span.attribute("slow").is_some() && span.attribute("error.type").is_some()
    });
    let (writes, reads): (Vec<_>, Vec<_>) = flagged.partition(|it| it.name.starts_with("write"));
    for read in &reads {
        let cause = expected.get(&read.trace_id.to_string());
        let own = read.text("raftlens.label").or(read.text("cause"));
        let own = own.and_then(Cause::parse).map(|it| it.counted_as().as_str());
        assert_eq!(own, cause.map(String::as_str), "{}", read.trace_id);
    }
    assert!(reads.len() as u64 >= report["budgets"][0]["slow"].as_u64().unwrap());
    assert!(writes.len() as u64 >= report["budgets"][1]["slow"].as_u64().unwrap_or(0));

    let page = sandbox.page(&["input"]).remove(0);
    let mut on_page: BTreeMap<String, usize> = BTreeMap::new();
    // The number of requests, of slow ones and of failed ones: for reads, then for writes.
    let mut counts = [[0; 3]; 2];
    for (row, operation) in items(&page["rows"]["op"]).filter_map(Value::as_u64).enumerate() {
        let cell = |column: &str| page["rows"][column][row].as_u64();
        let name = &page["ops"][operation as usize]["name"];
        let Some(kind) = ["async_snapshot", "async_write"].iter().position(|root| name == root)
        else {
            continue;
        };
        let [requests, slow, failed] = &mut counts[kind];
        *requests += 1;
        *slow += cell("slow").unwrap();
        *failed += cell("failed").unwrap();
        if let (0, Some(why)) = (kind, cell("why")) {
            *on_page.entry(text(&page["whys"][why as usize]["cause"])).or_default() += 1;
        }
    }
    for (budget, counts) in items(&report["budgets"]).zip(counts) {
        assert_eq!(json!(counts), json!([budget["requests"], budget["slow"], budget["failed"]]));
    }
    for group in items(&report["groups"]) {
        assert_eq!(group["count"], on_page[&text(&group["name"])], "{}", group["name"]);
    }

    sandbox.stdout(&["convert", "input", "-o", "all.jaeger.json"]);
    assert_eq!(causes(&slow(sandbox, "all.jaeger.json")), expected);
    for export in EXPORTS.into_iter().filter(|_| !expected.is_empty()) {
        sandbox.stdout(&["convert", "input", "--slow", "-o", export]);
        let again = slow(sandbox, export);
        assert_eq!(causes(&again), expected, "{export}");
        assert_eq!(findings(&again), findings(&report), "{export}");
        assert_eq!(again["budgets"], report["budgets"], "{export}");
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn all_outputs_agree_on_raft_reads_long_test() {
    let inputs = [Input::Full, Input::TailSampled, Input::Retried];
    for (seed, (fault, input)) in (1..).zip(FAULTS.into_iter().zip(inputs.into_iter().cycle())) {
        let sandbox = Sandbox::new();
        sandbox.stdout(&["sim", "--inject", fault, "--seeds", &seed.to_string(), "-o", "."]);
        check_reads(&sandbox, &input.of(sandbox.read(&format!("seed-{seed}.otlp.jsonl"))));
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_baseline_shows_a_fault_that_slows_every_read_long_test() {
    let sandbox = Sandbox::new();
    sandbox.stdout(&["sim", "--inject", "lease_expired", "--seeds", "1", "-o", "."]);
    let before = sandbox.read("seed-1.otlp.jsonl");
    sandbox.write("before", &before, Format::OtlpProtobuf);
    let same = sandbox.json(&["slow", "before", "--baseline", "before"]);
    assert!(items(&same["findings"]).all(|finding| finding["novelty"] == "preexisting"), "{same}");
    assert_eq!(same["budgets"][0]["excess_ns"], 0);

    let mut after = before;
    let reads = after.spans.iter_mut().filter(|span| &*span.name == "async_snapshot");
    reads.for_each(|read| read.end_ns += 30 * MS);
    sandbox.write("after", &after, Format::OtlpProtobuf);
    assert_eq!(slow(&sandbox, "after")["budgets"][0]["slow"], 0);
    let compared = sandbox.json(&["slow", "after", "--baseline", "before"]);
    assert_eq!(compared["judged"], compared["reads"]);
    assert_eq!(compared["findings"][0]["novelty"], "new");
    assert_eq!(findings(&sandbox.json(&["diff", "before", "after"])), findings(&compared));
    let gate = sandbox.command(&["slow", "after", "--fail-if-slower-than", "before"]).output();
    let gate = gate.unwrap();
    let reason = format!("reason: {}", text(&compared["findings"][0]["label"]));
    assert_eq!(gate.status.code(), Some(3));
    assert!(String::from_utf8_lossy(&gate.stderr).contains(&reason), "{gate:?}");
}

proptest! {
    #![proptest_config(config(8))]

    #[test]
    #[ignore = "long: seconds of CPU time without optimization"]
    fn an_export_of_slow_requests_has_the_report_of_its_source_long_test(
        workload in workloads(100..400),
        export in select(&EXPORTS[..]),
    ) {
        let sandbox = Sandbox::new();
        sandbox.write("input", &workload.traces(), Format::OtlpJsonLines);
        let report = slow(&sandbox, "input");
        assert_budgets_add_up(&report);
        if report["slow"] == 0 {
            return Ok(());
        }
        sandbox.stdout(&["convert", "input", "--slow", "-o", export]);
        let mut exported = sandbox.read(export);
        let ids: BTreeSet<TraceId> = exported.spans.iter().map(|span| span.trace_id).collect();
        prop_assert_eq!(&report["slow"], ids.len());
        let again = slow(&sandbox, export);
        prop_assert_eq!(&again["scope"], "source");
        for field in ["slow", "findings", "budgets"] {
            prop_assert_eq!(&again[field], &report[field], "{}", field);
        }
        let page = sandbox.page(&[export]).remove(0);
        prop_assert_eq!(&page["answers"][0]["sentence"], &report["reasons"][0]["sentence"]);

        exported.spans.retain(|span| Some(&span.trace_id) != ids.last());
        sandbox.write("edited", &exported, Format::OtlpJsonLines);
        prop_assert!(ids.len() == 1 || slow(&sandbox, "edited")["scope"] == "selection");
    }
}
