//! Builds the collapsed graph: the retained nodes, plus one node per collapsed group.

use std::cmp::Reverse;
use std::collections::HashSet;

use super::select::{GroupKey, Grouping, OTHER_NODES};
use super::{CollapsedGroup, GroupMember};
use crate::graph::flow_graph::{EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind};
use crate::graph::latency::Latency;
use crate::graph::units;

/// A group has one edge only if its time is below 1/N of the longest node's.
const DETACH_DIVISOR: u128 = 50;

/// Builds the graph with each group collapsed to one node.
pub(super) fn build(graph: &FlowGraph, groups: &Grouping) -> FlowGraph {
    let mut collapsed = graph.empty_copy();
    let mut group_nodes: Vec<Option<NodeId>> = vec![None; groups.keys.len()];
    let mut new_ids = Vec::with_capacity(graph.node_count());
    let members = members(graph, groups);
    for ((id, node), group) in graph.nodes().zip(&groups.node_groups) {
        let new_id = match group {
            None => collapsed.add_node(node.clone()),
            // A group takes the position of its first member.
            Some(group) => *group_nodes[*group].get_or_insert_with(|| {
                let mut group_node = group_node(graph, &groups.keys[*group], &members[*group]);
                // Two callers may have the same name.
                while collapsed.find(&group_node.owner, &group_node.identity).is_some() {
                    group_node.identity.push('\'');
                }
                collapsed.add_node(group_node)
            }),
        };
        collapsed.merge_node_data(new_id, graph, id);
        new_ids.push(new_id);
    }
    let totals_ns = totals(graph, groups, &members);
    let is_detached = detached_groups(graph, groups, &totals_ns);
    let hubs = Hubs::new(graph, groups, &is_detached);
    let anchors = anchor_edges(graph, groups);
    let mut omits_edges = vec![false; groups.keys.len()];
    for (id, from, to, edge) in graph.edges() {
        let ends = [from, to].map(|end| groups.node_groups[end.index()]);
        let is_minor = ends[0] != ends[1] && ends.iter().flatten().any(|group| is_detached[*group])
            || hubs.omits_edge(groups, from, to);
        let [from, to] = [from, to].map(|end| new_ids[end.index()]);
        let is_anchor = |group: &usize| {
            anchors[*group]
                .is_some_and(|anchor| anchor.map(|end| new_ids[end.index()]) == [from, to])
        };
        if is_minor && !ends.iter().flatten().any(is_anchor) {
            let is_thinned = |group: &&usize| is_detached[**group] || hubs.is_hub[**group];
            ends.iter().flatten().filter(is_thinned).for_each(|group| omits_edges[*group] = true);
            continue;
        }
        let new_id = match ends {
            [None, None] => collapsed.add_parallel_edge(from, to, edge.clone()),
            [Some(one), Some(other)] if one == other => continue,
            _ => {
                let merged = FlowEdge {
                    count: edge.count,
                    latency: edge.latency.clone(),
                    ..FlowEdge::new(edge.kind)
                };
                collapsed.add_edge(from, to, merged)
            }
        };
        collapsed.merge_edge_data(new_id, graph, id);
    }
    let group_node = group_nodes.iter().zip(&groups.keys).zip(&members).enumerate();
    for (at, ((new_id, key), members)) in group_node {
        let Some(new_id) = *new_id else { continue };
        let total_ns = totals_ns[at];
        let group = CollapsedGroup {
            at: new_id,
            name: group_name(graph, key),
            members: summaries(graph, members),
            calls: members.iter().map(|at| graph.node(*at).calls).sum(),
            failures: members.iter().map(|at| graph.failures(*at)).sum(),
            total_ns,
        };
        let time = (group.calls > 0 && total_ns > 0)
            .then(|| format!("total {}", units::duration(total_ns)));
        let edges = omits_edges[at].then(|| "some edges omitted".to_owned());
        let summaries: Vec<String> = time.into_iter().chain(edges).collect();
        if !summaries.is_empty() {
            collapsed.node_mut(new_id).note = Some(summaries.join(", "));
        }
        collapsed.add_collapsed_group(group);
    }
    let retained_ids = new_ids.iter().zip(&groups.node_groups);
    let retained_ids: Vec<Option<NodeId>> =
        retained_ids.map(|(new_id, group)| group.is_none().then_some(*new_id)).collect();
    collapsed.remap_ranks(&retained_ids);
    collapsed
}

