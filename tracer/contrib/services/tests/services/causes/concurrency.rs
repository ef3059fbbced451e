//! Concurrency limits, and what only looks like one.

use expect_test::expect;
use raftlens_analysis::{Finding, Pattern, ShareOf};
use raftlens_model::SpanKind;

use super::{DATABASE, Run};

/// Returns the earliest time from `ready_us` at which a slot is free, and takes it for `work_us`.
fn acquire(slots: &mut [u64], ready_us: u64, work_us: u64) -> u64 {
    let slot = slots.iter_mut().min().unwrap();
    let start_us = ready_us.max(*slot + 30);
    *slot = start_us + work_us;
    start_us
}

/// Requests `apart_us` apart, each of which hands 8 calls of about 40 ms to a pool of `workers`.
fn fan_outs(workers: usize, apart_us: u64) -> Run {
    let (mut run, mut slots) = (Run::new(), vec![0; workers]);
    for number in 1..=60 {
        let (trace, from_us) = (u128::from(number), number * apart_us + run.about(20_000));
        let root =
            run.span(trace, (0, "GET /tour", SpanKind::Server, None, (from_us, from_us)), &[]);
        for _ in 0..8 {
            let work_us = run.about(40_000);
            let start_us = acquire(&mut slots, from_us + 500, work_us);
            let times = (start_us, start_us + work_us);
            let call = run.span(trace, (0, "GET /leg", SpanKind::Client, Some(root), times), &[]);
            let end_ns = run.spans[call as usize - 1].end_ns;
            let root = &mut run.spans[root as usize - 1];
            root.end_ns = root.end_ns.max(end_ns);
        }
    }
    run
}

fn limits(run: Run) -> Vec<Finding> {
    let mut findings = run.findings();
    findings.retain(|finding| finding.service().pattern == Some(Pattern::ConcurrencyLimit));
    findings
}

#[test]
fn a_worker_pool_is_found_and_is_no_n_plus_1() {
    let found = fan_outs(2, 150_000).findings();
    let [first] = &found[..] else { panic!("{:?}", found) };
    expect!["calls of till GET /leg run 2 at a time; a request waits 536 ms in the queue, and a call takes 38.7 ms"].assert_eq(&first.headline);
    assert!(first.evidence.iter().any(|line| line.contains("; held ")), "{first:?}");
    assert!(first.help[0].contains("pool"), "{first:?}");
    assert!(limits(fan_outs(100, 150_000)).is_empty());
}

#[test]
fn a_smaller_pool_is_a_regression_although_no_call_is_slower() {
    for (workers, label) in [(3, "concurrency limit"), (1, "N+1")] {
        let found = fan_outs(workers, 900_000).findings_against(fan_outs(100, 900_000));
        assert!(found[0].is_current(), "{:?}", found);
        assert_eq!(found[0].label, label, "{:?}", found);
    }
}

/// Six clients that each send their next request soon after a response.
fn closed_loop(slots: usize) -> Run {
    let (mut run, mut slots, mut clients) =
        (Run::new(), vec![0; slots], [1_000, 2_000, 3_000, 4_000, 5_000, 6_000]);
    for number in 1..=200 {
        let client = clients.iter_mut().min().unwrap();
        let (from_us, work_us) = (*client, 80_000 + run.about(20_000));
        let to_us = acquire(&mut slots, from_us, work_us) + work_us;
        let root = run.span(number, (1, "GET /", SpanKind::Server, None, (from_us, to_us)), &[]);
        run.span(number, (1, "SELECT", SpanKind::Client, Some(root), (from_us, to_us)), &DATABASE);
        *client = to_us + run.about(50_000);
    }
    run
}

#[test]
fn a_mutex_inside_a_span_is_found_and_a_fixed_number_of_clients_is_none() {
    let found = limits(closed_loop(1));
    expect!["calls of store SELECT run one at a time; a request waits 449 ms in the queue, and a call takes 98.8 ms"].assert_eq(&found[0].headline);
    assert_eq!(
        (found[0].impact.share_of, found[0].service().culprits.len()),
        (ShareOf::AllTime, 3)
    );
    assert!(limits(closed_loop(100)).is_empty());
}

#[test]
fn a_connection_pool_is_shared_by_all_statements() {
    let (mut run, mut slots, mut from_us) = (Run::new(), [0; 2], 0);
    for number in 1..=400 {
        from_us += if number % 8 == 0 { 160_000 } else { run.about(1_000) };
        let work_us = run.about(30_000);
        let start_us = acquire(&mut slots, from_us + 200, work_us);
        let names = [("GET /a", "SELECT a"), ("GET /b", "SELECT b"), ("GET /c", "SELECT c")];
        let to_us = start_us + work_us;
        run.statement(number, names[number as usize % 3], [from_us, start_us, to_us, to_us + 100]);
    }
    let found = limits(run);
    expect!["calls from store to postgresql at 10.0.0.7:5432 run 2 at a time; a request waits 68.4 ms in the queue, and a call takes 30.0 ms"].assert_eq(&found[0].headline);
}
