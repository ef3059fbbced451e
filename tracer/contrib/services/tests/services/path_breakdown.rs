//! The ledger of a request adds up, changes smoothly, and gives the time to the work.

use std::collections::BTreeMap;

use expect_test::expect;
use raftlens_analysis::internal::attribution::{StepKind, assemble};
use raftlens_analysis::{Analysis, ComponentPart, Options};
use raftlens_model::SpanKind::{Client, Consumer, Internal, Producer, Server};
use raftlens_model::{Attribute, Span, Status, TraceSet, Value};
use raftlens_test_support::snapshot::lines_with;
use raftlens_test_support::untidy;
use raftlens_views::internal::one_request::{RequestReasons, TimeRow, request_reasons};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::defects::{Spec, trace};

const MS: u64 = 1_000_000;
/// The ID of a parent that no trace here has.
const LOST: u64 = 999;

/// Calls `check` with what is known about the first span of a trace.
fn explained<T>(traces: &TraceSet, check: impl FnOnce(&RequestReasons<'_>) -> T) -> T {
    let analysis = Analysis::from_traces(TraceSet::default(), &Options::default());
    check(&request_reasons(&analysis, &assemble(traces), 0))
}

fn rows(traces: &TraceSet) -> Vec<TimeRow> {
    explained(traces, |reasons| reasons.time.rows.clone())
}

/// Returns the largest rows as `name milliseconds remark`.
fn largest(traces: &TraceSet, count: usize) -> Vec<String> {
    let describe = |row: &TimeRow| format!("{} {} {}", row.name(), row.ns / MS, row.remark());
    rows(traces).iter().take(count).map(|row| describe(row).trim_end().to_owned()).collect()
}

fn set(span: &mut Span, key: &str, text: &str) {
    span.attributes.push(Attribute { key: key.into(), value: Value::Str(text.into()) });
}

#[test]
fn a_child_that_overlaps_the_next_keeps_the_part_before_it() {
    let traces = trace(&[
        ("deploy", Internal, 0, 0, 0, 1_000),
        ("build", Internal, 0, 1, 10, 700),
        ("lint", Internal, 0, 1, 10, 400),
        ("push", Internal, 0, 1, 680, 990),
    ]);
    assert_eq!(largest(&traces, 3), ["a build 670", "a push 310", "a deploy 20"]);

    // The two figures of `build` differ, and so do their names.
    let first = explained(&traces, |reasons| reasons.own[0].clone());
    expect!["a build has 670 ms on the critical path (67%)"].assert_eq(&first.sentence);
}

#[test]
fn a_chain_keeps_its_time_beside_a_long_task_which_only_fills_its_gaps() {
    let traces = trace(&[
        ("pipeline", Internal, 0, 0, 0, 1_000),
        ("build", Internal, 0, 1, 0, 600),
        ("scan", Internal, 0, 1, 0, 900),
        ("test", Internal, 0, 1, 610, 1_000),
    ]);
    assert_eq!(largest(&traces, 4), ["a build 600", "a test 390", "a scan 10"]);
}

#[test]
fn an_orphan_goes_below_the_innermost_span_around_it() {
    let traces = trace(&[
        ("GET", Server, 0, 0, 0, 1_000),
        ("dispatch", Internal, 0, 1, 5, 900),
        ("worker", Internal, 0, LOST, 20, 700),
        ("query", Client, 0, 3, 30, 690),
    ]);
    assert_eq!(assemble(&traces).parent(2), Some(1));
    assert_eq!(largest(&traces, 1), ["a query 660 inferred"]);
}

#[test]
fn the_requests_of_an_untraced_caller_stay_apart() {
    for second_parent in [LOST, LOST + 1] {
        let traces = trace(&[
            ("GET", Server, 0, LOST, 0, 1_000),
            ("POST", Server, 1, second_parent, 50, 90),
        ]);
        assert_eq!(assemble(&traces).roots().count(), 2);
    }
}

#[test]
fn a_span_that_encloses_a_call_gets_it_but_a_parallel_task_does_not() {
    let with_call_from = |start_ms| {
        trace(&[
            ("GET", Server, 0, 0, 0, 1_010),
            ("decide", Internal, 0, 1, 5, 1_005),
            ("lookup", Client, 0, 1, start_ms, 800),
        ])
    };
    assert_eq!(largest(&with_call_from(100), 2), ["a lookup 700 inferred", "a decide 300"]);
    assert_eq!(largest(&with_call_from(6), 1), ["a decide 1000"]);
}

/// Returns a request whose work outlives the span that started it, beside calls of these lengths.
fn beside_work(lengths_ms: &[i64]) -> TraceSet {
    let total_ms: i64 = lengths_ms.iter().sum();
    let mut specs: Vec<Spec> = vec![
        ("ask", Server, 0, 0, 0, total_ms + 20),
        ("start", Internal, 0, 1, 1, 2),
        ("solve", Client, 0, 2, 2, total_ms - 30),
    ];

    let mut now_ms = 5;
    for ms in lengths_ms {
        specs.push(("take", Client, 0, 1, now_ms, now_ms + ms));
        now_ms += ms;
    }
    trace(&specs)
}

#[test]
fn equal_timeouts_beside_work_are_a_poll_and_varying_calls_are_an_n_plus_one() {
    assert_eq!(largest(&beside_work(&[200; 12]), 1), ["a solve 2365 inferred"]);

    let varying = [150, 260, 180, 310, 120, 240, 200, 290, 130, 170, 220, 130];
    assert_eq!(largest(&beside_work(&varying), 1), ["a take 2400 N+1"]);
}

#[test]
fn a_poll_that_events_interrupt_is_still_a_poll() {
    let interrupted = [3, 2, 500, 500, 340, 70, 4, 500, 500, 500, 2, 200];
    assert!(largest(&beside_work(&interrupted), 1)[0].starts_with("a solve"));
}

#[test]
fn a_pause_in_which_other_work_runs_goes_to_that_work() {
    let mut traces = trace(&[
        ("build", Internal, 0, 0, 0, 1_000),
        ("plan", Internal, 0, 1, 0, 100),
        ("download", Internal, 0, 1, 100, 790),
        ("run", Internal, 0, 1, 800, 1_000),
    ]);
    let plan = traces.spans[1].clone();
    traces.spans[3].links.push(super::async_work::link_to(&plan));
    assert_eq!(largest(&traces, 1), ["a download 690 inferred"]);
}

#[test]
fn callbacks_with_long_pauses_between_them_are_no_n_plus_one() {
    let mut specs: Vec<Spec> = vec![("dial", Internal, 0, 0, 0, 1)];
    specs
        .extend((1..7).map(|at| ("callback", Server, 1, 1, at * at * 1_000, at * at * 1_000 + 20)));

    let labels = explained(&trace(&specs), |reasons| {
        reasons.own.iter().map(|reason| reason.label()).collect::<Vec<_>>()
    });
    assert_eq!(labels, ["pause"]);
}

#[test]
fn a_loop_is_an_n_plus_one_only_if_it_calls_another_process() {
    let looping = |kind| {
        let mut specs: Vec<Spec> = vec![("batch", Internal, 0, 0, 0, 8_010)];
        specs.extend((0..8).map(|at| ("item", kind, 0, 1, at * 1_000, at * 1_000 + 1_000)));
        trace(&specs)
    };
    assert_eq!(largest(&looping(Client), 1), ["a item 8000 N+1"]);
    assert_eq!(largest(&looping(Internal), 1), ["a item 8000"]);

    let mut with_statements = looping(Internal);
    with_statements.spans[1..].iter_mut().for_each(|span| set(span, "db.system", "redis"));
    assert_eq!(largest(&with_statements, 1), ["a item (redis) 8000 N+1"]);
}

/// Returns all that is said about the largest row.
fn first_reason(traces: &TraceSet) -> String {
    explained(traces, |reasons| {
        let first = &reasons.own[0];
        format!("{}\n{}\n{:?}", first.sentence, first.evidence.join("\n"), first.help())
    })
}

#[test]
fn a_round_duration_is_no_timeout_and_a_late_query_is_no_pool_wait() {
    let round = trace(&[("GET", Server, 0, 0, 0, 1_020), ("open", Client, 0, 1, 5, 1_008)]);
    let text = first_reason(&round);
    assert!(!text.contains("timeout") && !text.contains("SYN"), "{text}");

    let late = trace(&[("GET", Server, 0, 0, 0, 400), ("SELECT", Client, 0, 1, 390, 399)]);
    let text = first_reason(&late);
    expect!["uninstrumented gap: 390 ms before SELECT"].assert_eq(&lines_with(&text, "390 ms"));
    assert!(!text.contains("pool"), "{text}");
}

#[test]
fn a_delay_that_the_proxy_says_it_injected_is_named() {
    for (flags, is_injected) in [("UF,DI", true), ("DC", false)] {
        let mut traces =
            trace(&[("out", Client, 0, 0, 0, 7_004), ("in", Server, 1, 1, 7_001, 7_003)]);
        set(&mut traces.spans[0], "response_flags", flags);
        let text = first_reason(&traces);
        assert_eq!(text.contains("fault injection"), is_injected, "{text}");
    }
}

#[test]
fn calls_with_other_calls_between_them_are_no_n_plus_one() {
    let alternating_with = |kind| {
        let mut specs: Vec<Spec> = vec![("plan", Internal, 0, 0, 0, 9_000)];
        for (from, to) in [(0, 700), (800, 2_000), (2_100, 2_500), (2_600, 5_000), (5_100, 8_800)] {
            specs.extend([("ask", Client, 0, 1, from, to), ("act", kind, 0, 1, to, to + 50)]);
        }
        trace(&specs)
    };
    assert_eq!(largest(&alternating_with(Client), 1), ["a ask 8400"]);
    assert_eq!(largest(&alternating_with(Internal), 1), ["a ask 8400 N+1"]);
}

#[test]
fn a_long_first_call_is_neither_a_cold_start_nor_an_n_plus_1() {
    let mut specs: Vec<Spec> =
        vec![("all", Internal, 0, 0, 0, 1_100), ("check", Client, 0, 1, 0, 900)];
    specs.extend((0..14).map(|at| ("check", Client, 0, 1, 900 + at * 11, 910 + at * 11)));
    assert_eq!(largest(&trace(&specs), 1), ["a check 1040"]);
}

#[test]
fn a_retry_has_the_target_of_the_failed_call() {
    for (second, remark) in
        [("north", "a fetch (north) 990 retries"), ("south", "a fetch (north) 600")]
    {
        let mut traces = trace(&[
            ("GET", Server, 0, 0, 0, 1_000),
            ("fetch", Client, 0, 1, 0, 600),
            ("fetch", Client, 0, 1, 610, 1_000),
        ]);
        traces.spans[1].status = Status::Error("refused".into());
        set(&mut traces.spans[1], "server.address", "north");
        set(&mut traces.spans[2], "server.address", second);
        assert_eq!(largest(&traces, 1), [remark]);
    }
}

#[test]
fn the_recorded_reading_stands_beside_an_inference_that_changes_the_largest_row() {
    let enclosing = trace(&[
        ("GET", Server, 0, 0, 0, 900),
        ("encode", Internal, 0, 1, 2, 882),
        ("notify", Client, 0, 1, 50, 650),
    ]);
    let text = first_reason(&enclosing);
    expect!["as recorded, 880 ms is self time of a encode"].assert_eq(&lines_with(&text, "880 ms"));
}

#[test]
fn a_span_that_starts_and_ends_with_its_calls_encloses_them() {
    let traces = trace(&[
        ("step", Internal, 0, 0, 0, 2_004),
        ("wrapper", Internal, 0, 1, 1, 2_003),
        ("complete", Client, 0, 1, 2, 1_200),
        ("complete", Client, 0, 1, 1_201, 2_002),
    ]);
    assert_eq!(largest(&traces, 1), ["a complete 1999 inferred"]);
}

#[test]
fn background_work_that_ends_near_a_wait_by_chance_does_not_get_it() {
    let traces = trace(&[
        ("fetch", Server, 0, 0, 0, 1_000),
        ("connect", Internal, 0, 1, 0, 1),
        ("ping", Internal, 0, 2, 20, 997),
        ("index", Internal, 0, 1, 2, 400),
        ("send", Internal, 0, 1, 400, 401),
        ("reply", Internal, 0, 5, 401, 994),
    ]);
    assert_eq!(largest(&traces, 1), ["a reply 593 inferred"]);
}

#[test]
fn a_pattern_never_outranks_a_larger_row() {
    let mut specs: Vec<Spec> =
        vec![("GET", Server, 0, 0, 0, 1_000), ("render", Internal, 0, 1, 0, 600)];
    specs.extend((0..6).map(|at| ("load", Client, 0, 1, 610 + at * 60, 665 + at * 60)));

    let labels = explained(&trace(&specs), |reasons| {
        reasons.own.iter().map(|reason| (reason.label(), reason.ns / MS)).collect::<Vec<_>>()
    });
    assert_eq!(labels, [("self time", 600), ("N+1", 330)]);
}

#[test]
fn the_hops_of_a_proxy_are_rows_by_their_callee() {
    let mut traces = trace(&[
        ("GET", Server, 0, 0, 0, 100),
        ("hop", Server, 1, 1, 0, 20),
        ("hop", Server, 1, 1, 20, 95),
    ]);
    for (span, host) in traces.spans.iter_mut().zip(["shop", "cart", "risk"]) {
        set(span, "url.full", &format!("http://{host}/v2"));
    }
    assert_eq!(largest(&traces, 3), ["b hop (risk) 75", "b hop (cart) 20", "a GET /v2 5"]);
}

#[test]
fn a_caller_that_waits_for_a_reply_has_the_queue_wait_in_its_rows_and_in_the_budget() {
    let traces = trace(&[
        ("GET", Server, 0, 0, 0, 1_000),
        ("send", Producer, 0, 1, 10, 20),
        ("handle", Consumer, 1, 2, 720, 998),
    ]);
    assert_eq!(largest(&traces, 2), ["b handle 700 queue wait, inferred", "b handle 278 inferred"]);

    let analysis = Analysis::from_traces(traces, &Options::default());
    let budget = &analysis.report().budgets[0].rows;
    assert_eq!((budget[0].component.part, budget[0].time_ns), (ComponentPart::Queue, 700 * MS));
    assert_eq!(budget.iter().map(|row| row.time_ns).sum::<u64>(), 1_000 * MS);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn every_ledger_adds_up_and_stays_within_its_spans_long_test() {
    let mut inferred = 0;
    for seed in 0..2_000 {
        let traces = untidy::trace(seed);
        let (assembly, spans) = (assemble(&traces), &traces.spans);

        explained(&traces, |reasons| {
            let (steps, rows) = (&reasons.time.path.steps, &reasons.time.rows);
            assert_eq!(steps[0].from_ns, spans[0].start_ns, "seed {seed}");
            assert!(steps.windows(2).all(|pair| pair[0].to_ns == pair[1].from_ns), "seed {seed}");
            assert_eq!(
                rows.iter().map(|row| row.ns).sum::<u64>(),
                spans[0].duration_ns(),
                "seed {seed}"
            );
            assert_eq!(reasons.own[0].ns / MS / 10, rows[0].ns / MS / 10, "seed {seed}");

            // A span has time on the path only while it runs, and none of its children does.
            for step in steps.iter().filter(|step| step.doing == StepKind::Running) {
                let span = &spans[step.span];
                assert!(
                    span.start_ns <= step.from_ns && step.to_ns <= span.end_ns,
                    "seed {seed}: {step:?}"
                );
                for child in assembly.children(step.span).iter().map(|child| &spans[*child]) {
                    let is_apart = child.end_ns <= step.from_ns || step.to_ns <= child.start_ns;
                    assert!(is_apart, "seed {seed}: {step:?} during {}", child.name);
                }
            }
            assert!(rows.iter().all(|row| row.is_wait() || row.ns <= row.self_ns), "seed {seed}");
            inferred += usize::from(rows.iter().any(|row| row.is_inferred));
        });
    }
    assert!(inferred > 500, "only {inferred} traces need a repair");
}

/// Returns the time of each row, and everything that is marked as inferred.
fn state(traces: &TraceSet) -> (BTreeMap<String, u64>, Vec<String>) {
    let (assembly, rows) = (assemble(traces), rows(traces));
    let moved = (0..traces.spans.len()).filter(|at| assembly.has_inferred_parent(*at));
    let mut inferred: Vec<String> =
        moved.map(|at| format!("{at} in {:?}", assembly.parent(at))).collect();

    // A row of next to no time may come and go.
    inferred.extend(rows.iter().filter(|row| row.is_inferred && row.ns > MS).map(TimeRow::name));
    inferred.sort_unstable();

    let times =
        rows.iter().map(|row| (format!("{} {:?} {:?}", row.name(), row.part, row.after), row.ns));
    (times.collect(), inferred)
}

/// Whether moving the boundary at `moved_ns` by `shift_ns` can change which of two parallel siblings ends
/// last, or closest to the start of what follows them.
fn is_near_tie(traces: &TraceSet, moved_ns: u64, shift_ns: u64) -> bool {
    let (assembly, spans) = (assemble(traces), &traces.spans);
    let boundaries = || spans.iter().flat_map(|span| [span.start_ns, span.end_ns]);

    for siblings in (0..spans.len()).map(|at| assembly.children(at)) {
        for (place, one) in siblings.iter().enumerate() {
            for other in &siblings[place + 1..] {
                let (one, other) = (&spans[*one], &spans[*other]);
                let is_tie = |ns: u64| {
                    [ns, one.end_ns, other.end_ns].contains(&moved_ns)
                        && one.end_ns.abs_diff(ns).abs_diff(other.end_ns.abs_diff(ns))
                            <= 2 * shift_ns
                };
                if other.start_ns < one.end_ns && boundaries().any(is_tie) {
                    return true;
                }
            }
        }
    }
    false
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn moving_a_boundary_by_a_little_changes_each_row_by_a_little_long_test() {
    const CASES: u64 = 3_000;
    let mut exceptions = 0;

    for seed in 0..CASES {
        let mut random = SmallRng::seed_from_u64(seed);
        let (before, mut after) = (untidy::trace(seed), untidy::trace(seed));
        let shift_ns = random.random_range(1..200_000_i64) * [1, -1][random.random_range(0..2)];

        let span = &mut after.spans[random.random_range(0..before.spans.len())];
        let boundary = if random.random_bool(0.5) { &mut span.start_ns } else { &mut span.end_ns };
        let moved_ns = std::mem::replace(boundary, boundary.saturating_add_signed(shift_ns));

        let ((old, old_inferred), (new, new_inferred)) = (state(&before), state(&after));
        let change =
            |name: &String| old.get(name).unwrap_or(&0).abs_diff(*new.get(name).unwrap_or(&0));
        let shift_ns = shift_ns.unsigned_abs();
        let Some(jumped) = old.keys().chain(new.keys()).find(|name| change(name) > 2 * shift_ns)
        else {
            continue;
        };

        let is_allowed = old_inferred != new_inferred || is_near_tie(&before, moved_ns, shift_ns);
        assert!(is_allowed, "seed {seed}: {jumped} changes by {} ns", change(jumped));
        exceptions += 1;
    }
    assert!(exceptions < CASES / 100, "{exceptions} of {CASES} ledgers jump");
}
