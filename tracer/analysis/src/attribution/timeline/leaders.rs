//! Says which store led a Raft group, and when. Every stage asks here.
//!
//! A peer's recorded elections are exact. Without them, a store led when it answered a request as the
//! leader, or sent a heartbeat or an append, and an election is inferred where that store changes.

use std::collections::BTreeMap;

use raftlens_model::WaitState;
use raftlens_model::internal::view::store_facts::FactKind;

use super::states::State;
use super::{MAX_ENTRIES, MAX_KEYS, Timelines, keep_latest};
use crate::attribution::raft::attribution::Attribution;
use crate::stats::periods::Period;

/// A moment at which a store acted as the leader. Sorts by time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Sighting {
    pub(crate) at_ns: u64,
    pub(crate) store: i64,
    /// Whether it answered a request. A new leader sends messages before it can do that.
    pub(crate) has_served: bool,
}

/// The sightings of each Raft group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Sightings(BTreeMap<Option<i64>, Vec<Sighting>>);

/// The time in which one store led a Raft group. That of the first leader starts at zero.
pub(super) struct Term {
    pub(super) leader: i64,
    pub(super) period: Period,
    pub(super) is_recorded: bool,
}

impl Sightings {
    pub(super) fn add(&mut self, region: Option<i64>, sighting: Sighting) {
        if self.0.len() < MAX_KEYS || self.0.contains_key(&region) {
            self.0.entry(region).or_default().push(sighting);
        }
    }

    /// Adds the leader that answered a request. A deposed one takes requests too, but answers none.
    pub(super) fn add_request(&mut self, request: &Attribution) {
        let facts = &request.facts;
        if facts.error.is_some() || facts.waits_in.is_some() {
            return;
        }

        // The leader has done its part when the response leaves it, or the wait for apply begins.
        let is_later = |state| matches!(state, WaitState::LeaderAnswer | WaitState::ApplyLag);
        let later = request.shares.iter().find(|share| is_later(share.state));
        let at_ns = later.map_or(request.end_ns(), |share| share.from_ns);

        // A write that the store's own RPC forwards has no role.
        let has_led = facts.role.as_deref() == Some("leader")
            || facts.role.is_none() && facts.mode.is_some() && !facts.is_write();
        if let Some(store) = facts.leader.or(facts.store.filter(|_| has_led)) {
            self.add(facts.region, Sighting { at_ns, store, has_served: true });
        }
    }

    /// Sorts the sightings. Of too many, only the first and the last of each run stay.
    pub(super) fn settle(&mut self) {
        let limit = (MAX_ENTRIES / 4 / self.0.len().max(1)).max(8);
        for seen in self.0.values_mut() {
            keep_latest(seen, usize::MAX);
            if seen.len() <= limit {
                continue;
            }

            let mut ends = Vec::new();
            for run in seen.chunk_by(|one, next| one.store == next.store) {
                let first_served = run.iter().find(|sighting| sighting.has_served);
                ends.extend([run.first(), first_served, run.last()].into_iter().flatten());
            }
            keep_latest(&mut ends, limit);
            *seen = ends;
        }
    }

    /// Splits those of a group into the ones up to a time, and the later ones.
    fn split(&self, region: Option<i64>, at_ns: u64) -> (&[Sighting], &[Sighting]) {
        let seen = self.0.get(&region).map_or(&[][..], Vec::as_slice);
        seen.split_at(seen.partition_point(|sighting| sighting.at_ns <= at_ns))
    }

    /// Returns the first leader that was seen after a time.
    pub(super) fn next(&self, region: Option<i64>, at_ns: u64) -> Option<i64> {
        Some(self.split(region, at_ns).1.first()?.store)
    }

    /// Returns an election for each change of the leader, from the last sighting of one to the first of
    /// the next.
    pub(super) fn elections(&self) -> Vec<State> {
        let mut elections = Vec::new();
        for (region, seen) in &self.0 {
            for pair in seen.windows(2).filter(|pair| pair[0].store != pair[1].store) {
                let (lost, next) = (pair[0], pair[1]);
                elections.push(State {
                    region: *region,
                    peer: Some(lost.store),
                    leader: Some(next.store),
                    ..State::inferred(FactKind::Election, next.store, lost.at_ns..next.at_ns)
                });
            }
        }
        elections
    }
}

impl Timelines {
    /// Returns the last sighting of a leader up to a time, and the next one.
    pub(crate) fn sightings_around(
        &self,
        region: Option<i64>,
        at_ns: u64,
    ) -> [Option<Sighting>; 2] {
        let (before, after) = self.sightings.split(region, at_ns);
        [before.last().copied(), after.first().copied()]
    }

    /// Returns the leader that a peer followed at a time, or had lost last.
    pub(crate) fn leader_at(&self, store: i64, region: Option<i64>, at_ns: u64) -> Option<i64> {
        let recorded = match self.states.elections_around(store, region, at_ns) {
            [Some(last), _] if last.period.end <= at_ns => last.leader.or(last.peer),
            [last, next] => last.or(next).and_then(|election| election.peer),
        };
        recorded.or_else(|| Some(self.sightings_around(region, at_ns)[0]?.store))
    }

