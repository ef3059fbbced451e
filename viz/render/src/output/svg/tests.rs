//! Tests that text fits its node, row, label or cluster in the widest fallback font.

use raftlens_layout::internal::{Embedded, Layout};

use super::page_layout::MARGIN;
use super::*;
use crate::graph::flow_graph::{EdgeKind, FlowEdge, FlowNode, NodeKind};
use crate::output::measure::{self, measure};

/// Titles of all lengths and scripts, in every node kind.
fn graph() -> Flowchart {
    let titles = [
        "f",
        "inspect_lease",
        "trait LocalReadRouter::read",
        "post_pending_read_index_on_replica_and_then_some_more_words_that_never_end",
        "WWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWW",
        "读取索引请求队列读取索引请求队列读取索引请求队列读取索引请求队列",
        "Проверка аренды лидера",
        "🦀 crab 🦀 crab",
        "قراءة محلية",
        "",
    ];
    let mut graph =
        Flowchart::new("A title that is rather longer than the picture below it is wide");
    let mut last = None;
    for (index, title) in titles.iter().enumerate() {
        let fields = titles.iter().map(|title| (*title).to_owned()).collect();
        let kinds =
            [NodeKind::Function, NodeKind::Case, NodeKind::Variable, NodeKind::Struct { fields }];
        for (number, kind) in kinds.into_iter().enumerate() {
            let next = graph.add_node(FlowNode {
                identity: format!("{index} {number}"),
                title: (*title).to_owned(),
                kind,
                owner: vec![(*title).to_owned(), number.to_string()],
                calls: u64::MAX / 3,
                ..FlowNode::default()
            });
            let mut edge = FlowEdge::new(EdgeKind::Call);
            edge.record(12_345_678);
            edge.record(u64::MAX);
            if let Some(last) = last.replace(next) {
                graph.add_edge(last, next, edge);
            }
        }
    }
    graph
}

#[test]
fn text_stays_inside_whatever_the_font() {
    let graph = graph();
    let scene = measure(&graph);
    let placed = Embedded.place(&scene.sized).unwrap();
    for (text, rect) in scene.nodes.iter().zip(&placed.nodes) {
        for line in text.title.iter().chain(&text.notes).chain(&text.fields) {
            assert!(line.max_width <= rect.width - measure::PAD_X, "{line:?} in {rect:?}");
            assert!(line.width <= line.max_width);
        }
        let rows = measure::FIELD_ROW * text.fields.len() as f64;
        assert!(measure::header_height(text) + rows <= rect.height + 1e-9);
    }
    for (lines, edge) in scene.edges.iter().zip(&placed.edges) {
        let rect = edge.label.unwrap();
        assert!(lines.iter().all(|line| line.max_width <= rect.width), "{lines:?} in {rect:?}");
        assert!(measure::LABEL_LINE * lines.len() as f64 <= rect.height);
    }
    for (title, rect) in scene.clusters.iter().zip(&placed.clusters) {
        let [title] = &title[..] else { panic!("the title has several lines") };
        assert!(title.max_width <= rect.width - 10.0, "{title:?} in {rect:?}");
    }
}

#[test]
fn every_text_has_a_fixed_length_and_is_inside_the_chart() {
    let graph = graph();
    let scene = measure(&graph);
    let placed = Embedded.place(&scene.sized).unwrap();
    let svg = write(&graph, &scene, &placed, &DrawOptions::default());
    let xml = roxmltree::Document::parse(&svg).unwrap();
    let whole: f64 = xml.root_element().attribute("width").unwrap().parse().unwrap();
    let texts: Vec<_> = xml.descendants().filter(|node| node.has_tag_name("text")).collect();
    assert!(texts.len() > 300);
    for text in texts {
        let number = |key: &str| -> f64 { text.attribute(key).unwrap().parse().unwrap() };
        let size = number("font-size");
        let max_width = Line::new(text.text().unwrap_or(""), size).max_width;
        let left = match text.attribute("text-anchor") {
            Some(_) => number("x") - max_width / 2.0,
            None => number("x"),
        };
        assert!(number("textLength") > 0.0 && left >= -MARGIN && left + max_width <= whole);
    }
}

