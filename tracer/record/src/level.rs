//! A level filter that can be changed at run time, for both the flight recorder and OpenTelemetry.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU8, Ordering};

use tracing::dispatcher::{self, Dispatch, WeakDispatch};
use tracing::level_filters::LevelFilter;
use tracing::{Level, Metadata};

/// The levels by number.
const LEVELS: [LevelFilter; 6] = [
    LevelFilter::OFF,
    LevelFilter::ERROR,
    LevelFilter::WARN,
    LevelFilter::INFO,
    LevelFilter::DEBUG,
    LevelFilter::TRACE,
];

/// A level that threads share.
#[derive(Debug)]
pub(crate) struct AtomicLevel(AtomicU8);

impl AtomicLevel {
    pub(crate) const fn new(level: LevelFilter) -> Self {
        AtomicLevel(AtomicU8::new(number(level)))
    }

    pub(crate) fn get(&self) -> LevelFilter {
        LEVELS[usize::from(self.0.load(Ordering::Acquire)) % LEVELS.len()]
    }

    /// Sets the level, and returns whether it has changed.
    pub(crate) fn set(&self, level: LevelFilter) -> bool {
        self.0.swap(number(level), Ordering::AcqRel) != number(level)
    }
}

/// The current level, and the subscriber whose callsite interest is rebuilt when it changes.
#[derive(Debug)]
pub(crate) struct LevelSwitch {
    level: AtomicLevel,
    dispatch: OnceLock<WeakDispatch>,
}

impl LevelSwitch {
    pub(crate) fn new(level: LevelFilter) -> Self {
        LevelSwitch { level: AtomicLevel::new(level), dispatch: OnceLock::new() }
    }

    /// Stores the subscriber that uses this filter.
    pub(crate) fn register(&self, dispatch: &Dispatch) {
        // Keep the first registration: a global install registers the same subscriber again.
        let _ = self.dispatch.set(dispatch.downgrade());
    }

    /// Returns the subscriber that uses this filter.
    fn dispatch(&self) -> Option<Dispatch> {
        self.dispatch.get().and_then(WeakDispatch::upgrade)
    }

    pub(crate) fn get(&self) -> LevelFilter {
        self.level.get()
    }

    /// Changes the level for every callsite, at once.
    pub(crate) fn set(&self, level: LevelFilter) {
        if self.level.set(level) {
            self.rebuild_interest();
        }
    }

    /// Makes `tracing` ask the subscriber about every callsite again.
    pub(crate) fn rebuild_interest(&self) {
        if let Some(dispatch) = self.dispatch() {
            // With a single subscriber, callsites query the calling thread's default, which may be
            // unset.
            dispatcher::with_default(&dispatch, tracing::callsite::rebuild_interest_cache);
        }
    }

    pub(crate) fn admits(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() <= self.get()
    }
}

const fn number(level: LevelFilter) -> u8 {
    match level.into_level() {
        None => 0,
        Some(Level::ERROR) => 1,
        Some(Level::WARN) => 2,
        Some(Level::INFO) => 3,
        Some(Level::DEBUG) => 4,
        Some(Level::TRACE) => 5,
    }
}
