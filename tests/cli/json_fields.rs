//! Every JSON field of a released version is still printed, with the same type.
//!
//! `json_fields.txt` has one line per field. To pin another release, set `RELEASED_RAFTLENS` to its
//! binary; its fields are added to the file.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

use raftlens_test_support::workload::{Fault, MS, Workload};
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::{self, Attribute, Span, SpanId, SpanKind, TraceSet};
use serde_json::Value;

const PINS: &str = "tests/cli/json_fields.txt";

/// Commands by the name of their pins. `$REPO` is the repository.
const COMMANDS: [(&str, &str); 22] = [
    ("sim-inject", "sim --inject quorum_network,apply_lag_replica --seeds 1 -o run"),
    ("sim", "sim --seeds 1..12"),
    ("slow-score", "slow run --score run/truth.json"),
    ("slow-reads", "slow run/seed-1.otlp.jsonl --what-if quorum=-1ms"),
    ("slow-requests", "slow tenant.jsonl"),
    ("slow-requests", "slow after.jsonl --baseline before.jsonl"),
    ("slow-requests", "slow queries.jsonl"),
    ("slow-mixed", "slow run/seed-1.otlp.jsonl tenant.jsonl"),
    ("slow-logs", "slow $REPO/tracer/contrib/logs/tests/store_logs/3.6-slow-disk"),
    ("slow-logs", "slow $REPO/tracer/contrib/logs/tests/store_logs/3.6-behind"),
    ("slow-logs", "slow $REPO/tests/cli/logs/tidb-slow.log"),
    ("explain-read", "explain run/seed-1.otlp.jsonl 0000050b"),
    ("explain-request", "explain tenant.jsonl"),
    ("explain-request", "explain other.jsonl"),
    ("explain-request", "explain queries.jsonl"),
    ("diff", "diff before.jsonl after.jsonl"),
    ("diff", "diff before.jsonl queries.jsonl"),
    ("diff-requests", "diff one.jsonl other.jsonl"),
    ("convert", "convert run/seed-1.otlp.jsonl -o out.jaeger.json"),
    ("check-trace", "check --trace run/seed-1.otlp.jsonl"),
    ("check", "check chart.dot --source lib.rs"),
    ("draw", "draw --source $REPO/tracer/http/src --by module"),
];

/// Ends each request with an N+1, whose finding has evidence and advice.
fn with_queries(mut traces: TraceSet) -> TraceSet {
    let statement = model::Value::Str("SELECT name FROM items".into());
    let mut queries = Vec::new();
    for root in traces.spans.iter_mut().filter(|span| span.parent_span_id.is_none()) {
        for number in 0..20 {
            queries.push(Span {
                span_id: SpanId(u64::MAX - number),
                parent_span_id: Some(root.span_id),
                name: "load_item".into(),
                kind: SpanKind::Client,
                start_ns: root.end_ns,
                end_ns: root.end_ns + 50 * MS,
                attributes: vec![Attribute {
                    key: "db.statement".into(),
                    value: statement.clone(),
                }],
                ..root.clone()
            });
            root.end_ns += 50 * MS;
        }
    }
    traces.spans.append(&mut queries);
    traces
}

fn write_inputs(directory: &Path) {
    let traces = |seed, requests, fault| {
        Workload { seed, requests, services: 3, operations: 4, has_fan_out: false, fault }.traces()
    };
    let slower = |requests| {
        let mut traces = traces(1, requests, Fault::None);
        let roots = traces.spans.iter_mut().filter(|span| span.parent_span_id.is_none());
        roots.for_each(|root| root.end_ns += 2_000 * MS);
        traces
    };
    for (name, traces) in [
        ("tenant.jsonl", traces(1, 200, Fault::SlowTenant)),
        ("before.jsonl", traces(1, 100, Fault::None)),
        ("after.jsonl", slower(100)),
        ("queries.jsonl", with_queries(traces(1, 100, Fault::None))),
        ("one.jsonl", traces(1, 1, Fault::None)),
        ("other.jsonl", slower(1)),
    ] {
        format::write_file(&traces, &directory.join(name), Format::OtlpJsonLines).unwrap();
    }

    // The source confirms two nodes and an edge, and knows nothing of the third node.
    let chart = r#"digraph { put -> append; user [label="A user asks"]; user -> put }"#;
    fs::write(directory.join("chart.dot"), chart).unwrap();
    fs::write(directory.join("lib.rs"), "pub fn put() { append() } fn append() {}").unwrap();
}

/// Adds `path: type` for every value below `value`. A null only shows that the field exists.
fn collect(path: &str, value: &Value, fields: &mut BTreeSet<String>) {
    let kind = match value {
        Value::Object(object) => {
            object.iter().for_each(|(key, value)| collect(&format!("{path}.{key}"), value, fields));
            "object"
        }
        Value::Array(items) => {
            items.iter().for_each(|item| collect(&format!("{path}[]"), item, fields));
            "array"
        }
        Value::Null => "any",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
    };
    fields.insert(format!("{path}: {kind}"));
}

fn fields_of(program: &OsStr) -> BTreeSet<String> {
    let directory = tempfile::tempdir().unwrap();
    write_inputs(directory.path());
    let mut fields = BTreeSet::new();
    for (name, command) in COMMANDS {
        let words =
            command.split(' ').map(|word| word.replace("$REPO", env!("CARGO_MANIFEST_DIR")));
        let mut raftlens = Command::new(program);
        let output = raftlens.args(words).arg("--json").current_dir(&directory).output().unwrap();
        let json = serde_json::from_slice(&output.stdout);
        collect(name, &json.unwrap_or_else(|_| panic!("{command}: {output:?}")), &mut fields);
    }
    fields
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn released_fields_are_still_printed_long_test() {
    let pinned = fs::read_to_string(PINS).unwrap();
    let mut pinned: BTreeSet<String> = pinned.lines().map(str::to_owned).collect();
    if let Some(released) = env::var_os("RELEASED_RAFTLENS") {
        pinned.extend(fields_of(&released));
        fs::write(PINS, pinned.iter().flat_map(|line| [line, "\n"]).collect::<String>()).unwrap();
    }
    assert!(pinned.len() > 100);
    let current = fields_of(OsStr::new(env!("CARGO_BIN_EXE_raftlens")));
    let is_printed = |pin: &String| match pin.strip_suffix("any") {
        Some(path) => current.iter().any(|field| field.starts_with(path)),
        None => current.contains(pin),
    };
    let missing: Vec<&String> = pinned.iter().filter(|pin| !is_printed(pin)).collect();
    assert!(missing.is_empty(), "{missing:#?}");
}
