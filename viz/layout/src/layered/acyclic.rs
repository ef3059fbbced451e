//! Cycle removal: chooses a small feedback arc set, the edges drawn against the rank direction.
//!
//! Step 3 of the layered layout. A depth-first search from the entry nodes, in input order,
//! reverses the back edges. Within each strongly connected component, an insertion local search
//! (move one node to the position with the fewest back edges, until no move helps) then reduces the
//! number of reversed edges. If a component has a single entry node, that node stays first.

use petgraph::algo::kosaraju_scc;
use petgraph::graph::DiGraph;

/// Size of the largest strongly connected component that is searched; the search is quadratic.
const MAX_SCC_SIZE: usize = 150;

/// Returns whether to reverse each edge `(tail, head, weight)` of a graph with `nodes` nodes.
///
/// Self-loops are never reversed.
pub(crate) fn reversed(nodes: usize, edges: &[(usize, usize, f64)]) -> Vec<bool> {
    let mut out: Vec<Vec<usize>> = vec![Vec::new(); nodes];
    let mut has_caller = vec![false; nodes];
    for (index, (from, to, _)) in edges.iter().enumerate() {
        if from != to {
            out[*from].push(index);
            has_caller[*to] = true;
        }
    }
    let mut position = reverse_postorder(&out, &has_caller, edges);
    reduce_back_edges(&mut position, edges);
    edges.iter().map(|(from, to, _)| from != to && position[*from] > position[*to]).collect()
}

/// Runs a depth-first search; returns each node's index in reverse postorder.
fn reverse_postorder(
    out: &[Vec<usize>],
    has_caller: &[bool],
    edges: &[(usize, usize, f64)],
) -> Vec<usize> {
    let nodes = out.len();
    let mut seen = vec![false; nodes];
    let mut post = Vec::with_capacity(nodes);
    let entries = (0..nodes).filter(|node| !has_caller[*node]);
    for start in entries.chain(0..nodes) {
        if seen[start] {
            continue;
        }
        seen[start] = true;
        let mut stack = vec![(start, 0)];
        while let Some((node, next)) = stack.last_mut() {
            let Some(edge) = out[*node].get(*next) else {
                post.push(*node);
                stack.pop();
                continue;
            };
            *next += 1;
            let head = edges[*edge].1;
            if !seen[head] {
                seen[head] = true;
                stack.push((head, 0));
            }
        }
    }
    let mut position = vec![0; nodes];
    for (index, node) in post.iter().rev().enumerate() {
        position[*node] = index;
    }
    position
}

/// Reduces the reversed edges within each strongly connected component.
fn reduce_back_edges(position: &mut [usize], edges: &[(usize, usize, f64)]) {
    if !edges.iter().any(|(from, to, _)| position[*from] > position[*to]) {
        return;
    }
    let mut graph = DiGraph::<(), ()>::with_capacity(position.len(), edges.len());
    let ids: Vec<_> = position.iter().map(|_| graph.add_node(())).collect();
    for (from, to, _) in edges {
        graph.add_edge(ids[*from], ids[*to], ());
    }
    for scc in kosaraju_scc(&graph) {
        if (3..=MAX_SCC_SIZE).contains(&scc.len()) {
            let mut order: Vec<usize> = scc.iter().map(|node| node.index()).collect();
            order.sort_by_key(|node| position[*node]);
            let mut positions: Vec<usize> = order.iter().map(|node| position[*node]).collect();
            positions.sort_unstable();
            let is_entered = |node: &&usize| {
                edges.iter().any(|(from, to, _)| to == *node && !order.contains(from))
            };
            let entries = order.iter().filter(is_entered).count();
            insertion_search(&mut order, edges, entries <= 1);
            for (node, at) in order.iter().zip(positions) {
                position[*node] = at;
            }
        }
    }
}

/// Moves one node at a time to its best position, until no move helps.
fn insertion_search(order: &mut Vec<usize>, edges: &[(usize, usize, f64)], keeps_first: bool) {
    let index_of = |order: &[usize], node: usize| order.iter().position(|at| *at == node);
    let mut inner: Vec<(usize, usize, f64)> = Vec::new();
    for (from, to, weight) in edges {
        if from != to
            && let (Some(from), Some(to)) = (index_of(order, *from), index_of(order, *to))
        {
            // Weight only breaks ties between equal counts.
            inner.push((from, to, 1.0 + weight.clamp(0.0, 100.0) / 1e4));
        }
    }
    let count = order.len();
    let mut weights = vec![0.0f64; count * count];
    for (from, to, cost) in &inner {
        weights[from * count + to] += cost;
    }
    let mut sequence: Vec<usize> = (0..count).collect();
    for _ in 0..8 {
        let mut has_moved = false;
        for node in usize::from(keeps_first)..count {
            let Some(at) = sequence.iter().position(|other| *other == node) else { continue };
            let (mut best, mut best_at) = (-1e-9, at);
            // Moving ahead of `other` reverses the edges other -> node and restores the opposite
            // ones.
            let mut change = 0.0;
            for to in (usize::from(keeps_first)..at).rev() {
                let other = sequence[to];
                change += weights[other * count + node] - weights[node * count + other];
                if change < best {
                    (best, best_at) = (change, to);
                }
            }
            change = 0.0;
            for (to, other) in sequence.iter().enumerate().skip(at + 1) {
                change += weights[node * count + other] - weights[other * count + node];
                if change < best {
                    (best, best_at) = (change, to);
                }
            }
            if best_at != at {
                sequence.remove(at);
                sequence.insert(best_at, node);
                has_moved = true;
            }
        }
        if !has_moved {
            break;
        }
    }
    *order = sequence.iter().map(|index| order[*index]).collect();
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reversed_count(nodes: usize, edges: &[(usize, usize)]) -> usize {
        let edges: Vec<_> = edges.iter().map(|(from, to)| (*from, *to, 1.0)).collect();
        let reversed = reversed(nodes, &edges);
        let mut graph = DiGraph::<(), ()>::new();
        let ids: Vec<_> = (0..nodes).map(|_| graph.add_node(())).collect();
        for ((from, to, _), reversed) in edges.iter().zip(&reversed) {
            if from != to {
                let (from, to) = if *reversed { (to, from) } else { (from, to) };
                graph.add_edge(ids[*from], ids[*to], ());
            }
        }
        assert!(!petgraph::algo::is_cyclic_directed(&graph));
        reversed.iter().filter(|is_reversed| **is_reversed).count()
    }

    #[test]
    fn an_acyclic_graph_has_no_reversed_edges() {
        assert_eq!(reversed_count(4, &[(0, 1), (1, 2), (0, 2), (3, 2)]), 0);
        assert_eq!(reversed_count(2, &[(0, 0), (0, 1), (1, 1)]), 0);
    }

    #[test]
    fn the_back_edge_to_the_entry_is_reversed() {
        let edges = [(0, 1, 1.0), (1, 2, 1.0), (2, 0, 1.0)];
        assert_eq!(reversed(3, &edges), [false, false, true]);
    }

    #[test]
    fn local_search_reverses_fewer_edges_than_dfs() {
        // The search visits 0 1 2 3 and reverses 3 -> 1, 2 -> 1; entering 2 and 3 first reverses
        // only 1 -> 2.
        let edges = [(0, 1), (1, 2), (2, 3), (2, 1), (3, 1), (0, 2), (0, 3)];
        assert_eq!(reversed_count(4, &edges), 1);
    }
}
