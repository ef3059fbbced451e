//! Injects causes into real stores, with threads, a storage engine and the system clock.
//!
//! The seed determines workload, location, strength and timing, but not thread scheduling, so a run
//! is not reproducible.

// The workload runs on real time, outside the deterministic state machine.
#![allow(clippy::disallowed_methods)]

use std::path::Path;
use std::sync::mpsc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use raftlens_core::{
    Action, AdminCommand, Client, Cluster, ClusterConfig, Config, Error, FilterId, MessageFilter,
    Mutation, Pd, PrepareMerge, ReadFrom, RegionId, ScanRange, Split, SplitPiece, StoreError,
    StoreId, Tracer,
};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;

use crate::clock::whole_ns;
use crate::command::{Burden, Command, Edges, Part};
use crate::known_causes::cause::{Cause, Need, need};
use crate::known_causes::clients::key_after;
use crate::known_causes::cluster::{PlantedCluster, settings};
use crate::known_causes::course::Course;
use crate::known_causes::plan::Pace;
use crate::known_causes::stores_data::{SMALL_CACHE_BYTES, delete_keys, write_values};
use crate::known_causes::{Plant, Planted};
use crate::world::network::MessagePattern;
use crate::world::requests::{AskRead, Request, RequestBody};

/// Timeout for the initial elections.
const ELECTIONS: Duration = Duration::from_secs(20);
/// Time for the requests unblocked by a cause's last steps to complete.
const LAST_ANSWERS: Duration = Duration::from_millis(300);
/// Polling interval while waiting for the last responses.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Timeout for shutting down the runtime.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of client threads.
const WORKERS: usize = 2;
/// Number of values in a region that must exceed the block cache, and the time to read one.
const VALUES: usize = 3_000;
const VALUE_READ: Duration = Duration::from_micros(10);
/// Bytes of background writes per millisecond of injected fsync latency.
const BYTES_PER_MS: usize = 75_000;
/// Interval between background writes.
const WRITE_EVERY: Duration = Duration::from_millis(40);

/// Why a run on real stores failed.
#[derive(Debug, thiserror::Error)]
pub enum StoresError {
    /// The client runtime could not be created.
    #[error("cannot start the client threads: {0}")]
    Threads(std::io::Error),
    /// A store failed to start.
    #[error("the cluster did not start: {0}")]
    Start(#[from] StoreError),
    /// The cluster elected no leaders or rejected the initial data.
    #[error("the cluster did not become ready: {0}")]
    Ready(#[from] Error),
    /// The cause requires a simulation.
    #[error("only a simulated cluster can do this: {0}")]
    OnlySimulated(String),
}

/// The ground truth of a run on real stores.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlantedInStores {
    /// The causes, with Unix timestamps.
    pub planted: Vec<Planted>,
    /// The maximum message delay; zero if none was injected.
    pub longest_way: Duration,
}

/// Like [`run_planted`](super::run_planted), on three real stores in the directory `data`, with at
/// most one cause. `begins` is called when the warm-up ends and no request is in flight.
///
/// # Errors
/// [`StoresError`].
pub fn run_planted_in_stores(
    seed: u64,
    plant: &Plant,
    data: &Path,
    tracer: Tracer,
    begins: &mut dyn FnMut(),
) -> Result<PlantedInStores, StoresError> {
    let mut rng = SmallRng::seed_from_u64(seed);
    let possible: Vec<Cause> =
        Cause::ALL.iter().copied().filter(|cause| cause.is_for_stores()).collect();
    let mut causes = plant.causes(&possible, &mut rng);
    causes.truncate(1);
    let runtime = Builder::new_multi_thread().worker_threads(WORKERS).enable_all().build();
    let runtime = runtime.map_err(StoresError::Threads)?;
    let config = ClusterConfig { tracer, seed, ..shape(data, &causes, &mut rng) };
    let cluster = runtime.block_on(Cluster::start(config))?;
    let mut stores = Stores::new(cluster, runtime, begins);
    let ran = stores.get_ready(&causes, &mut rng).and_then(|()| {
        let longest_way = stores.delays.first().map_or(Duration::ZERO, |delay| delay.every);
        let planted = Course::new(&mut stores, seed, rng).run(&causes)?;
        Ok(PlantedInStores { planted, longest_way })
    });
    // Also stop after a failure, so that nothing keeps using the directory.
    stores.stop();
    ran
}

fn shape(data: &Path, causes: &[Cause], rng: &mut SmallRng) -> ClusterConfig {
    // One apply worker serves all regions of a store, whether it leads or follows them.
    let has_one = [Need::OneLeader, Need::ManyValues, Need::DeletedKeys]
        .map(|requirement| need(causes, requirement));
    let regions = match rng.random_range(1..=3) {
        _ if has_one.contains(&true) => 1,
        drawn if need(causes, Need::TwoRegions) => drawn.max(2),
        drawn => drawn,
    };
    let split_keys = [b"h", b"q"].iter().take(regions - 1).map(|key| key.to_vec()).collect();
    let mut config = ClusterConfig::new(data, split_keys);
    config.config = settings(Config::fast(), causes);
    if need(causes, Need::ManyValues) {
        config.block_cache_bytes = SMALL_CACHE_BYTES;
    }
    config
}

/// Delays a link by holding its messages and releasing them periodically.
struct Delay {
    filter: MessageFilter,
    id: FilterId,
    every: Duration,
    next: Duration,
}

/// The stores, their clients and the active faults.
struct Stores<'a> {
    cluster: Cluster,
    runtime: Runtime,
    begins: &'a mut dyn FnMut(),
    /// The time of the first request, adjusted for time spent waiting.
    began: Instant,
    in_flight: JoinSet<()>,
    filters: Vec<(MessageFilter, FilterId)>,
    delays: Vec<Delay>,
    /// The size of the background writes that slow the disks, and the time of the next one.
    written_bytes: usize,
    next_write: Duration,
    /// The key limit of scans.
    scanned: usize,
    /// Each sender blocks one client thread until it is dropped.
    blocked: Vec<mpsc::Sender<()>>,
}

