//! Collapses a chart that is no tree, such as a large DOT file, to a number of nodes.
//!
//! It keeps the most important nodes that the entry points lead to. All others become a few groups: one for each
//! of the largest clusters, and one for the rest. Nothing is dropped, since a group lists its members.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use petgraph::Direction::Incoming;
use raftlens_render::internal::{
    CollapsedGroup, DEFAULT_MAX_NODES, FlowEdge, FlowNode, GroupMember, NodeId, units,
};

use crate::FlowGraph;
use crate::call_tree::names::{ExpandError, similar_names};
use crate::call_tree::select::Frontier;

/// The groups may take 1/N of the node limit. The value is a choice.
const GROUP_DIVISOR: usize = 3;
/// The name of the group of the nodes that have no group of their own.
const OTHER_NODES: &str = "other nodes";

/// Options for collapsing a graph.
#[derive(Clone, Debug)]
pub struct CollapseOptions {
    /// Maximum number of nodes, including the groups.
    pub max_nodes: usize,
    /// Maximum number of edges between an entry point and a node that is kept.
    pub max_depth: Option<usize>,
    /// What is kept first: a cluster, or a node with its callees.
    pub expand: Vec<String>,
}

impl Default for CollapseOptions {
    fn default() -> Self {
        CollapseOptions { max_nodes: DEFAULT_MAX_NODES, max_depth: None, expand: Vec::new() }
    }
}

/// The members of each group, by its cluster.
type Groups<'a> = BTreeMap<Option<&'a String>, Vec<NodeId>>;

impl FlowGraph {
    /// Collapses the graph to the limits in `options`. A graph within them is unchanged.
    ///
    /// # Errors
    ///
    /// Fails if a name to expand matches nothing.
    #[doc(hidden)]
    pub fn collapsed(&self, options: &CollapseOptions) -> Result<FlowGraph, ExpandError> {
        let expanded = expanded_nodes(self, &options.expand)?;
        if self.node_count() <= options.max_nodes && options.max_depth.is_none() {
            return Ok(self.clone());
        }

        // Each group takes the place of a node.
        let mut kept = ranked_nodes(self, expanded, options);
        let max_groups = (options.max_nodes / GROUP_DIVISOR).max(1);
        loop {
            let groups = groups(self, &kept, max_groups);
            if kept.len() <= 1 || kept.len() + groups.len() <= options.max_nodes {
                return Ok(with_groups(self, &groups));
            }
            kept.pop();
        }
    }
}

/// Returns the nodes of the named clusters, and the named nodes with their callees.
fn expanded_nodes(graph: &FlowGraph, names: &[String]) -> Result<Vec<NodeId>, ExpandError> {
    let mut expanded = Vec::new();
    for name in names {
        let known = expanded.len();
        for (id, node) in graph.nodes() {
            if node.identity == *name || node.title == *name {
                expanded.push(id);
                expanded.extend(graph.as_petgraph().neighbors(id));
            } else if node.owner.contains(name) {
                expanded.push(id);
            }
        }

        if expanded.len() == known && name != OTHER_NODES {
            let names = graph.nodes().flat_map(|(_, it)| it.owner.iter().chain([&it.identity]));
            let near = similar_names(name, names.map(String::as_str));
            return Err(ExpandError { name: name.clone(), near });
        }
    }

    Ok(expanded)
}

/// Returns the nodes that may be kept, the most important first.
fn ranked_nodes(
    graph: &FlowGraph,
    expanded: Vec<NodeId>,
    options: &CollapseOptions,
) -> Vec<NodeId> {
    let edges = graph.as_petgraph();
    let mut frontier = Frontier::default();
    for id in expanded.into_iter().chain(graph.emphasis.finding_nodes.iter().copied()) {
        frontier.push(true, score(graph, id, 0), (id, 0));
    }

    // A cycle has no entry point, so it begins with its first node.
    let mut is_reached = vec![false; graph.node_count()];
    let mut starts = Vec::from_iter(edges.node_indices());
    starts.sort_by_key(|id| edges.neighbors_directed(*id, Incoming).any(|caller| caller != *id));
    for start in starts {
        if is_reached[start.index()] {
            continue;
        }
        frontier.push(false, score(graph, start, 0), (start, 0));
        let mut open = vec![start];
        while let Some(id) = open.pop() {
            if !std::mem::replace(&mut is_reached[id.index()], true) {
                open.extend(edges.neighbors(id));
            }
        }
    }

    let mut ranked = Vec::new();
    let mut is_ranked = vec![false; graph.node_count()];
    while let Some((_, _, (id, depth))) = frontier.pop() {
        if ranked.len() == options.max_nodes.max(1) {
            break;
        }
        if std::mem::replace(&mut is_ranked[id.index()], true) {
            continue;
        }
        ranked.push(id);
        if options.max_depth.is_none_or(|max| depth < max) {
            for callee in edges.neighbors(id) {
                frontier.push(false, score(graph, callee, depth + 1), (callee, depth + 1));
            }
        }
    }

    ranked
}

