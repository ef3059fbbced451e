//! Invalid requests are rejected with a reason. The cluster keeps serving and restarts with all its
//! data.

// The tests poll conditions with a timeout and do not depend on timing.
#![allow(clippy::disallowed_methods)]

use std::time::Duration;

use raftlens_core::engine::MAX_KEY_BYTES;
use raftlens_core::{
    AdminCommand, ChangePeers, Cluster, ClusterConfig, CommitMerge, CompactLog, Config, Error,
    Mutation, PeerChange, PeerChangeKind, PeerId, PeerMeta, PeerRole, PrepareMerge, ReadFrom,
    Region, RegionEpoch, RegionId, RollbackMerge, Split, SplitPiece,
};

const PATIENCE: Duration = Duration::from_secs(30);
const KEYS: [&str; 4] = ["a", "g", "p", "x"];

fn config(path: &std::path::Path) -> ClusterConfig {
    // Regions 1 to 3.
    let split_keys = vec![b"f".to_vec(), b"n".to_vec()];
    ClusterConfig { config: Config::fast(), ..ClusterConfig::new(path, split_keys) }
}

/// Sends an admin command to the leader of region 2.
async fn admin_request(cluster: &Cluster, command: AdminCommand) -> Result<u64, Error> {
    let (kv, ctx) = cluster.client().context(b"g", ReadFrom::Leader)?;
    kv.admin(ctx, command).await
}

async fn serves(cluster: &Cluster, value: &str) {
    for key in KEYS {
        let found = cluster.client().get(key.as_bytes()).await;
        let found = found.unwrap_or_else(|error| panic!("{key} of {value}: {error}"));
        assert_eq!(found.as_deref(), Some(value.as_bytes()), "{key}");
    }
}

async fn write(cluster: &Cluster, value: &str) {
    for key in KEYS {
        let written = cluster.client().write(key.as_bytes(), Some(value.into())).await;
        written.unwrap_or_else(|error| panic!("{key} to {value}: {error}"));
    }
}

fn piece(key: &[u8], region_id: u64) -> SplitPiece {
    let peer_ids = (1..=3).map(|store| region_id * 10 + store).collect();
    SplitPiece { split_key: key.to_vec(), region_id, peer_ids }
}

fn split(pieces: Vec<SplitPiece>) -> AdminCommand {
    AdminCommand::Split(Split { pieces, right_derive: false })
}

fn splits() -> Vec<(AdminCommand, &'static str)> {
    let two_peers = SplitPiece { peer_ids: vec![91, 92], ..piece(b"h", 9) };
    let mut long = b"h".to_vec();
    long.resize(MAX_KEY_BYTES + 1, b'h');
    vec![
        (split(vec![]), "names no key"),
        (split(vec![piece(b"", 9)]), "not inside its range"),
        (split(vec![piece(b"f", 9)]), "not inside its range"),
        (split(vec![piece(b"n", 9)]), "not inside its range"),
        (split(vec![piece(b"x", 9)]), "not inside its range"),
        (split(vec![piece(&long, 9)]), "4097 bytes"),
        (split(vec![piece(b"h", 0)]), "other than 0"),
        (split(vec![piece(b"h", 2)]), "names a region twice"),
        (split(vec![piece(b"h", 3)]), "region 3 exists or has existed"),
        (split(vec![piece(b"h", 8), piece(b"i", 8)]), "names a region twice"),
        (split(vec![piece(b"i", 8), piece(b"h", 9)]), "not after the previous one"),
        (split(vec![two_peers]), "2 ids for its 3 replicas"),
    ]
}

fn merges(cluster: &Cluster) -> Vec<(AdminCommand, &'static str)> {
    let region = |id| cluster.pd().region(RegionId(id)).expect("a region").0.as_ref().clone();
    let merge = |target| AdminCommand::PrepareMerge(PrepareMerge { target, min_index: 0 });
    let later = Region { epoch: RegionEpoch { conf_ver: 1, version: 1_000 }, ..region(1) };
    let commit = CommitMerge { source: region(1), commit: 7, entries: Vec::new() };
    vec![
        (merge(region(2)), "they are the same"),
        (merge(Region { id: 2, ..region(1) }), "they are the same"),
        (merge(Region { start_key: b"q".to_vec(), ..region(3) }), "not adjacent"),
        (merge(later), "region 1 is at 1.1, not at 1.1000"),
        (AdminCommand::CommitMerge(commit), "an internal command"),
        (AdminCommand::RollbackMerge(RollbackMerge { commit: 7 }), "an internal command"),
        (AdminCommand::CompactLog(CompactLog { index: u64::MAX, term: 9 }), "an internal command"),
    ]
}

fn changes() -> Vec<(AdminCommand, &'static str)> {
    let put = |id, store_id, role| PeerMeta { id, store_id, role, is_witness: false };
    let change = |kind: i32, peer| {
        AdminCommand::ChangePeers(ChangePeers { changes: vec![PeerChange { kind, peer }] })
    };
    let (voter, incoming) = (PeerRole::Voter as i32, PeerRole::IncomingVoter as i32);
    let (puts, removes) = (PeerChangeKind::Put as i32, PeerChangeKind::Remove as i32);
    vec![
        (change(puts, put(99, 9, voter)), "store 9 has never started"),
        (change(puts, put(0, 1, voter)), "other than 0"),
        (change(puts, put(99, 1, voter)), "already has its peer 21"),
        (change(puts, put(21, 1, incoming)), "as a voter or a learner"),
        (change(puts, put(21, 1, 77)), "as a voter or a learner"),
        (change(7, put(21, 1, voter)), "no change of kind 7"),
        (change(removes, put(99, 1, voter)), "no peer 99"),
    ]
}

