//! Per-reader caches: the delegates of recently read regions, and the snapshot of the current
//! batch.

use std::sync::{Arc, PoisonError};

use lru::LruCache;

use super::LocalReader;
use crate::clock::Instant;
use crate::engine::Engine;
use crate::ids::RegionId;
use crate::local_reader::delegate::ReadDelegate;
use crate::local_reader::reject::RejectReason;
use crate::local_reader::snapshot_cache::{SnapCache, ThreadReadId};
use crate::peer_storage::load_apply_state;
use crate::rules::fail_point;

/// Capacity of one reader's delegate cache, in regions.
const DELEGATES_MAX: usize = 1024;

/// The caches of one reader.
pub(super) struct Cache<S> {
    delegates: Delegates,
    pub(super) snapshots: SnapCache<S>,
}

impl<S> Cache<S> {
    pub(super) fn new() -> Self {
        let delegates = Delegates { by_region: None, last: None };
        Cache { delegates, snapshots: SnapCache::default() }
    }
}

/// LRU cache of read delegates.
struct Delegates {
    /// Allocated for the second region, because a cloned reader often serves a single read.
    by_region: Option<LruCache<RegionId, Arc<ReadDelegate>>>,
    /// The most recently used delegate. Consecutive reads of a thread usually hit the same region.
    last: Option<Arc<ReadDelegate>>,
}

impl Delegates {
    fn find(
        &mut self,
        region: RegionId,
        is_current: impl Fn(&ReadDelegate) -> bool,
    ) -> Option<Arc<ReadDelegate>> {
        if let Some(last) = &self.last
            && last.region.region_id() == region
            && is_current(last)
        {
            return Some(Arc::clone(last));
        }

        let by_region = self.by_region.as_mut()?;
        let found = by_region.get(&region).filter(|found| is_current(found)).cloned();
        self.last.clone_from(&found);
        found
    }

    /// Caches the result of a lookup in [`StoreMeta`](super::delegate::StoreMeta).
    fn put(&mut self, region: RegionId, delegate: Option<&Arc<ReadDelegate>>) {
        let previous = std::mem::replace(&mut self.last, delegate.cloned());
        if let Some(previous) = previous
            && self.by_region.is_none()
            && previous.region.region_id() != region
        {
            let by_region = self.by_region.insert(LruCache::unbounded());
            by_region.put(previous.region.region_id(), previous);
        }

        let Some(by_region) = &mut self.by_region else { return };
        match delegate {
            Some(delegate) => {
                by_region.put(region, Arc::clone(delegate));
                if by_region.len() > DELEGATES_MAX {
                    by_region.pop_lru();
                }
            }
            None => {
                by_region.pop(&region);
            }
        }
    }
}

impl<E: Engine> LocalReader<E> {
    /// The region's delegate: from the cache if it is current, otherwise from the store.
    pub(super) fn get_delegate(&self, region: RegionId) -> Option<Arc<ReadDelegate>> {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        let is_current = |cached: &ReadDelegate| self.is_current(cached);
        if let Some(delegate) = cache.delegates.find(region, is_current) {
            return Some(delegate);
        }
        self.rejects.count(RejectReason::CacheMiss);
        let delegate = self.meta.delegate(region).map(Arc::new);
        cache.delegates.put(region, delegate.as_ref());
        delegate
    }

    /// Whether the peer has published no change since this copy was made. A stale delegate may have the range
    /// and the lease of before a split or a step-down (rule S3).
    fn is_current(&self, cached: &ReadDelegate) -> bool {
        fail_point!(self.rules, S3 => return true);
        !cached.track_ver.any_new()
    }

    /// The batch's snapshot, if it is valid for this region (rule S2).
    ///
    /// Under strict consistency the snapshot must also contain every committed entry of *this* region;
    /// it may have been taken for another one.
    pub(super) fn cached_snapshot(
        &self,
        read_id: &ThreadReadId,
        delegate: &ReadDelegate,
    ) -> Option<(Arc<E::Snapshot>, Instant)> {
        let cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        let (snapshot, taken_at) =
            cache.snapshots.get(read_id, self.oldest_valid_snapshot(delegate))?;
        drop(cache);
        if self.config.awaits_commit_index(self.rules) {
            let region = delegate.region.region_id();
            let state = load_apply_state(&*snapshot, region).ok().flatten()?;
            if !delegate.progress.commit_is_within(state.applied_index) {
                return None;
            }
        }
        Some((snapshot, taken_at))
    }

    /// The time of the delegate's last change. The lease is checked against the time of the snapshot, so an
    /// earlier snapshot would pass under a lease that began after it was taken (rule S2).
    fn oldest_valid_snapshot(&self, delegate: &ReadDelegate) -> Instant {
        fail_point!(self.rules, S2a => return Instant::default());
        delegate.last_valid_ts
    }

    /// Releases the batch's snapshot, which would otherwise keep the engine from dropping old
    /// versions. A later request must not read it, because it may lack writes since (rule S2).
    pub(crate) fn release_snapshot_cache(&self) {
        fail_point!(self.rules, S2b => return);
        self.cache.lock().unwrap_or_else(PoisonError::into_inner).snapshots.clear();
    }
}
