//! Selects the nodes to retain and groups the others for collapsing.

use std::cmp::Reverse;

use foldhash::{HashMap, HashSet};

use super::CollapseOptions;
use crate::graph::flow_graph::FlowGraph;

/// Groups may use 1/N of the node limit.
const GROUP_DIVISOR: usize = 3;
/// Expanded nodes may use 3/N of the node limit.
const EXPANDED_DIVISOR: usize = 4;
/// A service with more than 3/N of the collapsed nodes is split by caller.
const SPLIT_DIVISOR: usize = 4;
/// Legible edges per allowed node, in halves: the edge limit is N/2 times the node limit.
const EDGES_PER_TWO_NODES: usize = 3;
/// Weight of a node that has all failures, as a fraction of total time.
const FAILURE_WEIGHT: f64 = 0.25;

/// Minimum fraction of total time for a group of its own.
const MIN_GROUP_WEIGHT: f64 = 0.02;

/// Maximum number of nodes that stay on the path to a finding: as many ranks as fit a screen.
const MAX_PINNED_PATH: usize = 8;

/// Name of the catch-all group for the nodes without a group of their own.
pub(super) const OTHER_NODES: &str = "other nodes";

/// Returns whether `name` is the current or the earlier name of the catch-all group.
fn names_other_nodes(name: &str) -> bool {
    name == OTHER_NODES || name == "other services"
}

/// The assignment of nodes to groups.
pub(super) struct Grouping {
    /// The group of each node; `None` if it is retained.
    pub(super) node_groups: Vec<Option<usize>>,
    pub(super) keys: Vec<GroupKey>,
}

/// The key of a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum GroupKey {
    /// One top-level cluster, or the nodes in no cluster.
    Service(Option<String>),
    /// The descendants of the retained node with this index.
    Descendants(usize),
    /// Several services, or several parts of one.
    OtherServices,
}

/// Returns the nodes expanded by name, or the first name that matches nothing as the error.
pub(super) fn expanded_nodes<'a>(
    graph: &FlowGraph,
    names: &'a [String],
) -> Result<Vec<bool>, &'a str> {
    let mut is_expanded = vec![false; graph.node_count()];
    for name in names {
        let mut is_found = names_other_nodes(name);
        let owned = graph.nodes().filter(|(_, node)| node.owner.iter().any(|owner| owner == name));
        for (id, _) in owned {
            (is_expanded[id.index()], is_found) = (true, true);
        }
        let matching: HashSet<usize> = graph
            .nodes()
            .filter(|(_, node)| node.identity == *name || node.title == *name)
            .map(|(id, _)| id.index())
            .collect();
        for (_, from, to, _) in graph.edges() {
            if matching.contains(&from.index()) {
                is_expanded[to.index()] = true;
            }
        }
        for id in &matching {
            (is_expanded[*id], is_found) = (true, true);
        }
        if !is_found {
            return Err(name);
        }
    }
    Ok(is_expanded)
}

