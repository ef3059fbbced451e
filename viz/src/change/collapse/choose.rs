//! Selects the nodes to retain and groups the others for collapsing.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

use raftlens_tracer::sorting::Order as _;

use super::CollapseOptions;
use crate::graph::flow_graph::FlowGraph;

/// Groups may use 1/N of the node limit.
const FOLD_PARTS: usize = 3;
/// Expanded nodes may use 3/N of the node limit.
const OPEN_PARTS: usize = 4;
/// A service with more than 3/N of the collapsed nodes is split by caller.
const DIVIDED_PARTS: usize = 4;
/// Legible edges per allowed node, in halves: the edge limit is N/2 times the node limit.
const ARROW_HALVES: usize = 3;
/// Weight of a node that has all failures, as a fraction of total time.
const FAILURES: f64 = 0.25;

/// Minimum fraction of total time for a group of its own.
const LIGHT: f64 = 0.02;

/// Name of the catch-all group for services without their own group.
pub(super) const OTHER_SERVICES: &str = "other services";

/// The assignment of nodes to groups.
pub(super) struct Groups {
    /// The group of each node; `None` if it is retained.
    pub(super) of_box: Vec<Option<usize>>,
    pub(super) folds: Vec<Named>,
}

/// The key of a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Named {
    /// One top-level cluster, or the nodes in no cluster.
    Service(Option<String>),
    /// The descendants of the retained node with this index.
    Below(usize),
    /// Several services.
    OtherServices,
}

/// Returns the nodes expanded by name, or the first name that matches nothing as the error.
pub(super) fn opened<'a>(graph: &FlowGraph, names: &'a [String]) -> Result<Vec<bool>, &'a str> {
    let mut opened = vec![false; graph.node_count()];
    for name in names {
        let mut is_found = name == OTHER_SERVICES;
        let owned = graph.nodes().filter(|(_, it)| it.owner.iter().any(|owner| owner == name));
        for (id, _) in owned {
            (opened[id.index()], is_found) = (true, true);
        }
        let named: HashSet<usize> = graph
            .nodes()
            .filter(|(_, it)| it.identity == *name || it.title == *name)
            .map(|(id, _)| id.index())
            .collect();
        for (_, from, to, _) in graph.edges() {
            if named.contains(&from.index()) {
                opened[to.index()] = true;
            }
        }
        for id in &named {
            (opened[*id], is_found) = (true, true);
        }
        if !is_found {
            return Err(name);
        }
    }
    Ok(opened)
}

/// Selects the nodes to retain, so that nodes plus groups stay within the limit.
pub(super) fn groups(graph: &FlowGraph, options: &CollapseOptions, opened: &[bool]) -> Groups {
    let depths = depths(graph);
    let weights = weights(graph, &depths);
    let is_deep = |at: usize| options.depth_max.is_some_and(|most| depths[at] > most);
    let mut order: Vec<usize> = (0..graph.node_count()).collect();
    // Expanded nodes come first, but leave space for their context.
    order.order_by(|a, b| {
        let key = |at: usize| (opened[at], !is_deep(at));
        key(*b).cmp(&key(*a)).then(weights[*b].total_cmp(&weights[*a])).then(a.cmp(b))
    });
    let boxes_max = options.boxes_max.max(3);
    let opened_count = opened.iter().filter(|is_open| **is_open).count();
    let opened_max = boxes_max * (OPEN_PARTS - 1) / OPEN_PARTS;
    if opened_count > opened_max {
        order[opened_max..].order_by(|a, b| {
            is_deep(*a).cmp(&is_deep(*b)).then(weights[*b].total_cmp(&weights[*a])).then(a.cmp(b))
        });
    }
    let shallow = order.iter().filter(|at| opened[**at] || !is_deep(**at)).count();
    let opens_others = options.open.iter().any(|name| name == OTHER_SERVICES);
    let mut kept = boxes_max.min(shallow);
    let mut folds_max = if opens_others { boxes_max - 1 } else { (boxes_max / FOLD_PARTS).max(1) };
    loop {
        let mut stays = vec![false; graph.node_count()];
        order.iter().take(kept).for_each(|at| stays[*at] = true);
        let mut groups = group_collapsed(graph, &stays, &weights, folds_max);
        // A group of one node would only hide its name.
        groups.unfold_single(|at| !is_deep(at));
        let count = groups.count();
        if kept <= 1 {
            return groups;
        }
        if count > boxes_max {
            kept = kept.saturating_sub(count - boxes_max).max(1);
        } else if groups.arrows(graph) <= boxes_max * ARROW_HALVES / 2 {
            return groups;
        } else if folds_max > 1 && !opens_others {
            // Groups with many edges between them are clearer when merged.
            folds_max /= 2;
        } else if kept > boxes_max / 4 && opened_count == 0 {
            kept -= kept.div_ceil(8);
        } else {
            return groups;
        }
    }
}