    /// Whether leaders of more than one Raft group were seen.
    pub(crate) fn has_several_regions(&self) -> bool {
        self.sightings.0.keys().flatten().nth(1).is_some()
    }

    /// Returns the elections that a store won within a period, each from its lost leader on.
    pub(crate) fn won_elections(&self, region: Option<i64>, period: &Period) -> Vec<&State> {
        let mut won = self.states.in_group(FactKind::Election, region, period);
        won.retain(|it| {
            it.leader == Some(it.store)
                && it.period.end > period.start
                && it.period.end <= period.end
        });
        won.sort_by_key(|election| election.period.end);
        won
    }

    /// Whether a store led any Raft group at a time.
    pub(crate) fn is_any_leader(&self, store: i64, at_ns: u64) -> bool {
        self.sightings.0.keys().any(|region| self.leader_at(store, *region, at_ns) == Some(store))
    }

    /// Returns the leader that a request needed, from its own trace or from those around it.
    pub(crate) fn leader_of(&self, request: &Attribution) -> Option<i64> {
        let facts = &request.facts;
        let is_own = facts.role.as_deref() == Some("leader")
            || !facts.asked_leader() && !facts.acks.is_empty();
        if facts.leader.is_some() || is_own {
            return facts.leader.or(facts.store);
        }

        // A follower that has just been deposed needed its successor.
        let [at_start, at_end] = [request.start_ns, request.end_ns()]
            .map(|at_ns| self.leader_at(facts.store.unwrap_or(i64::MIN), facts.region, at_ns));
        if facts.asked_leader() {
            return [at_start, at_end].into_iter().flatten().find(|it| Some(*it) != facts.store);
        }
        at_start.or(at_end).or(facts.store)
    }

    /// Whether a store had won an election by the end of a wait, and answered no request as the leader
    /// before the wait was nearly over. Raft holds reads until a leader has committed an entry of its term.
    pub(crate) fn is_new_leader(&self, store: i64, region: Option<i64>, wait: &Period) -> bool {
        /// Maximum number of sightings that are searched for a served request.
        const MAX_COMPARED: usize = 1_000;

        let [Some(won), _] = self.states.elections_around(store, region, wait.end) else {
            return false;
        };
        let (before, _) = self.sightings.split(region, wait.start.midpoint(wait.end));
        let mut since = before.iter().rev().take_while(|seen| seen.at_ns >= won.period.end);
        won.leader == Some(store)
            && since.by_ref().take(MAX_COMPARED).all(|seen| !seen.has_served || seen.store != store)
            && since.next().is_none()
    }

    /// Returns the terms of all Raft groups.
    pub(super) fn terms(&self) -> Vec<Term> {
        let mut elections: Vec<&State> = self.states.all(FactKind::Election).collect();
        elections.sort_by_key(|election| election.period.end);

        let mut groups: BTreeMap<Option<i64>, Vec<Term>> = BTreeMap::new();
        for election in elections.into_iter().filter(|election| election.is_recorded) {
            let Some(first) = election.peer.or(election.leader) else { continue };
            let terms = groups.entry(election.region).or_default();
            let is_known = !terms.is_empty() || election.peer.is_some();
            if terms.is_empty() {
                terms.push(self.term(first, election.region, 0, election.period.start));
            }
            if election.leader == Some(election.store) {
                let won_ns = election.period.end;
                let start_ns = if is_known { won_ns } else { 0 };
                if let Some(last) = terms.last_mut() {
                    last.period.end = last.period.end.min(start_ns);
                }
                terms.push(self.term(election.store, election.region, start_ns, won_ns));
                terms.retain(|term| !term.period.is_empty());
            }
        }

        // Sightings stand in for the groups without a recorded election.
        for (region, seen) in &self.sightings.0 {
            groups.entry(*region).or_insert_with(|| seen_terms(seen));
        }
        groups.into_values().flatten().collect()
    }

    /// Returns the term of a store that led at `at_ns`. It lasts until that store steps down or goes down.
    fn term(&self, leader: i64, region: Option<i64>, start_ns: u64, at_ns: u64) -> Term {
        let end_ns = match self.states.elections_around(leader, region, at_ns) {
            [Some(own), _] if own.peer == Some(leader) && own.period.end > at_ns => own.noticed_ns,
            [_, next] => next.map_or(u64::MAX, |next| next.noticed_ns),
        };
        let down_ns = self.liveness.next_down_ns(leader, at_ns).unwrap_or(u64::MAX);
        Term { leader, period: start_ns..end_ns.min(down_ns), is_recorded: true }
    }
}

/// Returns a term for each run of sightings. It lasts until the next leader is seen.
fn seen_terms(seen: &[Sighting]) -> Vec<Term> {
    let mut terms: Vec<Term> = Vec::new();
    for run in seen.chunk_by(|one, next| one.store == next.store) {
        // The first leader was elected before the input began.
        let start_ns = terms.last_mut().map_or(0, |last| {
            last.period.end = run[0].at_ns;
            last.period.end
        });
        terms.push(Term { leader: run[0].store, period: start_ns..u64::MAX, is_recorded: false });
    }
    terms
}