/// Returns, for each group, the ends of the one edge that is always drawn, so that no group floats
/// free: its most frequent call from a retained node, or else its most frequent other edge.
fn anchor_edges(graph: &FlowGraph, groups: &Grouping) -> Vec<Option<[NodeId; 2]>> {
    let mut best = vec![None; groups.keys.len()];
    for (_, from, to, edge) in graph.edges() {
        let [tail, head] = [from, to].map(|end| groups.node_groups[end.index()]);
        for (group, other, is_incoming) in [(head, tail, true), (tail, head, false)] {
            let Some(group) = group.filter(|_| tail != head) else { continue };
            let candidate = ((other.is_none(), is_incoming, edge.count), [from, to]);
            best[group] = best[group].max(Some(candidate));
        }
    }
    best.into_iter().map(|best| best.map(|(_, ends)| ends)).collect()
}

/// Returns the total duration of each group, as seen by callers outside it.
fn totals(graph: &FlowGraph, groups: &Grouping, members: &[Vec<NodeId>]) -> Vec<u64> {
    let all = |group_members: &Vec<NodeId>| -> u128 {
        group_members.iter().map(|at| graph.node(*at).latency.sum_ns()).sum()
    };
    let mut totals: Vec<u128> = members.iter().map(all).collect();
    for (_, from, to, edge) in graph.edges().filter(|edge| edge.3.kind == EdgeKind::Call) {
        let [from, to] = [from, to].map(|end| groups.node_groups[end.index()]);
        // Calls within a group are already included in the caller's time.
        if let Some(group) = from.filter(|_| from == to) {
            totals[group] = totals[group].saturating_sub(edge.latency.sum_ns());
        }
    }
    totals.into_iter().map(|ns| u64::try_from(ns).unwrap_or(u64::MAX)).collect()
}

/// Selects the groups to draw with one edge only: those with negligible time. Small functions
/// that everything calls would otherwise clutter the chart. A group that another node depends on
/// for its connection keeps its edges.
fn detached_groups(graph: &FlowGraph, groups: &Grouping, totals_ns: &[u64]) -> Vec<bool> {
    let longest_ns = graph.nodes().map(|(_, node)| node.latency.sum_ns()).max().unwrap_or(0);
    let mut is_detached: Vec<bool> =
        totals_ns.iter().map(|ns| u128::from(*ns) * DETACH_DIVISOR < longest_ns).collect();
    let group = |at: NodeId| groups.node_groups[at.index()];
    let mut is_connected = vec![false; graph.node_count()];
    let mut is_called = vec![false; graph.node_count()];
    for (_, from, to, _) in graph.edges().filter(|(_, from, to, _)| from != to) {
        if ![from, to].into_iter().filter_map(group).any(|group| is_detached[group]) {
            is_connected[from.index()] = true;
            is_called[to.index()] = true;
        }
    }
    for (_, from, to, _) in graph.edges() {
        match (group(from), group(to)) {
            (None, Some(group)) if !is_connected[from.index()] && !is_called[from.index()] => {
                is_detached[group] = false;
            }
            (Some(group), None) if !is_called[to.index()] => is_detached[group] = false,
            _ => {}
        }
    }
    is_detached
}

/// Hub groups: a multi-service group that is called from everywhere would clutter the chart with
/// uninformative edges. It keeps only the edges without which a node would be isolated.
struct Hubs {
    is_hub: Vec<bool>,
    /// Whether each node has no other connection.
    depends_on_hub: Vec<bool>,
}

/// Maximum number of neighbours for which a group's incoming or outgoing edges stay legible.
const MAX_HUB_NEIGHBOURS: usize = 6;

