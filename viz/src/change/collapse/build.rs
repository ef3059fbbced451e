//! Builds the collapsed graph: the retained nodes, plus one node per collapsed group.

use std::cmp::Reverse;
use std::collections::HashSet;

use raftlens_tracer::sorting::Order as _;

use super::choose::{Groups, Named, OTHER_SERVICES};
use super::{CollapsedGroup, GroupMember};
use crate::graph::flow_graph::{EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind};
use crate::graph::latency::Latency;
use crate::graph::units;

/// A group is detached if its time is below 1/N of the longest node's.
const ASIDE_PARTS: u128 = 50;

/// Builds the graph with each group collapsed to one node.
pub(super) fn build(graph: &FlowGraph, groups: &Groups) -> FlowGraph {
    let mut folded = graph.without_parts();
    let mut folds: Vec<Option<NodeId>> = vec![None; groups.folds.len()];
    let mut places = Vec::with_capacity(graph.node_count());
    let members = members(graph, groups);
    for ((id, flow_box), fold) in graph.nodes().zip(&groups.of_box) {
        let place = match fold {
            None => folded.add_node(flow_box.clone()),
            // A group takes the position of its first member.
            Some(fold) => *folds[*fold].get_or_insert_with(|| {
                let mut made = fold_box(graph, &groups.folds[*fold], &members[*fold]);
                // Two callers may have the same name.
                while folded.find(&made.owner, &made.identity).is_some() {
                    made.identity.push('\'');
                }
                folded.add_node(made)
            }),
        };
        folded.add_failures(place, graph.failures(id));
        folded.timings.merge_box(place, &graph.timings, id);
        places.push(place);
    }
    let totals_ns = totals(graph, groups, &members);
    let is_aside = aside(graph, groups, &totals_ns);
    let hubs = Hubs::new(graph, groups, &is_aside);
    for (id, from, to, arrow) in graph.edges() {
        let ends = [from, to].map(|end| groups.of_box[end.index()]);
        if ends[0] != ends[1] && ends.iter().flatten().any(|fold| is_aside[*fold]) {
            continue;
        }
        if hubs.leaves_out(groups, from, to) {
            continue;
        }
        let [from, to] = [from, to].map(|end| places[end.index()]);
        let place = match ends {
            [None, None] => folded.add_parallel_edge(from, to, arrow.clone()),
            [Some(one), Some(other)] if one == other => continue,
            _ => {
                let merged = FlowEdge {
                    count: arrow.count,
                    latency: arrow.latency.clone(),
                    ..FlowEdge::new(arrow.kind)
                };
                folded.add_edge(from, to, merged)
            }
        };
        folded.add_edge_failures(place, graph.edge_failures(id));
        folded.timings.merge_arrow(place, &graph.timings, id);
    }
    let made = folds.iter().zip(&groups.folds).zip(&members).enumerate();
    for (at, ((place, named), members)) in made {
        let Some(place) = *place else { continue };
        let total_ns = totals_ns[at];
        let fold = CollapsedGroup {
            at: place,
            name: name_of(graph, named),
            members: summaries(graph, members),
            calls: members.iter().map(|at| graph.node(*at).calls).sum(),
            failures: members.iter().map(|at| graph.failures(*at)).sum(),
            total_ns,
        };
        let time = (fold.calls > 0 && total_ns > 0)
            .then(|| format!("{} together", units::duration(total_ns)));
        let is_left_out = is_aside[at] || hubs.is_knot[at];
        let arrows = is_left_out.then(|| "arrows left out".to_owned());
        let summaries: Vec<String> = time.into_iter().chain(arrows).collect();
        if !summaries.is_empty() {
            folded.flow_box_mut(place).note = Some(summaries.join(", "));
        }
        folded.add_fold(fold);
    }
    let stay = places.iter().zip(&groups.of_box);
    let stay: Vec<Option<NodeId>> =
        stay.map(|(place, fold)| fold.is_none().then_some(*place)).collect();
    folded.keep_ranks(&stay);
    folded
}

/// Returns the total duration of each group, as seen by callers outside it.
fn totals(graph: &FlowGraph, groups: &Groups, members: &[Vec<NodeId>]) -> Vec<u64> {
    let all = |of_fold: &Vec<NodeId>| -> u128 {
        of_fold.iter().map(|at| graph.node(*at).latency.sum_ns()).sum()
    };
    let mut totals: Vec<u128> = members.iter().map(all).collect();
    for (_, from, to, arrow) in graph.edges().filter(|edge| edge.3.kind == EdgeKind::Call) {
        let [from, to] = [from, to].map(|end| groups.of_box[end.index()]);
        // Calls within a group are already included in the caller's time.
        if let Some(fold) = from.filter(|_| from == to) {
            totals[fold] = totals[fold].saturating_sub(arrow.latency.sum_ns());
        }
    }
    totals.into_iter().map(|ns| u64::try_from(ns).unwrap_or(u64::MAX)).collect()
}

/// Selects the groups to draw detached, without edges: those with negligible time. Small functions
/// that everything calls would otherwise clutter the chart. A group that another node depends on
/// for its connection keeps its edges.
fn aside(graph: &FlowGraph, groups: &Groups, totals_ns: &[u64]) -> Vec<bool> {
    let longest_ns = graph.nodes().map(|(_, it)| it.latency.sum_ns()).max().unwrap_or(0);
    let mut is_aside: Vec<bool> =
        totals_ns.iter().map(|ns| u128::from(*ns) * ASIDE_PARTS < longest_ns).collect();
    let fold = |at: NodeId| groups.of_box[at.index()];
    let mut is_connected = vec![false; graph.node_count()];
    let mut is_called = vec![false; graph.node_count()];
    for (_, from, to, _) in graph.edges().filter(|(_, from, to, _)| from != to) {
        if ![from, to].into_iter().filter_map(fold).any(|group| is_aside[group]) {
            is_connected[from.index()] = true;
            is_called[to.index()] = true;
        }
    }
    for (_, from, to, _) in graph.edges() {
        match (fold(from), fold(to)) {
            (None, Some(fold)) if !is_connected[from.index()] && !is_called[from.index()] => {
                is_aside[fold] = false;
            }
            (Some(fold), None) if !is_called[to.index()] => is_aside[fold] = false,
            _ => {}
        }
    }
    is_aside
}

