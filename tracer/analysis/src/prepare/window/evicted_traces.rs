//! A fixed-size, set-associative cache of the hashed ids of evicted traces. Each row is replaced in
//! FIFO order, so the cache holds most of the last 100,000 traces and nearly all of the last
//! 10,000.

use std::hash::BuildHasher as _;

// With some seeds, the fast hasher maps consecutive ids to only a few rows.
use foldhash::quality::RandomState;

use raftlens_model::TraceId;

/// The base-2 logarithm of the number of rows.
const ROWS_LOG2: u32 = 16;
/// The number of hashes per row, which fills half a CPU cache line.
const ROW: usize = 4;

/// The set of recently evicted traces.
#[derive(Default)]
pub(crate) struct EvictedTraces {
    /// Rows of hashes, newest first, indexed by the top bits of the hash. Allocated on first
    /// insert.
    rows: Vec<[u64; ROW]>,
    hasher: RandomState,
}

impl EvictedTraces {
    /// Returns the hash of a trace id and its row. The hash is never zero, which marks a free slot.
    fn hash(&self, id: TraceId) -> (u64, usize) {
        let hash = self.hasher.hash_one(id) | 1;
        (hash, (hash >> (u64::BITS - ROWS_LOG2)) as usize)
    }

    pub(crate) fn insert(&mut self, id: TraceId) {
        if self.rows.is_empty() {
            self.rows = vec![[0; ROW]; 1 << ROWS_LOG2];
        }
        let (hash, at) = self.hash(id);
        if let Some(row) = self.rows.get_mut(at) {
            row.rotate_right(1);
            row[0] = hash;
        }
    }

    /// Whether a trace is in the cache. The false-positive rate is below one in a trillion.
    pub(crate) fn contains(&self, id: TraceId) -> bool {
        let (hash, at) = self.hash(id);
        self.rows.get(at).is_some_and(|row| row.contains(&hash))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recently_evicted_traces_are_retained() {
        let mut evicted = EvictedTraces::default();
        assert!(!evicted.contains(TraceId(1)));
        for id in 0..1_000_000 {
            evicted.insert(TraceId(id));
        }
        let known = |from: u128| (from..from + 10_000).filter(|id| evicted.contains(TraceId(*id)));
        assert!(known(990_000).count() > 9_990);
        assert!(known(900_000).count() > 9_000);
        assert!(known(0).count() < 100);
        assert_eq!(known(2_000_000).count(), 0);
    }
}
