//! Steps incoming Raft messages into raft-rs and sends outgoing ones. Includes the leader's lease
//! shortcut for replica reads.

use crate::codec::message_type_name;
use crate::ids::PeerId;
use raft::eraftpb::{Message, MessageType};
use raft::{SnapshotStatus, StateRole, Storage as _};

use crate::clock::Instant;
use crate::engine::Engine;
use crate::lease::state::LeaseState;
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::peer::read::read_index::read_id;
use crate::peer::write_spans::TracedAppend;
use crate::peer_storage::ApplyState;
use crate::region::PeerMeta;
use crate::router::message::{Kept, Payload, RaftMessage, acknowledged_read};
use crate::router::message_checks::{Receiver, check_for_replica};
use crate::rules::fail_point;
use crate::trace::context::{HandOver, TraceContext};
use crate::trace::spans::{case, continued_span};
use crate::trace::thread_log::WaitParts;

impl<E: Engine> Peer<E> {
    /// Handles a message from another peer. A rejected message is only counted.
    pub(crate) fn on_raft_message(&mut self, ctx: &mut PollContext<E>, message: RaftMessage) {
        if matches!(message.payload, Payload::Removed) {
            let is_for_me =
                message.to.id == self.meta.id && message.to.store_id == self.meta.store_id;
            if is_for_me {
                self.on_removed(ctx, message.epoch, ApplyState::default());
            }
            return;
        }

        // The sending store need not have a peer of this region.
        if let Payload::StalePeer(report) = &message.payload {
            return self.on_stale_peer_message(ctx, &message, report);
        }

        if !self.admit_message(ctx, &message) {
            return;
        }

        let RaftMessage { payload, from, from_lease, trace, received_at, kept, .. } = message;
        match payload {
            // A woken leader sends a heartbeat immediately (rule P7).
            Payload::RegionWakeUp if self.is_leader() => self.raft_group.ping(),
            Payload::RegionWakeUp => {}
            Payload::ReadIndexDropped(context) => self.on_read_index_dropped(ctx, &context),
            Payload::Removed | Payload::StalePeer(_) => {}
            Payload::SnapshotAsk(ask) => self.on_snapshot_ask(ctx, from, &ask),
            Payload::SnapshotPiece(piece) => self.on_snapshot_piece(ctx, *piece),
            Payload::Raft(raft_message)
                if raft_message.get_msg_type() == MessageType::MsgSnapshot =>
            {
                self.on_snapshot_offered(ctx, from, raft_message);
            }
            Payload::Hibernate(at) => self.on_hibernate(ctx, from, at),
            Payload::HibernateAgreed(at) => self.on_hibernate_agreed(from, at),
            Payload::Raft(raft_message) => {
                self.watch_received(ctx, from, raft_message.get_msg_type());
                let trace = trace.or_else(|| self.response_trace(&raft_message));
                let ack = self.watch_ack(&raft_message, received_at);
                if trace.is_none() {
                    self.step(ctx, *raft_message, from_lease);
                    return self.note_quorums(ack, &tracing::Span::none());
                }

                // The delay of the response counts from before the span starts, and the mailbox wait until
                // after it. So time without a CPU in between is never left to the network.
                let dequeued_at = ctx.monotonic_raw_now();
                let span = self.step_span(ctx, &raft_message, from);
                record_waits(ctx, &span, kept, received_at);
                ctx.tracer.follow(&span, trace, HandOver::Message);
                let propagated = ctx.tracer.context_of(&span).or(trace);

                let _entered = span.enter();
                self.propagate_trace(&raft_message, propagated, dequeued_at);
                let is_transfer = raft_message.get_msg_type() == MessageType::MsgTimeoutNow;
                self.step(ctx, *raft_message, from_lease);
                self.note_quorums(ack, &span);
                if is_transfer && self.raft_group.raft.state == StateRole::Candidate {
                    self.trace_transfer(ctx, &span, self.term());
                }
            }
        }
    }

