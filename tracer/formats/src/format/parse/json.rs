//! A pull parser for JSON in a byte slice, which can stop at the end of a window and restart at the last span.
//!
//! serde_json reads the spans of Zipkin ([`Cursor::value`]). With it or jiter, `slow` takes over 1.25 times as
//! long on OTLP, Jaeger and Chrome; see "Libraries" in `BENCHMARKS.md`. The parser treats `null` as absent, and
//! limits nesting to [`MAX_DEPTH`].

use std::borrow::Cow;

use raftlens_model::internal::fault::{Fault, Parsed};
use serde_json::error::Category;

/// Maximum nesting depth of objects and arrays, which bounds the parser's stack.
const MAX_DEPTH: usize = 128;

/// The bytes that are validated as UTF-8 at once. The value at their end is parsed twice.
const TEXT_BLOCK_BYTES: usize = 16 << 10;

/// The UTF-8 byte-order mark, which some Windows programs write.
const BYTE_ORDER_MARK: &[u8; 3] = b"\xef\xbb\xbf";

/// A cursor over JSON text.
pub(crate) struct Cursor<'a> {
    pub(crate) bytes: &'a [u8],
    pub(crate) at: usize,
    depth: usize,
    /// A part of the bytes as a string, and its offset. Thousands of bytes are validated as fast as a few strings.
    text: &'a str,
    text_start: usize,
    /// Non-standard id strings seen since this list was last drained.
    pub(crate) nonstandard_ids: Vec<String>,
}

