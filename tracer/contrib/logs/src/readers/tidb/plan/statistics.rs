//! Parses the execution details of an operator, in the forms of TiDB 3 to 8.

use raftlens_formats::internal::format::parse_duration;

use super::super::details;
use super::super::record::Backoff;

/// A timer in the execution details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::readers) enum Timer {
    /// The operator, with its children.
    Operator,
    // The client.
    Backoff,
    ResolveLocks,
    LoadRegions,
    Rpc,
    /// The slowest and the mean response to a coprocessor task.
    SlowestResponse,
    MeanResponse,
    // TiKV. `cop_task` repeats two timers of `time_detail`, and is older.
    Wall,
    Grpc,
    Wait,
    TaskWait,
    Snapshot,
    Suspended,
    Process,
    TaskProcess,
    KvRead,
    Blocks,
    /// An operator in a store, with its children: in its only task, in the mean task, and in the slowest.
    OnlyTask,
    MeanTask,
    SlowestTask,
    /// TiFlash.
    LearnerRead,
}

const TIMERS: usize = Timer::LearnerRead as usize + 1;

impl Timer {
    /// Identifies a value by the groups around it, from the outermost, and by its name.
    fn of(groups: &[&str], name: &str) -> Option<Timer> {
        // These have the details of their slowest request only.
        if matches!(groups, ["lock_keys" | "commit_txn", ..]) {
            return None;
        }

        Some(match (groups.last().copied().unwrap_or_default(), name) {
            // From 8.5 on, the second is the name for an operator that ran on several threads.
            ("", "time" | "total_time") => Timer::Operator,
            ("backoff", _) => Timer::Backoff,
            (group, "total_time") if group.ends_with("_backoff") => Timer::Backoff,
            ("ResolveLock", "total_time") | ("ResolveLock_rpc", "time") => Timer::ResolveLocks,
            ("Get" | "BatchGet" | "Scan" | "Cop" | "CopStream", "total_time")
            | ("Get_rpc" | "BatchGet_rpc", "time")
            | (_, "rpc_time" | "rpc time") => Timer::Rpc,
            (_, "build_task_duration") => Timer::LoadRegions,
            ("cop_task", "max") | ("", "rpc max") => Timer::SlowestResponse,
            ("cop_task" | "", "avg") => Timer::MeanResponse,
            (_, "tikv_wall_time") => Timer::Wall,
            (_, "tikv_grpc_process_time" | "tikv_grpc_wait_time") => Timer::Grpc,
            (_, "total_wait_time") => Timer::Wait,
            ("cop_task", "tot_wait") => Timer::TaskWait,
            (_, "get_snapshot_time") => Timer::Snapshot,
            (_, "total_suspend_time") => Timer::Suspended,
            (_, "total_process_time") => Timer::Process,
            ("cop_task", "tot_proc") => Timer::TaskProcess,
            (_, "total_kv_read_wall_time") => Timer::KvRead,
            ("block", "read_time") => Timer::Blocks,
            ("tikv_task", "time") => Timer::OnlyTask,
            ("tikv_task", "avg") => Timer::MeanTask,
            ("tikv_task" | "", "proc max") => Timer::SlowestTask,
            (_, "tot_learner_read") => Timer::LearnerRead,
            _ => return None,
        })
    }
}

/// The execution details of one operator.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Statistics {
    times_ns: [Option<u64>; TIMERS],
    /// The numbers of coprocessor responses, and of tasks of an operator in a store.
    pub(super) responses: u64,
    tasks: u64,
    /// Whether it has a `time_detail`, which leaves out the timers that are zero.
    pub(super) has_time_detail: bool,
    /// Whether it has the details of pessimistic locks or of a commit.
    pub(super) has_writes: bool,
}

impl Statistics {
    pub(super) fn parse(info: &str) -> Statistics {
        let mut found = Statistics::default();
        details::each_nested(info, |groups, name, value| {
            match (groups, name) {
                (["cop_task"], "num") | ([], "rpc num") => {
                    found.responses = found.responses.saturating_add(value.parse().unwrap_or(0));
                }
                (["tikv_task"] | [], "tasks") => found.tasks = value.parse().unwrap_or(0),
                (["time_detail"], _) => found.has_time_detail = true,
                (["lock_keys" | "commit_txn"], _) => found.has_writes = true,
                _ => {}
            }

            let Some(timer) = Timer::of(groups, name) else { return };
            let Some(ns) = duration_ns(value) else { return };
            let known = &mut found.times_ns[timer as usize];

            // An operator may list several kinds of request, but has one time of its own.
            if timer != Timer::Operator || known.is_none() {
                *known = Some(known.unwrap_or(0).saturating_add(ns));
            }
        });
        found
    }

    /// Returns a timer in nanoseconds, if the operator has it.
    pub(super) fn get(&self, timer: Timer) -> Option<u64> {
        self.times_ns[timer as usize]
    }

    /// Returns the time of its read requests in nanoseconds, if it has recorded any.
    pub(super) fn rpc_ns(&self) -> Option<u64> {
        let mean_ns = self.get(Timer::MeanResponse).filter(|_| self.responses > 1);
        let responses_ns = mean_ns.map(|ns| ns.saturating_mul(self.responses));
        self.get(Timer::Rpc).or(responses_ns).or(self.get(Timer::SlowestResponse))
    }

    /// Returns whether it has sent read requests, or has tried to.
    pub(super) fn has_requests(&self) -> bool {
        let timers = [Timer::Backoff, Timer::ResolveLocks, Timer::LoadRegions];
        self.responses > 0
            || self.rpc_ns().is_some()
            || timers.into_iter().any(|timer| self.get(timer).is_some())
    }

    /// Returns the time of an operator in TiKV over all of its tasks, in nanoseconds. Before 6.2, several tasks have
    /// only percentiles.
    pub(super) fn all_tasks_ns(&self) -> Option<u64> {
        let of_several = self.get(Timer::MeanTask).map(|ns| ns.saturating_mul(self.tasks));

        // Before `tikv_task`, the time of the only task looked like that of an operator in TiDB.
        let ungrouped = self.get(Timer::Operator).filter(|_| !self.has_requests());
        self.get(Timer::OnlyTask).or(of_several).or(ungrouped)
    }
}

/// Parses a duration to nanoseconds. A number without a unit is a count, or was cut off.
fn duration_ns(value: &str) -> Option<u64> {
    value.ends_with('s').then(|| parse_duration(value)).flatten()
}

/// Returns the kind of backoff that took longest in an operator's details.
pub(super) fn longest_backoff(info: &str) -> Option<Backoff<'_>> {
    let mut all = Vec::new();
    details::each_nested(info, |groups, name, value| {
        if Timer::of(groups, name) == Some(Timer::Backoff) {
            let kind = groups.last().and_then(|group| group.strip_suffix("_backoff"));
            all.extend(duration_ns(value).map(|ns| Backoff { kind: kind.unwrap_or(name), ns }));
        }
    });
    all.into_iter().max_by_key(|backoff| backoff.ns)
}

/// Appends the values of some timers in an operator's details to `quoted`.
pub(super) fn quote(info: &str, timers: &[Timer], quoted: &mut Vec<String>) {
    details::each_nested(info, |groups, name, value| {
        let Some(timer) = Timer::of(groups, name).filter(|timer| timers.contains(timer)) else {
            return;
        };
        let needs_group = timer == Timer::Backoff || matches!(name, "time" | "total_time" | "avg");
        quoted.push(match groups.last().filter(|_| needs_group) {
            Some(group) => format!("{group}:{{{name}: {value}}}"),
            None => format!("{name}: {value}"),
        });
    });
}
