//! Simulated time: one true time, and a clock per node that can drift, jump or stop.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use raftlens_core::{Clock, Instant};

/// Clock rates are in parts per million (ppm).
const MILLION: u64 = 1_000_000;

/// The true time, in nanoseconds since the start of the simulation. Only the world advances it.
#[derive(Clone, Debug, Default)]
pub struct TrueTime(Arc<Moments>);

#[derive(Debug, Default)]
struct Moments {
    now_ns: AtomicU64,
    /// How far the currently running thread is ahead of the world, because only it was blocked.
    ahead_ns: AtomicU64,
}

impl TrueTime {
    /// The current true time.
    pub fn now_ns(&self) -> u64 {
        // The simulation is single-threaded; the atomics exist only because clocks must be `Sync`.
        self.0.now_ns.load(Ordering::Relaxed) + self.0.ahead_ns.load(Ordering::Relaxed)
    }

    pub(super) fn set(&self, now_ns: u64) {
        self.0.now_ns.store(now_ns, Ordering::Relaxed);
    }

    /// Blocks the currently running thread for `span_ns`.
    pub(super) fn block(&self, span_ns: u64) {
        self.0.ahead_ns.fetch_add(span_ns, Ordering::Relaxed);
    }

    /// Ends the current thread's turn and returns how long it was blocked.
    pub(super) fn end_turn(&self) -> u64 {
        self.0.ahead_ns.swap(0, Ordering::Relaxed)
    }
}

/// The clock of one node.
///
/// It reads `base + (true - since) * rate`. A rate change or a step sets a new base, so a rate
/// change alone never makes it jump.
#[derive(Debug)]
pub struct SimClock {
    truth: TrueTime,
    since_ns: AtomicU64,
    base_ns: AtomicU64,
    /// Drift relative to the true time, in ppm. Minus one million stops the clock.
    rate_ppm: AtomicI64,
    /// Offset of the node's wall clock.
    wall_ahead_ns: AtomicI64,
    /// Whether the store reads the wall clock.
    reads_wall: bool,
}

impl SimClock {
    /// Creates a clock without drift that currently reads `start_ns`.
    pub(super) fn new(truth: TrueTime, start_ns: u64) -> Self {
        let since_ns = AtomicU64::new(truth.now_ns());
        let (base_ns, rate_ppm) = (AtomicU64::new(start_ns), AtomicI64::new(0));
        let wall_ahead_ns = AtomicI64::new(0);
        SimClock { truth, since_ns, base_ns, rate_ppm, wall_ahead_ns, reads_wall: false }
    }

    /// Makes the store read the wall clock, which violates rule L4.
    pub(super) fn with_wall_clock(self, reads_wall: bool) -> Self {
        SimClock { reads_wall, ..self }
    }

    /// Steps the node's wall clock by `by_ns`, as an operator or NTP would. The monotonic clock is
    /// unaffected.
    pub fn set_wall_ns(&self, by_ns: i64) {
        self.wall_ahead_ns.fetch_add(by_ns, Ordering::Relaxed);
    }

    /// Drift relative to the true time, in ppm.
    pub fn rate_ppm(&self) -> i64 {
        self.rate_ppm.load(Ordering::Relaxed)
    }

    /// Sets the drift from now on, in ppm; negative is slower.
    pub fn set_rate_ppm(&self, ppm: i64) {
        self.rebase();
        self.rate_ppm.store(ppm.max(-(MILLION as i64)), Ordering::Relaxed);
    }

    /// Steps the clock by `by_ns`. A raw monotonic clock never does that (rule L4).
    pub fn step_ns(&self, by_ns: i64) {
        self.rebase();
        let base = self.base_ns.load(Ordering::Relaxed).saturating_add_signed(by_ns);
        self.base_ns.store(base, Ordering::Relaxed);
    }

    /// Stops the clock, as suspending a virtual machine does (gap H4).
    pub fn freeze(&self) {
        self.set_rate_ppm(-(MILLION as i64));
    }

    /// Whether the clock is stopped.
    pub fn is_frozen(&self) -> bool {
        self.rate_ppm() == -(MILLION as i64)
    }

    /// The true duration of `span_ns` on this clock; `None` if it is stopped.
    pub(super) fn true_span_ns(&self, span_ns: u64) -> Option<u64> {
        let rate = MILLION.saturating_add_signed(self.rate_ppm());
        // Round up, so that the clock has reached the end by then.
        (rate > 0).then(|| scaled(span_ns, MILLION, rate).saturating_add(1))
    }

    fn rebase(&self) {
        self.base_ns.store(self.monotonic().as_ns(), Ordering::Relaxed);
        self.since_ns.store(self.truth.now_ns(), Ordering::Relaxed);
    }

    fn monotonic(&self) -> Instant {
        let passed = self.truth.now_ns() - self.since_ns.load(Ordering::Relaxed);
        let rate_ppm = self.rate_ppm.load(Ordering::Relaxed);
        let rate = MILLION.saturating_add_signed(rate_ppm);
        let passed = if rate_ppm == 0 { passed } else { scaled(passed, rate, MILLION) };
        Instant::from_ns(self.base_ns.load(Ordering::Relaxed) + passed)
    }
}

impl Clock for SimClock {
    fn monotonic_raw_now(&self) -> Instant {
        let now = self.monotonic();
        if !self.reads_wall {
            return now;
        }
        let ahead_ns = self.wall_ahead_ns.load(Ordering::Relaxed);
        Instant::from_ns(now.as_ns().saturating_add_signed(ahead_ns))
    }
}

/// A duration in nanoseconds, saturating.
pub(super) fn whole_ns(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}

/// `value * by / over`, without intermediate overflow.
fn scaled(value: u64, by: u64, over: u64) -> u64 {
    match value.checked_mul(by) {
        Some(product) => product / over,
        None => {
            u64::try_from(u128::from(value) * u128::from(by) / u128::from(over)).unwrap_or(u64::MAX)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_step_and_freeze_take_effect_from_now_on() {
        let truth = TrueTime::default();
        let clock = SimClock::new(truth.clone(), 500);
        let shows = |at_ns| {
            truth.set(at_ns);
            clock.monotonic_raw_now().as_ns()
        };
        assert_eq!(shows(1_000_000), 1_000_500);
        clock.set_rate_ppm(100_000);
        assert_eq!(shows(2_000_000), 2_100_500);
        assert_eq!(clock.true_span_ns(1_100_000), Some(1_000_001));
        assert!(!clock.is_frozen());
        clock.freeze();
        assert!(clock.is_frozen());
        assert_eq!((shows(9_000_000), clock.true_span_ns(1)), (2_100_500, None));
        clock.set_rate_ppm(-500_000);
        clock.step_ns(-100_500);
        assert_eq!(shows(9_000_010), 2_000_005);
    }

    #[test]
    fn a_clock_runs_for_centuries() {
        let truth = TrueTime::default();
        let clock = SimClock::new(truth.clone(), 0);
        clock.set_rate_ppm(20_000);
        truth.set(u64::MAX / 2);
        assert_eq!(clock.monotonic_raw_now().as_ns(), (u64::MAX / 2) / 50 * 51 + 7);
    }
}
