//! Finds the election behind a request's error, and follows its recorded reason.

use raftlens_model::WaitState;
use raftlens_model::internal::view::store_facts::{FactKind, FactReason};

use super::Walk;
use super::faults::WalkFault;
use crate::attribution::timeline::states::{PeerRole, State};
use crate::requests::chain::ChainLink;
use crate::requests::explanation::Explanation;
use crate::results::cause::Cause;
use crate::stats::periods::{Period, length, overlap};

/// Maximum number of elections in one walk: a higher term, the timeout behind it, the step-down behind
/// that, and one more.
pub(super) const MAX_FOLLOWED: usize = 4;
/// A client learns of a new leader from its first rejection. That is part of the election for this many
/// nanoseconds: the backoff of a retry in TiKV's and etcd's clients is shorter.
const REDIRECT_NS: u64 = 100_000_000;
/// A store creates its peers within this many nanoseconds of its start.
const START_NS: u64 = 10_000_000_000;

impl<'a> Walk<'a> {
    /// Explains a request that failed for want of a leader, given the fault that it waited for.
    pub(super) fn of_leader_error(
        &self,
        cause: Cause,
        of_wait: Option<WalkFault>,
    ) -> Option<WalkFault> {
        // A cause precedes its effect, so a fault that began late in the election is not why it failed.
        let is_late = of_wait.as_ref().is_some_and(|fault| {
            let since_fault = fault.chain.fault.period.start..self.attempt.request.end_ns();
            let winner = self.winner(&since_fault);
            winner.is_some_and(|it| it.noticed_ns.midpoint(it.period.end) < since_fault.start)
        });
        if is_late {
            return self.of_rejection(cause).map(|fault| self.with_election(fault)).or(of_wait);
        }
        Some(self.with_election(of_wait.or_else(|| self.of_rejection(cause))?))
    }

    /// Explains such an error by the elections before it.
    fn of_rejection(&self, cause: Cause) -> Option<WalkFault> {
        let (facts, at_ns) = (&self.request.facts, self.request.failed_ns());
        let own = facts
            .store
            .and_then(|store| self.states.elections_around(store, self.region, at_ns)[0]);

        // Without an election of its own store, any in its Raft group will do.
        let Some(election) = own else {
            let since_ns = self.request.start_ns.saturating_sub(REDIRECT_NS);
            let elections =
                self.states.in_group(FactKind::Election, self.region, &(since_ns..at_ns));
            return elections.into_iter().find_map(|election| self.of_lost_leader(election));
        };
        if facts.first_error() == Some("not_leader") {
            return self.of_redirect(election, at_ns);
        }

        let store = election.store;
        // A new peer notices that it has no leader with its first message, which may be this request.
        let election = self.states.elections_around(store, self.region, at_ns)[0]?;
        if cause == Cause::NoLeader
            && election.leader.is_some()
            && election.period.end < self.request.start_ns
        {
            return None;
        }
        if cause == Cause::NewLeader
            && let Some(fault) = self.of_quorum(store, &(election.period.end..at_ns))
        {
            return Some(fault);
        }
        let fault =
            self.of_long_election(election, at_ns).or_else(|| self.of_lost_leader(election))?;
        Some(self.with_absent_voters(fault, store, at_ns))
    }

    /// Explains a rejection by a store that knows another leader, given the last election of that store.
    /// The client expected it to lead, or was looking for the leader during an election.
    fn of_redirect(&self, own: &State, at_ns: u64) -> Option<WalkFault> {
        let elections = self.states.in_group(FactKind::Election, self.region, &(0..at_ns));
        let (of_store, of_others): (Vec<&State>, Vec<&State>) =
            elections.iter().partition(|election| election.store == own.store);

        // A store that restarts does not remember that it led.
        if own.peer == Some(own.store) || own.reason == FactReason::Start {
            let mut depositions =
                of_store.iter().chain(&of_others).filter(|it| it.peer == Some(own.store));
            let fault = depositions.find_map(|election| self.of_lost_leader(election));

            // Once the fault and the election are over, the client is at fault itself. But it can learn of a
            // transfer only from this error, however late it asks.
            let has_followed =
                self.attempt.request.facts.is_retried() && own.reason == FactReason::Transfer;
            if let Some(fault) = fault
                && (has_followed
                    || at_ns
                        <= own
                            .period
                            .end
                            .max(fault.chain.fault.period.end)
                            .saturating_add(REDIRECT_NS))
            {
                return Some(fault);
            }
        }

        let is_ongoing =
            |it: &&State| it.peer.is_some() && (it.noticed_ns..it.period.end).contains(&at_ns);
        elections.into_iter().filter(is_ongoing).find_map(|election| self.of_lost_leader(election))
    }

    /// Explains a request that spent most of its time in an election, if its waits show nothing more specific.
    pub(super) fn of_time_without_leader(&self, symptom: &Explanation) -> Option<WalkFault> {
        if !symptom.cause.is_coarse()
            && !matches!(symptom.cause, Cause::StillWaits | Cause::Deadline | Cause::Refused)
        {
            return None;
        }

        // A request that was refused waited in its backoff, and not in the attempt that then succeeded.
        let request = self.request.start_ns..self.request.end_ns();
        let backoff = Some(self.attempt.backoff()).filter(|backoff| !backoff.is_empty());
        let waited = match backoff.or_else(|| self.request.longest_interval(WaitState::Backoff)) {
            Some(backoff) if symptom.cause == Cause::Refused => backoff,
            _ => request,
        };

        let mut elections = self.states.in_group(FactKind::Election, self.region, &waited);
        elections.retain(|election| overlap(&election.period, &waited) >= length(&waited) / 2);
        elections.into_iter().find_map(|election| self.of_vanished_leader(election))
    }

