//! What a chart of spans says about small programs, and what it must not say.

use expect_test::expect;
use raftlens_graph::{DrawOptions, EdgeKind, FlowGraph, Format, Options, draw};
use raftlens_model::{Attribute, Span, SpanKind, TraceSet, Value};

use super::golden::traces;
use super::programs::check_layout;
use crate::labels::labels_with;

pub(super) fn chart(traces: &TraceSet) -> FlowGraph {
    FlowGraph::call_flow(traces, &Options::default()).unwrap()
}

pub(super) fn text(traces: &TraceSet, format: Format) -> String {
    draw(&chart(traces), &DrawOptions { format, ..DrawOptions::default() }).unwrap()
}

pub(super) fn titles(graph: &FlowGraph) -> Vec<&str> {
    graph.nodes().map(|(_, node)| node.title.as_str()).collect()
}

pub(super) fn set(span: &mut Span, key: &str, value: Value) {
    span.attributes.push(Attribute { key: key.into(), value });
}

#[test]
fn overlapping_calls_look_concurrent_in_every_format_and_successive_ones_in_none() {
    let [overlapping, successive] =
        [10, 50].map(|start| traces(&format!("page 0 100\n  user 0 50\n  orders {start} 90")));

    let graph = chart(&overlapping);
    assert_eq!(graph.clusters().0[0].path, ["concurrent"]);
    assert_eq!(graph.clusters().1, [None, Some(0), Some(0)]);

    for format in [Format::Svg, Format::Dot, Format::Mermaid] {
        assert!(text(&overlapping, format).contains("concurrent"), "{format:?}");
        assert!(!text(&successive, format).contains("concurrent"), "{format:?}");
    }
}

#[test]
fn start_times_in_whole_milliseconds_make_no_short_calls_concurrent() {
    let mut spans = traces("request 0 10\n  cors 0 1\n  cookies 0 1");
    spans.spans[1..].iter_mut().for_each(|span| span.end_ns = 200_000);
    assert!(!text(&spans, Format::Dot).contains("concurrent"));
}

#[test]
fn the_tasks_of_repeated_queries_are_no_requests() {
    let query =
        |start: u64| format!("query {start} {}\nread {} {}\n", start + 90, start + 5, start + 50);
    let graph = chart(&traces(&[0, 100, 200].map(query).concat()));

    assert_eq!((&*graph.title, titles(&graph)), ("query: 3 requests", vec!["query", "read"]));
    assert_eq!(graph.edges().next().unwrap().3.words, ["during"]);
}

#[test]
fn async_slices_that_overlap_have_a_total_and_no_durations() {
    // Two tasks of 50 ms, as a reader pairs them.
    let mut spans = traces("all 0 100\n  grind 0 60\n  grind 10 50");
    spans.spans.iter_mut().for_each(|span| set(span, "chrome.id", Value::Str("1".into())));

    let graph = chart(&spans);
    assert_eq!(graph.node(graph.find_identity("grind").unwrap()).latency.count(), 0);
    assert!(text(&spans, Format::Dot).contains("2× · total 60.0 ms"));
}

#[test]
fn functions_of_one_name_are_two_steps_and_no_recursion() {
    let mut spans = traces("new 0 100\n  new 10 90");
    for (line, span) in (7..).zip(&mut spans.spans) {
        set(span, "code.module.name", Value::Str("desk".into()));
        set(span, "code.line.number", Value::Int(line));
    }

    assert_eq!(titles(&chart(&spans)), ["new (line 7)", "new (line 8)"]);
    assert!(!text(&spans, Format::Dot).contains("recursive"));
}

#[test]
fn a_link_between_calls_of_one_function_is_no_recursion() {
    let mut spans = traces("read 0 10\nread 5 20");
    spans
        .spans
        .iter_mut()
        .for_each(|span| set(span, "code.module.name", Value::Str("peer".into())));
    let link = raftlens_model::internal::profile::inferred_link((
        spans.spans[0].trace_id,
        spans.spans[0].span_id,
    ));
    spans.spans[1].links.push(raftlens_model::Link { attributes: Vec::new(), ..link });

    let dot = text(&spans, Format::Dot);
    expect!["one call leads to the next"].assert_eq(&labels_with(&dot, "next"));
    assert!(!dot.contains("recursive"), "{dot}");
}