#[test]
fn ids_are_unique_and_made_of_names() {
    let mut graph = Flowchart::new("ids");
    let mut add = |owner: &str, identity: &str| {
        graph.add_node(FlowNode {
            identity: identity.to_owned(),
            owner: vec![owner.to_owned()],
            ..FlowNode::default()
        })
    };
    let ends = (add("Peer", "Peer::inspect"), add("Lease", "Peer::inspect"), add("x", "读"));
    add("x", "取");
    graph.add_edge(ends.0, ends.1, FlowEdge::new(EdgeKind::Call));
    let ids = Ids::new(&graph);
    let all: Vec<&str> = (0..4).map(|index| ids.node(index)).collect();
    assert_eq!(all, ["box-Peer.inspect", "box-Lease_Peer.inspect", "box-_", "box-_-2"]);
    assert_eq!(ids.edge(0), "call-Peer.inspect--Lease_Peer.inspect");
}

/// Services with long names, each called from above by the first one.
fn services(count: usize) -> Flowchart {
    let mut graph = Flowchart::new("services");
    let mut add = |owner: &str, title: &str| {
        let (owner, title) = (vec![owner.to_owned()], title.to_owned());
        graph.add_node(FlowNode { identity: title.clone(), title, owner, ..FlowNode::default() })
    };
    let first = add("frontend", "GET /");
    let called: Vec<_> = (0..count)
        .map(|item| {
            add(&format!("a-service-with-a-rather-long-name-{item}"), &format!("Get{item}"))
        })
        .collect();
    for node_id in called {
        graph.add_edge(first, node_id, FlowEdge::new(EdgeKind::Call));
    }
    graph.set_direction(Direction::TopDown);
    graph
}

#[test]
fn edges_from_above_avoid_service_titles() {
    for count in [1, 2, 5] {
        let graph = services(count);
        let scene = measure(&graph);
        let placed = Embedded.place(&scene.sized).unwrap();
        for (title, rect) in scene.clusters.iter().zip(&placed.clusters) {
            let [title] = &title[..] else { panic!("the title has several lines") };
            let (at, is_free) = title_position(rect, title.width, &placed);
            assert!(is_free, "{count}: {title:?} at {at:?} in {rect:?}");
        }
    }
}

#[test]
fn an_edge_label_that_duplicates_its_node_is_omitted() {
    let mut graph = Flowchart::new("calls");
    let mut add = |title: &str, calls| {
        let (identity, title) = (title.to_owned(), title.to_owned());
        graph.add_node(FlowNode { identity, title, calls, ..FlowNode::default() })
    };
    let (one, other, called) = (add("one", 2), add("other", 3), add("called", 5));
    for (from, count) in [(one, 2), (other, 3)] {
        let mut edge = FlowEdge::new(EdgeKind::Call);
        (0..count).for_each(|_| edge.record(1_000));
        graph.add_edge(from, called, edge);
    }
    assert!(measure(&graph).edges.iter().all(|lines| lines.len() == 2));
    let alone = graph.select(|node| node.title != "other");
    assert_eq!(measure(&alone).edges[0].len(), 2, "others have called it, too");
    let mut whole = Flowchart::new("one caller");
    let ends = ["a", "b"].map(|title| {
        let (identity, title) = (title.to_owned(), title.to_owned());
        whole.add_node(FlowNode { identity, title, calls: 1, ..FlowNode::default() })
    });
    let mut edge = FlowEdge::new(EdgeKind::Call);
    edge.record(1_000);
    whole.add_edge(ends[0], ends[1], edge);
    assert!(measure(&whole).edges[0].is_empty());
}
