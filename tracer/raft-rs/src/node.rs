//! The wrapper around `RawNode`, which follows each read through its Raft messages.

use std::collections::HashMap;
use std::hash::BuildHasher as _;
use std::ops::{Deref, DerefMut};
use std::time::{Duration, Instant};

use foldhash::fast::RandomState;
use raft::eraftpb::{Message, MessageType};
use raft::{INVALID_ID, RawNode, Ready, StateRole, Storage};
use raftlens_record::TraceContext;
use raftlens_record::recorder::{FlightRecorder, KeptCursor};
use tracing::{Span, info_span};

use crate::apply::ApplyTracer;
use crate::attribute;
use crate::envelope::{Envelope, is_heartbeat, request_context};
use crate::read::ReadAttempt;
use crate::stall::StallDetector;

/// Maximum number of reads in flight that are traced.
const MAX_READS: usize = 65_536;
/// Maximum number of kept trace ids per message: 1 KiB.
const MAX_KEPT_IDS: usize = 64;
/// After a stall, all traces are kept for a quarter of its length, up to this limit. Requests that
/// waited in a socket during the stall are served then, and look fast to this process.
const MAX_KEEP_AFTER_STALL: Duration = Duration::from_millis(100);

/// A [`RawNode`] that traces reads. It dereferences to the node, and replaces its methods `tick`,
/// `step`, `read_index` and `ready`.
pub struct TracedNode<T: Storage> {
    node: RawNode<T>,
    group_id: Option<i64>,
    /// The reads that this node takes part in, by the hash of their request context.
    reads: HashMap<u64, Read, RandomState>,
    /// The term and leader at the last call.
    epoch: (u64, u64),
    ticks: u64,
    stalls: StallDetector,
    applier: Option<ApplyTracer>,
    recorder: Option<FlightRecorder>,
    /// For each peer, how many kept trace ids it has been sent.
    announced: HashMap<u64, KeptCursor, RandomState>,
}

/// A read in flight.
struct Read {
    /// The read's latest span on this node, which causes its next message.
    context: Option<TraceContext>,
    /// When that span ran, as a time and as a tick count.
    updated: (Instant, u64),
    /// Present on the node that serves the read.
    attempt: Option<ReadAttempt>,
}

impl<T: Storage> TracedNode<T> {
    /// Wraps `node`. Its Raft id becomes `raft.store_id`.
    pub fn new(node: RawNode<T>) -> Self {
        TracedNode {
            epoch: (node.raft.term, node.raft.leader_id),
            node,
            group_id: None,
            reads: HashMap::default(),
            ticks: 0,
            stalls: StallDetector::default(),
            applier: None,
            recorder: FlightRecorder::current(),
            announced: HashMap::default(),
        }
    }

    /// Sets the `raft.region_id` of reads, for a store with several Raft groups.
    #[must_use]
    pub fn with_group_id(mut self, id: u64) -> Self {
        self.group_id = Some(attribute(id));
        self
    }

    /// Returns the tracer for the code that applies entries. From then on, reads record their apply
    /// wait.
    pub fn apply_tracer(&mut self) -> ApplyTracer {
        let (store_id, applied) = (self.store_id(), self.node.raft.raft_log.applied);
        self.applier.get_or_insert_with(|| ApplyTracer::new(store_id, applied)).clone()
    }

    /// Calls [`RawNode::tick`]. Ticks must come at a fixed interval: a gap of more than two is
    /// recorded as a stall.
    pub fn tick(&mut self) -> bool {
        let now = self.enter();
        self.stalls.tick(now);
        self.ticks += 1;
        if self.recorder.is_none() {
            self.recorder = FlightRecorder::current();
        }
        let has_ready = self.node.tick();
        self.fail_reads_on_election();
        // raft-rs does not resend a lost ReadIndex message, and an election takes at most this long.
        let expired = self.ticks.saturating_sub(2 * self.node.raft.election_timeout() as u64);
        self.fail_reads("deadline_exceeded", |read| read.updated.1 < expired);
        has_ready
    }

    /// Calls [`RawNode::read_index`], as the given attempt. `rctx` must be unique in the group.
    pub fn read_index(&mut self, rctx: Vec<u8>, attempt: ReadAttempt) {
        let now = self.enter();
        self.fail_reads_on_election();
        let raft = &self.node.raft;
        let is_leader = raft.state == StateRole::Leader;
        tracing::record_all!(
            attempt.span,
            raft.store_id = self.store_id(),
            raft.region_id = self.group_id,
            raft.role = if is_leader { "leader" } else { "follower" },
            wait.mailbox_ns = attribute(now.saturating_duration_since(attempt.started).as_nanos()),
        );
        // raft-rs silently drops the request in the first two cases.
        if raft.leader_id == INVALID_ID {
            attempt.fail("no_leader");
        } else if is_leader && !raft.commit_to_current_term() {
            attempt.fail("new_leader");
        } else if !attempt.span.is_disabled() && self.reads.len() < MAX_READS {
            let context = TraceContext::of(&attempt.span);
            let read = Read { context, updated: (now, self.ticks), attempt: Some(attempt) };
            self.reads.insert(self.key(&rctx), read);
        }
        self.node.read_index(rctx);
    }

