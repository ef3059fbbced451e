//! Proposes ReadIndex requests, on the leader and on followers.
//!
//! The protocol is from section 6.4 of Ongaro's dissertation, "Consensus: Bridging Theory and
//! Practice". The leader records its commit index as the read index and confirms its leadership
//! with one heartbeat round to a quorum. Any peer that has applied that index may then serve the
//! read. A follower obtains the index from the leader. As in TiKV, a read on the leader may join a
//! request that is already in flight (see [`can_amend_read`]).
//!
//! Confirmations are handled in `ready` and `apply_reads`.

use std::time::Duration;

use uuid::Uuid;

use crate::clock::Instant;
use crate::engine::Engine;
use crate::error::{Error, reason};
use crate::pd::PdTask;
use crate::peer::context::PollContext;
use crate::peer::fsm::Dequeued;
use crate::peer::read::queue::{ReadIndexRequest, WaitingRead};
use crate::peer::{Peer, can_amend_read};
use crate::region::PeerMeta;
use crate::request::callback::RaftCommand;
use crate::router::message::Payload;
use crate::rules::fail_point;
use crate::trace::context::HandOver;
use crate::trace::spans::{case, data, enter_function, function_span, variable};

impl<E: Engine> Peer<E> {
    /// Proposes a ReadIndex request, or adds the read to one that is in flight.
    pub(crate) fn read_index(
        &mut self,
        ctx: &mut PollContext<E>,
        command: RaftCommand<E::Snapshot>,
        dequeued: Dequeued,
    ) {
        let span = function_span!(
            "read_index",
            "Peer",
            "Peer::read_index",
            read.id = tracing::field::Empty
        );
        let _entered = span.enter();

        // A lease renewal leaves the trace of its heartbeat round to the first read that joins it.
        let is_renewal = command.callback.is_none();
        let trace = ctx.tracer.context_of(&span).filter(|_| !is_renewal).or(command.trace);
        if let Err(error) = self.pre_read_index() {
            return command.callback.fail(error, self.term());
        }
        let read = WaitingRead {
            apply_wait: None,
            quorum: None,
            joined_at_index: self.get_store_commit_index(),
            joined_at: ctx.monotonic_raw_now(),
            mailbox_wait: dequeued.mailbox_wait,
            trace,
            command,
        };
        let is_leader = {
            let _span = enter_function!("is_leader", "Peer", "Peer::is_leader");
            self.is_leader()
        };
        let not_joined_or_failed = if is_leader {
            self.join_pending_read(ctx, read)
        } else {
            self.admit_follower_read(ctx, read)
        };
        if let Some(read) = not_joined_or_failed {
            // Use the start of the poll round, which precedes the call into raft-rs (rule L1).
            self.propose_read_index(ctx, read, ctx.now, &span);
        }
    }

    /// Fails a read that this follower cannot serve; otherwise returns it.
    fn admit_follower_read(
        &mut self,
        ctx: &mut PollContext<E>,
        read: WaitingRead<E::Snapshot>,
    ) -> Option<WaitingRead<E::Snapshot>> {
        let knows_leader = self.raft_group.raft.leader_id != raft::INVALID_ID;
        if !knows_leader {
            // Start looking for one (rule P7).
            if self.should_wake_up() {
                self.bcast_wake_up_message(ctx);
            }
            self.query_region_leader(ctx);

            let (region, term) = (self.region_id(), self.term());
            read.command.callback.fail(Error::NotLeader { region, leader: None }, term);
            return None;
        }

        // With a full disk, this peer may never apply the read index (rule P11).
        if let Err(error) = ctx.disk_space.check() {
            read.command.callback.fail(error, self.term());
            return None;
        }
        Some(read)
    }

    /// Refuses reads during a split or merge. Another region may already serve the range (rules M2,
    /// M3).
    fn pre_read_index(&self) -> Result<(), Error> {
        let _span = enter_function!("pre_read_index", "Peer", "Peer::pre_read_index");
        let region = self.region_id();
        if self.is_splitting() {
            return Err(Error::ReadIndexNotReady { region, reason: reason::BEING_SPLIT });
        }
        if self.is_merging() {
            return Err(Error::ReadIndexNotReady { region, reason: reason::BEING_MERGED });
        }
        Ok(())
    }

