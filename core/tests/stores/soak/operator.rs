//! Random concurrent admin commands on real stores, including unwise ones.

use std::sync::Arc;
use std::time::Duration;

use raftlens_core::{
    AdminCommand, ChangePeers, Cluster, Error, PeerChange, PeerChangeKind, PeerMeta, PeerRole,
    PrepareMerge, ReadFrom, Region, RegionId, Split, SplitPiece, StoreId,
};
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;

use super::journal::Writer;
use super::{STORES, random_generator};

/// Maximum number of regions.
const REGIONS_MAX: usize = 8;

async fn ask(cluster: &Cluster, region: &Region, admin: AdminCommand) -> Result<u64, Error> {
    let (kv, ctx) = cluster.client().context(&region.start_key, ReadFrom::Leader)?;
    kv.admin(ctx, admin).await
}

/// Ends a flashback that a killed process started.
pub(crate) async fn end_flashback(cluster: &Cluster, region: RegionId) {
    if let Some((region, _)) = cluster.pd().region(region) {
        let _ = ask(cluster, &region, AdminCommand::SetFlashback(false)).await;
    }
}

/// Checks that every peer of every region serves a read and no region change is unfinished.
pub(crate) async fn expect_every_replica(cluster: &Cluster, limit: Duration) {
    let mut last = None;
    let answered = async {
        'again: loop {
            tokio::time::sleep(Duration::from_millis(50)).await;
            for region in cluster.pd().regions() {
                let stores = region.peers.iter().map(|peer| peer.store());
                for from in stores.map(ReadFrom::Replica).chain([ReadFrom::Leader]) {
                    let answer = cluster.client().read_once(&region.start_key, from).await;
                    if let Err(error) = answer {
                        if let Error::FlashbackInProgress(region) = &error {
                            end_flashback(cluster, *region).await;
                        }
                        last = Some(format!("region {} from {from:?}: {error}", region.id));
                        continue 'again;
                    }
                }
            }
            return;
        }
    };
    let in_time = tokio::time::timeout(limit, answered).await.is_ok();
    assert!(in_time, "not every replica answers: {last:?}, {:?}", cluster.pd().regions());
}

/// Runs until the process exits.
pub(crate) async fn work(cluster: &mut Cluster, journal: &Writer) {
    let mut rng = random_generator();
    let mut down: Option<StoreId> = None;
    loop {
        tokio::time::sleep(Duration::from_millis(rng.random_range(0..120))).await;
        let store = StoreId(rng.random_range(1..=STORES));
        match rng.random_range(0..12) {
            0 => match down.take() {
                Some(store) => cluster.start_store(store).expect("the data that it has left"),
                None => {
                    cluster.stop_store(store).await;
                    down = Some(store);
                }
            },
            1 => drop(cluster.network().isolate(store)),
            2 | 3 => cluster.network().heal(),
            _ => {
                let regions = cluster.pd().regions();
                let Some(region) = regions.choose(&mut rng) else { continue };
                let Some(admin) = draw(&mut rng, region, &regions, journal) else { continue };
                // The caller need not wait for the response.
                let asked = ask(cluster, region, admin);
                let patience = Duration::from_millis(rng.random_range(1..400));
                if let Ok(Ok(_)) = tokio::time::timeout(patience, asked).await {
                    journal.note("changed");
                }
            }
        }
    }
}

fn draw(
    rng: &mut SmallRng,
    region: &Arc<Region>,
    regions: &[Arc<Region>],
    journal: &Writer,
) -> Option<AdminCommand> {
    let new_id = || {
        let id = 1000 + journal.next();
        journal.note(&format!("number {}", id - 1000));
        id
    };
    Some(match rng.random_range(0..8) {
        0 | 1 if regions.len() < REGIONS_MAX => {
            let letter = rng.random_range(b'a'..=b'z');
            let split_key = vec![letter; [1, 2, 4096][rng.random_range(0..3)]];
            let region_id = new_id();
            let peer_ids = (0..region.peers.len()).map(|_| new_id()).collect();
            let pieces = vec![SplitPiece { split_key, region_id, peer_ids }];
            AdminCommand::Split(Split { pieces, right_derive: rng.random() })
        }
        0..=3 => {
            let touches = |other: &&Arc<Region>| {
                (!region.end_key.is_empty() && other.start_key == region.end_key)
                    || (!other.end_key.is_empty() && other.end_key == region.start_key)
            };
            let near: Vec<_> = regions.iter().filter(touches).collect();
            let target = near.choose(rng)?.as_ref().clone();
            AdminCommand::PrepareMerge(PrepareMerge { target, min_index: 0 })
        }
        4 => AdminCommand::SetFlashback(rng.random_ratio(1, 3)),
        _ => {
            let is_absent = |store: &u64| region.peer_on(StoreId(*store)).is_none();
            let absent: Vec<u64> = (1..=STORES).filter(is_absent).collect();
            let shrinks = region.peers.len() > 2 && rng.random();
            let (kind, peer) = match absent.choose(rng) {
                Some(store_id) if !shrinks => {
                    let role = [PeerRole::Voter, PeerRole::Learner][rng.random_range(0..2)] as i32;
                    let peer =
                        PeerMeta { id: new_id(), store_id: *store_id, role, is_witness: false };
                    (PeerChangeKind::Put, peer)
                }
                _ => (PeerChangeKind::Remove, *region.peers.choose(rng)?),
            };
            AdminCommand::ChangePeers(ChangePeers {
                changes: vec![PeerChange { kind: kind as i32, peer }],
            })
        }
    })
}
