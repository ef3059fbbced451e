//! Detection of stale peers: [`StalePeerMessage`] messages report merges and removals between stores, so that
//! no peer waits for a group that no longer exists.
//!
//! ```text
//! target leader        Taken           -->  source peer
//!                      <--  IsBehind        needs the tail of its log to finish the merge
//!                      <--  Gone            tombstone; once all stores reply so, the
//!                                           target drops its record of the source
//! source leader        WillYouTake     -->  target peer or its tombstone
//!                      <--  Never           the target has changed: roll back the merge
//! leaderless voter     MsgRequestVote  -->  tombstone of a removed peer
//!                      <--  Committed       the removal is committed; no vote is needed
//! silent peer          AmIAMember      -->  all peers it knows
//!                      <--  Removed         removed while partitioned or hibernating
//!                      <--  Inherited       its region was merged, see `leftover`
//! ```
//!
//! Every response is based on persisted state. A store that has no such state does not respond.

use std::sync::Arc;

use raft::eraftpb::Entry;

use crate::engine::{Durability, Engine, WriteBatch};
use crate::ids::RegionId;
use crate::peer::context::PollContext;
use crate::peer::hibernate::WokenBy;
use crate::peer::region_change::orphan::is_superseded_tombstone;
use crate::peer::{Merging, Peer, ProposalKind};
use crate::peer_storage::{
    ApplyState, MergeStatus, MergedRegion, RegionState, TombstoneReason, load_region_state,
    put_region_state,
};
use crate::region::{PeerMeta, Region};
use crate::request::LogCommand;
use crate::router::message::{Payload, RaftMessage, StalePeerMessage};
use crate::rules::fail_point;

/// Election timeouts without a message after which a peer checks its membership.
const SILENT_ELECTIONS: usize = 8;

/// The same for a hibernating peer, where silence is normal.
const SILENT_ELECTIONS_HIBERNATING: usize = 512;

/// Ticks between two queries of the same kind.
const QUERY_INTERVAL_TICKS: usize = 5;

impl Merging {
    /// Whether other stores are queried on this tick.
    pub(crate) fn is_query_tick(&self) -> bool {
        self.ticks.is_multiple_of(QUERY_INTERVAL_TICKS)
    }
}

/// Sends a message to a peer of a region that the sending store need not host.
fn send_stale_peer_message<E: Engine>(
    ctx: &mut PollContext<E>,
    region_id: RegionId,
    to: PeerMeta,
    from: PeerMeta,
    region: &Arc<Region>,
    payload: Payload,
) {
    ctx.effects.messages.push(RaftMessage {
        cluster: ctx.cluster,
        region_id,
        region: Some(Arc::clone(region)),
        from,
        to,
        epoch: region.epoch,
        payload,
        from_lease: false,
        trace: None,
        received_at: None,
        kept: None,
    });
}

