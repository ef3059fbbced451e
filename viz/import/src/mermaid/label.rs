//! Reads the markup of a label, and reduces it to the plain text that Mermaid shows.

use super::cursor::Cursor;
use super::{MermaidError, MermaidErrorKind};
use crate::from_dot::label::entities;

/// A label as written, without its quotes.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct LabelMarkup {
    pub(super) text: String,
    pub(super) is_markdown: bool,
}

impl LabelMarkup {
    /// Reads a quoted string or a Markdown string, if one is next.
    pub(super) fn read_quoted(cursor: &mut Cursor<'_>) -> Result<LabelMarkup, MermaidError> {
        cursor.take_while(char::is_whitespace);
        let start = *cursor;
        if !cursor.eat("\"") {
            return Ok(LabelMarkup::default());
        }

        let Some(text) = cursor.take_through("\"") else {
            return Err(start.error(MermaidErrorKind::UnclosedQuote));
        };
        Ok(LabelMarkup::from_string(text))
    }

    /// Interprets the content of a string, which is Markdown if backticks enclose it.
    pub(super) fn from_string(text: &str) -> LabelMarkup {
        let markdown = text.strip_prefix('`').and_then(|text| text.strip_suffix('`'));
        LabelMarkup { text: markdown.unwrap_or(text).to_owned(), is_markdown: markdown.is_some() }
    }

    /// Reads a label and its closing bracket; `start` is the position of the opening bracket.
    /// Returns the label and the one of `closers` that ended it.
    pub(super) fn read_enclosed<'a>(
        cursor: &mut Cursor<'a>,
        start: Cursor<'a>,
        closers: &[&'static str],
    ) -> Result<(LabelMarkup, &'static str), MermaidError> {
        let mut markup = LabelMarkup::read_quoted(cursor)?;
        loop {
            if let Some(closer) = closers.iter().find(|closer| cursor.eat(closer)) {
                return Ok((markup, closer));
            }

            // Unquoted text may span lines, so only the next bracket reveals an unclosed one.
            let Some(character) = cursor.peek().filter(|next| !"[](){}\"".contains(*next)) else {
                let closer = closers.first().copied().unwrap_or_default();
                return Err(start.error(MermaidErrorKind::UnclosedBracket(closer)));
            };
            markup.text.push_str(cursor.take(character.len_utf8()));
        }
    }

    /// Returns the markup on one line, with `<br>` for each line break.
    pub(super) fn single_line(&self) -> String {
        let lines = self.text.lines().map(str::trim).filter(|line| !line.is_empty());
        Vec::from_iter(lines).join("<br>")
    }

    /// Returns the non-empty lines of plain text.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut text = strip_tags(&self.single_line().replace("\\n", "<br>"));
        if self.is_markdown {
            text = strip_emphasis(&text);
        }

        // Entities are decoded last, because what they stand for is text and not markup.
        let mut lines = Vec::new();
        for line in strip_icons(&text).lines() {
            let decoded = entities(&html_entities(line));
            let words = Vec::from_iter(decoded.split_whitespace());
            if !words.is_empty() {
                lines.push(words.join(" "));
            }
        }
        lines
    }
}

/// Returns the offset of the first `<` that starts an HTML tag.
pub(super) fn tag_start(text: &str) -> Option<usize> {
    text.as_bytes().windows(2).position(|pair| {
        matches!(pair, [b'<', next] if next.is_ascii_alphabetic() || matches!(next, b'/' | b'!'))
    })
}

/// Removes HTML tags. Those that break the line become `\n`.
fn strip_tags(mut text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    while let Some(start) = tag_start(text)
        && let Some((tag, rest)) = text[start + 1..].split_once('>')
    {
        out.push_str(&text[..start]);
        text = rest;

        let name = Cursor::new(tag.trim_start_matches('/')).take_while(char::is_alphanumeric);
        let name = name.to_ascii_lowercase();
        if matches!(&*name, "br" | "hr" | "p" | "div" | "li" | "tr" | "h1" | "h2" | "h3" | "h4") {
            out.push('\n');
        }
    }
    out + text
}

/// Removes the markers of bold and italic text.
///
/// This simplifies the delimiter-run algorithm of CommonMark: a run of `*` or `_` after text closes
/// the latest open run of that character, and one before text opens. Unpaired runs stay.
fn strip_emphasis(text: &str) -> String {
    let mut pieces: Vec<&str> = Vec::new();
    let mut open_runs = [Vec::new(), Vec::new()];
    let mut cursor = Cursor::new(text);
    loop {
        let plain = cursor.take_while(|character| !matches!(character, '*' | '_'));
        pieces.push(plain);
        let Some(marker) = cursor.peek() else { return pieces.concat() };
        let run = cursor.take_while(|character| character == marker);

        let before = cursor.since(Cursor::new(text)).trim_end_matches(marker).chars().next_back();
        let (before, after) = (before.unwrap_or(' '), cursor.peek().unwrap_or(' '));
        let open = &mut open_runs[usize::from(marker == '_')];

        // An underscore within a word, as in `snake_case`, is text.
        let can_close = !before.is_whitespace() && (marker == '*' || !after.is_alphanumeric());
        let can_open = !after.is_whitespace() && (marker == '*' || !before.is_alphanumeric());
        if can_close && let Some(opener) = open.pop() {
            pieces[opener] = "";
            continue;
        }
        if can_open {
            open.push(pieces.len());
        }
        pieces.push(run);
    }
}

/// Removes Font Awesome icons, such as `fa:fa-car` and `fab:fa-github`.
fn strip_icons(mut text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    while let Some((before, after)) = text.split_once(":fa-") {
        let styles = ["fa", "fab", "fak", "fal", "far", "fas"];
        if let Some(kept) = styles.iter().find_map(|style| before.strip_suffix(style)) {
            out.push_str(kept);
            text = after.trim_start_matches(super::source::is_keyword_character);
        } else {
            out.extend([before, ":fa-"]);
            text = after;
        }
    }
    out + text
}

/// Rewrites Mermaid's entities (`#quot;`, `#35;`) as those of HTML (`&quot;`, `&#35;`).
fn html_entities(text: &str) -> String {
    let mut pieces = text.split('#');
    let mut out = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let name = Cursor::new(piece).take_while(|character| character.is_ascii_alphanumeric());
        let is_entity = !name.is_empty() && piece[name.len()..].starts_with(';');

        // A browser also accepts the number of a character without its semicolon.
        let digits = piece.len() - piece.trim_start_matches(|it: char| it.is_ascii_digit()).len();
        if out.ends_with('&') && digits > 0 && !piece[digits..].starts_with(';') {
            out.extend(["#", &piece[..digits], ";", &piece[digits..]]);
            continue;
        }

        if !is_entity || out.ends_with('&') {
            out.push('#');
        } else if name.bytes().all(|byte| byte.is_ascii_digit()) {
            out.push_str("&#");
        } else {
            out.push('&');
        }
        out.push_str(piece);
    }
    out
}
