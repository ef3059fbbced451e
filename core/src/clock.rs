//! The monotonic clock that leases are measured with (rule L4).
//!
//! The wall clock can step back and NTP slews `CLOCK_MONOTONIC`, so the real clock reads
//! `CLOCK_MONOTONIC_RAW` where available. The clock is always injected: the simulator gives each
//! node its own, with its own rate.

use std::fmt;
use std::ops::{Add, Sub};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A reading of a monotonic clock, in nanoseconds since that clock's arbitrary origin.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Instant(u64);

impl Instant {
    /// The instant `ns` nanoseconds after the clock's origin.
    pub const fn from_ns(ns: u64) -> Self {
        Instant(ns)
    }

    /// Nanoseconds since the clock's origin.
    pub const fn as_ns(self) -> u64 {
        self.0
    }

    /// The time elapsed since `earlier`, or zero if `earlier` is later.
    #[inline]
    pub fn saturating_since(self, earlier: Instant) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }

    /// `self - other` in nanoseconds, which may be negative.
    pub fn signed_ns_since(self, other: Instant) -> i64 {
        self.0.wrapping_sub(other.0) as i64
    }
}

impl Add<Duration> for Instant {
    type Output = Instant;

    fn add(self, duration: Duration) -> Instant {
        Instant(self.0.saturating_add(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)))
    }
}

impl Sub<Duration> for Instant {
    type Output = Instant;

    fn sub(self, duration: Duration) -> Instant {
        Instant(self.0.saturating_sub(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)))
    }
}

impl fmt::Debug for Instant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}ns", self.0)
    }
}

/// A source of monotonic time.
pub trait Clock: Send + Sync + 'static {
    /// The current time.
    fn monotonic_raw_now(&self) -> Instant;
}

/// The system's monotonic clock, unaffected by NTP on Linux.
#[derive(Clone, Copy, Debug, Default)]
pub struct MonotonicRawClock;

impl Clock for MonotonicRawClock {
    fn monotonic_raw_now(&self) -> Instant {
        #[cfg(target_os = "linux")]
        let id = rustix::time::ClockId::MonotonicRaw;
        #[cfg(not(target_os = "linux"))]
        let id = rustix::time::ClockId::Monotonic;
        let now = rustix::time::clock_gettime(id);
        Instant((now.tv_sec as u64).wrapping_mul(1_000_000_000).wrapping_add(now.tv_nsec as u64))
    }
}

/// A clock that is advanced by hand. Clones share the same time.
#[derive(Clone, Debug, Default)]
pub struct ManualClock(Arc<AtomicU64>);

impl ManualClock {
    /// Creates a clock that reads `start`.
    pub fn new(start: Instant) -> Self {
        ManualClock(Arc::new(AtomicU64::new(start.0)))
    }

    /// Moves the clock forward.
    pub fn advance(&self, duration: Duration) {
        let now = self.monotonic_raw_now() + duration;
        self.0.store(now.0, Ordering::SeqCst);
    }
}

impl Clock for ManualClock {
    fn monotonic_raw_now(&self) -> Instant {
        Instant(self.0.load(Ordering::SeqCst))
    }
}

/// A shared clock that implements `Debug`.
#[derive(Clone)]
pub struct ClockHandle(pub Arc<dyn Clock>);

impl fmt::Debug for ClockHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0.monotonic_raw_now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn real_clock_is_monotonic() {
        let clock = MonotonicRawClock;
        let mut last = clock.monotonic_raw_now();
        for _ in 0..10_000 {
            let now = clock.monotonic_raw_now();
            assert!(now >= last);
            last = now;
        }
    }

    #[test]
    fn arithmetic_saturates() {
        let start = Instant::from_ns(5);
        assert_eq!(start - Duration::from_secs(1), Instant::from_ns(0));
        assert_eq!(start.saturating_since(Instant::from_ns(9)), Duration::ZERO);
        assert_eq!(start.signed_ns_since(Instant::from_ns(9)), -4);
        assert_eq!((start + Duration::from_nanos(4)).as_ns(), 9);
    }
}
