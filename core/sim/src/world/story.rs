//! A structured timeline of a run, for explaining a violation: leaders, leases, operations and
//! messages.
//!
//! It has fewer events than the log (`trace_log`) but keeps causality: each message has its send
//! time, and each response the state of its node. It is kept only for the interval passed to
//! [`World::keep_story`], and does not affect the run.

use std::collections::BTreeMap;
use std::ops::Range;

use raftlens_core::{Clock, LeaseState, MessageKind, Payload, RaftMessage, RegionId, RenewedBy};

use crate::history::Op;
use crate::world::World;
use crate::world::network::MessageLine;
use crate::world::observe::select;
use crate::world::read_quorums::ReadRounds;
use crate::world::requests::{AskRead, OpId, OpResult, Request, RequestBody};

/// The events of an interval in true-time order, and the operations that they refer to.
#[derive(Clone, Debug, Default)]
pub struct Story {
    /// The events.
    pub scenes: Vec<Scene>,
    /// The operations and their results.
    pub operations: BTreeMap<OpId, Operation>,
}

/// One event of a [`Story`].
#[derive(Clone, Debug, PartialEq)]
pub struct Scene {
    /// The time, in nanoseconds of true time.
    pub at_ns: u64,
    /// The node; `None` for a network-wide event.
    pub node: Option<u64>,
    /// The region, or zero.
    pub region: u64,
    /// The event.
    pub what: NodeEvent,
}

/// The kinds of event.
#[derive(Clone, Debug, PartialEq)]
pub enum NodeEvent {
    /// An operation was submitted to the node.
    Called(OpId),
    /// An operation completed on a peer in this state.
    Answered(OpId, ReplicaState),
    /// The node became the leader of a term.
    Leads {
        /// The term.
        term: u64,
    },
    /// The node stepped down.
    StepsDown {
        /// Its new term.
        term: u64,
    },
    /// A leader's lease was renewed, became suspect or expired early.
    Lease {
        /// The new state.
        state: LeaseState,
        /// The remaining time on the node's clock, in nanoseconds.
        left_ns: i64,
        /// The source of the last renewal.
        by: RenewedBy,
    },
    /// A message was sent.
    Sent(Message),
    /// A message was received.
    Received(Message),
    /// The node has applied its log up to this index.
    Applied {
        /// The index.
        index: u64,
    },
    /// A fault started or ended.
    Fault(String),
    /// The node lost power.
    Crashed,
    /// The node restarted.
    Started,
    /// An annotation from a script.
    Remark(String),
}

/// A message between nodes. Its send and receive events have the same number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The send sequence number, starting at 1; zero if it was sent before the story began.
    pub number: u64,
    /// The send time, in nanoseconds of true time.
    pub sent_ns: u64,
    /// The sending node.
    pub from: u64,
    /// The receiving node.
    pub to: u64,
    /// The message type.
    pub kind: MessageKind,
    /// The term.
    pub term: u64,
    /// The number of log entries.
    pub entries: usize,
    /// The log index; in a `MsgReadIndexResp`, the read index.
    pub index: u64,
    /// Whether it carries a read ID.
    pub is_for_read: bool,
    /// Whether it is a rejection.
    pub rejects: bool,
}

/// The state of a peer at one instant.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct ReplicaState {
    /// The term.
    pub term: u64,
    /// Whether it was the leader.
    pub is_leader: bool,
    /// The published commit index.
    pub commit: u64,
    /// The applied index.
    pub applied: u64,
    /// The lease state on the Raft thread.
    pub lease: Option<LeaseState>,
    /// The remaining lease time on the Raft thread, in nanoseconds.
    pub lease_left_ns: Option<i64>,
    /// The remaining time of the remote lease, in nanoseconds.
    pub reader_lease_left_ns: Option<i64>,
}

/// An operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The client; `None` for a script.
    pub client: Option<usize>,
    /// The target node.
    pub node: u64,
    /// The target region.
    pub region: u64,
    /// The key; empty for a leader transfer.
    pub key: Vec<u8>,
    /// The request.
    pub asked: Asked,
    /// The result.
    pub result: OpResult,
}

/// The request of an [`Operation`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Asked {
    /// A write of this value.
    Write(Vec<u8>),
    /// A read.
    Read(AskRead),
    /// A leader transfer to the peer on this node.
    Transfer(u64),
    /// An admin command with this name.
    Change(&'static str),
}

/// The last recorded state of a peer.
#[derive(Clone, Copy, Debug, Default)]
struct RecordedState {
    is_leader: bool,
    lease: Option<LeaseState>,
    /// The lease expiry on the node's clock, in nanoseconds.
    until_ns: i128,
}

/// Records a story while the world runs.
#[derive(Debug, Default)]
pub(crate) struct Timeline {
    span: Option<Range<u64>>,
    /// If set, the story has only these types of message, and no renewal of a valid lease.
    only_messages: Option<&'static [&'static str]>,
    scenes: Vec<Scene>,
    reported: BTreeMap<(u64, u64), RecordedState>,
    sent: u64,
    /// In-flight messages, each with its formatted text.
    in_flight: Vec<(String, Message)>,
    pub(super) read_rounds: ReadRounds,
}

