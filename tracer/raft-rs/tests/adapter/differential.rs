//! A differential test: under one seeded schedule, plain, traced and mixed groups emit the same
//! messages, read states, hard states and committed entries. That holds for both kinds of traced node.
//!
//! Schedules lose, reorder and duplicate messages, and include partitions, restarts, log compaction,
//! leader transfers and joint configurations. `RAFTLENS_SEEDS=1000` runs more of them.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use protobuf::Message as _;
use raft::eraftpb::{
    ConfChangeSingle, ConfChangeType, ConfChangeV2, Entry, EntryType, Message, MessageType,
};
use raft::storage::MemStorage;
use raft::{Config, RawNode, ReadOnlyOption, SnapshotStatus};
use raftlens_raft_rs::{ApplyTracer, ReadAttempt, Request, TracedNode, WriteAttempt};
use raftlens_record::recorder::FlightRecorder;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tracing::Dispatch;

use crate::drop_in;

const REPLICAS: usize = 5;
const STEPS: u32 = 1_200;

#[allow(clippy::large_enum_variant, reason = "a run has five replicas")]
enum Replica {
    Plain(RawNode<MemStorage>),
    Traced(TracedNode<MemStorage>, ApplyTracer),
    DropIn(drop_in::RawNode<MemStorage>),
}

/// The kind of the replicas that have a subscriber.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wrapper {
    Traced,
    DropIn,
}

/// Calls a method that all kinds of replica have.
macro_rules! call {
    ($replica:expr, $($call:tt)*) => {
        match &mut $replica {
            Replica::Plain(node) => node.$($call)*,
            Replica::Traced(node, _) => node.$($call)*,
            Replica::DropIn(node) => node.$($call)*,
        }
    };
}

/// Handles the `Ready` of one kind of replica, whose type depends on that kind.
macro_rules! handle_ready {
    ($run:ident, $at:ident, $kind:ident) => {{
        macro_rules! node {
            () => {
                match &mut $run.replicas[$at] {
                    Replica::$kind(node, ..) => node,
                    _ => unreachable!("a replica keeps its kind"),
                }
            };
        }

        let mut ready = node!().ready();
        let storage = call!($run.replicas[$at], store().clone());
        ready
            .take_read_states()
            .into_iter()
            .for_each(|state| $run.emit("read state", ($at, state)));
        $run.send($at, ready.take_messages());
        if !ready.snapshot().is_empty() {
            storage.wl().apply_snapshot(ready.snapshot().clone()).unwrap();
            $run.configs[$at].applied = ready.snapshot().get_metadata().index;
        }
        storage.wl().append(ready.entries()).unwrap();
        if let Some(state) = ready.hs() {
            storage.wl().set_hardstate(state.clone());
            $run.emit("hard state", ($at, state.term, state.vote, state.commit));
        }
        $run.apply($at, &ready.take_committed_entries());
        $run.send($at, ready.take_persisted_messages());
        let mut light = node!().advance(ready);
        if let Some(commit) = light.commit_index() {
            storage.wl().mut_hard_state().commit = commit;
        }
        $run.send($at, light.take_messages());
        $run.apply($at, light.committed_entries());
        call!($run.replicas[$at], advance_apply());
    }};
}

/// What Raft emitted, in order: the kind of each output, and its content.
type History = Vec<(String, Vec<u8>)>;

struct Run<'a> {
    random: SmallRng,
    configs: Vec<Config>,
    replicas: Vec<Replica>,
    /// The subscriber of each traced replica.
    subscribers: &'a [Option<Dispatch>; REPLICAS],
    wrapper: Wrapper,
    /// The handlers on drop-in replicas, which end at random.
    requests: Vec<Request>,
    in_transit: Vec<Vec<u8>>,
    /// Which side of the partition each replica is on.
    sides: [bool; REPLICAS],
    history: History,
    envelopes: usize,
}