    /// Checks a message against this replica, and notes that its sender is alive. Returns `false` if the
    /// message must be dropped.
    fn admit_message(&mut self, ctx: &mut PollContext<E>, message: &RaftMessage) -> bool {
        if self.has_successor(message) {
            ctx.effects.decide(self.region_id(), "replica that was replaced");
            self.query_membership(ctx, message.from);
            return false;
        }

        let receiver = Receiver {
            region: self.region(),
            meta: self.meta,
            term: self.term(),
            last_index: self.raft_group.raft.raft_log.last_index(),
            is_leader: self.is_leader(),
        };
        if let Err(why) = check_for_replica(receiver, message) {
            self.respond_to_stale_peer(ctx, message);
            ctx.refused.refuse(ctx.store_id, message, &why);
            return false;
        }

        self.silent_ticks = 0;
        self.clear_orphan_mark(ctx);

        if self.is_new_sender(message) {
            self.senders.insert(message.from.id, message.from);
        }

        self.wake_for(ctx, message);
        true
    }

    /// Whether a message is from a peer that is not known as a member. It may be a new one, even the leader,
    /// and without responses the group would make no progress (rule F2).
    fn is_new_sender(&self, message: &RaftMessage) -> bool {
        fail_point!(self.rules, F2 => return !self.is_initialized() && self.region().peer(message.from.peer_id()).is_none());
        self.region().peer(message.from.peer_id()).is_none()
    }

    /// Creates the span in which a traced message is stepped. Its waits and its quorum are recorded later.
    fn step_span(&self, ctx: &PollContext<E>, message: &Message, from: PeerMeta) -> tracing::Span {
        tracing::info_span!(
            parent: None, "step", owner = "Peer", code.function.name = "Peer::step",
            raftlens.queue = "network and mailbox",
            raft.store_id = ctx.store_id.0 as i64,
            raft.region_id = self.region().id as i64,
            raft.role = self.role_name(),
            message.type = message_type_name(message.get_msg_type()),
            message.from_store = from.store_id as i64,
            wait.mailbox_ns = tracing::field::Empty,
            wait.disk_ns = tracing::field::Empty,
            wait.poller_ns = tracing::field::Empty,
            poller.region_id = tracing::field::Empty,
            message.kept_ns = tracing::field::Empty,
            message.kept_disk_ns = tracing::field::Empty,
            message.kept_poller_ns = tracing::field::Empty,
            message.kept_writer_ns = tracing::field::Empty,
            message.kept_fsync_ns = tracing::field::Empty,
            quorum.completed_by = tracing::field::Empty,
            quorum.voters = tracing::field::Empty,
            quorum.missing = tracing::field::Empty,
        )
    }

    /// The trace of a read that joined an internal request after its heartbeats were sent.
    fn response_trace(&self, message: &Message) -> Option<TraceContext> {
        self.message_traces.get(acknowledged_read(message)?)
    }

    /// Keeps a message's trace context for its response, or for the read that it confirms.
    fn propagate_trace(&mut self, message: &Message, trace: Option<TraceContext>, now: Instant) {
        let Some(trace) = trace else { return };
        self.traced_appends.extend(TracedAppend::new(message, trace, now));
        let Some(context) = read_context(message) else { return };
        // Ignore a response to a request that is already complete.
        let is_expired = matches!(
            message.get_msg_type(),
            MessageType::MsgHeartbeatResponse | MessageType::MsgReadIndexResp
        ) && !self.message_traces.has(context);
        // If two heartbeats of one request arrive together, keep the trace of the first.
        let is_own = read_id(context).is_some_and(|id| self.pending_reads.has(id));
        let is_duplicate = message.get_msg_type() == MessageType::MsgHeartbeat
            && self.message_traces.has(context)
            && !is_own;
        if !is_expired && !is_duplicate {
            self.message_traces.insert(context, trace, now);
        }
    }

    pub(crate) fn step(
        &mut self,
        ctx: &mut PollContext<E>,
        mut message: Message,
        from_lease: bool,
    ) {
        let kind = message.get_msg_type();
        if self.ignores_election_message(ctx, &message) {
            return;
        }
        if kind == MessageType::MsgReadIndex {
            // A request that returns to its sender would be confirmed without being in any queue
            // (rule T13).
            if message.from == self.meta.id || message.from == raft::INVALID_ID {
                return;
            }
            if self.refuse_read_index_if_merging(ctx, &message)
                || self.answer_from_lease(ctx, &message)
            {
                return;
            }
            match self.accept_forwarded_read(ctx, message) {
                Some(accepted) => message = accepted,
                None => return,
            }
        }
        if kind == MessageType::MsgPropose {
            let entries = message.entries.iter();
            return entries.for_each(|entry| self.on_forwarded_merge_request(ctx, entry));
        }
        if kind == MessageType::MsgSnapStatus {
            return self.raft_group.report_snapshot(message.from, SnapshotStatus::Failure);
        }
        if kind == MessageType::MsgReadIndexResp
            && from_lease
            && let Some(context) = read_context(&message)
            && self.lease_responses.len() < LEASE_RESPONSES_MAX
        {
            self.lease_responses.push(context.to_vec());
        }
        fail_point!(self, R2, count_learner_as_voter, &mut message);
        fail_point!(self, R3, count_ack_for_newest_read, &mut message);
        self.update_promise(&message);
        if let Err(error) = self.raft_group.step(message) {
            tracing::debug!(target: "raft", region = self.region().id, %error, "message rejected");
        }
    }

