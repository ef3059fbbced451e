//! Makes text from an input safe to print: no escape sequences, no forged lines, bounded length.

use std::borrow::Cow;
use std::fmt::Write as _;

/// The longest line that is printed whole, in characters. The longest advice has about 420.
const MAX_LINE_CHARS: usize = 1_000;
/// Characters kept at each end of a longer line. The figures of a finding usually follow the name.
const KEPT_CHARS: usize = 200;
/// The most lines of one error message, which may quote its input.
const MAX_ERROR_LINES: usize = 50;

/// Whether a terminal would act on a character instead of showing it: C0 and C1 controls except tab,
/// line separators, and the bidirectional overrides of CVE-2021-42574.
fn is_unsafe(character: char) -> bool {
    character.is_control() && character != '\t'
        || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Returns `text` as one line of bounded length, with unsafe characters written as `\n` or `\u{1b}`.
pub fn line(text: &str) -> String {
    escape(&truncate(text), is_unsafe)
}

/// Returns a whole document with its line breaks kept and other unsafe characters escaped.
pub fn document(text: &str) -> String {
    escape(text, |character| is_unsafe(character) && character != '\n')
}

fn escape(text: &str, is_escaped: impl Fn(char) -> bool) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match is_escaped(character) {
            true => escaped.extend(character.escape_default()),
            false => escaped.push(character),
        }
    }
    escaped
}

/// Returns an error message with every line made safe and all but the first indented.
pub fn error_message(text: &str) -> String {
    let mut lines = text.lines();
    let mut message = lines.next().map(line).unwrap_or_default();
    for next in lines.by_ref().take(MAX_ERROR_LINES) {
        message += "\n  ";
        message += &line(next);
    }
    if let omitted @ 1.. = lines.count() {
        let _ = write!(message, "\n  [{omitted} more lines]");
    }
    message
}

/// Escapes the unsafe characters that JSON allows unescaped. The parsed value stays the same.
pub fn json(document: &str) -> String {
    let mut escaped = String::with_capacity(document.len());
    for character in document.chars() {
        match is_unsafe(character) && character != '\n' {
            true => drop(write!(escaped, "\\u{:04x}", u32::from(character))),
            false => escaped.push(character),
        }
    }
    escaped
}

/// Omits the middle of a text that is longer than [`MAX_LINE_CHARS`].
fn truncate(text: &str) -> Cow<'_, str> {
    let count = text.chars().count();
    if count <= MAX_LINE_CHARS {
        return Cow::Borrowed(text);
    }
    let head: String = text.chars().take(KEPT_CHARS).collect();
    let tail: String = text.chars().skip(count - KEPT_CHARS).collect();
    Cow::Owned(format!("{head}[... {} characters omitted ...]{tail}", count - 2 * KEPT_CHARS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped_and_other_text_stays() {
        assert_eq!(line("a\x1b[2J\r\n\u{9b}\u{202e}b"), r"a\u{1b}[2J\r\n\u{9b}\u{202e}b");
        assert_eq!(line("µs\t线 \"a\" \\"), "µs\t线 \"a\" \\");
    }

    #[test]
    fn a_document_keeps_its_lines() {
        assert_eq!(document("digraph {\n  \"a\x1b[2J\"\n}"), "digraph {\n  \"a\\u{1b}[2J\"\n}");
    }

    #[test]
    fn a_long_line_keeps_both_ends() {
        let shown = line(&format!("GET {} took 5 ms", "线".repeat(1_000_000)));
        assert!(shown.starts_with("GET 线") && shown.ends_with("线 took 5 ms"));
        assert!(shown.chars().count() < MAX_LINE_CHARS && shown.contains("999614 characters"));
    }

    #[test]
    fn an_error_cannot_forge_a_message_of_its_own() {
        assert_eq!(error_message("bad name: a\nraftlens: ok"), "bad name: a\n  raftlens: ok");
        assert_eq!(error_message(&"a\n".repeat(1_000)).lines().count(), MAX_ERROR_LINES + 2);
    }

    #[test]
    fn escaped_json_has_the_same_value() {
        let value = serde_json::json!({"name": "\x1b\x7f\u{9b}\u{202e}\né"});
        let escaped = json(&format!("{value:#}"));
        assert!(!escaped.chars().any(|character| is_unsafe(character) && character != '\n'));
        assert_eq!(serde_json::from_str::<serde_json::Value>(&escaped).unwrap(), value);
    }
}
