//! Writes the shapes and text of timelines and sequence diagrams as SVG, in a light and a dark theme.

use raftlens_layout::internal::{Point, Rect};
pub(crate) use raftlens_render::internal::Anchor;
use raftlens_render::internal::{
    BACKGROUND, Color, FONT_STACK, Line, Markup, SECONDARY_TEXT, TEXT, number, wrap,
};

/// A colour and the name of its CSS variable.
#[derive(Clone, Copy)]
pub(crate) struct Paint(pub(crate) &'static str, pub(crate) Color);

pub(crate) const GROUND: Paint = Paint("ground", BACKGROUND);
pub(crate) const INK: Paint = Paint("ink", TEXT);
pub(crate) const QUIET: Paint = Paint("quiet", SECONDARY_TEXT);
pub(crate) const FINDING: Paint = Paint("finding", Color { light: "#c2410c", dark: "#fb923c" });
pub(crate) const FAINT: Paint = Paint("faint", Color { light: "#9aa8b5", dark: "#66757f" });
pub(crate) const WAIT: Paint = Paint("wait", Color { light: "#d5e0ea", dark: "#3a4856" });
pub(crate) const GRID: Paint = Paint("grid", Color { light: "#e9edf1", dark: "#252d36" });

pub(crate) const FAILED: Paint = Paint("failed", Color { light: "#9f1239", dark: "#f472b6" });
pub(crate) const EPISODE: Paint = Paint("episode", Color { light: "#fdeee3", dark: "#3a2718" });
pub(crate) const OTHER: Paint = Paint("other", Color { light: "#6d4fc2", dark: "#b4a0f5" });
/// The lines of members that are not at fault. None is near the orange of those that are.
pub(crate) const MEMBERS: [Paint; 5] = [
    Paint("member1", Color { light: "#2563a8", dark: "#78b2f2" }),
    Paint("member2", Color { light: "#12806a", dark: "#4cc9ad" }),
    Paint("member3", Color { light: "#7c5cc4", dark: "#b4a0f5" }),
    Paint("member4", Color { light: "#55636f", dark: "#9fb0bd" }),
    Paint("member5", Color { light: "#3ba3c9", dark: "#a5e3f7" }),
];
pub(crate) const PAINTS: [Paint; 10] =
    [GROUND, INK, QUIET, FINDING, FAINT, WAIT, GRID, FAILED, EPISODE, OTHER];

/// The width of a picture, which is that of the column of a README on GitHub, and its margin, in pixels.
pub(crate) const WIDTH: f64 = 880.0;
pub(crate) const MARGIN: f64 = 16.0;
/// The font of axes, tables, legends and notes. No text is smaller, as in a chart.
pub(crate) const SMALL: Font = Font::new(11.0, QUIET);

/// The width of Liberation Sans Bold relative to the regular face, on English text.
pub(crate) const BOLD_FACTOR: f64 = 1.08;

/// [`wrap`] measures in the widest fallback font, which is about this much wider than ours.
const FALLBACK_FACTOR: f64 = 1.15;

/// Wraps `text` into lines that are at most `width` pixels wide in our font.
pub(crate) fn wrap_within(text: &str, size: f64, width: f64, max_lines: usize) -> Vec<Line> {
    let lines = wrap(text, size, width * FALLBACK_FACTOR, max_lines);
    if lines.iter().all(|line| line.width <= width) {
        return lines;
    }

    // Some scripts, such as CJK, are equally wide in every font.
    wrap(text, size, width, max_lines)
}

/// The font of a line of text.
#[derive(Clone, Copy)]
pub(crate) struct Font {
    pub(crate) size: f64,
    pub(crate) paint: Paint,
    is_bold: bool,
}

impl Font {
    pub(crate) const fn new(size: f64, paint: Paint) -> Font {
        Font { size, paint, is_bold: false }
    }

    pub(crate) const fn bold(size: f64, paint: Paint) -> Font {
        Font { size, paint, is_bold: true }
    }

    /// Returns the width of one line of text, in pixels.
    pub(crate) fn width(self, text: &str) -> f64 {
        Line::new(text, self.size).width * if self.is_bold { BOLD_FACTOR } else { 1.0 }
    }

    pub(crate) fn wrap(self, text: &str, width: f64, max_lines: usize) -> Vec<Line> {
        let factor = if self.is_bold { BOLD_FACTOR } else { 1.0 };
        let lines = wrap_within(text, self.size, width / factor, max_lines).into_iter();
        let lines = lines.filter(|line| !line.text.is_empty());
        lines.map(|line| Line { width: line.width * factor, ..line }).collect()
    }
}

/// An SVG document that is being written.
pub(crate) struct Svg(pub(crate) Markup);

impl Svg {
    /// Starts a document whose colours are CSS variables on `class`.
    pub(crate) fn new(class: &str, title: &str, width: f64, height: f64) -> Svg {
        Svg::with_paints(class, title, [width, height], &PAINTS)
    }

    /// Like [`new`](Self::new), for another set of colours.
    pub(crate) fn with_paints(
        class: &str,
        title: &str,
        [width, height]: [f64; 2],
        paints: &[Paint],
    ) -> Svg {
        let mut out = Svg(Markup::new());
        let [width_text, height_text] = [width, height].map(number);
        out.0.open(
            "svg",
            &[
                ("xmlns", "http://www.w3.org/2000/svg"),
                ("class", class),
                ("width", &width_text),
                ("height", &height_text),
                ("viewBox", &format!("0 0 {width_text} {height_text}")),
                ("font-family", FONT_STACK),
                ("role", "img"),
            ],
        );

        out.0.element("title", &[], &title.replace('\n', " "));
        out.0.raw(&stylesheet(class, paints));
        out.rect(&Rect { x: 0.0, y: 0.0, width, height }, 0.0, GROUND);
        out
    }

    pub(crate) fn finish(mut self) -> String {
        self.0.close("svg");
        self.0.finish()
    }

    /// Draws a rectangle in the style of everything inferred: a dashed outline around a tint.
    pub(crate) fn inferred(&mut self, rect: &Rect, Paint(name, color): Paint) {
        let style = [
            ("fill", color.light),
            ("fill-opacity", "0.2"),
            ("stroke", color.light),
            ("stroke-width", "1.4"),
            ("stroke-dasharray", "3 2"),
        ];
        self.0.rect(&format!("fill-{name} stroke-{name}"), rect, 0.0, &style);
    }

    /// Draws one line of text, cut to `width`, and returns its width.
    pub(crate) fn label(
        &mut self,
        text: &str,
        font: Font,
        anchor: Anchor,
        at: Point,
        width: f64,
    ) -> f64 {
        let Some(line) = font.wrap(&with_arrows(text), width, 1).pop() else { return 0.0 };
        self.text(&line, font, anchor, at);
        line.width
    }

    pub(crate) fn rect(&mut self, rect: &Rect, radius: f64, Paint(name, color): Paint) {
        self.0.rect(&format!("fill-{name}"), rect, radius, &[("fill", color.light)]);
    }

    /// Draws a polyline; `dashes` is a dash array, or empty.
    pub(crate) fn line(
        &mut self,
        points: &[Point],
        Paint(name, color): Paint,
        width: f64,
        dashes: &str,
    ) {
        let (class, points, width) = (format!("stroke-{name}"), coordinates(points), number(width));
        let mut attributes = vec![("class", &*class), ("points", &points), ("fill", "none")];
        attributes.extend([("stroke", color.light), ("stroke-width", &width)]);
        attributes.extend((!dashes.is_empty()).then_some(("stroke-dasharray", dashes)));
        self.0.empty("polyline", &attributes);
    }

    /// Draws a line of text on the baseline at `at`. It is pinned to its measured width.
    pub(crate) fn text(&mut self, line: &Line, font: Font, anchor: Anchor, at: Point) {
        let Paint(name, color) = font.paint;
        let class = format!("fill-{name}");
        let mut look = vec![("class", &*class), ("fill", color.light)];
        look.extend(font.is_bold.then_some(("font-weight", "bold")));
        self.0.styled(line, anchor, at, font.size, &look);
    }
}

/// Replaces the ASCII arrows of reports.
pub(crate) fn with_arrows(text: &str) -> String {
    text.replace(" <-> ", " ↔ ").replace(" -> ", " → ")
}

pub(crate) fn coordinates(points: &[Point]) -> String {
    let pairs = points.iter().map(|point| format!("{},{}", number(point.x), number(point.y)));
    pairs.collect::<Vec<_>>().join(" ")
}

/// Viewers without CSS variables skip the style sheet, and use the presentation attributes.
fn stylesheet(class: &str, paints: &[Paint]) -> String {
    let variables = |pick: fn(Color) -> &'static str| {
        let all = paints.iter().map(|Paint(name, color)| format!("--{name}:{}", pick(*color)));
        all.collect::<Vec<_>>().join(";")
    };
    let rules = paints.iter().map(|Paint(name, _)| {
        format!(".fill-{name}{{fill:var(--{name})}}.stroke-{name}{{stroke:var(--{name})}}")
    });
    format!(
        " <style>\n@supports (fill:var(--ink)) {{\n.{class}{{{}}}\n\
         @media (prefers-color-scheme:dark){{.{class}{{{}}}}}\n{}\n}}\n </style>\n",
        variables(|color| color.light),
        variables(|color| color.dark),
        rules.collect::<Vec<_>>().join("\n"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrapped_lines_fit_in_every_script() {
        for word in ["order ", "订单服务查询 ", "注文", "заказ ", "🙂"] {
            let lines = wrap_within(&word.repeat(60), 14.0, 300.0, 3);
            assert!(lines[0].width > 150.0, "{word}: {lines:?}");
            assert!(lines.iter().all(|line| line.width <= 300.0), "{word}: {lines:?}");
        }
    }
}
