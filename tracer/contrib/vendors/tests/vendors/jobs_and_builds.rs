//! Jobs and steps from CI servers, workflow engines, build tools and browsers.

use raftlens_formats::read;
use raftlens_model::{Span, Status};

/// The spans of `text`, each with its parent's name, its duration in milliseconds and whether it failed.
fn steps(text: &str) -> Vec<(String, Option<String>, u64, bool)> {
    let traces = read(text.as_bytes()).unwrap_or_else(|error| panic!("{text}: {error}")).traces;
    let parent = |span: &Span| {
        let id = span.parent_span_id?;
        traces.spans.iter().find(|other| other.span_id == id).map(|other| other.name.to_string())
    };
    assert!(traces.spans.iter().all(|span| span.trace_id == traces.spans[0].trace_id), "{text}");
    let failed = |span: &Span| matches!(span.status, Status::Error(_));
    let step = |span: &Span| {
        (span.name.to_string(), parent(span), span.duration_ns() / 1_000_000, failed(span))
    };
    traces.spans.iter().map(step).collect()
}

fn step(
    name: &str,
    parent: Option<&str>,
    ms: u64,
    failed: bool,
) -> (String, Option<String>, u64, bool) {
    (name.to_owned(), parent.map(str::to_owned), ms, failed)
}

#[test]
fn jobs_and_their_steps_are_spans_of_one_run() {
    for (name, text, expected) in [
        (
            "GitHub",
            r#"{"total_count":1,"jobs":[{"id":11,"run_id":99,"name":"test","status":"completed","conclusion":"failure",
            "started_at":"2026-09-21T14:13:20Z","completed_at":"2026-09-21T14:13:25Z","steps":[{"name":"run","number":1,
            "status":"completed","conclusion":"failure","started_at":"2026-09-21T14:13:21Z","completed_at":"2026-09-21T14:13:24Z"}]}]}"#,
            vec![step("test", None, 5_000, true), step("run", Some("test"), 3_000, true)],
        ),
        (
            "Jenkins",
            r##"{"id":"16","name":"#16","status":"FAILED","startTimeMillis":1790000000000,"endTimeMillis":1790000005000,"durationMillis":5000,
            "stages":[{"id":"5","name":"Build","status":"SUCCESS","startTimeMillis":1790000000100,"durationMillis":3000}]}"##,
            vec![step("#16", None, 5_000, true), step("Build", Some("#16"), 3_000, false)],
        ),
        (
            "Jest",
            r#"{"numFailedTests":1,"startTime":1790000000000,"success":false,"testResults":[{"name":"/shop/cart.test.js","status":"failed",
            "startTime":1790000001000,"endTime":1790000004000,"message":"","assertionResults":[{"title":"pays","status":"failed","duration":5}]}]}"#,
            vec![step("/shop/cart.test.js", None, 3_000, true)],
        ),
        (
            "GitLab",
            r#"[{"id":6,"name":"rspec","stage":"test","status":"failed","created_at":"2026-09-21T14:13:10Z","started_at":"2026-09-21T14:13:20Z",
            "finished_at":"2026-09-21T14:13:25Z","duration":5.0,"pipeline":{"id":6000}}]"#,
            vec![step("rspec", None, 5_000, true)],
        ),
        (
            "Argo",
            r#"{"kind":"Workflow","metadata":{"name":"flow","uid":"a1"},"status":{"phase":"Failed","nodes":{"flow":{"id":"flow","name":"flow",
            "type":"DAG","phase":"Failed","startedAt":"2026-09-21T14:13:20Z","finishedAt":"2026-09-21T14:13:25Z","children":["flow-1"]},
            "flow-1":{"id":"flow-1","name":"flow.a","type":"Pod","boundaryID":"flow","phase":"Succeeded",
            "startedAt":"2026-09-21T14:13:21Z","finishedAt":"2026-09-21T14:13:24Z"}}}}"#,
            vec![step("flow", None, 5_000, true), step("flow.a", Some("flow"), 3_000, false)],
        ),
        (
            "Airflow",
            r#"{"task_instances":[{"task_id":"load","dag_id":"etl","dag_run_id":"manual","start_date":"2026-09-21T14:13:20+00:00",
            "end_date":"2026-09-21T14:13:25+00:00","duration":5.0,"state":"failed"}],"total_entries":1}"#,
            vec![step("load", None, 5_000, true)],
        ),
        (
            "Turborepo",
            r#"{"id":"2abc","execution":{"command":"turbo run build","startTime":1790000000000,"endTime":1790000005000},
            "tasks":[{"taskId":"web#build","task":"build","execution":{"startTime":1790000000000,"endTime":1790000005000,"exitCode":0}}]}"#,
            vec![step("web#build", None, 5_000, false)],
        ),
        (
            "Allure, with a step that was not begun",
            r#"{"uuid":"aa","name":"buys","status":"broken","start":1790000000000,"stop":1790000005000,"steps":[
            {"name":"pay","status":"broken","start":1790000001000,"stop":1790000004000,"steps":[]},
            {"name":"ship","status":"skipped","start":1790000005000,"stop":1790000005000}]}"#,
            vec![step("buys", None, 5_000, true), step("pay", Some("buys"), 3_000, true)],
        ),
    ] {
        assert_eq!(steps(text), expected, "{name}");
    }
}

