//! An embedded cluster: several stores in one process, each with its own engine, on a network that
//! can delay, hold and drop messages.

pub(crate) mod client;
pub(crate) mod retry_spans;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::runtime::Handle;

use crate::clock::{Clock, MonotonicRawClock};
use crate::cluster::client::{Client, StoreHandles};
use crate::config::{Config, ConfigError};
use crate::engine::{BlockCache, Engine, StoreEngine};
use crate::error::Error;
use crate::ids::{RegionId, StoreId};
use crate::pd::Pd;
use crate::region::{PeerMeta, PeerRole, Region, RegionEpoch};
use crate::store::open::OpenStore;
use crate::store::{Store, StoreConfig, StoreError};
use crate::trace::context::Tracer;
use crate::transport::LocalNetwork;

/// Default size of the block cache that all stores share.
const BLOCK_CACHE_BYTES: usize = 64 << 20;

/// The configuration of an embedded [`Cluster`].
#[derive(Clone)]
pub struct ClusterConfig {
    /// The parent of the stores' data directories.
    pub path: PathBuf,
    /// Number of stores, including those added later. Their IDs start at 1.
    pub stores: u64,
    /// Split keys of the initial regions. N keys give N + 1 regions.
    pub split_keys: Vec<Vec<u8>>,
    /// Raft and lease settings.
    pub config: Config,
    /// The clock of all stores.
    pub clock: Arc<dyn Clock>,
    /// Propagates trace context across queues and stores.
    pub tracer: Tracer,
    /// Size of the block cache that all stores share, in bytes.
    pub block_cache_bytes: usize,
    /// Seed for election timeouts and read IDs.
    pub seed: u64,
}

impl ClusterConfig {
    /// Three stores on the system clock, with region leaders spread across them.
    pub fn new(path: impl Into<PathBuf>, split_keys: Vec<Vec<u8>>) -> Self {
        ClusterConfig {
            path: path.into(),
            stores: 3,
            split_keys,
            config: Config::default(),
            clock: Arc::new(MonotonicRawClock),
            tracer: Tracer::default(),
            block_cache_bytes: BLOCK_CACHE_BYTES,
            seed: 0,
        }
    }

    /// Sets the duration of the leader lease, which must end before an election can.
    #[must_use]
    pub fn with_lease(mut self, lease: Duration) -> Self {
        self.config.max_leader_lease = lease;
        self
    }

    /// The initial regions, each with a peer on every store.
    fn regions(&self) -> Vec<Region> {
        // Split keys may come in any order. The empty key splits nothing.
        let split_keys: BTreeSet<&Vec<u8>> =
            self.split_keys.iter().filter(|key| !key.is_empty()).collect();
        let bounds: Vec<Vec<u8>> = std::iter::once(Vec::new())
            .chain(split_keys.into_iter().cloned())
            .chain(std::iter::once(Vec::new()))
            .collect();
        let region = |(number, range): (usize, &[Vec<u8>])| {
            let id = number as u64 + 1;
            // Peer IDs are unique in the cluster: 11, 12, 13 for region 1.
            let peer = |store_id| PeerMeta {
                id: id * 10 + store_id,
                store_id,
                role: PeerRole::Voter as i32,
                is_witness: false,
            };
            Region {
                id,
                start_key: range[0].clone(),
                end_key: range[1].clone(),
                epoch: RegionEpoch { conf_ver: 1, version: 1 },
                peers: (1..=self.stores).map(peer).collect(),
                is_in_flashback: false,
            }
        };
        bounds.windows(2).enumerate().map(region).collect()
    }
}

/// A running embedded cluster.
///
/// # Examples
///
/// ```
/// use std::time::Duration;
///
/// use raftlens_core::{Cluster, ClusterConfig, StoreId};
///
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// // Three stores and two regions, split at "m".
/// let directory = tempfile::tempdir()?;
/// let config = ClusterConfig::new(directory.path(), vec![b"m".to_vec()]);
/// let mut cluster = Cluster::start(config).await?;
/// cluster.wait_for_leaders(Duration::from_secs(30)).await?;
/// cluster.client().write(b"apple", Some(b"red".to_vec())).await?;
///
/// // The other two stores still form a quorum.
/// cluster.stop_store(StoreId(3)).await;
/// cluster.wait_for_leaders(Duration::from_secs(30)).await?;
/// assert_eq!(cluster.client().get(b"apple").await?, Some(b"red".to_vec()));
/// cluster.stop().await;
/// # Ok(())
/// # }
/// ```
pub struct Cluster {
    config: ClusterConfig,
    regions: Vec<Region>,
    stores: BTreeMap<StoreId, Store>,
    handles: StoreHandles,
    network: LocalNetwork<<StoreEngine as Engine>::Snapshot>,
    pd: Pd,
    block_cache: BlockCache,
    /// Number of store starts, so that no two starts get the same read IDs.
    starts: u64,
    /// The latency of each slow disk, which outlasts a restart of its store.
    disk_delays: Mutex<BTreeMap<StoreId, Duration>>,
    runtime: Handle,
}

