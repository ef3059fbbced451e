//! Pathological graphs: cycles, self-loops, hubs, deep nesting, hostile names, and seeded random
//! graphs. Each must give a layout without violations and well-formed XML.

#![allow(
    clippy::unwrap_used,
    clippy::print_stderr,
    reason = "a test stops, and says what it skips"
)]

use expect_test::expect;
use raftlens_graph::{DotOptions, DrawOptions, EdgeKind, FlowGraph, Format, NodeKind, draw};
use raftlens_layout::internal::{
    EdgeHints, Embedded, Layout, LayoutError, Point, Size, SizedCluster, SizedEdge, SizedGraph,
    SizedNode, layout_violations,
};
use raftlens_render::internal::sized;

use crate::fixtures::{add_node, connect};

/// Renders every format, and asserts a valid layout and well-formed XML.
fn check(what: &str, graph: &FlowGraph) -> String {
    let sized = sized(graph);
    let placed = Embedded.place(&sized).unwrap_or_else(|error| panic!("{what}: {error}"));
    assert_eq!(layout_violations(&sized, &placed), Vec::<String>::new(), "{what}");
    let format = |format| DrawOptions { format, ..DrawOptions::default() };
    let dot = draw(graph, &format(Format::Dot)).unwrap();
    let chart = raftlens_import::internal::Chart::parse(&dot)
        .unwrap_or_else(|e| panic!("{what}: {e}\n{dot}"));
    assert_eq!(chart.nodes.len(), graph.node_count(), "{what}");
    assert_eq!(chart.edges.len(), graph.edge_count(), "{what}");
    let svg = draw(graph, &format(Format::Svg)).unwrap();
    let xml = roxmltree::Document::parse(&svg).unwrap_or_else(|error| panic!("{what}: {error}"));
    nothing_executable(what, &xml);
    svg
}

fn nothing_executable(what: &str, xml: &roxmltree::Document<'_>) {
    for element in xml.descendants().filter(roxmltree::Node::is_element) {
        let name = element.tag_name().name();
        assert!(!matches!(name, "script" | "foreignObject" | "iframe"), "{what}: <{name}>");
        for attribute in element.attributes() {
            assert!(!attribute.name().starts_with("on"), "{what}: {}", attribute.name());
            let link = attribute.name() == "href";
            assert!(
                !link || !attribute.value().contains("script:"),
                "{what}: {}",
                attribute.value()
            );
        }
    }
}

#[test]
fn an_empty_graph_gives_an_empty_chart() {
    let svg = check("empty", &FlowGraph::new("nothing ran"));
    assert!(svg.contains("nothing ran"));
    check("empty, no title", &FlowGraph::default());
}

#[test]
fn an_edge_between_neighbours_of_one_rank_is_straight() {
    let dot = b"digraph { rankdir=LR; node [shape=box]; x -> a; x -> a_longer_name -> y; a -> a_longer_name [minlen=0] }";
    let graph = FlowGraph::from_dot(&dot[..], &DotOptions::default()).unwrap();
    check("flat edge", &graph);

    let placed = Embedded.place(&sized(&graph)).unwrap();
    let points = &placed.edges[3].points;
    assert!(points.iter().all(|point| (point.x - points[0].x).abs() < 0.01), "{points:?}");
}

#[test]
fn cycles_loops_and_parallel_edges() {
    let mut graph = FlowGraph::new("cycle");
    let names = ["a", "b", "c", "d"];
    let nodes: Vec<_> = names
        .iter()
        .enumerate()
        .map(|(i, name)| add_node(&mut graph, ["x", "x/y", "z", ""][i], name, NodeKind::Function))
        .collect();
    for (from, to) in [(0, 1), (1, 2), (2, 3), (3, 0), (1, 0), (2, 0)] {
        connect(&mut graph, nodes[from], nodes[to], EdgeKind::Call);
        connect(&mut graph, nodes[from], nodes[to], EdgeKind::Data);
    }
    for at in &nodes {
        connect(&mut graph, *at, *at, EdgeKind::Call);
        connect(&mut graph, *at, *at, EdgeKind::Data);
    }
    check("cycles", &graph);
}

