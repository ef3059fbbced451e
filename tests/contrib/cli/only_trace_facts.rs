//! Traces open as tools write them, and a report on them has no figure that nothing measures.

use expect_test::expect;
use serde_json::{Value, json};

use crate::sandbox::Sandbox;
use crate::text::{flat, passage_with};

const EPOCH_US: u64 = 1_780_000_000_000_000;

/// Returns the standard output and standard error of a command on one file.
fn printed(command: &str, text: &str) -> String {
    let sandbox = Sandbox::new();
    sandbox.write_text("input", text);
    let output = sandbox.command(&[command, "input"]).output().unwrap();

    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{text}");
    text
}

/// As [`printed`], without line breaks and alignment.
fn run(command: &str, text: &str) -> String {
    flat(&printed(command, text))
}

fn explained(text: &str) -> Value {
    let sandbox = Sandbox::new();
    sandbox.write_text("input", text);
    sandbox.json(&["explain", "input"])
}

/// Asserts that the first reason of a request is this much self time of this operation.
#[track_caller]
fn assert_self_time(explained: &Value, operation: &str, ms: u64) {
    let reason = &explained["reasons"][0];
    assert_eq!([&reason["kind"], &reason["what"]], ["slow_operation", operation]);
    assert_eq!(reason["ns"], ms * 1_000_000);
    assert_eq!(explained["rows"][0]["part"], "self_time");
}

/// Returns each span of a file as `parent>name`.
fn calls(text: &str) -> Vec<String> {
    let sandbox = Sandbox::new();
    sandbox.write_text("input", text);
    let spans = sandbox.read("input").spans;

    let name =
        |id| spans.iter().find(|span| Some(span.span_id) == id).map_or("", |span| &span.name);
    let mut calls: Vec<_> =
        spans.iter().map(|span| format!("{}>{}", name(span.parent_span_id), span.name)).collect();
    calls.sort();
    calls
}

/// Returns a Zipkin span named `service name`. Times are in microseconds.
fn span(ids: [u32; 2], label: &str, [start, took]: [u64; 2]) -> Value {
    let (service, name) = label.split_once(' ').unwrap();
    json!({
        "traceId": "00000000000000aa", "id": format!("{:016x}", ids[0]),
        "parentId": (ids[1] > 0).then(|| format!("{:016x}", ids[1])), "name": name,
        "timestamp": EPOCH_US + start, "duration": took, "localEndpoint": { "serviceName": service },
    })
}

fn with(mut span: Value, key: &str, value: Value) -> Value {
    span[key] = value;
    span
}

fn slice(name: &str, start_us: u64, took_us: u64) -> Value {
    json!({ "name": name, "ph": "X", "pid": 1, "tid": 1, "ts": start_us, "dur": took_us })
}

#[test]
fn a_leaf_is_the_caller_of_its_sibling_in_another_service() {
    let report = |callee| {
        let root = span([1, 0], "db query", [0, 50_000]);
        let spans = json!([
            root,
            span([2, 1], "db rpc", [1_000, 48_000]),
            span([3, 1], callee, [1_200, 40_000])
        ]);
        explained(&spans.to_string())
    };
    assert_self_time(&report("store scan"), "store scan", 40);
    assert_self_time(&report("db scan"), "db rpc", 48);
}

#[test]
fn a_server_that_outlasts_its_client_on_another_clock_has_no_transit() {
    let client = with(span([1, 0], "a get", [0, 6_000]), "kind", json!("CLIENT"));
    let server = with(span([2, 1], "b get", [30_000, 50_000]), "kind", json!("SERVER"));
    let report = run("slow", &json!([client, server]).to_string());
    assert!(report.contains("6.00 ms b get") && !report.contains("3.00 ms"), "{report}");
}

#[test]
fn only_a_later_event_shows_a_wait() {
    let report = |events: &[(u64, &str)]| {
        let events =
            events.iter().map(|(at, text)| json!({ "timestamp": EPOCH_US + at, "value": text }));
        let query = with(span([1, 0], "a query", [0, 90_000]), "annotations", events.collect());
        run("explain", &json!([query]).to_string())
    };
    assert!(report(&[(10, "wants the lock"), (80_000, "has the lock")]).contains("wait: "));
    assert!(!report(&[(10, "has the lock")]).contains("wait: "));
}

#[test]
fn a_server_span_with_the_name_of_its_client_span_is_no_transit() {
    let spans = (0..60_u64).flat_map(|request| {
        let (start, work) =
            (request * 1_000_000, if request % 5 == 4 { 90_000 } else { 900 + request });
        let client = with(span([1, 0], "a get", [start, work + 400]), "kind", json!("CLIENT"));
        let server = with(span([2, 1], "a get", [start + 200, work]), "kind", json!("SERVER"));
        [client, server].map(|span| with(span, "traceId", json!(format!("{:016x}", request + 1))))
    });
    let report = run("slow", &spans.collect::<Value>().to_string());
    assert!(report.contains("a get (self time)") && !report.contains("transit time"), "{report}");
}

