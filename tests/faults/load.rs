//! The process under test: a traced cluster with a steady load, which takes commands on stdin.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Barrier};
use std::time::{Duration, Instant};

use raftlens_cluster::store::{Client, Mutation};
use raftlens_cluster::{Cluster, ClusterConfig, ReadFrom, StoreId};
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, sleep};

use crate::client_log::{ClientLog, Operation};

/// The command that blocks every tokio worker. Each command is followed by a duration in milliseconds.
pub(crate) const BLOCK_WORKERS: &str = "block-workers";
/// The command that writes large values until a write hangs, and then waits.
pub(crate) const FILL_MEMTABLES: &str = "fill-memtables";
/// The start of the line that answers a command, and of the first line, which has the ID of the leader.
pub(crate) const ANSWER: &str = "load:";

/// Its files, in the directory of a run.
pub(crate) const DATA: &str = "data";
pub(crate) const CLIENT_LOG: &str = "client.log";
pub(crate) const SAVED: &str = "saved.otlp.pb";

const WORKERS: usize = 2;
/// The time between two requests of one client. It is prime, so that they meet every phase of the 100 ms tick.
const PERIOD: Duration = Duration::from_millis(23);
/// The number of keys. With their values, each has a block of a table file to itself.
const KEYS: u64 = 1_000;
const COLD_VALUE_BYTES: usize = 4 << 10;
/// The size and number of the large values: three memtables of 8 MiB.
const LARGE_VALUE_BYTES: usize = 128 << 10;
const LARGE_VALUES: u64 = 192;
/// A write that takes this long has met the stall.
const HUNG_WRITE: Duration = Duration::from_millis(500);

/// The requests of a run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Load {
    /// Lease reads, ReadIndex reads, reads from each store, and writes.
    Mixed,
    /// `Client::get` alone, of keys that are in table files and not in the block cache.
    ColdGets,
}

/// A client that logs each of its requests.
#[derive(Clone)]
struct Caller {
    client: Client,
    log: Arc<ClientLog>,
    is_stopping: Arc<AtomicBool>,
}

impl Caller {
    fn is_running(&self) -> bool {
        !self.is_stopping.load(Ordering::Relaxed)
    }

    async fn write(&self, key: &[u8], value: &[u8]) {
        self.log.time(Operation::Write, self.client.put(key, value)).await;
    }

    /// Writes in a closed loop, so that any fault meets a request in flight.
    async fn keep_writing(self) {
        for number in (0..).take_while(|_| self.is_running()) {
            self.write(&key(number), b"value").await;
        }
    }

