//! Validates a `PrepareMerge` before it is proposed.
//!
//! A prepared source serves no requests, so anything that could block the merge must be detected
//! here.

use raft::{GetEntriesContext, ProgressState};

use crate::apply::check_neighbours;
use crate::engine::Engine;
use crate::error::Error;
use crate::peer::context::PollContext;
use crate::peer::{Peer, ProposalKind};
use crate::region::Region;
use crate::request::admin::PrepareMerge;
use crate::request::checks::{MAX_ENTRY_BYTES, check_flashback_for_range_change};

impl<E: Engine> Peer<E> {
    /// Validates a `PrepareMerge` and fills in `min_index`, from which every peer has the log.
    pub(crate) fn complete_prepare_merge(
        &self,
        ctx: &PollContext<E>,
        prepare: &PrepareMerge,
    ) -> Result<PrepareMerge, Error> {
        check_neighbours(self.region(), &prepare.target)?;
        self.check_target(ctx, &prepare.target)?;
        // Rejected even for a flashback request: the data would move into a region that accepts
        // ordinary requests.
        check_flashback_for_range_change(false, self.region())?;
        let refuse = |reason: &str| {
            Err(Error::InvalidAdmin { region: self.region_id(), reason: reason.to_owned() })
        };
        let pending =
            self.proposals.iter().any(|proposal| proposal.kind == ProposalKind::PrepareMerge);
        if self.storage().applied_index_term() != self.term() {
            // A previous leader may have left a compaction that is not applied here yet.
            return refuse("the new leader has not applied an entry of its term yet");
        }
        let has_pending = pending || self.has_pending(ProposalKind::CompactLog);
        if has_pending || self.is_splitting() || self.region().is_joint() {
            return refuse("another region change is in progress");
        }
        let first = self.raft_group.raft.raft_log.first_index();
        let mut min_index = self.storage().commit_index() + 1;
        for (_, progress) in self.raft_group.raft.prs().iter() {
            if progress.state == ProgressState::Snapshot || progress.matched + 1 < first {
                return refuse("a replica needs a snapshot");
            }
            min_index = min_index.min(progress.matched + 1);
        }
        // Everything that a peer may lack must fit into the target's `CommitMerge` entry.
        let log = &self.raft_group.raft.raft_log;
        let end = log.slice(min_index, log.last_index() + 1, None, GetEntriesContext::empty(false));
        let bytes =
            end.map_or(0, |entries| entries.iter().map(|entry| entry.data.len() + 64).sum());
        if bytes > MAX_ENTRY_BYTES / 2 {
            return refuse("a replica lags too far and must catch up first");
        }
        Ok(PrepareMerge { target: prepare.target.clone(), min_index })
    }

    /// Checks that the target exists, as far as this store can tell. A nonexistent target would
    /// block the source forever, because its absence never justifies a rollback (rule M6).
    fn check_target(&self, ctx: &PollContext<E>, target: &Region) -> Result<(), Error> {
        let (id, epoch) = (target.id, target.epoch);
        let refuse = |reason| Err(Error::InvalidAdmin { region: self.region_id(), reason });
        let here = ctx.meta.delegate(target.region_id()).map(|delegate| delegate.region);
        let reported = ctx.pd.region(target.region_id()).map(|(region, _)| region);
        let known = here.into_iter().chain(reported);
        if let Some(known) =
            known.max_by_key(|region| (region.epoch.version, region.epoch.conf_ver))
        {
            let is_same = (&known.start_key, &known.end_key, &known.peers)
                == (&target.start_key, &target.end_key, &target.peers);
            if known.epoch == epoch && !is_same {
                return refuse(format!("region {id} has other keys or replicas at {epoch}"));
            }
            if epoch.version > known.epoch.version || epoch.conf_ver > known.epoch.conf_ver {
                // The source would wait forever for that epoch.
                return refuse(format!("region {id} is at {}, not at {epoch}", known.epoch));
            }
            return check_flashback_for_range_change(false, &known);
        }
        // The target may come from a split that is not applied here yet. The overlapping region is
        // then older.
        let mut others = ctx.meta.overlapping(target).into_iter();
        match others.find(|other| other.epoch.version >= epoch.version) {
            Some(other) => {
                refuse(format!("there is no region {id}: region {} has its keys", other.id))
            }
            None => Ok(()),
        }
    }
}
