//! Tells a future that was cancelled from one that completed.
//!
//! `tracing::Instrumented` enters its span once more to drop its future, and then drops the span. After a
//! completion, that entry directly follows the last poll. So a span was cancelled if its last entry does
//! not, and does nothing but drop other futures.
//!
//! A last poll can look the same, so every doubt counts as a completion. In particular, `timeout` polls its
//! future just before it drops it. And a future that enters its span by hand has no such entry: its last poll
//! passes that test. So the mark counts only with further evidence from its callsite (`drops_seen.rs`).

use raftlens_model::internal::view::polls::WAKE_UP_NS;

use super::words::{PollState, PollTimes};
use super::{Words, task};
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::entry::{END, POLL_TIMES, START};
use crate::recorder::memory::thread::{Poll, Thread};
use crate::recorder::recording::Recording;

// The further marks of an entry.
/// It is by the span's own task, and not its first.
pub(super) const REPEATED: u16 = 1 << 3;
/// The thread's previous call was the exit of the same span.
const DIRECT: u16 = 1 << 4;
/// That was only a moment ago, for it or for an entry around it: it may be the drop after a completion.
const AT_ONCE: u16 = 1 << 5;
/// An event was recorded in it, or another span entered and not cancelled.
const HAS_WORK: u16 = 1 << 6;
/// Another span was cancelled in it.
const HAS_CANCELLED: u16 = 1 << 7;
/// It came at once, and cannot be a further poll of a future that has woken itself.
const NO_WAKE_UP: u16 = 1 << 8;
/// The span has waited, and was entered before in this poll of its caller.
const TWICE: u16 = 1 << 9;

/// Notes that the innermost entry is a real poll.
#[inline(always)]
pub(crate) fn note_work(thread: &Thread) {
    if let Some(poll) = thread.poll() {
        thread.set_poll(Poll { marks: poll.marks | HAS_WORK, ..poll });
    }
}

/// Remembers an exit for the next call of this thread.
#[inline(always)]
pub(super) fn note_exit(thread: &Thread, span: SpanRef, poll: Poll, now: u64) {
    let may_be_drop = poll.marks & (REPEATED | HAS_WORK) == REPEATED;
    let outer_marks = || thread.poll().map_or(0, |outer| outer.marks);

    let exit = &thread.last_exit;
    exit.span.set(span);
    exit.time.set(now);
    exit.stack.set(poll.stack);
    exit.possible_drop.set(may_be_drop.then(|| (poll, outer_marks())));
    note_work(thread);
}

impl Recording {
    /// Returns the marks that say what a further entry follows. `outer` is the entry around it.
    #[inline(always)]
    pub(super) fn marks_of_order(
        &self,
        thread: &Thread,
        (span, words): (SpanRef, Words<'_>),
        poll: Poll,
        outer: Option<Poll>,
    ) -> u16 {
        if poll.after == span {
            if !self.is_moment(thread.last_exit.time.get(), poll.entered) {
                return DIRECT;
            }

            // After a wake-up, a future is polled from the same place, and within a new poll of its caller.
            let is_same_poll = words.state().task() != 0 && outer.is_some();
            let is_no_wake_up = is_same_poll || poll.stack != thread.last_exit.stack.get();
            return DIRECT | AT_ONCE | if is_no_wake_up { NO_WAKE_UP } else { 0 };
        }

        // `future.instrument(inner).instrument(outer)` drops the completed inner one within the outer.
        match outer {
            Some(outer) if outer.marks & (AT_ONCE | HAS_WORK) == AT_ONCE => {
                outer.marks & (AT_ONCE | NO_WAKE_UP)
            }
            Some(outer)
                if words.get(END) >= outer.entered
                    && !self.is_moment(words.get(START), poll.entered) =>
            {
                TWICE
            }
            _ => 0,
        }
    }

    #[inline(always)]
    fn is_moment(&self, from: u64, to: u64) -> bool {
        self.timer.first_scale.is_shorter(to.saturating_sub(from), WAKE_UP_NS)
    }

    /// Marks a span as cancelled if the entry that has just ended dropped its waiting future.
    #[inline(always)]
    pub(super) fn check_cancellation(&self, thread: &Thread, (span, words): (SpanRef, Words<'_>)) {
        let exit = &thread.last_exit;
        let Some((poll, outer_marks)) = exit.possible_drop.get() else { return };
        if exit.span.get() != span {
            return;
        }

        if poll.marks & AT_ONCE != 0 {
            if poll.marks & NO_WAKE_UP != 0 && !words.state().has(PollState::MOVED) {
                self.drops_seen.add_completion(words.span_state().callsite());
            }
            return;
        }

        // A late entry directly after a poll is a further poll, unless it has dropped other futures.
        let is_further_poll = poll.marks & (DIRECT | HAS_CANCELLED) == DIRECT;
        if is_further_poll || !self.was_waiting(thread, words, poll) {
            return;
        }
        words.add_flags(PollState::CANCELLED);
        self.drops_seen.add_cancellation(words.span_state().callsite(), poll.marks & TWICE != 0);

        // The winner of a `select!` may be dropped after the loser, and still directly after its poll.
        exit.span.set(poll.after);
        exit.possible_drop.set(None);
        if let Some(outer) = thread.poll() {
            thread.set_poll(Poll { marks: outer_marks | HAS_CANCELLED, ..outer });
        }
    }

    /// Whether a span is that of a pinned future, which was suspended before its last entry.
    #[cold]
    fn was_waiting(&self, thread: &Thread, words: Words<'_>, last: Poll) -> bool {
        let state = words.state();
        let first_entry = words.get(START) + PollTimes(words.get(POLL_TIMES)).first_entry();
        let was_suspended = match thread.poll() {
            Some(outer) => outer.entered > first_entry,
            // A wrapper may drop a completed future after it has left its own span.
            None => !state.has(PollState::LOCAL),
        };

        was_suspended
            && !state.has(PollState::MOVED | PollState::PANICKED)
            && self.is_moment(last.entered, self.timer.clock.now())
            && task::is_in_runtime()
    }
}
