//! A test harness of three peers without threads, with manual message delivery and time.
//!
//! The peers depend only on their seed and the order of calls, so a test can hold one message,
//! inspect the state and release it.

mod determinism;
mod leader_reads;
mod leases;
mod nonsense;
mod replica_reads;
mod role_changes;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use raft::eraftpb::MessageType;
use rand::SeedableRng;
use rand::rngs::SmallRng;
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::*;
use crate::apply::{ApplyTask, apply};
use crate::clock::{Clock, ClockHandle, ManualClock};
use crate::engine::{Durability, MemoryEngine, MemorySnapshot, WriteBatch};
use crate::ids::{ReadIdGen, StoreId};
use crate::lease::state::LeaseState;
use crate::local_reader::delegate::StoreMeta;
use crate::peer::context::Effects;
use crate::peer::round::Written;
use crate::region::RegionEpoch;
use crate::request::callback::{Callback, ReadMode, ReadResponse, ReadValue, WriteResponse};
use crate::request::{Body, Mutation, RaftCmdRequest, ReadCommand, RequestHeader};
use crate::router::message::{CasualMessage, MessageKind, PeerMsg, RaftMessage};
use crate::rules::Rules;
use crate::trace::context::Tracer;

const REGION: RegionId = RegionId(1);
const NODES: usize = 3;

type Reading = oneshot::Receiver<ReadResponse<MemorySnapshot>>;
type Writing = oneshot::Receiver<WriteResponse>;

/// A store with its one peer.
struct Node {
    fsm: PeerFsm<MemoryEngine>,
    ctx: PollContext<MemoryEngine>,
    /// Tasks queued while the apply worker is paused.
    to_apply: VecDeque<ApplyTask>,
    is_apply_paused: bool,
    /// The tasks that it has sent to PD.
    asked: Vec<PdTask>,
}

/// The action for messages that match a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Delivery {
    Lost,
    Held,
}

/// Matches messages by sender, receiver and type; `None` matches any.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Rule {
    from: Option<u64>,
    to: Option<u64>,
    kind: Option<MessageType>,
}

/// Three nodes, 1 to 3, and the network between them.
struct Group {
    nodes: Vec<Node>,
    clock: ManualClock,
    network: VecDeque<RaftMessage>,
    rules: Vec<(Rule, Delivery)>,
    held: Vec<RaftMessage>,
    /// Every message sent, whether or not it was delivered.
    sent: Vec<RaftMessage>,
    config: Config,
    seed: u64,
}

fn region() -> Region {
    let peer = |id| PeerMeta { id, store_id: id, ..PeerMeta::default() };
    Region {
        id: REGION.0,
        epoch: RegionEpoch { conf_ver: 1, version: 1 },
        peers: (1..=NODES as u64).map(peer).collect(),
        ..Region::default()
    }
}

impl Node {
    fn new(id: u64, engine: MemoryEngine, group: &Group, votes_from: Instant) -> Node {
        let ctx = PollContext {
            store_id: StoreId(id),
            config: Arc::new(group.config.clone()),
            cluster: Default::default(),
            refused: Arc::default(),
            disk_space: Default::default(),
            engine: engine.clone(),
            clock: ClockHandle(Arc::new(group.clock.clone())),
            now: group.clock.monotonic_raw_now(),
            ids: ReadIdGen::new(group.seed ^ id << 32),
            meta: StoreMeta::default(),
            pd: crate::pd::Pd::default(),
            tracer: Tracer::default(),
            log: Default::default(),
            watchdog: crate::trace::watchdog::Watchdog::start(
                StoreId(id),
                true,
                &Config::default(),
            ),
            meter: Default::default(),
            between_work_since: None,
            votes_from,
            rules: Rules::ALL_ON,
            seeds: SmallRng::seed_from_u64(1),
            effects: Effects::default(),
        };
        let storage = PeerStorage::load(engine, REGION, PeerId(id)).unwrap().unwrap();
        let meta = *region().peer(PeerId(id)).unwrap();
        let peer = Peer::new(meta, storage, false, &ctx, group.seed).unwrap();
        let fsm = PeerFsm { peer, has_ready: true };
        let (to_apply, asked) = (VecDeque::new(), Vec::new());
        Node { fsm, ctx, to_apply, is_apply_paused: false, asked }
    }
}

impl Group {
    /// Three nodes without a leader. Only reads and writes renew leases.
    fn new(seed: u64) -> Group {
        let config = Config { renew_lease_by_tick: false, ..Config::default() };
        config.validate().unwrap();
        let clock = ManualClock::new(Instant::from_ns(1_000_000_000));
        let mut group = Group {
            nodes: Vec::new(),
            clock,
            network: VecDeque::new(),
            rules: Vec::new(),
            held: Vec::new(),
            sent: Vec::new(),
            config,
            seed,
        };
        for id in 1..=NODES as u64 {
            let engine = MemoryEngine::new();
            let mut batch = WriteBatch::new();
            PeerStorage::<MemoryEngine>::bootstrap(&mut batch, &region());
            engine.write(&batch, Durability::Synced).unwrap();
            let node = Node::new(id, engine, &group, Instant::default());
            group.nodes.push(node);
        }
        group
    }

