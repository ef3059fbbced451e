//! Per-thread state: the stack of entered spans, the scratch buffer and a thread number.
//!
//! It is a thread-local without a destructor, which is the cheapest kind to access.

use std::cell::{Cell, RefCell};
use std::sync::atomic::{AtomicU64, Ordering};

use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::lease::Lease;
use crate::recorder::memory::scratch::Scratch;

/// The depth of the inline span stack. Deeper entries spill to the heap.
const INLINE_DEPTH: usize = 64;
/// The number of innermost entries in which a span is looked for. Searching all would make deep recursion quadratic.
const SEARCH_DEPTH: usize = 2 * INLINE_DEPTH;
/// The number of concurrent threads with an exclusive number. All others share one.
pub(crate) const EXCLUSIVE_NUMBERS: usize = 64;
/// The number shared by threads without an exclusive one.
pub(crate) const SHARED_NUMBER: usize = EXCLUSIVE_NUMBERS;
/// The thread has not asked for a number yet.
const UNNUMBERED: u32 = u32::MAX;

/// A span that is entered.
#[derive(Clone, Copy)]
struct Entered {
    span: SpanRef,
    owner: Owner,
    poll: Poll,
}

/// One entry of a span. `polls/` gives the marks their meaning.
#[derive(Clone, Copy)]
pub(crate) struct Poll {
    /// The time of the entry, in ticks.
    pub(crate) entered: u64,
    /// The span whose exit this entry directly followed.
    pub(crate) after: SpanRef,
    pub(crate) marks: u16,
    /// The low bits of the stack pointer, which tell one call site from another.
    pub(crate) stack: u16,
}

impl Poll {
    pub(crate) const NONE: Poll = Poll { entered: 0, after: SpanRef::NOTHING, marks: 0, stack: 0 };
}

/// The thread's latest exit, until it enters a span.
pub(crate) struct LastExit {
    pub(crate) span: Cell<SpanRef>,
    /// The time of the exit, in ticks.
    pub(crate) time: Cell<u64>,
    /// The entry that it ended, if that may have been the drop of a future, and the marks that the
    /// enclosing entry had before.
    pub(crate) possible_drop: Cell<Option<(Poll, u16)>>,
    /// The [`Poll::stack`] of the entry that it ended.
    pub(crate) stack: Cell<u16>,
}

/// The recorder of an entered span, plus a re-entry flag. Re-entering a span that is already on the
/// stack does not make it current.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Owner(u32);

impl Owner {
    const REENTERED: u32 = 1 << 31;

    fn recorder(self) -> u32 {
        self.0 & !Owner::REENTERED
    }
}

const EMPTY_ENTRY: Entered =
    Entered { span: SpanRef::NOTHING, owner: Owner(Owner::REENTERED), poll: Poll::NONE };

/// The state of one thread. Fields used for every span come first, in one cache line.
#[repr(C, align(64))]
pub(crate) struct Thread {
    pub(crate) lease: Lease,
    depth: Cell<u32>,
    /// The recorder of `fresh`.
    fresh_recorder: Cell<u32>,
    /// The span last created on this thread, if it has not been entered yet.
    fresh: Cell<SpanRef>,
    number: Cell<u32>,
    pub(crate) last_exit: LastExit,
    polls: [Cell<Poll>; INLINE_DEPTH],
    owners: [Cell<Owner>; INLINE_DEPTH],
    spans: [Cell<SpanRef>; INLINE_DEPTH],
    pub(crate) scratch: Scratch,
}

thread_local! {
    static THREAD: Thread = const { Thread::new() };
    /// Spans entered beyond [`INLINE_DEPTH`].
    static DEEP: RefCell<Vec<Entered>> = const { RefCell::new(Vec::new()) };
    /// Releases the thread's number at thread exit.
    static NUMBER: RefCell<Option<Number>> = const { RefCell::new(None) };
}

/// Calls `act` with the current thread's state.
#[inline(always)]
pub(crate) fn with<T>(act: impl FnOnce(&Thread) -> T) -> T {
    THREAD.with(act)
}

impl Thread {
    /// Returns the state of a thread with no entered span.
    pub(crate) const fn new() -> Self {
        Thread {
            lease: Lease::none(),
            depth: Cell::new(0),
            fresh_recorder: Cell::new(0),
            fresh: Cell::new(SpanRef::NOTHING),
            number: Cell::new(UNNUMBERED),
            last_exit: LastExit {
                span: Cell::new(SpanRef::NOTHING),
                time: Cell::new(0),
                possible_drop: Cell::new(None),
                stack: Cell::new(0),
            },
            polls: [const { Cell::new(Poll::NONE) }; INLINE_DEPTH],
            owners: [const { Cell::new(EMPTY_ENTRY.owner) }; INLINE_DEPTH],
            spans: [const { Cell::new(SpanRef::NOTHING) }; INLINE_DEPTH],
            scratch: Scratch::new(),
        }
    }

