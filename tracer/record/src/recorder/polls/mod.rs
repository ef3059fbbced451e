//! Measures the polls of a span as it is entered and exited: its task, its busy time and its end.
//!
//! A span belongs to the task that enters it first. Entries by other tasks, as after `in_current_span`, are
//! not its polls, and once its own task has dropped it they no longer lengthen it.
//!
//! The spans of a Raft store go from thread to thread, and record their waits themselves. Only their panics
//! are noted, which saves a clock read on the path of every lease read.
//!
//! `cancellation.rs` tells how it ended, `words.rs` has the encoding, and `collect/polls.rs` decodes it.

mod cancellation;
mod drops_seen;
mod task;
pub(crate) mod words;

use tracing::span::Id;

use crate::recorder::callsites;
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::block::{CELL_WORDS, HEAD_REMOTE_PARENT};
use crate::recorder::memory::entry::{
    BUSY, END, POLL_STATE, POLL_TIMES, SPAN_STATE, START, SpanState, WAKE_UP,
};
use crate::recorder::memory::sync::{AtomicU64, Ordering};
use crate::recorder::memory::thread::{Poll, Thread};
use crate::recorder::recording::Recording;
use crate::recorder::rules::reasons::Reason;
pub(crate) use cancellation::note_work;
pub(crate) use drops_seen::DropsSeen;
use words::{PollState, PollTimes, WakeUp};

// The marks of an entry. `cancellation.rs` has further ones.
/// It is a poll by the span's own task.
const OWN: u16 = 1;
/// It comes after the span has ended.
const LATE: u16 = 1 << 1;
/// The thread was already unwinding when it began.
const UNWINDING: u16 = 1 << 2;

/// The first cell of an open span.
#[derive(Clone, Copy)]
struct Words<'a>(&'a [AtomicU64; CELL_WORDS]);

impl Words<'_> {
    #[inline(always)]
    fn get(self, word: usize) -> u64 {
        self.0[word].load(Ordering::Relaxed)
    }

    #[inline(always)]
    fn set(self, word: usize, value: u64) {
        self.0[word].store(value, Ordering::Relaxed);
    }

    #[inline(always)]
    fn state(self) -> PollState {
        PollState(self.get(POLL_STATE))
    }

    fn add_flags(self, flags: u64) {
        self.set(POLL_STATE, self.get(POLL_STATE) | flags);
    }

    #[inline(always)]
    fn span_state(self) -> SpanState {
        SpanState(self.get(SPAN_STATE))
    }
}

