//! [`PeerStorage`]: the `raft::Storage` of one peer, on top of an engine.
//!
//! raft-rs reads its log and membership from here. The peer adds the contents of a `Ready` to a
//! batch ([`append`](PeerStorage::append), [`set_hard_state`](PeerStorage::set_hard_state)), writes
//! it with fsync, and only then sends the messages that depend on it.
//!
//! Reads depend on two indexes: the commit index *here*, which is the highest that another node can
//! have seen (rule T3), and the applied index, which a read waits for. Snapshot transfer is in the
//! crate's `snapshot` module.

mod checksum;
mod entry_cache;
mod load;
mod snapshot;
mod state;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{GetEntriesContext, Storage, StorageError};

use crate::codec::{StoredHardState, encode_entry, encoded_len};
use crate::engine::{Engine, Family, WriteBatch, keys};
use crate::ids::{PeerId, RegionId};
use crate::region::Region;
use crate::snapshot::Outgoing;
use entry_cache::EntryCache;
pub use load::load_region;
pub use load::load_region_state;
pub use load::load_regions;
pub(crate) use load::{StorageLoadError, is_unused, load_apply_state, load_vote};
pub use state::ApplyState;
pub use state::RegionState;
pub use state::conf_state;
pub use state::put_region_state;
pub(crate) use state::{
    MergeState, MergeStatus, MergedRegion, RaftState, TombstoneReason, TruncatedState,
    put_apply_state, put_vote,
};

/// Capacity of a region's entry cache, in bytes.
pub(crate) const ENTRY_CACHE_BYTES: usize = 1 << 20;

/// The log and persisted states of one peer.
#[derive(Debug)]
pub struct PeerStorage<E: Engine> {
    engine: E,
    region: Arc<Region>,
    /// The state that the engine has once all batches so far are written.
    raft_state: RaftState,
    apply_state: ApplyState,
    truncated: TruncatedState,
    /// The term of the last entry.
    last_term: u64,
    cache: EntryCache,
    /// A witness has only the log, so it cannot send a snapshot.
    is_witness: bool,
    /// The snapshot that is being sent, if any.
    outgoing: std::sync::Mutex<Option<Outgoing<E::Snapshot>>>,
}

/// Why an append was rejected. raft-rs never causes this, so the log has diverged from raft-rs and
/// the peer must stop.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum AppendError {
    /// The entries would leave a gap.
    #[error(
        "region {region}: the entry at {index} does not follow the one at {after}: stop the peer, \
         its log and raft-rs have diverged"
    )]
    Gap {
        /// The region.
        region: RegionId,
        /// The index of the entry.
        index: u64,
        /// The index of the preceding entry.
        after: u64,
    },
    /// The entries would overwrite applied ones.
    #[error(
        "region {region}: an entry at {index} would replace an applied one, the applied index is \
         {applied}: stop the peer, its log and raft-rs have diverged"
    )]
    Applied {
        /// The region.
        region: RegionId,
        /// The index of the entry.
        index: u64,
        /// The applied index.
        applied: u64,
    },
}

/// A log entry that is missing or corrupt.
#[derive(Debug, Clone, thiserror::Error)]
#[error(
    "region {region}: the log entry at {index} is {what}: the data directory is damaged; start a \
     store with a new id in place of this one, and move its replicas there"
)]
pub struct LogDamage {
    /// The region.
    pub region: RegionId,
    /// The index of the entry.
    pub index: u64,
    /// The problem.
    pub what: String,
}

impl<E: Engine> PeerStorage<E> {
    /// Adds a new region to a batch: its state and an empty log after [`state::INITIAL_INDEX`].
    ///
    /// Every store with an initial peer does this with the same region. The roles in `region.peers`
    /// determine the voters.
    pub fn bootstrap(batch: &mut WriteBatch, region: &Region) {
        state::bootstrap(batch, region);
    }

    /// Adds a region created by a split to the batch that applies the split. The Raft state is left
    /// out; [`PeerStorage::load`] derives it.
    pub(crate) fn bootstrap_applied(batch: &mut WriteBatch, region: &Region) {
        state::bootstrap_applied(batch, region);
    }

