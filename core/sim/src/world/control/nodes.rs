//! Node faults (pauses, crashes, disks and clocks) and elections.

use std::time::Duration;

use raftlens_core::engine::{Durability, Engine, WriteBatch};
use raftlens_core::internal::{
    CasualMessage, PeerMsg, RegionState, load_regions, put_region_state,
};
use raftlens_core::{Error, RegionId};

use crate::clock::{SimClock, whole_ns};
use crate::disk::Room;
use crate::oracle::Invariant;
use crate::world::World;
use crate::world::node::PollStage;
use crate::world::queue::Event;

impl World {
    /// Pauses a node's Raft thread. Its readers, apply worker and ticker continue.
    pub fn pause_raft(&mut self, node: u64) {
        self.node_mut(node).paused_raft += 1;
    }

    /// Resumes a node's Raft thread, which handles the queued messages as one batch.
    pub fn resume_raft(&mut self, id: u64) {
        let now_ns = self.now_ns();
        let node = self.node_mut(id);
        node.paused_raft = node.paused_raft.saturating_sub(1);
        if node.paused_raft > 0 {
            return;
        }
        let incarnation = node.incarnation;
        if let Some(running) = &mut node.running
            && running.stage == PollStage::PersistedWhilePaused
        {
            running.stage = PollStage::Persisting;
            self.queue.push(now_ns, Event::Persisted { node: id, incarnation });
        }
        self.wake(id);
    }

    /// Pauses a node's apply worker.
    pub fn pause_apply(&mut self, node: u64) {
        self.node_mut(node).paused_apply += 1;
    }

    /// Resumes a node's apply worker.
    pub fn resume_apply(&mut self, node: u64) {
        let paused = &mut self.node_mut(node).paused_apply;
        *paused = paused.saturating_sub(1);
        self.plan_apply(node);
    }

    /// Pauses a node's reader threads. New reads and the remaining reads of batches wait.
    pub fn pause_reader(&mut self, node: u64) {
        self.node_mut(node).paused_reader += 1;
    }

    /// Resumes a node's reader threads.
    pub fn resume_reader(&mut self, id: u64) {
        let node = self.node_mut(id);
        node.paused_reader = node.paused_reader.saturating_sub(1);
        if node.paused_reader == 0 {
            let waiting = std::mem::take(&mut node.waiting_reads);
            waiting.into_iter().for_each(|op| self.submit(op));
            self.run_tasks(id);
        }
    }

    /// Pauses each subsequent leader read on a node between its checks and its snapshot.
    pub(crate) fn pause_reading(&mut self, node: u64) {
        self.node_mut(node).paused_reading += 1;
    }

    /// Resumes the paused reads on a node.
    pub(crate) fn resume_reading(&mut self, id: u64) {
        let node = self.node_mut(id);
        node.paused_reading = node.paused_reading.saturating_sub(1);
        if node.paused_reading == 0 {
            let stopped = std::mem::take(&mut node.stopped_reads);
            stopped.into_iter().for_each(|read| {
                let _ = self.resume_read(read);
            });
        }
    }

    /// Powers a node off, losing some or all unsynced writes, and the spans that it has not exported.
    pub fn crash(&mut self, node: u64) {
        self.config.tracer.on_crash(node);
        self.lose_unsent_responses(node);
        self.crash_node(node);
    }

    /// Restarts a crashed node. A failure to start is a violation, unless the disk is full.
    pub fn restart(&mut self, node: u64) {
        if let Err(error) = self.start_node(node) {
            if matches!(error, Error::DiskFull(_)) {
                return self.note(node, "stops", "its disk is full");
            }
            let words = format!("n{node} does not start: {error}");
            self.violate(Invariant::StoreStopped, words, Vec::new());
        }
    }

    /// Rewrites a crashed node's region states as version 0.1.0 stored them: without merge records
    /// and tombstone reasons.
    pub fn downgrade(&mut self, node: u64) {
        let disk = &self.node(node).disk;
        let mut batch = WriteBatch::new();
        for state in load_regions(disk).unwrap_or_default() {
            let unsaid = RegionState::default();
            let RegionState { taken, end, removed_in, committed, .. } = unsaid;
            let state = RegionState { taken, end, removed_in, committed, ..state };
            put_region_state(&state, &mut batch);
        }
        if let Err(error) = disk.write(&batch, Durability::Synced) {
            let words = format!("n{node} cannot be downgraded: {error}");
            self.violate(Invariant::StoreStopped, words, Vec::new());
        }
    }

