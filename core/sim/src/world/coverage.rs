//! Records the situations of a run, from which `steer` chooses where to branch.
//!
//! A situation is an event on a peer, such as a step-down or a branch in a region change, with the
//! peer's role and lease, and with one thing in progress: a region change or a pending read.

use raft::StateRole;
use raftlens_core::internal::Peer;
use raftlens_core::{Instant, LeaseState, RegionId};

use crate::disk::Disk;
use crate::world::World;
use crate::world::observe::select;
use crate::world::steer::Situation;

/// The state of a peer whose changes are events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PeerState {
    role: StateRole,
    term: u64,
    lease: LeaseState,
    change: Option<&'static str>,
    read: Option<&'static str>,
}

impl PeerState {
    fn of(peer: &Peer<Disk>, now: Instant) -> Self {
        PeerState {
            role: peer.raft_group.raft.state,
            term: peer.term(),
            lease: peer.leader_lease.state_at(now),
            change: change_in_progress(peer),
            read: oldest_pending_read(peer),
        }
    }

    fn role_name(self) -> &'static str {
        match (self.role, self.lease) {
            (StateRole::Leader, LeaseState::Valid) => "leader with a lease",
            (StateRole::Leader, LeaseState::Suspect) => "leader under suspicion",
            (StateRole::Leader, LeaseState::Expired) => "leader without a lease",
            (StateRole::Follower | StateRole::PreCandidate | StateRole::Candidate, _) => "follower",
        }
    }

    /// The event that leads to `next`, if it can make an assumption of a read or a lease false.
    fn transition_to(self, next: PeerState) -> Option<&'static str> {
        let is_suspect = next.lease == LeaseState::Suspect;
        match (self.role, next.role) {
            (StateRole::Leader, StateRole::Leader) if is_suspect && self.lease != next.lease => {
                Some("suspect lease")
            }
            (StateRole::Leader, StateRole::Leader) => None,
            (StateRole::Leader, _) => Some("step-down"),
            (_, StateRole::Leader) => Some("election"),
            (_, StateRole::Candidate) if next.term > self.term => Some("candidacy"),
            (_, _) if next.term > self.term => Some("new term"),
            (_, _) => None,
        }
    }
}

impl World {
    /// Records the changes of role, term and lease on a node since its last observation. The reads
    /// that count are those from before, because such a change ends most of them.
    pub(crate) fn cover_transitions(&mut self, node: u64, regions: &[RegionId]) {
        let at_ns = self.now_ns();
        let World { nodes, situations, .. } = self;
        let Some(running) = &mut nodes[node as usize - 1].running else { return };
        let now = running.ctx.monotonic_raw_now();

        let mut has_changed = false;
        for (region, fsm) in select(&running.fsms, regions) {
            let state = PeerState::of(&fsm.peer, now);
            let Some(before) = running.observed.insert(*region, state) else {
                // A peer that a split or a message has created.
                has_changed = true;
                continue;
            };
            let Some(what) = before.transition_to(state) else { continue };

            has_changed |= state.role != StateRole::Follower;
            for during in ["nothing else"].into_iter().chain(before.change).chain(before.read) {
                let situation = Situation { what, during, role: before.role_name() };
                situations.entry(situation).or_insert(at_ns);
            }
        }

        if has_changed {
            self.maybe_follow_with_fault(node);
        }
    }

    /// Records an event on a peer, with its pending reads and the changes in progress on its node.
    pub(crate) fn met(&mut self, node: u64, region: u64, what: &'static str) {
        let at_ns = self.now_ns();
        let World { nodes, situations, .. } = self;
        let Some(running) = &nodes[node as usize - 1].running else { return };
        let now = running.ctx.monotonic_raw_now();

        let state = running.fsms.get(&RegionId(region)).map(|fsm| PeerState::of(&fsm.peer, now));
        let role = state.map_or("no replica", PeerState::role_name);
        let regions = running.regions_to_observe();
        let changes =
            select(&running.fsms, &regions).filter_map(|(_, fsm)| change_in_progress(&fsm.peer));
        for during in changes.chain(state.and_then(|state| state.read)).chain(["nothing else"]) {
            situations.entry(Situation { what, during, role }).or_insert(at_ns);
        }
    }

    /// Records the changes that a crash interrupts, since recovery is a separate code path.
    pub(crate) fn met_crash(&mut self, node: u64) {
        let Some(running) = &self.node(node).running else { return };
        let busy: Vec<RegionId> = running
            .fsms
            .iter()
            .filter(|(_, fsm)| change_in_progress(&fsm.peer).is_some())
            .map(|(region, _)| *region)
            .collect();
        for region in busy {
            self.met(node, region.0, "crash");
        }
    }
}

/// The region change that a peer has in progress.
fn change_in_progress(peer: &Peer<Disk>) -> Option<&'static str> {
    if !peer.is_initialized() {
        Some("a first snapshot")
    } else if peer.snapshots.installing.is_some() {
        Some("a snapshot")
    } else if peer.is_prepared_to_merge() {
        Some("a merge")
    } else if peer.last_committed_split_index > peer.storage().applied_index() {
        Some("a split")
    } else if peer.region().is_joint() {
        Some("a joint configuration")
    } else {
        None
    }
}

/// What the oldest read of a peer waits for.
fn oldest_pending_read(peer: &Peer<Disk>) -> Option<&'static str> {
    if let Some(request) = peer.pending_reads.front() {
        return Some(match request.read_index {
            None if request.reads.len() > 1 => "an unconfirmed batch of reads",
            None => "an unconfirmed read",
            Some(_) if request.required_index() > request.read_index => {
                "a joined read that waits for apply"
            }
            Some(_) => "a confirmed read that waits for apply",
        });
    }

    if !peer.lagging_reads.is_empty() {
        Some("a lease read that waits for apply")
    } else if !peer.forwarded_reads.is_empty() {
        Some("a forwarded read")
    } else {
        None
    }
}
