//! Read-only queries on a world.

use raftlens_core::engine::{Engine, Family};
use raftlens_core::{Clock, LeaseState, RegionId};

use crate::oracle::{Invariant, linearizability};
use crate::world::World;
use crate::world::node::Node;

impl World {
    /// The number of nodes.
    pub fn nodes(&self) -> u64 {
        self.nodes.len() as u64
    }

    /// The node that considers itself the leader of a region; of several, the one with the highest
    /// term.
    pub fn leader(&self, region: u64) -> Option<u64> {
        let leads = |node: &Node| {
            let peer = &node.running.as_ref()?.fsms.get(&RegionId(region))?.peer;
            peer.is_leader().then(|| (peer.term(), node.id))
        };
        self.nodes.iter().filter_map(leads).max().map(|(_, node)| node)
    }

    /// The state of a node's lease for a region, if it is the leader.
    pub fn lease_state(&self, node: u64, region: u64) -> Option<LeaseState> {
        let node = self.nodes.get(node as usize - 1)?;
        let peer = &node.running.as_ref()?.fsms.get(&RegionId(region))?.peer;
        let state = peer.leader_lease.state_at(node.clock.monotonic_raw_now());
        peer.is_leader().then_some(state)
    }

    /// The remaining time of a node's lease, in nanoseconds on its own clock.
    pub fn lease_left_ns(&self, node: u64, region: u64) -> Option<i64> {
        let node = self.nodes.get(node as usize - 1)?;
        let peer = &node.running.as_ref()?.fsms.get(&RegionId(region))?.peer;
        peer.leader_lease.remaining_ns(node.clock.monotonic_raw_now())
    }

    /// The term, role and log positions of a node's peer.
    pub fn replica(&self, node: u64, region: u64) -> Option<ReplicaView> {
        let running = self.nodes.get(node as usize - 1)?.running.as_ref()?;
        let peer = &running.fsms.get(&RegionId(region))?.peer;
        Some(ReplicaView {
            term: peer.term(),
            is_leader: peer.is_leader(),
            commit: peer.storage().commit_index(),
            applied: peer.storage().applied_index(),
            last: peer.storage().last_index(),
            pending_reads: peer.raft_group.raft.pending_read_count(),
            has_leader: peer.raft_group.raft.leader_id != raft::INVALID_ID,
            is_asleep: peer.hibernation.is_asleep(),
        })
    }

    /// The value of a key in a node's engine, however stale.
    pub fn applied_value(&self, node: u64, key: &[u8]) -> Option<Vec<u8>> {
        let running = self.nodes.get(node as usize - 1)?.running.as_ref()?;
        running.ctx.engine.get(Family::Data, key).ok().flatten()
    }

    /// The most recent log lines, oldest first; all lines after [`World::keep_log`].
    pub fn log(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.log.lines()
    }

    /// Keeps all log lines from now on.
    pub fn keep_log(&mut self) {
        self.log.keep_all();
    }

    /// Keeps only the log lines in an interval of true time, in nanoseconds.
    pub fn keep_log_of(&mut self, span: std::ops::Range<u64>) {
        self.log.keep_span(span);
    }

    /// The hash of all log lines.
    pub fn trace_hash(&self) -> u64 {
        self.log.hash()
    }

    /// The number of events logged.
    pub fn events(&self) -> u64 {
        self.log.events()
    }

    /// The number of times that a round has handled a region.
    pub fn polled_regions(&self) -> u64 {
        self.polled_regions
    }

    /// The number of leaders elected.
    pub fn elections(&self) -> u64 {
        self.oracles.elections.elections()
    }

    /// Checks the history so far, records any violation, and returns whether it is linearizable.
    pub fn check_history(&mut self) -> bool {
        match linearizability(&self.history()) {
            Ok(()) => true,
            Err((words, operations)) => {
                self.violate(Invariant::Linearizability, words, operations);
                false
            }
        }
    }

    /// The region of a key according to PD; 0 while PD knows only one part of a split.
    pub fn region_for(&self, key: &[u8]) -> u64 {
        self.pd.region_for(key).map_or(0, |(region, _)| region.id)
    }
}

/// The observable state of one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaView {
    /// The current term.
    pub term: u64,
    /// Whether it is the leader.
    pub is_leader: bool,
    /// The published commit index.
    pub commit: u64,
    /// The applied index.
    pub applied: u64,
    /// The index of the last log entry.
    pub last: u64,
    /// The number of unconfirmed ReadIndex requests, on a leader.
    pub pending_reads: usize,
    /// Whether it knows a leader.
    pub has_leader: bool,
    /// Whether it is hibernating.
    pub is_asleep: bool,
}
