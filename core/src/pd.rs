//! An in-process placement driver (PD): the table of regions and their leaders.
//!
//! Leaders send heartbeats to it, and a peer without a leader queries it (rule P7). Responses
//! arrive through the region's mailbox.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use crate::ids::{PeerId, RegionId, StoreId};
use crate::peer_storage::RegionState;
use crate::region::{PeerMeta, Region, RegionEpoch};
use crate::router::Router;
use crate::router::message::{CasualMessage, PeerMsg};

/// A request to the placement driver.
#[derive(Clone, Debug, PartialEq)]
pub enum PdTask {
    /// A leader's periodic report.
    RegionHeartbeat {
        /// The region as the leader knows it.
        region: Arc<Region>,
        /// The leader.
        leader: PeerMeta,
        /// The leader's term. Reports from older terms are ignored.
        term: u64,
    },
    /// Reports the new regions of a split, which have no leader yet.
    ReportSplit {
        /// The new regions.
        created: Vec<Arc<Region>>,
    },
    /// Asks for a region's leader.
    QueryRegionLeader {
        /// The region.
        region: RegionId,
    },
}

#[derive(Clone, Debug, PartialEq)]
struct RegionInfo {
    region: Arc<Region>,
    leader: Option<PeerMeta>,
    term: u64,
}

/// PD's view of the cluster.
#[derive(Default)]
struct Table {
    regions: BTreeMap<RegionId, RegionInfo>,
    /// The stores that have started so far.
    stores: BTreeSet<StoreId>,
    /// Stores reported to host, or to have hosted, a peer.
    hosts: BTreeSet<StoreId>,
    /// Used region IDs, mapped to themselves, and IDs reserved by a split, mapped to the parent
    /// region.
    ids: BTreeMap<RegionId, RegionId>,
    /// All current and former peers.
    peers: BTreeSet<(RegionId, PeerId)>,
    /// The number of times that a region was added, changed or removed.
    revision: u64,
}

/// The placement driver: a cluster's regions and their leaders, shared by its stores and clients.
#[derive(Clone, Default)]
pub struct Pd(Arc<Mutex<Table>>);

impl Pd {
    /// Creates a placement driver that knows `regions` and no leaders.
    pub fn new(regions: impl IntoIterator<Item = Region>) -> Self {
        let pd = Pd::default();
        for region in regions {
            pd.with(|table| {
                table.insert(RegionInfo { region: Arc::new(region), leader: None, term: 0 })
            });
        }
        pd
    }

