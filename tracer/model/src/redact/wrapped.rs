//! Finds the extent of quoted and wrapped values, as in JSON and in Rust's `Debug` output:
//! `"x"`, `b"x"`, `Some("x")`, `Secret { inner: "x" }`, `["x", "y"]`.
//!
//! A value that does not end, because it was truncated, extends to the end of the text.

use std::ops::Range;

use super::names::MAX_NAME_BYTES;
use super::prose;

/// Returns the content of the quoted string at `start`, and the index after its closing quote.
///
/// A string inside other strings has escaped quotes. With `n` backslashes before the opening quote,
/// each of its own backslashes has become `2n + 2`, so a quote closes it if the number of backslashes
/// before it is `n` modulo `2n + 2`.
pub(super) fn string(text: &str, start: usize) -> Option<(Range<usize>, usize)> {
    let bytes = text.as_bytes();
    let escapes = bytes.get(start..)?.iter().take_while(|byte| **byte == b'\\').count();
    let open = start + escapes;
    let quote = *bytes.get(open).filter(|byte| b"\"'".contains(byte))?;
    let mut backslashes = 0;
    for (at, &byte) in bytes.iter().enumerate().skip(open + 1) {
        let is_closing = backslashes % (2 * escapes + 2) == escapes;
        if byte == quote && is_closing {
            return Some((open + 1..at - escapes, at + 1));
        }
        backslashes = if byte == b'\\' { backslashes + 1 } else { 0 };
    }
    Some((open + 1..text.len(), text.len()))
}

/// Whether a quoted string begins at `start`.
pub(super) fn is_string(text: &str, start: usize) -> bool {
    text[start..].trim_start_matches('\\').starts_with(['"', '\''])
}

/// Returns the end of the wrapped value at `start`: a prefixed string, or balanced brackets after an
/// optional type name.
pub(super) fn end(text: &str, start: usize) -> Option<usize> {
    let bytes = text.as_bytes();
    let is_in_path = |byte: &&u8| byte.is_ascii_alphanumeric() || b"_:<>&".contains(byte);
    let open = start + bytes[start..].iter().take(MAX_NAME_BYTES).take_while(is_in_path).count();
    let name = &text[start..open];
    let is_type = name.rsplit(':').next().is_some_and(|last| last.starts_with(char::is_uppercase));
    match &bytes[open..] {
        [b'"' | b'\'' | b'\\', ..] if matches!(name, "b" | "c" | "r" | "u") => {
            Some(string(text, open)?.1)
        }
        [b'{', rest @ ..] if name.is_empty() && is_template_variable(rest) => None,
        [b'(' | b'[' | b'{', ..] => Some(balanced(text, open)),
        [b' ', b'{' | b'[', ..] if is_type => Some(balanced(text, open + 1)),
        _ => None,
    }
}

/// Whether the text after a `{` is that of `{token}` or `{{ .Token }}`.
fn is_template_variable(rest: &[u8]) -> bool {
    let is_in_name = |byte: &&u8| byte.is_ascii_alphanumeric() || b"_-.{ $".contains(byte);
    let (name, after) =
        rest.split_at(rest.iter().take(MAX_NAME_BYTES).take_while(is_in_name).count());

    // ODBC puts a value in braces.
    let is_value = str::from_utf8(name).is_ok_and(prose::looks_like_password);
    !is_value && after.first().is_none_or(|byte| *byte == b'}')
}

/// Returns the index after the bracket that closes the one at `open`.
fn balanced(text: &str, open: usize) -> usize {
    let (bytes, mut at, mut depth) = (text.as_bytes(), open, 0_usize);
    while let Some(&byte) = bytes.get(at) {
        match byte {
            b'(' | b'[' | b'{' => depth += 1,
            b')' | b']' | b'}' if depth <= 1 => return at + 1,
            b')' | b']' | b'}' => depth -= 1,
            b'"' | b'\'' | b'\\' => {
                let backslashes = bytes[at..].iter().take_while(|byte| **byte == b'\\').count();
                at = string(text, at).map_or(at + backslashes, |(_, after)| after);
                continue;
            }
            _ => {}
        }
        at += 1;
    }
    text.len()
}
