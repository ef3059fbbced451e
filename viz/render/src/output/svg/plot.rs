//! Plots the latencies of two groups: over time, or as two histograms. Latency is on a log scale.

use std::fmt::Write as _;

use raftlens_layout::internal::{Point, Rect};

use super::markup::{Markup, TextStyle, number};
use crate::graph::distribution::{Distribution, PlotKind, Series};
use crate::graph::flow_graph::EdgeKind;
use crate::graph::latency::Latency;
use crate::graph::style::{self, CLUSTER_LINE, SECONDARY_TEXT};
use crate::graph::text::Line;
use crate::graph::units;

const FONT: TextStyle = TextStyle { class: "axis", size: 11.0, fill: SECONDARY_TEXT.light };
/// Height of a line of text, in points.
const LINE: f64 = 15.0;
/// Width reserved for the labels of a vertical axis, in points.
const AXIS_WIDTH: f64 = 48.0;
/// Side of the grid cells that hold at most one dot per group, in points. It bounds the file size,
/// and unlike sampling it keeps every outlier.
const CELL: f64 = 3.0;
const DOT_RADIUS: f64 = 2.0;
/// Minimum width of a histogram's bar with its gap, in points.
const BAR: f64 = 10.0;
/// The CSS class of each group.
const CLASSES: [&str; 2] = ["others", "affected"];

fn color(group: usize) -> &'static str {
    [style::edge_color(EdgeKind::Call), style::FINDING.stroke][group].light
}

/// Writes the plot into `area`.
pub(super) fn write(out: &mut Markup, distribution: &Distribution, area: &Rect) {
    let Some(axis) = LatencyAxis::new(&distribution.series) else { return };
    out.open("g", &[("class", "plot")]);
    let title = Line::truncated(&distribution.title, FONT.size, area.width);
    out.text(FONT, &title, Point { x: area.x, y: area.y + FONT.size });
    let below_title = Rect { y: area.y + LINE, height: area.height - LINE, ..*area };
    match distribution.kind {
        PlotKind::OverTime => over_time(out, &distribution.series, &axis, &below_title),
        PlotKind::Histograms => histograms(out, &distribution.series, &axis, &below_title),
    }
    out.close("g");
}

/// A logarithmic axis that covers all durations.
struct LatencyAxis {
    /// The decimal logarithms of its ends in nanoseconds.
    low: f64,
    high: f64,
}

impl LatencyAxis {
    fn new(series: &[Series; 2]) -> Option<LatencyAxis> {
        /// Space beyond the extremes, in decades.
        const PADDING: f64 = 0.1;
        /// Minimum length in decades, so that a small difference looks small.
        const MIN_DECADES: f64 = 0.8;
        let samples = || series.iter().flat_map(|series| &series.samples);
        let durations = || samples().map(|sample| sample.duration_ns).filter(|ns| *ns > 0);
        let (low, high) =
            ((durations().min()? as f64).log10(), (durations().max()? as f64).log10());
        let padding = PADDING.max((MIN_DECADES - (high - low)) / 2.0);
        Some(LatencyAxis { low: low - padding, high: high + padding })
    }

    /// Returns the position of a duration, from 0 to 1.
    fn position(&self, ns: u64) -> f64 {
        (((ns.max(1) as f64).log10() - self.low) / (self.high - self.low)).clamp(0.0, 1.0)
    }

    /// Returns at most `max` round durations with their labels.
    fn ticks(&self, max: usize) -> Vec<(f64, Line)> {
        let ticks = |factors: &[u64], step: usize| -> Vec<u64> {
            let decades = (0..19).step_by(step).map(|power| 10_u64.pow(power));
            let all = decades.flat_map(|decade| factors.iter().map(move |factor| decade * factor));
            all.filter(|ns| (self.low..=self.high).contains(&(*ns as f64).log10())).collect()
        };
        let choices = [ticks(&[1, 2, 5], 1), ticks(&[1, 3], 1), ticks(&[1], 1)];
        let chosen = choices.into_iter().find(|ticks| ticks.len() <= max);
        let tick = |ns: u64| (self.position(ns), Line::new(&round_duration(ns), FONT.size));
        chosen.unwrap_or_else(|| ticks(&[1], 3)).into_iter().map(tick).collect()
    }
}

/// Formats a round duration without trailing zeros: `20 ms`.
fn round_duration(ns: u64) -> String {
    units::duration(ns).replace(".00 ", " ").replace(".0 ", " ")
}

