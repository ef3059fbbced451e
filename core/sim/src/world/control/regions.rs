//! Splits and merges in a world, and queries on its regions.

use std::sync::Arc;

use raftlens_core::{AdminCommand, PrepareMerge, Region, Split, SplitPiece};

use crate::command::SplitAt;
use crate::world::World;
use crate::world::requests::{AskRead, OpId, OpResult, Request, RequestBody};

impl World {
    /// Requests a split whose new region starts at `key`. Returns the region's ID and the request.
    pub fn split(&mut self, region: u64, key: &[u8]) -> (u64, OpId) {
        self.split_at(SplitAt { region, key: key.to_vec(), ..SplitAt::default() })
    }

    /// Like [`World::split`], but the original region keeps the right part and the new one ends at
    /// `key`.
    pub fn split_right_derive(&mut self, region: u64, key: &[u8]) -> (u64, OpId) {
        let key = key.to_vec();
        self.split_at(SplitAt { region, key, right_derive: true, new: None })
    }

    fn split_at(&mut self, split: SplitAt) -> (u64, OpId) {
        let new = self.next_region_id;
        let request = self.split_request(&split);
        (new, self.ask(request))
    }

    /// Requests a merge of `source` into the adjacent `target`. The response confirms only the
    /// `PrepareMerge`; see [`World::run_until_merged`].
    pub fn merge(&mut self, source: u64, target: u64) -> OpId {
        let request = self.merge_request(source, target);
        self.ask(request)
    }

    /// Runs until no node has a peer of `source`, for at most `limit`. Returns whether it is gone.
    pub fn run_until_merged(&mut self, source: u64, limit: std::time::Duration) -> bool {
        let region = raftlens_core::RegionId(source);
        self.run_while(limit, |world| {
            let mut running = world.nodes.iter().filter_map(|node| node.running.as_ref());
            !running.any(|running| running.fsms.contains_key(&region))
        })
    }

    /// A node's view of a region.
    pub fn region_on(&self, node: u64, region: u64) -> Option<Region> {
        let running = self.nodes.get(node as usize - 1)?.running.as_ref()?;
        let fsm = running.fsms.get(&raftlens_core::RegionId(region))?;
        Some(fsm.peer.region().as_ref().clone())
    }

    /// PD's view of all regions, ordered by ID.
    pub fn known_regions(&self) -> Vec<Arc<Region>> {
        self.regions.clone()
    }

    /// Sends a read with the given region metadata, like a client that has missed a split or merge.
    pub fn start_read_of(&mut self, node: u64, region: &Region, key: &[u8], ask: AskRead) -> OpId {
        let request = Request::new(node, region.id, key, RequestBody::Read(ask));
        self.ask(Request { as_known: Some(Arc::new(region.clone())), ..request })
    }

    /// The result of a request; `None` while it is pending.
    pub fn answer(&self, op: OpId) -> Option<&OpResult> {
        Some(self.result(op)).filter(|result| **result != OpResult::Pending)
    }

    pub(crate) fn split_request(&mut self, split: &SplitAt) -> Request {
        let region_id = split.new.unwrap_or(self.next_region_id);
        self.next_region_id = self.next_region_id.max(region_id + 1);
        let known = self.known_region(split.region);
        let stores = known.map(|known| known.peers.iter().map(|peer| peer.store_id).collect());
        let stores: Vec<u64> = stores.unwrap_or_default();
        // As in `SimConfig::regions`: unique in the cluster.
        let peer_ids = stores.iter().map(|store| region_id * 100 + store).collect();
        let piece = SplitPiece { split_key: split.key.clone(), region_id, peer_ids };
        let admin = Split { pieces: vec![piece], right_derive: split.right_derive };
        self.admin_request(split.region, AdminCommand::Split(admin))
    }

    pub(crate) fn merge_request(&mut self, source: u64, target: u64) -> Request {
        let known = self.known_region(target);
        let target = known.map(|known| known.as_ref().clone()).unwrap_or_default();
        let prepare = PrepareMerge { target, min_index: 0 };
        self.admin_request(source, AdminCommand::PrepareMerge(prepare))
    }

    pub(crate) fn admin_request(&self, region: u64, admin: AdminCommand) -> Request {
        let node = self.leader(region).unwrap_or(1);
        Request::new(node, region, b"", RequestBody::Admin(Box::new(admin)))
    }

    /// Any region adjacent to this one.
    pub(crate) fn neighbour(&self, region: u64) -> Option<u64> {
        let this = self.known_region(region)?;
        self.regions.iter().find(|other| this.touches(other)).map(|other| other.id)
    }
}
