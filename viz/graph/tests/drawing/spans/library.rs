//! What a Rust program selects of a chart, and the graphs of other crates that it gets.

use raftlens_graph::graphviz_rust::dot_structures::{Attribute, Graph, Stmt};
use raftlens_graph::petgraph::algo::toposort;
use raftlens_graph::{DrawOptions, FlowGraph, FromTraceError, Options};

use super::facts::{chart, titles};
use super::golden::traces;

const ORDER: &str = "order 0 100\n  wrap 0 50\n    pay 5 45\n  mail 60 90";

fn options(show: &[&str], hide: &[&str]) -> Options {
    let [show, hide] = [show, hide].map(|names| names.iter().map(|it| (*it).to_owned()).collect());
    Options { show, hide, ..Options::default() }
}

#[test]
fn options_show_and_hide_steps() {
    let drawn = |show, hide| FlowGraph::call_flow(&traces(ORDER), &options(show, hide));
    assert_eq!(titles(&drawn(&[], &["wrap"]).unwrap()), ["order", "pay", "mail"]);
    assert_eq!(titles(&drawn(&["mail"], &[]).unwrap()), ["order", "mail"]);
    assert!(matches!(drawn(&["male"], &[]), Err(FromTraceError::StepNotFound { .. })));

    let by_operation = FlowGraph::from_trace(&traces(ORDER), &options(&[], &["wrap"]));
    assert_eq!(titles(&by_operation.unwrap()), ["order", "pay", "mail"]);
}

#[test]
fn a_chart_is_a_graph_of_petgraph_and_of_graphviz_rust() {
    let graph = chart(&traces(ORDER));
    let first = toposort(graph.as_petgraph(), None).unwrap()[0];
    assert_eq!(graph.node(first).title, "order");

    let Graph::DiGraph { stmts, .. } = graph.to_graphviz(&DrawOptions::default()) else { panic!() };
    let has_label = |statement: &&Stmt| {
        let Stmt::Node(node) = statement else { return false };
        node.attributes.iter().any(|Attribute(key, _)| key.to_string() == "label")
    };
    assert_eq!(stmts.iter().filter(has_label).count(), 4);
}
