//! Finds the election behind a request's error, and follows its recorded reason.

use raftlens_model::view::store_facts::{FactKind, FactReason};

use super::Walk;
use super::faults::Fault;
use crate::account::timeline::states::{PeerRole, State};
use crate::requests::chain::ChainLink;
use crate::results::cause::CauseId;
use crate::stats::periods::{Period, length};

/// Maximum number of elections in one walk: a higher term, the timeout behind it, the step-down behind
/// that, and one more.
pub(super) const MAX_FOLLOWED: usize = 4;
/// A client that still uses a former leader this many nanoseconds after the election is at fault itself:
/// twice the default deadline of a request.
const STALE_ROUTE_NS: u64 = 10_000_000_000;

impl<'a> Walk<'a> {
    /// Explains a request that failed for want of a leader.
    pub(super) fn of_leader_error(&self, cause: CauseId) -> Option<Fault> {
        let at_ns = self.failed_ns();
        let recent = at_ns.saturating_sub(STALE_ROUTE_NS)..at_ns;
        let mut elections = self.states.in_group(FactKind::Election, self.region, &recent);
        let Some(store) = self.request.facts.store else {
            return elections.into_iter().find_map(|election| self.of_election(election));
        };

        // A store that knows another leader rejects a request only if the client expected it to lead, or
        // was looking for the leader during an election.
        if self.request.facts.first_error() == Some("not_leader") {
            elections.retain(|election| {
                election.peer == Some(store)
                    || election.peer.is_some() && election.period.contains(&at_ns)
            });
            let own = elections.iter().filter(|election| election.store == store);
            return own.chain(&elections).find_map(|election| self.of_election(election));
        }

        // A new peer notices that it has no leader with its first message, which may be this request.
        let election = self.states.elections_around(store, self.region, at_ns)[0]?;
        if cause == CauseId::NoLeader
            && election.leader.is_some()
            && election.period.end < self.request.start_ns
        {
            return None;
        }
        if cause == CauseId::NewLeader
            && let Some(fault) = self.of_quorum(store, &(election.period.end..at_ns))
        {
            return Some(fault);
        }
        let fault =
            self.of_long_election(election, at_ns).or_else(|| self.of_election(election))?;
        Some(self.with_absent_voters(fault, store, at_ns))
    }

    /// Explains why a store still had no leader at `at_ns`, although another one led and tried to reach it.
    fn of_long_election(&self, election: &State, at_ns: u64) -> Option<Fault> {
        let moment = at_ns..at_ns;
        let mut silences = self.silences(&moment).into_iter();
        let of_leader = silences.find(|silence| {
            // A successor may miss this store before this store misses its old leader.
            let is_successor = election.peer.is_some_and(|lost| lost != silence.store);
            silence.role == PeerRole::Leader
                && silence.peer == Some(election.store)
                && (is_successor || silence.period.start > election.noticed_ns)
        })?;

        // It usually is the same fault, which the election shows from its start.
        let (first, later) = (self.of_election(election), self.of_silence(of_leader, &moment)?);
        let is_same = first.is_some_and(|it| {
            it.chain.fault.store == later.chain.fault.store
                && it.blame.cause.nearest() == later.blame.cause.nearest()
        });
        (!is_same).then_some(later)
    }

    /// Explains why a peer lost its leader.
    pub(super) fn of_election(&self, election: &State) -> Option<Fault> {
        let walk = Walk { elections_left: self.elections_left.checked_sub(1)?, ..*self };
        let (store, at_ns) = (election.store, election.noticed_ns);
        let moment = at_ns.saturating_sub(1)..at_ns;

        match election.reason {
            FactReason::Transfer => Some(walk.of_handover(election)),
            FactReason::Timeout => {
                let silences = walk.silences_between(store, election.peer?, &moment);
                let timeout = election.period.start..at_ns;
                let of_silence =
                    silences.into_iter().find_map(|silence| walk.of_silence(silence, &timeout));
                of_silence.or_else(|| walk.blocked(election.peer?, &timeout))
            }
            FactReason::LostQuorum => {
                walk.of_quorum(store, &moment).or_else(|| walk.just_blocked(store, at_ns))
            }
            FactReason::HigherTerm => {
                // Another peer lost the same leader first, and campaigned.
                let mut earlier =
                    self.states.in_group(FactKind::Election, self.region, &(0..at_ns));
                earlier
                    .retain(|it| it.peer == election.peer && it.reason != FactReason::HigherTerm);
                let winner = earlier.iter().find(|other| Some(other.store) == election.leader);
                walk.of_election(winner.or(earlier.first())?)
            }
            FactReason::Start => {
                walk.restarted(store, &(at_ns.saturating_sub(STALE_ROUTE_NS)..at_ns))
            }
            FactReason::Restart | FactReason::Other => None,
        }
    }

