//! Routes the edges that rank-based routing cannot handle: flat (same-rank) edges, self-loops, and
//! edges that must attach to an unusual side of a node.
//!
//! The last step of the layered layout for a component; it applies to few edges. A* finds the
//! cheapest path (length plus a bend penalty) in the visibility graph of obstacle corners. The
//! visibility graph is built lazily, only where the search reaches.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};

use crate::geometry::{Placed, Point, Rect};
use crate::layered::frame::{Face, FrameNode};
use crate::layered::layers::LOOP_SPACE;
use crate::layered::place::ports::attachment_range;
use crate::layered::route::grid::{Grid, Obstacle};
use crate::layered::route::{RouteScene, inset};

/// Clearance between a detour and obstacles, in points.
const CLEARANCE: f64 = 5.0;
/// Depth to which a detour may touch an obstacle, in points. It is half of what `layout_violations`
/// allows, so that rounding cannot turn a touch into a violation.
const BORDER_TOLERANCE: f64 = 0.25;
/// Length of the straight stub where an edge leaves its node, in points.
const STUB: f64 = 9.0;
/// Gap between two self-loops on the back of a node, in points.
const PORT_LOOP_GAP: f64 = 3.0;
/// Number of such loops that may be around the innermost. It bounds the tries for each loop, and is three
/// times what the default rank separation has space for.
const MAX_PORT_LOOP_NESTING: usize = 27;
/// Bend penalty per radian, in points.
const BEND_PENALTY: f64 = 14.0;
/// Number of nearby nodes and clusters whose corners are candidate vertices: few at first, more if
/// that finds no path.
const CANDIDATE_OBSTACLES: [usize; 2] = [48, 160];
/// Maximum number of vertices that one search may settle.
const MAX_SETTLED: usize = 3000;

/// The detour router for one component.
pub(crate) struct DetourRouter<'a> {
    scene: &'a RouteScene<'a>,
    nodes: Vec<Rect>,
    clusters: Vec<Rect>,
    grid: Grid,
}

impl<'a> DetourRouter<'a> {
    pub(crate) fn new(scene: &'a RouteScene<'a>, placed: &Placed) -> Self {
        let mut router = DetourRouter {
            scene,
            nodes: placed.nodes.clone(),
            clusters: placed.clusters.clone(),
            grid: Grid::default(),
        };
        let nodes = (0..router.nodes.len()).map(Obstacle::Node);
        let all = nodes.chain((0..router.clusters.len()).map(Obstacle::Cluster));
        // A stub ends at its node, so use the node's rectangle without clearance.
        let rects: Vec<(Obstacle, Rect)> =
            all.map(|obstacle| (obstacle, router.rect(obstacle, -BORDER_TOLERANCE))).collect();
        router.grid = Grid::new(rects);
        router
    }

    fn rect(&self, obstacle: Obstacle, margin: f64) -> Rect {
        let rect = match obstacle {
            Obstacle::Node(index) => &self.nodes[index],
            Obstacle::Cluster(index) => &self.clusters[index],
        };
        Rect {
            x: rect.x - margin,
            y: rect.y - margin,
            width: rect.width + 2.0 * margin,
            height: rect.height + 2.0 * margin,
        }
    }

    /// Routes the edges in `unrouted`; returns those for which no path was found.
    pub(crate) fn route_all(&self, unrouted: &[usize], placed: &mut Placed) -> Vec<usize> {
        let mut failed = Vec::new();
        let mut loops: HashMap<usize, usize> = HashMap::new();
        for index in unrouted {
            let edge = &self.scene.net.edges[*index];
            placed.edges[*index].points = if edge.from == edge.to {
                let count = loops.entry(edge.from).or_default();
                *count += 1;
                self.self_loop(*index, *count - 1)
            } else {
                // If the requested side is blocked, use another rather than cross an obstacle.
                let found = self.find_path(*index, true).or_else(|| self.find_path(*index, false));
                found.unwrap_or_else(|| {
                    failed.push(*index);
                    self.straight(*index)
                })
            };
        }
        failed
    }

    /// Routes a self-loop, below its node or beside its rows.
    fn self_loop(&self, index: usize, before: usize) -> Vec<Point> {
        let edge = &self.scene.net.edges[index];
        let (rect, node) = (&self.nodes[edge.from], &self.scene.net.nodes[edge.from]);
        if edge.from_port != edge.to_port {
            let at = |port| Point { x: rect.right(), y: rect.y + attachment_range(node, port).0 };
            let (from, to) = (at(edge.from_port), at(edge.to_port));
            return self.loop_between_ports(edge.from, [from, to], before);
        }
        let depth = LOOP_SPACE * (before as f64 + 0.75);
        let width = (rect.width * 0.5).min(44.0);
        let (from, to) =
            (rect.right() - rect.width * 0.15, rect.right() - rect.width * 0.15 - width);
        let outline_y = |x: f64| {
            let offset = x - rect.center().x;
            rect.bottom() - inset(node.outline, rect.height, rect.width, offset)
        };
        let low = rect.bottom() + depth;
        vec![
            Point { x: from, y: outline_y(from) },
            Point { x: from, y: low },
            Point { x: to, y: low },
            Point { x: to, y: outline_y(to) },
        ]
    }

