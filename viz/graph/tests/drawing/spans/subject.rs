//! What a chart of spans is about, and what it leaves out.

use expect_test::expect;
use raftlens_graph::internal::{ContextTree, Edits, Limits, Scope};
use raftlens_graph::{Format, Options};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{SpanKind, TraceSet, Value};

use super::facts::{chart, set, text, titles};
use super::golden::traces;
use super::page::edited;
use crate::labels::labels_with;

/// Returns `count` requests of 50 ms from the first second on, and other spans. A name in capitals is a client's.
fn server(count: u64, others: &str) -> TraceSet {
    let mut tree = others.to_owned();
    for start in (0..count).map(|at| 1_000 + at * 100) {
        tree += &format!("\n/rent {start} {}\n  price {start} {}", start + 50, start + 20);
    }

    let mut spans = traces(&tree);
    for span in &mut spans.spans {
        if span.name.starts_with('/') {
            span.kind = SpanKind::Server;
        } else if span.name.starts_with(char::is_uppercase) {
            span.kind = SpanKind::Client;
        }
    }
    spans
}

#[test]
fn the_legend_names_minor_roots_and_an_option_draws_them() {
    let spans =
        server(3, "PING 0 1 failed\nPING 1070 1071\nSCAN 5 9\nmigrate 10 90\n  alter 20 80");
    assert_eq!(titles(&chart(&spans)), ["/rent", "price", "migrate", "alter"]);
    expect!["not drawn: SCAN and PING (1 root span failed)"]
        .assert_eq(&labels_with(&text(&spans, Format::Svg), "SCAN"));

    let all = edited(&spans, Edits { has_all_roots: true, ..Edits::default() });
    assert_eq!(titles(&all), ["/rent", "price", "migrate", "alter", "PING", "SCAN"]);
}

#[test]
fn a_server_span_a_job_and_a_long_query_are_not_minor() {
    let spans = server(3, "/up 0 1\nsweep 1060 1062\n  DELETE 1060 1061\nVACUUM 2000 9000");
    assert_eq!(titles(&chart(&spans)), ["/rent", "price", "sweep", "DELETE", "/up", "VACUUM"]);
}

#[test]
fn a_root_is_minor_beside_the_work_that_a_short_producer_hands_off() {
    let jobs = (0..12_000).step_by(1_000).map(|at| {
        format!(
            "send {at} {}\n  process {at} {}\nPING {} {}\n",
            at + 2,
            at + 500,
            at + 600,
            at + 601
        )
    });
    assert_eq!(titles(&chart(&server(0, &String::from_iter(jobs)))), ["send", "process"]);
}

#[test]
fn the_steps_of_a_tool_are_one_run() {
    let spans = traces("configure 0 5\nlint 10 12\nlint 20 400\nlint 400 403");
    assert_eq!(titles(&chart(&spans)), ["whole run", "configure", "lint"]);
    assert!(text(&spans, Format::Dot).contains("3× · total 385 ms"));

    assert_eq!(chart(&traces("lint 0 20\n  parse 0 5")).title, "lint: 1 run of 20.0 ms");
    assert_eq!(chart(&server(1, "")).title, "/rent: 1 request of 50.0 ms");
}

#[test]
fn a_span_that_was_never_entered_adopts_no_step() {
    for (busy_ns, caller) in [(0, "whole run"), (1_234, "watch")] {
        let mut spans = traces("watch 0 100\nscan 10 50");
        set(&mut spans.spans[0], "busy_ns", Value::Int(busy_ns));

        let graph = chart(&spans);
        let (_, from, ..) = graph.edges().find(|it| graph.node(it.2).title == "scan").unwrap();
        assert_eq!(graph.node(from).title, caller);
    }
}

#[test]
fn more_of_the_same_requests_beside_a_long_job_are_not_slower() {
    for kind in [SpanKind::Server, SpanKind::Internal] {
        let runs = [20, 40].map(|count| {
            let mut spans = server(count, "reindex 0 2200");
            spans.spans.iter_mut().filter(|it| it.name == "/rent").for_each(|it| it.kind = kind);
            spans
        });
        let assemblies = runs.each_ref().map(Assembly::new);
        let scopes =
            runs.each_ref().map(|it| Scope::new(it, &Options::default(), |_| true).unwrap());

        let mut tree = ContextTree::default();
        tree.add_comparison(assemblies.each_ref(), scopes.each_ref());
        let graph = tree.chart(&Limits::default(), &|_| ()).unwrap().graph;
        assert_eq!(graph.node(graph.find_identity("/rent").unwrap()).note, None, "{kind:?}");
    }
}

#[test]
fn a_call_whose_parent_is_missing_is_drawn() {
    let mut spans = server(3, "TRANSFER 1010 1030");
    spans.spans[0].parent_span_id = Some(raftlens_model::SpanId(9_999));
    assert!(titles(&chart(&spans)).contains(&"TRANSFER"));
}

#[test]
fn rare_calls_of_an_idle_process_are_no_run() {
    let spans = traces("embed 0 5\nembed 40000 40005\ngenerate 90000 90200");
    assert_eq!(titles(&chart(&spans)), ["embed", "generate"]);
}

#[test]
fn nested_http_requests_are_no_recursion() {
    let spans = traces("POST 0 90\n  POST 10 80\n    POST 20 70\n      POST 30 60");
    let dot = text(&spans, Format::Dot);
    expect!["leads to POST again"].assert_eq(&labels_with(&dot, "again"));
    assert!(!dot.contains("recursive"), "{dot}");
}
