//! Creates a peer from its persisted state.
//!
//! A store loads all of its peers this way at startup, and single peers after a split or a first
//! message. Both drivers, `store` and `sim`, call this and then register a mailbox.

use crate::apply::{DestroyTask, destroy};
use crate::engine::Engine;
use crate::error::Error;
use crate::ids::StoreId;
use crate::peer::context::{PeerCreation, PollContext};
use crate::peer::{Installing, Merging, Peer, PeerFsm, Resident};
use crate::peer_storage::{PeerStorage, RegionState, load_region_state};

/// Loads this store's peer of a region; `None` if it was destroyed or is on another store.
///
/// # Errors
/// Fails with a description if the persisted state is corrupt.
pub fn load_peer<E: Engine>(
    ctx: &PollContext<E>,
    state: &RegionState,
    seed: u64,
) -> Result<Option<PeerFsm<E>>, Error> {
    let region = state.region.region_id();
    ctx.pd.learn(state);
    let Some(meta) = replica_on(state, ctx.store_id) else {
        if !state.is_tombstone {
            // The peer was removed, and the store stopped before destroying it.
            let leftover = DestroyTask::removed_in(0);
            destroy(&ctx.engine, region, &leftover)?;
        }
        return Ok(None);
    };
    let Some(storage) = PeerStorage::load(ctx.engine.clone(), region, meta.peer_id())? else {
        return Ok(None);
    };
    let mut peer = Peer::new(meta, storage, state.wait_data, ctx, seed)?;
    peer.merging = Merging::new(state.merging.clone(), state.taken.clone());
    if state.applying.is_some() {
        peer.snapshots.installing = Some(Installing::Interrupted);
    }
    Ok(Some(PeerFsm { peer, has_ready: true }))
}

fn replica_on(state: &RegionState, store: StoreId) -> Option<crate::region::PeerMeta> {
    state.region.peer_on(store).copied().filter(|_| !state.is_tombstone)
}

/// Executes a [`PeerCreation`]; `None` if there is no longer a peer to start.
///
/// The new peer replaces an uninitialized one created by a message. That peer's vote is persisted,
/// but its last contact with a leader is not, so the new peer grants no vote for one election
/// timeout, as after a restart (rule L15).
///
/// If the message was for a later member than the one the split creates, the split's peer has
/// already been removed and is destroyed instead.
pub(crate) fn create_peer<E: Engine>(
    ctx: &mut PollContext<E>,
    creation: &PeerCreation,
    resident: Resident,
) -> Result<Option<PeerFsm<E>>, Error> {
    if resident == Resident::Initialized {
        return Ok(None);
    }
    let Some(state) = load_region_state(&ctx.engine, creation.region)? else { return Ok(None) };
    if let Resident::Uninitialized { peer, created_in_conf_ver } = resident
        && created_in_conf_ver > state.region.epoch.conf_ver
        && state.region.peer_on(ctx.store_id).is_some_and(|created| created.id != peer)
    {
        let leftover = DestroyTask::removed_in(created_in_conf_ver);
        destroy(&ctx.engine, creation.region, &leftover)?;
        return Ok(None);
    }

    let seed = ctx.next_seed();
    let Some(mut fsm) = load_peer(ctx, &state, seed)? else { return Ok(None) };
    if resident != Resident::Absent {
        fsm.peer.keep_forgotten_promise(ctx);
    }

    if !creation.campaigns {
        fsm.peer.await_lease_of_parent(ctx);
    }
    Ok(Some(fsm))
}
