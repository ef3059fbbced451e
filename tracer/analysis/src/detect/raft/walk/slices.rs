//! Divides one long wait among the faults that followed each other during it.
//!
//! A read that waits for a quorum has one interval, whether one fault held it up or three. The wait is cut
//! wherever a recorded state begins or ends, and each slice is followed to its own fault. A slice without any
//! is the recovery from the one before: the time until the next heartbeat, or the next retry.

use raftlens_model::WaitState;
use raftlens_model::internal::view::store_facts::FactKind;

use super::Walk;
use super::faults::WalkFault;
use crate::attribution::timeline::store::LONG_NS;
use crate::requests::explanation::Explanation;
use crate::stats::periods::{self, Period, length, widened};

/// A slice has at least 1/N of its wait, which also bounds their number.
const MIN_SLICE_DIVISOR: u64 = 12;

/// The states of a store's threads.
pub(super) const THREAD_STATES: [FactKind; 6] = [
    FactKind::Persist,
    FactKind::AsyncPersist,
    FactKind::Poll,
    FactKind::Stall,
    FactKind::Pause,
    FactKind::Apply,
];

/// A part of a wait, and its fault.
pub(super) struct Slice {
    /// `None` before the first recorded fault.
    pub(super) fault: Option<WalkFault>,
    pub(super) period: Period,
}

impl Walk<'_> {
    /// Returns the slices of a wait in `state`; none if nothing changed during it.
    pub(super) fn slices(
        &self,
        symptom: &Explanation,
        state: WaitState,
        wait: &Period,
    ) -> Vec<Slice> {
        let cuts_ns = self.cuts_ns(wait);
        if cuts_ns.len() <= 2 {
            return Vec::new();
        }

        let mut slices: Vec<Slice> = Vec::new();
        for period in cuts_ns.windows(2).map(|pair| pair[0]..pair[1]) {
            match (self.of_period(symptom, state, &period), slices.last_mut()) {
                (None, Some(last)) => last.period.end = period.end,
                (fault, _) => slices.push(Slice { fault, period }),
            }
        }
        slices
    }

    /// Returns the start of a wait, the times at which it is cut, and its end.
    fn cuts_ns(&self, wait: &Period) -> Vec<u64> {
        let mut times_ns = Vec::new();
        for store in self.timelines.stores().map(|timeline| timeline.id()) {
            for kind in THREAD_STATES {
                // One slow fsync or poll round after another is one fault.
                let states = self.states.on_store(kind, store, wait);
                let mut runs =
                    Vec::from_iter(states.map(|state| widened(&state.period, LONG_NS / 2)));
                periods::merge(&mut runs);
                times_ns.extend(
                    runs.iter().flat_map(|run| [run.start + LONG_NS / 2, run.end - LONG_NS / 2]),
                );
            }
        }
        times_ns.sort_unstable();

        let least_ns = LONG_NS.max(length(wait) / MIN_SLICE_DIVISOR);
        let mut cuts_ns = vec![wait.start];
        for at_ns in times_ns.into_iter().filter(|ns| ns.saturating_add(least_ns) <= wait.end) {
            if cuts_ns.last().is_some_and(|last_ns| last_ns.saturating_add(least_ns) <= at_ns) {
                cuts_ns.push(at_ns);
            }
        }
        cuts_ns.push(wait.end);
        cuts_ns
    }
}
