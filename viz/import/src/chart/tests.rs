//! Tests of reference chart parsing, and of errors with their line numbers.

use super::*;

const CHART: &str = r##"// comment
digraph inspect {
  graph[rankdir=LR, label="Peer \"inspect\""]
  node[shape=box]
  subgraph cluster_peer {
    label="Peer"
    propose[id="Peer::propose", label="propose", URL="core/src/peer/propose.rs#L12"]
    subgraph cluster_lease {
      graph[label="leader lease"]
      valid[id="LeaseState::Valid", class="case", label="Valid"]
    }
    command[shape=record, class="struct", label="RaftCommand|<term> term|<cb> cb\|k"]
  }
  bound[class="variable external"]
  propose -> valid[class="data"]
  propose -> command:cb
  valid -> bound[style=dashed]
  bound -> later
}
"##;

#[test]
fn nodes_have_identity_owner_kind_and_source() {
    let chart = Chart::parse(CHART).unwrap();
    assert_eq!((chart.name.as_str(), chart.title.as_str()), ("inspect", "Peer \"inspect\""));
    let ids: Vec<&str> = chart.nodes.iter().map(|of| of.id.as_str()).collect();
    assert_eq!(ids, ["Peer::propose", "LeaseState::Valid", "command", "bound", "later"]);
    assert_eq!(chart.nodes[1].owner, ["Peer", "leader lease"]);
    assert_eq!(chart.nodes[1].kind, NodeKind::Case);
    let fields = vec!["term".to_owned(), "cb|k".to_owned()];
    assert_eq!(chart.nodes[2].kind, NodeKind::Struct { fields });
    assert_eq!(chart.nodes[2].title, "RaftCommand");
    assert_eq!(chart.nodes[3].kind, NodeKind::Variable);
    assert_eq!(chart.nodes[3].classes, ["variable", "external"]);
    assert_eq!(chart.nodes[0].url.as_deref(), Some("core/src/peer/propose.rs#L12"));
}

#[test]
fn edges_have_kind_and_field() {
    let chart = Chart::parse(CHART).unwrap();
    let edges: Vec<(usize, usize, EdgeKind, Option<&str>)> = chart
        .edges
        .iter()
        .map(|edge| (edge.from, edge.to, edge.kind, edge.to_port.as_deref()))
        .collect();
    assert_eq!(
        edges,
        [
            (0, 1, EdgeKind::Data, None),
            (0, 2, EdgeKind::Call, Some("cb|k")),
            (1, 3, EdgeKind::Data, None),
            (3, 4, EdgeKind::Call, None),
        ]
    );
}

#[test]
fn a_chart_is_a_graph_and_its_dot_is_the_same_chart() {
    let chart = Chart::parse(CHART).unwrap();
    let graph = Flowchart::from(&chart);
    let options = raftlens_render::internal::DrawOptions {
        format: raftlens_render::internal::Format::Dot,
        ..Default::default()
    };
    let again = Chart::parse(&raftlens_render::internal::draw(&graph, &options).unwrap()).unwrap();
    let nodes = |chart: &Chart| -> Vec<(String, Vec<String>, NodeKind)> {
        let mut all: Vec<_> = (chart.nodes.iter())
            .map(|of| (of.id.clone(), of.owner.clone(), of.kind.clone()))
            .collect();
        all.sort_by(|a, b| a.0.cmp(&b.0));
        all
    };
    let edges = |chart: &Chart| -> Vec<(String, String, EdgeKind, Option<String>)> {
        let id = |index: usize| chart.nodes[index].id.clone();
        let edge = |a: &ChartEdge| (id(a.from), id(a.to), a.kind, a.to_port.clone());
        chart.edges.iter().map(edge).collect()
    };
    assert_eq!(nodes(&again), nodes(&chart));
    assert_eq!(edges(&again), edges(&chart));
}

#[test]
fn defaults_hold_inside_their_cluster_and_backslash_n_is_the_name() {
    let chart = Chart::parse(
        r#"digraph d { node[label="\N"] a
           subgraph cluster_x { node[class="case"] edge[class="data"] b -> c b }
           c -> a:e }"#,
    );
    let chart = chart.unwrap();
    let titles: Vec<(&str, &NodeKind)> =
        chart.nodes.iter().map(|of| (of.title.as_str(), &of.kind)).collect();
    // `c` appears only in an edge, so it takes that edge's cluster and defaults.
    let case = &NodeKind::Case;
    assert_eq!(titles, [("a", &NodeKind::Function), ("b", case), ("c", case)]);
    assert_eq!(chart.nodes[2].owner, ["x"]);
    let kinds: Vec<EdgeKind> = chart.edges.iter().map(|edge| edge.kind).collect();
    assert_eq!(kinds, [EdgeKind::Data, EdgeKind::Call]);
}

#[test]
fn errors_have_a_position() {
    let table = [
        ("digraph a {\n  b -> c\n  c -> \n}", 4),
        ("digraph a {\n  b -> \"c\n}", 2),
        ("<!DOCTYPE html>", 1),
        ("", 1),
    ];
    for (text, expected) in table {
        match Chart::parse(text) {
            Err(ChartError::Dot(error)) => assert_eq!(error.line, expected, "{text}: {error}"),
            other => panic!("{text}: {other:?}"),
        }
    }
    assert_eq!(Chart::parse("graph a { b -- c }"), Err(ChartError::Undirected));
    let no_field = "digraph a { r[shape=record label=\"r|<x> x\"]\n q -> r:y }";
    let expected = ChartError::NoSuchField { name: "r".to_owned(), port: "y".to_owned() };
    assert_eq!(Chart::parse(no_field), Err(expected));
    let deep = format!("digraph a {{\n{}", "subgraph b {".repeat(100_000));
    let error = Chart::parse(&deep).unwrap_err().to_string();
    assert!(error.starts_with("line 2, column ") && error.contains("nested more than"), "{error}");
}

#[test]
fn a_truncated_chart_is_rejected() {
    let (first, last) = (CHART.find("digraph").unwrap(), CHART.rfind('}').unwrap());
    for cut in 0..CHART.len() {
        let (head, tail) = CHART.split_at(cut);
        assert_eq!(Chart::parse(head).is_ok(), cut > last, "{head}");

        let has_header = Chart::parse(tail).is_ok();
        assert!(!has_header || cut <= first + "di".len(), "{tail}");
    }
}
