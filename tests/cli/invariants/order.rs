//! The order of an input's lines changes neither the report, nor the outline, nor the chart.

use proptest::prelude::*;
use raftlens_test_support::runner::config;
use raftlens_test_support::workload::{MS, text};
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::{Link, Resource, Span, SpanId, SpanKind, Status, TraceId, TraceSet};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};

use crate::sandbox::Sandbox;

const SERVICES: [&str; 3] = ["dock", "crane", "customs"];
const NAMES: [&str; 8] = ["load", "weigh", "stamp", "lift", "moor", "scan", "seal", "tow"];
const START_NS: u64 = 1_780_000_000_000 * MS;

const COMMANDS: [&[&str]; 5] = [
    &["slow", "in.jsonl", "--verbose"],
    &["slow", "in.jsonl", "--json"],
    &["explain", "in.jsonl"],
    &["draw", "in.jsonl", "--outline"],
    &["draw", "in.jsonl", "--format", "dot"],
];

/// A step of a generated program. Its times are whole milliseconds, so that many spans start and end together.
struct Step {
    name: &'static str,
    /// The service that it runs in, if that is not its caller's.
    service: Option<u32>,
    own_ms: u64,
    callees: Vec<Step>,
    is_concurrent: bool,
    is_linked: bool,
    is_optional: bool,
    is_sometimes_slow: bool,
    sometimes_fails: bool,
}

impl Step {
    fn new(random: &mut SmallRng, depth: u32) -> Step {
        let callees = if depth < 2 { random.random_range(1..=3) } else { 0 };
        Step {
            name: NAMES.choose(random).unwrap(),
            service: random.random_bool(0.3).then(|| random.random_range(0..3)),
            own_ms: *[0, 1, 1, 2, 5].choose(random).unwrap(),
            callees: (0..callees).map(|_| Step::new(random, depth + 1)).collect(),
            is_concurrent: random.random_bool(0.6),
            is_linked: random.random_bool(0.1),
            is_optional: random.random_bool(0.2),
            is_sometimes_slow: random.random_bool(0.25),
            sometimes_fails: random.random_bool(0.1),
        }
    }
}

/// Runs steps, and collects their spans.
struct Run {
    random: SmallRng,
    request: u64,
    spans: Vec<Span>,
}

impl Run {
    /// Adds the spans of a step. `span` has its trace, start, caller and resource. Returns its end.
    fn add(&mut self, step: &Step, mut span: Span) -> u64 {
        span.span_id = SpanId(self.random.random());
        span.name = step.name.into();
        if let Some(service) = step.service {
            (span.resource, span.kind) = (service, SpanKind::Server);
        }

        span.end_ns = span.start_ns;
        for callee in &step.callees {
            if callee.is_optional && self.request % 2 == 1 {
                continue;
            }
            let start_ns = if step.is_concurrent { span.start_ns } else { span.end_ns };
            let mut inner = Span {
                trace_id: span.trace_id,
                start_ns,
                resource: span.resource,
                ..Span::default()
            };
            if callee.is_linked {
                inner.links = vec![Link {
                    trace_id: span.trace_id,
                    span_id: span.span_id,
                    trace_state: "".into(),
                    attributes: Vec::new(),
                    dropped_attributes: 0,
                    flags: 0,
                }];
            } else {
                inner.parent_span_id = Some(span.span_id);
            }
            span.end_ns = span.end_ns.max(self.add(callee, inner));
        }

        // Two attributes select the slow calls equally well.
        let is_slow = step.is_sometimes_slow && self.request % 8 == 7;
        let class = if is_slow { "bulk" } else { "parcel" };
        span.attributes = vec![text("cargo", class), text("berth", class)];
        span.end_ns += (step.own_ms + if is_slow { 50 } else { 0 }) * MS;
        if step.sometimes_fails && self.request % 6 == 1 {
            span.status =
                Status::Error(["no crew", "low tide"][self.request as usize / 6 % 2].into());
        }

        let end_ns = span.end_ns;
        self.spans.push(span);
        end_ns
    }
}

/// Returns the spans of two programs, whose requests start at the same moments.
fn generate(seed: u64, requests: u64) -> TraceSet {
    let mut random = SmallRng::seed_from_u64(seed);
    let roots = [Step::new(&mut random, 0), Step::new(&mut random, 0)];

    let mut run = Run { random, request: 0, spans: Vec::new() };
    for request in 0..requests {
        run.request = request;
        for root in &roots {
            let (trace_id, start_ns) =
                (TraceId(run.random.random()), START_NS + request * 1_000 * MS);
            run.add(root, Span { trace_id, start_ns, ..Span::default() });
        }
    }

    let resources = SERVICES.map(|name| Resource { attributes: vec![text("service.name", name)] });
    TraceSet { resources: resources.into(), spans: run.spans }
}

/// Returns a line of OTLP for each span.
fn lines(traces: &TraceSet) -> Vec<String> {
    let line = |span: &Span| {
        let resources = vec![traces.resources[span.resource as usize].clone()];
        let alone = TraceSet { resources, spans: vec![Span { resource: 0, ..span.clone() }] };
        let mut line = Vec::new();
        format::write(&alone, &mut line, Format::OtlpJsonLines).unwrap();
        String::from_utf8(line).unwrap()
    };
    traces.spans.iter().map(line).collect()
}

#[track_caller]
fn assert_order_changes_nothing(traces: &TraceSet, seed: u64) {
    let mut lines = lines(traces);
    let [recorded, shuffled] = [Sandbox::new(), Sandbox::new()];
    recorded.write_text("in.jsonl", &lines.concat());
    lines.shuffle(&mut SmallRng::seed_from_u64(seed));
    shuffled.write_text("in.jsonl", &lines.concat());

    for command in COMMANDS {
        let [expected, actual] = [&recorded, &shuffled].map(|sandbox| sandbox.stdout(command));
        let difference = expected.lines().zip(actual.lines()).find(|(one, other)| one != other);
        assert_eq!((difference, expected.len()), (None, actual.len()), "{command:?}");
    }
}

#[test]
fn concurrent_calls_with_equal_times_get_one_answer() {
    assert_order_changes_nothing(&generate(3, 8), 3);
}

proptest! {
    #![proptest_config(config(12))]

    #[test]
    #[ignore = "medium: runs five commands twice for each case"]
    fn shuffling_the_spans_of_services_changes_no_output_medium_test(
        seed: u64,
        requests in prop::sample::select(vec![1, 3, 32, 32]),
    ) {
        assert_order_changes_nothing(&generate(seed, requests), seed);
    }
}

proptest! {
    #![proptest_config(config(2))]

    #[cfg(feature = "sim")]
    #[test]
    #[ignore = "medium: simulates a cluster for each case"]
    fn shuffling_the_spans_of_raft_reads_changes_no_output_medium_test(
        seed in 1..1_000_u64,
        fault in prop::sample::select(vec!["stall disk n1 30ms", "slow n1->n2 20ms", "stall disk n2 60ms"]),
    ) {
        let script = format!(
            "world seed={seed}\nelect n1\nrepeat 7ms for 300ms read n1 k\n\
             repeat 11ms for 300ms read n2 k replica\nrepeat 40ms for 300ms write n1 k\n\
             run 120ms\n{fault}\nrun 400ms\n"
        );
        let sandbox = Sandbox::new();
        sandbox.write_text("a.sim", &script);
        sandbox.stdout(&["sim", "--script", "a.sim", "-o", "run"]);
        assert_order_changes_nothing(&sandbox.read("run/script.otlp.jsonl"), seed);
    }
}
