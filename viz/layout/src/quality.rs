//! Layout quality metrics: edge crossings, edges through obstacles, back edges, edge length and
//! area. The same rules apply to every engine, so that engines can be compared.
//!
//! [`faults`](super::faults) checks that a layout is valid; this module measures how good it is.
//! The thresholds (a hit needs 2 points of path inside a node, crossings closer than 3 points count
//! once, ...) match those used for the published figures of other engines.

mod grid;
mod shapes;

use std::collections::{HashMap, HashSet};
use std::iter::Sum;
use std::ops::Add;

use super::geometry::{Direction, Placed, Point, Rect, SizedGraph};
use grid::QualityGrid;
use shapes::{Bounds, bend, distance, intersection, is_finite, length, length_inside};

/// Minimum length inside an unrelated node, in points, for an edge to count as passing through it.
const MIN_LENGTH_IN_NODE: f64 = 2.0;
/// The same for an unrelated cluster.
const MIN_LENGTH_IN_CLUSTER: f64 = 4.0;
/// Inset applied to nodes and clusters before testing edges against them, in points.
const INSET: f64 = 1.0;
/// Crossings of two edges closer than this many points count once.
const CROSSING_MERGE_DISTANCE: f64 = 3.0;
/// Distance from a shared node, in points, within which two edges converge and crossings are not
/// counted.
const NEAR_SHARED_NODE: f64 = 14.0;
/// Minimum grid cell size, in points.
const MIN_CELL: f64 = 60.0;
/// Maximum grid cells per axis, for any layout size.
const MAX_CELLS: f64 = 2_000.0;

/// Quality metrics of one layout. They can be summed over several layouts.
#[derive(Clone, Copy, Debug, PartialEq, Default)]
pub struct Quality {
    /// Number of positioned nodes.
    pub nodes: usize,
    /// Number of routed edges.
    pub edges: usize,
    /// Number of positioned clusters.
    pub clusters: usize,
    /// Edge crossings, except near a node that both edges share.
    pub crossings: usize,
    /// Crossings of edges that share no node.
    pub independent_crossings: usize,
    /// Number of times that an edge passes through a node other than its endpoints.
    pub through_boxes: usize,
    /// Number of times that an edge passes through a cluster that contains neither endpoint.
    pub through_clusters: usize,
    /// Pairs of nodes that overlap.
    pub box_overlaps: usize,
    /// Pairs of clusters that overlap without being nested.
    pub cluster_overlaps: usize,
    /// Nodes that extend outside their clusters or touch unrelated ones.
    pub containment: usize,
    /// Back edges: the head precedes the tail in the rank direction.
    pub against: usize,
    /// Total edge length, in points.
    pub length: f64,
    /// Total bend angle of an edge, in radians: the mean over a layout's edges, or the sum of those
    /// means over several layouts.
    pub bend: f64,
    /// Width times height, in millions of square points.
    pub area: f64,
    /// Nodes, clusters and edges without finite coordinates.
    pub lost: usize,
}

impl Add for Quality {
    type Output = Quality;

    fn add(self, other: Quality) -> Quality {
        Quality {
            nodes: self.nodes + other.nodes,
            edges: self.edges + other.edges,
            clusters: self.clusters + other.clusters,
            crossings: self.crossings + other.crossings,
            independent_crossings: self.independent_crossings + other.independent_crossings,
            through_boxes: self.through_boxes + other.through_boxes,
            through_clusters: self.through_clusters + other.through_clusters,
            box_overlaps: self.box_overlaps + other.box_overlaps,
            cluster_overlaps: self.cluster_overlaps + other.cluster_overlaps,
            containment: self.containment + other.containment,
            against: self.against + other.against,
            length: self.length + other.length,
            bend: self.bend + other.bend,
            area: self.area + other.area,
            lost: self.lost + other.lost,
        }
    }
}

impl Sum for Quality {
    fn sum<I: Iterator<Item = Quality>>(all: I) -> Quality {
        all.fold(Quality::default(), Add::add)
    }
}

