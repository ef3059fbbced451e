//! The other subscriber of a [tee](crate::recorder::frontend::tee), with re-entrancy tracking.
//!
//! Calls that the other subscriber makes to the thread's default subscriber, the tee, are meant for
//! itself. For example, `tracing_subscriber`'s registry releases a span's parent by passing its own
//! id to the default subscriber. If the tee took that for a recorder id, an unrelated span would
//! lose a handle, and the registry would never close the parent.

use std::cell::Cell;
use std::sync::atomic::{AtomicU8, AtomicU32, Ordering};

use tracing::callsite::Identifier;
use tracing::subscriber::Interest;
use tracing::{Metadata, Subscriber};

use crate::recorder::callsites::{self, MAX_CALLSITES, UNKNOWN};

const UNREGISTERED: u8 = 0;
const NEVER: u8 = 1;
const SOMETIMES: u8 = 2;
const ALWAYS: u8 = 3;

thread_local! {
    /// A bitmask of the tees whose other subscriber this thread is executing. Tees may be nested.
    static CALLED: Cell<u64> = const { Cell::new(0) };
    static ANSWERS: Cell<Option<Answers>> = const { Cell::new(None) };
}

/// The latest answers of other subscribers to `enabled` on this thread, as bitmasks of their tees.
struct Answers {
    callsite: Identifier,
    /// The address of the target, if the question was `Log::enabled`, which has no source location.
    /// `tracing-log` then asks again about the record itself.
    precheck: Option<usize>,
    asked: u64,
    enabled: u64,
}

/// The number of tees created. Beyond 64 they share bits, which matters only if they are nested.
static TEES: AtomicU32 = AtomicU32::new(0);

/// The other subscriber, with its cached interest in each callsite.
pub(crate) struct OtherSubscriber<S> {
    subscriber: S,
    interest: Box<[AtomicU8]>,
    bit: u64,
}

/// Restores [`CALLED`] on drop, even if the other subscriber panics.
struct Restore(u64);

impl Drop for Restore {
    fn drop(&mut self) {
        CALLED.set(self.0);
    }
}

impl<S: Subscriber> OtherSubscriber<S> {
    pub(crate) fn new(subscriber: S) -> Self {
        OtherSubscriber {
            subscriber,
            interest: (0..MAX_CALLSITES).map(|_| AtomicU8::new(UNREGISTERED)).collect(),
            bit: 1 << (TEES.fetch_add(1, Ordering::Relaxed) % u64::BITS),
        }
    }

    /// Calls the other subscriber.
    #[inline]
    pub(crate) fn call<T>(&self, act: impl FnOnce(&S) -> T) -> T {
        let before = CALLED.get();
        CALLED.set(before | self.bit);
        let _restore = Restore(before);
        act(&self.subscriber)
    }

    /// Returns the other subscriber if this thread is executing it. Ids are then its own.
    #[inline(always)]
    pub(crate) fn called(&self) -> Option<&S> {
        (CALLED.get() & self.bit != 0).then_some(&self.subscriber)
    }

    /// Returns the other subscriber for downcasts, which do not call back into the tee.
    pub(crate) fn for_downcast(&self) -> &dyn Subscriber {
        &self.subscriber
    }

    /// Answers the question that precedes a span or event: whether the other subscriber or the
    /// recorder enables it. [`wants`](Self::wants) then reuses the other subscriber's answer.
    ///
    /// It must not be asked again: a filter may count its calls, and `tracing-log` gives the target
    /// of a record only here. The event that follows has the target `log`.
    pub(crate) fn enabled(&self, metadata: &Metadata<'_>, is_recorded: bool) -> bool {
        let (callsite, target) = (metadata.callsite(), metadata.target().as_ptr().addr());
        let is_precheck = metadata.line().is_none();
        let before = ANSWERS.take();
        // Alone, the other subscriber is not asked about a record after it refused the precheck.
        let was_refused = before.as_ref().is_some_and(|answers| {
            (&answers.callsite, answers.precheck) == (&callsite, Some(target))
                && answers.asked & !answers.enabled & self.bit != 0
        });
        ANSWERS.set(before);
        let is_asked = is_precheck || !was_refused;
        let is_enabled = is_asked && self.call(|other| other.enabled(metadata));
        if is_enabled || is_recorded {
            let known = ANSWERS.take().filter(|answers| answers.callsite == callsite);
            let (asked, enabled) = known.map_or((0, 0), |known| (known.asked, known.enabled));
            ANSWERS.set(Some(Answers {
                callsite,
                precheck: is_precheck.then_some(target),
                asked: asked | self.bit,
                enabled: if is_enabled { enabled | self.bit } else { enabled & !self.bit },
            }));
        }
        is_enabled || is_recorded
    }

    /// Whether the other subscriber enables this span or event.
    #[inline]
    pub(crate) fn wants(&self, metadata: &'static Metadata<'static>) -> bool {
        match self.interest[callsites::number(metadata) as usize].load(Ordering::Relaxed) {
            NEVER => false,
            ALWAYS => true,
            _ => self
                .take_answer(metadata)
                .unwrap_or_else(|| self.call(|other| other.enabled(metadata))),
        }
    }

    fn take_answer(&self, metadata: &Metadata<'_>) -> Option<bool> {
        let mut answers = ANSWERS.take()?;
        let is_known = answers.callsite == metadata.callsite() && answers.asked & self.bit != 0;
        let answer = is_known.then_some(answers.enabled & self.bit != 0);
        answers.asked &= !self.bit;
        ANSWERS.set(Some(answers));
        answer
    }

    /// Queries and caches the other subscriber's interest.
    pub(crate) fn register_callsite(
        &self,
        metadata: &'static Metadata<'static>,
        is_recorded: bool,
    ) -> Interest {
        let interest = self.call(|other| other.register_callsite(metadata));
        // Callsites that neither side enables would exhaust the registry.
        let number = match is_recorded || !interest.is_never() {
            true => callsites::number(metadata),
            false => callsites::registered_number(metadata),
        };
        let cached = if interest.is_never() {
            NEVER
        } else if interest.is_always() {
            ALWAYS
        } else {
            SOMETIMES
        };
        // All callsites beyond the registry's capacity have this number.
        if number != UNKNOWN {
            self.interest[number as usize].store(cached, Ordering::Relaxed);
        }
        interest
    }
}
