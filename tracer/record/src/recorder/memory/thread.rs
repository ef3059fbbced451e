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
/// The number of concurrent threads with an exclusive number. All others share one.
pub(crate) const OWN_NUMBERS: usize = 64;
/// The number shared by threads without an exclusive one.
pub(crate) const SHARED_NUMBER: usize = OWN_NUMBERS;
/// The thread has not asked for a number yet.
const UNNUMBERED: u32 = u32::MAX;

/// A span that is entered.
#[derive(Clone, Copy)]
struct Entered {
    span: SpanRef,
    by: By,
}

/// The recorder of an entered span, plus a re-entry flag. Re-entering a span that is already on the
/// stack does not make it current.
#[derive(Clone, Copy, PartialEq, Eq)]
struct By(u32);

impl By {
    const AGAIN: u32 = 1 << 31;

    fn recorder(self) -> u32 {
        self.0 & !By::AGAIN
    }
}

const NOBODY: Entered = Entered { span: SpanRef::NOTHING, by: By(By::AGAIN) };

/// The state of one thread. Fields used for every span come first, in one cache line.
#[repr(C, align(64))]
pub(crate) struct Thread {
    pub(crate) lease: Lease,
    depth: Cell<u32>,
    /// The recorder of `fresh`.
    fresh_of: Cell<u32>,
    /// The span last created on this thread, if it has not been entered yet.
    fresh: Cell<SpanRef>,
    number: Cell<u32>,
    owners: [Cell<By>; INLINE_DEPTH],
    spans: [Cell<SpanRef>; INLINE_DEPTH],
    pub(crate) scratch: Scratch,
}

thread_local! {
    static THREAD: Thread = const { Thread::new() };
    /// Spans entered beyond [`INLINE_DEPTH`].
    static DEEP: RefCell<Vec<Entered>> = const { RefCell::new(Vec::new()) };
    /// Gives the thread's number back when the thread ends.
    static NUMBER: RefCell<Option<Number>> = const { RefCell::new(None) };
}

/// Calls `act` with the current thread's state.
#[inline(always)]
pub(crate) fn with<T>(act: impl FnOnce(&Thread) -> T) -> T {
    THREAD.with(act)
}

impl Thread {
    /// A thread that has not entered anything.
    pub(crate) const fn new() -> Self {
        Thread {
            lease: Lease::none(),
            depth: Cell::new(0),
            fresh_of: Cell::new(0),
            fresh: Cell::new(SpanRef::NOTHING),
            number: Cell::new(UNNUMBERED),
            owners: [const { Cell::new(NOBODY.by) }; INLINE_DEPTH],
            spans: [const { Cell::new(SpanRef::NOTHING) }; INLINE_DEPTH],
            scratch: Scratch::new(),
        }
    }

    #[inline]
    fn at(&self, depth: usize) -> Entered {
        if depth < INLINE_DEPTH {
            return Entered { span: self.spans[depth].get(), by: self.owners[depth].get() };
        }
        let deep = DEEP.try_with(|deep| deep.borrow().get(depth - INLINE_DEPTH).copied());
        deep.ok().flatten().unwrap_or(NOBODY)
    }

    #[inline]
    fn put(&self, depth: usize, entered: Entered) {
        if depth < INLINE_DEPTH {
            self.spans[depth].set(entered.span);
            self.owners[depth].set(entered.by);
            return;
        }
        // During thread exit the spill vector is gone; such spans do not become current.
        let _ = DEEP.try_with(|deep| {
            let mut deep = deep.borrow_mut();
            let length = deep.len().max(depth - INLINE_DEPTH + 1);
            deep.resize(length, NOBODY);
            deep[depth - INLINE_DEPTH] = entered;
        });
    }

    #[inline]
    fn is(&self, depth: usize, recorder: u32, span: SpanRef) -> bool {
        let entered = self.at(depth);
        entered.span == span && entered.by.recorder() == recorder
    }

    /// Notes a newly created span, which cannot be on the stack yet.
    #[inline(always)]
    pub(crate) fn began(&self, recorder: u32, span: SpanRef) {
        self.fresh.set(span);
        self.fresh_of.set(recorder);
    }

    #[inline(always)]
    pub(crate) fn enter(&self, recorder: u32, span: SpanRef) {
        let depth = self.depth();
        if self.fresh.get() == span && self.fresh_of.get() == recorder && depth < INLINE_DEPTH {
            self.fresh.set(SpanRef::NOTHING);
            self.spans[depth].set(span);
            self.owners[depth].set(By(recorder));
            self.depth.set(depth as u32 + 1);
            return;
        }
        self.enter_any(recorder, span, depth);
    }

    #[inline(never)]
    fn enter_any(&self, recorder: u32, span: SpanRef, depth: usize) {
        let again =
            self.spans[..depth.min(INLINE_DEPTH)].iter().any(|entered| entered.get() == span)
                || depth > INLINE_DEPTH;
        let again = again && (0..depth).any(|depth| self.is(depth, recorder, span));
        let by = By(recorder | if again { By::AGAIN } else { 0 });
        self.put(depth, Entered { span, by });
        self.depth.set(depth as u32 + 1);
    }

    /// Exits a span if it is on top of the stack and was not re-entered. Otherwise returns `false`,
    /// and the caller must use [`exit_any`](Self::exit_any).
    #[inline(always)]
    pub(crate) fn exit(&self, recorder: u32, span: SpanRef) -> bool {
        let top = self.depth().wrapping_sub(1);
        let is_last = top < INLINE_DEPTH
            && self.spans[top].get() == span
            && self.owners[top].get() == By(recorder);
        if is_last {
            self.depth.set(top as u32);
        }
        is_last
    }

    /// Exits a span at any position in the stack.
    #[cold]
    pub(crate) fn exit_any(&self, recorder: u32, span: SpanRef) {
        let depth = self.depth();
        let place = (0..depth).rev().find(|&depth| self.is(depth, recorder, span));
        if let Some(place) = place {
            (place + 1..depth).for_each(|depth| self.put(depth - 1, self.at(depth)));
            self.depth.set(depth as u32 - 1);
        }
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
            // A re-entered span has the `AGAIN` bit set, and does not match.
            Some(top) if top < INLINE_DEPTH && self.owners[top].get() == By(recorder) => {
                Some(self.spans[top].get())
            }
            Some(_) => self.current_below(recorder),
        }
    }

    fn current_below(&self, recorder: u32) -> Option<SpanRef> {
        let entered = (0..self.depth()).rev().map(|depth| self.at(depth));
        entered.filter(|entered| entered.by == By(recorder)).map(|entered| entered.span).next()
    }

    /// A number below [`OWN_NUMBERS`] that no other living thread has, or [`SHARED_NUMBER`].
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
        if !thread.exit(recorder, span) {
            thread.exit_any(recorder, span);
        }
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
            assert_eq!(thread.current(1), Some(B), "entered again is not current again");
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
        // Miri takes a thousand times as long.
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
            assert!(number().is_some_and(|number| number < OWN_NUMBERS), "{first:?}");
        }
    }
}
