//! Parses trace and span ids, which are hexadecimal in OTLP and arbitrary strings in old Jaeger
//! files.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD, URL_SAFE, URL_SAFE_NO_PAD};
use raftlens_model::{Attribute, Span, SpanId, TraceId, Value};

use super::interner::Interner;

/// Attributes that preserve a span's original ids if they are not OpenTelemetry ids.
pub(crate) const ORIGINAL_TRACE_ID: &str = "original.trace_id";
pub(crate) const ORIGINAL_SPAN_ID: &str = "original.span_id";

/// Parses an OTLP id of `BYTES` bytes. Returns zero if it is empty and `None` if it is invalid. The
/// length distinguishes OTLP's hexadecimal from the base64 of plain protobuf JSON (Tempo's
/// dialect).
#[inline]
pub(crate) fn otlp_id<const BYTES: usize>(text: &[u8]) -> Option<u128> {
    if text.len() == BYTES * 2
        && let Some(number) = all_hexadecimal(text)
    {
        return Some(number);
    }
    other_id(text, BYTES)
}

fn other_id(text: &[u8], bytes: usize) -> Option<u128> {
    if text.is_empty() {
        return Some(0);
    }
    // Trace ids of 64 bits date back to Zipkin, and some producers never pad them.
    let base64 = base64_bytes(text).ok();
    let base64 =
        base64.filter(|id| text.len() != bytes * 2 && (id.len() == bytes || id.len() == 8));
    if let Some(id) = base64 {
        return Some(id.iter().fold(0, |number, byte| number << 8 | u128::from(*byte)));
    }
    // Others print ids as numbers, without leading zeros.
    let digits: Vec<u8> = text.iter().copied().filter(|byte| *byte != b'-').collect();
    let digits = digits.strip_prefix(b"0x").unwrap_or(&digits);
    if digits.len() <= bytes * 2 { all_hexadecimal(digits) } else { None }
}

/// Base64 of either alphabet, padded or not, as proto3's JSON allows.
pub(crate) fn base64_bytes(text: &[u8]) -> Result<Vec<u8>, base64::DecodeError> {
    STANDARD
        .decode(text)
        .or_else(|_| STANDARD_NO_PAD.decode(text))
        .or_else(|_| URL_SAFE.decode(text))
        .or_else(|_| URL_SAFE_NO_PAD.decode(text))
}

/// Parses up to 32 hexadecimal digits, eight at a time, because ids make up half the bytes of a
/// small span.
#[inline]
pub(crate) fn all_hexadecimal(text: &[u8]) -> Option<u128> {
    let (words, rest) = text.as_chunks();
    let mut number = 0_u128;
    for word in words {
        number = number << 32 | u128::from(eight_hexadecimal(u64::from_be_bytes(*word))?);
    }
    for byte in rest {
        number = number << 4 | u128::from(char::from(*byte).to_digit(16)?);
    }
    Some(number)
}

/// Parses eight hexadecimal digits in parallel (SWAR), the first in the highest byte.
#[inline]
fn eight_hexadecimal(word: u64) -> Option<u32> {
    const ONES: u64 = u64::MAX / 255;
    const HIGH: u64 = ONES << 7;
    // For bytes below 128, sets the high bit of each byte that is in the range.
    let between = |word: u64, least: u8, limit: u8| {
        word.wrapping_add(ONES * u64::from(128 - least))
            & !word.wrapping_add(ONES * u64::from(127 - limit))
            & HIGH
    };
    let characters = between(word | (ONES * 0x20), b'a', b'f');
    if word & HIGH != 0 || between(word, b'0', b'9') | characters != HIGH {
        return None;
    }
    let digits = (word & (ONES * 0xf)) + (characters >> 7) * 9;
    let pairs = (digits | digits >> 4) & 0x00ff_00ff_00ff_00ff;
    let fours = (pairs | pairs >> 8) & 0x0000_ffff_0000_ffff;
    Some((fours | fours >> 16) as u32)
}

