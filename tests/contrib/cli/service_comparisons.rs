//! The tables on services lead with what was slow or failed, and a comparison has like on both sides.

use expect_test::expect;
use serde_json::{Value, json};

use crate::plain_facts::{Spans, assert_has};
use crate::text::passage_with;

/// Adds a request with one step that takes `ms`. Returns the step.
fn request(spans: &mut Spans, start_ms: u64, ms: u64) -> usize {
    let root = spans.add(None, "GET /wool", start_ms, ms + 2);
    spans.add(Some(root), "shear", start_ms + 1, ms)
}

fn findings(spans: &Spans) -> Vec<Value> {
    spans.json()["findings"].as_array().unwrap().clone()
}

#[test]
fn long_polls_do_not_displace_the_operations_with_slow_requests() {
    let mut spans = Spans::default();
    for number in 0..60 {
        for feed in ["hay", "oats", "salt", "water", "straw", "bran"] {
            spans.add(None, &format!("poll {feed}"), number * 10_010, 10_000);
        }
        request(&mut spans, number * 10_010, if number % 20 == 7 { 900 } else { 10 });
    }

    let report = spans.report();
    assert_has(&report, "max operation 60 3 ");
}

#[test]
fn the_first_line_counts_requests_that_hide_a_failed_call() {
    let mut spans = Spans::default();
    for number in 0..100 {
        let call = request(&mut spans, number * 1_000, 20);
        if number % 5 == 0 {
            spans.set(call, "tags", json!({"error": "refused"}));
        }
    }

    let report = spans.printed();
    assert_has(&report, " 0 failed");
    expect!["20 others with a failed call"].assert_eq(&passage_with(&report, "20 others"));
}

#[test]
fn a_step_may_be_slow_in_several_periods() {
    let mut spans = Spans::default();
    for number in 0..600 {
        let is_slow = (100..160).contains(&number) || (400..460).contains(&number);
        request(&mut spans, number * 1_013, if is_slow { 200 } else { 10 } + number % 3);
    }

    let found = findings(&spans);
    let affected: u64 = found.iter().map(|finding| finding["affected"].as_u64().unwrap()).sum();
    assert_eq!(affected, 120, "{found:#?}");
}

#[test]
fn a_value_that_replaces_another_is_no_subset_of_the_same_period() {
    let mut spans = Spans::default();
    for number in 0..600 {
        let is_late = number >= 400;
        let step = request(&mut spans, number * 1_013, if is_late { 200 } else { 10 } + number % 3);
        spans.set(step, "tags", json!({"host.name": if is_late { "barn-2" } else { "barn-1" }}));
    }

    let found = findings(&spans);
    assert_eq!(found[0]["label"], "regression", "{found:#?}");
    assert!(found.iter().all(|finding| finding["label"] != "slow instance"), "{found:#?}");
}

#[test]
fn a_comparison_prints_both_groups() {
    let mut spans = Spans::default();
    for number in 0..400 {
        let is_slow = number * 7 % 11 < 2;
        let step = request(&mut spans, number * 1_013, if is_slow { 200 } else { 10 });
        spans.set(step, "tags", json!({"breed": if is_slow { "merino" } else { "suffolk" }}));
    }

    let report = spans.report();
    assert_has(&report, "73 calls, p50 200 ms");
    // Three more come after the last slow one, and so outside of the period that is compared.
    assert_has(&report, "324 calls, p50 10.0 ms");
}

#[test]
fn the_headline_and_the_table_of_outliers_count_the_same_calls() {
    // Only one of the two operations that call the step has outliers.
    let mut spans = Spans::default();
    for number in 0..300 {
        request(&mut spans, number * 1_013, if number % 23 == 7 { 400 } else { 10 + number % 3 });
        let other = spans.add(None, "GET /felt", number * 1_013 + 500, 12);
        spans.add(Some(other), "shear", number * 1_013 + 501, 10);
    }

    let report = spans.printed();
    expect!["outliers: farm shear (self time) takes 400 ms in 13 of 300 calls, 11.0 ms in the others (likely) 13 requests, 100% of the lost time; 20:26:47-20:31:27 UTC, every 23.3 s - affected: 13 calls, p50 400 ms; others: 287 calls, p50 11.0 ms example: raftlens explain in.json 0000001d"].assert_eq(&passage_with(&report, "outliers:"));
    expect!["- affected: 13 calls, p50 400 ms; others: 287 calls, p50 11.0 ms"]
        .assert_eq(&passage_with(&report, "affected:"));
}
