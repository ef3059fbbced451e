//! The unit that a finding names, and the figures that it gives.

use raftlens_analysis::Novelty;
use raftlens_model::{SpanKind, Status};

use super::Run;
use crate::compared::compared;

/// Requests with a lookup by id. Those for which `misses` holds also sum up the same table.
fn with_misses(misses: impl Fn(u64) -> bool) -> Run {
    let mut run = Run::new();
    for number in 0..300 {
        let (trace, from_us) = (u128::from(number) + 1, number * 200_000);
        let found_us = from_us + run.about(3_000);
        let to_us = found_us + if misses(number) { run.about(60_000) } else { 0 };
        let root =
            run.span(trace, (1, "GET /crate", SpanKind::Server, None, (from_us, to_us + 900)), &[]);
        let mut query = |text: String, times: (u64, u64)| {
            let attributes = [("db.system", "mysql"), ("db.statement", &*text)];
            run.span(trace, (1, "SELECT", SpanKind::Client, Some(root), times), &attributes);
        };
        query(format!("SELECT pears FROM crates WHERE id = {number}"), (from_us, found_us));
        if misses(number) {
            query(
                format!("SELECT SUM(pears) FROM crates WHERE shelf = {number}"),
                (found_us, to_us),
            );
        }
    }
    run
}

#[test]
fn a_statement_that_only_slow_requests_run_has_the_lost_time() {
    let rows = with_misses(|number| number % 4 == 0).report().budgets.remove(0).rows;

    let worst = rows.iter().max_by_key(|row| row.excess_ns).unwrap();
    assert!(worst.name.contains("SELECT SUM(pears) FROM crates"), "{rows:?}");
}

#[test]
fn a_cache_that_starts_to_hit_is_no_finding() {
    let found = with_misses(|number| number % 50 == 0)
        .findings_against(with_misses(|number| number % 3 > 0));
    assert!(!found.iter().any(|finding| finding.is_current()), "{found:?}");
}

#[test]
fn an_incident_that_the_baseline_has_too_is_not_new() {
    let run = || Run::run_with_queries(|number| if number >= 200 { 90_000 } else { 500 });
    let found = run().findings_against(run());
    assert!(!found.is_empty());
    assert!(
        found.iter().all(|finding| finding.impact.novelty == Some(Novelty::Preexisting)),
        "{found:?}"
    );
}

#[test]
fn a_finding_absent_from_the_baseline_is_never_preexisting() {
    let run =
        |us: u64| Run::run_with_queries(move |number| if number % 57 == 9 { us } else { 500 });
    let found = run(40_000).findings_against(run(500));
    assert!(!found.is_empty());
    assert!(
        found.iter().all(|finding| finding.impact.novelty != Some(Novelty::Preexisting)),
        "{found:?}"
    );
}

#[test]
fn one_error_that_the_baseline_lacks_is_listed() {
    let run = |messages: &[&str]| {
        let mut run = Run::run_with_queries(|_| 500);
        for (span, message) in run.spans.iter_mut().step_by(40).zip(messages) {
            span.status = Status::Error((*message).into());
        }
        run.traces()
    };
    let analysis = compared(run(&["sold out", "disk full"]), run(&["sold out"]));
    let [error] = &analysis.breakdown().requests.search.new_errors[..] else {
        panic!("one new error")
    };
    assert_eq!((&*error.message, error.requests), ("disk full", 1));
}

#[test]
fn handled_errors_are_not_counted_as_failed_requests() {
    let mut run = Run::run_with_queries(|_| 500);
    for (number, spans) in run.spans.chunks_mut(4).enumerate().filter(|chunk| chunk.0 % 2 == 0) {
        spans[3].status = Status::Error("deadlock".into());
        if number % 20 == 0 {
            spans[0].status = Status::Error("".into());
        }
    }
    let report = run.report();
    let errors = report.findings.iter().find(|finding| finding.is_counted()).unwrap();
    assert_eq!((report.budgets[0].failed, errors.impact.counts.slow), (20, 20));
}

#[test]
fn the_median_of_outliers_is_not_given_as_that_of_an_attribute() {
    // Only SET calls fsync, and one in five of those stalls. The median of SET is that of a normal call.
    let mut run = Run::new();
    for number in 0..600 {
        let (trace, at_us) = (u128::from(number) + 1, number * 100_000);
        let is_set = number % 3 == 0;
        let parsed_us = at_us + run.about(1_000);
        let fsync_us = run.about(if number % 15 == 0 { 60_000 } else { 3_000 });
        let end_us = if is_set { parsed_us + fsync_us } else { parsed_us };

        let command = [("cmd", if is_set { "SET" } else { "GET" })];
        let root =
            run.span(trace, (0, "command", SpanKind::Server, None, (at_us, end_us)), &command);
        if is_set {
            run.span(trace, (0, "fsync", SpanKind::Internal, Some(root), (parsed_us, end_us)), &[]);
        }
    }

    let found = run.findings();
    let headline = &found[0].headline;
    assert!(headline.contains("in 40 of 200 calls"), "{headline}");
    assert!(headline.ends_with("associated with cmd=SET"), "{headline}");
}
