//! Decides which spans a chart records while its thread cannot keep up.
//!
//! The decision falls at the start of a request, or of a subtree below a span that stays open, and holds for all
//! spans in it. So what is recorded is whole.
//!
//! The method is Flow Random Early Drop (Lin and Morris, SIGCOMM 1997), with a callsite as the flow. The share that
//! is recorded falls as the backlog grows, until that is steady. A callsite with little in the backlog is always
//! recorded, which keeps the phases of a program. Dropping only at a full backlog would favour whatever follows a
//! long request. The rare routes of a busy callsite have a reserve (`reserve.rs`).

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tracing::span::Attributes;

use crate::recorder::callsites::ByCallsite;
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::thread::Thread;
use crate::recorder::recording::{Parent, Recording};
use crate::recorder::reserve::{NameHash, Reserve};

/// The fill of the backlog from which requests are dropped. Below it, the thread may pause for tens of milliseconds.
const REQUEST_FILL: f64 = 0.625;
/// The same for subtrees. They go later, so that a request of thousands of spans stays whole if it can.
const SUBTREE_FILL: f64 = 0.8125;
/// The share that is recorded halves with each such step of the fill: twelve times from one of those to the next.
const HALVING_STEP: f64 = (SUBTREE_FILL - REQUEST_FILL) / 12.0;
/// The fill up to which a reserved call is recorded. A thread that slows down can find its backlog over the limit.
const RESERVE_FILL: f64 = 1.25;
/// 2^64 over the golden ratio. Its multiples are evenly spread, also for every Nth call (Weyl, 1916).
const GOLDEN_STEP: u64 = 0x9e37_79b9_7f4a_7c15;

/// The longest wait for an exact count. The thread adds up a full backlog in about a second.
const MAX_WAIT: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_micros(250);

/// What a program does if its chart cannot keep up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Overload {
    /// It goes on, and whole requests or subtrees are not recorded.
    #[default]
    Drop,
    /// It waits for the chart's thread.
    Wait,
    /// There is no such thread: the program is a test, which adds up its spans itself.
    Collect,
}

/// The spans that are recorded or dropped together.
#[derive(Clone, Copy)]
enum Unit {
    Request,
    Subtree,
}

/// The draws for one callsite.
#[derive(Default)]
struct Flow {
    position: AtomicU64,
    /// Whether a call has lost its draw. It was then dropped, unless its name had a reserve.
    has_lost_draw: AtomicBool,
    /// Whether a call was dropped whose name is not known.
    has_unnamed_drop: AtomicBool,
}

/// The state of the decision.
pub(super) struct Admission {
    pub(super) overload: Overload,
    flows: ByCallsite<Flow>,
    reserve: Reserve,
    /// The tick at which the chart has ended, or zero.
    stopped_at: AtomicU64,
    /// Whether a wait has timed out. No thread waits after that.
    is_stuck: AtomicBool,
}

impl Admission {
    pub(super) fn new(overload: Overload) -> Admission {
        Admission {
            overload,
            flows: ByCallsite::new(Flow::default),
            reserve: Reserve::new(),
            stopped_at: AtomicU64::new(0),
            is_stuck: AtomicBool::new(false),
        }
    }

    /// Admits nothing after this tick, unless it has stopped before.
    pub(super) fn stop(&self, now: u64) {
        let _ = self.stopped_at.compare_exchange(0, now, Ordering::Relaxed, Ordering::Relaxed);
    }

    pub(super) fn stopped_at(&self) -> Option<u64> {
        Some(self.stopped_at.load(Ordering::Relaxed)).filter(|tick| *tick != 0)
    }

    /// Whether a recorded span is one of a sample. `fields` are the words of those that it was created with.
    pub(super) fn is_sample(&self, callsite: u32, fields: &[u64]) -> bool {
        let flow = self.flows.at(callsite);
        if flow.has_unnamed_drop.load(Ordering::Relaxed) {
            return true;
        }

        // The last reserved call counts too: it may be the last one of its name that is recorded.
        flow.has_lost_draw.load(Ordering::Relaxed)
            && self.reserve.is_used_up(NameHash::of_recorded(callsite, fields))
    }

    /// Notes that a request or a subtree was dropped without a look at its name.
    pub(super) fn note_unnamed_drop(&self, callsite: u32) {
        // Only the first one writes, so the cache line stays shared.
        let has_unnamed_drop = &self.flows.at(callsite).has_unnamed_drop;
        if !has_unnamed_drop.load(Ordering::Relaxed) {
            has_unnamed_drop.store(true, Ordering::Relaxed);
        }
    }

