//! The wrapper around `RawNode`, which follows each read and write through its Raft messages.

use std::collections::{HashMap, HashSet};
use std::hash::BuildHasher as _;
use std::ops::{Deref, DerefMut};
use std::time::{Duration, Instant};

use foldhash::fast::RandomState;
use raft::eraftpb::{Message, MessageType};
use raft::{INVALID_ID, LightReady, RawNode, Ready, StateRole, Storage};
use raftlens_record::internal::{DEFAULT_THRESHOLD, Stopwatch, record_stall, record_stalls};
use raftlens_record::recorder::FlightRecorder;
use raftlens_record::{TimeSource, TraceContext};
use tracing::field::Empty;
use tracing::{Span, info_span};

use crate::apply::ApplyTracer;
use crate::envelope::{Envelope, is_heartbeat, is_of_write, request_context};
use crate::fsync::FsyncTracer;
use crate::group_facts::{GroupFacts, election_reason, tick_reason};
use crate::local_stores::Registration;
use crate::quorum::{CommittedBy, Quorum, Voters, for_each_completed_round};
use crate::read::{ContextPrefix, ReadAttempt};
use crate::stall::{self, StallDetector};
use crate::state_spans::{OpenSpans, StateSpans, record_quorum};
use crate::view::{MessageView, Observed};
use crate::write::{WriteAttempt, Writes};
use crate::{attribute, id_attribute};

crate::__raft_view!(raft);

/// Maximum number of reads in flight that are traced.
const MAX_READS: usize = 65_536;
/// Maximum number of kept trace ids per message: 1 KiB.
const MAX_KEPT_IDS: usize = 64;
/// A message of this size takes 8 ms at 1 Gbit/s, in bytes.
const LARGE_BYTES: usize = 1 << 20;

/// A [`RawNode`] that traces reads and writes. It dereferences to the node, and replaces the methods
/// that it has to observe.
///
/// It records the spans of the raftlens span convention with `tracing`. A host makes six changes:
///
/// 1. Wrap the node: [`TracedNode::new`].
/// 2. Put a span `raft.read` around each read, and pass a [`ReadAttempt`] from there to
///    [`TracedNode::read_index`].
/// 3. Put a span `raft.write` around each write, and pass a [`WriteAttempt`] from there to
///    [`TracedNode::propose_traced`].
/// 4. Pass outgoing messages through [`TracedNode::outgoing`].
/// 5. Append to the log in [`TracedNode::persist_span`]; any other fsync in [`TracedNode::fsync_span`].
/// 6. Apply entries under [`ApplyTracer::apply`].
///
/// ```
/// use raft::{Config, RawNode, storage::MemStorage};
/// use raftlens_raft_rs::{ReadAttempt, TracedNode};
///
/// # fn send(_: raft::eraftpb::Message) {}
/// # fn respond() {}
/// # let recorder = raftlens_record::recorder::FlightRecorder::builder().build();
/// # recorder.keep_all_for(std::time::Duration::from_secs(60));
/// # tracing::subscriber::set_global_default(recorder.clone()).unwrap();
/// # let logger = slog::Logger::root(slog::Discard, slog::o!());
/// let storage = MemStorage::new_with_conf_state((vec![1], vec![]));
/// let mut node = TracedNode::new(RawNode::new(&Config::new(1), storage, &logger)?);
/// let applier = node.apply_tracer();
///
/// // In the request handler, on any thread:
/// let read = tracing::info_span!("raft.read");
/// let attempt = read.in_scope(ReadAttempt::start);
///
/// // In the Raft loop:
/// node.read_index(b"request 1".to_vec(), attempt);
/// let mut ready = node.ready();
/// for message in ready.take_messages() {
///     send(node.outgoing(message));
/// }
/// node.persist_span(&ready).in_scope(|| node.store().wl().append(ready.entries()))?;
///
/// // Wherever entries are applied:
/// let entries = ready.take_committed_entries();
/// let _applying = applier.apply(&entries);
///
/// // Wherever the read is answered. A span ends at its last exit, so enter it again.
/// read.in_scope(respond);
/// # drop(read);
/// # let spans = recorder.kept().spans;
/// # let end_ns = |name| spans.iter().find(|span| &*span.name == name).unwrap().end_ns;
/// # assert!(end_ns("raft.read") >= end_ns("raft.read_index"));
/// # Ok::<(), raft::Error>(())
/// ```
///
/// Trace context travels in fields of the messages that raft-rs ignores, so the
/// transport does not change, and traced and untraced nodes can share a group. With the flight
/// recorder, heartbeats also carry the ids of kept traces, and every node keeps its part of them.
///
/// In a group of three, a read costs six spans and a write seven. To trace only a sample, use
/// [`ReadAttempt::untraced`] and `propose` for the other requests. [`TracedNode::watch_runtime`]
/// records stalls from 5 ms, or from [`TracedNode::with_stall_threshold`].
///
/// A Multi-Raft store wraps the node of each group, and calls [`TracedNode::with_group_id`]; also
/// [`TracedNode::with_store_ids`] if its replicas have Raft ids of their own.
pub struct TracedNode<T: Storage> {
    node: RawNode<T>,
    group_id: Option<i64>,
    /// Maps a Raft id to the id of its store; `None` if they are equal.
    store_ids: Option<Box<dyn Fn(u64) -> u64 + Send + Sync>>,
    /// The reads that this node takes part in, by the hash of their request context.
    reads: HashMap<u64, Read, RandomState>,
    writes: Writes,
    stall_threshold: Duration,
    clock: Stopwatch,
    /// The term and leader at the last call.
    epoch: (u64, u64),
    ticks: u64,
    stalls: StallDetector,
    facts: GroupFacts,
    state_spans: OpenSpans,
    voters: Voters,
    applier: Option<ApplyTracer>,
    /// The index of the snapshot that the host is installing.
    snapshot_index: Option<u64>,
    recorder: Option<FlightRecorder>,
    _registration: Registration,
}

