//! Writes a sequence diagram as SVG, in a light and a dark theme and without scripts.

use raftlens_layout::internal::{Point, Rect};
use raftlens_model::internal::duration::write_duration;
use raftlens_render::internal::{Anchor, Line};
use raftlens_views::internal::request_view::{
    Activation, ActivationKind, Emphasis, Label, Message, MessageKind, RequestView,
};

use super::axes::{AXIS_X, columns};
use super::labels::{DETAIL_SIZE, LINE_HEIGHT, Placed};
use super::scene::{Scene, loop_caption};
use crate::canvas::{
    FAILED, FAINT, FINDING, Font, GRID, GROUND, INK, MARGIN, Paint, QUIET, SMALL, Svg, WAIT, WIDTH,
    coordinates,
};
use crate::captions::{Legend, TextBlock, draw_swatch};
use crate::short_names::shorten;

/// The height of the lifelines of a diagram whose labels fit, in pixels.
const LIFELINE_HEIGHT: f64 = 440.0;
const NAME_SIZE: f64 = 12.5;

/// Returns `sequence` as an SVG document, 880 pixels wide.
pub fn svg(sequence: &RequestView) -> String {
    let text_width = WIDTH - 2.0 * MARGIN;
    let heading = TextBlock::heading(&sequence.title, &sequence.subtitle, text_width);
    let (headers, legend) = (headers(sequence), legend(sequence));

    let mut notes = sequence.notes.clone();
    notes.push("Time runs down; short steps are stretched.".to_owned());
    let notes = TextBlock::new(text_width).with(&notes.join(" "), SMALL);

    // The tops of the parts, from the top down.
    let headers_y = MARGIN + heading.height() + 12.0;
    let top = (headers_y + headers.iter().map(TextBlock::height).fold(0.0, f64::max) + 3.0).round();
    let scene = Scene::new(sequence, top, top + LIFELINE_HEIGHT);
    let legend_y = scene.bottom + 16.0;
    let notes_y = legend_y + legend.height() + 2.0;
    let height = (notes_y + notes.height() + 10.0).round();

    let mut out = Svg::new("raftlens-sequence", &sequence.title, WIDTH, height);
    heading.draw(&mut out, Anchor::Start, Point { x: MARGIN, y: MARGIN });
    out.time_axis(sequence, &scene);
    out.lifelines(sequence, &scene, &headers, (headers_y, top));
    out.loops(sequence, &scene);
    out.shapes(sequence, &scene);

    out.0.open("g", &[("class", "legend")]);
    legend.draw(&mut out, Point { x: MARGIN, y: legend_y }, draw_swatch);
    notes.draw(&mut out, Anchor::Start, Point { x: MARGIN, y: notes_y });
    out.0.close("g");
    out.finish()
}

/// Whether the lifeline with this index is at fault, or has a bar of the cause.
fn is_place_of_cause(sequence: &RequestView, at: usize) -> bool {
    let mut bars = sequence.activations.iter();
    sequence.lifelines[at].is_at_fault
        || bars.any(|bar| (bar.lifeline, bar.emphasis) == (at, Emphasis::Finding))
}

/// Returns the width for the header of a lifeline, in pixels. Two neighbours share the space between
/// them equally, unless one needs less.
fn header_width(sequence: &RequestView, columns: &[f64], at: usize) -> f64 {
    /// The least distance between two headers, in pixels.
    const GAP: f64 = 8.0;

    let x = columns[at];
    let mut width = 2.0 * (WIDTH - x - GAP).min(x);
    for other in [at.wrapping_sub(1), at + 1] {
        let Some(lifeline) = sequence.lifelines.get(other) else { continue };
        let space = (columns[other] - x).abs() - GAP;
        let needed =
            Font::bold(NAME_SIZE, INK).width(&lifeline.name).max(SMALL.width(&lifeline.role));
        width = width.min(2.0 * space - needed.min(space));
    }
    width
}

