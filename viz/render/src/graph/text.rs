//! Text measurement, wrapping and truncation.
//!
//! Each line has two widths. `width` is measured in the requested font (Liberation Sans,
//! metric-compatible with Arial and Helvetica); the SVG pins it, so viewers that honour
//! `textLength` render exactly that width. `room` is measured in the widest likely fallback font;
//! nodes are sized by it, so text still fits where `textLength` is ignored.
//!
//! Text is wrapped and truncated only at grapheme cluster boundaries (UAX #29), never inside an
//! accented character, a flag or an emoji sequence.

mod pinned;
mod widths;

use unicode_segmentation::UnicodeSegmentation;
use unicode_width::UnicodeWidthChar;

pub(crate) use pinned::{code_lines, longest_piece, wrap_pinned};
use widths::WIDTHS;

/// Maximum text length considered, in grapheme clusters; more never fits into a node.
const MAX_LENGTH: usize = 600;
/// The same limit in `char`s, for clusters with very many combining marks.
const MAX_CHARACTERS: usize = 8 * MAX_LENGTH;
/// Maximum combining marks per character; taller stacks overflow the line.
const MAX_COMBINING_MARKS: usize = 4;
/// The zero-width joiner and the emoji presentation selector.
const JOINER: char = '\u{200d}';
const AS_EMOJI: char = '\u{fe0f}';
const AS_TEXT: char = '\u{fe0e}';
/// Widths of one emoji in thousandths of the font size: in Noto Color Emoji, and in the widest.
const EMOJI: (u16, u16) = (1250, 1400);

/// One line of text with its size.
#[derive(Clone, Debug, PartialEq)]
pub struct Line {
    /// Printable text without line breaks.
    pub text: String,
    /// Width in the requested font.
    pub width: f64,
    /// Width in the widest font that may be used.
    pub max_width: f64,
}

impl Line {
    /// Measures `text` at `size` points, after removing unprintable characters.
    pub fn new(text: &str, size: f64) -> Line {
        let text = limit_combining_marks(&printable(text));
        let (mut width, mut max_width) = (0u64, 0u64);
        let add = |cluster: &str| {
            let (rendered, widest) = grapheme_width(cluster);
            width += rendered;
            max_width += widest;
        };
        // Each printable ASCII character is a grapheme cluster.
        match text.is_ascii() {
            true => (0..text.len()).map(|at| &text[at..=at]).for_each(add),
            false => text.graphemes(true).for_each(add),
        }
        let points = |thousandths: u64| thousandths as f64 * size / 1000.0;
        Line { width: points(width), max_width: points(max_width), text }
    }

    /// Returns the longest prefix of `text` that fits, with an ellipsis if truncated.
    pub fn truncated(text: &str, size: f64, max_width: f64) -> Line {
        let prefix = bounded_prefix(text);
        let whole = Line::new(prefix, size);
        if whole.max_width <= max_width && prefix.len() == text.len() {
            return whole;
        }
        let mut used = Line::new("…", size).max_width;
        let mut kept = 0;
        for (at, cluster) in whole.text.grapheme_indices(true) {
            used += grapheme_width(cluster).1 as f64 * size / 1000.0;
            if used > max_width {
                break;
            }
            kept = at + cluster.len();
        }
        Line::new(&format!("{}…", whole.text[..kept].trim_end()), size)
    }

    /// Whether the base direction is right to left, by the first strong character (UAX #9, rules P2
    /// and P3).
    pub(crate) fn is_right_to_left(&self) -> bool {
        self.text.chars().find_map(direction) == Some(TextDirection::RightToLeft)
    }

    /// Whether any part is right to left.
    pub(crate) fn has_right_to_left(&self) -> bool {
        has_right_to_left(&self.text)
    }
}

