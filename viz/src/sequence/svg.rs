//! Writes a sequence diagram as SVG, in a light and a dark theme and without scripts.

use raftlens_graph::internal::{
    BACKGROUND, Color, FONT_STACK, Line, Markup, SECONDARY_TEXT, TEXT, number, wrap,
};
use raftlens_graph::{Point, Rect};
use raftlens_tracer::sequence::{ActivationKind, Emphasis, Label, MessageKind, Sequence};
use raftlens_tracer::sorting::Order as _;
use raftlens_tracer::write_duration;

use super::axes::{AXIS_X, MARGIN, WIDTH};
use super::labels::{Anchor, BOLD_FACTOR, DETAIL_SIZE, FALLBACK_FACTOR, LINE_HEIGHT, Placed};
use super::scene::Scene;

/// The height of a diagram whose labels fit.
const HEIGHT: f64 = 780.0;
const TITLE_SIZE: f64 = 26.0;
const SUBTITLE_SIZE: f64 = 16.0;
const NAME_SIZE: f64 = 17.0;

/// A colour and the name of its CSS variable.
#[derive(Clone, Copy)]
struct Paint(&'static str, Color);

const GROUND: Paint = Paint("ground", BACKGROUND);
const INK: Paint = Paint("ink", TEXT);
const QUIET: Paint = Paint("quiet", SECONDARY_TEXT);
const FINDING: Paint = Paint("finding", Color { light: "#c2410c", dark: "#fb923c" });
const FAINT: Paint = Paint("faint", Color { light: "#9aa8b5", dark: "#66757f" });
const WAIT: Paint = Paint("wait", Color { light: "#d5e0ea", dark: "#3a4856" });
const GRID: Paint = Paint("grid", Color { light: "#e9edf1", dark: "#252d36" });
const PAINTS: [Paint; 7] = [GROUND, INK, QUIET, FINDING, FAINT, WAIT, GRID];

/// The font of a line of text.
#[derive(Clone, Copy)]
struct Font {
    size: f64,
    paint: Paint,
    is_bold: bool,
}

impl Font {
    const fn new(size: f64, paint: Paint) -> Font {
        Font { size, paint, is_bold: false }
    }

    const fn bold(size: f64, paint: Paint) -> Font {
        Font { size, paint, is_bold: true }
    }

    fn wrap(self, text: &str, width: f64, max_lines: usize) -> Vec<Line> {
        let factor = if self.is_bold { BOLD_FACTOR } else { 1.0 };
        let lines = wrap(text, self.size, width * FALLBACK_FACTOR / factor, max_lines).into_iter();
        lines.map(|line| Line { width: line.width * factor, ..line }).collect()
    }
}

/// Returns `sequence` as an SVG document, 1400 pixels wide.
pub fn svg(sequence: &Sequence) -> String {
    let text_width = WIDTH - 2.0 * MARGIN - 30.0;
    let title = sequence.title.replace(" <-> ", " ↔ ").replace(" -> ", " → ");
    let mut title_font = Font::bold(TITLE_SIZE, INK);
    if title_font.wrap(&title, text_width, 2).len() > 1 {
        title_font.size = 22.0;
    }
    let title = title_font.wrap(&title, text_width, 2);
    let subtitle_y = 38.0 + title.len() as f64 * title_font.size * 1.2 + 4.0;
    let has_roles = sequence.lifelines.iter().any(|lifeline| !lifeline.role.is_empty());
    let top = subtitle_y + if has_roles { 70.0 } else { 52.0 };
    let scene = Scene::new(sequence, top, HEIGHT - 48.0);
    let height = (scene.bottom + 48.0).round();
    let mut out = Svg(Markup::new());
    let [width_text, height_text] = [WIDTH, height].map(number);
    out.0.open(
        "svg",
        &[
            ("xmlns", "http://www.w3.org/2000/svg"),
            ("class", "raftlens-sequence"),
            ("width", &width_text),
            ("height", &height_text),
            ("viewBox", &format!("0 0 {width_text} {height_text}")),
            ("font-family", FONT_STACK),
            ("role", "img"),
        ],
    );
    out.0.element("title", &[], &sequence.title.replace('\n', " "));
    out.0.raw(&stylesheet());
    out.rect(&Rect { x: 0.0, y: 0.0, width: WIDTH, height }, 0.0, GROUND);
    for (at, line) in title.iter().enumerate() {
        let y = 44.0 + at as f64 * title_font.size * 1.2;
        out.text(line, title_font, Anchor::Start, Point { x: MARGIN, y });
    }
    let font = Font::new(SUBTITLE_SIZE, QUIET);
    for line in font.wrap(&sequence.subtitle.join(" · "), text_width, 1) {
        out.text(&line, font, Anchor::Start, Point { x: MARGIN, y: subtitle_y });
    }
    out.time_axis(sequence, &scene);
    out.lifelines(sequence, &scene, (subtitle_y + 42.0, top));
    out.loops(sequence, &scene);
    out.shapes(sequence, &scene);
    out.footer(sequence, height - 18.0);
    out.0.close("svg");
    out.0.finish()
}

/// Viewers without CSS variables skip the style sheet, and use the presentation attributes.
fn stylesheet() -> String {
    let variables = |pick: fn(Color) -> &'static str| {
        PAINTS.map(|Paint(name, color)| format!("--{name}:{}", pick(color))).join(";")
    };
    let rules = PAINTS.map(|Paint(name, _)| {
        format!(".fill-{name}{{fill:var(--{name})}}.stroke-{name}{{stroke:var(--{name})}}")
    });
    format!(
        " <style>\n@supports (fill:var(--ink)) {{\n.raftlens-sequence{{{}}}\n\
         @media (prefers-color-scheme:dark){{.raftlens-sequence{{{}}}}}\n{}\n}}\n </style>\n",
        variables(|color| color.light),
        variables(|color| color.dark),
        rules.join("\n"),
    )
}

