//! What `draw`, `slow` and `explain` make of the polls and the losses that the flight recorder states.

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{Attribute, Link, Resource, Span, SpanId, TraceId, TraceSet, Value};

use crate::pictures::labels_with;
use crate::sandbox::Sandbox;

const MS: u64 = 1_000_000;
const REQUESTS: u64 = 100;

/// Returns a future of request `number`, with its start and end in milliseconds. The span 1 is the root.
fn future(number: u64, id: u64, name: &str, [from, to]: [u64; 2]) -> Span {
    // The irregular arrivals and durations are those of a real load.
    let origin_ns = number * 2_000 * MS + number.pow(3) % 701 * MS;
    let span = Span {
        trace_id: TraceId(u128::from(number) + 1),
        span_id: SpanId(id),
        parent_span_id: (id > 1).then_some(SpanId(1)),
        name: name.into(),
        start_ns: origin_ns + from * MS,
        end_ns: origin_ns + to * MS + id * 1_000,
        ..Span::default()
    };

    let idle_ns = span.duration_ns() as i64;
    let numbers = [
        ("busy_ns", 0),
        ("idle_ns", idle_ns),
        ("raftlens.task", 1),
        ("raftlens.longest_poll_ns", 0),
    ];
    numbers.into_iter().fold(span, |span, (key, number)| with(span, key, Value::Int(number)))
}

fn with(mut span: Span, key: &str, value: Value) -> Span {
    span.attributes.retain(|attribute| &*attribute.key != key);
    span.attributes.push(Attribute { key: key.into(), value });
    span
}

fn cancelled(span: Span) -> Span {
    with(span, "raftlens.outcome", Value::Str("cancelled".into()))
}

/// Writes requests, of which every tenth has a delay of 500 ms.
fn record(request: impl Fn(u64, u64) -> Vec<Span>) -> Sandbox {
    let delay_ms = |number: u64| if number % 10 == 3 { 500 } else { 0 };
    write((0..REQUESTS).flat_map(|number| request(number, delay_ms(number))).collect())
}

fn write(spans: Vec<Span>) -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.write(
        "t.jsonl",
        &TraceSet { resources: vec![Resource::default()], spans },
        Format::OtlpJsonLines,
    );
    sandbox
}

/// Runs a command on the file, and returns all that it prints, with single spaces.
fn run(sandbox: &Sandbox, line: &str) -> String {
    output(sandbox, line).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// As [`run`], with the line breaks.
fn output(sandbox: &Sandbox, line: &str) -> String {
    let words = Vec::from_iter(line.split(' ').chain(["t.jsonl"]));
    let output = sandbox.command(&words).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in\n{text}");
    }
}