#[test]
fn an_argument_called_owner_makes_no_cluster() {
    let mut spans = traces("sync 0 100\n  fetch 0 40\n  fetch 50 90");
    for (span, user) in spans.spans[1..].iter_mut().zip(["alice", "bob"]) {
        set(span, "owner", Value::Str(user.into()));
    }

    for graph in [chart(&spans), FlowGraph::from_trace(&spans, &Options::default()).unwrap()] {
        assert_eq!((titles(&graph), graph.clusters().0), (vec!["sync", "fetch"], Vec::new()));
    }
}

#[test]
fn a_repeated_chain_of_middleware_is_named_once() {
    let route = |(start, name): (u64, &str)| {
        let time = format!("{start} {}", start + 50);
        format!(
            "get_{name} {time}\n  cors {time}\n    auth {time}\n      log {time}\n        {name} {time}\n"
        )
    };
    let tree = [(0, "cart"), (100, "cart"), (200, "user")].map(route).concat();
    let graph = chart(&traces(&tree));

    let notes = Vec::from_iter(graph.nodes().filter_map(|(_, node)| node.note.as_deref()));
    assert_eq!(notes, ["→ auth\n→ log", "→ the same 2 steps"]);
    assert_eq!(titles(&graph), ["get_cart", "cors", "cart", "get_user", "cors", "user"]);
}

#[test]
fn an_indented_chart_has_room_for_many_routes() {
    let mut tree = String::new();
    for (start, route) in (0..).step_by(200).zip("ghijklmn".chars()) {
        for start in [start, start + 100] {
            tree += &format!("route_{route} {start} {}\n", start + 90);
            for (from, step) in (start..).step_by(20).zip(["open", "read", "close"]) {
                tree += &format!("  {step}_{route} {from} {}\n", from + 20);
            }
        }
    }

    let graph = super::page::indented(&traces(&tree));
    assert_eq!(graph.node_count(), 32);
    check_layout(&graph, 0);
}

#[test]
fn dot_has_unique_ids_escaped_links_and_no_string_that_graphviz_refuses() {
    let query = "price,".repeat(3_000);
    let mut spans = traces(&format!("report 0 100\n  {query}a 0 90\n    {query}b 0 80"));
    set(&mut spans.spans[0], "code.file.path", Value::Str("src/main.rs".into()));

    let source_url = Some("https://example.org/view?path={file}&view=plain".to_owned());
    let options = DrawOptions { format: Format::Dot, source_url, ..DrawOptions::default() };
    let dot = draw(&chart(&spans), &options).unwrap();

    let ids = dot.split("[id=\"").skip(1).map(|rest| rest.split('"').next().unwrap());
    assert_eq!(ids.collect::<std::collections::BTreeSet<_>>().len(), 3);
    assert!(dot.split('"').all(|text| text.len() <= 16_000));
    assert!(dot.contains("path=src/main.rs&amp;view=plain"), "{dot}");
}

/// Returns spans that are all of functions.
fn functions(tree: &str) -> TraceSet {
    let mut spans = traces(tree);
    for span in &mut spans.spans {
        set(span, "code.module.name", Value::Str("app".into()));
    }
    spans
}

#[test]
fn an_edge_to_a_recursive_function_counts_only_its_own_calls() {
    let graph = chart(&functions("main 0 100\n  walk 0 90\n    walk 10 80\n      stat 20 70"));

    let edges = Vec::from_iter(graph.edges().map(|(.., edge)| (edge.count, edge.words.len())));
    assert_eq!((titles(&graph), edges), (vec!["main", "walk", "stat"], vec![(1, 0), (1, 0)]));
    assert_eq!(graph.node(graph.find_identity("walk").unwrap()).calls, 2);
}

#[test]
fn a_function_that_runs_again_below_another_has_its_own_callees() {
    let tree = "include 0 100\n  find 0 90\n    include 10 80\n      execute 20 70";
    assert_eq!(titles(&chart(&functions(tree))), ["include", "find", "include", "execute"]);
}

#[test]
fn a_child_that_starts_after_its_parent_is_a_hand_off() {
    let mut spans = traces("redirect 0 10\n  login 500 600");
    spans.spans[1].kind = SpanKind::Server;

    let graph = chart(&spans);
    assert_eq!(graph.edges().next().unwrap().3.kind, EdgeKind::Data);
    expect!["redirect: 1 request of 10.0 ms, with later work until at least 600 ms"]
        .assert_eq(&graph.title);
}

#[test]
fn a_set_up_and_steps_for_each_file_are_one_run() {
    let graph = chart(&traces("configure 0 10\nscan 10 20\nsort 20 30\nlint 30 60\nlint 60 90"));
    assert_eq!(titles(&graph), ["whole run", "configure", "scan", "sort", "lint"]);
}

