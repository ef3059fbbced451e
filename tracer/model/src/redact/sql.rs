//! Replaces the literals of SQL statements by `?`, as OpenTelemetry's query sanitization does.
//!
//! This is a lexer, not a parser, so it works on any dialect and on truncated statements. Double quotes
//! delimit identifiers in standard SQL and strings in MySQL; they count as a string after a comparison,
//! `LIKE`, `IN` or `VALUES`.

use std::sync::LazyLock;

use aho_corasick::AhoCorasick;

/// Keywords that start a statement, each with one that must follow it, so that prose is left alone.
const STATEMENTS: [(&str, &str); 6] = [
    ("select", "from"),
    ("insert", "into"),
    ("replace", "into"),
    ("merge", "into"),
    ("update", "set"),
    ("delete", "from"),
];

static KEYWORDS: LazyLock<AhoCorasick> = LazyLock::new(|| {
    let keywords = STATEMENTS.iter().flat_map(|(first, second)| [first, second]);
    let searcher = AhoCorasick::builder().ascii_case_insensitive(true).build(keywords);
    searcher.expect("a few short patterns are within every size limit")
});

/// Masks `text` from its first SQL statement on. Returns `None` if it has no statement.
pub(super) fn mask_embedded(text: &str) -> Option<String> {
    let is_boundary = |byte: Option<&u8>| !byte.is_some_and(|byte| is_word_byte(*byte));
    let mut starts = [None; STATEMENTS.len()];
    for keyword in KEYWORDS.find_iter(text) {
        let (before, after) =
            (&text.as_bytes()[..keyword.start()], &text.as_bytes()[keyword.end()..]);
        if !is_boundary(before.last()) || !is_boundary(after.first()) {
            continue;
        }
        let word = &text[keyword.range()];
        for (start, (first, second)) in starts.iter_mut().zip(STATEMENTS) {
            if word.eq_ignore_ascii_case(first) {
                start.get_or_insert(keyword.start());
            } else if let Some(start) = start.filter(|_| word.eq_ignore_ascii_case(second)) {
                return Some(format!("{}{}", &text[..start], mask(&text[start..])));
            }
        }
    }
    None
}

/// Replaces every string and number literal in `sql` by `?`.
pub(super) fn mask(sql: &str) -> String {
    let mut masked = String::with_capacity(sql.len());
    let mut rest = sql;
    let mut expects_value = false;
    // In a statement that was joined into one line, the end of a line comment is unknown.
    let has_lines = sql.contains('\n');
    while let Some(first) = rest.chars().next() {
        let word_bytes = || rest.bytes().position(|byte| !is_word_byte(byte)).unwrap_or(rest.len());
        let (length, is_literal) = match first {
            '\'' => (quoted_bytes(rest), true),
            '"' => {
                let length = quoted_bytes(rest);
                (length, expects_value && !rest[length..].starts_with('.'))
            }
            '`' => (quoted_bytes(rest), false),
            '$' => dollar_quoted_bytes(rest).map_or((word_bytes(), false), |length| (length, true)),
            '0'..='9' => (number_bytes(rest), true),
            // An apostrophe in a comment starts no string.
            '/' if rest.starts_with("/*") => {
                (rest.find("*/").map_or(rest.len(), |at| at + 2), false)
            }
            '-' if rest.starts_with("-- ") && has_lines => {
                (rest.find('\n').unwrap_or(rest.len()), false)
            }
            _ => (word_bytes().max(first.len_utf8()), false),
        };
        let (token, later) = rest.split_at(length);
        masked += if is_literal { "?" } else { token };
        if !is_literal && !first.is_whitespace() && !matches!(first, '(' | ')' | ',') {
            let keywords = ["=", "<", ">", "like", "in", "values", "value", "between"];
            expects_value = keywords.iter().any(|keyword| token.eq_ignore_ascii_case(keyword));
        }
        rest = later;
    }
    masked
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
