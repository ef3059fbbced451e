//! Handles a raft-rs Ready, in the order that safety requires: role, commit index, messages, reads,
//! committed entries, log writes.

use std::sync::Arc;

use raft::eraftpb::Entry;
use raft::{Ready, StateRole};

use crate::apply::{ApplyRes, RegionChange};
use crate::engine::Engine;
use crate::error::Error;
use crate::lease::state::RenewedBy;
use crate::local_reader::delegate::Progress;
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::rules::fail_point;
use crate::trace::context::HandOver;
use crate::trace::spans::{
    continued_span, enter_function, function_spans_enabled, record, round_span,
};
use crate::trace::thread_log::Work;

impl<E: Engine> Peer<E> {
    /// Handles a Ready up to the point where its writes must be persisted.
    pub(crate) fn handle_raft_ready_append(&mut self, ctx: &mut PollContext<E>) {
        let _span =
            enter_function!("handle_raft_ready_append", "Peer", "Peer::handle_raft_ready_append");
        let mut ready = self.raft_group.ready();
        record!("Ready", "Peer", fields = "read_states");
        for _ in ready.read_states() {
            record!("ReadState", "Peer", from = "Ready", fields = "index|request_ctx");
        }

        ctx.effects.must_wait |= self.must_await_write(&ready);

        let role_changed = ready.ss().is_some();
        if let Some(state) = ready.ss() {
            let role = state.raft_state;
            self.on_role_changed(ctx, role);
        }
        let committed_before = self.storage().commit_index();
        if let Some(hard_state) = ready.hs() {
            self.raft_group.mut_store().set_hard_state(hard_state, &mut ctx.effects.writes);
            self.on_commit_idx_changed(ctx, committed_before);
        }
        if !ready.snapshot().is_empty() {
            let snapshot = ready.snapshot().clone();
            self.install_snapshot(ctx, &snapshot);
        }
        self.release_parked_reads(ctx);
        let messages = ready.take_messages();
        self.send_raft_messages(ctx, messages);

        // Gets read the engine on this thread. Unless that counts as work, a slow one looks like a stall.
        let work = Work::Region(self.region_id());
        let since = ctx.begin_work(work);
        self.apply_reads(ctx, ready.take_read_states(), role_changed);
        ctx.end_work(work, since);

        self.handle_raft_committed_entries(ctx, ready.take_committed_entries());
        self.keep_unpersisted_entries_cached(ctx);
        if let Err(error) =
            self.raft_group.mut_store().append(ready.entries(), &mut ctx.effects.writes)
        {
            // The stored log has diverged from raft-rs, so the store must stop.
            ctx.effects.fault = Some(Error::Engine(error.to_string()));
        }
        ctx.effects.must_sync |= ready.must_sync();
        self.collected = Some(ready);
    }

    /// Continues after the writes of the last Ready are persisted.
    pub(crate) fn on_persisted(&mut self, ctx: &mut PollContext<E>) {
        let Some(mut ready) = self.collected.take() else { return };

        // The log writer keeps the order, so the earlier Readies are durable too.
        self.release_durable_readies(ctx);
        let messages = ready.take_persisted_messages();
        self.send_raft_messages(ctx, messages);
        self.record_persisted(ctx, ready.entries(), None);
        self.end_ready(ctx, &ready);

        let mut light = self.raft_group.advance_append(ready);
        if let Some(commit) = light.commit_index() {
            let before = self.storage().commit_index();
            self.raft_group.mut_store().set_commit_index(commit, &mut ctx.effects.writes);
            self.on_commit_idx_changed(ctx, before);
            self.release_parked_reads(ctx);
        }
        let messages = light.take_messages();
        self.send_raft_messages(ctx, messages);
        self.handle_raft_committed_entries(ctx, light.take_committed_entries());
    }

    /// Forgets what only the messages of this Ready needed.
    pub(super) fn end_ready(&mut self, ctx: &PollContext<E>, ready: &Ready) {
        self.traced_appends.clear();
        fail_point!(self, L12, start_lease_late, ctx, ready);
        if ready.ss().is_some() {
            // Requests of the previous term or leader will get no response (rule T9).
            self.message_traces.clear();
            self.lease_responses.clear();
        }
    }

    fn on_role_changed(&mut self, ctx: &mut PollContext<E>, role: StateRole) {
        let span = continued_span!(
            "on_role_changed",
            "Peer",
            "Peer::on_role_changed",
            ctx,
            self.end_lease_traces(role),
            HandOver::Message,
            "SoftState of a Ready"
        );
        let _entered = span.enter();

        self.refuse_forwarded_reads(ctx);
        self.note_inherited_merge();
        if role == StateRole::Leader {
            self.publish(ctx, Progress::Term(self.term()));
            self.publish(ctx, Progress::AppliedTerm(self.storage().applied_index_term()));
            self.start_first_lease(ctx);
            self.send_region_heartbeat(ctx);
        } else {
            if self.leader_lease.is_suspect() {
                // A follower has no lease to be suspect.
                self.publish(ctx, Progress::Suspect(false));
            }
            self.give_up_lease();
        }
    }