    fn get_store_commit_index(&self) -> u64 {
        let _span =
            enter_function!("get_store_commit_index", "Peer", "Peer::get_store_commit_index");
        self.storage().commit_index()
    }

    /// Adds the read to the newest in-flight request if that is safe; otherwise returns it.
    fn join_pending_read(
        &mut self,
        ctx: &PollContext<E>,
        read: WaitingRead<E::Snapshot>,
    ) -> Option<WaitingRead<E::Snapshot>> {
        let lease = self.inspect_lease(ctx);
        let now = ctx.monotonic_raw_now();
        let lease_clock = &self.leader_lease;
        let end_of = |sent_at: Instant| lease_clock.next_expired_time(sent_at);
        let Some(pending) = self.pending_reads.back_mut() else { return Some(read) };
        variable!(
            "Peer::pending_reads",
            "Peer/pending_reads",
            from = "ReadIndexQueue::back_mut",
            flow = "data"
        );
        let can_amend_read = can_amend_read(pending, lease, end_of, now, self.rules);
        if !can_amend_read {
            return Some(read);
        }

        let span = tracing::Span::current();
        match (pending.trace, read.trace) {
            // An internal request, such as a lease renewal, has no trace. The rest of its heartbeat
            // round is attributed to the first read that joins it.
            (None, Some(trace)) => {
                pending.trace = Some(trace);
                self.message_traces.adopt(pending.id.as_bytes(), trace);
            }
            (trace, _) => ctx.tracer.link(&span, trace, HandOver::Batch),
        }
        pending.push_command(read);
        None
    }

    /// Passes a new read ID to raft-rs and queues the read until it is confirmed.
    fn propose_read_index(
        &mut self,
        ctx: &mut PollContext<E>,
        read: WaitingRead<E::Snapshot>,
        propose_time: Instant,
        span: &tracing::Span,
    ) {
        let id = ctx.ids.new_v4();
        variable!("ReadIdGen::new_v4", "Peer");
        span.record("read.id", tracing::field::display(id));
        if let Some(trace) = read.trace {
            self.message_traces.insert(id.as_bytes(), trace, ctx.monotonic_raw_now());
        }
        let before = (self.pending_read_count(), self.ready_read_count());
        self.raft_read_index(id);
        let after = (self.pending_read_count(), self.ready_read_count());
        let dropped_by_raft = self.has_dropped_request(before, after);
        if dropped_by_raft {
            self.message_traces.remove(id.as_bytes());
            let (region, term) = (self.region_id(), self.term());
            let reason = reason::NEW_LEADER;
            case!("Error::ReadIndexNotReady", "Peer", from = "Peer::read_index");
            return read.command.callback.fail(Error::ReadIndexNotReady { region, reason }, term);
        }
        let request = ReadIndexRequest::new(id, read, propose_time);
        self.pending_reads.push_back(request, ctx.config.read_index_retry_ticks);
        fail_point!(self, R1, respond_without_quorum, ctx, id);
        if self.is_leader() && self.leader_lease.is_suspect() {
            // Only an entry proposed after the lease became suspect makes it valid (rule L5).
            self.propose_empty_entry(ctx);
        }
    }

    fn pending_read_count(&self) -> usize {
        let _span = enter_function!("pending_read_count", "raft-rs", "Raft::pending_read_count");
        self.raft_group.raft.pending_read_count()
    }

    fn ready_read_count(&self) -> usize {
        let _span = enter_function!("ready_read_count", "raft-rs", "Raft::ready_read_count");
        self.raft_group.raft.ready_read_count()
    }

    /// A leader asks a quorum by heartbeats, and a follower asks the leader.
    fn raft_read_index(&mut self, id: Uuid) {
        let _span = enter_function!("read_index", "raft-rs", "RawNode::read_index");
        data!(from = "ReadIdGen::new_v4");
        self.raft_group.read_index(id.as_bytes().to_vec());
    }

    /// Whether to wake the other peers. A candidate's vote requests wake them anyway.
    fn should_wake_up(&self) -> bool {
        let _span = enter_function!(
            "should_wake_up",
            "Peer/not_leader and no_leader_id",
            "Peer::should_wake_up"
        );
        self.raft_group.raft.state != raft::StateRole::Candidate
    }