    /// Adds latency to a node's synced writes; zero removes it.
    pub fn stall_disk(&mut self, node: u64, extra: Duration) {
        self.node_mut(node).disk_extra_ns = whole_ns(extra);
    }

    /// Sets the duration of an engine snapshot on a node; zero removes it.
    pub fn slow_snapshots(&mut self, node: u64, span: Duration) {
        self.node_mut(node).read_cost.snapshot_ns = whole_ns(span);
    }

    /// Makes each get and scan on a node read `blocks` blocks, taking `each` per block.
    /// Zero removes it.
    pub fn lose_cache(&mut self, node: u64, blocks: u64, each: Duration) {
        let read_cost = &mut self.node_mut(node).read_cost;
        (read_cost.blocks, read_cost.block_ns) = (blocks, whole_ns(each));
    }

    /// Makes each scan on a node skip `tombstones` tombstones, taking `each` per
    /// tombstone. Zero removes it.
    pub fn add_tombstones(&mut self, node: u64, tombstones: u64, each: Duration) {
        let read_cost = &mut self.node_mut(node).read_cost;
        (read_cost.tombstones, read_cost.tombstone_ns) = (tombstones, whole_ns(each));
    }

    /// Makes each poll of a region occupy the node's Raft thread for `span`; zero removes it.
    pub fn burden_raft(&mut self, node: u64, region: u64, span: Duration) {
        let span_ns = whole_ns(span);
        let burdens = &mut self.node_mut(node).burdens;
        match span_ns {
            0 => burdens.remove(&RegionId(region)),
            _ => burdens.insert(RegionId(region), span_ns),
        };
    }

    /// Sets a node's free disk space. A store that stopped must be restarted separately.
    pub fn set_disk_room(&mut self, node: u64, room: Room) {
        self.node(node).disk.set_room(room);
    }

    /// Whether a node's store is running.
    pub fn is_running(&self, node: u64) -> bool {
        self.node(node).running.is_some()
    }

    /// A node's clock.
    pub fn clock(&self, node: u64) -> &SimClock {
        &self.node(node).clock
    }

    /// Makes a node's peer of a region campaign.
    pub fn campaign(&mut self, node: u64, region: u64) {
        if let Some(running) = &self.node(node).running {
            running.router.post(RegionId(region), PeerMsg::Casual(CasualMessage::Campaign));
        }
        self.wake(node);
    }

    /// Sets a peer's election timeout, in ticks, until its role or term changes.
    pub fn set_election_timeout(&mut self, node: u64, region: u64, ticks: usize) {
        let running = self.node_mut(node).running.as_mut();
        let Some(running) = running else { return };
        if let Some(fsm) = running.fsms.get_mut(&RegionId(region)) {
            fsm.peer.set_election_timeout(&running.ctx.config, ticks);
        }
    }

    /// Marks the start of a fault-free period. A read that times out long after it counts as lost.
    pub fn calm_down(&mut self) {
        let now_ns = self.now_ns();
        self.nemesis.calms_down(now_ns);
    }

    /// Elects the voters in turn as the leaders of the regions, and waits until each can serve reads.
    pub(crate) fn elect_balanced(&mut self) {
        let is_served = |world: &World, region: u64| {
            let leader = world.leader(region).and_then(|node| world.node(node).running.as_ref());
            let fsm = leader.and_then(|running| running.fsms.get(&RegionId(region)));
            fsm.is_some_and(|fsm| fsm.peer.has_applied_to_current_term())
        };

        // An election takes three round trips, and each check visits every region.
        let (mut pause, until_ns) = (Duration::from_millis(1), whole_ns(self.settle_max()));
        self.campaign_everywhere();
        while self.now_ns() < until_ns
            && !self.regions.iter().all(|region| is_served(self, region.id))
        {
            self.run_for(pause);
            pause *= 2;
        }
    }

    /// Makes `node` campaign until the region has a leader that serves a read.
    ///
    /// # Errors
    /// [`Error::NotLeader`] after ten election timeouts.
    pub fn elect(&mut self, node: u64, region: u64) -> Result<(), Error> {
        let region_id = RegionId(region);
        let limit = self.config.core.election_timeout();
        self.campaign(node, region);
        for _ in 0..10 {
            let is_ready = self.run_while(limit, |world| {
                let applied = world.node(node).running.as_ref().and_then(|running| {
                    let peer = &running.fsms.get(&region_id)?.peer;
                    Some(peer.is_leader() && peer.has_applied_to_current_term())
                });
                applied == Some(true)
            });
            if is_ready {
                return Ok(());
            }
            self.campaign(node, region);
        }
        Err(Error::NotLeader { region: region_id, leader: None })
    }
}
