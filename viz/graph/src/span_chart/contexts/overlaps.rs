//! Counts how often the callees of one span overlap in time.

use std::ops::Range;

use foldhash::HashMap;
use raftlens_model::Span;
use raftlens_model::view::polls::nanoseconds;
use raftlens_model::view::recorded::{BUSY, IDLE};

use super::ContextId;

/// Maximum number of open callees that a call is compared with, which keeps the sweep linear.
const MAX_OPEN: usize = 16;
/// Two calls overlap from 1/N of the shorter one. A span often ends just after the next has begun.
const OVERLAP_DIVISOR: u64 = 10;
/// One tick of the coarsest clocks of SDKs, in nanoseconds.
pub(super) const TICK_NS: u64 = 1_000_000;

/// The overlaps so far.
#[derive(Clone, Default)]
pub(crate) struct Overlaps {
    /// The number of calls of the second context that began during one of the first.
    pub(crate) counts: HashMap<(ContextId, ContextId), u64>,
    /// For the current caller: the call of each context that ends last.
    open: Vec<(ContextId, Range<u64>)>,
}

impl Overlaps {
    pub(super) fn start_caller(&mut self) {
        self.open.clear();
    }

    /// Adds a call of the current caller. Calls must come in order of their start.
    pub(super) fn add(&mut self, id: ContextId, time_ns: Range<u64>) {
        self.open.retain(|(_, open_ns)| open_ns.end > time_ns.start);
        for (other, _) in self.open.iter().filter(|(_, open_ns)| overlap(open_ns, &time_ns)) {
            *self.counts.entry((*other, id)).or_default() += 1;
        }

        match self.open.iter().position(|(other, _)| *other == id) {
            Some(at) if self.open[at].1.end < time_ns.end => self.open[at].1 = time_ns,
            None if self.open.len() < MAX_OPEN => self.open.push((id, time_ns)),
            _ => {}
        }
    }
}

fn overlap(earlier: &Range<u64>, later: &Range<u64>) -> bool {
    let shared_ns = earlier.end.min(later.end).saturating_sub(later.start);
    let shorter_ns = earlier.end.saturating_sub(earlier.start).min(later.end - later.start);

    // An SDK that rounds its start times lets short successive calls start at once.
    // A log rounds the ends instead, from which the starts are computed.
    let is_rounded = [[earlier.start, later.start], [earlier.end, later.end]]
        .iter()
        .any(|times| times.iter().all(|ns| ns.is_multiple_of(TICK_NS)));
    shared_ns > (shorter_ns / OVERLAP_DIVISOR).max(if is_rounded { TICK_NS } else { 0 })
}

/// Returns the latest time at which a span can have started, in nanoseconds since the Unix epoch.
///
/// A log of `tracing` has the end of a span, and its busy and idle times to three digits. So `3.14s` puts
/// its start up to 5 ms too early, which may be before the call that it follows.
pub(super) fn latest_start_ns(span: &Span) -> u64 {
    let logged = |key| span.attribute(key).and_then(nanoseconds).and_then(rounding_error_ns);
    let error_ns = logged(BUSY).and_then(|busy_ns| Some(busy_ns + logged(IDLE)?));
    span.start_ns + error_ns.unwrap_or(0).min(span.duration_ns())
}

/// Returns half a unit of the third digit of a duration in nanoseconds, if it has no further digits.
fn rounding_error_ns(ns: u64) -> Option<u64> {
    let unit_ns = 10_u64.pow(ns.max(1).ilog10().saturating_sub(2));
    ns.is_multiple_of(unit_ns).then_some(unit_ns / 2)
}
