//! Critical paths of small traces, with one edge case each.

// A panic in a helper fails its test.
#![allow(clippy::reversed_empty_ranges, reason = "spans that end before they begin are a case")]

use raftlens_analysis::internal::attribution::{StepKind, critical_path, request_path, whole_path};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{Link, Span, SpanId, SpanKind, TraceId, TraceSet};

/// A span `name` with id, parent (0 for none), start and end.
pub(crate) fn span(name: &str, id: u64, parent: u64, times: std::ops::Range<u64>) -> Span {
    Span {
        trace_id: TraceId(1),
        span_id: SpanId(id),
        parent_span_id: (parent != 0).then_some(SpanId(parent)),
        name: name.into(),
        start_ns: times.start,
        end_ns: times.end,
        ..Span::default()
    }
}

/// The span, linked to the spans with these ids.
fn following(mut span: Span, ids: &[u64]) -> Span {
    span.links = ids.iter().map(|id| link(1, *id)).collect();
    span
}

fn link(trace: u128, span: u64) -> Link {
    Link {
        trace_id: TraceId(trace),
        span_id: SpanId(span),
        trace_state: "".into(),
        attributes: Vec::new(),
        dropped_attributes: 0,
        flags: 0,
    }
}

/// Formats the path of the first span as `name from..to`, and a handoff as `-> name`. Asserts that
/// its steps are contiguous and cover that span.
fn path(spans: Vec<Span>) -> Vec<String> {
    let traces = TraceSet { resources: Vec::new(), spans };
    let found = critical_path(&Assembly::new(&traces), 0);
    let root = &traces.spans[0];
    let mut now = root.start_ns;
    for step in &found.steps {
        assert_eq!(step.from_ns, now, "{found:?}");
        assert!(step.to_ns > now, "{found:?}");
        now = step.to_ns;
    }
    assert_eq!(now, root.end_ns.max(root.start_ns), "{found:?}");
    let show = |step: &raftlens_analysis::internal::attribution::Step| {
        let arrow = if step.doing == StepKind::Running { "" } else { "-> " };
        format!("{arrow}{} {}..{}", traces.spans[step.span].name, step.from_ns, step.to_ns)
    };
    found.steps.iter().map(show).collect()
}

#[test]
fn contiguous_stages_are_all_on_the_path() {
    let spans = vec![
        span("read", 1, 0, 0..100),
        span("a", 2, 1, 0..10),
        span("b", 3, 1, 10..60),
        span("c", 4, 1, 60..90),
        span("d", 5, 1, 90..100),
    ];
    assert_eq!(path(spans), ["a 0..10", "b 10..60", "c 60..90", "d 90..100"]);
}

#[test]
fn the_later_of_two_concurrent_children_is_critical() {
    let spans = vec![span("read", 1, 0, 0..100), span("x", 2, 1, 10..50), span("y", 3, 1, 20..90)];
    assert_eq!(path(spans), ["read 0..10", "x 10..20", "y 20..90", "read 90..100"]);
}

#[test]
fn the_gap_after_a_linked_span_is_handoff_time() {
    let spans = vec![
        following(span("read", 1, 0, 0..100), &[4]),
        span("route", 2, 1, 5..10),
        following(span("propose", 3, 0, 40..50), &[2]),
        following(span("apply", 4, 0, 80..95), &[3]),
    ];
    let expected = [
        "read 0..5",
        "route 5..10",
        "-> propose 10..40",
        "propose 40..50",
        "-> apply 50..80",
        "apply 80..95",
        "read 95..100",
    ];
    assert_eq!(path(spans), expected);
}

#[test]
fn a_span_may_continue_after_a_handoff() {
    let spans = vec![
        following(span("read", 1, 0, 0..100), &[3]),
        span("route", 2, 1, 10..90),
        following(span("propose", 3, 0, 30..95), &[2]),
    ];
    assert_eq!(path(spans), ["read 0..10", "route 10..30", "propose 30..95", "read 95..100"]);
}

#[test]
fn a_child_that_outlasts_its_parent_is_clipped() {
    let spans = vec![span("read", 1, 0, 10..100), span("x", 2, 1, 60..150)];
    assert_eq!(path(spans), ["read 10..60", "x 60..100"]);
}

#[test]
fn a_child_with_a_skewed_clock_is_clipped() {
    let spans = vec![span("read", 1, 0, 100..200), span("x", 2, 1, 50..150)];
    assert_eq!(path(spans), ["x 100..150", "read 150..200"]);
}

#[test]
fn a_child_outside_its_parent_is_ignored() {
    for times in [0..50, 300..400] {
        let spans = vec![span("read", 1, 0, 100..200), span("x", 2, 1, times)];
        assert_eq!(path(spans), ["read 100..200"]);
    }
}

#[test]
fn the_walk_returns_from_an_orphan_to_the_previous_span() {
    let spans = vec![
        following(span("read", 1, 0, 0..100), &[2]),
        span("answer", 2, 99, 60..90),
        span("check", 3, 1, 10..20),
    ];
    assert_eq!(
        path(spans),
        ["read 0..10", "check 10..20", "read 20..60", "answer 60..90", "read 90..100"]
    );
}

#[test]
fn spans_of_no_length_neither_count_nor_stop_the_walk() {
    let spans = vec![
        span("read", 1, 0, 0..100),
        span("a", 2, 1, 0..50),
        span("zero", 3, 1, 50..50),
        span("also zero", 4, 3, 50..50),
        span("b", 5, 1, 50..100),
    ];
    assert_eq!(path(spans), ["a 0..50", "b 50..100"]);
    assert!(path(vec![span("read", 1, 0, 7..7)]).is_empty());
    assert!(path(vec![span("backwards", 1, 0, 7..3)]).is_empty());
}