struct Svg(Markup);

impl Svg {
    fn rect(&mut self, rect: &Rect, radius: f64, Paint(name, color): Paint) {
        self.0.rect(&format!("fill-{name}"), rect, radius, &[("fill", color.light)]);
    }

    /// Draws a polyline; `dashes` is a dash array, or empty.
    fn line(&mut self, points: &[Point], Paint(name, color): Paint, width: f64, dashes: &str) {
        let (class, points, width) = (format!("stroke-{name}"), coordinates(points), number(width));
        let mut attributes = vec![("class", &*class), ("points", &points), ("fill", "none")];
        attributes.extend([("stroke", color.light), ("stroke-width", &width)]);
        attributes.extend(Some(("stroke-dasharray", dashes)).filter(|_| !dashes.is_empty()));
        self.0.empty("polyline", &attributes);
    }

    /// Draws a line of text on the baseline at `at`. Regular text is pinned to its measured width.
    fn text(&mut self, line: &Line, font: Font, anchor: Anchor, at: Point) {
        let Paint(name, color) = font.paint;
        let [x, y, size, width] = [at.x, at.y, font.size, line.width].map(number);
        let class = format!("fill-{name}");
        let mut attributes = vec![("class", &*class), ("x", &x), ("y", &y)];
        attributes.extend([("font-size", &*size), ("fill", color.light)]);
        match font.is_bold {
            true => attributes.push(("font-weight", "bold")),
            false => {
                attributes.extend([("textLength", &*width), ("lengthAdjust", "spacingAndGlyphs")])
            }
        }
        match anchor {
            Anchor::Start => {}
            Anchor::Middle => attributes.push(("text-anchor", "middle")),
            Anchor::End => attributes.push(("text-anchor", "end")),
        }
        if !line.text.is_empty() {
            self.0.element("text", &attributes, &line.text);
        }
    }