impl Timeline {
    fn keeps(&self, now_ns: u64) -> bool {
        self.span.as_ref().is_some_and(|span| span.contains(&now_ns))
    }

    /// Whether the story has this time, and is not abridged.
    pub(super) fn keeps_all(&self, now_ns: u64) -> bool {
        self.keeps(now_ns) && self.only_messages.is_none()
    }

    fn keeps_message(&self, now_ns: u64, message: &RaftMessage) -> bool {
        self.keeps(now_ns)
            && self.only_messages.is_none_or(|kinds| kinds.contains(&message.kind().as_str()))
    }

    /// Leaves out what an idle cluster repeats: lease renewals, and all but these types of message.
    pub(crate) fn abridge(&mut self, messages: &'static [&'static str]) {
        self.only_messages = Some(messages);
    }

    fn push(&mut self, at_ns: u64, node: Option<u64>, region: u64, what: NodeEvent) {
        let is_left_out = self.only_messages.is_some()
            && matches!(what, NodeEvent::Lease { state: LeaseState::Valid, .. });
        if self.keeps(at_ns) && !is_left_out {
            self.scenes.push(Scene { at_ns, node, region, what });
        }
    }

    /// Records a send, and returns whether the story has it. It may later be dropped, held or duplicated.
    pub(crate) fn sent(&mut self, now_ns: u64, message: &RaftMessage) -> bool {
        if self.keeps_all(now_ns) {
            self.read_rounds.sent(message);
        }
        if !self.keeps_message(now_ns, message) {
            return false;
        }
        self.sent += 1;
        let reported = to_story_message(message, self.sent, now_ns);
        self.in_flight.push((MessageLine(message).to_string(), reported.clone()));
        let (node, region) = (Some(reported.from), message.region_id.0);
        self.push(now_ns, node, region, NodeEvent::Sent(reported));
        true
    }

    /// Drops the message that was sent last.
    pub(crate) fn lost_last(&mut self) {
        self.in_flight.pop();
    }

    /// Drops a held message: the oldest in-flight one with the same text.
    pub(crate) fn lost(&mut self, message: &RaftMessage) {
        if self.span.is_some() {
            let line = MessageLine(message).to_string();
            let found = self.in_flight.iter().position(|(sent, _)| *sent == line);
            found.map(|place| self.in_flight.remove(place));
        }
    }

    /// Records the arrival of the oldest in-flight message with the same text.
    pub(crate) fn received(&mut self, now_ns: u64, message: &RaftMessage) {
        if !self.keeps_message(now_ns, message) {
            return;
        }
        let line = MessageLine(message).to_string();
        let found = self.in_flight.iter().position(|(sent, _)| *sent == line);
        let reported = match found {
            Some(place) => self.in_flight.remove(place).1,
            None => to_story_message(message, 0, now_ns),
        };
        let (node, region) = (Some(reported.to), message.region_id.0);
        self.push(now_ns, node, region, NodeEvent::Received(reported));
    }
}

fn to_story_message(message: &RaftMessage, number: u64, sent_ns: u64) -> Message {
    let mut reported = Message {
        number,
        sent_ns,
        from: message.from.store_id,
        to: message.to.store_id,
        kind: message.kind(),
        term: 0,
        entries: 0,
        index: 0,
        is_for_read: false,
        rejects: false,
    };
    if let Payload::Raft(raft) = &message.payload {
        (reported.term, reported.index, reported.rejects) = (raft.term, raft.index, raft.reject);
        reported.entries = raft.entries.len();
        let is_asking = ["MsgReadIndex", "MsgReadIndexResp"].contains(&reported.kind.as_str());
        reported.is_for_read = is_asking || raft.context.len() == 16;
    }
    reported
}

/// Recording a story.
impl World {
    /// Records a story for an interval of true time.
    pub fn keep_story(&mut self, span: Range<u64>) {
        self.story.span = Some(span);
        // Start with the current state.
        for node in 1..=self.nodes() {
            self.record_changes(node, &self.regions_on(node));
        }
    }

    /// The start of the story, in nanoseconds of true time.
    pub fn story_began_ns(&self) -> u64 {
        self.story.span.as_ref().map_or(0, |span| span.start)
    }

    /// The story so far.
    pub fn story(&self) -> Story {
        let ids = (1..).map(OpId);
        let operations =
            ids.zip(&self.requests).map(|(op, request)| (op, self.to_story_operation(request)));
        Story { scenes: self.story.scenes.clone(), operations: operations.collect() }
    }

    /// Adds an annotation to the story.
    pub fn remark(&mut self, node: Option<u64>, words: impl Into<String>) {
        let (now_ns, words) = (self.now_ns(), words.into());
        self.story.push(now_ns, node, 0, NodeEvent::Remark(words));
    }

    /// The request IDs of these history operations.
    pub fn operation_ids(&self, operations: &[Op]) -> Vec<OpId> {
        let is_one = |request: &Request| {
            let op = request.history.and_then(|slot| self.history[slot].as_ref());
            op.is_some_and(|op| operations.contains(op))
        };
        let all = (1..).map(OpId).zip(&self.requests);
        all.filter(|(_, request)| is_one(request)).map(|(op, _)| op).collect()
    }

