//! The deliberate bugs of a peer, which run only in a simulation that has disabled their rule.

use raft::eraftpb::{Entry, Message, MessageType};
use raft::{Ready, StateRole};
use uuid::Uuid;

use crate::apply::Applied;
use crate::clock::Instant;
use crate::engine::Engine;
use crate::ids::RegionId;
use crate::lease::state::RenewedBy;
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::peer::election::is_transfer_vote;
use crate::peer::read::queue::{Confirmation, ReadIndexRequest};
use crate::peer_storage::{MergeStatus, RegionState, TombstoneReason, put_region_state};
use crate::region::{PeerMeta, PeerRole};
use crate::router::message::RaftMessage;

impl<E: Engine> Peer<E> {
    /// Without rule R1, a leader answers a ReadIndex request before a quorum has confirmed it.
    pub(super) fn respond_without_quorum(&mut self, ctx: &PollContext<E>, id: Uuid) {
        if !self.is_leader() {
            return;
        }

        let index = self.storage().commit_index();
        let unconfirmed = Confirmation { id, index, from_lease: false, trace: None };
        self.pending_reads.advance_leader_reads([unconfirmed], ctx.now);
        self.respond_leader_reads(ctx);
    }

    /// Without rule R2, a faulty raft-rs takes the heartbeat ack of a learner for that of a voter.
    pub(super) fn count_learner_as_voter(&self, message: &mut Message) {
        if message.get_msg_type() != MessageType::MsgHeartbeatResponse {
            return;
        }

        let peers = &self.region().peers;
        let has_learner_role = |peer: &&PeerMeta| peer.role == PeerRole::Learner as i32;
        let is_learner = peers.iter().filter(has_learner_role).any(|peer| peer.id == message.from);
        let voter = peers.iter().find(|peer| peer.id != self.meta.id && !has_learner_role(peer));
        if let Some(voter) = voter.filter(|_| is_learner) {
            message.from = voter.id;
        }
    }

    /// Without rule R3, a faulty raft-rs takes any heartbeat ack for one of the newest request.
    pub(super) fn count_ack_for_newest_read(&mut self, message: &mut Message) {
        if message.get_msg_type() == MessageType::MsgHeartbeatResponse
            && message.context.is_empty()
            && let Some(newest) = self.pending_reads.back_mut()
        {
            message.context = newest.id.as_bytes().to_vec().into();
        }
    }

    /// Without rule L1, a lease starts when its message is acknowledged.
    pub(super) fn time_of_ack(&self, ctx: &PollContext<E>) -> Instant {
        ctx.monotonic_raw_now()
    }

    /// Without rule L12, a new leader's lease starts after its first messages were sent.
    pub(super) fn start_lease_late(&mut self, ctx: &PollContext<E>, ready: &Ready) {
        if ready.ss().is_some_and(|state| state.raft_state == StateRole::Leader) {
            self.maybe_renew_leader_lease(ctx, ctx.monotonic_raw_now(), RenewedBy::Election);
        }
    }

    /// Without rule L18, a transfer ends a voter's promise, as it does in raft-rs alone.
    pub(super) fn end_promise_on_transfer(&mut self, message: &Message) {
        if message.get_msg_type() == MessageType::MsgTimeoutNow || is_transfer_vote(message) {
            self.election_waits.vote_ticks = 0;
        }
    }

    /// Without rule B5, a renewal by ReadIndex counts from the last read of the batch.
    pub(super) fn time_of_last_join(&self, request: &ReadIndexRequest<E::Snapshot>) -> Instant {
        request.reads.last().map_or(request.propose_time, |read| read.joined_at)
    }

    /// Without rule T3a, the leader checks the commit index of raft-rs, and returns another.
    pub(super) fn is_raft_commit_in_term(&self) -> bool {
        self.raft_group.raft.commit_to_current_term()
    }

    /// Without rule T5, a write is acknowledged as soon as it is committed.
    pub(super) fn answer_writes_before_apply(
        &mut self,
        ctx: &mut PollContext<E>,
        entries: &[Entry],
    ) {
        for Entry { index, term, .. } in entries {
            self.answer_write(ctx, Applied { index: *index, term: *term, result: Ok(()) }, None);
        }
    }

    /// Without rule M6, a merge is rolled back on a store that has no peer of its target.
    pub(super) fn reject_without_target(&self, has_target: bool) -> Option<MergeStatus> {
        (!has_target).then_some(MergeStatus::Rejected)
    }

    /// Without rule F1, a former peer of a merged region counts as gone, and is never probed.
    pub(super) fn assume_gone(&mut self, source: RegionId, peer: &PeerMeta) {
        self.merging.gone.insert((source, peer.store()));
    }

    /// Without rule M7, a merge source is destroyed before the snapshot that replaces it is installed.
    pub(super) fn end_superseded(&mut self, ctx: &mut PollContext<E>, by: RegionId) {
        let region = self.region().as_ref().clone();
        let tombstone = RegionState::normal(region).tombstone(TombstoneReason::Merged);
        put_region_state(&tombstone, &mut ctx.effects.writes);
        ctx.effects.must_sync = true;
        self.end_merged(ctx, by);
    }

    /// Without rule W1, votes and acks leave before their Ready is durable.
    pub(super) fn send_before_durable(
        &mut self,
        ctx: &mut PollContext<E>,
        messages: &mut Vec<RaftMessage>,
    ) {
        self.send_messages(ctx, std::mem::take(messages));
    }

    /// Without rule W2, a leader counts its own entries before they are durable.
    pub(super) fn count_own_entries_at_once(&mut self, ready_number: u64) {
        if self.is_leader() {
            self.raft_group.on_persist_ready(ready_number);
        }
    }

    /// Without rule W4, a follower applies committed entries before they are durable.
    pub(super) fn apply_before_durable(&mut self, ready_number: u64) {
        if !self.is_leader() {
            self.raft_group.on_persist_ready(ready_number);
        }
    }
}