impl Cluster {
    /// Starts every store on the current tokio runtime.
    ///
    /// A store that has lost its data is left out if the others suffice. [`Cluster::store`] then
    /// returns `None` for it, and [`Cluster::start_store`] returns the reason.
    ///
    /// # Errors
    /// The [`StoreError`] of the first store that fails to start. The others are stopped again.
    pub async fn start(config: ClusterConfig) -> Result<Cluster, StoreError> {
        if config.stores == 0 {
            let (name, value, must) = ("stores", "0".to_owned(), "at least 1");
            return Err(ConfigError::OutOfRange { name, value, must }.into());
        }
        let regions = config.regions();
        let mut cluster = Cluster {
            regions,
            stores: BTreeMap::new(),
            handles: StoreHandles::default(),
            network: LocalNetwork::default(),
            // The stores report their persisted or initial regions to PD.
            pd: Pd::default(),
            block_cache: BlockCache::new(config.block_cache_bytes),
            starts: 0,
            disk_delays: Mutex::default(),
            runtime: Handle::current(),
            config,
        };
        for store in cluster.open_stores()? {
            if let Err(error) = cluster.run_store(store) {
                cluster.stop().await;
                return Err(error);
            }
        }
        // Choose the first leaders instead of waiting for election timeouts.
        for region in cluster.pd.regions() {
            let store = StoreId((region.id - 1) % cluster.config.stores + 1);
            if let Some(store) = cluster.stores.get(&store) {
                store.campaign(region.region_id());
            }
        }
        Ok(cluster)
    }

    /// Opens all stores and bootstraps the initial regions if the cluster is new. Skips stores that
    /// have lost their data.
    fn open_stores(&mut self) -> Result<Vec<OpenStore>, StoreError> {
        let ids = 1..=self.config.stores;
        let mut opened = ids
            .map(|id| OpenStore::open(self.store_config(StoreId(id))))
            .collect::<Result<Vec<_>, _>>()?;
        let mut is_new = true;
        for store in &opened {
            is_new = is_new && store.has_never_run()?;
        }
        if is_new {
            // This also completes an interrupted bootstrap.
            opened
                .iter_mut()
                .filter(|store| store.has_no_regions())
                .try_for_each(OpenStore::bootstrap)?;
        }
        let mut lost = BTreeMap::new();
        opened.retain(|store| match store.check_data(self.pd.knows_store(store.id())) {
            Ok(()) => true,
            Err(error) => {
                tracing::error!("{error}");
                lost.insert(store.id(), error);
                false
            }
        });
        let is_lost = |peer: &&PeerMeta| lost.contains_key(&peer.store());
        let is_stuck = self.pd.regions().iter().any(|region| {
            let voters = || region.peers.iter().filter(|peer| peer.role() != PeerRole::Learner);
            2 * voters().filter(is_lost).count() >= voters().count()
        });
        match lost.pop_first() {
            Some((_, error)) if is_stuck => Err(error),
            _ => Ok(opened),
        }
    }

    /// Restarts a stopped store on its data, or starts a new store on an empty directory.
    ///
    /// # Errors
    /// [`StoreError`]; the other stores keep running. A store that has lost its data cannot rejoin,
    /// because the others rely on its votes and log.
    pub fn start_store(&mut self, id: StoreId) -> Result<(), StoreError> {
        let store = OpenStore::open(self.store_config(id))?;
        store.check_data(self.pd.knows_store(id))?;
        self.run_store(store)
    }

    fn store_config(&mut self, id: StoreId) -> StoreConfig {
        self.starts += 1;
        StoreConfig {
            store_id: id,
            cluster_id: 1,
            path: self.config.path.join(format!("store-{id}")),
            config: self.config.config.clone(),
            regions: self.regions.clone(),
            clock: Arc::clone(&self.config.clock),
            block_cache: self.block_cache.clone(),
            tracer: self.config.tracer.clone(),
            pd: self.pd.clone(),
            seed: self.config.seed.wrapping_mul(1_000_003) ^ (id.0 << 32) ^ self.starts,
        }
    }

    fn run_store(&mut self, store: OpenStore) -> Result<(), StoreError> {
        let id = store.id();
        let store = store.start(&self.network)?;
        let delays = self.disk_delays.get_mut().unwrap_or_else(PoisonError::into_inner);
        store.slow_disk(delays.get(&id).copied().unwrap_or_default());

        self.handles.write().unwrap_or_else(PoisonError::into_inner).insert(id, store.kv());
        self.stores.insert(id, store);
        Ok(())
    }

    /// Stops a store like a crash, keeping its data.
    pub async fn stop_store(&mut self, id: StoreId) {
        self.handles.write().unwrap_or_else(PoisonError::into_inner).remove(&id);
        if let Some(store) = self.stores.remove(&id) {
            store.stop().await;
        }
    }