/// Parses at most `limit` hexadecimal digits of either case. Returns `None` for zero, which means
/// "no id".
pub(crate) fn hexadecimal(text: &[u8], limit: usize) -> Option<u128> {
    if text.len() > limit { None } else { all_hexadecimal(text).filter(|number| *number != 0) }
}

/// An id as written in the file.
#[derive(Clone, Debug)]
pub(crate) enum ForeignId<'a> {
    /// Hexadecimal digits, which the number represents exactly.
    Number(u128),
    Text(Cow<'a, str>),
}

impl Default for ForeignId<'_> {
    fn default() -> Self {
        ForeignId::Text(Cow::default())
    }
}

impl ForeignId<'_> {
    /// Returns whether the id is absent.
    pub(crate) fn is_empty(&self) -> bool {
        matches!(self, ForeignId::Text(text) if text.is_empty())
    }

    /// Returns whether the id is present and not all zeros.
    pub(crate) fn is_id(&self) -> bool {
        match self {
            ForeignId::Number(_) => true,
            ForeignId::Text(text) => text.bytes().any(|byte| byte != b'0'),
        }
    }

    pub(crate) fn trace_id(&self) -> TraceId {
        match self {
            ForeignId::Number(number) => TraceId(*number),
            ForeignId::Text(text) => foreign_trace_id(text),
        }
    }

    pub(crate) fn span_id(&self) -> SpanId {
        match self {
            ForeignId::Number(number) => SpanId(*number as u64),
            ForeignId::Text(text) => foreign_span_id(text),
        }
    }

    fn as_written(&self) -> Cow<'_, str> {
        match self {
            ForeignId::Number(number) => format!("{number:x}").into(),
            ForeignId::Text(text) => Cow::Borrowed(text),
        }
    }
}

