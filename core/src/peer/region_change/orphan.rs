//! Cleanup of peers orphaned by a merge in version 0.1.0, which kept no record of merged regions
//! and so never probes them.
//!
//! An orphan still sends messages to its group. Each store that it reaches has a tombstone and
//! reports whether newer regions cover the group's whole range there. Once all other stores have
//! confirmed that, the group can commit nothing more and its data lives elsewhere. The orphan may
//! then be replaced by a snapshot, as if that snapshot's region had recorded the merge (rule M7).
//!
//! The log of another peer on this store may still contain a merge of the orphan, and then write
//! into the orphan's old range. So an orphan is either replaced by a snapshot or merged through a
//! log, never both, and apply stops before a merge whose source is destroyed (see `merge`). Such a
//! peer would stall, so no snapshot is admitted to the range while a peer that is still needed may
//! receive such a log.

use std::sync::Arc;

use raft::GetEntriesContext;

use crate::apply::peers_changed_in;
use crate::engine::Engine;
use crate::ids::StoreId;
use crate::local_reader::delegate::{OrphanEvidence, StoreMeta};
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::peer::hibernate::WokenBy;
use crate::peer_storage::{RegionState, TombstoneReason};
use crate::region::{PeerMeta, PeerRole, Region, RegionEpoch};
use crate::rules::fail_point;

/// Whether a 0.1.0 tombstone belongs to a merged region, as far as this store can tell: newer
/// regions here cover its whole range. `theirs` is the epoch of the peer that asks.
pub(crate) fn is_superseded_tombstone(
    meta: &StoreMeta,
    state: &RegionState,
    theirs: RegionEpoch,
) -> bool {
    let old = &state.region;
    if state.end() != TombstoneReason::Unspecified || old.epoch.version < theirs.version {
        return false;
    }
    old.is_superseded_by(meta.overlapping(old).iter().map(AsRef::as_ref))
}

/// Whether a snapshot of `region` may replace the orphaned peer `other`.
pub(crate) fn may_replace_orphan<E: Engine>(
    ctx: &PollContext<E>,
    region: &Region,
    other: &Region,
) -> bool {
    ctx.meta.orphan_evidence(other.region_id()).is_some()
        && region.epoch.version > other.epoch.version
        && !may_be_merged_locally(ctx, other, Some(region))
}

/// Whether the log of a peer on this store may still merge an orphan.
///
/// That holds for any peer whose region is behind PD's view. A snapshot of `successor` replaces
/// that region's log, unless the snapshot is itself behind. Other orphans and peers waiting for a
/// snapshot do not count, or they would wait for each other.
fn may_be_merged_locally<E: Engine>(
    ctx: &PollContext<E>,
    orphan: &Region,
    successor: Option<&Region>,
) -> bool {
    let known = ctx.pd.regions();
    let is_behind = |here: &Region| {
        let current = known.iter().find(|region| region.id == here.id);
        current.is_none_or(|region| region.epoch.version > here.epoch.version)
    };
    successor.is_some_and(is_behind)
        || ctx.meta.regions().iter().any(|here| {
            here.id != orphan.id
                && successor.is_none_or(|successor| successor.id != here.id)
                && ctx.meta.orphan_evidence(here.region_id()).is_none()
                && !ctx.meta.needs_snapshot(here.region_id())
                && is_behind(here)
        })
}

impl<E: Engine> Peer<E> {
    /// Handles another store's report that newer regions cover this group's whole range.
    pub(crate) fn on_inherited(&mut self, ctx: &mut PollContext<E>, on: StoreId) {
        if self.is_leader() {
            return;
        }
        self.merging.inherited_on.insert(on);
        // Include senders that are not known members.
        let known = self.region().peers.iter().chain(self.senders.values());
        let mut others = known.filter(|peer| peer.store() != ctx.store_id);
        if others.all(|peer| self.merging.inherited_on.contains(&peer.store())) {
            ctx.effects.decide(self.region_id(), "replica that a merge has left behind");
            ctx.meta.mark_orphaned(self.region_id(), OrphanEvidence::Group);
        }
    }

