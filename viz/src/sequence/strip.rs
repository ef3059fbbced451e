//! Draws the bars of a sequence diagram from left to right and to scale, below a typical request.

use std::cmp::Reverse;
use std::ops::Range;

use raftlens_layout::internal::{Point, Rect};
use raftlens_model::internal::duration::write_duration;
use raftlens_render::internal::Anchor;
use raftlens_views::internal::request_view::{Emphasis, Label, MessageKind, RequestView};

use super::svg::paint_of;
use crate::canvas::{FAINT, FINDING, Font, GRID, GROUND, INK, Paint, QUIET, Svg, WAIT};
use crate::scale::{Scale, round_duration, round_step};
use crate::short_names::shorten;

/// The width of the names, and the height of a row, in pixels.
const NAME_WIDTH: f64 = 190.0;
const ROW_HEIGHT: f64 = 27.0;
/// Maximum number of rows; the page has room for no more.
const MAX_ROWS: usize = 7;
/// A bar that is not the cause is drawn from 1/N of the request.
const MIN_DIVISOR: u64 = 20;

struct Bar {
    time_ns: Range<u64>,
    paint: Paint,
    is_cause: bool,
    is_inferred: bool,
    text: String,
}

/// Bars of one lifeline or link that do not overlap.
struct StripRow {
    name: String,
    bars: Vec<Bar>,
}

/// Returns the SVG. `typical_ns` is the median latency of such requests, if that is known.
pub(crate) fn strip(sequence: &RequestView, typical_ns: Option<u64>, width: f64) -> String {
    let mut rows = rows(sequence, typical_ns);
    let omitted = rows.split_off(rows.len().min(MAX_ROWS)).len();
    let bottom = rows.len() as f64 * ROW_HEIGHT + 4.0;

    // Work that began long before the request is cut.
    let (Range { start, end }, took_ns) = (sequence.time_ns.clone(), sequence.duration_ns());
    let first_ns =
        rows.iter().flat_map(|row| &row.bars).map(|bar| bar.time_ns.start).min().unwrap_or(start);
    let last_ns = end.max(start.saturating_add(typical_ns.unwrap_or(0)));
    let scale = Scale {
        time_ns: first_ns.max(start.saturating_sub(took_ns / 4))..last_ns,
        left: NAME_WIDTH,
        right: width - 30.0,
    };

    let mut out = Svg::new("raftlens-sequence", &sequence.title, width, bottom + 38.0);
    let (font, step_ns) = (Font::new(13.0, QUIET), round_step((last_ns - start) / 8));
    for ns in (0..=(last_ns - start) / step_ns).map(|steps| steps * step_ns) {
        let x = scale.x(start + ns);
        out.line(&[0.0, bottom].map(|y| Point { x, y }), GRID, 1.0, "");
        out.label(&round_duration(ns), font, Anchor::Middle, Point { x, y: bottom + 14.0 }, width);
    }

    let names: Vec<&str> = rows.iter().map(|row| &*row.name).collect();
    let names = shorten(&names, |_, name| Font::bold(13.5, INK).width(name) < NAME_WIDTH - 10.0);
    for (at, (row, name)) in rows.iter().zip(names).enumerate() {
        let y = at as f64 * ROW_HEIGHT + 3.0;
        let paint = if row.bars.iter().any(|bar| bar.is_cause) { FINDING } else { INK };
        out.label(
            &name,
            Font::bold(13.5, paint),
            Anchor::Start,
            Point { x: 0.0, y: y + 16.0 },
            width,
        );
        draw_row(&mut out, row, &scale, y);
    }

    let mut note = "To scale. Solid bars were recorded; dotted ones are inferred.".to_owned();
    if omitted > 0 {
        note += " The sequence diagram has more.";
    }
    out.label(&note, font, Anchor::Start, Point { x: 0.0, y: bottom + 33.0 }, width);
    out.finish()
}

