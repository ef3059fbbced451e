//! The deliberate bugs of the local reader, which run only in a simulation that has disabled their rule.

use std::sync::{Arc, PoisonError};

use super::delegate::ReadDelegate;
use super::snapshot_cache::ThreadReadId;
use super::{LocalReadError, LocalReader};
use crate::engine::Engine;

impl<E: Engine> LocalReader<E> {
    /// Without rule S1, the lease is checked before the snapshot. Returns whether it is valid.
    pub(super) fn check_lease_early(
        &self,
        found: &Result<Arc<ReadDelegate>, LocalReadError>,
    ) -> bool {
        let Ok(delegate) = found else { return false };
        delegate.is_in_leader_lease(self.clock.monotonic_raw_now()).is_ok()
    }

    /// Without rule S2b, a read uses the snapshot of the previous batch. Returns the read ID of that.
    pub(super) fn kept_read_id(&self) -> Option<ThreadReadId> {
        let cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        cache.snapshots.read_id().cloned()
    }
}
