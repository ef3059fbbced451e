//! Checks convergence after all faults have ended: regions have leaders, peers catch up, merged and
//! removed peers are destroyed, and clients make progress.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use raftlens_core::internal::Peer;
use raftlens_core::{PeerMeta, Region, RegionId};

use crate::command::Command;
use crate::command::words::escaped;
use crate::disk::{Disk, ReadCost, Room};
use crate::oracle::Invariant;
use crate::world::World;
use crate::world::requests::AskRead;

impl World {
    /// The time allowed for convergence: many election timeouts.
    pub fn settle_max(&self) -> Duration {
        30 * self.config.core.election_timeout()
    }

    /// Ends all network and node faults and restarts crashed nodes. Held messages stay held.
    pub fn end_faults(&mut self) {
        self.stop_faults();
        self.script_faults.clear();
        for node in 1..=self.nodes.len() as u64 {
            while self.node(node).paused_raft > 0 {
                self.resume_raft(node);
            }
            while self.node(node).paused_apply > 0 {
                self.resume_apply(node);
            }
            while self.node(node).paused_reader > 0 {
                self.resume_reader(node);
            }
            while self.node(node).paused_reading > 0 {
                self.resume_reading(node);
            }
            let faults = self.node_mut(node);
            (faults.disk_extra_ns, faults.apply_extra_ns) = (0, 0);
            faults.read_cost = ReadCost::default();
            faults.burdens.clear();
            self.set_disk_room(node, Room::Enough);
            self.restart(node);
        }
        self.calm_down();
    }

    /// Ends all faults and pending operations and checks convergence. Then every region must serve
    /// a read, and every acknowledged key is read. Returns the time to converge.
    pub(crate) fn expect_convergence(&mut self, limit: Duration) -> Option<Duration> {
        // A script expresses all of this as `settle`.
        self.record_end(limit);
        let recording = self.recording.take();
        self.release_all();
        self.end_faults();
        let settled = self.expect_to_settle(limit);
        if settled.is_some() {
            self.expect_answers(limit);
        }
        self.recording = recording;
        settled
    }

    /// Reads one key of each region and every acknowledged key. [`World::check_history`] checks the
    /// values.
    fn expect_answers(&mut self, limit: Duration) {
        let written = self.history.iter().flatten();
        let written = written.filter(|op| op.is_write() && op.returned_ns.is_some());
        let mut keys: BTreeSet<Vec<u8>> = written.map(|op| op.key.clone()).collect();
        let first = |region: &Arc<Region>| match region.start_key.is_empty() {
            true => vec![0],
            false => region.start_key.clone(),
        };
        keys.extend(self.pd.regions().iter().map(first));
        for key in keys {
            let ask = |world: &mut World, leader| {
                // A flashback that was in flight may have started by now.
                world.end_flashbacks();
                world.start_read(leader, &key, AskRead::Leader)
            };
            if let Some(failure) = self.probe(limit, &key, ask) {
                let limit_ms = limit.as_millis();
                let key = escaped(&key);
                let words =
                    format!("{key} cannot be read, {limit_ms} ms after all faults: {failure}");
                return self.violate(Invariant::Liveness, words, Vec::new());
            }
        }
    }

    /// Ends any remaining flashbacks.
    fn end_flashbacks(&mut self) {
        let is_in_flashback = |region: &Arc<Region>| {
            let leader = self.leader(region.id);
            let known = leader.and_then(|leader| self.region_on(leader, region.id));
            known.is_some_and(|known| known.is_in_flashback)
        };
        let regions: Vec<u64> = self
            .pd
            .regions()
            .iter()
            .filter(|region| is_in_flashback(region))
            .map(|region| region.id)
            .collect();
        for region in regions {
            self.execute(&Command::Flashback { region, begins: false });
        }
    }

    /// Like [`World::settle`], but records a failure to converge as a violation.
    pub fn expect_to_settle(&mut self, limit: Duration) -> Option<Duration> {
        let settled = self.settle(limit);
        if let Err(words) = &settled {
            let limit_ms = limit.as_millis();
            let words = format!("{limit_ms} ms after all faults have ended, {words}");
            self.violate(Invariant::Liveness, words, Vec::new());
        }
        settled.ok()
    }

