//! Finds the usable leases of a world, and feeds them to the oracles on leases.

use std::sync::Arc;

use raftlens_core::{AdminCommand, Clock, LeaseState, Region, RegionId};

use crate::oracle::{
    Invariant, LeaseHolder, lease_exclusive, lease_promised, no_candidate_after_split,
};
use crate::world::World;
use crate::world::observe::select;
use crate::world::requests::{OpId, RequestBody};

impl World {
    /// Checks the leases that a change on a node may have made unsafe.
    pub(crate) fn check_leases(&mut self, id: u64, regions: &[RegionId]) {
        let Some(running) = &self.node(id).running else { return };
        let mut found = Vec::new();
        for (region, fsm) in select(&running.fsms, regions) {
            // A lease becomes unsafe when its leader renews it, or when a voter's promise ends.
            let is_leader = fsm.peer.is_leader();
            if is_leader || fsm.peer.would_grant_vote(&running.ctx) {
                found.extend(self.check_promises(*region).err());
            }
            if fsm.peer.may_campaign(&running.ctx) {
                found.extend(self.check_candidate(id, fsm.peer.region()).err());
            }
            if is_leader && let Some(holder) = self.lease_holder(id, *region) {
                found.extend(
                    lease_exclusive(&holder, self.other_lease_holders(id, &holder.region)).err(),
                );
            }
        }

        for words in found {
            self.violate(Invariant::LeaseExclusive, words, Vec::new());
        }
    }

    /// Checks every usable lease of a region against the peers that would grant a vote.
    fn check_promises(&self, region: RegionId) -> Result<(), String> {
        let mut willing = Vec::new();
        for running in self.nodes.iter().filter_map(|node| node.running.as_ref()) {
            if let Some(fsm) = running.fsms.get(&region)
                && fsm.peer.would_grant_vote(&running.ctx)
            {
                willing.push(fsm.peer.meta.id);
            }
        }
        if willing.is_empty() {
            return Ok(());
        }

        let mut holders = self.nodes.iter().filter_map(|node| self.lease_holder(node.id, region));
        holders.try_for_each(|holder| lease_promised(&holder, &willing))
    }

    /// Checks a peer that would campaign against the leases on its keys.
    fn check_candidate(&self, node: u64, region: &Region) -> Result<(), String> {
        let mut holders = self.other_lease_holders(node, region);
        holders.try_for_each(|holder| no_candidate_after_split(&holder, node, region))
    }

    /// The usable leases on keys of `keys`, on all nodes but `except`.
    fn other_lease_holders(&self, except: u64, keys: &Region) -> impl Iterator<Item = LeaseHolder> {
        let own = keys.region_id();
        let is_resized = self.resized.contains(&own);
        let resized = self.resized.iter().copied().take_while(move |_| is_resized);
        let candidates = resized.chain((!is_resized).then_some(own));

        let others = self.nodes.iter().filter(move |node| node.id != except);
        others.flat_map(move |node| {
            candidates.clone().filter_map(move |region| {
                let fsm = node.running.as_ref()?.fsms.get(&region)?;
                fsm.peer.region().overlaps(keys).then(|| self.lease_holder(node.id, region))?
            })
        })
    }

    /// Notes the regions whose ranges a request may change.
    pub(crate) fn note_resized(&mut self, op: OpId) {
        let request = self.request(op);
        let RequestBody::Admin(admin) = &request.what else { return };
        let mut regions = match admin.as_ref() {
            AdminCommand::Split(split) => {
                Vec::from_iter(split.pieces.iter().map(|it| it.region_id))
            }
            AdminCommand::PrepareMerge(prepare) => vec![prepare.target.id],
            _ => return,
        };
        regions.push(request.region);
        self.resized.extend(regions.into_iter().map(RegionId));
    }

    /// A node's usable lease for a region, on its peer or on a reader.
    fn lease_holder(&self, id: u64, region: RegionId) -> Option<LeaseHolder> {
        let node = self.node(id);
        let running = node.running.as_ref()?;
        let peer = &running.fsms.get(&region)?.peer;
        let now = node.clock.monotonic_raw_now();
        let by_peer = peer.is_leader()
            && peer.storage().applied_index_term() == peer.term()
            && peer.raft_group.raft.in_lease()
            && peer.leader_lease.state_at(now) == LeaseState::Valid;
        if by_peer {
            let left_ns = peer.leader_lease.remaining_ns(now).unwrap_or_default();
            let (region, term) = (Arc::clone(peer.region()), peer.term());
            return Some(LeaseHolder { node: id, region, term, left_ns });
        }
        running.ctx.meta.with_delegate(region, |delegate| {
            let lease = delegate.leader_lease.as_ref()?;
            let by_reader = delegate.applied_term == delegate.term
                && lease.term() == delegate.term
                && lease.inspect(now) == LeaseState::Valid;
            let left_ns = lease.remaining_ns(now).unwrap_or_default();
            let (region, term) = (Arc::clone(&delegate.region), delegate.term);
            by_reader.then_some(LeaseHolder { node: id, region, term, left_ns })
        })
    }
}
