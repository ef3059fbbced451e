//! Region merge, on the source and on the target. The two-phase protocol follows TiKV's.
//!
//! ```text
//! source leader   proposes PrepareMerge; no reads or writes once it is committed (M3)
//! source peers    on every tick, ask the target peer on their store to commit the merge
//! target peers    forward that request to their leader if it is overdue
//! target leader   proposes CommitMerge with the tail of the source's log
//! target peers    hold that entry back until the local source peer has caught up
//! target peers    apply it: the range is extended and the source peer destroyed
//! ```
//!
//! If the target's epoch changes first, its `CommitMerge` is a no-op everywhere and the source
//! leader rolls the merge back. A rollback needs a persisted state of the target as evidence, here
//! or on another store; the absence of one proves nothing (rule M6). Source peers that miss the
//! merge are probed until they are destroyed, see `stale_peer`.

use std::collections::BTreeSet;
use std::sync::Arc;

use prost::Message as _;
use raft::eraftpb::Entry;
use raft::{GetEntriesContext, StateRole};

use crate::apply::{ApplyTask, ApplyWork, check_neighbours, is_prepare_merge};
use crate::engine::Engine;
use crate::error::Error;
use crate::ids::{RegionId, StoreId};
use crate::peer::context::PollContext;
use crate::peer::{Peer, ProposalKind};
use crate::peer_storage::{
    MergeState, MergeStatus, MergedRegion, TombstoneReason, load_region_state,
};
use crate::region::{Region, RegionEpoch};
use crate::request::admin::{AdminCommand, CommitMerge, RollbackMerge};
use crate::request::{COMMIT_MERGE_CONTEXT, LogCommand};
use crate::router::message::{CasualMessage, CatchUp, MergeRequest};
use crate::rules::fail_point;
use crate::trace::spans::enter_function;

/// The merge state of a peer.
#[derive(Debug, Default)]
pub struct Merging {
    /// Set while this region is a merge source with an applied `PrepareMerge`.
    pub prepared: Option<MergeState>,
    /// Index of the last `PrepareMerge` known to be committed (rule M1).
    pub(crate) last_committed_index: u64,
    /// Index of the last `PrepareMerge` that this leader had in its log, unapplied, when it was
    /// elected; 0 if there was none or it is not the leader (rule M9).
    inherited_index: u64,
    /// Ticks since this peer applied the `PrepareMerge`.
    waited_ticks: usize,
    /// The target that waits for this source, and the index that the source must apply.
    catching_up_for: Option<(RegionId, u64)>,
    /// Committed entries held back from apply, starting with a `CommitMerge`.
    pub(super) held: Vec<Entry>,
    /// The source of the first held entry has caught up.
    source_is_ready: bool,
    /// Regions merged into this one that may still have a peer on some store.
    pub taken: Vec<MergedRegion>,
    /// The (source region, store) pairs reported as destroyed.
    pub(crate) gone: BTreeSet<(RegionId, StoreId)>,
    /// Stores that reported this region's whole range as covered by newer regions.
    pub(crate) inherited_on: BTreeSet<StoreId>,
    /// Ticks since this peer last had a leader and no pending merge.
    pub(crate) stalled_ticks: usize,
    /// The local target was notified that this source has caught up.
    pub(super) has_caught_up: bool,
    /// While frozen: the target whose snapshot replaces this peer, and its request number.
    pub(super) frozen_for: Option<(RegionId, u64)>,
    pub(crate) ticks: usize,
}

impl Merging {
    /// Restores the persisted part of the merge state.
    pub(crate) fn new(prepared: Option<MergeState>, taken: Vec<MergedRegion>) -> Self {
        Merging { prepared, taken, ..Merging::default() }
    }
}

/// The source side of a merge.
impl<E: Engine> Peer<E> {
    /// Whether this region is being merged away. That blocks reads, because the target may already
    /// take writes for this range (rule M3).
    pub fn is_merging(&self) -> bool {
        let _span = enter_function!("is_merging", "Peer", "Peer::is_merging");
        fail_point!(self.rules, M3 => return false);
        let has_inherited = self.merging.inherited_index > self.storage().applied_index();
        self.is_prepared_to_merge() || has_inherited
    }

