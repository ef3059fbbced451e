//! Shortens text for display.

/// Returns the first `max_chars` characters of `text`, followed by `ellipsis` if it has more.
pub fn truncated(text: &str, max_chars: usize, ellipsis: &str) -> String {
    match text.char_indices().nth(max_chars) {
        Some((end, _)) => format!("{}{ellipsis}", &text[..end]),
        None => text.to_owned(),
    }
}