/// Keeps a span's ids as attributes if they are not hexadecimal.
#[inline]
pub(crate) fn keep_nonstandard_ids(
    span: &mut Span,
    ids: [&ForeignId<'_>; 2],
    interner: &mut Interner,
) {
    if ids.iter().any(|id| matches!(id, ForeignId::Text(_))) {
        let [of_trace, of_span] = ids.map(ForeignId::as_written);
        keep_foreign_ids(span, [&of_trace, &of_span], interner);
    }
}

/// Converts an id in any notation to a trace id. The mapping is the same across files.
///
/// Hexadecimal ids keep their value. Decimal ids, as in CockroachDB, are read as hexadecimal if
/// they fit, so they display as written. Anything else is hashed, including zero, which means
/// "none" in OpenTelemetry.
pub fn foreign_trace_id(text: &str) -> TraceId {
    TraceId(hexadecimal(bare(text).as_bytes(), 32).unwrap_or_else(|| fnv1a_128(text)))
}

/// Like [`foreign_trace_id`], for a span id.
pub fn foreign_span_id(text: &str) -> SpanId {
    if let Some(number) = hexadecimal(bare(text).as_bytes(), 16) {
        return SpanId(number as u64);
    }
    let hash = fnv1a_128(text);
    // Fold both halves, and avoid zero, which means "no span".
    SpanId(((hash >> 64) as u64 ^ hash as u64).max(1))
}

/// Strips the prefix that some producers put before hexadecimal digits.
fn bare(text: &str) -> &str {
    text.strip_prefix("0x").unwrap_or(text)
}

/// Keeps a span's original ids as attributes if its numeric ids display differently.
pub fn keep_foreign_ids(span: &mut Span, ids: [&str; 2], interner: &mut Interner) {
    let is_shown = |text: &str, shown: String| {
        let digits = bare(text).trim_start_matches('0');
        digits.eq_ignore_ascii_case(shown.trim_start_matches('0'))
    };
    let shown = [span.trace_id.to_string(), span.span_id.to_string()];
    for ((text, shown), key) in
        ids.into_iter().zip(shown).zip([ORIGINAL_TRACE_ID, ORIGINAL_SPAN_ID])
    {
        if !is_shown(text, shown) && span.attribute(key).is_none() {
            let value = Value::Str(interner.text(text));
            span.attributes.push(Attribute { key: interner.text(key), value });
        }
    }
}

/// Computes the 128-bit FNV-1a hash. It is small, stable across releases, and wide enough that ids
/// in one file do not collide by accident.
pub fn fnv1a_128(text: &str) -> u128 {
    const OFFSET: u128 = 0x6c62272e07bb014262b821756295c58d;
    fnv1a_128_after(OFFSET, text)
}

/// Continues an FNV-1a `hash` with more text.
pub(crate) fn fnv1a_128_after(hash: u128, text: &str) -> u128 {
    const PRIME: u128 = 0x0000000001000000000000000000013b;
    text.bytes().fold(hash, |hash, byte| (hash ^ u128::from(byte)).wrapping_mul(PRIME)).max(1)
}

/// Normalizes an id: strips UUID dashes and X-Ray's version prefix, and decodes the base64 of
/// protobuf JSON.
pub fn bare_id(text: &str) -> String {
    if matches!((text.len(), text.ends_with('=')), (12 | 24, true))
        && let Ok(bytes) = base64_bytes(text.as_bytes())
    {
        return bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    }
    // A leading dash is a sign.
    if text.starts_with('-') {
        return text.to_owned();
    }
    let digits = text.strip_prefix("1-").filter(|rest| rest.len() == 33).unwrap_or(text);
    let bare: String = digits.chars().filter(|character| *character != '-').collect();
    match bare.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        true => bare,
        false => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn foreign_ids_keep_their_digits_or_get_a_stable_number() {
        assert_eq!(foreign_trace_id("1f"), TraceId(0x1f));
        assert_eq!(foreign_trace_id("0x1F"), TraceId(0x1f));
        assert_eq!(foreign_trace_id("3820025369359072449").to_string().len(), 32);
        assert!(
            foreign_trace_id("3820025369359072449").to_string().ends_with("03820025369359072449")
        );
        assert_eq!(foreign_trace_id("Gate-7"), foreign_trace_id("Gate-7"));
        assert_ne!(foreign_trace_id("Gate-7"), foreign_trace_id("Gate-8"));
        assert_ne!(foreign_span_id("0"), SpanId(0), "zero is no span, so it cannot stay");
        assert_ne!(foreign_span_id("2798587787161586016"), foreign_span_id("2798587787161586017"));
    }

    #[test]
    fn hexadecimal_parsing_matches_std() {
        for (at, byte) in (0..19).flat_map(|at| (0..=255).map(move |byte| (at, byte))) {
            let mut text = *b"0123456789aBcDeF9fA";
            text[at] = byte;
            let digits = str::from_utf8(&text).ok().filter(|_| byte.is_ascii_hexdigit());
            let expected = digits.and_then(|text| u128::from_str_radix(text, 16).ok());
            assert_eq!(all_hexadecimal(&text), expected, "{text:?}");
        }
    }

    #[test]
    fn id_encoding_is_detected_by_length() {
        assert_eq!(otlp_id::<16>(b"000000000000000000000000000000fF"), Some(0xff));
        assert_eq!(otlp_id::<16>(b"AAAAAAAAAAAAAAAAAAAAAQ=="), Some(1));
        assert_eq!(otlp_id::<16>(b"_____________________w"), Some(u128::MAX));
        assert_eq!(otlp_id::<8>(b"AAAAAAAAAQI="), Some(0x102));
        assert_eq!(otlp_id::<16>(b"AAAAAAAAAQI="), Some(0x102), "a trace id of 64 bits");
        assert_eq!(otlp_id::<8>(b""), Some(0));
        assert_eq!(otlp_id::<8>(b"12345"), Some(0x12345), "the zeros in front are lost");
        assert_eq!(
            otlp_id::<16>(b"4bf92f35-77b3-4da6-a3ce-929d0e0e4736").map(|id| id >> 120),
            Some(0x4b)
        );
        for wrong in ["000000000000000g", "AAAAAAAAAAAAAAAAAAAAAQ==", "x"] {
            assert_eq!(otlp_id::<8>(wrong.as_bytes()), None);
        }
    }
}