/// A read in flight.
struct Read {
    /// The read's latest span on this node, which causes its next message.
    context: Option<TraceContext>,
    /// When that span ran, as a time and as a tick count.
    updated: (Instant, u64),
    /// Present on the node that serves the read.
    attempt: Option<ReadAttempt>,
    /// Present on a follower that serves the read.
    forwarded: Option<ContextPrefix>,
}

impl<T: Storage> TracedNode<T> {
    /// Wraps `node`. Its Raft id becomes `raft.store_id`.
    pub fn new(node: RawNode<T>) -> Self {
        TracedNode {
            epoch: (node.raft.term, node.raft.leader_id),
            _registration: Registration::new(id_attribute(node.raft.id)),
            node,
            group_id: None,
            store_ids: None,
            reads: HashMap::default(),
            writes: Writes::default(),
            stall_threshold: DEFAULT_THRESHOLD,
            clock: Stopwatch::default(),
            ticks: 0,
            stalls: StallDetector::default(),
            facts: GroupFacts::default(),
            state_spans: OpenSpans::default(),
            voters: Voters::default(),
            applier: None,
            snapshot_index: None,
            recorder: FlightRecorder::current(),
        }
    }

    /// Sets the `raft.region_id` of requests and messages, for a store with several Raft groups.
    #[must_use]
    pub fn with_group_id(mut self, id: u64) -> Self {
        self.group_id = Some(id_attribute(id));
        self
    }

    /// Maps the Raft id of each replica to the id of its store, where they differ as in TiKV. Call it
    /// before [`apply_tracer`](Self::apply_tracer).
    ///
    /// Spans then name stores, and all groups between two stores send a kept trace id once.
    #[must_use]
    pub fn with_store_ids(mut self, store_of: impl Fn(u64) -> u64 + Send + Sync + 'static) -> Self {
        self.store_ids = Some(Box::new(store_of));
        self._registration = Registration::new(self.store_id());
        self
    }

    /// Sets the shortest stall that [`watch_runtime`](Self::watch_runtime) records; 5 ms by default.
    /// Its timer fires twice in that time.
    #[must_use]
    pub fn with_stall_threshold(mut self, threshold: Duration) -> Self {
        self.stall_threshold = threshold;
        self
    }

    /// Measures waits and stalls on a monotonic `clock` instead of the system's, for simulations. Start
    /// attempts with [`ReadAttempt::start_at`] and [`WriteAttempt::start_at`] then.
    #[must_use]
    pub fn with_clock(mut self, clock: impl TimeSource) -> Self {
        self.clock = Stopwatch::new(clock);
        self
    }

