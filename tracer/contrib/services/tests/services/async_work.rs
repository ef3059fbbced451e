//! The figures of asynchronous work agree with its spans.

use expect_test::expect;
use raftlens_analysis::internal::attribution::{StepKind, request_path};
use raftlens_analysis::{Analysis, ComponentPart, Options, ReasonKind};
use raftlens_model::SpanKind::{Client, Consumer, Internal, Producer, Server};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{Link, Span, TraceSet};
use raftlens_services::single::time_reasons;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::defects::{Spec, trace};

const MS: u64 = 1_000_000;

/// Returns a follows-from link to a span.
pub(crate) fn link_to(span: &Span) -> Link {
    Link {
        trace_id: span.trace_id,
        span_id: span.span_id,
        trace_state: "".into(),
        attributes: Vec::new(),
        dropped_attributes: 0,
        flags: 0,
    }
}

/// Replaces the parent of a span by a link to it.
fn follow_parent(span: &mut Span) {
    let link = link_to(span);
    span.links.extend(span.parent_span_id.take().map(|span_id| Link { span_id, ..link }));
}

fn analysis(traces: TraceSet) -> Analysis {
    Analysis::from_traces(traces, &Options::default())
}

#[test]
fn the_interval_of_a_poll_is_a_pause_between_its_spans() {
    let mut specs: Vec<Spec> = vec![("start", Internal, 0, 0, 0, 20)];
    for round in 1..=4 {
        let (previous, start_ms) = ((specs.len() as u64).saturating_sub(1).max(1), round * 3_000);
        specs.push(("status", Internal, 0, previous, start_ms, start_ms + 10));
        specs.push(("GET", Client, 0, specs.len() as u64, start_ms, start_ms + 5));
    }

    let analysis = analysis(trace(&specs));
    let (report, text) = (analysis.report(), analysis.to_string());
    assert_eq!(report.findings[0].kind, ReasonKind::Pause, "{text}");
    expect!["8.97 s (75%) pass between a status and a status, in 3 pauses of up to 2.99 s"]
        .assert_eq(&report.findings[0].headline);

    let row = &report.budgets[0].rows[0];
    expect!["pause between a status and a status"].assert_eq(&row.name);
    assert_eq!((row.component.part, row.time_ns), (ComponentPart::Pause, 3 * 2_990 * MS));
}

#[test]
fn stages_that_outlive_the_server_are_not_transit_time() {
    let specs = [
        ("import", Client, 0, 0, 0, 9_000),
        ("accept", Server, 1, 1, 10, 100),
        ("parse", Internal, 1, 2, 100, 3_000),
        ("index", Internal, 1, 3, 3_000, 4_000),
        ("parse", Internal, 1, 2, 4_000, 8_990),
    ];

    let analysis = analysis(trace(&specs));
    let rows = &analysis.report().budgets[0].rows;
    let time_ms =
        |name: &str| rows.iter().find(|row| row.name.starts_with(name)).unwrap().time_ns / MS;
    assert_eq!(["b parse", "b index", "a import"].map(time_ms), [7_890, 1_000, 20]);
}

#[test]
fn a_handoff_that_ends_with_an_ancestor_waited_for_it() {
    let mut traces = trace(&[
        ("open", Internal, 0, 0, 0, 5),
        ("render page", Internal, 0, 1, 5, 6_000),
        ("prefetch", Internal, 0, 2, 1_000, 1_010),
        ("turn", Internal, 0, 3, 6_004, 6_050),
    ]);
    follow_parent(&mut traces.spans[3]);

    let reasons = time_reasons(&Assembly::new(&traces), 0);
    assert_eq!((&*reasons[0].what, reasons[0].ns), ("a render page", 5_985 * MS));
}

#[test]
fn a_cause_may_start_in_the_same_tick_as_its_follower() {
    let mut traces = trace(&[
        ("submit", Internal, 0, 0, 0, 5),
        ("encode", Internal, 0, 1, 5, 4_000),
        ("route", Internal, 0, 2, 4_000, 4_001),
        ("upload", Internal, 0, 3, 4_000, 4_500),
    ]);
    traces.spans[2..].iter_mut().for_each(follow_parent);

    let (path, _) = request_path(&Assembly::new(&traces), 0);
    assert_eq!(path.by_span()[0], (1, 3_995 * MS));
}

