//! Measures the threads that call the wrapper: their time on a CPU, and their wait for one.
//!
//! A thread takes a lap at each call, but reads its counters only if the last reading is a millisecond old. The
//! lap that ends a long gap therefore has all of that gap, and at most a millisecond of what came before.

use std::cell::{Cell, RefCell};
use std::sync::atomic::{AtomicUsize, Ordering};

use raftlens_record::internal::fork;
use raftlens_record::recorder::FlightRecorder;
use raftlens_threads::{ThreadCounters, ThreadUsage};

use super::Period;

/// The minimum time between two readings, in nanoseconds, at which they cost 0.2% of a busy thread.
const MIN_LAP_NS: u64 = 1_000_000;
/// The maximum number of readings for one lap. A thread that has just got a CPU keeps it for the next one.
const MAX_READINGS: usize = 3;
/// The maximum number of threads with a run-queue time. Each takes one of the host's file descriptors, of which
/// the usual limit is 1,024.
const MAX_FILES: usize = 64;

/// The number of threads that have opened their counters.
static FILES: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// The time of this thread's last reading, in nanoseconds. Most calls need nothing else.
    static READ_AT_NS: Cell<u64> = const { Cell::new(0) };
    static METER: RefCell<Meter> = RefCell::new(Meter::open());
}

struct Meter {
    counters: ThreadCounters,
    has_file: bool,
    /// The [salt](fork::salt) of its process. The file of a forked child still counts its parent's thread.
    process: u64,
    reading: Option<ThreadUsage>,
    /// The period between the last two readings, and its times.
    lap: Option<(Period, ThreadUsage)>,
}

impl Meter {
    fn open() -> Meter {
        let take_one = |files| (files < MAX_FILES).then_some(files + 1);
        let has_file = FILES.try_update(Ordering::Relaxed, Ordering::Relaxed, take_one).is_ok();
        let counters = if has_file { ThreadCounters::open() } else { ThreadCounters::default() };
        Meter { counters, has_file, process: fork::salt(), reading: None, lap: None }
    }

    /// Ends the lap that began at `period.start`, and returns the time of its end in nanoseconds.
    ///
    /// The system calls of a reading are where the kernel preempts a starved thread. A time from before that wait
    /// would put it into one gap, and its run-queue time into another. So a slow reading is repeated.
    fn end_lap(&mut self, mut period: Period, recorder: &FlightRecorder) -> u64 {
        if self.process != fork::salt() {
            *self = Meter::open();
        }

        let earlier = self.reading;
        for _ in 0..MAX_READINGS {
            self.reading = self.counters.read();
            let after_ns = recorder.monotonic_ns();
            if after_ns.saturating_sub(period.end) < MIN_LAP_NS {
                break;
            }
            period.end = after_ns;
        }

        let end_ns = period.end;
        self.lap = self.reading.zip(earlier).map(|(now, then)| (period, now.since(then)));
        end_ns
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        FILES.fetch_sub(usize::from(self.has_file), Ordering::Relaxed);
    }
}

/// Reads the clock, in nanoseconds, and takes a lap of the calling thread.
#[inline]
pub(super) fn lap(recorder: &FlightRecorder) -> u64 {
    let (read_at_ns, now_ns) = (READ_AT_NS.get(), recorder.monotonic_ns());
    if now_ns.abs_diff(read_at_ns) < MIN_LAP_NS || recorder.has_injected_clock() {
        return now_ns;
    }

    // The meter is gone in a thread-local destructor.
    let end_ns = METER.try_with(|meter| meter.borrow_mut().end_lap(read_at_ns..now_ns, recorder));
    READ_AT_NS.set(end_ns.unwrap_or(now_ns));
    READ_AT_NS.get()
}

/// Returns the times of the calling thread in a gap, if it made the calls at both of its ends.
pub(super) fn usage_during(gap: &Period) -> Option<ThreadUsage> {
    let (period, usage) = lap_until(gap.end)?;
    (period.start.abs_diff(gap.start) <= MIN_LAP_NS).then_some(usage)
}

/// Returns the times of the calling thread in its lap that has ended at `end_ns`.
pub(super) fn latest_usage(end_ns: u64) -> Option<ThreadUsage> {
    lap_until(end_ns).map(|(_, usage)| usage)
}

fn lap_until(end_ns: u64) -> Option<(Period, ThreadUsage)> {
    if READ_AT_NS.get() != end_ns {
        return None;
    }
    METER.try_with(|meter| meter.borrow().lap.clone()).ok()?
}

/// Returns the time in which a thread is known to have waited for a CPU, in nanoseconds.
pub(super) fn run_queue_ns(usage: &ThreadUsage) -> u64 {
    u64::try_from(usage.run_queue.unwrap_or_default().as_nanos()).unwrap_or(u64::MAX)
}