    /// Draws the marks, with a break between two whose scale is much coarser than the finest.
    fn time_axis(&mut self, sequence: &Sequence, scene: &Scene) {
        self.0.open("g", &[("class", "axis")]);
        let font = Font::new(DETAIL_SIZE, QUIET);
        for (ns, y) in scene.marks.iter().copied() {
            let since_ns = ns.saturating_sub(sequence.time_ns.start);
            let time = if since_ns == 0 { "0".to_owned() } else { write_duration(since_ns) };
            let ends = [AXIS_X, WIDTH - MARGIN].map(|x| Point { x, y });
            self.line(&ends, GRID, 1.0, "");
            let at = Point { x: AXIS_X - 10.0, y: y + 4.5 };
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

    /// Draws the lifelines from `top`, with their names on the baseline `name_y`.
    fn lifelines(&mut self, sequence: &Sequence, scene: &Scene, (name_y, top): (f64, f64)) {
        for (at, (lifeline, x)) in sequence.lifelines.iter().zip(&scene.columns).enumerate() {
            let neighbours = [at.wrapping_sub(1), at + 1].map(|at| scene.columns.get(at));
            let distances = neighbours.into_iter().flatten().map(|other| (other - x).abs() - 12.0);
            let width = distances.fold(2.0 * (WIDTH - x - 8.0).min(*x), f64::min);
            let is_place = sequence
                .activations
                .iter()
                .any(|bar| (bar.lifeline, bar.emphasis) == (at, Emphasis::Finding));
            self.0.open("g", &[("class", if is_place { "lifeline finding" } else { "lifeline" })]);
            let name = Font::bold(NAME_SIZE, if is_place { FINDING } else { INK });
            let role = Font::new(DETAIL_SIZE, QUIET);
            for (text, font, y) in
                [(&lifeline.name, name, name_y), (&lifeline.role, role, name_y + 19.0)]
            {
                for line in font.wrap(text, width, 1) {
                    self.text(&line, font, Anchor::Middle, Point { x: *x, y });
                }
            }
            self.line(&[top, scene.bottom].map(|y| Point { x: *x, y }), WAIT, 1.5, "");
            self.0.close("g");
        }
    }

    fn loops(&mut self, sequence: &Sequence, scene: &Scene) {
        for (repeated, frame) in sequence.loops.iter().zip(&scene.frames) {
            let Some([frame, text]) = frame else { continue };
            self.0.open("g", &[("class", "loop")]);
            self.0.element("title", &[], &repeated.text);
            let style = [("fill", "none"), ("stroke", FAINT.1.light), ("stroke-dasharray", "2 3")];
            self.0.rect("stroke-faint", frame, 6.0, &style);
            if text.height > 0.0 {
                let (font, at) =
                    (Font::new(DETAIL_SIZE, QUIET), Point { x: text.x, y: text.y + 13.5 });
                self.rect(text, 0.0, GROUND);
                self.text(&Line::new(&repeated.text, font.size), font, Anchor::Start, at);
            }
            self.0.close("g");
        }
    }

    /// Draws the bars and arrows, the more important on top.
    fn shapes(&mut self, sequence: &Sequence, scene: &Scene) {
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
        bars.order_by_key(|(bar, _)| (bar.emphasis == Emphasis::Finding, bar.kind));
        for (bar, (rect, label)) in bars {
            self.open_element("activation", bar.emphasis, &bar.label);
            let paint = match (bar.emphasis, bar.kind) {
                (Emphasis::Finding, _) => FINDING,
                (_, ActivationKind::Wait) => WAIT,
                (Emphasis::Context, _) | (_, ActivationKind::Concurrent) => FAINT,
                _ => INK,
            };
            if bar.kind == ActivationKind::Queued && bar.emphasis != Emphasis::Finding {
                let ends = [rect.y, rect.y + rect.height].map(|y| Point { x: rect.x + 1.0, y });
                self.line(&ends, paint, 2.0, "2 4");
            } else {
                // The gap keeps successive bars apart.
                let gap = (rect.height / 5.0).min(1.5);
                self.rect(&Rect { height: rect.height - gap, ..*rect }, 2.5, paint);
            }
            self.close_element(label.as_ref(), bar.emphasis);
        }
        let mut arrows: Vec<_> = sequence.messages.iter().zip(&scene.arrows).collect();
        arrows.order_by_key(|(message, _)| message.emphasis);
        for (message, (ends, label)) in arrows {
            self.open_element("message", message.emphasis, &message.label);
            self.arrow(*ends, message.kind, message.emphasis);
            self.close_element(label.as_ref(), message.emphasis);
        }
    }

    /// Opens the group of a shape and its label. The tooltip has the text in full.
    fn open_element(&mut self, class: &str, emphasis: Emphasis, label: &Label) {
        let emphasis = match emphasis {
            Emphasis::Context => "context",
            Emphasis::Critical => "critical",
            Emphasis::Finding => "finding",
        };
        self.0.open("g", &[("class", &format!("{class} {emphasis}"))]);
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

    fn arrow(&mut self, [from, to]: [Point; 2], kind: MessageKind, emphasis: Emphasis) {
        let (paint, width, head) = match emphasis {
            Emphasis::Context => (FAINT, 1.3, 10.0),
            Emphasis::Critical => (INK, 1.9, 11.0),
            Emphasis::Finding => (FINDING, 4.0, 17.0),
        };
        let length = (to.x - from.x).hypot(to.y - from.y).max(1.0);
        let (dx, dy) = ((to.x - from.x) / length, (to.y - from.y) / length);
        // A point `back` from the tip along the arrow, and `aside` of it.
        let point = |back: f64, aside: f64| Point {
            x: to.x - dx * back - dy * aside,
            y: to.y - dy * back + dx * aside,
        };
        if kind == MessageKind::Lost {
            self.line(&[from, to], paint, width, "");
            for aside in [-8.0, 8.0] {
                self.line(&[point(8.0, aside), point(-8.0, -aside)], paint, width, "");
            }
            return;
        }
        let is_dashed = kind == MessageKind::Response && emphasis != Emphasis::Finding;
        let (width, dashes) = if is_dashed { (width * 0.75, "6 4") } else { (width, "") };
        self.line(&[from, point(head - 1.0, 0.0)], paint, width, dashes);
        let points = coordinates(&[to, point(head, head * 0.4), point(head, -head * 0.4)]);
        let class = format!("fill-{}", paint.0);
        self.0.empty("polygon", &[("class", &class), ("points", &points), ("fill", paint.1.light)]);
    }

    /// Draws the legend and the notes on the baseline `y`.
    fn footer(&mut self, sequence: &Sequence, y: f64) {
        self.0.open("g", &[("class", "legend")]);
        let (font, mut x) = (Font::new(13.0, QUIET), MARGIN);
        let has_finding = sequence.finding_intervals().next().is_some();
        let keys =
            [(FINDING, "cause"), (INK, "critical path"), (WAIT, "waiting"), (FAINT, "context")];
        let bars = sequence.activations.iter().map(|bar| bar.emphasis);
        let mut all = bars.chain(sequence.messages.iter().map(|message| message.emphasis));
        let has_context = all.any(|emphasis| emphasis == Emphasis::Context);
        for ((paint, name), is_used) in keys.into_iter().zip([has_finding, true, true, has_context])
        {
            if is_used {
                let line = Line::new(name, font.size);
                self.rect(&Rect { x, y: y - 10.5, width: 12.0, height: 12.0 }, 2.0, paint);
                self.text(&line, font, Anchor::Start, Point { x: x + 18.0, y });
                x += line.width + 36.0;
            }
        }
        let notes = sequence.notes.iter().map(String::as_str);
        let notes: Vec<&str> =
            notes.chain(["Time runs down; short steps are stretched."]).collect();
        for line in font.wrap(&notes.join(" "), WIDTH - MARGIN - x - 20.0, 1) {
            self.text(&line, font, Anchor::End, Point { x: WIDTH - MARGIN, y });
        }
        self.0.close("g");
    }
}

fn coordinates(points: &[Point]) -> String {
    let pairs = points.iter().map(|point| format!("{},{}", number(point.x), number(point.y)));
    pairs.collect::<Vec<_>>().join(" ")
}
