//! Traces a refused stale read to what kept the safe-ts of its store from advancing.

use super::Walk;
use super::faults::WalkFault;
use crate::attribution::raft::client_side::SAFE_TS;
use crate::requests::chain::ChainLink;
use crate::results::cause::Cause;

impl Walk<'_> {
    /// Follows the wait that the check of the read has recorded.
    pub(super) fn of_safe_ts(&self, store: i64) -> Option<WalkFault> {
        let lag = self.request.facts.client_side_steps(SAFE_TS).next()?;
        let wait = lag.from_ns..lag.from_ns.saturating_add(lag.ns);

        let fault = match &*lag.says {
            "apply" => self.slow_apply(store, &wait).or_else(|| self.blocked(store, &wait)),
            "replication" => self
                .blocked(store, &wait)
                .or_else(|| self.of_way_to_leader(store, &wait))
                .or_else(|| self.of_catching_up(store, &wait)),
            "update" => self
                .restarted(store, &wait)
                .or_else(|| self.of_way_to_leader(store, &wait))
                .or_else(|| self.of_quorum(self.leader(store, &wait)?, &wait))
                .or_else(|| self.of_transfer(store, &wait)),
            _ => None,
        };
        Some(fault?.then(ChainLink {
            cause: Cause::SafeTsLag,
            text: format!("a lagging safe-ts on store {store}"),
            name: "safe-ts lag",
            store,
            period: wait,
        }))
    }
}
