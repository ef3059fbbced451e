//! Decides whether a leader broadcasts a new commit index, or lets its next message carry it.

use crate::config::Config;
use crate::engine::Engine;
use crate::peer::{Peer, ProposalKind};

impl ProposalKind {
    /// Whether others wait until the followers have applied it. A region that a split creates would miss its first
    /// election, and a merge would stall.
    fn is_urgent(self) -> bool {
        use ProposalKind::*;

        match self {
            Split | PrepareMerge | CommitMerge | RollbackMerge => true,
            Normal | CompactLog | Forget => false,
        }
    }
}

impl<E: Engine> Peer<E> {
    /// Broadcasts commits while an urgent entry is pending. Call it after each mailbox message. raft-rs does
    /// the same for a membership change.
    pub(super) fn choose_commit_broadcast(&mut self, config: &Config) {
        if !config.skip_bcast_commit || !config.bcast_urgent_commits || !self.is_leader() {
            return;
        }
        if let Some(proposal) = self.proposals.back().filter(|it| it.kind.is_urgent()) {
            self.last_urgent_index = proposal.index;
        }

        // The reads of the previous leader may wait for the first entry of this term.
        let raft = &self.raft_group.raft;
        let is_urgent =
            raft.raft_log.committed < self.last_urgent_index || !raft.commit_to_current_term();
        self.raft_group.skip_bcast_commit(!is_urgent);
    }
}
