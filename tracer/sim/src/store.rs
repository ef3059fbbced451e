//! One simulated store: a Raft thread for all groups, on which fsyncs block, and an apply thread.
//!
//! A turn of the Raft loop handles a batch from the mailbox, and then the Ready of each group. Each
//! step that takes time schedules [`Event::Resume`].

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use raft::eraftpb::Message;
use raft::storage::MemStorage;
use raft::{Config, RawNode, Ready, Result};
use raftlens_raft_rs::{ApplyTracer, ReadAttempt, TracedNode, WriteAttempt};
use raftlens_record::internal::{DEFAULT_THRESHOLD, record_stall};
use raftlens_record::recorder::FlightRecorder;
use tracing::{Span, info_span};

use crate::MS;
use crate::cluster::{Cluster, END_NS};
use crate::recording::VirtualTime;
use crate::scenario::{FaultKind, LEADER, Scenario};

const TICK_NS: u64 = 100 * MS;
/// The span convention asks for an empty stall every 10 s.
const TICKS_PER_MARKER: u64 = 100;
/// A stalling store pauses at every third tick.
const TICKS_PER_STALL: u64 = 3;
/// The time of a normal apply, in nanoseconds.
const APPLY_NS: u64 = 60_000;
/// Maximum number of inputs per turn, as in TiKV's batch system.
const MAX_BATCH: usize = 256;

/// Something that happens on a store.
pub(crate) enum Event {
    Timer,
    Read {
        group: usize,
    },
    /// A write, whose proposal takes `cpu_ns` more than usual.
    Write {
        group: usize,
        bytes: u64,
        cpu_ns: u64,
    },
    Message {
        group: usize,
        message: Box<Message>,
    },
    /// The Raft thread has finished its step.
    Resume,
    /// The apply thread has finished its batch.
    Applied,
}

/// An entry of the mailbox.
enum Input {
    Tick,
    Read { group: usize, client: Client, attempt: ReadAttempt },
    Write { group: usize, client: Client, attempt: WriteAttempt, bytes: u64, cpu_ns: u64 },
    Message { group: usize, message: Box<Message>, arrived_ns: u64 },
}

/// A request in flight. Dropping it ends its span.
struct Client {
    span: Span,
    /// The start of a read; `None` for a write.
    read_at_ns: Option<u64>,
}

impl Drop for Client {
    fn drop(&mut self) {
        // A span that was entered ends with its last exit, like that of a future.
        self.span.in_scope(|| ());
    }
}

/// A replica of one Raft group.
struct Replica {
    node: TracedNode<MemStorage>,
    applier: ApplyTracer,
    committed: u64,
    applied: u64,
    /// The requests that wait for an index to be applied.
    waiting: Vec<(u64, Client)>,
}

pub(crate) struct Store {
    id: u64,
    replicas: Vec<Replica>,
    mailbox: VecDeque<Input>,
    batch: VecDeque<Input>,
    /// The start of the current turn; `None` while the thread is idle.
    turn_start_ns: Option<u64>,
    /// The group whose Ready is being synced.
    persisting: Option<(usize, Ready, Span)>,
    /// The index up to which each group is being applied.
    applying: Option<(Vec<u64>, Span)>,
    /// The reads without a read index, by request context.
    unconfirmed: BTreeMap<Vec<u8>, Client>,
    reads: u64,
    ticks: u64,
}

impl Store {
    pub(crate) fn new(id: u64, scenario: &Scenario, time: &VirtualTime) -> Result<Store> {
        // No election timeout fires within a run, so raft-rs's own randomness has no effect.
        let config = Config {
            election_tick: 1_000,
            heartbeat_tick: 1,
            max_size_per_msg: 1 << 20,
            ..Config::new(id)
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());

        let mut replicas = Vec::new();
        for group in 1..=scenario.groups as u64 {
            let (storage, time) =
                (MemStorage::new_with_conf_state((1..=scenario.voters(), [])), time.clone());
            let mut node = TracedNode::new(RawNode::new(&config, storage, &logger)?)
                .with_group_id(group)
                .with_clock(move || time.now_ns());
            if id == LEADER {
                node.campaign()?;
            }
            replicas.push(Replica {
                applier: node.apply_tracer(),
                node,
                committed: 0,
                applied: 0,
                waiting: Vec::new(),
            });
        }

        Ok(Store {
            id,
            replicas,
            mailbox: VecDeque::new(),
            batch: VecDeque::new(),
            turn_start_ns: None,
            persisting: None,
            applying: None,
            unconfirmed: BTreeMap::new(),
            reads: 0,
            ticks: 0,
        })
    }

