//! `raftlens slow` and `raftlens explain` on the demo's trace and on traces without Raft.

use std::fs;
use std::process::{Command, Output};

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use serde_json::{Value, json};

use crate::program;
use crate::shared_run::copy_demo_output;

fn text(output: &Output) -> String {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout.clone()).unwrap()
}

fn json_of(output: &Output) -> Value {
    serde_json::from_str(&text(output)).unwrap()
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_slow_reads_of_the_demonstration_say_why_long_test() {
    let folder = tempfile::tempdir().unwrap();
    copy_demo_output(folder.path());
    let trace = "traces.otlp.jsonl";
    let found =
        json_of(&program::run(folder.path(), &["slow", trace, "--threshold", "2ms", "--json"]));
    let alone = ["slow", trace, "--threshold", "2ms", "--json", "--jobs", "1"];
    assert_eq!(json_of(&program::run(folder.path(), &alone)), found);
    // All of it is the work of stores, so there is no second report.
    assert!(found["requests"].is_null(), "{}", found["operations"]);
    let reads = found["reads"].as_u64().unwrap();
    let judged = found["judged"].as_u64().unwrap();
    assert!(reads > 100 && judged > 0 && judged < reads, "{judged} of {reads}");
    let groups = found["groups"].as_array().unwrap();
    let count: u64 = groups.iter().map(|group| group["count"].as_u64().unwrap()).sum();
    assert!(count <= judged && !groups.is_empty());
    for read in groups.iter().flat_map(|group| group["slowest"].as_array().unwrap()) {
        // Every verdict but `unknown` has evidence.
        let has_evidence = !read["evidence"].as_array().unwrap().is_empty();
        assert!(has_evidence || read["cause"] == "unknown", "{read}");
        assert!(!read["verdict"].as_str().unwrap().is_empty(), "{read}");
    }

    // The demo cuts a follower off, so its read times out.
    let lost = groups.iter().find(|group| group["name"] == "partition").unwrap();
    let id = lost["slowest"][0]["trace_id"].as_str().unwrap();
    let story = text(&program::run(folder.path(), &["explain", trace, id]));
    assert!(
        story.contains("cause[partition]") && story.contains("ms  wait without response"),
        "{story}"
    );
    assert!(!story.contains("none recorded"), "{story}");
    let story = json_of(&program::run(folder.path(), &["explain", trace, id, "--json"]));
    let told = story.to_string();
    assert!(told.contains(id) && told.contains("partition"), "{told}");

    // The same spans in two files, with the trace id as first argument.
    let whole = fs::read_to_string(folder.path().join(trace)).unwrap();
    for half in 0..2 {
        let lines = whole.lines().enumerate().filter(|(at, _)| at % 2 == half);
        let lines: String = lines.map(|(_, line)| format!("{line}\n")).collect();
        fs::write(folder.path().join(format!("half-{half}.jsonl")), lines).unwrap();
    }
    let halves = ["explain", id, "half-0.jsonl", "half-1.jsonl", "--json"];
    assert_eq!(json_of(&program::run(folder.path(), &halves)), story);

    let drawn = program::run(folder.path(), &["slow", trace, "--threshold", "2ms", "-o", "charts"]);
    assert!(text(&drawn).contains("cause["));
    let chart = fs::read_to_string(folder.path().join("charts/partition.svg")).unwrap();
    assert!(chart.contains(">partition: ") && chart.contains(" wait"), "{chart}");
}

/// Sequential stages of 10, 50, 30 and 10 microseconds.
const STAGES: &str = r#"{"resourceSpans":[{"resource":{"attributes":[
{"key":"service.name","value":{"stringValue":"shop"}}]},"scopeSpans":[{"spans":[
{"traceId":"00000000000000000000000000000001","spanId":"0000000000000001","name":"request",
 "startTimeUnixNano":"1000000","endTimeUnixNano":"1100000"},
{"traceId":"00000000000000000000000000000001","spanId":"0000000000000002",
 "parentSpanId":"0000000000000001","name":"one","startTimeUnixNano":"1000000","endTimeUnixNano":"1010000"},
{"traceId":"00000000000000000000000000000001","spanId":"0000000000000003",
 "parentSpanId":"0000000000000001","name":"two","startTimeUnixNano":"1010000","endTimeUnixNano":"1060000"},
{"traceId":"00000000000000000000000000000001","spanId":"0000000000000004",
 "parentSpanId":"0000000000000001","name":"three","startTimeUnixNano":"1060000","endTimeUnixNano":"1090000"},
{"traceId":"00000000000000000000000000000001","spanId":"0000000000000005",
 "parentSpanId":"0000000000000001","name":"four","startTimeUnixNano":"1090000","endTimeUnixNano":"1100000"}
]}]}]}"#;

