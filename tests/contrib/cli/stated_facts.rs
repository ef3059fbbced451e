//! A report on services states failed calls and warnings, and has one rule for "slow".

use expect_test::expect;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::program::{json as json_of, stdout_of_line};
use crate::text::{flat, passage_with};

const START_NS: u64 = 1_790_000_000_000_000_000;

/// The spans of one service.
#[derive(Default)]
struct Spans(Vec<Value>);

impl Spans {
    /// Adds a span of a request that starts at a whole second. The root span comes first.
    fn add(&mut self, request: u64, name: &str, [from_us, to_us]: [u64; 2]) -> &mut Value {
        let trace = format!("{:032x}", request + 1);
        let root = self.0.iter().find(|span| span["traceId"] == trace);
        let time = |us: u64| (START_NS + request * 1_000_000_000 + us * 1_000).to_string();

        let span = json!({
            "traceId": trace, "spanId": format!("{:016x}", self.0.len() + 1), "name": name,
            "parentSpanId": root.map_or(json!(""), |root| root["spanId"].clone()),
            "startTimeUnixNano": time(from_us), "endTimeUnixNano": time(to_us),
        });
        self.0.push(span);
        self.0.last_mut().unwrap()
    }

    fn save(&self) -> TempDir {
        let resource = json!({"attributes": [text("service.name", "web")]});
        let all =
            json!({"resourceSpans": [{"resource": resource, "scopeSpans": [{"spans": self.0}]}]});

        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("in.json"), all.to_string()).unwrap();
        directory
    }
}

fn text(key: &str, value: &str) -> Value {
    json!({"key": key, "value": {"stringValue": value}})
}

fn printed(directory: &TempDir, options: &str) -> String {
    stdout_of_line(directory, &format!("slow in.json {options}"))
}

/// Returns the report on one line.
fn report(directory: &TempDir, options: &str) -> String {
    flat(&printed(directory, options))
}

/// Returns 40 requests of 5 ms, of which some have a failed call.
fn with_failed_calls(has_failed: fn(u64) -> bool) -> TempDir {
    let mut spans = Spans::default();
    for request in 0..40 {
        spans.add(request, "GET /item", [0, 5_000 + request]);
        let call = spans.add(request, "load banner", [100, 400]);
        if has_failed(request) {
            call["status"] = json!({"code": 2, "message": format!("no upstream in {request} ms")});
        }
    }
    spans.save()
}

#[test]
fn a_handled_failure_is_stated_and_a_call_that_always_fails_is_a_finding() {
    let some = report(&with_failed_calls(|request| request % 20 == 3), "");
    assert!(some.contains(" 2 40 web load banner: no upstream in * ms"), "{some}");
    assert!(!some.contains("errors:"), "{some}");

    let directory = with_failed_calls(|_| true);
    let all = json_of(&directory, &["slow", "in.json"]);
    let finding = &all["findings"][0];
    assert_eq!([&finding["label"], &finding["component"]["operation"]], ["errors", "load banner"]);
    assert_eq!(finding["error_rates"][1], 1.0);
    assert!(finding["headline"].as_str().unwrap().ends_with("no upstream in * ms"), "{finding:#}");
}

#[test]
fn a_warning_is_counted_among_slow_requests_and_among_the_others() {
    let mut spans = Spans::default();
    for request in 0..100 {
        let end_us = if request % 10 == 4 { 900_000 } else { 5_000 } + request;
        spans.add(request, "GET /account", [0, end_us]);

        let query = spans.add(request, "query", [100, end_us - 100]);
        let event = |level: &str, name: String| json!({"timeUnixNano": query["endTimeUnixNano"], "name": name, "attributes": [text("level", level)]});
        let mut events = vec![event("INFO", "query sent".to_owned())];
        if request % 10 == 4 || request == 7 {
            events.push(event("WARN", format!("waited {end_us} us for a connection")));
        }
        query["events"] = events.into();
    }

    let report = report(&spans.save(), "");
    assert!(report.contains(" 10 1 web query: waited * us for a connection"), "{report}");
    assert!(!report.contains("web query: query sent"), "{report}");
}

