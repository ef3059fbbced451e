//! Measures how a thread of the store spends its time: on a CPU, waiting for one, or in RocksDB.
//!
//! A span also lasts while its thread does not run. The kernel and the engine count those times for
//! each thread, which is the first step of Brendan Gregg's thread state analysis.
//!
//! The thread takes a lap wherever one of its states begins or ends. Most states take microseconds, so
//! a lap reads the counters only if the last reading is a millisecond old. The lap that ends a long
//! state therefore has all of that state, and at most a millisecond of what came before.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use tracing::Span;

use crate::clock::Instant;
use crate::engine::{WriteTimes, write_times};
use crate::trace::spans::stage_spans_enabled;

/// The minimum time between two readings. One takes two system calls of about 2 µs together.
const MIN_LAP: Duration = Duration::from_millis(1);

/// The maximum number of readings for one lap. A thread that has just got a CPU keeps it for the next one.
const MAX_READINGS: usize = 3;

/// The times of one thread. `None` is a time that the system does not count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ThreadTimes {
    /// The time on a CPU.
    pub(crate) cpu: Duration,
    /// The time in which the thread was runnable, and waited for a CPU.
    pub(crate) run_queue: Option<Duration>,
    /// The time in engine writes.
    pub(crate) writes: WriteTimes,
}

impl ThreadTimes {
    /// Returns the sum of two laps.
    pub(crate) fn plus(self, other: ThreadTimes) -> ThreadTimes {
        ThreadTimes {
            cpu: self.cpu + other.cpu,
            run_queue: self.run_queue.zip(other.run_queue).map(|(own, other)| own + other),
            writes: self.writes.plus(other.writes),
        }
    }

    /// Returns the difference between two readings.
    fn since(self, earlier: ThreadTimes) -> ThreadTimes {
        let run_queues = self.run_queue.zip(earlier.run_queue);
        ThreadTimes {
            cpu: self.cpu.saturating_sub(earlier.cpu),
            run_queue: run_queues.map(|(now, then)| now.saturating_sub(then)),
            writes: self.writes.since(earlier.writes),
        }
    }

    /// Records the times on the span of a state.
    pub(crate) fn record(&self, span: &Span) {
        let record = |key: &str, time: Duration| span.record(key, time.as_nanos() as i64);

        record("thread.cpu_ns", self.cpu);
        if let Some(run_queue) = self.run_queue {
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
pub(crate) struct ThreadMeter {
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
    pub(crate) fn add_cpu(&mut self, time: Duration) {
        self.added.cpu += time;
    }

    /// Adds the time of a simulated or injected fsync to the current lap.
    pub(crate) fn add_fsync(&mut self, time: Duration) {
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
    pub(crate) fn lap(&mut self, now: Instant) -> Option<ThreadTimes> {
        if now.saturating_since(self.read_at) < MIN_LAP {
            return None;
        }
        self.read_at = now;

        // A simulated thread never waits for a CPU.
        let added = ThreadTimes { run_queue: Some(Duration::ZERO), ..self.added };
        self.added = ThreadTimes::default();
        match &mut self.counters {
            Some(counters) => Some(counters.lap()?.plus(added)),
            None => Some(added),
        }
    }
}

/// The cumulative counters of a real thread.
#[derive(Debug)]
struct Counters {
    /// The thread's `schedstat`, which only Linux has.
    schedstat: Option<File>,
    last: Option<ThreadTimes>,
}

impl Counters {
    fn open() -> Counters {
        let schedstat = File::open("/proc/thread-self/schedstat").ok();
        let mut counters = Counters { schedstat, last: None };
        counters.lap();
        counters
    }

    fn lap(&mut self) -> Option<ThreadTimes> {
        let earlier = self.last.take();
        if !stage_spans_enabled() {
            return None;
        }

        let cpu = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
        let now = ThreadTimes {
            cpu: Duration::try_from(cpu).ok()?,
            run_queue: self.run_queue(),
            writes: write_times(),
        };
        self.last = Some(now);
        Some(now.since(earlier?))
    }

    fn run_queue(&self) -> Option<Duration> {
        // Three decimal numbers of up to 20 digits.
        let mut line = [0; 64];
        let length = self.schedstat.as_ref()?.read_at(&mut line, 0).ok()?;
        parse_run_queue(std::str::from_utf8(&line[..length]).ok()?)
    }
}

/// Parses a line of `schedstat`: the time on a CPU, the time on a run queue, and the number of time slices.
fn parse_run_queue(line: &str) -> Option<Duration> {
    let mut numbers = line.split_whitespace().skip(1).map(str::parse::<u64>);
    let (waited_ns, slices) = (numbers.next()?.ok()?, numbers.next()?.ok()?);

    // A kernel that keeps no such statistics prints zeros, although the reader is running.
    if slices == 0 {
        return None;
    }
    Some(Duration::from_nanos(waited_ns))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kernel_without_statistics_has_no_run_queue_time() {
        assert_eq!(parse_run_queue("51200 89227 3\n"), Some(Duration::from_nanos(89_227)));
        for line in ["0 0 0\n", "", "1 x 3", "1 2"] {
            assert_eq!(parse_run_queue(line), None, "{line:?}");
        }
    }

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