    /// Runs on a role change. A new leader treats an unapplied `PrepareMerge` in its log as
    /// committed: an earlier leader may have committed it, and the target may already serve the
    /// range. A read index does not wait for apply, so rule T4 would not stop it (rule M9).
    pub(crate) fn note_inherited_merge(&mut self) {
        self.merging.inherited_index = 0;
        fail_point!(self.rules, M9 => return);

        let log = &self.raft_group.raft.raft_log;
        let (from, last) = (self.storage().applied_index() + 1, log.last_index());
        if !self.is_leader() || from > last {
            return;
        }

        self.merging.inherited_index =
            match log.slice(from, last + 1, None, GetEntriesContext::empty(false)) {
                Ok(entries) => entries
                    .iter()
                    .rfind(|entry| is_prepare_merge(entry))
                    .map_or(0, |entry| entry.index),
                // Any of the entries could be one.
                Err(_) => last,
            };
    }

    /// Like `is_merging`, but independent of rule switches. For everything but reads.
    pub fn is_prepared_to_merge(&self) -> bool {
        self.merging.prepared.is_some()
            || self.merging.last_committed_index > self.storage().applied_index()
    }

    /// Handles a committed `PrepareMerge`.
    pub(crate) fn on_prepare_merge_committed(&mut self, ctx: &PollContext<E>, index: u64) {
        self.merging.last_committed_index = index;
        self.suspect_lease_of_merge_source(ctx);
    }

    /// Once a `PrepareMerge` is committed, the target may serve this range on another store, whatever this
    /// lease says (rule M3).
    fn suspect_lease_of_merge_source(&mut self, ctx: &PollContext<E>) {
        fail_point!(self.rules, M3 => return);
        self.suspect_lease(ctx);
    }

    /// Handles an applied `PrepareMerge`.
    pub(crate) fn on_prepare_merge_applied(
        &mut self,
        ctx: &mut PollContext<E>,
        region: Arc<Region>,
        merging: MergeState,
    ) {
        self.merging.prepared = Some(merging);
        self.merging.waited_ticks = 0;
        self.set_region(ctx, region);
        if self.is_leader() {
            // A leader elected with this entry in its log has not observed its commit.
            self.suspect_lease_of_merge_source(ctx);
            self.send_region_heartbeat(ctx);
        }
        self.request_commit_merge(ctx);
    }

    /// Handles an applied `RollbackMerge`. A later entry renews the suspect lease (rule L5).
    pub(crate) fn on_rollback_merge_applied(
        &mut self,
        ctx: &mut PollContext<E>,
        region: Arc<Region>,
    ) {
        self.merging.prepared = None;
        self.merging.has_caught_up = false;
        self.set_region(ctx, region);
        if self.is_leader() {
            self.send_region_heartbeat(ctx);
        }
    }

    /// Drives a pending merge. Runs on every tick.
    pub(crate) fn check_merge(&mut self, ctx: &mut PollContext<E>) {
        self.release_held_entries(ctx);
        self.probe_merged_regions(ctx);
        self.merging.waited_ticks = self.merging.waited_ticks.saturating_add(1);
        let Some(prepared) = &self.merging.prepared else { return };
        let (target, expected) = (prepared.target.region_id(), prepared.target.epoch);
        let commit = prepared.commit;
        // Load the target first. Its new range and this region's tombstone are written atomically,
        // so if the target changed by absorbing this region, the tombstone is visible too.
        let target_state = load_region_state(&ctx.engine, target);
        let own = load_region_state(&ctx.engine, self.region_id());
        let (Ok(target_state), Ok(Some(own))) = (target_state, own) else { return };
        if own.is_tombstone {
            return self.end_merged(ctx, target);
        }
        let is_here = target_state.as_ref().is_some_and(|state| !state.is_tombstone);
        let guess = fail_point!(self, M6, reject_without_target, is_here).flatten();
        let answer = guess.unwrap_or_else(|| match target_state {
            Some(state) => state.merge_status(self.region_id(), commit, expected),
            // A store without the target cannot know that the merge has failed (rule M6).
            None => MergeStatus::Pending,
        });
        match answer {
            MergeStatus::Rejected => {
                ctx.effects.decide(self.region_id(), "merge that is taken back");
                self.propose_rollback(ctx, commit);
            }
            // The target caught up by a snapshot without this range, which has since gone to
            // another region.
            MergeStatus::Committed => {
                ctx.effects.decide(self.region_id(), "source whose target was ahead");
                self.destroy(ctx, TombstoneReason::Merged, 0);
            }
            MergeStatus::Pending => {
                self.request_commit_merge(ctx);
                if !is_here {
                    ctx.effects.decide(self.region_id(), "source without its target");
                    self.query_remote_targets(ctx);
                }
            }
        }
    }