/// Selects the nodes to retain, so that nodes plus groups stay within the limit.
pub(super) fn groups(
    graph: &FlowGraph,
    options: &CollapseOptions,
    is_expanded: &[bool],
) -> Grouping {
    let depths = depths(graph);
    let weights = weights(graph, &depths);
    let is_deep = |at: usize| options.depth_max.is_some_and(|max| depths[at] > max);
    let is_pinned = pinned_nodes(graph);
    let mut order: Vec<usize> = (0..graph.node_count()).collect();
    // Expanded nodes come first, but leave space for their context.
    order.sort_by(|a, b| {
        let key = |at: usize| (is_expanded[at], !is_deep(at));
        key(*b).cmp(&key(*a)).then(weights[*b].total_cmp(&weights[*a])).then(a.cmp(b))
    });
    let max_nodes = options.boxes_max.max(3);
    let expanded_count = is_expanded.iter().filter(|is_selected| **is_selected).count();
    let max_expanded = max_nodes * (EXPANDED_DIVISOR - 1) / EXPANDED_DIVISOR;
    if expanded_count > max_expanded {
        order[max_expanded..].sort_by(|a, b| {
            is_deep(*a).cmp(&is_deep(*b)).then(weights[*b].total_cmp(&weights[*a])).then(a.cmp(b))
        });
    }
    // The sort is stable, so it keeps the order of the others.
    let must_stay = |at: &usize| is_pinned[*at] && !is_deep(*at);
    order.sort_by_key(|at| !must_stay(at));
    let min_kept = order.iter().filter(|at| must_stay(at)).count().max(1);
    let shallow = order.iter().filter(|at| is_expanded[**at] || !is_deep(**at)).count();
    let expands_others = options.open.iter().any(|name| names_other_nodes(name));
    let services = Services::new(graph);
    let mut kept = max_nodes.min(shallow).max(min_kept);
    let mut max_groups =
        if expands_others { max_nodes - 1 } else { (max_nodes / GROUP_DIVISOR).max(1) };
    loop {
        let mut is_retained = vec![false; graph.node_count()];
        order.iter().take(kept).for_each(|at| is_retained[*at] = true);
        let mut groups = group_collapsed(graph, &services, &is_retained, &weights, max_groups);
        // A group of one node would only hide its name.
        groups.expand_singletons(|at| !is_deep(at));
        let count = groups.node_count();
        if kept <= min_kept {
            if count > max_nodes && max_groups > 1 && min_kept > 1 {
                max_groups /= 2;
                continue;
            }
            return groups;
        }
        if count > max_nodes {
            kept = kept.saturating_sub(count - max_nodes).max(min_kept);
        } else if groups.edge_count(graph) <= max_nodes * EDGES_PER_TWO_NODES / 2 {
            return groups;
        } else if max_groups > 1 && !expands_others {
            // Groups with many edges between them are clearer when merged.
            max_groups /= 2;
        } else if kept > max_nodes / 4 && expanded_count == 0 {
            kept = (kept - kept.div_ceil(8)).max(min_kept);
        } else {
            return groups;
        }
    }
}

/// Returns whether each node is pinned or among the last nodes of the main path.
fn pinned_nodes(graph: &FlowGraph) -> Vec<bool> {
    let mut is_pinned: Vec<bool> =
        graph.nodes().map(|(id, _)| graph.emphasis.is_pinned(id)).collect();
    let is_main = graph.main_path();
    let main_edges = graph.edges().filter(|(id, ..)| is_main[id.index()]);
    let callers: HashMap<_, _> = main_edges.map(|(_, from, to, _)| (to, from)).collect();
    for target in &graph.emphasis.finding_nodes {
        let path = std::iter::successors(Some(target), |at| callers.get(*at));
        path.take(MAX_PINNED_PATH).for_each(|id| is_pinned[id.index()] = true);
    }
    is_pinned
}

impl Grouping {
    /// Returns the resulting node count.
    fn node_count(&self) -> usize {
        self.node_groups.iter().filter(|group| group.is_none()).count() + self.keys.len()
    }

    /// Returns the resulting edge count.
    fn edge_count(&self, graph: &FlowGraph) -> usize {
        let endpoint = |at: usize| self.node_groups[at].map_or((true, at), |group| (false, group));
        let ends =
            graph.edges().map(|(_, from, to, _)| (endpoint(from.index()), endpoint(to.index())));
        let drawn = ends.filter(|(from, to)| from != to || from.0);
        drawn.collect::<HashSet<_>>().len()
    }

    fn expand_singletons(&mut self, may_retain: impl Fn(usize) -> bool) {
        let mut sizes = vec![0; self.keys.len()];
        self.node_groups.iter().flatten().for_each(|group| sizes[*group] += 1);
        let mut new_ids = vec![None; self.keys.len()];
        let mut keys = Vec::new();
        for (at, group) in self.node_groups.iter_mut().enumerate() {
            let Some(old) = *group else { continue };
            if sizes[old] == 1 && may_retain(at) {
                *group = None;
                continue;
            }
            *group = Some(*new_ids[old].get_or_insert_with(|| {
                keys.push(self.keys[old].clone());
                keys.len() - 1
            }));
        }
        self.keys = keys;
    }
}

