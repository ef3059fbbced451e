//! Wraps text by the width that SVG pins it to. No room is left for a wider font, and nothing is cut.

use unicode_segmentation::UnicodeSegmentation as _;
use unicode_width::UnicodeWidthStr as _;

use super::{Line, bounded_prefix, next_break, printable};

/// The width of a character of a monospaced font, as a part of its size.
const CODE_ADVANCE: f64 = 0.6;
/// What the sum of the widths of a line may be off by, in points.
const TOLERANCE: f64 = 0.01;

/// Returns the width of a text, in points.
type Measure<'a> = &'a dyn Fn(&str) -> f64;

/// The places at which a line may break, the best first. Each returns the bytes up to the first such place.
const BREAKS: [fn(&str) -> usize; 5] =
    [after_space, after_name, next_break, before_capital, after_grapheme];

/// Breaks a text into lines of at most `width` points. A name breaks only if it is longer than a line.
pub(crate) fn wrap_pinned(text: &str, size: f64, width: f64) -> Vec<Line> {
    let lines = wrap(text, width, &|text| Line::new(text, size).width);
    lines.iter().map(|line| Line::new(line, size)).collect()
}

/// The same for code in a monospaced font. Its own line breaks stay.
pub(crate) fn code_lines(code: &str, size: f64, width: f64) -> Vec<Line> {
    let measure = |text: &str| text.width() as f64 * size * CODE_ADVANCE;

    let lines = code.lines().flat_map(|line| wrap(line, width, &measure));
    let lines = lines.map(|text| {
        let width = measure(&text);
        Line { width, max_width: width, ..Line::new(&text, size) }
    });
    lines.collect()
}

/// Returns the width of the longest part of a text between two separators, in points.
pub(crate) fn longest_piece(text: &str, size: f64) -> f64 {
    let pieces = pieces(bounded_prefix(text), next_break);
    pieces.map(|piece| Line::new(piece.trim_end(), size).width).fold(0.0, f64::max)
}

fn wrap(text: &str, width: f64, measure: Measure<'_>) -> Vec<String> {
    let mut clean = printable(bounded_prefix(text));
    if bounded_prefix(text).len() < text.len() {
        clean.push('…');
    }

    let mut lines = Vec::new();
    add_pieces(&mut lines, clean.trim(), &BREAKS, (width + TOLERANCE, measure));
    lines.iter().map(|line| line.trim_end().to_owned()).collect()
}

/// Appends a text to some lines. A piece that no line has room for is broken at worse places.
fn add_pieces(
    lines: &mut Vec<String>,
    text: &str,
    breaks: &[fn(&str) -> usize],
    (width, measure): (f64, Measure<'_>),
) {
    let fits = |text: &str| measure(text.trim_end()) <= width;

    for piece in pieces(text, breaks[0]) {
        if let Some(last) = lines.last_mut().filter(|last| fits(&format!("{last}{piece}"))) {
            *last += piece;
        } else if fits(piece) || breaks.len() == 1 {
            lines.push(piece.to_owned());
        } else {
            add_pieces(lines, piece, &breaks[1..], (width, measure));
        }
    }
}

fn pieces(mut text: &str, first_break: fn(&str) -> usize) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let (piece, rest) = text.split_at(first_break(text));
        text = rest;
        (!piece.is_empty()).then_some(piece)
    })
}

fn after_space(text: &str) -> usize {
    let word = text.find(' ').unwrap_or(text.len());
    text.len() - text[word..].trim_start_matches(' ').len()
}

/// A name goes on after `_`, and a call after `(`. A line does not begin with a space or a closing bracket.
fn after_name(text: &str) -> usize {
    let mut end = next_break(text);
    while end < text.len()
        && (text[..end].ends_with(['_', '(']) || text[end..].starts_with([' ', ')']))
    {
        end += next_break(&text[end..]);
    }
    end
}

fn before_capital(text: &str) -> usize {
    let mut pairs = text.char_indices().skip(1).zip(text.chars());
    let found = pairs.find(|((_, next), before)| next.is_uppercase() && before.is_lowercase());
    found.map_or(text.len(), |((at, _), _)| at)
}

fn after_grapheme(text: &str) -> usize {
    text.graphemes(true).next().map_or(0, str::len)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(text: &str, width: f64) -> Vec<String> {
        wrap(text, width, &|text| text.chars().count() as f64)
    }

    #[test]
    fn a_line_breaks_at_the_best_place_that_fits() {
        assert_eq!(lines("Peer::read_index", 12.0), ["Peer::", "read_index"]);
        assert_eq!(lines("ready_to_handle_read", 12.0), ["ready_to_", "handle_read"]);
        assert_eq!(lines("CreateTaskQueue", 12.0), ["CreateTask", "Queue"]);
        assert_eq!(lines("0123456789abcdef", 12.0), ["0123456789ab", "cdef"]);
        assert_eq!(lines("if a, then b()", 11.0), ["if a, then", "b()"]);
        assert_eq!(lines("build (build.py:9)", 14.0), ["build", "(build.py:9)"]);
        assert_eq!(lines("ab", 0.0), ["a", "b"]);
        assert!(lines(" ", 12.0).is_empty());
    }
}
