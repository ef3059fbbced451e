//! Critical path totals over requests: time by operation, slack, and what-if estimates.

use raftlens_analysis::Options;
use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_analysis::internal::detect::Totals;
use raftlens_model::{Attribute, Resource, Span, TraceId, TraceSet, Value};

/// A span `name` with id, parent (0 for none), start and end, of a trace.
fn span(trace: u128, name: &str, id: u64, parent: u64, times: std::ops::Range<u64>) -> Span {
    Span { trace_id: TraceId(trace), ..crate::critical_path::span(name, id, parent, times) }
}

fn explained(spans: Vec<Span>, what_if: &[&str]) -> Totals {
    let what_if = what_if.iter().map(|text| text.parse().unwrap()).collect();
    let mut options = Options::embedded();
    options.what_if = what_if;
    let mut pipeline = Pipeline::new(&options);
    pipeline.add(TraceSet { resources: Vec::new(), spans });
    pipeline.finish()
}

/// Formats each operation as `name: critical-path nanoseconds in N spans, slacks`.
fn operations(found: &Totals) -> Vec<String> {
    let one = |operation: &&raftlens_analysis::internal::results::figures::Operation| {
        let slack =
            operation.slack.quantile_ns(1.0).map(|ns| format!(", {ns}")).unwrap_or_default();
        format!("{}: {} in {}{slack}", operation.name, operation.on_path.sum_ns(), operation.spans)
    };
    found.paths.operations().iter().map(one).collect()
}

#[test]
fn slack_lasts_until_the_caller_resumes() {
    let found = explained(
        vec![
            span(1, "request", 1, 0, 0..100),
            span(1, "x", 2, 1, 10..50),
            span(1, "y", 3, 1, 20..90),
        ],
        &[],
    );
    // The slack ends before the request does: the caller worked for 10 ns after y.
    assert_eq!(operations(&found), ["y: 70 in 1", "request: 20 in 1", "x: 10 in 1, 40"]);
}

#[test]
fn a_dependent_sibling_limits_slack() {
    let found = explained(
        vec![
            span(1, "request", 1, 0, 0..100),
            span(1, "x", 2, 1, 10..50),
            span(1, "y", 3, 1, 20..90),
            span(1, "after x", 4, 1, 55..85),
            span(1, "inside", 5, 2, 20..30),
        ],
        &[],
    );
    // `after x` has a slack of 5, so x and its last child have 5 + 5.
    let found = operations(&found);
    for expected in ["after x: 0 in 0, 5", "x: 10 in 1, 10", "inside: 0 in 0, 10"] {
        assert!(found.contains(&expected.to_owned()), "{expected} is not in {found:?}");
    }
}

#[test]
fn sequential_calls_have_no_slack() {
    let found = explained(
        vec![
            span(1, "request", 1, 0, 0..100),
            span(1, "a", 2, 1, 0..50),
            span(1, "b", 3, 1, 50..100),
        ],
        &[],
    );
    let expected = ["a: 50 in 1", "b: 50 in 1", "request: 0 in 0"];
    assert_eq!(operations(&found)[..2], expected[..2]);
}

#[test]
fn a_gain_ends_where_another_span_becomes_critical() {
    let spans = || {
        vec![
            span(1, "request", 1, 0, 0..100),
            span(1, "x", 2, 1, 10..70),
            span(1, "y", 3, 1, 20..90),
        ]
    };
    let found = explained(spans(), &["y=-10ns", "y=-100%", "x=-50%", "y=+5ns", "request=-100%"]);
    let after: Vec<_> =
        found.paths.outcomes().iter().map(|outcome| outcome.after.most_ns()).collect();
    // Speeding up y gains at most 20, since x then becomes critical; x itself only fills a gap.
    assert_eq!(after, [90, 80, 100, 105, 80]);
    let with: Vec<_> = found.paths.outcomes().iter().map(|outcome| outcome.with).collect();
    assert_eq!(with, [1, 1, 0, 1, 1]);
}

#[test]
fn totals_are_kept_per_service() {
    let service = |name: &str| Resource {
        attributes: vec![Attribute { key: "service.name".into(), value: Value::Str(name.into()) }],
    };
    let mut spans = Vec::new();
    for trace in 1..=100_u64 {
        let id = u128::from(trace);
        spans.push(span(id, "GET", 1, 0, 0..100 + trace));
        let mut inner = span(id, "GET", 2, 1, 50..50 + trace);
        inner.resource = 1;
        spans.push(inner);
    }
    let mut pipeline = Pipeline::new(&Options::embedded());
    pipeline.add(TraceSet { resources: vec![service("front"), service("back")], spans });
    let found = pipeline.finish();
    let operations = found.paths.operations();
    let names: Vec<_> = operations
        .iter()
        .map(|operation| (&*operation.service, operation.on_path.count()))
        .collect();
    assert_eq!(names, [("front", 100), ("back", 100)]);
    let total: u128 = operations.iter().map(|operation| operation.on_path.sum_ns()).sum();
    assert_eq!(total, found.paths.durations().sum_ns());
    let p50 = operations[1].on_path.quantile_ns(0.5).unwrap();
    assert!((50..=52).contains(&p50), "{p50}");
}

#[test]
fn an_orphan_root_is_counted() {
    let spans = vec![span(1, "a", 2, 1, 0..50), span(2, "b", 1, 0, 0..50)];
    assert_eq!(explained(spans, &[]).paths.without_root(), 1);
}

#[test]
fn children_that_end_late_or_begin_early_do_not_break_the_sums() {
    let spans = vec![
        span(1, "request", 1, 0, 100..200),
        span(1, "early", 2, 1, 50..150),
        span(1, "late", 3, 1, 120..900),
        span(1, "elsewhere", 4, 1, 1_000..2_000),
        span(1, "no time", 5, 1, 130..130),
    ];
    let found = explained(spans, &["late=-100%"]);
    let total: u128 =
        found.paths.operations().iter().map(|operation| operation.on_path.sum_ns()).sum();
    assert_eq!(total, 100);
}
