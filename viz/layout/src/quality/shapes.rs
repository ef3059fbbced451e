//! Geometry primitives for the quality metrics: lengths, bends, intersections and clipping.

use std::f64::consts::PI;

use crate::geometry::{Point, Rect};

/// Segments whose direction cross product is below this are parallel.
const PARALLEL: f64 = 1e-9;

/// A rectangle stored as its bounds, for fast comparison.
#[derive(Clone, Copy)]
pub(super) struct Bounds {
    pub(super) left: f64,
    pub(super) top: f64,
    pub(super) right: f64,
    pub(super) bottom: f64,
}

impl Bounds {
    pub(super) fn from_rect(rect: &Rect) -> Bounds {
        Bounds { left: rect.x, top: rect.y, right: rect.right(), bottom: rect.bottom() }
    }

    pub(super) fn from_points(points: &[Point]) -> Bounds {
        let empty = Bounds {
            left: f64::INFINITY,
            top: f64::INFINITY,
            right: f64::NEG_INFINITY,
            bottom: f64::NEG_INFINITY,
        };
        points.iter().fold(empty, |all, point| Bounds {
            left: all.left.min(point.x),
            top: all.top.min(point.y),
            right: all.right.max(point.x),
            bottom: all.bottom.max(point.y),
        })
    }

    /// Insets all sides; a negative value expands them.
    pub(super) fn inset(self, by: f64) -> Bounds {
        Bounds {
            left: self.left + by,
            top: self.top + by,
            right: self.right - by,
            bottom: self.bottom - by,
        }
    }

    pub(super) fn overlaps(self, other: Bounds) -> bool {
        self.left < other.right
            && other.left < self.right
            && self.top < other.bottom
            && other.top < self.bottom
    }

    pub(super) fn contains(self, inner: Bounds) -> bool {
        inner.left >= self.left
            && inner.top >= self.top
            && inner.right <= self.right
            && inner.bottom <= self.bottom
    }
}

pub(super) fn is_finite(rect: &Rect) -> bool {
    [rect.x, rect.y, rect.right(), rect.bottom()].iter().all(|bound| bound.is_finite())
}

pub(super) fn distance(a: Point, b: Point) -> f64 {
    (a.x - b.x).hypot(a.y - b.y)
}

pub(super) fn length(points: &[Point]) -> f64 {
    points.windows(2).map(|segment| distance(segment[0], segment[1])).sum()
}

/// Returns a polyline's total bend angle, in radians.
pub(super) fn bend(points: &[Point]) -> f64 {
    let heading =
        |segment: &[Point]| (segment[1].y - segment[0].y).atan2(segment[1].x - segment[0].x);
    let headings: Vec<f64> = points.windows(2).map(heading).collect();
    headings
        .windows(2)
        .map(|pair| {
            let angle = (pair[1] - pair[0]).abs() % (2.0 * PI);
            angle.min(2.0 * PI - angle)
        })
        .sum()
}

/// Returns the intersection of two segments, including their endpoints.
pub(super) fn intersection(one: (Point, Point), other: (Point, Point)) -> Option<Point> {
    let along = (one.1.x - one.0.x, one.1.y - one.0.y);
    let across = (other.1.x - other.0.x, other.1.y - other.0.y);
    let cross = along.0 * across.1 - along.1 * across.0;
    if cross.abs() < PARALLEL {
        return None;
    }
    let between = (other.0.x - one.0.x, other.0.y - one.0.y);
    let on_one = (between.0 * across.1 - between.1 * across.0) / cross;
    let on_other = (between.0 * along.1 - between.1 * along.0) / cross;
    let is_on = |fraction: f64| (0.0..=1.0).contains(&fraction);
    (is_on(on_one) && is_on(on_other))
        .then_some(Point { x: one.0.x + on_one * along.0, y: one.0.y + on_one * along.1 })
}

/// Returns the length of a segment inside `area`, in points, by Liang-Barsky clipping (1984).
pub(super) fn length_inside(from: Point, to: Point, area: Bounds) -> f64 {
    let (dx, dy) = (to.x - from.x, to.y - from.y);
    let (mut enter, mut leave) = (0.0_f64, 1.0_f64);
    let borders = [
        (-dx, from.x - area.left),
        (dx, area.right - from.x),
        (-dy, from.y - area.top),
        (dy, area.bottom - from.y),
    ];
    for (heading, space) in borders {
        if heading == 0.0 {
            if space < 0.0 {
                return 0.0;
            }
        } else if heading < 0.0 {
            enter = enter.max(space / heading);
        } else {
            leave = leave.min(space / heading);
        }
    }
    (leave - enter).max(0.0) * dx.hypot(dy)
}