/// Computes the metrics of `placed` as a layout of `graph`, in the direction
/// `graph.hints.direction`. For an inconsistent graph, the metrics cover its valid part.
pub fn quality(graph: &SizedGraph, placed: &Placed) -> Quality {
    let Placed { size, .. } = placed;
    let drawing = Drawing::new(graph, placed);
    let drawn = drawing.routes.len();
    let expected = graph.nodes.len() + graph.clusters.len() + graph.edges.len();
    let (nodes, clusters) =
        (drawing.nodes.iter().flatten().count(), drawing.clusters.iter().flatten().count());
    let mut quality = Quality {
        nodes,
        edges: drawn,
        clusters,
        area: size.width * size.height / 1e6,
        lost: expected.saturating_sub(nodes + clusters + drawn),
        ..Quality::default()
    };
    for route in &drawing.routes {
        quality.length += length(&route.points);
        quality.bend += bend(&route.points);
        quality.against += usize::from(drawing.is_back_edge(route, graph.hints.direction));
    }
    quality.bend /= drawn.max(1) as f64;
    let cell = drawing.cell_size(size.width * size.height);
    (quality.crossings, quality.independent_crossings) = drawing.crossings(cell);
    let grid = drawing.grid_of_nodes(cell);
    quality.through_boxes = drawing.through_nodes(&grid);
    quality.box_overlaps = drawing.node_overlaps(&grid);
    quality.through_clusters = drawing.through_clusters();
    quality.cluster_overlaps = drawing.cluster_overlaps();
    quality.containment = drawing.containment();
    quality
}

/// A routed edge.
struct QualityRoute {
    from: usize,
    to: usize,
    points: Vec<Point>,
    /// Its bounding box.
    bounds: Bounds,
}

/// The positioned elements and their cluster membership.
struct Drawing {
    nodes: Vec<Option<Rect>>,
    clusters: Vec<Option<Rect>>,
    routes: Vec<QualityRoute>,
    /// The enclosing clusters of each node.
    node_clusters: Vec<Vec<usize>>,
    parents: Vec<Option<usize>>,
}

impl Drawing {
    fn new(graph: &SizedGraph, placed: &Placed) -> Self {
        let rects = |positions: &[Rect], count: usize| -> Vec<Option<Rect>> {
            let position = |index: usize| positions.get(index).copied().filter(is_finite);
            (0..count).map(position).collect()
        };
        let ends = |index: usize| graph.nodes.get(index).map(|_| index);
        let routes = graph.edges.iter().zip(&placed.edges).filter_map(|(sized, edge)| {
            let finite = edge.points.iter().all(|point| point.x.is_finite() && point.y.is_finite());
            (finite && edge.points.len() > 1).then_some(())?;
            // Round corners, as they are drawn.
            let points = edge.flattened();
            let (from, to) = (ends(sized.from)?, ends(sized.to)?);
            let bounds = Bounds::from_points(&points);
            Some(QualityRoute { from, to, points, bounds })
        });
        // Follow only smaller indices, so that a cluster inside itself cannot loop forever.
        let parent = |index: usize| graph.clusters[index].parent.filter(|parent| *parent < index);
        let parents: Vec<_> = (0..graph.clusters.len()).map(parent).collect();
        let chain = |innermost: Option<usize>| {
            let first = innermost.filter(|cluster| *cluster < parents.len());
            std::iter::successors(first, |cluster| parents[*cluster]).collect()
        };
        Drawing {
            nodes: rects(&placed.nodes, graph.nodes.len()),
            clusters: rects(&placed.clusters, graph.clusters.len()),
            routes: routes.collect(),
            node_clusters: graph.nodes.iter().map(|sized| chain(sized.cluster)).collect(),
            parents,
        }
    }

    fn all_nodes(&self) -> impl Iterator<Item = (usize, &Rect)> {
        self.nodes.iter().enumerate().filter_map(|(index, rect)| Some((index, rect.as_ref()?)))
    }

