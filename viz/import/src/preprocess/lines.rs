//! Joins continuation lines and tracks which text is inside a string or comment.

use std::borrow::Cow;

/// The lexical state at the end of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LineState {
    Code,
    String,
    Comment,
    /// Within an HTML string, with the number of its open angle brackets.
    Html(usize),
}

/// A logical line, with backslash continuations joined.
#[derive(Clone, Debug)]
pub(super) struct PreprocessLine<'t> {
    /// Number of its first line in the file, from 1.
    pub(super) number: usize,
    /// Number of physical lines.
    pub(super) count: usize,
    /// Without line ends.
    pub(super) text: Cow<'t, str>,
    // Length before any following lines were appended.
    own_len: usize,
}

impl PreprocessLine<'_> {
    /// Appends the next line, to complete a macro's arguments.
    pub(super) fn join(&mut self, more: &PreprocessLine<'_>) {
        let text = self.text.to_mut();
        text.push(' ');
        text.push_str(more.text.trim_start());
        self.count += more.count;
    }

    /// Returns the line without the appended lines.
    pub(super) fn without_joined(mut self) -> Self {
        self.text = Cow::Owned(self.text[..self.own_len].to_owned());
        self.count = 1;
        self
    }
}

/// The lines of a file.
#[derive(Clone)]
pub(super) struct Lines<'t> {
    rest: &'t str,
    number: usize,
}

impl<'t> Lines<'t> {
    pub(super) fn new(text: &'t str) -> Lines<'t> {
        Lines { rest: text.strip_prefix('\u{feff}').unwrap_or(text), number: 1 }
    }

    pub(super) fn next(&mut self) -> Option<PreprocessLine<'t>> {
        if self.rest.is_empty() {
            return None;
        }
        let number = self.number;
        let mut text = Cow::Borrowed("");
        loop {
            let end = self.rest.find('\n').unwrap_or(self.rest.len());
            // A file that was converted to CRLF twice has two carriage returns.
            let line = self.rest[..end].trim_end_matches('\r');
            self.rest = self.rest.get(end + 1..).unwrap_or("");
            self.number += 1;
            let joined = line.strip_suffix('\\').filter(|_| !self.rest.is_empty());
            let part = joined.unwrap_or(line);
            match text.is_empty() {
                true => text = Cow::Borrowed(part),
                false => text.to_mut().push_str(part),
            }
            if joined.is_none() {
                let own_len = text.len();
                return Some(PreprocessLine { number, count: self.number - number, text, own_len });
            }
        }
    }

    /// Skips any unread lines up to and including line `number`.
    pub(super) fn skip_through(&mut self, number: usize) {
        while self.number <= number && self.next().is_some() {}
    }
}

/// Returns the lexical state after a line.
pub(super) fn state_after(text: &str, state: LineState) -> LineState {
    let mut state = state;
    spans(text, &mut state, |_, _| {});
    state
}

/// Calls `visit` with each span of the line and its lexical kind. Line comments count as comments.
///
/// An HTML string counts as code, because its macros are expanded, as cpp does. But it has no comments, and a quote
/// in it may have no partner.
pub(super) fn spans<'t>(
    text: &'t str,
    state: &mut LineState,
    mut visit: impl FnMut(&'t str, LineState),
) {
    let bytes = text.as_bytes();
    let (mut start, mut at) = (0, 0);
    let mut has_hash = false;
    while at < bytes.len() {
        match (*state, &bytes[at..]) {
            (LineState::Code, [b'"', ..]) => {
                visit(&text[start..at], LineState::Code);
                (start, *state) = (at, LineState::String);
                at += 1;
            }
            (LineState::Code, [b'/', b'/', ..]) => {
                visit(&text[start..at], LineState::Code);
                visit(&text[at..], LineState::Comment);
                return;
            }
            (LineState::Code, [b'/', b'*', ..]) => {
                visit(&text[start..at], LineState::Code);
                (start, *state) = (at, LineState::Comment);
                at += 2;
            }
            (LineState::Code, [b'#', ..]) => {
                has_hash = true;
                at += 1;
            }
            (LineState::Code, [b'<', ..]) => {
                *state = LineState::Html(1);
                at += 1;
            }
            (LineState::Html(depth), [b'<', ..]) => {
                *state = LineState::Html(depth + 1);
                at += 1;
            }
            (LineState::Html(depth), [b'>', ..]) => {
                *state = if depth == 1 { LineState::Code } else { LineState::Html(depth - 1) };
                at += 1;
            }
            (LineState::Html(_), [b'"', ..]) => {
                let Some(length) = quoted_length_in_html(&text[at..]) else {
                    at += 1;
                    continue;
                };
                visit(&text[start..at], LineState::Code);
                visit(&text[at..at + length], LineState::String);
                at += length;
                start = at;
            }
            (LineState::String, [b'\\', _, ..]) => at += 2,
            (LineState::String, [b'"', ..]) => {
                at += 1;
                visit(&text[start..at], LineState::String);
                (start, *state) = (at, LineState::Code);
            }
            (LineState::Comment, [b'*', b'/', ..]) => {
                at += 2;
                visit(&text[start..at], LineState::Comment);
                (start, *state) = (at, LineState::Code);
            }
            _ => at += 1,
        }
    }
    if start < text.len() {
        let is_html = matches!(state, LineState::Html(_));
        visit(&text[start..], if is_html { LineState::Code } else { *state });
    }

    // DOT skips the rest of a line after `#`, so nothing that opens there goes on.
    if has_hash {
        *state = LineState::Code;
    }
}

/// Returns the length of the quoted value at the start of `text`, with both quotes, if it ends within its tag.
fn quoted_length_in_html(text: &str) -> Option<usize> {
    let end = 1 + text[1..].find(['"', '<', '>'])?;
    text[end..].starts_with('"').then_some(end + 1)
}
