//! The tracing data that a host sends with an RPC, as one line of ASCII that fits an HTTP header.
//!
//! ```text
//! <sender's store id> <origin: read, write or none> <traceparent or -> [<kept trace id>]...
//! ```

use std::fmt;

use raftlens_record::TraceContext;
use raftlens_record::model::TraceId;

/// Maximum number of kept trace ids per RPC: about 2 KiB, a quarter of common header size limits.
pub(crate) const MAX_KEPT_IDS: usize = 64;

/// The kind of request that caused an RPC.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    Read,
    Write,
    None,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    pub(crate) from_store: i64,
    pub(crate) origin: Origin,
    /// The span that caused the RPC.
    pub(crate) context: Option<TraceContext>,
    /// Traces that the sender's flight recorder has kept.
    pub(crate) kept: Vec<TraceId>,
}

impl Header {
    /// Returns `None` for the empty text of an untraced sender, and for any other malformed one.
    pub(crate) fn parse(text: &str) -> Option<Header> {
        let mut fields = text.split(' ');
        let trace_id = |hex| u128::from_str_radix(hex, 16).ok().map(TraceId);
        Some(Header {
            from_store: fields.next()?.parse().ok()?,
            origin: match fields.next()? {
                "read" => Origin::Read,
                "write" => Origin::Write,
                _ => Origin::None,
            },
            context: fields.next()?.parse().ok(),
            kept: fields.take(MAX_KEPT_IDS).map(trace_id).collect::<Option<_>>()?,
        })
    }
}

impl fmt::Display for Header {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let origin = match self.origin {
            Origin::Read => "read",
            Origin::Write => "write",
            Origin::None => "none",
        };
        write!(f, "{} {origin} ", self.from_store)?;
        match self.context {
            Some(context) => write!(f, "{context}")?,
            None => f.write_str("-")?,
        }
        self.kept.iter().try_for_each(|id| write!(f, " {:x}", id.0))
    }
}

#[cfg(test)]
mod tests {
    use raftlens_record::model::SpanId;

    use super::*;

    #[test]
    fn a_header_round_trips() {
        let context = TraceContext { trace_id: TraceId(7), span_id: SpanId(9), flags: 1 };
        for (context, kept) in
            [(Some(context), vec![TraceId(u128::MAX), TraceId(1)]), (None, vec![])]
        {
            for origin in [Origin::Read, Origin::Write, Origin::None] {
                let header = Header { from_store: 3, origin, context, kept: kept.clone() };
                assert_eq!(Header::parse(&header.to_string()), Some(header));
            }
        }
    }

    #[test]
    fn a_malformed_header_is_ignored() {
        for text in ["", "1", "1 read", "x read -", "1 read - g", "\u{e9} \0"] {
            assert_eq!(Header::parse(text), None, "{text:?}");
        }
    }
}