/// Returns the rows of a typical request, this one, its cause, and its other long bars.
fn rows(sequence: &RequestView, typical_ns: Option<u64>) -> Vec<StripRow> {
    let start_ns = sequence.time_ns.start;
    let mut rows = Vec::new();
    for (name, ns) in
        [("typical request (p50)", typical_ns), ("this request", Some(sequence.duration_ns()))]
    {
        let Some(ns) = ns else { continue };
        let bar = Bar {
            time_ns: start_ns..start_ns.saturating_add(ns),
            paint: WAIT,
            is_cause: false,
            is_inferred: false,
            text: write_duration(ns),
        };
        rows.push(StripRow { name: name.to_owned(), bars: vec![bar] });
    }

    let mut bars = bars(sequence);
    bars.sort_by_key(|(_, bar)| (Reverse(bar.is_cause), bar.time_ns.start));
    for (name, bar) in bars {
        let is_apart = |other: &Bar| {
            other.time_ns.end <= bar.time_ns.start || bar.time_ns.end <= other.time_ns.start
        };
        match rows.iter_mut().find(|row| row.name == name && row.bars.iter().all(is_apart)) {
            Some(row) => row.bars.push(bar),
            None => rows.push(StripRow { name, bars: vec![bar] }),
        }
    }
    rows
}

/// Returns the activations and messages that matter, each with the name of its row.
fn bars(sequence: &RequestView) -> Vec<(String, Bar)> {
    let name = |at: usize| sequence.lifelines.get(at).map_or("", |lifeline| &lifeline.name);
    let text = |label: &Label| {
        [&label.text]
            .into_iter()
            .chain(label.details.first())
            .cloned()
            .collect::<Vec<_>>()
            .join(", ")
    };

    let mut bars = Vec::new();
    for bar in &sequence.activations {
        let is_cause = bar.emphasis == Emphasis::Finding;
        bars.push((
            name(bar.lifeline).to_owned(),
            Bar {
                time_ns: bar.time_ns.clone(),
                paint: paint_of(bar),
                is_cause,
                is_inferred: bar.is_inferred,
                text: text(&bar.label),
            },
        ));
    }
    for message in &sequence.messages {
        let is_cause = message.emphasis == Emphasis::Finding;
        let arrow = if message.kind == MessageKind::RoundTrip { "↔" } else { "→" };
        let paint = if is_cause { FINDING } else { WAIT };
        bars.push((
            format!("{} {arrow} {}", name(message.from), name(message.to)),
            Bar {
                time_ns: message.time_ns.clone(),
                paint,
                is_cause,
                is_inferred: message.is_inferred,
                text: text(&message.label),
            },
        ));
    }

    let window = &sequence.time_ns;
    bars.retain(|(_, bar)| {
        let shared_ns =
            bar.time_ns.end.min(window.end).saturating_sub(bar.time_ns.start.max(window.start));
        bar.is_cause || !bar.text.is_empty() && shared_ns > sequence.duration_ns() / MIN_DIVISOR
    });
    bars
}

fn draw_row(out: &mut Svg, row: &StripRow, scale: &Scale, y: f64) {
    let rect = |bar: &Bar| {
        let x = scale.x(bar.time_ns.start);
        Rect {
            x,
            y,
            width: (scale.x(bar.time_ns.end) - x - 1.0).max(2.0),
            height: ROW_HEIGHT - 5.0,
        }
    };
    let last_x = row.bars.iter().map(|bar| scale.x(bar.time_ns.end)).fold(0.0, f64::max);
    let first_x = row.bars.iter().map(|bar| scale.x(bar.time_ns.start)).fold(scale.right, f64::min);

    // A label that does not fit into its bar goes beside the row, on the side with more room.
    let mut outside = Some(match scale.right - last_x >= first_x - scale.left {
        true => (Anchor::Start, last_x + 8.0, scale.right - last_x),
        false => (Anchor::End, first_x - 8.0, first_x - scale.left - 8.0),
    });
    for bar in &row.bars {
        let rect = rect(bar);
        match bar.is_inferred {
            true => out.inferred(&rect, bar.paint),
            false => out.rect(&rect, 0.0, bar.paint),
        }

        let is_light = bar.is_inferred || [WAIT.0, FAINT.0].contains(&bar.paint.0);
        let font = Font::new(13.5, if is_light { INK } else { GROUND });
        let is_cut = !bar.text.is_empty() && font.width(&bar.text) + 16.0 > rect.width;
        if let Some((anchor, x, room)) = outside.take_if(|(.., room)| is_cut && *room > rect.width)
        {
            out.label(&bar.text, Font::new(13.5, INK), anchor, Point { x, y: y + 16.0 }, room);
        } else if rect.width > 50.0 {
            out.label(
                &bar.text,
                font,
                Anchor::Start,
                Point { x: rect.x + 7.0, y: y + 16.0 },
                rect.width - 14.0,
            );
        }
    }
}
