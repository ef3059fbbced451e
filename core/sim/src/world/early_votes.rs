//! Keeps a vote request for a region that a split has yet to create, as TiKV does.
//!
//! The store drops such a request, and the new region then has no leader for an election timeout. With
//! TiKV's timing, each split would look like an outage of 10 s.

use raft::eraftpb::MessageType::{MsgRequestPreVote, MsgRequestVote};
use raftlens_core::{MessageKind, RaftMessage};

use crate::world::World;

/// A kept request is delivered again after this many nanoseconds: half of the shortest backoff of a client.
pub(super) const KEPT_NS: u64 = 1_000_000;

impl World {
    /// Whether a message asks for the vote of a peer that committed entries of its node may still create.
    pub(super) fn is_early_vote(&self, message: &RaftMessage) -> bool {
        let is_vote =
            matches!(message.kind(), MessageKind::Raft(MsgRequestPreVote | MsgRequestVote));
        if !self.keeps_early_votes || !is_vote {
            return false;
        }

        let Some(running) = &self.node(message.to.store_id).running else { return false };
        let mut peers = running.fsms.values().map(|fsm| &fsm.peer);
        !running.fsms.contains_key(&message.region_id)
            && peers.any(|peer| {
                peer.storage().applied_index() < peer.raft_group.raft.raft_log.committed
            })
    }
}
