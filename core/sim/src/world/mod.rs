//! [`World`]: a discrete-event simulation of nodes, network, clients and faults on one thread.
//!
//! All randomness comes from one seed and all activity is an event with a true time, so a seed
//! reproduces its run byte for byte (see `trace_log`).

mod answers;
mod apply;
pub(crate) mod calls;
pub(crate) mod client;
pub(crate) mod control;
mod coverage;
mod early_votes;
pub(crate) mod faults;
mod former_regions;
mod freshness;
mod halts;
mod holds;
mod leases;
pub(crate) mod load;
pub(crate) mod network;
pub(crate) mod node;
pub(crate) mod observe;
pub(crate) mod poll;
pub(crate) mod queue;
mod read_costs;
pub(crate) mod read_quorums;
pub(crate) mod recording;
pub(crate) mod requests;
pub(crate) mod run;
mod schedule;
pub(crate) mod settle;
pub(crate) mod steer;
pub(crate) mod story;
pub(crate) mod tally;
pub(crate) mod waiting;
mod writer;
pub(crate) mod zones;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use raftlens_core::{Config, Error, Pd, PeerMeta, Region, RegionId, Rule, StoreId, ThreadReadId};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use crate::clock::{SimClock, TrueTime};
use crate::command::Command;
use crate::config::{SimConfig, SimError};
use crate::disk::Disk;
use crate::history::Op;
use crate::oracle::{
    AppliedMonotonic, CommittedEntries, ElectionSafety, OneAnswer, ReadFreshness, Violation,
};
use crate::trace_log::TraceLog;
use crate::world::calls::Calls;
use crate::world::client::{Interest, SimClient};
use crate::world::control::script_faults::ScriptFaults;
use crate::world::faults::Nemesis;
use crate::world::former_regions::FormerRegion;
use crate::world::load::Load;
use crate::world::network::{MessageLine, Network};
use crate::world::node::{Node, PollStage};
use crate::world::poll::random_span;
use crate::world::queue::{Event, EventQueue};
use crate::world::recording::Recording;
use crate::world::requests::Request;
use crate::world::steer::Situation;
use crate::world::story::{NodeEvent, Timeline};
use crate::world::waiting::Waiting;

/// The oracles that check the world while it runs.
#[derive(Debug, Default)]
pub(crate) struct Oracles {
    pub(crate) one_answer: OneAnswer,
    pub(crate) elections: ElectionSafety,
    pub(crate) applied: AppliedMonotonic,
    pub(crate) committed: CommittedEntries,
    pub(crate) freshness: ReadFreshness,
}

/// A simulated cluster.
pub struct World {
    pub(crate) config: SimConfig,
    pub(crate) core: Arc<Config>,
    pub(crate) truth: TrueTime,
    pub(crate) queue: EventQueue,
    pub(crate) rng: SmallRng,
    pub(crate) network: Network,
    pub(crate) nodes: Vec<Node>,
    /// The incarnation of each node, stamped on messages sent to it.
    pub(crate) incarnations: Vec<u32>,
    /// PD's view of the regions, ordered by ID; never empty.
    pub(crate) regions: Vec<Arc<Region>>,
    /// The revision of PD at which that view was taken.
    pub(crate) pd_revision: u64,
    /// The regions of all splits and merges that were requested. Only these can overlap another.
    pub(crate) resized: BTreeSet<RegionId>,
    /// The views that PD has replaced by a newer version or dropped, oldest first.
    pub(crate) former_regions: Vec<FormerRegion>,
    /// The ID of the next region that a split creates.
    pub(crate) next_region_id: u64,
    /// The ID of the last added peer. Initial peers and those from splits have smaller IDs.
    pub(crate) next_peer_id: u64,
    /// Peers whose removal was requested.
    pub(crate) dismissed: BTreeSet<u64>,
    pub(crate) pd: Pd,
    pub(crate) requests: Vec<Request>,
    pub(crate) history: Vec<Option<Op>>,
    pub(crate) waiting: Waiting,
    pub(crate) clients: Vec<SimClient>,
    pub(crate) loads: Vec<Load>,
    pub(crate) calls: Calls,
    pub(crate) interest: Interest,
    pub(crate) nemesis: Nemesis,
    /// Named batches of reads.
    pub(crate) batches: BTreeMap<String, ThreadReadId>,
    /// The client whose reader threads a script uses.
    pub(crate) speaks_as: Option<usize>,
    /// Whether a flashback has occurred, which enables the flashback oracle.
    pub(crate) has_flashbacks: bool,
    /// Whether a vote request waits for the split that creates its peer.
    pub(crate) keeps_early_votes: bool,
    pub(crate) script_faults: ScriptFaults,
    /// Whether read costs spare the reads that pass a Raft thread.
    pub(crate) burdens_only_local_reads: bool,
    /// Number of active faults that keep the clients idle.
    pub(crate) lulls: u32,
    /// Number of times that a leader hibernated.
    pub(crate) sleeps: u64,
    /// Number of times that a round has handled a region.
    pub(crate) polled_regions: u64,
    pub(crate) oracles: Oracles,
    pub(crate) violations: Vec<Violation>,
    pub(crate) log: TraceLog,
    pub(crate) story: Timeline,
    /// The recording of random commands as a script, if enabled.
    pub(crate) recording: Option<Recording>,
    pub(crate) operations: BTreeMap<&'static str, u64>,
    /// Counts of applied changes other than writes.
    pub(crate) changes: BTreeMap<&'static str, u64>,
    /// Descriptions of region changes, with their times.
    pub(crate) reshaped: Vec<(u64, String)>,
    /// The situations that occurred, each with its first time.
    pub(crate) situations: BTreeMap<Situation, u64>,
}

