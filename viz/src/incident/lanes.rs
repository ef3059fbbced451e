//! Draws the lanes of a timeline and their table.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;

use raftlens_layout::internal::{Point, Rect};
use raftlens_model::internal::duration::write_duration;
use raftlens_render::internal::{Anchor, Line, units};
use raftlens_views::internal::incident::{Incident, Lane, Mark, MarkKind};

use super::{COLUMN_ENDS, NAME, SMALL, TABLE_WIDTH, curves, draw_cells};
use crate::canvas::{
    FAILED, FAINT, FINDING, Font, GRID, INK, Paint, QUIET, Svg, WAIT, with_arrows,
};
use crate::scale::{Scale, round_duration};
use crate::short_names::shorten;

/// The heights of a line of text and of the table's header, in pixels.
const LINE: f64 = 15.0;
const HEADER: f64 = 20.0;
/// The gap between the names and the plot, in pixels.
const NAME_GAP: f64 = 8.0;
/// Maximum number of lines of one caption.
const MAX_CAPTION_LINES: usize = 4;
/// The least and the greatest height of the marks of a lane, in pixels.
const TRACK_HEIGHTS: [f64; 2] = [24.0, 54.0];
/// Maximum number of rows of labels below the marks of a lane.
const MAX_LABEL_ROWS: usize = 3;
/// Maximum number of marks in all lanes. Each takes about 25 bytes, and a file should stay below 1 MB.
const MAX_MARKS: usize = 24_000;

/// An fsync is slow from etcd's guideline for its p99, in nanoseconds.
const SLOW_FSYNC_NS: u64 = 10_000_000;

/// One line above the marks of a lane, which starts at `x`.
struct Caption {
    line: Line,
    font: Font,
    x: f64,
}

/// The text of one lane.
struct Texts<'a> {
    /// The lines above its marks.
    captions: Vec<Caption>,
    /// The rows of labels below them, each label with its horizontal extent.
    labels: Vec<Vec<(&'a Mark, Range<f64>)>>,
}

/// Marks that look the same: whether they show the cause, their kind, and whether they are inferred.
pub(super) type Style = (bool, MarkKind, bool);

/// The layout of all lanes.
pub(super) struct Lanes<'a> {
    incident: &'a Incident,
    scale: &'a Scale,
    texts: Vec<Texts<'a>>,
    track_height: f64,
    /// The length of a bar of full height, in nanoseconds.
    longest_ns: u64,
    /// The width within which marks of one style are drawn once, in pixels.
    column: f64,
}

impl<'a> Lanes<'a> {
    /// Lays the lanes out, within `height` if they fit.
    pub(super) fn new(incident: &'a Incident, scale: &'a Scale, height: f64) -> Lanes<'a> {
        let texts: Vec<Texts<'_>> =
            incident.lanes.iter().map(|lane| texts(incident, lane, scale)).collect();
        let lines: usize =
            texts.iter().map(|texts| texts.captions.len() + texts.labels.len()).sum();

        // Bars that are all short stay low, and their lanes leave the room to the others.
        let longest_ns =
            incident.lanes.iter().map(longest_bar_ns).chain(incident.limit_ns).max().unwrap_or(0);
        let is_high =
            |lane: &&Lane| incident.signal.is_some() || longest_bar_ns(lane) > longest_ns / 2;
        let high = incident.lanes.iter().filter(is_high).count();
        let low = (texts.len() - high) as f64 * (TRACK_HEIGHTS[0] + 8.0);
        let room = (height - HEADER - low - lines as f64 * LINE) / high.max(1) as f64 - 8.0;
        let track_height = room.clamp(TRACK_HEIGHTS[0], TRACK_HEIGHTS[1]).floor();

