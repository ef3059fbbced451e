//! Tests of merging: the presence of each node and edge in each view, and the merged drawing.

use std::collections::BTreeMap;
use std::fs;

use super::*;
use crate::graph::flow_graph::EdgeKind;

const CHART: &str = r#"digraph c {
    subgraph "cluster_Peer" { label="Peer";
        a [id="Peer::propose", label="propose", class="function"];
        b [id="Peer::inspect", label="inspect", class="function"];
        c [id="Peer::read_local", label="read_local", class="function"];
        d [id="Peer::old_name", label="old_name", class="function"];
        e [id="Policy::Local", label="Policy::Local", class="case"];
        f [id="Raft::in_lease", label="in_lease", class="function external"];
        g [id="Peer::bound", label="bound", class="variable"];
    }
    a -> b [class="call"];
    a -> c [class="call"];
    a -> d [class="call"];
    b -> e [class="data"];
    b -> f [class="call"];
    b -> g [class="data"];
}"#;

const SOURCE: &str = "
pub struct Peer { bound: u64 }
pub enum Policy { Local, Index }
impl Peer {
    pub fn propose(&self) { if let Policy::Local = self.inspect() { self.read_local(); } }
    fn inspect(&self) -> Policy { if self.in_lease() { Policy::Local } else { Policy::Index } }
    fn read_local(&self) { self.inspect(); }
}
";

fn run() -> FlowGraph {
    let mut run = FlowGraph::new("run");
    let mut add = |identity: &str, calls: u64| {
        run.add_node(FlowNode { identity: identity.to_owned(), calls, ..FlowNode::default() })
    };
    let (a, b) = (add("Peer::propose", 3), add("Peer::inspect", 3));
    let (e, x) = (add("Policy::Index", 3), add("Peer::elsewhere", 9));
    let c = add("Peer::read_local", 1);
    for (from, to, count) in [(a, b, 3), (b, e, 3), (a, x, 9), (b, c, 1)] {
        run.add_edge(from, to, FlowEdge { count, ..FlowEdge::new(EdgeKind::Call) });
    }
    run
}

fn source() -> SourceGraph {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("lib.rs"), SOURCE).unwrap();
    SourceGraph::read(&[dir.path().to_owned()]).unwrap()
}

fn drawn(graph: &FlowGraph) -> BTreeMap<String, Provenance> {
    let nodes = graph.nodes().map(|(_, item)| (item.identity.clone(), item.provenance));
    let edges = graph.edges().map(|(_, from, to, item)| {
        let [from, to] = [from, to].map(|id| graph.node(id).title.as_str());
        (format!("{from} -> {to}"), item.provenance)
    });
    nodes.chain(edges).collect()
}

#[test]
fn each_element_records_which_views_contain_it() {
    let chart = Chart::parse(CHART).unwrap();
    let (source, run) = (source(), run());
    let documented = std::slice::from_ref(&chart);
    let views = Views { documented, source: Some(&source), run: Some(&run) };
    let graph = merge("three views", &views);
    use Provenance::{CodeOnly, Gone, Undocumented, Unsaid};
    let expected = [
        ("Peer::bound", Unsaid),
        ("Peer::inspect", Unsaid),
        ("Peer::old_name", Gone),
        ("Peer::propose", Unsaid),
        ("Peer::read_local", Unsaid),
        ("Policy::Local", Unsaid),
        ("Raft::in_lease", Unsaid),
        ("inspect -> Policy::Local", Unsaid),
        ("inspect -> bound", Unsaid),
        ("inspect -> in_lease", Unsaid),
        ("inspect -> read_local", Undocumented),
        ("propose -> inspect", Unsaid),
        ("propose -> old_name", Gone),
        ("propose -> read_local", Unsaid),
        ("read_local -> inspect", CodeOnly),
    ];
    let expected: BTreeMap<String, Provenance> =
        expected.into_iter().map(|(name, item)| (name.to_owned(), item)).collect();
    assert_eq!(drawn(&graph), expected);
    let propose = graph.find_identity("Peer::propose").unwrap();
    assert_eq!(graph.node(propose).calls, 3);
    let counts: u64 = graph.edges().map(|(.., edge)| edge.count).sum();
    assert_eq!(counts, 4, "what no chart shows is left out");
}

#[test]
fn omitted_views_mark_nothing_as_absent() {
    let chart = Chart::parse(CHART).unwrap();
    let documented = std::slice::from_ref(&chart);
    let alone = merge("", &Views { documented, source: None, run: None });
    assert!(drawn(&alone).values().all(|provenance| *provenance == Provenance::Unsaid));
    let source = source();
    let graph = merge("", &Views { documented, source: Some(&source), run: None });
    let authored: Vec<_> =
        drawn(&graph).into_iter().filter(|(_, item)| *item != Provenance::Unsaid).collect();
    assert_eq!(
        authored,
        [
            ("Peer::old_name".to_owned(), Provenance::Gone),
            ("propose -> old_name".to_owned(), Provenance::Gone),
            ("read_local -> inspect".to_owned(), Provenance::CodeOnly),
        ]
    );
}

#[test]
fn charts_with_shared_nodes_are_merged() {
    let one = Chart::parse(CHART).unwrap();
    let two = Chart::parse(
        r#"digraph d { a [id="Peer::read_local"]; b [id="Peer::inspect"]; a -> b [class="call"]; }"#,
    )
    .unwrap();
    let source = source();
    let views = Views { documented: &[one, two], source: Some(&source), run: None };
    let graph = merge("", &views);
    assert_eq!((graph.node_count(), graph.edge_count()), (7, 7));
    assert_eq!(drawn(&graph)["read_local -> inspect"], Provenance::Unsaid);
}
