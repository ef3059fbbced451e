//! Tests of collapsing: which nodes are retained, which are grouped, and that nothing is lost.

use super::*;
use crate::graph::flow_graph::{EdgeKind, FlowEdge, FlowNode, NodeId};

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
        assert!(group.members.len() > 1 || options.depth_max.is_some(), "{group:?}");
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
fn group_duration_excludes_internal_calls() {
    let mut graph = shop(1, 100);
    // One collapsed node calls another, whose time is included in the caller's.
    let ends = ["op 0 98", "op 0 99"].map(|name| graph.find_identity(name).unwrap());
    let mut inner = FlowEdge::new(EdgeKind::Call);
    inner.record(4_500);
    inner.record(4_500);
    let front = graph.find_identity("GET /").unwrap();
    let before: u128 =
        graph.edges_between(front, ends[1]).map(|edge| graph.edge(edge).latency.sum_ns()).sum();
    assert_eq!(before, 9_000);
    graph.add_edge(ends[0], ends[1], inner);
    let collapsed = folded(&graph, CollapseOptions { boxes_max: 10, ..CollapseOptions::default() });
    let [group] = collapsed.collapsed_groups() else {
        panic!("{:?}", collapsed.collapsed_groups())
    };
    let of_members: u64 = group.members.iter().map(|member| member.total_ns).sum();
    assert_eq!(group.total_ns, of_members - 9_000);
    let note = collapsed.node(group.at).note.clone().unwrap();
    assert!(note.contains("total "), "{note}");
}

/// A chain of nodes, each calling the next and a helper that takes no time.
fn chain_with_helpers(length: usize, helpers: usize) -> FlowGraph {
    let mut graph = FlowGraph::new("chain");
    let mut add = |name: String, ns: u64| {
        let mut node =
            FlowNode { identity: name.clone(), title: name, calls: 1, ..FlowNode::default() };
        node.latency.record(ns);
        graph.add_node(node)
    };
    let chain: Vec<NodeId> =
        (0..length).map(|at| add(format!("f{at}"), 1_000_000 - at as u64 * 1_000)).collect();
    let helpers: Vec<NodeId> = (0..helpers).map(|at| add(format!("helper {at}"), 10)).collect();
    let mut call = |from, to, ns| {
        let mut edge = FlowEdge::new(EdgeKind::Call);
        edge.record(ns);
        graph.add_edge(from, to, edge);
    };
    chain.windows(2).for_each(|pair| call(pair[0], pair[1], 990_000));
    for from in chain {
        helpers.iter().for_each(|to| call(from, *to, 10));
    }
    graph
}

#[test]
fn a_negligible_group_keeps_one_edge() {
    let collapsed = folded(&chain_with_helpers(10, 50), CollapseOptions::default());
    let [group] = collapsed.collapsed_groups() else {
        panic!("{:?}", collapsed.collapsed_groups())
    };
    assert_eq!(group.members.len(), 60 - (collapsed.node_count() - 1));
    assert_eq!(collapsed.edges().filter(|edge| [edge.1, edge.2].contains(&group.at)).count(), 1);
    let note = collapsed.node(group.at).note.as_deref().unwrap();
    assert!(note.starts_with("total ") && note.ends_with(", some edges omitted"), "{note}");
}

#[test]
fn a_group_that_connects_other_nodes_keeps_its_edges() {
    let mut graph = chain_with_helpers(10, 50);
    let last = graph.find_identity("helper 49").unwrap();
    let mut after = FlowNode {
        identity: "behind".to_owned(),
        title: "behind".to_owned(),
        ..FlowNode::default()
    };
    after.calls = 1;
    after.latency.record(500_000);
    let after = graph.add_node(after);
    graph.add_edge(last, after, FlowEdge::new(EdgeKind::Data));
    let collapsed = folded(&graph, CollapseOptions::default());
    let after = collapsed.find_identity("behind").unwrap();
    assert_eq!(collapsed.edges().filter(|(_, _, to, _)| *to == after).count(), 1);
    let group = collapsed.collapsed_groups()[0].at;
    assert!(collapsed.edges().filter(|(_, _, to, _)| *to == group).count() >= 10);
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
    let options = CollapseOptions { open: vec![name.clone()], ..CollapseOptions::default() };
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
        CollapseOptions { open: vec!["servise 5".to_owned()], ..CollapseOptions::default() };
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
    let options = CollapseOptions { depth_max: Some(2), ..CollapseOptions::default() };
    let collapsed = folded(&graph, options);
    assert_eq!(collapsed.node_count(), 4);
    assert_eq!(collapsed.collapsed_groups()[0].members.len(), 7);
}

#[test]
fn failed_nodes_are_retained() {
    let mut graph = shop(4, 100);
    let failing = graph.find_identity("op 3 99").unwrap();
    graph.add_failures(failing, 2);
    let collapsed = folded(&graph, CollapseOptions::default());
    let shown = collapsed.find_identity("op 3 99").unwrap();
    assert_eq!(collapsed.failures(shown), 2);
}

#[test]
fn collapsed_groups_are_exported() {
    let collapsed = folded(&shop(5, 200), CollapseOptions::default());
    let json = serde_json::to_value(collapsed.collapsed_groups()).unwrap();
    let first = &json[0];
    assert_eq!(first["at"], collapsed.collapsed_groups()[0].at.index());
    assert!(first["members"][0]["identity"].is_string() && first["total_ns"].is_u64(), "{first}");
}

#[test]
fn densely_connected_services_stay_legible() {
    // Each of ten heavy services calls each of thirty light ones.
    let mut graph = FlowGraph::new("knot");
    let mut add = |service: String, ns: u64| {
        let name = format!("GET /{service}");
        let mut node = FlowNode {
            identity: name.clone(),
            title: name,
            owner: vec![service],
            calls: 1,
            ..FlowNode::default()
        };
        node.latency.record(ns);
        graph.add_node(node)
    };
    let front = add("front".to_owned(), 1_000_000);
    let heavy: Vec<NodeId> = (0..10).map(|at| add(format!("heavy {at}"), 900_000 - at)).collect();
    let light: Vec<NodeId> = (0..40).map(|at| add(format!("light {at}"), 30_000)).collect();
    let mut call = |from, to| {
        let mut edge = FlowEdge::new(EdgeKind::Call);
        edge.record(3_000);
        graph.add_edge(from, to, edge);
    };
    for from in heavy {
        call(front, from);
        light.iter().for_each(|to| call(from, *to));
    }
    let collapsed = folded(&graph, CollapseOptions { boxes_max: 14, ..CollapseOptions::default() });
    let [group] = collapsed.collapsed_groups() else {
        panic!("{:?}", collapsed.collapsed_groups())
    };
    let group_members =
        collapsed.edges().filter(|(_, from, to, _)| [from, to].contains(&&group.at)).count();
    assert_eq!(group_members, 1);
    assert!(collapsed.node(group.at).note.as_ref().unwrap().contains("edges omitted"));
    assert_eq!(collapsed.edge_count(), 11);
}
