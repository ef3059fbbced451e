//! Fits text into a number of terminal columns.

use unicode_width::{UnicodeWidthChar as _, UnicodeWidthStr as _};

/// Cuts the middle out of a text, so that it fits `width` columns. It keeps a short first word, which is
/// a service or a method, and the end, where qualified names differ.
pub(crate) fn truncate(text: &str, width: usize) -> String {
    if text.width() <= width {
        return text.to_owned();
    }

    let first_word = text.split_inclusive(' ').next().unwrap_or(text);
    let head_width = if first_word.width() <= width / 2 { first_word.width() } else { width / 3 };
    let head = leading(text.chars(), head_width);
    let tail = leading(text.chars().rev(), width.saturating_sub(head_width + 1));
    head.into_iter().chain(['…']).chain(tail.into_iter().rev()).collect()
}

/// Returns the first characters that fit `width` columns.
fn leading(characters: impl Iterator<Item = char>, width: usize) -> Vec<char> {
    let mut used = 0;
    let fits = |character: &char| {
        used += character.width().unwrap_or(1);
        used <= width
    };
    characters.take_while(fits).collect()
}