#[test]
fn a_cycle_of_parents_gets_a_warning() {
    let spans =
        json!([span([1, 2], "a outer", [0, 9_000]), span([2, 1], "a inner", [1_000, 5_000])]);
    expect!["warning: a outer is its own ancestor, and is analysed as a root span"]
        .assert_eq(&passage_with(&printed("explain", &spans.to_string()), "ancestor"));
}

#[test]
fn a_duration_that_grafana_wrote_as_a_double_is_rounded() {
    let spans =
        json!([with(span([1, 0], "a get", [0, 0]), "duration", json!(2.003 * 1000.0 - 2e-13))]);
    assert!(run("explain", &spans.to_string()).contains("2.00 ms"));
}

#[test]
fn the_spans_of_tikv_have_a_start() {
    let span = |id, parent, start_ms: u64, took_ms: u64| {
        let start_ns = EPOCH_US * 1_000 + start_ms * 1_000_000;
        json!({ "span_id": id, "parent_id": parent, "begin_unix_time_ns": start_ns, "duration_ns": took_ms * 1_000_000, "event": format!("s{id}") })
    };
    let trace = json!({ "trace_id": 5, "spans": [span(1, 0, 0, 90), span(2, 1, 1, 20), span(3, 1, 2, 20)] });
    assert_self_time(&explained(&trace.to_string()), "s1", 69);
}

#[test]
fn chrome_events_need_no_commas() {
    assert_eq!(
        calls(&format!("[\n{}\n{}\n", slice("a", 0, 90), slice("b", 10, 20))),
        [">a", "a>b"]
    );
}

#[test]
fn clang_reads_headers_on_its_thread() {
    let header = |phase, at| json!({ "name": "Source", "cat": "Source", "ph": phase, "id": 0, "pid": 1, "tid": 1, "ts": at });
    let events =
        json!([slice("Parse", 30, 20), header("b", 10), header("e", 80), slice("Frontend", 0, 90)]);
    assert_eq!(calls(&events.to_string()), [">Frontend", "Frontend>Source", "Source>Parse"]);
}

#[test]
fn slices_that_are_written_at_their_end_keep_their_callers() {
    let events = json!([
        slice("b", 10, 20),
        slice("a", 10, 20),
        slice("d", 42, 20),
        slice("c", 40, 21),
        slice("all", 0, 90)
    ]);
    assert_eq!(calls(&events.to_string()), [">all", "a>b", "all>a", "all>c", "c>d"]);
}

#[test]
fn system_calls_and_operators_are_no_requests() {
    let outer = || (0..30).map(|at| slice("op", at * 1_000, 500));
    let one_nested = outer().chain([slice("inner", 10, 20)]);
    assert!(run("slow", &one_nested.collect::<Value>().to_string()).starts_with("1 request,"));

    let all_nested = outer().chain((0..30).map(|at| slice("inner", at * 1_000 + 10, 20)));
    let report = |category| {
        let events = all_nested.clone().map(|event| with(event, "cat", json!(category)));
        run("slow", &events.collect::<Value>().to_string())
    };
    assert!(
        report("cpu_op").starts_with("1 request,") && report("shop").starts_with("30 requests,")
    );
}

/// The time, the request and the message of each line. The third request hangs.
const HANGING: [(&str, u32, &str); 6] = [
    ("00.000", 0, "new"),
    ("00.010", 0, "close"),
    ("00.020", 1, "new"),
    ("00.021", 2, "new"),
    ("00.030", 1, "close"),
    ("20.021", 2, "still here"),
];

#[test]
fn a_span_that_never_closes_is_the_slowest_request() {
    let text = HANGING.map(|(time, id, message)| {
        let times = if message == "close" { " time.busy=1ms time.idle=9ms" } else { "" };
        format!("2026-02-03T08:00:{time}000Z  INFO get{{id={id}}}: shop: {message}{times}")
    });
    let json = HANGING.map(|(time, id, message)| {
        let fields = match message {
            "close" => json!({ "message": message, "time.busy": "1ms", "time.idle": "9ms" }),
            _ => json!({ "message": message }),
        };
        let (time, span) = (format!("2026-02-03T08:00:{time}000Z"), json!({ "id": id, "name": "get" }));
        json!({ "timestamp": time, "level": "INFO", "fields": fields, "target": "shop", "span": span, "spans": [] }).to_string()
    });

    let facts = |log: String| {
        let report = printed("slow", &log);
        assert!(report.starts_with("3 requests"), "{report}");
        ["slowest", "1 span"].map(|key| passage_with(&report, key)).join("\n")
    };

    let of_text = facts(text.join("\n"));
    expect![[r#"
        - in the slowest of 3 requests: get, 20.0 s
        raftlens: input: 1 span never ended; counted up to the end of the enclosing span or of the input"#]].assert_eq(&of_text);
    assert_eq!(facts(text.join("\r")), of_text);
    assert_eq!(facts(json.join("\n")), of_text);
}

#[test]
fn a_store_with_later_spans_has_not_vanished() {
    let sandbox = Sandbox::new();
    sandbox.stdout(&["sim", "--inject", "no_leader", "--seeds", "11", "-o", "."]);
    let report = sandbox.stdout(&["slow", "seed-11.otlp.jsonl", "--verbose"]);
    assert!(report.contains("cause[partition]") && !report.contains("vanished"), "{report}");
}