#[test]
fn a_queue_wait_beside_the_critical_path_is_not_counted() {
    let analysis = analysis(trace(&[
        ("poll", Consumer, 0, 0, 0, 1),
        ("handle", Internal, 0, 1, 1, 600),
        ("audit", Producer, 0, 2, 10, 11),
        ("store", Consumer, 1, 3, 590, 591),
        ("reply", Producer, 0, 2, 599, 600),
        ("deliver", Consumer, 1, 5, 700, 720),
    ]));

    let budget = &analysis.report().budgets[0];
    assert_eq!(budget.rows.iter().map(|row| row.time_ns).sum::<u64>(), 720 * MS, "{analysis}");
}

/// Returns a trace with children that outlive their parents, links, and perhaps a coarse clock.
fn random_trace(rng: &mut SmallRng) -> TraceSet {
    let kinds = [Internal, Internal, Client, Server, Producer, Consumer];
    let names = ["load", "poll", "send", "store"];
    let root_ms = [2, 300, 5_000][rng.random_range(0..3)];
    let mut specs: Vec<Spec> = vec![("root", kinds[rng.random_range(0..4)], 0, 0, 0, root_ms)];
    for _ in 0..rng.random_range(1..14) {
        let parent = rng.random_range(0..specs.len());
        let (.., from_ms, to_ms) = specs[parent];
        let late_ms = [0, 0, 800][rng.random_range(0..3)];
        let longest_ms = [5, 100, 2_000][rng.random_range(0..3)];
        let start_ms = rng.random_range(from_ms..=to_ms + late_ms);
        let end_ms = start_ms + rng.random_range(0..longest_ms);
        let (name, kind) = (names[rng.random_range(0..4)], kinds[rng.random_range(0..6)]);
        specs.push((name, kind, rng.random_range(0..2), parent as u64 + 1, start_ms, end_ms));
    }

    let (mut traces, is_coarse) = (trace(&specs), rng.random_bool(0.5));
    for span in &mut traces.spans[1..] {
        if rng.random_bool(0.2) {
            follow_parent(span);
        }
        // Starts in whole milliseconds, and precise durations.
        if is_coarse {
            span.end_ns += rng.random_range(0..MS);
        }
    }
    traces
}

#[test]
fn every_step_and_reason_can_be_checked_against_the_spans() {
    for seed in 0..3_000 {
        let traces = random_trace(&mut SmallRng::seed_from_u64(seed));
        let (assembly, spans) = (Assembly::new(&traces), &traces.spans);
        let (path, _) = request_path(&assembly, 0);

        for step in &path.steps {
            let span = &spans[step.span];
            let (earliest_ns, latest_ns) = match step.doing {
                StepKind::Running => (span.start_ns, span.end_ns),
                StepKind::HandedOver { from } => (spans[from].end_ns, span.start_ns),
            };
            assert!(
                earliest_ns <= step.from_ns && step.to_ns <= latest_ns,
                "seed {seed}: {step:?}"
            );
        }
        assert!(path.steps.windows(2).all(|pair| pair[0].to_ns == pair[1].from_ns), "seed {seed}");

        for reason in time_reasons(&assembly, 0) {
            let named = &spans[reason.span];
            let calls = spans
                .iter()
                .filter(|span| (&span.name, span.resource) == (&named.name, named.resource));
            let limit_ns = match reason.kind {
                ReasonKind::SlowOperation => calls.map(Span::duration_ns).sum(),
                _ => path.duration_ns(),
            };
            assert!(reason.ns <= limit_ns, "seed {seed}: {}", reason.sentence);
        }
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn transit_time_is_time_in_which_no_stage_runs_long_test() {
    for seed in 0..500 {
        let mut rng = SmallRng::seed_from_u64(seed);
        let mut specs: Vec<Spec> =
            vec![("job", Client, 0, 0, 0, 0), ("accept", Server, 1, 1, 7, 50)];
        let mut now_ms = 50;
        for _ in 0..rng.random_range(1..8) {
            let parent = [2, specs.len() as u64][rng.random_range(0..2)];
            let start_ms = now_ms + rng.random_range(0..300);
            now_ms = start_ms + rng.random_range(20..2_000);
            specs.push(("stage", Internal, 1, parent, start_ms, now_ms));
        }
        specs[0].5 = now_ms + 3;

        let analysis = analysis(trace(&specs));
        let rows = analysis.report().budgets[0].rows.iter();
        let transit = rows.filter(|row| row.component.part == ComponentPart::Transit);
        assert_eq!(transit.map(|row| row.time_ns).sum::<u64>(), 10 * MS, "seed {seed}");
    }
}