    /// Records a span `raft.stall` whenever `sleep`, such as `tokio::time::sleep`, returns late. Spawn
    /// it once per store, on the runtime of the Raft loop; it never returns. Without it, only stalls of
    /// two [ticks](Self::tick) are found.
    pub fn watch_runtime<F: Future, S: Fn(Duration) -> F>(
        &self,
        sleep: S,
    ) -> impl Future<Output = ()> + use<T, F, S> {
        record_stalls(self.clock.clone(), self.store_id(), self.stall_threshold, sleep)
    }

    /// Returns the tracer for the code that applies entries. From then on, reads and writes record
    /// their apply wait.
    pub fn apply_tracer(&mut self) -> ApplyTracer {
        let (store_id, applied) = (self.store_id(), self.node.raft.raft_log.applied);
        self.applier.get_or_insert_with(|| ApplyTracer::new(store_id, applied)).clone()
    }

    /// Calls [`RawNode::tick`]. Ticks must come at a fixed interval, except while the group
    /// hibernates. A stall is recorded if the thread called no group for more than two intervals,
    /// and this tick follows at once.
    pub fn tick(&mut self) -> bool {
        let now = self.enter();
        self.ticks += 1;
        if self.recorder.is_none() {
            self.recorder = FlightRecorder::current();
        }
        if let Some(stall) = self.stalls.tick(self.store_id(), now) {
            record_stall(self.store_id(), stall, self.recorder.as_ref());
        }

        let reason = tick_reason(self.node.raft.state == StateRole::Leader);
        self.observe(now, |facts, node, spans| facts.on_tick(node, spans));
        let has_ready = self.node.tick();
        self.observe(now, |facts, node, spans| facts.watch_leader(node, reason, spans));

        self.fail_on_election();
        // raft-rs does not resend a lost ReadIndex message, and an election takes at most this long.
        let expired = self.ticks.saturating_sub(2 * self.node.raft.election_timeout() as u64);
        self.fail_reads("deadline_exceeded", |read| read.updated.1 < expired);
        self.writes.expire(expired);
        has_ready
    }

    /// Calls [`RawNode::read_index`], as the given attempt. `rctx` must be unique in the group.
    ///
    /// The leader may rewrite the context of a follower's read, if it passes the request to
    /// [`step`](Self::step), or changes only the length of what follows an id of 8 to 16 bytes.
    pub fn read_index(&mut self, rctx: Vec<u8>, attempt: ReadAttempt) {
        let now = self.enter();
        self.fail_on_election();
        let queued = now.saturating_duration_since(attempt.started);
        self.record_dequeued(&attempt.span, attempt.store, queued);
        let raft = &self.node.raft;
        let is_leader = raft.state == StateRole::Leader;
        // raft-rs silently drops the request in the first two cases.
        if raft.leader_id == INVALID_ID {
            attempt.fail("no_leader");
        } else if is_leader && !raft.commit_to_current_term() {
            attempt.fail("new_leader");
        } else if !attempt.span.is_disabled() && self.reads.len() < MAX_READS {
            let context = TraceContext::of(&attempt.span);
            let forwarded = (!is_leader).then(|| ContextPrefix::new(&rctx));
            let updated = (now, self.ticks);
            let read = Read { context, updated, attempt: Some(attempt), forwarded };
            self.reads.insert(self.key(&rctx), read);
        }
        self.node.read_index(rctx);
    }

    /// Calls [`RawNode::propose`], as the given attempt. A follower forwards the proposal and cannot
    /// tell when it commits, so there the attempt covers only the queue wait, and the steps on the
    /// leader and its voters show the rest.
    ///
    /// # Errors
    ///
    /// Those of [`RawNode::propose`].
    pub fn propose_traced(
        &mut self,
        context: Vec<u8>,
        data: Vec<u8>,
        attempt: WriteAttempt,
    ) -> raft::Result<()> {
        let now = self.enter();
        self.fail_on_election();
        let queued = now.saturating_duration_since(attempt.started);
        self.record_dequeued(&attempt.span, attempt.store, queued);

        let is_forwarded = self.node.raft.state != StateRole::Leader && !attempt.span.is_disabled();
        let key = if is_forwarded { self.key(&data) } else { 0 };
        let result = self.node.propose(context, data);
        let raft = &self.node.raft;
        match result {
            Ok(()) if raft.state == StateRole::Leader => {
                self.writes.propose(raft.raft_log.last_index(), self.ticks, now, attempt);
            }
            Ok(()) => self.writes.forward(key, now, &attempt),
            Err(_) if raft.leader_id == INVALID_ID => attempt.fail("no_leader"),
            Err(_) if raft.lead_transferee.is_some() => attempt.fail("leader_changed"),
            Err(_) => attempt.fail("proposal_dropped"),
        }
        result
    }