    fn with<R>(&self, action: impl FnOnce(&mut Table) -> R) -> R {
        action(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The region that covers `key`, and its leader if known.
    pub fn region_for(&self, key: &[u8]) -> Option<(Arc<Region>, Option<PeerMeta>)> {
        self.with(|table| {
            let covers = table.regions.values().filter(|known| known.region.contains(key));
            // The regions of a split are reported separately, so prefer the highest version.
            let known = covers.max_by_key(|known| known.region.epoch.version)?;
            Some((Arc::clone(&known.region), known.leader))
        })
    }

    /// The region with this ID, and its leader if known.
    pub fn region(&self, id: RegionId) -> Option<(Arc<Region>, Option<PeerMeta>)> {
        self.with(|table| {
            table.regions.get(&id).map(|known| (Arc::clone(&known.region), known.leader))
        })
    }

    /// All regions, ordered by ID.
    pub fn regions(&self) -> Vec<Arc<Region>> {
        self.with(|table| table.regions.values().map(|known| Arc::clone(&known.region)).collect())
    }

    /// Returns a number that changes whenever [`Pd::regions`] does.
    #[doc(hidden)]
    pub fn revision(&self) -> u64 {
        self.with(|table| table.revision)
    }

    /// Replaces `leader` by the hint `instead`, if there is one. The next leader heartbeat
    /// overrides this.
    pub fn suspect_leader(&self, id: RegionId, leader: PeerMeta, instead: Option<PeerMeta>) {
        self.with(|table| {
            let known = table.regions.get_mut(&id);
            if let Some(known) = known.filter(|known| known.leader == Some(leader)) {
                // Without a hint, keep the old leader: it may be re-elected.
                known.leader = instead.or(known.leader);
            }
        });
    }

    /// Registers a starting store.
    #[doc(hidden)]
    pub fn register_store(&self, store: StoreId) {
        self.with(|table| table.stores.insert(store));
    }

    /// Whether a store has ever started. True for any store until the first one starts.
    pub(crate) fn has_store(&self, store: StoreId) -> bool {
        self.with(|table| table.stores.is_empty() || table.stores.contains(&store))
    }

    /// Whether this placement driver has seen the store start.
    pub(crate) fn has_started(&self, store: StoreId) -> bool {
        self.with(|table| table.stores.contains(&store))
    }

    /// Whether other stores may rely on this store's persisted state: it has started, or another
    /// store lists a current or former peer on it.
    pub(crate) fn knows_store(&self, store: StoreId) -> bool {
        self.with(|table| table.stores.contains(&store) || table.hosts.contains(&store))
    }

    /// Whether a region has or had a peer with this ID.
    pub(crate) fn has_had_peer(&self, region: RegionId, peer: PeerId) -> bool {
        self.with(|table| table.peers.contains(&(region, peer)))
    }

    /// Registers a region loaded by a starting store. Its first leader heartbeat may take an
    /// election, and until then no region would cover its keys.
    pub(crate) fn learn(&self, state: &RegionState) {
        let region = &state.region;
        self.with(|table| {
            table.ids.insert(region.region_id(), region.region_id());
            let taken = state.taken.iter().map(|taken| &taken.source);
            let peers = taken.chain([region]).flat_map(|region| &region.peers);
            table.hosts.extend(peers.map(PeerMeta::store));
            let is_newer =
                |known: &RegionInfo| known.term > 0 || is_older(&region.epoch, &known.region.epoch);
            let is_known = table.regions.get(&region.region_id()).is_some_and(is_newer);
            if !state.is_tombstone && !region.peers.is_empty() && !is_known {
                table.update(RegionInfo {
                    region: Arc::new(region.clone()),
                    leader: None,
                    term: 0,
                });
            }
        });
    }

    /// Reserves an ID for a new region of a split of `by`. Returns false if the ID is used or
    /// reserved by another region. Idempotent, since a proposal may be lost.
    pub(crate) fn reserve_id(&self, id: RegionId, by: RegionId) -> bool {
        self.with(|table| {
            let is_reserved_by_other =
                |other: RegionId| other != by && table.regions.contains_key(&other);
            let is_taken = table
                .ids
                .get(&id)
                .is_some_and(|owner| *owner == id || is_reserved_by_other(*owner));
            if !is_taken && id != by {
                table.ids.insert(id, by);
            }
            !is_taken && id != by
        })
    }

    /// Runs `task` and sends any response through `router` (`pd_scheduler.schedule` in the charts).
    #[doc(hidden)]
    pub fn schedule<S>(&self, task: PdTask, router: &Router<S>) {
        match task {
            PdTask::RegionHeartbeat { region, leader, term } => self.with(|table| {
                let is_old = |known: &RegionInfo| {
                    term < known.term || is_older(&region.epoch, &known.region.epoch)
                };
                if table.regions.get(&region.region_id()).is_some_and(is_old) {
                    return;
                }
                table.update(RegionInfo { leader: Some(leader), term, region });
            }),
            PdTask::ReportSplit { created } => self.with(|table| {
                for region in created {
                    if !table.regions.contains_key(&region.region_id()) {
                        table.insert(RegionInfo {
                            leader: None,
                            term: 0,
                            region: Arc::clone(&region),
                        });
                    }
                    table.forget_merged(&region);
                }
            }),
            PdTask::QueryRegionLeader { region } => {
                let leader =
                    self.with(|table| table.regions.get(&region).and_then(|known| known.leader));
                if let Some(leader) = leader {
                    let response = CasualMessage::QueryRegionLeaderResp { leader };
                    router.post(region, PeerMsg::Casual(response));
                }
            }
        }
    }
}

impl Table {
    fn insert(&mut self, known: RegionInfo) {
        let id = known.region.region_id();
        self.ids.insert(id, id);
        self.peers.extend(known.region.peers.iter().map(|peer| (id, peer.peer_id())));
        self.hosts.extend(known.region.peers.iter().map(PeerMeta::store));
        self.regions.insert(id, known);
        self.revision += 1;
    }

    /// Takes a report. Most repeat the region, and so need no search for those that it has absorbed.
    fn update(&mut self, reported: RegionInfo) {
        let region = Arc::clone(&reported.region);
        match self.regions.get_mut(&region.region_id()) {
            Some(known) if known.region == region => *known = reported,
            _ => {
                self.insert(reported);
                self.forget_merged(&region);
            }
        }
    }

    /// Removes regions that were merged away. The target may have split again before it was
    /// reported, and the reported region may itself be obsolete.
    fn forget_merged(&mut self, reported: &Region) {
        let all = || self.regions.values().map(|known| known.region.as_ref());
        let near = all().filter(|region| region.overlaps(reported));
        let merged = near.filter(|region| region.is_superseded_by(all()));
        let merged: Vec<RegionId> = merged.map(Region::region_id).collect();
        for region in merged {
            self.regions.remove(&region);
            self.revision += 1;
        }
    }
}

fn is_older(one: &RegionEpoch, other: &RegionEpoch) -> bool {
    one.version < other.version || one.conf_ver < other.conf_ver
}

impl fmt::Debug for Pd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.with(|table| {
            f.debug_map().entries(table.regions.iter().map(|(id, k)| (id, k.leader))).finish()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tracks_splits_and_merges_reported_out_of_order() {
        let region = |id, from: &str, to: &str, version| Region {
            id,
            start_key: from.into(),
            end_key: to.into(),
            epoch: RegionEpoch { conf_ver: 1, version },
            ..Region::default()
        };
        let (pd, router) = (Pd::new([region(1, "", "", 1)]), Router::<()>::new());
        let report = |region| {
            let leader = PeerMeta::default();
            pd.schedule(
                PdTask::RegionHeartbeat { region: Arc::new(region), leader, term: 6 },
                &router,
            );
        };
        let found = |key: &str| pd.region_for(key.as_bytes()).unwrap().0.id;
        report(region(2, "m", "", 2));
        assert_eq!((found("a"), found("x")), (1, 2), "the left part has not been heard of yet");
        report(region(1, "", "m", 2));
        report(region(1, "", "", 1));
        assert_eq!((found("a"), found("x")), (1, 2), "an old leader's report");
        report(region(1, "", "", 3));
        assert_eq!((found("a"), found("x")), (1, 1));
        assert_eq!(pd.regions().len(), 1, "merged");
        report(region(4, "", "g", 5));
        assert_eq!(pd.regions().len(), 2, "the rest of it may still be there");
        report(region(5, "g", "", 5));
        assert_eq!(
            (found("a"), found("x")),
            (4, 5),
            "merged and split again, before anybody said so"
        );
        assert_eq!(pd.regions().len(), 2);
        let created = vec![Arc::new(region(6, "h", "", 4))];
        pd.schedule(PdTask::ReportSplit { created }, &router);
        assert_eq!(pd.regions().len(), 2, "it was merged before its split was reported");
    }

    #[test]
    fn loaded_regions_cover_all_keys_before_first_heartbeat() {
        let region = |id, from: &str, to: &str, version| {
            let epoch = RegionEpoch { conf_ver: 1, version };
            let (start_key, end_key) = (from.into(), to.into());
            let peers = vec![PeerMeta { id: 1, store_id: 1, ..PeerMeta::default() }];
            RegionState::normal(Region {
                id,
                start_key,
                end_key,
                epoch,
                peers,
                ..Region::default()
            })
        };
        let pd = Pd::default();
        let found = |key: &str| pd.region_for(key.as_bytes()).map(|(region, _)| region.id);
        // The first store was down while region 1 was split and region 3 was merged into one part.
        for state in [region(1, "", "t", 1), region(3, "t", "", 1)] {
            pd.learn(&state);
        }
        assert_eq!((found("a"), found("p"), found("x")), (Some(1), Some(1), Some(3)));
        for state in [region(1, "", "m", 2), region(2, "m", "", 3)] {
            pd.learn(&state);
        }
        pd.learn(&region(1, "", "t", 1));
        pd.learn(&region(3, "t", "", 1));
        assert_eq!((found("a"), found("p"), found("x")), (Some(1), Some(2), Some(2)));
        assert_eq!(pd.regions().len(), 2);
    }

    #[test]
    fn region_id_is_reserved_once() {
        let pd =
            Pd::new([Region { id: 1, ..Region::default() }, Region { id: 2, ..Region::default() }]);
        let (first, second, new) = (RegionId(1), RegionId(2), RegionId(9));
        assert!(!pd.reserve_id(second, first) && !pd.reserve_id(first, first));
        assert!(
            pd.reserve_id(new, first) && pd.reserve_id(new, first) && !pd.reserve_id(new, second)
        );
        let created = vec![Arc::new(Region { id: 9, ..Region::default() })];
        pd.schedule(PdTask::ReportSplit { created }, &Router::<()>::new());
        assert!(!pd.reserve_id(new, first), "it is a region by now");
        assert!(pd.has_store(StoreId(7)), "nobody has said anything");
        pd.register_store(StoreId(1));
        assert!(pd.has_store(StoreId(1)) && !pd.has_store(StoreId(7)));
    }

    #[test]
    fn an_older_leader_does_not_replace_a_newer_one() {
        let region = Region { id: 1, ..Region::default() };
        let pd = Pd::new([region.clone()]);
        let router: Router<()> = Router::new();
        let peer = |id| PeerMeta { id, ..PeerMeta::default() };
        for (leader, term, expected) in [(1, 5, 1), (2, 4, 1), (3, 6, 3)] {
            let region = Arc::new(region.clone());
            pd.schedule(PdTask::RegionHeartbeat { region, leader: peer(leader), term }, &router);
            assert_eq!(pd.region(RegionId(1)).unwrap().1, Some(peer(expected)));
        }
        pd.suspect_leader(RegionId(1), peer(1), Some(peer(2)));
        assert_eq!(pd.region(RegionId(1)).unwrap().1, Some(peer(3)), "not the one in doubt");
        pd.suspect_leader(RegionId(1), peer(3), None);
        assert_eq!(pd.region(RegionId(1)).unwrap().1, Some(peer(3)), "none better");
        pd.suspect_leader(RegionId(1), peer(3), Some(peer(2)));
        assert_eq!(pd.region(RegionId(1)).unwrap().1, Some(peer(2)));
    }
}
