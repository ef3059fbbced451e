//! Attributes that a recorder adds to a span: why it was kept, its busy time and its message size.

use crate::{Span, Value};

/// The flight recorder's reasons for keeping a trace, on its local root span.
pub const KEPT: &str = "raftlens.kept";
/// The time in which a `tracing` span was entered, in nanoseconds, as tracing-opentelemetry records
/// it.
pub const BUSY: &str = "busy_ns";
/// The time in which it was open but not entered, in nanoseconds.
const IDLE: &str = "idle_ns";
/// The size of the entries or the snapshot in a Raft message, in bytes.
pub const MESSAGE_BYTES: &str = "message.size_bytes";

/// Why the flight recorder kept a trace. Neither flag is set for errors and linked traces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sampling {
    /// It was sampled regardless of its latency.
    pub is_baseline: bool,
    /// It exceeded a fixed latency threshold.
    pub is_slow: bool,
}

impl Sampling {
    /// Parses the value of [`KEPT`].
    pub fn parse(reasons: &Value) -> Option<Sampling> {
        let reasons = reasons.as_str()?;
        let has = |reason| reasons.split(',').any(|found| found == reason);
        Some(Sampling { is_baseline: has("baseline"), is_slow: has("slow") || has("stage") })
    }
}

/// Returns the percentage of its time in which a span was entered.
pub fn busy_percent(span: &Span) -> Option<u8> {
    let ns = |key| {
        let value = span.attribute(key)?;
        let number = value.as_int().or_else(|| value.as_str()?.parse().ok())?;
        u128::try_from(number).ok()
    };
    let (busy, idle) = (ns(BUSY)?, ns(IDLE)?);
    u8::try_from((busy * 100).checked_div(busy + idle)?).ok()
}

/// Parses the value of [`MESSAGE_BYTES`]. It saturates at 4 GiB.
pub fn bytes(size: &Value) -> Option<u32> {
    u32::try_from(size.as_int()?.min(u32::MAX.into())).ok()
}
