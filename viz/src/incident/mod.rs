//! Writes the incident timeline as SVG: request latency (`latency.rs`) above the lanes (`lanes.rs`).
//!
//! Marks that share a pixel are drawn once, so the size of the file depends on the number of lanes
//! and not on the input.

mod curves;
mod lanes;
mod latency;
mod legend;
mod overview;

use raftlens_analysis::internal::results::DateStyle;
use raftlens_analysis::internal::results::figures::{time_of_day, time_of_day_ms};
use raftlens_layout::internal::{Point, Rect};
use raftlens_render::internal::Anchor;
use raftlens_tracer::analysis::{Analysis, Retain};
use raftlens_tracer::model::TraceId;
use raftlens_views::internal::incident::Incident;

use crate::canvas::{EPISODE, FAILED, Font, GRID, INK, MARGIN, MEMBERS, PAINTS, SMALL, Svg, WIDTH};
use crate::captions::TextBlock;
use crate::scale::{Scale, round_step};
use lanes::Lanes;

/// The least and the greatest width of the names at the left, in pixels.
const NAME_WIDTHS: [f64; 2] = [108.0, 170.0];
/// The width of the table at the right, and the right ends of its columns, in pixels.
const TABLE_WIDTH: f64 = 216.0;
const COLUMN_ENDS: [f64; 3] = [92.0, 148.0, TABLE_WIDTH];
/// The least and the greatest height of the latency plot, in pixels. The least fits its longest table.
const PLOT_HEIGHTS: [f64; 2] = [120.0, 200.0];
/// The room for the labels of the latency axis, and for one label of the time axis, in pixels.
const LATENCY_LABEL_WIDTH: f64 = 50.0;
const TIME_LABEL_WIDTH: f64 = 80.0;
/// The font of the name of a lane or a plot.
const NAME: Font = Font::bold(12.0, INK);
const SECOND_NS: u64 = 1_000_000_000;
const DAY_NS: u64 = 86_400 * SECOND_NS;
/// The steps of the time axis from a second to a day, in seconds.
const CLOCK_STEPS: [u64; 15] =
    [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1_800, 3_600, 7_200, 21_600, 43_200];

/// Draws the incident timeline of the first finding as SVG: request latency above one lane per
/// member or, for other services, per instance or operation.
///
/// ```
/// use raftlens_tracer::analysis::{Options, Retain, analyze};
///
/// # let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/fuzz/seeds/otlp_lines/three.jsonl");
/// let mut options = Options::default();
/// options.retain = Retain::Requests;
/// let svg = raftlens_viz::incident_timeline(&analyze([path], &options)?);
/// assert!(svg.is_some_and(|svg| svg.contains("latency")));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// Returns `None` if the analysis retained too little. A Raft cluster needs [`Retain::Chart`], the
/// default, and other services need [`Retain::Requests`].
pub fn incident_timeline(analysis: &Analysis) -> Option<String> {
    let report = analysis.report();
    let is_retained = match analysis.options().retain {
        Retain::Report => false,
        Retain::Chart => Incident::is_of_cluster(analysis, report.first_finding()),
        _ => true,
    };

    let first = report.findings.iter().position(|finding| finding.is_current());
    is_retained.then(|| incident_svg(&Incident::new(analysis, analysis.traces(), first)))
}

/// Returns a timeline as an SVG document with its title, 880 pixels wide.
pub fn incident_svg(incident: &Incident) -> String {
    draw(incident, &Frame { width: WIDTH, height: 560.0, margin: MARGIN, has_title: true }).svg
}

/// The size of a timeline, in pixels. It is higher if its lanes need that.
pub(crate) struct Frame {
    pub(crate) width: f64,
    pub(crate) height: f64,
    pub(crate) margin: f64,
    pub(crate) has_title: bool,
}

/// A timeline, with the positions that the page needs for clicks.
pub(crate) struct Picture {
    pub(crate) svg: String,
    pub(crate) height: f64,
    pub(crate) scale: Scale,
    pub(crate) dots: Vec<(Point, TraceId)>,
    pub(crate) lanes: Vec<Rect>,
}