    pub(crate) fn handle(&mut self, event: Event, cluster: &mut Cluster<'_>) -> Result<()> {
        let now_ns = cluster.now_ns;
        let input = match event {
            Event::Resume => return self.resume(cluster),
            Event::Applied => {
                self.finish_apply(cluster);
                return Ok(());
            }
            Event::Timer if now_ns >= END_NS => return Ok(()),
            Event::Timer => {
                cluster.schedule(TICK_NS, self.id, Event::Timer);
                Input::Tick
            }
            Event::Read { group } => {
                let client = Client {
                    span: info_span!(parent: None, "raft.read"),
                    read_at_ns: Some(now_ns),
                };
                Input::Read {
                    group,
                    attempt: client.span.in_scope(|| ReadAttempt::start_at(now_ns)),
                    client,
                }
            }
            Event::Write { group, bytes, cpu_ns } => {
                let client =
                    Client { span: info_span!(parent: None, "raft.write"), read_at_ns: None };
                Input::Write {
                    group,
                    attempt: client.span.in_scope(|| WriteAttempt::start_at(now_ns)),
                    client,
                    bytes,
                    cpu_ns,
                }
            }
            Event::Message { group, message } => {
                Input::Message { group, message, arrived_ns: now_ns }
            }
        };

        self.mailbox.push_back(input);
        if self.turn_start_ns.is_none() {
            self.next_turn(cluster);
        }
        Ok(())
    }

    /// Ends the current turn, and starts another if the mailbox has inputs.
    fn next_turn(&mut self, cluster: &mut Cluster<'_>) {
        let turn = self
            .turn_start_ns
            .take()
            .map(|start_ns| Duration::from_nanos(cluster.now_ns - start_ns));
        if let Some(turn) = turn.filter(|turn| *turn >= DEFAULT_THRESHOLD) {
            self.record_stall(turn);
        }

        if !self.mailbox.is_empty() {
            self.batch.extend(self.mailbox.drain(..self.mailbox.len().min(MAX_BATCH)));
            self.turn_start_ns = Some(cluster.now_ns);
            cluster.schedule(0, self.id, Event::Resume);
        }
    }

    fn record_stall(&self, stall: Duration) {
        record_stall(self.id as i64, stall, FlightRecorder::current().as_ref());
    }

    /// Runs the next step of the turn.
    fn resume(&mut self, cluster: &mut Cluster<'_>) -> Result<()> {
        if let Some((group, ready, span)) = self.persisting.take() {
            drop(span);
            self.finish_ready(group, ready, cluster);
        }

        let step_ns = if let Some(input) = self.batch.pop_front() {
            cluster.scenario.cpu_ns + self.take(input, cluster)?
        } else if let Some(group) =
            self.replicas.iter().position(|replica| replica.node.has_ready())
        {
            self.begin_ready(group, cluster)?
        } else {
            self.next_turn(cluster);
            return Ok(());
        };

        let step_ns = cluster.jitter(step_ns);
        cluster.schedule(step_ns, self.id, Event::Resume);
        Ok(())
    }

    /// Passes an input to Raft, and returns the nanoseconds that it takes beyond the usual.
    fn take(&mut self, input: Input, cluster: &Cluster<'_>) -> Result<u64> {
        match input {
            Input::Tick => return Ok(self.tick(cluster)),
            Input::Read { group, client, attempt } => {
                self.reads += 1;
                let context = [self.id, self.reads].map(u64::to_be_bytes).concat();
                self.unconfirmed.insert(context.clone(), client);
                self.replicas[group].node.read_index(context, attempt);
            }
            Input::Write { group, client, attempt, bytes, cpu_ns } => {
                let Replica { node, waiting, .. } = &mut self.replicas[group];
                node.propose_traced(Vec::new(), vec![0; bytes as usize], attempt)?;
                waiting.push((node.raft.raft_log.last_index(), client));
                return Ok(cpu_ns);
            }
            Input::Message { group, message, arrived_ns } if cluster.scenario.has_arrival_times => {
                self.replicas[group]
                    .node
                    .step_queued(*message, Duration::from_nanos(cluster.now_ns - arrived_ns))?;
            }
            Input::Message { group, message, .. } => self.replicas[group].node.step(*message)?,
        }
        Ok(0)
    }

