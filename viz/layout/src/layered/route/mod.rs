//! Edge routing around unrelated nodes and clusters.
//!
//! Step 10 of the layered layout. In each rank that an edge crosses, the obstacles on either side
//! bound a portal; the route is the shortest path through all portals. Space is reserved for
//! other edges between it and an obstacle, so edges around the same corner run in parallel.

pub(crate) mod detour;
pub(crate) mod funnel;
pub(crate) mod grid;
pub(crate) mod sides;

use crate::geometry::{Outline, Placed, PlacedEdge, Point, Rect, Splines};
use crate::layered::component::Component;
use crate::layered::layers::{EDGE_GAP, Kind, Layers};
use crate::layered::order::crossings::members;
use crate::layered::place::across::Across;
use crate::layered::place::along::Along;
use crate::layered::place::ports;
use crate::layered::rank::Ranking;
use crate::layered::route::detour::DetourRouter;
use crate::layered::route::funnel::{Portal, shortest_path};

/// Clearance between an edge and an obstacle, in points: across, along.
const CLEARANCE: (f64, f64) = (7.0, 3.0);
/// Clearance between an edge and the title of a cluster that it enters, in points.
const TITLE_CLEARANCE: f64 = 4.0;
/// Number of obstacles examined on either side of an edge in one rank.
const MAX_OBSTACLES: usize = 60;

/// The input of edge routing.
pub(crate) struct RouteScene<'a> {
    pub(crate) net: &'a Component,
    pub(crate) ranking: &'a Ranking,
    pub(crate) layers: &'a Layers,
    pub(crate) offsets: &'a [[f64; 2]],
    pub(crate) across: &'a Across,
    pub(crate) along: &'a Along,
}

/// Positions the nodes and clusters of a component and routes its edges.
pub(crate) fn route(scene: &RouteScene<'_>, splines: Splines) -> Placed {
    let RouteScene { net: component, layers, across, along, .. } = scene;
    let rect = |(unrouted, right): (f64, f64), (top, bottom): (f64, f64)| Rect {
        x: unrouted,
        y: top,
        width: right - unrouted,
        height: bottom - top,
    };
    let mut placed = Placed::default();
    for (index, node) in component.nodes.iter().enumerate() {
        let top = across.items[index] - node.across / 2.0;
        placed.nodes.push(rect(along.items[index], (top, top + node.across)));
    }
    for (index, position) in along.clusters.iter().enumerate() {
        placed.clusters.push(rect(*position, across.clusters[index]));
    }
    let positions = layers.positions();
    let cluster_members = members(component, layers);
    let mut is_own_cluster = vec![false; component.clusters.len()];
    let mut unrouted = Vec::new();
    let tracks = if splines == Splines::Orthogonal { scene.tracks() } else { Vec::new() };
    placed.edges = vec![PlacedEdge::default(); component.edges.len()];
    for (index, edge) in component.edges.iter().enumerate() {
        for end in [edge.from, edge.to] {
            component
                .ancestors(component.nodes[end].cluster)
                .for_each(|cluster| is_own_cluster[cluster] = true);
        }
        let needs_detour = ports::needs_detour(component, scene.ranking, index);
        let is_routable =
            !needs_detour && !scene.is_cut(&positions, &cluster_members, index, &is_own_cluster);
        let points =
            is_routable.then(|| scene.route_edge(&placed, &positions, index, &is_own_cluster));
        match points.flatten() {
            Some(mut points) => {
                if splines == Splines::Orthogonal {
                    let reversed = scene.ranking.reversed[index];
                    if reversed {
                        points.reverse();
                    }
                    points = scene.orthogonal(&points, &tracks, index);
                    if reversed {
                        points.reverse();
                    }
                }
                placed.edges[index].points = points;
            }
            None => unrouted.push(index),
        }
        placed.edges[index].label = scene.label(index);
        for end in [edge.from, edge.to] {
            component
                .ancestors(component.nodes[end].cluster)
                .for_each(|cluster| is_own_cluster[cluster] = false);
        }
    }
    if splines == Splines::Straight {
        for (edge, sized) in placed.edges.iter_mut().zip(&component.edges) {
            if let (Some(first), Some(last), true) =
                (edge.points.first(), edge.points.last(), sized.from != sized.to)
            {
                edge.points = vec![*first, *last];
            }
        }
    }
    if !unrouted.is_empty() {
        for index in DetourRouter::new(scene, &placed).route_all(&unrouted, &mut placed) {
            // Prefer rank-based routing to a different side over crossing an obstacle.
            let edge = &component.edges[index];
            let ends = [edge.from, edge.to].map(|end| component.nodes[end].cluster);
            is_own_cluster.iter_mut().enumerate().for_each(|(cluster, is_own_cluster)| {
                *is_own_cluster = ends.iter().any(|end| component.is_descendant(*end, cluster));
            });
            if !scene.is_cut(&positions, &cluster_members, index, &is_own_cluster)
                && let Some(points) = scene.route_edge(&placed, &positions, index, &is_own_cluster)
            {
                placed.edges[index].points = points;
            }
        }
    }
    for (edge, sized) in placed.edges.iter_mut().zip(&component.edges) {
        let clusters = [(sized.hints.to_cluster, true), (sized.hints.from_cluster, false)];
        for (cluster, at_head) in clusters {
            if let Some(cluster) = cluster.and_then(|cluster| placed.clusters.get(cluster)) {
                clip_to_cluster(&mut edge.points, cluster, at_head);
            }
        }
    }
    placed
}

