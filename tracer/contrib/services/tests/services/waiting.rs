//! The work is blamed, and not a span that waits for it or that is no request.

use std::fmt::Write as _;

use expect_test::expect;
use raftlens_analysis::internal::attribution::{PathBreakdown, critical_path, request_path};
use raftlens_analysis::{Analysis, Options};
use raftlens_model::SpanKind::{Client, Internal, Server, Unspecified};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{Attribute, Span, Status, TraceId, TraceSet, Value};
use raftlens_test_support::snapshot::lines_with;

use super::defects::{Spec, trace};

/// Returns the span with the most time on the path of the first span, and the path's milliseconds.
fn longest(specs: &[Spec]) -> (&'static str, u64) {
    let traces = trace(specs);
    let (path, _) = request_path(&Assembly::new(&traces), 0);
    assert!(path.steps.windows(2).all(|pair| pair[0].to_ns == pair[1].from_ns), "{path:?}");
    (specs[path.by_span()[0].0].0, path.duration_ns() / 1_000_000)
}

fn traces(all: impl IntoIterator<Item = Vec<Spec>>) -> TraceSet {
    let mut set = trace(&[]);
    for (id, specs) in (1..).zip(all) {
        set.spans.extend(
            trace(&specs).spans.into_iter().map(|span| Span { trace_id: TraceId(id), ..span }),
        );
    }
    set
}

