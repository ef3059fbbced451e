//! Reports, charts and conversions agree on what an operation, a failure and a stream are.

use raftlens_tracer::format::Format;
use raftlens_tracer::model::{
    Attribute, Resource, Span, SpanEvent, SpanId, SpanKind, Status, TraceId, TraceSet, Value,
};

use crate::sandbox::Sandbox;

const MS: u64 = 1_000_000;

fn attribute(key: &str, value: &str) -> Attribute {
    Attribute { key: key.into(), value: Value::Str(value.into()) }
}

/// Returns the span `id` of a request, below the span `parent` unless that is zero. Times are in milliseconds.
fn span(request: u64, [id, parent]: [u64; 2], name: &str, [from, to]: [u64; 2]) -> Span {
    let start_ns = (1_780_000_000 + request) * 1_000 * MS;
    Span {
        trace_id: TraceId(u128::from(request) + 1),
        span_id: SpanId(id),
        parent_span_id: (parent > 0).then_some(SpanId(parent)),
        name: name.into(),
        kind: if parent == 0 { SpanKind::Server } else { SpanKind::Internal },
        start_ns: start_ns + from * MS,
        end_ns: start_ns + to * MS + request % 7 * 10_000,
        ..Span::default()
    }
}

fn with_spans(spans: impl IntoIterator<Item = Span>) -> Sandbox {
    let resource = Resource { attributes: vec![attribute("service.name", "farm")] };
    let traces = TraceSet { resources: vec![resource], spans: spans.into_iter().collect() };

    let sandbox = Sandbox::new();
    sandbox.write("t.jsonl", &traces, Format::OtlpJsonLines);
    sandbox
}

/// Returns the names of the root operations in the report, sorted.
fn operations(sandbox: &Sandbox) -> Vec<String> {
    let report = sandbox.json(&["slow", "t.jsonl"]);
    let rows = report["budgets"][0]["operations"].as_array().unwrap();
    let name =
        |row: &serde_json::Value| row["operation"].as_str().unwrap().replacen("farm ", "", 1);
    let mut names = Vec::from_iter(rows.iter().map(name));
    names.sort();
    names
}

/// Returns the chart of the first finding as DOT.
fn chart(sandbox: &Sandbox) -> String {
    sandbox.stdout(&["slow", "t.jsonl", "--picture", "call-flow", "-o", "t.dot"]);
    sandbox.read_text("t.dot")
}

/// Returns the statements of the nodes that have the accent.
fn marked(dot: &str) -> Vec<&str> {
    dot.lines().filter(|line| line.contains("function finding")).collect()
}

#[test]
fn a_span_without_a_status_fails_by_its_attributes_and_is_converted_unchanged() {
    use SpanKind::{Client, Server};
    let cases = [
        (Server, Status::Unset, "http.status_code", "502", true),
        (Server, Status::Unset, "http.response.status_code", "404", false),
        (Client, Status::Unset, "http.response.status_code", "404", true),
        (Server, Status::Ok, "http.response.status_code", "500", false),
        (Server, Status::Unset, "rpc.grpc.status_code", "14", true),
        (Server, Status::Unset, "rpc.grpc.status_code", "5", false),
        (Client, Status::Unset, "rpc.response.status_code", "NOT_FOUND", true),
        (Client, Status::Unset, "rpc.grpc.status_code", "0", false),
        (Server, Status::Unset, "error", "true", true),
        (Server, Status::Unset, "error", "false", false),
    ];
    for (kind, status, key, value, has_failed) in cases {
        let sandbox = with_spans((0..20).map(|request| Span {
            kind,
            status: status.clone(),
            attributes: Vec::from_iter((request < 8).then(|| attribute(key, value))),
            ..span(request, [1, 0], "harvest", [0, 5])
        }));
        let failed = &sandbox.json(&["slow", "t.jsonl"])["failed"];
        assert_eq!(*failed, if has_failed { 8 } else { 0 }, "{kind:?} {key}={value}");

        sandbox.stdout(&["convert", "t.jsonl", "-o", "out.jsonl"]);
        assert_eq!(sandbox.read("out.jsonl").spans, sandbox.read("t.jsonl").spans);
    }
}

#[test]
fn a_short_stream_is_known_by_what_it_recorded() {
    let messages = |directions: [&str; 2]| Span {
        events: Vec::from(directions.map(|direction| SpanEvent {
            time_ns: 0,
            name: "message".into(),
            attributes: vec![attribute("message.type", direction)],
            dropped_attributes: 0,
        })),
        ..Span::default()
    };
    let tagged = |key, value| Span { attributes: vec![attribute(key, value)], ..Span::default() };
    let cases = [
        (messages(["SENT", "SENT"]), true),
        (messages(["RECEIVED", "SENT"]), false),
        (tagged("http.response.header.content-type", "text/event-stream; charset=utf-8"), true),
        (tagged("http.response.header.content-type", "text/html"), false),
        (tagged("http.status_code", "101"), true),
    ];

    for (recorded, is_stream) in cases {
        let short = (0..40).map(|request| span(request, [1, 0], "weigh", [0, 5]));
        let long = (40..50).map(|request| {
            let mut long = span(request, [1, 0], "follow", [0, 3_000]);
            long.attributes.clone_from(&recorded.attributes);
            long.events.clone_from(&recorded.events);
            long.events.iter_mut().for_each(|event| event.time_ns = long.start_ns);
            long
        });
        let expected = if is_stream { &["weigh"][..] } else { &["follow", "weigh"] };
        assert_eq!(operations(&with_spans(short.chain(long))), expected, "{recorded:?}");
    }
}

