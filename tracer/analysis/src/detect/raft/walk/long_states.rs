//! Explains a wait by the long fsync, poll round, stall or apply backlog that a store recorded during it.
//!
//! Elapsed time is not work, so the name of such a span is no cause. The times of its thread are. A
//! store that records none keeps the claim of the name.

use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::store_facts::{FactKind, ThreadTimes};

use super::Walk;
use super::faults::WalkFault;
use super::process::beside_starvation;
use crate::attribution::timeline::engine_work::EngineCall;
use crate::attribution::timeline::states::State;
use crate::attribution::timeline::store::{Activity, ActivityKind};
use crate::attribution::timeline::thread_states::ThreadState;
use crate::requests::explanation::{Explanation, Subject};
use crate::requests::holdup::Holdup;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::stats::periods::{Period, intersection, length, overlap};

/// The words for two of the recorded times.
const RUN_QUEUE: &str = "waiting for a CPU";
const WRITE_DELAY: &str = "in a write stall";

impl Walk<'_> {
    /// Returns what kept the Raft threads of a store that records only its slow work.
    pub(super) fn recorded_blocker(&self, store: i64, wait: &Period) -> Option<WalkFault> {
        let kinds = [FactKind::Stall, FactKind::Persist, FactKind::Poll];
        let [stall, persist, poll] = kinds.map(|kind| self.covering(kind, store, wait));

        // Work explains more than a stall, so the stall comes last.
        let work = [persist, poll].into_iter().flatten().max_by_key(|(_, covered_ns)| *covered_ns);
        match work.or(stall) {
            Some((state, _)) => Some(self.of_long_state(state, wait)),
            None => self.paused(store, wait),
        }
    }

    /// Returns the slow write of a store's log writer during a wait.
    pub(super) fn slow_writer(&self, store: i64, wait: &Period) -> Option<WalkFault> {
        let (state, _) = self.covering(FactKind::AsyncPersist, store, wait)?;
        Some(self.of_long_state(state, wait))
    }

    /// Returns the backlog of a store's apply workers during a wait.
    pub(super) fn slow_apply(&self, store: i64, wait: &Period) -> Option<WalkFault> {
        let (state, _) = self.covering(FactKind::Apply, store, wait)?;
        Some(self.of_long_state(state, wait))
    }

    /// Explains an activity of a store that records all of its work. `blame` is the claim of its name.
    pub(super) fn of_activity(&self, blame: Explanation, activity: &Activity) -> WalkFault {
        let Some(mut fault) = self.of_measured_gap(activity) else {
            return WalkFault::activity(blame, activity);
        };
        fault.blame.blocker = blame.blocker;
        fault
    }

    /// Returns the pause or the state of the Raft thread behind an activity, if that says more than its name.
    fn of_measured_gap(&self, activity: &Activity) -> Option<WalkFault> {
        let (store, period) = (activity.store, activity.period());
        if let Some(fault) = self.paused(store, &period) {
            return Some(fault);
        }

        let (stalled, times) = self.timelines.store(store)?.measured.stall(&period)?;
        let stall =
            State { times: Some(times), ..State::inferred(FactKind::Stall, store, stalled) };

        // A thread that runs or sleeps during an fsync or an apply is doing just that.
        let says_more = activity.kind == ActivityKind::Stall || stall.has_waited_for_cpu();
        says_more.then(|| self.of_long_state(&stall, &period))
    }

    fn of_long_state(&self, state: &State, wait: &Period) -> WalkFault {
        let shared = intersection(&state.period, wait);
        if let Some(fault) = self.paused(state.store, &shared) {
            return fault;
        }

        // RocksDB lets one thread write at a time, so the fault may be that of the thread ahead.
        let thread = self.thread_state(state);
        let (state, thread) = match thread {
            Some(ThreadState::InEngine) => self.writer_ahead(state).unwrap_or((state, thread)),
            _ => (state, thread),
        };

        let mut fault = self.describe_long_state(state, thread);
        if thread == Some(ThreadState::Asleep) && self.has_starved(state.store, &state.period) {
            fault.blame = beside_starvation(fault.blame);
        }

        let Some(times) = &state.times else { return fault };
        let paused_ns = self.paused_ns(state.store, &state.period);
        fault.blame.evidence.push(describe_times(state, times, paused_ns));

        // A short report has only the chain, so that needs the time behind these claims.
        let (ns, what) = match thread {
            Some(ThreadState::Runnable) => (times.run_queue_ns.unwrap_or(0), RUN_QUEUE),
            Some(ThreadState::WriteStall) => (times.write_delay_ns, WRITE_DELAY),
            _ => return fault,
        };
        let part = write_duration(ns.min(length(&state.period)));
        fault.chain.fault.text += &format!(", with {part} {what}");
        fault
    }

    fn thread_state(&self, state: &State) -> Option<ThreadState> {
        let paused_ns = self.paused_ns(state.store, &state.period);
        Some(ThreadState::new(state.times.as_ref()?, length(&state.period), paused_ns))
    }

    /// Returns the write of another thread that covers most of a state, and has a reason of its own.
    fn writer_ahead(&self, waiting: &State) -> Option<(&State, Option<ThreadState>)> {
        let (store, period) = (waiting.store, &waiting.period);
        let writers = [FactKind::Persist, FactKind::AsyncPersist, FactKind::Apply]
            .into_iter()
            .flat_map(|kind| self.states.on_store(kind, store, period));

        let mut held_up = Vec::new();
        for writer in writers {
            let thread = self.thread_state(writer);
            if let Some(ThreadState::Runnable | ThreadState::WriteStall | ThreadState::Wal) = thread
            {
                held_up.push((writer, thread));
            }
        }

        let overlap_ns = |(writer, _): &(&State, _)| overlap(&writer.period, period);
        if held_up.iter().map(overlap_ns).fold(0, u64::saturating_add) <= length(period) / 2 {
            return None;
        }
        held_up.into_iter().max_by_key(overlap_ns)
    }

    fn describe_long_state(&self, state: &State, thread: Option<ThreadState>) -> WalkFault {
        let store = state.store;
        let held_up = |cause, holdup| {
            WalkFault::measured(
                Explanation::held_up(cause, holdup, &[store]),
                span_name(state),
                state,
            )
        };

        // These reasons are the same in any state.
        match thread {
            Some(ThreadState::Runnable) => {
                return held_up(Cause::RuntimeStall, Holdup::CpuStarvation);
            }
            Some(ThreadState::WriteStall) => {
                return held_up(Cause::WriteStall, Holdup::WriteStall);
            }
            Some(ThreadState::InEngine) => {
                let mut fault = held_up(Cause::RuntimeStall, Holdup::BlockedInEngine);
                fault.blame = fault.blame.at_most(Confidence::Possible);
                return fault;
            }
            _ => {}
        }

        if state.kind == FactKind::Apply {
            return self.describe_apply_backlog(state, thread);
        }
        if state.kind == FactKind::Poll
            && let Some(call) = self.states.engine_calls_in(state)
        {
            return WalkFault::slow_engine(call, state);
        }

        // A store may measure its thread, and not its engine. A persist that slept is then the fsync.
        let has_engine_times = state.times.is_some_and(|times| times.write_ns > 0);
        match (state.kind, thread) {
            (FactKind::AsyncPersist, Some(ThreadState::Running | ThreadState::Mixed)) => {
                WalkFault::unexplained(Cause::DiskSync, state)
            }
            (_, Some(ThreadState::Running)) => WalkFault::busy_thread(state),
            (_, Some(ThreadState::Mixed)) => WalkFault::unexplained(Cause::RuntimeStall, state),
            (FactKind::Poll, None) => WalkFault::unexplained(Cause::PollerBusy, state),
            (FactKind::Persist, Some(ThreadState::Asleep)) if has_engine_times => {
                held_up(Cause::RuntimeStall, Holdup::BlockedRaftThread)
            }
            // RocksDB has one timer for the `write` to its WAL and the fsync.
            (FactKind::Persist | FactKind::AsyncPersist, Some(ThreadState::Wal)) => {
                let mut fault = WalkFault::measured(Explanation::slow_fsync(store), "fsync", state);
                fault.chain.fault.text.insert_str(0, "WAL write and ");
                fault
            }
            (FactKind::Persist | FactKind::AsyncPersist, _) => {
                WalkFault::measured(Explanation::slow_fsync(store), "fsync", state)
            }
            (_, Some(ThreadState::Asleep)) => {
                held_up(Cause::RuntimeStall, Holdup::BlockedRaftThread)
            }
            _ => {
                let sentence = format!("Raft thread on store {store} off-CPU");
                WalkFault::measured(
                    Explanation::new(Cause::RuntimeStall, sentence),
                    span_name(state),
                    state,
                )
            }
        }
    }

    fn describe_apply_backlog(&self, state: &State, thread: Option<ThreadState>) -> WalkFault {
        let lag = Explanation::apply_lag(self.request, self.timelines);
        let blame = match thread {
            Some(ThreadState::Running) => {
                Explanation::held_up(lag.cause, Holdup::BusyApplyThread, &[state.store])
            }
            Some(ThreadState::Asleep) => {
                Explanation::held_up(lag.cause, Holdup::BlockedApplyThread, &[state.store])
            }
            Some(ThreadState::Wal) => Explanation::new(
                Cause::DiskSync,
                format!("slow WAL write on store {}", state.store),
            ),
            _ => lag,
        };
        WalkFault::measured(blame, span_name(state), state)
    }
}