/// Rates a node by its time. Without measurements, that is by its edges and its distance from an entry point.
fn score(graph: &FlowGraph, id: NodeId, depth: usize) -> f64 {
    match graph.node(id).latency.sum_ns() {
        0 => graph.as_petgraph().neighbors_undirected(id).count() as f64 / (depth + 1) as f64,
        ns => ns as f64,
    }
}

/// Groups the nodes that are not kept by their outermost clusters, and merges the smallest groups.
fn groups<'a>(graph: &'a FlowGraph, kept: &[NodeId], max_groups: usize) -> Groups<'a> {
    let mut is_kept = vec![false; graph.node_count()];
    kept.iter().for_each(|id| is_kept[id.index()] = true);

    let mut groups = Groups::new();
    for (id, node) in graph.nodes().filter(|(id, _)| !is_kept[id.index()]) {
        groups.entry(node.owner.first()).or_default().push(id);
    }

    if groups.len() > max_groups {
        let mut clusters = Vec::from_iter(groups.keys().flatten().copied());
        clusters.sort_by_key(|cluster| Reverse(groups[&Some(*cluster)].len()));
        for cluster in clusters.split_off(max_groups - 1) {
            let members = groups.remove(&Some(cluster)).unwrap_or_default();
            groups.entry(None).or_default().extend(members);
        }
    }

    groups
}

/// Returns the graph with one node for each group.
fn with_groups(graph: &FlowGraph, groups: &Groups<'_>) -> FlowGraph {
    let mut collapsed = FlowGraph::from(graph.empty_copy());
    let mut kept_ids = vec![Some(NodeId::end()); graph.node_count()];
    groups.values().flatten().for_each(|member| kept_ids[member.index()] = None);
    for (id, node) in graph.nodes() {
        if let Some(new_id) = &mut kept_ids[id.index()] {
            *new_id = collapsed.add_node(node.clone());
            collapsed.merge_node_data(*new_id, graph, id);
        }
    }

    let mut new_ids = Vec::from_iter(kept_ids.iter().map(|id| id.unwrap_or_default()));
    for (cluster, members) in groups {
        let group = add_group(&mut collapsed, graph, *cluster, members);
        members.iter().for_each(|member| new_ids[member.index()] = group);
    }

    // The edges between groups would hide those of the nodes that are kept.
    for (id, from, to, edge) in graph.edges() {
        let (tail, head) = (new_ids[from.index()], new_ids[to.index()]);
        let new_id = match (kept_ids[from.index()], kept_ids[to.index()]) {
            (Some(_), Some(_)) => collapsed.add_parallel_edge(tail, head, edge.clone()),
            (None, None) => continue,
            _ => {
                let (count, latency) = (edge.count, edge.latency.clone());
                collapsed.add_edge(
                    tail,
                    head,
                    FlowEdge { count, latency, ..FlowEdge::new(edge.kind) },
                )
            }
        };
        collapsed.merge_edge_data(new_id, graph, id);
    }

    if groups.len() > 1 {
        collapsed.annotations.legend.push("not drawn: edges between collapsed groups".to_owned());
    }
    collapsed.remap_ranks(&kept_ids);
    collapsed
}

/// Adds the node for some `members` of `graph`.
fn add_group(
    collapsed: &mut FlowGraph,
    graph: &FlowGraph,
    cluster: Option<&String>,
    members: &[NodeId],
) -> NodeId {
    let mut listed = Vec::new();
    for node in members.iter().map(|id| graph.node(*id)) {
        listed.push(GroupMember {
            owner: node.owner.clone(),
            identity: node.identity.clone(),
            calls: node.calls,
            total_ns: u64::try_from(node.latency.sum_ns()).unwrap_or(u64::MAX),
            is_sampled: false,
        });
    }
    listed.sort_by_key(|member| Reverse(member.total_ns));

    let title = format!("{} more", units::count(members.len() as u64));
    let calls = listed.iter().map(|member| member.calls).sum();
    let at = collapsed.add_node(FlowNode {
        identity: format!("{title} (folded)"),
        title,
        owner: Vec::from_iter(cluster.cloned()),
        calls,
        ..FlowNode::default()
    });

    // The time of a member may include that of others, so the longest is the only total that is known.
    let failures = members.iter().map(|id| graph.failures(*id)).sum();
    let name = cluster.map_or(OTHER_NODES, String::as_str).to_owned();
    let total_ns = listed[0].total_ns;
    collapsed.add_failures(at, failures);
    collapsed.add_collapsed_group(CollapsedGroup {
        at,
        name,
        members: listed,
        calls,
        failures,
        total_ns,
    });
    at
}
