//! Stage `apply_reads`: responds to reads that are confirmed and whose read index is applied.

use raft::ReadState;

use crate::clock::Instant;
use crate::engine::Engine;
use crate::error::{Error, reason};
use crate::peer::context::PollContext;
use crate::peer::read::queue::{Confirmation, PENDING_READS, ReadIndexRequest};
use crate::peer::read::read_index::read_id;
use crate::peer::{HeadOfLine, Peer};
use crate::rules::fail_point;
use crate::trace::context::{HandOver, TraceContext};
use crate::trace::spans::{data, enter_function, function_span, stage_span};

/// Creates the `apply_reads` span of one confirmed read. [`Peer::apply_reads`] itself serves many reads.
pub(crate) fn apply_reads_span<E: Engine>(
    peer: &Peer<E>,
    ctx: &PollContext<E>,
    read_index: u64,
) -> tracing::Span {
    stage_span!(
        root: "apply_reads", "Peer", "Peer::apply_reads",
        raftlens.queue = PENDING_READS,
        raft.store_id = ctx.store_id.0 as i64,
        raft.region_id = peer.region().id as i64,
        raft.peer_id = peer.meta.id as i64,
        raft.role = peer.role_name(),
        raft.applied_index = peer.storage().applied_index() as i64,
        read.index = read_index as i64,
        read.id = tracing::field::Empty,
        read.mode = tracing::field::Empty,
        wait.quorum_ns = tracing::field::Empty,
        wait.apply_ns = tracing::field::Empty,
        wait.install_ns = tracing::field::Empty,
        wait.apply_disk_ns = tracing::field::Empty,
        wait.writer_ns = tracing::field::Empty,
        wait.fsync_ns = tracing::field::Empty,
        quorum.completed_by = tracing::field::Empty,
        quorum.voters = tracing::field::Empty,
        quorum.missing = tracing::field::Empty,
    )
}

/// Creates the `raft.apply_wait` span of a read that cannot be served yet. Unlike `apply_reads`, it is
/// also there if the read fails or never ends. A log that ends before the read index is noted.
pub(crate) fn apply_wait_span<E: Engine>(
    ctx: &PollContext<E>,
    read: Option<TraceContext>,
    read_index: u64,
    last_index: u64,
) -> tracing::Span {
    if read.is_none() {
        return tracing::Span::none();
    }

    let span = tracing::info_span!(
        parent: None, "raft.apply_wait",
        raft.store_id = ctx.store_id.0 as i64,
        read.index = read_index as i64,
        wait.state = (last_index < read_index).then_some("replication"),
    );
    ctx.tracer.follow(&span, read, HandOver::ReadIndexRound);
    span
}

/// Records the apply wait of a confirmed read, and the part of it that the Raft threads spent on
/// disk I/O. Committed entries reach the apply worker only after the log write.
pub(crate) fn record_apply<E: Engine>(
    span: &tracing::Span,
    ctx: &PollContext<E>,
    apply: std::time::Duration,
) {
    if span.is_disabled() {
        return;
    }
    span.record("wait.apply_ns", apply.as_nanos() as i64);
    let now = ctx.monotonic_raw_now();
    let disk = ctx.log.split(now - apply, now).disk;
    if !disk.is_zero() {
        span.record("wait.apply_disk_ns", disk.as_nanos() as i64);
    }
}

impl<E: Engine> Peer<E> {
    /// Responds to the confirmed reads that can be served. Then it fails the remaining ones if the
    /// role changed. The order matters because one Ready can carry both (rule T10).
    pub(crate) fn apply_reads(
        &mut self,
        ctx: &PollContext<E>,
        read_states: Vec<ReadState>,
        role_changed: bool,
    ) {
        let span = if self.pending_reads.is_empty() {
            tracing::Span::none()
        } else {
            function_span!("apply_reads", "Peer", "Peer::apply_reads")
        };
        let _entered = span.enter();
        let now = ctx.monotonic_raw_now();
        let mut renewed_at = None;
        let confirmations = self.confirmations(read_states);
        let has_confirmed = !confirmations.is_empty();
        // Use the current role, not the role at the time the read arrived (rule T11).
        if self.is_leader() {
            self.pending_reads.advance_leader_reads(confirmations, now);
            if has_confirmed {
                renewed_at = self.pending_reads.last_ready().map(|read| self.renewal_time(read));
            }
            self.respond_leader_reads(ctx);
        } else {
            self.pending_reads.advance_replica_reads(confirmations, now);
            self.post_pending_read_index_on_replica(ctx);
        }
        if has_confirmed {
            self.begin_apply_waits(ctx, now);
        }
        if role_changed {
            self.fail_unconfirmed_reads();
        }
        if let Some(propose_time) = renewed_at {
            self.renew_lease_by_read(ctx, propose_time);
        }
    }

