//! Reads how long a thread has run, and how long it has waited for a CPU.
//!
//! A span also lasts while its thread does not run. The kernel counts both times for each thread, which is
//! the first step of Brendan Gregg's thread state analysis. A reading takes two system calls of about 2 µs
//! together.

use std::fs::File;
use std::time::Duration;

/// The times of one thread, since its start or between two readings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ThreadUsage {
    /// The time on a CPU.
    pub cpu: Duration,
    /// The time in which the thread was runnable, and waited for a CPU; `None` if that is not counted.
    pub run_queue: Option<Duration>,
}

impl ThreadUsage {
    /// Returns the sum of two periods.
    #[must_use]
    pub fn plus(self, other: ThreadUsage) -> ThreadUsage {
        let run_queues = self.run_queue.zip(other.run_queue);
        ThreadUsage {
            cpu: self.cpu.saturating_add(other.cpu),
            run_queue: run_queues.map(|(own, other)| own.saturating_add(other)),
        }
    }

    /// Returns the difference between two readings.
    #[must_use]
    pub fn since(self, earlier: ThreadUsage) -> ThreadUsage {
        let run_queues = self.run_queue.zip(earlier.run_queue);
        ThreadUsage {
            cpu: self.cpu.saturating_sub(earlier.cpu),
            run_queue: run_queues.map(|(now, then)| now.saturating_sub(then)),
        }
    }
}

/// The counters of the thread that opened them, which alone may read them. The default counts only CPU time.
#[derive(Debug, Default)]
pub struct ThreadCounters {
    /// The thread's `schedstat`, which only Linux has.
    schedstat: Option<File>,
}

impl ThreadCounters {
    /// Opens the counters of the calling thread, which takes one file descriptor.
    pub fn open() -> ThreadCounters {
        ThreadCounters { schedstat: File::open("/proc/thread-self/schedstat").ok() }
    }

    /// Returns the times since the thread started; `None` on a system without a clock for threads.
    pub fn read(&self) -> Option<ThreadUsage> {
        Some(ThreadUsage {
            cpu: cpu_time()?,
            run_queue: self.schedstat.as_ref().and_then(run_queue),
        })
    }
}

#[cfg(unix)]
fn cpu_time() -> Option<Duration> {
    Duration::try_from(rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime)).ok()
}

#[cfg(not(unix))]
fn cpu_time() -> Option<Duration> {
    None
}

fn run_queue(schedstat: &File) -> Option<Duration> {
    // Three decimal numbers of up to 20 digits.
    let mut line = [0; 64];
    #[cfg(unix)]
    let length = std::os::unix::fs::FileExt::read_at(schedstat, &mut line, 0).ok()?;
    #[cfg(not(unix))]
    let length = std::io::Read::read(&mut &*schedstat, &mut line).ok()?;
    parse_run_queue(std::str::from_utf8(&line[..length]).ok()?)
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
}
