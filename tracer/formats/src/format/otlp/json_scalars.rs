//! Parses OTLP JSON scalars: optionally quoted numbers, ids, and enums by number or name.

use std::borrow::Cow;
use std::str;

use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{ArcStr, SpanId, TraceId};

use crate::format::parse::ids::{all_hexadecimal, foreign_span_id, foreign_trace_id, otlp_id};
use crate::format::parse::interner::Interner;
use crate::format::parse::json::Cursor;
use crate::format::parse::number::{Integer, digits, exact_integer};

impl<'a> Cursor<'a> {
    /// Parses a string as bytes; `null` is empty.
    #[inline]
    pub(crate) fn text(&mut self) -> Parsed<Cow<'a, [u8]>> {
        match self.peek()? {
            b'"' => self.string(),
            b'n' => self.null().map(|_| Cow::Borrowed(&b""[..])),
            _ => Err(self.wrong_type("a string")),
        }
    }

    /// Parses and interns a string.
    #[inline]
    pub(crate) fn shared_text(&mut self, interner: &mut Interner) -> Parsed<ArcStr> {
        let text = self.text()?;
        interner.value(&text).ok_or_else(|| self.not_text())
    }

    /// Parses and interns a low-cardinality string.
    #[inline]
    pub(super) fn shared_name(&mut self, interner: &mut Interner) -> Parsed<ArcStr> {
        let text = self.text()?;
        interner.name(&text).ok_or_else(|| self.not_text())
    }

    #[cold]
    fn not_text(&self) -> Box<Fault> {
        Fault::invalid(self.at, "a string that is not UTF-8")
    }

    /// Parses an optionally quoted integer. It never passes through a float, which keeps only 53
    /// bits of a nanosecond timestamp.
    #[inline]
    pub(crate) fn int<T: Integer>(&mut self) -> Parsed<T> {
        match self.peek()? {
            b'"' => {
                let text = self.string()?;
                match digits(&text) {
                    Some(number) => self.in_range(i128::from(number)),
                    None => self.quoted_int(&text),
                }
            }
            b'-' | b'0'..=b'9' => {
                let text = self.number()?;
                match digits(text) {
                    Some(number) => self.in_range(i128::from(number)),
                    None => self.nonstandard_int(text),
                }
            }
            b'n' => self.null().map(|_| T::default()),
            _ => Err(self.wrong_type(T::NAME)),
        }
    }

    #[inline]
    fn in_range<T: Integer>(&self, wide: i128) -> Parsed<T> {
        T::try_from(wide).map_err(|_| self.wrong(format!("{wide} is out of range"), T::NAME))
    }

    #[cold]
    fn wrong(&self, what: String, expected: &str) -> Box<Fault> {
        Fault::invalid(self.at, format!("{what}, expected {expected}"))
    }

    /// Slow path for a quoted value that is not plain digits: signed, empty or invalid.
    fn quoted_int<T: Integer>(&self, text: &[u8]) -> Parsed<T> {
        if text.is_empty() {
            return Ok(T::default());
        }
        let text = String::from_utf8_lossy(text);
        let wide = text
            .parse()
            .map_err(|_| self.wrong(format!("{text:?} is not {}", T::NAME), "digits"))?;
        self.in_range(wide)
    }

    /// Parses a number with a sign, fraction or exponent.
    fn nonstandard_int<T: Integer>(&self, text: &[u8]) -> Parsed<T> {
        let text = String::from_utf8_lossy(text);
        match text.parse().ok().or_else(|| exact_integer(text.parse().ok()?)) {
            Some(wide) => self.in_range(wide),
            None => Err(self.wrong(format!("{text} is not an exact integer"), T::NAME)),
        }
    }

    /// Parses an optionally quoted float. A quoted one may be `NaN`, `Infinity` or `-Infinity`.
    pub(crate) fn float(&mut self) -> Parsed<Option<f64>> {
        let text = match self.peek()? {
            b'"' => self.string()?,
            b'-' | b'0'..=b'9' => Cow::Borrowed(self.number()?),
            b'n' => return self.null().map(|_| None),
            _ => return Err(self.wrong_type("a number, \"NaN\", \"Infinity\" or \"-Infinity\"")),
        };
        // Rust's own parser also takes the three names, in any case.
        str::from_utf8(&text).ok().and_then(|text| text.parse().ok()).map(Some).ok_or_else(|| {
            let text = String::from_utf8_lossy(&text);
            self.wrong(format!("{text:?} is not a number"), "digits or \"NaN\"")
        })
    }

    /// Parses a timestamp in nanoseconds. From 2001 to 2286 it has 19 digits.
    #[inline]
    pub(super) fn timestamp(&mut self) -> Parsed<u64> {
        self.of_width::<19, _>(digits).map_or_else(|| self.int(), Ok)
    }

    /// Fast path for a string of `BYTES` digits, whose end need not be searched. `parse` must reject
    /// quotes and escapes. Consumes nothing if it fails.
    #[inline(always)]
    fn of_width<const BYTES: usize, T>(&mut self, parse: impl Fn(&[u8]) -> Option<T>) -> Option<T> {
        let [b'"', text @ .., b'"'] = self.bytes.get(self.at..self.at + BYTES + 2)? else {
            return None;
        };
        let value = parse(text)?;
        self.at += BYTES + 2;
        Some(value)
    }

    /// Parses a trace id; zero if it is missing. Any string is accepted.
    #[inline]
    pub(super) fn trace_id(&mut self) -> Parsed<TraceId> {
        if let Some(id) = self.of_width::<32, _>(all_hexadecimal) {
            return Ok(TraceId(id));
        }
        let text = self.id_text()?;
        match otlp_id::<16>(&text) {
            Some(id) => Ok(TraceId(id)),
            None => Ok(self
                .nonstandard_id(&text)
                .map(|text| foreign_trace_id(&text))
                .unwrap_or_default()),
        }
    }

    /// Returns a non-standard id string, unless it means "no id".
    #[cold]
    fn nonstandard_id(&mut self, text: &[u8]) -> Option<String> {
        let text = String::from_utf8_lossy(text).into_owned();
        let is_none =
            ["null", "none", "undefined"].iter().any(|word| text.eq_ignore_ascii_case(word));
        if is_none {
            return None;
        }
        self.nonstandard_ids.push(text.clone());
        Some(text)
    }

    /// Parses a span id; zero if it is missing or means "no id".
    #[inline]
    pub(super) fn span_id(&mut self) -> Parsed<SpanId> {
        Ok(self.parent_id()?.unwrap_or_default())
    }

    /// The id of a parent, if there is one.
    #[inline]
    pub(super) fn parent_id(&mut self) -> Parsed<Option<SpanId>> {
        if let Some(id) = self.of_width::<16, _>(all_hexadecimal) {
            return Ok((id != 0).then_some(SpanId(id as u64)));
        }
        let text = self.id_text()?;
        match otlp_id::<8>(&text) {
            Some(0) => Ok(None),
            Some(id) => Ok(Some(SpanId(id as u64))),
            None => Ok(self.nonstandard_id(&text).map(|text| foreign_span_id(&text))),
        }
    }

    #[inline]
    fn id_text(&mut self) -> Parsed<Cow<'a, [u8]>> {
        match self.peek()? {
            b'"' => self.string(),
            b'n' => self.null().map(|_| Cow::Borrowed(&b""[..])),
            _ => Err(self.wrong_type("an id of hexadecimal digits")),
        }
    }

    /// Parses an enum by number, as in OTLP, or by name, as in plain protobuf JSON.
    pub(super) fn choice(&mut self, names: &[&str]) -> Parsed<i64> {
        if self.peek()? != b'"' {
            return self.int();
        }
        let text = self.string()?;
        if let Some(number) = names.iter().position(|name| name.as_bytes() == &*text) {
            return Ok(number as i64);
        }
        // Also accept `SERVER` and `SpanKind.SERVER`. Unknown names map to the first variant.
        let last_word = |name: &[u8]| {
            let word = name.rsplit(|byte| matches!(byte, b'_' | b'.')).next().unwrap_or_default();
            word.to_ascii_lowercase()
        };
        match text.first() {
            Some(first) if first.is_ascii_alphabetic() => {
                let word = last_word(&text);
                let number = names.iter().position(|name| last_word(name.as_bytes()) == word);
                Ok(number.unwrap_or(0) as i64)
            }
            _ => self.quoted_int(&text),
        }
    }
}
