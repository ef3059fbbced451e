//! Authored arrowhead shapes: the path of each, and the point where the edge line ends.

use raftlens_layout::internal::Point;

use super::edges::{ARROWHEAD, arrowhead_path};
use super::markup::number;
use crate::graph::authored::{ArrowHead, HeadShape};

/// An arrowhead, ready to be written.
pub(super) struct RenderedHead {
    pub(super) path: String,
    /// Only its outline.
    pub(super) is_open: bool,
    /// End point of the edge line, so that it neither shows inside the arrowhead nor leaves a gap.
    pub(super) shaft_end: Point,
}

/// The head from `base`, one head's length before the end, to `tip`.
pub(super) fn render(arrowhead: ArrowHead, tip: &Point, base: &Point) -> RenderedHead {
    let (dx, dy) = ((tip.x - base.x) / ARROWHEAD.0, (tip.y - base.y) / ARROWHEAD.0);
    // `along` points from the base to the tip, `across` of that line.
    let point = |along: f64, across: f64| Point {
        x: base.x + dx * along - dy * across,
        y: base.y + dy * along + dx * across,
    };
    let polygon = |corners: &[(f64, f64)]| {
        let corners = corners.iter().map(|(along, across)| {
            let Point { x, y } = point(*along, *across);
            format!("{} {}", number(x), number(y))
        });
        format!("M{}Z", corners.collect::<Vec<_>>().join("L"))
    };
    let (length, half_width) = ARROWHEAD;
    let (path, shaft_at) = match arrowhead.shape {
        HeadShape::Normal => (arrowhead_path(tip, base), 0.0),
        HeadShape::Inverse => {
            (polygon(&[(0.0, 0.0), (length, half_width), (length, -half_width)]), 0.0)
        }
        HeadShape::Vee => (
            polygon(&[(length, 0.0), (0.0, half_width), (length / 3.0, 0.0), (0.0, -half_width)]),
            length / 3.0,
        ),
        HeadShape::Crow => {
            let notch = length * 2.0 / 3.0;
            (
                polygon(&[(0.0, 0.0), (length, half_width), (notch, 0.0), (length, -half_width)]),
                length,
            )
        }
        HeadShape::Diamond => (
            polygon(&[
                (length, 0.0),
                (length / 2.0, half_width),
                (0.0, 0.0),
                (length / 2.0, -half_width),
            ]),
            0.0,
        ),
        HeadShape::Box => {
            let near = length - 2.0 * half_width;
            (
                polygon(&[
                    (length, half_width),
                    (near, half_width),
                    (near, -half_width),
                    (length, -half_width),
                ]),
                near,
            )
        }
        HeadShape::Tee => {
            let near = length - 2.0;
            (
                polygon(&[
                    (length, half_width),
                    (near, half_width),
                    (near, -half_width),
                    (length, -half_width),
                ]),
                near,
            )
        }
        HeadShape::Dot => {
            let (near, radius) = (point(length - 2.0 * half_width, 0.0), number(half_width));
            let [x0, y0, x1, y1] = [near.x, near.y, tip.x, tip.y].map(number);
            let arc = |x: &str, y: &str| format!("A{radius} {radius} 0 1 1 {x} {y}");
            (format!("M{x0} {y0}{}{}Z", arc(&x1, &y1), arc(&x0, &y0)), length - 2.0 * half_width)
        }
    };
    RenderedHead { path, is_open: arrowhead.is_open, shaft_end: point(shaft_at, 0.0) }
}
