//! A store that lost its data must not rejoin under its old ID: its vote could elect a leader that
//! lacks acknowledged writes. A store with a new ID replaces it.

// The tests poll conditions with a timeout and do not depend on timing.
#![allow(clippy::disallowed_methods)]

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftlens_core::engine::BlockCache;
use raftlens_core::{
    AdminCommand, ChangePeers, Cluster, ClusterConfig, Config, LocalNetwork, MonotonicRawClock, Pd,
    PeerChange, PeerChangeKind, PeerMeta, ReadFrom, Region, RegionEpoch, RegionId, Store,
    StoreConfig, StoreId, Tracer,
};

const PATIENCE: Duration = Duration::from_secs(20);

fn config(path: &Path, stores: u64) -> ClusterConfig {
    ClusterConfig { stores, config: Config::fast(), ..ClusterConfig::new(path, Vec::new()) }
}

fn empty(path: &Path, store: u64) {
    std::fs::remove_dir_all(path.join(format!("store-{store}"))).expect("its folder");
}

async fn write(cluster: &Cluster, value: &str) {
    let written = async {
        while cluster.client().write(b"k", Some(value.into())).await.is_err() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(PATIENCE, written).await.expect("a write");
}

async fn change(cluster: &Cluster, kind: PeerChangeKind, id: u64, store_id: u64) {
    let is_done = || {
        let region = cluster.pd().region(RegionId(1)).expect("region 1").0;
        region.peer_on(StoreId(store_id)).is_some() == (kind == PeerChangeKind::Put)
    };
    let peer = PeerMeta { id, store_id, ..PeerMeta::default() };
    let changes = vec![PeerChange { kind: kind as i32, peer }];
    let asked = async {
        while !is_done() {
            if let Ok((kv, ctx)) = cluster.client().context(b"k", ReadFrom::Leader) {
                let change = ChangePeers { changes: changes.clone() };
                let _ = kv.admin(ctx, AdminCommand::ChangePeers(change)).await;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(PATIENCE, asked).await.expect("the replicas change");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn emptied_store_cannot_lose_acknowledged_writes() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut cluster = Cluster::start(config(folder.path(), 3)).await.expect("three stores");
    cluster.wait_for_leaders(PATIENCE).await.expect("a leader");
    write(&cluster, "old").await;
    // Only stores 1 and 3 have the new value.
    cluster.stop_store(StoreId(2)).await;
    write(&cluster, "new").await;
    cluster.stop_store(StoreId(3)).await;
    cluster.stop_store(StoreId(1)).await;
    empty(folder.path(), 3);

    let refused = cluster.start_store(StoreId(3)).expect_err("it has forgotten its promises");
    let words = refused.to_string();
    assert!(words.contains("store 3") && words.contains("a store with a new id"), "{words}");
    cluster.start_store(StoreId(2)).expect("the data that it has left");
    cluster.start_store(StoreId(1)).expect("the data that it has left");
    let found = cluster.client().read(b"k", ReadFrom::Leader).await.expect("two of three");
    assert_eq!(found.value.as_deref(), Some(&b"new"[..]));
    cluster.stop().await;

    // The same holds when the whole cluster starts.
    let mut cluster = Cluster::start(config(folder.path(), 3)).await.expect("two are enough");
    cluster.wait_for_leaders(PATIENCE).await.expect("a leader");
    assert!(cluster.store(StoreId(3)).is_none());
    // Store 4 replaces it.
    cluster.start_store(StoreId(4)).expect("a new store");
    change(&cluster, PeerChangeKind::Remove, 13, 3).await;
    change(&cluster, PeerChangeKind::Put, 104, 4).await;
    write(&cluster, "newest").await;
    cluster.stop_store(StoreId(1)).await;
    let found = cluster.client().read(b"k", ReadFrom::Leader).await.expect("stores 2 and 4");
    assert_eq!(found.value.as_deref(), Some(&b"newest"[..]));
    cluster.stop().await;

    let cluster = Cluster::start(config(folder.path(), 4)).await.expect("stores 1, 2 and 4");
    cluster.wait_for_leaders(PATIENCE).await.expect("a leader");
    let found = cluster.client().read(b"k", ReadFrom::Leader).await.expect("an answer");
    assert_eq!(found.value.as_deref(), Some(&b"newest"[..]));
    cluster.stop().await;

    empty(folder.path(), 1);
    empty(folder.path(), 2);
    let refused = Cluster::start(config(folder.path(), 4)).await.expect_err("one of three");
    assert!(refused.to_string().contains("store 1"), "{refused}");
}

/// Store 1 of a new three-store cluster, running alone.
fn first_store(path: &Path) -> Store {
    let peer = |store_id| PeerMeta { id: 10 + store_id, store_id, ..PeerMeta::default() };
    let epoch = RegionEpoch { conf_ver: 1, version: 1 };
    let region = Region { id: 1, epoch, peers: (1..=3).map(peer).collect(), ..Region::default() };
    let store = StoreConfig {
        store_id: StoreId(1),
        cluster_id: 1,
        path: path.join("store-1"),
        config: Config::fast(),
        regions: vec![region],
        clock: Arc::new(MonotonicRawClock),
        block_cache: BlockCache::new(1 << 20),
        tracer: Tracer::default(),
        pd: Pd::default(),
        seed: 1,
    };
    Store::start(store, &LocalNetwork::default()).expect("a store")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn interrupted_bootstrap_is_completed() {
    let folder = tempfile::tempdir().expect("a folder");
    let alone = first_store(folder.path());
    // It campaigns without any response.
    tokio::time::sleep(3 * Config::fast().election_timeout()).await;
    alone.stop().await;
    let cluster = Cluster::start(config(folder.path(), 3)).await.expect("three stores");
    cluster.wait_for_leaders(PATIENCE).await.expect("a leader");
    assert!((1..=3).all(|id| cluster.store(StoreId(id)).is_some()));
    write(&cluster, "v").await;
    cluster.stop().await;
}
