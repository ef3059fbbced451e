//! Lays out the text around a timeline, a sequence diagram or a waterfall: heading, legend and notes.

use raftlens_layout::internal::{Point, Rect};
use raftlens_render::internal::{Anchor, Line};

use crate::canvas::{Font, INK, Paint, QUIET, SMALL, Svg, WIDTH, with_arrows};

/// The height of a line, as a multiple of its font size.
const LINE_HEIGHT: f64 = 1.35;
/// Maximum number of lines of a paragraph. Only very long names in the input need more.
const MAX_LINES: usize = 6;
/// The size of a key of a legend, the offset of its name, and the gap to the next key, in pixels.
const KEY_SIZE: f64 = 10.0;
const KEY_NAME_OFFSET: f64 = 15.0;
const KEY_GAP: f64 = 16.0;
/// The height of a row of a legend, in pixels.
const KEY_ROW: f64 = 16.0;

/// Paragraphs that are wrapped to one width.
pub(crate) struct TextBlock {
    width: f64,
    lines: Vec<(Line, Font)>,
}

impl TextBlock {
    pub(crate) fn new(width: f64) -> TextBlock {
        TextBlock { width, lines: Vec::new() }
    }

    /// Returns a title above the parts of its subtitle.
    pub(crate) fn heading(title: &str, subtitle: &[String], width: f64) -> TextBlock {
        let font = Font::new(12.0, QUIET);
        let mut block = TextBlock::new(width).with(title, Font::bold(16.0, INK));

        // A line ends between two parts, so that a figure or an ID stays beside its name.
        let mut line = String::new();
        for part in subtitle {
            let longer = if line.is_empty() { part.clone() } else { format!("{line} · {part}") };
            if font.wrap(&with_arrows(&longer), width, 2).len() <= 1 {
                line = longer;
                continue;
            }
            block = block.with(&line, font);
            line.clone_from(part);
        }
        block.with(&line, font)
    }

    /// Appends a paragraph; an empty one takes no room.
    pub(crate) fn with(mut self, text: &str, font: Font) -> TextBlock {
        let lines = font.wrap(&with_arrows(text), self.width, MAX_LINES);
        self.lines.extend(lines.into_iter().map(|line| (line, font)));
        self
    }

    /// Appends a name that was shortened to the width, and so must not be wrapped.
    pub(crate) fn with_line(mut self, name: &str, font: Font) -> TextBlock {
        let line = font.wrap(&with_arrows(name), WIDTH, 1).pop();
        self.lines.extend(line.map(|line| (line, font)));
        self
    }

    /// Returns the height of all lines, in pixels.
    pub(crate) fn height(&self) -> f64 {
        self.lines.iter().map(|(_, font)| font.size * LINE_HEIGHT).sum()
    }

    /// Draws the lines below `top`.
    pub(crate) fn draw(&self, out: &mut Svg, anchor: Anchor, mut top: Point) {
        for (line, font) in &self.lines {
            out.text(line, *font, anchor, Point { y: top.y + font.size, ..top });
            top.y += font.size * LINE_HEIGHT;
        }
    }
}

/// The entries of a legend in rows. `K` tells the caller how to draw the key of an entry.
pub(crate) struct Legend<K> {
    /// Each key and its name, with their offset from the top left corner.
    entries: Vec<(K, Line, Point)>,
}

impl<K> Legend<K> {
    /// Fills rows of `width` pixels from left to right.
    pub(crate) fn new(keys: impl IntoIterator<Item = (K, String)>, width: f64) -> Legend<K> {
        let (mut entries, mut at) = (Vec::new(), Point { x: 0.0, y: 0.0 });
        for (key, name) in keys {
            let name = Line::new(&name, SMALL.size);
            let entry_width = KEY_NAME_OFFSET + name.width;
            if at.x > 0.0 && at.x + entry_width > width {
                at = Point { x: 0.0, y: at.y + KEY_ROW };
            }

            entries.push((key, name, at));
            at.x += entry_width + KEY_GAP;
        }
        Legend { entries }
    }

    /// Returns the height of all rows, in pixels.
    pub(crate) fn height(&self) -> f64 {
        self.entries.last().map_or(0.0, |(.., offset)| offset.y + KEY_ROW)
    }

    /// Draws the names from the top left `corner`, and lets `draw_key` fill the square of each key.
    pub(crate) fn draw(&self, out: &mut Svg, corner: Point, draw_key: impl Fn(&mut Svg, &K, Rect)) {
        for (key, name, offset) in &self.entries {
            let (x, y) = (corner.x + offset.x, corner.y + offset.y);
            draw_key(out, key, Rect { x, y: y + 2.0, width: KEY_SIZE, height: KEY_SIZE });
            out.text(
                name,
                SMALL,
                Anchor::Start,
                Point { x: x + KEY_NAME_OFFSET, y: y + SMALL.size },
            );
        }
    }
}

/// Draws a key in a colour or, without one, in the style of everything inferred.
pub(crate) fn draw_swatch(out: &mut Svg, paint: &Option<Paint>, square: Rect) {
    match paint {
        Some(paint) => out.rect(&square, 2.0, *paint),
        None => out.inferred(&square, QUIET),
    }
}
