//! Observes the nodes after each step, feeding the oracles, the event log and the counters.

use std::collections::BTreeMap;

use raftlens_core::RegionId;
use raftlens_core::internal::PeerFsm;

use crate::disk::Disk;
use crate::history::{History, Op};
use crate::oracle::{Invariant, Violation};
use crate::world::World;
use crate::world::node::Running;
use crate::world::requests::{AskRead, OpId, OpResult, RequestBody};
use crate::world::story::NodeEvent;

/// How long before an operation a region change counts as a possible cause, in nanoseconds.
const CAUSES_NS: u64 = 300_000_000;

/// Maximum number of region changes listed with a violation.
const CAUSES_MAX: usize = 6;

/// Violations kept of each kind. Later ones only repeat the first.
const VIOLATIONS_MAX: usize = 3;

/// A store with up to this many peers has all of them observed after each round. That notices a lease violation
/// before the next tick of its region. Random runs stay well below it.
const FEW_PEERS: usize = 32;

/// Iterates over the peers of some regions.
pub(super) fn select<'a>(
    fsms: &'a BTreeMap<RegionId, PeerFsm<Disk>>,
    regions: &'a [RegionId],
) -> impl Iterator<Item = (&'a RegionId, &'a PeerFsm<Disk>)> {
    regions.iter().filter_map(|region| fsms.get_key_value(region))
}

impl Running {
    /// Returns the regions to observe in the current round, ordered by ID.
    pub(super) fn regions_to_observe(&self) -> Vec<RegionId> {
        if self.fsms.len() <= FEW_PEERS {
            return self.fsms.keys().copied().collect();
        }

        let mut regions = Vec::from_iter(self.polled.iter().map(|(region, _)| *region));
        regions.sort_unstable();
        regions
    }
}

impl World {
    /// Observes a node during a round, or at its end.
    pub(crate) fn observe(&mut self, id: u64) {
        let Some(running) = &self.node(id).running else { return };
        self.observe_regions(id, &running.regions_to_observe());
    }

    /// Observes some peers of a node.
    pub(crate) fn observe_regions(&mut self, id: u64, regions: &[RegionId]) {
        let now_ns = self.now_ns();
        let World { nodes, oracles, log, sleeps, .. } = self;
        let node = &mut nodes[id as usize - 1];
        let Some(running) = &mut node.running else { return };
        for (region, fsm) in select(&running.fsms, regions) {
            let (region, is_asleep) = (region.0, fsm.peer.hibernation.is_asleep());
            if is_asleep && running.asleep.insert(region) {
                *sleeps += u64::from(fsm.peer.is_leader());
                log.note(now_ns, Some(id), "sleeps", &format_args!("region={region}"));
            } else if !is_asleep && running.asleep.remove(&region) {
                log.note(now_ns, Some(id), "wakes", &format_args!("region={region}"));
            }
        }
        let mut found = Vec::new();
        for (region, fsm) in select(&running.fsms, regions) {
            let (peer, region) = (&fsm.peer, region.0);
            let applied = peer.storage().applied_index();
            if let Err(words) =
                oracles.applied.seen((id, region), peer.meta.id, node.incarnation, applied)
            {
                found.push((Invariant::AppliedMonotonic, words));
            }
            if !peer.is_leader() {
                continue;
            }
            let term = peer.term();
            match oracles.elections.leads(region, term, id) {
                Ok(false) => {}
                Ok(true) => {
                    let log = &peer.raft_group.raft.raft_log;
                    let term_at = |index| log.term(index).ok();
                    let log = (log.last_index(), &term_at as &dyn Fn(u64) -> Option<u64>);
                    if let Err(words) = oracles.committed.leads(region, id, term, log) {
                        found.push((Invariant::CommittedEntries, words));
                    }
                }
                Err(words) => found.push((Invariant::ElectionSafety, words)),
            }
        }
        for (invariant, words) in found {
            self.violate(invariant, words, Vec::new());
        }
        self.check_leases(id, regions);
        self.record_changes(id, regions);
        self.cover_transitions(id, regions);
    }

    /// Describes the last region changes before and during these operations, which are often the
    /// cause.
    fn reshaped_around(&self, operations: &[Op]) -> String {
        let called = operations.iter().map(|op| op.invoked_ns).min();
        let returned = operations.iter().filter_map(|op| op.returned_ns).max();
        let now_ns = self.now_ns();
        let from_ns = called.unwrap_or(now_ns).saturating_sub(CAUSES_NS);
        let until_ns = returned.unwrap_or(now_ns);
        let around = self.reshaped.iter().rev().filter(|(at_ns, what)| {
            (from_ns..=until_ns).contains(at_ns) && !what.ends_with("compact-log")
        });
        let mut causes: Vec<&str> =
            around.take(CAUSES_MAX).map(|(_, what)| what.as_str()).collect();
        causes.reverse();
        if causes.is_empty() {
            String::new()
        } else {
            format!("; shortly before: {}", causes.join(", "))
        }
    }

