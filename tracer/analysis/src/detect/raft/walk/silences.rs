//! Finds out why a store was silent: it was down, it was blocked, or else the network lost its messages.
//!
//! The network is what remains, so it needs evidence that the silent store was running. A fault on a
//! link belongs to both of its ends.

use std::collections::BTreeSet;

use raftlens_model::internal::view::store_facts::{FactKind, FactReason};

use super::faults::WalkFault;
use super::slices::THREAD_STATES;
use super::{Walk, holds_up};
use crate::attribution::timeline::states::{PeerRole, State};
use crate::attribution::timeline::store::LONG_NS;
use crate::results::cause::Cause;
use crate::stats::periods::{Period, hull, intersection, length, overlap};

/// The most poll rounds of one store that a round trip waits for: the current one, the one that handles the
/// message, and the one that sends the response.
const ROUNDS_PER_ROUND_TRIP: usize = 3;

impl<'a> Walk<'a> {
    /// Returns the silences between a leader and its followers that touch a period, the latest first. A
    /// candidate's are left out, because a voter that has a leader ignores it.
    pub(super) fn silences(&self, period: &Period) -> Vec<&'a State> {
        let mut silences = self.states.in_group(FactKind::Silence, self.region, period);
        silences.retain(|silence| silence.role != PeerRole::Candidate);
        silences
    }

    /// Returns those between two stores, with the ones that `store` recorded first.
    pub(super) fn silences_between(
        &self,
        store: i64,
        other: i64,
        period: &Period,
    ) -> Vec<&'a State> {
        let all = self.silences(period);
        let own = all.iter().filter(|it| (it.store, it.peer) == (store, Some(other)));
        let others = all.iter().filter(|it| (it.store, it.peer) == (other, Some(store)));
        own.chain(others).copied().collect()
    }

    /// Explains why a leader had no quorum during a wait, if so many voters were silent.
    pub(super) fn of_quorum(&self, leader: i64, wait: &Period) -> Option<WalkFault> {
        let mut silences = self.silences(wait);
        silences
            .retain(|it| it.store == leader && it.role == PeerRole::Leader && !it.is_of_learner);
        silences.retain(|silence| holds_up(silence, wait));
        let silent: BTreeSet<_> = silences.iter().map(|silence| silence.peer).collect();
        let minority = silences.first()?.voters?.div_ceil(2).max(1) as usize;
        if silent.len() < minority {
            return None;
        }

        // The voter that went silent last broke the quorum, unless voters with other faults had done so anyway.
        let mut faults: Vec<WalkFault> =
            silences.iter().filter_map(|it| self.of_silence(it, wait)).collect();
        let last_kind = faults.first()?.blame.cause.fault_kind();
        let is_other = |fault: &WalkFault| fault.blame.cause.fault_kind() != last_kind;
        if silences.len() == silent.len()
            && faults.iter().filter(|it| is_other(it)).count() >= minority
        {
            faults.retain(is_other);
        }

        // Those with the same fault share it.
        let mut last = faults.remove(0);
        faults.iter().for_each(|other| last.blame.share_with(&other.blame));

        // A voter with another fault kept the quorum waiting too.
        let silent = silent.into_iter().flatten();
        last.blame.awaited = silent.filter(|voter| !last.blame.names(*voter)).collect();
        Some(last)
    }

    /// Explains a silence, as far as it precedes the end of a wait.
    pub(super) fn of_silence(&self, silence: &State, wait: &Period) -> Option<WalkFault> {
        let (store, silent) = (silence.store, silence.peer?);
        let so_far = intersection(&silence.period, &(0..wait.end.max(silence.noticed_ns)));

        let fault = self
            .of_silent_store(silence, &so_far, wait)
            .or_else(|| self.slow_link(store, silent, &so_far));
        if fault.is_some() {
            return fault;
        }
        if self.is_on_network(silence) {
            return Some(self.network_fault(silence, silent));
        }

        // An adapter does not see its store start, but it does see a new peer.
        let unseen = match self.creation(silence) {
            Some(created_ns) => silence.noticed_ns..created_ns.saturating_sub(LONG_NS),
            None if silence.is_answered || !self.would_have_spans(silence) => return None,
            None if self
                .timelines
                .liveness
                .has_responded(silent, silence.noticed_ns.midpoint(silence.period.end)) =>
            {
                return None;
            }
            None => silence.overdue().start..u64::MAX,
        };
        let is_gone = unseen.start < unseen.end && !self.timelines.liveness.was_up(silent, &unseen);
        is_gone.then(|| WalkFault::unreachable(silent, silence))
    }

    /// Whether a silence went on for so long that the other store, if it ran, has recorded one too. A
    /// leader misses its acks at once. A follower misses the heartbeats only after the leader steps down.
    fn would_have_spans(&self, silence: &State) -> bool {
        let onset_ns = silence.noticed_ns - silence.period.start;
        if silence.role == PeerRole::Follower {
            return length(&silence.period) / 3 >= onset_ns / 2;
        }

        // A leader that keeps its quorum never steps down. An election timeout is ten heartbeats by default.
        if length(&silence.period) / 10 >= onset_ns {
            return true;
        }

        let [_, step_down] =
            self.states.elections_around(silence.store, self.region, silence.period.start);
        step_down.is_some_and(|election| {
            let timeout = silence.period.start..election.noticed_ns;
            length(&(election.noticed_ns..silence.period.end)) >= length(&timeout) / 2
        })
    }

    /// Returns when the silent store created its peer, if that is the first of its states since the silence.
    fn creation(&self, silence: &State) -> Option<u64> {
        let [_, next] =
            self.states.elections_around(silence.peer?, self.region, silence.period.start);
        let created_ns = next.filter(|election| election.reason == FactReason::Start)?.noticed_ns;
        (!silence.is_answered || created_ns <= silence.period.end).then_some(created_ns)
    }

    /// Returns what the stores themselves recorded about a part of a silence.
    fn of_silent_store(
        &self,
        silence: &State,
        period: &Period,
        wait: &Period,
    ) -> Option<WalkFault> {
        let silent = silence.peer?;
        let onset = silence.period.start..silence.noticed_ns;
        let blocked = self.blocked(silent, period).or_else(|| self.blocked(silent, &onset));
        if blocked.is_some() && !self.is_beside_blocked(silent, silence, wait) {
            return blocked;
        }

        if let Some(fault) = self.failed_store(silent, silence.noticed_ns) {
            return Some(fault);
        }

        // An idle store has no spans, so its outage may be a later one than this silence.
        let outage = self.timelines.liveness.down_around(silent, silence.noticed_ns);
        let is_down = outage.is_some_and(|it| !silence.is_answered || it.end <= silence.period.end);
        if is_down && !self.is_mutual(silence) {
            return Some(self.down(silent, silence.noticed_ns));
        }

        self.restarted(silent, period).or_else(|| self.of_step_down(silence)).or_else(|| {
            let blocked = self.blocked(silence.store, &onset);
            blocked.filter(|_| !self.is_beside_blocked(silence.store, silence, wait))
        })
    }

    /// Whether a silence held up a wait before a store was blocked, or went on after it ran again. A running
    /// store is heard within the time that it took to notice the silence.
    fn is_beside_blocked(&self, store: i64, silence: &State, wait: &Period) -> bool {
        if !self.timelines.is_self_accounting || length(wait) < LONG_NS {
            return false;
        }

        if self.has_kept_polling(store, &silence.period) {
            return true;
        }

        let so_far = silence.period.start..wait.end.saturating_sub(length(wait) / 10);
        let states =
            THREAD_STATES.into_iter().flat_map(|kind| self.states.on_store(kind, store, &so_far));
        let Some(resumed_ns) = states.map(|state| state.period.end).max() else { return true };

        let onset_ns = silence.noticed_ns - silence.period.start;
        resumed_ns <= wait.start.saturating_add(length(wait) / 10)
            && resumed_ns.saturating_add(onset_ns) < silence.period.end
    }

    /// Whether the Raft thread of a store ended more slow rounds within a period than a round trip waits for. It
    /// sends its messages after each.
    pub(super) fn has_kept_polling(&self, store: i64, period: &Period) -> bool {
        let rounds = |kind| {
            let states = self.states.on_store(kind, store, period);
            states.filter(|it| intersection(&it.period, period) == it.period).count()
        };
        self.timelines.is_self_accounting
            && rounds(FactKind::Poll).max(rounds(FactKind::Persist)) > ROUNDS_PER_ROUND_TRIP
    }

    /// Explains the silence of a leader that had stepped down, and so sent no more heartbeats.
    fn of_step_down(&self, silence: &State) -> Option<WalkFault> {
        if silence.role != PeerRole::Follower {
            return None;
        }
        self.of_election(self.states.step_down_before(silence)?)
    }

    /// Whether the silent store missed the other one at the same time.
    fn is_mutual(&self, silence: &State) -> bool {
        let mut others = self.silences(&silence.overdue()).into_iter();
        others.any(|other| (Some(other.store), other.peer) == (silence.peer, Some(silence.store)))
    }

    /// Whether the silent store is known to have run and, if it was the leader, to have sent heartbeats.
    fn is_on_network(&self, silence: &State) -> bool {
        if self.is_mutual(silence) {
            return true;
        }

        // A voter that responds in the end, without a restart, only has to have run at some time before.
        let mut period = silence.overdue();
        if silence.is_answered {
            period.start = silence.period.start;
        }
        let was_up =
            silence.peer.is_some_and(|store| self.timelines.liveness.was_up(store, &period));
        was_up && silence.role == PeerRole::Leader && self.creation(silence).is_none()
    }

    /// Describes all links that failed together with the one of a silence.
    fn network_fault(&self, silence: &State, silent: i64) -> WalkFault {
        let mut concurrent = self.silences(&silence.period);
        let without_elections = Walk { elections_left: 0, ..*self };
        concurrent.retain(|other| {
            let is_simultaneous = overlap(
                &(other.period.start..other.noticed_ns),
                &(silence.period.start..silence.noticed_ns),
            ) > 0;
            *other == silence
                || is_simultaneous
                    && self.is_on_network(other)
                    && without_elections
                        .of_silent_store(other, &other.period, &other.period)
                        .is_none()
        });

        // The store that was cut off is the one that lost more links, or else the follower.
        let (leader, follower) = match silence.role {
            PeerRole::Leader => (silence.store, silent),
            _ => (silent, silence.store),
        };
        let [of_leader, of_follower] =
            [leader, follower].map(|store| other_ends(&concurrent, store));
        let (store, others) = if of_leader.len() > of_follower.len() {
            (leader, of_leader)
        } else {
            (follower, of_follower)
        };

        // It is a partition only if no message came through late, and Raft itself gave up.
        let period =
            concurrent.iter().map(|it| it.period.clone()).fold(silence.period.clone(), hull);
        if let Some(delay) = others.iter().find_map(|other| self.slow_link(store, *other, &period))
        {
            return delay;
        }
        let elections = self.states.in_group(FactKind::Election, self.region, &period);
        let has_timed_out = elections.iter().any(|election| {
            // A timeout on any other link belongs to another fault.
            let is_on_these_links = election.store == store
                || election.peer == Some(store) && others.contains(&election.store);
            is_on_these_links
                && matches!(election.reason, FactReason::Timeout | FactReason::LostQuorum)
        });
        let links = self.timelines.link_table.cut(store, &others, &period);
        let fault = WalkFault::lost_messages(store, &others, links, &period);
        if has_timed_out { fault.into_partition() } else { fault }
    }

    /// Whether a store served a request or handled a message during a silence or later, without a restart.
    fn has_kept_running(&self, store: i64, silence: &State) -> bool {
        let since = silence.noticed_ns..u64::MAX;
        self.timelines.liveness.was_heard(store, &since) && self.restarted(store, &since).is_none()
    }

    /// Adds the other voters that were down when a store asked them for their votes.
    pub(super) fn with_absent_voters(
        &self,
        mut fault: WalkFault,
        store: i64,
        at_ns: u64,
    ) -> WalkFault {
        if !matches!(fault.blame.cause, Cause::MemberDown | Cause::StoreUnreachable) {
            return fault;
        }

        let since_fault = fault.chain.fault.period.start..at_ns;
        if self.winner(&since_fault).is_some() {
            return fault;
        }

        // A voter that is up misses the leader too, and records that.
        let silences = self.states.in_group(FactKind::Silence, self.region, &(at_ns..at_ns));
        for silence in silences.iter().filter(|silence| silence.store == store) {
            if let Some(voter) = silence.peer
                && silences.iter().all(|other| other.store != voter)
                && !self.timelines.liveness.was_up(voter, &(silence.period.start..at_ns))
                && self.blocked(voter, &silence.period).is_none()
                && (fault.blame.cause == Cause::StoreUnreachable
                    && !self.has_kept_running(voter, silence)
                    || self.timelines.liveness.down_around(voter, at_ns).is_some())
            {
                fault.blame.share_with(&fault.blame.clone().on(voter));
            }
        }
        fault
    }
}

/// Returns the stores that have a silence with `store`, in either direction.
fn other_ends(silences: &[&State], store: i64) -> Vec<i64> {
    let mut ends = BTreeSet::new();
    for silence in silences {
        if silence.store == store {
            ends.extend(silence.peer);
        } else if silence.peer == Some(store) {
            ends.insert(silence.store);
        }
    }
    ends.into_iter().collect()
}