/// Handling of [`StalePeerMessage`] messages.
impl<E: Engine> Peer<E> {
    pub(crate) fn on_stale_peer_message(
        &mut self,
        ctx: &mut PollContext<E>,
        message: &RaftMessage,
        report: &StalePeerMessage,
    ) {
        if let Some(theirs) = &message.region
            && theirs.id == self.region().id
            && theirs.epoch.conf_ver > self.region().epoch.conf_ver
        {
            // Learn of newer members, since all known ones may have been removed.
            self.senders.extend(theirs.peers.iter().map(|peer| (peer.id, *peer)));
        }
        match report {
            StalePeerMessage::AmIAMember => self.respond_to_stale_peer(ctx, message),
            StalePeerMessage::Removed { index, term } if message.to.id == self.meta.id => {
                let committed = ApplyState { applied_index: *index, applied_term: *term };
                self.on_removed(ctx, message.epoch, committed);
            }
            StalePeerMessage::Removed { .. } => {}
            StalePeerMessage::Taken { .. } if message.to.id == self.meta.id => {
                self.on_merged_elsewhere(ctx, message, report);
            }
            StalePeerMessage::Taken { .. } => {}
            StalePeerMessage::IsBehind { source } => {
                let taken = self.merging.taken.clone();
                if let Some(merged) =
                    taken.iter().find(|merged| merged.source.region_id() == *source)
                {
                    self.probe_source_peer(
                        ctx,
                        merged,
                        message.from,
                        &taken,
                        merged.entries.iter().cloned().map(Entry::from).collect(),
                    );
                }
            }
            StalePeerMessage::Gone { source } => {
                self.merging.gone.insert((*source, message.from.store()));
            }
            StalePeerMessage::WillYouTake { .. } => {
                if let Ok(Some(state)) = load_region_state(&ctx.engine, self.region_id()) {
                    respond_to_merge_query(ctx, message, report, &state);
                }
            }
            StalePeerMessage::Never { commit } => {
                let matches_commit =
                    |prepared: &crate::peer_storage::MergeState| prepared.commit == *commit;
                if self.merging.prepared.as_ref().is_some_and(matches_commit) {
                    ctx.effects.decide(message.region_id, "merge that another store refuses");
                    self.propose_rollback(ctx, *commit);
                }
            }
            StalePeerMessage::Inherited => self.on_inherited(ctx, message.from.store()),
            StalePeerMessage::Committed { index: 0, .. } => {
                if let Some(theirs) = &message.region {
                    self.commit_change_that_led_to(ctx, theirs);
                }
            }
            StalePeerMessage::Committed { index, term } => {
                let log = &mut self.raft_group.raft.raft_log;
                // One leader wrote all entries of a term, so this peer's entries of that term up to
                // `index` are committed too.
                let known = (log.committed + 1..=log.last_index().min(*index)).rev();
                let last = known.into_iter().find(|last| log.match_term(*last, *term));
                if let Some(last) = last {
                    ctx.effects.decide(message.region_id, "commit that a removed replica knows");
                    log.commit_to(last);
                    self.wake(ctx, WokenBy::Replica);
                }
            }
        }
    }

    /// Handles the news that this region was merged. The local target peer absorbs it through its
    /// log or a snapshot. If the target has no peer on this store, this peer destroys itself.
    fn on_merged_elsewhere(
        &mut self,
        ctx: &mut PollContext<E>,
        message: &RaftMessage,
        report: &StalePeerMessage,
    ) {
        let (StalePeerMessage::Taken { into, commit, entries }, Some(sender_region)) =
            (report, &message.region)
        else {
            return;
        };
        if self.storage().applied_index() < *commit {
            let has_committed_all = self.raft_group.raft.raft_log.committed >= *commit;
            if entries.is_empty() && !has_committed_all {
                let source = self.region_id();
                let payload = Payload::StalePeer(Box::new(StalePeerMessage::IsBehind { source }));
                let (sender_id, to) = (sender_region.region_id(), message.from);
                return send_stale_peer_message(
                    ctx,
                    sender_id,
                    to,
                    self.meta,
                    self.region(),
                    payload,
                );
            }
            ctx.effects.decide(self.region_id(), "source that was left behind");
            self.wake(ctx, WokenBy::Replica);
            return self.append_committed(*commit, entries.clone());
        }
        let target_state = load_region_state(&ctx.engine, into.region_id());
        let Ok(target_state) = target_state else { return };
        let is_here = target_state.is_some_and(|state| !state.is_tombstone);
        if into.peer_on(ctx.store_id).is_none() && !is_here {
            ctx.effects.decide(self.region_id(), "source whose target is elsewhere");
            self.destroy(ctx, TombstoneReason::Merged, 0);
        }
    }