        let mut lanes = Lanes { incident, scale, texts, track_height, longest_ns, column: 1.0 };
        while incident.lanes.iter().map(|lane| lanes.thinned(lane).len()).sum::<usize>() > MAX_MARKS
            && lanes.column < scale.right
        {
            lanes.column *= 2.0;
        }
        lanes
    }

    pub(super) fn height(&self) -> f64 {
        HEADER
            + self
                .incident
                .lanes
                .iter()
                .zip(&self.texts)
                .map(|(lane, texts)| self.height_of(lane, texts))
                .sum::<f64>()
    }

    fn height_of(&self, lane: &Lane, texts: &Texts<'_>) -> f64 {
        (texts.captions.len() + texts.labels.len()) as f64 * LINE + self.track_of(lane) + 8.0
    }

    /// Returns the height of the marks of a lane.
    fn track_of(&self, lane: &Lane) -> f64 {
        if self.incident.signal.is_some() {
            return self.track_height;
        }
        self.bar_height(longest_bar_ns(lane)).max(TRACK_HEIGHTS[0])
    }

    fn bar_height(&self, ns: u64) -> f64 {
        (ns as f64 / self.longest_ns.max(1) as f64 * self.track_height).round().max(4.0)
    }

    /// Returns the longest mark of each style and column.
    fn thinned<'m>(&self, lane: &'m Lane) -> BTreeMap<(Style, i64), &'m Mark> {
        let mut kept = BTreeMap::new();
        for mark in &lane.marks {
            let column = (self.scale.x(mark.time_ns.start) / self.column) as i64;
            let longest: &mut &Mark =
                kept.entry(((mark.is_cause, mark.kind, mark.is_inferred), column)).or_insert(mark);
            if length_ns(mark) > length_ns(longest) {
                *longest = mark;
            }
        }
        kept
    }

    /// Draws the lanes from the top left corner of their names, and returns their rectangles.
    pub(super) fn draw(&self, out: &mut Svg, Point { x, y: top }: Point) -> Vec<Rect> {
        let Lanes { incident, scale, .. } = *self;
        if let Some(plot) = &incident.signal {
            curves::draw_heading(out, plot, scale, top + 14.0);
        } else if incident.lanes.iter().any(|lane| lane.lengths.count() > 0) {
            let last =
                incident.limit_ns.map_or("n".to_owned(), |ns| format!("≥ {}", round_duration(ns)));
            draw_cells(
                out,
                scale,
                [&format!("{} p50", incident.measure), "max", &last],
                SMALL,
                top + 14.0,
            );
        }

        let name_width = scale.left - x - NAME_GAP;
        let names: Vec<String> =
            incident.lanes.iter().map(|lane| with_arrows(&lane.name)).collect();
        let names = shorten(&Vec::from_iter(names.iter().map(String::as_str)), |_, name| {
            NAME.width(name) <= name_width
        });
        let roles =
            shorten(&Vec::from_iter(incident.lanes.iter().map(|lane| &*lane.role)), |_, role| {
                SMALL.width(role) <= name_width
            });

        let (mut y, mut rects) = (top + HEADER, Vec::new());
        for (at, (lane, texts)) in incident.lanes.iter().zip(&self.texts).enumerate() {
            let (class, paint) =
                if lane.is_at_fault() { ("lane finding", FINDING) } else { ("lane", INK) };
            out.0.open("g", &[("class", class)]);
            out.0.element(
                "title",
                &[],
                &format!("{} {}", lane.name, lane.role).chars().take(500).collect::<String>(),
            );
            out.line(&[x, scale.right + TABLE_WIDTH].map(|x| Point { x, y }), WAIT, 1.0, "");
            out.label(
                &names[at],
                Font::bold(NAME.size, paint),
                Anchor::Start,
                Point { x, y: y + 14.0 },
                scale.right,
            );
            out.label(&roles[at], SMALL, Anchor::Start, Point { x, y: y + 27.0 }, scale.right);
            self.draw_lane(out, lane, texts, y);
            out.0.close("g");

            rects.push(Rect {
                x,
                y,
                width: scale.right + TABLE_WIDTH - x,
                height: self.height_of(lane, texts),
            });
            y += self.height_of(lane, texts);
        }
        rects
    }

    fn draw_lane(&self, out: &mut Svg, lane: &Lane, texts: &Texts<'_>, mut y: f64) {
        for Caption { line, font, x } in &texts.captions {
            y += LINE;
            out.text(line, *font, Anchor::Start, Point { x: *x, y: y - 1.0 });
        }

        let (top, bottom) = (y.round() + 4.0, y.round() + 4.0 + self.track_of(lane));
        self.draw_unobserved(out, lane, top);
        if let Some(plot) = &self.incident.signal
            && let Some(curve) = plot.curves.iter().find(|curve| curve.member == lane.name)
        {
            curves::draw_area(out, plot, curve, self.scale, lane.is_at_fault(), [top, bottom]);
        }

        let marks: Vec<_> = self.thinned(lane).into_iter().collect();
        for alike in marks.chunk_by(|((one, _), _), ((other, _), _)| one == other) {
            let rects = alike.iter().map(|(_, mark)| self.rect(mark, top, bottom - top));
            draw_marks(out, alike[0].0.0, rects.collect());
        }
        self.draw_figures(out, lane, bottom - 4.0);

        for (at, row) in texts.labels.iter().enumerate() {
            for (mark, extent) in row {
                let at = Point { x: extent.start, y: bottom + LINE * (at + 1) as f64 - 3.0 };
                out.label(
                    &mark.label,
                    Font::new(SMALL.size, if mark.is_cause { FINDING } else { INK }),
                    Anchor::Start,
                    at,
                    self.scale.right + TABLE_WIDTH - self.scale.left,
                );
            }
        }
    }

    fn draw_unobserved(&self, out: &mut Svg, lane: &Lane, y: f64) {
        for period in lane.unobserved.iter().filter(|period| !period.is_empty()) {
            let x = self.scale.x(period.start);
            let rect =
                Rect { x, y, width: self.scale.x(period.end) - x, height: self.track_of(lane) };
            out.rect(&rect, 0.0, GRID);

            let text_end = x + SMALL.width(unobserved(self.incident)) + 20.0;
            let is_empty = lane
                .marks
                .iter()
                .all(|mark| !(x + 8.0..text_end).contains(&self.scale.x(mark.time_ns.end)));
            if text_end < x + rect.width && is_empty {
                out.label(
                    unobserved(self.incident),
                    SMALL,
                    Anchor::Start,
                    Point { x: x + 12.0, y: y + rect.height / 2.0 + 4.0 },
                    rect.width,
                );
            }
        }
    }

    /// Returns the rectangle of a mark on a track that begins at `top` and is `full` high.
    fn rect(&self, mark: &Mark, top: f64, full: f64) -> Rect {
        let x = self.scale.x(mark.time_ns.start).round();
        let width =
            (self.scale.x(mark.time_ns.end).round() - x).max(if mark.is_cause { 2.0 } else { 1.0 });
        let (y, height) = match mark.kind {
            MarkKind::Bar | MarkKind::Series => {
                let height = self.bar_height(length_ns(mark));
                (top + full - height, height)
            }
            MarkKind::Fsync if length_ns(mark) >= SLOW_FSYNC_NS => (top + full - 16.0, 16.0),
            MarkKind::Fsync => (top + full - 3.0, 3.0),
            MarkKind::Stall => (top - 3.0, 2.0),
            MarkKind::Silence => (top + full - 8.0, 6.0),
            MarkKind::Failure => (top, 6.0),
            MarkKind::Wait => (top + 3.0, full - 7.0),
            MarkKind::Event | MarkKind::Election => (top + full - 12.0, 12.0),
        };
        Rect { x, y, width, height }
    }

    fn draw_figures(&self, out: &mut Svg, lane: &Lane, y: f64) {
        let Some(p50_ns) = lane.lengths.quantile_ns(0.5) else { return };
        let all = units::count(lane.lengths.count());
        let is_cause = lane.marks.iter().any(|mark| mark.is_cause && mark.kind == MarkKind::Bar);
        let font = if is_cause { Font::bold(SMALL.size, FINDING) } else { SMALL };

        let mut count = all.clone();
        if let Some(ns) = self.incident.limit_ns {
            let slow = units::count(lane.lengths.count_above(ns.saturating_sub(1)));
            count = format!("{slow} of {all}");

            // Large counts take two lines.
            if font.width(&count) > COLUMN_ENDS[2] - COLUMN_ENDS[1] - 4.0 {
                draw_cells(out, self.scale, ["", "", &slow], font, y - SMALL.size - 1.0);
                count = format!("of {all}");
            }
        }

        draw_cells(out, self.scale, [&write_duration(p50_ns), "", ""], SMALL, y);
        draw_cells(out, self.scale, ["", &write_duration(lane.lengths.most_ns()), &count], font, y);
    }
}

