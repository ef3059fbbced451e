//! The call flow that carries a report: what it marks, what it keeps, and how it counts.

use raftlens_model::internal::profile::inferred_link;
use raftlens_tracer::analysis::{self, Analysis, Finding};
use raftlens_tracer::model::{
    Attribute, Link, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value,
};

use crate::{
    CallFlow, CallFlowError, CallFlowOptions, DrawOptions, EdgeKind, FlowGraph, Format, Heat, draw,
};

const START_NS: u64 = 1_700_000_000_000_000_000;

/// A span of request `request`; its times are microseconds from the start of the request.
fn span(request: u64, (id, parent): (u64, u64), name: &str, (from, to): (u64, u64)) -> Span {
    let start_ns = START_NS + request * 200_000_000;
    Span {
        trace_id: TraceId(u128::from(request + 1)),
        span_id: SpanId(id),
        parent_span_id: (parent > 0).then_some(SpanId(parent)),
        name: name.into(),
        start_ns: start_ns + from * 1_000,
        end_ns: start_ns + to * 1_000,
        ..Span::default()
    }
}

fn with(mut span: Span, key: &str, value: Value) -> Span {
    span.attributes.push(Attribute { key: key.into(), value });
    span
}

fn service(name: &str) -> Resource {
    Resource {
        attributes: vec![Attribute { key: "service.name".into(), value: Value::Str(name.into()) }],
    }
}

/// 200 requests through three wrappers to `extra` small steps and a bank. With `is_faulty`, the bank
/// is slow for region `<eu>`.
fn shop(extra: u64, is_faulty: bool) -> TraceSet {
    let mut spans = Vec::new();
    for request in 0..200 {
        let is_eu = request % 5 == 2;
        let end = 5_000 + request % 7 * 50 + if is_eu && is_faulty { 80_000 } else { 0 };
        spans.push(span(request, (1, 0), "POST /checkout", (0, end)));
        for (id, name) in (2..).zip(["cors", "auth", "dispatch"]) {
            spans.push(span(request, (id, id - 1), name, (id, end - id)));
        }
        // The first request skips the steps, so the order of appearance is not their time order.
        for step in (0..extra).filter(|_| request > 0) {
            let name: String =
                [step / 26, step % 26].map(|at| char::from(b'a' + at as u8)).iter().collect();
            spans.push(span(request, (10 + step, 4), &name, (10 + step * 10, 19 + step * 10)));
        }
        let bank =
            Span { resource: 1, ..span(request, (5, 4), "charge", (20 + extra * 10, end - 10)) };
        spans.push(with(bank, "region", Value::Str(if is_eu { "<eu>" } else { "us" }.into())));
    }
    TraceSet { resources: vec![service("shop"), service("bank")], spans }
}

/// 100 ReadIndex reads with TiKV's stages. Each tenth waits 40 ms for apply.
fn reads() -> TraceSet {
    let ns = |micros: u64| Value::Int(micros as i64 * 1_000);
    let mut spans = Vec::new();
    for read in 0..100 {
        let apply = if read % 10 == 4 { 40_000 } else { 0 };
        let stage = |ids, name: &str, time, follows: Option<(u64, &str)>| {
            let mut span = with(span(read, ids, name, time), "raft.store_id", Value::Int(1));
            span.links.extend(follows.map(|(id, kind)| Link {
                trace_id: span.trace_id,
                span_id: SpanId(id),
                trace_state: "".into(),
                attributes: vec![Attribute {
                    key: "link.kind".into(),
                    value: Value::Str(kind.into()),
                }],
                dropped_attributes: 0,
                flags: 1,
            }));
            span
        };
        let waits = |span| with(with(span, "wait.quorum_ns", ns(300)), "wait.apply_ns", ns(apply));
        let root = waits(stage((1, 0), "async_snapshot", (0, 500 + apply), None));
        spans.push(with(root, "wait.mailbox_ns", ns(80)));
        spans.push(stage((2, 1), "send_wrapper", (5, 25), None));
        spans.push(stage((3, 2), "route", (10, 20), None));
        let propose = stage((4, 0), "propose", (90, 150), Some((3, "mailbox")));
        spans.push(with(
            with(propose, "wait.mailbox_ns", ns(80)),
            "raft.applied_index",
            Value::Int(1),
        ));
        spans.push(stage((5, 4), "inspect", (95, 100), None));
        spans.push(stage((6, 4), "read_index", (100, 145), None));
        for (id, from, message) in [(7, 4, "MsgHeartbeat"), (8, 7, "MsgHeartbeatResponse")] {
            let step = stage((id, 0), "step", (id * 50, id * 50 + 10), Some((from, "message")));
            spans.push(with(step, "message.type", Value::Str(message.into())));
        }
        let served =
            waits(stage((9, 0), "apply_reads", (450 + apply, 490 + apply), Some((4, "apply"))));
        spans.push(with(
            with(served, "raft.applied_index", Value::Int(2)),
            "read.index",
            Value::Int(2),
        ));
    }
    TraceSet { resources: vec![service("store")], spans }
}