    /// Stops a store if it is running, and starts it again on its data.
    ///
    /// # Errors
    /// Those of [`Cluster::start_store`].
    pub async fn restart_store(&mut self, id: StoreId) -> Result<(), StoreError> {
        self.stop_store(id).await;
        self.start_store(id)
    }

    /// The running store that last reported to PD as the leader of the region of `key`.
    pub fn leader(&self, key: &[u8]) -> Option<StoreId> {
        let store = self.pd.region_for(key)?.1?.store();
        self.stores.contains_key(&store).then_some(store)
    }

    /// Transfers the leadership of the region of `key`, and waits until the store `to` has it.
    ///
    /// # Errors
    /// [`Error::Stopped`] if that store is not running, [`Error::DeadlineExceeded`] if it does not lead
    /// within the deadline of a request, or any error that is not retryable.
    pub async fn transfer_leader(&self, key: &[u8], to: StoreId) -> Result<(), Error> {
        let (client, settings) = (self.client(), &self.config.config);
        let route = self.pd.region_for(key);
        let region =
            route.ok_or_else(|| Error::NoRegionForKey { key: key.to_vec() })?.0.region_id();
        if self.store(to).is_none() {
            return Err(Error::Stopped(region));
        }

        let attempts = async {
            while self.leader(key) != Some(to) {
                match client.transfer_leader(region, to).await {
                    Err(error) if !error.is_retryable() => return Err(error),
                    // A leader ignores the request while the peer lags behind, so it is repeated.
                    _ => drop(
                        tokio::time::timeout(settings.base_tick, self.until_leader(key, to)).await,
                    ),
                }
            }
            Ok(())
        };
        let result = tokio::time::timeout(settings.deadline, attempts).await;
        result.unwrap_or_else(|_| Err(client.deadline_exceeded(key)))
    }

    async fn until_leader(&self, key: &[u8], store: StoreId) {
        while self.leader(key) != Some(store) {
            Client::back_off().await;
        }
    }

    /// Stops all stores.
    pub async fn stop(mut self) {
        let ids: Vec<_> = self.stores.keys().copied().collect();
        for id in ids {
            self.stop_store(id).await;
        }
    }

    /// Creates a client.
    pub fn client(&self) -> Client {
        let deadline = self.config.config.deadline;
        Client::new(
            Arc::clone(&self.handles),
            self.pd.clone(),
            deadline,
            self.config.tracer.clone(),
        )
    }

    /// The store with this ID, if it is running.
    pub fn store(&self, id: StoreId) -> Option<&Store> {
        self.stores.get(&id)
    }

    /// The network between the stores.
    pub fn network(&self) -> &LocalNetwork<<StoreEngine as Engine>::Snapshot> {
        &self.network
    }

    /// Adds `delay` to each message from one store to another, and not to those in the other direction.
    /// [`Duration::ZERO`] ends that. Messages keep their order, and tokio's timer adds up to 2 ms.
    pub fn delay_link(&self, from: StoreId, to: StoreId, delay: Duration) {
        self.network.delay((from, to), delay, &self.runtime);
    }

    /// Adds `delay` to each fsync of a store's Raft log, which blocks a Raft thread or the log writer.
    /// [`Duration::ZERO`] ends that. It also holds for a store that starts later.
    pub fn slow_disk(&self, store: StoreId, delay: Duration) {
        self.disk_delays.lock().unwrap_or_else(PoisonError::into_inner).insert(store, delay);
        if let Some(store) = self.store(store) {
            store.slow_disk(delay);
        }
    }

    /// The placement driver, which knows the regions and their leaders.
    pub fn pd(&self) -> &Pd {
        &self.pd
    }

    /// Waits until every current region has a leader that serves reads.
    ///
    /// # Errors
    /// [`Error::DeadlineExceeded`] after `limit`, or any error that is not retryable.
    pub async fn wait_for_leaders(&self, limit: Duration) -> Result<(), Error> {
        let client = self.client();
        let ready = async {
            let mut key = Vec::new();
            loop {
                while let Err(error) = client.probe(&key).await {
                    match error {
                        // The region has a leader, which currently accepts only flashback requests.
                        Error::FlashbackInProgress(_) => break,
                        error if error.is_retryable() => Client::back_off().await,
                        error => return Err(error),
                    }
                }
                // Walk by key, which stays correct across concurrent splits and merges.
                match self.pd.region_for(&key) {
                    Some((region, _)) if region.end_key.is_empty() => return Ok(()),
                    Some((region, _)) => key.clone_from(&region.end_key),
                    None => {}
                }
            }
        };
        let give_up = Error::DeadlineExceeded {
            region: RegionId(0),
            waited_ms: u64::try_from(limit.as_millis()).unwrap_or(u64::MAX),
        };
        tokio::time::timeout(limit, ready).await.unwrap_or(Err(give_up))
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Cluster({:?}, {:?})", self.stores.keys().collect::<Vec<_>>(), self.pd)
    }
}