/// Hub groups: a multi-service group that is called from everywhere would clutter the chart with
/// uninformative edges. It keeps only the edges without which a node would be isolated.
struct Hubs {
    is_knot: Vec<bool>,
    /// Whether each node has no other connection.
    hangs_on: Vec<bool>,
}

/// Maximum number of neighbours for which a group's incoming or outgoing edges stay legible.
const MAX_HUB_NEIGHBOURS: usize = 6;

impl Hubs {
    fn new(graph: &FlowGraph, groups: &Groups, is_aside: &[bool]) -> Hubs {
        let fold = |at: NodeId| groups.of_box[at.index()].filter(|fold| !is_aside[*fold]);
        let mut ends: Vec<HashSet<(bool, usize)>> = vec![HashSet::new(); groups.folds.len()];
        let place = |at: NodeId| match groups.of_box[at.index()] {
            Some(fold) => (true, fold),
            None => (false, at.index()),
        };
        let arrows = || graph.edges().map(|(_, from, to, _)| (from, to));
        for (one, other) in arrows().flat_map(|(from, to)| [(from, to), (to, from)]) {
            if let Some(fold) = fold(one).filter(|_| place(one) != place(other)) {
                ends[fold].insert(place(other));
            }
        }
        let is_knot: Vec<bool> = groups
            .folds
            .iter()
            .zip(&ends)
            .map(|(named, ends)| *named == Named::OtherServices && ends.len() > MAX_HUB_NEIGHBOURS)
            .collect();
        let is_tied = |at: NodeId| {
            groups.of_box[at.index()].is_some_and(|group| is_knot[group] || is_aside[group])
        };
        let mut hangs_on = vec![true; graph.node_count()];
        for (from, to) in arrows().filter(|(from, to)| place(*from) != place(*to)) {
            if !is_tied(from) && !is_tied(to) {
                (hangs_on[from.index()], hangs_on[to.index()]) = (false, false);
            }
        }
        // A group has no other connection only if none of its nodes has one.
        let mut is_connected = vec![false; groups.folds.len()];
        for (fold, hangs_on) in groups.of_box.iter().zip(&hangs_on) {
            if let Some(fold) = fold {
                is_connected[*fold] |= !hangs_on;
            }
        }
        for (fold, hangs_on) in groups.of_box.iter().zip(&mut hangs_on) {
            *hangs_on &= !fold.is_some_and(|fold| is_connected[fold]);
        }
        Hubs { is_knot, hangs_on }
    }

    fn leaves_out(&self, groups: &Groups, from: NodeId, to: NodeId) -> bool {
        let is_knot = |at: NodeId| groups.of_box[at.index()].is_some_and(|fold| self.is_knot[fold]);
        match (is_knot(from), is_knot(to)) {
            (false, false) => false,
            (true, true) => groups.of_box[from.index()] != groups.of_box[to.index()],
            (true, false) => !self.hangs_on[to.index()],
            (false, true) => !self.hangs_on[from.index()],
        }
    }
}

/// Returns the members of each group, by descending time.
fn members(graph: &FlowGraph, groups: &Groups) -> Vec<Vec<NodeId>> {
    let mut members = vec![Vec::new(); groups.folds.len()];
    for ((id, _), fold) in graph.nodes().zip(&groups.of_box) {
        if let Some(fold) = fold {
            members[*fold].push(id);
        }
    }
    for of_fold in &mut members {
        of_fold.order_by_key(|id| (Reverse(graph.node(*id).latency.sum_ns()), id.index()));
    }
    members
}

fn summaries(graph: &FlowGraph, members: &[NodeId]) -> Vec<GroupMember> {
    let member = |id: &NodeId| {
        let flow_box = graph.node(*id);
        GroupMember {
            owner: flow_box.owner.clone(),
            identity: flow_box.identity.clone(),
            calls: flow_box.calls,
            total_ns: u64::try_from(flow_box.latency.sum_ns()).unwrap_or(u64::MAX),
        }
    };
    members.iter().map(member).collect()
}

/// Returns the name used to expand a group.
fn name_of(graph: &FlowGraph, named: &Named) -> String {
    match named {
        Named::Service(service) => service.clone().unwrap_or_default(),
        Named::Below(caller) => graph.node(NodeId::new(*caller)).identity.clone(),
        Named::OtherServices => OTHER_SERVICES.to_owned(),
    }
}

fn fold_box(graph: &FlowGraph, named: &Named, members: &[NodeId]) -> FlowNode {
    let count = units::count(members.len() as u64);
    let (title, owner) = match named {
        Named::Service(service) => (format!("{count} more"), service.iter().cloned().collect()),
        Named::Below(caller) => {
            let caller = graph.node(NodeId::new(*caller));
            (format!("{count} more below {}", caller.title), first_owner(caller))
        }
        Named::OtherServices => {
            let mut services: Vec<_> =
                members.iter().filter_map(|id| graph.node(*id).owner.first()).collect();
            services.order();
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

fn first_owner(flow_box: &FlowNode) -> Vec<String> {
    flow_box.owner.iter().take(1).cloned().collect()
}
