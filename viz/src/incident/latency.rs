//! Draws the requests of a timeline as dots, and their means as lines, on a logarithmic latency axis.

use std::collections::HashSet;
use std::fmt::Write as _;

use raftlens_graph::Point;
use raftlens_graph::internal::{number, units};
use raftlens_tracer::incident::{Incident, SignalPlot};
use raftlens_tracer::model::TraceId;
use raftlens_tracer::sequence::Emphasis;
use raftlens_tracer::write_duration;

use super::curves::Stroke;
use super::{NAME_WIDTH, SMALL, curves, draw_cells};
use crate::canvas::{Anchor, FAINT, FINDING, Font, GRID, INK, OTHER, Paint, Svg};
use crate::scale::{Scale, round_duration};
use crate::short_names::shorten;

/// The axis spans at most this ratio; faster requests lie at its lower end.
const MAX_RATIO: f64 = 1e5;
/// The least distance between two ticks, in pixels.
const TICK_GAP: f64 = 20.0;

/// A logarithmic axis, from the latency in nanoseconds at `bottom` to that at `top`.
struct Axis {
    range_ns: [f64; 2],
    top: f64,
    bottom: f64,
}

impl Axis {
    fn y(&self, ns: f64) -> f64 {
        let [low, high] = self.range_ns;
        self.bottom - (ns.max(low) / low).ln() / (high / low).ln() * (self.bottom - self.top)
    }

    fn draw(&self, out: &mut Svg, scale: &Scale) {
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
                    Point { x: scale.left - 8.0, y: y + 4.0 },
                    NAME_WIDTH,
                );
            }
        }
    }
}

/// Draws the plot and its table, and returns the dots.
pub(super) fn draw(
    out: &mut Svg,
    incident: &Incident,
    scale: &Scale,
    [top, bottom]: [f64; 2],
) -> Vec<(Point, TraceId)> {
    let all = incident
        .requests
        .iter()
        .flat_map(|requests| &requests.dots)
        .map(|(time_ns, _)| time_ns.end - time_ns.start);
    let means =
        incident.latency.iter().flat_map(|plot| &plot.curves).flat_map(|curve| &curve.steps);
    let all = all.chain(means.map(|(_, seconds)| (seconds * 1e9) as u64));
    let Some((min_ns, max_ns)) = all.clone().min().zip(all.max()) else { return Vec::new() };
    let high = max_ns.max(10) as f64 * 1.2;
    let axis = Axis {
        range_ns: [(min_ns as f64 / 1.2).clamp(high / MAX_RATIO, high / 6.0), high],
        top: top + 8.0,
        bottom: bottom - 4.0,
    };

    axis.draw(out, scale);
    let name = incident.latency.as_ref().and_then(|plot| plot.name.split_once(' '));
    let (first, second) = name
        .map_or(("request", "latency"), |(first, rest)| (first, rest.trim_end_matches(", mean")));
    for (word, y) in [(first, top + 15.0), (second, top + 32.0)] {
        out.label(
            word,
            Font::bold(14.0, INK),
            Anchor::Start,
            Point { x: scale.left - NAME_WIDTH, y },
            NAME_WIDTH,
        );
    }
    out.label(
        if incident.latency.is_some() { "mean, log scale" } else { "log scale" },
        SMALL,
        Anchor::Start,
        Point { x: scale.left - NAME_WIDTH, y: top + 48.0 },
        NAME_WIDTH,
    );
    match &incident.latency {
        Some(plot) => draw_means(out, incident, plot, scale, &axis),
        None => draw_cells(out, scale, ["", "n", "p50"], SMALL, top + 15.0),
    }

    // The requests of the finding come first, and are drawn on top.
    let mut dots = Vec::new();
    for (at, requests) in incident.requests.iter().enumerate().rev() {
        let (paint, font, size) = match requests.emphasis {
            Emphasis::Finding => (FINDING, Font::bold(13.0, FINDING), 6.0),
            Emphasis::Critical => (OTHER, Font::new(13.0, OTHER), 5.0),
            Emphasis::Context => (FAINT, SMALL, 4.0),
        };

        let (mut path, mut taken) = (String::new(), HashSet::new());
        for (time_ns, trace) in &requests.dots {
            let point = Point {
                x: scale.x(time_ns.start).round(),
                y: axis.y((time_ns.end - time_ns.start) as f64).round(),
            };
            if taken.insert((point.x as i64 / 2, point.y as i64 / 2)) {
                let _ = write!(path, "M{} {}h.1", point.x, point.y);
                dots.push((point, *trace));
            }
        }
        draw_dots(out, &path, paint, size);

        // The table has the members instead.
        if incident.latency.is_some() {
            continue;
        }
        let count = units::count(requests.latencies.count());
        let p50 = requests.latencies.quantile_ns(0.5).map(write_duration).unwrap_or_default();
        draw_cells(out, scale, [requests.name, &count, &p50], font, top + 36.0 + 20.0 * at as f64);
    }
    dots
}

/// Draws the mean latency of each member, and as many rows of their table as fit.
fn draw_means(out: &mut Svg, incident: &Incident, plot: &SignalPlot, scale: &Scale, axis: &Axis) {
    /// The height of a row and the width of a name, in pixels.
    const ROW: f64 = 18.0;
    const NAME: f64 = 76.0;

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
    let names = shorten(&names, |_, name| Font::bold(13.0, INK).width(name) < NAME);
    curves::draw_titles(out, plot, scale, axis.top + 7.0);

    let rows =
        (1..).map(|row| axis.top + 8.0 + ROW * f64::from(row)).take_while(|y| *y <= axis.bottom);
    for ((curve, name), y) in plot.curves.iter().zip(&names).zip(rows) {
        stroke(&curve.member)
            .draw(out, &[8.0, 32.0].map(|x| Point { x: scale.right + x, y: y - 4.0 }));
        curves::draw_figures(out, plot, curve, scale, (name, is_at_fault(&curve.member)), y);
    }
}

fn draw_dots(out: &mut Svg, path: &str, Paint(name, color): Paint, size: f64) {
    let (class, size) = (format!("requests stroke-{name}"), number(size));
    out.0.empty(
        "path",
        &[
            ("class", &class),
            ("d", path),
            ("stroke", color.light),
            ("stroke-width", &size),
            ("stroke-linecap", "round"),
        ],
    );
}