    /// Explains a follower's wait by the election in which its leader stepped down. A store that does not
    /// lead drops a ReadIndex request.
    pub(super) fn of_deposed_leader(&self, leader: i64, wait: &Period) -> Option<WalkFault> {
        let election = self.states.elections_around(leader, self.region, wait.start)[0]?;
        if election.peer != Some(leader) || !election.period.contains(&wait.start) {
            return None;
        }
        self.of_election(election)
    }

    /// Explains an election whose lost leader shows no sign of life afterwards.
    pub(super) fn of_vanished_leader(&self, election: &State) -> Option<WalkFault> {
        let has_vanished =
            self.timelines.liveness.has_vanished(election.peer?, election.period.end);
        self.of_lost_leader(election).filter(|_| has_vanished)
    }

    /// Explains an election by its reason, or else says that it replaced the leader.
    fn of_lost_leader(&self, election: &State) -> Option<WalkFault> {
        if let Some(fault) = self.of_election(election) {
            return Some(fault);
        }

        // A peer that is cut off also loses its leader, while the others keep it.
        let lost = election.peer?;
        let has_vanished = self.timelines.liveness.has_vanished(lost, election.period.end);
        let is_replaced = match election.leader {
            Some(leader) => leader != lost,
            None => !election.is_recorded,
        };
        is_replaced.then(|| WalkFault::lost_leader(election, lost, has_vanished))
    }

    /// Explains why a store still had no leader at `at_ns`, although another one led and tried to reach it.
    fn of_long_election(&self, election: &State, at_ns: u64) -> Option<WalkFault> {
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
    pub(super) fn of_election(&self, election: &State) -> Option<WalkFault> {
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

                // A timeout that ran out afterwards is an effect. Only clock skew can make it the cause.
                earlier.sort_by_key(|it| it.noticed_ns > at_ns);
                let winner = earlier.iter().find(|other| Some(other.store) == election.leader);
                walk.of_election(winner.or(earlier.first())?)
            }
            FactReason::Start => walk.restarted(store, &(at_ns.saturating_sub(START_NS)..at_ns)),
            // An election without a reason began when its leader was last heard.
            FactReason::Other if !election.is_recorded => {
                walk.blocked(election.peer?, &election.period)
            }
            FactReason::Restart | FactReason::Other => None,
        }
    }

    /// Explains the election of a leader transfer. That ends the walk, unless its target was blocked: it
    /// then campaigns too late to win.
    fn of_handover(&self, election: &State) -> WalkFault {
        let mut all =
            self.states.in_group(FactKind::Election, self.region, &election.period).into_iter();
        let target = all.rfind(|other| other.reason == FactReason::Transfer);
        let loser = target.filter(|target| target.leader != Some(target.store));

        let blocked = loser.and_then(|target| self.just_blocked(target.store, target.noticed_ns));
        blocked.unwrap_or_else(|| WalkFault::transfer(election))
    }

    /// Returns what blocked a store until just before `at_ns`. A leader then handles the ticks that have
    /// queued up, and steps down before it has sent a heartbeat.
    fn just_blocked(&self, store: i64, at_ns: u64) -> Option<WalkFault> {
        let kinds = [FactKind::Persist, FactKind::Poll, FactKind::Stall].into_iter();
        let earlier = kinds.flat_map(|kind| self.states.on_store(kind, store, &(0..at_ns)));

        // Short states follow a long one while its backlog is handled, so the longest recent one counts.
        let recent = earlier.filter(|it| length(&(it.period.end..at_ns)) < length(&it.period));
        let longest = recent.max_by_key(|state| length(&state.period))?;
        self.blocked(store, &(at_ns.saturating_sub(length(&longest.period))..at_ns))
    }

    /// Returns the leader transfer that a store took part in during a wait.
    pub(super) fn of_transfer(&self, store: i64, wait: &Period) -> Option<WalkFault> {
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

    /// Adds the election that was won between a fault and the end of the request, or else the time in
    /// which the request's store had no leader.
    fn with_election(&self, fault: WalkFault) -> WalkFault {
        // A transfer is the election itself.
        if fault.blame.cause == Cause::LeaderChange {
            return fault;
        }

        let since_fault = fault.chain.fault.period.start..self.attempt.request.end_ns();
        if let Some(winner) =
            self.winner(&since_fault).filter(|it| it.period.end <= since_fault.end)
        {
            return fault.then(election_link(winner));
        }

        let Some(store) = self.request.facts.store else { return fault };
        let [Some(own), _] =
            self.states.elections_around(store, self.region, self.request.failed_ns())
        else {
            return fault;
        };
        fault.then(ChainLink {
            cause: Cause::NoLeader,
            text: format!("no known leader on store {store}"),
            name: "no known leader",
            store,
            period: own.noticed_ns..own.period.end,
        })
    }

    /// Adds the election that replaced a store that was down, if the request waited for it.
    pub(super) fn with_successor(&self, fault: WalkFault) -> WalkFault {
        // The store may have been up until it failed the request, so an earlier election is no effect.
        let request = self.request.failed_ns()..self.attempt.request.end_ns();
        match self.winner(&request).filter(|winner| request.contains(&winner.period.end)) {
            Some(winner) => fault.then(election_link(winner)),
            None => fault,
        }
    }
}

fn election_link(winner: &State) -> ChainLink {
    ChainLink {
        cause: Cause::LeaderChange,
        text: "an election".to_owned(),
        name: "wins the election",
        store: winner.store,
        period: winner.noticed_ns..winner.period.end,
    }
}
