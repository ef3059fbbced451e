//! Installs a snapshot in two apply tasks, and deletes the data of a destroyed peer.
//!
//! The first task deletes the range and the second ingests the staged chunks; other tasks may run
//! in between. The data is incomplete throughout, so no read may use it (rule P3). The region state
//! has `applying` set from before the first step until after the last write, so a crash repeats
//! both steps.

use prost::Message as _;

use super::{ApplyRes, DestroyTask, RegionChange};
use crate::engine::{Durability, Engine, Family, WriteBatch, keys};
use crate::error::Error;
use crate::ids::RegionId;
use crate::peer_storage::{
    ApplyState, RegionState, load_apply_state, load_region_state, load_vote, put_apply_state,
    put_region_state, put_vote,
};
use crate::region::Region;
use crate::snapshot::{Pairs, discard_staging};

/// Approximate size of one ingest batch, in bytes. A snapshot is never loaded whole.
const BATCH_BYTES: usize = 4 << 20;

/// First step: deletes the region's range.
pub(super) fn clean_range<E: Engine>(engine: &E, region: RegionId) -> Result<(), Error> {
    let Some(state) = load_region_state(engine, region)? else { return Ok(()) };
    if state.applying.is_none() {
        return Ok(());
    }
    let mut batch = WriteBatch::new();
    batch.delete_range(Family::Data, state.region.start_key, state.region.end_key);
    Ok(engine.write(&batch, Durability::Unsynced)?)
}

/// Second step: ingests the staged chunks and clears `applying`.
pub(super) fn ingest<E: Engine>(engine: &E, region: RegionId) -> Result<Option<ApplyRes>, Error> {
    let Some(state) = load_region_state(engine, region)? else { return Ok(None) };
    let Some(applied) = state.applying else { return Ok(None) };
    let mut batch = WriteBatch::new();
    let (from, to) = keys::staged_pieces(region);
    let (mut bytes, mut failed) = (0, None);
    engine.scan(Family::State, &from, &to, &mut |_, value| {
        match Pairs::decode(value) {
            Ok(pairs) => {
                for pair in pairs.pairs {
                    bytes += pair.key.len() + pair.value.len();
                    batch.put(Family::Data, pair.key, pair.value);
                }
            }
            Err(error) => {
                failed = Some(Error::Engine(format!("region {region}: a staged chunk: {error}")));
            }
        }
        if failed.is_none() && bytes > BATCH_BYTES {
            failed = engine.write(&batch, Durability::Unsynced).err().map(Error::from);
            batch.clear();
            bytes = 0;
        }
        failed.is_none()
    })?;
    if let Some(error) = failed {
        return Err(error);
    }
    let ApplyState { applied_index, applied_term } = applied;
    put_apply_state(region, &applied, &mut batch);
    put_region_state(&RegionState { applying: None, ..state.clone() }, &mut batch);
    discard_staging(region, &mut batch);
    engine.write(&batch, Durability::Unsynced)?;
    let changes = vec![RegionChange::SnapshotInstalled];
    Ok(Some(ApplyRes { applied_index, applied_term, results: Vec::new(), changes, applying: None }))
}

/// Deletes everything of a peer except its tombstone and its vote, in one write.
///
/// An uninitialized peer also leaves a tombstone, so that a split applied late does not recreate
/// the region's initial state (rule M8).
pub(crate) fn destroy<E: Engine>(
    engine: &E,
    region: RegionId,
    leftover: &DestroyTask,
) -> Result<(), Error> {
    let state = load_region_state(engine, region)?;
    if state.as_ref().is_some_and(|state| state.is_tombstone) {
        return Ok(());
    }
    let mut batch = WriteBatch::new();
    let vote = load_vote(engine, region)?;
    batch.delete_range(Family::Raft, keys::raft_state(region), keys::raft_end(region));
    if let Some(vote) = vote {
        put_vote(region, vote, &mut batch);
    }
    let reported = Some(leftover.committed).filter(|reported| reported.applied_index > 0);
    let Some(mut state) = state else {
        let nowhere = Region { id: region.0, ..Region::default() };
        let (removed_in, committed) = (leftover.removed_in, reported);
        let last = RegionState { removed_in, committed, ..RegionState::normal(nowhere) };
        put_region_state(&last.tombstone(leftover.end), &mut batch);
        return Ok(engine.write(&batch, Durability::Synced)?);
    };
    // The peer may hold the entry that removed it without knowing that it is committed, while
    // others need its vote to commit that entry.
    let applied = load_apply_state(&engine.snapshot(), region)?;
    state.committed = applied.into_iter().chain(reported).max_by_key(|state| state.applied_index);
    state.removed_in = leftover.removed_in;
    batch.delete(Family::State, keys::apply_state(region));
    batch.delete(Family::State, keys::truncated_state(region));
    discard_staging(region, &mut batch);
    let (from, to) = (state.region.start_key.clone(), state.region.end_key.clone());
    batch.delete_range(Family::Data, from, to);
    put_region_state(&state.tombstone(leftover.end), &mut batch);
    Ok(engine.write(&batch, Durability::Synced)?)
}