/// The top-level clusters of a graph by number, since groups are formed many times.
struct Services<'a> {
    names: Vec<Option<&'a String>>,
    of_nodes: Vec<usize>,
}

impl<'a> Services<'a> {
    fn new(graph: &'a FlowGraph) -> Self {
        let (mut names, mut numbers) = (Vec::new(), HashMap::default());
        let number = |name| {
            *numbers.entry(name).or_insert_with(|| {
                names.push(name);
                names.len() - 1
            })
        };
        let of_nodes = graph.nodes().map(|(_, node)| node.owner.first()).map(number).collect();
        Services { names, of_nodes }
    }

    /// Returns the candidate group of each collapsed node: its service or, numbered after the
    /// services, its caller. A service is split by caller if it has nearly all collapsed nodes.
    fn candidates(&self, graph: &FlowGraph, is_retained: &[bool]) -> Vec<Option<usize>> {
        let nodes = self.of_nodes.iter().zip(is_retained);
        let mut candidates: Vec<_> =
            nodes.map(|(service, is_retained)| (!is_retained).then_some(*service)).collect();

        let mut sizes = vec![0; self.names.len()];
        candidates.iter().flatten().for_each(|service| sizes[*service] += 1);
        let total: usize = sizes.iter().sum();
        let Some(split) =
            sizes.iter().position(|size| size * SPLIT_DIVISOR > total * (SPLIT_DIVISOR - 1))
        else {
            return candidates;
        };

        for (candidate, caller) in candidates.iter_mut().zip(nearest_retained(graph, is_retained)) {
            if let Some(caller) = caller.filter(|_| *candidate == Some(split)) {
                *candidate = Some(self.names.len() + caller);
            }
        }
        candidates
    }

    fn key(&self, candidate: usize) -> GroupKey {
        match self.names.get(candidate) {
            Some(name) => GroupKey::Service(name.cloned()),
            None => GroupKey::Descendants(candidate - self.names.len()),
        }
    }
}

/// Groups the nodes that are not retained. The lightest groups are merged if there are too many.
fn group_collapsed(
    graph: &FlowGraph,
    services: &Services<'_>,
    is_retained: &[bool],
    weights: &[f64],
    max_groups: usize,
) -> Grouping {
    let candidates = services.candidates(graph, is_retained);
    let mut positions = vec![None; services.names.len() + graph.node_count()];
    let mut heaviest: Vec<(usize, f64)> = Vec::new();
    for (candidate, weight) in candidates.iter().zip(weights) {
        let Some(candidate) = *candidate else { continue };
        let position = *positions[candidate].get_or_insert_with(|| {
            heaviest.push((candidate, 0.0));
            heaviest.len() - 1
        });
        heaviest[position].1 += weight;
    }

    let count = heaviest.len();
    let mut own_count = if count > max_groups { max_groups - 1 } else { count };
    if graph.nodes().any(|(_, node)| node.calls > 0) {
        let is_heavy = |(_, weight): &(usize, f64)| *weight >= MIN_GROUP_WEIGHT;
        // Merging a single group would only hide its name.
        if heaviest.iter().copied().filter(is_heavy).count() + 1 < count {
            heaviest.retain(is_heavy);
            own_count = own_count.min(heaviest.len());
        }
    }
    heaviest.sort_by(|a, b| b.1.total_cmp(&a.1));

    let (mut groups, mut keys) = (vec![own_count; positions.len()], Vec::new());
    for (candidate, _) in &heaviest[..own_count] {
        groups[*candidate] = keys.len();
        keys.push(services.key(*candidate));
    }
    keys.extend((count > own_count).then_some(GroupKey::OtherServices));

    let node_groups = candidates.iter().map(|candidate| candidate.map(|at| groups[at])).collect();
    Grouping { node_groups, keys }
}

