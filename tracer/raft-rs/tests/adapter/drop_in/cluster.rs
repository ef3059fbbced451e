//! Three stores in simulated time, with clients and one fault. Their loops are futures that one thread polls.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Waker};

use raft::Config;
use raft::eraftpb::{Entry, Message};
use raft::storage::MemStorage;
use raftlens_record::model::TraceSet;
use raftlens_record::recorder::FlightRecorder;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tracing::Dispatch;

use super::RawNode;

const MS: u64 = 1_000_000;
/// The resolution of the simulation, and the normal time of a message and an fsync.
const STEP_NS: u64 = MS / 2;
const TICK_NS: u64 = 100 * MS;
const POLL_NS: u64 = 15 * MS;
const DEADLINE_NS: u64 = 1_000 * MS;
const FAULT_START_NS: u64 = 3_000 * MS;
const FAULT_NS: u64 = 600 * MS;
/// The time that a slow fsync, apply or message takes.
const SLOW_NS: u64 = 60 * MS;
const HEALED_NS: u64 = 4_300 * MS;
const END_NS: u64 = 4_400 * MS;

/// A fault of store 1, which is the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    None,
    SlowDisk,
    SlowApply,
    /// The same, and the loop then takes a while to get back to its mailbox.
    SlowApplyAndReturn,
    SlowLinks,
    /// Links that are slow enough to matter beside a batch or a poll.
    VerySlowLinks,
    /// A partition that outlasts an election, after which the transport delivers all messages.
    HealedPartition,
    BlockedThread,
    /// The others still last at the dump.
    HungThread,
    HungDisk,
    CutOff,
    /// The same, with an election timeout that expires.
    Partition,
}

/// How a store handles a `Ready`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Loop {
    /// It persists and applies on the Raft loop.
    Inline,
    /// Other threads persist and apply, and waiting reads share a ReadIndex.
    Pipelined,
    /// The same, but it syncs each hard state too, and keeps its messages and committed entries until then.
    InOrder,
}

/// The way in which a store passes its requests and messages to Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Intake {
    AtOnce,
    /// It keeps its requests until the next tick.
    Batched,
    /// It looks at its mailbox on a timer.
    Polled,
    /// It steps its messages on the node of raft-rs.
    PastWrapper,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Scenario {
    pub(super) seed: u64,
    pub(super) fault: Fault,
    pub(super) raft_loop: Loop,
    pub(super) intake: Intake,
    /// The store that serves the requests.
    pub(super) server: usize,
    /// Whether they are writes. Otherwise they are reads, beside writes that no handler marks.
    pub(super) marks_writes: bool,
}

/// The requests as their clients counted them.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Counts {
    pub(super) requests: usize,
    pub(super) failed: usize,
}

type Reply = Rc<Cell<bool>>;
type Task = Pin<Box<dyn Future<Output = ()>>>;

enum Event {
    Read(Reply),
    Write(Reply),
    Raft(Box<Message>),
    /// The number of a `Ready`, with the messages and committed entries that waited for it.
    Synced(u64, Vec<Message>, Vec<Entry>),
    Applied(u64),
}

struct World {
    scenario: Scenario,
    clock: Arc<AtomicU64>,
    /// The events of each store, with the times at which they arrive.
    mailboxes: [RefCell<VecDeque<(u64, Event)>>; 3],
    counts: RefCell<Counts>,
}

impl World {
    fn now(&self) -> u64 {
        self.clock.load(Ordering::Relaxed)
    }

    async fn until(&self, is_done: impl Fn() -> bool) {
        poll_fn(|_| if is_done() { Poll::Ready(()) } else { Poll::Pending }).await;
    }

    fn has(&self, store: u64, fault: Fault) -> bool {
        let is_lasting =
            matches!(fault, Fault::HungThread | Fault::HungDisk | Fault::CutOff | Fault::Partition);
        let end_ns = match fault {
            _ if is_lasting => u64::MAX,
            Fault::HealedPartition => HEALED_NS,
            _ => FAULT_START_NS + FAULT_NS,
        };
        store == 1 && self.scenario.fault == fault && (FAULT_START_NS..end_ns).contains(&self.now())
    }

    fn post(&self, store: u64, at_ns: u64, event: Event) {
        let mut mailbox = self.mailboxes[store as usize - 1].borrow_mut();
        let position = mailbox.partition_point(|(due_ns, _)| *due_ns <= at_ns);
        mailbox.insert(position, (at_ns, event));
    }

    fn has_mail(&self, store: u64) -> bool {
        let mailbox = self.mailboxes[store as usize - 1].borrow();
        mailbox.front().is_some_and(|(due_ns, _)| *due_ns <= self.now())
    }

    fn send(&self, messages: Vec<Message>) {
        for message in messages {
            let delay_ns = match message.from {
                from if self.has(from, Fault::SlowLinks) => SLOW_NS,
                from if self.has(from, Fault::VerySlowLinks) => 5 * SLOW_NS,
                _ => STEP_NS,
            };
            let lower_end = message.from.min(message.to);
            if self.has(lower_end, Fault::HealedPartition) {
                self.post(message.to, HEALED_NS, Event::Raft(Box::new(message)));
            } else if !self.has(lower_end, Fault::CutOff) && !self.has(lower_end, Fault::Partition)
            {
                self.post(message.to, self.now() + delay_ns, Event::Raft(Box::new(message)));
            }
        }
    }