    /// Calls [`RawNode::step`], in a span `raft.step` if a traced request caused the message.
    ///
    /// # Errors
    ///
    /// Those of [`RawNode::step`].
    pub fn step(&mut self, message: Message) -> raft::Result<()> {
        self.step_after(message, None)
    }

    /// Like [`step`](Self::step), for a message that was `queued` since the transport received it.
    /// That tells a slow link from a busy Raft thread even if other spans are missing.
    ///
    /// # Errors
    ///
    /// Those of [`RawNode::step`].
    pub fn step_queued(&mut self, message: Message, queued: Duration) -> raft::Result<()> {
        self.step_after(message, Some(queued))
    }

    fn step_after(&mut self, mut message: Message, queued: Option<Duration>) -> raft::Result<()> {
        let now = self.enter();
        let envelope = Envelope::detach(&mut message);
        if message.get_msg_type() == MessageType::MsgReadIndexResp {
            self.adopt_rewritten_context(&message, envelope.as_ref().and_then(|sent| sent.context));
        }
        let span = self.receive(&message, envelope.unwrap_or_default(), now, queued);

        let is_proposal = message.get_msg_type() == MessageType::MsgPropose;
        let ack = (message.get_msg_type() == MessageType::MsgHeartbeatResponse)
            .then(|| (message.from, self.node.raft.read_states.len()));
        let committed_by = match message.get_msg_type() {
            MessageType::MsgAppendResponse => CommittedBy::Ack(message.from),
            _ => CommittedBy::Unknown,
        };

        // What is committed already is not this message's doing.
        self.end_committed_writes(CommittedBy::Unknown);
        let received = message_view(&message);
        if !self.reads.is_empty() {
            self.record_read_quorums(&received, now, &span);
        }

        let reason = election_reason(&received);
        self.observe(now, |facts, node, spans| facts.on_received(node, &received, spans));
        let result = self.node.step(message);
        self.observe(now, |facts, node, spans| facts.watch_leader(node, reason, spans));

        let raft = &self.node.raft;
        if is_proposal
            && result.is_ok()
            && raft.state == StateRole::Leader
            && let Some(context) = TraceContext::of(&span)
        {
            self.writes.adopt(raft.raft_log.last_index(), self.ticks, now, context);
        }
        if let Some((voter, confirmed_before)) = ack {
            self.record_completing_voter(voter, confirmed_before);
        }
        self.fail_on_election();
        self.end_committed_writes(committed_by);
        result
    }

    /// Calls [`RawNode::ready`], and ends the attempts that it confirms.
    pub fn ready(&mut self) -> Ready {
        self.note_installed_snapshot();
        self.end_committed_writes(CommittedBy::Unknown);
        let ready = self.node.ready();
        if !ready.snapshot().is_empty() {
            self.snapshot_index = Some(ready.snapshot().get_metadata().index);
        }
        for state in ready.read_states() {
            let read = self.reads.remove(&self.key(&state.request_ctx));
            if let (Some(attempt), Some(applier)) =
                (read.and_then(|read| read.attempt), &self.applier)
            {
                drop(attempt.span);
                applier.wait_for(&attempt.read, state.index);
            }
        }
        ready
    }

    /// Calls [`RawNode::advance`], and ends the attempts that the leader's own fsync commits.
    pub fn advance(&mut self, ready: Ready) -> LightReady {
        self.after_fsync(|node| node.advance(ready))
    }

    /// Like [`advance`](Self::advance), for [`RawNode::advance_append`].
    pub fn advance_append(&mut self, ready: Ready) -> LightReady {
        self.after_fsync(|node| node.advance_append(ready))
    }

    /// Like [`advance`](Self::advance), for [`RawNode::on_persist_ready`].
    pub fn on_persist_ready(&mut self, number: u64) {
        self.after_fsync(|node| node.on_persist_ready(number));
    }

