//! Loads a peer's storage after a restart and rejects inconsistent state.

use std::sync::Arc;

use prost::Message;
use raft::eraftpb::Entry;

use super::state::{INITIAL_INDEX, after_split, first_raft_state};
use super::{
    ApplyState, ENTRY_CACHE_BYTES, EntryCache, LogDamage, PeerStorage, RaftState, RegionState,
    TruncatedState, checksum,
};
use crate::codec::StoredEntry;
use crate::engine::{Durability, Engine, EngineError, EngineSnapshot, Family, WriteBatch, keys};
use crate::error::Error;
use crate::ids::{PeerId, RegionId};

/// Why a peer's storage cannot be loaded.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StorageLoadError {
    /// The peer is not a member of the stored region.
    #[error(
        "region {region} has no peer {peer}: start the store with the directory of the store that has \
         it, or have a peer added to the region"
    )]
    NoSuchPeer {
        /// The region.
        region: RegionId,
        /// The requested peer.
        peer: PeerId,
    },
    /// A state is missing or corrupt.
    #[error(
        "region {region}: its {state} {what}: the data directory is damaged; start a store with a \
         new id in place of this one, and move its replicas there"
    )]
    State {
        /// The region.
        region: RegionId,
        /// The name of the state.
        state: &'static str,
        /// The problem.
        what: String,
    },
    /// Two states contradict each other.
    #[error(
        "region {region}: {smaller} ({smaller_is}) should not be above {larger} ({larger_is}): the \
         data directory is damaged; start a store with a new id in place of this one, and move its \
         replicas there"
    )]
    Contradiction {
        /// The region.
        region: RegionId,
        /// The name of the value that must be smaller.
        smaller: &'static str,
        /// Its value.
        smaller_is: u64,
        /// The name of the value that must be larger.
        larger: &'static str,
        /// Its value.
        larger_is: u64,
    },
    /// An acknowledged entry may be lost.
    #[error(transparent)]
    Log(#[from] LogDamage),
    /// The engine failed.
    #[error(transparent)]
    Engine(#[from] EngineError),
}

/// All region states on this store, including tombstones, ordered by ID.
pub fn load_regions(engine: &impl Engine) -> Result<Vec<RegionState>, StorageLoadError> {
    let (from, to) = keys::ALL_REGION_STATES;
    let mut regions = Vec::new();
    let mut failed = None;
    engine.scan(Family::State, &from, &to, &mut |key, value| {
        let region = keys::region_of_state(key).unwrap_or_default();
        match decode(region, "region state", value) {
            Ok(state) => regions.push(state),
            Err(error) => failed = Some(error),
        }
        failed.is_none()
    })?;
    failed.map_or(Ok(regions), Err)
}

/// The current state of a region, which must exist on this store.
pub fn load_region(engine: &impl Engine, region: RegionId) -> Result<RegionState, Error> {
    load_region_state(engine, region)?.ok_or(Error::RegionNotFound(region))
}

/// The state or tombstone of a region on this store.
pub fn load_region_state(
    engine: &impl Engine,
    region: RegionId,
) -> Result<Option<RegionState>, StorageLoadError> {
    let bytes = engine.get(Family::State, &keys::region_state(region))?;
    bytes.map(|bytes| decode(region, "region state", &bytes)).transpose()
}

/// The state or tombstone of a region in an engine snapshot.
pub(super) fn load_region_state_at(
    snapshot: &impl EngineSnapshot,
    region: RegionId,
) -> Result<Option<RegionState>, StorageLoadError> {
    let bytes = snapshot.get(Family::State, &keys::region_state(region))?;
    bytes.map(|bytes| decode(region, "region state", &bytes)).transpose()
}

/// The apply state of a region in an engine snapshot; `None` if the store does not host it.
pub(crate) fn load_apply_state(
    snapshot: &impl EngineSnapshot,
    region: RegionId,
) -> Result<Option<ApplyState>, StorageLoadError> {
    let bytes = snapshot.get(Family::State, &keys::apply_state(region))?;
    bytes.map(|bytes| decode(region, "apply state", &bytes)).transpose()
}

/// Whether a peer is unchanged since bootstrap: it has no vote and no entry.
pub(crate) fn is_unused(
    engine: &impl Engine,
    state: &RegionState,
) -> Result<bool, StorageLoadError> {
    let is_first = *state == RegionState::normal(state.region.clone());
    let raft_state = load_vote(engine, state.region.region_id())?;
    Ok(is_first && raft_state.is_some_and(|raft_state| raft_state == first_raft_state()))
}

/// The Raft state of a peer that has persisted only its vote.
pub(crate) fn load_vote(
    engine: &impl Engine,
    region: RegionId,
) -> Result<Option<RaftState>, StorageLoadError> {
    let bytes = engine.get(Family::Raft, &keys::raft_state(region))?;
    bytes.map(|bytes| decode(region, "raft state", &bytes)).transpose()
}

/// See [`PeerStorage::load`].
pub(super) fn load<E: Engine>(
    engine: E,
    region: RegionId,
    peer: PeerId,
) -> Result<Option<PeerStorage<E>>, StorageLoadError> {
    let get = |family, key: &[u8]| engine.get(family, key);
    let Some(state) = load_region_state(&engine, region)? else { return Ok(None) };
    if state.is_tombstone {
        return Ok(None);
    }
    let Some(own) = state.region.peer(peer) else {
        return Err(StorageLoadError::NoSuchPeer { region, peer });
    };
    let is_witness = own.is_witness;
    let raft_state = get(Family::Raft, &keys::raft_state(region))?;
    let apply_state = get(Family::State, &keys::apply_state(region))?;
    let apply_state: ApplyState = match state.applying {
        // The apply state is written only after the snapshot is ingested.
        Some(applying) => applying,
        None => required(region, "apply state", apply_state)?,
    };
    let truncated = get(Family::State, &keys::truncated_state(region))?;
    let truncated: TruncatedState = required(region, "truncated state", truncated)?;
    // A region created by a split starts without a log, possibly with a vote (see `apply/split`).
    let is_new = state.is_from_split && apply_state.applied_index == INITIAL_INDEX;
    let known: Option<RaftState> =
        raft_state.map(|bytes| decode(region, "raft state", &bytes)).transpose()?;
    let mut raft_state = match known {
        Some(known) if !is_new || known.last_index >= INITIAL_INDEX => known,
        other if is_new => after_split(other),
        _ => required(region, "raft state", None)?,
    };
    check_order(region, &raft_state, &apply_state, &truncated)?;
    let tail = read_tail(&engine, region, &raft_state, &apply_state, &truncated)?;
    check_terms(region, &raft_state, &apply_state, &truncated, &tail)?;
    // Only committed entries are applied, and the applied entry matches the log. So the commit
    // index reached it but was not persisted in time.
    let commit = &mut raft_state.hard_state.commit;
    *commit = apply_state.applied_index.max(*commit);
    let last_term = tail.last().map_or(truncated.term, |entry| entry.term);
    let mut cache = EntryCache::new(ENTRY_CACHE_BYTES);
    cache.append(&tail);
    Ok(Some(PeerStorage {
        engine,
        region: Arc::new(state.region),
        raft_state,
        apply_state,
        truncated,
        last_term,
        cache,
        is_witness,
        outgoing: std::sync::Mutex::default(),
    }))
}

/// Checks the order of the truncated, applied, commit and last index.
fn check_order(
    region: RegionId,
    raft: &RaftState,
    apply: &ApplyState,
    truncated: &TruncatedState,
) -> Result<(), StorageLoadError> {
    let truncated = ("the truncated index", truncated.index);
    let applied = ("the applied index", apply.applied_index);
    let commit = ("the commit index", raft.hard_state.commit);
    let last = ("the last index", raft.last_index);
    for (smaller, larger) in [(truncated, applied), (applied, last), (commit, last)] {
        in_order(region, smaller, larger)?;
    }
    Ok(())
}

/// Checks that entry terms never decrease or exceed the current term, and that the applied entry
/// has the recorded applied term.
fn check_terms(
    region: RegionId,
    raft: &RaftState,
    apply: &ApplyState,
    truncated: &TruncatedState,
    tail: &[Entry],
) -> Result<(), StorageLoadError> {
    let mut last = ("the truncated term", truncated.term);
    for entry in tail {
        let term = ("the term of a later entry", entry.term);
        in_order(region, last, term)?;
        last = ("the term of an entry", entry.term);
    }
    in_order(region, last, ("raft's term", raft.hard_state.term))?;
    let applied_term = tail
        .first()
        .filter(|entry| entry.index == apply.applied_index)
        .map_or(truncated.term, |entry| entry.term);
    let (log, recorded) =
        (("the term of the applied entry", applied_term), ("the applied term", apply.applied_term));
    in_order(region, log, recorded)?;
    in_order(region, recorded, log)
}

fn in_order(
    region: RegionId,
    (smaller, smaller_is): (&'static str, u64),
    (larger, larger_is): (&'static str, u64),
) -> Result<(), StorageLoadError> {
    if smaller_is <= larger_is {
        return Ok(());
    }
    Err(StorageLoadError::Contradiction { region, smaller, smaller_is, larger, larger_is })
}

/// Reads the contiguous entries from the applied index to the last index, and deletes any beyond
/// it.
fn read_tail<E: Engine>(
    engine: &E,
    region: RegionId,
    raft: &RaftState,
    apply: &ApplyState,
    truncated: &TruncatedState,
) -> Result<Vec<Entry>, StorageLoadError> {
    let first = apply.applied_index.max(truncated.index + 1);
    let (from, to) = (keys::raft_entry(region, first), keys::raft_end(region));
    let mut tail = Vec::new();
    let mut damage = None;
    let mut strays = WriteBatch::new();
    engine.scan(Family::Raft, &from, &to, &mut |key, value| {
        let expected = first + tail.len() as u64;
        let index = keys::entry_index(key).unwrap_or_default();
        if index > raft.last_index {
            strays.delete(Family::Raft, key);
            return true;
        }
        match decode_entry(region, expected, value) {
            Ok(entry) => tail.push(entry),
            Err(error) => damage = Some(error),
        }
        damage.is_none()
    })?;
    if let Some(damage) = damage {
        return Err(damage.into());
    }
    let next = first + tail.len() as u64;
    if next <= raft.last_index {
        // The entry may have been acknowledged to a leader, so this cannot be repaired.
        return Err(LogDamage { region, index: next, what: "missing".to_owned() }.into());
    }
    if !strays.is_empty() {
        let count = strays.len();
        tracing::warn!(region = region.0, count, "removed unacknowledged log entries");
        engine.write(&strays, Durability::Unsynced)?;
    }
    Ok(tail)
}

/// Verifies and decodes the entry at `index`.
pub(super) fn decode_entry(region: RegionId, index: u64, bytes: &[u8]) -> Result<Entry, LogDamage> {
    let damage = |what| LogDamage { region, index, what };
    let bytes = checksum::open(bytes).map_err(|error| damage(error.to_string()))?;
    let entry = StoredEntry::decode(bytes)
        .map(Entry::from)
        .map_err(|error| damage(format!("unreadable: {error}")))?;
    if entry.index != index {
        return Err(damage(format!("missing, the next one found is {}", entry.index)));
    }
    Ok(entry)
}

fn decode<M: Message + Default>(
    region: RegionId,
    state: &'static str,
    bytes: &[u8],
) -> Result<M, StorageLoadError> {
    let bad = |what| StorageLoadError::State { region, state, what };
    let bytes = checksum::open(bytes).map_err(|error| bad(format!("is {error}")))?;
    M::decode(bytes).map_err(|error| bad(format!("cannot be read: {error}")))
}

fn required<M: Message + Default>(
    region: RegionId,
    state: &'static str,
    found: Option<Vec<u8>>,
) -> Result<M, StorageLoadError> {
    let missing = || StorageLoadError::State { region, state, what: "is missing".to_owned() };
    decode(region, state, &found.ok_or_else(missing)?)
}

impl From<StorageLoadError> for Error {
    fn from(error: StorageLoadError) -> Self {
        Error::Engine(error.to_string())
    }
}