    pub(crate) fn propose_rollback(&mut self, ctx: &PollContext<E>, commit: u64) {
        let is_pending =
            self.proposals.iter().any(|proposal| proposal.kind == ProposalKind::RollbackMerge);
        if self.is_leader() && !is_pending && !self.is_known_to_be_merged(ctx) {
            let admin = AdminCommand::RollbackMerge(RollbackMerge { commit });
            let (epoch, admin) = (self.region().epoch, Some(admin));
            let log = LogCommand { epoch, admin, ..LogCommand::default() };
            self.propose_internal(ctx, &log, ProposalKind::RollbackMerge);
        }
    }

    /// Whether PD knows a newer region with this range. A target that absorbed this region under version 0.1.0
    /// has no record of it, and a rollback would give the range two owners (rule M6).
    fn is_known_to_be_merged(&self, ctx: &PollContext<E>) -> bool {
        fail_point!(self.rules, M6 => return false);
        let own = self.region();
        let is_successor = |other: &Arc<Region>| {
            other.id != own.id && other.overlaps(own) && other.epoch.version > own.epoch.version
        };
        ctx.pd.regions().iter().any(is_successor)
    }

    fn request_commit_merge(&self, ctx: &mut PollContext<E>) {
        let Some(prepared) = &self.merging.prepared else { return };
        let raft_log = &self.raft_group.raft.raft_log;
        let (low, high) = (prepared.min_index, prepared.commit + 1);
        let Ok(entries) = raft_log.slice(low, high, None, GetEntriesContext::empty(false)) else {
            return;
        };
        let source = self.region().as_ref().clone();
        let merge = CommitMerge { source, commit: prepared.commit, entries };
        let taken = self.merging.taken.clone();
        let is_overdue = self.merging.waited_ticks > ctx.config.election_ticks;
        let merge_request = MergeRequest { epoch: prepared.target.epoch, merge, taken, is_overdue };
        let message = CasualMessage::RequestMerge(Box::new(merge_request));
        ctx.effects.local.push((prepared.target.region_id(), message));
    }

    /// Catches up to the `PrepareMerge`, which the local target is waiting for. The request carries
    /// the entries that this peer may lack.
    pub(crate) fn catch_up(&mut self, ctx: &mut PollContext<E>, catch_up: CatchUp) {
        let CatchUp { target, commit, entries } = catch_up;
        self.merging.catching_up_for = Some((target, commit));
        self.append_committed(commit, entries);
        self.report_caught_up(ctx);
    }

    /// Appends committed entries up to `commit`, overriding this peer's role and conflicting
    /// entries.
    pub(crate) fn append_committed(&mut self, commit: u64, entries: Vec<Entry>) {
        let committed = self.raft_group.raft.raft_log.committed;
        if committed < commit {
            let missing: Vec<Entry> =
                entries.into_iter().filter(|entry| entry.index > committed).collect();
            let raft = &mut self.raft_group.raft;
            let term = missing.last().map_or(raft.term, |entry| entry.term.max(raft.term));
            if raft.state != StateRole::Follower || term > raft.term {
                raft.become_follower(term, raft::INVALID_ID);
            }
            // The peer has all earlier entries, though it may not know that they are committed.
            let before = missing.first().map_or(committed, |entry| entry.index - 1);
            if let Ok(term_before) = raft.raft_log.term(before) {
                raft.raft_log.maybe_append(before, term_before, commit, &missing);
            }
        }
    }

    /// Notifies the target once this source has caught up.
    pub(crate) fn report_caught_up(&mut self, ctx: &mut PollContext<E>) {
        let Some((target, commit)) = self.merging.catching_up_for else { return };
        let is_for_other = self.merging.frozen_for.is_some_and(|(by, _)| by != target);
        if self.storage().applied_index() >= commit && self.has_complete_data() && !is_for_other {
            self.merging.catching_up_for = None;
            self.merging.has_caught_up = self.merging.prepared.is_some();
            let source = self.region_id();
            ctx.effects.local.push((target, CasualMessage::CaughtUp { source, commit }));
        }
    }

