//! Measures how a thread of the store spends its time: on a CPU, waiting for one, or in RocksDB.
//!
//! The kernel and the engine count those times for each thread.
//!
//! The thread takes a lap wherever one of its states begins or ends. Most states take microseconds, so
//! a lap reads the counters only if the last reading is a millisecond old. The lap that ends a long
//! state therefore has all of that state, and at most a millisecond of what came before.

use std::time::Duration;

use raftlens_threads::{ThreadCounters, ThreadUsage};
use tracing::Span;

use crate::clock::Instant;
use crate::engine::{WriteTimes, write_times};
use crate::trace::spans::stage_spans_enabled;

/// The minimum time between two readings. One takes two system calls of about 2 µs together.
const MIN_LAP: Duration = Duration::from_millis(1);

/// The maximum number of readings for one lap. A thread that has just got a CPU keeps it for the next one.
const MAX_READINGS: usize = 3;

/// The times of one thread.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ThreadTimes {
    /// The times on a CPU, and waiting for one.
    pub(crate) usage: ThreadUsage,
    /// The time in engine writes.
    pub(crate) writes: WriteTimes,
}

impl ThreadTimes {
    /// Returns the sum of two laps.
    pub(crate) fn plus(self, other: ThreadTimes) -> ThreadTimes {
        ThreadTimes { usage: self.usage.plus(other.usage), writes: self.writes.plus(other.writes) }
    }

    /// Returns the difference between two readings.
    fn since(self, earlier: ThreadTimes) -> ThreadTimes {
        ThreadTimes {
            usage: self.usage.since(earlier.usage),
            writes: self.writes.since(earlier.writes),
        }
    }

    /// Records the times on the span of a state.
    pub(crate) fn record(&self, span: &Span) {
        let record = |key: &str, time: Duration| span.record(key, time.as_nanos() as i64);

        record("thread.cpu_ns", self.usage.cpu);
        if let Some(run_queue) = self.usage.run_queue {
            record("thread.run_queue_ns", run_queue);
        }
        if !self.writes.total.is_zero() {
            record("engine.write_ns", self.writes.total);
            record("engine.wal_ns", self.writes.wal);
            record("engine.write_delay_ns", self.writes.delay);
        }
    }
}

/// The meter of one thread. Only that thread may take its laps.
#[derive(Debug, Default)]
pub struct ThreadMeter {
    /// The counters of the system; `None` for a simulated thread, which has only added times.
    counters: Option<Counters>,
    /// The time of the last reading.
    read_at: Instant,
    /// The times that were added since then.
    added: ThreadTimes,
}

impl ThreadMeter {
    /// Returns the meter of the calling thread.
    pub(crate) fn of_this_thread() -> ThreadMeter {
        ThreadMeter { counters: Some(Counters::open()), ..ThreadMeter::default() }
    }

    /// Adds simulated time on a CPU to the current lap.
    #[cfg(feature = "sim")]
    pub fn add_cpu(&mut self, time: Duration) {
        self.added.usage.cpu += time;
    }

    /// Adds the time of a simulated or injected fsync to the current lap.
    pub fn add_fsync(&mut self, time: Duration) {
        self.added.writes.total += time;
        self.added.writes.wal += time;
    }

    /// Reads the clock, and returns the time with the lap that ends then.
    ///
    /// The system calls of a reading are where the kernel preempts a starved thread. A time from before that
    /// wait would put it into one state, and its run-queue time into another. So a slow reading is repeated.
    pub(crate) fn lap_now(
        &mut self,
        clock: impl Fn() -> Instant,
    ) -> (Instant, Option<ThreadTimes>) {
        let mut now = clock();
        let Some(mut times) = self.lap(now) else { return (now, None) };

        for _ in 1..MAX_READINGS {
            let after = clock();
            let Some(more) = self.lap(after) else { break };
            (now, times) = (after, times.plus(more));
        }
        (now, Some(times))
    }

    /// Returns the times since the last reading; `None` if that is too recent, or nothing is recorded.
    pub fn lap(&mut self, now: Instant) -> Option<ThreadTimes> {
        if now.saturating_since(self.read_at) < MIN_LAP {
            return None;
        }
        self.read_at = now;

        // A simulated thread never waits for a CPU.
        let mut added = std::mem::take(&mut self.added);
        added.usage.run_queue = Some(Duration::ZERO);
        match &mut self.counters {
            Some(counters) => Some(counters.lap()?.plus(added)),
            None => Some(added),
        }
    }
}

/// The cumulative counters of a real thread.
#[derive(Debug)]
struct Counters {
    kernel: ThreadCounters,
    last: Option<ThreadTimes>,
}

impl Counters {
    fn open() -> Counters {
        let mut counters = Counters { kernel: ThreadCounters::open(), last: None };
        counters.lap();
        counters
    }

    fn lap(&mut self) -> Option<ThreadTimes> {
        let earlier = self.last.take();
        if !stage_spans_enabled() {
            return None;
        }

        let now = ThreadTimes { usage: self.kernel.read()?, writes: write_times() };
        self.last = Some(now);
        Some(now.since(earlier?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lap_ends_after_a_wait_within_its_own_reading() {
        let at = |us: u64| Instant::from_ns(us * 1_000);
        let end_of_lap = |readings: &[u64]| {
            let readings = std::cell::RefCell::new(readings.iter());
            ThreadMeter::default().lap_now(|| at(*readings.borrow_mut().next().unwrap())).0
        };

        assert_eq!(end_of_lap(&[5_000, 5_002]), at(5_000));
        assert_eq!(end_of_lap(&[5_000, 905_000, 905_002]), at(905_000));
    }

    #[test]
    fn a_short_lap_leaves_its_times_to_the_next() {
        let (mut meter, at) = (ThreadMeter::default(), |us: u64| Instant::from_ns(us * 1_000));
        meter.lap(at(5_000));
        meter.add_fsync(Duration::from_micros(400));
        assert_eq!(meter.lap(at(5_400)), None);

        meter.add_fsync(Duration::from_millis(20));
        assert_eq!(meter.lap(at(25_400)).unwrap().writes.wal, Duration::from_micros(20_400));
        assert_eq!(meter.lap(at(30_000)).unwrap().writes, WriteTimes::default());
    }
}
