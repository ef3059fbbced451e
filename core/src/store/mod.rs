//! The tokio driver of one store: pollers for the Raft groups, a log writer, apply workers, a ticker and a monitor.
//!
//! ```text
//! RaftKv --> Router --> Mailbox --> poller: PeerFsmDelegate --> effects
//!                          ^                                      |  messages -> transport
//!                          |                                      |  writes   -> engine, or the log writer
//!                          +------------ apply worker <-----------+  entries  -> apply
//! ```
//!
//! All protocol logic is in `peer/`. This module has only threads, queues and disk I/O.

mod apply_worker;
mod disk_delay;
pub(crate) mod ident;
mod monitor;
pub(crate) mod open;
mod poller;
mod start;
mod writer;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, RwLock};
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;

pub use self::apply_worker::ApplyGate;
use self::disk_delay::DiskDelay;
pub use self::start::StoreError;
use crate::clock::Clock;
use crate::config::Config;
use crate::engine::{BlockCache, Engine, StoreEngine};
use crate::error::Error;
use crate::ids::{RegionId, StoreId};
use crate::pd::Pd;
use crate::peer::PeerFsm;
use crate::raft_kv::RaftKv;
use crate::region::Region;
use crate::router::Router;
use crate::router::mailbox::Scheduled;
use crate::router::message::{CasualMessage, PeerMsg};
use crate::router::message_checks::RefusedMessages;
use crate::trace::context::Tracer;
use crate::trace::watchdog::Watchdog;
use crate::transport::LocalNetwork;

/// The state machines of a store. Each is driven by one poller at a time.
pub(crate) type Fsms<E> = Arc<RwLock<BTreeMap<RegionId, Arc<Mutex<PeerFsm<E>>>>>>;

/// Resolves when a store thread exits; with an error if it panicked.
type Ended = oneshot::Receiver<()>;

/// The parameters and dependencies of a store.
pub struct StoreConfig {
    /// The store ID.
    pub store_id: StoreId,
    /// The cluster ID. Data of another cluster is rejected.
    pub cluster_id: u64,
    /// The data directory.
    pub path: PathBuf,
    /// Raft and lease settings, equal on all stores.
    pub config: Config,
    /// The initial regions, used if the directory is empty and the cluster is new.
    pub regions: Vec<Region>,
    /// The clock that leases are measured with.
    pub clock: Arc<dyn Clock>,
    /// The block cache, shared by the stores of one process.
    pub block_cache: BlockCache,
    /// Propagates trace context across queues and stores.
    pub tracer: Tracer,
    /// The placement driver.
    pub pd: Pd,
    /// Seed for election timeouts and read IDs. Must differ on every start.
    pub seed: u64,
}

/// How long [`Store::stop`] waits for in-flight reads to release the engine.
const CLOSING_MAX: Duration = Duration::from_millis(500);

/// A running store. [`Store::stop`] shuts it down; dropping it only signals its threads to exit.
///
/// # Examples
///
/// ```
/// use std::sync::Arc;
///
/// use raftlens_core::engine::BlockCache;
/// use raftlens_core::{
///     Config, LocalNetwork, MonotonicRawClock, Pd, PeerMeta, Region, RegionId, Store, StoreConfig,
///     StoreId, Tracer,
/// };
///
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// // One region that covers all keys, with a single voter on this store.
/// let peer = PeerMeta { id: 11, store_id: 1, ..PeerMeta::default() };
/// let region = Region { id: 1, peers: vec![peer], ..Region::default() };
/// let directory = tempfile::tempdir()?;
/// let config = StoreConfig {
///     store_id: StoreId(1),
///     cluster_id: 1,
///     path: directory.path().to_owned(),
///     config: Config::default(),
///     regions: vec![region],
///     clock: Arc::new(MonotonicRawClock),
///     block_cache: BlockCache::new(8 << 20),
///     tracer: Tracer::default(),
///     pd: Pd::default(),
///     seed: 1,
/// };
/// let store = Store::start(config, &LocalNetwork::default())?;
/// store.campaign(RegionId(1));
/// assert!(store.failure().is_none());
/// store.stop().await;
/// # Ok(())
/// # }
/// ```
pub struct Store {
    store_id: StoreId,
    kv: RaftKv<StoreEngine>,
    router: Router<<StoreEngine as Engine>::Snapshot>,
    network: LocalNetwork<<StoreEngine as Engine>::Snapshot>,
    scheduler: mpsc::UnboundedSender<Scheduled>,
    gate: ApplyGate,
    disk_delay: DiskDelay,
    failure: Arc<OnceLock<Error>>,
    refused: Arc<RefusedMessages>,
    watchdog: Watchdog,
    tracer: Tracer,
    ticker: JoinHandle<()>,
    monitor: JoinHandle<()>,
    threads: Vec<Ended>,
    /// Resolves when the last handle to the engine is dropped.
    closed: oneshot::Receiver<()>,
}

impl Store {
    /// The store ID.
    pub fn store_id(&self) -> StoreId {
        self.store_id
    }

    /// A handle for reads and writes. Each reading thread should have its own.
    pub fn kv(&self) -> RaftKv<StoreEngine> {
        self.kv.clone()
    }

    /// Makes this store's peer of a region campaign, for the first election of a new region.
    ///
    /// It has no effect on a learner, on a peer that knows a leader, or while a lease may still
    /// rely on the peer: for one election timeout after a restart, a split or a leader's message.
    pub fn campaign(&self, region: RegionId) {
        self.router.post(region, PeerMsg::Casual(CasualMessage::Campaign));
    }

    /// The gate that pauses and resumes the apply threads.
    pub fn apply_gate(&self) -> &ApplyGate {
        &self.gate
    }

    /// Adds `delay` to each fsync of its Raft log.
    pub(crate) fn slow_disk(&self, delay: Duration) {
        self.disk_delay.set(delay);
    }

    /// The fatal error that stopped the store, such as a full disk or corrupt data.
    pub fn failure(&self) -> Option<&Error> {
        self.failure.get()
    }

    /// Counts of rejected messages, by kind.
    pub fn refused_messages(&self) -> &RefusedMessages {
        &self.refused
    }

    /// Stops the store like a crash: pending requests fail with [`Error::Stopped`] and leadership
    /// is not transferred. Returns when its threads have exited and its data can be reopened.
    ///
    /// A snapshot or [`RaftKv`] that is still held keeps the engine open. This waits up to half a
    /// second for those of in-flight reads.
    pub async fn stop(mut self) {
        {
            let _scope = self.tracer.scope();
            self.watchdog.stop(None);
        }
        self.signal_stop();
        for thread in std::mem::take(&mut self.threads) {
            if thread.await.is_err() {
                tracing::error!(store = self.store_id.0, "a thread of the store has panicked");
            }
        }
        let closed = std::mem::replace(&mut self.closed, oneshot::channel().1);
        drop(self);
        // The sender is only ever dropped, so the error is the signal.
        let _ = tokio::time::timeout(CLOSING_MAX, closed).await;
    }

    fn signal_stop(&self) {
        self.ticker.abort();
        self.monitor.abort();
        self.network.unregister(self.store_id);
        self.gate.disable();
        self.router.close();
        // The pollers may already have exited.
        let _ = self.scheduler.send(Scheduled::Stop);
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        self.signal_stop();
    }
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Store({}, regions {:?})", self.store_id, self.router)
    }
}
