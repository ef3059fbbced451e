//! Attributes that a recorder adds to a span: why it was kept, what was dropped, its busy time and its
//! message size.

use super::polls::nanoseconds;
use crate::{Span, Value};

/// The flight recorder's reasons for keeping a trace, on its local root span.
pub const KEPT: &str = "raftlens.kept";
/// The time in which a `tracing` span was entered, in nanoseconds, as tracing-opentelemetry records
/// it.
pub const BUSY: &str = "busy_ns";
/// The time in which it was open but not entered, in nanoseconds.
pub const IDLE: &str = "idle_ns";
/// On a local root span: the number of spans, events and links of its trace that had no room.
pub const DROPPED_ENTRIES: &str = "raftlens.dropped_entries";
/// On the first span of a dump: the number of whole traces that had no room.
pub const DROPPED_TRACES: &str = "raftlens.dropped_traces";
/// From the one-line chart: `true` if other calls of its callsite and name were dropped.
pub const SAMPLED: &str = "raftlens.sampled";
/// The size of the entries or the snapshot in a Raft message, in bytes.
pub const MESSAGE_BYTES: &str = "message.size_bytes";
/// The time in which a Raft loop took no input, before it took a message or the report of another thread, in
/// nanoseconds.
pub const UNSEEN: &str = "raft.unseen_ns";

/// Why the flight recorder kept a trace. Neither flag is set for errors and linked traces, or if the
/// program asked for it.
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

        // While all traces are kept, the other rules still apply, but select nothing.
        let is_sampled = !has("manual");
        Some(Sampling {
            is_baseline: is_sampled && has("baseline"),
            is_slow: is_sampled && (has("slow") || has("stage")),
        })
    }
}

/// What a recorder has dropped for lack of memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Dropped {
    /// The number of spans, events and links. The descendants of a dropped span are not counted.
    pub entries: u32,
    /// The number of whole traces.
    pub traces: u32,
}

impl Dropped {
    /// Reads the counts of a span. They saturate.
    pub fn of(span: &Span) -> Dropped {
        let count = |key| span.attribute(key).and_then(bytes).unwrap_or(0);
        Dropped { entries: count(DROPPED_ENTRIES), traces: count(DROPPED_TRACES) }
    }

    /// Adds the counts of another span.
    pub fn add(&mut self, other: Dropped) {
        self.entries = self.entries.saturating_add(other.entries);
        self.traces = self.traces.saturating_add(other.traces);
    }

    /// Names the counts, as in `2 requests, and at least 40 spans or events`; `None` if both are zero.
    pub fn describe(self) -> Option<String> {
        let requests = (self.traces > 0).then(|| match self.traces {
            1 => "1 request".to_owned(),
            count => format!("{count} requests"),
        });
        let entries = (self.entries > 0).then(|| match self.entries {
            1 => "at least 1 span or event".to_owned(),
            count => format!("at least {count} spans or events"),
        });
        [requests, entries].into_iter().flatten().reduce(|one, other| format!("{one}, and {other}"))
    }
}

/// Returns the percentage of its time in which a span was entered.
pub fn busy_percent(span: &Span) -> Option<u8> {
    let ns = |key| span.attribute(key).and_then(nanoseconds).map(u128::from);
    let (busy, idle) = (ns(BUSY)?, ns(IDLE)?);
    u8::try_from((busy * 100).checked_div(busy + idle)?).ok()
}

/// Parses the value of [`MESSAGE_BYTES`]. It saturates at 4 GiB.
pub fn bytes(size: &Value) -> Option<u32> {
    u32::try_from(super::integer(size)?.min(u32::MAX.into())).ok()
}
