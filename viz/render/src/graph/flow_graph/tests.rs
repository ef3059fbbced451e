//! Tests of node and edge deduplication and of cluster order.

use super::*;

fn function(owner: &[&str], identity: &str) -> FlowNode {
    FlowNode {
        identity: identity.to_owned(),
        title: identity.to_owned(),
        owner: owner.iter().map(|name| (*name).to_owned()).collect(),
        calls: 1,
        ..FlowNode::default()
    }
}

#[test]
fn same_identity_under_two_owners_is_two_nodes() {
    let mut graph = Flowchart::new("t");
    let peer = graph.add_node(function(&["Peer"], "inspect"));
    let lease = graph.add_node(function(&["Lease"], "inspect"));
    assert_ne!(peer, lease);
    assert_eq!(graph.add_node(function(&["Peer"], "inspect")), peer);
    assert_eq!(graph.node(peer).calls, 2);
    assert_eq!(graph.find(&["Lease".to_owned()], "inspect"), Some(lease));
}

#[test]
fn edges_of_different_kind_or_port_are_not_merged() {
    let mut graph = Flowchart::new("t");
    let (a, b) = (graph.add_node(function(&[], "a")), graph.add_node(function(&[], "b")));
    let mut call = FlowEdge::new(EdgeKind::Call);
    call.record(10);
    graph.add_edge(a, b, call.clone());
    graph.add_edge(a, b, call);
    graph.add_edge(a, b, FlowEdge::new(EdgeKind::Data));
    let port = FlowEdge { to_port: Some("term".to_owned()), ..FlowEdge::new(EdgeKind::Data) };
    graph.add_edge(a, b, port);
    let counts: Vec<u64> = graph.edges().map(|(.., edge)| edge.count).collect();
    assert_eq!(counts, [2, 0, 0]);
}

#[test]
fn clusters_come_outer_first_and_selection_keeps_order() {
    let mut graph = Flowchart::new("t");
    let a = graph.add_node(function(&["R", "in"], "a"));
    let b = graph.add_node(function(&["R"], "b"));
    let c = graph.add_node(function(&[], "c"));
    graph.add_edge(a, b, FlowEdge::new(EdgeKind::Call));
    graph.add_edge(a, c, FlowEdge::new(EdgeKind::Call));
    let (clusters, of_node) = graph.clusters();
    assert_eq!(clusters.len(), 2);
    assert_eq!((clusters[0].parent, clusters[1].parent), (None, Some(0)));
    assert_eq!(of_node, [Some(1), Some(0), None]);
    let selected = graph.select(|node| node.identity != "b");
    let left: Vec<&str> = selected.nodes().map(|(_, b)| b.identity.as_str()).collect();
    assert_eq!((left, selected.edge_count()), (vec!["a", "c"], 1));
    graph.first_owners = vec!["nobody".to_owned(), "S".to_owned(), "R".to_owned()];
    graph.add_node(function(&["S"], "d"));
    let (clusters, of_node) = graph.clusters();
    let tops: Vec<&str> = clusters
        .iter()
        .filter(|cluster| cluster.parent.is_none())
        .map(|cluster| cluster.path[0].as_str())
        .collect();
    assert_eq!((tops, of_node), (vec!["S", "R"], vec![Some(2), Some(1), None, Some(0)]));
}

#[test]
fn parallel_edges_are_found_and_only_equal_ones_merge() {
    let mut graph = Flowchart::new("");
    let [a, b, c] = ["a", "b", "c"]
        .map(|name| graph.add_node(FlowNode { identity: name.to_owned(), ..FlowNode::default() }));
    let call = graph.add_edge(a, b, FlowEdge::new(EdgeKind::Call));
    graph.add_edge(a, c, FlowEdge::new(EdgeKind::Call));
    let data = graph.add_edge(a, b, FlowEdge::new(EdgeKind::Data));
    assert_eq!(graph.add_edge(a, b, FlowEdge::new(EdgeKind::Call)), call);
    assert_eq!(graph.edges_between(a, b).collect::<Vec<_>>(), [data, call]);
    assert_eq!(graph.edges_between(b, a).count(), 0);
}