#[test]
fn cycles_of_links_and_parents_terminate() {
    let spans = vec![
        following(span("read", 1, 0, 0..100), &[2, 3, 1]),
        following(span("a", 2, 3, 10..90), &[3]),
        following(span("b", 3, 2, 20..80), &[2, 1]),
    ];
    let total: usize = path(spans).len();
    assert!(total > 0);
}

#[test]
fn links_to_a_missing_trace_change_nothing() {
    let mut read = span("read", 1, 0, 0..100);
    read.links = vec![link(2, 7)];
    assert_eq!(path(vec![read]), ["read 0..100"]);
}

#[test]
#[ignore = "long: a large input"]
fn a_million_nested_or_sibling_spans_are_walked_long_test() {
    let count = 1_000_000;
    let nested =
        (0..count).map(|index| span("s", index + 1, index, index..2 * count - index)).collect();
    let traces = TraceSet { resources: Vec::new(), spans: nested };
    let found = critical_path(&Assembly::new(&traces), 0);
    assert_eq!(found.steps.iter().map(|step| step.duration_ns()).sum::<u64>(), 2 * count);

    let mut flat = vec![span("root", 1, 0, 0..count)];
    flat.extend((1..count).map(|index| span("s", index + 1, 1, index..index + 1)));
    let traces = TraceSet { resources: Vec::new(), spans: flat };
    let found = critical_path(&Assembly::new(&traces), 0);
    assert_eq!(found.steps.len() as u64, count);
}

#[test]
fn stages_that_overlap_by_rounding_are_sequential() {
    let us = |from: u64, to: u64| from * 1000..to * 1000;
    let stages = |third: std::ops::Range<u64>| {
        path(vec![
            span("A", 1, 0, us(0, 1000)),
            span("B", 2, 1, us(10, 210)),
            span("C", 3, 1, third),
            span("D", 4, 1, us(308, 608)),
        ])
    };
    let expected = [
        "A 0..10000",
        "B 10000..209000",
        "C 209000..308000",
        "D 308000..608000",
        "A 608000..1000000",
    ];
    assert_eq!(stages(us(209, 309)), expected);
    // Whether an overlap is rounding or real, the earlier stage keeps the part before it.
    assert_eq!(stages(209_000..308_999), expected);
}

#[test]
fn async_work_is_on_the_whole_path() {
    let spans = vec![
        span("accept", 1, 0, 0..2),
        span("process", 2, 1, 10..3010),
        span("store", 3, 2, 20..30),
    ];
    let traces = TraceSet { resources: Vec::new(), spans };
    let assembly = Assembly::new(&traces);
    let steps = |path: raftlens_analysis::internal::attribution::CriticalPath| -> Vec<_> {
        path.steps.iter().map(|step| (step.span, step.from_ns, step.to_ns, step.doing)).collect()
    };
    assert_eq!(steps(critical_path(&assembly, 0)), [(0, 0, 2, StepKind::Running)]);
    let handed_over = StepKind::HandedOver { from: 0 };
    assert_eq!(
        steps(whole_path(&assembly, 0)),
        [
            (0, 0, 2, StepKind::Running),
            (1, 2, 10, handed_over),
            (1, 10, 20, StepKind::Running),
            (2, 20, 30, StepKind::Running),
            (1, 30, 3010, StepKind::Running),
        ]
    );
}

#[test]
fn a_request_includes_async_work_only_if_its_root_just_triggered_it() {
    for (root_end, kind, expected) in [
        // A short root span that only triggers the work.
        (10, SpanKind::Internal, (1_010, 0)),
        // A caller waited for the response, so later work is async.
        (10, SpanKind::Server, (10, 1_000)),
        (500, SpanKind::Internal, (500, 510)),
        (2_000, SpanKind::Internal, (2_000, 0)),
    ] {
        let root = Span { kind, ..span("accept", 1, 0, 0..root_end) };
        let spans = vec![root, span("process", 2, 1, 5..1_010)];
        let traces = TraceSet { resources: Vec::new(), spans };
        let (path, outlasted_ns) = request_path(&Assembly::new(&traces), 0);
        assert_eq!((path.duration_ns(), outlasted_ns), expected, "{root_end} {kind:?}");
    }
}

#[test]
fn a_consumer_keeps_its_self_time_as_child_or_link() {
    // The consumer is a child of its message span, or links to it.
    let consumers =
        [span("process", 3, 2, 30..430), following(span("process", 3, 0, 30..430), &[2])];
    for consumer in consumers {
        let spans = vec![
            span("POST", 1, 0, 0..20),
            span("send", 2, 1, 5..7),
            consumer,
            span("INSERT", 4, 3, 40..420),
        ];
        let traces = TraceSet { resources: Vec::new(), spans };
        let found = whole_path(&Assembly::new(&traces), 0);
        let behind = found.steps.iter().filter(|step| step.to_ns > 20);
        let behind: Vec<(&str, u64)> = behind
            .filter(|step| step.doing == StepKind::Running)
            .map(|step| (&*traces.spans[step.span].name, step.duration_ns()))
            .collect();
        assert_eq!(behind, [("process", 10), ("INSERT", 380), ("process", 10)]);
        assert_eq!(found.duration_ns(), 430);
    }
}
