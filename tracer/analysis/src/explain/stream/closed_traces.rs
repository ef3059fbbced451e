//! Which traces are gone: a cache of hashes that never grows. A trace is forgotten when enough others
//! have come into its row, so the last hundred thousand are mostly remembered, and the last ten
//! thousand practically always.

use std::hash::BuildHasher as _;

// The fast one puts ids that follow one another into few places, with some of its keys.
use foldhash::quality::RandomState;

use raftlens_model::TraceId;

/// Rows of hashes, as a power of two.
const ROWS_LOG2: u32 = 16;
/// Hashes in a row, which is half a line of the processor's cache.
const ROW: usize = 4;

/// Traces that are gone.
#[derive(Default)]
pub(crate) struct Gone {
    /// In the row that the highest bits of a hash choose, that hash, the newest first; no rows before
    /// the first trace.
    rows: Vec<[u64; ROW]>,
    hasher: RandomState,
}

impl Gone {
    /// A hash that no empty place has, and its row.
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

    /// Whether a trace is remembered; wrongly so once in some trillion times.
    pub(crate) fn contains(&self, id: TraceId) -> bool {
        let (hash, at) = self.hash(id);
        self.rows.get(at).is_some_and(|row| row.contains(&hash))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_traces_that_went_are_remembered() {
        let mut gone = Gone::default();
        assert!(!gone.contains(TraceId(1)));
        for id in 0..1_000_000 {
            gone.insert(TraceId(id));
        }
        let known = |from: u128| (from..from + 10_000).filter(|id| gone.contains(TraceId(*id)));
        assert!(known(990_000).count() > 9_990);
        assert!(known(900_000).count() > 9_000);
        assert!(known(0).count() < 100);
        assert_eq!(known(2_000_000).count(), 0);
    }
}
