//! Sort keys for orderings: by neighbour positions, graph traversal, input order or a previous
//! layout.
//!
//! Used by `search`.

use crate::layered::component::Component;
use crate::layered::layers::{Kind, Layers};
use crate::layered::order::crossings::sort_key;

/// The heuristic that positions an item relative to its neighbours.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Heuristic {
    Median,
    Barycenter,
}

/// Returns the median or barycentre of an item's neighbours in the previous rank; `None` without
/// any.
pub(crate) fn neighbour_position(
    layers: &Layers,
    positions: &[u32],
    item: u32,
    heuristic: Heuristic,
    is_forward: bool,
) -> Option<f64> {
    let (segments, far_end) = if is_forward {
        (&layers.segments_in[item as usize], 0)
    } else {
        (&layers.segments_out[item as usize], 1)
    };
    let at = |segment: &u32| {
        let segment = &layers.segments[*segment as usize];
        f64::from(sort_key(positions, segment.ends[far_end], segment.port_keys[far_end])) / 64.0
    };
    match segments.len() {
        0 => None,
        1 => Some(at(&segments[0])),
        2 => Some(f64::midpoint(at(&segments[0]), at(&segments[1]))),
        count if heuristic == Heuristic::Barycenter => {
            Some(segments.iter().map(at).sum::<f64>() / count as f64)
        }
        count => {
            let mut all: Vec<f64> = segments.iter().map(at).collect();
            all.sort_unstable_by(f64::total_cmp);
            let middle = count / 2;
            if count % 2 == 1 {
                return Some(all[middle]);
            }
            // Weighted median: between the two middle values, biased to the denser side.
            let (left, right) = (all[middle - 1] - all[0], all[count - 1] - all[middle]);
            let sum = left + right;
            let fraction = if sum > 0.0 { left / sum } else { 0.5 };
            Some(all[middle - 1] + (all[middle] - all[middle - 1]) * fraction)
        }
    }
}

/// Returns keys from a depth-first search along or against the edges.
pub(crate) fn depth_first_keys(layers: &Layers, is_forward: bool) -> Vec<f64> {
    let mut keys = vec![f64::NAN; layers.items.len()];
    let mut next = 0.0;
    let (out, into, far_end) = if is_forward {
        (&layers.segments_out, &layers.segments_in, 1)
    } else {
        (&layers.segments_in, &layers.segments_out, 0)
    };
    let roots = (0..layers.items.len()).filter(|item| into[*item].is_empty());
    for root in roots.chain(0..layers.items.len()) {
        let mut stack = vec![root as u32];
        while let Some(item) = stack.pop() {
            if !keys[item as usize].is_nan() {
                continue;
            }
            keys[item as usize] = next;
            next += 1.0;
            let heads = out[item as usize].iter().rev();
            stack.extend(heads.map(|segment| layers.segments[*segment as usize].ends[far_end]));
        }
    }
    keys
}

/// Returns keys from the node positions of a previous layout.
pub(crate) fn previous_layout_keys(component: &Component, layers: &Layers) -> Vec<f64> {
    interpolate_keys(component, layers, |node| component.previous[node])
}

/// Returns keys from the input order.
pub(crate) fn input_order_keys(component: &Component, layers: &Layers) -> Vec<f64> {
    interpolate_keys(component, layers, |node| Some(node as f64))
}

/// Returns keys from `node_key` for nodes, interpolated between endpoints for dummy nodes. A node without
/// a key gets the mean of its neighbours that have one.
fn interpolate_keys(
    component: &Component,
    layers: &Layers,
    node_key: impl Fn(usize) -> Option<f64>,
) -> Vec<f64> {
    let mut known: Vec<Option<f64>> = (0..component.nodes.len()).map(&node_key).collect();
    for _ in 0..3 {
        let before = known.clone();
        for (node, key) in known.iter_mut().enumerate().filter(|(_, key)| key.is_none()) {
            let near = component.edges.iter().filter_map(|edge| match node {
                node if node == edge.from => before[edge.to],
                node if node == edge.to => before[edge.from],
                _ => None,
            });
            let (sum, count) = near.fold((0.0, 0.0), |(sum, count), at| (sum + at, count + 1.0));
            *key = (count > 0.0).then(|| sum / count);
        }
    }
    let key = |node: usize| known[node].unwrap_or(0.0);
    let between = |edge: usize, rank: usize| {
        let edge = &component.edges[edge];
        let ends = [edge.from, edge.to].map(|end| (layers.items[end].rank as f64, key(end)));
        let length = ends[1].0 - ends[0].0;
        let fraction = if length == 0.0 { 0.5 } else { (rank as f64 - ends[0].0) / length };
        ends[0].1 + (ends[1].1 - ends[0].1) * fraction
    };
    layers
        .items
        .iter()
        .map(|item| match item.kind {
            Kind::Node(node) => key(node),
            Kind::Dummy(edge) | Kind::Label(edge) => between(edge, item.rank),
            Kind::Placeholder => 0.0,
        })
        .collect()
}
