//! The recorder's clock. It reads ticks, which are converted to nanoseconds only for kept traces.
//!
//! On x86-64 Linux it reads the time stamp counter (TSC) if that is the kernel's clocksource, which
//! means the kernel found it stable and synchronized across cores. Elsewhere a tick is a nanosecond
//! of [`Instant`]. Simulations and tests can inject a clock.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use crate::clock::TimeSource;
use crate::fork::ForkMutex;

/// The number of attempts to read two clocks at once. The first has cold caches, and any may be preempted.
const PAIRED_READINGS: usize = 5;

/// The source of ticks.
pub(super) enum Clock {
    #[cfg(target_arch = "x86_64")]
    Tsc,
    Monotonic(Instant),
    Injected(Box<dyn TimeSource>),
}

impl Clock {
    /// Returns the cheapest reliable clock of this machine.
    pub(super) fn detect() -> Self {
        #[cfg(target_arch = "x86_64")]
        if tsc_is_reliable() {
            return Clock::Tsc;
        }
        Clock::Monotonic(Instant::now())
    }

    /// Returns the current time in ticks.
    #[inline(always)]
    pub(super) fn now(&self) -> u64 {
        match self {
            #[cfg(target_arch = "x86_64")]
            Clock::Tsc => rdtsc(),
            _ => self.now_slow(),
        }
    }

    #[inline(never)]
    fn now_slow(&self) -> u64 {
        match self {
            #[cfg(target_arch = "x86_64")]
            Clock::Tsc => rdtsc(),
            Clock::Monotonic(start) => start.elapsed().as_nanos() as u64,
            Clock::Injected(time) => injected_ticks(time.now_ns()),
        }
    }

    /// Reads another clock, and returns the tick of that moment with the reading.
    ///
    /// This is Cristian's algorithm (Distributed Computing 3, 1989): the moment is the midpoint of the ticks
    /// before and after the reading, and the shortest of several attempts has the least error.
    fn read_with<T>(&self, mut read: impl FnMut() -> T) -> (u64, T) {
        let mut attempt = || {
            let before = self.now();
            let reading = read();
            let width = self.now().saturating_sub(before);
            (width, (before + width / 2, reading))
        };

        let (mut least_width, mut best) = attempt();
        for _ in 1..PAIRED_READINGS {
            let (width, pair) = attempt();
            if width < least_width {
                (least_width, best) = (width, pair);
            }
        }
        best
    }
}

#[cfg(target_arch = "x86_64")]
#[inline(always)]
fn rdtsc() -> u64 {
    // SAFETY: `rdtsc` reads a register and accesses no memory. It faults only if the OS disables it
    // in user mode, which Linux does only on request (`prctl`). Before this clock was chosen, the
    // TSC was verified to be the kernel's clocksource.
    #[allow(unsafe_code)]
    unsafe {
        std::arch::x86_64::_rdtsc()
    }
}

#[cfg(target_arch = "x86_64")]
fn tsc_is_reliable() -> bool {
    const SOURCE: &str = "/sys/devices/system/clocksource/clocksource0/current_clocksource";
    // Miri does not support `rdtsc`.
    !cfg!(miri) && std::fs::read_to_string(SOURCE).is_ok_and(|name| name.trim() == "tsc")
}

/// Simultaneous readings of the tick clock and the wall clock.
#[derive(Clone, Copy, Debug)]
struct Anchor {
    ticks: u64,
    unix_ns: u64,
}

/// The conversion from ticks to nanoseconds since the Unix epoch.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scale {
    anchor: Anchor,
    ns_per_tick: f64,
}

impl Scale {
    /// Converts a timestamp to nanoseconds since the Unix epoch.
    pub(super) fn unix_ns(self, ticks: u64) -> u64 {
        let since = ticks.wrapping_sub(self.anchor.ticks) as i64;
        // Within a day of the anchor the product is exact to less than a nanosecond.
        let ns = (since as f64 * self.ns_per_tick).round() as i64;
        self.anchor.unix_ns.saturating_add_signed(ns)
    }

