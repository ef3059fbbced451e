//! Round-trips a graph that was read from DOT, preserving node order and all authored attributes.
//!
//! Nodes are written first to keep their order; clusters and rank constraints then refer to them by
//! name. A cluster's attributes follow its contents, which would otherwise inherit them.

use std::collections::HashMap;

use super::escape::{self, raw};
use super::syntax;
use super::syntax::tree::{
    Attribute, Edge, EdgeTy, Graph, GraphAttributes, Id, Node, NodeId, Port, Stmt, Subgraph, Vertex,
};
use crate::graph::authored::{AuthoredGraph, DotAttribute};
use crate::graph::flow_graph::{Cluster, Flowchart};

/// Returns `graph` as DOT; `names` are its node names.
pub(super) fn build(graph: &Flowchart, authored: &AuthoredGraph, names: &[String]) -> Graph {
    let mut stmts = Vec::new();
    for (id, node) in graph.nodes() {
        let list = match &node.authored {
            Some(authored) => attributes(&authored.attributes),
            None => vec![Attribute(name_id("label"), syntax::id(escape::quoted(&node.title)))],
        };
        stmts.push(node_statement(&names[id.index()], list));
    }

    let (clusters, node_clusters) = graph.clusters();
    stmts.extend(
        ClusterTree::new(authored, &clusters, &node_clusters).statements(clusters.len(), names),
    );

    for (_, from, to, edge) in graph.edges() {
        let authored = edge.authored.as_deref();
        let end = |name: &str, port: Option<&String>| {
            Vertex::N(NodeId(name_id(name), port.map(|port| Port(Some(name_id(port)), None))))
        };
        let tail = end(&names[from.index()], authored.and_then(|it| it.from_port.as_ref()));
        let head = end(&names[to.index()], authored.and_then(|it| it.to_port.as_ref()));
        let attributes = authored.map(|it| attributes(&it.attributes)).unwrap_or_default();
        stmts.push(Stmt::Edge(Edge { ty: EdgeTy::Pair(tail, head), attributes }));
    }
    stmts.extend(graph_attributes(&authored.attributes));

    let id = if authored.name.is_empty() { anonymous() } else { name_id(&authored.name) };
    let strict = authored.is_strict;
    if authored.is_undirected {
        Graph::Graph { id, strict, stmts }
    } else {
        Graph::DiGraph { id, strict, stmts }
    }
}

/// The direct members of each cluster; the last entry is the root graph.
struct ClusterTree<'a> {
    authored: &'a AuthoredGraph,
    clusters: &'a [Cluster],
    nodes: Vec<Vec<usize>>,
    children: Vec<Vec<usize>>,
    ranks: Vec<Vec<usize>>,
}

impl<'a> ClusterTree<'a> {
    fn new(
        authored: &'a AuthoredGraph,
        clusters: &'a [Cluster],
        node_clusters: &[Option<usize>],
    ) -> ClusterTree<'a> {
        let top = clusters.len();
        let empty = || vec![Vec::new(); top + 1];
        let mut tree =
            ClusterTree { authored, clusters, nodes: empty(), children: empty(), ranks: empty() };
        for (index, cluster) in node_clusters.iter().enumerate() {
            tree.nodes[cluster.unwrap_or(top)].push(index);
        }
        for (index, cluster) in clusters.iter().enumerate() {
            tree.children[cluster.parent.unwrap_or(top)].push(index);
        }
        let by_path: HashMap<&[String], usize> = clusters
            .iter()
            .enumerate()
            .map(|(at, cluster)| (cluster.path.as_slice(), at))
            .collect();
        for (index, rank) in authored.ranks.iter().enumerate() {
            let owner = by_path.get(rank.owner.as_slice()).copied().unwrap_or(top);
            tree.ranks[owner].push(index);
        }
        tree
    }

    /// Returns the contents of a cluster. Recursion depth is bounded by the parser's nesting limit.
    fn statements(&self, index: usize, names: &[String]) -> Vec<Stmt> {
        let member = |node: usize| node_statement(&names[node], Vec::new());
        let mut all = Vec::new();

        for rank in self.ranks[index].iter().map(|rank| &self.authored.ranks[*rank]) {
            let mut stmts =
                vec![Stmt::Attribute(Attribute(name_id("rank"), syntax::id(raw(&rank.word))))];
            stmts.extend(rank.nodes.iter().map(|id| member(id.index())));
            all.push(Stmt::Subgraph(Subgraph { id: anonymous(), stmts }));
        }

        for inner in self.children[index].iter().copied() {
            let path = &self.clusters[inner].path;
            let mut stmts = Vec::from_iter(self.nodes[inner].iter().copied().map(member));
            stmts.extend(self.statements(inner, names));
            stmts.extend(
                self.authored.clusters.get(path).and_then(|it| graph_attributes(&it.attributes)),
            );
            all.push(Stmt::Subgraph(Subgraph {
                id: name_id(path.last().map_or("", String::as_str)),
                stmts,
            }));
        }
        all
    }
}

fn name_id(name: &str) -> Id {
    syntax::id(escape::id(name))
}

fn anonymous() -> Id {
    Id::Anonymous(String::new())
}

fn node_statement(name: &str, attributes: Vec<Attribute>) -> Stmt {
    Stmt::Node(Node::new(NodeId(name_id(name), None), attributes))
}

fn graph_attributes(list: &[DotAttribute]) -> Option<Stmt> {
    (!list.is_empty()).then(|| Stmt::GAttribute(GraphAttributes::Graph(attributes(list))))
}

fn attributes(list: &[DotAttribute]) -> Vec<Attribute> {
    let attribute = |DotAttribute { name, value, is_html, .. }: &DotAttribute| {
        let value = if *is_html { format!("<{value}>") } else { raw(value) };
        Attribute(syntax::id(raw(name)), syntax::id(value))
    };
    list.iter().map(attribute).collect()
}