    fn all_clusters(&self) -> impl Iterator<Item = (usize, Bounds)> {
        let entries = self.clusters.iter().enumerate();
        entries.filter_map(|(index, rect)| Some((index, Bounds::from_rect(rect.as_ref()?))))
    }

    fn is_back_edge(&self, route: &QualityRoute, direction: Direction) -> bool {
        let (Some(tail), Some(head)) = (&self.nodes[route.from], &self.nodes[route.to]) else {
            return false;
        };
        let (tail, head) = (tail.center(), head.center());
        let (right, down) = (head.x - tail.x, head.y - tail.y);
        let forward = match direction {
            Direction::LeftRight => right,
            Direction::RightLeft => -right,
            Direction::TopDown => down,
            Direction::BottomUp => -down,
        };
        route.from != route.to && forward < -1.0
    }

    /// Returns the cell size that gives about four cells per node.
    fn cell_size(&self, area: f64) -> f64 {
        let wanted = ((area.max(1.0) / self.nodes.len().max(1) as f64).sqrt() / 2.0).max(MIN_CELL);
        let nodes = self.all_nodes().map(|(_, rect)| Bounds::from_rect(rect));
        let reach = |bounds: Bounds| {
            [bounds.left, bounds.top, bounds.right, bounds.bottom].map(f64::abs).into_iter()
        };
        let farthest = nodes.chain(self.routes.iter().map(|route| route.bounds)).flat_map(reach);
        wanted.max(farthest.fold(0.0, f64::max) / MAX_CELLS)
    }

    /// Counts all edge crossings, and those between edges without a shared node.
    fn crossings(&self, cell: f64) -> (usize, usize) {
        let mut grid = QualityGrid::new(cell);
        let mut segments = Vec::new();
        for (index, route) in self.routes.iter().enumerate() {
            for segment in route.points.windows(2) {
                grid.add_segment(segment[0], segment[1], segments.len());
                segments.push((index, segment[0], segment[1]));
            }
        }
        let mut seen = HashSet::new();
        let mut found: HashMap<(usize, usize), Vec<Point>> = HashMap::new();
        let mut independent = 0;
        for contents in &grid.cells {
            for (position, first) in contents.iter().enumerate() {
                let (one, from, to) = segments[*first];
                for second in &contents[position + 1..] {
                    let (other, other_from, other_to) = segments[*second];
                    if one == other {
                        continue;
                    }
                    let Some(at) = intersection((from, to), (other_from, other_to)) else {
                        continue;
                    };
                    // Two long segments share several cells but intersect once.
                    if !seen.insert((*first, *second)) {
                        continue;
                    }
                    let shared = self.shared_nodes(one, other);
                    if shared.iter().flatten().any(|index| self.is_near(*index, at)) {
                        continue;
                    }
                    let entries = found.entry((one.min(other), one.max(other))).or_default();
                    if entries.iter().any(|point| distance(*point, at) < CROSSING_MERGE_DISTANCE) {
                        continue;
                    }
                    entries.push(at);
                    independent += usize::from(shared == [None, None]);
                }
            }
        }
        (found.values().map(Vec::len).sum(), independent)
    }

    fn shared_nodes(&self, one: usize, other: usize) -> [Option<usize>; 2] {
        let (one, other) = (&self.routes[one], &self.routes[other]);
        [one.from, one.to].map(|end| (end == other.from || end == other.to).then_some(end))
    }

    fn is_near(&self, index: usize, at: Point) -> bool {
        self.nodes[index].is_some_and(|rect| {
            let middle = rect.center();
            (at.x - middle.x).abs() <= rect.width / 2.0 + NEAR_SHARED_NODE
                && (at.y - middle.y).abs() <= rect.height / 2.0 + NEAR_SHARED_NODE
        })
    }

    fn grid_of_nodes(&self, cell: f64) -> QualityGrid {
        let mut grid = QualityGrid::new(cell);
        for (index, rect) in self.all_nodes() {
            grid.add_area(Bounds::from_rect(rect), index);
        }
        grid
    }