impl<'a> Stores<'a> {
    fn new(cluster: Cluster, runtime: Runtime, begins: &'a mut dyn FnMut()) -> Self {
        Stores {
            cluster,
            runtime,
            begins,
            began: Instant::now(),
            in_flight: JoinSet::new(),
            filters: Vec::new(),
            delays: Vec::new(),
            written_bytes: 0,
            next_write: Duration::MAX,
            scanned: 1,
            blocked: Vec::new(),
        }
    }

    /// Elects leaders, loads the first region's data and sets the base latency.
    fn get_ready(&mut self, causes: &[Cause], rng: &mut SmallRng) -> Result<(), StoresError> {
        let client = self.cluster.client();
        self.runtime.block_on(async {
            self.cluster.wait_for_leaders(ELECTIONS).await?;
            if need(causes, Need::ManyValues) {
                write_values(&client, VALUES).await?;
            }
            if need(causes, Need::DeletedKeys) {
                delete_keys(&client, rng.random_range(40_000..120_000)).await?;
            }
            Ok::<_, Error>(())
        })?;
        self.began = Instant::now();
        if need(causes, Need::HighLatency) {
            let all = MessageFilter::default();
            self.delay(all, Duration::from_micros(rng.random_range(3_000..6_000)));
        }
        Ok(())
    }

    fn stop(mut self) {
        self.blocked.clear();
        self.cluster.network().heal();
        self.runtime.block_on(self.cluster.stop());
        // Nothing may be recorded into the next run.
        self.runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    }

    /// Holds matching messages and releases them every `every`.
    fn delay(&mut self, filter: MessageFilter, every: Duration) {
        let id = self.cluster.network().add_filter(filter, Action::Hold);
        self.delays.push(Delay { filter, id, every, next: self.began.elapsed() + every });
    }

    /// Adds a filter for each link.
    fn block(&mut self, pattern: MessagePattern, edges: &Edges, action: Action) {
        for filter in filters(pattern, edges) {
            self.filters.push((filter, self.cluster.network().add_filter(filter, action)));
        }
    }

    /// Removes those filters, delivering or dropping the held messages.
    fn unblock(&mut self, pattern: MessagePattern, edges: &Edges, is_lost: bool) {
        for filter in filters(pattern, edges) {
            let Some(at) = self.filters.iter().position(|(known, _)| *known == filter) else {
                continue;
            };
            let (_, id) = self.filters.remove(at);
            match is_lost {
                true => self.cluster.network().lose_held(id),
                false => self.cluster.network().remove_filter(id),
            }
        }
    }

    /// Sends a request to a region's leader. Errors appear in the traces.
    fn ask_leader(&mut self, region: u64, body: RequestBody) {
        let Some((known, Some(leader))) = self.cluster.pd().region(RegionId(region)) else {
            return;
        };
        let request = Request::new(leader.store_id, region, &known.start_key, body);
        self.ask(vec![Request { as_known: Some(known), ..request }]);
    }

