//! The logger of a [tee](crate::recorder::frontend::tee), which gets the calls that it would get alone.
//!
//! Filters have state. One may count its calls, and a per-layer filter that is asked about a span or
//! event that never comes drops the next one (tokio-rs/tracing#2519). So the logger is never asked above
//! its own level hint, and never twice. For a callsite that the tee adds, `tracing` skips the question,
//! and the tee asks it just before the span or event.

use std::cell::Cell;
use std::sync::atomic::{AtomicU8, Ordering};

use tracing::level_filters::LevelFilter;
use tracing::span::Id;
use tracing::subscriber::{Interest, NoSubscriber};
use tracing::{Metadata, Subscriber};

use crate::level::AtomicLevel;
use crate::recorder::callsites::{self, ByCallsite, UNKNOWN};

thread_local! {
    /// A bitmask of the tees whose logger is closing a span on this thread. Tees may be nested.
    static CLOSING: Cell<u64> = const { Cell::new(0) };
}

/// What the tee knows about a callsite. The default is that of a callsite that only the logger enables.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Route(u8);

impl Route {
    /// The tee has enabled the callsite for the recorder or the listener, now or earlier. This flag
    /// stays, because another thread may be past the check when the interest changes.
    pub(crate) const ADDED: u8 = 1;
    /// The recorder records the callsite.
    pub(crate) const RECORDED: u8 = 1 << 1;
    /// The span is internal to the library that the listener observes; no other code gets its handle.
    pub(crate) const INTERNAL: u8 = 1 << 2;
    const LOGGER_NEVER: u8 = 1 << 3;
    const LOGGER_ALWAYS: u8 = 1 << 4;

    #[inline(always)]
    pub(crate) fn has(self, flag: u8) -> bool {
        self.0 & flag != 0
    }
}

/// The program's own subscriber.
pub(crate) struct Logger<S> {
    pub(crate) subscriber: S,
    /// Its level hint, as of the last rebuild of the interest cache.
    level: AtomicLevel,
    routes: ByCallsite<AtomicU8>,
    /// This tee's bit in [`CLOSING`].
    bit: u64,
}

impl<S: Subscriber> Logger<S> {
    pub(crate) fn new(subscriber: S, tee_number: u64) -> Self {
        let logger = Logger {
            subscriber,
            level: AtomicLevel::new(LevelFilter::TRACE),
            routes: ByCallsite::new(AtomicU8::default),
            bit: 1 << tee_number,
        };
        logger.refresh_level();
        logger
    }

    /// Whether the program has no subscriber of its own.
    pub(crate) fn is_absent(&self) -> bool {
        (&self.subscriber as &dyn Subscriber).is::<NoSubscriber>()
    }

    /// Reads the level hint again, and returns it.
    pub(crate) fn refresh_level(&self) -> LevelFilter {
        let level = match self.subscriber.max_level_hint() {
            Some(level) => level,
            // `NoSubscriber` gives no hint, but stands for a program in which every level is off.
            None if self.is_absent() => LevelFilter::OFF,
            None => LevelFilter::TRACE,
        };
        self.level.set(level);
        level
    }

    pub(crate) fn level(&self) -> LevelFilter {
        self.level.get()
    }

    /// Returns the logger's interest in a callsite.
    pub(crate) fn interest(&self, metadata: &'static Metadata<'static>) -> Interest {
        if *metadata.level() > self.level() {
            return Interest::never();
        }
        self.subscriber.register_callsite(metadata)
    }

    /// Stores the route of a callsite, and returns it. It is the default if the callsite table is full.
    pub(crate) fn set_route(
        &self,
        metadata: &'static Metadata<'static>,
        interest: &Interest,
        mut flags: u8,
    ) -> Route {
        // Callsites that only the logger enables would exhaust the table.
        let number = match flags {
            0 => callsites::registered_number(metadata),
            _ => callsites::number(metadata),
        };
        if number == UNKNOWN {
            return Route::default();
        }

        if interest.is_never() {
            flags |= Route::LOGGER_NEVER;
        } else if interest.is_always() {
            flags |= Route::LOGGER_ALWAYS;
        }
        let route = self.routes.at(number);
        flags |= route.load(Ordering::Relaxed) & Route::ADDED;
        route.store(flags, Ordering::Relaxed);
        Route(flags)
    }

    #[inline(always)]
    pub(crate) fn route(&self, metadata: &Metadata<'_>) -> Route {
        Route(self.routes.at(callsites::registered_number(metadata)).load(Ordering::Relaxed))
    }

    /// Asks the logger whether it enables a span, an event, a `log` record or an `enabled!` query.
    pub(crate) fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() <= self.level() && self.subscriber.enabled(metadata)
    }

    /// Whether the logger gets a span or event that has reached the tee.
    #[inline(always)]
    pub(crate) fn takes(&self, metadata: &Metadata<'_>, route: Route) -> bool {
        // Unless the tee has added the callsite, it is here because the logger has enabled it.
        if !route.has(Route::ADDED) || route.has(Route::LOGGER_ALWAYS) {
            return true;
        }
        !route.has(Route::LOGGER_NEVER) && self.enabled(metadata)
    }

    /// Drops a reference to a span. Returns whether the logger has closed it.
    pub(crate) fn try_close(&self, id: Id) -> bool {
        /// Restores [`CLOSING`], even if the logger panics.
        struct Restore(u64);

        impl Drop for Restore {
            fn drop(&mut self) {
                CLOSING.set(self.0);
            }
        }

        let _restore = Restore(CLOSING.replace(CLOSING.get() | self.bit));
        self.subscriber.try_close(id)
    }

    /// Whether this thread is inside [`try_close`](Self::try_close). A registry then releases the
    /// span's parent through the default subscriber, although no `Span` handle is dropped.
    pub(crate) fn is_closing(&self) -> bool {
        CLOSING.get() & self.bit != 0
    }
}