/// Removes a follower of region 2, which can return only under a new ID.
async fn removed_peer_id_is_not_reused(cluster: &Cluster) {
    let (region, leader) = cluster.pd().region(RegionId(2)).expect("region 2");
    let mut others = region.peers.iter().filter(|peer| Some(**peer) != leader);
    let gone = *others.next_back().expect("another one");
    let change = |kind: PeerChangeKind, peer| {
        let changes = vec![PeerChange { kind: kind as i32, peer }];
        AdminCommand::ChangePeers(ChangePeers { changes })
    };
    admin_request(cluster, change(PeerChangeKind::Remove, gone)).await.expect("it is removed");
    let error = admin_request(cluster, change(PeerChangeKind::Put, gone))
        .await
        .expect_err("the request is invalid");
    assert!(error.to_string().contains("needs its own id"), "{error}");
    let successor = PeerMeta { id: 777, ..gone };
    admin_request(cluster, change(PeerChangeKind::Put, successor))
        .await
        .expect("another one is added");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn invalid_requests_are_rejected_and_cluster_keeps_serving() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(config(folder.path())).await.unwrap();
    cluster.wait_for_leaders(PATIENCE).await.unwrap();
    write(&cluster, "1").await;
    let before = cluster.pd().regions();
    let all = splits().into_iter().chain(merges(&cluster)).chain(changes());
    for (command, words) in all {
        let name = format!("{command:?}");
        let error = admin_request(&cluster, command).await.expect_err(&name);
        assert!(error.to_string().contains(words), "{error} has no {words:?}");
        assert!(!error.is_retryable() && !error.is_undetermined(), "{error}");
    }
    assert_eq!(cluster.pd().regions(), before);
    serves(&cluster, "1").await;
    removed_peer_id_is_not_reused(&cluster).await;

    let (kv, mut ctx) = cluster.client().context(b"g", ReadFrom::Leader).unwrap();
    let error =
        kv.transfer_leader(ctx.clone(), PeerId(999)).await.expect_err("the request is invalid");
    assert!(error.to_string().contains("peer 999 has no vote"), "{error}");
    let mutation = |key: &[u8]| Mutation { key: key.to_vec(), value: Some(b"2".to_vec()) };
    let long = [b"g".as_slice(), &[b'k'; MAX_KEY_BYTES]].concat();
    let both = vec![mutation(b"g"), mutation(&long)];
    let error = kv.write(ctx.clone(), both).await.expect_err("the request is invalid");
    assert!(matches!(&error, Error::Engine(words) if words.contains("4097 bytes")), "{error}");
    ctx.header.term = u64::MAX;
    kv.write(ctx, vec![mutation(&long[..MAX_KEY_BYTES])]).await.expect("the longest key there is");
    drop(kv);
    serves(&cluster, "1").await;
    write(&cluster, "2").await;

    cluster.stop().await;
    let cluster = Cluster::start(config(folder.path())).await.unwrap();
    cluster.wait_for_leaders(PATIENCE).await.unwrap();
    serves(&cluster, "2").await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn split_regions_are_routable_right_after_restart() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(config(folder.path())).await.unwrap();
    cluster.wait_for_leaders(PATIENCE).await.unwrap();
    write(&cluster, "1").await;
    let (kv, ctx) = cluster.client().context(b"x", ReadFrom::Leader).unwrap();
    let pieces = vec![piece(b"q", 4), piece(b"s", 5), piece(b"u", 6)];
    kv.admin(ctx, split(pieces)).await.expect("region 3 is split");
    drop(kv);
    serves(&cluster, "1").await;
    cluster.stop().await;
    for _ in 0..4 {
        let cluster = Cluster::start(config(folder.path())).await.unwrap();
        assert_eq!(cluster.pd().regions().len(), 6, "before anybody leads");
        cluster.wait_for_leaders(PATIENCE).await.unwrap();
        for key in KEYS {
            let (kv, ctx) = cluster.client().context(key.as_bytes(), ReadFrom::Leader).unwrap();
            kv.get(ctx, key.into()).await.expect("an answer at the first attempt");
        }
        cluster.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn flashback_rejects_other_writes() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(config(folder.path())).await.unwrap();
    cluster.wait_for_leaders(PATIENCE).await.unwrap();
    write(&cluster, "1").await;
    for _ in 0..2 {
        admin_request(&cluster, AdminCommand::SetFlashback(true))
            .await
            .expect("as often as one likes");
    }
    let client = cluster.client();
    let error = client.write(b"g", Some(b"2".to_vec())).await.expect_err("the request is invalid");
    assert_eq!(error, Error::FlashbackInProgress(RegionId(2)));
    let error = admin_request(&cluster, split(vec![piece(b"h", 9)]))
        .await
        .expect_err("the request is invalid");
    assert_eq!(error, Error::FlashbackInProgress(RegionId(2)));
    let target = cluster.pd().region(RegionId(1)).unwrap().0.as_ref().clone();
    let merge = AdminCommand::PrepareMerge(PrepareMerge { target, min_index: 0 });
    assert_eq!(
        admin_request(&cluster, merge).await.unwrap_err(),
        Error::FlashbackInProgress(RegionId(2))
    );
    for _ in 0..2 {
        admin_request(&cluster, AdminCommand::SetFlashback(false))
            .await
            .expect("as often as one likes");
    }
    serves(&cluster, "1").await;
    write(&cluster, "2").await;
    cluster.stop().await;
}
