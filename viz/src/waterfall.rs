//! Writes the waterfall of one request as SVG, in a light and a dark theme and without scripts.
//!
//! The largest rows stand at the top. Below them each row of the span tree is a lane, in which the spans
//! are pale and the critical path is dark. A lane is a group of the class `lane`; the largest row and its
//! marks have the class `finding`, and other marks `critical`.

use std::ops::Range;

use raftlens_analysis::internal::results::figures::{count, percent};
use raftlens_layout::internal::{Point, Rect};
use raftlens_model::internal::duration::write_duration;
use raftlens_render::internal::Anchor;
use raftlens_views::internal::request_view::{RequestView, ViewRow};

use crate::canvas::{
    FAILED, FAINT, FINDING, Font, GRID, GROUND, INK, MARGIN, OTHER, Paint, QUIET, SMALL, Svg, WAIT,
    WIDTH,
};
use crate::captions::{Legend, TextBlock, draw_swatch};
use crate::scale::{Scale, round_duration, round_step};
use crate::short_names::shorten;

/// Sizes in pixels.
const ROW_HEIGHT: f64 = 19.0;
const LANE_HEIGHT: f64 = 19.0;
const BAR_HEIGHT: f64 = 12.0;
const MARK_HEIGHT: f64 = 7.0;
const TEXT_SIZE: f64 = SMALL.size;
const ROW_TEXT_SIZE: f64 = 12.0;
const INDENT: f64 = 9.0;
/// Deeper levels are not indented further.
const MAX_INDENT: usize = 12;

/// The right ends of the columns of a lane, and the extent of the time axis.
const NAME_END: f64 = 366.0;
const TOTAL_END: f64 = 416.0;
const CRITICAL_END: f64 = 484.0;
const AXIS: Range<f64> = 512.0..WIDTH - MARGIN - 8.0;
/// The right ends of the figures of a largest row, and the extent of its name.
const FIGURE_ENDS: [f64; 3] = [86.0, 128.0, 212.0];
const ROW_NAME: Range<f64> = 224.0..WIDTH - MARGIN;
/// The largest number of steps on the time axis.
const TICKS: u64 = 6;

/// Returns the waterfall of a request as an SVG document, 880 pixels wide.
pub fn waterfall_svg(view: &RequestView) -> String {
    let heading = TextBlock::heading(&view.title, &view.subtitle, WIDTH - 2.0 * MARGIN);
    let (texts, legend) = (row_texts(view), legend(view));

    // The baselines of the parts, from the top down.
    let rows_y = (MARGIN + heading.height() + 22.0).round();
    let axis_y = rows_y + texts.iter().map(RowText::height).sum::<f64>() + 10.0;
    let bottom = axis_y + 8.0 + LANE_HEIGHT * view.rows.len() as f64;
    let height = (bottom + legend.height() + 20.0).ceil();

    let mut out = Svg::new("raftlens-waterfall", &view.title, WIDTH, height);
    heading.draw(&mut out, Anchor::Start, Point { x: MARGIN, y: MARGIN });

    let scale = Scale { time_ns: view.time_ns.clone(), left: AXIS.start, right: AXIS.end };
    largest_rows(&mut out, view, &texts, rows_y);
    axis(&mut out, &scale, axis_y, bottom);
    lanes(&mut out, view, &scale, axis_y + 8.0);

    out.0.open("g", &[("class", "legend")]);
    legend.draw(&mut out, Point { x: MARGIN, y: bottom + 10.0 }, draw_swatch);
    out.0.close("g");
    out.finish()
}

fn paint_of(rank: Option<usize>) -> Paint {
    match rank {
        Some(0) => FINDING,
        Some(_) => OTHER,
        None => INK,
    }
}

/// Draws the number of a row in its colour, centred on `x` and on the baseline `y`.
fn badge(out: &mut Svg, rank: usize, Point { x, y }: Point) {
    out.rect(
        &Rect { x: x - 7.5, y: y - 11.8, width: 15.0, height: 15.0 },
        7.5,
        paint_of(Some(rank)),
    );
    let at = Point { x, y: y - 0.3 };
    out.label(&(rank + 1).to_string(), Font::bold(TEXT_SIZE, GROUND), Anchor::Middle, at, WIDTH);
}

/// The name of one of the largest rows, and the remark below it.
struct RowText {
    name: String,
    remark: TextBlock,
}

impl RowText {
    fn height(&self) -> f64 {
        ROW_HEIGHT + self.remark.height()
    }
}