    /// Converts a duration in ticks to nanoseconds.
    pub(super) fn ns(self, ticks: u64) -> u64 {
        (ticks as f64 * self.ns_per_tick).round() as u64
    }

    /// Whether a duration in ticks is less than `ns` nanoseconds.
    #[inline(always)]
    pub(super) fn is_shorter(self, ticks: u64, ns: u64) -> bool {
        (ticks as i64 as f64) * self.ns_per_tick < ns as f64
    }

    /// Converts a duration to ticks.
    pub(super) fn ticks(self, duration: Duration) -> u64 {
        (duration.as_nanos() as f64 / self.ns_per_tick).min(u64::MAX as f64) as u64
    }
}

/// A clock with its calibration.
pub(super) struct Timer {
    pub(super) clock: Clock,
    started: Instant,
    first_ticks: u64,
    scale: ForkMutex<Scale>,
    /// The scale for the hot path, for a chart, and for a child that was forked while `scale` was locked.
    pub(super) first_scale: Scale,
    /// Whether `scale` is no longer recalibrated.
    is_pinned: AtomicBool,
}

/// Duration of the initial TSC frequency calibration.
const CALIBRATION: Duration = Duration::from_millis(5);

impl Timer {
    pub(super) fn new(clock: Clock) -> Self {
        let ns_per_tick = match &clock {
            #[cfg(target_arch = "x86_64")]
            Clock::Tsc => *tsc_ns_per_tick(),
            Clock::Monotonic(_) | Clock::Injected(_) => 1.0,
        };
        let (first_ticks, started) = match &clock {
            // An injected clock may advance with each reading, and is never calibrated.
            Clock::Injected(time) => (time.now_ns(), Instant::now()),
            _ => clock.read_with(Instant::now),
        };

        let scale = Scale { anchor: anchor(&clock), ns_per_tick };
        Timer {
            clock,
            started,
            first_ticks,
            scale: ForkMutex::new(scale),
            first_scale: scale,
            is_pinned: AtomicBool::new(false),
        }
    }

    pub(super) fn scale(&self) -> Scale {
        *self.scale.lock_or(|| self.first_scale)
    }

    /// Reads a clock that needs no calibration, in nanoseconds: the injected one, or the time since the start.
    #[inline]
    pub(super) fn monotonic_ns(&self) -> u64 {
        match &self.clock {
            Clock::Injected(time) => time.now_ns(),
            _ => self.started.elapsed().as_nanos() as u64,
        }
    }

    /// Returns the time since the Unix epoch, in nanoseconds.
    pub(super) fn unix_ns(&self) -> u64 {
        anchor(&self.clock).unix_ns
    }

    /// Returns how far the wall clock was ahead of `first_scale` at the latest calibration, in nanoseconds.
    pub(super) fn drift_ns(&self) -> i64 {
        let Anchor { ticks, unix_ns } = self.scale().anchor;
        unix_ns.wrapping_sub(self.first_scale.unix_ns(ticks)) as i64
    }

    /// Recalibrates as after a step of the wall clock, in nanoseconds.
    #[cfg(test)]
    pub(super) fn step_wall_clock(&self, step_ns: i64) {
        let anchor = &mut self.scale.lock_or(|| self.first_scale).anchor;
        anchor.unix_ns = anchor.unix_ns.saturating_add_signed(step_ns);
    }

    /// Recalibrates for the last time, so that all later timestamps are on one monotonic timeline.
    pub(super) fn pin(&self) {
        self.is_pinned.store(false, Ordering::Relaxed);
        self.refine();
        self.is_pinned.store(true, Ordering::Relaxed);
    }

