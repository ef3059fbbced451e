//! Replaces the literals and comments of SQL statements by `?`, as OpenTelemetry's query sanitization does.
//!
//! This is a lexer, not a parser, so it works on any dialect and on truncated statements. Double quotes
//! delimit identifiers in standard SQL and strings in MySQL; they count as a string after a comparison,
//! `LIKE`, `IN` or `VALUES`.

use std::ops::Range;

/// Keywords that start a statement, each with one that must follow it, so that prose is left alone.
const STATEMENTS: [(&str, &str); 6] = [
    ("select", "from"),
    ("insert", "into"),
    ("replace", "into"),
    ("merge", "into"),
    ("update", "set"),
    ("delete", "from"),
];

/// Masks `text` from its first SQL statement on. Returns `None` if it has no statement.
pub(super) fn mask_embedded(text: &str) -> Option<String> {
    let mut starts = [None; STATEMENTS.len()];
    for (at, word) in words(text) {
        for (start, (first, second)) in starts.iter_mut().zip(STATEMENTS) {
            if word.eq_ignore_ascii_case(first) {
                start.get_or_insert(at);
            } else if let Some(start) = start.filter(|_| word.eq_ignore_ascii_case(second)) {
                // A comment may precede the statement.
                let comment = ["/*", "-- "].iter().filter_map(|it| text[..start].find(it)).min();
                let start = comment.unwrap_or(start);
                return Some(format!("{}{}", &text[..start], mask(&text[start..])));
            }
        }
    }
    None
}

/// Replaces every string and number literal in `sql`, and the text of every comment, by `?`.
pub(super) fn mask(sql: &str) -> String {
    let mut masked = String::with_capacity(sql.len());
    let (mut copied, mut expects_value) = (0, false);
    let mut tokens = Tokens::new(sql, 0);
    while let Some(token) = tokens.next() {
        if let Some((length, replacement)) = masked_comment(&sql[token.start..]) {
            masked += &sql[copied..token.start];
            masked += &replacement;
            copied = token.start + length;
            tokens = Tokens::new(sql, copied);
            continue;
        }

        let end = token.start + token.text.len();
        let is_literal = match token.text.as_bytes()[0] {
            b'\'' | b'0'..=b'9' => true,
            b'"' => expects_value && !sql[end..].starts_with('.'),
            b'$' => dollar_quoted_bytes(token.text).is_some(),
            _ => false,
        };

        if is_literal {
            masked += &sql[copied..token.start];
            masked.push('?');
            copied = end;
        } else if !matches!(token.text, "(" | ")" | ",") {
            let keywords = ["=", "<", ">", "like", "in", "values", "value", "between"];
            expects_value = keywords.iter().any(|keyword| token.text.eq_ignore_ascii_case(keyword));
        }
    }
    masked + &sql[copied..]
}

/// Returns the length and the replacement of the comment that starts `text`, if one does.
fn masked_comment(text: &str) -> Option<(usize, String)> {
    // `#temp` and `#>` are no comments in the dialects that have them.
    if let Some(mark) = ["--", "# "].iter().find(|mark| text.starts_with(**mark)) {
        let length = text.find(['\r', '\n']).unwrap_or(text.len());
        return Some((length, format!("{} ?", mark.trim_end())));
    }

    let inside = text.strip_prefix("/*")?;
    let content = inside.split("*/").next()?;
    let length = text.len().min(content.len() + "/**/".len());

    // An optimizer hint explains the plan, so it loses only its literals.
    match content.strip_prefix('+') {
        Some(hint) if !hint.contains("/*") => Some((length, format!("/*+{}*/", mask(hint)))),
        _ => Some((length, "/* ? */".to_owned())),
    }
}

/// Returns the words of any text, each with its index.
pub(super) fn words(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let words = text.split(|character| u8::try_from(character).is_ok_and(|it| !is_word_byte(it)));
    let words = words.filter(|word| !word.is_empty());
    words.map(|word| (word.as_ptr().addr() - text.as_ptr().addr(), word))
}