fn row_texts(view: &RequestView) -> Vec<RowText> {
    let width = ROW_NAME.end - ROW_NAME.start;
    let names: Vec<String> = view.largest.iter().map(|row| row.name()).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let names = shorten(&names, |_, name| Font::bold(ROW_TEXT_SIZE, INK).width(name) <= width);

    let mut texts = Vec::new();
    for (row, name) in view.largest.iter().zip(names) {
        texts.push(RowText { name, remark: TextBlock::new(width).with(&row.remark(), SMALL) });
    }
    texts
}

/// Draws the largest rows, the first on the baseline `y`.
fn largest_rows(out: &mut Svg, view: &RequestView, texts: &[RowText], mut y: f64) {
    for (rank, (row, text)) in view.largest.iter().zip(texts).enumerate() {
        let font = if rank == 0 {
            Font::bold(ROW_TEXT_SIZE, FINDING)
        } else {
            Font::new(ROW_TEXT_SIZE, INK)
        };
        out.0.open("g", &[("class", if rank == 0 { "row finding" } else { "row" })]);
        badge(out, rank, Point { x: MARGIN + 8.0, y });

        let figures = [write_duration(row.ns), percent(row.share), count(row.calls, row.noun())];
        for (figure, x) in figures.iter().zip(FIGURE_ENDS) {
            out.label(figure, font, Anchor::End, Point { x, y }, WIDTH);
        }

        out.label(&text.name, font, Anchor::Start, Point { x: ROW_NAME.start, y }, WIDTH);
        text.remark.draw(out, Anchor::Start, Point { x: ROW_NAME.start, y: y + 4.0 });
        out.0.close("g");
        y += text.height();
    }
}

/// Draws the column titles and the times on the baseline `y`, and the grid down to `bottom`.
fn axis(out: &mut Svg, scale: &Scale, y: f64, bottom: f64) {
    let font = SMALL;
    out.0.open("g", &[("class", "axis")]);
    out.label("span", font, Anchor::Start, Point { x: MARGIN, y }, WIDTH);
    out.label("total", font, Anchor::End, Point { x: TOTAL_END, y }, WIDTH);
    out.label("critical path", font, Anchor::End, Point { x: CRITICAL_END, y }, WIDTH);

    let step_ns = round_step(scale.length_ns().div_ceil(TICKS));
    for tick in 0..=scale.length_ns() / step_ns {
        let x = scale.x(scale.time_ns.start.saturating_add(tick * step_ns));
        out.line(&[Point { x, y: y + 6.0 }, Point { x, y: bottom }], GRID, 1.0, "");
        out.label(&round_duration(tick * step_ns), font, Anchor::Middle, Point { x, y }, WIDTH);
    }

    out.line(&[MARGIN, AXIS.end].map(|x| Point { x, y: y + 6.0 }), FAINT, 1.0, "");
    out.0.close("g");
}

fn indent(lane: &ViewRow) -> f64 {
    MARGIN + INDENT * lane.is_last.len().min(MAX_INDENT) as f64
}

fn lanes(out: &mut Svg, view: &RequestView, scale: &Scale, top: f64) {
    let bold = Font::bold(TEXT_SIZE, INK);
    let names: Vec<&str> = view.rows.iter().map(|lane| &*lane.name).collect();
    let names = shorten(&names, |at, name| {
        let lane = &view.rows[at];
        indent(lane) + bold.width(name) + bold.width(&lane.suffix) <= NAME_END
    });

    for (at, (lane, name)) in view.rows.iter().zip(names).enumerate() {
        let middle = top + LANE_HEIGHT * (at as f64 + 0.5);
        let y = middle + 4.0;
        let rank = lane.marks.iter().filter_map(|mark| mark.rank).min();
        let font = match rank {
            _ if lane.is_collapsed => Font::new(TEXT_SIZE, QUIET),
            Some(_) => Font::bold(TEXT_SIZE, paint_of(rank)),
            None => Font::new(TEXT_SIZE, INK),
        };

        out.0.open("g", &[("class", "lane")]);
        let tooltip: String = lane.name.chars().take(500).collect();
        out.0.element("title", &[], &tooltip);
        out.label(&(name + &lane.suffix), font, Anchor::Start, Point { x: indent(lane), y }, WIDTH);
        for (ns, x) in [(lane.total_ns, TOTAL_END), (lane.critical_ns, CRITICAL_END)] {
            let figure = if ns == 0 { "-".to_owned() } else { write_duration(ns) };
            out.label(&figure, Font::new(TEXT_SIZE, QUIET), Anchor::End, Point { x, y }, WIDTH);
        }
        if let Some(rank) = rank {
            badge(out, rank, Point { x: (CRITICAL_END + AXIS.start) / 2.0, y });
        }

        bars(out, lane, scale, middle);
        marks(out, lane, scale, middle);
        out.0.close("g");
    }
}