    /// Destroys this source peer after the merge and fails its pending requests.
    pub(crate) fn end_merged(&mut self, ctx: &mut PollContext<E>, target: RegionId) {
        let region = self.region_id();
        self.is_gone = true;
        self.unfreeze_sources(ctx);
        // Stop readers, then fail pending requests, then delete the log (rules S4, S6).
        self.leader_lease.expire();
        ctx.meta.remove(region);
        let reason = "the region was merged into another one";
        self.fail_all(
            || Error::RegionMerging { region, target },
            || Error::StaleCommand { region, reason },
        );
        let (from, to) =
            (crate::engine::keys::raft_state(region), crate::engine::keys::raft_end(region));
        ctx.effects.writes.delete_range(crate::engine::Family::Raft, from, to);
        ctx.effects.destroyed.push(region);
        ctx.await_writes();
    }
}

/// The target side of a merge.
impl<E: Engine> Peer<E> {
    /// Handles a local source peer's request to commit the merge.
    pub(crate) fn on_merge_request(&mut self, ctx: &PollContext<E>, merge_request: MergeRequest) {
        if !self.is_leader() {
            return self.forward_merge_request(merge_request);
        }
        let MergeRequest { epoch, merge, taken, .. } = merge_request;
        let is_pending =
            self.proposals.iter().any(|proposal| proposal.kind == ProposalKind::CommitMerge);
        let is_possible = epoch == self.region().epoch
            && check_neighbours(&merge.source, self.region()).is_ok()
            && !self.is_prepared_to_merge();
        if is_possible && !is_pending {
            let log = commit_merge(epoch, merge, taken);
            self.propose_internal(ctx, &log, ProposalKind::CommitMerge);
        }
    }

    /// Forwards an overdue merge request to the leader. The source peer on the leader's store may
    /// have been restored from a snapshot and lack the log entries that other peers need.
    fn forward_merge_request(&mut self, merge_request: MergeRequest) {
        let MergeRequest { epoch, merge, taken, is_overdue } = merge_request;
        let is_possible = epoch == self.region().epoch && !self.is_prepared_to_merge();
        if is_possible && is_overdue && self.merging.is_query_tick() {
            let data = commit_merge(epoch, merge, taken).encode_to_vec();
            // Dropped if no leader is known.
            let _ = self.raft_group.propose(COMMIT_MERGE_CONTEXT.to_vec(), data);
        }
    }

    /// Handles a merge request forwarded by a follower.
    pub(crate) fn on_forwarded_merge_request(&mut self, ctx: &PollContext<E>, entry: &Entry) {
        let command = LogCommand::decode(entry.get_data());
        if self.is_leader()
            && let Ok(LogCommand { epoch, admin, taken, .. }) = command
            && let Some(AdminCommand::CommitMerge(merge)) = admin
        {
            self.on_merge_request(ctx, MergeRequest { epoch, merge, taken, is_overdue: false });
        }
    }

    /// Releases the first held entry after its source has caught up.
    pub(crate) fn on_source_caught_up(
        &mut self,
        ctx: &mut PollContext<E>,
        source: RegionId,
        commit: u64,
    ) {
        let waits_for = self.merging.held.first().and_then(decode_commit_merge);
        let is_awaited = waits_for
            .is_some_and(|(_, merge)| merge.source.region_id() == source && merge.commit == commit);
        if is_awaited {
            self.merging.source_is_ready = true;
            self.release_held_entries(ctx);
        }
    }

    /// Passes committed entries to the apply worker, up to the next `CommitMerge`, which must wait
    /// for the local source peer.
    pub(crate) fn give_to_apply(&mut self, ctx: &mut PollContext<E>, mut entries: Vec<Entry>) {
        if !entries.is_empty() {
            self.set_needs_snapshot(ctx, false);
        }
        if !self.merging.held.is_empty() {
            return self.merging.held.append(&mut entries);
        }
        if let Some(position) =
            entries.iter().position(|entry| entry.get_context() == COMMIT_MERGE_CONTEXT)
        {
            self.merging.held = entries.split_off(position);
        }
        self.push_apply_task(ctx, entries);
        self.release_held_entries(ctx);
    }

