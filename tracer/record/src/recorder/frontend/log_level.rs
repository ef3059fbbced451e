//! Keeps the maximum level of the `log` crate at the logger's, although the recorder raises that of
//! `tracing`. Above it, the arguments of disabled `log` macros would be evaluated.
//!
//! `tracing_subscriber::reload` copies the level of `tracing` to `log` after it has called the
//! subscriber, so that can only be undone afterwards. The state is static, because the level of `log`
//! is global, and so is the one subscriber that [`install`](crate::recorder::FlightRecorder::install)
//! succeeds for.

use std::sync::atomic::{AtomicBool, Ordering, fence};

use tracing::Level;
use tracing::level_filters::LevelFilter;

use crate::level::AtomicLevel;

/// The level hint of the installed logger.
static LOGGER_LEVEL: AtomicLevel = AtomicLevel::new(LevelFilter::TRACE);
/// Whether `log` records go to that logger. The level of another `log` logger is not ours to set.
static IS_BRIDGED: AtomicBool = AtomicBool::new(false);

pub(super) fn set_logger_level(level: LevelFilter) {
    LOGGER_LEVEL.set(level);
    // Pairs with the fence in `restore`.
    fence(Ordering::SeqCst);
}

pub(super) fn note_bridge() {
    IS_BRIDGED.store(true, Ordering::Release);
}

/// Lowers the maximum level of `log` to the logger's.
pub(crate) fn restore() {
    if !IS_BRIDGED.load(Ordering::Acquire) {
        return;
    }
    let mut level = LOGGER_LEVEL.get();
    if log::max_level() <= as_log(level) {
        return;
    }

    // A concurrent reload may raise the logger's level, and its own store must not be lost.
    loop {
        log::set_max_level(as_log(level));
        fence(Ordering::SeqCst);
        let latest = LOGGER_LEVEL.get();
        if latest == level {
            return;
        }
        level = latest;
    }
}

pub(super) fn as_log(level: LevelFilter) -> log::LevelFilter {
    match level.into_level() {
        None => log::LevelFilter::Off,
        Some(Level::ERROR) => log::LevelFilter::Error,
        Some(Level::WARN) => log::LevelFilter::Warn,
        Some(Level::INFO) => log::LevelFilter::Info,
        Some(Level::DEBUG) => log::LevelFilter::Debug,
        Some(Level::TRACE) => log::LevelFilter::Trace,
    }
}
