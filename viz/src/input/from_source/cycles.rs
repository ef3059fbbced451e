//! Orders parts so that most calls point forward. The remaining back edges close dependency cycles.

use std::collections::{HashMap, VecDeque};

use petgraph::algo::tarjan_scc;
use petgraph::graph::{DiGraph, NodeIndex};

use raftlens_tracer::sorting::Order as _;

use super::parts::{Cycle, Dependency};

/// Size of the largest strongly connected component whose order is improved by local search.
const MAX_SCC_SIZE: usize = 150;

/// Returns one cycle per back edge, weakest first. Without those edges, every part precedes its
/// dependencies.
pub(super) fn cycles(parts: usize, uses: &[Dependency]) -> Vec<Cycle> {
    let mut place = vec![0; parts];
    let mut group = vec![0; parts];
    for (number, members) in strong_components(parts, uses).into_iter().enumerate() {
        members.iter().for_each(|member| group[*member] = number);
        for (at, member) in ordered(members, uses).into_iter().enumerate() {
            place[member] = at;
        }
    }
    let leads_back =
        |it: &Dependency| group[it.from] == group[it.to] && place[it.from] > place[it.to];
    let (mut back, onward): (Vec<usize>, Vec<usize>) =
        (0..uses.len()).partition(|at| leads_back(&uses[*at]));
    let mut ways = Dependencies::new(parts);
    onward.into_iter().for_each(|at| ways.add(&uses[at]));
    // Restore the back edges that close no cycle after all, heaviest first.
    back.order_by_key(|at| (std::cmp::Reverse(uses[*at].calls), *at));
    back.retain(|at| {
        let closes = !ways.shortest(uses[*at].to, uses[*at].from).is_empty();
        if !closes {
            ways.add(&uses[*at]);
        }
        closes
    });
    back.reverse();
    let cycle = |weakest: usize| {
        let Dependency { from, to, .. } = uses[weakest];
        let mut parts = vec![from];
        parts.extend(ways.shortest(to, from));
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
    for it in uses {
        graph.add_edge(NodeIndex::new(it.from), NodeIndex::new(it.to), ());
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
fn ordered(mut members: Vec<usize>, uses: &[Dependency]) -> Vec<usize> {
    if members.len() < 2 {
        return members;
    }
    // Call counts between parts, indexed by position in the component.
    let places: HashMap<usize, usize> = members.iter().copied().zip(0..).collect();
    let mut calls = vec![HashMap::new(); members.len()];
    let mut surplus: HashMap<usize, i64> = HashMap::new();
    for it in uses {
        let (Some(from), Some(to)) = (places.get(&it.from), places.get(&it.to)) else { continue };
        // Record the net call count for both parts.
        *calls[*from].entry(*to).or_insert(0) += it.calls as i64;
        *calls[*to].entry(*from).or_insert(0) -= it.calls as i64;
        *surplus.entry(it.from).or_default() += it.calls as i64;
        *surplus.entry(it.to).or_default() -= it.calls as i64;
    }
    members
        .order_by_key(|part| (std::cmp::Reverse(surplus.get(part).copied().unwrap_or(0)), *part));
    if members.len() > MAX_SCC_SIZE {
        return members;
    }
    let mut moved = true;
    while moved {
        moved = false;
        for member in members.clone() {
            let Some(now) = members.iter().position(|part| *part == member) else { continue };
            let toward =
                |other: usize| calls[places[&member]].get(&places[&other]).copied().unwrap_or(0);
            // Track the gain in forward calls while moving away from the current position.
            let mut best = (0, now);
            let mut gain = 0;
            for at in (0..now).rev() {
                gain += toward(members[at]);
                best = best.max((gain, at));
            }
            gain = 0;
            for (at, other) in members.iter().enumerate().skip(now + 1) {
                gain -= toward(*other);
                if gain > best.0 {
                    best = (gain, at);
                }
            }
            if best.0 > 0 {
                members.remove(now);
                members.insert(best.1, member);
                moved = true;
            }
        }
    }
    members
}

/// The dependency graph as adjacency lists.
pub(super) struct Dependencies {
    to: Vec<Vec<usize>>,
}

impl Dependencies {
    pub(super) fn new(parts: usize) -> Dependencies {
        Dependencies { to: vec![Vec::new(); parts] }
    }

    pub(super) fn add(&mut self, it: &Dependency) {
        self.to[it.from].push(it.to);
    }

    /// Returns the shortest path from `from` to `to`, excluding `to`; empty if there is none.
    fn shortest(&self, from: usize, to: usize) -> Vec<usize> {
        let mut before: HashMap<usize, usize> = HashMap::from([(from, from)]);
        let mut open = VecDeque::from([from]);
        while let Some(at) = open.pop_front() {
            for next in &self.to[at] {
                before.entry(*next).or_insert_with(|| {
                    open.push_back(*next);
                    at
                });
            }
        }
        let mut way = Vec::new();
        let mut at = to;
        while let Some(last) = before.get(&at).filter(|_| at != from) {
            at = *last;
            way.push(at);
        }
        way.reverse();
        way
    }

    /// Whether there is a path from `from` to `to` through another part.
    pub(super) fn has_indirect_path(&self, from: usize, to: usize) -> bool {
        let mut seen = vec![false; self.to.len()];
        let mut open: Vec<usize> =
            self.to[from].iter().copied().filter(|part| *part != to).collect();
        while let Some(at) = open.pop() {
            if at == to {
                return true;
            }
            if !std::mem::replace(&mut seen[at], true) {
                open.extend(&self.to[at]);
            }
        }
        false
    }
}