#[test]
fn a_service_without_raft_gets_its_critical_path() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("stages.json"), STAGES).unwrap();
    let told = text(&program::run(folder.path(), &["slow", "stages.json"]));
    assert!(told.starts_with("1 request"), "{told}");
    for line in ["50%      50.0 µs  shop two", "30%      30.0 µs  shop three"] {
        assert!(told.contains(line), "{line} is not in\n{told}");
    }
    assert!(!told.contains("  shop request\n"), "it has no self time:\n{told}");
}

#[test]
fn a_reader_who_has_read_enough_ends_it_quietly() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("stages.json"), STAGES).unwrap();
    let script = format!("{} slow stages.json | true", env!("CARGO_BIN_EXE_raftlens"));
    let output =
        Command::new("sh").args(["-c", &script]).current_dir(folder.path()).output().unwrap();
    assert_eq!(String::from_utf8(output.stderr).unwrap(), "");
}

/// Returns the standard error of a command that must succeed.
fn warnings(output: &Output) -> String {
    let said = String::from_utf8(output.stderr.clone()).unwrap();
    assert!(output.status.success(), "{said}");
    said
}

/// The server span of the third stage of `STAGES`, on a host whose clock is 1 ms behind.
const SERVER: &str = r#"{"data":[{"traceID":"00000000000000000000000000000001","spans":[
{"traceID":"00000000000000000000000000000001","spanID":"0000000000000009","operationName":"work",
 "references":[{"refType":"CHILD_OF","traceID":"00000000000000000000000000000001","spanID":"0000000000000004"}],
 "startTime":70,"duration":10,"processID":"p1","tags":[{"key":"span.kind","type":"string","value":"server"}]}],
"processes":{"p1":{"serviceName":"back","tags":[]}}}]}"#;

