//! String escaping for DOT.
//!
//! Graphviz decodes a quoted string in up to three steps: quotes, backslash escapes, then (in
//! labels) HTML entities. Record fields have additional metacharacters.

use crate::graph::text::printable;

/// Maximum length of a quoted string, in bytes. Graphviz's scanner refuses one over 16,384.
const MAX_BYTES: usize = 16_000;

/// Escapes and quotes an attribute value.
pub fn quoted(text: &str) -> String {
    in_quotes(escape_text(text))
}

/// Quotes a link. Graphviz copies it into its SVG as it is, so each ampersand must be an entity.
pub(super) fn quoted_url(link: &str) -> String {
    raw(&link.replace('&', "&amp;"))
}

/// Quotes escaped text, and cuts it to the length that Graphviz accepts.
fn in_quotes(mut escaped: String) -> String {
    if escaped.len() > MAX_BYTES {
        let end = (0..MAX_BYTES - "…".len()).rfind(|at| escaped.is_char_boundary(*at)).unwrap_or(0);

        // Half an escape would cancel the closing quote.
        escaped = format!("{}…", escaped[..end].trim_end_matches('\\'));
    }
    format!("\"{escaped}\"")
}

/// Quotes text that is already DOT-escaped, preserving its backslashes.
pub fn raw(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    let mut is_escaping = false;
    for character in text.chars() {
        if character == '"' {
            // A lone backslash before a quote would cancel the quote's escape.
            out.push_str(if is_escaping { "\\\\" } else { "\\" });
        }
        is_escaping = character == '\\' && !is_escaping;
        out.push(character);
    }
    out.push_str(if is_escaping { "\\\"" } else { "\"" });
    out
}

/// Writes an ID that was read from DOT, so that it is read as the same ID again.
pub fn id(text: &str) -> String {
    // An ID that no quoted string can hold was read from an HTML string, so it is written as one.
    if has_unquotable_backslash(text) && has_balanced_brackets(text) {
        return format!("<{text}>");
    }
    raw(text)
}

/// Whether a lone backslash is last, or before a quote or a line break. A quoted string would drop it.
fn has_unquotable_backslash(text: &str) -> bool {
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        if character == '\\' && matches!(characters.next(), None | Some('"' | '\n' | '\r')) {
            return true;
        }
    }
    false
}

/// Whether each `<` has its `>`, as in an HTML string.
fn has_balanced_brackets(text: &str) -> bool {
    let mut depth = 0usize;
    for character in text.chars() {
        match character {
            '<' => depth += 1,
            '>' if depth == 0 => return false,
            '>' => depth -= 1,
            _ => {}
        }
    }
    depth == 0
}

/// Lines for a label, with its quotes; Graphviz centres them.
pub(super) fn quoted_lines(lines: &[String]) -> String {
    let lines: Vec<String> = lines.iter().map(|line| escape_text(line)).collect();
    in_quotes(lines.join("\\n"))
}

/// Escapes one record field, without quotes.
pub fn record_field(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in escape_entities(&printable(text)).chars() {
        match character {
            '\\' => out.push_str("\\\\"),
            '"' => out.push_str("\\\""),
            '{' | '}' | '<' | '>' | '|' | ' ' => {
                out.push('\\');
                out.push(character);
            }
            _ => out.push(character),
        }
    }
    out
}

fn escape_text(text: &str) -> String {
    escape_entities(&printable(text)).replace('\\', "\\\\").replace('"', "\\\"")
}

/// Escapes text that looks like an HTML entity.
fn escape_entities(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for (at, character) in text.char_indices() {
        out.push(character);
        if character == '&' && is_entity(&text[at + 1..]) {
            out.push_str("amp;");
        }
    }
    out
}

/// Whether what follows an ampersand is a name or number up to a semicolon.
fn is_entity(after: &str) -> bool {
    match after.find(';') {
        Some(0) | None => false,
        Some(end) => after[..end].chars().all(|c| c.is_ascii_alphanumeric() || c == '#'),
    }
}