#[test]
fn one_node_that_calls_itself() {
    let mut graph = FlowGraph::new("recursion");
    let at = add_node(&mut graph, "Tree", "walk", NodeKind::Function);
    connect(&mut graph, at, at, EdgeKind::Call);
    check("recursion", &graph);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_hub_and_a_chain_medium_test() {
    let mut graph = FlowGraph::new("hub");
    let hub = add_node(&mut graph, "Peer", "hub", NodeKind::Function);
    let mut last = hub;
    for index in 0..40 {
        let owner = ["Peer", "Store", "Peer/inner"][index % 3];
        let next = add_node(&mut graph, owner, &format!("call_{index}"), NodeKind::Function);
        connect(&mut graph, hub, next, EdgeKind::Call);
        connect(&mut graph, last, next, EdgeKind::Data);
        last = next;
    }
    check("hub", &graph);
}

#[test]
fn clusters_nested_thirty_deep() {
    let mut graph = FlowGraph::new("deep");
    let mut last = None;
    for depth in 1..=30 {
        let owner = (0..depth).map(|level| format!("c{level}")).collect::<Vec<_>>().join("/");
        let next = add_node(&mut graph, &owner, &format!("f{depth}"), NodeKind::Function);
        if let Some(last) = last {
            connect(&mut graph, last, next, EdgeKind::Call);
            connect(&mut graph, next, last, EdgeKind::Data);
        }
        last = Some(next);
    }
    check("deep", &graph);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn hostile_names_stay_text_medium_test() {
    let long = "x".repeat(1 << 20);
    let names = [
        "<script>alert(1)</script>",
        "\"]; evil [label=\"",
        "a\\",
        "]]> <!-- &amp; &#0; &nbsp;",
        "\u{0}\u{1b}[31m\u{8}\u{7f}\u{85}\u{fffe}",
        "\u{202e}gnp.exe",
        "读取索引::应用",
        "🦀🦀🦀",
        "قراءة",
        "{a|<b> c}|d",
        "",
        " ",
        long.as_str(),
    ];
    let mut graph = FlowGraph::new("<title>\"'&\u{0}");
    let mut last = None;
    for (index, name) in names.iter().enumerate() {
        let fields = vec![(*name).to_owned(), "n".to_owned(), "a b".to_owned(), "n".to_owned()];
        let kind = match index % 4 {
            0 => NodeKind::Function,
            1 => NodeKind::Struct { fields },
            2 => NodeKind::Case,
            _ => NodeKind::Variable,
        };
        let next = graph.add_node(raftlens_graph::FlowNode {
            identity: (*name).to_owned(),
            title: (*name).to_owned(),
            kind,
            owner: vec![(*name).to_owned(), "in".to_owned()],
            file: Some(format!("javascript:{name}")),
            line: Some(1),
            ..Default::default()
        });
        if let Some(last) = last {
            let mut edge = raftlens_graph::FlowEdge::new(EdgeKind::Call);
            edge.via = Some((*name).to_owned());
            edge.to_port = Some((*name).to_owned());
            edge.record(5);
            graph.add_edge(last, next, edge);
        }
        last = Some(next);
    }
    check("hostile", &graph);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn many_generated_graphs_long_test() {
    for seed in 0..100 {
        check(&format!("seed {seed}"), &generated(seed, 4 + seed as usize % 28));
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn two_hundred_nodes_long_test() {
    check("200 boxes", &generated(7, 200));
}

/// A call flow with clusters, records, cycles and parallel edges, the same for the same seed.
fn generated(seed: u64, nodes: usize) -> FlowGraph {
    let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) + 1;
    let mut below = |limit: usize| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        (state % limit as u64) as usize
    };
    let owners = ["", "A", "A/b", "A/b/c", "D", "D/e", "F"];
    let mut graph = FlowGraph::new(format!("generated {seed}"));
    let ids: Vec<_> = (0..nodes)
        .map(|index| {
            let fields = (0..below(5) + 1).map(|field| format!("field_{field}")).collect();
            let kind = match below(8) {
                0 => NodeKind::Struct { fields },
                1 => NodeKind::Case,
                2 => NodeKind::Variable,
                _ => NodeKind::Function,
            };
            let name = format!("{}_{index}", "function_name".repeat(1 + below(4)));
            add_node(&mut graph, owners[below(owners.len())], &name, kind)
        })
        .collect();
    for index in 0..nodes * 3 / 2 {
        let from = ids[below(nodes)];
        // Mostly forwards, as calls are, with some going back.
        let to = ids[(from.index() + below(7)).saturating_sub(1).min(nodes - 1)];
        let mut edge = raftlens_graph::FlowEdge::new(EdgeKind::Call);
        edge.kind = if below(4) == 0 { EdgeKind::Data } else { EdgeKind::Call };
        edge.to_port = (below(2) == 0).then(|| "field_0".to_owned());
        edge.from_port = (below(2) == 0).then(|| "field_1".to_owned());
        crate::fixtures::measure(&mut edge, index as u64);
        graph.add_edge(from, to, edge);
    }
    graph
}

#[test]
fn inconsistent_graphs_are_rejected() {
    let side = |width: f64| Size { width, height: 10.0 };
    let one = |size: Size| SizedNode { size, ..SizedNode::default() };
    let with_node =
        |element: SizedNode| SizedGraph { nodes: vec![element], ..SizedGraph::default() };
    for width in [f64::NAN, f64::INFINITY, -1.0, 1e9] {
        let error = Embedded.place(&with_node(one(side(width)))).unwrap_err();
        assert!(matches!(error, LayoutError::BadSize { what: "node", index: 0, .. }), "{error}");
    }
    let inside_itself = SizedGraph {
        clusters: vec![SizedCluster { parent: Some(0), ..SizedCluster::default() }],
        ..with_node(one(side(10.0)))
    };
    let no_such_node = SizedGraph {
        edges: vec![SizedEdge { from: 0, to: 9, ..SizedEdge::default() }],
        ..with_node(one(side(10.0)))
    };
    let cluster = |parent| SizedCluster { parent, ..SizedCluster::default() };
    let in_each_other = SizedGraph {
        clusters: vec![cluster(Some(1)), cluster(Some(0))],
        ..with_node(one(side(10.0)))
    };
    let to_no_cluster = EdgeHints { to_cluster: Some(3), ..EdgeHints::default() };
    let no_such_cluster = SizedGraph {
        edges: vec![SizedEdge { hints: to_no_cluster, ..SizedEdge::default() }],
        ..with_node(one(side(10.0)))
    };
    for graph in [inside_itself, in_each_other, no_such_node, no_such_cluster] {
        let error = Embedded.place(&graph).unwrap_err();
        assert!(matches!(error, LayoutError::BadReference { .. }), "{error}");
    }
}

/// Non-finite hints affect nothing but the layout's shape.
#[test]
fn non_finite_hints_are_ignored() {
    for bad in [f64::NAN, f64::INFINITY, f64::NEG_INFINITY, -1.0, 0.0, 1e300] {
        let mut graph = sized(&generated(3, 20));
        graph.hints.aspect = Some(bad);
        graph.hints.box_gap = Some(bad);
        graph.hints.rank_gap = Some(bad);
        graph.hints.previous = vec![Some(Point { x: bad, y: bad }); 30];
        for edge in &mut graph.edges {
            edge.hints.weight = bad;
        }
        let placed = Embedded.place(&graph).unwrap();
        assert_eq!(layout_violations(&graph, &placed), Vec::<String>::new(), "{bad}");
    }
}

/// Returns a valid, well-formed SVG for DOT text, or the message of a typed error.
fn drawn(what: &str, text: &str) -> Result<String, String> {
    let graph = FlowGraph::from_dot(text.as_bytes(), &DotOptions::default())
        .map_err(|error| error.to_string())?;
    let svg = draw(&graph, &DrawOptions::default()).map_err(|error| error.to_string())?;
    let xml = roxmltree::Document::parse(&svg).unwrap_or_else(|error| panic!("{what}: {error}"));
    nothing_executable(what, &xml);
    Ok(svg)
}

#[test]
fn pathological_dot_gives_a_chart_or_a_typed_error() {
    let within = |attributes: &str| format!("digraph {{ {attributes}; a -> b -> c; a -> c }}");
    let at_node = |attributes: &str| within(&format!("a [{attributes}]"));
    let drawable = [
        ("nothing", "digraph {}".to_owned()),
        ("nothing at all", "graph \"\" { }".to_owned()),
        ("cycles", "digraph { a -> b -> c -> a; b -> a; a -> a; a -> a; c -> b -> c }".to_owned()),
        (
            "cluster in itself",
            "digraph { subgraph cluster_a { subgraph cluster_a { x -> y } } }".into(),
        ),
        (
            "clusters in each other",
            "digraph { subgraph cluster_a { a; subgraph cluster_b { b; subgraph cluster_a { c; \
             subgraph cluster_b { a } } } } a -> b -> c -> a }"
                .into(),
        ),
        (
            "cluster as an end",
            "digraph { compound=true; subgraph cluster_a { a } a -> a [lhead=cluster_a]; \
             a -> b [ltail=cluster_none, lhead=cluster_a] }"
                .into(),
        ),
        (
            "one rank for all, twice",
            "digraph { a -> b -> c; { rank=same; a; b; c } { rank=max; a; b } { rank=min; b; c } }"
                .into(),
        ),
        (
            "sizes that are none",
            at_node("width=nan, height=inf, margin=\"nan,-inf\", fontsize=nan"),
        ),
        ("larger than any picture", at_node("width=\"1e300\", height=\"1e300\", fixedsize=true")),
        (
            "sizes below nothing",
            at_node("width=\"-1e300\", height=-0.0, fixedsize=true, fontsize=-8"),
        ),
        ("gaps that are none", within("nodesep=nan; ranksep=\"1e308 equally\"; size=\"nan,nan!\"")),
        (
            "weights that are none",
            "digraph { a -> b [weight=nan, minlen=\"1e99\", penwidth=inf] }".into(),
        ),
        (
            "a long way",
            "digraph { a -> b [minlen=999999999]; b -> a [minlen=-5, weight=-1] }".into(),
        ),
        (
            "links that run",
            at_node("URL=\"javascript:alert(1)\", href=\"data:text/html,<script>\""),
        ),
        ("markup", at_node("label=\"</text><script>alert(1)</script>\", id=\"\\\" onload=\\\"x\"")),
        ("colours", at_node("color=\"red;}</style><script>\", fillcolor=\"url(javascript:x)\"")),
        (
            "no such port",
            "digraph { a:b:c -> d:e:n; a [shape=record, label=\"{{{{|}|\\\\|<b\"] }".into(),
        ),
        ("controls", "digraph { \"\u{1}\u{1b}[0m\u{fffe}\u{202e}\" -> \"\u{85}\u{2028}\" }".into()),
    ];
    for (what, text) in drawable {
        let svg = drawn(what, &text);
        assert!(svg.is_ok(), "{what}: {svg:?}");
    }
    let refused = [
        ("no text", String::new(), "graph"),
        ("prose", "a picture, please".to_owned(), "line 1"),
        ("an end too few", "digraph { a -> ".to_owned(), "line 1"),
        ("no end", format!("digraph {{ {}", "subgraph { ".repeat(100_000)), "line 1"),
    ];
    for (what, text, says) in refused {
        let error = drawn(what, &text).expect_err(what);
        assert!(error.contains(says), "{what}: {error}");
    }
}

/// Runs on a test thread's small stack, which is what most server threads have.
#[test]
#[ignore = "long: a large input"]
fn subgraphs_are_drawn_up_to_the_parser_depth_limit_long_test() {
    let nested = |depth: usize| {
        let open: String =
            (0..depth).map(|at| format!("subgraph cluster_{at} {{ b{at} ")).collect();
        format!("digraph {{ {open} {} b0 -> b{} }}", "}".repeat(depth), depth - 1)
    };
    let svg = drawn("500 groups", &nested(500)).unwrap();
    assert_eq!(svg.matches("class=\"box ").count(), 500);
    let error = drawn("501 groups", &nested(501)).unwrap_err();
    expect!["line 1, column 13791: subgraphs are nested more than 500 deep: flatten them"]
        .assert_eq(&error);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn megabyte_labels_are_truncated_long_test() {
    const MEGABYTE: usize = 1 << 20;
    let words = "word <b>&amp; ".repeat(MEGABYTE / 14);
    let labels = [
        ("letters", format!("\"{}\"", "x".repeat(MEGABYTE))),
        ("words", format!("\"{words}\"")),
        ("ideographs", format!("\"{}\"", "读".repeat(MEGABYTE / 3))),
        ("lines", format!("\"{}\"", "a\\n".repeat(MEGABYTE / 3))),
        ("combining", format!("\"e{}\"", "\u{301}".repeat(MEGABYTE / 2))),
        ("html", format!("<<b>{}</b>>", "x &amp; ".repeat(MEGABYTE / 8))),
        ("html lines", format!("<{}>", "x<br/>".repeat(MEGABYTE / 6))),
        ("fields", format!("\"{}\", shape=record", "f|".repeat(MEGABYTE / 2))),
    ];
    for (what, label) in labels {
        let texts = [
            format!("digraph {{ a [label={label}]; a -> b }}"),
            format!("digraph {{ a -> b [label={label}] }}"),
            format!("digraph {{ subgraph cluster_c {{ graph [label={label}]; a }} a -> b }}"),
        ];
        for text in texts {
            match drawn(what, &text) {
                Ok(svg) => assert!(svg.contains("<svg"), "{what}"),
                Err(error) => {
                    assert!(error.contains("size") || error.contains("line"), "{what}: {error}")
                }
            }
        }
    }
}

/// Nodes without edges, and a chain; a tree of ten calls a node takes three to five times as long.
#[test]
#[ignore = "long: a large input"]
fn a_hundred_thousand_nodes_long_test() {
    const NODES: usize = 100_000;
    type Line = fn(usize) -> String;
    let kinds: [(&str, Line); 2] =
        [("alone", |at| format!("n{at}\n")), ("chain", |at| format!("n{} -> n{at}\n", at - 1))];
    for (what, line) in kinds {
        let body: String = (1..NODES).map(line).collect();
        let svg = drawn(what, &format!("digraph {{ {body} }}")).unwrap();
        let nodes = svg.matches("class=\"box ").count();
        assert!(nodes >= NODES - 1, "{what}: {nodes} boxes");
    }
}

#[test]
#[ignore = "long: a large input"]
fn oversized_graphs_are_rejected_immediately_long_test() {
    use raftlens_layout::internal::{Embedded, Layout as _, LayoutError, SizedGraph, SizedNode};
    let nodes = vec![SizedNode::default(); 250_001];
    let error = Embedded.place(&SizedGraph { nodes, ..SizedGraph::default() }).unwrap_err();
    assert!(matches!(error, LayoutError::TooLarge { boxes: 250_001, arrows: 0 }), "{error}");
}