#[test]
fn jobs_without_a_run_id_form_one_trace() {
    let text = r#"{"items":[{"id":"a1","name":"build","status":"success","started_at":"2026-09-21T14:13:20Z","stopped_at":"2026-09-21T14:13:25Z"},
        {"id":"a2","name":"test","status":"failed","started_at":"2026-09-21T14:13:25Z","stopped_at":"2026-09-21T14:13:28Z"}]}"#;
    assert_eq!(steps(text), [step("build", None, 5_000, false), step("test", None, 3_000, true)]);
    let meetings = r#"{"items":[{"id":"a1","title":"daily","start":"2026-09-21T14:13:20Z","end":"2026-09-21T14:13:25Z"}]}"#;
    assert!(read(meetings.as_bytes()).is_err());
}

#[test]
fn load_generator_requests_are_separate_traces() {
    let text = "timeStamp,elapsed,label,responseCode,threadName,success,failureMessage,Latency\n\
                1790000000000,120,GET /cart,200,users 1-1,true,,118\n\
                1790000000130,900,GET /cart,500,users 1-1,false,expected 200,898\n";
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    let [fast, slow] = &spans[..] else { panic!("{} spans", spans.len()) };
    assert_eq!([fast, slow].map(|span| span.duration_ns() / 1_000_000), [120, 900]);
    assert_eq!(slow.status, Status::Error("expected 200".into()));
    assert!(fast.trace_id != slow.trace_id && &*fast.name == "GET /cart");
    assert!(
        read("timestamp,name,latency_p99\n1790000000000,cart,5\n".as_bytes()).is_err(),
        "measurements"
    );
}

#[test]
fn start_and_end_may_be_separate_log_lines() {
    let line = |event: &str, second: u32, id: &str, more: &str| {
        format!(
            r#"{{"timestamp":"2026-09-21T14:13:2{second}Z","event":"{event}","trace_id":"0a","span_id":"{id}","name":"{id}"{more}}}"#
        )
    };
    let lines = [
        line("span_start", 0, "b1", r#","parent_span_id":null"#),
        line("span_start", 1, "b2", r#","parent_span_id":"b1""#),
        line("span_end", 3, "b2", r#","duration":2.0"#),
        line("span_end", 5, "b1", r#","duration":5.0,"error":"too heavy""#),
    ];
    let expected = [step("b1", None, 5_000, true), step("b2", Some("b1"), 2_000, false)];
    assert_eq!(steps(&lines.join("\n")), expected);
    // Some write `\n` for the end of a line.
    assert_eq!(steps(&lines.join("\\n")), expected);

    // With one of these indents, a chunk ends between the backslash and the `n`.
    let spread = lines[..3].join("\n") + &"\\n".repeat(1 << 20) + &lines[3];
    for indent in ["", " "] {
        assert_eq!(steps(&format!("{indent}{spread}")), expected);
    }
}

#[test]
fn a_build_has_a_span_for_each_command() {
    // One command made two files, and the second build made one again.
    let ninja = "# ninja log v5\n0\t250\t1790000000250000000\ta.o\taa\n0\t250\t1790000000250000000\ta.d\taa\n\
                 250\t300\t1790000000300000000\tapp\tbb\n0\t20\t1790000009020000000\tapp\tbb\n";
    let spans = read(ninja.as_bytes()).unwrap().traces.spans;
    let names: Vec<(&str, u64)> =
        spans.iter().map(|span| (&*span.name, span.duration_ns() / 1_000_000)).collect();
    assert_eq!(names, [("build", 300), ("a.o", 250), ("app", 50), ("build", 20), ("app", 20)]);
    assert_eq!(
        [spans[0].start_ns, spans[3].start_ns],
        [1_790_000_000_000_000_000, 1_790_000_009_000_000_000]
    );

    let page = r#"<html><title>Cargo Build Timings</title><script>
const UNIT_DATA = [
  {"i": 0, "name": "serde", "version": "1.0.1", "mode": "todo", "target": "", "start": 0.1, "duration": 0.25}
];
const CONCURRENCY_DATA = [];</script></html>"#;
    assert_eq!(
        steps(page),
        [step("build", None, 250, false), step("serde 1.0.1", Some("build"), 250, false)]
    );
}

#[test]
fn har_timings_become_child_spans() {
    let text = r#"{"log":{"version":"1.2","creator":{"name":"Firefox"},"pages":[{"id":"page_1","title":"shop",
        "startedDateTime":"2026-09-21T14:13:20Z","pageTimings":{"onLoad":50}}],"entries":[{"pageref":"page_1",
        "startedDateTime":"2026-09-21T14:13:20.001Z","time":30,"request":{"method":"GET","url":"http://127.0.0.1/cart?n=1"},
        "response":{"status":503},"timings":{"dns":-1,"connect":10,"ssl":5,"send":0,"wait":20,"receive":0}}]}}"#;
    let expected = [
        step("shop", None, 50, false),
        step("connect", Some("GET 127.0.0.1/cart"), 10, false),
        step("wait", Some("GET 127.0.0.1/cart"), 20, false),
        step("GET 127.0.0.1/cart", Some("shop"), 30, true),
    ];
    assert_eq!(steps(text), expected);
    // Chrome writes the initiator's stack first, which may be long.
    let stack = format!(r#"[{{"_initiator":{{"stack":"{}"}},"pageref""#, "at f ".repeat(40_000));
    assert_eq!(steps(&text.replace(r#"[{"pageref""#, &stack)), expected);
}

#[test]
fn har_pages_omit_query_strings_and_websockets() {
    let text = r#"{"log":{"version":"1.2","creator":{"name":"WebInspector"},"pages":[{"id":"p",
        "title":"http://127.0.0.1/shop?token=abc","startedDateTime":"2026-09-21T14:13:20Z"}],"entries":[
        {"pageref":"p","startedDateTime":"2026-09-21T14:13:20Z","time":30,"request":{"method":"GET",
        "url":"http://127.0.0.1/cart"},"response":{"status":0,"_error":"net::ERR_CONNECTION_RESET"}},
        {"pageref":"p","startedDateTime":"2026-09-21T14:13:20Z","time":90000,"request":{"method":"GET",
        "url":"ws://127.0.0.1/news"},"response":{"status":101,"_error":null}}]}}"#;
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    let [page, cart, socket] = &spans[..] else { panic!("{spans:?}") };
    assert_eq!((&*page.name, page.duration_ns()), ("http://127.0.0.1/shop", 30_000_000));
    assert_eq!(cart.status, Status::Error("net::ERR_CONNECTION_RESET".into()));
    assert_eq!((socket.parent_span_id, &socket.status), (None, &Status::Unset));
}

