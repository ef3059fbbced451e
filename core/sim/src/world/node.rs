//! A simulated node: its disk, which survives crashes, its clock, and its store while it runs.
//!
//! The store is built from the same parts as in `store::start`, without the threads.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use raftlens_core::engine::{Durability, Engine, WriteBatch};
use raftlens_core::internal::{
    ApplyTask, ClockHandle, DiskSpace, Effects, LocalReader, Mailbox, MessageGate, PeerFsm,
    PeerMsg, PeerStorage, PollContext, RaftRouter, ReadContext, Round, Router, Scheduled,
    ServerRaftStoreRouter, StoreMeta, ThreadLog, ThreadMeter, Watchdog, load_peer, load_regions,
};
use raftlens_core::{
    Clock, ClusterTag, Config, Error, Instant, Pd, RaftKv, ReadIdGen, Region, RegionId, Rules,
    StoreId, Tracer,
};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::mpsc;

use crate::clock::SimClock;
use crate::disk::{Disk, DiskSnapshot, ReadCost};
use crate::world::calls::{ReadPool, SafeTs};
use crate::world::control::StoppedRead;
use crate::world::coverage::PeerState;
use crate::world::halts::Halt;
use crate::world::requests::OpId;
use crate::world::writer::Writer;

/// The state of a node's Raft thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PollStage {
    /// Idle or paused.
    Idle,
    /// A round is scheduled.
    Planned,
    /// Busy with one region.
    Busy,
    /// Waiting for the disk.
    Persisting,
    /// The write has completed, but the thread is paused.
    PersistedWhilePaused,
}

/// A node.
pub(crate) struct Node {
    pub(crate) id: u64,
    /// Number of starts so far.
    pub(crate) incarnation: u32,
    pub(crate) clock: Arc<SimClock>,
    pub(crate) disk: Disk,
    pub(crate) running: Option<Running>,
    /// Number of active faults that pause each thread.
    pub(crate) paused_raft: u32,
    pub(crate) paused_apply: u32,
    pub(crate) paused_reader: u32,
    /// Reads queued while the readers are paused.
    pub(crate) waiting_reads: Vec<OpId>,
    /// Number of active faults that pause readers in the middle of a read.
    pub(crate) paused_reading: u32,
    /// The reads paused there.
    pub(crate) stopped_reads: Vec<StoppedRead>,
    /// Added latency of synced writes.
    pub(crate) disk_extra_ns: u64,
    /// Added latency of apply tasks, in nanoseconds.
    pub(crate) apply_extra_ns: u64,
    /// The injected cost of engine reads.
    pub(crate) read_cost: ReadCost,
    /// Injected time per poll of a region, in nanoseconds.
    pub(crate) burdens: BTreeMap<RegionId, u64>,
    /// The tracer of its store.
    pub(crate) tracer: Tracer,
    /// The cluster's placement driver.
    pub(crate) pd: Pd,
    /// Validates incoming messages. It survives crashes, so that all rejections are counted.
    pub(crate) gate: MessageGate,
}