fn analysis_of(traces: &TraceSet) -> Analysis {
    Analysis::from_traces(traces.clone(), &analysis::Options::default())
}

fn findings(traces: &TraceSet) -> Vec<Finding> {
    analysis_of(traces).report().findings.clone()
}

fn without_findings(
    traces: &TraceSet,
    options: &CallFlowOptions,
) -> Result<CallFlow, CallFlowError> {
    CallFlow::from_spans(&analysis_of(traces), traces, &[], options)
}

fn flow(traces: &TraceSet, max_nodes: Option<usize>) -> FlowGraph {
    let options = CallFlowOptions { max_nodes, ..CallFlowOptions::default() };
    CallFlow::from_analysis(&analysis_of(traces), &options).unwrap().graph
}

/// Returns the chart of the calls of some reads, as a recipe draws it.
fn calls(traces: &TraceSet) -> FlowGraph {
    let options = CallFlowOptions { draws_calls: true, ..CallFlowOptions::default() };
    CallFlow::from_analysis(&analysis_of(traces), &options).unwrap().graph
}

fn svg(graph: &FlowGraph) -> String {
    draw(graph, &DrawOptions { heat: Heat::Share, ..DrawOptions::default() }).unwrap()
}

/// Returns the visible text of the elements with a class, one string each.
fn texts(svg: &str, class: &str) -> Vec<String> {
    let document = roxmltree::Document::parse(svg).unwrap();
    let has_class = |node: &roxmltree::Node<'_, '_>| {
        node.attribute("class").is_some_and(|all| all.split(' ').any(|one| one == class))
    };
    let text = |node: roxmltree::Node<'_, '_>| {
        let texts = node.descendants().filter(|node| node.has_tag_name("text"));
        texts.filter_map(|node| node.text()).collect::<Vec<_>>().join("|")
    };
    document.descendants().filter(has_class).map(text).collect()
}

fn titles(graph: &FlowGraph) -> Vec<&str> {
    graph.nodes().map(|(_, node)| node.title.as_str()).collect()
}

fn has_edge(graph: &FlowGraph, tail: &str, head: &str) -> bool {
    graph
        .edges()
        .any(|(_, from, to, _)| graph.node(from).title == tail && graph.node(to).title == head)
}

#[test]
fn the_finding_is_the_title_the_accent_and_the_plot() {
    let graph = flow(&shop(2, true), None);
    assert!(graph.title.contains("region=<eu>"), "{}", graph.title);
    let svg = svg(&graph);
    let [marked] = &texts(&svg, "finding")[..] else { panic!("{svg}") };
    assert!(marked.starts_with("charge|"), "{marked}");
    let plot = texts(&svg, "plot").concat();
    assert!(plot.contains("others: 160×") && plot.contains("region=<eu>: 40×"), "{plot}");
    for format in [Format::Dot, Format::Mermaid] {
        let text = draw(&graph, &DrawOptions { format, ..DrawOptions::default() }).unwrap();
        assert_eq!(text.matches("#c2410c").count(), 1, "{text}");
    }
}