impl WalkFault {
    /// A long state of a Raft thread, for most of which no reason is on record. It is named alone.
    fn unexplained(cause: Cause, state: &State) -> WalkFault {
        let mut blame =
            Explanation::new(cause, format!("long {} on store {}", span_name(state), state.store));
        if let (FactKind::Poll, Some(region)) = (state.kind, state.region) {
            blame.headline += &format!(", in region {region}");
            blame.subject = Some(Subject::Region(region));
        }
        WalkFault::measured(blame.at_most(Confidence::Possible), span_name(state), state)
    }

    /// A Raft thread that worked without a break.
    fn busy_thread(state: &State) -> WalkFault {
        let thread = format!("Raft thread on store {}", state.store);
        let blame = match (state.kind, state.region) {
            (FactKind::Poll, Some(region)) => {
                Explanation::new(Cause::PollerBusy, format!("{thread} busy with region {region}"))
                    .about(Subject::Region(region))
            }
            (FactKind::Persist, _) => {
                Explanation::new(Cause::PollerBusy, format!("{thread} busy writing its log"))
                    .advising("write smaller values, or fewer at a time")
            }
            _ => Explanation::new(Cause::PollerBusy, format!("{thread} busy")),
        };
        WalkFault::measured(blame, span_name(state), state)
    }