impl<'a> Cursor<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Cursor { bytes, at: 0, depth: 0, text: "", text_start: 0, nonstandard_ids: Vec::new() }
    }

    /// Skips whitespace and returns the next byte without consuming it.
    #[inline]
    pub(crate) fn peek(&mut self) -> Parsed<u8> {
        while let Some(byte) = self.bytes.get(self.at) {
            match byte {
                b' ' | b'\n' | b'\r' | b'\t' => self.at += 1,
                byte => return Ok(*byte),
            }
        }
        Err(Fault::cut(self.at))
    }

    /// Peeks at the first byte of the next document. Skips the byte-order marks of concatenated
    /// files and the commas of array fragments.
    pub(crate) fn next_document(&mut self) -> Parsed<u8> {
        loop {
            match self.peek()? {
                b',' => self.at += 1,
                0xef if self.take(BYTE_ORDER_MARK).is_some() => {}
                0xef if BYTE_ORDER_MARK.starts_with(&self.bytes[self.at..]) => {
                    return Err(Fault::cut(self.bytes.len()));
                }
                byte => return Ok(byte),
            }
        }
    }

    /// Consumes `byte`, which must come next.
    #[inline]
    fn expect(&mut self, byte: u8, expected: &'static str) -> Parsed<()> {
        if self.peek()? != byte {
            return Err(self.unexpected(expected));
        }
        self.at += 1;
        Ok(())
    }

    /// Consumes `text` if the next bytes match it exactly.
    #[inline]
    pub(crate) fn take<const BYTES: usize>(&mut self, text: &[u8; BYTES]) -> Option<()> {
        let found = self.bytes.get(self.at..)?.first_chunk::<BYTES>()? == text;
        self.at += if found { BYTES } else { 0 };
        found.then_some(())
    }

    /// Consumes the rest of a string without escapes, including the closing quote.
    #[inline]
    pub(crate) fn plain(&mut self) -> Option<&'a [u8]> {
        let start = self.at;
        let end = plain_end(self.bytes, start);
        if self.bytes.get(end) != Some(&b'"') {
            return None;
        }
        self.at = end + 1;
        Some(&self.bytes[start..end])
    }

    #[cold]
    pub(crate) fn unexpected(&self, expected: &'static str) -> Box<Fault> {
        let rest = self.bytes.get(self.at..).unwrap_or_default();
        let next = String::from_utf8_lossy(&rest[..rest.len().min(size_of::<char>())]);

        // A file that is cut within a character ends with the replacement of that.
        match next.chars().next().filter(|_| rest != "\u{fffd}".as_bytes()) {
            Some(found) => Fault::syntax(self.at, format!("found {found:?}, expected {expected}")),
            None => Fault::cut(self.at),
        }
    }

    /// Returns the fault for a value of the wrong type. The value itself must be well-formed.
    #[cold]
    pub(crate) fn wrong_type(&mut self, expected: &'static str) -> Box<Fault> {
        let found = match self.peek() {
            Ok(b'{') => "an object",
            Ok(b'[') => "a list",
            Ok(b'"') => "a string",
            Ok(b't' | b'f') => "a truth value",
            Ok(b'n') => "null",
            Ok(_) => "a number",
            Err(fault) => return fault,
        };
        match self.skip() {
            Ok(()) => Fault::invalid(self.at, format!("found {found}, expected {expected}")),
            Err(fault) => fault,
        }
    }

    #[inline]
    fn enter(&mut self) -> Parsed<()> {
        self.depth += 1;
        match self.depth > MAX_DEPTH {
            true => Err(Fault::syntax(
                self.at,
                format!("recursion limit: nested more than {MAX_DEPTH} deep"),
            )),
            false => Ok(()),
        }
    }

    /// Consumes a `null` if there is one.
    #[inline]
    pub(crate) fn null(&mut self) -> Parsed<bool> {
        if self.peek()? != b'n' {
            return Ok(false);
        }
        self.word(b"null")?;
        Ok(true)
    }

    fn word(&mut self, word: &'static [u8]) -> Parsed<()> {
        for byte in word {
            match self.bytes.get(self.at) {
                None => return Err(Fault::cut(self.at)),
                Some(found) if found == byte => self.at += 1,
                Some(_) => return Err(self.unexpected("true, false, null or another value")),
            }
        }
        Ok(())
    }

    /// Consumes the `,` before the next element, unless it is the first. Returns `false` at the
    /// `]`.
    #[inline]
    pub(crate) fn next_element(&mut self, is_first: bool) -> Parsed<bool> {
        match self.peek()? {
            b']' => {
                self.at += 1;
                Ok(false)
            }
            _ if is_first => Ok(true),
            b',' => {
                self.at += 1;
                match self.peek()? {
                    b']' => Err(self.unexpected("another element after the comma")),
                    _ => Ok(true),
                }
            }
            _ => Err(self.unexpected("`,` or `]`")),
        }
    }

    /// Consumes the next key with its `:`, and the preceding `,` unless it is the first. Returns
    /// `None` at the `}`.
    #[inline]
    pub(crate) fn next_key(&mut self, is_first: bool) -> Parsed<Option<Cow<'a, [u8]>>> {
        match self.peek()? {
            b'}' => {
                self.at += 1;
                return Ok(None);
            }
            b',' if !is_first => self.at += 1,
            _ if is_first => {}
            _ => return Err(self.unexpected("`,` or `}`")),
        }
        if self.peek()? != b'"' {
            return Err(self.unexpected("a key in quotes"));
        }
        let key = self.string()?;
        self.expect(b':', "`:`")?;
        Ok(Some(key))
    }

    /// Parses an object, calling `field` for each key; `field` must consume the value. `null` is an
    /// empty object.
    #[inline]
    pub(crate) fn object(
        &mut self,
        expected: &'static str,
        mut field: impl FnMut(&mut Self, &[u8]) -> Parsed<()>,
    ) -> Parsed<()> {
        self.entries(expected, |cursor, key| field(cursor, &key))
    }

    /// Like `object`, after the first entry has been consumed.
    #[inline]
    pub(crate) fn rest_of_object(
        &mut self,
        mut field: impl FnMut(&mut Self, &[u8]) -> Parsed<()>,
    ) -> Parsed<()> {
        while self.take(b"}").is_none()
            && let Some(key) = self.next_key(false)?
        {
            field(self, &key)?;
        }
        Ok(())
    }

    /// Like `object`, for callers that keep the keys.
    #[inline]
    pub(crate) fn entries(
        &mut self,
        expected: &'static str,
        mut entry: impl FnMut(&mut Self, Cow<'a, [u8]>) -> Parsed<()>,
    ) -> Parsed<()> {
        if self.peek()? != b'{' {
            return if self.null()? { Ok(()) } else { Err(self.wrong_type(expected)) };
        }
        self.at += 1;
        self.enter()?;
        let mut is_first = true;
        while let Some(key) = self.next_key(is_first)? {
            entry(self, key)?;
            is_first = false;
        }
        self.depth -= 1;
        Ok(())
    }

    /// Parses an array, calling `element` to consume each element. `null` is an empty array.
    #[inline]
    pub(crate) fn list(
        &mut self,
        expected: &'static str,
        mut element: impl FnMut(&mut Self) -> Parsed<()>,
    ) -> Parsed<()> {
        if self.peek()? != b'[' {
            return if self.null()? { Ok(()) } else { Err(self.wrong_type(expected)) };
        }
        self.at += 1;
        self.enter()?;
        let mut is_first = true;
        while !is_first && self.take_comma_before_object() || self.next_element(is_first)? {
            element(self)?;
            is_first = false;
        }
        self.depth -= 1;
        Ok(())
    }

    /// Fast path between the objects of a list without whitespace.
    #[inline(always)]
    fn take_comma_before_object(&mut self) -> bool {
        let found = self.bytes.get(self.at..self.at + 2) == Some(b",{");
        self.at += usize::from(found);
        found
    }

    /// Parses the string at the next quote, borrowing it unless it has escapes. UTF-8 is not
    /// validated.
    #[inline]
    pub(crate) fn string(&mut self) -> Parsed<Cow<'a, [u8]>> {
        let start = self.at + 1;
        let end = plain_end(self.bytes, start);
        if self.bytes.get(end) == Some(&b'"') {
            self.at = end + 1;
            return Ok(Cow::Borrowed(&self.bytes[start..end]));
        }
        self.escaped(start, end).map(Cow::Owned)
    }

    #[cold]
    fn escaped(&mut self, start: usize, mut end: usize) -> Parsed<Vec<u8>> {
        let mut text = self.bytes[start.min(end)..end].to_vec();
        loop {
            match self.bytes.get(end) {
                None => return Err(Fault::cut(self.bytes.len())),
                Some(b'"') => break,
                Some(b'\\') => end = self.escape(end + 1, &mut text)?,
                Some(_) => {
                    return Err(Fault::syntax(
                        end,
                        "a control character in a string, expected \\n",
                    ));
                }
            }
            let plain = plain_end(self.bytes, end);
            text.extend_from_slice(&self.bytes[end..plain]);
            end = plain;
        }
        self.at = end + 1;
        Ok(text)
    }

    /// Decodes the escape after a backslash into `text`, and returns its end offset.
    fn escape(&self, at: usize, text: &mut Vec<u8>) -> Parsed<usize> {
        let plain = match self.bytes.get(at).ok_or_else(|| Fault::cut(self.bytes.len()))? {
            b'n' => b'\n',
            b't' => b'\t',
            b'r' => b'\r',
            b'b' => 8,
            b'f' => 12,
            byte @ (b'"' | b'\\' | b'/') => *byte,
            b'u' if self.bytes.get(at + 1).is_none_or(u8::is_ascii_hexdigit) => {
                return self.unicode(at + 1, text);
            }
            // Some producers write Windows paths unescaped: `C:\Users`.
            _ => {
                text.push(b'\\');
                return Ok(at);
            }
        };
        text.push(plain);
        Ok(at + 1)
    }

    fn unicode(&self, at: usize, text: &mut Vec<u8>) -> Parsed<usize> {
        let (mut code, mut end) = (self.four_digits(at)?, at + 4);
        if (0xd800..0xdc00).contains(&code) {
            // A code point beyond the first 65,536 is written as a surrogate pair.
            let low = match self.bytes.get(end..end + 2) {
                Some(b"\\u") => self.four_digits(end + 2)?,
                Some(_) => 0,
                None => return Err(Fault::cut(self.bytes.len())),
            };
            if (0xdc00..0xe000).contains(&low) {
                code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
                end += 6;
            }
        }
        let character =
            char::from_u32(code).ok_or_else(|| Fault::syntax(at, "half of a surrogate pair"))?;
        text.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
        Ok(end)
    }

    fn four_digits(&self, at: usize) -> Parsed<u32> {
        (at..at + 4).try_fold(0, |code, at| {
            let byte = self.bytes.get(at).ok_or_else(|| Fault::cut(self.bytes.len()))?;
            let digit = char::from(*byte).to_digit(16);
            digit
                .map(|digit| code << 4 | digit)
                .ok_or_else(|| Fault::syntax(at, "four hexadecimal digits are expected after \\u"))
        })
    }

    /// Consumes a number and returns its text.
    pub(crate) fn number(&mut self) -> Parsed<&'a [u8]> {
        let start = self.at;
        let digits = |cursor: &mut Self| {
            let first = cursor.at;
            while cursor.bytes.get(cursor.at).is_some_and(u8::is_ascii_digit) {
                cursor.at += 1;
            }
            match cursor.at > first {
                true => Ok(()),
                false => Err(cursor.unexpected("a digit")),
            }
        };
        self.at += usize::from(self.bytes.get(self.at) == Some(&b'-'));
        let leading = self.at;
        digits(self)?;
        if self.bytes[leading] == b'0' && self.at > leading + 1 {
            return Err(Fault::syntax(leading, "a number with a leading zero"));
        }
        if self.bytes.get(self.at) == Some(&b'.') {
            self.at += 1;
            digits(self)?;
        }
        if let Some(b'e' | b'E') = self.bytes.get(self.at) {
            self.at += 1;
            if let Some(b'+' | b'-') = self.bytes.get(self.at) {
                self.at += 1;
            }
            digits(self)?;
        }
        // At the end of a window, more digits may follow.
        if self.at == self.bytes.len() {
            Err(Fault::cut(self.at))
        } else {
            Ok(&self.bytes[start..self.at])
        }
    }

    /// Parses a boolean; `null` is `None`.
    pub(crate) fn truth(&mut self) -> Parsed<Option<bool>> {
        match self.peek()? {
            b't' => self.word(b"true").map(|()| Some(true)),
            b'f' => self.word(b"false").map(|()| Some(false)),
            b'n' => self.word(b"null").map(|()| None),
            _ => Err(self.wrong_type("true or false")),
        }
    }

    /// Skips a value of any type.
    pub(crate) fn skip(&mut self) -> Parsed<()> {
        match self.peek()? {
            b'{' => self.object("", |cursor, _| cursor.skip()),
            b'[' => self.list("", Self::skip),
            b'"' => self.string().map(drop),
            b't' => self.word(b"true"),
            b'f' => self.word(b"false"),
            b'n' => self.word(b"null"),
            b'-' | b'0'..=b'9' => self.number().map(drop),
            _ => Err(self.unexpected("a value")),
        }
    }

    /// Expects the end of a standalone text.
    pub(crate) fn end(&mut self) -> Parsed<()> {
        match self.peek() {
            Ok(_) => Err(self.unexpected("the end")),
            Err(_) => Ok(()),
        }
    }
}