    /// Three nodes, of which node 1 leads and all have applied its first entry.
    fn led() -> Group {
        let mut group = Group::new(7);
        group.elect(1);
        group.settle();
        group
    }

    fn node(&mut self, id: u64) -> &mut Node {
        &mut self.nodes[id as usize - 1]
    }

    fn peer(&mut self, id: u64) -> &mut Peer<MemoryEngine> {
        &mut self.node(id).fsm.peer
    }

    fn now(&self) -> Instant {
        self.clock.monotonic_raw_now()
    }

    fn elect(&mut self, id: u64) {
        self.tell(id, PeerMsg::Casual(CasualMessage::Campaign));
        assert!(self.peer(id).is_leader());
    }

    /// Runs two heartbeat rounds without advancing the clock, so that all peers apply the last
    /// commit.
    fn settle(&mut self) {
        for _ in 0..2 * self.config.heartbeat_ticks {
            for id in 1..=NODES as u64 {
                self.tell(id, PeerMsg::Tick);
            }
        }
    }

    /// Advances time by `count` ticks.
    fn pass_ticks(&mut self, count: usize) {
        for _ in 0..count {
            self.clock.advance(self.config.base_tick);
            for id in 1..=NODES as u64 {
                self.tell(id, PeerMsg::Tick);
            }
        }
    }

    /// Delivers a message to a node and runs until the group is quiescent.
    fn tell(&mut self, id: u64, message: PeerMsg<MemorySnapshot>) {
        self.poll(id, vec![message]);
        self.carry();
    }

    fn carry(&mut self) {
        loop {
            if let Some(message) = self.network.pop_front() {
                let to = message.to.store_id;
                self.poll(to, vec![PeerMsg::RaftMessage(Box::new(message))]);
                continue;
            }
            let applying = self
                .nodes
                .iter()
                .position(|node| !node.is_apply_paused && !node.to_apply.is_empty());
            let Some(place) = applying else { return };
            let node = &mut self.nodes[place];
            let task = node.to_apply.pop_front().unwrap();
            if let Some(result) = apply(&node.ctx.engine, task).unwrap() {
                self.poll(place as u64 + 1, vec![PeerMsg::ApplyRes(result)]);
            }
        }
    }

    fn poll(&mut self, id: u64, mut messages: Vec<PeerMsg<MemorySnapshot>>) {
        let now = self.now();
        let node = self.node(id);
        node.ctx.now = now;
        PeerFsmDelegate { fsm: &mut node.fsm, ctx: &mut node.ctx }.handle_msgs(&mut messages);
        loop {
            let node = self.node(id);
            let is_ready =
                PeerFsmDelegate { fsm: &mut node.fsm, ctx: &mut node.ctx }.collect_ready();
            self.flush(id);
            if !is_ready {
                return;
            }
            let node = self.node(id);
            PeerFsmDelegate { fsm: &mut node.fsm, ctx: &mut node.ctx }.post_write(&Written::Done);
            self.flush(id);
        }
    }

    fn flush(&mut self, id: u64) {
        let node = self.node(id);
        let effects = std::mem::take(&mut node.ctx.effects);
        assert_eq!(effects.fault, None);
        let durability = if effects.must_sync { Durability::Synced } else { Durability::Unsynced };
        node.ctx.engine.write(&effects.writes, durability).unwrap();
        node.to_apply.extend(effects.apply);
        node.asked.extend(effects.pd);
        for message in effects.messages {
            self.check_leaving(&message);
            self.sent.push(message.clone());
            let delivery = self.rules.iter().find(|(rule, _)| rule.matches(&message));
            match delivery.map(|(_, delivery)| delivery) {
                Some(Delivery::Lost) => {}
                Some(Delivery::Held) => self.held.push(message),
                None => self.network.push_back(message),
            }
        }
    }

    /// Asserts the invariants that must hold when a message is sent.
    fn check_leaving(&mut self, message: &RaftMessage) {
        let sender = self.peer(message.from.id);
        if message.kind() == MessageKind::Raft(MessageType::MsgTimeoutNow) {
            assert!(sender.leader_lease.is_suspect(), "rule L6");
        }
        let crate::router::message::Payload::Raft(raft) = &message.payload else { return };
        // A commit index is published before any message reveals it (rule X1).
        assert!(sender.storage().commit_index() >= raft.commit.min(sender.storage().last_index()));
    }

    fn rule(&mut self, rule: Rule, delivery: Delivery) {
        self.rules.push((rule, delivery));
    }

    /// Holds messages of this type to this node from now on.
    fn hold(&mut self, kind: MessageType, to: u64) {
        self.rule(Rule { to: Some(to), kind: Some(kind), ..Rule::default() }, Delivery::Held);
    }

