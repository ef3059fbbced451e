//! Says how a thread spent a long state, from the times that its store recorded.
//!
//! This is Brendan Gregg's thread state analysis: a thread runs, is runnable, or sleeps. The one that has
//! most of the time names the state. RocksDB's own timers then say where the thread slept.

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
    /// None of these has most of the time.
    Mixed,
}

impl ThreadState {
    /// Classifies a state. Its process was paused for `paused_ns` of its `length_ns`.
    pub(crate) fn new(times: &ThreadTimes, length_ns: u64, paused_ns: u64) -> ThreadState {
        let run_queue_ns = times.run_queue_ns.unwrap_or(0);
        let awake_ns = times.cpu_ns.saturating_add(run_queue_ns);
        let unpaused_ns = length_ns.saturating_sub(paused_ns);
        let asleep_ns = unpaused_ns.saturating_sub(awake_ns);
        let is_most = |ns: u64| ns > unpaused_ns / 2;

        if is_most(run_queue_ns) {
            return ThreadState::Runnable;
        }
        if is_most(times.cpu_ns) {
            return ThreadState::Running;
        }

        let in_engine_ns = times.write_ns.max(times.wal_ns.saturating_add(times.write_delay_ns));
        if is_most(in_engine_ns) {
            return ThreadState::in_engine(times, asleep_ns);
        }
        if !is_most(asleep_ns.saturating_sub(in_engine_ns)) {
            return ThreadState::Mixed;
        }
        if times.run_queue_ns.is_some() { ThreadState::Asleep } else { ThreadState::NotRunning }
    }

    /// Says where a thread slept for `asleep_ns` nanoseconds, while it was mostly in writes of the engine.
    fn in_engine(times: &ThreadTimes, asleep_ns: u64) -> ThreadState {
        let run_queue_ns = times.run_queue_ns.unwrap_or(0);
        if asleep_ns < times.cpu_ns.max(run_queue_ns) {
            return ThreadState::Mixed;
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
        ThreadState::InEngine
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_of_the_time_names_a_state_of_100_ns() {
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
            ((1, Some(34), 0, 0, 0, 0), ThreadState::Asleep),
            ((1, Some(1), 35, 34, 0, 0), ThreadState::Asleep),
            ((30, Some(40), 0, 0, 0, 0), ThreadState::Mixed),
            ((45, Some(48), 100, 20, 0, 0), ThreadState::Mixed),
            ((1, Some(20), 40, 39, 0, 0), ThreadState::Mixed),
            ((1, None, 0, 0, 0, 0), ThreadState::NotRunning),
            ((30, Some(0), 0, 0, 0, 65), ThreadState::Running),
        ];

        for ((cpu_ns, run_queue_ns, write_ns, wal_ns, write_delay_ns, paused_ns), state) in cases {
            let times = ThreadTimes { cpu_ns, run_queue_ns, write_ns, wal_ns, write_delay_ns };
            assert_eq!(ThreadState::new(&times, 100, paused_ns), state, "{times:?}");
        }
    }
}
