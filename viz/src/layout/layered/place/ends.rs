//! Port assignment: the points where edges attach to their nodes.
//!
//! Step 7 of the layered layout. The edges on one side of a node, or on one row of a record, are
//! distributed in the order of their opposite endpoints, so that they neither cross nor overlap.

use raftlens_tracer::sorting::Order as _;

use crate::layout::layered::frame::Node;
use crate::layout::layered::layers::{Layers, Link};
use crate::layout::layered::net::{Net, NetArrow};
use crate::layout::layered::order::crossings::value;
use crate::layout::layered::rank::Ranking;

/// Maximum spacing between two edges on the same side, in points.
const SPREAD: f64 = 7.0;
/// Fraction of a side that edges may attach to.
const USABLE: f64 = 0.72;

/// Returns each link's `across` offsets from the centres of its two items.
pub(crate) fn offsets(net: &Net, ranking: &Ranking, layers: &Layers) -> Vec<[f64; 2]> {
    let places = layers.places();
    let mut offsets = vec![[0.0; 2]; layers.links.len()];
    for (node, sized) in net.nodes.iter().enumerate() {
        for (links, near) in [(&layers.links_in[node], 1), (&layers.links_out[node], 0)] {
            let mut groups: Vec<(Option<usize>, Vec<u32>)> = Vec::new();
            for link in links {
                let port = port_at(net, ranking, &layers.links[*link as usize], near);
                match groups.iter_mut().find(|(known, _)| *known == port) {
                    Some((_, list)) => list.push(*link),
                    None => groups.push((port, vec![*link])),
                }
            }
            for (port, mut list) in groups {
                let far = 1 - near;
                list.order_by_key(|link| {
                    let link = &layers.links[*link as usize];
                    (value(&places, link.ends[far], link.keys[far]), link.arrow)
                });
                let (middle, room) = meets(sized, port);
                let count = list.len();
                let step = if count > 1 { SPREAD.min(room / (count - 1) as f64) } else { 0.0 };
                for (index, link) in list.iter().enumerate() {
                    let shift = step * (index as f64 - (count - 1) as f64 / 2.0);
                    offsets[*link as usize][near] = middle - sized.across / 2.0 + shift;
                }
            }
        }
    }
    offsets
}

/// Returns the port of the link's edge at the link's `near` endpoint.
fn port_at(net: &Net, ranking: &Ranking, link: &Link, near: usize) -> Option<usize> {
    let arrow = &net.arrows[link.arrow as usize];
    let is_tail = (near == 0) != ranking.reversed[link.arrow as usize];
    if is_tail { arrow.from_port } else { arrow.to_port }
}

/// Returns the centre of a node's attachment range, from its lower `across` bound, and the range's
/// extent.
pub(crate) fn meets(node: &Node, port: Option<usize>) -> (f64, f64) {
    match (port, node.anchor) {
        (Some(port), _) => {
            let (from, upto) = node.ports[port].across;
            (f64::midpoint(from, upto), (upto - from) * USABLE)
        }
        (None, Some(anchor)) => (anchor, (2.0 * anchor.min(node.across - anchor)) * USABLE),
        (None, None) => (node.across / 2.0, node.across * USABLE),
    }
}

/// Whether an edge must attach to a side that does not face its other ranks.
pub(crate) fn is_contrary(net: &Net, ranking: &Ranking, arrow: usize) -> bool {
    use crate::layout::layered::frame::End;
    let NetArrow { from, to, from_port, to_port, .. } = net.arrows[arrow];
    let side =
        |node: usize, port: Option<usize>| port.and_then(|port| net.nodes[node].ports[port].side);
    let reversed = ranking.reversed[arrow];
    let (out, into) = if reversed { (End::Front, End::Back) } else { (End::Back, End::Front) };
    side(from, from_port).is_some_and(|asked| asked != out)
        || side(to, to_port).is_some_and(|asked| asked != into)
}