    /// Runs on every tick. A peer that has received nothing or made no progress for a long time
    /// checks whether it is still a member (rule F4). A voter would find out by campaigning, but a
    /// learner or a hibernating peer does not campaign.
    pub(crate) fn check_stale_peer(&mut self, ctx: &mut PollContext<E>) {
        self.silent_ticks += 1;
        self.wake_leader_if_unknown(ctx);
        let elections = match self.hibernation.is_asleep() {
            true => SILENT_ELECTIONS_HIBERNATING,
            false => SILENT_ELECTIONS,
        };
        // Several stale peers can exchange messages and even elect a leader.
        let has_leader = self.raft_group.raft.leader_id != raft::INVALID_ID;
        let makes_progress = has_leader && self.merging.prepared.is_none();
        self.merging.stalled_ticks =
            if makes_progress { 0 } else { self.merging.stalled_ticks + 1 };
        let silent_ticks = if self.is_leader() { 0 } else { self.silent_ticks };
        let ticks = silent_ticks.max(self.merging.stalled_ticks);
        if !self.is_time_to_query(ticks, elections * ctx.config.election_ticks) {
            return;
        }
        let known = self.region().peers.iter().chain(self.senders.values()).copied();
        let others: Vec<PeerMeta> = known.filter(|peer| peer.id != self.meta.id).collect();
        for to in others {
            let query = Payload::StalePeer(Box::new(StalePeerMessage::AmIAMember));
            send_stale_peer_message(ctx, self.region_id(), to, self.meta, self.region(), query);
        }
        self.check_merged_with_pd(ctx);
    }

    /// Whether to ask the other peers for this one's membership. A learner or a hibernating peer that missed its
    /// removal does not campaign, so it would keep its range forever (rule F4).
    fn is_time_to_query(&self, idle_ticks: usize, interval_ticks: usize) -> bool {
        fail_point!(self.rules, F4 => return false);
        idle_ticks > 0 && idle_ticks.is_multiple_of(interval_ticks)
    }

    /// Asks the target's peers on other stores whether the merge can still be committed. This store
    /// may not know that the target has changed.
    pub(crate) fn query_remote_targets(&mut self, ctx: &mut PollContext<E>) {
        let Some(prepared) = &self.merging.prepared else { return };
        if !self.is_leader() || !self.merging.is_query_tick() {
            return;
        }
        let (target, commit) = (&prepared.target, prepared.commit);
        let query = StalePeerMessage::WillYouTake { expected: target.epoch, commit };
        let own = ctx.store_id;
        for to in target.peers.iter().filter(|peer| peer.store() != own) {
            let payload = Payload::StalePeer(Box::new(query.clone()));
            send_stale_peer_message(
                ctx,
                target.region_id(),
                *to,
                self.meta,
                self.region(),
                payload,
            );
        }
    }
}

/// Cleanup of the regions merged into this one.
impl<E: Engine> Peer<E> {
    /// Runs on every tick. Probes all former peers of the merged regions (rule F1) and drops a
    /// region's record when none is left. A leaderless peer probes too, because a stale peer may
    /// block the creation of a voter that it needs.
    pub(crate) fn probe_merged_regions(&mut self, ctx: &mut PollContext<E>) {
        self.merging.ticks = self.merging.ticks.wrapping_add(1);
        let has_leader = self.raft_group.raft.leader_id != raft::INVALID_ID;
        let should_probe = self.is_leader() || !has_leader;
        if !self.merging.is_query_tick() || self.merging.taken.is_empty() || !should_probe {
            return;
        }
        let taken = std::mem::take(&mut self.merging.taken);
        for merged in &taken {
            for to in &merged.source.peers {
                fail_point!(self, F1, assume_gone, merged.source.region_id(), to);
                if !self.merging.gone.contains(&(merged.source.region_id(), to.store())) {
                    self.probe_source_peer(ctx, merged, *to, &taken, Vec::new());
                }
            }
        }
        self.merging.taken = taken;
        self.propose_forget_merged(ctx);
    }