    /// After a role change, no leader will confirm the requests of the old role, so their reads would wait
    /// forever (rule T9).
    fn fail_unconfirmed_reads(&mut self) {
        fail_point!(self.rules, T9 => return);
        let (region, term) = (self.region_id(), self.term());
        self.pending_reads.clear_uncommitted_on_role_change(region, term);
    }

    /// Starts the apply wait of each read that was confirmed at `now`, and is still queued.
    fn begin_apply_waits(&mut self, ctx: &PollContext<E>, now: Instant) {
        let last_index = self.raft_group.raft.raft_log.last_index();
        let confirmed = self.pending_reads.confirmed_mut();
        for request in confirmed.take_while(|request| request.confirmed_at == Some(now)) {
            let index = request.required_index().unwrap_or(0);
            for read in &mut request.reads {
                read.apply_wait
                    .get_or_insert_with(|| apply_wait_span(ctx, read.trace, index, last_index));
            }
        }
    }

    /// The time from which a confirmed read renews the lease: when the ReadIndex request was
    /// proposed, not when the last read joined it (rule B5).
    fn renewal_time(&self, read: &ReadIndexRequest<E::Snapshot>) -> Instant {
        fail_point!(self, B5, time_of_last_join, read).unwrap_or(read.propose_time)
    }

    fn confirmations(&mut self, read_states: Vec<ReadState>) -> Vec<Confirmation> {
        let mut confirmations = Vec::with_capacity(read_states.len());
        for state in read_states {
            data!(from = "ReadState");
            let Some(id) = read_id(&state.request_ctx) else { continue };
            let from_lease = self.take_lease_response(&state.request_ctx);
            let trace = self.message_traces.remove(&state.request_ctx);
            confirmations.push(Confirmation { id, index: state.index, from_lease, trace });
        }
        confirmations
    }

    fn take_lease_response(&mut self, context: &[u8]) -> bool {
        let before = self.lease_responses.len();
        self.lease_responses.retain(|answered| answered != context);
        self.lease_responses.len() < before
    }

    /// Responds to the leader's confirmed reads, in order, until one has to wait.
    pub(crate) fn respond_leader_reads(&mut self, ctx: &PollContext<E>) {
        while let Some(read) = self.pending_reads.pop_front() {
            if !self.ready_to_handle_read(&read) {
                self.record_head_of_line(ctx, &read);
                return self.pending_reads.push_front(read);
            }
            self.response_read(ctx, read, false);
        }
    }

    /// Records a confirmed read that has to wait and blocks the reads behind it.
    fn record_head_of_line(&mut self, ctx: &PollContext<E>, read: &ReadIndexRequest<E::Snapshot>) {
        // A snapshot holds up each read by itself, whatever is ahead of it.
        if self.is_handling_snapshot() {
            self.head_of_line = None;
            return;
        }

        let (id, trace) = (read.id, read.reads.first().and_then(|read| read.trace));
        let applied_index = self.storage().applied_index();
        self.head_of_line = Some(HeadOfLine { id, trace, applied_index, at: ctx.now });
    }

    /// The read at the head of the queue, if it alone delayed `read` (head-of-line blocking).
    pub(crate) fn blocked_by(&self, read: &ReadIndexRequest<E::Snapshot>) -> Option<TraceContext> {
        let front = self.head_of_line.filter(|front| front.id != read.id)?;
        let was_ready = read.wants_index_only()
            || read.required_index().is_some_and(|index| index <= front.applied_index);
        let was_behind = read.confirmed_at.is_some_and(|at| at <= front.at);
        front.trace.filter(|_| was_ready && was_behind)
    }

