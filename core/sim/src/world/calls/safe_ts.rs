//! The safe-ts of a peer: the time before which it has applied every write of its region (rule P14).
//!
//! As in TiKV, it travels beside Raft, and so wakes no hibernating region. At each interval a leader checks
//! that a quorum is still in its term, and sends its peers the current time with its commit index. That
//! time becomes the safe-ts of a peer once the peer has applied the index.

use std::collections::VecDeque;

use raftlens_core::internal::{Peer, reason};
use raftlens_core::{Error, RegionId, Rule};
use rand::RngExt;

use super::versions::CallVersions;
use super::{CallEvent, spans};
use crate::clock::whole_ns;
use crate::disk::Disk;
use crate::world::World;
use crate::world::halts::Halt;

/// An update is late after this many nanoseconds in transit or unapplied: more than either takes without a fault.
const LATE_NS: u64 = 1_000_000;

/// A leader's promise that no write before `ts` has a higher log index.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Update {
    /// In nanoseconds of true time.
    ts: u64,
    index: u64,
}

/// The safe-ts of one peer. A crash loses it.
#[derive(Debug, Default)]
pub(crate) struct SafeTs {
    /// The newest update whose index is applied.
    reached: Update,
    /// The later ones, each with its time of arrival in nanoseconds.
    pending: VecDeque<(Update, u64)>,
}

/// Why a safe-ts is behind a read, and since when.
#[derive(Clone, Copy, Debug)]
pub(super) enum Lag {
    /// An update has waited for the apply of committed entries.
    Apply { waited_ns: u64 },
    /// An update has waited for entries that the peer does not know to be committed.
    Replication { waited_ns: u64 },
    /// The next update is overdue.
    Update { age_ns: u64 },
    /// The next update is not late.
    Interval { age_ns: u64 },
}

impl SafeTs {
    fn newest(&self) -> Update {
        self.pending.back().map_or(self.reached, |(update, _)| *update)
    }

    fn add(&mut self, update: Update, now_ns: u64) {
        if update.ts <= self.newest().ts {
            return;
        }
        match self.pending.back_mut() {
            Some((last, _)) if last.index == update.index => *last = update,
            _ => self.pending.push_back((update, now_ns)),
        }
    }

    /// Returns the safe-ts at the peer's applied index, in nanoseconds of true time.
    fn advance(&mut self, peer: &Peer<Disk>) -> u64 {
        let applied = peer.storage().applied_index();
        while let Some((update, _)) = self.pending.front().filter(|(it, _)| it.index <= applied) {
            self.reached = *update;
            self.pending.pop_front();
        }

        // The peer may have replaced one that had applied more.
        if self.reached.index <= applied { self.reached.ts } else { 0 }
    }

    fn lag(&self, peer: &Peer<Disk>, read_ts: u64, now_ns: u64, interval_ns: u64) -> Lag {
        let newest_ts = self.newest().ts;
        if let Some((update, arrived_ns)) = self.pending.front().filter(|_| newest_ts >= read_ts) {
            let waited_ns = now_ns - arrived_ns;
            if waited_ns <= LATE_NS {
                return Lag::Interval { age_ns: now_ns - self.reached.ts };
            }
            return match update.index <= peer.storage().commit_index() {
                true => Lag::Apply { waited_ns },
                false => Lag::Replication { waited_ns },
            };
        }

        let age_ns = now_ns - newest_ts;
        match age_ns > interval_ns.saturating_add(LATE_NS) {
            true => Lag::Update { age_ns },
            false => Lag::Interval { age_ns },
        }
    }
}

impl World {
    /// Keeps old values and advances the safe-ts from now on.
    pub(crate) fn enable_stale_reads(&mut self) {
        self.calls.versions = Some(CallVersions::default());
        self.schedule_call(whole_ns(self.calls.config.advance_ts), CallEvent::AdvanceTs);
    }

    pub(super) fn advance_safe_ts(&mut self) {
        for node in 1..=self.nodes() {
            for region in self.regions_on(node) {
                self.advance_region(node, region);
            }
        }
        self.schedule_call(whole_ns(self.calls.config.advance_ts), CallEvent::AdvanceTs);
    }