#[test]
fn go_tests_are_children_of_their_package() {
    let text = r#"{"Time":"2026-09-21T14:13:20Z","Action":"start","Package":"shop/cart"}
{"Time":"2026-09-21T14:13:20.5Z","Action":"run","Package":"shop/cart","Test":"TestPay"}
{"Time":"2026-09-21T14:13:21Z","Action":"run","Package":"shop/cart","Test":"TestPay/by_card"}
{"Time":"2026-09-21T14:13:21Z","Action":"output","Package":"shop/cart","Test":"TestPay/by_card","Output":"    pay.go:9: refused\n"}
{"Time":"2026-09-21T14:13:23Z","Action":"fail","Package":"shop/cart","Test":"TestPay/by_card","Elapsed":2}
{"Time":"2026-09-21T14:13:24.5Z","Action":"fail","Package":"shop/cart","Test":"TestPay","Elapsed":4}
{"Time":"2026-09-21T14:13:24.5Z","Action":"skip","Package":"shop/cart","Test":"TestLater","Elapsed":0}
{"Time":"2026-09-21T14:13:25Z","Action":"fail","Package":"shop/cart","Elapsed":5}
"#;
    let expected = [
        step("TestPay/by_card", Some("TestPay"), 2_000, true),
        step("TestPay", Some("shop/cart"), 4_000, true),
        step("shop/cart", None, 5_000, true),
    ];
    assert_eq!(steps(text), expected);
}

#[test]
fn graphql_resolvers_become_spans() {
    let text = r#"{"data":{"cart":{"total":5}},"extensions":{"tracing":{"version":1,"startTime":"2026-09-21T14:13:20Z",
        "endTime":"2026-09-21T14:13:20.025Z","duration":25000000,"parsing":{"startOffset":0,"duration":1000000},
        "validation":{"startOffset":1000000,"duration":1000000},"execution":{"resolvers":[
        {"path":["cart"],"parentType":"Query","fieldName":"cart","returnType":"Cart","startOffset":2000000,"duration":20000000,
        "dgraph":[{"label":"query","startOffset":3000000,"duration":15000000}]},
        {"path":["cart","total"],"parentType":"Cart","fieldName":"total","returnType":"Int","startOffset":22000000,"duration":2000000}]}}}}"#;
    let root = Some("query cart");
    let expected = [
        step("query cart", None, 25, false),
        step("parsing", root, 1, false),
        step("validation", root, 1, false),
        step("Query.cart", root, 20, false),
        step("query", Some("Query.cart"), 15, false),
        step("Cart.total", root, 2, false),
    ];
    assert_eq!(steps(text), expected);
}