/// Writes a group's colour, name, size and median at `at`.
fn caption(out: &mut Markup, (group, series): (usize, &Series), at: Point, width: f64) {
    let mut latency = Latency::new();
    series.samples.iter().for_each(|sample| latency.record(sample.duration_ns));
    let Some(p50_ns) = latency.p50_ns() else { return };
    let median =
        if p50_ns > 0 { format!(", p50 {}", units::duration(p50_ns)) } else { String::new() };
    let figures = format!(": {}×{median}", units::count(latency.count()));
    let name_width = width - LINE - Line::new(&figures, FONT.size).max_width;
    let name = without_middle(&series.name, name_width);
    let swatch = Rect { x: at.x, y: at.y - 8.0, width: 8.0, height: 8.0 };
    out.rect(CLASSES[group], &swatch, 4.0, &[("fill", color(group))]);
    out.text(FONT, &Line::new(&(name + &figures), FONT.size), Point { x: at.x + 12.0, ..at });
}

/// Shortens a name to a width in points. Its end stays, because that tells pods and hosts apart.
fn without_middle(name: &str, width: f64) -> String {
    /// The length of a pod's random suffix, with its hyphen.
    const END_LENGTH: usize = 6;

    let whole = Line::truncated(name, FONT.size, width).text;
    if !whole.ends_with('…') {
        return whole;
    }
    let (start, end) =
        name.split_at(name.char_indices().nth_back(END_LENGTH - 1).map_or(0, |(at, _)| at));
    Line::truncated(start, FONT.size, width - Line::new(end, FONT.size).max_width).text + end
}

fn grid_line(out: &mut Markup, from: Point, to: Point) {
    let [x1, y1, x2, y2] = [from.x, from.y, to.x, to.y].map(number);
    let path = format!("M{x1} {y1}L{x2} {y2}");
    out.empty("path", &[("class", "grid"), ("d", &path), ("stroke", CLUSTER_LINE.light)]);
}

/// Writes a scatter plot of latency against start time.
fn over_time(out: &mut Markup, series: &[Series; 2], axis: &LatencyAxis, area: &Rect) {
    let groups = || series.iter().enumerate().filter(|(_, series)| !series.samples.is_empty());
    let mut y = area.y;
    for group in groups().rev() {
        caption(out, group, Point { x: area.x, y: y + FONT.size }, area.width);
        y += LINE;
    }
    let (x, y) = (area.x + AXIS_WIDTH, y + 6.0);
    let frame = Rect { x, y, width: area.right() - x, height: area.bottom() - LINE - y };
    let y_of = |position: f64| frame.bottom() - position * frame.height;
    for (position, label) in axis.ticks((frame.height / (1.5 * LINE)) as usize) {
        let y = y_of(position);
        grid_line(out, Point { x: frame.x, y }, Point { x: frame.right(), y });
        out.right_aligned(FONT, &label, Point { x: frame.x - 5.0, y: y + 4.0 });
    }
    let starts = || series.iter().flat_map(|series| &series.samples).map(|sample| sample.start_ns);
    let (first_ns, last_ns) = (starts().min().unwrap_or(0), starts().max().unwrap_or(0));
    let x_of = |ns: u64| {
        let share = (ns - first_ns) as f64 / (last_ns - first_ns).max(1) as f64;
        frame.x + 2.0 * DOT_RADIUS + share * (frame.width - 4.0 * DOT_RADIUS)
    };
    time_axis(out, (first_ns, last_ns), &frame, x_of);
    for (group, series) in groups() {
        let cell = |value: f64| (value / CELL).round() as i64;
        let mut cells: Vec<(i64, i64)> = series
            .samples
            .iter()
            .map(|sample| {
                (cell(x_of(sample.start_ns)), cell(y_of(axis.position(sample.duration_ns))))
            })
            .collect();
        cells.sort();
        cells.dedup();
        let (mut path, r, d) = (String::new(), DOT_RADIUS, 2.0 * DOT_RADIUS);
        for (x, y) in cells {
            let (x, y) = (x as f64 * CELL - r, y as f64 * CELL);
            let _ = write!(path, "M{x} {y}a{r} {r} 0 1 0 {d} 0a{r} {r} 0 1 0 -{d} 0");
        }
        let paint = [("fill", color(group)), ("fill-opacity", "0.85")];
        out.empty("path", &[("class", CLASSES[group]), ("d", &path), paint[0], paint[1]]);
    }
}