/// Returns the name and the role of each lifeline, within the room between its neighbours.
fn headers(sequence: &RequestView) -> Vec<TextBlock> {
    let columns = columns(sequence);
    let room = |at: usize| header_width(sequence, &columns, at);
    let names: Vec<&str> = sequence.lifelines.iter().map(|lifeline| &*lifeline.name).collect();
    let names = shorten(&names, |at, name| Font::bold(NAME_SIZE, INK).width(name) <= room(at));

    let mut headers = Vec::new();
    for (at, (lifeline, name)) in sequence.lifelines.iter().zip(names).enumerate() {
        let font =
            Font::bold(NAME_SIZE, if is_place_of_cause(sequence, at) { FINDING } else { INK });
        headers.push(TextBlock::new(room(at)).with_line(&name, font).with(&lifeline.role, SMALL));
    }
    headers
}

impl Svg {
    /// Draws the marks, with a break between two whose scale is much coarser than the finest.
    fn time_axis(&mut self, sequence: &RequestView, scene: &Scene) {
        self.0.open("g", &[("class", "axis")]);
        let font = Font::new(DETAIL_SIZE, QUIET);
        for (ns, y) in scene.marks.iter().copied() {
            let since_ns = ns.saturating_sub(sequence.time_ns.start);
            let time = if since_ns == 0 { "0".to_owned() } else { write_duration(since_ns) };
            let ends = [AXIS_X, WIDTH - MARGIN].map(|x| Point { x, y });
            self.line(&ends, GRID, 1.0, "");
            let at = Point { x: AXIS_X - 8.0, y: y + 4.0 };
            self.text(&Line::new(&time, font.size), font, Anchor::End, at);
        }
        let ns_per_pixel =
            |pair: &[(u64, f64)]| (pair[1].0 - pair[0].0) as f64 / (pair[1].1 - pair[0].1);
        let finest = scene.marks.windows(2).map(ns_per_pixel).fold(f64::MAX, f64::min);
        for pair in scene.marks.windows(2) {
            let (x, top, bottom) = (AXIS_X, pair[0].1, pair[1].1);
            let middle = (top + bottom) / 2.0;
            let mut points = vec![(x, top)];
            if ns_per_pixel(pair) > 3.0 * finest && bottom - top > 40.0 {
                let zigzag = [(0.0, -9.0), (-6.0, -4.5), (6.0, 4.5), (0.0, 9.0)];
                points.extend(zigzag.map(|(dx, dy)| (x + dx, middle + dy)));
            }
            points.push((x, bottom));
            let points: Vec<Point> = points.into_iter().map(|(x, y)| Point { x, y }).collect();
            self.line(&points, FAINT, 1.0, "");
        }
        self.0.close("g");
    }

    /// Draws the lifelines from `top`, and their headers from `headers_y`.
    fn lifelines(
        &mut self,
        sequence: &RequestView,
        scene: &Scene,
        headers: &[TextBlock],
        (headers_y, top): (f64, f64),
    ) {
        for (at, (header, x)) in headers.iter().zip(&scene.columns).enumerate() {
            let class =
                if is_place_of_cause(sequence, at) { "lifeline finding" } else { "lifeline" };
            self.0.open("g", &[("class", class)]);
            header.draw(self, Anchor::Middle, Point { x: *x, y: headers_y });
            self.line(&[top, scene.bottom].map(|y| Point { x: *x, y }), WAIT, 1.5, "");
            self.0.close("g");
        }
    }

    fn loops(&mut self, sequence: &RequestView, scene: &Scene) {
        for (repeated, frame) in sequence.loops.iter().zip(&scene.frames) {
            let Some([frame, text]) = frame else { continue };
            let caption = loop_caption(repeated);
            self.0.open("g", &[("class", "loop")]);
            self.0.element("title", &[], &caption);
            let style = [("fill", "none"), ("stroke", FAINT.1.light), ("stroke-dasharray", "2 3")];
            self.0.rect("stroke-faint", frame, 6.0, &style);
            if text.height > 0.0 {
                let (font, at) =
                    (Font::new(DETAIL_SIZE, QUIET), Point { x: text.x, y: text.y + 13.0 });
                self.rect(text, 0.0, GROUND);
                self.text(&Line::new(&caption, font.size), font, Anchor::Start, at);
            }
            self.0.close("g");
        }
    }

