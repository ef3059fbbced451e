//! One store: a counter replicated with raft-rs. The lines marked `raftlens` are the tracing.

use std::collections::HashMap;
use std::sync::mpsc as blocking;
use std::thread;
use std::time::Duration;

use anyhow::Result;
use protobuf::Message as _;
use raft::eraftpb::{Entry, Message};
use raft::storage::MemStorage;
use raft::{Config, RawNode, StateRole};
use raftlens_raft_rs::{ApplyTracer, ReadAttempt, TracedNode, WriteAttempt};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::timeout;

use crate::fault::{DELAY, Injector};
use crate::harness::{GET, Network, PUT, RAFT, is_via_follower};

const TICK: Duration = Duration::from_millis(50);

/// A request to the Raft loop, which responds with the log index to wait for.
enum Request {
    Read(oneshot::Sender<u64>, ReadAttempt),
    Write(oneshot::Sender<u64>, WriteAttempt),
}

/// Serves one linearizable read. raft-rs drops a ReadIndex request during an election, so it retries.
#[tracing::instrument(name = "raft.read", skip_all)] // raftlens
async fn read(
    raft: mpsc::UnboundedSender<Request>,
    mut applied: watch::Receiver<u64>,
) -> Option<()> {
    let index = loop {
        let (respond, response) = oneshot::channel();
        raft.send(Request::Read(respond, ReadAttempt::start())).ok()?; // raftlens
        if let Ok(index) = timeout(DELAY * 5 / 2, response).await {
            break index.ok()?;
        }
    };
    applied.wait_for(|applied| *applied >= index).await.ok().map(drop)
}

/// Serves one write.
#[tracing::instrument(name = "raft.write", skip_all)] // raftlens
async fn write(
    raft: mpsc::UnboundedSender<Request>,
    mut applied: watch::Receiver<u64>,
) -> Option<()> {
    let (respond, response) = oneshot::channel();
    raft.send(Request::Write(respond, WriteAttempt::start())).ok()?; // raftlens
    let index = response.await.ok()?;
    applied.wait_for(|applied| *applied >= index).await.ok().map(drop)
}

/// Applies committed entries on a thread of its own.
fn apply(
    committed: &blocking::Receiver<Vec<Entry>>,
    applied: &watch::Sender<u64>,
    tracer: &ApplyTracer,
    faults: &Injector,
) {
    for entries in committed {
        let _applying = tracer.apply(&entries); // raftlens
        if let Some(last) = entries.last() {
            faults.apply_delay().into_iter().for_each(thread::sleep);
            applied.send_replace(last.index);
        }
    }
}

struct Store {
    node: TracedNode<MemStorage>, // raftlens
    network: Network,
    /// The reads that wait for their index, by request context.
    reads: HashMap<Vec<u8>, oneshot::Sender<u64>>,
    /// The forwarded writes that wait for their index, by the data of their entry.
    forwarded: HashMap<Vec<u8>, oneshot::Sender<u64>>,
    committed: blocking::Sender<Vec<Entry>>,
}

impl Store {
    fn send(&mut self, messages: Vec<Message>) {
        for message in messages {
            let message = self.node.outgoing(message); // raftlens
            self.network.send(message.to, &message.write_to_bytes().expect("no required fields"));
        }
    }

    fn handle_ready(&mut self) -> Result<()> {
        let mut ready = self.node.ready();
        self.send(ready.take_messages());
        for state in ready.take_read_states() {
            if let Some(respond) = self.reads.remove(&state.request_ctx) {
                // The reader may have timed out.
                let _ = respond.send(state.index);
            }
        }
        self.commit(ready.take_committed_entries())?;
        let persisting = self.node.persist_span(&ready); // raftlens
        self.node.store().wl().append(ready.entries())?;
        if let Some(state) = ready.hs() {
            self.node.store().wl().set_hardstate(state.clone());
        }
        if ready.must_sync() {
            self.network.faults.fsync_delay().into_iter().for_each(thread::sleep);
        }
        drop(persisting);
        self.send(ready.take_persisted_messages());
        let mut light = self.node.advance(ready);
        self.send(light.take_messages());
        self.commit(light.take_committed_entries())
    }

    fn commit(&mut self, entries: Vec<Entry>) -> Result<()> {
        for entry in &entries {
            if let Some(respond) = self.forwarded.remove(&entry.data[..]) {
                let _ = respond.send(entry.index);
            }
        }
        Ok(self.committed.send(entries)?)
    }
}

pub(crate) async fn run(network: Network) -> Result<()> {
    let election_tick = (network.faults.election_timeout().as_millis() / TICK.as_millis()) as usize;
    let config = Config { election_tick, heartbeat_tick: 1, ..Config::new(network.id) };
    let storage = MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
    let logger = slog::Logger::root(slog::Discard, slog::o!());
    let mut node = TracedNode::new(RawNode::new(&config, storage, &logger)?); // raftlens
    node = node.with_stall_threshold(network.faults.stall_threshold()); // raftlens
    tokio::spawn(node.watch_runtime(tokio::time::sleep)); // raftlens
    if network.id == 1 {
        node.campaign()?;
    }
    let (committed, to_apply) = blocking::channel();
    let (publish, applied) = watch::channel(0);
    let (tracer, faults) = (node.apply_tracer(), network.faults.clone()); // raftlens
    thread::spawn(move || apply(&to_apply, &publish, &tracer, &faults));

    let (sender, mut requests) = mpsc::unbounded_channel();
    let mut store = Store {
        node,
        network: network.clone(),
        reads: HashMap::new(),
        forwarded: HashMap::new(),
        committed,
    };
    let mut ticks = tokio::time::interval(TICK);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    for serial in 0_u64.. {
        tokio::select! {
            _ = ticks.tick() => drop(store.node.tick()),
            Some(request) = requests.recv() => match request {
                Request::Read(respond, attempt) => {
                    let context = [network.id.to_be_bytes(), serial.to_be_bytes()].concat();
                    store.reads.insert(context.clone(), respond);
                    store.node.read_index(context, attempt); // raftlens
                }
                Request::Write(respond, attempt) => {
                    let data = [network.id.to_be_bytes(), serial.to_be_bytes()].concat();
                    let result = store.node.propose_traced(Vec::new(), data.clone(), attempt); // raftlens
                    if result.is_ok() && store.node.raft.state == StateRole::Leader {
                        let _ = respond.send(store.node.raft.raft_log.last_index());
                    } else if result.is_ok() && is_via_follower() {
                        store.forwarded.insert(data, respond);
                    }
                }
            },
            // Stale messages are dropped.
            datagram = network.receive() => match datagram? {
                (RAFT, body, _) => drop(store.node.step(Message::parse_from_bytes(&body)?)),
                (PUT, body, client) => {
                    network.serve(PUT, &body, client, write(sender.clone(), applied.clone()));
                }
                (GET, body, client) => {
                    network.serve(GET, &body, client, read(sender.clone(), applied.clone()));
                }
                _ => {}
            }
        }
        if store.node.has_ready() {
            store.handle_ready()?;
        }
    }
    Ok(())
}
