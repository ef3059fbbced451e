//! Runs that exceed the request sample get the same findings as short ones.

use raftlens_analysis::Report;
use raftlens_model::{Attribute, SpanKind};

use super::{Run, first_sentence, text};

impl Run {
    fn mark(&mut self, span: u64, key: &str, value: &str) {
        let mark = Attribute { key: key.into(), value: text(value) };
        self.spans[span as usize - 1].attributes.push(mark);
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn one_huge_customer_does_not_hide_a_widespread_cause_long_test() {
    let mut run = Run::new();
    for number in 0..20_000 {
        let (is_huge, is_new) = (number % 500 == 7, number % 7 < 2);
        let query = match is_huge {
            true => 1_000_000,
            false if is_new && number % 11 > 0 => run.about(50_000),
            false => run.about(500),
        };
        let root = run.request(number, number * 2_000_000, (query, 100));
        let served = root + 2;
        run.mark(served, "customer", if is_huge { "wholesale" } else { "retail" });
        run.mark(served, "release", if is_new { "new" } else { "old" });
    }
    let Report { findings: found, budgets, .. } = run.report();
    assert_eq!(found[0].subject(), "release=new");
    assert!(budgets[0].slow > 5_000, "{}", budgets[0].slow);
    assert!(
        found.iter().any(|finding| finding.subject() == "customer=wholesale"),
        "it is reported too"
    );
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_cause_in_one_place_is_counted_among_all_requests_long_test() {
    let mut run = Run::new();
    for number in 0..60_000 {
        let query = run.about(if number % 20 == 17 { 9_000 } else { 500 });
        run.request(number, number * 50_000, (query, 100));
    }
    let found = run.findings();
    let first = &found[0];
    assert_eq!(found[0].component.to_string(), "store SELECT crates");
    assert_eq!(first.impact.counts.slow + first.impact.counts.others, 60_000);
    assert!((2_700..3_300).contains(&found[0].impact.affected), "{}", first.headline);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn large_sizes_are_named_although_they_come_after_all_others_long_test() {
    let mut run = Run::new();
    for number in 0..40_000 {
        let is_large = number > 30_000 && number % 7 == 0;
        let bytes = number * 38_197 % 100_003 + if is_large { 5_000_000 } else { 0 };
        let query = run.about(if is_large { 90_000 } else { 500 });
        let root = run.request(number, number * 500_000, (query, 100));
        run.mark(root, "cart.bytes", &bytes.to_string());
    }
    let found = run.findings();
    assert!(found[0].subject().starts_with("cart.bytes>="), "{}", first_sentence(&found));
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn stalls_that_begin_late_are_found_long_test() {
    let mut run = Run::new();
    for number in 0..330_000_u64 {
        let from_us = number * 1_000 + number.saturating_sub(300_000) / 100 * 630_000;
        let is_held = number >= 300_000 && number % 100 >= 97;
        let to_us = from_us + run.about(3_000) + if is_held { 630_000 } else { 0 };
        let of = (0, "GET /", SpanKind::Server, None, (from_us, to_us));
        run.span(u128::from(number) + 1, of, &[]);
    }
    let found = run.findings();
    let reported = first_sentence(&found);
    assert!(reported.starts_with("stall: till paused 300 times"), "{reported}");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_lock_that_is_first_held_late_is_found_long_test() {
    let mut run = Run::new();
    for number in 0..140_000 {
        let from_us = number * 500_000;
        let times = [from_us, from_us + 1_000, from_us + 12_000, from_us + 13_000];
        run.statement(number, ("GET /shelves", "SELECT shelves"), times);
        if number > 135_000 {
            let waited_us = if number % 10 == 0 { 300_000 } else { 4_000 };
            let times = [0, 1_000, 2_000, waited_us].map(|us| from_us + us);
            run.statement(number + 200_000, ("POST /restock", "UPDATE shelves"), times);
            let times = [2_000, 3_000, waited_us, waited_us + 1_000].map(|us| from_us + us);
            run.statement(number + 400_000, ("POST /reserve", "UPDATE shelves"), times);
        }
    }
    let found = run.findings();
    let reported = first_sentence(&found);
    assert!(reported.contains("a lock held by store POST /restock"), "{reported}");
}

/// Returns a million spans, in requests whose query takes about `query_us` for their number.
fn million_spans(query_us: impl Fn(u64) -> u64) -> Run {
    let mut run = Run::new();
    for number in 0..250_000 {
        let query = run.about(query_us(number));
        run.request(number, number * 2_000, (query, 100));
    }
    run
}

#[test]
#[ignore = "long: a large input"]
fn fifty_requests_in_a_million_spans_are_a_finding_long_test() {
    let is_affected = |number| number % 5_000 == 7;
    let mut run = million_spans(|number| if is_affected(number) { 400_000 } else { 500 });
    for number in 0..250_000 {
        run.mark(
            4 * number + 1,
            "customer",
            if is_affected(number) { "wholesale" } else { "retail" },
        );
    }

    let found = run.findings();
    assert_eq!((found[0].subject().as_str(), found[0].impact.affected), ("customer=wholesale", 50));
}

#[test]
#[ignore = "long: a large input"]
fn a_median_that_rises_by_a_fifth_in_a_million_spans_is_found_against_a_baseline_long_test() {
    // A request takes about 10 ms before. Without a baseline, a change must reach 30%.
    let found = million_spans(|_| 2_500).findings_against(million_spans(|_| 500));
    assert_eq!(found[0].label, "regression", "{}", first_sentence(&found));
    assert_eq!(found[0].component.to_string(), "store SELECT crates");
}
