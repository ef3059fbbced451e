//! DOT writer: serializes a [`Flowchart`] as a human-readable file that Graphviz accepts.
//!
//! Writes one node, cluster or edge per line, in graph order, so that versions diff cleanly.

mod attributes;
mod authored;
pub(crate) mod escape;
mod names;
pub(crate) mod syntax;

use raftlens_layout::internal::Direction;

use crate::graph::flow_graph::{Cluster, ClusterMembers, EdgeId, FlowEdge, Flowchart, NodeId};
use crate::graph::heat::{Heat, HeatMap};
use crate::graph::style;

pub(crate) use names::node_names;

/// Serializes `graph` as DOT; `source_url` is the template for source links.
pub fn write(graph: &Flowchart, source_url: Option<&str>, heat: Heat) -> String {
    syntax::print(build(graph, source_url, heat))
}

pub(crate) fn build(
    graph: &Flowchart,
    source_url: Option<&str>,
    heat: Heat,
) -> syntax::tree::Graph {
    if let Some(authored) = &graph.authored {
        return authored::build(graph, authored, &node_names(graph));
    }
    let (clusters, node_clusters) = graph.clusters();
    let members = Flowchart::cluster_members(&clusters, &node_clusters);
    let cluster_names = names::cluster_names(&clusters);
    let heat_map = HeatMap::new(graph, heat);
    let writer = DotWriter { graph, source_url, heat_map, names: node_names(graph), cluster_names };
    let mut stmts = vec![
        syntax::graph_defaults(attributes::for_graph(graph)),
        syntax::node_defaults(attributes::node_defaults()),
        syntax::edge_defaults(attributes::edge_defaults()),
    ];
    stmts.extend(writer.statements_in(clusters.len(), &clusters, &members));
    stmts.extend(writer.edges());
    let name = if graph.title.is_empty() { "flow" } else { &graph.title };
    syntax::digraph(name, stmts)
}

/// Writes one graph. All names are generated up front, so that edges and nodes agree on them.
struct DotWriter<'a> {
    graph: &'a Flowchart,
    source_url: Option<&'a str>,
    heat_map: HeatMap,
    names: Vec<String>,
    cluster_names: Vec<String>,
}

impl DotWriter<'_> {
    /// Returns the nodes and clusters directly inside `parent`.
    fn statements_in(
        &self,
        parent: usize,
        clusters: &[Cluster],
        members: &[ClusterMembers],
    ) -> Vec<syntax::tree::Stmt> {
        let mut stmts = Vec::new();
        for id in &members[parent].nodes {
            let name = self.names[id.index()].as_str();
            let attributes =
                attributes::for_node(self.graph, (*id, name), self.source_url, &self.heat_map);
            stmts.push(syntax::node(name, attributes));
        }
        for index in &members[parent].clusters {
            let path = &clusters[*index].path;
            let title =
                attributes::wrapped(self.graph, self.graph.cluster_title_lines(&clusters[*index]));
            let is_group = self.graph.annotations.groups.contains(path);
            let class = if is_group { "owner group" } else { "owner" };
            let mut attributes = attributes::for_cluster(
                &title,
                path,
                is_group || self.graph.is_condition(&clusters[*index]),
            );
            attributes::set(&mut attributes, "class", class);
            let inner = self.statements_in(*index, clusters, members);
            stmts.push(syntax::cluster(&self.cluster_names[*index], attributes, inner));
        }
        stmts
    }

    /// Numbers the calls of each node in a tree of contexts, since Graphviz cannot keep their order across
    /// clusters.
    fn call_numbers(&self) -> Vec<Option<String>> {
        let graph = self.graph;
        let mut calls = vec![Vec::new(); graph.node_count()];
        for (id, from, to, _) in graph.edges() {
            if graph.is_tree()
                && !attributes::is_restorable(graph)
                && graph.collapsed_group(to).is_none()
            {
                calls[from.index()].push(id);
            }
        }

        let mut numbers = vec![None; graph.edge_count()];
        for calls in calls.iter().filter(|calls| calls.len() > 1) {
            for (number, id) in (1_usize..).zip(calls) {
                numbers[id.index()] = Some(number.to_string());
            }
        }
        numbers
    }

    /// Returns all edges. They follow the nodes, because an earlier edge would implicitly declare
    /// its endpoints.
    fn edges(&self) -> Vec<syntax::tree::Stmt> {
        let (shares, is_main) = (style::time_shares(self.graph), self.graph.main_path());
        let numbers = self.call_numbers();
        let edge = |(id, from, to, edge): (EdgeId, NodeId, NodeId, &FlowEdge)| {
            let (tail, head) = (self.graph.node(from), self.graph.node(to));
            let from_port = names::port_name(tail, edge.from_port.as_deref());
            let to_port = names::port_name(head, edge.to_port.as_deref());

            let share = if self.graph.has_edge_widths() { shares[id.index()] } else { 0.0 };
            let mut attributes = attributes::for_edge(self.graph, id, (from, to), share);
            if let Some(step) = self.heat_map.edge_step(id.index()) {
                attributes::set(&mut attributes, "color", self.heat_map.scale[step].1.light);
            }
            if is_main[id.index()] {
                attributes::embolden(&mut attributes, edge.kind);
            }
            if self.graph.emphasis.finding_edges.contains(&id) {
                attributes::accent(&mut attributes);
            }
            if attributes::is_restorable(self.graph) {
                attributes.extend(edge.via.as_deref().map(|via| ("via", escape::quoted(via))));
            }
            let head_label =
                self.graph.head_label(from, to, edge).or(numbers[id.index()].as_deref());
            if numbers[id.index()].is_some() {
                // Otherwise the number lies on the arrowhead.
                attributes.push(("labeldistance", escape::quoted("2.2")));
            }
            attributes.extend(head_label.map(|label| ("headlabel", escape::quoted(label))));
            syntax::edge(
                (&self.names[from.index()], from_port.as_deref()),
                (&self.names[to.index()], to_port.as_deref()),
                attributes,
            )
        };
        let all = Vec::from_iter(self.graph.edges());
        self.edge_order().into_iter().map(|index| edge(all[index])).collect()
    }

    /// Returns the indices of the edges in the order in which they are written.
    ///
    /// `ordering=out` keeps callees in the order of their edges. But from left to right, Graphviz (2.43 and
    /// 14.1) reverses the ranks within a cluster, so successive calls within one are written backwards.
    fn edge_order(&self) -> Vec<usize> {
        let graph = self.graph;
        let mut order = Vec::from_iter(0..graph.edge_count());
        if !graph.is_tree()
            || attributes::is_restorable(graph)
            || graph.direction().unwrap_or_default() != Direction::LeftRight
        {
            return order;
        }

        let clusters = graph.clusters().1;
        let mut calls = vec![Vec::new(); graph.node_count()];
        for (id, from, to, _) in graph.edges() {
            let is_within =
                clusters[from.index()].is_some() && clusters[from.index()] == clusters[to.index()];
            calls[from.index()].push((id.index(), is_within));
        }

        let runs = calls.iter().flat_map(|calls| calls.chunk_by(|one, next| one.1 && next.1));
        for run in runs {
            for ((place, _), (index, _)) in run.iter().zip(run.iter().rev()) {
                order[*place] = *index;
            }
        }
        order
    }
}