    fn probe_source_peer(
        &mut self,
        ctx: &mut PollContext<E>,
        merged: &MergedRegion,
        to: PeerMeta,
        taken: &[MergedRegion],
        entries: Vec<Entry>,
    ) {
        let source = merged.source.region_id();
        if to.store() == ctx.store_id {
            if is_durably_destroyed(ctx, source) {
                self.merging.gone.insert((source, to.store()));
            }
            return;
        }
        // The region that absorbed the source may itself have been merged since.
        let into = match merged.into == self.region().id {
            true => Some(self.region().as_ref()),
            false => taken.iter().map(|other| &other.source).find(|other| other.id == merged.into),
        };
        let Some(into) = into else { return };
        let report = StalePeerMessage::Taken {
            into: Arc::new(into.clone()),
            commit: merged.commit,
            entries,
        };
        send_stale_peer_message(
            ctx,
            source,
            to,
            self.meta,
            self.region(),
            Payload::StalePeer(Box::new(report)),
        );
    }

    fn propose_forget_merged(&mut self, ctx: &mut PollContext<E>) {
        if !self.is_leader()
            || self.is_prepared_to_merge()
            || self.has_pending(ProposalKind::Forget)
        {
            return;
        }
        let taken = &self.merging.taken;
        let is_gone = |merged: &&MergedRegion| {
            let source = merged.source.region_id();
            let mut stores = merged.source.peers.iter().map(|peer| peer.store());
            stores.all(|store| self.merging.gone.contains(&(source, store)))
                && taken.iter().all(|other| other.into != merged.source.id)
        };
        let forget: Vec<u64> =
            taken.iter().filter(is_gone).map(|merged| merged.source.id).collect();
        if !forget.is_empty() {
            self.wake(ctx, WokenBy::Request);
            let log = LogCommand { epoch: self.region().epoch, forget, ..LogCommand::default() };
            self.propose_internal(ctx, &log, ProposalKind::Forget);
        }
    }

    /// Replaces the list of merged regions that may still have peers.
    pub(crate) fn set_merged_regions(&mut self, taken: Vec<MergedRegion>) {
        let sources: Vec<RegionId> = taken.iter().map(|merged| merged.source.region_id()).collect();
        self.merging.gone.retain(|(source, _)| sources.contains(source));
        self.merging.taken = taken;
    }
}

/// Responds from the tombstone to a message for a destroyed peer.
pub(crate) fn respond_from_tombstone<E: Engine>(
    ctx: &mut PollContext<E>,
    message: &RaftMessage,
    state: &RegionState,
) {
    let Some(theirs) = &message.region else { return };
    match &message.payload {
        Payload::StalePeer(report) => match report.as_ref() {
            StalePeerMessage::Taken { .. } => {
                if is_durably_destroyed(ctx, message.region_id) {
                    let payload = Payload::StalePeer(Box::new(StalePeerMessage::Gone {
                        source: message.region_id,
                    }));
                    let ours = Arc::new(state.region.clone());
                    send_stale_peer_message(
                        ctx,
                        theirs.region_id(),
                        message.from,
                        message.to,
                        &ours,
                        payload,
                    );
                }
            }
            report @ StalePeerMessage::WillYouTake { .. } => {
                respond_to_merge_query(ctx, message, report, state)
            }
            StalePeerMessage::AmIAMember => respond_to_stale_peer(ctx, message, state),
            StalePeerMessage::Gone { .. }
            | StalePeerMessage::IsBehind { .. }
            | StalePeerMessage::Never { .. }
            | StalePeerMessage::Inherited
            | StalePeerMessage::Removed { .. }
            | StalePeerMessage::Committed { .. } => {}
        },
        Payload::Raft(_) => respond_to_stale_peer(ctx, message, state),
        _ => {}
    }
}

