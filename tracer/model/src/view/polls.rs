//! What the flight recorder has measured of a span's polls: its attributes, and the facts that they state.
//!
//! An attribute is absent if its fact is unknown, or does not hold. `busy_ns` and `idle_ns` are in
//! [`recorded`](super::recorded), since tracing-opentelemetry writes them too.

use crate::{Span, Value};

/// The ID of the tokio task that runs the span.
pub const TASK: &str = "raftlens.task";
/// `true` if that is not the task of its parent.
pub const SPAWNED: &str = "raftlens.spawned";
/// For a spawned span: the time from its end until its parent was polled, in nanoseconds.
pub const PARENT_RESUMED: &str = "raftlens.parent_resumed_after_ns";
/// The longest time for which it was entered at once, in nanoseconds, if it was entered several times.
pub const LONGEST_POLL: &str = "raftlens.longest_poll_ns";
/// [`CANCELLED`] or [`PANICKED`].
pub const OUTCOME: &str = "raftlens.outcome";
/// Its future was dropped while it was waiting.
pub const CANCELLED: &str = "cancelled";
/// A panic unwound through it.
pub const PANICKED: &str = "panicked";
/// If the span starts at its first entry: the time since its creation, in nanoseconds.
pub const CREATED_BEFORE: &str = "raftlens.created_before_ns";
/// If it starts at its creation: the time until its first entry, in nanoseconds.
pub const FIRST_ENTRY: &str = "raftlens.first_entry_after_ns";

/// The time within which one poll directly follows another, in nanoseconds. A wake-up takes microseconds.
pub const WAKE_UP_NS: u64 = 1_000_000;
/// On a busy runtime, a task is awaited if its parent runs within 1/N of its duration.
const RESUME_DIVISOR: u64 = 4;

/// How a span ran. All is `false` or zero if its polls were not recorded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Polls {
    /// Whether it ran in a tokio task.
    pub has_task: bool,
    /// Whether it was entered several times, as a future is.
    pub is_future: bool,
    /// Whether its task is not that of its parent.
    pub is_spawned: bool,
    /// Whether it is spawned, and its end did not wake its parent.
    pub is_unawaited: bool,
    /// Whether its future was dropped while it was waiting.
    pub is_cancelled: bool,
    /// The percentage of its duration that passed before its first poll.
    pub unscheduled_percent: u8,
}

impl Polls {
    /// Reads the attributes of a span.
    pub fn of(span: &Span) -> Polls {
        let mut polls = Polls::default();
        for attribute in &span.attributes {
            match &*attribute.key {
                TASK => polls.has_task = true,
                LONGEST_POLL => polls.is_future = true,
                SPAWNED => polls.is_spawned = true,
                OUTCOME => polls.is_cancelled = attribute.value.as_str() == Some(CANCELLED),
                FIRST_ENTRY => {
                    let waited_ns = u128::from(nanoseconds(&attribute.value).unwrap_or(0));
                    let percent = waited_ns * 100 / u128::from(span.duration_ns().max(1));
                    polls.unscheduled_percent = percent.min(100) as u8;
                }
                PARENT_RESUMED => {
                    let limit_ns = resume_limit_ns(span.duration_ns());
                    polls.is_unawaited = nanoseconds(&attribute.value) > Some(limit_ns);
                }
                _ => {}
            }
        }
        polls
    }
}

/// Returns the time within which a span that waited for a task of some duration runs again, in nanoseconds.
pub fn resume_limit_ns(duration_ns: u64) -> u64 {
    WAKE_UP_NS.max(duration_ns / RESUME_DIVISOR)
}

/// Returns the value of a duration attribute.
pub fn nanoseconds(value: &Value) -> Option<u64> {
    u64::try_from(super::integer(value)?).ok()
}
