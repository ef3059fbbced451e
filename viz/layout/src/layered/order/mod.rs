//! Crossing minimization: orders the items within each rank.
//!
//! Step 6 of the layered layout. `search` finds a good ordering, and this module tries both ways
//! for edges to pass through the clusters of their endpoints.

pub(crate) mod crossings;
mod search;
mod sort_keys;
mod transpose;

use crate::layered::component::Component;
use crate::layered::layers::Layers;
use crate::layered::order::search::search;
use crate::layered::rank::Ranking;

/// Returns the layers of a ranked component in the best ordering found.
///
/// An edge either stays in the clusters of its endpoints as long as it can, or exits them
/// immediately. The second is chosen, for all edges, only if it costs less.
pub(crate) fn order(component: &Component, ranking: &Ranking) -> Layers {
    let mut staying = Layers::new(component, ranking, false);
    let cost = search(component, &mut staying);

    let has_previous = component.previous.iter().any(Option::is_some);
    if cost == 0 || has_previous || !has_edge_inside_cluster(component, &staying) {
        return staying;
    }

    let mut exiting = Layers::new(component, ranking, true);
    if search(component, &mut exiting) < cost { exiting } else { staying }
}

/// Returns whether any edge passes a rank inside a cluster that has only one of its endpoints.
fn has_edge_inside_cluster(component: &Component, layers: &Layers) -> bool {
    component.edges.iter().zip(&layers.chains).any(|(edge, chain)| {
        let [_, dummies @ .., _] = chain.as_slice() else { return false };
        let [from, to] = [edge.from, edge.to].map(|end| component.nodes[end].cluster);
        let shared = component.common_ancestor(from, to);
        dummies.iter().any(|item| layers.items[*item as usize].cluster != shared)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::geometry::{SizedCluster, SizedEdge, SizedGraph, SizedNode};
    use crate::layered::frame::Frame;
    use crate::layered::rank::rank;

    /// Returns the ordered ranks, as node numbers, of a graph of `nodes` nodes in one cluster.
    fn ordered(nodes: usize, edges: &[(usize, usize)]) -> Vec<Vec<u32>> {
        let node = SizedNode { cluster: Some(0), ..SizedNode::default() };
        let edge = |&(from, to): &(usize, usize)| SizedEdge { from, to, ..SizedEdge::default() };
        let graph = SizedGraph {
            nodes: vec![node; nodes],
            clusters: vec![SizedCluster::default()],
            edges: edges.iter().map(edge).collect(),
            ..SizedGraph::default()
        };

        let component = &Component::split(&graph, &Frame::new(&graph))[0];
        order(component, &rank(component)).ranks
    }

    #[test]
    fn items_without_crossings_keep_input_order() {
        assert_eq!(ordered(4, &[(0, 1), (0, 2), (0, 3)]), [vec![0], vec![1, 2, 3]]);
        let two = [(0, 1), (0, 2), (1, 4), (1, 3), (2, 5)];
        assert_eq!(ordered(6, &two), [vec![0], vec![1, 2], vec![3, 4, 5]]);
    }

    #[test]
    fn a_crossing_of_the_input_order_is_removed() {
        let ranks = ordered(5, &[(0, 1), (0, 2), (1, 4), (2, 3)]);
        let callers_and_callees = [&ranks[1][..], &ranks[2][..]];
        assert!(matches!(callers_and_callees, [[1, 2], [4, 3]] | [[2, 1], [3, 4]]), "{ranks:?}");
    }
}