impl World {
    /// Creates a cluster at time zero: its stores run, with no leaders and no requests yet.
    ///
    /// # Errors
    /// [`SimError`].
    pub fn new(config: SimConfig) -> Result<World, SimError> {
        config.validate()?;
        World::new_unchecked(config)
    }

    /// Like [`World::new`], but accepts unsafe settings, to show their effect.
    ///
    /// # Errors
    /// [`SimError`], never [`SimError::Config`] or [`SimError::OtherTiming`].
    pub fn new_unchecked(config: SimConfig) -> Result<World, SimError> {
        config.check_sizes()?;
        let watch = config.watch.clone().unwrap_or_default();
        let (truth, regions) = (watch.time, config.regions());
        let mut rng = SmallRng::seed_from_u64(config.seed);
        let (mut nodes, pd) = (Vec::new(), Pd::new(regions.iter().cloned()));
        for id in 1..=config.nodes() {
            // Each clock has its own origin.
            let clock = SimClock::new(truth.clone(), id * 1_000_000_007)
                .with_wall_clock(!config.rules.holds(Rule::L4));
            let disk = Disk::new(config.disk, truth.clone()).map_err(Error::from)?;
            let node = Node::new(id, clock, disk, config.cluster_tag(id), &regions)?;
            nodes.push(Node { tracer: config.tracer.clone(), pd: pd.clone(), ..node });
        }
        let clients = (0..config.clients).map(|id| SimClient::new(config.seed, id)).collect();
        let mut world = World {
            core: Arc::new(config.core.clone()),
            network: Network::new(nodes.len(), config.latency_ns.clone(), config.zones),
            incarnations: vec![0; nodes.len()],
            nodes,
            next_region_id: regions.len() as u64 + 1,
            next_peer_id: (regions.len() as u64 + 1).max(10_000) * 100,
            dismissed: BTreeSet::new(),
            pd_revision: pd.revision(),
            resized: BTreeSet::new(),
            pd,
            regions: regions.into_iter().map(Arc::new).collect(),
            former_regions: Vec::new(),
            waiting: Waiting::new(truth.clone()),
            truth,
            queue: EventQueue::default(),
            requests: Vec::new(),
            history: Vec::new(),
            clients,
            loads: Vec::new(),
            calls: Calls::new(config.seed),
            interest: Interest::default(),
            nemesis: Nemesis::new(rng.random()),
            batches: BTreeMap::new(),
            speaks_as: None,
            has_flashbacks: false,
            keeps_early_votes: false,
            script_faults: ScriptFaults::default(),
            burdens_only_local_reads: false,
            lulls: 0,
            sleeps: 0,
            polled_regions: 0,
            oracles: Oracles::default(),
            violations: Vec::new(),
            log: TraceLog::new(),
            story: Timeline::default(),
            recording: None,
            operations: BTreeMap::new(),
            changes: BTreeMap::new(),
            situations: BTreeMap::new(),
            reshaped: Vec::new(),
            rng,
            config,
        };
        world.keep_story(watch.story);
        for id in 1..=world.nodes.len() as u64 {
            world.start_node(id)?;
        }
        Ok(world)
    }