    /// Routes a self-loop between two points on the back of a node, around its `before` earlier loops. No
    /// space is reserved there, so loops coincide rather than reach into the next rank.
    fn loop_between_ports(&self, node: usize, [from, to]: [Point; 2], before: usize) -> Vec<Point> {
        let component = self.scene.net;
        let own = component.ancestors(component.nodes[node].cluster).collect();
        let search = DetourSearch { router: self, own };

        let route = |nesting: usize| {
            let x = from.x + STUB + PORT_LOOP_GAP * nesting as f64;
            vec![from, Point { x, ..from }, Point { x, ..to }, to]
        };
        let is_free =
            |route: &Vec<Point>| route.windows(2).all(|ends| search.is_free(&ends[0], &ends[1]));
        (1..=before.min(MAX_PORT_LOOP_NESTING))
            .rev()
            .map(route)
            .find(is_free)
            .unwrap_or_else(|| route(0))
    }

    /// Returns an edge's candidate attachments to a node: a border point and the end of its stub.
    fn attachments(
        &self,
        node: usize,
        port: Option<usize>,
        uses_requested_side: bool,
    ) -> Vec<(Point, Point)> {
        let (rect, sized) = (&self.nodes[node], &self.scene.net.nodes[node]);
        let mut sides = vec![Face::Back, Face::Front, Face::Before, Face::After];
        let requested =
            port.and_then(|port| sized.ports[port].side).filter(|_| uses_requested_side);
        if let Some(requested) = requested {
            sides = vec![requested];
        } else if !uses_requested_side {
            // Use any free side.
        } else if port.is_some_and(|port| !spans_node(sized, port)) || sized.anchor.is_some() {
            sides.truncate(2);
        }
        let stub = if uses_requested_side { STUB } else { 2.5 };
        sides.into_iter().map(|side| attachment(rect, sized, port, side, stub)).collect()
    }

    /// Returns an edge's cheapest path, between the requested sides or any sides.
    fn find_path(&self, index: usize, uses_requested_side: bool) -> Option<Vec<Point>> {
        let component = self.scene.net;
        let edge = &component.edges[index];
        let starts = self.attachments(edge.from, edge.from_port, uses_requested_side);
        let ends = self.attachments(edge.to, edge.to_port, uses_requested_side);
        let mut own: Vec<usize> = component.ancestors(component.nodes[edge.from].cluster).collect();
        own.extend(component.ancestors(component.nodes[edge.to].cluster));
        let search = DetourSearch { router: self, own };
        if let Some([from, to]) = self.between_facing_sides(index)
            && search.has_clearance(&from, &to)
        {
            return Some(vec![from, to]);
        }
        CANDIDATE_OBSTACLES.into_iter().find_map(|nearest| search.find(&starts, &ends, nearest))
    }

    /// Returns the perpendicular between the facing sides of two nodes of one rank. From the middle
    /// of one side to that of the other, an edge would zigzag if the nodes differ in size.
    fn between_facing_sides(&self, index: usize) -> Option<[Point; 2]> {
        let (edge, nodes) = (&self.scene.net.edges[index], &self.scene.net.nodes);
        let has_anchor = nodes[edge.from].anchor.is_some() || nodes[edge.to].anchor.is_some();
        let (from, to) = (&self.nodes[edge.from], &self.nodes[edge.to]);
        let (left, right) = (from.x.max(to.x), from.right().min(to.right()));
        if edge.from_port.or(edge.to_port).is_some() || has_anchor || right - left < 2.0 * STUB {
            return None;
        }

        let x = f64::midpoint(left, right);
        let border = |node: usize, other: &Rect| {
            let rect = &self.nodes[node];
            let inset = inset(nodes[node].outline, rect.height, rect.width, x - rect.center().x);
            Point { x, y: if rect.y < other.y { rect.bottom() - inset } else { rect.y + inset } }
        };
        Some([border(edge.from, to), border(edge.to, from)])
    }