#[test]
fn a_healthy_input_is_shaded_and_has_no_accent() {
    let svg = svg(&flow(&shop(2, false), None));
    assert_eq!(texts(&svg, "finding"), [""; 0]);
    assert!(texts(&svg, "heat4").iter().any(|text| text.starts_with("charge|")), "{svg}");
}

#[test]
fn callees_are_in_time_order_and_pass_throughs_share_a_node_only_for_lack_of_room() {
    let traces = shop(2, true);
    let all = ["POST /checkout", "cors", "auth", "dispatch", "aa", "ab", "charge"];
    assert_eq!(titles(&flow(&traces, None)), all);

    let nodes = texts(&svg(&flow(&traces, Some(2))), "box");
    assert!(nodes.len() == 2 && nodes[0].ends_with("→ cors|→ auth|→ dispatch"), "{nodes:?}");
}

#[test]
fn the_largest_step_of_one_request_is_no_finding() {
    let spans = vec![span(0, (1, 0), "order", (0, 90_000)), span(0, (2, 1), "pay", (10, 80_000))];
    let traces = TraceSet { resources: vec![service("shop")], spans };
    let analysis = Analysis::from_traces(traces, &Default::default());
    let graph = CallFlow::from_analysis(&analysis, &CallFlowOptions::default()).unwrap().graph;
    assert_eq!(graph.title, "shop · order: 1 run of 90.0 ms");
    assert_eq!(texts(&svg(&graph), "finding"), [""; 0]);
}

#[test]
fn a_pattern_in_one_request_is_marked() {
    let mut spans = vec![span(0, (1, 0), "order", (0, 90_000))];
    spans.extend((0..8).map(|at| Span {
        kind: SpanKind::Client,
        ..span(0, (2 + at, 1), "price", (at * 11_000, at * 11_000 + 10_000))
    }));
    let traces = TraceSet { resources: vec![service("shop")], spans };
    let analysis = Analysis::from_traces(traces, &Default::default());

    let graph = CallFlow::from_analysis(&analysis, &CallFlowOptions::default()).unwrap().graph;
    let marked = texts(&svg(&graph), "finding");
    assert!(matches!(&marked[..], [one] if one.contains("N+1")), "{marked:?}");
}

#[test]
fn a_step_that_outlives_its_parent_by_a_tenth_or_by_one_tick_is_a_call() {
    let cases = [
        (100_000, 110_000, EdgeKind::Call),
        (100_000, 120_000, EdgeKind::Data),
        (5_000_000, 6_000_000, EdgeKind::Call),
    ];
    for (job_end, end, kind) in cases {
        let spans = vec![span(0, (1, 0), "job", (0, job_end)), span(0, (2, 1), "step", (0, end))];
        let graph = flow(&TraceSet { resources: vec![service("ci")], spans }, None);
        assert_eq!(Vec::from_iter(graph.edges().map(|(.., edge)| edge.kind)), [kind]);
    }
}

/// A job that runs for 10 ms each second, as the child of its last run.
fn rescheduled() -> TraceSet {
    let mut spans = vec![span(0, (1, 0), "start", (0, 1_000))];
    for run in 1..=6 {
        let from = run * 1_000_000;
        spans.push(span(0, (run + 1, run), "sweep", (from, from + 10_000)));
    }
    TraceSet { resources: vec![service("cron")], spans }
}

#[test]
fn a_job_that_schedules_itself_has_the_time_of_all_its_runs() {
    let graph = flow(&rescheduled(), None);
    let sweeps = graph.nodes().filter(|(_, node)| node.title == "sweep");
    assert_eq!(sweeps.map(|(_, node)| node.latency.sum_ns()).sum::<u128>(), 60_000_000);
    assert!(graph.edges().all(|(.., edge)| edge.kind == EdgeKind::Data));

    let svg = svg(&graph);
    assert!(svg.contains("largest share of the time: the wait before sweep"), "{svg}");
}