    /// Answers a follower's `MsgReadIndex` from the lease, without a heartbeat round.
    fn answer_from_lease(&mut self, ctx: &mut PollContext<E>, message: &Message) -> bool {
        if !self.is_leader() || !self.has_valid_lease(ctx) {
            return false;
        }
        let commit = self.storage().commit_index();
        if !self.is_in_current_term(commit) {
            return false;
        }
        let Some(to) = self.region().peer(PeerId(message.from)).copied() else { return true };
        case!("answer_from_lease", "Peer", from = "Peer::step");
        let mut response = Message::default();
        response.set_msg_type(MessageType::MsgReadIndexResp);
        response.to = message.from;
        response.from = self.meta.id;
        response.term = self.term();
        response.index = commit;
        response.entries = message.entries.clone();
        let mut response = self.raft_message(ctx, to, response);
        response.from_lease = true;
        ctx.effects.messages.push(response);
        true
    }

    /// Only the lease proves, without a heartbeat round, that no other leader has a higher commit index (rule
    /// P13).
    fn has_valid_lease(&mut self, ctx: &PollContext<E>) -> bool {
        fail_point!(self.rules, P13 => return true);
        self.inspect_lease(ctx) == LeaseState::Valid
    }

    /// Whether the commit index is that of an entry of this term. Until then it may be behind what the previous
    /// leader committed (rule T2). The index that is returned is checked, because the one in raft-rs can be
    /// ahead of it (rule T3).
    fn is_in_current_term(&self, commit: u64) -> bool {
        fail_point!(self.rules, T2 => return true);
        let in_term = self.storage().term(commit).ok() == Some(self.term());
        fail_point!(self, T3a, is_raft_commit_in_term).unwrap_or(in_term)
    }

    /// Sends the outgoing messages of raft-rs.
    pub(crate) fn send_raft_messages(&mut self, ctx: &mut PollContext<E>, messages: Vec<Message>) {
        let messages = self.address_messages(ctx, messages);
        self.send_messages(ctx, messages);
    }

    /// Gives the outgoing messages of raft-rs their receivers and trace contexts.
    pub(super) fn address_messages(
        &mut self,
        ctx: &PollContext<E>,
        messages: Vec<Message>,
    ) -> Vec<RaftMessage> {
        let mut addressed = Vec::with_capacity(messages.len());
        for mut message in messages {
            let mut transfer = None;
            if message.get_msg_type() == MessageType::MsgTimeoutNow {
                transfer = self.prepare_timeout_now(ctx, &mut message);
            }
            if message.get_msg_type() == MessageType::MsgReadIndexResp
                && let Some(context) = read_context(&message)
            {
                self.forwarded_reads.answered(context);
            }
            let to = self.region().peer(PeerId(message.to)).copied();
            if let Some(to) = to.or_else(|| self.senders.get(&message.to).copied()) {
                let mut message = self.raft_message(ctx, to, message);
                message.trace = message.trace.or(transfer);
                addressed.push(message);
            }
        }
        self.message_traces.end_round();
        addressed
    }

    /// Sends addressed messages with this step of the round.
    pub(super) fn send_messages(&mut self, ctx: &mut PollContext<E>, messages: Vec<RaftMessage>) {
        for message in messages {
            if let Payload::Raft(raft_message) = &message.payload {
                self.watch_sent(ctx, message.to, raft_message.get_msg_type());
            }
            ctx.effects.messages.push(message);
        }
    }

    /// Makes `MsgTimeoutNow` safe to send. Returns the trace that it carries.
    fn prepare_timeout_now(
        &mut self,
        ctx: &PollContext<E>,
        message: &mut Message,
    ) -> Option<TraceContext> {
        let span = continued_span!(
            "prepare_timeout_now",
            "Peer",
            "Peer::prepare_timeout_now",
            ctx,
            self.transfer_trace(),
            HandOver::Message,
            "Ready.messages"
        );
        let _entered = span.enter();

        self.suspect_lease_for_transfer(ctx);

        // Only an entry beyond this index can make the lease valid again (rule L19).
        message.index = self.raft_group.raft.raft_log.last_index();
        ctx.tracer.context_of(&span)
    }

