//! A traced group of three replicas, whose host follows the guide and makes no other call.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use raft::Config;
use raft::eraftpb::Message;
use raft::storage::MemStorage;
use raftlens_raft_rs::{ApplyTracer, ReadAttempt, TracedNode, WriteAttempt};
use raftlens_record::TimeSource;
use raftlens_record::recorder::FlightRecorder;
use tracing::Dispatch;
use tracing::dispatcher::with_default;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::layer::SubscriberExt as _;

/// A recorder's clock, in nanoseconds.
#[derive(Clone, Default)]
struct Clock(Arc<AtomicU64>);

impl TimeSource for Clock {
    fn now_ns(&self) -> u64 {
        1_000_000_000 + self.0.load(Ordering::Relaxed)
    }
}

/// Three processes, each with a flight recorder. That of store 1 is beside a logger at WARN.
pub(crate) struct Stores {
    pub(crate) recorders: [FlightRecorder; 3],
    dispatches: [Dispatch; 3],
    clock: Clock,
}

impl Stores {
    pub(crate) fn new() -> Stores {
        let clock = Clock::default();
        let recorders = [(); 3].map(|()| {
            let builder = FlightRecorder::builder().memory_bytes(4 << 20).baseline_per_second(0);
            builder.time(clock.clone()).poll_every(None).build()
        });
        let mut dispatches = recorders.clone().map(Dispatch::new);
        let logger = tracing_subscriber::registry().with(LevelFilter::WARN);
        dispatches[0] = Dispatch::new(recorders[0].beside(logger));
        Stores { dispatches, recorders, clock }
    }

    pub(crate) fn advance_ms(&self, ms: u64) {
        self.clock.0.fetch_add(ms * 1_000_000, Ordering::Relaxed);
    }
}

/// May change a message in transit, and returns whether it arrives.
pub(crate) type Network<'a> = &'a mut dyn FnMut(&mut Message) -> bool;

pub(crate) struct Group {
    pub(crate) nodes: [(TracedNode<MemStorage>, ApplyTracer); 3],
    dispatches: [Dispatch; 3],
    pub(crate) confirmed_reads: usize,
}

/// Replica ids are unique across groups, as in TiKV: their last digit is the store id.
pub(crate) fn store_of(raft_id: u64) -> u64 {
    raft_id % 10
}

impl Group {
    /// Starts a group whose leader is on store 1.
    pub(crate) fn new(stores: &Stores, group_id: u64) -> Group {
        let ids = [1, 2, 3].map(|store| group_id * 10 + store);
        let nodes = [0, 1, 2].map(|at| {
            let config = Config { election_tick: 10, heartbeat_tick: 1, ..Config::new(ids[at]) };
            let raw = crate::raw_node(&config, MemStorage::new_with_conf_state((ids, [])));
            let node = with_default(&stores.dispatches[at], || TracedNode::new(raw));
            let mut node = node.with_group_id(group_id).with_store_ids(store_of);
            let applier = node.apply_tracer();
            (node, applier)
        });
        let mut group = Group { nodes, dispatches: stores.dispatches.clone(), confirmed_reads: 0 };
        group.nodes[0].0.campaign().unwrap();
        group.settle(&mut |_| true);
        group
    }

    pub(crate) fn tick(&mut self, network: Network<'_>) {
        for ((node, _), dispatch) in self.nodes.iter_mut().zip(&self.dispatches) {
            with_default(dispatch, || node.tick());
        }
        self.settle(network);
    }

    pub(crate) fn read(&mut self, at: usize, context: Vec<u8>, network: Network<'_>) {
        with_default(&self.dispatches[at], || {
            let attempt = tracing::info_span!("raft.read").in_scope(ReadAttempt::start);
            self.nodes[at].0.read_index(context, attempt);
        });
        self.settle(network);
    }

    pub(crate) fn write(&mut self, at: usize, network: Network<'_>) {
        with_default(&self.dispatches[at], || {
            let attempt = tracing::info_span!("raft.write").in_scope(WriteAttempt::start);
            self.nodes[at].0.propose_traced(Vec::new(), vec![1], attempt).unwrap();
        });
        self.settle(network);
    }

    /// Delivers messages until no node has anything to do.
    pub(crate) fn settle(&mut self, network: Network<'_>) {
        while let Some(at) = self.nodes.iter().position(|(node, _)| node.has_ready()) {
            let dispatch = self.dispatches[at].clone();
            for mut message in with_default(&dispatch, || self.handle_ready(at)) {
                if network(&mut message) {
                    let to = store_of(message.to) as usize - 1;
                    with_default(&self.dispatches[to], || self.nodes[to].0.step(message)).unwrap();
                }
            }
        }
    }

    fn handle_ready(&mut self, at: usize) -> Vec<Message> {
        let (node, applier) = &mut self.nodes[at];
        let (mut ready, storage) = (node.ready(), node.store().clone());
        self.confirmed_reads += ready.read_states().len();
        if !ready.snapshot().is_empty() {
            storage.wl().apply_snapshot(ready.snapshot().clone()).unwrap();
        }
        storage.wl().append(ready.entries()).unwrap();
        let mut messages = ready.take_messages();
        messages.extend(ready.take_persisted_messages());
        drop(applier.apply(ready.committed_entries()));
        let mut light = node.advance(ready);
        drop(applier.apply(light.committed_entries()));
        node.advance_apply();
        storage.wl().set_hardstate(node.raft.hard_state());
        messages.extend(light.take_messages());
        messages.into_iter().map(|message| node.outgoing(message)).collect()
    }
}
