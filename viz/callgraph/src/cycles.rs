//! Orders parts so that most calls point forward. The remaining back edges close dependency cycles.

use std::collections::{HashMap, VecDeque};

use petgraph::algo::tarjan_scc;
use petgraph::graph::{DiGraph, NodeIndex};

use super::parts::{Cycle, Dependency};

/// Size of the largest strongly connected component whose order is improved by local search.
const MAX_SCC_SIZE: usize = 150;

/// Returns one cycle per back edge, weakest first. Without those edges, every part precedes its
/// dependencies.
pub(super) fn cycles(parts: usize, uses: &[Dependency]) -> Vec<Cycle> {
    let mut position = vec![0; parts];
    let mut group = vec![0; parts];
    for (number, members) in strong_components(parts, uses).into_iter().enumerate() {
        members.iter().for_each(|member| group[*member] = number);
        for (at, member) in feedback_arc_order(members, uses).into_iter().enumerate() {
            position[member] = at;
        }
    }
    let is_back_edge = |dependency: &Dependency| {
        group[dependency.from] == group[dependency.to]
            && position[dependency.from] > position[dependency.to]
    };
    let (mut back, forward): (Vec<usize>, Vec<usize>) =
        (0..uses.len()).partition(|at| is_back_edge(&uses[*at]));
    let mut graph = Dependencies::new(parts);
    forward.into_iter().for_each(|at| graph.add(&uses[at]));
    // Restore the back edges that close no cycle after all, heaviest first.
    back.sort_by_key(|at| (std::cmp::Reverse(uses[*at].calls), *at));
    back.retain(|at| {
        let closes = !graph.shortest_path(uses[*at].to, uses[*at].from).is_empty();
        if !closes {
            graph.add(&uses[*at]);
        }
        closes
    });
    back.reverse();
    let cycle = |weakest: usize| {
        let Dependency { from, to, .. } = uses[weakest];
        let mut parts = vec![from];
        parts.extend(graph.shortest_path(to, from));
        Cycle { parts, weakest }
    };
    back.into_iter().map(cycle).collect()
}

/// Returns the strongly connected components.
fn strong_components(parts: usize, uses: &[Dependency]) -> Vec<Vec<usize>> {
    let mut graph: DiGraph<(), ()> = DiGraph::new();
    for _ in 0..parts {
        graph.add_node(());
    }
    for dependency in uses {
        graph.add_edge(NodeIndex::new(dependency.from), NodeIndex::new(dependency.to), ());
    }
    let sorted = |members: Vec<NodeIndex>| {
        let mut members: Vec<usize> = members.into_iter().map(NodeIndex::index).collect();
        members.sort_unstable();
        members
    };
    tarjan_scc(&graph).into_iter().map(sorted).collect()
}

/// Orders a strongly connected component so that few calls point back (a feedback arc set
/// heuristic). Parts with more outgoing than incoming calls go first; each is then moved to its
/// best position until convergence.
fn feedback_arc_order(mut members: Vec<usize>, uses: &[Dependency]) -> Vec<usize> {
    if members.len() < 2 {
        return members;
    }
    // Call counts between parts, indexed by position in the component.
    let indices: HashMap<usize, usize> = members.iter().copied().zip(0..).collect();
    let mut calls = vec![HashMap::new(); members.len()];
    let mut net_calls: HashMap<usize, i64> = HashMap::new();
    for dependency in uses {
        let (Some(from), Some(to)) = (indices.get(&dependency.from), indices.get(&dependency.to))
        else {
            continue;
        };
        // Record the net call count for both parts.
        *calls[*from].entry(*to).or_insert(0) += dependency.calls as i64;
        *calls[*to].entry(*from).or_insert(0) -= dependency.calls as i64;
        *net_calls.entry(dependency.from).or_default() += dependency.calls as i64;
        *net_calls.entry(dependency.to).or_default() -= dependency.calls as i64;
    }
    members
        .sort_by_key(|part| (std::cmp::Reverse(net_calls.get(part).copied().unwrap_or(0)), *part));
    if members.len() > MAX_SCC_SIZE {
        return members;
    }
    let mut moved = true;
    while moved {
        moved = false;
        for member in members.clone() {
            let Some(current) = members.iter().position(|part| *part == member) else { continue };
            let net_calls_to =
                |other: usize| calls[indices[&member]].get(&indices[&other]).copied().unwrap_or(0);
            // Track the gain in forward calls while moving away from the current position.
            let mut best = (0, current);
            let mut gain = 0;
            for at in (0..current).rev() {
                gain += net_calls_to(members[at]);
                best = best.max((gain, at));
            }
            gain = 0;
            for (at, other) in members.iter().enumerate().skip(current + 1) {
                gain -= net_calls_to(*other);
                if gain > best.0 {
                    best = (gain, at);
                }
            }
            if best.0 > 0 {
                members.remove(current);
                members.insert(best.1, member);
                moved = true;
            }
        }
    }
    members
}

/// The dependency graph as adjacency lists.
pub(super) struct Dependencies {
    successors: Vec<Vec<usize>>,
}

impl Dependencies {
    pub(super) fn new(parts: usize) -> Dependencies {
        Dependencies { successors: vec![Vec::new(); parts] }
    }

    pub(super) fn add(&mut self, dependency: &Dependency) {
        self.successors[dependency.from].push(dependency.to);
    }

    /// Returns the shortest path from `from` to `to`, excluding `to`; empty if there is none.
    fn shortest_path(&self, from: usize, to: usize) -> Vec<usize> {
        let mut before: HashMap<usize, usize> = HashMap::from([(from, from)]);
        let mut pending = VecDeque::from([from]);
        while let Some(at) = pending.pop_front() {
            for next in &self.successors[at] {
                before.entry(*next).or_insert_with(|| {
                    pending.push_back(*next);
                    at
                });
            }
        }
        let mut path = Vec::new();
        let mut at = to;
        while let Some(last) = before.get(&at).filter(|_| at != from) {
            at = *last;
            path.push(at);
        }
        path.reverse();
        path
    }

    /// Whether there is a path from `from` to `to` through another part.
    pub(super) fn has_indirect_path(&self, from: usize, to: usize) -> bool {
        let mut seen = vec![false; self.successors.len()];
        let mut pending: Vec<usize> =
            self.successors[from].iter().copied().filter(|part| *part != to).collect();
        while let Some(at) = pending.pop() {
            if at == to {
                return true;
            }
            if !std::mem::replace(&mut seen[at], true) {
                pending.extend(&self.successors[at]);
            }
        }
        false
    }
}
