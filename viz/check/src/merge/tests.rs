//! Tests of merging charts that were checked against a source.

use std::collections::BTreeMap;
use std::fs;

use raftlens_callgraph::SourceModel;
use raftlens_import::internal::from_dot::DotOptions;
use raftlens_render::internal::Provenance;

use super::*;
use crate::check::CheckOptions;
use crate::evidence::Evidence;
use crate::read::ChartFile;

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

/// Checks some DOT charts against `SOURCE`, and merges them.
fn merged(charts: &[&str]) -> FlowGraph {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("lib.rs"), SOURCE).unwrap();
    let source = SourceModel::read(&[directory.path().to_owned()]).unwrap();
    let evidence = Evidence::new(Some(&source), None);

    let read = |text: &&str| ChartFile::read(text, &DotOptions::default()).unwrap().charts;
    let charts = Vec::from_iter(charts.iter().flat_map(read));
    let findings =
        Vec::from_iter(charts.iter().map(|chart| chart.check(&evidence, CheckOptions::default())));
    merge_checked("", &charts, &findings)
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
fn only_what_the_source_contradicts_or_adds_is_marked() {
    let graph = merged(&[CHART]);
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
    let other = r#"digraph d { a [id="Peer::read_local"]; b [id="Peer::inspect"]; a -> b [class="call"]; }"#;
    let graph = merged(&[CHART, other]);
    assert_eq!((graph.node_count(), graph.edge_count()), (7, 7));
    assert_eq!(drawn(&graph)["read_local -> inspect"], Provenance::Unsaid);
}