    /// Loads the storage of `peer`; `None` if this store does not host the region.
    ///
    /// Unapplied entries are verified now, and earlier ones when they are read. Entries beyond the
    /// recorded last index are deleted: an entry is acknowledged only after both it and the last
    /// index are written, so nothing relies on them. A commit index lost with the last writes is
    /// restored from the applied index.
    ///
    /// # Errors
    ///
    /// [`StorageLoadError`] if the state is inconsistent. Continuing could violate this peer's
    /// earlier votes and acknowledgements.
    pub(crate) fn load(
        engine: E,
        region: RegionId,
        peer: PeerId,
    ) -> Result<Option<Self>, StorageLoadError> {
        load::load(engine, region, peer)
    }

    /// The highest commit index that another node can have seen. See rule T3.
    ///
    /// raft-rs may already know a higher one. This one advances only through
    /// [`set_hard_state`](PeerStorage::set_hard_state) and
    /// [`set_commit_index`](PeerStorage::set_commit_index), so the peer can act before a commit
    /// becomes visible.
    pub fn commit_index(&self) -> u64 {
        self.raft_state.hard_state.commit
    }

    /// The applied index, as last reported to the peer.
    pub fn applied_index(&self) -> u64 {
        self.apply_state.applied_index
    }

    /// The term of the entry at the applied index.
    pub fn applied_index_term(&self) -> u64 {
        self.apply_state.applied_term
    }

    /// The apply state, as the apply worker writes it.
    #[cfg(test)]
    pub(crate) fn apply_state(&self) -> ApplyState {
        self.apply_state
    }

    /// The term of the last hard state that was set.
    pub(crate) fn stored_term(&self) -> u64 {
        self.raft_state.hard_state.term
    }

    /// Keeps the entries after `index` in memory, whatever their size. The engine may not have them yet.
    pub(crate) fn keep_cached_after(&mut self, index: u64) {
        self.cache.keep_after(index);
    }

    /// The index of the last entry.
    pub fn last_index(&self) -> u64 {
        self.raft_state.last_index
    }

    /// Term, vote and commit index.
    #[cfg(test)]
    pub(crate) fn hard_state(&self) -> &StoredHardState {
        &self.raft_state.hard_state
    }

    /// The region as of the last applied change.
    pub(crate) fn region(&self) -> &Arc<Region> {
        &self.region
    }

    /// The region ID.
    pub(crate) fn region_id(&self) -> RegionId {
        self.region.region_id()
    }

    /// Appends entries, replacing any from their first index on.
    ///
    /// The order relative to the hard state of the same `Ready` does not matter. The entries are
    /// visible immediately; the batch must be written before they are acknowledged.
    ///
    /// # Errors
    ///
    /// [`AppendError`]; nothing is changed.
    pub(crate) fn append(
        &mut self,
        entries: &[Entry],
        batch: &mut WriteBatch,
    ) -> Result<(), AppendError> {
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else { return Ok(()) };
        self.check_append(first.index, entries)?;
        let region = self.region_id();
        for entry in entries {
            let key = keys::raft_entry(region, entry.index);
            checksum::put_checksummed(batch, Family::Raft, key, encode_entry(entry));
        }
        for replaced in last.index + 1..=self.last_index() {
            batch.delete(Family::Raft, keys::raft_entry(region, replaced));
        }
        self.cache.append(entries);
        self.last_term = last.term;
        self.raft_state.last_index = last.index;
        state::put_raft_state(region, &self.raft_state, batch);
        Ok(())
    }

    fn check_append(&self, first: u64, entries: &[Entry]) -> Result<(), AppendError> {
        // Compare with the applied index: the commit index may come from the same `Ready`.
        let (region, applied) = (self.region_id(), self.applied_index());
        if first <= applied {
            return Err(AppendError::Applied { region, index: first, applied });
        }
        let mut after = if first > self.last_index() { self.last_index() } else { first - 1 };
        for entry in entries {
            if entry.index != after + 1 {
                return Err(AppendError::Gap { region, index: entry.index, after });
            }
            after = entry.index;
        }
        Ok(())
    }

    /// Sets term, vote and commit index. The batch must be written before any message reveals them.
    pub(crate) fn set_hard_state(&mut self, state: &HardState, batch: &mut WriteBatch) {
        // A published commit index never decreases.
        let commit = state.commit.max(self.commit_index());
        self.raft_state.hard_state = StoredHardState { term: state.term, vote: state.vote, commit };
        state::put_raft_state(self.region_id(), &self.raft_state, batch);
    }