impl<'a> Run<'a> {
    fn new(seed: u64, subscribers: &'a [Option<Dispatch>; REPLICAS], wrapper: Wrapper) -> Run<'a> {
        let mut random = SmallRng::seed_from_u64(seed);
        let voters = [3, 5, 3, 1, 4][seed as usize % 5];
        let learners = voters + 1..=(voters + seed % 2).min(REPLICAS as u64);
        let (has_leases, pre_vote) = (random.random_bool(0.25), random.random());
        let check_quorum = random.random::<bool>() || has_leases;
        let config = |at: usize| Config {
            election_tick: 5,
            heartbeat_tick: 1,
            // With one possible timeout, raft-rs's own random numbers have no effect.
            min_election_tick: 5 + 3 * at,
            max_election_tick: 6 + 3 * at,
            read_only_option: [ReadOnlyOption::Safe, ReadOnlyOption::LeaseBased]
                [usize::from(has_leases)],
            pre_vote,
            check_quorum,
            ..Config::new(at as u64 + 1)
        };
        let mut run = Run {
            random,
            configs: (0..REPLICAS).map(config).collect(),
            replicas: Vec::new(),
            subscribers,
            wrapper,
            requests: Vec::new(),
            in_transit: Vec::new(),
            sides: [false; REPLICAS],
            history: Vec::new(),
            envelopes: 0,
        };
        for at in 0..REPLICAS {
            let storage = MemStorage::new_with_conf_state((1..=voters, learners.clone()));
            run.replicas.push(run.start(at, storage));
        }
        run
    }

    fn start(&self, at: usize, storage: MemStorage) -> Replica {
        let raw = crate::raw_node(&self.configs[at], storage);
        let Some(subscriber) = &self.subscribers[at] else { return Replica::Plain(raw) };
        if self.wrapper == Wrapper::DropIn {
            return Replica::DropIn(raw.into());
        }
        let mut node = tracing::dispatcher::with_default(subscriber, || TracedNode::new(raw));
        let applier = node.apply_tracer();
        Replica::Traced(node, applier)
    }

    fn emit(&mut self, kind: &str, content: impl std::fmt::Debug) {
        self.history.push((kind.to_owned(), format!("{content:?}").into_bytes()));
    }

    fn step(&mut self, number: u32) {
        let message = self.next_message();
        let anywhere = self.random.random_range(0..REPLICAS);
        let at = message.as_ref().map_or(anywhere, |message| message.to as usize - 1);
        let _default = self.subscribers[at].as_ref().map(tracing::dispatcher::set_default);
        match message {
            Some(message) => {
                let result = call!(self.replicas[at], step(message));
                self.emit("step", result);
            }
            None => self.act(at, number),
        }
        if self.random.random_bool(0.8) && call!(self.replicas[at], has_ready()) {
            self.handle_ready(at);
        }
        if number.is_multiple_of(5) && !self.requests.is_empty() {
            let request = self.requests.swap_remove(number as usize % self.requests.len());
            let _ = request.finish(if number.is_multiple_of(3) { Err(()) } else { Ok(()) });
        }
        // The collector publishes the ids that heartbeats carry.
        if let Some(recorder) = FlightRecorder::current().filter(|_| number.is_multiple_of(50)) {
            recorder.poll();
        }
    }

    fn next_message(&mut self) -> Option<Message> {
        if self.in_transit.is_empty() || self.random.random_bool(0.3) {
            return None;
        }
        let window = if self.random.random_bool(0.2) { self.in_transit.len() } else { 1 };
        let position = self.random.random_range(0..window);
        let message = Message::parse_from_bytes(&self.in_transit[position]).unwrap();
        if self.random.random_bool(0.97) {
            self.in_transit.remove(position);
        }
        let (from, to) = (message.from as usize - 1, message.to as usize - 1);
        let arrives = self.random.random_bool(0.95) && self.sides[from] == self.sides[to];
        if message.get_msg_type() == MessageType::MsgSnapshot {
            let status = if arrives { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
            call!(self.replicas[from], report_snapshot(message.to, status));
        }
        arrives.then_some(message)
    }

    /// Does something at one replica that no message has caused.
    fn act(&mut self, at: usize, number: u32) {
        let other = self.random.random_range(2..=REPLICAS as u64);
        let storage = call!(self.replicas[at], store().clone());
        match self.random.random_range(0..100) {
            0..50 => {
                let has_ready = call!(self.replicas[at], tick());
                self.emit("tick", has_ready);
            }
            50..75 => self.read(at, number),
            75..87 => {
                let data = number.to_le_bytes().into();
                let result = match &mut self.replicas[at] {
                    Replica::Traced(node, _) if !number.is_multiple_of(7) => {
                        let write = tracing::info_span!("raft.write");
                        node.propose_traced(vec![], data, write.in_scope(WriteAttempt::start))
                    }
                    Replica::DropIn(node) => {
                        self.requests.push(raftlens_raft_rs::Replica::default().start_write());
                        node.propose(vec![], data)
                    }
                    replica => call!(*replica, propose(vec![], data)),
                };
                self.emit("proposal", result);
            }
            87..90 => {
                use ConfChangeType::{AddLearnerNode, AddNode, RemoveNode};
                let mut change = ConfChangeV2::default();
                // Replica 1 is never removed, so the group keeps a voter.
                for node_id in other..=(other + u64::from(number % 2)).min(REPLICAS as u64) {
                    let kinds = [AddNode, AddNode, AddLearnerNode, RemoveNode];
                    let change_type = kinds[self.random.random_range(0..kinds.len())];
                    change.changes.push(ConfChangeSingle {
                        change_type,
                        node_id,
                        ..Default::default()
                    });
                }
                let result = call!(self.replicas[at], propose_conf_change(vec![], change));
                self.emit("proposal", result);
            }
            90..92 => call!(self.replicas[at], transfer_leader(other)),
            92 => self.sides[at] = true,
            93..95 => self.sides = [false; REPLICAS],
            95..99 => {
                let applied = self.configs[at].applied;
                if applied > 1 {
                    storage.wl().compact(applied).unwrap();
                }
            }
            _ => {
                self.replicas[at] = self.start(at, storage);
                self.emit("restart", at);
            }
        }
    }

    fn read(&mut self, at: usize, number: u32) {
        // Contexts that could be mistaken for an envelope, or for raft-rs's own marker.
        let prefixes: [&[u8]; 3] =
            [b"", b"rl\x01 with as many bytes as a whole envelope", b"CampaignTransfer"];
        let context = [prefixes[number as usize % 3], &number.to_le_bytes()].concat();
        match &mut self.replicas[at] {
            Replica::Plain(node) => node.read_index(context),
            Replica::DropIn(node) => {
                self.requests.push(raftlens_raft_rs::Replica::default().start_read());
                node.read_index(context);
            }
            Replica::Traced(node, _) if number.is_multiple_of(7) => {
                node.read_index(context, ReadAttempt::untraced());
            }
            Replica::Traced(node, _) => {
                node.read_index(
                    context,
                    tracing::info_span!("raft.read").in_scope(ReadAttempt::start),
                );
            }
        }
    }

    fn handle_ready(&mut self, at: usize) {
        match self.replicas[at] {
            Replica::Plain(_) => handle_ready!(self, at, Plain),
            Replica::Traced(..) => handle_ready!(self, at, Traced),
            Replica::DropIn(_) => handle_ready!(self, at, DropIn),
        }
    }

    fn apply(&mut self, at: usize, entries: &[Entry]) {
        if let Replica::Traced(_, applier) = &self.replicas[at] {
            drop(applier.apply(entries));
        }
        for entry in entries {
            self.emit("entry", (at, entry.index, entry.term, &entry.data));
            self.configs[at].applied = entry.index;
            if entry.get_entry_type() != EntryType::EntryConfChangeV2 {
                continue;
            }
            let change = ConfChangeV2::parse_from_bytes(&entry.data).unwrap();
            if let Ok(state) = call!(self.replicas[at], apply_conf_change(&change)) {
                if !state.voters_outgoing.is_empty() {
                    self.emit("joint configuration", at);
                }
                call!(self.replicas[at], store().wl().set_conf_state(state));
            }
        }
    }

    /// Sends messages with their envelopes, and adds them to the history without.
    fn send(&mut self, at: usize, messages: Vec<Message>) {
        for message in messages {
            let bytes = message.write_to_bytes().unwrap();
            let kind = format!("{:?}", message.get_msg_type());
            let sent = match &mut self.replicas[at] {
                Replica::Plain(_) | Replica::DropIn(_) => bytes.clone(),
                Replica::Traced(node, _) => node.outgoing(message).write_to_bytes().unwrap(),
            };
            self.envelopes += usize::from(sent != bytes);
            self.in_transit.push(sent);
            self.history.push((kind, bytes));
        }
    }
}

/// Returns the history of a schedule, and the number of messages that had an envelope.
fn run(
    seed: u64,
    subscribers: &[Option<Dispatch>; REPLICAS],
    wrapper: Wrapper,
) -> (History, usize) {
    let mut run = Run::new(seed, subscribers, wrapper);
    // A few schedules trip an assertion of raft-rs. They must do so in every variant.
    if catch_unwind(AssertUnwindSafe(|| (0..STEPS).for_each(|number| run.step(number)))).is_err() {
        run.emit("panic", ());
    }
    (run.history, run.envelopes)
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn tracing_does_not_change_what_raft_emits_long_test() {
    let seeds = std::env::var("RAFTLENS_SEEDS").map_or(30, |seeds| seeds.parse().unwrap());
    // The first recorder keeps running out of blocks.
    let recorders = [1 << 16, 2 << 20, 2 << 20, 2 << 20, 2 << 20].map(|bytes| {
        let recorder = FlightRecorder::builder().memory_bytes(bytes).poll_every(None).build();
        recorder.keep_all_for(Duration::from_secs(86_400));
        recorder
    });
    let subscribers = |mask: u64| {
        std::array::from_fn(|at| {
            (mask >> at & 1 == 1).then(|| Dispatch::new(recorders[at].clone()))
        })
    };
    let mut counts = BTreeMap::<String, u64>::new();
    for seed in 0..seeds {
        let (expected, _) = run(seed, &subscribers(0), Wrapper::Traced);
        let masks = [0b11111, 1 + seed * 7 % 30];
        let variants =
            [Wrapper::Traced, Wrapper::DropIn].map(|kind| masks.map(|mask| (kind, mask)));
        for (wrapper, mask) in variants.into_iter().flatten() {
            let (history, envelopes) = run(seed, &subscribers(mask), wrapper);
            let difference = (0..history.len().max(expected.len()))
                .map(|at| (expected.get(at), history.get(at)))
                .find(|(expected, found)| expected != found);
            assert_eq!(difference, None, "seed {seed}, {wrapper:?} replicas {mask:05b}");
            *counts.entry("envelope".to_owned()).or_default() += envelopes as u64;
            for recorder in &recorders {
                assert_eq!(recorder.open_traces(Duration::ZERO).spans, [], "seed {seed}");
            }
        }
        expected.into_iter().for_each(|(kind, _)| *counts.entry(kind).or_default() += 1);
    }

    // The drop-in nodes were recording meanwhile: only they record a start.
    let dump = drop_in::dump(&recorders[1..2]);
    assert!(dump.spans.iter().any(|span| &*span.name == "raft.start"));

    let covered = ["envelope", "read state", "MsgReadIndexResp", "MsgSnapshot", "MsgTimeoutNow"];
    for kind in covered.into_iter().chain(["joint configuration", "restart"]) {
        assert!(counts.contains_key(kind), "no schedule had a {kind}: {counts:?}");
    }
    assert!(counts.get("panic").is_none_or(|panics| *panics <= seeds / 5), "{counts:?}");
}