    /// A poll round that was long because of the reads that it served.
    fn slow_engine(call: EngineCall, poll: &State) -> WalkFault {
        let (cause, what, name) = match call {
            EngineCall::BlockReads | EngineCall::Scan => {
                (Cause::EngineBlocks, "block cache misses", "block reads in a poll round")
            }
            EngineCall::Snapshot => {
                (Cause::EngineSnapshot, "slow engine snapshot", "engine snapshots in a poll round")
            }
        };
        WalkFault::measured(
            Explanation::new(cause, format!("{what} on store {}", poll.store)),
            name,
            poll,
        )
    }
}

/// Returns the name of a state, which claims no reason.
fn span_name(state: &State) -> &'static str {
    match state.kind {
        FactKind::Persist | FactKind::AsyncPersist => "Raft log write",
        FactKind::Poll => "poll round",
        FactKind::Apply => "apply backlog",
        _ => "Raft thread stall",
    }
}

/// Lists the recorded times that are at least a hundredth of their state.
fn describe_times(state: &State, times: &ThreadTimes, paused_ns: u64) -> String {
    let length_ns = length(&state.period);
    let thread = match state.kind {
        FactKind::Apply => "apply",
        FactKind::AsyncPersist => "writer",
        _ => "Raft",
    };
    let mut line = format!(
        "of those {}, the {thread} thread ran for {}",
        write_duration(length_ns),
        write_duration(times.cpu_ns.min(length_ns))
    );

    let parts = [
        (times.run_queue_ns.unwrap_or(0), RUN_QUEUE),
        (times.wal_ns, "in the WAL and its fsync"),
        (times.write_delay_ns, WRITE_DELAY),
        (paused_ns, "in a process pause"),
    ];
    for (ns, what) in parts {
        if ns > length_ns / 100 {
            line += &format!("; {} {what}", write_duration(ns.min(length_ns)));
        }
    }
    line
}