    /// Advances the commit index from a `LightReady`. The batch need not be synced, since Raft
    /// recovers a lost commit index.
    pub(crate) fn set_commit_index(&mut self, index: u64, batch: &mut WriteBatch) {
        let commit = &mut self.raft_state.hard_state.commit;
        *commit = index.max(*commit);
        state::put_raft_state(self.region_id(), &self.raft_state, batch);
    }

    /// Records apply progress. The apply worker has already persisted it with the data.
    pub(crate) fn set_applied(&mut self, index: u64, term: u64) {
        self.apply_state.applied_index = index;
        self.apply_state.applied_term = term;
    }

    /// Updates the region after an applied change, which the apply worker has already persisted.
    pub(crate) fn set_region(&mut self, region: Arc<Region>, is_witness: bool) {
        self.region = region;
        self.is_witness = is_witness;
    }

    /// The raft-rs configuration, derived from the roles of the region's peers.
    pub(crate) fn conf_state(&self) -> ConfState {
        conf_state(&self.region)
    }

    /// Reads the entries in `[low, high)` from the engine, up to the size limit.
    fn read_entries(&self, low: u64, high: u64, found: &mut Bounded) -> raft::Result<()> {
        let region = self.region_id();
        let (from, to) = (keys::raft_entry(region, low), keys::raft_entry(region, high));
        let mut next = low;
        let mut damage = None;
        let scanned = self.engine.scan(Family::Raft, &from, &to, &mut |_, value| {
            let entry = load::decode_entry(region, next, value);
            next += 1;
            match entry {
                Ok(entry) => found.push(entry),
                Err(error) => {
                    damage = Some(error);
                    false
                }
            }
        });
        scanned.map_err(other)?;
        if damage.is_none() && next < high && !found.is_full {
            damage = Some(LogDamage { region, index: next, what: "missing".to_owned() });
        }
        damage.map_or(Ok(()), |damage| Err(other(damage)))
    }
}

/// Collects entries up to a size limit, but at least one.
struct Bounded {
    entries: Vec<Entry>,
    bytes_left: u64,
    is_full: bool,
}

impl Bounded {
    fn new(max_bytes: u64) -> Self {
        Bounded { entries: Vec::new(), bytes_left: max_bytes, is_full: false }
    }

    /// Adds the entry if it fits, and returns whether it did.
    fn push(&mut self, entry: Entry) -> bool {
        let bytes = encoded_len(&entry) as u64;
        self.is_full = bytes > self.bytes_left && !self.entries.is_empty();
        if !self.is_full {
            self.bytes_left = self.bytes_left.saturating_sub(bytes);
            self.entries.push(entry);
        }
        !self.is_full
    }
}

impl<E: Engine> Storage for PeerStorage<E> {
    fn initial_state(&self) -> raft::Result<raft::RaftState> {
        Ok(raft::RaftState::new(self.raft_state.hard_state.into(), self.conf_state()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low <= self.truncated.index {
            return Err(StorageError::Compacted.into());
        }
        if high > self.last_index() + 1 {
            return Err(StorageError::Unavailable.into());
        }
        if low >= high {
            return Ok(Vec::new());
        }
        let mut found = Bounded::new(max_size.into().unwrap_or(u64::MAX));
        let in_memory = self.cache.first_index().unwrap_or(high).clamp(low, high);
        if low < in_memory {
            self.read_entries(low, in_memory, &mut found)?;
        }
        let recent = self.cache.from(in_memory).take_while(|entry| entry.index < high);
        for entry in recent {
            if found.is_full || !found.push(entry.clone()) {
                break;
            }
        }
        Ok(found.entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index < self.truncated.index {
            return Err(StorageError::Compacted.into());
        }
        if index > self.last_index() {
            return Err(StorageError::Unavailable.into());
        }
        if index == self.truncated.index {
            return Ok(self.truncated.term);
        }
        if index == self.last_index() {
            return Ok(self.last_term);
        }
        if let Some(entry) = self.cache.get(index) {
            return Ok(entry.term);
        }
        let mut found = Bounded::new(u64::MAX);
        self.read_entries(index, index + 1, &mut found)?;
        found
            .entries
            .first()
            .map(|entry| entry.term)
            .ok_or_else(|| StorageError::Unavailable.into())
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.truncated.index + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.raft_state.last_index)
    }

    fn snapshot(&self, request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        self.make_snapshot(request_index)
    }
}

/// Wraps an error for raft-rs.
fn other(error: impl std::error::Error + Send + Sync + 'static) -> raft::Error {
    StorageError::Other(Box::new(error)).into()
}