    /// Sends an update to each peer of a region, if this node leads it.
    fn advance_region(&mut self, node: u64, region: RegionId) {
        // After a merge the target takes writes for these keys, which this log never has.
        let Some(leader) = self.responsive_peer(node, region).filter(|peer| {
            peer.is_leader() && peer.has_applied_to_current_term() && !peer.is_merging()
        }) else {
            return;
        };
        let update = Update { ts: self.now_ns(), index: leader.raft_group.raft.raft_log.committed };
        let (term, peers) = (leader.term(), leader.region().peers.clone());

        let (mut receivers, mut confirmed) = (Vec::new(), Vec::new());
        for peer in peers {
            if !self.is_delivered(node, peer.store_id) {
                continue;
            }
            receivers.push(peer.store_id);

            let voter = self.responsive_peer(peer.store_id, region);
            if voter.is_some_and(|peer| peer.term() == term)
                && self.is_delivered(peer.store_id, node)
            {
                confirmed.push(peer.id);
            }
        }

        let Some(leader) = self.responsive_peer(node, region) else { return };
        if !leader.raft_group.raft.prs().has_quorum(&confirmed.into_iter().collect()) {
            return;
        }
        for to in receivers {
            let extra_ns = self.network.edge(node, to).extra_ns;
            let between_zones_ns = self.config.zones.transit_ns(node, to, &mut self.calls.rng);
            let transit_ns =
                between_zones_ns.unwrap_or(self.config.latency_ns.start).saturating_add(extra_ns);
            let incarnation = self.node(to).incarnation;
            let event = CallEvent::SafeTs { node: to, incarnation, region: region.0, update };
            self.schedule_call(if to == node { 0 } else { transit_ns }, event);
        }
    }

    /// Returns the peer of a region on a node, unless its process is down or paused.
    fn responsive_peer(&self, node: u64, region: RegionId) -> Option<&Peer<Disk>> {
        let running = self.node(node).running.as_ref()?;
        let is_paused = running.halted_since.contains_key(&Halt::Process);
        running.fsms.get(&region).filter(|_| !is_paused).map(|fsm| &fsm.peer)
    }

    fn is_delivered(&mut self, from: u64, to: u64) -> bool {
        if from == to {
            return true;
        }
        let edge = self.network.edge(from, to);
        edge.cuts == 0 && self.calls.rng.random_range(0..100) >= edge.drop_percent
    }

    pub(super) fn receive_safe_ts(&mut self, node: u64, region: u64, update: Update) {
        let (now_ns, region) = (self.now_ns(), RegionId(region));
        let Some(running) = &mut self.node_mut(node).running else { return };
        let Some(fsm) = running.fsms.get(&region) else { return };

        let safe_ts = running.safe_ts.entry(region).or_default();
        safe_ts.add(update, now_ns);
        safe_ts.advance(&fsm.peer);
    }

    /// Refuses a stale read above the safe-ts of its peer, and records the check below `attempt`.
    pub(super) fn check_safe_ts(
        &mut self,
        node: u64,
        region: RegionId,
        read_ts: u64,
        attempt: &tracing::Span,
    ) -> Result<(), Error> {
        let (now_ns, zones) = (self.now_ns(), self.config.zones);
        let transit_ns = if zones.count > 1 { zones.latency_ns + zones.jitter_ns } else { 0 };
        let interval_ns = whole_ns(self.calls.config.advance_ts).saturating_add(transit_ns);
        let is_checked = self.config.rules.holds(Rule::P14);
        let running = self.node_mut(node).running.as_mut().ok_or(Error::Stopped(region))?;
        let peer = &running.fsms.get(&region).ok_or(Error::RegionNotFound(region))?.peer;
        if !peer.is_initialized() || !peer.has_complete_data() {
            return Err(Error::DataIsNotReady { region, reason: reason::WAITS_FOR_SNAPSHOT });
        }

        let state = running.safe_ts.entry(region).or_default();
        let safe_ts = state.advance(peer);
        let is_refused = is_checked && read_ts > safe_ts;
        let lag = is_refused.then(|| state.lag(peer, read_ts, now_ns, interval_ns));

        spans::safe_ts(attempt, now_ns - read_ts, now_ns - safe_ts, lag);
        match is_refused {
            true => Err(Error::DataIsNotReady { region, reason: reason::SAFE_TS_LAGS }),
            false => Ok(()),
        }
    }
}
