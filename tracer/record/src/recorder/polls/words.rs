//! The four words in which a span keeps its polls.
//!
//! | word | content |
//! |---|---|
//! | `POLL_TIMES` | [`PollTimes`] |
//! | `BUSY` | the sum of its polls, in ticks |
//! | `POLL_STATE` | [`PollState`] |
//! | `WAKE_UP` | [`WakeUp`] |
//!
//! Only the span's own task writes the first three, so they need no read-modify-write. Threads without a
//! task that enter one span at once can lose each other's updates, and nothing else.

use crate::recorder::memory::address::{LOCATION_BITS, SpanRef};

/// The time from creation to the first entry, and the longest poll, as two `f32` of ticks.
#[derive(Clone, Copy)]
pub(crate) struct PollTimes(pub(crate) u64);

impl PollTimes {
    #[inline(always)]
    pub(crate) fn new(first_entry: u64) -> PollTimes {
        PollTimes(u64::from(to_float(first_entry)) << 32)
    }

    pub(crate) fn first_entry(self) -> u64 {
        f32::from_bits((self.0 >> 32) as u32) as u64
    }

    pub(crate) fn longest(self) -> u64 {
        f32::from_bits(self.0 as u32) as u64
    }

    /// Adds a poll. The bits of non-negative floats are ordered like their values.
    #[inline(always)]
    pub(crate) fn with_poll(self, ticks: u64) -> PollTimes {
        PollTimes(self.0 >> 32 << 32 | u64::from(to_float(ticks).max(self.0 as u32)))
    }
}

/// Returns the bits of a duration. A signed integer converts in one instruction.
#[inline(always)]
fn to_float(ticks: u64) -> u32 {
    ((ticks as i64).max(0) as f32).to_bits()
}

/// `task:40 | origin:14 | flags:10`. Until the first entry, the origin is the number of the creating thread.
/// From then on it is a hash of the address of the handle that entered it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct PollState(pub(crate) u64);

impl PollState {
    /// It has been entered and is measured, and has been entered more than once.
    pub(crate) const ENTERED: u64 = 1;
    pub(crate) const REPEATED: u64 = 1 << 1;
    /// At its first entry it had one handle, so that later ones are borrowed from its task.
    pub(crate) const OWNED: u64 = 1 << 2;
    /// Its task has dropped its handle, while others still have one.
    pub(crate) const ENDED: u64 = 1 << 3;
    /// Its task is not that of its parent.
    pub(crate) const SPAWNED: u64 = 1 << 4;
    /// The task of its parent, or else the thread that created it, was the first to enter it.
    pub(crate) const LOCAL: u64 = 1 << 5;
    /// It was entered through handles at different addresses, so it is not in a pinned future.
    pub(crate) const MOVED: u64 = 1 << 6;
    pub(crate) const CANCELLED: u64 = 1 << 7;
    pub(crate) const PANICKED: u64 = 1 << 8;
    /// It had an ERROR event for which its trace had no room.
    pub(crate) const FAILED: u64 = 1 << 9;

    const ORIGIN_SHIFT: u32 = 10;
    pub(super) const TASK_SHIFT: u32 = 24;
    pub(crate) const ORIGIN_MASK: u64 = (1 << (Self::TASK_SHIFT - Self::ORIGIN_SHIFT)) - 1;

    #[inline(always)]
    pub(crate) fn new(task: u64, origin: u64, flags: u64) -> PollState {
        PollState(task << Self::TASK_SHIFT | origin << Self::ORIGIN_SHIFT | flags)
    }

    /// Returns the ID of its task, or zero.
    #[inline(always)]
    pub(crate) fn task(self) -> u64 {
        self.0 >> Self::TASK_SHIFT
    }

    #[inline(always)]
    pub(crate) fn origin(self) -> u64 {
        self.0 >> Self::ORIGIN_SHIFT & Self::ORIGIN_MASK
    }

    #[inline(always)]
    pub(crate) fn flags(self) -> u64 {
        self.0 & ((1 << Self::ORIGIN_SHIFT) - 1)
    }

    /// Whether any of the flags is set.
    #[inline(always)]
    pub(crate) fn has(self, flags: u64) -> bool {
        self.0 & flags != 0
    }
}

/// In a parent: the location of a spawned child that has ended since its last poll. That poll's successor
/// then writes its time into the same word of the child. Zero is neither.
#[derive(Clone, Copy)]
pub(crate) struct WakeUp(pub(crate) u64);

impl WakeUp {
    const IS_TIME: u64 = 1 << 63;

    pub(crate) fn of_child(child: SpanRef) -> WakeUp {
        WakeUp(child.0 & ((1 << LOCATION_BITS) - 1))
    }

    pub(crate) fn of_time(ticks: u64) -> WakeUp {
        WakeUp(ticks | Self::IS_TIME)
    }

    #[inline(always)]
    pub(crate) fn child(self) -> Option<SpanRef> {
        (self.0 != 0 && self.0 & Self::IS_TIME == 0).then_some(SpanRef(self.0))
    }

    pub(crate) fn time(self) -> Option<u64> {
        (self.0 & Self::IS_TIME != 0).then_some(self.0 & !Self::IS_TIME)
    }
}
