//! Membership changes on real threads and RocksDB. A peer is removed with its data, returns under a
//! new ID through a snapshot, votes again, and replaces another through joint consensus.

// The tests poll conditions with a timeout and do not depend on timing.
#![allow(clippy::disallowed_methods)]

use std::time::Duration;

use expect_test::expect;
use raftlens_core::{
    AdminCommand, ChangePeers, Cluster, ClusterConfig, Config, Error, PeerChange, PeerChangeKind,
    PeerMeta, PeerRole, PrepareMerge, ReadFrom, Region, RegionId, StoreId,
};

const REGION: RegionId = RegionId(1);
const PATIENCE: Duration = Duration::from_secs(20);
/// The ID of the new peer on store 4, which replaces peer 14.
const NEWCOMER: u64 = 104;

fn config(path: &std::path::Path) -> ClusterConfig {
    ClusterConfig {
        stores: 4,
        config: Config {
            // A peer that was down will need a snapshot.
            raft_log_gc_entries: 8,
            raft_log_max_entries: 16,
            ..Config::fast()
        },
        ..ClusterConfig::new(path, Vec::new())
    }
}

fn region(cluster: &Cluster) -> Region {
    cluster.pd().region(REGION).expect("region 1").0.as_ref().clone()
}

fn put(id: u64, store_id: u64, role: PeerRole) -> PeerChange {
    let peer = PeerMeta { id, store_id, role: role as i32, is_witness: false };
    PeerChange { kind: PeerChangeKind::Put as i32, peer }
}

fn remove(id: u64, store_id: u64) -> PeerChange {
    PeerChange { kind: PeerChangeKind::Remove as i32, ..put(id, store_id, PeerRole::Voter) }
}