    /// Issues a background write that slows the disks.
    fn write_large(&mut self) {
        let Some(region) = self.cluster.pd().regions().first().map(|region| region.id) else {
            return;
        };
        self.ask_leader(region, RequestBody::Write(vec![b'.'; self.written_bytes]));
    }
}

impl PlantedCluster for Stores<'_> {
    type Refusal = StoresError;

    fn pd(&self) -> &Pd {
        self.cluster.pd()
    }

    fn nodes(&self) -> u64 {
        3
    }

    fn pace(&self) -> Pace {
        let config = Config::fast();
        Pace {
            election: config.election_timeout(),
            lease: config.max_leader_lease,
            // The runtime's timers have millisecond resolution.
            hop: Duration::from_millis(1),
            gap: Duration::from_micros(2_000)..Duration::from_micros(5_000),
        }
    }

    fn leader(&self, region: u64) -> Option<u64> {
        let (_, leader) = self.cluster.pd().region(RegionId(region))?;
        Some(leader?.store_id)
    }

    fn begin_recording(&mut self) {
        let waited = Instant::now();
        self.runtime.block_on(async { while self.in_flight.join_next().await.is_some() {} });
        (self.begins)();
        self.began += waited.elapsed();
    }

    fn run_until(&mut self, at: Duration) {
        loop {
            let delay = self.delays.iter().map(|delay| delay.next).min().unwrap_or(Duration::MAX);
            let next = delay.min(self.next_write).min(at);
            std::thread::sleep((self.began + next).saturating_duration_since(Instant::now()));
            if next == at {
                return;
            }
            if next == self.next_write {
                self.write_large();
                self.next_write += WRITE_EVERY;
            }
            let network = self.cluster.network();
            for delay in self.delays.iter_mut().filter(|delay| delay.next == next) {
                // Remove the filter first, or the released messages would be held again.
                network.remove_filter(delay.id);
                delay.id = network.add_filter(delay.filter, Action::Hold);
                delay.next = self.began.elapsed().max(next) + delay.every;
            }
        }
    }

    fn true_ns(&self, at: Duration) -> u64 {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        whole_ns((since + at).saturating_sub(self.began.elapsed()))
    }

    fn execute(&mut self, command: &Command) -> Result<(), StoresError> {
        match command {
            Command::Transfer { region, to } => {
                let client = self.cluster.client();
                let (region, to) = (RegionId(*region), StoreId(*to));
                let transfer = async move { drop(client.transfer_leader(region, to).await) };
                self.in_flight.spawn_on(transfer, self.runtime.handle());
            }
            Command::Split(split) => {
                // No region of a run has this ID.
                let region_id = split.new.unwrap_or(9);
                let peer_ids = (1..=self.nodes()).map(|store| region_id * 10 + store).collect();
                let piece = SplitPiece { split_key: split.key.clone(), region_id, peer_ids };
                let split_admin = Split { pieces: vec![piece], right_derive: split.right_derive };
                let admin = AdminCommand::Split(split_admin);
                self.ask_leader(split.region, RequestBody::Admin(Box::new(admin)));
            }
            Command::Merge { source, target } => {
                let Some((target, _)) = self.pd().region(RegionId(*target)) else { return Ok(()) };
                let prepare = PrepareMerge { target: target.as_ref().clone(), min_index: 0 };
                let admin = AdminCommand::PrepareMerge(prepare);
                self.ask_leader(*source, RequestBody::Admin(Box::new(admin)));
            }
            Command::Pause { part: Part::Apply, nodes } => {
                let stores = nodes.iter().filter_map(|node| self.cluster.store(StoreId(*node)));
                stores.for_each(|store| store.apply_gate().close());
            }
            Command::Resume { part: Part::Apply, nodes } => {
                let stores = nodes.iter().filter_map(|node| self.cluster.store(StoreId(*node)));
                stores.for_each(|store| store.apply_gate().open());
            }
            // Blocks the runtime, like a synchronous call in async code.
            Command::Pause { part: Part::All, .. } => {
                for _ in 0..WORKERS {
                    let (block, end) = mpsc::channel::<()>();
                    self.runtime.spawn(async move {
                        let _ = end.recv();
                    });
                    self.blocked.push(block);
                }
            }
            Command::Resume { part: Part::All, .. } => self.blocked.clear(),
            Command::Hold { pattern, edges } => self.block(*pattern, edges, Action::Hold),
            Command::Release { pattern, edges } => self.unblock(*pattern, edges, false),
            Command::Drop { pattern, edges } => self.unblock(*pattern, edges, true),
            Command::Cut { edges } => self.block(MessagePattern::ANY, edges, Action::Drop),
            Command::Mend { edges } => self.unblock(MessagePattern::ANY, edges, true),
            Command::Slow { edges, extra } => {
                for filter in filters(MessagePattern::ANY, edges) {
                    if let Some(at) = self.delays.iter().position(|delay| delay.filter == filter) {
                        self.cluster.network().remove_filter(self.delays.remove(at).id);
                    }
                    if !extra.is_zero() {
                        // A held message waits half the interval on average.
                        self.delay(filter, *extra * 2);
                    }
                }
            }
            Command::StallDisk { extra, .. } => {
                self.written_bytes = extra.as_millis() as usize * BYTES_PER_MS;
                self.next_write = match extra.is_zero() {
                    true => Duration::MAX,
                    false => self.began.elapsed(),
                };
            }
            Command::Burden { burden: Burden::Blocks { count, each }, .. } => {
                let values = (*each * *count).as_micros() / VALUE_READ.as_micros();
                self.scanned = (values as usize).clamp(1, VALUES);
            }
            // A scan for a few keys skips all the tombstones.
            Command::Burden { burden: Burden::Tombstones { count, .. }, .. } => {
                self.scanned = if *count > 0 { 10 } else { 1 };
            }
            other => return Err(StoresError::OnlySimulated(other.to_string())),
        }
        Ok(())
    }

    /// Sends all requests back to back from one thread.
    fn ask(&mut self, requests: Vec<Request>) {
        let limit = self.scanned;
        let in_flight = requests
            .into_iter()
            .map(|request| Box::pin(ask(self.cluster.client(), request, limit)));
        let in_flight: Vec<_> = in_flight.collect();
        let all = async move {
            let mut waiting = JoinSet::new();
            for mut request in in_flight {
                let is_done = std::future::poll_fn(|context| {
                    std::task::Poll::Ready(request.as_mut().poll(context).is_ready())
                });
                if !is_done.await {
                    waiting.spawn(request);
                }
            }
            while waiting.join_next().await.is_some() {}
        };
        self.in_flight.spawn_on(all, self.runtime.handle());
    }

    fn finish(&mut self) {
        self.run_until(self.began.elapsed() + LAST_ANSWERS);
        // Keep releasing delayed messages, or the delay would look like a lost leader.
        while !self.in_flight.is_empty() {
            self.run_until(self.began.elapsed() + POLL_INTERVAL);
            while self.in_flight.try_join_next().is_some() {}
        }
    }
}