    /// Explains the election of a leader transfer. That ends the walk, unless its target was blocked: it
    /// then campaigns too late to win.
    fn of_handover(&self, election: &State) -> Fault {
        let mut all =
            self.states.in_group(FactKind::Election, self.region, &election.period).into_iter();
        let target = all.rfind(|other| other.reason == FactReason::Transfer);
        let loser = target.filter(|target| target.leader != Some(target.store));

        let blocked = loser.and_then(|target| self.just_blocked(target.store, target.noticed_ns));
        blocked.unwrap_or_else(|| Fault::transfer(election))
    }

    /// Returns what blocked a store until just before `at_ns`. A leader then handles the ticks that have
    /// queued up, and steps down before it has sent a heartbeat.
    fn just_blocked(&self, store: i64, at_ns: u64) -> Option<Fault> {
        let kinds = [FactKind::Persist, FactKind::Poll, FactKind::Stall].into_iter();
        let last = kinds.filter_map(|kind| self.states.on_store(kind, store, &(0..at_ns)).next());
        let last = last.max_by_key(|state| state.period.end)?;
        self.blocked(store, &(at_ns.saturating_sub(length(&last.period))..at_ns))
    }

    /// Returns the leader transfer that a store took part in during a wait.
    pub(super) fn of_transfer(&self, store: i64, wait: &Period) -> Option<Fault> {
        let mut elections = self.states.in_group(FactKind::Election, self.region, wait).into_iter();
        elections
            .find(|it| it.store == store && it.reason == FactReason::Transfer)
            .map(|election| self.of_handover(election))
    }

    /// Returns the last election in a period that a store won after the group had lost a leader.
    pub(super) fn winner(&self, period: &Period) -> Option<&'a State> {
        let mut elections =
            self.states.in_group(FactKind::Election, self.region, period).into_iter();
        elections.find(|it| {
            it.leader == Some(it.store)
                && it.period.end > period.start
                && (it.peer.is_some() || it.period.start > period.start)
        })
    }

    /// Adds the election that followed a fault, or else the time in which the request's store had no leader.
    pub(super) fn with_election(&self, fault: Fault) -> Fault {
        let since_fault = fault.chain.fault.period.start..self.request.end_ns();
        if let Some(winner) = self.winner(&since_fault) {
            return fault.then(election_link(winner));
        }

        let Some(store) = self.request.facts.store else { return fault };
        let [Some(own), _] = self.states.elections_around(store, self.region, self.failed_ns())
        else {
            return fault;
        };
        fault.then(ChainLink {
            cause: CauseId::NoLeader,
            text: format!("no known leader on store {store}"),
            name: "no known leader",
            store,
            period: own.noticed_ns..own.period.end,
        })
    }

    /// Adds the election that replaced a store that was down, if the request waited for it.
    pub(super) fn with_successor(&self, fault: Fault) -> Fault {
        let request = self.request.start_ns..self.request.end_ns();
        match self.winner(&request).filter(|winner| request.contains(&winner.period.end)) {
            Some(winner) => fault.then(election_link(winner)),
            None => fault,
        }
    }
}

fn election_link(winner: &State) -> ChainLink {
    ChainLink {
        cause: CauseId::LeaderChange,
        text: "an election".to_owned(),
        name: "wins the election",
        store: winner.store,
        period: winner.noticed_ns..winner.period.end,
    }
}