/// Returns, for each node, the retained node that reaches it in the fewest edges.
fn nearest_retained(graph: &FlowGraph, is_retained: &[bool]) -> Vec<Option<usize>> {
    let next = successors(graph);
    let mut nearest: Vec<Option<usize>> =
        is_retained.iter().enumerate().map(|(at, is_retained)| is_retained.then_some(at)).collect();
    let mut reached: Vec<usize> = (0..is_retained.len()).filter(|at| is_retained[*at]).collect();
    let mut at = 0;
    while let Some(from) = reached.get(at).copied() {
        at += 1;
        for to in &next[from] {
            if nearest[*to].is_none() {
                nearest[*to] = nearest[from];
                reached.push(*to);
            }
        }
    }
    nearest
}

/// Returns the weight of each node, from its share of total time and of failures.
fn weights(graph: &FlowGraph, depths: &[usize]) -> Vec<f64> {
    let all_ns = graph.nodes().map(|(_, node)| node.latency.sum_ns()).max().unwrap_or(0) as f64;
    let calls = graph.nodes().map(|(_, node)| node.calls).max().unwrap_or(0) as f64;
    if calls == 0.0 {
        let mut edges = vec![0_usize; graph.node_count()];
        for (_, from, to, _) in graph.edges() {
            edges[from.index()] += 1;
            edges[to.index()] += 1;
        }
        let max = edges.iter().copied().max().unwrap_or(0) as f64 + 1.0;
        let weight = |(depth, edges): (&usize, usize)| edges as f64 / max - *depth as f64;
        return depths.iter().zip(edges).map(weight).collect();
    }
    let failures = graph.nodes().map(|(id, _)| graph.failures(id)).max().unwrap_or(0);
    graph
        .nodes()
        .map(|(id, node)| {
            let time = node.latency.sum_ns() as f64 / all_ns.max(1.0);
            let failed = graph.failures(id) as f64 / failures.max(1) as f64;
            // Call count breaks ties between nodes without time, such as branches.
            time + FAILURE_WEIGHT * failed + node.calls as f64 / calls * 1e-6
        })
        .collect()
}

/// Returns each node's distance, in edges, from the entry points.
fn depths(graph: &FlowGraph) -> Vec<usize> {
    let next = successors(graph);
    let mut has_caller = vec![false; next.len()];
    for (_, from, to, _) in graph.edges().filter(|(_, from, to, _)| from != to) {
        has_caller[to.index()] |= from != to;
    }
    let mut depths = vec![usize::MAX; next.len()];
    let mut order: Vec<usize> = (0..next.len()).collect();
    order.sort_by_key(|at| (has_caller[*at], *at));
    // A cycle has no entry point, so use its first node.
    for start in order {
        if depths[start] != usize::MAX {
            continue;
        }
        depths[start] = 0;
        let mut reached = std::collections::VecDeque::from([start]);
        while let Some(from) = reached.pop_front() {
            for to in &next[from] {
                if depths[*to] > depths[from] + 1 {
                    depths[*to] = depths[from] + 1;
                    reached.push_back(*to);
                }
            }
        }
    }
    depths
}

/// Returns the successors of each node, by descending time.
fn successors(graph: &FlowGraph) -> Vec<Vec<usize>> {
    let mut next: Vec<Vec<(u128, usize)>> = vec![Vec::new(); graph.node_count()];
    for (_, from, to, edge) in graph.edges().filter(|(_, from, to, _)| from != to) {
        next[from.index()].push((edge.latency.sum_ns(), to.index()));
    }
    next.into_iter()
        .map(|mut edges| {
            edges.sort_by_key(|(ns, to)| (Reverse(*ns), *to));
            edges.into_iter().map(|(_, to)| to).collect()
        })
        .collect()
}
