//! Region split: what a peer must stop doing once a split is committed, and what it does on apply.
//!
//! Other peers may already have applied the split and elected a leader for a new region. So the
//! leader stops renewing its lease and serving ReadIndex as soon as the split is committed, before
//! any message reveals that (rules M1, M2). Reads under the existing lease remain safe, because the
//! new region's other peers do not campaign until it has ended (rule M10).

use std::sync::Arc;

use raft::GetEntriesContext;

use crate::apply::is_split;
use crate::engine::Engine;
use crate::pd::PdTask;
use crate::peer::context::{PeerCreation, PollContext};
use crate::peer::{Peer, ProposalKind};
use crate::region::Region;
use crate::rules::fail_point;
use crate::trace::spans::enter_function;

impl<E: Engine> Peer<E> {
    /// Whether a committed split is not yet applied. On a store that has applied it, the new region may
    /// already take writes for a part of this range (rule M2).
    pub(crate) fn is_splitting(&self) -> bool {
        let _span = enter_function!("is_splitting", "Peer", "Peer::is_splitting");
        fail_point!(self.rules, M2 => return false);
        self.last_committed_split_index > self.storage().applied_index()
    }

    /// Whether the apply worker has a split of this peer. The peer must outlive it, to create the
    /// new peers and reserve their ranges.
    pub(crate) fn is_applying_split(&self) -> bool {
        let (from, to) = (self.storage().applied_index() + 1, self.last_applying_index + 1);
        let log = &self.raft_group.raft.raft_log;
        let entries = || log.slice(from, to, None, GetEntriesContext::empty(false));
        from < to && entries().is_ok_and(|entries| entries.iter().any(is_split))
    }

    /// Records the splits and merges committed after index `before`, before any message can reveal
    /// them (rule M1).
    ///
    /// Only this term's proposals are checked. An earlier leader's entries are committed by an
    /// entry of this term, and no data is served until that one is applied (rules T1, T4). For a
    /// read index, see [`Peer::note_inherited_merge`].
    pub(crate) fn note_committed_changes(&mut self, ctx: &PollContext<E>, before: u64) {
        fail_point!(self.rules, M1 => return);
        let commit = self.storage().commit_index();
        if !self.is_leader() || commit <= before {
            return;
        }
        let is_new = |index: u64| index > before && index <= commit;
        let committed: Vec<(ProposalKind, u64)> = self
            .proposals
            .iter()
            .filter(|proposal| proposal.kind != ProposalKind::Normal && is_new(proposal.index))
            .map(|proposal| (proposal.kind, proposal.index))
            .collect();
        for (kind, index) in committed {
            match kind {
                ProposalKind::Normal
                | ProposalKind::CommitMerge
                | ProposalKind::RollbackMerge
                | ProposalKind::CompactLog
                | ProposalKind::Forget => {}
                ProposalKind::Split => self.last_committed_split_index = index,
                ProposalKind::PrepareMerge => self.on_prepare_merge_committed(ctx, index),
            }
        }
    }

    /// Handles an applied split: shrinks this region and creates the new peers.
    pub(crate) fn on_split_applied(
        &mut self,
        ctx: &mut PollContext<E>,
        derived: Arc<Region>,
        created: Vec<Arc<Region>>,
    ) {
        // Reserve the new ranges first, so that no other region's data can enter them.
        let ranges: Vec<_> =
            created.iter().map(|region| ctx.meta.occupy(Arc::clone(region))).collect();
        self.set_region(ctx, derived);
        let campaigns = self.is_leader();
        if campaigns {
            ctx.effects.pd.push(PdTask::ReportSplit { created: created.clone() });
            self.send_region_heartbeat(ctx);
        }
        for (region, range) in created.into_iter().zip(ranges) {
            // On the leader's store, which held the lease, the new peer may campaign immediately.
            // Everywhere else it must wait until that lease has ended (rule M10).
            ctx.effects.creations.push(PeerCreation {
                region: region.region_id(),
                campaigns,
                range,
            });
        }
    }
}
