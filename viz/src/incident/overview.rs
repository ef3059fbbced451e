//! Draws the whole range of the input above a timeline, with every incident marked.

use std::ops::Range;

use raftlens_analysis::internal::results::SignalPlot;
use raftlens_layout::internal::{Point, Rect};
use raftlens_render::internal::Anchor;
use raftlens_views::internal::incident::{Incident, Overview, OverviewPlot};

use super::curves::{self, Stroke};
use super::latency::{self, Axis};
use super::{LATENCY_LABEL_WIDTH, SMALL, draw_clock, draw_plot_name};
use crate::canvas::{EPISODE, FINDING, Font, QUIET, Svg, WAIT};
use crate::scale::Scale;

/// The height of its plot, and of the times and the gap below that, in pixels.
const PLOT_HEIGHT: f64 = 46.0;
const FOOTER: f64 = 32.0;
/// The greatest number of rows of labels, and the height of one, in pixels.
const LABEL_ROWS: usize = 3;
const LINE: f64 = 13.0;
/// The size of its dots relative to those of the timeline.
const DOT_ZOOM: f64 = 0.6;
/// The axis spans at most this ratio, as that of the timeline does.
const MAX_RATIO: f64 = 1e5;

/// Returns its height with the labels above and the times below, in pixels.
pub(super) fn height(overview: &Overview) -> f64 {
    overview.incidents.len().min(LABEL_ROWS) as f64 * LINE + 4.0 + PLOT_HEIGHT + FOOTER
}

/// Draws the overview of `incident`, with its name at `corner`.
pub(super) fn draw(
    out: &mut Svg,
    overview: &Overview,
    incident: &Incident,
    scale: &Scale,
    corner: Point,
) {
    let bottom = corner.y + height(overview) - FOOTER;
    let plot_top = bottom - PLOT_HEIGHT;
    out.0.open("g", &[("class", "overview")]);

    // The incident of the timeline is drawn last, over any other of its time.
    for (index, (period_ns, _)) in overview.incidents.iter().enumerate().rev() {
        let x = scale.x(period_ns.start);
        let width = (scale.x(period_ns.end) - x).max(2.0);
        out.rect(
            &Rect { x, y: plot_top, width, height: bottom - plot_top },
            0.0,
            if index == 0 { EPISODE } else { WAIT },
        );
        if index == 0 {
            out.rect(&Rect { x, y: plot_top - 2.0, width, height: 3.0 }, 0.0, FINDING);
        }
    }
    draw_clock(out, scale, incident.date_style, [plot_top, bottom]);

    let remark = match &overview.plot {
        OverviewPlot::Series(plot) => {
            draw_curves(out, plot, scale, [plot_top, bottom]);
            &*plot.name
        }
        OverviewPlot::Requests(series) => {
            if let Some(axis) =
                Axis::new(latency::latencies_ns(series), [plot_top + 4.0, bottom - 2.0])
            {
                axis.draw(out, scale);
                latency::draw_requests(out, series, scale, &axis, DOT_ZOOM);
            }
            "request latency"
        }
    };

    // A frame surrounds the period that the timeline shows.
    let (left, right) = (scale.x(incident.time_ns.start), scale.x(incident.time_ns.end));
    draw_frame(
        out,
        &Rect {
            x: left,
            y: plot_top - 2.0,
            width: (right - left).max(2.0),
            height: PLOT_HEIGHT + 2.0,
        },
    );

    draw_labels(out, overview, scale, plot_top);
    draw_plot_name(out, "whole range", remark, scale, corner);
    out.0.close("g");
}

/// Draws the outline that marks the period of the timeline.
pub(super) fn draw_frame(out: &mut Svg, rect: &Rect) {
    out.0.rect("frame stroke-quiet", rect, 0.0, &[("fill", "none"), ("stroke", QUIET.1.light)]);
}

/// Draws the curves of all members on a logarithmic axis, and labels its ends.
fn draw_curves(out: &mut Svg, plot: &SignalPlot, scale: &Scale, [top, bottom]: [f64; 2]) {
    let high = curves::highest(plot).max(f64::MIN_POSITIVE);
    let values = plot.curves.iter().flat_map(|curve| &curve.steps).map(|(_, value)| *value);
    let low = values.fold(high / 4.0, f64::min).max(high / MAX_RATIO);

    let y = |value: f64| {
        bottom - (value.max(low) / low).ln() / (high / low).ln() * (bottom - top - 4.0)
    };
    for curve in &plot.curves {
        curves::draw_line(out, curve, scale, Stroke::QUIET, y);
    }
    for (value, y) in [(high, top + 9.0), (low, bottom)] {
        out.label(
            &plot.unit.format(value),
            SMALL,
            Anchor::End,
            Point { x: scale.left - 6.0, y },
            2.0 * LATENCY_LABEL_WIDTH,
        );
    }
}

/// Puts the label of each incident into the lowest row that has room above its start.
fn draw_labels(out: &mut Svg, overview: &Overview, scale: &Scale, bottom: f64) {
    let mut rows: [Vec<Range<f64>>; LABEL_ROWS] = Default::default();
    for (index, (period_ns, label)) in overview.incidents.iter().enumerate() {
        let font = if index == 0 { Font::bold(SMALL.size, FINDING) } else { SMALL };
        let start = scale.x(period_ns.start);
        let x = start.min(scale.right - font.width(label));

        let extent = x - 6.0..x + font.width(label) + 6.0;
        let is_free = |row: &Vec<Range<f64>>| {
            row.iter().all(|other| other.end <= extent.start || extent.end <= other.start)
        };
        let Some(row) = rows.iter().position(is_free) else { continue };

        out.label(
            label,
            font,
            Anchor::Start,
            Point { x, y: bottom - 6.0 - row as f64 * LINE },
            scale.right,
        );
        rows[row].push(extent);
    }
}
