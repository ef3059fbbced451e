//! The storage side of snapshots: creating their metadata, and resetting the log when one is
//! installed.

use std::sync::{Arc, MutexGuard, PoisonError};

use prost::Message as _;
use raft::StorageError;
use raft::eraftpb::{Snapshot, SnapshotMetadata};

use super::load::{load_region_state_at, load_vote};
use super::state::{conf_state, put_raft_state, put_truncated_state};
use super::{
    ApplyState, ENTRY_CACHE_BYTES, EntryCache, PeerStorage, RegionState, StorageLoadError,
    TruncatedState, load_apply_state, other, put_region_state,
};
use crate::engine::{Engine, EngineError, Family, WriteBatch, keys};
use crate::ids::RegionId;
use crate::region::Region;
use crate::snapshot::{Outgoing, SnapshotAsk, SnapshotMeta, SnapshotPiece};

/// The sending side.
impl<E: Engine> PeerStorage<E> {
    fn outgoing(&self) -> MutexGuard<'_, Option<Outgoing<E::Snapshot>>> {
        // The value is only ever replaced as a whole.
        self.outgoing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The snapshot metadata for raft-rs. Reuses the current outgoing snapshot if it is recent
    /// enough, so that partial transfers can resume.
    pub(super) fn make_snapshot(&self, request_index: u64) -> raft::Result<Snapshot> {
        let temporarily = || StorageError::SnapshotTemporarilyUnavailable.into();
        if self.region.peers.is_empty() || self.is_witness {
            return Err(temporarily());
        }
        let mut outgoing = self.outgoing();
        if let Some(known) = outgoing.as_ref() {
            let index = known.raft.metadata.as_ref().map_or(0, |metadata| metadata.index);
            let is_fresh = index >= request_index.max(self.truncated.index)
                && known.meta.region.epoch == self.region.epoch;
            if is_fresh {
                return Ok(known.raft.clone());
            }
        }
        // The region and applied index are written with the data, so they match the snapshot.
        let snapshot = self.engine.snapshot();
        let region_id = self.region_id();
        let state = load_region_state_at(&snapshot, region_id).map_err(other)?;
        let Some(state) = state else { return Err(temporarily()) };
        let applied = load_apply_state(&snapshot, region_id).map_err(other)?.unwrap_or_default();
        if state.is_tombstone || state.applying.is_some() || applied.applied_index < request_index {
            return Err(temporarily());
        }
        let ApplyState { applied_index: index, applied_term: term } = applied;
        let meta = SnapshotMeta {
            id: snapshot_id(&state.region, index, term),
            region: state.region,
            merging: state.merging,
            taken: state.taken,
        };
        let mut metadata = SnapshotMetadata { index, term, ..SnapshotMetadata::default() };
        metadata.set_conf_state(conf_state(&meta.region));
        let mut raft = Snapshot { data: meta.encode_to_vec().into(), ..Snapshot::default() };
        raft.set_metadata(metadata);
        *outgoing = Some(Outgoing::new(meta, raft.clone(), snapshot));
        Ok(raft)
    }

    /// Reads a chunk of the outgoing snapshot; `None` if the request is for another snapshot.
    pub(crate) fn snapshot_piece(
        &self,
        ask: &SnapshotAsk,
    ) -> Option<Result<SnapshotPiece, EngineError>> {
        let mut outgoing = self.outgoing();
        let outgoing = outgoing.as_mut().filter(|outgoing| outgoing.meta.id == ask.id)?;
        Some(outgoing.piece(ask))
    }

    /// Counts a tick. Drops the outgoing snapshot and returns true after `idle_max` ticks without a
    /// request.
    pub(crate) fn is_snapshot_idle(&self, idle_max: usize) -> bool {
        let mut outgoing = self.outgoing();
        let Some(known) = outgoing.as_mut() else { return false };
        known.idle_ticks += 1;
        let is_idle = known.idle_ticks > idle_max;
        if is_idle {
            *outgoing = None;
        }
        is_idle
    }
}

/// A deterministic snapshot ID. Peers at the same applied index have the same data, so chunks from
/// different senders are interchangeable.
fn snapshot_id(region: &Region, index: u64, term: u64) -> Vec<u8> {
    [region.id, region.epoch.version, region.epoch.conf_ver, index, term]
        .into_iter()
        .flat_map(u64::to_be_bytes)
        .collect()
}

/// The receiving side.
impl<E: Engine> PeerStorage<E> {
    /// The storage of a peer created by a message. It is empty except for a possible earlier vote.
    pub(crate) fn uninitialized(engine: E, region: RegionId) -> Result<Self, StorageLoadError> {
        let mut raft_state = load_vote(&engine, region)?.unwrap_or_default();
        (raft_state.last_index, raft_state.hard_state.commit) = (0, 0);
        Ok(PeerStorage {
            engine,
            region: Arc::new(Region { id: region.0, ..Region::default() }),
            raft_state,
            apply_state: ApplyState::default(),
            truncated: TruncatedState::default(),
            last_term: 0,
            cache: EntryCache::new(ENTRY_CACHE_BYTES),
            is_witness: false,
            outgoing: std::sync::Mutex::default(),
        })
    }

    /// Resets the log to a snapshot and marks the region as applying it, durably until the ingest
    /// completes.
    pub(crate) fn begin_install(
        &mut self,
        meta: &SnapshotMeta,
        index: u64,
        term: u64,
        batch: &mut WriteBatch,
    ) {
        let region = meta.region.region_id();
        self.region = Arc::new(meta.region.clone());
        batch.delete_range(Family::Raft, keys::raft_entry(region, 0), keys::raft_end(region));
        self.raft_state.last_index = index;
        let commit = &mut self.raft_state.hard_state.commit;
        *commit = index.max(*commit);
        put_raft_state(region, &self.raft_state, batch);
        self.truncated = TruncatedState { index, term };
        put_truncated_state(region, &self.truncated, batch);
        self.last_term = term;
        self.cache = EntryCache::new(ENTRY_CACHE_BYTES);
        self.apply_state = ApplyState { applied_index: index, applied_term: term };
        *self.outgoing() = None;
        let state = RegionState {
            applying: Some(self.apply_state),
            merging: meta.merging.clone(),
            taken: meta.taken.clone(),
            ..RegionState::normal(meta.region.clone())
        };
        put_region_state(&state, batch);
    }

    /// Deletes the log up to the truncated index.
    pub(crate) fn compact_to(&mut self, truncated: TruncatedState, batch: &mut WriteBatch) {
        if truncated.index <= self.truncated.index {
            return;
        }
        self.truncated = truncated;
        self.cache.drop_up_to(truncated.index);
        let region = self.region_id();
        put_truncated_state(region, &self.truncated, batch);
        let (from, to) =
            (keys::raft_entry(region, 0), keys::raft_entry(region, truncated.index + 1));
        batch.delete_range(Family::Raft, from, to);
    }
}
