//! Traces a refusal to the state of the store that refused.
//!
//! A store that has missed a split or a merge rejects correct requests: it lacks their region, or has an old epoch.

use super::Walk;
use super::faults::WalkFault;
use crate::attribution::raft::errors::is_region_mismatch;
use crate::attribution::timeline::states::PeerRole;
use crate::stats::periods::length;

impl Walk<'_> {
    /// Explains such an error by what kept its store from getting or applying the log of any region.
    pub(super) fn of_stale_store(&self, store: i64, at_ns: u64) -> Option<WalkFault> {
        if !is_region_mismatch(self.request.facts.first_error()?) {
            return None;
        }

        for silence in self.states.silences_of(store, &(0..at_ns)) {
            let is_of_follower = match silence.role {
                PeerRole::Follower => silence.store == store,
                PeerRole::Leader => silence.peer == Some(store),
                PeerRole::Candidate => false,
            };

            // A leader finds the gap with its next heartbeat, and a silence is longer than that interval.
            let onset_ns = length(&(silence.period.start..silence.noticed_ns));
            let is_behind = at_ns <= silence.period.end.saturating_add(onset_ns.saturating_mul(2));
            if is_of_follower
                && is_behind
                && let Some(fault) =
                    (Walk { region: silence.region, ..*self }).of_silence(silence, &silence.period)
            {
                return Some(fault);
            }
        }
        self.slow_apply(store, &(at_ns.saturating_sub(1)..at_ns))
    }
}
