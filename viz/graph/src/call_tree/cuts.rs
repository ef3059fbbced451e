//! The directly-follows graph of some runs, and its cuts into alternative or successive parts.

use std::collections::{BTreeMap, BTreeSet};

use petgraph::algo::kosaraju_scc;
use petgraph::graph::{DiGraph, NodeIndex};
use petgraph::unionfind::UnionFind;
use petgraph::visit::{Dfs, Walker as _};

use super::{Callee, Run};

pub(super) type Callees = BTreeSet<Callee>;

/// An edge says that in some run, one callee started directly after another.
pub(super) struct DirectlyFollows {
    pub(super) callees: Callees,
    pub(super) edges: BTreeSet<(Callee, Callee)>,
    /// The first and the last callees of the runs.
    pub(super) starts: Callees,
    pub(super) ends: Callees,
}

impl DirectlyFollows {
    pub(super) fn new(runs: &[Run]) -> DirectlyFollows {
        let sequences = || runs.iter().map(|run| &run.callees);
        let mut edges = BTreeSet::new();
        for pair in sequences().flat_map(|callees| callees.windows(2)) {
            if pair[0] != pair[1] {
                edges.insert((pair[0], pair[1]));
            }
        }

        let starts = Callees::from_iter(sequences().filter_map(|it| it.first().copied()));
        let ends = sequences().filter_map(|it| it.last().copied()).collect();
        let callees = starts.iter().copied().chain(edges.iter().map(|(_, to)| *to)).collect();
        DirectlyFollows { callees, edges, starts, ends }
    }

    fn bound(&self) -> usize {
        self.callees.last().map_or(0, |last| last + 1)
    }

    /// Returns the connected components of the subgraph of some callees.
    pub(super) fn components(&self, callees: &Callees) -> Vec<Callees> {
        let mut sets = UnionFind::new(self.bound());
        for (from, to) in &self.edges {
            if callees.contains(from) && callees.contains(to) {
                sets.union(*from, *to);
            }
        }

        let mut components: BTreeMap<usize, Callees> = BTreeMap::new();
        for callee in callees {
            components.entry(sets.find(*callee)).or_default().insert(*callee);
        }
        let mut components = Vec::from_iter(components.into_values());
        components.sort();
        components
    }

    /// Divides the callees into parts that no run takes in another order. A cycle gives only one.
    ///
    /// The parts end where each earlier callee leads to each later one, which keeps the branches of a choice
    /// in one part. If no place is such, one cut separates the fewest pairs that may be branches.
    pub(super) fn sequence(&self) -> Vec<Callees> {
        let mut graph = DiGraph::<(), ()>::new();
        (0..self.bound()).for_each(|_| _ = graph.add_node(()));
        graph.extend_with_edges(self.edges.iter().map(|(from, to)| (*from as u32, *to as u32)));
        let mut leads_to = vec![vec![false; self.bound()]; self.bound()];
        for from in self.callees.iter().copied() {
            let reached = Dfs::new(&graph, NodeIndex::new(from)).iter(&graph);
            reached.for_each(|to| leads_to[from][to.index()] = true);
        }

        let cycles = kosaraju_scc(&graph).into_iter();
        let cycles = cycles.map(|nodes| Callees::from_iter(nodes.iter().map(|it| it.index())));
        let cycles = cycles.filter(|cycle| cycle.is_subset(&self.callees)).collect();
        let cycles = in_topological_order(cycles, &leads_to);

        // For each place between two cycles, the number of pairs across it that have no path.
        let mut unordered = vec![0; cycles.len() - 1];
        for (first, earlier) in cycles.iter().enumerate() {
            for (last, later) in cycles.iter().enumerate().skip(first + 1) {
                if !leads_to[least(earlier)][least(later)] {
                    unordered[first..last].iter_mut().for_each(|count| *count += 1);
                }
            }
        }

        let best = (0..unordered.len()).min_by_key(|at| unordered[*at]);
        let mut parts = vec![Callees::new()];
        for (at, cycle) in cycles.into_iter().enumerate() {
            parts.last_mut().into_iter().for_each(|part| part.extend(&cycle));
            if unordered.get(at) == Some(&0) || best == Some(at) {
                parts.push(Callees::new());
            }
        }
        parts
    }
}

fn least(callees: &Callees) -> Callee {
    callees.first().copied().unwrap_or(0)
}

/// Sorts strongly connected components by Kahn's algorithm (1962), and else by their least callees.
fn in_topological_order(mut waiting: Vec<Callees>, leads_to: &[Vec<bool>]) -> Vec<Callees> {
    waiting.sort();
    let mut sorted = Vec::new();
    while !waiting.is_empty() {
        let is_free = |own: &Callees| {
            let mut others = waiting.iter().map(least).filter(|other| *other != least(own));
            others.all(|other| !leads_to[other][least(own)])
        };
        sorted.push(waiting.remove(waiting.iter().position(is_free).unwrap_or(0)));
    }
    sorted
}