#[test]
fn a_small_chart_has_its_short_roots_and_the_name_of_its_program() {
    let spans = vec![
        span(0, (1, 0), "scan", (0, 5_000)),
        span(0, (2, 1), "stat", (10, 900)),
        span(1, (1, 0), "filter", (0, 30)),
        span(2, (1, 0), "run", (0, 150_000)),
    ];
    let graph = flow(&TraceSet { resources: vec![service("hook")], spans }, None);

    assert_eq!(titles(&graph), ["whole run", "scan", "stat", "filter", "run"]);
    assert_eq!(graph.title, "hook: 1 run of 550 ms");
}

#[test]
fn a_call_from_a_span_without_a_service_name_is_no_hand_off() {
    let query = Span { resource: 1, ..span(0, (2, 1), "query", (10, 900)) };
    let spans = vec![span(0, (1, 0), "handle", (0, 1_000)), query];
    let graph =
        flow(&TraceSet { resources: vec![Resource::default(), service("api")], spans }, None);
    assert_eq!(Vec::from_iter(graph.edges().map(|(.., edge)| edge.kind)), [EdgeKind::Call]);
}

#[test]
fn a_finding_marks_no_node_in_which_its_operation_is_fast() {
    let mut traces = shop(0, true);
    let checks =
        (0..200).map(|request| Span { resource: 1, ..span(request, (9, 2), "charge", (2, 3)) });
    traces.spans.extend(checks);
    assert_eq!(texts(&svg(&flow(&traces, None)), "finding").len(), 1);
}

#[test]
fn a_spawned_task_is_a_hand_off_without_a_share() {
    let spans = vec![
        span(0, (1, 0), "order", (0, 100_000)),
        span(0, (2, 1), "audit", (5_000, 400_000)),
        span(0, (3, 1), "pay", (10_000, 40_000)),
    ];
    let graph = flow(&TraceSet { resources: vec![service("shop")], spans }, None);

    let shares: Vec<_> = graph.nodes().map(|(id, _)| graph.time_share(id).unwrap()).collect();
    assert_eq!((titles(&graph), shares), (vec!["order", "audit", "pay"], vec![0.7, 0.0, 0.3]));
    let kinds: Vec<_> = graph.edges().map(|(.., edge)| edge.kind).collect();
    assert_eq!(kinds, [EdgeKind::Data, EdgeKind::Call]);
}

#[test]
fn a_queue_wait_after_the_response_has_no_share_in_the_chart_or_the_budget() {
    let mut spans = Vec::new();
    for order in 0..20 {
        let publish =
            Span { kind: SpanKind::Producer, ..span(order, (2, 1), "publish", (0, 10_000)) };
        let link =
            Link { attributes: Vec::new(), ..inferred_link((publish.trace_id, publish.span_id)) };
        let consume = Span {
            trace_id: TraceId(u128::from(order) + 100),
            kind: SpanKind::Consumer,
            links: vec![link],
            ..span(order, (1, 0), "consume", (40_000, 90_000))
        };
        spans.extend([span(order, (1, 0), "order", (0, 20_000)), publish, consume]);
    }
    let traces = TraceSet { resources: vec![service("shop")], spans };
    let analysis = Analysis::from_traces(traces, &Default::default());

    let mut options = CallFlowOptions::default();
    let graph = CallFlow::from_analysis(&analysis, &options).unwrap().graph;
    assert_eq!(graph.annotations.total_ns, u128::from(analysis.report().budgets[0].time_ns));
    assert!(texts(&svg(&graph), "measured").is_empty());

    options.spans.root = Some("order".to_owned());
    let graph = CallFlow::from_analysis(&analysis, &options).unwrap().graph;
    assert_eq!(graph.time_share(graph.find_identity("publish").unwrap()), Some(0.5));
}

#[test]
fn callees_are_in_order_across_the_calls_of_their_caller() {
    let spans = vec![
        span(0, (1, 0), "compile", (0, 900)),
        span(0, (2, 1), "pass", (0, 500)),
        span(0, (3, 2), "include", (10, 200)),
        span(0, (4, 2), "parse", (200, 490)),
        span(0, (5, 1), "pass", (500, 900)),
        span(0, (6, 5), "emit", (510, 890)),
    ];
    let graph = flow(&TraceSet { resources: vec![service("cc")], spans }, None);
    assert_eq!(titles(&graph), ["compile", "pass", "include", "parse", "emit"]);
}

