//! Matches trace IDs against what a user typed: a whole ID in any notation, or its first digits.

use raftlens_formats::internal::format::foreign_trace_id;
use raftlens_model::TraceId;

/// Hexadecimal digits in a trace ID.
const DIGITS: u32 = 32;

/// A trace ID or its prefix.
#[derive(Clone, Copy, Debug)]
pub struct TraceQuery {
    /// The ID that the text has in the notation of an input that is not hexadecimal.
    foreign: TraceId,
    /// The value and the number of its digits, if it is hexadecimal.
    digits: Option<(u128, u32)>,
}

impl TraceQuery {
    /// Parses any text.
    pub fn new(text: &str) -> TraceQuery {
        let is_hex =
            text.len() <= DIGITS as usize && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let value = u128::from_str_radix(text, 16).ok().filter(|_| is_hex);
        TraceQuery {
            foreign: foreign_trace_id(text),
            digits: value.map(|value| (value, text.len() as u32)),
        }
    }

    /// Whether it is the whole of `id`.
    pub fn equals(self, id: TraceId) -> bool {
        id == self.foreign || self.digits.is_some_and(|(value, _)| value == id.0)
    }

    /// Whether it is the whole of `id` or its start. A 64-bit ID may be written with 16 digits, and
    /// any without its leading zeros.
    pub fn matches(self, id: TraceId) -> bool {
        let Some((value, count)) = self.digits else { return self.equals(id) };
        let significant = DIGITS - id.0.leading_zeros() / 4;

        let widths = [DIGITS, significant.max(DIGITS / 2), significant];
        self.equals(id)
            || widths.iter().any(|width| *width >= count && id.0 >> (4 * (width - count)) == value)
    }
}