    /// Draws the bars and arrows, the more important on top.
    fn shapes(&mut self, sequence: &RequestView, scene: &Scene) {
        // Labels interrupt the lifelines and the grid, but no bar or arrow.
        let labels = scene
            .bars
            .iter()
            .map(|element| &element.1)
            .chain(scene.arrows.iter().map(|element| &element.1));
        for label in labels.flatten() {
            self.rect(&label.rect, 0.0, GROUND);
        }
        let mut bars: Vec<_> = sequence.activations.iter().zip(&scene.bars).collect();
        bars.sort_by_key(|(bar, _)| (bar.emphasis == Emphasis::Finding, bar.kind));
        for (bar, (rect, label)) in bars {
            self.open_element("activation", bar.emphasis, bar.is_inferred, &bar.label);
            let paint = paint_of(bar);
            if bar.kind == ActivationKind::Queued && bar.emphasis != Emphasis::Finding {
                let ends = [rect.y, rect.y + rect.height].map(|y| Point { x: rect.x + 1.0, y });
                self.line(&ends, paint, 2.0, if bar.is_inferred { "2 4" } else { "" });
            } else if bar.is_inferred {
                self.inferred(rect, paint);
            } else {
                // The gap keeps successive bars apart.
                let gap = (rect.height / 5.0).min(1.5);
                self.rect(&Rect { height: rect.height - gap, ..*rect }, 2.5, paint);
            }
            self.close_element(label.as_ref(), bar.emphasis);
        }
        let mut arrows: Vec<_> = sequence.messages.iter().zip(&scene.arrows).collect();
        arrows
            .sort_by_key(|(message, _)| (message.kind != MessageKind::RoundTrip, message.emphasis));
        for (message, (ends, label)) in arrows {
            self.open_element("message", message.emphasis, message.is_inferred, &message.label);
            match message.kind {
                MessageKind::RoundTrip => self.round_trip(*ends, message.is_inferred),
                _ => self.arrow(*ends, message),
            }
            self.close_element(label.as_ref(), message.emphasis);
        }
    }

    /// Opens the group of a shape and its label. The tooltip has the text in full.
    fn open_element(&mut self, class: &str, emphasis: Emphasis, is_inferred: bool, label: &Label) {
        let emphasis = match emphasis {
            Emphasis::Context => "context",
            Emphasis::Critical => "critical",
            Emphasis::Finding => "finding",
        };
        let inferred = if is_inferred { " inferred" } else { "" };
        self.0.open("g", &[("class", &format!("{class} {emphasis}{inferred}"))]);
        if !label.text.is_empty() {
            let lines = [&label.text].into_iter().chain(&label.details);
            let lines: Vec<String> = lines.map(|line| line.chars().take(500).collect()).collect();
            self.0.element("title", &[], &lines.join("\n"));
        }
    }

    fn close_element(&mut self, label: Option<&Placed>, emphasis: Emphasis) {
        if let Some(Placed { text, rect, anchor }) = label {
            let x = match anchor {
                Anchor::Start => rect.x,
                Anchor::Middle => rect.x + rect.width / 2.0,
                Anchor::End => rect.x + rect.width,
            };
            let mut y = rect.y;
            for row in &text.rows {
                let font = match (row.is_detail, emphasis) {
                    (true, _) | (_, Emphasis::Context) => Font::new(row.size, QUIET),
                    (false, Emphasis::Critical) => Font::new(row.size, INK),
                    (false, Emphasis::Finding) => Font::bold(row.size, FINDING),
                };
                self.text(&row.line, font, *anchor, Point { x, y: y + row.size * 0.97 });
                y += row.size * LINE_HEIGHT;
            }
        }
        self.0.close("g");
    }