#[test]
fn two_files_in_two_formats_are_one_input() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("front.json"), STAGES).unwrap();
    fs::write(folder.path().join("back.json"), SERVER).unwrap();
    let output = program::run(folder.path(), &["slow", "front.json", "back.json"]);
    let told = text(&output);
    // The stage called `three` waited 10 of its 30 microseconds for the server.
    for line in ["1 request", "p50 100 µs", "10%      10.0 µs  back work"] {
        assert!(told.contains(line), "{line} is not in\n{told}");
    }
    assert_eq!(warnings(&output), "");
    // The server half alone is reported as incomplete.
    let output = program::run(folder.path(), &["slow", "back.json"]);
    expect![[r#"
        raftlens: back.json: 1 span without a parent in the input (orphans); it may be incomplete
        raftlens: warning: 1 request without a root span; the input may be incomplete
    "#]]
    .assert_eq(&warnings(&output));
    assert!(text(&output).contains("work"));
}

#[test]
fn what_if_says_what_would_be() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("stages.json"), STAGES).unwrap();
    let told =
        text(&program::run(folder.path(), &["slow", "stages.json", "--what-if", "two=-20us"]));
    expect![
        "if two took 20.0 µs less (1 of 1 request affected), by arithmetic on the recorded times:"
    ]
    .assert_eq(&lines_with(&told, "if two"));
    assert!(told.contains("p99 100 µs -> 80.0 µs (-20%)"), "{told}");
    let asked = ["slow", "stages.json", "--what-if", "two=-20us", "--json"];
    let found = json_of(&program::run(folder.path(), &asked));
    assert_eq!(found["what_if"][0]["after"]["p99_ns"], 80_000);
    let output = program::run(folder.path(), &["slow", "stages.json", "--what-if", "five=-50%"]);
    expect![[r#"
        raftlens: warning: --what-if five: no such operation on a critical path; --verbose lists them
    "#]].assert_eq(&warnings(&output));
    let output = program::run(folder.path(), &["slow", "stages.json", "--what-if", "five"]);
    assert_eq!(output.status.code(), Some(2));
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_window_that_is_too_small_says_so_and_reads_twice_for_charts_long_test() {
    let folder = tempfile::tempdir().unwrap();
    copy_demo_output(folder.path());
    let trace = "traces.otlp.jsonl";
    let whole = json_of(&program::run(folder.path(), &["slow", trace, "--json"]));
    let output = program::run(folder.path(), &["slow", trace, "--json", "--window", "1"]);
    let narrow = json_of(&output);
    assert_eq!(narrow["spans"], whole["spans"]);
    assert_eq!(narrow["reads"], whole["reads"]);
    assert!(narrow["judged"].as_u64().unwrap() > 0);
    let drawn = program::run(folder.path(), &["slow", trace, "--window", "1", "-o", "charts"]);
    warnings(&drawn);
    assert!(fs::read_dir(folder.path().join("charts")).unwrap().count() > 0);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_time_of_all_reads_is_told_when_asked_medium_test() {
    let folder = tempfile::tempdir().unwrap();
    copy_demo_output(folder.path());
    let arguments = ["slow", "traces.otlp.jsonl", "--totals", "--what-if", "quorum=-100%"];
    let told = text(&program::run(folder.path(), &arguments));
    expect!["time of all reads, by wait state:"].assert_eq(&lines_with(&told, "all reads"));
    // The figures in parentheses depend on the run.
    expect!["if quorum took 100% less"]
        .assert_eq(lines_with(&told, "if quorum").split(" (").next().unwrap());
}

#[test]
fn verdicts_are_scored_against_what_was_planted() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("run.json"), STAGES).unwrap();
    let truth = json!({"runs": [{"trace": "run.json", "causes": []},
                                {"trace": "run.json", "causes": ["quorum_slow"]}]});
    fs::write(folder.path().join("truth.json"), truth.to_string()).unwrap();
    let score =
        json_of(&program::run(folder.path(), &["slow", ".", "--score", "truth.json", "--json"]));
    assert_eq!(
        (&score["runs"], &score["right"], &score["clean_runs"], &score["clean_right"]),
        (&json!(1), &json!(0), &json!(1), &json!(1)),
        "{score}"
    );
    // An error names its location.
    for (truth, message) in [
        (json!({}), "missing array `runs`"),
        (json!({"runs": [{"trace": "../x", "causes": []}]}), "run 0"),
        (json!({"runs": [{"causes": []}]}), "missing string `trace`"),
    ] {
        fs::write(folder.path().join("truth.json"), truth.to_string()).unwrap();
        let output = program::run(folder.path(), &["slow", ".", "--score", "truth.json"]);
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success() && said.contains(message), "{said}");
    }
}

#[test]
fn what_is_not_there_is_said() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("stages.json"), STAGES).unwrap();
    let cases: [(&[&str], i32, &str); 6] = [
        (&["slow", "none.json"], 1, "cannot open none.json"),
        (&["slow", "stages.json", "--threshold", "soon"], 2, "soon"),
        (&["explain", "stages.json", "ff"], 1, "not found"),
        (&["explain", "stages.json", "xyz"], 2, "hexadecimal"),
        (&["explain"], 2, "INPUT"),
        (&["explain", "none.json"], 1, "cannot open none.json"),
    ];
    for (arguments, code, message) in cases {
        let output = program::run(folder.path(), arguments);
        let said = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(code), "{said}");
        assert!(said.contains(message), "{said}");
    }
}

/// Traces of one or two spans as Zipkin v2: id, parent, name, start and duration in microseconds.
fn zipkin(spans: &[(u128, u64, u64, &str, u64, u64)]) -> String {
    let span = |(trace, id, parent, name, start, micros): &(u128, u64, u64, &str, u64, u64)| {
        let mut span = json!({
            "traceId": format!("{trace:032x}"), "id": format!("{id:016x}"), "name": name,
            "timestamp": 1_700_000_000_000_000 + start, "duration": micros,
            "localEndpoint": {"serviceName": "shop"},
        });
        if *parent > 0 {
            span["parentId"] = json!(format!("{parent:016x}"));
        }
        span
    };
    json!(spans.iter().map(span).collect::<Vec<_>>()).to_string()
}

