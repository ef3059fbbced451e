//! Creates an uninitialized peer on the first message for a region that this store does not host.
//!
//! A leader sends to a new member like to any other. The first message creates the peer, which then
//! waits for a snapshot. A removed peer must not be recreated this way; its tombstone records the
//! epoch of its removal.

use std::sync::Arc;

use crate::engine::Engine;
use crate::ids::StoreId;
use crate::peer::context::PollContext;
use crate::peer::{Peer, PeerFsm, is_for_successor, may_replace_orphan, respond_from_tombstone};
use crate::peer_storage::{PeerStorage, load_region_state};
use crate::region::Region;
use crate::router::message::{CasualMessage, Payload, RaftMessage};
use crate::router::message_checks::RefusedMessage;
use crate::rules::fail_point;

/// Why a message for an unknown region is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rejected {
    /// It is for another store.
    OtherStore,
    /// Its type cannot create a peer.
    NotInitial,
    /// Its target peer was removed, or the region was merged.
    Removed,
    /// A peer is being created or destroyed.
    Busy,
}

impl Rejected {
    /// The label for logs.
    fn as_str(self) -> &'static str {
        match self {
            Rejected::OtherStore => "other-store",
            Rejected::NotInitial => "no-beginning",
            Rejected::Removed => "removed",
            Rejected::Busy => "busy",
        }
    }
}

/// Creates the peer that a message is for, or rejects and counts the message.
pub(crate) fn create_or_reject<E: Engine>(
    ctx: &mut PollContext<E>,
    message: &RaftMessage,
) -> Option<PeerFsm<E>> {
    match try_create(ctx, message) {
        Ok(fsm) => Some(fsm),
        Err(rejected) => {
            let region = message.region_id;
            tracing::debug!(%region, why = rejected.as_str(), "peer not created");
            let why = RefusedMessage::UnknownRegion { region };
            ctx.refused.refuse(ctx.store_id, message, &why);
            None
        }
    }
}

fn try_create<E: Engine>(
    ctx: &mut PollContext<E>,
    message: &RaftMessage,
) -> Result<PeerFsm<E>, Rejected> {
    let region = message.region_id;
    if message.to.store() != StoreId(ctx.store_id.0) || message.to.id == 0 {
        return Err(Rejected::OtherStore);
    }
    let state = load_region_state(&ctx.engine, region).map_err(|_| Rejected::Busy)?;
    if let Some(state) = state {
        if !state.is_tombstone {
            return Err(Rejected::Busy);
        }
        // The tombstone answers a query about the old peer, whatever the sender's epoch, which may
        // belong to another region.
        let is_query = matches!(message.payload, Payload::StalePeer(_));
        if is_query || !is_for_successor(&state, message) {
            respond_from_tombstone(ctx, message, &state);
            return Err(Rejected::Removed);
        }
    }
    // Another region here still covers the range. A split that is not applied yet will create the
    // peer with its data, so do not report an empty log until then.
    if let Some(target) = &message.region {
        let others = ctx.meta.overlapping(target);
        if !others.iter().all(|other| is_source_of(ctx, other, target)) {
            // The overlapping peer may have been removed while hibernating and never apply that
            // split.
            let wake = |other: &Arc<Region>| (other.region_id(), CasualMessage::Wake);
            ctx.effects.local.extend(others.iter().map(wake));
            ctx.effects.decide(region, "replica that would be too early");
            return Err(Rejected::Busy);
        }
    }
    let is_initial = match &message.payload {
        Payload::Raft(raft) => matches!(
            raft.get_msg_type(),
            raft::eraftpb::MessageType::MsgAppend
                | raft::eraftpb::MessageType::MsgHeartbeat
                | raft::eraftpb::MessageType::MsgSnapshot
                | raft::eraftpb::MessageType::MsgRequestVote
                | raft::eraftpb::MessageType::MsgRequestPreVote
        ),
        _ => false,
    };
    if !is_initial {
        return Err(Rejected::NotInitial);
    }
    let storage = PeerStorage::uninitialized(ctx.engine.clone(), region);
    let storage = storage.map_err(|_| Rejected::Busy)?;
    let seed = ctx.next_seed();
    let mut peer = Peer::new(message.to, storage, false, ctx, seed).map_err(|_| Rejected::Busy)?;
    peer.created_in_conf_ver = message.epoch.conf_ver;
    Ok(PeerFsm { peer, has_ready: true })
}

/// Whether `other` is being merged into `target`, so that the target's snapshot may replace it.
/// Any other region could still apply data that no other store has (rule M7).
fn is_source_of<E: Engine>(ctx: &PollContext<E>, other: &Region, target: &Region) -> bool {
    fail_point!(ctx.rules, M7 => return target.supersedes(other));

    let state = load_region_state(&ctx.engine, other.region_id());
    let merging = state.ok().flatten().and_then(|state| state.merging);
    merging.is_some_and(|merging| merging.target.id == target.id)
        || may_replace_orphan(ctx, target, other)
}