    fn to_story_operation(&self, request: &Request) -> Operation {
        let asked = match &request.what {
            RequestBody::Write(value) => Asked::Write(value.clone()),
            RequestBody::Read(ask) => Asked::Read(*ask),
            RequestBody::Admin(admin) => Asked::Change(admin.as_str()),
            RequestBody::Transfer(to) => {
                let region = self.known_region(request.region);
                let peer = region
                    .and_then(|region| region.peers.iter().find(|peer| peer.peer_id() == *to));
                Asked::Transfer(peer.map_or(0, |peer| peer.store_id))
            }
        };
        Operation {
            client: request.client,
            node: request.node,
            region: request.region,
            key: request.key.clone(),
            asked,
            result: request.result.clone(),
        }
    }

    /// The current state of a node's peer.
    fn replica_state(&self, id: u64, region: u64) -> ReplicaState {
        let node = self.node(id);
        let now = node.clock.monotonic_raw_now();
        let region = RegionId(region);
        let Some(running) = &node.running else { return ReplicaState::default() };
        let Some(fsm) = running.fsms.get(&region) else { return ReplicaState::default() };
        let peer = &fsm.peer;
        let delegate = running.ctx.meta.delegate(region);
        ReplicaState {
            term: peer.term(),
            is_leader: peer.is_leader(),
            commit: peer.storage().commit_index(),
            applied: peer.storage().applied_index(),
            lease: peer.is_leader().then(|| peer.leader_lease.state_at(now)),
            lease_left_ns: peer.leader_lease.remaining_ns(now),
            reader_lease_left_ns: delegate
                .and_then(|delegate| delegate.leader_lease.as_ref()?.remaining_ns(now)),
        }
    }

    pub(crate) fn record_call(&mut self, op: OpId) {
        let (node, region) = (self.request(op).node, self.request(op).region);
        self.story.push(self.truth.now_ns(), Some(node), region, NodeEvent::Called(op));
    }

    pub(crate) fn record_response(&mut self, op: OpId) {
        if !self.story.keeps(self.now_ns()) {
            return;
        }

        // A story has one result for each operation, so a late response replaces the timeout.
        if self.request(op).result == OpResult::GivenUp {
            let is_timeout =
                |scene: &Scene| matches!(scene.what, NodeEvent::Answered(other, _) if other == op);
            self.story.scenes.retain(|scene| !is_timeout(scene));
        }

        let request = self.request(op);
        // The consumer of a read index serves the value.
        let node = match request.what {
            RequestBody::Read(AskRead::Index { consumer }) => consumer,
            RequestBody::Read(_)
            | RequestBody::Write(_)
            | RequestBody::Transfer(_)
            | RequestBody::Admin(_) => request.node,
        };
        let (region, state) = (request.region, self.replica_state(node, request.region));
        self.story.push(self.now_ns(), Some(node), region, NodeEvent::Answered(op, state));
    }

    pub(crate) fn record_event(&mut self, node: Option<u64>, region: u64, what: NodeEvent) {
        self.story.push(self.truth.now_ns(), node, region, what);
    }

    /// Records the changes in a node's leadership and leases since the last call.
    pub(crate) fn record_changes(&mut self, id: u64, regions: &[RegionId]) {
        let now_ns = self.now_ns();
        if !self.story.keeps(now_ns) {
            return;
        }
        let World { nodes, story, .. } = self;
        let node = &nodes[id as usize - 1];
        let now = node.clock.monotonic_raw_now();
        let mut changes = Vec::new();
        for (region, fsm) in node.running.iter().flat_map(|running| select(&running.fsms, regions))
        {
            let (peer, region) = (&fsm.peer, region.0);
            let before = story.reported.get(&(id, region)).copied().unwrap_or_default();
            let is_leader = peer.is_leader();
            let lease = &peer.leader_lease;
            let left_ns = lease.remaining_ns(now).unwrap_or_default();
            let state = is_leader.then(|| lease.state_at(now));
            let until_ns = i128::from(now.as_ns()) + i128::from(left_ns);
            match (before.is_leader, is_leader) {
                (false, true) => changes.push((region, NodeEvent::Leads { term: peer.term() })),
                (true, false) => changes.push((region, NodeEvent::StepsDown { term: peer.term() })),
                (true, true) | (false, false) => {}
            }
            if let Some(state) = state {
                // A normal expiry is not an event: it was known at the renewal.
                let is_renewed = state == LeaseState::Valid && until_ns > before.until_ns;
                let is_other = before.lease != Some(state) && state == LeaseState::Suspect;
                if is_renewed || is_other {
                    let by = lease.renewed_by();
                    changes.push((region, NodeEvent::Lease { state, left_ns, by }));
                }
            }
            let reported = RecordedState { is_leader, lease: state, until_ns };
            story.reported.insert((id, region), reported);
        }
        for (region, what) in changes {
            self.story.push(now_ns, Some(id), region, what);
        }
    }
}