#[test]
fn the_rule_gives_the_count_of_slow_requests_however_few_there_are() {
    let mut spans = Spans::default();
    let requests = [("signup", 12), ("signup", 30), ("signup", 90), ("signup", 91)];
    for (request, (name, ms)) in (0..).zip(requests.into_iter().chain([("login", 2), ("login", 7)]))
    {
        spans.add(request, name, [0, ms * 1_000]);
    }

    // The medians are 30 ms and 2 ms.
    let text = printed(&spans.save(), "--verbose");
    expect!["Slow means over 3 times the median of its kind. These lost 52.0 ms in all."]
        .assert_eq(&passage_with(&text, "median"));

    let report = flat(&text);
    assert!(report.contains(" 2 slow "), "{report}");
    assert!(
        report.contains("90.0 ms web signup") && report.contains("6.00 ms web login"),
        "{report}"
    );
}

#[test]
fn a_store_with_a_lasting_fault_names_the_limit_that_it_applied() {
    let directory = tempfile::tempdir().unwrap();
    let script = "world\nelect n1\nwrite n1 k v\nslow * 30ms\nrepeat 100ms for 2s read n1 k quorum\nrun 1s\n";
    std::fs::write(directory.path().join("far.sim"), script).unwrap();
    stdout_of_line(&directory, "sim --script far.sim -o run");
    std::fs::rename(
        directory.path().join("run/script.otlp.jsonl"),
        directory.path().join("in.json"),
    )
    .unwrap();

    // Each of the 20 reads takes 60 ms, so none shows what is normal.
    let report = printed(&directory, "");
    assert!(report.contains(" 20 slow "), "{report}");
    expect!["Slow means 1.00 ms or more for quorum reads; otherwise over 3 times the median of its kind outside"].assert_eq(&passage_with(&report, "1.00 ms"));
}

#[test]
fn a_finding_moves_no_limit_and_its_requests_are_exported() {
    let mut spans = Spans::default();
    for request in 0..200 {
        let query_us = if request >= 140 { 40_000 } else { 20_000 } + request % 7 * 100;
        spans.add(request, "GET /item", [0, query_us + 200]);
        spans.add(request, "query", [100, query_us + 100]);
    }
    let directory = spans.save();

    let report = json_of(&directory, &["slow", "in.json"]);
    assert_eq!([&report["slow"], &report["budgets"][0]["delayed"]], [0, 60]);
    assert_eq!(report["findings"][0]["label"], "regression");
    let row = &report["causes"][0]["rows"][0];
    assert_eq!([&row["finding"], &row["requests"], &row["percent"]], [0, 60, 100]);

    stdout_of_line(&directory, "convert in.json --slow -o slow.otlp.json");
    let exported = std::fs::read_to_string(directory.path().join("slow.otlp.json")).unwrap();
    assert_eq!(exported.matches("\"GET /item\"").count(), 60);
}

#[test]
fn an_attribute_of_a_cheap_call_is_no_cause_of_its_request() {
    let mut spans = Spans::default();
    for request in 0..48 {
        // A page makes ten calls, of which the first is always small. Other requests make two.
        let (calls, size) = if request % 4 == 0 { (8..10, 30 + request) } else { (0..10, 5) };
        spans.add(request, "proxy", [0, (calls.end - calls.start) * 2_000 + request]);
        for (at, name) in (0..).zip(calls.map(|call| char::from(b'a' + call as u8))) {
            let call =
                spans.add(request, &format!("load {name}"), [at * 2_000, at * 2_000 + 1_990]);
            let size = if at == 0 { size } else { 40 + (request * 7 + at) % 50 };
            call["attributes"] = json!([text("request_size", &size.to_string())]);
        }
    }

    let report = report(&spans.save(), "--verbose");
    assert!(!report.contains("request_size"), "{report}");
}

#[test]
fn a_headline_has_the_lost_time_if_a_few_stalls_hold_most_of_it() {
    let (mut spans, mut lost_us) = (Spans::default(), 0);
    for request in 0..500 {
        let added_us = match request {
            _ if request % 30 == 7 => 29_000,
            _ if request % 5 == 1 => 1_700,
            _ => 0,
        };
        lost_us += added_us;
        let fsync_us = 1_100 + added_us + request % 11 * 5;
        spans.add(request, "put", [0, fsync_us + 1_100]);
        spans.add(request, "fsync", [500, fsync_us + 500]);
    }

    let directory = spans.save();
    let report = json_of(&directory, &["slow", "in.json"]);
    let headline = report["findings"][0]["headline"].as_str().unwrap();
    let words = Vec::from_iter(headline.split(' '));
    let after = |word: &str| words[words.iter().position(|it| *it == word).unwrap() + 1];

    let implied_us =
        after("loses").parse::<f64>().unwrap() * after("in").parse::<f64>().unwrap() * 1e3;
    assert!((implied_us / lost_us as f64 - 1.0).abs() < 0.05, "{headline}");
}