impl Groups {
    /// Returns the resulting node count.
    fn count(&self) -> usize {
        self.of_box.iter().filter(|group| group.is_none()).count() + self.folds.len()
    }

    /// Returns the resulting edge count.
    fn arrows(&self, graph: &FlowGraph) -> usize {
        let place = |at: usize| self.of_box[at].map_or((true, at), |fold| (false, fold));
        let ends = graph.edges().map(|(_, from, to, _)| (place(from.index()), place(to.index())));
        let drawn = ends.filter(|(from, to)| from != to || from.0);
        drawn.collect::<HashSet<_>>().len()
    }

    fn unfold_single(&mut self, may_stay: impl Fn(usize) -> bool) {
        let mut sizes = vec![0; self.folds.len()];
        self.of_box.iter().flatten().for_each(|fold| sizes[*fold] += 1);
        let mut places = vec![None; self.folds.len()];
        let mut folds = Vec::new();
        for (at, fold) in self.of_box.iter_mut().enumerate() {
            let Some(old) = *fold else { continue };
            if sizes[old] == 1 && may_stay(at) {
                *fold = None;
                continue;
            }
            *fold = Some(*places[old].get_or_insert_with(|| {
                folds.push(self.folds[old].clone());
                folds.len() - 1
            }));
        }
        self.folds = folds;
    }
}

/// Groups the nodes that are not retained by service. The largest service is split by caller if it
/// has nearly all of them, and the lightest groups are merged if there are too many.
fn group_collapsed(graph: &FlowGraph, stays: &[bool], weights: &[f64], folds_max: usize) -> Groups {
    let folded = stays.iter().filter(|is_retained| !**is_retained).count();
    let mut sizes: HashMap<Option<&str>, usize> = HashMap::new();
    for (_, flow_box) in graph.nodes().filter(|(id, _)| !stays[id.index()]) {
        *sizes.entry(flow_box.owner.first().map(String::as_str)).or_default() += 1;
    }
    let is_divided = |service: Option<&str>| {
        sizes.get(&service).is_some_and(|size| size * DIVIDED_PARTS > folded * (DIVIDED_PARTS - 1))
    };
    let above = match graph.nodes().any(|(_, it)| is_divided(it.owner.first().map(String::as_str)))
    {
        true => nearest_kept(graph, stays),
        false => Vec::new(),
    };
    let named: Vec<Option<Named>> = graph
        .nodes()
        .map(|(id, flow_box)| {
            let service = flow_box.owner.first();
            let caller = above.get(id.index()).copied().flatten();
            match caller.filter(|_| is_divided(service.map(String::as_str))) {
                _ if stays[id.index()] => None,
                Some(caller) => Some(Named::Below(caller)),
                None => Some(Named::Service(service.cloned())),
            }
        })
        .collect();
    let mut heavy: HashMap<&Named, f64> = HashMap::new();
    let mut order: Vec<&Named> = Vec::new();
    for (at, named) in named.iter().enumerate() {
        let Some(named) = named else { continue };
        let weight = heavy.entry(named).or_insert_with(|| {
            order.push(named);
            0.0
        });
        *weight += weights[at];
    }
    let mut largest: Vec<(usize, &Named)> = order.iter().copied().enumerate().collect();
    largest.order_by(|a, b| heavy[b.1].total_cmp(&heavy[a.1]).then(a.0.cmp(&b.0)));
    let mut others = if largest.len() > folds_max { folds_max - 1 } else { largest.len() };
    if graph.nodes().any(|(_, it)| it.calls > 0) {
        let is_heavy = |(_, named): &&(usize, &Named)| heavy[named] >= LIGHT;
        let heavy_count = largest.iter().take_while(is_heavy).count();
        // Merging a single group would only hide its name.
        if heavy_count + 1 < largest.len() {
            others = others.min(heavy_count);
        }
    }
    let own: HashMap<&Named, usize> =
        largest.iter().take(others).enumerate().map(|(at, (_, named))| (*named, at)).collect();
    let mut folds: Vec<Named> = largest.iter().take(others).map(|(_, it)| (*it).clone()).collect();
    if largest.len() > others {
        folds.push(Named::OtherServices);
    }
    let of_box = named
        .iter()
        .map(|named| named.as_ref().map(|key| own.get(key).copied().unwrap_or(others)))
        .collect();
    Groups { of_box, folds }
}

