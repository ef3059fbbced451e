//! DOT lexer, following the rules of the Graphviz scanner.
//!
//! Tokens borrow from the input unless they need unescaping or joining. Positions are byte offsets.

use std::borrow::Cow;

use super::error::DotErrorKind;

/// An error with its byte offset.
pub(super) type OffsetError = (usize, DotErrorKind);

/// One token.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Token<'a> {
    /// A name or number without quotes; may be a keyword.
    Word(&'a str),
    /// A quoted string, concatenated across `+`. Backslashes are kept, because labels have their
    /// own escape rules.
    Quoted(Cow<'a, str>),
    /// An HTML label without its outer angle brackets.
    Html(&'a str),
    /// `->` or `--`.
    EdgeOp(&'static str),
    /// One of `{}[]=;,:@`.
    Punct(u8),
    End,
}

pub(super) struct Lexer<'a> {
    text: &'a str,
    offset: usize,
}

impl<'a> Lexer<'a> {
    pub(super) fn new(text: &'a str) -> Lexer<'a> {
        let at = if text.starts_with('\u{feff}') { 3 } else { 0 };
        Lexer { text, offset: at }
    }

    /// Returns the next token and its byte offset.
    pub(super) fn next(&mut self) -> Result<(usize, Token<'a>), OffsetError> {
        self.skip_trivia()?;
        let start = self.offset;
        let bytes = self.text.as_bytes();
        let Some(first) = bytes.get(start).copied() else { return Ok((start, Token::End)) };
        let token = match first {
            b'{' | b'}' | b'[' | b']' | b'=' | b';' | b',' | b':' | b'@' => {
                self.offset += 1;
                Token::Punct(first)
            }
            b'"' | b'<' => self.concatenation()?,
            b'-' => match bytes.get(start + 1) {
                Some(b'>') => self.edge_op("->"),
                Some(b'-') => self.edge_op("--"),
                Some(b'0'..=b'9' | b'.') => self.word(start)?,
                _ => return Err((start, DotErrorKind::Character { character: '-' })),
            },
            _ => self.word(start)?,
        };
        Ok((start, token))
    }

    fn edge_op(&mut self, operator: &'static str) -> Token<'a> {
        self.offset += 2;
        Token::EdgeOp(operator)
    }

    /// Skips whitespace and comments.
    fn skip_trivia(&mut self) -> Result<(), OffsetError> {
        let bytes = self.text.as_bytes();
        loop {
            let rest = &bytes[self.offset..];
            match rest {
                // Graphviz skips the rest of the line after `#`, in any column.
                [b'#', ..] | [b'/', b'/', ..] => self.skip_line(),
                [b'/', b'*', ..] => {
                    let end = self.text[self.offset + 2..].find("*/").ok_or((
                        self.offset,
                        DotErrorKind::Unterminated { what: "comment", close: "`*/`" },
                    ))?;
                    self.offset += end + 4;
                }
                [b' ' | b'\t' | b'\r' | b'\n' | 0x0b | 0x0c, ..] => self.offset += 1,
                // Byte order marks, left by tools that concatenate files.
                [0xef, 0xbb, 0xbf, ..] => self.offset += 3,
                _ => return Ok(()),
            }
        }
    }

    fn skip_line(&mut self) {
        let rest = &self.text[self.offset..];
        self.offset += rest.find('\n').unwrap_or(rest.len());
    }

    /// A name, or a number, which ends where its digits end.
    fn word(&mut self, start: usize) -> Result<Token<'a>, OffsetError> {
        let bytes = self.text.as_bytes();
        let is_name = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_' || *byte >= 0x80;
        let first = bytes[start];
        let length = if first.is_ascii_digit() || first == b'-' || first == b'.' {
            number_length(&bytes[start..])
        } else {
            bytes[start..].iter().take_while(|byte| is_name(byte)).count()
        };
        if length == 0 {
            let character = self.text[start..].chars().next().unwrap_or_default();
            return Err((start, DotErrorKind::Character { character }));
        }
        self.offset = start + length;
        Ok(Token::Word(&self.text[start..self.offset]))
    }

    /// A string or an HTML label, and those joined to it by `+`.
    fn concatenation(&mut self) -> Result<Token<'a>, OffsetError> {
        let first = self.string_or_html()?;
        let mut whole = match first {
            Token::Quoted(text) => text,
            Token::Html(text) => Cow::Borrowed(text),
            other => return Ok(other),
        };
        let mut is_html = self.text.as_bytes()[self.offset - 1] == b'>';
        loop {
            let saved_offset = self.offset;
            self.skip_trivia()?;
            if !self.text[self.offset..].starts_with('+') {
                self.offset = saved_offset;
                return Ok(match (is_html, whole) {
                    (true, Cow::Borrowed(text)) => Token::Html(text),
                    (_, text) => Token::Quoted(text),
                });
            }
            self.offset += 1;
            self.skip_trivia()?;
            is_html = false;
            match self.string_or_html()? {
                Token::Quoted(more) => whole.to_mut().push_str(&more),
                Token::Html(more) => whole.to_mut().push_str(more),
                _ => {
                    let found = self.text[self.offset..].chars().next();
                    let found =
                        found.map_or("the end of the file".to_owned(), |c| format!("`{c}`"));
                    let expected = "a quoted string after `+`";
                    return Err((self.offset, DotErrorKind::Unexpected { found, expected }));
                }
            }
        }
    }

    /// One string or HTML label; [`Token::End`] stands for anything else.
    fn string_or_html(&mut self) -> Result<Token<'a>, OffsetError> {
        match self.text.as_bytes().get(self.offset) {
            Some(b'"') => Ok(Token::Quoted(self.quoted_string()?)),
            Some(b'<') => self.html(),
            _ => Ok(Token::End),
        }
    }

    /// Scans a quoted string: `\"` is a quote, and backslash-newline continues the line.
    fn quoted_string(&mut self) -> Result<Cow<'a, str>, OffsetError> {
        let (text, start) = (self.text, self.offset + 1);
        let bytes = text.as_bytes();
        let mut whole = Cow::Borrowed("");
        let (mut at, mut copied) = (start, start);
        let piece = |whole: &mut Cow<'a, str>, from: usize, to: usize| match whole.is_empty() {
            true => *whole = Cow::Borrowed(&text[from..to]),
            false => whole.to_mut().push_str(&text[from..to]),
        };
        loop {
            match &bytes[at.min(bytes.len())..] {
                [] => {
                    let kind = DotErrorKind::Unterminated { what: "string", close: "`\"`" };
                    return Err((start - 1, kind));
                }
                [b'"', ..] => {
                    piece(&mut whole, copied, at);
                    self.offset = at + 1;
                    return Ok(whole);
                }
                [b'\\', b'"', ..] => {
                    piece(&mut whole, copied, at);
                    (at, copied) = (at + 2, at + 1);
                }
                [b'\\', b'\r', b'\n', ..] => {
                    piece(&mut whole, copied, at);
                    (at, copied) = (at + 3, at + 3);
                }
                [b'\\', b'\n', ..] => {
                    piece(&mut whole, copied, at);
                    (at, copied) = (at + 2, at + 2);
                }
                [b'\\', b'\\', ..] => at += 2,
                _ => at += 1,
            }
        }
    }

    /// From `<` to the `>` that matches it, in comments and quotes too, as Graphviz counts them.
    fn html(&mut self) -> Result<Token<'a>, OffsetError> {
        let start = self.offset + 1;
        let bytes = self.text.as_bytes();
        let (mut at, mut depth) = (start, 1usize);
        loop {
            match bytes.get(at) {
                None => {
                    let kind = DotErrorKind::Unterminated { what: "HTML label", close: "`>`" };
                    return Err((start - 1, kind));
                }
                Some(b'<') => depth += 1,
                Some(b'>') if depth == 1 => {
                    self.offset = at + 1;
                    return Ok(Token::Html(&self.text[start..at]));
                }
                Some(b'>') => depth -= 1,
                Some(_) => {}
            }
            at += 1;
        }
    }
}

/// Length of `-?(d+(.d*)?|.d+)`; zero if the bytes begin otherwise.
fn number_length(bytes: &[u8]) -> usize {
    let digits =
        |from: usize| bytes[from..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    let operator = usize::from(bytes[0] == b'-');
    let whole = digits(operator);
    let mut at = operator + whole;
    if bytes.get(at) == Some(&b'.') {
        let part = digits(at + 1);
        if whole + part == 0 {
            return 0;
        }
        at += 1 + part;
    }
    if at == operator { 0 } else { at }
}
