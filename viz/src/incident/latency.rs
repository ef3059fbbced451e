//! Draws the requests of a timeline as dots and crosses, and their means as lines, on a logarithmic latency axis.

use std::collections::HashSet;
use std::fmt::Write as _;

use raftlens_analysis::internal::results::SignalPlot;
use raftlens_layout::internal::Point;
use raftlens_model::internal::duration::write_duration;
use raftlens_render::internal::{Anchor, number, units};
use raftlens_tracer::model::TraceId;
use raftlens_views::internal::incident::{Incident, Requests};
use raftlens_views::internal::request_view::Emphasis;

use super::curves::{self, Stroke};
use super::{LATENCY_LABEL_WIDTH, SMALL, draw_cells, draw_plot_name};
use crate::canvas::{FAILED, FAINT, FINDING, Font, GRID, INK, OTHER, Paint, Svg};
use crate::scale::{Scale, round_duration};
use crate::short_names::shorten;

/// The axis spans at most this ratio; faster requests lie at its lower end.
const MAX_RATIO: f64 = 1e5;
/// The least distance between two ticks, in pixels.
const TICK_GAP: f64 = 17.0;
/// The height of a row of the table, in pixels.
const ROW: f64 = 15.0;
/// The size of a cell that has at most one dot, or one cross, in pixels. Closer crosses would form a bar.
const DOT_CELL: i64 = 2;
const CROSS_CELL: i64 = 6;

/// A logarithmic axis, from the latency in nanoseconds at `bottom` to that at `top`.
pub(super) struct Axis {
    range_ns: [f64; 2],
    top: f64,
    bottom: f64,
}

impl Axis {
    /// Returns the axis of some latencies in nanoseconds, unless there are none.
    pub(super) fn new(
        all_ns: impl Iterator<Item = u64> + Clone,
        [top, bottom]: [f64; 2],
    ) -> Option<Axis> {
        let (min_ns, max_ns) = all_ns.clone().min().zip(all_ns.max())?;
        let high = max_ns.max(10) as f64 * 1.2;
        let low = (min_ns as f64 / 1.2).clamp(high / MAX_RATIO, high / 6.0);
        Some(Axis { range_ns: [low, high], top, bottom })
    }

    fn y(&self, ns: f64) -> f64 {
        let [low, high] = self.range_ns;
        self.bottom - (ns.max(low) / low).ln() / (high / low).ln() * (self.bottom - self.top)
    }

    pub(super) fn draw(&self, out: &mut Svg, scale: &Scale) {
        let [low, high] = self.range_ns;
        let has_room = self.y(low) - self.y(2.0 * low) >= TICK_GAP;
        let factors: &[u64] = if has_room || high < 20.0 * low { &[1, 2, 5] } else { &[1] };

        let mut last_y = f64::MAX;
        for ns in (0..=18)
            .flat_map(|exponent| factors.iter().map(move |factor| factor * 10_u64.pow(exponent)))
        {
            let y = self.y(ns as f64);
            if (low..=high).contains(&(ns as f64)) && last_y - y >= TICK_GAP {
                last_y = y;
                out.line(&[scale.left, scale.right].map(|x| Point { x, y }), GRID, 1.0, "");
                out.label(
                    &round_duration(ns),
                    SMALL,
                    Anchor::End,
                    Point { x: scale.left - 6.0, y: y + 4.0 },
                    LATENCY_LABEL_WIDTH,
                );
            }
        }
    }
}

/// Returns the latency of each dot, in nanoseconds.
pub(super) fn latencies_ns(series: &[Requests]) -> impl Iterator<Item = u64> + Clone {
    let dots = series.iter().flat_map(|requests| &requests.dots);
    dots.map(|dot| dot.time_ns.end - dot.time_ns.start)
}

/// Draws the plot with its name at `corner`, and its table. Returns the dots.
pub(super) fn draw(
    out: &mut Svg,
    incident: &Incident,
    scale: &Scale,
    corner: Point,
    bottom: f64,
) -> Vec<(Point, TraceId)> {
    let means =
        incident.latency.iter().flat_map(|plot| &plot.curves).flat_map(|curve| &curve.steps);
    let all_ns =
        latencies_ns(&incident.requests).chain(means.map(|(_, seconds)| (seconds * 1e9) as u64));
    let Some(axis) = Axis::new(all_ns, [corner.y + 8.0, bottom - 4.0]) else { return Vec::new() };
    axis.draw(out, scale);

    // The table has the members if there are means, and otherwise the requests.
    if let Some(plot) = &incident.latency {
        draw_plot_name(out, plot.name.trim_end_matches(", mean"), "mean, log scale", scale, corner);
        draw_means(out, incident, plot, scale, &axis);
    } else {
        draw_plot_name(out, "request latency", "log scale", scale, corner);
        draw_table(out, &incident.requests, scale, corner.y + 12.0);
    }
    draw_requests(out, &incident.requests, scale, &axis, 1.0)
}