#[test]
fn a_client_span_is_the_edge_to_its_server_span() {
    let spans = vec![
        span(0, (1, 0), "order", (0, 100_000)),
        Span { kind: SpanKind::Client, ..span(0, (2, 1), "ask", (0, 80_000)) },
        Span { kind: SpanKind::Server, resource: 1, ..span(0, (3, 2), "pay", (10_000, 60_000)) },
    ];
    let traces = TraceSet { resources: vec![service("shop"), service("bank")], spans };

    let graph = flow(&traces, None);
    assert_eq!(titles(&graph), ["order", "pay"]);
    assert_eq!(texts(&svg(&graph), "measured"), ["transit 30%"]);
    assert!(texts(&svg(&flow(&traces, Some(3))), "box")[1].ends_with("30% of the time"));
}

#[test]
fn a_stage_as_the_root_has_only_its_callees() {
    let mut options = CallFlowOptions::default();
    options.spans.root = Some("read_index".to_owned());
    let traces = reads();

    let graph = CallFlow::from_analysis(&analysis_of(&traces), &options).unwrap().graph;
    assert_eq!((&*graph.title, titles(&graph)), ("read_index: 100 calls", vec!["read_index"]));
}

#[test]
fn the_functions_of_a_read_change_no_figure_of_its_stages() {
    let [stages, all] =
        [calls(&reads()), flow(&reads(), Some(100))].map(|graph| texts(&svg(&graph), "box"));
    assert!(all.len() > stages.len() && stages.iter().all(|node| all.contains(node)), "{all:?}");
}