#[test]
fn the_median_of_two_calls_is_between_them_and_an_instant_has_no_time() {
    let dot = text(&traces("get 0 10\n  mark 5 5\nget 20 50\n  mark 25 25"), Format::Dot);
    assert!(dot.contains("2× · median 20.0 ms"), "{dot}");
    assert_eq!(dot.matches("× · median").count(), 1, "{dot}");
}

#[test]
fn layers_of_one_name_are_told_apart_by_their_modules_and_not_their_files() {
    let mut spans = traces("call 0 100\n  call 10 90");
    for (module, span) in ["sessions::service", "login::service"].into_iter().zip(&mut spans.spans)
    {
        set(span, "code.file.path", Value::Str(format!("{module}.rs").into()));
        span.scope_name = module.into();
    }
    assert_eq!(titles(&chart(&spans)), ["sessions::call", "login::call"]);
}

#[test]
fn durations_of_three_digits_neither_overlap_nor_reorder_successive_calls() {
    // `bake` starts at 14 ms and takes 3,136 ms, which a log writes as 3.14s.
    let logged = |tree: &str| {
        let mut spans = traces(tree);
        for span in &mut spans.spans {
            set(span, "busy_ns", Value::Int(span.duration_ns() as i64));
            set(span, "idle_ns", Value::Int(0));
        }
        spans
    };
    let successive = logged("order 0 3200\n  weigh 11 14\n  bake 10 3150");
    assert_eq!(titles(&chart(&successive)), ["order", "weigh", "bake"]);
    assert!(!text(&successive, Format::Dot).contains("concurrent"));

    let overlapping = logged("order 0 3200\n  weigh 1 90\n  bake 10 3150");
    assert!(text(&overlapping, Format::Dot).contains("concurrent"));
}

#[test]
fn the_drop_of_a_future_is_no_call_but_a_second_call_is() {
    for (second, calls) in [("50 50", 1), ("50 60", 2), ("70 70", 2)] {
        let mut spans = traces(&format!("main 0 100 1\n  flush 0 50 1\n  flush {second} 1"));
        for span in &mut spans.spans {
            span.kind = SpanKind::Unspecified;
            set(span, "chrome.category", Value::Str("mill::io".into()));
        }

        let graph = chart(&spans);
        assert_eq!(graph.node(graph.find_identity("flush").unwrap()).calls, calls, "{second}");
    }
}

#[test]
fn only_an_awaited_remote_call_has_a_solid_edge() {
    let cases = [
        (SpanKind::Client, SpanKind::Server, 50, true),
        (SpanKind::Client, SpanKind::Server, 900, false),
        // The server span has no duration.
        (SpanKind::Client, SpanKind::Server, 20, false),
        (SpanKind::Producer, SpanKind::Consumer, 50, false),
    ];
    for (sender, receiver, end, is_awaited) in cases {
        let mut spans = traces(&format!(
            "order 0 100\n  send 90 {}\n    ship 91 {}",
            90 + end / 10,
            89 + end / 10
        ));
        (spans.spans[1].kind, spans.spans[2].kind) = (sender, receiver);

        let dot = text(&spans, Format::Dot);
        let edge = dot.lines().find(|line| line.contains("-> \"ship\"")).unwrap();
        assert_eq!(edge.contains("solid"), is_awaited, "{edge}");
        assert_eq!(text(&spans, Format::Svg).contains("awaited remote call"), is_awaited);
    }
}

#[test]
fn the_formatted_argument_of_a_recursive_function_is_no_part_of_its_name() {
    let mut spans = traces("unify 0 90\n  unify 10 80\n    unify 20 70");
    for (span, argument) in spans.spans.iter_mut().zip(["Vec<[?0]>", "[?0]", "?0"]) {
        set(span, "code.line.number", Value::Int(7));
        set(span, "ty", Value::Str(argument.into()));
    }
    assert!(titles(&chart(&spans)).iter().all(|title| *title == "unify"));
}

#[test]
fn an_edge_with_recorded_calls_does_not_say_that_none_is() {
    let graph = chart(&traces("serve 0 100\n  react 10 20\nreact 30 40"));
    assert_eq!(graph.edges().next().unwrap().3.words, ["some only during"]);
}