    /// Returns the straight line between two nodes, ignoring obstacles.
    fn straight(&self, index: usize) -> Vec<Point> {
        let edge = &self.scene.net.edges[index];
        let (from, to) = (&self.nodes[edge.from], &self.nodes[edge.to]);
        let middles = (from.center(), to.center());
        vec![border_point(from, middles.0, middles.1), border_point(to, middles.1, middles.0)]
    }
}

/// Whether a port spans the node's full `along` extent, so edges can attach from either side.
fn spans_node(node: &FrameNode, port: usize) -> bool {
    let port = &node.ports[port];
    port.along.0 < 1.0 && port.along.1 > node.along - 1.0 && port.across.0 < 1.0
}

fn attachment(
    rect: &Rect,
    node: &FrameNode,
    port: Option<usize>,
    side: Face,
    stub: f64,
) -> (Point, Point) {
    let across = rect.y + attachment_range(node, port).0;
    let along = port.map_or(rect.center().x, |port| {
        rect.x + f64::midpoint(node.ports[port].along.0, node.ports[port].along.1)
    });
    let offset_across = across - rect.center().y;
    let offset_along = along - rect.center().x;
    let sideways = inset(node.outline, rect.width, rect.height, offset_across);
    let upwards = inset(node.outline, rect.height, rect.width, offset_along);
    let (point, dx, dy) = match side {
        Face::Front => (Point { x: rect.x + sideways, y: across }, -1.0, 0.0),
        Face::Back => (Point { x: rect.right() - sideways, y: across }, 1.0, 0.0),
        Face::Before => (Point { x: along, y: rect.y + upwards }, 0.0, -1.0),
        Face::After => (Point { x: along, y: rect.bottom() - upwards }, 0.0, 1.0),
    };
    (point, Point { x: point.x + dx * stub, y: point.y + dy * stub })
}

/// Returns where the line from a node's centre to another point exits the node.
fn border_point(rect: &Rect, from: Point, to: Point) -> Point {
    let (dx, dy) = (to.x - from.x, to.y - from.y);
    let fraction = |half: f64, step: f64| if step.abs() > 1e-9 { half / step.abs() } else { 1.0 };
    let fraction = fraction(rect.width / 2.0, dx).min(fraction(rect.height / 2.0, dy)).min(0.5);
    Point { x: from.x + dx * fraction, y: from.y + dy * fraction }
}

/// One A* search.
struct DetourSearch<'a> {
    router: &'a DetourRouter<'a>,
    /// Clusters around either endpoint, which the path may cross.
    own: Vec<usize>,
}