impl RouteScene<'_> {
    /// Whether the ordering takes an edge from one side of an unrelated cluster to the other, with
    /// the cluster in between.
    fn is_cut(
        &self,
        positions: &[u32],
        cluster_members: &[Vec<u32>],
        index: usize,
        is_own_cluster: &[bool],
    ) -> bool {
        let chain = &self.layers.chains[index];
        let (Some(first), Some(last)) = (chain.first(), chain.last()) else { return false };
        let rank = |item: &u32| self.layers.items[*item as usize].rank;
        let (first, last) = (rank(first), rank(last));
        let foreign =
            cluster_members.iter().enumerate().filter(|(cluster, _)| !is_own_cluster[*cluster]);
        for (cluster, members) in foreign {
            let span = self.layers.spans[cluster];
            let mut side = None;
            for at in span.first.max(first)..=span.last.min(last) {
                let item = chain[at - first] as usize;
                let is_before = positions[item] < positions[members[at - span.first] as usize];
                if side.replace(is_before).is_some_and(|side| side != is_before) {
                    return true;
                }
            }
        }
        false
    }

    /// Routes an edge through the portals of its ranks, from tail to head.
    fn route_edge(
        &self,
        placed: &Placed,
        positions: &[u32],
        index: usize,
        is_own_cluster: &[bool],
    ) -> Option<Vec<Point>> {
        let chain = &self.layers.chains[index];
        let (first, last) = (*chain.first()?, *chain.last()?);
        let segment = |item: u32, segments: &[Vec<u32>]| {
            segments[item as usize]
                .iter()
                .copied()
                .find(|segment| {
                    let segment = &self.layers.segments[*segment as usize];
                    segment.edge as usize == index
                })
                .map(|segment| segment as usize)
        };
        let out = self.offsets[segment(first, &self.layers.segments_out)?][0];
        let into = self.offsets[segment(last, &self.layers.segments_in)?][1];
        let end = |item: u32, offset: f64, is_tail: bool| {
            let rect = &placed.nodes[item as usize];
            let node = &self.net.nodes[item as usize];
            let inset = inset(node.outline, rect.width, rect.height, offset);
            let x = if is_tail { rect.right() - inset } else { rect.x + inset };
            Point { x, y: rect.center().y + offset }
        };
        let (start, end) = (end(first, out, true), end(last, into, false));
        let request = RouteRequest { positions, is_own_cluster, index, start, end };
        // Prefer crossing the title of one of the edge's own clusters over any other obstacle.
        let titles = self.titles(placed, index);
        let shortest_route = |request: &RouteRequest<'_>| {
            self.shortest_route(request, &titles).or_else(|| self.shortest_route(request, &[]))
        };
        let mut points = shortest_route(&request)?;
        points = sides::straighten(self, placed, &request, points, shortest_route);
        if self.ranking.reversed[index] {
            points.reverse();
        }
        Some(points)
    }

    /// Returns the titles of the clusters around either endpoint. Other titles are avoided along
    /// with their clusters.
    fn titles(&self, placed: &Placed, index: usize) -> Vec<Rect> {
        let edge = &self.net.edges[index];
        let clusters = [edge.from, edge.to].map(|end| self.net.nodes[end].cluster);
        let shared = self.net.common_ancestor(clusters[0], clusters[1]);
        let from = self.net.ancestors(clusters[0]);
        let to = self.net.ancestors(clusters[1]).take_while(|at| Some(*at) != shared);
        let title = |cluster: usize| {
            let rect = &placed.clusters[cluster];
            let padding = &self.net.clusters[cluster].padding;
            padding.title_in((rect.x, rect.right()), (rect.y, rect.bottom()))
        };
        from.chain(to).filter_map(title).collect()
    }

    /// Returns the shortest path through an edge's portals.
    fn shortest_route(&self, request: &RouteRequest<'_>, titles: &[Rect]) -> Option<Vec<Point>> {
        let (chain, start, end) = (&self.layers.chains[request.index], request.start, request.end);
        let mut portals = Vec::with_capacity(chain.len() * 4);
        for item in chain {
            let bound = if Some(item) == chain.first() {
                (start.x, f64::INFINITY, start.y)
            } else if Some(item) == chain.last() {
                (f64::NEG_INFINITY, end.x, end.y)
            } else {
                (f64::NEG_INFINITY, f64::INFINITY, self.across.items[*item as usize])
            };
            self.portals(request, titles, *item, bound, &mut portals);
            if self.layers.items[*item as usize].kind == Kind::Label(request.index) {
                // The label hides the edge, so it may cross it diagonally.
                let item = *item as usize;
                let (middle, half) = (self.across.items[item], self.layers.items[item].before);
                let (from, end) = self.along.items[item];
                for along in [from, end] {
                    portals.push(Portal { along, low: middle - half, high: middle + half });
                }
            }
        }
        shortest_path(start, end, &mut portals)
    }

    /// Computes the portals around `item` in its rank, within `from..upto` along. `at` is the
    /// item's `across` coordinate, which is always free.
    fn portals(
        &self,
        request: &RouteRequest<'_>,
        titles: &[Rect],
        item: u32,
        (from, end, at): (f64, f64, f64),
        portals: &mut Vec<Portal>,
    ) {
        let rank = self.layers.items[item as usize].rank;
        let position = request.positions[item as usize] as usize;
        let row = &self.layers.ranks[rank];
        let mut before =
            self.obstacles(rank, row[..position].iter().rev(), request.is_own_cluster, false);
        let mut after =
            self.obstacles(rank, row[position + 1..].iter(), request.is_own_cluster, true);
        let limits = self.limits(rank);
        for title in titles {
            let from = (title.x - CLEARANCE.1).max(limits.0);
            let end = (title.right() + CLEARANCE.1).min(limits.1);
            if from > end {
                continue;
            }
            if at < title.center().y {
                after.push(RouteObstacle { from, to: end, bound: title.y - TITLE_CLEARANCE });
            } else {
                before.push(RouteObstacle {
                    from,
                    to: end,
                    bound: title.bottom() + TITLE_CLEARANCE,
                });
            }
        }
        let bounds = before.iter().chain(&after).flat_map(|obstacle| [obstacle.from, obstacle.to]);
        for along in bounds.filter(|along| *along > from && *along < end) {
            let covers = |obstacle: &&RouteObstacle| obstacle.from <= along && along <= obstacle.to;
            let low = before
                .iter()
                .filter(covers)
                .map(|obstacle| obstacle.bound)
                .fold(f64::NEG_INFINITY, f64::max);
            let high = after
                .iter()
                .filter(covers)
                .map(|obstacle| obstacle.bound)
                .fold(f64::INFINITY, f64::min);
            portals.push(Portal { along, low: low.min(at), high: high.max(at) });
        }
    }

    /// Returns the obstacles on one side of an edge in a rank, nearest first, except those occluded
    /// by nearer ones.
    fn obstacles<'b>(
        &self,
        rank: usize,
        row: impl Iterator<Item = &'b u32>,
        is_own_cluster: &[bool],
        is_after: bool,
    ) -> Vec<RouteObstacle> {
        let mut found: Vec<RouteObstacle> = Vec::new();
        let mut reserved = 0.0;
        let (mut covered, mut seen) = (None::<(f64, f64)>, 0);
        let limits = self.limits(rank);
        for item in row {
            let id = *item as usize;
            let item = &self.layers.items[id];
            let foreign = self.net.ancestors(item.cluster).filter(|at| !is_own_cluster[*at]).last();
            let space = CLEARANCE.0 + reserved;
            let (along, bound) = match (foreign, item.kind) {
                (Some(cluster), _) => {
                    let (first, last) = self.across.clusters[cluster];
                    (self.along.clusters[cluster], if is_after { first } else { last })
                }
                (None, Kind::Dummy(_)) => {
                    reserved += EDGE_GAP;
                    continue;
                }
                (None, Kind::Placeholder) => continue,
                (None, Kind::Node(_) | Kind::Label(_)) => {
                    let middle = self.across.items[id];
                    let bound = if is_after { middle - item.before } else { middle + item.after };
                    (self.along.items[id], bound)
                }
            };
            let from = (along.0 - CLEARANCE.1).max(limits.0);
            let end = (along.1 + CLEARANCE.1).min(limits.1);
            let bound = if is_after { bound - space } else { bound + space };
            let is_hidden = covered.is_some_and(|(a, b)| a <= from && end <= b);
            if !is_hidden && from <= end {
                found.push(RouteObstacle { from, to: end, bound });
                covered = Some(covered.map_or((from, end), |(a, b)| (a.min(from), b.max(end))));
            }
            seen += 1;
            if covered.is_some_and(|(a, b)| a <= limits.0 && limits.1 <= b) {
                break;
            }
            if seen == MAX_OBSTACLES {
                // Anything further away is not examined, so treat it as blocked.
                found.push(RouteObstacle { from: limits.0, to: limits.1, bound });
                break;
            }
        }
        found
    }

    /// Returns the `along` range in which a rank constrains edges: nearly to the middle of its
    /// adjacent gaps, clear of its own and its neighbour's borders.
    fn limits(&self, rank: usize) -> (f64, f64) {
        let middle = |gap: usize| f64::midpoint(self.along.gaps[gap].0, self.along.gaps[gap].1);
        let before = rank.checked_sub(1).map_or(f64::NEG_INFINITY, |gap| middle(gap) + 1.0);
        let is_last = rank + 1 == self.along.ranks.len();
        (before, if is_last { f64::INFINITY } else { middle(rank) - 1.0 })
    }

    /// Makes a route orthogonal. It changes `across` position in the gaps between ranks, with one
    /// track per segment.
    fn orthogonal(&self, points: &[Point], tracks: &[f64], index: usize) -> Vec<Point> {
        let chain = &self.layers.chains[index];
        let (Some(start), Some(end)) = (points.first(), points.last()) else { return Vec::new() };
        let mut route = vec![*start];
        let mut at = start.y;
        for pair in chain.windows(2) {
            let is_last = Some(&pair[1]) == chain.last();
            let to = if is_last { end.y } else { self.across.items[pair[1] as usize] };
            let segment = self.layers.segments_out[pair[0] as usize]
                .iter()
                .find(|segment| self.layers.segments[**segment as usize].edge as usize == index);
            if let Some(segment) = segment.filter(|_| (to - at).abs() > 1e-6) {
                let x = tracks[*segment as usize];
                route.push(Point { x, y: at });
                route.push(Point { x, y: to });
                at = to;
            }
        }
        route.push(*end);
        route
    }

    /// Assigns each segment a track, spread over its gap. Segments that go furthest up come first, so
    /// that few cross twice.
    fn tracks(&self) -> Vec<f64> {
        let mut tracks = vec![0.0; self.layers.segments.len()];
        let mut gaps: Vec<Vec<u32>> = vec![Vec::new(); self.layers.ranks.len()];
        for (index, segment) in self.layers.segments.iter().enumerate() {
            gaps[self.layers.items[segment.ends[0] as usize].rank].push(index as u32);
        }
        let at = |item: u32| self.across.items[item as usize];
        for (rank, mut segments) in gaps.into_iter().enumerate() {
            segments.sort_by(|a, b| {
                let key = |segment: u32| {
                    let [from, to] = self.layers.segments[segment as usize].ends;
                    let (from, to) = (at(from), at(to));
                    // Going up, the upper one turns first; going down, the lower one.
                    if to < from { (0, from) } else { (1, -from) }
                };
                let (a, b) = (key(*a), key(*b));
                a.0.cmp(&b.0).then(a.1.total_cmp(&b.1))
            });
            let (from, end) = self.along.gaps[rank];
            let step = (end - from) / (segments.len() + 1) as f64;
            for (position, segment) in segments.iter().enumerate() {
                tracks[*segment as usize] = from + step * (position + 1) as f64;
            }
        }
        tracks
    }

    /// Returns the position of an edge's label, if it has an item in the ranks.
    fn label(&self, index: usize) -> Option<Rect> {
        let is_label = |item: &&u32| self.layers.items[**item as usize].kind == Kind::Label(index);
        let item = *self.layers.chains[index].iter().find(is_label)? as usize;
        let (from, end) = self.along.items[item];
        let Kind::Label(_) = self.layers.items[item].kind else { return None };
        let half = self.layers.items[item].before;
        Some(Rect {
            x: from,
            y: self.across.items[item] - half,
            width: end - from,
            height: 2.0 * half,
        })
    }
}