/// A word, a literal, a comment or a punctuation mark.
pub(super) struct Token<'a> {
    pub(super) start: usize,
    pub(super) text: &'a str,
}

impl Token<'_> {
    /// Returns the bytes between its quotes, if it is a string.
    pub(super) fn string_content(&self) -> Option<Range<usize>> {
        let quote = self.text.chars().next().filter(|first| ['\'', '"'].contains(first))?;
        let inner = &self.text[1..];

        // A truncated statement ends with the JSON string that holds it.
        let content = inner.strip_suffix(quote).or_else(|| inner.split('"').next())?;
        Some(self.start + 1..self.start + 1 + content.len())
    }
}

/// The lexer. It skips white space.
pub(super) struct Tokens<'a> {
    sql: &'a str,
    position: usize,
}

impl<'a> Tokens<'a> {
    /// Reads `sql` from the byte `position` on.
    pub(super) fn new(sql: &'a str, position: usize) -> Self {
        Tokens { sql, position }
    }

    /// Returns the index after the last token that was read.
    pub(super) fn position(&self) -> usize {
        self.position
    }

    pub(super) fn rest(&self) -> &'a str {
        &self.sql[self.position..]
    }
}

impl<'a> Iterator for Tokens<'a> {
    type Item = Token<'a>;

    fn next(&mut self) -> Option<Token<'a>> {
        let rest = self.rest().trim_start();
        let first = rest.chars().next()?;

        let word_bytes = || rest.bytes().position(|byte| !is_word_byte(byte)).unwrap_or(rest.len());
        let length = match first {
            '\'' | '"' | '`' => quoted_bytes(rest),
            '$' => dollar_quoted_bytes(rest).unwrap_or_else(word_bytes),
            '0'..='9' => number_bytes(rest),
            // An apostrophe in a comment starts no string.
            '/' if rest.starts_with("/*") => rest.find("*/").map_or(rest.len(), |at| at + 2),
            '-' if rest.starts_with("-- ") => line_comment_bytes(rest).unwrap_or(1),
            _ => word_bytes().max(first.len_utf8()),
        };

        let start = self.sql.len() - rest.len();
        self.position = start + length;
        Some(Token { start, text: &rest[..length] })
    }
}

/// Returns the length of the line comment that starts `text`. In a statement that was joined into one line,
/// its end is unknown.
fn line_comment_bytes(text: &str) -> Option<usize> {
    /// Keeps the time linear. A longer comment is read as code.
    const MAX_BYTES: usize = 1_024;

    text.bytes().take(MAX_BYTES).position(|byte| byte == b'\n')
}

fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$') || !byte.is_ascii()
}

/// Returns the length of the quoted token that starts `text`. A doubled or escaped quote continues it.
fn quoted_bytes(text: &str) -> usize {
    let bytes = text.as_bytes();
    let mut end = 1;
    loop {
        match &bytes[end..] {
            [b'\\', _, ..] => end += 2,
            [one, other, ..] if *one == bytes[0] && other == one => end += 2,
            [byte, ..] if *byte == bytes[0] => return end + 1,
            [_, ..] => end += 1,
            [] => return end,
        }
    }
}

/// Returns the length of the PostgreSQL `$tag$...$tag$` string that starts `text`, if one does.
fn dollar_quoted_bytes(text: &str) -> Option<usize> {
    let tag_bytes = text[1..].bytes().take_while(|byte| byte.is_ascii_alphabetic()).count();
    let tag = text.get(..tag_bytes + 2).filter(|tag| tag.ends_with('$'))?;
    Some(text[tag.len()..].find(tag).map_or(text.len(), |at| at + 2 * tag.len()))
}

/// Returns the length of the decimal or hexadecimal number that starts `text`.
fn number_bytes(text: &str) -> usize {
    text.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || *byte == b'.').count()
}
