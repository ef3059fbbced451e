//! Corner rounding for edge polylines, shared by rendering and metrics so that both see the same
//! curve.
//!
//! Applied after every layout engine: the SVG writer emits each corner as a quadratic Bézier curve,
//! and [`PlacedEdge::flattened`] returns the same curves as short segments for measurement.

use super::geometry::{PlacedEdge, Point};

/// Maximum length that rounding removes on either side of a corner, in points.
const MAX_CUT: f64 = 16.0;
/// Maximum deviation of a curve from its polyline, in points. Engines keep edges at least 5 points
/// from obstacles, and 2 must remain.
const MAX_DEVIATION: f64 = 3.0;
/// Length of an edge that its arrowhead covers, in points.
const ARROWHEAD_LENGTH: f64 = 8.0;
/// Sine of the bend angle below which a corner is treated as straight.
const STRAIGHT_SINE: f64 = 0.02;
/// Number of segments per flattened curve.
const CURVE_SEGMENTS: u32 = 4;
/// Points closer than this are merged, because their direction would be rounding noise.
const MERGE_DISTANCE: f64 = 0.25;

/// A corner drawn as the quadratic curve from `enter` to `leave` with its control point in `at`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Corner {
    /// Where the curve leaves the incoming segment.
    pub enter: Point,
    /// The corner of the polyline.
    pub at: Point,
    /// Where the curve joins the outgoing segment.
    pub leave: Point,
}

/// Returns the rounding at each interior vertex of a polyline, in order; `None` where it is nearly
/// straight.
pub fn corners(points: &[Point]) -> impl Iterator<Item = Option<Corner>> {
    points.windows(3).enumerate().map(|(index, three)| {
        let [before, at, after] = [three[0], three[1], three[2]];
        let (back, forward) = (RoundingLeg::new(at, before), RoundingLeg::new(at, after));
        let cross = back.x * forward.y - back.y * forward.x;
        let bisector_length = (back.x + forward.x).hypot(back.y + forward.y);
        if cross.abs() < STRAIGHT_SINE && bisector_length < 1.0 {
            return None;
        }
        // A quadratic curve's distance from its corner is a quarter of the vector sum of both cuts.
        let max = MAX_CUT.min(4.0 * MAX_DEVIATION / bisector_length.max(1e-6));
        let is_end = (index == 0, index + 3 == points.len());
        Some(Corner {
            enter: back.point(at, back.available_length(is_end.0).min(max)),
            at,
            leave: forward.point(at, forward.available_length(is_end.1).min(max)),
        })
    })
}

/// One of the two segments at a corner: its direction from the corner, and its length.
struct RoundingLeg {
    x: f64,
    y: f64,
    length: f64,
}

impl RoundingLeg {
    fn new(at: Point, other: Point) -> RoundingLeg {
        let (x, y) = (other.x - at.x, other.y - at.y);
        let length = x.hypot(y).max(1e-6);
        RoundingLeg { x: x / length, y: y / length, length }
    }

    /// Returns the length available for rounding. The next corner gets the other half, and an
    /// arrowhead needs a straight segment.
    fn available_length(&self, is_end: bool) -> f64 {
        let half = self.length / 2.0;
        if is_end { half.min((self.length - ARROWHEAD_LENGTH).max(0.0)) } else { half }
    }

    fn point(&self, at: Point, distance: f64) -> Point {
        Point { x: at.x + self.x * distance, y: at.y + self.y * distance }
    }
}

impl Corner {
    /// Evaluates the curve at parameter `fraction`, from 0 to 1.
    fn point(&self, fraction: f64) -> Point {
        let rest = 1.0 - fraction;
        let [first, middle, last] = [rest * rest, 2.0 * rest * fraction, fraction * fraction];
        Point {
            x: first * self.enter.x + middle * self.at.x + last * self.leave.x,
            y: first * self.enter.y + middle * self.at.y + last * self.leave.y,
        }
    }
}