    /// Whether the leader has applied an entry of its term, and any index that it must await, with
    /// no split or merge in progress.
    ///
    /// The leader acknowledges its own writes only after applying them (rule T5), so it need not wait
    /// for the read index. Under strict consistency it does wait, because a follower may have returned
    /// a write that is not acknowledged yet (rule X1).
    fn ready_to_handle_read(&self, read: &ReadIndexRequest<E::Snapshot>) -> bool {
        let _span =
            enter_function!("ready_to_handle_read", "Peer/leader", "Peer::ready_to_handle_read");
        let storage = self.storage();
        let in_term = self.has_writes_of_earlier_leaders();
        let has_applied =
            read.required_index().is_some_and(|index| storage.applied_index() >= index);
        in_term && !self.is_splitting() && !self.is_merging() && (!self.strict || has_applied)
    }

    /// Whether an entry of this term is applied. The log is applied in order, so the data then has every write
    /// that an earlier leader acknowledged (rule T4).
    fn has_writes_of_earlier_leaders(&self) -> bool {
        fail_point!(self.rules, T4 => return true);
        self.storage().applied_index_term() == self.term()
    }

    /// Responds to a follower's or learner's confirmed reads, up to its applied index.
    pub(crate) fn post_pending_read_index_on_replica(&mut self, ctx: &PollContext<E>) {
        let _span = enter_function!(
            "post_pending_read_index_on_replica",
            "Peer/not_leader",
            "Peer::post_pending_read_index_on_replica"
        );
        while let Some(read) = self.pending_reads.pop_front() {
            // A caller that wants only the index does its own waiting (rule P8).
            let is_ready =
                read.wants_index_only() || self.ready_to_handle_unsafe_replica_read(&read);
            if is_ready {
                self.response_read(ctx, read, true);
            } else if self.exceeds_max_apply_lag(ctx, read.required_index()) {
                self.refuse_lagging_read(read);
            } else {
                self.record_head_of_line(ctx, &read);
                return self.pending_reads.push_front(read);
            }
        }
    }

    /// Whether this follower has applied the read index, with no merge or snapshot in progress.
    fn ready_to_handle_unsafe_replica_read(&self, read: &ReadIndexRequest<E::Snapshot>) -> bool {
        let _span = enter_function!(
            "ready_to_handle_unsafe_replica_read",
            "Peer",
            "Peer::ready_to_handle_unsafe_replica_read"
        );

        let is_merging = self.has_applied_prepare_merge();
        let has_applied = self.index_to_await(read).is_some_and(|index| self.has_applied(index));
        has_applied && !is_merging && !self.is_handling_snapshot()
    }

    /// The index that a follower must apply for a request. The request may be from this peer's time as the
    /// leader, when later reads joined it with a higher commit index (rule T17).
    fn index_to_await(&self, read: &ReadIndexRequest<E::Snapshot>) -> Option<u64> {
        fail_point!(self.rules, T17 => return read.read_index);
        read.required_index()
    }

    /// Whether a read index is applied. A follower's data may lag behind writes that the leader has
    /// acknowledged (rule T6).
    fn has_applied(&self, read_index: u64) -> bool {
        fail_point!(self.rules, T6 => return true);
        self.storage().applied_index() >= read_index
    }

    /// Whether the region is being merged away. Its target may already serve this range on another store (rule
    /// P2).
    fn has_applied_prepare_merge(&self) -> bool {
        fail_point!(self.rules, P2 => return false);
        self.merging.prepared.is_some()
    }
}

impl<E: Engine> Peer<E> {
    /// Whether this peer lags so far that another one would serve the read sooner (rule P9).
    fn exceeds_max_apply_lag(&self, ctx: &PollContext<E>, read_index: Option<u64>) -> bool {
        let reach =
            self.storage().applied_index().saturating_add(ctx.config.follower_read_max_log_gap);
        read_index.is_some_and(|index| reach <= index)
    }

    fn refuse_lagging_read(&self, request: ReadIndexRequest<E::Snapshot>) {
        let (region, term) = (self.region_id(), self.term());
        for read in request.reads {
            let reason = reason::REPLICA_LAGS;
            read.command.callback.fail(Error::ReadIndexNotReady { region, reason }, term);
        }
    }
}