/// Returns, for each node, the retained node that reaches it in the fewest edges.
fn nearest_kept(graph: &FlowGraph, stays: &[bool]) -> Vec<Option<usize>> {
    let next = followers(graph);
    let mut above: Vec<Option<usize>> =
        stays.iter().enumerate().map(|(at, stays)| stays.then_some(at)).collect();
    let mut reached: Vec<usize> = (0..stays.len()).filter(|at| stays[*at]).collect();
    let mut at = 0;
    while let Some(from) = reached.get(at).copied() {
        at += 1;
        for to in &next[from] {
            if above[*to].is_none() {
                above[*to] = above[from];
                reached.push(*to);
            }
        }
    }
    above
}

/// Returns the weight of each node, from its share of total time and of failures.
fn weights(graph: &FlowGraph, depths: &[usize]) -> Vec<f64> {
    let all_ns = graph.nodes().map(|(_, it)| it.latency.sum_ns()).max().unwrap_or(0) as f64;
    let calls = graph.nodes().map(|(_, it)| it.calls).max().unwrap_or(0) as f64;
    if calls == 0.0 {
        let mut arrows = vec![0_usize; graph.node_count()];
        for (_, from, to, _) in graph.edges() {
            arrows[from.index()] += 1;
            arrows[to.index()] += 1;
        }
        let most = arrows.iter().copied().max().unwrap_or(0) as f64 + 1.0;
        let weight = |(depth, arrows): (&usize, usize)| arrows as f64 / most - *depth as f64;
        return depths.iter().zip(arrows).map(weight).collect();
    }
    let failures = graph.nodes().map(|(id, _)| graph.failures(id)).max().unwrap_or(0);
    graph
        .nodes()
        .map(|(id, flow_box)| {
            let time = flow_box.latency.sum_ns() as f64 / all_ns.max(1.0);
            let failed = graph.failures(id) as f64 / failures.max(1) as f64;
            // Call count breaks ties between nodes without time, such as branches.
            time + FAILURES * failed + flow_box.calls as f64 / calls * 1e-6
        })
        .collect()
}

/// Returns each node's distance, in edges, from the entry points.
fn depths(graph: &FlowGraph) -> Vec<usize> {
    let next = followers(graph);
    let mut has_caller = vec![false; next.len()];
    for (_, from, to, _) in graph.edges().filter(|(_, from, to, _)| from != to) {
        has_caller[to.index()] |= from != to;
    }
    let mut depths = vec![usize::MAX; next.len()];
    let mut order: Vec<usize> = (0..next.len()).collect();
    order.order_by_key(|at| (has_caller[*at], *at));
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
fn followers(graph: &FlowGraph) -> Vec<Vec<usize>> {
    let mut next: Vec<Vec<(u128, usize)>> = vec![Vec::new(); graph.node_count()];
    for (_, from, to, arrow) in graph.edges().filter(|(_, from, to, _)| from != to) {
        next[from.index()].push((arrow.latency.sum_ns(), to.index()));
    }
    next.into_iter()
        .map(|mut arrows| {
            arrows.order_by_key(|(ns, to)| (Reverse(*ns), *to));
            arrows.into_iter().map(|(_, to)| to).collect()
        })
        .collect()
}