    /// Adds trace context to a message. Call it for every message, just before sending it.
    #[must_use]
    pub fn outgoing(&mut self, mut message: Message) -> Message {
        if is_of_write(&message) {
            let envelope = if message.get_msg_type() == MessageType::MsgPropose {
                let key = || Some(self.reads.hasher().hash_one(&message.entries.first()?.data[..]));
                self.writes.forwarded_envelope(key, &self.clock)
            } else {
                self.writes.envelope(&message, self.ticks, &self.clock)
            };
            if let Some(envelope) = envelope {
                envelope.attach(&mut message);
            }
            return message;
        }
        let Some(key) = request_context(&message).map(|rctx| self.key(rctx)) else {
            return message;
        };
        let mut envelope = Envelope::default();
        if let Some(read) = self.reads.get(&key) {
            envelope.context = read.context;
            // After a tick, this may be a retransmission instead of a delayed message.
            if read.updated.1 == self.ticks {
                envelope.delay_ns = self.clock.elapsed_ns(read.updated.0);
            }
            let kind = message.get_msg_type();
            let is_response =
                matches!(kind, MessageType::MsgHeartbeatResponse | MessageType::MsgReadIndexResp);
            if is_response && read.attempt.is_none() {
                self.reads.remove(&key);
            }
        }
        if let Some(recorder) = self.recorder.as_ref().filter(|_| is_heartbeat(&message)) {
            let (local, peer) = (self.store_of(self.node.raft.id), self.store_of(message.to));
            envelope.kept = recorder.kept_ids_for_peer(local, peer, MAX_KEPT_IDS);
        }
        if envelope.context.is_some() || !envelope.kept.is_empty() {
            envelope.attach(&mut message);
        }
        message
    }

    /// Returns a span `raft.persist` for writing and syncing the entries and hard state of `ready`.
    /// It is disabled unless [`Ready::must_sync`]; a store that syncs more uses
    /// [`fsync_span`](Self::fsync_span).
    pub fn persist_span(&self, ready: &Ready) -> Span {
        if !ready.must_sync() {
            return Span::none();
        }
        self.fsync_tracer().span_of(Some(attribute(ready.entries().len())))
    }

    /// Returns a span `raft.persist` for any one fsync on the Raft loop.
    ///
    /// Raft needs no fsync for a new commit index, but many stores sync every hard state, also that of
    /// a [`LightReady`]. Such a store puts this span around each write to its log storage, instead of
    /// using [`persist_span`](Self::persist_span).
    pub fn fsync_span(&self) -> Span {
        self.fsync_tracer().span()
    }

    /// Returns the tracer for a writer thread. A span that was sent to that thread would include the wait
    /// in its queue.
    pub fn fsync_tracer(&self) -> FsyncTracer {
        FsyncTracer { store_id: self.store_id(), group_id: self.group_id }
    }

    /// Returns the wrapped node.
    pub fn into_inner(self) -> RawNode<T> {
        self.node
    }

    /// Shows the node to the recorder of its elections and silences.
    fn observe(
        &mut self,
        now: Instant,
        act: impl FnOnce(&mut GroupFacts, &Observed<'_>, &mut StateSpans<'_>),
    ) {
        let raft = View(&self.node.raft);
        let node = Observed { raft: &raft, store_ids: self.store_ids.as_deref(), now_ns: ns(now) };
        let mut spans = StateSpans { group_id: self.group_id, open: &mut self.state_spans };
        act(&mut self.facts, &node, &mut spans);
    }

    fn store_id(&self) -> i64 {
        id_attribute(self.store_of(self.node.raft.id))
    }

    fn store_of(&self, raft_id: u64) -> u64 {
        self.store_ids.as_ref().map_or(raft_id, |store_of| store_of(raft_id))
    }

    fn key(&self, request_context: &[u8]) -> u64 {
        self.reads.hasher().hash_one(request_context)
    }

    /// Notes that the Raft loop is running, and returns the time.
    fn enter(&mut self) -> Instant {
        let now = self.clock.now();
        stall::record_call(now);
        self.note_installed_snapshot();
        now
    }

    /// Records the node and the queue wait on the span of an attempt, which began with `known_store`.
    fn record_dequeued(&self, span: &Span, known_store: Option<i64>, queued: Duration) {
        let is_leader = self.node.raft.state == StateRole::Leader;
        tracing::record_all!(
            span,
            // Some subscribers would keep a repeated attribute twice.
            raft.store_id = Some(self.store_id()).filter(|store| Some(*store) != known_store),
            raft.region_id = self.group_id,
            raft.role = if is_leader { "leader" } else { "follower" },
            wait.mailbox_ns = attribute(queued.as_nanos()),
        );
    }