#[test]
fn a_trace_need_not_be_named_in_full() {
    let folder = tempfile::tempdir().unwrap();
    let [one, other] = [0x4bf9_2f35_u128 << 96, 0x4bff_u128 << 112];
    let spans = [(one, 1, 0, "GET /cart", 0, 300), (other, 1, 0, "POST /order", 0, 900)];
    fs::write(folder.path().join("trace.json"), zipkin(&spans)).unwrap();
    let alone = text(&program::run(folder.path(), &["explain", "trace.json", "--verbose"]));
    assert!(alone.starts_with("trace 4bff"), "{alone}");
    expect!["above is the slowest of 2 traces; the next slowest are:"]
        .assert_eq(&lines_with(&alone, "2 traces"));
    assert!(alone.contains("GET /cart"), "{alone}");
    let short = text(&program::run(folder.path(), &["explain", "trace.json", "4bf92f35"]));
    assert!(short.starts_with("trace 4bf92f35") && !short.contains("slowest of"), "{short}");
    let output = program::run(folder.path(), &["explain", "trace.json", "4bf"]);
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.code() == Some(2) && said.contains("2 traces match"), "{said}");
    let drawn = text(&program::run(folder.path(), &["draw", "trace.json", "--trace-id", "4bff"]));
    assert!(drawn.contains("POST /order") && !drawn.contains("GET /cart"), "{drawn}");
}

#[test]
fn a_trace_with_two_beginnings_is_told_whole() {
    let folder = tempfile::tempdir().unwrap();
    let spans = [(7, 1, 0, "GET /cart", 0, 5_000), (7, 3, 99, "POST bank", 6_000, 894_000)];
    fs::write(folder.path().join("trace.json"), zipkin(&spans)).unwrap();
    let told = text(&program::run(folder.path(), &["explain", "trace.json"]));
    expect!["note: the trace took 900 ms and has 2 root spans; not shown: 1 of up to 5.00 ms"]
        .assert_eq(&lines_with(&told, "900 ms"));
    assert!(told.contains("shop POST bank   894 ms"), "{told}");
}