    /// Whether any call has lost its draw.
    pub(super) fn was_overloaded(&self) -> bool {
        self.flows.all().iter().any(|flow| flow.has_lost_draw.load(Ordering::Relaxed))
    }

    pub(super) fn forget_drops(&self) {
        for flow in self.flows.all() {
            flow.has_lost_draw.store(false, Ordering::Relaxed);
            flow.has_unnamed_drop.store(false, Ordering::Relaxed);
        }
        self.reserve.refill();
    }
}

impl Recording {
    /// Whether a chart records a new span. One that `is_request` by its name is no part of the span around it.
    /// `take_reserved` is the last resort of a span that has lost its draw.
    #[inline(never)]
    pub(super) fn admits(
        &self,
        thread: &Thread,
        (parent, callsite): (Parent, u32),
        is_request: bool,
        take_reserved: &mut dyn FnMut() -> bool,
    ) -> bool {
        self.collector_thread.restart_after_fork();

        // A root span that a request starts, such as that of a background job, shares the fate of the request.
        let (outer, is_root) = match parent {
            Parent::Span(parent) => (Some(parent), false),
            Parent::None => (self.current(thread).filter(|_| !is_request), true),
        };
        let is_in_dropped = outer.is_some_and(SpanRef::is_nothing);
        if !is_root && !is_in_dropped && !outer.is_some_and(|parent| self.is_long_trace(parent)) {
            return true;
        }

        if self.admission.stopped_at().is_some() {
            return false;
        }
        let unit = if outer.is_some() { Unit::Subtree } else { Unit::Request };
        if is_in_dropped {
            // A job has its own node, which must say that it is a sample.
            if is_root {
                self.admission.note_unnamed_drop(callsite);
            }
        } else if self.has_room_for(unit, callsite) || take_reserved() {
            return true;
        }

        self.counters.count_unrecorded(thread.number());
        if is_root {
            self.counters.traces_without_room.add();
        } else if let Some(parent) = outer.filter(|_| !is_in_dropped) {
            self.counters.spans_without_room.add();
            self.count_dropped(parent);
        }
        false
    }

    fn has_room_for(&self, unit: Unit, callsite: u32) -> bool {
        let fill = self.backlog.fill();
        let first_fill = match unit {
            Unit::Request => REQUEST_FILL,
            Unit::Subtree => SUBTREE_FILL,
        };
        match self.admission.overload {
            Overload::Collect => return true,
            _ if fill < first_fill => return true,
            Overload::Wait if self.wait_for_room() => return true,
            Overload::Wait | Overload::Drop => {}
        }

        // The allowances of many callsites add up, so a full backlog takes only one trace of each.
        let own_fill = self.backlog.fill_of(callsite);
        let is_full = fill >= 1.0;
        if own_fill == 0.0 || own_fill < 1.0 && !is_full {
            return true;
        }

        let flow = self.admission.flows.at(callsite);
        let draw = flow.position.fetch_add(GOLDEN_STEP, Ordering::Relaxed) as f64 / u64::MAX as f64;
        if !is_full && draw < ((first_fill - fill) / HALVING_STEP).exp2() {
            return true;
        }

        flow.has_lost_draw.store(true, Ordering::Relaxed);
        false
    }

    /// Takes a call that has lost its draw from the reserve of its name. Returns `false` if it must be dropped.
    /// A span of the direct API has no `attributes`.
    pub(super) fn take_reserved(&self, callsite: u32, attributes: Option<&Attributes<'_>>) -> bool {
        let Some(attributes) = attributes else {
            self.admission.note_unnamed_drop(callsite);
            return false;
        };

        let name = NameHash::of_new(callsite, attributes);
        if self.backlog.fill() >= RESERVE_FILL {
            self.admission.reserve.use_up(name);
        }
        self.admission.reserve.take(name)
    }

    /// Sleeps until the backlog is short. Returns `false` if the chart's thread is stuck.
    #[cold]
    fn wait_for_room(&self) -> bool {
        let (admission, start) = (&self.admission, Instant::now());
        while self.backlog.fill() >= REQUEST_FILL && admission.stopped_at().is_none() {
            if admission.is_stuck.load(Ordering::Relaxed) || start.elapsed() > MAX_WAIT {
                admission.is_stuck.store(true, Ordering::Relaxed);
                return false;
            }
            std::thread::sleep(RETRY_INTERVAL);
        }
        true
    }
}