/// Whether `text` has a right-to-left character.
pub(crate) fn has_right_to_left(text: &str) -> bool {
    text.chars().any(|character| direction(character) == Some(TextDirection::RightToLeft))
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum TextDirection {
    LeftToRight,
    RightToLeft,
}

/// Returns a character's strong direction; digits and marks have none. Right to left is decided by
/// Unicode block: Hebrew to Arabic Extended, their presentation forms, and the right-to-left part
/// of the first supplementary plane.
fn direction(character: char) -> Option<TextDirection> {
    match character {
        '\u{590}'..='\u{8ff}'
        | '\u{fb1d}'..='\u{fdff}'
        | '\u{fe70}'..='\u{fefc}'
        | '\u{10800}'..='\u{10fff}'
        | '\u{1e800}'..='\u{1efff}' => {
            // Arabic digits and punctuation take the direction of their context.
            character.is_alphabetic().then_some(TextDirection::RightToLeft)
        }
        _ => character.is_alphabetic().then_some(TextDirection::LeftToRight),
    }
}

/// Wraps `text` into at most `max_lines` lines of width `max_width`, truncating the last if needed.
pub fn wrap(text: &str, size: f64, max_width: f64, max_lines: usize) -> Vec<Line> {
    wrap_at(text, size, max_width, max_lines, &next_break)
}

/// Breaks code at spaces only, so that a name stays whole however long it is.
pub fn wrap_at_spaces(code: &str, size: f64, max_width: f64) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in code.split_whitespace() {
        let fits =
            |line: &&mut String| Line::new(&format!("{line} {word}"), size).max_width <= max_width;
        match lines.last_mut().filter(fits) {
            Some(line) => *line += &format!(" {word}"),
            None => lines.push(word.to_owned()),
        }
    }
    lines
}

/// Like [`wrap`], but breaks a name at `_` only if it is longer than a line.
pub fn wrap_between_names(text: &str, size: f64, max_width: f64, max_lines: usize) -> Vec<Line> {
    let after_name = |text: &str| {
        let mut end = next_break(text);
        while end < text.len() && text[..end].ends_with('_') {
            end += next_break(&text[end..]);
        }
        let fits = Line::new(text[..end].trim_end(), size).max_width <= max_width;
        if fits { end } else { next_break(text) }
    };
    wrap_at(text, size, max_width, max_lines, &after_name)
}

/// Wraps with `next_break`, which returns the length in bytes up to the first break of a text.
fn wrap_at(
    text: &str,
    size: f64,
    max_width: f64,
    max_lines: usize,
    next_break: &dyn Fn(&str) -> usize,
) -> Vec<Line> {
    let mut lines: Vec<Line> = Vec::new();
    let mut current = String::new();
    let clean = printable(bounded_prefix(text));
    let mut rest = clean.as_str();
    while !rest.is_empty() {
        let (word, after) = rest.split_at(next_break(rest));
        let longer = format!("{current}{word}");
        let fits = Line::new(longer.trim_end(), size).max_width <= max_width;
        if !fits && !current.is_empty() {
            if lines.len() + 1 == max_lines {
                break;
            }
            lines.push(Line::new(current.trim(), size));
            current.clear();
            continue;
        }
        current = longer;
        rest = after;
        if !fits {
            // No break opportunity: cut at the width limit.
            break;
        }
    }
    let last = format!("{current}{rest}");
    let cut = bounded_prefix(text).len() < text.len();
    let last = if cut { format!("{last}…") } else { last };
    lines.push(Line::truncated(last.trim(), size, max_width));
    lines
}

/// Removes control characters, bidirectional overrides and characters that XML forbids.
pub fn printable(text: &str) -> String {
    text.chars()
        .filter(|character| {
            !matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{200e}'
                | '\u{200f}' | '\u{61c}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}')
        })
        .map(|character| if renders_as_space(character) { ' ' } else { character })
        .collect()
}

fn renders_as_space(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}' | '\u{2029}')
}

/// Limits the combining marks per character, so that they fit the line height.
fn limit_combining_marks(text: &str) -> String {
    let mut marks = 0;
    let keep = |character: &char| {
        let joins = matches!(*character, JOINER | AS_EMOJI | AS_TEXT | '\u{e0020}'..='\u{e007f}');
        let is_mark = !joins && character.width() == Some(0);
        marks = if is_mark { marks + 1 } else { 0 };
        marks <= MAX_COMBINING_MARKS
    };
    text.chars().filter(keep).collect()
}

/// Returns the prefix of `text` within the length limit, in whole grapheme clusters.
fn bounded_prefix(text: &str) -> &str {
    let prefix = text.char_indices().nth(MAX_CHARACTERS).map_or(text, |(at, _)| &text[..at]);
    prefix.grapheme_indices(true).nth(MAX_LENGTH).map_or(prefix, |(at, _)| &prefix[..at])
}

