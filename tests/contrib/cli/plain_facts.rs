//! A report on traces states what is obvious in its input, and nothing that the input lacks.

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use serde_json::{Value, json};

use crate::sandbox::Sandbox;
use crate::text::{flat, passage_with, rows_with};

const START_US: u64 = 1_780_000_000_000_000;

/// Zipkin spans, in the order of their IDs.
#[derive(Default)]
pub(crate) struct Spans(Vec<Value>);

impl Spans {
    /// Adds a span of the service `farm`, with its start and duration in milliseconds. Returns its index.
    pub(crate) fn add(
        &mut self,
        parent: Option<usize>,
        name: &str,
        start_ms: u64,
        ms: u64,
    ) -> usize {
        let id = format!("{:016x}", self.0.len() + 1);
        self.0.push(json!({
            "traceId": parent.map_or(json!(id), |at| self.0[at]["traceId"].clone()),
            "parentId": parent.map(|at| self.0[at]["id"].clone()),
            "id": id, "name": name, "timestamp": START_US + start_ms * 1_000, "duration": ms * 1_000,
            "localEndpoint": {"serviceName": "farm"},
        }));
        self.0.len() - 1
    }

    pub(crate) fn set(&mut self, at: usize, field: &str, value: Value) -> usize {
        self.0[at][field] = value;
        at
    }

    pub(crate) fn save(&self) -> Sandbox {
        let sandbox = Sandbox::new();
        sandbox.write_text("in.json", &json!(self.0).to_string());
        sandbox
    }

    /// Returns the report of `slow`.
    pub(crate) fn printed(&self) -> String {
        self.save().stdout(&["slow", "in.json"])
    }

    /// Returns the report of `slow` on one line.
    pub(crate) fn report(&self) -> String {
        flat(&self.printed())
    }

    /// Returns the JSON report of `slow`.
    pub(crate) fn json(&self) -> Value {
        self.save().json(&["slow", "in.json"])
    }
}

#[track_caller]
pub(crate) fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in: {text}");
}

#[test]
fn paths_that_differ_in_a_word_are_one_route() {
    let mut spans = Spans::default();
    for number in 0..200 {
        let key: String =
            format!("{number:03}").bytes().map(|digit| char::from(digit + 49)).collect();
        let root = spans.add(None, "request", number * 997, if number % 20 == 7 { 90 } else { 5 });
        spans.set(root, "tags", json!({"method": "GET", "uri": format!("/hives/{key}")}));
    }

    let report = spans.json();
    assert_eq!(report["slow"], 10);
    let expected = json!([{
        "operation": "farm GET /hives/*", "requests": 200, "failed": 0,
        "p50_ns": report["budgets"][0]["p50_ns"], "max_ns": 90_000_000, "limit_ns": 15_000_001,
        "p99_ns": report["budgets"][0]["p99_ns"], "time_ns": 1_850_000_000, "slow": 10,
    }]);
    assert_eq!(report["budgets"][0]["operations"], expected);
}