    /// Reads in an open loop, so that a slow read holds back no other.
    async fn keep_reading(self, from: ReadFrom) {
        let mut ticks = tokio::time::interval(PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

        let mut reads = JoinSet::new();
        for number in (0..).take_while(|_| self.is_running()) {
            let Caller { client, log, .. } = self.clone();
            reads.spawn(
                async move { log.time(Operation::Read, client.read(&key(number), from)).await },
            );
            ticks.tick().await;
        }
        reads.join_all().await;
    }

    /// Gets one key at a time. The engine runs on the caller's thread, so more would block every worker.
    async fn keep_getting(self) {
        for number in (0..).take_while(|_| self.is_running()) {
            self.log.time(Operation::Read, self.client.get(&key(number))).await;
            sleep(PERIOD / 2).await;
        }
    }
}

fn key(number: u64) -> Vec<u8> {
    format!("key-{:04}", number % KEYS).into_bytes()
}

/// Runs until stdin ends, and then saves the recording.
pub(crate) fn run(load: Load, directory: &Path) {
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    runtime.worker_threads(WORKERS).enable_all().build().unwrap().block_on(serve(load, directory));
}

async fn serve(load: Load, directory: &Path) {
    let config = ClusterConfig::new(directory.join(DATA), Vec::new());
    if load == Load::ColdGets {
        fill_tables(config.clone()).await;
    }

    let cluster = raftlens_cluster::start(config).await.unwrap();
    let log = Arc::new(ClientLog::create(&directory.join(CLIENT_LOG)));
    let caller = Caller { client: cluster.client(), log, is_stopping: Arc::default() };
    let mut clients = start_clients(load, &caller);
    answer(cluster.leader(&key(0)).unwrap().0);

    // This thread is no worker, so it may block.
    for line in std::io::stdin().lines() {
        let line = line.unwrap();
        let (command, ms) = line.split_once(' ').unwrap();
        let duration = Duration::from_millis(ms.parse().unwrap());
        match command {
            BLOCK_WORKERS => block_workers(duration).await,
            FILL_MEMTABLES => fill_memtables(&caller, &mut clients, duration).await,
            _ => panic!("unknown command {command}"),
        }
        answer(0);
    }

    caller.is_stopping.store(true, Ordering::Relaxed);
    clients.join_all().await;
    raftlens_cluster::save(&cluster.stop().await.unwrap(), directory.join(SAVED)).unwrap();
}

#[allow(clippy::print_stdout, reason = "the lab reads it")]
fn answer(number: u64) {
    // The test harness may have left its line unfinished.
    println!("\n{ANSWER}{number}");
}

fn start_clients(load: Load, caller: &Caller) -> JoinSet<()> {
    let mut clients = JoinSet::new();
    if load == Load::ColdGets {
        clients.spawn(caller.clone().keep_getting());
        return clients;
    }

    // Store 1 is the first leader.
    let followers = [StoreId(2), StoreId(3)].map(ReadFrom::Replica);
    for from in [ReadFrom::Leader, ReadFrom::LeaderQuorum].into_iter().chain(followers) {
        clients.spawn(caller.clone().keep_reading(from));
    }
    clients.spawn(caller.clone().keep_writing());
    clients
}

/// Writes every key without a recording. The next start flushes them from the WAL to table files.
async fn fill_tables(config: ClusterConfig) {
    let cluster = Cluster::start(config).await.unwrap();
    cluster.wait_for_leaders(Duration::from_secs(30)).await.unwrap();

    for first in (0..KEYS).step_by(50) {
        let put = |number| Mutation { key: key(number), value: Some(vec![1; COLD_VALUE_BYTES]) };
        let (kv, context) = cluster.client().context(&key(first), ReadFrom::Leader).unwrap();
        kv.write(context, (first..first + 50).map(put).collect()).await.unwrap();
    }

    // Any store may lead next, so each must have applied them.
    for store in 1..=3 {
        cluster.client().read(&key(0), ReadFrom::Replica(StoreId(store))).await.unwrap();
    }
    cluster.stop().await;
}

async fn block_workers(duration: Duration) {
    // Without the barrier, one worker could run the tasks in turn.
    let all_running = Arc::new(Barrier::new(WORKERS));
    let mut tasks = JoinSet::new();
    for _ in 0..WORKERS {
        let all_running = Arc::clone(&all_running);
        tasks.spawn(async move {
            all_running.wait();
            std::thread::sleep(duration);
        });
    }
    tasks.join_all().await;
}

/// Returns once a write has hung for `duration`, or all are done. It sets no pace, so a busy host stalls too.
async fn fill_memtables(caller: &Caller, clients: &mut JoinSet<()>, duration: Duration) {
    for number in 0..LARGE_VALUES {
        let (caller, start) = (caller.clone(), Instant::now());
        let write = clients.spawn(async move {
            caller.write(format!("large-{number}").as_bytes(), &vec![1; LARGE_VALUE_BYTES]).await;
        });

        while !write.is_finished() {
            if start.elapsed() >= HUNG_WRITE {
                return sleep(duration.saturating_sub(HUNG_WRITE)).await;
            }
            sleep(Duration::from_millis(1)).await;
        }
    }
}
