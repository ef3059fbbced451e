//! Relaxation that computes an initial feasible solution for the `across` coordinates.
//!
//! Used by `across`, whose network simplex converges faster from a good start. Forward and backward
//! passes over the constraints move each node to the mean of its neighbours in other ranks, as far
//! as the nodes already placed allow.

use crate::layered::layers::Layers;
use crate::layered::place::across::SCALE;
use crate::layered::simplex::Arc;

/// Passes in each direction.
const PASSES: usize = 8;

/// Returns positions that satisfy all `arcs`. The first `nodes` nodes are the items, followed by
/// two borders per cluster.
pub(crate) fn initial_positions(
    layers: &Layers,
    offsets: &[[f64; 2]],
    arcs: &[Arc],
    nodes: usize,
) -> Vec<i64> {
    let items = layers.items.len();
    let mut neighbours: Vec<Vec<(u32, i64)>> = vec![Vec::new(); nodes];
    for (segment, offset) in layers.segments.iter().zip(offsets) {
        let shift = ((offset[0] - offset[1]) * SCALE).round() as i64;
        let [a, b] = segment.ends;
        neighbours[a as usize].push((b, -shift));
        neighbours[b as usize].push((a, shift));
    }
    let forward =
        AdjacencyLists::new(arcs.iter().map(|arc| (arc.to, arc.from, arc.min_length)), nodes);
    let backward =
        AdjacencyLists::new(arcs.iter().map(|arc| (arc.from, arc.to, arc.min_length)), nodes);
    let order = topological_order(&forward, &backward, nodes);
    let mut position = vec![0i64; nodes];
    let mean = |position: &[i64], node: usize| {
        let list = &neighbours[node];
        let sum: i64 = list.iter().map(|(other, shift)| position[*other as usize] + shift).sum();
        (!list.is_empty()).then(|| sum / list.len() as i64)
    };
    // Keep borders tight: push the first forwards and the last back.
    let is_border =
        |node: usize, is_last: bool| node >= items && (node - items) % 2 == usize::from(is_last);
    for pass in 0..=PASSES {
        for node in order.iter().map(|node| *node as usize) {
            let lower_bound =
                forward.at(node).map(|(other, gap)| position[other as usize] + gap).max();
            let wanted = if pass == 0 || is_border(node, true) {
                i64::MIN
            } else {
                mean(&position, node).unwrap_or(position[node])
            };
            position[node] = match lower_bound {
                Some(lower_bound) => wanted.max(lower_bound),
                None if pass == 0 => 0,
                None => wanted.max(-1 << 40),
            };
        }
        for node in order.iter().rev().map(|node| *node as usize) {
            let upper_bound =
                backward.at(node).map(|(other, gap)| position[other as usize] - gap).min();
            let wanted = if is_border(node, false) {
                i64::MAX
            } else {
                mean(&position, node).unwrap_or(position[node])
            };
            if let Some(upper_bound) = upper_bound {
                position[node] = wanted.min(upper_bound);
            } else if wanted != i64::MAX {
                position[node] = wanted;
            }
        }
    }
    position
}

/// Flat adjacency lists, with a distance per entry.
struct AdjacencyLists {
    start: Vec<u32>,
    list: Vec<(u32, i64)>,
}

impl AdjacencyLists {
    fn new(pairs: impl Iterator<Item = (u32, u32, i64)> + Clone, nodes: usize) -> AdjacencyLists {
        let mut start = vec![0u32; nodes + 1];
        for (node, ..) in pairs.clone() {
            start[node as usize + 1] += 1;
        }
        for node in 0..nodes {
            start[node + 1] += start[node];
        }
        let mut fill = start.clone();
        let mut list = vec![(0, 0); start[nodes] as usize];
        for (node, other, gap) in pairs {
            list[fill[node as usize] as usize] = (other, gap);
            fill[node as usize] += 1;
        }
        AdjacencyLists { start, list }
    }

    fn at(&self, node: usize) -> impl Iterator<Item = (u32, i64)> + '_ {
        self.list[self.start[node] as usize..self.start[node + 1] as usize].iter().copied()
    }
}

/// Returns the nodes in topological order of the separation constraints.
fn topological_order(
    forward: &AdjacencyLists,
    backward: &AdjacencyLists,
    nodes: usize,
) -> Vec<u32> {
    let mut in_degree: Vec<usize> = (0..nodes).map(|node| forward.at(node).count()).collect();
    let mut order: Vec<u32> =
        (0..nodes as u32).filter(|node| in_degree[*node as usize] == 0).collect();
    let mut next = 0;
    while let Some(node) = order.get(next).copied() {
        next += 1;
        for (other, _) in backward.at(node as usize) {
            in_degree[other as usize] -= 1;
            if in_degree[other as usize] == 0 {
                order.push(other);
            }
        }
    }
    order
}
