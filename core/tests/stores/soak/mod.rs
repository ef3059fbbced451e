//! Kills real stores at random times during writes, splits, merges and peer moves. Every
//! acknowledged write must survive each restart, and finally every peer must serve a read.
//!
//! It runs for a few seconds by default, and longer with `make soak` (`RAFTLENS_SOAK_SECONDS`).
//! `RAFTLENS_SOAK_FOLDER` keeps the data. The stores run in a child process: this test binary with
//! [`FOLDER`] set.

// The test uses real time, and its helpers may panic.
#![allow(clippy::disallowed_methods, clippy::unwrap_used, clippy::print_stdout)]

mod journal;
mod operator;

use std::hash::{BuildHasher as _, RandomState};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use journal::Journal;
use raftlens_core::{Client, Cluster, ClusterConfig, Config, Error, ReadFrom, StoreId};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

/// The data directory of the child process.
const FOLDER: &str = "RAFTLENS_SOAK_CHILD";
/// Marks the last child, which is not killed and exits once every peer has served a read.
const IS_LAST: &str = "RAFTLENS_SOAK_LAST";

/// Gives the stores of the child a log writer.
const HAS_WRITER: &str = "RAFTLENS_SOAK_WRITER";

const STORES: u64 = 4;
const WRITERS: u64 = 4;
/// Well above the time of a write on the other stores.
const SLOW_FSYNC: Duration = Duration::from_millis(20);
/// Timeout for the cluster to recover.
const PATIENCE: Duration = Duration::from_secs(90);

/// A randomly seeded generator, since these runs are not reproducible anyway.
pub(crate) fn random_generator() -> SmallRng {
    SmallRng::seed_from_u64(RandomState::new().hash_one(0))
}

fn seconds() -> u64 {
    std::env::var("RAFTLENS_SOAK_SECONDS").map_or(8, |text| text.parse().expect("a number"))
}

/// A child process that is killed on drop.
struct Stores(Child);