    /// Ends the attempts of the writes that are committed.
    fn end_committed_writes(&mut self, by: CommittedBy) {
        // A quorum has no time of its own.
        let raft = View(&self.node.raft);
        let leader = Observed { raft: &raft, store_ids: self.store_ids.as_deref(), now_ns: 0 };
        self.writes.commit(&leader, &mut self.voters, by, self.applier.as_ref());
    }

    /// Runs a call that reports an fsync to raft-rs, and ends the attempts that it commits.
    fn after_fsync<R>(&mut self, report: impl FnOnce(&mut RawNode<T>) -> R) -> R {
        // The host may have applied a membership change since it took the Ready.
        self.end_committed_writes(CommittedBy::Unknown);
        let result = report(&mut self.node);
        self.end_committed_writes(CommittedBy::Fsync);
        result
    }

    /// Records the quorum of each round that `ack` completes. `step` is that ack's span.
    fn record_read_quorums(&mut self, ack: &MessageView<'_>, now: Instant, step: &Span) {
        let raft = View(&self.node.raft);
        let leader =
            Observed { raft: &raft, store_ids: self.store_ids.as_deref(), now_ns: ns(now) };
        for_each_completed_round(&leader, ack, |round| {
            let read = self.reads.get(&self.reads.hasher().hash_one(round.context));
            let span = match read.and_then(|read| read.attempt.as_ref()) {
                Some(attempt) => &attempt.span,
                // The step is in the trace of its own round only.
                None if round.is_forwarded && round.context == ack.context => step,
                None => return,
            };
            if !span.is_disabled()
                && let Some(quorum) = Quorum::of_round(&leader, &mut self.voters, round, ack)
            {
                record_quorum(span, &quorum);
            }
        });
    }

    /// Ends the apply waits that a snapshot covers, once the host has advanced the node past it.
    fn note_installed_snapshot(&mut self) {
        let applied = self.node.raft.raft_log.applied;
        let installed = self.snapshot_index.take_if(|index| *index <= applied);
        if let (Some(index), Some(applier)) = (installed, &self.applier) {
            applier.applied_to(index);
        }
    }

    /// Files a forwarded read under the context of its `response`, if the leader has rewritten it.
    /// The read is found by the trace of the response's `cause`, or without one by its prefix.
    fn adopt_rewritten_context(&mut self, response: &Message, cause: Option<TraceContext>) {
        let Some(rctx) = request_context(response) else { return };
        let key = self.key(rctx);
        if self.reads.contains_key(&key) {
            return;
        }
        let candidates = self.reads.iter().filter_map(|(original, read)| {
            let has_prefix = read.forwarded?.is_rewritten_as(rctx);
            let is_match = match cause {
                Some(cause) => read.context?.trace_id == cause.trace_id,
                None => has_prefix,
            };
            is_match.then_some((!has_prefix, read.updated.0, *original))
        });
        // Of several attempts in one trace, the leader responds to the oldest first.
        if let Some(read) = candidates.min().and_then(|(.., original)| self.reads.remove(&original))
        {
            self.reads.insert(key, read);
        }
    }