    #[inline]
    fn at(&self, depth: usize) -> Entered {
        if depth < INLINE_DEPTH {
            let (span, owner) = (self.spans[depth].get(), self.owners[depth].get());
            return Entered { span, owner, poll: self.polls[depth].get() };
        }
        let deep = DEEP.try_with(|deep| deep.borrow().get(depth - INLINE_DEPTH).copied());
        deep.ok().flatten().unwrap_or(EMPTY_ENTRY)
    }

    #[inline]
    fn put(&self, depth: usize, entered: Entered) {
        if depth < INLINE_DEPTH {
            self.spans[depth].set(entered.span);
            self.owners[depth].set(entered.owner);
            self.polls[depth].set(entered.poll);
            return;
        }
        // During thread exit the spill vector is gone; such spans do not become current.
        let _ = DEEP.try_with(|deep| {
            let mut deep = deep.borrow_mut();
            let length = deep.len().max(depth - INLINE_DEPTH + 1);
            deep.resize(length, EMPTY_ENTRY);
            deep[depth - INLINE_DEPTH] = entered;
        });
    }

    #[inline]
    fn is(&self, depth: usize, recorder: u32, span: SpanRef) -> bool {
        let entered = self.at(depth);
        entered.span == span && entered.owner.recorder() == recorder
    }

    /// Notes a newly created span, which cannot be on the stack yet.
    #[inline(always)]
    pub(crate) fn note_created(&self, recorder: u32, span: SpanRef) {
        self.fresh.set(span);
        self.fresh_recorder.set(recorder);
    }

    /// Enters a span. Returns `false` if it was entered already. The caller then sets its poll.
    #[inline(always)]
    pub(crate) fn enter(&self, recorder: u32, span: SpanRef) -> bool {
        let depth = self.depth();
        if self.fresh.get() == span && self.fresh_recorder.get() == recorder && depth < INLINE_DEPTH
        {
            self.fresh.set(SpanRef::NOTHING);
            self.spans[depth].set(span);
            self.owners[depth].set(Owner(recorder));
            self.depth.set(depth as u32 + 1);
            return true;
        }
        self.enter_slow(recorder, span, depth)
    }

    #[inline(never)]
    fn enter_slow(&self, recorder: u32, span: SpanRef, depth: usize) -> bool {
        // All dropped spans have one address, and each of them must become current.
        let is_fresh = self.fresh.get() == span && self.fresh_recorder.get() == recorder;
        let may_be_entered = !is_fresh
            && !span.is_nothing()
            && (depth > INLINE_DEPTH || self.spans[..depth].iter().any(|it| it.get() == span));
        let is_reentered = may_be_entered && self.has_entered(recorder, span);
        if is_fresh {
            self.fresh.set(SpanRef::NOTHING);
        }

        let owner = Owner(recorder | if is_reentered { Owner::REENTERED } else { 0 });
        self.put(depth, Entered { span, owner, poll: Poll::NONE });
        self.depth.set(depth as u32 + 1);
        !is_reentered
    }

    /// Returns the poll of the innermost entry.
    #[inline(always)]
    pub(crate) fn poll(&self) -> Option<Poll> {
        let top = self.depth().checked_sub(1)?;
        Some(self.polls.get(top).map_or_else(|| self.at(top).poll, Cell::get))
    }

    /// Replaces the poll of the innermost entry, if there is one.
    #[inline(always)]
    pub(crate) fn set_poll(&self, poll: Poll) {
        let Some(top) = self.depth().checked_sub(1) else { return };
        match self.polls.get(top) {
            Some(inline) => inline.set(poll),
            None => self.put(top, Entered { poll, ..self.at(top) }),
        }
    }

    /// Whether a span is among the innermost entries.
    pub(crate) fn has_entered(&self, recorder: u32, span: SpanRef) -> bool {
        (0..self.depth()).rev().take(SEARCH_DEPTH).any(|depth| self.is(depth, recorder, span))
    }

    /// Exits a span, and returns the poll that this ends; `None` if the thread has not entered it.
    #[inline(always)]
    pub(crate) fn exit(&self, recorder: u32, span: SpanRef) -> Option<Poll> {
        let top = self.depth().wrapping_sub(1);
        let is_last = top < INLINE_DEPTH
            && self.spans[top].get() == span
            && self.owners[top].get() == Owner(recorder);
        if !is_last {
            return self.exit_slow(recorder, span);
        }
        self.depth.set(top as u32);
        Some(self.polls[top].get())
    }

    /// Exits a span at any position in the stack.
    #[cold]
    fn exit_slow(&self, recorder: u32, span: SpanRef) -> Option<Poll> {
        let depth = self.depth();
        let index = (0..depth).rev().find(|&depth| self.is(depth, recorder, span))?;
        let poll = self.at(index).poll;

        (index + 1..depth).for_each(|depth| self.put(depth - 1, self.at(depth)));
        self.depth.set(depth as u32 - 1);
        Some(poll)
    }

