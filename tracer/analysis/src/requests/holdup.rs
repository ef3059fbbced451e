//! The recorded reasons why a thread or a process did not get on, with their words and advice.
//!
//! Several of them have one label, such as `runtime_stall`, but each needs another remedy.

use crate::results::place::list_stores;

/// Why a state of a store was long.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holdup {
    /// No thread of the process ran, or waited for a CPU.
    ProcessPause,
    /// All stores stalled at once, and record nothing that says why.
    SharedStall,
    /// The process ran, but the async runtime of the store and its callers did not.
    BlockedRuntime,
    /// A thread was runnable, and had no CPU.
    CpuStarvation,
    /// A Raft thread slept, outside any write of the engine.
    BlockedRaftThread,
    /// The same for an apply thread.
    BlockedApplyThread,
    /// An apply thread ran, and did not keep up.
    BusyApplyThread,
    /// A thread slept in a write of the engine, but neither in its WAL nor in a write stall.
    BlockedInEngine,
    /// The engine delayed or stopped writes.
    WriteStall,
}

impl Holdup {
    /// Returns it in a few words, for span names.
    pub fn name(self) -> &'static str {
        match self {
            Holdup::ProcessPause => "process pause",
            Holdup::SharedStall => "stall of all stores",
            Holdup::BlockedRuntime => "blocked async runtime",
            Holdup::CpuStarvation => "CPU starvation",
            Holdup::BlockedRaftThread => "blocked Raft thread",
            Holdup::BlockedApplyThread => "blocked apply thread",
            Holdup::BusyApplyThread => "busy apply thread",
            Holdup::BlockedInEngine => "blocked engine write",
            Holdup::WriteStall => "write stall",
        }
    }

    /// Returns its headline. Without `stores`, it is on all of them.
    pub(crate) fn headline(self, stores: &[i64]) -> String {
        let on =
            if stores.is_empty() { String::new() } else { format!(" on {}", list_stores(stores)) };
        match self {
            Holdup::ProcessPause => format!("process pause{on}"),
            Holdup::SharedStall => {
                "all stores stalled together (process pause or blocked runtime)".to_owned()
            }
            Holdup::BlockedRuntime => format!("the callers' async runtime was blocked{on}"),
            Holdup::CpuStarvation => format!("CPU starvation{on}"),
            Holdup::BlockedRaftThread => format!("Raft thread{on} blocked off-CPU"),
            Holdup::BlockedApplyThread => format!("apply lag{on}: apply thread blocked off-CPU"),
            Holdup::BusyApplyThread => format!("apply lag{on}: apply thread busy"),
            Holdup::BlockedInEngine => format!("engine write{on} blocked, outside its fsync"),
            Holdup::WriteStall => format!("RocksDB write stall{on}"),
        }
    }

    pub(crate) fn advice(self) -> &'static str {
        match self {
            Holdup::ProcessPause => {
                "check what stopped the whole process: SIGSTOP, a debugger, a cgroup's freezer or CPU quota, or a VM pause"
            }
            Holdup::SharedStall => {
                "check their process for pauses, and their async runtime for blocking calls"
            }
            Holdup::BlockedRuntime => {
                "find the task that blocks or occupies the async workers, and move that work to spawn_blocking"
            }
            Holdup::CpuStarvation => {
                "check what else uses those CPUs, and the CPU quota, affinity and priority of the process"
            }
            Holdup::BlockedRaftThread | Holdup::BlockedApplyThread => {
                "take an off-CPU profile of that thread: look for a lock, page faults or a debugger"
            }
            Holdup::BusyApplyThread => {
                "profile the apply thread; write less or in smaller batches, or add apply workers"
            }
            Holdup::BlockedInEngine => {
                "check RocksDB's LOG at that time, and how long that disk takes to create a file"
            }
            Holdup::WriteStall => {
                "find out why flushes and compactions cannot keep up; RocksDB's LOG names the limit that was reached"
            }
        }
    }
}