    /// A handle to the true time, for observers.
    pub fn true_time(&self) -> TrueTime {
        self.truth.clone()
    }

    /// The true time, in nanoseconds.
    pub fn now_ns(&self) -> u64 {
        self.truth.now_ns()
    }

    pub(crate) fn node(&self, id: u64) -> &Node {
        &self.nodes[id as usize - 1]
    }

    pub(crate) fn node_mut(&mut self, id: u64) -> &mut Node {
        &mut self.nodes[id as usize - 1]
    }

    /// Starts a stopped node.
    pub(crate) fn start_node(&mut self, id: u64) -> Result<(), Error> {
        let (handles, now_ns) = (self.clients.len() + 1, self.now_ns());
        let core = match self.config.other_settings.get(&id) {
            Some(own) => Arc::new(own.clone()),
            None => Arc::clone(&self.core),
        };
        let World { nodes, rng, .. } = self;
        let node = &mut nodes[id as usize - 1];
        if node.running.is_some() {
            return Ok(());
        }
        node.start(&core, self.config.rules, handles, rng)?;
        let incarnation = node.incarnation;
        self.incarnations[id as usize - 1] = incarnation;
        let first_tick = self.rng.random_range(0..core.base_tick.as_nanos() as u64);
        self.queue.push(now_ns + first_tick, Event::Tick { node: id, incarnation });
        self.log.note(now_ns, Some(id), "start", &format_args!("incarnation={incarnation}"));
        if incarnation > 1 {
            self.record_event(Some(id), 0, NodeEvent::Started);
            self.maybe_follow_with_fault(id);
        }
        self.observe_regions(id, &self.regions_on(id));
        Ok(())
    }

    /// Stops a store at once. Its process may live on, and export its spans.
    pub(crate) fn crash_node(&mut self, id: u64) {
        let now_ns = self.now_ns();
        self.met_crash(id);
        let World { nodes, rng, .. } = self;
        nodes[id as usize - 1].crash(rng);
        self.log.note(now_ns, Some(id), "crash", &"");
        self.record_event(Some(id), 0, NodeEvent::Crashed);
        self.fail_attempts_on(id);
        self.take_answers();
    }