/// An edge being routed through the ranks.
#[derive(Clone, Copy)]
pub(crate) struct RouteRequest<'a> {
    pub(crate) positions: &'a [u32],
    /// Clusters around either end.
    pub(crate) is_own_cluster: &'a [bool],
    pub(crate) index: usize,
    pub(crate) start: Point,
    pub(crate) end: Point,
}

/// An obstacle: its `along` extent, and the last `across` coordinate that an edge may use.
#[derive(Clone, Copy, Debug)]
struct RouteObstacle {
    from: f64,
    to: f64,
    bound: f64,
}

/// Returns the inset of an outline from its bounding rectangle, at `offset` from the centre.
pub(crate) fn inset(outline: Outline, along: f64, across: f64, offset: f64) -> f64 {
    let fraction = (2.0 * offset / across.max(1e-6)).clamp(-1.0, 1.0).abs();
    let half = along / 2.0;
    match outline {
        Outline::Rect => 0.0,
        Outline::Ellipse => half * (1.0 - (1.0 - fraction * fraction).sqrt()),
        Outline::Diamond => half * fraction,
    }
}

/// Clips the end (or start) of a route to a cluster's border.
fn clip_to_cluster(points: &mut Vec<Point>, cluster: &Rect, at_head: bool) {
    if at_head {
        points.reverse();
    }
    // Walk outwards to the first segment that exits.
    let is_inside = |at: &Point| {
        at.x >= cluster.x
            && at.x <= cluster.right()
            && at.y >= cluster.y
            && at.y <= cluster.bottom()
    };
    if points.first().is_some_and(is_inside)
        && let Some(out) = points.iter().position(|at| !is_inside(at))
    {
        let (a, b) = (points[out - 1], points[out]);
        let mut fraction = 1.0f64;
        for (from, step, low, high) in [
            (a.x, b.x - a.x, cluster.x, cluster.right()),
            (a.y, b.y - a.y, cluster.y, cluster.bottom()),
        ] {
            if step.abs() > 1e-9 {
                let to = if step > 0.0 { high } else { low };
                fraction = fraction.min(((to - from) / step).max(0.0));
            }
        }
        let border = Point { x: a.x + (b.x - a.x) * fraction, y: a.y + (b.y - a.y) * fraction };
        points.splice(..out, [border]);
    }
    if at_head {
        points.reverse();
    }
}