    /// Recalibrates. The wall clock may have been stepped, and a longer interval gives a more
    /// accurate TSC frequency. Returns how far that moves the present time, in nanoseconds.
    pub(super) fn refine(&self) -> i64 {
        if self.is_pinned.load(Ordering::Relaxed) {
            return 0;
        }

        let mut scale = self.scale();
        let present = anchor(&self.clock);
        let step_ns = present.unix_ns.wrapping_sub(scale.unix_ns(present.ticks)) as i64;
        scale.anchor = present;

        let is_tsc = !matches!(self.clock, Clock::Monotonic(_) | Clock::Injected(_));
        if is_tsc {
            let (now, elapsed) = self.clock.read_with(|| self.started.elapsed());
            let ticks = now.wrapping_sub(self.first_ticks);
            if elapsed > 20 * CALIBRATION && ticks > 0 {
                scale.ns_per_tick = elapsed.as_nanos() as f64 / ticks as f64;
            }
        }
        *self.scale.lock_or(|| self.first_scale) = scale;
        step_ns
    }
}

/// An injected clock may start at zero, and an end at tick zero would mean that the span has not ended.
fn injected_ticks(now_ns: u64) -> u64 {
    now_ns.saturating_add(1)
}

/// Reads both clocks. An injected clock counts from the Unix epoch.
fn anchor(clock: &Clock) -> Anchor {
    if let Clock::Injected(time) = clock {
        let now_ns = time.now_ns();
        return Anchor { ticks: injected_ticks(now_ns), unix_ns: now_ns };
    }

    let (ticks, wall) = clock.read_with(SystemTime::now);
    Anchor { ticks, unix_ns: wall.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos() as u64 }
}

#[cfg(target_arch = "x86_64")]
fn tsc_ns_per_tick() -> &'static f64 {
    static RATE: OnceLock<f64> = OnceLock::new();
    RATE.get_or_init(|| {
        let (first, start) = Clock::Tsc.read_with(Instant::now);
        std::thread::sleep(CALIBRATION);
        let (last, end) = Clock::Tsc.read_with(Instant::now);
        end.duration_since(start).as_nanos() as f64 / last.saturating_sub(first).max(1) as f64
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::AtomicU64;

    use super::*;

    #[test]
    fn a_preempted_reading_does_not_skew_a_pair_of_clocks() {
        for preempted in 0..PAIRED_READINGS {
            let time = Arc::new(AtomicU64::new(0));
            let shared = Arc::clone(&time);
            let clock = Clock::Injected(Box::new(move || shared.fetch_add(10, Ordering::Relaxed)));

            // Both clocks show the same time, so a true pair is equal.
            let mut attempts = 0..;
            let (ticks, reading) = clock.read_with(|| {
                let pause_ns = if attempts.next() == Some(preempted) { 4_000_000 } else { 10 };
                time.fetch_add(pause_ns, Ordering::Relaxed)
            });
            assert_eq!(ticks, injected_ticks(reading), "attempt {preempted}");
        }
    }

    #[test]
    fn ticks_keep_pace_with_the_wall_clock() {
        let timer = Timer::new(Clock::detect());
        let before = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
        let ticks = timer.clock.now();
        let after = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
        let found = u128::from(timer.scale().unix_ns(ticks));
        // Detects a wrong unit. A concurrent step of the wall clock would also fail this.
        assert!(
            found + 50_000_000 > before && found < after + 50_000_000,
            "{before} {found} {after}"
        );
        let second = timer.scale().ticks(Duration::from_secs(1));
        assert!(timer.scale().ns(second).abs_diff(1_000_000_000) < 1000);
    }

    #[test]
    fn injected_time_is_not_scaled() {
        let timer = Timer::new(Clock::Injected(Box::new(|| 1_234)));
        timer.refine();
        let (scale, now) = (timer.scale(), timer.clock.now());
        assert_eq!((scale.unix_ns(now), scale.unix_ns(now + 77), scale.ns(5)), (1_234, 1_311, 5));
    }
}