    /// Runs the next event. Returns false if there is none before `until_ns`.
    pub(crate) fn step(&mut self, until_ns: u64) -> bool {
        if self.queue.next_ns().is_none_or(|at_ns| at_ns > until_ns) {
            self.truth.set(until_ns.max(self.now_ns()));
            return false;
        }
        let Some((at_ns, event)) = self.queue.pop() else { return false };
        self.truth.set(at_ns);
        self.handle_event(event);
        true
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::Deliver { message, incarnation } => self.deliver(message, incarnation),
            Event::Tick { node, incarnation } if self.runs(node, incarnation) => self.tick(node),
            Event::Poll { node, incarnation } if self.runs(node, incarnation) => {
                self.note(node, "poll", "");
                self.on_raft_thread(node, World::poll);
            }
            Event::Persisted { node, incarnation } if self.runs(node, incarnation) => {
                self.note(node, "persisted", "");
                self.on_raft_thread(node, World::persisted);
            }
            Event::LogWritten { node, incarnation } if self.runs(node, incarnation) => {
                self.note(node, "log-written", "");
                self.log_written(node);
            }
            Event::Apply { node, incarnation } if self.runs(node, incarnation) => self.apply(node),
            Event::ContinuePoll { node, incarnation } if self.runs(node, incarnation) => {
                self.note(node, "polls-on", "");
                self.on_raft_thread(node, World::poll_on);
            }
            // Scheduled before the node crashed.
            Event::Tick { .. }
            | Event::Poll { .. }
            | Event::Persisted { .. }
            | Event::LogWritten { .. }
            | Event::ContinuePoll { .. }
            | Event::Apply { .. } => {}
            Event::Client { client } => self.client_step(client),
            Event::Load { index } => self.continue_load(index),
            Event::Call(event) => self.handle_call_event(event),
            Event::BatchNext { op } => self.submit(op),
            Event::TimeOut { op } => self.time_out(op),
            Event::GiveUp { op } => self.give_up(op),
            Event::AwaitApplied { op } => self.await_applied(op),
            Event::Route { op } => self.route(op),
            Event::ReadersResume => self.take_answers(),
            Event::Turn { seed } => self.execute_random(Command::Reseed { seed }),
            Event::ScriptFaultEnds { number } => self.end_timed_fault(number),
            Event::FaultsBegin => self.faults_begin(),
            Event::FaultHits { fault, node } => self.hit(fault, node),
            Event::FaultEnds { number } => self.fault_ends(number),
        }
    }

    fn runs(&self, node: u64, incarnation: u32) -> bool {
        let node = self.node(node);
        node.running.is_some() && node.incarnation == incarnation
    }

    fn deliver(&mut self, message: Box<raftlens_core::RaftMessage>, incarnation: u32) {
        let (now_ns, to) = (self.now_ns(), message.to.store_id);
        if !self.runs(to, incarnation) {
            self.network.counts.lost += 1;
            return self.log.note(now_ns, Some(to), "lost", &MessageLine(&message));
        }
        if self.is_early_vote(&message) {
            let later_ns = now_ns + early_votes::KEPT_NS;
            return self.queue.push(later_ns, Event::Deliver { message, incarnation });
        }
        self.log.note(now_ns, Some(to), "deliver", &MessageLine(&message));
        self.story.received(now_ns, &message);
        self.note_delivered(&message);
        let node = self.node(to);
        if let Some(running) = &node.running
            && let Some(message) = node.gate.receive(message)
        {
            // A full mailbox drops the message, as on a real store.
            running.router.deliver(message);
        }
        self.wake(to);
    }

    fn tick(&mut self, id: u64) {
        let (now_ns, tick_ns) =
            (self.now_ns(), self.config.settings_of(id).base_tick.as_nanos() as u64);
        let node = self.node(id);
        let incarnation = node.incarnation;
        // As in the ticker of `store::start`, a tick may be late and is followed by a full
        // interval.
        let late_ns = 0..tick_ns / 200;
        let next = node.clock.true_span_ns(tick_ns);
        if let (Some(running), Some(_)) = (&node.running, next) {
            running.ctx.disk_space.sample(&node.disk, self.core.disk_reserve_bytes);
            let now = running.ctx.monotonic_raw_now();
            running.ctx.watchdog.on_tick(|| running.router.waiting_since(), now);
            running.router.tick(now_ns / tick_ns, running.ctx.config.hibernated_tick_interval);
        }
        self.note(id, "tick", "");
        let late_ns = random_span(&mut self.rng, &late_ns);
        // Poll a stopped clock again later.
        let at_ns = now_ns + next.unwrap_or(tick_ns) + late_ns;
        self.queue.push(at_ns, Event::Tick { node: id, incarnation });
        self.wake(id);
    }

    /// Whether a node's Raft thread is waiting for its disk.
    pub fn is_persisting(&self, node: u64) -> bool {
        self.node(node)
            .running
            .as_ref()
            .is_some_and(|running| running.stage == PollStage::Persisting)
    }

    /// The regions of which a node runs a peer.
    pub(crate) fn regions_on(&self, node: u64) -> Vec<RegionId> {
        self.node(node).running.iter().flat_map(|running| running.fsms.keys().copied()).collect()
    }

    /// The peer of a region on a node.
    pub(crate) fn peer_meta(&self, region: u64, node: u64) -> Option<PeerMeta> {
        let region = self.known_region(region)?;
        region.peer_on(StoreId(node)).copied()
    }
}

impl fmt::Debug for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "World(seed {}, {} ns, {:?})", self.config.seed, self.now_ns(), self.nodes)
    }
}
