//! Snapshots of the SVG and DOT output for small graphs.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

use std::io::Write;
use std::process::{Command, Stdio};

use expect_test::expect_file;
use raftlens_graph::{DrawOptions, EdgeKind, FlowEdge, FlowGraph, Format, NodeKind, draw};
use raftlens_import::internal::Chart;

use crate::fixtures::{add_node, chart, connect, data};

/// One of everything: kinds, nesting, ports, both edges, a loop, and text that needs escaping.
fn everything() -> FlowGraph {
    let mut graph = FlowGraph::new("One of everything");
    let start = add_node(&mut graph, "RaftKV", "RaftKv::async_snapshot", NodeKind::Function);
    let read = add_node(&mut graph, "LocalReader", "LocalReader::read", NodeKind::Function);
    let lease = add_node(&mut graph, "LocalReader/leader lease", "Valid", NodeKind::Case);
    let bound = add_node(
        &mut graph,
        "LocalReader/leader lease",
        "Lease<\"bound\"> & {x}",
        NodeKind::Variable,
    );
    let fields = vec!["term".to_owned(), "n".to_owned(), "cb|Vec<u8>".to_owned()];
    let command = add_node(&mut graph, "", "RaftCommand", NodeKind::Struct { fields });
    connect(&mut graph, start, read, EdgeKind::Call);
    connect(&mut graph, read, lease, EdgeKind::Data);
    connect(&mut graph, lease, bound, EdgeKind::Call);
    connect(&mut graph, read, read, EdgeKind::Call);
    for field in ["term", "cb|Vec<u8>"] {
        let mut edge = FlowEdge::new(EdgeKind::Data);
        edge.via = Some("mailbox".to_owned());
        edge.to_port = Some(field.to_owned());
        edge.record(1_500);
        graph.add_edge(read, command, edge);
    }
    connect(&mut graph, command, start, EdgeKind::Data);
    graph.left_out.unknown_links = 2;
    graph
}

pub(crate) fn check(name: &str, text: &str) {
    expect_file![std::path::absolute(data(name)).unwrap()].assert_eq(text);
}

fn written(graph: &FlowGraph, format: Format) -> String {
    let source_url = Some("https://example.org/blob/main/{file}#L{line}".to_owned());
    draw(graph, &DrawOptions { format, source_url, ..DrawOptions::default() }).unwrap()
}

#[test]
fn one_of_everything() {
    let graph = everything();
    check("everything.svg", &written(&graph, Format::Svg));
    check("everything.dot", &written(&graph, Format::Dot));
    check("everything.layout.json", &written(&graph, Format::LayoutJson));
}

#[test]
fn a_chart_without_measurements() {
    let graph = chart("router_send", false);
    check("router_send.svg", &written(&graph, Format::Svg));
    check("router_send.dot", &written(&graph, Format::Dot));
}

#[test]
fn dot_is_read_back_as_the_same_graph() {
    let graph = everything();
    let chart = Chart::parse(&written(&graph, Format::Dot)).unwrap();
    assert_eq!(chart.title, graph.title);
    for element in &chart.nodes {
        let id = graph.find_identity(&element.id).unwrap();
        let node = graph.node(id);
        assert_eq!((&element.owner, &element.kind), (&node.owner, &node.kind), "{}", element.id);
    }
    let ports: Vec<_> = chart.edges.iter().filter_map(|edge| edge.to_port.as_deref()).collect();
    assert_eq!(ports, ["term", "cb|Vec<u8>"]);
}

#[test]
#[ignore = "needs Graphviz; `make test-graphviz` runs it"]
fn graphviz_accepts_what_we_write() {
    let graphs =
        crate::fixtures::CHARTS.map(|name| chart(name, true)).into_iter().chain([everything()]);
    for graph in graphs {
        let (svg, warnings) = run_dot(&written(&graph, Format::Dot));
        assert_eq!(warnings, "", "{}", graph.title);
        assert_eq!(svg.matches("class=\"node").count(), graph.node_count());
        assert_eq!(svg.matches("class=\"edge").count(), graph.edge_count());
    }
}

/// Output and warnings of `dot -Tsvg`.
fn run_dot(input: &str) -> (String, String) {
    let mut child = Command::new("dot")
        .arg("-Tsvg")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("Graphviz is installed");
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
    (text(output.stdout), text(output.stderr))
}