    /// Ticks all groups, and returns the nanoseconds of a stall.
    fn tick(&mut self, cluster: &Cluster<'_>) -> u64 {
        if self.ticks.is_multiple_of(TICKS_PER_MARKER) {
            self.record_stall(Duration::ZERO);
        }
        for replica in &mut self.replicas {
            replica.node.tick();
        }

        self.ticks += 1;
        if self.ticks.is_multiple_of(TICKS_PER_STALL) {
            cluster.delay_ns(FaultKind::Stall, self.id)
        } else {
            0
        }
    }

    /// Handles a Ready up to its fsync, and returns the nanoseconds of that.
    fn begin_ready(&mut self, group: usize, cluster: &mut Cluster<'_>) -> Result<u64> {
        let replica = &mut self.replicas[group];
        let mut ready = replica.node.ready();
        for message in ready.take_messages() {
            cluster.send(group, replica.node.outgoing(message));
        }
        for state in ready.take_read_states() {
            replica.waiting.extend(
                self.unconfirmed.remove(&state.request_ctx).map(|client| (state.index, client)),
            );
        }
        replica.committed =
            ready.take_committed_entries().last().map_or(replica.committed, |entry| entry.index);
        replica.respond(cluster);

        replica.node.store().wl().append(ready.entries())?;
        let delay_ns = cluster.delay_ns(FaultKind::LeaderDisk, self.id)
            + cluster.delay_ns(FaultKind::VoterDisks, self.id);
        let fsync_ns = if ready.must_sync() { cluster.scenario.fsync_ns + delay_ns } else { 0 };
        let span = replica.node.persist_span(&ready);

        self.persisting = Some((group, ready, span));
        self.begin_apply(cluster);
        Ok(fsync_ns)
    }

    fn finish_ready(&mut self, group: usize, mut ready: Ready, cluster: &mut Cluster<'_>) {
        let replica = &mut self.replicas[group];
        let persisted = ready.take_persisted_messages();
        let mut light = replica.node.advance(ready);
        for message in persisted.into_iter().chain(light.take_messages()) {
            cluster.send(group, replica.node.outgoing(message));
        }

        replica.committed =
            light.take_committed_entries().last().map_or(replica.committed, |entry| entry.index);
        self.begin_apply(cluster);
    }

    /// Starts applying all committed entries as one batch, unless a batch is running.
    fn begin_apply(&mut self, cluster: &mut Cluster<'_>) {
        if self.applying.is_some()
            || self.replicas.iter().all(|replica| replica.applied == replica.committed)
        {
            return;
        }

        let span = info_span!(parent: None, "raft.apply", raft.store_id = self.id as i64);
        self.applying =
            Some((self.replicas.iter().map(|replica| replica.committed).collect(), span));
        let apply_ns = cluster.jitter(APPLY_NS + cluster.delay_ns(FaultKind::Apply, self.id));
        cluster.schedule(apply_ns, self.id, Event::Applied);
    }

    fn finish_apply(&mut self, cluster: &mut Cluster<'_>) {
        let Some((indexes, _)) = self.applying.take() else { return };
        for (replica, index) in self.replicas.iter_mut().zip(indexes) {
            replica.applied = index;
            replica.applier.applied_to(index);
            replica.respond(cluster);
        }
        self.begin_apply(cluster);
    }
}

impl Replica {
    /// Ends the requests whose index is applied.
    fn respond(&mut self, cluster: &mut Cluster<'_>) {
        for (_, client) in self.waiting.extract_if(.., |(index, _)| *index <= self.applied) {
            cluster
                .read_latencies_ns
                .extend(client.read_at_ns.map(|start_ns| cluster.now_ns - start_ns));
        }
    }
}