#[test]
fn the_cancelled_loser_of_a_race_has_no_share() {
    let sandbox = record(|number, delay| {
        let time = [0, 80 + delay];
        let root = future(number, 1, "request", [0, 81 + delay]);
        vec![
            root,
            future(number, 2, "primary", time),
            cancelled(future(number, 3, "replica", time)),
        ]
    });

    let report = run(&sandbox, "slow");
    assert!(report.contains("primary (self time)") && !report.contains("replica"), "{report}");
    assert_has(&run(&sandbox, "explain"), &["replica [cancelled]"]);
    assert_has(&run(&sandbox, "draw --format dot"), &["label=\"concurrent\"", "\\ncancelled"]);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_task_has_a_share_only_if_its_end_woke_its_parent_medium_test() {
    for (resumed_ms, is_awaited) in [(0, true), (300, false)] {
        let sandbox = record(|number, delay| {
            let task =
                with(future(number, 2, "audit", [0, 60]), "raftlens.spawned", Value::Bool(true));
            let task = with(task, "raftlens.task", Value::Int(2 + number as i64));
            let task =
                with(task, "raftlens.parent_resumed_after_ns", Value::Int(resumed_ms * 1_000_000));
            vec![future(number, 1, "request", [0, 360 + delay]), task]
        });

        assert_eq!(run(&sandbox, "slow").contains("audit"), is_awaited);
        assert_has(&run(&sandbox, "explain"), &["audit [spawned]"]);
        assert_has(&run(&sandbox, "draw --format dot"), &["label=\"spawned\""]);
    }
}

#[test]
fn a_root_that_follows_from_a_request_is_its_work() {
    for (extra_ms, is_awaited) in [(0, true), (900, false)] {
        let sandbox = record(|number, delay| {
            let request = future(number, 1, "request", [0, 50 + delay]);
            let link = raftlens_model::internal::profile::inferred_link((
                request.trace_id,
                request.span_id,
            ));
            let flush = Span {
                trace_id: TraceId(request.trace_id.0 << 64),
                links: vec![Link { attributes: Vec::new(), ..link }],
                ..future(number, 1, "flush", [10, 50 + delay + extra_ms])
            };
            vec![request, flush]
        });

        let report = run(&sandbox, "slow");
        assert!(report.starts_with("100 requests"), "{report}");
        assert_eq!(report.contains("flush (self time)"), is_awaited, "{report}");
    }
}

#[test]
fn cancelled_requests_and_busy_steps_are_named() {
    let sandbox = record(|number, delay| {
        let mut request = future(number, 1, "request", [0, 50 + delay]);
        let busy = Value::Int(request.duration_ns() as i64);
        for (key, value) in [
            ("busy_ns", busy.clone()),
            ("idle_ns", Value::Int(0)),
            ("raftlens.longest_poll_ns", busy),
        ] {
            request = with(request, key, value);
        }
        vec![if delay > 0 { cancelled(request) } else { request }]
    });

    assert_has(&run(&sandbox, "slow"), &["0 failed", "10 cancelled requests"]);
    assert_has(&run(&sandbox, "draw --format dot"), &["10 cancelled", "busy; longest poll 550 ms"]);
}

#[test]
fn dropped_spans_and_requests_are_named_and_a_full_dump_is_no_sample() {
    let sandbox = record(|number, delay| {
        let reasons = Value::Str("manual,baseline".into());
        let root = with(future(number, 1, "request", [0, 50 + delay]), "raftlens.kept", reasons);
        vec![match number {
            0 => with(root, "raftlens.dropped_traces", Value::Int(7)),
            1 => with(root, "raftlens.dropped_entries", Value::Int(40)),
            _ => root,
        }]
    });

    let report = output(&sandbox, "slow");
    assert!(report.starts_with("100 requests"), "{report}");
    expect!["warning: the recorder had no room or no quota for 7 requests, which no figure counts"]
        .assert_eq(&lines_with(&report, "7 requests"));
    expect!["warning: request lost at least 40 spans or events, whose time looks like self time"]
        .assert_eq(&lines_with(&report, "40 spans"));
    expect![[r#"
        Incomplete: the recorder dropped 7 requests, and at least 40 spans or events
        raftlens: warning: the recorder dropped 7 requests, and at least 40 spans or events"#]]
    .assert_eq(&labels_with(&output(&sandbox, "draw --format dot"), "7 requests"));
}

#[test]
fn a_connection_that_holds_the_requests_gets_advice() {
    let name = |at: u64| ["get::apply", "set::apply"][at as usize % 2];
    let commands = (0..50).map(|at| future(0, at + 2, name(at), [at * 100, at * 100 + 40]));
    let sandbox = write(commands.chain([future(0, 1, "connection", [0, 6_000])]).collect());

    let report = run(&sandbox, "slow");
    assert_has(&report, &["holds 50 calls of apply", "`--request-span \"apply\"`"]);
    assert!(!report.contains("N+1"), "{report}");
}

#[test]
fn a_few_preempted_calls_make_no_step_busy() {
    let sandbox = record(|number, delay| {
        let request = future(number, 1, "ping", [0, delay / 100]);
        let busy = Value::Int(request.duration_ns() as i64);
        vec![with(with(request, "busy_ns", busy.clone()), "raftlens.longest_poll_ns", busy)]
    });
    assert!(!run(&sandbox, "draw --format dot").contains("busy"));
}
