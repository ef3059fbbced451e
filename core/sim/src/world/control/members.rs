//! Membership changes in a world, and queries on the logs and snapshots of its peers.

use std::collections::BTreeMap;

use raft::Storage as _;
use raftlens_core::internal::Peer;
use raftlens_core::{
    AdminCommand, ChangePeers, PeerChange, PeerChangeKind, PeerMeta, PeerRole, RegionId, StoreId,
};

use crate::disk::Disk;
use crate::world::World;
use crate::world::requests::{OpId, Request};

impl World {
    /// Requests a peer on a node, or a new role for the existing one.
    pub fn put_replica(&mut self, region: u64, node: u64, role: PeerRole) -> OpId {
        let change = self.put_change(region, node, role);
        self.change_replicas(region, vec![change])
    }

    /// Requests the removal of the peer on a node.
    pub fn remove_replica(&mut self, region: u64, node: u64) -> OpId {
        let change = self.remove_change(region, node);
        self.change_replicas(region, change.into_iter().collect())
    }

    /// Requests several changes atomically. An empty list leaves joint consensus.
    pub fn change_replicas(&mut self, region: u64, changes: Vec<PeerChange>) -> OpId {
        let request = self.change_request(region, changes);
        self.ask(request)
    }

    /// The change that adds a peer on a node or sets its role.
    pub fn put_change(&mut self, region: u64, node: u64, role: PeerRole) -> PeerChange {
        let known = self.known_region(region);
        let known = known.and_then(|known| known.peer_on(StoreId(node))).copied();
        // A peer being removed may still be listed. Its successor needs a new ID.
        let known = known.filter(|known| !self.dismissed.contains(&known.id));
        let peer = known.unwrap_or_else(|| {
            self.next_peer_id += 1;
            PeerMeta { id: self.next_peer_id, store_id: node, ..PeerMeta::default() }
        });
        let peer = PeerMeta { role: role as i32, ..peer };
        PeerChange { kind: PeerChangeKind::Put as i32, peer }
    }

    /// The change that removes the peer on a node, if there is one.
    pub fn remove_change(&self, region: u64, node: u64) -> Option<PeerChange> {
        let known = self.known_region(region)?;
        let peer = *known.peer_on(StoreId(node))?;
        Some(PeerChange { kind: PeerChangeKind::Remove as i32, peer })
    }

    pub(crate) fn change_request(&self, region: u64, changes: Vec<PeerChange>) -> Request {
        self.admin_request(region, AdminCommand::ChangePeers(ChangePeers { changes }))
    }

    fn peer_on(&self, node: u64, region: u64) -> Option<&Peer<Disk>> {
        let running = self.nodes.get(node as usize - 1)?.running.as_ref()?;
        Some(&running.fsms.get(&RegionId(region))?.peer)
    }

    /// Whether a node runs a peer of a region.
    pub fn has_replica(&self, node: u64, region: u64) -> bool {
        self.peer_on(node, region).is_some()
    }

    /// The first index in a peer's log.
    pub fn first_index(&self, node: u64, region: u64) -> Option<u64> {
        self.peer_on(node, region)?.storage().first_index().ok()
    }

    /// The number of snapshot chunks that a peer has received, during a transfer.
    pub fn snapshot_pieces(&self, node: u64, region: u64) -> Option<u64> {
        self.peer_on(node, region)?.snapshot_pieces()
    }

    /// Whether a peer is installing a snapshot.
    pub fn is_installing_snapshot(&self, node: u64, region: u64) -> bool {
        self.peer_on(node, region).is_some_and(|peer| peer.snapshots.installing.is_some())
    }

    /// The number of snapshot chunks that a node has rejected since it started, by reason.
    pub fn piece_faults(&self, node: u64) -> BTreeMap<&'static str, u64> {
        let running = self.nodes.get(node as usize - 1).and_then(|node| node.running.as_ref());
        running.map(|running| running.ctx.meta.piece_faults()).unwrap_or_default()
    }
}