    fn fsync_ns(&self, store: u64) -> u64 {
        match store {
            _ if self.has(store, Fault::HungDisk) => END_NS,
            _ if self.has(store, Fault::SlowDisk) => SLOW_NS,
            _ => STEP_NS,
        }
    }
}

/// One Raft loop.
struct Store {
    world: Rc<World>,
    id: u64,
    node: RawNode<MemStorage>,
    serial: u64,
    queued: Vec<Reply>,
    unconfirmed: BTreeMap<Vec<u8>, Vec<Reply>>,
    confirmed: Vec<(u64, Reply)>,
    applied: u64,
    /// When the writer and the applier are done with their queues.
    writer_free_ns: u64,
    applier_free_ns: u64,
}

impl Store {
    async fn run(mut self) {
        let (world, id) = (Rc::clone(&self.world), self.id);
        let (mut tick_ns, mut poll_ns) = (id * 20 * MS, 0);
        let (intake, mut batch) = (world.scenario.intake, Vec::new());
        loop {
            let is_blocked =
                || world.has(id, Fault::BlockedThread) || world.has(id, Fault::HungThread);
            let is_woken = || match intake {
                Intake::Polled => world.now() >= poll_ns,
                _ => world.now() >= tick_ns || world.has_mail(id),
            };
            world.until(|| is_woken() && !is_blocked()).await;
            poll_ns = world.now() + POLL_NS + id * STEP_NS;

            if world.now() >= tick_ns {
                self.node.tick();
                tick_ns = world.now() + TICK_NS;
                for request in batch.drain(..) {
                    self.handle(request).await;
                }
            }
            while world.has_mail(id) {
                let (_, event) = world.mailboxes[id as usize - 1].borrow_mut().pop_front().unwrap();
                match event {
                    Event::Read(_) | Event::Write(_) if intake == Intake::Batched => {
                        batch.push(event)
                    }
                    Event::Raft(message) if intake == Intake::PastWrapper => {
                        drop(self.node.raft.step(*message))
                    }
                    _ => self.handle(event).await,
                }
            }
            self.read_index();
            while self.node.has_ready() {
                self.handle_ready().await;
            }
        }
    }

    async fn handle(&mut self, event: Event) {
        match event {
            Event::Read(reply) => {
                self.queued.push(reply);
                if self.world.scenario.raft_loop == Loop::Inline {
                    self.read_index();
                }
            }
            Event::Write(reply) => {
                let context = self.expect(vec![reply]);
                drop(self.node.propose(context, b"secret value".to_vec()));
            }
            Event::Raft(message) => drop(self.node.step(*message)),
            Event::Synced(number, messages, entries) => {
                self.node.on_persist_ready(number);
                self.world.send(messages);
                self.apply(entries).await;
            }
            Event::Applied(index) => {
                self.respond(index);
                self.node.advance_apply_to(index);
            }
        }
    }

    fn read_index(&mut self) {
        if !self.queued.is_empty() {
            let replies = std::mem::take(&mut self.queued);
            let context = self.expect(replies);
            self.node.read_index(context);
        }
    }

    /// Returns a new context for some requests.
    fn expect(&mut self, replies: Vec<Reply>) -> Vec<u8> {
        self.serial += 1;
        let context = format!("secret key {} {}", self.id, self.serial).into_bytes();
        self.unconfirmed.insert(context.clone(), replies);
        context
    }

    /// Lets the requests of a context wait until `index` is applied.
    fn confirm(&mut self, context: &[u8], index: u64) {
        let replies = self.unconfirmed.remove(context).unwrap_or_default();
        self.confirmed.extend(replies.into_iter().map(|reply| (index, reply)));
    }

    async fn handle_ready(&mut self) {
        let world = Rc::clone(&self.world);
        let (mut ready, applied_before) = (self.node.ready(), self.applied);
        let is_in_order = world.scenario.raft_loop == Loop::InOrder;
        if !is_in_order {
            world.send(ready.take_messages());
            self.apply(ready.take_committed_entries()).await;
        }
        for state in ready.take_read_states() {
            self.confirm(&state.request_ctx, state.index);
        }
        self.respond(self.applied);

        self.node.store().wl().append(ready.entries()).unwrap();
        let has_fsync = ready.must_sync() || is_in_order && ready.hs().is_some();
        let fsync_ns = if has_fsync { world.fsync_ns(self.id) } else { 0 };
        let synced_ns = world.now().max(self.writer_free_ns) + fsync_ns;
        if world.scenario.raft_loop != Loop::Inline {
            let messages = [ready.take_messages(), ready.take_persisted_messages()].concat();
            let synced = Event::Synced(ready.number(), messages, ready.take_committed_entries());
            world.post(self.id, synced_ns, synced);
            self.writer_free_ns = synced_ns;
            return self.node.advance_append_async(ready);
        }

        world.until(|| world.now() >= synced_ns).await;
        world.send(ready.take_persisted_messages());
        let mut light = self.node.advance(ready);
        world.send(light.take_messages());
        self.apply(light.take_committed_entries()).await;
        self.node.advance_apply();

        if self.applied > applied_before && world.has(self.id, Fault::SlowApplyAndReturn) {
            let returns_ns = world.now() + SLOW_NS / 4;
            world.until(|| world.now() >= returns_ns).await;
        }
    }