    /// Publishes whether this peer can catch up only through a snapshot.
    pub(crate) fn set_needs_snapshot(&mut self, ctx: &PollContext<E>, needed: bool) {
        if std::mem::replace(&mut self.snapshots.needs_snapshot, needed) != needed {
            ctx.meta.set_needs_snapshot(self.region_id(), needed);
        }
    }

    /// Commits the membership change that produced `theirs`.
    ///
    /// A peer removed under version 0.1.0 knows the resulting region, but not the index of the
    /// change. If this peer is the only remaining voter, the change needed its vote, so its log
    /// contains the change and everything before it. It lacks only the commit index.
    pub(crate) fn commit_change_that_led_to(&mut self, ctx: &mut PollContext<E>, theirs: &Region) {
        let own = self.region();
        let votes = |peer: &&PeerMeta| peer.role() != PeerRole::Learner;
        let mut voters = theirs.peers.iter().filter(votes);
        let is_last = voters.next().is_some_and(|peer| peer.id == self.meta.id)
            && voters.next().is_none()
            && theirs.id == own.id
            && theirs.epoch.conf_ver > own.epoch.conf_ver;
        let log = &mut self.raft_group.raft.raft_log;
        let (from, to) = (log.committed + 1, log.last_index() + 1);
        if !is_last || from >= to {
            return;
        }
        let Ok(entries) = log.slice(from, to, None, GetEntriesContext::empty(false)) else {
            return;
        };
        let conf_ver_before = Some(theirs.epoch.conf_ver - 1);
        if let Some(change) =
            entries.iter().find(|entry| peers_changed_in(entry) == conf_ver_before)
        {
            log.commit_to(change.index);
            ctx.effects.decide(self.region_id(), "commit that a replica of 0.1.0 knows");
            self.wake(ctx, WokenBy::Replica);
        }
    }

    /// Checks with PD after a long stall. If leaders of newer regions have reported this region's
    /// whole range, it was merged, and no later message can change that. If one of those regions
    /// will have a peer here, this peer yields to its snapshot; otherwise it destroys itself (rule
    /// F1).
    pub(crate) fn check_merged_with_pd(&mut self, ctx: &mut PollContext<E>) {
        let (own, regions) = (Arc::clone(self.region()), ctx.pd.regions());
        if self.is_gone || !self.is_initialized() || !self.is_left_behind(&regions) {
            return;
        }
        ctx.effects.decide(self.region_id(), "replica that a merge has left behind");
        ctx.meta.mark_orphaned(self.region_id(), OrphanEvidence::Driver);
        let successors = regions.iter().filter(|region| region.overlaps(&own));
        let expects_successor =
            successors.into_iter().any(|successor| successor.peer_on(ctx.store_id).is_some());
        let has_local_successor = ctx.meta.overlapping(&own).iter().any(|other| other.id != own.id);
        if !expects_successor
            && !has_local_successor
            && !self.is_applying_split()
            && !may_be_merged_locally(ctx, &own, None)
        {
            self.destroy(ctx, TombstoneReason::Merged, 0);
        }
    }

    /// Whether newer regions have this one's whole range. Such a peer would block their snapshots forever (rule
    /// F1).
    fn is_left_behind(&self, regions: &[Arc<Region>]) -> bool {
        fail_point!(self.rules, F1 => return false);
        let own = self.region();
        let exists = regions.iter().any(|region| region.id == own.id);
        !exists && own.is_superseded_by(regions.iter().map(AsRef::as_ref))
    }

    /// Clears the orphan mark after a message from the group, which may still commit entries.
    pub(crate) fn clear_orphan_mark(&mut self, ctx: &PollContext<E>) {
        if !self.merging.inherited_on.is_empty() {
            self.merging.inherited_on.clear();
            ctx.meta.unmark_orphaned(self.region_id());
        }
    }
}
