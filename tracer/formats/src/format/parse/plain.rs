//! Schema-independent JSON strings and values, borrowed from the input where possible.

use std::borrow::Cow;
use std::str;

use raftlens_model::internal::fault::{Fault, Parsed};

use super::ids::{ForeignId, hexadecimal};
use super::json::Cursor;
use super::number::digits;

/// A string. `null` is empty, and an integer is its digits.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Text<'a>(pub(crate) Cow<'a, str>);

/// A value of any kind.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Plain<'a> {
    Text(Cow<'a, str>),
    Other(serde_json::Value),
}

impl Default for Plain<'_> {
    fn default() -> Self {
        Plain::Other(serde_json::Value::Null)
    }
}

impl Plain<'_> {
    /// Returns the value if it is a string.
    pub(crate) fn as_str(&self) -> Option<&str> {
        match self {
            Plain::Text(text) => Some(text),
            Plain::Other(_) => None,
        }
    }
}

impl<'a> Cursor<'a> {
    /// Parses the string at the next quote.
    #[inline]
    fn quoted(&mut self) -> Parsed<Cow<'a, str>> {
        let text = self.string()?;
        self.utf8(text)
    }

    #[inline]
    fn utf8(&mut self, text: Cow<'a, [u8]>) -> Parsed<Cow<'a, str>> {
        let text = match text {
            Cow::Borrowed(bytes) => self.as_str(bytes).map(Cow::Borrowed),
            Cow::Owned(bytes) => String::from_utf8(bytes).ok().map(Cow::Owned),
        };
        text.ok_or_else(|| Fault::invalid(self.at, "a string that is not UTF-8"))
    }

    /// Returns `bytes`, a slice of the cursor's input, as a string if it is valid UTF-8.
    #[inline]
    fn as_str(&mut self, bytes: &'a [u8]) -> Option<&'a str> {
        let start = bytes.as_ptr().addr().wrapping_sub(self.bytes.as_ptr().addr());
        let known = self.text_from(start).get(..bytes.len());
        known.or_else(|| self.validate(start, bytes.len()).get(..bytes.len()))
    }

    /// Parses an object with user-defined keys, calling `entry` for each.
    #[inline]
    pub(crate) fn named(
        &mut self,
        expected: &'static str,
        mut entry: impl FnMut(&mut Self, Text<'a>) -> Parsed<()>,
    ) -> Parsed<()> {
        self.entries(expected, |cursor, key| {
            let key = cursor.utf8(key)?;
            entry(cursor, Text(key))
        })
    }

    /// Parses a string, a number as a string, or nothing.
    #[inline]
    pub(crate) fn label(&mut self) -> Parsed<Text<'a>> {
        match self.peek()? {
            b'"' => self.quoted().map(Text),
            b'n' => self.null().map(|_| Text::default()),
            b'-' | b'0'..=b'9' => {
                let number = self.number()?;
                match str::from_utf8(number) {
                    Ok(text) if !text.contains(['.', 'e', 'E']) => Ok(Text(Cow::Borrowed(text))),
                    _ => Err(Fault::invalid(self.at, "found a number, expected a string")),
                }
            }
            _ => Err(self.wrong_type("a string")),
        }
    }

    /// Parses an id in any notation.
    #[inline]
    pub(crate) fn foreign_id(&mut self, max_digits: usize) -> Parsed<ForeignId<'a>> {
        let start = self.at;
        if self.peek()? == b'"' {
            let text = self.string()?;
            if let Some(number) = hexadecimal(&text, max_digits) {
                return Ok(ForeignId::Number(number));
            }
            self.at = start;
        }
        self.label().map(|Text(text)| ForeignId::Text(text))
    }

    /// Parses a value of any type.
    #[inline]
    pub(crate) fn plain_value(&mut self) -> Parsed<Plain<'a>> {
        match self.peek()? {
            b'"' => self.quoted().map(Plain::Text),
            b'0'..=b'9' => {
                let start = self.at;
                if let Some(number) = self.number().ok().and_then(digits) {
                    return Ok(Plain::Other(number.into()));
                }
                self.at = start;
                self.value().map(Plain::Other)
            }
            _ => self.value().map(Plain::Other),
        }
    }
}