/// Returns the width that the longest name or role of a lane needs, in pixels.
pub(super) fn widest_name(incident: &Incident) -> f64 {
    let lanes = incident.lanes.iter();
    let widths =
        lanes.map(|lane| NAME.width(&with_arrows(&lane.name)).max(SMALL.width(&lane.role)));
    widths.fold(0.0, f64::max) + NAME_GAP
}

/// Returns what a period without records means.
pub(super) fn unobserved(incident: &Incident) -> &'static str {
    match incident.signal {
        Some(_) => "scrapes failed",
        None => "nothing recorded (quiet or down)",
    }
}

/// Returns the start of what the captions of a lane describe, in nanoseconds since the Unix epoch: the
/// marks of the cause, the episodes of a fault without such marks, or the failed calls.
fn captioned_ns(incident: &Incident, lane: &Lane) -> Option<u64> {
    // Beside a time series, a mark is only a log line about it.
    let causes = lane.marks.iter().filter(|mark| mark.is_cause && incident.signal.is_none());
    if let Some(first_ns) = causes.map(|mark| mark.time_ns.start).min() {
        return Some(first_ns);
    }
    if lane.is_at_fault() {
        return incident.episodes.first().map(|episode| episode.start);
    }

    let failures = lane.marks.iter().filter(|mark| mark.kind == MarkKind::Failure);
    failures.map(|mark| mark.time_ns.start).min()
}