impl<'a> Cursor<'a> {
    /// Deserializes the next value with serde_json.
    pub(crate) fn value<T: serde::Deserialize<'a>>(&mut self) -> Parsed<T> {
        self.peek()?;
        loop {
            let text = self.text_from(self.at);
            let mut values = serde_json::Deserializer::from_str(text).into_iter::<T>();
            let outcome = values.next();

            // A number at the end of the text may have more digits, which may also make it valid.
            let may_continue = !text.ends_with(['}', ']', '"']);
            match outcome {
                Some(Ok(value)) if values.byte_offset() < text.len() || !may_continue => {
                    self.at += values.byte_offset();
                    return Ok(value);
                }
                Some(Err(error)) if !error.is_eof() => {
                    let offset = offset_of(text.as_bytes(), &error);
                    if offset + 1 < text.len() || !may_continue {
                        return Err(serde_fault(self.at + offset, &error));
                    }
                }
                _ => {}
            }
            self.extend_text(text.len())?;
        }
    }

    /// Makes the text reach further than `known` bytes from the cursor.
    fn extend_text(&mut self, known: usize) -> Parsed<()> {
        if self.validate(self.at, 2 * known).len() > known {
            return Ok(());
        }

        let end = self.at + known;
        if self.bytes.len() - end < size_of::<char>() {
            return Err(Fault::cut(self.bytes.len()));
        }
        Err(Fault::invalid(end, "a string that is not UTF-8"))
    }

    /// Returns the bytes from an offset on, as far as they are known to be UTF-8.
    #[inline]
    pub(super) fn text_from(&self, offset: usize) -> &'a str {
        self.text.get(offset.wrapping_sub(self.text_start)..).unwrap_or_default()
    }

    /// Validates at least `length` bytes from an offset on, and returns their valid start.
    #[inline(never)]
    pub(super) fn validate(&mut self, offset: usize, length: usize) -> &'a str {
        let rest = self.bytes.get(offset..).unwrap_or_default();
        let block = &rest[..rest.len().min(length.max(TEXT_BLOCK_BYTES))];

        let valid =
            str::from_utf8(block).or_else(|error| str::from_utf8(&block[..error.valid_up_to()]));
        (self.text, self.text_start) = (valid.unwrap_or_default(), offset);
        self.text
    }
}

