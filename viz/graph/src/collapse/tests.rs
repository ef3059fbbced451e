//! Tests of collapsing: which nodes are retained, which are grouped, and that nothing is lost.

use raftlens_render::internal::{EdgeKind, FlowEdge, FlowNode, NodeId};

use super::*;

/// A front-end service that calls `services` others with `each` operations each; the first ones
/// take most of the time.
fn shop(services: usize, each: usize) -> FlowGraph {
    let mut graph = FlowGraph::new("shop");
    let mut add = |owner: String, name: String, ns: u64| {
        let mut node = FlowNode {
            identity: name.clone(),
            title: name,
            owner: vec![owner],
            calls: 2,
            ..FlowNode::default()
        };
        node.latency.record(ns / 2);
        node.latency.record(ns - ns / 2);
        graph.add_node(node)
    };
    let front = add("front".to_owned(), "GET /".to_owned(), 1_000_000);
    let mut called = Vec::new();
    for service in 0..services {
        for operation in 0..each {
            let ns = 900_000 / (1 + service * each + operation) as u64;
            let id = add(format!("service {service}"), format!("op {service} {operation}"), ns);
            called.push((id, ns));
        }
    }
    for (id, ns) in called {
        let mut edge = FlowEdge::new(EdgeKind::Call);
        edge.record(ns / 2);
        edge.record(ns - ns / 2);
        graph.add_edge(front, id, edge);
    }
    graph
}

fn folded(graph: &FlowGraph, options: CollapseOptions) -> FlowGraph {
    let collapsed = graph.collapsed(&options).unwrap();
    let calls = |graph: &FlowGraph| graph.nodes().map(|(_, node)| node.calls).sum::<u64>();
    assert_eq!(calls(&collapsed), calls(graph), "calls were lost");
    let members: usize = collapsed.collapsed_groups().iter().map(|group| group.members.len()).sum();
    assert_eq!(
        collapsed.node_count() - collapsed.collapsed_groups().len() + members,
        graph.node_count()
    );
    for group in collapsed.collapsed_groups() {
        assert_eq!(group.calls, collapsed.node(group.at).calls);
    }
    collapsed
}

#[test]
fn a_graph_that_fits_stays_as_it_is() {
    let graph = shop(3, 13);
    let same = folded(&graph, CollapseOptions::default());
    assert_eq!((same.node_count(), same.collapsed_groups().len()), (40, 0));
}

#[test]
fn hot_nodes_are_retained_and_the_rest_collapse_by_service() {
    for (services, each) in [(3, 14), (5, 200), (200, 5), (1, 1_000), (1_000, 1)] {
        let collapsed = folded(&shop(services, each), CollapseOptions::default());
        let count = collapsed.node_count();
        assert!((20..=DEFAULT_MAX_NODES).contains(&count), "{services} services: {count} boxes");
        for name in ["GET /", "op 0 0"] {
            assert!(collapsed.find_identity(name).is_some(), "{name} is folded");
        }
    }
}

#[test]
fn groups_expand_by_name() {
    let graph = shop(6, 50);
    let closed = folded(&graph, CollapseOptions::default());
    let last = "op 5 49";
    assert_eq!(closed.find_identity(last), None);
    let name = closed
        .collapsed_groups()
        .iter()
        .find(|node| node.members.iter().any(|node| node.identity == last));
    let name = name.unwrap().name.clone();
    let options = CollapseOptions { expand: vec![name.clone()], ..CollapseOptions::default() };
    let is_expanded = folded(&graph, options);
    let shown = |graph: &FlowGraph| {
        let nodes = graph.nodes().filter(|(id, node)| {
            node.owner == [name.clone()] && graph.collapsed_group(*id).is_none()
        });
        nodes.count()
    };
    assert!(
        shown(&is_expanded) > shown(&closed) && shown(&is_expanded) >= 20,
        "{}",
        shown(&is_expanded)
    );
    assert!(is_expanded.node_count() <= DEFAULT_MAX_NODES);
    let wrong =
        CollapseOptions { expand: vec!["servise 5".to_owned()], ..CollapseOptions::default() };
    let error = graph.collapsed(&wrong).unwrap_err().to_string();
    assert!(error.contains("service 5"), "{error}");
}

#[test]
fn depth_limit_collapses_distant_nodes() {
    let mut graph = FlowGraph::new("");
    let ids: Vec<NodeId> = (0..10)
        .map(|at| {
            let identity = format!("f{at}");
            graph.add_node(FlowNode { title: identity.clone(), identity, ..FlowNode::default() })
        })
        .collect();
    for pair in ids.windows(2) {
        graph.add_edge(pair[0], pair[1], FlowEdge::new(EdgeKind::Call));
    }
    let options = CollapseOptions { max_depth: Some(2), ..CollapseOptions::default() };
    let collapsed = folded(&graph, options);
    assert_eq!(collapsed.node_count(), 4);
    assert_eq!(collapsed.collapsed_groups()[0].members.len(), 7);
}

#[test]
fn collapsed_groups_are_exported() {
    let collapsed = folded(&shop(5, 200), CollapseOptions::default());
    let json = serde_json::to_value(collapsed.collapsed_groups()).unwrap();
    let first = &json[0];
    assert_eq!(first["at"], collapsed.collapsed_groups()[0].at.index());
    assert!(first["members"][0]["identity"].is_string() && first["total_ns"].is_u64(), "{first}");
}
