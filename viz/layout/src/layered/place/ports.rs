//! Port assignment: the points where edges attach to their nodes.
//!
//! Step 7 of the layered layout. The edges on one side of a node, or on one row of a record, are
//! distributed in the order of their opposite endpoints, so that they neither cross nor overlap.

use crate::layered::component::{Component, ComponentEdge};
use crate::layered::frame::FrameNode;
use crate::layered::layers::{Layers, Segment};
use crate::layered::order::crossings::sort_key;
use crate::layered::rank::Ranking;

/// Maximum spacing between two edges on the same side, in points.
const MAX_SPACING: f64 = 7.0;
/// Fraction of a side that edges may attach to.
const USABLE_FRACTION: f64 = 0.72;

/// Returns each segment's `across` offsets from the centres of its two items.
pub(crate) fn offsets(component: &Component, ranking: &Ranking, layers: &Layers) -> Vec<[f64; 2]> {
    let positions = layers.positions();
    let mut offsets = vec![[0.0; 2]; layers.segments.len()];
    for (node, sized) in component.nodes.iter().enumerate() {
        for (segments, near) in [(&layers.segments_in[node], 1), (&layers.segments_out[node], 0)] {
            let mut groups: Vec<(Option<usize>, Vec<u32>)> = Vec::new();
            for segment in segments {
                let port = port_at(component, ranking, &layers.segments[*segment as usize], near);
                match groups.iter_mut().find(|(known, _)| *known == port) {
                    Some((_, list)) => list.push(*segment),
                    None => groups.push((port, vec![*segment])),
                }
            }
            for (port, mut list) in groups {
                let far = 1 - near;
                list.sort_by_key(|segment| {
                    let segment = &layers.segments[*segment as usize];
                    (sort_key(&positions, segment.ends[far], segment.port_keys[far]), segment.edge)
                });
                let (middle, extent) = attachment_range(sized, port);
                let count = list.len();
                let step =
                    if count > 1 { MAX_SPACING.min(extent / (count - 1) as f64) } else { 0.0 };
                for (index, segment) in list.iter().enumerate() {
                    let shift = step * (index as f64 - (count - 1) as f64 / 2.0);
                    offsets[*segment as usize][near] = middle - sized.across / 2.0 + shift;
                }
            }
        }
    }
    offsets
}

/// Returns the port of the segment's edge at the segment's `near` endpoint.
fn port_at(
    component: &Component,
    ranking: &Ranking,
    segment: &Segment,
    near: usize,
) -> Option<usize> {
    let edge = &component.edges[segment.edge as usize];
    let is_tail = (near == 0) != ranking.reversed[segment.edge as usize];
    if is_tail { edge.from_port } else { edge.to_port }
}

/// Returns the centre of a node's attachment range, from its lower `across` bound, and the range's
/// extent.
pub(crate) fn attachment_range(node: &FrameNode, port: Option<usize>) -> (f64, f64) {
    match (port, node.anchor) {
        (Some(port), _) => {
            let (from, end) = node.ports[port].across;
            (f64::midpoint(from, end), (end - from) * USABLE_FRACTION)
        }
        (None, Some(anchor)) => {
            (anchor, (2.0 * anchor.min(node.across - anchor)) * USABLE_FRACTION)
        }
        (None, None) => (node.across / 2.0, node.across * USABLE_FRACTION),
    }
}

/// Whether an edge must attach to a side that does not face its other ranks.
pub(crate) fn needs_detour(component: &Component, ranking: &Ranking, edge: usize) -> bool {
    use crate::layered::frame::Face;
    let ComponentEdge { from, to, from_port, to_port, .. } = component.edges[edge];
    let side = |node: usize, port: Option<usize>| {
        port.and_then(|port| component.nodes[node].ports[port].side)
    };
    let reversed = ranking.reversed[edge];
    let (out, into) = if reversed { (Face::Front, Face::Back) } else { (Face::Back, Face::Front) };
    side(from, from_port).is_some_and(|requested| requested != out)
        || side(to, to_port).is_some_and(|requested| requested != into)
}
