//! Attaches steep edges to the long side of a node.
//!
//! Used by `route`. The first and last edge on a side may move to the adjacent side if nothing is
//! nearby, which reduces bending for an edge that travels far across for its length. All other
//! edges stay, so the edge order around the node is preserved.

use crate::geometry::{Outline, Placed, Point};
use crate::layered::layers::{Kind, Layers};
use crate::layered::route::detour::bend_angle;
use crate::layered::route::{RouteRequest, RouteScene};

/// Candidate attachment positions on a long side, as fractions of the node's `along` size from its
/// end.
const ATTACHMENT_FRACTIONS: [f64; 2] = [0.22, 0.5];
/// Minimum reduction in bend angle, in radians.
const MIN_BEND_GAIN: f64 = 0.2;
/// Clearance from the long side to a node and to a passing edge, in points.
const CLEARANCE: (f64, f64) = (12.0, 60.0);
/// Minimum slope (across / along) at a long side, so that no edge grazes its node.
const MIN_SLOPE: f64 = 0.5;

/// Returns the route `points`, or a straighter one attached to long sides of its nodes; `shortest_route`
/// reroutes between new endpoints.
pub(crate) fn straighten(
    scene: &RouteScene<'_>,
    placed: &Placed,
    request: &RouteRequest<'_>,
    points: Vec<Point>,
    shortest_route: impl Fn(&RouteRequest<'_>) -> Option<Vec<Point>>,
) -> Vec<Point> {
    let mut best = points;
    let mut best_bend = total_bend(&best);
    let mut ends = (request.start, request.end);
    for is_tail in [true, false] {
        if best_bend < MIN_BEND_GAIN {
            break;
        }
        let own = ends;
        for at in candidates(scene, placed, request, is_tail, &best).into_iter().flatten() {
            let (start, end) = if is_tail { (at, own.1) } else { (own.0, at) };
            let Some(route) = shortest_route(&RouteRequest { start, end, ..*request }) else {
                continue;
            };
            let bend = total_bend(&route);
            let far = if is_tail {
                route.get(1)
            } else {
                route.len().checked_sub(2).map(|index| &route[index])
            };
            let middle = placed.nodes[item(scene, request, is_tail) as usize].center().y;
            let is_steep = far.is_some_and(|far| {
                let off = (far.y - at.y) * (at.y - middle).signum();
                off > MIN_SLOPE * (far.x - at.x).abs()
            });
            if is_steep && bend < best_bend - MIN_BEND_GAIN {
                (best, best_bend, ends) = (route, bend, (start, end));
            }
        }
    }
    best
}

/// Returns the item at one endpoint of an edge.
fn item(scene: &RouteScene<'_>, request: &RouteRequest<'_>, is_tail: bool) -> u32 {
    let chain = &scene.layers.chains[request.index];
    if is_tail { chain[0] } else { chain[chain.len() - 1] }
}

/// Returns the candidate attachment points, if any, on the long side that an edge heads towards.
fn candidates(
    scene: &RouteScene<'_>,
    placed: &Placed,
    request: &RouteRequest<'_>,
    is_tail: bool,
    route: &[Point],
) -> [Option<Point>; 2] {
    let RouteScene { net: component, layers, .. } = scene;
    let index = item(scene, request, is_tail);
    let (rect, node) = (&placed.nodes[index as usize], &component.nodes[index as usize]);
    let last = route.len() - 1;
    let (end, next) = if is_tail { (route[0], route[1]) } else { (route[last], route[last - 1]) };
    let is_after = next.y > end.y;
    let is_plain = node.outline == Outline::Rect && node.ports.is_empty() && node.anchor.is_none();
    if !is_plain
        || (is_after && layers.loops[index as usize] > 0)
        || !is_outermost(scene, request, index, is_tail, is_after)
        || !has_clearance(scene, request.positions, index, is_after)
    {
        return [None; 2];
    }
    let y = if is_after { rect.bottom() } else { rect.y };
    ATTACHMENT_FRACTIONS.map(|fraction| {
        let x = if is_tail {
            rect.right() - fraction * rect.width
        } else {
            rect.x + fraction * rect.width
        };
        Some(Point { x, y })
    })
}

/// Whether an edge is the first or last on its side of a node.
fn is_outermost(
    scene: &RouteScene<'_>,
    request: &RouteRequest<'_>,
    item: u32,
    is_tail: bool,
    is_after: bool,
) -> bool {
    let Layers { segments, segments_in: links_in, segments_out: links_out, .. } = scene.layers;
    let (list, near) = if is_tail { (links_out, 0) } else { (links_in, 1) };
    let list = &list[item as usize];
    let offset = |segment: &u32| scene.offsets[*segment as usize][near];
    let Some(own) =
        list.iter().find(|segment| segments[**segment as usize].edge as usize == request.index)
    else {
        return false;
    };
    let own = offset(own);
    list.iter().map(offset).all(|other| if is_after { other <= own } else { other >= own })
}

/// Whether the long side of a node is clear of nearby nodes and passing edges.
fn has_clearance(scene: &RouteScene<'_>, positions: &[u32], index: u32, is_after: bool) -> bool {
    let RouteScene { layers, across, .. } = scene;
    let (item, position) = (&layers.items[index as usize], positions[index as usize] as usize);
    let row = &layers.ranks[item.rank];
    let next = if is_after {
        row.get(position + 1)
    } else {
        position.checked_sub(1).map(|index| &row[index])
    };
    let Some(next) = next else { return true };
    let other = &layers.items[*next as usize];
    let (own, far) = (across.items[index as usize], across.items[*next as usize]);
    let space = if is_after {
        far - other.before - (own + item.after)
    } else {
        own - item.before - (far + other.after)
    };
    space >= if matches!(other.kind, Kind::Dummy(_)) { CLEARANCE.1 } else { CLEARANCE.0 }
}

/// Returns a route's total bend angle, in radians.
fn total_bend(route: &[Point]) -> f64 {
    route.windows(3).map(|three| bend_angle(&three[0], &three[1], &three[2])).sum()
}