impl Recording {
    #[inline(always)]
    fn words(&self, span: SpanRef) -> Option<Words<'_>> {
        Some(Words(self.pool.find(span)?.cell(span.cell())))
    }

    /// Returns the words at a location in a trace of which the caller has a span open.
    #[inline(always)]
    fn words_at(&self, location: SpanRef) -> Option<Words<'_>> {
        Some(Words(self.pool.blocks().get(location.block() as usize)?.cell(location.cell())))
    }

    /// Enters a span through `handle`, which is in the `tracing::Span`.
    #[inline(always)]
    pub(super) fn enter(&self, thread: &Thread, span: SpanRef, handle: &Id) {
        let outer = thread.poll();
        let is_new = thread.enter(self.number, span);
        let after = thread.last_exit.span.replace(SpanRef::NOTHING);
        let Some(words) = self.words(span).filter(|_| is_new) else {
            return thread.set_poll(Poll::NONE);
        };

        let unwinding = if std::thread::panicking() { UNWINDING } else { 0 };
        if callsites::is_of_store(words.span_state().callsite()) || self.rules.is_for_simulation {
            return thread.set_poll(Poll { marks: OWN | unwinding, ..Poll::NONE });
        }

        let (entered, task) = (self.timer.clock.now(), task::current());
        let origin = (std::ptr::from_ref(handle).addr() / size_of::<Id>()) as u64;
        let origin = origin & PollState::ORIGIN_MASK;

        let stack = std::ptr::from_ref(&origin).addr() as u16;
        let mut poll = Poll { entered, after, marks: OWN, stack };
        if words.state().has(PollState::ENTERED) {
            poll.marks = self.further_entry(words, (task, origin), entered);
            poll.marks |= self.marks_of_order(thread, (span, words), poll, outer);
        } else {
            let flags = self.first_flags(thread, (span, words), task);
            words.set(POLL_STATE, PollState::new(task, origin, flags).0);
            words.set(POLL_TIMES, PollTimes::new(entered.saturating_sub(words.get(START))).0);
            words.set(BUSY, 0);
        }

        thread.set_poll(Poll { marks: poll.marks | unwinding, ..poll });
    }

    /// Returns the flags of a span that `task` is the first to enter.
    #[inline(always)]
    fn first_flags(&self, thread: &Thread, (span, words): (SpanRef, Words<'_>), task: u64) -> u64 {
        let mut flags = PollState::ENTERED;
        if words.span_state().handles() == 1 {
            flags |= PollState::OWNED;
        }

        let parent = match words.span_state().parent() {
            Some(location) => self.words_at(location),
            None => self.parent_of_fragment(span),
        };
        let Some(parent) = parent.map(Words::state) else { return flags };

        if parent.has(PollState::ENTERED) && parent.task() != task {
            return flags | PollState::SPAWNED;
        }
        let is_local = match task {
            0 => words.state().origin() == thread.number() as u64,
            _ => parent.task() == task,
        };
        if is_local { flags | PollState::LOCAL } else { flags }
    }

    /// Returns the parent of a root span that continues a full trace. It is only read, since its trace may
    /// finish at any time.
    #[inline(always)]
    fn parent_of_fragment(&self, root: SpanRef) -> Option<Words<'_>> {
        if !self.rules.is_for_chart {
            return None;
        }
        let parent = self.pool.block(root.block()).get(HEAD_REMOTE_PARENT);
        (parent != 0).then(|| self.words(self.mixer().address(parent)))?
    }

    /// Notes an entry after the first, by a task through a handle, and returns its marks.
    #[inline(always)]
    fn further_entry(&self, words: Words<'_>, (task, origin): (u64, u64), now: u64) -> u16 {
        let state = words.state();
        if task != state.task() {
            if state.has(PollState::ENDED) {
                return LATE;
            }

            // With its only handle, the span has moved to this task.
            if words.span_state().handles() > 1 {
                return 0;
            }
        }

        // What looked like its end was the drop of another handle.
        let mut flags = state.flags() & !(PollState::ENDED | PollState::CANCELLED);
        if origin != state.origin() {
            flags |= PollState::MOVED;
        }
        words.set(POLL_STATE, PollState::new(task, origin, flags | PollState::REPEATED).0);

        if let Some(child) = WakeUp(words.get(WAKE_UP)).child() {
            words.set(WAKE_UP, 0);
            self.words_at(child).inspect(|child| child.set(WAKE_UP, WakeUp::of_time(now).0));
        }
        OWN | cancellation::REPEATED
    }

    /// Exits a span and sets its end time, which a later exit overwrites. Ends the thread's lease if it was
    /// taken in this span.
    #[inline(always)]
    pub(super) fn exit(&self, thread: &Thread, span: SpanRef) {
        let now = self.timer.clock.now();
        let poll = thread.exit(self.number, span).unwrap_or(Poll::NONE);

        if let Some(words) = self.words(span).filter(|_| poll.marks & LATE == 0) {
            words.set(END, now);
            if poll.marks & OWN != 0 {
                self.end_poll((span, words), poll, now);
            }
        }
        cancellation::note_exit(thread, span, poll, now);

        if thread.lease.is_over(&self.pool, thread.depth()) {
            self.pool.end_lease(thread, self);
        }
    }

    #[inline(always)]
    fn end_poll(&self, (span, words): (SpanRef, Words<'_>), poll: Poll, now: u64) {
        if words.state().has(PollState::ENTERED) {
            let ticks = now.saturating_sub(poll.entered);
            words.set(BUSY, words.get(BUSY).wrapping_add(ticks));
            words.set(POLL_TIMES, PollTimes(words.get(POLL_TIMES)).with_poll(ticks).0);
        }

        // A destructor that runs during a panic has not panicked itself.
        if poll.marks & UNWINDING == 0 && std::thread::panicking() {
            words.add_flags(PollState::PANICKED);
            if self.rules.keep_errors {
                self.flag(span, Reason::Error);
            }
        }
    }

    /// Drops the handle of a `tracing::Span`. Returns `true` if it was the last one.
    #[inline(always)]
    pub(super) fn drop_traced(&self, thread: &Thread, span: SpanRef) -> bool {
        if let Some(words) = self.words(span).filter(|words| words.state().has(PollState::ENTERED))
        {
            self.check_cancellation(thread, (span, words));
            if words.span_state().handles() > 1 || words.state().has(PollState::SPAWNED) {
                self.check_end(thread, (span, words));
            }
        }
        self.drop_handle(thread, span)
    }

    /// Notes that a span ends with the handle that is being dropped, if it does, and tells its parent.
    #[inline(never)]
    fn check_end(&self, thread: &Thread, (span, words): (SpanRef, Words<'_>)) {
        let (state, span_state) = (words.state(), words.span_state());
        if state.has(PollState::ENDED) {
            return;
        }

        if span_state.handles() > 1 {
            let is_own_handle = state.has(PollState::OWNED)
                && !thread.has_entered(self.number, span)
                && state.task() == task::current();
            if !is_own_handle {
                return;
            }
            words.add_flags(PollState::ENDED);
        }

        let parent = span_state.parent().and_then(|location| self.words_at(location));
        if let Some(parent) = parent.filter(|_| state.has(PollState::SPAWNED))
            && WakeUp(parent.get(WAKE_UP)).time().is_none()
        {
            parent.set(WAKE_UP, WakeUp::of_child(span).0);
        }
    }
}
