//! Defects of instrumentation are repaired, and sound traces that resemble them are left alone.

use raftlens_analysis::Options;
use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_analysis::internal::prepare::clocks;
use raftlens_analysis::internal::prepare::defects::{self, DefectKind};
use raftlens_model::SpanKind::{self, Client, Consumer, Internal, Producer, Server};
use raftlens_model::{Attribute, Resource, Span, SpanId, TraceId, TraceSet, Value};

const EPOCH_NS: i64 = 1_780_000_000_000_000_000;

/// A span: its name, kind, process, parent (counted from 1), and start and end in milliseconds.
pub(crate) type Spec = (&'static str, SpanKind, u32, u64, i64, i64);

pub(crate) fn trace(specs: &[Spec]) -> TraceSet {
    let span = |(id, &(name, kind, resource, parent, from_ms, to_ms)): (u64, &Spec)| Span {
        trace_id: TraceId(1),
        span_id: SpanId(id),
        parent_span_id: (parent > 0).then_some(SpanId(parent)),
        name: name.into(),
        kind,
        resource,
        start_ns: (EPOCH_NS + from_ms * 1_000_000).unsigned_abs(),
        end_ns: (EPOCH_NS + to_ms * 1_000_000).unsigned_abs(),
        ..Span::default()
    };
    let resource = |name: &str| Resource {
        attributes: vec![Attribute { key: "service.name".into(), value: Value::Str(name.into()) }],
    };
    TraceSet {
        resources: ["a", "b"].map(resource).into(),
        spans: (1..).zip(specs).map(span).collect(),
    }
}

/// Repairs a trace, and checks that a stream finds the same defects.
fn repair(traces: &mut TraceSet) -> Vec<DefectKind> {
    let mut pipeline = Pipeline::new(&Options::embedded());
    pipeline.add(traces.clone());
    let found = defects::repair(traces);
    assert_eq!(pipeline.finish().paths.reasons().defects, found);
    found.iter().map(|defect| defect.kind).collect()
}

fn assert_sound(specs: &[Spec]) {
    let mut traces = trace(specs);
    assert_eq!(repair(&mut traces), []);
    assert_eq!(traces.spans, trace(specs).spans);
}

#[test]
fn a_span_with_impossible_times_takes_no_time() {
    let edits: [fn(&mut Span); 3] = [
        |span| span.end_ns = u64::MAX,
        |span| span.end_ns = span.start_ns - 9,
        |span| span.start_ns = 0,
    ];
    for edit in edits {
        let mut traces = trace(&[("GET", Server, 0, 0, 0, 90), ("log", Internal, 0, 1, 5, 6)]);
        edit(&mut traces.spans[1]);
        assert_eq!(repair(&mut traces), [DefectKind::InvalidDuration]);
        assert_eq!(traces.spans[1].start_ns, traces.spans[1].end_ns);
    }
}

#[test]
fn an_idle_poll_is_no_clock_skew_but_a_shifted_consumer_is() {
    let send = ("send", Producer, 0, 0, 0, 4);
    let mut traces =
        trace(&[send, ("take", Consumer, 1, 1, -7_000, 60), ("work", Internal, 1, 2, 9, 59)]);
    assert_eq!(repair(&mut traces), [DefectKind::IdlePoll]);
    assert_eq!(clocks::correct(&mut traces).pairs()[0].ahead_ns, Some(0));
    assert_sound(&[send, ("take", Consumer, 1, 1, -70, 60), ("work", Internal, 1, 2, -65, 59)]);
}

#[test]
fn scattered_calls_after_a_request_are_leaked_but_background_work_is_not() {
    let with_calls = |apart_ms: i64| {
        let call = |at: i64| ("SELECT", Client, 0, 1, 2_000 + at * apart_ms, 2_300 + at * apart_ms);
        [("GET", Server, 0, 0, 0, 20)].into_iter().chain((0..8).map(call)).collect::<Vec<_>>()
    };
    let mut traces = trace(&with_calls(9_000));
    assert_eq!(repair(&mut traces), [DefectKind::LeakedContext]);
    assert_eq!(traces.spans.len(), 1);
    assert_sound(&with_calls(310));
}

#[test]
fn siblings_that_nest_are_nested_but_parallel_calls_are_not() {
    let siblings = |kind: SpanKind, apart_ms: i64| {
        let child = |name, depth: i64| (name, kind, 0, 1, depth * apart_ms, 100 - depth * 4);
        [("GET", Server, 0, 0, 0, 100), child("x", 1), child("y", 2), child("z", 3)]
    };
    let mut traces = trace(&siblings(Internal, 2));
    assert_eq!(repair(&mut traces), [DefectKind::FlatHierarchy]);
    assert_eq!(traces.spans[3].parent_span_id, Some(SpanId(3)));
    assert_sound(&siblings(Client, 2));
    assert_sound(&siblings(Internal, 0));
}

#[test]
fn steps_with_one_missing_parent_have_an_open_one_but_server_spans_have_an_untraced_caller() {
    let steps = |kind| [("pack", kind, 1, 77, 0, 40), ("ship", kind, 1, 77, 60_000, 60_040)];
    assert_eq!(repair(&mut trace(&steps(Internal))), [DefectKind::OpenParent]);
    assert_sound(&steps(Server));
}