/// Converts serde's error at byte `at` to a fault.
#[cold]
fn serde_fault(at: usize, error: &serde_json::Error) -> Box<Fault> {
    match error.classify() {
        Category::Eof => Fault::cut(at),
        Category::Data => Fault::invalid(at, reason_of(error)),
        Category::Syntax | Category::Io => Fault::syntax(at, reason_of(error)),
    }
}

/// Returns serde's message without its line and column, which are relative to where it started.
fn reason_of(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let place = format!(" at line {} column {}", error.line(), error.column());
    text.strip_suffix(&place).unwrap_or(&text).to_owned()
}

/// Converts serde's line and column to a byte offset in `document`, since a trace is often a single
/// line of many megabytes.
fn offset_of(document: &[u8], error: &serde_json::Error) -> usize {
    let line_start = document
        .iter()
        .enumerate()
        .filter(|(_, byte)| **byte == b'\n')
        .map(|(index, _)| index + 1)
        .nth(error.line().saturating_sub(2))
        .filter(|_| error.line() > 1)
        .unwrap_or(0);
    // serde's column is the last byte consumed, counted from 1.
    let byte = (line_start + error.column().saturating_sub(1)).min(document.len());
    if error.is_eof() { document.len() } else { byte }
}

/// Finds the first quote, backslash or control character from `at` on. It scans eight bytes at a
/// time (SWAR), which makes long strings cheap.
#[inline]
fn plain_end(bytes: &[u8], mut at: usize) -> usize {
    const ONES: u64 = u64::MAX / 255;
    const HIGH: u64 = ONES << 7;
    while let Some(chunk) = bytes.get(at..).and_then(|rest| rest.first_chunk::<8>()) {
        let word = u64::from_le_bytes(*chunk);
        // Zero-byte test: sets the high bit of each zero byte, with possible false positives in
        // higher bytes.
        let quote = word ^ (ONES * b'"' as u64);
        let backslash = word ^ (ONES * b'\\' as u64);
        let found = (quote.wrapping_sub(ONES) & !quote)
            | (backslash.wrapping_sub(ONES) & !backslash)
            | (word.wrapping_sub(ONES * 0x20) & !word);
        let found = found & HIGH;
        if found != 0 {
            return at + found.trailing_zeros() as usize / 8;
        }
        at += 8;
    }
    let rest = bytes.get(at..).unwrap_or_default();
    let end = rest.iter().position(|byte| matches!(byte, b'"' | b'\\' | ..0x20));
    at + end.unwrap_or(rest.len())
}