#[test]
fn work_behind_the_end_of_its_root_is_followed_or_said() {
    let folder = tempfile::tempdir().unwrap();
    let begun = [(7, 1, 0, "accept", 0, 1), (7, 2, 1, "process", 10, 3_000_000)];
    fs::write(folder.path().join("begun.json"), zipkin(&begun)).unwrap();
    let told = text(&program::run(folder.path(), &["explain", "begun.json"]));
    assert!(told.contains("accept   3.00 s"), "{told}");
    expect!["note: accept returned after 1.00 µs; the async work that it started is included"]
        .assert_eq(&lines_with(&told, "included"));
    let told = text(&program::run(folder.path(), &["slow", "begun.json"]));
    assert!(told.starts_with("1 request") && told.contains("p50 3.00 s"), "{told}");

    let outlasted = [(7, 1, 0, "GET /", 0, 5_000), (7, 2, 1, "mail", 4_000, 41_000)];
    fs::write(folder.path().join("outlasted.json"), zipkin(&outlasted)).unwrap();
    let told = text(&program::run(folder.path(), &["explain", "outlasted.json"]));
    assert!(told.contains("GET /   5.00 ms") && told.contains("continued for 40.0 ms"), "{told}");
    let output = program::run(folder.path(), &["slow", "outlasted.json"]);
    expect![[r#"
        raftlens: warning: 1 request with async work after the response (40.0 ms total, not counted); `raftlens explain TRACE_ID` shows it for one of them
    "#]].assert_eq(&warnings(&output));
}

/// Requests of a shop, each a little longer than `micros`.
fn carts(micros: u64) -> String {
    let request =
        |id: u64| (u128::from(id), id, 0, "GET /cart", id * 100_000, micros + id % 7 * 90);
    zipkin(&(1..=60).map(request).collect::<Vec<_>>())
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_slower_run_ends_with_a_code_of_its_own_medium_test() {
    let folder = tempfile::tempdir().unwrap();
    for (name, micros) in [("before.json", 5_000), ("same.json", 5_200), ("slower.json", 8_000)] {
        fs::write(folder.path().join(name), carts(micros)).unwrap();
    }
    fs::write(folder.path().join("few.json"), zipkin(&[(7, 1, 0, "GET /cart", 0, 5_000)])).unwrap();
    let gate = ["--fail-if-slower-than", "before.json"];
    for (input, more, code, words) in [
        ("same.json", &[][..], 0, ""),
        ("slower.json", &[], 3, "shop GET /cart: p50 5.27 ms -> 8.27 ms (+57%"),
        ("slower.json", &["--tolerance", "80%"], 0, ""),
        ("few.json", &[], 1, "no root operation has 20 requests"),
        ("same.json", &["--tolerance", "much"], 2, "10%"),
    ] {
        let output = program::run(folder.path(), &[&["slow", input], &gate[..], more].concat());
        let said = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(code), "{input} {more:?}: {said}");
        assert!(said.contains(words) && said.is_empty() == words.is_empty(), "{said}");
    }
}

/// A span's id, parent, service, name, start and duration in milliseconds, and a tag.
type Row<'a> = (u64, u64, &'a str, &'a str, (u64, u64), &'a str);

/// Formats a trace as the Jaeger UI exports it.
fn jaeger(spans: &[Row<'_>]) -> String {
    let span = |(id, caller, service, name, (start, took), tag): &Row<'_>| {
        let (key, value) = tag.split_once('=').unwrap_or(("none", ""));
        let references = match caller {
            0 => "[]".to_owned(),
            _ => format!(r#"[{{"refType":"CHILD_OF","traceID":"a1","spanID":"{caller:x}"}}]"#),
        };
        format!(
            r#"{{"traceID":"a1","spanID":"{id:x}","operationName":"{name}","references":{references},"startTime":{},"duration":{},"processID":"{service}","tags":[{{"key":"{key}","value":"{value}"}}]}}"#,
            1_700_000_000_000_000 + start * 1_000,
            took * 1_000
        )
    };
    let service = |it: &(u64, u64, &str, &str, (u64, u64), &str)| {
        format!(r#""{}":{{"serviceName":"{}"}}"#, it.2, it.2)
    };
    let (all, services): (Vec<_>, Vec<_>) = spans.iter().map(|it| (span(it), service(it))).unzip();
    format!(
        r#"{{"data":[{{"traceID":"a1","spans":[{}],"processes":{{{}}}}}]}}"#,
        all.join(","),
        services.join(",")
    )
}

/// A single trace is explained without a baseline.
#[test]
fn the_first_finding_of_a_single_trace_says_where_its_time_went() {
    let client = "span.kind=client";
    let traces = [
        (
            jaeger(&[
                (1, 0, "shop", "GET /cart", (0, 900), ""),
                (2, 1, "shop", "SELECT cart", (870, 20), client),
            ]),
            expect!["shop GET /cart has 880 ms of self time (98%)"],
        ),
        (
            jaeger(&[
                (1, 0, "thumb", "handler", (0, 3_000), "faas.coldstart=true"),
                (2, 1, "thumb", "GetObject", (2_900, 50), ""),
            ]),
            expect!["thumb handler has 2.95 s of self time (98%), in a cold start"],
        ),
        (
            jaeger(&[
                (1, 0, "shop", "GET /cart", (0, 900), ""),
                (3, 9, "stock", "GET /stock", (40, 800), ""),
            ]),
            expect!["stock GET /stock has 800 ms of self time (89%)"],
        ),
        (
            jaeger(&[
                (1, 0, "shop", "POST /order", (0, 40), ""),
                (2, 1, "shop", "send", (20, 5), "span.kind=producer"),
                (3, 2, "bill", "take", (4_000, 30), "span.kind=consumer"),
            ]),
            expect!["a message from shop send waited 3.98 s for bill take"],
        ),
    ];
    let folder = tempfile::tempdir().unwrap();
    for (trace, expected) in traces {
        fs::write(folder.path().join("one.json"), trace).unwrap();
        let found = json_of(&program::run(folder.path(), &["explain", "one.json", "--json"]));
        let first = found["reasons"][0]["sentence"].as_str().unwrap();
        expected.assert_eq(first);
    }
}