/// One filter per link.
fn filters(pattern: MessagePattern, edges: &Edges) -> Vec<MessageFilter> {
    let filter = |(from, to)| MessageFilter {
        from: Some(StoreId(from)),
        to: Some(StoreId(to)),
        kind: pattern.kind(),
        region: pattern.region().map(RegionId),
    };
    edges.pairs().map(filter).collect()
}

/// Sends one request. Results and errors appear in the traces.
async fn ask(client: Client, request: Request, scanned: usize) {
    let store = ReadFrom::Replica(StoreId(request.node));
    let Ok((kv, mut ctx)) = client.context(&request.key, store) else { return };
    let Some(header) = request.header() else { return };
    (ctx.header, ctx.deadline) = (header, request.deadline);
    match request.what {
        RequestBody::Write(value) => {
            drop(kv.write(ctx, vec![Mutation { key: request.key, value: Some(value) }]).await);
        }
        RequestBody::Transfer(to) => drop(kv.transfer_leader(ctx, to).await),
        RequestBody::Admin(admin) => drop(kv.admin(ctx, *admin).await),
        RequestBody::Read(AskRead::Index { .. }) => drop(kv.read_index(ctx).await),
        RequestBody::Read(AskRead::Scan) => {
            let to = request.as_known.map(|region| key_after(&region)).unwrap_or_default();
            let range = ScanRange { from: request.key, to, limit: scanned };
            drop(kv.scan(ctx, range).await);
        }
        RequestBody::Read(AskRead::Leader | AskRead::Quorum | AskRead::Replica) => {
            if let Ok(answer) = kv.async_snapshot(ctx).await {
                drop(answer.value.get(&request.key));
            }
        }
    }
}
