//! The deliberate bug of the local reader, which runs only in a simulation that has disabled its rule.

use std::sync::Arc;

use super::delegate::ReadDelegate;
use super::{LocalReader, NotHere};
use crate::engine::Engine;

impl<E: Engine> LocalReader<E> {
    /// Without rule S1, the lease is checked before the snapshot. Returns whether it is valid.
    pub(super) fn check_lease_early(&self, found: &Result<Arc<ReadDelegate>, NotHere>) -> bool {
        let Ok(delegate) = found else { return false };
        delegate.is_in_leader_lease(self.clock.monotonic_raw_now()).is_ok()
    }
}
