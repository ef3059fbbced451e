//! A position in the text of a chart. A copy serves for lookahead, and to report an error later.

use super::{MermaidError, MermaidErrorKind};

#[derive(Clone, Copy)]
pub(super) struct Cursor<'a> {
    text: &'a str,
    /// The unread suffix of `text`.
    pub(super) rest: &'a str,
    /// The 1-based line on which `rest` starts.
    pub(super) line: usize,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        Cursor { text, rest: text, line: 1 }
    }

    pub(super) fn peek(&self) -> Option<char> {
        self.rest.chars().next()
    }

    /// Consumes `length` bytes, or all that remain if that is not a character boundary.
    pub(super) fn take(&mut self, length: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at_checked(length).unwrap_or((self.rest, ""));
        self.line += taken.matches('\n').count();
        self.rest = rest;
        taken
    }

    pub(super) fn take_while(&mut self, accepts: impl Fn(char) -> bool) -> &'a str {
        self.take(self.rest.len() - self.rest.trim_start_matches(accepts).len())
    }

    /// Consumes the text up to and including `delimiter`, and returns it without the delimiter.
    pub(super) fn take_through(&mut self, delimiter: &str) -> Option<&'a str> {
        let taken = self.take(self.rest.find(delimiter)?);
        self.take(delimiter.len());
        Some(taken)
    }

    /// Consumes the rest of the line, without the line break.
    pub(super) fn take_line(&mut self) -> &'a str {
        self.take_while(|character| character != '\n')
    }

    /// Consumes `prefix` if it is next.
    pub(super) fn eat(&mut self, prefix: &str) -> bool {
        let is_next = self.rest.starts_with(prefix);
        if is_next {
            self.take(prefix.len());
        }
        is_next
    }

    /// Returns the text that was consumed since `start`.
    pub(super) fn since(&self, start: Cursor<'a>) -> &'a str {
        &start.rest[..start.rest.len() - self.rest.len()]
    }

    /// Skips whitespace within the line.
    pub(super) fn skip_spaces(&mut self) {
        self.take_while(|character| character.is_whitespace() && character != '\n');
    }

    /// Skips whitespace, line breaks, comments and directives.
    pub(super) fn skip_trivia(&mut self) {
        loop {
            self.take_while(char::is_whitespace);
            if !self.rest.starts_with("%%") {
                return;
            }

            // A directive may span lines. The search stops at the next `%%` to stay linear.
            let mut ahead = *self;
            let body = if ahead.eat("%%{") { ahead.take_through("%%") } else { None };
            if body.is_some_and(|body| body.ends_with('}')) {
                *self = ahead;
            } else {
                self.take_line();
            }
        }
    }

    pub(super) fn is_at_statement_end(&self) -> bool {
        matches!(self.peek(), None | Some('\n' | ';')) || self.rest.starts_with("%%")
    }

    /// Returns an error at this position.
    pub(super) fn error(&self, kind: MermaidErrorKind) -> MermaidError {
        let before = self.since(Cursor::new(self.text));
        let column = before.chars().rev().take_while(|character| *character != '\n').count() + 1;
        MermaidError { line: self.line, column, kind }
    }
}