    /// Fills the space between two lifelines. A sloped arrow would claim a one-way time.
    fn round_trip(&mut self, [from, to]: [Point; 2], is_inferred: bool) {
        let rect = Rect {
            x: from.x.min(to.x) + 3.0,
            y: from.y,
            width: ((to.x - from.x).abs() - 6.0).max(1.0),
            height: to.y - from.y,
        };
        if is_inferred {
            return self.inferred(&rect, FINDING);
        }

        let style = [
            ("fill", FINDING.1.light),
            ("fill-opacity", "0.2"),
            ("stroke", FINDING.1.light),
            ("stroke-width", "2"),
        ];
        self.0.rect("fill-finding stroke-finding", &rect, 0.0, &style);
    }

    fn arrow(&mut self, [from, to]: [Point; 2], message: &Message) {
        let Message { kind, emphasis, is_inferred, .. } = *message;
        let dots = if is_inferred { "2 4" } else { "" };
        let (paint, width, head) = match emphasis {
            Emphasis::Context => (FAINT, 1.1, 8.0),
            Emphasis::Critical => (INK, 1.5, 9.0),
            Emphasis::Finding => (FINDING, 3.0, 13.0),
        };
        let length = (to.x - from.x).hypot(to.y - from.y).max(1.0);
        let (dx, dy) = ((to.x - from.x) / length, (to.y - from.y) / length);
        // A point `back` from the tip along the arrow, and `aside` of it.
        let point = |back: f64, aside: f64| Point {
            x: to.x - dx * back - dy * aside,
            y: to.y - dy * back + dx * aside,
        };
        if kind == MessageKind::Lost {
            self.line(&[from, to], paint, width, dots);
            for aside in [-6.0, 6.0] {
                self.line(&[point(6.0, aside), point(-6.0, -aside)], paint, width, "");
            }
            return;
        }
        let is_dashed =
            !is_inferred && kind == MessageKind::Response && emphasis != Emphasis::Finding;
        let (width, dashes) = if is_dashed { (width * 0.75, "6 4") } else { (width, dots) };
        self.line(&[from, point(head - 1.0, 0.0)], paint, width, dashes);
        if is_inferred {
            return self.line(
                &[point(head, head * 0.4), to, point(head, -head * 0.4)],
                paint,
                width,
                "",
            );
        }

        let points = coordinates(&[to, point(head, head * 0.4), point(head, -head * 0.4)]);
        let class = format!("fill-{}", paint.0);
        self.0.empty("polygon", &[("class", &class), ("points", &points), ("fill", paint.1.light)]);
    }
}

/// Returns the keys that the diagram uses.
fn legend(sequence: &RequestView) -> Legend<Option<Paint>> {
    let RequestView { activations: bars, messages, .. } = sequence;
    let has_context = bars.iter().any(|bar| bar.emphasis == Emphasis::Context)
        || messages.iter().any(|message| message.emphasis == Emphasis::Context);
    let has_inferred = bars.iter().any(|bar| bar.is_inferred)
        || messages.iter().any(|message| message.is_inferred);
    let drawn = write_duration(sequence.finding_ns());
    let cause = match sequence.cause_ns.map(write_duration) {
        _ if sequence.finding_ns() == 0 => "cause".to_owned(),
        Some(total) if total != drawn => format!("cause: {total} ({drawn} drawn)"),
        _ => format!("cause: {drawn}"),
    };
    let keys = [
        (Some(FINDING), &*cause, sequence.finding_intervals().next().is_some()),
        (Some(FAILED), "failed", bars.iter().any(|bar| bar.has_failed)),
        (Some(INK), "critical path", true),
        (Some(WAIT), "waiting", true),
        (Some(FAINT), "not waited for", has_context),
        (None, "dotted: inferred", has_inferred),
    ];

    let used = keys.into_iter().filter(|(.., is_used)| *is_used);
    Legend::new(used.map(|(paint, name, _)| (paint, name.to_owned())), WIDTH - 2.0 * MARGIN)
}

pub(super) fn paint_of(bar: &Activation) -> Paint {
    match (bar.emphasis, bar.kind) {
        _ if bar.has_failed => FAILED,
        (Emphasis::Finding, _) => FINDING,
        (_, ActivationKind::Wait) => WAIT,
        (Emphasis::Context, _) | (_, ActivationKind::Concurrent) => FAINT,
        _ => INK,
    }
}
