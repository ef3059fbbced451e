//! Membership changes: proposing and applying them, and destroying a peer that was removed.

use std::sync::Arc;

use prost::Message as _;
use raft::eraftpb::{ConfChangeV2, ConfState};

use crate::apply::{ApplyTask, ApplyWork, DestroyTask, change_peers, conf_change};
use crate::engine::Engine;
use crate::error::Error;
use crate::peer::context::PollContext;
use crate::peer::region_change::stale_peer::reports_commit_index;
use crate::peer::{Peer, Proposal, ProposalKind, respond_from_tombstone};
use crate::peer_storage::{ApplyState, TombstoneReason, conf_state, load_region_state};
use crate::region::{PeerMeta, PeerRole, Region, RegionEpoch};
use crate::request::LogCommand;
use crate::request::admin::{AdminCommand, ChangePeers, PeerChangeKind};
use crate::router::message::{Payload, RaftMessage, StalePeerMessage};
use crate::rules::fail_point;

impl<E: Engine> Peer<E> {
    /// Proposes a membership change and returns its log index.
    ///
    /// # Errors
    /// Fails if the change is invalid or cannot be made now.
    pub(crate) fn propose_change_peers(
        &mut self,
        ctx: &PollContext<E>,
        change: &ChangePeers,
    ) -> Result<u64, Error> {
        let refuse = |peer: &Self, reason: &str| {
            let (region, reason) = (peer.region_id(), reason.to_owned());
            Err(Error::ProposalRefused { region, reason })
        };
        self.check_new_peers(ctx, change)?;
        let after = change_peers(self.region(), change)?;
        if self.raft_group.raft.has_pending_conf() {
            return refuse(self, "another membership change is in progress");
        }
        if self.is_prepared_to_merge() || self.has_pending(ProposalKind::PrepareMerge) {
            return refuse(self, "it is about to be merged");
        }
        let stays_leader = after
            .peer(self.meta.peer_id())
            .is_some_and(|peer| peer.role == self.meta.role || peer.role() == PeerRole::Voter);
        if !stays_leader && !ctx.config.allow_remove_leader {
            return refuse(self, "transfer leadership before removing or demoting the leader");
        }
        if !change.changes.is_empty() && !self.can_elect_leader(&after) {
            let reason = "too few of the remaining voters have the log; retry when they catch up";
            return refuse(self, reason);
        }
        let log = LogCommand {
            epoch: self.region().epoch,
            admin: Some(AdminCommand::ChangePeers(change.clone())),
            ..LogCommand::default()
        };
        let change = ConfChangeV2 { context: log.encode_to_vec().into(), ..conf_change(change) };
        let index = self.raft_group.raft.raft_log.last_index() + 1;
        let region = self.region_id();
        self.raft_group
            .propose_conf_change(Vec::new(), change)
            .map_err(|error| Error::ProposalRefused { region, reason: error.to_string() })?;
        Ok(index)
    }

    /// Rejects peers on unknown stores, reused peer IDs and roles that a client cannot request. Not
    /// repeated on apply.
    fn check_new_peers(&self, ctx: &PollContext<E>, change: &ChangePeers) -> Result<(), Error> {
        let invalid = change.changes.iter().find_map(|peer_change| {
            let PeerMeta { id, role, is_witness, .. } = peer_change.peer;
            let kind = PeerChangeKind::from_i32(peer_change.kind)?;
            let known = self.region().peer(peer_change.peer.peer_id());
            match (kind, PeerRole::from_i32(role)) {
                (PeerChangeKind::Remove, _) => None,
                (PeerChangeKind::Put, Some(PeerRole::Voter | PeerRole::Learner)) => {
                    if known.is_some_and(|known| known.is_witness != is_witness) {
                        let what = "its witness flag cannot change";
                        return Some(format!("peer {id} already exists: {what}"));
                    }
                    let was_removed =
                        ctx.pd.has_had_peer(self.region_id(), peer_change.peer.peer_id());
                    if known.is_none() && was_removed {
                        // The old peer's acknowledgements would be attributed to the new one.
                        return Some(format!(
                            "peer {id} was removed from it: a new one needs its own id"
                        ));
                    }
                    let store = peer_change.peer.store();
                    (!ctx.pd.has_store(store)).then(|| format!("store {store} has never started"))
                }
                (PeerChangeKind::Put, _) => {
                    Some(format!("peer {id} can be put as a voter or a learner, not as {role}"))
                }
            }
        });
        let unknown = change
            .changes
            .iter()
            .find(|peer_change| PeerChangeKind::from_i32(peer_change.kind).is_none());
        let invalid = invalid.or_else(|| {
            unknown.map(|peer_change| format!("there is no change of kind {}", peer_change.kind))
        });
        match invalid {
            Some(reason) => Err(Error::InvalidAdmin { region: self.region_id(), reason }),
            None => Ok(()),
        }
    }