impl DetourSearch<'_> {
    /// Returns the cheapest path from one of `starts` to one of `ends`.
    fn find(
        &self,
        starts: &[(Point, Point)],
        ends: &[(Point, Point)],
        nearest: usize,
    ) -> Option<Vec<Point>> {
        let corners = self.corners(starts, ends, nearest);
        // Vertices: start stubs, end stubs, then corners.
        let mut vertices: Vec<Point> = starts.iter().chain(ends).map(|(_, stub)| *stub).collect();
        vertices.extend(&corners);
        let (first_end, first_corner) = (starts.len(), starts.len() + ends.len());
        let mut cost = vec![f64::INFINITY; vertices.len()];
        let mut from: Vec<Option<usize>> = vec![None; vertices.len()];
        let mut open = BinaryHeap::new();
        let heuristic = |at: &Point| {
            ends.iter().map(|(_, end)| distance(at, end)).fold(f64::INFINITY, f64::min)
        };
        for (index, (point, stub)) in starts.iter().enumerate() {
            if self.is_free(point, stub) {
                cost[index] = 0.0;
                open.push(Reverse((Cost(heuristic(stub)), index)));
            }
        }
        let is_open: Vec<bool> = ends.iter().map(|(end, stub)| self.is_free(stub, end)).collect();
        let mut settled = 0;
        let mut is_done = vec![false; vertices.len()];
        while let Some(Reverse((_, at))) = open.pop() {
            if std::mem::replace(&mut is_done[at], true) {
                continue;
            }
            if (first_end..first_corner).contains(&at) {
                return Some(reconstruct_path(at, &from, &vertices, starts, &ends[at - first_end]));
            }
            settled += 1;
            if settled > MAX_SETTLED {
                return None;
            }
            let before = from[at].map_or_else(|| starts[at].0, |before| vertices[before]);
            for next in first_end..vertices.len() {
                if is_done[next] {
                    continue;
                }
                // Distance alone rules out most vertices.
                let mut tentative = cost[at] + distance(&vertices[at], &vertices[next]);
                if tentative >= cost[next] {
                    continue;
                }
                tentative += BEND_PENALTY * bend_angle(&before, &vertices[at], &vertices[next]);
                if next < first_corner {
                    if !is_open[next - first_end] {
                        continue;
                    }
                    tentative += BEND_PENALTY
                        * bend_angle(&vertices[at], &vertices[next], &ends[next - first_end].0);
                }
                if tentative < cost[next] && self.is_free(&vertices[at], &vertices[next]) {
                    cost[next] = tentative;
                    from[next] = Some(at);
                    open.push(Reverse((Cost(tentative + heuristic(&vertices[next])), next)));
                }
            }
        }
        None
    }

    /// Returns the corners of the `nearest` obstacles, closest to the straight line first.
    fn corners(
        &self,
        starts: &[(Point, Point)],
        ends: &[(Point, Point)],
        nearest: usize,
    ) -> Vec<Point> {
        let (Some((a, _)), Some((b, _))) = (starts.first(), ends.first()) else {
            return Vec::new();
        };
        let router = self.router;
        let nodes = (0..router.nodes.len()).map(Obstacle::Node);
        let clusters = (0..router.clusters.len()).map(Obstacle::Cluster);
        let mut near: Vec<(f64, Rect)> = nodes
            .chain(clusters.filter(|obstacle| self.is_obstacle(*obstacle)))
            .map(|obstacle| {
                let rect = router.rect(obstacle, CLEARANCE + 2.0);
                let middle = rect.center();
                let far =
                    distance(a, &middle) + distance(b, &middle) - (rect.width + rect.height) / 2.0;
                (far, rect)
            })
            .collect();
        if near.len() > nearest {
            near.select_nth_unstable_by(nearest, |a, b| a.0.total_cmp(&b.0));
            near.truncate(nearest);
        }
        near.sort_by(|a, b| a.0.total_cmp(&b.0));
        near.iter()
            .flat_map(|(_, rect)| {
                [(rect.x, rect.y), (rect.right(), rect.y), (rect.x, rect.bottom())]
                    .into_iter()
                    .chain([(rect.right(), rect.bottom())])
                    .map(|(x, y)| Point { x, y })
            })
            .collect()
    }

    fn is_obstacle(&self, obstacle: Obstacle) -> bool {
        match obstacle {
            Obstacle::Node(_) => true,
            Obstacle::Cluster(index) => !self.own.contains(&index),
        }
    }

    /// Whether a segment intersects no obstacle.
    fn is_free(&self, a: &Point, b: &Point) -> bool {
        self.router.grid.is_clear(a, b, |obstacle| self.is_obstacle(obstacle))
    }

    /// Whether a segment within a rank is free, and does not run along the border of an obstacle.
    fn has_clearance(&self, a: &Point, b: &Point) -> bool {
        [-CLEARANCE, 0.0, CLEARANCE].into_iter().all(|offset| {
            let [a, b] = [a, b].map(|end| Point { x: end.x + offset, y: end.y });
            self.is_free(&a, &b)
        })
    }
}

/// Reconstructs the path from a start to `at`.
fn reconstruct_path(
    at: usize,
    from: &[Option<usize>],
    vertices: &[Point],
    starts: &[(Point, Point)],
    end: &(Point, Point),
) -> Vec<Point> {
    let mut points = vec![end.0, end.1];
    let mut at = at;
    while let Some(before) = from[at] {
        points.push(vertices[before]);
        at = before;
    }
    points.push(starts[at].0);
    points.reverse();
    // Drop collinear points.
    let mut kept: Vec<Point> = Vec::with_capacity(points.len());
    for (index, point) in points.iter().enumerate() {
        let is_end = index == 0 || index + 1 == points.len();
        let straight = !is_end
            && kept
                .last()
                .is_some_and(|before| bend_angle(before, point, &points[index + 1]) < 1e-6);
        if !straight {
            kept.push(*point);
        }
    }
    kept
}

fn distance(a: &Point, b: &Point) -> f64 {
    // Coordinates are too small for their squares to overflow, so the slower `hypot` is not needed.
    let (dx, dy) = (a.x - b.x, a.y - b.y);
    (dx * dx + dy * dy).sqrt()
}

/// Returns the bend angle at `b`, in radians.
pub(crate) fn bend_angle(a: &Point, b: &Point, c: &Point) -> f64 {
    let (first, second) = ((b.x - a.x, b.y - a.y), (c.x - b.x, c.y - b.y));
    if first == (0.0, 0.0) || second == (0.0, 0.0) {
        return 0.0;
    }
    let cross = first.0 * second.1 - first.1 * second.0;
    let dot = first.0 * second.0 + first.1 * second.1;
    cross.atan2(dot).abs()
}

/// A totally ordered cost.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Cost(f64);

impl Eq for Cost {}

impl Ord for Cost {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.0.total_cmp(&other.0)
    }
}

impl PartialOrd for Cost {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
