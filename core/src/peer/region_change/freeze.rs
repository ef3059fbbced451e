//! Freezes a merge source whose target catches up by snapshot, so that both are replaced in one
//! write.

use raft::StateRole;

use crate::engine::Engine;
use crate::error::Error;
use crate::ids::RegionId;
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::peer_storage::{MergeStatus, RegionState, load_region_state};
use crate::router::message::{CasualMessage, PeerMsg};

impl<E: Engine> Peer<E> {
    /// Freezes this source peer because the target's snapshot contains its data.
    ///
    /// The peer is destroyed in the same write that installs the snapshot, and stays intact until
    /// then, even across a crash (rule M7). A peer that has not applied its whole log is not frozen
    /// yet.
    pub(crate) fn freeze(&mut self, ctx: &mut PollContext<E>, by: RegionId, request: u64) {
        let is_prepared =
            self.merging.prepared.as_ref().is_some_and(|merge| merge.target.region_id() == by);
        let is_orphan = ctx.meta.orphan_evidence(self.region_id()).is_some();
        // A source that this orphan waits to merge may already have been replaced by a snapshot.
        let is_drained = self.raft_group.raft.raft_log.committed == self.last_applying_index
            || is_orphan && !self.merging.held.is_empty();
        let is_ready = (is_prepared || is_orphan)
            && !self.may_be_merged_into_other(ctx, by)
            && self.has_complete_data()
            && self.last_applying_index == self.storage().applied_index()
            && is_drained;
        if !is_ready {
            return;
        }
        self.merging.frozen_for = Some((by, request));
        ctx.effects.decide(self.region_id(), "source that makes way");
        self.leader_lease.expire();
        let term = self.term();
        if self.raft_group.raft.state != StateRole::Follower {
            self.raft_group.raft.become_follower(term, raft::INVALID_ID);
        }
        let region = self.region_id();
        let error = || Error::RegionMerging { region, target: by };
        self.fail_all(error, error);
        self.acknowledge_freeze(ctx);
    }

    /// Whether the apply worker may already have a `CommitMerge` of this peer into a region other
    /// than `by`.
    fn may_be_merged_into_other(&self, ctx: &PollContext<E>, by: RegionId) -> bool {
        let Some(prepared) = self.merging.prepared.as_ref() else { return false };
        let (target, own) = (prepared.target.region_id(), self.region_id());
        if !self.merging.has_caught_up || target == by {
            return false;
        }
        // Load in this order, as in `check_merge`.
        let target_state = load_region_state(&ctx.engine, target);
        let (Ok(target_state), Ok(Some(state))) =
            (target_state, load_region_state(&ctx.engine, own))
        else {
            return true;
        };
        let may_merge = |target: RegionState| {
            let answer = target.merge_status(own, prepared.commit, prepared.target.epoch);
            !target.is_tombstone && answer == MergeStatus::Pending
        };
        state.is_tombstone || target_state.is_some_and(may_merge)
    }

    /// Whether this peer waits to be replaced by the snapshot of its merge target.
    pub(crate) fn is_frozen(&self) -> bool {
        self.merging.frozen_for.is_some()
    }

    fn acknowledge_freeze(&self, ctx: &mut PollContext<E>) {
        if let Some((target, request)) = self.merging.frozen_for {
            let source = self.region_id();
            ctx.effects.local.push((target, CasualMessage::Frozen { source, request }));
        }
    }

    /// Filters the mailbox of a frozen peer. Returns the message if it must be handled.
    pub(crate) fn filter_if_frozen(
        &mut self,
        ctx: &mut PollContext<E>,
        message: PeerMsg<E::Snapshot>,
    ) -> Option<PeerMsg<E::Snapshot>> {
        let Some((target, _)) = self.merging.frozen_for else { return Some(message) };
        match message {
            PeerMsg::Casual(CasualMessage::Unfreeze) => {
                ctx.effects.decide(self.region_id(), "source that goes on");
                self.merging.frozen_for = None;
            }
            PeerMsg::Casual(
                CasualMessage::Freeze { .. }
                | CasualMessage::Merged { .. }
                | CasualMessage::CatchUp(_),
            ) => return Some(message),
            // Repeat the acknowledgement: the target peer may have been replaced since.
            PeerMsg::Tick => self.acknowledge_freeze(ctx),
            PeerMsg::RaftCommand(command) => {
                let region = self.region_id();
                command.callback.fail(Error::RegionMerging { region, target }, self.term());
            }
            PeerMsg::Casual(_)
            | PeerMsg::RaftMessage(_)
            | PeerMsg::ApplyRes(_)
            | PeerMsg::Persisted => {}
        }
        None
    }
}
