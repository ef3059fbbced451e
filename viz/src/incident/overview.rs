//! Draws the whole range of time series above a timeline, with every incident marked.

use std::ops::Range;

use raftlens_graph::{Point, Rect};
use raftlens_tracer::incident::Overview;

use super::curves::{self, Stroke};
use super::{DateStyle, NAME_WIDTH, SMALL, draw_clock};
use crate::canvas::{Anchor, EPISODE, FINDING, Font, INK, Svg, WAIT};
use crate::scale::Scale;

/// Its height with the labels above and the times below, in pixels.
pub(super) const HEIGHT: f64 = 134.0;
/// The number of rows of labels, and the height of one, in pixels.
const LABEL_ROWS: usize = 3;
const LINE: f64 = 14.0;
/// The axis spans at most this ratio, as that of the timeline does.
const MAX_RATIO: f64 = 1e5;

/// Draws the overview from `top`, between the x of `left` and `right`.
pub(super) fn draw(out: &mut Svg, overview: &Overview, [left, right]: [f64; 2], top: f64) {
    let scale = Scale { time_ns: overview.time_ns.clone(), left, right };
    let (plot_top, bottom) = (top + LABEL_ROWS as f64 * LINE + 4.0, top + HEIGHT - 34.0);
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
    draw_clock(out, &scale, DateStyle::Full, [plot_top, bottom]);
    draw_curves(out, overview, &scale, [plot_top, bottom]);
    draw_labels(out, overview, &scale, plot_top);

    let name = Point { x: left - NAME_WIDTH, y: top + LINE };
    out.label("whole range", Font::bold(14.0, INK), Anchor::Start, name, NAME_WIDTH);
    out.label(
        &overview.plot.name,
        SMALL,
        Anchor::Start,
        Point { y: name.y + 17.0, ..name },
        NAME_WIDTH - 8.0,
    );
    out.0.close("g");
}

/// Draws the curves of all members on a logarithmic axis, and labels its ends.
fn draw_curves(out: &mut Svg, overview: &Overview, scale: &Scale, [top, bottom]: [f64; 2]) {
    let plot = &overview.plot;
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
            Point { x: scale.left - 8.0, y },
            NAME_WIDTH,
        );
    }
}

/// Puts the label of each incident into the lowest row that has room above its start.
fn draw_labels(out: &mut Svg, overview: &Overview, scale: &Scale, bottom: f64) {
    let mut rows: [Vec<Range<f64>>; LABEL_ROWS] = Default::default();
    for (index, (period_ns, label)) in overview.incidents.iter().enumerate() {
        let font = if index == 0 { Font::bold(13.0, FINDING) } else { SMALL };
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