    /// Returns the number of entered spans.
    #[inline(always)]
    pub(crate) fn depth(&self) -> usize {
        self.depth.get() as usize
    }

    /// The span of this recorder that was entered last.
    #[inline(always)]
    pub(crate) fn current(&self, recorder: u32) -> Option<SpanRef> {
        match self.depth().checked_sub(1) {
            None => None,
            // A re-entered span has the `REENTERED` bit set, and does not match.
            Some(top) if top < INLINE_DEPTH && self.owners[top].get() == Owner(recorder) => {
                Some(self.spans[top].get())
            }
            Some(_) => self.current_below(recorder),
        }
    }

    fn current_below(&self, recorder: u32) -> Option<SpanRef> {
        let entered = (0..self.depth()).rev().map(|depth| self.at(depth));
        entered
            .filter(|entered| entered.owner == Owner(recorder))
            .map(|entered| entered.span)
            .next()
    }

    /// A number below [`EXCLUSIVE_NUMBERS`] that no other living thread has, or [`SHARED_NUMBER`].
    #[inline(always)]
    pub(crate) fn number(&self) -> usize {
        match self.number.get() {
            UNNUMBERED => self.take_number(),
            number => number as usize,
        }
    }

    #[cold]
    fn take_number(&self) -> usize {
        let number = NUMBER
            .try_with(|own| {
                let mut own = own.borrow_mut();
                if own.is_none() {
                    *own = Number::take();
                }
                own.as_ref().map(|number| number.0 as usize)
            })
            .ok()
            .flatten()
            .unwrap_or(SHARED_NUMBER);
        self.number.set(number as u32);
        number
    }
}

/// A bitmask of the thread numbers in use.
static TAKEN: AtomicU64 = AtomicU64::new(0);

/// An exclusive thread number, released on drop.
struct Number(u32);

impl Number {
    fn take() -> Option<Number> {
        let mut taken = TAKEN.load(Ordering::Relaxed);
        loop {
            let free = taken.trailing_ones();
            let bit = 1u64.checked_shl(free)?;
            // Pairs with the release in `drop`, so the next owner sees the previous owner's counts.
            match TAKEN.compare_exchange_weak(
                taken,
                taken | bit,
                Ordering::Acquire,
                Ordering::Relaxed,
            ) {
                Ok(_) => return Some(Number(free)),
                Err(now) => taken = now,
            }
        }
    }
}

impl Drop for Number {
    fn drop(&mut self) {
        // Later destructors on this thread that record must use the shared number.
        let _ = THREAD.try_with(|thread| thread.number.set(SHARED_NUMBER as u32));
        TAKEN.fetch_and(!(1 << self.0), Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: SpanRef = SpanRef(1);
    const B: SpanRef = SpanRef(2);

    fn exit(thread: &Thread, recorder: u32, span: SpanRef) {
        assert!(thread.exit(recorder, span).is_some());
    }

    #[test]
    fn the_span_entered_last_is_current() {
        with(|thread| {
            assert_eq!(thread.current(1), None);
            thread.enter(1, A);
            thread.enter(2, B);
            assert_eq!((thread.current(1), thread.current(2)), (Some(A), Some(B)));
            thread.enter(1, B);
            thread.enter(1, A);
            assert_eq!(thread.current(1), Some(B), "re-entering does not make a span current");
            exit(thread, 1, A);
            exit(thread, 2, B);
            exit(thread, 1, A);
            assert_eq!((thread.current(1), thread.current(2)), (Some(B), None));
            exit(thread, 1, B);
            assert_eq!(thread.depth.get(), 0);
        });
    }

    #[test]
    fn span_stack_depth_is_unbounded() {
        // Miri is about 1,000 times slower.
        let deepest = if cfg!(miri) { 100 } else { 1000 };
        with(|thread| {
            for number in 1..=deepest {
                thread.enter(7, SpanRef(number));
            }
            assert_eq!(thread.current(7), Some(SpanRef(deepest)));
            exit(thread, 7, SpanRef(deepest / 2));
            for number in (1..=deepest).rev().filter(|number| *number != deepest / 2) {
                assert_eq!(thread.current(7), Some(SpanRef(number)));
                exit(thread, 7, SpanRef(number));
            }
            assert_eq!(thread.current(7), None);
        });
    }

    #[test]
    fn thread_numbers_are_reused() {
        let number = || std::thread::spawn(|| with(Thread::number)).join().ok();
        let first = number();
        // Other tests run threads too, so only this is certain: numbers do not run out.
        for _ in 0..500 {
            assert!(number().is_some_and(|number| number < EXCLUSIVE_NUMBERS), "{first:?}");
        }
    }
}