    /// Whether the voters of the new configuration could elect a leader if this one failed: a
    /// majority has reported having the log. A new peer gets the log from this leader.
    fn can_elect_leader(&self, after: &Region) -> bool {
        let raft = &self.raft_group.raft;
        let first_index = raft.raft_log.first_index();
        let lacks_log = |id: &&u64| {
            let progress = raft.prs().get(**id);
            progress.is_some_and(|progress| progress.matched + 1 < first_index)
        };
        let ConfState { voters, voters_outgoing, .. } = conf_state(after);
        [voters, voters_outgoing].iter().all(|voters| {
            let lacking = voters.iter().filter(lacks_log).count();
            voters.is_empty() || 2 * lacking < voters.len()
        })
    }

    pub(crate) fn has_pending(&self, kind: ProposalKind) -> bool {
        self.proposals.iter().any(|proposal| proposal.kind == kind)
    }

    /// Updates the peer after a membership change was applied.
    pub(crate) fn on_peers_changed(
        &mut self,
        ctx: &mut PollContext<E>,
        region: Arc<Region>,
        change: &ConfChangeV2,
    ) {
        if let Err(error) = self.raft_group.apply_conf_change(change) {
            // The change was validated, so the region has diverged from raft-rs.
            ctx.effects.fault = Some(Error::Engine(format!("region {}: {error}", region.id)));
            return;
        }
        self.set_region(ctx, Arc::clone(&region));
        if region.peer(self.meta.peer_id()).is_none() {
            if self.is_leader() {
                // Broadcast the commit index before this leader disappears.
                self.raft_group.ping();
            }
            return self.destroy(ctx, TombstoneReason::Removed, 0);
        }
        self.step_down_without_vote();
        if self.is_leader() {
            self.send_region_heartbeat(ctx);
            // Contact new peers and broadcast the commit index.
            self.raft_group.ping();
        }
        self.leave_joint_configuration(ctx);
    }

    /// The epoch to put on messages. A peer that has just removed itself sends its last messages
    /// with the previous epoch, so that peers that applied the change recognize it as removed.
    pub(crate) fn last_epoch_as_member(&self) -> RegionEpoch {
        let (region, epoch) = (self.region(), self.region().epoch);
        let was_removed = self.is_initialized() && region.peer(self.meta.peer_id()).is_none();
        RegionEpoch { conf_ver: epoch.conf_ver - u64::from(was_removed), ..epoch }
    }

    /// Steps down a leader that was demoted to learner. raft-rs would keep it as the leader and,
    /// with one voter left, treat it as that voter and confirm reads without a quorum.
    fn step_down_without_vote(&mut self) {
        if self.is_leader() && self.meta.role() == PeerRole::Learner {
            self.leader_lease.expire();
            let term = self.term();
            self.raft_group.raft.become_follower(term, raft::INVALID_ID);
        }
    }

    /// Proposes to leave joint consensus. Runs after the change is applied and on every tick, since
    /// the first attempt may have been another leader's.
    pub(crate) fn leave_joint_configuration(&mut self, ctx: &PollContext<E>) {
        if !self.is_leader() || !self.region().is_joint() {
            return;
        }
        if self.raft_group.raft.has_pending_conf() || self.is_prepared_to_merge() {
            return;
        }
        if let Ok(index) = self.propose_change_peers_to_leave(ctx) {
            let (term, propose_time, kind) = (self.term(), ctx.now, ProposalKind::Normal);
            self.proposals.push_back(Proposal::internal(index, term, propose_time, kind));
        }
    }

    fn propose_change_peers_to_leave(&mut self, ctx: &PollContext<E>) -> Result<u64, Error> {
        self.propose_change_peers(ctx, &ChangePeers::default())
    }