    /// Calls [`RawNode::step`], in a span `raft.step` if a traced read caused the message.
    ///
    /// # Errors
    ///
    /// Those of [`RawNode::step`].
    pub fn step(&mut self, mut message: Message) -> raft::Result<()> {
        let now = self.enter();
        let _span =
            Envelope::detach(&mut message).map(|envelope| self.receive(&message, envelope, now));
        let ack = (message.get_msg_type() == MessageType::MsgHeartbeatResponse)
            .then(|| (message.from, self.node.raft.read_states.len()));
        let result = self.node.step(message);
        if let Some((voter, confirmed_before)) = ack {
            self.record_completing_voter(voter, confirmed_before);
        }
        self.fail_reads_on_election();
        result
    }

    /// Calls [`RawNode::ready`], and ends the attempts that it confirms.
    pub fn ready(&mut self) -> Ready {
        let ready = self.node.ready();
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

    /// Adds trace context to a message. Call it for every message, just before sending it.
    #[must_use]
    pub fn outgoing(&mut self, mut message: Message) -> Message {
        let Some(key) = request_context(&message).map(|rctx| self.key(rctx)) else {
            return message;
        };
        let mut envelope = Envelope::default();
        if let Some(read) = self.reads.get(&key) {
            envelope.context = read.context;
            // After a tick, this may be a retransmission instead of a delayed message.
            if read.updated.1 == self.ticks {
                envelope.delay_ns = u64::try_from(read.updated.0.elapsed().as_nanos()).unwrap_or(0);
            }
            let kind = message.get_msg_type();
            let is_response =
                matches!(kind, MessageType::MsgHeartbeatResponse | MessageType::MsgReadIndexResp);
            if is_response && read.attempt.is_none() {
                self.reads.remove(&key);
            }
        }
        if let Some(recorder) = self.recorder.as_ref().filter(|_| is_heartbeat(&message)) {
            let cursor = self.announced.entry(message.to).or_default();
            envelope.kept = recorder.kept_ids_since(cursor, MAX_KEPT_IDS);
        }
        if envelope.context.is_some() || !envelope.kept.is_empty() {
            envelope.attach(&mut message);
        }
        message
    }

    /// Returns a span `raft.persist` for writing and syncing the entries and hard state of `ready`.
    /// It is disabled if there is nothing to sync.
    pub fn persist_span(&self, ready: &Ready) -> Span {
        if !ready.must_sync() {
            return Span::none();
        }
        let entries = attribute(ready.entries().len());
        info_span!(parent: None, "raft.persist", raft.store_id = self.store_id(), entries)
    }

    /// Returns the wrapped node.
    pub fn into_inner(self) -> RawNode<T> {
        self.node
    }

    fn store_id(&self) -> i64 {
        attribute(self.node.raft.id)
    }

    fn key(&self, request_context: &[u8]) -> u64 {
        self.reads.hasher().hash_one(request_context)
    }

    /// Notes that the Raft loop is running, records a preceding stall, and returns the time.
    fn enter(&mut self) -> Instant {
        let now = Instant::now();
        if let Some(stall) = self.stalls.call(now) {
            let (store_id, stall_ns) = (self.store_id(), attribute(stall.as_nanos()));
            let span = info_span!(parent: None, "raft.stall", raft.store_id = store_id, wait.mailbox_ns = stall_ns);
            if let Some(recorder) = &self.recorder {
                recorder.keep(&span);
                recorder.keep_all_for(MAX_KEEP_AFTER_STALL.min(stall / 4));
            }
        }
        now
    }

    /// Handles the envelope of a received message, and returns the span of its step.
    fn receive(&mut self, message: &Message, envelope: Envelope, now: Instant) -> Span {
        if let Some(recorder) = &self.recorder {
            recorder.keep_traces(&envelope.kept);
        }
        let (Some(cause), Some(rctx)) = (envelope.context, request_context(message)) else {
            return Span::none();
        };
        let (kind, is_request) = match message.get_msg_type() {
            MessageType::MsgHeartbeat => ("heartbeat", true),
            MessageType::MsgHeartbeatResponse => ("heartbeat_response", false),
            MessageType::MsgReadIndex => ("read_index", true),
            _ => ("read_index_response", false),
        };
        let span = info_span!(
            parent: None,
            "raft.step",
            raft.store_id = self.store_id(),
            "message.type" = kind,
            message.from_store = attribute(message.from),
            message.kept_ns = (envelope.delay_ns > 0).then(|| attribute(envelope.delay_ns)),
        );
        TraceContext::follow(&span, cause, "message");
        let (key, updated) = (self.key(rctx), (now, self.ticks));
        let has_room = self.reads.len() < MAX_READS;
        // A node that records nothing passes the sender's context on.
        let context = || TraceContext::of(&span).or(Some(cause));
        match self.reads.get_mut(&key) {
            Some(read) => (read.context, read.updated) = (context(), updated),
            None if is_request && has_room => {
                self.reads.insert(key, Read { context: context(), updated, attempt: None });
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
                attempt.span.record("message.from_store", attribute(voter));
            }
        }
    }

    /// Ends the attempts that raft-rs has discarded because the term or the leader changed.
    fn fail_reads_on_election(&mut self) {
        let epoch = (self.node.raft.term, self.node.raft.leader_id);
        if std::mem::replace(&mut self.epoch, epoch) != epoch {
            self.fail_reads("leader_changed", |read| read.attempt.is_some());
        }
    }

    fn fail_reads(&mut self, error_type: &'static str, has_failed: impl Fn(&Read) -> bool) {
        let failed = self.reads.extract_if(|_, read| has_failed(read));
        failed.filter_map(|(_, read)| read.attempt).for_each(|attempt| attempt.fail(error_type));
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