/// A running store.
pub(crate) struct Running {
    pub(crate) ctx: PollContext<Disk>,
    pub(crate) fsms: BTreeMap<RegionId, PeerFsm<Disk>>,
    pub(crate) router: Router<DiskSnapshot>,
    pub(crate) scheduler: mpsc::UnboundedSender<Scheduled>,
    pub(crate) schedule: mpsc::UnboundedReceiver<Scheduled>,
    /// One handle per reader thread: the script's, then one for each client.
    pub(crate) handles: Vec<RaftKv<Disk>>,
    pub(crate) read_pool: ReadPool,
    pub(crate) safe_ts: BTreeMap<RegionId, SafeTs>,
    pub(crate) scheduled: Vec<RegionId>,
    pub(crate) stage: PollStage,
    /// Start of the current disk wait or busy period, on the node's clock.
    pub(crate) held_since: Option<Instant>,
    /// The times since which all threads, and the readers alone, are paused, on the node's clock.
    pub(crate) halted_since: BTreeMap<Halt, Instant>,
    /// One region monopolized the last round, so the next one serves the others.
    pub(crate) others_first: bool,
    /// The regions of the round, and whether each has writes to persist.
    pub(crate) polled: Vec<(RegionId, bool)>,
    pub(crate) round: Round,
    /// Peers destroyed in this round.
    pub(crate) ended: BTreeMap<RegionId, PeerFsm<Disk>>,
    pub(crate) apply: VecDeque<ApplyTask>,
    pub(crate) writer: Writer,
    /// The reads that blocked reader threads have yet to send to a mailbox.
    pub(crate) unrouted: BTreeMap<OpId, PeerMsg<DiskSnapshot>>,
    pub(crate) apply_planned: bool,
    /// When the worker began the planned apply task, on the node's clock.
    pub(crate) apply_started_at: Instant,
    /// The true time until which engine reads occupy the Raft thread, in nanoseconds.
    pub(crate) reads_until_ns: u64,
    /// The apply worker's own applied index for each region.
    pub(crate) applied: BTreeMap<RegionId, u64>,
    /// The regions whose peers were hibernating at the last observation.
    pub(crate) asleep: BTreeSet<u64>,
    /// The state of each peer at the last observation.
    pub(crate) observed: BTreeMap<RegionId, PeerState>,
}

impl Node {
    /// Creates a node and bootstraps its peers of `regions`.
    pub(crate) fn new(
        id: u64,
        clock: SimClock,
        disk: Disk,
        cluster: ClusterTag,
        regions: &[Region],
    ) -> Result<Node, Error> {
        let mut batch = WriteBatch::new();
        for region in regions.iter().filter(|region| region.peer_on(StoreId(id)).is_some()) {
            PeerStorage::<Disk>::bootstrap(&mut batch, region);
        }
        disk.write(&batch, Durability::Synced)?;
        let clock = Arc::new(clock);
        Ok(Node {
            id,
            incarnation: 0,
            gate: MessageGate {
                store: StoreId(id),
                cluster,
                refused: Arc::default(),
                clock: ClockHandle(Arc::clone(&clock) as Arc<dyn Clock>),
            },
            clock,
            disk,
            running: None,
            paused_raft: 0,
            paused_apply: 0,
            paused_reader: 0,
            waiting_reads: Vec::new(),
            paused_reading: 0,
            stopped_reads: Vec::new(),
            disk_extra_ns: 0,
            apply_extra_ns: 0,
            read_cost: ReadCost::default(),
            burdens: BTreeMap::new(),
            tracer: Tracer::default(),
            pd: Pd::default(),
        })
    }

    /// Starts the store from the disk.
    pub(crate) fn start(
        &mut self,
        config: &Arc<Config>,
        rules: Rules,
        handles: usize,
        rng: &mut SmallRng,
    ) -> Result<(), Error> {
        self.incarnation += 1;
        let (scheduler, schedule) = mpsc::unbounded_channel();
        let mut ctx = self.poll_context(config, rules, rng);
        let router = Router::with_scheduler(scheduler.clone());
        let (mut fsms, mut applied) = (BTreeMap::new(), BTreeMap::new());
        ctx.pd.register_store(ctx.store_id);
        for state in load_regions(&self.disk)? {
            let region = state.region.region_id();
            let seed = ctx.next_seed();
            let Some(fsm) = load_peer(&ctx, &state, seed)? else { continue };
            applied.insert(region, fsm.peer.storage().applied_index());
            fsms.insert(region, fsm);
            let mailbox =
                Mailbox::new(region, config.mailbox_capacity, scheduler.clone(), ctx.clock.clone());
            router.register(region, Arc::new(mailbox));
        }
        let handles = self.handles(&ctx, &router, handles);
        self.running = Some(Running {
            ctx,
            fsms,
            router,
            scheduler,
            schedule,
            handles,
            read_pool: ReadPool::default(),
            safe_ts: BTreeMap::new(),
            scheduled: Vec::new(),
            stage: PollStage::Idle,
            held_since: None,
            halted_since: BTreeMap::new(),
            others_first: false,
            polled: Vec::new(),
            round: Round::default(),
            ended: BTreeMap::new(),
            apply: VecDeque::new(),
            writer: Writer::default(),
            unrouted: BTreeMap::new(),
            apply_planned: false,
            apply_started_at: Instant::default(),
            reads_until_ns: 0,
            applied,
            asleep: BTreeSet::new(),
            observed: BTreeMap::new(),
        });
        Ok(())
    }

