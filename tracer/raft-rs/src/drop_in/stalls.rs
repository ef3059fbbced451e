//! Finds the stalls of a store: gaps between its calls, to any Raft group, in which work waited.
//!
//! An idle loop has gaps too. So a gap is a stall only from the moment at which one of these waited: a `Ready`
//! with entries or state, a tick, or the thread itself for a CPU. A request is no such evidence, because a host
//! may hold it for a batch, or poll its queue on a timer. Each group adds its evidence with its first call after
//! the gap, so the latest gap stays open.

use std::sync::atomic::{AtomicU64, Ordering};

use raftlens_record::internal::fork::ForkMutex;

use super::facts::{Fact, Stall};
use super::{LONG_NS, Period, length, meter};

/// The interval of the empty stalls in the span convention, in nanoseconds.
const MARKER_INTERVAL_NS: u64 = 10_000_000_000;

/// When a group expects its next tick, in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct NextTick {
    pub(super) due_ns: u64,
    pub(super) interval_ns: u64,
}

impl NextTick {
    /// Whether the tick was overdue at the end of a gap in the calls of its store.
    ///
    /// Many loops look at their tick timer only when a message or a timeout wakes them, so a tick can be one
    /// interval late without a stall. A group whose tick was later than that before the gap hibernates.
    pub(super) fn is_missed_in(self, gap: &Period) -> bool {
        let latest_ns = self.due_ns.saturating_add(self.interval_ns);
        gap.start <= latest_ns && gap.end >= latest_ns.saturating_add(LONG_NS)
    }
}

/// The calls of one store.
pub(super) struct Stalls {
    last_call_ns: AtomicU64,
    next_marker_ns: AtomicU64,
    /// The latest long gap. It is no stall while its `since_ns` is near its end.
    latest: ForkMutex<Option<Stall>>,
}

impl Stalls {
    pub(super) fn new(now_ns: u64) -> Stalls {
        Stalls {
            last_call_ns: AtomicU64::new(now_ns),
            next_marker_ns: AtomicU64::new(now_ns),
            latest: ForkMutex::default(),
        }
    }

    /// Returns the time of the last call, in nanoseconds.
    pub(super) fn last_call_ns(&self) -> u64 {
        self.last_call_ns.load(Ordering::Relaxed)
    }

    /// Notes a call. If it ends a gap, the gap before is final.
    pub(super) fn on_call(&self, now_ns: u64, facts: &mut Vec<Fact>) {
        let gap = self.last_call_ns()..now_ns;
        self.last_call_ns.store(now_ns.max(gap.start), Ordering::Relaxed);
        if length(&gap) < LONG_NS {
            return;
        }

        // A thread that waits for a CPU has work. It gets to its next call when that wait ends.
        let usage = meter::usage_during(&gap);
        let run_queue_ns = usage.as_ref().map_or(0, meter::run_queue_ns);
        let since_ns = now_ns.saturating_sub(run_queue_ns).max(gap.start);

        let stall = Stall { usage, ..Stall::new(gap, since_ns) };
        facts.extend(self.latest.lock().replace(stall).and_then(if_stall));
    }

    /// Notes the first call to a group after a gap, in which it held a `Ready` if it `is_busy`.
    pub(super) fn on_resumed(&self, is_busy: bool, tick: Option<NextTick>, own_gap: &Period) {
        let Some(stall) = &mut *self.latest.lock() else { return };

        // The group has made a call since.
        if stall.gap.end <= own_gap.start {
            return;
        }
        if let Some(since_ns) = waiting_since(is_busy, tick, &stall.gap) {
            stall.since_ns = stall.since_ns.min(since_ns);
        }
    }

    /// Adds an empty stall, if one is due.
    pub(super) fn on_tick(&self, now_ns: u64, facts: &mut Vec<Fact>) {
        if now_ns >= self.next_marker_ns.load(Ordering::Relaxed) {
            self.next_marker_ns.store(now_ns.saturating_add(MARKER_INTERVAL_NS), Ordering::Relaxed);
            facts.push(Fact::Stall(Box::new(Stall::marker(now_ns))));
        }
    }

    /// Returns the latest gap if it is a stall.
    pub(super) fn latest(&self) -> Option<Fact> {
        self.latest.lock().clone().and_then(if_stall)
    }

    /// Like [`latest`](Self::latest), and removes it.
    pub(super) fn take_latest(&self) -> Option<Fact> {
        self.latest.lock().take().and_then(if_stall)
    }

    /// Returns the stall that goes on, as far as one group shows it: by a `Ready`, or by a missed tick.
    pub(super) fn ongoing(
        &self,
        is_busy: bool,
        tick: Option<NextTick>,
        now_ns: u64,
    ) -> Option<Stall> {
        let gap = self.last_call_ns()..now_ns;
        let since_ns = waiting_since(is_busy, tick, &gap)?;
        Some(Stall::new(gap, since_ns)).filter(is_stall)
    }
}

/// Returns since when the work of one group waited in a gap, in nanoseconds.
fn waiting_since(is_busy: bool, tick: Option<NextTick>, gap: &Period) -> Option<u64> {
    if is_busy {
        return Some(gap.start);
    }
    let tick = tick.filter(|tick| tick.is_missed_in(gap))?;
    Some(tick.due_ns.max(gap.start))
}

fn if_stall(stall: Stall) -> Option<Fact> {
    is_stall(&stall).then(|| Fact::Stall(Box::new(stall)))
}

fn is_stall(stall: &Stall) -> bool {
    stall.gap.end.saturating_sub(stall.since_ns) >= LONG_NS
}
