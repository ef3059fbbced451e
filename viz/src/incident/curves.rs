//! Draws the time series of a timeline: each value holds from one scrape to the next.

use std::fmt::Write as _;
use std::ops::Range;

use raftlens_analysis::internal::results::{MemberCurve, SignalPlot};
use raftlens_layout::internal::Point;
use raftlens_render::internal::Anchor;

use super::{SMALL, draw_cells};
use crate::canvas::{FAINT, FINDING, Font, INK, MEMBERS, Paint, QUIET, Svg};
use crate::scale::Scale;

/// Returns the highest value of all members, which gives their lanes one scale.
pub(super) fn highest(plot: &SignalPlot) -> f64 {
    plot.curves.iter().flat_map(|curve| &curve.steps).map(|(_, value)| *value).fold(0.0, f64::max)
}

/// Returns the corners of a curve, in one run for each stretch without a gap.
fn runs(curve: &MemberCurve, scale: &Scale, y: impl Fn(f64) -> f64) -> Vec<Vec<Point>> {
    let stretches = curve.steps.chunk_by(|(last, _), (next, _)| last.end == next.start);
    let corners = |stretch: &[(Range<u64>, f64)]| {
        let mut points: Vec<Point> = Vec::new();
        for (period, value) in stretch {
            points.extend(
                [period.start, period.end]
                    .map(|ns| Point { x: scale.x(ns).round(), y: y(*value).round() }),
            );
        }
        points.dedup_by(|next, last| next.x == last.x && next.y == last.y);
        points
    };
    stretches.map(corners).collect()
}

/// How the line of a member is drawn.
#[derive(Clone, Copy)]
pub(super) struct Stroke {
    paint: Paint,
    width: f64,
    dashes: &'static str,
}

impl Stroke {
    pub(super) const QUIET: Stroke = Stroke { paint: QUIET, width: 1.2, dashes: "" };

    /// Returns the stroke of the member with this index among those at fault, or among the others.
    /// The former are all orange, and differ by their dashes.
    pub(super) fn of_member(index: usize, is_at_fault: bool) -> Stroke {
        const DASHES: [&str; 5] = ["", "7 3", "2 2", "9 2 2 2", "4 4"];

        let (paint, width, pattern) = match is_at_fault {
            true => (FINDING, 2.0, index),
            false => (MEMBERS[index % MEMBERS.len()], 1.3, index / MEMBERS.len()),
        };
        Stroke { paint, width, dashes: DASHES[pattern % DASHES.len()] }
    }

    pub(super) fn draw(self, out: &mut Svg, points: &[Point]) {
        out.line(points, self.paint, self.width, self.dashes);
    }
}

/// Draws a curve as a line.
pub(super) fn draw_line(
    out: &mut Svg,
    curve: &MemberCurve,
    scale: &Scale,
    stroke: Stroke,
    y: impl Fn(f64) -> f64,
) {
    for points in runs(curve, scale, y) {
        stroke.draw(out, &points);
    }
}

/// Draws a member's curve as an area between `top`, for the highest value of all, and `bottom`.
pub(super) fn draw_area(
    out: &mut Svg,
    plot: &SignalPlot,
    curve: &MemberCurve,
    scale: &Scale,
    is_at_fault: bool,
    [top, bottom]: [f64; 2],
) {
    /// The room above the highest value for the marks of failures, in pixels.
    const HEADROOM: f64 = 7.0;

    // Even zero has a height, so that it differs from a gap.
    let highest = highest(plot).max(f64::MIN_POSITIVE);
    let y = |value: f64| bottom - 1.0 - value / highest * (bottom - 1.0 - top - HEADROOM);

    let mut path = String::new();
    for points in runs(curve, scale, y) {
        let Some((first, last)) = points.first().zip(points.last()) else { continue };
        let _ = write!(path, "M{} {bottom}", first.x);
        for Point { x, y } in &points {
            let _ = write!(path, "L{x} {y}");
        }
        let _ = write!(path, "L{} {bottom}z", last.x);
    }

    let Paint(name, color) = if is_at_fault { FINDING } else { FAINT };
    out.0.empty(
        "path",
        &[("class", &format!("series fill-{name}")), ("d", &path), ("fill", color.light)],
    );
    draw_figures(out, plot, curve, scale, ("", is_at_fault), bottom - 4.0);
}

/// Draws the heading of the lanes: their signal, their scale, and the titles of their figures.
pub(super) fn draw_heading(out: &mut Svg, plot: &SignalPlot, scale: &Scale, y: f64) {
    let text = format!("{} (every lane: 0 to {})", plot.name, plot.unit.format(highest(plot)));
    out.label(
        &text,
        Font::bold(SMALL.size, INK),
        Anchor::Start,
        Point { x: scale.left, y },
        scale.right - scale.left,
    );
    draw_titles(out, plot, scale, y);
}

/// Draws the titles of the figures at the right, on the baseline `y`.
pub(super) fn draw_titles(out: &mut Svg, plot: &SignalPlot, scale: &Scale, y: f64) {
    let has_baseline = plot.curves.iter().any(|curve| curve.before.is_some());
    draw_cells(
        out,
        scale,
        if has_baseline { ["", "before", "during"] } else { ["", "", "overall"] },
        SMALL,
        y,
    );
}

/// Draws the values of a curve before and during the incident, after a name.
pub(super) fn draw_figures(
    out: &mut Svg,
    plot: &SignalPlot,
    curve: &MemberCurve,
    scale: &Scale,
    (name, is_at_fault): (&str, bool),
    y: f64,
) {
    let [before, during] = [curve.before, curve.during]
        .map(|value| value.map(|value| plot.unit.format(value)).unwrap_or_default());
    let font = if is_at_fault { Font::bold(SMALL.size, FINDING) } else { SMALL };

    draw_cells(out, scale, ["", &before, ""], SMALL, y);
    draw_cells(out, scale, [name, "", &during], font, y);
}
