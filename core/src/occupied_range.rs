//! Reserves the key range of a destroyed peer until its data is deleted.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use crate::region::Region;

/// Reserved ranges by guard number.
pub(crate) type OccupiedRanges = Arc<Mutex<BTreeMap<u64, Arc<Region>>>>;

/// A guard for a reserved range, dropped when the apply worker has emptied it. Until then no other
/// thread may write another region's data there.
pub(crate) struct OccupiedRange {
    pub(crate) number: u64,
    pub(crate) all: OccupiedRanges,
}

impl fmt::Debug for OccupiedRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "OccupiedRange({})", self.number)
    }
}

impl Drop for OccupiedRange {
    fn drop(&mut self) {
        self.all.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.number);
    }
}
