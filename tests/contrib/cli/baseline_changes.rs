//! A clear change against a baseline is a finding, also if it is small or makes requests faster.

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use serde_json::{Value, json};

use crate::plain_facts::Spans;
use crate::sandbox::Sandbox;
use crate::text::passage_with;

const REQUESTS: u64 = 80;
const SLOW: [&str; 4] = ["slow", "in.json", "--baseline", "before.json"];

/// The calls of one request, each with its duration in milliseconds. `a > b` is a call of `b` within `a`.
type Calls = Vec<(&'static str, u64)>;

fn run(calls: impl Fn(u64) -> Calls) -> Spans {
    let mut spans = Spans::default();
    for number in 0..REQUESTS {
        let (calls, mut start_ms) = (calls(number), number * 2_000);
        let total_ms: u64 = calls.iter().map(|(_, ms)| ms).sum();
        let root = spans.add(None, "POST /harvest", start_ms, total_ms + 2);

        for (path, ms) in calls {
            path.split(" > ")
                .fold(root, |parent, name| spans.add(Some(parent), name, start_ms, ms));
            start_ms += ms;
        }
    }
    spans
}

fn save(before: &Spans, after: &Spans) -> Sandbox {
    let sandbox = after.save();
    sandbox.write_text("before.json", &before.save().read_text("in.json"));
    sandbox
}

/// Returns the label, the operation and the number of requests of each new finding.
fn changes(before: &Spans, after: &Spans) -> Value {
    let report = save(before, after).json(&SLOW);
    let findings = report["findings"].as_array().unwrap().iter();
    let new = findings.filter(|finding| finding["novelty"] == "new");
    new.map(|it| json!([it["label"], it["component"]["operation"], it["affected"]])).collect()
}

fn usual(number: u64) -> Calls {
    vec![("cut", 10), ("bale", 100 + number % 5), ("store", 10)]
}

#[test]
fn a_step_that_is_slower_in_every_request_is_a_regression() {
    for (added_ms, expected) in [
        (40, json!([["regression", "bale", 80]])),
        (20, json!([["regression", "bale", 80]])),
        (6, json!([])),
    ] {
        let after =
            run(|number| vec![("cut", 10), ("bale", 100 + added_ms + number % 5), ("store", 10)]);
        assert_eq!(changes(&run(usual), &after), expected, "{added_ms} ms");
    }
}

#[test]
fn a_small_shift_within_the_spread_of_a_step_is_none() {
    let with = |added_ms: u64| run(move |number| vec![("bale", 60 + added_ms + number * 37 % 80)]);
    assert_eq!(changes(&with(0), &with(15)), json!([]));
}

#[test]
fn a_call_that_some_requests_stop_making_is_counted_before_and_after() {
    let after = run(|number| usual(number)[..if number % 2 == 0 { 2 } else { 3 }].to_vec());
    assert_eq!(changes(&run(usual), &after), json!([["fewer calls", "POST /harvest", 40]]));

    let report = save(&run(usual), &after).stdout(&SLOW);
    expect!["fewer calls: farm POST /harvest does not call farm store in 40 of 80 spans; 0 of 80 in the baseline 40 requests; 20:26:40-20:29:16 UTC, every 4.00 s example: raftlens explain in.json 00000001 --baseline before.json"].assert_eq(&passage_with(&report, "fewer calls"));
    expect!["40 requests; 20:26:40-20:29:16 UTC, every 4.00 s"]
        .assert_eq(&lines_with(&report, "40 requests"));
}

#[test]
fn a_call_that_only_one_kind_of_request_makes_can_stop_too() {
    let with = |makes_hay: bool| {
        run(move |number| match number % 2 {
            0 => vec![("plough", 30), ("sow", 30)],
            _ if makes_hay => vec![("cut", 10), ("bale", 50)],
            _ => vec![("cut", 10)],
        })
    };
    assert_eq!(changes(&with(true), &with(false)), json!([["fewer calls", "POST /harvest", 40]]));
}

#[test]
fn the_innermost_operation_that_ends_early_is_named() {
    let before = run(|_| vec![("cut > sharpen", 10), ("bale", 50)]);
    let after = run(|_| vec![("cut", 10)]);
    assert_eq!(changes(&before, &after), json!([["fewer calls", "cut", 80]]));
}

#[test]
fn a_call_that_is_renamed_wrapped_or_optional_is_not_missing() {
    let renamed = run(|_| vec![("cut", 10), ("bale", 102), ("stack", 10)]);
    let wrapped = run(|_| vec![("cut", 10), ("finish > bale", 102), ("finish > store", 10)]);
    let cached = |every: u64| {
        run(move |number| usual(number)[..if number % every == 0 { 3 } else { 2 }].to_vec())
    };

    for (before, after) in [(run(usual), renamed), (run(usual), wrapped), (cached(2), cached(20))] {
        let changes = changes(&before, &after);
        assert!(changes.as_array().unwrap().iter().all(|it| it[0] != "fewer calls"), "{changes}");
    }
}

#[test]
fn a_call_that_a_failure_prevents_belongs_to_that_failure() {
    let mut after = run(|number| usual(number)[..1].to_vec());
    for number in 0..REQUESTS as usize {
        after.set(number * 2 + 1, "tags", json!({"error": "blunt"}));
    }
    assert_eq!(changes(&run(usual), &after), json!([["errors", "cut", 80]]));
}

#[test]
fn an_operation_with_a_choice_of_calls_can_stop_making_any() {
    let with = |stops: bool| {
        run(move |number| match number % 5 {
            0 | 3 if stops => Vec::new(),
            0..=2 => vec![("bale", 50)],
            _ => vec![("stack", 50)],
        })
    };
    let report = save(&with(false), &with(true)).json(&SLOW);
    expect!["farm POST /harvest does not call farm bale, or any other operation, in 32 of 80 spans; 0 of 80 in the baseline"].assert_eq(report["findings"][0]["headline"].as_str().unwrap_or_default());
}
