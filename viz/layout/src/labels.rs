//! Label placement that avoids overlaps with nodes, cluster titles and other labels.
//!
//! Engines reserve space for most labels. A label that is unplaced or overlaps something is moved
//! along its edge to the nearest free position or, if there is none, beside the edge.

use super::geometry::{Placed, PlacedEdge, Point, Rect, Size, SizedGraph};

/// Number of positions tried along an edge, from its midpoint outwards.
const STEPS_ALONG: usize = 24;
/// Number of rings tried around an edge's midpoint if no position on the edge is free.
const RINGS: usize = 200;

/// Gap between an edge and a label beside it, in points.
const SIDE_GAP: f64 = 2.0;

/// Gives every label of `graph` a non-overlapping position.
pub fn place_labels(graph: &SizedGraph, placed: &mut Placed) {
    let mut occupied = OccupiedSpace::new(graph, placed);
    let wanted: Vec<Option<Size>> = graph.edges.iter().map(|edge| edge.label).collect();
    // Well-placed labels go first, so that they are not displaced.
    let mut unplaced = Vec::new();
    for (index, size) in wanted.iter().enumerate() {
        let Some(size) = size else {
            placed.edges[index].label = None;
            continue;
        };
        match placed.edges[index].label.filter(|rect| occupied.is_free(rect)) {
            Some(rect) => occupied.add(rect),
            None => unplaced.push((index, *size)),
        }
    }
    for (index, size) in unplaced {
        let edge = &placed.edges[index];
        let is_loop = graph.edges[index].from == graph.edges[index].to;
        let beside =
            if is_loop || is_short(edge, size) { beside_edge(edge, size, &occupied) } else { None };
        let rect = beside.unwrap_or_else(|| nearest_free_position(edge, size, &occupied));
        occupied.add(rect);
        placed.edges[index].label = Some(rect);
    }
}

/// Spatial index of the rectangles that labels must avoid.
struct OccupiedSpace {
    cells: std::collections::HashMap<(i64, i64), Vec<Rect>>,
}

/// Side of a grid cell in points; about the size of a node.
const CELL: f64 = 120.0;

impl OccupiedSpace {
    fn new(graph: &SizedGraph, placed: &Placed) -> OccupiedSpace {
        let mut occupied = OccupiedSpace { cells: std::collections::HashMap::new() };
        for rect in &placed.nodes {
            occupied.add(*rect);
        }
        for (cluster, rect) in graph.clusters.iter().zip(&placed.clusters) {
            occupied.add(title_rect(rect, cluster.title));
        }
        occupied
    }

    fn is_free(&self, rect: &Rect) -> bool {
        let mut near = cells(rect).filter_map(|cell| self.cells.get(&cell)).flatten();
        !near.any(|other| other.overlaps(rect, 0.0))
    }

    fn add(&mut self, rect: Rect) {
        for cell in cells(&rect) {
            self.cells.entry(cell).or_default().push(rect);
        }
    }
}

/// The grid cells that a rectangle touches.
fn cells(rect: &Rect) -> impl Iterator<Item = (i64, i64)> {
    let range = |low: f64, high: f64| (low / CELL).floor() as i64..=(high / CELL).floor() as i64;
    let rows = range(rect.y, rect.bottom());
    range(rect.x, rect.right()).flat_map(move |column| rows.clone().map(move |row| (column, row)))
}

/// Returns the bounding box of a cluster's title.
pub(crate) fn title_rect(cluster: &Rect, title: Size) -> Rect {
    let width = (title.width + 16.0).min(cluster.width);
    Rect { x: cluster.x, y: cluster.y, width, height: title.height + 8.0 }
}

/// Whether an edge is horizontal or vertical, and a label would cover a quarter of it.
fn is_short(edge: &PlacedEdge, label: Size) -> bool {
    let [from, to] = edge.points[..] else { return false };
    let (width, height) = ((to.x - from.x).abs(), (to.y - from.y).abs());
    width.min(height) < 1.0 && width < 4.0 * label.width && height < 4.0 * label.height
}

/// Finds a free position beside a self-loop or an edge that is so short that a label on it would hide it.
fn beside_edge(edge: &PlacedEdge, size: Size, occupied: &OccupiedSpace) -> Option<Rect> {
    let (first, others) = edge.points.split_first()?;
    let (mut low, mut high) = (*first, *first);
    for point in others {
        (low.x, low.y) = (low.x.min(point.x), low.y.min(point.y));
        (high.x, high.y) = (high.x.max(point.x), high.y.max(point.y));
    }
    let (x, y) = ((low.x + high.x) / 2.0, (low.y + high.y) / 2.0);
    let (dx, dy) = (size.width / 2.0 + SIDE_GAP, size.height / 2.0 + SIDE_GAP);
    let positions = [
        Point { x, y: high.y + dy },
        Point { x: high.x + dx, y },
        Point { x, y: low.y - dy },
        Point { x: low.x - dx, y },
    ];
    positions
        .into_iter()
        .map(|center| centered_rect(center, size))
        .find(|rect| occupied.is_free(rect))
}

/// Finds the free position nearest to the edge's midpoint.
fn nearest_free_position(edge: &PlacedEdge, size: Size, occupied: &OccupiedSpace) -> Rect {
    for step in 0..STEPS_ALONG {
        // 0, +1, -1, +2, -2 and so on, as shares of half the length.
        let side = if step % 2 == 0 { -1.0 } else { 1.0 };
        let fraction = 0.5 + side * step.div_ceil(2) as f64 / STEPS_ALONG as f64;
        let rect = centered_rect(point_at_fraction(&edge.points, fraction), size);
        if occupied.is_free(&rect) {
            return rect;
        }
    }
    // No space on the edge: search outwards, ring by ring.
    let middle = point_at_fraction(&edge.points, 0.5);
    for ring in 1..=RINGS {
        let radius = ring as f64 * 6.0;
        for (dx, dy) in [(0.0, -1.0), (0.0, 1.0), (1.0, 0.0), (-1.0, 0.0), (1.0, 1.0), (-1.0, -1.0)]
        {
            let at = Point { x: middle.x + dx * radius, y: middle.y + dy * radius };
            let rect = centered_rect(at, size);
            if occupied.is_free(&rect) {
                return rect;
            }
        }
    }
    centered_rect(middle, size)
}

/// Returns a rectangle of this size and centre.
fn centered_rect(center: Point, size: Size) -> Rect {
    let (x, y) = (center.x - size.width / 2.0, center.y - size.height / 2.0);
    Rect { x, y, width: size.width, height: size.height }
}

/// The point at `fraction` of the length of a polyline.
pub(crate) fn point_at_fraction(points: &[Point], fraction: f64) -> Point {
    let length = |a: &Point, b: &Point| (b.x - a.x).hypot(b.y - a.y);
    let total: f64 = points.windows(2).map(|pair| length(&pair[0], &pair[1])).sum();
    let mut remaining = total * fraction.clamp(0.0, 1.0);
    for pair in points.windows(2) {
        let step = length(&pair[0], &pair[1]);
        if remaining <= step && step > 0.0 {
            let part = remaining / step;
            return Point {
                x: pair[0].x + (pair[1].x - pair[0].x) * part,
                y: pair[0].y + (pair[1].y - pair[0].y) * part,
            };
        }
        remaining -= step;
    }
    points.last().copied().unwrap_or_default()
}