/// Retries a membership change until the region satisfies `done`.
async fn change(cluster: &Cluster, changes: &[PeerChange], done: impl Fn(&Region) -> bool) {
    let client = cluster.client();
    let asked = async {
        while !done(&region(cluster)) {
            if let Ok((kv, ctx)) = client.context(b"k", ReadFrom::Leader) {
                let change = ChangePeers { changes: changes.to_vec() };
                let _ = kv.admin(ctx, AdminCommand::ChangePeers(change)).await;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let in_time = tokio::time::timeout(PATIENCE, asked).await.is_ok();
    assert!(in_time, "never: {changes:?}, {:?}", region(cluster));
}

/// Retries a replica read on a store until it returns the value.
async fn reads_from(cluster: &Cluster, store: u64, key: &[u8], value: &str) {
    let client = cluster.client();
    let mut last = None;
    let asked = async {
        loop {
            let read = client.read_once(key, ReadFrom::Replica(StoreId(store))).await;
            match read {
                Ok(answer) if answer.value.as_deref() == Some(value.as_bytes()) => return,
                Ok(answer) => panic!("store {store} has {:?} for {key:?}", answer.value),
                Err(error) => last = Some(error),
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let in_time = tokio::time::timeout(PATIENCE, asked).await.is_ok();
    assert!(in_time, "store {store} never had {value}: {last:?}");
}

async fn write(cluster: &Cluster, key: &str, value: &str) {
    let client = cluster.client();
    client.write(key.as_bytes(), Some(value.into())).await.expect("a write");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn removed_replica_returns_by_snapshot_and_replaces_another() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(config(folder.path())).await.unwrap();
    cluster.wait_for_leaders(PATIENCE).await.unwrap();
    // Store 4 must not be the leader, which cannot be removed.
    let client = cluster.client();
    let handed_over = async {
        while cluster
            .pd()
            .region(REGION)
            .and_then(|known| known.1)
            .is_none_or(|known| known.store_id != 1)
        {
            let _ = client.transfer_leader(REGION, StoreId(1)).await;
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(PATIENCE, handed_over).await.expect("store 1 leads");
    write(&cluster, "k", "before").await;

    let is_gone = |region: &Region| region.peer_on(StoreId(4)).is_none();
    change(&cluster, &[remove(14, 4)], is_gone).await;
    // Enough writes to compact the log.
    for number in 0..100 {
        write(&cluster, &format!("k{number}"), &format!("v{number}")).await;
    }
    write(&cluster, "k", "after").await;
    reads_from(&cluster, 2, b"k", "after").await;

    let learns =
        |region: &Region| region.peer_on(StoreId(4)).is_some_and(|peer| peer.id == NEWCOMER);
    change(&cluster, &[put(NEWCOMER, 4, PeerRole::Learner)], learns).await;
    reads_from(&cluster, 4, b"k", "after").await;
    reads_from(&cluster, 4, b"k7", "v7").await;

    // Promote it and demote the peer on store 3, through joint consensus.
    let swapped = |region: &Region| {
        let role = |store| region.peer_on(StoreId(store)).map(PeerMeta::role);
        role(4) == Some(PeerRole::Voter) && role(3) == Some(PeerRole::Learner)
    };
    let swap = [put(NEWCOMER, 4, PeerRole::Voter), put(13, 3, PeerRole::Learner)];
    change(&cluster, &swap, swapped).await;
    assert!(!region(&cluster).is_joint());

    // Voters 1 and 4 form a quorum without store 2, so the new peer's vote counts.
    cluster.stop_store(StoreId(2)).await;
    write(&cluster, "k", "of two").await;
    reads_from(&cluster, 4, b"k", "of two").await;
    cluster.stop_store(StoreId(4)).await;
    cluster.start_store(StoreId(2)).unwrap();
    cluster.start_store(StoreId(4)).unwrap();
    write(&cluster, "k", "of three").await;
    for store in [2, 3, 4] {
        reads_from(&cluster, store, b"k", "of three").await;
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn invalid_membership_changes_are_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(config(folder.path())).await.unwrap();
    cluster.wait_for_leaders(PATIENCE).await.unwrap();
    let before = region(&cluster);
    let client = cluster.client();
    for (changes, expected) in [
        (vec![], expect!["region 1: there is no joint configuration to leave"]),
        (vec![remove(99, 4)], expect!["region 1: there is no peer 99 to remove"]),
        (vec![put(99, 4, PeerRole::Voter)], expect!["region 1: store 4 already has its peer 14"]),
        (vec![put(14, 3, PeerRole::Learner)], expect!["region 1: peer 14 is on store 4, not 3"]),
    ] {
        let (kv, ctx) = client.context(b"k", ReadFrom::Leader).unwrap();
        let change = AdminCommand::ChangePeers(ChangePeers { changes });
        let error = kv.admin(ctx, change).await.unwrap_err();
        assert!(matches!(error, Error::InvalidAdmin { .. }), "{error}");
        expected.assert_eq(&error.to_string());
    }
    assert_eq!(region(&cluster), before);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn merge_into_unknown_target_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let config = ClusterConfig { split_keys: vec![b"m".to_vec()], ..config(folder.path()) };
    let cluster = Cluster::start(config).await.unwrap();
    cluster.wait_for_leaders(PATIENCE).await.unwrap();
    let right = cluster.pd().region(RegionId(2)).expect("region 2").0.as_ref().clone();
    let invented = Region { id: 99, ..right.clone() };
    let larger = Region { end_key: b"x".to_vec(), ..right };
    let client = cluster.client();
    for (target, expected) in [
        (
            Region::default(),
            expect!["region 1: cannot merge into region 0: their ranges are not adjacent"],
        ),
        (invented, expect!["region 1: there is no region 99: region 2 has its keys"]),
        (larger, expect!["region 1: region 2 has other keys or replicas at 1.1"]),
    ] {
        let (kv, ctx) = client.context(b"k", ReadFrom::Leader).unwrap();
        let merge = AdminCommand::PrepareMerge(PrepareMerge { target, min_index: 0 });
        let error = kv.admin(ctx, merge).await.unwrap_err();
        assert!(matches!(error, Error::InvalidAdmin { .. }), "{error}");
        expected.assert_eq(&error.to_string());
    }
    write(&cluster, "k", "still written").await;
    cluster.stop().await;
}