impl Hubs {
    fn new(graph: &FlowGraph, groups: &Grouping, is_detached: &[bool]) -> Hubs {
        let group =
            |at: NodeId| groups.node_groups[at.index()].filter(|group| !is_detached[*group]);
        let mut ends: Vec<HashSet<(bool, usize)>> = vec![HashSet::new(); groups.keys.len()];
        let endpoint = |at: NodeId| match groups.node_groups[at.index()] {
            Some(group) => (true, group),
            None => (false, at.index()),
        };
        let edges = || graph.edges().map(|(_, from, to, _)| (from, to));
        for (one, other) in edges().flat_map(|(from, to)| [(from, to), (to, from)]) {
            if let Some(group) = group(one).filter(|_| endpoint(one) != endpoint(other)) {
                ends[group].insert(endpoint(other));
            }
        }
        let is_hub: Vec<bool> = groups
            .keys
            .iter()
            .zip(&ends)
            .map(|(key, ends)| *key == GroupKey::OtherServices && ends.len() > MAX_HUB_NEIGHBOURS)
            .collect();
        let is_hub_or_detached = |at: NodeId| {
            groups.node_groups[at.index()].is_some_and(|group| is_hub[group] || is_detached[group])
        };
        let mut depends_on_hub = vec![true; graph.node_count()];
        for (from, to) in edges().filter(|(from, to)| endpoint(*from) != endpoint(*to)) {
            if !is_hub_or_detached(from) && !is_hub_or_detached(to) {
                (depends_on_hub[from.index()], depends_on_hub[to.index()]) = (false, false);
            }
        }
        // A group has no other connection only if none of its nodes has one.
        let mut is_connected = vec![false; groups.keys.len()];
        for (group, depends_on_hub) in groups.node_groups.iter().zip(&depends_on_hub) {
            if let Some(group) = group {
                is_connected[*group] |= !depends_on_hub;
            }
        }
        for (group, depends_on_hub) in groups.node_groups.iter().zip(&mut depends_on_hub) {
            *depends_on_hub &= !group.is_some_and(|group| is_connected[group]);
        }
        Hubs { is_hub, depends_on_hub }
    }

    fn omits_edge(&self, groups: &Grouping, from: NodeId, to: NodeId) -> bool {
        let is_hub =
            |at: NodeId| groups.node_groups[at.index()].is_some_and(|group| self.is_hub[group]);
        match (is_hub(from), is_hub(to)) {
            (false, false) => false,
            (true, true) => groups.node_groups[from.index()] != groups.node_groups[to.index()],
            (true, false) => !self.depends_on_hub[to.index()],
            (false, true) => !self.depends_on_hub[from.index()],
        }
    }
}

/// Returns the members of each group, by descending time.
fn members(graph: &FlowGraph, groups: &Grouping) -> Vec<Vec<NodeId>> {
    let mut members = vec![Vec::new(); groups.keys.len()];
    for ((id, _), group) in graph.nodes().zip(&groups.node_groups) {
        if let Some(group) = group {
            members[*group].push(id);
        }
    }
    for group_members in &mut members {
        group_members.sort_by_key(|id| (Reverse(graph.node(*id).latency.sum_ns()), id.index()));
    }
    members
}

fn summaries(graph: &FlowGraph, members: &[NodeId]) -> Vec<GroupMember> {
    let member = |id: &NodeId| {
        let node = graph.node(*id);
        GroupMember {
            is_sampled: false,
            owner: node.owner.clone(),
            identity: node.identity.clone(),
            calls: node.calls,
            total_ns: u64::try_from(node.latency.sum_ns()).unwrap_or(u64::MAX),
        }
    };
    members.iter().map(member).collect()
}

/// Returns the name used to expand a group.
fn group_name(graph: &FlowGraph, key: &GroupKey) -> String {
    match key {
        GroupKey::Service(service) => service.clone().unwrap_or_default(),
        GroupKey::Descendants(caller) => graph.node(NodeId::new(*caller)).identity.clone(),
        GroupKey::OtherServices => OTHER_NODES.to_owned(),
    }
}

fn group_node(graph: &FlowGraph, key: &GroupKey, members: &[NodeId]) -> FlowNode {
    let count = units::count(members.len() as u64);
    let (title, owner) = match key {
        GroupKey::Service(service) => (format!("{count} more"), service.iter().cloned().collect()),
        GroupKey::Descendants(caller) => {
            let caller = graph.node(NodeId::new(*caller));
            (format!("{count} more below {}", caller.title), first_owner(caller))
        }
        GroupKey::OtherServices => {
            let mut services: Vec<_> =
                members.iter().filter_map(|id| graph.node(*id).owner.first()).collect();
            services.sort();
            services.dedup();
            let title = match services.len() {
                // Nodes of a DOT file may be in no cluster.
                0 => format!("{count} more"),
                1 => format!("{count} more of {}", services[0]),
                many => format!("{count} more of {} services", units::count(many as u64)),
            };
            (title, Vec::new())
        }
    };
    let mut latency = Latency::new();
    members.iter().for_each(|id| latency.merge(&graph.node(*id).latency));
    FlowNode {
        identity: format!("{title} (folded)"),
        title,
        kind: NodeKind::Function,
        owner,
        calls: members.iter().map(|id| graph.node(*id).calls).sum(),
        latency,
        ..FlowNode::default()
    }
}

fn first_owner(node: &FlowNode) -> Vec<String> {
    node.owner.iter().take(1).cloned().collect()
}