/// Draws each request as a dot or, if it failed, as a cross, and returns their positions. `zoom` scales
/// the dots.
pub(super) fn draw_requests(
    out: &mut Svg,
    series: &[Requests],
    scale: &Scale,
    axis: &Axis,
    zoom: f64,
) -> Vec<(Point, TraceId)> {
    let mut drawn = Vec::new();

    // The requests of the finding come first, and are drawn on top.
    for requests in series.iter().rev() {
        let (mut dots, mut crosses, mut taken) = (Vec::new(), Vec::new(), HashSet::new());
        for dot in &requests.dots {
            let point = Point {
                x: scale.x(dot.time_ns.start).round(),
                y: axis.y((dot.time_ns.end - dot.time_ns.start) as f64).round(),
            };
            let (points, cell) =
                if dot.has_failed { (&mut crosses, CROSS_CELL) } else { (&mut dots, DOT_CELL) };
            if taken.insert((dot.has_failed, point.x as i64 / cell, point.y as i64 / cell)) {
                points.push(point);
                drawn.push((point, dot.trace));
            }
        }

        let (paint, size) = match requests.emphasis {
            Emphasis::Finding => (FINDING, 5.0),
            Emphasis::Critical => (OTHER, 4.0),
            Emphasis::Context => (FAINT, 3.0),
        };
        draw_dots(out, &dots, paint, size * zoom);
        draw_crosses(out, &crosses, paint_of_failures(requests));
    }
    drawn
}

/// The failures of other findings keep their colour, so that they are not taken for those of this one.
pub(super) fn paint_of_failures(requests: &Requests) -> Paint {
    if requests.emphasis == Emphasis::Critical { OTHER } else { FAILED }
}

/// Draws the number and the median of each series and of its failures, below a header on the baseline `y`.
fn draw_table(out: &mut Svg, series: &[Requests], scale: &Scale, mut y: f64) {
    draw_cells(out, scale, ["", "n", "p50"], SMALL, y);

    for requests in series {
        let font = match requests.emphasis {
            Emphasis::Finding => Font::bold(SMALL.size, FINDING),
            Emphasis::Critical => Font::new(SMALL.size, OTHER),
            Emphasis::Context => SMALL,
        };
        let failed = Font::new(SMALL.size, paint_of_failures(requests));

        for (name, latencies, font) in [
            (requests.name, &requests.latencies, font),
            ("of which failed", &requests.failed, failed),
        ] {
            let Some(p50_ns) = latencies.quantile_ns(0.5) else { continue };
            let (count, p50) = (units::count(latencies.count()), write_duration(p50_ns));
            y += ROW;
            draw_cells(out, scale, [name, &count, &p50], font, y);
        }
    }
}

/// Draws the mean latency of each member, and as many rows of their table as fit.
fn draw_means(out: &mut Svg, incident: &Incident, plot: &SignalPlot, scale: &Scale, axis: &Axis) {
    /// The width of a name, in pixels.
    const NAME: f64 = 63.0;

    let is_at_fault =
        |name: &str| incident.lanes.iter().any(|lane| lane.name == name && lane.is_at_fault());
    let stroke = |name: &str| {
        let mut alike =
            plot.curves.iter().filter(|curve| is_at_fault(&curve.member) == is_at_fault(name));
        Stroke::of_member(
            alike.position(|curve| curve.member == name).unwrap_or(0),
            is_at_fault(name),
        )
    };
    for on_top in [false, true] {
        for curve in plot.curves.iter().filter(|curve| is_at_fault(&curve.member) == on_top) {
            curves::draw_line(out, curve, scale, stroke(&curve.member), |seconds| {
                axis.y(seconds * 1e9)
            });
        }
    }

    let names: Vec<&str> = plot.curves.iter().map(|curve| &*curve.member).collect();
    let names = shorten(&names, |_, name| Font::bold(SMALL.size, INK).width(name) < NAME);
    curves::draw_titles(out, plot, scale, axis.top + 7.0);

    let rows =
        (1..).map(|row| axis.top + 8.0 + ROW * f64::from(row)).take_while(|y| *y <= axis.bottom);
    for ((curve, name), y) in plot.curves.iter().zip(&names).zip(rows) {
        stroke(&curve.member)
            .draw(out, &[6.0, 26.0].map(|x| Point { x: scale.right + x, y: y - 4.0 }));
        curves::draw_figures(out, plot, curve, scale, (name, is_at_fault(&curve.member)), y);
    }
}

/// Draws the mark of a failed request at each point.
pub(super) fn draw_crosses(out: &mut Svg, points: &[Point], Paint(name, color): Paint) {
    if points.is_empty() {
        return;
    }

    let mut path = String::new();
    for Point { x, y } in points {
        let _ = write!(path, "M{x:.0} {y:.0}m-2.5-2.5l5 5m0-5l-5 5");
    }
    let class = format!("requests failed stroke-{name}");
    out.0.empty(
        "path",
        &[("class", &class), ("d", &path), ("stroke", color.light), ("stroke-width", "1.4")],
    );
}

fn draw_dots(out: &mut Svg, points: &[Point], Paint(name, color): Paint, size: f64) {
    let mut path = String::new();
    for Point { x, y } in points {
        let _ = write!(path, "M{x} {y}h.1");
    }

    let (class, size) = (format!("requests stroke-{name}"), number(size));
    out.0.empty(
        "path",
        &[
            ("class", &class),
            ("d", &path),
            ("stroke", color.light),
            ("stroke-width", &size),
            ("stroke-linecap", "round"),
        ],
    );
}
