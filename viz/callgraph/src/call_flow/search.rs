//! Shortest paths over calls and hand-offs, by Dijkstra's algorithm.
//!
//! petgraph's returns no paths, and needs the whole graph. Here the edges of a node are resolved when it is reached.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, HashMap};

use super::literal_arguments::Link;
use super::program::{Program, ProgramEdge, ProgramNode, ProgramRelation};
use super::relevance::Noise;

/// Path costs: a call, an inferred edge or a call of another build, and an edge that is usually collapsed.
pub(super) const CALL_COST: u32 = 2;
const INFERRED_COST: u32 = 5;
const NOISE_COST: u32 = 20;

/// Returns the nodes that `node` leads to, with the cost of each edge.
pub(super) fn successors(program: &Program<'_>, node: &ProgramNode) -> Vec<(ProgramNode, u32)> {
    let cost = |edge: &ProgramEdge| match (edge.noise, edge.kind) {
        (Some(Noise::TestDouble | Noise::Logging), _) | (_, ProgramRelation::Invoke) => NOISE_COST,
        (_, ProgramRelation::Receive | ProgramRelation::ByName) => INFERRED_COST,
        _ if program.is_in_other_build(edge) => INFERRED_COST,
        _ => CALL_COST,
    };
    program
        .edges(node)
        .iter()
        .filter(|edge| program.can_follow(node, edge))
        .map(|edge| (edge.to.clone(), cost(edge)))
        .collect()
}

/// As [`successors`], without some links.
pub(super) fn successors_without(
    program: &Program<'_>,
    node: &ProgramNode,
    banned: &BTreeSet<Link>,
) -> Vec<(ProgramNode, u32)> {
    let mut next = successors(program, node);
    next.retain(|(to, _)| !banned.iter().any(|(caller, callee)| (caller, callee) == (node, to)));
    next
}

/// Returns the reversed edges of `nodes`.
pub(super) fn predecessors<'n>(
    nodes: impl Iterator<Item = &'n ProgramNode>,
    successors: impl Fn(&ProgramNode) -> Vec<(ProgramNode, u32)>,
) -> HashMap<ProgramNode, Vec<(ProgramNode, u32)>> {
    let mut before: HashMap<ProgramNode, Vec<(ProgramNode, u32)>> = HashMap::new();
    for node in nodes {
        for (next, cost) in successors(node) {
            before.entry(next).or_default().push((node.clone(), cost));
        }
    }
    before
}

/// The cheapest path to a node.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Reached {
    pub(super) cost: u32,
    pub(super) depth: usize,
    pub(super) previous: Option<ProgramNode>,
}

pub(super) fn dijkstra(
    starts: &[ProgramNode],
    next: impl Fn(&ProgramNode) -> Vec<(ProgramNode, u32)>,
) -> BTreeMap<ProgramNode, Reached> {
    dijkstra_until(starts, &next, &|_| false)
}

/// Searches no further than the nearest nodes for which `is_goal` holds.
pub(super) fn dijkstra_until(
    starts: &[ProgramNode],
    next: &dyn Fn(&ProgramNode) -> Vec<(ProgramNode, u32)>,
    is_goal: &dyn Fn(&ProgramNode) -> bool,
) -> BTreeMap<ProgramNode, Reached> {
    let mut max_cost = u32::MAX;
    let start =
        |node: &ProgramNode| Reverse((Reached { cost: 0, depth: 0, previous: None }, node.clone()));
    let mut queue: BinaryHeap<_> = starts.iter().map(start).collect();
    let mut reached = BTreeMap::new();
    while let Some(Reverse((found, node))) = queue.pop() {
        if found.cost > max_cost {
            break;
        }
        if reached.contains_key(&node) {
            continue;
        }
        if is_goal(&node) {
            max_cost = found.cost;
        }

        for (to, cost) in next(&node).into_iter().filter(|(to, _)| !reached.contains_key(to)) {
            let previous = Some(node.clone());
            queue.push(Reverse((
                Reached { cost: found.cost + cost, depth: found.depth + 1, previous },
                to,
            )));
        }
        reached.insert(node, found);
    }
    reached
}

/// Returns the path from a start of the search to `node`.
pub(super) fn path_to<'r>(
    reached: &'r BTreeMap<ProgramNode, Reached>,
    node: &'r ProgramNode,
) -> Vec<&'r ProgramNode> {
    let mut path: Vec<&ProgramNode> =
        std::iter::successors(Some(node), |node| reached[*node].previous.as_ref()).collect();
    path.reverse();
    path
}