/// Returns periods as rectangles around `middle`. Those that overlap or share a pixel become one, which
/// bounds the size of the file.
fn rects<'a>(
    periods: impl Iterator<Item = &'a Range<u64>>,
    scale: &Scale,
    middle: f64,
    height: f64,
) -> Vec<Rect> {
    let mut periods: Vec<_> = periods.filter(|period| period.start <= scale.time_ns.end).collect();
    periods.sort_by_key(|period| period.start);

    let mut rects: Vec<Rect> = Vec::new();
    for period in periods {
        let (left, right) = (scale.x(period.start), scale.x(period.end));
        match rects.last_mut() {
            Some(last) if left < last.x + last.width - 1.0 || left < last.x + 3.0 => {
                last.width = last.width.max(right - last.x);
            }
            _ => {
                rects.push(Rect { x: left, y: middle - height / 2.0, width: right - left, height })
            }
        }
    }

    // A hairline keeps successive calls apart.
    for rect in &mut rects {
        rect.width = if rect.width > 4.0 { rect.width - 1.0 } else { rect.width.max(0.6) };
    }
    rects
}

fn bars(out: &mut Svg, lane: &ViewRow, scale: &Scale, middle: f64) {
    for rect in rects(lane.bars.iter().map(|bar| &bar.time_ns), scale, middle, BAR_HEIGHT) {
        out.rect(&rect, 2.0, WAIT);
    }

    let inferred = lane.bars.iter().filter(|bar| bar.has_inferred_parent).map(|bar| &bar.time_ns);
    for rect in rects(inferred, scale, middle, BAR_HEIGHT) {
        out.inferred(&rect, FAINT);
    }

    // A failure is at the end of its span, and taller than the marks that may cover the bar.
    let failed = lane.bars.iter().filter(|bar| bar.has_failed);
    let ends: Vec<Range<u64>> =
        failed.map(|bar| bar.time_ns.end.min(scale.time_ns.end)).map(|ns| ns..ns).collect();
    for rect in rects(ends.iter(), scale, middle, LANE_HEIGHT - 2.0) {
        out.rect(&Rect { width: rect.width.max(3.0), ..rect }, 0.0, FAILED);
    }
}

fn marks(out: &mut Svg, lane: &ViewRow, scale: &Scale, middle: f64) {
    let mut styles: Vec<_> = lane.marks.iter().map(|mark| (mark.rank, mark.is_wait)).collect();
    styles.sort();
    styles.dedup();

    for (rank, is_wait) in styles {
        out.0.open("g", &[("class", if rank == Some(0) { "finding" } else { "critical" })]);
        let marks = lane.marks.iter().filter(|mark| (mark.rank, mark.is_wait) == (rank, is_wait));
        for rect in rects(marks.map(|mark| &mark.time_ns), scale, middle, MARK_HEIGHT) {
            // A dotted outline of a few pixels would be a blot.
            if is_wait && rect.width > 4.0 {
                out.inferred(&rect, paint_of(rank));
            } else {
                out.rect(&rect, 0.0, paint_of(rank));
            }
        }
        out.0.close("g");
    }
}

/// Returns the keys that the picture uses.
fn legend(view: &RequestView) -> Legend<Option<Paint>> {
    let bars = || view.rows.iter().flat_map(|lane| &lane.bars);
    let marks = || view.rows.iter().flat_map(|lane| &lane.marks);
    let largest =
        view.largest.first().map(|row| format!("largest row: {}", write_duration(row.ns)));
    let keys = [
        (Some(FINDING), largest.as_deref().unwrap_or_default(), largest.is_some()),
        (Some(OTHER), "next rows", view.largest.len() > 1),
        (Some(INK), "rest of the critical path", marks().any(|mark| mark.rank.is_none())),
        (Some(WAIT), "span", true),
        (Some(FAILED), "failed", bars().any(|bar| bar.has_failed)),
        (None, "dotted: a wait before a span", marks().any(|mark| mark.is_wait)),
        (None, "dotted span: parent inferred", bars().any(|bar| bar.has_inferred_parent)),
    ];

    let used = keys.into_iter().filter(|(.., is_used)| *is_used);
    Legend::new(used.map(|(paint, name, _)| (paint, name.to_owned())), WIDTH - 2.0 * MARGIN)
}
