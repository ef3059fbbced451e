//! Shares one engine snapshot among the reads of a batch (mode 2).
//!
//! A [`ThreadReadId`] is created for each batch request and never reused (rule S2). A read that
//! starts after a snapshot was taken may use it only if it belongs to the same request.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::clock::{Clock, Instant};

/// Identifies a batch of reads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ThreadReadId {
    sequence: u64,
    /// The batch's snapshot is invalid for a region that changed after this time (rule S2).
    pub(crate) create_time: Instant,
}

impl ThreadReadId {
    /// Starts a new batch.
    pub fn new(clock: &dyn Clock) -> Self {
        static SEQUENCE: AtomicU64 = AtomicU64::new(0);
        let sequence = SEQUENCE.fetch_add(1, Ordering::Relaxed);
        ThreadReadId { sequence, create_time: clock.monotonic_raw_now() }
    }
}

/// The snapshot of a reader's current batch.
pub(crate) struct SnapCache<S>(Option<Cached<S>>);

struct Cached<S> {
    read_id: ThreadReadId,
    snapshot: Arc<S>,
    taken_at: Instant,
}

impl<S> Default for SnapCache<S> {
    fn default() -> Self {
        SnapCache(None)
    }
}

impl<S> SnapCache<S> {
    /// The batch's snapshot and its time, if the batch started after the delegate's last update.
    pub(crate) fn get(
        &self,
        read_id: &ThreadReadId,
        last_valid_ts: Instant,
    ) -> Option<(Arc<S>, Instant)> {
        let cached = self.0.as_ref()?;
        let usable = cached.read_id == *read_id && read_id.create_time >= last_valid_ts;
        usable.then(|| (Arc::clone(&cached.snapshot), cached.taken_at))
    }

    pub(crate) fn put(&mut self, read_id: ThreadReadId, snapshot: Arc<S>, taken_at: Instant) {
        self.0 = Some(Cached { read_id, snapshot, taken_at });
    }

    /// The batch that the cached snapshot belongs to.
    pub(crate) fn read_id(&self) -> Option<&ThreadReadId> {
        self.0.as_ref().map(|cached| &cached.read_id)
    }

    pub(crate) fn clear(&mut self) {
        self.0 = None;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::clock::ManualClock;

    #[test]
    fn snapshot_is_valid_for_same_batch_and_unchanged_region() {
        let clock = ManualClock::new(Instant::from_ns(100));
        let (first, second) = (ThreadReadId::new(&clock), ThreadReadId::new(&clock));
        let mut cache = SnapCache::default();
        assert!(cache.get(&first, Instant::from_ns(0)).is_none());
        clock.advance(Duration::from_nanos(10));
        cache.put(first.clone(), Arc::new(()), clock.monotonic_raw_now());

        let (_, taken_at) = cache.get(&first, Instant::from_ns(100)).expect("the same batch");
        assert_eq!(taken_at, Instant::from_ns(110));
        assert!(cache.get(&second, Instant::from_ns(0)).is_none(), "another batch");
        assert!(cache.get(&first, Instant::from_ns(101)).is_none(), "the region changed since");
        cache.clear();
        assert!(cache.get(&first, Instant::from_ns(0)).is_none());
    }
}