/// Returns the length in bytes of `text` up to the first line break opportunity.
///
/// Lines may break after spaces and word separators in names, and between ideographs, but never
/// inside a number, before closing or after opening punctuation.
fn next_break(text: &str) -> usize {
    let mut clusters = text.grapheme_indices(true).peekable();
    while let Some((at, cluster)) = clusters.next() {
        let end = at + cluster.len();
        let Some((_, next)) = clusters.peek() else { return end };
        let joins = matches!(cluster, " " | "_" | "." | "/" | "," | "-" | ":" | "(" | "|");
        let both_marks = cluster == *next;
        let is_wide = |cluster: &str| cluster.chars().next().and_then(UnicodeWidthChar::width);
        let between = is_wide(cluster) == Some(2)
            && !is_opening_punctuation(cluster)
            && !is_closing_punctuation(next);
        let before_wide = is_wide(next) == Some(2) && cluster == " ";
        let is_in_number = matches!(cluster, "." | "," | ":")
            && text[..at].ends_with(|before: char| before.is_ascii_digit())
            && next.starts_with(|after: char| after.is_ascii_digit());
        if (joins && !both_marks && !is_in_number) || between || before_wide {
            return end;
        }
    }
    text.len()
}

/// Whether this is full-width opening punctuation.
fn is_opening_punctuation(cluster: &str) -> bool {
    matches!(cluster, "（" | "「" | "『" | "【" | "《" | "〈" | "［" | "｛" | "〔" | "“" | "‘")
}

/// Whether this is closing punctuation.
fn is_closing_punctuation(cluster: &str) -> bool {
    matches!(
        cluster,
        "）" | "」"
            | "』"
            | "】"
            | "》"
            | "〉"
            | "］"
            | "｝"
            | "〕"
            | "”"
            | "’"
            | "，"
            | "。"
            | "、"
            | "；"
            | "："
            | "！"
            | "？"
            | "…"
            | "—"
            | "・"
            | ","
            | "."
            | ";"
            | ":"
            | "!"
            | "?"
            | ")"
    )
}

/// Returns the rendered and maximum width of a grapheme cluster, in thousandths of the font size.
fn grapheme_width(cluster: &str) -> (u64, u64) {
    let mut characters = cluster.chars();
    let (Some(first), None) = (characters.next(), characters.next()) else {
        return sequence_width(cluster);
    };
    let (rendered, widest) = char_width(first);
    (rendered.into(), widest.into())
}

/// The same for a cluster of several characters.
fn sequence_width(cluster: &str) -> (u64, u64) {
    let each = |character: char| char_width(character);
    let widest: u64 = cluster.chars().map(|character| u64::from(each(character).1)).sum();
    let is_flag = cluster.chars().all(|character| matches!(character, '\u{1f1e6}'..='\u{1f1ff}'));
    let is_toned = cluster.chars().any(|character| matches!(character, '\u{1f3fb}'..='\u{1f3ff}'));
    let is_emoji = is_flag || is_toned || cluster.contains(JOINER) && has_emoji_code_point(cluster);
    if is_emoji || cluster.contains(AS_EMOJI) {
        // A font that supports the sequence draws one glyph; others draw its parts side by side.
        return (EMOJI.0.into(), widest.max(EMOJI.1.into()));
    }
    (cluster.chars().map(|character| u64::from(each(character).0)).sum(), widest)
}

fn has_emoji_code_point(cluster: &str) -> bool {
    cluster.chars().any(|character| u32::from(character) >= 0x1f000)
}

/// Returns the rendered and maximum width of a character, in thousandths of the font size.
fn char_width(character: char) -> (u16, u16) {
    let code = u32::from(character);
    for (first, widths) in WIDTHS {
        if let Some(found) = code.checked_sub(*first).and_then(|at| widths.get(at as usize)) {
            // Zero means that no measured font has the glyph; use the estimate below.
            if found.1 > 0 {
                return *found;
            }
        }
    }
    match character.width() {
        Some(0) | None => (0, 0),
        // Emoji are wider than ideographs in the fonts that have them.
        Some(2) if code >= 0x1f000 => EMOJI,
        Some(2) => (1000, 1000),
        Some(_) => (650, 1000),
    }
}

#[cfg(test)]
mod tests;