    fn through_nodes(&self, grid: &QualityGrid) -> usize {
        let mut hits = 0;
        let mut lengths_by_node: HashMap<usize, f64> = HashMap::new();
        let mut near = Vec::new();
        for route in &self.routes {
            lengths_by_node.clear();
            for segment in route.points.windows(2) {
                near.clear();
                grid.visit_segment(segment[0], segment[1], |contents| {
                    near.extend_from_slice(contents)
                });
                near.sort_unstable();
                near.dedup();
                for index in
                    near.iter().filter(|index| **index != route.from && **index != route.to)
                {
                    let Some(rect) = &self.nodes[*index] else { continue };
                    let inside =
                        length_inside(segment[0], segment[1], Bounds::from_rect(rect).inset(INSET));
                    if inside > 0.0 {
                        *lengths_by_node.entry(*index).or_default() += inside;
                    }
                }
            }
            hits += lengths_by_node.values().filter(|inside| **inside > MIN_LENGTH_IN_NODE).count();
        }
        hits
    }

    fn through_clusters(&self) -> usize {
        let mut hits = 0;
        for (cluster, bounds) in self.all_clusters() {
            let bounds = bounds.inset(INSET);
            let foreign = self.routes.iter().filter(|route| {
                route.bounds.inset(-INSET).overlaps(bounds)
                    && !self.node_clusters[route.from].contains(&cluster)
                    && !self.node_clusters[route.to].contains(&cluster)
            });
            hits += foreign
                .filter(|route| {
                    let segments = route.points.windows(2);
                    segments
                        .map(|segment| length_inside(segment[0], segment[1], bounds))
                        .sum::<f64>()
                        > MIN_LENGTH_IN_CLUSTER
                })
                .count();
        }
        hits
    }

    fn node_overlaps(&self, grid: &QualityGrid) -> usize {
        let mut pairs = HashSet::new();
        let bounds = |index: usize| {
            self.nodes[index].as_ref().map(|rect| Bounds::from_rect(rect).inset(0.5))
        };
        for contents in &grid.cells {
            for (position, one) in contents.iter().enumerate() {
                for other in &contents[position + 1..] {
                    let (Some(a), Some(b)) = (bounds(*one), bounds(*other)) else { continue };
                    if a.overlaps(b) {
                        pairs.insert((*one, *other));
                    }
                }
            }
        }
        pairs.len()
    }

    fn cluster_overlaps(&self) -> usize {
        let mut is_used = vec![false; self.parents.len()];
        for cluster in self.node_clusters.iter().flatten() {
            is_used[*cluster] = true;
        }
        let nested = |inner: usize, outer: usize| {
            std::iter::successors(Some(inner), |cluster| self.parents[*cluster])
                .any(|cluster| cluster == outer)
        };
        let clusters: Vec<_> =
            self.all_clusters().filter(|(cluster, _)| is_used[*cluster]).collect();
        let mut pairs = 0;
        for (position, (one, bounds)) in clusters.iter().enumerate() {
            for (other, others) in &clusters[position + 1..] {
                let apart = !bounds.inset(0.5).overlaps(others.inset(0.5));
                pairs += usize::from(!apart && !nested(*other, *one) && !nested(*one, *other));
            }
        }
        pairs
    }

    fn containment(&self) -> usize {
        let mut violations = 0;
        for (cluster, bounds) in self.all_clusters() {
            let (wider, narrower) = (bounds.inset(-INSET), bounds.inset(INSET));
            for (index, rect) in self.all_nodes() {
                let node_bounds = Bounds::from_rect(rect);
                let is_violation = match self.node_clusters[index].contains(&cluster) {
                    true => !wider.contains(node_bounds),
                    false => node_bounds.overlaps(narrower),
                };
                violations += usize::from(is_violation);
            }
        }
        violations
    }
}

#[cfg(test)]
mod tests;
