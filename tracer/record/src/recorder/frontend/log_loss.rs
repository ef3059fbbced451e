//! Notices the two ways in which a program loses logs because the recorder has become its only subscriber.

use std::sync::atomic::{AtomicBool, Ordering};

use tracing::level_filters::STATIC_MAX_LEVEL;

use crate::recorder::FlightRecorder;
use crate::recorder::builder::RECORDERS;
use crate::recorder::frontend::log_level::as_log;

/// What has happened since the recorder was installed alone.
#[derive(Default)]
pub(crate) struct LogWatch {
    is_installed: AtomicBool,
    /// Whether `tracing` wrote `log` records until then, and has left that to the recorder.
    is_bridge: AtomicBool,
    /// Whether `tracing` has asked for its level again, as it does for each new subscriber.
    was_queried: AtomicBool,
}

impl LogWatch {
    pub(super) fn start(&self, is_bridge: bool) {
        self.is_bridge.store(is_bridge, Ordering::Relaxed);
        self.is_installed.store(true, Ordering::Relaxed);
    }

    pub(super) fn note_level_query(&self) {
        if self.is_installed.load(Ordering::Relaxed) {
            self.was_queried.store(true, Ordering::Relaxed);
        }
    }
}

#[doc(hidden)]
impl FlightRecorder {
    /// Returns the finest level of `tracing` that is compiled in, if a `log` logger would take finer events. Without
    /// a subscriber, `tracing` logs those too. With one, they reach neither.
    pub fn last_logged_level(&self) -> Option<tracing::level_filters::LevelFilter> {
        let wanted = log::max_level().min(log::STATIC_MAX_LEVEL);
        let is_bridge = self.0.log_watch.is_bridge.load(Ordering::Relaxed);
        (is_bridge && wanted > as_log(STATIC_MAX_LEVEL)).then_some(STATIC_MAX_LEVEL)
    }

    /// Whether the program has created a subscriber after this one became global. The subscriber of another
    /// recorder, as in a traced cluster, looks the same, so the answer is then `false`.
    pub fn has_later_subscriber(&self) -> bool {
        self.0.log_watch.was_queried.load(Ordering::Relaxed)
            && RECORDERS.load(Ordering::Relaxed) == 1
    }
}