    /// Records a violation.
    pub(crate) fn violate(&mut self, invariant: Invariant, words: String, operations: Vec<Op>) {
        let words = format!("{words}{}", self.reshaped_around(&operations));
        let (at_ns, seed) = (self.now_ns(), self.config.seed);
        self.log.note(at_ns, None, "violation", &format_args!("{}: {words}", invariant.as_str()));

        let violation = Violation { invariant, seed, at_ns, words, operations };
        let known = self.violations.iter().filter(|known| known.kind() == violation.kind()).count();
        if known < VIOLATIONS_MAX {
            self.violations.push(violation);
        }
    }

    /// The violations so far.
    pub fn violations(&self) -> &[Violation] {
        &self.violations
    }

    /// The history of all client and script operations so far.
    pub fn history(&self) -> History {
        History { ops: self.history.iter().flatten().cloned().collect() }
    }

    /// Upper bound for a response: the deadline on a slow clock, plus one tick and one round.
    pub(crate) fn answer_max_ns(&self) -> u64 {
        let slowest = 1.0 + 2.0 * self.core.allowed_drift;
        let deadline = self.core.deadline.mul_f64(slowest) + 4 * self.core.base_tick;
        deadline.as_nanos() as u64 + 100_000_000
    }

    pub(crate) fn note(&mut self, node: u64, event: &str, detail: &str) {
        self.log.note(self.truth.now_ns(), Some(node), event, &detail);
    }

    /// Logs an apply result. `changes` names its region changes.
    pub(crate) fn note_applied(&mut self, node: u64, region: u64, index: u64, changes: &str) {
        let detail = format_args!("region={region} index={index}{changes}");
        self.log.note(self.truth.now_ns(), Some(node), "apply", &detail);
        if !changes.is_empty() {
            let at_ns = self.truth.now_ns();
            self.reshaped
                .push((at_ns, format!("n{node} apply region={region} index={index}{changes}")));
        }
        self.record_event(Some(node), region, NodeEvent::Applied { index });
    }

    pub(crate) fn note_request(&mut self, op: OpId) {
        self.record_call(op);
        let request = &self.requests[op.0 as usize - 1];
        let key = request.key.escape_ascii();
        let (now_ns, node) = (self.truth.now_ns(), Some(request.node));
        match &request.what {
            RequestBody::Write(value) => {
                let value = value.escape_ascii();
                self.log.note(now_ns, node, "write", &format_args!("{op} {key}={value}"));
            }
            RequestBody::Read(ask) => {
                let ask = ask_name(*ask);
                self.log.note(now_ns, node, "read", &format_args!("{op} {key} {ask}"));
            }
            RequestBody::Admin(admin) => {
                let (region, admin) = (request.region, admin.as_str());
                self.log.note(now_ns, node, admin, &format_args!("{op} region={region}"));
            }
            RequestBody::Transfer(to) => {
                self.log.note(now_ns, node, "transfer", &format_args!("{op} peer={to}"));
            }
        }
    }

    pub(crate) fn note_result(&mut self, op: OpId, result: &OpResult) {
        self.record_response(op);
        let node = self.requests[op.0 as usize - 1].node;
        let (now_ns, node) = (self.truth.now_ns(), Some(node));
        match result {
            OpResult::Value { value, mode, term } => {
                let value = value.as_deref().unwrap_or(b"nothing").escape_ascii();
                let detail = format_args!("{op} {value} {} term={term}", mode.as_str());
                self.log.note(now_ns, node, "answer", &detail);
            }
            OpResult::Written => self.log.note(now_ns, node, "written", &op),
            OpResult::Failed(error) => {
                self.log.note(now_ns, node, "refused", &format_args!("{op} {error}"));
            }
            OpResult::GivenUp | OpResult::Pending => self.log.note(now_ns, node, "given-up", &op),
        }
    }

    /// Counts a completed request by its mode.
    pub(crate) fn count(&mut self, op: OpId, result: &OpResult) {
        let name = match (result, &self.request(op).what) {
            (OpResult::Value { .. }, RequestBody::Read(AskRead::Index { .. })) => "read_index_rpc",
            (OpResult::Value { mode, .. }, _) => mode.as_str(),
            (OpResult::Written, RequestBody::Write(_)) => "write",
            (OpResult::Written, RequestBody::Admin(admin)) => admin.as_str(),
            (OpResult::Written, RequestBody::Transfer(_) | RequestBody::Read(_)) => "transfer",
            (OpResult::Failed(_), _) => "refused",
            (OpResult::GivenUp | OpResult::Pending, _) => "given_up",
        };
        *self.operations.entry(name).or_default() += 1;
    }

    /// The nonzero counts of rejected messages, by kind.
    pub fn refused_messages(&self) -> BTreeMap<&'static str, u64> {
        let mut all = BTreeMap::new();
        let counts = self.nodes.iter().flat_map(|node| node.gate.refused.counts());
        for (label, count) in counts.filter(|(_, count)| *count > 0) {
            *all.entry(label).or_default() += count;
        }
        all
    }

    /// The number of operations, by mode.
    pub fn operations(&self) -> &BTreeMap<&'static str, u64> {
        &self.operations
    }
}

fn ask_name(ask: AskRead) -> &'static str {
    match ask {
        AskRead::Leader => "leader",
        AskRead::Scan => "scan",
        AskRead::Quorum => "quorum",
        AskRead::Replica => "replica",
        AskRead::Index { .. } => "index",
    }
}