    async fn apply(&mut self, entries: Vec<Entry>) {
        let Some(last) = entries.last() else { return };
        entries.iter().for_each(|entry| self.confirm(&entry.context, entry.index));

        let world = Rc::clone(&self.world);
        let is_slow =
            world.has(self.id, Fault::SlowApply) || world.has(self.id, Fault::SlowApplyAndReturn);
        let apply_ns = if is_slow { SLOW_NS } else { 0 };
        let applied_ns = world.now().max(self.applier_free_ns) + apply_ns;

        if world.scenario.raft_loop != Loop::Inline {
            self.applier_free_ns = applied_ns;
            return world.post(self.id, applied_ns, Event::Applied(last.index));
        }
        world.until(|| world.now() >= applied_ns).await;
        self.respond(last.index);
    }

    fn respond(&mut self, applied: u64) {
        self.applied = applied;
        let served = self.confirmed.extract_if(.., |(index, _)| *index <= applied);
        served.for_each(|(_, reply)| reply.set(true));
    }
}

/// The handler of one request.
async fn serve(world: Rc<World>) {
    let (reply, deadline_ns) = (Reply::default(), world.now() + DEADLINE_NS);
    let Scenario { server, marks_writes, .. } = world.scenario;
    world.counts.borrow_mut().requests += 1;

    let handler = async {
        let event = if marks_writes { Event::Write } else { Event::Read };
        world.post(server as u64, world.now(), event(Rc::clone(&reply)));
        world.until(|| reply.get() || world.now() >= deadline_ns).await;
        reply.get().then_some(()).ok_or(())
    };
    let result = match marks_writes {
        true => raftlens_raft_rs::write(handler).await,
        false => raftlens_raft_rs::read(handler).await,
    };
    world.counts.borrow_mut().failed += usize::from(result.is_err());
}

fn start_store(world: &Rc<World>, id: u64) -> Task {
    // With any other fault, no election timeout expires before the end. None is random.
    let is_partition = matches!(world.scenario.fault, Fault::Partition | Fault::HealedPartition);
    let election_tick = if is_partition { 4 } else { 50 };
    let config = Config {
        election_tick,
        min_election_tick: election_tick + 2 * id as usize,
        max_election_tick: election_tick + 2 * id as usize + 1,
        check_quorum: is_partition,
        heartbeat_tick: 1,
        ..Config::new(id)
    };
    let storage = MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
    let mut node =
        RawNode::new(&config, storage, &slog::Logger::root(slog::Discard, slog::o!())).unwrap();
    if id == 1 {
        node.campaign().unwrap();
    }

    let store = Store {
        world: Rc::clone(world),
        id,
        node,
        serial: 0,
        queued: Vec::new(),
        unconfirmed: BTreeMap::new(),
        confirmed: Vec::new(),
        applied: 0,
        writer_free_ns: 0,
        applier_free_ns: 0,
    };
    Box::pin(store.run())
}

/// Runs a scenario, and returns the dumps of all stores with what the clients counted.
pub(super) fn run(scenario: Scenario) -> (TraceSet, Counts) {
    let (clock, mailboxes, counts) = Default::default();
    let world = Rc::new(World { scenario, clock, mailboxes, counts });
    let recorders = [1, 2, 3].map(|id| {
        let clock = Arc::clone(&world.clock);
        let builder = FlightRecorder::builder().service_name(format!("store-{id}")).memory_bytes(0);
        builder.time(move || clock.load(Ordering::Relaxed)).poll_every(None).build()
    });
    let dispatches = recorders.clone().map(Dispatch::new);
    let mut tasks = [1, 2, 3].map(|id| vec![start_store(&world, id)]);

    let mut random = SmallRng::seed_from_u64(scenario.seed);
    let mut context = Context::from_waker(Waker::noop());
    while world.clock.fetch_add(STEP_NS, Ordering::Relaxed) < END_NS {
        // On average, 60 marked requests and 30 unmarked writes a second.
        if world.now() > 5 * TICK_NS && random.random_bool(0.03) {
            tasks[scenario.server - 1].push(Box::pin(serve(Rc::clone(&world))));
        }
        if random.random_bool(0.015) && !scenario.marks_writes {
            world.post(1, world.now(), Event::Write(Reply::default()));
        }

        for (tasks, dispatch) in tasks.iter_mut().zip(&dispatches) {
            let _default = tracing::dispatcher::set_default(dispatch);
            tasks.retain_mut(|task| task.as_mut().poll(&mut context).is_pending());
        }
    }
    (super::dump(&recorders), world.counts.take())
}
