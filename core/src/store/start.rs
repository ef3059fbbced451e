//! Store startup: opens the data, loads the peers and spawns the threads.

// The ticker is the driver's source of real time.
#![allow(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, RwLock};
use std::thread;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::MissedTickBehavior;

use crate::clock::ClockHandle;
use crate::config::{Config, ConfigError};
use crate::engine::{Engine, EngineError, StoreEngine};
use crate::error::Error;
use crate::ids::{ReadIdGen, StoreId};
use crate::local_reader::delegate::StoreMeta;
use crate::local_reader::router::ServerRaftStoreRouter;
use crate::local_reader::{LocalReader, ReadContext};
use crate::log_writer::WriteTask;
use crate::peer::context::{Effects, PollContext};
use crate::peer::create::load_peer;
use crate::peer::disk_space::DiskSpace;
use crate::peer_storage::{RegionState, StorageLoadError};
use crate::raft_kv::RaftKv;
use crate::router::mailbox::{Mailbox, Scheduled};
use crate::router::message::ClusterTag;
use crate::router::message_checks::{MessageGate, RefusedMessages};
use crate::router::{RaftRouter, Router};
use crate::rules::Rules;
use crate::store::apply_worker::ApplyWorker;
use crate::store::disk_delay::DiskDelay;
use crate::store::ident::StoreIdentError;
use crate::store::open::OpenStore;
use crate::store::poller::Poller;
use crate::store::writer::Writer;
use crate::store::{ApplyGate, Ended, Fsms, Store, StoreConfig, monitor};
use crate::trace::thread_log::ThreadLog;
use crate::trace::thread_meter::ThreadMeter;
use crate::trace::watchdog::Watchdog;
use crate::transport::LocalNetwork;

type Snapshot = <StoreEngine as Engine>::Snapshot;

