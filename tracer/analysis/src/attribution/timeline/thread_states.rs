//! Says how a thread spent a long state, from the times that its store recorded.
//!
//! This is Brendan Gregg's thread state analysis: a thread runs, is runnable, or sleeps. The largest of
//! the three names the state. RocksDB's own timers then say where the thread slept.

use raftlens_model::internal::view::store_facts::ThreadTimes;

/// What a thread did for most of a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ThreadState {
    /// It was on a CPU.
    Running,
    /// It waited for a CPU.
    Runnable,
    /// A write stall of the engine held it back.
    WriteStall,
    /// It appended to the write-ahead log, or synced that.
    Wal,
    /// It slept elsewhere in a write of the engine, as it does behind the write of another thread.
    InEngine,
    /// It slept outside those writes: on a lock, in other I/O, or because it was suspended.
    Asleep,
    /// It was not on a CPU, and its system does not say why.
    NotRunning,
}

impl ThreadState {
    /// Classifies a state. Its process was paused for `paused_ns` of its `length_ns`.
    pub(crate) fn new(times: &ThreadTimes, length_ns: u64, paused_ns: u64) -> ThreadState {
        let run_queue_ns = times.run_queue_ns.unwrap_or(0);
        let awake_ns = times.cpu_ns.saturating_add(run_queue_ns);
        let asleep_ns = length_ns.saturating_sub(paused_ns).saturating_sub(awake_ns);

        if run_queue_ns > times.cpu_ns.max(asleep_ns) {
            return ThreadState::Runnable;
        }
        if times.cpu_ns > asleep_ns {
            return ThreadState::Running;
        }

        // A thread that waits for the fsync of another, and then makes its own, has half of its time in each.
        let is_much = |ns: u64| ns > asleep_ns / 3;
        if is_much(times.write_delay_ns) && times.write_delay_ns >= times.wal_ns {
            return ThreadState::WriteStall;
        }

        // The timer of the WAL also runs while the thread waits for a CPU, and that is no time on the disk.
        if is_much(times.wal_ns.saturating_sub(run_queue_ns)) {
            return ThreadState::Wal;
        }
        if times.write_ns > asleep_ns / 2 {
            return ThreadState::InEngine;
        }

        // A thread that waits for a CPU that long also sleeps on the locks of others that do.
        if run_queue_ns > asleep_ns / 2 {
            return ThreadState::Runnable;
        }
        if times.run_queue_ns.is_some() { ThreadState::Asleep } else { ThreadState::NotRunning }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_part_names_a_state_of_100_ns() {
        // CPU, run queue, engine write, WAL, write delay, and process pause.
        let cases = [
            ((90, Some(5), 0, 0, 0, 0), ThreadState::Running),
            ((5, Some(90), 100, 100, 0, 0), ThreadState::Runnable),
            ((1, Some(1), 100, 98, 0, 0), ThreadState::Wal),
            ((1, Some(1), 100, 45, 0, 0), ThreadState::Wal),
            ((1, Some(45), 100, 46, 0, 0), ThreadState::InEngine),
            ((1, Some(30), 100, 99, 0, 0), ThreadState::Wal),
            ((1, Some(1), 100, 2, 95, 0), ThreadState::WriteStall),
            ((1, Some(1), 100, 2, 0, 0), ThreadState::InEngine),
            ((1, Some(1), 0, 0, 0, 0), ThreadState::Asleep),
            ((1, Some(45), 0, 0, 0, 0), ThreadState::Runnable),
            ((1, None, 0, 0, 0, 0), ThreadState::NotRunning),
            ((30, Some(0), 0, 0, 0, 65), ThreadState::Running),
        ];

        for ((cpu_ns, run_queue_ns, write_ns, wal_ns, write_delay_ns, paused_ns), state) in cases {
            let times = ThreadTimes { cpu_ns, run_queue_ns, write_ns, wal_ns, write_delay_ns };
            assert_eq!(ThreadState::new(&times, 100, paused_ns), state, "{times:?}");
        }
    }
}
