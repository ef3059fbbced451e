//! The wording and layout of the reports on traces, as snapshots in `reports/`.
//!
//! Other tests assert on JSON fields.

use std::fs;
use std::path::Path;

use raftlens_test_support::snapshot::assert_snapshot;
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::{
    Attribute, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value,
};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::program;

const US: u64 = 1_000;
const MS: u64 = 1_000_000;
const REQUESTS: u64 = 400;

#[track_caller]
fn assert_report(name: &str, report: &str) {
    assert_snapshot(Path::new("tests/cli/reports").join(name), report);
    let is_wrapped = report.lines().all(|line| line.chars().count() <= 100);
    assert!(is_wrapped || name.ends_with(".md"), "{report}");
}

/// Writes `traces.jsonl`: a gateway that calls a shop, which calls pricing and its database.
/// `fault` maps the number of a request to the version of pricing and the number of item queries.
fn shop(fault: impl Fn(u64) -> (&'static str, u64)) -> tempfile::TempDir {
    let text = |key: &'static str, value: &str| Attribute {
        key: key.into(),
        value: Value::Str(value.into()),
    };
    let services =
        [("gateway", "3.1.0"), ("shop", "2.0.0"), ("pricing", "1.4.0"), ("pricing", "1.5.0")];
    let resource = |(name, version)| Resource {
        attributes: vec![text("service.name", name), text("service.version", version)],
    };
    let mut traces = TraceSet { resources: services.map(resource).to_vec(), spans: Vec::new() };
    let mut random = SmallRng::seed_from_u64(1);
    for number in 0..REQUESTS {
        let (version, queries) = fault(number);
        let (trace_id, first) = (TraceId(random.random()), traces.spans.len());
        let start_ns = 1_780_000_000_000_000_000 + number * 100 * MS;
        let mut add = |parent: u64,
                       resource: u32,
                       kind: SpanKind,
                       name: &str,
                       (from, to): (u64, u64)| {
            let statement = "SELECT product FROM items WHERE order_id = %s";
            let attributes = [text("db.system", "postgresql"), text("db.statement", statement)];
            traces.spans.push(Span {
                trace_id,
                span_id: SpanId((traces.spans.len() - first + 1) as u64),
                parent_span_id: (parent > 0).then_some(SpanId(parent)),
                name: name.into(),
                kind,
                resource,
                start_ns: start_ns + from,
                end_ns: start_ns + to,
                attributes: if name == "SELECT items" { attributes.to_vec() } else { Vec::new() },
                ..Span::default()
            });
        };
        let is_new = version == "1.5.0";
        let priced = 4 * MS + random.random_range(0..MS) + if is_new { 150 * MS } else { 0 };
        let queried = priced + MS + queries * 700 * US;
        let end = queried + 2 * MS + random.random_range(0..2 * MS);
        add(0, 0, SpanKind::Server, "GET /orders", (0, end + 600 * US));
        add(1, 0, SpanKind::Internal, "middleware", (50 * US, end + 550 * US));
        add(2, 0, SpanKind::Client, "GET", (100 * US, end + 500 * US));
        add(3, 1, SpanKind::Server, "GET /orders", (500 * US, end));
        add(4, 1, SpanKind::Client, "GET", (MS, priced + 300 * US));
        add(5, 2 + u32::from(is_new), SpanKind::Server, "GET /price", (1_300 * US, priced));
        for from in (0..queries).map(|query| priced + MS + query * 700 * US) {
            add(4, 1, SpanKind::Client, "SELECT items", (from, from + 550 * US));
        }
    }
    let directory = tempfile::tempdir().unwrap();
    format::write_file(&traces, &directory.path().join("traces.jsonl"), Format::OtlpJsonLines)
        .unwrap();
    directory
}

/// Runs the first command that a report suggests.
fn example(directory: &Path, report: &str) -> String {
    let line = report.lines().find_map(|line| line.split_once("example: raftlens ")).unwrap();
    program::stdout_of_line(directory, line.1)
}

#[test]
#[ignore = "medium: slow without optimization"]
fn slow_after_a_deploy_medium_test() {
    let shop = shop(|number| (if number < REQUESTS * 2 / 3 { "1.4.0" } else { "1.5.0" }, 1));
    let report = program::stdout_of_line(shop.path(), "slow traces.jsonl");
    assert_report("deploy.txt", &report);
    assert_report(
        "deploy.md",
        &program::stdout_of_line(shop.path(), "slow traces.jsonl --format markdown"),
    );
    assert!(example(shop.path(), &report).contains("self time: pricing"));
    let colored = program::stdout_of_line(shop.path(), "slow traces.jsonl --color always");
    assert!(colored.contains("\x1b[1;31m") && !report.contains('\x1b'));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn explain_an_n_plus_one_medium_test() {
    let shop = shop(|number| ("1.4.0", if number % 8 == 5 { 40 } else { 1 }));
    let report = program::stdout_of_line(shop.path(), "slow traces.jsonl");
    assert_report("n_plus_one.txt", &example(shop.path(), &report));
}

#[test]
fn slow_and_explain_on_raft_reads() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    program::stdout_of_line(
        directory,
        "sim --inject quorum_network,apply_lag_replica --seeds 1 -o .",
    );
    let files = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let traces = files
        .into_iter()
        .find(|path| path.extension().is_some_and(|extension| extension == "jsonl"));
    fs::rename(traces.unwrap(), directory.join("reads.jsonl")).unwrap();
    let report = program::stdout_of_line(directory, "slow reads.jsonl");
    assert!(report.lines().count() <= 24, "{report}");
    assert_report("reads.txt", &report);
    assert_report("read.txt", &example(directory, &report));
}
