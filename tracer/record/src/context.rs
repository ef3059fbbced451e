//! The trace context that a span propagates across queues, callbacks and nodes.
//!
//! It is plain data, so code that records nothing can still carry it. `otel_context.rs` extracts it
//! from spans and injects it into them.

use std::fmt;
use std::str::FromStr;

use raftlens_model::{SpanId, TraceId};

/// The W3C `sampled` trace flag.
pub(crate) const SAMPLED: u8 = 1;

/// The ids and flags of a span: small, `Copy`, and valid after the span has ended.
///
/// Its text form is the W3C `traceparent` header, version `00`:
///
/// ```
/// use raftlens_record::TraceContext;
///
/// let text = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
/// let context: TraceContext = text.parse()?;
/// assert!(context.is_sampled());
/// assert_eq!(context.to_string(), text);
/// # Ok::<(), raftlens_record::TraceParentError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TraceContext {
    /// The trace id; never zero.
    pub trace_id: TraceId,
    /// The span id; never zero.
    pub span_id: SpanId,
    /// W3C trace flags; bit 0 is `sampled`.
    pub flags: u8,
}

impl TraceContext {
    /// Whether the span is recorded, so that links to it can be resolved. In a trace that continues
    /// another process's, the flight recorder passes on the caller's flag, and records regardless.
    pub fn is_sampled(self) -> bool {
        self.flags & SAMPLED != 0
    }
}

impl fmt::Display for TraceContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "00-{}-{}-{:02x}", self.trace_id, self.span_id, self.flags)
    }
}

/// An error in parsing a `traceparent`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TraceParentError {
    /// The text is too short, or its separators are misplaced.
    Malformed(String),
    /// A character is not a lowercase hexadecimal digit.
    NotHexadecimal {
        /// The zero-based byte offset.
        byte: usize,
        /// The offending character.
        found: char,
    },
    /// Version `ff` is forbidden by the specification.
    ForbiddenVersion,
    /// The trace id is all zero.
    ZeroTraceId,
    /// The span id is all zero.
    ZeroSpanId,
}

// Not derived, so that the recorder builds without a procedural macro.
impl fmt::Display for TraceParentError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Malformed(text) => write!(
                f,
                "the traceparent {text:?} is not of the form 00-<32 hex>-<16 hex>-<2 hex>; pass on \
                 the header as it was received"
            ),
            Self::NotHexadecimal { byte, found } => write!(
                f,
                "the traceparent has {found:?} at byte {byte}, expected a hexadecimal digit 0-9 or \
                 a-f"
            ),
            Self::ForbiddenVersion => {
                f.write_str("the traceparent has version ff, which W3C forbids; start a new trace")
            }
            Self::ZeroTraceId => {
                f.write_str("the trace id of the traceparent is all zero; start a new trace")
            }
            Self::ZeroSpanId => {
                f.write_str("the span id of the traceparent is all zero; start a new trace")
            }
        }
    }
}

impl std::error::Error for TraceParentError {}

/// The length of version 00 in bytes, and the minimum for later versions.
const LENGTH: usize = 55;

impl FromStr for TraceContext {
    type Err = TraceParentError;

    fn from_str(text: &str) -> Result<Self, TraceParentError> {
        let malformed = || TraceParentError::Malformed(text.chars().take(80).collect());
        let bytes = text.as_bytes();
        if bytes.len() < LENGTH || [2, 35, 52].iter().any(|place| bytes[*place] != b'-') {
            return Err(malformed());
        }
        let version = digits(text, 0, 2)?;
        if version == 0xff {
            return Err(TraceParentError::ForbiddenVersion);
        }
        // A later version may append fields after another dash; version 00 may not.
        let has_more = bytes.len() > LENGTH;
        if has_more && (version == 0 || bytes[LENGTH] != b'-') {
            return Err(malformed());
        }
        let trace_id = TraceId(digits(text, 3, 35)?);
        let span_id = SpanId(digits(text, 36, 52)? as u64);
        let flags = digits(text, 53, LENGTH)? as u8;
        match (trace_id.0, span_id.0) {
            (0, _) => Err(TraceParentError::ZeroTraceId),
            (_, 0) => Err(TraceParentError::ZeroSpanId),
            _ => Ok(TraceContext { trace_id, span_id, flags }),
        }
    }
}

/// Parses the hexadecimal digits in `start..end`, which must be in bounds.
fn digits(text: &str, start: usize, end: usize) -> Result<u128, TraceParentError> {
    let bytes = &text.as_bytes()[start..end];
    bytes.iter().enumerate().try_fold(0, |number, (index, byte)| {
        let digit = match byte {
            b'0'..=b'9' => byte - b'0',
            b'a'..=b'f' => byte - b'a' + 10,
            _ => {
                let byte = start + index;
                let found = text.get(byte..).and_then(|rest| rest.chars().next());
                let found = found.unwrap_or(char::REPLACEMENT_CHARACTER);
                return Err(TraceParentError::NotHexadecimal { byte, found });
            }
        };
        Ok(number << 4 | u128::from(digit))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

    #[test]
    fn traceparent_round_trips() {
        let context = TraceContext { trace_id: TraceId(7), span_id: SpanId(u64::MAX), flags: 0 };
        assert_eq!(context.to_string().parse(), Ok(context));
        assert!(!context.is_sampled());
        let later = GOOD.replacen("00-", "cc-", 1) + "-what-comes-later";
        assert_eq!(later.parse::<TraceContext>(), GOOD.parse());
    }

    #[test]
    fn every_fault_has_its_error() {
        let error = |text: String| text.parse::<TraceContext>().unwrap_err();
        let malformed = |text: &str| matches!(error(text.into()), TraceParentError::Malformed(_));
        assert!(malformed("") && malformed("00-") && malformed(&format!("{GOOD}-more")));
        assert!(malformed(&GOOD.replace('-', "_")) && malformed(&"é".repeat(40)));
        let upper = error(GOOD.replace('f', "F"));
        assert_eq!(upper, TraceParentError::NotHexadecimal { byte: 5, found: 'F' });
        let wide = error(GOOD.replacen("0af", "0é", 1));
        assert_eq!(wide, TraceParentError::NotHexadecimal { byte: 4, found: 'é' });
        assert_eq!(error(GOOD.replacen("00-", "ff-", 1)), TraceParentError::ForbiddenVersion);
        let zero_trace = GOOD.replace("0af7651916cd43dd8448eb211c80319c", &"0".repeat(32));
        assert_eq!(error(zero_trace), TraceParentError::ZeroTraceId);
        let zero_span = GOOD.replace("b7ad6b7169203331", &"0".repeat(16));
        assert_eq!(error(zero_span), TraceParentError::ZeroSpanId);
    }
}