impl Drop for Stores {
    fn drop(&mut self) {
        // It may already have exited.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Spawns this test binary as the child that runs the stores.
fn start(folder: &Path, is_last: bool, has_writer: bool) -> Stores {
    let mut command = Command::new(std::env::current_exe().expect("this program"));
    command.args(["--exact", "soak::stores_until_they_are_killed", "--ignored", "--nocapture"]);
    command.env(FOLDER, folder).stdout(Stdio::null());
    if has_writer {
        command.env(HAS_WRITER, "1");
    }
    if is_last {
        command.env(IS_LAST, "1");
    }
    Stores(command.spawn().expect("a process"))
}

/// Waits for a condition. The child must not exit meanwhile.
fn wait_until(stores: &mut Stores, span: Duration, condition: impl Fn() -> bool) -> bool {
    let until = Instant::now() + span;
    while Instant::now() < until && !condition() {
        let ended = stores.0.try_wait().expect("its state");
        assert!(ended.is_none(), "the stores have ended by themselves: {ended:?}");
        std::thread::sleep(Duration::from_millis(5));
    }
    condition()
}

#[test]
#[ignore = "long: runs real stores for seconds"]
fn stores_that_are_killed_at_random_moments_keep_what_was_acknowledged_long_test() {
    kill_repeatedly(false);
}

#[test]
#[ignore = "long: runs real stores for seconds"]
fn stores_with_a_log_writer_that_are_killed_at_random_keep_what_was_acknowledged_long_test() {
    kill_repeatedly(true);
}

fn kill_repeatedly(has_writer: bool) {
    let temporary = tempfile::tempdir().expect("a folder");
    let kept = std::env::var_os("RAFTLENS_SOAK_FOLDER").map(PathBuf::from);
    let folder = kept.unwrap_or_else(|| temporary.path().to_owned());
    let folder = folder.join(if has_writer { "asynchronous" } else { "synchronous" });
    std::fs::create_dir_all(&folder).expect("a folder");
    let (began, mut rng) = (Instant::now(), random_generator());
    let mut kills = 0;
    while began.elapsed() < Duration::from_secs(seconds()) {
        let before = Journal::read(&folder).starts;
        let mut stores = start(&folder, false, has_writer);
        // One child in four is killed before it has recovered.
        if !rng.random_ratio(1, 4) {
            let is_whole = || Journal::read(&folder).starts > before;
            assert!(wait_until(&mut stores, PATIENCE, is_whole), "it is not whole again");
        }
        let rest = Duration::from_millis(rng.random_range(0..2500));
        wait_until(&mut stores, rest, || false);
        drop(stores);
        kills += 1;
    }
    let ended = start(&folder, true, has_writer).0.wait().expect("its end");
    let journal = Journal::read(&folder);
    println!(
        "{kills} kills, {} writes acknowledged, {} changes of regions made",
        journal.acknowledged, journal.changes
    );
    assert!(ended.success(), "the last one: {ended}");
    assert!(journal.acknowledged > 0);
}

fn config(folder: &Path) -> ClusterConfig {
    let config = Config {
        allow_remove_leader: true,
        // Makes snapshots frequent.
        raft_log_gc_entries: 20,
        raft_log_max_entries: 60,
        store_io_pool_size: usize::from(std::env::var_os(HAS_WRITER).is_some()),
        ..Config::fast()
    };
    ClusterConfig { stores: STORES, config, ..ClusterConfig::new(folder, vec![b"m".to_vec()]) }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
#[ignore = "the process that is killed: the other test starts it"]
async fn stores_until_they_are_killed() {
    let Some(folder) = std::env::var_os(FOLDER).map(PathBuf::from) else { return };
    let mut cluster = Cluster::start(config(&folder)).await.expect("all stores start");
    cluster.wait_for_leaders(PATIENCE).await.expect("every region has a leader");
    let journal = Journal::read(&folder);
    for (key, kept) in &journal.keys {
        let found = read(&cluster, key).await;
        assert!(kept.allows(found), "{key} is {found:?}, and {kept:?} was said of it");
    }
    let journal = journal.resume(&folder);
    journal.note("whole");
    if std::env::var_os(IS_LAST).is_some() {
        operator::expect_every_replica(&cluster, PATIENCE).await;
        return cluster.stop().await;
    }

    // With a slow disk, a kill finds writes in the queue of the log writer.
    if std::env::var_os(HAS_WRITER).is_some() {
        cluster.slow_disk(StoreId(random_generator().random_range(1..=STORES)), SLOW_FSYNC);
    }
    for writer in 0..WRITERS {
        tokio::spawn(write(cluster.client(), journal.clone(), writer));
    }
    operator::work(&mut cluster, &journal).await;
}

async fn read(cluster: &Cluster, key: &str) -> Option<u64> {
    let mut last = None;
    let read = async {
        loop {
            match cluster.client().read(key.as_bytes(), ReadFrom::Leader).await {
                Ok(answer) => return answer.value,
                // A flashback may have been in progress when the process was killed.
                Err(Error::FlashbackInProgress(region)) => {
                    operator::end_flashback(cluster, region).await;
                }
                Err(error) => last = Some(error),
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let value = tokio::time::timeout(PATIENCE, read).await;
    let value = value
        .unwrap_or_else(|_| panic!("{key} cannot be read: {last:?}, {:?}", cluster.pd().regions()));
    value.map(|bytes| String::from_utf8_lossy(&bytes).parse().expect("a number that was written"))
}

/// Writes increasing numbers to this writer's keys.
async fn write(client: Client, journal: journal::Writer, writer: u64) {
    let mut rng = random_generator();
    loop {
        let letter = char::from(rng.random_range(b'a'..=b'z'));
        let key = format!("{letter}{writer}");
        let number = journal.next();
        journal.note(&format!("try {key} {number}"));
        if client.write(key.as_bytes(), Some(number.to_string().into_bytes())).await.is_ok() {
            journal.note(&format!("ack {key} {number}"));
        } else {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}
