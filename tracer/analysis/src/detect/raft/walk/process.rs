//! Explains a wait by a fault of the whole process: a pause, CPU starvation, or a blocked async runtime.
//!
//! The wider fact wins. A pause explains every span that is open during it, for as long as it lasts, and
//! also why the runtime ran no task.

use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::store_facts::FactKind;

use super::Walk;
use super::faults::WalkFault;
use crate::attribution::timeline::engine_work::EngineCall;
use crate::attribution::timeline::states::State;
use crate::requests::explanation::Explanation;
use crate::requests::holdup::Holdup;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::place::list_stores;
use crate::stats::periods::{Period, length, overlap};

/// After a pause, a thread may need 1/N of its length to get on, because all others have work then too.
const RESUME_DIVISOR: u64 = 10;
/// It may need this many nanoseconds in any case: one time slice of Linux's scheduler.
const MIN_RESUME_NS: u64 = 3_000_000;

impl<'a> Walk<'a> {
    /// Explains a request by its own process, given the wait `state` that has most of its time.
    pub(super) fn of_own_process(&self, state: Option<WaitState>) -> Option<WalkFault> {
        let store = self.request.facts.store?;
        if let Some(fault) = self.paused(store, &(self.request.start_ns..self.request.end_ns())) {
            return Some(fault);
        }

        // Only these waits need the runtime, and not a thread of the store.
        let state = state.filter(|it| matches!(it, WaitState::Wake | WaitState::Backoff))?;
        self.halted(store, &self.request.longest_interval(state)?)
    }

    /// Explains a lease that ran out while no tick could renew it.
    pub(super) fn of_missed_renewal(&self, store: i64) -> Option<WalkFault> {
        let expired_for_ns = self.request.facts.lease_remaining_ns.filter(|ns| *ns < 0)?;
        let start_ns = self.request.start_ns;
        self.halted(store, &(start_ns.saturating_add_signed(expired_for_ns)..start_ns))
    }

    /// Returns why the runtime of a store ran no task for most of a period.
    pub(super) fn halted(&self, store: i64, period: &Period) -> Option<WalkFault> {
        if let Some(fault) = self.paused(store, period) {
            return Some(fault);
        }

        // The workers record no times of their own. A plain thread that had no CPU either stands in for them.
        let (blocked, _) = self.covering(FactKind::RuntimeBlocked, store, period)?;
        if let Some((late, covered_ns)) = self.covering(FactKind::Pause, store, &blocked.period)
            && covered_ns > length(&blocked.period) / 2
        {
            return Some(self.pause(late));
        }

        let mut fault = self.of_blocked_runtime(blocked);
        let mut stores = self.stores_sharing(blocked).into_iter();
        if stores.any(|store| self.has_starved(store, &blocked.period)) {
            fault.blame = beside_starvation(fault.blame);
        }
        Some(fault)
    }

    /// Doubts a slow engine call if threads had no CPU during it. The engine's times are wall-clock times.
    pub(super) fn doubt_engine(
        &self,
        symptom: &Explanation,
        state: Option<WaitState>,
    ) -> Option<Explanation> {
        let state =
            state.filter(|it| matches!(it, WaitState::EngineRead | WaitState::EngineSnapshot))?;
        let (facts, wait) = (&self.request.facts, self.request.longest_interval(state)?);
        if facts.error.is_some() || !self.has_starved(facts.store?, &wait) {
            return None;
        }
        Some(beside_starvation(symptom.clone()))
    }

    /// Whether a thread of a store waited for a CPU for most of a period.
    pub(super) fn has_starved(&self, store: i64, period: &Period) -> bool {
        let kinds = [
            FactKind::Pause,
            FactKind::Persist,
            FactKind::AsyncPersist,
            FactKind::Poll,
            FactKind::Stall,
            FactKind::Apply,
        ];
        let states = kinds.into_iter().flat_map(|kind| self.states.on_store(kind, store, period));

        let mut starved = states.filter(|state| state.has_waited_for_cpu());
        starved.any(|state| overlap(&state.period, period) > length(period) / 2)
    }

    /// Returns the pause of a store's process, if pauses cover most of a period.
    pub(super) fn paused(&self, store: i64, period: &Period) -> Option<WalkFault> {
        if self.paused_ns(store, period) <= length(period) / 2 {
            return None;
        }
        let pause = self.pauses(store, period).max_by_key(|it| overlap(&it.period, period))?;
        Some(self.pause(pause))
    }

    /// Returns the nanoseconds of a period in which the process of a store was paused.
    pub(super) fn paused_ns(&self, store: i64, period: &Period) -> u64 {
        let overlaps_ns = self.pauses(store, period).map(|pause| overlap(&pause.period, period));
        overlaps_ns.fold(0, u64::saturating_add)
    }

