//! Raft log compaction, proposed by the leader.
//!
//! The log is normally truncated only up to the index that all peers have. If one peer lags so far
//! that the log exceeds its limit, the log is truncated anyway and that peer gets a snapshot.

use crate::engine::Engine;
use crate::peer::context::PollContext;
use crate::peer::{Peer, ProposalKind};
use crate::peer_storage::TruncatedState;
use crate::request::LogCommand;
use crate::request::admin::{AdminCommand, CompactLog};

impl<E: Engine> Peer<E> {
    /// Proposes a compaction if the log is long enough. Runs on every tick.
    pub(crate) fn compact_if_needed(&mut self, ctx: &PollContext<E>) {
        if !self.is_leader() {
            return;
        }
        let config = &ctx.config;
        let first = self.raft_group.raft.raft_log.first_index();
        let applied = self.storage().applied_index();
        if applied < first.saturating_add(config.raft_log_gc_entries) {
            return;
        }
        let matched = self.raft_group.raft.prs().iter().map(|(_, progress)| progress.matched).min();
        let replicated = matched.unwrap_or(0).min(applied);
        let limit = first.saturating_add(config.raft_log_max_entries);
        let index = if applied > limit { applied - 1 } else { replicated.saturating_sub(1) };
        if index >= first.saturating_add(config.raft_log_gc_entries / 2) {
            self.propose_compact_log(ctx, index);
        }
    }

    /// Proposes to truncate the log up to `index`, unless a compaction or merge is pending.
    pub(crate) fn propose_compact_log(&mut self, ctx: &PollContext<E>, index: u64) {
        // A merge needs the log as it was at `PrepareMerge`.
        let is_busy = self.has_pending(ProposalKind::CompactLog)
            || self.has_pending(ProposalKind::PrepareMerge)
            || self.is_prepared_to_merge();
        let Ok(term) = self.raft_group.raft.raft_log.term(index) else { return };
        if !is_busy && index <= self.storage().applied_index() {
            let admin = Some(AdminCommand::CompactLog(CompactLog { index, term }));
            let log = LogCommand { epoch: self.region().epoch, admin, ..LogCommand::default() };
            self.propose_internal(ctx, &log, ProposalKind::CompactLog);
        }
    }

    /// Truncates the log after a `CompactLog` was applied.
    pub(crate) fn on_log_compacted(&mut self, ctx: &mut PollContext<E>, truncated: TruncatedState) {
        self.raft_group.mut_store().compact_to(truncated, &mut ctx.effects.writes);
    }
}