    pub(crate) fn bcast_wake_up_message(&mut self, ctx: &mut PollContext<E>) {
        let _span = enter_function!(
            "bcast_wake_up_message",
            "Peer/not_leader and no_leader_id",
            "Peer::bcast_wake_up_message"
        );
        for to in self.others() {
            self.send_wake_up(ctx, to);
        }
    }

    /// Asks PD for the leader.
    fn query_region_leader(&self, ctx: &mut PollContext<E>) {
        let _span = enter_function!(
            "query_region_leader",
            "Peer/not_leader and no_leader_id",
            "Peer::query_region_leader"
        );
        variable!(
            "PdTask::QueryRegionLeader",
            "Peer/not_leader and no_leader_id",
            from = "Peer::read_index"
        );
        ctx.effects.pd.push(PdTask::QueryRegionLeader { region: self.region_id() });
    }

    /// Wakes the leader that PD reported, so that it sends a heartbeat.
    pub(crate) fn wake_up(&mut self, ctx: &mut PollContext<E>, leader: PeerMeta) {
        if self.raft_group.raft.leader_id == raft::INVALID_ID && leader.id != self.meta.id {
            self.send_wake_up(ctx, leader);
        }
    }

    pub(crate) fn send_wake_up(&self, ctx: &mut PollContext<E>, to: PeerMeta) {
        let message = self.extra_message(ctx, to, Payload::RegionWakeUp);
        ctx.effects.messages.push(message);
    }

    /// Retries a follower's newest ReadIndex request after a timeout.
    pub(crate) fn retry_pending_reads(&mut self, ctx: &mut PollContext<E>) {
        if !self.awaits_remote_leader() {
            return;
        }
        let retry_ticks = ctx.config.read_index_retry_ticks;
        if let Some(first) = self.pending_reads.check_needs_retry(retry_ticks) {
            // Use a new ID. An acknowledgement of the first attempt may still be in flight, and it
            // proves leadership only for a time before the retry.
            let id = ctx.ids.new_v4();
            self.pending_reads.ask_again_as(id);
            if let Some(trace) = self.pending_reads.trace_of(first) {
                // The request leaves from a span of its own, so the wait until now is not its transit time.
                let span = tracing::info_span!(
                    parent: None, "raft.resend", raft.store_id = ctx.store_id.0 as i64
                );
                ctx.tracer.follow(&span, Some(trace), HandOver::ReadIndexRound);
                let sender = ctx.tracer.context_of(&span).unwrap_or(trace);
                self.message_traces.insert(id.as_bytes(), sender, ctx.monotonic_raw_now());
            }
            self.raft_group.read_index(id.as_bytes().to_vec());
        }
    }

    /// Whether this peer's requests go to a leader on another store. That leader or the network may drop one,
    /// and its reads would wait forever (rule P4).
    fn awaits_remote_leader(&self) -> bool {
        fail_point!(self.rules, P4 => return false);
        !self.is_leader() && self.raft_group.raft.leader_id != raft::INVALID_ID
    }

    /// Whether raft-rs has dropped a ReadIndex request, given its counts of pending and ready ones. A leader
    /// does so silently if no entry of its term is committed yet, and the read would get no response (rules T2,
    /// T12).
    fn has_dropped_request(&self, before: (usize, usize), after: (usize, usize)) -> bool {
        fail_point!(self.rules, T12 => return false);
        before == after && self.is_leader()
    }
}

/// Splits the wait of a read into quorum wait and apply wait.
pub(crate) fn split_wait(
    joined_at: Instant,
    confirmed_at: Option<Instant>,
    now: Instant,
) -> (Duration, Duration) {
    // A read that joined after the acknowledgements arrived has no quorum wait.
    let confirmed_at = confirmed_at.unwrap_or(now).max(joined_at);
    (confirmed_at.saturating_since(joined_at), now.saturating_since(confirmed_at))
}

/// Parses the read ID in a ReadIndex context.
pub(crate) fn read_id(context: &[u8]) -> Option<Uuid> {
    Uuid::from_slice(context).ok()
}