impl PlacedEdge {
    /// Returns the route as drawn, in points: a polyline with the same endpoints as `points` and a
    /// few vertices per rounded corner.
    pub fn flattened(&self) -> Vec<Point> {
        let (Some(first), Some(last)) = (self.points.first(), self.points.last()) else {
            return Vec::new();
        };
        let mut route = vec![*first];
        let mut push = |point: Point| {
            let is_new = route.last().is_none_or(|last| distance(*last, point) >= MERGE_DISTANCE);
            if is_new {
                route.push(point);
            }
        };
        for (corner, at) in corners(&self.points).zip(&self.points[1..]) {
            match corner {
                Some(corner) => (0..=CURVE_SEGMENTS)
                    .map(|segment| corner.point(f64::from(segment) / f64::from(CURVE_SEGMENTS)))
                    .for_each(&mut push),
                None => push(*at),
            }
        }
        if self.points.len() > 1 {
            // Keep the tip, and drop a point that is too close to it.
            if route.len() > 1
                && route.last().is_some_and(|point| distance(*point, *last) < MERGE_DISTANCE)
            {
                route.pop();
            }
            route.push(*last);
        }
        route
    }
}

fn distance(a: Point, b: Point) -> f64 {
    (a.x - b.x).hypot(a.y - b.y)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flatten(points: &[(f64, f64)]) -> (PlacedEdge, Vec<Point>) {
        let points = points.iter().map(|&(x, y)| Point { x, y }).collect();
        let edge = PlacedEdge { points, label: None };
        let route = edge.flattened();
        (edge, route)
    }

    /// Distance of a point from a polyline.
    fn distance_to_polyline(point: Point, points: &[Point]) -> f64 {
        let to_segment = |segment: &[Point]| {
            let (x, y) = (segment[1].x - segment[0].x, segment[1].y - segment[0].y);
            let along = (point.x - segment[0].x) * x + (point.y - segment[0].y) * y;
            let fraction = (along / (x * x + y * y).max(1e-9)).clamp(0.0, 1.0);
            distance(
                point,
                Point { x: segment[0].x + fraction * x, y: segment[0].y + fraction * y },
            )
        };
        points.windows(2).map(to_segment).fold(f64::INFINITY, f64::min)
    }

    #[test]
    fn curves_stay_near_their_polyline_and_keep_its_endpoints() {
        for degrees in (5..360).step_by(5) {
            let cross = f64::from(degrees).to_radians();
            for (first, second) in [(100.0, 100.0), (100.0, 9.0), (12.0, 100.0), (3.0, 2.0)] {
                let corner = (100.0, 0.0);
                let end = (corner.0 + second * cross.cos(), corner.1 + second * cross.sin());
                let (edge, route) = flatten(&[(corner.0 - first, 0.0), corner, end]);
                assert_eq!(
                    (route.first(), route.last()),
                    (edge.points.first(), edge.points.last())
                );
                for point in &route {
                    let deviation = distance_to_polyline(*point, &edge.points);
                    assert!(
                        deviation <= MAX_DEVIATION + 1e-6,
                        "{degrees} degrees: {deviation} off"
                    );
                }
            }
        }
    }

    #[test]
    fn corners_are_rounded_and_straight_routes_are_unchanged() {
        let (_, square) = flatten(&[(0.0, 0.0), (50.0, 0.0), (50.0, 50.0)]);
        assert!(square.len() > 4 && !square.contains(&Point { x: 50.0, y: 0.0 }), "{square:?}");
        let (edge, straight) = flatten(&[(0.0, 0.0), (50.0, 0.1), (100.0, 0.0)]);
        assert_eq!(straight, edge.points);
    }

    #[test]
    fn flattening_drops_duplicate_points_and_accepts_empty_routes() {
        assert_eq!(flatten(&[]).1, []);
        assert_eq!(flatten(&[(1.0, 1.0)]).1.len(), 1);
        let (_, steps) = flatten(&[(0.0, 0.0), (4.0, 0.0), (4.0, 4.0), (8.0, 4.0), (8.0, 4.0)]);
        assert!(
            steps.windows(2).all(|two| distance(two[0], two[1]) >= MERGE_DISTANCE),
            "{steps:?}"
        );
    }
}