#[test]
fn a_step_within_its_sibling_is_concurrent_only_on_another_thread() {
    for (thread, busy_ms, is_concurrent) in [(1, 80, false), (2, 80, true), (2, 1, false)] {
        let mut spans = traces(&format!("page 0 100 1\n  retry 0 80 1\n  fetch 10 70 {thread}"));
        set(&mut spans.spans[1], "busy_ns", Value::Int(busy_ms * 1_000_000 + 1));
        set(&mut spans.spans[1], "idle_ns", Value::Int((80 - busy_ms) * 1_000_000));
        assert_eq!(
            text(&spans, Format::Dot).contains("concurrent"),
            is_concurrent,
            "{thread} {busy_ms}"
        );
    }
}

#[test]
fn a_fan_out_says_how_many_calls_run_at_once() {
    let spans = traces("sync 0 100\n  copy 0 40\n  copy 2 30\n  copy 4 60\n  copy 45 90");
    expect!["concurrent, up to 3 at once"]
        .assert_eq(&labels_with(&text(&spans, Format::Dot), "at once"));
}

#[test]
fn a_span_that_is_entered_again_is_not_recursive() {
    let mut spans = traces("build 0 90 1\n  build 10 80 1\n    build 20 70 1");
    spans
        .spans
        .iter_mut()
        .for_each(|span| set(span, "chrome.category", Value::Str("mill::io".into())));

    let dot = text(&spans, Format::Dot);
    assert!(dot.contains("nested in itself") && !dot.contains("recurs"), "{dot}");
}

#[test]
fn a_median_that_hides_most_of_the_time_has_the_mean_beside_it() {
    let with_last = |end| text(&traces(&format!("get 0 1\nget 10 11\nget 20 {end}")), Format::Dot);
    expect!["3× · median 1.00 ms, mean 10.0 ms"].assert_eq(&labels_with(&with_last(48), "mean"));
    assert!(!with_last(23).contains("mean"));
}

#[test]
fn a_long_signature_keeps_its_function_and_a_query_does_not_become_one() {
    let mut spans = traces("main 0 100\n  a 0 40\n  b 50 90");
    spans.spans[1].name =
        "class std::vector<int, class Pool> __cdecl Grid::cells(int, class Area const &) const"
            .into();
    spans.spans[2].name =
        "SELECT name, street, town, country FROM customers WHERE id = ANY($1)".into();

    let graph = chart(&spans);
    assert_eq!(titles(&graph)[1], "Grid::cells(…)");
    assert!(titles(&graph)[2].starts_with("SELECT name"));
}

#[test]
fn callees_of_different_calls_in_one_run_stand_as_they_first_start() {
    let run = traces(
        "task 0 100 1\n  parse 0 40 1\n  compile 40 100 1\ntask 200 300 1\n  paint 200 300 1",
    );

    let chart = chart(&run);
    let callees = Vec::from_iter(titles(&chart).into_iter().skip_while(|title| *title != "parse"));
    assert_eq!(callees, ["parse", "compile", "paint"]);
}

#[test]
fn a_fan_out_says_how_long_its_caller_waits() {
    let request = |at: u64| {
        let [end, fast, slow] = [at + 100, at + 12, at + 90];
        format!("answer {at} {end}\n  ask {at} {fast}\n  ask {at} {fast}\n  ask {at} {slow}\n")
    };
    let dot = text(&traces(&[0, 200, 400].map(request).concat()), Format::Dot);
    assert!(dot.contains("median 12.0 ms"), "{dot}");
    expect!["all take 90.0 ms on average"].assert_eq(&labels_with(&dot, "average"));
}

#[test]
fn short_requests_without_callees_are_left_to_the_legend() {
    let mut spans = traces(
        "ping 0 1\nready 2 3\nupload 10 510\n  store 20 500\nupload 600 1100\n  store 610 1090",
    );
    spans
        .spans
        .iter_mut()
        .filter(|it| it.parent_span_id.is_none())
        .for_each(|it| it.kind = SpanKind::Server);
    assert_eq!(titles(&chart(&spans)), ["upload", "store"]);
    expect!["not drawn: ping and ready"]
        .assert_eq(&labels_with(&text(&spans, Format::Svg), "ready"));
}

#[test]
fn a_round_of_a_raft_thread_is_no_request() {
    let mut spans = traces(
        "async_snapshot 0 9\n  get 1 8\nasync_snapshot 10 19\n  get 11 18\npoll 20 29\n  step 21 28\npoll 30 39\n  step 31 38",
    );
    spans.spans.iter_mut().for_each(|span| set(span, "raft.store_id", Value::Int(1)));
    expect!["async_snapshot and poll: 2 requests and 2 other calls"]
        .assert_eq(&chart(&spans).title);
}