    fn poll_context(
        &self,
        config: &Arc<Config>,
        rules: Rules,
        rng: &mut SmallRng,
    ) -> PollContext<Disk> {
        let clock: Arc<dyn Clock> = Arc::clone(&self.clock) as Arc<dyn Clock>;
        let now = clock.monotonic_raw_now();
        // No lease can rely on a new store, so it may vote immediately (rule L15).
        let silence = match self.incarnation {
            1 => std::time::Duration::ZERO,
            _ => config.election_timeout(),
        };
        PollContext {
            store_id: StoreId(self.id),
            config: Arc::clone(config),
            cluster: self.gate.cluster,
            refused: Arc::clone(&self.gate.refused),
            disk_space: DiskSpace::default(),
            rules,
            engine: self.disk.clone(),
            clock: ClockHandle(clock),
            now,
            ids: ReadIdGen::counted(rng.random()),
            meta: StoreMeta::default(),
            pd: self.pd.clone(),
            tracer: self.tracer.clone(),
            log: ThreadLog::default(),
            watchdog: Watchdog::start(StoreId(self.id), self.incarnation == 1, config),
            meter: ThreadMeter::default(),
            between_work_since: None,
            votes_from: now + silence,
            seeds: SmallRng::seed_from_u64(rng.random()),
            effects: Effects::default(),
        }
    }

    fn handles(
        &self,
        ctx: &PollContext<Disk>,
        router: &Router<DiskSnapshot>,
        count: usize,
    ) -> Vec<RaftKv<Disk>> {
        let context = ReadContext {
            clock: Arc::clone(&self.clock) as Arc<dyn Clock>,
            config: Arc::clone(&ctx.config),
            rules: ctx.rules,
            meta: ctx.meta.clone(),
            rejects: Arc::default(),
        };
        let router = RaftRouter::new(router.clone(), ctx.tracer.clone());
        let reader =
            LocalReader::new(StoreId(self.id), self.disk.clone(), context.clone(), router.clone());
        let reader = ServerRaftStoreRouter::new(reader, router, context);
        vec![RaftKv::new(reader, ctx.tracer.clone()); count]
    }

    /// Powers the node off. Pending requests fail as on a broken connection, and a random suffix of
    /// the unsynced writes is lost.
    pub(crate) fn crash(&mut self, rng: &mut SmallRng) {
        let Some(mut running) = self.running.take() else { return };
        running.router.close();
        let fsms = running.fsms.values_mut().chain(running.ended.values_mut());
        fsms.for_each(|fsm| fsm.peer.stop());

        // A write in progress may have reached the disk unacknowledged. If the engine rejects it, it did not.
        if let Some((group, _)) = &running.writer.syncing {
            if rng.random() {
                let _ = group.write(&self.disk);
            }
        } else if running.stage == PollStage::Persisting && rng.random() {
            let _ = self.disk.write(&running.ctx.effects.writes, Durability::Synced);
        }
        let survivors = rng.random_range(0..=self.disk.unsynced_writes());
        self.disk.crash(survivors);
        self.waiting_reads.clear();
        self.stopped_reads.clear();
    }
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Node({}@{}, runs: {})", self.id, self.incarnation, self.running.is_some())
    }
}

impl std::fmt::Debug for Running {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.fsms.keys()).finish()
    }
}