pub(crate) fn draw(incident: &Incident, frame: &Frame) -> Picture {
    let Frame { width, margin, .. } = *frame;
    let name_width = lanes::widest_name(incident).clamp(NAME_WIDTHS[0], NAME_WIDTHS[1]).ceil();
    let scale = Scale {
        time_ns: incident.time_ns.clone(),
        left: margin + name_width,
        right: width - margin - TABLE_WIDTH,
    };

    // A drag on the page, which has no title here, selects a period. That allows only one time axis.
    let overview = incident.overview.as_ref().filter(|_| frame.has_title);

    let text_width = width - 2.0 * margin;
    let heading = heading(incident, frame.has_title, text_width);
    let legend = legend::of(incident, overview.is_some(), text_width);
    let notes = TextBlock::new(text_width).with(&incident.notes.join(" "), SMALL);

    // The lanes get the height that they need, and the latency plot what is left.
    let below_heading = (margin + heading.height() + margin / 2.0).round();
    let top = below_heading + overview.map_or(0.0, overview::height);
    let footer = 28.0 + legend.height() + notes.height() + margin / 2.0;
    let room = frame.height - below_heading - footer;
    let lanes = Lanes::new(incident, &scale, room * 0.6);
    let plot = if incident.requests.is_empty() && incident.latency.is_none() {
        0.0
    } else {
        (room - lanes.height()).clamp(PLOT_HEIGHTS[0], PLOT_HEIGHTS[1]).round()
    };
    let bottom = top + plot + lanes.height();
    let height = (bottom + footer).ceil();

    let members = incident.latency.iter().flat_map(|_| MEMBERS);
    let paints: Vec<_> = PAINTS.into_iter().chain(members).collect();
    let mut out = Svg::with_paints("raftlens-timeline", &incident.title, [width, height], &paints);
    out.0.open("g", &[("class", "heading")]);
    heading.draw(&mut out, Anchor::Start, Point { x: margin, y: margin });
    out.0.close("g");

    if let Some(overview) = overview {
        // The last time on its axis may extend beyond the plot.
        let whole = Scale {
            time_ns: overview.time_ns.clone(),
            left: scale.left,
            right: width - TIME_LABEL_WIDTH / 2.0,
        };
        overview::draw(&mut out, overview, incident, &whole, Point { x: margin, y: below_heading });
    }
    if !incident.time_ns.is_empty() {
        draw_time_axis(&mut out, incident, &scale, [top, bottom]);
        out.label("UTC", SMALL, Anchor::Start, Point { x: margin, y: bottom + 15.0 }, width);
    }
    let dots = latency::draw(&mut out, incident, &scale, Point { x: margin, y: top }, top + plot);
    let rects = lanes.draw(&mut out, Point { x: margin, y: top + plot });

    out.0.open("g", &[("class", "legend")]);
    legend.draw(&mut out, Point { x: margin, y: bottom + 25.0 }, legend::draw_key);
    out.0.close("g");
    notes.draw(&mut out, Anchor::Start, Point { x: margin, y: bottom + 27.0 + legend.height() });
    Picture { svg: out.finish(), height, scale: scale.clone(), dots, lanes: rects }
}

/// Returns the title and the subtitle, if the frame has them, above a line for each series with failures.
fn heading(incident: &Incident, has_title: bool, width: f64) -> TextBlock {
    let mut heading = match has_title {
        true => TextBlock::heading(&incident.title, &incident.subtitle, width),
        false => TextBlock::new(width),
    };
    for failures in &incident.failures {
        heading = heading.with(failures, Font::new(12.0, FAILED));
    }
    heading
}

/// Draws the name of a plot and a remark from `corner`, to the left of the labels of its axis.
fn draw_plot_name(out: &mut Svg, name: &str, remark: &str, scale: &Scale, corner: Point) {
    let block = TextBlock::new(scale.left - LATENCY_LABEL_WIDTH - corner.x);
    block.with(name, NAME).with(remark, SMALL).draw(out, Anchor::Start, corner);
}

/// Draws the episodes and the grid behind everything, and the times below.
fn draw_time_axis(out: &mut Svg, incident: &Incident, scale: &Scale, [top, bottom]: [f64; 2]) {
    out.0.open("g", &[("class", "axis")]);
    for episode in &incident.episodes {
        let x = scale.x(episode.start);
        out.rect(
            &Rect { x, y: top, width: (scale.x(episode.end) - x).max(2.0), height: bottom - top },
            0.0,
            EPISODE,
        );
    }
    draw_clock(out, scale, incident.date_style, [top, bottom]);
    out.0.close("g");
}

/// Draws the grid of a time axis between `top` and `bottom`, and the times below it.
fn draw_clock(out: &mut Svg, scale: &Scale, dates: DateStyle, [top, bottom]: [f64; 2]) {
    let max_steps = ((scale.right - scale.left) / TIME_LABEL_WIDTH).max(1.0) as u64;
    let least_ns = scale.length_ns() / max_steps;
    let (step_ns, write): (u64, fn(u64) -> String) =
        match CLOCK_STEPS.iter().find(|seconds| *seconds * SECOND_NS >= least_ns) {
            _ if least_ns <= SECOND_NS / 2 => {
                (round_step(least_ns.max(SECOND_NS / 1_000)), time_of_day_ms)
            }
            Some(seconds) => (seconds * SECOND_NS, time_of_day),
            None => (round_step(least_ns.div_ceil(DAY_NS)) * DAY_NS, time_of_day),
        };
    for ns in (scale.time_ns.start.div_ceil(step_ns)..=scale.time_ns.end / step_ns)
        .map(|steps| steps * step_ns)
    {
        let x = scale.x(ns);
        out.line(&[top, bottom + 3.0].map(|y| Point { x, y }), GRID, 1.0, "");
        let is_midnight = step_ns >= SECOND_NS && ns > 0 && ns.is_multiple_of(DAY_NS);
        let label =
            if is_midnight && dates != DateStyle::Undated { dates.date(ns) } else { write(ns) };
        out.label(&label, SMALL, Anchor::Middle, Point { x, y: bottom + 15.0 }, WIDTH);
    }
}

/// Draws one row of the table at the right, on the baseline `y`.
fn draw_cells(out: &mut Svg, scale: &Scale, cells: [&str; 3], font: Font, y: f64) {
    for (cell, right) in cells.into_iter().zip(COLUMN_ENDS) {
        out.label(cell, font, Anchor::End, Point { x: scale.right + right, y }, TABLE_WIDTH);
    }
}
