//! Retroactive sampling across processes: the ids of recently kept traces.
//!
//! The method is that of Hindsight (Zhang et al., "The Benefit of Hindsight: Tracing Edge-Cases in
//! Distributed Systems", NSDI 2023). Every process records its fragment of every trace and parks it
//! briefly. When one process keeps a trace, the id is passed on, and the others keep their parked
//! fragments of it. Only the collector thread matches fragments against ids, so recording does no
//! extra work.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::sync::MutexGuard;
use std::sync::atomic::{AtomicU64, Ordering};

use raftlens_model::TraceId;

use crate::fork::ForkMutex;

/// The number of ids retained: 40 seconds at the default quota of one reason.
const CAPACITY: usize = 4_096;
/// Maximum number of fragments kept for one id: far more than a request has in one process. Without a
/// limit, one slow request of a batch job that sends a single `traceparent` would keep all the others.
const MAX_FRAGMENTS: u32 = 256;

/// A position in the sequence of kept trace ids; see
/// [`FlightRecorder::kept_ids_since`](crate::recorder::FlightRecorder::kept_ids_since). The default
/// is the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeptCursor(u64);

/// The most recent distinct ids of traces that this process or another one has kept.
#[derive(Default)]
pub(crate) struct KeptIds {
    recent: ForkMutex<Recent>,
    /// The number of ids ever added. It is written under the lock and may be read without it.
    added: AtomicU64,
}

#[derive(Default)]
struct Recent {
    order: VecDeque<TraceId>,
    /// The number of fragments that each id has kept.
    fragments: HashMap<TraceId, u32>,
}

impl KeptIds {
    fn recent(&self) -> MutexGuard<'_, Recent> {
        self.recent.lock()
    }

    /// Adds the ids that are new. Ignoring known ones stops an id from echoing between processes.
    pub(crate) fn extend(&self, ids: &[TraceId]) {
        if ids.is_empty() {
            return;
        }
        let mut recent = self.recent();
        for id in ids {
            let Entry::Vacant(entry) = recent.fragments.entry(*id) else { continue };
            entry.insert(0);
            recent.order.push_back(*id);
            self.added.fetch_add(1, Ordering::Relaxed);
            if recent.order.len() > CAPACITY
                && let Some(oldest) = recent.order.pop_front()
            {
                recent.fragments.remove(&oldest);
            }
        }
    }

    /// Returns up to `limit` retained ids after `cursor`, oldest first, and advances it.
    pub(crate) fn since(&self, cursor: &mut KeptCursor, limit: usize) -> Vec<TraceId> {
        if self.added.load(Ordering::Relaxed) <= cursor.0 {
            return Vec::new();
        }
        let recent = self.recent();
        let first = self.added.load(Ordering::Relaxed) - recent.order.len() as u64;
        let skipped = cursor.0.saturating_sub(first);
        let ids: Vec<_> = recent.order.iter().skip(skipped as usize).take(limit).copied().collect();
        cursor.0 = first + skipped + ids.len() as u64;
        ids
    }

    /// Returns the position before the latest `count` ids.
    pub(crate) fn cursor_before_latest(&self, count: usize) -> KeptCursor {
        KeptCursor(self.added.load(Ordering::Relaxed).saturating_sub(count as u64))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.added.load(Ordering::Relaxed) == 0
    }

    /// Retains the fragments of kept traces, and counts them against [`MAX_FRAGMENTS`].
    pub(crate) fn retain_kept<T>(&self, fragments: &mut Vec<(TraceId, T)>) {
        let mut recent = self.recent();
        fragments.retain(|(id, _)| {
            let count = recent.fragments.get_mut(id).filter(|count| **count < MAX_FRAGMENTS);
            count.map(|count| *count += 1).is_some()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_gets_each_retained_id_once() {
        let (ids, mut cursor) = (KeptIds::default(), KeptCursor::default());
        ids.extend(&[1, 2, 1, 3].map(TraceId));
        assert_eq!(ids.since(&mut cursor, 2), [1, 2].map(TraceId));
        assert_eq!(ids.since(&mut cursor, 2), [TraceId(3)]);
        ids.extend(&[TraceId(2)]);
        assert_eq!(ids.since(&mut cursor, 2), []);
        let flood: Vec<_> = (10..10 + 2 * CAPACITY as u128).map(TraceId).collect();
        ids.extend(&flood);
        assert_eq!(ids.since(&mut cursor, usize::MAX), flood[CAPACITY..]);
        assert_eq!(ids.recent().fragments.len(), CAPACITY);
    }
}