    /// Iterates over the pauses in a period. One thread that waited for a CPU says nothing of the others.
    fn pauses(&self, store: i64, period: &Period) -> impl Iterator<Item = &'a State> + use<'a> {
        let (walk, pauses) = (*self, self.states.on_store(FactKind::Pause, store, period));
        pauses.filter(move |pause| !pause.has_waited_for_cpu() && !walk.is_within_fsync(pause))
    }

    /// Whether a pause cost the request nothing, because it waited for an fsync that went on long after it. A
    /// write that a pause has held up ends with it.
    fn is_within_fsync(&self, pause: &State) -> bool {
        use WaitState::{
            EngineRead, EngineSnapshot, LocalReader, Queue, Wake, WriterFsync, WriterQueue,
        };

        let main = self.request.largest().map(|(state, _)| state);
        let is_own = self.request.facts.store == Some(pause.store);
        let kind = match main {
            Some(LocalReader | Queue | Wake | EngineRead | EngineSnapshot) if is_own => {
                return false;
            }
            Some(WriterQueue | WriterFsync) => FactKind::AsyncPersist,
            _ => FactKind::Persist,
        };

        let resumed_ns = (length(&pause.period) / RESUME_DIVISOR).max(MIN_RESUME_NS);
        self.states.on_store(kind, pause.store, &pause.period).any(|fsync| {
            fsync.period.start <= pause.period.start
                && fsync.period.end > pause.period.end.saturating_add(resumed_ns)
                && !fsync.has_waited_for_cpu()
        })
    }

    /// Describes a `raft.pause`.
    pub(super) fn pause(&self, pause: &State) -> WalkFault {
        let lasted = write_duration(length(&pause.period));
        if !pause.is_recorded {
            let blame = Explanation::held_up(Cause::RuntimeStall, Holdup::SharedStall, &[]);
            let text = format!("stall of {lasted} on all stores");
            let blame = blame.at_most(Confidence::Likely);
            return WalkFault::new(blame, "stall", text, pause.store, &pause.period);
        }

        let stores = self.stores_sharing(pause);
        let holdup =
            if pause.has_waited_for_cpu() { Holdup::CpuStarvation } else { Holdup::ProcessPause };
        let mut blame = Explanation::held_up(Cause::RuntimeStall, holdup, &stores);

        // The thread that woke late was a sample of one, or its system does not say whether it had a CPU.
        if pause.has_waited_for_cpu() || pause.times.is_none_or(|it| it.run_queue_ns.is_none()) {
            blame = blame.at_most(Confidence::Likely);
        }

        let text = format!("{} of {lasted} on {}", holdup.name(), list_stores(&stores));
        WalkFault::new(blame, holdup.name(), text, pause.store, &pause.period)
    }

    /// Explains a blocked runtime by the engine reads on its workers. Without those, it is the fault itself.
    fn of_blocked_runtime(&self, blocked: &State) -> WalkFault {
        let lasted = write_duration(length(&blocked.period));
        let mut stores = self.stores_sharing(blocked);

        if let Some((store, call)) = self.states.caller_reads_in(&stores, &blocked.period) {
            let (cause, what) = match call {
                EngineCall::BlockReads => (Cause::EngineBlocks, "block cache misses"),
                EngineCall::Scan | EngineCall::Snapshot => (Cause::Engine, "large scan"),
            };
            let blame = Explanation::new(cause, format!("{what} on store {store}")).on(store);
            let text = format!("engine reads on store {store} blocked the runtime for {lasted}");
            return WalkFault::new(blame, "engine reads", text, store, &blocked.period);
        }

        // A runtime that all stores share is the application's, and no store is at fault.
        if stores.len() == self.timelines.stores().count() {
            stores.clear();
        }
        let blame = Explanation::held_up(Cause::RuntimeStall, Holdup::BlockedRuntime, &stores);
        let text = format!("{lasted} in which the runtime ran no task, while the process ran");
        WalkFault::new(blame, "blocked runtime", text, blocked.store, &blocked.period)
    }

    /// Returns the sorted stores that recorded a state at the same time as this one, with its own.
    fn stores_sharing(&self, state: &State) -> Vec<i64> {
        let mut stores = vec![state.store];
        for other in self.states.in_group(state.kind, None, &state.period) {
            // A worker that is free for a moment may run the probe of one store, and not that of the next.
            // A pause that stores share has one length on all of them.
            let lengths_ns = [length(&other.period), length(&state.period)];
            let whole_ns = match state.kind {
                FactKind::RuntimeBlocked => lengths_ns[0].min(lengths_ns[1]),
                _ => lengths_ns[0].max(lengths_ns[1]),
            };
            if overlap(&other.period, &state.period) > whole_ns / 2 {
                stores.push(other.store);
            }
        }

        stores.sort_unstable();
        stores.dedup();
        stores
    }
}

/// Weakens the verdict on a thread that may have had no CPU either, or may have waited for one that had none.
pub(super) fn beside_starvation(blame: Explanation) -> Explanation {
    let line = "another thread waited for a CPU meanwhile, so this may be a symptom of that";
    blame.at_most(Confidence::Possible).citing(line.to_owned())
}