#[test]
fn dot_has_the_shapes_the_shading_and_the_bold_path_of_the_svg() {
    for graph in [calls(&reads()), flow(&shop(2, false), None)] {
        let options = DrawOptions { format: Format::Dot, heat: Heat::Share, ..Default::default() };
        let (dot, svg) = (draw(&graph, &options).unwrap(), svg(&graph));
        let lines = |part: &str| dot.lines().filter(|line| line.contains(part)).count();

        assert_eq!(lines("[id="), texts(&svg, "box").len(), "{dot}");
        assert_eq!(lines("hexagon"), svg.matches("class=\"box function wait").count());
        assert_eq!(lines("#a7c6e4"), svg.matches(" heat4\" role").count());

        let bold = dot.lines().filter(|line| line.contains("->") && line.contains("\"2.6\""));
        assert_eq!(bold.count(), svg.matches(" main\" role").count());
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_finding_stays_and_no_node_is_detached_at_any_limit_medium_test() {
    let traces = shop(60, true);
    for max_nodes in [None, Some(3), Some(4), Some(9), Some(30)] {
        let graph = flow(&traces, max_nodes);
        assert!(titles(&graph).contains(&"charge"), "{max_nodes:?}: {:?}", titles(&graph));
        for (id, node) in graph.nodes() {
            assert!(graph.edges().any(|(_, from, to, _)| from == id || to == id), "{}", node.title);
        }
    }
}

#[test]
fn each_wait_of_a_read_is_drawn_once_and_has_its_finding() {
    let traces = reads();
    // By stages, and with every function.
    for max_nodes in [None, Some(100)] {
        let graph = flow(&traces, max_nodes);
        let titles = titles(&graph);
        assert_eq!(titles.contains(&"send_wrapper"), max_nodes.is_some());
        for name in [
            "route",
            "propose",
            "inspect",
            "apply_reads",
            "mailbox wait",
            "quorum wait",
            "apply wait",
        ] {
            assert_eq!(
                titles.iter().filter(|title| **title == name).count(),
                1,
                "{name}: {titles:?}"
            );
        }
        let edges = [
            ("route", "mailbox wait"),
            ("mailbox wait", "propose"),
            ("quorum wait", "apply wait"),
            ("apply wait", "apply_reads"),
        ];
        let is_on_hand_offs = edges.iter().all(|(tail, head)| has_edge(&graph, tail, head));
        assert_eq!(is_on_hand_offs, max_nodes.is_none(), "{titles:?}");

        // The map also marks the figures beside that node.
        let mut marked = texts(&svg(&graph), "finding");
        marked.retain(|text| texts(&svg(&graph), "box").contains(text));
        assert!(marked.len() == 1 && marked[0].starts_with("apply wait|"), "{marked:?}");
    }
}

#[test]
fn the_calls_of_reads_are_their_stages_and_counts_add_up() {
    let graph = calls(&reads());
    for (tail, head) in [("async_snapshot", "route"), ("route", "propose"), ("propose", "inspect")]
    {
        assert!(has_edge(&graph, tail, head), "{:?}", titles(&graph));
    }
    for (id, node) in graph.nodes().skip(1) {
        let incoming: u64 =
            graph.edges().filter(|edge| edge.2 == id).map(|edge| edge.3.count).sum();
        let calls = if node.title == "apply wait" { 10 } else { 100 };
        assert_eq!((incoming, node.calls), (calls, calls), "{}", node.title);
    }
    assert_eq!(texts(&svg(&graph), "measured"), ["via 1 step"], "an edge repeats a figure");
}

#[test]
fn a_single_call_has_no_percentiles() {
    let mut options = CallFlowOptions::default();
    options.spans.trace_id = Some(TraceId(1));
    let map = svg(&without_findings(&reads(), &options).unwrap().graph);
    assert_eq!(texts(&map, "columns"), ["time|share of the time"]);
    assert_eq!(texts(&map, "row").last().unwrap(), "whole read|500 µs|100%");

    options.draws_calls = true;
    let svg = svg(&without_findings(&reads(), &options).unwrap().graph);
    let nodes = texts(&svg, "box");
    assert!(nodes.iter().any(|text| text.starts_with("async_snapshot|500 µs")), "{nodes:?}");
    assert!(nodes.iter().all(|text| !text.contains(" / ")), "{nodes:?}");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn spans_beyond_the_limits_of_the_tree_are_no_operation_long_test() {
    let name = |number: u64| -> String {
        (0..4).map(|place| char::from(b'g' + (number / 20u64.pow(place) % 20) as u8)).collect()
    };
    let mut spans = vec![span(0, (1, 0), "build", (0, 1_000))];
    spans.extend((0..30_000).map(|step| span(0, (2 + step, 1), &name(step), (0, 1_000))));
    spans.push(span(1, (1, 0), "test", (0, 90_000)));

    // As steps of one run, the late root has a caller.
    let mut traces = TraceSet { resources: vec![service("ci")], spans };
    let run = svg(&without_findings(&traces, &CallFlowOptions::default()).unwrap().graph);
    assert!(!run.contains("largest share"), "{run}");

    traces.spans.iter_mut().for_each(|span| span.kind = SpanKind::Server);
    let svg = svg(&without_findings(&traces, &CallFlowOptions::default()).unwrap().graph);
    assert!(svg.contains("build: 1 request of 1.00 ms"), "{svg}");
    assert!(svg.contains(" and at least 299") && svg.contains(" other operations"), "{svg}");
    assert!(!svg.contains("largest share"), "{svg}");
}

#[test]
fn a_difference_has_the_finding_and_a_histogram_of_each_run() {
    let runs = [shop(2, false), shop(2, true)];
    let finding = &findings(&runs[1])[0];
    let flow = CallFlow::of_two_runs(
        runs.each_ref(),
        &analysis_of(&runs[1]),
        Some(finding),
        &CallFlowOptions::default(),
    );
    let svg = svg(&flow.unwrap().graph);
    assert!(texts(&svg, "finding")[0].starts_with("charge|"), "{svg}");
    let plot = texts(&svg, "plot").concat();
    assert!(plot.contains("before: 200×") && plot.contains("after: 200×"), "{plot}");
}
