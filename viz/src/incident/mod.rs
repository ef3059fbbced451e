//! Writes the incident timeline as SVG: request latency (`latency.rs`) above the lanes (`lanes.rs`).
//!
//! Marks that share a pixel are drawn once, so the size of the file depends on the number of lanes
//! and not on the input.

mod curves;
mod lanes;
mod latency;
mod overview;

use raftlens_graph::internal::Line;
use raftlens_graph::{Point, Rect};
use raftlens_tracer::analysis::figures::DateStyle;
use raftlens_tracer::analysis::{Analysis, Retain};
use raftlens_tracer::document::figures::{time_of_day, time_of_day_ms};
use raftlens_tracer::incident::Incident;
use raftlens_tracer::model::TraceId;

use crate::canvas::{Anchor, EPISODE, Font, GRID, INK, MEMBERS, PAINTS, QUIET, Svg, with_arrows};
use crate::scale::{Scale, round_step};
use lanes::Lanes;

/// The widths of the names at the left and of the table at the right, in pixels.
const NAME_WIDTH: f64 = 170.0;
const TABLE_WIDTH: f64 = 290.0;
/// The font of axes, tables and notes.
const SMALL: Font = Font::new(13.0, QUIET);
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

/// Returns a timeline as an SVG document with its title, 1400 pixels wide.
#[doc(hidden)]
pub fn incident_svg(incident: &Incident) -> String {
    draw(incident, &Frame { width: 1_400.0, height: 780.0, margin: 36.0, has_title: true }).svg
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
    let scale = Scale {
        time_ns: incident.time_ns.clone(),
        left: margin + NAME_WIDTH,
        right: width - margin - TABLE_WIDTH,
    };
    let titles =
        if frame.has_title { titles(incident, width - 2.0 * margin - 20.0) } else { Vec::new() };
    let notes = SMALL.wrap(&incident.notes.join(" "), width - 2.0 * margin, 3);

    // The lanes get the height that they need, and the latency plot what is left.
    let below_titles = margin + titles.iter().map(|(_, font)| font.size * 1.3).sum::<f64>();
    let overview = incident.overview.as_ref().filter(|_| frame.has_title);
    let top = below_titles + overview.map_or(0.0, |_| overview::HEIGHT);
    let footer = 48.0 + 17.0 * notes.len() as f64 + margin / 3.0;
    let room = frame.height - top - footer;
    let lanes = Lanes::new(incident, &scale, room * 0.6);
    let plot = if incident.requests.is_empty() && incident.latency.is_none() {
        0.0
    } else {
        (room - lanes.height()).clamp(110.0, 260.0)
    };
    let bottom = top + plot + lanes.height();
    let height = (bottom + footer).ceil();

    let members = incident.latency.iter().flat_map(|_| MEMBERS);
    let paints: Vec<_> = PAINTS.into_iter().chain(members).collect();
    let mut out = Svg::with_paints("raftlens-timeline", &incident.title, [width, height], &paints);
    out.0.open("g", &[("class", "heading")]);
    let mut y = margin / 3.0;
    for (line, font) in &titles {
        y += font.size * 1.3;
        out.text(line, *font, Anchor::Start, Point { x: margin, y });
    }
    out.0.close("g");

    if let Some(overview) = overview {
        overview::draw(&mut out, overview, [scale.left, width - margin], below_titles - 10.0);
    }
    if !incident.time_ns.is_empty() {
        draw_time_axis(&mut out, incident, &scale, [top, bottom]);
    }
    let dots = latency::draw(&mut out, incident, &scale, [top, top + plot]);
    let rects = lanes.draw(&mut out, top + plot);

    lanes.draw_legend(&mut out, Point { x: margin, y: bottom + 41.0 });
    for (at, line) in notes.iter().enumerate() {
        out.text(
            line,
            SMALL,
            Anchor::Start,
            Point { x: margin, y: bottom + 59.0 + 17.0 * at as f64 },
        );
    }
    Picture { svg: out.finish(), height, scale: scale.clone(), dots, lanes: rects }
}

fn titles(incident: &Incident, width: f64) -> Vec<(Line, Font)> {
    let parts = [
        (incident.title.clone(), Font::bold(23.0, INK)),
        (incident.subtitle.join(" · "), Font::new(15.0, QUIET)),
    ];
    let mut lines = Vec::new();
    for (text, font) in parts {
        lines.extend(font.wrap(&with_arrows(&text), width, 2).into_iter().map(|line| (line, font)));
    }
    lines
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
    let least_ns = scale.length_ns() / 7;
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
        out.label(&label, SMALL, Anchor::Middle, Point { x, y: bottom + 17.0 }, NAME_WIDTH);
    }

    out.label(
        "UTC",
        SMALL,
        Anchor::Start,
        Point { x: scale.left - NAME_WIDTH, y: bottom + 17.0 },
        NAME_WIDTH,
    );
}

/// Draws one row of the table at the right, on the baseline `y`.
fn draw_cells(out: &mut Svg, scale: &Scale, cells: [&str; 3], font: Font, y: f64) {
    for (cell, right) in cells.into_iter().zip([112.0, 175.0, TABLE_WIDTH]) {
        out.label(cell, font, Anchor::End, Point { x: scale.right + right, y }, TABLE_WIDTH);
    }
}