/// Returns the report on one line.
fn report(traces: TraceSet) -> String {
    let text = Analysis::from_traces(traces, &Options::default()).to_string();
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn set(span: &mut Span, key: &str, value: Value) {
    span.attributes.push(Attribute { key: key.into(), value });
}

#[test]
fn a_span_that_ends_with_concurrent_work_hands_its_time_over() {
    let watcher = [
        ("deploy", Internal, 0, 0, 0, 9_010),
        ("status", Internal, 0, 1, 1, 9_005),
        ("rollout", Internal, 0, 1, 2, 9_000),
        ("pull", Internal, 0, 3, 9, 8_000),
    ];
    assert_eq!(longest(&watcher), ("pull", 9_010));
    let waits = PathBreakdown::new(&Assembly::new(&trace(&watcher)), 0).waits;
    assert_eq!(Vec::from_iter(waits.iter().map(|wait| (wait.waiter, wait.work))), [(1, 2)]);
    assert_eq!(critical_path(&Assembly::new(&trace(&watcher)), 0).by_span()[0].0, 1);

    let enclosed = [
        ("PUT", Server, 0, 0, 0, 500),
        ("update", Internal, 0, 1, 1, 499),
        ("hook", Client, 0, 1, 5, 450),
        ("commit", Client, 0, 2, 480, 498),
    ];
    assert_eq!(longest(&enclosed), ("hook", 500));
}

#[test]
fn a_polling_watcher_hands_its_time_over() {
    let mut steps =
        vec![("release", Internal, 0, 0, 0, 1_420), ("await job", Internal, 0, 1, 1, 1_415)];
    steps.extend((0..7).map(|at| ("migrate", Internal, 1, 1, 2 + at * 200, 201 + at * 200)));
    assert_eq!(longest(&steps).0, "migrate");
}

#[test]
fn parallel_calls_keep_their_time() {
    let root = ("GET", Server, 0, 0, 0, 1_010);
    assert_eq!(
        longest(&[root, ("users", Client, 0, 1, 1, 1_000), ("orders", Client, 0, 1, 1, 1_001)]).0,
        "orders"
    );

    let ends_later = [
        root,
        ("resize", Internal, 0, 1, 1, 1_000),
        ("load", Internal, 0, 1, 1, 900),
        ("query", Client, 0, 3, 2, 899),
    ];
    assert_eq!(longest(&ends_later).0, "resize");
}

#[test]
fn transit_is_no_wait_even_without_span_kinds() {
    let call = [
        ("GET", Unspecified, 0, 0, 0, 1_010),
        ("filter", Unspecified, 0, 1, 1, 1_004),
        ("call", Unspecified, 0, 1, 2, 1_005),
        ("serve", Unspecified, 1, 3, 10, 30),
    ];
    assert_eq!(longest(&call).0, "call");
}

#[test]
fn a_root_that_only_starts_work_is_as_long_as_that() {
    assert_eq!(
        longest(&[("probe", Client, 0, 0, 0, 0), ("home", Client, 0, 1, 1, 300)]),
        ("home", 300)
    );
    assert_eq!(
        longest(&[("accept", Server, 0, 0, 0, 2), ("mail", Internal, 0, 1, 3, 300)]),
        ("accept", 2)
    );
}

#[test]
fn streams_and_duplicate_roots_are_no_requests_but_a_hung_request_is() {
    let requests = (0..20).flat_map(|at| {
        [("check", Internal), ("GET", Server)]
            .map(|(name, kind)| vec![(name, kind, 0, 0, at * 100, at * 100 + 20)])
    });
    let long = ["Jobs/Watch", "GET"].map(|name| vec![(name, Server, 0, 0, 0, 300_000)]);

    let text = report(traces(requests.chain(long)));
    assert!(text.starts_with("21 requests"), "{text}");
    assert!(
        text.contains("20 duplicate roots: a check") && text.contains("1 stream: a Jobs/Watch"),
        "{text}"
    );
}

#[test]
fn workers_join_their_phase_and_modules_stay_apart() {
    let main = vec![("main", Internal, 0, 0, 0, 1_000), ("run", Internal, 0, 1, 100, 990)];
    let mut profile = traces([main, vec![("run", Internal, 0, 0, 110, 980)]]);
    for (span, (thread, module)) in
        profile.spans.iter_mut().zip([(0, "app"), (0, "app::pool"), (1, "app::job")])
    {
        set(span, "thread.id", Value::Int(thread));
        set(span, "chrome.category", Value::Str(module.into()));
    }

    let text = Analysis::from_traces(profile, &Options::default()).to_string();
    expect![[r#"
        87%       870 ms  a job::run
        2%      20.0 ms  a pool::run
        note: 1 worker thread: job::run has no parent; inferred from the times that a pool::run waits for it"#]].assert_eq(&lines_with(&text, "::run"));
}

#[test]
fn the_holder_of_a_lock_is_named_and_a_bystander_is_not() {
    for (offset_ms, is_named) in [(0, true), (700, false)] {
        let tasks = (0..10)
            .map(|at| at * 2_000 + offset_ms)
            .map(|ms| vec![("reload", Internal, 0, 0, ms, ms + 200)]);
        let requests = (0..1_000).map(|at| {
            let (ms, wait_ms) = (at * 20, (200 - at * 20 % 2_000).max(0) + at % 3);
            vec![
                ("GET", Server, 0, 0, ms, ms + wait_ms + 9),
                ("lookup", Internal, 0, 1, ms + 1, ms + wait_ms + 4),
            ]
        });

        let text = report(traces(tasks.chain(requests)));
        assert_eq!(text.contains("waiting for a reload"), is_named, "{text}");
    }
}

#[test]
fn a_failure_has_its_status_and_dependent_steps_get_no_advice() {
    let mut request = trace(&[
        ("pay", Server, 0, 0, 0, 100),
        ("connect", Client, 0, 1, 1, 25),
        ("read", Client, 0, 1, 26, 55),
        ("write", Client, 0, 1, 56, 99),
    ]);
    for at in [0, 3] {
        request.spans[at].status = Status::Error("".into());
    }
    set(&mut request.spans[3], "http.response.status_code", Value::Int(503));

    let text = report(request);
    assert!(text.contains("1 1 a write: HTTP 503"), "{text}");
    assert!(!text.contains("parallel") && !text.contains("concurrently"), "{text}");
}

#[test]
fn overlapping_requests_without_fields_keep_their_children() {
    let mut events = Vec::new();
    for request in 0..200_u64 {
        let start_us = 1_000_000 + request * 7_130;
        let [first_us, second_us] =
            [3_000 + request * 370 % 6_000, 20_000 + request * 1_700 % 9_000];
        events.push((start_us + first_us, "serve:parse", first_us));
        events.push((start_us + first_us + second_us, "serve:query", second_us));
        events.push((start_us + first_us + second_us + 5, "serve", first_us + second_us + 5));
    }
    events.sort_unstable();
    let mut log = String::new();
    for (end_us, path, us) in events {
        let (seconds, fraction) = (end_us / 1_000_000, end_us % 1_000_000);
        writeln!(log, "2026-03-04T09:12:{seconds:02}.{fraction:06}Z  INFO {path}: app: close time.busy=0ns time.idle={us}µs").unwrap();
    }

    let traces = raftlens_formats::read(log.as_bytes()).unwrap().traces;
    let assembly = Assembly::new(&traces);
    assert_eq!(assembly.roots().count(), 200);
    for root in assembly.roots() {
        let children_ns: u64 =
            assembly.children(root).iter().map(|child| traces.spans[*child].duration_ns()).sum();
        assert_eq!(children_ns + 5_000, traces.spans[root].duration_ns());
    }
}

#[test]
fn a_request_of_a_rare_operation_can_be_slow() {
    let requests = |last_ms| {
        let names = ["ash", "elm", "fir", "oak", "yew"].into_iter().cycle();
        let lengths_ms = [20, 45, 30, 90, 25, 35, 60, 28, 33, last_ms];
        let times = (0..).step_by(10_000).zip(lengths_ms);
        traces(names.zip(times).map(|(name, (at, ms))| vec![(name, Server, 0, 0, at, at + ms)]))
    };
    assert!(report(requests(6_000)).contains(" 1 slow"), "{}", report(requests(6_000)));

    // The other request of that operation takes 25 ms.
    assert!(report(requests(120)).contains(" 1 slow"), "{}", report(requests(120)));
    assert!(report(requests(75)).contains(" 0 slow"), "{}", report(requests(75)));
}