    /// Starts the lease before this term's no-op is sent, so that every voter's timeout starts later (rule
    /// L12). It is unusable until an entry of the term is applied (rule T1).
    fn start_first_lease(&mut self, ctx: &PollContext<E>) {
        fail_point!(self.rules, L12 => return);
        let now = ctx.monotonic_raw_now();
        self.maybe_renew_leader_lease(ctx, now, RenewedBy::Election);
    }

    /// A former leader may vote at once. Local readers do not check the role, so only the lease stops them
    /// (rule L8).
    fn give_up_lease(&mut self) {
        fail_point!(self.rules, L8 => return);
        self.leader_lease.expire();
    }

    /// Publishes the commit index before any message can reveal it to another node (rules M1, X1).
    fn on_commit_idx_changed(&mut self, ctx: &PollContext<E>, before: u64) {
        self.note_committed_changes(ctx, before);
        self.progress.set_commit(self.storage().commit_index());
    }

    fn handle_raft_committed_entries(&mut self, ctx: &mut PollContext<E>, entries: Vec<Entry>) {
        if entries.is_empty() {
            return;
        }
        self.record_committed(ctx, &entries);
        if self.is_leader() {
            let newest = entries
                .iter()
                .rev()
                .find_map(|entry| self.find_propose_time(entry.term, entry.index));
            if let Some(propose_time) = newest {
                self.maybe_renew_leader_lease(ctx, propose_time, RenewedBy::Write);
            }
        }
        fail_point!(self, T5, answer_writes_before_apply, ctx, &entries);
        self.give_to_apply(ctx, entries);
    }

    /// Handles an apply result and responds to the requests that were waiting for it.
    pub(crate) fn post_apply(&mut self, ctx: &mut PollContext<E>, result: ApplyRes) {
        let (index, term) = (result.applied_index, result.applied_term);
        let term_changed = self.storage().applied_index_term() != term;
        self.raft_group.mut_store().set_applied(index, term);
        self.raft_group.advance_apply_to(index);
        for change in result.changes {
            self.on_region_change(ctx, change);
        }
        // Publish before acknowledging writes, so that a client's next read finds its write applied
        // (rule X1).
        self.progress.set_applied(index);
        if term_changed && self.is_leader() {
            self.publish(ctx, Progress::AppliedTerm(term));
        }
        for applied in result.results {
            self.answer_write(ctx, applied, result.applying.as_ref());
        }
        self.report_caught_up(ctx);
        self.answer_lagging_reads(ctx);

        // Trace it only if confirmed reads are waiting for it. Every write would otherwise add a trace.
        let has_waiting_reads = function_spans_enabled()
            && self.pending_reads.last_ready().is_some()
            && self.pending_reads.has_callers();
        let _span = has_waiting_reads
            .then(|| round_span!("post_apply", "Peer", "Peer::post_apply", ctx.store_id).entered());
        if self.is_leader() {
            self.respond_leader_reads(ctx);
        } else {
            self.post_pending_read_index_on_replica(ctx);
        }
    }

    /// Updates the peer after an admin command was applied.
    fn on_region_change(&mut self, ctx: &mut PollContext<E>, change: RegionChange) {
        match change {
            RegionChange::Region(region) => self.set_region(ctx, region),
            RegionChange::Split { derived, created } => {
                self.on_split_applied(ctx, derived, created);
            }
            RegionChange::PrepareMerge { region, merging } => {
                self.on_prepare_merge_applied(ctx, region, merging);
            }
            RegionChange::CommitMerge { region, source, taken } => {
                self.on_commit_merge_applied(ctx, region, source, taken);
            }
            RegionChange::Forget { taken } => self.set_merged_regions(taken),
            RegionChange::ChangePeers { region, change } => {
                self.on_peers_changed(ctx, region, &change);
            }
            RegionChange::CompactLog { truncated } => self.on_log_compacted(ctx, truncated),
            RegionChange::SnapshotInstalled => self.on_snapshot_installed(ctx),
            RegionChange::RollbackMerge { region } => self.on_rollback_merge_applied(ctx, region),
        }
    }

    pub(crate) fn set_region(&mut self, ctx: &PollContext<E>, region: Arc<crate::region::Region>) {
        self.stop_readers_of_old_region();
        self.meta = region.peer(self.meta.peer_id()).copied().unwrap_or(self.meta);
        self.senders.retain(|id, _| region.peer(crate::ids::PeerId(*id)).is_none());
        self.raft_group.mut_store().set_region(Arc::clone(&region), self.meta.is_witness);
        self.publish(ctx, Progress::Region(region));
    }

    /// The old lease must not admit readers that still hold the old region (rule M4).
    fn stop_readers_of_old_region(&mut self) {
        fail_point!(self.rules, M4 => return);
        self.leader_lease.expire_remote_lease();
    }
}