/// Responds to a former fellow member that does not know this store has left. The sender may have
/// been removed too, or may be waiting for this peer's vote because it does not know that the
/// change is committed (rule F3).
fn respond_to_stale_peer<E: Engine>(
    ctx: &mut PollContext<E>,
    message: &RaftMessage,
    state: &RegionState,
) {
    let region = &state.region;
    let is_member = region.peers.is_empty() || region.peer(message.from.peer_id()).is_some();
    let payload = match &state.committed {
        last if !is_member && message.epoch.conf_ver < region.epoch.conf_ver => {
            let ApplyState { applied_index: index, applied_term: term } = last.unwrap_or_default();
            Payload::StalePeer(Box::new(StalePeerMessage::Removed { index, term }))
        }
        Some(_) if !reports_commit_index(ctx) => return,
        Some(last) => {
            let (index, term) = (last.applied_index, last.applied_term);
            Payload::StalePeer(Box::new(StalePeerMessage::Committed { index, term }))
        }
        None if state.end() == TombstoneReason::Unspecified
            && message.epoch.conf_ver < region.epoch.conf_ver =>
        {
            // The tombstone has no index, so the receiver infers it from the attached region.
            Payload::StalePeer(Box::new(StalePeerMessage::Committed { index: 0, term: 0 }))
        }
        None if is_superseded_tombstone(&ctx.meta, state, message.epoch) => {
            Payload::StalePeer(Box::new(StalePeerMessage::Inherited))
        }
        None => return,
    };
    let ours = Arc::new(region.clone());
    send_stale_peer_message(ctx, message.region_id, message.from, message.to, &ours, payload);
}

/// Whether to report the commit index to a stale member. Unless it learns that a membership change is committed, it
/// waits forever for a removed peer's vote (rule F3).
pub(super) fn reports_commit_index<E: Engine>(ctx: &PollContext<E>) -> bool {
    fail_point!(ctx.rules, F3 => return false);
    true
}

/// Whether the region's peer on this store is durably destroyed.
fn is_durably_destroyed<E: Engine>(ctx: &PollContext<E>, region: RegionId) -> bool {
    let Ok(Some(state)) = load_region_state(&ctx.engine, region) else { return false };
    let mut batch = WriteBatch::new();
    put_region_state(&state, &mut batch);
    // The apply worker does not fsync. This synced write makes its earlier ones durable.
    state.is_tombstone && ctx.engine.write(&batch, Durability::Synced).is_ok()
}

/// Responds to a merge source that asks whether this region can still absorb it.
fn respond_to_merge_query<E: Engine>(
    ctx: &mut PollContext<E>,
    message: &RaftMessage,
    query: &StalePeerMessage,
    state: &RegionState,
) {
    let (StalePeerMessage::WillYouTake { expected, commit }, Some(source)) =
        (query, &message.region)
    else {
        return;
    };
    let source = source.region_id();
    if state.merge_status(source, *commit, *expected) == MergeStatus::Rejected {
        let payload = Payload::StalePeer(Box::new(StalePeerMessage::Never { commit: *commit }));
        let ours = Arc::new(state.region.clone());
        send_stale_peer_message(ctx, source, message.from, message.to, &ours, payload);
    }
}

/// Whether a message for a tombstoned region is for a new peer on this store: the sender knows a
/// member here, in an epoch in which the old peer was no longer one. A destroyed peer must not be
/// recreated without its log.
pub(crate) fn is_for_successor(state: &RegionState, message: &RaftMessage) -> bool {
    // Peer IDs are never reused, so a sender that uses the old ID does not know of the removal,
    // even if a 0.1.0 tombstone does not record it. A peer that applied its own removal is not in
    // its region's peer list.
    let applied_removal = state.end() == TombstoneReason::Removed && state.removed_in == 0;
    if !applied_removal && state.region.peer(message.to.peer_id()).is_some() {
        return false;
    }
    let (known_in, sent_in) = (state.region.epoch.conf_ver, message.epoch.conf_ver);
    match state.end() {
        TombstoneReason::Merged => false,
        // The change that removed the peer may also have added its successor.
        TombstoneReason::Removed if applied_removal => sent_in >= known_in,
        // A member reported the removal; a successor may have existed by then.
        TombstoneReason::Removed => sent_in > known_in && sent_in >= state.removed_in,
        TombstoneReason::Unspecified => sent_in > known_in,
    }
}