    /// Destroys a peer that is no longer a member.
    ///
    /// Readers are stopped before any data is deleted, whatever their lease says (rules S4, S6; gap
    /// H7): a leader that removes itself sees no role change that would expire the lease.
    /// `removed_in` is the `conf_ver` of the peer that reported the removal, if this peer did not
    /// apply it itself.
    pub(crate) fn destroy(
        &mut self,
        ctx: &mut PollContext<E>,
        end: TombstoneReason,
        removed_in: u64,
    ) {
        let region = self.region_id();
        // Reserve the range, so that another thread writes no other region's data before it is
        // empty.
        let range = self.is_initialized().then(|| ctx.meta.occupy(Arc::clone(self.region())));
        self.stop_serving_reads(ctx);
        self.unfreeze_sources(ctx);
        let reason = "this replica was removed";
        self.fail_all(|| Error::RegionNotFound(region), || Error::StaleCommand { region, reason });
        self.is_gone = true;
        // Queued behind this peer's remaining apply tasks.
        let (region_id, peer_id) = (region, self.meta.peer_id());
        let committed = self.reported_commit;
        let work = ApplyWork::Destroy(DestroyTask { end, removed_in, committed, range });
        ctx.effects.apply.push(ApplyTask { region_id, peer_id, work, rules: ctx.rules });
        ctx.effects.destroyed.push(region);
        ctx.await_writes();
    }

    /// Ends the lease and the read delegate before the data is deleted. A local reader would otherwise find an
    /// empty range (rule S4).
    fn stop_serving_reads(&mut self, ctx: &PollContext<E>) {
        fail_point!(self.rules, S4 => return);
        self.leader_lease.expire();
        ctx.meta.remove(self.region_id());
    }

    /// Responds to a sender with a stale view of the group. A removed sender gets `Removed`. One
    /// that queries, or addresses this peer's predecessor, gets the committed position (rule F3).
    pub(crate) fn respond_to_stale_peer(&self, ctx: &mut PollContext<E>, message: &RaftMessage) {
        let is_for_other = message.to.id != self.meta.id;
        if !self.is_initialized() {
            let state = load_region_state(&ctx.engine, self.region_id());
            if let Some(state) =
                state.ok().flatten().filter(|state| is_for_other && state.is_tombstone)
            {
                respond_from_tombstone(ctx, message, &state);
            }
            return;
        }
        if message.epoch.conf_ver >= self.region().epoch.conf_ver {
            return;
        }
        let storage = self.storage();
        let (index, term) = (storage.applied_index(), storage.applied_index_term());
        let is_query = matches!(message.payload, Payload::StalePeer(_));
        let report = match self.region().peer(message.from.peer_id()) {
            None => StalePeerMessage::Removed { index, term },
            Some(_) if (is_for_other || is_query) && reports_commit_index(ctx) => {
                StalePeerMessage::Committed { index, term }
            }
            Some(_) => return,
        };
        let response = self.extra_message(ctx, message.from, Payload::StalePeer(Box::new(report)));
        ctx.effects.messages.push(response);
    }

    /// Checks this peer's membership after a message implied that it was removed.
    pub(crate) fn query_membership(&self, ctx: &mut PollContext<E>, to: PeerMeta) {
        let query = Payload::StalePeer(Box::new(StalePeerMessage::AmIAMember));
        let query = self.extra_message(ctx, to, query);
        ctx.effects.messages.push(query);
    }

    /// Handles a member's report that this peer was removed in `epoch`.
    pub(crate) fn on_removed(
        &mut self,
        ctx: &mut PollContext<E>,
        epoch: RegionEpoch,
        committed: ApplyState,
    ) {
        // A pending snapshot or split would persist state that no peer loads. The peer gets the
        // report again after its next message.
        let is_busy = || self.has_pending_snapshot() || self.is_applying_split();
        if epoch.conf_ver > self.region().epoch.conf_ver && !is_busy() {
            self.reported_commit = committed;
            self.destroy(ctx, TombstoneReason::Removed, epoch.conf_ver);
        }
    }

    /// Whether a message is for a newer peer on this store. This peer was then removed while
    /// partitioned, and nothing else will notify it (rule F4).
    pub(crate) fn has_successor(&self, message: &RaftMessage) -> bool {
        let (to, theirs) = (message.to, message.epoch.conf_ver);
        let is_member = |region: &Arc<Region>| {
            region.peer(to.peer_id()).is_some_and(|peer| peer.store_id == to.store_id)
        };
        fail_point!(self.rules, F4 => return false);
        to.store_id == self.meta.store_id
            && to.id != self.meta.id
            && theirs > self.region().epoch.conf_ver.max(self.created_in_conf_ver)
            && message.region.as_ref().is_some_and(is_member)
    }
}