    /// Handles the envelope of a received message, and returns the span of its step.
    fn receive(
        &mut self,
        message: &Message,
        envelope: Envelope,
        now: Instant,
        queued: Option<Duration>,
    ) -> Span {
        // A large message delays those behind it, so it gets a span even without a traced request.
        let bytes = payload_bytes(message);
        if envelope == Envelope::default() && bytes < LARGE_BYTES {
            return Span::none();
        }

        let sender = self.store_of(message.from);
        if let Some(recorder) = &self.recorder {
            let local = self.store_of(self.node.raft.id);
            recorder.keep_traces_from_peer(local, sender, &envelope.kept);
        }
        if envelope.context.is_none() && bytes < LARGE_BYTES {
            return Span::none();
        }

        let (kind, is_request) = match message.get_msg_type() {
            MessageType::MsgHeartbeat => ("heartbeat", true),
            MessageType::MsgHeartbeatResponse => ("heartbeat_response", false),
            MessageType::MsgReadIndex => ("read_index", true),
            MessageType::MsgAppend => ("append", true),
            MessageType::MsgAppendResponse => ("append_response", false),
            MessageType::MsgPropose => ("proposal", false),
            MessageType::MsgSnapshot => ("snapshot", false),
            _ => ("read_index_response", false),
        };
        let span = info_span!(
            parent: None,
            "raft.step",
            raft.store_id = self.store_id(),
            raft.region_id = self.group_id,
            "message.type" = kind,
            message.from_store = id_attribute(sender),
            message.kept_ns = (envelope.delay_ns > 0).then(|| attribute(envelope.delay_ns)),
            message.size_bytes = (bytes > 0).then(|| attribute(bytes)),
            wait.mailbox_ns = queued.map(|queued| attribute(queued.as_nanos())),
            quorum.completed_by = Empty,
            quorum.voters = Empty,
            quorum.missing = Empty,
        );
        if let Some(cause) = envelope.context {
            TraceContext::follow(&span, cause, "message");
        }
        if let Some(recorder) = self.recorder.as_ref().filter(|_| bytes >= LARGE_BYTES) {
            recorder.keep(&span);
        }
        let Some(cause) = envelope.context else { return span };

        // A node that records nothing passes the sender's context on.
        let context = || TraceContext::of(&span).or(Some(cause));
        let Some(rctx) = request_context(message) else {
            if let Some(context) = is_request.then(context).flatten() {
                self.writes.receive(message, context, now);
            }
            return span;
        };
        let (key, updated) = (self.key(rctx), (now, self.ticks));
        let has_room = self.reads.len() < MAX_READS;
        match self.reads.get_mut(&key) {
            Some(read) => (read.context, read.updated) = (context(), updated),
            None if is_request && has_room => {
                let read = Read { context: context(), updated, attempt: None, forwarded: None };
                self.reads.insert(key, read);
            }
            None => {}
        }
        span
    }

    /// Names `voter` on the reads that its ack has confirmed together with a later one. That ack is in
    /// the trace of the later read, which a flight recorder drops if it was fast.
    fn record_completing_voter(&self, voter: u64, confirmed_before: usize) {
        let confirmed = self.node.raft.read_states.get(confirmed_before..).unwrap_or_default();
        for state in confirmed.split_last().map_or(&[][..], |(_, earlier)| earlier) {
            let read = self.reads.get(&self.key(&state.request_ctx));
            if let Some(attempt) = read.and_then(|read| read.attempt.as_ref()) {
                attempt.span.record("message.from_store", id_attribute(self.store_of(voter)));
            }
        }
    }

    /// Ends the attempts that raft-rs has discarded because the term or the leader changed.
    fn fail_on_election(&mut self) {
        let epoch = (self.node.raft.term, self.node.raft.leader_id);
        if std::mem::replace(&mut self.epoch, epoch) != epoch {
            self.fail_reads("leader_changed", |read| read.attempt.is_some());
            self.writes.fail_on_election();
        }
    }

    fn fail_reads(&mut self, error_type: &'static str, has_failed: impl Fn(&Read) -> bool) {
        if !self.reads.values().any(&has_failed) {
            return;
        }
        // The next `ready` delivers these, whatever has happened since.
        let states = &self.node.raft.read_states;
        let confirmed: HashSet<_> =
            states.iter().map(|state| self.key(&state.request_ctx)).collect();
        let failed =
            self.reads.extract_if(|key, read| has_failed(read) && !confirmed.contains(key));
        failed.filter_map(|(_, read)| read.attempt).for_each(|attempt| attempt.fail(error_type));
    }
}

/// Converts an instant to nanoseconds since the origin of all clocks.
fn ns(instant: Instant) -> u64 {
    let elapsed = instant.saturating_duration_since(Stopwatch::instant(0));
    u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX)
}

/// Returns the size of the entries or the snapshot in a message, in bytes.
fn payload_bytes(message: &Message) -> usize {
    match message.get_msg_type() {
        MessageType::MsgAppend | MessageType::MsgPropose => {
            message.entries.iter().map(|entry| entry.data.len()).sum()
        }
        MessageType::MsgSnapshot => message.get_snapshot().data.len(),
        _ => 0,
    }
}

impl<T: Storage> Deref for TracedNode<T> {
    type Target = RawNode<T>;

    fn deref(&self) -> &RawNode<T> {
        &self.node
    }
}

impl<T: Storage> DerefMut for TracedNode<T> {
    fn deref_mut(&mut self) -> &mut RawNode<T> {
        &mut self.node
    }
}

impl<T: Storage> std::fmt::Debug for TracedNode<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "TracedNode(id {}, {} reads in flight)", self.node.raft.id, self.reads.len())
    }
}
