//! The other subscriber of a [tee](crate::recorder::frontend::tee), with re-entrancy tracking.
//!
//! Calls that the other subscriber makes to the thread's default subscriber, the tee, are meant for
//! itself. For example, `tracing_subscriber`'s registry releases a span's parent by passing its own
//! id to the default subscriber. If the tee took that for a recorder id, an unrelated span would
//! lose a handle, and the registry would never close the parent.

use std::cell::Cell;
use std::sync::atomic::{AtomicU8, AtomicU32, Ordering};

use tracing::subscriber::Interest;
use tracing::{Metadata, Subscriber};

use crate::recorder::callsites::{self, MAX_CALLSITES};

const UNREGISTERED: u8 = 0;
const NEVER: u8 = 1;
const SOMETIMES: u8 = 2;
const ALWAYS: u8 = 3;

thread_local! {
    /// A bitmask of the tees whose other subscriber this thread is executing. Tees may be nested.
    static CALLED: Cell<u64> = const { Cell::new(0) };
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

    /// Whether the other subscriber enables this callsite.
    pub(crate) fn wants(&self, metadata: &'static Metadata<'static>) -> bool {
        match self.interest(metadata).load(Ordering::Relaxed) {
            NEVER => false,
            ALWAYS => true,
            _ => self.call(|other| other.enabled(metadata)),
        }
    }

    /// Queries and caches the other subscriber's interest.
    pub(crate) fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        let interest = self.call(|other| other.register_callsite(metadata));
        let number = if interest.is_never() {
            NEVER
        } else if interest.is_always() {
            ALWAYS
        } else {
            SOMETIMES
        };
        self.interest(metadata).store(number, Ordering::Relaxed);
        interest
    }

    fn interest(&self, metadata: &'static Metadata<'static>) -> &AtomicU8 {
        &self.interest[callsites::number(metadata) as usize % MAX_CALLSITES]
    }
}