/// Writes the time axis below `frame`, with ticks at round times of day in UTC.
fn time_axis(
    out: &mut Markup,
    (first_ns, last_ns): (u64, u64),
    frame: &Rect,
    x_of: impl Fn(u64) -> f64,
) {
    /// Width that a label needs, in points.
    const LABEL_WIDTH: f64 = 100.0;
    const MS: u64 = 1_000_000;
    const DAY_MS: u64 = 86_400_000;
    const STEPS_MS: [u64; 20] = [
        1, 10, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 15_000, 20_000, 30_000, 60_000,
        120_000, 300_000, 900_000, 3_600_000, 21_600_000, DAY_MS,
    ];
    let bottom = frame.bottom();
    grid_line(out, Point { x: frame.x, y: bottom }, Point { x: frame.right(), y: bottom });
    let min_step_ms = (last_ns - first_ns) / MS / (frame.width / LABEL_WIDTH).max(1.0) as u64;
    let step_ms =
        STEPS_MS.into_iter().find(|step_ms| *step_ms >= min_step_ms).unwrap_or(min_step_ms);
    let ticks = (first_ns / MS).div_ceil(step_ms)..=last_ns / MS / step_ms;
    let mut zone = " UTC";
    for ms in ticks.map(|tick| tick * step_ms).filter(|ms| ms * MS >= first_ns) {
        let second = ms / 1_000 % 86_400;
        let fraction = if step_ms < 1_000 { format!(".{:03}", ms % 1_000) } else { String::new() };
        let (hour, minute, second) = (second / 3_600, second / 60 % 60, second % 60);
        let label = match step_ms {
            DAY_MS.. => format!("day {}", ms / DAY_MS - first_ns / MS / DAY_MS + 1),
            _ => {
                format!("{hour:02}:{minute:02}:{second:02}{fraction}{}", std::mem::take(&mut zone))
            }
        };
        let (label, x) = (Line::new(&label, FONT.size), x_of(ms * MS));
        grid_line(out, Point { x, y: bottom }, Point { x, y: bottom + 4.0 });
        let x = x.min(frame.right() - label.width / 2.0);
        out.centered(FONT, &label, Point { x, y: bottom + LINE });
    }
}

/// Writes a histogram per group, one above the other, each scaled to its highest bar.
fn histograms(out: &mut Markup, series: &[Series; 2], axis: &LatencyAxis, area: &Rect) {
    // Twice the square-root rule, since each group covers only a part of the axis.
    let count: usize = series.iter().map(|series| series.samples.len()).sum();
    let bins = (2 * count.isqrt()).min((area.width / BAR) as usize).max(1);
    let (width, band) = (area.width, (area.height - LINE) / 2.0);
    let bar_width = width / bins as f64;
    let ticks = axis.ticks((width / AXIS_WIDTH / 1.3) as usize);
    for (group, series) in series.iter().enumerate() {
        let top = area.y + band * group as f64;
        caption(out, (group, series), Point { x: area.x, y: top + LINE }, area.width);
        let (bottom, height) = (top + band, band - LINE - 6.0);
        for (position, _) in &ticks {
            let x = area.x + position * width;
            grid_line(out, Point { x, y: bottom - height }, Point { x, y: bottom });
        }
        grid_line(out, Point { x: area.x, y: bottom }, Point { x: area.x + width, y: bottom });
        let mut counts = vec![0_u64; bins];
        for sample in &series.samples {
            counts[((axis.position(sample.duration_ns) * bins as f64) as usize).min(bins - 1)] += 1;
        }
        let max = counts.iter().copied().max().unwrap_or(0) as f64;
        for (bin, count) in counts.into_iter().enumerate().filter(|(_, count)| *count > 0) {
            // A single call stays visible.
            let height = (height * count as f64 / max).max(1.5);
            let bar = Rect {
                x: area.x + bar_width * bin as f64,
                y: bottom - height,
                width: bar_width - 1.0,
                height,
            };
            out.rect(CLASSES[group], &bar, 0.0, &[("fill", color(group))]);
        }
    }
    for (position, label) in ticks {
        let x = (area.x + position * width).max(area.x + label.width / 2.0);
        let x = x.min(area.right() - label.width / 2.0);
        out.centered(FONT, &label, Point { x, y: area.bottom() - 1.0 });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::distribution::Sample;

    fn series(durations_ns: &[u64]) -> Series {
        let sample = |ns: &u64| Sample { start_ns: *ns, duration_ns: *ns };
        Series { name: "<b>".to_owned(), samples: durations_ns.iter().map(sample).collect() }
    }

    #[test]
    fn ticks_are_round_and_few() {
        let axis = LatencyAxis::new(&[series(&[2_000_000]), series(&[0, 90_000_000])]).unwrap();
        let labels = |max| axis.ticks(max).into_iter().map(|tick| tick.1.text).collect::<Vec<_>>();
        assert_eq!(labels(9), ["2 ms", "5 ms", "10 ms", "20 ms", "50 ms", "100 ms"]);
        assert_eq!(labels(2), ["10 ms", "100 ms"]);
    }

    #[test]
    fn extreme_samples_give_a_well_formed_plot_of_bounded_size() {
        let many: Vec<u64> = (0..100_000).collect();
        for kind in [PlotKind::OverTime, PlotKind::Histograms] {
            for groups in [[&[1_u64][..], &[]], [&[0, 1], &[u64::MAX]], [&many, &[7]]] {
                let distribution =
                    Distribution { title: String::new(), kind, series: groups.map(series) };
                let mut out = Markup::new();
                write(
                    &mut out,
                    &distribution,
                    &Rect { x: 0.0, y: 0.0, width: 400.0, height: 190.0 },
                );
                let svg = out.finish();
                roxmltree::Document::parse(&svg).unwrap();
                assert!(svg.contains("&lt;b&gt;") && !svg.contains("NaN") && svg.len() < 100_000);
            }
        }
    }
}