fn longest_bar_ns(lane: &Lane) -> u64 {
    lane.marks
        .iter()
        .filter(|mark| matches!(mark.kind, MarkKind::Bar | MarkKind::Series))
        .map(length_ns)
        .max()
        .unwrap_or(0)
}

fn length_ns(mark: &Mark) -> u64 {
    mark.part_ns.unwrap_or(mark.time_ns.end.saturating_sub(mark.time_ns.start))
}

/// Wraps the captions of a lane, and puts each label into the first row that has room at its mark.
fn texts<'a>(incident: &Incident, lane: &'a Lane, scale: &Scale) -> Texts<'a> {
    let right = scale.right + TABLE_WIDTH;
    let details = Font::new(SMALL.size, INK);
    let marks_x = captioned_ns(incident, lane).map_or(scale.left, |ns| scale.x(ns));
    let mut captions = Vec::new();
    for (text, font) in
        [(lane.fault.clone(), Font::bold(NAME.size, FINDING)), (lane.details.join(" · "), details)]
    {
        let lines = font.wrap(&with_arrows(&text), right - scale.left, MAX_CAPTION_LINES);

        // A caption starts at its marks, or as far to the left as it needs to end within the picture.
        let width = lines.iter().map(|line| line.width).fold(0.0, f64::max);
        let x = marks_x.min(right - width).max(scale.left);
        captions.extend(lines.into_iter().map(|line| Caption { line, font, x }));
    }

    let mut marks: Vec<&Mark> = lane.marks.iter().filter(|mark| !mark.label.is_empty()).collect();
    marks.sort_by_key(|mark| Reverse((mark.is_cause, mark.kind)));
    let mut labels: Vec<Vec<(&Mark, Range<f64>)>> = vec![Vec::new(); MAX_LABEL_ROWS];
    for mark in marks {
        let width = SMALL.width(&mark.label).min(right - scale.left);
        let x = (scale.x(mark.time_ns.start) - 4.0).min(right - width);
        let is_apart = |(_, other): &(&Mark, Range<f64>)| {
            other.end + 12.0 < x || x + width + 12.0 < other.start
        };
        if let Some(row) = labels.iter_mut().find(|row| row.iter().all(is_apart)) {
            row.push((mark, x..x + width));
        }
    }

    labels.retain(|row| !row.is_empty());
    Texts { captions, labels }
}

/// Draws marks of one style, which are sorted from left to right, as one path.
pub(super) fn draw_marks(
    out: &mut Svg,
    (is_cause, kind, is_inferred): Style,
    mut rects: Vec<Rect>,
) {
    // Outlines that cross would look solid.
    if kind == MarkKind::Wait {
        rects.dedup_by(|next, last| {
            let touches = next.x <= last.x + last.width + 3.0;
            if touches {
                last.width = last.width.max(next.x + next.width - last.x);
            }
            touches
        });
    }

    let mut path = String::new();
    for Rect { x, y, width, height } in rects {
        let _ = match kind {
            MarkKind::Event => write!(path, "M{x:.0} {y:.0}l4 12h-8z"),
            MarkKind::Failure => write!(path, "M{x:.0} {y:.0}m-3 0h6l-3 6z"),
            MarkKind::Election => write!(path, "M{x:.0} {y:.0}l6 6-6 6-6-6z"),
            _ => write!(path, "M{x:.0} {y:.0}h{width}v{height}h-{width}z"),
        };
    }

    let Paint(name, color) = match kind {
        _ if is_cause => FINDING,
        MarkKind::Failure | MarkKind::Silence => FAILED,
        MarkKind::Stall | MarkKind::Election => INK,
        MarkKind::Event => QUIET,
        _ => FAINT,
    };
    let class = if is_inferred {
        format!("inferred fill-{name} stroke-{name}")
    } else {
        format!("fill-{name}")
    };
    let mut attributes = vec![("class", &*class), ("d", &path), ("fill", color.light)];
    if is_inferred {
        attributes.extend([
            ("fill-opacity", "0.2"),
            ("stroke", color.light),
            ("stroke-dasharray", "3 2"),
        ]);
    }
    out.0.empty("path", &attributes);
}
