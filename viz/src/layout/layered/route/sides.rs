//! Attaches steep edges to the long side of a node.
//!
//! Used by `route`. The first and last edge on a side may move to the adjacent side if nothing is
//! nearby, which reduces bending for an edge that travels far across for its length. All other
//! edges stay, so the edge order around the node is preserved.

use crate::layout::geometry::{Outline, Placed, Point};
use crate::layout::layered::layers::{Kind, Layers};
use crate::layout::layered::route::detour::turn;
use crate::layout::layered::route::{Passage, Scene};

/// Candidate attachment positions on a long side, as fractions of the node's `along` size from its
/// end.
const SHARES: [f64; 2] = [0.22, 0.5];
/// Minimum reduction in bend angle, in radians.
const WORTH: f64 = 0.2;
/// Clearance from the long side to a node and to a passing edge, in points.
const ROOM: (f64, f64) = (12.0, 60.0);
/// Minimum slope (across / along) at a long side, so that no edge grazes its node.
const STEEP: f64 = 0.5;

/// Returns the route `points`, or a straighter one attached to long sides of its nodes; `led`
/// reroutes between new endpoints.
pub(crate) fn straighter(
    scene: &Scene<'_>,
    placed: &Placed,
    passage: &Passage<'_>,
    points: Vec<Point>,
    led: impl Fn(&Passage<'_>) -> Option<Vec<Point>>,
) -> Vec<Point> {
    let mut best = points;
    let mut least = turning(&best);
    let mut ends = (passage.start, passage.end);
    for is_tail in [true, false] {
        if least < WORTH {
            break;
        }
        let own = ends;
        for at in candidates(scene, placed, passage, is_tail, &best).into_iter().flatten() {
            let (start, end) = if is_tail { (at, own.1) } else { (own.0, at) };
            let Some(way) = led(&Passage { start, end, ..*passage }) else { continue };
            let reversed = turning(&way);
            let far = if is_tail {
                way.get(1)
            } else {
                way.len().checked_sub(2).map(|index| &way[index])
            };
            let middle = placed.boxes[item(scene, passage, is_tail) as usize].center().y;
            let is_steep = far.is_some_and(|far| {
                let off = (far.y - at.y) * (at.y - middle).signum();
                off > STEEP * (far.x - at.x).abs()
            });
            if is_steep && reversed < least - WORTH {
                (best, least, ends) = (way, reversed, (start, end));
            }
        }
    }
    best
}

/// Returns the item at one endpoint of an edge.
fn item(scene: &Scene<'_>, passage: &Passage<'_>, is_tail: bool) -> u32 {
    let chain = &scene.layers.chains[passage.index];
    if is_tail { chain[0] } else { chain[chain.len() - 1] }
}

/// Returns the candidate attachment points, if any, on the long side that an edge heads towards.
fn candidates(
    scene: &Scene<'_>,
    placed: &Placed,
    passage: &Passage<'_>,
    is_tail: bool,
    way: &[Point],
) -> [Option<Point>; 2] {
    let Scene { net, layers, .. } = scene;
    let index = item(scene, passage, is_tail);
    let (rect, node) = (&placed.boxes[index as usize], &net.nodes[index as usize]);
    let last = way.len() - 1;
    let (end, next) = if is_tail { (way[0], way[1]) } else { (way[last], way[last - 1]) };
    let is_behind = next.y > end.y;
    let is_plain = node.outline == Outline::Rect && node.ports.is_empty() && node.anchor.is_none();
    if !is_plain
        || (is_behind && layers.loops[index as usize] > 0)
        || !is_outermost(scene, passage, index, is_tail, is_behind)
        || !has_room(scene, passage.places, index, is_behind)
    {
        return [None; 2];
    }
    let y = if is_behind { rect.bottom() } else { rect.y };
    SHARES.map(|share| {
        let x =
            if is_tail { rect.right() - share * rect.width } else { rect.x + share * rect.width };
        Some(Point { x, y })
    })
}

/// Whether an edge is the first or last on its side of a node.
fn is_outermost(
    scene: &Scene<'_>,
    passage: &Passage<'_>,
    item: u32,
    is_tail: bool,
    is_behind: bool,
) -> bool {
    let Layers { links, links_in, links_out, .. } = scene.layers;
    let (list, near) = if is_tail { (links_out, 0) } else { (links_in, 1) };
    let list = &list[item as usize];
    let offset = |link: &u32| scene.offsets[*link as usize][near];
    let Some(own) = list.iter().find(|link| links[**link as usize].arrow as usize == passage.index)
    else {
        return false;
    };
    let own = offset(own);
    list.iter().map(offset).all(|other| if is_behind { other <= own } else { other >= own })
}

/// Whether the long side of a node is clear of nearby nodes and passing edges.
fn has_room(scene: &Scene<'_>, places: &[u32], index: u32, is_behind: bool) -> bool {
    let Scene { layers, across, .. } = scene;
    let (item, place) = (&layers.items[index as usize], places[index as usize] as usize);
    let row = &layers.ranks[item.rank];
    let next =
        if is_behind { row.get(place + 1) } else { place.checked_sub(1).map(|index| &row[index]) };
    let Some(next) = next else { return true };
    let other = &layers.items[*next as usize];
    let (own, far) = (across.items[index as usize], across.items[*next as usize]);
    let room = if is_behind {
        far - other.before - (own + item.after)
    } else {
        own - item.before - (far + other.after)
    };
    room >= if matches!(other.kind, Kind::Dummy(_)) { ROOM.1 } else { ROOM.0 }
}

/// Returns a route's total bend angle, in radians.
fn turning(way: &[Point]) -> f64 {
    way.windows(3).map(|three| turn(&three[0], &three[1], &three[2])).sum()
}