    fn release_held_entries(&mut self, ctx: &mut PollContext<E>) {
        loop {
            let Some(first) = self.merging.held.first() else { return };
            if !self.merging.source_is_ready && !self.ask_source_to_catch_up(ctx, first) {
                return;
            }
            self.merging.source_is_ready = false;
            let mut entries = std::mem::take(&mut self.merging.held);
            let next = entries
                .iter()
                .skip(1)
                .position(|entry| entry.get_context() == COMMIT_MERGE_CONTEXT);
            if let Some(position) = next {
                self.merging.held = entries.split_off(position + 1);
            }
            self.push_apply_task(ctx, entries);
        }
    }

    /// Asks the local source peer to catch up. Returns true if the entry is a no-op and need not
    /// wait.
    fn ask_source_to_catch_up(&self, ctx: &mut PollContext<E>, entry: &Entry) -> bool {
        let Some((epoch, merge)) = decode_commit_merge(entry) else { return true };
        let source = merge.source.region_id();
        // After a read error, retry on the next tick.
        let Ok(state) = load_region_state(&ctx.engine, source) else { return false };
        if state.is_none_or(|state| state.is_tombstone) {
            return self.is_void_without_source(entry, epoch);
        }
        let (target, commit) = (self.region_id(), merge.commit);
        let catch_up = CatchUp { target, commit, entries: merge.entries };
        ctx.effects.local.push((source, CasualMessage::CatchUp(Box::new(catch_up))));
        false
    }

    /// Whether its epoch makes a `CommitMerge` a no-op, when the source was merged elsewhere or removed. It normally
    /// does, because a source is destroyed only together with its target (rule M7). The exception is an orphan of
    /// version 0.1.0, replaced by another region's snapshot whose keys this entry must not absorb.
    fn is_void_without_source(&self, entry: &Entry, epoch: RegionEpoch) -> bool {
        fail_point!(self.rules, M7 => return true);
        let is_epoch_known = self.storage().applied_index() + 1 == entry.index;
        let own = self.region().epoch;
        let is_past = own.version > epoch.version || own.conf_ver > epoch.conf_ver;
        is_past || is_epoch_known && own != epoch
    }

    fn push_apply_task(&mut self, ctx: &mut PollContext<E>, entries: Vec<Entry>) {
        let Some(last) = entries.last() else { return };
        self.resume_install(ctx);
        self.last_applying_index = last.index;
        let (region_id, peer_id) = (self.region_id(), self.meta.peer_id());
        let work = ApplyWork::Entries(entries);
        ctx.effects.apply.push(ApplyTask { region_id, peer_id, work, rules: ctx.rules });
    }

    /// Handles an applied `CommitMerge`: this region now covers the source's range.
    pub(crate) fn on_commit_merge_applied(
        &mut self,
        ctx: &mut PollContext<E>,
        region: Arc<Region>,
        source: RegionId,
        taken: Vec<MergedRegion>,
    ) {
        // Remove the source's delegate before readers can see the extended target (rule S4).
        ctx.meta.remove(source);
        self.set_region(ctx, region);
        self.set_merged_regions(taken);
        let into = self.region_id();
        ctx.effects.local.push((source, CasualMessage::Merged { into }));
        if self.is_leader() {
            self.send_region_heartbeat(ctx);
        }
    }
}

fn commit_merge(epoch: RegionEpoch, merge: CommitMerge, taken: Vec<MergedRegion>) -> LogCommand {
    let admin = Some(AdminCommand::CommitMerge(merge));
    LogCommand { epoch, admin, taken, ..LogCommand::default() }
}

/// Decodes an entry marked [`COMMIT_MERGE_CONTEXT`] into the required target epoch and the merge.
/// `None` if it is corrupt, which stops the apply worker.
fn decode_commit_merge(entry: &Entry) -> Option<(RegionEpoch, CommitMerge)> {
    let command = LogCommand::decode(entry.get_data()).ok()?;
    match command.admin {
        Some(AdminCommand::CommitMerge(merge)) => Some((command.epoch, merge)),
        _ => None,
    }
}
