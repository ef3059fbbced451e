//! Splits Rust text into just the tokens that show where a function body begins and ends.
//!
//! It follows "Tokens" in the Rust Reference, and checks nothing: the parser reads the same text later.

use std::ops::Range;

/// The kind of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Token<'a> {
    /// An identifier, a keyword or a number.
    Word(&'a str),
    Open(u8),
    Close,
    Punct(u8),
    /// A comment that lasts to the end of its line.
    LineComment,
    /// A string, a character, a lifetime or a block comment.
    Other,
}

/// An iterator over tokens with their byte ranges.
#[derive(Clone)]
pub(super) struct Lexer<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Lexer<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        Lexer { text, at: 0 }
    }

    /// Visits the rest of the group that was just opened, and returns the offset of its closing bracket.
    pub(super) fn finish_group(&mut self, mut visit: impl FnMut(Token<'a>)) -> Option<usize> {
        let mut depth = 0_usize;
        for (token, range) in self {
            match token {
                Token::Open(_) => depth += 1,
                Token::Close if depth == 0 => return Some(range.start),
                Token::Close => depth -= 1,
                _ => visit(token),
            }
        }
        None
    }

    fn peek(&self, ahead: usize) -> Option<u8> {
        self.text.as_bytes().get(self.at + ahead).copied()
    }

    fn skip_while(&mut self, is_skipped: impl Fn(u8) -> bool) {
        while self.peek(0).is_some_and(&is_skipped) {
            self.at += 1;
        }
    }

    /// Skips to the end of a string or a character, after its opening quote.
    fn skip_quoted(&mut self, quote: u8) {
        while let Some(byte) = self.peek(0) {
            self.at += if byte == b'\\' { 2 } else { 1 };
            if byte == quote {
                return;
            }
        }
    }

    /// Skips a character or a lifetime, after its apostrophe.
    fn skip_apostrophe(&mut self) {
        let first = self.text.get(self.at..).and_then(|rest| rest.chars().next());
        let is_character =
            first.is_some_and(|first| first == '\\' || self.peek(first.len_utf8()) == Some(b'\''));
        if is_character { self.skip_quoted(b'\'') } else { self.skip_while(is_word) }
    }

    /// Skips a block comment, which may have others inside, after its slash.
    fn skip_block_comment(&mut self) {
        let mut depth = 1_usize;
        self.at += 1;
        while depth > 0 && self.at < self.text.len() {
            match (self.peek(0), self.peek(1)) {
                (Some(b'/'), Some(b'*')) => (depth, self.at) = (depth + 1, self.at + 2),
                (Some(b'*'), Some(b'/')) => (depth, self.at) = (depth - 1, self.at + 2),
                _ => self.at += 1,
            }
        }
    }

    /// Reads a word, or the raw string of which it is the prefix.
    fn word(&mut self, start: usize) -> Token<'a> {
        self.skip_while(is_word);
        let word = self.text.get(start..self.at).unwrap_or_default();
        if !matches!(word, "r" | "br" | "cr") {
            return Token::Word(word);
        }

        let hashes = (0..).take_while(|ahead| self.peek(*ahead) == Some(b'#')).count();
        if self.peek(hashes) != Some(b'"') {
            // `r#fn` is one identifier, and no keyword.
            self.at += hashes;
            self.skip_while(is_word);
            return Token::Word(self.text.get(start..self.at).unwrap_or_default());
        }

        self.at += hashes + 1;
        let end = format!("\"{}", "#".repeat(hashes));
        let found = self.text.get(self.at..).and_then(|rest| rest.find(&end));
        self.at = found.map_or(self.text.len(), |offset| self.at + offset + end.len());
        Token::Other
    }
}

impl<'a> Iterator for Lexer<'a> {
    type Item = (Token<'a>, Range<usize>);

    fn next(&mut self) -> Option<Self::Item> {
        self.skip_while(|byte| byte.is_ascii_whitespace());
        let (start, byte) = (self.at, self.peek(0)?);
        self.at += 1;

        let token = match (byte, self.peek(0)) {
            (b'(' | b'[' | b'{', _) => Token::Open(byte),
            (b')' | b']' | b'}', _) => Token::Close,
            (b'/', Some(b'/')) => {
                self.skip_while(|byte| byte != b'\n');
                Token::LineComment
            }
            (b'/', Some(b'*')) => {
                self.skip_block_comment();
                Token::Other
            }
            (b'"', _) => {
                self.skip_quoted(b'"');
                Token::Other
            }
            (b'\'', _) => {
                self.skip_apostrophe();
                Token::Other
            }
            _ if is_word(byte) => self.word(start),
            _ => Token::Punct(byte),
        };
        Some((token, start..self.at.min(self.text.len())))
    }
}

fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || !byte.is_ascii()
}