    /// The receiver of `MsgTimeoutNow` campaigns, and voters grant their votes immediately, so the lease must
    /// be suspect before it is sent (rule L6).
    fn suspect_lease_for_transfer(&mut self, ctx: &PollContext<E>) {
        fail_point!(self.rules, L6 => return);
        self.suspect_lease(ctx);
    }

    fn raft_message(
        &mut self,
        ctx: &PollContext<E>,
        to: PeerMeta,
        message: Message,
    ) -> RaftMessage {
        let is_response = matches!(
            message.get_msg_type(),
            MessageType::MsgHeartbeatResponse | MessageType::MsgReadIndexResp
        );
        let sent = read_context(&message).and_then(|context| {
            // A follower also acknowledges the heartbeat for its own request, which is still
            // pending.
            let is_own = read_id(context).is_some_and(|id| self.pending_reads.has(id));
            self.message_traces.on_send(context, is_response && !is_own)
        });
        let sent = sent.or_else(|| {
            self.replication_trace(&message).map(|(trace, since)| (trace, Some(since)))
        });
        let since = sent.and_then(|(_, since)| since);
        let built_at = since.map(|_| ctx.monotonic_raw_now());
        let kept = since.zip(built_at).map(|(since, now)| {
            let WaitParts { disk, poller, .. } = ctx.log.split(since, now);
            Kept { wait: now.saturating_since(since), disk, poller, ..Kept::default() }
        });
        RaftMessage {
            cluster: ctx.cluster,
            region_id: self.region_id(),
            region: self.is_initialized().then(|| std::sync::Arc::clone(self.region())),
            from: self.meta,
            to,
            epoch: self.last_epoch_as_member(),
            payload: Payload::Raft(Box::new(message)),
            from_lease: false,
            trace: sent.map(|(trace, _)| trace),
            // `RaftMessage::hand_over` extends `kept` from this time, and then clears the field.
            received_at: built_at,
            kept,
        }
    }

    /// The propose time of the entry at `index`, if this peer proposed it in `term`.
    pub(crate) fn find_propose_time(&self, term: u64, index: u64) -> Option<Instant> {
        self.proposals.get(self.find_proposal(term, index)?).map(|proposal| proposal.propose_time)
    }

    /// The position of that entry in `proposals`.
    pub(crate) fn find_proposal(&self, term: u64, index: u64) -> Option<usize> {
        self.proposals
            .binary_search_by_key(&(term, index), |proposal| (proposal.term, proposal.index))
            .ok()
    }
}

/// Above the number of pending reads. Beyond it, a read only reports the wrong mode.
const LEASE_RESPONSES_MAX: usize = 4096;

/// Records on a span how long its message was kept on the sender, and how long it waited in the mailbox.
fn record_waits<E: Engine>(
    ctx: &PollContext<E>,
    span: &tracing::Span,
    kept: Option<Kept>,
    received_at: Option<Instant>,
) {
    if span.is_disabled() {
        return;
    }

    if let Some(kept) = kept {
        span.record("message.kept_ns", kept.wait.as_nanos() as i64);
        span.record("message.kept_disk_ns", kept.disk.as_nanos() as i64);
        span.record("message.kept_poller_ns", kept.poller.as_nanos() as i64);
        if !kept.log.total().is_zero() {
            span.record("message.kept_writer_ns", kept.log.writer.as_nanos() as i64);
            span.record("message.kept_fsync_ns", kept.log.fsync.as_nanos() as i64);
        }
    }
    if let Some(received_at) = received_at {
        let now = ctx.monotonic_raw_now();
        span.record("wait.mailbox_ns", now.saturating_since(received_at).as_nanos() as i64);
        ctx.log.split(received_at, now).record(span);
    }
}

/// The ReadIndex context of a message.
fn read_context(message: &Message) -> Option<&[u8]> {
    let context = match message.get_msg_type() {
        MessageType::MsgHeartbeat | MessageType::MsgHeartbeatResponse => &message.context,
        MessageType::MsgReadIndex | MessageType::MsgReadIndexResp => &message.entries.first()?.data,
        _ => return None,
    };
    (!context.is_empty()).then_some(context)
}
