//! Explains a request or a silence by a store that was down, and by the reason that the store recorded.

use raftlens_model::internal::view::store_facts::{FactKind, FactReason};

use super::Walk;
use super::faults::WalkFault;
use crate::attribution::raft::errors::known_error;
use crate::attribution::timeline::states::{State, StopError};
use crate::attribution::timeline::store::LONG_NS;
use crate::requests::explanation::{Explanation, Subject};
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::stats::periods::Period;

impl<'a> Walk<'a> {
    /// Returns the error that had stopped a store by `at_ns`.
    pub(super) fn failed_store(&self, store: i64, at_ns: u64) -> Option<WalkFault> {
        let (stop, period) = self.recorded_stop(store, at_ns)?;
        Some(WalkFault::stop_error(store, stop.error.as_deref()?, &period))
    }

    /// Returns the outage of a store that is known to have been down at `at_ns`.
    pub(super) fn down(&self, store: i64, at_ns: u64) -> WalkFault {
        if let Some(fault) = self.failed_store(store, at_ns) {
            return fault;
        }

        let blame =
            Explanation::new(Cause::MemberDown, format!("store {store} was down")).on(store);
        if let Some((_, period)) = self.recorded_stop(store, at_ns) {
            let blame = blame.advising("check why the program shut that store down");
            return WalkFault::new(
                blame,
                "down",
                format!("store {store} was shut down"),
                store,
                &period,
            );
        }

        // An adapter does not see its store start, and the restart follows from a peer that was created again.
        let period = self.timelines.liveness.down_around(store, at_ns).unwrap_or(at_ns..at_ns);
        let mut starts = self.states.on_store(FactKind::Start, store, &period);
        if starts.next().is_some_and(|start| !start.is_recorded) {
            let text = format!("store {store} went down (inferred from its restart)");
            return WalkFault::new(blame.at_most(Confidence::Likely), "down", text, store, &period);
        }
        WalkFault::new(blame, "down", format!("store {store} went down"), store, &period)
    }

    /// Returns the outage of a store that restarted within a period.
    pub(super) fn restarted(&self, store: i64, period: &Period) -> Option<WalkFault> {
        let start = self.states.on_store(FactKind::Start, store, period).next()?;
        (start.reason == FactReason::Restart)
            .then(|| self.down(store, start.period.start.saturating_sub(1)))
    }

    /// Returns the `raft.stop` of a store that was not started again by `at_ns`, and the time until it was.
    fn recorded_stop(&self, store: i64, at_ns: u64) -> Option<(&'a State, Period)> {
        // A thread that fails drops its requests on the way out, just before the store records the stop.
        let so_far = 0..at_ns.saturating_add(LONG_NS);
        let stop = self.states.on_store(FactKind::Stop, store, &so_far).next()?;

        let period = self.states.downtime(stop);
        (at_ns < period.end).then_some((stop, period))
    }
}

impl WalkFault {
    fn stop_error(store: i64, error: &StopError, period: &Period) -> WalkFault {
        let known = known_error(Some(&error.code), "");
        let reason = match known {
            Some(known) => known.sentence.to_owned(),
            None => format!("`{}`", error.code),
        };

        // Any other error says only that the store is down.
        let (cause, advice) = match known {
            Some(known) if known.cause == Cause::OutOfSpace => {
                (known.cause, "free space on that disk, then start the store again")
            }
            _ => (Cause::MemberDown, "fix what its error names, then start the store again"),
        };

        let sentence = format!("store {store} stopped: {reason}");
        let text = match &error.message {
            Some(message) => format!("store {store} stopped with the error {:?}", &**message),
            None => sentence.clone(),
        };

        let blame = Explanation::new(cause, sentence)
            .on(store)
            .about(Subject::Error(error.code.clone()))
            .advising(advice);
        WalkFault::new(blame, "down", text, store, period)
    }
}