    /// Partitions a node.
    fn cut(&mut self, id: u64) {
        self.rule(Rule { from: Some(id), ..Rule::default() }, Delivery::Lost);
        self.rule(Rule { to: Some(id), ..Rule::default() }, Delivery::Lost);
    }

    fn cut_between(&mut self, one: u64, other: u64) {
        for (from, to) in [(one, other), (other, one)] {
            self.rule(Rule { from: Some(from), to: Some(to), kind: None }, Delivery::Lost);
        }
    }

    /// Removes all rules and delivers the held messages.
    fn release(&mut self) {
        self.rules.clear();
        self.network.extend(self.held.drain(..));
        self.carry();
    }

    fn pause_apply(&mut self, id: u64) {
        self.node(id).is_apply_paused = true;
    }

    fn resume_apply(&mut self, id: u64) {
        self.node(id).is_apply_paused = false;
        self.carry();
    }

    /// Crashes and restarts a node.
    fn restart(&mut self, id: u64) {
        let engine = self.node(id).ctx.engine.clone();
        engine.crash();
        self.node(id).fsm.peer.stop();
        let votes_from = self.now() + self.config.election_timeout();
        let node = Node::new(id, engine, self, votes_from);
        *self.node(id) = node;
    }

    fn command(
        &mut self,
        id: u64,
        change: impl FnOnce(&mut RequestHeader),
        body: Body,
        callback: Callback<MemorySnapshot>,
    ) {
        let mut header = RequestHeader {
            region_id: REGION,
            peer_id: PeerId(id),
            store_id: StoreId(id),
            epoch: region().epoch,
            ..RequestHeader::default()
        };
        change(&mut header);
        let request = RaftCmdRequest { header, body };
        let sent_at = self.now();
        let deadline = Some(sent_at + self.config.deadline);
        let command = RaftCommand { request, callback, sent_at, trace: None, deadline };
        self.tell(id, PeerMsg::RaftCommand(Box::new(command)));
    }

    /// Reads `k` on a node's Raft thread, bypassing the local reader.
    fn read(&mut self, id: u64) -> Reading {
        self.read_with(id, |_| {})
    }

    fn replica_read(&mut self, id: u64) -> Reading {
        self.read_with(id, |header| header.replica_read = true)
    }

    fn read_with(&mut self, id: u64, change: impl FnOnce(&mut RequestHeader)) -> Reading {
        let (callback, reading) = Callback::read(REGION);
        self.command(id, change, Body::Read(ReadCommand::Get { key: b"k".to_vec() }), callback);
        reading
    }

    fn write(&mut self, id: u64, value: &str) -> Writing {
        let (callback, writing) = Callback::write(REGION);
        let mutation = Mutation { key: b"k".to_vec(), value: Some(value.into()) };
        self.command(id, |_| {}, Body::Write(vec![mutation]), callback);
        writing
    }

    fn transfer(&mut self, from: u64, to: u64) {
        let (callback, _asked) = Callback::write(REGION);
        self.command(from, |_| {}, Body::TransferLeader(PeerId(to)), callback);
    }

    fn lease_state(&mut self, id: u64) -> LeaseState {
        let now = self.now();
        self.peer(id).leader_lease.state_at(now)
    }

    /// The number of ReadIndex heartbeat rounds that a leader has sent.
    fn rounds(&self, leader: u64) -> usize {
        let to = leader % NODES as u64 + 1;
        let carries_read = |message: &&RaftMessage| match &message.payload {
            crate::router::message::Payload::Raft(raft) => {
                raft.get_msg_type() == MessageType::MsgHeartbeat && !raft.context.is_empty()
            }
            _ => false,
        };
        let mine = |message: &&RaftMessage| message.from.id == leader && message.to.id == to;
        self.sent.iter().filter(mine).filter(carries_read).count()
    }

    fn count_sent(&self, kind: MessageType) -> usize {
        self.sent.iter().filter(|message| message.kind() == MessageKind::Raft(kind)).count()
    }
}

impl Rule {
    fn matches(&self, message: &RaftMessage) -> bool {
        self.from.is_none_or(|from| from == message.from.id)
            && self.to.is_none_or(|to| to == message.to.id)
            && self.kind.is_none_or(|kind| MessageKind::Raft(kind) == message.kind())
    }
}

/// The mode and value of a completed read.
fn answer(reading: &mut Reading) -> (ReadMode, Option<String>) {
    let response = reading.try_recv().expect("an answer");
    match response.result.expect("no error") {
        ReadValue::Value(value) => {
            let mode = response.mode.expect("a mode");
            (mode, value.map(|value| String::from_utf8(value).unwrap()))
        }
        other => panic!("{other:?}"),
    }
}

fn mode(reading: &mut Reading) -> ReadMode {
    answer(reading).0
}

fn error(reading: &mut Reading) -> Error {
    reading.try_recv().expect("an answer").result.expect_err("an error")
}

/// Whether a read is still pending.
fn waits(reading: &mut Reading) -> bool {
    matches!(reading.try_recv(), Err(TryRecvError::Empty))
}
