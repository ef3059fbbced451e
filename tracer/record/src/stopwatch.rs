//! The monotonic clock with which the Raft adapters measure waits: the system's, or an injected one.

use std::fmt;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use crate::TimeSource;

/// The instant that stands for time zero of every injected clock.
static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// A source of instants. The default is the system's.
#[derive(Clone, Default)]
pub struct Stopwatch(Option<Arc<AssertUnwindSafe<Box<dyn TimeSource>>>>);

impl Stopwatch {
    /// Uses `time` instead of the system's clock.
    pub fn new(time: impl TimeSource) -> Stopwatch {
        // A clock is only read, so a panic cannot leave it half updated.
        Stopwatch(Some(Arc::new(AssertUnwindSafe(Box::new(time)))))
    }

    /// Returns the current instant.
    #[inline]
    pub fn now(&self) -> Instant {
        self.0.as_ref().map_or_else(Instant::now, |time| Stopwatch::instant(time.0.now_ns()))
    }

    /// Returns the instant for a time of an injected clock, in nanoseconds.
    pub fn instant(now_ns: u64) -> Instant {
        ORIGIN.checked_add(Duration::from_nanos(now_ns)).unwrap_or(*ORIGIN)
    }

    /// Returns the nanoseconds since `start`.
    pub fn elapsed_ns(&self, start: Instant) -> u64 {
        u64::try_from(self.now().saturating_duration_since(start).as_nanos()).unwrap_or(u64::MAX)
    }
}

impl fmt::Debug for Stopwatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() { "Stopwatch(injected)" } else { "Stopwatch(system)" })
    }
}
