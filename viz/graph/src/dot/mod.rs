//! DOT writer: serializes a [`FlowGraph`] as a human-readable file that Graphviz accepts.
//!
//! Writes one node, cluster or edge per line, in graph order, so that versions diff cleanly.

mod attributes;
mod authored;
pub(crate) mod escape;
mod names;
pub(crate) mod parse;
pub(crate) mod preprocess;
pub(crate) mod syntax;

use crate::graph::flow_graph::{Cluster, ClusterMembers, EdgeId, FlowEdge, FlowGraph, NodeId};
use crate::graph::style;

pub(crate) use names::node_names;
pub use parse::{DotError, DotErrorKind};

/// Serializes `graph` as DOT; `source_url` is the template for source links.
pub(crate) fn write(graph: &FlowGraph, source_url: Option<&str>) -> String {
    if let Some(authored) = &graph.authored {
        return authored::write(graph, authored, &node_names(graph));
    }
    let (clusters, node_clusters) = graph.clusters();
    let members = FlowGraph::cluster_members(&clusters, &node_clusters);
    let cluster_names = names::cluster_names(&clusters);
    let writer = Writer { graph, source_url, names: node_names(graph), cluster_names };
    let mut stmts = vec![
        syntax::graph_defaults(attributes::for_graph(graph)),
        syntax::node_defaults(attributes::node_defaults()),
        syntax::edge_defaults(attributes::edge_defaults()),
    ];
    stmts.extend(writer.statements_in(clusters.len(), &clusters, &members));
    stmts.extend(writer.edges());
    let name = if graph.title.is_empty() { "flow" } else { &graph.title };
    syntax::print(name, stmts)
}

/// Writes one graph. All names are generated up front, so that edges and nodes agree on them.
struct Writer<'a> {
    graph: &'a FlowGraph,
    source_url: Option<&'a str>,
    names: Vec<String>,
    cluster_names: Vec<String>,
}

impl Writer<'_> {
    /// Returns the nodes and clusters directly inside `parent`.
    fn statements_in(
        &self,
        parent: usize,
        clusters: &[Cluster],
        members: &[ClusterMembers],
    ) -> Vec<syntax::tree::Stmt> {
        let mut stmts = Vec::new();
        for id in &members[parent].nodes {
            let attributes = attributes::for_node(self.graph, *id, self.source_url);
            stmts.push(syntax::node(&self.names[id.index()], attributes));
        }
        for index in &members[parent].clusters {
            let path = &clusters[*index].path;
            let attributes = attributes::for_cluster(
                &self.graph.cluster_title_lines(&clusters[*index]),
                path,
                self.graph.annotations.groups.contains(path),
            );
            let inner = self.statements_in(*index, clusters, members);
            stmts.push(syntax::cluster(&self.cluster_names[*index], attributes, inner));
        }
        stmts
    }

    /// Returns all edges. They follow the nodes, because an earlier edge would implicitly declare
    /// its endpoints.
    fn edges(&self) -> Vec<syntax::tree::Stmt> {
        let shares = style::time_shares(self.graph);
        let edge = |(id, from, to, edge): (EdgeId, NodeId, NodeId, &FlowEdge)| {
            let (tail, head) = (self.graph.node(from), self.graph.node(to));
            let from_port = names::port_name(tail, edge.from_port.as_deref());
            let to_port = names::port_name(head, edge.to_port.as_deref());
            let mut attributes = attributes::for_edge(edge, (tail, head), shares[id.index()]);
            if self.graph.emphasis.finding_edges.contains(&id) {
                attributes::accent(&mut attributes);
            }
            if self.graph.annotations.call_tree.is_some() {
                attributes.extend(edge.via.as_deref().map(|via| ("via", escape::quoted(via))));
            }
            let head_label = self.graph.head_label(from, to, edge);
            attributes.extend(head_label.map(|label| ("headlabel", escape::quoted(label))));
            syntax::edge(
                (&self.names[from.index()], from_port.as_deref()),
                (&self.names[to.index()], to_port.as_deref()),
                attributes,
            )
        };
        self.graph.edges().map(edge).collect()
    }
}