/// Why a store failed to start.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A running store has different election or lease settings.
    #[error(
        "store {store} has another tick, election timeout, lease or drift than store {other}, which \
         runs: one of them would elect a leader while the other one trusts its lease; start both \
         with the same"
    )]
    OtherTiming {
        /// The store that failed to start.
        store: StoreId,
        /// The running store.
        other: StoreId,
    },
    /// The data directory cannot be opened.
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// The data directory belongs to another store, cluster or format version.
    #[error(transparent)]
    Ident(#[from] StoreIdentError),
    /// The data of a region is corrupt.
    #[error(transparent)]
    Storage(#[from] StorageLoadError),
    /// A peer cannot be created.
    #[error("store {store} in {}: {error}", path.display())]
    Peer {
        /// The store.
        store: StoreId,
        /// Its data directory.
        path: PathBuf,
        /// The cause.
        error: Error,
    },
}

impl Store {
    /// Opens or creates a store's data and starts its threads on the current tokio runtime.
    ///
    /// # Errors
    /// [`StoreError`]. Nothing is left running and existing data is unchanged.
    pub fn start(
        store: StoreConfig,
        network: &LocalNetwork<Snapshot>,
    ) -> Result<Store, StoreError> {
        // Check before creating a directory.
        check_timing(&store, network)?;
        let has_started = store.pd.has_started(store.store_id);
        let mut opened = OpenStore::open(store)?;
        opened.check_data(has_started)?;
        if opened.has_no_regions() {
            opened.bootstrap()?;
        }
        opened.start(network)
    }
}

impl OpenStore {
    /// Starts the store's threads on the current tokio runtime.
    ///
    /// # Errors
    /// [`StoreError`]. Nothing is left running.
    pub(crate) fn start(self, network: &LocalNetwork<Snapshot>) -> Result<Store, StoreError> {
        check_timing(&self.store, network)?;
        self.claim()?;
        let OpenStore { store, engine, regions, is_new, .. } = self;
        let _scope = store.tracer.scope();
        Starting::new(store, engine, network.clone(), is_new).start(&regions)
    }
}

/// Rejects a store whose election or lease settings differ from those of the running stores.
fn check_timing(store: &StoreConfig, network: &LocalNetwork<Snapshot>) -> Result<(), StoreError> {
    let timing = store.config.timing_fingerprint();
    let cluster = ClusterTag { cluster_id: store.cluster_id, timing };
    match network.store_with_other_timing(cluster) {
        Some(other) => Err(StoreError::OtherTiming { store: store.store_id, other }),
        None => Ok(()),
    }
}

/// The parts of a store during startup.
struct Starting {
    store: StoreConfig,
    config: Arc<Config>,
    engine: StoreEngine,
    network: LocalNetwork<Snapshot>,
    router: Router<Snapshot>,
    meta: StoreMeta,
    scheduler: mpsc::UnboundedSender<Scheduled>,
    schedule: Arc<Mutex<mpsc::UnboundedReceiver<Scheduled>>>,
    gate: ApplyGate,
    disk_delay: DiskDelay,
    failure: Arc<OnceLock<Error>>,
    refused: Arc<RefusedMessages>,
    disk_space: DiskSpace,
    log: ThreadLog,
    watchdog: Watchdog,
    is_new: bool,
    rng: SmallRng,
}

impl Starting {
    fn new(
        store: StoreConfig,
        engine: StoreEngine,
        network: LocalNetwork<Snapshot>,
        is_new: bool,
    ) -> Self {
        let (scheduler, schedule) = mpsc::unbounded_channel();
        Starting {
            config: Arc::new(store.config.clone()),
            engine,
            network,
            router: Router::with_scheduler(scheduler.clone()),
            meta: StoreMeta::default(),
            scheduler,
            schedule: Arc::new(Mutex::new(schedule)),
            gate: ApplyGate::default(),
            disk_delay: DiskDelay::default(),
            failure: Arc::default(),
            refused: Arc::default(),
            disk_space: DiskSpace::default(),
            log: ThreadLog::default(),
            watchdog: Watchdog::start(store.store_id, is_new, &store.config),
            is_new,
            rng: SmallRng::seed_from_u64(store.seed),
            store,
        }
    }

    fn start(mut self, regions: &[RegionState]) -> Result<Store, StoreError> {
        let fsms = self.start_regions(regions)?;
        let kv = self.kv();
        let threads = self.start_threads(&fsms).inspect_err(|_| {
            // Stop the threads that did start.
            let _ = self.scheduler.send(Scheduled::Stop);
        })?;
        let gate = MessageGate {
            store: self.store.store_id,
            cluster: self.cluster_tag(),
            refused: Arc::clone(&self.refused),
            clock: ClockHandle(Arc::clone(&self.store.clock)),
        };
        self.network.register(gate, self.router.clone());
        let ticker = self.start_ticker();
        let tracer = self.store.tracer.clone();
        let monitor = monitor::watch(self.store.store_id, tracer, Arc::clone(&self.failure));
        let closed = self.engine.when_closed();
        Ok(Store {
            store_id: self.store.store_id,
            kv,
            router: self.router,
            network: self.network,
            scheduler: self.scheduler,
            gate: self.gate,
            disk_delay: self.disk_delay,
            failure: self.failure,
            refused: self.refused,
            watchdog: self.watchdog,
            tracer: self.store.tracer,
            ticker,
            monitor,
            threads,
            closed,
        })
    }

    /// Spawns the pollers, the log writer and the apply workers.
    fn start_threads(&mut self, fsms: &Fsms<StoreEngine>) -> Result<Vec<Ended>, StoreError> {
        let mut threads = Vec::new();
        let apply = self.start_apply(&mut threads)?;
        let writer = self.start_writer(&mut threads)?;
        for _ in 0..self.config.raft_pollers {
            let poller = Poller {
                ctx: self.poll_context(),
                fsms: Arc::clone(fsms),
                router: self.router.clone(),
                schedule: Arc::clone(&self.schedule),
                wake: self.scheduler.clone(),
                transport: Arc::new(self.network.clone()),
                apply: apply.clone(),
                writer: writer.clone(),
                pd: self.store.pd.clone(),
                disk_delay: self.disk_delay.clone(),
                failure: Arc::clone(&self.failure),
            };
            threads.push(self.start_thread("raft", move || poller.run())?);
        }
        Ok(threads)
    }

    /// Spawns a dedicated thread. These run as long as the store, so they must not use tokio's
    /// blocking pool: a small pool would never start the last of them and would run nothing else.
    fn start_thread(
        &self,
        kind: &str,
        run: impl FnOnce() + Send + 'static,
    ) -> Result<Ended, StoreError> {
        let (runtime, tracer) = (Handle::current(), self.store.tracer.clone());
        let (ended, end) = oneshot::channel();
        let body = move || {
            let _entered = runtime.enter();
            let _scope = tracer.scope();
            run();
            let _ = ended.send(());
        };
        let store = self.store.store_id;
        let started = thread::Builder::new().name(format!("{kind}-{}", store.0)).spawn(body);
        started.map(|_| end).map_err(|error| StoreError::Peer {
            store,
            path: self.store.path.clone(),
            error: Error::Broken(format!("its {kind} thread could not be started: {error}")),
        })
    }

    fn start_regions(&mut self, regions: &[RegionState]) -> Result<Fsms<StoreEngine>, StoreError> {
        let mut fsms = BTreeMap::new();
        let mut ctx = self.poll_context();
        ctx.pd.register_store(ctx.store_id);
        for state in regions {
            let region = state.region.region_id();
            let seed = ctx.next_seed();
            let fsm = load_peer(&ctx, state, seed).map_err(|error| {
                let (store, path) = (self.store.store_id, self.store.path.clone());
                StoreError::Peer { store, path, error }
            })?;
            let Some(fsm) = fsm else { continue };
            fsms.insert(region, Arc::new(Mutex::new(fsm)));
            let capacity = self.config.mailbox_capacity;
            let mailbox = Mailbox::new(region, capacity, self.scheduler.clone(), ctx.clock.clone());
            self.router.register(region, Arc::new(mailbox));
        }
        Ok(Arc::new(RwLock::new(fsms)))
    }

    fn poll_context(&mut self) -> PollContext<StoreEngine> {
        let clock = ClockHandle(Arc::clone(&self.store.clock));
        let now = clock.0.monotonic_raw_now();
        // No lease can rely on a new store, so it may vote immediately (rule L15).
        let silence =
            if self.is_new { std::time::Duration::ZERO } else { self.config.election_timeout() };
        PollContext {
            store_id: self.store.store_id,
            config: Arc::clone(&self.config),
            cluster: self.cluster_tag(),
            refused: Arc::clone(&self.refused),
            disk_space: self.disk_space.clone(),
            engine: self.engine.clone(),
            clock,
            now,
            ids: ReadIdGen::new(self.rng.random()),
            meta: self.meta.clone(),
            pd: self.store.pd.clone(),
            tracer: self.store.tracer.clone(),
            log: self.log.clone(),
            watchdog: self.watchdog.clone(),
            meter: ThreadMeter::default(),
            between_work_since: None,
            votes_from: now + silence,
            rules: Rules::ALL_ON,
            seeds: SmallRng::seed_from_u64(self.rng.random()),
            effects: Effects::default(),
        }
    }

    fn cluster_tag(&self) -> ClusterTag {
        ClusterTag { cluster_id: self.store.cluster_id, timing: self.config.timing_fingerprint() }
    }

    fn kv(&self) -> RaftKv<StoreEngine> {
        let context = ReadContext {
            clock: Arc::clone(&self.store.clock),
            config: Arc::clone(&self.config),
            meta: self.meta.clone(),
            rejects: Arc::default(),
            rules: Rules::ALL_ON,
        };
        let tracer = self.store.tracer.clone();
        let router = RaftRouter::new(self.router.clone(), tracer.clone());
        let reader = LocalReader::new(
            self.store.store_id,
            self.engine.clone(),
            context.clone(),
            router.clone(),
        );
        RaftKv::new(ServerRaftStoreRouter::new(reader, router, context), tracer)
    }

    fn start_apply(
        &self,
        threads: &mut Vec<Ended>,
    ) -> Result<Vec<mpsc::UnboundedSender<crate::apply::ApplyTask>>, StoreError> {
        let start_one = |_| {
            let (sender, tasks) = mpsc::unbounded_channel();
            let worker = ApplyWorker {
                engine: self.engine.clone(),
                clock: ClockHandle(Arc::clone(&self.store.clock)),
                router: self.router.clone(),
                tasks,
                gate: self.gate.clone(),
                watchdog: self.watchdog.clone(),
                wake: self.scheduler.clone(),
                failure: Arc::clone(&self.failure),
            };
            threads.push(self.start_thread("apply", move || worker.run())?);
            Ok(sender)
        };
        (0..self.config.apply_workers).map(start_one).collect()
    }

    /// Returns the queue of the log writer. Its thread is spawned only if the pollers use it.
    fn start_writer(
        &self,
        threads: &mut Vec<Ended>,
    ) -> Result<mpsc::UnboundedSender<WriteTask>, StoreError> {
        let (sender, tasks) = mpsc::unbounded_channel();
        if self.config.store_io_pool_size == 0 {
            return Ok(sender);
        }

        let writer = Writer {
            engine: self.engine.clone(),
            clock: ClockHandle(Arc::clone(&self.store.clock)),
            router: self.router.clone(),
            tasks,
            disk_delay: self.disk_delay.clone(),
            watchdog: self.watchdog.clone(),
            wake: self.scheduler.clone(),
            failure: Arc::clone(&self.failure),
        };
        threads.push(self.start_thread("writer", move || writer.run())?);
        Ok(sender)
    }

    /// Ticks every region. A late tick is followed by a full interval, never by a burst, because
    /// early ticks would shorten the election timeout that leases rely on (rule L2).
    fn start_ticker(&self) -> JoinHandle<()> {
        let (router, base_tick) = (self.router.clone(), self.config.base_tick);
        let (disk_space, reserve_bytes) = (self.disk_space.clone(), self.config.disk_reserve_bytes);
        let hibernated_interval = self.config.hibernated_tick_interval;
        // A weak handle, so that the engine closes when the store stops.
        let engine = self.engine.downgrade();
        let (watchdog, clock) = (self.watchdog.clone(), Arc::clone(&self.store.clock));
        let (failure, tracer) = (Arc::clone(&self.failure), self.store.tracer.clone());
        tokio::spawn(async move {
            let mut interval = tokio::time::interval(base_tick);
            interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
            for number in 0.. {
                interval.tick().await;
                let _scope = tracer.scope();
                if let Some(engine) = engine.upgrade() {
                    disk_space.sample(&engine, reserve_bytes);
                }

                if failure.get().is_some() {
                    return;
                }
                watchdog.on_tick(|| router.waiting_since(), clock.monotonic_raw_now());
                router.tick(number, hibernated_interval);
            }
        })
    }
}