#[test]
fn spans_below_a_loop_become_requests_with_traces_of_their_own() {
    let mut spans = Spans::default();
    let root = spans.add(None, "listen", 0, 70_000);
    for number in 0..60 {
        let ms = if number % 12 == 5 { 300 } else { 10 };
        let request = spans.add(Some(root), "milk", number * 1_000, ms);
        spans.add(Some(request), "fetch_pail", number * 1_000, ms - 1);
    }
    expect![[r#"note: 1 long-lived root span: farm listen holds 60 calls of milk; if those are the requests, pass `--request-span "milk"`"#]].assert_eq(&passage_with(&spans.printed(), "60 calls"));

    let sandbox = spans.save();
    let arguments = ["slow", "in.json", "--request-span", "milk"];
    let report = sandbox.stdout(&arguments);
    assert_has(&flat(&report), "60 requests");
    assert_has(&flat(&report), " 5 slow");
    expect!["raftlens: --request-span: no figure counts the 1 span around the requests"]
        .assert_eq(&lines_with(&sandbox.stderr(&arguments).1, "1 span"));

    // The suggested command shows that one request.
    let (_, command) = report.split_once("raftlens explain ").unwrap();
    let mut command: Vec<&str> = command.lines().next().unwrap().split(' ').collect();
    command.insert(0, "explain");
    assert_has(&flat(&sandbox.stdout(&command)), "farm milk 300 ms");

    let (_, warning) = sandbox.stderr(&["slow", "in.json", "--request-span", "shear"]);
    expect!["raftlens: --request-span: no span is named shear"]
        .assert_eq(&lines_with(&warning, "shear"));
}

#[test]
fn failures_are_slow_against_a_single_success() {
    for failures in [3, 30] {
        let mut spans = Spans::default();
        spans.add(None, "GET /eggs", 0, 8);
        for number in 1..=failures {
            let root = spans.add(None, "GET /eggs", number * 9_000, 2_008);
            spans.set(root, "tags", json!({"error": "timed out"}));
        }

        let report = spans.json();
        assert_eq!(report["slow"], failures);
        assert_eq!(report["causes"][0]["total"]["lost_ns"], failures * 2_000_000_000);
    }
}

#[test]
fn slow_requests_are_called_the_first_only_if_they_are() {
    let report = |slow: u64| {
        let mut spans = Spans::default();
        for number in 0..40 {
            spans.add(None, "GET /eggs", number * 1_000, if number == slow { 500 } else { 10 });
        }
        spans.printed()
    };

    expect!["note: the slow request is the first of its operation in its process, within this input; a cold start looks like that"].assert_eq(&passage_with(&report(0), "first"));
    assert!(!report(1).contains("first"));
}

#[test]
fn a_gap_before_a_query_is_a_pool_wait_only_beside_other_queries() {
    let report = |interval_ms: u64| {
        let mut spans = Spans::default();
        for number in 0..40 {
            let (start_ms, gap_ms) = (number * interval_ms, 90 + number * 7 % 23);
            let root = spans.add(None, "GET /eggs", start_ms, gap_ms + 12);
            let query = spans.add(Some(root), "SELECT eggs", start_ms + gap_ms, 10);
            spans.set(query, "kind", json!("CLIENT"));
        }
        spans.report()
    };

    assert_has(&report(50), "pool wait");
    assert!(!report(1_000).contains("pool"));
}

#[test]
fn time_before_the_first_poll_is_a_wait_for_a_worker() {
    let mut spans = Spans::default();
    for number in 0..100 {
        let waited_ms = if number % 10 == 3 { 150 + number } else { 0 };
        let root = spans.add(None, "harvest", number * 1_000, waited_ms + 6);
        let task = spans.add(Some(root), "thresh", number * 1_000, waited_ms + 5);
        let tags = json!({"raftlens.first_entry_after_ns": (waited_ms * 1_000_000).to_string()});
        spans.set(task, "tags", tags);
    }

    expect![[r#"
        96% 100% 24.8 ms farm thresh
        outliers: farm thresh (wait for a worker thread) takes 198 ms in 10 of 100 calls, 5.00 ms in the"#]].assert_eq(&rows_with(&spans.printed(), "farm thresh"));
    expect![[r#"
        self time: farm thresh has 248 ms of self time (>99%), waiting for a worker thread
        help: all worker threads were busy: look for tasks that block or compute (tokio-console), and check"#]].assert_eq(&rows_with(&spans.save().stdout(&["explain", "in.json"]), "worker"));
}

/// Returns a request of 50 ms whose producer span takes 80 ms, after which its message waits for 25 ms.
fn late_message() -> Spans {
    let mut spans = Spans::default();
    let root = spans.add(None, "POST /orders", 0, 50);
    let producer = spans.add(Some(root), "send", 10, 80);
    spans.set(producer, "kind", json!("PRODUCER"));
    let consumer = spans.add(Some(producer), "deliver", 115, 30);
    spans.set(consumer, "kind", json!("CONSUMER"));
    spans.set(consumer, "localEndpoint", json!({"serviceName": "truck"}));
    spans
}

#[test]
fn a_queue_wait_after_the_response_is_no_part_of_the_request() {
    let spans = late_message();
    assert_eq!(spans.json()["budgets"][0]["time_ns"], 50_000_000);
    expect!["0% 25.0 ms after the response: truck deliver, queue wait"]
        .assert_eq(&passage_with(&spans.printed(), "25.0 ms"));
}

#[test]
fn the_picture_marks_no_work_after_the_response() {
    let sandbox = late_message().save();
    sandbox.stdout(&["explain", "in.json", "--picture", "sequence", "-o", "why.svg"]);

    let accented = raftlens_test_support::svg::accented(&sandbox.read_text("why.svg"));
    assert!(accented.contains("POST /orders 50.0 ms") && !accented.contains("queue"), "{accented}");
}

#[test]
fn transit_time_is_a_row_and_no_finding() {
    let mut spans = Spans::default();
    for (number, transit_ms) in (0..).zip([25, 30, 700, 35, 40, 720, 740]) {
        let root = spans.add(None, "GET /wool", number * 9_000, transit_ms + 4);
        let call = spans.add(Some(root), "shear", number * 9_000, transit_ms + 4);
        spans.set(call, "kind", json!("CLIENT"));
        let server = spans.add(Some(call), "shear", number * 9_000 + 1, 4);
        spans.set(server, "kind", json!("SERVER"));
        spans.set(server, "localEndpoint", json!({"serviceName": "barn"}));
    }
    for number in 10..16 {
        spans.add(None, "GET /health", number * 9_000, 2);
    }

    let report = spans.printed();
    expect!["98% 100% 327 ms farm shear, in transit to barn (GET /wool)"]
        .assert_eq(&rows_with(&report, "327 ms"));
    assert!(!report.contains("transit time:"), "{report}");
}

#[test]
fn queries_without_their_request_are_no_change_of_the_traffic_mix() {
    let mut spans = Spans::default();
    for number in 0..40 {
        spans.add(None, "POST /orders", 200_000 + number * 1_000, 30);
    }
    for number in 0..300 {
        let query = spans.add(None, "SELECT eggs", number * 2_000, 1);
        spans.set(query, "kind", json!("CLIENT"));
        spans.set(query, "traceId", json!("00000000000000aa"));
        spans.set(query, "parentId", json!("ffffffffffffffff"));
    }

    assert!(!spans.report().contains("traffic mix"), "{}", spans.report());
}