#[test]
fn a_generic_span_name_gives_way_to_the_rpc_method_or_the_route() {
    let kinds = [
        (SpanKind::Client, "grpc.client", [("grpc.method", "/farm.Barn/Open"), ("a", "b")]),
        (SpanKind::Server, "grpc.server", [("rpc.service", "farm.Silo"), ("rpc.method", "Fill")]),
        (SpanKind::Server, "ingress", [("http.method", "GET"), ("http.url", "http://farm/hens")]),
        (SpanKind::Client, "milk", [("rpc.service", "farm.Cow"), ("rpc.method", "Call")]),
    ];
    let sandbox = with_spans((0..40).flat_map(|request| {
        let (kind, name, attributes) = kinds[request as usize % kinds.len()];
        let attributes = Vec::from(attributes.map(|(key, value)| attribute(key, value)));
        let root = Span { kind, attributes, ..span(request, [1, 0], name, [0, 5]) };
        [root, span(request, [2, 1], "work", [1, 4])]
    }));

    let expected = ["GET /hens", "farm.Barn/Open", "farm.Silo/Fill", "milk"];
    assert_eq!(operations(&sandbox), expected);
    for name in expected {
        let dot = sandbox.stdout(&["draw", "t.jsonl", "--root", name, "-f", "dot"]);
        assert!(dot.contains(name), "{name}: {dot}");
    }
}

#[test]
fn rare_paths_are_one_route_in_the_report_and_in_its_chart() {
    let sandbox = with_spans((0..150).flat_map(|request| {
        let [first, second] = [request % 5, request % 6].map(|at| char::from(b'p' + at as u8));
        let load_ms = if (60..90).contains(&request) { 200 } else { 5 };
        let root = span(request, [1, 0], &format!("GET /hens/{first}{second}"), [0, load_ms + 2]);
        [root, span(request, [2, 1], "load", [1, load_ms + 1])]
    }));
    assert_eq!(operations(&sandbox), ["GET /hens/*"]);

    let drawn = sandbox.stdout(&["draw", "t.jsonl", "--root", "GET /hens/*", "-f", "dot"]);
    let dot = chart(&sandbox);
    for dot in [&dot, &drawn] {
        assert!(dot.contains("GET /hens/*") && !dot.contains("/hens/p"), "{dot}");
    }
    assert!(matches!(marked(&dot)[..], [node] if node.contains("load")), "{dot}");
}

/// Returns requests with three nested middlewares of one span name. `change` gets the middle one and the
/// spans around it in every tenth request.
fn middlewares(change: fn(&mut Span)) -> Sandbox {
    with_spans((0..200).flat_map(|request| {
        let middleware = |id: u64, name| Span {
            attributes: vec![attribute("resource", name)],
            ..span(request, [id, id - 1], "middleware", [id, 20 - id])
        };
        let root = span(request, [1, 0], "GET /eggs", [0, 20]);
        let mut spans =
            [root, middleware(2, "Gzip"), middleware(3, "Login"), middleware(4, "Etag")];
        if request % 10 == 3 {
            spans[..3].iter_mut().for_each(change);
        }
        spans
    }))
}

#[test]
fn only_the_slow_or_failing_one_of_three_middlewares_is_marked() {
    let changes: [fn(&mut Span); 2] =
        [|span| span.end_ns += 200 * MS, |span| span.status = Status::Error("no session".into())];
    for change in changes {
        let dot = chart(&middlewares(change));
        assert!(matches!(marked(&dot)[..], [node] if node.contains("Login")), "{dot}");
    }
}

#[test]
fn a_function_is_marked_only_below_the_caller_where_it_lost_time() {
    let sandbox = with_spans((0..200).flat_map(|request| {
        let extra_ms = if (100..130).contains(&request) { 600 } else { 0 };
        [
            span(request, [1, 0], "GET /eggs", [0, 210 + extra_ms]),
            span(request, [2, 1], "count", [1, 203]),
            span(request, [3, 2], "query", [2, 202]),
            span(request, [4, 1], "price", [204, 209 + extra_ms]),
            span(request, [5, 4], "query", [205, 208 + extra_ms]),
        ]
    }));

    let dot = chart(&sandbox);
    let [node] = marked(&dot)[..] else { panic!("{dot}") };
    let id = node.trim().split_once('[').unwrap().0;
    let edge = dot.lines().find(|line| line.contains(&format!(" -> {id} ["))).unwrap();
    assert!(edge.trim_start().trim_start_matches('"').starts_with("price"), "{dot}");

    // The bold path has two edges, and that is the last.
    let edges = dot.lines().filter(|line| line.contains(" -> "));
    let bold = Vec::from_iter(edges.filter(|line| line.contains("penwidth=\"2.6\"")));
    assert!(bold.len() == 2 && bold.contains(&edge), "{dot}");
}