    /// Runs until the cluster has converged and returns the time taken.
    ///
    /// # Errors
    /// A description of what has not converged within `limit`.
    pub fn settle(&mut self, limit: Duration) -> Result<Duration, String> {
        let began_ns = self.now_ns();
        loop {
            let elapsed = Duration::from_nanos(self.now_ns() - began_ns);
            match self.unsettled() {
                None => return Ok(elapsed),
                Some(words) if elapsed >= limit => return Err(words),
                Some(_) => {
                    self.end_flashbacks();
                    self.run_for(self.config.core.base_tick);
                }
            }
        }
    }

    /// Describes what has not converged; `None` if everything has.
    fn unsettled(&self) -> Option<String> {
        if let Some(node) = self.nodes.iter().find(|node| node.running.is_none()) {
            return Some(format!("n{} is down", node.id));
        }
        let regions = self.pd.regions();
        for region in regions.iter().map(|region| region.id) {
            let Some(node) = self.leader(region) else {
                return Some(format!("region {region} has no leader"));
            };
            let unsettled = self.peer_of(node, region).and_then(|leader| self.behind(leader));
            if let Some(words) = unsettled {
                return Some(format!("region {region}: {words}"));
            }
        }
        self.nodes.iter().find_map(|node| {
            let orphan = |region: &&RegionId| {
                self.pd.region(**region).is_none_or(|(known, _)| {
                    known.peer_on(raftlens_core::StoreId(node.id)).is_none()
                })
            };
            let fsms = &node.running.as_ref()?.fsms;
            // A hibernating peer checks its membership later.
            let awake = fsms.iter().filter(|(_, fsm)| !fsm.peer.hibernation.is_asleep());
            let region = awake.map(|(region, _)| region).find(orphan)?;
            Some(format!("n{} has a replica of region {region} that is no member", node.id))
        })
    }

    fn peer_of(&self, node: u64, region: u64) -> Option<&Peer<Disk>> {
        let running = self.nodes.get(node as usize - 1)?.running.as_ref()?;
        Some(&running.fsms.get(&RegionId(region))?.peer)
    }

    /// Describes what is unfinished in a region, from its leader's view.
    fn behind(&self, leader: &Peer<Disk>) -> Option<String> {
        let region = leader.region();
        if let Some(merging) = &leader.merging.prepared {
            return Some(format!("it is waiting to merge into region {}", merging.target.id));
        }
        if region.is_in_flashback {
            return Some("it is being flashed back".to_owned());
        }
        if region.is_joint() {
            return Some("it is still in joint consensus".to_owned());
        }
        if let Some(taken) = leader.merging.taken.first() {
            return Some(format!("a replica of region {} may be left over", taken.source.id));
        }
        let commit = leader.storage().commit_index();
        let lag = |meta: &PeerMeta| {
            let node = meta.store_id;
            let why = match self.peer_of(node, region.id) {
                None => "has none of its replicas".to_owned(),
                Some(peer) if peer.meta.id != meta.id => {
                    format!("has replica {} instead of {}", peer.meta.id, meta.id)
                }
                Some(peer) if !peer.is_initialized() || peer.snapshots.installing.is_some() => {
                    "waits for its snapshot".to_owned()
                }
                Some(peer) if peer.storage().applied_index() < commit => {
                    let applied = peer.storage().applied_index();
                    format!("has applied {applied} of {commit} entries")
                }
                Some(_) => return None,
            };
            Some(format!("n{node} {why}"))
        };
        region.peers.iter().find_map(lag)
    }

    /// A client without a successful response since `since_ns`, if any.
    pub(crate) fn starved_client(&self, since_ns: u64) -> Option<usize> {
        let made_progress = |client: &super::client::SimClient| client.succeeded_ns > since_ns;
        self.clients.iter().position(|client| !made_progress(client))
    }
}
